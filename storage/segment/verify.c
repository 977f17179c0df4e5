/*
 * See verify.h.
 *
 *  - If the footer's hashes are loaded, verify_more compares them with the file. Each hash covers
 *    one extent, a part of 64 KiB. If the hash of an extent differs, it verifies the batches one by
 *    one, starting at the last index entry before the extent. If all their checksums match, a
 *    header field that no checksum covers has changed. Then all batches in the extent count as
 *    damaged.
 *  - Without these hashes, verify_more verifies each batch: first the header, then the checksum.
 *  - After a damaged batch, verifier_skip_damage finds the next valid batch.
 *
 * Clients may store bytes that look like a record batch inside a record. So when the verifier finds
 * a batch by searching, the batch counts only if the headers after it lead exactly to a known
 * location. Before it searches, the verifier tries the position where the damaged batch ends
 * according to the length in its header.
 */
#include "storage/segment/verify.h"

#include <errno.h>

#include "protocol/base/crc32c.h"
#include "protocol/base/mem.h"
#include "storage/wal/durability_rules.h"

enum { HEADERS_WINDOW = 4096 };

void verify_done(struct verifier *verifier)
{
    mem_free(verifier->window);
    verifier->window = NULL;
    verifier->window_len = 0;
    verified_ranges_done(&verifier->verified);
}

/* ---- bytes ----------------------------------------------------------------------------------- */

static int verifier_read_window(struct verifier *verifier, uint64_t position, size_t want)
{
    const struct segment_reader *reader = verifier->reader;
    size_t len = 0;
    int status = reader->disk->read(reader->file, position, verifier->window, want, &len);
    verifier->window_at = position;
    verifier->window_len = status == 0 ? len : 0;
    return status;
}

/* Set *ret to the `len` bytes (at most VERIFY_WINDOW) at `position`. They are valid until the next
 * call. -EBADMSG: the file is too short. */
static int verifier_read_bytes(
    struct verifier *verifier, uint64_t position, size_t len, const uint8_t **ret)
{
    uint64_t size = verifier->reader->size;
    if (position + len > size)
        return -EBADMSG;
    if (!verifier->window)
        verifier->window = mem_alloc(VERIFY_WINDOW);
    if (position < verifier->window_at ||
        position + len > verifier->window_at + verifier->window_len) {
        size_t want =
            verifier->headers_only && len < HEADERS_WINDOW ? HEADERS_WINDOW : VERIFY_WINDOW;
        if (size - position < want)
            want = (size_t)(size - position);
        int status = verifier_read_window(verifier, position, want);
        if (status < 0 && len < want) /* retry without read-ahead: the error may be after `len` */
            status = verifier_read_window(verifier, position, len);
        if (status < 0)
            return status;
    }
    if (position + len > verifier->window_at + verifier->window_len)
        return -EBADMSG;
    *ret = verifier->window + (position - verifier->window_at);
    return 0;
}

/* ---- one batch ------------------------------------------------------------------------------- */

static int32_t verifier_epoch_of(const struct verifier *verifier, int64_t offset)
{
    int32_t epoch = -1;
    for (size_t i = 0; i < verifier->epoch_count && verifier->epochs[i].offset <= offset; i++)
        epoch = verifier->epochs[i].epoch;
    return epoch;
}

static int verifier_read_header(
    struct verifier *verifier, const struct batch_location *location, struct batch_view *ret_view)
{
    const uint8_t *header;
    int status = verifier_read_bytes(verifier, location->position, BATCH_HEADER_SIZE, &header);
    if (status < 0)
        return status;
    if (batch_parse_header(bytes_of(header, BATCH_HEADER_SIZE), ret_view) != BATCH_OK ||
        !segment_reader_accepts(verifier->reader, location, ret_view))
        return -EBADMSG;
    /* Compare with the epoch of the batch's last offset: its first offset may be below the log
     * start offset, where the epochs are unknown. */
    int32_t epoch = verifier_epoch_of(verifier, batch_last_offset(ret_view));
    return epoch >= 0 && epoch != ret_view->leader_epoch && DURABILITY_RULE(READ_EPOCH) ? -EBADMSG
                                                                                        : 0;
}

/* Verify the checksum of a batch. Also add its bytes to `footer`, unless that is NULL. */
static int verifier_check_body(struct verifier *verifier, uint64_t position,
    const struct batch_view *view, struct footer *footer)
{
    uint64_t at = position, end = position + view->size;
    uint32_t crc = 0;
    while (at < end) {
        const uint8_t *bytes;
        size_t len = end - at < VERIFY_WINDOW ? (size_t)(end - at) : VERIFY_WINDOW;
        int status = verifier_read_bytes(verifier, at, len, &bytes);
        if (status < 0)
            return status;
        size_t skip = at == position ? BATCH_AT_ATTRIBUTES : 0;
        crc = crc32c(crc, bytes + skip, len - skip);
        if (footer)
            footer_bytes(footer, bytes, len);
        at += len;
    }
    return crc == view->crc || !DURABILITY_RULE(READ_CRC) ? 0 : -EBADMSG;
}

