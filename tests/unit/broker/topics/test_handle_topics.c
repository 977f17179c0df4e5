/* CreateTopics, DeleteTopics and CreatePartitions requests of clients. */
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#include <stdio.h>

/* ---- CreateTopics -------------------------------------------------------------------------- */

struct creation_request {
    struct create_topics_request request;
    struct create_topics_request_creatable_topic topics[64];
};

static struct creation_request *creation(struct client *client)
{
    struct creation_request *creation = client_alloc(client, sizeof(*creation));
    codec_defaults(&create_topics_request_message, &creation->request);
    creation->request.topics = creation->topics;
    return creation;
}

static struct create_topics_request_creatable_topic *add(
    struct creation_request *creation, const char *name, int32_t partitions, int16_t replicas)
{
    struct create_topics_request_creatable_topic *topic =
        &creation->topics[creation->request.topics_count++];
    struct_defaults(&create_topics_request_creatable_topic_table, topic);
    topic->name = bytes_text(name);
    topic->num_partitions = partitions;
    topic->replication_factor = replicas;
    return topic;
}

static struct create_topics_request_creatable_topic_config *set(struct client *client,
    struct create_topics_request_creatable_topic *topic, const char *name, const char *value)
{
    if (!topic->configs)
        topic->configs = client_alloc(client, 8 * sizeof(*topic->configs));
    struct create_topics_request_creatable_topic_config *config =
        &topic->configs[topic->configs_count++];
    config->name = bytes_text(name);
    config->value = value ? bytes_text(value) : bytes_of(NULL, 0);
    return config;
}

static void assign(struct client *client, struct create_topics_request_creatable_topic *topic,
    int32_t partition, int32_t broker, int32_t count)
{
    if (!topic->assignments)
        topic->assignments = client_alloc(client, 8 * sizeof(*topic->assignments));
    struct create_topics_request_creatable_replica_assignment *assignment =
        &topic->assignments[topic->assignments_count++];
    assignment->partition_index = partition;
    assignment->broker_ids = client_alloc(client, 4 * sizeof(int32_t));
    assignment->broker_ids_count = count;
    for (int32_t i = 0; i < count; i++)
        assignment->broker_ids[i] = broker + i;
}

static struct create_topics_response *create(
    struct client *client, int16_t version, struct creation_request *creation)
{
    struct create_topics_response *response =
        client_call(client, API_CREATE_TOPICS, version, &creation->request);
    cr_assert_not_null(response);
    return response;
}

static struct topic *find(struct memory_broker *server, const char *name)
{
    return storage_topic(server->broker->storage, bytes_text(name));
}

static bool mentions(struct bytes message, const char *word)
{
    return message.data && memmem(message.data, message.len, word, strlen(word));
}

TEST(handle_topics, topics_are_created_in_every_version)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "num.partitions=4", NULL });
    struct client *client = client_connect(&server);
    for (int16_t version = 2; version <= 7; version++) {
        char name[8], plain[8];
        (void)snprintf(name, sizeof(name), "t%d", version);
        (void)snprintf(plain, sizeof(plain), "p%d", version);
        struct creation_request *request = creation(client);
        (void)set(client, add(request, name, 2, 1), "retention.ms", "5000");
        (void)add(request, plain, -1, -1);
        struct create_topics_response *response = create(client, version, request);
        cr_assert_eq(response->topics_count, 2);
        cr_assert(bytes_equal_text(response->topics[0].name, name));
        for (int i = 0; i < 2; i++) {
            struct create_topics_response_creatable_topic_result *row = &response->topics[i];
            cr_assert_eq(row->error_code, 0);
            cr_assert_null(row->error_message.data);
            cr_assert_eq(row->num_partitions, version < 5 ? -1 : i == 0 ? 2 : 4);
            cr_assert_eq(row->replication_factor, version < 5 ? -1 : 1);
            if (version >= 7)
                cr_assert(uuid_equal(row->topic_id, client_topic_id(client, i ? plain : name)));
        }
        cr_assert_eq(find(&server, name)->log_count, 2);
        cr_assert_eq(find(&server, name)->config.retention_ms, 5000);
        cr_assert_eq(find(&server, plain)->log_count, 4);
    }
    memory_broker_close(&server);
}

