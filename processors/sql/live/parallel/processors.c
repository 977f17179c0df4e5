/* processors.c - see processors.h. */
#include "processors/sql/live/parallel/processors.h"

#include <stdio.h>

#include "processors/plugin/module.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/live/parallel/exchange.h"
#include "processors/sql/live/parallel/tasks.h"

static void set_tasks(mr_processor *processor, int32_t tasks)
{
    processor->flags &= ~(uint32_t)MR_P_ONE_TASK;
    processor->flags |= MODULE_TASKS(tasks) | (tasks == 1 ? MR_P_ONE_TASK : 0);
}

static void set_output(struct arena *arena, mr_processor *processor, mr_out_decl output)
{
    const mr_out_decl **outputs = sql_new(arena, 2 * sizeof(*outputs));
    outputs[0] = memcpy(sql_new(arena, sizeof(output)), &output, sizeof(output));
    processor->outputs = outputs;
}

static const char *topic_of(struct sql_script *script, size_t index)
{
    size_t size = sizeof(SQL_GROUPS_TOPIC "-18446744073709551615");
    if (script->query_count == 1)
        return SQL_GROUPS_TOPIC;
    char *name = sql_new(&script->arena, size);
    (void)snprintf(name, size, SQL_GROUPS_TOPIC "-%zu", index + 1);
    return name;
}

/* Declare the processor that reads the inputs of a query. It has the query's window, so that the
 * settings change it for both. */
static mr_processor *make_reader(struct arena *arena, const mr_processor *processor)
{
    struct live_query *query = sql_new(arena, sizeof(*query));
    mr_processor *reader = sql_new(arena, sizeof(*reader));
    size_t size = strlen(processor->name) + sizeof(MODULE_READER_SUFFIX);
    char *name = sql_new(arena, size);
    (void)snprintf(name, size, "%s" MODULE_READER_SUFFIX, processor->name);
    *query = *(const struct live_query *)processor->data;
    query->sends = true;
    query->group_store = query->value_store = query->list_store = NO_STORE;
    /* The stores of tables come first, and then the state, which has the aliases of their keys. */
    size_t count = query->state_store ? (size_t)query->state_store + 1 : 0;
    const mr_store_decl **stores = sql_new(arena, (count + 1) * sizeof(*stores));
    memcpy(stores, processor->stores, count * sizeof(*stores));
    query->state_store = count ? query->state_store : NO_STORE;
    *reader = *processor;
    reader->flags |= MODULE_READER;
    reader->name = name;
    reader->stores = stores;
    reader->window = NULL;
    reader->timer = NULL;
    reader->migrate = NULL;
    reader->data = query;
    return reader;
}

/* Let a processor read the internal topic in place of its inputs. */
static void read_groups(struct arena *arena, mr_processor *processor, const char *topic)
{
    const mr_in_decl **inputs = sql_new(arena, 2 * sizeof(*inputs));
    mr_in_decl *input = sql_new(arena, sizeof(*input));
    *input = (mr_in_decl){ .size = sizeof(*input), .topic = topic };
    inputs[0] = input;
    processor->inputs = inputs;
    struct live_query *query = processor->data;
    int tables = query->state_store; /* their stores are the reader's */
    int *const kept[] = { &query->state_store, &query->group_store, &query->value_store,
        &query->list_store };
    for (size_t i = 0; i < ARRAY_COUNT(kept); i++)
        *kept[i] -= *kept[i] == NO_STORE ? 0 : tables;
    processor->stores += tables;
    processor->batch = live_receive;
}

const mr_processor *live_divide(struct sql_script *script, size_t index, mr_processor *processor)
{
    struct arena *arena = &script->arena;
    struct live_query *query = processor->data;
    struct sql_tasks tasks = sql_tasks_of(query, sql_script_tasks(script, index));
    query->tasks = tasks.reading;
    query->partitions = sql_script_partitions(script, index);
    if (query->partitions > 0) {
        mr_out_decl output = *processor->outputs[0];
        output.partitions = query->partitions;
        set_output(arena, processor, output);
    }
    if (tasks.reading > 1 && !tasks.grouping) {
        mr_out_decl output = *processor->outputs[0];
        output.partitions = output.partitions ? output.partitions : tasks.reading;
        set_output(arena, processor, output);
        processor->flags |= MODULE_KEEPS_PARTITION;
    }
    if (!tasks.grouping) {
        set_tasks(processor, tasks.reading);
        return NULL;
    }
    const mr_out_decl between = { .size = sizeof(between),
        .flags = MR_TOPIC_INTERNAL,
        .topic = topic_of(script, index),
        .partitions = tasks.grouping };
    mr_processor *reader = make_reader(arena, processor);
    set_output(arena, reader, between);
    set_tasks(reader, tasks.reading);
    read_groups(arena, processor, between.topic);
    set_tasks(processor, tasks.grouping);
    return reader;
}
