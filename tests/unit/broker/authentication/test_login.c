/* test_login.c - logging in to a whole broker: states, limits, and requests before and after. */
#include "broker/request/connection_state.h"
#include "broker/request/login.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#define LISTENER    "listener.name.sasl_plaintext."
#define MODULE      "org.apache.kafka.common.security.plain.PlainLoginModule required "
#define TOKEN(text) bytes_of(text, sizeof(text) - 1)

static const char *const options[] = {
    "listeners=SASL_PLAINTEXT://127.0.0.1:9092",
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
    LISTENER "plain.sasl.jaas.config=" MODULE "user_alice=\"secret\" user_bob='b';",
    LISTENER "plain.connections.max.reauth.ms=5000",
    "connections.first.request.max.ms=3000",
    NULL,
};

static struct metadata_response *ask_metadata(struct client *client)
{
    struct metadata_request request;
    codec_defaults(&metadata_request_message, &request);
    return client_call(client, API_METADATA, 12, &request);
}

static void log_in(struct client *client)
{
    cr_assert_eq(client_shake(client, 1, "PLAIN"), 0);
    struct sasl_authenticate_response *response =
        client_authenticate(client, TOKEN("\0alice\0secret"));
    cr_assert_eq(response->error_code, 0);
    cr_assert_eq(response->session_lifetime_ms, 5000);
}

TEST(login, opens_the_connection)
{
    struct memory_broker server;
    memory_broker_open(&server, options);
    struct client *client = client_connect(&server);
    cr_assert_str_eq(connection_principal(client->connection), "ANONYMOUS");
    log_in(client);
    cr_assert_str_eq(connection_principal(client->connection), "alice");
    cr_assert_not_null(ask_metadata(client));
    memory_broker_close(&server);
}

TEST(login, must_come_first)
{
    struct memory_broker server;
    memory_broker_open(&server, options);
    struct client *client = client_connect(&server);
    cr_assert_null(ask_metadata(client));
    client = client_connect(&server);
    cr_assert_eq(client_shake(client, 1, "PLAIN"), 0);
    cr_assert_null(ask_metadata(client));
    memory_broker_close(&server);
}

/* The answer to a failed login comes after 100 ms, and requests that were sent meanwhile are not
 * handled. */
TEST(login, fails_slowly_and_closes)
{
    static const struct {
        const char *token;
        size_t len;
    } tokens[] = { { "\0alice\0wrong", 12 }, { "\0carol\0secret", 13 }, { "", 0 } };
    struct memory_broker server;
    memory_broker_open(&server, options);
    for (size_t i = 0; i < ARRAY_COUNT(tokens); i++) {
        struct client *client = client_connect(&server);
        struct sasl_authenticate_request request;
        struct metadata_request metadata;
        codec_defaults(&sasl_authenticate_request_message, &request);
        codec_defaults(&metadata_request_message, &metadata);
        cr_assert_eq(client_shake(client, 1, "PLAIN"), 0);
        int64_t start = memory_broker_now_ms(&server);
        request.auth_bytes = bytes_of(tokens[i].token, tokens[i].len);
        (void)client_send(client, API_SASL_AUTHENTICATE, 2, &request);
        (void)client_send(client, API_METADATA, 12, &metadata);
        struct sasl_authenticate_response *response =
            client_receive(client, API_SASL_AUTHENTICATE, 2);
        cr_assert_eq(response->error_code, KAFKA_ERROR_SASL_AUTHENTICATION_FAILED);
        cr_assert(bytes_equal_text(
            response->error_message, "Authentication failed: Invalid username or password"));
        cr_assert_geq(memory_broker_now_ms(&server) - start, 100);
        cr_assert_null(client_receive(client, API_METADATA, 12));
    }
    memory_broker_close(&server);
}

