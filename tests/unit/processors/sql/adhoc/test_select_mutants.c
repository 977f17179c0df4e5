/*
 * Parses and binds damaged statements: valid ones whose words were removed, repeated, exchanged or
 * replaced. Each must become a tree or an error with a place in the text. For the arguments see
 * seeds.h.
 */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "processors/sql/language/bind.h"
#include "processors/sql/language/parse.h"
#include "protocol/base/mem.h"
#include "tests/level.h"
#include "tests/sim/machine/seeds.h"
#include "tests/unit/processors/sql/adhoc/select_grammar.h"

static const char *const statements[] = {
    "CREATE OR REPLACE STREAM x (a BIGINT KEY, b ARRAY<STRUCT<c DOUBLE>>, d AS a + 1, WATERMARK "
    "FOR "
    "e AS e - INTERVAL '5' SECOND) WITH (topic = 'x', format = 'delimited', delimiter = ';');",
    "CREATE TABLE trending WITH (grace = '2 seconds') AS SELECT window_start, z, COUNT(*) AS n "
    "FROM "
    "HOP(TABLE t, DESCRIPTOR(_ts), INTERVAL '10' SECOND, INTERVAL '1' MINUTE), UNNEST(w) AS x(z) "
    "GROUP BY window_start, z EMIT FINAL",
    "WITH x (q) AS (SELECT i FROM t UNION ALL VALUES (1), (2)) SELECT q, (SELECT MAX(j) FROM t), "
    "ROW_NUMBER() OVER (PARTITION BY q ORDER BY q DESC) FROM x LEFT JOIN t USING (i) WHERE EXISTS "
    "(SELECT * FROM t AS y WHERE y.i = q) ORDER BY 1 NULLS FIRST FETCH FIRST 3 ROWS ONLY",
    "INSERT INTO t (i, s) VALUES (1, 'it''s'), (-2.5e3, NULL)",
    "SELECT s, COUNT(*) FROM t WINDOW SESSION (5 MINUTES) GROUP BY s HAVING COUNT(*) > 1",
    "EXPLAIN SELECT * FROM csv('a.csv') AS a JOIN json_lines('b') AS b ON a.x = b.x",
    "DROP TABLE IF EXISTS x DELETE TOPIC",
};

struct totals {
    uint64_t mutants, parsed, bound;
};

static const struct sql_relation *find(void *context, struct bytes schema, struct bytes name)
{
    return context;
}

/* Return the position after the word, the number or the sign at a position. */
static size_t word_end(const struct out *text, size_t at)
{
    size_t end = at + 1;
    while (end < text->len && text->data[end] != ' ' && text->data[end] != '(' &&
           text->data[end] != ')' && text->data[end] != ',')
        end++;
    return end;
}

/* Remove, repeat or replace a part that begins at any byte. */
static void mutate(struct random *random, struct out *text)
{
    static const char *const others[] = { "(", ")", ",", "'", "\"", "NULL", ".", "*", "SELECT ",
        "NOT ", "\xff", "9999999999999999999999", "--", "/*", " AS ", "[", "CASE ", "::", "1e999",
        "\xe2\x80\x9c" };
    size_t from = random_below(random, text->len), to = word_end(text, from);
    struct out changed = { 0 };
    out_bytes(&changed, text->data, from);
    switch (random_below(random, 4)) {
    case 0: break;
    case 1: out_text(&changed, others[random_below(random, ARRAY_COUNT(others))]); break;
    case 2:
        for (uint64_t i = random_below(random, 200); i; i--)
            out_bytes(&changed, text->data + from, to - from);
        break;
    default: {
        size_t other = random_below(random, text->len);
        out_bytes(&changed, text->data + other, word_end(text, other) - other);
    }
    }
    out_bytes(&changed, text->data + to, text->len - to);
    out_done(text);
    *text = changed;
}

static void check(struct bytes text, const struct sql_error *error)
{
    if (!*error->text || error->at > text.len || error->end > text.len || error->at > error->end) {
        printf("%.*s\nhas the error \"%s\" at %u to %u\n", (int)text.len, (const char *)text.data,
            error->text, error->at, error->end);
        exit(1);
    }
}

