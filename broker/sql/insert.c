/*
 * insert.c - appends the records of an INSERT that ends. See service.h.
 *
 * Each reply of the worker is one commit, and the next is computed when that is durable. VALUES has
 * a single reply, so it inserts all rows or none.
 */
#include "processors/sql/live/insert.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "broker/sql/job.h"
#include "protocol/base/mem.h"
#include "protocol/base/murmur2.h"
#include "protocol/kafka/record.h"
#include "storage/write/error_text.h"

struct inserting {
    struct sql_service *service;
    struct sql_call *call;
    struct list link; /* in service->inserts while storage has no room */
    uint64_t rows;    /* committed so far */

    /* ---- the present reply ---- */
    const struct topic *topic; /* invalid once the commit has begun: the topic may be deleted */
    int32_t partition_count;
    struct batch_builder *builders; /* one for each partition */
    struct out *batches;            /* for each partition, its finished batches */
    struct write_batch writes;
    int64_t now_ms;
    int status;
};

/* ---- record batches -------------------------------------------------------------------------- */

static void begin_batch(const struct inserting *inserting, struct batch_builder *builder)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    if (inserting->topic->config.timestamp_type == TIMESTAMP_APPEND) {
        options.attributes |= BATCH_ATTRIBUTE_LOG_APPEND_TIME;
        options.max_timestamp = inserting->now_ms;
    }
    batch_builder_begin(builder, &options);
}

static void finish_batch(struct inserting *inserting, size_t partition)
{
    struct batch_builder *builder = &inserting->builders[partition];
    if (builder->count && !inserting->status)
        inserting->status = batch_builder_finish(builder, NULL, &inserting->batches[partition]);
}

static void add_record(struct inserting *inserting, const struct sql_inserted *inserted)
{
    const struct topic *topic = inserting->topic;
    const struct record_view record = { .key = inserted->key,
        .value = inserted->value,
        .timestamp = inserted->ts == INT64_MIN ? inserting->now_ms : inserted->ts };
    size_t partition = inserted->key.data
                           ? (size_t)murmur2_partition(inserted->key, topic->log_count)
                           : inserting->service->turn++ % (size_t)topic->log_count;
    struct batch_builder *builder = &inserting->builders[partition];
    size_t max = (size_t)topic->config.max_message_bytes;
    if (builder->count && !batch_builder_fits(builder, &record, max)) {
        finish_batch(inserting, partition);
        begin_batch(inserting, builder);
    }
    if (!batch_builder_fits(builder, &record, max))
        inserting->status = -EMSGSIZE;
    else if (!inserting->status)
        inserting->status = batch_builder_append(builder, &record);
}

/* Put the records of the reply into the write batch, or set inserting->status. */
static void add_records(struct inserting *inserting, struct bytes rows)
{
    const struct topic *topic = inserting->topic;
    inserting->partition_count = topic->log_count;
    inserting->now_ms = clock_wall_ms(inserting->service->broker->platform->clock);
    inserting->builders = mem_zalloc((size_t)topic->log_count, sizeof(*inserting->builders));
    inserting->batches = mem_zalloc((size_t)topic->log_count, sizeof(*inserting->batches));
    for (int32_t i = 0; i < topic->log_count; i++)
        begin_batch(inserting, &inserting->builders[i]);
    for (struct sql_inserted record; sql_reply_next_record(&rows, &record);)
        add_record(inserting, &record);
    for (int32_t i = 0; i < topic->log_count; i++) {
        struct batch_view batch;
        finish_batch(inserting, (size_t)i);
        struct bytes run = bytes_of(inserting->batches[i].data, inserting->batches[i].len);
        while (!inserting->status && batch_next(&run, &batch) == BATCH_OK)
            write_batch_append(
                &inserting->writes, topic->logs[i], bytes_of(batch.data, batch.size));
    }
}

static void free_records(struct inserting *inserting)
{
    for (int32_t i = 0; i < inserting->partition_count; i++) {
        batch_builder_done(&inserting->builders[i]);
        out_done(&inserting->batches[i]);
    }
    mem_free(inserting->builders);
    mem_free(inserting->batches);
    write_batch_done(&inserting->writes);
}

