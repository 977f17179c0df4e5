/*
 * See internal_topics.h.
 *
 * Record keys start with their type, and values with their version. The versions are those that
 * Kafka 4.3 writes. To add a kind of record, add a row to offsets_kinds or transactions_kinds and
 * write its callbacks. The records of groups and members are in group_records.c.
 */
#include "broker/internal_topics/internal_topics.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/groups/group_coordinator.h"
#include "broker/internal_topics/deleted_topics.h"
#include "broker/internal_topics/group_records.h"
#include "broker/internal_topics/tombstones.h"
#include "broker/internal_topics/virtual_topic.h"
#include "broker/persistence/commit.h"
#include "broker/request/broker.h"
#include "broker/transactions/transaction.h"
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/codec.h"
#include "protocol/kafka/messages.h"

enum key_type { /* Kafka's CoordinatorRecordType; each topic has its own numbers */
    KEY_TRANSACTION_LOG = 0,
    KEY_OFFSET_COMMIT = 1,
};
enum {
    OFFSET_COMMIT_VERSION = 4,
    /* the only version with an expiration time; it has no leader epoch and no topic id */
    OFFSET_COMMIT_EXPIRES_VERSION = 1,
    TRANSACTION_LOG_VERSION = 1,
};

/* The topics' numbers in rows of STORE_INTERNAL_TOPIC. */
enum { OFFSETS, TRANSACTIONS, TOPIC_COUNT };

struct internal_topics {
    struct broker *broker;
    struct virtual_topic_settings settings[TOPIC_COUNT];
    struct virtual_topic *virtual[TOPIC_COUNT];
    struct tombstones *tombstones;
    struct deleted_topics *deleted;
};

static const struct broker *internal_topics_broker(void *context)
{
    return ((const struct internal_topics *)context)->broker;
}

/* ---- committed offsets --------------------------------------------------------------------- */

/* Returns the partition for a group id or transactional id, or -1 if the id is null. */
static int32_t id_partition(struct bytes id)
{
    return id.data ? internal_topic_partition(id, INTERNAL_TOPIC_PARTITIONS) : -1;
}

static int32_t offset_partition(void *context, struct bytes key)
{
    struct group_partition row;
    return group_partition_parse(key, &row) ? id_partition(row.group) : -1;
}

static int64_t offset_time(void *context, struct bytes key, struct bytes value)
{
    struct committed_offset offset;
    return committed_offset_decode(value, &offset) ? offset.commit_ms : -1;
}

enum { NAME_SIZE = 37 };

/* Returns the name of the topic. If the topic was deleted and its name is no longer stored, returns
 * the topic id in hexadecimal instead, written into `buffer`. */
static struct bytes topic_name(
    const struct internal_topics *topics, const struct uuid *id, char buffer[NAME_SIZE])
{
    const struct topic *topic = storage_topic_by_id(topics->broker->storage, id);
    struct bytes name = topic ? bytes_text(topic->name) : deleted_topics_name(topics->deleted, id);
    if (name.data)
        return name;
    for (size_t i = 0; i < sizeof(id->b); i++)
        (void)snprintf(buffer + 2 * i, 3, "%02x", id->b[i]);
    return bytes_text(buffer);
}

