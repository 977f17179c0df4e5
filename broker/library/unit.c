/*
 * millrace_commit: appends records to topics, and the positions of a reader, in one write batch.
 *
 * The caller waits until the call ends, so the records are encoded from the caller's memory. If the
 * write-ahead log is full, the finished record batches wait for space. Once log_commit has accepted
 * them, the call ends only when they are durable or the broker has failed.
 */
#include <errno.h>
#include <string.h>

#include "broker/library/library.h"
#include "protocol/base/mem.h"
#include "protocol/base/murmur2.h"
#include "protocol/kafka/compress.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/record.h"
#include "storage/write/error_text.h"

/* One record batch of a unit. It holds records for a single partition. */
struct part {
    struct log *log;
    struct batch_builder builder;
};

struct unit_call {
    struct call call;
    millrace_unit unit;
    struct unit_batch *batch;
    bool waits_for_space;
    struct storage_waiter durable; /* an empty unit waits here for the earlier ones */
};

/* The memory that storage uses until the write batch is done. With MILLRACE_EARLY, it outlives the
 * call. */
struct unit_batch {
    struct write_batch writes;
    struct unit_call *call; /* NULL: no call waits for the write batch */
    struct out bytes;       /* the record batches */
};

/* A unit that is being encoded. */
struct encoding {
    struct unit_call *call;
    millrace_broker *broker;
    const struct topic **topics;
    uint32_t **parts_of; /* for each topic and partition: 1 + index of the last part, or 0 */
    size_t topic_count;
    struct part *parts;
    size_t part_count, part_capacity;
    struct out headers; /* the encoded headers of one record */
    struct compressor compressor;
    bool retry;
};

static struct unit_call *unit_of(struct call *call)
{
    return container_of(call, struct unit_call, call);
}

static void free_batch(struct unit_batch *batch)
{
    if (!batch)
        return;
    write_batch_done(&batch->writes);
    out_done(&batch->bytes);
    mem_free(batch);
}

/* ---- encoding -------------------------------------------------------------------------------- */

static int find_topics(struct encoding *encoding, const char *const *names)
{
    while (names && names[encoding->topic_count])
        encoding->topic_count++;
    encoding->topics = mem_zalloc(encoding->topic_count, sizeof(*encoding->topics));
    encoding->parts_of = mem_zalloc(encoding->topic_count, sizeof(*encoding->parts_of));
    for (size_t i = 0; i < encoding->topic_count; i++) {
        encoding->topics[i] =
            library_topic(encoding->broker, names[i], encoding->call->call.error, &encoding->retry);
        if (!encoding->topics[i])
            return MILLRACE_EREFUSED;
    }
    return 0;
}

static int32_t choose_partition(
    struct encoding *encoding, const mr_out *record, const struct topic *topic)
{
    if (record->flags & MR_OUT_PARTITION)
        return record->partition;
    if (!record->key.p)
        return (int32_t)(encoding->broker->turn++ % (uint32_t)topic->log_count);
    return murmur2_partition(bytes_of(record->key.p, record->key.n), topic->log_count);
}

/* Begin a record batch for a partition. */
static struct part *add_part(
    struct encoding *encoding, const struct topic *topic, int32_t partition)
{
    const struct topic_config *config = &topic->config;
    enum codec codec = config->compression_type < 0 ? CODEC_NONE : config->compression_type;
    struct batch_options options = batch_options_plain(codec);
    if (config->timestamp_type == TIMESTAMP_APPEND) {
        options.attributes |= BATCH_ATTRIBUTE_LOG_APPEND_TIME;
        options.max_timestamp = clock_wall_ms(encoding->broker->server.platform.clock);
    }
    mem_grow(encoding->parts, &encoding->part_capacity, encoding->part_count + 1);
    struct part *part = &encoding->parts[encoding->part_count++];
    *part = (struct part){ .log = topic->logs[partition] };
    batch_builder_begin(&part->builder, &options);
    return part;
}

/* Return the part to add the record to. This is the partition's last part, unless its record batch
 * would exceed max.message.bytes. In that case a new part is added. */
