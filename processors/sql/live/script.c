/* script.c - see script.h. */
#include "processors/sql/live/script.h"

#include <errno.h>

#include "processors/sql/language/as_of.h"
#include "processors/sql/language/dialect.h"
#include "processors/sql/language/names.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/live/flatten.h"
#include "processors/sql/live/parallel/tasks.h"
#include "processors/sql/live/query.h"

const struct sql_relation *sql_script_find(const struct sql_script *script, struct bytes name)
{
    for (size_t i = script->relation_count; i > 0; i--) {
        if (word_same(script->relations[i - 1]->name, name))
            return script->relations[i - 1];
    }
    return NULL;
}

int32_t sql_script_tasks(const struct sql_script *script, size_t index)
{
    uint32_t at = script->places[index];
    struct bytes text = bytes_of(script->text.data + at, script->text.len - at);
    int32_t tasks = sql_tasks_hint_take(&text);
    tasks = tasks ? tasks : sql_tasks_property(script->queries[index]);
    return tasks ? tasks : 1;
}

int32_t sql_script_partitions(const struct sql_script *script, size_t index)
{
    uint32_t at = script->places[index];
    return sql_partitions_hint(bytes_of(script->text.data + at, script->text.len - at));
}

static const struct sql_relation *find(void *context, struct bytes schema, struct bytes name)
{
    struct sql_script *script = context;
    if (schema.len)
        return word_equal(schema, "system") ? sql_declare_list(&script->arena, name) : NULL;
    return sql_script_find(script, name);
}

static void each(void *context, void (*offer)(void *user, struct bytes name), void *user)
{
    const struct sql_script *script = context;
    for (size_t i = 0; i < script->relation_count; i++)
        offer(user, script->relations[i]->name);
}

static struct bytes find_view(void *context, struct bytes name)
{
    const struct sql_script *script = context;
    for (size_t i = script->view_count; i > 0; i--) {
        if (word_same(script->views[i - 1].name, name))
            return script->views[i - 1].text;
    }
    return bytes_of(NULL, 0);
}

struct sql_names sql_script_names(struct sql_script *script)
{
    return (struct sql_names){ find, each, script, .view = find_view };
}

static void add_relation(struct sql_script *script, const struct sql_relation *relation)
{
    if (relation)
        *SQL_APPEND(&script->arena, script->relations, script->relation_count) = relation;
}

/* Declare what a query writes, for later queries. */
static void add_output(
    struct sql_script *script, const struct sql_statement *statement, struct sql_error *error)
{
    struct out text = { 0 };
    if (sql_output_write(&text, statement, error)) {
        struct bytes copy = bytes_of(arena_copy(&script->arena, text.data, text.len), text.len);
        struct sql_error fault = { 0 };
        const struct sql_statement *declaration = sql_parse(&script->arena, copy, &fault);
        if (declaration)
            add_relation(script, sql_declare(&script->arena, declaration, &fault));
        if (*fault.text)
            sql_fail(error, statement->name_place.at, statement->name_place.end, "%s", fault.text);
    }
    out_done(&text);
}

/* Check that a statement does not take a view for a stream or a table, or the other way round. */
static bool check_view_name(
    struct sql_script *script, const struct sql_statement *statement, struct sql_error *error)
{
    bool is_view = statement->kind == STATEMENT_CREATE_VIEW;
    if (statement->name.len && (is_view ? sql_script_find(script, statement->name) != NULL
                                        : find_view(script, statement->name).data != NULL))
        sql_fail(error, statement->name_place.at, statement->name_place.end, "%.*s is %s",
            BYTES_ARG(statement->name), is_view ? "a stream or a table" : "a view");
    return !*error->text;
}

/* Give the further columns of a name a number, unless AS has named them. */
static void rename_duplicates(struct sql_script *script, struct sql_query *query)
{
    if (query->dialect_7)
        return;
    sql_rename_duplicates(&script->arena, query->columns, query->column_count);
    for (size_t i = 0; i < query->item_count; i++) {
        if (query->items[i].named)
            query->columns[i].name = query->items[i].name;
        query->items[i].name = query->columns[i].name;
    }
}

struct history_check {
    const struct sql_script *script;
    struct sql_error *error;
};

static void check_history(void *context, const struct sql_from *from)
{
    const struct history_check *check = context;
    for (size_t i = 0; from->as_of && i < check->script->query_count; i++) {
        if (word_same(check->script->queries[i]->name, from->name))
            sql_check_history(check->script->queries[i], from->place, check->error);
    }
}

