/*
 * handle_transaction_admin.c - DescribeTransactions (version 0), ListTransactions (0-2) and
 * WriteTxnMarkers (1-2), which administration tools use (KIP-664).
 *
 * DescribeTransactions and ListTransactions also return changes that are not durable yet. So their
 * responses wait until everything that was committed so far is durable.
 *
 * WriteTxnMarkers ends transactions that are still open in a log, but that the coordinator no
 * longer knows. It appends markers without changing the coordinator's state, as in Kafka. Each log
 * refuses a marker with an old producer epoch or an old coordinator epoch. The accepted markers of
 * a request are one write batch.
 */
#include <errno.h>
#include <regex.h>
#include <string.h>

#include "broker/persistence/commit.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/transactions/handle_transactions.h"
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "protocol/kafka/record.h"
#include "protocol/text/c_locale.h"

enum { PATTERN_LEN_MAX = 249 }; /* longest regular expression for transactional ids, in bytes */

/* Copies a text that may be freed before the response is sent. Returns false if the request has
 * failed. */
static bool text_copy(struct request *request, const char *text, struct bytes *ret)
{
    char *copy = response_strdup(request, bytes_text(text));
    *ret = copy ? bytes_text(copy) : (struct bytes){ 0 };
    return copy != NULL;
}

/* ---- DescribeTransactions ------------------------------------------------------------------ */

static const char *partition_topic_name(
    const struct request *request, const struct topic_partition *partition)
{
    if (uuid_zero(partition->topic_id))
        return "__consumer_offsets";
    const struct topic *topic = storage_topic_by_id(request->broker->storage, &partition->topic_id);
    return topic ? topic->name : NULL;
}

static bool same_topic_as_before(const struct transaction *transaction, size_t i)
{
    return i > 0 &&
           uuid_equal(transaction->partitions[i].topic_id, transaction->partitions[i - 1].topic_id);
}

/* Adds the partitions of topics that the client may describe to the row, grouped by topic. Returns
 * false if the request has failed. */
static bool describe_partitions(struct request *request, const struct transaction *transaction,
    struct describe_transactions_response_transaction_state *row)
{
    int32_t topics = 0;
    for (size_t i = 0; i < transaction->partition_count; i++)
        topics += !same_topic_as_before(transaction, i);
    row->topics = response_array(request, &describe_transactions_response_topic_data_table, topics);
    int32_t *partitions =
        request_alloc(request, transaction->partition_count * sizeof(*partitions) + 1);
    if (!row->topics || !partitions)
        return false;
    struct describe_transactions_response_topic_data *data = NULL;
    for (size_t i = 0; i < transaction->partition_count; i++) {
        const char *name = partition_topic_name(request, &transaction->partitions[i]);
        if (!name) /* the topic was deleted */
            continue;
        if (!request_may(request, OPERATION_DESCRIBE, ACCESS_TOPIC, bytes_text(name)))
            continue;
        if (!same_topic_as_before(transaction, i)) {
            data = &row->topics[row->topics_count++];
            data->partitions = partitions + i;
            if (!text_copy(request, name, &data->topic))
                return false;
        }
        CHECK(data);
        data->partitions[data->partitions_count++] = transaction->partitions[i].partition;
    }
    return true;
}

static bool describe_transaction(struct request *request, struct bytes id,
    struct describe_transactions_response_transaction_state *row)
{
    const struct transaction *transaction =
        transaction_coordinator_find(request->broker->transactions, id);
    row->transactional_id = id;
    if (!request_may(request, OPERATION_DESCRIBE, ACCESS_TRANSACTIONAL_ID, id)) {
        row->error_code = KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        return true;
    }
    if (id.len == 0 || !transaction) {
        row->error_code =
            id.len == 0 ? KAFKA_ERROR_INVALID_REQUEST : KAFKA_ERROR_TRANSACTIONAL_ID_NOT_FOUND;
        return true;
    }
    row->transaction_state = bytes_text(transaction_state_name(transaction->now.state));
    row->transaction_timeout_ms = transaction->now.timeout_ms;
    row->transaction_start_time_ms = transaction->now.start_ms;
    row->producer_id = transaction->now.producer_id;
    row->producer_epoch = transaction->now.epoch;
    return describe_partitions(request, transaction, row);
}

