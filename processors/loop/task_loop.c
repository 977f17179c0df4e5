/* Runs a task, without I/O. See task_loop.h. */
#include "processors/loop/task_loop.h"

#include <stdarg.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "protocol/formats/iso_time.h"
#include "storage/platform/clock.h"

enum {
    LINE_SIZE = 2048,
    /* The warning about the size of the state begins at this percentage of its limit. It ends below
     * a lower one, so that a size that swings does not fill the log. */
    STATE_WARNING_BEGIN = 80,
    STATE_WARNING_END = 70,
    LONG_RECORD_MS = 60000, /* a record that is continued for so long causes a warning */
    MEASURE_MS = 1000,      /* see task_loop.measure_ms, which doubles while the task is idle */
    MEASURE_MAX_MS = 60000,
};

void task_loop_init(struct task_loop *loop, const struct task_settings *settings, int32_t index,
    struct task_logger logger)
{
    struct task *task = task_create(settings, index);
    *loop = (struct task_loop){ .task = task,
        .request = task_request(task),
        .result = task_result(task),
        .logger = logger,
        .step_needed = true,
        .quiet_since_ns = -1 };
}

void task_loop_done(struct task_loop *loop)
{
    for (size_t i = 0; loop->task && i < loop->request->input_count; i++) {
        if (loop->inputs[i].writers)
            writers_done(loop->inputs[i].writers);
        mem_free(loop->inputs[i].writers);
    }
    mem_free(loop->inputs);
    warnings_done(&loop->warnings);
    task_destroy(loop->task);
    *loop = (struct task_loop){ 0 };
}

/* ---- inputs ---------------------------------------------------------------------------------- */

struct writers *task_loop_add_input(struct task_loop *loop, uint16_t input, int32_t partition,
    struct uuid topic, const struct task_checkpoint_input *saved)
{
    size_t i = loop->request->input_count;
    task_add_input(loop->task, input, partition, topic, saved);
    loop->inputs = mem_realloc(loop->inputs, (i + 1) * sizeof(*loop->inputs));
    loop->inputs[i] = (struct task_loop_input){
        .writers = loop->request->inputs[i].internal ? mem_zalloc(1, sizeof(struct writers)) : NULL,
        .behind_since_ns = -1,
    };
    return loop->inputs[i].writers;
}

bool task_loop_has_room(const struct task_loop *loop, size_t input, size_t bytes)
{
    return task_bytes_held(loop->task, input) < bytes ||
           task_chunks_held(loop->task, input) < TASK_LOOP_CHUNKS;
}

void task_loop_add_chunk(struct task_loop *loop, size_t input, struct task_chunk chunk)
{
    task_add_chunk(loop->task, input, chunk);
    loop->step_needed = true;
}

bool task_loop_update_input(struct task_loop *loop, size_t input, struct input_reading reading)
{
    struct task_request_input *given = &loop->request->inputs[input];
    int64_t position = loop->result->progress.inputs[input].position;
    bool empty = !reading.queued && !task_chunks_held(loop->task, input);
    if (loop->inputs[input].writers)
        writers_pass(loop->inputs[input].writers, empty ? reading.next_offset : position);
    if (empty)
        given->skip_to = int64_max(given->skip_to, reading.next_offset);
    loop->step_needed |= given->stored && !reading.stored; /* the task may have waited for more */
    given->stored = reading.stored;
    loop->inputs[input].consumed = empty && !reading.stored;
    loop->inputs[input].pending = reading.pending;
    return given->skip_to > position;
}

void task_loop_await_writers(struct task_loop *loop, size_t input)
{
    const struct task_loop_input *own = &loop->inputs[input];
    struct task_request_input *given = &loop->request->inputs[input];
    if (!own->writers || !settings_aligns_tables(task_settings(loop->task)))
        return;
    int64_t before = given->awaited;
    given->awaited = own->ended && own->consumed ? INT64_MAX : writers_awaited_time(own->writers);
    for (size_t i = 0; given->awaited > before && i < loop->request->input_count; i++)
        loop->step_needed |= task_chunks_held(loop->task, i) > 0;
    /* The watermark does not pass the writers of a table. */
    loop->step_needed |=
        before <= loop->result->next_due && loop->result->next_due < given->awaited;
}

bool task_loop_has_read_tables(const struct task_loop *loop)
{
    const struct task_checkpoint *progress = &loop->result->progress;
    for (size_t i = 0; i < progress->input_count; i++) {
        if (progress->inputs[i].position < progress->inputs[i].first_end)
            return false;
    }
    return true;
}

/* ---- jobs ------------------------------------------------------------------------------------ */

