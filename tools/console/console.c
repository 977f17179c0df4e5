/*
 * console.c - the command `millrace console`: listens, and starts a thread for each connection.
 *
 * The main thread waits for connections and for Ctrl-C. At Ctrl-C, other threads may be waiting for
 * a broker, so the process ends without waiting for them.
 */
#include "tools/console/console.h"
#include "tools/http/listen.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/thread.h"
#include "protocol/text/terminal.h"
#include "tools/cli/control.h"
#include "tools/cli/interrupt.h"
#include "tools/console/api.h"

enum {
    CONNECTIONS_MAX = 64,
    RETRY_MS = 100, /* wait after an error such as too many open files */
};

struct console_settings {
    struct common common;
    const char *listen, *socket;
    bool no_write, allow_write;
};

#define FIELD(member) offsetof(struct console_settings, member)
static const struct option console_options[] = {
    { 'l', "listen", "HOST:PORT", "address of the page; port 0: any free port", "127.0.0.1:8080",
        OPTION_TEXT, FIELD(listen), 0, 0 },
    { 's', "socket", "PATH",
        "control socket of a Millrace broker; no access\nrule limits what the page does through it",
        NULL, OPTION_TEXT, FIELD(socket), 0, 0 },
    { 0, "no-write", NULL, "do not let the page write", NULL, OPTION_SWITCH, FIELD(no_write), 0,
        0 },
    { 0, "allow-write", NULL, "let it write even if other machines\ncan reach the page", NULL,
        OPTION_SWITCH, FIELD(allow_write), 0, 0 },
    { 0 },
};
#undef FIELD

struct server {
    const struct console_settings *settings;
    struct console console;
    struct interrupt interrupt;
    int fd;
    struct listening listening;
    atomic_int connections;
};

/* ---- connections ---------------------------------------------------------------------------- */

struct connection {
    struct server *server;
    struct http http;
};

static void *connection_run(void *context)
{
    struct connection *connection = context;
    struct server *server = connection->server;

    while (http_next(&connection->http))
        api_handle(&server->console, &connection->http);
    http_done(&connection->http);
    mem_free(connection);
    atomic_fetch_sub(&server->connections, 1);
    return NULL;
}

static void accept_connection(struct server *server)
{
    int fd = accept4(server->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC), on = 1;
    pthread_t thread;

    if (fd < 0) {
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
            (void)interrupt_wait(&server->interrupt, -1, RETRY_MS);
        return;
    }
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    struct connection *connection = mem_alloc(sizeof(*connection));
    connection->server = server;
    http_init(&connection->http, fd);
    bool full = atomic_fetch_add(&server->connections, 1) >= CONNECTIONS_MAX;
    if (!full && thread_start(&thread, connection_run, connection) == 0) {
        (void)pthread_detach(thread);
        return;
    }
    connection->http.closing = true;
    http_error(&connection->http, 503, "the console has %d connections, which is its limit",
        CONNECTIONS_MAX);
    http_done(&connection->http);
    mem_free(connection);
    atomic_fetch_sub(&server->connections, 1);
}

/* ---- start ---------------------------------------------------------------------------------- */

static int open_listener(struct server *server)
{
    const struct console_settings *settings = server->settings;
    struct listening *listening = &server->listening;
    int code = listen_open(&settings->common.settings, "--listen", settings->listen, listening);

    if (code)
        return code;
    server->fd = listening->fd;
    guard_set(&server->console.guard, listening->host, &listening->address);
    return EXIT_DONE;
}

static void print_start(const struct server *server)
{
    const struct common *common = &server->settings->common;
    const struct guard *guard = &server->console.guard;
    const char *host = guard->everywhere ? "localhost" : guard->numeric;
    bool bracket = strchr(host, ':');
    char *url =
        mem_printf("http://%s%s%s:%u/", bracket ? "[" : "", host, bracket ? "]" : "", guard->port);

    if (common->json)
        print_json(json_pack("{s:s, s:b}", "url", url, "writable", server->console.writable));
    else
        terminal_print("%s shows the cluster of %s%s\n", url,
            server->console.cluster.session.bootstrap,
            server->console.writable ? "" : ", without writing");
    (void)terminal_flush();
    mem_free(url);
}

static int console_run(struct settings *base)
{
    struct console_settings *settings =
        container_of(base, struct console_settings, common.settings);
    struct server server = { .settings = settings, .fd = -1 };

    if (settings->no_write && settings->allow_write) {
        command_error(base, "--no-write and --allow-write cannot be combined");
        return EXIT_USAGE;
    }
    int code = open_listener(&server);
    if (code)
        return code;
    interrupt_open(&server.interrupt); /* before the first thread starts */
    server.console.writable =
        guard_writable(&server.console.guard, settings->no_write, settings->allow_write);
    server.console.socket = control_socket_path(settings->socket);
    server.console.socket_given = settings->socket;
    code = cluster_open(&server.console.cluster, &settings->common);
    if (!code) {
        readers_open(&server.console.readers, &server.console.cluster);
        producer_open(&server.console.producer, &server.console.cluster);
        groups_open(&server.console.groups, &server.console.cluster, &server.console.readers);
        processors_open(&server.console.processors);
        topics_open(&server.console.topics, &server.console);
        int failed = sampler_start(&server.console);
        if (failed) {
            command_error(base, "cannot start a thread: %s", strerror(failed));
            return EXIT_FAILED;
        }
        print_start(&server);
        while (!interrupt_happened(&server.interrupt))
            if (interrupt_wait(&server.interrupt, server.fd, -1))
                accept_connection(&server);
        _exit(EXIT_DONE);
    }
    mem_free(server.console.socket);
    interrupt_close(&server.interrupt);
    (void)close(server.fd);
    return code;
}

const struct command console_command = {
    .name = "console",
    .synopsis = "[OPTION]...",
    .summary = "Show topics, records, groups and processors on a web page.",
    .details = "The page works with any Kafka cluster. For a Millrace broker of this machine it "
               "also shows the\n"
               "processors, and executes SQL. Ctrl-C ends it. The console has no login: each "
               "browser that\n"
               "connects can read all records. If other machines can reach it, the page writes "
               "only with\n"
               "--allow-write.\n"
               "\n"
               "If the console logs in to the cluster, or the broker has access rules, the page\n"
               "has the rights of that user alone: processors and SQL then need --socket.\n"
               "\n"
               "Examples:\n"
               "  millrace console\n"
               "  millrace console -b kafka.example:9092 --no-write\n"
               "  millrace console --listen 127.0.0.1:0\n",
    .shared = common_options,
    .own = console_options,
    .settings_size = sizeof(struct console_settings),
    .run = console_run,
};
