/* insert.c - see insert.h. */
#include "processors/sql/live/insert.h"

#include <errno.h>
#include <stdio.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/rows/encode.h"
#include "processors/sql/rows/writer.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

struct inserting {
    const struct sql_relation *relation;
    const struct sql_statement *statement;
    struct sql_error *error;
    struct sql_frame frame;
    size_t width;      /* values of a row */
    uint32_t *targets; /* the column for each value: a declared one, _key or _ts */
    struct sql_value *values;
    struct sql_encoder *encoder;
    struct out key, value;
};

struct sql_inserter {
    struct inserting inserting;
    size_t rows;
};

static bool refuse(struct inserting *inserting, struct sql_place place, const char *text)
{
    sql_fail(inserting->error, place.at, place.end, "%s", text);
    return false;
}

/* Return the index of the named column, or UINT32_MAX if INSERT can't set it. */
static uint32_t find_column(const struct sql_relation *relation, struct bytes name)
{
    uint32_t key = sql_pseudo_column(relation, PSEUDO_KEY),
             ts = sql_pseudo_column(relation, PSEUDO_TS);
    for (uint32_t i = 0; i < relation->column_count; i++) {
        if (word_same(relation->columns[i].name, name))
            return relation->definitions[i].expr || relation->definitions[i].header.data
                       ? UINT32_MAX
                       : i;
    }
    if (word_same(relation->columns[key].name, name))
        return relation->key_count || relation->no_key ? UINT32_MAX : key;
    return word_same(relation->columns[ts].name, name) ? ts : UINT32_MAX;
}

static bool find_targets(struct inserting *inserting, struct arena *arena)
{
    const struct sql_statement *statement = inserting->statement;
    const struct sql_relation *relation = inserting->relation;
    size_t count = 0;
    inserting->targets =
        sql_new(arena, (relation->column_count + statement->into_count + 1) * sizeof(uint32_t));
    for (size_t i = 0; i < statement->into_count; i++) {
        uint32_t column = find_column(relation, statement->into_names[i]);
        if (column == UINT32_MAX) {
            sql_fail(inserting->error, statement->name_place.at, statement->name_place.end,
                "%.*s has no column %.*s that can get a value", (int)relation->name.len,
                (const char *)relation->name.data, (int)statement->into_names[i].len,
                (const char *)statement->into_names[i].data);
            return false;
        }
        for (size_t j = 0; j < count && !statement->dialect_7; j++) {
            if (inserting->targets[j] != column)
                continue;
            sql_fail(inserting->error, statement->name_place.at, statement->name_place.end,
                "the column %.*s is named twice", BYTES_ARG(statement->into_names[i]));
            return false;
        }
        inserting->targets[count++] = column;
    }
    for (uint32_t i = 0; i < relation->column_count && !statement->into_count; i++) {
        if (find_column(relation, relation->columns[i].name) == i)
            inserting->targets[count++] = i;
    }
    if (count == inserting->width)
        return true;
    sql_fail(inserting->error, statement->query->place.at, statement->query->place.end,
        "there are %zu values for %zu columns", inserting->width, count);
    return false;
}

/* Compute a value, and convert it to the type of its column. */
static bool compute(struct inserting *inserting, const struct sql_expr *expr, uint32_t column)
{
    struct sql_type type = inserting->relation->columns[column].type;
    struct sql_frame *frame = &inserting->frame;
    if (!expr->run)
        return refuse(inserting, expr->place, "VALUES can't have a subquery");
    if (expr->type.kind != SQL_NULL && !sql_can_convert(expr->type, type))
        return refuse(inserting, expr->place, "the value has another type than its column");
    const char *fault = bind_literal_fault(expr, type);
    if (fault)
        return refuse(inserting, expr->place, fault);
    struct sql_value value = sql_run(expr, frame);
    inserting->values[column] =
        expr->type.kind == SQL_NULL ? value : sql_convert(frame, value, expr->type, type);
    return !frame->failed || refuse(inserting, expr->place, frame->error);
}

