/* test_delegation_tokens.c - delegation tokens in virtual time: requests, logins, expiry. */
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "broker/authentication/delegation_tokens.h"
#include "broker/request/connection_state.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "protocol/text/base64.h"
#include "storage/storage.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#define LISTENER "listener.name.sasl_plaintext."
#define MODULE   "org.apache.kafka.common.security.plain.PlainLoginModule required "
#define SECRET   "delegation.token.secret.key="

enum { MINUTE_MS = 60000, RENEWAL_MS = 10 * MINUTE_MS, LIFE_MAX_MS = 30 * MINUTE_MS };

static const char *const options[] = {
    "listeners=SASL_PLAINTEXT://127.0.0.1:9092",
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
    LISTENER "plain.sasl.jaas.config=" MODULE "user_ada=\"a\" user_bob=\"b\" user_eve=\"e\";",
    "delegation.token.expiry.time.ms=600000",
    "delegation.token.max.lifetime.ms=1800000",
    "delegation.token.expiry.check.interval.ms=60000",
    "connections.max.idle.ms=-1",
    SECRET "key",
    NULL,
};

static int audit_lines; /* since count_audit_line has become the function of the log */

/* ---- logging in ---- */

static struct client *log_in(struct memory_broker *server, const char *name)
{
    struct client *client = client_connect(server);
    struct out token = { 0 };
    cr_assert_eq(client_shake(client, 1, "PLAIN"), 0);
    out_printf(&token, "%c%s%c%c", 0, name, 0, name[0]); /* the password is the first letter */
    cr_assert_eq(client_authenticate(client, bytes_of(token.data, token.len))->error_code, 0);
    out_done(&token);
    return client;
}

struct made_token {
    char id[UUID_TEXT_LEN + 1];
    uint8_t hmac[DELEGATION_TOKEN_HMAC_SIZE];
    int64_t issued_ms, expires_ms, longest_ms;
};

/* Append the client's proof to its last message. `messages`: the texts that the proof signs. */
static void prove(
    const struct made_token *token, const char *messages, struct bytes salt, struct out *to)
{
    struct out password = { 0 };
    uint8_t salted[32], key[32], stored[32], signature[32];
    base64_write(&password, bytes_of(token->hmac, sizeof(token->hmac)));
    out_bytes(&password, "", 1);
    scram_salt_password(SASL_SCRAM_SHA_256, (char *)password.data, salt, 4096, salted);
    HMAC(EVP_sha256(), salted, 32, (const uint8_t *)"Client Key", 10, key, NULL);
    EVP_Digest(key, 32, stored, NULL, EVP_sha256(), NULL);
    HMAC(EVP_sha256(), stored, 32, (const uint8_t *)messages, strlen(messages), signature, NULL);
    for (size_t i = 0; i < sizeof(key); i++)
        key[i] ^= signature[i];
    out_text(to, ",p=");
    base64_write(to, bytes_of(key, sizeof(key)));
    out_done(&password);
}

/* Log in with a token. Returns the lifetime of the session, or -1 if the broker refuses it. */
static int64_t log_in_by_token(struct client *client, const struct made_token *token)
{
    char first[200], server[200], messages[600];
    uint8_t salt[64];
    size_t salt_len;
    cr_assert_eq(client_shake(client, 1, "SCRAM-SHA-256"), 0);
    (void)snprintf(first, sizeof(first), "n,,n=%s,r=abc,tokenauth=true", token->id);
    struct sasl_authenticate_response *response = client_authenticate(client, bytes_text(first));
    if (response->error_code)
        return -1;
    (void)snprintf(server, sizeof(server), "%.*s", (int)response->auth_bytes.len,
        (const char *)response->auth_bytes.data);
    char *salt_text = strstr(server, ",s=") + 3, *end = strstr(server, ",i=4096");
    cr_assert_eq(base64_read(bytes_of(salt_text, (size_t)(end - salt_text)), salt, &salt_len), 0);
    struct out last = { 0 };
    out_printf(&last, "c=biws,%.*s", (int)(salt_text - 3 - server), server);
    (void)snprintf(messages, sizeof(messages), "%s,%s,%.*s", first + 3, server, (int)last.len,
        (const char *)last.data);
    prove(token, messages, bytes_of(salt, salt_len), &last);
    response = client_authenticate(client, bytes_of(last.data, last.len));
    out_done(&last);
    return response->error_code ? -1 : response->session_lifetime_ms;
}

