/*
 * Write batches (log_commit in storage.h). The steps of log_commit:
 *
 *  1. Check everything that can fail, and compute the size of the records. Nothing has changed yet.
 *  2. Reserve space in the ring buffer of the write-ahead log with wal_group_begin. This is the
 *     last call that can fail.
 *  3. Assign a base offset to each record batch and copy the batch into the ring. Add a record for
 *     each put.
 *  4. Call wal_group_end. It returns the position that the write batch waits for.
 *  5. Update the logs, the key-value store and the topics.
 *  6. Give the write batch to completion.c, which calls `done` when it is as durable as required.
 *
 * A replay applies the same records with the same functions (log_add_batch, storage_apply).
 */
#include <errno.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "storage/put_durability.h"
#include "storage/storage_internal.h"
#include "storage/wal/durability_rules.h"
#include "storage/write/completion.h"

/* 1/8 of the write-ahead log's ring buffer is kept free for write batches without records */
enum { WRITE_BATCH_SPARE_PART = 8 };

/* ---- building a write batch ------------------------------------------------------------------ */

void write_batch_init(struct write_batch *writes, void (*done)(struct write_batch *writes))
{
    *writes = (struct write_batch){ .acks = -1, .done = done };
    list_init(&writes->link);
}

void write_batch_append(struct write_batch *writes, struct log *log, struct bytes batch)
{
    mem_grow(writes->appends, &writes->append_capacity, writes->append_count + 1);
    writes->appends[writes->append_count++] =
        (struct write_batch_append){ .log = log, .batch = batch, .base_offset = -1 };
}

struct write_batch_put *write_batch_put_any(
    struct write_batch *writes, uint16_t kind, struct bytes key, struct bytes value)
{
    mem_grow(writes->puts, &writes->put_capacity, writes->put_count + 1);
    struct write_batch_put *put = &writes->puts[writes->put_count++];
    *put = (struct write_batch_put){ .kind = kind, .memory = mem_alloc(key.len + value.len) };
    if (key.len)
        memcpy(put->memory, key.data, key.len);
    put->key = bytes_of(put->memory, key.len);
    if (value.len)
        memcpy(put->memory + key.len, value.data, value.len);
    if (value.data)
        put->value = bytes_of(put->memory + key.len, value.len);
    return put;
}

void write_batch_put(
    struct write_batch *writes, uint16_t kind, struct bytes key, struct bytes value)
{
    CHECK(kind >= STORE_OFFSET); /* private kinds must use write_batch_put_any */
    (void)write_batch_put_any(writes, kind, key, value);
}

void write_batch_set_put_durability(struct write_batch *writes, enum durability level)
{
    for (size_t i = 0; i < writes->put_count; i++)
        writes->puts[i].level = (uint8_t)level;
}

int write_batch_raise_start(struct write_batch *writes, struct log *log, int64_t offset)
{
    if (log->topic->deleted)
        return -ENOENT;
    if (log->virtual_ops)
        return -EPERM;
    if (offset > log->high_watermark || offset < 0)
        return -ERANGE;
    uint8_t key[4], value[8];
    be_put32(key, log->body->id);
    le_put64(value, (uint64_t)offset);
    struct write_batch_put *put = write_batch_put_any(
        writes, STORE_LOG, bytes_of(key, sizeof(key)), bytes_of(value, sizeof(value)));
    put->condition = PUT_LOG_EXISTS;
    return 0;
}

void write_batch_done(struct write_batch *writes)
{
    if (writes->link.next) /* NULL if write_batch_init was never called */
        list_remove(&writes->link);
    for (size_t i = 0; i < writes->put_count; i++)
        mem_free(writes->puts[i].memory);
    mem_free(writes->puts);
    mem_free(writes->appends);
    writes->puts = NULL;
    writes->appends = NULL;
    writes->put_count = writes->put_capacity = writes->append_count = writes->append_capacity = 0;
}

/* ---- checks ---------------------------------------------------------------------------------- */

static size_t write_batch_put_size(const struct write_batch_put *put)
{
    return WAL_PUT_HEAD + put->key.len + put->value.len;
}

static int write_batch_check_append(const struct write_batch_append *append)
{
    const struct log *log = append->log;
    struct batch_view view;
    if (log->topic->deleted)
        return -ENOENT;
    if (log->virtual_ops || log->body->damaged)
        return -EBADMSG;
    if (large_batch_blocks(append))
        return -EAGAIN;
    if (batch_parse(append->batch, &view) != BATCH_OK || view.size != append->batch.len ||
        view.last_offset_delta < 0 || log->end_offset > INT64_MAX - ((int64_t)INT32_MAX + 1))
        return -EINVAL;
    return 0;
}

