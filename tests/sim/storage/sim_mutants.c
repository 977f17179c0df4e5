/*
 * sim_mutants - checks that the tests detect a missing durability rule.
 *
 *     sim_mutants [--seconds=N] [--list] [NAME...]
 *
 * This program contains a build of storage/ that can disable each rule of
 * storage/wal/durability_rules.h. For each rule, or each NAME, a child process runs seeds of
 * sim_storage and sim_compaction without the rule until one fails. If the same seed passes with all
 * rules, the missing rule is detected ("caught"). The unit tests mutant_* are tried in the same
 * way. The order is: the seed or unit test that a hint names; the first FIRST_SEEDS seeds; all unit
 * tests; further seeds for N seconds (default 120). The last line is `caught N of N rules`. The
 * exit code is 1 if a missing rule was not detected.
 *
 * A hint only saves time. "(hint?)" in the output means that the hint does not work any more, and
 * needs a new value.
 */
#include <ftw.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "storage/wal/durability_rules.h"
#include "tests/sim/storage/campaign.h"
#include "tests/sim/storage/compaction_run.h"

enum { OPERATIONS = 1000, FIRST_SEEDS = 24 };

static const struct {
    const char *name, *text;
} rules[] = {
#define DURABILITY_RULE_ROW(name, text) { #name, text },
    DURABILITY_RULES(DURABILITY_RULE_ROW)
#undef DURABILITY_RULE_ROW
};

static const char *const units[] = { "mutant_wal", "mutant_wal_damage", "mutant_verify" };
enum { NO_UNIT, WAL, WAL_DAMAGE, VERIFY }; /* index in `units` + 1 */

static const struct hint {
    uint64_t seed; /* 0: none */
    size_t unit;
} hints[DURABILITY_RULE_COUNT] = {
    [DURABILITY_RULE_WAL_SYNC_FAILS] = { .seed = 14 },
    [DURABILITY_RULE_WAL_MARK] = { .unit = WAL },
    [DURABILITY_RULE_WAL_PREPARE_ZEROS] = { .unit = WAL_DAMAGE },
    [DURABILITY_RULE_WAL_OPEN_DIR_SYNC] = { .unit = WAL },
    [DURABILITY_RULE_WAL_REWRITE] = { .seed = 54 },
    [DURABILITY_RULE_WAL_CREATE_DIR_SYNC] = { .seed = 2 },
    [DURABILITY_RULE_WAL_HOLES] = { .unit = WAL_DAMAGE },
    [DURABILITY_RULE_WAL_FILE_HEADER_CRC] = { .unit = WAL_DAMAGE },
    [DURABILITY_RULE_WAL_HEADER_CRC] = { .unit = WAL_DAMAGE },
    [DURABILITY_RULE_WAL_CHAIN] = { .unit = WAL },
    [DURABILITY_RULE_WAL_PAYLOAD_CRC] = { .unit = WAL },
    [DURABILITY_RULE_WAL_RESUME_FITS] = { .unit = WAL_DAMAGE },
    [DURABILITY_RULE_WAL_DAMAGE] = { .unit = WAL },
    [DURABILITY_RULE_WAL_SEARCH] = { .unit = WAL },
    [DURABILITY_RULE_WAL_BOOT] = { .unit = WAL_DAMAGE },
    [DURABILITY_RULE_WAL_BOOT_FORGET] = { .unit = WAL_DAMAGE },
    [DURABILITY_RULE_WAL_BOUNDARY] = { .unit = WAL_DAMAGE },
    [DURABILITY_RULE_SLOT_IN_TURN] = { .unit = VERIFY },
    [DURABILITY_RULE_SLOT_REWRITE] = { .seed = 630 },
    [DURABILITY_RULE_SLOT_HEADER_CRC] = { .unit = VERIFY },
    [DURABILITY_RULE_SLOT_BODY_CRC] = { .seed = 86 },
    [DURABILITY_RULE_SLOT_FAILS] = { .seed = 5 },
    [DURABILITY_RULE_RECYCLE_AFTER_SLOT] = { .seed = 294 },
    [DURABILITY_RULE_LARGE_DIR_SYNC] = { .seed = 32 },
    [DURABILITY_RULE_READ_EPOCH] = { .unit = VERIFY },
    [DURABILITY_RULE_CLEAN_STABLE] = { .seed = 12 },
    [DURABILITY_RULE_CLEAN_CHECK] = { .seed = 231 },
    [DURABILITY_RULE_MADE_DIR_SYNC] = { .seed = 1605 },
    [DURABILITY_RULE_FORMAT_REWRITE] = { .seed = 8 },
};

