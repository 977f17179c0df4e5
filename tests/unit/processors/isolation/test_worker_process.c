/* Runs plugins in worker processes. What a plugin does must not harm this process. */
#include "processors/isolation/worker_process.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "processors/plugin/module.h"
#include "protocol/base/murmur2.h"
#include "tests/sim/processors/feature_plugin.h"
#include "tests/unit/processors/task/task_world.h"

/* PLUGINS is the folder with the shared objects of tests/unit/processors/plugins; meson defines
 * it. */
#define BUILD PLUGINS "/../../../.."

/* A function of all sanitizers; NULL in builds without them. */
void __sanitizer_set_report_path(const char *path) __attribute__((weak));

enum { MEMORY_MAX = 256 << 20 };

static const struct worker_process_config trials = { .program = BUILD "/millrace",
    .path = PLUGINS "/trials.so",
    .file = "trials.so",
    .memory_max = MEMORY_MAX,
    .silent_ms = 2000 };

static int create(
    const struct worker_process_config *config, struct worker_process **ret, char error[1024])
{
    /* Without these options, AddressSanitizer changes how the process ends. */
    (void)setenv("ASAN_OPTIONS", "handle_segv=0:detect_leaks=0", 1);
    (void)setenv("TRIAL", "yes", 1);
    *ret = NULL;
    error[0] = '\0';
    return worker_process_create(config, ret, error, 1024);
}

/* Start a worker process for a processor of trials.so, and a world whose jobs run there. */
static struct world *begin(const char *name, const struct setting *given, size_t count)
{
    char error[1024];
    struct worker_process *process;
    cr_assert_eq(create(&trials, &process, error), 0, "%s", error);
    const mr_processor *processor = module_processor(worker_process_module(process), name);
    cr_assert(processor);
    worker_process_choose(process, name, name, given, count);
    struct world *world = mem_alloc(sizeof(*world));
    world_begin(world, processor, given, count, 1);
    world->process = process;
    return world;
}

static void end(struct world *world)
{
    struct worker_process *process = world->process;
    world_end(world);
    worker_process_destroy(process);
    mem_free(world);
}

static void produce(struct world *world, int partition, const char *value)
{
    struct world_record record = { .ts = 1000, .key = "k", .value = value };
    world_produce(world, partition, &record, 1);
}

/* ---- the same results ------------------------------------------------------------------------ */

static void produce_random(struct world *world)
{
    static const char *const values[] = { "apple", "bee", "cat", "dog", "xray", "apple", "bee" };
    static const char *const keys[] = { "a", "b", "c", "d", "e", "f" };
    struct random random = random_seeded(7);
    for (int i = 0; i < 40 * WORLD_PARTITIONS; i++) {
        struct world_record records[20];
        for (size_t j = 0; j < ARRAY_COUNT(records); j++)
            records[j] = (struct world_record){ .ts = 100 + i + random_between(&random, 0, 9),
                .key = keys[random_below(&random, ARRAY_COUNT(keys))],
                .value = values[random_below(&random, ARRAY_COUNT(values))] };
        world_produce(world, i % WORLD_PARTITIONS, records, ARRAY_COUNT(records));
    }
}

TEST(worker_process, gives_the_same_results_as_this_process)
{
    struct world *here = mem_alloc(sizeof(*here)), *there = begin("busy", NULL, 0);
    world_begin(here, &busy, NULL, 0, 1);
    there->crashes = true; /* close the task and open it again, sometimes without a commit */
    there->codecs = 1;
    produce_random(here);
    produce_random(there);
    world_run(here);
    world_run(there);
    cr_assert_eq(there->task->result.status, TASK_IDLE, "%s", there->task->result.reason);
    cr_assert(there->crashed > 3 && there->write_batches > 3);
    uint32_t dead = task_target_dead_letters(here->task);
    for (uint32_t target = 0; target <= dead; target += dead) {
        char *text = world_text(here, target);
        cr_assert(strlen(text) > 1000);
        world_expect(there, target, text);
        mem_free(text);
    }
    cr_assert_eq(there->task->result.progress.counters.records,
        here->task->result.progress.counters.records);
    cr_assert_eq(there->task->result.progress.counters.dropped,
        here->task->result.progress.counters.dropped);
    cr_assert_eq(there->task->result.progress.watermark, here->task->result.progress.watermark);
    cr_assert_eq(there->task->result.next_due, here->task->result.next_due);
    for (int i = 0; i < WORLD_PARTITIONS; i++) {
        cr_assert_eq(there->task->inputs[i].reader.position, here->task->inputs[i].reader.position);
        cr_assert_eq(
            !there->task->inputs[i].reader.bytes_held, !here->task->inputs[i].reader.bytes_held);
    }
    world_end(here);
    mem_free(here);
    end(there);
}

