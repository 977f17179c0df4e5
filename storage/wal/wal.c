/*
 * The write-ahead log while it is written: the ring, its groups, and the writes and syncs that make
 * them durable. (Formats: wal_format.h. Files: wal_files.h. Replay at start: wal_recovery.c.)
 *
 * Normal operation
 *  1. wal_group_begin checks that there is room for the group in the ring and in the files. If the
 *     rest of the current file is too small, a PAD record fills it, and the next file begins with
 *     its header.
 *  2. wal_group_add returns a pointer to each payload in the ring. wal_group_end encodes the
 *     headers, each with the checksum of its payload and the hash of the header before it.
 *  3. wal_start_io writes a chunk: everything since the last write. A PAD record fills its last
 *     block. A chunk does not cross the end of a file. When a chunk reaches CHUNK_MAX bytes, the
 *     next append begins a new one. So a long backlog becomes several writes, and a record waits
 *     only for the writes up to its own.
 *  4. When the write has completed, `written` rises, and after a durable write also `durable`. Then
 *     wal_events.advanced is called.
 *
 * How bytes become durable
 *
 *   durability      earlier bytes   the log uses
 *   not requested   -               a plain write
 *   requested       durable         one durable write (O_DSYNC)
 *   requested       not durable     plain writes, then a sync of each file with unsynced bytes: a
 *                                   durable write covers only its own bytes
 *
 * The ring
 *   released ............ written .................... appended
 *   | to be written back  | chunk | chunk | open chunk |     appended - released ≤ file_bytes
 *
 * The kernel allocates the ring's memory on first use. The body of a PAD record at the end of a
 * file is neither touched nor written, so it takes no memory.
 *
 * Errors. After an error of a write or sync the log stops (wal_fail): the kernel may have dropped
 * the pages, so a second try could seem to succeed. There are two exceptions:
 *  - A write that finds no space on the disk is repeated until it succeeds, because its bytes are
 *    still in the ring. (A copy-on-write file system needs new blocks for each write.)
 *  - If a file can't be created, the log tries again each second, because the file is not part of
 *    the log yet.
 */
#include "storage/wal/wal.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mman.h>

#include "protocol/base/crc32c.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/disk/disk_rewrite.h"
#include "storage/wal/durability_rules.h"
#include "storage/wal/wal_boot.h"
#include "storage/wal/wal_files.h"
#include "storage/wal/wal_format.h"
#include "storage/wal/wal_recovery.h"

enum { CHUNK_MAX = 1 << 20 };
/* The log waits this long before it tries again to create a file (retry_ns), or repeats a write
 * that found no space on the disk (repeat_ns). */
static const int64_t retry_ns = 1000 * CLOCK_NS_PER_MS, repeat_ns = 50 * CLOCK_NS_PER_MS;

/* A chunk: the LSNs [from, to) that one write covers. The next chunk starts at `next`. That is
 * normally `to`, but is the start of the next file if the rest of this file is skipped. */
struct chunk {
    uint64_t from, to, next;
    uint64_t durable_lsn; /* durable position in the header of its last record */
};

struct sync {
    struct disk_op op;
    struct wal *wal;
};

struct wal {
    struct wal_config config;
    struct wal_events events;
    struct platform *platform;
    struct wal_files files;
    uint8_t *ring;
    uint64_t file_bytes, group_max, chunk_max;
    int failed; /* 0, or the -errno that stopped the log */

    uint32_t incarnation;  /* number of this wal_open, higher than all earlier ones */
    uint64_t previous_end; /* LSN at which the log ended before wal_open */
    uint64_t start;        /* LSN at which this wal_open continued the log */
    bool resumed;          /* the RESUME record was appended */

    uint64_t appended, written, durable, released, recycled;
    uint64_t chain;            /* hash of the last header, which the next record must contain */
    uint64_t recorded_durable; /* highest durable position in a header that was written */
    uint64_t user_end;         /* end of the caller's last group */

    bool held; /* see wal_hold */
    bool in_group;
    uint64_t group_at, group_end;

    /* A circular buffer of chunks that are closed and not yet written, oldest first. */
    struct chunk *chunks;
    size_t chunk_first, chunk_count, chunk_capacity;
    uint64_t chunk_from; /* the open chunk is [chunk_from, appended) */

    bool writing;
    bool write_is_durable;
    bool stalled; /* the write found no space on the disk and is repeated */
    struct timer repeat_timer;
    struct chunk in_flight;
    struct disk_op write_op;
    struct sync *syncs;   /* one for each slot of `files` */
    size_t syncing;       /* number of syncs in flight */
    uint64_t sync_target; /* `durable` rises to this LSN when all syncs have ended */

    uint64_t want_durable, want_interval; /* the highest LSNs that were requested */
    uint64_t want_interval_at_start;      /* want_interval when the last write or sync started */
    uint64_t want_durable_first;          /* lowest LSN of the pending requests */
    struct timer interval_timer, mark_timer, retry_timer;
    int64_t io_began_ns, io_ended_ns;

    uint64_t refused_size; /* size of the last group for which there was no room; 0: none */
    bool no_space;         /* the disk is full, so no file can be created */
    bool is_crowded;       /* more than half of files_max are in use: request a checkpoint */
    struct wal_stats stats;
    struct wal_times times;
    uint64_t timed_lsn; /* times.commit gets a sample when this LSN is durable; 0: none */
    int64_t timed_ns;   /* when `timed_lsn` was set */
};

