/*
 * sqlite_groups.c - subqueries with groups, which scan.c computes before SQLite begins. See
 * sqlite.h.
 *
 * scan.c reads a topic on several threads, and much faster than SQLite. The result must fit into
 * the memory of the query. Otherwise SQLite computes the subquery, too.
 */
#include <errno.h>
#include <stdio.h>

#include "processors/sql/adhoc/sqlite.h"
#include "processors/sql/rows/writer.h"
#include "protocol/base/mem.h"

/* The result of a subquery, as a virtual table of SQLite. */
struct sqlite_groups {
    struct sqlite_groups *next;
    struct sqlite_query *query;
    const struct sql_query *of;
    struct out rows; /* per row: u32 length, then its values from sql_write_sortable */
    size_t counted;  /* bytes of `rows` that are counted in run->memory */
    bool full;
};

struct groups_table {
    sqlite3_vtab base; /* must be the first member */
    const struct sqlite_groups *groups;
};

struct groups_cursor {
    sqlite3_vtab_cursor base; /* must be the first member */
    size_t at, next;          /* where the current row and the one after it begin */
    struct sql_scratch scratch;
    struct sql_value *values;
};

static const struct sqlite_groups *groups_of(const struct groups_cursor *cursor)
{
    return container_of_const(cursor->base.pVtab, struct groups_table, base)->groups;
}

/* ---- the virtual table ----------------------------------------------------------------------- */

static int connect_groups(
    sqlite3 *db, void *context, int argc, const char *const *argv, sqlite3_vtab **ret, char **error)
{
    const struct sqlite_groups *groups = context;
    int r = sqlite_declare_columns(db, groups->of->column_count, "");
    if (r != SQLITE_OK)
        return r;
    struct groups_table *table = mem_zalloc(1, sizeof(*table));
    table->groups = groups;
    *ret = &table->base;
    return SQLITE_OK;
}

static int disconnect_groups(sqlite3_vtab *base)
{
    mem_free(container_of(base, struct groups_table, base));
    return SQLITE_OK;
}

static int best_index(sqlite3_vtab *base, sqlite3_index_info *info)
{
    const struct sqlite_groups *groups = container_of(base, struct groups_table, base)->groups;
    info->estimatedRows = (sqlite3_int64)groups->rows.len / 16 + 1;
    info->estimatedCost = (double)info->estimatedRows;
    return SQLITE_OK;
}

static int open_groups(sqlite3_vtab *base, sqlite3_vtab_cursor **ret)
{
    const struct sqlite_groups *groups = container_of(base, struct groups_table, base)->groups;
    struct groups_cursor *cursor = mem_zalloc(1, sizeof(*cursor));
    cursor->values = mem_zalloc(groups->of->column_count, sizeof(*cursor->values));
    *ret = &cursor->base;
    return SQLITE_OK;
}

static int close_groups(sqlite3_vtab_cursor *base)
{
    struct groups_cursor *cursor = container_of(base, struct groups_cursor, base);
    sql_scratch_done(&cursor->scratch);
    mem_free(cursor->values);
    mem_free(cursor);
    return SQLITE_OK;
}

static int next_groups(sqlite3_vtab_cursor *base)
{
    struct groups_cursor *cursor = container_of(base, struct groups_cursor, base);
    const struct sqlite_groups *groups = groups_of(cursor);
    const uint8_t *rows = groups->rows.data;
    cursor->at = cursor->next;
    if (cursor->at == groups->rows.len)
        return SQLITE_OK;
    size_t len = le_get32(rows + cursor->at);
    sql_scratch_reset(&cursor->scratch);
    CHECK(sql_read_sortable(bytes_of(rows + cursor->at + 4, len), &cursor->scratch, cursor->values,
        groups->of->column_count));
    cursor->next = cursor->at + 4 + len;
    return SQLITE_OK;
}

static int filter_groups(
    sqlite3_vtab_cursor *base, int plan, const char *plan_text, int argc, sqlite3_value **argv)
{
    container_of(base, struct groups_cursor, base)->next = 0;
    return next_groups(base);
}

static int groups_end(sqlite3_vtab_cursor *base)
{
    const struct groups_cursor *cursor = container_of(base, struct groups_cursor, base);
    return cursor->at == groups_of(cursor)->rows.len;
}

