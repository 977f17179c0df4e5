/* See compaction_run.h. */
#include "tests/sim/storage/compaction_run.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/batch.h"
#include "protocol/kafka/record.h"
#include "tests/sim/machine/crash.h"
#include "tests/sim/machine/reading.h"

enum {
    KEYS_FEW = 12,
    KEYS_MANY = 150, /* more keys than the smallest map of the cleaner can hold */
    BATCH_RECORDS_MAX = 5,
    GHOSTS_MAX = 8,
    RAISES_MAX = 64,
    STUCK_STEPS = 200000,
    RETENTION_MS = 5000, /* delete.retention.ms, for tombstones */
    DELETION_MS = 8000,  /* retention.ms, for segments, if the policy includes delete */
    PLAIN_ID = 9000,
    TRANSACTIONAL_ID = 9001,
};

enum item_kind { ITEM_PLAIN, ITEM_TRANSACTIONAL, ITEM_COMMIT, ITEM_ABORT };

/* A record of the history. Its index in the history is its offset. */
struct item {
    enum item_kind kind;
    int key;
    uint64_t value;  /* 0: a tombstone */
    int64_t at_ms;   /* the timestamp, from a clock that may be wrong */
    int64_t true_ms; /* the time of a right clock */
    bool ends_batch, acked, durable;
    /* These are set during a check. aborted: the transaction of the record was aborted; undecided:
     * this transaction has no marker; present: the check has read the record. */
    bool aborted, undecided, present;
};

/* A copy of the history from before a recovery that did not find the last records. A later recovery
 * may still find them, until the storage has acknowledged something. */
struct ghost {
    struct item *items;
    size_t count;
};

struct pending_commit {
    struct write_batch writes;
    struct storage_model *model;
    /* range of the appended records in storage_model.items; if it is empty, the write batch raises
     * the log start offset to `raise` */
    size_t first, end;
    int64_t raise;
};

struct storage_model {
    struct sim sim;
    struct storage *storage;
    struct storage_config config;
    struct random random;
    struct item *items;
    size_t count, capacity;
    struct ghost ghosts[GHOSTS_MAX];
    size_t ghost_count;
    int64_t raises[RAISES_MAX];
    bool raise_acked[RAISES_MAX];
    size_t raise_count;
    struct pending_commit **flights;
    size_t pending_count, pending_capacity;
    int keys;
    bool created; /* the creation of the topic is durable */
    bool failed, closed;
    /* A segment was damaged since the last start. Then the next life_check does not read the log,
     * so that the cleaner may be the first to read the damaged segment. */
    bool unseen;
    /* damaging: a bit of a segment will be flipped in this run; damaged: it was flipped */
    bool damaging, damaged;
    /* because of the damage it is unknown which of two histories the log contains */
    bool blind;
    bool deleting; /* cleanup.policy includes delete */
    bool wrong_clocks;
    uint64_t seed, sync_errors;
    struct compaction_totals *totals;
};

static void fail(struct storage_model *model, const char *format, ...) PRINTF_LIKE(2, 3) NORETURN;

static void fail(struct storage_model *model, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)fprintf(stderr, "seed %" PRIu64 ", %zu records, %.3f ms: ", model->seed, model->count,
        (double)model->sim.now_ns / 1e6);
    (void)vfprintf(stderr, format, args);
    (void)fputc('\n', stderr);
    va_end(args);
    exit(1);
}

static bool is_over(const struct storage_model *model)
{
    return model->failed || model->sim.dead;
}

static struct log *log_of(struct storage_model *model)
{
    struct topic *topic = storage_topic(model->storage, bytes_text("c"));
    return topic ? topic_log(topic, 0) : NULL;
}

/* ---- commits ------------------------------------------------------------------------------- */

static void pending_forget(struct storage_model *model, struct pending_commit *flight)
{
    size_t i = 0;
    while (model->flights[i] != flight)
        i++;
    memmove(&model->flights[i], &model->flights[i + 1],
        (model->pending_count - i - 1) * sizeof(struct pending_commit *));
    model->pending_count--;
    write_batch_done(&flight->writes);
    mem_free(flight);
}

static void raise_acked(struct storage_model *model, int64_t offset)
{
    for (size_t i = 0; i < model->raise_count; i++)
        if (model->raises[i] == offset)
            model->raise_acked[i] = true;
}

static void pending_done(struct write_batch *writes)
{
    struct pending_commit *flight = container_of(writes, struct pending_commit, writes);
    struct storage_model *model = flight->model;
    for (size_t i = flight->first; i < flight->end; i++)
        model->items[i].acked = true;
    if (flight->first == flight->end)
        raise_acked(model, flight->raise);
    pending_forget(model, flight);
}

