/*
 * Recovery of the write-ahead log: replays its records after a start and finds its end. Then it
 * decides why no valid record follows. Either the last write was incomplete: a torn tail, which is
 * dropped. Or acknowledged data is lost: damage.
 *
 * Incarnations. Each start of the log has a new, higher incarnation number, which its records
 * contain. A start continues the log after the last complete group that it has found. Records that
 * earlier incarnations wrote after this position are stale: no later start may replay them.
 *
 * Walk. Recovery reads the log record by record (struct walk). It starts at the first record of the
 * file that contains `from`, the end of the last checkpoint. A record continues the log if its
 * header is valid, has the expected LSN and contains the hash of the header before it, and if its
 * payload is valid. A group is replayed when its last record has been read. Records below `from`
 * are read only for their hashes.
 *
 * Stop. At the first record that does not continue the log, these rules apply in this order:
 *   1. Resume. An earlier start may have ended the log here and continued it at the next block or
 *      in a later file. The first record there is a RESUME record, which contains the LSN of this
 *      end and the hash of the last header before it. If recovery finds such a record, the walk
 *      continues there. The records in between are stale, even if they are valid.
 *   2. Below `from`, a damaged payload is skipped. A damaged header means lost data only if the
 *      search (see below) finds a record or a durable position above `from`. Otherwise the
 *      checkpoint covers everything.
 *   3. Each record's header contains a position that was durable when the record was appended. The
 *      search finds the highest of these positions. All data below it was acknowledged, so a bad
 *      record there is damage: a record with a damaged payload is replayed as damaged, and a
 *      damaged header ends recovery with -EUCLEAN.
 *   4. If the machine has not restarted since the last write (wal_boot.h), a bad record before the
 *      last record of the newest incarnation is damage, too. The log has only one write in flight,
 *      and the kernel stores it from its beginning. So everything before that last record was
 *      written completely.
 *   5. Otherwise the tail is torn. No client got a response for its records. The log ends after the
 *      last complete group, and the number of discarded bytes is logged.
 *
 * Search. If the log seems to end normally (recovery_is_plain_end), the search reads the rest of
 * the last file, otherwise every byte of every file. It accepts each valid record, even if the
 * header of the file does not match: a misdirected write can put another file's header there. The
 * search misses one double fault: a hole that looks like a torn tail, followed by a file whose
 * first blocks are all zeros or left from an earlier use. To find that, each start would have to
 * read all files.
 *
 * Why stale records are never replayed. A start continues the log in a fresh block, because a block
 * with records is never overwritten. A record is accepted only after the record whose hash it
 * contains. Going back from a stale record, this chain always breaks: at the hole (a missing or bad
 * record) where the log ended, or at a record of a later incarnation, which has another hash.
 * (There is one exception. While the first write of a new incarnation is incomplete, parts of it
 * may fill the hole, and the stale records may be replayed after all. That is harmless, because all
 * responses wait for this write.)
 *
 * The durable positions in stale records still count. They are not above the end at which the later
 * incarnation continued, so they do not turn a later torn tail into damage. They may be above this
 * end if damage was accepted or lies below `from`. In these cases the log continues in a file with
 * a number above all others.
 *
 * wal_recover writes nothing, so a crash during or after it leaves the same bytes for the next
 * start.
 *
 * The file that the walk reads is in the ring, each byte at its own position. So a group is
 * contiguous in memory. Lengths are used only after wal_record_decode has checked that the record
 * is inside its file.
 */
#include "storage/wal/wal_recovery.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "protocol/base/crc32c.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/wal/durability_rules.h"

enum {
    READ_BYTES = 1 << 20,
    READ_FIRST_BYTES = 64 << 10, /* a small first read suffices for an empty log */
};

/* What recovery has found where the next record should be. Functions that can fail return an int,
 * which is either one of these values or -errno. */
enum walk_finding { WALK_RECORD, WALK_BAD_PAYLOAD, WALK_BAD_HEADER };

/* What to do at a record that does not continue the log. Functions that can fail return an int,
 * which is either one of these values or -errno. */
enum walk_verdict {
    WALK_END,      /* the log ends at walk.end */
    WALK_CONTINUE, /* the log continues at walk.next_lsn */
    WALK_DAMAGED,  /* acknowledged data is missing here */
};

struct walk {
    struct wal_slot *slot; /* the file being read; its first `loaded` bytes are in the ring */
    uint64_t loaded;
    uint64_t next_lsn, next_chain; /* LSN of the next record, and the hash that it must contain */
    uint64_t end, end_chain;       /* LSN and hash after the last complete group */
    bool in_group;
    /* LSNs of the records in the open group that have a damaged payload, in ascending order. */
    uint64_t *damaged;
    size_t damaged_count, damaged_capacity;
    uint32_t incarnation; /* incarnation of the last record */
    /* LSN of the last RESUME record at which the walk continued. The walk accepts only RESUME
     * records with a higher LSN, so it cannot loop forever. */
    uint64_t resumed_at;
    /* The walk has skipped damage below `from`. The last checkpoint covers this part of the log. */
    bool skipped_damage;
    /* The walk started one file before the file that contains `from` (see walk_start). */
    bool started_in_prior;
};