static int groups_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int index)
{
    const struct groups_cursor *cursor = container_of(base, struct groups_cursor, base);
    sqlite_return(context, cursor->values[index], groups_of(cursor)->of->columns[index].type);
    return SQLITE_OK;
}

static int groups_row_id(sqlite3_vtab_cursor *base, sqlite3_int64 *ret)
{
    *ret = (sqlite3_int64)container_of(base, struct groups_cursor, base)->at;
    return SQLITE_OK;
}

static const sqlite3_module module = { .xConnect = connect_groups,
    .xBestIndex = best_index,
    .xDisconnect = disconnect_groups,
    .xOpen = open_groups,
    .xClose = close_groups,
    .xFilter = filter_groups,
    .xNext = next_groups,
    .xEof = groups_end,
    .xColumn = groups_column,
    .xRowid = groups_row_id };

/* ---- the subquery ---------------------------------------------------------------------------- */

static bool keep_row(void *context, const struct sql_value *values)
{
    struct sqlite_groups *groups = context;
    struct out *rows = &groups->rows;
    size_t at = rows->len;
    (void)out_add(rows, 4);
    sql_write_sortable(rows, values, groups->of->column_count);
    le_put32(rows->data + at, (uint32_t)(rows->len - at - 4));
    if (rows->capacity > groups->counted) {
        groups->full |= !sql_run_takes_memory(groups->query->run, rows->capacity - groups->counted);
        groups->counted = rows->capacity;
    }
    return !groups->full;
}

/* Run the subquery with scan.c. Returns 0, -E2BIG if it needs too much memory, or another error. */
static int run_groups(struct sqlite_groups *groups)
{
    struct sql_run *outer = groups->query->run;
    size_t used = atomic_load(&outer->memory);
    struct sql_run run = { .source = outer->source,
        .query = groups->of,
        .arena = outer->arena,
        .memory_max = outer->memory_max > used ? outer->memory_max - used : 0,
        .threads = outer->threads,
        .now_ms = outer->now_ms,
        .engine = ENGINE_SCAN,
        .outer = outer,
        .row = keep_row,
        .context = groups };
    int r = sql_scan_open(&run);
    while (r == 0 && !groups->full && (r = sql_scan_next(&run)) == 1)
        r = 0;
    if (groups->full)
        r = -E2BIG;
    sql_scan_close(&run);
    if (r == -E2BIG)
        return r;
    atomic_fetch_add(&outer->records, atomic_load(&run.records));
    if (atomic_load(&run.misfits))
        sql_run_misfit(outer, run.misfit);
    if (atomic_load(&run.misfits) > 1)
        atomic_fetch_add(&outer->misfits, atomic_load(&run.misfits) - 1);
    if (r && *run.error)
        (void)sql_run_fails(outer, r, "%s", run.error);
    return r;
}

bool sqlite_write_groups(struct sqlite_query *query, const struct sql_query *of)
{
    struct sql_run *run = query->run;
    char name[16];
    if (run->engine != ENGINE_ANY || of == run->query || query->status ||
        !sql_scan_fits_subquery(of))
        return false;
    struct sqlite_groups *groups = mem_zalloc(1, sizeof(*groups));
    *groups = (struct sqlite_groups){ .next = query->groups, .query = query, .of = of };
    query->groups = groups;
    int r = run_groups(groups);
    if (r == -E2BIG) {
        atomic_fetch_sub(&run->memory, groups->counted);
        out_done(&groups->rows);
        return false;
    }
    if (r)
        query->status = r;
    (void)snprintf(name, sizeof(name), "g%u", query->group_count++);
    (void)sqlite3_create_module_v2(query->db, name, &module, groups, NULL);
    /* LIMIT lets SQLite copy the rows to a table of its own, which can have an index. */
    out_text(&query->text, "SELECT ");
    for (size_t i = 0; i < of->column_count; i++)
        out_printf(&query->text, i ? ", c%zu" : "c%zu", i);
    out_printf(&query->text, " FROM %s LIMIT -1", name);
    return true;
}

void sqlite_groups_done(struct sqlite_query *query)
{
    for (struct sqlite_groups *next, *groups = query->groups; groups; groups = next) {
        next = groups->next;
        out_done(&groups->rows);
        mem_free(groups);
    }
}
