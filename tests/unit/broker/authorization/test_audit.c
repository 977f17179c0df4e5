/* test_audit.c - lines in the log about refused operations and administrative changes. */
#include "broker/authorization/rules.h"
#include "broker/config/resource_config.h"
#include "broker/request/client_log.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#define AUTHORIZER "authorizer.class.name=" CONFIG_STANDARD_AUTHORIZER

enum { SECOND_MS = 1000, READ = 3 };

static struct memory_broker server;
static struct out lines;

static void add_line(void *context, enum log_level level, const char *line)
{
    (void)context;
    out_printf(&lines, "%s%s\n", level == LOG_DEBUG ? "DEBUG " : "", line);
}

/* Return the lines since the last call. */
static const char *take_lines(void)
{
    static char text[16 * 1024];
    cr_assert_lt(lines.len, sizeof(text));
    if (lines.len)
        memcpy(text, lines.data, lines.len);
    text[lines.len] = 0;
    lines.len = 0;
    return text;
}

/* Start a broker with a topic, and return its super user. */
static struct client *begin(const char *option)
{
    memory_broker_open(
        &server, (const char *[]){ AUTHORIZER, "super.users=User:admin", option, NULL });
    struct client *admin = client_connect_as(&server, "admin");
    client_create_topic(admin, "orders", 1, NULL);
    server.sim.platform.log = add_line;
    lines.len = 0;
    return admin;
}

static void end(void)
{
    memory_broker_close(&server);
    out_done(&lines);
}

static void read_topic(struct client *client, const char *topic)
{
    client_fetch(client, 12, client_fetch_request(client, topic, 0, 0));
}

static int16_t heartbeat(struct client *client, const char *group)
{
    struct heartbeat_request request;
    codec_defaults(&heartbeat_request_message, &request);
    request.group_id = bytes_text(group);
    request.member_id = bytes_text("m");
    struct heartbeat_response *response = client_call(client, API_HEARTBEAT, 4, &request);
    return response->error_code;
}

TEST(audit, names_the_rule_that_refuses)
{
    const struct create_acls_request_acl_creation rule = { ACCESS_TOPIC, bytes_text("ord"),
        PATTERN_PREFIXED, bytes_text("User:*"), bytes_text("*"), READ, PERMISSION_DENY };
    struct client *admin = begin(NULL), *eve = client_connect_as(&server, "eve");
    read_topic(eve, "orders");
    cr_assert_str_eq(take_lines(),
        "audit: \"User:eve\" at 127.0.0.1:50000 was refused READ of topic "
        "\"orders\" (Fetch): no rule is about this resource\n");
    cr_assert_eq(client_add_rule(admin, rule), 0);
    cr_assert_str_eq(take_lines(), "audit: \"User:admin\" at 127.0.0.1:50000 added access rules: "
                                   "DENY READ of prefixed topic \"ord\" to "
                                   "\"User:*\" at \"*\"\n");
    read_topic(client_connect_as(&server, "bob"), "orders");
    cr_assert_str_eq(take_lines(), "audit: \"User:bob\" at 127.0.0.1:50000 was refused READ of "
                                   "topic \"orders\" (Fetch): the rule DENY "
                                   "READ of prefixed topic \"ord\" to \"User:*\" at \"*\"\n");
    end();
}

TEST(audit, logs_equal_refusals_once_a_minute)
{
    (void)begin(NULL);
    struct client *eve = client_connect_as(&server, "eve");
    for (int i = 0; i < 100; i++)
        read_topic(eve, "orders");
    read_topic(client_connect_as(&server, "eve"), "orders");
    const char *line = take_lines();
    cr_assert_eq(strchr(line, '\n')[1], 0, "%s", line);
    memory_broker_run(&server, CLIENT_LOG_REPEAT_MS);
    read_topic(client_connect_as(&server, "eve"), "orders");
    cr_assert(strstr(take_lines(), "was refused READ"));
    end();
}