static const struct create_topics_response_creatable_topic_configs *config_of(
    const struct create_topics_response_creatable_topic_result *row, const char *name)
{
    for (int32_t i = 0; i < row->configs_count; i++)
        if (bytes_equal_text(row->configs[i].name, name))
            return &row->configs[i];
    cr_assert_fail("no %s", name);
    return NULL;
}

TEST(handle_topics, returns_the_configuration_since_version_5)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "log.segment.bytes=2000000", NULL });
    struct client *client = client_connect(&server);
    struct creation_request *request = creation(client);
    struct create_topics_request_creatable_topic *topic = add(request, "t", 1, 1);
    (void)set(client, topic, "retention.ms", "1");
    (void)set(client, topic, "retention.ms", "5000"); /* the last value applies */
    struct create_topics_response *response = create(client, 5, request);
    cr_assert_eq(response->topics[0].error_code, 0);
    const struct create_topics_response_creatable_topic_configs *config =
        config_of(&response->topics[0], "retention.ms");
    cr_assert(bytes_equal_text(config->value, "5000"));
    cr_assert_eq(config->config_source, 1);
    config = config_of(&response->topics[0], "segment.bytes");
    cr_assert(bytes_equal_text(config->value, "2000000"));
    cr_assert_eq(config->config_source, 4);
    config = config_of(&response->topics[0], "cleanup.policy");
    cr_assert(bytes_equal_text(config->value, "delete"));
    cr_assert_eq(config->config_source, 5);
    cr_assert_eq(find(&server, "t")->config.retention_ms, 5000);
    cr_assert_eq(find(&server, "t")->entry_count, 1);
    memory_broker_close(&server);
}

TEST(handle_topics, validate_only_creates_nothing)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    struct creation_request *request = creation(client);
    (void)add(request, "t", 3, 1);
    (void)add(request, "u", 0, 1);
    request->request.validate_only = true;
    struct create_topics_response *response = create(client, 7, request);
    cr_assert_eq(response->topics[0].error_code, 0);
    cr_assert_eq(response->topics[0].num_partitions, 3);
    cr_assert_eq(response->topics[1].error_code, KAFKA_ERROR_INVALID_PARTITIONS);
    cr_assert_eq(storage_topic_count(server.broker->storage), 0);
    memory_broker_close(&server);
}

TEST(handle_topics, invalid_topics_fail_and_the_others_are_created)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "node.id=1", NULL });
    struct client *client = client_connect(&server);
    client_create_topic(client, "old.one", 1, NULL);
    struct creation_request *request = creation(client);
    struct {
        struct create_topics_request_creatable_topic *topic;
        int16_t code;
    } rows[32];
    int count = 0;
