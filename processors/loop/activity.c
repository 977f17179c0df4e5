/* See activity.h. */
#include "processors/loop/activity.h"

#include "processors/plugin/module.h"
#include "protocol/base/numbers.h"
#include "storage/platform/clock.h"

enum { WALL_CHECK_MS = 60 * 1000 };

static int64_t idle_ns(const struct task_loop *loop)
{
    return task_settings(loop->task)->idle_ms * CLOCK_NS_PER_MS;
}

/* Return the greatest time of all inputs, or TASK_NO_TIME. */
static int64_t newest_time(const struct task_loop *loop)
{
    int64_t newest = TASK_NO_TIME;
    int64_t limit = loop->request->now_ms + task_settings(loop->task)->time_jump_max_ms;
    for (size_t i = 0; i < loop->request->input_count; i++)
        newest = int64_max(newest, partition_clock_newest(task_input_clock(loop->task, i), limit));
    return newest;
}

/* Return the monotonic time at which to check whether the wall clock has advanced by wait_ms. The
 * wait is limited, because the wall clock may be set forward in the meantime. */
static int64_t wall_wait_until(int64_t now_ns, int64_t wait_ms)
{
    return clock_after_ms(now_ns, int64_min(wait_ms, WALL_CHECK_MS));
}

/* ---- silence --------------------------------------------------------------------------------- */

/* Return whether all records of an input are processed, and none are known to follow. */
static bool is_drained(const struct task_loop_input *input)
{
    return input->consumed && !input->pending;
}

static bool is_caught_up(const struct task_loop_input *input)
{
    return is_drained(input) && (!input->writers || writers_are_idle(input->writers));
}

int64_t activity_silence_ns(const struct task_loop *loop)
{
    bool waited = true; /* all inputs are internal, so their writers already waited idle.ms */
    if (loop->quiet_since_ns < 0)
        return INT64_MAX;
    for (size_t i = 0; i < loop->request->input_count; i++)
        waited &= loop->inputs[i].writers != NULL;
    return loop->quiet_since_ns + (waited ? 0 : idle_ns(loop));
}

/* Update quiet_since_ns. Returns whether there is a silence: no input has had a new record for
 * idle.ms. At the end of a silence, each input may hold the watermark back again. */
static bool update_silence(struct task_loop *loop, int64_t now)
{
    size_t count = loop->request->input_count;
    bool quiet = true, silence = now >= activity_silence_ns(loop);
    for (size_t i = 0; i < count; i++)
        quiet &= is_caught_up(&loop->inputs[i]);
    for (size_t i = 0; silence && !quiet && i < count; i++) {
        loop->inputs[i].behind_since_ns = -1;
        if (loop->inputs[i].writers)
            writers_wait_again(loop->inputs[i].writers);
    }
    if (!quiet)
        loop->quiet_since_ns = -1;
    else if (loop->quiet_since_ns < 0)
        loop->quiet_since_ns = now;
    return silence && quiet;
}

/* Return the watermark that the setting idle.advance defines during a silence. *ret_due_ns is when
 * this watermark closes the next window, or INT64_MAX if it already does or never will. */
static int64_t idle_watermark(
    const struct task_loop *loop, int64_t now, int64_t wall_ms, int64_t *ret_due_ns)
{
    const struct task_settings *settings = task_settings(loop->task);
    enum idle_advance advance = settings->idle_advance;
    int64_t to = newest_time(loop);
    /* The tasks of a reader became idle idle.ms after their last record: see reader_time. */
    int64_t before_ms = activity_follows_reader(settings) ? settings->idle_ms : 0;
    *ret_due_ns = INT64_MAX;
    if (advance == IDLE_NONE || (advance == IDLE_ELAPSED && to == TASK_NO_TIME))
        return TASK_NO_TIME;
    if (advance == IDLE_ELAPSED)
        to += before_ms + (now - loop->quiet_since_ns) / CLOCK_NS_PER_MS;
    else
        to = wall_ms;
    if (loop->result->next_due > to)
        *ret_due_ns = advance == IDLE_ELAPSED ? clock_after_ms(now, loop->result->next_due - to)
                                              : wall_wait_until(now, loop->result->next_due - to);
    return to;
}

