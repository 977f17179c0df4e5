/*
 * config_view.h - the value of a configuration key and its source, as DescribeConfigs and
 * CreateTopics return them.
 */
#ifndef BROKER_TOPICS_CONFIG_VIEW_H
#define BROKER_TOPICS_CONFIG_VIEW_H

#include "broker/config/dynamic_config.h"
#include "storage/topic_config.h"

struct request;

/* Checks that the client may perform `operation` (OPERATION_DESCRIBE_CONFIGS or
 * OPERATION_ALTER_CONFIGS) on a resource. `type` is a resource type such as RESOURCE_TOPIC. Returns
 * 0 or a Kafka authorization error. */
int16_t config_view_refusal(
    const struct request *request, int32_t operation, int8_t type, struct bytes name) MUST_CHECK;
/* Copies the values that are set on a resource into the request's arena. Also delays the response
 * until these values are durable. Returns false if the request has failed. */
bool config_view_read(struct request *request, int8_t type, struct bytes name,
    struct config_entries *ret_list) MUST_CHECK;
/* Returns whether DescribeConfigs lists the key even if it has no value. Kafka lists some keys,
 * such as those of older versions and of authorizers, only if they are set. */
bool config_view_includes_null(const struct config_key *key);
/* Returns the value that the broker computes for a key that has neither a value nor a default, such
 * as advertised.listeners. Returns NULL if there is none. The text is valid as long as the request
 * exists. */
const char *config_view_derived_value(struct request *request, const struct config_key *key);
/* Returns the broker's key that holds the default of a topic's key, or NULL. */
const struct config_key *config_view_broker_key(const struct topic_config_key *key);

struct config_view {
    struct bytes value; /* in the request's arena */
    enum config_origin origin;
};

/* Returns the value of a topic's key, and the source of that value. `effective` is the topic's
 * configuration with all defaults. `own_text` is the text that is set on the topic, or NULL. If the
 * request has failed, the returned value is null. */
struct config_view config_view_of_topic(struct request *request, const struct topic_config_key *key,
    const struct topic_config *effective, const char *own_text);
/* Returns the value that a topic sets for the key, or NULL. */
const char *config_view_topic_value(const struct topic_config_key *key,
    const struct topic_config_entry *entries, size_t entry_count);

#endif