/* ---- commits --------------------------------------------------------------------------------- */

/* Respond with the failure that the reply has, and say what is inserted nevertheless. */
static void fail(struct inserting *inserting)
{
    char note[80] = "";
    if (inserting->rows)
        (void)snprintf(
            note, sizeof(note), "\nThe first %" PRIu64 " rows are inserted.", inserting->rows);
    sql_call_fail_as(inserting->call, &inserting->call->job->reply, note);
    mem_free(inserting);
}

static void succeed(struct inserting *inserting)
{
    const struct sql_reply *reply = &inserting->call->job->reply;
    const char *rows = inserting->rows == 1 ? "row is" : "rows are";
    struct out text = { 0 };
    out_printf(&text, "%" PRIu64 " %s inserted", inserting->rows, rows);
    if (reply->skipped)
        out_printf(&text, ", and %" PRIu64 " skipped: %.*s", reply->skipped,
            (int)reply->message.len, (const char *)reply->message.data);
    out_text(&text, reply->skipped ? "" : ".");
    if (reply->warning.len)
        out_printf(&text, "\n%.*s", (int)reply->warning.len, (const char *)reply->warning.data);
    sql_call_say(inserting->call, "%.*s", (int)text.len, (const char *)text.data);
    out_done(&text);
    mem_free(inserting);
}

static void continue_inserting(struct inserting *inserting)
{
    struct sql_job *job = inserting->call->job;
    inserting->rows += job->reply.row_count;
    if (job->reply.more)
        sql_job_next(job);
    else
        succeed(inserting);
}

static void committed(struct write_batch *writes)
{
    struct inserting *inserting = container_of(writes, struct inserting, writes);
    free_records(inserting);
    continue_inserting(inserting);
}

/* Append the records of the reply in one commit. */
static void commit(struct inserting *inserting)
{
    struct sql_service *service = inserting->service;
    struct storage *storage = service->broker->storage;
    struct sql_reply *reply = &inserting->call->job->reply;
    write_batch_init(&inserting->writes, committed);
    add_records(inserting, bytes_of(reply->rows.data, reply->rows.len));
    int r = inserting->status ? inserting->status : log_commit(storage, &inserting->writes);
    if (r == 0)
        return;
    free_records(inserting);
    if (r == -EAGAIN && !service->stopping) {
        list_append(&service->inserts, &inserting->link);
        return;
    }
    if (inserting->status == -EMSGSIZE)
        sql_reply_fail(reply, -ENODATA, "a row is larger than max.message.bytes of its topic");
    else if (r == -EMSGSIZE)
        sql_reply_fail(reply, -ENODATA, SQL_INSERT_TOO_LARGE);
    else
        sql_reply_fail(reply, -EIO, "can't append the records: %s", storage_error_text(storage, r));
    fail(inserting);
}

static void use_reply(struct sql_job *job)
{
    struct inserting *inserting = job->owner;
    struct sql_reply *reply = &job->reply;
    struct bytes name = bytes_or_empty(bytes_of(reply->topic.data, reply->topic.len));
    if (reply->kind != REPLY_RECORDS) {
        fail(inserting);
        return;
    }
    inserting->topic = storage_topic(inserting->service->broker->storage, name);
    if (!inserting->topic) {
        sql_reply_fail(
            reply, -ENOENT, "there is no topic %.*s", (int)name.len, (const char *)name.data);
        fail(inserting);
    } else if (reply->row_count) {
        commit(inserting);
    } else {
        continue_inserting(inserting);
    }
}

void sql_inserts_turn(struct sql_service *service)
{
    struct list waiting;
    list_init(&waiting);
    list_splice(&waiting, &service->inserts);
    for (struct list *node; (node = list_pop(&waiting));)
        use_reply(list_entry(node, struct inserting, link)->call->job);
}

void sql_insert_records(struct sql_service *service, struct sql_call *call)
{
    struct inserting *inserting = mem_zalloc(1, sizeof(*inserting));
    inserting->service = service;
    inserting->call = call;
    call->job->owner = inserting;
    call->job->done = use_reply;
    use_reply(call->job);
}
