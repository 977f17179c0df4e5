/*
 * Timers, rows of windows and parts of records that kill the worker process, deaths that no skip
 * ends, and files that fail. The process is simulated: run_dying reports TASK_LOST where the plugin
 * returns MR_FATAL.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "processors/loop/restarts.h"
#include "processors/task/proxy.h"
#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

/* Write the next of four parts of a record. Each crashes once, and the third always if the key ends
 * with '!'. */
static int write_part(mr_task *t, const mr_rec *r)
{
    static bool has_crashed;
    size_t part = t->h->cursor(t).n;
    has_crashed = !has_crashed;
    if (has_crashed || (part == 2 && r->key.p[r->key.n - 1] == '!'))
        return MR_FATAL;
    (void)mr_emit(t, 0, r->key, mr_bytes(&"1234"[part], 1));
    return t->h->again(t, mr_bytes("....", part + 1));
}

/* The value of a record is "w" for a row of a window, "t" for an event timer, "c" for a wall-clock
 * timer, or "p" for parts. Rows and timers whose key ends with '!' crash. */
static int batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_timer wall = { sizeof(wall), MR_CLOCK_WALL, 0, t->h->now_ms(t), 0, r->key };
        if (*r->value.p == 'w')
            mr_win_add(t, 0, r->key, 1);
        if (*r->value.p == 't')
            mr_timer_at(t, r->key, 0, r->ts + 10);
        if (*r->value.p == 'c')
            t->h->timer_set(t, &wall);
        if (*r->value.p == 'p' && t->h->cursor(t).n < 4)
            return write_part(t, r);
    }
    return MR_OK;
}

static int emit(mr_task *t, mr_buf key, const char *value)
{
    if (key.p[key.n - 1] == '!')
        return MR_FATAL;
    return mr_emit(t, 0, key, mr_bytes(value, strlen(value)));
}

enum { WAL_BYTES = 1 << 20, LARGE_ROWS = 400, LARGE_ROW_SIZE = 1500 };

/* A timer whose key begins with '*' first puts more rows than one commit can have. */
static int timer(mr_task *t, const mr_timer *due) MR_CB
{
    static const char padding[LARGE_ROW_SIZE];
    for (uint32_t i = 0; *due->key.p == '*' && i < LARGE_ROWS; i++)
        mr_put(t, 1, mr_bytes(&i, sizeof(i)), mr_bytes(padding, sizeof(padding)));
    return emit(t, due->key, "timer");
}

/* Write the rows, and for a closed window "(" before the first and ")" after the last one. */
static int window(mr_task *t, const mr_window *w, mr_rows *rows) MR_CB
{
    bool final = w->flags & MR_WIN_FINAL;
    if (final && rows->flags & MR_ROWS_FIRST)
        (void)emit(t, mr_bytes("(", 1), "");
    for (const mr_row *row; (row = mr_next_row(rows));) {
        if (emit(t, row->key, final ? "final" : "early"))
            return MR_FATAL;
    }
    return final && rows->flags & MR_ROWS_LAST ? emit(t, mr_bytes(")", 1), "") : MR_OK;
}

MR_MODULE("crash", "1", "MIT")
{
    mr_processor *p = mr_new(m, "crash", "", batch);
    p->timer = timer;
    p->window = window;
    mr_input(p, 0, MR_IN_STREAM, "in");
    mr_output(p, 0, 0, "out")->partitions = 1;
    mr_win(p, 0, MR_WIN_TUMBLE, "second")->size_ms = 1000;
    mr_store(p, 0, MR_STORE_WINDOW_COUNT, "counts");
    mr_store(p, 1, MR_STORE_KV, "large");
}

static struct engine engine;
static bool restore_dies, disk_is_full;

static void run_dying(struct task *task, enum task_job job)
{
    struct task_result *result = task_edit_result(task);
    if (disk_is_full && job == TASK_STEP) {
        task_result_clear(result);
        result->status = TASK_LOST;
        result->files_failed = true;
        (void)snprintf(result->reason, sizeof(result->reason), "the disk is too full");
        return;
    }
    task_run(task, job);
    if (result->status != TASK_FAILED && !(restore_dies && job == TASK_RESTORE))
        return;
    result->status = TASK_LOST;
    (void)snprintf(result->reason, sizeof(result->reason), "its worker process was killed");
}

/* Store a record for each word of `keys`, load the processor, and let it close all windows. */
static void run(bool dies, const char *setting, const char *keys, const char *value)
{
    static const mr_module *builtins[2];
    builtins[0] = mr_module_v0();
    engine_begin(&engine, 1, builtins);
    engine.config.run_task = dies ? run_dying : NULL;
    engine.storage_config.wal_file_bytes = WAL_BYTES;
    engine_open(&engine);
    engine_make_topic(&engine, "in", 1);
    char *words = mem_strdup(keys), *rest = words;
    for (int64_t ts = 100; rest; ts++)
        engine_produce(
            &engine, "in", 0, &(struct engine_record){ ts, strsep(&rest, " "), value }, 1);
    mem_free(words);
    engine_pass(&engine, 100);
    const char *const settings[] = { setting, NULL };
    cr_assert_eq(engine_load(&engine, "builtin:crash", NULL, settings, NULL), 0);
    engine_pass(&engine, 2000000);
}

/* Compare the records of a topic with a text of the form "key=value key=value ". */
static void expect(const char *topic, const char *expected)
{
    char *text = engine_text(&engine, topic), *rest = text;
    struct out found = { 0 };
    for (char *line; (line = strsep(&rest, "\n")) && *line;)
        out_printf(&found, "%s ", strrchr(line, ' ') + 1);
    out_bytes(&found, "", 1);
    cr_assert_str_eq((const char *)found.data, expected, "%s", (const char *)found.data);
    out_done(&found);
    mem_free(text);
}