static struct part *find_part(
    struct encoding *encoding, size_t index, int32_t partition, const struct record_view *record)
{
    const struct topic *topic = encoding->topics[index];
    uint32_t **parts_of = &encoding->parts_of[index];
    if (!*parts_of)
        *parts_of = mem_zalloc((size_t)topic->log_count, sizeof(**parts_of));
    uint32_t *number = &(*parts_of)[partition];
    struct part *last = *number ? &encoding->parts[*number - 1] : NULL;
    if (last && batch_builder_fits(&last->builder, record, (size_t)topic->config.max_message_bytes))
        return last;
    last = add_part(encoding, topic, partition);
    *number = (uint32_t)encoding->part_count;
    return last;
}

static struct bytes encode_headers(struct encoding *encoding, const mr_out *record)
{
    encoding->headers.len = 0;
    for (uint32_t i = 0; i < record->nheaders; i++)
        record_header_add(&encoding->headers,
            bytes_of(record->headers[i].key.p, record->headers[i].key.n),
            bytes_of(record->headers[i].value.p, record->headers[i].value.n));
    return bytes_of(encoding->headers.data, encoding->headers.len);
}

/* Check a record against its topic, as Produce does. */
static int check_record(
    struct encoding *encoding, const mr_out *record, const struct topic *topic, int64_t now_ms)
{
    const struct topic_config *config = &topic->config;
    millrace_error *error = encoding->call->call.error;
    if (config->cleanup_policy & CLEANUP_COMPACT && !record->key.p)
        return library_refused(error, KAFKA_ERROR_INVALID_RECORD,
            "topic '%s' is compacted, so its records need keys", topic->name);
    if (record->flags & MR_OUT_TS && config->timestamp_type != TIMESTAMP_APPEND &&
        (record->ts < now_ms - config->timestamp_before_max_ms ||
            (record->ts > now_ms && record->ts - now_ms > config->timestamp_after_max_ms)))
        return library_refused(error, KAFKA_ERROR_INVALID_TIMESTAMP,
            "the timestamp %lld is outside the range that topic '%s' accepts",
            (long long)record->ts, topic->name);
    return 0;
}

static int add_record(struct encoding *encoding, const mr_out *record, int64_t now_ms)
{
    millrace_error *error = encoding->call->call.error;
    if (record->out >= encoding->topic_count)
        return library_error(error, MILLRACE_EARGS,
            "`out` of a record is %u, but the unit has %zu topics", record->out,
            encoding->topic_count);
    if (record->flags & ~(MR_OUT_TS | MR_OUT_PARTITION))
        return library_error(error, MILLRACE_EARGS, "a record has flags that are not allowed here");
    const struct topic *topic = encoding->topics[record->out];
    int code = check_record(encoding, record, topic, now_ms);
    if (code)
        return code;
    int32_t partition = choose_partition(encoding, record, topic);
    if (partition < 0 || partition >= topic->log_count)
        return library_refused(error, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION,
            "topic '%s' has no partition %d", topic->name, (int)partition);
    struct record_view view = { .timestamp = record->flags & MR_OUT_TS ? record->ts : now_ms,
        .key = bytes_of(record->key.p, record->key.n),
        .value = bytes_of(record->value.p, record->value.n),
        .headers = encode_headers(encoding, record),
        .header_count = (int32_t)record->nheaders };
    struct part *part = find_part(encoding, record->out, partition, &view);
    size_t max = (size_t)topic->config.max_message_bytes;
    if (!batch_builder_fits(&part->builder, &view, max) ||
        batch_builder_append(&part->builder, &view))
        return library_refused(error, KAFKA_ERROR_MESSAGE_TOO_LARGE,
            "a record for %s-%d is larger than max.message.bytes=%zu", topic->name, (int)partition,
            max);
    return 0;
}

