/*
 * groups.c - see groups.h.
 *
 * The lag of a group needs its committed offsets. They are requested for the partitions of which a
 * committed offset is known and for those that members of the group read. All partitions are
 * searched only from time to time.
 */
#include "tools/console/routes/groups.h"

#include <stdlib.h>

#include "protocol/base/mem.h"
#include "tools/cli/when.h"
#include "tools/console/console.h"
#include "tools/console/lag.h"

enum {
    LIST_VALID_MS = 2000,
    LAGS_MS = 2000, /* time to update the lags of one list */
    SEARCH_AGAIN_MS = 60000,
    SEARCH_EMPTY_MS = 5000, /* if no committed offset was found */
};

void groups_open(struct groups *groups, struct cluster *cluster, struct readers *readers)
{
    *groups = (struct groups){ .cluster = cluster, .readers = readers };
    (void)pthread_mutex_init(&groups->mutex, NULL);
    history_open(&groups->lags);
}

/* ---- the groups that are known -------------------------------------------------------------- */

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct known_group *)a)->name, ((const struct known_group *)b)->name);
}

static void known_free(struct known_group *group)
{
    mem_free(group->name);
    if (group->committed)
        rd_kafka_topic_partition_list_destroy(group->committed);
}

/* Replace the known groups by those of the listing, and keep what is known about them. */
static void replace_known(
    struct groups *groups, const rd_kafka_ConsumerGroupListing_t **listings, size_t count)
{
    struct known_group *known = mem_zalloc(count + 1, sizeof(*known));

    for (size_t i = 0; i < count; i++) {
        struct known_group *group = &known[i], *old = NULL;
        *group = (struct known_group){
            .name = mem_strdup(rd_kafka_ConsumerGroupListing_group_id(listings[i])), .lag = -1
        };
        if (groups->count > 0)
            old = bsearch(group, groups->known, groups->count, sizeof(*old), by_name);
        if (old && old->committed) {
            group->committed = old->committed;
            group->searched_ms = old->searched_ms;
            group->lag = old->lag;
            old->committed = NULL;
        }
    }
    for (size_t i = 0; i < groups->count; i++)
        known_free(&groups->known[i]);
    mem_free(groups->known);
    groups->known = known;
    groups->count = count;
}

/* ---- lags ----------------------------------------------------------------------------------- */

static void add_assigned(
    rd_kafka_topic_partition_list_t *wanted, const rd_kafka_ConsumerGroupDescription_t *description)
{
    size_t members = description ? rd_kafka_ConsumerGroupDescription_member_count(description) : 0;

    for (size_t m = 0; m < members; m++) {
        const rd_kafka_MemberAssignment_t *assignment = rd_kafka_MemberDescription_assignment(
            rd_kafka_ConsumerGroupDescription_member(description, m));
        const rd_kafka_topic_partition_list_t *list =
            assignment ? rd_kafka_MemberAssignment_partitions(assignment) : NULL;
        for (int i = 0; list && i < list->cnt; i++)
            (void)rd_kafka_topic_partition_list_add(
                wanted, list->elems[i].topic, list->elems[i].partition);
    }
}

/* Request the committed offsets of a group. */
static void update_committed(struct known_group *group, struct lag_cluster *lags,
    const rd_kafka_ConsumerGroupDescription_t *description)
{
    int64_t now_ms = session_now_ms();
    int64_t valid_ms =
        group->committed && group->committed->cnt > 0 ? SEARCH_AGAIN_MS : SEARCH_EMPTY_MS;
    bool search = !group->committed || now_ms - group->searched_ms > valid_ms;
    rd_kafka_topic_partition_list_t *wanted = NULL, *found;

    if (!search) {
        wanted = rd_kafka_topic_partition_list_copy(group->committed);
        add_assigned(wanted, description);
    }
    if (!lag_committed(lags, group->name, wanted, &found)) {
        if (group->committed)
            rd_kafka_topic_partition_list_destroy(group->committed);
        group->committed = found;
        group->searched_ms = search ? now_ms : group->searched_ms;
    }
    if (wanted)
        rd_kafka_topic_partition_list_destroy(wanted);
}

/* Update the lags of the groups, as many as there is time for. */
static rd_kafka_resp_err_t update_lags(struct groups *groups, struct console_reader *reader,
    const rd_kafka_ConsumerGroupDescription_t **descriptions)
{
    int64_t end_ms = session_now_ms() + LAGS_MS;
    struct lag_cluster lags;

    rd_kafka_resp_err_t error = lag_cluster_open(&lags, groups->cluster, reader);
    if (error)
        return error;
    rd_kafka_topic_partition_list_t **lists =
        mem_zalloc(groups->count + 1, sizeof(rd_kafka_topic_partition_list_t *));
    size_t first = groups->count ? groups->turn % groups->count : 0, done = 0;
    for (; done < groups->count && session_now_ms() < end_ms; done++) {
        size_t i = (first + done) % groups->count;
        update_committed(&groups->known[i], &lags, descriptions[i]);
        lists[i] = groups->known[i].committed;
    }
    groups->turn = first + done;
    error = lag_ends(&lags, lists, groups->count);
    for (size_t i = 0; i < groups->count; i++)
        if (lists[i])
            groups->known[i].lag = lag_sum(&lags, lists[i]);
    mem_free(lists);
    lag_cluster_done(&lags);
    return error;
}

/* ---- the list ------------------------------------------------------------------------------- */

