/* relation.c - makes relations from declarations. See relation.h. */
#include "processors/sql/language/relation.h"

#include "processors/sql/language/bind.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

/* ---- relations ------------------------------------------------------------------------------- */

void sql_declare_columns(struct arena *arena, struct sql_relation *relation)
{
    static const struct {
        const char *name;
        enum sql_kind kind;
    } pseudo[PSEUDO_COUNT] = { [PSEUDO_KEY] = { "_key", SQL_VARCHAR },
        [PSEUDO_TS] = { "_ts", SQL_TIMESTAMP },
        [PSEUDO_OFFSET] = { "_offset", SQL_BIGINT },
        [PSEUDO_PARTITION] = { "_partition", SQL_BIGINT },
        [PSEUDO_HEADERS] = { "_headers", SQL_MAP },
        [PSEUDO_VALUE] = { "_value", SQL_VARCHAR } };
    struct sql_nested *text = sql_new(arena, sizeof(*text) + sizeof(text->fields[0]));
    size_t column_count = relation->column_count;
    relation->columns = sql_new(arena, (column_count + PSEUDO_COUNT) * sizeof(*relation->columns));
    for (size_t i = 0; i < column_count; i++) {
        const struct sql_column_def *column = &relation->definitions[i];
        relation->columns[i] = (struct sql_column){ .name = column->name, .type = column->type };
        relation->key_count += column->key;
    }
    relation->time_column = sql_pseudo_column(relation, PSEUDO_TS);
    text->count = 1;
    text->fields[0].type = sql_type_of(SQL_VARCHAR);
    for (size_t i = 0; i < PSEUDO_COUNT; i++) {
        struct sql_column *column = &relation->columns[column_count + i];
        column->name = bytes_text(pseudo[i].name);
        column->type = sql_type_of(pseudo[i].kind);
        column->hidden = true;
        if (i == PSEUDO_HEADERS)
            column->type.nested = text;
    }
}

const struct sql_relation *sql_declare_topic(struct arena *arena, struct bytes topic)
{
    struct sql_relation *relation = sql_new(arena, sizeof(*relation));
    sql_declare_columns(arena, relation);
    relation->name = relation->topic = topic;
    relation->format = FORMAT_RAW;
    relation->on_error = MISFIT_DROP;
    return relation;
}

/* Add the computed column rowtime if the property timestamp names a BIGINT, or a VARCHAR with a
 * timestamp_format. Returns whether it has done so. */
static bool add_time_column(struct arena *arena, struct sql_relation *relation,
    const struct sql_statement *statement, struct sql_error *error)
{
    struct bytes name = sql_property(statement, "timestamp");
    struct bytes pattern = sql_property(statement, "timestamp_format");
    size_t count = relation->column_count, i = 0;
    if (!name.data)
        return false;
    while (i < count && !word_same(relation->definitions[i].name, name))
        i++;
    if (statement->watermark.len && !statement->dialect_7 && !word_same(statement->watermark, name))
        sql_fail(error, statement->watermark_place.at, statement->watermark_place.end,
            "WATERMARK and the property timestamp name different columns");
    uint8_t kind = i < count ? relation->definitions[i].type.kind : SQL_NULL;
    if (pattern.data && kind != SQL_VARCHAR)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "timestamp_format needs a VARCHAR column in the property timestamp");
    if (*error->text || statement->dialect_7 || (kind != SQL_BIGINT && !pattern.data))
        return false;
    struct out text = { 0 };
    out_printf(&text, "CREATE STREAM s (rowtime AS %s(", pattern.data ? "TO_TIMESTAMP" : "CAST");
    sql_name_write(&text, relation->definitions[i].name);
    out_text(&text, pattern.data ? ", " : " AS TIMESTAMP");
    if (pattern.data)
        sql_literal_write(&text, pattern);
    out_text(&text, "))");
    const struct sql_statement *parsed = sql_parse(
        arena, bytes_of(memcpy(sql_new(arena, text.len), text.data, text.len), text.len), error);
    out_done(&text);
    if (!parsed)
        return false;
    struct sql_column_def *columns = sql_new(arena, (count + 1) * sizeof(*columns));
    memcpy(columns, relation->definitions, count * sizeof(*columns));
    columns[count] = parsed->columns[0];
    columns[count].place = statement->name_place;
    relation->definitions = columns;
    relation->column_count++;
    return true;
}

