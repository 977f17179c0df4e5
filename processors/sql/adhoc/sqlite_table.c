/* sqlite_table.c - relations and arrays as virtual tables of SQLite. See sqlite.h. */
#include <stdio.h>

#include "processors/sql/adhoc/sqlite.h"
#include "processors/sql/language/parse.h"
#include "protocol/base/mem.h"

/* What a virtual table reads. */
struct source {
    struct sqlite_query *query;
    const struct sql_from *from;
    struct sql_needed needed;
};

struct table {
    sqlite3_vtab base; /* must be the first member */
    const struct source *source;
};

struct cursor {
    sqlite3_vtab_cursor base; /* must be the first member */
    struct sql_scratch scratch;
    int64_t row;
    bool ended;
    /* a relation */
    struct sql_scanner scanner;
    struct sql_rows rows;
    bool opened;
    /* an array */
    struct out array;
    struct sql_elements elements;
    struct sql_value element;
};

static const struct source *source_of(const struct cursor *cursor)
{
    return container_of_const(cursor->base.pVtab, struct table, base)->source;
}

static int connect_table(
    sqlite3 *db, void *context, int argc, const char *const *argv, sqlite3_vtab **ret, char **error)
{
    const struct source *source = context;
    int r = source->from->kind == FROM_UNNEST
                ? sqlite_declare_columns(db, 2, ", items HIDDEN")
                : sqlite_declare_columns(db, sql_from_width(source->from), "");
    if (r != SQLITE_OK)
        return r;
    struct table *table = mem_zalloc(1, sizeof(*table));
    table->source = source;
    *ret = &table->base;
    return SQLITE_OK;
}

static int disconnect_table(sqlite3_vtab *base)
{
    mem_free(container_of(base, struct table, base));
    return SQLITE_OK;
}

/* Plan a scan for SQLite. An array requires its hidden column. A relation is always read fully. */
static int best_index(sqlite3_vtab *base, sqlite3_index_info *info)
{
    bool array = container_of(base, struct table, base)->source->from->kind == FROM_UNNEST;
    info->estimatedCost = array ? 10 : 1e9;
    info->estimatedRows = array ? 5 : 1000000;
    for (int i = 0; i < info->nConstraint && array; i++) {
        if (info->aConstraint[i].iColumn != 2 ||
            info->aConstraint[i].op != SQLITE_INDEX_CONSTRAINT_EQ)
            continue;
        if (!info->aConstraint[i].usable)
            return SQLITE_CONSTRAINT;
        info->aConstraintUsage[i].argvIndex = 1;
        info->aConstraintUsage[i].omit = 1;
    }
    return SQLITE_OK;
}

static int open_cursor(sqlite3_vtab *base, sqlite3_vtab_cursor **ret)
{
    struct cursor *cursor = mem_zalloc(1, sizeof(*cursor));
    *ret = &cursor->base;
    return SQLITE_OK;
}

static void stop_scan(struct cursor *cursor)
{
    if (!cursor->opened)
        return;
    sql_rows_done(&cursor->rows);
    sql_scanner_done(&cursor->scanner);
    cursor->opened = false;
}

static int close_cursor(sqlite3_vtab_cursor *base)
{
    struct cursor *cursor = container_of(base, struct cursor, base);
    stop_scan(cursor);
    sql_scratch_done(&cursor->scratch);
    out_done(&cursor->array);
    mem_free(cursor);
    return SQLITE_OK;
}

static int next_element(struct cursor *cursor)
{
    struct sql_type type = source_of(cursor)->from->expr->type.nested->fields[0].type;
    sql_scratch_reset(&cursor->scratch);
    cursor->ended = !sql_next_element(&cursor->elements, &cursor->scratch, type, &cursor->element);
    if (cursor->elements.failed)
        sql_run_misfit(source_of(cursor)->query->run, SQL_ELEMENT_MISFIT);
    return SQLITE_OK;
}

static int next_row(sqlite3_vtab_cursor *base)
{
    struct cursor *cursor = container_of(base, struct cursor, base);
    struct sqlite_query *query = source_of(cursor)->query;
    cursor->row++;
    if (source_of(cursor)->from->kind == FROM_UNNEST)
        return next_element(cursor);
    cursor->ended = !sql_rows_next(&cursor->rows);
    if (cursor->ended && cursor->scanner.status) {
        query->status = cursor->scanner.status;
        return SQLITE_ERROR;
    }
    return SQLITE_OK;
}

static int filter(
    sqlite3_vtab_cursor *base, int plan, const char *plan_text, int argc, sqlite3_value **argv)
{
    struct cursor *cursor = container_of(base, struct cursor, base);
    const struct source *source = source_of(cursor);
    cursor->row = 0;
    if (source->from->kind == FROM_UNNEST) {
        cursor->array.len = 0;
        struct sql_value array =
            argc ? sqlite_get(argv[0], sql_type_of(SQL_VARCHAR)) : value_null();
        if (array.tag == VALUE_TEXT) {
            out_bytes(&cursor->array, array.p, array.n);
            array = value_text(cursor->array.data, cursor->array.len);
        }
        cursor->elements = sql_elements_of(array);
        return next_row(base);
    }
    stop_scan(cursor);
    int r = sql_scanner_open(&cursor->scanner, source->query->run, source->from, &source->needed);
    if (r) {
        sql_scanner_done(&cursor->scanner);
        source->query->status = r;
        return SQLITE_ERROR;
    }
    sql_rows_init(&cursor->rows, &cursor->scanner, &cursor->scratch);
    cursor->opened = true;
    return next_row(base);
}

static int at_end(sqlite3_vtab_cursor *base)
{
    return container_of(base, struct cursor, base)->ended;
}

static int column(sqlite3_vtab_cursor *base, sqlite3_context *context, int index)
{
    const struct cursor *cursor = container_of(base, struct cursor, base);
    const struct sql_from *from = source_of(cursor)->from;
    if (from->kind != FROM_UNNEST)
        sqlite_return(context, cursor->rows.reader.values[index], from->columns[index].type);
    else if (index == 0)
        sqlite_return(context, cursor->element, from->columns[0].type);
    else
        sqlite3_result_int64(context, cursor->row);
    return SQLITE_OK;
}

static int row_id(sqlite3_vtab_cursor *base, sqlite3_int64 *ret)
{
    *ret = container_of(base, struct cursor, base)->row;
    return SQLITE_OK;
}

void sqlite_create_table(
    struct sqlite_query *query, const struct sql_from *from, const struct sql_needed *needed)
{
    static const sqlite3_module module = { .xConnect = connect_table,
        .xBestIndex = best_index,
        .xDisconnect = disconnect_table,
        .xOpen = open_cursor,
        .xClose = close_cursor,
        .xFilter = filter,
        .xNext = next_row,
        .xEof = at_end,
        .xColumn = column,
        .xRowid = row_id };
    struct source *source = sql_new(query->run->arena, sizeof(*source));
    char name[16];
    *source = (struct source){ query, from, needed ? *needed : SQL_NEEDED_ALL };
    (void)snprintf(name, sizeof(name), "%c%u", from->kind == FROM_UNNEST ? 'u' : 'r', from->index);
    /* An error can be ignored: SQLite then refuses the query that reads the table. */
    (void)sqlite3_create_module_v2(query->db, name, &module, source, NULL);
}
