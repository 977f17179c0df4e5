/* execution.c - see execution.h. */
#include "processors/sql/session/execution.h"

#include <errno.h>

#include "processors/sql/adhoc/file.h"
#include "processors/sql/catalog/declaration.h"
#include "processors/sql/catalog/describe.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/rows/written.h"
#include "processors/sql/session/explain.h"
#include "processors/sql/session/infer.h"
#include "processors/sql/session/registered.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/url_passwords.h"

static struct bytes bytes_in(const struct out *out)
{
    return bytes_of(out->data, out->len);
}

/* Set the error, unless there is one already. */
static void fail(
    struct sql_execution *execution, int status, struct sql_place place, const char *text)
{
    if (*execution->error.text)
        return;
    execution->status = status;
    sql_fail(&execution->error, place.at, place.end, "%s", text);
}

/* Go to the state EXECUTION_FAILED if there is an error. Returns true if there is none. */
static bool check_error(struct sql_execution *execution)
{
    if (*execution->error.text) {
        execution->state = EXECUTION_FAILED;
        execution->status = execution->status ? execution->status : -EINVAL;
    }
    return !*execution->error.text;
}

static bool read_script(struct sql_execution *execution, struct bytes text, struct sql_error *error)
{
    execution->has_script = true;
    return sql_script_read(&execution->script, text, error) == 0;
}

/* ---- SELECT, SHOW and EXPLAIN ---------------------------------------------------------------- */

static void resolve_select(struct sql_execution *execution, const struct sql_catalog *catalog,
    const struct sql_statement *select)
{
    execution->state = EXECUTION_SELECT;
    execution->query = select->query;
    (void)sql_catalog_declare(catalog, select, &execution->declaration, &execution->error);
}

/* Resolve SELECT * FROM name. */
static void resolve_all(
    struct sql_execution *execution, const struct sql_catalog *catalog, const char *schema)
{
    struct out text = { 0 };
    out_printf(&text, "SELECT * FROM %s", schema);
    sql_name_write(&text, execution->statement->name);
    const struct sql_statement *select = sql_parse(&execution->arena,
        bytes_of(arena_copy(&execution->arena, text.data, text.len), text.len), &execution->error);
    CHECK(select);
    resolve_select(execution, catalog, select);
    out_done(&text);
}

void sql_execution_select(struct sql_execution *execution, const struct sql_catalog *catalog)
{
    resolve_select(execution, catalog, execution->statement);
}

struct file_context {
    const struct sql_source *source;
    struct sql_execution *execution;
};

static const struct sql_relation *declare_file(
    const void *context, struct arena *arena, const struct sql_from *from, struct sql_error *error)
{
    const struct file_context *files = context;
    *SQL_APPEND(arena, files->execution->files, files->execution->file_count) = from;
    return sql_file_declare(files->source, arena, from, error);
}

/* Bind the query. Without a source it can't name files. */
static bool bind_select(struct sql_execution *execution, const struct sql_source *source)
{
    struct sql_script *script = &execution->script;
    struct sql_error *error = &execution->error;
    if (*error->text || !read_script(execution, bytes_in(&execution->declaration), error))
        return false;
    struct sql_names names = sql_script_names(script);
    const struct file_context files = { source, execution };
    names.file = source ? declare_file : NULL;
    names.file_context = &files;
    return sql_bind(&script->arena, execution->query, &names, &script->prepared, error) == 0;
}

bool sql_execution_bind(struct sql_execution *execution, struct sql_run *run)
{
    if (bind_select(execution, run->source)) {
        run->query = execution->query;
        run->arena = &execution->script.arena;
        for (size_t i = 0; i < execution->file_count; i++)
            sql_file_warn(execution->files[i], &execution->warning);
    }
    return check_error(execution);
}

