/*
 * command.c - parses a command line by the tables of command.h, prints help, and runs the command.
 *
 * command_main follows the tables as long as the arguments name commands. Then command_parse
 * applies the defaults and reads options and arguments, and `run` gets the result.
 *
 * If the command line is wrong, the program prints one line with the mistake and one line with the
 * command for help. If a name is unknown, it suggests the most similar one. The exit code is 2.
 */
#include "tools/cli/command.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/nearest.h"
#include "protocol/text/quantity.h"
#include "protocol/text/terminal.h"

enum { PATH_SIZE = 128, ERROR_SIZE = 512, HELP_COLUMN = 30 };

void texts_add(struct texts *texts, const char *text)
{
    if (texts->count == texts->capacity)
        mem_grow(texts->items, &texts->capacity, texts->count + 1);
    texts->items[texts->count++] = text;
}

void texts_done(struct texts *texts)
{
    mem_free(texts->items);
    *texts = (struct texts){ 0 };
}

void command_error(const struct settings *settings, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    terminal_message("millrace %s: ", settings->path);
    terminal_vmessage(format, arguments);
    terminal_message("\n");
    va_end(arguments);
}

static void *option_field(struct settings *settings, const struct option *option)
{
    return (char *)settings + option->offset;
}

/* The names of option values, as shown in the help, that accept a unit. */
static const struct measure {
    const char *value, *hint;
    enum quantity kind;
    int64_t plain; /* the unit of the option's field, in bytes or milliseconds */
} measures[] = {
    { "SECONDS", " (seconds, or with a unit: 5min)", QUANTITY_DURATION, 1000 },
    { "BYTES", " (bytes, or with a unit: 64KiB)", QUANTITY_SIZE, 1 },
    { "MIB", " (MiB, or with a unit: 2GiB)", QUANTITY_SIZE, 1 << 20 },
    { NULL, "", QUANTITY_COUNT, 1 },
};

static int option_set_integer(
    const struct option *option, const char *text, int64_t *ret, char *error, size_t error_size)
{
    const struct measure *measure = measures;
    char max[32] = "";
    int64_t value;

    while (measure->value && strcmp(measure->value, option->value) != 0)
        measure++;
    if (quantity_read(bytes_text(text), measure->kind, measure->plain, &value) == 0 &&
        value % measure->plain == 0) {
        *ret = value / measure->plain;
        if (*ret >= option->min && *ret <= option->max)
            return 0;
    }
    if (option->max != INT64_MAX)
        (void)snprintf(max, sizeof(max), " to %" PRId64, option->max);
    (void)snprintf(error, error_size, "--%s needs a whole number from %" PRId64 "%s, not '%s'%s",
        option->name, option->min, max, text, measure->hint);
    return -EINVAL;
}

static int option_set(struct settings *settings, const struct option *option, const char *text,
    char *error, size_t error_size)
{
    switch (option->kind) {
    case OPTION_SWITCH: *(bool *)option_field(settings, option) = true; return 0;
    case OPTION_TEXT: *(const char **)option_field(settings, option) = text; return 0;
    case OPTION_TEXTS: texts_add(option_field(settings, option), text); return 0;
    case OPTION_INTEGER:
        return option_set_integer(option, text, option_field(settings, option), error, error_size);
    }
    return -EINVAL;
}

static const struct option help_option[] = {
    { 'h', "help", NULL, "print this text", NULL, OPTION_SWITCH, offsetof(struct settings, help), 0,
        0 },
    { 0 },
};

/* Return one of the option tables of a command. `index` counts them in the order of the help. */
static const struct option *option_table(const struct command *command, size_t index)
{
    static const struct option none[] = { { 0 } };
    const struct option *tables[] = { command->own, command->shared, help_option };

    CHECK(index < ARRAY_COUNT(tables));
    return tables[index] ? tables[index] : none;
}
enum { TABLE_COUNT = 3 };

static const struct option *find_long(
    const struct command *command, const char *name, size_t name_len, struct nearest *nearest)
{
    for (size_t i = 0; i < TABLE_COUNT; i++)
        for (const struct option *option = option_table(command, i); option->name; option++) {
            if (strlen(option->name) == name_len && memcmp(option->name, name, name_len) == 0)
                return option;
            nearest_offer(nearest, option->name);
        }
    return NULL;
}

static const struct option *find_short(const struct command *command, char letter)
{
    for (size_t i = 0; i < TABLE_COUNT; i++)
        for (const struct option *option = option_table(command, i); option->name; option++)
            if (option->letter == letter)
                return option;
    return NULL;
}

