/* A backup of a running storage must open with everything that was acknowledged before it began. */
#include "storage/backup/backup.h"

#include <errno.h>
#include <stdlib.h>

#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/storage/storage_test.h"

struct backup_test {
    struct storage_test test;
    char *dir;
    bool done;
    int status;
};

static void ended(void *context, int status)
{
    struct backup_test *backup = context;
    backup->done = true;
    backup->status = status;
}

static void begin(struct backup_test *backup)
{
    *backup = (struct backup_test){ 0 };
    storage_test_begin(&backup->test);
    backup->dir = mem_printf("%s.backup", backup->test.platform.dir);
}

static int start(struct backup_test *backup, const char *dir)
{
    struct disk *disk;
    backup->done = false;
    cr_assert_eq(disk_plain_create(&disk), 0);
    return storage_backup(backup->test.storage, disk, dir, ended, backup);
}

static void end(struct backup_test *backup)
{
    char *remove = mem_printf("rm -rf %s", backup->dir);
    storage_test_end(&backup->test);
    cr_assert_eq(system(remove), 0);
    mem_free(remove);
    mem_free(backup->dir);
}

/* Open the backup, check all records, append others, and check them after a crash, too. */
static void check_copy(const struct backup_test *backup, int64_t least)
{
    struct storage_test copy;
    storage_test_setup(&copy);
    copy.config.dir = backup->dir;
    storage_test_open(&copy);
    struct log *log = storage_test_log(&copy, "posts", 0);
    cr_assert_geq(log->high_watermark, least);
    storage_test_check(&copy, log);
    storage_test_fill(&copy, log, 600000);
    storage_test_kill(&copy);
    storage_test_check(&copy, storage_test_log(&copy, "posts", 0));
    storage_test_end(&copy);
}

TEST(backup, has_what_was_acknowledged_while_others_write)
{
    struct backup_test backup;
    begin(&backup);
    struct log *log = storage_test_topic(&backup.test, "posts", 1);
    storage_test_topic(&backup.test, "old", 2);
    for (int round = 0; round < 4; round++) { /* with and without segments and checkpoints */
        storage_test_fill(&backup.test, storage_test_log(&backup.test, "old", 1), 20000);
        storage_test_fill(&backup.test, log, round ? 400000 : 1000);
        int64_t acknowledged = log->high_watermark;
        cr_assert_eq(start(&backup, backup.dir), 0);
        while (!backup.done)
            cr_assert_eq(storage_test_append(&backup.test, log, 10, -1), 0);
        cr_assert_eq(backup.status, 0);
        storage_test_check(&backup.test, log);
        check_copy(&backup, acknowledged);
        char *remove = mem_printf("rm -r %s", backup.dir);
        cr_assert_eq(system(remove), 0);
        mem_free(remove);
    }
    storage_test_kill(&backup.test);
    storage_test_check(&backup.test, storage_test_log(&backup.test, "posts", 0));
    end(&backup);
}

TEST(backup, keeps_the_files_of_a_topic_that_is_deleted_meanwhile)
{
    struct backup_test backup;
    begin(&backup);
    storage_test_fill(&backup.test, storage_test_topic(&backup.test, "posts", 1), 400000);
    storage_test_pass(&backup.test, 5000);
    cr_assert_eq(start(&backup, backup.dir), 0);
    storage_test_turn(&backup.test); /* copies the state, in which the topic exists */
    storage_test_delete(&backup.test, "posts");
    storage_test_wait(&backup.test, &backup.done);
    cr_assert_eq(backup.status, 0);
    check_copy(&backup, 1);
    end(&backup);
}

TEST(backup, refuses_a_directory_that_exists_or_holds_the_data)
{
    struct backup_test backup;
    begin(&backup);
    char *inside = mem_printf("%s/copy", backup.test.platform.dir);
    cr_assert_eq(start(&backup, inside), -EINVAL);
    cr_assert_eq(start(&backup, "/tmp"), 0);
    cr_assert_eq(start(&backup, backup.dir), -EBUSY);
    storage_test_wait(&backup.test, &backup.done);
    cr_assert_eq(backup.status, -EEXIST);
    mem_free(inside);
    end(&backup);
}

TEST(backup, ends_when_the_storage_closes)
{
    struct backup_test backup;
    begin(&backup);
    storage_test_fill(&backup.test, storage_test_topic(&backup.test, "posts", 1), 100000);
    cr_assert_eq(start(&backup, backup.dir), 0);
    cr_assert_eq(storage_test_close(&backup.test), 0);
    cr_assert(backup.done && backup.status < 0);
    end(&backup);
}
