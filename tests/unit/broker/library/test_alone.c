/*
 * A broker in a program fails alone: when memory runs out, or when a CHECK fails, the program gets
 * errors, and can open the broker again. Then all acknowledged records are there.
 *
 * The linker replaces malloc, calloc and realloc of the broker's own code by the functions below,
 * which let one allocation of a broker's life fail, or all from there on. By default the test tries
 * a sample of them; MILLRACE_EVERY=N tries every N-th allocation.
 */
#include <dirent.h>
#include <ftw.h>
#include <millrace/millrace.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/library/library.h"
#include "tests/level.h"
#include "tests/test.h"

enum { SAMPLE = 12, RECORDS = 6 };

/* ---- allocations that fail ------------------------------------------------------------------- */

void *__real_malloc(size_t size);
void *__real_calloc(size_t count, size_t size);
void *__real_realloc(void *pointer, size_t size);
void *__wrap_malloc(size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_realloc(void *pointer, size_t size);

static atomic_int allocations;      /* since the life has begun */
static atomic_int first, last = -1; /* these fail */

static bool fails(void)
{
    int number = atomic_fetch_add(&allocations, 1);
    return number >= atomic_load(&first) && number <= atomic_load(&last);
}

void *__wrap_malloc(size_t size)
{
    return fails() ? NULL : __real_malloc(size);
}

void *__wrap_calloc(size_t count, size_t size)
{
    return fails() ? NULL : __real_calloc(count, size);
}

void *__wrap_realloc(void *pointer, size_t size)
{
    return fails() ? NULL : __real_realloc(pointer, size);
}

static void begin(int from, int to)
{
    atomic_store(&first, from);
    atomic_store(&last, to);
    atomic_store(&allocations, 0);
}

/* LeakSanitizer calls this. The JSON objects of a request that has not ended stay in memory, as
 * millrace.h says. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:libjansson\n";
}

/* ---- the process ----------------------------------------------------------------------------- */

/* Return the number of entries of a directory for which `counts` returns true; NULL: of all. */
static int count_entries(const char *path, int (*counts)(const struct dirent *))
{
    struct dirent **entries;
    int count = scandir(path, &entries, counts, NULL);
    cr_assert(count >= 0);
    for (int i = 0; i < count; i++)
        free(entries[i]);
    free(entries);
    return count;
}

/* Return whether a thread is one of the program and has not ended. The kernel lists a thread for a
 * moment after pthread_join, and its own threads for io_uring after their ring. */
static int thread_runs(const struct dirent *entry)
{
    enum { PF_EXITING = 0x4, PF_IO_WORKER = 0x10 }; /* field 9 of proc_pid_stat(5) */
    char path[300], line[300];
    unsigned flags = PF_EXITING;
    (void)snprintf(path, sizeof(path), "/proc/self/task/%s/stat", entry->d_name);
    FILE *file = entry->d_name[0] == '.' ? NULL : fopen(path, "r");
    if (!file)
        return false;
    if (fgets(line, sizeof(line), file))
        cr_assert_eq(sscanf(strrchr(line, ')'), ") %*c %*d %*d %*d %*d %*d %u", &flags), 1);
    (void)fclose(file);
    return !(flags & (PF_EXITING | PF_IO_WORKER));
}

static int count_threads(void)
{
    int count = count_entries("/proc/self/task", thread_runs);
    cr_assert(count > 0);
    return count;
}

static int count_files(void)
{
    return count_entries("/proc/self/fd", NULL);
}

static int remove_entry(const char *path, const struct stat *info, int type, struct FTW *walk)
{
    return remove(path);
}

/* ---- a life ---------------------------------------------------------------------------------- */

static int copy_records(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_emit(t, 0, r->key, r->value);
        mr_add(t, 0, r->key, 1);
    }
    return MR_OK;
}

MR_MODULE("copy", "1", "MIT")
{
    mr_processor *p = mr_new(m, "copy", "copies", copy_records);
    mr_input(p, 0, MR_IN_STREAM, "posts");
    mr_output(p, 0, 0, "copies");
    mr_store(p, 0, MR_STORE_COUNT, "seen");
}

static const char *const posts[] = { "posts", NULL };

struct life {
    char dir[64];
    const char *config[4];
    int acknowledged; /* records */
};

static int open_life(struct life *life, millrace_broker **ret, millrace_error *error)
{
    const mr_module *modules[] = { mr_module_v0(), NULL };
    millrace_options options = {
        .size = sizeof(options), .config = life->config, .modules = modules
    };
    return millrace_open(ret, &options, error);
}

static void check_code(int code, const millrace_error *error)
{
    cr_assert(code == MILLRACE_EFAILED || code == MILLRACE_ESYSTEM || code == MILLRACE_EREFUSED ||
                  code == MILLRACE_EARGS,
        "%d: %s", code, error->text);
    cr_assert_eq(code, error->code);
}