enum search_extent { SEARCH_NONE, SEARCH_REST_OF_FILE, SEARCH_ALL_FILES };

/* Facts from all valid records that the walk and the search have read. */
struct search {
    enum search_extent extent; /* the part of the files that was searched so far */
    bool reporting;            /* search_slot also calls wal_replay.lost for each lost record */
    uint64_t number_max;       /* highest number of a file */
    uint32_t incarnation_max;
    /* Highest incarnation found in the file that precedes the file with the checkpoint's LSN. */
    uint32_t incarnation_prior;
    /* Highest incarnation of the caller's records that the last checkpoint does not cover (at or
     * above `from`); 0: there are none. */
    uint32_t incarnation_above;
    /* LSN after the last record found. Incarnations older than walk.incarnation are ignored. */
    uint64_t tail;
    /* LSN of the last record that was written since the machine booted. Incarnations older than
     * walk.incarnation are ignored. */
    uint64_t intact;
};

struct wal_recovery {
    struct wal_files *files;
    struct wal_format format;
    uint8_t *ring;
    uint64_t from; /* end of the last checkpoint: the replay starts here */
    bool accept_loss;
    const struct wal_replay *replay;
    struct wal_recovery_result result;
    struct walk walk;
    struct search search;
};

static uint64_t recovery_file_number(const struct wal_recovery *recovery, uint64_t lsn)
{
    return lsn / recovery->format.file_bytes;
}

static uint64_t recovery_file_position(const struct wal_recovery *recovery, uint64_t lsn)
{
    return lsn & (recovery->format.file_bytes - 1);
}

static uint8_t *recovery_ring_at(const struct wal_recovery *recovery, uint64_t lsn)
{
    return recovery->ring + recovery_file_position(recovery, lsn);
}

static struct wal_slot *recovery_find_slot(struct wal_recovery *recovery, uint64_t number)
{
    for (size_t i = 0; i < recovery->files->count; i++) {
        struct wal_slot *slot = &recovery->files->slots[i];
        if (slot->has_header && slot->header.number == number)
            return slot;
    }
    return NULL;
}

/* Reads [position, position + len) of a slot's file. Fills the buffer with zeros after the end of a
 * short file. With accept_loss, a range that can't be read is filled with zeros, too. */
static int recovery_read(struct wal_recovery *recovery, struct wal_slot *slot, uint64_t position,
    uint8_t *to, size_t len)
{
    size_t got = 0;
    const struct disk_table *disk = recovery->files->platform->disk->table;
    int status = disk->read(slot->file, position, to, len, &got);
    if (status < 0) {
        platform_log(recovery->files->platform, LOG_ERROR,
            "%s/%04zu.wal: can't be read at %" PRIu64 ": %s", recovery->files->dir,
            (size_t)(slot - recovery->files->slots), position, c_strerror(-status));
        if (!recovery->accept_loss)
            return status;
        recovery->result.lost = true;
        got = 0;
    }
    memset(to + got, 0, len - got);
    return 0;
}

static struct wal_header recovery_header_of(const struct wal_record *record)
{
    return (struct wal_header){
        .type = record->type,
        .log = record->log,
        .base_offset = record->base_offset,
        .len = record->len,
        .checked_len = record->checked_len,
    };
}

/* ---- search ---- */

static void search_note_tail(struct wal_recovery *recovery, const struct wal_record *record)
{
    struct search *search = &recovery->search;
    uint64_t end = record->lsn + wal_record_size(record->len);
    uint32_t intact_from = DURABILITY_RULE(WAL_BOOT) ? recovery->files->intact_from : 0;
    if (record->incarnation < recovery->walk.incarnation)
        return;
    if (end > search->tail)
        search->tail = end;
    if (intact_from && record->incarnation >= intact_from && record->lsn > search->intact)
        search->intact = record->lsn;
}

/* Updates struct search with a valid record. `in_own_file`: the record's LSN belongs to the file in
 * which it was found, or that file has no header. If false, the record may be left from an earlier
 * use of the file. Its durable position is still true, but it does not show which incarnation is
 * the current one. */
static void search_note(
    struct wal_recovery *recovery, const struct wal_record *record, bool in_own_file)
{
    struct search *search = &recovery->search;
    uint64_t number = recovery_file_number(recovery, record->lsn);
    if (record->durable_lsn > recovery->result.durable_lsn)
        recovery->result.durable_lsn = record->durable_lsn;
    if (record->incarnation > search->incarnation_max)
        search->incarnation_max = record->incarnation;
    if (number > search->number_max)
        search->number_max = number;
    if (!in_own_file)
        return;
    search_note_tail(recovery, record);
    if (number + 1 == recovery_file_number(recovery, recovery->from) &&
        record->incarnation > search->incarnation_prior)
        search->incarnation_prior = record->incarnation;
    if (record->lsn >= recovery->from && record->type >= WAL_USER &&
        record->incarnation > search->incarnation_above)
        search->incarnation_above = record->incarnation;
}

