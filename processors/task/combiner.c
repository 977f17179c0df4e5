/*
 * combiner.c - see combiner.h.
 *
 * Either the current record or the whole write batch is undone. So only the changes of the newest
 * record are in a journal, and the undo log has one entry for each record. Undoing an older record
 * removes all rows.
 */
#include "processors/task/combiner.h"

#include <errno.h>
#include <xxhash.h>

#include "processors/task/host_state.h"
#include "processors/task/record_clock.h"
#include "processors/task/task_internal.h"
#include "protocol/base/mem.h"
#include "protocol/base/murmur2.h"

enum {
    MERGED_MAX = 16 << 10, /* a longer accumulator is not merged again, which would copy it */
    RECORD_EXTRA = 48,     /* bytes of a record other than its key and value */
    BATCH_EXTRA = 256,     /* more than the bytes of a batch other than these */
    INDEX_SMALLEST = 64,
};

/* Rows with the same key and the same bucket count in the same windows. */
struct bucket {
    int64_t slice; /* identifies the windows that contain the row; INT64_MIN: it has no time */
    int64_t ended; /* identifies the last window that has ended for the row's partition */
};

/* The rows that become one record. `key` and `value` are positions in combiner.memory. */
struct entry {
    uint64_t hash;
    struct bucket bucket;
    int64_t ts, clock;
    uint32_t key, key_len;
    uint32_t value, value_len, value_room;
    int32_t partition;
};

/* An entry before a change. In the journal, it follows a copy of its value. */
struct saved_entry {
    struct entry entry;
    size_t index;
};

struct combiner {
    struct outputs *outputs; /* its `bytes` include `counted` */
    size_t counted;
    struct entry *entries;
    size_t count, capacity;
    /* Hash table: 1 + index of an entry. After an undo, a slot can name another entry, or none. */
    uint32_t *index;
    size_t index_size, index_used;
    struct out memory, merged;

    int64_t record;                     /* number of the newest record */
    size_t record_count, record_memory; /* `count` and memory.len before that record */
    struct out journal;
};

static void count_bytes(struct combiner *combiner)
{
    size_t bytes = combiner->memory.len + combiner->count * RECORD_EXTRA;
    combiner->outputs->bytes += bytes - combiner->counted;
    combiner->counted = bytes;
}

static void free_rows(struct combiner *combiner)
{
    mem_free(combiner->entries);
    mem_free(combiner->index);
    combiner->entries = NULL;
    combiner->index = NULL;
    combiner->capacity = combiner->index_size = 0;
    out_done(&combiner->memory);
}

/* Remove all rows. Their memory is kept if they have used much of it. */
static void clear(struct combiner *combiner)
{
    if (combiner->count * 8 < combiner->capacity && combiner->capacity > INDEX_SMALLEST)
        free_rows(combiner);
    if (combiner->index_size)
        memset(combiner->index, 0, combiner->index_size * sizeof(*combiner->index));
    combiner->count = combiner->index_used = combiner->memory.len = 0;
    combiner->record++;
    count_bytes(combiner);
}

void combiner_destroy(struct combiner *combiner)
{
    if (!combiner)
        return;
    free_rows(combiner);
    out_done(&combiner->merged);
    out_done(&combiner->journal);
    mem_free(combiner);
}

/* ---- undo ------------------------------------------------------------------------------------ */

static void undo_record(struct undo_entry *undo)
{
    struct combiner *combiner = undo->object;
    struct out *journal = &combiner->journal;
    if (undo->a.number != combiner->record) {
        if (combiner->count)
            clear(combiner);
        return;
    }
    while (journal->len) {
        struct saved_entry saved;
        journal->len -= sizeof(saved);
        memcpy(&saved, journal->data + journal->len, sizeof(saved));
        journal->len -= saved.entry.value_len;
        memcpy(combiner->memory.data + saved.entry.value, journal->data + journal->len,
            saved.entry.value_len);
        combiner->entries[saved.index] = saved.entry;
    }
    combiner->count = combiner->record_count;
    combiner->memory.len = combiner->record_memory;
    count_bytes(combiner);
}

static const struct undo_kind record_kind = { undo_record, NULL };

/* Begin the journal, unless the current record has added a row before. */
static void begin_record(struct combiner *combiner, struct undo_log *undo_log, size_t record_mark)
{
    for (size_t i = record_mark; i < undo_log->count; i++) {
        if (undo_log->entries[i].kind == &record_kind)
            return;
    }
    combiner->record_count = combiner->count;
    combiner->record_memory = combiner->memory.len;
    combiner->journal.len = 0;
    undo_log_add(undo_log, &record_kind, combiner,
        (union undo_value){ .number = ++combiner->record }, (union undo_value){ 0 });
}

