/* module.c - see module.h. */
#include "processors/sql/live/module.h"

#include <errno.h>
#include <stdio.h>

#include "processors/plugin/input_flags.h"
#include "processors/plugin/module.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/live/layout.h"
#include "processors/sql/live/parallel/processors.h"
#include "processors/sql/live/properties.h"
#include "processors/sql/live/query.h"
#include "processors/sql/live/rebuild.h"
#include "processors/sql/live/shape.h"
#include "processors/sql/live/stages/stages.h"
#include "processors/sql/live/tables.h"
#include "protocol/base/mem.h"

enum {
    QUERIES_MAX = 64,
    STORES_MAX = 16, /* limit of stores per processor */
};

struct sql_module {
    struct sql_script script;
    mr_module module;
    const mr_processor *processors[2 * QUERIES_MAX + 1];
    size_t processor_count;
};

/* The declaration of one processor, while it is made. */
struct maker {
    struct arena *arena;
    struct sql_error *error;
    struct live_query *query;
    mr_processor *processor;
    mr_in_decl **inputs;
    size_t input_count;
    mr_store_decl **stores;
    size_t store_count;
};

static const char *text_of(struct arena *arena, struct bytes text)
{
    char *copy = sql_new(arena, text.len + 1);
    memcpy(copy, text.data, text.len);
    return copy;
}

/* ---- declarations ---------------------------------------------------------------------------- */

static int add_store(struct maker *maker, uint16_t kind, const char *name, int64_t ttl_ms)
{
    mr_store_decl *store = sql_new(maker->arena, sizeof(*store));
    *store = (mr_store_decl){ .size = sizeof(*store),
        .kind = kind,
        /* see live_migrate; the shape describes the rest of the state */
        .version = kind == MR_STORE_WINDOW ? 2 : 1,
        .ttl_ms = ttl_ms,
        .name = name,
        .data = maker->query };
    if (kind == MR_STORE_WINDOW) /* its accumulators are merged */
        store->merge = maker->query->plan.sink == SINK_TOP ? live_top_merge : live_merge;
    CHECK(maker->store_count < STORES_MAX);
    maker->stores[maker->store_count] = store;
    return (int)maker->store_count++;
}

/* Make the next input, with the store of a table. */
static mr_in_decl *new_input(struct maker *maker, const struct sql_relation *relation)
{
    mr_in_decl *input = sql_new(maker->arena, sizeof(*input));
    char name[32]; /* the topic's name could collide with that of a store */
    *input =
        (mr_in_decl){ .size = sizeof(*input), .topic = text_of(maker->arena, relation->topic) };
    if (relation->kind != RELATION_TABLE)
        return input;
    (void)snprintf(name, sizeof(name), "table-%zu", maker->input_count);
    input->role = MR_IN_TABLE;
    input->store =
        (uint16_t)add_store(maker, MR_STORE_KV, text_of(maker->arena, bytes_text(name)), 0);
    if (maker->input_count < LIVE_INPUTS_MAX)
        maker->query->tables[maker->input_count] =
            (struct live_table){ relation, input->store, live_has_aliases(maker->query, relation) };
    return input;
}