/* Passes a record that the replay can't reach to wal_replay.lost, unless the record is stale.
 * `after` holds the bytes that follow the record's header. */
static void search_report_lost(
    const struct wal_recovery *recovery, const struct wal_record *record, struct bytes after)
{
    const struct walk *walk = &recovery->walk;
    uint64_t from = walk->end > recovery->from ? walk->end : recovery->from;
    if (record->type < WAL_USER || record->lsn < from || record->incarnation < walk->incarnation)
        return;
    struct wal_header header = recovery_header_of(record);
    if (after.len > record->len)
        after.len = record->len;
    recovery->replay->lost(recovery->replay->context, &header, after);
}

/* Returns true if the record is older than the header of its file, although both have the same file
 * number. The log has then begun this file twice, and the record is left from the first time. Such
 * a record is stale and adds nothing to what the walk has seen. */
static bool search_is_outdated(const struct wal_slot *slot, const struct wal_record *record)
{
    return slot->has_header &&
           record->lsn / slot->header.format.file_bytes == slot->header.number &&
           record->incarnation < slot->header.incarnation;
}

/* Searches a file for record headers at every possible position. This includes payloads: the header
 * of a stale record may still claim a payload where newer records were written. */
static int search_slot(
    struct wal_recovery *recovery, struct wal_slot *slot, uint64_t position, uint8_t *scratch)
{
    uint32_t magic = wal_record_magic(&recovery->format);
    for (; position < recovery->format.file_bytes; position += READ_BYTES) {
        uint64_t left = recovery->format.file_bytes - position;
        size_t len = left < READ_BYTES ? (size_t)left : READ_BYTES;
        int status = recovery_read(recovery, slot, position, scratch, len);
        if (status < 0)
            return status;
        for (size_t at = 0; at < len; at += WAL_HEADER_SIZE) {
            struct wal_record record;
            if (le_get32(scratch + at) != magic ||
                !wal_record_decode(scratch + at, &record, &recovery->format) ||
                recovery_file_position(recovery, record.lsn) != position + at ||
                search_is_outdated(slot, &record))
                continue;
            search_note(recovery, &record,
                !slot->has_header ||
                    recovery_file_number(recovery, record.lsn) == slot->header.number);
            if (recovery->search.reporting)
                search_report_lost(recovery, &record,
                    bytes_of(scratch + at + WAL_HEADER_SIZE, len - at - WAL_HEADER_SIZE));
        }
    }
    return 0;
}

/* Returns true if the log ends inside the newest file and no file looks damaged. A used file looks
 * damaged if it is too short, or if it lacks its first record, which is written with the header. */
static bool recovery_is_plain_end(const struct wal_recovery *recovery)
{
    const struct walk *walk = &recovery->walk;
    if (recovery_file_position(recovery, walk->end) == 0 ||
        recovery_file_position(recovery, walk->next_lsn) == 0 || walk->next_lsn < recovery->from)
        return false;
    for (size_t i = 0; i < recovery->files->count; i++) {
        const struct wal_slot *slot = &recovery->files->slots[i];
        if (slot->file && !slot->blank &&
            (!slot->has_first_record || slot->size < recovery->format.file_bytes ||
                slot->header.number > recovery_file_number(recovery, walk->next_lsn)))
            return false;
    }
    return true;
}

/* Searches for valid records beyond the walk, unless that search was already done. SEARCH_ALL_FILES
 * reads every file. SEARCH_REST_OF_FILE reads only the rest of the walk's file. The part before it
 * can't prove that later data was durable, because the durable position in a record is never above
 * the record's own LSN. */
static int search_files(struct wal_recovery *recovery, enum search_extent extent)
{
    struct search *search = &recovery->search;
    const struct walk *walk = &recovery->walk;
    if (search->extent >= extent && !search->reporting)
        return 0;
    search->extent = extent;
    /* Start after the last complete group, not where the walk has stopped. The incomplete group may
     * be stale: an earlier start dropped it and continued the log in the next block. Newer records
     * may then lie inside the payloads of that group. */
    uint64_t rest = 0;
    if (recovery_file_number(recovery, walk->end) == recovery_file_number(recovery, walk->next_lsn))
        rest = recovery_file_position(recovery, walk->end) & ~(uint64_t)(WAL_BLOCK - 1);
    uint8_t *scratch = wal_memory_map(READ_BYTES);
    int status = scratch ? 0 : -ENOMEM;
    for (size_t i = 0; status == 0 && i < recovery->files->count; i++) {
        struct wal_slot *slot = &recovery->files->slots[i];
        if (slot->file && extent == SEARCH_ALL_FILES)
            status = search_slot(recovery, slot, 0, scratch);
        else if (slot->file && slot == walk->slot)
            status = search_slot(recovery, slot, rest, scratch);
    }
    wal_memory_unmap(scratch, READ_BYTES);
    return status;
}

/* Reports all records that the walk can't reach. Searches all files even if the caller wants no
 * reports, because new records must get higher LSNs than everything in these files. */