static void write_records(struct life *life, millrace_broker *broker)
{
    millrace_error error = { 0 };
    for (int i = 0; i < RECORDS; i++) {
        char value[16];
        (void)snprintf(value, sizeof(value), "%d", life->acknowledged);
        int code = millrace_send(
            broker, "posts", mr_bytes("key", 3), mr_bytes(value, strlen(value)), &error);
        if (code)
            check_code(code, &error);
        else
            life->acknowledged++;
    }
}

/* Read all records. Returns how many, or an error. */
static int read_records(millrace_broker *broker, const char *const *topics, int64_t timeout_ms)
{
    millrace_error error = { 0 };
    millrace_reader *reader;
    const mr_rec *records;
    int total = 0, count = millrace_reader_open(&reader, broker, topics, NULL, &error);
    if (count)
        check_code(count, &error);
    while (reader && (count = millrace_read(reader, &records, timeout_ms, &error)) > 0)
        total += count;
    if (reader && count < 0)
        check_code(count, &error);
    millrace_reader_close(reader);
    return count < 0 ? count : total;
}

/* Data in memory end with the broker. Expect them in a copy, also after a failure. */
static void expect_copy(const struct life *life, millrace_broker *broker)
{
    millrace_options options = {
        .size = sizeof(options), .config = life->config, .copy_of = broker
    };
    millrace_error error = { 0 };
    millrace_broker *copy;
    atomic_store(&last, -1);
    cr_assert_eq(millrace_open(&copy, &options, &error), 0, "%s", error.text);
    int count = life->acknowledged ? read_records(copy, posts, 0) : 0;
    cr_assert(count >= life->acknowledged, "%d of %d records", count, life->acknowledged);
    cr_assert_eq(millrace_close(copy, NULL), 0);
}

/* Use a broker while memory runs out. Everything may fail, but in order. */
static void live(struct life *life, int from, int to)
{
    millrace_error error = { 0 };
    millrace_broker *broker;
    begin(from, to);
    int code = open_life(life, &broker, &error);
    if (code) {
        check_code(code, &error);
        cr_assert_null(broker);
    } else {
        char *answer = NULL;
        write_records(life, broker);
        (void)read_records(broker, posts, 0);
        (void)millrace_ask(broker, "GET /v1/status", NULL, &answer, &error);
        millrace_free(answer);
        if (!*life->dir)
            expect_copy(life, broker);
        code = millrace_close(broker, &error);
        cr_assert(code == 0 || code == MILLRACE_EFAILED, "%d %s", code, error.text);
    }
    atomic_store(&last, -1);
}

/* Open the broker again and expect all acknowledged records. A unit whose call has failed may be
 * there, too. */
static void expect_records(struct life *life)
{
    millrace_error error = { 0 };
    millrace_broker *broker;
    cr_assert_eq(open_life(life, &broker, &error), 0, "%s", error.text);
    int count = life->acknowledged ? read_records(broker, posts, 0) : 0;
    cr_assert(count >= life->acknowledged, "%d of %d records", count, life->acknowledged);
    cr_assert_eq(millrace_close(broker, &error), 0, "%s", error.text);
}

static void make_life(struct life *life)
{
    *life = (struct life){ .dir = "/tmp/millrace-alone-XXXXXX" };
    cr_assert_not_null(mkdtemp(life->dir));
    static char setting[80];
    (void)snprintf(setting, sizeof(setting), "log.dirs=%s", life->dir);
    life->config[0] = setting;
    life->config[1] = "listeners=PLAINTEXT://127.0.0.1:0";
}

