/*
 * delegation_tokens.h - the delegation tokens in the store: finds them by id and by HMAC, and
 * removes those that have expired.
 *
 * A token's HMAC is its secret: a client logs in with it, and requests name the token by it. It
 * consists of the token's id and a MAC of the id with delegation.token.secret.key, so it can be
 * computed and is not stored. After the key has changed, clients can no longer find or use the
 * older tokens.
 *
 * In Kafka, a token whose owner has another type than "User" logs in as the user with the owner's
 * name. Here such a token can be created, but no client can log in with it.
 */
#ifndef BROKER_AUTHENTICATION_DELEGATION_TOKENS_H
#define BROKER_AUTHENTICATION_DELEGATION_TOKENS_H

#include "broker/authentication/delegation_token.h"
#include "broker/authentication/scram.h"
#include "protocol/kafka/uuid.h"

struct broker;
struct delegation_tokens;
struct token_keys;

enum {
    DELEGATION_TOKENS_MAX = 10000,
    DELEGATION_TOKEN_HMAC_SIZE = 64,
};

struct delegation_tokens *delegation_tokens_create(struct broker *broker);
/* Free `tokens`, which may be NULL. */
void delegation_tokens_destroy(struct delegation_tokens *tokens);

/* Return whether the configuration has a secret key. Without one there are no tokens. */
bool delegation_tokens_enabled(const struct delegation_tokens *tokens);
struct token_keys *delegation_tokens_keys(struct delegation_tokens *tokens);
/* Return the value for the field `secret` of new tokens. */
uint64_t delegation_tokens_secret(const struct delegation_tokens *tokens);
/* Compute the HMAC of a token. */
void delegation_tokens_hmac(const struct delegation_tokens *tokens, struct uuid id,
    uint8_t hmac[static DELEGATION_TOKEN_HMAC_SIZE]);
/* Return whether there is room for another token whose value in the store has this size. */
bool delegation_tokens_have_room(const struct delegation_tokens *tokens, size_t size);

/* Get a token from a stored value (_decode), by its id as text (_find), or by its HMAC
 * (_find_hmac). All three return false if there is no such token, or if it was made with another
 * secret key. Expired tokens are found until they are removed. The texts of `ret` are valid until
 * the next log_commit. `ret_lsn` is the log position that must be durable before a response shows
 * the result. */
bool delegation_tokens_decode(
    const struct delegation_tokens *tokens, struct bytes value, struct delegation_token *ret);
bool delegation_tokens_find(const struct delegation_tokens *tokens, struct bytes id,
    struct delegation_token *ret, uint64_t *ret_lsn);
bool delegation_tokens_find_hmac(const struct delegation_tokens *tokens, struct bytes hmac,
    struct uuid *ret_id, struct delegation_token *ret, uint64_t *ret_lsn);

/* Find a token with which a client can log in now. */
bool delegation_tokens_find_valid(
    const struct delegation_tokens *tokens, const char *id, struct delegation_token *ret);
/* Return the credential of a token for a mechanism of SCRAM. */
bool delegation_tokens_credential(const struct delegation_token *token,
    enum sasl_mechanism mechanism, struct scram_credential *ret);

#endif