static struct pending_commit *pending_begin(struct storage_model *model)
{
    static const int16_t acks[] = { -1, 1, 0 };
    struct pending_commit *flight = mem_zalloc(1, sizeof(*flight));
    flight->model = model;
    write_batch_init(&flight->writes, pending_done);
    flight->writes.acks = acks[random_below(&model->random, 3)];
    mem_grow(model->flights, &model->pending_capacity, model->pending_count + 1);
    model->flights[model->pending_count++] = flight;
    return flight;
}

static bool pending_commit(struct storage_model *model, struct pending_commit *flight)
{
    int status = log_commit(model->storage, &flight->writes);
    if (status == 0) {
        model->totals->commits++;
        return true;
    }
    if (status != -EAGAIN && status != -ENOSPC && status != -EIO)
        fail(model, "log_commit: %s", strerror(-status));
    pending_forget(model, flight);
    return false;
}

/* Return whether the last transaction has no marker yet. */
static bool transaction_is_open(const struct storage_model *model)
{
    for (size_t i = model->count; i-- > 0;) {
        if (model->items[i].kind == ITEM_COMMIT || model->items[i].kind == ITEM_ABORT)
            return false;
        if (model->items[i].kind == ITEM_TRANSACTIONAL)
            return true;
    }
    return false;
}

static int32_t sequence_of(const struct storage_model *model, enum item_kind kind)
{
    int32_t next = 0;
    for (size_t i = 0; i < model->count; i++)
        next += model->items[i].kind == kind;
    return next;
}

static struct batch_options options_of(const struct storage_model *model, enum item_kind kind)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.producer_id = kind == ITEM_PLAIN ? PLAIN_ID : TRANSACTIONAL_ID;
    options.producer_epoch = 0;
    options.base_sequence = sequence_of(model, kind);
    if (kind == ITEM_TRANSACTIONAL)
        options.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
    return options;
}

static struct item item_draw(struct storage_model *model, enum item_kind kind)
{
    bool tombstone = random_chance(&model->random, 1, 6);
    return (struct item){ .kind = kind,
        .key = (int)random_below(&model->random, (uint64_t)model->keys),
        .value = tombstone ? 0 : 1 + random_u64(&model->random) / 2,
        .at_ms = clock_wall_ms(&model->sim.clock),
        .true_ms = sim_true_ms(&model->sim) };
}

static void batch_build(struct storage_model *model, const struct item *items, size_t count,
    const struct batch_options *options, struct out *out)
{
    struct batch_builder builder = { 0 };
    struct compressor compressor;
    uint8_t value[1500];
    char key[16];
    compressor_init(&compressor);
    batch_builder_begin(&builder, options);
    for (size_t i = 0; i < count; i++) {
        int len = snprintf(key, sizeof(key), "key%d", items[i].key);
        size_t size = 8 + random_below(&model->random, sizeof(value) - 8);
        memset(value, 'v', size);
        le_put64(value, items[i].value);
        struct record_view record = { .timestamp = items[i].at_ms,
            .key = bytes_of(key, (size_t)len),
            .value = items[i].value ? bytes_of(value, size) : bytes_of(NULL, 0) };
        CHECK(batch_builder_append(&builder, &record) == 0);
    }
    CHECK(batch_builder_finish(&builder, &compressor, out) == 0);
    batch_builder_done(&builder);
    compressor_done(&compressor);
}

static void items_add(struct storage_model *model, struct pending_commit *flight,
    const struct item *items, size_t count)
{
    mem_grow(model->items, &model->capacity, model->count + count);
    flight->first = model->count;
    for (size_t i = 0; i < count; i++) {
        model->items[model->count] = items[i];
        model->items[model->count].ends_batch = i + 1 == count;
        model->items[model->count++].durable = flight->writes.durable;
    }
    flight->end = model->count;
}

static void do_append(struct storage_model *model, struct log *log)
{
    static const enum codec codecs[] = { CODEC_NONE, CODEC_NONE, CODEC_LZ4, CODEC_ZSTD,
        CODEC_SNAPPY, CODEC_GZIP };
    struct item items[BATCH_RECORDS_MAX];
    size_t count = 1 + random_below(&model->random, BATCH_RECORDS_MAX);
    enum item_kind kind = random_chance(&model->random, 1, 3) ? ITEM_TRANSACTIONAL : ITEM_PLAIN;
    for (size_t i = 0; i < count; i++)
        items[i] = item_draw(model, kind);
    struct batch_options options = options_of(model, kind);
    struct out batch = { 0 };
    options.codec = codecs[random_below(&model->random, ARRAY_COUNT(codecs))];
    batch_build(model, items, count, &options, &batch);
    struct bytes bytes = bytes_of(batch.data, batch.len);
    int64_t base, append_ms;
    uint64_t lsn;
    enum producer_verdict verdict = log_check_producer(log, bytes, &base, &append_ms, &lsn);
    if (verdict != PRODUCER_OK)
        fail(model, "producer %" PRId64 ": sequence %d is refused (%d)", options.producer_id,
            options.base_sequence, (int)verdict);
    struct pending_commit *flight = pending_begin(model);
    write_batch_append(&flight->writes, log, bytes);
    if (pending_commit(model, flight))
        items_add(model, flight, items, count);
    out_done(&batch);
}