static int search_report_all_lost(struct wal_recovery *recovery)
{
    recovery->search.reporting = recovery->replay->lost != NULL;
    int status = search_files(recovery, SEARCH_ALL_FILES);
    recovery->search.reporting = false;
    return status;
}

/* ---- walk ---- */

/* Moves the walk to `lsn`. If `lsn` is in another file, walk_load will read that file into the
 * ring. Returns false if no file contains `lsn`. */
static bool walk_move(struct wal_recovery *recovery, uint64_t lsn)
{
    struct walk *walk = &recovery->walk;
    struct wal_slot *slot = recovery_find_slot(recovery, recovery_file_number(recovery, lsn));
    if (!slot)
        return false;
    if (slot != walk->slot)
        walk->loaded = 0;
    walk->slot = slot;
    walk->next_lsn = lsn;
    return true;
}

/* Reads the walk's file into the ring, at least up to `position`. */
static int walk_load(struct wal_recovery *recovery, uint64_t position)
{
    struct walk *walk = &recovery->walk;
    while (walk->loaded < position) {
        uint64_t left = recovery->format.file_bytes - walk->loaded;
        size_t most = walk->loaded ? READ_BYTES : READ_FIRST_BYTES;
        size_t len = left < most ? (size_t)left : most;
        int status =
            recovery_read(recovery, walk->slot, walk->loaded, recovery->ring + walk->loaded, len);
        if (status < 0)
            return status;
        walk->loaded += len;
    }
    return 0;
}

/* Reads the header at `lsn` in the walk's file. *ret_valid is true if it is a valid header with
 * this LSN. */
static int walk_load_header(
    struct wal_recovery *recovery, uint64_t lsn, struct wal_record *ret_record, bool *ret_valid)
{
    uint64_t position = recovery_file_position(recovery, lsn);
    int status = walk_load(recovery, position + WAL_HEADER_SIZE);
    *ret_valid = status == 0 &&
                 wal_record_decode(recovery->ring + position, ret_record, &recovery->format) &&
                 ret_record->lsn == lsn;
    return status;
}

/* Reads the header that should be next. Returns WALK_RECORD, WALK_BAD_HEADER or -errno. */
static int walk_next_header(struct wal_recovery *recovery, struct wal_record *ret_record)
{
    struct walk *walk = &recovery->walk;
    if (recovery_file_position(recovery, walk->next_lsn) == 0) {
        /* The next record is in the next file. Inside a group this is impossible, because no group
         * crosses the end of a file. */
        if (walk->in_group || !walk_move(recovery, walk->next_lsn))
            return WALK_BAD_HEADER;
        walk->next_lsn += WAL_BLOCK;
    }
    bool valid;
    int status = walk_load_header(recovery, walk->next_lsn, ret_record, &valid);
    if (status < 0)
        return status;
    /* Inside a group, only records of the caller are valid, not those of the log itself (PAD, MARK,
     * RESUME). */
    if (!valid || (DURABILITY_RULE(WAL_CHAIN) && ret_record->chain != walk->next_chain) ||
        (walk->in_group && ret_record->type < WAL_USER))
        return WALK_BAD_HEADER;
    return WALK_RECORD;
}

/* Reads and verifies the payload of a record. Returns WALK_RECORD, WALK_BAD_PAYLOAD or -errno. */
static int walk_check_payload(struct wal_recovery *recovery, const struct wal_record *record)
{
    const struct wal_replay *replay = recovery->replay;
    uint64_t position = recovery_file_position(recovery, record->lsn) + WAL_HEADER_SIZE;
    int status = walk_load(recovery, position + record->len);
    if (status < 0)
        return status;
    const uint8_t *payload = recovery->ring + position;
    if (DURABILITY_RULE(WAL_PAYLOAD_CRC) &&
        crc32c(0, payload, record->checked_len) != record->payload_crc)
        return WALK_BAD_PAYLOAD;
    if (record->checked_len == record->len || !replay->check || !DURABILITY_RULE(WAL_PAYLOAD_CHECK))
        return WALK_RECORD;
    struct wal_header header = recovery_header_of(record);
    status = replay->check(replay->context, &header, bytes_of(payload, record->len));
    if (status == -EBADMSG)
        return WALK_BAD_PAYLOAD;
    return status < 0 ? status : WALK_RECORD;
}

/* Reads the record that should be next. Returns an enum walk_finding or -errno. */
static int walk_next(struct wal_recovery *recovery, struct wal_record *ret_record)
{
    int finding = walk_next_header(recovery, ret_record);
    if (finding != WALK_RECORD || ret_record->type < WAL_USER)
        return finding;
    return walk_check_payload(recovery, ret_record);
}

static int walk_replay_record(
    struct wal_recovery *recovery, const struct wal_record *record, bool damaged)
{
    struct wal_recovery_result *result = &recovery->result;
    struct wal_header header = recovery_header_of(record);
    const uint8_t *payload = recovery_ring_at(recovery, record->lsn) + WAL_HEADER_SIZE;
    result->records++;
    result->bytes += wal_record_size(record->len);
    result->damaged += damaged;
    return recovery->replay->record(
        recovery->replay->context, record->lsn, &header, bytes_of(payload, record->len), damaged);
}