/* Verify batches from *location on until *location reaches `until`. Also add them to `footer`,
 * unless that is NULL. -EBADMSG: the batch at *location is damaged. */
static int verifier_check_batches(struct verifier *verifier, struct batch_location *location,
    uint64_t until, struct footer *footer)
{
    while (location->position < until && location->position < verifier->reader->size) {
        struct batch_view view;
        int status = verifier_read_header(verifier, location, &view);
        if (status == 0 && footer)
            footer_batch(footer, &view);
        if (status == 0)
            status = verifier_check_body(verifier, location->position, &view, footer);
        if (status < 0)
            return status;
        location->position += view.size;
        location->offset = batch_last_offset(&view) + 1;
    }
    return 0;
}

/* ---- after damage ---------------------------------------------------------------------------- */

static struct batch_location index_entry_location(
    const struct segment_reader *reader, const struct index_entry *entry)
{
    return (struct batch_location){ entry->position, reader->base_offset + entry->offset };
}

static struct batch_location verifier_known_after(
    const struct verifier *verifier, uint64_t position)
{
    const struct segment_reader *reader = verifier->reader;
    const struct index *index = verifier->index;
    size_t behind = index ? index_count_until(index, position) : 0;
    return index && behind < index->count
               ? index_entry_location(reader, &index->entries[behind])
               : (struct batch_location){ reader->size, reader->end_offset };
}

/* Return the location of the last index entry at or before `position`, or the beginning of the file
 * if there is none. */
static struct batch_location verifier_known_before(
    const struct verifier *verifier, uint64_t position)
{
    const struct segment_reader *reader = verifier->reader;
    const struct index *index = verifier->index;
    size_t behind = index ? index_count_until(index, position) : 0;
    return behind > 0 ? index_entry_location(reader, &index->entries[behind - 1])
                      : (struct batch_location){ 0, reader->base_offset };
}

static bool verifier_is_at(const struct verifier *verifier, const struct batch_location *location,
    const struct batch_location *goal)
{
    return location->position == goal->position &&
           (verifier->reader->dense ? location->offset == goal->offset
                                    : location->offset <= goal->offset);
}

enum header_trail { TRAIL_NONE, TRAIL_CHAIN, TRAIL_GOAL };

/* Follow the batch headers from `from` towards `goal`; the length in each header leads to the next
 * one. Sets *ret_trail to TRAIL_GOAL if they lead exactly to `goal`. Otherwise sets it to
 * TRAIL_CHAIN if the first VERIFY_CHAIN batches are valid, and to TRAIL_NONE if not. */
static int verifier_follow_headers(struct verifier *verifier, const struct batch_location *from,
    const struct batch_location *goal, enum header_trail *ret_trail)
{
    struct batch_location location = *from;
    struct batch_view view;
    int whole = 0;
    *ret_trail = TRAIL_NONE;
    if (verifier_is_at(verifier, &location, goal)) {
        *ret_trail = TRAIL_GOAL;
        return 0;
    }
    while (location.position < goal->position) {
        int status = verifier_read_header(verifier, &location, &view);
        if (status == 0 && whole < VERIFY_CHAIN) {
            status = verifier_check_body(verifier, location.position, &view, NULL);
            whole += status == 0;
        }
        if (status == -EBADMSG)
            break;
        if (status < 0)
            return status;
        location.position += view.size;
        location.offset = batch_last_offset(&view) + 1;
    }
    if (verifier_is_at(verifier, &location, goal))
        *ret_trail = TRAIL_GOAL;
    else if (whole == VERIFY_CHAIN)
        *ret_trail = TRAIL_CHAIN;
    return 0;
}

/* Return true if `bytes`, which are at `position`, may be the beginning of a batch between `at` and
 * `goal`. *ret_offset is the base offset of this batch. */
static bool batch_may_start(const uint8_t *bytes, const struct batch_location *at,
    uint64_t position, const struct batch_location *goal, int64_t *ret_offset)
{
    if (bytes[BATCH_AT_MAGIC] != BATCH_MAGIC)
        return false;
    int64_t offset = (int64_t)be_get64(bytes);
    uint64_t length = be_get32(bytes + BATCH_AT_LENGTH);
    *ret_offset = offset;
    return offset > at->offset && offset < goal->offset &&
           length >= BATCH_HEADER_SIZE - BATCH_PREFIX_SIZE &&
           length + BATCH_PREFIX_SIZE <= goal->position - position;
}

