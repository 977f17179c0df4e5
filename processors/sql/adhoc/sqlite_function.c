/* sqlite_function.c - registers our functions and aggregates with SQLite. See sqlite.h. */
#include <math.h>
#include <stdio.h>

#include "processors/sql/adhoc/groups.h"
#include "processors/sql/adhoc/sqlite.h"
#include "protocol/base/mem.h"

struct sql_value sqlite_get(sqlite3_value *from, struct sql_type type)
{
    switch (sqlite3_value_type(from)) {
    case SQLITE_INTEGER:
        return type.kind == SQL_DOUBLE ? value_double(sqlite3_value_double(from))
                                       : value_int(sqlite3_value_int64(from));
    case SQLITE_FLOAT: return value_double(sqlite3_value_double(from));
    case SQLITE_NULL: return value_null();
    case SQLITE_TEXT:
        if (type.kind == SQL_DOUBLE)
            return value_double(NAN);
        FALLTHROUGH;
    default: {
        const void *data = sqlite3_value_blob(from);
        return value_text(data, (size_t)sqlite3_value_bytes(from));
    }
    }
}

void sqlite_return(sqlite3_context *to, struct sql_value value, struct sql_type type)
{
    if (value.tag == VALUE_NULL)
        sqlite3_result_null(to);
    else if (value.tag == VALUE_INT)
        sqlite3_result_int64(to, value.i);
    else if (value.tag == VALUE_DOUBLE && isnan(value.d)) /* SQLite would make it NULL */
        sqlite3_result_text(to, "NaN", -1, SQLITE_STATIC);
    else if (value.tag == VALUE_DOUBLE)
        sqlite3_result_double(to, value.d);
    else if (type.kind == SQL_BYTES)
        sqlite3_result_blob64(to, value.p, value.n, SQLITE_TRANSIENT);
    else
        sqlite3_result_text64(to, value.p, value.n, SQLITE_TRANSIENT, SQLITE_UTF8);
}

/* Return a frame whose parameters are the arguments of a call. */
static struct sql_frame *begin_call(const struct sqlite_site *site, sqlite3_value **args)
{
    struct sql_frame *frame = &site->query->frame;
    sql_scratch_reset(&frame->scratch);
    frame->failed = false;
    frame->now_ms = site->query->run->now_ms;
    frame->parameters = site->parameters;
    for (size_t i = 0; args && i < site->leaf_count; i++)
        site->parameters[i] = sqlite_get(args[i], site->leaves[i]->type);
    return frame;
}

/* Return NULL from a condition or a part of it, so that the row is skipped. */
static void skip_row(sqlite3_context *context, struct sqlite_query *query, const char *reason)
{
    sql_run_misfit(query->run, reason);
    sqlite3_result_null(context);
}

static void call_function(sqlite3_context *context, int count, sqlite3_value **args)
{
    const struct sqlite_site *site = sqlite3_user_data(context);
    struct sqlite_query *query = site->query;
    struct sql_frame *frame = begin_call(site, args);
    if (site->kind == SITE_CHECK && *query->group_error) {
        skip_row(context, query, query->group_error);
        *query->group_error = '\0';
        return;
    }
    struct sql_value value = sql_run(site->expr, frame);
    if (!frame->failed && site->kind == SITE_CHECK)
        sqlite3_result_int(context, 1);
    else if (!frame->failed)
        sqlite_return(context, value, site->expr->type);
    else if (site->kind == SITE_VALUE)
        sqlite3_result_error(context, frame->error, -1);
    else
        skip_row(context, query, frame->error);
}

/* ---- aggregates ------------------------------------------------------------------------------ */

struct state {
    struct sql_cell cell;
    struct sql_list list;
};

/* Add an entry to an aggregate's list. The list stays in memory: SQLite can't spill it. */
static void add_entry(sqlite3_context *context, const struct sqlite_site *site,
    struct sql_list *list, struct bytes entry)
{
    struct sql_run *run = site->query->run;
    size_t before = list->entries.capacity;
    sql_list_add(&site->aggregate, list, entry);
    size_t added = list->entries.capacity - before; /* it wraps around if the list became smaller */
    if (sql_run_takes_memory(run, added))
        return;
    struct bytes name = site->of->names[0];
    char what[32];
    (void)snprintf(what, sizeof(what), "%.*s", (int)name.len, (const char *)name.data);
    site->query->status = sql_run_lacks_memory(run, what, run->memory_max);
    sqlite3_result_error_nomem(context);
}

static void step(sqlite3_context *context, int count, sqlite3_value **args)
{
    const struct sqlite_site *site = sqlite3_user_data(context);
    const struct sql_aggregate *aggregate = &site->aggregate;
    struct out *entry = &site->query->entry;
    struct state **state = sqlite3_aggregate_context(context, sizeof(*state));
    struct sql_value record[3] = { value_int(0), value_int(0), value_int(0) };
    if (!state) {
        sqlite3_result_error_nomem(context);
        return;
    }
    if (!*state)
        *state = mem_zalloc(1, sizeof(**state));
    struct sql_frame *frame = begin_call(site, args);
    for (int i = 0; i < 3 && (size_t)count > site->leaf_count; i++)
        record[i] = sqlite_get(args[count - 3 + i], sql_type_of(SQL_BIGINT));
    struct sql_value value = sql_aggregate_argument(aggregate, frame);
    entry->len = 0;
    if (value_is_null(value))
        return;
    if (aggregate->list == LIST_NONE)
        sql_cell_add(aggregate, &(*state)->cell, value);
    else if (sql_value_entry(aggregate, value, record, entry))
        add_entry(context, site, &(*state)->list, bytes_of(entry->data, entry->len));
}

static void finish(sqlite3_context *context)
{
    const struct sqlite_site *site = sqlite3_user_data(context);
    struct sqlite_query *query = site->query;
    struct state empty = { 0 }, **kept = sqlite3_aggregate_context(context, 0);
    struct state *state = kept && *kept ? *kept : &empty;
    struct sql_frame *frame = begin_call(site, NULL);
    atomic_fetch_sub(&query->run->memory, state->list.entries.capacity);
    struct sql_entries entries = sql_list_entries(&site->aggregate, &state->list);
    struct sql_value value = sql_aggregate_value(&site->aggregate, &state->cell, entries, frame);
    if (frame->failed) /* HAVING skips the group */
        (void)snprintf(query->group_error, sizeof(query->group_error), "%s", frame->error);
    sqlite_return(context, frame->failed ? value_null() : value, site->expr->type);
    out_done(&state->list.entries);
    if (state != &empty)
        mem_free(state);
}

void sqlite_create_function(struct sqlite_site *site)
{
    bool aggregates = site->kind == SITE_AGGREGATE;
    /* SQLite can call a deterministic function once for several rows, but every skipped row must be
     * counted. */
    int flags = SQLITE_UTF8 | SQLITE_DIRECTONLY;
    flags |= site->kind == SITE_CONDITION || site->kind == SITE_CHECK ? 0 : SQLITE_DETERMINISTIC;
    /* An error can be ignored: SQLite then refuses the query that calls the function. */
    (void)sqlite3_create_function_v2(site->query->db, site->name, -1, flags, site,
        aggregates ? NULL : call_function, aggregates ? step : NULL, aggregates ? finish : NULL,
        NULL);
}
