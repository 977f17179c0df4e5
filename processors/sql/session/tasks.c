/* tasks.c - see tasks.h. */
#include "processors/sql/session/tasks.h"

#include "processors/sql/language/dialect.h"
#include "processors/sql/live/module.h"
#include "processors/sql/session/replace.h"
#include "protocol/base/mem.h"

struct choice {
    const struct sql_source *source;
    int32_t kept; /* the tasks of the query that is replaced; 0: choose them */
    struct sql_tasks tasks;
    bool windows;
};

static int32_t count_partitions(void *context, struct bytes topic)
{
    const struct sql_source *source = ((const struct choice *)context)->source;
    struct sql_offsets *offsets = NULL;
    size_t count = 0;
    if (source->open(source->context, topic, &offsets, &count))
        return 0;
    mem_free(offsets);
    return (int32_t)count;
}

static void choose(void *context, const struct sql_declared *declared)
{
    struct choice *choice = context;
    const struct sql_site site = { choice, count_partitions };
    choice->windows = declared->query->plan.window != NULL;
    choice->tasks = choice->kept ? sql_tasks_of(declared->query, choice->kept)
                                 : sql_tasks_choose(declared->query, &site);
}

static int32_t kept_tasks(
    const struct sql_catalog *catalog, const struct sql_statement *statement, const char *text)
{
    struct sql_entry old;
    int32_t tasks = 0, asked = sql_tasks_property(statement);
    if (!sql_find_replaced(catalog, statement, bytes_text(text), &old))
        return 0;
    if (old.statement && *old.query && (!asked || asked == sql_tasks_property(old.statement))) {
        struct bytes query = bytes_text(old.query);
        tasks = sql_tasks_hint_take(&query);
        tasks = tasks ? tasks : 1;
    }
    sql_entry_done(&old);
    return tasks;
}

static int copy_script(struct bytes script, struct out *ret, struct sql_error *error)
{
    out_bytes(ret, script.data, script.len);
    return 0;
}

struct sql_tasks sql_plan_tasks(const struct sql_catalog *catalog, const struct sql_source *source,
    const struct sql_statement *statement, char **text)
{
    struct choice choice = { source, kept_tasks(catalog, statement, *text),
        { 1, 0, "its output can't be declared" }, false };
    struct out script = { 0 }, hinted = { 0 };
    struct sql_error ignored = { 0 };
    bool valid =
        sql_catalog_check(catalog, statement, bytes_text(*text), copy_script, &script, &ignored) &&
        sql_module_each(bytes_of(script.data, script.len), choose, &choice, &ignored) == 0;
    /* The versions of a window's row have one timestamp, so they must stay in one partition. */
    bool keeps_partitions =
        choice.windows && statement->kind == STATEMENT_CREATE_AS && statement->table;
    if (valid &&
        (keeps_partitions || choice.tasks.reading > 1 || sql_tasks_property(statement) > 1) &&
        !sql_is_dialect_7(bytes_text(*text))) {
        if (keeps_partitions)
            sql_partitions_hint_write(&hinted, choice.tasks.reading, 0);
        else
            sql_tasks_hint_write(&hinted, choice.tasks.reading);
        out_text(&hinted, *text);
        mem_free(*text);
        *text = mem_strndup((const char *)hinted.data, hinted.len);
    }
    out_done(&hinted);
    out_done(&script);
    return choice.tasks;
}