/* ---- requests ---- */

/* Create a token that bob may renew. Its owner is the client, or a principal of this type with
 * the name "bob". Returns the error code. */
static int16_t create_for(
    struct client *client, const char *type, int64_t life_ms, struct made_token *token)
{
    struct create_delegation_token_request_creatable_renewers bob = { bytes_text("User"),
        bytes_text("bob") };
    struct create_delegation_token_request request;
    codec_defaults(&create_delegation_token_request_message, &request);
    request.renewers = &bob;
    request.renewers_count = 1;
    request.max_lifetime_ms = life_ms;
    request.owner_principal_type = bytes_text_or_null(type);
    request.owner_principal_name = bytes_text_or_null(type ? "bob" : NULL);
    struct create_delegation_token_response *response =
        client_call(client, API_CREATE_DELEGATION_TOKEN, 3, &request);
    *token = (struct made_token){ .issued_ms = response->issue_timestamp_ms,
        .expires_ms = response->expiry_timestamp_ms,
        .longest_ms = response->max_timestamp_ms };
    if (response->error_code)
        return response->error_code;
    cr_assert_eq(response->token_id.len, UUID_TEXT_LEN);
    cr_assert_eq(response->hmac.len, sizeof(token->hmac));
    memcpy(token->id, response->token_id.data, UUID_TEXT_LEN);
    memcpy(token->hmac, response->hmac.data, sizeof(token->hmac));
    return 0;
}

static int16_t create(struct client *client, int64_t life_ms, struct made_token *token)
{
    return create_for(client, NULL, life_ms, token);
}

static int16_t renew(
    struct client *client, const struct made_token *token, int64_t ms, int64_t *ret_expires_ms)
{
    struct renew_delegation_token_request request;
    codec_defaults(&renew_delegation_token_request_message, &request);
    request.hmac = bytes_of(token->hmac, sizeof(token->hmac));
    request.renew_period_ms = ms;
    struct renew_delegation_token_response *response =
        client_call(client, API_RENEW_DELEGATION_TOKEN, 2, &request);
    *ret_expires_ms = response->expiry_timestamp_ms;
    return response->error_code;
}

static int16_t expire(struct client *client, const struct made_token *token, int64_t ms)
{
    struct expire_delegation_token_request request;
    codec_defaults(&expire_delegation_token_request_message, &request);
    request.hmac = bytes_of(token->hmac, sizeof(token->hmac));
    request.expiry_time_period_ms = ms;
    struct expire_delegation_token_response *response =
        client_call(client, API_EXPIRE_DELEGATION_TOKEN, 2, &request);
    return response->error_code;
}

/* Return the number of tokens that a client sees, or minus the error code. */
static int count(struct client *client)
{
    struct describe_delegation_token_request request;
    codec_defaults(&describe_delegation_token_request_message, &request);
    request.owners = NULL;
    request.owners_count = -1;
    struct describe_delegation_token_response *response =
        client_call(client, API_DESCRIBE_DELEGATION_TOKEN, 3, &request);
    return response->error_code ? -response->error_code : response->tokens_count;
}

static size_t stored(const struct memory_broker *server)
{
    return store_size(server->broker->storage, STORE_DELEGATION_TOKEN).entries;
}

/* ---- tests ---- */

static void count_audit_line(void *context, enum log_level level, const char *line)
{
    static const char start[] = "audit: ";
    (void)context;
    audit_lines += strncmp(line, start, strlen(start)) == 0;
}

TEST(delegation_tokens, each_change_is_logged_once)
{
    struct memory_broker server;
    struct made_token token;
    int64_t expires_ms;
    memory_broker_open(&server, options);
    struct client *ada = log_in(&server, "ada");
    server.sim.platform.log = count_audit_line;
    cr_assert_eq(create(ada, -1, &token), 0);
    cr_assert_eq(audit_lines, 1);
    cr_assert_eq(renew(ada, &token, -1, &expires_ms), 0);
    cr_assert_eq(audit_lines, 2);
    cr_assert_eq(expire(ada, &token, -1), 0);
    cr_assert_eq(audit_lines, 3);
    memory_broker_close(&server);
}

