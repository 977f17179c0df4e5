/*
 * topics.c - `millrace topics list|create|delete`.
 *
 * If several topics are given, the command tries all of them. The exit code reports whether all
 * succeeded.
 */
#include "tools/commands/topics/topics.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/bytes.h"
#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/table.h"
#include "tools/kafka/admin.h"
#include "tools/kafka/metadata.h"

enum { ERROR_TEXT_SIZE = 512, ARGUMENTS_MAX = 10000 };

/* ---- list ----------------------------------------------------------------------------------- */

struct list_settings {
    struct common common;
    bool internal;
};

static const struct option list_options[] = {
    { 0, "internal", NULL, "include topics whose name begins with __", NULL, OPTION_SWITCH,
        offsetof(struct list_settings, internal), 0, 0 },
    { 0 },
};

static bool is_internal(const char *topic)
{
    return topic[0] == '_' && topic[1] == '_';
}

static int topic_replicas(const struct rd_kafka_metadata_topic *topic)
{
    return topic->partition_cnt > 0 ? topic->partitions[0].replica_cnt : 0;
}

static void list_as_json(const struct rd_kafka_metadata *metadata, bool internal)
{
    json_t *list = json_array();

    for (int i = 0; i < metadata->topic_cnt; i++) {
        const struct rd_kafka_metadata_topic *topic = &metadata->topics[i];
        if (internal || !is_internal(topic->topic))
            (void)json_array_append_new(
                list, json_pack("{s:s, s:i, s:i}", "name", topic->topic, "partitions",
                          topic->partition_cnt, "replication_factor", topic_replicas(topic)));
    }
    print_json(json_pack("{s:o}", "topics", list));
}

static void list_as_table(const struct rd_kafka_metadata *metadata, bool internal)
{
    static const char *const heads[] = { "TOPIC", ">PARTITIONS", ">REPLICAS" };
    struct table table;

    table_init(&table, heads, ARRAY_COUNT(heads));
    for (int i = 0; i < metadata->topic_cnt; i++) {
        const struct rd_kafka_metadata_topic *topic = &metadata->topics[i];
        if (!internal && is_internal(topic->topic))
            continue;
        table_cell(&table, "%s", topic->topic);
        table_cell(&table, "%d", topic->partition_cnt);
        table_cell(&table, "%d", topic_replicas(topic));
    }
    table_print(&table, stdout);
    table_done(&table);
}

static int topics_list_run(struct settings *base)
{
    struct list_settings *settings = container_of(base, struct list_settings, common.settings);
    const struct rd_kafka_metadata *metadata;
    struct session session;

    int code = session_start(&session, &settings->common);
    if (!code)
        code = session_metadata(&session, NULL, &metadata);
    if (!code) {
        metadata_sort_topics(metadata);
        if (settings->common.json)
            list_as_json(metadata, settings->internal);
        else
            list_as_table(metadata, settings->internal);
        rd_kafka_metadata_destroy(metadata);
    }
    session_close(&session);
    return code;
}

/* ---- results of create and delete ----------------------------------------------------------- */

struct outcome {
    rd_kafka_resp_err_t harmless; /* error that --if-exists or --if-not-exists ignores */
    const char *done;             /* printed after success, for example "created" */
    const char *harmless_text;    /* printed for the ignored error, for example "exists already" */
};

static int report_results(struct session *session, const struct outcome *outcome,
    const rd_kafka_topic_result_t **results, size_t count)
{
    json_t *list = json_array();
    int code = EXIT_DONE;

    for (size_t i = 0; i < count; i++) {
        rd_kafka_resp_err_t error = rd_kafka_topic_result_error(results[i]);
        const char *name = rd_kafka_topic_result_name(results[i]);
        bool harmless = error && error == outcome->harmless;
        const char *result = error ? rd_kafka_err2name(error) : outcome->done;
        if (error && !harmless) {
            const char *text = rd_kafka_topic_result_error_string(results[i]);
            int failed = admin_check(session, admin_failure(error, text, "topic %s", name));
            code = code > failed ? code : failed;
        } else if (!session->common->json) {
            terminal_print("%s: %s\n", name, harmless ? outcome->harmless_text : outcome->done);
        }
        (void)json_array_append_new(
            list, json_pack("{s:s, s:s}", "name", name, "result", harmless ? "unchanged" : result));
    }
    if (session->common->json)
        print_json(json_pack("{s:O}", "topics", list));
    json_decref(list);
    return code;
}

