/* See delegation_token.h. */
#include "broker/authentication/delegation_token.h"

#include "protocol/base/cursor.h"
#include "protocol/base/numbers.h"

enum { VALUE_FORMAT = 1 };

/* ---- principals ---- */

bool token_principal_equals(struct token_principal a, struct token_principal b)
{
    return bytes_equal(a.type, b.type) && bytes_equal(a.name, b.name);
}

void token_principal_encode(struct out *to, struct token_principal principal)
{
    out_u16(to, (uint16_t)principal.type.len);
    out_u16(to, (uint16_t)principal.name.len);
    out_bytes(to, principal.type.data, principal.type.len);
    out_bytes(to, principal.name.data, principal.name.len);
}

static struct token_principal principal_decode(struct cursor *cursor)
{
    uint16_t type = cursor_u16(cursor), name = cursor_u16(cursor);
    struct token_principal principal = { .type = cursor_bytes(cursor, type) };
    principal.name = cursor_bytes(cursor, name);
    return principal;
}

bool delegation_token_next_renewer(struct bytes *rest, struct token_principal *ret)
{
    struct cursor cursor = cursor_of(*rest);
    if (rest->len == 0)
        return false;
    *ret = principal_decode(&cursor);
    *rest = bytes_of(cursor.at, cursor.left);
    return !cursor.bad;
}

bool delegation_token_is_renewer(
    const struct delegation_token *token, struct token_principal principal)
{
    struct bytes rest = token->renewers;
    struct token_principal renewer;
    bool found = token_principal_equals(token->owner, principal);
    while (!found && delegation_token_next_renewer(&rest, &renewer))
        found = token_principal_equals(renewer, principal);
    return found;
}

bool delegation_token_concerns(
    const struct delegation_token *token, struct token_principal principal)
{
    return token_principal_equals(token->requester, principal) ||
           delegation_token_is_renewer(token, principal);
}

/* ---- values of the store ---- */

void delegation_token_encode(struct out *to, const struct delegation_token *token)
{
    out_u8(to, VALUE_FORMAT);
    out_u64(to, token->secret);
    out_u64(to, (uint64_t)token->issued_ms);
    out_u64(to, (uint64_t)token->expires_ms);
    out_u64(to, (uint64_t)token->longest_ms);
    token_principal_encode(to, token->owner);
    token_principal_encode(to, token->requester);
    out_u16(to, token->renewer_count);
    out_bytes(to, token->renewers.data, token->renewers.len);
    out_bytes(to, token->credentials.data, token->credentials.len);
}

bool delegation_token_decode(struct bytes value, struct delegation_token *ret)
{
    struct cursor cursor = cursor_of(value);
    *ret = (struct delegation_token){ 0 };
    if (!value.data || cursor_u8(&cursor) != VALUE_FORMAT)
        return false;
    ret->secret = cursor_u64(&cursor);
    ret->issued_ms = cursor_i64(&cursor);
    ret->expires_ms = cursor_i64(&cursor);
    ret->longest_ms = cursor_i64(&cursor);
    ret->owner = principal_decode(&cursor);
    ret->requester = principal_decode(&cursor);
    ret->renewer_count = cursor_u16(&cursor);
    const uint8_t *renewers = cursor.at;
    for (uint16_t i = 0; i < ret->renewer_count && !cursor.bad; i++)
        (void)principal_decode(&cursor);
    ret->renewers = bytes_of(renewers, (size_t)(cursor.at - renewers));
    ret->credentials = bytes_of(cursor.at, cursor.left);
    return !cursor.bad;
}

/* ---- times ---- */

/* Return now + after, saturating at INT64_MAX. */
static int64_t time_after(int64_t now, int64_t after)
{
    return after > INT64_MAX - now ? INT64_MAX : now + after;
}

void delegation_token_begin(struct delegation_token *token, int64_t now, int64_t life_ms,
    int64_t life_max_ms, int64_t renewal_ms)
{
    token->issued_ms = now;
    token->longest_ms =
        time_after(now, life_ms > 0 ? int64_min(life_ms, life_max_ms) : life_max_ms);
    delegation_token_set_expiry(token, now, renewal_ms);
}

void delegation_token_set_expiry(struct delegation_token *token, int64_t now, int64_t after_ms)
{
    token->expires_ms = int64_min(time_after(now, after_ms), token->longest_ms);
}
