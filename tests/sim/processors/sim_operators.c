/*
 * sim_operators - checks that crashes do not change the results of processors that join, count by
 * session, use timers and tables, or send records to each other.
 *
 *     sim_operators [FIRST-SEED [COUNT]]
 *
 * The processors are some of processors/examples, and windows_plugin.c. For each seed they process
 * the same stored input twice: once without a crash, and once while the process is killed, loses
 * power or stops again and again. Then some starts load a newer version of `windows`, which has to
 * convert its stores, and the writers of internal topics often pause. Both must write the same
 * records, in the same order for each key. (Several tasks write to each output partition, so the
 * order between their keys can differ.) Early results depend on where write batches end. For these,
 * and for changelogs, the last value of each key must be equal.
 *
 * If a run fails, the program prints its seed. A count of zero in the final table is also an error.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"

enum {
    PARTITIONS = 3,
    BATCH = 40,
    BATCHES_MIN = 2,
    BATCHES_MAX = 12,
    TEXT_SIZE = 64,
    STEPS_MAX = 200000,
    CRASHES_MAX = 30,
    VERSIONS = 8,
    STORES_MAX = 8,
    UNREAD_BYTES_MAX = 2000,
};

const mr_module *anomaly_module(void);
const mr_module *dedup_module(void);
const mr_module *join_module(void);
const mr_module *sessions_module(void);
const mr_module *windows_module(void);
const mr_module *wordcount_module(void);

static const char *const modules[] = { "anomaly", "dedup", "join", "sessions", "windows",
    "wordcount" };
static const char *const processors[] = { "anomaly", "dedup", "join", "sessions", "windows",
    "wc-split", "wc-count" };

static const struct topic_check {
    const char *topic;
    bool last_values; /* compare only the last value of each key */
} checks[] = {
    { "anomalies", false },
    { "events-once", false },
    { "paid", false },
    { "unpaid", false },
    { "sessions", false },
    { "late-clicks", false },
    { "finals", false },
    { "newest", true },
    { "word-counts", true },
    { "anomaly-stats-changelog", true },
    { "anomaly.dead", false },
};

struct totals {
    uint64_t seeds, kills, powers, stops, versions, write_batches, records[ARRAY_COUNT(checks)];
};

/* ---- input ----------------------------------------------------------------------------------- */

/* Write a random value for a topic to `to`. */
static void make_value(struct random *random, const char *topic, char to[TEXT_SIZE])
{
    static const char *const words[] = { "the", "cat", "and", "dog", "sat", "on", "mat" };
    if (strcmp(topic, "readings") == 0)
        (void)snprintf(to, TEXT_SIZE, random_chance(random, 1, 40) ? "none" : "%d",
            (int)random_between(random, 90, random_chance(random, 1, 20) ? 300 : 110));
    else /* `join` needs JSON */
        (void)snprintf(to, TEXT_SIZE, "\"%s %s %s\"",
            words[random_below(random, ARRAY_COUNT(words))],
            words[random_below(random, ARRAY_COUNT(words))],
            words[random_below(random, ARRAY_COUNT(words))]);
}

/* Fill a topic. Times advance by `step_ms` on average, and some records are out of order. */
static void fill(struct engine *engine, struct random *random, const char *topic, int64_t step_ms)
{
    int64_t batches = random_between(random, BATCHES_MIN, BATCHES_MAX);
    engine_make_topic(engine, topic, PARTITIONS);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        int64_t now = 1000000;
        for (int b = 0; b < batches; b++) {
            struct engine_record records[BATCH];
            char keys[BATCH][16], values[BATCH][TEXT_SIZE];
            for (int i = 0; i < BATCH; i++) {
                now += random_between(random, 0, 2 * step_ms);
                (void)snprintf(
                    keys[i], sizeof(keys[i]), "%d-%d", (int)p, (int)random_below(random, 12));
                make_value(random, topic, values[i]);
                int64_t late = random_chance(random, 1, 10) ? random_between(random, 0, 60000) : 0;
                records[i] = (struct engine_record){ now - late, keys[i], values[i] };
            }
            engine_produce(engine, topic, p, records, BATCH);
        }
    }
}

static void fill_all(struct engine *engine, uint64_t seed)
{
    struct random random = random_seeded(seed ^ 0x1234);
    fill(engine, &random, "lines", 1000);
    fill(engine, &random, "orders", 300000);
    fill(engine, &random, "payments", 300000);
    fill(engine, &random, "clicks", 9000);
    fill(engine, &random, "events", 30000);
    fill(engine, &random, "readings", 1000);
    while (engine->in_flight)
        CHECK(engine_turn(engine));
}

/* ---- versions -------------------------------------------------------------------------------- */