static int write_batch_check_put(const struct storage *storage, const struct write_batch_put *put)
{
    const struct topic *topic;
    switch (put->condition) {
    case PUT_TOPIC_ABSENT: return storage_topic(storage, put->key) ? -EEXIST : 0;
    case PUT_TOPIC_UNCHANGED:
        topic = storage_topic(storage, put->key);
        if (!topic || !uuid_equal(topic->id, put->topic_id))
            return -ENOENT;
        return topic->lsn == put->topic_lsn ? 0 : -ESTALE;
    case PUT_LOG_EXISTS: return topics_log_by_id(storage, be_get32(put->key.data)) ? 0 : -ENOENT;
    default: return 0;
    }
}

/* Check the write batch and compute the size of its records. Returns the errors of log_commit. */
static int write_batch_check(
    const struct storage *storage, const struct write_batch *writes, size_t *ret_size)
{
    size_t size = 0;
    if (storage->failed)
        return -EIO;
    if (storage_is_closing(storage))
        return -ESHUTDOWN;
    for (size_t i = 0; i < writes->append_count; i++) {
        int status = write_batch_check_append(&writes->appends[i]);
        if (status < 0)
            return status;
        size += large_batch_record_size(&writes->appends[i]);
    }
    for (size_t i = 0; i < writes->put_count; i++) {
        int status = write_batch_check_put(storage, &writes->puts[i]);
        if (status < 0)
            return status;
        size += wal_record_size(write_batch_put_size(&writes->puts[i]));
    }
    if (size > storage_write_batch_max(storage))
        return -EMSGSIZE;
    if (writes->append_count && storage->writeback.full)
        return -ENOSPC;
    *ret_size = size;
    return 0;
}

/* ---- writing to the ring --------------------------------------------------------------------- */

static void write_batch_write_append(struct storage *storage, struct write_batch_append *append)
{
    struct log *log = append->log;
    struct wal_header header = {
        .type = WAL_BATCH,
        .log = log->body->id,
        .base_offset = log->end_offset,
        .len = (uint32_t)append->batch.len,
        .checked_len = BATCH_HEADER_SIZE,
    };
    if (!large_batch_append(storage, append)) {
        uint8_t *room = wal_group_add(storage->wal, &header, &append->lsn);
        memcpy(room, append->batch.data, append->batch.len);
        batch_set_base_offset(room, log->end_offset);
        batch_set_leader_epoch(room, log->leader_epoch);
    }
    append->base_offset = log->end_offset;
    /* Advance the end offset now, because the write batch may have more appends to this log. */
    log->end_offset += (int32_t)be_get32(append->batch.data + BATCH_AT_LAST_OFFSET_DELTA);
    log->end_offset++;
}

static void write_batch_write_put(struct storage *storage, struct write_batch_put *put)
{
    struct wal_header header = {
        .type = WAL_PUT,
        .len = (uint32_t)write_batch_put_size(put),
        .checked_len = (uint32_t)write_batch_put_size(put),
    };
    uint8_t *room = wal_group_add(storage->wal, &header, &put->lsn);
    put->lsn += wal_record_size(header.len);
    le_put16(room, put->kind);
    le_put16(room + 2, 0);
    le_put32(room + 4, (uint32_t)put->key.len);
    le_put32(room + 8, put->value.data ? (uint32_t)put->value.len : UINT32_MAX);
    if (put->key.len)
        memcpy(room + WAL_PUT_HEAD, put->key.data, put->key.len);
    if (put->value.data && put->value.len)
        memcpy(room + WAL_PUT_HEAD + put->key.len, put->value.data, put->value.len);
}

/* ---- applying -------------------------------------------------------------------------------- */

static void write_batch_apply_append(struct storage *storage,
    const struct write_batch_append *append, const struct write_batch *writes)
{
    struct log *log = append->log;
    struct bytes bytes = bytes_of(wal_payload(storage->wal, append->lsn), append->batch.len);
    struct batch_view view;
    storage->stats.batches++;
    storage->stats.bytes += append->batch.len;
    if (large_batch_apply(storage, append, writes))
        return;
    CHECK(batch_parse(bytes, &view) == BATCH_OK);
    (void)log_add_batch(log, &view, writes->end_lsn);
    struct ring_entry entry = ring_entry_of(writes, append, &view);
    log_add_entry(log, &entry);
}

/* Return the durability that an append needs before it is acknowledged. */
static enum durability write_batch_append_level(
    const struct write_batch_append *append, int16_t acks)
{
    enum durability level = topic_durability(&append->log->topic->config);
    if (level == DURABILITY_ACKS)
        level = acks == -1 ? DURABILITY_FSYNC : DURABILITY_INTERVAL;
    return level;
}

/* Return whether flush.messages or more records were appended since the last requested sync. Like
 * in Kafka, they must then be synced before the acknowledgement. */
static bool write_batch_append_flushes(const struct write_batch_append *append)
{
    const struct log *log = append->log;
    return log->end_offset - log->body->flush_offset >= log->topic->config.flush_messages;
}