/* ---- create --------------------------------------------------------------------------------- */

struct create_settings {
    struct common common;
    int64_t partitions, replication_factor;
    struct texts configs;
    bool if_not_exists;
};

#define FIELD(member) offsetof(struct create_settings, member)
static const struct option create_options[] = {
    { 'p', "partitions", "N", "number of partitions; -1: the broker's setting", "-1",
        OPTION_INTEGER, FIELD(partitions), -1, 1000000 },
    { 'r', "replication-factor", "N", "number of replicas; -1: the broker's setting", "-1",
        OPTION_INTEGER, FIELD(replication_factor), -1, 32767 },
    { 'c', "config", "KEY=VALUE", "a topic setting, such as retention.ms=86400000 (repeatable)",
        NULL, OPTION_TEXTS, FIELD(configs), 0, 0 },
    { 0, "if-not-exists", NULL, "succeed if a topic exists already", NULL, OPTION_SWITCH,
        FIELD(if_not_exists), 0, 0 },
    { 0 },
};
#undef FIELD

static int set_configs(const struct create_settings *settings, rd_kafka_NewTopic_t *topic)
{
    for (size_t i = 0; i < settings->configs.count; i++) {
        const char *config = settings->configs.items[i], *equals = strchr(config, '=');
        if (!equals || equals == config) {
            command_error(&settings->common.settings, "--config needs KEY=VALUE, not '%s'", config);
            return EXIT_USAGE;
        }
        char *key = mem_strndup(config, (size_t)(equals - config));
        (void)rd_kafka_NewTopic_set_config(topic, key, equals + 1);
        mem_free(key);
    }
    return EXIT_DONE;
}

static int make_topics(const struct create_settings *settings, rd_kafka_NewTopic_t **topics)
{
    const struct texts *names = &settings->common.settings.arguments;
    char text[ERROR_TEXT_SIZE];

    for (size_t i = 0; i < names->count; i++) {
        topics[i] = rd_kafka_NewTopic_new(names->items[i], (int)settings->partitions,
            (int)settings->replication_factor, text, sizeof(text));
        if (!topics[i]) {
            command_error(&settings->common.settings, "topic '%s': %s", names->items[i], text);
            return EXIT_USAGE;
        }
        int code = set_configs(settings, topics[i]);
        if (code)
            return code;
    }
    return EXIT_DONE;
}

/* Wait until the partitions of each created topic have leaders, so that the next command can use
 * the topic. */
static int await_leaders(
    struct session *session, const rd_kafka_topic_result_t **results, size_t count)
{
    int code = EXIT_DONE;

    for (size_t i = 0; i < count && !code; i++)
        if (!rd_kafka_topic_result_error(results[i]))
            code = session_partitions(session, rd_kafka_topic_result_name(results[i]), true, NULL);
    return code;
}

static int create_all(struct session *session, const struct create_settings *settings,
    rd_kafka_NewTopic_t **topics, size_t count)
{
    const struct outcome outcome = { settings->if_not_exists
                                         ? RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS
                                         : RD_KAFKA_RESP_ERR_NO_ERROR,
        "created", "exists already" };
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_CREATETOPICS);
    rd_kafka_event_t *event;

    rd_kafka_CreateTopics(session->rk, topics, count, call.options, call.queue);
    int code = admin_check(session, admin_await(session, call, "create", &event));
    if (!code) {
        size_t result_count;
        const rd_kafka_topic_result_t **results = rd_kafka_CreateTopics_result_topics(
            rd_kafka_event_CreateTopics_result(event), &result_count);
        int waited = await_leaders(session, results, result_count);
        code = report_results(session, &outcome, results, result_count);
        code = code ? code : waited;
        rd_kafka_event_destroy(event);
    }
    return code;
}

