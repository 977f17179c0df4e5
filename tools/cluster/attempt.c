/* Begins and ends an attempt, and has the helpers that the worker's files share. See worker.h. */
#include <errno.h>
#include <stdio.h>
#include <sys/eventfd.h>

#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "tools/cluster/worker.h"

enum { NUMBER_SIZE = 24 };

int attempt_error(struct attempt *attempt, const char *what, rd_kafka_resp_err_t error)
{
    return attempt_fail(attempt, client_error_is_permanent(error) ? -EIO : -EAGAIN, "%s: %s (%s)",
        what, rd_kafka_err2str(error), rd_kafka_err2name(error));
}

bool attempt_is_overdue(const struct attempt *attempt)
{
    int64_t stop_ns = atomic_load(&attempt->worker->stop_ns);
    return stop_ns &&
           (!attempt->in_transaction || job_now_ns() >= clock_after_ms(stop_ns, WORKER_STOP_MS));
}

char *attempt_transactional_id(const struct attempt *attempt)
{
    return mem_printf("%s-%d", attempt->processor->name, attempt->worker->index);
}

void attempt_wait(struct attempt *attempt, int64_t until_ns)
{
    struct fetcher *fetcher = &attempt->feeds.fetcher;
    eventfd_t ignored;
    until_ns = int64_min(until_ns, fetcher_send(fetcher));
    until_ns = int64_min(until_ns, clock_after_ms(job_now_ns(), WORKER_POLL_MS));
    if (fetcher_receive(fetcher, attempt->worker->wake_fd, until_ns))
        (void)eventfd_read(attempt->worker->wake_fd, &ignored);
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
        attempt_log_wait(attempt, &warn_ns, topic, rd_kafka_err2str(error));
        (void)rd_kafka_poll(attempt->consumer.rk, WORKER_POLL_MS);
    }
    return -ECANCELED;
}

int attempt_start_feed(struct attempt *attempt, struct feed *feed)
{
    rd_kafka_resp_err_t error = feed_start(&attempt->feeds, feed);
    return error ? attempt_error(attempt, feed->topic, error) : 0;
}

/* Make librdkafka fetch at once, by sending it another request. Before version 2.2 it otherwise
 * pauses for up to a second after a queue was full. */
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
    rd_kafka_resp_err_t trouble = feed->fetching ? feed->fetched.trouble : 0;
    if (!error && !*ret && feed->handle)
        resume_fetching(attempt, feed);
    if (!error && !trouble) {
        feed->warn_ns = 0;
        return 0;
    }
    char *place = mem_printf(
        "%s-%d at offset %lld", feed->topic, feed->partition, (long long)feed->next_offset);
    int r = error ? attempt_error(attempt, place, error) : 0;
    if (!error)
        attempt_log_wait(attempt, &feed->warn_ns, place, rd_kafka_err2str(trouble));
    mem_free(place);
    return r;
}

static void log_for_task(void *context, enum log_level level, const char *text)
{
    const struct attempt *attempt = context;
    if (level != LOG_DEBUG)
        job_log(level, "%s%s", attempt->processor->name, text);
}

void attempt_create_task(struct attempt *attempt, struct fed_task *fed, int32_t index)
{
    task_loop_init(&fed->loop, &attempt->processor->settings, index,
        (struct task_logger){ log_for_task, attempt });
    const char *state_dir = attempt->processor->job->options->state_dir;
    char *path = state_dir && index != TASK_GLOBAL
                     ? mem_printf("%s/%s.tasks/%d", state_dir, attempt->processor->name, index)
                     : NULL;
    const struct task_disk disk = { .path = path,
        .tasks = (uint32_t)attempt->processor->layout.tasks,
        .seed = (uint64_t)job_now_ns() };
    task_use_disk(fed->loop.task, &disk);
    mem_free(path);
}

int attempt_run_task(struct attempt *attempt, struct task_loop *loop, enum task_job job)
{
    const struct task_result *result = loop->result;
    if (job != TASK_STEP)
        loop->request->now_ms = job_wall_ms();
    task_run(loop->task, job);
    task_loop_end_job(loop);
    if (result->status == TASK_LOST)
        return attempt_fail(attempt, -EAGAIN, "%s", result->reason);
    return result->status == TASK_FAILED ? attempt_fail(attempt, -EIO, "%s", result->reason) : 0;
}

/* ---- begin and end --------------------------------------------------------------------------- */

static size_t queue_bytes(const struct job_processor *processor)
{
    size_t partitions = 0;
    for (size_t i = 0; i < processor->settings.input_count; i++) {
        int32_t tasks = targets_read_whole(&processor->settings, i) ? 1 : processor->layout.tasks;
        partitions += (size_t)((processor->layout.inputs[i] - 1) / tasks + 1);
    }
    size_t share = partitions ? WORKER_QUEUES_BYTES / partitions : 0;
    share = share < WORKER_QUEUE_BYTES_MAX ? share : WORKER_QUEUE_BYTES_MAX;
    return share > WORKER_QUEUE_BYTES_MIN ? share : WORKER_QUEUE_BYTES_MIN;
}

/* Open the consumer of the task. It reads the group's offsets, but does not join the group. */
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
        { "fetch.wait.max.ms", "100", true }, /* delays the end-of-partition event */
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
    feeds_init(&attempt->feeds, attempt->consumer.rk, attempt->worker->wake_fd);
    return 0;
}

int attempt_open(struct attempt *attempt, struct worker *worker)
{
    const struct job_processor *processor = worker->processor;
    *attempt = (struct attempt){ .worker = worker,
        .processor = processor,
        .changelogs = mem_zalloc(processor->settings.store_count, sizeof(*attempt->changelogs)),
        .stated.time = TASK_NO_TIME };
    int r = open_consumer(attempt);
    if (r == 0)
        r = transaction_connect(attempt);
    if (r == 0)
        r = positions_load(attempt);
    return r ? r : restore_stores(attempt);
}

static void close_task(struct attempt *attempt, struct fed_task *fed)
{
    if (!fed->loop.task)
        return;
    for (size_t i = 0; i < fed->loop.request->input_count; i++)
        feed_stop(&attempt->feeds, &fed->feeds[i]);
    mem_free(fed->feeds);
    if (attempt_run_task(attempt, &fed->loop, TASK_END))
        job_log(LOG_WARNING, "%s: %s", attempt->processor->name, fed->loop.result->reason);
    task_loop_done(&fed->loop);
}

void attempt_close(struct attempt *attempt)
{
    transaction_disconnect(attempt);
    close_task(attempt, &attempt->own);
    close_task(attempt, &attempt->globals);
    for (size_t i = 0; i < attempt->processor->settings.store_count; i++) {
        snapshot_done(&attempt->changelogs[i].snapshot);
        out_done(&attempt->changelogs[i].batches);
    }
    mem_free(attempt->changelogs);
    out_done(&attempt->checkpoint);
    feeds_done(&attempt->feeds);
    session_close(&attempt->consumer);
}