static int64_t wal_now_ns(const struct wal *wal)
{
    return clock_monotonic_ns(wal->platform->clock);
}

static uint64_t wal_file_position(const struct wal *wal, uint64_t lsn)
{
    return lsn & (wal->file_bytes - 1);
}

static uint8_t *wal_ring_at(const struct wal *wal, uint64_t lsn)
{
    return wal->ring + wal_file_position(wal, lsn);
}

static bool is_disk_full(int status)
{
    return status == -ENOSPC || status == -EDQUOT;
}

static void wal_fail(struct wal *wal, int status, const char *what)
{
    if (wal->failed)
        return;
    wal->failed = status;
    if (timer_is_set(&wal->repeat_timer))
        wal->writing = false;
    timer_cancel(wal->platform->timers, &wal->repeat_timer);
    wal_forget_boot(wal);
    timer_cancel(wal->platform->timers, &wal->interval_timer);
    timer_cancel(wal->platform->timers, &wal->mark_timer);
    timer_cancel(wal->platform->timers, &wal->retry_timer);
    wal->events.failed(wal->events.context, status, what);
}

void wal_forget_boot(struct wal *wal)
{
    if (DURABILITY_RULE(WAL_BOOT_FORGET))
        wal_boot_forget(wal->platform, wal->config.dir);
}

/* ---- records ---- */

/* Returns the durable position to store in the header of a new record. Until a record of this
 * incarnation is durable, that is `previous_end`, because no records lie between it and `start`. */
static uint64_t durable_to_record(const struct wal *wal)
{
    return wal->durable == wal->start ? wal->previous_end : wal->durable;
}

/* Appends the header of a record that the log itself needs (PAD, MARK or RESUME). Its payload has
 * no checksum. */
static void append_internal(
    struct wal *wal, enum wal_record_type type, uint32_t len, int64_t base_offset)
{
    uint8_t *place = wal_ring_at(wal, wal->appended);
    struct wal_record record = {
        .lsn = wal->appended,
        .durable_lsn = durable_to_record(wal),
        .chain = wal->chain,
        .base_offset = base_offset,
        .len = len,
        .incarnation = wal->incarnation,
        .type = (uint8_t)type,
    };
    wal_record_encode(place, &record, &wal->files.format);
    wal->chain = wal_record_chain(place, &wal->files.format);
    wal->appended += WAL_HEADER_SIZE;
}

/* Ends the open chunk, which contains the bytes of one write, at `to`. The next chunk starts at
 * `next`. */
static void chunk_close(struct wal *wal, uint64_t to, uint64_t next)
{
    CHECK(wal->chunk_count < wal->chunk_capacity);
    size_t last = (wal->chunk_first + wal->chunk_count++) % wal->chunk_capacity;
    wal->chunks[last] = (struct chunk){
        .from = wal->chunk_from, .to = to, .next = next, .durable_lsn = durable_to_record(wal)
    };
    wal->appended = wal->chunk_from = next;
}

/* Fills the last block with a PAD record and ends the open chunk. */
static void block_close(struct wal *wal)
{
    uint64_t to = wal_round_up(wal->appended, WAL_BLOCK);
    if (wal->appended < to) {
        uint32_t len = (uint32_t)(to - wal->appended - WAL_HEADER_SIZE);
        append_internal(wal, WAL_PAD, len, 0);
        memset(wal_ring_at(wal, wal->appended), 0, len);
    }
    chunk_close(wal, to, to);
}

/* Fills the rest of the file with a PAD record and ends the open chunk. Only the first block of the
 * PAD record is written. */
static void wal_end_file(struct wal *wal)
{
    uint64_t left = wal->file_bytes - wal_file_position(wal, wal->appended);
    uint64_t next = wal->appended + left;
    append_internal(wal, WAL_PAD, (uint32_t)(left - WAL_HEADER_SIZE), 0);
    uint64_t to = wal_round_up(wal->appended, WAL_BLOCK);
    if (to > wal->appended)
        memset(wal_ring_at(wal, wal->appended), 0, to - wal->appended);
    chunk_close(wal, to, next);
}

/* Continues the log in a FREE file. The file's header becomes the first block of the next write. */
static void wal_begin_file(struct wal *wal)
{
    uint64_t number = wal->appended / wal->file_bytes;
    struct wal_slot *slot = wal_files_find_free(&wal->files, number);
    wal->stats.files_recycled += slot->has_header;
    slot->state = WAL_SLOT_USED;
    slot->has_header = true;
    /* `unflushed` keeps its value: earlier writes to the file may need a sync */
    slot->blank = false;
    slot->header = (struct wal_file_header){
        .format = wal->files.format,
        .number = number,
        .chain = wal->chain,
        .incarnation = wal->incarnation,
    };
    wal_file_header_encode(wal_ring_at(wal, wal->appended), &slot->header);
    wal->appended += WAL_BLOCK;
    /* Once the whole ring has been used, huge pages cost no extra memory and make direct writes
     * cheaper. A kernel that has huge pages converts the ring in the background. */
    if (++wal->stats.wraps == 2)
        (void)madvise(wal->ring, wal->file_bytes, MADV_HUGEPAGE);
    wal->is_crowded = wal_files_count(&wal->files, WAL_SLOT_USED) > wal->config.files_max / 2;
}

static void chunk_close_if_long(struct wal *wal)
{
    if (wal_file_position(wal, wal->appended) == 0)
        chunk_close(wal, wal->appended, wal->appended);
    else if (wal->appended - wal->chunk_from >= wal->chunk_max)
        block_close(wal);
}

