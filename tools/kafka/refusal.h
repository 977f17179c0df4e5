/*
 * refusal.h - finds out why a broker refuses the records of a producer.
 *
 * After an error that may pass, such as a full disk, librdkafka sends the records again until their
 * time is over, and then reports only a timeout. The error itself appears only in its debug log.
 */
#ifndef TOOLS_KAFKA_REFUSAL_H
#define TOOLS_KAFKA_REFUSAL_H

#include <librdkafka/rdkafka.h>
#include <stdbool.h>

/* The value of librdkafka's property `debug` for the lines that refusal_parse needs. */
#define REFUSAL_DEBUG "msg"

/* Return whether a line of the log has the result of a produce request. Then *ret is the broker's
 * error, or 0 after success or an error of the connection. */
bool refusal_parse(const char *facility, const char *line, rd_kafka_resp_err_t *ret);
/* Return the description of an error of a delivery. */
const char *refusal_text(rd_kafka_resp_err_t error);

#endif
