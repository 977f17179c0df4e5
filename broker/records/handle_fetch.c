/*
 * handle_fetch.c - Fetch, versions 4 to 18: returns record batches of the requested partitions.
 *
 * A fetch works in rounds. A round that reads too little is followed by a wait and another round:
 *
 *                 ┌──────────────────────────────────────────────────┐
 *                 ▼                                                  │
 *   request ──▶ CHECK ──▶ READ ──▶ DECIDE ──fewer than min_bytes──▶ WAIT
 *                                    │
 *                                    └──enough, or time is up──▶ response
 *
 *   CHECK   Fill one row of the response for each partition: with an error (unknown partition,
 *           wrong leader epoch, offset out of range), a diverging epoch (KIP-595), or the current
 *           offsets of its log.
 *   READ    Read batches below the high watermark, or below the last stable offset for
 *           read_committed, in the order of the request and within the limits below.
 *   DECIDE  Respond if a row has an error or a diverging epoch, if min_bytes are read, or at the
 *           deadline.
 *   WAIT    Release all buffers until new records arrive (delayed_fetch.h). A waiting fetch holds
 *           no record memory, and its next round sees topics that were created or deleted
 *           meanwhile.
 *
 * Limits:
 *   - max_bytes, fetch.max.bytes and the broker's memory for responses limit the whole response,
 *     partition_max_bytes limits each partition. The first partition with records returns at least
 *     one whole batch, however large.
 *   - After MISSES_MAX partitions whose next batch did not fit into the rest of the response, no
 *     more are tried, if min_bytes are read. Otherwise a fetch would read from every partition.
 *   - Records that are not in memory are read from disk ("cold reads"), several at a time. Each
 *     cold read reserves the bytes that it may return until it is done. If nothing was read in the
 *     end, the partitions that had no room within the limits are tried again.
 *   - Bytes that are reserved or read count as response memory until the response is sent. A batch
 *     of more than BATCH_READ_MAX bytes is read only when the response memory has room for all of
 *     it.
 *   - When response memory is nearly used up, clients that read their responses still get small
 *     batches. Other clients wait for memory, and get a response without records at the deadline.
 *
 * read_committed: the response lists the aborted transactions of its records (producer id and first
 * offset), and the client drops their batches.
 *
 * Sessions (KIP-227, fetch_session.h): a full fetch names all partitions and may create a session;
 * an incremental fetch names only changes to the partitions of its session. The fetch copies the
 * list of partitions at the start, so it can continue if its session is evicted while it waits. The
 * response then has all rows and session id 0.
 *
 * Access: each round checks the right to read the topics, so a client whose right is withdrawn gets
 * no more records, also in a session. A follower needs a right on the cluster.
 *
 * The client's rack is ignored, since a partition has only one replica.
 *
 * A function that returns false or NULL because "the request has failed" has called request_fail.
 * Its caller must return immediately.
 */
#include <errno.h>
#include <string.h>

#include "broker/quotas/quotas.h"
#include "broker/records/delayed_fetch.h"
#include "broker/records/fetch_session.h"
#include "broker/records/partition.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/connection.h"
#include "broker/request/memory.h"
#include "broker/request/response.h"
#include "protocol/kafka/batch.h"
#include "protocol/kafka/messages.h"
#include "storage/segment/file_range.h"

/* Size in bytes. If the first batch of a response is at most this large, it is returned even if it
 * exceeds the limits of the fetch. A larger first batch is read only when the response memory has
 * room for it. */
enum { BATCH_READ_MAX = 4 << 20 };
enum { MISSES_MAX = 16 };

enum part_state {
    PART_UNREAD,    /* not read yet, or there are no records to read */
    PART_READING,   /* a read from disk is running */
    PART_READ,      /* `buffer` has the records */
    PART_SKIPPED,   /* not read, because the limits left no room for its records */
    PART_OVERSIZED, /* its first batch is larger than BATCH_READ_MAX, and is read next */
};

/* One partition of the fetch. */
struct fetch_part {
    struct fetch *fetch;
    const struct fetch_request_partition *asked;
    struct fetch_response_partition_data *row;
    struct log *log;      /* NULL: the row has an error or a diverging epoch */
    struct uuid topic_id; /* id of the log's topic */
    enum part_state state;
    bool begins_topic; /* the first partition of a topic in the request */
    /* Size of the first batch in bytes, if the part was PART_OVERSIZED in this round; else 0. */
    size_t oversized_bytes;
    struct log_read read;
    struct buffer *buffer;
};

enum fetch_kind { FETCH_SESSIONLESS, FETCH_FULL, FETCH_INCREMENTAL };

struct fetch {
    struct request *request;
    enum fetch_kind kind;
    int32_t session_epoch; /* epoch of the session when an incremental fetch began */
    int64_t deadline_ns;
    struct fetch_partition *partitions; /* requested partitions, one for each element of `parts` */
    /* Rows of the response, one for each element of `parts`. fetch_gather_rows removes rows that
     * are not sent. */
    struct fetch_response_partition_data *rows;
    struct fetch_part *parts;
    size_t part_count;