static void save_entry(struct combiner *combiner, const struct entry *entry)
{
    const struct saved_entry saved = { *entry, (size_t)(entry - combiner->entries) };
    uint8_t *to = out_add(&combiner->journal, entry->value_len + sizeof(saved));
    memcpy(to, combiner->memory.data + entry->value, entry->value_len);
    memcpy(to + entry->value_len, &saved, sizeof(saved));
}

/* ---- finding entries ------------------------------------------------------------------------- */

/* Return the number of the last window that starts at or before `time`. */
static int64_t last_started(const struct window_spec *spec, int64_t time)
{
    time -= spec->offset_ms;
    return time / spec->step_ms - (time % spec->step_ms < 0);
}

static struct bucket bucket_of(const struct window_spec *spec, int64_t ts, int64_t clock)
{
    if (!partition_time_valid(ts))
        return (struct bucket){ INT64_MIN, INT64_MIN };
    /* The sum grows whenever a window starts or ends. */
    int64_t slice = last_started(spec, ts) + last_started(spec, ts - spec->size_ms);
    if (clock <= ts + spec->grace_ms)
        return (struct bucket){ slice, INT64_MIN };
    return (struct bucket){ slice, last_started(spec, clock - spec->grace_ms - spec->size_ms) };
}

static struct bytes key_of(const struct combiner *combiner, const struct entry *entry)
{
    return bytes_of(combiner->memory.data + entry->key, entry->key_len);
}

/* Return the slot that names the entry with the hash and the bucket of `wanted`, or a free one. */
static uint32_t *find_slot(
    const struct combiner *combiner, const struct entry *wanted, struct bytes key)
{
    size_t mask = combiner->index_size - 1, at = wanted->hash & mask;
    for (; combiner->index[at]; at = (at + 1) & mask) {
        if (combiner->index[at] > combiner->count)
            continue;
        const struct entry *entry = &combiner->entries[combiner->index[at] - 1];
        if (entry->hash == wanted->hash && entry->bucket.slice == wanted->bucket.slice &&
            entry->bucket.ended == wanted->bucket.ended &&
            bytes_equal(key_of(combiner, entry), key))
            break;
    }
    return &combiner->index[at];
}

static void grow_index(struct combiner *combiner)
{
    combiner->index_size = combiner->index_size ? 2 * combiner->index_size : INDEX_SMALLEST;
    mem_free(combiner->index);
    combiner->index = mem_zalloc(combiner->index_size, sizeof(*combiner->index));
    combiner->index_used = combiner->count;
    for (size_t i = 0; i < combiner->count; i++) {
        const struct entry *entry = &combiner->entries[i];
        *find_slot(combiner, entry, key_of(combiner, entry)) = (uint32_t)i + 1;
    }
}

/* ---- adding rows ----------------------------------------------------------------------------- */

/* Return the position of new memory, which is aligned to 8 bytes. */
static uint32_t add_memory(struct combiner *combiner, size_t size)
{
    uint32_t at = (uint32_t)combiner->memory.len;
    (void)out_add(&combiner->memory, (size + 7) & ~(size_t)7);
    return at;
}

static void add_entry(struct combiner *combiner, struct entry entry, const struct combined_row *row)
{
    entry.key_len = (uint32_t)row->key.len;
    entry.value_len = entry.value_room = (uint32_t)(COMBINED_HEAD + row->acc.len);
    entry.value = add_memory(combiner, entry.value_len + entry.key_len);
    entry.key = entry.value + entry.value_len;
    uint8_t *value = combiner->memory.data + entry.value;
    le_put64(value, 1);
    if (row->acc.len)
        memcpy(value + COMBINED_HEAD, row->acc.data, row->acc.len);
    if (row->key.len)
        memcpy(value + entry.value_len, row->key.data, row->key.len);
    mem_grow(combiner->entries, &combiner->capacity, combiner->count + 1);
    combiner->entries[combiner->count++] = entry;
}

/* Merge the accumulator of a row into an entry. Returns false if `merge` has failed. */
static bool merge_acc(
    struct combiner *combiner, struct entry *entry, const struct combined_row *row)
{
    size_t len = entry->value_len - COMBINED_HEAD;
    combiner->merged.len = 0;
    uint8_t *value = out_add(&combiner->merged, entry->value_len + row->acc.len);
    memcpy(value, combiner->memory.data + entry->value, entry->value_len);
    mr_acc acc = { sizeof(acc), 0, (char *)value + COMBINED_HEAD, len, len + row->acc.len,
        row->data };
    if (row->merge(&acc, mr_bytes(row->acc.data, row->acc.len)) != MR_OK)
        return false;
    entry->value_len = (uint32_t)(COMBINED_HEAD + acc.n);
    if (entry->value_len > entry->value_room) {
        entry->value_room = 2 * entry->value_len;
        entry->value = add_memory(combiner, entry->value_room);
    }
    memcpy(combiner->memory.data + entry->value, value, entry->value_len);
    return true;
}