/* The modules, with a version of `windows` whose stores have this version. */
struct version {
    mr_store_decl stores[STORES_MAX];
    const mr_store_decl *store_list[STORES_MAX + 1];
    mr_processor processor;
    const mr_processor *processor_list[2];
    mr_module module;
    const mr_module *modules[ARRAY_COUNT(modules) + 1];
};

static void make_version(struct version *version, uint16_t number, const mr_module *const *all)
{
    *version = (struct version){ .module = *windows_module() };
    version->processor = *version->module.processors[0];
    for (size_t i = 0; version->processor.stores[i]; i++) {
        version->stores[i] = *version->processor.stores[i];
        version->stores[i].version = number;
        version->store_list[i] = &version->stores[i];
    }
    version->processor.stores = version->store_list;
    version->processor_list[0] = &version->processor;
    version->module.processors = version->processor_list;
    for (size_t i = 0; all[i]; i++)
        version->modules[i] = strcmp(all[i]->name, "windows") == 0 ? &version->module : all[i];
}

/* ---- running --------------------------------------------------------------------------------- */

/* Let the next start load a newer version. */
static void raise_version(struct engine *engine, struct totals *totals)
{
    static struct version versions[VERSIONS];
    const mr_module *const *modules_now = engine->config.builtins;
    uint16_t number = 0; /* the version that is loaded */
    for (uint16_t i = 0; i < (uint16_t)VERSIONS; i++) {
        if (modules_now == versions[i].modules)
            number = i + 1;
    }
    if (number == VERSIONS)
        return;
    make_version(&versions[number], number + 1, modules_now);
    engine->config.builtins = versions[number].modules;
    totals->versions++;
}

static void crash(struct engine *engine, struct random *random, struct totals *totals)
{
    uint64_t how = random_below(random, 10);
    if (random_chance(random, 1, 3))
        raise_version(engine, totals);
    if (how == 0) {
        CHECK(engine_stop(engine) == 0);
        engine_open(engine);
        totals->stops++;
    } else {
        engine_crash(engine, how < 4);
        how < 4 ? totals->powers++ : totals->kills++;
    }
}

static bool have_settled(struct engine *engine, uint64_t seed)
{
    bool settled = true;
    for (size_t i = 0; i < ARRAY_COUNT(processors); i++) {
        struct engine_info info = engine_info(engine, processors[i]);
        if (strcmp(info.state, "FAILED") == 0) {
            (void)fprintf(stderr, "seed %" PRIu64 ": %s: %s\n", seed, processors[i], info.error);
            exit(1);
        }
        settled &= strcmp(info.state, "RUNNING") == 0 && info.lag == 0;
    }
    return settled;
}

/* Process the whole input, with a crash in one of `one_in` steps; 0: without crashes. */
static void process(struct engine *engine, uint64_t seed, uint32_t one_in, struct totals *totals)
{
    static const char *const settings[] = { "idle.ms=2s", NULL };
    struct random random = random_seeded(seed);
    for (size_t i = 0; i < ARRAY_COUNT(modules); i++) {
        char file[64], error[PROCESSORS_ERROR_SIZE];
        (void)snprintf(file, sizeof(file), "builtin:%s", modules[i]);
        if (engine_load(engine, file, NULL, settings, error)) {
            (void)fprintf(stderr, "seed %" PRIu64 ": %s: %s\n", seed, modules[i], error);
            exit(1);
        }
    }
    for (int i = 0, crashes = 0; !have_settled(engine, seed); i++) {
        CHECK(i < STEPS_MAX);
        for (uint64_t n = random_below(&random, 8); n-- > 0;)
            (void)engine_turn(engine);
        if (one_in && crashes < CRASHES_MAX && random_chance(&random, 1, one_in)) {
            crash(engine, &random, totals);
            crashes++;
        }
    }
    engine_pass(engine, 4 * 3600 * 1000); /* closes all windows, and calls all timers */
    for (size_t i = 0; i < ARRAY_COUNT(processors); i++)
        totals->write_batches += engine_info(engine, processors[i]).write_batches;
}

/* ---- comparing ------------------------------------------------------------------------------- */

struct line {
    const char *key, *value, *time;
    size_t number;
};

static int compare_lines(const void *left, const void *right)
{
    const struct line *a = left, *b = right;
    int order = strcmp(a->key, b->key);
    return order ? order : (a->number > b->number) - (a->number < b->number);
}

/* Append "key=value" or "key=value time" and the end of the line. */
static void line_to_text(struct out *out, const struct line *line, bool with_time)
{
    out_bytes(out, line->key, strlen(line->key));
    out_bytes(out, "=", 1);
    out_bytes(out, line->value, strlen(line->value));
    if (with_time) {
        out_bytes(out, " ", 1);
        out_bytes(out, line->time, strlen(line->time));
    }
    out_bytes(out, "\n", 1);
}

