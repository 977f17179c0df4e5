/*
 * serve.c - `millrace serve`: reads the command line and the configuration, then runs the server.
 *
 * This file parses the few options itself, because broker/ must not depend on the option tables of
 * tools/.
 */
#include "broker/server/serve.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/config/config.h"
#include "broker/config/config_print.h"
#include "broker/request/api.h"
#include "broker/server/daemon.h"
#include "broker/setup/secure_setup.h"
#include "broker/tls/tls_context.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/messages.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/terminal.h"
#include "storage/disk/read_file.h"

enum { FILE_SIZE_MAX = 4 * 1024 * 1024 };

static const char help[] =
    "Usage: millrace serve [FILE | --secure DIR] [--set KEY=VALUE]...\n"
    "\n"
    "Run the broker. FILE is a server.properties of Apache Kafka. Environment variables\n"
    "(KAFKA_NUM_PARTITIONS=4, KAFKA_CFG_NUM_PARTITIONS=4) override it, and --set overrides both.\n"
    "\n"
    "  --set KEY=VALUE       Set one key, for example --set listeners=PLAINTEXT://0.0.0.0:9092\n"
    "                        (port 0: the system chooses one, and the log names it).\n"
    "  --secure DIR          Serve with TLS, users and access rules. The first start makes the\n"
    "                        configuration, a user and files for clients in DIR, which must be\n"
    "                        empty or missing. Later starts use them.\n"
    "  --disk=HOW            How to access the disk: auto (default), io_uring or plain.\n"
    "  --accept-loss         Open a damaged data directory and drop the acknowledged data\n"
    "                        that cannot be read.\n"
    "  --check-config        Read the configuration, report its errors, and exit.\n"
    "  --print-config        Print every key with its value and its effect, and exit. The output\n"
    "                        can be used as FILE.\n"
    "  --print-apis          Print the APIs of Kafka and whether they are served, and exit.\n"
    "  --help                Print this text.\n"
    "\n"
    "By default the broker listens on PLAINTEXT://127.0.0.1:9092 and keeps its data in\n"
    "/var/lib/millrace (root) or ~/.local/share/millrace; set listeners and log.dirs to change\n"
    "that. SIGTERM, SIGINT and SIGHUP stop it cleanly.\n"
    "\n"
    "Exit codes: 0 stopped cleanly, 1 failed, 2 wrong usage or configuration.\n";

enum { EXIT_USAGE = 2 };

enum action { ACTION_RUN, ACTION_CHECK, ACTION_PRINT_CONFIG, ACTION_PRINT_APIS, ACTION_HELP };

struct serve_options {
    const char *file;
    const char *secure; /* the directory of --secure */
    const char **settings;
    size_t setting_count;
    const char *disk;
    bool accept_loss;
    enum action action;
};

static bool starts_with(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

static int serve_usage_error(const char *what, const char *word)
{
    terminal_message("millrace serve: %s '%s'\nSee: millrace serve --help\n", what, word);
    return -EINVAL;
}

/* An option with a value, written as NAME=VALUE or as two arguments. */
struct value_option {
    const char *name, *missing; /* `missing`: the error text if it has no value */
    const char **to;
};

/* Parse argv[*at - 1] as `option`. Returns 0 on success, -ENOENT if the argument is a different
 * option, or -EINVAL after printing an error. */
static int parse_value(const struct value_option *option, int argc, char **argv, int *at)
{
    const char *word = argv[*at - 1];
    size_t len = strlen(option->name);
    if (!starts_with(word, option->name) || (word[len] != '=' && word[len] != 0))
        return -ENOENT;
    if (word[len] == 0 && *at == argc)
        return serve_usage_error(option->missing, word);
    *option->to = word[len] == 0 ? argv[(*at)++] : word + len + 1;
    return 0;
}

static int parse_values(struct serve_options *options, int argc, char **argv, int *at)
{
    const char **setting = &options->settings[options->setting_count];
    const struct value_option table[] = {
        { "--set", "KEY=VALUE is missing after", setting },
        { "--disk", "a value is missing after", &options->disk },
        { "--secure", "a directory is missing after", &options->secure },
    };
    int status = -ENOENT;
    for (size_t i = 0; i < ARRAY_COUNT(table) && status == -ENOENT; i++)
        status = parse_value(&table[i], argc, argv, at);
    options->setting_count += *setting != NULL;
    return status;
}

/* Parse the argument at argv[*at], with its value if that is a separate argument, and advance *at.
 * Returns 0, or -EINVAL after printing the error. */
static int parse_option(struct serve_options *options, int argc, char **argv, int *at)
{
    const char *word = argv[(*at)++];
    int status = parse_values(options, argc, argv, at);
    if (status != -ENOENT)
        return status;
    if (strcmp(word, "--accept-loss") == 0)
        options->accept_loss = true;
    else if (strcmp(word, "--check-config") == 0)
        options->action = ACTION_CHECK;
    else if (strcmp(word, "--print-config") == 0)
        options->action = ACTION_PRINT_CONFIG;
    else if (strcmp(word, "--print-apis") == 0)
        options->action = ACTION_PRINT_APIS;
    else if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0)
        options->action = ACTION_HELP;
    else if (word[0] == '-')
        return serve_usage_error("unknown option", word);
    else if (options->file)
        return serve_usage_error("only one FILE is allowed; this is a second one:", word);
    else
        options->file = word;
    return 0;
}