static void write_list(struct groups *groups, const rd_kafka_ConsumerGroupListing_t **listings,
    const rd_kafka_ConsumerGroupDescription_t **descriptions)
{
    struct history_entry *entries = mem_zalloc(groups->count + 1, sizeof(*entries));
    json_t *list = json_array();

    for (size_t i = 0; i < groups->count; i++) {
        const struct known_group *group = &groups->known[i];
        size_t members =
            descriptions[i] ? rd_kafka_ConsumerGroupDescription_member_count(descriptions[i]) : 0;
        bool simple = rd_kafka_ConsumerGroupListing_is_simple_consumer_group(listings[i]);
        entries[i] = (struct history_entry){ group->name, group->lag };
        (void)json_array_append_new(
            list, json_pack("{s:o, s:s, s:s, s:I, s:o}", "name", json_text(group->name), "state",
                      rd_kafka_consumer_group_state_name(
                          rd_kafka_ConsumerGroupListing_state(listings[i])),
                      "type", simple ? "simple" : "consumer", "members", (json_int_t)members, "lag",
                      group->lag < 0 ? json_null() : json_integer(group->lag)));
    }
    history_add(&groups->lags, when_now_ms(), entries, groups->count);
    mem_free(entries);
    json_decref(groups->list);
    groups->list = json_pack("{s:o}", "groups", list);
}

/* Describe the groups of the listing. `ret` gets a description for each, or NULL; they belong to
 * the event that the function returns, which may be NULL. */
static rd_kafka_event_t *describe(struct groups *groups, struct console_reader *reader,
    rd_kafka_queue_t *queue, const rd_kafka_ConsumerGroupDescription_t **ret)
{
    const char **names = mem_zalloc(groups->count + 1, sizeof(char *));
    size_t count = 0;

    for (size_t i = 0; i < groups->count; i++)
        names[i] = groups->known[i].name;
    rd_kafka_AdminOptions_t *options =
        cluster_admin_options(groups->cluster, RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS);
    rd_kafka_DescribeConsumerGroups(reader->session.rk, names, groups->count, options, queue);
    rd_kafka_event_t *event = reader_await(reader, groups->cluster, queue);
    const rd_kafka_ConsumerGroupDescription_t **found = NULL;
    if (event && !rd_kafka_event_error(event))
        found = rd_kafka_DescribeConsumerGroups_result_groups(
            rd_kafka_event_DescribeConsumerGroups_result(event), &count);
    for (size_t i = 0; i < count && i < groups->count; i++) /* in the order of the request */
        ret[i] = found[i];
    rd_kafka_AdminOptions_destroy(options);
    mem_free(names);
    return event;
}

static int by_group_id(const void *a, const void *b)
{
    const rd_kafka_ConsumerGroupListing_t *const *left = a, *const *right = b;

    return strcmp(rd_kafka_ConsumerGroupListing_group_id(*left),
        rd_kafka_ConsumerGroupListing_group_id(*right));
}

/* Make the list from the response to ListConsumerGroups. */
static rd_kafka_resp_err_t read_listing(struct groups *groups, struct console_reader *reader,
    rd_kafka_event_t *event, rd_kafka_queue_t *queue)
{
    const rd_kafka_ListConsumerGroups_result_t *result =
        rd_kafka_event_ListConsumerGroups_result(event);
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    rd_kafka_event_t *described = NULL;
    size_t count, error_count;
    const rd_kafka_ConsumerGroupListing_t **listings =
        rd_kafka_ListConsumerGroups_result_valid(result, &count);
    const rd_kafka_error_t **errors =
        rd_kafka_ListConsumerGroups_result_errors(result, &error_count);

    if (count == 0 && error_count > 0)
        return rd_kafka_error_code(errors[0]);
    if (count > 0)
        qsort(listings, count, sizeof(rd_kafka_ConsumerGroupListing_t *), by_group_id);
    replace_known(groups, listings, count);
    const rd_kafka_ConsumerGroupDescription_t **descriptions =
        mem_zalloc(count + 1, sizeof(rd_kafka_ConsumerGroupDescription_t *));
    if (count > 0) {
        described = describe(groups, reader, queue, descriptions);
        error = update_lags(groups, reader, descriptions);
    }
    if (!error)
        write_list(groups, listings, descriptions);
    mem_free(descriptions);
    if (described)
        rd_kafka_event_destroy(described);
    return error;
}

static rd_kafka_resp_err_t make_list(struct groups *groups)
{
    struct console_reader *reader = reader_take(groups->readers, false);

    if (!reader)
        return RD_KAFKA_RESP_ERR__FAIL;
    rd_kafka_queue_t *queue = rd_kafka_queue_new(reader->session.rk);
    rd_kafka_AdminOptions_t *options =
        cluster_admin_options(groups->cluster, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPS);
    rd_kafka_ListConsumerGroups(reader->session.rk, options, queue);
    rd_kafka_event_t *event = reader_await(reader, groups->cluster, queue);
    rd_kafka_resp_err_t error = event ? rd_kafka_event_error(event) : RD_KAFKA_RESP_ERR__TIMED_OUT;
    if (!error)
        error = read_listing(groups, reader, event, queue);
    if (event)
        rd_kafka_event_destroy(event);
    rd_kafka_AdminOptions_destroy(options);
    rd_kafka_queue_destroy(queue);
    reader_return(groups->readers, reader, false);
    return error;
}

/* Make the list again if it is not new; also keeps an error for a short time. The mutex must be
 * locked. */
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
