/* tasks.c - see tasks.h. */
#include "processors/sql/live/parallel/tasks.h"

#include "processors/sql/language/parse.h"

/* ---- what a query allows --------------------------------------------------------------------- */

static bool looks_up(const struct live_query *query)
{
    bool found = false;
    for (size_t i = 1; i < query->part_count; i++)
        found |= query->parts[i].from->relation != NULL;
    return found;
}

static const char *reason_of_rows(const struct live_query *query)
{
    const struct sql_relation *output = query->output;
    bool inserts = query->plan.statement->kind == STATEMENT_INSERT;
    if (query->plan.key_count ||
        (inserts && output && (output->key_count || output->kind == RELATION_TABLE)))
        return "its records get new keys, and several tasks would mix their order";
    return NULL;
}

/* Return why several tasks would change the result of a query, or NULL. */
static const char *reason_for_one(const struct live_query *query)
{
    const struct live_plan *plan = &query->plan;
    if (plan->statement->dialect_7)
        return "a query of dialect 7 keeps its plan";
    if (query->stages)
        return "its steps need the records of all partitions in the order of their time";
    if (plan->retracts)
        return "the changes of a table's row can be in any partition";
    if (query->stream_part)
        return "which records of two streams meet depends on the order of all their records";
    if (plan->sink == SINK_ROWS)
        return reason_of_rows(query);
    if (plan->emit == EMIT_EVERY)
        return "each result of EMIT EVERY has the records of all partitions up to its time";
    if (plan->window && plan->window->window.kind == WINDOW_SESSION)
        return "whether a record is late for its session depends on the order of all records";
    return NULL;
}

/* Return why one task must have all groups of a query, or NULL. */
static const char *reason_for_all_groups(const struct live_plan *plan)
{
    bool has_key = !plan->top.limit && plan->key_group_count;
    for (size_t i = 0; i < plan->top.partition_count; i++)
        has_key |= !live_is_window_column(plan, plan->top.partition[i]);
    if (!has_key)
        return plan->top.limit ? "ROW_NUMBER needs all rows" : "all rows are in the same group";
    if (plan->emit == EMIT_FINAL)
        return "closed windows are written in the order of their time";
    return NULL;
}

struct sql_tasks sql_tasks_of(const struct live_query *query, int32_t most)
{
    const char *reason = reason_for_one(query);
    if (reason || most <= 1)
        return (struct sql_tasks){ 1, 0, reason ? reason : "it was created with one" };
    struct sql_tasks tasks = { .reading = most < SQL_TASKS_MAX ? most : SQL_TASKS_MAX,
        .copies_tables = looks_up(query) };
    if (query->plan.sink == SINK_ROWS)
        return tasks;
    tasks.reason = reason_for_all_groups(&query->plan);
    tasks.grouping = tasks.reason ? 1 : most < SQL_GROUP_TASKS_MAX ? most : SQL_GROUP_TASKS_MAX;
    return tasks;
}

/* ---- what the topics allow ------------------------------------------------------------------- */

static int32_t number_property(const struct sql_statement *statement, const char *key)
{
    struct bytes text = sql_property(statement, key);
    struct sql_value number;
    if (!text.data || !sql_text_read(text, sql_type_of(SQL_BIGINT), &number) || number.i < 0)
        return 0;
    return number.i < INT32_MAX ? (int32_t)number.i : INT32_MAX;
}

int32_t sql_tasks_property(const struct sql_statement *statement)
{
    return number_property(statement, "tasks");
}

/* Return the number of partitions that the result has, or is asked to have; 0: any. */
static int32_t result_partitions(const struct live_query *query, const struct sql_site *site)
{
    const struct sql_statement *statement = query->plan.statement;
    struct bytes topic = query->output ? query->output->topic : sql_property(statement, "topic");
    int32_t count = site->partitions(site->context, topic.data ? topic : statement->name);
    return count ? count : number_property(statement, "partitions");
}

static struct sql_tasks one_task(const char *reason)
{
    return (struct sql_tasks){ 1, 0, reason };
}

struct sql_tasks sql_tasks_choose(const struct live_query *query, const struct sql_site *site)
{
    int32_t asked = sql_tasks_property(query->plan.statement);
    if (reason_for_one(query))
        return one_task(reason_for_one(query));
    if (asked == 1)
        return one_task("the property tasks is 1");
    int32_t most = site->partitions(site->context, query->parts[0].from->relation->topic);
    if (most <= 1)
        return one_task("its input has one partition");
    if (!asked && looks_up(query))
        return one_task("each task would keep a copy of the whole table; the property tasks allows "
                        "that");
    struct sql_tasks tasks = sql_tasks_of(query, asked && asked < most ? asked : most);
    int32_t partitions = tasks.grouping ? 0 : result_partitions(query, site);
    if (!partitions)
        return tasks;
    if (!asked)
        return one_task("the partitions of its result are given, so the key of each record chooses "
                        "one; with the property tasks, records keep the partition of the input");
    while (partitions % tasks.reading)
        tasks.reading--;
    return tasks.reading > 1 ? tasks
                             : one_task("no number of tasks divides the partitions of its result");
}