struct parse {
    const struct command *command;
    struct settings *settings;
    char **argv;
    int argc, next; /* argv[next] follows the argument being parsed */
    char *error;
    size_t error_size;
};

static int parse_long(struct parse *parse, const char *word)
{
    const char *equals = strchr(word, '=');
    size_t name_len = equals ? (size_t)(equals - word) : strlen(word);
    char name[NEAREST_NAME_MAX];
    struct nearest nearest;

    (void)snprintf(name, sizeof(name), "%.*s", (int)(name_len < 100 ? name_len : 100), word);
    nearest_init(&nearest, name);
    const struct option *option = find_long(parse->command, word, name_len, &nearest);
    if (!option) {
        (void)snprintf(parse->error, parse->error_size, "unknown option --%s%s%s%s", name,
            nearest.best ? "; did you mean --" : "", nearest.best ? nearest.best : "",
            nearest.best ? "?" : "");
        return -EINVAL;
    }
    if (!option->value && equals) {
        (void)snprintf(parse->error, parse->error_size, "--%s takes no value", option->name);
        return -EINVAL;
    }
    const char *value = equals ? equals + 1 : NULL;
    if (option->value && !equals) {
        if (parse->next >= parse->argc) {
            (void)snprintf(parse->error, parse->error_size, "--%s needs a value: %s", option->name,
                option->value);
            return -EINVAL;
        }
        value = parse->argv[parse->next++];
    }
    return option_set(parse->settings, option, value, parse->error, parse->error_size);
}

/* Parse short options: "-f", "-K:", "-K :", "-fq". */
static int parse_short(struct parse *parse, const char *letters)
{
    for (; *letters; letters++) {
        const struct option *option = find_short(parse->command, *letters);
        if (!option) {
            (void)snprintf(parse->error, parse->error_size, "unknown option -%c", *letters);
            return -EINVAL;
        }
        const char *value = NULL;
        if (option->value && letters[1]) {
            value = letters + 1;
        } else if (option->value) {
            if (parse->next >= parse->argc) {
                (void)snprintf(parse->error, parse->error_size, "-%c needs a value: %s", *letters,
                    option->value);
                return -EINVAL;
            }
            value = parse->argv[parse->next++];
        }
        int error = option_set(parse->settings, option, value, parse->error, parse->error_size);
        if (error || value)
            return error;
    }
    return 0;
}

static int set_presets(struct parse *parse)
{
    for (size_t i = 0; i < TABLE_COUNT; i++)
        for (const struct option *option = option_table(parse->command, i); option->name; option++)
            if (option->preset)
                CHECK(option_set(parse->settings, option, option->preset, parse->error,
                          parse->error_size) == 0);
    return 0;
}

/* Return whether a word is an option. A word with white space after its dashes is an argument, such
 * as an SQL statement that begins with a comment. */
static bool is_option(const char *word)
{
    return word[0] == '-' && word[1] != '\0' && !isspace((unsigned char)word[strspn(word, "-")]);
}

int command_parse(const struct command *command, int argc, char **argv, struct settings *settings,
    char *error, size_t error_size)
{
    struct parse parse = { command, settings, argv, argc, 0, error, error_size };
    bool options_over = false;

    (void)set_presets(&parse);
    while (parse.next < argc) {
        const char *word = argv[parse.next++];
        int failed = 0;
        if (options_over || !is_option(word))
            texts_add(&settings->arguments, word);
        else if (strcmp(word, "--") == 0)
            options_over = true;
        else if (word[1] == '-')
            failed = parse_long(&parse, word + 2);
        else
            failed = parse_short(&parse, word + 1);
        if (failed)
            return failed;
    }
    if (settings->help)
        return 0;
    if (settings->arguments.count < command->arguments_min) {
        (void)snprintf(error, error_size, "an argument is missing; usage: millrace %s %s",
            settings->path, command->synopsis);
        return -EINVAL;
    }
    if (settings->arguments.count > command->arguments_max) {
        (void)snprintf(error, error_size, "unexpected argument '%s'; usage: millrace %s %s",
            settings->arguments.items[command->arguments_max], settings->path, command->synopsis);
        return -EINVAL;
    }
    return 0;
}

void command_settings_done(const struct command *command, struct settings *settings)
{
    for (size_t i = 0; i < TABLE_COUNT; i++)
        for (const struct option *option = option_table(command, i); option->name; option++)
            if (option->kind == OPTION_TEXTS)
                texts_done(option_field(settings, option));
    texts_done(&settings->arguments);
}

/* ---- help ----------------------------------------------------------------------------------- */

