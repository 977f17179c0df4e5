/*
 * See share_partition.h.
 *
 * Every change has the same three steps: split the ranges at the borders of the change, set the
 * state of the ranges between them (range_set updates counts and locks), and join adjacent ranges
 * that have become equal (ranges_join, which also advances start_offset). So the number of ranges
 * is limited: there are at most two ranges for each record that is not DONE, plus one. At most
 * limits->records_max records are not DONE.
 *
 * Offsets from a client (acknowledgements) or from the disk (decode) are checked before anything
 * changes.
 */
#include "broker/shares/share_partition.h"

#include <errno.h>

#include "broker/persistence/mutation.h"
#include "protocol/base/mem.h"
#include "protocol/base/varint.h"

enum { ENCODING = 1, DELIVERY_MAX = UINT16_MAX };

/* ---- ranges -------------------------------------------------------------------------------- */

static int compare_first(const void *key, const struct tree_node *node)
{
    int64_t offset = *(const int64_t *)key;
    int64_t first = container_of_const(node, struct share_range, node)->first;
    return (offset > first) - (offset < first);
}

static struct share_range *range_from_node(struct tree_node *node)
{
    return node ? container_of(node, struct share_range, node) : NULL;
}

/* Returns the range that contains the offset, which must be within [start_offset, end_offset). */
static struct share_range *range_at(const struct share_partition *partition, int64_t offset)
{
    return range_from_node(tree_floor(&partition->ranges, &offset));
}

struct share_range *share_partition_next_range(
    const struct share_partition *partition, const struct share_range *range)
{
    return range_from_node(
        range ? tree_after(&partition->ranges, &range->first) : tree_first(&partition->ranges));
}

static int64_t range_size(const struct share_range *range)
{
    return range->last - range->first + 1;
}

static void range_remove(struct share_partition *partition, struct share_range *range)
{
    heap_remove(&partition->locks, &range->lock);
    (void)tree_remove(&partition->ranges, &range->first);
    mem_free(range);
}

/* Appends an available range from end_offset to `last`. */
static void range_append(struct share_partition *partition, int64_t last)
{
    struct share_range *range = mem_zalloc(1, sizeof(*range));
    range->first = partition->end_offset;
    range->last = last;
    tree_insert(&partition->ranges, &range->first, &range->node);
    partition->counts[SHARE_AVAILABLE] += range_size(range);
    partition->end_offset = last + 1;
}

/* Splits the range that contains the offset, so that a range starts at the offset. */
static void range_cut(struct share_partition *partition, int64_t offset)
{
    if (offset <= partition->start_offset || offset >= partition->end_offset)
        return;
    struct share_range *range = range_at(partition, offset);
    if (range->first == offset)
        return;
    struct share_range *rest = mem_zalloc(1, sizeof(*rest));
    rest->first = offset;
    rest->last = range->last;
    rest->owner = range->owner;
    rest->delivery_count = range->delivery_count;
    rest->state = range->state;
    range->last = offset - 1;
    tree_insert(&partition->ranges, &rest->first, &rest->node);
    if (heap_node_in(&range->lock))
        heap_insert(&partition->locks, &rest->lock, range->lock.key);
}

/* Changes the state of a whole range. `deadline` is used only if `state` is SHARE_ACQUIRED. */
static void range_set(struct share_partition *partition, struct share_range *range,
    enum share_state state, uint64_t owner, int64_t deadline)
{
    partition->counts[range->state] -= range_size(range);
    partition->counts[state] += range_size(range);
    range->state = (uint8_t)state;
    range->owner = owner;
    if (state == SHARE_DONE)
        range->delivery_count = 0;
    heap_remove(&partition->locks, &range->lock);
    if (state == SHARE_ACQUIRED)
        heap_insert(&partition->locks, &range->lock, deadline);
}

static bool range_equal(const struct share_range *a, const struct share_range *b)
{
    return a->state == b->state && a->owner == b->owner && a->delivery_count == b->delivery_count &&
           (a->state != SHARE_ACQUIRED || a->lock.key == b->lock.key);
}

