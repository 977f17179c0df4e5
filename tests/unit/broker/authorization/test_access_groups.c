/* Requests about transactions and groups from a client without rights: each is refused, shows
 * nothing, and changes nothing. The oracle's table (tests/wire/oracle/scenarios_access_groups.py)
 * compares the single rights with Apache Kafka. */
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#include "broker/groups/group_coordinator.h"
#include "broker/transactions/transaction_coordinator.h"

#define AUTHORIZER "authorizer.class.name=" CONFIG_STANDARD_AUTHORIZER

static struct memory_broker server;
static int32_t first_partition[] = { 0 };

static struct client *begin(void)
{
    memory_broker_open(&server, (const char *[]){ AUTHORIZER, "super.users=User:admin", NULL });
    struct client *admin = client_connect_as(&server, "admin");
    client_create_topic(admin, "t", 1, NULL);
    return admin;
}

/* ---- transactions -------------------------------------------------------------------------- */

struct producer {
    int64_t id;
    int16_t epoch;
};

static int16_t init(struct client *client, const char *transactional_id, struct producer *producer)
{
    struct init_producer_id_request request;
    codec_defaults(&init_producer_id_request_message, &request);
    request.transactional_id = bytes_text_or_null(transactional_id);
    request.transaction_timeout_ms = 60000;
    const struct init_producer_id_response *response =
        client_call(client, API_INIT_PRODUCER_ID, 5, &request);
    *producer = (struct producer){ response->producer_id, response->producer_epoch };
    return response->error_code;
}

static int16_t add_partition(struct client *client, const struct producer *producer)
{
    struct add_partitions_to_txn_request request;
    struct add_partitions_to_txn_request_topic topic = { bytes_text("t"), first_partition, 1 };
    codec_defaults(&add_partitions_to_txn_request_message, &request);
    request.v3_and_below_transactional_id = bytes_text("a");
    request.v3_and_below_producer_id = producer->id;
    request.v3_and_below_producer_epoch = producer->epoch;
    request.v3_and_below_topics = &topic;
    request.v3_and_below_topics_count = 1;
    const struct add_partitions_to_txn_response *response =
        client_call(client, API_ADD_PARTITIONS_TO_TXN, 3, &request);
    return response->results_by_topic_v3_and_below->results_by_partition->partition_error_code;
}

/* Add the partition as brokers do it. */
static int16_t add_partition_as_broker(struct client *client, const struct producer *producer)
{
    struct add_partitions_to_txn_request request;
    struct add_partitions_to_txn_request_transaction transaction;
    struct add_partitions_to_txn_request_topic topic = { bytes_text("t"), first_partition, 1 };
    codec_defaults(&add_partitions_to_txn_request_message, &request);
    struct_defaults(&add_partitions_to_txn_request_transaction_table, &transaction);
    transaction.transactional_id = bytes_text("a");
    transaction.producer_id = producer->id;
    transaction.producer_epoch = producer->epoch;
    transaction.topics = &topic;
    transaction.topics_count = 1;
    request.transactions = &transaction;
    request.transactions_count = 1;
    const struct add_partitions_to_txn_response *response =
        client_call(client, API_ADD_PARTITIONS_TO_TXN, 5, &request);
    return response->error_code;
}

static int16_t add_offsets(struct client *client, const struct producer *producer)
{
    struct add_offsets_to_txn_request request = { .transactional_id = bytes_text("a"),
        .producer_id = producer->id,
        .producer_epoch = producer->epoch,
        .group_id = bytes_text("g") };
    const struct add_offsets_to_txn_response *response =
        client_call(client, API_ADD_OFFSETS_TO_TXN, 4, &request);
    return response->error_code;
}

static int16_t commit_offset(struct client *client, const struct producer *producer)
{
    struct txn_offset_commit_request request;
    struct txn_offset_commit_request_topic topic;
    struct txn_offset_commit_request_partition partition;
    codec_defaults(&txn_offset_commit_request_message, &request);
    struct_defaults(&txn_offset_commit_request_topic_table, &topic);
    struct_defaults(&txn_offset_commit_request_partition_table, &partition);
    topic.name = bytes_text("t");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    request.transactional_id = bytes_text("a");
    request.group_id = bytes_text("g");
    request.producer_id = producer->id;
    request.producer_epoch = producer->epoch;
    request.topics = &topic;
    request.topics_count = 1;
    const struct txn_offset_commit_response *response =
        client_call(client, API_TXN_OFFSET_COMMIT, 5, &request);
    return response->topics->partitions->error_code;
}

static int16_t end(struct client *client, const struct producer *producer)
{
    struct end_txn_request request = { .transactional_id = bytes_text("a"),
        .producer_id = producer->id,
        .producer_epoch = producer->epoch };
    const struct end_txn_response *response = client_call(client, API_END_TXN, 4, &request);
    return response->error_code;
}

