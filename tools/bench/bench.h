/*
 * bench.h - the state of one run of `millrace bench`, and the functions that its files share.
 *
 * A function that returns bool returns false after it has called bench_fail. Times are nanoseconds
 * of the monotonic clock.
 */
#ifndef BENCH_BENCH_H
#define BENCH_BENCH_H

#include <time.h>

#include "protocol/base/random.h"
#include "protocol/kafka/compress.h"
#include "protocol/kafka/header.h"
#include "tools/bench/latency.h"
#include "tools/cli/command.h"
#include "tools/cli/interrupt.h"
#include "tools/kafka/client_file.h"
#include "tools/link/link.h"

#define NS_PER_S INT64_C(1000000000)

enum {
    /* The first value of each batch begins with a stamp: the id of the run, and the time at which
     * the batch was due. */
    STAMP_SIZE = 16,
    ERROR_CODES_MAX = 16,
    FAILURE_SIZE = 512,
};

/* The command line; 0 stands for an option that is not given. */
struct bench_settings {
    struct settings settings;
    const char *bootstrap, *command_config, *profile, *topic, *acks;
    struct texts configs, properties;
    int64_t partitions, replication_factor, connections, consumers;
    int64_t record_size, batch_size, fetch_size, keys, in_flight, rate;
    int64_t duration_s, records, bytes, warm_up_s, interval_s, timeout_s, broker_pid;
    bool verify, json;
};

/* A broker that leads partitions of the topic. */
struct leader {
    int32_t id;
    char *address;       /* HOST:PORT */
    int32_t *partitions; /* the ids of the partitions that it leads */
    size_t count, capacity;
    size_t next; /* number of batches sent to it; selects the next partition */
};

struct bench_partition {
    int64_t start, end; /* offsets, as of the last call of topic_read_offsets */
    int64_t position;   /* the next offset to fetch */
};

/* A produce request that waits for its response. */
struct pending {
    int64_t due;
    const struct prebuilt *request;
    uint32_t checksum;
};

/* A connection that produces or consumes. */
struct bench_client {
    struct link link;
    struct leader *leader;
    bool consumes, watches_output;
    uint32_t sent, answered; /* numbers of requests; they are also the correlation ids */
    int64_t waiting_since;   /* when the wait for the next response began */
    /* producers */
    struct pending *pending; /* a ring of --in-flight elements */
    size_t pending_first;
    int64_t next_batch; /* with --rate: the number of this producer's next batch */
    /* consumers */
    /* The partitions of this consumer; `moved`: those that had records in the last response. */
    int32_t *partitions, *moved;
    size_t partition_count, moved_count;
    int32_t session_id, session_epoch;
};

/* A whole produce request with one batch. Only its first `head_size` bytes vary. */
struct prebuilt {
    struct out frame;
    size_t batch_at, key_at, head_size; /* the head ends with the stamp */
    uint32_t tail_crc;
    int64_t records;
};

struct bench_traffic {
    int64_t records, bytes, requests; /* bytes of whole batches */
    uint32_t checksum;                /* sum of the CRCs of the batches' records, with --verify */
};

/* The counters of a run at one time, or the difference between two times. */
struct counters {
    int64_t time, client_cpu, broker_cpu;
    struct bench_traffic produced, consumed;
};

struct latencies {
    struct latency ack, end_to_end;
};

/* The figures of an interval, or of the whole run. */
struct figures {
    struct counters counters;
    struct latency_summary ack, end_to_end;
};

struct error_count {
    int16_t code;
    int64_t count;
};

struct bench {
    const struct bench_settings *settings;
    bool produces, consumes;
    int16_t acks;
    uint64_t id;
    struct random random;
    struct interrupt interrupt;
    struct arena arena; /* holds the last decoded response */
    struct compressor compressor;
    clockid_t broker_clock;

    /* the cluster */
    struct client_file file; /* includes the properties given with -X */
    char *bootstrap;         /* HOST:PORT,... */
    struct bench_tls *tls;   /* NULL: plaintext */
    struct bench_sasl *sasl; /* NULL: no login */
    struct link control;
    char *control_address, *controller_address, *topic;
    bool delete_topic;
    struct leader *leaders;
    struct bench_partition *partitions;
    size_t leader_count, partition_count;

