/*
 * topic_config.h - the configuration keys of topics: one table for parsing, defaults,
 * DescribeConfigs and the manual. Names, types and defaults are those of Kafka 4.3's TopicConfig;
 * `durability` is Millrace's own.
 */
#ifndef STORAGE_TOPIC_CONFIG_H
#define STORAGE_TOPIC_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum durability { DURABILITY_ACKS, DURABILITY_FSYNC, DURABILITY_INTERVAL, DURABILITY_OS };
enum cleanup_policy { CLEANUP_DELETE = 1, CLEANUP_COMPACT = 2 }; /* bits; a topic may have both */
enum timestamp_type { TIMESTAMP_CREATE = 0, TIMESTAMP_APPEND = 1 };

/* The parsed values of all topic keys, each in the unit of its key. If Kafka accepts -1 as
 * "unlimited" for a key, -1 has the same meaning here. */
struct topic_config {
    int32_t cleanup_policy;
    int64_t segment_bytes, segment_ms, segment_jitter_ms, segment_index_bytes, index_interval_bytes;
    int64_t retention_bytes, retention_ms, file_delete_delay_ms, delete_retention_ms;
    int64_t min_compaction_lag_ms, max_compaction_lag_ms;
    double min_cleanable_dirty_ratio;
    int64_t max_message_bytes, min_insync_replicas;
    int32_t timestamp_type;
    int64_t timestamp_before_max_ms, timestamp_after_max_ms;
    int32_t compression_type; /* id of the codec; -1: the producer's codec */
    int64_t compression_gzip_level, compression_lz4_level, compression_zstd_level;
    int64_t flush_messages, flush_ms;
    bool preallocate, unclean_leader_election;
    /* value of the key `durability`; topic_durability returns the effective value */
    int32_t durability;
};

/* One key that is set on a topic, with its value as text. */
struct topic_config_entry {
    char *name, *value;
};

enum config_type { /* types of Kafka's ConfigDef, with the numbers in DescribeConfigs */
    CONFIG_BOOLEAN = 1,
    CONFIG_STRING = 2,
    CONFIG_INT = 3,
    CONFIG_SHORT = 4,
    CONFIG_LONG = 5,
    CONFIG_DOUBLE = 6,
    CONFIG_LIST = 7,
    CONFIG_CLASS = 8,
    CONFIG_PASSWORD = 9,
};

struct topic_config_key {
    const char *name;        /* for example "retention.ms" */
    const char *broker_name; /* broker key that sets the default: "log.retention.ms"; NULL: none */
    const char *default_text;
    const char *doc; /* description for DescribeConfigs and the manual */
    /* describes the valid values, to follow "must be" in errors: "a whole number of at least 0" */
    const char *accepts;
    enum config_type type;
    bool effective; /* false: values are checked and stored, but have no effect */
    int (*parse)(struct topic_config *config, const char *text); /* returns 0 or -EINVAL */
    /*
     * Print the key's value in `config`. Some keys without effect have no field in struct
     * topic_config. For them this prints the default, and only topic.entries has the topic's value.
     */
    void (*print)(const struct topic_config *config, char *to, size_t size);
};

enum { TOPIC_CONFIG_VALUE_MAX = 4096 }; /* maximum length of a value in bytes */

/* Return the table of all keys, ordered by name. */
const struct topic_config_key *topic_config_keys(size_t *ret_count);
/* Return the key of this name, or NULL. */
const struct topic_config_key *topic_config_key(struct bytes name);
/* Return the defaults of Kafka 4.3. */
struct topic_config topic_config_default(void);
/* Parse a value and set its key. Blanks around the value are ignored. -ENOENT: unknown key;
 * -EINVAL: the value is invalid, or longer than TOPIC_CONFIG_VALUE_MAX. After an error, `error`
 * (may be NULL) contains an explanation of at most error_size bytes. */
int topic_config_set(struct topic_config *config, struct bytes name, struct bytes value,
    char *error, size_t error_size) MUST_CHECK;
/* Check that the values are consistent with each other. -EINVAL: two values contradict each other,
 * and `error` contains an explanation. */
int topic_config_check(
    const struct topic_config *config, char *error, size_t error_size) MUST_CHECK;
/* Return the effective durability. This is `durability`, unless flush.messages=1 or flush.ms
 * require more: flush.messages=1 means fsync, and any flush.ms means at least interval. */
enum durability topic_durability(const struct topic_config *config);

#endif