static void end_life(const struct life *life)
{
    (void)nftw(life->dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

/* Return the step between the allocations that fail. */
static int every_nth(int total)
{
    const char *every = getenv("MILLRACE_EVERY");
    cr_assert(total > SAMPLE, "the linker has not replaced malloc");
    return every ? atoi(every) : level_is_long() ? 1 : total / SAMPLE + 1;
}

static void try_allocations(bool all_after)
{
    struct life life;
    make_life(&life);
    live(&life, 0, -1); /* libuv opens a pipe once */
    end_life(&life);
    make_life(&life);
    live(&life, 0, -1);
    cr_assert_eq(life.acknowledged, RECORDS);
    int total = atomic_load(&allocations), files = count_files(), threads = count_threads();
    end_life(&life);
    for (int n = 0; n < total; n += every_nth(total)) {
        make_life(&life);
        live(&life, n, all_after ? INT32_MAX : n);
        cr_assert_eq(count_threads(), threads);
        cr_assert_eq(count_files(), files);
        expect_records(&life);
        live(&life, n / 2, all_after ? INT32_MAX : n / 2); /* now there are data */
        expect_records(&life);
        end_life(&life);
    }
}

TEST(alone, memory_runs_out_for_data_in_memory)
{
    struct life life = { .config = { "log.dirs=:memory:" } };
    live(&life, 0, -1);
    cr_assert_eq(life.acknowledged, RECORDS);
    int total = atomic_load(&allocations), files = count_files(), threads = count_threads();
    for (int n = 0; n < total; n += every_nth(total)) {
        for (int end = 0; end < 2; end++) {
            life.acknowledged = 0;
            live(&life, n, end ? INT32_MAX : n);
            cr_assert_eq(count_threads(), threads);
            cr_assert_eq(count_files(), files);
        }
    }
}

TEST(alone, one_allocation_fails)
{
    try_allocations(false);
}

TEST(alone, memory_runs_out)
{
    try_allocations(true);
}

/* ---- CHECKs that fail ------------------------------------------------------------------------ */

static void fail_check(void *context)
{
    CHECK(context == &first);
}

static void fail_on_loop(struct call *call)
{
    fail_check(call);
}

static void run_job(struct work_job *job)
{
    fail_check(job);
}

static void job_done(struct work_job *job)
{
    cr_assert_fail("a failed job has ended");
}

static void fail_in_job(struct call *call)
{
    static struct work_job job = { .run = run_job, .done = job_done };
    struct work *work = call->broker->server.platform.work;
    work->submit(work, &job); /* the call never ends by itself */
}

struct failure_log {
    atomic_int failures;
    char text[300];
};

static void keep_failure(void *context, int level, const char *line)
{
    struct failure_log *log = context;
    if (level != MILLRACE_LOG_FAILED)
        return;
    (void)snprintf(log->text, sizeof(log->text), "%s", line);
    atomic_fetch_add(&log->failures, 1);
}

/* Let the broker fail, and expect that all calls say so. Then open the data again. */
static void expect_failure(const char *const *config, void (*fail)(millrace_broker *broker))
{
    int files = count_files(), threads = count_threads();
    struct failure_log log = { 0 };
    millrace_options options = {
        .size = sizeof(options), .config = config, .log = keep_failure, .context = &log
    };
    struct life life = { 0 };
    millrace_error error = { 0 };
    millrace_broker *broker, *again;
    millrace_reader *reader;
    const mr_rec *records;
    cr_assert_eq(millrace_open(&broker, &options, &error), 0, "%s", error.text);
    write_records(&life, broker);
    cr_assert_eq(millrace_reader_open(&reader, broker, posts, NULL, NULL), 0);
    cr_assert_eq(millrace_read(reader, &records, -1, NULL), RECORDS);
    fail(broker);
    cr_assert_eq(millrace_read(reader, &records, -1, NULL), MILLRACE_EFAILED);
    cr_assert_eq(millrace_wait(broker, -1, &error), MILLRACE_EFAILED);
    cr_assert(strstr(error.text, "check failed: context"), "%s", error.text);
    cr_assert_eq(
        millrace_send(broker, "posts", mr_bytes("", 0), mr_bytes("", 0), &error), MILLRACE_EFAILED);
    cr_assert_eq(millrace_ask(broker, "GET /v1/status", NULL, NULL, NULL), MILLRACE_EFAILED);
    options.log = NULL;
    if (strcmp(config[0], "log.dirs=:memory:") == 0)
        options.copy_of = broker;
    else
        cr_assert_eq(millrace_close(broker, NULL), MILLRACE_EFAILED);
    cr_assert_eq(millrace_open(&again, &options, &error), 0, "%s", error.text);
    if (options.copy_of)
        cr_assert_eq(millrace_close(broker, NULL), MILLRACE_EFAILED);
    cr_assert_eq(read_records(again, posts, 0), RECORDS);
    cr_assert_eq(millrace_close(again, NULL), 0);
    millrace_reader_close(reader);
    cr_assert_eq(atomic_load(&log.failures), 1);
    cr_assert(strstr(log.text, "check failed: context"), "%s", log.text);
    cr_assert_eq(count_threads(), threads);
    cr_assert_eq(count_files(), files);
}

static void expect_failures(void (*fail)(millrace_broker *broker))
{
    static const char *const in_memory[] = { "log.dirs=:memory:", NULL };
    struct life life;
    make_life(&life);
    live(&life, 0, -1); /* libuv opens a pipe once */
    end_life(&life);
    make_life(&life);
    expect_failure(life.config, fail);
    end_life(&life);

    expect_failure(in_memory, fail);
}

static void fail_by_call(millrace_broker *broker)
{
    millrace_error error = { 0 };
    struct call call = { .run = fail_on_loop, .error = &error };
    cr_assert_eq(library_call(broker, &call, -1), MILLRACE_EFAILED);
    cr_assert_eq(error.code, MILLRACE_EFAILED);
}

TEST(alone, a_check_fails_on_the_thread_of_the_loop)
{
    expect_failures(fail_by_call);
}

static void fail_by_job(millrace_broker *broker)
{
    struct call call = { .run = fail_in_job };
    cr_assert_eq(library_call(broker, &call, -1), MILLRACE_EFAILED);
}

TEST(alone, a_check_fails_on_a_work_thread)
{
    expect_failures(fail_by_job);
}

static void fail_in_caller(millrace_broker *broker)
{
    cr_assert_not(scope_call_in(&broker->scope, fail_check, NULL));
}

TEST(alone, a_check_fails_in_a_call_of_the_program)
{
    expect_failures(fail_in_caller);
}