static bool is_continuous(const struct sql_statement *statement)
{
    return statement->kind == STATEMENT_CREATE_AS || statement->kind == STATEMENT_INSERT ||
           (statement->kind == STATEMENT_SELECT && statement->query->emit);
}

void sql_execution_explain_tasks(struct sql_execution *execution, const struct sql_catalog *catalog,
    const struct sql_source *source)
{
    const struct sql_statement *explained = execution->statement->explained;
    struct sql_place place = explained->place;
    if (is_continuous(explained))
        sql_explain_tasks(&execution->rows, catalog, source, explained,
            bytes_of(execution->copy + place.at, place.end - place.at));
}

static void explain(struct sql_execution *execution, const struct sql_catalog *catalog)
{
    const struct sql_statement *explained = execution->statement->explained;
    enum sql_statement_kind kind = explained->kind;
    struct sql_place place = explained->place;
    struct out *rows = &execution->rows;
    out_text(rows, "[");
    if (kind == STATEMENT_SELECT && !explained->query->emit) {
        resolve_select(execution, catalog, explained);
        if (bind_select(execution, NULL))
            sql_explain_select(rows, explained->query);
    } else if (is_continuous(explained)) {
        sql_explain_query(rows, catalog, explained,
            bytes_of(execution->copy + place.at, place.end - place.at), &execution->error);
    } else {
        sql_explain_step(rows, "execute the statement at once");
    }
    out_text(rows, "]");
    execution->columns = sql_explain_columns;
    execution->state = EXECUTION_ANSWERED;
}

/* ---- CREATE and DESCRIBE --------------------------------------------------------------------- */

static void describe(struct sql_execution *execution, struct bytes declaration)
{
    struct sql_error error = { 0 };
    struct sql_place place = execution->statement->place;
    if (!read_script(execution, declaration, &error) || !execution->script.relation_count) {
        execution->status = -EIO;
        sql_fail(
            &execution->error, place.at, place.end, "the declaration is damaged: %s", error.text);
        return;
    }
    execution->state = EXECUTION_ANSWERED;
    execution->columns = sql_describe_columns;
    sql_describe(&execution->rows, execution->script.relations[0]);
    if (execution->inferred)
        out_printf(&execution->message,
            "The topic has no declaration. This one fits its newest records:\n%.*s",
            (int)declaration.len, (const char *)declaration.data);
    else
        sql_describe_topic(&execution->message, execution->script.relations[0]);
}

/* Set the error for a result of sql_infer. */
static void fail_topic(struct sql_execution *execution, int result)
{
    struct sql_place place = execution->statement->place;
    int len = (int)execution->topic.len;
    const char *name = (const char *)execution->topic.data;
    char *text =
        result == -ENOENT ? mem_printf("there is no stream, table or topic %.*s", len, name)
        : result == -ENODATA
            ? mem_printf(
                  "the topic %.*s has no records, so its columns are not known: declare them", len,
                  name)
            : mem_printf("the topic %.*s can't be read: %s", len, name, c_strerror(-result));
    fail(execution, result == -ENOENT || result == -ENODATA ? result : -EIO, place, text);
    mem_free(text);
}

/* Prepare to fetch the columns. The topic must exist, unless a registry supplies the schema. */
static void resolve_topic(struct sql_execution *execution, const struct sql_catalog *catalog)
{
    struct bytes topic =
        execution->topic.data ? execution->topic : declaration_topic(execution->statement);
    execution->state = EXECUTION_FETCH;
    execution->has_topic = catalog->has_topic(catalog->context, topic);
    if (execution->topic.data && !execution->has_topic)
        fail_topic(execution, -ENOENT);
}

static void describe_view(
    struct sql_execution *execution, const struct sql_catalog *catalog, const char *declaration)
{
    resolve_all(execution, catalog, "");
    if (bind_select(execution, NULL))
        sql_describe_view(&execution->rows, execution->query);
    execution->error.at = execution->statement->name_place.at;
    execution->error.end = execution->statement->name_place.end;
    execution->state = EXECUTION_ANSWERED;
    execution->columns = sql_describe_columns;
    out_text(&execution->message, declaration);
}