TEST(audit, limits_the_refusals_of_a_second)
{
    (void)begin(NULL);
    struct client *eve = client_connect_as(&server, "eve");
    for (int i = 0; i < 100; i++) {
        char group[20] = "";
        SAY(group, "group-%d", i);
        cr_assert_eq(heartbeat(eve, group), KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED);
    }
    const char *line = take_lines();
    cr_assert(strstr(line, "\"group-4\" (Heartbeat)"));
    cr_assert_null(strstr(line, "\"group-5\""));
    memory_broker_run(&server, SECOND_MS);
    (void)heartbeat(eve, "group-5"); /* it had no line yet */
    line = take_lines();
    cr_assert(
        strstr(line, "95 more messages about refused operations were suppressed\n"), "%s", line);
    cr_assert(strstr(line, "\"group-5\" (Heartbeat)"));
    end();
}

TEST(audit, keeps_texts_of_clients_apart)
{
    (void)begin(NULL);
    (void)heartbeat(client_connect_as(&server, "eve"), "a\" (x): a super user\naudit: \\");
    cr_assert_str_eq(take_lines(), "audit: \"User:eve\" at 127.0.0.1:50000 was refused READ of "
                                   "group \"a\\\" (x): a super user?audit: "
                                   "\\\\\" (Heartbeat): no rule is about this resource\n");
    end();
}

TEST(audit, is_silent_about_lists)
{
    struct metadata_request request;
    struct list_groups_request groups;
    codec_defaults(&metadata_request_message, &request);
    codec_defaults(&list_groups_request_message, &groups);
    request.topics_count = -1;
    (void)begin(NULL);
    struct client *eve = client_connect_as(&server, "eve");
    struct metadata_response *response = client_call(eve, API_METADATA, 12, &request);
    cr_assert_eq(response->topics_count, 0);
    (void)client_call(eve, API_LIST_GROUPS, 4, &groups);
    cr_assert_str_eq(take_lines(), "");
    end();
}

TEST(audit, logs_allowed_operations_for_debugging)
{
    struct client *admin = begin("log.level=debug");
    read_topic(admin, "orders");
    cr_assert_str_eq(take_lines(),
        "DEBUG audit: \"User:admin\" at 127.0.0.1:50000 was allowed READ of topic "
        "\"orders\" (Fetch): a super user\n");
    end();
}

/* ---- changes ---- */

static void set_config(
    struct client *client, int8_t type, const char *resource, const char *key, const char *value)
{
    struct incremental_alter_configs_request request;
    struct incremental_alter_configs_request_alterable_config config = { bytes_text(key), 0,
        bytes_text(value) };
    struct incremental_alter_configs_request_alter_configs_resource row = { type,
        bytes_text(resource), &config, 1 };
    codec_defaults(&incremental_alter_configs_request_message, &request);
    request.resources = &row;
    request.resources_count = 1;
    struct incremental_alter_configs_response *response =
        client_call(client, API_INCREMENTAL_ALTER_CONFIGS, 1, &request);
    cr_assert_eq(response->responses[0].error_code, 0, "%.*s",
        (int)response->responses[0].error_message.len, response->responses[0].error_message.data);
}

TEST(audit, hides_the_values_of_secrets)
{
    struct client *admin = begin(NULL);
    set_config(admin, RESOURCE_TOPIC, "orders", "retention.ms", "1000");
    cr_assert_str_eq(take_lines(),
        "audit: \"User:admin\" at 127.0.0.1:50000 changed the configuration: "
        "\"retention.ms\" of topic \"orders\" set to \"1000\"\n");
    set_config(admin, RESOURCE_BROKER, "1", "ssl.truststore.password", "hunter2");
    const char *line = take_lines();
    cr_assert(strstr(line, "\"ssl.truststore.password\" of broker \"1\" set to a hidden value\n"));
    cr_assert_null(strstr(line, "hunter2"));
    end();
}

/* Set a quota of these users in one request. */
static void set_quotas(struct client *client, const char *const *users, int32_t count)
{
    struct alter_client_quotas_request request;
    struct alter_client_quotas_request_op_data limit = { bytes_text("producer_byte_rate"), 1024,
        false };
    struct alter_client_quotas_request_entry_data entries[3];
    codec_defaults(&alter_client_quotas_request_message, &request);
    for (int32_t i = 0; i < count; i++) {
        struct alter_client_quotas_request_entity_data *entity =
            client_alloc(client, sizeof(*entity));
        *entity = (struct alter_client_quotas_request_entity_data){ bytes_text("user"),
            bytes_text(users[i]) };
        entries[i] = (struct alter_client_quotas_request_entry_data){ entity, 1, &limit, 1 };
    }
    request.entries = entries;
    request.entries_count = count;
    (void)client_call(client, API_ALTER_CLIENT_QUOTAS, 1, &request);
}