/* ---- configuration ---- */

/* Return the memory limit that a file of a cgroup contains. Returns INT64_MAX if the file does not
 * exist or the cgroup has no limit. Such a cgroup has "max" in the file or, in version 1 of
 * cgroups, a huge number. */
static int64_t read_memory_limit(const char *path)
{
    struct out text = { 0 };
    int64_t limit = 0;
    if (read_file(path, FILE_SIZE_MAX, &text) == 0 && text.len > 0) {
        out_bytes(&text, "", 1);
        limit = strtoll((const char *)text.data, NULL, 10); /* strtoll returns 0 for "max" */
    }
    out_done(&text);
    return limit > 0 && limit < INT64_C(1) << 50 ? limit : INT64_MAX;
}

/* Return the lowest memory limit of a cgroup and its ancestors. For the group "/a/b", reads
 * ROOT/a/b/FILE, ROOT/a/FILE and ROOT/FILE. Overwrites the text `group`. */
static int64_t memory_limit_of_cgroup(const char *root, char *group, const char *file)
{
    int64_t least = INT64_MAX;
    for (;;) {
        char *path = mem_printf("%s%s/%s", root, group, file);
        int64_t limit = read_memory_limit(path);
        mem_free(path);
        if (limit < least)
            least = limit;
        char *slash = strrchr(group, '/');
        if (!slash)
            return least;
        *slash = 0;
    }
}

/* Return the lowest memory limit that cgroups set for this process, or 0 if there is none. Always
 * checks the root cgroup, too: in a container, the cgroups in /proc/self/cgroup may not exist in
 * the file system of the container. */
static int64_t cgroup_memory_limit(void)
{
    struct out text = { 0 };
    int64_t least = INT64_MAX;
    if (read_file("/proc/self/cgroup", FILE_SIZE_MAX, &text))
        text.len = 0; /* the file may be missing */
    out_text(&text, "\n0::/\n0:memory:/\n");
    out_bytes(&text, "", 1);
    char *rest = (char *)text.data;
    for (char *line; (line = strsep(&rest, "\n"));) {
        char *controllers = strchr(line, ':');
        char *group = controllers ? strchr(controllers + 1, ':') : NULL;
        int64_t limit = INT64_MAX;
        if (!group)
            continue;
        *group++ = 0;
        if (controllers[1] == 0)
            limit = memory_limit_of_cgroup("/sys/fs/cgroup", group, "memory.max");
        else if (strstr(controllers, "memory"))
            limit = memory_limit_of_cgroup("/sys/fs/cgroup/memory", group, "memory.limit_in_bytes");
        if (limit < least)
            least = limit;
    }
    out_done(&text);
    return least == INT64_MAX ? 0 : least;
}