/* Removes the DONE ranges at the start, and advances start_offset. */
static void start_offset_advance(struct share_partition *partition)
{
    struct share_range *range;
    while ((range = share_partition_next_range(partition, NULL)) && range->state == SHARE_DONE) {
        partition->start_offset = range->last + 1;
        partition->counts[SHARE_DONE] -= range_size(range);
        range_remove(partition, range);
        partition->changed = true;
    }
}

/* Merges equal neighbors (range_equal) among the ranges that overlap or touch [first, last]. Then
 * advances start_offset. */
static void ranges_join(struct share_partition *partition, int64_t first, int64_t last)
{
    int64_t from = first > partition->start_offset ? first - 1 : partition->start_offset;
    struct share_range *range = from < partition->end_offset ? range_at(partition, from) : NULL,
                       *next;
    while (range && range->first <= last && (next = share_partition_next_range(partition, range))) {
        if (!range_equal(range, next)) {
            range = next;
            continue;
        }
        range->last = next->last;
        range_remove(partition, next);
    }
    start_offset_advance(partition);
}

/* ---- create and destroy -------------------------------------------------------------------- */

void share_partition_init(struct share_partition *partition, int64_t start)
{
    *partition = (struct share_partition){
        .start_offset = start, .end_offset = start, .ranges = { .compare = compare_first }
    };
}

void share_partition_done(struct share_partition *partition)
{
    struct share_range *range;
    while (partition->ranges.compare && (range = share_partition_next_range(partition, NULL)))
        range_remove(partition, range);
    heap_done(&partition->locks);
}

void share_partition_reset(struct share_partition *partition, int64_t start)
{
    share_partition_done(partition);
    share_partition_init(partition, start);
    partition->changed = true;
}

/* ---- acquiring ----------------------------------------------------------------------------- */

int64_t share_partition_next_offset(const struct share_partition *partition)
{
    struct share_range *range = NULL;
    if (partition->counts[SHARE_AVAILABLE] == 0)
        return partition->end_offset;
    do
        range = share_partition_next_range(partition, range);
    while (range->state != SHARE_AVAILABLE);
    return range->first;
}

static int64_t records_room(
    const struct share_partition *partition, const struct share_limits *limits)
{
    return limits->records_max - partition->counts[SHARE_AVAILABLE] -
           partition->counts[SHARE_ACQUIRED];
}

bool share_partition_has_room(
    const struct share_partition *partition, const struct share_limits *limits)
{
    return partition->counts[SHARE_AVAILABLE] > 0 || records_room(partition, limits) > 0;
}

/* The progress of one call of share_partition_acquire. */
struct acquiring {
    struct share_partition *partition;
    const struct share_acquire_request *request;
    const struct share_limits *limits;
    struct share_acquired_list *list;
    int64_t deadline, taken;
    bool full; /* acquire no more records, not even those of the current batch */
    bool open; /* records may be added to the last row of `list` */
};

/* Marks the offsets in [first, last] as DONE, and extends end_offset if needed. Acquired offsets
 * keep their state. */
static void mark_undeliverable(struct acquiring *acquiring, int64_t first, int64_t last)
{
    struct share_partition *partition = acquiring->partition;
    if (first < partition->start_offset)
        first = partition->start_offset;
    if (first > last)
        return;
    if (last >= partition->end_offset)
        range_append(partition, last);
    range_cut(partition, first);
    range_cut(partition, last + 1);
    for (struct share_range *range = range_at(partition, first); range && range->first <= last;
         range = share_partition_next_range(partition, range))
        if (range->state == SHARE_AVAILABLE) {
            range_set(partition, range, SHARE_DONE, 0, 0);
            partition->changed = true;
        }
    ranges_join(partition, first, last);
}

static void acquired_row_add(
    struct acquiring *acquiring, int64_t first, int64_t last, uint16_t delivery)
{
    struct share_acquired_list *list = acquiring->list;
    struct share_acquired *row = list->count ? &list->rows[list->count - 1] : NULL;
    acquiring->taken += last - first + 1;
    list->records += last - first + 1;
    if (row && acquiring->open && row->last + 1 == first && row->delivery_count == delivery) {
        row->last = last;
        return;
    }
    mem_grow(list->rows, &list->capacity, list->count + 1);
    list->rows[list->count++] = (struct share_acquired){ first, last, delivery };
    acquiring->open = true;
}

