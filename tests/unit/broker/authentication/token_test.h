/* token_test.h - makes keys, their JWKS and signed tokens for tests of OAUTHBEARER. */
#ifndef TESTS_UNIT_BROKER_AUTHENTICATION_TOKEN_TEST_H
#define TESTS_UNIT_BROKER_AUTHENTICATION_TOKEN_TEST_H

#include <openssl/evp.h>

#include "protocol/base/bytes.h"

/* Generate a key: "RSA" with 2048 bits, or a curve such as "P-256". Free it with EVP_PKEY_free. */
EVP_PKEY *token_key(const char *kind);
/* Append the public key as a member of a JWKS. `more` is appended to its members, and may be "". */
void token_jwk(struct out *out, EVP_PKEY *key, const char *id, const char *more);
/* Append a token. `algorithm`: RS256 to ES512, HS256 (signed with the JWK as secret) or none.
 * `header` has more members of the header, and may be "". */
void token_sign(
    struct out *out, EVP_PKEY *key, const char *algorithm, const char *header, const char *claims);

#endif
