/*
 * delegation_token.h - a delegation token as the store keeps it (STORE_DELEGATION_TOKEN), and the
 * rules for its times.
 *
 *   key    the token's id, as text
 *   value  format u8 = 1 | secret u64 | issued, expires, longest i64 (ms since 1970) |
 *          owner, requester: principal | renewers u16, for each: principal |
 *          credentials: as in the store's entry of a user (credentials.h)
 *
 *   principal = type length u16, name length u16, type, name
 *
 * The HMAC with which a client logs in is not stored. delegation_tokens.h computes it.
 */
#ifndef BROKER_AUTHENTICATION_DELEGATION_TOKEN_H
#define BROKER_AUTHENTICATION_DELEGATION_TOKEN_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"

enum {
    TOKEN_RENEWERS_MAX = 1000, /* per token */
    TOKEN_NAME_MAX = 4096,     /* bytes of a principal's type or name */
};

struct token_principal {
    struct bytes type, name; /* "User" and "ada" */
};

struct delegation_token {
    uint64_t secret; /* secret_number of the key that signed the HMAC */
    int64_t issued_ms, expires_ms;
    int64_t longest_ms; /* a renewal cannot move `expires_ms` beyond this time */
    struct token_principal owner, requester;
    uint16_t renewer_count;
    struct bytes renewers;    /* encoded; see delegation_token_next_renewer */
    struct bytes credentials; /* encoded */
};

bool token_principal_equals(struct token_principal a, struct token_principal b);
/* Append a principal to the field `renewers` of a new token. */
void token_principal_encode(struct out *to, struct token_principal principal);

/* Append the value of the token's entry in the store. */
void delegation_token_encode(struct out *to, const struct delegation_token *token);
/* Decode a stored value; `ret` points into it. Returns false if this version cannot read it. */
bool delegation_token_decode(struct bytes value, struct delegation_token *ret);
/* Cut the first renewer from `rest`, which is initially token->renewers. Returns false at the
 * end. */
bool delegation_token_next_renewer(struct bytes *rest, struct token_principal *ret);

/* Return whether a principal may renew and expire the token: its owner and its renewers may. */
bool delegation_token_is_renewer(
    const struct delegation_token *token, struct token_principal principal);
/* Return whether the principal is the token's owner, requester or one of its renewers. All other
 * principals need an access rule to see the token. */
bool delegation_token_concerns(
    const struct delegation_token *token, struct token_principal principal);

static inline bool delegation_token_has_expired(const struct delegation_token *token, int64_t now)
{
    return token->expires_ms < now;
}
/* Set the times of a new token. `life_ms`: the requested lifetime; <= 0: the maximum.
 * `life_max_ms` and `renewal_ms` are delegation.token.max.lifetime.ms and .expiry.time.ms. */
void delegation_token_begin(struct delegation_token *token, int64_t now, int64_t life_ms,
    int64_t life_max_ms, int64_t renewal_ms);
/* Set the expiry to now + after_ms, but not beyond `longest_ms`. */
void delegation_token_set_expiry(struct delegation_token *token, int64_t now, int64_t after_ms);

#endif
