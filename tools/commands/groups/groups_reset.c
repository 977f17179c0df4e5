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

enum { ARGUMENTS_MAX = 10000, WHAT_SIZE = 512 };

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
    struct targets targets;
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
    size_t count = rd_kafka_ConsumerGroupDescription_member_count(reset->info.description);

    if (reset->info.members_hidden)
        return refuse(reset);
    if (count == 0)
        return EXIT_DONE;
    const rd_kafka_MemberDescription_t *member =
        rd_kafka_ConsumerGroupDescription_member(reset->info.description, 0);
    command_error(&reset->settings->common.settings,
        "group '%s' has %zu member%s (%s at %s%s); stop %s first, because a member commits its own "
        "offsets",
        reset->info.id, count, count == 1 ? "" : "s", rd_kafka_MemberDescription_client_id(member),
        rd_kafka_MemberDescription_host(member), count == 1 ? "" : ", ...",
        count == 1 ? "it" : "them");
    return EXIT_FAILED;
}

/* Add the partitions that the arguments name or, without any, those with a committed offset. */
static int add_targets(struct reset *reset)
{
    const struct texts *arguments = &reset->settings->common.settings.arguments;
    const rd_kafka_topic_partition_list_t *offsets = reset->info.offsets;

    for (size_t i = 1; i < arguments->count; i++) {
        int code = targets_add_named(&reset->targets, &reset->session, arguments->items[i]);
        if (code)
            return code;
    }
    for (int i = 0; offsets && arguments->count == 1 && i < offsets->cnt; i++)
        if (offsets->elems[i].offset >= 0)
            targets_add(&reset->targets, offsets->elems[i].topic, offsets->elems[i].partition);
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
        const struct target *target = &reset->targets.items[i];
        if (target->offset >= target->low)
            continue;
        command_error(&reset->settings->common.settings,
            "offset %" PRId64 " is before the start of %s [%" PRId32 "], which is %" PRId64,
            target->offset, target->topic, target->partition, target->low);
        return EXIT_FAILED;
    }
    return EXIT_DONE;
}

static void add_old_offsets(struct reset *reset)
{
    const rd_kafka_topic_partition_list_t *offsets = reset->info.offsets;

    for (int i = 0; offsets && i < offsets->cnt; i++) {
        const rd_kafka_topic_partition_t *item = &offsets->elems[i];
        struct target *target = targets_get(&reset->targets, item->topic, item->partition);
        if (target && item->offset >= 0)
            target->before = item->offset;
    }
}

static int check_results(struct reset *reset, const rd_kafka_group_result_t *result)
{
    const rd_kafka_error_t *error = rd_kafka_group_result_error(result);
    const rd_kafka_topic_partition_list_t *list = rd_kafka_group_result_partitions(result);
    rd_kafka_resp_err_t first = error ? rd_kafka_error_code(error) : RD_KAFKA_RESP_ERR_NO_ERROR;
    char what[WHAT_SIZE];

    (void)snprintf(what, sizeof(what), "group '%s'", reset->info.id);
    for (int i = 0; !first && list && i < list->cnt; i++) {
        first = list->elems[i].err;
        (void)snprintf(what, sizeof(what), "group '%s', %s [%" PRId32 "]", reset->info.id,
            list->elems[i].topic, list->elems[i].partition);
    }
    if (!first)
        return EXIT_DONE;
    if (first != RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID)
        return session_failed(&reset->session, what, first, NULL);
    return refuse(reset);
}

static int commit(struct reset *reset)
{
    rd_kafka_topic_partition_list_t *list = targets_list(&reset->targets);
    rd_kafka_AdminOptions_t *options =
        session_admin_options(&reset->session, RD_KAFKA_ADMIN_OP_ALTERCONSUMERGROUPOFFSETS);
    rd_kafka_AlterConsumerGroupOffsets_t *request =
        rd_kafka_AlterConsumerGroupOffsets_new(reset->info.id, list);
    rd_kafka_event_t *event;

    rd_kafka_AlterConsumerGroupOffsets(reset->session.rk, &request, 1, options, reset->info.queue);
    int code = session_await(&reset->session, reset->info.queue, "reset", &event);
    if (!code) {
        size_t count;
        code = check_results(
            reset, rd_kafka_AlterConsumerGroupOffsets_result_groups(
                       rd_kafka_event_AlterConsumerGroupOffsets_result(event), &count)[0]);
        rd_kafka_event_destroy(event);
    }
    rd_kafka_AlterConsumerGroupOffsets_destroy(request);
    rd_kafka_AdminOptions_destroy(options);
    rd_kafka_topic_partition_list_destroy(list);
    return code;
}

static void print_as_json(const struct reset *reset)
{
    json_t *list = json_array();

    for (size_t i = 0; i < reset->targets.count; i++) {
        const struct target *target = &reset->targets.items[i];
        (void)json_array_append_new(
            list, json_pack("{s:s, s:i, s:o, s:I}", "topic", target->topic, "partition",
                      (int)target->partition, "old",
                      target->before < 0 ? json_null() : json_integer(target->before), "new",
                      (json_int_t)target->offset));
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
        const struct target *target = &reset->targets.items[i];
        table_cell(&table, "%s", target->topic);
        table_cell(&table, "%" PRId32, target->partition);
        if (target->before < 0)
            table_cell(&table, "-");
        else
            table_cell(&table, "%" PRId64, target->before);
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
        code = group_info_fetch(&reset.info, &reset.session, base->arguments.items[0]);
    if (!code)
        code = refuse_members(&reset);
    if (!code)
        code = add_targets(&reset);
    if (!code)
        code = targets_find(&reset.targets, &reset.session, &when);
    if (!code)
        code = check_offsets(&reset);
    if (!code) {
        add_old_offsets(&reset);
        code = settings->dry_run ? EXIT_DONE : commit(&reset);
    }
    if (!code && settings->common.json)
        print_as_json(&reset);
    else if (!code)
        print_as_table(&reset);
    group_info_done(&reset.info);
    targets_done(&reset.targets);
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
