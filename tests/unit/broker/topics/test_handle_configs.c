/* DescribeConfigs requests of clients. */
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#include "storage/topic_config.h"

static struct describe_configs_response_result *describe(struct client *client, int16_t version,
    int8_t type, const char *name, const char *const *keys, bool extras)
{
    struct describe_configs_request request;
    struct describe_configs_request_resource resource;
    struct bytes names[8];
    codec_defaults(&describe_configs_request_message, &request);
    struct_defaults(&describe_configs_request_resource_table, &resource);
    resource.resource_type = type;
    resource.resource_name = bytes_text(name);
    resource.configuration_keys = names;
    resource.configuration_keys_count = keys ? 0 : -1;
    for (; keys && *keys; keys++)
        names[resource.configuration_keys_count++] = bytes_text(*keys);
    request.resources = &resource;
    request.resources_count = 1;
    request.include_synonyms = request.include_documentation = extras;
    struct describe_configs_response *response =
        client_call(client, API_DESCRIBE_CONFIGS, version, &request);
    cr_assert_not_null(response);
    cr_assert_eq(response->results_count, 1);
    cr_assert_eq(response->results[0].resource_type, type);
    cr_assert(bytes_equal_text(response->results[0].resource_name, name));
    return &response->results[0];
}

static const struct describe_configs_response_resource_result *find(
    const struct describe_configs_response_result *result, const char *name)
{
    for (int32_t i = 0; i < result->configs_count; i++)
        if (bytes_equal_text(result->configs[i].name, name))
            return &result->configs[i];
    cr_assert_fail("no %s", name);
    return NULL;
}

TEST(handle_configs, a_topic_has_every_key_with_source_and_synonyms)
{
    struct memory_broker server;
    memory_broker_open(
        &server, (const char *[]){ "log.retention.hours=2", "log.segment.bytes=2000000", NULL });
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, (const char *[]){ "retention.ms=77", NULL });
    client_create_topic(client, "u", 1, NULL);
    size_t count;
    (void)topic_config_keys(&count);
    for (int16_t version = 1; version <= 4; version++) {
        struct describe_configs_response_result *result =
            describe(client, version, 2, "t", NULL, true);
        cr_assert_eq(result->error_code, 0);
        cr_assert_eq((size_t)result->configs_count, count);
        const struct describe_configs_response_resource_result *row = find(result, "retention.ms");
        cr_assert(bytes_equal_text(row->value, "77"));
        cr_assert_eq(row->config_source, 1);
        cr_assert_not(row->read_only);
        cr_assert_not(row->is_sensitive);
        /* Kafka omits the synonym log.retention.hours if log.retention.ms has no value. So the only
         * synonym is retention.ms itself. */
        cr_assert_eq(row->synonyms_count, 1);
        cr_assert(bytes_equal_text(row->synonyms[0].name, "retention.ms"));
        cr_assert_eq(row->synonyms[0].source, 1);
        row = find(result, "segment.bytes");
        cr_assert(bytes_equal_text(row->value, "2000000"));
        cr_assert_eq(row->config_source, 4);
        cr_assert_eq(row->synonyms_count, 2);
        cr_assert(bytes_equal_text(row->synonyms[0].name, "log.segment.bytes"));
        cr_assert(bytes_equal_text(row->synonyms[1].value, "1073741824"));
        cr_assert_eq(row->synonyms[1].source, 5);
        row = find(result, "retention.ms");
        if (version >= 3) {
            cr_assert_eq(row->config_type, CONFIG_LONG);
            cr_assert_not_null(row->documentation.data);
        }
        row = find(describe(client, version, 2, "u", NULL, false), "retention.ms");
        cr_assert(bytes_equal_text(row->value, "7200000"));
        cr_assert_eq(row->config_source, 5);
        cr_assert_eq(row->synonyms_count, 0);
        cr_assert(version < 3 || !row->documentation.data);
        row = find(describe(client, version, 2, "u", NULL, true), "cleanup.policy");
        cr_assert(bytes_equal_text(row->value, "delete"));
        cr_assert_eq(row->config_source, 5);
        cr_assert_eq(row->synonyms_count, 1);
        cr_assert(bytes_equal_text(row->synonyms[0].name, "log.cleanup.policy"));
    }
    memory_broker_close(&server);
}

