/*
 * wal_test.h - a write-ahead log on the simulated disk, with a model of its expected content.
 *
 * The log is filled with numbered groups. The number of a group determines the lengths and bytes of
 * its records, so a replay can be checked without storing them. After each close or crash,
 * wal_test_open compares the replay with the model: it must have complete groups without a gap, and
 * at least everything that was promised to survive.
 */
#ifndef TESTS_UNIT_STORAGE_WAL_WAL_TEST_H
#define TESTS_UNIT_STORAGE_WAL_WAL_TEST_H

#include "storage/wal/wal.h"
#include "tests/sim/machine/sim.h"

enum { WAL_TEST_GROUPS_MAX = 60000, WAL_TEST_FILE_BYTES = 64 << 10 };

struct wal_test_group {
    uint64_t number, lsn, end; /* `lsn`: position of the first record */
    bool damaged;              /* a record of this group was replayed as damaged */
};

struct wal_test {
    struct sim sim;
    struct wal_config config;
    struct wal *wal;
    uint64_t from; /* end of the last checkpoint */
    struct wal_recovery_result recovered;
    /* the model: all groups that were appended and may still be in the log, oldest first */
    struct wal_test_group groups[WAL_TEST_GROUPS_MAX];
    size_t group_count;
    uint64_t next_number;
    /* Groups below `promised` must be in the next replay, those below `promised_durable` also after
     * a power cut. */
    uint64_t promised, promised_durable;
    /* result of the last replay */
    struct wal_test_group replayed[WAL_TEST_GROUPS_MAX];
    size_t replayed_count;
    uint32_t replayed_records; /* number of records in the last replayed group */
    bool group_is_open;
    /* how often each event was called since wal_test_open */
    unsigned advanced, space_available, checkpoint_needed, failed;
    int failed_status;
};

/* Creates an empty simulated disk with the directory "/wal". Does not open the log. */
struct wal_test *wal_test_create(uint64_t seed);
void wal_test_destroy(struct wal_test *test);

/* Opens the log and checks the content of each replayed record. Returns the status of wal_open. */
int wal_test_try_open(struct wal_test *test);
/* Opens the log; must succeed. Compares the replay with the model and removes lost groups from the
 * model. */
void wal_test_open(struct wal_test *test);
/* Ends the run by a kill or a power cut. After a kill, the next replay must have all groups that
 * were written; after a power cut, all that were durable. */
void wal_test_kill(struct wal_test *test);
void wal_test_cut_power(struct wal_test *test);
/* Opens the log, and crashes after `calls` blocking calls, or when the log is open. If `power` is
 * set, the crash is a power cut, otherwise a kill. */
void wal_test_crash_during_open(struct wal_test *test, int64_t calls, bool power);
/* Closes an idle log without a crash. */
void wal_test_close(struct wal_test *test);

/* Returns the size of group `number` in the log. */
size_t wal_test_group_size(uint64_t number);
/* Appends the next group. Returns the status of wal_group_begin. */
int wal_test_append(struct wal_test *test);
/* Runs the loop for half a second of simulated time. */
void wal_test_run(struct wal_test *test);
/* Appends a group, waits until it is durable, and releases it. Returns its end. */
uint64_t wal_test_append_durable(struct wal_test *test);
/* Waits until all groups are durable. */
void wal_test_make_durable(struct wal_test *test);
/* Releases and recycles all durable groups that end at or below `lsn`. */
void wal_test_checkpoint(struct wal_test *test, uint64_t lsn);

/* Checks that the ring buffer still has all payloads that are not released. */
void wal_test_check_ring(struct wal_test *test);
/* Checks that no two files have the same number and that padding is zeros. */
void wal_test_check_files(struct wal_test *test);

/* Overwrites a part of a file and changes the boot id, as after a crash of the machine. */
void wal_test_overwrite(
    struct wal_test *test, const char *path, uint64_t position, const void *data, size_t len);
void wal_test_read(
    struct wal_test *test, const char *path, uint64_t position, void *data, size_t len);

/* A copy of the files and of the model, to continue from the same state several times. */
enum { WAL_TEST_FILES_MAX = 8 };
struct wal_test_image {
    uint8_t *files[WAL_TEST_FILES_MAX]; /* NULL: the file does not exist */
    struct wal_test_group groups[WAL_TEST_GROUPS_MAX];
    size_t group_count;
    uint64_t next_number, promised, promised_durable, from;
};
struct wal_test_image *wal_test_save(struct wal_test *test);
/* Does the same as wal_test_save, but while the log is open. */
struct wal_test_image *wal_test_save_open(struct wal_test *test);
void wal_test_load(struct wal_test *test, const struct wal_test_image *image);
void wal_test_image_free(struct wal_test_image *image);
/* Returns whether the files and the model are the same as in the image. */
bool wal_test_is_unchanged(struct wal_test *test, const struct wal_test_image *image);

#endif
