/*
 * The loop of an attempt: passes records to the task, runs its steps, and commits. See worker.h.
 *
 * A transaction stays open for commit.interval.ms while there is work, which includes records that
 * are still being fetched. If there is none, it is committed at once, but at most one in this time.
 */
#include <errno.h>

#include "protocol/base/numbers.h"
#include "tools/cluster/worker.h"

enum {
    COMMIT_MS = 100,       /* unless commit.interval.ms is set; as in Kafka Streams */
    INPUT_BYTES = 4 << 20, /* the chunks of all inputs */
    INPUT_BYTES_MAX = 1 << 20,
    RETRY_MS = 100,
    RETRY_MAX_MS = 30000,
};

/* ---- inputs ---------------------------------------------------------------------------------- */

static int fill_input(struct attempt *attempt, struct fed_task *fed, size_t index)
{
    struct task_input *input = &fed->task->inputs[index];
    struct feed *feed = &fed->feeds[index];
    size_t room = (size_t)int64_min(INPUT_BYTES / (int64_t)fed->task->input_count, INPUT_BYTES_MAX);
    /* The task may need the first record of a second chunk to confirm a timestamp. */
    while (input->reader.bytes_held < room || input->reader.chunks_held < 2) {
        struct buffer *chunk;
        int64_t end;
        int r = attempt_read(attempt, feed, &chunk, &end);
        if (r)
            return r;
        if (!chunk)
            break;
        input_reader_add_chunk(&input->reader, chunk, end, (struct aborted_batches){ 0 });
        fed->step_needed = true;
    }
    if (!input->reader.chunks_held && feed->next_offset > input->reader.position) {
        input->skip_to = feed->next_offset; /* so that the group has no lag after a marker */
        fed->step_needed = true;
    }
    bool stored = !feed->at_end || attempt->unreachable;
    fed->step_needed |= input->stored && !stored; /* other inputs may have waited for it */
    input->stored = stored;
    if (feed->writers)
        writers_pass(
            feed->writers, input->reader.chunks_held ? input->reader.position : feed->next_offset);
    return 0;
}

static int fill_inputs(struct attempt *attempt, struct fed_task *fed)
{
    int r = 0;
    for (size_t i = 0; r == 0 && i < fed->task->input_count; i++)
        r = fill_input(attempt, fed, i);
    return r;
}

static int start_feeds(struct attempt *attempt, struct fed_task *fed)
{
    int r = 0;
    for (size_t i = 0; r == 0 && fed->task && i < fed->task->input_count; i++)
        r = attempt_start_feed(attempt, &fed->feeds[i]);
    fed->step_needed = true;
    return r;
}

/* After a connection has failed, find out whether the cluster answers. While it does not, the
 * inputs count as having records: an outage must not look like a silence, which closes windows. */
static void check_cluster(struct attempt *attempt)
{
    struct session *session = &attempt->consumer;
    (void)rd_kafka_poll(session->rk, 0);
    if (attempt->producer.rk)
        (void)rd_kafka_poll(attempt->producer.rk, 0);
    if (!*session->connection_error && !attempt->unreachable)
        return;
    *session->connection_error = '\0';
    attempt->unreachable = false;
    for (size_t i = 0; i < attempt->own.task->input_count && !attempt->unreachable; i++) {
        struct feed *feed = &attempt->own.feeds[i];
        int64_t low, high;
        attempt->unreachable = rd_kafka_query_watermark_offsets(
            session->rk, feed->topic, feed->partition, &low, &high, WORKER_CALL_MS);
        feed->at_end &= attempt->unreachable || high <= feed->next_offset;
    }
}