TEST(handle_configs, a_list_keeps_the_order_in_which_it_was_set)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "log.cleanup.policy=delete,compact", NULL });
    struct client *client = client_connect(&server);
    client_create_topic(
        client, "t", 1, (const char *[]){ "cleanup.policy= delete,  compact,delete", NULL });
    client_create_topic(client, "u", 1, (const char *[]){ "cleanup.policy=compact,delete", NULL });
    client_create_topic(client, "v", 1, NULL);
    client_create_topic(client, "w", 1, (const char *[]){ "cleanup.policy=", NULL });
    static const char *const told[][2] = { { "t", "delete,compact" }, { "u", "compact,delete" },
        { "v", "delete,compact" }, { "w", "" } };
    for (size_t i = 0; i < ARRAY_COUNT(told); i++) {
        const struct describe_configs_response_resource_result *row =
            find(describe(client, 4, 2, told[i][0], NULL, false), "cleanup.policy");
        cr_assert(bytes_equal_text(row->value, told[i][1]), "%s: %.*s", told[i][0],
            (int)row->value.len, (const char *)row->value.data);
    }
    memory_broker_close(&server);
}

/* Rows that are the same for many topics are encoded only once. So a response may be much larger
 * than the memory limit of a request. */
TEST(handle_configs, many_topics_are_described_like_a_single_one)
{
    enum { TOPICS = 400 };
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "request.arena.max.bytes=131072", NULL });
    struct client *client = client_connect(&server);
    client_create_topic(
        client, "own", 1, (const char *[]){ "retention.ms=77", "cleanup.policy=compact", NULL });
    client_create_topic(client, "plain", 1, NULL);
    struct describe_configs_request request;
    struct describe_configs_request_resource resources[TOPICS];
    codec_defaults(&describe_configs_request_message, &request);
    for (int i = 0; i < TOPICS; i++) {
        struct_defaults(&describe_configs_request_resource_table, &resources[i]);
        resources[i].resource_type = 2;
        resources[i].resource_name = bytes_text(i % 2 ? "own" : "plain");
        resources[i].configuration_keys_count = -1;
    }
    request.resources = resources;
    request.resources_count = TOPICS;
    request.include_synonyms = request.include_documentation = true;
    struct describe_configs_response *response =
        client_call(client, API_DESCRIBE_CONFIGS, 4, &request);
    cr_assert_not_null(response);
    cr_assert_eq(response->results_count, TOPICS);
    for (int i = 0; i < TOPICS; i++) {
        const struct describe_configs_response_result *result = &response->results[i];
        bool own = i % 2;
        cr_assert(bytes_equal_text(find(result, "retention.ms")->value, own ? "77" : "604800000"));
        cr_assert_eq(find(result, "retention.ms")->config_source, own ? 1 : 5);
        cr_assert(
            bytes_equal_text(find(result, "cleanup.policy")->value, own ? "compact" : "delete"));
        cr_assert_eq(find(result, "cleanup.policy")->synonyms_count, own ? 2 : 1);
        cr_assert(bytes_equal_text(find(result, "segment.bytes")->value, "1073741824"));
        cr_assert_gt(find(result, "segment.bytes")->documentation.len, 0);
        cr_assert_eq(result->configs_count, response->results[0].configs_count);
    }
    memory_broker_close(&server);
}

