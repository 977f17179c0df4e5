/* task_plugins.h - small plugins, and helpers that run them, for the tests of tasks. */
#ifndef TESTS_UNIT_PROCESSORS_TASK_TASK_PLUGINS_H
#define TESTS_UNIT_PROCESSORS_TASK_TASK_PLUGINS_H

#include "tests/sim/processors/feature_plugin.h"
#include "tests/unit/processors/task/task_world.h"

static const mr_in_decl in_headers = { sizeof(in), MR_IN_STREAM, 0, MR_IN_HEADERS, 0, "in" };
static const mr_in_decl in_event = { sizeof(in), MR_IN_STREAM, 0, MR_IN_EVENT_TIME, 0, "in" };
LIST(mr_in_decl, ins_headers, &in_headers);
LIST(mr_in_decl, ins_event, &in_event);
LIST(mr_store_decl, keyed_only, &sums, &last);

/* Produces random records in batches. Their timestamps rise, except for random differences of up to
 * `disorder`. */
static inline void produce_random(struct world *world, uint64_t seed, int64_t disorder)
{
    static const char *const values[] = { "apple", "bee", "cat", "dog", "xray", "apple", "bee" };
    static const char *const keys[] = { "a", "b", "c", "d", "e", "f" };
    struct random random = random_seeded(seed);
    for (int p = 0; p < WORLD_PARTITIONS; p++) {
        int64_t now = 100;
        for (int batch = 0; batch < 40; batch++) {
            struct world_record records[20];
            size_t count = 1 + random_below(&random, ARRAY_COUNT(records));
            for (size_t i = 0; i < count; i++) {
                now += random_between(&random, 0, 4);
                records[i] = (struct world_record){
                    .ts = now - random_between(&random, 0, disorder),
                    .key = keys[random_below(&random, ARRAY_COUNT(keys))],
                    .value = values[random_below(&random, ARRAY_COUNT(values))],
                };
            }
            world_produce(world, p, records, count);
        }
    }
}

static const mr_processor judge = { sizeof(judge), MR_P_ONE_TASK, "judge", "1", "", ins_headers,
    outs, keyed_only, NULL, NULL, NULL, NULL, NULL, NULL };

static inline mr_processor with_batch(int (*batch)(mr_task *, mr_batch *))
{
    mr_processor processor = judge;
    processor.batch = batch;
    return processor;
}

static inline int judge_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_add(t, 0, text("n"), 1);
        mr_emit(t, 0, r->key, r->value);
        emit_number(t, r->key, "n", mr_add(t, 0, text("n"), 0));
        if (r->value.p[0] == 'd')
            return MR_DROP;
        if (r->value.p[0] == 'x')
            return t->h->fail(t, MR_DEAD, "marked");
    }
    return MR_OK;
}

static inline struct world *begin_with(const mr_processor *processor)
{
    struct world *world = mem_alloc(sizeof(*world));
    world_begin(world, processor, NULL, 0, 1);
    world->target_partitions = 1;
    return world;
}

static inline void end_world(struct world *world)
{
    world_end(world);
    mem_free(world);
}

static inline void step_all(struct world *world)
{
    while (world_step(world, 100) == TASK_SEALED)
        world_commit(world);
    cr_assert_eq(world->task->result.status, TASK_IDLE, "%s", world->task->result.reason);
}

static inline void produce_one(struct world *world, int partition, int64_t ts, const char *value)
{
    struct world_record record = { ts, "k", value };
    world_produce(world, partition, &record, 1);
}

static inline int count_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_win_add(t, 0, r->value, 1);
    return MR_OK;
}

static const mr_win_decl tens = { sizeof(tens), MR_WIN_TUMBLE, 0, 10, 0, 0, 0, 0, "tens" };
LIST(mr_win_decl, one_window, &tens);
LIST(mr_store_decl, one_store, &words);
static const mr_processor counter = { sizeof(counter), MR_P_ONE_TASK, "counter", "1", "", ins, outs,
    one_store, one_window, NULL, NULL, NULL, count_batch, busy_window };

static inline int only_window(mr_task *t, const mr_window *w, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));)
        emit_number(t, r->key, w->end == 10 ? "first" : w->end == 20 ? "second" : "later", r->num);
    return MR_OK;
}

static inline int copy_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_emit(t, 0, mr_bytes(NULL, 0), r->value);
    return MR_OK;
}

/* Return the first characters of all values in the output. */
static inline const char *letters(const struct world *world)
{
    static char found[64];
    char *text = world_text(world, 0);
    size_t n = 0;
    for (const char *at = text; (at = strchr(at, '=')) && n + 1 < sizeof(found); at++)
        found[n++] = at[1];
    found[n] = '\0';
    mem_free(text);
    return found;
}

#endif