static void do_marker(struct storage_model *model, struct log *log)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    bool commit = random_chance(&model->random, 1, 2);
    struct item item = { .kind = commit ? ITEM_COMMIT : ITEM_ABORT,
        .at_ms = clock_wall_ms(&model->sim.clock),
        .true_ms = sim_true_ms(&model->sim) };
    struct out batch = { 0 };
    options.producer_id = TRANSACTIONAL_ID;
    options.producer_epoch = 0;
    control_build(&batch, &options, commit, 0, item.at_ms);
    struct pending_commit *flight = pending_begin(model);
    write_batch_append(&flight->writes, log, bytes_of(batch.data, batch.len));
    if (pending_commit(model, flight))
        items_add(model, flight, &item, 1);
    out_done(&batch);
}

static void do_raise(struct storage_model *model, struct log *log)
{
    int64_t span = log->high_watermark - log->start_offset;
    if (span < 20 || model->raise_count == RAISES_MAX)
        return;
    int64_t offset =
        log->start_offset + 1 + (int64_t)random_below(&model->random, (uint64_t)span / 4);
    struct pending_commit *flight = pending_begin(model);
    flight->raise = offset;
    if (write_batch_raise_start(&flight->writes, log, offset) < 0)
        fail(model, "start offset %" PRId64 " is refused", offset);
    if (!pending_commit(model, flight))
        return;
    model->raises[model->raise_count] = offset;
    model->raise_acked[model->raise_count++] = false;
    model->totals->raises++;
}

/* ---- reading ------------------------------------------------------------------------------- */

static bool reading_turn(void *context)
{
    struct storage_model *model = context;
    if (is_over(model))
        return false;
    storage_end_iteration(model->storage);
    if (!sim_step(&model->sim))
        fail(model, "a cold read never ends");
    return true;
}

/* Read records. Returns NULL after an injected error, or if the storage has crashed. */
static struct buffer *read_at(
    struct storage_model *model, struct log *log, int64_t from, size_t max)
{
    struct buffer *buffer;
    int status = reading_run(model->storage, log, from, max, reading_turn, model, &buffer);
    if (status == -ETIMEDOUT)
        fail(model, "a cold read never ends");
    if (status == -ECANCELED)
        return NULL;
    model->totals->reads++;
    if (status == -EIO && (model->sim.counts.read_errors || model->sim.dead))
        return NULL;
    if (status == -EBADMSG && model->damaged) {
        model->totals->damage_seen++;
        return NULL;
    }
    if (status < 0)
        fail(model, "read at %" PRId64 ": %s", from, strerror(-status));
    if (!buffer)
        fail(model, "nothing at %" PRId64 ", visible is %" PRId64, from, log->high_watermark);
    return buffer;
}

static void record_check(
    struct storage_model *model, const struct batch_view *batch, const struct record_view *record)
{
    if (record->offset < 0 || (size_t)record->offset >= model->count)
        fail(model, "a record at %" PRId64 " that was never written", record->offset);
    struct item *item = &model->items[record->offset];
    char key[16];
    (void)snprintf(key, sizeof(key), "key%d", item->key);
    for (size_t i = 8; i < record->value.len && !batch_is_control(batch); i++)
        if (record->value.data[i] != 'v')
            fail(model, "the record at %" PRId64 " has an unknown record", record->offset);
    bool control = item->kind == ITEM_COMMIT || item->kind == ITEM_ABORT;
    uint64_t value = record->value.len >= 8 ? le_get64(record->value.data) : 0;
    if (control != batch_is_control(batch))
        fail(model, "the record at %" PRId64 " is %sa marker", record->offset,
            control ? "not " : "");
    if (!control && (!bytes_equal_text(record->key, key) || value != item->value ||
                        record->timestamp != item->at_ms))
        fail(model, "the record at %" PRId64 " differs from the written one", record->offset);
    /* Look up the aborted transactions after the read, as the broker does: it reads the records of
     * a fetch response first, and then lists their aborted transactions. It drops records that
     * were deleted in between. */
    struct log *log = log_of(model);
    if (item->aborted && record->offset >= log->start_offset &&
        record->offset < log->last_stable_offset &&
        !log_is_aborted(log, TRANSACTIONAL_ID, record->offset))
        fail(model, "the aborted record at %" PRId64 " is visible", record->offset);
    item->present = true;
}