static void offset_write(
    void *context, struct bytes key, struct bytes value, bool deleted, struct virtual_records *to)
{
    const struct internal_topics *topics = context;
    struct group_partition row;
    struct committed_offset offset;
    struct offset_commit_key record_key;
    struct offset_commit_value record;
    if (!group_partition_parse(key, &row) || !committed_offset_decode(value, &offset))
        return;
    char buffer[NAME_SIZE];
    codec_defaults(&offset_commit_key_message, &record_key);
    record_key.group = row.group;
    record_key.topic = topic_name(topics, &row.id.topic_id, buffer);
    record_key.partition = row.id.partition;
    codec_defaults(&offset_commit_value_message, &record);
    if (!deleted) {
        record.offset = offset.offset;
        record.leader_epoch = offset.leader_epoch;
        record.metadata = bytes_or_empty(offset.metadata);
        record.commit_timestamp = offset.commit_ms;
        record.topic_id = row.id.topic_id;
    }
    bool expires = !deleted && offset.expire_ms;
    if (expires)
        record.expire_timestamp = offset.expire_ms;
    internal_record_add(to, KEY_OFFSET_COMMIT, &offset_commit_key_message, &record_key,
        expires ? OFFSET_COMMIT_EXPIRES_VERSION : OFFSET_COMMIT_VERSION,
        !deleted ? &offset_commit_value_message : NULL, &record);
}

/* ---- groups -------------------------------------------------------------------------------- */

static int32_t key_partition(void *context, struct bytes key)
{
    return id_partition(key);
}

static int32_t member_partition(void *context, struct bytes key)
{
    return id_partition(member_records_group(key));
}

static int64_t group_time(void *context, struct bytes key, struct bytes value)
{
    return group_records_time_ms(value);
}

static void group_write(
    void *context, struct bytes key, struct bytes value, bool deleted, struct virtual_records *to)
{
    group_records_write(internal_topics_broker(context), key, value, deleted, to);
}

static int64_t member_time(void *context, struct bytes key, struct bytes value)
{
    return member_records_time_ms(internal_topics_broker(context), key);
}

static void member_write(
    void *context, struct bytes key, struct bytes value, bool deleted, struct virtual_records *to)
{
    member_records_write(internal_topics_broker(context), key, value, deleted, to);
}

/* ---- transactions -------------------------------------------------------------------------- */

static int64_t transaction_time(void *context, struct bytes key, struct bytes value)
{
    struct transaction transaction = { 0 };
    transaction_init(&transaction, bytes_of("", 0));
    int64_t time_ms = transaction_decode(&transaction, value) == 0 ? transaction.now.update_ms : -1;
    transaction_done(&transaction);
    return time_ms;
}

/* Fills the partitions of the record, grouped by topic. The partition numbers are written to
 * `numbers`, to which the record points. */
static void partitions_write(const struct internal_topics *topics,
    const struct transaction *transaction, struct transaction_log_value *record, int32_t *numbers)
{
    struct transaction_log_value_partitions_schema *row = NULL;
    const struct uuid *id = NULL;
    size_t used = 0; /* how many of `numbers` are used */
    for (size_t i = 0; i < transaction->partition_count; i++) {
        const struct topic_partition *partition = &transaction->partitions[i];
        if (!id || !uuid_equal(*id, partition->topic_id)) {
            const struct topic *topic =
                storage_topic_by_id(topics->broker->storage, &partition->topic_id);
            id = &partition->topic_id;
            row = NULL;
            if (!topic && !uuid_zero(*id))
                continue; /* the topic was deleted */
            row = &record->transaction_partitions[record->transaction_partitions_count++];
            row->topic = bytes_text(topic ? topic->name : topics->settings[OFFSETS].name);
            row->partition_ids = &numbers[used];
        }
        if (!row)
            continue;
        numbers[used++] = partition->partition;
        row->partition_ids_count++;
    }
}

static void transaction_fill(const struct internal_topics *topics,
    const struct transaction *transaction, struct transaction_log_value *record)
{
    const struct transaction_fields *now = &transaction->now;
    record->producer_id = now->producer_id;
    record->previous_producer_id = now->previous_producer_id;
    record->producer_epoch = now->epoch;
    record->transaction_timeout_ms = now->timeout_ms;
    record->transaction_status = (int8_t)now->state;
    record->transaction_last_update_timestamp_ms = now->update_ms;
    record->transaction_start_timestamp_ms = now->start_ms;
    record->transaction_partitions_count = -1;
    record->transaction_partitions = NULL;
    if (now->state == TRANSACTION_EMPTY)
        return;
    record->transaction_partitions_count = 0;
    record->transaction_partitions =
        mem_zalloc(transaction->partition_count + 1, sizeof(*record->transaction_partitions));
    int32_t *numbers = mem_zalloc(transaction->partition_count + 1, sizeof(*numbers));
    partitions_write(topics, transaction, record, numbers);
    /* If the record has partitions, its first row points to `numbers`, and transaction_write frees
     * that array. Otherwise free it here. */
    if (!record->transaction_partitions_count)
        mem_free(numbers);
}

