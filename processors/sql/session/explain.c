/* explain.c - see explain.h. */
#include "processors/sql/session/explain.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/sql/adhoc/operators/plan.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/live/query.h"
#include "processors/sql/live/stages/stages.h"
#include "processors/sql/session/replace.h"
#include "processors/sql/session/tasks.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"

const char sql_explain_columns[] = "[{\"name\":\"step\",\"type\":\"VARCHAR\"}]";

void sql_explain_step(struct out *rows, const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    out_text(rows, rows->data[rows->len - 1] == '[' ? "[" : ",[");
    json_write_string(rows, bytes_text(text));
    out_text(rows, "]");
}

static void add_names(struct out *out, const struct sql_column *columns, size_t count)
{
    for (size_t i = 0; i < count; i++)
        out_printf(out, "%s%.*s", i ? ", " : "", (int)columns[i].name.len,
            (const char *)columns[i].name.data);
}

/* ---- a SELECT that ends ---------------------------------------------------------------------- */

static void explain_range(struct out *text, const struct sql_needed *needed)
{
    if (needed->partition >= 0)
        out_printf(text, ", partition %" PRId64, needed->partition);
    if (needed->from_offset > 0)
        out_printf(text, ", from offset %" PRId64, needed->from_offset);
    if (needed->to_offset < INT64_MAX)
        out_printf(text, ", to offset %" PRId64, needed->to_offset - 1);
    if (needed->from_ms > INT64_MIN) {
        out_text(text, ", from ");
        sql_time_write(text, needed->from_ms);
    }
}

static void explain_read(void *rows, const struct sql_from *from, const struct sql_needed *needed)
{
    struct out text = { 0 };
    const struct sql_relation *relation = from->relation;
    if (relation->kind == RELATION_LIST) {
        out_printf(&text, "read the list system.%.*s", (int)relation->name.len,
            (const char *)relation->name.data);
    } else {
        out_printf(&text, "read %s of the %s %.*s",
            relation->kind == RELATION_TABLE && !from->as_of ? "the newest record of each key"
                                                             : "the records",
            relation->kind == RELATION_FILE ? "file" : "topic", (int)relation->topic.len,
            (const char *)relation->topic.data);
        explain_range(&text, needed);
    }
    sql_explain_step(rows, "%.*s", (int)text.len, (const char *)text.data);
    out_done(&text);
}

static void explain_other(void *rows, const char *text)
{
    sql_explain_step(rows, "%s", text);
}

static void explain_operators(struct out *rows, const struct sql_query *query)
{
    struct sql_run run = { .query = query, .memory_max = SQL_MEMORY_DEFAULT };
    struct executor executor;
    executor_init(&executor, &run);
    (void)plan_statement(&executor, &(struct plan_steps){ explain_read, explain_other, rows });
    if (executor.status)
        sql_explain_step(rows, "refuse the query: %s", run.error);
    else
        sql_explain_step(rows, "compute the result on one thread");
    executor_done(&executor);
}

void sql_explain_select(struct out *rows, const struct sql_query *query)
{
    struct sql_needed needed = SQL_NEEDED_ALL;
    if (!sql_scan_fits(query)) {
        explain_operators(rows, query);
        return;
    }
    if (query->where)
        sql_needed_by(&needed, query->from, query->where);
    explain_read(rows, query->from, &needed);
    if (query->where)
        sql_explain_step(rows, "keep the rows for which WHERE is true");
    if (query->grouped)
        sql_explain_step(
            rows, "add each row to its group; there are %zu aggregates", query->aggregate_count);
    if (query->order_count)
        sql_explain_step(
            rows, "put the rows in order%s", query->limit ? ", and keep the first" : "");
    sql_explain_step(rows, "all of this on a thread for each processor of the machine");
}

/* ---- a continuous query ---------------------------------------------------------------------- */

static void explain_part(struct out *rows, const struct live_query *query, size_t index)
{
    const struct sql_from *from = query->parts[index].from;
    const struct sql_relation *relation = from->relation;
    if (!relation) {
        sql_explain_step(rows, "continue with each element of UNNEST");
        return;
    }
    const char *name = (const char *)relation->topic.data;
    int len = (int)relation->topic.len;
    if (index == 0)
        sql_explain_step(rows, "take each %s of the topic %.*s",
            relation->kind == RELATION_TABLE ? "change" : "record", len, name);
    else if (relation->kind == RELATION_TABLE)
        sql_explain_step(rows, "find its row in a copy of the table %.*s", len, name);
    else
        sql_explain_step(rows,
            "combine it with the records of %.*s that are up to %" PRId64 " ms older and %" PRId64
            " ms newer; both are stored that long",
            len, name, query->before_ms, query->after_ms);
}

static void explain_window(struct out *rows, const struct live_plan *plan)
{
    static const char *const kinds[] = { [WINDOW_NONE] = "",
        [WINDOW_TUMBLE] = "one window",
        [WINDOW_HOP] = "overlapping windows",
        [WINDOW_SESSION] = "a session" };
    const struct sql_window *window = plan->window ? &plan->window->window : NULL;
    if (plan->sink == SINK_GROUPS)
        sql_explain_step(rows, "add it to its group, which is stored with %zu aggregates",
            plan->query->aggregate_count);
    if (plan->sink == SINK_TOP || plan->top.limit)
        sql_explain_step(rows, "keep the first %zu rows of each list", plan->top.limit);
    if (window && window->kind)
        sql_explain_step(rows,
            "each group belongs to %s of %" PRId64 " ms; late records count for %" PRId64
            " ms more",
            kinds[window->kind], window->size_ms, plan->grace_ms);
}

