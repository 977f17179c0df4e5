/* message.h - converts between the messages of librdkafka and records. */
#ifndef TOOLS_KAFKA_MESSAGE_H
#define TOOLS_KAFKA_MESSAGE_H

#include <librdkafka/rdkafka.h>

#include "protocol/kafka/record.h"
#include "tools/cli/record.h"

/* The headers of a message as the array that struct record needs. Zeroed: empty. The caller frees
 * `items`. */
struct message_headers {
    struct client_header *items;
    size_t capacity;
};

/* Return a message as a record. Its data belongs to the message and to `headers`. */
struct record message_record(const rd_kafka_message_t *message, struct message_headers *headers);
/* Return a message as a record of a batch. The content of `headers` is replaced by the encoded
 * headers. The result points into the message and into `headers`. */
struct record_view message_view(const rd_kafka_message_t *message, struct out *headers);
/* Send a copy of a record. `context` comes back in the delivery report. A timestamp of 0 is sent as
 * 1, because 0 means "now" to librdkafka. Returns NULL, or an error that the caller destroys. */
rd_kafka_error_t *message_send(rd_kafka_t *rk, rd_kafka_topic_t *topic, int32_t partition,
    const struct record_view *record, void *context) MUST_CHECK;

#endif