/* Find the time attribute. */
static void read_time(
    struct sql_relation *relation, const struct sql_statement *statement, struct sql_error *error)
{
    struct bytes name =
        statement->watermark.len ? statement->watermark : sql_property(statement, "timestamp");
    struct sql_place place =
        statement->watermark.len ? statement->watermark_place : statement->name_place;
    relation->delay_ms = statement->delay_ms;
    if (!name.data)
        return;
    for (uint32_t i = 0; i < relation->column_count + PSEUDO_COUNT; i++) {
        if (!word_same(relation->columns[i].name, name))
            continue;
        relation->time_column = i;
        if (relation->columns[i].type.kind != SQL_TIMESTAMP)
            sql_fail(error, place.at, place.end,
                "the time of the record must have the type TIMESTAMP; a column t AS "
                "TO_TIMESTAMP(x) converts other types, and so does the property timestamp for a "
                "BIGINT or, with timestamp_format, a VARCHAR");
        return;
    }
    sql_fail(error, place.at, place.end, "there is no column %.*s", (int)name.len,
        (const char *)name.data);
}

static const struct sql_relation *find_self(void *context, struct bytes schema, struct bytes name)
{
    return context;
}

const struct sql_query *sql_select_column(struct arena *arena, const struct sql_relation *relation,
    size_t column, struct sql_prepared *prepared, struct sql_error *error)
{
    const struct sql_column_def *definition = &relation->definitions[column];
    struct sql_names names = { find_self, NULL, (void *)(uintptr_t)relation };
    struct sql_query *query = sql_new(arena, sizeof(*query));
    struct sql_expr *expr = sql_new(arena, sizeof(*expr));
    *expr = (struct sql_expr){ .kind = EXPR_COLUMN, .place = definition->place };
    *SQL_APPEND(arena, expr->names, expr->name_count) = definition->name;
    *SQL_APPEND(arena, query->items, query->item_count) = (struct sql_item){ .expr = expr };
    query->dialect_7 = relation->dialect_7;
    query->from = sql_new(arena, sizeof(*query->from));
    query->from->name = relation->name;
    (void)!sql_bind(arena, query, &names, prepared, error);
    return query;
}

/* Find the types of the computed columns. */
static void type_computed(
    struct arena *arena, struct sql_relation *relation, struct sql_error *error)
{
    const struct sql_column_def *definitions = relation->definitions;
    for (size_t i = 0; i < relation->column_count && !*error->text; i++) {
        if (!definitions[i].expr)
            continue;
        struct sql_prepared prepared = { 0 };
        const struct sql_query *query = sql_select_column(arena, relation, i, &prepared, error);
        if (!*error->text)
            relation->columns[i].type = query->columns[0].type;
        if (query->needs_operators || query->grouped)
            sql_fail(error, definitions[i].place.at, definitions[i].place.end,
                "a column can't be computed from aggregates or queries");
        sql_release(&prepared);
    }
}

