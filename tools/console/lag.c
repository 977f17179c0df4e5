/* lag.c - see lag.h. */
#include "tools/console/lag.h"

#include <stdlib.h>

#include "protocol/base/mem.h"
#include "tools/kafka/metadata.h"

/* Partitions in one request: librdkafka needs time that grows with the square of their number. */
enum { REQUEST_MAX = 300 };

/* ---- the partitions of the cluster ---------------------------------------------------------- */

static int by_place(const void *a, const void *b)
{
    const struct place *left = a, *right = b;

    return metadata_compare_partitions(
        left->topic, left->partition, right->topic, right->partition);
}

rd_kafka_resp_err_t lag_cluster_open(
    struct lag_cluster *lags, struct cluster *cluster, struct console_reader *reader)
{
    size_t total = 0;

    *lags = (struct lag_cluster){ .cluster = cluster, .reader = reader };
    rd_kafka_resp_err_t error = cluster_metadata(cluster, NULL, &lags->metadata);
    if (error)
        return error;
    for (int t = 0; t < lags->metadata->topic_cnt; t++)
        total += (size_t)lags->metadata->topics[t].partition_cnt;
    lags->places = mem_zalloc(total + 1, sizeof(*lags->places));
    for (int t = 0; t < lags->metadata->topic_cnt; t++) {
        const struct rd_kafka_metadata_topic *topic = &lags->metadata->topics[t];
        for (int p = 0; p < topic->partition_cnt; p++)
            if (topic->partitions[p].leader >= 0)
                lags->places[lags->count++] = (struct place){
                    .topic = topic->topic, .partition = topic->partitions[p].id, .offset = -1
                };
    }
    qsort(lags->places, lags->count, sizeof(*lags->places), by_place);
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

void lag_cluster_done(struct lag_cluster *lags)
{
    mem_free(lags->places);
    rd_kafka_metadata_destroy(lags->metadata);
}

struct place *lag_find(const struct lag_cluster *lags, const char *topic, int32_t partition)
{
    const struct place wanted = { .topic = topic, .partition = partition };

    return lags->count ? bsearch(&wanted, lags->places, lags->count, sizeof(wanted), by_place)
                       : NULL;
}

/* ---- committed offsets ---------------------------------------------------------------------- */

static void send_request(struct lag_cluster *lags, const char *group,
    const rd_kafka_topic_partition_list_t *list, rd_kafka_queue_t *queue)
{
    rd_kafka_AdminOptions_t *options =
        cluster_admin_options(lags->cluster, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPOFFSETS);
    rd_kafka_ListConsumerGroupOffsets_t *request =
        rd_kafka_ListConsumerGroupOffsets_new(group, list);

    rd_kafka_ListConsumerGroupOffsets(lags->reader->session.rk, &request, 1, options, queue);
    rd_kafka_ListConsumerGroupOffsets_destroy(request);
    rd_kafka_AdminOptions_destroy(options);
}

/* Request the offsets of some of the sorted places. Returns the number of requests. */
static size_t send_requests(struct lag_cluster *lags, const char *group,
    struct place *const *places, size_t count, rd_kafka_queue_t *queue)
{
    size_t requests = 0;

