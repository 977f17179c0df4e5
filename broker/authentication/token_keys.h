/*
 * token_keys.h - derives the SCRAM credentials of new delegation tokens.
 *
 * A derivation takes milliseconds, so it runs on the thread pool, for one token at a time. The
 * other threads of the pool stay free for the disk.
 */
#ifndef BROKER_AUTHENTICATION_TOKEN_KEYS_H
#define BROKER_AUTHENTICATION_TOKEN_KEYS_H

#include "broker/authentication/credentials.h"

struct platform;
struct token_derivation;
struct token_keys;

struct token_keys *token_keys_create(struct platform *platform);
/* Free everything. The thread pool must have finished or dropped its jobs. Accepts NULL. */
void token_keys_destroy(struct token_keys *keys);

/* Derive the credentials for all mechanisms of SCRAM from the token's HMAC. `done` is called
 * later. */
struct token_derivation *token_keys_derive(struct token_keys *keys, struct bytes hmac,
    void (*done)(void *context, const struct user_credentials *credentials), void *context);
/* Cancel a derivation, so that its `done` is not called. Accepts NULL. */
void token_derivation_cancel(struct token_derivation *derivation);

#endif
