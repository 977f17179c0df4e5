/*
 * checkpoint_file.h - the format of DIR/meta.a and DIR/meta.b, the two files that store
 * checkpoints.
 *
 *       0 magic "MILLRACE"      16 generation u64      40 crc32c of the body u32
 *       8 format u32            24 lsn u64             44 crc32c of bytes 0 to 43 u32
 *      12 flags u32             32 body length u64     48 body
 *
 * Each checkpoint overwrites the older of the two files and has a higher generation than the other
 * one. A start uses the valid file with the higher generation. The files are overwritten in place
 * and never truncated, so a new checkpoint needs disk space only if it is larger than its file.
 */
#ifndef STORAGE_RECOVERY_CHECKPOINT_FILE_H
#define STORAGE_RECOVERY_CHECKPOINT_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "storage/platform/disk.h"

/* CHECKPOINT_FORMAT is the newest format of the body. checkpoint_load also reads the older ones.
 * Format 2 added transactions, format 3 the flags and digests of segments, and format 4 the lsns of
 * entries in the key-value store. */
enum { CHECKPOINT_HEADER_SIZE = 48, CHECKPOINT_FORMAT = 4 };
enum checkpoint_flag { CHECKPOINT_CLEAN = 1 }; /* storage_close wrote this checkpoint */

struct checkpoint_header {
    uint64_t generation, lsn;
    uint32_t flags;
    uint32_t format; /* format of the file that was read; new files always get CHECKPOINT_FORMAT */
};

/* Add space for the header to an empty `out`. Then append the body, and call
 * checkpoint_file_finish, which fills in the header. */
void checkpoint_file_begin(struct out *out);
void checkpoint_file_finish(struct out *out, const struct checkpoint_header *head);
/* Write and sync the file for this generation. If the file is new, sync the directory, too.
 * Blocks. */
int checkpoint_file_write(
    struct disk *disk, const char *dir, uint64_t generation, struct bytes bytes) MUST_CHECK;
/* Read both files and return the valid one with the higher generation. The caller frees ret_body
 * with out_done. *ret_invalid: number of files that exist but are invalid, because they are damaged
 * or a crash interrupted their write. -ENOENT: none of the files is valid. */
int checkpoint_file_read(struct disk *disk, const char *dir, struct checkpoint_header *ret_head,
    struct out *ret_body, int *ret_invalid) MUST_CHECK;
/* Read the body of meta.a if that file still holds the first checkpoint ever written in `dir`.
 * Returns whether it does. The caller frees ret_body in any case. */
bool checkpoint_file_read_first(struct disk *disk, const char *dir, struct out *ret_body);
/* Write the same contents to the file of this generation again, and sync the file. A start calls
 * this because the contents that it has read may not be durable (disk_rewrite.h). */
int checkpoint_file_rewrite(struct disk *disk, const char *dir, uint64_t generation) MUST_CHECK;

#endif