/* Search for a valid batch at every position after `at`. *ret is the first valid batch from which
 * each header leads to the next one, exactly up to `goal`. If there is no such batch, *ret is the
 * first one that begins a row of VERIFY_CHAIN valid batches, or else `goal`. */
static int verifier_search_batch(struct verifier *verifier, const struct batch_location *at,
    const struct batch_location *goal, struct batch_location *ret)
{
    enum { PIECE = 4096 };
    uint8_t piece[PIECE + BATCH_HEADER_SIZE];
    bool chained = false;
    *ret = *goal;
    for (uint64_t position = at->position + 1; position + BATCH_HEADER_SIZE <= goal->position;
         position += PIECE) {
        uint64_t left = goal->position - position;
        size_t len = left < sizeof(piece) ? (size_t)left : sizeof(piece);
        const uint8_t *bytes;
        int status = verifier_read_bytes(verifier, position, len, &bytes);
        if (status < 0)
            return status;
        memcpy(piece, bytes, len); /* copy, because verifier_follow_headers overwrites the window */
        for (size_t i = 0; i < PIECE && i + BATCH_HEADER_SIZE <= len; i++) {
            struct batch_location from = { position + i, 0 };
            enum header_trail header_trail;
            if (!batch_may_start(piece + i, at, from.position, goal, &from.offset))
                continue;
            status = verifier_follow_headers(verifier, &from, goal, &header_trail);
            if (status < 0)
                return status;
            if (header_trail == TRAIL_GOAL || (header_trail == TRAIL_CHAIN && !chained))
                *ret = from;
            if (header_trail == TRAIL_GOAL)
                return 0;
            chained |= header_trail == TRAIL_CHAIN;
        }
    }
    return 0;
}

/* Move *location from a damaged batch to the next valid batch. Store the damage in *ret and add it
 * to `verified`. */
static int verifier_skip_damage(
    struct verifier *verifier, struct batch_location *location, struct damage *ret)
{
    struct batch_location goal = verifier_known_after(verifier, location->position), next;
    struct batch_view view;
    enum header_trail header_trail = TRAIL_NONE;
    int status = verifier_read_header(verifier, location, &view);
    if (status == 0) { /* the header may be intact, so try the length in it first */
        next.position = location->position + view.size;
        next.offset = batch_last_offset(&view) + 1;
        status = verifier_follow_headers(verifier, &next, &goal, &header_trail);
    }
    if (status == 0 || status == -EBADMSG)
        status = header_trail == TRAIL_GOAL
                     ? 0
                     : verifier_search_batch(verifier, location, &goal, &next);
    if (status == -EBADMSG) { /* the file is too short, so everything up to `goal` is damaged */
        next = goal;
        status = 0;
    }
    if (status < 0)
        return status;
    *ret = (struct damage){ location->position, next.position, location->offset, next.offset };
    (void)verified_ranges_add_damage(&verifier->verified, ret);
    *location = next;
    return 0;
}

/* ---- extents --------------------------------------------------------------------------------- */

static int verifier_check_extent(struct verifier *verifier, size_t extent)
{
    uint64_t low = (uint64_t)extent * FOOTER_EXTENT, left = verifier->reader->size - low;
    size_t len = left < FOOTER_EXTENT ? (size_t)left : FOOTER_EXTENT;
    const uint8_t *bytes;
    int status = verifier_read_bytes(verifier, low, len, &bytes);
    if (status < 0)
        return status;
    return footer_extent(bytes, len) == verifier->extents[extent] || !DURABILITY_RULE(READ_EXTENT)
               ? 0
               : -EBADMSG;
}

/* Find the damaged batches in the extent [low, high), a part of the file whose hash does not match.
 * *ret_end is the end of the last batch that was checked. */
static int verifier_narrow_extent(
    struct verifier *verifier, uint64_t low, uint64_t high, uint64_t *ret_end)
{
    struct batch_location location = verifier_known_before(verifier, low), first = location;
    bool found = false;
    while (location.position < high) {
        struct batch_location from = location;
        struct batch_view view;
        int status = verifier_read_header(verifier, &location, &view);
        if (status == 0)
            status = verifier_check_batches(verifier, &location, location.position + 1, NULL);
        if (status == -EBADMSG) {
            struct damage damage;
            status = verifier_skip_damage(verifier, &location, &damage);
            found |= status == 0 && damage.end_position > low;
        } else if (status == 0) {
            verified_ranges_add(&verifier->verified, from.position, location.position);
        }
        if (status < 0)
            return status;
        if (location.position <= low)
            first = location;
    }
    if (!found) { /* a byte has changed that no checksum covers, so trust none of these batches */
        struct damage damage = { first.position, location.position, first.offset, location.offset };
        (void)verified_ranges_add_damage(&verifier->verified, &damage);
    }
    *ret_end = location.position;
    return 0;
}

