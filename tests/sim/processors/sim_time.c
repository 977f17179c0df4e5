/*
 * sim_time - checks that no punctual record is lost to the way in which time advances.
 *
 *     sim_time [FIRST-SEED [COUNT]]
 *
 * Devices send two streams of events, each to a partition of its own, while windows and joins run:
 * in SQL and in plugins, with one task and with many. The devices pause, alone and all together,
 * and use transactions that stay open for long and may abort. One partition stays empty. Meanwhile
 * the process is killed, loses power or stops, also while a plugin passes on a large event in
 * several commits. With an even seed, tasks have so little memory that state moves to disk.
 *
 * The topics `a` and `b` get each event at once; final results are computed from them. The topics
 * `c` and `d` get the same events, but their devices are often cut off, and send their buffers
 * later; results that come as changes are computed from them. All must equal time_model.h.
 *
 * If a run fails, the program prints its seed. A count of zero in the final table is also an error.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/processors/engine.h"
#include "tests/sim/processors/time_model.h"
#include "tests/sim/processors/time_plugin.h"
#include "tests/sim/processors/totals.h"

enum {
    STREAMS = 2,
    DEVICES = 3, /* of each stream */
    RUN_MS = 200000,
    DISORDER_MS = 1500, /* less than the grace of all queries */
    LATE_MS = 60000,
    WAL_BYTES = 256 << 10, /* a commit is then smaller than a large event */
    TIME_UNIT_MS = 7,      /* so that no two events are exactly a gap apart */
};

const mr_module *time_module(void);

static const char *const punctual[STREAMS] = { "a", "b" }, *const buffered[STREAMS] = { "c", "d" };

#define WINDOWS(function, emit, tasks)                                                             \
    "WITH (grace = '2 seconds', tasks = " #tasks ") AS SELECT SUM(id) AS s FROM TABLE(" function   \
    ") GROUP BY k, window_start, window_end EMIT " emit
#define HOP(topic)                                                                                 \
    "HOP(TABLE " topic ", DESCRIPTOR(_ts), INTERVAL '5' SECOND, INTERVAL '15' SECOND)"
#define SESSION(topic)                                                                             \
    "SESSION(TABLE " topic " PARTITION BY k, DESCRIPTOR(_ts), INTERVAL '3' SECOND)"
#define JOIN(left, kind, right)                                                                    \
    "AS SELECT l.id + COALESCE(r.id, 0) AS s FROM " left " AS l " kind " JOIN " right              \
    " AS r WITHIN 5 SECONDS GRACE PERIOD 2 SECONDS ON l.k = r.k"

static const struct result {
    const char *topic;
    time_model *model;
    bool changes;             /* only the last value of each key counts */
    const char *kind, *query; /* NULL: a plugin writes the topic */
} results[] = {
    { "alone-hops", model_hops },
    { "alone-sessions", model_sessions },
    { "many-hops", model_hops },
    { "many-sessions", model_sessions },
    { "alone-hops-early", model_hops, true },
    { "alone-sessions-early", model_sessions, true },
    { "many-hops-early", model_hops, true },
    { "many-sessions-early", model_sessions, true },
    { "hops", model_hops, false, "TABLE", WINDOWS(HOP("a"), "FINAL", 1) },
    { "hops_4", model_hops, false, "TABLE", WINDOWS(HOP("a"), "FINAL", 4) },
    { "sessions", model_sessions, false, "TABLE", WINDOWS(SESSION("a"), "FINAL", 1) },
    { "hops_early", model_hops, true, "TABLE", WINDOWS(HOP("c"), "CHANGES", 1) },
    { "hops_early_2", model_hops, true, "TABLE", WINDOWS(HOP("c"), "CHANGES", 2) },
    { "hops_early_4", model_hops, true, "TABLE", WINDOWS(HOP("c"), "CHANGES", 4) },
    { "sessions_early", model_sessions, true, "TABLE", WINDOWS(SESSION("c"), "CHANGES", 1) },
    { "pairs", model_join, false, "STREAM", JOIN("c", "", "d") },
    { "left_pairs", model_left_join, false, "STREAM", JOIN("a", "LEFT", "b") },
};