#define ROW(name, partitions, replicas, error)                                                     \
    (rows[count].code = (error), rows[count].topic = add(request, name, partitions, replicas),     \
        rows[count++].topic)
    ROW("fine", 1, 1, 0);
    ROW("old.one", 1, 1, KAFKA_ERROR_TOPIC_ALREADY_EXISTS);
    ROW("old_one", 1, 1, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    ROW("new_one", 1, 1, 0);
    ROW("new.one", 1, 1, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    ROW("a b", 1, 1, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    ROW("", 1, 1, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    ROW("..", 1, 1, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    ROW("p0", 0, 1, KAFKA_ERROR_INVALID_PARTITIONS);
    ROW("p-2", -2, 1, KAFKA_ERROR_INVALID_PARTITIONS);
    ROW("r0", 1, 0, KAFKA_ERROR_INVALID_REPLICATION_FACTOR);
    ROW("r-2", 1, -2, KAFKA_ERROR_INVALID_REPLICATION_FACTOR);
    ROW("r2", 1, 2, KAFKA_ERROR_INVALID_REPLICATION_FACTOR);
    ROW("huge", 10001, 1, KAFKA_ERROR_POLICY_VIOLATION);
    (void)set(client, ROW("c1", 1, 1, KAFKA_ERROR_INVALID_CONFIG), "no.such.key", "1");
    (void)set(client, ROW("c2", 1, 1, KAFKA_ERROR_INVALID_CONFIG), "retention.ms", "soon");
    (void)set(client, ROW("c3", 1, 1, KAFKA_ERROR_INVALID_CONFIG), "retention.ms", NULL);
    struct create_topics_request_creatable_topic *topic = ROW("m1", -1, -1, 0);
    assign(client, topic, 1, 1, 1);
    assign(client, topic, 0, 1, 1);
    topic = ROW("m2", -1, -1, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT);
    assign(client, topic, 0, 1, 1);
    assign(client, topic, 2, 1, 1);
    assign(client, ROW("m3", -1, -1, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT), 0, 2, 1);
    assign(client, ROW("m4", -1, -1, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT), 0, 1, 2);
    assign(client, ROW("m5", -1, -1, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT), 0, 1, 0);
    assign(client, ROW("m6", 1, -1, KAFKA_ERROR_INVALID_REQUEST), 0, 1, 1);
    topic = ROW("m7", -1, -1, KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT);
    assign(client, topic, 0, 1, 1);
    assign(client, topic, 0, 1, 1);
    struct create_topics_response *response = create(client, 7, request);
    cr_assert_eq(response->topics_count, count);
    for (int i = 0; i < count; i++) {
        struct create_topics_response_creatable_topic_result *row = &response->topics[i];
        cr_assert(bytes_equal(row->name, rows[i].topic->name));
        cr_assert_eq(row->error_code, rows[i].code, "%.*s: %s %.*s", (int)row->name.len,
            row->name.data, error_name(row->error_code), (int)row->error_message.len,
            row->error_message.data);
        cr_assert_eq(row->error_message.data == NULL, rows[i].code == 0);
        char name[256];
        (void)snprintf(name, sizeof(name), "%.*s", (int)row->name.len, row->name.data);
        if (rows[i].code != KAFKA_ERROR_TOPIC_ALREADY_EXISTS)
            cr_assert_eq(find(&server, name) != NULL, rows[i].code == 0, "%s", name);
    }
    cr_assert_eq(find(&server, "m1")->log_count, 2);
    cr_assert(mentions(response->topics[2].error_message, "old.one"));
    cr_assert(mentions(response->topics[14].error_message, "no.such.key"));
    cr_assert(mentions(response->topics[15].error_message, "retention.ms"));
    memory_broker_close(&server);
}

TEST(handle_topics, a_duplicate_name_is_refused_in_one_row)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    struct creation_request *request = creation(client);
    (void)add(request, "t", 1, 1);
    (void)add(request, "u", 1, 1);
    (void)add(request, "t", 2, 1);
    struct create_topics_response *response = create(client, 7, request);
    cr_assert_eq(response->topics_count, 2);
    cr_assert_eq(response->topics[0].error_code, KAFKA_ERROR_INVALID_REQUEST);
    cr_assert_eq(response->topics[1].error_code, 0);
    cr_assert_null(find(&server, "t"));
    cr_assert_not_null(find(&server, "u"));
    memory_broker_close(&server);
}

TEST(handle_topics, the_clamp_accepts_any_replication_factor)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "replication.factor.clamp=true", NULL });
    struct client *client = client_connect(&server);
    struct creation_request *request = creation(client);
    (void)add(request, "t", 1, 3);
    (void)add(request, "u", 1, 0);
    struct create_topics_response *response = create(client, 7, request);
    cr_assert_eq(response->topics[0].error_code, 0);
    cr_assert_eq(response->topics[0].replication_factor, 1);
    cr_assert_eq(response->topics[1].error_code, KAFKA_ERROR_INVALID_REPLICATION_FACTOR);
    memory_broker_close(&server);
}

TEST(handle_topics, created_topics_survive_a_power_cut)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    struct creation_request *request = creation(client);
    (void)set(client, add(request, "t", 5, 1), "retention.ms", "77");
    (void)create(client, 7, request);
    struct uuid id = client_topic_id(client, "t");
    memory_broker_crash(&server, true);
    memory_broker_start(&server, NULL);
    struct topic *topic = find(&server, "t");
    cr_assert_not_null(topic);
    cr_assert(uuid_equal(topic->id, id));
    cr_assert_eq(topic->log_count, 5);
    cr_assert_eq(topic->config.retention_ms, 77);
    memory_broker_close(&server);
}

TEST(handle_topics, the_client_disconnects_before_the_response)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    struct creation_request *request = creation(client);
    (void)add(request, "t", 1, 1);
    (void)client_send(client, API_CREATE_TOPICS, 7, &request->request);
    for (int i = 0; i < 200 && !find(&server, "t"); i++)
        (void)memory_broker_step(&server);
    client_close(client);
    memory_broker_run(&server, 100);
    cr_assert_not_null(find(&server, "t"));
    memory_broker_close(&server);
}

/* ---- DeleteTopics -------------------------------------------------------------------------- */

