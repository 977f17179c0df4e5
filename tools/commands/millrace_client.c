/*
 * millrace_client.c - the program millrace-client: commands for any Kafka cluster, using
 * librdkafka.
 *
 * `millrace` executes it for `topics`, `produce`, `consume`, `groups`, `cluster`, `console`,
 * `mirror`, `sql` and `process run -b`.
 */
#include <string.h>

#include "protocol/text/terminal.h"
#include "tools/commands/admin/cluster.h"
#include "tools/commands/consume/consume.h"
#include "tools/commands/groups/groups.h"
#include "tools/commands/process/run.h"
#include "tools/commands/produce/produce.h"
#include "tools/commands/sql/sql.h"
#include "tools/commands/topics/topics.h"
#include "tools/console/console.h"
#include "tools/mirror/command.h"

int main(int argc, char **argv)
{
    const struct command process_commands[] = { run_command, { .name = NULL } };
    const struct command topics_commands[] = { topics_list_command, topics_create_command,
        topics_describe_command, topics_alter_command, topics_trim_command, topics_delete_command,
        { .name = NULL } };
    const struct command groups_commands[] = { groups_list_command, groups_describe_command,
        groups_reset_command, groups_delete_command, { .name = NULL } };
    const struct command commands[] = {
        { .name = "topics",
            .synopsis = "COMMAND",
            .summary = "Create, list, describe, change and delete topics.",
            .commands = topics_commands },
        produce_command,
        consume_command,
        { .name = "groups",
            .synopsis = "COMMAND",
            .summary = "List, describe, reset and delete consumer groups.",
            .commands = groups_commands },
        cluster_command,
        console_command,
        mirror_command,
        sql_command,
        { .name = "process",
            .synopsis = "COMMAND",
            .summary = "Run stream processors.",
            .commands = process_commands },
        { .name = NULL },
    };
    const struct command root = {
        .synopsis = "COMMAND",
        .summary = "Work with the topics of a Kafka cluster.",
        .commands = commands,
        .details =
            "Exit codes: 0 done, 1 failed, 2 wrong usage, 3 no broker answered, 130 interrupted.\n",
    };

    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        terminal_print("millrace-client %s\n", MILLRACE_VERSION);
        return 0;
    }
    return command_main(&root, "millrace", argc, argv);
}