/* Declare the input of a relation, and the store of a stream that is joined. */
static bool add_input(struct maker *maker, size_t index)
{
    struct live_query *query = maker->query;
    struct live_part *part = &query->parts[index];
    const struct sql_from *from = part->from;
    const struct sql_relation *relation = from->relation;
    mr_in_decl *input = new_input(maker, relation);
    size_t same = 0;
    while (same < maker->input_count && strcmp(maker->inputs[same]->topic, input->topic) != 0)
        same++;
    bool joined = query->stream_part && (index == 0 || index == query->stream_part);
    if (maker->input_count == LIVE_INPUTS_MAX) {
        sql_fail(maker->error, from->place.at, from->place.end,
            "a continuous query can read at most %d streams and tables", LIVE_INPUTS_MAX);
        return false;
    }
    input->flags = (part->event_time ? MR_IN_EVENT_TIME : 0) |
                   (live_reads_headers(from) ? MR_IN_HEADERS : 0) |
                   (query->plan.retracts ? MR_IN_CHANGES : 0);
    if (relation->kind == RELATION_TABLE) {
        if (!query->plan.retracts) /* load the table before the first record is joined */
            input->flags |= MR_IN_FIRST;
    } else if (joined) {
        part->store = add_store(maker, MR_STORE_KV, index ? "second" : "first",
            query->before_ms + query->after_ms + query->join_grace_ms + 2);
        maker->stores[part->store]->flags = MODULE_STORE_GROUPED;
    }
    part->input = (int)same;
    if (same < maker->input_count) { /* a self-join: each record belongs to both streams */
        maker->inputs[same]->flags |= input->flags;
        query->parts[0].event_time |= part->event_time; /* the first part sets the time for both */
        return true;
    }
    maker->inputs[maker->input_count++] = input;
    return true;
}

static const mr_win_decl *make_window(struct maker *maker)
{
    static const uint16_t emits[] = {
        [EMIT_CHANGES] = MR_EMIT_CHANGES, [EMIT_FINAL] = MR_EMIT_FINAL, [EMIT_EVERY] = MR_EMIT_EVERY
    };
    static const uint16_t kinds[] = { [WINDOW_NONE] = MR_WIN_ALL,
        [WINDOW_TUMBLE] = MR_WIN_TUMBLE,
        [WINDOW_HOP] = MR_WIN_HOP,
        [WINDOW_SESSION] = MR_WIN_SESSION };
    const struct live_plan *plan = &maker->query->plan;
    const struct sql_window *window = plan->window ? &plan->window->window : NULL;
    mr_win_decl *decl = sql_new(maker->arena, sizeof(*decl));
    *decl = (mr_win_decl){ .size = sizeof(*decl),
        .kind = kinds[window ? window->kind : WINDOW_NONE],
        .emit = emits[plan->emit],
        .size_ms = window ? window->size_ms : 0,
        .grace_ms = plan->grace_ms,
        .every_ms = plan->emit == EMIT_EVERY ? plan->statement->query->every_ms : 0,
        .top = plan->top.by_engine ? (int64_t)plan->top.limit : 0,
        .name = "window" };
    if (decl->kind == MR_WIN_HOP)
        decl->step_ms = window->step_ms;
    return decl;
}

static void add_stores(struct maker *maker)
{
    struct live_query *query = maker->query;
    const struct live_plan *plan = &query->plan;
    query->keeps_shown =
        plan->emit != EMIT_FINAL && (plan->sink == SINK_TOP || plan->query->having ||
                                        plan->window || plan->retracts || plan->top.limit);
    if (plan->sink == SINK_ROWS || (plan->sink == SINK_TOP && plan->retracts))
        return;
    const mr_win_decl **windows = sql_new(maker->arena, 2 * sizeof(*windows));
    windows[0] = make_window(maker);
    maker->processor->windows = windows;
    maker->processor->window = live_window;
    if (plan->keeps_values && plan->window) /* before the groups: the engine reports it first */
        query->value_store = add_store(maker, MR_STORE_WINDOW_MAX, "values", 0);
    if (plan->keeps_lists && plan->window)
        query->list_store = add_store(maker, MR_STORE_WINDOW_COUNT, "lists", 0);
    bool counts = plan->sink == SINK_GROUPS && plan->counts_rows;
    if (plan->sink == SINK_GROUPS && !counts)
        maker->processor->migrate = live_migrate;
    query->group_store =
        add_store(maker, counts ? MR_STORE_WINDOW_COUNT : MR_STORE_WINDOW, "groups", 0);
}

