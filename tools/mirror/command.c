/* command.c - the options of `millrace mirror`, its rounds, and the restart after an error. */
#include "tools/mirror/command.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/mirror/mirror.h"

enum {
    TOPICS_MAX = 10000,
    MESSAGE_SIZE = 1024,
    RETRY_MS = 500,
    FAILURES_MAX = 20, /* consecutive failures, not counting unreachable clusters */
};

#define FIELD(member) offsetof(struct mirror_settings, member)
static const struct option mirror_options[] = {
    { 0, "to", "HOST:PORT", "a broker of the target, or several separated by commas", NULL,
        OPTION_TEXT, FIELD(to), 0, 0 },
    { 0, "to-config", "FILE", "as --command-config, for the target", NULL, OPTION_TEXT,
        FIELD(to_config), 0, 0 },
    { 0, "to-profile", "NAME", "as --profile, for the target", NULL, OPTION_TEXT, FIELD(to_profile),
        0, 0 },
    { 0, "to-property", "KEY=VALUE", "as -X, for the target (repeatable)", NULL, OPTION_TEXTS,
        FIELD(to_properties), 0, 0 },
    { 'g', "group", "GROUP", "translate the offsets of this group (repeatable)", NULL, OPTION_TEXTS,
        FIELD(groups), 0, 0 },
    { 0, "all-groups", NULL, "translate the offsets of all groups in these topics", NULL,
        OPTION_SWITCH, FIELD(all_groups), 0, 0 },
    { 'p', "processor", "NAME", "move this processor or module when it has stopped (repeatable)",
        NULL, OPTION_TEXTS, FIELD(processors), 0, 0 },
    { 's', "socket", "PATH", "control socket of the source, if the broker runs the processors",
        NULL, OPTION_TEXT, FIELD(socket), 0, 0 },
    { 0, "to-socket", "PATH", "the same for the target", NULL, OPTION_TEXT, FIELD(to_socket), 0,
        0 },
    { 0, "until-equal", NULL, "end when source and target are equal", NULL, OPTION_SWITCH,
        FIELD(until_equal), 0, 0 },
    { 0 },
};
#undef FIELD

/* ---- messages -------------------------------------------------------------------------------- */

int mirror_refuse(struct mirror *mirror, const char *format, ...)
{
    char text[MESSAGE_SIZE];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    command_error(&mirror->settings->common.settings, "%s", text);
    mirror->refused = true;
    return EXIT_FAILED;
}

void mirror_note(struct mirror *mirror, const char *format, ...)
{
    char text[MESSAGE_SIZE];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (!json_object_get(mirror->notes, text))
        command_error(&mirror->settings->common.settings, "%s", text);
    (void)json_object_set_new_nocheck(mirror->notes, text, json_true());
}

void mirror_report(const struct mirror *mirror, json_t *json, const char *format, ...)
{
    va_list args;

    if (mirror->settings->common.json) {
        print_json(json);
    } else {
        va_start(args, format);
        terminal_vprint(format, args);
        va_end(args);
        terminal_print("\n");
        json_decref(json);
    }
    (void)terminal_flush();
}

/* ---- opening and closing --------------------------------------------------------------------- */

static struct common target_options(const struct mirror_settings *settings)
{
    struct common common = settings->common;

    common.bootstrap = settings->to ? settings->to : common_options[0].preset;
    common.profile = settings->to_profile;
    /* $MILLRACE_PROFILE has the password of the source, so it must not apply to the target. */
    common.command_config =
        settings->to_config || settings->to_profile ? settings->to_config : "/dev/null";
    common.properties = settings->to_properties;
    return common;
}

static int mirror_open(struct mirror *mirror)
{
    const struct mirror_settings *settings = mirror->settings;
    const struct texts *names = &settings->common.settings.arguments;

    mirror->source =
        (struct side){ .role = "source", .common = settings->common, .socket = settings->socket };
    mirror->target = (struct side){
        .role = "target", .common = target_options(settings), .socket = settings->to_socket
    };
    int code = side_open(mirror, &mirror->source);
    if (!code)
        code = side_open(mirror, &mirror->target);
    if (!code && strcmp(mirror->source.cluster_id, mirror->target.cluster_id) == 0)
        code = mirror_refuse(mirror, "source and target are the same cluster: both have the id %s",
            mirror->source.cluster_id);
    for (size_t i = 0; i < names->count; i++)
        topics_add(mirror, bytes_text(names->items[i]), TOPIC_NAMED);
    if (!code)
        code = jobs_open(mirror);
    if (!code)
        code = topics_prepare(mirror);
    if (!code)
        code = copy_open_writer(mirror);
    if (!code)
        code = progress_load(mirror);
    if (!code) /* store new map generations now: the first copy may be aborted */
        code = copy_commit(mirror);
    return code ? code : copy_start_reading(mirror);
}