/* Memory that this process shares with the child process. */
struct report {
    uint64_t seed;    /* the seed that is running */
    uint64_t reached; /* number of times that the code has checked the rule */
};

static int fallen = -1;
static struct report *report;

bool durability_rule_applies(enum durability_rule rule)
{
    if ((int)rule != fallen)
        return true;
    report->reached++;
    return false;
}

static double now_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* The seeds to run, and a time limit in seconds. */
struct range {
    uint64_t first, count, seconds;
};

static void child(int rule, const struct range *range)
{
    struct history_totals totals = { 0 };
    struct compaction_totals compaction = { 0 };
    struct campaign campaign = { .operations = OPERATIONS };
    fallen = rule;
    if (rule >= 0) {
        (void)freopen("/dev/null", "w", stdout);
        (void)freopen("/dev/null", "w", stderr);
        struct rlimit none = { 0 };
        (void)setrlimit(RLIMIT_CORE, &none);
    }
    (void)alarm((unsigned)range->seconds + 20); /* the missing rule may cause an endless loop */
    double until = now_s() + (double)range->seconds;
    for (uint64_t i = 0; i < range->count && now_s() < until; i++) {
        uint64_t seed = report->seed = range->first + i;
        (void)campaign_run(&campaign, seed, &totals);
        (void)compaction_run(seed, OPERATIONS, false, &compaction);
    }
    _exit(0);
}

/* Run seeds in a child process. Returns whether one of them failed. */
static bool run_child(int rule, const struct range *range, char *how, size_t size)
{
    report->seed = 0;
    (void)fflush(NULL);
    pid_t pid = fork();
    if (pid < 0) {
        perror("fork");
        exit(2);
    }
    if (pid == 0)
        child(rule, range);
    int status;
    (void)waitpid(pid, &status, 0);
    if (WIFSIGNALED(status))
        (void)snprintf(how, size, "signal %d", WTERMSIG(status));
    else
        (void)snprintf(how, size, "%s", WEXITSTATUS(status) ? "oracle" : "");
    return WIFSIGNALED(status) || WEXITSTATUS(status);
}

/* Return whether a seed fails without the rule and passes with all rules. */
static bool misses(size_t rule, const struct range *range, char *how, size_t size)
{
    char why[32];
    if (!run_child((int)rule, range, how, size))
        return false;
    uint64_t seed = report->seed, reached = report->reached;
    struct range same = { .first = seed, .count = 1, .seconds = range->seconds };
    bool broken = run_child(-1, &same, why, sizeof(why));
    report->seed = seed;
    report->reached = reached;
    if (broken)
        printf("with all rules in force, seed %" PRIu64 " fails (%s)\n", seed, why);
    return !broken;
}

static int remove_entry(const char *path, const struct stat *stat, int type, struct FTW *ftw)
{
    return remove(path);
}

/* Return whether a unit test fails. disabled: the rule to disable; NULL: all rules apply. A test
 * that fails does not remove its files, so it gets a directory for them. */