static struct sql_relation *declare(
    struct arena *arena, const struct sql_statement *statement, struct sql_error *error)
{
    struct sql_relation *relation = sql_new(arena, sizeof(*relation));
    relation->dialect_7 = statement->dialect_7;
    relation->name = statement->name;
    relation->kind = statement->table ? RELATION_TABLE : RELATION_STREAM;
    relation->declared = true;
    relation->definitions = statement->columns;
    relation->column_count = statement->column_count;
    sql_check_properties(statement, error);
    sql_declare_format(relation, statement, error);
    if (!*error->text)
        sql_declare_schema(arena, statement, relation, error);
    bool timed = !*error->text && add_time_column(arena, relation, statement, error);
    sql_declare_columns(arena, relation);
    for (size_t i = 0; i < relation->column_count; i++) {
        const struct sql_column_def *column = &relation->definitions[i];
        for (size_t j = 0; j < i; j++) {
            if (bytes_equal(column->name, relation->definitions[j].name))
                sql_fail(error, column->place.at, column->place.end, "there are two columns %.*s",
                    (int)column->name.len, (const char *)column->name.data);
        }
    }
    sql_check_format(relation, statement, error);
    sql_declare_key(arena, statement, relation, error);
    if (!*error->text) {
        type_computed(arena, relation, error);
        if (timed && *error->text) { /* the place can be in the text of the added column */
            error->at = statement->name_place.at;
            error->end = statement->name_place.end;
        }
    }
    if (timed) {
        relation->time_column = (uint32_t)relation->column_count - 1;
        relation->columns[relation->time_column].hidden = true;
        relation->delay_ms = statement->delay_ms;
    } else if (!*error->text) {
        read_time(relation, statement, error);
    }
    if (relation->kind == RELATION_TABLE && !relation->key_count && !relation->key_in_value)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "a table needs a PRIMARY KEY: the column that comes from the key of the records");
    return relation;
}

const struct sql_relation *sql_declare(
    struct arena *arena, const struct sql_statement *statement, struct sql_error *error)
{
    struct sql_relation *relation = declare(arena, statement, error);
    if (!*error->text)
        return relation;
    sql_relation_done(relation);
    return NULL;
}

/* ---- lists of the broker --------------------------------------------------------------------- */

static const struct {
    const char *name, *columns;
} lists[] = {
    { "topics", "name VARCHAR, partitions BIGINT, records BIGINT, bytes BIGINT" },
    { "groups", "name VARCHAR, kind VARCHAR, state VARCHAR, lag BIGINT" },
    { "offsets", "\"group\" VARCHAR, topic VARCHAR, \"partition\" BIGINT, committed BIGINT, "
                 "\"end\" BIGINT, lag BIGINT" },
    { "processors", "name VARCHAR, state VARCHAR, records BIGINT, emitted BIGINT, dead BIGINT, "
                    "lag BIGINT, error VARCHAR, warning VARCHAR" },
    { "queries", "name VARCHAR, state VARCHAR, records BIGINT, lag BIGINT, error VARCHAR, "
                 "query VARCHAR, dialect BIGINT, late BIGINT, dropped BIGINT, dead BIGINT, "
                 "warning VARCHAR, state_memory BIGINT, state_disk BIGINT, state_percent BIGINT, "
                 "partly_late BIGINT" },
    { "streams", "name VARCHAR, topic VARCHAR, columns VARCHAR" },
    { "tables", "name VARCHAR, topic VARCHAR, columns VARCHAR" },
    { "views", "name VARCHAR, statement VARCHAR" },
    { "functions", "name VARCHAR, help VARCHAR" },
};

const struct sql_relation *sql_declare_list(struct arena *arena, struct bytes name)
{
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++) {
        struct sql_error error = { 0 };
        struct out text = { 0 };
        if (!word_equal(name, lists[i].name))
            continue;
        out_printf(&text, "CREATE STREAM %s (%s)", lists[i].name, lists[i].columns);
        struct bytes copy = bytes_of(arena_copy(arena, text.data, text.len), text.len);
        out_done(&text);
        const struct sql_statement *statement = sql_parse(arena, copy, &error);
        CHECK(statement);
        struct sql_relation *relation = declare(arena, statement, &error);
        CHECK(!*error.text);
        relation->kind = RELATION_LIST;
        return relation;
    }
    return NULL;
}
