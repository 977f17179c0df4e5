/* See activity.h. */
#include "processors/loop/activity.h"

#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "storage/platform/clock.h"

enum { WALL_CHECK_MS = 60 * 1000 };

void activity_init(struct activity *activity, struct task *task)
{
    *activity = (struct activity){ .task = task, .quiet_since_ns = -1 };
    activity->inputs = mem_zalloc(task->input_count, sizeof(*activity->inputs));
    for (size_t i = 0; i < task->input_count; i++)
        activity->inputs[i].behind_since_ns = -1;
}

void activity_done(struct activity *activity)
{
    mem_free(activity->inputs);
    activity->inputs = NULL;
}

static int64_t idle_ns(const struct activity *activity)
{
    return activity->task->settings->idle_ms * CLOCK_NS_PER_MS;
}

/* Return when to look again whether the wall clock has advanced by wait_ms. It may be set forward
 * in the meantime. */
static int64_t wall_wait_until(int64_t now_ns, int64_t wait_ms)
{
    return clock_after_ms(now_ns, int64_min(wait_ms, WALL_CHECK_MS));
}

/* ---- silence --------------------------------------------------------------------------------- */

static bool is_caught_up(const struct input_activity *input)
{
    return input->consumed && (!input->writers || writers_are_idle(input->writers));
}

int64_t activity_silence_ns(const struct activity *activity)
{
    bool waited = true; /* writers of internal topics have waited before they are idle */
    if (activity->quiet_since_ns < 0)
        return INT64_MAX;
    for (size_t i = 0; i < activity->task->input_count; i++)
        waited &= activity->inputs[i].writers != NULL;
    return activity->quiet_since_ns + (waited ? 0 : idle_ns(activity));
}

/* Update quiet_since_ns. Returns whether there is a silence: no input has had a new record for
 * idle.ms. At the end of a silence, each input may hold the watermark back again. */
static bool update_silence(struct activity *activity, int64_t now)
{
    size_t count = activity->task->input_count;
    bool quiet = true, silence = now >= activity_silence_ns(activity);
    for (size_t i = 0; i < count; i++)
        quiet &= is_caught_up(&activity->inputs[i]);
    for (size_t i = 0; silence && !quiet && i < count; i++)
        activity->inputs[i].behind_since_ns = -1;
    if (!quiet)
        activity->quiet_since_ns = -1;
    else if (activity->quiet_since_ns < 0)
        activity->quiet_since_ns = now;
    return silence && quiet;
}

/* Return the watermark that the setting idle.advance defines during a silence. *ret_due_ns is when
 * this watermark closes the next window, or INT64_MAX if it already does or never will. */
static int64_t idle_watermark(
    const struct activity *activity, int64_t now, int64_t wall_ms, int64_t *ret_due_ns)
{
    const struct task *task = activity->task;
    enum idle_advance advance = task->settings->idle_advance;
    int64_t to = task_newest_time(task);
    *ret_due_ns = INT64_MAX;
    if (advance == IDLE_NONE || (advance == IDLE_ELAPSED && to == TASK_NO_TIME))
        return TASK_NO_TIME;
    if (advance == IDLE_ELAPSED)
        to += (now - activity->quiet_since_ns) / CLOCK_NS_PER_MS;
    else
        to = wall_ms;
    if (task->next_due > to)
        *ret_due_ns = advance == IDLE_ELAPSED ? clock_after_ms(now, task->next_due - to)
                                              : wall_wait_until(now, task->next_due - to);
    return to;
}

/* ---- active inputs --------------------------------------------------------------------------- */

/* Set the times of the internal inputs, and whether they are active. */
static void update_writers(struct activity *activity, struct writers_moment moment, bool bounded,
    struct activity_change *change)
{
    struct task *task = activity->task;
    for (size_t i = 0; i < task->input_count; i++) {
        const struct input_activity *input = &activity->inputs[i];
        struct partition_clock *clock = &task->inputs[i].time.clock;
        int64_t time;
        if (!input->writers)
            continue;
        moment.caught_up = bounded || input->consumed;
        int64_t until = writers_update(input->writers, &moment, &time, &task->inputs[i].active);
        change->next_ns = int64_min(change->next_ns, until);
        if (time != clock->time && task->next_due != INT64_MAX && time >= task->next_due)
            change->step_needed = true;
        clock->time = time;
    }
}

/* Return until when the input is active although all its records are processed. INT64_MAX: it does
 * not hold the watermark back, because no other input has passed its time. */
static int64_t active_until(struct input_activity *input, const struct partition_clock *clock,
    const struct writers_moment *moment)
{
    bool behind = clock->time < moment->newest;
    /* A single record after a long pause leaves the time as it was. So if the others had stopped to
     * wait for this input, they don't start again. */
    bool restart = input->advanced && clock->unconfirmed == TASK_NO_TIME;
    input->advanced = false;
    if (!behind || restart)
        input->behind_since_ns = -1;
    if (!behind)
        return INT64_MAX;
    if (input->behind_since_ns < 0)
        input->behind_since_ns = moment->now_ns;
    return input->behind_since_ns + moment->idle_ns;
}