/* Copy a record. The caller's struct may be shorter or longer than this library's. */
static int read_record(const mr_out *given, size_t size, mr_out *ret, millrace_error *error)
{
    const uint8_t *bytes = (const uint8_t *)given;
    *ret = (mr_out){ 0 };
    for (size_t i = sizeof(*ret); i < size; i++) {
        if (bytes[i])
            return library_error(
                error, MILLRACE_EARGS, "a record has a member that this library does not know");
    }
    memcpy(ret, given, size < sizeof(*ret) ? size : sizeof(*ret));
    return 0;
}

static int add_records(struct encoding *encoding)
{
    const millrace_unit *unit = &encoding->call->unit;
    size_t size = unit->count ? unit->records[0].size : 0;
    int64_t now_ms = clock_wall_ms(encoding->broker->server.platform.clock);
    int code = 0;
    if (unit->count && size < offsetof(mr_out, ts))
        return library_error(
            encoding->call->call.error, MILLRACE_EARGS, "`size` of the first record is not set");
    for (size_t i = 0; code == 0 && i < unit->count; i++) {
        const mr_out *given =
            (const mr_out *)(const void *)((const uint8_t *)unit->records + i * size);
        mr_out record;
        code = read_record(given, size, &record, encoding->call->call.error);
        if (!code)
            code = add_record(encoding, &record, now_ms);
    }
    return code;
}

/* Put the finished record batches into the write batch. */
static int finish_parts(struct encoding *encoding, struct unit_batch *batch)
{
    size_t *ends = mem_alloc((encoding->part_count + 1) * sizeof(*ends)), begin = 0;
    int status = 0;
    for (size_t i = 0; status == 0 && i < encoding->part_count; i++) {
        status =
            batch_builder_finish(&encoding->parts[i].builder, &encoding->compressor, &batch->bytes);
        ends[i] = batch->bytes.len;
    }
    for (size_t i = 0; status == 0 && i < encoding->part_count; i++) {
        write_batch_append(&batch->writes, encoding->parts[i].log,
            bytes_of(batch->bytes.data + begin, ends[i] - begin));
        begin = ends[i];
    }
    mem_free(ends);
    return status ? library_system_error(
                        encoding->call->call.error, status, "can't encode the records")
                  : 0;
}

static void encoding_done(struct encoding *encoding)
{
    for (size_t i = 0; i < encoding->part_count; i++)
        batch_builder_done(&encoding->parts[i].builder);
    for (size_t i = 0; i < encoding->topic_count; i++)
        mem_free(encoding->parts_of[i]);
    mem_free(encoding->parts_of);
    mem_free(encoding->topics);
    mem_free(encoding->parts);
    out_done(&encoding->headers);
    compressor_done(&encoding->compressor);
}

static int encode(struct unit_call *call, struct unit_batch *batch, bool *ret_retry)
{
    struct encoding encoding = { .call = call, .broker = call->call.broker };
    int code = find_topics(&encoding, call->unit.topics);
    if (!code)
        code = add_records(&encoding);
    if (!code)
        code = finish_parts(&encoding, batch);
    if (!code && call->unit.reader)
        code = reader_put_positions(call->unit.reader, &batch->writes, call->call.error);
    *ret_retry = encoding.retry;
    encoding_done(&encoding);
    return code;
}

/* ---- committing ------------------------------------------------------------------------------ */

static void unit_done(struct write_batch *writes)
{
    struct unit_batch *batch = container_of(writes, struct unit_batch, writes);
    struct unit_call *call = batch->call;
    free_batch(batch);
    if (call) {
        call->batch = NULL;
        library_finish(&call->call, 0);
    }
}

static int refuse(struct unit_call *call, int status)
{
    millrace_error *error = call->call.error;
    if (status == -EMSGSIZE)
        return library_refused(error, KAFKA_ERROR_MESSAGE_TOO_LARGE,
            "the unit is too large; a larger wal.file.bytes allows larger ones");
    if (status == -ENOENT || status == -ESTALE)
        return library_refused(
            error, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION, "a topic of the unit was deleted");
    if (status == -ESHUTDOWN)
        return library_stopped(call->call.broker, error);
    int code = library_error(error, MILLRACE_ESYSTEM, "can't write the unit: %s",
        storage_error_text(call->call.broker->server.broker->storage, status));
    if (error)
        error->system = -status;
    return code;
}

