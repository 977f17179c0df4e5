/* Metadata and DescribeCluster requests of clients. */
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#include <limits.h>

static struct metadata_response *ask(
    struct client *client, int16_t version, const char *const *names, bool create)
{
    struct metadata_request request;
    codec_defaults(&metadata_request_message, &request);
    request.topics = client_alloc(client, 64 * sizeof(*request.topics));
    for (; names && *names; names++)
        request.topics[request.topics_count++].name = bytes_text(*names);
    if (!names)
        request.topics_count = -1;
    request.allow_auto_topic_creation = create;
    struct metadata_response *response = client_call(client, API_METADATA, version, &request);
    cr_assert_not_null(response);
    return response;
}

TEST(handle_metadata, this_node_is_broker_and_controller_in_every_version)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "node.id=7", "broker.rack=r1", NULL });
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 2, NULL);
    for (int16_t version = 0; version <= 13; version++) {
        struct metadata_response *response =
            ask(client, version, (const char *[]){ "t", NULL }, false);
        cr_assert_eq(response->brokers_count, 1);
        cr_assert_eq(response->brokers[0].node_id, 7);
        cr_assert(bytes_equal_text(response->brokers[0].host, "broker.test"));
        cr_assert_eq(response->brokers[0].port, 9092);
        cr_assert(version < 1 || bytes_equal_text(response->brokers[0].rack, "r1"));
        cr_assert_eq(response->controller_id, version < 1 ? -1 : 7);
        cr_assert(version < 2 || bytes_equal_text(response->cluster_id,
                                     storage_cluster_id(server.broker->storage)));
        cr_assert_eq(response->topics_count, 1);
        cr_assert_eq(response->topics[0].error_code, 0);
        cr_assert_eq(response->topics[0].partitions_count, 2);
        for (int32_t i = 0; i < 2; i++) {
            struct metadata_response_partition *partition = &response->topics[0].partitions[i];
            cr_assert_eq(partition->partition_index, i);
            cr_assert_eq(partition->leader_id, 7);
            cr_assert(version < 7 ? partition->leader_epoch == -1 : partition->leader_epoch >= 0);
            cr_assert_eq(partition->replica_nodes_count, 1);
            cr_assert_eq(partition->replica_nodes[0], 7);
            cr_assert_eq(partition->isr_nodes_count, 1);
            cr_assert_eq(partition->isr_nodes[0], 7);
            cr_assert_eq(partition->offline_replicas_count, 0);
        }
    }
    memory_broker_close(&server);
}

TEST(handle_metadata, null_is_all_topics_and_empty_is_none_except_in_version_0)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "b", 1, NULL);
    client_create_topic(client, "a", 1, NULL);
    struct metadata_response *response = ask(client, 1, NULL, true);
    cr_assert_eq(response->topics_count, 2);
    cr_assert(bytes_equal_text(response->topics[0].name, "a"));
    cr_assert(bytes_equal_text(response->topics[1].name, "b"));
    cr_assert_eq(ask(client, 1, (const char *[]){ NULL }, true)->topics_count, 0);
    cr_assert_eq(ask(client, 13, (const char *[]){ NULL }, true)->topics_count, 0);
    cr_assert_eq(ask(client, 0, (const char *[]){ NULL }, true)->topics_count, 2);
    memory_broker_close(&server);
}

TEST(handle_metadata, an_unknown_topic_is_created_if_request_and_broker_allow_it)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "num.partitions=3", NULL });
    struct client *client = client_connect(&server);
    struct metadata_response *response = ask(client, 9, (const char *[]){ "new", NULL }, false);
    cr_assert_eq(response->topics[0].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    /* As in Kafka, the request that creates the topics still gets an error for each of them. Only
     * the next response contains their partitions. */
    response = ask(client, 12, (const char *[]){ "new", "newer", NULL }, true);
    cr_assert_eq(response->topics_count, 2);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(response->topics[i].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
        cr_assert_eq(response->topics[i].partitions_count, 0);
        cr_assert(uuid_zero(response->topics[i].topic_id));
    }
    response = ask(client, 12, (const char *[]){ "new", "newer", NULL }, true);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(response->topics[i].error_code, 0);
        cr_assert_eq(response->topics[i].partitions_count, 3);
        cr_assert_not(uuid_zero(response->topics[i].topic_id));
    }
    /* Requests before version 4 always allow automatic creation. */
    (void)ask(client, 3, (const char *[]){ "newest", NULL }, false);
    response = ask(client, 3, (const char *[]){ "newest", NULL }, false);
    cr_assert_eq(response->topics[0].error_code, 0);
    memory_broker_close(&server);
}

TEST(handle_metadata, a_response_without_the_new_topic_does_not_wait_for_it)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    (void)ask(client, 12, (const char *[]){ "new", NULL }, true);
    const struct topic *topic = storage_topic(server.broker->storage, bytes_text("new"));
    cr_assert_not_null(topic);
    cr_assert_not(storage_is_durable(server.broker->storage, topic->lsn));
    memory_broker_close(&server);
}

TEST(handle_metadata, nothing_is_created_with_auto_create_topics_off)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "auto.create.topics.enable=false", NULL });
    struct client *client = client_connect(&server);
    struct metadata_response *response = ask(client, 9, (const char *[]){ "new", NULL }, true);
    cr_assert_eq(response->topics[0].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    cr_assert_eq(storage_topic_count(server.broker->storage), 0);
    memory_broker_close(&server);
}

