/*
 * groups.c - `millrace groups list|describe`: shows consumer groups.
 *
 * describe combines the committed offsets of a group, the partitions assigned to its members, and
 * the end offset of each partition. It shows partitions that have a committed offset or an owner.
 * The lag is the end offset minus the committed offset; without a committed offset it is unknown.
 */
#include "tools/commands/groups/groups.h"

#include <inttypes.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/table.h"
#include "tools/kafka/group_info.h"

/* ---- list ----------------------------------------------------------------------------------- */

static void print_groups(const struct group_list *groups, bool as_json)
{
    static const char *const heads[] = { "GROUP", "STATE" };
    json_t *list = json_array();
    struct table table;

    table_init(&table, heads, ARRAY_COUNT(heads));
    for (size_t i = 0; i < groups->count; i++) {
        const char *id = groups->items[i].id;
        const char *state = rd_kafka_consumer_group_state_name(groups->items[i].state);
        table_cell(&table, "%s", id);
        table_cell(&table, "%s", state);
        (void)json_array_append_new(list, json_pack("{s:s, s:s}", "group", id, "state", state));
    }
    if (as_json)
        print_json(json_pack("{s:O}", "groups", list));
    else
        table_print(&table, stdout);
    table_done(&table);
    json_decref(list);
}

static int groups_list_run(struct settings *base)
{
    struct common *common = container_of(base, struct common, settings);
    struct group_list groups = { 0 };
    struct session session;

    int code = session_start(&session, common);
    if (!code)
        code = session_connect(&session);
    if (!code)
        code = admin_check(&session, group_list_fetch(&session, &groups));
    if (!code)
        print_groups(&groups, common->json);
    for (size_t i = 0; i < groups.failure_count; i++)
        code = admin_check(&session, groups.failures[i]);
    group_list_done(&groups);
    session_close(&session);
    return code;
}

/* ---- describe ------------------------------------------------------------------------------- */

struct group {
    struct session session;
    struct group_info info;
    struct offsets partitions; /* those with a committed offset or an owner */
};

static void add_partitions(struct group *group)
{
    const struct group_info *info = &group->info;

    for (int i = 0; i < info->committed->cnt; i++)
        (void)offsets_add(&group->partitions, info->committed->elems[i].topic,
            info->committed->elems[i].partition);
    for (size_t m = 0; m < info->member_count; m++) {
        struct offsets *assigned = &info->members[m].assigned;
        offsets_sort(assigned); /* for find_owner */
        for (size_t i = 0; i < assigned->count; i++)
            (void)offsets_add(
                &group->partitions, assigned->items[i].topic, assigned->items[i].partition);
    }
    offsets_sort(&group->partitions);
}

/* Return the member to which a partition is assigned, or NULL. */
static const struct member_info *find_owner(
    const struct group_info *info, const struct partition_offsets *one)
{
    for (size_t m = info->member_count; m-- > 0;)
        if (offsets_get(&info->members[m].assigned, one->topic, one->partition))
            return &info->members[m];
    return NULL;
}

static int fetch_group(struct group *group, const char *id)
{
    int code = group_info_load(&group->session, id, &group->info);

    if (code)
        return code;
    add_partitions(group);
    if (group->info.state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD && group->partitions.count == 0) {
        command_error(&group->session.common->settings, "there is no group '%s'", id);
        return EXIT_FAILED;
    }
    return offsets_find(&group->session, &group->partitions, RD_KAFKA_OFFSET_END);
}

/* ---- printing ------------------------------------------------------------------------------- */

static json_t *rows_as_json(const struct group *group)
{
    json_t *list = json_array();

    for (size_t i = 0; i < group->partitions.count; i++) {
        const struct partition_offsets *one = &group->partitions.items[i];
        const struct member_info *member = find_owner(&group->info, one);
        int64_t committed = group_info_offset(&group->info, one->topic, one->partition);
        (void)json_array_append_new(
            list, json_pack("{s:s, s:i, s:o, s:o, s:o, s:o}", "topic", one->topic, "partition",
                      (int)one->partition, "committed", json_known(committed), "end",
                      json_known(one->high), "lag", json_known(offsets_lag(committed, one->high)),
                      "member", json_text(member ? member->id : NULL)));
    }
    return list;
}