void handle_describe_transactions(struct request *request)
{
    const struct describe_transactions_request *body = request->body;
    struct describe_transactions_response *response = request->response;
    response->transaction_states = response_array(request,
        &describe_transactions_response_transaction_state_table, body->transactional_ids_count);
    if (!response->transaction_states)
        return;
    response->transaction_states_count = body->transactional_ids_count;
    for (int32_t i = 0; i < body->transactional_ids_count; i++)
        if (!describe_transaction(
                request, body->transactional_ids[i], &response->transaction_states[i]))
            return;
    request_depends(request, storage_appended_lsn(request->broker->storage));
    request_finish(request);
}

/* ---- ListTransactions ---------------------------------------------------------------------- */

struct filter {
    uint32_t states; /* one bit for each enum transaction_state; unused without state filters */
    const struct list_transactions_request *body;
    int64_t now_ms;
    bool by_pattern;
    regex_t pattern;
};

static int transaction_state_parse(struct bytes name)
{
    for (int state = 0; state < TRANSACTION_STATE_COUNT; state++)
        if (bytes_equal_text(name, transaction_state_name((enum transaction_state)state)))
            return state;
    return -1;
}

/* Parses the state filters of the request, and puts unknown names into the response. Returns false
 * if the request has failed. */
static bool filter_states(struct request *request, struct filter *filter)
{
    const struct list_transactions_request *body = request->body;
    struct list_transactions_response *response = request->response;
    response->unknown_state_filters = request_alloc(
        request, (size_t)body->state_filters_count * sizeof(*response->unknown_state_filters) + 1);
    if (!response->unknown_state_filters)
        return false;
    for (int32_t i = 0; i < body->state_filters_count; i++) {
        int state = transaction_state_parse(body->state_filters[i]);
        if (state < 0)
            response->unknown_state_filters[response->unknown_state_filters_count++] =
                body->state_filters[i];
        else
            filter->states |= 1U << state;
    }
    return true;
}

/* Compiles the pattern, which must match the whole id. Returns -EINVAL if the pattern is invalid or
 * not supported.
 *
 * Kafka uses RE2 syntax. Millrace uses POSIX extended syntax, which is equivalent for typical
 * patterns. Back references and counts in braces are refused, because with them even a short
 * pattern may take very much time and memory. */
static int filter_pattern(struct filter *filter, struct bytes text)
{
    if (!text.data || text.len == 0)
        return 0;
    if (text.len > PATTERN_LEN_MAX || memchr(text.data, '\0', text.len))
        return -EINVAL;
    if (memchr(text.data, '{', text.len))
        return -EINVAL;
    for (size_t i = 0; i + 1 < text.len; i++)
        if (text.data[i] == '\\' && text.data[i + 1] >= '0' && text.data[i + 1] <= '9')
            return -EINVAL;
    char *whole = mem_printf("^(%.*s)$", (int)text.len, (const char *)text.data);
    locale_t locale = c_locale_begin();
    int status = regcomp(&filter->pattern, whole, REG_EXTENDED | REG_NOSUB);
    c_locale_end(locale);
    mem_free(whole);
    filter->by_pattern = status == 0;
    return status ? -EINVAL : 0;
}

static bool filter_has_producer(const struct filter *filter, int64_t id)
{
    for (int32_t i = 0; i < filter->body->producer_id_filters_count; i++)
        if (filter->body->producer_id_filters[i] == id)
            return true;
    return filter->body->producer_id_filters_count <= 0;
}

static bool filter_takes(const struct filter *filter, const struct transaction *transaction)
{
    const struct transaction_fields *now = &transaction->now;
    if (filter->body->state_filters_count > 0 && !(filter->states & (1U << now->state)))
        return false;
    if (!filter_has_producer(filter, now->producer_id))
        return false;
    if (filter->body->duration_filter >= 0 &&
        filter->now_ms - now->start_ms <= filter->body->duration_filter)
        return false;
    if (!filter->by_pattern)
        return true;
    locale_t locale = c_locale_begin();
    bool matches = regexec(&filter->pattern, transaction->id, 0, NULL, 0) == 0;
    c_locale_end(locale);
    return matches;
}

/* Collects the rows of the response, because their number is not known in advance. */
struct listing {
    struct request *request;
    const struct filter *filter;
    struct list_transactions_response_transaction_state *rows;
    size_t capacity;
    int32_t count;
    bool failed; /* the request has failed and may be freed */
};

