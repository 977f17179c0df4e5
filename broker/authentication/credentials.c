/* See credentials.h. */
#include "broker/authentication/credentials.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "broker/request/broker.h"
#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

enum {
    VALUE_FORMAT = 1,
    SALT_SIZE = 16,
    SECRET_SIZE = 32,
};

struct configured_user {
    const struct listener_config *listener;
    enum sasl_mechanism mechanism;
    const char *name;
    struct scram_credential credential;
};

struct credentials {
    uint8_t secret[SECRET_SIZE]; /* seeds the fake salts of unknown users */
    struct configured_user *users;
    size_t count, capacity;
};

/* ---- users of the configuration ---- */

static void credentials_add(struct credentials *credentials, const struct listener_config *listener,
    enum sasl_mechanism mechanism, const struct sasl_user *user)
{
    struct configured_user *to;
    if (credentials->count == credentials->capacity)
        mem_grow(credentials->users, &credentials->capacity, credentials->count + 1);
    to = &credentials->users[credentials->count++];
    *to = (struct configured_user){ listener, mechanism, user->name,
        { .iterations = SCRAM_ITERATIONS_DEFAULT, .salt_len = SALT_SIZE } };
    CHECK(RAND_bytes(to->credential.salt, SALT_SIZE) == 1);
    scram_derive_from_password(mechanism, user->password, &to->credential);
}

struct credentials *credentials_create(const struct broker_config *config)
{
    struct credentials *credentials = mem_zalloc(1, sizeof(*credentials));
    for (size_t i = 0; i < config->listener_count; i++) {
        const struct listener_config *listener = &config->listeners[i];
        if (!listener->sasl) /* without SASL, skip the slow initialization of OpenSSL */
            continue;
        CHECK(RAND_bytes(credentials->secret, SECRET_SIZE) == 1);
        for (int mechanism = SASL_SCRAM_SHA_256; mechanism <= SASL_SCRAM_SHA_512; mechanism++)
            for (size_t u = 0; u < listener->logins[mechanism].user_count; u++)
                credentials_add(credentials, listener, (enum sasl_mechanism)mechanism,
                    &listener->logins[mechanism].users[u]);
    }
    return credentials;
}

void credentials_destroy(struct credentials *credentials)
{
    if (!credentials)
        return;
    OPENSSL_cleanse(credentials->users, credentials->count * sizeof(*credentials->users));
    mem_free(credentials->users);
    OPENSSL_cleanse(credentials, sizeof(*credentials));
    mem_free(credentials);
}

/* Fill in a dummy credential that matches no password, with a salt derived from the name. */
static void credentials_invent(const struct credentials *credentials, enum sasl_mechanism mechanism,
    const char *name, struct scram_credential *ret)
{
    uint8_t digest[SCRAM_DIGEST_MAX];
    *ret =
        (struct scram_credential){ .iterations = SCRAM_ITERATIONS_DEFAULT, .salt_len = SALT_SIZE };
    CHECK(HMAC(mechanism == SASL_SCRAM_SHA_512 ? EVP_sha512() : EVP_sha256(), credentials->secret,
        SECRET_SIZE, (const uint8_t *)name, strlen(name), digest, NULL));
    memcpy(ret->salt, digest, SALT_SIZE);
    CHECK(RAND_bytes(ret->stored_key, sizeof(ret->stored_key)) == 1);
    CHECK(RAND_bytes(ret->server_key, sizeof(ret->server_key)) == 1);
}

bool credentials_find(const struct broker *broker, const struct listener_config *listener,
    enum sasl_mechanism mechanism, const char *name, struct scram_credential *ret)
{
    const struct credentials *credentials = broker->credentials;
    struct user_credentials stored;
    uint64_t lsn;
    credentials_invent(credentials, mechanism, name, ret); /* always, for equal timing */
    (void)credentials_stored(broker->storage, bytes_text(name), &stored, &lsn);
    bool found = stored.of[mechanism].iterations != 0;
    if (found)
        *ret = stored.of[mechanism];
    OPENSSL_cleanse(&stored, sizeof(stored));
    for (size_t i = 0; i < credentials->count && !found; i++) {
        const struct configured_user *user = &credentials->users[i];
        found = user->listener == listener && user->mechanism == mechanism &&
                strcmp(user->name, name) == 0;
        if (found)
            *ret = user->credential;
    }
    return found;
}

/* ---- the store ---- */

static bool credentials_decode_one(struct cursor *cursor, struct user_credentials *to)
{
    uint8_t mechanism = cursor_u8(cursor);
    if (!scram_is_mechanism(mechanism))
        return false;
    struct scram_credential *credential = &to->of[mechanism];
    size_t size = scram_digest_size((enum sasl_mechanism)mechanism);
    int32_t iterations = cursor_i32(cursor);
    uint8_t salt_len = cursor_u8(cursor);
    struct bytes salt = cursor_bytes(cursor, salt_len);
    struct bytes stored_key = cursor_bytes(cursor, size), server_key = cursor_bytes(cursor, size);
    if (cursor->bad || salt_len > SCRAM_SALT_MAX || iterations <= 0)
        return false;
    credential->iterations = iterations;
    credential->salt_len = salt_len;
    memcpy(credential->salt, salt.data, salt_len);
    memcpy(credential->stored_key, stored_key.data, size);
    memcpy(credential->server_key, server_key.data, size);
    return true;
}

