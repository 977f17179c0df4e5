/*
 * handle_delegation_tokens.c - CreateDelegationToken (versions 1 to 3), RenewDelegationToken and
 * ExpireDelegationToken (1 and 2), DescribeDelegationToken (1 to 3).
 *
 *   create    a client for itself; for others with CREATE_TOKENS on the user
 *   renew     the owner and the renewers
 *   expire    the same
 *   describe  the same and the requester; others with DESCRIBE on the token or DESCRIBE_TOKENS on
 *             its owner
 *
 * All are refused on connections that have no principal, and on those that have logged in with a
 * token: otherwise a stolen token could create new ones.
 *
 * One write batch makes each change, and the response waits until it is durable. If the write-ahead
 * log is full, the request waits for space (request_park) and then starts again.
 */
#include <errno.h>

#include "broker/authentication/credentials.h"
#include "broker/authentication/delegation_tokens.h"
#include "broker/authentication/token_keys.h"
#include "broker/persistence/commit.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/client_log.h"
#include "broker/request/connection_state.h"
#include "broker/request/response.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

#define USER_TYPE "User"

enum { NO_TIME = -1 };

static bool requests_are_allowed(const struct request *request)
{
    const struct connection *connection = request->connection;
    if (connection->login.required)
        return !connection->login.by_token;
    /* With TLS a client has a principal if it shows a certificate. */
    return strcmp(connection_principal(connection), CONNECTION_ANONYMOUS) != 0;
}

static struct token_principal client_of(const struct request *request)
{
    const char *name = connection_principal(request->connection);
    return (struct token_principal){ bytes_text(USER_TYPE), bytes_text(name) };
}

/* Return whether the client may perform an operation on a user. */
static bool may_on_user(const struct request *request, int32_t operation,
    struct token_principal user,
    bool (*may)(const struct request *, int32_t, enum access_type, struct bytes))
{
    struct out name = { 0 };
    out_bytes(&name, user.type.data, user.type.len);
    out_text(&name, ":");
    out_bytes(&name, user.name.data, user.name.len);
    bool allowed = may(request, operation, ACCESS_USER, bytes_of(name.data, name.len));
    out_done(&name);
    return allowed;
}

/* ---- changes ---- */

/* The change that a request makes to a token. */
struct token_change {
    struct uuid id;
    struct delegation_token token; /* for CreateDelegationToken */
    struct token_derivation *derivation;
    /* for RenewDelegationToken and ExpireDelegationToken */
    struct bytes hmac;
    int64_t period_ms;
    int16_t *ret_code;
    int64_t *ret_expires_ms;
};

static void change_cancel(struct request *request)
{
    struct token_change *change = request->state;
    token_derivation_cancel(change->derivation);
}

static struct token_change *change_begin(struct request *request)
{
    request->state = request_alloc(request, sizeof(struct token_change));
    request->cancel = change_cancel;
    return request->state;
}

/* Log a change of a token. Its id is not a secret. */
static void change_log(const struct request *request, const char *id, bool removed)
{
    const struct token_change *change = request->state;
    bool created = request->api->key == API_CREATE_DELEGATION_TOKEN;
    const char *what = created ? "created" : removed ? "removed" : "changed the expiry of";
    struct out line = { 0 };
    if (!audit_has_room(request->broker, CLIENT_LOG_CHANGE))
        return;
    audit_begin(&line, request);
    out_printf(&line, "%s the delegation token %s", what, id);
    if (created) {
        out_text(&line, " of ");
        audit_quote(&line, change->token.owner.name);
    }
    audit_end(request->broker, CLIENT_LOG_CHANGE, &line);
}

/* Write the token, or remove it if `token` is NULL. The request is finished when the change is
 * durable. If the write-ahead log is full, `again` is called later. Returns 0 or a Kafka error
 * code. After an error, the caller must finish the request. */
