/* When a fetcher sends its requests, and how it waits for the responses. See fetcher.h. */
#include "tools/cluster/client/fetcher.h"

#include "protocol/base/numbers.h"
#include "tools/cluster/job.h"

enum {
    /* So long after a response was due, the ends and the leaders of its partitions are in doubt. */
    LATE_MS = 1000,
    /* A partition has the batches of up to three responses: one here, and two in the task. */
    RESPONSES_HELD = 3,
    RESPONSE_BYTES_MAX = 16 << 20,
};

/* ---- begin and end --------------------------------------------------------------------------- */

bool fetcher_init(struct fetcher *fetcher, rd_kafka_t *rk, struct buffer_pool *buffers)
{
    static const enum api_key apis[] = { API_FETCH };
    struct connections *brokers = &fetcher->brokers;
    char rack[CONNECTION_TEXT_SIZE];
    *fetcher = (struct fetcher){ .buffers = buffers };
    connections_init(brokers, rk, apis, ARRAY_COUNT(apis));
    int64_t queue_bytes = INT64_C(1024) * connections_number(brokers, "queued.max.messages.kbytes");
    fetcher->settings = (struct fetcher_settings){
        .wait_ms = connections_number(brokers, "fetch.wait.max.ms"),
        .min_bytes = connections_number(brokers, "fetch.min.bytes"),
        .max_bytes =
            (int32_t)int64_min(connections_number(brokers, "fetch.max.bytes"), RESPONSE_BYTES_MAX),
        .partition_bytes = (int32_t)int64_min(
            connections_number(brokers, "fetch.message.max.bytes"), queue_bytes / RESPONSES_HELD),
        .pause_ms = connections_number(brokers, "fetch.error.backoff.ms"),
        .refresh_ms = connections_number(brokers, "topic.metadata.refresh.interval.ms"),
    };
    list_init(&fetcher->partitions);
    return connections_are_usable(brokers) && !*connections_property(brokers, "client.rack", rack);
}

void fetcher_done(struct fetcher *fetcher)
{
    connections_done(&fetcher->brokers);
}

/* Forget the request of a closed connection. With an error, the partitions of the broker look for
 * their leader again. */
static void disconnected(
    struct fetcher *fetcher, const struct own_connection *broker, rd_kafka_resp_err_t error)
{
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        if (partition->leader != broker)
            continue;
        partition->asked = false;
        partition->unsupported |= error == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE;
        if (error)
            fetch_failed(
                fetcher, partition, partition->unsupported ? RD_KAFKA_RESP_ERR__TRANSPORT : error);
    }
}

void fetcher_add(struct fetcher *fetcher, struct fetcher_partition *partition)
{
    partition->high_watermark = -1;
    list_append(&fetcher->partitions, &partition->node);
}

void fetcher_remove(struct fetcher *fetcher, struct fetcher_partition *partition)
{
    list_remove(&partition->node);
    buffer_unref(partition->batches);
    partition->batches = NULL;
    if (!partition->asked)
        return;
    connection_close(partition->leader); /* the request would block it while it waits for records */
    disconnected(fetcher, partition->leader, RD_KAFKA_RESP_ERR_NO_ERROR);
}

/* ---- requests -------------------------------------------------------------------------------- */

static void send_request(struct fetcher *fetcher, struct own_connection *broker)
{
    rd_kafka_resp_err_t error = broker->link.open ? fetch_send(fetcher, broker)
                                                  : connection_open(&fetcher->brokers, broker);
    if (error)
        disconnected(fetcher, broker, error);
}

int64_t fetcher_send(struct fetcher *fetcher)
{
    int64_t now = job_now_ns(), next_ns = INT64_MAX;
    leaders_find(fetcher, now);
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        struct own_connection *leader = partition->leader;
        if (!fetch_is_wanted(partition) || (leader && leader->call))
            continue;
        if (leader && now >= partition->due_ns)
            send_request(fetcher, leader);
        else
            next_ns = int64_min(next_ns, partition->due_ns);
    }
    return next_ns;
}

/* ---- responses ------------------------------------------------------------------------------- */

/* Notice a broker that does not answer. */
static void check_time(struct fetcher *fetcher, const struct own_connection *broker)
{
    if (job_now_ns() < clock_after_ms(broker->sent_ns, fetcher->settings.wait_ms + LATE_MS))
        return;
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        if (partition->leader != broker)
            continue;
        partition->at_end = false;
        partition->trouble = RD_KAFKA_RESP_ERR__TIMED_OUT;
    }
}

/* Continue the request of a connection. Returns whether it has ended. */
static bool receive_response(struct fetcher *fetcher, struct own_connection *broker)
{
    struct fetch_response response;
    bool fetches = broker->call == CONNECTION_REQUEST, silent = !broker->ready;
    rd_kafka_resp_err_t error =
        connection_receive(&fetcher->brokers, broker, fetcher->settings.wait_ms, &response);
    if (error == RD_KAFKA_RESP_ERR__IN_PROGRESS) {
        if (silent)
            check_time(fetcher, broker);
        return false;
    }
    if (error)
        disconnected(fetcher, broker, error);
    else if (fetches)
        fetch_apply(fetcher, broker, &response);
    return true;
}

bool fetcher_receive(struct fetcher *fetcher, int wake_fd, int64_t until_ns)
{
    for (;;) {
        bool woken = connections_poll(&fetcher->brokers, wake_fd, until_ns), ended = false;
        list_foreach (node, &fetcher->brokers.all) {
            struct own_connection *broker = list_entry(node, struct own_connection, node);
            ended |= broker->call && receive_response(fetcher, broker);
        }
        if (ended || woken || job_now_ns() >= until_ns)
            return woken;
    }
}

int64_t fetcher_known_until(const struct fetcher *fetcher)
{
    /* The last request has waited for records, and the next one does so now. */
    int64_t ms = 2 * (int64_t)fetcher->settings.wait_ms, until_ns = INT64_MAX;
    list_foreach (node, &fetcher->partitions) {
        const struct fetcher_partition *partition =
            list_entry(node, struct fetcher_partition, node);
        if (partition->at_end && !partition->batches)
            until_ns = int64_min(until_ns, clock_after_ms(partition->answered_ns, ms));
    }
    return until_ns;
}
