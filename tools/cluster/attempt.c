/* Begins and ends an attempt, and has what its other files share. See worker.h. */
#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/eventfd.h>

#include "protocol/base/mem.h"
#include "tools/cluster/worker.h"

enum { BUFFERS_KEPT = 4 << 20, NUMBER_SIZE = 24 };

int attempt_fail(struct attempt *attempt, int status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(attempt->worker->reason, sizeof(attempt->worker->reason), format, args);
    va_end(args);
    return status;
}

int attempt_error(struct attempt *attempt, const char *what, rd_kafka_resp_err_t error)
{
    return attempt_fail(attempt, client_error_is_permanent(error) ? -EIO : -EAGAIN, "%s: %s (%s)",
        what, rd_kafka_err2str(error), rd_kafka_err2name(error));
}

void attempt_wait(struct attempt *attempt, int64_t until_ns)
{
    struct pollfd wake = { .fd = attempt->worker->wake_fd, .events = POLLIN };
    int64_t now = job_now_ns(), ms = until_ns > now ? (until_ns - now) / CLOCK_NS_PER_MS + 1 : 0;
    eventfd_t ignored;
    if (poll(&wake, 1, ms < WORKER_POLL_MS ? (int)ms : WORKER_POLL_MS) > 0)
        (void)eventfd_read(wake.fd, &ignored);
}

void attempt_log_wait(
    const struct attempt *attempt, int64_t *next_ns, const char *what, rd_kafka_resp_err_t error)
{
    int64_t now = job_now_ns();
    if (now < *next_ns)
        return;
    if (*next_ns)
        job_log(LOG_WARNING, "%s: task %d is still waiting for %s: %s", attempt->processor->name,
            attempt->worker->index, what, rd_kafka_err2str(error));
    *next_ns = clock_after_ms(now, WORKER_WARN_MS);
}

int attempt_range(struct attempt *attempt, const char *topic, int32_t partition, int64_t *ret_low,
    int64_t *ret_high)
{
    for (int64_t warn_ns = 0; !attempt_must_stop(attempt);) {
        rd_kafka_resp_err_t error = rd_kafka_query_watermark_offsets(
            attempt->consumer.rk, topic, partition, ret_low, ret_high, WORKER_CALL_MS);
        if (!error && *ret_low >= 0 && *ret_high >= 0)
            return 0;
        if (client_error_is_permanent(error))
            return attempt_error(attempt, topic, error);
        attempt_log_wait(attempt, &warn_ns, topic, error);
        (void)rd_kafka_poll(attempt->consumer.rk, WORKER_POLL_MS);
    }
    return -ECANCELED;
}

int attempt_start_feed(struct attempt *attempt, struct feed *feed)
{
    rd_kafka_resp_err_t error = feed_start(&attempt->feeds, feed);
    return error ? attempt_error(attempt, feed->topic, error) : 0;
}

/* Let librdkafka fetch at once. Before version 2.2 it pauses for up to a second after a queue was
 * full, unless it has to send another request. */
static void resume_fetching(struct attempt *attempt, struct feed *feed)
{
    int64_t low, high;
    if (feed->at_end || (feed->taken_bytes < attempt->queue_bytes / 2 &&
                            feed->taken_records < WORKER_QUEUE_RECORDS / 2))
        return;
    feed->taken_bytes = feed->taken_records = 0;
    (void)rd_kafka_query_watermark_offsets(
        attempt->consumer.rk, feed->topic, feed->partition, &low, &high, WORKER_CALL_MS);
}

int attempt_read(struct attempt *attempt, struct feed *feed, struct buffer **ret, int64_t *ret_end)
{
    rd_kafka_resp_err_t error = feed_read(&attempt->feeds, feed, ret, ret_end);
    if (error)
        return attempt_error(attempt, feed->topic, error);
    if (!*ret)
        resume_fetching(attempt, feed);
    return 0;
}

int attempt_run_task(struct attempt *attempt, struct task *task, enum task_job job)
{
    static const enum log_level levels[] = { LOG_ERROR, LOG_WARNING, LOG_INFO };
    const char *name = attempt->processor->name;
    task->now_ms = job_wall_ms();
    task_run(task, job);
    task_release_chunks(task);
    for (size_t i = 0; i < task->line_count; i++) {
        size_t level = (size_t)task->lines[i].level;
        if (level < ARRAY_COUNT(levels))
            job_log(levels[level], "%s: %s", name, task->lines[i].text);
    }
    if (task->lines_lost)
        job_log(LOG_WARNING, "%s logged %llu more lines, which are dropped", name,
            (unsigned long long)task->lines_lost);
    return task->status == TASK_FAILED ? attempt_fail(attempt, -EIO, "%s", task->reason) : 0;
}