/* Apply the changes of the global tables. *ret_ready: they have all that they had at the start. */
static int update_globals(struct attempt *attempt, bool *ret_ready)
{
    struct fed_task *globals = &attempt->globals;
    *ret_ready = true;
    if (!globals->task)
        return 0;
    int r = fill_inputs(attempt, globals);
    if (r == 0 && globals->step_needed) {
        r = attempt_run_task(attempt, globals->task, TASK_STEP);
        globals->step_needed = globals->task->more || globals->task->status == TASK_SEALED;
    }
    for (size_t i = 0; i < globals->task->input_count; i++)
        *ret_ready &=
            globals->task->inputs[i].reader.position >= globals->task->inputs[i].first_end;
    return r;
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* Update the time of the task. Returns when it changes next. The clock of the activity stops while
 * records can have arrived unnoticed, as during a slow commit: that time is no silence. */
static int64_t update_time(struct attempt *attempt, int64_t now)
{
    const struct task *task = attempt->own.task;
    int64_t wall_ms = job_wall_ms();
    int64_t known_ns = int64_min(now, fetcher_known_until(&attempt->feeds.fetcher));
    if (known_ns > attempt->activity_ns)
        attempt->activity_ns = known_ns;
    int64_t lag_ns = now - attempt->activity_ns;
    for (size_t i = 0; i < task->input_count; i++)
        attempt->activity.inputs[i].consumed =
            !task->inputs[i].stored && !task->inputs[i].reader.chunks_held;
    struct activity_change timer = activity_wall_timer(task, now, wall_ms);
    struct activity_change change = activity_update(
        &attempt->activity, attempt->activity_ns, wall_ms - lag_ns / CLOCK_NS_PER_MS);
    attempt->own.step_needed |= timer.step_needed || change.step_needed;
    return lag_ns ? timer.next_ns : int64_min(timer.next_ns, change.next_ns);
}

static int run_step(struct attempt *attempt, int64_t now)
{
    struct task *task = attempt->own.task;
    int r = attempt_run_task(attempt, task, TASK_STEP);
    attempt->own.step_needed = task->more || task->status == TASK_RETRY;
    if (task->status != TASK_RETRY) {
        attempt->retry_ms = 0;
        return r == 0 && task->status == TASK_SEALED ? transaction_add_write_batch(attempt) : r;
    }
    attempt->retry_ms =
        int64_min(attempt->retry_ms ? 2 * attempt->retry_ms : RETRY_MS, RETRY_MAX_MS);
    attempt->not_before_ns = clock_after_ms(now, attempt->retry_ms);
    job_log(LOG_WARNING, "%s: %s; retrying in %lld ms", attempt->processor->name, task->reason,
        (long long)attempt->retry_ms);
    return 0;
}

/* ---- commits --------------------------------------------------------------------------------- */

/* Return whether the readers of the task's internal topics need a new statement. */
static bool find_statement(const struct attempt *attempt, struct writer_statement *ret)
{
    if (!activity_has_readers(&attempt->processor->settings))
        return false;
    *ret =
        activity_statement(&attempt->activity, false, attempt->stated.time, attempt->activity_ns);
    ret->task_count = attempt->processor->layout.tasks;
    return !attempt->stated.task_count || ret->idle != attempt->stated.idle ||
           (!ret->idle && ret->time != attempt->stated.time);
}

/* Return whether a store is being converted. All of this is one transaction, because compaction
 * could remove old rows after a commit. */
static bool converts(const struct task *task)
{
    bool found = false;
    for (size_t i = 0; i < task->settings->store_count; i++)
        found |= task->stores[i].migration && !task->stores[i].migration->cursor.done;
    return found;
}

static void publish_figures(struct attempt *attempt, bool committed)
{
    const struct task *task = attempt->own.task;
    struct worker_figures *figures = &attempt->worker->figures;
    int64_t lag = 0;
    for (size_t i = 0; i < task->input_count; i++) {
        int64_t left = attempt->own.feeds[i].end_offset - task->inputs[i].reader.position;
        lag += left > 0 ? left : 0;
    }
    (void)pthread_mutex_lock(&attempt->worker->lock);
    figures->lag = lag;
    figures->counters = task->counters;
    figures->commits += committed;
    (void)pthread_mutex_unlock(&attempt->worker->lock);
}

/* Commit if there is anything to commit. */
static int commit(struct attempt *attempt, int64_t now)
{
    struct writer_statement statement;
    int r = 0;
    if (converts(attempt->own.task))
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
    const struct task *task = attempt->own.task;
    int64_t ms = attempt->processor->settings.commit_interval_ms;
    for (size_t i = 0; i < task->input_count; i++)
        works |= task->inputs[i].stored;
    return clock_after_ms(
        works && attempt->in_transaction ? attempt->began_ns : attempt->committed_ns,
        ms ? ms : COMMIT_MS);
}

/* Do what is due. *ret_wait_ns is the time until which there is nothing more to do. */
static int take_turn(struct attempt *attempt, int64_t *ret_wait_ns)
{
    bool ready;
    check_cluster(attempt);
    (void)fetcher_receive(&attempt->feeds.fetcher, -1, 0);
    int r = update_globals(attempt, &ready);
    *ret_wait_ns = attempt->globals.task && attempt->globals.step_needed ? 0 : INT64_MAX;
    if (r == 0 && ready)
        r = fill_inputs(attempt, &attempt->own);
    if (r == 0) /* the brokers work on these requests during the step */
        (void)fetcher_send(&attempt->feeds.fetcher);
    if (r || !ready)
        return r;
    int64_t now = job_now_ns(), next_ns = update_time(attempt, now);
    bool works = attempt->own.step_needed && now >= attempt->not_before_ns;
    int64_t commit_ns = commit_time(attempt, works);
    if (now >= commit_ns && (attempt->in_transaction || !works))
        r = commit(attempt, now);
    else if (now < commit_ns)
        next_ns = int64_min(next_ns, commit_ns);
    if (r == 0 && works)
        r = run_step(attempt, now);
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