static void resolve_view(struct sql_execution *execution, const struct sql_catalog *catalog)
{
    const struct sql_statement *statement = execution->statement;
    if (sql_catalog_reads(catalog, statement->query, statement->name))
        fail(execution, -EINVAL, statement->name_place,
            "this view would read itself: give it another name");
    resolve_select(execution, catalog, statement);
    if (bind_select(execution, NULL) && statement->into_count > statement->query->column_count)
        fail(execution, -EINVAL, statement->name_place, "this view has more names than columns");
    execution->declaration.len = 0;
    out_bytes(&execution->declaration, execution->text.data, execution->text.len);
    execution->state = EXECUTION_DECLARED;
}

static void resolve_describe(struct sql_execution *execution, const struct sql_catalog *catalog)
{
    const struct sql_statement *statement = execution->statement;
    struct sql_entry entry;
    if (statement->topic.data || !sql_catalog_find(catalog, statement->name, &entry)) {
        execution->topic = statement->topic.data ? statement->topic : statement->name;
        execution->inferred = true;
        resolve_topic(execution, catalog);
        return;
    }
    execution->state = EXECUTION_ANSWERED;
    url_passwords_hide(entry.query);
    if (entry.kind == ENTRY_VIEW)
        describe_view(execution, catalog, entry.declaration);
    else if (entry.kind != ENTRY_INSERT)
        describe(execution, bytes_text(entry.declaration));
    if (entry.kind != ENTRY_INSERT && *entry.query)
        out_printf(&execution->message, "\nQuery: %s", entry.query);
    else if (*entry.query)
        out_printf(&execution->message, "Query %s: %s", entry.name, entry.query);
    sql_entry_done(&entry);
}

static void resolve_create(struct sql_execution *execution, const struct sql_catalog *catalog)
{
    const struct sql_statement *statement = execution->statement;
    struct sql_error *error = &execution->error;
    execution->topic = statement->topic;
    if (sql_is_incomplete(statement)) {
        sql_check_properties(statement, error);
        resolve_topic(execution, catalog);
    } else if (statement->kind == STATEMENT_CREATE_FROM) {
        execution->inferred = sql_infer_properties(statement, &execution->properties, error);
        resolve_topic(execution, catalog);
    } else if (read_script(execution, execution->text, error)) {
        out_bytes(&execution->declaration, execution->text.data, execution->text.len);
        execution->state = EXECUTION_DECLARED;
    } else {
        error->at += statement->place.at;
        error->end += statement->place.at;
    }
}

/* Map an error position in the completed declaration back to the user's statement. Both texts are
 * equal up to the end of the user's columns. A later error is shown at the statement's name. */
static struct sql_place place_in_statement(
    const struct sql_statement *statement, const struct sql_error *error)
{
    struct sql_place place = { statement->place.at + error->at, statement->place.at + error->end };
    return place.end <= statement->columns_end ? place : statement->name_place;
}

static void fetch_columns(
    struct sql_execution *execution, const struct sql_source *source, const atomic_bool *cancel)
{
    const struct sql_statement *statement = execution->statement;
    struct out *declaration = &execution->declaration;
    bool describes = statement->kind == STATEMENT_DESCRIBE;
    struct sql_error error = { 0 }; /* its place is in the declaration, not in the statement */
    int r = 0;
    if (execution->inferred)
        r = sql_infer(source, execution->topic, describes ? execution->topic : statement->name,
            bytes_in(&execution->properties), declaration);
    else if (!sql_registered(execution->has_topic ? source : NULL, execution->text, cancel,
                 declaration, &error))
        fail(execution, -ENODATA, statement->name_place, error.text);
    if (r)
        fail_topic(execution, r);
    if (*execution->error.text)
        return;
    if (describes)
        describe(execution, bytes_in(declaration));
    else if (read_script(execution, bytes_in(declaration), &error))
        execution->state = EXECUTION_DECLARED;
    else if (execution->inferred) /* a property does not fit the columns */
        fail(execution, -ENODATA, statement->name_place, error.text);
    else
        fail(execution, -EINVAL, place_in_statement(statement, &error), error.text);
}