static void transaction_write(
    void *context, struct bytes key, struct bytes value, bool deleted, struct virtual_records *to)
{
    struct transaction transaction = { 0 };
    struct transaction_log_key record_key;
    struct transaction_log_value record;
    codec_defaults(&transaction_log_key_message, &record_key);
    record_key.transactional_id = key;
    codec_defaults(&transaction_log_value_message, &record);
    transaction_init(&transaction, key);
    bool good = transaction_decode(&transaction, value) == 0;
    if (good && !deleted)
        transaction_fill(context, &transaction, &record);
    if (good)
        internal_record_add(to, KEY_TRANSACTION_LOG, &transaction_log_key_message, &record_key,
            TRANSACTION_LOG_VERSION, !deleted ? &transaction_log_value_message : NULL, &record);
    if (good && !deleted && record.transaction_partitions_count > 0)
        mem_free(record.transaction_partitions[0].partition_ids);
    if (good && !deleted)
        mem_free(record.transaction_partitions);
    transaction_done(&transaction);
}

/* ---- tombstones ---------------------------------------------------------------------------- */

static int32_t tombstone_partition(struct bytes key, uint8_t wanted)
{
    uint8_t topic;
    int32_t partition;
    return tombstone_key_parse(key, &topic, &partition) && topic == wanted ? partition : -1;
}

static int32_t offsets_tombstone_partition(void *context, struct bytes key)
{
    return tombstone_partition(key, OFFSETS);
}

static int32_t transactions_tombstone_partition(void *context, struct bytes key)
{
    return tombstone_partition(key, TRANSACTIONS);
}

static int64_t tombstone_time(void *context, struct bytes key, struct bytes value)
{
    return tombstone_time_ms(value);
}

static void tombstone_records(
    void *context, struct bytes key, struct bytes value, bool deleted, struct virtual_records *to)
{
    tombstone_write(value, to);
}

/* ---- the two topics ------------------------------------------------------------------------ */

static const struct virtual_topic_kind offsets_kinds[] = {
    { STORE_OFFSET, offset_partition, offset_time, offset_write },
    { STORE_GROUP, key_partition, group_time, group_write },
    { STORE_GROUP_MEMBER, member_partition, member_time, member_write },
    { STORE_INTERNAL_TOPIC, offsets_tombstone_partition, tombstone_time, tombstone_records },
};
static const struct virtual_topic_kind transactions_kinds[] = {
    { STORE_TRANSACTION, key_partition, transaction_time, transaction_write },
    { STORE_INTERNAL_TOPIC, transactions_tombstone_partition, tombstone_time, tombstone_records },
};

/* The configuration of the topics, which is the same as in Kafka. */
static const struct topic_config_entry offsets_entries[] = {
    { (char *)(uintptr_t) "cleanup.policy", (char *)(uintptr_t) "compact" },
    { (char *)(uintptr_t) "compression.type", (char *)(uintptr_t) "producer" },
    { (char *)(uintptr_t) "segment.bytes", (char *)(uintptr_t) "104857600" },
};
static const struct topic_config_entry transactions_entries[] = {
    { (char *)(uintptr_t) "cleanup.policy", (char *)(uintptr_t) "compact" },
    { (char *)(uintptr_t) "compression.type", (char *)(uintptr_t) "uncompressed" },
    { (char *)(uintptr_t) "segment.bytes", (char *)(uintptr_t) "104857600" },
    { (char *)(uintptr_t) "unclean.leader.election.enable", (char *)(uintptr_t) "false" },
};

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

