/*
 * wal_boot.h - remembers whether the machine has been running since the last write to the
 * write-ahead log. For wal*.c only.
 *
 * When only the process is killed, the kernel still has all completed writes. Only a crash of the
 * machine or an error of the disk can lose some of them. The file DIR/boot contains an id of the
 * running kernel and the disk (disk_table.boot_id), and the first incarnation of the log that wrote
 * under this id. (Each wal_open has a new, higher incarnation number.) If the next start finds the
 * same id, no completed write of these incarnations was lost: a record that is missing before a
 * later one is damage. With another id, the record may also be missing because a crash of the
 * machine interrupted its write.
 *
 *       0 magic u32    4 incarnation u32    8 boot id u64    16 crc32c of the 16 bytes before
 *
 * The file is normally written once per boot, and never synced. If it is missing, a start treats
 * the log as after a crash of the machine.
 */
#ifndef STORAGE_WAL_WAL_BOOT_H
#define STORAGE_WAL_WAL_BOOT_H

#include <stdint.h>

#include "protocol/base/check.h"
#include "storage/platform/platform.h"

/* Reads the boot file and returns the incarnation (number of a wal_open) stored in it. No completed
 * write has been lost since that incarnation. Returns 0 if the machine may have crashed. */
uint32_t wal_boot_load(struct platform *platform, const char *dir) MUST_CHECK;
/* Writes the boot file. It shows later starts that all completed writes from this incarnation on
 * are in the log's files, unless the machine was restarted. Errors are only logged, because the log
 * works without this file. */
void wal_boot_save(struct platform *platform, const char *dir, uint32_t incarnation);
/* Removes the boot file. Call this after an error of a write or sync: parts of the log may then be
 * lost although the machine keeps running. */
void wal_boot_forget(struct platform *platform, const char *dir);

#endif