static void try_text(struct arena *arena, const struct sql_relation *relation, struct bytes text,
    struct totals *totals)
{
    struct sql_error error = { 0 };
    struct sql_prepared prepared = { 0 };
    const struct sql_names names = { find, NULL, (void *)(uintptr_t)relation };
    const struct sql_statement *statement = sql_parse(arena, text, &error);
    totals->mutants++;
    if (!statement) {
        check(text, &error);
        return;
    }
    totals->parsed++;
    if (!statement->query)
        return;
    if (sql_bind(arena, statement->query, &names, &prepared, &error))
        check(text, &error);
    else
        totals->bound++;
    sql_release(&prepared);
}

static uint64_t run(void *context, uint64_t seed, uint64_t mutants, bool verbose)
{
    struct random random = random_seeded(seed);
    struct arena arena;
    struct sql_error error = { 0 };
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *declaration =
        sql_parse(&arena, bytes_text(select_declaration), &error);
    CHECK(declaration);
    const struct sql_relation *relation = sql_declare(&arena, declaration, &error);
    for (uint64_t i = 0; i < mutants; i++) {
        struct out text = { 0 };
        if (random_chance(&random, 1, 2))
            (void)select_write_query(&random, &text);
        else
            out_text(&text, statements[random_below(&random, ARRAY_COUNT(statements))]);
        for (uint64_t n = random_below(&random, 4); n && text.len; n--)
            mutate(&random, &text);
        if (verbose)
            printf("%.*s\n", (int)text.len, (const char *)text.data);
        try_text(&arena, relation, bytes_or_empty(bytes_of(text.data, text.len)), context);
        out_done(&text);
    }
    arena_done(&arena);
    return random_u64(&random);
}

/* ---- long texts ------------------------------------------------------------------------------ */

/* Return the ms that it takes to parse a statement with `count` repetitions of a part. */
static double parse_ms(const char *start, const char *part, size_t count)
{
    struct arena arena;
    struct sql_error error = { 0 };
    struct out text = { 0 };
    struct timespec from, to;
    out_text(&text, start);
    for (size_t i = 0; i < count; i++)
        out_text(&text, part);
    arena_init(&arena, SQL_ARENA_MAX);
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &from);
    (void)sql_parse(&arena, bytes_of(text.data, text.len), &error);
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &to);
    arena_done(&arena);
    out_done(&text);
    return (double)(to.tv_sec - from.tv_sec) * 1e3 + (double)(to.tv_nsec - from.tv_nsec) / 1e6;
}

/* Check that a text of the 16-fold length takes less than the 64-fold time: the time would be the
 * 256-fold if it grew with the square. */
static int check_long_texts(void)
{
    enum { SHORT = 1000, FACTOR = 16 };
    static const char *const texts[][2] = { { "SELECT 1", ", a" }, { "SELECT 1", " + 1" },
        { "SELECT ", "(" }, { "SELECT ", "NOT " }, { "SELECT ", "- " }, { "SELECT a", "[1]" },
        { "SELECT a", ".b" }, { "SELECT a", "::BIGINT" }, { "SELECT ", "CASE WHEN " },
        { "SELECT * FROM ", "(SELECT * FROM " }, { "SELECT * FROM t", ", t" },
        { "SELECT 1", " UNION SELECT 1" }, { "SELECT 1", " AND 1" }, { "SELECT a IN (1", ", 1" },
        { "CREATE STREAM t (a ", "ARRAY<" }, { "VALUES (1)", ", (1)" }, { "SELECT '", "''" },
        { "", "/*" }, { "", ";" }, { "SELECT \"", "\"\"" } };
    int slow = 0;
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        double once = parse_ms(texts[i][0], texts[i][1], SHORT);
        double longer = parse_ms(texts[i][0], texts[i][1], SHORT * FACTOR);
        if (longer < 4 * FACTOR * (once + 0.1))
            continue;
        printf("%s%s...: %.1f ms, and %.1f ms for %d times the length\n", texts[i][0], texts[i][1],
            once, longer, FACTOR);
        slow++;
    }
    return slow;
}

static uint64_t happened(const void *context)
{
    return ((const struct totals *)context)->mutants;
}

static int print_totals(const void *context, bool must)
{
    const struct totals *totals = context;
    const struct seeds_row rows[] = { { "parsed", totals->parsed }, { "bound", totals->bound } };
    return seeds_rows(rows, ARRAY_COUNT(rows), must);
}

int main(int argc, char **argv)
{
    struct totals totals = { 0 };
    struct seeds seeds = { 1, 10, 1000, "mutants", 1, run, happened, print_totals, NULL, &totals };
    int r = seeds_run(&seeds, argc, argv);
    return r || !level_is_long() ? r : check_long_texts();
}