/* Returns whether the records of the range were delivered at least twice and have one delivery
 * left. Each of them is then acquired alone (see share_partition_acquire). */
static bool range_on_last_delivery(
    const struct acquiring *acquiring, const struct share_range *range)
{
    return range->delivery_count >= 2 &&
           range->delivery_count + 1 >= acquiring->limits->delivery_count_max;
}

/* Returns how many records may be acquired from the start of an available range. */
static int64_t range_records(const struct acquiring *acquiring, const struct share_range *range)
{
    const struct share_acquire_request *request = acquiring->request;
    int64_t left = request->records_max - acquiring->taken;
    if (range_on_last_delivery(acquiring, range))
        return acquiring->taken == 0;
    return request->exact && left < range_size(range) ? left : range_size(range);
}

/* Acquires as much of an available range as the request and the limits allow. */
static void range_acquire(struct acquiring *acquiring, struct share_range *range)
{
    struct share_partition *partition = acquiring->partition;
    bool alone = range_on_last_delivery(acquiring, range);
    if (range->delivery_count >= acquiring->limits->delivery_count_max) {
        range_set(partition, range, SHARE_DONE, 0, 0); /* the delivery limit was lowered */
        partition->changed = true;
        return;
    }
    int64_t records = range_records(acquiring, range);
    if (records < range_size(range) || alone)
        acquiring->full = true;
    if (records == 0)
        return;
    range_cut(partition, range->first + records);
    if (range->delivery_count == 0 || !MUTANT(SHARE_DELIVERIES_NOT_COUNTED))
        range->delivery_count++;
    range_set(partition, range, SHARE_ACQUIRED, acquiring->request->owner, acquiring->deadline);
    acquired_row_add(acquiring, range->first, range->last, range->delivery_count);
}

/* Advances end_offset towards `last`, making the new offsets available. Adds no more offsets than
 * may be acquired now. */
static void end_offset_advance(struct acquiring *acquiring, int64_t last)
{
    struct share_partition *partition = acquiring->partition;
    int64_t room = records_room(partition, acquiring->limits);
    int64_t left = acquiring->request->records_max - acquiring->taken;
    if (acquiring->request->exact && left < room)
        room = left;
    if (room > last - partition->end_offset)
        range_append(partition, last);
    else if (room > 0)
        range_append(partition, partition->end_offset + room - 1);
}

/* Acquires available records of [first, last] until the request has enough. */
static void span_acquire(struct acquiring *acquiring, int64_t first, int64_t last)
{
    struct share_partition *partition = acquiring->partition;
    if (first < partition->start_offset)
        first = partition->start_offset;
    int64_t at = first;
    while (at <= last && !acquiring->full) {
        if (at >= partition->end_offset)
            end_offset_advance(acquiring, last);
        if (at >= partition->end_offset) {
            acquiring->full = true;
            break;
        }
        range_cut(partition, at);
        range_cut(partition, last + 1);
        struct share_range *range = range_at(partition, at);
        at = range->last + 1;
        if (range->state == SHARE_AVAILABLE)
            range_acquire(acquiring, range);
    }
    if (first <= last)
        ranges_join(partition, first, last);
}

void share_partition_acquire(struct share_partition *partition,
    const struct share_acquire_request *request, const struct share_limits *limits, int64_t now,
    struct share_acquired_list *list)
{
    struct acquiring acquiring = { .partition = partition,
        .request = request,
        .limits = limits,
        .list = list,
        .deadline = now + limits->lock_ns / (MUTANT(SHARE_LOCK_TOO_SHORT) ? 4 : 1) };
    int64_t at = request->from;
    for (size_t i = 0; i < request->span_count; i++) {
        const struct share_span *span = &request->spans[i];
        if (acquiring.full || acquiring.taken >= request->records_max)
            return;
        mark_undeliverable(&acquiring, at, span->first - 1);
        at = span->last + 1;
        if (span->undeliverable)
            mark_undeliverable(&acquiring, span->first, span->last);
        else
            span_acquire(&acquiring, span->first, span->last);
        if (acquiring.open && request->batch_size > 0) {
            const struct share_acquired *row = &list->rows[list->count - 1];
            acquiring.open = row->last - row->first + 1 < request->batch_size;
        }
    }
}

