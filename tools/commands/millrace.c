/*
 * millrace.c - the program `millrace`: passes each command to the part that implements it.
 *
 * `topics`, `produce`, `consume`, `groups`, `cluster`, `console`, `mirror` and `sql` are in a
 * second program, millrace-client, so that the broker never loads librdkafka. `millrace` executes
 * millrace-client with the same arguments. Both must be in the same directory; if Millrace is
 * installed, millrace-client can be in ../libexec/millrace.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/server/serve.h"
#include "processors/isolation/spawn.h"
#include "processors/isolation/worker_main.h"
#include "protocol/base/mem.h"
#include "protocol/text/nearest.h"
#include "protocol/text/terminal.h"
#include "tools/bench/command.h"
#include "tools/cli/client_program.h"
#include "tools/cli/command.h"
#include "tools/commands/admin/acls.h"
#include "tools/commands/admin/storage.h"
#include "tools/commands/admin/users.h"
#include "tools/commands/process/process.h"
#include "tools/commands/top/top.h"

static const char help[] =
    "Usage: millrace COMMAND [ARGUMENT]...\n"
    "\n"
    "A Kafka broker that also runs stream processors.\n"
    "\n"
    "Commands:\n"
    "  serve                 Run the broker.\n"
    "  topics                Create, list, describe, change and delete topics.\n"
    "  produce               Send the lines of a file (or of standard input) to a topic.\n"
    "  consume               Print the records of a topic.\n"
    "  groups                List, describe, reset and delete consumer groups.\n"
    "  sql                   Ask questions about topics, and start continuous queries.\n"
    "  cluster               Show brokers, version and state of a cluster.\n"
    "  mirror                Copy topics, group offsets and processors to another cluster.\n"
    "  top                   Show rates, latencies and the busiest topics of a running broker.\n"
    "  bench                 Measure the throughput and latency of a broker under load.\n"
    "  console               Show topics, records, groups and processors on a web page.\n"
    "  process               Load, list, unload and create stream processors.\n"
    "  storage               Copy and verify the data: storage backup, restore and check.\n"
    "  users                 List, create and delete users that log in with SCRAM.\n"
    "  acls                  List, add and remove access rules.\n"
    "\n"
    "  --version             Print the version.\n"
    "  --help                Print this text; `millrace COMMAND --help` explains a command.\n"
    "\n"
    "topics, produce, consume, groups, sql, cluster, mirror, bench and console work with any\n"
    "Kafka cluster (-b HOST:PORT).\n"
    "\n"
    "Exit codes: 0 done, 1 failed, 2 wrong usage, 3 no broker answered, 130 interrupted.\n";

static int unknown_command(const char *word)
{
    static const char *const names[] = { "serve", "topics", "produce", "consume", "groups",
        "cluster", "mirror", "sql", "top", "bench", "console", "process", "storage", "users",
        "acls", "--version", "--help" };
    struct nearest nearest;

    nearest_init(&nearest, word);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        nearest_offer(&nearest, names[i]);
    terminal_message("millrace: unknown %s '%s'", word[0] == '-' ? "option" : "command", word);
    if (nearest.best)
        terminal_message("; did you mean '%s'?", nearest.best);
    terminal_message("\nSee: millrace --help\n");
    return EXIT_USAGE;
}

static const struct command groups[] = {
    { .name = "process",
        .synopsis = "COMMAND",
        .summary = "Load, list, unload and create stream processors.",
        .commands = process_commands },
    { .name = "storage",
        .synopsis = "COMMAND",
        .summary = "Back up, restore and check the data of a broker.",
        .commands = storage_commands },
    { .name = "users",
        .synopsis = "COMMAND",
        .summary = "List, create and delete users that log in with SCRAM.",
        .commands = users_commands },
    { .name = "acls",
        .synopsis = "COMMAND",
        .summary = "List, add and remove access rules.",
        .commands = acls_commands },
    { .name = NULL },
};

/* Run a subcommand of the entry of `groups` that argv[1] names. */
static int run_group(int argc, char **argv)
{
    static const struct command root = { .synopsis = "COMMAND", .commands = groups };

    return command_main(&root, "millrace", argc, argv);
}

/* Run a command without subcommands, which is the only entry of `commands`. */
static int run_single(const struct command *commands, int argc, char **argv)
{
    const struct command root = { .synopsis = "COMMAND", .commands = commands };

    return command_main(&root, "millrace", argc, argv);
}

static int print_text(const char *text)
{
    terminal_print("%s", text);
    int status = terminal_flush();
    if (status == 0)
        return EXIT_DONE;
    terminal_message("millrace: cannot write the output: %s\n", strerror(-status));
    return EXIT_FAILED;
}

/* Open /dev/null for each standard descriptor that the parent process closed. Otherwise a data file
 * could get the descriptor 1 or 2, and output would be written into it. Standard input is opened
 * only for writing, standard output and standard error only for reading. So a command that needs a
 * closed descriptor still fails. */
static void fill_standard_descriptors(void)
{
    static const int flags[] = { O_WRONLY, O_RDONLY, O_RDONLY };
    for (int fd = 0; fd < (int)ARRAY_COUNT(flags); fd++)
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", flags[fd]) < 0)
            return; /* if /dev/null cannot be opened, the descriptors stay closed */
}

int main(int argc, char **argv)
{
    static const char *const client_commands[] = { "topics", "produce", "consume", "groups",
        "cluster", "console", "mirror", "sql" };
    const char *word = argc > 1 ? argv[1] : "";

    fill_standard_descriptors();
    if (argc < 2) {
        terminal_message("%s", help);
        return EXIT_USAGE;
    }
    for (size_t i = 0; i < ARRAY_COUNT(client_commands); i++)
        if (strcmp(word, client_commands[i]) == 0)
            return client_program_run(argv);
    if (strcmp(word, SPAWN_COMMAND) == 0)
        return worker_main();
    if (strcmp(word, "serve") == 0)
        return serve_main(argc - 1, argv + 1);
    for (const struct command *group = groups; group->name; group++)
        if (strcmp(word, group->name) == 0)
            return run_group(argc, argv);
    if (strcmp(word, "top") == 0)
        return run_single(top_commands, argc, argv);
    if (strcmp(word, "bench") == 0)
        return run_single(bench_commands, argc, argv);
    if (strcmp(word, "--version") == 0)
        return print_text("millrace " MILLRACE_VERSION "\n");
    if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 || strcmp(word, "help") == 0)
        return print_text(help);
    return unknown_command(word);
}