PRINTF_LIKE(3, 4)
static void log_line(const struct task_loop *loop, enum log_level level, const char *format, ...)
{
    char text[LINE_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (loop->logger.write)
        loop->logger.write(loop->logger.context, level, text);
}

static int64_t now_wall_ms(const struct task_loop *loop)
{
    return loop->logger.clock ? clock_wall_ms(loop->logger.clock) : loop->request->now_ms;
}

void task_loop_warn(struct task_loop *loop, const char *kind, const char *format, ...)
{
    char text[LINE_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (warnings_set(&loop->warnings, kind, now_wall_ms(loop), text))
        log_line(loop, LOG_WARNING, ": %s", warnings_find(&loop->warnings, kind)->text);
}

void task_loop_begin_step(struct task_loop *loop, int64_t wall_ms)
{
    loop->request->now_ms = wall_ms;
    loop->step_needed = false;
}

static void measure_state(struct task_loop *loop)
{
    const struct state_usage *usage = &loop->usage;
    loop->usage = state_usage_of(task_settings(loop->task), &loop->result->state);
    int64_t percent = state_usage_percent(usage);
    bool warns = warnings_find(&loop->warnings, "state_size");
    if (percent < (warns ? STATE_WARNING_END : STATE_WARNING_BEGIN))
        warnings_clear(&loop->warnings, "state_size");
    else
        task_loop_warn(loop, "state_size",
            "the state of a task%s takes %lld%% of %s (%lld bytes), above which the task fails: "
            "keep less state or raise it",
            usage->must_stay ? " can't move to disk, and" : "", (long long)percent, usage->limit,
            (long long)usage->max);
}

void task_loop_end_job(struct task_loop *loop)
{
    static const enum log_level levels[] = { LOG_ERROR, LOG_WARNING, LOG_INFO, LOG_DEBUG };
    const struct task_result *result = loop->result;
    task_release_chunks(loop->task);
    for (size_t i = 0; i < result->line_count; i++) {
        size_t level = (size_t)result->lines[i].level;
        log_line(loop, level < ARRAY_COUNT(levels) ? levels[level] : LOG_INFO, ": %s",
            result->lines[i].text);
    }
    if (result->lines_lost)
        log_line(loop, LOG_WARNING, " logged %llu more lines, which are dropped",
            (unsigned long long)result->lines_lost);
    measure_state(loop);
}

/* Set the warning about MR_RETRY. Each try is logged, which soon means one in 30 s. */
static void report_retry(struct task_loop *loop)
{
    const struct warning *first = warnings_find(&loop->warnings, "retry");
    int64_t since_ms = first ? first->since_ms : now_wall_ms(loop);
    uint8_t since[ISO_TIME_SIZE_MAX];
    int since_len = (int)iso_time_write(since_ms, since);
    char *text = mem_printf("%s; retrying in %lld ms (%llu %s since %.*s)", loop->result->reason,
        (long long)loop->retry_ms, (unsigned long long)loop->retries,
        loop->retries == 1 ? "try" : "tries", since_len, (const char *)since);
    (void)warnings_set(&loop->warnings, "retry", since_ms, text);
    log_line(loop, LOG_WARNING, ": %s", text);
    mem_free(text);
}

const struct task_checkpoint_input *task_loop_pending_input(const struct task_loop *loop)
{
    const struct task_checkpoint *progress = &loop->result->progress;
    for (size_t i = 0; i < progress->input_count; i++) {
        if (progress->inputs[i].pending.len)
            return &progress->inputs[i];
    }
    return NULL;
}

/* Set or clear the warning about a record whose parts do not end. The watchdog can't see that,
 * because each part returns. */
static void count_parts(struct task_loop *loop, int64_t now_ns)
{
    const struct task_checkpoint_input *input = task_loop_pending_input(loop);
    uint64_t records = loop->result->progress.counters.records;
    struct task_loop_parts *parts = &loop->parts;
    if (!input || !parts->steps || parts->records != records)
        *parts = (struct task_loop_parts){ .records = records, .since_ns = now_ns };
    parts->steps += input != NULL;
    if (!input || now_ns < clock_after_ms(parts->since_ns, LONG_RECORD_MS)) {
        warnings_clear(&loop->warnings, "long_record");
        return;
    }
    uint16_t declared = loop->request->inputs[input - loop->result->progress.inputs].input;
    task_loop_warn(loop, "long_record",
        "a record of %s-%d is not finished after %lld s and %llu parts (MR_AGAIN); all other "
        "records of its task wait",
        task_settings(loop->task)->inputs[declared], input->partition,
        (long long)((now_ns - parts->since_ns) / CLOCK_NS_PER_MS / 1000),
        (unsigned long long)parts->steps);
}

static void plan_measurement(struct task_loop *loop, int64_t now_ns)
{
    if (!loop->usage.disk)
        loop->measure_ms = 0;
    else if (loop->result->status == TASK_SEALED || !loop->measure_ms)
        loop->measure_ms = MEASURE_MS;
    else if (now_ns >= loop->measure_ns)
        loop->measure_ms = int64_min(2 * loop->measure_ms, MEASURE_MAX_MS);
    else
        return;
    loop->measure_ns = clock_after_ms(now_ns, loop->measure_ms);
}

enum task_status task_loop_end_step(struct task_loop *loop, int64_t now_ns)
{
    const struct task_result *result = loop->result;
    count_parts(loop, now_ns);
    plan_measurement(loop, now_ns);
    loop->step_needed |= result->more || result->status == TASK_RETRY;
    if (result->status != TASK_RETRY) {
        loop->retry_ms = 0;
        loop->retries = 0;
        warnings_clear(&loop->warnings, "retry");
        return result->status;
    }
    loop->retry_ms =
        int64_min(loop->retry_ms ? 2 * loop->retry_ms : TASK_LOOP_RETRY_MS, TASK_LOOP_RETRY_MAX_MS);
    loop->not_before_ns = clock_after_ms(now_ns, loop->retry_ms);
    loop->retries++;
    report_retry(loop);
    return TASK_RETRY;
}
