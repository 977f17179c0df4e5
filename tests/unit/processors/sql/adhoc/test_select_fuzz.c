/*
 * Runs random SELECT statements over random records by both engines: scan.c and the operators. Both
 * must give the same rows, skip the same number of records, and refuse the same statements. For the
 * arguments see seeds.h; a seed makes the records of one topic.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/machine/seeds.h"
#include "tests/unit/processors/sql/adhoc/select_grammar.h"
#include "tests/unit/processors/sql/sql_test.h"

enum {
    RECORDS_MAX = 30,
    PARTITIONS = 3,
    LITTLE_MEMORY = 50000, /* not enough for groups of scan.c, so the operators take over */
};

struct totals {
    uint64_t queries, refused, skipping, empty;
};

static void add_records(struct random *random, struct sql_topics *topics)
{
    struct out value = { 0 };
    for (uint64_t i = 0, count = random_below(random, RECORDS_MAX); i <= count; i++) {
        value.len = 0;
        select_write_record(random, &value);
        *out_add(&value, 1) = '\0';
        sql_topics_add(topics, "t", (int)random_below(random, PARTITIONS),
            random_between(random, 0, 3) * 3600000, NULL, (const char *)value.data);
    }
    out_done(&value);
}

/* Remove the reason for which records were skipped: it is that of any of them. Their number, too,
 * if the engines can count differently: the operators check a record once for all elements of an
 * array. */
static void cut_reason(char *result, bool counts)
{
    char *skipped = strstr(result, "skipped ");
    if (skipped && (skipped == result || !counts))
        *skipped = '\0';
    else if (skipped)
        memcpy(strchr(skipped, ':'), "\n", 2);
}

/* Return the result of the operators, or that of both engines: a subquery with groups runs in
 * scan.c, and the operators read its result. */
static char *select_by_operators(const struct sql_topics *topics, struct random *random,
    const struct out *statement, bool *ordered)
{
    bool subquery = random_chance(random, 1, 4), little = random_chance(random, 1, 4);
    struct out text = { 0 };
    out_printf(&text, subquery ? "%sSELECT * FROM (%s) AS g" : "%s%s", select_declaration,
        (const char *)statement->data);
    *out_add(&text, 1) = '\0';
    *ordered &= !subquery;
    char *result = sql_test_select(topics, (const char *)text.data,
        subquery || little ? ENGINE_ANY : ENGINE_OPERATORS, little ? LITTLE_MEMORY : 0);
    out_done(&text);
    return result;
}

static void check_query(
    const struct sql_topics *topics, struct random *random, struct totals *totals, bool verbose)
{
    struct out text = { 0 }, statement = { 0 };
    bool ordered = select_write_query(random, &statement);
    *out_add(&statement, 1) = '\0';
    const char *query = (const char *)statement.data;
    out_printf(&text, "%s%s", select_declaration, query);
    *out_add(&text, 1) = '\0';
    char *own = sql_test_select(topics, (const char *)text.data, ENGINE_SCAN, 0);
    char *planned = select_by_operators(topics, random, &statement, &ordered);
    if (verbose)
        printf("%s\n%s\n", query, own);
    totals->skipping += strstr(own, "skipped") != NULL;
    cut_reason(own, !strstr(query, "UNNEST"));
    cut_reason(planned, !strstr(query, "UNNEST"));
    if (!ordered) {
        sql_test_sort(own);
        sql_test_sort(planned);
    }
    if (strcmp(own, planned) != 0) {
        printf("%s\n---- scan.c:\n%s---- operators:\n%s", query, own, planned);
        exit(1);
    }
    totals->queries++;
    totals->refused += strncmp(own, "error", 5) == 0;
    totals->empty += !*own;
    mem_free(own);
    mem_free(planned);
    out_done(&statement);
    out_done(&text);
}

static uint64_t run(void *context, uint64_t seed, uint64_t queries, bool verbose)
{
    struct random random = random_seeded(seed);
    struct sql_topics topics;
    sql_topics_init(&topics);
    add_records(&random, &topics);
    for (uint64_t i = 0; i < queries; i++)
        check_query(&topics, &random, context, verbose);
    sql_topics_done(&topics);
    return random_u64(&random);
}

static uint64_t happened(const void *context)
{
    return ((const struct totals *)context)->queries;
}

static int print_totals(const void *context, bool must)
{
    const struct totals *totals = context;
    const struct seeds_row rows[] = { { "statements refused", totals->refused },
        { "results with skipped records", totals->skipping },
        { "results without rows", totals->empty } };
    return seeds_rows(rows, ARRAY_COUNT(rows), must);
}

int main(int argc, char **argv)
{
    struct totals totals = { 0 };
    struct seeds seeds = { 1, 20, 20, "queries", 20, run, happened, print_totals, NULL, &totals };
    return seeds_run(&seeds, argc, argv);
}
