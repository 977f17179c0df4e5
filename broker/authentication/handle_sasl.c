/*
 * handle_sasl.c - SaslHandshake (versions 0 and 1) and SaslAuthenticate (0 to 2).
 *
 *     client  SaslHandshake      chooses a mechanism: an exchange begins
 *     client  SaslAuthenticate   one message of the mechanism (scram.h, plain.h), until it succeeds
 *
 * After version 0 of SaslHandshake, the client sends the messages as frames without a Kafka header,
 * and gets such frames (login.h). The first failure ends the login: it is answered after
 * connection.failed.authentication.delay.ms, and then the connection closes. The answer is the same
 * for an unknown user and a wrong password.
 *
 * With connections.max.reauth.ms, a client logs in again on the same connection, as the same user.
 * login.h has the order of the requests.
 *
 * A token of OAUTHBEARER is verified on the thread pool. If it is refused, the client gets the
 * reason as JSON without an error, and the login fails with the client's next message. The login
 * ends when the token expires.
 *
 * With the extension tokenauth=true, SCRAM logs in the owner of a delegation token. The login ends
 * when the token expires.
 *
 * On a listener without SASL both requests are answered with ILLEGAL_SASL_STATE. Without a response
 * the client would retry until its timeout.
 */
#include <errno.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdio.h>

#include "broker/authentication/credentials.h"
#include "broker/authentication/delegation_tokens.h"
#include "broker/authentication/oauthbearer.h"
#include "broker/authentication/plain.h"
#include "broker/authentication/token_verifier.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/client_log.h"
#include "broker/request/connection_state.h"
#include "broker/request/response.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

enum {
    MECHANISM_SHOWN_MAX = 40, /* logged characters of a mechanism's name */
    NONCE_SIZE = 16,          /* random bytes of the server's nonce */
};

struct sasl_exchange {
    enum sasl_mechanism mechanism;
    struct scram_exchange scram;
    bool challenged; /* the server has sent its first message of SCRAM */
};

static void exchange_free(struct sasl_exchange *exchange)
{
    scram_done(&exchange->scram);
    mem_free(exchange);
}

/* ---- SaslHandshake ---- */

static int shown_length(struct bytes mechanism)
{
    return mechanism.len < MECHANISM_SHOWN_MAX ? (int)mechanism.len : MECHANISM_SHOWN_MAX;
}

static void handshake_without_sasl(struct request *request)
{
    const struct sasl_handshake_request *body = request->body;
    struct sasl_handshake_response *response = request->response;
    broker_log_client(request->broker,
        "%s: the client wants to log in (SASL %.*s), but this listener has no authentication; set "
        "security.protocol=PLAINTEXT in the client",
        request->connection->peer, shown_length(body->mechanism),
        (const char *)body->mechanism.data);
    response->error_code = KAFKA_ERROR_ILLEGAL_SASL_STATE;
    request_finish(request);
}

/* List the listener's mechanisms in the response. Returns whether `wanted` is among them. */
static bool handshake_choose(
    struct request *request, struct bytes wanted, enum sasl_mechanism *ret_mechanism)
{
    const struct listener_config *listener = request->connection->endpoint->listener;
    struct sasl_handshake_response *response = request->response;
    bool found = false;
    for (int mechanism = 0; mechanism < SASL_MECHANISMS; mechanism++) {
        const char *name = sasl_mechanism_name((enum sasl_mechanism)mechanism);
        if (!listener->logins[mechanism].enabled)
            continue;
        response->mechanisms[response->mechanisms_count++] = bytes_text(name);
        if (bytes_equal_text(wanted, name)) {
            *ret_mechanism = (enum sasl_mechanism)mechanism;
            found = true;
        }
    }
    return found;
}

void handle_sasl_handshake(struct request *request)
{
    const struct sasl_handshake_request *body = request->body;
    struct sasl_handshake_response *response = request->response;
    struct login *login = &request->connection->login;
    enum sasl_mechanism mechanism;
    if (!login->required) {
        handshake_without_sasl(request);
        return;
    }
    if (login->exchange) {
        login_fail_order(request, &response->error_code);
        return;
    }
    if (login->done && !login_begin_renewal(request->connection)) {
        response->error_code = KAFKA_ERROR_ILLEGAL_SASL_STATE;
        request_finish(request);
        return;
    }
    response->mechanisms = request_alloc(request, SASL_MECHANISMS * sizeof(struct bytes));
    if (!response->mechanisms)
        return;
    if (!handshake_choose(request, body->mechanism, &mechanism)) {
        broker_log_client(request->broker,
            "%s: the login failed: SASL %.*s is not in sasl.enabled.mechanisms; closed",
            request->connection->peer, shown_length(body->mechanism),
            (const char *)body->mechanism.data);
        response->error_code = KAFKA_ERROR_UNSUPPORTED_SASL_MECHANISM;
        login_fail(request);
        return;
    }
    login->exchange = mem_zalloc(1, sizeof(*login->exchange));
    login->exchange->mechanism = login->exchange->scram.mechanism = mechanism;
    login->exchange_free = exchange_free;
    login->bare = request->version == 0;
    login->switches = login->done && login->mechanism != mechanism;
    login->mechanism = (uint8_t)mechanism;
    request_finish(request);
}