static bool unit_fails(const char *program, const char *unit, const char *disabled)
{
    const char *slash = strrchr(program, '/');
    int len = slash ? (int)(slash - program) : 1;
    char path[4096], directory[4096];
    const char *parent = getenv("TMPDIR");
    (void)snprintf(path, sizeof(path), "%.*s/%s", len, slash ? program : ".", unit);
    (void)snprintf(
        directory, sizeof(directory), "%s/millrace-mutant-XXXXXX", parent ? parent : "/tmp");
    if (!mkdtemp(directory)) {
        perror(directory);
        exit(2);
    }
    (void)fflush(NULL);
    pid_t pid = fork();
    if (pid == 0) {
        (void)freopen("/dev/null", "w", stdout);
        (void)freopen("/dev/null", "w", stderr);
        (void)setenv("TMPDIR", directory, 1);
        (void)unsetenv("MILLRACE_DISABLED_RULE");
        if (disabled)
            (void)setenv("MILLRACE_DISABLED_RULE", disabled, 1);
        /* limit in seconds; the slowest unit test needs 26 s on an idle machine */
        (void)alarm(300);
        (void)execl(path, path, "--jobs", "1", (char *)NULL);
        /* if Criterion is not installed, the program does not exist: count this as passed */
        _exit(0);
    }
    int status = 0;
    (void)waitpid(pid, &status, 0);
    (void)nftw(directory, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
    return pid > 0 && status != 0;
}

/* Return whether a unit test passes with all rules and fails without this one. */
static bool unit_misses(const char *program, size_t i, size_t rule)
{
    /* results of the unit tests with all rules; each runs only once */
    static enum { UNKNOWN, PASSES, FAILS } alone[ARRAY_COUNT(units)];
    if (alone[i] == UNKNOWN) {
        alone[i] = unit_fails(program, units[i], NULL) ? FAILS : PASSES;
        if (alone[i] == FAILS)
            printf("with all rules in force, %s fails\n", units[i]);
    }
    return alone[i] == PASSES && unit_fails(program, units[i], rules[rule].name);
}

static bool is_named(int argc, char **argv, const char *name)
{
    bool any = false, named = false;
    for (int i = 1; i < argc; i++) {
        any |= argv[i][0] != '-';
        named |= strcmp(argv[i], name) == 0;
    }
    return named || !any;
}

/* Return the unit test that detects the missing rule, as its index in `units` + 1; 0: there is
 * none. */
static size_t try_units(const char *program, size_t rule)
{
    for (size_t i = 0; i < ARRAY_COUNT(units); i++) {
        if (unit_misses(program, i, rule))
            return i + 1;
    }
    return NO_UNIT;
}

/* Search for a test that detects the missing rule, and describe it in `how`. Returns false if there
 * is none. */
static bool search(const char *program, size_t rule, uint64_t seconds, char *how, size_t size)
{
    const struct hint *hint = &hints[rule];
    const struct range hinted = { hint->seed, 1, seconds };
    const struct range near = { 1, FIRST_SEEDS, seconds };
    const struct range far = { FIRST_SEEDS + 1, UINT64_MAX, seconds };
    size_t unit = hint->unit && unit_misses(program, hint->unit - 1, rule) ? hint->unit : NO_UNIT;
    if (!unit && hint->seed && misses(rule, &hinted, how, size))
        return true;
    bool caught = !unit && misses(rule, &near, how, size);
    if (!unit && !caught)
        unit = try_units(program, rule);
    if (unit) {
        report->reached = 1;
        (void)snprintf(how, size, "%s%s", units[unit - 1], unit == hint->unit ? "" : " (hint?)");
        return true;
    }
    if (!caught && !misses(rule, &far, how, size))
        return false;
    size_t len = strlen(how);
    bool is_far = report->seed > FIRST_SEEDS || hint->seed || hint->unit;
    (void)snprintf(how + len, size - len, "%s", is_far ? " (hint?)" : "");
    return true;
}

static bool try_rule(const char *program, size_t i, uint64_t seconds)
{
    char how[64];
    double began = now_s();
    *report = (struct report){ 0 };
    bool caught = search(program, i, seconds, how, sizeof(how));
    printf("%-24s %-9s %s", rules[i].name, caught ? "caught" : "SURVIVED",
        caught ? how : rules[i].text);
    if (report->seed)
        printf(", seed %" PRIu64, report->seed);
    printf(", %.1f s%s\n", now_s() - began, report->reached ? "" : " (never reached)");
    return caught;
}

int main(int argc, char **argv)
{
    uint64_t seconds = 120;
    bool list = false;
    for (int i = 1; i < argc; i++) {
        if (strncmp(argv[i], "--seconds=", 10) == 0)
            seconds = strtoull(argv[i] + 10, NULL, 10);
        list |= strcmp(argv[i], "--list") == 0;
    }
    for (size_t i = 0; list && i < ARRAY_COUNT(rules); i++)
        printf("%-24s %s\n", rules[i].name, rules[i].text);
    if (list)
        return 0;
    report = mmap(NULL, sizeof(*report), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (report == MAP_FAILED)
        return 2;
    size_t count = 0, caught = 0;
    for (size_t i = 0; i < ARRAY_COUNT(rules); i++) {
        if (!is_named(argc, argv, rules[i].name))
            continue;
        count++;
        caught += try_rule(argv[0], i, seconds);
    }
    printf("caught %zu of %zu rules\n", caught, count);
    return caught == count && count > 0 ? 0 : 1;
}
