/* Decides whether a task's own producer tries again after an error. See own_producer.h. */
#include <errno.h>

#include "protocol/base/numbers.h"
#include "tools/cluster/client/own_producer.h"

/* The first pause is short, because Kafka refuses the start of a transaction until it has written
 * the markers of the last one. */
enum { PAUSE_MS = 4, PAUSE_MAX_MS = 500 };

struct retry retry_begin(const struct own_producer *producer)
{
    int64_t end_ns = clock_after_ms(job_now_ns(), producer->transaction_timeout_ms);
    return (struct retry){ .end_ns = producer->attempt->in_transaction ? end_ns : INT64_MAX };
}

int retry_judge(
    struct own_producer *producer, struct retry *retry, const char *what, rd_kafka_resp_err_t error)
{
    struct attempt *attempt = producer->attempt;
    if (error == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE) {
        attempt->worker->old_cluster = true;
        return attempt_fail(
            attempt, -EAGAIN, "a broker is older than Kafka 2.4, so librdkafka writes from now on");
    }
    if (!client_error_can_pass(error) || job_now_ns() >= retry->end_ns)
        return attempt_error(attempt, what, error);
    if (attempt_is_overdue(attempt))
        return -ECANCELED;
    attempt_log_wait(attempt, &retry->warn_ns, what, rd_kafka_err2str(error));
    return 0;
}

int64_t retry_pause(struct retry *retry)
{
    retry->pause_ms = retry->pause_ms ? int64_min(2 * retry->pause_ms, PAUSE_MAX_MS) : PAUSE_MS;
    return clock_after_ms(job_now_ns(), retry->pause_ms);
}
