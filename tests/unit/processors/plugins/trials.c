/*
 * trials.c - a module for test_worker_process.c. The processor `busy` uses all features. The
 * processor `trial` does what the value of each record says, and writes the result to its output.
 * Its configuration key `create` has a value that `create` executes.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/sim/processors/feature_plugin.h"

enum { BLOCK = 16 << 20, BLOCKS_MAX = 1024 };

/* Allocate memory until there is none, or until BLOCKS_MAX blocks show that there is no limit. */
static int eat(void)
{
    for (int i = 0; i < BLOCKS_MAX; i++) {
        char *volatile block = malloc(BLOCK);
        if (!block)
            abort();
        block[0] = 1;
    }
    return -1;
}

static void *thread(void *context)
{
    *(int *)context = 0;
    return NULL;
}

static int run_thread(void)
{
    pthread_t id;
    int result = -1;
    if (pthread_create(&id, NULL, thread, &result) != 0 || pthread_join(id, NULL) != 0)
        return -1;
    return result;
}

/* Return whether the value is this text. */
static int is(mr_buf value, const char *what)
{
    return value.n == strlen(what) && memcmp(value.p, what, value.n) == 0;
}

static int open_file(const char *path, int flags)
{
    int fd = open(path, flags, 0600);
    if (fd < 0)
        return -1;
    return close(fd);
}

static volatile int forever = 1;

static void sleep_for_ever(int number)
{
    while (forever)
        (void)sleep(1);
}

/* Execute a command. Returns 0 or an errno. */
static int execute(mr_buf value)
{
    int r = 0;
    errno = 0;
    if (is(value, "segv"))
        r = raise(SIGSEGV);
    else if (is(value, "abort"))
        abort();
    else if (is(value, "exit"))
        exit(3);
    else if (is(value, "loop"))
        while (forever)
            ;
    else if (is(value, "trap"))
        r = signal(SIGUSR1, sleep_for_ever) == SIG_ERR ? -1 : 0;
    else if (is(value, "eat"))
        r = eat();
    else if (is(value, "thread"))
        r = run_thread();
    else if (is(value, "read"))
        r = open_file("/proc/self/maps", O_RDONLY);
    else if (is(value, "list"))
        r = open_file("/", O_RDONLY | O_DIRECTORY);
    else if (is(value, "write"))
        r = open_file("/dev/null", O_WRONLY);
    else if (is(value, "create"))
        r = open_file("/tmp/millrace-trial", O_RDONLY | O_CREAT);
    else if (is(value, "delete"))
        r = unlink("/tmp/millrace-trial");
    else if (is(value, "socket"))
        r = socket(AF_INET, SOCK_STREAM, 0);
    else if (is(value, "fork"))
        r = fork();
    else if (is(value, "spawn"))
        return posix_spawn(&(pid_t){ 0 }, "/bin/true", NULL, NULL, (char *[]){ NULL }, NULL);
    else if (is(value, "kill"))
        r = kill(getppid(), 0);
    else if (is(value, "environment"))
        r = getenv("TRIAL") ? 0 : -1;
    else if (is(value, "print"))
        r = printf("a line of the plugin on its standard output\n") > 0 ? 0 : -1;
    return r < 0 ? errno : 0;
}

static int trial_create(mr_task *t)
{
    int r = execute(t->h->conf_str(t, "create"));
    return r ? t->h->fail(t, MR_FATAL, "create has failed") : MR_OK;
}

static int trial_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char value[64];
        int n = snprintf(value, sizeof(value), "%d", execute(r->value));
        t->h->count(t, "commands", 1);
        mr_emit(t, 0, r->value, mr_bytes(value, (size_t)n));
    }
    return MR_OK;
}

static const mr_conf_decl conf = { sizeof(conf), MR_STR, 0, "create", "", "a command" };
LIST(mr_conf_decl, confs, &conf);
static const mr_processor trial = { sizeof(trial), MR_P_ONE_TASK, "trial", "1", "", ins, outs, NULL,
    NULL, confs, trial_create, NULL, trial_batch, NULL };
LIST(mr_processor, processors, &busy, &trial);
static const mr_module module = { MR_MAGIC, sizeof(module), MR_ABI_MAJOR, MR_ABI_MINOR, 0, 0,
    "trials", "1", "", processors, NULL };

const mr_module *mr_module_v0(void) MR_CB
{
    return &module;
}
