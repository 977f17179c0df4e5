/* Opens the disk of a server. See server_disk.h. */
#include "broker/server/server_disk.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/backup/manifest.h"
#include "storage/disk/disk_memory.h"
#include "storage/disk/disk_parents.h"
#include "storage/recovery/check.h"

static int choose_disk(const struct broker_config *config, struct platform *platform)
{
    int status = -ENOSYS;
    if (config->disk != DISK_CHOICE_PLAIN)
        status = disk_uring_create(&platform->disk);
    if (status && config->disk == DISK_CHOICE_URING) {
        platform_log(platform, LOG_ERROR, "disk=io_uring: %s", c_strerror(-status));
        return status;
    }
    if (status && config->disk == DISK_CHOICE_AUTO)
        platform_log(platform, LOG_INFO, "io_uring is not available (%s); using plain system calls",
            c_strerror(-status));
    if (status)
        status = disk_plain_create(&platform->disk);
    if (status)
        platform_log(
            platform, LOG_ERROR, "cannot open the disk interface: %s", c_strerror(-status));
    return status;
}

static bool has_file(const char *dir, const char *name)
{
    char *path = mem_printf("%s/%s", dir, name);
    bool found = access(path, F_OK) == 0;
    mem_free(path);
    return found;
}

/* Refuse a data directory of Apache Kafka, whose files look similar. Otherwise create the parents
 * of the data directory. */
static int check_dir(const struct broker_config *config, struct platform *platform)
{
    const char *dir = config->log_dir;
    if (has_file(dir, "meta.properties")) {
        platform_log(platform, LOG_ERROR,
            "%s is a data directory of Apache Kafka; set log.dirs to another one", dir);
        return -EEXIST;
    }
    int status = disk_make_parents(dir);
    if (status)
        platform_log(platform, LOG_ERROR, "data directory %s: %s", dir, c_strerror(-status));
    return status;
}

/* Sync the real parent of a new data directory. The storage syncs only the directories that are
 * named in the path, which differ if the path is a symbolic link. */
static void sync_real_parent(const char *dir, struct disk *disk)
{
    char *parent = mem_printf("%s/..", dir);
    (void)disk->table->sync_dir(disk, parent); /* `dir` may not exist yet */
    mem_free(parent);
}

/* Refuse an incomplete copy of a backup that has no manifest. The manifest is missing if an older
 * version made the backup, or if it was not copied. Each start leaves a lock file, so a directory
 * without a lock file is a copy. */
static int check_copy(const struct broker_config *config, struct platform *platform)
{
    const char *dir = config->log_dir;
    if (config->accept_loss || has_file(dir, "lock") || has_file(dir, MANIFEST_FILE))
        return 0;
    char *path = storage_find_incomplete_file(dir, platform->disk);
    if (!path)
        return 0;
    platform_log(platform, LOG_ERROR,
        "%s is an incomplete backup or copy: %s is missing or too short; copy it again, or start "
        "with --accept-loss",
        dir, path);
    mem_free(path);
    return -EUCLEAN;
}

int server_disk_open(const struct broker_config *config, struct platform *platform)
{
    if (config->in_memory)
        return disk_memory_create(&platform->disk, (uint64_t)config->memory_data_limit);
    int status = check_dir(config, platform);
    if (!status)
        status = choose_disk(config, platform);
    if (status)
        return status;
    if (has_file(config->log_dir, DATA_FORMAT_FILE))
        return check_copy(config, platform);
    sync_real_parent(config->log_dir, platform->disk);
    return 0;
}