static void append_resume(struct wal *wal)
{
    append_internal(wal, WAL_RESUME, 0, (int64_t)wal->previous_end);
    wal->resumed = true;
}

/* ---- the next file, prepared early ---- */

static void prepare_file_if_needed(struct wal *wal)
{
    uint64_t used = wal_file_position(wal, wal->appended);
    if (wal->failed || wal->held || wal->files.prepare.running || timer_is_set(&wal->retry_timer) ||
        wal_files_count(&wal->files, WAL_SLOT_FREE) > 0 ||
        (used != 0 && used < wal->file_bytes / 8 && !wal->refused_size))
        return;
    for (size_t i = 0; i < wal->files.count && i < wal->config.files_max; i++) {
        if (wal->files.slots[i].state == WAL_SLOT_EMPTY) {
            wal_files_prepare(&wal->files, i);
            return;
        }
    }
}

static void wal_file_prepared(
    struct wal_files *files, size_t index, int status, bool directory_failed)
{
    struct wal *wal = container_of(files, struct wal, files);
    if (status == 0) {
        if (wal->no_space)
            platform_log(wal->platform, LOG_INFO,
                "%s/%04zu.wal was created: the disk has space again", wal->config.dir, index);
        wal->no_space = false;
        wal->stats.files_created++;
        return;
    }
    if (directory_failed) {
        wal_fail(wal, status, "sync of the directory of the write-ahead files");
        return;
    }
    bool full = is_disk_full(status);
    if (!full || !wal->no_space)
        platform_log(wal->platform, LOG_ERROR,
            "%s/%04zu.wal can't be created: %s; trying again each second", wal->config.dir, index,
            c_strerror(-status));
    wal->no_space = full;
    if (!wal->failed)
        timer_set(wal->platform->timers, &wal->retry_timer, wal_now_ns(wal) + retry_ns);
}

static void retry_fire(struct timer *timer)
{
    prepare_file_if_needed(container_of(timer, struct wal, retry_timer));
}

/* ---- groups ---- */

/* Returns the LSN at which a group of `size` bytes would end. *ret_file is true if the group needs
 * another file. */
static uint64_t plan_group(const struct wal *wal, uint64_t size, bool *ret_file)
{
    uint64_t at = wal->appended;
    uint64_t resume = wal->resumed ? 0 : WAL_HEADER_SIZE;
    if (wal_file_position(wal, at) != 0)
        at += resume;
    *ret_file =
        wal_file_position(wal, at) == 0 || wal_file_position(wal, at) + size > wal->file_bytes;
    if (*ret_file)
        at = wal_round_up(at, wal->file_bytes) + WAL_BLOCK;
    if (wal_file_position(wal, wal->appended) == 0)
        at += resume;
    return at + size;
}

/* Checks whether there is room for a group. Returns 0, or -EAGAIN or -ENOSPC as wal_group_begin
 * does. */
static int check_room_for(const struct wal *wal, uint64_t size)
{
    bool file;
    uint64_t end = plan_group(wal, size, &file);
    uint64_t floor = wal->released & ~(uint64_t)(WAL_BLOCK - 1);
    if (DURABILITY_RULE(WAL_RING_RELEASED) &&
        wal_round_up(end, WAL_BLOCK) - floor > wal->file_bytes)
        return -EAGAIN;
    if (file && wal_files_count(&wal->files, WAL_SLOT_FREE) == 0)
        return wal->no_space ? -ENOSPC : -EAGAIN;
    return 0;
}

int wal_check_room(struct wal *wal, size_t size)
{
    if (wal->failed)
        return -EIO;
    int status = check_room_for(wal, size);
    if (status < 0) {
        wal->refused_size = size;
        prepare_file_if_needed(wal);
    }
    return status;
}

int wal_group_begin(struct wal *wal, size_t size)
{
    CHECK(!wal->in_group && size > 0 && size % WAL_HEADER_SIZE == 0);
    if (size > wal->group_max)
        return wal->failed ? -EIO : -EMSGSIZE;
    int status = wal_check_room(wal, size);
    if (status < 0)
        return status;
    bool file;
    (void)plan_group(wal, size, &file);
    if (!wal->resumed && wal_file_position(wal, wal->appended) != 0)
        append_resume(wal);
    if (file && wal_file_position(wal, wal->appended) != 0)
        wal_end_file(wal);
    if (file)
        wal_begin_file(wal);
    if (!wal->resumed)
        append_resume(wal);
    wal->in_group = true;
    wal->group_at = wal->appended;
    wal->group_end = wal->appended + size;
    return 0;
}

uint8_t *wal_group_add(struct wal *wal, const struct wal_header *header, uint64_t *ret_lsn)
{
    size_t size = wal_record_size(header->len);
    CHECK(wal->in_group && header->type >= WAL_USER && header->checked_len <= header->len &&
          size <= wal->group_end - wal->group_at);
    uint8_t *place = wal_ring_at(wal, wal->group_at);
    /* wal_group_end encodes the header, because only then the payload is complete. Until then, the
     * header's place in the ring contains this struct wal_record. */
    struct wal_record record = {
        .lsn = wal->group_at,
        .base_offset = header->base_offset,
        .len = header->len,
        .checked_len = header->checked_len,
        .log = header->log,
        .incarnation = wal->incarnation,
        .type = header->type,
    };
    memcpy(place, &record, sizeof(record));
    size_t used = WAL_HEADER_SIZE + header->len;
    memset(place + used, 0, size - used);
    *ret_lsn = wal->group_at;
    wal->group_at += size;
    return place + WAL_HEADER_SIZE;
}

