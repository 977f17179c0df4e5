/*
 * test_live_fuzz - checks that a continuous query gives the same rows as a SELECT that ends.
 *
 *     test_live_fuzz [FIRST-SEED [COUNT [crashes | tasks]]]
 *
 * Each seed makes some records and a query. The records are processed by the continuous query, and
 * SELECT * reads its result. The rows must be those that the query itself selects from the records.
 *
 * With `crashes`, the query runs on a simulated machine, which is killed or loses power again and
 * again. The machine never says that the input has ended. So the seeds are skipped whose result
 * needs the end of all windows, or several processors.
 *
 * With `tasks`, the query runs in one task and in several, to its end and on that machine, and with
 * records that are late. Both must give the same rows, and count the same records as late and bad.
 *
 * If a seed fails, the program prints its query and both results. At the end it prints how many
 * queries of each form had a result with rows; a count of zero is also an error.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "processors/sql/language/token.h"
#include "processors/sql/live/module.h"
#include "protocol/base/mem.h"
#include "tests/unit/processors/sql/live/live_cases.h"
#include "tests/unit/processors/sql/live/live_engine.h"

enum { SEEDS = 300, TASK_SEEDS = 40 };

/* Put the rows in order, without the line that counts skipped records. */
static char *sort_rows(char *rows)
{
    char *skipped = strstr(rows, "skipped ");
    if (skipped)
        *skipped = '\0';
    sql_test_sort(rows);
    return rows;
}

/* Return whether the only row is that of aggregates over nothing. */
static bool is_over_nothing(const char *rows)
{
    const char *end = strchr(rows, '\n');
    return end && !end[1] && rows[strspn(rows, "0NUL|[]\n")] == '\0';
}

/* How a query runs, and what the simulated machine has counted. */
struct run {
    uint64_t seed;
    bool crashes;
    int grace_s, tasks;
    struct live_counts counts;
};

/* Run the continuous query, and read its result. *ret_script: its text. */
static char *run_live(struct live_case *made, struct run *run, char **ret_script)
{
    struct sql_topics written;
    struct out declaration = { 0 };
    struct sql_error error = { 0 };
    bool two = *made->inner.data;
    char *script = mem_printf(
        "%s%s%s%sCREATE %s o WITH (grace = '%d seconds', memory = '64m', tasks = %d) AS %s%s",
        live_declarations, two ? "CREATE TABLE w AS " : "", (char *)made->inner.data,
        two ? ";\n" : "", made->table ? "TABLE" : "STREAM", run->grace_s, run->tasks,
        (char *)made->select.data, made->emit);
    *ret_script = script;
    if (sql_module_check(bytes_text(script), &declaration, &error))
        return mem_printf("error: %s", error.text);
    sql_topics_init(&written);
    char *rows = run->crashes
                     ? live_engine_run(&made->topics, script, run->seed, &written, &run->counts)
                     : sql_test_live_to(&made->topics, script, &written);
    bool wrote = false;
    for (size_t i = 0; i < written.count; i++)
        wrote |= strcmp(written.topics[i].name, "o") == 0;
    if (!rows && !wrote) {
        rows = mem_strdup("");
    } else if (!rows) {
        char *select = mem_printf(
            "%.*s;SELECT * FROM o", (int)declaration.len, (const char *)declaration.data);
        rows = sql_test_select(&written, select, ENGINE_ANY, 0);
        mem_free(select);
    }
    out_done(&declaration);
    sql_topics_done(&written);
    return rows;
}