static int16_t change_commit(struct request *request, const struct delegation_token *token,
    void (*again)(struct request *request))
{
    struct token_change *change = request->state;
    struct commit *commit = commit_create(request);
    struct out value = { 0 };
    char id[UUID_TEXT_LEN + 1];
    uuid_text(change->id, id);
    if (token)
        delegation_token_encode(&value, token);
    write_batch_put(&commit->writes, STORE_DELEGATION_TOKEN, bytes_text(id),
        token ? bytes_of(value.data, value.len) : bytes_of(NULL, 0));
    out_done(&value);
    int status = commit_run(commit);
    if (status == -EAGAIN) {
        request_park(request, again);
        return 0;
    }
    if (!status)
        change_log(request, id, !token);
    return request_error_of(status);
}

/* ---- CreateDelegationToken ---- */

static void create_refuse(struct request *request, int16_t code)
{
    struct create_delegation_token_response *response = request->response;
    int64_t time = code == KAFKA_ERROR_DELEGATION_TOKEN_AUTH_DISABLED ? 0 : NO_TIME; /* as Kafka */
    response->error_code = code;
    response->issue_timestamp_ms = time;
    response->expiry_timestamp_ms = time;
    response->max_timestamp_ms = time;
    response->token_id = response->hmac = bytes_of("", 0);
    request_finish(request);
}

static void create_attempt(struct request *request)
{
    struct token_change *change = request->state;
    size_t size = change->token.renewers.len + change->token.credentials.len +
                  change->token.owner.name.len + change->token.requester.name.len;
    int16_t code = KAFKA_ERROR_POLICY_VIOLATION;
    if (delegation_tokens_have_room(request->broker->delegation_tokens, size))
        code = change_commit(request, &change->token, create_attempt);
    if (code)
        create_refuse(request, code);
}

/* Fill the response, and write the token with the credentials that were derived for it. */
static void create_derived(void *context, const struct user_credentials *credentials)
{
    struct request *request = context;
    struct create_delegation_token_response *response = request->response;
    const struct create_delegation_token_request *body = request->body;
    const struct broker_config *config = request->broker->config;
    struct token_change *change = request->state;
    struct delegation_token *token = &change->token;
    struct out encoded = { 0 };
    change->derivation = NULL;
    credentials_encode(&encoded, credentials);
    char *copy = response_strdup(request, bytes_of(encoded.data, encoded.len));
    token->credentials = bytes_of(copy, encoded.len);
    out_done(&encoded);
    if (!copy)
        return;
    delegation_token_begin(token, clock_wall_ms(request->broker->platform->clock),
        body->max_lifetime_ms, config->token_life_max_ms, config->token_renewal_ms);
    response->issue_timestamp_ms = token->issued_ms;
    response->expiry_timestamp_ms = token->expires_ms;
    response->max_timestamp_ms = token->longest_ms;
    create_attempt(request);
}

/* Make the id and the HMAC of the new token. */
static void create_start(struct request *request)
{
    struct create_delegation_token_response *response = request->response;
    struct broker *broker = request->broker;
    struct token_change *change = request->state;
    uint8_t *hmac = request_alloc(request, DELEGATION_TOKEN_HMAC_SIZE);
    char *id = request_alloc(request, UUID_TEXT_LEN + 1);
    if (!hmac || !id)
        return;
    change->id = uuid_random(broker->platform->random);
    change->token.secret = delegation_tokens_secret(broker->delegation_tokens);
    uuid_text(change->id, id);
    delegation_tokens_hmac(broker->delegation_tokens, change->id, hmac);
    response->token_id = bytes_text(id);
    response->hmac = bytes_of(hmac, DELEGATION_TOKEN_HMAC_SIZE);
    change->derivation = token_keys_derive(
        delegation_tokens_keys(broker->delegation_tokens), response->hmac, create_derived, request);
}

/* Set the renewers of the new token. Returns a Kafka error code, or -1 if the request has
 * failed. */