/* ---- active inputs --------------------------------------------------------------------------- */

/* Set the times of the internal inputs, and whether they are active. Returns when this changes
 * next. */
static int64_t update_writers(struct task_loop *loop, struct writers_moment moment, bool bounded)
{
    int64_t next_ns = INT64_MAX, due = loop->result->next_due;
    for (size_t i = 0; i < loop->request->input_count; i++) {
        const struct task_loop_input *input = &loop->inputs[i];
        struct task_request_input *given = &loop->request->inputs[i];
        int64_t before = given->time;
        if (!input->writers)
            continue;
        moment.caught_up = bounded || is_drained(input);
        next_ns = int64_min(
            next_ns, writers_update(input->writers, &moment, &given->time, &given->active));
        if (given->time != before && due != INT64_MAX && given->time >= due)
            loop->step_needed = true;
    }
    return next_ns;
}

/* Return until when the input is active although all its records are processed. INT64_MAX: it does
 * not hold the watermark back, because no other input has passed its time. */
static int64_t active_until(struct task_loop_input *input, struct partition_clock clock,
    const struct writers_moment *moment)
{
    bool behind = clock.time < moment->newest;
    /* A single record after a long pause is unconfirmed and does not advance the input's time. So
     * it does not restart the wait for this input. */
    bool restart = input->advanced && clock.unconfirmed == TASK_NO_TIME;
    input->advanced = false;
    if (!behind || restart)
        input->behind_since_ns = -1;
    if (!behind)
        return INT64_MAX;
    if (input->behind_since_ns < 0)
        input->behind_since_ns = moment->now_ns;
    return input->behind_since_ns + moment->idle_ns;
}

/* Return the greatest confirmed time of all inputs and of their writers, or TASK_NO_TIME. */
static int64_t leading_time(const struct task_loop *loop)
{
    int64_t leading = TASK_NO_TIME;
    for (size_t i = 0; i < loop->request->input_count; i++) {
        const struct writers *writers = loop->inputs[i].writers;
        leading = int64_max(
            leading, writers ? writers_newest_time(writers) : task_input_clock(loop->task, i).time);
    }
    return leading;
}

static int64_t update_active(struct task_loop *loop, int64_t now, bool silence)
{
    struct writers_moment moment = {
        .now_ns = now, .idle_ns = idle_ns(loop), .newest = leading_time(loop), .silence = silence
    };
    int64_t next_ns = update_writers(loop, moment, false);
    for (size_t i = 0; i < loop->request->input_count; i++) {
        struct task_loop_input *input = &loop->inputs[i];
        bool active = true;
        if (input->writers)
            continue;
        if (is_drained(input)) {
            int64_t until = active_until(input, task_input_clock(loop->task, i), &moment);
            active = !silence && until > now;
            if (active)
                next_ns = int64_min(next_ns, until);
        } else {
            input->advanced = true;
        }
        if (active != loop->request->inputs[i].active && loop->result->next_due != INT64_MAX)
            loop->step_needed = true;
        loop->request->inputs[i].active = active;
    }
    return next_ns;
}

/* Return the lowest time of the partitions from which the task gets streams, directly or through
 * internal topics; INT64_MAX if there are none. Its own active partitions count only with `all`. */
static int64_t slowest_time(const struct task_loop *loop, bool all)
{
    const mr_in_decl *const *declared = task_settings(loop->task)->processor->inputs;
    int64_t slowest = INT64_MAX;
    for (size_t i = 0; i < loop->request->input_count; i++) {
        const struct task_request_input *given = &loop->request->inputs[i];
        if (declared[given->input]->role != MR_IN_STREAM)
            continue;
        if (loop->inputs[i].writers)
            slowest = int64_min(slowest, writers_slowest_time(loop->inputs[i].writers));
        else if (all || !given->active)
            slowest = int64_min(slowest, task_input_clock(loop->task, i).time);
    }
    return slowest;
}

