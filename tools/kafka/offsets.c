/* offsets.c - see offsets.h. */
#include "tools/kafka/offsets.h"

#include <stdlib.h>

#include "protocol/base/mem.h"
#include "tools/kafka/admin.h"

/* ---- the list ------------------------------------------------------------------------------- */

static const char *add_name(struct offsets *list, const char *topic)
{
    size_t count = list->name_count;

    if (count > 0 && strcmp(list->names[count - 1], topic) == 0)
        return list->names[count - 1];
    mem_grow(list->names, &list->name_capacity, count + 1);
    list->names[list->name_count++] = mem_strdup(topic);
    return list->names[count];
}

struct partition_offsets *offsets_add(struct offsets *list, const char *topic, int32_t partition)
{
    mem_grow(list->items, &list->capacity, list->count + 1);
    list->items[list->count] = (struct partition_offsets){
        .topic = add_name(list, topic), .partition = partition, .offset = -1, .low = -1, .high = -1
    };
    return &list->items[list->count++];
}

void offsets_add_metadata(
    struct offsets *list, const struct rd_kafka_metadata *metadata, int32_t wanted)
{
    for (int t = 0; t < metadata->topic_cnt; t++) {
        const struct rd_kafka_metadata_topic *topic = &metadata->topics[t];
        for (int p = 0; p < topic->partition_cnt; p++)
            if (wanted < 0 || topic->partitions[p].id == wanted)
                offsets_add(list, topic->topic, topic->partitions[p].id)->leaderless =
                    topic->partitions[p].leader < 0;
    }
    offsets_sort(list);
}

static int by_topic_and_partition(const void *a, const void *b)
{
    const struct partition_offsets *left = a, *right = b;
    int order = strcmp(left->topic, right->topic);

    return order ? order
                 : (left->partition > right->partition) - (left->partition < right->partition);
}

void offsets_sort(struct offsets *list)
{
    size_t kept = 0;

    if (list->count > 0)
        qsort(list->items, list->count, sizeof(*list->items), by_topic_and_partition);
    for (size_t i = 0; i < list->count; i++)
        if (kept == 0 || by_topic_and_partition(&list->items[kept - 1], &list->items[i]) != 0)
            list->items[kept++] = list->items[i];
    list->count = kept;
}

struct partition_offsets *offsets_get(
    const struct offsets *list, const char *topic, int32_t partition)
{
    const struct partition_offsets key = { .topic = topic, .partition = partition };

    if (list->count == 0)
        return NULL;
    return bsearch(&key, list->items, list->count, sizeof(key), by_topic_and_partition);
}

rd_kafka_topic_partition_list_t *offsets_as_list(const struct offsets *list)
{
    rd_kafka_topic_partition_list_t *copy = rd_kafka_topic_partition_list_new((int)list->count);

    for (size_t i = 0; i < list->count; i++)
        rd_kafka_topic_partition_list_add(copy, list->items[i].topic, list->items[i].partition)
            ->offset = list->items[i].offset;
    return copy;
}

void offsets_done(struct offsets *list)
{
    for (size_t i = 0; i < list->name_count; i++)
        mem_free(list->names[i]);
    mem_free(list->names);
    mem_free(list->items);
    *list = (struct offsets){ 0 };
}

int64_t offsets_lag(int64_t committed, int64_t end)
{
    if (committed < 0 || end < 0)
        return -1;
    return end > committed ? end - committed : 0;
}

/* ---- requests ------------------------------------------------------------------------------- */

static void set_result(
    struct partition_offsets *item, int64_t time_ms, rd_kafka_resp_err_t error, int64_t offset)
{
    bool must_exist = time_ms == RD_KAFKA_OFFSET_BEGINNING || time_ms == RD_KAFKA_OFFSET_END;

    item->error = !error && must_exist && offset < 0 ? RD_KAFKA_RESP_ERR__BAD_MSG : error;
    item->offset = error || offset < 0 ? -1 : offset;
    if (time_ms == RD_KAFKA_OFFSET_BEGINNING)
        item->low = item->offset;
    if (time_ms == RD_KAFKA_OFFSET_END)
        item->high = item->offset;
}

