/*
 * history.h - simulates a storage, and compares it with a model of its history. For sim_storage,
 * sim_exhaustive and sim_mutants.
 *
 * The history contains every commit in order (appended batches, a changed key, a created or deleted
 * topic, a raised log start offset), and which durability the storage promised when it acknowledged
 * the commit. After each start of the storage the following must be true:
 *
 *   1. The storage contains a prefix of the history: exactly the first k commits, with all their
 *      changes.
 *   2. These k commits include everything that had to survive. After a kill this is everything that
 *      was acknowledged. After a power cut or a failed sync it is everything that was acknowledged
 *      or visible as durable, and, with durability=interval, everything older than the interval.
 *   3. Every batch has its original CRC, and offsets have no gaps.
 *   4. The last batch of each producer is a duplicate, and its next sequence is accepted.
 *   5. After an unclean stop all leader epochs are higher than before.
 *
 * While the storage runs, it acknowledges nothing after a fatal error, opens no more files than the
 * limits allow, and returns only batches that are in the history at this offset.
 *
 * If one of these checks fails, the program prints the seed and the difference, and exits with 1. A
 * "life" is the time between a start of the storage and its stop or crash.
 */
#ifndef TESTS_SIM_STORAGE_HISTORY_H
#define TESTS_SIM_STORAGE_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "storage/storage.h"
#include "tests/sim/machine/sim.h"

enum { SLOTS = 4, PARTITIONS = 3, KEYS = 6, PARTS_MAX = 4, GHOSTS_MAX = 8, STUCK_STEPS = 200000 };

/* Each slot is a topic with another durability. Several topic configurations give the same
 * durability (see `manners` in history.c). */
enum { SLOT_ACKS, SLOT_FSYNC, SLOT_INTERVAL, SLOT_OS };

enum op_kind { OP_APPEND, OP_PUT, OP_CREATE, OP_DELETE, OP_RAISE };

struct history_part {
    int slot, partition;
    int64_t base;
    int32_t count, epoch;
    uint32_t crc;
};

/* A commit of the history. */
struct op {
    enum op_kind kind;
    struct history_part parts[PARTS_MAX];
    int part_count;
    int key; /* OP_PUT */
    uint64_t value;
    int slot; /* OP_CREATE, OP_DELETE, OP_RAISE */
    struct uuid id;
    int partition; /* OP_RAISE */
    int64_t start;
    bool durable; /* once acknowledged, the commit must survive a power cut */
    /* with durability=interval: the acknowledged commit must survive a power cut if it is older
     * than the interval */
    bool interval;
    bool acked;
    int64_t acked_ns;
    bool shown; /* a consumer may have read the commit before the crash */
};

/* The expected content of the storage. */
struct state {
    bool present[SLOTS];
    struct uuid ids[SLOTS];
    int64_t starts[SLOTS][PARTITIONS], ends[SLOTS][PARTITIONS];
    uint64_t keys[KEYS]; /* 0: no value */
};

struct pending_commit {
    struct write_batch writes;
    struct storage_model *model;
    size_t op;
};

/* Commits that a recovery did not find. If the storage acknowledges nothing after that recovery,
 * the next recovery may still find them (see wal_recovery.c). */
struct ghosts {
    size_t base; /* number of commits in the history before `ops` */
    struct op *ops;
    size_t count;
};

struct history_totals {
    uint64_t operations, commits, reads, refused, full, kills, powers, closes, recovery_crashes;
    uint64_t failures_stopped, lost_commits, kept_unacked, duplicates_checked, back, raises, births,
        freed, flushes, larges_given_up;
    uint64_t flips, misdirected, zeroed, deleted, damage_refused, damage_named, damage_harmless;
    struct storage_stats storage;
    struct sim_counts sim;
};

struct storage_model {
    struct sim sim;
    struct storage *storage;
    struct storage_config config;
    struct random random; /* for the operations; the machine has its own random numbers */
    struct op *ops;
    size_t op_count, op_capacity;
    struct ghosts ghosts[GHOSTS_MAX];
    size_t ghost_count;
    struct pending_commit **flights;
    size_t pending_count, pending_capacity;
    int32_t epochs[SLOTS][PARTITIONS];
    size_t stopped;     /* number of commits at the last clean stop */
    bool failed;        /* the write-ahead log reported a fatal error: a real process would abort */
    bool calm;          /* no crashes in recovery */
    bool small;         /* batches have only a few hundred bytes */
    bool closed, young; /* young: most starts end early by a crash */
    bool damaged;       /* life_damage is running a check */
    int64_t late_ns;    /* the longest time between two turns of the loop in this life */
    uint64_t seed;
    const char *label;    /* printed with an error; NULL: none */
    uint64_t sync_errors; /* number of failed syncs in earlier lives */
    struct history_totals *totals;
};

