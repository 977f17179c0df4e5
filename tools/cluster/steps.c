/*
 * The loop of an attempt: passes records to the task, runs its steps, and commits. See worker.h.
 *
 * A transaction stays open for commit.interval.ms while there is work, which includes records that
 * are still being fetched. Without work, the transaction is committed at once, but there is at most
 * one commit per interval.
 */
#include <errno.h>

#include "protocol/base/numbers.h"
#include "tools/cluster/worker.h"

enum {
    COMMIT_MS = 100,       /* unless commit.interval.ms is set; as in Kafka Streams */
    INPUT_BYTES = 4 << 20, /* limit for the chunks of all inputs together */
    INPUT_BYTES_MAX = 1 << 20,
};

/* ---- inputs ---------------------------------------------------------------------------------- */

static int fill_input(struct attempt *attempt, struct fed_task *fed, size_t index)
{
    struct task_loop *loop = &fed->loop;
    struct feed *feed = &fed->feeds[index];
    size_t room =
        (size_t)int64_min(INPUT_BYTES / (int64_t)loop->request->input_count, INPUT_BYTES_MAX);
    while (task_loop_has_room(loop, index, room)) {
        struct task_chunk chunk = { 0 };
        int r = attempt_read(attempt, feed, &chunk.buffer, &chunk.end_offset);
        if (r)
            return r;
        if (!chunk.buffer)
            break;
        task_loop_add_chunk(loop, index, chunk);
    }
    struct input_reading reading = { feed->next_offset,
        .stored = !feed->at_end || attempt->unreachable,
        .pending = feed->end_offset > feed->next_offset };
    if (task_loop_update_input(loop, index, reading))
        loop->step_needed = true; /* so that the group has no lag after a marker */
    task_loop_await_writers(loop, index);
    return 0;
}

static int fill_inputs(struct attempt *attempt, struct fed_task *fed)
{
    int r = 0;
    for (size_t i = 0; r == 0 && i < fed->loop.request->input_count; i++)
        r = fill_input(attempt, fed, i);
    return r;
}

static int start_feeds(struct attempt *attempt, struct fed_task *fed)
{
    int r = 0;
    for (size_t i = 0; r == 0 && fed->loop.task && i < fed->loop.request->input_count; i++)
        r = attempt_start_feed(attempt, &fed->feeds[i]);
    return r;
}

/* Ask the leaders for the ends of the inputs. Returns whether all of them answer. */
static bool ask_leaders(struct attempt *attempt)
{
    size_t count = attempt->own.loop.request->input_count;
    rd_kafka_topic_partition_list_t *ends = rd_kafka_topic_partition_list_new((int)count);
    for (size_t i = 0; i < count; i++) {
        const struct feed *feed = &attempt->own.feeds[i];
        if (!rd_kafka_topic_partition_list_find(ends, feed->topic, feed->partition))
            rd_kafka_topic_partition_list_add(ends, feed->topic, feed->partition)->offset =
                RD_KAFKA_OFFSET_END;
    }
    /* The request can be queued behind a fetch that waits for records. */
    int timeout_ms = attempt->feeds.fetcher.settings.wait_ms + WORKER_CALL_MS;
    bool answered = !count || !rd_kafka_offsets_for_times(attempt->consumer.rk, ends, timeout_ms);
    for (size_t i = 0; i < count && answered; i++) {
        struct feed *feed = &attempt->own.feeds[i];
        const rd_kafka_topic_partition_t *end =
            rd_kafka_topic_partition_list_find(ends, feed->topic, feed->partition);
        answered = !end->err && end->offset >= 0;
        feed->at_end &= !answered || end->offset <= feed->next_offset;
    }
    rd_kafka_topic_partition_list_destroy(ends);
    return answered;
}

/* Return whether librdkafka reads an input, and has reported its end. */
static bool has_quiet_queue(const struct fed_task *fed)
{
    bool quiet = false;
    for (size_t i = 0; i < fed->loop.request->input_count; i++)
        quiet |= !fed->feeds[i].fetching && fed->feeds[i].at_end;
    return quiet;
}

