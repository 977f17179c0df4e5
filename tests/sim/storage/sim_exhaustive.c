/*
 * sim_exhaustive - cuts the power at every point of small workloads, and tries every subset of the
 * unsynced data.
 *
 *     sim_exhaustive [--seconds=N] [--length=N | WORKLOAD...]
 *
 * A workload is a sequence of operations on existing topics. Each operation is one letter (see
 * operate()). Without arguments the program runs the workloads of the table below. --length adds
 * all workloads of up to N operations. The power is cut at each event (an asynchronous operation or
 * job ends, a timer fires) and before each blocking call of a job. Each unsynced sector, file size
 * and name can be kept or lost, and every combination is tried. If there are more than
 * DECISIONS_MAX of them, the program tries only WIDE_STATES combinations: none kept, all kept, only
 * one kept, only one lost, and random ones. It prints the number of such points.
 *
 * The storage recovers each resulting disk, and the result is compared with the model of history.h.
 * In one of three cases the recovery crashes, too. Disks with the same files and the same history
 * are checked only once.
 *
 * If a check fails, the program prints the workload. Running this workload alone repeats the
 * failure. The last line has the number of disks, and says whether --seconds ended the program
 * early.
 */
#include <ctype.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <xxhash.h>

#include "protocol/base/mem.h"
#include "tests/sim/storage/history.h"

enum { DECISIONS_MAX = 14, WIDE_STATES = 4096, SETTLE_MS = 6000 };
enum { LENGTH_MAX = 6 };
enum { FILE_SIZE = 64 * 1024, FILE_REST = 5000 };

static const struct {
    const char *letters, *text;
} workloads[] = {
    { "AAA", "one log, durable" },
    { "OOA", "a batch that is not durable before one that is" },
    { "oouA", "... in one write" },
    { "UPU", "units across two logs, and a put between" },
    { "aupA", "... all in one write" },
    { "ACAC", "checkpoints: both slots, and the first again" },
    { "OPCPC", "a state that changes between them" },
    { "DODOD", "a topic that goes, comes and goes" },
    { "RAC", "rolls, written back and synced" },
    { "RCDRC", "segments that are deleted, and made again" },
    { "ORCORC", "rolls, twice" },
    { "AUOPCR", "one of each" },
    { "UPDAUC", "... without rolls" },
    { "FAAUC", "over the end of a file of the write-ahead log" },
    { "FaoupC", "... in one write" },
    { "FOCAC", "... and that file is recycled" },
};

static const char letters[] = "AOUPCRD"; /* the operations: see operate() */

struct set {
    uint64_t *keys; /* 0: unused */
    size_t count, capacity;
};

struct search {
    uint64_t asked, workloads, points, wide, states, verified;
    uint32_t widest;
    struct set seen;
    struct history_totals totals;
    double until_s; /* 0: no limit */
};

struct run {
    struct storage_model model;
    struct search *search;
    const char *workload;
    /* number of the blocking call before which the power is cut; -1: cut it at each event */
    int64_t call;
    int64_t events;
};

/* Add a key. Returns false if the set already contains it. */
static bool set_add(struct set *set, uint64_t key)
{
    if (set->count * 2 >= set->capacity) {
        struct set old = *set;
        *set = (struct set){ .capacity = old.capacity ? old.capacity * 2 : 1 << 16 };
        set->keys = mem_zalloc(set->capacity, sizeof(*set->keys));
        for (size_t i = 0; i < old.capacity; i++) {
            if (old.keys[i])
                (void)set_add(set, old.keys[i]);
        }
        mem_free(old.keys);
    }
    key += key == 0;
    size_t at = key & (set->capacity - 1);
    for (; set->keys[at]; at = (at + 1) & (set->capacity - 1)) {
        if (set->keys[at] == key)
            return false;
    }
    set->keys[at] = key;
    set->count++;
    return true;
}

static double now_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static bool is_over(const struct search *search)
{
    return search->until_s > 0 && now_s() > search->until_s;
}

/* ---- states -------------------------------------------------------------------------------- */

static uint64_t pattern_of(uint64_t i, uint32_t decisions)
{
    if (decisions <= DECISIONS_MAX)
        return i;
    if (i < 2)
        return i ? UINT64_MAX : 0;
    uint64_t one = UINT64_C(1) << ((i - 2) % 64);
    if (i < 2 + 128)
        return i < 2 + 64 ? one : ~one;
    struct random random = random_seeded(i);
    return random_u64(&random);
}

