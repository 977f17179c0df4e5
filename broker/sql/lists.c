/* lists.c - see lists.h. */
#include <errno.h>
#include <inttypes.h>

#include "broker/sql/lists.h"
#include "processors/engine/listing.h"
#include "processors/sql/language/dialect.h"
#include "processors/sql/language/words.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/url_passwords.h"

/* Append a member with a text; NULL is written as null. */
static void put_text(struct out *out, const char *name, const char *text)
{
    out_printf(out, ",\"%s\":", name);
    if (text)
        json_write_string(out, bytes_text(text));
    else
        out_text(out, "null");
}

static void put_statement(struct out *out, const char *name, const char *text)
{
    struct bytes own = bytes_text(text);
    (void)sql_tasks_hint_take(&own);
    char *shown = url_passwords_hide(mem_strndup((const char *)own.data, own.len));
    put_text(out, name, shown);
    mem_free(shown);
}

static void put_first(struct out *out, const char *name, const char *text)
{
    out_printf(out, "{\"%s\":", name);
    json_write_string(out, bytes_text(text));
}

/* ---- topics ---------------------------------------------------------------------------------- */

static void list_topics(const struct sql_service *service, struct out *out)
{
    for (const struct topic *topic = NULL;
         (topic = storage_topic_next(service->broker->storage, topic));) {
        int64_t records = 0;
        uint64_t bytes = 0;
        for (int32_t i = 0; i < topic->log_count; i++) {
            records += topic->logs[i]->high_watermark - topic->logs[i]->start_offset;
            bytes += topic->logs[i]->size_bytes;
        }
        put_first(out, "name", topic->name);
        out_printf(out, ",\"partitions\":%d,\"records\":%" PRId64 ",\"bytes\":%" PRIu64 "}\n",
            topic->log_count, records, bytes);
    }
}

/* ---- processors and queries ------------------------------------------------------------------ */

static bool put_processor(void *context, const struct processors_info *info)
{
    struct out *out = context;
    put_first(out, "name", info->name);
    put_text(out, "state", info->state);
    out_printf(out,
        ",\"records\":%" PRIu64 ",\"emitted\":%" PRIu64 ",\"dead\":%" PRIu64 ",\"lag\":",
        info->records, info->emitted, info->dead);
    if (info->lag < 0)
        out_text(out, "null");
    else
        out_printf(out, "%" PRId64, info->lag);
    put_text(out, "error", info->error);
    put_text(out, "warning", info->warning);
    out_text(out, "}\n");
    return true;
}

static void put_query_text(struct out *out, const struct sql_entry *entry)
{
    put_statement(out, "query", entry->query);
    out_printf(out, ",\"dialect\":%d", entry->dialect_7 ? 7 : 8);
}

struct query_row {
    const struct sql_entry *entry;
    struct out *out;
    bool found;
};

static bool put_query(void *context, const struct processors_info *info)
{
    struct query_row *row = context;
    put_first(row->out, "name", row->entry->name);
    put_text(row->out, "state", info->state);
    out_printf(row->out, ",\"records\":%" PRIu64 ",\"lag\":", info->records);
    out_printf(row->out, info->lag < 0 ? "null" : "%" PRId64, info->lag);
    put_text(row->out, "error", info->error);
    put_query_text(row->out, row->entry);
    out_printf(
        row->out, ",\"late\":%" PRIu64 ",\"partly_late\":%" PRIu64, info->late, info->partly_late);
    out_printf(row->out, ",\"dropped\":%" PRIu64 ",\"dead\":%" PRIu64, info->dropped, info->dead);
    put_text(row->out, "warning", info->warning);
    if (info->usage.limit)
        out_printf(row->out,
            ",\"state_memory\":%" PRId64 ",\"state_disk\":%" PRId64 ",\"state_percent\":%" PRId64,
            info->usage.memory, info->usage.disk, state_usage_percent(&info->usage));
    out_text(row->out, "}\n");
    row->found = true;
    return false;
}

struct entry_rows {
    const struct sql_service *service;
    struct out *out;
    enum sql_entry_kind kind;
};

static bool put_entry_query(void *context, const struct sql_entry *entry)
{
    const struct entry_rows *rows = context;
    struct query_row row = { entry, rows->out, false };
    if (!*entry->query)
        return true;
    processors_look(rows->service->broker->processors, entry->processor, put_query, &row);
    if (row.found)
        return true;
    put_first(rows->out, "name", entry->name);
    put_text(rows->out, "state", entry->paused ? "PAUSED" : "STOPPED");
    put_query_text(rows->out, entry);
    out_text(rows->out, "}\n");
    return true;
}

/* ---- streams, tables and views --------------------------------------------------------------- */

static bool put_relation(void *context, const struct sql_entry *entry)
{
    const struct entry_rows *rows = context;
    struct sql_script script;
    struct sql_error error = { 0 };
    struct out columns = { 0 };
    if (entry->kind != rows->kind)
        return true;
    if (sql_script_read(&script, bytes_text(entry->declaration), &error) == 0 &&
        script.relation_count) {
        const struct sql_relation *relation = script.relations[0];
        for (size_t i = 0; i < relation->column_count; i++) {
            out_text(&columns, i ? ", " : "");
            sql_name_write(&columns, relation->columns[i].name);
            out_text(&columns, " ");
            sql_type_write(&columns, relation->columns[i].type);
            out_text(&columns, relation->definitions[i].key ? " KEY" : "");
        }
        put_first(rows->out, "name", entry->name);
        out_text(rows->out, ",\"topic\":");
        json_write_string(rows->out, entry->topic);
        out_text(rows->out, ",\"columns\":");
        json_write_string(rows->out, bytes_or_empty(bytes_of(columns.data, columns.len)));
        out_text(rows->out, "}\n");
    }
    out_done(&columns);
    sql_script_done(&script);
    return true;
}

static bool put_view(void *out, const struct sql_entry *entry)
{
    if (entry->kind != ENTRY_VIEW)
        return true;
    put_first(out, "name", entry->name);
    put_statement(out, "statement", entry->declaration);
    out_text(out, "}\n");
    return true;
}

/* ---- functions ------------------------------------------------------------------------------- */

static void put_function(void *context, const struct sql_function *function)
{
    struct out *out = context;
    if (!function->help)
        return;
    put_first(out, "name", function->name);
    put_text(out, "help", function->help);
    out_text(out, "}\n");
}

int sql_service_list(void *context, struct bytes name, struct out *ret)
{
    const struct sql_service *service = context;
    struct entry_rows rows = { service, ret,
        word_equal(name, "tables") ? ENTRY_TABLE : ENTRY_STREAM };
    if (word_equal(name, "topics"))
        list_topics(service, ret);
    else if (word_equal(name, "processors"))
        processors_each(service->broker->processors, put_processor, ret);
    else if (word_equal(name, "queries"))
        catalog_each(service->broker->storage, put_entry_query, &rows);
    else if (word_equal(name, "streams") || word_equal(name, "tables"))
        catalog_each(service->broker->storage, put_relation, &rows);
    else if (word_equal(name, "views"))
        catalog_each(service->broker->storage, put_view, ret);
    else if (word_equal(name, "functions"))
        sql_each_function(put_function, ret);
    else if (word_equal(name, "groups"))
        return sql_list_groups(service, ret);
    else if (word_equal(name, "offsets"))
        return sql_list_offsets(service, ret);
    else
        return -ENOENT;
    return 0;
}
