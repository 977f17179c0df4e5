/*
 * wal.h - the write-ahead log (WAL): everything that storage must not lose is appended to it first.
 *
 * One log serves all partitions and the key-value store. An append copies records into a ring
 * buffer in memory. The ring is written to files of the same size, which are recycled. Later,
 * write-back copies the records from the ring to the segments of their partitions. After a crash,
 * wal_open replays the log from the last checkpoint on.
 *
 * Records are appended in groups. After a crash a group is replayed completely or not at all.
 *
 * LSNs. An LSN (log sequence number) is a position in the log, in bytes since the log was created.
 * LSN L is in file number L / file_bytes, at L % file_bytes both in the file and in the ring. The
 * first 4096 bytes of a file are its header. A group does not cross the end of a file: a PAD record
 * fills the rest.
 *
 * The log keeps five positions. Everything before a position has reached the state with the same
 * name:
 *
 *   recycled ≤ released ≤ written ≤ appended     recycled ≤ durable ≤ written
 *
 *  - appended: copied into the ring.
 *  - written: in the page cache or on the device; survives a kill -9 of the process.
 *  - durable: on stable media; survives a power cut. This position rises when an fdatasync ends
 *    that began after all earlier writes, or after an O_DSYNC write if all earlier bytes were
 *    durable.
 *  - released: written back to segments, so its part of the ring may be overwritten. This position
 *    may be above `durable` if topics do not need durable writes.
 *  - recycled: covered by a checkpoint. Files that are completely below it are used again.
 *
 * Writing. One write is in flight at a time. The next write contains everything that was appended
 * during the last one, up to about 1 MiB. Each write starts and ends at a multiple of 4096 bytes
 * and never overwrites a block that contains records.
 *
 * Errors. After an error of a write or sync, the log stops for good and calls wal_events.failed.
 * Only a write that finds no space on the disk is repeated.
 *
 * All functions are called on the loop thread.
 */
#ifndef STORAGE_WAL_WAL_H
#define STORAGE_WAL_WAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/base/histogram.h"
#include "storage/platform/platform.h"

struct wal;

struct wal_config {
    const char *dir; /* must exist; the files are DIR/NNNN.wal */
    /* Size of each file and of the ring: a power of two, 64 KiB to 1 GiB. An existing log keeps its
     * old size until wal_resize. */
    uint32_t file_bytes;
    /* Maximum number of files, at least 2. If all are in use, wal_group_begin returns -EAGAIN. */
    uint32_t files_max;
    /* Limits for wal_want_interval: the log syncs after interval_ns, or as soon as interval_bytes
     * are written but not durable. */
    int64_t interval_ns;
    uint64_t interval_bytes;
    /* After this time without a write, the log appends a MARK record with the durable position, so
     * that the next start can distinguish lost data from an incomplete write. 0: never. */
    int64_t idle_mark_ns;
    bool accept_loss; /* open the log even if acknowledged data is lost */
};

enum wal_record_type {
    WAL_PAD = 1,    /* fills the rest of a block or file */
    WAL_MARK = 2,   /* stores the durable position when the log is idle */
    WAL_RESUME = 3, /* the first record after each wal_open */
    WAL_USER = 16   /* the first type for the caller's records, up to 255 */
};

/* The caller's part of a record's header. */
struct wal_header {
    uint8_t type;
    uint32_t log; /* the caller's id of a partition log; 0: none */
    /* Base offset of a record batch. It is stored here because the checksum of a batch does not
     * cover it. */
    int64_t base_offset;
    uint32_t len; /* length of the payload */
    /* The log computes a checksum only of the first checked_len bytes of the payload. The payload
     * must protect the remaining bytes with a checksum inside it, as a record batch does.
     * wal_replay.check verifies that inner checksum. */
    uint32_t checked_len;
};

struct wal_events {
    void *context;
    /* wal_written or wal_durable has risen. Called from disk_table.poll, once per completed write
     * or sync. */
    void (*advanced)(void *context);
    /* There is room now for the group that wal_group_begin refused with -EAGAIN or -ENOSPC. Called
     * from wal_start_io before it starts a write. The callback may append records. */
    void (*space_available)(void *context);
    /* More than half of the files_max files are in use, so the caller should write a checkpoint,
     * which frees files. Called from wal_start_io. */
    void (*checkpoint_needed)(void *context);
    /* The log has stopped because of an error. `what` names the failed operation. Called once, from
     * disk_table.poll or at the end of a job that created a file. */
    void (*failed)(void *context, int status, const char *what);
};