/* ---- SaslAuthenticate ---- */

/* Report the failed login after a delay, and then close the connection. */
static void authenticate_fail(struct request *request, int16_t code, const char *text)
{
    struct sasl_authenticate_response *response = request->response;
    response->error_code = code;
    response->error_message = response_text(request, "%s", text);
    response->auth_bytes = bytes_of("", 0);
    login_fail(request);
}

/* Log why the login is refused, and then call authenticate_fail. */
static void authenticate_refuse(struct request *request, int16_t code, const char *text)
{
    broker_log_client(
        request->broker, "%s: the login failed: %s; closed", request->connection->peer, text);
    authenticate_fail(request, code, text);
}

/* Refuse a message that is malformed, or a wrong proof of a password. */
static void authenticate_refuse_message(struct request *request, enum sasl_mechanism mechanism)
{
    char text[160];
    (void)snprintf(text, sizeof(text),
        "Authentication failed during authentication due to invalid credentials with SASL "
        "mechanism %s",
        sasl_mechanism_name(mechanism));
    authenticate_refuse(request, KAFKA_ERROR_SASL_AUTHENTICATION_FAILED, text);
}

/* Complete the login. `left_ms`: remaining validity of the user's token; INT64_MAX: no token. */
static void authenticate_accept(struct request *request, const char *name, int64_t left_ms)
{
    struct sasl_authenticate_response *response = request->response;
    struct connection *connection = request->connection;
    enum sasl_mechanism mechanism = connection->login.exchange->mechanism;
    int64_t session_ms = connection->endpoint->listener->logins[mechanism].session_ms;
    if (left_ms != INT64_MAX && (session_ms == 0 || left_ms < session_ms))
        session_ms = left_ms > 0 ? left_ms : 1; /* clock skew; 0 would mean no limit */
    if (connection->login.done && strcmp(connection_principal(connection), name) != 0) {
        authenticate_refuse(request, KAFKA_ERROR_SASL_AUTHENTICATION_FAILED,
            "Authentication failed: the user cannot change when a client logs in again");
        return;
    }
    const struct scram_exchange *scram = &connection->login.exchange->scram;
    broker_log_login(request->broker, "%s: logged in as User:%s (%s%s%s)", connection->peer, name,
        sasl_mechanism_name(mechanism), scram->by_token ? ", token " : "",
        scram->by_token ? scram->name : "");
    response->session_lifetime_ms = session_ms;
    connection->login.by_token = scram->by_token;
    login_succeed(connection, name, session_ms);
    request_finish(request);
}

/* Overwrite the token in the receive buffer, because it contains a password. */
static void authenticate_erase(struct request *request, struct bytes token)
{
    if (token.len)
        OPENSSL_cleanse(request->frame->data + (token.data - request->frame->data), token.len);
}

static void authenticate_plain(struct request *request, struct bytes token)
{
    const struct listener_config *listener = request->connection->endpoint->listener;
    const struct sasl_user *user = plain_verify(&listener->logins[SASL_PLAIN], token);
    authenticate_erase(request, token);
    if (user)
        authenticate_accept(request, user->name, INT64_MAX);
    else
        authenticate_refuse(request, KAFKA_ERROR_SASL_AUTHENTICATION_FAILED,
            "Authentication failed: Invalid username or password");
}

/* Find the credential of the user or the delegation token that the client names. */
static bool scram_find_credential(const struct request *request,
    const struct sasl_exchange *exchange, struct scram_credential *ret)
{
    const struct broker *broker = request->broker;
    const char *name = exchange->scram.name;
    struct delegation_token token;
    if (exchange->scram.by_token)
        return delegation_tokens_find_valid(broker->delegation_tokens, name, &token) &&
               delegation_tokens_credential(&token, exchange->mechanism, ret);
    return credentials_find(
        broker, request->connection->endpoint->listener, exchange->mechanism, name, ret);
}

/* Answer the client's first message of SCRAM. */
static int scram_begin(
    struct request *request, struct sasl_exchange *exchange, struct bytes token, struct out *answer)
{
    struct scram_credential credential;
    uint8_t random[NONCE_SIZE];
    char nonce[2 * NONCE_SIZE + 1];
    if (scram_read_first(&exchange->scram, token))
        return -EBADMSG;
    bool known = scram_find_credential(request, exchange, &credential);
    if (exchange->scram.by_token && !known) /* random token ids need no hiding */
        return -EACCES;
    CHECK(RAND_bytes(random, sizeof(random)) == 1);
    for (size_t i = 0; i < NONCE_SIZE; i++)
        (void)snprintf(nonce + 2 * i, 3, "%02x", random[i]);
    scram_challenge(&exchange->scram, &credential, known, nonce, answer);
    OPENSSL_cleanse(&credential, sizeof(credential));
    exchange->challenged = true;
    return 0;
}

