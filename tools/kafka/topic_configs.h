/* topic_configs.h - reads and writes the settings of a topic. */
#ifndef TOOLS_KAFKA_TOPIC_CONFIGS_H
#define TOOLS_KAFKA_TOPIC_CONFIGS_H

#include "tools/kafka/session.h"

/* Add the settings that were made for this topic to the JSON object `own`, and all settings that
 * apply to it to `all`, which may be NULL. A value that the cluster hides is null. Returns
 * EXIT_DONE, or another exit code after printing an error message. */
int topic_configs_read(
    struct session *session, const char *topic, json_t *own, json_t *all) MUST_CHECK;
/* Replace all settings that were made for this topic; the values are strings. Returns EXIT_DONE, or
 * another exit code after printing an error message. */
int topic_configs_replace(struct session *session, const char *topic, json_t *own) MUST_CHECK;

#endif