    /* the load */
    struct bench_client *clients; /* first the producers, then the consumers */
    size_t producer_count, client_count;
    struct prebuilt full, last; /* `last`: the final, smaller batch, if there is one */
    int64_t now, start, wall_offset;
    int64_t batch_limit;               /* batches to send; INT64_MAX: until the time is over */
    int64_t batches_due, batches_sent; /* `batches_due` is used only with a rate */
    int64_t in_flight;
    bool stopped;            /* no more batches are sent */
    int64_t offsets_fetched; /* includes other producers' records, and gaps */

    /* the results */
    struct counters total; /* since the start, with the warm-up */
    struct counters measure_start, interval_start;
    bool measuring;
    struct latencies measured, interval;
    struct figures *intervals;
    size_t interval_count, interval_capacity;
    struct error_count errors[ERROR_CODES_MAX];
    size_t error_count;
    int exit_code;
    char failure[FAILURE_SIZE];
};

/* ---- calls.c: failures, and requests for which the program waits ---- */

int64_t bench_clock(clockid_t clock);
/* Set the exit code and the message, unless an earlier failure has set them. Returns false. */
bool bench_fail(struct bench *bench, int exit_code, const char *format, ...) PRINTF_LIKE(3, 4);
/* Call bench_fail with a message for `error`, which is an error of a link, -ETIMEDOUT, -EINTR or
 * -EBADMSG. Returns false. */
bool bench_fail_link(struct bench *bench, const char *address, int error);
/* Count an error code of the broker. */
void bench_count_error(struct bench *bench, int16_t code);
/* Append a request to `out`, in the one version of the API that this program uses. */
void call_encode(enum api_key key, uint32_t correlation_id, const void *request, struct out *out);
/* Decode a response into `bench->arena`, which is reset first. Returns 0 or -EBADMSG. */
int call_decode(struct bench *bench, enum api_key key, uint32_t correlation_id, struct bytes frame,
    void *response) MUST_CHECK;
/* Send a request and wait for its response. Returns 0 or an error for bench_fail_link. */
int call(struct bench *bench, struct link *link, enum api_key key, const void *request,
    void *response) MUST_CHECK;
/* Connect to HOST:PORT, wait until the broker has answered, and log in. Returns 0 or an error for
 * bench_fail_link. */
int call_connect(struct bench *bench, struct link *link, const char *address) MUST_CHECK;
/* Split HOST:PORT. Returns the host in new memory, or NULL if the text has another form. */
char *address_split(const char *address, const char **ret_port);

/* ---- topic.c ---- */

/* Connect, create the topic if necessary, and wait until the leaders of all partitions answer. */
bool topic_open(struct bench *bench);
/* Read the start and the end of each partition. */
bool topic_read_offsets(struct bench *bench);
/* Return the sum of the end offsets. */
int64_t topic_end(const struct bench *bench);
/* Delete the topic if it is temporary, and free what topic_open has allocated. */
void topic_close(struct bench *bench);

/* ---- producer.c, consumer.c ---- */

/* Build the requests, and compute how many batches are to be sent. */
void producer_prepare(struct bench *bench);
/* Return the time at which the batch with this number is due, at a fixed rate. */
int64_t producer_due(const struct bench *bench, int64_t batch);
/* Return how many batches are due at `bench->now`, at a fixed rate. */
int64_t producer_count_due(const struct bench *bench);
/* Return whether the connection may send a request now. */
bool producer_is_ready(const struct bench *bench, const struct bench_client *client);
/* Queue the requests that may be sent now. */
void producer_queue(struct bench *bench, struct bench_client *client);
bool producer_handle(struct bench *bench, struct bench_client *client, struct bytes frame);
/* Queue the next fetch request. */
void consumer_queue(struct bench *bench, struct bench_client *client);
/* Ask the broker to remove the fetch session, without waiting for the response. */
void consumer_end_session(struct bench_client *client);
bool consumer_handle(struct bench *bench, struct bench_client *client, struct bytes frame);

/* ---- load.c ---- */

/* Open the connections, run the load, check the counts, and close the connections. */
void load_run(struct bench *bench);

/* ---- report.c ---- */

/* Begin to measure: at the start, and again at the end of the warm-up. */
void report_begin(struct bench *bench);
/* Finish an interval: keep its figures, and show them on a terminal. */
void report_interval(struct bench *bench);
/* Print the results as tables or JSON. */
void report_print(const struct bench *bench);

#endif
