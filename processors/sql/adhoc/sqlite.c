/* sqlite.c - see sqlite.h. */
#include "processors/sql/adhoc/sqlite.h"

#include <errno.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum { PROGRESS_STEPS = 10000 }; /* VM instructions between two checks of run->cancelled */

static int is_cancelled(void *context)
{
    const struct sql_run *run = context;
    return atomic_load(&run->cancelled);
}

/* only(x): the value of a query that must have at most one row. */
static void only_step(sqlite3_context *context, int count, sqlite3_value **args)
{
    sqlite3_value **kept = sqlite3_aggregate_context(context, sizeof(*kept));
    if (!kept)
        sqlite3_result_error_nomem(context);
    else if (*kept)
        sqlite3_result_error(context, "a query in an expression has more than one row", -1);
    else
        *kept = sqlite3_value_dup(args[0]);
}

static void only_finish(sqlite3_context *context)
{
    sqlite3_value **kept = sqlite3_aggregate_context(context, 0);
    if (kept && *kept)
        sqlite3_result_value(context, *kept);
    sqlite3_value_free(kept ? *kept : NULL);
}

static int open_database(struct sqlite_query *query)
{
    const struct sql_run *run = query->run;
    char settings[200];
    if (sqlite3_open_v2(":memory:", &query->db,
            SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL) != SQLITE_OK)
        return -ENOMEM;
    /* Sorting and temporary tables use this much memory, and files beyond it. */
    (void)snprintf(settings, sizeof(settings),
        "PRAGMA temp_store = FILE; PRAGMA cache_size = -%zu; PRAGMA temp.cache_size = -%zu",
        run->memory_max / 2048, run->memory_max / 2048);
    int r = sqlite3_exec(query->db, settings, NULL, NULL, NULL);
    if (r == SQLITE_OK)
        r = sqlite3_create_function_v2(query->db, "only", 1, SQLITE_UTF8 | SQLITE_DIRECTONLY, NULL,
            NULL, only_step, only_finish, NULL);
    sqlite3_progress_handler(query->db, PROGRESS_STEPS, is_cancelled, query->run);
    return r == SQLITE_OK ? 0 : -ENOMEM;
}

int sqlite_declare_columns(sqlite3 *db, size_t count, const char *more)
{
    struct out text = { 0 };
    out_text(&text, "CREATE TABLE x(");
    for (size_t i = 0; i < count; i++)
        out_printf(&text, i ? ", c%zu" : "c%zu", i);
    out_printf(&text, "%s)", more);
    *out_add(&text, 1) = '\0';
    int r = sqlite3_declare_vtab(db, (const char *)text.data);
    out_done(&text);
    return r;
}

static int fail(struct sqlite_query *query, int code)
{
    struct sql_run *run = query->run;
    if (atomic_load(&run->cancelled) || code == SQLITE_INTERRUPT)
        return -ECANCELED;
    if (query->status) /* the virtual table has already set the message */
        return *run->error ? query->status
                           : sql_run_fails(run, query->status, "%s", c_strerror(-query->status));
    return sql_run_fails(run, -EINVAL, "%s", sqlite3_errmsg(query->db));
}

int sqlite_query_open(struct sql_run *run)
{
    struct sqlite_query *query = run->sqlite = mem_zalloc(1, sizeof(*query));
    query->run = run;
    query->values = mem_zalloc(run->query->column_count + 1, sizeof(*query->values));
    if (open_database(query))
        return sql_run_fails(run, -ENOMEM, "there is no memory for SQLite");
    sqlite_write_query(query, run->query);
    if (query->status)
        return fail(query, SQLITE_ERROR);
    int code = sqlite3_prepare_v2(
        query->db, (const char *)query->text.data, (int)query->text.len, &query->statement, NULL);
    return code == SQLITE_OK ? 0 : fail(query, code);
}

int sqlite_query_next(struct sql_run *run)
{
    struct sqlite_query *query = run->sqlite;
    const struct sql_query *of = run->query;
    int code;
    while ((code = sqlite3_step(query->statement)) == SQLITE_ROW) {
        for (size_t i = 0; i < of->column_count; i++)
            query->values[i] =
                sqlite_get(sqlite3_column_value(query->statement, (int)i), of->columns[i].type);
        if (!run->row(run->context, query->values))
            return 1;
    }
    return code == SQLITE_DONE ? 0 : fail(query, code);
}

void sqlite_query_close(struct sql_run *run)
{
    struct sqlite_query *query = run->sqlite;
    if (!query)
        return;
    (void)sqlite3_finalize(query->statement);
    (void)sqlite3_close(query->db);
    sqlite_groups_done(query);
    sql_frame_done(&query->frame);
    out_done(&query->text);
    out_done(&query->entry);
    mem_free(query->values);
    mem_free(query);
    run->sqlite = NULL;
}