    /* the current round */
    size_t next;                   /* index of the next part to read */
    size_t limit, total, reserved; /* bytes: maximum, read, reserved for reads from disk */
    size_t reading;                /* number of running reads from disk */
    size_t misses;                 /* reads whose batch did not fit into the rest of the limit */
    uint64_t deletion_lsn;         /* storage_deletion_lsn when the round began */
    bool has_batch;                /* a finished or running read returns at least one batch */
    bool respond_now;              /* a row has an error or a diverging epoch */
    bool short_of_memory;          /* response memory was too low to read as much as allowed */
    struct delayed_fetch delayed;  /* the wait for new records, or for memory */
    struct delayed_fetch_log *delayed_logs;
    struct response_waiter memory_waiter;
};

static void fetch_read(struct fetch *fetch);

/* The data of an empty records field. It must not be NULL, because that would be sent as null. */
static const uint8_t no_records[1];

/* ---- CHECK --------------------------------------------------------------------------------- */

static void fetch_fail_row(struct fetch_part *part, int16_t code)
{
    struct fetch_response_partition_data *row = part->row;
    row->error_code = code;
    row->high_watermark = row->last_stable_offset = row->log_start_offset = -1;
    row->aborted_transactions_count = -1;
    part->fetch->respond_now = true;
    part->log = NULL;
}

/* Sets an error in the row of a partition that does not exist. As in Kafka, the row then has an
 * empty list of aborted transactions, not null. */
static void fetch_fail_missing(struct fetch_part *part, int16_t code)
{
    fetch_fail_row(part, code);
    part->row->aborted_transactions_count = 0;
}

/* Returns whether the log diverges from the records that the client has already fetched. It
 * diverges if it lacks the client's last epoch, or if that epoch ends before the fetch offset. In
 * that case the row gets the diverging epoch or an error. Requests below version 12 have no last
 * epoch and never diverge. */
static bool fetch_diverges(struct fetch_part *part, const struct log *log)
{
    int32_t asked = part->asked->last_fetched_epoch, epoch;
    int64_t end;
    if (asked < 0)
        return false;
    log_epoch_end(log, asked, &epoch, &end);
    if (epoch < 0 || end < 0) {
        fetch_fail_row(part, KAFKA_ERROR_OFFSET_OUT_OF_RANGE);
        return true;
    }
    if (epoch >= asked && end >= part->asked->fetch_offset)
        return false;
    part->row->diverging_epoch.epoch = epoch;
    part->row->diverging_epoch.end_offset = end;
    part->fetch->respond_now = true;
    return true;
}

static void fetch_set_leader(struct fetch_part *part, const struct log *log)
{
    if (part->fetch->request->version < 16)
        return;
    part->row->current_leader.leader_id = part->fetch->request->broker->config->node_id;
    part->row->current_leader.leader_epoch = log->leader_epoch;
}

/* Returns the id of the broker that sent the request as a follower, or -1 for a consumer. */
static int32_t fetch_replica_id(const struct request *request)
{
    const struct fetch_request *body = request->body;
    return request->version < 15 ? body->replica_id : body->replica_state.replica_id;
}

static void fetch_check_log(struct fetch_part *part, struct log *log)
{
    const struct fetch_request *body = part->fetch->request->body;
    struct fetch_response_partition_data *row = part->row;
    int32_t epoch = part->asked->current_leader_epoch;
    int16_t code = epoch < 0 ? KAFKA_ERROR_NONE : partition_check_epoch(log, epoch);
    if (code) {
        fetch_fail_row(part, code);
        if (code == KAFKA_ERROR_FENCED_LEADER_EPOCH)
            fetch_set_leader(part, log);
        return;
    }
    /* Refuse a request of a follower: the cluster has only one broker, so there are no
     * followers. */
    if (fetch_replica_id(part->fetch->request) >= 0) {
        fetch_fail_row(part, KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER);
        fetch_set_leader(part, log);
        return;
    }
    row->high_watermark = log->high_watermark;
    row->last_stable_offset = log->last_stable_offset;
    row->log_start_offset = log->start_offset;
    if (body->isolation_level == ISOLATION_READ_COMMITTED)
        row->aborted_transactions_count = 0; /* an empty list; fetch_fill_aborted fills it */
    if (fetch_diverges(part, log))
        return;
    if (part->asked->fetch_offset < log->start_offset ||
        part->asked->fetch_offset > log->end_offset) {
        fetch_fail_row(part, KAFKA_ERROR_OFFSET_OUT_OF_RANGE);
        return;
    }
    part->log = log;
    part->topic_id = log->topic->id;
}

static bool fetch_same_topic(const struct fetch_partition *a, const struct fetch_partition *b)
{
    return uuid_equal(a->topic_id, b->topic_id) && bytes_equal(a->topic, b->topic);
}

/* Returns whether the client may read the topic of a partition. `topic` is NULL if the topic does
 * not exist. An unknown topic id needs no permission, because the response then contains no
 * name. */
static bool fetch_may_read(const struct request *request, const struct fetch_partition *partition,
    const struct topic *topic)
{
    if (fetch_replica_id(request) >= 0)
        return request_may_on_cluster(request, OPERATION_CLUSTER_ACTION);
    if (!topic && !partition->topic.data)
        return true;
    return request_may(
        request, OPERATION_READ, ACCESS_TOPIC, topic ? bytes_text(topic->name) : partition->topic);
}