static const struct virtual_topic_settings topic_settings[TOPIC_COUNT] = {
    [OFFSETS] = { .name = "__consumer_offsets",
        .partitions = INTERNAL_TOPIC_PARTITIONS,
        .entries = offsets_entries,
        .entry_count = COUNT_OF(offsets_entries),
        .kinds = offsets_kinds,
        .kind_count = COUNT_OF(offsets_kinds) },
    [TRANSACTIONS] = { .name = "__transaction_state",
        .partitions = INTERNAL_TOPIC_PARTITIONS,
        .entries = transactions_entries,
        .entry_count = COUNT_OF(transactions_entries),
        .kinds = transactions_kinds,
        .kind_count = COUNT_OF(transactions_kinds) },
};

void internal_topics_delete_topic(
    struct internal_topics *topics, struct write_batch *writes, const struct topic *topic)
{
    deleted_topics_add(topics->deleted, writes, topic);
}

/* ---- deletions and the ends of partitions --------------------------------------------------- */

static bool partition_ends_at(void *context, uint8_t topic, int32_t partition, uint64_t lsn)
{
    const struct internal_topics *topics = context;
    return topic < TOPIC_COUNT && virtual_topic_ends_at(topics->virtual[topic], partition, lsn);
}

enum { SHOWN_MARK = 'S' };

static bool internal_topic_is_marked(const struct internal_topics *topics, unsigned topic)
{
    const uint8_t key[] = { SHOWN_MARK, (uint8_t)topic };
    struct bytes value;
    return store_get(
        topics->broker->storage, STORE_INTERNAL_TOPIC, bytes_of(key, sizeof(key)), &value, NULL);
}

/* Adds the topic's 'S' row to the write batch. This row means that the topic exists, and that all
 * later deletions have tombstones. */
static void mark_put(struct write_batch *writes, unsigned topic)
{
    const uint8_t key[] = { SHOWN_MARK, (uint8_t)topic };
    write_batch_put(writes, STORE_INTERNAL_TOPIC, bytes_of(key, sizeof(key)), bytes_of("", 0));
}

void internal_topics_delete(
    struct internal_topics *topics, struct write_batch *writes, uint16_t kind, struct bytes key)
{
    for (unsigned i = 0; i < TOPIC_COUNT; i++) {
        int32_t partition;
        const struct virtual_records *records =
            virtual_topic_tombstones(topics->virtual[i], kind, key, &partition);
        if (!records->count)
            continue;
        if (!internal_topic_is_marked(topics, i))
            mark_put(writes, i);
        tombstones_put(topics->tombstones, writes, (uint8_t)i, partition, records);
    }
    write_batch_put(writes, kind, key, (struct bytes){ 0 });
}

/* Adds a tombstone to every partition that has no record just before its end offset. The key of the
 * tombstone has an empty group id or transactional id, which no client can use. */
static void partition_ends_repair(
    struct internal_topics *topics, unsigned topic, struct write_batch *writes)
{
    static const uint8_t keys[TOPIC_COUNT][4] = {
        [OFFSETS] = { 0, 2, 0, 0 },      /* GroupMetadataKey */
        [TRANSACTIONS] = { 0, 0, 0, 0 }, /* TransactionLogKey */
    };
    struct virtual_records records = { 0 };
    virtual_record_add(&records, bytes_of(keys[topic], sizeof(keys[topic])), (struct bytes){ 0 });
    for (int32_t p = 0; p < INTERNAL_TOPIC_PARTITIONS; p++)
        if (!virtual_topic_end_has_record(topics->virtual[topic], p))
            tombstones_put(topics->tombstones, writes, (uint8_t)topic, p, &records);
    out_done(&records.bytes);
}

