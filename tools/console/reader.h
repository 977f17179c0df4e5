/*
 * reader.h - clients that one thread at a time uses: to read records, and for requests to the
 * coordinators of groups.
 *
 * A client of librdkafka reads a partition only once at a time. Clients are used again, because it
 * takes time to connect.
 *
 * After a request to a coordinator has timed out, librdkafka 2.0 ends the process with a failed
 * assertion as soon as the coordinator can be reached again. So reader_await gives up earlier than
 * librdkafka, and such a client is destroyed.
 */
#ifndef CONSOLE_READER_H
#define CONSOLE_READER_H

#include "tools/console/cluster.h"

struct console_reader {
    struct session session;
    struct console_reader *next;
    bool lost; /* a request was given up: the client must not be used again */
};

struct readers {
    struct cluster *cluster;
    pthread_mutex_t mutex;
    struct console_reader *idle;
    size_t idle_count;
};

void readers_open(struct readers *readers, struct cluster *cluster);
/* Return a client that no other thread uses, or NULL if none can be created. With `follow`, it is
 * made for waiting for new records. */
struct console_reader *reader_take(struct readers *readers, bool follow);
/* Give a client back. It must not read any partition. */
void reader_return(struct readers *readers, struct console_reader *reader, bool follow);

/* Wait for the result of an admin request, whose options are those of cluster_admin_options.
 * Returns NULL if none arrives in time. The caller destroys the event. */
rd_kafka_event_t *reader_await(
    struct console_reader *reader, struct cluster *cluster, rd_kafka_queue_t *queue) MUST_CHECK;

enum { READER_BATCH_MAX = 1000 };

/* Wait until `queue` has messages, and take up to READER_BATCH_MAX of them. Returns their number.
 */
size_t reader_poll(rd_kafka_queue_t *queue, int timeout_ms, rd_kafka_message_t **messages);

#endif