TEST(handle_configs, only_requested_keys_are_returned)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct describe_configs_response_result *result = describe(client, 4, 2, "t",
        (const char *[]){ "cleanup.policy", "no.such.key", "retention.ms", NULL }, false);
    cr_assert_eq(result->configs_count, 2);
    (void)find(result, "cleanup.policy");
    (void)find(result, "retention.ms");
    /* As in Kafka, an empty list of keys means all keys. */
    size_t count;
    (void)topic_config_keys(&count);
    cr_assert_eq(
        describe(client, 4, 2, "t", (const char *[]){ NULL }, false)->configs_count, count);
    memory_broker_close(&server);
}

TEST(handle_configs, invalid_and_unknown_topics_have_different_errors)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    struct describe_configs_response_result *result = describe(client, 4, 2, "t", NULL, false);
    cr_assert_eq(result->error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    cr_assert_eq(result->configs_count, 0);
    cr_assert_eq(describe(client, 4, 2, "a b", NULL, false)->error_code,
        KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    memory_broker_close(&server);
}

TEST(handle_configs, the_broker_has_every_key_and_its_read_only_flag)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "node.id=7", "num.partitions=5", NULL });
    struct client *client = client_connect(&server);
    struct describe_configs_response_result *result = describe(client, 4, 4, "7", NULL, true);
    cr_assert_eq(result->error_code, 0);
    const struct describe_configs_response_resource_result *row = find(result, "num.partitions");
    cr_assert(bytes_equal_text(row->value, "5"));
    cr_assert_eq(row->config_source, 4);
    cr_assert_eq(row->config_type, CONFIG_INT);
    cr_assert(row->read_only);
    cr_assert_eq(row->synonyms_count, 2);
    cr_assert(bytes_equal_text(row->synonyms[1].value, "1"));
    cr_assert_eq(row->synonyms[1].source, 5);
    cr_assert(bytes_equal_text(find(result, "broker.id")->value, "7"));
    row = find(result, "auto.create.topics.enable");
    cr_assert(bytes_equal_text(row->value, "true"));
    cr_assert_eq(row->config_source, 5);
    row = find(result, "ssl.keystore.password");
    cr_assert(row->is_sensitive);
    cr_assert_null(row->value.data);
    cr_assert_not(find(result, "log.retention.ms")->read_only);
    cr_assert_not(find(result, "max.connections")->read_only);
    cr_assert(find(result, "listeners")->read_only);
    cr_assert(find(result, "offsets.retention.minutes")->read_only);
    cr_assert(find(result, "offsets.retention.check.interval.ms")->read_only);
    cr_assert_eq(describe(client, 4, 4, "8", NULL, false)->error_code, KAFKA_ERROR_INVALID_REQUEST);
    result = describe(client, 4, 4, "", NULL, false);
    cr_assert_eq(result->error_code, 0);
    cr_assert_eq(result->configs_count, 0);
    memory_broker_close(&server);
}

/* The keys that Apache Kafka 4.3 describes with a null value if they are not set. */
static const char *const without_value[] = {
    "alter.config.policy.class.name",
    "broker.rack",
    "client.quota.callback.class",
    "create.topic.policy.class.name",
    "early.start.listeners",
    "log.flush.interval.ms",
    "log.retention.minutes",
    "log.retention.ms",
    "log.roll.jitter.ms",
    "log.roll.ms",
    "metadata.log.dir",
    "num.replica.alter.log.dirs.threads",
    "remote.log.metadata.manager.class.path",
    "remote.log.metadata.manager.listener.name",
    "remote.log.storage.manager.class.name",
    "remote.log.storage.manager.class.path",
    "replica.selector.class",
    "sasl.client.callback.handler.class",
    "sasl.kerberos.service.name",
    "sasl.login.callback.handler.class",
    "sasl.login.class",
    "sasl.login.connect.timeout.ms",
    "sasl.login.read.timeout.ms",
    "sasl.oauthbearer.assertion.claim.aud",
    "sasl.oauthbearer.assertion.claim.iss",
    "sasl.oauthbearer.assertion.claim.sub",
    "sasl.oauthbearer.assertion.file",
    "sasl.oauthbearer.assertion.private.key.file",
    "sasl.oauthbearer.assertion.template.file",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.expected.issuer",
    "sasl.oauthbearer.jwks.endpoint.url",
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.token.endpoint.url",
    "sasl.server.callback.handler.class",
    "security.providers",
    "ssl.engine.factory.class",
    "ssl.keystore.location",
    "ssl.provider",
    "ssl.secure.random.implementation",
    "ssl.truststore.location",
};