static void state_verify(const struct run *run, const struct sim_image *disk, size_t least,
    uint64_t pattern, uint64_t key)
{
    struct storage_model model;
    char label[160];
    (void)snprintf(label, sizeof(label),
        "workload %s, %s %" PRId64 ", pattern %#" PRIx64 " (sim_exhaustive %s)", run->workload,
        run->call < 0 ? "event" : "call", run->call < 0 ? run->events : run->call, pattern,
        run->workload);
    model_branch(&model, &run->model, disk, key);
    model.label = label;
    model.calm = key % 3 != 0;
    life_check(&model, least, least, true);
    model_end(&model);
}

/* Try every subset of the data that is unsynced now. */
static void point_try(struct run *run)
{
    struct search *search = run->search;
    struct storage_model *model = &run->model;
    life_note(model);
    size_t least = survivors_least(model, true);
    uint64_t facts = model_hash(model) + least;
    struct sim_image *still = sim_still(&model->sim);
    uint32_t open = 0, decisions;
    uint64_t states = 1;
    for (uint64_t i = 0; i < states && !is_over(search); i++) {
        uint64_t pattern = pattern_of(i, open);
        struct sim_image *disk = sim_cut(&model->sim, still, pattern, &decisions);
        if (i == 0) { /* the first cut has returned the number of unsynced items */
            open = decisions;
            states = open > DECISIONS_MAX ? WIDE_STATES : UINT64_C(1) << open;
            search->wide += open > DECISIONS_MAX;
            search->widest = open > search->widest ? open : search->widest;
        }
        uint64_t parts[] = { sim_image_hash(disk), facts };
        uint64_t key = XXH3_64bits(parts, sizeof(parts));
        search->states++;
        if (set_add(&search->seen, key)) {
            search->verified++;
            state_verify(run, disk, least, pattern, key);
        }
        sim_image_free(disk);
    }
    sim_image_free(still);
    search->points++;
}

/* ---- workloads ----------------------------------------------------------------------------- */

static void run_time(struct run *run, int64_t ms)
{
    struct storage_model *model = &run->model;
    int64_t until_ns = model->sim.now_ns + ms * CLOCK_NS_PER_MS;
    while (!model->sim.dead && sim_next_ns(&model->sim) <= until_ns) {
        if (run->call < 0)
            point_try(run);
        run->events++;
        (void)sim_step(&model->sim);
        if (!model->sim.dead)
            storage_end_iteration(model->storage);
    }
    if (!model->sim.dead)
        model->sim.now_ns = until_ns;
}

/* Run one operation. If the letter is lower case, the next operation does not wait until this one
 * has finished. */
static void operate(struct run *run, char letter)
{
    struct storage_model *model = &run->model;
    int one[][2] = { { SLOT_FSYNC, 0 } }, loose[][2] = { { SLOT_OS, 0 } };
    int two[][2] = { { SLOT_FSYNC, 0 }, { SLOT_OS, 1 } };
    switch (toupper(letter)) {
    case 'A': do_append_to(model, one, 1, -1); break;  /* a durable batch */
    case 'O': do_append_to(model, loose, 1, 1); break; /* a batch that is not durable */
    case 'U': do_append_to(model, two, 2, -1); break;  /* a write batch with two record batches */
    case 'P': do_put(model); break;
    case 'R': /* batches that fill a segment, so that the log rolls */
        for (int i = 0; i < 3; i++)
            do_append_to(model, loose, 1, 1);
        break;
    case 'D': do_topic(model, SLOT_OS); break; /* delete the topic, or create it again */
    default: break;                            /* 'C': time for a checkpoint */
    }
    if (islower(letter))
        return;
    storage_end_iteration(model->storage);
    run_time(run, letter == 'C' ? SETTLE_MS : 1);
}

/* Fill a file of the write-ahead log until at most FILE_REST bytes are free. */
static void fill(struct storage_model *model)
{
    int loose[][2] = { { SLOT_OS, 0 } };
    uint64_t rest = FILE_SIZE;
    while (rest > FILE_REST) {
        model->small = rest < FILE_SIZE * 5 / 8;
        do_append_to(model, loose, 1, 1);
        CHECK(model->pending_count > 0);
        rest = FILE_SIZE - model->flights[model->pending_count - 1]->writes.end_lsn % FILE_SIZE;
        storage_end_iteration(model->storage);
        model_run_until(model, model->sim.now_ns + 10 * CLOCK_NS_PER_MS, false);
    }
    model->small = true;
}

/* Run a workload, and cut the power before blocking call number `call`. With -1, cut the power in a
 * copy of the machine at each event. Returns false if the workload ended before that call. */