/* Write the key of the current row. Returns false after an error. */
static bool write_key(struct inserting *inserting, struct sql_place place, struct bytes *ret)
{
    const struct sql_relation *relation = inserting->relation;
    struct sql_column columns[SQL_KEY_COLUMNS_MAX];
    struct sql_value values[SQL_KEY_COLUMNS_MAX];
    size_t count = 0;
    uint32_t plain = sql_pseudo_column(relation, PSEUDO_KEY);
    inserting->key.len = 0;
    *ret = bytes_of(NULL, 0);
    for (size_t i = 0; i < relation->column_count && count < SQL_KEY_COLUMNS_MAX; i++) {
        if (!relation->definitions[i].key)
            continue;
        columns[count] = relation->columns[i];
        values[count++] = inserting->values[i];
    }
    if (!count && !value_is_null(inserting->values[plain]))
        *ret = value_bytes(inserting->values[plain]);
    char error[200] = "out of memory";
    struct sql_row key = { columns, values, count };
    int r = count ? sql_encode_key(relation, key, &inserting->key, error, sizeof(error)) : 1;
    if (r < 0)
        return refuse(inserting, place, error);
    if (r == 0)
        *ret = bytes_or_empty(bytes_of(inserting->key.data, inserting->key.len));
    return relation->kind != RELATION_TABLE || ret->data ||
           refuse(inserting, place, "the primary key of a table can't be NULL");
}

static void clear_row(struct inserting *inserting)
{
    sql_scratch_reset(&inserting->frame.scratch);
    for (size_t i = 0; i < inserting->relation->column_count + PSEUDO_COUNT; i++)
        inserting->values[i] = value_null();
}

/* Make the record of inserting->values. An error is shown at `place`. */
static bool write_row(struct inserting *inserting, struct sql_place place, struct sql_inserted *ret)
{
    uint32_t ts = sql_pseudo_column(inserting->relation, PSEUDO_TS);
    char error[200] = "";
    if (!write_key(inserting, place, &ret->key))
        return false;
    inserting->value.len = 0;
    int r =
        sql_encode(inserting->encoder, inserting->values, &inserting->value, error, sizeof(error));
    if (r < 0)
        return refuse(inserting, place, *error ? error : c_strerror(-r));
    struct bytes value = bytes_of(inserting->value.data, inserting->value.len);
    ret->value = r == 1 ? bytes_of(NULL, 0) : bytes_or_empty(value);
    ret->ts = value_is_null(inserting->values[ts]) ? INT64_MIN : inserting->values[ts].i;
    return true;
}

/* Prepare for rows of inserting->width values. Call `end` also after an error. */
static bool begin(struct inserting *inserting, struct sql_script *script, int64_t now_ms)
{
    const struct sql_relation *relation = inserting->relation = script->relations[0];
    struct sql_place place = inserting->statement->name_place;
    char reason[SQL_ERROR_SIZE] = "";
    inserting->frame.now_ms = now_ms;
    inserting->values = sql_new(
        &script->arena, (relation->column_count + PSEUDO_COUNT) * sizeof(*inserting->values));
    if (!find_targets(inserting, &script->arena) ||
        !sql_encoder_check(
            relation, relation->columns, relation->column_count, place, inserting->error))
        return false;
    inserting->encoder = sql_encoder_create(relation, relation->columns, relation->column_count);
    return !sql_encoder_open(inserting->encoder, reason, sizeof(reason)) ||
           refuse(inserting, place, reason);
}

static void end(struct inserting *inserting)
{
    sql_encoder_destroy(inserting->encoder);
    sql_frame_done(&inserting->frame);
    out_done(&inserting->key);
    out_done(&inserting->value);
}