static void end(uint64_t dead, uint64_t dropped, uint32_t deaths)
{
    struct engine_info info = engine_info(&engine, "crash");
    cr_assert_str_eq(info.state, "RUNNING", "%s", info.error);
    cr_assert_str_eq(info.error, "");
    cr_assert_eq(info.dead, dead, "%d", (int)info.dead);
    cr_assert_eq(info.dropped, dropped, "%d", (int)info.dropped);
    cr_assert_eq(info.deaths, deaths, "%d", (int)info.deaths);
    engine_end(&engine);
}

TEST(crashes, timers_are_skipped_like_records)
{
    for (int i = 0; i < 4; i++) {
        bool drops = i & 2;
        run(true, drops ? "on.error=drop" : NULL, "a b! c! d", i & 1 ? "c" : "t");
        expect("out", "a=timer d=timer ");
        cr_assert(engine_has_logged(&engine, "was killed; the timer is skipped"));
        end(drops ? 0 : 2, drops ? 2 : 0, 6);
    }
}

TEST(crashes, a_skipped_timer_leaves_nothing_between_commits_through_the_journal)
{
    run(true, NULL, "*a *b! *c d! e", "t");
    expect("out", "*a=timer *c=timer e=timer ");
    cr_assert_eq(engine_end_offset(&engine, "crash-large-changelog", 0), 2 * LARGE_ROWS);
    cr_assert_eq(engine_end_offset(&engine, "crash.dead", 0), 2);
    end(2, 0, 6);
}

TEST(crashes, the_other_rows_of_a_window_keep_its_first_and_last_flag)
{
    static const char *const cases[] = { "a! b d", "b c! d", "b d e!", "a! aa! b c! d e! f!" };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        uint32_t bad = i < 3 ? 1 : 5;
        run(true, NULL, cases[i], "w");
        expect("out", "(= b=final d=final )= ");
        cr_assert_eq(engine_end_offset(&engine, "crash.dead", 0), bad);
        end(bad, 0, 3 * bad);
    }
}

TEST(crashes, early_results_are_skipped_once_for_each_report)
{
    run(true, "window.second.emit=changes", "a b! c d! e", "w");
    expect("out", "a=early c=early e=early (= a=final c=final e=final )= ");
    end(4, 0, 12);
}

TEST(crashes, too_many_skips_without_a_commit_are_a_failure)
{
    struct out keys = { 0 };
    for (int i = 0; i <= RESTARTS_SKIPS_MAX; i++)
        out_printf(&keys, "%d! ", i);
    keys.data[keys.len - 1] = '\0';
    run(true, "window.second.emit=changes", (const char *)keys.data, "w");
    out_done(&keys);
    cr_assert_str_eq(engine_info(&engine, "crash").state, "FAILED");
    cr_assert_eq(engine_info(&engine, "crash").dead, 0);
    engine_end(&engine);
}

TEST(crashes, the_operator_can_skip_a_timer_that_gives_up)
{
    char error[PROCESSORS_ERROR_SIZE];
    run(false, NULL, "a b! c", "t");
    cr_assert_str_eq(engine_info(&engine, "crash").state, "FAILED");
    cr_assert_eq(processors_skip(engine.processors, "crash", error, sizeof(error)), 1);
    engine_pass(&engine, 60000);
    expect("out", "a=timer c=timer ");
    end(1, 0, 0);
}

TEST(crashes, deaths_in_different_parts_of_a_record_do_not_skip_it)
{
    run(true, NULL, "a", "p");
    expect("out", "a=1 a=2 a=3 a=4 ");
    end(0, 0, 4);
}

TEST(crashes, a_part_that_always_crashes_skips_the_rest_of_its_record)
{
    run(true, NULL, "a!", "p");
    expect("out", "a!=1 a!=2 ");
    end(1, 0, 5);
}

static bool note_warning(void *warns, const struct processors_info *info)
{
    *(bool *)warns = info->warning && strstr(info->warning, "the disk is too full");
    return true;
}

static bool warns_after(int64_t ms)
{
    bool warns = false;
    engine_pass(&engine, ms);
    processors_each(engine.processors, note_warning, &warns);
    return warns;
}

TEST(crashes, a_full_disk_is_a_warning_until_the_files_have_worked_for_long)
{
    disk_is_full = true;
    run(true, NULL, "a", "t");
    cr_assert(warns_after(0));
    cr_assert_str_eq(engine_info(&engine, "crash").state, "RESTARTING");
    disk_is_full = false;
    cr_assert(warns_after(300000));
    expect("out", "a=timer ");
    cr_assert(!warns_after(400000));
    end(0, 0, 0);
}

TEST(crashes, a_restore_that_always_dies_is_a_failure)
{
    char error[PROCESSORS_ERROR_SIZE];
    run(true, "idle.advance=none", "a", "w");
    restore_dies = true;
    engine_crash(&engine, false);
    engine_pass(&engine, 600000);
    struct engine_info info = engine_info(&engine, "crash");
    cr_assert_str_eq(info.state, "FAILED");
    cr_assert(strstr(info.error, "was killed while it restored the state"), "%s", info.error);
    cr_assert_eq(info.deaths, RESTARTS_DEATHS_MAX);
    cr_assert_eq(processors_skip(engine.processors, "crash", error, sizeof(error)), -EBUSY);
    engine_end(&engine);
}
