/*
 * admin.h - sends an admin request of librdkafka, and describes its failure.
 *
 * The requests of group_info.h and topic_admin.h print nothing. They return a struct failure, which
 * a command passes to admin_check and the console turns into an HTTP response.
 */
#ifndef TOOLS_KAFKA_ADMIN_H
#define TOOLS_KAFKA_ADMIN_H

#include "tools/kafka/session.h"

enum { ADMIN_TEXT_SIZE = 512 };

/* The outcome of a request. A zeroed struct means success. */
struct failure {
    rd_kafka_resp_err_t error;
    bool of_request;            /* the whole request failed, not one of its topics or groups */
    char what[ADMIN_TEXT_SIZE]; /* the subject of the error message */
    char text[ADMIN_TEXT_SIZE]; /* the reason */
};

/* Return a failure whose subject is formatted as by printf. If `text` is NULL or empty, the reason
 * is the description of `error`. */
struct failure admin_failure(rd_kafka_resp_err_t error, const char *text, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Print the error message of `failure`, unless it means success. Returns the exit code. */
int admin_check(struct session *session, struct failure failure) MUST_CHECK;

/* The last two arguments of an admin request, such as rd_kafka_DeleteTopics. */
struct admin_call {
    rd_kafka_AdminOptions_t *options;
    rd_kafka_queue_t *queue;
};

/* Prepare a request with the session's time limit. Send it, then call admin_await. */
struct admin_call admin_begin(struct session *session, rd_kafka_admin_op_t op) MUST_CHECK;
/* Wait for the response, and release `call`. After success the caller destroys *ret. */
struct failure admin_await(struct session *session, struct admin_call call, const char *what,
    rd_kafka_event_t **ret) MUST_CHECK;

#endif