/* Find out whether the cluster answers. While it does not, the inputs count as having unread
 * records. Otherwise they would look idle, and windows would close. Ask after a connection has
 * failed. librdkafka does not report a leader that hangs or is missing, so if it reads, also ask
 * before idleness advances the time. */
static void check_cluster(struct attempt *attempt, int64_t now)
{
    struct session *session = &attempt->consumer;
    (void)rd_kafka_poll(session->rk, 0);
    if (attempt->producer.rk)
        (void)rd_kafka_poll(attempt->producer.rk, 0);
    bool in_doubt = now >= attempt->check_ns && has_quiet_queue(&attempt->own);
    if (!*session->connection_error && !attempt->unreachable && !in_doubt)
        return;
    *session->connection_error = '\0';
    attempt->unreachable = !ask_leaders(attempt);
    attempt->check_ns = INT64_MAX;
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* Update the time of the task, and return when it changes next. The clock that measures idleness
 * stops while records may have arrived unnoticed, as during a slow commit. */
static int64_t update_time(struct attempt *attempt, int64_t now)
{
    struct task_loop *loop = &attempt->own.loop;
    int64_t wall_ms = job_wall_ms();
    int64_t known_ns = int64_min(now, fetcher_known_until(&attempt->feeds.fetcher));
    if (known_ns >= attempt->check_ns && has_quiet_queue(&attempt->own))
        known_ns = attempt->check_ns - 1; /* check_cluster comes first */
    if (known_ns > attempt->activity_ns)
        attempt->activity_ns = known_ns;
    int64_t lag_ns = now - attempt->activity_ns;
    int64_t timer_ns = activity_wall_timer(loop, now, wall_ms);
    int64_t next_ns =
        activity_update(loop, attempt->activity_ns, wall_ms - lag_ns / CLOCK_NS_PER_MS);
    int64_t silence_ns = activity_silence_ns(loop); /* it makes a writer idle */
    bool announces =
        activity_has_readers(&attempt->processor->settings) && silence_ns > attempt->activity_ns;
    attempt->check_ns = announces ? int64_min(next_ns, silence_ns) : next_ns;
    return lag_ns ? timer_ns : int64_min(timer_ns, next_ns);
}

static int run_step(struct attempt *attempt, struct task_loop *loop)
{
    task_loop_begin_step(loop, job_wall_ms());
    int r = attempt_run_task(attempt, loop, TASK_STEP);
    if (task_loop_end_step(loop, job_now_ns()) != TASK_SEALED)
        return r;
    if (loop == &attempt->own.loop)
        return transaction_add_write_batch(attempt);
    loop->step_needed = true; /* global tables are not committed: look for more records at once */
    return 0;
}

/* Apply new records to the global tables. *ret_ready is set if the tables are read up to the end
 * offsets that their topics had at the start. */
static int update_globals(struct attempt *attempt, bool *ret_ready)
{
    struct task_loop *loop = &attempt->globals.loop;
    *ret_ready = true;
    if (!loop->task)
        return 0;
    int r = fill_inputs(attempt, &attempt->globals);
    if (r == 0 && loop->step_needed)
        r = run_step(attempt, loop);
    *ret_ready = task_loop_has_read_tables(loop);
    return r;
}

/* ---- commits --------------------------------------------------------------------------------- */

/* Return whether the readers of the task's internal topics need a new watermark message. */
static bool find_statement(const struct attempt *attempt, struct writer_statement *ret)
{
    if (!activity_has_readers(&attempt->processor->settings))
        return false;
    *ret =
        activity_statement(&attempt->own.loop, false, attempt->stated.time, attempt->activity_ns);
    ret->task_count = attempt->processor->layout.tasks;
    return !attempt->stated.task_count || ret->idle != attempt->stated.idle ||
           ret->silent != attempt->stated.silent ||
           (!ret->idle && ret->time != attempt->stated.time);
}

static void publish_figures(struct attempt *attempt, bool committed)
{
    const struct task_loop *loop = &attempt->own.loop;
    const struct warnings *of_tables = &attempt->globals.loop.warnings;
    struct worker_figures *figures = &attempt->worker->figures;
    int64_t lag = 0;
    for (size_t i = 0; i < loop->request->input_count; i++) {
        int64_t left = attempt->own.feeds[i].end_offset - loop->result->progress.inputs[i].position;
        lag += left > 0 ? left : 0;
    }
    (void)pthread_mutex_lock(&attempt->worker->lock);
    figures->lag = lag;
    figures->counters = loop->result->progress.counters;
    figures->usage = loop->usage;
    state_usage_add(&figures->usage, &attempt->globals.loop.usage);
    figures->commits += committed;
    figures->warning_count = 0;
    for (size_t i = 0; i < loop->warnings.count; i++)
        figures->warnings[figures->warning_count++] = loop->warnings.items[i].kind;
    for (size_t i = 0; i < of_tables->count; i++) {
        if (!warnings_find(&loop->warnings, of_tables->items[i].kind))
            figures->warnings[figures->warning_count++] = of_tables->items[i].kind;
    }
    (void)pthread_mutex_unlock(&attempt->worker->lock);
}

/* Commit if there is anything to commit. */
static int commit(struct attempt *attempt, int64_t now)
{
    struct writer_statement statement;
    int r = 0;
    /* Converting a store takes one transaction: after a commit, compaction could remove old
     * rows. */
    if (task_is_converting(attempt->own.loop.task))
        return 0;
    if (find_statement(attempt, &statement)) {
        r = transaction_add_statement(attempt, &statement);
        attempt->stated = statement;
    }
    bool commits = r == 0 && attempt->in_transaction;
    if (commits) {
        attempt->committed_ns = now;
        r = transaction_commit(attempt);
    }
    if (r == 0)
        publish_figures(attempt, commits);
    return r;
}

/* Return when the next commit is due. */
static int64_t commit_time(const struct attempt *attempt, bool works)
{
    const struct task_loop *loop = &attempt->own.loop;
    int64_t ms = attempt->processor->settings.commit_interval_ms;
    for (size_t i = 0; i < loop->request->input_count; i++)
        works |= loop->request->inputs[i].stored;
    return clock_after_ms(
        works && attempt->in_transaction ? attempt->began_ns : attempt->committed_ns,
        ms ? ms : COMMIT_MS);
}

/* Fetch, commit and run a step, as far as each is due. *ret_wait_ns is the time until which the
 * caller may sleep. */
static int take_turn(struct attempt *attempt, int64_t *ret_wait_ns)
{
    bool ready;
    check_cluster(attempt, job_now_ns());
    (void)fetcher_receive(&attempt->feeds.fetcher, -1, 0);
    int r = update_globals(attempt, &ready);
    *ret_wait_ns = attempt->globals.loop.step_needed ? 0 : INT64_MAX;
    if (r == 0 && ready)
        r = fill_inputs(attempt, &attempt->own);
    if (r == 0) /* the brokers work on these requests during the step */
        (void)fetcher_send(&attempt->feeds.fetcher);
    if (r || !ready)
        return r;
    int64_t now = job_now_ns(), next_ns = update_time(attempt, now);
    bool works = task_loop_step_is_due(&attempt->own.loop, now);
    int64_t commit_ns = commit_time(attempt, works);
    if (now >= commit_ns && (attempt->in_transaction || !works))
        r = commit(attempt, now);
    else if (now < commit_ns)
        next_ns = int64_min(next_ns, commit_ns);
    if (r == 0 && works)
        r = run_step(attempt, &attempt->own.loop);
    *ret_wait_ns = works ? 0 : int64_min(*ret_wait_ns, next_ns);
    return r;
}

int steps_run(struct attempt *attempt)
{
    int r = start_feeds(attempt, &attempt->globals);
    if (r == 0)
        r = start_feeds(attempt, &attempt->own);
    while (r == 0 && !attempt_must_stop(attempt)) {
        int64_t wait_ns;
        r = take_turn(attempt, &wait_ns);
        if (r == 0 && wait_ns)
            attempt_wait(attempt, wait_ns);
    }
    if (r == 0 && attempt->in_transaction)
        r = commit(attempt, job_now_ns());
    return r ? r : -ECANCELED;
}