static void add_output(struct maker *maker)
{
    const struct sql_statement *statement = maker->query->plan.statement;
    const struct sql_relation *relation = maker->query->output;
    const struct sql_query *query = statement->query;
    const mr_out_decl **outputs = sql_new(maker->arena, 2 * sizeof(*outputs));
    mr_out_decl *output = sql_new(maker->arena, sizeof(*output));
    struct bytes topic = relation ? relation->topic : sql_property(statement, "topic");
    struct bytes partitions = sql_property(statement, "partitions");
    struct sql_value count = value_int(0);
    if (partitions.data)
        (void)sql_text_read(partitions, sql_type_of(SQL_BIGINT), &count);
    *output = (mr_out_decl){ .size = sizeof(*output),
        .flags = statement->table ? MR_TOPIC_COMPACT : 0,
        .topic = text_of(maker->arena, topic.data ? topic : statement->name),
        .partitions = (int32_t)(count.i > 10000 ? 10000 : count.i) };
    outputs[0] = output;
    maker->processor->outputs = outputs;
    live_check_key_format(maker->query, maker->error);
    if (relation)
        (void)sql_encoder_check(
            relation, query->columns, query->column_count, statement->name_place, maker->error);
}

/* Declare the inputs and stores of a query without stages. Returns false after an error. */
static bool add_parts(struct maker *maker)
{
    struct live_query *query = maker->query;
    for (size_t i = 0; i < query->part_count; i++) {
        if (query->parts[i].from->relation && !add_input(maker, i))
            return false;
    }
    if (query->stream_part || (query->plan.top.changes && query->plan.window))
        maker->processor->timer = live_timer;
    if (live_join_waits(query)) /* such a join has no windows */
        maker->processor->flags |= MODULE_TIMER_ADDS;
    if (query->plan.sink != SINK_ROWS || query->stream_part || query->plan.retracts)
        query->state_store = add_store(maker, MR_STORE_KV, "state", 0);
    add_stores(maker);
    return true;
}

/* Declare the inputs and stores of a query with stages. */
static void add_stages(struct maker *maker)
{
    struct stage_plan *plan = maker->query->stages;
    maker->query->state_store = add_store(maker, MR_STORE_KV, "state", 0);
    CHECK(maker->query->state_store == STAGE_STORE);
    if (plan->timer_count)
        maker->processor->timer = live_timer;
    for (size_t i = 0; i < plan->topic_count; i++) {
        struct stage_topic *topic = &plan->topics[i];
        mr_in_decl *input = new_input(maker, topic->from->relation);
        input->flags = topic->flags;
        maker->inputs[maker->input_count++] = input;
        /* If the engine skipped a change of a table, the result would keep the old row. */
        if (topic->flags & MR_IN_CHANGES)
            maker->processor->flags &= ~(uint32_t)(MR_P_DEAD | MR_P_DROP);
    }
}

/* Let the query see the records of the tables that have aliases, and forbid to skip changes. */
static void finish_tables(struct maker *maker)
{
    struct live_query *query = maker->query;
    for (size_t i = 0; i < maker->input_count; i++) {
        struct live_table *table = &query->tables[i];
        mr_in_decl *input = maker->inputs[i];
        if (input->role != MR_IN_TABLE)
            continue;
        table->changes = input->flags & MR_IN_CHANGES;
        if (table->aliases && !table->changes)
            input->flags |= MR_IN_CHANGES | INPUT_UNTIMED;
        if (table->aliases && table->relation->key && table->relation->key->schema.registry)
            input->flags |= MR_IN_HEADERS;
        if (input->flags & MR_IN_CHANGES && (query->stages || !query->plan.statement->dialect_7))
            input->flags |= INPUT_NO_SKIP;
        if (table->aliases && query->state_store == NO_STORE)
            query->state_store = add_store(maker, MR_STORE_KV, "state", 0);
    }
}

/* Return whether results come only when the time advances. If not, a pause of the producers must
 * not advance it, because that could only make their next records late. */
static bool waits_for_time(const struct live_query *query)
{
    return query->stages ? query->stages->waits
                         : query->plan.emit != EMIT_CHANGES || live_join_waits(query);
}

/* Return the name of a query's processor: that of its output, with a number if an earlier query of
 * the script writes it, too. */