static json_t *members_as_json(const struct group_info *info)
{
    if (info->members_hidden)
        return json_null();
    json_t *list = json_array();

    for (size_t i = 0; i < info->member_count; i++)
        (void)json_array_append_new(
            list, json_pack("{s:s, s:s, s:s}", "id", info->members[i].id, "client",
                      info->members[i].client_id, "host", info->members[i].host));
    return list;
}

static void print_rows(const struct group *group)
{
    static const char *const heads[] = { "TOPIC", ">PARTITION", ">COMMITTED", ">END", ">LAG",
        "MEMBER", "HOST" };
    struct table table;

    table_init(&table, heads, ARRAY_COUNT(heads));
    for (size_t i = 0; i < group->partitions.count; i++) {
        const struct partition_offsets *one = &group->partitions.items[i];
        const struct member_info *member = find_owner(&group->info, one);
        int64_t committed = group_info_offset(&group->info, one->topic, one->partition);
        const int64_t numbers[] = { committed, one->high, offsets_lag(committed, one->high) };
        table_cell(&table, "%s", one->topic);
        table_cell(&table, "%" PRId32, one->partition);
        for (size_t n = 0; n < ARRAY_COUNT(numbers); n++) {
            if (numbers[n] < 0)
                table_cell(&table, "-");
            else
                table_cell(&table, "%" PRId64, numbers[n]);
        }
        table_cell(&table, "%s", member ? member->id : "");
        table_cell(&table, "%s", member ? member->host : "");
    }
    table_print(&table, stdout);
    table_done(&table);
}

static void print_group(const struct group *group)
{
    const struct group_info *info = &group->info;
    const char *state = rd_kafka_consumer_group_state_name(info->state);
    size_t members = info->member_count;

    if (group->session.common->json) {
        print_json(json_pack("{s:s, s:s, s:o, s:o, s:o, s:o}", "group", info->id, "state", state,
            "assignor", json_text(info->assignor), "coordinator",
            info->coordinator_host ? json_integer(info->coordinator_id) : json_null(), "members",
            members_as_json(info), "partitions", rows_as_json(group)));
        return;
    }
    if (info->members_hidden)
        terminal_print(
            "Group %s: %s, members of the consumer protocol are not shown", info->id, state);
    else
        terminal_print(
            "Group %s: %s, %zu member%s", info->id, state, members, members == 1 ? "" : "s");
    if (info->assignor)
        terminal_print(", assignor %s", info->assignor);
    if (info->coordinator_host)
        terminal_print(", coordinator %s:%d", info->coordinator_host, info->coordinator_port);
    terminal_print("\n");
    print_rows(group);
}

static int groups_describe_run(struct settings *base)
{
    struct common *common = container_of(base, struct common, settings);
    struct group group = { 0 };

    int code = session_start(&group.session, common);
    if (!code)
        code = fetch_group(&group, base->arguments.items[0]);
    if (!code)
        print_group(&group);
    group_info_done(&group.info);
    offsets_done(&group.partitions);
    session_close(&group.session);
    return code;
}

const struct command groups_list_command = {
    .name = "list",
    .synopsis = "[OPTION]...",
    .summary = "List the consumer groups of the cluster and their states.",
    .details = "Examples:\n"
               "  millrace groups list\n",
    .shared = common_options,
    .settings_size = sizeof(struct common),
    .run = groups_list_run,
};

const struct command groups_describe_command = {
    .name = "describe",
    .synopsis = "GROUP [OPTION]...",
    .summary = "Show members, committed offsets and lag of a group.",
    .details =
        "END stops at the first open transaction. With -X isolation.level=read_uncommitted it is\n"
        "the high watermark, which kafka-consumer-groups shows.\n\n"
        "Examples:\n"
        "  millrace groups describe readers\n"
        "  millrace groups describe readers --json | jq '[.partitions[].lag] | add'\n",
    .shared = common_options,
    .arguments_min = 1,
    .arguments_max = 1,
    .settings_size = sizeof(struct common),
    .run = groups_describe_run,
};
