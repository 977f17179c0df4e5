/*
 * See virtual_topic.h. Each partition has an index with an entry for each of its rows, sorted by
 * lsn.
 *
 * - When a row changes, its entry in the index moves to the new lsn, and so does the end offset of
 *   the partition. Waiting fetches are woken at the end of the turn of the event loop.
 * - A read walks the entries above its offset, turns each into records and packs them into
 *   batches.
 * - A search by time walks the same way, VIRTUAL_TOPIC_SCAN_MAX entries per turn of the event
 *   loop.
 *
 * The index holds only lsns and references; keys and values are read from the store.
 *
 * Two lsns differ by at least 64, the size of the smallest record in the write-ahead log, so the
 * offsets of two rows never overlap.
 */
#include "broker/internal_topics/virtual_topic.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "protocol/base/mem.h"
#include "protocol/base/tree.h"
#include "protocol/kafka/record.h"

struct virtual_entry {
    struct tree_node node; /* in partition->entries, ordered by lsn */
    uint64_t lsn;
    const struct store_entry *entry;
    uint32_t size; /* bytes of key and value */
    uint16_t kind; /* index in settings->kinds */
};

struct virtual_partition {
    struct tree entries;
    uint64_t end, size;
    struct list changed; /* in virtual->changed */
    int32_t index;
};

struct virtual_topic {
    const struct virtual_topic_settings *settings;
    struct platform *platform;
    struct storage *storage;
    struct topic *topic; /* NULL: does not exist for clients yet */
    bool refused;        /* an ordinary topic already has this name */
    struct virtual_topic_ops source;
    struct virtual_partition *partitions;
    struct list changed, finds; /* struct virtual_partition; struct virtual_find */
    struct timer timer;         /* continues the searches in `finds` */
    uint64_t lsn;               /* log position of the newest change */
    struct virtual_records records;
};

/* ---- the index ----------------------------------------------------------------------------- */

static int compare_lsn(const void *key, const struct tree_node *node)
{
    uint64_t a = *(const uint64_t *)key;
    uint64_t b = container_of_const(node, struct virtual_entry, node)->lsn;
    return (a > b) - (a < b);
}

static struct virtual_entry *virtual_entry_from_node(struct tree_node *node)
{
    return node ? container_of(node, struct virtual_entry, node) : NULL;
}

static struct virtual_entry *virtual_entry_after(
    const struct virtual_partition *partition, uint64_t lsn)
{
    return virtual_entry_from_node(tree_after(&partition->entries, &lsn));
}

/* Removes the entry with this lsn from the index and returns it, or NULL if there is none. */
static struct virtual_entry *virtual_entry_remove(struct virtual_partition *partition, uint64_t lsn)
{
    struct virtual_entry *entry = virtual_entry_from_node(tree_remove(&partition->entries, &lsn));
    if (entry)
        partition->size -= entry->size;
    return entry;
}

/* Inserts the entry into the index. If the index already has an entry with the same lsn, frees the
 * new entry instead. That happens only if the store is damaged. */
static void virtual_entry_insert(struct virtual_partition *partition, struct virtual_entry *entry)
{
    if (tree_find(&partition->entries, &entry->lsn)) {
        mem_free(entry);
        return;
    }
    tree_insert(&partition->entries, &entry->lsn, &entry->node);
    partition->size += entry->size;
}

/* Copies the end offset and size of the partition to the log that clients see. */
static void virtual_log_update(
    struct virtual_topic *virtual, const struct virtual_partition *partition)
{
    struct log *log = virtual->topic->logs[partition->index];
    log->end_offset = log->high_watermark = log->last_stable_offset = (int64_t)partition->end;
    log->size_bytes = partition->size;
    virtual->topic->lsn = virtual->lsn;
}

static int kind_index(const struct virtual_topic *virtual, uint16_t kind)
{
    for (size_t i = 0; i < virtual->settings->kind_count; i++)
        if (virtual->settings->kinds[i].kind == kind)
            return (int)i;
    return -1;
}

/* Returns the partition that has the row's records, or NULL if there is none. */
static struct virtual_partition *virtual_partition_find(
    struct virtual_topic *virtual, int kind, struct bytes key)
{
    const struct virtual_topic_settings *settings = virtual->settings;
    int32_t index = kind < 0 ? -1 : settings->kinds[kind].partition(settings->context, key);
    return index >= 0 && index < settings->partitions ? &virtual->partitions[index] : NULL;
}

