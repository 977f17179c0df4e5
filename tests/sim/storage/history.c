/* See history.h. */
#include "tests/sim/storage/history.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/batch.h"
#include "protocol/kafka/record.h"
#include "storage/write/large_batch.h"
#include "tests/sim/machine/crash.h"
#include "tests/sim/machine/reading.h"

void fail(struct storage_model *model, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (model->label)
        (void)fprintf(stderr, "%s\n", model->label);
    (void)fprintf(stderr, "seed %" PRIu64 ", %zu commits, %.3f ms: ", model->seed, model->op_count,
        (double)model->sim.now_ns / 1e6);
    (void)vfprintf(stderr, format, args);
    (void)fputc('\n', stderr);
    va_end(args);
    exit(1);
}

/* ---- names ---- */

/* Topic configurations, by slot. All configurations in a row give the same durability, because
 * Kafka's flush.messages and flush.ms can only make `durability` stricter. */
enum { MANNERS = 4, SETTINGS_MAX = 2 };
static const struct setting {
    const char *name, *value;
} manners[SLOTS][MANNERS][SETTINGS_MAX] = {
    [SLOT_ACKS] = { { { "durability", "acks" } }, { { "flush.ms", "1000" } }, { { NULL, NULL } },
        { { "flush.ms", "60000" }, { "flush.messages", "1000" } } },
    [SLOT_FSYNC] = { { { "durability", "fsync" } }, { { "flush.messages", "1" } },
        { { "durability", "os" }, { "flush.messages", "1" } },
        { { "durability", "fsync" }, { "flush.ms", "1000" } } },
    [SLOT_INTERVAL] = { { { "durability", "interval" } },
        { { "durability", "os" }, { "flush.ms", "1000" } },
        { { "durability", "interval" }, { "flush.messages", "1000" } },
        { { "durability", "interval" }, { "flush.ms", "0" } } },
    [SLOT_OS] = { { { "durability", "os" } }, { { "durability", "os" } },
        { { "durability", "os" }, { "flush.messages", "1000" } }, { { "durability", "os" } } },
};

static struct bytes slot_name(int slot)
{
    static const char *const names[SLOTS] = { "ack-ed", "synced", "flushed", "loose" };
    return bytes_text(names[slot]);
}

static struct bytes key_name(int key)
{
    static const char *const names[KEYS] = { "k0", "k1", "k2", "k3", "k4", "k5" };
    return bytes_text(names[key]);
}

static int64_t producer_of(int slot, int partition)
{
    return 1000 + slot * PARTITIONS + partition;
}

/* ---- the history ---- */

static void state_apply(struct state *state, const struct op *op)
{
    switch (op->kind) {
    case OP_APPEND:
        for (int i = 0; i < op->part_count; i++)
            state->ends[op->parts[i].slot][op->parts[i].partition] =
                op->parts[i].base + op->parts[i].count;
        break;
    case OP_PUT: state->keys[op->key] = op->value; break;
    case OP_CREATE:
        state->present[op->slot] = true;
        state->ids[op->slot] = op->id;
        memset(state->ends[op->slot], 0, sizeof(state->ends[op->slot]));
        memset(state->starts[op->slot], 0, sizeof(state->starts[op->slot]));
        break;
    case OP_DELETE: state->present[op->slot] = false; break;
    case OP_RAISE:
        if (op->start > state->starts[op->slot][op->partition])
            state->starts[op->slot][op->partition] = op->start;
        break;
    }
}

struct state state_of(const struct storage_model *model, size_t count)
{
    struct state state = { 0 };
    for (size_t i = 0; i < count; i++)
        state_apply(&state, &model->ops[i]);
    return state;
}

struct log *log_of(struct storage_model *model, int slot, int partition)
{
    struct topic *topic = storage_topic(model->storage, slot_name(slot));
    return topic ? topic_log(topic, partition) : NULL;
}

bool state_matches(struct storage_model *model, const struct state *state)
{
    for (int s = 0; s < SLOTS; s++) {
        struct topic *topic = storage_topic(model->storage, slot_name(s));
        if (!topic != !state->present[s])
            return false;
        if (!topic)
            continue;
        if (memcmp(topic->id.b, state->ids[s].b, sizeof(topic->id.b)) != 0)
            return false;
        for (int p = 0; p < PARTITIONS; p++) {
            if (topic_log(topic, p)->end_offset != state->ends[s][p] ||
                topic_log(topic, p)->start_offset != state->starts[s][p])
                return false;
        }
    }
    for (int k = 0; k < KEYS; k++) {
        struct bytes value;
        bool there = store_get(model->storage, STORE_TASK, key_name(k), &value, NULL);
        uint64_t have = there && value.len >= 8 ? le_get64(value.data) : 0;
        if (have != state->keys[k])
            return false;
    }
    return true;
}

/* ---- commits ---- */