/* After version 0 of SaslHandshake, the messages have no Kafka header. */
TEST(login, takes_bare_messages)
{
    struct memory_broker server;
    struct bytes frame;
    memory_broker_open(&server, options);
    struct client *client = client_connect(&server);
    cr_assert_eq(client_shake(client, 0, "PLAIN"), 0);
    client_send_raw(client, "\0alice\0secret", 13);
    memory_broker_turn(&server);
    cr_assert(memory_socket_frame(&client->socket, &frame));
    cr_assert_eq(frame.len, 0);
    cr_assert_not_null(ask_metadata(client));
    client = client_connect(&server);
    cr_assert_eq(client_shake(client, 0, "PLAIN"), 0);
    client_send_raw(client, "\0alice\0wrong", 12);
    memory_broker_run(&server, 200);
    cr_assert_null(client->connection);
    cr_assert_not(memory_socket_frame(&client->socket, &frame));
    memory_broker_close(&server);
}

TEST(login, has_limits)
{
    struct memory_broker server;
    memory_broker_open(&server, options);
    struct client *client = client_connect(&server);
    struct api_versions_request nameless;
    codec_defaults(&api_versions_request_message, &nameless);
    for (int i = 0; i < LOGIN_REQUESTS_MAX; i++) {
        const struct api_versions_response *response =
            client_call(client, API_API_VERSIONS, 3, &nameless);
        cr_assert_eq(response->error_code, KAFKA_ERROR_INVALID_REQUEST);
    }
    cr_assert_eq(client_shake(client, 1, "PLAIN"), -1);

    client = client_connect(&server); /* the size of a frame */
    uint8_t size[4];
    be_put32(size, LOGIN_FRAME_MAX + 1);
    memory_socket_send(&client->socket, size, sizeof(size));
    memory_broker_turn(&server);
    cr_assert_null(client->connection);

    client = client_connect(&server); /* the time */
    cr_assert_eq(client_shake(client, 1, "PLAIN"), 0);
    memory_broker_run(&server, 2000);
    cr_assert_not_null(client->connection);
    memory_broker_run(&server, 2000);
    cr_assert_null(client->connection);

    client = client_connect(&server); /* no limit applies after the login */
    log_in(client);
    memory_broker_run(&server, 4000);
    be_put32(size, LOGIN_FRAME_MAX + 1);
    memory_socket_send(&client->socket, size, sizeof(size));
    memory_broker_turn(&server);
    cr_assert_not_null(client->connection);
    memory_broker_close(&server);
}

TEST(login, expires_and_is_renewed)
{
    struct memory_broker server;
    memory_broker_open(&server, options);
    struct client *client = client_connect(&server), *late = client_connect(&server);
    log_in(client);
    log_in(late);
    memory_broker_run(&server, 4000);
    log_in(client);
    memory_broker_run(&server, 4000);
    cr_assert_not_null(ask_metadata(client));
    cr_assert_null(ask_metadata(late));
    cr_assert_eq(client_shake(client, 1, "PLAIN"), 0); /* another user cannot take over */
    cr_assert_eq(client_authenticate(client, TOKEN("\0bob\0b"))->error_code,
        KAFKA_ERROR_SASL_AUTHENTICATION_FAILED);
    cr_assert_null(ask_metadata(client));
    memory_broker_close(&server);
}

TEST(login, is_renewed_at_most_once_a_second)
{
    struct memory_broker server;
    memory_broker_open(&server, options);
    struct client *client = client_connect(&server);
    log_in(client);
    log_in(client);
    memory_broker_run(&server, 900);
    cr_assert_eq(client_shake(client, 1, "PLAIN"), KAFKA_ERROR_ILLEGAL_SASL_STATE);
    cr_assert_not_null(ask_metadata(client));
    memory_broker_run(&server, 200);
    log_in(client);
    memory_broker_run(&server, 6000); /* an expired login can only be renewed */
    cr_assert_null(client_authenticate(client, TOKEN("\0alice\0secret")));
    memory_broker_close(&server);
}