static int create_add_renewers(struct request *request, struct delegation_token *token)
{
    const struct create_delegation_token_request *body = request->body;
    struct out encoded = { 0 };
    struct bytes owner = token->owner.name;
    bool good = token->owner.type.len <= TOKEN_NAME_MAX && owner.len <= TOKEN_NAME_MAX &&
                !(owner.len && memchr(owner.data, '\0', owner.len)); /* NUL would cut the name */
    for (int32_t i = 0; i < body->renewers_count; i++)
        good = good && body->renewers[i].principal_name.len <= TOKEN_NAME_MAX;
    if (!good || body->renewers_count > TOKEN_RENEWERS_MAX)
        return KAFKA_ERROR_POLICY_VIOLATION;
    for (int32_t i = 0; i < body->renewers_count; i++)
        token_principal_encode(&encoded, (struct token_principal){ body->renewers[i].principal_type,
                                             body->renewers[i].principal_name });
    char *copy = response_strdup(request, bytes_of(encoded.data, encoded.len));
    token->renewers = bytes_of(copy, encoded.len);
    token->renewer_count = (uint16_t)body->renewers_count;
    out_done(&encoded);
    return copy ? 0 : -1;
}

/* Return the error for a client that may not create this token, or 0. */
static int16_t create_check(const struct request *request, const struct delegation_token *token)
{
    const struct create_delegation_token_request *body = request->body;
    if (!requests_are_allowed(request))
        return KAFKA_ERROR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    if (!token->owner.type.data)
        return KAFKA_ERROR_INVALID_PRINCIPAL_TYPE;
    if (!token_principal_equals(token->owner, token->requester) &&
        !may_on_user(request, OPERATION_CREATE_TOKENS, token->owner, request_may))
        return KAFKA_ERROR_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    for (int32_t i = 0; i < body->renewers_count; i++)
        if (!bytes_equal_text(body->renewers[i].principal_type, USER_TYPE))
            return KAFKA_ERROR_INVALID_PRINCIPAL_TYPE;
    return delegation_tokens_enabled(request->broker->delegation_tokens)
               ? 0
               : KAFKA_ERROR_DELEGATION_TOKEN_AUTH_DISABLED;
}

void handle_create_delegation_token(struct request *request)
{
    const struct create_delegation_token_request *body = request->body;
    struct create_delegation_token_response *response = request->response;
    struct token_change *change = change_begin(request);
    struct token_principal client = client_of(request);
    /* Copy the name, because the connection's principal changes if the client logs in again. */
    char *name = change ? response_strdup(request, client.name) : NULL;
    if (!name)
        return;
    struct delegation_token *token = &change->token;
    token->requester = (struct token_principal){ client.type, bytes_text(name) };
    token->owner = token->requester;
    if (body->owner_principal_name.len)
        token->owner =
            (struct token_principal){ body->owner_principal_type, body->owner_principal_name };
    response->principal_type = token->owner.type.data ? token->owner.type : bytes_text("");
    response->principal_name = token->owner.name;
    response->token_requester_principal_type = token->requester.type;
    response->token_requester_principal_name = token->requester.name;
    int code = create_check(request, token);
    if (!code)
        code = create_add_renewers(request, token);
    if (code > 0)
        create_refuse(request, (int16_t)code);
    else if (!code)
        create_start(request);
}

/* ---- RenewDelegationToken, ExpireDelegationToken ---- */

/* Begin to change a token, or refuse the request if the connection may not use tokens. */
static bool expiry_begin(struct request *request, struct bytes hmac, int64_t period_ms,
    int16_t *ret_code, int64_t *ret_expires_ms)
{
    if (!requests_are_allowed(request)) {
        *ret_code = KAFKA_ERROR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
        *ret_expires_ms = NO_TIME;
        request_finish(request);
        return false;
    }
    struct token_change *change = change_begin(request);
    if (!change)
        return false;
    change->hmac = hmac;
    change->period_ms = period_ms;
    change->ret_code = ret_code;
    change->ret_expires_ms = ret_expires_ms;
    return true;
}

