/* session_insert.c - makes the records of an INSERT that ends. See session.h. */
#include <errno.h>

#include "processors/sql/language/names.h"
#include "processors/sql/live/insert.h"
#include "processors/sql/session/session.h"
#include "protocol/base/cursor_sized.h"

/* The broker writes the records of a reply in one write batch, which has a few MiB at most. */
enum { RECORDS_PAGE_BYTES = 512 << 10, VALUES_BYTES_MAX = 16 << 20 };

static void add_record(void *context, const struct sql_inserted *record)
{
    struct sql_reply *reply = context;
    out_sized(&reply->rows, record->key);
    out_sized(&reply->rows, record->value);
    out_u64(&reply->rows, (uint64_t)record->ts);
    reply->row_count++;
}

bool sql_reply_next_record(struct bytes *rows, struct sql_inserted *ret)
{
    struct cursor from = cursor_of(*rows);
    ret->key = cursor_sized(&from);
    ret->value = cursor_sized(&from);
    ret->ts = cursor_i64(&from);
    *rows = cursor_rest(&from);
    return !from.bad;
}

static void begin_records(struct sql_session *session)
{
    struct bytes topic = session->execution->script.relations[0]->topic;
    session->reply.kind = REPLY_RECORDS;
    out_bytes(&session->reply.topic, topic.data, topic.len);
}

/* Read the declaration of the target, and register its schema. Returns false after a reply. */
static bool open_target(struct sql_session *session)
{
    const struct sql_catalog *catalog = session->catalog;
    struct bytes name = session->execution->statement->name;
    struct sql_entry entry;
    struct out text = { 0 };
    if (catalog->find(catalog->context, name, &entry)) {
        out_text(&text, entry.declaration);
        sql_entry_done(&entry);
    } else if (catalog->has_topic(catalog->context, name)) {
        out_text(&text, "CREATE STREAM ");
        sql_name_write(&text, name);
        out_text(&text, " (value VARCHAR) WITH (format = 'raw')");
    }
    if (text.len)
        (void)sql_execution_write(session->execution, bytes_of(text.data, text.len));
    out_done(&text);
    if (!sql_session_fetch(session))
        return false;
    if (!session->execution->script.relation_count)
        sql_reply_fail(&session->reply, -ENOENT, "there is no stream, table or topic %.*s",
            (int)name.len, (const char *)name.data);
    return session->execution->script.relation_count;
}

void sql_session_insert_values(struct sql_session *session)
{
    struct sql_execution *execution = session->execution;
    struct sql_reply *reply = &session->reply;
    struct sql_error error = { 0 };
    if (!open_target(session))
        return;
    begin_records(session);
    if (!sql_insert_values(&execution->script, execution->statement, session->run.now_ms,
            add_record, reply, &error))
        sql_reply_refuse(reply, &error);
    else if (reply->rows.len > VALUES_BYTES_MAX)
        sql_reply_fail(reply, -ENODATA, SQL_INSERT_TOO_LARGE);
}

/* ---- INSERT INTO ... SELECT ------------------------------------------------------------------ */

static bool add_row(void *context, const struct sql_value *values)
{
    struct sql_session *session = context;
    struct sql_inserted record;
    if (!sql_inserter_row(session->inserter, values, &record))
        return false;
    add_record(&session->reply, &record);
    return session->reply.rows.len < RECORDS_PAGE_BYTES;
}

void sql_session_insert_next(struct sql_session *session)
{
    const struct sql_error *error = &session->select->error;
    begin_records(session);
    sql_session_run(session);
    if (*error->text)
        sql_reply_refuse(&session->reply, error);
}

static void note_name(void *context, const struct sql_from *from)
{
    bool *reads_topics = context;
    *reads_topics |= !from->schema.len;
}

/* The rows are written once if the query reads a file, or no topic. */
bool sql_session_insert_select(struct sql_session *session, struct bytes text)
{
    struct sql_execution *execution = session->execution;
    bool reads_topics = false;
    if (execution->statement->query->emit)
        return false;
    /* Binding changes the tree, which the check of a continuous query needs as it was parsed. */
    struct sql_execution *select = session->select = sql_execution_open(text);
    sql_each_name(select->statement->query, note_name, &reads_topics);
    sql_execution_select(select, session->catalog);
    bool bound = sql_execution_bind(select, &session->run);
    if (reads_topics && !select->file_count)
        return false;
    if (bound && execution->statement->property_count)
        sql_fail(&select->error, execution->statement->properties[0].place.at,
            execution->statement->properties[0].place.end,
            "these rows are written once, so the properties of a continuous query have no effect");
    if (!*select->error.text && !open_target(session))
        return true;
    if (!*select->error.text)
        session->inserter = sql_inserter_open(
            &execution->script, select->statement, session->run.now_ms, &select->error);
    session->run.row = add_row;
    if (session->inserter)
        sql_session_insert_next(session);
    else
        sql_reply_refuse(&session->reply, &select->error);
    return true;
}
