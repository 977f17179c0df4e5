/*
 * tombstones.h - stores the tombstones of __consumer_offsets and __transaction_state.
 *
 * These topics are made from rows of the store (internal_topics.h). A write batch that deletes such
 * a row also adds a tombstone row to STORE_INTERNAL_TOPIC, so that readers see the deletion after a
 * restart, too:
 *
 *     key    'T' | u64 number | u8 topic | u16 partition       (big-endian: the oldest row first)
 *     value  u64 time of deletion, ms | for each record: u32 length, record key     (little-endian)
 *
 * A row stays for log.cleaner.delete.retention.ms. If all rows take more than 1/TOMBSTONES_SHARE of
 * memory.limit, the oldest are removed earlier. The newest record of a partition always stays, so
 * that there is a record just before the end offset.
 *
 * All functions run on the event loop's thread.
 */
#ifndef BROKER_INTERNAL_TOPICS_TOMBSTONES_H
#define BROKER_INTERNAL_TOPICS_TOMBSTONES_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"

struct broker;
struct tombstones;
struct write_batch;
struct virtual_records;

enum {
    TOMBSTONES_SHARE = 32,        /* tombstones may take 1/32 of memory.limit */
    TOMBSTONES_VISITS_MAX = 1000, /* rows visited for one write batch */
    TOMBSTONES_CHECK_MS = 600000, /* time between two searches for old rows */
    TOMBSTONES_PAUSE_MS = 10,     /* pause between two write batches */
};

/* A callback into internal_topics.c, and its context. */
struct tombstones_topics {
    void *context;
    /* Returns whether the row with this lsn is the newest one of the partition. */
    bool (*is_last)(void *context, uint8_t topic, int32_t partition, uint64_t lsn);
};

struct tombstones *tombstones_create(struct broker *broker, const struct tombstones_topics *topics);
/* Cancels the timer and frees the object. Does nothing if `tombstones` is NULL. */
void tombstones_destroy(struct tombstones *tombstones);
/* Adds a tombstone row for the keys of `records` to the write batch. */
void tombstones_put(struct tombstones *tombstones, struct write_batch *writes, uint8_t topic,
    int32_t partition, const struct virtual_records *records);
/* Schedules the removal of old tombstone rows if they take too much memory in total. Call this
 * function after a tombstone row was added or removed. */
void tombstones_changed(struct tombstones *tombstones);

/* Reads the topic and partition from a key. Returns false if it is not the key of a tombstone
 * row. */
bool tombstone_key_parse(struct bytes key, uint8_t *ret_topic, int32_t *ret_partition);
/* Returns the time of the deletion from the value of a tombstone row. */
int64_t tombstone_time_ms(struct bytes value);
/* Adds the tombstone records of a row to `to`. `value` is the value of the row. */
void tombstone_write(struct bytes value, struct virtual_records *to);

#endif