static void end_unit(struct unit_call *call, int code)
{
    if (code && call->unit.reader)
        reader_go_back(call->unit.reader);
    free_batch(call->batch);
    call->batch = NULL;
    library_finish(&call->call, code);
}

static void earlier_units_durable(struct storage_waiter *waiter)
{
    end_unit(container_of(waiter, struct unit_call, durable), 0);
}

/* Commit the write batch, or wait for space. */
static void commit_unit(struct unit_call *call)
{
    struct unit_batch *batch = call->batch;
    struct storage *storage = call->call.broker->server.broker->storage;
    if (!batch->writes.append_count && !batch->writes.put_count) {
        call->durable.lsn = storage_appended_lsn(storage);
        call->durable.done = earlier_units_durable;
        if (storage_is_durable(storage, call->durable.lsn))
            end_unit(call, 0);
        else
            storage_wait(storage, &call->durable);
        return;
    }
    int status = log_commit(storage, &batch->writes);
    call->waits_for_space = status == -EAGAIN;
    if (status == -EAGAIN)
        return;
    if (status) {
        end_unit(call, refuse(call, status));
        return;
    }
    if (call->unit.reader)
        reader_positions_kept(call->unit.reader);
    if (call->unit.flags & MILLRACE_EARLY) {
        batch->call = NULL;
        call->batch = NULL;
        library_finish(&call->call, 0);
    }
}

static void run_unit(struct call *base)
{
    struct unit_call *call = unit_of(base);
    struct unit_batch *batch = call->batch = mem_zalloc(1, sizeof(*batch));
    bool retry = false;
    batch->call = call;
    write_batch_init(&batch->writes, unit_done);
    int code = base->broker->server.stopping ? library_stopped(base->broker, base->error)
                                             : encode(call, batch, &retry);
    if (code && !base->broker->server.stopping && retry) {
        free_batch(batch);
        call->batch = NULL;
        call->waits_for_space = true;
    } else if (code) {
        end_unit(call, code);
    } else {
        commit_unit(call);
    }
}

void units_retry(millrace_broker *broker)
{
    list_foreach_safe (node, next, &broker->active) {
        struct call *call = list_entry(node, struct call, link);
        if (call->run != run_unit || !unit_of(call)->waits_for_space)
            continue;
        if (unit_of(call)->batch)
            commit_unit(unit_of(call));
        else
            run_unit(call);
    }
}

static void give_up_unit(struct call *base, int code)
{
    struct unit_call *call = unit_of(base);
    if (call->waits_for_space)
        end_unit(call, code == MILLRACE_ETIME ? library_error(base->error, code,
                                                    "the write-ahead log had no room in this time")
                                              : library_stopped(base->broker, base->error));
    else if (code == MILLRACE_EFAILED && base->broker->server.broker == NULL)
        end_unit(call, library_error(base->error, code,
                           "the broker has failed; the unit may be there when it is opened again"));
}

int millrace_commit(
    millrace_broker *broker, const millrace_unit *unit, int64_t timeout_ms, millrace_error *error)
{
    struct unit_call call = { .call = {
                                  .run = run_unit, .give_up = give_up_unit, .error = error } };
    if (!unit || unit->size < offsetof(millrace_unit, reader))
        return library_error(error, MILLRACE_EARGS, "unit.size is not set");
    const uint8_t *bytes = (const uint8_t *)unit;
    for (size_t i = sizeof(call.unit); i < unit->size; i++) {
        if (bytes[i])
            return library_error(
                error, MILLRACE_EARGS, "the unit has a member that this library does not know");
    }
    memcpy(&call.unit, unit, unit->size < sizeof(call.unit) ? unit->size : sizeof(call.unit));
    if (call.unit.flags & ~(uint32_t)MILLRACE_EARLY)
        return library_error(error, MILLRACE_EARGS, "unit.flags has an unknown flag");
    return library_call(broker, &call.call, timeout_ms);
}
