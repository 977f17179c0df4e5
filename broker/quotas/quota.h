/*
 * quota.h - the quotas of clients as they are configured: entities, their limits, and the order of
 * precedence.
 *
 * An entity is a user, a client id, both, or an IP address. Instead of a name, an entity may have
 * "the default", which matches every name that has no more specific entity. The store keeps the
 * limits of an entity in an entry of STORE_QUOTA:
 *
 *   key    for user, client id and address: 0 if the entity has no such name, 1 for the default, or
 *          2 | length u16 | name
 *   value  format u8 = 1 | count u8, for each limit: enum quota_kind u8, value u64 (the bits of a
 *          double)
 */
#ifndef BROKER_QUOTAS_QUOTA_H
#define BROKER_QUOTAS_QUOTA_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"

/* The kinds of limits. The store contains these numbers. */
enum quota_kind {
    QUOTA_PRODUCE,    /* producer_byte_rate: bytes per second */
    QUOTA_FETCH,      /* consumer_byte_rate: bytes per second */
    QUOTA_REQUEST,    /* request_percentage: time of the event loop in percent */
    QUOTA_MUTATION,   /* controller_mutation_rate: created and deleted partitions per second */
    QUOTA_CONNECTION, /* connection_creation_rate: new connections per second of an address */
    QUOTA_KINDS,
};

/* The types of names that an entity has. The store contains them in this order. */
enum quota_type { QUOTA_USER, QUOTA_CLIENT_ID, QUOTA_IP, QUOTA_TYPES };

enum {
    QUOTA_NAME_MAX = 255,        /* bytes of a name */
    QUOTA_ENTITIES_MAX = 10000,  /* entities with limits */
    QUOTA_ADDRESS_TEXT_MAX = 46, /* bytes of an address as text, with NUL */
};

/* One name of an entity. */
struct quota_name {
    bool present;      /* false: the entity has no name of this type */
    struct bytes text; /* null: the default */
};

struct quota_entity {
    struct quota_name names[QUOTA_TYPES];
};

/* The limits of an entity. 0: no limit. */
struct quota_limits {
    double of[QUOTA_KINDS];
};

bool quota_limits_equal(const struct quota_limits *a, const struct quota_limits *b);

/* Return Kafka's name of a kind or a type. */
const char *quota_kind_name(enum quota_kind kind);
const char *quota_type_name(enum quota_type type);
/* Look up a kind or a type by Kafka's name. Return false if there is none with this name. */
bool quota_kind_find(struct bytes name, enum quota_kind *ret);
bool quota_type_find(struct bytes name, enum quota_type *ret);

/* Return NULL if the entity is valid, or else the reason why it is not. */
const char *quota_entity_fault(const struct quota_entity *entity);
/* Return NULL if the entity may have this limit, or else a static text with the reason. */
const char *quota_limit_fault(
    const struct quota_entity *entity, enum quota_kind kind, double value);
/* Write an address in the canonical form that the store uses (an IPv6 address has several
 * spellings). Returns false if `name` is not a numeric address. */
bool quota_address_text(struct bytes name, char text[static QUOTA_ADDRESS_TEXT_MAX]);

/* Append the key or the value of the entry in the store. */
void quota_key_encode(const struct quota_entity *entity, struct out *out);
void quota_value_encode(const struct quota_limits *limits, struct out *out);
/* Decode an entry; the names point into `key`. Return false if this version cannot read it. */
bool quota_key_decode(struct bytes key, struct quota_entity *ret);
bool quota_value_decode(struct bytes value, struct quota_limits *ret);

/* A limit that applies to a client. */
struct quota_match {
    double limit; /* 0: the client has no limit */
    /* Whether usage is measured separately for each user and for each client id. Clients share one
     * rate if they have the same values for the names that are selected here. */
    bool by_user, by_client_id;
};
/* Find the limit that applies to a client. As in Kafka, the most specific entity that has a limit
 * wins. `lookup` returns the limit of an entity, or 0 if it has none. */
struct quota_match quota_find(struct bytes user, struct bytes client_id,
    double (*lookup)(void *context, const struct quota_entity *entity), void *context);

#endif