TEST(handle_configs, values_are_null_where_kafka_has_none)
{
    struct memory_broker server;
    memory_broker_open(
        &server, (const char *[]){ "listeners=PLAINTEXT://0.0.0.0:9092,B://[::1]:9093",
                     "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,B:PLAINTEXT",
                     "zookeeper.connect=a:2181", NULL });
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    static const struct {
        int8_t type;
        const char *name;
    } resources[] = { { 2, "t" }, { 4, "1" }, { 8, "1" }, { 16, "m" }, { 32, "g" } };
    for (size_t r = 0; r < ARRAY_COUNT(resources); r++) {
        struct describe_configs_response_result *result =
            describe(client, 4, resources[r].type, resources[r].name, NULL, false);
        cr_assert_gt(result->configs_count, 0);
        for (int32_t i = 0; i < result->configs_count; i++) {
            const struct describe_configs_response_resource_result *row = &result->configs[i];
            bool null = row->is_sensitive;
            for (size_t n = 0; n < ARRAY_COUNT(without_value); n++)
                null |= bytes_equal_text(row->name, without_value[n]);
            cr_assert(null || row->value.data, "%.*s", (int)row->name.len, row->name.data);
        }
    }
    struct describe_configs_response_result *broker = describe(client, 4, 4, "1", NULL, false);
    for (size_t n = 0; n < ARRAY_COUNT(without_value); n++)
        (void)find(broker, without_value[n]);
    cr_assert(bytes_equal_text(find(broker, "process.roles")->value, "broker,controller"));
    cr_assert(bytes_equal_text(find(broker, "zookeeper.connect")->value, "a:2181"));
    cr_assert(bytes_equal(find(broker, "log.dir")->value, find(broker, "log.dirs")->value));
    cr_assert(bytes_equal_text(find(broker, "advertised.listeners")->value,
        "PLAINTEXT://broker.test:9092,B://[::1]:9093"));
    for (int32_t i = 0; i < broker->configs_count; i++)
        cr_assert_not(bytes_equal_text(broker->configs[i].name, "zookeeper.set.acl"));
    memory_broker_close(&server);
}

TEST(handle_configs, loggers_groups_and_metrics_are_described)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "node.id=7", NULL });
    struct client *client = client_connect(&server);
    static const struct {
        int8_t type;
        const char *name;
        int16_t code;
    } rows[] = { { 8, "7", 0 }, { 8, "6", KAFKA_ERROR_INVALID_REQUEST }, { 16, "m", 0 },
        { 16, "", KAFKA_ERROR_INVALID_REQUEST }, { 32, "g", 0 },
        { 32, "", KAFKA_ERROR_INVALID_REQUEST }, { 3, "x", KAFKA_ERROR_INVALID_REQUEST },
        { 0, "x", KAFKA_ERROR_INVALID_REQUEST }, { 127, "", KAFKA_ERROR_INVALID_REQUEST } };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct describe_configs_response_result *result =
            describe(client, 4, rows[i].type, rows[i].name, NULL, false);
        cr_assert_eq(result->error_code, rows[i].code, "row %zu", i);
        cr_assert_eq(result->configs_count > 0, rows[i].code == 0, "row %zu", i);
        cr_assert_eq(result->error_message.len == 0, rows[i].code == 0);
    }
    memory_broker_close(&server);
}