/* Append the steps of the last query of a script. */
static int explain_script(struct bytes text, struct out *rows, struct sql_error *error)
{
    struct sql_script script;
    struct live_query *query = NULL;
    if (sql_script_read(&script, text, error) == 0 && script.query_count) {
        const struct sql_statement *last = script.queries[script.query_count - 1];
        query = live_query_make(&script.arena, last, NULL, error);
    }
    if (query) {
        const struct live_plan *plan = &query->plan;
        struct out keys = { 0 };
        for (size_t i = 0; i < query->part_count; i++)
            explain_part(rows, query, i);
        for (size_t i = 0; query->stages && i < query->stages->count; i++)
            sql_explain_step(rows, "%zu. %s", i + 1, stages_explain(query->stages, i));
        if (!query->stages && plan->query->where)
            sql_explain_step(rows, "continue if WHERE is true");
        if (!query->stages)
            explain_window(rows, plan);
        add_names(&keys, plan->key_columns, plan->key_count);
        sql_explain_step(rows, "write the result %s%s%.*s",
            plan->sink == SINK_ROWS || query->stages ? "with each commit"
            : plan->emit == EMIT_FINAL               ? "when its window is complete"
            : plan->emit == EMIT_EVERY ? "in the interval of EMIT EVERY, if it has changed"
                                       : "with each commit, if it has changed",
            keys.len ? "; the key of its record has: " : "", (int)keys.len,
            keys.len ? (const char *)keys.data : "");
        out_done(&keys);
    }
    sql_script_done(&script);
    return query ? 0 : -EINVAL;
}

void sql_explain_query(struct out *rows, const struct sql_catalog *catalog,
    const struct sql_statement *statement, struct bytes text, struct sql_error *error)
{
    struct out whole = { 0 };
    if (statement->kind == STATEMENT_SELECT) /* its result can be a stream or a table */
        out_text(&whole, "INSERT INTO \"the result\" ");
    out_bytes(&whole, text.data, text.len);
    (void)sql_catalog_check(
        catalog, statement, bytes_of(whole.data, whole.len), explain_script, rows, error);
    out_done(&whole);
}

/* ---- its tasks ------------------------------------------------------------------------------- */

static void explain_plan(struct out *rows, struct sql_tasks tasks, const char *processor)
{
    if (tasks.reading == 1) {
        sql_explain_step(rows, "all of this in one task: %s", tasks.reason);
        return;
    }
    if (tasks.copies_tables)
        sql_explain_step(rows, "each task that reads the stream keeps a copy of the tables");
    if (!tasks.grouping) {
        sql_explain_step(rows,
            "all of this in %d tasks; each record of the result keeps the partition of its input",
            tasks.reading);
        return;
    }
    sql_explain_step(rows,
        "%d tasks read the input, compute its rows, and combine those of a group before each "
        "commit",
        tasks.reading);
    sql_explain_step(rows,
        "the internal topic %s-" SQL_GROUPS_TOPIC "-repartition brings each group to its task",
        processor);
    if (tasks.grouping > 1)
        sql_explain_step(rows, "%d tasks store the groups and write the result", tasks.grouping);
    else
        sql_explain_step(
            rows, "one task stores the groups and writes the result: %s", tasks.reason);
}

/* Append whether the new query can replace the running query of this name and keep its state. */
static void explain_change(
    struct out *rows, const struct sql_catalog *catalog, struct bytes name, const char *query)
{
    struct out refusal = { 0 };
    struct sql_error ignored = { 0 };
    int r = sql_replace_check(catalog, name, query, &refusal, &ignored);
    if (r == 0)
        sql_explain_step(
            rows, "CREATE OR REPLACE continues with the state of the query that runs now");
    else if (r != -ENOENT)
        sql_explain_step(
            rows, "%.*s", (int)refusal.len, refusal.len ? (const char *)refusal.data : "");
    out_done(&refusal);
}

static void explain_stored(struct out *rows, const struct sql_catalog *catalog,
    const struct sql_source *source, struct sql_statement statement, struct bytes text)
{
    bool creates = statement.kind == STATEMENT_CREATE_AS;
    struct sql_entry old = { 0 };
    statement.replace = creates; /* describe the query that runs, if there is one */
    char *query = creates ? sql_replace_text(catalog, &statement, text)
                          : mem_strndup((const char *)text.data, text.len);
    bool runs = sql_find_replaced(catalog, &statement, text, &old) && *old.processor;
    char *processor = runs ? mem_strdup(old.processor) : sql_processor_name(&statement, text);
    explain_plan(rows, sql_plan_tasks(catalog, source, &statement, &query), processor);
    if (creates)
        explain_change(rows, catalog, statement.name, query);
    sql_entry_done(&old);
    mem_free(processor);
    mem_free(query);
}

void sql_explain_tasks(struct out *rows, const struct sql_catalog *catalog,
    const struct sql_source *source, const struct sql_statement *statement, struct bytes text)
{
    rows->len--;
    if (statement->kind == STATEMENT_SELECT)
        explain_plan(rows, (struct sql_tasks){ 1, 0, "its rows go to one client, in order" }, NULL);
    else
        explain_stored(rows, catalog, source, *statement, text);
    out_text(rows, "]");
}
