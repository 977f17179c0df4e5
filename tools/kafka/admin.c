/* admin.c - see admin.h. */
#include "tools/kafka/admin.h"

#include <stdarg.h>
#include <stdio.h>

enum { MARGIN_MS = 5000 }; /* between librdkafka's time limit and that of admin_await */

struct failure admin_failure(rd_kafka_resp_err_t error, const char *text, const char *format, ...)
{
    struct failure failure = { .error = error };
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(failure.what, sizeof(failure.what), format, arguments);
    va_end(arguments);
    (void)snprintf(
        failure.text, sizeof(failure.text), "%s", text && *text ? text : rd_kafka_err2str(error));
    return failure;
}

int admin_check(struct session *session, struct failure failure)
{
    if (!failure.error)
        return EXIT_DONE;
    if (failure.of_request && session_is_connection_error(failure.error))
        return session_unreachable(session);
    return session_failed(session, failure.what, failure.error, failure.text);
}

struct admin_call admin_begin(struct session *session, rd_kafka_admin_op_t op)
{
    struct admin_call call = { rd_kafka_AdminOptions_new(session->rk, op),
        rd_kafka_queue_new(session->rk) };
    int limit_ms = session_timeout_ms(session) + (session->abandons_requests ? MARGIN_MS : 0);

    (void)rd_kafka_AdminOptions_set_request_timeout(call.options, limit_ms, NULL, 0);
    return call;
}

struct failure admin_await(
    struct session *session, struct admin_call call, const char *what, rd_kafka_event_t **ret)
{
    int limit_ms = session_timeout_ms(session) + (session->abandons_requests ? 0 : MARGIN_MS);
    rd_kafka_event_t *event = rd_kafka_queue_poll(call.queue, limit_ms);
    rd_kafka_resp_err_t error = event ? rd_kafka_event_error(event) : RD_KAFKA_RESP_ERR__TIMED_OUT;

    rd_kafka_queue_destroy(call.queue);
    rd_kafka_AdminOptions_destroy(call.options);
    *ret = error ? NULL : event;
    if (!error)
        return (struct failure){ 0 };
    struct failure failure =
        admin_failure(error, event ? rd_kafka_event_error_string(event) : NULL, "%s", what);
    failure.of_request = true;
    if (event)
        rd_kafka_event_destroy(event);
    return failure;
}
