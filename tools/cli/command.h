/*
 * command.h - tables that describe commands and options. Parsing, --help and the error messages all
 * use these tables.
 *
 * A command either has subcommands (`commands`), or it is a leaf and has a function (`run`). The
 * settings of a leaf are a struct that begins with struct settings. The value of each option is
 * written to its offset in this struct.
 *
 * The exit codes are part of the interface for scripts.
 */
#ifndef TOOLS_CLI_COMMAND_H
#define TOOLS_CLI_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/check.h"

enum {
    EXIT_DONE = 0,          /* success */
    EXIT_FAILED = 1,        /* failed; stderr gives the reason */
    EXIT_USAGE = 2,         /* wrong command line; nothing was done */
    EXIT_UNREACHABLE = 3,   /* no broker answered in time */
    EXIT_INTERRUPTED = 130, /* ended by SIGINT or SIGTERM */
};

/* A growing array of borrowed strings; a zeroed struct is empty. */
struct texts {
    const char **items;
    size_t count, capacity;
};

void texts_add(struct texts *texts, const char *text);
void texts_done(struct texts *texts);

/* The kind of an option is the type of its field in the settings. */
enum option_kind {
    OPTION_SWITCH,  /* bool */
    OPTION_TEXT,    /* const char *, borrowed from argv or the table; the last use counts */
    OPTION_INTEGER, /* int64_t from min to max; SECONDS, BYTES and MIB may have a unit */
    OPTION_TEXTS,   /* struct texts; each use of the option adds a value */
};

/* One option; a table ends with an entry whose name is NULL. */
struct option {
    char letter;        /* 0: no short form */
    const char *name;   /* without dashes */
    const char *value;  /* name of its value in the help; NULL for a switch */
    const char *help;   /* lower case, no full stop; may have several lines */
    const char *preset; /* default value; NULL: the field stays zero */
    enum option_kind kind;
    size_t offset; /* offset of the field in the leaf's settings */
    int64_t min, max;
};

struct settings {
    /* the words that name the command, such as "topics create"; error messages begin with them */
    const char *path;
    struct texts arguments; /* the arguments that are not options */
    bool help;
};

struct command {
    const char *name;
    const char *synopsis;           /* printed after the name, for example "TOPIC... [OPTION]..." */
    const char *summary;            /* description in one line */
    const char *details;            /* printed below the options: explanations, examples */
    const struct command *commands; /* subcommands; the last entry has no name; NULL for a leaf */
    const struct option *shared;    /* options of several commands, printed last; NULL: none */
    const struct option *own;       /* options of this command; NULL: none */
    size_t arguments_min, arguments_max;
    size_t settings_size;
    int (*run)(struct settings *settings); /* returns an exit code */
};

/* Find the command that argv names among the subcommands of `root`, parse its options and run it.
 * Help and error messages call the program `program`. Flushes stdout, then returns the exit
 * code. */
int command_main(const struct command *root, const char *program, int argc, char **argv);

/* Print "millrace PATH: TEXT" on stderr. */
void command_error(const struct settings *settings, const char *format, ...) PRINTF_LIKE(2, 3);

/* Parse the arguments after the command's name into `settings`, which must be zeroed. Returns 0, or
 * -EINVAL with a message in `error`. Exported for tests, like command_settings_done. */
int command_parse(const struct command *command, int argc, char **argv, struct settings *settings,
    char *error, size_t error_size) MUST_CHECK;
/* Free what command_parse allocated, but not `settings` itself. */
void command_settings_done(const struct command *command, struct settings *settings);

#endif
