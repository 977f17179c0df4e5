/*
 * handle_delete_records.c - DeleteRecords, versions 0 to 2: raises the log start offset of
 * partitions, which deletes the records below it.
 *
 *   request ──▶ check each partition ──▶ commit one write batch ──▶ response when it is durable
 *
 * Offset -1 means the high watermark. An offset below the log start offset changes nothing. If a
 * partition is named more than once, the last offset counts. Topics with cleanup.policy=compact
 * (and not delete) are refused, since they would lose keys. If the write-ahead log is full, the
 * request waits for space, and then starts again with the checks.
 */
#include <errno.h>
#include <string.h>

#include "broker/persistence/commit.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

enum { OFFSET_ALL = -1 };

struct deletion {
    struct commit *commit; /* while it is being filled */
    int64_t *offsets;      /* the new log start offset of each partition in the response */
    struct log **logs;
    size_t row_count;
};

static void delete_records_fail_row(
    struct delete_records_response_partition_result *row, int16_t code)
{
    row->error_code = code;
    row->low_watermark = -1;
}

/* Checks the new log start offset of a partition. Returns the partition's log, or NULL after
 * setting an error in the response row. Replaces the offset -1 with the high watermark. */
static struct log *delete_records_check_row(struct request *request, struct bytes name,
    int64_t *offset, struct delete_records_response_partition_result *row)
{
    if (!request_may(request, OPERATION_DELETE, ACCESS_TOPIC, name)) {
        delete_records_fail_row(row, KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
        return NULL;
    }
    struct topic *topic = response_topic(request, name, NULL);
    struct log *log = topic ? topic_log(topic, row->partition_index) : NULL;
    if (!log) {
        delete_records_fail_row(row, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
        return NULL;
    }
    if (topic_name_is_internal(name)) {
        delete_records_fail_row(row, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
        return NULL;
    }
    if (topic->config.cleanup_policy == CLEANUP_COMPACT) {
        delete_records_fail_row(row, KAFKA_ERROR_POLICY_VIOLATION);
        return NULL;
    }
    if (*offset == OFFSET_ALL)
        *offset = log->high_watermark;
    if (*offset < 0 || *offset > log->high_watermark) {
        delete_records_fail_row(row, KAFKA_ERROR_OFFSET_OUT_OF_RANGE);
        return NULL;
    }
    row->error_code = 0;
    return log;
}

/* Calls `each` for every row of the response. `number` is the row's index in deletion->offsets. */
static void delete_records_each_row(struct request *request,
    void (*each)(struct request *request, size_t number, struct bytes name,
        struct delete_records_response_partition_result *row, int status),
    int status)
{
    struct delete_records_response *response = request->response;
    size_t number = 0;
    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++)
            each(request, number++, response->topics[t].name, &response->topics[t].partitions[p],
                status);
}

/* Checks the new log start offset of a partition and adds it to the write batch. */
static void delete_records_add_row(struct request *request, size_t number, struct bytes name,
    struct delete_records_response_partition_result *row, int status)
{
    struct deletion *deletion = request->state;
    int64_t offset = deletion->offsets[number];
    struct log *log = delete_records_check_row(request, name, &offset, row);
    deletion->logs[number] = log;
    if (!log || offset <= log->start_offset)
        return;
    status = write_batch_raise_start(&deletion->commit->writes, log, offset);
    if (status)
        delete_records_fail_row(row, request_error_of(status));
}

/* Sets the result of a row immediately after the write batch was committed, before another write
 * batch can change the log. */
static void delete_records_finish_row(struct request *request, size_t number, struct bytes name,
    struct delete_records_response_partition_result *row, int status)
{
    const struct deletion *deletion = request->state;
    if (row->error_code)
        return;
    if (status)
        delete_records_fail_row(
            row, status == -EMSGSIZE ? KAFKA_ERROR_POLICY_VIOLATION : request_error_of(status));
    else
        row->low_watermark = deletion->logs[number]->start_offset;
}

static void delete_records_attempt(struct request *request)
{
    struct deletion *deletion = request->state;
    struct commit *commit = deletion->commit = commit_create(request);
    delete_records_each_row(request, delete_records_add_row, 0);
    bool any = commit->writes.put_count > 0;
    int status = 0;
    if (any)
        status = commit_run(commit);
    else
        commit_drop(commit);
    if (status == -EAGAIN) {
        request_park(request, delete_records_attempt);
        return;
    }
    delete_records_each_row(request, delete_records_finish_row, status);
    if (!any || status)
        request_finish(request);
}

/* Builds a key from topic name and partition. delete_records_add_topic uses the key to detect
 * partitions that the request names twice. Returns false if the request has failed. */
static bool delete_records_row_key(
    struct request *request, struct bytes name, int32_t partition, struct bytes *ret_key)
{
    uint8_t *key = request_alloc(request, name.len + sizeof(partition));
    if (!key)
        return false;
    memcpy(key, &partition, sizeof(partition));
    if (name.len)
        memcpy(key + sizeof(partition), name.data, name.len);
    *ret_key = bytes_of(key, name.len + sizeof(partition));
    return true;
}

/* Adds one row to the response for each partition of topic `t`, unless an earlier row has the same
 * partition. Stores the requested offsets in deletion->offsets. Returns false if the request has
 * failed. */
static bool delete_records_add_topic(struct request *request, struct name_set *seen, int32_t t)
{
    const struct delete_records_request *body = request->body;
    struct delete_records_response *response = request->response;
    struct deletion *deletion = request->state;
    const struct delete_records_request_topic *asked = &body->topics[t];
    struct delete_records_response_topic_result *rows = &response->topics[t];
    rows->name = asked->name;
    rows->partitions = response_array(
        request, &delete_records_response_partition_result_table, asked->partitions_count);
    if (!rows->partitions)
        return false;
    for (int32_t p = 0; p < asked->partitions_count; p++) {
        struct bytes key;
        int32_t number;
        if (!delete_records_row_key(
                request, asked->name, asked->partitions[p].partition_index, &key))
            return false;
        if (name_set_add(seen, key, (int32_t)deletion->row_count, &number, NULL)) {
            number = (int32_t)deletion->row_count++;
            rows->partitions[rows->partitions_count++].partition_index =
                asked->partitions[p].partition_index;
        }
        deletion->offsets[number] = asked->partitions[p].offset;
    }
    return true;
}

void handle_delete_records(struct request *request)
{
    const struct delete_records_request *body = request->body;
    struct delete_records_response *response = request->response;
    struct deletion *deletion = request_alloc(request, sizeof(*deletion));
    struct name_set seen;
    size_t count = 0;
    for (int32_t t = 0; t < body->topics_count; t++)
        count += (size_t)body->topics[t].partitions_count;
    response->topics =
        response_array(request, &delete_records_response_topic_result_table, body->topics_count);
    if (!deletion || !response->topics)
        return;
    deletion->offsets = request_alloc(request, count * sizeof(*deletion->offsets));
    if (!deletion->offsets)
        return;
    deletion->logs = request_alloc(request, count * sizeof(struct log *));
    if (!deletion->logs)
        return;
    if (name_set_init(
            &seen, &request->arena, count, random_u64(request->broker->platform->random), false)) {
        request_fail(request, "the request names too many partitions");
        return;
    }
    request->state = deletion;
    response->topics_count = body->topics_count;
    for (int32_t t = 0; t < body->topics_count; t++)
        if (!delete_records_add_topic(request, &seen, t))
            return;
    delete_records_attempt(request);
}
