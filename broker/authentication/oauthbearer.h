/*
 * oauthbearer.h - the messages of the SASL mechanism OAUTHBEARER (RFC 7628).
 *
 *     client  n,,^Aauth=Bearer TOKEN^A^A     ^A is the byte 1
 *     server  an empty message, or the reason as JSON
 *     client  ^A                             after a refusal
 */
#ifndef BROKER_AUTHENTICATION_OAUTHBEARER_H
#define BROKER_AUTHENTICATION_OAUTHBEARER_H

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

/* Kafka's response to any token that it refuses. */
#define OAUTHBEARER_REFUSAL "{\"status\":\"invalid_token\"}"

struct oauthbearer_message {
    struct bytes authorization_id; /* the user as which the client wants to act; null: none */
    struct bytes token;
};

/* Read the client's first message. `ret` points into it. Returns 0, or -EBADMSG if it is malformed.
 * Extensions (NAME=VALUE) are ignored. */
int oauthbearer_read(struct bytes message, struct oauthbearer_message *ret) MUST_CHECK;

#endif