static int topics_create_run(struct settings *base)
{
    struct create_settings *settings = container_of(base, struct create_settings, common.settings);
    size_t count = base->arguments.count;
    rd_kafka_NewTopic_t **topics = mem_zalloc(count, sizeof(rd_kafka_NewTopic_t *));
    struct session session = { 0 };

    int code = make_topics(settings, topics);
    if (!code)
        code = session_start(&session, &settings->common);
    if (!code)
        code = create_all(&session, settings, topics, count);
    for (size_t i = 0; i < count; i++)
        if (topics[i])
            rd_kafka_NewTopic_destroy(topics[i]);
    mem_free(topics);
    session_close(&session);
    return code;
}

/* ---- delete --------------------------------------------------------------------------------- */

struct delete_settings {
    struct common common;
    bool if_exists;
};

static const struct option delete_options[] = {
    { 0, "if-exists", NULL, "succeed if a topic does not exist", NULL, OPTION_SWITCH,
        offsetof(struct delete_settings, if_exists), 0, 0 },
    { 0 },
};

static int delete_all(struct session *session, const struct delete_settings *settings,
    rd_kafka_DeleteTopic_t **topics, size_t count)
{
    const struct outcome outcome = { settings->if_exists ? RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART
                                                         : RD_KAFKA_RESP_ERR_NO_ERROR,
        "deleted", "is not there" };
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_DELETETOPICS);
    rd_kafka_event_t *event;

    rd_kafka_DeleteTopics(session->rk, topics, count, call.options, call.queue);
    int code = admin_check(session, admin_await(session, call, "delete", &event));
    if (!code) {
        size_t result_count;
        const rd_kafka_topic_result_t **results = rd_kafka_DeleteTopics_result_topics(
            rd_kafka_event_DeleteTopics_result(event), &result_count);
        code = report_results(session, &outcome, results, result_count);
        rd_kafka_event_destroy(event);
    }
    return code;
}

static int topics_delete_run(struct settings *base)
{
    struct delete_settings *settings = container_of(base, struct delete_settings, common.settings);
    size_t count = base->arguments.count;
    rd_kafka_DeleteTopic_t **topics = mem_zalloc(count, sizeof(rd_kafka_DeleteTopic_t *));
    struct session session;

    for (size_t i = 0; i < count; i++)
        topics[i] = rd_kafka_DeleteTopic_new(base->arguments.items[i]);
    int code = session_start(&session, &settings->common);
    if (!code)
        code = delete_all(&session, settings, topics, count);
    rd_kafka_DeleteTopic_destroy_array(topics, count);
    mem_free(topics);
    session_close(&session);
    return code;
}

/* ---- commands ------------------------------------------------------------------------------- */

const struct command topics_list_command = {
    .name = "list",
    .synopsis = "[OPTION]...",
    .summary = "List the topics of the cluster with their numbers of partitions.",
    .details = "Examples:\n"
               "  millrace topics list\n"
               "  millrace topics list --json | jq -r '.topics[].name'\n",
    .shared = common_options,
    .own = list_options,
    .settings_size = sizeof(struct list_settings),
    .run = topics_list_run,
};

const struct command topics_create_command = {
    .name = "create",
    .synopsis = "TOPIC... [OPTION]...",
    .summary = "Create topics, and wait until they can be used.",
    .details = "Examples:\n"
               "  millrace topics create posts --partitions 4\n"
               "  millrace topics create log --config retention.ms=86400000 --if-not-exists\n",
    .shared = common_options,
    .own = create_options,
    .arguments_min = 1,
    .arguments_max = ARGUMENTS_MAX,
    .settings_size = sizeof(struct create_settings),
    .run = topics_create_run,
};

const struct command topics_delete_command = {
    .name = "delete",
    .synopsis = "TOPIC... [OPTION]...",
    .summary = "Delete topics with all their records.",
    .details = "Examples:\n"
               "  millrace topics delete posts\n"
               "  millrace topics delete posts --if-exists\n",
    .shared = common_options,
    .own = delete_options,
    .arguments_min = 1,
    .arguments_max = ARGUMENTS_MAX,
    .settings_size = sizeof(struct delete_settings),
    .run = topics_delete_run,
};