uint64_t wal_group_end(struct wal *wal)
{
    CHECK(wal->in_group && wal->group_at == wal->group_end);
    wal->in_group = false;
    uint64_t durable = durable_to_record(wal);
    while (wal->appended < wal->group_end) {
        uint8_t *place = wal_ring_at(wal, wal->appended);
        struct wal_record record;
        memcpy(&record, place, sizeof(record));
        wal->appended += wal_record_size(record.len);
        record.durable_lsn = durable;
        record.chain = wal->chain;
        record.payload_crc = crc32c(0, place + WAL_HEADER_SIZE, record.checked_len);
        record.flags = wal->appended < wal->group_end ? WAL_MORE : 0;
        wal_record_encode(place, &record, &wal->files.format);
        wal->chain = wal_record_chain(place, &wal->files.format);
    }
    wal->user_end = wal->group_end;
    wal->stats.groups++;
    chunk_close_if_long(wal);
    return wal->group_end;
}

_Static_assert(
    sizeof(struct wal_record) <= WAL_HEADER_SIZE, "wal_add keeps one in a header's place");

/* ---- requests for durability ---- */

void wal_want_durable(struct wal *wal, uint64_t lsn)
{
    if (lsn <= wal->durable)
        return;
    if (wal->want_durable <= wal->durable || lsn < wal->want_durable_first)
        wal->want_durable_first = lsn;
    if (lsn > wal->want_durable)
        wal->want_durable = lsn;
}

void wal_want_interval(struct wal *wal, uint64_t lsn)
{
    if (lsn <= wal->durable)
        return;
    if (lsn > wal->want_interval)
        wal->want_interval = lsn;
    if (!wal->failed && !timer_is_set(&wal->interval_timer))
        timer_set(
            wal->platform->timers, &wal->interval_timer, wal_now_ns(wal) + wal->config.interval_ns);
}

static void interval_fire(struct timer *timer)
{
    struct wal *wal = container_of(timer, struct wal, interval_timer);
    wal_want_durable(wal, wal->want_interval);
    wal_start_io(wal);
}

/* ---- MARK records ---- */

/* Returns true if a MARK record is needed. That is so if the caller's records have become durable,
 * but no written header stores this durable position yet. */
static bool mark_is_due(const struct wal *wal)
{
    uint64_t durable = wal->durable < wal->user_end ? wal->durable : wal->user_end;
    return durable > wal->start && durable > wal->recorded_durable;
}

uint64_t wal_append_mark(struct wal *wal)
{
    bool file;
    if (wal->failed || wal->appended != wal->written || !mark_is_due(wal) ||
        check_room_for(wal, WAL_HEADER_SIZE) < 0)
        return wal->durable;
    (void)plan_group(wal, WAL_HEADER_SIZE, &file);
    /* A MARK record fits into any free space of a file. So if it needs another file, the last file
     * is full. */
    if (file)
        wal_begin_file(wal);
    append_internal(wal, WAL_MARK, 0, 0);
    wal->stats.marks++;
    uint64_t end = wal->appended;
    chunk_close_if_long(wal);
    /* Request durability only if all earlier bytes are durable. Otherwise they would all have to be
     * synced just for this MARK record. */
    if (wal->durable == wal->written)
        wal_want_durable(wal, end);
    return end;
}

void wal_stop_timers(struct wal *wal)
{
    wal->config.idle_mark_ns = 0;
    timer_cancel(wal->platform->timers, &wal->mark_timer);
    timer_cancel(wal->platform->timers, &wal->interval_timer);
}

static void mark_fire(struct timer *timer)
{
    struct wal *wal = container_of(timer, struct wal, mark_timer);
    if (!mark_is_due(wal) || !DURABILITY_RULE(WAL_MARK))
        return;
    int64_t at_ns = wal->io_ended_ns + wal->config.idle_mark_ns;
    bool busy = wal->writing || wal->syncing || wal->appended != wal->written;
    if (busy || at_ns > wal_now_ns(wal)) {
        if (!busy)
            timer_set(wal->platform->timers, &wal->mark_timer, at_ns);
        return; /* if the log is busy, wal_io_ended sets the timer */
    }
    (void)wal_append_mark(wal);
    wal_start_io(wal);
}

/* ---- writes and syncs ---- */

/* Updates the interval timer after a write or sync. Cancels the timer if all requests of
 * wal_want_interval are durable. If all remaining requests arrived during this I/O, sets the timer
 * to interval_ns after the start of the I/O, which is early enough for each of them. */
static void interval_timer_update(struct wal *wal)
{
    if (!timer_is_set(&wal->interval_timer))
        return;
    if (wal->want_interval <= wal->durable)
        timer_cancel(wal->platform->timers, &wal->interval_timer);
    else if (wal->want_interval_at_start <= wal->durable)
        timer_set(wal->platform->timers, &wal->interval_timer,
            wal->io_began_ns + wal->config.interval_ns);
}

/* Returns whether durability was requested and no sample for times.commit is in progress. */
static bool wal_needs_timing(const struct wal *wal)
{
    return !wal->timed_lsn && wal->want_durable > wal->durable;
}

static void wal_time_commit(struct wal *wal, int64_t now_ns)
{
    wal->timed_lsn = wal->want_durable;
    wal->timed_ns = now_ns;
}

