/*
 * sim_joins - checks joins of tables in which one change has more results than a commit can have.
 *
 *     sim_joins [FIRST-SEED [COUNT]]
 *
 * Many children refer to a few parents. In each round a parent and some children change, and the
 * process is killed, loses power or stops while the queries are in the middle of the parent's
 * results. One query continues the record in later commits (task/pending.c), and one needs the
 * journal (runner/journal.h). After each round their tables must equal the join of the inputs, and
 * no result may have been written twice. With an even seed, their state is on disk.
 *
 * If a run fails, the program prints its seed. A count of zero in the final table is also an error.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/sim/processors/totals.h"

enum {
    PARENTS = 2,
    CHILDREN = 200,
    CHILD_SIZE = 600,
    WAL_BYTES = 128 << 10, /* a commit is then smaller than the children of a parent */
    ROUNDS = 8,
    RESTARTS_MAX = 3, /* in a round */
};

#define JOIN(parents)                                                                              \
    "SELECT c.n, c.version AS child, p.version AS parent, c.text FROM children AS c JOIN " parents \
    " AS p ON p.n = c.parent"

static const struct query {
    const char *name, *select;
} queries[] = {
    { "direct", JOIN("parents") },
    { "nested", JOIN("(SELECT n, MAX(version) AS version FROM parents GROUP BY n)") },
};

enum total { SEEDS = ENGINE_ENDINGS, IN_JOURNAL, IN_RECORD, ON_DISK, RESULTS, TOTALS };
static const char *const total_names[TOTALS] = { "kills", "power cuts", "clean stops", "seeds",
    "restarts with a journal", "restarts within a record", "queries with files", "results" };

/* Each change of a row has a higher version than all before. 0: the row does not exist. */
struct versions {
    int64_t child, parent;
};

struct run {
    struct engine engine;
    struct random random;
    uint64_t seed, *totals;
    int64_t version;
    int64_t parents[PARENTS];
    struct {
        int64_t version;
        size_t parent;
    } children[CHILDREN];
};

/* ---- the inputs ------------------------------------------------------------------------------ */

static void send_row(struct run *run, const char *table, size_t n, const char *value)
{
    char key[24];
    (void)snprintf(key, sizeof(key), "%zu", n);
    const struct engine_record record = { clock_wall_ms(run->engine.sim.platform.clock), key,
        value };
    engine_produce(&run->engine, table, 0, &record, 1);
}

static void change_parent(struct run *run, size_t n, bool exists)
{
    char value[64];
    run->parents[n] = exists ? ++run->version : 0;
    (void)snprintf(value, sizeof(value), "{\"version\":%" PRId64 "}", run->version);
    send_row(run, "parents", n, exists ? value : NULL);
}

static void change_child(struct run *run, size_t n, bool exists)
{
    char value[CHILD_SIZE + 96];
    run->children[n].version = exists ? ++run->version : 0;
    run->children[n].parent = random_below(&run->random, PARENTS);
    (void)snprintf(value, sizeof(value),
        "{\"version\":%" PRId64 ",\"parent\":\"%zu\",\"text\":\"%*s\"}", run->version,
        run->children[n].parent, CHILD_SIZE, "");
    send_row(run, "children", n, exists ? value : NULL);
}

static void change_children(struct run *run)
{
    for (uint64_t count = random_below(&run->random, 6); count > 0; count--)
        change_child(run, random_below(&run->random, CHILDREN), random_chance(&run->random, 4, 5));
}

/* ---- running --------------------------------------------------------------------------------- */

static void load(struct run *run, const struct query *query)
{
    char error[PROCESSORS_ERROR_SIZE];
    char *script = mem_printf("sql=CREATE TABLE parents (n VARCHAR PRIMARY KEY, version BIGINT);"
                              "CREATE TABLE children (n VARCHAR PRIMARY KEY, version BIGINT, "
                              "parent VARCHAR, text VARCHAR);"
                              "CREATE TABLE %s AS %s;",
        query->name, query->select);
    const char *const settings[] = { script, run->seed % 2 ? NULL : "state.bytes.max=64k", NULL };
    if (engine_load(&run->engine, "builtin:sql", NULL, settings, error)) {
        (void)fprintf(stderr, "seed %" PRIu64 ": %s\n", run->seed, error);
        exit(1);
    }
    mem_free(script);
}

/* Run until a query is in the middle of a change or has nothing left to do, and a little further.
 * Then restart. */
