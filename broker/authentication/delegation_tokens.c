/*
 * See delegation_tokens.h.
 *
 * An HMAC consists of the token's id (16 bytes) and the first 48 bytes of HMAC-SHA-512(key, id).
 *
 * Expired tokens are removed at the start and then every delegation.token.expiry.check.interval.ms,
 * in pieces of REMOVALS_MAX tokens.
 */
#include "broker/authentication/delegation_tokens.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include "broker/authentication/credentials.h"
#include "broker/authentication/token_keys.h"
#include "broker/persistence/commit.h"
#include "broker/request/broker.h"
#include "protocol/base/mem.h"
#include "storage/platform/clock_steps.h"

enum {
    REMOVALS_MAX = 1000, /* tokens that one write batch removes */
    REMOVAL_PAUSE_MS = 1000,
    MEMORY_SHARE = 16, /* tokens may use 1/16 of memory.limit */
};

struct delegation_tokens {
    struct broker *broker;
    struct token_keys *keys;
    uint64_t secret;
    struct timer timer; /* removes expired tokens */
};

/* ---- the secret key ---- */

bool delegation_tokens_enabled(const struct delegation_tokens *tokens)
{
    return tokens->broker->config->token_secret_key != NULL;
}

/* Return a fingerprint of the secret key. It is stored, so it is derived like a SCRAM credential:
 * recovering the key from it is as hard as recovering a password. */
static uint64_t secret_number(const char *key)
{
    uint8_t digest[SCRAM_DIGEST_MAX];
    scram_salt_password(SASL_SCRAM_SHA_256, key, bytes_text("delegation.token.secret.key"),
        SCRAM_ITERATIONS_MIN, digest);
    return le_get64(digest);
}

uint64_t delegation_tokens_secret(const struct delegation_tokens *tokens)
{
    return tokens->secret;
}

void delegation_tokens_hmac(const struct delegation_tokens *tokens, struct uuid id,
    uint8_t hmac[static DELEGATION_TOKEN_HMAC_SIZE])
{
    const char *key = tokens->broker->config->token_secret_key;
    uint8_t digest[SCRAM_DIGEST_MAX];
    CHECK(HMAC(EVP_sha512(), key, (int)strlen(key), id.b, sizeof(id.b), digest, NULL));
    memcpy(hmac, id.b, sizeof(id.b));
    memcpy(hmac + sizeof(id.b), digest, DELEGATION_TOKEN_HMAC_SIZE - sizeof(id.b));
    OPENSSL_cleanse(digest, sizeof(digest));
}

struct token_keys *delegation_tokens_keys(struct delegation_tokens *tokens)
{
    return tokens->keys;
}

/* ---- finding tokens ---- */

bool delegation_tokens_have_room(const struct delegation_tokens *tokens, size_t size)
{
    struct store_size stored = store_size(tokens->broker->storage, STORE_DELEGATION_TOKEN);
    return stored.entries < DELEGATION_TOKENS_MAX &&
           stored.bytes + size <= (size_t)tokens->broker->config->memory_limit / MEMORY_SHARE;
}

bool delegation_tokens_decode(
    const struct delegation_tokens *tokens, struct bytes value, struct delegation_token *ret)
{
    return delegation_tokens_enabled(tokens) && delegation_token_decode(value, ret) &&
           ret->secret == tokens->secret;
}

bool delegation_tokens_find(const struct delegation_tokens *tokens, struct bytes id,
    struct delegation_token *ret, uint64_t *ret_lsn)
{
    struct bytes value;
    (void)store_get(tokens->broker->storage, STORE_DELEGATION_TOKEN, id, &value, ret_lsn);
    return delegation_tokens_decode(tokens, value, ret);
}

bool delegation_tokens_find_hmac(const struct delegation_tokens *tokens, struct bytes hmac,
    struct uuid *ret_id, struct delegation_token *ret, uint64_t *ret_lsn)
{
    uint8_t expected[DELEGATION_TOKEN_HMAC_SIZE];
    char text[UUID_TEXT_LEN + 1];
    *ret_lsn = 0;
    if (!delegation_tokens_enabled(tokens) || hmac.len != sizeof(expected))
        return false;
    memcpy(ret_id->b, hmac.data, sizeof(ret_id->b));
    delegation_tokens_hmac(tokens, *ret_id, expected);
    bool right = CRYPTO_memcmp(expected, hmac.data, sizeof(expected)) == 0;
    OPENSSL_cleanse(expected, sizeof(expected));
    uuid_text(*ret_id, text);
    return right && delegation_tokens_find(tokens, bytes_text(text), ret, ret_lsn);
}