static int16_t write_marker(struct client *client, const struct producer *producer)
{
    struct write_txn_markers_request request;
    struct write_txn_markers_request_writable_txn_marker marker;
    struct write_txn_markers_request_writable_txn_marker_topic topic = { bytes_text("t"),
        first_partition, 1 };
    codec_defaults(&write_txn_markers_request_message, &request);
    struct_defaults(&write_txn_markers_request_writable_txn_marker_table, &marker);
    marker.producer_id = producer->id;
    marker.producer_epoch = producer->epoch;
    marker.topics = &topic;
    marker.topics_count = 1;
    request.markers = &marker;
    request.markers_count = 1;
    const struct write_txn_markers_response *response =
        client_call(client, API_WRITE_TXN_MARKERS, 1, &request);
    return response->markers->topics->partitions->error_code;
}

/* Return the error code; `ret_state` is the state of the transaction, or an empty text. */
static int16_t describe(struct client *client, struct bytes *ret_state)
{
    struct bytes id = bytes_text("a");
    struct describe_transactions_request request = { &id, 1 };
    const struct describe_transactions_response *response =
        client_call(client, API_DESCRIBE_TRANSACTIONS, 0, &request);
    *ret_state = response->transaction_states->transaction_state;
    return response->transaction_states->error_code;
}

static int32_t list_count(struct client *client)
{
    struct list_transactions_request request;
    codec_defaults(&list_transactions_request_message, &request);
    const struct list_transactions_response *response =
        client_call(client, API_LIST_TRANSACTIONS, 2, &request);
    cr_assert_eq(response->error_code, 0);
    return response->transaction_states_count;
}

TEST(access_groups, a_stranger_cannot_reach_a_transaction)
{
    struct producer producer, other;
    struct bytes state;
    struct client *admin = begin(), *stranger = client_connect_as(&server, "eve");
    cr_assert_eq(init(admin, "a", &producer), 0);
    cr_assert_eq(add_partition(admin, &producer), 0);

    const int16_t refused = KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    cr_assert_eq(init(stranger, NULL, &other), KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED);
    cr_assert_eq(init(stranger, "a", &other), refused);
    cr_assert_eq(other.id, -1);
    cr_assert_eq(add_partition(stranger, &producer), refused);
    cr_assert_eq(
        add_partition_as_broker(stranger, &producer), KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED);
    cr_assert_eq(add_offsets(stranger, &producer), refused);
    cr_assert_eq(commit_offset(stranger, &producer), refused);
    cr_assert_eq(end(stranger, &producer), refused);
    cr_assert_eq(write_marker(stranger, &producer), KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED);
    cr_assert_eq(describe(stranger, &state), refused);
    cr_assert_eq(state.len, 0);
    cr_assert_eq(list_count(stranger), 0);

    const struct transaction *transaction =
        transaction_coordinator_find(server.broker->transactions, bytes_text("a"));
    cr_assert_eq(transaction->partition_count, 1, "the offsets of a group were added");
    cr_assert_eq(transaction->now.epoch, producer.epoch);
    cr_assert_eq(describe(admin, &state), 0);
    cr_assert(bytes_equal_text(state, "Ongoing"));
    cr_assert_eq(list_count(admin), 1);
    cr_assert_eq(
        topic_log(storage_topic(server.broker->storage, bytes_text("t")), 0)->high_watermark, 0);
    cr_assert_eq(end(admin, &producer), 0);
    memory_broker_close(&server);
}

/* ---- groups -------------------------------------------------------------------------------- */

static int16_t commit(struct client *client, const char *group)
{
    struct offset_commit_request request;
    struct offset_commit_request_topic topic;
    struct offset_commit_request_partition partition;
    codec_defaults(&offset_commit_request_message, &request);
    struct_defaults(&offset_commit_request_topic_table, &topic);
    struct_defaults(&offset_commit_request_partition_table, &partition);
    partition.committed_offset = 7;
    topic.name = bytes_text("t");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    request.group_id = bytes_text(group);
    request.topics = &topic;
    request.topics_count = 1;
    const struct offset_commit_response *response =
        client_call(client, API_OFFSET_COMMIT, 8, &request);
    return response->topics->partitions->error_code;
}

/* Return the committed offset, or the negative error code of the response. */
static int64_t committed(struct client *client)
{
    struct offset_fetch_request request;
    struct offset_fetch_request_topic topic = { bytes_text("t"), first_partition, 1 };
    codec_defaults(&offset_fetch_request_message, &request);
    request.group_id = bytes_text("g");
    request.topics = &topic;
    request.topics_count = 1;
    const struct offset_fetch_response *response =
        client_call(client, API_OFFSET_FETCH, 5, &request);
    return response->error_code ? -response->error_code
                                : response->topics->partitions->committed_offset;
}