static struct activity_change update_active(struct activity *activity, int64_t now, bool silence)
{
    struct task *task = activity->task;
    struct activity_change change = { false, INT64_MAX };
    struct writers_moment moment = {
        .now_ns = now, .idle_ns = idle_ns(activity), .newest = TASK_NO_TIME, .silence = silence
    };
    for (size_t i = 0; i < task->input_count; i++) {
        const struct writers *writers = activity->inputs[i].writers;
        int64_t time = writers ? writers_newest_time(writers) : task->inputs[i].time.clock.time;
        moment.newest = time > moment.newest ? time : moment.newest;
    }
    update_writers(activity, moment, false, &change);
    for (size_t i = 0; i < task->input_count; i++) {
        struct input_activity *input = &activity->inputs[i];
        bool active = true;
        if (input->writers)
            continue;
        if (input->consumed) {
            int64_t until = active_until(input, &task->inputs[i].time.clock, &moment);
            active = !silence && until > now;
            if (active)
                change.next_ns = int64_min(change.next_ns, until);
        } else {
            input->advanced = true;
        }
        if (active != task->inputs[i].active && task->next_due != INT64_MAX)
            change.step_needed = true;
        task->inputs[i].active = active;
    }
    return change;
}

struct activity_change activity_update(struct activity *activity, int64_t now_ns, int64_t wall_ms)
{
    struct task *task = activity->task;
    bool silence = update_silence(activity, now_ns);
    struct activity_change change = update_active(activity, now_ns, silence);
    task->advance_to = TASK_NO_TIME;
    if (task->next_due == INT64_MAX) {
        change.next_ns = INT64_MAX;
    } else if (silence) {
        task->advance_to = idle_watermark(activity, now_ns, wall_ms, &change.next_ns);
        if (task->advance_to >= task->next_due && task->watermark < task->next_due)
            change.step_needed = true;
    } else {
        change.next_ns = int64_min(change.next_ns, activity_silence_ns(activity));
    }
    return change;
}

/* An input without any record is not active. All others stay active until the run ends, however
 * long that takes. So the order in which windows close depends only on the records. */
bool activity_update_bounded(struct activity *activity)
{
    struct task *task = activity->task;
    struct activity_change change = { false, INT64_MAX };
    update_writers(activity, (struct writers_moment){ .newest = INT64_MAX }, true, &change);
    for (size_t i = 0; i < task->input_count; i++) {
        if (!activity->inputs[i].writers)
            task->inputs[i].active =
                task->inputs[i].time.order.ts != TASK_NO_TIME || !activity->inputs[i].consumed;
    }
    task->advance_to = TASK_NO_TIME;
    return change.step_needed;
}

struct activity_change activity_wall_timer(const struct task *task, int64_t now_ns, int64_t wall_ms)
{
    int64_t due = task->next_wall_ms;
    bool waits = due != INT64_MAX && due > wall_ms;
    return (struct activity_change){ due <= wall_ms,
        waits ? wall_wait_until(now_ns, due - wall_ms) : INT64_MAX };
}

/* ---- statements ------------------------------------------------------------------------------ */

bool activity_has_readers(const struct task_settings *settings)
{
    bool writes = false;
    for (size_t i = 0; i < settings->output_count; i++)
        writes |= settings_output_is_internal(settings, i);
    return writes;
}

/* Return how long after its end a window can close. Its results belong to the time of its end. */
static int64_t results_delay(const struct task_settings *settings)
{
    int64_t most = 0;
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
static int64_t silent_time(const struct activity *activity, int64_t now)
{
    const struct task_settings *settings = activity->task->settings;
    int64_t newest = task_newest_time(activity->task), due = activity->task->next_due;
    if (newest != TASK_NO_TIME && settings->idle_advance == IDLE_ELAPSED)
        newest += (now - activity->quiet_since_ns) / idle_ns(activity) * settings->idle_ms;
    return newest < due ? newest : due - 1;
}

struct writer_statement activity_statement(
    const struct activity *activity, bool bounded, int64_t stated, int64_t now_ns)
{
    const struct task *task = activity->task;
    struct writer_statement statement = { .task = task->index, .time = stated };
    if (task->next_due <= task->watermark)
        return statement; /* results for times that have passed are still to come */
    int64_t time = task->watermark;
    if (bounded) {
        statement.idle = task->finished;
    } else if (now_ns >= activity_silence_ns(activity)) {
        statement.idle = task->next_due == INT64_MAX;
        int64_t silent = silent_time(activity, now_ns);
        time = silent > time ? silent : time;
    }
    if (time != TASK_NO_TIME)
        time -= results_delay(task->settings);
    if (time >= 0 && time > statement.time)
        statement.time = time;
    return statement;
}