/* Run one seed. Returns false if the results differ. */
static bool run_seed(uint64_t seed, bool crashes, uint64_t *counts)
{
    struct live_case made;
    struct run run = { seed, crashes, .grace_s = 4, .tasks = 1 + (int)(seed % 2) };
    char *script;
    live_case_make(&made, seed);
    if (crashes && made.form != LIVE_NESTED &&
        (strstr(made.emit, "FINAL") || *made.inner.data || made.form == LIVE_STREAM_JOIN)) {
        live_case_done(&made); /* the run has no end, which would close the last windows */
        return true;
    }
    bool two = *made.inner.data;
    char *select = mem_printf("%s%s%s%s%s", live_declarations, two ? "WITH w AS (" : "",
        (char *)made.inner.data, two ? ") " : "", (char *)made.select.data);
    char *expected = sort_rows(sql_test_select(&made.topics, select, ENGINE_ANY, 0));
    char *rows = sort_rows(run_live(&made, &run, &script));
    if (made.form == LIVE_NESTED && strstr(rows, "write CREATE TABLE")) {
        mem_free(rows);
        mem_free(script);
        made.table = true;
        rows = sort_rows(run_live(&made, &run, &script));
    }
    /* Without groups, the row of aggregates over nothing is there only in the SELECT. */
    bool same = strcmp(expected, rows) == 0 || (made.global && !*rows && is_over_nothing(expected));
    if (!same || strncmp(rows, "error: ", 7) == 0) {
        (void)fprintf(stderr, "seed %" PRIu64 ", %s:\n%s\n\nexpected:\n%s\ncontinuous:\n%s\n", seed,
            live_form_names[made.form], script, expected, rows);
        same = false;
    }
    counts[made.form] += *rows != '\0';
    mem_free(select);
    mem_free(script);
    mem_free(expected);
    mem_free(rows);
    live_case_done(&made);
    return same;
}

/* What the comparisons of one task with several have covered. */
struct coverage {
    uint64_t parallel, late, skipped;
};

/* Run a query in one task and in several. Returns false if the results differ. */
static bool compare_tasks(
    struct live_case *made, uint64_t seed, bool crashes, struct coverage *covered)
{
    struct run one = { seed, crashes, .grace_s = (int)(seed % 3 == 0), .tasks = 1 }, many = one;
    char *scripts[2];
    many.tasks = 2 + (int)(seed % 2);
    char *expected = sort_rows(run_live(made, &one, &scripts[0]));
    char *rows = sort_rows(run_live(made, &many, &scripts[1]));
    bool copies = strstr(scripts[0], " JOIN "); /* each task counts the records of the tables */
    bool same = strcmp(expected, rows) == 0 && strncmp(rows, "error: ", 7) != 0 &&
                (copies || one.counts.records == many.counts.records) &&
                one.counts.late == many.counts.late && one.counts.skipped == many.counts.skipped;
    if (!same)
        (void)fprintf(stderr,
            "seed %" PRIu64 "%s:\n%s\n\none task, %" PRIu64 " late, %" PRIu64 " bad:\n%s\n"
            "several, %" PRIu64 " late, %" PRIu64 " bad:\n%s\n",
            seed, crashes ? ", with crashes" : "", scripts[1], one.counts.late, one.counts.skipped,
            expected, many.counts.late, many.counts.skipped, rows);
    if (many.counts.tasks > 1) {
        covered->parallel++;
        covered->late += many.counts.late;
        covered->skipped += many.counts.skipped;
    }
    mem_free(scripts[0]);
    mem_free(scripts[1]);
    mem_free(expected);
    mem_free(rows);
    return same;
}

static int run_tasks(uint64_t first, uint64_t count)
{
    struct coverage covered = { 0 };
    uint64_t failed = 0;
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct live_case made;
        live_case_make_parallel(&made, seed);
        failed += !compare_tasks(&made, seed, false, &covered) ||
                  !compare_tasks(&made, seed, true, &covered);
        live_case_done(&made);
    }
    (void)printf("%" PRIu64 " of %" PRIu64 " seeds failed; %" PRIu64
                 " had several tasks, with %" PRIu64 " late rows and %" PRIu64 " bad records\n",
        failed, count, covered.parallel, covered.late, covered.skipped);
    return failed || (count >= TASK_SEEDS && !(covered.late && covered.skipped));
}

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : SEEDS;
    bool crashes = argc > 3 && strcmp(argv[3], "crashes") == 0;
    uint64_t counts[LIVE_FORMS] = { 0 }, failed = 0;
    if (argc > 3 && strcmp(argv[3], "tasks") == 0)
        return run_tasks(first, count);
    for (uint64_t seed = first; seed < first + count; seed++)
        failed += !run_seed(seed, crashes, counts);
    for (size_t i = 0; i < LIVE_FORMS; i++) {
        (void)printf("%8" PRIu64 " %s\n", counts[i], live_form_names[i]);
        if (!counts[i] && count >= SEEDS && !crashes)
            failed++;
    }
    (void)printf("%8" PRIu64 " of %" PRIu64 " seeds failed\n", failed, count);
    return failed ? 1 : 0;
}