/* Applies a change of the store to the index. Returns the affected partition, or NULL if the row is
 * not in this topic. A deletion does not change the end offset, because the tombstone is a separate
 * row. */
static struct virtual_partition *change_apply(
    struct virtual_topic *virtual, const struct store_change *change)
{
    int kind = kind_index(virtual, change->kind);
    struct virtual_partition *partition = virtual_partition_find(virtual, kind, change->key);
    if (!partition || (!change->value.data && !change->before))
        return NULL;
    struct virtual_entry *entry =
        change->before ? virtual_entry_remove(partition, change->before) : NULL;
    if (virtual->lsn < change->lsn)
        virtual->lsn = change->lsn;
    if (!change->value.data) {
        mem_free(entry);
        return partition;
    }
    if (!entry)
        entry = mem_alloc(sizeof(*entry));
    *entry = (struct virtual_entry){ .lsn = change->lsn,
        .entry = change->entry,
        .kind = (uint16_t)kind,
        .size = (uint32_t)(change->key.len + change->value.len) };
    virtual_entry_insert(partition, entry);
    if (partition->end < change->lsn)
        partition->end = change->lsn;
    return partition;
}

void virtual_topic_store_changed(struct virtual_topic *virtual, const struct store_change *change)
{
    struct virtual_partition *partition = change_apply(virtual, change);
    if (!partition || !virtual_topic_show(virtual))
        return;
    virtual_log_update(virtual, partition);
    list_remove(&partition->changed);
    list_append(&virtual->changed, &partition->changed);
}

void virtual_topic_wake_readers(struct virtual_topic *virtual)
{
    for (struct list *node; (node = list_pop(&virtual->changed));)
        log_wake(virtual->topic->logs[list_entry(node, struct virtual_partition, changed)->index]);
}

/* ---- the records of an entry --------------------------------------------------------------- */

void virtual_record_add(struct virtual_records *to, struct bytes key, struct bytes value)
{
    CHECK(to->count < VIRTUAL_TOPIC_RECORDS_MAX);
    struct virtual_record *record = &to->records[to->count++];
    *record = (struct virtual_record){ .key_at = to->bytes.len,
        .key_len = key.len,
        .value_at = to->bytes.len + key.len,
        .value_len = value.len,
        .tombstone = !value.data };
    out_bytes(&to->bytes, key.data, key.len);
    out_bytes(&to->bytes, value.data, value.len);
}

/* Writes the records of the entry to virtual->records. Returns their timestamp. */
static int64_t virtual_entry_records(
    struct virtual_topic *virtual, const struct virtual_entry *entry)
{
    const struct virtual_topic_kind *kind = &virtual->settings->kinds[entry->kind];
    struct bytes key, value;
    uint64_t lsn;
    virtual->records.count = virtual->records.bytes.len = 0;
    store_entry_get(entry->entry, &key, &value, &lsn);
    kind->write(virtual->settings->context, key, value, false, &virtual->records);
    return kind->time_ms(virtual->settings->context, key, value);
}

static int64_t virtual_entry_time_ms(
    const struct virtual_topic *virtual, const struct virtual_entry *entry)
{
    struct bytes key, value;
    uint64_t lsn;
    store_entry_get(entry->entry, &key, &value, &lsn);
    return virtual->settings->kinds[entry->kind].time_ms(virtual->settings->context, key, value);
}

const struct virtual_records *virtual_topic_tombstones(
    struct virtual_topic *virtual, uint16_t kind, struct bytes key, int32_t *ret_partition)
{
    struct bytes value;
    int index = kind_index(virtual, kind);
    struct virtual_partition *partition = virtual_partition_find(virtual, index, key);
    virtual->records.count = virtual->records.bytes.len = 0;
    if (!partition || !store_get(virtual->storage, kind, key, &value, NULL))
        return &virtual->records;
    *ret_partition = partition->index;
    virtual->settings->kinds[index].write(
        virtual->settings->context, key, value, true, &virtual->records);
    return &virtual->records;
}