static void pending_done(struct write_batch *writes)
{
    struct pending_commit *flight = container_of(writes, struct pending_commit, writes);
    struct storage_model *model = flight->model;
    if (model->failed)
        fail(model, "commit %zu was acknowledged after the fail-stop", flight->op);
    model->ops[flight->op].acked = true;
    model->ops[flight->op].acked_ns = model->sim.now_ns;
    for (size_t i = 0; i < model->pending_count; i++) {
        if (model->flights[i] == flight) {
            memmove(&model->flights[i], &model->flights[i + 1],
                (model->pending_count - i - 1) * sizeof(struct pending_commit *));
            model->pending_count--;
            break;
        }
    }
    write_batch_done(writes);
    mem_free(flight);
}

static struct pending_commit *pending_begin(struct storage_model *model)
{
    struct pending_commit *flight = mem_zalloc(1, sizeof(*flight));
    flight->model = model;
    write_batch_init(&flight->writes, pending_done);
    return flight;
}

static void pending_drop(struct pending_commit *flight)
{
    write_batch_done(&flight->writes);
    mem_free(flight);
}

/* Commit the write batch, and add the operation to the history. Returns false if the storage
 * refuses the commit. */
static bool pending_commit(struct storage_model *model, struct pending_commit *flight, struct op op)
{
    int status = log_commit(model->storage, &flight->writes);
    if (status == -EAGAIN)
        model->totals->full++;
    else if (status < 0)
        model->totals->refused++;
    if (status < 0) {
        if (status != -EAGAIN && status != -ENOSPC && status != -EIO && status != -ESHUTDOWN &&
            status != -EMSGSIZE)
            fail(model, "log_commit: %s", strerror(-status));
        pending_drop(flight);
        return false;
    }
    for (int i = 0; i < op.part_count; i++) {
        op.parts[i].base = flight->writes.appends[i].base_offset;
        op.parts[i].epoch = flight->writes.appends[i].log->leader_epoch;
    }
    op.durable = flight->writes.durable;
    op.durable |= op.kind != OP_APPEND;
    for (int i = 0; i < op.part_count; i++)
        op.durable |= op.parts[i].slot == SLOT_FSYNC ||
                      (op.parts[i].slot == SLOT_ACKS && flight->writes.acks == -1);
    for (int i = 0; i < op.part_count; i++)
        op.interval |= op.parts[i].slot == SLOT_INTERVAL ||
                       (op.parts[i].slot == SLOT_ACKS && flight->writes.acks != -1);
    flight->op = model->op_count;
    mem_grow(model->ops, &model->op_capacity, model->op_count + 1);
    model->ops[model->op_count++] = op;
    mem_grow(model->flights, &model->pending_capacity, model->pending_count + 1);
    model->flights[model->pending_count++] = flight;
    model->totals->commits++;
    return true;
}

/* Build a batch. large: size of its first value; 0: random. */
static void build_batch_of(struct storage_model *model, struct history_part *part, int64_t sequence,
    size_t large, struct out *out)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.producer_id = producer_of(part->slot, part->partition);
    options.producer_epoch = 0;
    options.base_sequence = (int32_t)sequence;
    struct batch_builder builder = { 0 };
    batch_builder_begin(&builder, &options);
    uint8_t value[6000];
    for (int32_t i = 0; i < part->count; i++) {
        size_t len = model->small ? random_below(&model->random, 20)
                     : random_chance(&model->random, 1, 10)
                         ? random_below(&model->random, sizeof(value))
                         : random_below(&model->random, 200);
        random_bytes(&model->random, value, len);
        struct record_view record = { .timestamp = clock_wall_ms(&model->sim.clock),
            .value = bytes_of(value, len) };
        uint8_t *bulk = i == 0 && large > 0 ? mem_alloc(large) : NULL;
        if (bulk) {
            random_bytes(&model->random, bulk, large);
            record.value = bytes_of(bulk, large);
        }
        CHECK(batch_builder_append(&builder, &record) == 0);
        mem_free(bulk);
    }
    CHECK(batch_builder_finish(&builder, NULL, out) == 0);
    batch_builder_done(&builder);
    struct batch_view view;
    CHECK(batch_parse(bytes_of(out->data, out->len), &view) == BATCH_OK);
    part->crc = view.crc;
}

static void build_batch(
    struct storage_model *model, struct history_part *part, int64_t sequence, struct out *out)
{
    build_batch_of(model, part, sequence, 0, out);
}

/* A large batch that is being written. */
struct freight {
    struct large_batch large;
    struct storage_model *model;
    struct history_part part;
    struct out batch;
    int16_t acks;
};

static void freight_end(struct freight *freight)
{
    out_done(&freight->batch);
    mem_free(freight);
}

static void freight_written(struct large_batch *large, int status)
{
    struct freight *freight = container_of(large, struct freight, large);
    struct storage_model *model = freight->model;
    int64_t base, append_ms;
    uint64_t lsn;
    /* The topic may have been deleted, or another batch may have been appended first. */
    if (status == 0 && !large->log->topic->deleted &&
        log_check_producer(large->log, large->batch, &base, &append_ms, &lsn) == PRODUCER_OK) {
        struct op op = { .kind = OP_APPEND, .parts = { freight->part }, .part_count = 1 };
        struct pending_commit *flight = pending_begin(model);
        flight->writes.acks = freight->acks;
        write_batch_append(&flight->writes, large->log, large->batch);
        (void)pending_commit(model, flight, op);
    }
    if (large->state != LARGE_BATCH_NONE) {
        model->totals->larges_given_up++;
        CHECK(large_batch_cancel(large));
    }
    freight_end(freight);
}