static void list_transaction(void *context, const struct transaction *transaction)
{
    struct listing *listing = context;
    if (listing->failed || !filter_takes(listing->filter, transaction))
        return;
    if (!request_may_quietly(listing->request, OPERATION_DESCRIBE, ACCESS_TRANSACTIONAL_ID,
            bytes_text(transaction->id)))
        return;
    mem_grow(listing->rows, &listing->capacity, (size_t)listing->count + 1);
    struct list_transactions_response_transaction_state *row = &listing->rows[listing->count++];
    struct_defaults(&list_transactions_response_transaction_state_table, row);
    row->producer_id = transaction->now.producer_id;
    row->transaction_state = bytes_text(transaction_state_name(transaction->now.state));
    listing->failed = !text_copy(listing->request, transaction->id, &row->transactional_id);
}

/* Adds a row for each transaction that passes the filter and that the client may describe. Returns
 * false if the request has failed. */
static bool list_all(struct request *request, const struct filter *filter)
{
    struct list_transactions_response *response = request->response;
    struct listing listing = { .request = request, .filter = filter };
    transaction_coordinator_each(request->broker->transactions, list_transaction, &listing);
    if (!listing.failed) {
        response->transaction_states = response_array(
            request, &list_transactions_response_transaction_state_table, listing.count);
        listing.failed = !response->transaction_states;
    }
    if (!listing.failed && listing.count > 0) {
        memcpy(response->transaction_states, listing.rows,
            (size_t)listing.count * sizeof(*listing.rows));
        response->transaction_states_count = listing.count;
    }
    mem_free(listing.rows);
    return !listing.failed;
}

void handle_list_transactions(struct request *request)
{
    const struct list_transactions_request *body = request->body;
    struct list_transactions_response *response = request->response;
    struct filter filter = { .body = body,
        .now_ms = clock_wall_ms(request->broker->platform->clock) };
    if (!filter_states(request, &filter))
        return;
    bool listed = true;
    if (filter_pattern(&filter, body->transactional_id_pattern))
        response->error_code = KAFKA_ERROR_INVALID_REGULAR_EXPRESSION;
    else
        listed = list_all(request, &filter);
    if (filter.by_pattern)
        regfree(&filter.pattern);
    if (!listed)
        return;
    request_depends(request, storage_appended_lsn(request->broker->storage));
    request_finish(request);
}

/* ---- WriteTxnMarkers ----------------------------------------------------------------------- */

/* Checks a marker as Kafka's ProducerAppendInfo does. With transaction version 2, the marker's
 * epoch must be higher than the producer's. An equal epoch is allowed only for a repeated marker,
 * when the transaction has already ended. Returns a Kafka error code. */
static int16_t marker_error(
    const struct log *log, const struct write_txn_markers_request_writable_txn_marker *marker)
{
    struct producer_state known;
    if (!log)
        return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    if (!log_accepts_appends(log))
        return KAFKA_ERROR_KAFKA_STORAGE_ERROR;
    if (!log_producer(log, marker->producer_id, &known))
        return KAFKA_ERROR_NONE;
    bool again = marker->producer_epoch == known.epoch && known.first_offset < 0;
    if (marker->producer_epoch < known.epoch ||
        (marker->transaction_version >= TRANSACTION_V2 && marker->producer_epoch == known.epoch &&
            !again))
        return KAFKA_ERROR_INVALID_PRODUCER_EPOCH;
    return marker->coordinator_epoch < known.coordinator_epoch
               ? KAFKA_ERROR_TRANSACTION_COORDINATOR_FENCED
               : KAFKA_ERROR_NONE;
}

/* Allocates the rows of one marker, which list its partitions. Returns false if the request has
 * failed. */
static bool marker_rows(struct request *request,
    const struct write_txn_markers_request_writable_txn_marker *marker,
    struct write_txn_markers_response_writable_txn_marker_result *result)
{
    result->producer_id = marker->producer_id;
    result->topics = response_array(request,
        &write_txn_markers_response_writable_txn_marker_topic_result_table, marker->topics_count);
    if (!result->topics)
        return false;
    result->topics_count = marker->topics_count;
    for (int32_t t = 0; t < marker->topics_count; t++) {
        const struct write_txn_markers_request_writable_txn_marker_topic *asked =
            &marker->topics[t];
        struct write_txn_markers_response_writable_txn_marker_topic_result *rows =
            &result->topics[t];
        rows->name = asked->name;
        rows->partitions = response_array(request,
            &write_txn_markers_response_writable_txn_marker_partition_result_table,
            asked->partition_indexes_count);
        if (!rows->partitions)
            return false;
        rows->partitions_count = asked->partition_indexes_count;
        for (int32_t p = 0; p < asked->partition_indexes_count; p++)
            rows->partitions[p].partition_index = asked->partition_indexes[p];
    }
    return true;
}

