/*
 * handle_share_fetch.c - ShareFetch (versions 1-2): applies the acknowledgements that the request
 * carries, then acquires and returns more records.
 *
 *   request ─▶ session, acknowledgements ─▶ PREPARE ─▶ READ ─▶ DECIDE ─▶ ACQUIRE ─▶ response
 *                                              ▲                  │          │
 *                                              │    not enough    ▼          │ nothing acquired
 *                                              ├─────────────── wait         │
 *                                              └─────────────────────────────┘
 *
 * PREPARE finds the log and the share partition of each partition in the session. READ reads the
 * logs one after the other. As in Fetch, READ puts whole batches into buffers that the response
 * later holds. If there are fewer than min_bytes, the request waits for new or released records, up
 * to max_wait_ms.
 *
 * Records are acquired in the same turn of the event loop in which the response is made. So nothing
 * is acquired for a connection that closes while the request waits, and if two members have read
 * the same batches, each record goes to only one member. The response carries the batches from the
 * first to the last acquired record. max_records counts records, not bytes: how much to read is
 * estimated from the average size of the log's records.
 *
 * Control batches are never delivered. If the group reads committed records, it gets neither
 * records beyond the last stable offset nor those of aborted transactions.
 *
 * The first fetch of a group returns records of one partition only, as in Kafka, so that the other
 * partitions are left for members that join a moment later.
 *
 * While a request waits or reads from disk, topics, share partitions and the session may be
 * deleted: PREPARE looks them up again after each wait, and ACQUIRE checks the session. If long
 * parts of a log have no records to deliver, ROUNDS_MAX limits the work in one turn of the event
 * loop.
 */
#include <errno.h>

#include "broker/groups/group_coordinator.h"
#include "broker/groups/handle_groups.h"
#include "broker/quotas/quotas.h"
#include "broker/records/delayed_fetch.h"
#include "broker/records/partition.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/memory.h"
#include "broker/request/response.h"
#include "broker/shares/share_config.h"
#include "broker/shares/share_request.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/batch.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

enum {
    ROUNDS_MAX = 16,
    READ_BYTES_LEAST = 64 * 1024, /* bytes: smallest read, even if the estimate is lower */
    READ_BYTES_MOST = 1 << 30,
    RECORDS_MAX = 10000, /* the largest group.share.partition.max.record.locks */
    SPANS_MAX = 16384,   /* most batches of one log in a response */
    ACQUIRE_RECORDS = 1, /* ShareAcquireMode: max_records is exact */
};

struct share_fetch_partition {
    struct share_fetch *fetch;
    struct topic_partition id;
    struct share_entry *entry; /* the share partition, opened by this fetch; or NULL */
    struct log *log;           /* set in STAGE_PREPARE; NULL: nothing to read or wait for */
    struct share_fetch_response_partition_data *row;
    struct share_waiter waiter;
    struct log_read read;
    struct buffer *buffer;
    /* the request acknowledges records of this partition, so the response must have its row */
    bool acknowledged;
    bool may_have_records; /* the limits allow members to acquire records */
};

enum share_fetch_stage { STAGE_PREPARE, STAGE_READ, STAGE_DECIDE, STAGE_ACQUIRE };

struct share_fetch {
    struct request *request;
    uint64_t owner; /* session->owner, which marks the member's records */
    int8_t isolation;
    struct share_fetch_partition *partitions;
    struct share_fetch_response_partition_data *rows; /* one for each element of `partitions` */
    size_t partition_count, next;                     /* partitions before `next` have been read */
    enum share_fetch_stage stage;
    int32_t rounds;
    size_t limit, total;
    /* number of offsets that were read; an upper limit for the records that can be acquired */
    int64_t records;
    size_t acquired_bytes; /* the records of the response, for the client's quota */
    bool reading, short_of_memory, respond_now;
    /* The group fetches one of the partitions for the first time, so the response has records of
     * only one partition. */
    bool first_fetch;
    int64_t deadline_ns;
    struct delayed_fetch wait;
    struct delayed_fetch_log *wait_logs;
    struct response_waiter memory_waiter;
};

static void share_fetch_step(struct share_fetch *fetch);

static const uint8_t no_records[1];

static const struct share_fetch_request *share_fetch_body(const struct share_fetch *fetch)
{
    return fetch->request->body;
}

static struct broker *share_fetch_broker(const struct share_fetch *fetch)
{
    return fetch->request->broker;
}

/* ---- PREPARE ------------------------------------------------------------------------------- */

