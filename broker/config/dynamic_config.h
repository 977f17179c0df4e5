/*
 * dynamic_config.h - configuration values that are set at run time (AlterConfigs,
 * IncrementalAlterConfigs): for this broker, for all brokers, for groups and for client metrics.
 * The values of a topic are stored with the topic.
 *
 * The values are persisted in the store (STORE_CONFIG). For a broker key, the order of precedence
 * is: the value for this broker, the value for all brokers, the value from the start of the
 * process, the default. broker->config holds the resulting values, so a change takes effect the
 * next time that code reads broker->config.
 *
 *   key    resource type u8, name
 *   value  format u8 = 1 | count u32, for each: name len u16, value len u32, name, value
 */
#ifndef BROKER_CONFIG_DYNAMIC_CONFIG_H
#define BROKER_CONFIG_DYNAMIC_CONFIG_H

#include "broker/config/config.h"
#include "broker/config/resource_config.h"

struct cursor;
struct dynamic_config;
struct platform;
struct storage;
struct write_batch;

/* Maximum number of resources of one type, such as groups, that may have a configuration. */
enum { DYNAMIC_CONFIG_RESOURCES_MAX = 10000 };

/* Kafka's numbers of config sources, in responses to DescribeConfigs and CreateTopics. */
enum config_origin {
    ORIGIN_TOPIC = 1,       /* set on the topic */
    ORIGIN_THIS_BROKER = 2, /* set at run time for this broker */
    ORIGIN_ALL_BROKERS = 3, /* set at run time for all brokers */
    ORIGIN_START = 4,       /* given to the broker at its start */
    ORIGIN_DEFAULT = 5,
    ORIGIN_LOGGER = 6,
    ORIGIN_CLIENT_METRICS = 7,
    ORIGIN_GROUP = 8,
};

/* The keys that are set on a resource, with their values. */
struct config_entries {
    struct topic_config_entry *items; /* in an arena */
    size_t count, capacity;
};

/* Copy the configuration **in_force, and apply the stored values to the copy. *in_force then points
 * to the copy until dynamic_config_destroy. The storage, the platform and the original
 * configuration must outlive the result. */
struct dynamic_config *dynamic_config_create(
    struct storage *storage, struct platform *platform, const struct broker_config **in_force);
void dynamic_config_destroy(struct dynamic_config *config);
/* Return the key that a name sets at run time: a key of the broker, or ssl.* of one listener
 * (listener.name.NAME.ssl.KEY). Returns NULL for other names. */
const struct config_key *dynamic_config_key_of(struct bytes name);
/* Preview a change: set *ret to the configuration with `list` as the values of this broker, or of
 * all brokers if `all_brokers` is set. The new values are visible only through
 * broker_config_listener_value. Free ret->extras with mem_free. */
void dynamic_config_preview(const struct dynamic_config *config, bool all_brokers,
    const struct config_entries *list, struct broker_config *ret);
/* Return a number that grows with each change of the broker's values at run time. */
uint64_t dynamic_config_version(const struct dynamic_config *config);

/* Return the value that was set for a broker's key at run time, or NULL if none was set. `origin`
 * is ORIGIN_THIS_BROKER or ORIGIN_ALL_BROKERS. The value is valid until the next change. */
const char *dynamic_config_text(
    const struct dynamic_config *config, const struct config_key *key, enum config_origin origin);

/* One synonym of a key. Kafka uses this word for every value that was set for the key and could be
 * in force: for this broker, for all brokers, in server.properties, or by default. Values of the
 * same setting in other units are synonyms, too (log.retention.hours for log.retention.ms). */
struct config_synonym {
    const char *name, *text;
    enum config_origin origin;
};
enum { CONFIG_SYNONYMS_MAX = 4 * CONFIG_KEY_SYNONYMS_MAX };
/* List the synonyms of a broker's key in the order of precedence, and return their number. As in
 * Kafka, the list starts with the first synonym that has the name of `key`. Texts are valid until
 * the next change. */
size_t dynamic_config_synonyms(const struct dynamic_config *config, const struct config_key *key,
    struct config_synonym links[CONFIG_SYNONYMS_MAX]);

/* Return the stored configuration of a resource, or null if there is none. The result is valid
 * until the next log_commit. Sets `ret_lsn` to the log position that must be durable before a
 * response may contain this configuration. */
struct bytes dynamic_config_stored(
    const struct dynamic_config *config, int8_t type, struct bytes name, uint64_t *ret_lsn);
/* Start to read a stored configuration, and return the number of its entries. dynamic_config_next
 * reads each of them. */
uint32_t dynamic_config_begin(struct bytes value, struct cursor *ret_cursor);
/* Read the next entry after dynamic_config_begin. Returns false if the list is damaged. */
bool dynamic_config_next(struct cursor *cursor, struct bytes *name, struct bytes *value);
/* Return the value of one key of a resource, or null if it is not set. The value is not
 * NUL-terminated, and is valid until the next log_commit. */
struct bytes dynamic_config_find(
    const struct dynamic_config *config, int8_t type, struct bytes name, const char *key_name);
/* Add the new configuration of a resource to the write batch, replacing the stored configuration.
 * An empty list deletes it. */
void dynamic_config_put(
    struct write_batch *writes, int8_t type, struct bytes name, const struct config_entries *list);
/* Return whether the resource may have a configuration: it already has one, or fewer than
 * DYNAMIC_CONFIG_RESOURCES_MAX resources of its type have one. */
bool dynamic_config_room(const struct dynamic_config *config, int8_t type, struct bytes name);
/* Reload the broker's stored values. Call this after committing a write batch that changes them. */
void dynamic_config_changed(struct dynamic_config *config);
/* Call `each` for the resources of a type that have a configuration, in the order of their names,
 * until `each` returns false. `each` must not call log_commit. */
void dynamic_config_each(const struct dynamic_config *config, int8_t type,
    bool (*each)(void *context, struct bytes name, uint64_t lsn), void *context);

/* Set the log level of the broker, which has only one logger. As in Kafka, the level is not
 * persisted. */
void dynamic_config_set_log_level(struct dynamic_config *config, int32_t level);

/* Return the settings of the log cleaner. The cleaner may use at most an eighth of memory.limit for
 * its table of keys. */
struct cleaner_config config_cleaner(const struct broker_config *config);

#endif
