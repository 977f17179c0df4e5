/* topic_admin.h - requests that create a topic, add partitions, and read or write its settings. */
#ifndef TOOLS_KAFKA_TOPIC_ADMIN_H
#define TOOLS_KAFKA_TOPIC_ADMIN_H

#include "tools/kafka/admin.h"

/* Create a topic with the cluster's number of replicas. `configs` is a JSON object of strings. With
 * `check_only`, the cluster only checks the request. */
struct failure topic_admin_create(struct session *session, const char *topic, int32_t partitions,
    json_t *configs, bool check_only) MUST_CHECK;
/* Increase the number of partitions to `total`. */
struct failure topic_admin_add_partitions(
    struct session *session, const char *topic, int32_t total, bool check_only) MUST_CHECK;

/* All settings that apply to a topic. */
struct topic_entries {
    const rd_kafka_ConfigEntry_t **items; /* part of `event` */
    size_t count;
    rd_kafka_event_t *event;
};

/* Get the settings. After success the caller destroys ret->event. */
struct failure topic_configs_describe(
    struct session *session, const char *topic, struct topic_entries *ret) MUST_CHECK;
/* Add the settings that were made for this topic to the JSON object `own`, and all settings that
 * apply to it to `all`, which may be NULL. A value that the cluster hides is null. Returns
 * EXIT_DONE, or another exit code after printing an error message. */
int topic_configs_read(
    struct session *session, const char *topic, json_t *own, json_t *all) MUST_CHECK;
/* Replace all settings that were made for this topic; the values are strings. */
struct failure topic_configs_replace(
    struct session *session, const char *topic, json_t *own) MUST_CHECK;

#endif
