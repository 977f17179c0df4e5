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
/* Return a message as a record of a batch. `headers` gets the encoded headers, without its earlier
 * content. The data of the result belongs to the message and to `headers`. */
struct record_view message_view(const rd_kafka_message_t *message, struct out *headers);
/* Send a copy of a record. `context` comes back in the delivery report. librdkafka takes the
 * timestamp 0 for the present time, so it becomes 1. Returns NULL, or an error to destroy. */
rd_kafka_error_t *message_send(rd_kafka_t *rk, rd_kafka_topic_t *topic, int32_t partition,
    const struct record_view *record, void *context) MUST_CHECK;

#endif