void do_large(struct storage_model *model)
{
    struct freight *freight = mem_zalloc(1, sizeof(*freight));
    freight->model = model;
    freight->acks = random_chance(&model->random, 1, 2) ? -1 : 1;
    freight->part = (struct history_part){ .slot = (int)random_below(&model->random, SLOTS),
        .partition = (int)random_below(&model->random, PARTITIONS),
        .count = (int32_t)random_between(&model->random, 1, 3) };
    struct log *log = log_of(model, freight->part.slot, freight->part.partition);
    int status = -ENOENT;
    if (log) {
        size_t size = storage_write_batch_max(model->storage) + random_below(&model->random, 40000);
        build_batch_of(model, &freight->part, log->end_offset, size, &freight->batch);
        freight->large.log = log;
        freight->large.batch = bytes_of(freight->batch.data, freight->batch.len);
        freight->large.done = freight_written;
        status = large_batch_write(model->storage, &freight->large);
    }
    if (status < 0)
        freight_end(freight);
}

void do_append_to(struct storage_model *model, int (*logs)[2], int count, int16_t acks)
{
    struct op op = { .kind = OP_APPEND };
    struct pending_commit *flight = pending_begin(model);
    struct out batches[PARTS_MAX] = { 0 };
    flight->writes.acks = acks;
    for (int i = 0; i < count; i++) {
        struct history_part *part = &op.parts[op.part_count];
        *part = (struct history_part){ .slot = logs[i][0],
            .partition = logs[i][1],
            .count = (int32_t)random_between(&model->random, 1, 5) };
        struct log *log = log_of(model, part->slot, part->partition);
        bool twice = false;
        for (int k = 0; k < op.part_count; k++)
            twice |= op.parts[k].slot == part->slot && op.parts[k].partition == part->partition;
        if (!log || twice)
            continue;
        /* Each log has only one producer, so the next sequence number is the next offset. */
        build_batch(model, part, log->end_offset, &batches[op.part_count]);
        struct bytes batch = bytes_of(batches[op.part_count].data, batches[op.part_count].len);
        int64_t base, append_ms;
        uint64_t lsn;
        if (log_check_producer(log, batch, &base, &append_ms, &lsn) != PRODUCER_OK)
            fail(model, "%s-%d: sequence %" PRId64 " is refused", log->topic->name, part->partition,
                log->end_offset);
        write_batch_append(&flight->writes, log, batch);
        op.part_count++;
    }
    if (op.part_count > 0)
        (void)pending_commit(model, flight, op);
    else
        pending_drop(flight);
    for (int i = 0; i < PARTS_MAX; i++)
        out_done(&batches[i]);
}

void do_append(struct storage_model *model)
{
    int logs[PARTS_MAX][2];
    int count =
        random_chance(&model->random, 1, 3) ? (int)random_between(&model->random, 2, PARTS_MAX) : 1;
    static const int16_t acks[] = { -1, 1, 0 };
    for (int i = 0; i < count; i++) {
        logs[i][0] = (int)random_below(&model->random, SLOTS);
        logs[i][1] = (int)random_below(&model->random, PARTITIONS);
    }
    do_append_to(model, logs, count, acks[random_below(&model->random, 3)]);
}

void do_put(struct storage_model *model)
{
    struct pending_commit *flight = pending_begin(model);
    struct op op = { .kind = OP_PUT, .key = (int)random_below(&model->random, KEYS) };
    bool erase = random_chance(&model->random, 1, 4);
    op.value = erase ? 0 : 1 + random_u64(&model->random) / 2;
    uint8_t value[1000] = { 0 };
    if (random_chance(&model->random, 1, 2))
        random_bytes(&model->random, value, sizeof(value));
    le_put64(value, op.value);
    write_batch_put(&flight->writes, STORE_TASK, key_name(op.key),
        erase ? (struct bytes){ 0 } : bytes_of(value, 8 + random_below(&model->random, 900)));
    (void)pending_commit(model, flight, op);
}

void do_topic(struct storage_model *model, int slot)
{
    struct op op = { .slot = slot };
    struct topic *topic = storage_topic(model->storage, slot_name(op.slot));
    struct pending_commit *flight = pending_begin(model);
    int status;
    if (topic) {
        op.kind = OP_DELETE;
        status = write_batch_delete_topic(&flight->writes, model->storage, topic);
    } else {
        op.kind = OP_CREATE;
        random_bytes(&model->random, op.id.b, sizeof(op.id.b));
        const struct setting *settings = manners[op.slot][op.id.b[0] % MANNERS];
        struct topic_config_entry entries[SETTINGS_MAX];
        size_t count = 0;
        /* The casts are safe, because write_batch_create_topic does not change the entries. */
        for (; count < SETTINGS_MAX && settings[count].name; count++)
            entries[count] = (struct topic_config_entry){ (char *)(uintptr_t)settings[count].name,
                (char *)(uintptr_t)settings[count].value };
        model->totals->flushes += count > 0 && strcmp(settings[0].name, "durability") != 0;
        status = write_batch_create_topic(&flight->writes, model->storage, slot_name(op.slot),
            &op.id, PARTITIONS, entries, count);
    }
    if (status < 0)
        fail(model, "topic %d: %s", op.slot, strerror(-status));
    if (pending_commit(model, flight, op))
        /* set all epochs to -1: clients know no epoch of this topic yet */
        memset(model->epochs[op.slot], 0xff, sizeof(model->epochs[op.slot]));
}

