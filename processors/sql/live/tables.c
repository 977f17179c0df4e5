/* tables.c - see tables.h. */
#include "processors/sql/live/tables.h"

#include "processors/sql/rows/table_key.h"
#include "processors/task/skipped.h"

#define SCHEMA_HEADER "__key_schema_id"

bool live_has_aliases(const struct live_query *query, const struct sql_relation *relation)
{
    return !query->plan.statement->dialect_7 && sql_keys_vary(relation);
}

static void write_alias_key(struct out *to, size_t input, struct bytes key)
{
    live_row_key(to, ROW_ALIAS);
    *out_add(to, 1) = (uint8_t)input;
    out_bytes(to, key.data, key.len);
}

static void write_alias(struct out *to, const struct sql_record *record)
{
    struct bytes header = { NULL, 0 };
    for (uint32_t i = 0; i < record->header_count; i++) {
        if (bytes_equal_text(record->headers[i].name, SCHEMA_HEADER))
            header = record->headers[i].value;
    }
    to->len = 0;
    be_put32(out_add(to, 4), (uint32_t)record->key.len);
    out_bytes(to, bytes_or_empty(record->key).data, record->key.len);
    out_bytes(to, bytes_or_empty(header).data, header.len);
}

int live_table_begin(struct live_task *task, const struct sql_record *record)
{
    const struct live_table *table = &task->query->tables[task->current->input];
    struct sql_key_reader **keys = &task->key_readers[task->current->input];
    task->table_key = record->key;
    write_alias(&task->alias, record);
    if (!table->aliases)
        return MR_OK;
    if (!*keys)
        *keys = sql_key_reader_create(table->relation);
    task->table_key = sql_key_reader_read(*keys, record);
    if ((*keys)->reader.status)
        return live_unread(task, &(*keys)->reader);
    if (!(*keys)->fits && !table->changes && record->value.data) {
        task->task->h->log(task->task, MR_LOG_WARNING, (*keys)->reader.error);
        task->task->h->count(task->task, TASK_METRIC_DROPPED, 1);
    }
    return MR_OK;
}

void live_table_end(struct live_task *task, const struct sql_record *record)
{
    const struct live_table *table = &task->query->tables[task->current->input];
    if (!table->aliases || !record->key.data)
        return;
    /* A deleted row keeps its alias if an older record could be found without it. */
    bool needed = table->relation->key ? record->value.data != NULL
                                       : !bytes_equal(record->key, task->table_key);
    write_alias_key(&task->key, task->current->input, task->table_key);
    if (needed || live_row_get(task, &task->key).p)
        live_row_put(task, &task->key, needed ? live_buf(&task->alias) : mr_bytes(NULL, 0));
}

struct sql_record live_table_record(
    struct bytes alias, struct bytes value, struct live_table_buffer *buffer)
{
    struct sql_record record = { .ts = -1, .offset = -1, .partition = -1 };
    if (alias.len < 4 || be_get32(alias.data) > alias.len - 4)
        return record;
    size_t len = be_get32(alias.data);
    buffer->bytes.len = 0;
    out_bytes(&buffer->bytes, alias.data, alias.len);
    record.key = bytes_of(buffer->bytes.data + 4, len);
    record.value = value;
    buffer->header = (struct sql_header){ bytes_text(SCHEMA_HEADER),
        bytes_of(bytes_end(record.key), alias.len - 4 - len) };
    record.headers = &buffer->header;
    record.header_count = buffer->header.value.len > 0;
    return record;
}

struct sql_record live_table_find(
    struct live_task *task, size_t input, struct bytes key, struct live_table_buffer *buffer)
{
    const struct live_table *table = &task->query->tables[input];
    struct sql_record record = { .ts = -1, .offset = -1, .partition = -1 };
    mr_buf alias = { NULL, 0 };
    if (table->aliases) {
        write_alias_key(&buffer->bytes, input, key);
        alias = live_row_get(task, &buffer->bytes);
    }
    if (alias.p) {
        record = live_table_record(bytes_of(alias.p, alias.n), record.value, buffer);
    } else if (!table->aliases || !table->relation->key) {
        buffer->bytes.len = 0;
        out_bytes(&buffer->bytes, key.data, key.len);
        record.key = bytes_or_empty(bytes_of(buffer->bytes.data, key.len));
    }
    if (record.key.data) {
        mr_buf value = mr_get(task->task, table->store, mr_bytes(record.key.data, record.key.len));
        record.value = bytes_of(value.p, value.n);
    }
    return record;
}