/* Compare the records of the batches with the history, and mark them as present. Returns the offset
 * after the last batch. */
static int64_t batches_note(struct storage_model *model, struct bytes run, int64_t from)
{
    struct compressor compressor;
    int64_t next = -1;
    compressor_init(&compressor);
    while (run.len) {
        struct batch_view batch;
        struct bytes records;
        struct record_reader reader;
        struct record_view record;
        if (batch_next(&run, &batch) != BATCH_OK || batch_check(&batch) != BATCH_OK ||
            batch_records(&batch, &compressor, 1 << 20, &records) < 0)
            fail(model, "a damaged batch was served at %" PRId64, from);
        if (batch.base_offset < next)
            fail(model, "offsets go back from %" PRId64 " to %" PRId64, next, batch.base_offset);
        record_reader_init(&reader, &batch, records);
        while (record_next(&reader, &record))
            record_check(model, &batch, &record);
        if (record_reader_end(&reader) < 0)
            fail(model, "damaged records were served at %" PRId64, from);
        next = batch_last_offset(&batch) + 1;
    }
    compressor_done(&compressor);
    return next;
}

/* ---- the rules ----------------------------------------------------------------------------- */

static void items_prepare(struct storage_model *model)
{
    /* kind of the transaction's marker; ITEM_PLAIN: no marker. The loop goes backwards, so it finds
     * the marker before the records of the transaction. */
    enum item_kind end = ITEM_PLAIN;
    for (size_t i = model->count; i-- > 0;) {
        struct item *item = &model->items[i];
        item->present = false;
        if (item->kind == ITEM_COMMIT || item->kind == ITEM_ABORT)
            end = item->kind;
        item->aborted = item->kind == ITEM_TRANSACTIONAL && end == ITEM_ABORT;
        item->undecided = item->kind == ITEM_TRANSACTIONAL && end == ITEM_PLAIN;
    }
}

/* Check that a marker is removed only after the data of its transaction. */
static void marker_check(struct storage_model *model, int64_t start, int64_t at)
{
    for (int64_t i = at; i-- > start;) {
        const struct item *item = &model->items[i];
        if (item->kind == ITEM_COMMIT || item->kind == ITEM_ABORT)
            break;
        if (item->kind == ITEM_TRANSACTIONAL && item->present)
            fail(model, "the marker at %" PRId64 " is missing, its data at %" PRId64 " is there",
                at, i);
    }
    model->totals->gone_markers++;
}

struct newest {
    bool there;  /* a newer record of the key was found */
    bool erased; /* the newest record of the key was a tombstone, and was removed */
};

static void item_check(struct storage_model *model, int64_t at, struct newest *newest)
{
    const struct item *item = &model->items[at];
    bool old = sim_true_ms(&model->sim) >= item->true_ms + RETENTION_MS;
    if (item->aborted) {
        model->totals->gone_aborted += !item->present;
        return;
    }
    if (!item->present && !newest->there && (item->value || !old || item->undecided))
        fail(model, "the newest record of key %d at %" PRId64 " is gone", item->key, at);
    if (item->present && newest->erased)
        fail(model, "key %d is deleted, and its value at %" PRId64 " is back", item->key, at);
    if (!item->present && !newest->there) {
        newest->erased = true;
        model->totals->gone_tombstones++;
    } else if (!item->present) {
        model->totals->gone_records++;
    }
    newest->there |= !item->undecided;
}

static void rules_check(struct storage_model *model, int64_t start, int64_t end)
{
    struct newest newest[KEYS_MANY] = { 0 };
    for (int64_t at = end; at-- > start;) {
        const struct item *item = &model->items[at];
        if (item->kind != ITEM_COMMIT && item->kind != ITEM_ABORT)
            item_check(model, at, &newest[item->key]);
        else if (!item->present)
            marker_check(model, start, at);
    }
}

/* Read the log from its start offset on, like a consumer, and check the rules of
 * compaction_run.h. */