void do_raise(struct storage_model *model)
{
    struct op op = { .kind = OP_RAISE,
        .slot = (int)random_below(&model->random, SLOTS),
        .partition = (int)random_below(&model->random, PARTITIONS) };
    struct log *log = log_of(model, op.slot, op.partition);
    if (!log || log->high_watermark == 0)
        return;
    op.start = random_between(&model->random, log->start_offset, log->high_watermark);
    struct pending_commit *flight = pending_begin(model);
    int status = write_batch_raise_start(&flight->writes, log, op.start);
    if (status < 0)
        fail(model, "start of slot %d-%d to %" PRId64 ": %s", op.slot, op.partition, op.start,
            strerror(-status));
    model->totals->raises += pending_commit(model, flight, op);
}

/* ---- reads ---- */

/* Return the batch in the first `count` commits that begins at this offset of the topic. */
const struct history_part *part_at(
    const struct storage_model *model, size_t count, int slot, int partition, int64_t offset)
{
    for (size_t i = count; i-- > 0;) {
        const struct op *op = &model->ops[i];
        if (op->kind == OP_CREATE && op->slot == slot)
            return NULL;
        for (int k = 0; op->kind == OP_APPEND && k < op->part_count; k++) {
            const struct history_part *part = &op->parts[k];
            if (part->slot == slot && part->partition == partition && part->base == offset)
                return part;
        }
    }
    return NULL;
}

static int64_t check_batches(struct storage_model *model, struct bytes run, int slot, int partition,
    int64_t from, int64_t end)
{
    int64_t next = -1;
    while (run.len) {
        struct batch_view view;
        if (batch_next(&run, &view) != BATCH_OK || batch_check(&view) != BATCH_OK)
            fail(
                model, "slot %d-%d: a damaged batch was served at %" PRId64, slot, partition, from);
        if (next >= 0 && view.base_offset != next)
            fail(model, "slot %d-%d: a gap from %" PRId64 " to %" PRId64, slot, partition, next,
                view.base_offset);
        const struct history_part *part =
            part_at(model, model->op_count, slot, partition, view.base_offset);
        if (!part || part->crc != view.crc || part->count != view.count ||
            part->epoch != view.leader_epoch)
            fail(model,
                "slot %d-%d: the batch at %" PRId64
                " differs from the committed one: crc %08x, %d records, epoch %d; was %08x, %d, %d",
                slot, partition, view.base_offset, view.crc, view.count, view.leader_epoch,
                part ? part->crc : 0, part ? part->count : 0, part ? part->epoch : -1);
        next = batch_last_offset(&view) + 1;
    }
    if (next > end)
        fail(model, "slot %d-%d: served up to %" PRId64 ", visible is %" PRId64, slot, partition,
            next, end);
    return next;
}

static bool reading_turn(void *context)
{
    struct storage_model *model = context;
    if (model->sim.dead || model->failed)
        return false;
    storage_end_iteration(model->storage);
    if (!sim_step(&model->sim))
        fail(model, "a cold read never ends");
    return true;
}

int64_t read_try(struct storage_model *model, struct log *log, int slot, int64_t from, size_t max)
{
    int64_t end = log->high_watermark;
    int partition = log->partition;
    struct buffer *buffer;
    int status = reading_run(model->storage, log, from, max, reading_turn, model, &buffer);
    if (status == -ETIMEDOUT)
        fail(model, "a cold read never ends");
    if (status == -ECANCELED)
        return status;
    model->totals->reads++;
    if (status < 0)
        return status;
    if (!buffer) {
        if (from < end)
            fail(model, "slot %d-%d: nothing at %" PRId64 ", visible is %" PRId64, slot, partition,
                from, end);
        return from;
    }
    struct bytes run = bytes_of(buffer->data, buffer->len);
    int64_t next = check_batches(model, run, slot, partition, from, end);
    buffer_unref(buffer);
    if (next <= from)
        fail(model, "slot %d-%d: read at %" PRId64 " gave only older batches", slot, partition,
            from);
    return next;
}

/* Read from `from` on, and compare the batches with the history. Returns the next offset, or -1
 * after an injected error. */
static int64_t read_and_check(
    struct storage_model *model, struct log *log, int slot, int64_t from, size_t max)
{
    int partition = log->partition;
    int64_t next = read_try(model, log, slot, from, max);
    if (next >= 0)
        return next;
    int status = (int)next;
    if (status == -ECANCELED || status == -ENOENT)
        return -1; /* the storage has crashed, or the topic was deleted meanwhile */
    if (status == -EIO && (model->sim.counts.read_errors || model->sim.dead))
        return -1;
    if (status == -ERANGE && from < log->start_offset)
        return -1;
    fail(model, "slot %d-%d: read at %" PRId64 " of [%" PRId64 ", %" PRId64 "): %s", slot,
        partition, from, log->start_offset, log->high_watermark, strerror(-status));
}