static void add_statement(struct sql_script *script, struct sql_statement *statement,
    struct bytes text, struct sql_error *error)
{
    struct sql_names names = sql_script_names(script);
    names.continuous = true;
    struct history_check histories = { script, error };
    switch (statement->kind) {
    case STATEMENT_EMPTY: return;
    case STATEMENT_CREATE:
        add_relation(script, sql_declare(&script->arena, statement, error));
        return;
    case STATEMENT_CREATE_TOPIC:
        add_relation(script, sql_declare_topic(&script->arena, statement->name));
        return;
    case STATEMENT_CREATE_VIEW:
        sql_each_name(statement->query, check_history, &histories);
        *SQL_APPEND(&script->arena, script->views, script->view_count) =
            (struct sql_view){ statement->name, text };
        return;
    case STATEMENT_CREATE_AS:
    case STATEMENT_INSERT: break;
    case STATEMENT_SELECT:
    case STATEMENT_CREATE_FROM:
    case STATEMENT_INSERT_VALUES:
    case STATEMENT_DROP:
    case STATEMENT_SHOW:
    case STATEMENT_DESCRIBE:
    case STATEMENT_EXPLAIN:
    case STATEMENT_PAUSE:
    case STATEMENT_RESUME:
    case STATEMENT_RENAME:
    default:
        sql_fail(error, statement->place.at, statement->place.end,
            "a script of queries can have only CREATE and INSERT INTO ... SELECT");
        return;
    }
    sql_check_properties(statement, error);
    sql_each_name(statement->query, check_history, &histories);
    if (*error->text ||
        sql_bind(&script->arena, statement->query, &names, &script->prepared, error))
        return;
    if (statement->kind == STATEMENT_CREATE_AS)
        rename_duplicates(script, statement->query);
    live_flatten(script, statement->query, error);
    if (*error->text ||
        sql_bind_times(&script->arena, statement->query, &names, &script->prepared, error))
        return;
    *SQL_APPEND(&script->arena, script->queries, script->query_count) = statement;
    if (statement->kind == STATEMENT_CREATE_AS)
        add_output(script, statement, error);
}

int sql_script_read(struct sql_script *script, struct bytes text, struct sql_error *error)
{
    *script = (struct sql_script){ 0 };
    arena_init(&script->arena, SQL_ARENA_MAX);
    if (text.len > SQL_TEXT_MAX) {
        sql_fail(error, 0, 0, "the script is longer than %d bytes", SQL_TEXT_MAX);
        return -EINVAL;
    }
    script->text = sql_copy(&script->arena, text);
    for (size_t at = 0, end, count = 0; at < text.len && !*error->text; at = end, count++) {
        bool complete;
        struct bytes rest = bytes_of(script->text.data + at, text.len - at);
        end = at + sql_statement_end(rest, &complete);
        struct sql_statement *statement =
            sql_parse(&script->arena, bytes_of(rest.data, end - at), error);
        size_t queries = script->query_count;
        if (statement && check_view_name(script, statement, error))
            add_statement(script, statement, bytes_of(rest.data, end - at), error);
        if (script->query_count > queries)
            *SQL_APPEND(&script->arena, script->places, queries) = (uint32_t)at;
        if (*error->text) { /* its position is relative to the statement */
            error->at += (uint32_t)at;
            error->end += (uint32_t)at;
        } else if (count == SQL_SCRIPT_STATEMENTS_MAX) {
            sql_fail(error, (uint32_t)at, (uint32_t)end, "the script has more than %d statements",
                SQL_SCRIPT_STATEMENTS_MAX);
        }
    }
    return *error->text ? -EINVAL : 0;
}

void sql_script_done(struct sql_script *script)
{
    for (size_t i = 0; i < script->relation_count; i++)
        sql_relation_done(script->relations[i]);
    sql_release(&script->prepared);
    arena_done(&script->arena);
}

/* ---- outputs --------------------------------------------------------------------------------- */

static bool check_columns(const struct sql_statement *statement, struct sql_error *error)
{
    const struct sql_query *query = statement->query;
    for (size_t i = 0; i < query->column_count; i++) {
        struct bytes name = query->columns[i].name;
        for (size_t j = 0; j < i; j++) {
            if (bytes_equal(query->columns[j].name, name))
                sql_fail(error, query->items[i].expr->place.at, query->items[i].expr->place.end,
                    "there are two columns %.*s: rename one with AS", (int)name.len,
                    (const char *)bytes_or_empty(name).data);
        }
        if (query->columns[i].type.kind == SQL_NULL)
            sql_fail(error, query->items[i].expr->place.at, query->items[i].expr->place.end,
                "this column has no type: write CAST(NULL AS type)");
    }
    return !*error->text;
}

/* Return whether the records' key consists of exactly the columns that have `is_key`. */
static bool declares_key(const struct live_plan *plan)
{
    size_t count = 0;
    for (size_t i = 0; i < plan->statement->query->column_count; i++)
        count += plan->is_key[i];
    return plan->key_selected && (count == live_key_parts(plan) || plan->statement->dialect_7);
}

bool sql_output_write(
    struct out *out, const struct sql_statement *statement, struct sql_error *error)
{
    const struct sql_query *query = statement->query;
    struct bytes topic = sql_property(statement, "topic");
    struct arena arena;
    if (!check_columns(statement, error))
        return false;
    arena_init(&arena, SQL_ARENA_MAX);
    const struct live_query *live = live_query_make(&arena, statement, NULL, error);
    out_text(out, statement->dialect_7 ? SQL_DIALECT_7 " " : "");
    out_text(out, statement->table ? "CREATE TABLE " : "CREATE STREAM ");
    sql_name_write(out, statement->name);
    out_text(out, " (");
    for (size_t i = 0; live && i < query->column_count; i++) {
        out_text(out, i ? ", " : "");
        sql_name_write(out, query->columns[i].name);
        out_text(out, " ");
        sql_type_write(out, query->columns[i].type);
        if (live->plan.is_key[i] && declares_key(&live->plan))
            out_text(out, " PRIMARY KEY");
    }
    out_text(out, ") WITH (topic = ");
    sql_literal_write(out, topic.data ? topic : statement->name);
    out_text(out, ", ");
    sql_write_format(out, statement);
    out_text(out, ", key_in_value = 'true')");
    arena_done(&arena);
    return live;
}