    for (size_t i = 0; i < count; requests++) {
        rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(REQUEST_MAX);
        for (; i < count && list->cnt < REQUEST_MAX; i++)
            (void)rd_kafka_topic_partition_list_add(list, places[i]->topic, places[i]->partition);
        send_request(lags, group, list, queue);
        rd_kafka_topic_partition_list_destroy(list);
    }
    return requests;
}

/* Add the offsets of a response to `found`. */
static rd_kafka_resp_err_t read_response(
    rd_kafka_event_t *event, rd_kafka_topic_partition_list_t *found)
{
    size_t count;

    if (!event)
        return RD_KAFKA_RESP_ERR__TIMED_OUT;
    if (rd_kafka_event_error(event))
        return rd_kafka_event_error(event);
    const rd_kafka_group_result_t *result = rd_kafka_ListConsumerGroupOffsets_result_groups(
        rd_kafka_event_ListConsumerGroupOffsets_result(event), &count)[0];
    const rd_kafka_error_t *error = rd_kafka_group_result_error(result);
    const rd_kafka_topic_partition_list_t *list = rd_kafka_group_result_partitions(result);
    for (int i = 0; !error && list && i < list->cnt; i++)
        if (list->elems[i].offset >= 0)
            rd_kafka_topic_partition_list_add(found, list->elems[i].topic, list->elems[i].partition)
                ->offset = list->elems[i].offset;
    return error ? rd_kafka_error_code(error) : RD_KAFKA_RESP_ERR_NO_ERROR;
}

static int by_address(const void *a, const void *b)
{
    const struct place *const *left = a, *const *right = b;

    return (*left > *right) - (*left < *right);
}

/* Return the places that `wanted` names, or all if that is NULL, without duplicates. */
static struct place **choose_places(const struct lag_cluster *lags,
    const rd_kafka_topic_partition_list_t *wanted, size_t *ret_count)
{
    size_t most = wanted ? (size_t)wanted->cnt : lags->count, count = 0, kept = 0;
    struct place **places = mem_zalloc(most + 1, sizeof(struct place *));

    for (size_t i = 0; i < most; i++) {
        struct place *place =
            wanted ? lag_find(lags, wanted->elems[i].topic, wanted->elems[i].partition)
                   : &lags->places[i];
        if (place)
            places[count++] = place;
    }
    qsort(places, count, sizeof(struct place *), by_address);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || places[i] != places[i - 1])
            places[kept++] = places[i];
    *ret_count = kept;
    return places;
}

rd_kafka_resp_err_t lag_committed(struct lag_cluster *lags, const char *group,
    const rd_kafka_topic_partition_list_t *wanted, rd_kafka_topic_partition_list_t **ret)
{
    rd_kafka_topic_partition_list_t *found = rd_kafka_topic_partition_list_new(0);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(lags->reader->session.rk);
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    size_t count;
    struct place **places = choose_places(lags, wanted, &count);

    size_t requests = send_requests(lags, group, places, count, queue);
    for (; requests > 0 && !error; requests--) {
        rd_kafka_event_t *event = reader_await(lags->reader, lags->cluster, queue);
        error = read_response(event, found);
        if (event)
            rd_kafka_event_destroy(event);
    }
    mem_free(places);
    rd_kafka_queue_destroy(queue);
    if (error) {
        rd_kafka_topic_partition_list_destroy(found);
        return error;
    }
    rd_kafka_topic_partition_list_sort(found, NULL, NULL);
    *ret = found;
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

/* ---- lags ----------------------------------------------------------------------------------- */

rd_kafka_resp_err_t lag_ends(
    struct lag_cluster *lags, rd_kafka_topic_partition_list_t *const *lists, size_t count)
{
    size_t total = 0, chosen = 0;

    for (size_t i = 0; i < count; i++)
        total += lists[i] ? (size_t)lists[i]->cnt : 0;
    struct place **places = mem_zalloc(total + 1, sizeof(struct place *));
    for (size_t i = 0; i < count; i++)
        for (int p = 0; lists[i] && p < lists[i]->cnt; p++) {
            struct place *place =
                lag_find(lags, lists[i]->elems[p].topic, lists[i]->elems[p].partition);
            /* An offset of -2 marks a place that is chosen already. */
            if (place && place->offset != -2) {
                place->offset = -2;
                places[chosen++] = place;
            }
        }
    struct place *copies = mem_zalloc(chosen + 1, sizeof(*copies));
    for (size_t i = 0; i < chosen; i++)
        copies[i] = *places[i];
    rd_kafka_resp_err_t error = cluster_offsets(lags->cluster, copies, chosen, RD_KAFKA_OFFSET_END);
    for (size_t i = 0; i < chosen; i++)
        places[i]->offset = copies[i].offset;
    mem_free(copies);
    mem_free(places);
    return error;
}

int64_t lag_of(const struct place *end, int64_t committed)
{
    if (!end || end->offset < 0)
        return -1;
    return end->offset > committed ? end->offset - committed : 0;
}

int64_t lag_sum(const struct lag_cluster *lags, const rd_kafka_topic_partition_list_t *committed)
{
    int64_t sum = committed->cnt > 0 ? 0 : -1;

    for (int i = 0; i < committed->cnt && sum >= 0; i++) {
        const rd_kafka_topic_partition_t *one = &committed->elems[i];
        int64_t lag = lag_of(lag_find(lags, one->topic, one->partition), one->offset);
        sum = lag < 0 ? -1 : sum + lag;
    }
    return sum;
}