static void interrupt(struct run *run, const char *name)
{
    struct engine *engine = &run->engine;
    for (;;) {
        struct engine_unfinished work = engine_unfinished(engine, name);
        struct engine_info info = engine_info(engine, name);
        bool done = strcmp(info.state, "RUNNING") == 0 ? info.lag == 0 : info.error[0] != '\0';
        if (!engine->in_flight && (work.journal || work.record || done))
            break;
        CHECK(engine_turn(engine));
    }
    for (uint64_t turns = random_below(&run->random, 40); turns > 0; turns--)
        (void)engine_turn(engine);
    run->totals[engine_restart(engine, &run->random)]++;
    for (size_t i = 0; i < ARRAY_COUNT(queries); i++) {
        struct engine_unfinished work = engine_unfinished(engine, queries[i].name);
        run->totals[IN_JOURNAL] += work.journal;
        run->totals[IN_RECORD] += work.record;
    }
}

/* ---- comparing ------------------------------------------------------------------------------- */

static int64_t field(const char *line, const char *name)
{
    const char *at = strstr(line, name);
    return at ? strtoll(at + strlen(name), NULL, 10) : 0;
}

/* Read the table of a query. Returns false if a result repeats an earlier one or is older. */
static bool read_table(struct run *run, const char *name, struct versions *table)
{
    char *text = engine_text(&run->engine, name);
    struct versions newest[CHILDREN] = { 0 };
    bool ordered = true;
    for (char *line = strtok(text, "\n"); line; line = strtok(NULL, "\n")) {
        char *key = strchr(strchr(strchr(line, ' ') + 1, ' ') + 1, ' ');
        size_t n = strtoul(key, NULL, 10);
        CHECK(n < CHILDREN);
        struct versions row = { field(key, "\"child\":"), field(key, "\"parent\":") };
        if (row.child) {
            ordered &= row.child > newest[n].child ||
                       (row.child == newest[n].child && row.parent > newest[n].parent);
            newest[n] = row;
        }
        table[n] = row;
    }
    mem_free(text);
    return ordered;
}

/* Return 1 if the table of a query is not the join of the inputs. */
static int compare(struct run *run, const char *name)
{
    struct versions table[CHILDREN] = { 0 };
    size_t wrong = 0;
    engine_settle(&run->engine, name);
    engine_pass(&run->engine, 1000);
    bool ordered = read_table(run, name, table);
    for (size_t n = 0; n < CHILDREN; n++) {
        struct versions row = { run->children[n].version, run->parents[run->children[n].parent] };
        if (!row.child || !row.parent)
            row = (struct versions){ 0 };
        wrong += table[n].child != row.child || table[n].parent != row.parent;
        run->totals[RESULTS] += row.child != 0;
    }
    if (wrong || !ordered)
        (void)fprintf(stderr, "seed %" PRIu64 ": %s has %zu wrong rows%s %s\n", run->seed, name,
            wrong, ordered ? "" : ", and repeats results", engine_info(&run->engine, name).error);
    return wrong || !ordered;
}

/* ---- the program ----------------------------------------------------------------------------- */

static int play_round(struct run *run)
{
    struct random *random = &run->random;
    int status = 0;
    change_children(run);
    change_parent(run, random_below(random, PARENTS), random_chance(random, 5, 6));
    for (int64_t restarts = random_between(random, 1, RESTARTS_MAX); restarts > 0; restarts--) {
        change_children(run);
        interrupt(run, queries[random_below(random, ARRAY_COUNT(queries))].name);
    }
    for (size_t i = 0; i < ARRAY_COUNT(queries); i++)
        status |= compare(run, queries[i].name);
    return status;
}

static int perform(uint64_t seed, uint64_t *totals)
{
    struct run *run = mem_alloc(sizeof(*run));
    struct engine *engine = &run->engine;
    int status = 0;
    *run = (struct run){ .random = random_seeded(seed ^ 0x901), .seed = seed };
    run->totals = totals;
    engine_begin(engine, seed, NULL);
    engine->storage_config.wal_file_bytes = WAL_BYTES;
    engine->sim.faults.latency_max_ns = 2000000;
    engine->sim.faults.cold_read = 2000;
    engine_open(engine);
    engine_make_topic(engine, "parents", 1);
    engine_make_topic(engine, "children", 1);
    for (size_t i = 0; i < ARRAY_COUNT(queries); i++)
        load(run, &queries[i]);
    for (size_t n = 0; n < CHILDREN; n++)
        change_child(run, n, true);
    for (int round = 0; status == 0 && round < ROUNDS; round++)
        status = play_round(run);
    for (size_t i = 0; i < ARRAY_COUNT(queries); i++)
        totals[ON_DISK] += engine_has_files(engine, queries[i].name);
    totals[SEEDS]++;
    engine_end(engine);
    mem_free(run);
    return status;
}

int main(int argc, char **argv)
{
    uint64_t totals[TOTALS] = { 0 };
    return totals_run_seeds(argc, argv, perform, totals, total_names, TOTALS);
}
