/*
 * credentials.h - the SCRAM credentials of users: those in the store (STORE_USER), which clients
 * and `millrace users` change, and those of the configuration.
 *
 *   key    name of the user
 *   value  format u8 = 1 | count u8, for each: mechanism u8 (Kafka's number), iterations u32,
 *          salt length u8, salt, stored key, server key
 */
#ifndef BROKER_AUTHENTICATION_CREDENTIALS_H
#define BROKER_AUTHENTICATION_CREDENTIALS_H

#include "broker/authentication/scram.h"
#include "storage/storage.h"

struct broker;
struct credentials;

/* Maximum number of users with credentials in the store. */
enum { CREDENTIALS_USERS_MAX = 10000 };

/* All credentials of one user in the store. */
struct user_credentials {
    struct scram_credential of[SASL_MECHANISMS]; /* iterations 0: none */
};

/* Derive the credentials of the users in the configuration, which takes milliseconds for each. */
struct credentials *credentials_create(const struct broker_config *config);
void credentials_destroy(struct credentials *credentials);

/*
 * Find the credential with which a user logs in to a listener. The store takes precedence over the
 * configuration. For an unknown user, returns false and a dummy credential that matches no
 * password.
 *
 * The dummy stays the same until the broker ends. It has SCRAM_ITERATIONS_DEFAULT iterations, like
 * a configured user. So a client can detect that a stored user exists if that user's credential has
 * a different iteration count.
 */
bool credentials_find(const struct broker *broker, const struct listener_config *listener,
    enum sasl_mechanism mechanism, const char *name, struct scram_credential *ret);

/* Append the value of an entry of STORE_USER. Returns the number of credentials. */
uint8_t credentials_encode(struct out *to, const struct user_credentials *user);
/* Decode the value of an entry of STORE_USER. Returns false if this version cannot read it. */
bool credentials_decode(struct bytes value, struct user_credentials *ret);
/* Look up the stored credentials of a user. Returns false and zeros if there are none. `ret_lsn`:
 * the log position that must be durable before a response shows the result. */
bool credentials_stored(const struct storage *storage, struct bytes name,
    struct user_credentials *ret, uint64_t *ret_lsn);
/* Add the deletion of a user to the write batch. */
void credentials_delete(struct write_batch *writes, struct bytes name);

/* A change of one credential. */
struct credential_change {
    struct bytes name;
    int mechanism;      /* Kafka's number */
    bool deletes;       /* if set, the fields below are unused */
    int32_t iterations; /* SCRAM_ITERATIONS_MIN to SCRAM_ITERATIONS_MAX */
    struct bytes salt, salted_password;
};
/* Add a change to the write batch. A write batch may change each user only once. If the change is
 * not allowed, returns Kafka's error code and sets `ret_why` to a static text. */
int16_t credentials_change(const struct storage *storage, struct write_batch *writes,
    const struct credential_change *change, const char **ret_why);

#endif
