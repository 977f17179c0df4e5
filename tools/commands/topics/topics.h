/* topics.h - the subcommands of `millrace topics`. */
#ifndef CLIENT_TOPICS_H
#define CLIENT_TOPICS_H

#include "tools/cli/command.h"

extern const struct command topics_list_command, topics_create_command,
    topics_delete_command; /* topics.c */
extern const struct command topics_describe_command;
extern const struct command topics_alter_command;
extern const struct command topics_trim_command;

#endif
