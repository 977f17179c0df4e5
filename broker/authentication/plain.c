/* See plain.h. */
#include "broker/authentication/plain.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

/* Cut the part before the next NUL from the front of `rest`. Returns false if there is no NUL. */
static bool plain_cut(struct bytes *rest, struct bytes *part)
{
    const uint8_t *end = rest->len ? memchr(rest->data, 0, rest->len) : NULL;
    if (!end)
        return false;
    *part = bytes_of(rest->data, (size_t)(end - rest->data));
    *rest = bytes_of(end + 1, rest->len - part->len - 1);
    return true;
}

/* Compare the passwords by their digests, whose equal length keeps the time constant. */
static bool plain_password_equals(struct bytes given, struct bytes password)
{
    uint8_t given_digest[SHA256_DIGEST_LENGTH], digest[SHA256_DIGEST_LENGTH];
    (void)SHA256(given.data, given.len, given_digest);
    (void)SHA256(password.data, password.len, digest);
    bool equal = CRYPTO_memcmp(given_digest, digest, sizeof(digest)) == 0;
    OPENSSL_cleanse(given_digest, sizeof(given_digest));
    OPENSSL_cleanse(digest, sizeof(digest));
    return equal;
}

const struct sasl_user *plain_verify(const struct sasl_config *login, struct bytes token)
{
    struct bytes as, name, password = token;
    const struct sasl_user *user = NULL;
    if (!plain_cut(&password, &as) || !plain_cut(&password, &name) || name.len == 0 ||
        password.len == 0 || memchr(password.data, 0, password.len))
        return NULL;
    for (size_t i = 0; i < login->user_count; i++)
        if (bytes_equal_text(name, login->users[i].name))
            user = &login->users[i];
    /* Do the same work for an unknown user, so that timing does not reveal which users exist. */
    bool equal = plain_password_equals(password, user ? bytes_text(user->password) : name);
    return user && equal && (as.len == 0 || bytes_equal(as, name)) ? user : NULL;
}