TEST(worker_process, skips_deleted_records)
{
    struct world *world = begin("trial", NULL, 0);
    for (int i = 0; i < 4; i++)
        produce(world, 1, "read");
    world_start(world);
    world->task->request.inputs[1].skip_to = 2;
    cr_assert_eq(world_step(world, 4), TASK_SEALED, "%s", world->task->result.reason);
    cr_assert_eq(world->task->result.progress.counters.records, 2);
    /* the next record was deleted before it was sent */
    world->task->request.inputs[1].skip_to = 5;
    cr_assert_eq(world_step(world, 0), TASK_SEALED, "%s", world->task->result.reason);
    cr_assert_eq(world->task->inputs[1].reader.position, 5);
    cr_assert_eq(world->task->result.progress.counters.records, 2);
    end(world);
}

/* ---- what a plugin may do -------------------------------------------------------------------- */

TEST(worker_process, limits_the_system_calls_of_a_plugin)
{
    static const struct {
        const char *command;
        int result;
    } cases[] = {
        { "thread", 0 },
        { "read", 0 },
        { "list", 0 },
        { "environment", 0 },
        { "print", 0 },
        { "write", EPERM },
        { "create", EPERM },
        { "delete", EPERM },
        { "socket", EPERM },
        { "fork", EPERM },
        { "spawn", EPERM },
        { "kill", EPERM },
    };
    struct world *world = begin("trial", NULL, 0);
    cr_assert_null(
        worker_process_warning(world->process), "%s", worker_process_warning(world->process));
    struct out expected = { 0 };
    for (int partition = 0; partition < 2; partition++)
        for (size_t i = 0, offset = 0; i < ARRAY_COUNT(cases); i++) {
            if (murmur2_partition(bytes_text(cases[i].command), 2) == partition)
                out_printf(&expected, "%d %zu 1000 %s=%d\n", partition, offset++, cases[i].command,
                    cases[i].result);
        }
    out_bytes(&expected, "", 1);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++)
        produce(world, 0, cases[i].command);
    world_run(world);
    cr_assert_eq(world->task->result.status, TASK_IDLE, "%s", world->task->result.reason);
    world_expect(world, 0, (const char *)expected.data);
    cr_assert_eq(world->task->result.metric_count, 1);
    cr_assert_str_eq(world->task->result.metrics[0].name, "commands");
    cr_assert_eq(world->task->result.metrics[0].value, ARRAY_COUNT(cases));
    out_done(&expected);
    end(world);
}

/* ---- the death of a process ------------------------------------------------------------------ */

/* Let the plugin process two records and then the command. Its process must die at the command. */
static void die(struct world *world, const char *command, const char *reason)
{
    produce(world, 1, "first");
    produce(world, 1, "second");
    produce(world, 1, command);
    produce(world, 1, "last");
    world_start(world);
    cr_assert_eq(world_step(world, 4), TASK_LOST);
    cr_assert_str_eq(world->task->result.reason, reason);
    cr_assert_eq(world->task->result.failed_at.offset, 2);
    cr_assert_eq(world->task->result.failed_at.partition, 1);
}

TEST(worker_process, reports_how_and_where_it_died)
{
    static const struct {
        const char *command, *reason;
    } cases[] = {
        { "segv", "its worker process was killed by SIGSEGV in `batch`" },
        { "abort", "its worker process was killed by SIGABRT in `batch`" },
        { "exit", "its worker process ended with exit status 3 in `batch`" },
        { "eat", "its worker process was killed by SIGABRT in `batch`" },
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        /* a sanitizer needs more memory than any limit */
        if (__sanitizer_set_report_path && strcmp(cases[i].command, "eat") == 0)
            continue;
        struct world *world = begin("trial", NULL, 0);
        die(world, cases[i].command, cases[i].reason);
        end(world);
    }
}

TEST(worker_process, starts_again_for_a_new_task)
{
    struct world *world = begin("trial", NULL, 0);
    die(world, "segv", "its worker process was killed by SIGSEGV in `batch`");
    cr_assert_eq(world_step(world, 0), TASK_LOST);
    cr_assert_str_eq(world->task->result.reason, "", "only the first job has a reason");
    world_kill(world);
    world_start(world);
    cr_assert_eq(world_step(world, 2), TASK_SEALED, "%s", world->task->result.reason);
    world_commit(world);
    world_expect(world, 0, "0 0 1000 first=0\n0 1 1000 second=0\n");
    end(world);
}

TEST(worker_process, closes_a_task_once)
{
    struct world *world = begin("trial", NULL, 0);
    produce(world, 0, "one");
    world_start(world);
    cr_assert_eq(world_step(world, 1), TASK_SEALED);
    for (int i = 0; i < 2; i++) {
        world_run_job(world, TASK_END);
        cr_assert_eq(world->task->result.status, TASK_IDLE, "%s", world->task->result.reason);
    }
    cr_assert_eq(world_step(world, 1), TASK_LOST, "a closed task can't run");
    world_kill(world);
    world_start(world);
    cr_assert_eq(world_step(world, 1), TASK_SEALED, "%s", world->task->result.reason);
    end(world);
}