/* Replays the complete group [walk.end, walk.next_lsn), which is in the ring. */
static int walk_replay_group(struct wal_recovery *recovery)
{
    const struct walk *walk = &recovery->walk;
    uint64_t lsn = walk->end;
    size_t damaged_seen = 0;
    if (recovery_file_position(recovery, lsn) == 0)
        lsn += WAL_BLOCK;
    recovery->result.groups += lsn >= recovery->from;
    while (lsn < walk->next_lsn) {
        struct wal_record record;
        CHECK(wal_record_decode(recovery_ring_at(recovery, lsn), &record, &recovery->format));
        bool damaged = damaged_seen < walk->damaged_count && walk->damaged[damaged_seen] == lsn;
        damaged_seen += damaged;
        int status = lsn >= recovery->from ? walk_replay_record(recovery, &record, damaged) : 0;
        if (status < 0)
            return status;
        lsn += wal_record_size(record.len);
    }
    return 0;
}

/* Moves the walk past a record that continues the log, and replays the group if the record is its
 * last one. If the record begins a new incarnation, discards the search's results about the end of
 * the log, because they may come from records that are now stale. */
static int walk_accept(
    struct wal_recovery *recovery, const struct wal_record *record, bool payload_damaged)
{
    struct walk *walk = &recovery->walk;
    struct search *search = &recovery->search;
    if (record->incarnation > walk->incarnation) {
        search->tail = search->intact = 0;
        search->extent = SEARCH_NONE;
    }
    walk->incarnation = record->incarnation;
    search_note(recovery, record, true);
    if (payload_damaged) {
        mem_grow(walk->damaged, &walk->damaged_capacity, walk->damaged_count + 1);
        walk->damaged[walk->damaged_count++] = record->lsn;
    }
    walk->next_chain = wal_record_chain(recovery_ring_at(recovery, record->lsn), &recovery->format);
    walk->next_lsn = record->lsn + wal_record_size(record->len);
    walk->in_group = (record->flags & WAL_MORE) && DURABILITY_RULE(WAL_GROUP_WHOLE);
    if (walk->in_group)
        return 0;
    int status = record->type >= WAL_USER ? walk_replay_group(recovery) : 0;
    walk->damaged_count = 0;
    walk->end = walk->next_lsn;
    walk->end_chain = walk->next_chain;
    walk->slot->in_log = true;
    return status;
}

/* Drops the incomplete group, so that the next record must chain to the last complete group. */
static void walk_restart(struct walk *walk)
{
    walk->next_chain = walk->end_chain;
    walk->in_group = false;
    walk->damaged_count = 0;
}

/* ---- a record that does not continue the log ---- */

static bool walk_is_resume(const struct wal_recovery *recovery, const struct wal_record *record)
{
    const struct walk *walk = &recovery->walk;
    bool fits = record->base_offset == (int64_t)walk->end && record->chain == walk->end_chain;
    return record->type == WAL_RESUME && (fits || !DURABILITY_RULE(WAL_RESUME_FITS)) &&
           record->lsn > walk->resumed_at;
}

/* If the next block begins with a RESUME record that continues the log, moves the walk there and
 * returns WALK_CONTINUE. Otherwise returns WALK_END or -errno. */
static int walk_resume_in_file(struct wal_recovery *recovery)
{
    struct walk *walk = &recovery->walk;
    uint64_t lsn = wal_round_up(walk->end, WAL_BLOCK);
    /* If the log ends at the beginning of a block, the walk has already checked this place. */
    if (lsn == walk->end || recovery_file_position(recovery, lsn) == 0 || !walk_move(recovery, lsn))
        return WALK_END;
    struct wal_record record;
    bool valid;
    int status = walk_load_header(recovery, lsn, &record, &valid);
    if (status < 0)
        return status;
    if (!valid || !walk_is_resume(recovery, &record))
        return WALK_END;
    walk_restart(walk);
    walk->resumed_at = lsn;
    return WALK_CONTINUE;
}

/* If a later file begins with a RESUME record that continues the log, moves the walk there and
 * returns true. */
static bool walk_resume_in_later_file(struct wal_recovery *recovery)
{
    struct walk *walk = &recovery->walk;
    struct wal_slot *next = NULL;
    for (size_t i = 0; i < recovery->files->count; i++) {
        struct wal_slot *slot = &recovery->files->slots[i];
        if (!slot->has_header || !slot->has_first_record || slot == walk->slot ||
            slot->first_record.lsn <= walk->end || !walk_is_resume(recovery, &slot->first_record))
            continue;
        if (!next || slot->header.number < next->header.number)
            next = slot;
    }
    if (!next || !walk_move(recovery, next->first_record.lsn))
        return false;
    walk_restart(walk);
    walk->resumed_at = next->first_record.lsn;
    return true;
}

/* Skips damage that the last checkpoint covers; used only with accept_loss. If the damage is below
 * `from` and a valid record is at `from`, moves the walk there and returns WALK_CONTINUE. Otherwise
 * returns WALK_END or -errno. */