/* Find the token that the request names. Returns a Kafka error code, or 0. */
static int16_t expiry_find(struct request *request, struct delegation_token *ret_token)
{
    struct token_change *change = request->state;
    const struct delegation_tokens *tokens = request->broker->delegation_tokens;
    uint64_t lsn;
    if (!delegation_tokens_enabled(tokens))
        return KAFKA_ERROR_DELEGATION_TOKEN_AUTH_DISABLED;
    bool found = delegation_tokens_find_hmac(tokens, change->hmac, &change->id, ret_token, &lsn);
    request_depends(request, lsn);
    return found ? 0 : KAFKA_ERROR_DELEGATION_TOKEN_NOT_FOUND;
}

/* Write the token with its new expiry, or remove it if `token` is NULL. */
static void expiry_commit(struct request *request, int16_t code, int64_t expires_ms,
    const struct delegation_token *token, void (*again)(struct request *request))
{
    struct token_change *change = request->state;
    if (!code)
        code = change_commit(request, token, again);
    *change->ret_code = code;
    *change->ret_expires_ms = code ? 0 : expires_ms;
    if (code)
        request_finish(request);
}

static void renew_attempt(struct request *request)
{
    const struct token_change *change = request->state;
    int64_t now = clock_wall_ms(request->broker->platform->clock);
    int64_t after_ms = request->broker->config->token_renewal_ms;
    struct delegation_token token = { 0 };
    int16_t code = expiry_find(request, &token);
    if (!code && delegation_token_has_expired(&token, now))
        code = KAFKA_ERROR_DELEGATION_TOKEN_EXPIRED;
    else if (!code && !delegation_token_is_renewer(&token, client_of(request)))
        code = KAFKA_ERROR_DELEGATION_TOKEN_OWNER_MISMATCH;
    if (change->period_ms > 0 && change->period_ms < after_ms)
        after_ms = change->period_ms;
    delegation_token_set_expiry(&token, now, after_ms);
    expiry_commit(request, code, token.expires_ms, &token, renew_attempt);
}

void handle_renew_delegation_token(struct request *request)
{
    const struct renew_delegation_token_request *body = request->body;
    struct renew_delegation_token_response *response = request->response;
    if (expiry_begin(request, body->hmac, body->renew_period_ms, &response->error_code,
            &response->expiry_timestamp_ms))
        renew_attempt(request);
}

static void expire_attempt(struct request *request)
{
    const struct token_change *change = request->state;
    int64_t now = clock_wall_ms(request->broker->platform->clock);
    bool removes = change->period_ms < 0;
    struct delegation_token token = { 0 };
    int16_t code = expiry_find(request, &token);
    if (!code && !delegation_token_is_renewer(&token, client_of(request)))
        code = KAFKA_ERROR_DELEGATION_TOKEN_OWNER_MISMATCH;
    else if (!code && !removes && delegation_token_has_expired(&token, now))
        code = KAFKA_ERROR_DELEGATION_TOKEN_EXPIRED;
    delegation_token_set_expiry(&token, now, change->period_ms);
    expiry_commit(
        request, code, removes ? now : token.expires_ms, removes ? NULL : &token, expire_attempt);
}

void handle_expire_delegation_token(struct request *request)
{
    const struct expire_delegation_token_request *body = request->body;
    struct expire_delegation_token_response *response = request->response;
    if (expiry_begin(request, body->hmac, body->expiry_time_period_ms, &response->error_code,
            &response->expiry_timestamp_ms))
        expire_attempt(request);
}

/* ---- DescribeDelegationToken ---- */

/* State of a pass over the tokens. It only counts them while the response's array is NULL. */
struct description {
    struct request *request;
    int32_t count;
    bool failed;
};

/* Return whether the token matches the request's owners, and the client may see it. */
static bool describe_selects(
    const struct request *request, struct bytes id, const struct delegation_token *token)
{
    const struct describe_delegation_token_request *body = request->body;
    bool wanted = body->owners_count < 0;
    for (int32_t i = 0; i < body->owners_count && !wanted; i++)
        wanted = delegation_token_concerns(
            token, (struct token_principal){
                       body->owners[i].principal_type, body->owners[i].principal_name });
    return wanted &&
           (delegation_token_concerns(token, client_of(request)) ||
               request_may_quietly(request, OPERATION_DESCRIBE, ACCESS_DELEGATION_TOKEN, id) ||
               may_on_user(request, OPERATION_DESCRIBE_TOKENS, token->owner, request_may_quietly));
}

