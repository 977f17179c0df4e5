/* disk_test.h - state on disk in a temporary directory, for unit tests. */
#ifndef TESTS_UNIT_PROCESSORS_STATE_DISK_DISK_TEST_H
#define TESTS_UNIT_PROCESSORS_STATE_DISK_DISK_TEST_H

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "processors/state/disk/disk_files.h"
#include "processors/state/disk/disk_state.h"

struct disk_test {
    char path[200];
    struct disk_state *state;
};

/* Close the files, if they are open, and open them again. */
static inline void disk_test_reopen(struct disk_test *test)
{
    disk_state_close(test->state);
    test->state = disk_state_open(test->path, 1 << 20, DISK_READS_MISS);
    cr_assert_eq(disk_state_error(test->state), 0, "%s", disk_state_error_text(test->state));
}

/* Create empty files. They are in memory where possible, because each commit syncs. */
static inline void disk_test_begin(struct disk_test *test)
{
    *test = (struct disk_test){ .path = "/dev/shm/millrace-state-XXXXXX" };
    if (!mkdtemp(test->path)) {
        (void)snprintf(test->path, sizeof(test->path), "/tmp/millrace-state-XXXXXX");
        cr_assert(mkdtemp(test->path));
    }
    disk_test_reopen(test);
}

static inline void disk_test_commit(struct disk_test *test)
{
    cr_assert_eq(disk_state_commit(test->state, bytes_text("label")), 0, "%s",
        disk_state_error_text(test->state));
}

static inline void disk_test_end(struct disk_test *test)
{
    disk_state_close(test->state);
    cr_assert_eq(disk_files_remove(test->path), 0);
}

#endif