bool virtual_topic_ends_at(const struct virtual_topic *virtual, int32_t partition, uint64_t lsn)
{
    return partition < virtual->settings->partitions && virtual->partitions[partition].end == lsn;
}

bool virtual_topic_end_has_record(const struct virtual_topic *virtual, int32_t partition)
{
    uint64_t end = virtual->partitions[partition].end;
    return end == 0 || tree_find(&virtual->partitions[partition].entries, &end);
}

/* ---- reading ------------------------------------------------------------------------------- */

struct reading {
    struct virtual_topic *virtual;
    int32_t leader_epoch;
    struct out out;               /* finished batches */
    struct batch_builder builder; /* the batch in progress */
    int64_t base, next;           /* base offset of `builder`; the next offset to return */
    size_t limit;
    size_t first_max; /* a batch with only the first record may exceed `limit`, up to this size */
};

static void reading_begin_batch(struct reading *reading, int64_t base)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.base_offset = reading->base = base;
    options.leader_epoch = reading->leader_epoch;
    batch_builder_begin(&reading->builder, &options);
}

static int reading_end_batch(struct reading *reading)
{
    if (!reading->builder.count)
        return 0;
    int status = batch_builder_finish(&reading->builder, NULL, &reading->out);
    reading->builder.count = 0;
    return status;
}

static bool reading_has_room(const struct reading *reading, size_t more)
{
    return reading->out.len + more <= reading->limit ||
           (more <= reading->first_max && !reading->out.len && !reading->builder.count);
}

/* Adds a record to the current batch, or to a new one. Returns -ENOSPC if the record does not fit
 * into the read, or an error of the batch builder. */
static int reading_add_record(
    struct reading *reading, int64_t offset, const struct record_view *record)
{
    size_t size = batch_builder_size_with(&reading->builder, record);
    bool full = reading->builder.count &&
                (size > VIRTUAL_TOPIC_BATCH_MAX || offset - reading->base > INT32_MAX);
    if (full) {
        int status = reading_end_batch(reading);
        if (status < 0)
            return status;
    }
    if (!reading->builder.count) {
        reading_begin_batch(reading, offset);
        size = batch_builder_size_with(&reading->builder, record);
    }
    if (!reading_has_room(reading, size))
        return -ENOSPC;
    return batch_builder_append_at(&reading->builder, (int32_t)(offset - reading->base), record);
}

static int reading_add_entry(struct reading *reading, const struct virtual_entry *entry)
{
    struct virtual_topic *virtual = reading->virtual;
    int64_t time_ms = virtual_entry_records(virtual, entry);
    const struct virtual_records *records = &virtual->records;
    int64_t offset = (int64_t)entry->lsn - (int64_t)records->count;
    for (size_t i = 0; i < records->count; i++, offset++) {
        const struct virtual_record *record = &records->records[i];
        struct record_view made = { .timestamp = time_ms,
            .key = bytes_of(records->bytes.data + record->key_at, record->key_len) };
        if (!record->tombstone)
            made.value = bytes_of(records->bytes.data + record->value_at, record->value_len);
        if (offset < reading->next)
            continue;
        int status = reading_add_record(reading, offset, &made);
        if (status < 0)
            return status;
        reading->next = offset + 1;
    }
    return 0;
}

/* Adds an empty batch that ends before `next`, so that clients skip the offsets without records. */
static int reading_add_gap(struct reading *reading, int64_t next)
{
    int status = reading_end_batch(reading);
    if (status < 0 || reading->next >= next || !reading_has_room(reading, BATCH_HEADER_SIZE))
        return status;
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.base_offset = next - 1;
    options.leader_epoch = reading->leader_epoch;
    options.last_offset_delta = 0;
    options.max_timestamp = -1;
    batch_builder_begin(&reading->builder, &options);
    return batch_builder_finish(&reading->builder, NULL, &reading->out);
}

static int reading_run(
    struct reading *reading, const struct virtual_partition *partition, int64_t end)
{
    int64_t seen = reading->next;
    uint32_t visited = 0;
    const struct virtual_entry *entry;
    while (visited < VIRTUAL_TOPIC_SCAN_MAX &&
           (entry = virtual_entry_after(partition, (uint64_t)seen)) && (int64_t)entry->lsn <= end) {
        int status = reading_add_entry(reading, entry);
        if (status == -ENOSPC)
            return reading_end_batch(reading);
        if (status < 0)
            return status;
        seen = (int64_t)entry->lsn;
        visited++;
    }
    return reading_add_gap(reading, visited < VIRTUAL_TOPIC_SCAN_MAX ? end : seen);
}

