/* test_quotas.c - AlterClientQuotas and DescribeClientQuotas. */
#include <math.h>

#include "protocol/kafka/error.h"
#include "tests/unit/broker/quotas/quota_test.h"

enum { TEXT_SIZE = 2000 };

static void say_row(char *text, const struct describe_client_quotas_response_entry_data *row)
{
    for (int i = 0; i < row->entity_count; i++) {
        struct bytes type = row->entity[i].entity_type, name = row->entity[i].entity_name;
        struct bytes shown = name.data ? name : bytes_text("*");
        test_say(text, TEXT_SIZE, "%s%.*s=%.*s", i ? " " : "", (int)type.len,
            (const char *)type.data, (int)shown.len, (const char *)shown.data);
    }
    for (int i = 0; i < row->values_count; i++)
        test_say(text, TEXT_SIZE, "%s %.*s=%g", i ? "" : ":", (int)row->values[i].key.len,
            (const char *)row->values[i].key.data, row->values[i].value);
    test_say(text, TEXT_SIZE, "; ");
}

/* Return all quotas as "TYPE=NAME ...: KEY=VALUE ...; ...", with * for the default. */
static const char *describe(struct client *client)
{
    struct describe_client_quotas_request request;
    codec_defaults(&describe_client_quotas_request_message, &request);
    struct describe_client_quotas_response *response =
        client_call(client, API_DESCRIBE_CLIENT_QUOTAS, 1, &request);
    char *text = client_alloc(client, TEXT_SIZE);
    cr_assert_eq(response->error_code, 0);
    for (int i = 0; i < response->entries_count; i++)
        say_row(text, &response->entries[i]);
    return text;
}

TEST(quotas, are_set_and_removed)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    cr_assert_str_eq(describe(client), "");
    cr_assert_eq(
        set_limit(client, (struct limit){ "ada", NULL, NULL, "producer_byte_rate", 5 }), 0);
    cr_assert_eq(
        set_limit(client, (struct limit){ "ada", "", NULL, "request_percentage", 0.5 }), 0);
    cr_assert_eq(
        set_limit(client, (struct limit){ "ada", NULL, NULL, "consumer_byte_rate", 6 }), 0);
    cr_assert_eq(
        set_limit(client, (struct limit){ NULL, NULL, "::01", "connection_creation_rate", 7 }), 0);
    cr_assert_str_eq(describe(client), "ip=::1: connection_creation_rate=7; "
                                       "user=ada: producer_byte_rate=5 consumer_byte_rate=6; "
                                       "user=ada client-id=*: request_percentage=0.5; ");
    cr_assert_eq(
        set_limit(client, (struct limit){ "ada", NULL, NULL, "producer_byte_rate", 0 }), 0);
    cr_assert_eq(set_limit(client, (struct limit){ "ada", "", NULL, "request_percentage", 0 }), 0);
    cr_assert_eq(
        set_limit(client, (struct limit){ NULL, NULL, "::1", "connection_creation_rate", 0 }), 0);
    cr_assert_str_eq(describe(client), "user=ada: consumer_byte_rate=6; ");
    memory_broker_close(&server);
}

TEST(quotas, survive_a_power_cut)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct limit limit = { "", "app", NULL, "controller_mutation_rate", 0.1 };
    cr_assert_eq(set_limit(client_connect(&server), limit), 0);
    memory_broker_crash(&server, true);
    memory_broker_start(&server, NULL);
    cr_assert_str_eq(
        describe(client_connect(&server)), "user=* client-id=app: controller_mutation_rate=0.1; ");
    memory_broker_close(&server);
}

TEST(quotas, invalid_limits)
{
    char long_name[QUOTA_NAME_MAX + 2] = { 0 };
    memset(long_name, 'x', QUOTA_NAME_MAX + 1);
    const struct limit limits[] = {
        { NULL, NULL, NULL, "producer_byte_rate", 5 },
        { long_name, NULL, NULL, "producer_byte_rate", 5 },
        { "ada", NULL, "::1", "producer_byte_rate", 5 },
        { "ada", NULL, NULL, "connection_creation_rate", 5 },
        { "ada", NULL, NULL, "producer_byte_rate", -1 },
        { "ada", NULL, NULL, "producer_byte_rate", 1.5 },
        { "ada", NULL, NULL, "producer_byte_rate", 1e30 },
        { "ada", NULL, NULL, "request_percentage", (double)NAN },
        { "ada", NULL, NULL, "no_such_quota", 5 },
        { NULL, NULL, "localhost", "connection_creation_rate", 5 },
        { NULL, NULL, "10.0.0.1", "producer_byte_rate", 5 },
    };
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    for (size_t i = 0; i < ARRAY_COUNT(limits); i++)
        cr_assert_eq(set_limit(client, limits[i]), KAFKA_ERROR_INVALID_REQUEST, "limit %zu", i);
    cr_assert_str_eq(describe(client), "");
    memory_broker_close(&server);
}