static const char *name_of(struct sql_script *script, size_t index)
{
    struct bytes name = script->queries[index]->name;
    size_t number = 1, size = name.len + sizeof("-1000");
    for (size_t i = 0; i < index; i++)
        number += word_same(script->queries[i]->name, name);
    if (number == 1 || script->queries[index]->kind != STATEMENT_INSERT)
        return text_of(&script->arena, name);
    char *text = sql_new(&script->arena, size);
    (void)snprintf(text, size, "%.*s-%zu", (int)name.len, (const char *)name.data, number);
    return text;
}

/* Declare the processor of a query. Returns NULL after an error. */
static mr_processor *make_processor(
    struct sql_script *script, size_t index, struct sql_error *error)
{
    const struct sql_statement *statement = script->queries[index];
    const struct sql_relation *output = sql_script_find(script, statement->name);
    struct arena *arena = &script->arena;
    struct live_query *query =
        live_query_make(arena, statement, output && output->declared ? output : NULL, error);
    if (!query)
        return NULL;
    struct maker maker = { .arena = arena, .error = error, .query = query };
    mr_processor *processor = maker.processor = sql_new(arena, sizeof(*processor));
    maker.inputs = sql_new(arena, (LIVE_PARTS_MAX + 1) * sizeof(*maker.inputs));
    maker.stores = sql_new(arena, (STORES_MAX + 1) * sizeof(*maker.stores));
    if (statement->kind == STATEMENT_INSERT && query->output && !query->plan.appends &&
        query->output->kind == RELATION_STREAM) {
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "the result has rows that change, and %.*s is a stream: insert them into a table",
            (int)statement->name.len, (const char *)statement->name.data);
        return NULL;
    }
    static const mr_conf_decl text = { sizeof(text), MR_STR, 0, SQL_MODULE_KEY, "", "the queries" };
    static const mr_conf_decl *const settings[] = { &text, NULL };
    *processor = (mr_processor){ .size = sizeof(*processor),
        .flags = MR_P_ONE_TASK | (query->on_error == MISFIT_DEAD      ? MR_P_DEAD
                                     : query->on_error == MISFIT_DROP ? MR_P_DROP
                                                                      : 0),
        .name = name_of(script, index),
        .version = "1",
        .help = "a continuous query",
        .inputs = (const mr_in_decl *const *)maker.inputs,
        .stores = (const mr_store_decl *const *)maker.stores,
        .conf = settings,
        .create = live_create,
        .destroy = live_destroy,
        .batch = live_batch,
        .data = query };
    if (query->stages)
        add_stages(&maker);
    else if (!add_parts(&maker))
        return NULL;
    finish_tables(&maker);
    if (!waits_for_time(query))
        processor->flags |= MODULE_IDLE_NONE;
    add_output(&maker);
    struct out shape = { 0 };
    live_shape_write(&shape, query);
    query->shape = bytes_of(arena_copy(arena, shape.data, shape.len), shape.len);
    out_done(&shape);
    return processor;
}

/* Add the processor of a query to the module, and its reader if it gets one. */
static void add_processors(struct sql_module *module, size_t index, mr_processor *processor)
{
    const mr_processor *reader = live_divide(&module->script, index, processor);
    if (reader)
        module->processors[module->processor_count++] = reader;
    module->processors[module->processor_count++] = processor;
}

/* Read the script, and declare its processors. */
static int make_module(struct sql_module *module, struct bytes text, struct sql_error *error)
{
    int r = sql_script_read(&module->script, text, error);
    if (r == 0 && (!module->script.query_count || module->script.query_count > QUERIES_MAX))
        sql_fail(
            error, 0, 0, "the script must have 1 to %d queries: CREATE ... AS SELECT", QUERIES_MAX);
    for (size_t i = 0; i < module->script.query_count && !*error->text; i++) {
        mr_processor *processor = make_processor(&module->script, i, error);
        if (!*error->text)
            add_processors(module, i, processor);
        if (*error->text) { /* its position is relative to the query */
            error->at += module->script.places[i];
            error->end += module->script.places[i];
        }
    }
    return *error->text ? -EINVAL : 0;
}