struct wal_replay {
    void *context;
    /* Verifies the checksum that the payload itself contains. Called if checked_len < len; may be
     * NULL. Returns 0 or -EBADMSG. */
    int (*check)(void *context, const struct wal_header *header, struct bytes payload);
    /* Receives the records of complete groups in the order of their LSNs. `damaged`: the payload is
     * not what was written, although it was durable. The header is intact, so the caller knows
     * which partition has lost data. If the callback returns an error, wal_open returns it, too. */
    int (*record)(void *context, uint64_t lsn, const struct wal_header *header,
        struct bytes payload, bool damaged);
    /* Reports an acknowledged record that can't be replayed, because an earlier part of the log is
     * damaged. `begin` holds those first bytes of the payload that are in memory; they are not
     * verified. Records are reported in any order. May be NULL. */
    void (*lost)(void *context, const struct wal_header *header, struct bytes begin);
};

struct wal_recovery_result {
    /* number of replayed records and groups, and their size in bytes */
    uint64_t records, groups, bytes;
    uint64_t torn_lsn;    /* LSN at which the log ended */
    uint64_t durable_lsn; /* highest durable position in the header of a valid record */
    uint64_t damaged;     /* number of records that were replayed as damaged */
    /* A part of the log is missing or damaged, and accept_loss let the start continue. */
    bool lost;
    /* The log ends before the checkpoint (`from` of wal_open), and no later write was found. */
    bool older_than_checkpoint;
};

/* Opens the log in config.dir, or creates it, and replays it from `from` on. `from` is the last
 * position that was given to wal_recycle, or 0. Blocking. Afterwards everything that was replayed
 * is durable, and the log continues at wal_appended, which is not below `from`. `platform` must
 * outlive the log; the other arguments are copied.
 *  -EUCLEAN: acknowledged data is damaged or missing, and accept_loss is off; or the files belong
 *    to two different directories; or they contain impossible positions. The reason is logged.
 *  -EBUSY: another process has the files open
 *  -EPROTONOSUPPORT: a newer version wrote the files
 *  -ENOMEM: no memory for the ring
 *  errors of wal_replay.record and of the disk. For example, -EIO: a file can't be read. (With
 *    accept_loss, parts of files that can't be read count as damaged.) */
int wal_open(struct wal **ret_wal, const struct wal_config *config, struct platform *platform,
    const struct wal_events *events, uint64_t from, const struct wal_replay *replay,
    struct wal_recovery_result *ret_result) MUST_CHECK;
/* Replaces all files by one new file with config.file_bytes bytes. Allowed only after wal_open and
 * before the first append, and only if the recycled position (wal_recycle) is equal to
 * wal_appended. Blocking. After -ENOSPC the log stays usable; wal_file_bytes shows whether it still
 * has the old files. After any other error the log must be destroyed. The next wal_open then finds
 * the old files or the new one. */
int wal_resize(struct wal *wal) MUST_CHECK;
/* Frees the log without writing anything. Accepts NULL. Requires that no operation is in flight
 * (wal_is_idle). The exception is a simulated kill, where the platform has discarded them. */
void wal_destroy(struct wal *wal);

/* Returns the maximum size of a group, including headers: almost three eighths of the ring. */
size_t wal_group_max(const struct wal *wal);
/* Returns the size of the ring, which is also the size of each file. */
uint32_t wal_file_bytes(const struct wal *wal);
/* Returns the size of a record: its header and a payload of `len` bytes, rounded up to 64. */
static inline size_t wal_record_size(size_t len)
{
    return (len + 64 + 63) & ~(size_t)63;
}

/* Starts a group of records. `size` is the sum of wal_record_size of all of them. Add each record
 * with wal_group_add, then call wal_group_end. Call no other function of the log in between.
 *  -EAGAIN: the ring or all files are full, or a file is being created
 *  -ENOSPC: the group needs another file, but the disk is full. The log tries to create the file
 *    again each second.
 *  -EMSGSIZE: the group is larger than wal_group_max
 *  -EIO: the log has stopped because of an error
 * After -EAGAIN and -ENOSPC, wal_events.space_available is called when there is room. */
