/* When the loop runs a step, and what it makes of the result. */
#include "processors/loop/task_loop.h"

#include "storage/platform/clock.h"
#include "tests/test.h"
#include "tests/unit/processors/isolation/task_pair.h"

static int verdict;

static int judge_batch(mr_task *task, mr_batch *batch)
{
    task->h->log(task, MR_LOG_DEBUG, "called");
    batch->next = verdict == MR_OK ? batch->n : 1;
    return verdict == MR_AGAIN ? task->h->again(task, mr_bytes("", 0)) : verdict;
}

static const mr_processor judge = { sizeof(judge), MR_P_ONE_TASK, "judge", "1", "", ins, outs,
    .batch = judge_batch };

struct fixture {
    struct task_settings settings;
    struct task_loop loop;
    struct out log;
};

static void keep_line(void *context, enum log_level level, const char *text)
{
    out_printf(context, "%d%s\n", level, text);
}

static void begin(struct fixture *fixture)
{
    char error[512];
    struct task_checkpoint_input start = task_checkpoint_input_new(0);
    *fixture = (struct fixture){ 0 };
    verdict = MR_OK;
    cr_assert_eq(settings_init(&fixture->settings, &judge, NULL, 0, error, sizeof(error)), 0);
    task_loop_init(
        &fixture->loop, &fixture->settings, 0, (struct task_logger){ keep_line, &fixture->log });
    cr_assert_null(task_loop_add_input(&fixture->loop, 0, 0, (struct uuid){ { 1 } }, &start));
}

static void end(struct fixture *fixture)
{
    task_run(fixture->loop.task, TASK_END);
    task_loop_done(&fixture->loop);
    settings_done(&fixture->settings);
    out_done(&fixture->log);
}

static enum task_status step(struct task_loop *loop, int64_t now_ns)
{
    cr_assert(task_loop_step_is_due(loop, now_ns));
    task_loop_begin_step(loop, 0);
    task_run(loop->task, TASK_STEP);
    task_loop_end_job(loop);
    return task_loop_end_step(loop, now_ns);
}

static void add_chunk(struct task_loop *loop, int64_t offset)
{
    task_loop_add_chunk(loop, 0, (struct task_chunk){ pair_batch(offset), offset + PAIR_RECORDS });
}

TEST(task_loop, retries_wait_twice_as_long_up_to_a_limit)
{
    static const int64_t delays_ms[] = { 100, 200, 400, 800, 1600, 3200, 6400, 12800, 25600, 30000,
        30000 };
    struct fixture fixture;
    struct task_loop *loop = &fixture.loop;
    int64_t now_ns = 0;
    begin(&fixture);
    add_chunk(loop, 0);
    verdict = MR_RETRY;
    for (size_t i = 0; i < ARRAY_COUNT(delays_ms); i++) {
        cr_assert_eq(step(loop, now_ns), TASK_RETRY);
        now_ns = clock_after_ms(now_ns, delays_ms[i]);
        cr_assert(!task_loop_step_is_due(loop, now_ns - 1));
    }
    cr_assert(strstr(warnings_find(&loop->warnings, "retry")->text, "(11 tries since 1970-"));
    verdict = MR_OK;
    cr_assert_eq(step(loop, now_ns), TASK_SEALED);
    cr_assert_eq(loop->warnings.count, 0);
    cr_assert(!loop->step_needed);
    cr_assert_eq(loop->result->progress.counters.records, PAIR_RECORDS);

    add_chunk(loop, PAIR_RECORDS);
    verdict = MR_RETRY;
    fixture.log.len = 0;
    cr_assert_eq(step(loop, now_ns), TASK_RETRY);
    char *expected = mem_printf("%d: called\n%d: %s; retrying in 100 ms (1 try since %s)\n",
        LOG_DEBUG, LOG_WARNING, loop->result->reason, "1970-01-01T00:00:00.000Z");
    cr_assert(bytes_equal_text(bytes_of(fixture.log.data, fixture.log.len), expected));
    mem_free(expected);
    end(&fixture);
}

TEST(task_loop, a_record_whose_parts_do_not_end_is_a_warning)
{
    struct fixture fixture;
    struct task_loop *loop = &fixture.loop;
    begin(&fixture);
    add_chunk(loop, 0);
    verdict = MR_AGAIN;
    for (int64_t seconds = 100; seconds <= 160; seconds += 20) {
        cr_assert_eq(loop->warnings.count, 0);
        (void)step(loop, clock_after_ms(0, 1000 * seconds));
    }
    cr_assert(strstr(warnings_find(&loop->warnings, "long_record")->text, "60 s and 4 parts"));
    verdict = MR_OK;
    cr_assert_eq(step(loop, clock_after_ms(0, 200000)), TASK_SEALED);
    cr_assert_eq(loop->warnings.count, 0);
    end(&fixture);
}