static void set_from_all_sources(
    struct broker_config *config, const struct serve_options *options, struct config_report *report)
{
    if (options->file) {
        struct out text = { 0 };
        int status = read_file(options->file, FILE_SIZE_MAX, &text);
        if (status)
            out_printf(&report->errors, "%s: %s\n", options->file, c_strerror(-status));
        else
            broker_config_set_properties(
                config, options->file, bytes_of(text.data, text.len), report);
        out_done(&text);
    }
    broker_config_set_environment(config, (const char *const *)environ, report);
    for (size_t i = 0; i < options->setting_count; i++)
        broker_config_set_option(config, options->settings[i], report);
    if (options->disk)
        broker_config_set(config, CONFIG_FROM_OPTION, "--disk", bytes_text("disk"),
            bytes_text(options->disk), report);
}

/* Register a path as secret if it is a file or a directory. */
PRINTF_LIKE(2, 3)
static void note_secret(struct broker_config *config, const char *format, ...)
{
    char path[PATH_MAX], real[PATH_MAX];
    struct stat file;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(path, sizeof(path), format, arguments);
    va_end(arguments);
    if (!realpath(path, real) || stat(real, &file) < 0 ||
        !(S_ISREG(file.st_mode) || S_ISDIR(file.st_mode)))
        return;
    broker_config_add_secret_path(config, real);
    /* Add the unresolved path too, as a link may change. Skip per-process paths (/dev/stdin). */
    if (!starts_with(path, "/dev/") && !starts_with(path, "/proc/"))
        broker_config_add_secret_path(config, path);
}

/* Register the files with passwords or keys that no key of the configuration names. */
static void note_secrets(struct broker_config *config, const struct serve_options *options)
{
    static const char jaas[] = "-Djava.security.auth.login.config=";
    const char *java = getenv("KAFKA_OPTS"), *profile = getenv("MILLRACE_PROFILE");
    const char *home = getenv("HOME"), *settings = getenv("XDG_CONFIG_HOME");
    if (options->secure)
        note_secret(config, "%s", options->secure);
    if (options->file) {
        const char *slash = strrchr(options->file, '/');
        note_secret(config, "%s", options->file);
        /* The file may be in a directory made by --secure, even without that option. */
        for (const char *const *name = secure_setup_secrets; *name; name++)
            note_secret(config, "%.*s%s", slash ? (int)(slash + 1 - options->file) : 0,
                options->file, *name);
    }
    if (java && (java = strstr(java, jaas))) {
        java += strlen(jaas) + strspn(java + strlen(jaas), "=\"'");
        note_secret(config, "%.*s", (int)strcspn(java, " \t\n\"'"), java);
    }
    /* the client commands' saved credentials */
    if (profile && strchr(profile, '/'))
        note_secret(config, "%s", profile);
    if (settings && *settings == '/')
        note_secret(config, "%s/millrace", settings);
    if (home)
        note_secret(config, "%s/.config/millrace", home);
}

/* Fill `config` from all sources and check it. Returns 0, or -EINVAL after printing the errors. */
static int load_config(
    struct broker_config *config, const struct serve_options *options, struct config_report *report)
{
    struct config_machine machine = {
        .memory_available = cgroup_memory_limit(),
        .home = getenv("HOME"),
        .root = geteuid() == 0,
    };
    broker_config_init(config);
    set_from_all_sources(config, options, report);
    if (report->errors.len == 0)
        broker_config_finish(config, &machine, report);
    note_secrets(config, options);
    config->accept_loss = options->accept_loss;
    out_bytes(&report->warnings, "", 1);
    if (report->errors.len == 0)
        return 0;
    terminal_message("%.*s", (int)report->errors.len, (const char *)report->errors.data);
    return -EINVAL;
}

/* ---- print the configuration and the APIs ---- */

static void print_config(const struct broker_config *config)
{
    struct out text = { 0 };
    broker_config_print(config, &text);
    (void)terminal_data(bytes_of(text.data, text.len));
    out_done(&text);
}