/* Return the time up to which idle.hold.max lets the watermark pass a silent partition, or
 * TASK_NO_TIME. A producer whose clock is far ahead does not shorten the hold. */
static int64_t hold_end(const struct task_loop *loop, int64_t wall_ms)
{
    int64_t hold_ms = task_settings(loop->task)->idle_hold_ms;
    int64_t leading = int64_min(leading_time(loop), wall_ms);
    return hold_ms && leading >= hold_ms ? leading - hold_ms : TASK_NO_TIME;
}

/* Set the time at which silent partitions hold the watermark. */
static void update_hold(struct task_loop *loop, int64_t wall_ms)
{
    if (!task_settings(loop->task)->idle_hold_ms)
        return;
    int64_t held_to = int64_max(slowest_time(loop, false), hold_end(loop, wall_ms));
    int64_t due = loop->result->next_due;
    if (due != INT64_MAX && loop->request->held_to < due && held_to >= due)
        loop->step_needed = true;
    loop->request->held_to = held_to;
}

/* Warn if the task has passed a partition to free its state. With idle.hold.max the warning stays
 * until this partition has caught up; without it, passing a silent partition is normal. */
static void report_release(struct task_loop *loop, int64_t wall_ms)
{
    static const char *const causes[TASK_RELEASE_COUNT] = {
        [TASK_RELEASE_MEMORY] = "its state can't move to disk; raise state.bytes.max",
        [TASK_RELEASE_DISK] = "its state takes more than half of state.disk.max; raise it",
        [TASK_RELEASE_SESSIONS] = "a key has too many open sessions; if a partition is not used, "
                                  "set idle.ms (in SQL: idle)",
    };
    enum task_release release = loop->result->release;
    if (!release && !warnings_find(&loop->warnings, "silent_partitions"))
        return;
    bool passed = loop->result->progress.watermark >
                  int64_max(slowest_time(loop, true), hold_end(loop, wall_ms));
    if (passed && release)
        task_loop_warn(loop, "silent_partitions",
            "it has stopped waiting for silent partitions, so their records can be late: %s",
            causes[release]);
    else if (!passed || !task_settings(loop->task)->idle_hold_ms)
        warnings_clear(&loop->warnings, "silent_partitions");
}

int64_t activity_update(struct task_loop *loop, int64_t now_ns, int64_t wall_ms)
{
    bool silence = update_silence(loop, now_ns);
    int64_t next_ns = update_active(loop, now_ns, silence);
    update_hold(loop, wall_ms);
    report_release(loop, wall_ms);
    loop->request->advance_to = TASK_NO_TIME;
    if (loop->result->next_due == INT64_MAX) {
        next_ns = INT64_MAX;
    } else if (silence) {
        loop->request->advance_to = idle_watermark(loop, now_ns, wall_ms, &next_ns);
        if (loop->request->advance_to >= loop->result->next_due &&
            loop->result->progress.watermark < loop->result->next_due)
            loop->step_needed = true;
    } else {
        next_ns = int64_min(next_ns, activity_silence_ns(loop));
    }
    return next_ns;
}

/* An input without any record is not active. All others stay active until the run ends, however
 * long that takes. So the order in which windows close depends only on the records. */
void activity_update_bounded(struct task_loop *loop)
{
    (void)update_writers(loop, (struct writers_moment){ .newest = INT64_MAX }, true);
    for (size_t i = 0; i < loop->request->input_count; i++) {
        if (!loop->inputs[i].writers)
            loop->request->inputs[i].active =
                loop->result->progress.inputs[i].time.order.ts != TASK_NO_TIME ||
                !loop->inputs[i].consumed;
    }
    loop->request->advance_to = TASK_NO_TIME;
}

int64_t activity_wall_timer(struct task_loop *loop, int64_t now_ns, int64_t wall_ms)
{
    int64_t due = loop->result->next_wall_ms;
    int64_t measure_ns = loop->measure_ms ? loop->measure_ns : INT64_MAX;
    loop->step_needed |= due <= wall_ms || measure_ns <= now_ns;
    int64_t timer_ns =
        due != INT64_MAX && due > wall_ms ? wall_wait_until(now_ns, due - wall_ms) : INT64_MAX;
    return measure_ns > now_ns ? int64_min(timer_ns, measure_ns) : timer_ns;
}