static int16_t delete_offset(struct client *client)
{
    struct offset_delete_request_partition partition = { 0 };
    struct offset_delete_request_topic topic = { bytes_text("t"), &partition, 1 };
    struct offset_delete_request request = { bytes_text("g"), &topic, 1 };
    const struct offset_delete_response *response =
        client_call(client, API_OFFSET_DELETE, 0, &request);
    return response->error_code;
}

static int16_t delete_group(struct client *client)
{
    struct bytes name = bytes_text("g");
    struct delete_groups_request request = { &name, 1 };
    const struct delete_groups_response *response =
        client_call(client, API_DELETE_GROUPS, 2, &request);
    return response->results->error_code;
}

static int16_t join(struct client *client, const char *group)
{
    struct join_group_request request;
    struct join_group_request_protocol protocol = { bytes_text("range"), bytes_text("") };
    codec_defaults(&join_group_request_message, &request);
    request.group_id = bytes_text(group);
    request.session_timeout_ms = request.rebalance_timeout_ms = 10000;
    request.protocol_type = bytes_text("consumer");
    request.protocols = &protocol;
    request.protocols_count = 1;
    const struct join_group_response *response = client_call(client, API_JOIN_GROUP, 5, &request);
    cr_assert(response->error_code != KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED ||
              response->member_id.len == 0);
    return response->error_code;
}

static int32_t group_count(struct client *client)
{
    struct list_groups_request request;
    codec_defaults(&list_groups_request_message, &request);
    const struct list_groups_response *response = client_call(client, API_LIST_GROUPS, 5, &request);
    return response->groups_count;
}

TEST(access_groups, a_stranger_cannot_reach_a_group)
{
    struct client *admin = begin(), *stranger = client_connect_as(&server, "eve");
    const int16_t refused = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    cr_assert_eq(commit(admin, "g"), 0);
    cr_assert_eq(commit(stranger, "g"), refused);
    cr_assert_eq(commit(stranger, "new"), refused);
    cr_assert_eq(join(stranger, "g"), refused);
    cr_assert_eq(join(stranger, "new"), refused);
    cr_assert_eq(committed(stranger), -refused);
    cr_assert_eq(delete_offset(stranger), refused);
    cr_assert_eq(delete_group(stranger), refused);
    cr_assert_eq(group_count(stranger), 0);
    cr_assert_eq(group_count(admin), 1, "a refused request has created a group");
    cr_assert_eq(committed(admin), 7);
    cr_assert_eq(join(admin, "g"), KAFKA_ERROR_MEMBER_ID_REQUIRED);
    memory_broker_close(&server);
}

/* ---- regular expressions ------------------------------------------------------------------- */

enum { OF_TOPIC = 2, OF_GROUP = 3, TO_READ = 3, TO_DESCRIBE = 8 }; /* Kafka's numbers */

static void allow(struct client *admin, int8_t type, const char *name, int8_t operation)
{
    const struct create_acls_request_acl_creation rule = { .resource_type = type,
        .resource_name = bytes_text(name),
        .resource_pattern_type = 3,
        .principal = bytes_text("User:ada"),
        .host = bytes_text("*"),
        .operation = operation,
        .permission_type = 3 };
    cr_assert_eq(client_add_rule(admin, rule), 0);
}

/* Send a heartbeat with a regular expression, and return the number of topics that the member is
 * assigned; -1: the assignment has not changed. */
static int32_t match_topics(struct client *client, int32_t *epoch)
{
    struct consumer_group_heartbeat_request request;
    codec_defaults(&consumer_group_heartbeat_request_message, &request);
    request.group_id = bytes_text("g");
    request.member_id = bytes_text("m");
    request.member_epoch = *epoch;
    if (*epoch == 0) {
        request.rebalance_timeout_ms = 10000;
        request.subscribed_topic_regex = bytes_text(".*");
        request.topic_partitions_count = 0;
    }
    const struct consumer_group_heartbeat_response *response =
        client_call(client, API_CONSUMER_GROUP_HEARTBEAT, 1, &request);
    cr_assert_eq(response->error_code, 0);
    *epoch = response->member_epoch;
    return response->assignment ? response->assignment->topic_partitions_count : -1;
}

TEST(access_groups, a_regular_expression_matches_only_topics_that_may_be_described)
{
    struct client *admin = begin(), *ada = client_connect_as(&server, "ada");
    int32_t epoch = 0;
    client_create_topic(admin, "u", 1, NULL);
    allow(admin, OF_GROUP, "g", TO_READ);
    cr_assert_eq(match_topics(ada, &epoch), 0);
    allow(admin, OF_TOPIC, "u", TO_DESCRIBE);
    memory_broker_run(&server, 5000); /* until the next assignment is due */
    cr_assert_eq(match_topics(ada, &epoch), 1);
    memory_broker_close(&server);
}
