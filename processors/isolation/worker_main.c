/* Sets up a worker process, and runs its loop. See worker_main.h and worker_self.h. */
#include "processors/isolation/worker_main.h"

#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "processors/isolation/channel.h"
#include "processors/isolation/sandbox.h"
#include "processors/isolation/spawn.h"
#include "processors/isolation/worker_self.h"
#include "protocol/text/c_locale.h"

enum { WARNING_SIZE = 1024, LOAD_TEXTS_MAX = 32 << 20 };

struct worker_start {
    struct worker_self self;
    struct out head;
    struct arena texts;
    struct message_load load;
    const char *warning;
};

void worker_exit(int status)
{
    (void)fflush(stdout); /* what the plugin has printed */
    _exit(status);
}

void worker_require(int status, const char *what)
{
    if (status == 0)
        return;
    scope_check();
    if (scope_thread.scope &&
        container_of(scope_thread.scope, struct worker_self, scope)->is_thread)
        check_failed(__FILE__, __LINE__, what);
    if (status == -ECONNRESET || status == -EPIPE)
        worker_exit(0);
    (void)fprintf(stderr, "millrace worker process: %s: %s\n", what, c_strerror(-status));
    worker_exit(WORKER_EXIT_BROKEN);
}

static void sql_failed(struct scope *scope)
{
    if (scope->out_of_memory)
        _exit(WORKER_EXIT_MEMORY);
    (void)fprintf(stderr, "%s\n", scope->text);
    abort();
}

static void run_loop(void *context)
{
    struct worker_start *start = context;
    if (start->load.kind == WORKER_STATEMENTS)
        statement_loop(&start->self);
    else
        plugin_loop(&start->self, &start->load, start->warning);
}

/* Map large blocks apart. The buffers of flushes and compactions would leave holes in the heap. */
static void tune_memory(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, 256 * 1024);
    (void)mallopt(M_TRIM_THRESHOLD, 4 * 1024 * 1024);
}

static void serve(struct worker_start *start)
{
    char missing[WARNING_SIZE];
    struct channel_header header;
    struct scope *scope = &start->self.scope;
    worker_require(channel_receive(SPAWN_FD_SOCKET, &header, &start->head, UINT32_MAX), "LOAD");
    worker_require(header.type != MESSAGE_LOAD || header.data_len ? -EBADMSG : 0, "LOAD");
    arena_init(&start->texts, LOAD_TEXTS_MAX);
    worker_require(
        message_load_read(bytes_of(start->head.data, start->head.len), &start->texts, &start->load),
        "LOAD");
    bool is_sql = start->load.kind != WORKER_PLUGIN;
    (void)prctl(PR_SET_NAME, is_sql ? "millrace-sql" : "millrace-plugin");
    if (start->load.state_dir)
        tune_memory();
    start->warning = sandbox_enter(&start->load, &start->self.may_write, missing, sizeof(missing));
    if (is_sql && scope_init(scope, sql_failed))
        worker_exit(WORKER_EXIT_MEMORY);
    if (is_sql) {
        scope_limit_memory(scope, 0); /* the kernel counts the memory */
        scope->waiting = &start->self.stage->waiting;
    }
    (void)scope_call_in(is_sql ? scope : NULL, run_loop, start);
    worker_exit(0);
}

int worker_main(void)
{
    int domain = 0;
    socklen_t size = sizeof(domain);
    void *stage = MAP_FAILED;
    if (getsockopt(SPAWN_FD_SOCKET, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 &&
        domain == AF_UNIX)
        stage = mmap(NULL, sizeof(struct shared_stage), PROT_READ | PROT_WRITE, MAP_SHARED,
            SPAWN_FD_STAGE, 0);
    if (stage == MAP_FAILED) {
        (void)fprintf(
            stderr, "millrace " SPAWN_COMMAND ": only the broker can start this command\n");
        return WORKER_EXIT_WRONG_USE;
    }
    (void)close(SPAWN_FD_STAGE);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    struct worker_start start = { .self = { .socket = SPAWN_FD_SOCKET,
                                      .stage = stage,
                                      .input = shared_map_input(SPAWN_FD_INPUT) } };
    (void)close(SPAWN_FD_INPUT);
    serve(&start);
    return 0;
}