static void scan(struct storage_model *model)
{
    struct log *log = log_of(model);
    if (!log || is_over(model) || model->blind)
        return;
    items_prepare(model);
    int64_t at = log->start_offset, end = log->high_watermark;
    while (at < end) {
        /* an earlier DeleteRecords can take effect during this loop */
        if (at < log->start_offset)
            at = log->start_offset;
        struct buffer *buffer = read_at(model, log, at, 1 + random_below(&model->random, 30000));
        if (!buffer)
            return;
        at = batches_note(model, bytes_of(buffer->data, buffer->len), at);
        buffer_unref(buffer);
    }
    if ((size_t)end > model->count)
        fail(model, "visible is %" PRId64 ", written %zu", end, model->count);
    rules_check(model, log->start_offset, end);
    model->totals->scans++;
}

static void do_read(struct storage_model *model, struct log *log)
{
    if (log->high_watermark == log->start_offset || model->blind)
        return;
    int64_t from = random_between(&model->random, log->start_offset, log->high_watermark - 1);
    items_prepare(model);
    struct buffer *buffer = read_at(model, log, from, 1 + random_below(&model->random, 20000));
    if (!buffer)
        return;
    int64_t next = batches_note(model, bytes_of(buffer->data, buffer->len), from);
    buffer_unref(buffer);
    if (next <= from)
        fail(model, "read at %" PRId64 " gave only older batches", from);
}

/* ---- lives --------------------------------------------------------------------------------- */

static void on_failed(void *context, int status, const char *what)
{
    struct storage_model *model = context;
    (void)status;
    (void)what;
    model->failed = true;
    model->totals->stops++;
}

static void stats_add(struct storage_model *model)
{
    struct storage_stats now = storage_stats(model->storage);
    counts_add(&model->totals->storage, &now, sizeof(now));
}

static bool sync_failed(struct storage_model *model)
{
    bool failed = model->sim.counts.sync_errors > model->sync_errors;
    model->sync_errors = model->sim.counts.sync_errors;
    return failed;
}

/* Open the storage until it succeeds. Returns whether a power cut or a failed sync may have lost
 * data. */
static bool life_open(struct storage_model *model)
{
    bool power = false;
    struct storage_hooks hooks = { .context = model, .failed = on_failed };
    /* Change the segment size, as an operator might do. Then recovery starts new segments at other
     * offsets. */
    model->config.defaults.segment_bytes = random_between(&model->random, 3000, 12000);
    for (int tries = 0;; tries++) {
        if (tries < 6 && random_chance(&model->random, 1, 3))
            model->sim.crash_after = (int64_t)random_below(&model->random, 60);
        model->failed = false;
        int status = storage_open(&model->storage, &model->config, &model->sim.platform, &hooks);
        if (status == 0)
            break;
        if (!model->sim.dead && status != -EIO && status != -ENOSPC)
            fail(model, "storage_open: %s", strerror(-status));
        if (tries > 200)
            fail(model, "storage_open fails for ever: %s", strerror(-status));
        model->totals->recovery_crashes++;
        power |= crash_in_start(&model->sim, &model->random);
    }
    model->sim.crash_after = -1;
    return power | sync_failed(model);
}

static void topic_make(struct storage_model *model)
{
    char keys[3][32] = { "cleanup.policy", "delete.retention.ms", "min.cleanable.dirty.ratio" };
    char values[3][16] = { "compact", "5000", "0.2" };
    /* With wrong clocks, compaction would hide whether retention has deleted a young record. */
    if (model->deleting)
        (void)snprintf(
            values[0], sizeof(values[0]), "%s", model->wrong_clocks ? "delete" : "compact,delete");
    struct topic_config_entry entries[3];
    struct uuid id;
    for (int i = 0; i < 3; i++)
        entries[i] = (struct topic_config_entry){ keys[i], values[i] };
    struct write_batch writes;
    random_bytes(&model->random, id.b, sizeof(id.b));
    write_batch_init(&writes, write_batch_done);
    int status =
        write_batch_create_topic(&writes, model->storage, bytes_text("c"), &id, 1, entries, 3);
    if (status < 0)
        fail(model, "unit_create_topic: %s", strerror(-status));
    if (log_commit(model->storage, &writes) < 0) {
        write_batch_done(&writes);
        return;
    }
    struct topic *topic = storage_topic(model->storage, bytes_text("c"));
    for (int i = 0; !is_over(model) && !storage_is_durable(model->storage, topic->lsn); i++) {
        storage_end_iteration(model->storage);
        if (i > STUCK_STEPS || !sim_step(&model->sim))
            fail(model, "making the topic never ends");
    }
    model->created = !is_over(model);
    if (!model->created)
        write_batch_done(&writes);
}

static void ghosts_clear(struct storage_model *model)
{
    while (model->ghost_count)
        mem_free(model->ghosts[--model->ghost_count].items);
}