/*
 * Records the latency of a completed write or sync, updates the timers, and calls
 * wal_events.advanced. `durable`: the operation was a durable write or a sync.
 */
static void wal_io_ended(struct wal *wal, bool durable)
{
    wal->io_ended_ns = wal_now_ns(wal);
    if (durable)
        histogram_add(&wal->times.sync, wal->io_ended_ns - wal->io_began_ns);
    if (wal->timed_lsn && wal->timed_lsn <= wal->durable) {
        histogram_add(&wal->times.commit, wal->io_ended_ns - wal->timed_ns);
        wal->timed_lsn = 0;
    }
    interval_timer_update(wal);
    if (wal->config.idle_mark_ns > 0 && mark_is_due(wal) && !timer_is_set(&wal->mark_timer))
        timer_set(
            wal->platform->timers, &wal->mark_timer, wal->io_ended_ns + wal->config.idle_mark_ns);
    wal->events.advanced(wal->events.context);
}

static void wal_write_done(struct disk_op *op, int status)
{
    struct wal *wal = container_of(op, struct wal, write_op);
    bool was_stalled = wal->stalled;
    wal->stalled = is_disk_full(status);
    if (wal->stalled && !wal->failed) {
        /* Any part of this write may be missing on the disk. If the process ends before the write
         * is repeated, the next start must not treat the missing part as damage. */
        if (!was_stalled)
            wal_forget_boot(wal);
        timer_set(wal->platform->timers, &wal->repeat_timer, wal_now_ns(wal) + repeat_ns);
        return;
    }
    wal->writing = false;
    if (status < 0 && DURABILITY_RULE(WAL_WRITE_FAILS))
        wal_fail(wal, status, "write to the write-ahead log");
    if (wal->failed)
        return;
    if (was_stalled) /* the repeated write has succeeded, so nothing is missing any more */
        wal_boot_save(wal->platform, wal->config.dir, wal->incarnation);
    wal->written = wal->in_flight.next;
    wal->recorded_durable = wal->in_flight.durable_lsn;
    if (wal->write_is_durable)
        wal->durable = wal->written;
    wal_io_ended(wal, wal->write_is_durable);
}

static void repeat_fire(struct timer *timer)
{
    struct wal *wal = container_of(timer, struct wal, repeat_timer);
    wal->platform->disk->table->submit(wal->platform->disk, &wal->write_op);
}

static void wal_write_begin(struct wal *wal)
{
    if (wal->chunk_count == 0)
        block_close(wal);
    struct chunk chunk = wal->chunks[wal->chunk_first];
    wal->chunk_first = (wal->chunk_first + 1) % wal->chunk_capacity;
    wal->chunk_count--;
    struct wal_slot *slot = wal_files_find_used(&wal->files, chunk.from / wal->file_bytes);
    CHECK(slot);
    bool durable = wal->want_durable > chunk.from &&
                   (!DURABILITY_RULE(WAL_DURABLE_ALONE) || wal->durable == wal->written);
    wal->write_is_durable = durable;
    slot->unflushed |= !durable;
    wal->in_flight = chunk;
    wal->writing = true;
    wal->io_began_ns = wal_now_ns(wal);
    wal->want_interval_at_start = wal->want_interval;
    wal->stats.writes++;
    wal->stats.durable_writes += durable;
    wal->stats.bytes += chunk.to - chunk.from;
    wal->write_op = (struct disk_op){
        .kind =
            durable && DURABILITY_RULE(WAL_WRITE_DURABLE) ? DISK_OP_WRITE_DURABLE : DISK_OP_WRITE,
        .file = slot->file,
        .position = wal_file_position(wal, chunk.from),
        .data = wal_ring_at(wal, chunk.from),
        .len = chunk.to - chunk.from,
        .done = wal_write_done,
    };
    wal->platform->disk->table->submit(wal->platform->disk, &wal->write_op);
}

static void wal_sync_done(struct disk_op *op, int status)
{
    struct wal *wal = container_of(op, struct sync, op)->wal;
    wal->syncing--;
    if (status < 0 && DURABILITY_RULE(WAL_SYNC_FAILS))
        wal_fail(wal, status, "sync of the write-ahead log");
    if (wal->failed || wal->syncing)
        return;
    wal->durable = wal->sync_target;
    wal_io_ended(wal, true);
}

static void wal_sync_begin(struct wal *wal)
{
    wal->sync_target = wal->written;
    wal->io_began_ns = wal_now_ns(wal);
    wal->want_interval_at_start = wal->want_interval;
    for (size_t i = 0; i < wal->files.count; i++) {
        struct wal_slot *slot = &wal->files.slots[i];
        if (!slot->unflushed)
            continue;
        slot->unflushed = false;
        if (!DURABILITY_RULE(WAL_SYNC_EVERY_FILE) && wal->syncing > 0)
            continue;
        wal->syncs[i] = (struct sync){
            .op = { .kind = DURABILITY_RULE(WAL_SYNC) ? DISK_OP_SYNC : DISK_OP_WRITE,
                .file = slot->file,
                .done = wal_sync_done },
            .wal = wal,
        };
        wal->syncing++;
        wal->stats.syncs++;
        wal->platform->disk->table->submit(wal->platform->disk, &wal->syncs[i].op);
    }
    CHECK(wal->syncing > 0); /* durable < written, so at least one file has unsynced bytes */
}

