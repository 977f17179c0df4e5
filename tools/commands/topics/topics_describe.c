/* topics_describe.c - `millrace topics describe`: partitions, offsets and settings. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/base/bytes.h"
#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/table.h"
#include "tools/commands/topics/topics.h"
#include "tools/kafka/metadata.h"
#include "tools/kafka/offsets.h"
#include "tools/kafka/topic_admin.h"

enum { ARGUMENTS_MAX = 10000 };

struct description {
    const struct rd_kafka_metadata *metadata; /* metadata of one topic */
    struct offsets ranges;                    /* in the order of the metadata */
    json_t *configs;                          /* {"key": "value"}, without defaults */
};

static void description_done(struct description *description)
{
    if (description->metadata)
        rd_kafka_metadata_destroy(description->metadata);
    offsets_done(&description->ranges);
    json_decref(description->configs);
}

static int topic_describe(
    struct session *session, const char *name, struct description *description)
{
    int code = session_topic(session, name, false, &description->metadata);

    if (code) {
        description->metadata = NULL;
        return code;
    }
    metadata_sort_partitions(&description->metadata->topics[0]);
    offsets_add_metadata(&description->ranges, description->metadata, -1);
    description->configs = json_object();
    code = offsets_find_ranges(session, &description->ranges);
    return code ? code : topic_configs_read(session, name, description->configs, NULL);
}

static json_t *description_as_json(const struct description *description)
{
    const struct rd_kafka_metadata_topic *topic = &description->metadata->topics[0];
    json_t *partitions = json_array();

    for (int i = 0; i < topic->partition_cnt; i++) {
        const struct rd_kafka_metadata_partition *p = &topic->partitions[i];
        (void)json_array_append_new(partitions,
            json_pack("{s:i, s:i, s:o, s:o, s:I, s:I}", "partition", p->id, "leader", p->leader,
                "replicas", metadata_ids_as_json(p->replicas, p->replica_cnt), "isr",
                metadata_ids_as_json(p->isrs, p->isr_cnt), "earliest",
                (json_int_t)description->ranges.items[i].low, "latest",
                (json_int_t)description->ranges.items[i].high));
    }
    return json_pack("{s:s, s:o, s:O}", "name", topic->topic, "partitions", partitions, "configs",
        description->configs);
}

static void ids_as_text(const int32_t *ids, int count, struct out *out)
{
    out->len = 0;
    for (int i = 0; i < count; i++)
        out_printf(out, "%s%" PRId32, i ? "," : "", ids[i]);
    out_bytes(out, "", 1);
}

static void print_partitions(const struct description *description)
{
    static const char *const heads[] = { ">PARTITION", ">LEADER", "REPLICAS", "IN SYNC",
        ">EARLIEST", ">LATEST" };
    const struct rd_kafka_metadata_topic *topic = &description->metadata->topics[0];
    struct table table;
    struct out ids = { 0 };

    table_init(&table, heads, ARRAY_COUNT(heads));
    for (int i = 0; i < topic->partition_cnt; i++) {
        const struct rd_kafka_metadata_partition *p = &topic->partitions[i];
        table_cell(&table, "%" PRId32, p->id);
        table_cell(&table, "%" PRId32, p->leader);
        ids_as_text(p->replicas, p->replica_cnt, &ids);
        table_cell(&table, "%s", (const char *)ids.data);
        ids_as_text(p->isrs, p->isr_cnt, &ids);
        table_cell(&table, "%s", (const char *)ids.data);
        table_cell(&table, "%" PRId64, description->ranges.items[i].low);
        table_cell(&table, "%" PRId64, description->ranges.items[i].high);
    }
    table_print(&table, stdout);
    table_done(&table);
    out_done(&ids);
}

static void print_description(const struct description *description)
{
    const struct rd_kafka_metadata_topic *topic = &description->metadata->topics[0];
    const char *key;
    json_t *value;

    terminal_print("Topic %s: %d partition%s\n", topic->topic, topic->partition_cnt,
        topic->partition_cnt == 1 ? "" : "s");
    json_object_foreach(description->configs, key, value) terminal_print(
        "  %s=%s\n", key, json_is_string(value) ? json_string_value(value) : "(hidden)");
    print_partitions(description);
}

static int topics_describe_run(struct settings *base)
{
    struct common *common = container_of(base, struct common, settings);
    struct session session;
    json_t *list = json_array();
    bool reached = true;

    int worst = session_start(&session, common);
    for (size_t i = 0; i < base->arguments.count && reached && worst != EXIT_USAGE; i++) {
        struct description description = { 0 };
        int code = topic_describe(&session, base->arguments.items[i], &description);
        if (!code && common->json) {
            (void)json_array_append_new(list, description_as_json(&description));
        } else if (!code) {
            terminal_print("%s", i ? "\n" : "");
            print_description(&description);
        }
        description_done(&description);
        worst = worst > code ? worst : code;
        reached = code != EXIT_UNREACHABLE;
    }
    if (common->json && reached && worst != EXIT_USAGE)
        print_json(json_pack("{s:O}", "topics", list));
    json_decref(list);
    session_close(&session);
    return worst;
}

const struct command topics_describe_command = {
    .name = "describe",
    .synopsis = "TOPIC... [OPTION]...",
    .summary = "Show partitions, leaders, first and next offsets, and settings that are not "
               "the default.",
    .details = "Examples:\n"
               "  millrace topics describe posts\n"
               "  millrace topics describe posts --json | jq '.topics[0].partitions[].latest'\n",
    .shared = common_options,
    .arguments_min = 1,
    .arguments_max = ARGUMENTS_MAX,
    .settings_size = sizeof(struct common),
    .run = topics_describe_run,
};