static void fetch_check_part(struct fetch_part *part, struct topic *topic, bool may_read)
{
    bool by_id = part->fetch->request->version >= 13;
    struct log *log = topic ? topic_log(topic, part->asked->partition) : NULL;
    part->row->partition_index = part->asked->partition;
    part->log = NULL;
    part->state = PART_UNREAD;
    part->oversized_bytes = 0;
    if (!may_read)
        fetch_fail_missing(part, KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    else if (log)
        fetch_check_log(part, log);
    else if (!topic && by_id)
        fetch_fail_missing(part, KAFKA_ERROR_UNKNOWN_TOPIC_ID);
    else
        fetch_fail_missing(part, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
}

static void fetch_clear_rows(struct fetch *fetch)
{
    struct fetch_response_partition_data empty = { 0 };
    struct_defaults(&fetch_response_partition_data_table, &empty);
    empty.aborted_transactions_count = -1;
    empty.records = (struct records){ .data = no_records };
    for (size_t i = 0; i < fetch->part_count; i++)
        fetch->rows[i] = empty;
}

static void fetch_start_round(struct fetch *fetch)
{
    const struct fetch_request *body = fetch->request->body;
    const struct broker_config *config = fetch->request->broker->config;
    int64_t limit = config->fetch_max_bytes < config->responses_bytes_max
                        ? config->fetch_max_bytes
                        : config->responses_bytes_max;
    int64_t quota_limit = quotas_fetch_max(fetch->request);
    struct topic *topic = NULL;
    bool may_read = true;
    if (limit > body->max_bytes)
        limit = body->max_bytes > 0 ? body->max_bytes : 0;
    if (limit > quota_limit)
        limit = quota_limit;
    fetch->limit = (size_t)limit;
    fetch->total = fetch->reserved = fetch->next = fetch->misses = 0;
    fetch->has_batch = fetch->respond_now = fetch->short_of_memory = false;
    fetch->memory_waiter.size = 0;
    fetch->deletion_lsn = storage_deletion_lsn(fetch->request->broker->storage);
    fetch_clear_rows(fetch);
    for (size_t i = 0; i < fetch->part_count; i++) {
        const struct fetch_partition *partition = &fetch->partitions[i];
        if (i == 0 || !fetch_same_topic(partition, partition - 1)) {
            topic = response_topic(fetch->request, partition->topic, &partition->topic_id);
            may_read = fetch_may_read(fetch->request, partition, topic);
        }
        fetch_check_part(&fetch->parts[i], topic, may_read);
    }
    fetch_read(fetch);
}

/* ---- the response -------------------------------------------------------------------------- */

static int64_t fetch_now_ms(const struct fetch *fetch)
{
    return clock_monotonic_ns(fetch->request->broker->platform->clock) / CLOCK_NS_PER_MS;
}

/* Creates a session for the partitions of a full fetch, if the cache has room. */
static void fetch_create_session(struct fetch *fetch)
{
    struct fetch_response *response = fetch->request->response;
    struct fetch_sessions *sessions = fetch->request->broker->fetch_sessions;
    struct fetch_session *session = fetch_session_create(
        sessions, fetch->request->version >= 13, fetch->part_count, fetch_now_ms(fetch));
    for (size_t i = 0; session && i < fetch->part_count; i++) {
        struct fetch_session_partition *part =
            fetch_session_add(sessions, session, &fetch->partitions[i]);
        if (part) {
            fetch_session_note_sent(part, &fetch->rows[i]);
        } else {
            fetch_session_remove(sessions, session);
            session = NULL;
        }
    }
    response->session_id = session ? session->id : FETCH_SESSION_NONE;
}

/* Clears `include` for the rows that have not changed since the last fetch of the session. Returns
 * false and sets an error in the response if another request has used the session while this one
 * waited. */
static bool fetch_select_rows(struct fetch *fetch, bool *include)
{
    const struct fetch_request *body = fetch->request->body;
    struct fetch_response *response = fetch->request->response;
    struct fetch_session *session =
        fetch_session_find(fetch->request->broker->fetch_sessions, body->session_id);
    if (!session)
        return true; /* the session was evicted: send all rows and session id 0 */
    response->session_id = session->id;
    if (session->epoch != fetch->session_epoch) {
        response->error_code = KAFKA_ERROR_INVALID_FETCH_SESSION_EPOCH;
        return false;
    }
    struct list *cursor = session->parts.next;
    for (size_t i = 0; i < fetch->part_count; i++) {
        struct fetch_session_partition *part =
            fetch_session_next_partition(session, &cursor, &fetch->partitions[i]);
        include[i] = part && fetch_session_include_row(session, part, &fetch->rows[i]);
    }
    return true;
}

/* Returns whether the row of part `index` begins a new topic in the response. `last` is the
 * partition of the previous row, or NULL. */
static bool fetch_begins_topic(
    const struct fetch *fetch, size_t index, const struct fetch_partition *last)
{
    if (fetch->kind != FETCH_INCREMENTAL)
        return fetch->parts[index].begins_topic; /* as in the request, which may repeat a topic */
    return !last || !fetch_same_topic(last, &fetch->partitions[index]);
}

/* Groups the included rows by topic. Returns false if the request has failed. */
static bool fetch_gather_rows(struct fetch *fetch, const bool *include)
{
    struct fetch_response *response = fetch->request->response;
    struct fetch_response_fetchable_topic_response *topic = NULL;
    const struct fetch_partition *last = NULL;
    int32_t topic_count = 0;
    size_t row_count = 0;
    for (size_t i = 0; i < fetch->part_count; i++) {
        if (!include[i])
            continue;
        topic_count += fetch_begins_topic(fetch, i, last);
        last = &fetch->partitions[i];
    }
    response->responses =
        response_array(fetch->request, &fetch_response_fetchable_topic_response_table, topic_count);
    if (!response->responses)
        return false;
    last = NULL;
    for (size_t i = 0; i < fetch->part_count; i++) {
        if (!include[i])
            continue;
        if (!topic || fetch_begins_topic(fetch, i, last)) {
            topic = &response->responses[response->responses_count++];
            topic->topic = fetch->partitions[i].topic;
            topic->topic_id = fetch->partitions[i].topic_id;
            topic->partitions = &fetch->rows[row_count];
        }
        last = &fetch->partitions[i];
        fetch->rows[row_count++] = fetch->rows[i];
        topic->partitions_count++;
    }
    return true;
}

/* Puts the rows to send into the response, and creates or updates the session. Returns false if the
 * request has failed. */
static bool fetch_build_response(struct fetch *fetch)
{
    bool *include = request_alloc(fetch->request, fetch->part_count);
    if (!include)
        return false;
    memset(include, true, fetch->part_count);
    if (fetch->kind == FETCH_FULL)
        fetch_create_session(fetch);
    if (fetch->kind == FETCH_INCREMENTAL && !fetch_select_rows(fetch, include))
        return true;
    return fetch_gather_rows(fetch, include);
}

/* Adds the leader's address to the response if a row names the leader (version 16 and up). */
static void fetch_add_endpoint(struct fetch *fetch)
{
    struct request *request = fetch->request;
    struct fetch_response *response = request->response;
    bool any = false;
    for (size_t i = 0; i < fetch->part_count; i++)
        any |= fetch->parts[i].row->current_leader.leader_id >= 0;
    if (!any || fetch_replica_id(request) >= 0)
        return;
    response->node_endpoints = response_array(request, &fetch_response_node_endpoint_table, 1);
    if (!response->node_endpoints)
        return;
    response->node_endpoints_count = 1;
    response->node_endpoints->node_id = request->broker->config->node_id;
    response->node_endpoints->host = request_advertised_host(request);
    response->node_endpoints->port = request_advertised_port(request);
    if (request->broker->config->rack)
        response->node_endpoints->rack = bytes_text(request->broker->config->rack);
}

struct aborted_rows {
    struct fetch_response_aborted_transaction *rows; /* NULL: only count the transactions */
    int32_t count;
};

static bool fetch_add_aborted(void *context, const struct aborted_transaction *aborted)
{
    struct aborted_rows *rows = context;
    if (rows->rows)
        rows->rows[rows->count] =
            (struct fetch_response_aborted_transaction){ .producer_id = aborted->producer_id,
                .first_offset = aborted->first_offset };
    rows->count++;
    return true;
}

/* Returns the offset after the last record of a buffer of whole batches. */
static int64_t fetch_buffer_end(struct buffer *buffer)
{
    const struct file_range *range = file_range_of(buffer);
    int64_t end = 0;
    if (range)
        return range->end_offset;
    (void)batch_run_end(bytes_of(buffer->data, buffer->len), &end);
    return end;
}

/* Lists the aborted transactions of the records that were read. If the log start offset has risen
 * above the fetch offset since the read, the list would be incomplete. The row then gets no
 * records. Returns false if the request has failed. */
static bool fetch_fill_aborted(struct fetch_part *part)
{
    struct request *request = part->fetch->request;
    struct fetch_response_partition_data *row = part->row;
    struct aborted_rows rows = { 0 };
    int64_t from = part->asked->fetch_offset;
    if (!part->buffer)
        return true;
    if (!part->log || part->log->start_offset > from) {
        row->records = (struct records){ .data = no_records };
        return true;
    }
    int64_t end = fetch_buffer_end(part->buffer);
    log_each_aborted(part->log, from, end, fetch_add_aborted, &rows);
    if (rows.count == 0)
        return true;
    rows.rows = response_array(request, &fetch_response_aborted_transaction_table, rows.count);
    if (!rows.rows)
        return false;
    rows.count = 0;
    log_each_aborted(part->log, from, end, fetch_add_aborted, &rows);
    row->aborted_transactions = rows.rows;
    row->aborted_transactions_count = rows.count;
    return true;
}

static void fetch_count(struct fetch *fetch)
{
    struct broker *broker = fetch->request->broker;
    for (size_t i = 0; i < fetch->part_count; i++) {
        const struct fetch_part *part = &fetch->parts[i];
        traffic_count_error(&broker->traffic, part->row->error_code);
        if (part->row->records.len > 0)
            traffic_topic(broker, &part->topic_id)->bytes_out += part->row->records.len;
    }
}

static void fetch_release_buffers(struct fetch *fetch)
{
    for (size_t i = 0; i < fetch->part_count; i++) {
        struct buffer *buffer = fetch->parts[i].buffer;
        if (buffer)
            broker_records_give(fetch->request->broker, buffer->capacity);
        buffer_unref(buffer);
        fetch->parts[i].buffer = NULL;
    }
}

/* Ends the fetch without records, because the client is over a quota. The session does not change,
 * so that the next response has the rows that are left out here. */
static void fetch_finish_throttled(struct fetch *fetch)
{
    const struct fetch_request *body = fetch->request->body;
    struct fetch_response *response = fetch->request->response;
    const struct fetch_session *session =
        fetch->kind == FETCH_INCREMENTAL
            ? fetch_session_find(fetch->request->broker->fetch_sessions, body->session_id)
            : NULL;
    fetch_release_buffers(fetch);
    if (session && session->epoch != fetch->session_epoch)
        response->error_code = KAFKA_ERROR_INVALID_FETCH_SESSION_EPOCH;
    response->session_id = session ? session->id : FETCH_SESSION_NONE;
    request_finish(fetch->request);
}

static void fetch_finish(struct fetch *fetch)
{
    const struct fetch_request *body = fetch->request->body;
    if (!quotas_allow_fetch(fetch->request, fetch->total)) {
        fetch_finish_throttled(fetch);
        return;
    }
    if (body->isolation_level == ISOLATION_READ_COMMITTED) {
        for (size_t i = 0; i < fetch->part_count; i++)
            if (!fetch_fill_aborted(&fetch->parts[i]))
                return;
    }
    fetch_add_endpoint(fetch);
    fetch_count(fetch);
    for (size_t i = 0; i < fetch->part_count; i++) {
        struct buffer *buffer = fetch->parts[i].buffer;
        fetch->parts[i].buffer = NULL;
        if (!buffer)
            continue;
        broker_records_give(fetch->request->broker, buffer->capacity);
        request_hold(fetch->request, buffer);
    }
    if (fetch_build_response(fetch))
        request_finish(fetch->request);
}

/* ---- DECIDE and WAIT ----------------------------------------------------------------------- */

static void fetch_delay_complete(struct delayed_fetch *delayed)
{
    struct fetch *fetch = container_of(delayed, struct fetch, delayed);
    list_remove(&fetch->memory_waiter.link);
    fetch_start_round(fetch);
}

static void fetch_memory_available(struct response_waiter *waiter)
{
    struct fetch *fetch = container_of(waiter, struct fetch, memory_waiter);
    delayed_fetch_cancel(&fetch->delayed);
    fetch_start_round(fetch);
}

/* Waits for response memory, or for the deadline. */
static void fetch_wait_for_memory(struct fetch *fetch)
{
    struct broker *broker = fetch->request->broker;
    delayed_fetch_init(&fetch->delayed, broker->platform->timers, NULL, 0, fetch_delay_complete);
    delayed_fetch_start(&fetch->delayed, 0, fetch->deadline_ns);
    broker_response_wait(broker, &fetch->memory_waiter);
}

static uint64_t fetch_wanted_bytes(const struct fetch *fetch)
{
    const struct fetch_request *body = fetch->request->body;
    uint64_t wanted = body->min_bytes > 0 ? (uint64_t)body->min_bytes : 0;
    /* Do not wait for more bytes than the response may have. Even with limit 0 the response may
     * have one batch, so then wait for one byte. */
    uint64_t possible = fetch->limit > 0 ? fetch->limit : 1;
    return wanted < possible ? wanted : possible;
}

/* Waits for new records, or for the deadline. */
static void fetch_wait_for_records(struct fetch *fetch)
{
    struct request *request = fetch->request;
    const struct fetch_request *body = request->body;
    if (!fetch->delayed_logs)
        fetch->delayed_logs =
            request_alloc(request, fetch->part_count * sizeof(*fetch->delayed_logs));
    if (!fetch->delayed_logs)
        return;
    uint64_t missing = fetch_wanted_bytes(fetch) - fetch->total;
    fetch_release_buffers(fetch);
    delayed_fetch_init(&fetch->delayed, request->broker->platform->timers, fetch->delayed_logs,
        body->isolation_level, fetch_delay_complete);
    for (size_t i = 0; i < fetch->part_count; i++)
        if (fetch->parts[i].log)
            delayed_fetch_add(
                &fetch->delayed, fetch->parts[i].log, fetch->parts[i].asked->fetch_offset);
    delayed_fetch_start(&fetch->delayed, missing, fetch->deadline_ns);
}

/* If no bytes were read, goes back to the first partition that was skipped because of the limits.
 * This partition may now return one batch that exceeds the limits. Returns false if bytes were read
 * or no partition was skipped. */
static bool fetch_retry_skipped(struct fetch *fetch)
{
    if (fetch->total > 0)
        return false;
    for (size_t i = 0; i < fetch->part_count; i++) {
        if (fetch->parts[i].state != PART_SKIPPED || !fetch->parts[i].log)
            continue;
        fetch->next = i;
        fetch->has_batch = false;
        return true;
    }
    return false;
}

static void fetch_decide(struct fetch *fetch)
{
    struct broker *broker = fetch->request->broker;
    if (!fetch->short_of_memory && fetch_retry_skipped(fetch)) {
        fetch_read(fetch);
        return;
    }
    bool late = clock_monotonic_ns(broker->platform->clock) >= fetch->deadline_ns;
    if (fetch->respond_now || late || broker->stopping || fetch->part_count == 0 ||
        fetch->total >= fetch_wanted_bytes(fetch))
        fetch_finish(fetch);
    else if (fetch->short_of_memory && fetch->total == 0)
        fetch_wait_for_memory(fetch);
    else
        fetch_wait_for_records(fetch);
}

/* ---- READ ---------------------------------------------------------------------------------- */

/* Stores the result of part->read in the part and its row. */
static void fetch_store_read(struct fetch_part *part, int status)
{
    struct fetch *fetch = part->fetch;
    struct buffer *buffer = status ? NULL : part->read.buffer;
    part->state = PART_UNREAD;
    if (part->read.at_least_one && !buffer)
        fetch->has_batch = false;
    if (status == -EMSGSIZE) {
        part->oversized_bytes = part->read.one_size;
        part->state = PART_OVERSIZED;
    } else if (status) {
        fetch_fail_row(part, partition_read_error(status));
    } else if (buffer) {
        part->buffer = buffer;
        part->state = PART_READ;
        part->row->records = (struct records){ buffer->data, buffer->len, file_range_of(buffer) };
        fetch->total += buffer->len;
        broker_records_take(fetch->request->broker, buffer->capacity);
    } else if (!part->read.at_least_one) {
        part->state = PART_SKIPPED;
        fetch->misses += (int64_t)part->read.max_bytes < part->asked->partition_max_bytes;
    }
}

/* Sets part->log to NULL in each part whose topic was deleted during a read from disk. If the part
 * has already read records, its row keeps them. Otherwise the row gets an error. */
static void fetch_check_topics(struct fetch *fetch)
{
    struct request *request = fetch->request;
    if (storage_deletion_lsn(request->broker->storage) == fetch->deletion_lsn)
        return;
    for (size_t i = 0; i < fetch->part_count; i++) {
        struct fetch_part *part = &fetch->parts[i];
        if (!part->log || part->state == PART_READING)
            continue;
        if (response_topic(request, bytes_of(NULL, 0), &part->topic_id))
            continue;
        if (part->buffer)
            part->log = NULL;
        else
            fetch_fail_row(part, request->version >= 13 ? KAFKA_ERROR_UNKNOWN_TOPIC_ID
                                                        : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    }
}

static void fetch_read_done(struct log_read *read, int status)
{
    struct fetch_part *part = container_of(read, struct fetch_part, read);
    struct fetch *fetch = part->fetch;
    fetch->reading--;
    fetch->reserved -= read->max_bytes;
    broker_records_give(fetch->request->broker, read->max_bytes);
    fetch_store_read(part, status);
    size_t index = (size_t)(part - fetch->parts);
    if (part->state == PART_OVERSIZED && index < fetch->next)
        fetch->next = index;
    fetch_check_topics(fetch);
    fetch_read(fetch);
}

/* Starts part->read. If the records are in memory, stores the result immediately. If they must be
 * read from disk, reserves response memory until fetch_read_done is called. */
static void fetch_start_read(struct fetch_part *part)
{
    struct fetch *fetch = part->fetch;
    fetch->has_batch |= part->read.at_least_one;
    int error = log_read(fetch->request->broker->storage, &part->read);
    if (error != -EINPROGRESS) {
        fetch_store_read(part, error);
        return;
    }
    part->state = PART_READING;
    fetch->reading++;
    fetch->reserved += part->read.max_bytes;
    broker_records_take(fetch->request->broker, part->read.max_bytes);
}

/* Reads a first batch of more than BATCH_READ_MAX bytes, if the response memory has room. */
static void fetch_read_oversized(struct fetch_part *part, int64_t end)
{
    struct fetch *fetch = part->fetch;
    if (!broker_records_fit(fetch->request->broker, part->oversized_bytes)) {
        fetch->short_of_memory = true;
        fetch->memory_waiter.size = part->oversized_bytes;
        return;
    }
    part->read = (struct log_read){ .log = part->log,
        .offset = part->asked->fetch_offset,
        .end_offset = end,
        .max_bytes = part->oversized_bytes,
        .at_least_one = true,
        .done = fetch_read_done };
    fetch_start_read(part);
}

/* The limits of the next read, in bytes. */
struct budget_limits {
    size_t request;      /* bytes that the limit of the whole response still allows */
    size_t partition;    /* partition_max_bytes */
    size_t memory;       /* free response memory */
    size_t small_memory; /* free memory that is kept for small responses */
};

struct read_budget {
    bool can_read;
    bool short_of_memory;
    bool at_least_one; /* return one whole batch even if it exceeds max_bytes */
    size_t max_bytes;
};

/* Returns how many bytes the next read may return. `first` is true if this round has no batch yet
 * and no running read will return one. Such a read may exceed the byte limits by returning one
 * whole batch; only a lack of memory prevents it. */
static struct read_budget fetch_read_budget(const struct budget_limits *limits, bool first)
{
    struct read_budget budget = { .short_of_memory = first && limits->memory == 0 };
    size_t memory = budget.short_of_memory ? limits->small_memory : limits->memory;
    size_t room = limits->request < memory ? limits->request : memory;
    budget.can_read = first ? memory > 0 : room > 0;
    budget.at_least_one = first && !budget.short_of_memory;
    budget.max_bytes = limits->partition < room ? limits->partition : room;
    return budget;
}

static struct budget_limits fetch_budget_limits(const struct fetch_part *part)
{
    const struct fetch *fetch = part->fetch;
    struct broker *broker = fetch->request->broker;
    int32_t partition = part->asked->partition_max_bytes;
    size_t used = fetch->total + fetch->reserved;
    return (struct budget_limits){
        .request = used < fetch->limit ? fetch->limit - used : 0,
        .partition = partition > 0 ? (size_t)partition : 0,
        .memory = broker_response_room(broker),
        .small_memory =
            request_client_reads(fetch->request) ? broker_response_small_room(broker) : 0,
    };
}

/* Reads a partition if the limits allow it. Returns false if running reads from disk have reserved
 * all bytes that the limits allow. Then the caller must try again when one of these reads is
 * done. */
static bool fetch_read_part(struct fetch_part *part)
{
    struct fetch *fetch = part->fetch;
    const struct fetch_request *body = fetch->request->body;
    int64_t end = partition_visible_end(part->log, body->isolation_level);
    /* The offsets of the log may have risen since the row was filled. Update the row, so that its
     * offsets cover the records that are read now. */
    request_depends(fetch->request, part->log->topic->lsn);
    part->row->high_watermark = part->log->high_watermark;
    part->row->last_stable_offset = part->log->last_stable_offset;
    part->state = PART_UNREAD;
    if (part->asked->fetch_offset >= end)
        return true;
    if (part->oversized_bytes > 0 && !fetch->has_batch) {
        fetch_read_oversized(part, end);
        return true;
    }
    if (fetch->misses >= MISSES_MAX && fetch->total > 0 &&
        fetch->total >= fetch_wanted_bytes(fetch)) {
        part->state = PART_SKIPPED;
        return true;
    }
    struct budget_limits limits = fetch_budget_limits(part);
    struct read_budget budget = fetch_read_budget(&limits, !fetch->has_batch);
    fetch->short_of_memory |= budget.short_of_memory;
    if (!budget.can_read) {
        if (fetch->has_batch && fetch->reading > 0)
            return false;
        if (fetch->has_batch)
            part->state = PART_SKIPPED;
        return true;
    }
    part->read = (struct log_read){ .log = part->log,
        .offset = part->asked->fetch_offset,
        .end_offset = end,
        .max_bytes = budget.max_bytes,
        .at_least_one = budget.at_least_one,
        .one_max = BATCH_READ_MAX,
        .file_ranges = connection_file_ranges(fetch->request->connection),
        .prefetch = true,
        .done = fetch_read_done };
    fetch_start_read(part);
    return true;
}

static void fetch_read(struct fetch *fetch)
{
    while (fetch->next < fetch->part_count) {
        struct fetch_part *part = &fetch->parts[fetch->next];
        bool to_read = part->log && part->state != PART_READ && part->state != PART_READING;
        if (to_read && !fetch_read_part(part))
            return;
        if (!to_read || part->state != PART_OVERSIZED)
            fetch->next++;
    }
    if (fetch->reading == 0)
        fetch_decide(fetch);
}

/* ---- the request --------------------------------------------------------------------------- */

static void fetch_cancel(struct request *request)
{
    struct fetch *fetch = request->state;
    delayed_fetch_cancel(&fetch->delayed);
    for (size_t i = 0; i < fetch->part_count; i++)
        if (fetch->parts[i].state == PART_READING) {
            log_read_cancel(&fetch->parts[i].read);
            broker_records_give(request->broker, fetch->parts[i].read.max_bytes);
        }
    list_remove(&fetch->memory_waiter.link);
    fetch_release_buffers(fetch);
}

/* Creates a part and a row for each of fetch->partitions. Returns false if the request has
 * failed. */
static bool fetch_create_parts(struct fetch *fetch, size_t count)
{
    struct request *request = fetch->request;
    fetch->parts = request_alloc(request, count * sizeof(*fetch->parts));
    if (!fetch->parts)
        return false;
    fetch->rows = response_array(request, &fetch_response_partition_data_table, (int32_t)count);
    if (!fetch->rows)
        return false;
    for (size_t i = 0; i < count; i++)
        fetch->parts[i] = (struct fetch_part){
            .fetch = fetch, .asked = &fetch->partitions[i].asked, .row = &fetch->rows[i]
        };
    fetch->part_count = count;
    return true;
}

static struct fetch_partition fetch_partition_of(const struct request *request,
    const struct fetch_request_topic *topic, const struct fetch_request_partition *partition)
{
    bool by_id = request->version >= 13;
    return (struct fetch_partition){ .topic = by_id ? bytes_of(NULL, 0) : topic->topic,
        .topic_id = by_id ? topic->topic_id : (struct uuid){ { 0 } },
        .asked = *partition };
}

/* Creates a part for each partition that the request names. Returns false if the request has
 * failed. */
static bool fetch_use_request(struct fetch *fetch)
{
    struct request *request = fetch->request;
    const struct fetch_request *body = request->body;
    size_t count = 0, next = 0;
    for (int32_t t = 0; t < body->topics_count; t++)
        count += (size_t)body->topics[t].partitions_count;
    fetch->partitions = request_alloc(request, count * sizeof(*fetch->partitions));
    if (!fetch->partitions)
        return false;
    for (int32_t t = 0; t < body->topics_count; t++)
        for (int32_t p = 0; p < body->topics[t].partitions_count; p++)
            fetch->partitions[next++] =
                fetch_partition_of(request, &body->topics[t], &body->topics[t].partitions[p]);
    if (!fetch_create_parts(fetch, count))
        return false;
    for (int32_t t = 0, part = 0; t < body->topics_count; t++) {
        if (body->topics[t].partitions_count > 0)
            fetch->parts[part].begins_topic = true;
        part += body->topics[t].partitions_count;
    }
    return true;
}

/* Creates a part for each partition of the session. Copies the topic names, since the session may
 * be evicted. Returns false if the request has failed. */
static bool fetch_use_session(struct fetch *fetch, const struct fetch_session *session)
{
    struct request *request = fetch->request;
    size_t count = session->parts_by_key.count, next = 0;
    fetch->partitions = request_alloc(request, count * sizeof(*fetch->partitions));
    if (!fetch->partitions)
        return false;
    list_foreach (node, &session->parts) {
        struct fetch_partition *partition = &fetch->partitions[next++];
        *partition = list_entry(node, struct fetch_session_partition, link)->want;
        if (!partition->topic.data)
            continue;
        if (next > 1 && bytes_equal(partition->topic, partition[-1].topic)) {
            partition->topic = partition[-1].topic;
            continue;
        }
        const char *name = response_strdup(request, partition->topic);
        if (!name)
            return false;
        partition->topic = bytes_of(name, partition->topic.len);
    }
    return fetch_create_parts(fetch, count);
}

/* Updates the session: adds or changes the partitions in the request, and removes those in
 * ForgottenTopicsData. Returns false if the cache has no memory for the new partitions. */
static bool fetch_update_session(const struct request *request, struct fetch_session *session)
{
    const struct fetch_request *body = request->body;
    struct fetch_sessions *sessions = request->broker->fetch_sessions;
    for (int32_t t = 0; t < body->topics_count; t++) {
        for (int32_t p = 0; p < body->topics[t].partitions_count; p++) {
            struct fetch_partition partition =
                fetch_partition_of(request, &body->topics[t], &body->topics[t].partitions[p]);
            if (!fetch_session_add(sessions, session, &partition))
                return false;
        }
    }
    for (int32_t t = 0; t < body->forgotten_topics_data_count; t++) {
        const struct fetch_request_forgotten_topic *forgotten = &body->forgotten_topics_data[t];
        for (int32_t p = 0; p < forgotten->partitions_count; p++)
            fetch_session_forget(sessions, session, forgotten->topic, &forgotten->topic_id,
                forgotten->partitions[p]);
    }
    return true;
}

/* Finds the session of an incremental fetch and updates it. Returns a Kafka error code. */
static int16_t fetch_find_session(const struct request *request, struct fetch_session **ret_session)
{
    const struct fetch_request *body = request->body;
    struct fetch_sessions *sessions = request->broker->fetch_sessions;
    struct fetch_session *session = fetch_session_find(sessions, body->session_id);
    if (!session)
        return KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND;
    if (session->epoch != body->session_epoch)
        return KAFKA_ERROR_INVALID_FETCH_SESSION_EPOCH;
    if (session->by_id != (request->version >= 13))
        return KAFKA_ERROR_FETCH_SESSION_TOPIC_ID_ERROR;
    if (!fetch_update_session(request, session)) {
        fetch_session_remove(sessions, session);
        return KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND;
    }
    *ret_session = session;
    return KAFKA_ERROR_NONE;
}

/* Sets the kind of the fetch, updates or removes the client's session, and creates the parts.
 * Returns false if the request is finished or has failed. */
static bool fetch_plan(struct fetch *fetch)
{
    const struct fetch_request *body = fetch->request->body;
    struct fetch_response *response = fetch->request->response;
    struct fetch_sessions *sessions = fetch->request->broker->fetch_sessions;
    struct fetch_session *session = NULL;
    if (body->session_epoch == FETCH_SESSION_EPOCH_INITIAL ||
        body->session_epoch == FETCH_SESSION_EPOCH_FINAL) {
        if (body->session_id != FETCH_SESSION_NONE)
            session = fetch_session_find(sessions, body->session_id);
        if (session)
            fetch_session_remove(sessions, session);
        fetch->kind =
            body->session_epoch == FETCH_SESSION_EPOCH_INITIAL ? FETCH_FULL : FETCH_SESSIONLESS;
        return fetch_use_request(fetch);
    }
    response->error_code = fetch_find_session(fetch->request, &session);
    if (!session) {
        request_finish(fetch->request);
        return false;
    }
    if (!fetch_use_session(fetch, session))
        return false;
    if (session->parts_by_key.count == 0) { /* like Kafka, remove an empty session */
        fetch_session_remove(sessions, session);
        return true;
    }
    fetch_session_touch(sessions, session, fetch_now_ms(fetch));
    fetch->kind = FETCH_INCREMENTAL;
    fetch->session_epoch = session->epoch;
    return true;
}

void handle_fetch(struct request *request)
{
    const struct fetch_request *body = request->body;
    struct fetch *fetch = request_alloc(request, sizeof(*fetch));
    if (!fetch)
        return;
    request->arena.pool = request->broker->platform->buffers; /* for many partitions */
    fetch->request = request;
    fetch->memory_waiter.room = fetch_memory_available;
    list_init(&fetch->memory_waiter.link);
    if (!fetch_plan(fetch))
        return;
    int64_t wait_ms = body->max_wait_ms > 0 ? body->max_wait_ms : 0;
    fetch->deadline_ns =
        clock_monotonic_ns(request->broker->platform->clock) + wait_ms * CLOCK_NS_PER_MS;
    request->state = fetch;
    request->cancel = fetch_cancel;
    fetch_start_round(fetch);
}
