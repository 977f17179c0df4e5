/*
 * refusal.h - finds out why a broker refuses the records of a producer.
 *
 * After a retriable error, such as a full disk, librdkafka sends the records again until they time
 * out, and then reports only a timeout. The error itself appears only in its debug log.
 */
#ifndef TOOLS_KAFKA_REFUSAL_H
#define TOOLS_KAFKA_REFUSAL_H

#include <librdkafka/rdkafka.h>
#include <stdbool.h>

/* The value of librdkafka's property `debug` for the lines that refusal_parse needs. */
#define REFUSAL_DEBUG "msg"

/* Return whether a line of librdkafka's log has the result of a produce request. If so, *ret is the
 * broker's error code; it is 0 after success and after a connection error. */
bool refusal_parse(const char *facility, const char *line, rd_kafka_resp_err_t *ret);
/* Return the description of an error of a delivery. */
const char *refusal_text(rd_kafka_resp_err_t error);

#endif