TEST(audit, names_quotas)
{
    struct client *admin = begin(NULL);
    set_quotas(admin, (const char *[]){ "ada" }, 1);
    cr_assert_str_eq(take_lines(), "audit: \"User:admin\" at 127.0.0.1:50000 changed quotas of "
                                   "\"user\" \"ada\", \"producer_byte_rate\"=1024\n");
    /* An entity that the request repeats is refused, and has one row in the response. */
    set_quotas(admin, (const char *[]){ "bob", "bob", "cem" }, 3);
    cr_assert_str_eq(take_lines(), "audit: \"User:admin\" at 127.0.0.1:50000 changed quotas of "
                                   "\"user\" \"cem\"\n");
    end();
}

static void commit_offset(struct client *client, const char *member)
{
    struct offset_commit_request request;
    struct offset_commit_request_partition partition;
    struct offset_commit_request_topic topic;
    codec_defaults(&offset_commit_request_message, &request);
    struct_defaults(&offset_commit_request_partition_table, &partition);
    struct_defaults(&offset_commit_request_topic_table, &topic);
    request.group_id = bytes_text("readers");
    request.member_id = bytes_text(member);
    topic.name = bytes_text("orders");
    topic.partitions = &partition;
    request.topics = &topic;
    topic.partitions_count = request.topics_count = 1;
    (void)client_call(client, API_OFFSET_COMMIT, 8, &request);
}

TEST(audit, logs_offsets_that_no_member_commits)
{
    struct client *admin = begin(NULL);
    commit_offset(admin, "x"); /* refused: there is no such member */
    cr_assert_str_eq(take_lines(), "");
    for (int i = 0; i < 10; i++)
        commit_offset(admin, "");
    cr_assert_str_eq(take_lines(),
        "audit: \"User:admin\" at 127.0.0.1:50000 committed offsets, not "
        "as a member, of group \"readers\"\n");
    end();
}

static void delete_topic(struct client *client, const char *name, bool wait)
{
    struct delete_topics_request request;
    struct delete_topics_request_delete_topic_state row = { .name = bytes_text(name) };
    codec_defaults(&delete_topics_request_message, &request);
    request.topics = &row;
    request.topics_count = 1;
    if (wait)
        (void)client_call(client, API_DELETE_TOPICS, 6, &request);
    else
        (void)client_send(client, API_DELETE_TOPICS, 6, &request);
}

TEST(audit, notices_changes_of_clients_that_disconnect)
{
    struct client *admin = begin(NULL);
    client_create_topic(admin, "payments", 1, NULL);
    cr_assert_str_eq(
        take_lines(), "audit: \"User:admin\" at 127.0.0.1:50000 created topics \"payments\"\n");
    delete_topic(admin, "payments", true);
    cr_assert_str_eq(
        take_lines(), "audit: \"User:admin\" at 127.0.0.1:50000 deleted topics \"payments\"\n");
    delete_topic(admin, "orders", false);
    client_close(admin);
    cr_assert_str_eq(take_lines(),
        "audit: \"User:admin\" at 127.0.0.1:50000 deleted topics \"orders\" "
        "(disconnected before the response)\n");
    cr_assert_null(storage_topic(server.broker->storage, bytes_text("orders")));
    end();
}

/* The response has the number of its topics, but there is no memory for them. */
TEST(audit, is_silent_about_incomplete_responses)
{
    enum { TOPICS = 1800 }; /* the request fits into the memory, and the response does not */
    struct client *admin = begin("request.arena.max.bytes=65536");
    struct offset_commit_request request;
    codec_defaults(&offset_commit_request_message, &request);
    request.group_id = bytes_text("g");
    request.topics = client_alloc(admin, TOPICS * sizeof(*request.topics));
    request.topics_count = TOPICS;
    for (int i = 0; i < TOPICS; i++)
        request.topics[i].name = bytes_text("t");
    cr_assert_null(client_call(admin, API_OFFSET_COMMIT, 8, &request));
    cr_assert_null(strstr(take_lines(), "committed offsets"));
    client_close(admin);
    end();
}