enum total {
    SEEDS = ENGINE_ENDINGS,
    IN_JOURNAL,
    IN_RECORD,
    ON_DISK,
    PAUSES,
    CUTS,
    COMMITS,
    ABORTS,
    LATE,
    RESULTS,
    TOTALS,
};
static const char *const total_names[TOTALS] = { "kills", "power cuts", "clean stops", "seeds",
    "crashes with a journal", "crashes within a record", "queries with files",
    "pauses of all devices", "devices cut off", "commits", "aborts", "late events", "results" };

struct device {
    int stream;
    int32_t partition;
    int64_t pause_until, cut_until;
    int64_t open_until; /* of its transaction; 0: there is none */
    int32_t sequence;
    struct events open, buffer;
};

struct run {
    struct engine engine;
    struct random random;
    uint64_t seed, *totals;
    struct device devices[STREAMS * DEVICES];
    struct events committed[STREAMS];
    uint64_t late;
};

static int64_t now_ms(struct run *run)
{
    return clock_wall_ms(run->engine.sim.platform.clock);
}

/* ---- devices --------------------------------------------------------------------------------- */

static void send_event(struct run *run, struct device *device, const char *topic,
    struct timed_event event, bool transactional)
{
    char value[64];
    struct batch_options options = batch_options_plain(CODEC_NONE);
    const struct engine_record record = { event.ts, NULL, value };
    (void)snprintf(value, sizeof(value), "{\"k\":\"%c\",\"id\":%" PRId64 "}", event.key, event.id);
    if (transactional) {
        options.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
        options.producer_id = device - run->devices;
        options.producer_epoch = 0;
        options.base_sequence = device->sequence++;
    }
    engine_produce_as(&run->engine, topic, device->partition, &record, 1, &options);
}

static void commit_event(struct run *run, struct device *device, struct timed_event event)
{
    events_add(&run->committed[device->stream], event);
    events_add(&device->buffer, event);
    run->late += event.key == LATE_KEY;
}

static void measure(
    struct run *run, struct device *device, int key, int64_t age_ms, enum event_size size)
{
    int64_t id = random_between(&run->random, 1, (INT64_C(1) << ID_BITS) - 1);
    const struct timed_event event = { (now_ms(run) - age_ms) / TIME_UNIT_MS * TIME_UNIT_MS,
        (int64_t)size << ID_BITS | id, (char)key };
    send_event(run, device, punctual[device->stream], event, device->open_until);
    if (device->open_until)
        events_add(&device->open, event);
    else
        commit_event(run, device, event);
}

/* Send an event. Sometimes another one follows, and then one that is late for both. */
static void measure_some(struct run *run, struct device *device)
{
    struct random *random = &run->random;
    bool late = device->stream == 0 && random_chance(random, 1, 15);
    for (int i = 0; i < 1 + late; i++)
        measure(run, device, 'a' + (int)random_below(random, KEYS),
            random_between(random, 0, DISORDER_MS), EVENT_SMALL);
    if (late)
        measure(run, device, LATE_KEY, LATE_MS, EVENT_SMALL);
}

static void end_transaction(struct run *run, struct device *device)
{
    bool commits = random_chance(&run->random, 2, 3);
    engine_mark(
        &run->engine, punctual[device->stream], device->partition, device - run->devices, commits);
    for (size_t i = 0; commits && i < device->open.count; i++)
        commit_event(run, device, device->open.all[i]);
    run->totals[commits ? COMMITS : ABORTS]++;
    device->open.count = 0;
    device->open_until = 0;
}

static void send_buffer(struct run *run, struct device *device)
{
    for (size_t i = 0; i < device->buffer.count; i++)
        send_event(run, device, buffered[device->stream], device->buffer.all[i], false);
    device->buffer.count = 0;
}

static void act(struct run *run, struct device *device)
{
    struct random *random = &run->random;
    int64_t now = now_ms(run);
    if (device->open_until && now >= device->open_until)
        end_transaction(run, device);
    if (now >= device->pause_until && random_chance(random, 1, 3)) {
        if (!device->open_until && random_chance(random, 1, 12))
            device->open_until = now + random_between(random, 0, 30000);
        measure_some(run, device);
        if (random_chance(random, 1, 20))
            device->pause_until = now + random_between(random, 0, 30000);
    }
    if (now >= device->cut_until && random_chance(random, 1, 60)) {
        device->cut_until = now + random_between(random, 10000, 60000);
        run->totals[CUTS]++;
    }
    if (now >= device->cut_until)
        send_buffer(run, device);
}

