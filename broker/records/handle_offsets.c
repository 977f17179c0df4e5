/*
 * handle_offsets.c - ListOffsets, versions 1 to 11, and OffsetForLeaderEpoch, versions 2 to 4: find
 * offsets by timestamp or by leader epoch.
 *
 * ListOffsets takes a timestamp, or one of these special values:
 *
 *     -1  latest: the high watermark; for read_committed, the last stable offset
 *     -2  earliest: the log start offset
 *     -3  the record with the greatest timestamp (version 7 and up)
 *     -4  earliest local (8 and up): the same as earliest, since Millrace has no remote storage
 *     -5  latest tiered (9 and up): always offset -1
 *     -6  earliest pending upload (11 and up): always offset -1
 *
 * Other negative values get UNSUPPORTED_VERSION, and so does a special value that the request's
 * version does not have yet.
 *
 * For a timestamp, the response names the first record with this or a later timestamp that the
 * consumer may read. Such a lookup decompresses batches and may read from disk. So a request looks
 * up its partitions in order, at most LOOKUPS_MAX at a time, and finishes after the last lookup.
 *
 * OffsetForLeaderEpoch (KIP-320) returns the end offset of a leader epoch. With it, consumers
 * detect that a log was truncated.
 */
#include <errno.h>

#include "broker/records/partition.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/messages.h"

enum {
    LOOKUPS_MAX = 8, /* lookups that run at the same time for one request */

    AT_LATEST = -1,
    AT_EARLIEST = -2,
    AT_MAX_TIMESTAMP = -3,
    AT_EARLIEST_LOCAL = -4,
    AT_LATEST_TIERED = -5,
    AT_EARLIEST_PENDING_UPLOAD = -6,
};

/* The first version of ListOffsets that has each special timestamp. The index is -1 - timestamp. */
static const int16_t first_versions[] = { 1, 1, 7, 8, 9, 11 };

struct list_offsets {
    struct request *request;
    struct list lookups; /* struct lookup: the lookups that are running */
    int32_t under_way;
    int32_t topic, partition; /* indexes of the next partition to look up */
};

struct lookup {
    struct log_find_time find;
    struct list link; /* in progress->lookups */
    struct list_offsets *progress;
    struct list_offsets_response_partition_response *row;
    int64_t visible_end; /* the client may read records below this offset */
};

static void list_offsets_continue(struct list_offsets *progress);

static void list_offsets_set_row(struct lookup *lookup, int status)
{
    struct list_offsets_response_partition_response *row = lookup->row;
    row->error_code = request_error_of(status);
    /* If the record with the greatest timestamp is not visible to the client yet, Kafka returns no
     * record rather than an earlier one. */
    if (status || lookup->find.offset >= lookup->visible_end)
        return;
    row->timestamp = lookup->find.timestamp_ms;
    row->offset = lookup->find.offset;
    row->leader_epoch = lookup->find.offset < 0 ? -1 : lookup->find.leader_epoch;
}

static void list_offsets_lookup_done(struct log_find_time *find, int status)
{
    struct lookup *lookup = container_of(find, struct lookup, find);
    struct list_offsets *progress = lookup->progress;
    list_offsets_set_row(lookup, status);
    list_remove(&lookup->link);
    progress->under_way--;
    mem_free(lookup);
    list_offsets_continue(progress);
}

static void list_offsets_cancel(struct request *request)
{
    struct list_offsets *progress = request->state;
    list_foreach_safe (node, next, &progress->lookups) {
        struct lookup *lookup = list_entry(node, struct lookup, link);
        log_find_cancel(&lookup->find);
        list_remove(node);
        mem_free(lookup);
    }
}

static void list_offsets_start_lookup(struct list_offsets *progress, struct log *log,
    int64_t timestamp, struct list_offsets_response_partition_response *row)
{
    const struct list_offsets_request *body = progress->request->body;
    struct lookup *lookup = mem_zalloc(1, sizeof(*lookup));
    bool max = timestamp == AT_MAX_TIMESTAMP;
    lookup->visible_end = partition_visible_end(log, body->isolation_level);
    lookup->find = (struct log_find_time){ .log = log,
        .target_ms = timestamp,
        .max = max,
        .end_offset = max ? log->high_watermark : lookup->visible_end,
        .done = list_offsets_lookup_done };
    lookup->progress = progress;
    lookup->row = row;
    list_init(&lookup->link);
    int error = log_find_time(progress->request->broker->storage, &lookup->find);
    if (error == -EINPROGRESS) {
        list_append(&progress->lookups, &lookup->link);
        progress->under_way++;
        return;
    }
    list_offsets_set_row(lookup, error);
    mem_free(lookup);
}

