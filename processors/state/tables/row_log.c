/* The memory of a timed table. See row_log.h. */
#include "processors/state/tables/row_log.h"

#include "protocol/base/mem.h"

/* A row_ref has the number of the segment in its upper 16 bits, and the position in units of 8
 * bytes in its lower 16 bits. A row that is larger than a segment gets one of its own. */
enum {
    SEGMENTS_MAX = 1 << 16,
    SEGMENT_BYTES_MAX = 8 << 16,
    SEGMENT_BYTES_MIN = 4096,
    SEGMENTS_WANTED = 8, /* segments are larger if the log is larger */
};

/* ---- rows ------------------------------------------------------------------------------------ */

/* Return the size of the fields before the key. */
static size_t extra_size(const struct row *row)
{
    return (row->flags & ROW_HOME ? sizeof(uint64_t) : 0) +
           (row->flags & ROW_NUMBER ? sizeof(uint32_t) : 0);
}

size_t row_size(const struct row *row)
{
    size_t size = sizeof(*row) + extra_size(row) + row->key_len + row->value_len;
    return (size + 7) & ~(size_t)7;
}

uint32_t row_number(const struct row *row)
{
    uint32_t number = 0;
    if (row->flags & ROW_NUMBER)
        memcpy(&number, row->data + extra_size(row) - sizeof(number), sizeof(number));
    return number;
}

struct bytes row_key(const struct row *row)
{
    return bytes_of(row->data + extra_size(row), row->key_len);
}

struct store_row row_read(const struct row *row)
{
    struct store_row read = { .key = row_key(row), .time = row->time, .home = HOME_ROW_KEY };
    if (!(row->flags & ROW_NULL))
        read.value = bytes_of(read.key.data + row->key_len, row->value_len);
    if (row->flags & ROW_HOME)
        memcpy(&read.home, row->data, sizeof(read.home));
    return read;
}

static void write_row(
    struct row *to, const struct row *head, const struct store_row *row, uint32_t number)
{
    *to = *head;
    uint8_t *at = to->data;
    if (head->flags & ROW_HOME) {
        memcpy(at, &row->home, sizeof(row->home));
        at += sizeof(row->home);
    }
    if (head->flags & ROW_NUMBER) {
        memcpy(at, &number, sizeof(number));
        at += sizeof(number);
    }
    if (row->key.len)
        memcpy(at, row->key.data, row->key.len);
    if (row->value.data)
        memcpy(at + row->key.len, row->value.data, row->value.len);
}

/* ---- segments -------------------------------------------------------------------------------- */

void row_log_done(struct row_log *log)
{
    for (size_t i = 1; i < log->segment_count; i++)
        mem_free(log->segments[i].data);
    mem_free(log->segments);
    *log = (struct row_log){ 0 };
}

static uint32_t unused_segment(struct row_log *log)
{
    uint32_t index = log->free_segment;
    if (index) {
        log->free_segment = log->segments[index].next;
        return index;
    }
    if (log->segment_count == SEGMENTS_MAX)
        return 0;
    if (!log->segment_count)
        log->segment_count = 1;
    mem_grow(log->segments, &log->segment_capacity, log->segment_count + 1);
    log->segments[0] = (struct row_segment){ 0 };
    return (uint32_t)log->segment_count++;
}

static bool add_segment(struct row_log *log, size_t size)
{
    size_t capacity = SEGMENT_BYTES_MIN;
    while (capacity < SEGMENT_BYTES_MAX && capacity < log->row_bytes / SEGMENTS_WANTED)
        capacity *= 2;
    if (capacity < size)
        capacity = size;
    uint32_t index = unused_segment(log);
    if (!index)
        return false;
    log->segments[index] =
        (struct row_segment){ .data = mem_alloc(capacity), .size = (uint32_t)capacity };
    log->bytes += capacity + sizeof(struct row_segment);
    if (log->last)
        log->segments[log->last].next = index;
    else
        log->first = index;
    log->last = index;
    return true;
}