/* Return the records of a topic as lines "key=value time", ordered by key, or only the last value
 * of each key. Frees `text`. */
static char *arrange(char *text, bool last_values)
{
    struct line *lines = NULL;
    size_t count = 0, capacity = 0;
    struct out out = { 0 };
    for (char *at = text, *end; *at; at = end + 1) {
        end = strchr(at, '\n');
        *end = '\0';
        char *offset = strchr(at, ' ') + 1, *time = strchr(offset, ' ') + 1;
        char *key = strchr(time, ' ') + 1, *value = strchr(key, '=') + 1;
        key[-1] = value[-1] = '\0';
        mem_grow(lines, &capacity, count + 1);
        lines[count] = (struct line){ key, value, time, count };
        count++;
    }
    if (count)
        qsort(lines, count, sizeof(*lines), compare_lines);
    for (size_t i = 0; i < count; i++) {
        if (!last_values)
            line_to_text(&out, &lines[i], true);
        else if (*lines[i].value && /* not deleted */
                 (i + 1 == count || strcmp(lines[i].key, lines[i + 1].key) != 0))
            line_to_text(&out, &lines[i], false);
    }
    out_bytes(&out, "", 1);
    mem_free(lines);
    mem_free(text);
    return (char *)out.data;
}

/* Return 1 if the topic differs between the two engines. */
static int compare(
    struct engine *expected, struct engine *got, size_t check, struct totals *totals, uint64_t seed)
{
    const char *topic = checks[check].topic;
    char *a = arrange(engine_text(expected, topic), checks[check].last_values);
    char *b = arrange(engine_text(got, topic), checks[check].last_values);
    size_t at = 0;
    int status = strcmp(a, b) != 0;
    while (status && a[at] == b[at])
        at++;
    while (at > 0 && a[at - 1] != '\n')
        at--;
    if (status)
        (void)fprintf(stderr, "seed %" PRIu64 ": %s differs:\n  expected %.*s\n  got      %.*s\n",
            seed, topic, (int)strcspn(a + at, "\n"), a + at, (int)strcspn(b + at, "\n"), b + at);
    for (const char *line = a; (line = strchr(line, '\n')); line++)
        totals->records[check]++;
    mem_free(a);
    mem_free(b);
    return status;
}

/* ---- the program ----------------------------------------------------------------------------- */

static void begin(struct engine *engine, uint64_t seed, const mr_module *const *builtins,
    uint64_t unread_bytes_max)
{
    engine_begin(engine, seed, builtins);
    engine->storage_config.wal_file_bytes = 512 << 10;
    engine->storage_config.wal_files_max = 3;
    engine->config.unread_bytes_max = unread_bytes_max;
    engine->sim.faults.latency_max_ns = 2000000;
    engine->sim.faults.cold_read = 2000;
    engine_open(engine);
    fill_all(engine, seed);
}

static int perform(struct engine *engines, uint64_t seed, struct totals *totals)
{
    const mr_module *const builtins[] = { anomaly_module(), dedup_module(), join_module(),
        sessions_module(), windows_module(), wordcount_module(), NULL };
    int status = 0;
    for (int i = 0; i < 2; i++) {
        begin(&engines[i], seed, builtins, i ? UNREAD_BYTES_MAX : 0);
        process(&engines[i], seed, i ? 6 : 0, totals);
    }
    for (size_t i = 0; i < ARRAY_COUNT(checks); i++)
        status |= compare(&engines[0], &engines[1], i, totals, seed);
    engine_end(&engines[0]);
    engine_end(&engines[1]);
    return status;
}

static int print_count(const char *name, uint64_t count)
{
    (void)printf("%12" PRIu64 " %s\n", count, name);
    if (count == 0)
        (void)fprintf(stderr, "no %s: this run proves nothing\n", name);
    return count == 0;
}

static int print_totals(const struct totals *totals)
{
    int status = print_count("seeds", totals->seeds) | print_count("kills", totals->kills) |
                 print_count("power cuts", totals->powers) |
                 print_count("clean stops", totals->stops) |
                 print_count("new versions", totals->versions) |
                 print_count("write batches", totals->write_batches);
    for (size_t i = 0; i < ARRAY_COUNT(checks); i++)
        status |= print_count(checks[i].topic, totals->records[i]);
    return status;
}

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : 10;
    struct totals totals = { 0 };
    struct engine *engines = mem_alloc(2 * sizeof(*engines));
    int status = 0;
    for (uint64_t seed = first; status == 0 && seed < first + count; seed++) {
        status = perform(engines, seed, &totals);
        totals.seeds++;
    }
    mem_free(engines);
    return status ? status : print_totals(&totals);
}