static int verify_more_extents(struct verifier *verifier, const struct batch_location *location,
    uint64_t until, uint64_t *limit, struct damage *ret_damage)
{
    uint64_t size = verifier->reader->size;
    while (*limit < until && *limit < size) {
        size_t extent = (size_t)(*limit / FOOTER_EXTENT);
        uint64_t low = (uint64_t)extent * FOOTER_EXTENT;
        uint64_t high = size - low < FOOTER_EXTENT ? size : low + FOOTER_EXTENT;
        int status = verifier_check_extent(verifier, extent);
        if (status == 0) {
            verified_ranges_add(&verifier->verified, low, high);
            *limit = high;
            continue;
        }
        if (status == -EBADMSG)
            status = verifier_narrow_extent(verifier, low, high, &high);
        if (status < 0)
            return status;
        const struct damage *damage =
            verified_ranges_damage_after(&verifier->verified, location->position);
        if (damage && damage->position < high) {
            *limit = damage->position > location->position ? damage->position : location->position;
            *ret_damage = *damage;
            return 0;
        }
        *limit = high; /* the damage is before `location`, so it does not matter here */
    }
    return 0;
}

/* ---- functions of verify.h ------------------------------------------------------------------- */

int verify_more(struct verifier *verifier, const struct batch_location *location, uint64_t until,
    uint64_t *limit, struct damage *ret_damage)
{
    *ret_damage = (struct damage){ 0 };
    if (*limit < location->position)
        *limit = location->position;
    if (verifier->extents)
        return verify_more_extents(verifier, location, until, limit, ret_damage);
    struct batch_location at = *location;
    int status = verifier_check_batches(verifier, &at, until, NULL);
    verified_ranges_add(&verifier->verified, location->position, at.position);
    *limit = at.position;
    return status == -EBADMSG ? verifier_skip_damage(verifier, &at, ret_damage) : status;
}

int verify_all(struct verifier *verifier, struct footer *footer)
{
    const struct segment_reader *reader = verifier->reader;
    struct batch_location location = { 0, reader->base_offset };
    bool damaged = false;
    while (location.position < reader->size) {
        struct batch_location from = location;
        int status =
            verifier_check_batches(verifier, &location, reader->size, damaged ? NULL : footer);
        verified_ranges_add(&verifier->verified, from.position, location.position);
        if (status == -EBADMSG) {
            struct damage damage;
            damaged = true;
            status = verifier_skip_damage(verifier, &location, &damage);
        }
        if (status < 0)
            return status;
    }
    /* The offsets in the file must end at the segment's end offset. */
    if (!damaged && location.offset != reader->end_offset && reader->dense)
        damaged = true;
    if (!damaged)
        footer_finish(footer, reader->end_offset);
    return damaged ? -EBADMSG : 0;
}

/* Skip damage after an invalid header was found at *location. Either that header is damaged, or the
 * previous batch, at *before, has a wrong length. Moves both locations to the next valid batch. */
static int verifier_step_back(
    struct verifier *verifier, struct batch_location *before, struct batch_location *location)
{
    struct damage damage;
    struct batch_location at = *before;
    int status = verifier_check_batches(verifier, &at, at.position + 1, NULL);
    if (status == -EBADMSG && before->position < location->position)
        *location = *before;
    else if (status < 0 && status != -EBADMSG)
        return status;
    status = verifier_skip_damage(verifier, location, &damage);
    *before = *location;
    return status;
}

int verify_index(struct verifier *verifier, uint32_t step, struct index *ret)
{
    const struct segment_reader *reader = verifier->reader;
    struct batch_location location = { 0, reader->base_offset };
    /* The location of the previous batch. Equals `location` at the start and after damage. */
    struct batch_location before = location;
    int64_t max_timestamp = -1;
    index_init(ret, step, 0);
    while (location.position < reader->size) {
        struct batch_view view;
        verifier->headers_only = true;
        int status = verifier_read_header(verifier, &location, &view);
        verifier->headers_only = false;
        if (status == -EBADMSG) {
            status = verifier_step_back(verifier, &before, &location);
            if (status == 0)
                continue;
        }
        if (status < 0)
            return status;
        struct index_entry entry = {
            .offset = (uint32_t)(view.base_offset - reader->base_offset),
            .position = (uint32_t)location.position,
            .max_timestamp = max_timestamp,
        };
        index_add(ret, &entry);
        if (view.max_timestamp > max_timestamp && view.count > 0)
            max_timestamp = view.max_timestamp;
        before = location;
        location.position += view.size;
        location.offset = batch_last_offset(&view) + 1;
    }
    return 0;
}
