/*
 * groups_reset.c - `millrace groups reset`: changes the committed offsets of a group.
 *
 * A member would overwrite the new offsets with its own position at its next commit, so a group
 * with members is refused. The broker checks this again when it commits.
 */
#include <inttypes.h>
#include <stdio.h>

#include "protocol/text/terminal.h"
#include "tools/cli/table.h"
#include "tools/commands/groups/groups.h"
#include "tools/kafka/group_info.h"
#include "tools/kafka/targets.h"

enum { ARGUMENTS_MAX = 10000 };

struct reset_settings {
    struct common common;
    const char *to;
    bool dry_run;
};

#define FIELD(member) offsetof(struct reset_settings, member)
static const struct option reset_options[] = {
    { 0, "to", "WHERE",
        "earliest, latest, an offset, a time such as 2026-01-31T12:30:00Z\n"
        "(UTC if it has no time zone), @MS since 1970, or a time before now\n"
        "such as -90s, -10m, -2h or -1d",
        NULL, OPTION_TEXT, FIELD(to), 0, 0 },
    { 0, "dry-run", NULL, "only show the old and the new offsets", NULL, OPTION_SWITCH,
        FIELD(dry_run), 0, 0 },
    { 0 },
};
#undef FIELD

struct reset {
    const struct reset_settings *settings;
    struct session session;
    struct group_info info;
    struct offsets targets;
};

static int refuse(const struct reset *reset)
{
    command_error(&reset->settings->common.settings,
        "group '%s' has members; stop them first, because a member commits its own offsets",
        reset->info.id);
    return EXIT_FAILED;
}

static int refuse_members(const struct reset *reset)
{
    size_t count = reset->info.member_count;

    if (reset->info.members_hidden)
        return refuse(reset);
    if (count == 0)
        return EXIT_DONE;
    const struct member_info *member = &reset->info.members[0];
    command_error(&reset->settings->common.settings,
        "group '%s' has %zu member%s (%s at %s%s); stop %s first, because a member commits its own "
        "offsets",
        reset->info.id, count, count == 1 ? "" : "s", member->client_id, member->host,
        count == 1 ? "" : ", ...", count == 1 ? "it" : "them");
    return EXIT_FAILED;
}

/* Add the partitions that the arguments name. If they name none, add all partitions that have a
 * committed offset. */
static int add_targets(struct reset *reset)
{
    const struct texts *arguments = &reset->settings->common.settings.arguments;
    const rd_kafka_topic_partition_list_t *offsets = reset->info.committed;

    for (size_t i = 1; i < arguments->count; i++) {
        int code = targets_add_named(&reset->targets, &reset->session, arguments->items[i]);
        if (code)
            return code;
    }
    for (int i = 0; arguments->count == 1 && i < offsets->cnt; i++)
        (void)offsets_add(&reset->targets, offsets->elems[i].topic, offsets->elems[i].partition);
    if (reset->targets.count > 0)
        return EXIT_DONE;
    command_error(&reset->settings->common.settings,
        "group '%s' has no committed offsets; name the topics to set them", reset->info.id);
    return EXIT_FAILED;
}

/* Refuse an offset before the first record: a consumer would start at its auto.offset.reset, which
 * may be the end. */
static int check_offsets(const struct reset *reset)
{
    for (size_t i = 0; i < reset->targets.count; i++) {
        const struct partition_offsets *target = &reset->targets.items[i];
        if (target->offset >= target->low)
            continue;
        command_error(&reset->settings->common.settings,
            "offset %" PRId64 " is before the start of %s [%" PRId32 "], which is %" PRId64,
            target->offset, target->topic, target->partition, target->low);
        return EXIT_FAILED;
    }
    return EXIT_DONE;
}

static int commit(struct reset *reset)
{
    rd_kafka_topic_partition_list_t *list = offsets_as_list(&reset->targets);
    struct failure failure = group_commit_offsets(&reset->session, reset->info.id, list);

    rd_kafka_topic_partition_list_destroy(list);
    if (failure.error == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID && !failure.of_request)
        return refuse(reset);
    return admin_check(&reset->session, failure);
}

static void print_as_json(const struct reset *reset)
{
    json_t *list = json_array();

    for (size_t i = 0; i < reset->targets.count; i++) {
        const struct partition_offsets *target = &reset->targets.items[i];
        (void)json_array_append_new(
            list, json_pack("{s:s, s:i, s:o, s:I}", "topic", target->topic, "partition",
                      (int)target->partition, "old",
                      json_known(group_info_offset(&reset->info, target->topic, target->partition)),
                      "new", (json_int_t)target->offset));
    }
    print_json(json_pack("{s:s, s:b, s:o}", "group", reset->info.id, "dry_run",
        (int)reset->settings->dry_run, "partitions", list));
}

static void print_as_table(const struct reset *reset)
{
    static const char *const heads[] = { "TOPIC", ">PARTITION", ">OLD", ">NEW" };
    struct table table;

    table_init(&table, heads, ARRAY_COUNT(heads));
    for (size_t i = 0; i < reset->targets.count; i++) {
        const struct partition_offsets *target = &reset->targets.items[i];
        int64_t old = group_info_offset(&reset->info, target->topic, target->partition);
        table_cell(&table, "%s", target->topic);
        table_cell(&table, "%" PRId32, target->partition);
        if (old < 0)
            table_cell(&table, "-");
        else
            table_cell(&table, "%" PRId64, old);
        table_cell(&table, "%" PRId64, target->offset);
    }
    table_print(&table, stdout);
    table_done(&table);
    if (reset->settings->dry_run)
        terminal_print("Nothing was changed (--dry-run).\n");
}

static int groups_reset_run(struct settings *base)
{
    struct reset_settings *settings = container_of(base, struct reset_settings, common.settings);
    struct reset reset = { .settings = settings };
    struct when when;

    if (!settings->to) {
        command_error(base, "--to is missing: earliest, latest, an offset or a time");
        return EXIT_USAGE;
    }
    int code = targets_position(&settings->common, "--to", settings->to, &when);
    if (!code)
        code = session_start(&reset.session, &settings->common);
    if (!code)
        code = group_info_load(&reset.session, base->arguments.items[0], &reset.info);
    if (!code)
        code = refuse_members(&reset);
    if (!code)
        code = add_targets(&reset);
    if (!code)
        code = targets_find(&reset.targets, &reset.session, &when);
    if (!code)
        code = check_offsets(&reset);
    if (!code && !settings->dry_run)
        code = commit(&reset);
    if (!code && settings->common.json)
        print_as_json(&reset);
    else if (!code)
        print_as_table(&reset);
    group_info_done(&reset.info);
    offsets_done(&reset.targets);
    session_close(&reset.session);
    return code;
}

const struct command groups_reset_command = {
    .name = "reset",
    .synopsis = "GROUP [TOPIC[:PARTITION]]... --to WHERE [OPTION]...",
    .summary = "Change the committed offsets of a group without members.",
    .details = "Without TOPIC all committed offsets change. A new group can get offsets before its "
               "first\nmember joins.\n\n"
               "Examples:\n"
               "  millrace groups reset readers --to earliest --dry-run\n"
               "  millrace groups reset readers posts --to -2h\n"
               "  millrace groups reset readers posts:0 --to 1500\n",
    .shared = common_options,
    .own = reset_options,
    .arguments_min = 1,
    .arguments_max = ARGUMENTS_MAX,
    .settings_size = sizeof(struct reset_settings),
    .run = groups_reset_run,
};