/* Send one ListOffsets request to each leader of these partitions. If a broker returns an error for
 * one partition, librdkafka returns it for all. */
static rd_kafka_resp_err_t request(struct session *session, struct partition_offsets *const *items,
    size_t count, int64_t time_ms, int timeout_ms)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)count);

    for (size_t i = 0; i < count; i++)
        rd_kafka_topic_partition_list_add(list, items[i]->topic, items[i]->partition)->offset =
            time_ms;
    rd_kafka_resp_err_t error = rd_kafka_offsets_for_times(session->rk, list, timeout_ms);
    for (size_t i = 0; i < count; i++)
        set_result(items[i], time_ms, error ? error : list->elems[i].err, list->elems[i].offset);
    rd_kafka_topic_partition_list_destroy(list);
    return error;
}

rd_kafka_resp_err_t offsets_try(struct session *session, struct offsets *list, int64_t time_ms)
{
    struct partition_offsets *some[OFFSETS_REQUEST_MAX];
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    bool answered = false;

    for (size_t i = 0; i < list->count; i++)
        set_result(&list->items[i], time_ms, RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, -1);
    for (size_t at = 0; at < list->count && !session_error_is_temporary(error);) {
        size_t count = 0;
        for (; at < list->count && count < ARRAY_COUNT(some); at++)
            if (!list->items[at].leaderless)
                some[count++] = &list->items[at];
        if (count == 0)
            break;
        error = request(session, some, count, time_ms, session_timeout_ms(session));
        answered |= !error;
    }
    return answered ? RD_KAFKA_RESP_ERR_NO_ERROR : error;
}

rd_kafka_resp_err_t offsets_try_ranges(struct session *session, struct offsets *list)
{
    rd_kafka_resp_err_t error = offsets_try(session, list, RD_KAFKA_OFFSET_BEGINNING);

    return error ? error : offsets_try(session, list, RD_KAFKA_OFFSET_END);
}

/* Return whether the error may only mean that a new partition has no leader yet. */
static bool is_leader_missing(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION ||
           error == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE ||
           error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
}

/* Request the offset of one partition, and retry while it has no leader. Returns an exit code. */
static int find_one(struct session *session, struct partition_offsets *item, int64_t time_ms)
{
    int64_t end_ms = session_now_ms() + session_timeout_ms(session);

    for (;;) {
        int left_ms = (int)(end_ms - session_now_ms());
        (void)request(session, &item, 1, time_ms, left_ms > 1 ? left_ms : 1);
        if (!is_leader_missing(item->error) || !session_pause(end_ms))
            return admin_check(session, admin_failure(item->error, NULL, "offsets of %s [%d]",
                                            item->topic, (int)item->partition));
    }
}

int offsets_find(struct session *session, struct offsets *list, int64_t time_ms)
{
    int code = EXIT_DONE;

    if (list->count == 1)
        return find_one(session, list->items, time_ms);
    (void)!offsets_try(session, list, time_ms);
    /* Only a request for a single partition shows which one has the error. */
    for (size_t i = 0; i < list->count && !code; i++)
        if (list->items[i].error)
            code = find_one(session, &list->items[i], time_ms);
    return code;
}

int offsets_find_ranges(struct session *session, struct offsets *list)
{
    int code = offsets_find(session, list, RD_KAFKA_OFFSET_BEGINNING);

    return code ? code : offsets_find(session, list, RD_KAFKA_OFFSET_END);
}

int offsets_range(struct session *session, const char *topic, int32_t partition, int64_t *ret_low,
    int64_t *ret_high)
{
    struct partition_offsets item = { .topic = topic, .partition = partition };
    int code = offsets_find_ranges(session, &(struct offsets){ .items = &item, .count = 1 });

    *ret_low = item.low;
    *ret_high = item.high;
    return code;
}