/* ---- acknowledging ------------------------------------------------------------------------- */

static int8_t ack_type_at(const struct share_ack *ack, int64_t offset)
{
    return ack->types[ack->type_count == 1 ? 0 : offset - ack->first];
}

/* Returns the last offset of the run that begins at `offset` and has one acknowledgement type. The
 * result is at most `last`. */
static int64_t ack_type_end(const struct share_ack *ack, int64_t offset, int64_t last)
{
    int8_t response = ack_type_at(ack, offset);
    if (ack->type_count == 1)
        return last;
    while (offset < last && ack_type_at(ack, offset + 1) == response)
        offset++;
    return offset;
}

static int ack_check_form(const struct share_partition *partition, const struct share_ack *ack)
{
    if (ack->first < 0 || ack->last < ack->first || ack->last >= partition->end_offset)
        return -EINVAL;
    if (ack->type_count != 1 && ack->type_count != ack->last - ack->first + 1)
        return -EINVAL;
    for (int32_t i = 0; i < ack->type_count; i++)
        if (ack->types[i] < SHARE_ACK_GAP || ack->types[i] > SHARE_ACK_RENEW)
            return -EINVAL;
    return 0;
}

/* Checks that `owner` holds all records that `ack` names. An acknowledgement of type SHARE_ACK_GAP
 * may also name offsets that are already DONE. */
static int ack_check(
    const struct share_partition *partition, uint64_t owner, const struct share_ack *ack)
{
    int64_t at = ack->first < partition->start_offset ? partition->start_offset : ack->first;
    while (at <= ack->last) {
        struct share_range *range = range_at(partition, at);
        int64_t last = range->last < ack->last ? range->last : ack->last;
        while (at <= last) {
            bool gap = ack_type_at(ack, at) == SHARE_ACK_GAP && range->state == SHARE_DONE;
            bool owned = range->owner == owner || MUTANT(SHARE_ACK_BY_ANY_MEMBER);
            if (!gap && !MUTANT(SHARE_ACK_OF_ANY_RECORD) &&
                (range->state != SHARE_ACQUIRED || !owned))
                return -EPERM;
            at = ack_type_end(ack, at, last) + 1;
        }
    }
    return 0;
}

/* Makes the range available again. If the range has reached the delivery count limit, makes it DONE
 * instead. */
static void range_release(
    struct share_partition *partition, struct share_range *range, const struct share_limits *limits)
{
    if (MUTANT(SHARE_LIMIT_IGNORED))
        range->delivery_count--;
    bool again = range->delivery_count + MUTANT(SHARE_LIMIT_TOO_LOW) < limits->delivery_count_max;
    range_set(partition, range, again ? SHARE_AVAILABLE : SHARE_DONE, 0, 0);
    partition->changed = true;
}

static void range_acknowledge(struct share_partition *partition, struct share_range *range,
    int8_t response, const struct share_limits *limits, int64_t now)
{
    if (range->state != SHARE_ACQUIRED)
        return;
    if (MUTANT(SHARE_RELEASE_ARCHIVES) && response == SHARE_ACK_RELEASE)
        response = SHARE_ACK_ACCEPT;
    switch (response) {
    case SHARE_ACK_RELEASE: range_release(partition, range, limits); break;
    case SHARE_ACK_RENEW:
        range_set(partition, range, SHARE_ACQUIRED, range->owner,
            now + limits->lock_ns / (MUTANT(SHARE_RENEWAL_TOO_SHORT) ? 8 : 1));
        break;
    default:
        range_set(
            partition, range, MUTANT(SHARE_ACCEPT_RELEASES) ? SHARE_AVAILABLE : SHARE_DONE, 0, 0);
        partition->changed = true;
        break;
    }
}

static void ack_apply(struct share_partition *partition, const struct share_ack *ack,
    const struct share_limits *limits, int64_t now)
{
    int64_t first = ack->first < partition->start_offset ? partition->start_offset : ack->first;
    for (int64_t at = first, last; at <= ack->last; at = last + 1) {
        last = ack_type_end(ack, at, ack->last);
        range_cut(partition, at);
        range_cut(partition, last + 1);
        for (struct share_range *range = range_at(partition, at); range && range->first <= last;
             range = share_partition_next_range(partition, range))
            range_acknowledge(partition, range, ack_type_at(ack, at), limits, now);
    }
    if (first <= ack->last)
        ranges_join(partition, first, ack->last);
}

