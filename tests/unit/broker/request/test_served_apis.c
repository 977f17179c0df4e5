/*
 * test_served_apis.c - what clients can meet: requests between brokers are refused, and responses
 * have null in place of an array only where clients expect it.
 */
#include "broker/request/api.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

/* A client that could send such requests would control the broker, or crash it. */
TEST(served_apis, requests_between_brokers_are_refused)
{
    static const int16_t keys[] = {
        4,  /* LeaderAndIsr */
        5,  /* StopReplica */
        6,  /* UpdateMetadata */
        7,  /* ControlledShutdown */
        52, /* Vote */
        53, /* BeginQuorumEpoch */
        54, /* EndQuorumEpoch */
        56, /* AlterPartition */
        58, /* Envelope */
        59, /* FetchSnapshot */
        62, /* BrokerRegistration */
        63, /* BrokerHeartbeat */
        67, /* AllocateProducerIds */
        70, /* ControllerRegistration */
        73, /* AssignReplicasToDirs */
        82, /* UpdateRaftVoter */
        83, /* InitializeShareGroupState */
        84, /* ReadShareGroupState */
        85, /* WriteShareGroupState */
        86, /* DeleteShareGroupState */
        87, /* ReadShareGroupStateSummary */
    };
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        uint8_t header[32] = { 0 }; /* version 0, no client id, and an empty body */
        struct client *client = client_connect(&server);
        be_put16(header, (uint16_t)keys[i]);
        client_send_raw(client, header, sizeof(header));
        memory_broker_turn(&server);
        cr_expect(!client->connection && !api_find(keys[i]), "API %d", keys[i]);
    }
    memory_broker_close(&server);
}

static void list_null_arrays(const struct struct_table *table, const char *api, struct out *to)
{
    for (uint16_t i = 0; i < table->field_count; i++) {
        const struct field *field = &table->fields[i];
        if (field->array && field->nullable.min <= field->nullable.max)
            out_printf(to, "%s %s\n", api, field->name);
        if (field->child)
            list_null_arrays(field->child, api, to);
    }
}

/* Some clients crash if they get null in place of an array. These are the fields for which Kafka
 * does the same; the encoder refuses null in all others. */
TEST(served_apis, few_arrays_of_responses_can_be_null)
{
    struct out got = { 0 };
    size_t count;
    const struct api *apis = api_table(&count);
    for (size_t i = 0; i < count; i++) {
        const struct api_schema *schema = api_schema_find(apis[i].key);
        list_null_arrays(schema->response->body, schema->name, &got);
    }
    out_bytes(&got, "", 1);
    cr_assert_str_eq((char *)got.data, "Fetch AbortedTransactions\n"
                                       "CreateTopics Configs\n"
                                       "DescribeClientQuotas Entries\n"
                                       "DescribeTopicPartitions EligibleLeaderReplicas\n"
                                       "DescribeTopicPartitions LastKnownElr\n");
    out_done(&got);
}