static bool merge_entry(struct combiner *combiner, struct entry *entry, const struct entry *added,
    const struct combined_row *row)
{
    save_entry(combiner, entry);
    if (row->acc.len && !merge_acc(combiner, entry, row))
        return false;
    uint8_t *count = combiner->memory.data + entry->value;
    le_put64(count, le_get64(count) + 1);
    if (added->ts > entry->ts) {
        entry->ts = added->ts;
        entry->clock = added->clock;
    }
    return true;
}

static struct combiner *combiner_create(struct task *task)
{
    struct combiner *combiner = mem_zalloc(1, sizeof(*combiner));
    combiner->outputs = &task->outputs;
    return combiner;
}

/* Add a row, which has `room` bytes for its accumulator. Returns false if `merge` has failed. */
static bool add_row(struct task *task, const struct combined_row *row, size_t room)
{
    struct combiner *combiner = task->combiner;
    struct entry added = { .ts = task->metas[task_current_index(task)].event_ts,
        .clock = task_output_clock(task) };
    added.bucket = bucket_of(&task->settings->windows[0], added.ts, added.clock);
    if (!row->acc.len || row->merge) {
        uint64_t seed = (uint64_t)added.bucket.slice * 31 + (uint64_t)added.bucket.ended;
        added.hash = XXH3_64bits_withSeed(row->key.data, row->key.len, seed);
        if (2 * (combiner->index_used + 1) > combiner->index_size)
            grow_index(combiner);
        uint32_t *slot = find_slot(combiner, &added, row->key);
        struct entry *entry = *slot ? &combiner->entries[*slot - 1] : NULL;
        if (entry && entry->value_len + row->acc.len <= (room < MERGED_MAX ? room : MERGED_MAX))
            return merge_entry(combiner, entry, &added, row);
        combiner->index_used += !entry;
        *slot = (uint32_t)combiner->count + 1;
    }
    /* The declared number of partitions is that of the readers, even if the topic has got more. */
    added.partition = murmur2_partition(row->route, task->processor->outputs[0]->partitions);
    add_entry(combiner, added, row);
    return true;
}

void task_combine(mr_task *handle, const struct combined_row *row)
{
    struct task *task = host_task(handle);
    size_t size_max = task->request.targets[0].size_max;
    if (!task_update_current(task) || task->sticky)
        return;
    if (row->key.len > WINDOWS_KEY_MAX) {
        (void)task_fail_effect(task, FAULT_RECORD, MR_EINVAL,
            "the key of the group is longer than %d bytes", WINDOWS_KEY_MAX);
        return;
    }
    if (BATCH_EXTRA + row->key.len + row->acc.len > size_max) {
        (void)task_fail_effect(task, FAULT_RECORD, MR_ELIMIT,
            "a row for %s is larger than the topic accepts (max.message.bytes %zu)",
            task->settings->outputs[0], size_max);
        return;
    }
    if (!task->combiner)
        task->combiner = combiner_create(task);
    begin_record(task->combiner, &task->undo_log, task->current_undo_mark);
    if (!add_row(task, row, size_max - BATCH_EXTRA - row->key.len))
        (void)task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL, "`merge` has failed");
    count_bytes(task->combiner);
    (void)task_check_limits(task);
}

/* ---- writing --------------------------------------------------------------------------------- */

int combiner_flush(struct task *task)
{
    struct combiner *combiner = task->combiner;
    const struct task_target *target = &task->request.targets[0];
    struct out *headers = &task->scratch;
    int r = 0;
    if (!combiner || !combiner->count)
        return 0;
    for (size_t i = 0; r == 0 && i < combiner->count; i++) {
        const struct entry *entry = &combiner->entries[i];
        bool timed = partition_time_valid(entry->ts);
        headers->len = 0;
        if (timed && entry->clock > entry->ts)
            record_clock_write(headers, entry->clock);
        const struct record_view record = { .timestamp = timed ? entry->ts : -1,
            .key = key_of(combiner, entry),
            .value = bytes_of(combiner->memory.data + entry->value, entry->value_len),
            .headers = bytes_of(headers->data, headers->len),
            .header_count = headers->len > 0 };
        r = entry->partition >= target->partitions
                ? -ERANGE
                : outputs_append(&task->outputs, 0, entry->partition, &record,
                      task->settings->compression, target->size_max);
    }
    clear(combiner);
    return r;
}