static int virtual_topic_read(void *context, struct log_read *read)
{
    struct virtual_topic *virtual = context;
    struct reading reading = { .virtual = virtual,
        .leader_epoch = read->log->leader_epoch,
        .next = read->offset,
        .limit =
            read->max_bytes < VIRTUAL_TOPIC_READ_MAX ? read->max_bytes : VIRTUAL_TOPIC_READ_MAX,
        .first_max = read->at_least_one ? SIZE_MAX : read->max_bytes };
    int status = 0;
    if (read->offset < read->end_offset)
        status =
            reading_run(&reading, &virtual->partitions[read->log->partition], read->end_offset);
    if (status == 0 && reading.out.len) {
        read->buffer = buffer_create(NULL, reading.out.len);
        status = read->buffer ? 0 : -ENOMEM;
    }
    if (status == 0 && reading.out.len) {
        memcpy(read->buffer->data, reading.out.data, reading.out.len);
        read->buffer->len = reading.out.len;
    }
    batch_builder_done(&reading.builder);
    out_done(&reading.out);
    return status;
}

/* ---- finding a time ------------------------------------------------------------------------ */

struct virtual_find {
    struct list link; /* in virtual->finds */
    struct log_find_time *find;
    uint64_t at; /* entries up to this lsn have been visited */
};

/* Visits up to VIRTUAL_TOPIC_SCAN_MAX entries. Returns true if the search has ended. */
static bool find_step(struct virtual_topic *virtual, struct log_find_time *find, uint64_t *at)
{
    const struct virtual_partition *partition = &virtual->partitions[find->log->partition];
    for (uint32_t visited = 0; visited < VIRTUAL_TOPIC_SCAN_MAX; visited++) {
        const struct virtual_entry *entry = virtual_entry_after(partition, *at);
        if (!entry || (int64_t)entry->lsn > find->end_offset)
            return true;
        *at = entry->lsn;
        int64_t time_ms = virtual_entry_time_ms(virtual, entry);
        if (find->max ? find->offset >= 0 && time_ms <= find->timestamp_ms
                      : time_ms < find->target_ms)
            continue;
        (void)virtual_entry_records(virtual, entry);
        if (!virtual->records.count)
            continue;
        find->offset = (int64_t)entry->lsn - (int64_t) virtual->records.count;
        find->timestamp_ms = time_ms;
        find->leader_epoch = find->log->leader_epoch;
        if (!find->max)
            return true;
    }
    return false;
}

static void finds_arm(struct virtual_topic *virtual)
{
    timer_set(
        virtual->platform->timers, &virtual->timer, clock_monotonic_ns(virtual->platform->clock));
}

static void finds_timer_fired(struct timer *timer)
{
    struct virtual_topic *virtual = container_of(timer, struct virtual_topic, timer);
    size_t count = 0; /* searches that this call continues; new searches wait */
    list_foreach (node, &virtual->finds)
        count++;
    for (struct list *node; count && (node = list_pop(&virtual->finds)); count--) {
        struct virtual_find *going = list_entry(node, struct virtual_find, link);
        struct log_find_time *find = going->find;
        bool over = find_step(virtual, find, &going->at);
        if (over)
            mem_free(going);
        else
            list_append(&virtual->finds, node);
        if (over)
            find->done(find, 0);
    }
    if (!list_empty(&virtual->finds))
        finds_arm(virtual);
}

static int virtual_topic_find_time(void *context, struct log_find_time *find)
{
    struct virtual_topic *virtual = context;
    uint64_t at = 0;
    if (find_step(virtual, find, &at))
        return 0;
    struct virtual_find *going = mem_zalloc(1, sizeof(*going));
    going->find = find;
    going->at = at;
    list_append(&virtual->finds, &going->link);
    finds_arm(virtual);
    return -EINPROGRESS;
}

