/*
 * internal_topics.h - __consumer_offsets and __transaction_state, for tools such as lag monitors
 * that read them. The topics have no logs: their records are made from rows of the store when they
 * are read (virtual_topic.h).
 *
 *     __consumer_offsets   STORE_OFFSET → OffsetCommit
 *                          STORE_GROUP, STORE_GROUP_MEMBER → records of groups (group_records.h)
 *     __transaction_state  STORE_TRANSACTION → TransactionLog
 *
 * Rows of these kinds must be deleted with internal_topics_delete, which adds a tombstone
 * (tombstones.h). After a topic is deleted, its committed offsets are deleted, too
 * (deleted_topics.h).
 *
 * The first byte of a key in STORE_INTERNAL_TOPIC is the type of the row: 'T' is a tombstone, 'D'
 * the name of a deleted topic, and 'S' marks that one of the two topics exists. Data of older
 * versions of Millrace has no 'S' rows, and no tombstones for its deletions.
 *
 * Clients read these topics like any other topic. Requests to change or delete them, or to write to
 * them, fail with INVALID_TOPIC_EXCEPTION. Requests to create them fail with TOPIC_ALREADY_EXISTS.
 * A topic starts to exist with its first row, or when a client looks for a coordinator or tries to
 * create the topic with Metadata or CreateTopics.
 */
#ifndef BROKER_INTERNAL_TOPICS_INTERNAL_TOPICS_H
#define BROKER_INTERNAL_TOPICS_INTERNAL_TOPICS_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/request/internal_rows.h"
#include "protocol/base/bytes.h"

struct broker;
struct internal_topics;
struct store_change;
struct topic;
struct write_batch;

/* Creates __consumer_offsets and __transaction_state, and indexes their rows in the broker's
 * storage. */
struct internal_topics *internal_topics_create(struct broker *broker);
/* Adds tombstones that are missing in data of older versions. Call this function after the group
 * coordinator was created and before clients connect. */
void internal_topics_start(struct internal_topics *topics);
/* Frees the topics. Call this function before the storage is destroyed. Does nothing for NULL. */
void internal_topics_destroy(struct internal_topics *topics);
/* Updates the indexes of both topics. Call this function after every change of the store. */
void internal_topics_store_changed(
    struct internal_topics *topics, const struct store_change *change);
/* Adds the deletion of a row to the write batch. If the row appears as records in an internal
 * topic, also adds tombstones for those records. */
void internal_topics_delete(
    struct internal_topics *topics, struct write_batch *writes, uint16_t kind, struct bytes key);
/* Records that the topic is deleted, so that its committed offsets are deleted later. `writes` is
 * the write batch that deletes the topic. */
void internal_topics_delete_topic(
    struct internal_topics *topics, struct write_batch *writes, const struct topic *topic);
/* Wakes fetches that wait for new records. Call this function once per turn of the event loop. */
void internal_topics_wake_readers(struct internal_topics *topics);
/* Makes the internal topic with this name exist for clients. Returns false if there is no internal
 * topic with this name, or if an ordinary topic already has the name. */
bool internal_topics_show(struct internal_topics *topics, struct bytes name);

#endif