void do_read(struct storage_model *model)
{
    int slot = (int)random_below(&model->random, SLOTS);
    struct log *log = log_of(model, slot, (int)random_below(&model->random, PARTITIONS));
    if (!log || log->high_watermark == log->start_offset)
        return;
    int64_t from = random_between(&model->random, log->start_offset, log->high_watermark - 1);
    (void)read_and_check(model, log, slot, from, 1 + random_below(&model->random, 20000));
}

/* ---- lives ---- */

static void on_failed(void *context, int status, const char *what)
{
    struct storage_model *model = context;
    (void)status;
    (void)what;
    model->failed = true;
    model->totals->failures_stopped++;
}

struct storage_hooks model_hooks(struct storage_model *model)
{
    return (struct storage_hooks){ .context = model, .failed = on_failed };
}

void stats_add(struct storage_model *model)
{
    struct storage_stats now = storage_stats(model->storage);
    counts_add(&model->totals->storage, &now, sizeof(now));
}

/* Return the longest time until an acknowledged batch must be synced with durability=interval. It
 * is the sum of the interval, a write in flight at its end, another write, a sync, and the delay of
 * the loop before each of them. */
static int64_t interval_longest_ns(const struct storage_model *model)
{
    return model->config.interval_ms * CLOCK_NS_PER_MS + 4 * model->sim.latency_worst_ns +
           4 * model->late_ns;
}

/* Return how many commits from the start of the history must survive. power: a power cut; otherwise
 * a kill. */
size_t survivors_least(struct storage_model *model, bool power)
{
    size_t least = 0;
    for (size_t i = 0; i < model->op_count; i++) {
        const struct op *op = &model->ops[i];
        bool shown = false;
        for (int k = 0; op->kind == OP_APPEND && k < op->part_count; k++) {
            const struct history_part *part = &op->parts[k];
            struct log *log = log_of(model, part->slot, part->partition);
            shown |=
                log &&
                part_at(model, model->op_count, part->slot, part->partition, part->base) == part &&
                part->base < log->high_watermark;
        }
        model->ops[i].shown = shown;
        bool old = op->interval && op->acked &&
                   model->sim.now_ns - op->acked_ns > interval_longest_ns(model);
        if ((op->acked || shown) && (op->durable || old || !power))
            least = i + 1;
    }
    return least;
}

void pending_drop_all(struct storage_model *model)
{
    for (size_t i = 0; i < model->pending_count; i++)
        pending_drop(model->flights[i]);
    model->pending_count = 0;
}

/* Return whether a sync has failed since the last call. After a failed sync the process stops, and
 * the device may have lost data as in a power cut. */
static bool sync_failed(struct storage_model *model)
{
    uint64_t now = model->sim.counts.sync_errors + model->sim.counts.sync_no_space;
    bool failed = now > model->sync_errors;
    model->sync_errors = now;
    return failed;
}

/* Open the storage until it succeeds. Returns whether a power cut or a failed sync happened during
 * a recovery. */
bool life_open(struct storage_model *model)
{
    bool power = false;
    struct storage_hooks hooks = model_hooks(model);
    if (!model->calm && random_chance(&model->random, 1, 8))
        model->config.wal_file_bytes = (uint32_t)(64 << 10) << random_below(&model->random, 3);
    for (int tries = 0;; tries++) {
        /* Let some recoveries crash, also several times in a row. */
        if (tries < 6 && !model->calm && random_chance(&model->random, model->young ? 2 : 1, 3))
            model->sim.crash_after = model->young ? 6 + (int64_t)random_below(&model->random, 20)
                                                  : (int64_t)random_below(&model->random, 60);
        model->failed = false;
        int status = storage_open(&model->storage, &model->config, &model->sim.platform, &hooks);
        if (status == 0)
            break;
        if (status == -ENOSPC && model->sim.faults.capacity && !model->sim.dead) {
            model->sim.faults.capacity += 65536; /* the operator adds space */
            model->totals->freed++;
        }
        if (!model->sim.dead && !(status == -EIO || status == -ENOSPC))
            fail(model, "storage_open: %s", strerror(-status));
        if (tries > 200)
            fail(model, "storage_open fails for ever: %s", strerror(-status));
        model->totals->recovery_crashes++;
        power |= crash_in_start(&model->sim, &model->random);
    }
    model->sim.crash_after = -1;
    model->late_ns = 0;
    return power | sync_failed(model);
}