TEST(delegation_tokens, are_renewed_until_their_longest_time)
{
    struct memory_broker server;
    struct made_token token;
    int64_t expires_ms;
    memory_broker_open(&server, options);
    struct client *ada = log_in(&server, "ada"), *bob = log_in(&server, "bob");
    cr_assert_eq(create(ada, -1, &token), 0);
    cr_assert_eq(token.expires_ms, token.issued_ms + RENEWAL_MS);
    cr_assert_eq(token.longest_ms, token.issued_ms + LIFE_MAX_MS);
    for (int i = 0; i < 5; i++) {
        memory_broker_run(&server, 5 * MINUTE_MS);
        cr_assert_eq(renew(bob, &token, INT64_MAX, &expires_ms), 0);
        cr_assert_geq(expires_ms, token.issued_ms + i * 5 * MINUTE_MS);
        cr_assert_leq(expires_ms, token.longest_ms);
    }
    cr_assert_eq(expires_ms, token.longest_ms);
    cr_assert_eq(renew(log_in(&server, "eve"), &token, -1, &expires_ms),
        KAFKA_ERROR_DELEGATION_TOKEN_OWNER_MISMATCH);
    memory_broker_run(&server, 5 * MINUTE_MS + 1);
    cr_assert_eq(renew(bob, &token, -1, &expires_ms), KAFKA_ERROR_DELEGATION_TOKEN_EXPIRED);
    memory_broker_run(&server, 2 * MINUTE_MS);
    cr_assert_eq(renew(bob, &token, -1, &expires_ms), KAFKA_ERROR_DELEGATION_TOKEN_NOT_FOUND);
    cr_assert_eq(stored(&server), 0);
    memory_broker_close(&server);
}

TEST(delegation_tokens, stay_for_the_whole_interval_between_removals)
{
    enum { HOUR_MS = 60 * MINUTE_MS };
    struct memory_broker server;
    struct made_token token;
    const char *seldom[ARRAY_COUNT(options) + 1] = { 0 };
    memcpy(seldom, options, sizeof(options));
    seldom[ARRAY_COUNT(options) - 1] = "delegation.token.expiry.check.interval.ms=172800000";
    memory_broker_open(&server, seldom);
    cr_assert_eq(create(log_in(&server, "ada"), -1, &token), 0);
    memory_broker_run(&server, 47 * HOUR_MS);
    cr_assert_eq(stored(&server), 1);
    memory_broker_run(&server, 2 * HOUR_MS);
    cr_assert_eq(stored(&server), 0);
    memory_broker_close(&server);
}