int wal_group_begin(struct wal *wal, size_t size) MUST_CHECK;
/* Checks whether there is room for a group, without starting one. Returns 0 or the errors of
 * wal_group_begin, except -EMSGSIZE. After -EAGAIN and -ENOSPC, wal_events.space_available is
 * called when there is room. */
int wal_check_room(struct wal *wal, size_t size) MUST_CHECK;
/* Adds a record and returns a pointer to its payload in the ring. *ret_lsn is the record's LSN. The
 * caller must write the header->len bytes of the payload before wal_group_end. The pointer is valid
 * until *ret_lsn is released. */
uint8_t *wal_group_add(struct wal *wal, const struct wal_header *header, uint64_t *ret_lsn);
/* Ends the group and returns the LSN after it. The group is written when wal_written has reached
 * this LSN, and durable when wal_durable has reached it. */
uint64_t wal_group_end(struct wal *wal);

/* Requests that the log becomes durable up to `lsn` as soon as possible. wal_start_io starts the
 * write or sync. */
void wal_want_durable(struct wal *wal, uint64_t lsn);
/* Requests that the log is synced up to `lsn` after config.interval_ns, or earlier. */
void wal_want_interval(struct wal *wal, uint64_t lsn);
/*
 * Pauses (`held`) or resumes the log's I/O. While paused, the log starts no write, sync or file
 * creation, and wal_is_idle shows when the running ones have ended. Resume before closing the log.
 */
void wal_hold(struct wal *wal, bool held);
/* Starts a write or sync if one is needed and none is in flight. Call it once per loop iteration,
 * after all appends and before disk_table.flush. */
void wal_start_io(struct wal *wal);

uint64_t wal_appended(const struct wal *wal);
uint64_t wal_written(const struct wal *wal);
uint64_t wal_durable(const struct wal *wal);
uint64_t wal_released(const struct wal *wal);
/* Returns the payload of the record at `lsn` in the ring. Requires lsn ≥ wal_released. */
const uint8_t *wal_payload(const struct wal *wal, uint64_t lsn);
/* Returns true if no write, sync or creation of a file is in flight. */
bool wal_is_idle(const struct wal *wal);
/* Returns true while a write that found the disk full is being retried. */
bool wal_is_stalled(const struct wal *wal);

/* Appends a MARK record, which stores the durable position in its header, and returns the LSN after
 * the record. If all earlier bytes are durable, also requests that the record becomes durable. A
 * timer calls this when the log is idle (config.idle_mark_ns).
 * Appends nothing and returns wal_durable in three cases: an earlier header already stores this
 * position, there is no room, or a write is pending. */
uint64_t wal_append_mark(struct wal *wal);

/* Removes the boot file (wal_boot.h). Call this after a failed sync of the whole file system:
 * writes of this process may then be lost although the machine keeps running, so the next start
 * must not treat missing records as damage. */
void wal_forget_boot(struct wal *wal);

/* Stops the timers that start writes. Call this at a clean stop, after the last append. */
void wal_stop_timers(struct wal *wal);

/* wal_release raises the released position, and requires lsn ≤ written.
 * wal_recycle raises the recycled position to the LSN of a checkpoint. It requires lsn ≤ released
 * and lsn ≤ durable. Both functions ignore an `lsn` below the current position. */
void wal_release(struct wal *wal, uint64_t lsn);
void wal_recycle(struct wal *wal, uint64_t lsn);

/* Counters since wal_open. */
struct wal_stats {
    uint64_t writes, durable_writes, syncs, bytes, groups, wraps, files_created, files_recycled,
        marks;
};
struct wal_stats wal_stats(const struct wal *wal);
/* Latency histograms since wal_open. */
struct wal_times {
    /* durable writes, and syncs after plain writes */
    struct histogram sync;
    /* Time from a request for durability until the requested LSN is durable. Only a sample: while
     * one request is being timed, further requests are not. */
    struct histogram commit;
};
const struct wal_times *wal_times(const struct wal *wal);

#endif
