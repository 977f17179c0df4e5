/* groups.c - see groups.h. */
#include "tools/console/routes/groups.h"

#include "protocol/base/mem.h"
#include "tools/cli/when.h"
#include "tools/console/console.h"

enum {
    LIST_VALID_MS = 2000,
    LAGS_MS = 2000, /* time limit for updating the lags in one refresh */
};

void groups_open(struct groups *groups, struct cluster *cluster, struct readers *readers)
{
    *groups = (struct groups){ .cluster = cluster, .readers = readers };
    (void)pthread_mutex_init(&groups->mutex, NULL);
    history_open(&groups->lags);
}

/* ---- lags ----------------------------------------------------------------------------------- */

/* Get the committed offsets of as many groups as LAGS_MS allows. For the remaining groups,
 * `committed` stays NULL. */
static void fetch_committed(
    struct groups *groups, const struct offsets *partitions, struct group_list *list, bool is_old)
{
    int64_t end_ms = session_now_ms() + LAGS_MS;

    for (size_t done = 0; done < list->count && session_now_ms() < end_ms; done++) {
        struct console_reader *reader = reader_take(groups->readers, false);
        if (!reader)
            return;
        groups->turn %= list->count;
        struct group_info *group = &list->items[groups->turn++];
        (void)reader_finish(groups->readers, reader,
            group_info_committed(&reader->session, partitions, is_old, group));
    }
}

/* Return the sum of the lags, or -1 if there is no committed offset or an end offset is unknown. */
static int64_t sum_lags(
    const rd_kafka_topic_partition_list_t *committed, const struct offsets *ends)
{
    int64_t sum = committed->cnt > 0 ? 0 : -1;

    for (int i = 0; i < committed->cnt && sum >= 0; i++) {
        const rd_kafka_topic_partition_t *one = &committed->elems[i];
        int64_t lag = offsets_lag(one->offset, offsets_get(ends, one->topic, one->partition)->high);
        sum = lag < 0 ? -1 : sum + lag;
    }
    return sum;
}

/* ---- the list ------------------------------------------------------------------------------- */

static void write_list(
    struct groups *groups, const struct group_list *list, const struct offsets *ends)
{
    struct history_entry *entries = mem_zalloc(list->count + 1, sizeof(*entries));
    json_t *rows = json_array(), *lags = json_object();

    for (size_t i = 0; i < list->count; i++) {
        const struct group_info *group = &list->items[i];
        const json_t *last = json_object_get(groups->last_lags, group->id);
        int64_t lag = last ? json_integer_value(last) : -1;
        if (group->committed)
            lag = sum_lags(group->committed, ends);
        (void)json_object_set_new_nocheck(lags, group->id, json_integer(lag));
        entries[i] = (struct history_entry){ group->id, lag };
        (void)json_array_append_new(
            rows, json_pack("{s:o, s:s, s:s, s:I, s:o}", "name", json_text(group->id), "state",
                      rd_kafka_consumer_group_state_name(group->state), "type",
                      group->simple ? "simple" : "consumer", "members",
                      (json_int_t)group->member_count, "lag", json_known(lag)));
    }
    history_add(&groups->lags, when_now_ms(), entries, list->count);
    mem_free(entries);
    json_decref(groups->last_lags);
    groups->last_lags = lags;
    json_decref(groups->list);
    groups->list = json_pack("{s:o}", "groups", rows);
}

/* Get the members and the committed offsets of the groups, and the end offsets for their lags. */
static rd_kafka_resp_err_t fetch_details(
    struct groups *groups, struct group_list *list, struct offsets *ends)
{
    /* Kafka lists the states from 2.6 on. */
    bool is_old = list->items[0].state == RD_KAFKA_CONSUMER_GROUP_STATE_UNKNOWN;
    struct console_reader *reader = reader_take(groups->readers, false);
    struct offsets partitions = { 0 };

    if (reader) /* a group that cannot be described is still listed */
        (void)reader_finish(groups->readers, reader,
            group_info_describe(&reader->session, list->items, list->count));
    rd_kafka_resp_err_t error = cluster_partitions(groups->cluster, &partitions);
    if (error)
        return error;
    fetch_committed(groups, &partitions, list, is_old);
    error = cluster_ends(groups->cluster, &partitions, list->items, list->count, ends);
    offsets_done(&partitions);
    return error;
}

static rd_kafka_resp_err_t make_list(struct groups *groups)
{
    struct console_reader *reader = reader_take(groups->readers, false);
    struct offsets ends = { 0 };
    struct group_list list;

    if (!reader)
        return RD_KAFKA_RESP_ERR__FAIL;
    rd_kafka_resp_err_t error =
        reader_finish(groups->readers, reader, group_list_fetch(&reader->session, &list));
    if (list.count > 0)
        error = fetch_details(groups, &list, &ends);
    else if (list.failure_count > 0)
        error = list.failures[0].error;
    if (!error)
        write_list(groups, &list, &ends);
    offsets_done(&ends);
    group_list_done(&list);
    return error;
}

/* Rebuild the list, unless it is recent. An error is cached for a short time, too. The caller must
 * hold the mutex. */
static rd_kafka_resp_err_t refresh(struct groups *groups)
{
    bool is_new = groups->made_ms && session_now_ms() - groups->made_ms <= LIST_VALID_MS;

    if (is_new && (groups->error || !history_is_due(&groups->lags, when_now_ms())))
        return groups->error;
    groups->error = make_list(groups);
    groups->made_ms = session_now_ms();
    return groups->error;
}

rd_kafka_resp_err_t groups_refresh(struct groups *groups)
{
    (void)pthread_mutex_lock(&groups->mutex);
    rd_kafka_resp_err_t error = refresh(groups);
    (void)pthread_mutex_unlock(&groups->mutex);
    return error;
}

void groups_list(struct console *console, struct http *http, const char *name)
{
    struct groups *groups = &console->groups;

    (void)pthread_mutex_lock(&groups->mutex);
    rd_kafka_resp_err_t error = refresh(groups);
    json_t *copy = error ? NULL : json_deep_copy(groups->list);
    (void)pthread_mutex_unlock(&groups->mutex);
    if (error)
        cluster_failed(groups->cluster, http, "groups", error, NULL);
    else
        cluster_respond(http, 200, copy);
}