static void print_apis(void)
{
    size_t count;
    const struct api *table = api_table(&count);
    terminal_print("%-4s %-28s %-8s %s\n", "KEY", "API", "SERVED", "ADVERTISED");
    for (size_t i = 0; i < count; i++) {
        const struct api_schema *schema = api_schema_find(table[i].key);
        char served[16];
        (void)snprintf(served, sizeof(served), "%d-%d", schema->served.min, schema->served.max);
        terminal_print("%-4d %-28s %-8s %d-%d\n", schema->key, schema->name, served,
            schema->advertised.min, schema->advertised.max);
    }
    const struct absent_api *absent = absent_apis(&count);
    terminal_print("\n%-4s %-28s %s\n", "KEY", "NOT OFFERED", "WHY");
    for (size_t i = 0; i < count; i++)
        terminal_print("%-4d %-28s %s\n", absent[i].key, absent[i].name, absent[i].why);
}

static int flush_stdout(void)
{
    int status = terminal_flush();
    if (status == 0)
        return EXIT_SUCCESS;
    terminal_message("millrace serve: cannot write the output: %s\n", c_strerror(-status));
    return EXIT_FAILURE;
}

/* ---- run ---- */

/* Read the keys and certificates of all TLS listeners. Returns an exit code, after printing the
 * errors. */
static int check_certificates(const struct broker_config *config)
{
    struct out why = { 0 };
    int status = tls_check_listeners(config, &why);
    if (status)
        terminal_message("%.*s\n", (int)why.len, (const char *)why.data);
    out_done(&why);
    return status ? EXIT_USAGE : EXIT_SUCCESS;
}

static int report_setup(int status, struct out *why)
{
    if (status)
        terminal_message("millrace serve: %.*s\n", (int)why->len, (const char *)why->data);
    out_done(why);
    return status ? EXIT_USAGE : EXIT_SUCCESS;
}

/* Create the certificates that --secure needs, and run the broker. Returns an exit code. */
static int run_broker(
    struct broker_config *config, const char *warnings, struct secure_setup *setup)
{
    struct out why = { 0 };
    int code = setup ? report_setup(secure_setup_certify(setup, config, &why), &why) : EXIT_SUCCESS;
    if (code)
        return code;
    return daemon_run(config, warnings, setup) ? EXIT_FAILURE : EXIT_SUCCESS;
}

static int run_with_config(const struct serve_options *options, struct secure_setup *setup)
{
    struct broker_config config;
    struct config_report report = { 0 };
    int code = EXIT_USAGE;
    if (load_config(&config, options, &report) == 0) {
        const char *warnings = (const char *)report.warnings.data;
        if (options->action == ACTION_RUN) {
            code = run_broker(&config, warnings, setup);
        } else {
            if (options->action == ACTION_PRINT_CONFIG)
                print_config(&config);
            else
                terminal_message("%s", warnings);
            code = flush_stdout();
            if (options->action == ACTION_CHECK && code == EXIT_SUCCESS)
                code = check_certificates(&config);
        }
    }
    config_report_done(&report);
    broker_config_done(&config);
    return code;
}

/* Run with the configuration in the directory of --secure. */
static int run_secure(struct serve_options *options)
{
    struct secure_setup *setup = NULL;
    struct out why = { 0 };
    if (options->file) {
        (void)serve_usage_error(
            "--secure has a configuration of its own, in place of", options->file);
        return EXIT_USAGE;
    }
    int status = secure_setup_open(options->secure, options->action != ACTION_RUN, &setup, &why);
    int code = report_setup(status, &why);
    if (code)
        return code;
    options->file = secure_setup_properties(setup);
    code = run_with_config(options, setup);
    secure_setup_destroy(setup);
    return code;
}

int serve_main(int argc, char **argv)
{
    struct serve_options options = { 0 };
    int status = 0, code;
    options.settings = mem_zalloc((size_t)argc + 1, sizeof(*options.settings));
    for (int at = 1; !status && at < argc;)
        status = parse_option(&options, argc, argv, &at);
    if (status) {
        code = EXIT_USAGE;
    } else if (options.action == ACTION_HELP) {
        terminal_print("%s", help);
        code = flush_stdout();
    } else if (options.action == ACTION_PRINT_APIS) {
        print_apis();
        code = flush_stdout();
    } else {
        code = options.secure ? run_secure(&options) : run_with_config(&options, NULL);
    }
    mem_free(options.settings);
    return code;
}
