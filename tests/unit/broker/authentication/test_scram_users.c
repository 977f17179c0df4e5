/* test_scram_users.c - DescribeUserScramCredentials and AlterUserScramCredentials. */
#include "broker/authentication/credentials.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

enum { ROWS_MAX = 16 };

struct alteration {
    const char *name;
    int mechanism;
    int32_t iterations; /* 0: delete */
};

static struct alter_user_scram_credentials_response *alter(
    struct client *client, const struct alteration *alterations)
{
    static const uint8_t salted[SCRAM_DIGEST_MAX] = { 7 };
    struct alter_user_scram_credentials_request_scram_credential_deletion deletions[ROWS_MAX];
    struct alter_user_scram_credentials_request_scram_credential_upsertion upsertions[ROWS_MAX];
    struct alter_user_scram_credentials_request request;
    codec_defaults(&alter_user_scram_credentials_request_message, &request);
    request.deletions = deletions;
    request.upsertions = upsertions;
    for (const struct alteration *one = alterations; one->name; one++) {
        if (!one->iterations) {
            struct alter_user_scram_credentials_request_scram_credential_deletion *deletion =
                &deletions[request.deletions_count++];
            deletion->name = bytes_text(one->name);
            deletion->mechanism = (int8_t)one->mechanism;
            continue;
        }
        struct alter_user_scram_credentials_request_scram_credential_upsertion *upsertion =
            &upsertions[request.upsertions_count++];
        upsertion->name = bytes_text(one->name);
        upsertion->mechanism = (int8_t)one->mechanism;
        upsertion->iterations = one->iterations;
        upsertion->salt = bytes_text("salt");
        upsertion->salted_password = bytes_of(salted, one->mechanism == 2 ? 64 : 32);
    }
    return client_call(client, API_ALTER_USER_SCRAM_CREDENTIALS, 0, &request);
}

static int16_t alter_one(struct client *client, const char *name, int mechanism, int32_t iterations)
{
    struct alteration one[] = { { name, mechanism, iterations }, { NULL, 0, 0 } };
    struct alter_user_scram_credentials_response *response = alter(client, one);
    cr_assert_eq(response->results_count, 1);
    cr_assert(bytes_equal_text(response->results[0].user, name));
    return response->results[0].error_code;
}

/* Describe the users in `names`, or all. Returns "NAME: MECHANISM/ITERATIONS ...; ..." with the
 * error code instead of the credentials if there is one. */
static const char *describe(struct client *client, const char *const *names)
{
    struct describe_user_scram_credentials_request_user_name users[ROWS_MAX];
    struct describe_user_scram_credentials_request request;
    codec_defaults(&describe_user_scram_credentials_request_message, &request);
    request.users = names ? users : NULL;
    request.users_count = names ? 0 : -1;
    for (size_t i = 0; names && names[i]; i++)
        users[request.users_count++].name = bytes_text(names[i]);
    struct describe_user_scram_credentials_response *response =
        client_call(client, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &request);
    enum { SIZE = 1000 };
    char *text = client_alloc(client, SIZE);
    cr_assert_eq(response->error_code, 0);
    for (int i = 0; i < response->results_count; i++) {
        const struct describe_user_scram_credentials_response_result *row = &response->results[i];
        test_say(text, SIZE, "%.*s:", (int)row->user.len, (const char *)row->user.data);
        if (row->error_code)
            test_say(text, SIZE, " error %d", row->error_code);
        for (int k = 0; k < row->credential_infos_count; k++)
            test_say(text, SIZE, " %d/%d", row->credential_infos[k].mechanism,
                row->credential_infos[k].iterations);
        test_say(text, SIZE, "; ");
    }
    return text;
}

TEST(scram_users, are_created_described_and_deleted)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    cr_assert_str_eq(describe(client, NULL), "");
    cr_assert_eq(alter_one(client, "bob", 1, 4096), 0);
    cr_assert_eq(alter_one(client, "ada", 2, 16384), 0);
    cr_assert_eq(alter_one(client, "ada", 1, 8192), 0);
    cr_assert_str_eq(describe(client, NULL), "ada: 1/8192 2/16384; bob: 1/4096; ");
    cr_assert_eq(alter_one(client, "ada", 1, 0), 0);
    cr_assert_eq(alter_one(client, "bob", 1, 0), 0);
    cr_assert_eq(alter_one(client, "bob", 1, 0), KAFKA_ERROR_RESOURCE_NOT_FOUND);
    cr_assert_str_eq(describe(client, NULL), "ada: 2/16384; ");
    cr_assert_str_eq(describe(client, (const char *[]){ "bob", "ada", "eve", "eve", "eve", NULL }),
        "bob: error 91; ada: 2/16384; eve: error 92; ");
    memory_broker_close(&server);
}

TEST(scram_users, survive_a_power_cut)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    cr_assert_eq(alter_one(client_connect(&server), "ada", 2, 4096), 0);
    memory_broker_crash(&server, true);
    memory_broker_start(&server, NULL);
    cr_assert_str_eq(describe(client_connect(&server), NULL), "ada: 2/4096; ");
    memory_broker_close(&server);
}

TEST(scram_users, invalid_changes)
{
    static const struct {
        const char *name;
        int mechanism;
        int32_t iterations;
        int16_t error;
    } changes[] = {
        { "", 1, 4096, KAFKA_ERROR_UNACCEPTABLE_CREDENTIAL },
        { "a", 0, 4096, KAFKA_ERROR_UNSUPPORTED_SASL_MECHANISM },
        { "a", 3, 4096, KAFKA_ERROR_UNSUPPORTED_SASL_MECHANISM },
        { "a", -1, 0, KAFKA_ERROR_UNSUPPORTED_SASL_MECHANISM },
        { "a", 1, 4095, KAFKA_ERROR_UNACCEPTABLE_CREDENTIAL },
        { "a", 1, -1, KAFKA_ERROR_UNACCEPTABLE_CREDENTIAL },
        { "a", 1, 16385, KAFKA_ERROR_UNACCEPTABLE_CREDENTIAL },
        { "a", 1, INT32_MAX, KAFKA_ERROR_UNACCEPTABLE_CREDENTIAL },
    };
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++)
        cr_assert_eq(
            alter_one(client, changes[i].name, changes[i].mechanism, changes[i].iterations),
            changes[i].error, "change %zu", i);
    cr_assert_str_eq(describe(client, NULL), "");
    memory_broker_close(&server);
}

/* A request with two changes of one user makes neither, but makes those of other users. */
TEST(scram_users, change_once_in_a_request)
{
    static const struct alteration twice[] = { { "ada", 1, 4096 }, { "bob", 1, 4096 },
        { "ada", 2, 4096 }, { "ada", 1, 0 }, { NULL, 0, 0 } };
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    struct alter_user_scram_credentials_response *response = alter(client, twice);
    cr_assert_eq(response->results_count, 2);
    cr_assert(bytes_equal_text(response->results[0].user, "ada"));
    cr_assert_eq(response->results[0].error_code, KAFKA_ERROR_DUPLICATE_RESOURCE);
    cr_assert_eq(response->results[1].error_code, 0);
    cr_assert_str_eq(describe(client, NULL), "bob: 1/4096; ");
    cr_assert_eq(alter(client, &twice[4])->results_count, 0);
    memory_broker_close(&server);
}