static void wal_raise_events(struct wal *wal)
{
    if (wal->refused_size && check_room_for(wal, wal->refused_size) == 0) {
        wal->refused_size = 0;
        wal->events.space_available(wal->events.context);
    }
    if (wal->is_crowded) {
        wal->is_crowded = false;
        wal->events.checkpoint_needed(wal->events.context);
    }
}

void wal_hold(struct wal *wal, bool held)
{
    wal->held = held;
}

void wal_start_io(struct wal *wal)
{
    CHECK(!wal->in_group);
    if (wal->failed)
        return;
    wal_raise_events(wal);
    prepare_file_if_needed(wal);
    if (wal->failed || wal->held)
        return;
    if (wal->writing || wal->syncing) {
        if (wal_needs_timing(wal))
            wal_time_commit(wal, wal_now_ns(wal));
        return;
    }
    bool unflushed = wal->durable < wal->written;
    if (wal->want_interval > wal->durable &&
        wal->written - wal->durable >= wal->config.interval_bytes)
        wal_want_durable(wal, wal->want_interval);
    /* Start a sync as soon as it would make a requested LSN durable. If another write always came
     * first, the sync could be delayed again and again. */
    if (unflushed && wal->want_durable > wal->durable && wal->want_durable_first <= wal->written)
        wal_sync_begin(wal);
    else if (wal->appended > wal->written)
        wal_write_begin(wal);
    else
        return;
    if (wal_needs_timing(wal))
        wal_time_commit(wal, wal->io_began_ns);
}

/* ---- positions ---- */

void wal_release(struct wal *wal, uint64_t lsn)
{
    CHECK(lsn <= wal->written);
    if (lsn > wal->released)
        wal->released = lsn;
}

void wal_recycle(struct wal *wal, uint64_t lsn)
{
    CHECK(lsn <= wal->released && lsn <= wal->durable);
    if (lsn <= wal->recycled)
        return;
    wal->recycled = lsn;
    for (size_t i = 0; i < wal->files.count; i++) {
        struct wal_slot *slot = &wal->files.slots[i];
        if (slot->state == WAL_SLOT_USED && (slot->header.number + 1) * wal->file_bytes <= lsn)
            slot->state = WAL_SLOT_FREE;
    }
}

size_t wal_group_max(const struct wal *wal)
{
    return wal->group_max;
}
uint32_t wal_file_bytes(const struct wal *wal)
{
    return (uint32_t)wal->file_bytes;
}
uint64_t wal_appended(const struct wal *wal)
{
    return wal->appended;
}
uint64_t wal_written(const struct wal *wal)
{
    return wal->written;
}
uint64_t wal_durable(const struct wal *wal)
{
    return wal->durable;
}
uint64_t wal_released(const struct wal *wal)
{
    return wal->released;
}
const uint8_t *wal_payload(const struct wal *wal, uint64_t lsn)
{
    return wal_ring_at(wal, lsn) + WAL_HEADER_SIZE;
}
bool wal_is_stalled(const struct wal *wal)
{
    return wal->stalled;
}
bool wal_is_idle(const struct wal *wal)
{
    return !wal->writing && !wal->syncing && !wal->files.prepare.running;
}
struct wal_stats wal_stats(const struct wal *wal)
{
    return wal->stats;
}
const struct wal_times *wal_times(const struct wal *wal)
{
    return &wal->times;
}

/* ---- open and close ---- */

/* Sets *ret_new to true if no file contains a record. Used when no file has a header: then the log
 * is new, or an earlier start could not complete its first file, for example on a full disk. */
static int check_is_new(struct wal *wal, bool *ret_new)
{
    *ret_new = true;
    int status = 0;
    for (size_t i = 0; status == 0 && *ret_new && i < wal->files.count; i++) {
        const struct wal_slot *slot = &wal->files.slots[i];
        if (slot->file)
            status = wal_files_check_blank(&wal->files, slot, ret_new);
    }
    return status;
}

static int create_log(struct wal *wal, uint64_t from)
{
    if (from > 0 && !wal->config.accept_loss) {
        platform_log(wal->platform, LOG_ERROR,
            "%s: the write-ahead files are missing; the last checkpoint ended at position %" PRIu64,
            wal->config.dir, from);
        return -EUCLEAN;
    }
    wal->files.format = (struct wal_format){
        .directory_id = random_u64(wal->platform->random),
        .file_bytes = wal->config.file_bytes,
    };
    struct wal_file_header header = {
        .format = wal->files.format,
        .number = from / wal->config.file_bytes,
        .incarnation = 1,
    };
    return wal_files_create(&wal->files, 0, &header, NULL);
}

/* Deals with files that have data but no intact header. Without accept_loss, returns -EUCLEAN. With
 * accept_loss, empties the files. Otherwise their old records would have higher incarnations than
 * the new log, which starts at 1, and the next start would treat the new log as outdated. */
static int open_without_headers(struct wal *wal)
{
    const struct disk_table *disk = wal->platform->disk->table;
    platform_log(wal->platform, LOG_ERROR,
        "%s: no write-ahead file has an intact header, so their data can't be read%s",
        wal->config.dir, wal->config.accept_loss ? " and is discarded" : "");
    if (!wal->config.accept_loss)
        return -EUCLEAN;
    int status = 0;
    for (size_t i = 0; i < wal->files.count; i++) {
        struct wal_slot *slot = &wal->files.slots[i];
        if (status == 0 && slot->file)
            status = disk->truncate(slot->file, 0);
        if (status == 0 && slot->file)
            status = disk->sync(slot->file);
        if (slot->file)
            disk->close(slot->file);
        *slot = (struct wal_slot){ .state = WAL_SLOT_EMPTY };
    }
    if (status < 0)
        platform_log(wal->platform, LOG_ERROR, "%s: the files can't be truncated: %s",
            wal->config.dir, c_strerror(-status));
    return status;
}