/* Print the help of an option, and its default value if it has one. Further lines of `text` are
 * indented like the first one. */
static void print_column(const char *text, const char *preset)
{
    for (const char *end; (end = strchr(text, '\n')); text = end + 1)
        terminal_print("%.*s\n%*s", (int)(end - text), text, HELP_COLUMN, "");
    terminal_print("%s", text);
    if (preset)
        terminal_print(" (default: %s)", preset);
    terminal_print("\n");
}

static void print_options(const struct option *option)
{
    for (; option->name; option++) {
        char left[64];
        char letter[] = { '-', option->letter, ',', ' ', '\0' };
        int len = snprintf(left, sizeof(left), "  %s--%s%s%s", option->letter ? letter : "    ",
            option->name, option->value ? " " : "", option->value ? option->value : "");
        if (len >= HELP_COLUMN - 1)
            terminal_print("%s\n%*s", left, HELP_COLUMN, "");
        else
            terminal_print("%-*s", HELP_COLUMN, left);
        print_column(option->help, option->preset);
    }
}

static void print_help(const struct command *command, const char *path)
{
    terminal_print("Usage: %s %s\n\n%s\n", path, command->synopsis, command->summary);
    if (command->commands) {
        terminal_print("\nCommands:\n");
        for (const struct command *child = command->commands; child->name; child++)
            terminal_print("  %-20s %s\n", child->name, child->summary);
    } else {
        terminal_print("\nOptions:\n");
        for (size_t i = 0; i < TABLE_COUNT; i++)
            print_options(option_table(command, i));
    }
    if (command->details)
        terminal_print("\n%s", command->details);
}

/* ---- running -------------------------------------------------------------------------------- */

static int usage_error(const char *path, const char *text)
{
    terminal_message("%s: %s\nSee: %s --help\n", path, text, path);
    return EXIT_USAGE;
}

static int unknown_subcommand(const struct command *group, const char *path, const char *word)
{
    char text[ERROR_SIZE];
    struct nearest nearest;

    nearest_init(&nearest, word);
    for (const struct command *child = group->commands; child->name; child++)
        nearest_offer(&nearest, child->name);
    (void)snprintf(text, sizeof(text), "unknown %s '%s'%s%s%s",
        word[0] == '-' ? "option" : "command", word, nearest.best ? "; did you mean '" : "",
        nearest.best ? nearest.best : "", nearest.best ? "'?" : "");
    return usage_error(path, text);
}

static const struct command *find_command(const struct command *group, const char *word)
{
    for (const struct command *child = group->commands; child->name; child++)
        if (strcmp(child->name, word) == 0)
            return child;
    return NULL;
}

/* Flush stdout and return the exit code. If output could not be written, prints an error and
 * returns EXIT_FAILED instead of EXIT_DONE. A pipe that its reader has closed is not an error. */
static int finish_output(const char *path, int code)
{
    int status = terminal_flush();

    if (status == 0 || status == -EPIPE)
        return code;
    terminal_message("%s: cannot write the output: %s\n", path, strerror(-status));
    return code == EXIT_DONE ? EXIT_FAILED : code;
}

static int run_leaf(const struct command *command, const char *path, int argc, char **argv)
{
    char error[ERROR_SIZE];
    struct settings *settings = mem_zalloc(1, command->settings_size);
    const char *space = strchr(path, ' ');
    int code;

    settings->path = space ? space + 1 : path;
    if (command_parse(command, argc, argv, settings, error, sizeof(error)) < 0) {
        code = usage_error(path, error);
    } else if (settings->help) {
        print_help(command, path);
        code = EXIT_DONE;
    } else {
        code = command->run(settings);
    }
    command_settings_done(command, settings);
    mem_free(settings);
    return code;
}

int command_main(const struct command *root, const char *program, int argc, char **argv)
{
    char path[PATH_SIZE];
    const struct command *command = root;
    int next = 1, code;

    (void)snprintf(path, sizeof(path), "%s", program);
    while (command->commands) {
        if (next >= argc) {
            code = usage_error(path, "a command is missing");
            return code;
        }
        const char *word = argv[next++];
        if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 || strcmp(word, "help") == 0) {
            print_help(command, path);
            return finish_output(path, EXIT_DONE);
        }
        const struct command *child = find_command(command, word);
        if (!child)
            return unknown_subcommand(command, path, word);
        command = child;
        size_t len = strlen(path);
        (void)snprintf(path + len, sizeof(path) - len, " %s", word);
    }
    code = run_leaf(command, path, argc - next, argv + next);
    return finish_output(path, code);
}