static void mirror_close(struct mirror *mirror)
{
    copy_close(mirror);
    jobs_done(mirror);
    topics_done(mirror);
    side_close(&mirror->source);
    side_close(&mirror->target);
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static int run_round(struct mirror *mirror, bool hurry, bool *ret_equal)
{
    bool groups_equal = false;

    *ret_equal = false;
    int code = jobs_look(mirror);
    if (!code)
        code = topics_ask_ends(mirror);
    if (!code)
        code = copy_round(mirror, hurry);
    if (code || !topics_at_end(mirror))
        return code;
    code = groups_translate(mirror, &groups_equal);
    if (!code)
        code = jobs_move(mirror);
    if (!code)
        code = topics_ask_ends(mirror);
    *ret_equal = !code && groups_equal && mirror->jobs_moved && topics_at_end(mirror);
    return code;
}

/* What the command keeps when the mirror starts again. */
struct history {
    bool opened;
    int failures; /* since the last complete round */
    uint64_t copied;
};

static void report_equal(const struct mirror *mirror)
{
    mirror_report(mirror,
        json_pack("{s:s, s:I}", "event", "equal", "copied", (json_int_t)mirror->copied),
        "source and target are equal; %" PRIu64 " records copied", mirror->copied);
}

static int follow(struct mirror *mirror, struct history *history)
{
    bool equal = false, was_equal = false;
    uint64_t reported = 0;

    for (bool first = true; !interrupt_happened(mirror->interrupt); first = false) {
        int code = run_round(mirror, first, &equal);
        if (code)
            return code;
        history->failures = 0;
        if (equal && (!was_equal || reported != mirror->copied))
            report_equal(mirror);
        if (equal && mirror->settings->until_equal)
            return EXIT_DONE;
        was_equal = equal;
        reported = mirror->copied;
    }
    return EXIT_INTERRUPTED;
}

/* Open the mirror and follow the source. Returns whether to start again. */
static bool attempt(struct mirror *mirror, struct history *history, int *ret_code)
{
    int code = mirror_open(mirror);

    history->opened |= !code;
    if (!code)
        code = follow(mirror, history);
    history->copied = mirror->copied;
    mirror_close(mirror);
    *ret_code = code;
    if (mirror->refused || !history->opened)
        return false;
    return code == EXIT_UNREACHABLE || (code == EXIT_FAILED && ++history->failures < FAILURES_MAX);
}

static const char *usage_problem(const struct mirror_settings *settings)
{
    if (!settings->to && !settings->to_config && !settings->to_profile)
        return "--to is missing: a broker of the target";
    if (!settings->common.settings.arguments.count && !settings->processors.count)
        return "name a topic, or a processor with --processor";
    if ((settings->socket || settings->to_socket) && !settings->processors.count)
        return "--socket and --to-socket need --processor";
    if (settings->to_config && settings->to_profile)
        return "--to-config and --to-profile cannot be combined";
    if (settings->all_groups && settings->groups.count)
        return "--group and --all-groups cannot be combined";
    return NULL;
}

static int mirror_run(struct settings *base)
{
    const struct mirror_settings *settings =
        container_of(base, struct mirror_settings, common.settings);
    struct history history = { 0 };
    struct interrupt interrupt;
    int code = EXIT_INTERRUPTED;

    if (usage_problem(settings)) {
        command_error(base, "%s", usage_problem(settings));
        return EXIT_USAGE;
    }
    json_t *notes = json_object();
    interrupt_open(&interrupt);
    while (!interrupt_happened(&interrupt)) {
        struct mirror mirror = {
            .settings = settings, .interrupt = &interrupt, .notes = notes, .copied = history.copied
        };
        if (!attempt(&mirror, &history, &code))
            break;
        command_error(base, "starting again after the last commit");
        (void)interrupt_wait(&interrupt, -1, RETRY_MS);
        code = EXIT_INTERRUPTED;
    }
    interrupt_close(&interrupt);
    json_decref(notes);
    return code == EXIT_INTERRUPTED && !settings->until_equal ? EXIT_DONE : code;
}

const struct command mirror_command = {
    .name = "mirror",
    .synopsis = "[TOPIC]... --to HOST:PORT [OPTION]...",
    .summary = "Copy topics, group offsets and processors to another cluster.",
    .details =
        "Copies each committed record exactly once, follows the source until Ctrl-C, and prints a\n"
        "line when both sides are equal. To go back, exchange source and target.\n\n"
        "--processor adds inputs, changelogs and dead letters; name outputs and global tables as\n"
        "TOPIC. A side without a socket runs the processor with `millrace process run -b`.\n\n"
        "Examples:\n"
        "  millrace mirror orders --to kafka:9092 --group billing\n"
        "  millrace mirror trending --to kafka:9092 -p hashtags -s data/control.sock\n"
        "  millrace mirror trending -b kafka:9092 --to 127.0.0.1:9092 -p hashtags \\\n"
        "      --to-socket data/control.sock --until-equal\n",
    .shared = common_options,
    .own = mirror_options,
    .arguments_max = TOPICS_MAX,
    .settings_size = sizeof(struct mirror_settings),
    .run = mirror_run,
};