static int walk_skip_to_from(struct wal_recovery *recovery)
{
    struct walk *walk = &recovery->walk;
    uint64_t from = recovery->from;
    if (walk->skipped_damage || walk->next_lsn >= from ||
        recovery_file_position(recovery, from) < WAL_BLOCK || !walk_move(recovery, from))
        return WALK_END;
    walk->skipped_damage = true;
    struct wal_record record;
    bool valid;
    int status = walk_load_header(recovery, from, &record, &valid);
    if (status < 0)
        return status;
    if (!valid)
        return WALK_END;
    walk->end = from;
    walk->end_chain = record.chain;
    walk_restart(walk);
    return WALK_CONTINUE;
}

static void walk_start_in(struct wal_recovery *recovery, struct wal_slot *slot)
{
    struct walk *walk = &recovery->walk;
    slot->in_log = true;
    (void)walk_move(recovery, slot->header.number * recovery->format.file_bytes + WAL_BLOCK);
    walk->end = walk->next_lsn;
    walk->end_chain = slot->header.chain;
    walk_restart(walk);
}

/*
 * Starts the walk again in the file that contains `from`, the end of the last checkpoint, if a
 * crash has damaged the file before it (the earlier file). Returns false if the walk need not start
 * again. Called when the walk has stopped.
 *
 * The walk starts in the earlier file if `from` is at the beginning of its own file (walk_start).
 * It stops before it reaches `from` after these events:
 *  1. The log continued from the earlier file into the file with `from`. The header of the file
 *     with `from` got the hash of the last record in the earlier file.
 *  2. The last checkpoint covered the earlier file, so the log began to use this file again.
 *  3. A crash interrupted the first write of this new use. The earlier file still has its old
 *     header, but new content has replaced some of its old records.
 * The walk does not need these old records, because the header of the file with `from` contains the
 * hash from step 1.
 *
 * There is one exception: the earlier file may have a record of a later incarnation than the file
 * with `from`. Then that incarnation ended the log before `from`, so the file with `from` is stale,
 * and the function returns false.
 */
static bool walk_start_again(struct wal_recovery *recovery)
{
    struct walk *walk = &recovery->walk;
    struct wal_slot *slot =
        recovery_find_slot(recovery, recovery_file_number(recovery, recovery->from));
    if (!walk->started_in_prior || walk->next_lsn >= recovery->from || !slot ||
        slot->header.incarnation < recovery->search.incarnation_prior)
        return false;
    walk->started_in_prior = false;
    walk->slot->in_log = false;
    walk_start_in(recovery, slot);
    return true;
}

/* Returns true if acknowledged data is missing at walk.next_lsn: rules 2 to 4 at the top of this
 * file. */
static bool recovery_is_damage(const struct wal_recovery *recovery)
{
    const struct walk *walk = &recovery->walk;
    const struct search *search = &recovery->search;
    uint64_t at = walk->next_lsn, from = recovery->from;
    if (!DURABILITY_RULE(WAL_DAMAGE))
        return false;
    /* A group becomes durable as a whole. So if a record inside a group is missing, the whole group
     * is missing, from walk.end on. */
    uint64_t needed = walk->in_group ? walk->end : at;
    if (recovery->result.durable_lsn > (needed > from ? needed : from) ||
        search->intact > (at > from ? at : from))
        return true;
    /* Everything below `from` was durable. So if there are records above `from` that are not stale,
     * a record that is missing below `from` is damage. */
    return at < from && search->incarnation_above > 0 &&
           search->incarnation_above >= search->incarnation_prior;
}

/* Decides how the walk continues after a record that does not continue the log. `finding`:
 * WALK_BAD_HEADER or WALK_BAD_PAYLOAD. Returns an enum walk_verdict or -errno. */
static int walk_judge(
    struct wal_recovery *recovery, const struct wal_record *record, enum walk_finding finding)
{
    struct walk *walk = &recovery->walk;
    uint64_t at = walk->next_lsn;
    int status = walk_resume_in_file(recovery);
    if (status != WALK_END)
        return status;
    if (walk_resume_in_later_file(recovery))
        return WALK_CONTINUE;
    (void)walk_move(recovery, at); /* go back: walk_resume_in_file may have moved the walk */
    walk->next_lsn = at;
    if (DURABILITY_RULE(WAL_SEARCH) && !recovery->files->created)
        status = search_files(
            recovery, recovery_is_plain_end(recovery) ? SEARCH_REST_OF_FILE : SEARCH_ALL_FILES);
    if (status < 0)
        return status;
    if (finding == WALK_BAD_PAYLOAD && (at < recovery->result.durable_lsn ||
                                           at < recovery->search.intact || at < recovery->from)) {
        status = walk_accept(recovery, record, true);
        return status < 0 ? status : WALK_CONTINUE;
    }
    if (walk_start_again(recovery))
        return WALK_CONTINUE;
    return recovery_is_damage(recovery) ? WALK_DAMAGED : WALK_END;
}

