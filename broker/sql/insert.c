/* insert.c - executes INSERT INTO ... VALUES: appends the records in one commit. See service.h. */
#include "processors/sql/live/insert.h"

#include <errno.h>

#include "broker/sql/service.h"
#include "processors/sql/language/parse.h"
#include "protocol/base/mem.h"
#include "protocol/base/murmur2.h"
#include "protocol/kafka/record.h"
#include "storage/write/error_text.h"

struct inserting {
    struct sql_service *service;
    struct sql_call *call;
    const struct topic *topic; /* invalid once the commit has begun: the topic may be deleted */
    int32_t partition_count;
    struct batch_builder *builders; /* one for each partition */
    struct out *batches;            /* for each partition, its finished batches */
    struct write_batch writes;
    int64_t now_ms;
    size_t rows;
    int status;
};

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

static void add_record(void *context, const struct sql_inserted *inserted)
{
    struct inserting *inserting = context;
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
    inserting->rows++;
}

static void free_inserting(struct inserting *inserting)
{
    for (int32_t i = 0; i < inserting->partition_count; i++) {
        batch_builder_done(&inserting->builders[i]);
        out_done(&inserting->batches[i]);
    }
    mem_free(inserting->builders);
    mem_free(inserting->batches);
    write_batch_done(&inserting->writes);
    mem_free(inserting);
}

static void committed(struct write_batch *writes)
{
    struct inserting *inserting = container_of(writes, struct inserting, writes);
    sql_call_say(inserting->call, "%zu row%s inserted.", inserting->rows,
        inserting->rows == 1 ? " is" : "s are");
    free_inserting(inserting);
}

/* Append all batches in one commit. Returns 0 or an error. */
static int commit(struct inserting *inserting)
{
    write_batch_init(&inserting->writes, committed);
    for (int32_t i = 0; i < inserting->partition_count; i++) {
        struct bytes run;
        struct batch_view batch;
        finish_batch(inserting, (size_t)i);
        run = bytes_of(inserting->batches[i].data, inserting->batches[i].len);
        while (!inserting->status && batch_next(&run, &batch) == BATCH_OK)
            write_batch_append(
                &inserting->writes, inserting->topic->logs[i], bytes_of(batch.data, batch.size));
    }
    return inserting->status ? inserting->status
                             : log_commit(inserting->service->broker->storage, &inserting->writes);
}

static void insert_rows(struct sql_service *service, struct sql_call *call,
    const struct sql_statement *statement, struct sql_script *script)
{
    const struct sql_relation *relation = script->relations[0];
    const struct topic *topic = storage_topic(service->broker->storage, relation->topic);
    struct sql_error error = { 0 };
    if (!topic) {
        sql_call_fail(call, 404, "there is no topic %.*s", (int)relation->topic.len,
            (const char *)relation->topic.data);
        return;
    }
    struct inserting *inserting = mem_zalloc(1, sizeof(*inserting));
    *inserting = (struct inserting){ .service = service,
        .call = call,
        .topic = topic,
        .partition_count = topic->log_count,
        .now_ms = clock_wall_ms(service->broker->platform->clock),
        .builders = mem_zalloc((size_t)topic->log_count, sizeof(*inserting->builders)),
        .batches = mem_zalloc((size_t)topic->log_count, sizeof(*inserting->batches)) };
    for (int32_t i = 0; i < topic->log_count; i++)
        begin_batch(inserting, &inserting->builders[i]);
    bool valid =
        sql_insert_values(script, statement, inserting->now_ms, add_record, inserting, &error);
    int r = valid ? commit(inserting) : 0;
    if (valid && r == 0)
        return; /* the callback `committed` sends the response */
    if (!valid)
        sql_call_refuse(call, 400, &error);
    else if (r == -EMSGSIZE)
        sql_call_fail(call, 400, "a row is larger than max.message.bytes of its topic");
    else
        sql_call_fail(call, 503, "can't append the records: %s",
            storage_error_text(service->broker->storage, r));
    free_inserting(inserting);
}

void sql_insert_statement(struct sql_service *service, struct sql_call *call)
{
    struct sql_execution *execution = call->execution;
    struct bytes name = execution->statement->name;
    struct sql_entry entry;
    struct out text = { 0 };
    if (catalog_find(service->broker->storage, name, &entry)) {
        out_text(&text, entry.declaration);
        sql_entry_done(&entry);
    } else if (storage_topic(service->broker->storage, name)) {
        out_text(&text, "CREATE STREAM ");
        sql_name_write(&text, name);
        out_text(&text, " (value VARCHAR) WITH (format = 'raw')");
    }
    if (!text.len)
        sql_call_fail(call, 404, "there is no stream, table or topic %.*s", (int)name.len,
            (const char *)name.data);
    else if (sql_execution_write(execution, bytes_of(text.data, text.len)))
        insert_rows(service, call, execution->statement, &execution->script);
    else /* the statement is executed again when the registry has answered */
        sql_call_continue(service, call);
    out_done(&text);
}