static struct delete_topics_response *delete_named(
    struct client *client, int16_t version, const char *const *names)
{
    struct delete_topics_request request;
    struct bytes list[16];
    struct delete_topics_request_delete_topic_state states[16];
    codec_defaults(&delete_topics_request_message, &request);
    request.topic_names = list;
    request.topics = states;
    for (; *names; names++) {
        struct_defaults(
            &delete_topics_request_delete_topic_state_table, &states[request.topics_count]);
        states[request.topics_count++].name = bytes_text(*names);
        list[request.topic_names_count++] = bytes_text(*names);
    }
    struct delete_topics_response *response =
        client_call(client, API_DELETE_TOPICS, version, &request);
    cr_assert_not_null(response);
    return response;
}

TEST(handle_topics, topics_are_deleted_by_name_in_every_version)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    for (int16_t version = 1; version <= 6; version++) {
        client_create_topic(client, "t", 2, NULL);
        struct delete_topics_response *response =
            delete_named(client, version, (const char *[]){ "t", "unknown", NULL });
        cr_assert_eq(response->responses_count, 2);
        cr_assert_eq(response->responses[0].error_code, 0);
        cr_assert(bytes_equal_text(response->responses[0].name, "t"));
        cr_assert_eq(response->responses[1].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
        cr_assert_null(find(&server, "t"));
    }
    memory_broker_close(&server);
}

TEST(handle_topics, topics_are_deleted_by_id_in_version_6)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    client_create_topic(client, "both", 1, NULL);
    struct delete_topics_request request;
    struct delete_topics_request_delete_topic_state states[4];
    codec_defaults(&delete_topics_request_message, &request);
    request.topics = states;
    request.topics_count = 4;
    for (int i = 0; i < 4; i++)
        struct_defaults(&delete_topics_request_delete_topic_state_table, &states[i]);
    struct uuid id = client_topic_id(client, "t");
    states[0].topic_id = id;
    memset(&states[1].topic_id, 0x77, 16);
    states[2].name = bytes_text("both");
    states[2].topic_id = client_topic_id(client, "both");
    struct delete_topics_response *response = client_call(client, API_DELETE_TOPICS, 6, &request);
    cr_assert_eq(response->responses_count, 4);
    cr_assert_eq(response->responses[0].error_code, 0);
    cr_assert(bytes_equal_text(response->responses[0].name, "t"));
    cr_assert(uuid_equal(response->responses[0].topic_id, id));
    cr_assert_eq(response->responses[1].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_ID);
    cr_assert_eq(response->responses[2].error_code, KAFKA_ERROR_INVALID_REQUEST);
    cr_assert_eq(response->responses[3].error_code, KAFKA_ERROR_INVALID_REQUEST);
    cr_assert_null(find(&server, "t"));
    cr_assert_not_null(find(&server, "both"));
    memory_broker_close(&server);
}

TEST(handle_topics, a_duplicate_topic_is_not_deleted)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    client_create_topic(client, "u", 1, NULL);
    struct delete_topics_response *response =
        delete_named(client, 5, (const char *[]){ "t", "u", "t", NULL });
    cr_assert_eq(response->responses_count, 2);
    cr_assert_eq(response->responses[0].error_code, KAFKA_ERROR_INVALID_REQUEST);
    cr_assert_eq(response->responses[1].error_code, 0);
    cr_assert_not_null(find(&server, "t"));
    cr_assert_null(find(&server, "u"));
    memory_broker_close(&server);
}

TEST(handle_topics, a_deleted_topic_stays_deleted_after_a_power_cut_and_gets_a_new_id)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct uuid id = client_topic_id(client, "t");
    (void)delete_named(client, 6, (const char *[]){ "t", NULL });
    memory_broker_crash(&server, true);
    memory_broker_start(&server, NULL);
    cr_assert_null(find(&server, "t"));
    client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    cr_assert_not(uuid_equal(client_topic_id(client, "t"), id));
    memory_broker_close(&server);
}

TEST(handle_topics, delete_topic_enable_false_refuses_deletions)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "delete.topic.enable=false", NULL });
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    cr_assert_eq(delete_named(client, 2, (const char *[]){ "t", NULL })->responses[0].error_code,
        KAFKA_ERROR_INVALID_REQUEST);
    cr_assert_eq(delete_named(client, 3, (const char *[]){ "t", NULL })->responses[0].error_code,
        KAFKA_ERROR_TOPIC_DELETION_DISABLED);
    cr_assert_not_null(find(&server, "t"));
    memory_broker_close(&server);
}