static void list_offsets_partition(struct list_offsets *progress, struct log *log,
    const struct list_offsets_request_partition *asked,
    struct list_offsets_response_partition_response *row)
{
    const struct list_offsets_request *body = progress->request->body;
    int64_t at = asked->timestamp;
    if (at < 0 && (-1 - at >= (int64_t)ARRAY_COUNT(first_versions) ||
                      progress->request->version < first_versions[-1 - at]))
        row->error_code = KAFKA_ERROR_UNSUPPORTED_VERSION;
    else
        row->error_code = partition_check_epoch(log, asked->current_leader_epoch);
    if (row->error_code)
        return;
    if (at >= 0 || at == AT_MAX_TIMESTAMP) {
        list_offsets_start_lookup(progress, log, at, row);
    } else if (at == AT_LATEST) {
        row->offset = partition_visible_end(log, body->isolation_level);
        row->leader_epoch = log->leader_epoch;
    } else if (at == AT_EARLIEST || at == AT_EARLIEST_LOCAL) {
        row->offset = log->start_offset;
        row->leader_epoch = log->start_offset < log->end_offset
                                ? log_epoch_at(log, log->start_offset)
                                : log->leader_epoch;
    }
}

static void list_offsets_next_row(struct list_offsets *progress)
{
    const struct list_offsets_request *body = progress->request->body;
    struct list_offsets_response *response = progress->request->response;
    const struct list_offsets_request_topic *topic = &body->topics[progress->topic];
    struct list_offsets_response_partition_response *row =
        &response->topics[progress->topic].partitions[progress->partition];
    const struct list_offsets_request_partition *asked = &topic->partitions[progress->partition];
    if (!row->error_code) {
        struct topic *known = response_topic(progress->request, topic->name, NULL);
        struct log *log = known ? topic_log(known, asked->partition_index) : NULL;
        if (log)
            list_offsets_partition(progress, log, asked, row);
        else
            row->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    progress->partition++;
}

/* Continues with the next rows until LOOKUPS_MAX lookups are running or all rows are done. Finishes
 * the request after the last lookup. */
static void list_offsets_continue(struct list_offsets *progress)
{
    const struct list_offsets_request *body = progress->request->body;
    while (progress->topic < body->topics_count && progress->under_way < LOOKUPS_MAX) {
        if (progress->partition < body->topics[progress->topic].partitions_count) {
            list_offsets_next_row(progress);
        } else {
            progress->topic++;
            progress->partition = 0;
        }
    }
    if (progress->topic == body->topics_count && progress->under_way == 0)
        request_finish(progress->request);
}

/* Returns whether the client may describe the topic; if not, sets the error in its rows. */
static bool list_offsets_may_describe(
    const struct request *request, struct list_offsets_response_topic_response *topic)
{
    if (request_may(request, OPERATION_DESCRIBE, ACCESS_TOPIC, topic->name))
        return true;
    for (int32_t p = 0; p < topic->partitions_count; p++)
        topic->partitions[p].error_code = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    return false;
}

/* Sets the errors that are known before any lookup. Rows of topics that the client may not describe
 * get an authorization error. All rows of a partition that is named more than once get
 * INVALID_REQUEST. Returns false if the request has failed. */
static bool list_offsets_refuse(struct request *request, int64_t count)
{
    const struct list_offsets_request *body = request->body;
    struct list_offsets_response *response = request->response;
    struct name_set seen;
    struct log **logs = request_alloc(request, (size_t)count * sizeof(struct log *));
    struct list_offsets_response_partition_response **rows =
        request_alloc(request, (size_t)count * sizeof(*rows));
    if (!logs || !rows)
        return false;
    if (name_set_init(&seen, &request->arena, (size_t)count,
            random_u64(request->broker->platform->random), false)) {
        request_fail(request, "the request names too many partitions");
        return false;
    }
    int32_t next = 0, before;
    for (int32_t t = 0; t < body->topics_count; t++) {
        const struct topic *topic =
            list_offsets_may_describe(request, &response->topics[t])
                ? storage_topic(request->broker->storage, body->topics[t].name)
                : NULL;
        for (int32_t p = 0; topic && p < body->topics[t].partitions_count; p++) {
            rows[next] = &response->topics[t].partitions[p];
            logs[next] = topic_log(topic, body->topics[t].partitions[p].partition_index);
            if (logs[next] && !name_set_add(&seen, bytes_of(&logs[next], sizeof(logs[next])), next,
                                  &before, NULL))
                rows[next]->error_code = rows[before]->error_code = KAFKA_ERROR_INVALID_REQUEST;
            next++;
        }
    }
    return true;
}

void handle_list_offsets(struct request *request)
{
    const struct list_offsets_request *body = request->body;
    struct list_offsets_response *response = request->response;
    struct list_offsets *progress = request_alloc(request, sizeof(*progress));
    response->topics =
        response_array(request, &list_offsets_response_topic_response_table, body->topics_count);
    if (!progress || !response->topics)
        return;
    response->topics_count = body->topics_count;
    int64_t count = 0;
    for (int32_t t = 0; t < body->topics_count; t++) {
        struct list_offsets_response_topic_response *topic = &response->topics[t];
        topic->name = body->topics[t].name;
        topic->partitions = response_array(request, &list_offsets_response_partition_response_table,
            body->topics[t].partitions_count);
        if (!topic->partitions)
            return;
        topic->partitions_count = body->topics[t].partitions_count;
        for (int32_t p = 0; p < topic->partitions_count; p++)
            topic->partitions[p].partition_index = body->topics[t].partitions[p].partition_index;
        count += topic->partitions_count;
    }
    if (!list_offsets_refuse(request, count))
        return;
    progress->request = request;
    list_init(&progress->lookups);
    request->state = progress;
    request->cancel = list_offsets_cancel;
    list_offsets_continue(progress);
}

/* ---- OffsetForLeaderEpoch ------------------------------------------------------------------ */

static void offset_for_epoch_partition(const struct topic *topic, bool may_describe,
    const struct offset_for_leader_epoch_request_offset_for_leader_partition *asked,
    struct offset_for_leader_epoch_response_epoch_end_offset *row)
{
    struct log *log = topic ? topic_log(topic, asked->partition) : NULL;
    row->partition = asked->partition;
    if (!may_describe)
        row->error_code = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    else
        row->error_code = log ? partition_check_epoch(log, asked->current_leader_epoch)
                              : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    if (!row->error_code)
        log_epoch_end(log, asked->leader_epoch, &row->leader_epoch, &row->end_offset);
}

void handle_offset_for_leader_epoch(struct request *request)
{
    const struct offset_for_leader_epoch_request *body = request->body;
    struct offset_for_leader_epoch_response *response = request->response;
    response->topics = response_array(request,
        &offset_for_leader_epoch_response_offset_for_leader_topic_result_table, body->topics_count);
    if (!response->topics)
        return;
    response->topics_count = body->topics_count;
    bool may_describe_all = request_may_on_cluster_quietly(request, OPERATION_CLUSTER_ACTION);
    for (int32_t t = 0; t < body->topics_count; t++) {
        struct offset_for_leader_epoch_response_offset_for_leader_topic_result *rows =
            &response->topics[t];
        struct topic *topic = response_topic(request, body->topics[t].topic, NULL);
        bool may_describe = may_describe_all || request_may(request, OPERATION_DESCRIBE,
                                                    ACCESS_TOPIC, body->topics[t].topic);
        rows->topic = body->topics[t].topic;
        rows->partitions_count = body->topics[t].partitions_count;
        rows->partitions = response_array(request,
            &offset_for_leader_epoch_response_epoch_end_offset_table, rows->partitions_count);
        if (!rows->partitions)
            return;
        for (int32_t p = 0; p < rows->partitions_count; p++)
            offset_for_epoch_partition(
                topic, may_describe, &body->topics[t].partitions[p], &rows->partitions[p]);
    }
    request_finish(request);
}