static void check_contents(struct storage_model *model)
{
    for (int s = 0; s < SLOTS; s++) {
        for (int p = 0; p < PARTITIONS; p++) {
            struct log *log = log_of(model, s, p);
            int64_t at = log ? log->start_offset : 0;
            while (log && at < log->end_offset) {
                if (log->high_watermark != log->end_offset)
                    fail(model,
                        "slot %d-%d: start %" PRId64 ", high watermark %" PRId64 ", end %" PRId64
                        " after recovery",
                        s, p, log->start_offset, log->high_watermark, log->end_offset);
                int64_t next = read_and_check(model, log, s, at, 65536);
                if (model->failed || model->sim.dead)
                    return; /* check after the next start */
                if (next < 0 && model->sim.faults.read_error == 0)
                    fail(model, "slot %d-%d: can't be read at %" PRId64, s, p, at);
                at = next < 0 ? at : next;
            }
        }
    }
}

static void check_producers(struct storage_model *model)
{
    for (size_t i = model->op_count; i-- > 0;) {
        const struct op *op = &model->ops[i];
        for (int k = 0; op->kind == OP_APPEND && k < op->part_count; k++) {
            const struct history_part *part = &op->parts[k];
            struct log *log = log_of(model, part->slot, part->partition);
            if (!log || part->base + part->count != log->end_offset ||
                part_at(model, model->op_count, part->slot, part->partition, part->base) != part)
                continue;
            struct history_part again = *part;
            struct out batch = { 0 };
            build_batch(model, &again, part->base, &batch);
            int64_t base = -1, append_ms;
            uint64_t lsn;
            enum producer_verdict verdict =
                log_check_producer(log, bytes_of(batch.data, batch.len), &base, &append_ms, &lsn);
            out_done(&batch);
            if (verdict != PRODUCER_DUPLICATE || base != part->base)
                fail(model,
                    "slot %d-%d: the batch at %" PRId64 " is not known as a duplicate (%d, %" PRId64
                    ")",
                    part->slot, part->partition, part->base, (int)verdict, base);
            model->totals->duplicates_checked++;
        }
    }
}

/* Store the leader epochs that clients may know. These are the epochs whose record is durable. */
static void epochs_note(struct storage_model *model)
{
    for (int s = 0; s < SLOTS; s++) {
        for (int p = 0; p < PARTITIONS; p++) {
            struct log *log = log_of(model, s, p);
            if (log && storage_is_durable(model->storage, log->topic->lsn))
                model->epochs[s][p] = log->leader_epoch;
        }
    }
}

static void check_epochs(struct storage_model *model, bool unclean)
{
    for (int s = 0; s < SLOTS; s++) {
        for (int p = 0; p < PARTITIONS; p++) {
            struct log *log = log_of(model, s, p);
            if (log && unclean && log->leader_epoch <= model->epochs[s][p] &&
                model->epochs[s][p] >= 0)
                fail(model, "slot %d-%d: leader epoch %d after %d", s, p, log->leader_epoch,
                    model->epochs[s][p]);
            if (!log)
                model->epochs[s][p] = -1;
        }
    }
}

static void op_print(size_t index, const struct op *op)
{
    static const char *const kinds[] = { "append", "put", "create", "delete", "raise" };
    (void)fprintf(stderr, "  %4zu %s%s%s%s", index, kinds[op->kind], op->durable ? " durable" : "",
        op->acked ? " acked" : "", op->shown ? " shown" : "");
    if (op->kind == OP_CREATE || op->kind == OP_DELETE)
        (void)fprintf(stderr, " %d", op->slot);
    if (op->kind == OP_RAISE)
        (void)fprintf(stderr, " %d-%d to %" PRId64, op->slot, op->partition, op->start);
    for (int i = 0; i < op->part_count; i++)
        (void)fprintf(stderr, "  %d-%d@%" PRId64 "+%d", op->parts[i].slot, op->parts[i].partition,
            op->parts[i].base, op->parts[i].count);
    (void)fputc('\n', stderr);
}

/* If clients may know offsets that were lost, check that these offsets get new batches only with a
 * higher leader epoch. */
static void check_lost(struct storage_model *model, size_t kept)
{
    struct state state = state_of(model, kept);
    for (size_t i = kept; i < model->op_count; i++) {
        const struct op *op = &model->ops[i];
        bool told = op->kind == OP_APPEND && (op->acked || op->shown);
        for (int k = 0; told && k < op->part_count; k++) {
            const struct history_part *part = &op->parts[k];
            const struct log *log = log_of(model, part->slot, part->partition);
            if (log &&
                part_at(model, model->op_count, part->slot, part->partition, part->base) == part &&
                state.ends[part->slot][part->partition] <= part->base &&
                log->leader_epoch <= part->epoch)
                fail(model,
                    "slot %d-%d: offset %" PRId64
                    " was visible in leader epoch %d and is lost, but the epoch is %d",
                    part->slot, part->partition, part->base, part->epoch, log->leader_epoch);
        }
    }
}

static void ghosts_clear(struct storage_model *model)
{
    while (model->ghost_count)
        mem_free(model->ghosts[--model->ghost_count].ops);
}

static void ghosts_add(struct storage_model *model, size_t base)
{
    /* The array is full, so forget these commits. If a later recovery finds them, the check fails
     * although the storage is correct. */
    if (model->ghost_count == GHOSTS_MAX)
        return;
    struct ghosts *ghosts = &model->ghosts[model->ghost_count++];
    ghosts->base = base;
    ghosts->count = model->op_count - base;
    ghosts->ops = mem_zalloc(ghosts->count, sizeof(*ghosts->ops));
    memcpy(ghosts->ops, model->ops + base, ghosts->count * sizeof(*ghosts->ops));
}