/* Fills the response rows of one marker, and appends the marker to each log that accepts it.
 * Returns false if the request has failed. */
static bool marker_fill(struct request *request, struct write_batch *writes, struct bytes batch,
    const struct write_txn_markers_request_writable_txn_marker *marker,
    struct write_txn_markers_response_writable_txn_marker_result *result)
{
    if (!marker_rows(request, marker, result))
        return false;
    for (int32_t t = 0; t < marker->topics_count; t++) {
        struct write_txn_markers_response_writable_txn_marker_topic_result *rows =
            &result->topics[t];
        const struct topic *topic = response_topic(request, rows->name, NULL);
        for (int32_t p = 0; p < rows->partitions_count; p++) {
            struct log *log = topic ? topic_log(topic, rows->partitions[p].partition_index) : NULL;
            rows->partitions[p].error_code = marker_error(log, marker);
            if (!rows->partitions[p].error_code)
                write_batch_append(writes, log, batch);
        }
    }
    return true;
}

/* Sets the error `code` in every row that has no error yet. Used when no marker was written. */
static void markers_fail(struct write_txn_markers_response *response, int16_t code)
{
    for (int32_t m = 0; m < response->markers_count; m++) {
        struct write_txn_markers_response_writable_txn_marker_result *result =
            &response->markers[m];
        for (int32_t t = 0; t < result->topics_count; t++)
            for (int32_t p = 0; p < result->topics[t].partitions_count; p++)
                if (!result->topics[t].partitions[p].error_code)
                    result->topics[t].partitions[p].error_code = code;
    }
}

/* Fills the response with the same error for every partition. Returns false if the request has
 * failed. */
static bool markers_refuse(struct request *request, int16_t code)
{
    const struct write_txn_markers_request *body = request->body;
    struct write_txn_markers_response *response = request->response;
    response->markers_count = body->markers_count;
    for (int32_t m = 0; m < body->markers_count; m++)
        if (!marker_rows(request, &body->markers[m], &response->markers[m]))
            return false;
    markers_fail(response, code);
    return true;
}

/* Adds the accepted markers to the write batch, and fills the response. `batches` has an element
 * for the bytes of each marker. Returns false if the request has failed. */
static bool markers_fill(struct request *request, struct write_batch *writes, struct out *batches)
{
    const struct write_txn_markers_request *body = request->body;
    struct write_txn_markers_response *response = request->response;
    int64_t now_ms = clock_wall_ms(request->broker->platform->clock);
    response->markers_count = body->markers_count;
    for (int32_t m = 0; m < body->markers_count; m++) {
        const struct write_txn_markers_request_writable_txn_marker *marker = &body->markers[m];
        struct batch_options options = batch_options_plain(CODEC_NONE);
        options.producer_id = marker->producer_id;
        options.producer_epoch = marker->producer_epoch;
        control_build(
            &batches[m], &options, marker->transaction_result, marker->coordinator_epoch, now_ms);
        if (!marker_fill(request, writes, bytes_of(batches[m].data, batches[m].len), marker,
                &response->markers[m]))
            return false;
    }
    return true;
}

static void markers_run(struct request *request, struct commit *commit)
{
    int status = commit_run_or_park(commit, handle_write_txn_markers);
    if (status >= 0)
        return;
    markers_fail(request->response, request_error_of(status));
    request_finish(request);
}

void handle_write_txn_markers(struct request *request)
{
    const struct write_txn_markers_request *body = request->body;
    struct write_txn_markers_response *response = request->response;
    response->markers = response_array(
        request, &write_txn_markers_response_writable_txn_marker_result_table, body->markers_count);
    if (!response->markers)
        return;
    if (!request_may_on_cluster_quietly(request, OPERATION_ALTER) &&
        !request_may_on_cluster(request, OPERATION_CLUSTER_ACTION)) {
        if (markers_refuse(request, KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED))
            request_finish(request);
        return;
    }
    int32_t count = body->markers_count; /* the request may be freed before this function ends */
    struct out *batches = mem_zalloc((size_t)count + 1, sizeof(*batches));
    struct commit *commit = commit_create(request);
    bool filled = markers_fill(request, &commit->writes, batches);
    if (filled)
        markers_run(request, commit);
    else
        commit_drop(commit);
    for (int32_t m = 0; m < count; m++)
        out_done(&batches[m]);
    mem_free(batches);
}