/* ---- running --------------------------------------------------------------------------------- */

static void load(struct run *run, const char *file, const char *name, const char *const *settings)
{
    char error[PROCESSORS_ERROR_SIZE];
    if (engine_load(&run->engine, file, name, settings, error)) {
        (void)fprintf(stderr, "seed %" PRIu64 ": %s\n", run->seed, error);
        exit(1);
    }
}

static void load_all(struct run *run)
{
    const char *memory = run->seed % 2 ? NULL : "state.bytes.max=64k";
    const char *const early[] = { "input.a=c", "window.hop.emit=changes",
        "window.session.emit=changes", "output.alone-hops=alone-hops-early",
        "output.alone-sessions=alone-sessions-early", "output.many-hops=many-hops-early",
        "output.many-sessions=many-sessions-early", memory, NULL };
    load(run, "builtin:time", NULL, (const char *const[]){ memory, NULL });
    load(run, "builtin:time", "early", early);
    for (size_t i = 0; i < ARRAY_COUNT(results); i++) {
        struct out script = { 0 };
        if (!results[i].query)
            continue;
        out_text(&script, "sql=");
        for (int topic = 'a'; topic <= 'd'; topic++)
            out_printf(&script, "CREATE STREAM %c (k VARCHAR, id BIGINT);", topic);
        out_printf(
            &script, "CREATE %s %s %s;", results[i].kind, results[i].topic, results[i].query);
        out_bytes(&script, "", 1);
        load(run, "builtin:sql", NULL, (const char *const[]){ (char *)script.data, memory, NULL });
        out_done(&script);
    }
}

/* Let a device send a large event. Unless its transaction holds the event back, run until `split`
 * is in the middle of it. */
static void begin_large_event(struct run *run)
{
    struct random *random = &run->random;
    struct device *device = &run->devices[STREAMS * random_below(random, DEVICES)];
    measure(run, device, 'a' + (int)random_below(random, KEYS), 0,
        (enum event_size)random_between(random, EVENT_AT_ONCE, EVENT_IN_PARTS));
    while (!device->open_until) {
        struct engine_unfinished work = engine_unfinished(&run->engine, "split");
        if (work.journal || work.record)
            return;
        CHECK(engine_turn(&run->engine));
    }
}

/* End the process at a random point after the devices have got their acknowledgements. */
static void end_a_life(struct run *run)
{
    bool large = random_chance(&run->random, 3, 4);
    if (large)
        begin_large_event(run);
    while (run->engine.in_flight)
        CHECK(engine_turn(&run->engine));
    if (!large)
        engine_pass(&run->engine, random_between(&run->random, 0, 8));
    for (uint64_t turns = random_below(&run->random, 20); turns > 0; turns--)
        (void)engine_turn(&run->engine);
    struct engine_unfinished work = engine_unfinished(&run->engine, "split");
    enum engine_ending how = engine_restart(&run->engine, &run->random);
    run->totals[how]++;
    run->totals[IN_JOURNAL] += work.journal && how != ENGINE_STOP;
    run->totals[IN_RECORD] += work.record && how != ENGINE_STOP;
}

static void live(struct run *run)
{
    struct random *random = &run->random;
    for (int64_t end = now_ms(run) + RUN_MS; now_ms(run) < end;) {
        for (size_t i = 0; i < ARRAY_COUNT(run->devices); i++)
            act(run, &run->devices[i]);
        if (random_chance(random, 1, 25))
            end_a_life(run);
        bool pause = random_chance(random, 1, 60);
        engine_pass(&run->engine, random_between(random, 0, pause ? 30000 : 1200));
        run->totals[PAUSES] += pause;
    }
    for (size_t i = 0; i < ARRAY_COUNT(run->devices); i++) {
        struct device *device = &run->devices[i];
        if (device->open_until)
            end_transaction(run, device);
        measure_some(run, device);
        send_buffer(run, device);
        mem_free(device->open.all);
        mem_free(device->buffer.all);
    }
}

/* ---- comparing ------------------------------------------------------------------------------- */

static int compare_numbers(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;
    return (a > b) - (a < b);
}

/* Sort numbers, or events, which begin with their time. */
static void sort(void *all, size_t count, size_t size)
{
    if (count)
        qsort(all, count, size, compare_numbers);
}