/* Commits the 'S' row, which marks that the topic exists for clients, and repairs the ends of the
 * topic's partitions. A failed commit is retried at the next start of the broker, or when the next
 * client asks for the topic. */
static void internal_topic_mark(struct internal_topics *topics, unsigned topic)
{
    struct commit *commit = commit_create_background(topics->broker);
    mark_put(&commit->writes, topic);
    partition_ends_repair(topics, topic, &commit->writes);
    (void)!commit_run(commit); /* after an error, a later call tries again */
}

/* ---- create and destroy -------------------------------------------------------------------- */

/* Returns the lowest end offset that a partition of the topic may have. Older versions of Millrace
 * stored no tombstones for deleted rows, only the lsn of the newest deletion. With such data, no
 * partition may end before that lsn. */
static uint64_t least_end(const struct internal_topics *topics, unsigned topic)
{
    uint64_t end = 0;
    for (size_t i = 0;
         !internal_topic_is_marked(topics, topic) && i < topic_settings[topic].kind_count; i++) {
        uint64_t lsn = store_deleted(topics->broker->storage, topic_settings[topic].kinds[i].kind);
        end = lsn > end ? lsn : end;
    }
    return end;
}

struct internal_topics *internal_topics_create(struct broker *broker)
{
    struct internal_topics *topics = mem_zalloc(1, sizeof(*topics));
    struct tombstones_topics ends = { .context = topics, .is_last = partition_ends_at };
    topics->broker = broker;
    broker->internal_rows = (struct internal_rows){ .delete_row = internal_topics_delete,
        .show = internal_topics_show };
    topics->tombstones = tombstones_create(broker, &ends);
    topics->deleted = deleted_topics_create(broker);
    for (unsigned i = 0; i < TOPIC_COUNT; i++) {
        topics->settings[i] = topic_settings[i];
        topics->settings[i].context = topics;
        topics->settings[i].end = least_end(topics, i);
        topics->virtual[i] = virtual_topic_create(
            &topics->settings[i], broker->platform, broker->storage);
        if (internal_topic_is_marked(topics, i))
            (void)virtual_topic_show(topics->virtual[i]);
    }
    return topics;
}

void internal_topics_start(struct internal_topics *topics)
{
    for (unsigned i = 0; i < TOPIC_COUNT; i++)
        if (virtual_topic_is_shown(topics->virtual[i]) && !internal_topic_is_marked(topics, i))
            internal_topic_mark(topics, i);
}

void internal_topics_destroy(struct internal_topics *topics)
{
    if (!topics)
        return;
    for (unsigned i = 0; i < TOPIC_COUNT; i++)
        virtual_topic_destroy(topics->virtual[i]);
    tombstones_destroy(topics->tombstones);
    deleted_topics_destroy(topics->deleted);
    mem_free(topics);
}

void internal_topics_store_changed(
    struct internal_topics *topics, const struct store_change *change)
{
    for (unsigned i = 0; i < TOPIC_COUNT; i++)
        virtual_topic_store_changed(topics->virtual[i], change);
    if (change->kind != STORE_INTERNAL_TOPIC)
        return;
    tombstones_changed(topics->tombstones);
    deleted_topics_changed(topics->deleted, change);
}

void internal_topics_wake_readers(struct internal_topics *topics)
{
    for (unsigned i = 0; i < TOPIC_COUNT; i++)
        virtual_topic_wake_readers(topics->virtual[i]);
}

bool internal_topics_show(struct internal_topics *topics, struct bytes name)
{
    for (unsigned i = 0; i < TOPIC_COUNT; i++) {
        if (!bytes_equal_text(name, topic_settings[i].name))
            continue;
        bool shows = virtual_topic_show(topics->virtual[i]) != NULL;
        if (shows && !internal_topic_is_marked(topics, i))
            internal_topic_mark(topics, i);
        return shows;
    }
    return false;
}
