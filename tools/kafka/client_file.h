/*
 * client_file.h - finds and reads the configuration file of a client command. --command-config
 * gives its path. --profile NAME and MILLRACE_PROFILE select ~/.config/millrace/NAME.properties;
 * MILLRACE_PROFILE can also be a path.
 */
#ifndef TOOLS_KAFKA_CLIENT_FILE_H
#define TOOLS_KAFKA_CLIENT_FILE_H

#include "tools/cli/command.h"
#include "tools/kafka/client_properties.h"

struct client_file {
    char *path; /* NULL: there is no file */
    struct client_properties properties;
    bool readable_by_others;
};

/* Read the file. `path` and `profile` are the values of the options, or NULL. Returns EXIT_DONE, or
 * EXIT_USAGE after printing an error message. The caller always calls client_file_done. */
int client_file_read(const struct settings *settings, const char *path, const char *profile,
    struct client_file *ret) MUST_CHECK;
/* Print the keys that have no effect, and warn if other users can read a password. */
void client_file_print_warnings(const struct settings *settings, const struct client_file *file);
void client_file_done(struct client_file *file);

#endif
