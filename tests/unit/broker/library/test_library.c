/* Tests the promises of millrace/millrace.h. */
#include <errno.h>
#include <millrace/millrace.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/murmur2.h"
#include "tests/unit/broker/library/library_test.h"

/* ---- write and read -------------------------------------------------------------------------- */

TEST(library, returns_what_was_written_also_after_the_end)
{
    millrace_broker *broker = open_with(in_memory, NULL);
    put(broker, "posts", "a", "one");
    put(broker, "posts", "a", "two");
    millrace_reader *reader = reader_of(broker, posts, NULL);
    const mr_rec *records;
    cr_assert_eq(millrace_read(reader, &records, -1, NULL), 2);
    cr_assert_eq(millrace_close(broker, NULL), 0);
    cr_assert_eq(records[1].offset, 1);
    cr_assert(records[1].value.n == 3 && memcmp(records[1].value.p, "two", 3) == 0);
    cr_assert_eq(millrace_read(reader, &records, -1, NULL), MILLRACE_ECLOSED);
    millrace_reader_close(reader);
}

TEST(library, a_unit_writes_all_topics_or_none)
{
    static const char *const topics[] = { "left", "right", NULL };
    static const mr_kv headers[] = { { { "h", 1 }, { "1", 1 } } };
    millrace_broker *broker = open_with(in_memory, NULL);
    mr_out records[] = { { .size = sizeof(mr_out), .key = TEXT("k"), .value = TEXT("a") },
        { .size = sizeof(mr_out),
            .out = 1,
            .key = TEXT("k"),
            .value = TEXT("b"),
            .ts = 77,
            .flags = MR_OUT_TS,
            .headers = headers,
            .nheaders = 1 } };
    millrace_unit unit = { .size = sizeof(unit), .topics = topics, .records = records, .count = 2 };
    millrace_error error;
    cr_assert_eq(millrace_commit(broker, &unit, -1, NULL), 0);
    records[1].flags = MR_OUT_PARTITION;
    records[1].partition = 99;
    cr_assert_eq(millrace_commit(broker, &unit, -1, &error), MILLRACE_EREFUSED);
    cr_assert_eq(error.kafka, 3);
    millrace_reader *reader = reader_of(broker, topics, NULL);
    const mr_rec *found;
    cr_assert_eq(millrace_read(reader, &found, -1, NULL), 2);
    const mr_rec *right = &found[found[0].input == 0];
    cr_assert_eq(right->ts, 77);
    cr_assert(
        right->extra && right->extra->nheaders == 1 && right->extra->headers[0].value.p[0] == '1');
    cr_assert_eq(millrace_read(reader, &found, 0, NULL), 0);
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(library, chooses_partitions_like_java_clients)
{
    millrace_broker *broker = open_with(in_memory, NULL);
    cr_assert_eq(millrace_ask(broker, "POST /v1/topics", "{\"name\": \"posts\", \"partitions\": 7}",
                     NULL, NULL),
        0);
    for (int i = 0; i < 40; i++) {
        char key[8];
        (void)snprintf(key, sizeof(key), "k%d", i);
        put(broker, "posts", key, "v");
    }
    millrace_reader *reader = reader_of(broker, posts, NULL);
    const mr_rec *records;
    int count = millrace_read(reader, &records, -1, NULL);
    cr_assert_eq(count, 40);
    for (int i = 0; i < count; i++)
        cr_assert_eq(records[i].partition,
            murmur2_partition(bytes_of(records[i].key.p, records[i].key.n), 7));
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(library, an_empty_unit_waits_for_early_ones)
{
    millrace_broker *broker = open_with(in_memory, NULL);
    mr_out record = { .size = sizeof(record), .value = TEXT("v") };
    millrace_unit unit = { .size = sizeof(unit),
        .flags = MILLRACE_EARLY,
        .topics = posts,
        .records = &record,
        .count = 1 };
    for (int i = 0; i < 100; i++)
        cr_assert_eq(millrace_commit(broker, &unit, -1, NULL), 0);
    millrace_unit empty = { .size = sizeof(empty) };
    cr_assert_eq(millrace_commit(broker, &empty, -1, NULL), 0);
    millrace_reader *reader = reader_of(broker, posts, NULL);
    const mr_rec *records;
    cr_assert_eq(millrace_read(reader, &records, 0, NULL), 100);
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(library, a_group_continues_after_the_last_stored_position)
{
    static const char *const group[] = { "group.id=g", "max.poll.records=2", NULL };
    millrace_broker *broker = open_with(in_memory, NULL);
    static const char *const values[] = { "1", "2", "3", "4", "5" };
    for (size_t i = 0; i < ARRAY_COUNT(values); i++)
        put(broker, "posts", "k", values[i]);
    millrace_reader *reader = reader_of(broker, posts, group);
    expect(reader, -1, "1 2");
    millrace_unit unit = { .size = sizeof(unit), .reader = reader };
    cr_assert_eq(millrace_commit(broker, &unit, -1, NULL), 0);
    expect(reader, -1, "3 4");
    mr_out wrong = { .size = sizeof(wrong), .out = 5 };
    unit.records = &wrong;
    unit.count = 1;
    cr_assert_eq(millrace_commit(broker, &unit, -1, NULL), MILLRACE_EARGS);
    expect(reader, -1, "3 4"); /* the unit has failed */
    millrace_reader_close(reader);
    reader = reader_of(broker, posts, group);
    expect(reader, -1, "3 4");
    expect(reader, -1, "5");
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(library, a_reader_finds_later_topics_and_partitions)
{
    millrace_broker *broker = open_with(in_memory, NULL);
    millrace_reader *reader = reader_of(broker, posts, NULL);
    expect(reader, 0, "");
    struct pollfd ready = { .fd = millrace_reader_fd(reader), .events = POLLIN };
    cr_assert_eq(poll(&ready, 1, 0), 0);
    put(broker, "posts", "k", "late");
    expect(reader, -1, "late");
    expect(reader, 0, "");
    put(broker, "posts", "k", "later");
    cr_assert_eq(poll(&ready, 1, 10000), 1);
    expect(reader, 0, "later");
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

/* ---- errors ---------------------------------------------------------------------------------- */

TEST(library, refuses_wrong_options)
{
    static const struct {
        const char *config, *text;
    } cases[] = { { "log.dirs=", "log.dirs" }, { "num.partitions=none", "num.partitions" },
        { "num.partition=4", "num.partition" }, { "listeners=nonsense", "listeners" } };
    millrace_broker *broker;
    millrace_error error;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        const char *config[] = { i ? "log.dirs=:memory:" : cases[i].config, cases[i].config, NULL };
        millrace_options options = { .size = sizeof(options), .config = config };
        cr_assert_eq(
            millrace_open(&broker, &options, &error), MILLRACE_EARGS, "%s", cases[i].config);
        cr_assert(strstr(error.text, cases[i].text), "%s", error.text);
        cr_assert_null(broker);
    }
    millrace_options options = { 0 };
    cr_assert_eq(millrace_open(&broker, &options, NULL), MILLRACE_EARGS);
    struct {
        millrace_options known;
        int later;
    } newer = { { .size = sizeof(newer), .config = in_memory }, 0 };
    cr_assert_eq(millrace_open(&broker, &newer.known, NULL), 0);
    cr_assert_eq(millrace_close(broker, NULL), 0);
    newer.later = 1;
    cr_assert_eq(millrace_open(&broker, &newer.known, NULL), MILLRACE_EARGS);
}

TEST(library, a_directory_belongs_to_one_broker)
{
    char dir[] = "/tmp/millrace-library-XXXXXX", line[64];
    cr_assert(mkdtemp(dir));
    (void)snprintf(line, sizeof(line), "log.dirs=%s", dir);
    const char *config[] = { line, NULL };
    millrace_options options = { .size = sizeof(options), .config = config };
    millrace_broker *first = open_with(config, NULL), *second;
    millrace_error error;
    cr_assert_eq(millrace_open(&second, &options, &error), MILLRACE_ESYSTEM);
    cr_assert_eq(error.system, EBUSY, "%s", error.text);
    put(first, "posts", "k", "kept");
    pid_t child = fork(); /* it has the descriptor of the lock, too */
    while (child == 0)    /* NOLINT(bugprone-infinite-loop): it is killed */
        (void)pause();
    cr_assert_eq(millrace_close(first, NULL), 0);
    first = open_with(config, NULL);
    cr_assert_eq(kill(child, SIGKILL), 0);
    cr_assert_eq(waitpid(child, NULL, 0), child);
    millrace_reader *reader = reader_of(first, posts, NULL);
    expect(reader, -1, "kept");
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(first, NULL), 0);
    char *remove = mem_printf("rm -r %s", dir);
    cr_assert_eq(system(remove), 0);
    mem_free(remove);
}

/* Commit until the broker refuses, and check that the error has the text `cause`. */
static void commit_until_refused(millrace_broker *broker, const char *cause)
{
    char *value = mem_zalloc(1, 200000);
    const char *const topics[] = { "posts", NULL };
    mr_out record = { .size = sizeof(record), .value = mr_bytes(value, 200000) };
    millrace_unit unit = { .size = sizeof(unit), .topics = topics, .records = &record, .count = 1 };
    millrace_error error = { 0 };
    int code = 0;
    for (int i = 0; (code == 0 || code == MILLRACE_ETIME) && i < 1000; i++)
        code = millrace_commit(broker, &unit, 1000, &error);
    cr_assert(code == MILLRACE_ESYSTEM && error.system == ENOSPC && strstr(error.text, cause),
        "%d %s", code, error.text);
    mem_free(value);
}

TEST(library, the_limit_of_data_in_memory_is_named)
{
    const char *const settings[] = { "log.dirs=:memory:", "memory.data.limit.bytes=67108864",
        NULL };
    millrace_broker *broker = open_with(settings, NULL);
    commit_until_refused(broker, "memory.data.limit.bytes");
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(library, a_full_disk_refuses_records_until_it_has_room)
{
    millrace_broker *broker = open_with(in_memory, NULL);
    cr_assert_eq(millrace_ask(broker, "POST /v1/faults", "{\"disk\": \"full\"}", NULL, NULL), 0);
    commit_until_refused(broker, "the disk is full");
    cr_assert_eq(millrace_ask(broker, "POST /v1/faults", "{\"disk\": \"free\"}", NULL, NULL), 0);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(library, a_unit_can_be_larger_than_a_record_batch)
{
    enum { COUNT = 12, SIZE = 100000 };
    millrace_broker *broker = open_with(in_memory, NULL), *copy;
    char *value = mem_zalloc(1, SIZE);
    mr_out records[COUNT];
    for (size_t i = 0; i < COUNT; i++)
        records[i] = (mr_out){ .size = sizeof(mr_out), .key = TEXT("k"), .value = { value, SIZE } };
    millrace_unit unit = {
        .size = sizeof(unit), .topics = posts, .records = records, .count = COUNT
    };
    millrace_error error = { 0 };
    cr_assert_eq(millrace_commit(broker, &unit, -1, &error), 0, "%s", error.text);
    /* The copy has the records on its disk: a read with the timeout 0 waits for it. */
    millrace_options options = { .size = sizeof(options), .config = in_memory, .copy_of = broker };
    cr_assert_eq(millrace_open(&copy, &options, &error), 0, "%s", error.text);
    millrace_reader *reader = reader_of(copy, posts, NULL);
    const mr_rec *read;
    int count = 0;
    for (int more; (more = millrace_read(reader, &read, 0, NULL)) > 0; count += more)
        cr_assert_eq(read[0].offset, count);
    cr_assert_eq(count, COUNT);
    mem_free(value);
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(copy, NULL), 0);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(library, a_broken_disk_ends_the_broker_and_not_the_program)
{
    millrace_broker *broker = open_with(in_memory, NULL), *again;
    millrace_error error = { 0 };
    put(broker, "posts", "k", "kept");
    cr_assert_eq(millrace_ask(broker, "POST /v1/faults", "{\"disk\": \"broken\"}", NULL, NULL), 0);
    cr_assert_eq(millrace_send(broker, "posts", TEXT("k"), TEXT("lost"), &error), MILLRACE_EFAILED);
    cr_assert_eq(millrace_wait(broker, -1, NULL), MILLRACE_EFAILED);
    millrace_options options = { .size = sizeof(options), .config = in_memory, .copy_of = broker };
    cr_assert_eq(millrace_open(&again, &options, &error), 0, "%s", error.text);
    cr_assert_eq(millrace_close(broker, NULL), MILLRACE_EFAILED);
    millrace_reader *reader = reader_of(again, posts, NULL);
    expect(reader, -1, "kept");
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(again, NULL), 0);
}

/* Execute an SQL statement, and expect `part` in the response. Returns the id of the next page. */
static void ask_sql(
    millrace_broker *broker, const char *what, const char *sql, const char *part, char next[40])
{
    char body[400];
    char *answer;
    millrace_error error = { 0 };
    (void)snprintf(body, sizeof(body), "{\"sql\": \"%s\"}", sql);
    cr_assert_eq(millrace_ask(broker, what, body, &answer, &error), 0, "%s", error.text);
    cr_assert(strstr(answer, part), "%s", answer);
    const char *id = strstr(answer, "\"next\":\"");
    if (next)
        (void)snprintf(next, 40, "POST /v1/sql/%.*s", id ? (int)strspn(id + 8, "0123456789") : 0,
            id ? id + 8 : "");
    millrace_free(answer);
}

/* With clock=manual, each call returns when the queries have processed all records. */
TEST(library, answers_sql_without_a_socket)
{
    static const char *const config[] = { "log.dirs=:memory:", "clock=manual", NULL };
    static const char count[] = "SELECT _key AS k, COUNT(*) AS n FROM posts GROUP BY k";
    char statement[200], next[40];
    millrace_broker *broker = open_with(config, NULL);
    put(broker, "posts", "a", "one");
    (void)snprintf(statement, sizeof(statement), "CREATE TABLE counts AS %s", count);
    ask_sql(broker, "POST /v1/sql", statement, "running", NULL);
    ask_sql(broker, "POST /v1/sql", "SELECT * FROM counts", "\"rows\":[[\"a\",1]]", NULL);
    put(broker, "posts", "a", "two");
    ask_sql(broker, "POST /v1/sql", "SELECT * FROM counts", "\"rows\":[[\"a\",2]]", NULL);
    (void)snprintf(statement, sizeof(statement), "%s EMIT CHANGES", count);
    ask_sql(broker, "POST /v1/sql", statement, "\"rows\":[", next);
    ask_sql(broker, next, "", "\"rows\":[[\"a\",2]]", next);
    ask_sql(broker, next, "", "\"rows\":[]", NULL);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(library, limits_the_rows_of_a_continuous_query)
{
    static const char *const config[] = { "log.dirs=:memory:", "clock=manual", NULL };
    static const char refused[] =
        "{\"sql\": \"SELECT _value FROM posts EMIT CHANGES LIMIT 1 + 1\"}";
    millrace_error error = { 0 };
    char next[40];
    millrace_broker *broker = open_with(config, NULL);
    put(broker, "posts", "a", "one");
    put(broker, "posts", "a", "two");
    ask_sql(broker, "POST /v1/sql", "SELECT _value FROM posts EMIT CHANGES LIMIT 0",
        "\"rows\":[],\"records\":0,\"skipped\":0,\"next\":null", NULL);
    ask_sql(broker, "POST /v1/sql", "SELECT _value FROM posts EMIT CHANGES LIMIT 1", "\"rows\":[",
        next);
    ask_sql(broker, next, "", "\"rows\":[[\"one\"]]", next);
    cr_assert_str_eq(next, "POST /v1/sql/", "there is no next page");
    cr_assert_neq(millrace_ask(broker, "POST /v1/sql", refused, NULL, &error), 0);
    cr_assert(strstr(error.text, "LIMIT must be a number"), "%s", error.text);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(library, a_processor_in_a_file_runs_in_a_process_of_millrace)
{
    static const char *const config[] = {
        "log.dirs=:memory:", "processors.program=" PLUGINS "/../../../../millrace", NULL
    };
    static const char request[] = "{\"file\": \"" PLUGINS "/../../../../processors/hashtags.so\"}";
    millrace_error error = { 0 };
    char *answer;
    cr_assert_eq(setenv("PATH", "/", 1), 0);
    millrace_broker *broker = open_with(in_memory, NULL);
    cr_assert_eq(
        millrace_ask(broker, "POST /v1/processors", request, NULL, &error), MILLRACE_EREFUSED);
    cr_assert(strstr(error.text, "processors.program"), "%s", error.text);
    cr_assert_eq(millrace_close(broker, NULL), 0);

    broker = open_with(config, NULL);
    cr_assert_eq(
        millrace_ask(broker, "POST /v1/processors", request, NULL, &error), 0, "%s", error.text);
    millrace_options options = { .size = sizeof(options), .config = config, .copy_of = broker };
    millrace_broker *copy;
    cr_assert_eq(millrace_open(&copy, &options, &error), 0, "%s", error.text);
    cr_assert_eq(millrace_close(broker, NULL), 0);
    do { /* it is loaded after the start */
        cr_assert_eq(millrace_ask(copy, "GET /v1/processors", NULL, &answer, NULL), 0);
        cr_assert(!strstr(answer, "FAILED") && strstr(answer, "hashtags"), "%s", answer);
    } while (!strstr(answer, "RUNNING") && (millrace_free(answer), true));
    millrace_free(answer);
    cr_assert_eq(millrace_close(copy, NULL), 0);
}

/* ---- callbacks, threads and processes -------------------------------------------------------- */

static millrace_broker *calling;
static int code_in_batch;

static int call_the_broker(mr_task *task, mr_batch *batch)
{
    for (const mr_rec *record; (record = mr_next(batch));) {
        code_in_batch = millrace_send(calling, "posts", record->key, record->value, NULL);
        mr_emit(task, 0, record->key, record->value);
    }
    return MR_OK;
}

#define mr_module_v0 calls_module
const mr_module *calls_module(void);
MR_MODULE("calls", "1", "MIT")
{
    mr_processor *p = mr_new(m, "calls", "", call_the_broker);
    mr_input(p, 0, MR_IN_STREAM, "in");
    mr_output(p, 0, 0, "out");
}

TEST(library, a_callback_can_not_wait_for_its_broker)
{
    static const char *const config[] = { "log.dirs=:memory:", "clock=manual", NULL };
    static const char *const out[] = { "out", NULL };
    const mr_module *modules[] = { calls_module(), NULL };
    calling = open_with(config, modules);
    put(calling, "in", "k", "v");
    millrace_reader *reader = reader_of(calling, out, NULL);
    expect(reader, 0, "v");
    cr_assert_eq(code_in_batch, MILLRACE_EARGS);
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(calling, NULL), 0);
}

static void *read_for_ever(void *reader)
{
    const mr_rec *records;
    return millrace_read(reader, &records, -1, NULL) == MILLRACE_ECLOSED ? reader : NULL;
}

TEST(library, stop_ends_all_waiting)
{
    millrace_broker *broker = open_with(in_memory, NULL);
    millrace_reader *readers[4];
    pthread_t threads[ARRAY_COUNT(readers)];
    for (size_t i = 0; i < ARRAY_COUNT(readers); i++) {
        readers[i] = reader_of(broker, posts, NULL);
        cr_assert_eq(pthread_create(&threads[i], NULL, read_for_ever, readers[i]), 0);
    }
    cr_assert_eq(millrace_wait(broker, 20, NULL), MILLRACE_ETIME);
    millrace_stop(broker);
    for (size_t i = 0; i < ARRAY_COUNT(readers); i++) {
        void *result;
        cr_assert_eq(pthread_join(threads[i], &result), 0);
        cr_assert_eq(result, readers[i]);
    }
    cr_assert_eq(millrace_wait(broker, -1, NULL), 0);
    cr_assert_eq(millrace_close(broker, NULL), 0);
    for (size_t i = 0; i < ARRAY_COUNT(readers); i++)
        millrace_reader_close(readers[i]);
}

TEST(library, a_forked_child_has_no_broker)
{
    millrace_broker *broker = open_with(in_memory, NULL);
    put(broker, "posts", "k", "v");
    pid_t child = fork();
    if (child == 0) {
        bool closed =
            millrace_send(broker, "posts", TEXT("k"), TEXT("v"), NULL) == MILLRACE_ECLOSED &&
            millrace_wait(broker, -1, NULL) == MILLRACE_ECLOSED;
        millrace_stop(broker);
        _exit(closed && millrace_close(broker, NULL) == 0 ? 0 : 1);
    }
    int status;
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0);
    put(broker, "posts", "k", "w");
    millrace_reader *reader = reader_of(broker, posts, NULL);
    expect(reader, -1, "v w");
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

/* ---- tests of programs ----------------------------------------------------------------------- */

static int count(mr_task *task, mr_batch *batch)
{
    for (const mr_rec *record; (record = mr_next(batch));)
        mr_win_add(task, 0, record->key, 1);
    return MR_OK;
}

static int report(mr_task *task, const mr_window *window, mr_rows *rows)
{
    for (const mr_row *row; (row = mr_next_row(rows));) {
        char text[24];
        int n = snprintf(text, sizeof(text), "%lld", (long long)row->num);
        mr_emit(task, 0, row->key, mr_bytes(text, (size_t)n));
    }
    return MR_OK;
}

#undef mr_module_v0
#define mr_module_v0 counter_module
#define mr_describe  describe_counter
const mr_module *counter_module(void);
MR_MODULE("counter", "1", "MIT")
{
    mr_processor *p = mr_new(m, "counter", "", count);
    p->window = report;
    mr_input(p, 0, MR_IN_STREAM, "posts");
    mr_output(p, 0, 0, "counts");
    mr_win(p, 0, MR_WIN_TUMBLE, "minute")->size_ms = 60000;
    mr_store(p, 0, MR_STORE_WINDOW_COUNT, "posts");
}

static millrace_broker *copy_of(millrace_broker *broker)
{
    static const char *const config[] = { "log.dirs=:memory:", "clock=manual", NULL };
    static const mr_module *modules[2];
    modules[0] = counter_module();
    millrace_options options = {
        .size = sizeof(options), .config = config, .modules = modules, .copy_of = broker
    };
    millrace_error error = { 0 };
    millrace_broker *copy;
    cr_assert_eq(millrace_open(&copy, &options, &error), 0, "%s", error.text);
    return copy;
}

static void expect_count(millrace_broker *broker, const char *expected)
{
    static const char *const counts[] = { "counts", NULL };
    millrace_reader *reader = reader_of(broker, counts, NULL);
    expect(reader, 0, "");
    cr_assert_eq(millrace_pass(broker, 10 * 60000, NULL), 0);
    expect(reader, 0, expected);
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(library, time_passes_only_when_the_test_says_so)
{
    millrace_broker *filled = copy_of(NULL);
    put(filled, "posts", "k", "");
    put(filled, "posts", "k", "");
    expect_count(copy_of(filled), "2");
    millrace_broker *other = copy_of(filled);
    put(other, "posts", "k", "");
    expect_count(other, "3");
    expect_count(filled, "2"); /* the copies have not changed it */
}

TEST(library, a_copy_of_a_failed_broker_is_what_a_restart_finds)
{
    static const char *const ends[] = { "{\"end\": \"kill\"}", "{\"end\": \"power\"}" };
    for (size_t i = 0; i < ARRAY_COUNT(ends); i++) {
        millrace_broker *broker = copy_of(NULL);
        put(broker, "posts", "k", "");
        cr_assert_eq(millrace_ask(broker, "POST /v1/faults", ends[i], NULL, NULL), 0);
        cr_assert_eq(millrace_wait(broker, 0, NULL), MILLRACE_EFAILED);
        cr_assert_eq(millrace_send(broker, "posts", TEXT("k"), TEXT(""), NULL), MILLRACE_EFAILED);
        millrace_broker *restarted = copy_of(broker);
        cr_assert_eq(millrace_close(broker, NULL), MILLRACE_EFAILED);
        expect_count(restarted, "1");
    }
}

TEST(library, a_module_can_be_loaded_again_after_its_list_has_ended)
{
    const mr_module *modules[] = { counter_module(), NULL };
    millrace_broker *broker = open_with(in_memory, modules);
    millrace_error error = { 0 };
    modules[0] = NULL;
    cr_assert_eq(millrace_ask(broker, "DELETE /v1/processors/counter", NULL, NULL, &error), 0, "%s",
        error.text);
    cr_assert_eq(millrace_ask(broker, "POST /v1/processors", "{\"file\": \"builtin:counter\"}",
                     NULL, &error),
        0, "%s", error.text);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}