bool credentials_decode(struct bytes value, struct user_credentials *ret)
{
    struct cursor cursor = cursor_of(value);
    *ret = (struct user_credentials){ 0 };
    if (!value.data || cursor_u8(&cursor) != VALUE_FORMAT)
        return false;
    for (uint8_t left = cursor_u8(&cursor); left > 0; left--)
        if (!credentials_decode_one(&cursor, ret))
            return false;
    return !cursor.bad;
}

bool credentials_stored(const struct storage *storage, struct bytes name,
    struct user_credentials *ret, uint64_t *ret_lsn)
{
    struct bytes value;
    (void)store_get(storage, STORE_USER, name, &value, ret_lsn);
    return credentials_decode(value, ret);
}

uint8_t credentials_encode(struct out *to, const struct user_credentials *user)
{
    size_t start = to->len;
    uint8_t count = 0;
    out_u8(to, VALUE_FORMAT);
    out_u8(to, 0);
    for (int mechanism = SASL_SCRAM_SHA_256; mechanism <= SASL_SCRAM_SHA_512; mechanism++) {
        const struct scram_credential *credential = &user->of[mechanism];
        size_t size = scram_digest_size((enum sasl_mechanism)mechanism);
        if (!credential->iterations)
            continue;
        count++;
        out_u8(to, (uint8_t)mechanism);
        out_u32(to, (uint32_t)credential->iterations);
        out_u8(to, credential->salt_len);
        out_bytes(to, credential->salt, credential->salt_len);
        out_bytes(to, credential->stored_key, size);
        out_bytes(to, credential->server_key, size);
    }
    to->data[start + 1] = count;
    return count;
}

/* Add a user's new credentials to the write batch. A user with no credentials is deleted. */
static void credentials_put(
    struct write_batch *writes, struct bytes name, const struct user_credentials *user)
{
    struct out value = { 0 };
    uint8_t count = credentials_encode(&value, user);
    write_batch_put(
        writes, STORE_USER, name, count ? bytes_of(value.data, value.len) : bytes_of(NULL, 0));
    OPENSSL_cleanse(value.data, value.len);
    out_done(&value);
}

void credentials_delete(struct write_batch *writes, struct bytes name)
{
    write_batch_put(writes, STORE_USER, name, bytes_of(NULL, 0));
}

/* Return NULL if the change is valid. Otherwise return the reason and set `ret_code`. */
static const char *credentials_check(const struct storage *storage,
    const struct credential_change *change, const struct user_credentials *user, int16_t *ret_code)
{
    *ret_code = KAFKA_ERROR_UNACCEPTABLE_CREDENTIAL;
    if (change->name.len == 0)
        return "Username must not be empty";
    if (!scram_is_mechanism(change->mechanism)) {
        *ret_code = KAFKA_ERROR_UNSUPPORTED_SASL_MECHANISM;
        return "Unknown SCRAM mechanism";
    }
    if (change->deletes) {
        *ret_code = KAFKA_ERROR_RESOURCE_NOT_FOUND;
        return user->of[change->mechanism].iterations
                   ? NULL
                   : "Attempt to delete a user credential that does not exist";
    }
    if (change->name.len > SCRAM_NAME_MAX || !bytes_utf8(change->name) ||
        memchr(change->name.data, 0, change->name.len))
        return "The user name must be UTF-8 text of at most 255 bytes";
    if (change->iterations < SCRAM_ITERATIONS_MIN)
        return "Too few iterations";
    if (change->iterations > SCRAM_ITERATIONS_MAX)
        return "Too many iterations";
    if (change->salt.len == 0 || change->salt.len > SCRAM_SALT_MAX)
        return "The salt must have 1 to 128 bytes";
    if (change->salted_password.len != scram_digest_size((enum sasl_mechanism)change->mechanism))
        return "The salted password does not have the size of the mechanism's digest";
    *ret_code = KAFKA_ERROR_POLICY_VIOLATION;
    bool known = user->of[SASL_SCRAM_SHA_256].iterations || user->of[SASL_SCRAM_SHA_512].iterations;
    bool full = store_size(storage, STORE_USER).entries >= CREDENTIALS_USERS_MAX;
    return full && !known ? "Too many users" : NULL;
}

int16_t credentials_change(const struct storage *storage, struct write_batch *writes,
    const struct credential_change *change, const char **ret_why)
{
    struct user_credentials user;
    uint64_t lsn;
    int16_t code;
    (void)credentials_stored(storage, change->name, &user, &lsn);
    *ret_why = credentials_check(storage, change, &user, &code);
    if (*ret_why)
        return code;
    struct scram_credential *to = &user.of[change->mechanism];
    *to = (struct scram_credential){ 0 };
    if (!change->deletes) {
        to->iterations = change->iterations;
        to->salt_len = (uint8_t)change->salt.len;
        memcpy(to->salt, change->salt.data, change->salt.len);
        scram_derive_keys((enum sasl_mechanism)change->mechanism, change->salted_password.data, to);
    }
    credentials_put(writes, change->name, &user);
    OPENSSL_cleanse(&user, sizeof(user));
    return 0;
}