int share_partition_acknowledge(struct share_partition *partition, uint64_t owner,
    const struct share_ack *acks, size_t ack_count, const struct share_limits *limits, int64_t now)
{
    int64_t last = -1; /* last offset of the previous acknowledgement */
    int status = 0;
    bool twice = false;
    for (size_t i = 0; i < ack_count; i++) {
        status = acks[i].first < last ? -EINVAL : ack_check_form(partition, &acks[i]);
        if (status)
            return status;
        twice |= acks[i].first == last;
        last = acks[i].last;
    }
    if (twice)
        return -EPERM; /* two acknowledgements name the same record */
    for (size_t i = 0; i < ack_count && !status; i++)
        status = ack_check(partition, owner, &acks[i]);
    for (size_t i = 0; i < ack_count && !status; i++)
        ack_apply(partition, &acks[i], limits, now);
    return status;
}

/* ---- release and timeout ------------------------------------------------------------------- */

bool share_partition_release(
    struct share_partition *partition, uint64_t owner, const struct share_limits *limits)
{
    bool any = false;
    for (struct share_range *range = NULL;
         (range = share_partition_next_range(partition, range));) {
        if (range->state != SHARE_ACQUIRED || range->owner != owner)
            continue;
        if (MUTANT(SHARE_SESSION_END_ARCHIVES))
            range_set(partition, range, SHARE_DONE, 0, 0);
        else
            range_release(partition, range, limits);
        any = true;
    }
    if (any)
        ranges_join(partition, partition->start_offset, partition->end_offset - 1);
    return any;
}

int64_t share_partition_deadline(const struct share_partition *partition)
{
    struct heap_node *first = heap_first(&partition->locks);
    return first ? first->key : INT64_MAX;
}

bool share_partition_expire_locks(
    struct share_partition *partition, const struct share_limits *limits, int64_t now)
{
    struct heap_node *node;
    bool any = false;
    while ((node = heap_first(&partition->locks)) && node->key <= now) {
        range_release(partition, container_of(node, struct share_range, lock), limits);
        any = true;
    }
    if (any)
        ranges_join(partition, partition->start_offset, partition->end_offset - 1);
    return any;
}

/* ---- the log ------------------------------------------------------------------------------- */

bool share_partition_trim(struct share_partition *partition, int64_t log_start, int64_t log_end)
{
    int64_t start = partition->start_offset, end = partition->end_offset;
    struct share_range *range;
    if (partition->start_offset >= log_start && partition->end_offset <= log_end)
        return false;
    if (log_start >= end || start >= log_end) {
        share_partition_reset(partition, log_start >= end ? log_start : log_end);
        return true;
    }
    range_cut(partition, log_start);
    range_cut(partition, log_end);
    while ((range = share_partition_next_range(partition, NULL)) && range->first < log_start) {
        partition->counts[range->state] -= range_size(range);
        range_remove(partition, range);
    }
    while (partition->end_offset > log_end) {
        range = range_at(partition, partition->end_offset - 1);
        partition->end_offset = range->first;
        partition->counts[range->state] -= range_size(range);
        range_remove(partition, range);
    }
    if (partition->start_offset < log_start)
        partition->start_offset = log_start;
    partition->changed = true;
    start_offset_advance(partition);
    return true;
}

int64_t share_partition_lag(const struct share_partition *partition, int64_t log_end)
{
    int64_t lag = log_end - partition->start_offset - partition->counts[SHARE_DONE];
    return lag > 0 ? lag : 0;
}

/* ---- the stored form ----------------------------------------------------------------------- */

static void varlong_put(struct out *out, int64_t value)
{
    uint8_t *to = out_add(out, varint_size(value));
    (void)varint_write(to, value);
}

/* Returns whether the ranges are equal in the stored form, which has no owners. */
static bool range_stored_equal(const struct share_range *a, const struct share_range *b)
{
    return (a->state == SHARE_DONE) == (b->state == SHARE_DONE) &&
           a->delivery_count == b->delivery_count;
}

/* Returns the last range that is stored together with `range`. Adjacent ranges that are equal in
 * the stored form are stored as one range. */