static void virtual_topic_find_cancel(void *context, struct log_find_time *find)
{
    struct virtual_topic *virtual = context;
    list_foreach_safe (node, next, &virtual->finds) {
        struct virtual_find *going = list_entry(node, struct virtual_find, link);
        if (going->find != find)
            continue;
        list_remove(node);
        mem_free(going);
    }
}

/* ---- create and destroy -------------------------------------------------------------------- */

/* Returns the id of the topic, derived from the cluster id and the topic's name. The id must never
 * change, because committed offsets refer to it. */
static struct uuid topic_id(const struct virtual_topic *virtual)
{
    struct out text = { 0 };
    struct uuid id;
    out_text(&text, storage_cluster_id(virtual->storage));
    out_text(&text, virtual->settings->name);
    XXH128_canonical_t hash;
    XXH128_canonicalFromHash(&hash, XXH3_128bits(text.data, text.len));
    out_done(&text);
    memcpy(id.b, hash.digest, sizeof(id.b));
    id.b[0] &= 0x7f; /* so that the text of the id does not begin with '-' */
    id.b[6] = (uint8_t)((id.b[6] & 0x0f) | 0x40);
    id.b[8] = (uint8_t)((id.b[8] & 0x3f) | 0x80);
    return id;
}

struct topic *virtual_topic_show(struct virtual_topic *virtual)
{
    const struct virtual_topic_settings *settings = virtual->settings;
    if (virtual->topic || virtual->refused)
        return virtual->topic;
    struct uuid id = topic_id(virtual);
    virtual->topic = storage_add_virtual_topic(virtual->storage, bytes_text(settings->name), &id,
        settings->partitions, settings->entries, settings->entry_count, &virtual->source);
    if (!virtual->topic) {
        virtual->refused = true;
        platform_log(virtual->platform, LOG_WARNING,
            "there is a topic %s with records of its own: it does not show the broker's state",
            settings->name);
        return NULL;
    }
    for (int32_t i = 0; i < settings->partitions; i++)
        virtual_log_update(virtual, &virtual->partitions[i]);
    return virtual->topic;
}

bool virtual_topic_is_shown(const struct virtual_topic *virtual)
{
    return virtual->topic != NULL;
}

static void virtual_entry_load(void *context, const struct store_change *change)
{
    (void)change_apply(context, change);
}

struct virtual_topic *virtual_topic_create(const struct virtual_topic_settings *settings,
    struct platform *platform, struct storage *storage)
{
    struct virtual_topic *virtual = mem_zalloc(1, sizeof(*virtual));
    virtual->settings = settings;
    virtual->platform = platform;
    virtual->storage = storage;
    virtual->source = (struct virtual_topic_ops){ .context = virtual,
        .read = virtual_topic_read,
        .find_time = virtual_topic_find_time,
        .find_cancel = virtual_topic_find_cancel };
    virtual->timer.fire = finds_timer_fired;
    list_init(&virtual->changed);
    list_init(&virtual->finds);
    uint64_t end = settings->end;
    virtual->lsn = end;
    virtual->partitions = mem_zalloc((size_t)settings->partitions, sizeof(*virtual->partitions));
    for (int32_t i = 0; i < settings->partitions; i++) {
        virtual->partitions[i] = (struct virtual_partition){
            .entries = { .compare = compare_lsn }, .end = end, .index = i
        };
        list_init(&virtual->partitions[i].changed);
    }
    for (size_t i = 0; i < settings->kind_count; i++)
        store_each_entry(storage, settings->kinds[i].kind, virtual_entry_load, virtual);
    if (virtual->lsn)
        (void)virtual_topic_show(virtual);
    return virtual;
}

void virtual_topic_destroy(struct virtual_topic *virtual)
{
    if (!virtual)
        return;
    timer_cancel(virtual->platform->timers, &virtual->timer);
    for (struct list *node; (node = list_pop(&virtual->finds));)
        mem_free(list_entry(node, struct virtual_find, link));
    for (int32_t i = 0; i < virtual->settings->partitions; i++)
        for (struct tree_node *node; (node = tree_drain(&virtual->partitions[i].entries));)
            mem_free(virtual_entry_from_node(node));
    mem_free(virtual->partitions);
    out_done(&virtual->records.bytes);
    mem_free(virtual);
}