static void partition_close_entry(struct share_fetch_partition *partition)
{
    if (partition->entry)
        share_entry_close(partition->entry);
    partition->entry = NULL;
}

static void share_fetch_drop_buffers(struct share_fetch *fetch)
{
    for (size_t i = 0; i < fetch->partition_count; i++) {
        struct buffer *buffer = fetch->partitions[i].buffer;
        if (buffer)
            broker_response_give(share_fetch_broker(fetch), buffer->capacity);
        buffer_unref(buffer);
        fetch->partitions[i].buffer = NULL;
    }
}

static void partition_refuse(struct share_fetch_partition *partition, int16_t code)
{
    partition->row->error_code = code;
    partition->row->error_message = response_error_text(code);
    partition->fetch->respond_now = true;
    partition->log = NULL;
}

static void partition_prepare(struct share_fetch_partition *partition)
{
    struct share_fetch *fetch = partition->fetch;
    struct request *request = fetch->request;
    struct topic *topic = response_topic(request, bytes_of(NULL, 0), &partition->id.topic_id);
    struct log *log = topic ? topic_log(topic, partition->id.partition) : NULL;
    partition_close_entry(partition);
    partition->log = NULL;
    partition->may_have_records = false;
    partition->row->error_code = KAFKA_ERROR_NONE;
    partition->row->error_message = bytes_of(NULL, 0);
    if (topic && !request_may(request, OPERATION_READ, ACCESS_TOPIC, bytes_text(topic->name))) {
        partition_refuse(partition, KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
        return;
    }
    if (!log) {
        partition_refuse(partition,
            topic ? KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_ERROR_UNKNOWN_TOPIC_ID);
        return;
    }
    partition->entry =
        share_entry_open(request->broker->shares, share_fetch_body(fetch)->group_id, log);
    if (!partition->entry) {
        partition_refuse(partition, KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    partition->log = log;
    if (!partition->entry->ready || partition->entry->lsn == 0)
        return; /* wait: the entry wakes its waiters when its start offset is known and stored */
    fetch->first_fetch |= partition->entry->never_fetched;
    partition->entry->never_fetched = false;
    share_entry_refresh(partition->entry, log);
    request_depends(request, partition->entry->lsn);
    partition->may_have_records = share_entry_has_room(partition->entry);
}

static void share_fetch_prepare(struct share_fetch *fetch)
{
    const struct broker_config *config = share_fetch_broker(fetch)->config;
    int64_t limit = config->fetch_max_bytes < config->responses_bytes_max
                        ? config->fetch_max_bytes
                        : config->responses_bytes_max;
    if (limit > share_fetch_body(fetch)->max_bytes)
        limit = share_fetch_body(fetch)->max_bytes; /* positive: share_fetch_start has checked it */
    fetch->limit = (size_t)limit;
    fetch->total = fetch->next = 0;
    fetch->records = 0;
    fetch->respond_now = fetch->short_of_memory = fetch->first_fetch = false;
    for (size_t i = 0; i < fetch->partition_count; i++)
        partition_prepare(&fetch->partitions[i]);
}

/* ---- READ ---------------------------------------------------------------------------------- */

/* Estimates the size in bytes of the records that the client still wants. */
static size_t read_size_estimate(const struct share_fetch *fetch, const struct log *log)
{
    int64_t count = log->end_offset - log->start_offset;
    double average = count > 0 ? (double)log->size_bytes / (double)count : 0;
    int64_t most = share_fetch_body(fetch)->max_records - fetch->records;
    double wanted = average * 1.25 * (double)(most < RECORDS_MAX ? most : RECORDS_MAX);
    if (wanted <= (double)READ_BYTES_LEAST)
        return READ_BYTES_LEAST;
    return wanted < (double)READ_BYTES_MOST ? (size_t)wanted : READ_BYTES_MOST;
}

static int64_t share_buffer_end_offset(const struct buffer *buffer)
{
    int64_t end = 0;
    (void)batch_run_end(bytes_of(buffer->data, buffer->len), &end);
    return end;
}

static void partition_take_buffer(struct share_fetch_partition *partition, int status)
{
    struct share_fetch *fetch = partition->fetch;
    if (status) {
        partition_refuse(partition, partition_read_error(status));
        return;
    }
    partition->buffer = partition->read.buffer;
    if (!partition->buffer)
        return;
    broker_response_take(share_fetch_broker(fetch), partition->buffer->capacity);
    fetch->total += partition->buffer->len;
    fetch->records += share_buffer_end_offset(partition->buffer) - partition->read.offset;
}

/* Sets an error in the rows of partitions whose topic was deleted during a read from disk. */
static void share_fetch_recheck_topics(struct share_fetch *fetch)
{
    for (size_t i = 0; i < fetch->partition_count; i++) {
        struct share_fetch_partition *partition = &fetch->partitions[i];
        if (partition->log &&
            !response_topic(fetch->request, bytes_of(NULL, 0), &partition->id.topic_id))
            partition_refuse(partition, KAFKA_ERROR_UNKNOWN_TOPIC_ID);
    }
}

static void partition_read_done(struct log_read *read, int status)
{
    struct share_fetch_partition *partition =
        container_of(read, struct share_fetch_partition, read);
    struct share_fetch *fetch = partition->fetch;
    fetch->reading = false;
    fetch->next++;
    broker_response_give(share_fetch_broker(fetch), read->max_bytes);
    partition_take_buffer(partition, status);
    share_fetch_recheck_topics(fetch);
    share_fetch_step(fetch);
}

/* Reads the partition's log. Returns false if the read is still running; partition_read_done then
 * continues the fetch. */
static bool partition_read(struct share_fetch_partition *partition)
{
    struct share_fetch *fetch = partition->fetch;
    struct broker *broker = share_fetch_broker(fetch);
    int64_t offset = share_partition_next_offset(&partition->entry->partition);
    int64_t end = partition_visible_end(partition->log, fetch->isolation);
    size_t left = broker_response_room(broker);
    size_t room = fetch->limit > fetch->total ? fetch->limit - fetch->total : 0;
    size_t most = read_size_estimate(fetch, partition->log);
    if (offset >= end || fetch->records >= share_fetch_body(fetch)->max_records ||
        (fetch->first_fetch && fetch->records > 0) || (room == 0 && fetch->total > 0))
        return true;
    bool small = left == 0;
    if (small && fetch->total == 0 && request_client_reads(fetch->request))
        left = broker_response_small_room(broker);
    if (left == 0) {
        fetch->short_of_memory = true;
        return true;
    }
    fetch->short_of_memory |= small;
    most = most < room ? most : room;
    partition->read = (struct log_read){ .log = partition->log,
        .offset = offset,
        .end_offset = end,
        .max_bytes = most < left ? most : left,
        .at_least_one = fetch->total == 0 && !small,
        .done = partition_read_done };
    int status = log_read(broker->storage, &partition->read);
    fetch->reading = status == -EINPROGRESS;
    if (fetch->reading)
        broker_response_take(broker, partition->read.max_bytes);
    else
        partition_take_buffer(partition, status);
    return !fetch->reading;
}

/* Reads the logs of all partitions. Returns false if a read is still running; partition_read_done
 * then continues the fetch. */
static bool share_fetch_read(struct share_fetch *fetch)
{
    for (; fetch->next < fetch->partition_count; fetch->next++) {
        struct share_fetch_partition *partition = &fetch->partitions[fetch->next];
        if (partition->log && partition->may_have_records && !partition_read(partition))
            return false;
    }
    return true;
}

/* ---- waiting ------------------------------------------------------------------------------- */

static void share_fetch_stop_waiting(struct share_fetch *fetch)
{
    delayed_fetch_cancel(&fetch->wait);
    list_remove(&fetch->memory_waiter.link);
    for (size_t i = 0; i < fetch->partition_count; i++)
        list_remove(&fetch->partitions[i].waiter.link);
}

static void share_fetch_restart(struct share_fetch *fetch)
{
    share_fetch_stop_waiting(fetch);
    fetch->rounds = 0;
    fetch->stage = STAGE_PREPARE;
    share_fetch_step(fetch);
}

static void share_fetch_wait_over(struct delayed_fetch *wait)
{
    share_fetch_restart(container_of(wait, struct share_fetch, wait));
}

static void share_fetch_memory_freed(struct response_waiter *waiter)
{
    share_fetch_restart(container_of(waiter, struct share_fetch, memory_waiter));
}

static void partition_woken(struct share_waiter *waiter)
{
    share_fetch_restart(container_of(waiter, struct share_fetch_partition, waiter)->fetch);
}

static uint64_t share_fetch_min_bytes(const struct share_fetch *fetch)
{
    int32_t wanted = share_fetch_body(fetch)->min_bytes;
    uint64_t possible = fetch->limit > 0 ? fetch->limit : 1;
    if (wanted <= 0)
        return 0;
    return (uint64_t)wanted < possible ? (uint64_t)wanted : possible;
}

/* Waits for new records, released records, or memory for buffers, until the deadline at the
 * latest. */
static void share_fetch_wait(struct share_fetch *fetch, int64_t deadline_ns)
{
    struct broker *broker = share_fetch_broker(fetch);
    uint64_t wanted = share_fetch_min_bytes(fetch);
    uint64_t missing = wanted > fetch->total ? wanted - fetch->total : 1;
    share_fetch_drop_buffers(fetch);
    delayed_fetch_init(&fetch->wait, broker->platform->timers, fetch->wait_logs, fetch->isolation,
        share_fetch_wait_over);
    for (size_t i = 0; i < fetch->partition_count; i++) {
        struct share_fetch_partition *partition = &fetch->partitions[i];
        if (partition->entry)
            share_entry_wait(partition->entry, &partition->waiter);
        if (partition->log && partition->may_have_records && !fetch->short_of_memory)
            delayed_fetch_add(&fetch->wait, partition->log,
                share_partition_next_offset(&partition->entry->partition));
    }
    delayed_fetch_start(&fetch->wait, missing, deadline_ns);
    if (fetch->short_of_memory)
        broker_response_wait(broker, &fetch->memory_waiter);
}

/* ---- ACQUIRE ------------------------------------------------------------------------------- */

/* Returns whether the batch must be hidden from the group. That applies to control batches and,
 * with read_committed, to batches of aborted transactions. */
static bool batch_is_undeliverable(
    const struct share_fetch_partition *partition, const struct batch_view *batch)
{
    if (batch_is_control(batch))
        return true;
    return partition->fetch->isolation == ISOLATION_READ_COMMITTED &&
           batch_is_transactional(batch) &&
           log_is_aborted(partition->log, batch->producer_id, batch->base_offset);
}

static size_t share_buffer_batch_count(const struct buffer *buffer)
{
    struct bytes run = bytes_of(buffer->data, buffer->len);
    struct batch_view batch;
    size_t count = 0;
    while (count < SPANS_MAX && batch_next(&run, &batch) == BATCH_OK)
        count++;
    return count;
}

/* Returns the batches of the buffer that contain the offsets from `first` to `last`. */
static struct records records_between(const struct buffer *buffer, int64_t first, int64_t last)
{
    struct bytes run = bytes_of(buffer->data, buffer->len);
    const uint8_t *from = NULL, *to = NULL;
    struct batch_view batch;
    for (const uint8_t *at = run.data; batch_next(&run, &batch) == BATCH_OK; at = run.data) {
        if (batch_last_offset(&batch) < first || batch.base_offset > last)
            continue;
        from = from ? from : at;
        to = run.data;
    }
    return (struct records){ .data = from ? from : no_records, .len = (size_t)(to - from) };
}

static bool acquired_row_fill(
    struct share_fetch_partition *partition, const struct share_acquired_list *list)
{
    struct share_fetch_response_partition_data *row = partition->row;
    row->acquired_records = response_array(partition->fetch->request,
        &share_fetch_response_acquired_records_table, (int32_t)list->count);
    if (!row->acquired_records)
        return false;
    for (size_t i = 0; i < list->count; i++)
        row->acquired_records[row->acquired_records_count++] =
            (struct share_fetch_response_acquired_records){ list->rows[i].first, list->rows[i].last,
                (int16_t)list->rows[i].delivery_count };
    row->records =
        records_between(partition->buffer, list->rows[0].first, list->rows[list->count - 1].last);
    traffic_topic(share_fetch_broker(partition->fetch), &partition->id.topic_id)->bytes_out +=
        row->records.len;
    partition->fetch->acquired_bytes += row->records.len;
    return true;
}

/* Acquires records of one partition and subtracts their number from *left. Returns false if the
 * request has failed. The connection then closes, which releases the records. */
static bool partition_acquire(struct share_fetch_partition *partition, int64_t *left)
{
    const struct share_fetch_request *body = share_fetch_body(partition->fetch);
    struct broker *broker = share_fetch_broker(partition->fetch);
    struct share_acquired_list list = { 0 };
    struct bytes run = bytes_of(partition->buffer->data, partition->buffer->len);
    struct batch_view batch;
    size_t count = share_buffer_batch_count(partition->buffer);
    struct share_span *spans =
        request_alloc(partition->fetch->request, (count + 1) * sizeof(*spans));
    if (!spans)
        return false;
    struct share_acquire_request acquire = { .owner = partition->fetch->owner,
        .from = partition->read.offset,
        .spans = spans,
        .records_max = *left,
        .batch_size = body->batch_size,
        .exact = body->share_acquire_mode == ACQUIRE_RECORDS };
    while (acquire.span_count < count && batch_next(&run, &batch) == BATCH_OK)
        spans[acquire.span_count++] = (struct share_span){ batch.base_offset,
            batch_last_offset(&batch), batch_is_undeliverable(partition, &batch) };
    struct share_limits limits = share_config_limits(broker, body->group_id);
    share_partition_acquire(&partition->entry->partition, &acquire, &limits,
        clock_monotonic_ns(broker->platform->clock), &list);
    share_entry_acquired(partition->entry);
    *left -= list.records;
    bool filled = list.count == 0 || acquired_row_fill(partition, &list);
    mem_free(list.rows);
    return filled;
}

/* Returns whether records can still be acquired from the partition's buffer. The log and the share
 * partition may have changed since the buffer was read. */
static bool partition_still_matches(const struct share_fetch_partition *partition)
{
    return partition->buffer && partition->log && partition->entry && partition->entry->ready &&
           partition->log->start_offset <= partition->read.offset &&
           partition->read.offset <= partition->entry->partition.end_offset;
}

static void share_fetch_collect_topics(
    struct share_fetch *fetch, struct share_fetch_response_share_fetchable_topic_response *topics)
{
    struct share_fetch_response *response = fetch->request->response;
    const struct uuid *last = NULL;
    bool first =
        /* the first response of a session has a row for every partition */
        share_fetch_body(fetch)->share_session_epoch == SHARE_SESSION_FIRST;
    size_t kept = 0;
    response->responses = topics;
    for (size_t i = 0; i < fetch->partition_count; i++) {
        struct share_fetch_partition *partition = &fetch->partitions[i];
        if (!first && !partition->acknowledged && partition->row->acquired_records_count == 0 &&
            !partition->row->error_code)
            continue;
        if (!last || !uuid_equal(*last, partition->id.topic_id)) {
            struct share_fetch_response_share_fetchable_topic_response *topic =
                &response->responses[response->responses_count++];
            topic->topic_id = partition->id.topic_id;
            topic->partitions = &fetch->rows[kept];
        }
        last = &partition->id.topic_id;
        response->responses[response->responses_count - 1].partitions_count++;
        fetch->rows[kept++] = *partition->row;
    }
}

static void share_fetch_finish(struct share_fetch *fetch)
{
    struct request *request = fetch->request;
    struct share_fetch_response_share_fetchable_topic_response *topics =
        response_array(request, &share_fetch_response_share_fetchable_topic_response_table,
            (int32_t)fetch->partition_count);
    if (!topics)
        return;
    if (fetch->acquired_bytes > 0)
        quotas_count_fetch(request, fetch->acquired_bytes);
    share_fetch_collect_topics(fetch, topics);
    for (size_t i = 0; i < fetch->partition_count; i++) {
        struct buffer *buffer = fetch->partitions[i].buffer;
        fetch->partitions[i].buffer = NULL;
        partition_close_entry(&fetch->partitions[i]);
        if (!buffer)
            continue;
        broker_response_give(request->broker, buffer->capacity);
        request_hold(request, buffer);
    }
    request_finish(request);
}

static void share_fetch_refuse(struct share_fetch *fetch, int16_t code)
{
    struct share_fetch_response *response = fetch->request->response;
    share_fetch_drop_buffers(fetch);
    for (size_t i = 0; i < fetch->partition_count; i++)
        partition_close_entry(&fetch->partitions[i]);
    response->error_code = code;
    response->error_message = response_error_text(code);
    request_finish(fetch->request);
}

/* Acquires records and sends the response. If no record could be acquired, returns false without
 * responding, so that the fetch can try again. If `last` is set, responds even without records. */
static bool share_fetch_acquire(struct share_fetch *fetch, bool last)
{
    const struct share_fetch_request *body = share_fetch_body(fetch);
    struct share_coordinator *shares = share_fetch_broker(fetch)->shares;
    struct share_session *session = share_session_find(shares, body->group_id, body->member_id);
    int64_t left = body->max_records;
    if (fetch->partition_count > 0 && (!session || session->owner != fetch->owner)) {
        share_fetch_refuse(fetch, KAFKA_ERROR_SHARE_SESSION_NOT_FOUND);
        return true;
    }
    for (size_t i = 0; i < fetch->partition_count && left > 0; i++) {
        struct share_fetch_partition *partition = &fetch->partitions[i];
        if (!partition_still_matches(partition))
            continue;
        if (!partition_acquire(partition, &left))
            return true;
        if (partition->row->acquired_records_count > 0)
            share_session_move_last(session, partition->id.topic_id, partition->id.partition);
    }
    if (left == body->max_records && !last)
        return false;
    share_fetch_finish(fetch);
    return true;
}

/* ---- the stages ----------------------------------------------------------------------------- */

static bool share_fetch_must_respond(const struct share_fetch *fetch)
{
    const struct broker *broker = share_fetch_broker(fetch);
    return fetch->respond_now || broker->stopping || fetch->partition_count == 0 ||
           clock_monotonic_ns(broker->platform->clock) >= fetch->deadline_ns;
}

static bool share_fetch_has_enough(const struct share_fetch *fetch)
{
    return fetch->total > 0 && (fetch->total >= share_fetch_min_bytes(fetch) ||
                                   fetch->records >= share_fetch_body(fetch)->max_records);
}

static void share_fetch_step(struct share_fetch *fetch)
{
    for (;;) {
        switch (fetch->stage) {
        case STAGE_PREPARE:
            share_fetch_drop_buffers(fetch);
            share_fetch_prepare(fetch);
            fetch->stage = STAGE_READ;
            break;
        case STAGE_READ:
            if (!share_fetch_read(fetch))
                return;
            fetch->stage = STAGE_DECIDE;
            break;
        case STAGE_DECIDE:
            if (!share_fetch_must_respond(fetch) && !share_fetch_has_enough(fetch)) {
                share_fetch_wait(fetch, fetch->deadline_ns);
                return;
            }
            fetch->stage = STAGE_ACQUIRE;
            break;
        case STAGE_ACQUIRE:
            if (share_fetch_acquire(fetch, share_fetch_must_respond(fetch)))
                return;
            fetch->stage = STAGE_PREPARE;
            if (++fetch->rounds < ROUNDS_MAX)
                break;
            share_fetch_wait(fetch, 0); /* continue in the next turn of the event loop */
            return;
        }
    }
}

static void share_fetch_cancel(struct request *request)
{
    struct share_fetch *fetch = request->state;
    share_fetch_stop_waiting(fetch);
    if (fetch->reading) {
        struct share_fetch_partition *partition = &fetch->partitions[fetch->next];
        log_read_cancel(&partition->read);
        broker_response_give(request->broker, partition->read.max_bytes);
    }
    share_fetch_drop_buffers(fetch);
    for (size_t i = 0; i < fetch->partition_count; i++)
        partition_close_entry(&fetch->partitions[i]);
}

/* ---- the request ---------------------------------------------------------------------------- */

static struct share_fetch_partition *share_fetch_find(
    const struct share_fetch *fetch, struct uuid topic, int32_t index)
{
    for (size_t i = 0; i < fetch->partition_count; i++)
        if (fetch->partitions[i].id.partition == index &&
            uuid_equal(fetch->partitions[i].id.topic_id, topic))
            return &fetch->partitions[i];
    return NULL;
}

static struct share_fetch_partition *share_fetch_add(
    struct share_fetch *fetch, struct uuid topic, int32_t index)
{
    struct share_fetch_partition *partition = share_fetch_find(fetch, topic, index);
    if (partition)
        return partition;
    partition = &fetch->partitions[fetch->partition_count];
    partition->fetch = fetch;
    partition->id.topic_id = topic;
    partition->id.partition = index;
    partition->row = &fetch->rows[fetch->partition_count++];
    partition->row->partition_index = index;
    partition->row->records = (struct records){ .data = no_records };
    partition->waiter.wake = partition_woken;
    list_init(&partition->waiter.link);
    return partition;
}

/* Allocates rows for the partitions of the session and of the request. Returns false if the request
 * has failed. */
static bool share_fetch_alloc(struct share_fetch *fetch, const struct share_session *session)
{
    const struct share_fetch_request *body = share_fetch_body(fetch);
    size_t most = session ? session->partition_count : 0;
    for (int32_t t = 0; t < body->topics_count; t++)
        most += (size_t)body->topics[t].partitions_count;
    fetch->partitions = request_alloc(fetch->request, (most + 1) * sizeof(*fetch->partitions));
    if (!fetch->partitions)
        return false;
    fetch->wait_logs = request_alloc(fetch->request, (most + 1) * sizeof(*fetch->wait_logs));
    if (!fetch->wait_logs)
        return false;
    fetch->rows =
        response_array(fetch->request, &share_fetch_response_partition_data_table, (int32_t)most);
    return fetch->rows != NULL;
}

static bool partition_acknowledge(struct share_fetch *fetch, const struct share_session *session,
    struct uuid topic, const struct share_fetch_request_fetch_partition *from)
{
    struct share_ack *acks =
        share_request_alloc_acks(fetch->request, from->acknowledgement_batches_count);
    if (!acks)
        return false;
    for (int32_t i = 0; i < from->acknowledgement_batches_count; i++) {
        const struct share_fetch_request_acknowledgement_batch *batch =
            &from->acknowledgement_batches[i];
        acks[i] = (struct share_ack){ batch->first_offset, batch->last_offset,
            batch->acknowledge_types, batch->acknowledge_types_count };
    }
    struct share_partition_acks partition_acks = { { topic, from->partition_index }, acks,
        (size_t)from->acknowledgement_batches_count, share_fetch_body(fetch)->is_renew_ack };
    struct share_fetch_partition *partition = share_fetch_add(fetch, topic, from->partition_index);
    partition->acknowledged = true;
    partition->row->acknowledge_error_code =
        share_request_acknowledge(fetch->request, session, &partition_acks);
    if (partition->row->acknowledge_error_code)
        partition->row->acknowledge_error_message =
            response_error_text(partition->row->acknowledge_error_code);
    return true;
}

/* Applies the acknowledgements in memory. Returns false if the request has failed. */
static bool share_fetch_acknowledge(struct share_fetch *fetch, const struct share_session *session)
{
    const struct share_fetch_request *body = share_fetch_body(fetch);
    for (int32_t t = 0; t < body->topics_count; t++)
        for (int32_t p = 0; p < body->topics[t].partitions_count; p++) {
            const struct share_fetch_request_fetch_partition *partition =
                &body->topics[t].partitions[p];
            if (partition->acknowledgement_batches_count > 0 &&
                !partition_acknowledge(fetch, session, body->topics[t].topic_id, partition))
                return false;
        }
    return true;
}

static bool has_acknowledgements(const struct share_fetch_request *body)
{
    for (int32_t t = 0; t < body->topics_count; t++)
        for (int32_t p = 0; p < body->topics[t].partitions_count; p++)
            if (body->topics[t].partitions[p].acknowledgement_batches_count > 0)
                return true;
    return false;
}

/* Commits the acknowledgements, then fetches. */
static void share_fetch_start(struct request *request)
{
    struct share_fetch *fetch = request->state;
    int status = share_coordinator_save(request->broker->shares);
    if (status == -EAGAIN) {
        request_park(request, share_fetch_start);
        return;
    }
    for (size_t i = 0; status && i < fetch->partition_count; i++)
        if (fetch->partitions[i].acknowledged && !fetch->partitions[i].row->acknowledge_error_code)
            fetch->partitions[i].row->acknowledge_error_code = KAFKA_ERROR_KAFKA_STORAGE_ERROR;
    if (has_acknowledgements(request->body))
        request_depends(request, storage_appended_lsn(request->broker->storage));
    const struct share_fetch_request *body = request->body;
    if (body->share_session_epoch == SHARE_SESSION_FINAL || body->is_renew_ack ||
        body->max_records <= 0 || body->max_bytes <= 0) {
        share_fetch_finish(fetch); /* the request only acknowledges */
        return;
    }
    share_fetch_step(fetch);
}

/* Adds the request's partitions to the session, and removes the partitions that the client no
 * longer wants. Returns false if all share sessions together would have too many partitions. */
static bool session_update(struct request *request, struct share_session *session)
{
    const struct share_fetch_request *body = request->body;
    struct share_coordinator *shares = request->broker->shares;
    for (int32_t t = 0; t < body->topics_count; t++)
        for (int32_t p = 0; p < body->topics[t].partitions_count; p++)
            if (!share_session_add(shares, session, body->topics[t].topic_id,
                    body->topics[t].partitions[p].partition_index))
                return false;
    for (int32_t t = 0; t < body->forgotten_topics_data_count; t++)
        for (int32_t p = 0; p < body->forgotten_topics_data[t].partitions_count; p++)
            share_session_forget(shares, session, body->forgotten_topics_data[t].topic_id,
                body->forgotten_topics_data[t].partitions[p]);
    return true;
}

/* Returns whether the request renews locks and also fetches records, which is not allowed. */
static bool renews_and_fetches(const struct share_fetch_request *body)
{
    return body->is_renew_ack &&
           (body->max_bytes || body->min_bytes || body->max_records || body->max_wait_ms);
}

/* Creates the share group if it does not exist. Returns a Kafka error code. */
static int16_t share_fetch_check_group(struct request *request)
{
    const struct share_fetch_request *body = request->body;
    struct group_coordinator *coordinator = request->broker->groups;
    struct group *base = group_coordinator_find(coordinator, body->group_id);
    bool fresh = !base;
    if (fresh)
        base = group_coordinator_find_or_create(coordinator, body->group_id, GROUP_SHARE);
    if (!base)
        return KAFKA_ERROR_SHARE_SESSION_LIMIT_REACHED;
    if (!share_group_of(base))
        return KAFKA_ERROR_INVALID_REQUEST;
    return fresh ? group_persist(base) : KAFKA_ERROR_NONE;
}

/* Finds or opens the session. Returns NULL if the request must be refused; then *ret_code is the
 * Kafka error code. */
static struct share_session *share_fetch_session(struct request *request, int16_t *ret_code)
{
    const struct share_fetch_request *body = request->body;
    struct share_coordinator *shares = request->broker->shares;
    struct share_session *session;
    if (body->group_id.data &&
        !request_may(request, OPERATION_READ, ACCESS_GROUP, body->group_id)) {
        *ret_code = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
        return NULL;
    }
    if (!share_request_has_ids(body->group_id, body->member_id) ||
        !group_id_valid(body->group_id) || body->member_id.len > GROUP_MEMBER_ID_SIZE ||
        (body->share_session_epoch == SHARE_SESSION_FIRST && has_acknowledgements(body)) ||
        renews_and_fetches(body)) {
        *ret_code = KAFKA_ERROR_INVALID_REQUEST;
        return NULL;
    }
    if (body->share_session_epoch != SHARE_SESSION_FIRST) {
        session = share_request_session(
            request, body->group_id, body->member_id, body->share_session_epoch, ret_code);
    } else {
        *ret_code = share_fetch_check_group(request);
        if (*ret_code)
            return NULL;
        *ret_code = KAFKA_ERROR_SHARE_SESSION_LIMIT_REACHED;
        session = share_session_open(shares, body->group_id, body->member_id, request->connection);
    }
    if (session && body->share_session_epoch != SHARE_SESSION_FINAL &&
        !session_update(request, session)) {
        share_session_close(shares, session);
        *ret_code = KAFKA_ERROR_SHARE_SESSION_LIMIT_REACHED;
        return NULL;
    }
    return session;
}

void handle_share_fetch(struct request *request)
{
    const struct share_fetch_request *body = request->body;
    struct share_fetch_response *response = request->response;
    struct broker *broker = request->broker;
    struct share_fetch *fetch = request_alloc(request, sizeof(*fetch));
    int16_t code;
    if (!fetch)
        return;
    fetch->request = request;
    fetch->memory_waiter.room = share_fetch_memory_freed;
    list_init(&fetch->memory_waiter.link);
    struct share_session *session = share_fetch_session(request, &code);
    if (!session) {
        share_fetch_refuse(fetch, code);
        return;
    }
    bool final = body->share_session_epoch == SHARE_SESSION_FINAL;
    fetch->owner = session->owner;
    fetch->isolation = share_config_isolation(broker, body->group_id);
    fetch->deadline_ns = clock_monotonic_ns(broker->platform->clock) +
                         (body->max_wait_ms > 0 ? body->max_wait_ms : 0) * CLOCK_NS_PER_MS;
    response->acquisition_lock_timeout_ms = share_config_lock_ms(broker, body->group_id);
    request->state = fetch;
    request->cancel = share_fetch_cancel;
    if (!share_fetch_alloc(fetch, final ? NULL : session) ||
        !share_fetch_acknowledge(fetch, session))
        return;
    if (final)
        share_session_close(broker->shares, session);
    else
        list_foreach (node, &session->partitions) {
            struct share_session_partition *partition =
                list_entry(node, struct share_session_partition, link);
            share_fetch_add(fetch, partition->id.topic_id, partition->id.partition);
        }
    share_fetch_start(request);
}
