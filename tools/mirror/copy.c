/*
 * copy.c - reads the source, and writes to the target in transactions. See mirror.h.
 *
 * The mirror is the only writer of a partition, so it knows the offset that each copy will get. It
 * commits only if the delivery reports confirm these offsets. So the progress records are exact,
 * and another producer or a second mirror is noticed.
 */
#include <inttypes.h>
#include <stdio.h>
#include <xxhash.h>

#include "protocol/base/mem.h"
#include "tools/mirror/mirror.h"

enum {
    ROUND_MS = 500,
    POLL_MS = 20,
    POLL_EVERY = 256, /* records between two polls for delivery reports */
    ABORT_MS = 1000,
};

/* ---- errors ---------------------------------------------------------------------------------- */

/* Return whether a restart would fail with the same error. */
static bool is_lasting(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE ||
           error == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP ||
           error == RD_KAFKA_RESP_ERR_INVALID_RECORD ||
           error == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
}

static bool is_fenced(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR__FENCED || error == RD_KAFKA_RESP_ERR_PRODUCER_FENCED ||
           error == RD_KAFKA_RESP_ERR_INVALID_PRODUCER_EPOCH;
}

static int write_failed(struct mirror *mirror, rd_kafka_resp_err_t error, const char *text)
{
    if (is_fenced(error) || is_fenced(rd_kafka_fatal_error(mirror->writer.rk, NULL, 0)))
        return mirror_refuse(mirror, "another mirror of the same topics has taken over");
    mirror->refused = is_lasting(error);
    int code = session_failed(&mirror->writer, "writing to the target", error, text);
    /* Treat a target with a full disk like an unreachable one, so that the mirror waits. */
    return session_error_is_temporary(error) ? EXIT_UNREACHABLE : code;
}

/* Return the exit code for the result of a call of librdkafka, and free the result. */
static int check_call(struct mirror *mirror, rd_kafka_error_t *error)
{
    if (!error)
        return EXIT_DONE;
    int code = mirror->delivery_error
                   ? write_failed(mirror, mirror->delivery_error, NULL)
                   : write_failed(mirror, rd_kafka_error_code(error), rd_kafka_error_string(error));
    rd_kafka_error_destroy(error);
    return code;
}

static void delivered(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque)
{
    struct mirror *mirror = container_of(opaque, struct mirror, writer);
    struct mirror_partition *partition = message->_private;

    if (message->err && !mirror->delivery_error && is_lasting(message->err))
        command_error(&mirror->target.common.settings, "the target refuses a record of %s [%d]",
            rd_kafka_topic_name(message->rkt), (int)message->partition);
    if (message->err && !mirror->delivery_error)
        mirror->delivery_error = message->err;
    if (!message->err && partition && message->offset != partition->target_delivered++)
        mirror->disturbed = partition;
}

/* ---- opening and closing --------------------------------------------------------------------- */

/* Return a hash of the topics and processors of the command line that ignores their order. */
static uint64_t hash_names(const struct mirror_settings *settings)
{
    const struct texts *lists[] = { &settings->common.settings.arguments, &settings->processors };
    uint64_t sum = 0;

    for (size_t i = 0; i < ARRAY_COUNT(lists); i++)
        for (size_t j = 0; j < lists[i]->count; j++)
            sum += XXH64(lists[i]->items[j], strlen(lists[i]->items[j]), i);
    return sum;
}

int copy_open_writer(struct mirror *mirror)
{
    struct session *session = &mirror->writer;
    char *id = mem_printf(
        "millrace-mirror-%s-%016" PRIx64, mirror->source.cluster_id, hash_names(mirror->settings));
    char *batch_size = mem_printf("%" PRId64, mirror->batch_size);
    const char *const presets[] = { "transactional.id", id, "batch.size", batch_size,
        "message.max.bytes", "1000000000", "queue.buffering.max.kbytes", "262144",
        "compression.type", "lz4", NULL };
    rd_kafka_conf_t *conf = session_conf(session, &mirror->target.common);

    session->no_warnings = session->watches_refusals = true;
    rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    int code = side_open_client(session, RD_KAFKA_PRODUCER, conf, presets);
    mem_free(id);
    mem_free(batch_size);
    return code ? code
                : check_call(
                      mirror, rd_kafka_init_transactions(session->rk, session_timeout_ms(session)));
}

/* Return a handle of a topic whose leaders the client knows, or NULL after an error. */
static rd_kafka_topic_t *open_topic(struct session *session, struct mirror_topic *topic, int *code)
{
    rd_kafka_topic_t *handle = rd_kafka_topic_new(session->rk, topic->name, NULL);

    *code = handle ? session_partitions(session, topic->name, true, NULL)
                   : session_failed(session, topic->name, rd_kafka_last_error(), NULL);
    return handle;
}