/* ---- begin and end --------------------------------------------------------------------------- */

static size_t queue_bytes(const struct job_processor *processor)
{
    size_t partitions = 0;
    for (size_t i = 0; i < processor->settings.input_count; i++)
        partitions += (size_t)((processor->layout.inputs[i] - 1) / processor->layout.tasks + 1);
    size_t share = partitions ? WORKER_QUEUES_BYTES / partitions : 0;
    share = share < WORKER_QUEUE_BYTES_MAX ? share : WORKER_QUEUE_BYTES_MAX;
    return share > WORKER_QUEUE_BYTES_MIN ? share : WORKER_QUEUE_BYTES_MIN;
}

/* Open the consumer of the task. It reads the offsets of the group, but is no member. */
static int open_consumer(struct attempt *attempt)
{
    char kilobytes[NUMBER_SIZE], records[NUMBER_SIZE];
    attempt->queue_bytes = queue_bytes(attempt->processor);
    (void)snprintf(kilobytes, sizeof(kilobytes), "%zu", attempt->queue_bytes / 1024);
    (void)snprintf(records, sizeof(records), "%d", WORKER_QUEUE_RECORDS);
    const struct client_setting settings[] = {
        { "group.id", attempt->processor->name },
        { "isolation.level", "read_committed" },
        { "enable.auto.commit", "false" },
        { "enable.auto.offset.store", "false" },
        { "enable.partition.eof", "true" },
        { "auto.offset.reset", "error" },
        { "fetch.wait.max.ms", "100", true }, /* the end of a partition is known so much later */
        { "fetch.error.backoff.ms", "100", true },
        { "queued.max.messages.kbytes", kilobytes, true },
        { "queued.min.messages", records, true },
        { NULL },
    };
    rd_kafka_conf_t *conf =
        session_conf(&attempt->consumer, &attempt->processor->job->options->common);
    (void)rd_kafka_conf_set(conf, "fetch.queue.backoff.ms", "10", NULL, 0); /* since version 2.2 */
    attempt->consumer.no_warnings = true;
    if (client_open(&attempt->consumer, RD_KAFKA_CONSUMER, conf, settings))
        return attempt_fail(attempt, -EIO, "can't create a consumer");
    attempt->feeds.rk = attempt->consumer.rk;
    return 0;
}

int attempt_open(struct attempt *attempt, struct worker *worker)
{
    const struct job_processor *processor = worker->processor;
    *attempt = (struct attempt){ .worker = worker,
        .processor = processor,
        .feeds.wake_fd = worker->wake_fd,
        .changelogs = mem_zalloc(processor->settings.store_count, sizeof(*attempt->changelogs)),
        .stated.time = TASK_NO_TIME };
    buffer_pool_init(&attempt->feeds.buffers, BUFFERS_KEPT);
    int r = open_consumer(attempt);
    if (r == 0)
        r = transaction_connect(attempt);
    if (r == 0)
        r = positions_load(attempt);
    return r ? r : restore_stores(attempt);
}

static void close_task(struct attempt *attempt, struct fed_task *fed)
{
    if (!fed->task)
        return;
    for (size_t i = 0; i < fed->task->input_count; i++) {
        feed_stop(&fed->feeds[i]);
        if (fed->feeds[i].writers)
            writers_done(fed->feeds[i].writers);
        mem_free(fed->feeds[i].writers);
    }
    mem_free(fed->feeds);
    if (attempt_run_task(attempt, fed->task, TASK_END))
        job_log(LOG_WARNING, "%s: %s", attempt->processor->name, fed->task->reason);
    task_destroy(fed->task);
}

void attempt_close(struct attempt *attempt)
{
    transaction_disconnect(attempt);
    close_task(attempt, &attempt->own);
    close_task(attempt, &attempt->globals);
    activity_done(&attempt->activity);
    for (size_t i = 0; i < attempt->processor->settings.store_count; i++) {
        snapshot_done(&attempt->changelogs[i].snapshot);
        out_done(&attempt->changelogs[i].batches);
    }
    mem_free(attempt->changelogs);
    out_done(&attempt->checkpoint);
    feeds_done(&attempt->feeds);
    session_close(&attempt->consumer);
}