/* ---- statements that write records ----------------------------------------------------------- */

bool sql_execution_write(struct sql_execution *execution, struct bytes declaration)
{
    const struct sql_script *script = &execution->script;
    if (!execution->has_script && read_script(execution, declaration, &execution->error) &&
        script->relation_count && sql_registry_writes(script->relations[0]))
        execution->state = EXECUTION_FETCH;
    return check_error(execution) && execution->state == EXECUTION_CALLER;
}

static void fetch_schema(struct sql_execution *execution, const atomic_bool *cancel)
{
    const struct sql_relation *relation = execution->script.relations[0];
    char reason[SQL_ERROR_SIZE] = "out of memory";
    int r = sql_written_fetch(relation, cancel, reason, sizeof(reason));
    execution->state = EXECUTION_CALLER;
    if (r)
        fail(execution, r == -EIO || r == -EEXIST ? r : -ENODATA, execution->statement->name_place,
            reason);
}

/* ---- all statements -------------------------------------------------------------------------- */

struct sql_execution *sql_execution_open(struct bytes text)
{
    struct sql_execution *execution = mem_zalloc(1, sizeof(*execution));
    execution->copy = mem_strndup((const char *)text.data, text.len);
    arena_init(&execution->arena, SQL_ARENA_MAX);
    execution->statement =
        sql_parse(&execution->arena, bytes_of(execution->copy, text.len), &execution->error);
    if (check_error(execution)) {
        struct sql_place place = execution->statement->place;
        if (place.end > place.at) /* an empty statement has no end */
            execution->text = bytes_of(execution->copy + place.at, place.end - place.at);
    }
    return execution;
}

void sql_execution_resolve(struct sql_execution *execution, const struct sql_catalog *catalog)
{
    const struct sql_statement *statement = execution->statement;
    if (!statement)
        return;
    if (statement->kind == STATEMENT_EMPTY)
        execution->state = EXECUTION_ANSWERED;
    else if (statement->kind == STATEMENT_SELECT && !statement->query->emit)
        resolve_select(execution, catalog, statement);
    else if (statement->kind == STATEMENT_SHOW)
        resolve_all(execution, catalog, "system.");
    else if (statement->kind == STATEMENT_EXPLAIN)
        explain(execution, catalog);
    else if (statement->kind == STATEMENT_DESCRIBE)
        resolve_describe(execution, catalog);
    else if (statement->kind == STATEMENT_CREATE || statement->kind == STATEMENT_CREATE_FROM)
        resolve_create(execution, catalog);
    else if (statement->kind == STATEMENT_CREATE_VIEW)
        resolve_view(execution, catalog);
    (void)check_error(execution);
}

void sql_execution_fetch(
    struct sql_execution *execution, const struct sql_source *source, const atomic_bool *cancel)
{
    CHECK(execution->state == EXECUTION_FETCH);
    if (execution->has_script) /* only sql_execution_write has set it */
        fetch_schema(execution, cancel);
    else
        fetch_columns(execution, source, cancel);
    (void)check_error(execution);
}

void sql_execution_close(struct sql_execution *execution)
{
    if (!execution)
        return;
    if (execution->has_script)
        sql_script_done(&execution->script); /* first: it refers to expressions in the arena */
    arena_done(&execution->arena);
    out_done(&execution->declaration);
    out_done(&execution->properties);
    out_done(&execution->rows);
    out_done(&execution->message);
    out_done(&execution->warning);
    mem_free(execution->copy);
    mem_free(execution);
}
