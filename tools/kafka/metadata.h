/* metadata.h - requests and sorts the metadata of a cluster. */
#ifndef TOOLS_KAFKA_METADATA_H
#define TOOLS_KAFKA_METADATA_H

#include <jansson.h>
#include <librdkafka/rdkafka.h>

/* Get the metadata of `topic`, or of all topics if it is NULL. The caller destroys *ret. */
rd_kafka_resp_err_t metadata_request(
    rd_kafka_t *rk, const char *topic, int timeout_ms, const struct rd_kafka_metadata **ret);
/* Return the error in the metadata of one topic. */
rd_kafka_resp_err_t metadata_topic_error(const struct rd_kafka_metadata *metadata);

/* Sort topics by name. */
void metadata_sort_topics(const struct rd_kafka_metadata *metadata);
/* Sort partitions by id. */
void metadata_sort_partitions(const struct rd_kafka_metadata_topic *topic);
/* Return the ids of brokers as a JSON array. */
json_t *metadata_ids_as_json(const int32_t *ids, int count);

#endif