TEST(task_loop, a_warning_is_logged_once_and_keeps_its_first_time)
{
    struct fixture fixture;
    struct task_loop *loop = &fixture.loop;
    begin(&fixture);
    for (int i = 1; i <= 3; i++) {
        task_loop_begin_step(loop, 1000 * i);
        task_loop_warn(loop, i == 1 ? "a" : "b", "text %d", i);
    }
    warnings_clear(&loop->warnings, "a");
    warnings_clear(&loop->warnings, "a");
    cr_assert_eq(loop->warnings.count, 1);
    cr_assert_str_eq(loop->warnings.items[0].text, "text 3");
    cr_assert_eq(loop->warnings.items[0].since_ms, 2000);
    char *expected = mem_printf("%d: text 1\n%d: text 2\n", LOG_WARNING, LOG_WARNING);
    cr_assert(bytes_equal_text(bytes_of(fixture.log.data, fixture.log.len), expected));
    mem_free(expected);
    end(&fixture);
}

static bool warns_of(struct task_loop *loop, struct task_state_size size)
{
    task_edit_result(loop->task)->state = size;
    task_loop_end_job(loop);
    return warnings_find(&loop->warnings, "state_size");
}

TEST(task_loop, warns_before_the_state_reaches_the_limit_that_applies)
{
    struct fixture fixture;
    struct task_loop *loop = &fixture.loop;
    begin(&fixture);
    fixture.settings.state_bytes_max = 1000;
    fixture.settings.state_disk_max = 100;
    cr_assert(!warns_of(loop, (struct task_state_size){ .memory = 5000, .disk = 79 }));
    cr_assert(warns_of(loop, (struct task_state_size){ .disk = 80 }));
    cr_assert(warns_of(loop, (struct task_state_size){ .disk = 70 }));
    struct state_usage sum = loop->usage;
    cr_assert(!warns_of(loop, (struct task_state_size){ .disk = 69 }));
    cr_assert(warns_of(loop, (struct task_state_size){ .memory = 900, .memory_only = 900 }));
    state_usage_add(&sum, &loop->usage);
    cr_assert_str_eq(sum.limit, "state.bytes.max");
    cr_assert(sum.memory == 900 && sum.disk == 70 && state_usage_percent(&sum) == 90);
    cr_assert(warns_of(loop, (struct task_state_size){ .disk = UINT64_MAX }));
    end(&fixture);
}

TEST(task_loop, skips_offsets_only_after_all_chunks_are_processed)
{
    struct fixture fixture;
    struct task_loop *loop = &fixture.loop;
    begin(&fixture);
    cr_assert(!task_loop_update_input(loop, 0, (struct input_reading){ 50, .queued = true }));
    add_chunk(loop, 0);
    cr_assert(!task_loop_update_input(loop, 0, (struct input_reading){ 50 }));
    cr_assert(!loop->inputs[0].consumed);
    cr_assert_eq(step(loop, 0), TASK_SEALED);
    cr_assert_eq(loop->result->progress.inputs[0].position, PAIR_RECORDS);

    cr_assert(task_loop_update_input(loop, 0, (struct input_reading){ 50, .stored = true }));
    cr_assert(!loop->inputs[0].consumed && !loop->step_needed);
    cr_assert(task_loop_update_input(loop, 0, (struct input_reading){ 50 }));
    cr_assert(loop->inputs[0].consumed);
    cr_assert_eq(step(loop, 0), TASK_SEALED);
    cr_assert_eq(loop->result->progress.inputs[0].position, 50);
    end(&fixture);
}

TEST(task_loop, an_input_takes_two_chunks_of_any_size)
{
    struct fixture fixture;
    struct task_loop *loop = &fixture.loop;
    begin(&fixture);
    add_chunk(loop, 0);
    cr_assert(task_loop_has_room(loop, 0, 1));
    add_chunk(loop, PAIR_RECORDS);
    cr_assert(!task_loop_has_room(loop, 0, 1) && task_loop_has_room(loop, 0, 1 << 20));
    cr_assert_eq(step(loop, 0), TASK_SEALED);
    cr_assert(task_loop_has_room(loop, 0, 1));
    end(&fixture);
}