/* Read the results in a topic. Returns false if one has a timestamp of the future. */
static bool read_results(struct run *run, const struct result *result, struct numbers *ret)
{
    char *text = engine_text(&run->engine, result->topic);
    bool past = true;
    for (char *line = text, *end; *line; line = end + 1) {
        end = strchr(line, '\n');
        char *key, *ts = strchr(strchr(line, ' ') + 1, ' ');
        past &= strtoll(ts, &key, 10) <= now_ms(run);
        size_t key_len = strcspn(key, "=") + 1; /* with the space before it, and the sign after */
        bool replaced = result->changes && memmem(end, strlen(end), key, key_len);
        if (key + key_len < end && !replaced)
            numbers_add(ret, strtoll(strstr(key + key_len, "\"s\":") + 4, NULL, 10));
    }
    mem_free(text);
    return past;
}

/* Return 1 if a topic has other results than its model. */
static int compare(struct run *run, const struct result *result)
{
    struct numbers expected = { 0 }, got = { 0 };
    result->model(run->committed, &expected);
    bool past = read_results(run, result, &got);
    sort(expected.all, expected.count, sizeof(*expected.all));
    sort(got.all, got.count, sizeof(*got.all));
    bool same = expected.count == got.count;
    for (size_t i = 0; same && i < got.count; i++)
        same = expected.all[i] == got.all[i];
    if (!same || !past)
        (void)fprintf(stderr, "seed %" PRIu64 ": %s has %s (%zu, expected %zu) %s\n", run->seed,
            result->topic, same ? "results of the future" : "other results", got.count,
            expected.count, engine_info(&run->engine, result->topic).error);
    run->totals[RESULTS] += got.count;
    run->totals[ON_DISK] += engine_has_files(&run->engine, result->topic);
    mem_free(expected.all);
    mem_free(got.all);
    return !same || !past;
}

static int compare_late(struct run *run)
{
    static const char *const names[] = { "alone", "summed", "early-alone", "early-summed" };
    int status = 0;
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        uint64_t late = engine_info(&run->engine, names[i]).late;
        uint64_t expected = 2 * run->late; /* each of the two stores counts */
        if (late != expected)
            (void)fprintf(stderr,
                "seed %" PRIu64 ": %s has %" PRIu64 " late, expected %" PRIu64 "\n", run->seed,
                names[i], late, expected);
        status |= late != expected;
    }
    run->totals[LATE] += run->late;
    return status;
}

/* Compare the changes at once, and the final results after their windows have closed. */
static int compare_all(struct run *run)
{
    int status = 0;
    for (int i = 0; i < STREAMS; i++)
        sort(run->committed[i].all, run->committed[i].count, sizeof(struct timed_event));
    for (int changes = 1; changes >= 0; changes--) {
        engine_pass(&run->engine, changes ? 3000 : 60000);
        for (size_t i = 0; i < ARRAY_COUNT(results); i++)
            status |= results[i].changes == changes && compare(run, &results[i]);
    }
    return status | compare_late(run);
}

/* ---- the program ----------------------------------------------------------------------------- */

static int perform(uint64_t seed, uint64_t *totals)
{
    const mr_module *const builtins[] = { time_module(), NULL };
    struct run *run = mem_zalloc(1, sizeof(*run));
    struct engine *engine = &run->engine;
    run->seed = seed;
    run->totals = totals;
    engine_begin(engine, run->seed, builtins);
    engine->storage_config.wal_file_bytes = WAL_BYTES;
    engine->sim.faults.latency_max_ns = 2000000;
    engine->sim.faults.cold_read = 2000;
    run->random = random_seeded(run->seed ^ 0x71e3);
    engine_open(engine);
    for (int i = 0; i < STREAMS; i++) {
        engine_make_topic(engine, punctual[i], DEVICES + 1);
        engine_make_topic(engine, buffered[i], DEVICES + 1);
    }
    for (int i = 0; i < STREAMS * DEVICES; i++)
        run->devices[i] = (struct device){ .stream = i % STREAMS, .partition = i / STREAMS };
    load_all(run);
    live(run);
    int status = compare_all(run);
    for (int i = 0; i < STREAMS; i++)
        mem_free(run->committed[i].all);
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
