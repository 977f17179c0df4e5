/*
 * api.h - one row per API of Kafka that the broker serves, with its handler.
 *
 * The response to ApiVersions, the dispatch and the table of `millrace serve --print-apis` are made
 * from these rows and from nothing else.
 */
#ifndef BROKER_REQUEST_API_H
#define BROKER_REQUEST_API_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct request;

/* Names, message tables and version ranges come from the schema (api_schema_find in
 * protocol/kafka/messages.h). The schema has two ranges for each API: the versions that are served,
 * and those that ApiVersions lists. The ranges differ where clients need that. Produce version 0 is
 * listed but not served, because librdkafka up to 2.11.0 silently stops compressing if version 0 is
 * missing (KAFKA-18659). A request with a version that is not served closes the connection, as in
 * Kafka. Only ApiVersions returns an error instead (KIP-511). */
struct api {
    int16_t key;
    void (*handle)(struct request *request);
    /* Requests of this API are handled even if there is no memory for responses. Set for APIs whose
     * responses are about as long as their requests, and for Fetch, whose handler itself waits
     * until there is memory for its response. */
    bool brief;
};

/* Return all APIs that the broker serves, sorted by key. */
const struct api *api_table(size_t *ret_count);
/* Return the API with this key, or NULL if the broker does not serve it. */
const struct api *api_find(int16_t key);

/* An API that Kafka 4.3 has for clients or tools and that Millrace does not serve. --print-apis
 * prints these APIs with the reason. APIs between brokers and controllers are left out. */
struct absent_api {
    int16_t key;
    const char *name;
    const char *why;
};
/* Return all absent APIs, sorted by key. */
const struct absent_api *absent_apis(size_t *ret_count);

/* Handlers, in handle_<family>.c. */
void handle_api_versions(struct request *request);
void handle_sasl_handshake(struct request *request);
void handle_sasl_authenticate(struct request *request);
void handle_describe_user_scram_credentials(struct request *request);
void handle_alter_user_scram_credentials(struct request *request);
void handle_create_delegation_token(struct request *request);
void handle_renew_delegation_token(struct request *request);
void handle_expire_delegation_token(struct request *request);
void handle_describe_delegation_token(struct request *request);
void handle_describe_client_quotas(struct request *request);
void handle_alter_client_quotas(struct request *request);
void handle_describe_acls(struct request *request);
void handle_create_acls(struct request *request);
void handle_delete_acls(struct request *request);
void handle_metadata(struct request *request);
void handle_produce(struct request *request);
void handle_fetch(struct request *request);
void handle_list_offsets(struct request *request);
void handle_offset_for_leader_epoch(struct request *request);
void handle_find_coordinator(struct request *request);
void handle_join_group(struct request *request);
void handle_sync_group(struct request *request);
void handle_heartbeat(struct request *request);
void handle_leave_group(struct request *request);
void handle_offset_commit(struct request *request);
void handle_offset_fetch(struct request *request);
void handle_describe_groups(struct request *request);
void handle_list_groups(struct request *request);
void handle_consumer_group_heartbeat(struct request *request);
void handle_consumer_group_describe(struct request *request);
void handle_create_topics(struct request *request);
void handle_delete_topics(struct request *request);
void handle_create_partitions(struct request *request);
void handle_init_producer_id(struct request *request);
void handle_alter_configs(struct request *request);
void handle_incremental_alter_configs(struct request *request);
void handle_list_config_resources(struct request *request);
void handle_delete_records(struct request *request);
void handle_delete_groups(struct request *request);
void handle_offset_delete(struct request *request);
void handle_elect_leaders(struct request *request);
void handle_alter_partition_reassignments(struct request *request);
void handle_list_partition_reassignments(struct request *request);
void handle_alter_replica_log_dirs(struct request *request);
void handle_describe_log_dirs(struct request *request);
void handle_describe_producers(struct request *request);
void handle_describe_topic_partitions(struct request *request);
void handle_update_features(struct request *request);
void handle_describe_quorum(struct request *request);
void handle_add_partitions_to_txn(struct request *request);
void handle_add_offsets_to_txn(struct request *request);
void handle_end_txn(struct request *request);
void handle_write_txn_markers(struct request *request);
void handle_txn_offset_commit(struct request *request);
void handle_describe_transactions(struct request *request);
void handle_list_transactions(struct request *request);
void handle_share_group_heartbeat(struct request *request);
void handle_share_group_describe(struct request *request);
void handle_share_fetch(struct request *request);
void handle_share_acknowledge(struct request *request);
void handle_describe_share_group_offsets(struct request *request);
void handle_alter_share_group_offsets(struct request *request);
void handle_delete_share_group_offsets(struct request *request);
void handle_describe_configs(struct request *request);
void handle_describe_cluster(struct request *request);

#endif