/* Kill the process when it executes the command `loop`. Its progress is then 5: 2 for `create`, 1
 * for the start of `batch`, and 1 for each of the two records before. */
static void *kill_looping_process(void *context)
{
    enum task_callback running;
    while (worker_process_progress(context, &running) < 5)
        (void)usleep(1000);
    (void)usleep(20000);
    cr_assert_eq(worker_process_progress(context, &running), 5);
    cr_assert_eq(running, CALL_BATCH);
    worker_process_kill(context, "it made no progress");
    return NULL;
}

TEST(worker_process, can_be_killed_in_an_endless_loop)
{
    struct world *world = begin("trial", NULL, 0);
    pthread_t thread;
    cr_assert_eq(pthread_create(&thread, NULL, kill_looping_process, world->process), 0);
    die(world, "loop", "it made no progress");
    cr_assert_eq(pthread_join(thread, NULL), 0);
    end(world);
}

static void signal_only_child(int number)
{
    char text[32];
    FILE *children = fopen("/proc/thread-self/children", "r");
    cr_assert(children && fgets(text, sizeof(text), children));
    (void)fclose(children);
    pid_t child = (pid_t)strtol(text, NULL, 10);
    cr_assert(child > 0 && kill(child, number) == 0);
}

TEST(worker_process, is_killed_if_it_hangs_outside_of_callbacks)
{
    struct world *world = begin("trial", NULL, 0);
    produce(world, 0, "trap");
    world_start(world);
    cr_assert_eq(world_step(world, 1), TASK_SEALED, "%s", world->task->result.reason);
    signal_only_child(SIGUSR1);
    produce(world, 0, "next");
    cr_assert_eq(world_step(world, 1), TASK_LOST);
    cr_assert_str_eq(world->task->result.reason, "its worker process hangs outside of a callback");
    cr_assert_eq(world->task->result.failed_at.offset, -1);
    end(world);
}

TEST(worker_process, dies_in_create)
{
    static const struct setting crash = { "create", "segv" }, fail = { "create", "socket" };
    struct world *world = begin("trial", &crash, 1);
    world_start(world);
    world_run_job(world, TASK_CREATE);
    cr_assert_eq(world->task->result.status, TASK_LOST);
    cr_assert_str_eq(
        world->task->result.reason, "its worker process was killed by SIGSEGV in `create`");
    cr_assert_eq(world->task->result.failed_at.offset, -1);
    end(world);
    world = begin("trial", &fail, 1);
    world_start(world);
    world_run_job(world, TASK_CREATE);
    cr_assert_eq(world->task->result.status, TASK_FAILED);
    cr_assert_str_eq(world->task->result.reason, "`create` gave up: create has failed");
    end(world);
}

/* ---- several processes for one plugin -------------------------------------------------------- */

TEST(worker_process, a_copy_lives_and_dies_alone)
{
    struct world *first = begin("trial", NULL, 0), *second = mem_alloc(sizeof(*second));
    struct worker_process *process;
    cr_assert_eq(worker_process_copy(first->process, &process), 0);
    world_begin(second, module_processor(worker_process_module(process), "trial"), NULL, 0, 1);
    second->process = process;
    produce(first, 0, "one");
    world_start(first);
    cr_assert_eq(world_step(first, 1), TASK_SEALED, "%s", first->task->result.reason);
    produce(second, 0, "segv");
    world_start(second);
    cr_assert_eq(world_step(second, 1), TASK_LOST);
    cr_assert(strstr(second->task->result.reason, "SIGSEGV"), "%s", second->task->result.reason);
    produce(first, 0, "two");
    cr_assert_eq(world_step(first, 1), TASK_SEALED, "%s", first->task->result.reason);
    end(first);
    end(second);
}

/* ---- plugins that can't be loaded ------------------------------------------------------------ */

TEST(worker_process, reports_why_a_plugin_is_not_loaded)
{
    static const struct {
        const char *name, *error;
    } cases[] = {
        { "crashes", "SIGSEGV: the file is damaged, or a constructor" },
        { "exits", "ended with exit status 3" },
        { "hangs", "loading it takes longer than 300 ms" },
        { "entry_crashes", "SIGABRT" },
        { "no_entry", "it does not export mr_module_v0" },
        { "unknown_window", "unknown kind 9" },
        { "missing", "can't be loaded" },
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char *path = mem_printf(PLUGINS "/plugin_%s.so", cases[i].name), error[1024];
        struct worker_process *process;
        struct worker_process_config config = trials;
        config.path = path;
        config.file = "mine.so";
        config.load_ms = strcmp(cases[i].name, "hangs") == 0 ? 300 : 0;
        cr_assert_eq(create(&config, &process, error), -ENOEXEC);
        cr_assert_eq(strncmp(error, "mine.so: ", 9), 0, "%s", error);
        cr_assert(strstr(error, cases[i].error), "%s", error);
        mem_free(path);
    }
}