int sql_module_check(struct bytes text, struct out *declaration, struct sql_error *error)
{
    struct sql_module *module = mem_zalloc(1, sizeof(*module));
    int r = make_module(module, text, error);
    if (r == 0) {
        const struct sql_statement *last = module->script.queries[module->script.query_count - 1];
        if (last->kind == STATEMENT_CREATE_AS && !sql_output_write(declaration, last, error))
            r = -EINVAL;
    }
    sql_module_close(module);
    return r;
}

static const struct live_query *last_query(const struct sql_module *module)
{
    return module->processors[module->processor_count - 1]->data;
}

/* Return whether a query can take the place of another one. If not, *ret_part names the change. */
static bool continues(
    const struct live_query *before, const struct live_query *after, struct bytes *ret_part)
{
    if (!live_shape_continues(after->shape, before->shape, ret_part))
        return false;
    const char *change =
        before->tasks != after->tasks ? "the number of tasks" : live_layout_change(before, after);
    if (change)
        *ret_part = bytes_text(change);
    return !change;
}

static void write_refusal(struct out *refusal, struct bytes part, const struct sql_script *script)
{
    out_printf(refusal,
        "the query can't continue with its state after a change of %.*s. These statements build "
        "the "
        "new query beside the running one, and let it take the place when it has caught up:\n",
        (int)part.len, (const char *)part.data);
    live_rebuild_write(refusal, script);
    out_text(refusal, ";\n");
}

int sql_module_check_change(
    struct bytes before, struct bytes text, struct out *refusal, struct sql_error *error)
{
    struct sql_module *modules[2];
    struct bytes part;
    for (size_t i = 0; i < ARRAY_COUNT(modules); i++)
        modules[i] = mem_zalloc(1, sizeof(*modules[i]));
    int r = make_module(modules[0], before, error);
    if (r == 0)
        r = make_module(modules[1], text, error);
    if (r == 0 && !continues(last_query(modules[0]), last_query(modules[1]), &part)) {
        write_refusal(refusal, part, &modules[1]->script);
        r = -EEXIST;
    }
    for (size_t i = 0; i < ARRAY_COUNT(modules); i++)
        sql_module_close(modules[i]);
    return r;
}

int sql_module_each(struct bytes text,
    void (*each)(void *context, const struct sql_declared *query), void *context,
    struct sql_error *error)
{
    struct sql_module *module = mem_zalloc(1, sizeof(*module));
    int r = make_module(module, text, error);
    for (size_t i = 0, index = 0; r == 0 && i < module->processor_count; i++) {
        const mr_processor *processor = module->processors[i];
        if (processor->flags & MODULE_READER)
            continue;
        const struct sql_declared query = { processor->data, processor->name,
            module->script.places[index], module->script.query_count };
        each(context, &query);
        index++;
    }
    sql_module_close(module);
    return r;
}

int sql_module_open(struct sql_module **ret, struct bytes text, const mr_module **ret_module,
    char *error, size_t error_size)
{
    struct sql_module *module = mem_zalloc(1, sizeof(*module));
    struct sql_error fault = { 0 };
    if (make_module(module, text, &fault)) {
        struct out shown = { 0 };
        sql_error_write(&shown, &fault, module->script.text);
        (void)snprintf(error, error_size, "%.*s", (int)shown.len, (const char *)shown.data);
        out_done(&shown);
        sql_module_close(module);
        return -EINVAL;
    }
    module->module = (mr_module){ .magic = MR_MAGIC,
        .size = sizeof(module->module),
        .major = MR_ABI_MAJOR,
        .minor = MR_ABI_MINOR,
        .needs_minor = 2,
        .name = "sql",
        .version = "1",
        .license = "Apache-2.0",
        .processors = module->processors };
    *ret = module;
    *ret_module = &module->module;
    return 0;
}

void sql_module_close(struct sql_module *module)
{
    if (!module)
        return;
    sql_script_done(&module->script);
    mem_free(module);
}
