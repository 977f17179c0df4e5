/* test_acls.c - DescribeAcls, CreateAcls and DeleteAcls: rights, durability and limits. Apache
 * Kafka's responses are in tests/wire/oracle. */
#include "broker/authorization/rules.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#define AUTHORIZER "authorizer.class.name=" CONFIG_STANDARD_AUTHORIZER

enum { VERSION = 3, TEXT_SIZE = 1000, ANY = 1, READ = 3, ALTER = 7, DESCRIBE = 8 };

static const char *const with_super_user[] = { AUTHORIZER, "super.users=User:ANONYMOUS", NULL };

static struct create_acls_request_acl_creation creation(
    enum access_type type, const char *name, const char *principal, int8_t operation)
{
    return (struct create_acls_request_acl_creation){ .resource_type = (int8_t)type,
        .resource_name = bytes_text(name),
        .resource_pattern_type = PATTERN_LITERAL,
        .principal = bytes_text(principal),
        .host = bytes_text("*"),
        .operation = operation,
        .permission_type = PERMISSION_ALLOW };
}

/* Return "NAME: PRINCIPAL/OPERATION ...; ..." of all rules, or "error CODE". */
static const char *describe(struct client *client)
{
    struct describe_acls_request request;
    codec_defaults(&describe_acls_request_message, &request);
    request.resource_type_filter = request.operation = request.permission_type = ANY;
    request.pattern_type_filter = PATTERN_ANY;
    request.resource_name_filter = request.principal_filter = request.host_filter =
        bytes_of(NULL, 0);
    struct describe_acls_response *response =
        client_call(client, API_DESCRIBE_ACLS, VERSION, &request);
    char *text = client_alloc(client, TEXT_SIZE);
    if (response->error_code)
        test_say(text, TEXT_SIZE, "error %d", response->error_code);
    for (int i = 0; i < response->resources_count; i++) {
        const struct describe_acls_response_resource *row = &response->resources[i];
        test_say(text, TEXT_SIZE, "%.*s:", (int)row->resource_name.len, row->resource_name.data);
        for (int k = 0; k < row->acls_count; k++)
            test_say(text, TEXT_SIZE, " %.*s/%d", (int)row->acls[k].principal.len,
                row->acls[k].principal.data, row->acls[k].operation);
        test_say(text, TEXT_SIZE, "; ");
    }
    return text;
}

/* Delete the rules of a principal, or all (NULL). */
static struct delete_acls_response_filter_result *delete_of(
    struct client *client, const char *principal)
{
    struct delete_acls_request request;
    struct delete_acls_request_filter filter = {
        .resource_type_filter = ANY,
        .pattern_type_filter = PATTERN_ANY,
        .principal_filter = bytes_text_or_null(principal),
        .operation = ANY,
        .permission_type = ANY,
    };
    codec_defaults(&delete_acls_request_message, &request);
    request.filters = &filter;
    request.filters_count = 1;
    struct delete_acls_response *response = client_call(client, API_DELETE_ACLS, VERSION, &request);
    cr_assert_eq(response->filter_results_count, 1);
    return response->filter_results;
}

TEST(acls, survive_a_power_cut)
{
    struct memory_broker server;
    memory_broker_open(&server, with_super_user);
    struct client *client = client_connect(&server);
    cr_assert_eq(client_add_rule(client, creation(ACCESS_TOPIC, "b", "User:ada", READ)), 0);
    cr_assert_eq(client_add_rule(client, creation(ACCESS_TOPIC, "a", "User:bob", READ)), 0);
    cr_assert_eq(client_add_rule(client, creation(ACCESS_TOPIC, "a", "User:ada", DESCRIBE)), 0);
    cr_assert_eq(delete_of(client, "User:bob")->matching_acls_count, 1);
    memory_broker_crash(&server, true);
    memory_broker_start(&server, with_super_user);
    client = client_connect(&server);
    cr_assert_str_eq(describe(client), "a: User:ada/8; b: User:ada/3; ");
    cr_assert_eq(delete_of(client, NULL)->matching_acls_count, 2);
    memory_broker_crash(&server, true);
    memory_broker_start(&server, with_super_user);
    cr_assert_str_eq(describe(client_connect(&server)), "");
    memory_broker_close(&server);
}

TEST(acls, need_rights_on_the_cluster)
{
    static const char *const without_super_user[] = { AUTHORIZER, NULL };
    const struct create_acls_request_acl_creation row =
        creation(ACCESS_TOPIC, "a", "User:ada", READ);
    struct memory_broker server;
    memory_broker_open(&server, with_super_user);
    struct client *client = client_connect(&server);
    cr_assert_eq(client_add_rule(
                     client, creation(ACCESS_CLUSTER, "kafka-cluster", "User:ANONYMOUS", DESCRIBE)),
        0);
    memory_broker_stop(&server);
    memory_broker_start(&server, without_super_user);
    client = client_connect(&server);
    cr_assert_str_eq(describe(client), "kafka-cluster: User:ANONYMOUS/8; ");
    cr_assert_eq(client_add_rule(client, row), KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED);
    cr_assert_eq(delete_of(client, NULL)->error_code, KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED);
    memory_broker_stop(&server);
    memory_broker_start(&server, with_super_user);
    client = client_connect(&server);
    cr_assert_eq(
        client_add_rule(client, creation(ACCESS_CLUSTER, "kafka-cluster", "User:ANONYMOUS", ALTER)),
        0);
    memory_broker_stop(&server);
    memory_broker_start(&server, without_super_user);
    client = client_connect(&server);
    cr_assert_eq(client_add_rule(client, row), 0);
    cr_assert_eq(delete_of(client, "User:ANONYMOUS")->matching_acls_count, 2);
    cr_assert_str_eq(describe(client), "error 31");
    memory_broker_close(&server);
}

TEST(acls, are_refused_without_an_authorizer)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    cr_assert_str_eq(describe(client), "error 54");
    cr_assert_eq(client_add_rule(client, creation(ACCESS_TOPIC, "a", "User:ada", READ)),
        KAFKA_ERROR_SECURITY_DISABLED);
    cr_assert_eq(delete_of(client, NULL)->error_code, KAFKA_ERROR_SECURITY_DISABLED);
    memory_broker_close(&server);
}

/* Rules with long names take the memory that memory.limit allows. Then no more are accepted, and
 * they are too many for one write batch. */
TEST(acls, have_limits)
{
    enum { NAME_LEN = 4000, RULES_MAX = 2000 };
    static const char *const small[] = { AUTHORIZER, "super.users=User:ANONYMOUS",
        "memory.limit=67108864", "wal.file.bytes=4194304", NULL };
    char name[NAME_LEN + 1];
    int16_t code = 0;
    int count = 0;
    struct memory_broker server;
    memory_broker_open(&server, small);
    struct client *client = client_connect(&server);
    memset(name, 'x', NAME_LEN);
    name[NAME_LEN] = 0;
    for (; !code && count < RULES_MAX; count++) {
        (void)snprintf(name, sizeof(name), "%04d", count);
        name[4] = 'x';
        code = client_add_rule(client, creation(ACCESS_GROUP, name, "User:ada", READ));
    }
    cr_assert_eq(code, KAFKA_ERROR_POLICY_VIOLATION);
    cr_assert_gt(count, RULES_MAX / 4);
    const struct delete_acls_response_filter_result *result = delete_of(client, NULL);
    cr_assert_eq(result->error_code, KAFKA_ERROR_MESSAGE_TOO_LARGE);
    cr_assert_gt(result->error_message.len, 0);
    cr_assert_eq(result->matching_acls_count, 0);
    memory_broker_close(&server);
}