static bool run_workload(struct search *search, const char *workload, int64_t call)
{
    struct run run = { .search = search, .workload = workload, .call = call };
    struct storage_model *model = &run.model;
    model_begin(model, 1, &search->totals);
    model->config.defaults.segment_bytes = 512;
    model->sim.faults.latency_max_ns = 100000;
    model->calm = model->small = true;
    (void)life_open(model);
    do_topic(model, SLOT_FSYNC);
    do_topic(model, SLOT_OS);
    model_run_until(model, SETTLE_MS * CLOCK_NS_PER_MS, false);
    if (*workload == 'F')
        fill(model);
    model->sim.crash_after = call;
    for (const char *at = workload + (*workload == 'F'); *at && !model->sim.dead; at++)
        operate(&run, *at);
    if (!model->sim.dead)
        run_time(&run, SETTLE_MS);
    bool cut = model->sim.dead;
    if (cut)
        point_try(&run);
    model_end(model);
    return cut;
}

static void workload_try(struct search *search, const char *workload, bool tell)
{
    uint64_t points = search->points, states = search->states, verified = search->verified;
    uint64_t wide = search->wide;
    search->asked++;
    if (is_over(search))
        return;
    (void)run_workload(search, workload, -1);
    for (int64_t call = 0; !is_over(search) && run_workload(search, workload, call); call++)
        continue;
    search->workloads += !is_over(search);
    if (!tell)
        return;
    printf("%-8s %3" PRIu64 " crash points (%" PRIu64 " wide), %8" PRIu64 " states, %8" PRIu64
           " new%s\n",
        workload, search->points - points, search->wide - wide, search->states - states,
        search->verified - verified, is_over(search) ? ": the time is over" : "");
    (void)fflush(stdout);
}

/* Try all workloads that begin with the first `len` letters of `workload` and have up to `max`
 * letters. */
static void workloads_try(struct search *search, char *workload, size_t len, size_t max)
{
    for (const char *letter = letters; *letter && len < max; letter++) {
        workload[len] = *letter;
        workload[len + 1] = '\0';
        workload_try(search, workload, false);
        workloads_try(search, workload, len + 1, max);
    }
}

static void tell(const struct search *search)
{
    printf("%" PRIu64 " of %" PRIu64 " workloads, %" PRIu64 " crash points (%" PRIu64
           " with more than %d decisions, at most %u, and %d subsets each), %" PRIu64
           " states, %" PRIu64 " different, each recovered and checked, with %" PRIu64
           " crashes inside recoveries%s\n",
        search->workloads, search->asked, search->points, search->wide, DECISIONS_MAX,
        search->widest, WIDE_STATES, search->states, search->verified,
        search->totals.recovery_crashes,
        search->workloads < search->asked ? "; THE TIME WAS OVER BEFORE THE END" : "");
}

/* Return whether all letters are operations. */
static bool workload_known(const char *workload)
{
    const char *at = workload + (*workload == 'F');
    while (*at && strchr(letters, toupper(*at)))
        at++;
    if (*at)
        (void)fprintf(stderr, "no workload: %s (an F, then letters of %s)\n", workload, letters);
    return *at == '\0';
}

int main(int argc, char **argv)
{
    struct search search = { 0 };
    char workload[LENGTH_MAX + 1] = "";
    bool named = false;
    size_t max = 0;
    /* Keep the memory of freed disks for the next ones. */
    (void)mallopt(M_MMAP_THRESHOLD, 256 << 20);
    (void)mallopt(M_TRIM_THRESHOLD, 256 << 20);
    for (int i = 1; i < argc; i++) {
        if (strncmp(argv[i], "--seconds=", 10) == 0)
            search.until_s = now_s() + strtod(argv[i] + 10, NULL);
        else if (strncmp(argv[i], "--length=", 9) == 0)
            max = strtoul(argv[i] + 9, NULL, 10);
        named |= argv[i][0] != '-';
    }
    for (int i = 1; named && i < argc; i++) {
        if (argv[i][0] == '-')
            continue;
        if (!workload_known(argv[i]))
            return 2;
        workload_try(&search, argv[i], true);
    }
    for (size_t i = 0; !named && i < ARRAY_COUNT(workloads); i++)
        workload_try(&search, workloads[i].letters, true);
    workloads_try(&search, workload, 0, max < LENGTH_MAX ? max : LENGTH_MAX);
    mem_free(search.seen.keys);
    tell(&search);
    return search.verified > 0 ? 0 : 1;
}
