/*
 * sim.h - a simulated machine in one thread and virtual time: disk, clock and thread pool as a
 * struct platform. A seed determines everything that happens.
 *
 * The simulated disk keeps two versions of each file: the bytes that a reader sees, and the bytes
 * on the medium. A write changes what readers see. A sync or a durable write copies the bytes to
 * the medium. File names reach the medium with sync_dir. A machine or process can end in two ways:
 *
 *   sim_kill    kills the process. Readers still see all written bytes. Of an asynchronous write in
 *               flight, only a first part was written.
 *   sim_power   cuts the power. Each unsynced sector of 512 bytes, file size and file name is kept
 *               or lost, as the seed determines.
 *
 * After sim_kill or sim_power no job or disk operation finishes any more, and every call fails with
 * -EIO. The owner then destroys everything that uses the platform, calls sim_restart, and opens it
 * again. Jobs of the thread pool run at a time that the seed determines. A kill happens between two
 * jobs, or inside a job if `crash_after` is set.
 *
 * sim_trace_hash returns the same value for every run of a seed.
 */
#ifndef TESTS_SIM_MACHINE_SIM_H
#define TESTS_SIM_MACHINE_SIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "storage/platform/platform.h"

enum { SIM_SECTOR = 512 };

/* The probability of each fault per call, in units of 1/10,000. */
struct sim_faults {
    uint32_t read_error;  /* a read fails with -EIO */
    uint32_t write_error; /* a write fails with -EIO, blocking or asynchronous */
    /* a sync fails with -EIO; afterwards all pages count as clean, but some of them are not on the
     * medium */
    uint32_t sync_error;
    uint32_t no_space;      /* a blocking write or fallocate fails with -ENOSPC */
    uint32_t sync_no_space; /* a sync fails with -ENOSPC and has the effects of sync_error */
    uint32_t dir_error;     /* sync_dir fails with -EIO, and the names are not on the medium */
    uint32_t cold_read;     /* read_nowait returns -EAGAIN */
    uint32_t spike;         /* an asynchronous operation or a job takes a hundred times as long */
    uint64_t capacity; /* bytes for all files; writes beyond it fail with -ENOSPC. 0: no limit */
    /* a durable write does not also flush earlier writes from the disk's cache */
    bool fua;
    bool no_direct;         /* DISK_DIRECT has no effect */
    bool no_fallocate;      /* fallocate fails with -EOPNOTSUPP */
    int64_t latency_max_ns; /* the longest time of an asynchronous operation or a job; at least 1 */
    /* These calls return success, but have no effect. Used to test whether the simulations detect
     * the loss. */
    bool skip_sync, skip_sync_dir, skip_durable;
};

struct sim_counts {
    uint64_t reads, writes, durable_writes, syncs, dir_syncs, jobs, events;
    uint64_t read_errors, write_errors, sync_errors, no_space, cold_reads;
    uint64_t sync_no_space, dir_errors, spikes, clock_jumps;
    uint64_t kills, powers, sectors_lost, sectors_kept, names_lost, names_kept, torn_writes;
};

struct sim {
    struct disk disk; /* must be the first member (disk.h) */
    struct clock clock;
    struct work work;
    struct timers timers;
    struct random random;
    struct buffer_pool buffers;
    struct platform platform; /* contains pointers to the members above */
    struct sim_faults faults;
    struct sim_counts counts;
    int64_t now_ns;
    bool disturbed; /* see sim_disturb_clock */
    int64_t wall_start_ms;
    int64_t clock_error_ms;   /* the sum of all sim_jump: how far the wall clock is ahead */
    int64_t latency_worst_ns; /* longest latency of an operation or job since the start */
    /* Number of blocking calls until the process crashes; -1: it does not crash. After the crash
     * `dead` is true, and every call fails with -EIO. The caller that gets this error returns, and
     * calls sim_kill or sim_power. */
    int64_t crash_after;
    bool dead;
    uint64_t boot_id;     /* changes with each power cut */
    uint64_t disk_errors; /* failed writes and syncs since the start */
    bool top_made;        /* a top-level directory was created, so a power cut can lose its name */
    /* The next power cut keeps the i-th unsynced item if bit i of the pattern is set, and chooses
     * randomly after the 64th. `decisions` is then the number of items. */
    bool pattern_on;
    uint64_t pattern;
    uint32_t decisions;
    bool exact_sync_all; /* sync_all reports every error; otherwise it loses half of them */
    bool verbose;        /* print the lines of platform_log */
    uint64_t said[4];    /* number of log lines, by enum log_level */
    uint64_t trace;
    struct list files, names, pending_ops, pending_jobs, finished_jobs;
    uint64_t next_id;
    uint32_t open_files;
};

