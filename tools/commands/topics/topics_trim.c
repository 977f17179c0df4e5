/* topics_trim.c - `millrace topics trim`: deletes the oldest records of a topic. */
#include <inttypes.h>
#include <stdio.h>

#include "protocol/text/terminal.h"
#include "tools/cli/table.h"
#include "tools/commands/topics/topics.h"
#include "tools/kafka/admin.h"
#include "tools/kafka/targets.h"

enum { ARGUMENTS_MAX = 10000 };

struct trim_settings {
    struct common common;
    const char *before;
    bool dry_run;
};

#define FIELD(member) offsetof(struct trim_settings, member)
static const struct option trim_options[] = {
    { 0, "before", "WHERE",
        "delete the records before this offset or time, such as 1500,\n"
        "2026-01-31T12:30:00Z (UTC if it has no time zone), @MS since 1970,\n"
        "or -90s, -10m, -2h or -1d before now; latest: delete all",
        NULL, OPTION_TEXT, FIELD(before), 0, 0 },
    { 0, "dry-run", NULL, "only show which offsets would be deleted", NULL, OPTION_SWITCH,
        FIELD(dry_run), 0, 0 },
    { 0 },
};
#undef FIELD

/* Set each target's offset to the start offset that the cluster reports after the deletion. */
static int read_results(struct offsets *targets, struct session *session, rd_kafka_event_t *event)
{
    const rd_kafka_topic_partition_list_t *list =
        rd_kafka_DeleteRecords_result_offsets(rd_kafka_event_DeleteRecords_result(event));
    int worst = EXIT_DONE;

    for (int i = 0; i < list->cnt; i++) {
        const rd_kafka_topic_partition_t *item = &list->elems[i];
        struct partition_offsets *target = offsets_get(targets, item->topic, item->partition);
        if (!target)
            continue;
        target->offset = item->err ? target->low : item->offset;
        const char *text =
            item->err == RD_KAFKA_RESP_ERR_POLICY_VIOLATION
                ? "the cleanup.policy of the topic does not allow to delete its oldest records"
                : NULL;
        int code = admin_check(session,
            admin_failure(item->err, text, "%s [%" PRId32 "]", item->topic, item->partition));
        worst = worst > code ? worst : code;
    }
    return worst;
}

static int delete_records(struct offsets *targets, struct session *session)
{
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_DELETERECORDS);
    rd_kafka_topic_partition_list_t *list = offsets_as_list(targets);
    rd_kafka_DeleteRecords_t *request = rd_kafka_DeleteRecords_new(list);
    rd_kafka_event_t *event;

    rd_kafka_DeleteRecords(session->rk, &request, 1, call.options, call.queue);
    rd_kafka_DeleteRecords_destroy(request);
    rd_kafka_topic_partition_list_destroy(list);
    int code = admin_check(session, admin_await(session, call, "trim", &event));
    if (code)
        return code;
    code = read_results(targets, session, event);
    rd_kafka_event_destroy(event);
    return code;
}

static void print_as_json(const struct offsets *targets, bool dry_run)
{
    json_t *list = json_array();

    for (size_t i = 0; i < targets->count; i++) {
        const struct partition_offsets *target = &targets->items[i];
        (void)json_array_append_new(
            list, json_pack("{s:s, s:i, s:I, s:I, s:I}", "topic", target->topic, "partition",
                      (int)target->partition, "old_earliest", (json_int_t)target->low, "earliest",
                      (json_int_t)target->offset, "latest", (json_int_t)target->high));
    }
    print_json(json_pack("{s:b, s:o}", "dry_run", (int)dry_run, "partitions", list));
}

static void print_as_table(const struct offsets *targets, bool dry_run)
{
    static const char *const heads[] = { "TOPIC", ">PARTITION", ">OLD EARLIEST", ">EARLIEST",
        ">LATEST", ">DELETED" };
    struct table table;

    table_init(&table, heads, ARRAY_COUNT(heads));
    for (size_t i = 0; i < targets->count; i++) {
        const struct partition_offsets *target = &targets->items[i];
        table_cell(&table, "%s", target->topic);
        table_cell(&table, "%" PRId32, target->partition);
        table_cell(&table, "%" PRId64, target->low);
        table_cell(&table, "%" PRId64, target->offset);
        table_cell(&table, "%" PRId64, target->high);
        table_cell(&table, "%" PRId64, target->offset - target->low);
    }
    table_print(&table, stdout);
    table_done(&table);
    if (dry_run)
        terminal_print("Nothing was deleted (--dry-run).\n");
}

static int topics_trim_run(struct settings *base)
{
    struct trim_settings *settings = container_of(base, struct trim_settings, common.settings);
    struct offsets targets = { 0 };
    struct session session = { 0 };
    struct when when;

    if (!settings->before) {
        command_error(base, "--before is missing: an offset or a time; latest deletes all records");
        return EXIT_USAGE;
    }
    int code = targets_position(&settings->common, "--before", settings->before, &when);
    if (!code)
        code = session_start(&session, &settings->common);
    for (size_t i = 0; i < base->arguments.count && !code; i++)
        code = targets_add_named(&targets, &session, base->arguments.items[i]);
    if (!code)
        code = targets_find(&targets, &session, &when);
    for (size_t i = 0; i < targets.count && !code; i++)
        if (targets.items[i].offset < targets.items[i].low)
            targets.items[i].offset = targets.items[i].low; /* these records are gone already */
    bool found = !code;
    if (!code && !settings->dry_run)
        code = delete_records(&targets, &session);
    if (found && code != EXIT_UNREACHABLE) {
        if (settings->common.json)
            print_as_json(&targets, settings->dry_run);
        else
            print_as_table(&targets, settings->dry_run);
    }
    offsets_done(&targets);
    session_close(&session);
    return code;
}

const struct command topics_trim_command = {
    .name = "trim",
    .synopsis = "TOPIC[:PARTITION]... --before WHERE [OPTION]...",
    .summary = "Delete the oldest records of topics.",
    .details = "DELETED counts offsets; compaction and transactions leave some of them without a "
               "record.\nOther tools call this trim-prefix or delete-records.\n\n"
               "Examples:\n"
               "  millrace topics trim posts --before -7d --dry-run\n"
               "  millrace topics trim posts:0 --before 1500\n"
               "  millrace topics trim posts --before latest\n",
    .shared = common_options,
    .own = trim_options,
    .arguments_min = 1,
    .arguments_max = ARGUMENTS_MAX,
    .settings_size = sizeof(struct trim_settings),
    .run = topics_trim_run,
};