/* Fill a row. Returns false if the request has failed. */
static bool describe_fill(struct request *request, struct bytes id,
    const struct delegation_token *token,
    struct describe_delegation_token_response_described_delegation_token *row)
{
    uint8_t *hmac = request_alloc(request, DELEGATION_TOKEN_HMAC_SIZE);
    char *id_copy = hmac ? response_strdup(request, id) : NULL;
    struct uuid uuid;
    if (!id_copy)
        return false;
    CHECK(uuid_parse(id, &uuid) == 0);
    delegation_tokens_hmac(request->broker->delegation_tokens, uuid, hmac);
    row->principal_type = token->owner.type;
    row->principal_name = token->owner.name;
    row->token_requester_principal_type = token->requester.type;
    row->token_requester_principal_name = token->requester.name;
    row->issue_timestamp = token->issued_ms;
    row->expiry_timestamp = token->expires_ms;
    row->max_timestamp = token->longest_ms;
    row->token_id = bytes_of(id_copy, id.len);
    row->hmac = bytes_of(hmac, DELEGATION_TOKEN_HMAC_SIZE);
    row->renewers = response_array(request,
        &describe_delegation_token_response_described_delegation_token_renewer_table,
        token->renewer_count);
    struct bytes rest = token->renewers;
    struct token_principal renewer;
    while (row->renewers && delegation_token_next_renewer(&rest, &renewer)) {
        row->renewers[row->renewers_count].principal_type = renewer.type;
        row->renewers[row->renewers_count++].principal_name = renewer.name;
    }
    return row->renewers != NULL;
}

static bool describe_one(void *context, struct bytes id, struct bytes value, uint64_t lsn)
{
    struct description *description = context;
    struct request *request = description->request;
    struct describe_delegation_token_response *response = request->response;
    struct delegation_token token;
    if (!delegation_tokens_decode(request->broker->delegation_tokens, value, &token) ||
        !describe_selects(request, id, &token))
        return true;
    int32_t row = description->count++;
    if (!response->tokens)
        return true;
    request_depends(request, lsn);
    /* The response points into a copy of the value without its credentials. */
    size_t len = value.len - token.credentials.len;
    char *copy = response_strdup(request, bytes_of(value.data, len));
    description->failed = !copy || !delegation_token_decode(bytes_of(copy, len), &token) ||
                          !describe_fill(request, id, &token, &response->tokens[row]);
    return !description->failed;
}

void handle_describe_delegation_token(struct request *request)
{
    const struct describe_delegation_token_request *body = request->body;
    struct describe_delegation_token_response *response = request->response;
    const struct storage *storage = request->broker->storage;
    struct description count = { .request = request }, fill = { .request = request };
    if (!requests_are_allowed(request))
        response->error_code = KAFKA_ERROR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    else if (!delegation_tokens_enabled(request->broker->delegation_tokens))
        response->error_code = KAFKA_ERROR_DELEGATION_TOKEN_AUTH_DISABLED;
    if (response->error_code || body->owners_count == 0) {
        request_finish(request);
        return;
    }
    store_each(storage, STORE_DELEGATION_TOKEN, bytes_of("", 0), describe_one, &count);
    response->tokens = response_array(
        request, &describe_delegation_token_response_described_delegation_token_table, count.count);
    if (!response->tokens)
        return;
    request_depends(request, store_deleted(storage, STORE_DELEGATION_TOKEN));
    store_each(storage, STORE_DELEGATION_TOKEN, bytes_of("", 0), describe_one, &fill);
    response->tokens_count = fill.count;
    if (!fill.failed)
        request_finish(request);
}
