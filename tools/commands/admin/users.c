/*
 * users.c - `millrace users`: lists, creates and deletes the users that log in with SCRAM.
 *
 * The commands use the broker's control socket, so they also work before any user exists. The
 * salted password is computed here; the broker never gets the password itself. A password cannot be
 * given on the command line, because other users of the machine can see the arguments of a program.
 */
#include "tools/commands/admin/users.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "broker/authentication/scram.h"
#include "protocol/base/mem.h"
#include "protocol/text/base64.h"
#include "protocol/text/terminal.h"
#include "tools/cli/control.h"
#include "tools/cli/print_json.h"
#include "tools/cli/process_request.h"
#include "tools/cli/table.h"

enum {
    PASSWORD_SIZE = 1024, /* with the NUL */
    SALT_SIZE = 16,
};

struct create_settings {
    struct process_settings process;
    const char *mechanism, *password_file;
    int64_t iterations;
};

#define FIELD(member) offsetof(struct create_settings, member)
static const struct option create_options[] = {
    { 0, "password-file", "FILE",
        "read the password from the first line of FILE; -: from standard input (default:\n"
        "$MILLRACE_PASSWORD, or else ask for it)",
        NULL, OPTION_TEXT, FIELD(password_file), 0, 0 },
    { 0, "mechanism", "NAME", "SCRAM-SHA-512 or SCRAM-SHA-256", "SCRAM-SHA-512", OPTION_TEXT,
        FIELD(mechanism), 0, 0 },
    { 0, "iterations", "NUMBER", "how much work it is to try one password", "8192", OPTION_INTEGER,
        FIELD(iterations), SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MAX },
    { 0 },
};
#undef FIELD

/* ---- list ---- */

static void print_users(const json_t *users)
{
    static const char *const heads[] = { "USER", "MECHANISM", ">ITERATIONS" };
    struct table table;
    size_t i, j;
    const json_t *user, *credential;
    table_init(&table, heads, ARRAY_COUNT(heads));
    json_array_foreach(users, i, user)
    {
        json_array_foreach(json_object_get(user, "credentials"), j, credential)
        {
            table_cell(&table, "%s", json_string_value(json_object_get(user, "name")));
            table_cell(&table, "%s", json_string_value(json_object_get(credential, "mechanism")));
            table_cell(&table, "%" JSON_INTEGER_FORMAT,
                json_integer_value(json_object_get(credential, "iterations")));
        }
    }
    table_print(&table, stdout);
    table_done(&table);
}

static int list_run(struct settings *common)
{
    struct process_settings *settings = container_of(common, struct process_settings, settings);
    json_t *response;
    int code = process_request(settings, "GET", "/v1/users", NULL, &response);
    if (code)
        return code;
    if (settings->json)
        print_json(json_incref(response));
    else
        print_users(json_object_get(response, "users"));
    json_decref(response);
    return EXIT_DONE;
}

/* ---- create ---- */

/* Read the first line into `to`, without the line end. Returns false if the line is empty, is too
 * long or contains a NUL. */
static bool read_line(int fd, char to[PASSWORD_SIZE])
{
    size_t len = 0;
    char c = 0;
    while (len < PASSWORD_SIZE && read(fd, &c, 1) == 1 && c != '\n')
        to[len++] = c;
    if (len == PASSWORD_SIZE)
        return false;
    if (len && to[len - 1] == '\r')
        len--;
    to[len] = 0;
    return strlen(to) == len && len > 0;
}

/* Ask for a line on the terminal, with echo turned off. */
static bool ask_line(int terminal, const char *question, char to[PASSWORD_SIZE])
{
    struct termios before, silent;
    if (tcgetattr(terminal, &before) != 0)
        return false;
    silent = before;
    silent.c_lflag &= ~(tcflag_t)ECHO;
    (void)dprintf(terminal, "%s", question);
    (void)tcsetattr(terminal, TCSAFLUSH, &silent);
    bool done = read_line(terminal, to);
    (void)tcsetattr(terminal, TCSAFLUSH, &before);
    (void)dprintf(terminal, "\n");
    return done;
}

static int ask_password(const struct settings *common, char to[PASSWORD_SIZE])
{
    char again[PASSWORD_SIZE] = { 0 };
    int terminal = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
    if (terminal < 0) {
        command_error(common, "there is no terminal: use --password-file or $MILLRACE_PASSWORD");
        return EXIT_USAGE;
    }
    bool done = ask_line(terminal, "Password: ", to) && ask_line(terminal, "Again: ", again);
    bool same = strcmp(to, again) == 0;
    OPENSSL_cleanse(again, sizeof(again));
    (void)close(terminal);
    if (!done || !same)
        command_error(common, done ? "the two passwords differ" : "no password was entered");
    return done && same ? EXIT_DONE : EXIT_USAGE;
}