static void ghost_add(struct storage_model *model)
{
    if (model->ghost_count == GHOSTS_MAX)
        return;
    struct ghost *ghost = &model->ghosts[model->ghost_count++];
    ghost->count = model->count;
    ghost->items = mem_zalloc(model->count, sizeof(struct item));
    memcpy(ghost->items, model->items, model->count * sizeof(struct item));
}

/* Return whether `end` is the end of a batch in this history. Only scan() compares the records. */
static bool ends_at(const struct item *items, size_t count, int64_t end)
{
    return (size_t)end <= count && (end == 0 || items[end - 1].ends_batch);
}

/* Return whether the newest batch of the log is also in this history at the same offset. */
static bool tail_fits(
    struct storage_model *model, struct log *log, const struct item *items, size_t count)
{
    int64_t end = log->end_offset;
    if (!ends_at(items, count, end))
        return false;
    if (end == log->start_offset)
        return true;
    struct buffer *buffer = read_at(model, log, end - 1, 1);
    /* The batch can't be read because of an injected error or damage. Check it after the next
     * start. */
    if (!buffer)
        return true;
    struct batch_view batch;
    struct bytes run = bytes_of(buffer->data, buffer->len), records;
    struct compressor compressor;
    struct record_reader reader;
    struct record_view record;
    bool fits = true;
    compressor_init(&compressor);
    CHECK(batch_next(&run, &batch) == BATCH_OK);
    CHECK(batch_records(&batch, &compressor, 1 << 20, &records) == 0);
    record_reader_init(&reader, &batch, records);
    while (!batch_is_control(&batch) && record_next(&reader, &record)) {
        uint64_t value = record.value.len >= 8 ? le_get64(record.value.data) : 0;
        fits &=
            items[record.offset].value == value && items[record.offset].at_ms == record.timestamp;
    }
    compressor_done(&compressor);
    buffer_unref(buffer);
    return fits;
}

/* Truncate the history to the records that the log has after a recovery. If the log instead matches
 * an older copy of the history (struct ghost), this copy becomes the history. `least`: the number
 * of records that must have survived. */
static void history_settle(struct storage_model *model, struct log *log, size_t least)
{
    model->blind |= model->damaged && model->ghost_count > 0;
    if (!model->blind && !tail_fits(model, log, model->items, model->count)) {
        size_t i = 0;
        while (i < model->ghost_count &&
               !tail_fits(model, log, model->ghosts[i].items, model->ghosts[i].count))
            i++;
        if (i == model->ghost_count)
            fail(model, "the log ends at %" PRId64 ", which is no prefix of the history",
                log->end_offset);
        mem_grow(model->items, &model->capacity, model->ghosts[i].count);
        model->count = model->ghosts[i].count;
        memcpy(model->items, model->ghosts[i].items, model->count * sizeof(struct item));
    }
    if ((size_t)log->end_offset < least)
        fail(model, "the log ends at %" PRId64 ", %zu records were promised", log->end_offset,
            least);
    if ((size_t)log->end_offset < model->count)
        ghost_add(model);
    model->totals->lost += model->count - (size_t)log->end_offset;
    model->count = (size_t)log->end_offset;
    for (size_t i = 0; i < model->count; i++)
        model->items[i].acked = model->items[i].durable = true;
}

static bool known_raise(const struct storage_model *model, int64_t offset)
{
    for (size_t i = 0; i < model->raise_count; i++)
        if (model->raises[i] == offset)
            return true;
    return offset == 0;
}

/* Return whether all records in [from, to) are older than retention.ms, so that they may be
 * deleted. */
static bool is_old(struct storage_model *model, int64_t from, int64_t to)
{
    for (int64_t at = from; at < to; at++)
        if (model->items[at].true_ms + DELETION_MS > sim_true_ms(&model->sim))
            return false;
    model->totals->expired += (uint64_t)(to - from);
    return true;
}

static void start_check(struct storage_model *model, struct log *log)
{
    int64_t least = 0;
    bool known = known_raise(model, log->start_offset);
    for (size_t i = 0; i < model->raise_count; i++)
        if (model->raise_acked[i] && model->raises[i] > least)
            least = model->raises[i];
    if (!known && model->deleting)
        known = is_old(model, least, log->start_offset);
    if (!known || log->start_offset < least)
        fail(model, "the log starts at %" PRId64 ", at least %" PRId64 " was promised",
            log->start_offset, least);
    raise_acked(model, log->start_offset);
    if (!known_raise(model, log->start_offset) && model->raise_count < RAISES_MAX) {
        model->raises[model->raise_count] = log->start_offset;
        model->raise_acked[model->raise_count++] = true;
    }
}

