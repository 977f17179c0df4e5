/*
 * jwks.h - reads the public keys of a JWKS (RFC 7517), with which tokens are verified.
 *
 *     {"keys": [{"kty": "RSA", "kid": "1", "n": "...", "e": "AQAB"},
 *               {"kty": "EC", "kid": "2", "crv": "P-256", "x": "...", "y": "..."}]}
 */
#ifndef BROKER_AUTHENTICATION_JWKS_H
#define BROKER_AUTHENTICATION_JWKS_H

#include <openssl/evp.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum {
    JWKS_SIZE_MAX = 1 << 20, /* size of the JSON text in bytes */
    JWKS_KEYS_MAX = 1000,
};

enum jwk_type { JWK_RSA, JWK_P256, JWK_P384, JWK_P521 };

/* The JSON members that occur both in a key and in the header of a token. */
enum jwk_label { JWK_ID, JWK_SHA1, JWK_SHA256, JWK_ALGORITHM, JWK_LABELS };
extern const char *const jwk_label_names[JWK_LABELS];

struct jwk {
    char *labels[JWK_LABELS]; /* NULL: none; missing thumbprints are computed from x5c */
    enum jwk_type type;
    EVP_PKEY *key;
};

struct jwks {
    struct jwk *keys;
    size_t count, capacity;
};

/* Read the keys that can verify signatures. Skips encryption keys, symmetric keys, private keys,
 * and RSA keys with less than 2048 bits. Returns 0 on success, -EINVAL if the text is not a JWKS,
 * and -ENOKEY if the JWKS has no usable key or too many keys. On an error, appends the reason to
 * `why`. */
int jwks_read(struct bytes text, struct jwks *ret, struct out *why) MUST_CHECK;
/* Free the keys. Accepts a zeroed struct. */
void jwks_done(struct jwks *keys);

#endif
