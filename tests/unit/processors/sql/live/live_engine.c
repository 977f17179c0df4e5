/* live_engine.c - see live_engine.h. */
#include "tests/unit/processors/sql/live/live_engine.h"

#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"

enum { PIECE_MAX = 6 }; /* records between two turns */

/* Where the records of a topic are read. */
struct position {
    struct bytes left[SQL_TEST_PARTITIONS];
};

static void make_topics(
    struct engine *engine, const struct sql_topics *topics, struct position *positions)
{
    for (size_t i = 0; i < topics->count; i++) {
        const struct sql_topic *topic = &topics->topics[i];
        engine_make_topic(engine, topic->name, (int32_t)topic->partition_count);
        for (size_t p = 0; p < topic->partition_count; p++)
            positions[i].left[p] = bytes_of(topic->partitions[p].data, topic->partitions[p].len);
    }
}

/* Produce the next record of a partition. Returns false if there is none. */
static bool produce_next(
    struct engine *engine, const char *topic, int32_t partition, struct bytes *left)
{
    struct batch_view batch;
    struct record_reader reader;
    struct record_view record;
    if (batch_next(left, &batch) != BATCH_OK)
        return false;
    record_reader_init(&reader, &batch, batch.records);
    CHECK(record_next(&reader, &record));
    char *key = mem_strndup((const char *)bytes_or_empty(record.key).data, record.key.len);
    char *value = mem_strndup((const char *)bytes_or_empty(record.value).data, record.value.len);
    const struct engine_record produced = { record.timestamp, record.key.data ? key : NULL,
        record.value.data ? value : NULL };
    engine_produce(engine, topic, partition, &produced, 1);
    mem_free(key);
    mem_free(value);
    return true;
}

/* Produce all records of the tables, or of the streams, in pieces. */
static void produce_all(struct engine *engine, struct random *random,
    const struct sql_topics *topics, struct position *positions, bool tables, bool crashes)
{
    for (bool any = true; any;) {
        any = false;
        for (size_t i = 0; i < topics->count; i++) {
            const struct sql_topic *topic = &topics->topics[i];
            if ((strcmp(topic->name, "t") == 0 || strcmp(topic->name, "u") == 0) != tables)
                continue;
            for (size_t p = 0; p < topic->partition_count; p++) {
                for (uint64_t n = random_below(random, PIECE_MAX); n > 0; n--)
                    (void)produce_next(engine, topic->name, (int32_t)p, &positions[i].left[p]);
                any |= positions[i].left[p].len > 0;
            }
        }
        if (crashes && random_chance(random, 1, 3))
            engine_pass(engine, (int64_t)random_below(random, 20));
        while (engine->in_flight) /* a crash would lose these records */
            CHECK(engine_turn(engine));
        if (crashes && random_chance(random, 1, 3))
            engine_crash(engine, random_chance(random, 1, 2));
    }
}

/* Add the lines of engine_text to a topic. */
static void take_text(struct sql_topics *written, char *text)
{
    char *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        char *at;
        long partition = strtol(line, &at, 10);
        (void)strtoll(at, &at, 10);
        long long ts = strtoll(at, &at, 10);
        char *key = at + 1, *value = strchr(key, '=');
        CHECK(value);
        *value++ = '\0';
        sql_topics_add(written, "o", (int)partition, ts, key, *value ? value : NULL);
    }
}

char *live_engine_run(const struct sql_topics *topics, const char *script, uint64_t seed,
    struct sql_topics *written, struct live_counts *ret)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    struct random random = random_seeded(seed);
    struct position positions[SQL_TEST_TOPICS];
    char error[PROCESSORS_ERROR_SIZE] = "", *setting = mem_printf("sql=%s", script), *result = NULL;
    const char *const settings[] = { setting, "idle.advance=none", "idle.ms=1d", NULL };
    engine_begin(engine, seed, NULL);
    engine_open(engine);
    make_topics(engine, topics, positions);
    produce_all(engine, &random, topics, positions, true, false);
    engine_pass(engine, 10);
    if (engine_load(engine, "builtin:sql", NULL, settings, error)) {
        result = mem_printf("error: %s", error);
    } else {
        produce_all(engine, &random, topics, positions, false, true);
        engine_settle(engine, "o");
        engine_pass(engine, 500); /* the tasks before an internal topic announce their time */
        engine_settle(engine, "o");
        struct engine_info info = engine_info(engine, "o");
        *ret =
            (struct live_counts){ info.tasks, info.records, info.late, info.dead + info.dropped };
        if (*info.error)
            result = mem_printf("error: %s", info.error);
        char *text = engine_text(engine, "o");
        take_text(written, text);
        mem_free(text);
    }
    engine_end(engine);
    mem_free(engine);
    mem_free(setting);
    return result;
}