/* Check that the last batch of a producer is recognised as a duplicate. */
static void duplicate_check(struct storage_model *model, struct log *log, enum item_kind kind)
{
    size_t end = model->count, first;
    while (end > 0 && !(model->items[end - 1].kind == kind))
        end--;
    if (end == 0)
        return;
    for (first = end - 1;
         first > 0 && model->items[first - 1].kind == kind && !model->items[first - 1].ends_batch;
         first--)
        continue;
    struct batch_options options = options_of(model, kind);
    options.base_sequence -= (int32_t)(end - first);
    struct out batch = { 0 };
    int64_t base = -1, append_ms;
    uint64_t lsn;
    batch_build(model, model->items + first, end - first, &options, &batch);
    enum producer_verdict verdict =
        log_check_producer(log, bytes_of(batch.data, batch.len), &base, &append_ms, &lsn);
    out_done(&batch);
    if (verdict != PRODUCER_DUPLICATE || base != (int64_t)first)
        fail(model, "the batch at %zu is not known as a duplicate (%d, %" PRId64 ")", first,
            (int)verdict, base);
}

static void life_check(struct storage_model *model, size_t least, size_t least_power)
{
    if (life_open(model))
        least = least_power;
    struct log *log = log_of(model);
    if (!log && (model->created || least > 0))
        fail(model, "the topic is missing");
    if (!log) {
        model->count = 0;
        return;
    }
    history_settle(model, log, least);
    start_check(model, log);
    duplicate_check(model, log, ITEM_PLAIN);
    duplicate_check(model, log, ITEM_TRANSACTIONAL);
    if (!model->unseen)
        scan(model);
    model->unseen = false;
}

static size_t survivors(struct storage_model *model, bool power)
{
    struct log *log = log_of(model);
    int64_t shown = log ? log->high_watermark : 0;
    size_t least = 0;
    for (size_t i = 0; i < model->count; i++)
        if ((model->items[i].acked || (int64_t)i < shown) && (model->items[i].durable || !power))
            least = i + 1;
    return least;
}

struct pick {
    struct random *random;
    char path[128];
    uint64_t size, seen;
};

static void pick_file(void *context, const char *path, uint64_t size)
{
    struct pick *pick = context;
    size_t len = strlen(path);
    if (!strstr(path, "/c-0/") || strcmp(path + len - 4, ".log") != 0 || size == 0)
        return;
    if (random_below(pick->random, ++pick->seen) > 0)
        return;
    (void)snprintf(pick->path, sizeof(pick->path), "%s", path);
    pick->size = size;
}

/* Flip one bit in a random segment on the disk. */
static void damage(struct storage_model *model)
{
    struct pick pick = { .random = &model->random };
    sim_each_file(&model->sim, pick_file, &pick);
    if (pick.seen == 0)
        return;
    uint64_t at = random_below(&model->random, pick.size);
    model->damaged =
        sim_flip(&model->sim, pick.path, at, (uint8_t)(1u << random_below(&model->random, 8))) == 0;
    model->totals->flips += model->damaged;
    model->unseen = model->damaged;
}

static void life_end(struct storage_model *model, bool power)
{
    stats_add(model);
    if (power)
        sim_power(&model->sim);
    else
        sim_kill(&model->sim);
    storage_destroy(model->storage);
    model->storage = NULL;
    while (model->pending_count)
        pending_forget(model, model->flights[0]);
    sim_restart(&model->sim);
    if (model->damaging && !model->damaged && random_chance(&model->random, 1, 3))
        damage(model);
}

static void life_crash(struct storage_model *model)
{
    bool power = random_chance(&model->random, 1, 2);
    if (start_was_acknowledged(model->storage))
        ghosts_clear(model);
    size_t least_power = survivors(model, true);
    size_t least = power || sync_failed(model) ? least_power : survivors(model, false);
    if (model->sim.verbose)
        (void)fprintf(stderr, "[%10.3f ms] %s: %zu records, at least %zu stay\n",
            (double)model->sim.now_ns / 1e6, power ? "power cut" : "kill -9", model->count, least);
    *(power ? &model->totals->powers : &model->totals->kills) += 1;
    life_end(model, power);
    life_check(model, least, least_power);
}

static void on_closed(void *context, int status)
{
    struct storage_model *model = context;
    if (status < 0 && status != -ENOSPC && !is_over(model))
        fail(model, "storage_close: %s", strerror(-status));
    model->closed = true;
}

