/*
 * reader.h - clients that one thread at a time uses: to read records, and for requests to the
 * coordinators of groups.
 *
 * A client of librdkafka cannot read a partition at two positions at once. Clients are reused,
 * because connecting takes time.
 *
 * After a request to a coordinator has timed out, librdkafka 2.0 ends the process with a failed
 * assertion as soon as the coordinator can be reached again. So the console abandons a request
 * earlier than librdkafka would, and destroys the client.
 */
#ifndef CONSOLE_READER_H
#define CONSOLE_READER_H

#include "tools/console/cluster.h"

struct console_reader {
    struct session session;
    struct console_reader *next;
    bool lost; /* a request was abandoned: the client must not be used again */
};

struct readers {
    struct cluster *cluster;
    pthread_mutex_t mutex;
    struct console_reader *idle;
    size_t idle_count;
};

void readers_open(struct readers *readers, struct cluster *cluster);
/* Return a client that no other thread uses, or NULL if none can be created. With `follow`, the
 * client is configured to wait for new records. */
struct console_reader *reader_take(struct readers *readers, bool follow);
/* Give a client back. The caller must have stopped reading all partitions. */
void reader_return(struct readers *readers, struct console_reader *reader, bool follow);

/* Give a client back after an admin request. Returns the error of the request. */
rd_kafka_resp_err_t reader_finish(
    struct readers *readers, struct console_reader *reader, struct failure failure);

enum { READER_BATCH_MAX = 1000 };

/* Wait until `queue` has messages, and take up to READER_BATCH_MAX of them. Returns their number.
 */
size_t reader_poll(rd_kafka_queue_t *queue, int timeout_ms, rd_kafka_message_t **messages);

#endif