void fail(struct storage_model *model, const char *format, ...) PRINTF_LIKE(2, 3) NORETURN;
/* Start a storage in an empty directory. `seed` also determines the operations. */
void model_begin(struct storage_model *model, uint64_t seed, struct history_totals *totals);
/* Start a copy of the model on the disk that a power cut of `from` would leave (sim_cut), while
 * `from` continues. Call life_note and survivors_least before, and life_check afterwards. */
void model_branch(struct storage_model *model, const struct storage_model *from,
    const struct sim_image *disk, uint64_t seed);
/* Return a hash of everything in the history that life_check depends on. */
uint64_t model_hash(const struct storage_model *model);
/* Kill the process, add the counts of the storage to the totals, and free everything. */
void model_end(struct storage_model *model);
/* Run until the virtual time `until_ns`. After each event the function calls storage_end_iteration,
 * like the broker's loop. late: do not call it, as if the loop was delayed. */
void model_run_until(struct storage_model *model, int64_t until_ns, bool late);

/* These functions run a random operation. If the storage refuses a commit, the history does not
 * change. */
void do_append(struct storage_model *model);
void do_append_to(struct storage_model *model, int (*logs)[2], int count, int16_t acks);
/* Start to write a record batch that is larger than the limit of a write batch (large_batch.h). The
 * test commits it when all of it is written. */
void do_large(struct storage_model *model);
void do_put(struct storage_model *model);
/* Create topic `slot`, or delete it if it exists. */
void do_topic(struct storage_model *model, int slot);
void do_raise(struct storage_model *model);
void do_read(struct storage_model *model);

/* End the life by a crash or a stop, start the storage again, and check it. unclean false: the
 * crash happened during a stop, so the next start may treat the stop as clean. */
void life_crash(struct storage_model *model, bool power, bool unclean);
void life_close(struct storage_model *model);
/* Open the storage until it succeeds. Returns whether a power cut or a failed sync happened in a
 * recovery. */
bool life_open(struct storage_model *model);

/* Read below the high watermark and compare every batch with the history. Returns the next offset
 * or -errno; -ECANCELED: the storage has crashed. */
int64_t read_try(struct storage_model *model, struct log *log, int slot, int64_t from, size_t max);

/* The steps of life_crash and life_close, for tests that end a life in other ways. */
size_t survivors_least(struct storage_model *model, bool power);
void pending_drop_all(struct storage_model *model);
struct state state_of(const struct storage_model *model, size_t count);
bool state_matches(struct storage_model *model, const struct state *state);
struct log *log_of(struct storage_model *model, int slot, int partition);
const struct history_part *part_at(
    const struct storage_model *model, size_t count, int slot, int partition, int64_t offset);
/* Store which leader epochs clients may know at the end of the life. Call this function before
 * life_drop. */
void life_note(struct storage_model *model);
struct storage_hooks model_hooks(struct storage_model *model);
/* Stop the storage and wait until it is closed. Returns false if the storage has crashed
 * meanwhile. */
bool storage_stop(struct storage_model *model);
/* Kill the process or cut the power, free the storage, and restart the machine. */
void life_drop(struct storage_model *model, bool power);
/* Open the storage and compare it with the history. It must contain at least the first `least`
 * commits, or `least_power` after a power cut during recovery. Removes lost commits from the
 * history. */
void life_check(struct storage_model *model, size_t least, size_t least_power, bool unclean);
void stats_add(struct storage_model *model);
/* Damage synced data between two lives. Each check uses a copy of the disk with one error: flipped
 * bits, a misdirected or lost write, or a deleted file. The storage must refuse to start and name
 * the reason, report the damaged log, or refuse to read the damaged records. All other data must be
 * complete and correct. The next life uses the original disk. */
void life_damage(struct storage_model *model);
void totals_add_sim(struct storage_model *model);

#endif
