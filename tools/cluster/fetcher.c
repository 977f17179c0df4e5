/* The connections of a fetcher. See fetcher.h. */
#include "tools/cluster/fetcher.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/base/mem.h"
#include "protocol/numbers.h"
#include "tools/cluster/job.h"
#include "tools/link_request.h"

enum {
    /* So long after a response was due, the ends and the leaders of its partitions are in doubt. */
    LATE_MS = 1000,
    /* A partition has the batches of up to three responses: one here, and two in the task. */
    RESPONSES_HELD = 3,
    RESPONSE_BYTES_MAX = 16 << 20,
    PORT_SIZE = 16,
};

/* ---- begin and end --------------------------------------------------------------------------- */

/* Return a property of the consumer, in `text`. It is empty if it is not set, or too long. */
static const char *property(rd_kafka_t *rk, const char *key, char text[FETCHER_TEXT_SIZE])
{
    size_t size = FETCHER_TEXT_SIZE;
    if (rd_kafka_conf_get(rd_kafka_conf(rk), key, text, &size) || size > FETCHER_TEXT_SIZE)
        *text = '\0';
    return text;
}

static int32_t number_property(rd_kafka_t *rk, const char *key)
{
    char text[FETCHER_TEXT_SIZE];
    return (int32_t)strtol(property(rk, key, text), NULL, 10);
}

bool fetcher_init(struct fetcher *fetcher, rd_kafka_t *rk, struct buffer_pool *buffers)
{
    char text[FETCHER_TEXT_SIZE];
    int64_t queue_bytes = INT64_C(1024) * number_property(rk, "queued.max.messages.kbytes");
    (void)property(rk, "broker.address.family", text);
    *fetcher = (struct fetcher){ .rk = rk, .buffers = buffers };
    fetcher->settings = (struct fetcher_settings){
        .family = strcmp(text, "v4") == 0   ? AF_INET
                  : strcmp(text, "v6") == 0 ? AF_INET6
                                            : AF_UNSPEC,
        .wait_ms = number_property(rk, "fetch.wait.max.ms"),
        .min_bytes = number_property(rk, "fetch.min.bytes"),
        .max_bytes = (int32_t)int64_min(number_property(rk, "fetch.max.bytes"), RESPONSE_BYTES_MAX),
        .partition_bytes = (int32_t)int64_min(
            number_property(rk, "fetch.message.max.bytes"), queue_bytes / RESPONSES_HELD),
        .timeout_ms = number_property(rk, "socket.timeout.ms"),
        .pause_ms = number_property(rk, "fetch.error.backoff.ms"),
        .refresh_ms = number_property(rk, "topic.metadata.refresh.interval.ms"),
    };
    list_init(&fetcher->partitions);
    list_init(&fetcher->brokers);
    arena_init(&fetcher->arena, LINK_FRAME_MAX);
    return *property(rk, "client.id", fetcher->settings.client_id) &&
           strcmp(property(rk, "security.protocol", text), "plaintext") == 0 &&
           !*property(rk, "client.rack", text) && !*property(rk, "plugin.library.paths", text);
}

void fetcher_done(struct fetcher *fetcher)
{
    for (struct list *node; fetcher->rk && (node = list_pop(&fetcher->brokers));) {
        struct fetcher_broker *broker = list_entry(node, struct fetcher_broker, node);
        link_close(&broker->link);
        mem_free(broker->host);
        mem_free(broker);
    }
    arena_done(&fetcher->arena);
    mem_free(fetcher->polls);
}