/* Check whether the storage contains commits that an earlier recovery did not find. This is correct
 * if the storage has acknowledged nothing since that recovery. If such commits exist, they become
 * part of the history. Returns whether the storage then matches the history. */
static bool ghosts_found(struct storage_model *model, size_t least)
{
    for (size_t i = model->ghost_count; i-- > 0;) {
        const struct ghosts *ghosts = &model->ghosts[i];
        if (ghosts->base < least)
            continue;
        mem_grow(model->ops, &model->op_capacity, ghosts->base + ghosts->count);
        memcpy(model->ops + ghosts->base, ghosts->ops, ghosts->count * sizeof(*ghosts->ops));
        for (size_t k = ghosts->base + ghosts->count; k > ghosts->base; k--) {
            struct state state = state_of(model, k);
            if (!state_matches(model, &state))
                continue;
            model->op_count = k;
            model->totals->back += k - ghosts->base;
            return true;
        }
    }
    return false;
}

/* Open the storage and compare it with the history. Removes lost commits from the history. */
void life_check(struct storage_model *model, size_t least, size_t least_power, bool unclean)
{
    if (life_open(model))
        least = least_power;
    size_t k = model->op_count + 1;
    bool found = false;
    while (!found && k-- > least) {
        struct state state = state_of(model, k);
        found = state_matches(model, &state);
    }
    if (!found && ghosts_found(model, least)) {
        found = true;
        k = model->op_count;
    }
    if (!found) {
        struct state state = state_of(model, model->op_count);
        for (int s = 0; s < SLOTS; s++)
            for (int p = 0; p < PARTITIONS; p++) {
                struct log *log = log_of(model, s, p);
                (void)fprintf(stderr, "  slot %d-%d: history %d %" PRId64 ", there %" PRId64 "\n",
                    s, p, state.present[s], state.ends[s][p], log ? log->end_offset : -1);
            }
        for (int key = 0; key < KEYS; key++) {
            struct bytes value;
            bool there = store_get(model->storage, STORE_TASK, key_name(key), &value, NULL);
            (void)fprintf(stderr, "  key %d: history %" PRIu64 ", there %" PRIu64 "\n", key,
                state.keys[key], there ? le_get64(value.data) : 0);
        }
        for (size_t i = least > 8 ? least - 8 : 0; i < model->op_count; i++)
            op_print(i, &model->ops[i]);
        fail(model, "the storage has no prefix of the history with at least %zu commits", least);
    }
    check_lost(model, k);
    if (k < model->op_count)
        ghosts_add(model, k);
    for (size_t i = least; i < k; i++)
        model->totals->kept_unacked += !model->ops[i].acked;
    model->totals->lost_commits += model->op_count - k;
    model->op_count = k;
    /* The commits that have survived this crash must survive every later crash. */
    for (size_t i = 0; i < k; i++)
        model->ops[i].acked = model->ops[i].durable = true;
    /* If the storage crashes before its first record is durable, the disk is the same as after the
     * last stop. Only then may a start after a crash treat the stop as clean. */
    struct state stopped = state_of(model, model->stopped);
    if (unclean && !storage_was_unclean(model->storage) && !state_matches(model, &stopped))
        fail(model, "%zu commits since the last stop, and the start takes it for clean",
            k - model->stopped);
    /* If a stop crashed shortly before its end, the next start may treat it as clean. Then a later
     * crash can lead back to this state. */
    if (!unclean && !storage_was_unclean(model->storage))
        model->stopped = k;
    check_epochs(model, storage_was_unclean(model->storage));
    check_producers(model);
    check_contents(model);
}

void life_drop(struct storage_model *model, bool power)
{
    stats_add(model);
    if (power)
        sim_power(&model->sim);
    else
        sim_kill(&model->sim);
    storage_destroy(model->storage);
    model->storage = NULL;
    pending_drop_all(model);
    sim_restart(&model->sim);
}

void life_note(struct storage_model *model)
{
    epochs_note(model);
    if (start_was_acknowledged(model->storage))
        ghosts_clear(model);
}

void life_crash(struct storage_model *model, bool power, bool unclean)
{
    life_note(model);
    size_t least_power = survivors_least(model, true);
    size_t least = power || sync_failed(model) ? least_power : survivors_least(model, false);
    if (model->sim.verbose)
        (void)fprintf(stderr, "[%10.3f ms] %s: %zu commits, at least %zu stay\n",
            (double)model->sim.now_ns / 1e6, power ? "power cut" : "kill -9", model->op_count,
            least);
    *(power ? &model->totals->powers : &model->totals->kills) += 1;
    life_drop(model, power);
    life_check(model, least, least_power, unclean);
}

static void on_closed(void *context, int status)
{
    struct storage_model *model = context;
    /* If the disk is full, the last checkpoint may fail. Then this was not a clean stop. */
    if (status < 0 && status != -ENOSPC && !model->failed && !model->sim.dead)
        fail(model, "storage_close: %s", strerror(-status));
    model->closed = true;
}

