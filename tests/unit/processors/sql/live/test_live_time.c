/* Continuous queries whose records arrive one by one, with pauses between them. */
#include "processors/sql/language/token.h"
#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

#define TABLE  "CREATE TABLE o WITH (partitions = 1) AS "
#define STREAM "CREATE STREAM o WITH (partitions = 1) AS "
#define OUTER  " FROM e LEFT JOIN f WITHIN 2 SECONDS ON e.id = f.id "
#define WINDOW "TUMBLE(TABLE e, DESCRIPTOR(_ts), INTERVAL '2' SECOND)"
#define COUNTS "SELECT k, COUNT(*) AS c FROM " WINDOW " GROUP BY k, window_start"

enum { START_MS = 1000000, PAUSE_MS = 10000 };

struct step {
    const char *topic; /* NULL: the end */
    int64_t ms;        /* the record's time after START_MS */
    int id;
    int64_t pause_ms; /* after the record */
};

struct example {
    const char *query;
    const char *values; /* of the result's records, each before a space; "-" is a tombstone */
    uint64_t late, dropped;
};

static char *values_of(struct engine *engine)
{
    struct out values = { 0 };
    char *text = engine_text(engine, "o"), *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        const char *value = strstr(line, "={");
        for (const char *at = value ? value + 1 : "-"; *at; at++) {
            if (*at != '"')
                *out_add(&values, 1) = (uint8_t)*at;
        }
        out_text(&values, " ");
    }
    *out_add(&values, 1) = '\0';
    char *result = mem_strdup((const char *)values.data);
    out_done(&values);
    mem_free(text);
    return result;
}

static void check(const struct step *steps, struct example example)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    char error[PROCESSORS_ERROR_SIZE] = "";
    char *setting =
        mem_printf("sql=CREATE STREAM e (id BIGINT, k VARCHAR); CREATE STREAM f (id BIGINT); %s",
            example.query);
    const char *const settings[] = { setting, NULL };
    engine_begin(engine, 1, NULL);
    engine_open(engine);
    engine_make_topic(engine, "e", 1);
    engine_make_topic(engine, "f", 1);
    cr_assert_eq(engine_load(engine, "builtin:sql", NULL, settings, error), 0, "%s", error);
    for (; steps->topic; steps++) {
        char *value = mem_printf("{\"id\":%d,\"k\":\"x\"}", steps->id);
        const struct engine_record record = { START_MS + steps->ms, NULL, value };
        engine_produce(engine, steps->topic, 0, &record, 1);
        engine_settle(engine, "o");
        engine_pass(engine, steps->pause_ms);
        mem_free(value);
    }
    struct engine_info info = engine_info(engine, "o");
    char *values = values_of(engine);
    cr_expect_str_eq(info.error, "", "%s: %s", example.query, info.error);
    cr_expect_str_eq(values, example.values, "%s: %s", example.query, values);
    cr_expect_eq(info.late, example.late, "%s: %d late", example.query, (int)info.late);
    cr_expect_eq(info.dropped, example.dropped, "%s: %d dropped", example.query, (int)info.dropped);
    mem_free(values);
    engine_end(engine);
    mem_free(engine);
    mem_free(setting);
}

TEST(live_time, groups_and_ranks_rows_without_partners)
{
    static const struct step steps[] = { { "e", 0, 1, PAUSE_MS }, { "e", 60000, 2 },
        { "f", 60000, 9, PAUSE_MS }, { NULL } };
    static const struct example examples[] = {
        { TABLE "SELECT k, COUNT(*) AS c" OUTER "GROUP BY k", "{k:x,c:1} {k:x,c:2} " },
        { SQL_DIALECT_7 TABLE "SELECT k, COUNT(*) AS c" OUTER "GROUP BY k",
            "{k:x,c:1} {k:x,c:2} " },
        { TABLE "SELECT k, COUNT(DISTINCT e.id) AS d, LATEST_BY_OFFSET(e.id) AS l" OUTER
                "GROUP BY k",
            "{k:x,d:1,l:1} {k:x,d:2,l:2} " },
        { TABLE "SELECT id FROM (SELECT e.id, ROW_NUMBER() OVER (PARTITION BY k ORDER BY e.id "
                "DESC) AS r" OUTER ") WHERE r <= 1",
            "{id:1} {id:2} " },
        { TABLE "SELECT k, COUNT(*) AS c FROM " WINDOW
                " AS e LEFT JOIN f WITHIN 2 SECONDS ON e.id = f.id GROUP BY k, window_start",
            "{k:x,c:1} {k:x,c:1} " },
    };
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++)
        check(steps, examples[i]);
}