/* Close a connection. With an error, the partitions of the broker look for their leader again. */
static void disconnect(
    struct fetcher *fetcher, struct fetcher_broker *broker, rd_kafka_resp_err_t error)
{
    broker->address += error && broker->call != FETCHER_FETCH;
    broker->call = FETCHER_NO_CALL;
    link_close(&broker->link);
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        if (partition->leader != broker)
            continue;
        partition->asked = false;
        if (error)
            fetch_failed(fetcher, partition, error);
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
    if (partition->asked) /* the request would block the connection while it waits for records */
        disconnect(fetcher, partition->leader, RD_KAFKA_RESP_ERR_NO_ERROR);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Start to connect to one of the broker's addresses. */
static rd_kafka_resp_err_t open_link(const struct fetcher *fetcher, struct fetcher_broker *broker)
{
    const struct addrinfo hints = { .ai_family = fetcher->settings.family,
        .ai_socktype = SOCK_STREAM,
        .ai_flags = AI_NUMERICSERV };
    struct addrinfo *all;
    char port[PORT_SIZE];
    (void)snprintf(port, sizeof(port), "%d", broker->port);
    if (getaddrinfo(broker->host, port, &hints, &all))
        return RD_KAFKA_RESP_ERR__RESOLVE;
    const struct addrinfo *one = all;
    for (unsigned i = 0; one && i < broker->address; i++)
        one = one->ai_next;
    broker->address = one ? broker->address : 0;
    int r = link_open(&broker->link, one ? one : all);
    freeaddrinfo(all);
    return r ? RD_KAFKA_RESP_ERR__TRANSPORT : RD_KAFKA_RESP_ERR_NO_ERROR;
}

/* Send a Fetch request; on a new connection, ask for the versions first. */
static void send_request(struct fetcher *fetcher, struct fetcher_broker *broker)
{
    struct out out = { 0 };
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    broker->call = broker->link.open ? FETCHER_FETCH : FETCHER_VERSIONS;
    broker->correlation_id++;
    if (broker->call == FETCHER_FETCH) {
        fetch_encode(fetcher, broker, &out);
    } else {
        struct api_versions_request request;
        codec_defaults(&api_versions_request_message, &request);
        link_request_encode(
            API_API_VERSIONS, broker->correlation_id, fetcher->settings.client_id, &request, &out);
        error = open_link(fetcher, broker);
    }
    (void)link_queue(&broker->link, bytes_of(out.data, out.len));
    out_done(&out);
    broker->sent_ns = job_now_ns();
    if (error || link_send(&broker->link))
        disconnect(fetcher, broker, error ? error : RD_KAFKA_RESP_ERR__TRANSPORT);
}

int64_t fetcher_send(struct fetcher *fetcher)
{
    int64_t now = job_now_ns(), next_ns = INT64_MAX;
    leaders_find(fetcher, now);
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        struct fetcher_broker *leader = partition->leader;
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

static int apply_versions(
    struct fetcher *fetcher, const struct fetcher_broker *broker, struct bytes frame)
{
    struct api_versions_response response;
    bool supported = false;
    int r = link_response_decode(
        API_API_VERSIONS, broker->correlation_id, frame, &fetcher->arena, &response);
    for (int32_t i = 0; r == 0 && i < response.api_keys_count; i++) {
        const struct api_versions_response_api_version *api = &response.api_keys[i];
        supported |= api->api_key == API_FETCH &&
                     versions_have((struct versions){ api->min_version, api->max_version },
                         link_request_version(API_FETCH));
    }
    return r || supported ? r : -ENOTSUP;
}

/* Send and receive until the socket blocks. Returns -EAGAIN if the response is not complete. */
static int transfer(struct link *link, struct bytes *ret_frame)
{
    int r = link_send(link);
    for (size_t had = SIZE_MAX; r == 0 && !link_next(link, ret_frame);) {
        size_t has = link->in.len - link->taken;
        r = has == had ? -EAGAIN : link_receive(link);
        had = has;
    }
    link_await_rest(link);
    return r;
}

/* Handle an event of a connection. Returns whether its request has ended. */
static bool handle_event(struct fetcher *fetcher, struct fetcher_broker *broker)
{
    struct bytes frame;
    int r = transfer(&broker->link, &frame);
    if (r == -EAGAIN)
        return false;
    if (r == 0)
        r = broker->call == FETCHER_FETCH ? fetch_apply(fetcher, broker, frame)
                                          : apply_versions(fetcher, broker, frame);
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        partition->unsupported |= r == -ENOTSUP && partition->leader == broker;
    }
    if (r)
        disconnect(fetcher, broker,
            r == -EBADMSG || r == -EPROTO ? RD_KAFKA_RESP_ERR__BAD_MSG
                                          : RD_KAFKA_RESP_ERR__TRANSPORT);
    broker->call = FETCHER_NO_CALL;
    return true;
}

/* Notice a broker that does not answer. */
static void check_time(struct fetcher *fetcher, struct fetcher_broker *broker, int64_t now)
{
    int64_t due_ns = clock_after_ms(broker->sent_ns, fetcher->settings.wait_ms);
    if (now >= clock_after_ms(due_ns, fetcher->settings.timeout_ms))
        disconnect(fetcher, broker, RD_KAFKA_RESP_ERR__TIMED_OUT);
    if (now < clock_after_ms(due_ns, LATE_MS))
        return;
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        if (partition->leader != broker)
            continue;
        partition->at_end = false;
        partition->trouble = RD_KAFKA_RESP_ERR__TIMED_OUT;
    }
}

/* Fill fetcher->polls: `wake_fd`, then an entry for each broker. Returns their number. */
static size_t list_polls(struct fetcher *fetcher, int wake_fd)
{
    size_t count = 0;
    mem_grow(fetcher->polls, &fetcher->poll_capacity, 1);
    fetcher->polls[count++] = (struct pollfd){ .fd = wake_fd, .events = POLLIN };
    list_foreach (node, &fetcher->brokers) {
        const struct fetcher_broker *broker = list_entry(node, struct fetcher_broker, node);
        mem_grow(fetcher->polls, &fetcher->poll_capacity, count + 1);
        fetcher->polls[count++] = (struct pollfd){ .fd = broker->call ? broker->link.fd : -1,
            .events = link_is_sending(&broker->link) ? POLLOUT : POLLIN };
    }
    return count;
}

bool fetcher_receive(struct fetcher *fetcher, int wake_fd, int64_t until_ns)
{
    for (int64_t now = job_now_ns();;) {
        size_t count = list_polls(fetcher, wake_fd), i = 1;
        int64_t ms = until_ns > now ? (until_ns - now - 1) / CLOCK_NS_PER_MS + 1 : 0;
        bool ended = poll(fetcher->polls, count, (int)int64_min(ms, INT32_MAX)) <= 0;
        now = job_now_ns();
        list_foreach (node, &fetcher->brokers) {
            struct fetcher_broker *broker = list_entry(node, struct fetcher_broker, node);
            if (fetcher->polls[i++].revents)
                ended |= handle_event(fetcher, broker);
            else if (broker->call)
                check_time(fetcher, broker, now);
        }
        if (ended || fetcher->polls[0].revents || now >= until_ns)
            return fetcher->polls[0].revents;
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
