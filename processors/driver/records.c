/* records.c - see records.h. */
#include "processors/driver/records.h"

#include <stdlib.h>

#include "protocol/base/mem.h"
#include "protocol/base/murmur2.h"

struct listed_record *records_add(struct driver_records *records, const struct record_view *record)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    size_t at = records->bytes.len;
    batch_builder_begin(&records->builder, &options);
    if (batch_builder_append(&records->builder, record))
        return NULL;
    /* Reserve with out_add, which doubles the capacity. batch_builder_finish grows it only just
     * enough. */
    (void)out_add(&records->bytes, batch_builder_size(&records->builder));
    records->bytes.len = at;
    if (batch_builder_finish(&records->builder, NULL, &records->bytes))
        return NULL;
    mem_grow(records->records, &records->capacity, records->count + 1);
    struct listed_record *added = &records->records[records->count++];
    *added = (struct listed_record){
        .ts = record->timestamp,
        .at = at,
        .len = (uint32_t)(records->bytes.len - at),
        .hash = record->key.data ? murmur2(record->key) & INT32_MAX : 0,
        .keyed = record->key.data != NULL,
    };
    return added;
}

/* Set when a record arrives: at `time`, but not before the previous record of its log. */
static void set_time(struct listed_record *record, struct record_log *log, int64_t time)
{
    log->time = time > log->time ? time : log->time;
    record->time = log->time;
}

/* Find out when a record arrives, by the rules for the order of the records in processors/task: a
 * record whose timestamp is unconfirmed comes at the time that the next record confirms. */
static void order_in_log(
    struct driver_records *records, struct record_log *log, size_t index, int64_t jump_max)
{
    struct listed_record *record = &records->records[index];
    (void)partition_clock_add(&log->clock, record->ts, jump_max);
    int64_t time = log->clock.time;
    if (log->unconfirmed) {
        struct listed_record *before = &records->records[log->unconfirmed - 1];
        set_time(before, log, before->ts < time ? before->ts : time);
    }
    log->unconfirmed = log->clock.unconfirmed == record->ts ? index + 1 : 0;
    if (!log->unconfirmed)
        set_time(record, log, time);
}

static int compare_records(const void *a, const void *b)
{
    const struct listed_record *left = a, *right = b;
    if (left->time != right->time)
        return left->time < right->time ? -1 : 1;
    if (left->at == right->at) /* copies for several tasks */
        return (left->log > right->log) - (left->log < right->log);
    return left->at < right->at ? -1 : 1; /* in the order in which they were added */
}

void records_order(
    struct driver_records *records, size_t log_count, int64_t jump_max, int64_t latest)
{
    struct record_log *logs = mem_zalloc(log_count, sizeof(*logs));
    for (size_t i = 0; i < log_count; i++)
        logs[i] = (struct record_log){ { TASK_NO_TIME, TASK_NO_TIME }, TASK_NO_TIME, 0 };
    for (size_t i = 0; i < records->count; i++) {
        if (!records->records[i].timed)
            order_in_log(records, &logs[records->records[i].log], i, jump_max);
    }
    for (size_t i = 0; i < log_count; i++) {
        if (!logs[i].unconfirmed)
            continue;
        struct listed_record *last = &records->records[logs[i].unconfirmed - 1];
        set_time(last, &logs[i], last->ts <= latest ? last->ts : logs[i].clock.time);
    }
    mem_free(logs);
    for (size_t i = 0; i < records->count; i++) {
        if (records->records[i].first)
            records->records[i].time = TASK_NO_TIME;
    }
    if (records->count)
        qsort(records->records, records->count, sizeof(*records->records), compare_records);
}

void records_done(struct driver_records *records)
{
    mem_free(records->records);
    out_done(&records->bytes);
    batch_builder_done(&records->builder);
    *records = (struct driver_records){ 0 };
}
