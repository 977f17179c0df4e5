/*
 * The Produce requests of a task's own producer. See own_producer.h.
 *
 * Each leader has one request in flight, with at most one batch for each partition. So a repeated
 * batch can't overtake another one.
 */
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "tools/cluster/client/own_producer.h"

enum {
    ACKS_ALL = -1,
    REQUEST_BYTES = 4 << 20, /* a request gets no further batch when it has this size */
    /* A broker that hangs reports no new leader. So the leaders are asked for again after this time
     * without a response. */
    LATE_MS = 1000,
};

/* The state of produce_all. */
struct delivery {
    struct own_producer *producer;
    struct retry retry;
    int64_t search_ns; /* when partitions without a leader may look for one */
    int64_t late_ns;   /* when all leaders are in doubt */
    int status;
};

/* Let a partition look for its leader after a pause, or end the delivery. */
static void partition_failed(
    struct delivery *delivery, struct own_partition *partition, rd_kafka_resp_err_t error)
{
    partition->leader = NULL;
    partition->asked = false;
    if (!delivery->status)
        delivery->status =
            retry_judge(delivery->producer, &delivery->retry, partition->topic, error);
    if (delivery->search_ns <= job_now_ns())
        delivery->search_ns = retry_pause(&delivery->retry);
}

static void broker_failed(
    struct delivery *delivery, const struct own_connection *broker, rd_kafka_resp_err_t error)
{
    for (size_t i = 0; i < delivery->producer->partition_count; i++) {
        struct own_partition *partition = &delivery->producer->partitions[i];
        if (partition->leader == broker && outbox_has_batch(&partition->outbox))
            partition_failed(delivery, partition, error);
    }
}

/* ---- leaders --------------------------------------------------------------------------------- */

/* Set the leaders of the partitions with batches, from `first` to the last one of its topic.
 * Without a new leader, a partition keeps its leader. Returns the index after the topic. */
static size_t update_topic(struct delivery *delivery, size_t first)
{
    struct own_producer *producer = delivery->producer;
    const char *topic = producer->partitions[first].topic;
    const struct rd_kafka_metadata *metadata;
    rd_kafka_resp_err_t error =
        client_metadata(producer->brokers.rk, topic, WORKER_CALL_MS, &metadata);
    size_t i = first;
    for (; i < producer->partition_count && producer->partitions[i].topic == topic; i++) {
        struct own_partition *partition = &producer->partitions[i];
        if (!outbox_has_batch(&partition->outbox))
            continue;
        struct own_connection *leader =
            error ? NULL : connections_leader(&producer->brokers, metadata, partition->index);
        if (leader && leader != partition->leader) {
            partition->leader = leader;
            partition->asked = false; /* so the response of the old leader does not count */
        } else if (!partition->leader) {
            partition_failed(
                delivery, partition, error ? error : RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE);
        }
    }
    if (!error)
        rd_kafka_metadata_destroy(metadata);
    return i;
}

static void find_leaders(struct delivery *delivery)
{
    struct own_producer *producer = delivery->producer;
    int64_t now = job_now_ns();
    bool searches = now >= delivery->search_ns, late = now >= delivery->late_ns;
    for (size_t i = 0; !delivery->status && i < producer->partition_count;) {
        const struct own_partition *partition = &producer->partitions[i];
        if (!outbox_has_batch(&partition->outbox) || !(partition->leader ? late : searches)) {
            i++;
            continue;
        }
        if (partition->leader)
            delivery->status = retry_judge(
                producer, &delivery->retry, partition->topic, RD_KAFKA_RESP_ERR__TIMED_OUT);
        i = update_topic(delivery, i);
    }
    if (late)
        delivery->late_ns = clock_after_ms(job_now_ns(), LATE_MS);
}

/* ---- requests and responses ------------------------------------------------------------------ */

/* Send the first batch of the partitions of a leader. */
static rd_kafka_resp_err_t send_request(
    struct own_producer *producer, struct own_connection *leader)
{
    struct produce_request_topic_produce_data *topics =
        mem_zalloc(producer->attempt->processor->target_count + 1, sizeof(*topics));
    struct produce_request_partition_produce_data *entries = mem_zalloc(
                                                      producer->partition_count, sizeof(*entries)),
                                                  *next = entries;
    int32_t count = 0;
    for (size_t i = 0, bytes = 0; i < producer->partition_count && bytes < REQUEST_BYTES; i++) {
        struct own_partition *partition = &producer->partitions[i];
        if (partition->leader != leader || !outbox_has_batch(&partition->outbox))
            continue;
        struct batch_view batch = outbox_first(&partition->outbox);
        if (!count || !bytes_equal_text(topics[count - 1].name, partition->topic))
            topics[count++] =
                (struct produce_request_topic_produce_data){ .name = bytes_text(partition->topic),
                    .partition_data = next };
        topics[count - 1].partition_data_count++;
        next->index = partition->index;
        next++->records = (struct records){ .data = batch.data, .len = batch.size };
        bytes += batch.size;
        partition->asked = true;
    }
    const struct produce_request request = {
        .transactional_id = bytes_text(producer->transactional_id),
        .acks = ACKS_ALL,
        .timeout_ms = producer->brokers.timeout_ms / 2, /* so that the error arrives in time */
        .topic_data = topics,
        .topic_data_count = count,
    };
    rd_kafka_resp_err_t error = connection_send(&producer->brokers, leader, API_PRODUCE, &request);
    mem_free(entries);
    mem_free(topics);
    return error;
}

