/*
 * See cleaner_filter.h. cleaner_filter_copy handles a batch as follows:
 *  1. filter_judge_batch decides whether the whole batch can be dropped: it has aborted data, or a
 *     marker that is not needed and is past its delete horizon. It also decides whether at least
 *     the batch's header must be kept.
 *  2. A batch from `mapped_end` on, where the map of keys ends, is copied unchanged, without
 *     decompressing it.
 *  3. Otherwise the records to keep are counted. If all records are kept and the batch needs no new
 *     delete horizon, it is copied unchanged.
 *  4. Otherwise a new batch is built. Records are copied in their encoded form. Only if the batch
 *     gets a new horizon, they are encoded again, because the horizon replaces the base timestamp.
 *
 * A transaction is open from its first data batch to its marker. If the second pass, which copies
 * the batches, reads a marker whose transaction is not open, the log has no more data of this
 * transaction.
 */
#include "storage/cleanup/cleaner_filter.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "storage/wal/durability_rules.h"

struct filter_verdict {
    bool drop;        /* drop all records of the batch */
    bool keep_header; /* keep the batch's header even if no record is kept */
    /* The log has no data of the marker's transaction, so the marker needs a delete horizon. */
    bool marker_without_data;
};

/* ---- input --------------------------------------------------------------------------------- */