/* Removes unused files whose numbers are files_max or higher: an earlier start may have had a
 * larger files_max. Removes the last file first, so that no number is missing between two files. */
static void remove_surplus_files(struct wal *wal)
{
    struct disk *disk = wal->platform->disk;
    for (size_t i = wal->files.count; i-- > wal->config.files_max;) {
        struct wal_slot *slot = &wal->files.slots[i];
        if (slot->state == WAL_SLOT_USED)
            return;
        char path[4096];
        wal_files_path(&wal->files, i, path, sizeof(path));
        if (slot->file)
            disk->table->close(slot->file);
        *slot = (struct wal_slot){ .state = WAL_SLOT_EMPTY };
        /* Make each removal durable before the next one. Otherwise a crash could bring back only
         * the file with the higher number, and the file with the lower number would count as
         * missing. A file that can't be removed only uses disk space. */
        int status = disk->table->remove(disk, path);
        if (status == 0)
            status = disk->table->sync_dir(disk, wal->config.dir);
        if (status < 0 && status != -ENOENT)
            return;
    }
}

/* Checks that the file names NNNN.wal have no gap. Files are created in order, and each is durable
 * before the next one is created. So a gap means that a file was removed, maybe the one with the
 * newest records. Returns -EUCLEAN for a gap. With accept_loss, returns 0 instead, and the caller
 * must create the missing files below index *ret_top again. *ret_top is 0 if no file is missing. */
static int check_missing_files(struct wal *wal, size_t *ret_top)
{
    size_t top = 0;
    int status = 0;
    *ret_top = 0;
    for (size_t i = wal->files.count; i-- > 0;) {
        bool there = wal->files.slots[i].file != NULL;
        if (top > 0 && !there && DURABILITY_RULE(WAL_HOLES)) {
            platform_log(wal->platform, LOG_ERROR, "%s/%04zu.wal is missing%s", wal->config.dir, i,
                wal->config.accept_loss ? "; its data, if any, is discarded" : "");
            status = wal->config.accept_loss ? 0 : -EUCLEAN;
            *ret_top = top;
        }
        if (there && top == 0)
            top = i + 1;
    }
    return status;
}

/* Creates the missing files with numbers below `top` again. Otherwise the next start would report
 * them again. */
static int recreate_missing_files(struct wal *wal, size_t top)
{
    for (size_t i = 0; i < top; i++) {
        int status = wal->files.slots[i].file ? 0 : wal_files_prepare_now(&wal->files);
        if (status < 0)
            return status;
    }
    return 0;
}

static void wal_start_at(struct wal *wal, const struct wal_log_end *end)
{
    wal->previous_end = end->end;
    wal->start = end->next;
    wal->chain = end->chain;
    wal->incarnation = end->incarnation;
    wal->appended = wal->written = wal->durable = wal->released = wal->chunk_from = end->next;
    wal->recorded_durable = wal->user_end = end->next;
    wal->chunk_max = wal->file_bytes / 4 < CHUNK_MAX ? wal->file_bytes / 4 : CHUNK_MAX;
    /*
     * Limit the size of a group, so that the ring can always hold both of these:
     * - The space that log_commit asks for. That is the group plus an eighth of the ring, and so at
     *   most half of the ring.
     * - A PAD record before the group. It fills the rest of the current file if that rest is
     *   smaller than the requested space. So the PAD record is also less than half of the ring.
     */
    wal->group_max = wal->file_bytes / 8 * 3 - 2 * WAL_BLOCK;
    /* Allocate room for the maximum number of closed chunks. Only a chunk at the end of a file is
     * shorter than chunk_max, and the ring spans at most two file ends. */
    wal->chunk_capacity = wal->file_bytes / wal->chunk_max + 4;
    wal->chunks = mem_zalloc(wal->chunk_capacity, sizeof(*wal->chunks));
    wal->syncs = mem_zalloc(wal->files.count, sizeof(*wal->syncs));
}

/* Creates another file if the log's last file is more than half full and no file is FREE. Each
 * start appends a record. So without this, many crashes before the first checkpoint could fill all
 * files, and the next start would fail. */
static int wal_ensure_free_file(struct wal *wal, const struct wal_log_end *end)
{
    uint64_t used = wal_file_position(wal, end->next);
    if ((used != 0 && used <= wal->file_bytes / 2) ||
        wal_files_count(&wal->files, WAL_SLOT_FREE) > 0)
        return 0;
    return wal_files_prepare_now(&wal->files);
}

/* Writes and syncs the recovered log again, because syncs may have failed before this start. See
 * disk_rewrite.h. */
static int rewrite_files(struct wal *wal, const struct wal_log_end *end)
{
    for (size_t i = 0; i < wal->files.count; i++) {
        const struct wal_slot *slot = &wal->files.slots[i];
        if (slot->state != WAL_SLOT_USED || !DURABILITY_RULE(WAL_REWRITE) ||
            !wal->platform->disk->table->is_buffered(slot->file))
            continue;
        bool last = slot->header.number == end->end / wal->file_bytes;
        int status = disk_rewrite(wal->platform->disk, slot->file,
            last ? wal_round_up(wal_file_position(wal, end->end), WAL_BLOCK) : wal->file_bytes);
        if (status < 0 && !wal->config.accept_loss) {
            platform_log(wal->platform, LOG_ERROR, "%s/%04zu.wal can't be rewritten: %s",
                wal->config.dir, i, c_strerror(-status));
            return status;
        }
    }
    return 0;
}