static void life_close(struct storage_model *model)
{
    model->closed = false;
    storage_close(model->storage, on_closed, model);
    for (int i = 0; !model->closed && !is_over(model); i++) {
        storage_end_iteration(model->storage);
        if (i > STUCK_STEPS || !sim_step(&model->sim))
            fail(model, "storage_close never ends");
    }
    if (!model->closed) {
        life_crash(model);
        return;
    }
    model->totals->closes++;
    ghosts_clear(model);
    life_end(model, false);
    life_check(model, model->count, model->count);
}

/* ---- the run ------------------------------------------------------------------------------- */

static void faults_draw(struct storage_model *model)
{
    struct sim_faults *faults = &model->sim.faults;
    struct random *r = &model->random;
    faults->latency_max_ns = random_chance(r, 1, 2) ? 200000 : 20000000;
    faults->fua = random_chance(r, 1, 2);
    faults->no_direct = random_chance(r, 1, 4);
    faults->no_fallocate = random_chance(r, 1, 4);
    faults->cold_read = random_chance(r, 1, 2) ? 3000 : 0;
    faults->read_error = random_chance(r, 1, 8) ? 10 : 0;
    faults->write_error = random_chance(r, 1, 8) ? 5 : 0;
    faults->sync_error = random_chance(r, 1, 8) ? 5 : 0;
    faults->no_space = random_chance(r, 1, 8) ? 20 : 0;
}

static void step_random(struct storage_model *model)
{
    uint64_t dice = random_below(&model->random, 1000);
    struct log *log = log_of(model);
    if (!model->created && !log)
        topic_make(model);
    else if (model->wrong_clocks && dice >= 990)
        sim_disturb_clock(&model->sim);
    else if (dice < 550)
        do_append(model, log);
    else if (dice < 552)
        do_raise(model, log);
    else if (dice < 620 && transaction_is_open(model))
        do_marker(model, log);
    else if (dice < 700)
        do_read(model, log);
    else if (dice < 702)
        scan(model);
    else if (dice < 960)
        sim_run_until(
            &model->sim, model->sim.now_ns + (int64_t)random_below(&model->random, 3000000));
    else
        sim_run_until(
            &model->sim, model->sim.now_ns + (int64_t)random_below(&model->random, 2000000000));
    if (!is_over(model))
        storage_end_iteration(model->storage);
}

static void model_begin(
    struct storage_model *model, uint64_t seed, bool verbose, struct compaction_totals *totals)
{
    *model = (struct storage_model){
        .seed = seed, .totals = totals, .random = random_seeded(seed ^ 0xc0de)
    };
    sim_init(&model->sim, seed);
    model->sim.verbose = verbose;
    model->keys = seed % 3 == 0 ? KEYS_MANY : KEYS_FEW;
    model->damaging = seed % 8 == 7;
    model->deleting = seed % 8 == 5;
    model->wrong_clocks = seed % 16 == 13 || seed % 16 == 2;
    model->config = storage_config_default();
    model->config.dir = "/data";
    model->config.wal_file_bytes = 64 * 1024;
    model->config.wal_files_max = 4;
    model->config.checkpoint_ms = 2000;
    model->config.disk_free_min = 1;
    model->config.defaults.index_interval_bytes = 1024;
    model->config.defaults.file_delete_delay_ms = seed % 4 == 0 ? 3000 : 0;
    model->config.defaults.retention_ms = DELETION_MS;
    model->config.retention_check_ms = 700;
    model->config.cleaner.backoff_ms = 500;
    model->config.cleaner.dedupe_bytes = 0; /* 0: the cleaner uses its smallest map */
    model->config.cleaner.bytes_per_second = seed % 5 == 0 ? 100000 : 0;
    (void)life_open(model);
}

uint64_t compaction_run(
    uint64_t seed, size_t operations, bool verbose, struct compaction_totals *totals)
{
    struct storage_model model;
    model_begin(&model, seed, verbose, totals);
    topic_make(&model);
    faults_draw(&model);
    for (size_t i = 0; i < operations; i++) {
        if (!is_over(&model))
            step_random(&model);
        totals->operations++;
        if (random_chance(&model.random, 1, 300))
            model.sim.crash_after = (int64_t)random_below(&model.random, 60);
        if (is_over(&model) || random_chance(&model.random, 1, 250))
            life_crash(&model);
        else if (random_chance(&model.random, 1, 500))
            life_close(&model);
    }
    model.sim.faults = (struct sim_faults){ .latency_max_ns = 1000 };
    life_crash(&model);
    life_end(&model, false);
    uint64_t trace = sim_trace_hash(&model.sim);
    counts_add(&totals->sim, &model.sim.counts, sizeof(model.sim.counts));
    ghosts_clear(&model);
    mem_free(model.items);
    mem_free(model.flights);
    sim_done(&model.sim);
    return trace;
}