static int compare_producers(const void *a, const void *b)
{
    const struct cleaner_filter_producer *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

static int compare_aborted(const void *a, const void *b)
{
    const struct cleaner_filter_aborted *x = a, *y = b;
    if (x->producer_id != y->producer_id)
        return x->producer_id > y->producer_id ? 1 : -1;
    return (x->first_offset > y->first_offset) - (x->first_offset < y->first_offset);
}

void cleaner_filter_sort(struct cleaner_filter *filter)
{
    if (filter->producer_count)
        qsort(filter->producers, filter->producer_count, sizeof(*filter->producers),
            compare_producers);
    if (filter->aborted_count)
        qsort(filter->aborted, filter->aborted_count, sizeof(*filter->aborted), compare_aborted);
}

void cleaner_filter_done(struct cleaner_filter *filter)
{
    offset_map_done(&filter->map);
    compressor_done(&filter->compressor);
    batch_builder_done(&filter->builder);
    mem_free(filter->open);
    mem_free(filter->producers);
    mem_free(filter->aborted);
    *filter = (struct cleaner_filter){ 0 };
}

void cleaner_filter_rewind(struct cleaner_filter *filter)
{
    filter->open_count = 0;
}

/* ---- transactions -------------------------------------------------------------------------- */

/* Returns the index of the producer in `open`, the sorted ids of producers with an open
 * transaction. If the producer is not in this list, returns the index at which to insert it. */
static size_t open_index(const struct cleaner_filter *filter, int64_t producer_id)
{
    size_t low = 0, high = filter->open_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (filter->open[middle] < producer_id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_open(const struct cleaner_filter *filter, size_t place, int64_t producer_id)
{
    return place < filter->open_count && filter->open[place] == producer_id;
}

static void open_add(struct cleaner_filter *filter, int64_t producer_id)
{
    size_t at = open_index(filter, producer_id);
    if (is_open(filter, at, producer_id))
        return;
    mem_grow(filter->open, &filter->open_capacity, filter->open_count + 1);
    memmove(filter->open + at + 1, filter->open + at, (filter->open_count - at) * sizeof(int64_t));
    filter->open[at] = producer_id;
    filter->open_count++;
}

/* Removes the producer from the list of producers with an open transaction. Returns false if it was
 * not in this list. */
static bool open_remove(struct cleaner_filter *filter, int64_t producer_id)
{
    size_t at = open_index(filter, producer_id);
    if (!is_open(filter, at, producer_id))
        return false;
    filter->open_count--;
    memmove(filter->open + at, filter->open + at + 1, (filter->open_count - at) * sizeof(int64_t));
    return true;
}

static bool is_aborted(const struct cleaner_filter *filter, const struct batch_view *batch)
{
    /* Invariant: entries before index `low` sort at or before `sought`. The last of these entries
     * is the only transaction that may contain the batch, because the transactions of a producer do
     * not overlap. */
    size_t low = 0, high = filter->aborted_count;
    struct cleaner_filter_aborted sought = { batch->producer_id, batch->base_offset, 0 };
    if (!batch_is_transactional(batch))
        return false;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_aborted(&filter->aborted[middle], &sought) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    const struct cleaner_filter_aborted *found = low ? &filter->aborted[low - 1] : NULL;
    return found && found->producer_id == batch->producer_id &&
           batch->base_offset <= found->last_offset;
}

/* Ends the open transaction to which a marker belongs. Sets *ret_without_data if the log has no
 * data of this transaction. That is so if the transaction was not open. It is also so if an earlier
 * compaction has left only the header of the marker's batch. */
static int marker_end_transaction(
    struct cleaner_filter *filter, const struct batch_view *batch, bool *ret_without_data)
{
    struct bytes records;
    struct control_marker marker;
    *ret_without_data = batch->count == 0;
    if (batch->count == 0)
        return 0;
    int status = batch_records(batch, &filter->compressor, CLEANER_FILTER_RECORDS_MAX, &records);
    if (status == 0)
        status = control_parse(batch, records, &marker);
    if (status == 0 && (marker.type == CONTROL_ABORT || marker.type == CONTROL_COMMIT))
        *ret_without_data = !open_remove(filter, batch->producer_id);
    return status;
}

/* ---- what to keep -------------------------------------------------------------------------- */

static bool is_last_of_producer(const struct cleaner_filter *filter, const struct batch_view *batch)
{
    struct cleaner_filter_producer sought = { .id = batch->producer_id };
    if (batch->producer_id < 0 || !filter->producer_count)
        return false;
    const struct cleaner_filter_producer *producer = bsearch(
        &sought, filter->producers, filter->producer_count, sizeof(sought), compare_producers);
    if (!producer)
        return false;
    if (producer->last_offset >= 0)
        return batch_last_offset(batch) == producer->last_offset;
    return batch_is_control(batch) && batch->producer_epoch == producer->epoch;
}

static bool has_horizon(const struct batch_view *batch)
{
    return batch->attributes & BATCH_ATTRIBUTE_DELETE_HORIZON;
}

static bool horizon_is_over(const struct cleaner_filter *filter, const struct batch_view *batch)
{
    int64_t horizon_ms = batch->base_timestamp, set_ms;
    if (!has_horizon(batch) || !DURABILITY_RULE(CLEAN_HORIZON))
        return has_horizon(batch);
    /*
     * A clock that was behind may have set the horizon too early. So also check that
     * delete.retention.ms has really passed since the horizon was set.
     */
    return horizon_ms <= filter->clock.now_ms &&
           (__builtin_sub_overflow(horizon_ms, filter->delete_retention_ms, &set_ms) ||
               clock_steps_age_ms(&filter->clock, set_ms) >= filter->delete_retention_ms);
}

static int filter_judge_batch(
    struct cleaner_filter *filter, const struct batch_view *batch, struct filter_verdict *ret)
{
    *ret = (struct filter_verdict){ 0 };
    ret->keep_header =
        is_last_of_producer(filter, batch) || batch_last_offset(batch) + 1 == filter->cleanable_end;
    if (batch_is_control(batch)) {
        int status = marker_end_transaction(filter, batch, &ret->marker_without_data);
        ret->drop = ret->marker_without_data && horizon_is_over(filter, batch);
        return status;
    }
    if (batch_is_transactional(batch))
        open_add(filter, batch->producer_id);
    ret->drop = is_aborted(filter, batch);
    return 0;
}

static bool filter_keeps_record(const struct cleaner_filter *filter, const struct batch_view *batch,
    const struct record_view *record)
{
    if (batch_is_control(batch) || record->offset >= filter->mapped_end)
        return true;
    if (!record->key.data || record->offset < offset_map_get(&filter->map, record->key))
        return false;
    return record->value.data || !horizon_is_over(filter, batch);
}

/* ---- first pass ---------------------------------------------------------------------------- */

static int filter_map_records(
    struct cleaner_filter *filter, const struct batch_view *batch, struct bytes records)
{
    struct record_reader reader;
    struct record_view record;
    record_reader_init(&reader, batch, records);
    while (record_next(&reader, &record)) {
        if (!record.key.data || record.offset < filter->dirty_from)
            continue;
        if (!offset_map_put(&filter->map, record.key, record.offset)) {
            filter->mapped_end = record.offset;
            return -ENOSPC;
        }
    }
    return record_reader_end(&reader);
}

int cleaner_filter_map_keys(struct cleaner_filter *filter, const struct batch_view *batch)
{
    int status = 0;
    if (batch_last_offset(batch) < filter->dirty_from)
        return 0;
    if (!batch_is_control(batch) && batch->count > 0 && !is_aborted(filter, batch)) {
        struct bytes records;
        status = batch_records(batch, &filter->compressor, CLEANER_FILTER_RECORDS_MAX, &records);
        if (status == 0)
            status = filter_map_records(filter, batch, records);
    }
    if (status == 0)
        filter->mapped_end = batch_last_offset(batch) + 1;
    return status;
}

/* ---- second pass --------------------------------------------------------------------------- */

/* Appends the header of the batch without any records. */
static int copy_header(
    struct cleaner_filter *filter, const struct batch_view *batch, struct out *out)
{
    struct batch_options options = batch_options_like(batch);
    options.attributes &= (uint16_t)~BATCH_ATTRIBUTE_DELETE_HORIZON;
    batch_builder_begin(&filter->builder, &options);
    filter->counts.emptied++;
    return batch_builder_finish(&filter->builder, NULL, out);
}

static int copy_unchanged(
    struct cleaner_filter *filter, const struct batch_view *batch, struct out *out)
{
    filter->counts.records_out += (uint32_t)batch->count;
    out_bytes(out, batch->data, batch->size);
    return 0;
}

struct kept_records {
    int32_t count;
    bool tombstone; /* at least one kept record is a tombstone */
};

static int filter_count_kept(const struct cleaner_filter *filter, const struct batch_view *batch,
    struct bytes records, struct kept_records *ret)
{
    struct record_reader reader;
    struct record_view record;
    *ret = (struct kept_records){ 0 };
    record_reader_init(&reader, batch, records);
    while (record_next(&reader, &record)) {
        if (!filter_keeps_record(filter, batch, &record))
            continue;
        ret->count++;
        ret->tombstone |= !record.value.data && !batch_is_control(batch);
    }
    return record_reader_end(&reader);
}

/* Appends a new batch with the records to keep. `horizon`: the batch gets a new delete horizon. */
static int copy_filtered(struct cleaner_filter *filter, const struct batch_view *batch,
    struct bytes records, bool horizon, struct out *out)
{
    struct batch_options options = batch_options_like(batch);
    if (horizon) {
        options.attributes |= BATCH_ATTRIBUTE_DELETE_HORIZON;
        options.base_timestamp = filter->clock.now_ms < INT64_MAX - filter->delete_retention_ms
                                     ? filter->clock.now_ms + filter->delete_retention_ms
                                     : INT64_MAX;
        filter->counts.horizons++;
    }
    batch_builder_begin(&filter->builder, &options);
    struct record_reader reader;
    struct record_view record;
    int status = 0;
    record_reader_init(&reader, batch, records);
    while (status == 0 && record_next(&reader, &record)) {
        if (!filter_keeps_record(filter, batch, &record))
            continue;
        status = horizon ? batch_builder_append_at(&filter->builder, record.offset_delta, &record)
                         : batch_builder_copy(&filter->builder, &record);
    }
    if (status == 0)
        status = batch_builder_finish(&filter->builder, &filter->compressor, out);
    filter->counts.records_out += (uint32_t)filter->builder.count;
    return status == -EINVAL ? -EBADMSG : status; /* -EINVAL: the record offsets do not ascend */
}

static int filter_copy_records(struct cleaner_filter *filter, const struct batch_view *batch,
    const struct filter_verdict *verdict, struct out *out)
{
    struct bytes records;
    struct kept_records kept = { 0 };
    int status = batch_records(batch, &filter->compressor, CLEANER_FILTER_RECORDS_MAX, &records);
    if (status == 0)
        status = filter_count_kept(filter, batch, records, &kept);
    if (status < 0)
        return status;
    if (kept.count == 0)
        return verdict->keep_header ? copy_header(filter, batch, out) : 0;
    bool known = batch_last_offset(batch) < filter->mapped_end;
    bool horizon =
        !has_horizon(batch) && (verdict->marker_without_data || (kept.tombstone && known));
    if (kept.count == batch->count && !horizon)
        return copy_unchanged(filter, batch, out);
    return copy_filtered(filter, batch, records, horizon, out);
}

int cleaner_filter_copy(
    struct cleaner_filter *filter, const struct batch_view *batch, struct out *out)
{
    struct filter_verdict verdict;
    size_t before = out->len;
    filter->counts.batches_in++;
    filter->counts.records_in += (uint32_t)batch->count;
    int status = filter_judge_batch(filter, batch, &verdict);
    if (status < 0)
        return status;
    if (verdict.drop)
        status = verdict.keep_header ? copy_header(filter, batch, out) : 0;
    else if (batch->base_offset >= filter->mapped_end && !batch_is_control(batch))
        status = copy_unchanged(filter, batch, out);
    else
        status = filter_copy_records(filter, batch, &verdict, out);
    filter->counts.batches_out += out->len > before;
    return status;
}