/* Send the requests that are possible. Returns whether any batch is not acknowledged. */
static bool send_requests(struct delivery *delivery)
{
    struct own_producer *producer = delivery->producer;
    bool found = false;
    for (size_t i = 0; !delivery->status && i < producer->partition_count; i++) {
        struct own_connection *leader = producer->partitions[i].leader;
        if (!outbox_has_batch(&producer->partitions[i].outbox))
            continue;
        found = true;
        if (!leader || leader->call)
            continue;
        rd_kafka_resp_err_t error = leader->link.open ? send_request(producer, leader)
                                                      : connection_open(&producer->brokers, leader);
        if (error)
            broker_failed(delivery, leader, error);
    }
    return found;
}

static void apply_partition(struct delivery *delivery, struct own_partition *partition,
    const struct produce_response_partition_produce_response *result)
{
    rd_kafka_resp_err_t error = (rd_kafka_resp_err_t)result->error_code;
    if (error && error != RD_KAFKA_RESP_ERR_DUPLICATE_SEQUENCE_NUMBER) {
        partition_failed(delivery, partition, error);
        return;
    }
    if (partition->changelog && !error)
        changelog_delivered(
            partition->changelog, result->base_offset, outbox_first(&partition->outbox).count);
    outbox_acknowledge(&partition->outbox);
    partition->asked = false;
    delivery->late_ns = clock_after_ms(job_now_ns(), LATE_MS);
}

static void apply_topic(struct delivery *delivery, const struct own_connection *broker,
    const struct produce_response_topic_produce_response *topic)
{
    struct own_producer *producer = delivery->producer;
    for (size_t t = 0; t <= producer->attempt->processor->target_count; t++) {
        struct own_partition *first = &producer->partitions[producer->first_partitions[t]];
        size_t count = producer->first_partitions[t + 1] - producer->first_partitions[t];
        if (!count || !bytes_equal_text(topic->name, first->topic))
            continue;
        for (int32_t i = 0; i < topic->partition_responses_count; i++) {
            size_t index = (size_t)topic->partition_responses[i].index;
            if (index < count && first[index].asked && first[index].leader == broker)
                apply_partition(delivery, &first[index], &topic->partition_responses[i]);
        }
    }
}

static void receive_response(struct delivery *delivery, struct own_connection *broker)
{
    struct own_producer *producer = delivery->producer;
    struct produce_response response = { 0 };
    rd_kafka_resp_err_t error = connection_receive(&producer->brokers, broker, 0, &response);
    if (error && error != RD_KAFKA_RESP_ERR__IN_PROGRESS)
        broker_failed(delivery, broker, error);
    if (error)
        return;
    for (int32_t i = 0; i < response.responses_count; i++)
        apply_topic(delivery, broker, &response.responses[i]);
    for (size_t i = 0; i < producer->partition_count; i++) {
        struct own_partition *partition = &producer->partitions[i];
        if (partition->asked && partition->leader == broker) /* the response lacks it */
            partition_failed(delivery, partition, RD_KAFKA_RESP_ERR__BAD_MSG);
    }
}

int produce_all(struct own_producer *producer)
{
    struct delivery delivery = { .producer = producer,
        .retry = retry_begin(producer),
        .late_ns = clock_after_ms(job_now_ns(), LATE_MS) };
    for (find_leaders(&delivery); send_requests(&delivery) && !delivery.status;
         find_leaders(&delivery)) {
        int64_t now = job_now_ns(), until_ns = clock_after_ms(now, WORKER_POLL_MS);
        (void)connections_poll(&producer->brokers, -1,
            delivery.search_ns > now ? int64_min(delivery.search_ns, until_ns) : until_ns);
        list_foreach (node, &producer->brokers.all) {
            struct own_connection *broker = list_entry(node, struct own_connection, node);
            if (broker->call)
                receive_response(&delivery, broker);
        }
    }
    list_foreach (node, &producer->brokers.all) { /* such as a former leader that hangs */
        struct own_connection *broker = list_entry(node, struct own_connection, node);
        if (broker->call)
            connection_close(broker);
    }
    return delivery.status;
}