/* ---- watermark messages ---------------------------------------------------------------------- */

bool activity_has_readers(const struct task_settings *settings)
{
    bool writes = false;
    for (size_t i = 0; i < settings->output_count; i++)
        writes |= settings_output_is_internal(settings, i);
    return writes;
}

bool activity_follows_reader(const struct task_settings *settings)
{
    return module_planned_tasks(settings->processor) && settings->internal[0];
}

/* Return how long after its end a window can close, or after its time a timer can fire. Their
 * results belong to the earlier time. */
static int64_t results_delay(const struct task_settings *settings)
{
    int64_t most = settings->timer_grace_ms;
    for (size_t i = 0; i < settings->store_count; i++) {
        const struct window_spec *window = settings->stores[i].window;
        int64_t own = !window                          ? 0
                      : window->kind == MR_WIN_SESSION ? window->grace_ms + window->size_ms
                                                       : window->grace_ms;
        most = own > most ? own : most;
    }
    return most;
}

/* Return the time that the task has reached in a silence, in steps of idle.ms. */
static int64_t silent_time(const struct task_loop *loop, int64_t now)
{
    const struct task_settings *settings = task_settings(loop->task);
    int64_t newest = newest_time(loop), due = loop->result->next_due;
    if (newest != TASK_NO_TIME && settings->idle_advance == IDLE_ELAPSED)
        newest += (now - loop->quiet_since_ns) / idle_ns(loop) * settings->idle_ms;
    return newest < due ? newest : due - 1;
}

/*
 * Return the time that a task of a reader (MODULE_READER) states: the lowest time of its active
 * partitions, or its newest time if it has none.
 *
 * The tasks after it must get the watermark that one task with all partitions would have. So unlike
 * a watermark, this time goes back when a partition becomes active again, and it does not advance
 * in a silence: the partitions of other tasks may not be silent.
 */
static int64_t reader_time(const struct task_loop *loop, bool silence)
{
    const mr_in_decl *const *declared = task_settings(loop->task)->processor->inputs;
    int64_t low = INT64_MAX;
    for (size_t i = 0; !silence && i < loop->request->input_count; i++) {
        const struct task_request_input *given = &loop->request->inputs[i];
        if (given->active && declared[given->input]->role == MR_IN_STREAM)
            low = int64_min(low, task_input_clock(loop->task, i).time);
    }
    return low == INT64_MAX ? newest_time(loop) : low;
}

struct writer_statement activity_statement(
    const struct task_loop *loop, bool bounded, int64_t stated, int64_t now_ns)
{
    const struct task_settings *settings = task_settings(loop->task);
    int64_t slowest = slowest_time(loop, true), delay = results_delay(settings);
    struct writer_statement statement = { .task = task_index(loop->task),
        .time = stated,
        .slowest = slowest >= delay ? int64_min(slowest - delay, TASK_TIME_MAX) : TASK_NO_TIME };
    if (settings->processor->flags & MODULE_READER && !bounded) {
        statement.idle = now_ns >= activity_silence_ns(loop);
        statement.time = reader_time(loop, statement.idle);
        return statement;
    }
    if (loop->result->next_due <= loop->result->progress.watermark)
        return statement; /* results up to the watermark are still to be written */
    int64_t time = loop->result->progress.watermark;
    if (bounded) {
        statement.idle = loop->result->finished;
    } else if (now_ns >= activity_silence_ns(loop)) {
        statement.idle = loop->result->next_due == INT64_MAX ||
                         (settings->changes_only && settings->idle_advance == IDLE_NONE);
        statement.silent = !statement.idle;
        int64_t silent = silent_time(loop, now_ns);
        time = silent > time ? silent : time;
    }
    if (time != TASK_NO_TIME)
        time -= delay;
    if (time >= 0 && time > statement.time)
        statement.time = time;
    return statement;
}
