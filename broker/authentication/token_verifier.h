/*
 * token_verifier.h - verifies the tokens of clients that log in with OAUTHBEARER.
 *
 * Verifying a signature takes up to a millisecond, so it runs on the thread pool, for a few tokens
 * at a time. If a token names an unknown key, the listener's keys are read again.
 */
#ifndef BROKER_AUTHENTICATION_TOKEN_VERIFIER_H
#define BROKER_AUTHENTICATION_TOKEN_VERIFIER_H

#include "broker/authentication/jwt.h"
#include "protocol/base/buffer.h"

struct platform;
struct token_check;
struct token_verifier;

/* Create the verifier, and read the keys of all listeners with OAUTHBEARER. If a listener has no
 * keys, logs the reason and returns -ENOKEY. Otherwise returns 0. */
int token_verifier_create(struct token_verifier **ret, const struct broker_config *config,
    struct platform *platform) MUST_CHECK;
/* Stop refreshing the keys. */
void token_verifier_stop(struct token_verifier *verifier);
/* Free the verifier. The thread pool must have finished or dropped its jobs. Accepts NULL. */
void token_verifier_destroy(struct token_verifier *verifier);

/* Start to verify `token`, which points into `frame`. `done` is called later with the token's user,
 * or with NULL and the reason for the refusal. The token's bytes are overwritten afterwards. */
struct token_check *token_verify(struct token_verifier *verifier,
    const struct listener_config *listener, struct buffer *frame, struct bytes token,
    void (*done)(void *context, const struct jwt *jwt, const char *why), void *context);
/* Cancel a check, so that its `done` is not called. */
void token_check_cancel(struct token_check *check);

#endif
