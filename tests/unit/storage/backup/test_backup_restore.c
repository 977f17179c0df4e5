/* A restore that ends at any call must lose nothing, and must succeed when it runs again. */
#include "storage/backup/restore.h"

#include <errno.h>
#include <stdlib.h>

#include "protocol/base/mem.h"
#include "storage/backup/backup.h"
#include "storage/disk/disk_posix.h"
#include "tests/test.h"
#include "tests/unit/storage/storage_test.h"

/* The real disk until `left` changes have been made; then nothing changes, as after a kill. */
struct dying_disk {
    struct disk disk;
    int left;
};

static bool is_dead(struct disk *disk)
{
    return container_of(disk, struct dying_disk, disk)->left-- <= 0;
}

static int dying_open(struct disk *disk, const char *path, int flags, struct disk_file **ret_file)
{
    return flags & DISK_CREATE && is_dead(disk) ? -EIO
                                                : disk_posix_open(disk, path, flags, ret_file);
}

static int dying_mkdir(struct disk *disk, const char *path)
{
    return is_dead(disk) ? -EIO : disk_posix_mkdir(disk, path);
}

static int dying_rename(struct disk *disk, const char *from, const char *to)
{
    return is_dead(disk) ? -EIO : disk_posix_rename(disk, from, to);
}

static int dying_remove(struct disk *disk, const char *path)
{
    return is_dead(disk) ? -EIO : disk_posix_remove(disk, path);
}

static void ignore(void *context, enum log_level level, const char *line)
{
}

static int restore(const char *backup, const char *dir, int changes)
{
    struct disk_table table = { DISK_POSIX_CALLS };
    struct dying_disk disk = { { &table }, changes };
    table.open = dying_open;
    table.mkdir = dying_mkdir;
    table.rename = dying_rename;
    table.remove = dying_remove;
    return storage_restore(
        &disk.disk, &(struct restore_config){ backup, dir, .replace = true, .say = ignore });
}

static void backup_ended(void *context, int status)
{
    cr_assert_eq(status, 0);
    *(bool *)context = true;
}

/* Run a shell command in the directory above the data. Returns whether it has succeeded. */
static bool shell(const struct storage_test *test, const char *command)
{
    char *line = mem_printf("cd %s && { %s; } >/dev/null 2>&1", test->platform.base, command);
    int status = system(line);
    mem_free(line);
    return status == 0;
}

static int try_open(struct storage_test *test, const char *dir)
{
    struct storage *storage;
    struct storage_config config = test->config;
    config.dir = dir;
    int status =
        storage_open(&storage, &config, &test->platform.platform, &(struct storage_hooks){ 0 });
    if (status == 0)
        storage_destroy(storage);
    return status;
}

TEST(backup_restore, can_be_interrupted_at_every_change)
{
    struct storage_test test;
    struct disk *disk;
    bool done = false;
    storage_test_begin(&test);
    char *backup = mem_printf("%s/backup", test.platform.base);
    char *dir = mem_printf("%s/try", test.platform.base);
    char *keep = mem_printf("cp -a %s old", test.platform.dir);
    storage_test_fill(&test, storage_test_topic(&test, "orders", 1), 10000);
    storage_test_reopen(&test);
    cr_assert_eq(disk_plain_create(&disk), 0);
    cr_assert_eq(storage_backup(test.storage, disk, backup, backup_ended, &done), 0);
    storage_test_wait(&test, &done);
    storage_test_delete(&test, "orders");
    storage_test_fill(&test, storage_test_topic(&test, "later", 1), 10000);
    cr_assert_eq(storage_test_close(&test), 0);
    cr_assert(shell(&test, keep));
    int changes = 0;
    for (int status = -EIO; status < 0; changes++) {
        cr_assert(shell(&test, "rm -rf try && cp -a old try"));
        status = restore(backup, dir, changes);
        if (status < 0 && !shell(&test, "diff -r old try"))
            cr_assert_eq(try_open(&test, dir), -EPROTO, "after %d changes", changes);
        if (status < 0)
            cr_assert_eq(restore(backup, dir, INT32_MAX), 0, "after %d changes", changes);
        cr_assert(
            shell(&test, "diff -r -x lock -x reserve old try/replaced.1 && "
                         "diff -r -x lock -x reserve -x 'replaced.*' -x '*.backup' backup try"),
            "after %d changes", changes);
    }
    cr_assert_gt(changes, 20);
    test.config.dir = dir;
    storage_test_open(&test);
    cr_assert_gt(storage_test_log(&test, "orders", 0)->high_watermark, 0);
    storage_test_check(&test, storage_test_log(&test, "orders", 0));
    storage_test_end(&test);
    mem_free(keep);
    mem_free(dir);
    mem_free(backup);
}