static const struct share_range *range_stored_run(
    const struct share_partition *partition, const struct share_range *range)
{
    const struct share_range *next;
    while ((next = share_partition_next_range(partition, range)) && range_stored_equal(range, next))
        range = next;
    return range;
}

void share_partition_encode(const struct share_partition *partition, struct out *out)
{
    const struct share_range *range = NULL, *last;
    int64_t count = 0;
    while ((range = share_partition_next_range(partition, range))) {
        range = range_stored_run(partition, range);
        count++;
    }
    *out_add(out, 1) = ENCODING;
    varlong_put(out, partition->start_offset);
    varlong_put(out, count);
    for (range = NULL; (range = share_partition_next_range(partition, range)); range = last) {
        last = range_stored_run(partition, range);
        varlong_put(out, last->last - range->first + 1);
        *out_add(out, 1) = range->state == SHARE_DONE;
        varlong_put(out, range->delivery_count);
    }
}

static int range_decode(struct share_partition *partition, const uint8_t **at, const uint8_t *end)
{
    int64_t length, delivery;
    if (!varlong_read(at, end, &length) || length <= 0 ||
        length > INT64_MAX - partition->end_offset)
        return -EBADMSG;
    if (*at == end || **at > 1)
        return -EBADMSG;
    bool done = *(*at)++ == 1;
    if (!varlong_read(at, end, &delivery) || delivery < 0 || delivery > DELIVERY_MAX ||
        (done && delivery))
        return -EBADMSG;
    int64_t first = partition->end_offset;
    range_append(partition, partition->end_offset + length - 1);
    struct share_range *range = range_at(partition, first);
    range->delivery_count = (uint16_t)delivery;
    if (done)
        range_set(partition, range, SHARE_DONE, 0, 0);
    return 0;
}

int share_partition_decode(struct share_partition *partition, struct bytes data)
{
    const uint8_t *at = data.data, *end = bytes_end(data);
    int64_t start, count;
    if (data.len < 1 || *at++ != ENCODING || !varlong_read(&at, end, &start) || start < 0 ||
        !varlong_read(&at, end, &count) || count < 0)
        return -EBADMSG;
    share_partition_done(partition);
    share_partition_init(partition, start);
    int status = 0;
    for (int64_t i = 0; i < count && !status; i++)
        status = range_decode(partition, &at, end);
    if (status == 0 && at != end)
        status = -EBADMSG;
    if (status)
        return status;
    if (partition->start_offset < partition->end_offset)
        ranges_join(partition, partition->start_offset, partition->end_offset - 1);
    partition->changed = false;
    return 0;
}

/* ---- invariants ---------------------------------------------------------------------------- */

static void share_range_check(
    const struct share_partition *partition, const struct share_range *range)
{
    bool acquired = range->state == SHARE_ACQUIRED;
    CHECK(range->state < SHARE_STATE_COUNT);
    CHECK(range->last >= range->first);
    CHECK(acquired == (range->owner != 0));
    CHECK(acquired == heap_node_in(&range->lock));
    CHECK(!acquired || range->delivery_count > 0);
    CHECK(range->state != SHARE_DONE || range->delivery_count == 0);
    CHECK(!acquired || share_partition_deadline(partition) <= range->lock.key);
}

void share_partition_check(const struct share_partition *partition)
{
    int64_t next = partition->start_offset, counts[SHARE_STATE_COUNT] = { 0 };
    size_t locks = 0;
    const struct share_range *before = NULL;
    CHECK(partition->start_offset >= 0 && partition->start_offset <= partition->end_offset);
    for (struct share_range *range = NULL;
         (range = share_partition_next_range(partition, range));) {
        share_range_check(partition, range);
        CHECK(range->first == next);
        CHECK(before || range->state != SHARE_DONE);
        CHECK(!before || !range_equal(before, range));
        counts[range->state] += range_size(range);
        locks += range->state == SHARE_ACQUIRED;
        next = range->last + 1;
        before = range;
    }
    CHECK(next == partition->end_offset && locks == partition->locks.count);
    for (size_t i = 0; i < SHARE_STATE_COUNT; i++)
        CHECK(counts[i] == partition->counts[i]);
}