/* Log a client in after it has proved that it has the password, or the HMAC of a delegation token.
 * With a token, the principal is the owner of the token, and the login ends when it expires. */
static void scram_accept(struct request *request, const struct scram_exchange *scram)
{
    const struct broker *broker = request->broker;
    struct delegation_token token;
    if (!scram->by_token) {
        authenticate_accept(request, scram->name, INT64_MAX);
        return;
    }
    if (!delegation_tokens_find_valid(broker->delegation_tokens, scram->name, &token)) {
        authenticate_refuse_message(request, scram->mechanism); /* token was removed meanwhile */
        return;
    }
    const char *owner = response_strdup(request, token.owner.name);
    if (owner)
        authenticate_accept(
            request, owner, token.expires_ms - clock_wall_ms(broker->platform->clock));
}

static void authenticate_scram(
    struct request *request, struct sasl_exchange *exchange, struct bytes token)
{
    struct sasl_authenticate_response *response = request->response;
    struct out answer = { 0 };
    bool last = exchange->challenged;
    int status = last ? scram_verify(&exchange->scram, token, &answer)
                      : scram_begin(request, exchange, token, &answer);
    if (status) {
        out_done(&answer);
        authenticate_refuse_message(request, exchange->mechanism);
        return;
    }
    response->auth_bytes = response_text(request, "%.*s", (int)answer.len, (char *)answer.data);
    out_done(&answer);
    if (last)
        scram_accept(request, &exchange->scram);
    else
        request_finish(request);
}

struct token_login {
    struct token_check *check;
    struct bytes authorization_id;
};

static void token_login_cancel(struct request *request)
{
    struct token_login *login = request->state;
    token_check_cancel(login->check);
}

static void token_verified(void *context, const struct jwt *jwt, const char *why)
{
    struct request *request = context;
    struct connection *connection = request->connection;
    const struct token_login *login = request->state;
    struct sasl_authenticate_response *response = request->response;
    connection->login.verifying = false;
    request->cancel = NULL;
    if (!jwt) {
        broker_log_client(request->broker, "%s: the login failed: %s", connection->peer, why);
        connection->login.refused = true;
        response->auth_bytes = bytes_text(OAUTHBEARER_REFUSAL);
        request_finish(request);
    } else if (login->authorization_id.data &&
               !bytes_equal_text(login->authorization_id, jwt->subject)) {
        authenticate_refuse(request, KAFKA_ERROR_SASL_AUTHENTICATION_FAILED,
            "Authentication failed: Client requested an authorization id that is different from "
            "the token's principal name");
    } else {
        authenticate_accept(request, jwt->subject,
            jwt->expires_ms - clock_wall_ms(request->broker->platform->clock));
    }
}

static void authenticate_token(struct request *request, struct bytes token)
{
    struct connection *connection = request->connection;
    struct oauthbearer_message message;
    if (connection->login.refused) {
        authenticate_fail(request, KAFKA_ERROR_SASL_AUTHENTICATION_FAILED, OAUTHBEARER_REFUSAL);
        return;
    }
    if (oauthbearer_read(token, &message)) {
        authenticate_erase(request, token);
        authenticate_refuse_message(request, SASL_OAUTHBEARER);
        return;
    }
    struct token_login *login = request_alloc(request, sizeof(*login));
    if (!login)
        return;
    login->authorization_id = message.authorization_id;
    request->state = login;
    request->cancel = token_login_cancel;
    connection->login.verifying = true;
    login->check = token_verify(request->broker->tokens, connection->endpoint->listener,
        request->frame, message.token, token_verified, request);
}

void handle_sasl_authenticate(struct request *request)
{
    const struct sasl_authenticate_request *body = request->body;
    struct sasl_authenticate_response *response = request->response;
    struct login *login = &request->connection->login;
    response->auth_bytes = bytes_of("", 0);
    if (login->exchange && login->exchange->mechanism == SASL_PLAIN) {
        authenticate_plain(request, body->auth_bytes);
    } else if (login->exchange && login->exchange->mechanism == SASL_OAUTHBEARER) {
        authenticate_token(request, body->auth_bytes);
    } else if (login->exchange) {
        authenticate_scram(request, login->exchange, body->auth_bytes);
    } else {
        response->error_code = KAFKA_ERROR_ILLEGAL_SASL_STATE;
        response->error_message =
            bytes_text(login->required ? "the client has logged in already"
                                       : "this listener has no authentication");
        request_finish(request);
    }
}
