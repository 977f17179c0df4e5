/*
 * topic_view.h - read access to the broker's topics for groups whose partitions the broker assigns:
 * names, ids and partition counts. It is an interface so that tests can run groups without a
 * storage.
 */
#ifndef BROKER_GROUPS_TOPIC_VIEW_H
#define BROKER_GROUPS_TOPIC_VIEW_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/kafka/uuid.h"

struct request;
struct storage;

struct topic_info {
    const char *name; /* valid until the topics change */
    struct uuid id;
    int32_t partition_count;
};

struct topic_view {
    void *context;
    /* Return a number that changes when a topic is created or deleted or gets partitions. */
    uint64_t (*version)(void *context);
    /* Find a topic. Return false if it does not exist. */
    bool (*by_name)(void *context, struct bytes name, struct topic_info *ret_topic);
    bool (*by_id)(void *context, const struct uuid *id, struct topic_info *ret_topic);
    /* Get the topic whose name follows `after` in sorted order, or the first topic if `after` is
     * NULL. Returns false if there is none. */
    bool (*next)(void *context, const char *after, struct topic_info *ret_topic);
    /* Return whether the client may describe the topic; regular expressions match only these
     * topics. NULL: all topics may be described. */
    bool (*may_describe)(const struct request *client, const char *name);
    const struct request *client; /* the request that is being handled, or NULL */
    uint64_t access_version;      /* changes when the rights of clients change */
};

/* Return a view of the storage, which must outlive the view. */
struct topic_view topic_view_of(struct storage *storage);

#endif
