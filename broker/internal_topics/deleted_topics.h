/*
 * deleted_topics.h - removes the committed offsets of deleted topics, and keeps the names of these
 * topics until then.
 *
 * The write batch that deletes a topic also stores a row of kind STORE_INTERNAL_TOPIC. Its key is
 * 'D' and the topic's id, its value is the topic's name. The row starts a scan of all committed
 * offsets, which is divided into pieces over many turns of the event loop. At the end of the scan
 * the row is removed. If a restart interrupts the scan, it starts again.
 *
 * Pending offsets of open transactions stay until the transactions end (transaction_coordinator.h).
 *
 * All functions run on the event loop's thread.
 */
#ifndef BROKER_INTERNAL_TOPICS_DELETED_TOPICS_H
#define BROKER_INTERNAL_TOPICS_DELETED_TOPICS_H

#include "protocol/base/bytes.h"
#include "protocol/kafka/uuid.h"

struct broker;
struct deleted_topics;
struct store_change;
struct topic;
struct write_batch;

enum {
    DELETED_TOPICS_VISITS_MAX = 1000,          /* offsets visited per piece */
    DELETED_TOPICS_UNIT_BYTES_MAX = 192 << 10, /* approximate size of a write batch */
    DELETED_TOPICS_PAUSE_MS = 2,               /* pause between pieces */
    /* pause if the ring of the write-ahead log was full */
    DELETED_TOPICS_RETRY_MS = 100,
};

struct deleted_topics *deleted_topics_create(struct broker *broker);
/* Stops the scan and frees the object. Does nothing if `deleted` is NULL. */
void deleted_topics_destroy(struct deleted_topics *deleted);
/* Adds a row with the topic's name to the write batch that deletes the topic. */
void deleted_topics_add(
    struct deleted_topics *deleted, struct write_batch *writes, const struct topic *topic);
/* Starts a scan of the committed offsets if `change` adds the row of a deleted topic
 * (deleted_topics_add). Call this function after every change of a row of kind
 * STORE_INTERNAL_TOPIC. */
void deleted_topics_changed(struct deleted_topics *deleted, const struct store_change *change);
/* Returns the name of a deleted topic, valid until the next log_commit. Returns null if the topic
 * is unknown or its offsets are already removed. */
struct bytes deleted_topics_name(const struct deleted_topics *deleted, const struct uuid *id);

#endif