int copy_start_reading(struct mirror *mirror)
{
    int code = side_open_reader(&mirror->source, &mirror->reader, "100");

    for (size_t i = 0; !code && i < mirror->topic_count; i++) {
        struct mirror_topic *topic = &mirror->topics[i];
        topic->read = open_topic(&mirror->reader, topic, &code);
        if (!code)
            topic->written = open_topic(&mirror->writer, topic, &code);
    }
    if (code)
        return code;
    mirror->queue = rd_kafka_queue_new(mirror->reader.rk);
    mirror_foreach (mirror, partition) {
        if (rd_kafka_consume_start_queue(
                partition->topic->read, partition->index, partition->next, mirror->queue))
            return session_failed(
                &mirror->reader, partition->topic->name, rd_kafka_last_error(), NULL);
        partition->reading = true;
    }
    return EXIT_DONE;
}

void copy_close(struct mirror *mirror)
{
    if (mirror->in_transaction) { /* if the abort fails, the next start or the target aborts */
        rd_kafka_error_t *error = rd_kafka_abort_transaction(mirror->writer.rk, ABORT_MS);
        if (error)
            rd_kafka_error_destroy(error);
    }
    mirror_foreach (mirror, partition)
        if (partition->reading)
            (void)rd_kafka_consume_stop(partition->topic->read, partition->index);
    if (mirror->queue)
        rd_kafka_queue_destroy(mirror->queue);
    for (size_t i = 0; i < mirror->topic_count; i++) {
        if (mirror->topics[i].read)
            rd_kafka_topic_destroy(mirror->topics[i].read);
        if (mirror->topics[i].written)
            rd_kafka_topic_destroy(mirror->topics[i].written);
    }
    session_close(&mirror->reader);
    session_close(&mirror->writer);
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Send a record, and wait while the producer's queue is full. */
static int produce(struct mirror *mirror, const rd_kafka_vu_t *arguments, size_t count)
{
    rd_kafka_t *rk = mirror->writer.rk;

    if (!mirror->in_transaction) {
        int code = check_call(mirror, rd_kafka_begin_transaction(rk));
        if (code)
            return code;
        mirror->in_transaction = true;
    }
    for (;;) {
        rd_kafka_error_t *error = rd_kafka_produceva(rk, arguments, count);
        if (!error || rd_kafka_error_code(error) != RD_KAFKA_RESP_ERR__QUEUE_FULL)
            return check_call(mirror, error);
        rd_kafka_error_destroy(error);
        (void)rd_kafka_poll(rk, POLL_MS);
        if (interrupt_happened(mirror->interrupt))
            return EXIT_INTERRUPTED;
    }
}

int copy_send(struct mirror *mirror, const char *topic, int32_t partition, struct bytes key,
    struct bytes value)
{
    /* librdkafka declares these pointers as void * but only copies the data. */
    const rd_kafka_vu_t arguments[] = {
        { .vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = topic },
        { .vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = partition },
        { .vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY },
        { .vtype = RD_KAFKA_VTYPE_KEY, .u.mem = { (void *)(uintptr_t)key.data, key.len } },
        { .vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = { (void *)(uintptr_t)value.data, value.len } },
    };

    return produce(mirror, arguments, ARRAY_COUNT(arguments));
}

static int send_copy(
    struct mirror *mirror, struct mirror_partition *partition, rd_kafka_message_t *message)
{
    int64_t timestamp = rd_kafka_message_timestamp(message, NULL);
    rd_kafka_headers_t *headers = NULL;
    rd_kafka_resp_err_t error = rd_kafka_message_detach_headers(message, &headers);

    if (error && error != RD_KAFKA_RESP_ERR__NOENT)
        return mirror_refuse(mirror, "%s [%d]: can't read the headers at offset %" PRId64 ": %s",
            partition->topic->name, (int)partition->index, message->offset,
            rd_kafka_err2str(error));
    if (!timestamp) /* librdkafka would write the present time */
        mirror_note(mirror, "%s: the timestamp 0 is copied as 1", partition->topic->name);
    const rd_kafka_vu_t arguments[] = {
        { .vtype = RD_KAFKA_VTYPE_RKT, .u.rkt = partition->topic->written },
        { .vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = partition->index },
        { .vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY },
        { .vtype = RD_KAFKA_VTYPE_OPAQUE, .u.ptr = partition },
        { .vtype = RD_KAFKA_VTYPE_KEY, .u.mem = { message->key, message->key_len } },
        { .vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = { message->payload, message->len } },
        { .vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = timestamp ? timestamp : 1 },
        { .vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = headers },
    };
    int code = produce(mirror, arguments, ARRAY_COUNT(arguments) - (headers ? 0 : 1));
    if (code && headers)
        rd_kafka_headers_destroy(headers);
    if (!code)
        copy_map_add(&partition->pending,
            (struct offset_run){ message->offset, partition->target_next++, 1 });
    return code;
}

static void note_committed(struct mirror *mirror, struct mirror_partition *partition)
{
    for (size_t i = 0; i < partition->pending.count; i++) {
        copy_map_add(&partition->map, partition->pending.runs[i]);
        mirror->copied += (uint64_t)partition->pending.runs[i].count;
    }
    partition->pending.count = 0;
    partition->target_delivered = ++partition->target_next; /* the marker of the commit */
    if (partition->topic->role == TOPIC_CHANGELOG)
        mirror->jobs_moved = false;
}

int copy_commit(struct mirror *mirror)
{
    struct session *session = &mirror->writer;
    int code = progress_send(mirror);

    if (code || !mirror->in_transaction)
        return code;
    rd_kafka_resp_err_t error = rd_kafka_flush(session->rk, session_timeout_ms(session));
    if (error || mirror->delivery_error)
        return write_failed(mirror, mirror->delivery_error ? mirror->delivery_error : error, NULL);
    if (mirror->disturbed) {
        command_error(&session->common->settings,
            "another producer writes to %s [%d] of the target", mirror->disturbed->topic->name,
            (int)mirror->disturbed->index);
        return EXIT_FAILED;
    }
    code =
        check_call(mirror, rd_kafka_commit_transaction(session->rk, session_timeout_ms(session)));
    if (code)
        return code;
    mirror->in_transaction = false;
    mirror_foreach (mirror, partition)
        if (partition->pending.count)
            note_committed(mirror, partition);
    return EXIT_DONE;
}

/* ---- reading --------------------------------------------------------------------------------- */

bool copy_is_watermark(const rd_kafka_message_t *message)
{
    rd_kafka_headers_t *headers;
    const char *name;
    const void *value;
    size_t size;

    return !rd_kafka_message_headers(message, &headers) &&
           !rd_kafka_header_get_all(headers, 0, &name, &value, &size) &&
           strcmp(name, SAVED_TASK_STATEMENT_HEADER) == 0;
}

/* Return the partition of a message, or NULL. `last`, the previous result or NULL, is tried
 * first. */
static struct mirror_partition *partition_of(
    const struct mirror *mirror, const rd_kafka_message_t *message, struct mirror_partition *last)
{
    if (last && last->topic->read == message->rkt && last->index == message->partition)
        return last;
    return message->rkt ? topics_find(mirror, bytes_text(rd_kafka_topic_name(message->rkt)),
                              message->partition)
                        : NULL;
}

static int take_message(
    struct mirror *mirror, struct mirror_partition *partition, rd_kafka_message_t *message)
{
    bool at_end = message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;

    if (!partition || (message->err && !at_end))
        return session_failed(
            &mirror->reader, "reading the source", message->err, rd_kafka_message_errstr(message));
    if (message->offset < partition->next) {
        command_error(&mirror->source.common.settings, "%s [%d] of the source has become shorter",
            partition->topic->name, (int)partition->index);
        return EXIT_FAILED;
    }
    partition->next = message->offset + !at_end;
    if (at_end || copy_is_watermark(message))
        return EXIT_DONE;
    return partition->diverged ? progress_refuse(mirror, partition)
                               : send_copy(mirror, partition, message);
}

int copy_round(struct mirror *mirror, bool hurry)
{
    int64_t end_ms = session_now_ms() + ROUND_MS;
    struct mirror_partition *partition = NULL;
    int code = EXIT_DONE;

    for (unsigned count = 1; !code; count++) {
        rd_kafka_message_t *message = rd_kafka_consume_queue(mirror->queue, POLL_MS);
        if (message) {
            partition = partition_of(mirror, message, partition);
            code = take_message(mirror, partition, message);
            rd_kafka_message_destroy(message);
        }
        if (message && count % POLL_EVERY && session_now_ms() < end_ms)
            continue;
        (void)rd_kafka_poll(mirror->writer.rk, 0);
        if (session_now_ms() >= end_ms || (hurry && topics_at_end(mirror)))
            break;
    }
    struct session *idle[] = { &mirror->reader, &mirror->source.admin, &mirror->source.scanner,
        &mirror->target.admin, &mirror->target.scanner };
    for (size_t i = 0; i < ARRAY_COUNT(idle); i++) /* drains their queued connection errors */
        (void)rd_kafka_poll(idle[i]->rk, 0);
    return code ? code : copy_commit(mirror);
}