static void recovery_log_damage(const struct wal_recovery *recovery)
{
    const struct walk *walk = &recovery->walk;
    uint64_t end = recovery->result.durable_lsn;
    if (end < recovery->search.intact)
        end = recovery->search.intact;
    if (end < recovery->from)
        end = recovery->from;
    platform_log(recovery->files->platform, LOG_ERROR,
        "%s: the write-ahead log is damaged at %" PRIu64 " (file %04zu.wal, byte %" PRIu64
        "): acknowledged data in [%" PRIu64 ", %" PRIu64 ") can't be read%s",
        recovery->files->dir, walk->next_lsn,
        walk->slot ? (size_t)(walk->slot - recovery->files->slots) : 0,
        recovery_file_position(recovery, walk->next_lsn), walk->end, end,
        recovery->accept_loss ? " and is discarded" : "");
}

/* Logs the damage and reports the lost records. Returns WALK_CONTINUE or WALK_END if the operator
 * accepts the loss, otherwise -EUCLEAN or another -errno. */
static int walk_handle_damage(struct wal_recovery *recovery)
{
    recovery_log_damage(recovery);
    if (recovery->accept_loss) {
        recovery->result.lost = true;
        int status = walk_skip_to_from(recovery);
        if (status != WALK_END)
            return status;
    }
    int status = search_report_all_lost(recovery);
    if (status < 0)
        return status;
    return recovery->accept_loss ? WALK_END : -EUCLEAN;
}

/* Replays the log from walk.next_lsn to its end. */
static int walk_run(struct wal_recovery *recovery)
{
    int status;
    do {
        struct wal_record record;
        int finding = walk_next(recovery, &record);
        if (finding < 0)
            return finding;
        if (finding == WALK_RECORD) {
            status = walk_accept(recovery, &record, false);
            if (status == 0)
                status = WALK_CONTINUE;
        } else {
            status = walk_judge(recovery, &record, (enum walk_finding)finding);
        }
        if (status == WALK_DAMAGED)
            status = walk_handle_damage(recovery);
    } while (status == WALK_CONTINUE);
    return status < 0 ? status : 0;
}

/* ---- start and end ---- */

/* Moves the walk to the first record of the file that contains `from`, the end of the last
 * checkpoint. Returns false if there is no such file.
 *
 * If `from` is at the very beginning of its file, the log may not have reached that file yet, and
 * the file may contain only stale records. So the walk then starts in the previous file, whose last
 * hash shows whether the next file continues the log. (recovery_drop_dead_start and
 * walk_start_again cover a previous file that is missing or was reused.) */
static bool walk_start(struct wal_recovery *recovery)
{
    struct walk *walk = &recovery->walk;
    uint64_t number = recovery_file_number(recovery, recovery->from);
    struct wal_slot *slot = NULL;
    if (!DURABILITY_RULE(WAL_BOUNDARY))
        slot = recovery_find_slot(recovery, number);
    if (!slot && number > 0 && recovery_file_position(recovery, recovery->from) <= WAL_BLOCK)
        slot = recovery_find_slot(recovery, number - 1);
    if (!slot)
        slot = recovery_find_slot(recovery, number);
    if (!slot) {
        /* An earlier start may have accepted the loss of this file and continued the log in a later
         * file. */
        walk->end = recovery->from;
        return walk_resume_in_later_file(recovery);
    }
    walk->started_in_prior = slot->header.number < number;
    walk_start_in(recovery, slot);
    return true;
}

/* Ignores the file that contains `from` if it turns out to be stale. This check applies only if
 * `from` is at the beginning of its file and no header has the previous file number. The previous
 * file was then recycled, or its header is damaged. In the second case, its records may still have
 * a later incarnation, which proves that the file with `from` is stale. */
static int recovery_drop_dead_start(struct wal_recovery *recovery)
{
    uint64_t number = recovery_file_number(recovery, recovery->from);
    struct wal_slot *slot = recovery_find_slot(recovery, number);
    if (!slot || number == 0 || recovery_file_position(recovery, recovery->from) > WAL_BLOCK ||
        recovery_find_slot(recovery, number - 1) || !DURABILITY_RULE(WAL_BOUNDARY))
        return 0;
    uint8_t *scratch = wal_memory_map(READ_BYTES);
    int status = scratch ? 0 : -ENOMEM;
    for (size_t i = 0; status == 0 && i < recovery->files->count; i++) {
        struct wal_slot *other = &recovery->files->slots[i];
        if (other->file && !other->has_header && !other->blank)
            status = search_slot(recovery, other, 0, scratch);
    }
    wal_memory_unmap(scratch, READ_BYTES);
    if (slot->header.incarnation < recovery->search.incarnation_prior)
        slot->has_header = slot->has_first_record = false;
    return status;
}

/*
 * Reports that no file contains `from`, the end of the last checkpoint: logs an error and reports
 * the lost records. Returns 0 with accept_loss, otherwise -EUCLEAN. May also return another -errno.
 */
static int recovery_start_is_missing(struct wal_recovery *recovery)
{
    platform_log(recovery->files->platform, LOG_ERROR,
        "%s: no write-ahead file holds position %" PRIu64
        ", where the last checkpoint ended: the file was removed or its header is damaged%s",
        recovery->files->dir, recovery->from,
        recovery->accept_loss ? "; its content is discarded" : "");
    int status = search_report_all_lost(recovery);
    if (status == 0 && !recovery->accept_loss)
        status = -EUCLEAN;
    recovery->result.lost = true;
    return status;
}

