/*
 * virtual_topic.h - a read-only topic whose records are made from rows of the store at the moment
 * they are read. No log is written for it.
 *
 * A partition looks like a compacted log of all changes of its rows. Each row becomes one record or
 * a few. If the newest change of the row has the log position `lsn`, its n records have the offsets
 * lsn - n to lsn - 1. So offsets never repeat, they have gaps, and a reader at the end of the
 * partition sees each new change.
 *
 * A deleted row has no records any more. So the write batch that deletes the row also stores a
 * separate row that contains the tombstones (virtual_topic_tombstones). This way there is always a
 * record just before the end offset of a partition.
 *
 * The callbacks of struct virtual_topic_kind decide what the records contain (internal_topics.c).
 *
 * Records can be read as soon as they are in the store, which may be before they are durable. So a
 * response with records must wait until topic->lsn is durable. All functions run on the event
 * loop's thread.
 */
#ifndef BROKER_INTERNAL_TOPICS_VIRTUAL_TOPIC_H
#define BROKER_INTERNAL_TOPICS_VIRTUAL_TOPIC_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/kafka/uuid.h"
#include "storage/storage.h"

enum {
    VIRTUAL_TOPIC_READ_MAX = 64 << 10,  /* bytes per read, or one record if that is larger */
    VIRTUAL_TOPIC_BATCH_MAX = 16 << 10, /* bytes per record batch, or one record if larger */
    VIRTUAL_TOPIC_SCAN_MAX = 1024,      /* rows that one read or one part of a search visits */
    VIRTUAL_TOPIC_RECORDS_MAX = 16,     /* records per row */
};

/* The records of one row, in the order of their offsets. */
struct virtual_records {
    struct out bytes;
    size_t count;
    struct virtual_record {
        size_t key_at, key_len, value_at, value_len; /* positions and lengths in `bytes` */
        bool tombstone;
    } records[VIRTUAL_TOPIC_RECORDS_MAX];
};

/* Callbacks that turn the rows of one kind into records. They get key and value as stored, and must
 * skip a row that they cannot decode. */
struct virtual_topic_kind {
    uint16_t kind; /* enum store_kind */
    /* Returns the partition that has the row's records, or -1 if there is none. */
    int32_t (*partition)(void *context, struct bytes key);
    /* Returns the timestamp of the row's records. */
    int64_t (*time_ms)(void *context, struct bytes key, struct bytes value);
    /* Adds the row's records to `to`, at most VIRTUAL_TOPIC_RECORDS_MAX. If `deleted` is set, the
     * row is about to be deleted, so the callback adds tombstones instead. Calls for an unchanged
     * row may differ only by adding or removing records at the front. This way the last record
     * keeps its offset. */
    void (*write)(void *context, struct bytes key, struct bytes value, bool deleted,
        struct virtual_records *to);
};

struct virtual_topic_settings {
    const char *name;
    int32_t partitions;
    const struct topic_config_entry *entries; /* the topic's configuration */
    size_t entry_count;
    const struct virtual_topic_kind *kinds;
    size_t kind_count;
    void *context; /* passed to the callbacks */
    uint64_t end;  /* no partition has a lower end offset than this */
};

struct virtual_topic;

/* Builds an index of the rows in the store. After that, call virtual_topic_store_changed for every
 * change. The topic exists for clients once a partition has, or ever had, a record, or after
 * virtual_topic_show. `settings` must outlive the topic. */
struct virtual_topic *virtual_topic_create(const struct virtual_topic_settings *settings,
    struct platform *platform, struct storage *storage);
/* Frees the topic. Call this function after the last read and before the storage is destroyed. Does
 * nothing for NULL. */
void virtual_topic_destroy(struct virtual_topic *virtual);
/* Makes the topic visible to clients, and returns it. If an ordinary topic already has the name,
 * returns NULL and logs a warning the first time. */
struct topic *virtual_topic_show(struct virtual_topic *virtual);
bool virtual_topic_is_shown(const struct virtual_topic *virtual);
/* Updates the index after a change of the store. Ignores changes of rows that this topic does not
 * show. */
void virtual_topic_store_changed(struct virtual_topic *virtual, const struct store_change *change);
/* Wakes fetches that wait for partitions which have changed. Call this function once per turn of
 * the event loop. */
void virtual_topic_wake_readers(struct virtual_topic *virtual);

/* Returns the tombstones for a row's records, and sets `ret_partition` to their partition. Call
 * this function before the row is deleted, and add the tombstones to the same write batch. If the
 * row is not in this topic, the result has count 0 and `ret_partition` is not set. The result is
 * valid until the next call. */
const struct virtual_records *virtual_topic_tombstones(
    struct virtual_topic *virtual, uint16_t kind, struct bytes key, int32_t *ret_partition);
/* Returns whether the newest row of the partition has this lsn. */
bool virtual_topic_ends_at(const struct virtual_topic *virtual, int32_t partition, uint64_t lsn);
/* Returns whether there is a record just before the partition's end offset, or the partition is
 * empty. */
bool virtual_topic_end_has_record(const struct virtual_topic *virtual, int32_t partition);

/* Appends a record; meant for the `write` callbacks. If value.data is NULL, the record is a
 * tombstone. */
void virtual_record_add(struct virtual_records *to, struct bytes key, struct bytes value);

#endif