static int get_password(const struct create_settings *settings, char to[PASSWORD_SIZE])
{
    const struct settings *common = &settings->process.settings;
    const char *file = settings->password_file, *variable = getenv("MILLRACE_PASSWORD");
    if (!file && variable && *variable && strlen(variable) < PASSWORD_SIZE) {
        memcpy(to, variable, strlen(variable) + 1);
        return EXIT_DONE;
    }
    if (!file)
        return ask_password(common, to);
    bool standard = strcmp(file, "-") == 0;
    int fd = standard ? STDIN_FILENO : open(file, O_RDONLY | O_CLOEXEC);
    bool done = fd >= 0 && read_line(fd, to);
    if (fd < 0)
        command_error(common, "%s: %s", file, strerror(errno));
    else if (!done)
        command_error(common, "%s: the first line is empty or too long", file);
    if (fd >= 0 && !standard)
        (void)close(fd);
    return done ? EXIT_DONE : EXIT_USAGE;
}

static json_t *base64_json(const uint8_t *data, size_t len)
{
    struct out text = { 0 };
    base64_write(&text, bytes_of(data, len));
    json_t *value = json_stringn((const char *)text.data, text.len);
    OPENSSL_cleanse(text.data, text.len);
    out_done(&text);
    return value;
}

/* Return the body of the request. It has a salted password instead of the password. */
static json_t *make_body(const struct create_settings *settings, const char *password)
{
    uint8_t salt[SALT_SIZE], salted[SCRAM_DIGEST_MAX];
    enum sasl_mechanism mechanism =
        strcmp(settings->mechanism, "SCRAM-SHA-512") == 0 ? SASL_SCRAM_SHA_512 : SASL_SCRAM_SHA_256;
    CHECK(RAND_bytes(salt, SALT_SIZE) == 1);
    scram_salt_password(
        mechanism, password, bytes_of(salt, SALT_SIZE), (int32_t)settings->iterations, salted);
    json_t *body = json_pack("{s:s, s:s, s:I, s:o, s:o}", "name",
        settings->process.settings.arguments.items[0], "mechanism", settings->mechanism,
        "iterations", (json_int_t)settings->iterations, "salt", base64_json(salt, SALT_SIZE),
        "salted_password", base64_json(salted, scram_digest_size(mechanism)));
    OPENSSL_cleanse(salted, sizeof(salted));
    return body;
}

static int create_run(struct settings *common)
{
    struct create_settings *settings =
        container_of(common, struct create_settings, process.settings);
    char password[PASSWORD_SIZE] = { 0 };
    json_t *response;
    if (strcmp(settings->mechanism, "SCRAM-SHA-512") != 0 &&
        strcmp(settings->mechanism, "SCRAM-SHA-256") != 0) {
        command_error(common, "--mechanism must be SCRAM-SHA-512 or SCRAM-SHA-256");
        return EXIT_USAGE;
    }
    int code = get_password(settings, password);
    json_t *body = code ? NULL : make_body(settings, password);
    OPENSSL_cleanse(password, sizeof(password));
    if (code)
        return code;
    if (!body) {
        command_error(common, "the user name is not UTF-8");
        return EXIT_USAGE;
    }
    code = process_request(&settings->process, "POST", "/v1/users", body, &response);
    if (code)
        return code;
    if (settings->process.json)
        print_json(json_incref(response));
    else
        terminal_print("%s: can log in with %s\n", common->arguments.items[0], settings->mechanism);
    json_decref(response);
    return EXIT_DONE;
}

/* ---- delete ---- */

static int delete_run(struct settings *common)
{
    struct process_settings *settings = container_of(common, struct process_settings, settings);
    char *path = control_path("/v1/users/", common->arguments.items[0], "");
    json_t *response;
    int code = process_request(settings, "DELETE", path, NULL, &response);
    mem_free(path);
    if (code)
        return code;
    if (settings->json)
        print_json(json_incref(response));
    else
        terminal_print("%s: deleted\n", common->arguments.items[0]);
    json_decref(response);
    return EXIT_DONE;
}

const struct command users_commands[] = {
    { .name = "list",
        .synopsis = "[OPTION]...",
        .summary = "List the users that can log in with SCRAM.",
        .details = "Users in the broker's configuration are not listed.\n"
                   "\n"
                   "Examples:\n"
                   "  millrace users list\n",
        .shared = process_options,
        .settings_size = sizeof(struct process_settings),
        .run = list_run },
    { .name = "create",
        .synopsis = "USER [OPTION]...",
        .summary = "Create a user who can log in with SCRAM, or change the password.",
        .details = "The broker gets and stores keys that are derived from the password, but not "
                   "the password.\n"
                   "\n"
                   "Examples:\n"
                   "  millrace users create ada\n"
                   "  millrace users create ada --password-file /run/secrets/ada\n",
        .own = create_options,
        .shared = process_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct create_settings),
        .run = create_run },
    { .name = "delete",
        .synopsis = "USER [OPTION]...",
        .summary = "Delete a user.",
        .details = "Connections on which the user has logged in stay open.\n"
                   "\n"
                   "Examples:\n"
                   "  millrace users delete ada\n",
        .shared = process_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct process_settings),
        .run = delete_run },
    { .name = NULL },
};
