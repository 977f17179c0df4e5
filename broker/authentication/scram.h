/*
 * scram.h - the server's side of the SASL mechanisms SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802,
 * RFC 7677), without network and storage.
 *
 *     client  n,,n=NAME,r=NONCE[,tokenauth=true]    scram_read_first
 *     server  r=NONCE+NONCE,s=SALT,i=ITERATIONS     scram_challenge
 *     client  c=biws,r=NONCE+NONCE,p=PROOF          scram_verify
 *     server  v=SIGNATURE
 *
 * The server stores two keys that are derived from the password. They can verify a login, but a
 * client cannot log in with them.
 */
#ifndef BROKER_AUTHENTICATION_SCRAM_H
#define BROKER_AUTHENTICATION_SCRAM_H

#include "broker/config/config.h"
#include "protocol/base/bytes.h"

enum {
    SCRAM_DIGEST_MAX = 64,
    SCRAM_SALT_MAX = 128,
    SCRAM_ITERATIONS_MIN = 4096,
    SCRAM_ITERATIONS_DEFAULT = 8192, /* also used in challenges for unknown users */
    SCRAM_ITERATIONS_MAX = 16384,
    SCRAM_NAME_MAX = 255,
    SCRAM_NONCE_MAX = 256,
    SCRAM_MESSAGE_MAX = 4096, /* limit for the client's first message, which is stored */
};

struct scram_credential {
    int32_t iterations;
    uint8_t salt_len, salt[SCRAM_SALT_MAX];
    uint8_t stored_key[SCRAM_DIGEST_MAX], server_key[SCRAM_DIGEST_MAX];
};

/* Return whether Kafka's mechanism number is a SCRAM mechanism. */
static inline bool scram_is_mechanism(int mechanism)
{
    return mechanism == SASL_SCRAM_SHA_256 || mechanism == SASL_SCRAM_SHA_512;
}
/* Return the size of the mechanism's digests and keys in bytes. */
size_t scram_digest_size(enum sasl_mechanism mechanism);
/* Compute the HMAC of a text. `key` and `to` have scram_digest_size bytes. */
void scram_hmac(enum sasl_mechanism mechanism, const uint8_t *key, struct bytes text, uint8_t *to);
/* Compute the salted password, which has scram_digest_size bytes. This takes milliseconds. */
void scram_salt_password(enum sasl_mechanism mechanism, const char *password, struct bytes salt,
    int32_t iterations, uint8_t *salted);
/* Derive the two keys from a salted password, which has scram_digest_size bytes. */
void scram_derive_keys(
    enum sasl_mechanism mechanism, const uint8_t *salted, struct scram_credential *credential);
/* Derive the two keys from a password with the salt and the iterations of the credential. */
void scram_derive_from_password(
    enum sasl_mechanism mechanism, const char *password, struct scram_credential *credential);

/* Cut the attribute "KEY=VALUE" from the front of `rest`, with the comma after it. Returns false if
 * the message does not continue with this attribute. */
bool scram_cut(struct bytes *rest, char key, struct bytes *value) MUST_CHECK;

/* The state of one login. To initialize it, zero it and set `mechanism`. */
struct scram_exchange {
    enum sasl_mechanism mechanism;
    char name[SCRAM_NAME_MAX + 1];
    struct out header;   /* the client's first message up to its second comma: "n,," */
    struct out nonce;    /* the client's nonce; later with the server's appended */
    size_t client_nonce; /* length of the client's part of the nonce */
    struct out messages; /* the AuthMessage, which both sides sign */
    struct scram_credential credential;
    bool known;    /* false: there is no such user, so the login will fail */
    bool by_token; /* `name` is the id of a delegation token, and its HMAC the password */
};

/* Read the client's first message, and set `name` and `by_token`. Returns 0, or -EBADMSG if the
 * message is malformed or the client wants to act as another user. */
int scram_read_first(struct scram_exchange *exchange, struct bytes token) MUST_CHECK;
/* Append the server's first message to `to`. `nonce` is printable text without commas. */
void scram_challenge(struct scram_exchange *exchange, const struct scram_credential *credential,
    bool known, const char *nonce, struct out *to);
/* Verify the client's last message, and append the server's last message to `to`. Returns 0,
 * -EBADMSG if the message is malformed or has another nonce, or -EACCES if the proof is wrong. */
int scram_verify(struct scram_exchange *exchange, struct bytes token, struct out *to) MUST_CHECK;
/* Overwrite the keys and free the memory. */
void scram_done(struct scram_exchange *exchange);

#endif