bool storage_stop(struct storage_model *model)
{
    model->closed = false;
    storage_close(model->storage, on_closed, model);
    for (int i = 0; !model->closed && !model->failed && !model->sim.dead; i++) {
        storage_end_iteration(model->storage);
        if (i > STUCK_STEPS || !sim_step(&model->sim))
            fail(model, "storage_close never ends");
    }
    if (!model->closed || model->failed)
        return false;
    if (model->pending_count)
        fail(model, "%zu write batches had no result before the close", model->pending_count);
    model->totals->closes++;
    ghosts_clear(model);
    model->stopped = model->op_count;
    return true;
}

void life_close(struct storage_model *model)
{
    if (!storage_stop(model)) {
        life_crash(model, random_chance(&model->random, 1, 2), false);
        return;
    }
    life_drop(model, false);
    life_check(model, model->op_count, model->op_count, false);
}

/* ---- the world ---- */

void model_run_until(struct storage_model *model, int64_t until_ns, bool late)
{
    if (late && until_ns - model->sim.now_ns > model->late_ns)
        model->late_ns = until_ns - model->sim.now_ns;
    while (!model->failed && !model->sim.dead && sim_next_ns(&model->sim) <= until_ns) {
        (void)sim_step(&model->sim);
        if (!late && !model->failed && !model->sim.dead)
            storage_end_iteration(model->storage);
    }
    /* Advance the clock only if the process still runs. After its end it can't sync, so this time
     * must not count for durability=interval. */
    if (!model->failed && !model->sim.dead && until_ns > model->sim.now_ns)
        model->sim.now_ns = until_ns;
}

void model_begin(struct storage_model *model, uint64_t seed, struct history_totals *totals)
{
    *model = (struct storage_model){
        .seed = seed, .totals = totals, .random = random_seeded(seed ^ 0x5eed)
    };
    sim_init(&model->sim, seed);
    model->config = storage_config_default();
    model->config.dir = "/data";
    model->config.wal_file_bytes = 64 * 1024;
    model->config.wal_files_max = 4;
    model->config.checkpoint_ms = 5000;
    model->config.disk_free_min = 1;
    /* This value is smaller than the minimum for topics, so that segments roll often. */
    model->config.defaults.segment_bytes = 16 * 1024;
    model->config.defaults.index_interval_bytes = 1024;
    model->config.defaults.retention_ms = -1; /* no retention, because the clock jumps */
    model->config.defaults.file_delete_delay_ms = 500;
}

void model_branch(struct storage_model *model, const struct storage_model *from,
    const struct sim_image *disk, uint64_t seed)
{
    *model = (struct storage_model){ .config = from->config,
        .random = random_seeded(seed),
        .op_count = from->op_count,
        .op_capacity = from->op_count,
        .stopped = from->stopped,
        .small = from->small,
        .seed = seed,
        .totals = from->totals };
    CHECK(from->ghost_count == 0);
    memcpy(model->epochs, from->epochs, sizeof(model->epochs));
    model->ops = mem_alloc(from->op_count * sizeof(*model->ops));
    memcpy(model->ops, from->ops, from->op_count * sizeof(*model->ops));
    sim_init(&model->sim, seed);
    model->sim.now_ns = from->sim.now_ns;
    model->sim.faults = from->sim.faults;
    model->sim.top_made = from->sim.top_made;
    model->sim.boot_id = from->sim.boot_id + 1;
    sim_load(&model->sim, disk);
}

uint64_t model_hash(const struct storage_model *model)
{
    struct out facts = { 0 };
    out_bytes(&facts, model->epochs, sizeof(model->epochs));
    out_bytes(&facts, &model->stopped, sizeof(model->stopped));
    for (size_t i = 0; i < model->op_count; i++) {
        const struct op *op = &model->ops[i];
        const int64_t parts[] = { op->kind, op->part_count, op->key, (int64_t)op->value, op->slot,
            op->partition, op->start, op->durable, op->interval, op->acked, op->shown };
        out_bytes(&facts, parts, sizeof(parts));
        out_bytes(&facts, op->id.b, sizeof(op->id.b));
        for (int k = 0; k < op->part_count; k++) {
            const struct history_part *part = &op->parts[k];
            const int64_t of[] = { part->slot, part->partition, part->base, part->count,
                part->epoch, part->crc };
            out_bytes(&facts, of, sizeof(of));
        }
    }
    uint64_t hash = XXH3_64bits(facts.data, facts.len);
    out_done(&facts);
    return hash;
}

void totals_add_sim(struct storage_model *model)
{
    counts_add(&model->totals->sim, &model->sim.counts, sizeof(model->sim.counts));
}

void model_end(struct storage_model *model)
{
    stats_add(model);
    sim_kill(&model->sim);
    storage_destroy(model->storage);
    pending_drop_all(model);
    sim_restart(&model->sim);
    totals_add_sim(model);
    ghosts_clear(model);
    mem_free(model->ops);
    mem_free(model->flights);
    sim_done(&model->sim);
}