TEST(handle_metadata, a_response_with_a_new_topic_waits_until_it_is_durable)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    (void)ask(client, 9, (const char *[]){ "new", NULL }, true);
    cr_assert_eq(ask(client, 9, (const char *[]){ "new", NULL }, true)->topics[0].error_code, 0);
    memory_broker_crash(&server, true);
    memory_broker_start(&server, NULL);
    cr_assert_not_null(storage_topic(server.broker->storage, bytes_text("new")));
    memory_broker_close(&server);
}

TEST(handle_metadata, invalid_names_are_not_created_and_internal_topics_appear)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "a.b", 1, NULL);
    struct metadata_response *response = ask(client, 9,
        (const char *[]){ "a_b", "x/y", "__consumer_offsets", "c.d", "c_d", NULL }, true);
    cr_assert_eq(response->topics_count, 5);
    cr_assert_eq(response->topics[0].error_code, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    cr_assert_eq(response->topics[1].error_code, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    cr_assert_eq(response->topics[2].error_code, 0);
    cr_assert(response->topics[2].is_internal);
    cr_assert_eq(response->topics[2].partitions_count, 50);
    cr_assert_eq(response->topics[3].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    cr_assert_eq(response->topics[4].error_code, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    response = ask(client, 9, (const char *[]){ "x/y", NULL }, false);
    cr_assert_eq(response->topics[0].error_code, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    cr_assert_eq(storage_topic_count(server.broker->storage), 3);
    memory_broker_close(&server);
}

TEST(handle_metadata, a_duplicate_name_has_one_row)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    struct metadata_response *response =
        ask(client, 9, (const char *[]){ "t", "t", "u", "t", NULL }, true);
    cr_assert_eq(response->topics_count, 2);
    cr_assert_eq(storage_topic_count(server.broker->storage), 2);
    memory_broker_close(&server);
}

TEST(handle_metadata, topics_are_found_by_id_since_version_12)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct metadata_request request;
    struct metadata_request_topic topics[3];
    codec_defaults(&metadata_request_message, &request);
    request.topics = topics;
    request.topics_count = 3;
    for (int i = 0; i < 3; i++)
        struct_defaults(&metadata_request_topic_table, &topics[i]);
    topics[0].name = bytes_of(NULL, 0);
    topics[0].topic_id = client_topic_id(client, "t");
    topics[1].name = bytes_of(NULL, 0);
    memset(&topics[1].topic_id, 0x55, 16);
    topics[2] = topics[0];
    struct metadata_response *response = client_call(client, API_METADATA, 12, &request);
    cr_assert_eq(response->topics_count, 2);
    cr_assert(bytes_equal_text(response->topics[0].name, "t"));
    cr_assert_eq(response->topics[0].error_code, 0);
    cr_assert_null(response->topics[1].name.data);
    cr_assert_eq(response->topics[1].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_ID);
    cr_assert(uuid_equal(response->topics[1].topic_id, topics[1].topic_id));
    cr_assert_eq(storage_topic_count(server.broker->storage), 1);
    /* Versions 10 and 11 have topic ids, but refuse requests by id. */
    response = client_call(client, API_METADATA, 10, &request);
    cr_assert_eq(response->topics[0].error_code, KAFKA_ERROR_INVALID_REQUEST);
    memory_broker_close(&server);
}

TEST(handle_metadata, authorized_operations_are_returned_on_request)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct metadata_response *response = ask(client, 8, NULL, false);
    cr_assert_eq(response->cluster_authorized_operations, INT_MIN);
    cr_assert_eq(response->topics[0].topic_authorized_operations, INT_MIN);
    struct metadata_request request;
    codec_defaults(&metadata_request_message, &request);
    request.topics_count = -1;
    request.include_cluster_authorized_operations = true;
    request.include_topic_authorized_operations = true;
    response = client_call(client, API_METADATA, 8, &request);
    /* These are the values that Apache Kafka 4.3 returns without an authorizer. */
    cr_assert_eq(response->cluster_authorized_operations, 8096);
    cr_assert_eq(response->topics[0].topic_authorized_operations, 3576);
    memory_broker_close(&server);
}

static struct describe_cluster_response *describe(
    struct client *client, int16_t version, int8_t endpoint_type, bool operations)
{
    struct describe_cluster_request request;
    codec_defaults(&describe_cluster_request_message, &request);
    request.endpoint_type = endpoint_type;
    request.include_cluster_authorized_operations = operations;
    return client_call(client, API_DESCRIBE_CLUSTER, version, &request);
}

TEST(handle_metadata, describe_cluster_returns_the_same_node)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "node.id=7", NULL });
    struct client *client = client_connect(&server);
    for (int16_t version = 0; version <= 2; version++) {
        struct describe_cluster_response *response = describe(client, version, 1, version == 1);
        cr_assert_eq(response->error_code, 0);
        cr_assert_eq(response->controller_id, 7);
        cr_assert_eq(response->brokers_count, 1);
        cr_assert_eq(response->brokers[0].broker_id, 7);
        cr_assert_eq(response->brokers[0].port, 9092);
        cr_assert_not(response->brokers[0].is_fenced);
        cr_assert(
            bytes_equal_text(response->cluster_id, storage_cluster_id(server.broker->storage)));
        cr_assert_eq(response->cluster_authorized_operations, version == 1 ? 8096 : INT_MIN);
    }
    cr_assert_eq(describe(client, 1, 2, false)->error_code, KAFKA_ERROR_MISMATCHED_ENDPOINT_TYPE);
    memory_broker_close(&server);
}