/* Free a segment. `link` points to its number in the list of segments. `before` is the previous
 * segment, or 0. */
static void free_segment(struct row_log *log, uint32_t *link, uint32_t before)
{
    uint32_t index = *link;
    struct row_segment *segment = &log->segments[index];
    *link = segment->next;
    if (log->last == index)
        log->last = before;
    log->bytes -= segment->size + sizeof(*segment);
    mem_free(segment->data);
    *segment = (struct row_segment){ .next = log->free_segment };
    log->free_segment = index;
}

void row_log_trim(struct row_log *log)
{
    while (log->first && !log->segments[log->first].rows)
        free_segment(log, &log->first, 0);
    if (!log->first)
        return;
    row_ref ref = row_log_first(log, log->first);
    for (; row_at(log, ref)->flags & ROW_REMOVED; ref = row_log_next(log, ref))
        log->segments[log->first].first += (uint32_t)row_size(row_at(log, ref));
}

void row_log_free_segments(struct row_log *log)
{
    uint32_t before = 0;
    for (uint32_t *link = &log->first; *link;) {
        if (log->segments[*link].rows) {
            before = *link;
            link = &log->segments[before].next;
        } else {
            free_segment(log, link, before);
        }
    }
}

/* ---- changes --------------------------------------------------------------------------------- */

row_ref row_log_add(
    struct row_log *log, const struct store_row *row, uint32_t number, int64_t offset)
{
    struct row head = { .time = row->time,
        .value_len = (uint32_t)row->value.len,
        .key_len = (uint32_t)row->key.len & 0xffffff,
        .flags = (row->value.data ? 0 : ROW_NULL) | (row->home == HOME_ROW_KEY ? 0 : ROW_HOME) |
                 (number ? ROW_NUMBER : 0) };
    size_t size = row_size(&head);
    bool fits = log->last && log->segments[log->last].used + size <= log->segments[log->last].size;
    if (!fits && !add_segment(log, size))
        return ROW_NONE;
    struct row_segment *segment = &log->segments[log->last];
    if (!segment->used) {
        segment->offset = offset;
        segment->begin = log->written;
        segment->newest = ROWS_NO_TIME;
        segment->checked = log->now;
    }
    row_ref ref = log->last << 16 | segment->used / 8;
    write_row(row_at(log, ref), &head, row, number);
    segment->used += (uint32_t)size;
    segment->rows++;
    if (row->time > segment->newest)
        segment->newest = row->time;
    log->row_count++;
    log->row_bytes += size;
    log->written += size;
    return ref;
}

void row_log_remove(struct row_log *log, row_ref ref)
{
    struct row *row = row_at(log, ref);
    row->flags |= ROW_REMOVED;
    row_segment_of(log, ref)->rows--;
    log->row_count--;
    log->row_bytes -= row_size(row);
}

void row_log_undo_add(struct row_log *log, row_ref ref)
{
    struct row_segment *segment = row_segment_of(log, ref);
    size_t size = row_size(row_at(log, ref));
    CHECK((ref & 0xffff) * 8 + size == segment->used);
    row_log_remove(log, ref);
    segment->used -= (uint32_t)size;
    log->written -= size;
}

/* ---- reading in order ------------------------------------------------------------------------ */

row_ref row_log_first(const struct row_log *log, uint32_t segment)
{
    for (; segment; segment = log->segments[segment].next) {
        if (log->segments[segment].first < log->segments[segment].used)
            return segment << 16 | log->segments[segment].first / 8;
    }
    return ROW_NONE;
}

row_ref row_log_next(const struct row_log *log, row_ref ref)
{
    const struct row_segment *segment = row_segment_of(log, ref);
    size_t next = (size_t)(ref & 0xffff) * 8 + row_size(row_at(log, ref));
    return next < segment->used ? (ref & ~(row_ref)0xffff) | (row_ref)(next / 8)
                                : row_log_first(log, segment->next);
}
