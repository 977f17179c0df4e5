/*
 * fetcher.h - fetches the committed record batches of partitions from their leaders, on the thread
 * of a task. librdkafka only finds the leaders: its work for each message would cost more than
 * most processors.
 *
 * Each broker has one connection, without TLS and SASL, and at most one request in flight. A
 * partition holds the batches of one response, and is fetched again when its owner has taken them.
 * Failures that can pass are retried here: the partition loses its leader, and looks for it again
 * after a pause.
 */
#ifndef CLUSTER_FETCHER_H
#define CLUSTER_FETCHER_H

#include <librdkafka/rdkafka.h>

#include "protocol/base/buffer.h"
#include "protocol/base/list.h"
#include "protocol/messages.h"
#include "tools/link.h"

enum { FETCHER_TEXT_SIZE = 256 };

/* The properties of librdkafka that apply to the fetcher, too. */
struct fetcher_settings {
    char client_id[FETCHER_TEXT_SIZE];
    int family; /* of addresses, or AF_UNSPEC */
    int32_t wait_ms, min_bytes, max_bytes, partition_bytes;
    int32_t timeout_ms, pause_ms, refresh_ms;
};

enum fetcher_call { FETCHER_NO_CALL, FETCHER_VERSIONS, FETCHER_FETCH };

struct fetcher_broker {
    struct list node;
    char *host;
    int port;
    unsigned address; /* which of the host's addresses is tried next */
    struct link link;
    enum fetcher_call call; /* the request in flight */
    uint32_t correlation_id;
    int64_t sent_ns;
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
    struct fetcher_broker *leader; /* NULL: not known */
    bool asked;                    /* it is in the leader's request */
    int64_t due_ns;                /* when it needs a request, or a search for its leader */
    int64_t pause_ms;              /* before the last retry */
    int64_t answered_ns;           /* when its last answered request was sent */
    int64_t checked_ns;            /* when its leader was last asked for */
};

struct fetcher {
    rd_kafka_t *rk;
    struct fetcher_settings settings;
    struct buffer_pool *buffers;
    struct list partitions; /* the last ones have got records last */
    struct list brokers;
    struct arena arena;
    struct pollfd *polls;
    size_t poll_capacity;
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
/* Append a request for the wanted partitions of a broker to `out`, and set their `asked`. */
void fetch_encode(struct fetcher *fetcher, const struct fetcher_broker *broker, struct out *out);
/* Pass a response to the partitions that were asked for. Returns 0 or -EBADMSG. */
int fetch_apply(
    struct fetcher *fetcher, const struct fetcher_broker *broker, struct bytes frame) MUST_CHECK;
/* End the fetching of a partition, or let it look for its leader again if the error can pass. */
void fetch_failed(
    const struct fetcher *fetcher, struct fetcher_partition *partition, rd_kafka_resp_err_t error);

/* ---- leaders.c ------------------------------------------------------------------------------- */

/* Ask for the leaders that are due. */
void leaders_find(struct fetcher *fetcher, int64_t now);

#endif