static void recovery_log_discarded(const struct wal_recovery *recovery)
{
    const struct walk *walk = &recovery->walk;
    uint64_t tail = recovery->search.tail;
    if (recovery->result.lost || tail <= walk->end || walk->end < recovery->from)
        return;
    platform_log(recovery->files->platform, LOG_WARNING,
        "%s: discarded %" PRIu64 " bytes at position %" PRIu64 " (file %04zu.wal, byte %" PRIu64
        "): their write was not complete when the process or the machine stopped",
        recovery->files->dir, tail - walk->end, walk->end,
        walk->slot ? (size_t)(walk->slot - recovery->files->slots) : 0,
        recovery_file_position(recovery, walk->end));
}

static bool recovery_is_older_than_checkpoint(const struct wal_recovery *recovery)
{
    static const uint8_t unwritten[WAL_HEADER_SIZE];
    const struct walk *walk = &recovery->walk;
    return !recovery->result.lost && walk->end < recovery->from && walk->next_lsn == walk->end &&
           recovery->search.tail <= walk->end &&
           walk->loaded > recovery_file_position(recovery, walk->end) &&
           memcmp(recovery_ring_at(recovery, walk->end), unwritten, sizeof(unwritten)) == 0;
}

/* Sets the state of all slots. Closes files that must be prepared again before use. */
static void recovery_set_slot_states(struct wal_recovery *recovery)
{
    for (size_t i = 0; i < recovery->files->count; i++) {
        struct wal_slot *slot = &recovery->files->slots[i];
        if (!slot->file)
            continue;
        slot->state = slot->in_log ? WAL_SLOT_USED : WAL_SLOT_FREE;
        if (slot->in_log || (!slot->blank && slot->size == recovery->format.file_bytes))
            continue;
        recovery->files->platform->disk->table->close(slot->file);
        *slot = (struct wal_slot){ .state = WAL_SLOT_EMPTY };
    }
}

/* Returns the LSN for the next record. That is normally the start of the next block. After damage,
 * it is the start of a file with a higher number than any existing file. */
static uint64_t recovery_next_lsn(const struct wal_recovery *recovery)
{
    if (!recovery->result.lost && recovery->walk.end >= recovery->from)
        return wal_round_up(recovery->walk.end, WAL_BLOCK);
    uint64_t number = recovery_file_number(recovery, recovery->from);
    if (number < recovery->search.number_max)
        number = recovery->search.number_max;
    return (number + 1) * recovery->format.file_bytes;
}

/* Returns -EUCLEAN if an LSN or incarnation is so high that it must come from a forged file. If the
 * log continued from such a value, the next start could not read the new records. */
static int recovery_check_limits(const struct wal_recovery *recovery)
{
    uint64_t next = recovery_next_lsn(recovery);
    uint32_t incarnation = recovery->search.incarnation_max;
    if (next <= wal_lsn_max / 2 && incarnation < UINT32_MAX)
        return 0;
    platform_log(recovery->files->platform, LOG_ERROR,
        "%s: the write-ahead files name position %" PRIu64 " and start number %" PRIu32
        ", which no log reaches: they were not written by this program",
        recovery->files->dir, next, incarnation);
    return -EUCLEAN;
}

int wal_recover(struct wal_files *files, uint8_t *ring, uint64_t from, bool accept_loss,
    const struct wal_replay *replay, struct wal_recovery_result *ret_result,
    struct wal_log_end *ret_end)
{
    struct wal_recovery recovery = {
        .files = files,
        .format = files->format,
        .ring = ring,
        .from = from,
        .accept_loss = accept_loss,
        .replay = replay,
    };
    for (size_t i = 0; i < files->count; i++) {
        const struct wal_slot *slot = &files->slots[i];
        if (slot->has_header && slot->header.number > recovery.search.number_max)
            recovery.search.number_max = slot->header.number;
        if (slot->has_header && slot->header.incarnation > recovery.search.incarnation_max)
            recovery.search.incarnation_max = slot->header.incarnation;
    }
    int status = recovery_drop_dead_start(&recovery);
    if (status == 0)
        status = walk_start(&recovery) ? walk_run(&recovery) : recovery_start_is_missing(&recovery);
    if (status == 0)
        status = recovery_check_limits(&recovery);
    mem_free(recovery.walk.damaged);
    if (status < 0)
        return status;
    recovery_log_discarded(&recovery);
    recovery_set_slot_states(&recovery);
    recovery.result.torn_lsn = recovery.walk.end;
    recovery.result.older_than_checkpoint = recovery_is_older_than_checkpoint(&recovery);
    *ret_result = recovery.result;
    *ret_end = (struct wal_log_end){
        .end = recovery.walk.end,
        .chain = recovery.walk.end_chain,
        .next = recovery_next_lsn(&recovery),
        .incarnation = recovery.search.incarnation_max + 1,
    };
    return 0;
}