bool sql_insert_values(struct sql_script *script, const struct sql_statement *statement,
    int64_t now_ms, void (*each)(void *context, const struct sql_inserted *record), void *context,
    struct sql_error *error)
{
    const struct sql_names names = sql_script_names(script);
    struct sql_query *query = statement->query;
    struct inserting inserting = { .statement = statement, .error = error };
    if (sql_bind(&script->arena, query, &names, &script->prepared, error))
        return false;
    inserting.width = query->value_count / query->row_count;
    bool valid = begin(&inserting, script, now_ms);
    for (size_t i = 0; i < query->row_count && valid; i++) {
        struct sql_expr **row = &query->values[i * inserting.width];
        struct sql_inserted record;
        clear_row(&inserting);
        for (size_t j = 0; j < inserting.width && valid; j++)
            valid = compute(&inserting, row[j], inserting.targets[j]);
        valid = valid && write_row(&inserting, row[0]->place, &record);
        if (valid)
            each(context, &record);
    }
    end(&inserting);
    return valid;
}

/* ---- the rows of a SELECT -------------------------------------------------------------------- */

/* Refuse a result whose columns have the names of the target's in another order. */
static bool check_order(const struct inserting *inserting, const struct sql_query *query)
{
    const struct sql_column *columns = inserting->relation->columns;
    for (size_t i = 0; i < query->column_count; i++) {
        struct bytes name = query->columns[i].name, to = columns[inserting->targets[i]].name;
        for (size_t j = 0; j < query->column_count && !word_same(name, to); j++) {
            if (word_same(name, columns[inserting->targets[j]].name))
                sql_fail(inserting->error, query->place.at, query->place.end,
                    "the column %.*s would go into %.*s, because columns go by their position: "
                    "select them in that order, or write INSERT INTO name (columns)",
                    (int)name.len, (const char *)name.data, (int)to.len, (const char *)to.data);
        }
    }
    return !*inserting->error->text;
}

struct sql_inserter *sql_inserter_open(struct sql_script *script,
    const struct sql_statement *statement, int64_t now_ms, struct sql_error *error)
{
    const struct sql_query *query = statement->query;
    struct sql_inserter *inserter = mem_zalloc(1, sizeof(*inserter));
    struct inserting *inserting = &inserter->inserting;
    *inserting =
        (struct inserting){ .statement = statement, .error = error, .width = query->column_count };
    bool valid = begin(inserting, script, now_ms);
    for (size_t i = 0; valid && i < query->column_count; i++) {
        const struct sql_column *from = &query->columns[i];
        const struct sql_column *to = &inserting->relation->columns[inserting->targets[i]];
        valid = from->type.kind == SQL_NULL || sql_can_convert(from->type, to->type);
        if (!valid)
            sql_fail(error, query->place.at, query->place.end,
                "column %zu of the result can't be converted to the type of %.*s", i + 1,
                (int)to->name.len, (const char *)to->name.data);
    }
    if (valid && !statement->into_count)
        valid = check_order(inserting, query);
    if (valid)
        return inserter;
    sql_inserter_close(inserter);
    return NULL;
}

bool sql_inserter_row(
    struct sql_inserter *inserter, const struct sql_value *values, struct sql_inserted *ret)
{
    struct inserting *inserting = &inserter->inserting;
    const struct sql_query *query = inserting->statement->query;
    struct sql_frame *frame = &inserting->frame;
    clear_row(inserting);
    inserter->rows++;
    for (size_t i = 0; i < inserting->width; i++) {
        const struct sql_column *to = &inserting->relation->columns[inserting->targets[i]];
        if (value_is_null(values[i]))
            continue;
        inserting->values[inserting->targets[i]] =
            sql_convert(frame, values[i], query->columns[i].type, to->type);
        if (frame->failed) {
            sql_fail(inserting->error, query->place.at, query->place.end,
                "row %zu, column %.*s: %s", inserter->rows, (int)to->name.len,
                (const char *)to->name.data, frame->error);
            return false;
        }
    }
    return write_row(inserting, query->place, ret);
}

void sql_inserter_close(struct sql_inserter *inserter)
{
    if (inserter)
        end(&inserter->inserting);
    mem_free(inserter);
}