/* ---- CreatePartitions ---------------------------------------------------------------------- */

static struct create_partitions_response_topic_result *grow(struct client *client, int16_t version,
    const char *name, int32_t count, const int32_t *brokers, int32_t assigned, bool validate_only)
{
    struct create_partitions_request request;
    struct create_partitions_request_topic topic;
    struct create_partitions_request_assignment assignments[8];
    int32_t ids[8];
    codec_defaults(&create_partitions_request_message, &request);
    struct_defaults(&create_partitions_request_topic_table, &topic);
    topic.name = bytes_text(name);
    topic.count = count;
    topic.assignments = assignments;
    topic.assignments_count = assigned;
    for (int32_t i = 0; i < assigned; i++) {
        ids[i] = brokers[i];
        assignments[i] = (struct create_partitions_request_assignment){ &ids[i], 1 };
    }
    request.topics = &topic;
    request.topics_count = 1;
    request.validate_only = validate_only;
    struct create_partitions_response *response =
        client_call(client, API_CREATE_PARTITIONS, version, &request);
    cr_assert_not_null(response);
    cr_assert_eq(response->results_count, 1);
    return &response->results[0];
}

TEST(handle_topics, partitions_are_added_in_every_version)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    for (int16_t version = 0; version <= 3; version++) {
        cr_assert_eq(grow(client, version, "t", 2 + version, NULL, -1, false)->error_code, 0);
        cr_assert_eq(find(&server, "t")->log_count, 2 + version);
    }
    memory_broker_crash(&server, true);
    memory_broker_start(&server, NULL);
    cr_assert_eq(find(&server, "t")->log_count, 5);
    memory_broker_close(&server);
}

TEST(handle_topics, invalid_numbers_of_partitions_are_refused)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "node.id=1", NULL });
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 3, NULL);
    const int32_t right[] = { 1, 1 }, wrong[] = { 1, 2 };
    cr_assert_eq(
        grow(client, 3, "t", 3, NULL, -1, false)->error_code, KAFKA_ERROR_INVALID_PARTITIONS);
    cr_assert_eq(grow(client, 3, "t", INT32_MIN, NULL, -1, false)->error_code,
        KAFKA_ERROR_INVALID_PARTITIONS);
    cr_assert_eq(
        grow(client, 3, "t", 20000, NULL, -1, false)->error_code, KAFKA_ERROR_INVALID_PARTITIONS);
    cr_assert_eq(grow(client, 3, "u", 3, NULL, -1, false)->error_code,
        KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    cr_assert_eq(grow(client, 3, "t", 4, right, 2, false)->error_code,
        KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT);
    cr_assert_eq(grow(client, 3, "t", 5, wrong, 2, false)->error_code,
        KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT);
    cr_assert_eq(grow(client, 3, "t", 5, NULL, -1, true)->error_code, 0);
    cr_assert_eq(find(&server, "t")->log_count, 3);
    cr_assert_eq(grow(client, 3, "t", 5, right, 2, false)->error_code, 0);
    cr_assert_eq(find(&server, "t")->log_count, 5);
    memory_broker_close(&server);
}

TEST(handle_topics, a_duplicate_topic_gets_no_partitions)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    client_create_topic(client, "u", 1, NULL);
    struct create_partitions_request request;
    struct create_partitions_request_topic topics[3];
    codec_defaults(&create_partitions_request_message, &request);
    static const char *const names[] = { "t", "u", "t" };
    for (int i = 0; i < 3; i++) {
        struct_defaults(&create_partitions_request_topic_table, &topics[i]);
        topics[i].name = bytes_text(names[i]);
        topics[i].count = 2 + i;
        topics[i].assignments_count = -1;
    }
    request.topics = topics;
    request.topics_count = 3;
    struct create_partitions_response *response =
        client_call(client, API_CREATE_PARTITIONS, 3, &request);
    cr_assert_eq(response->results_count, 2);
    cr_assert_eq(response->results[0].error_code, KAFKA_ERROR_INVALID_REQUEST);
    cr_assert_eq(response->results[1].error_code, 0);
    cr_assert_eq(find(&server, "t")->log_count, 1);
    cr_assert_eq(find(&server, "u")->log_count, 3);
    memory_broker_close(&server);
}