TEST(delegation_tokens, log_in_their_owner_until_they_expire)
{
    struct memory_broker server;
    struct made_token token, other;
    memory_broker_open(&server, options);
    struct client *ada = log_in(&server, "ada"), *client = client_connect(&server);
    cr_assert_eq(create(ada, 2 * MINUTE_MS, &token), 0);
    int64_t session_ms = log_in_by_token(client, &token);
    cr_assert(session_ms > MINUTE_MS && session_ms <= 2 * MINUTE_MS);
    cr_assert_str_eq(connection_principal(client->connection), "ada");
    cr_assert_eq(create(client, -1, &other), KAFKA_ERROR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    cr_assert_eq(count(client), -KAFKA_ERROR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    memory_broker_run(&server, MINUTE_MS);
    cr_assert_eq(count(client), -KAFKA_ERROR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    memory_broker_run(&server, MINUTE_MS);
    struct describe_delegation_token_request request;
    codec_defaults(&describe_delegation_token_request_message, &request);
    cr_assert_null(client_call(client, API_DESCRIBE_DELEGATION_TOKEN, 3, &request));
    cr_assert_eq(log_in_by_token(client_connect(&server), &token), -1);
    memory_broker_close(&server);
}

TEST(delegation_tokens, a_wrong_clock_neither_revives_nor_removes_them)
{
    struct memory_broker server;
    struct made_token token;
    memory_broker_open(&server, options);
    cr_assert_eq(create(log_in(&server, "ada"), -1, &token), 0);
    sim_jump(&server.sim, INT64_C(1000000) * MINUTE_MS);
    memory_broker_run(&server, 5 * MINUTE_MS);
    cr_assert_eq(log_in_by_token(client_connect(&server), &token), -1);
    sim_calm_clock(&server.sim);
    cr_assert_gt(log_in_by_token(client_connect(&server), &token), 0);
    sim_suspend(&server.sim, 6 * MINUTE_MS);
    sim_jump(&server.sim, -sim_true_ms(&server.sim));
    cr_assert_eq(log_in_by_token(client_connect(&server), &token), -1);
    memory_broker_close(&server);
}

TEST(delegation_tokens, refuse_wrong_logins)
{
    struct memory_broker server;
    struct made_token token, wrong;
    memory_broker_open(&server, options);
    struct client *ada = log_in(&server, "ada");
    cr_assert_eq(create(ada, -1, &token), 0);
    wrong = token;
    wrong.hmac[DELEGATION_TOKEN_HMAC_SIZE - 1] ^= 1;
    cr_assert_eq(log_in_by_token(client_connect(&server), &wrong), -1);
    cr_assert_eq(expire(ada, &wrong, -1), KAFKA_ERROR_DELEGATION_TOKEN_NOT_FOUND);
    wrong = token;
    wrong.id[3] ^= 1;
    cr_assert_eq(log_in_by_token(client_connect(&server), &wrong), -1);
    cr_assert_gt(log_in_by_token(client_connect(&server), &token), 0);
    cr_assert_eq(expire(ada, &token, -1), 0);
    cr_assert_eq(log_in_by_token(client_connect(&server), &token), -1);
    memory_broker_close(&server);
}

/* Only users can log in: "Group:bob" is not the user bob. */
TEST(delegation_tokens, log_in_users_only)
{
    struct memory_broker server;
    struct made_token token;
    memory_broker_open(&server, options);
    struct client *ada = log_in(&server, "ada"), *client = client_connect(&server);
    cr_assert_eq(create_for(ada, "User", -1, &token), 0);
    cr_assert_gt(log_in_by_token(client, &token), 0);
    cr_assert_str_eq(connection_principal(client->connection), "bob");
    cr_assert_eq(create_for(ada, "Group", -1, &token), 0);
    cr_assert_eq(log_in_by_token(client_connect(&server), &token), -1);
    memory_broker_close(&server);
}

/* Return the options with another secret key; NULL: with none. */
static const char *const *options_with(const char *secret, const char **to)
{
    size_t count = 0;
    for (size_t i = 0; options[i]; i++)
        if (strncmp(options[i], SECRET, strlen(SECRET)) != 0)
            to[count++] = options[i];
    to[count++] = secret;
    to[count] = NULL;
    return to;
}

TEST(delegation_tokens, survive_a_power_cut_but_not_another_key)
{
    struct memory_broker server;
    struct made_token token, other;
    const char *changed[ARRAY_COUNT(options) + 1];
    memory_broker_open(&server, options);
    cr_assert_eq(create(log_in(&server, "ada"), -1, &token), 0);
    memory_broker_crash(&server, true);

    memory_broker_start(&server, options_with(SECRET "another", changed));
    cr_assert_eq(count(log_in(&server, "ada")), 0);
    cr_assert_eq(log_in_by_token(client_connect(&server), &token), -1);
    memory_broker_crash(&server, true);

    memory_broker_start(&server, options_with(NULL, changed));
    cr_assert_eq(
        create(log_in(&server, "ada"), -1, &other), KAFKA_ERROR_DELEGATION_TOKEN_AUTH_DISABLED);
    cr_assert_eq(log_in_by_token(client_connect(&server), &token), -1);
    memory_broker_crash(&server, true);

    memory_broker_start(&server, options);
    cr_assert_eq(count(log_in(&server, "ada")), 1);
    cr_assert_gt(log_in_by_token(client_connect(&server), &token), 0);
    memory_broker_crash(&server, true);

    memory_broker_start(&server, options_with(NULL, changed)); /* it expires without a key, too */
    memory_broker_run(&server, RENEWAL_MS + 2 * MINUTE_MS);
    cr_assert_eq(stored(&server), 0);
    memory_broker_close(&server);
}

/* A client may leave while the keys of its token are derived, and while its write waits. */
TEST(delegation_tokens, creation_is_cancelled)
{
    struct memory_broker server;
    struct made_token token;
    memory_broker_open(&server, options);
    for (int turns = 0; turns < 20; turns++) {
        struct client *ada = log_in(&server, "ada"), *bob = log_in(&server, "bob");
        struct create_delegation_token_request request;
        codec_defaults(&create_delegation_token_request_message, &request);
        for (int i = 0; i < 3; i++) {
            (void)client_send(ada, API_CREATE_DELEGATION_TOKEN, 3, &request);
            (void)client_send(bob, API_CREATE_DELEGATION_TOKEN, 3, &request);
        }
        for (int i = 0; i < turns; i++)
            (void)memory_broker_step(&server);
        client_close(ada);
        cr_assert_eq(create(bob, -1, &token), 0);
        client_close(bob);
    }
    memory_broker_close(&server);
}

TEST(delegation_tokens, need_an_owner_with_a_type)
{
    struct memory_broker server;
    memory_broker_open(&server, options);
    struct client *ada = log_in(&server, "ada");
    struct create_delegation_token_request request;
    codec_defaults(&create_delegation_token_request_message, &request);
    request.owner_principal_type = bytes_of(NULL, 0);
    request.owner_principal_name = bytes_text("bob");
    struct create_delegation_token_response *response =
        client_call(ada, API_CREATE_DELEGATION_TOKEN, 3, &request);
    cr_assert_eq(response->error_code, KAFKA_ERROR_INVALID_PRINCIPAL_TYPE);
    cr_assert_eq(stored(&server), 0);
    memory_broker_close(&server);
}

/* The rules are checked for the whole name, and a login would use the part before the NUL. */
TEST(delegation_tokens, refuse_owners_with_a_nul)
{
    struct memory_broker server;
    memory_broker_open(&server, options);
    struct client *ada = log_in(&server, "ada");
    struct create_delegation_token_request request;
    codec_defaults(&create_delegation_token_request_message, &request);
    request.owner_principal_type = bytes_text("User");
    request.owner_principal_name = bytes_of("bob\0x", 5);
    struct create_delegation_token_response *response =
        client_call(ada, API_CREATE_DELEGATION_TOKEN, 3, &request);
    cr_assert_eq(response->error_code, KAFKA_ERROR_POLICY_VIOLATION);
    cr_assert_eq(stored(&server), 0);
    memory_broker_close(&server);
}

/* All tokens together may use a sixteenth of memory.limit. */
TEST(delegation_tokens, have_a_limit)
{
    enum { RENEWERS = 200, NAME = 4000, TRIES = 100 };
    struct memory_broker server;
    memory_broker_open(&server, options);
    struct client *ada = log_in(&server, "ada");
    char *name = client_alloc(ada, NAME);
    memset(name, 'x', NAME);
    struct create_delegation_token_request request;
    codec_defaults(&create_delegation_token_request_message, &request);
    request.renewers_count = RENEWERS;
    request.renewers = client_alloc(ada, RENEWERS * sizeof(*request.renewers));
    for (int i = 0; i < RENEWERS; i++) {
        request.renewers[i].principal_type = bytes_text("User");
        request.renewers[i].principal_name = bytes_of(name, NAME);
    }
    int made = 0;
    int16_t code = 0;
    for (; made < TRIES && !code; made += !code) {
        struct create_delegation_token_response *response =
            client_call(ada, API_CREATE_DELEGATION_TOKEN, 3, &request);
        code = response->error_code;
    }
    cr_assert_eq(code, KAFKA_ERROR_POLICY_VIOLATION);
    int64_t used = (int64_t)made * RENEWERS * NAME, max = server.config.memory_limit / 16;
    cr_assert(used <= max && used > max - 2 * RENEWERS * NAME, "%d tokens", made);
    memory_broker_close(&server);
}