bool delegation_tokens_find_valid(
    const struct delegation_tokens *tokens, const char *id, struct delegation_token *ret)
{
    uint64_t lsn;
    int64_t now_ms = clock_wall_ms(tokens->broker->platform->clock);
    /* Refuse a token issued in the future: the clock is behind, so it may have expired. */
    return delegation_tokens_find(tokens, bytes_text(id), ret, &lsn) &&
           ret->issued_ms <= now_ms + CLOCK_FUTURE_MAX_MS &&
           !delegation_token_has_expired(ret, now_ms) && bytes_equal_text(ret->owner.type, "User");
}

bool delegation_tokens_credential(const struct delegation_token *token,
    enum sasl_mechanism mechanism, struct scram_credential *ret)
{
    struct user_credentials credentials;
    bool good = credentials_decode(token->credentials, &credentials);
    *ret = credentials.of[mechanism];
    OPENSSL_cleanse(&credentials, sizeof(credentials));
    return good && ret->iterations != 0;
}

/* ---- removing expired tokens ---- */

struct removal {
    struct write_batch *writes;
    struct storage *storage;
    int64_t now_ms;
};

static bool remove_expired(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct removal *removal = context;
    struct delegation_token token;
    /* Keep a token that has expired only because the clock jumped: the clock may be corrected. */
    if (delegation_token_decode(value, &token) &&
        delegation_token_has_expired(&token, removal->now_ms) &&
        storage_age_ms(removal->storage, token.issued_ms) >= token.expires_ms - token.issued_ms)
        write_batch_put(removal->writes, STORE_DELEGATION_TOKEN, key, bytes_of(NULL, 0));
    return removal->writes->put_count < REMOVALS_MAX;
}

static void check_expiry(struct timer *timer)
{
    struct delegation_tokens *tokens = container_of(timer, struct delegation_tokens, timer);
    struct broker *broker = tokens->broker;
    struct commit *commit = commit_create_background(broker);
    struct removal removal = { &commit->writes, broker->storage,
        clock_wall_ms(broker->platform->clock) };
    int64_t pause_ms = broker->config->token_check_ms;
    store_each(broker->storage, STORE_DELEGATION_TOKEN, bytes_of("", 0), remove_expired, &removal);
    bool more = commit->writes.put_count == REMOVALS_MAX;
    if (commit->writes.put_count == 0)
        commit_drop(commit);
    else if (commit_run(commit)) /* fails if, say, the write-ahead log is full */
        more = true;
    if (more && pause_ms > REMOVAL_PAUSE_MS)
        pause_ms = REMOVAL_PAUSE_MS;
    timer_set(broker->platform->timers, timer,
        clock_after_ms(clock_monotonic_ns(broker->platform->clock), pause_ms));
}

/* ---- create and destroy ---- */

struct delegation_tokens *delegation_tokens_create(struct broker *broker)
{
    struct delegation_tokens *tokens = mem_zalloc(1, sizeof(*tokens));
    tokens->broker = broker;
    tokens->keys = token_keys_create(broker->platform);
    tokens->timer.fire = check_expiry;
    if (delegation_tokens_enabled(tokens))
        tokens->secret = secret_number(broker->config->token_secret_key);
    /* Even without a secret key, tokens from an earlier configuration must be removed. */
    if (delegation_tokens_enabled(tokens) ||
        store_size(broker->storage, STORE_DELEGATION_TOKEN).entries)
        timer_set(
            broker->platform->timers, &tokens->timer, clock_monotonic_ns(broker->platform->clock));
    return tokens;
}

void delegation_tokens_destroy(struct delegation_tokens *tokens)
{
    if (!tokens)
        return;
    timer_cancel(tokens->broker->platform->timers, &tokens->timer);
    token_keys_destroy(tokens->keys);
    mem_free(tokens);
}