void sim_init(struct sim *sim, uint64_t seed);
void sim_done(struct sim *sim);

/* Run the next event: an asynchronous operation, a job or a timer. Advances the clock to its time.
 * Returns false if there is no event. */
bool sim_step(struct sim *sim);
/* Return the time of the next event; INT64_MAX: there is none. */
int64_t sim_next_ns(const struct sim *sim);
/* Run all events until virtual time `until_ns`, and set the clock to it. */
void sim_run_until(struct sim *sim, int64_t until_ns);

/* End the process (sim_kill) or the machine (sim_power). Pending operations, jobs and timers are
 * dropped. */
void sim_kill(struct sim *sim);
void sim_power(struct sim *sim);
/* Make the platform usable again after sim_kill or sim_power. All files must be closed before. */
void sim_restart(struct sim *sim);

/* Set the wall clock forward or back. No time passes. */
void sim_jump(struct sim *sim, int64_t by_ms);
/* Correct the wall clock if it is wrong; otherwise set it to 1970, or decades ahead. From now on,
 * each restart may also set it to 1970 or correct it. No process starts with a clock that is ahead,
 * because it could not distinguish this from time that has passed. */
void sim_disturb_clock(struct sim *sim);
/* Correct the wall clock, and let restarts keep it. */
void sim_calm_clock(struct sim *sim);
/* Let time pass while the machine is suspended: only the wall clock goes on. */
void sim_suspend(struct sim *sim, int64_t for_ms);
/* Return the time that a right wall clock would show. */
int64_t sim_true_ms(const struct sim *sim);

/* Add data to the trace hash. */
void sim_note(struct sim *sim, const void *data, size_t len);
uint64_t sim_trace_hash(const struct sim *sim);

/* Flip the bits of `mask` in a byte of a file, in both versions of the file. Returns -ENOENT if the
 * file does not exist or is too short. */
int sim_flip(struct sim *sim, const char *path, uint64_t position, uint8_t mask);
/* A copy of the disk as processes see it, to continue from the same state several times. No file
 * may be open. sim_load can load an image any number of times. */
struct sim_image;
struct sim_image *sim_save(struct sim *sim);
void sim_load(struct sim *sim, const struct sim_image *image);
void sim_image_free(struct sim_image *image);
/* sim_still copies the state of a running machine, including the medium and the operations in
 * flight; files may be open. sim_cut computes the disk that a power cut in this state would leave.
 * `pattern`: see struct sim. */
struct sim_image *sim_still(struct sim *sim);
struct sim_image *sim_cut(const struct sim *sim, const struct sim_image *still, uint64_t pattern,
    uint32_t *ret_decisions);
/* Return a hash of the names, order and contents of the files in an image of sim_cut. If two hashes
 * are equal, the next start behaves in the same way on both disks. */
uint64_t sim_image_hash(const struct sim_image *image);

/* Damage both versions of a file. sim_misdirect copies bytes of one file over those of another, or
 * of the same file. sim_zero clears a range, as if a write had never reached the disk. sim_lose
 * removes the name of a file. Returns -ENOENT if the file does not exist or is too short. */
int sim_misdirect(struct sim *sim, const char *from, uint64_t from_position, const char *to,
    uint64_t to_position, size_t len);
int sim_zero(struct sim *sim, const char *path, uint64_t position, size_t len);
int sim_lose(struct sim *sim, const char *path);
/* Call `each` for all files that processes see, in order of creation. */
void sim_each_file(
    struct sim *sim, void (*each)(void *context, const char *path, uint64_t size), void *context);

#endif