/* Request the sync that the write batch needs. If any append or put requires a sync before `done`,
 * set writes->durable and request the sync at once. With only durability=interval, request it after
 * the interval. A flush.ms shorter than the interval also requests it at once. */
static void write_batch_set_level(struct storage *storage, struct write_batch *writes)
{
    bool sync_puts = false, interval = false, sooner = false;
    for (size_t i = 0; i < writes->put_count; i++) {
        sync_puts |= writes->puts[i].level <= DURABILITY_FSYNC;
        interval |= writes->puts[i].level == DURABILITY_INTERVAL;
    }
    /* Until the first write batch of this process is durable, every commit waits for a sync: see
     * recovery.c. */
    writes->durable = (sync_puts && DURABILITY_RULE(PUT_DURABLE)) ||
                      wal_durable(storage->wal) < storage->start_lsn;
    for (size_t i = 0; i < writes->append_count; i++) {
        enum durability level = write_batch_append_level(&writes->appends[i], writes->acks);
        writes->durable |= level == DURABILITY_FSYNC && DURABILITY_RULE(FSYNC_DURABLE);
        writes->durable |= write_batch_append_flushes(&writes->appends[i]);
        interval |= level == DURABILITY_INTERVAL && DURABILITY_RULE(INTERVAL_DURABLE);
        sooner |= writes->appends[i].log->topic->config.flush_ms < storage->config.interval_ms;
    }
    for (size_t i = 0; writes->durable && i < writes->append_count; i++)
        writes->appends[i].log->body->flush_offset = writes->appends[i].log->end_offset;
    if (writes->durable || sooner)
        wal_want_durable(storage->wal, writes->end_lsn);
    else if (interval)
        wal_want_interval(storage->wal, writes->end_lsn);
}

static size_t write_batch_spare_bytes(const struct storage *storage)
{
    return storage->config.wal_file_bytes / WRITE_BATCH_SPARE_PART;
}

int log_commit(struct storage *storage, struct write_batch *writes)
{
    size_t size;
    int status = write_batch_check(storage, writes, &size);
    if (status < 0)
        return status;
    uint64_t begin = wal_appended(storage->wal);
    /* Leave space in the ring buffer of the write-ahead log for write batches without records, such
     * as offset commits and topic deletions. They must succeed even when the disk is full and the
     * ring buffer can't be written back. */
    status = writes->append_count
                 ? wal_check_room(storage->wal, size + write_batch_spare_bytes(storage))
                 : 0;
    if (status == 0)
        status = wal_group_begin(storage->wal, size);
    if (status == -EAGAIN || status == -ENOSPC)
        writeback_request_all(storage);
    if (status < 0)
        return status;
    for (size_t i = 0; i < writes->append_count; i++)
        write_batch_write_append(storage, &writes->appends[i]);
    for (size_t i = 0; i < writes->put_count; i++)
        write_batch_write_put(storage, &writes->puts[i]);
    writes->end_lsn = wal_group_end(storage->wal);
    write_batch_set_level(storage, writes);
    for (size_t i = 0; i < writes->append_count; i++)
        write_batch_apply_append(storage, &writes->appends[i], writes);
    for (size_t i = 0; i < writes->put_count; i++) {
        const struct write_batch_put *put = &writes->puts[i];
        CHECK(storage_apply(storage, put->kind, put->key, put->value, put->lsn) == 0);
    }
    completion_add_write_batch(storage, writes);
    if (writes->append_count)
        writeback_record_append(storage, begin);
    storage->checkpoint.changed = true;
    storage->stats.write_batches++;
    return 0;
}

size_t storage_write_batch_max(const struct storage *storage)
{
    return wal_group_max(storage->wal);
}

enum producer_verdict log_check_producer(const struct log *log, struct bytes batch,
    int64_t *ret_base_offset, int64_t *ret_append_ms, uint64_t *ret_lsn)
{
    struct batch_view view;
    const struct producer_batch *known = NULL;
    if (log->virtual_ops || batch_parse(batch, &view) != BATCH_OK)
        return PRODUCER_OK; /* log_commit will return the error */
    enum producer_verdict verdict = producers_check(log->producers, &view, &known);
    if (verdict == PRODUCER_DUPLICATE) {
        *ret_base_offset = known->last_offset - known->offset_delta;
        *ret_append_ms = known->append_ms;
        *ret_lsn = known->lsn;
    }
    if (verdict == PRODUCER_OK && batch_is_transactional(&view) && !batch_is_control(&view)) {
        const struct producer *producer = producers_find(log->producers, view.producer_id);
        if (!(producer && producer->open) &&
            transaction_table_is_full(&log->body->storage->transactions))
            return PRODUCER_NO_ROOM;
    }
    return verdict;
}

bool log_accepts_appends(const struct log *log)
{
    return !log->topic->deleted && !log->virtual_ops && !log->body->damaged;
}
