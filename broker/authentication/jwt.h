/*
 * jwt.h - verifies the tokens of OAUTHBEARER: signed JSON Web Tokens (RFC 7519).
 *
 * The signature must be RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384 or ES512. Unsigned
 * tokens and those with an HMAC are refused. Keys and addresses in the header of a token are
 * ignored. The rules for claims are those of Apache Kafka.
 */
#ifndef BROKER_AUTHENTICATION_JWT_H
#define BROKER_AUTHENTICATION_JWT_H

#include "broker/authentication/jwks.h"
#include "broker/config/config.h"

struct jwt {
    char *subject;      /* the name of the user */
    int64_t expires_ms; /* since 1970 */
};

/* Verify a token. `now_ms` is the time since 1970. On success, returns 0 and fills `ret`; the
 * caller frees ret->subject. On failure, sets `ret_why` to a static text. The error is -ENOKEY if
 * no key has the token's key id or thumbprint, and -EACCES otherwise. May be called on any
 * thread. */
int jwt_verify(struct bytes token, const struct jwks *keys, const struct oauth_config *rules,
    int64_t now_ms, struct jwt *ret, const char **ret_why) MUST_CHECK;

#endif