static int wal_open_files(struct wal *wal, uint64_t from, const struct wal_replay *replay,
    struct wal_recovery_result *ret_result)
{
    bool lost = false;
    size_t holes = 0;
    int status = wal_files_open(&wal->files, wal->platform, wal->config.dir, wal->config.files_max);
    wal->files.prepared = wal_file_prepared;
    if (status == 0)
        status = check_missing_files(wal, &holes);
    if (status < 0)
        return status;
    if (wal->files.format.file_bytes == 0) {
        bool is_new = false;
        status = check_is_new(wal, &is_new);
        lost = from > 0 || !is_new;
        if (status == 0 && !is_new)
            status = open_without_headers(wal);
        if (status == 0)
            status = create_log(wal, from);
        wal->files.created = is_new;
        if (status < 0)
            return status;
    }
    wal->file_bytes = wal->files.format.file_bytes;
    wal->ring = wal_memory_map(wal->file_bytes);
    if (!wal->ring)
        return -ENOMEM;
    /* Recovery reads whole files into the ring. Huge pages make that twice as fast. */
    (void)madvise(wal->ring, wal->file_bytes, MADV_HUGEPAGE);
    struct wal_log_end end;
    status = wal_recover(
        &wal->files, wal->ring, from, wal->config.accept_loss, replay, ret_result, &end);
    if (status < 0)
        return status;
    ret_result->lost |= lost || holes > 0;
    status = rewrite_files(wal, &end);
    if (status == 0)
        status = recreate_missing_files(wal, holes);
    if (status < 0)
        return status;
    /* Give the pages that recovery has used in the ring back to the kernel. After mlockall the
     * kernel refuses that, so zero them instead. */
    (void)madvise(wal->ring, wal->file_bytes, MADV_NOHUGEPAGE);
    if (madvise(wal->ring, wal->file_bytes, MADV_DONTNEED))
        memset(wal->ring, 0, wal->file_bytes);
    remove_surplus_files(wal);
    status = wal_ensure_free_file(wal, &end);
    if (status < 0)
        return status;
    wal_start_at(wal, &end);
    return 0;
}

int wal_open(struct wal **ret_wal, const struct wal_config *config, struct platform *platform,
    const struct wal_events *events, uint64_t from, const struct wal_replay *replay,
    struct wal_recovery_result *ret_result)
{
    CHECK(config->files_max >= 2 && config->files_max <= WAL_FILES_COUNT_MAX &&
          config->file_bytes >= WAL_FILE_BYTES_MIN && config->file_bytes <= WAL_FILE_BYTES_MAX &&
          (config->file_bytes & (config->file_bytes - 1)) == 0);
    struct wal *wal = mem_zalloc(1, sizeof(*wal));
    wal->config = *config;
    wal->config.dir = mem_strdup(config->dir);
    wal->events = *events;
    wal->platform = platform;
    wal->interval_timer.fire = interval_fire;
    wal->repeat_timer.fire = repeat_fire;
    wal->mark_timer.fire = mark_fire;
    wal->retry_timer.fire = retry_fire;
    struct wal_recovery_result result = { 0 };
    int status = wal_open_files(wal, from, replay, &result);
    if (status < 0) {
        if (status == -EIO || status == -ENOSPC)
            wal_forget_boot(wal);
        wal_destroy(wal);
        return status;
    }
    if (!wal->files.intact_from)
        wal_boot_save(platform, config->dir, wal->incarnation);
    *ret_result = result;
    *ret_wal = wal;
    return 0;
}

int wal_resize(struct wal *wal)
{
    CHECK(!wal->resumed && wal->recycled == wal->appended && wal_is_idle(wal));
    uint64_t size = wal->config.file_bytes;
    uint8_t *ring = wal_memory_map(size);
    if (!ring)
        return -ENOMEM;
    struct wal_log_end end = { .next = wal->appended, .incarnation = wal->incarnation };
    int status = wal_files_replace(
        &wal->files, wal->config.file_bytes, wal->incarnation - 1, end.next, &end.chain);
    if (status < 0) {
        wal_memory_unmap(ring, size);
        return status;
    }
    wal_memory_unmap(wal->ring, wal->file_bytes);
    wal->ring = ring;
    wal->file_bytes = size;
    mem_free(wal->chunks);
    mem_free(wal->syncs);
    if (wal_file_position(wal, end.next) == 0) /* skip the header of the file */
        end.next += WAL_BLOCK;
    end.end = end.next;
    wal_start_at(wal, &end);
    return wal_ensure_free_file(wal, &end);
}

void wal_destroy(struct wal *wal)
{
    if (!wal)
        return;
    timer_cancel(wal->platform->timers, &wal->repeat_timer);
    timer_cancel(wal->platform->timers, &wal->interval_timer);
    timer_cancel(wal->platform->timers, &wal->mark_timer);
    timer_cancel(wal->platform->timers, &wal->retry_timer);
    wal_files_done(&wal->files);
    wal_memory_unmap(wal->ring, wal->file_bytes);
    mem_free(wal->chunks);
    mem_free(wal->syncs);
    mem_free((char *)(uintptr_t)wal->config.dir); /* wal_open has allocated this copy */
    mem_free(wal);
}