TEST(live_time, deletes_rows_that_cannot_be_computed)
{
    static const struct step steps[] = { { "e", 0, 1 }, { "e", 1, 2 }, { "e", 2, 3 }, { NULL } };
    static const struct example examples[] = {
        { TABLE "SELECT 10 / (COUNT(*) - 2) AS q FROM e GROUP BY k", "{q:-10} - {q:10} ", 0, 1 },
        { TABLE "SELECT 10 / (COUNT(*) - 2) AS q FROM " WINDOW " GROUP BY k, window_start",
            "{q:-10} - {q:10} ", 0, 1 },
        { TABLE "SELECT COUNT(*) AS c FROM e GROUP BY k HAVING 10 / (COUNT(*) - 2) <> 0",
            "{c:1} - {c:3} ", 0, 1 },
        { TABLE "SELECT SUM(CASE id WHEN 1 THEN 9223372036854775807 WHEN 2 THEN 1 ELSE -2 END) AS "
                "s FROM e GROUP BY k",
            "{s:9223372036854775807} - {s:9223372036854775806} ", 0, 1 },
        { TABLE "SELECT 10 / (id - 2) AS q FROM (SELECT id, ROW_NUMBER() OVER (PARTITION BY k "
                "ORDER BY id DESC) AS r FROM e) WHERE r <= 1",
            "{q:-10} - {q:10} ", 0, 1 },
    };
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++)
        check(steps, examples[i]);
}

TEST(live_time, advances_in_a_pause_only_if_results_wait)
{
    static const struct step steps[] = { { "e", 0, 1, PAUSE_MS }, { "e", 100, 2, PAUSE_MS },
        { NULL } };
    static const struct example examples[] = {
        { TABLE COUNTS, "{k:x,c:1} {k:x,c:2} " },
        { TABLE "SELECT MAX(c) AS m FROM (" COUNTS ")", "{m:1} {m:2} " },
        { SQL_DIALECT_7 TABLE COUNTS, "{k:x,c:1} {k:x,c:2} " },
        { TABLE COUNTS " EMIT FINAL", "{k:x,c:1} ", 1 },
        { STREAM "SELECT LAG(id) OVER (ORDER BY _ts) AS l FROM e", "{l:null} {l:1} " },
        { TABLE "SELECT k, COUNT(*) AS c FROM e GROUP BY k EMIT EVERY INTERVAL '1' SECOND",
            "{k:x,c:1} {k:x,c:2} " },
    };
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++)
        check(steps, examples[i]);
}

TEST(live_time, joins_a_pair_after_a_pause_or_counts_it_as_late)
{
    static const struct step steps[] = { { "e", 0, 1 }, { "f", 0, 1, PAUSE_MS }, { "e", 100, 2 },
        { "f", 200, 2, PAUSE_MS }, { NULL } };
    static const struct example examples[] = {
        { STREAM "SELECT f.id FROM e JOIN f WITHIN 2 SECONDS ON e.id = f.id", "{id:1} {id:2} " },
        { STREAM "SELECT f.id" OUTER, "{id:1} {id:null} ", 2 },
        { STREAM "SELECT f.id FROM e LEFT JOIN f ON e.id = f.id AND f._ts BETWEEN e._ts AND e._ts "
                 "+ INTERVAL '2' SECOND",
            "{id:1} {id:null} ", 2 },
    };
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++)
        check(steps, examples[i]);
}
