/*
 * create_topics.h - adds new topics to a write batch, for CreateTopics and for the topics that
 * Metadata creates automatically.
 *
 * Each partition takes memory and a directory. So there is a limit on the partitions that one
 * request may create, and a limit on the broker's total number of partitions.
 */
#ifndef BROKER_TOPICS_CREATE_TOPICS_H
#define BROKER_TOPICS_CREATE_TOPICS_H

#include "broker/persistence/commit.h"
#include "broker/request/request.h"
#include "broker/request/topic_name.h"

enum {
    CREATE_TOPICS_PARTITIONS_MAX = 10000, /* for one request, as in Kafka */
    BROKER_PARTITIONS_MAX = 100000,
};

struct new_topic {
    struct bytes name;
    int32_t partitions;
    const struct topic_config_entry *entries;
    size_t entry_count;
    struct uuid id; /* set by create_topics_add; zero with validate_only */
};

/* The topics that one request creates. The caller sets request, validate_only and topics_max,
 * and zeroes the rest. If a handler runs again later, it must start with a new struct, since other
 * topics may have been created meanwhile. */
struct create_topics {
    struct request *request;
    struct commit *commit;  /* created with the first valid topic; NULL: nothing to commit */
    bool validate_only;     /* check the topics, add nothing to the write batch */
    struct name_set folded; /* all names with '.' or '_'; both characters count as equal */
    bool folded_ready;
    size_t topics_max;  /* maximum number of create_topics_add calls */
    int64_t partitions; /* number of partitions in the topics added so far */
};

/* Adds one topic to the write batch. Sets `ret_code` to 0 or to a Kafka error code; after an error,
 * `ret_message` has the reason. Do not add the same name twice. Returns false if the request has
 * failed; then the caller must return immediately. */
bool create_topics_add(struct create_topics *creation, struct new_topic *topic, int16_t *ret_code,
    struct bytes *ret_message) MUST_CHECK;

/* Returns whether a request that already creates `in_request` partitions may create `more`
 * additional partitions. If not, sets `ret_message` to the reason. */
bool create_topics_check_limits(
    struct request *request, int64_t in_request, int64_t more, struct bytes *ret_message);

#endif
