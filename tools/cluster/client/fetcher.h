/*
 * fetcher.h - fetches the committed record batches of partitions from their leaders, on the thread
 * of a task. librdkafka only finds the leaders: its work for each message would cost more than
 * most processors.
 *
 * A partition holds the batches of one response, and is fetched again when its owner has taken
 * them. Failures that can pass are retried here: the partition loses its leader, and looks for it
 * again after a pause.
 */
#ifndef TOOLS_CLUSTER_CLIENT_FETCHER_H
#define TOOLS_CLUSTER_CLIENT_FETCHER_H

#include "protocol/base/buffer.h"
#include "tools/cluster/client/connection.h"

/* The properties of librdkafka that apply to the fetcher, too. */
struct fetcher_settings {
    int32_t wait_ms, min_bytes, max_bytes, partition_bytes;
    int32_t pause_ms, refresh_ms;
};

struct fetcher_partition {
    /* ---- set by the owner before fetcher_add ---- */
    const char *topic;
    int32_t index;
    int64_t next_offset; /* then: after all that was fetched */

    /* ---- results ---- */
    struct buffer *batches; /* NULL: none. The owner takes the reference. */
    int64_t batches_end;    /* the offset after them */
    int64_t high_watermark; /* -1: not known */
    bool at_end;            /* the leader answers, and has no committed records from next_offset */
    /* Fetching has ended because of this error, or because only librdkafka can read the partition:
     * the broker or the format of the records is too old. */
    rd_kafka_resp_err_t error;
    bool unsupported;
    rd_kafka_resp_err_t trouble; /* a failure that can pass; until a fetch succeeds */

    /* ---- private ---- */
    struct list node;
    struct own_connection *leader; /* NULL: not known */
    bool asked;                    /* it is in the leader's request */
    int64_t due_ns;                /* when it needs a request, or a search for its leader */
    int64_t pause_ms;              /* before the last retry */
    int64_t answered_ns;           /* when its last answered request was sent */
    int64_t checked_ns;            /* when its leader was last asked for */
};

struct fetcher {
    struct connections brokers;
    struct fetcher_settings settings;
    struct buffer_pool *buffers;
    struct list partitions; /* the last ones have got records last */
};

/* Initialize a fetcher with the properties of a consumer. Returns false if they need librdkafka's
 * own connections; then no partition may be added. */
bool fetcher_init(struct fetcher *fetcher, rd_kafka_t *rk, struct buffer_pool *buffers);
/* Close the connections. Remove all partitions first. Accepts a zeroed fetcher. */
void fetcher_done(struct fetcher *fetcher);
void fetcher_add(struct fetcher *fetcher, struct fetcher_partition *partition);
void fetcher_remove(struct fetcher *fetcher, struct fetcher_partition *partition);

/* Send the requests that are due. A search for a leader can block for a second. Returns when the
 * next request is due, or INT64_MAX. */
int64_t fetcher_send(struct fetcher *fetcher);
/* Handle the responses that have arrived. If there is none, wait for one until `until_ns`, or until
 * `wake_fd` is readable (-1: none). Returns whether it is readable. */
bool fetcher_receive(struct fetcher *fetcher, int wake_fd, int64_t until_ns);
/* Return the time until which the partitions count as having no new records if they are at their
 * end, or INT64_MAX. It is in the past if responses are late, or were left unread for long. */
int64_t fetcher_known_until(const struct fetcher *fetcher);

/* ---- fetch.c: the contents of requests and responses ----------------------------------------- */

/* Return whether a partition can take further batches. */
static inline bool fetch_is_wanted(const struct fetcher_partition *partition)
{
    return !partition->batches && !partition->error && !partition->unsupported;
}
/* Send a request for the wanted partitions of a broker, and set their `asked`. */
rd_kafka_resp_err_t fetch_send(struct fetcher *fetcher, struct own_connection *broker) MUST_CHECK;
/* Pass a response to the partitions that were asked for. */
void fetch_apply(struct fetcher *fetcher, const struct own_connection *broker,
    const struct fetch_response *response);
/* End the fetching of a partition, or let it look for its leader again if the error can pass. */
void fetch_failed(
    const struct fetcher *fetcher, struct fetcher_partition *partition, rd_kafka_resp_err_t error);

/* ---- leaders.c ------------------------------------------------------------------------------- */

/* Ask for the leaders that are due. */
void leaders_find(struct fetcher *fetcher, int64_t now);

#endif
