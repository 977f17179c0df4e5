/* See restore.h. */
#include "storage/backup/restore.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/backup/manifest.h"
#include "storage/disk/disk_parents.h"
#include "storage/recovery/check.h"

enum { LINE_SIZE = 4096 };

struct restore {
    const struct restore_config *config;
    struct disk *disk;
    char *new_dir, *old_dir;
    struct disk_file *backup_lock, *lock;
    struct listing entries; /* entries of the data directory before the restore */
    bool has_manifest;      /* the backup has a manifest */
};

/* Report an error, or only information if `status` is 0. Returns `status`. */
PRINTF_LIKE(3, 4) static int say(const struct restore *restore, int status, const char *format, ...)
{
    char line[LINE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    restore->config->say(restore->config->context, status ? LOG_ERROR : LOG_INFO, line);
    return status;
}

static int say_errno(const struct restore *restore, int status, const char *what, const char *path)
{
    return status ? say(restore, status, "can't %s %s: %s", what, path, c_strerror(-status)) : 0;
}

static bool is_data(const char *name)
{
    return data_is_checkpoint(name) || data_is_directory(name) ||
           strcmp(name, DATA_FORMAT_FILE) == 0 || strcmp(name, MANIFEST_FILE) == 0;
}

static bool has_data(const struct listing *entries)
{
    for (size_t i = 0; i < entries->count; i++) {
        if (is_data(entries->names[i]))
            return true;
    }
    return false;
}

/* ---- the two directories --------------------------------------------------------------------- */

static int lock_directory(
    const struct restore *restore, const char *dir, int flags, struct disk_file **ret_lock)
{
    int status = data_file_open(restore->disk, dir, "lock", flags, ret_lock);
    if (status == 0)
        status = restore->disk->table->lock(*ret_lock);
    if (status == -EBUSY)
        return say(restore, status, "%s is in use: stop the broker first", dir);
    return say_errno(restore, status, "lock", dir);
}

static int open_backup(struct restore *restore)
{
    const char *backup = restore->config->backup;
    struct listing entries = { 0 };
    if (disk_path_is_in(restore->config->dir, backup) ||
        disk_path_is_in(backup, restore->new_dir) || disk_path_is_in(backup, restore->old_dir))
        return say(restore, -EINVAL, "%s can't be restored into itself", backup);
    int status = say_errno(restore, listing_read(&entries, restore->disk, backup), "read", backup);
    if (status == 0 &&
        (!listing_has(&entries, DATA_FORMAT_FILE) || listing_has(&entries, RESTORE_NEW)))
        status = say(restore, -EINVAL, "%s is no backup, or an incomplete one", backup);
    if (status == 0 && listing_has(&entries, "lock"))
        status = lock_directory(restore, backup, DISK_READ, &restore->backup_lock);
    restore->has_manifest = listing_has(&entries, MANIFEST_FILE);
    listing_done(&entries);
    return status;
}

static int open_directory(struct restore *restore)
{
    struct disk *disk = restore->disk;
    const char *dir = restore->config->dir;
    int status = disk->table->mkdir(disk, dir);
    status = say_errno(restore, status == -EEXIST ? 0 : status, "create", dir);
    if (status == 0)
        status = lock_directory(restore, dir, DISK_WRITE | DISK_CREATE, &restore->lock);
    if (status == 0)
        status = say_errno(restore, listing_read(&restore->entries, disk, dir), "read", dir);
    if (status < 0)
        return status;
    if (listing_has(&restore->entries, "meta.properties"))
        return say(restore, -EINVAL, "%s is a data directory of Apache Kafka", dir);
    if (has_data(&restore->entries) && !restore->config->replace &&
        !listing_has(&restore->entries, RESTORE_NEW))
        return say(restore, -EEXIST, "%s has data; --replace moves it aside", dir);
    return say_errno(restore, disk_sync_parents(disk, dir, restore->lock), "sync the path to", dir);
}

/* ---- step 1: the copy ------------------------------------------------------------------------ */

/*
 * Report the result of verifying the backup, and free `why`. Returns `status`, except that -EUCLEAN
 * becomes 0 with accept_loss.
 */
static int judge(const struct restore *restore, int status, char *why)
{
    const struct restore_config *config = restore->config;
    if (status == -EUCLEAN && config->accept_loss)
        status = say(restore, 0, "restoring %s although %s", config->backup, why);
    else if (status < 0)
        (void)say(restore, status, "%s is damaged, incomplete or mixed with other data: %s%s",
            config->backup, why, status == -EUCLEAN ? "; --accept-loss restores it as it is" : "");
    mem_free(why);
    return status;
}

static void ignore_log(void *context, const struct check_log *log)
{
}

static void ignore_segment(void *context, const struct check_segment *segment)
{
}

static void pass_error(void *context, enum log_level level, const char *line)
{
    if (level == LOG_ERROR)
        (void)say(context, -EUCLEAN, "%s", line);
}

/* Verify restore.new with storage_check. This is for backups that have no manifest. */
static int check_copy(struct restore *restore)
{
    const struct restore_config *config = restore->config;
    struct check_events events = { restore, ignore_log, ignore_segment, pass_error };
    struct check_totals totals;
    int status = storage_check(restore->new_dir, restore->disk, &events, &totals);
    if (status < 0)
        return say_errno(restore, status, "check the copy of", config->backup);
    if (!totals.refused && !totals.damages && !totals.errors)
        return 0;
    return judge(restore, -EUCLEAN, mem_strdup("`millrace storage check` finds damage in it"));
}

static int copy_backup(struct restore *restore)
{
    const struct restore_config *config = restore->config;
    struct data_copy copy = { restore->disk, restore->disk, config->backup, restore->new_dir };
    char *why = NULL;
    int status = data_copy_state(&copy);
    if (status == 0)
        status = data_copy_logs(&copy);
    int compared = status == 0 && restore->has_manifest
                       ? manifest_compare(&copy.copied, restore->disk, config->backup, &why)
                       : 0;
    if (status == 0)
        status = data_copy_finish(&copy);
    data_files_done(&copy.copied);
    compared = judge(restore, compared, why);
    if (status < 0)
        return say(restore, status, "can't copy %s to %s: %s", config->backup, restore->new_dir,
            c_strerror(-status));
    return restore->has_manifest ? compared : check_copy(restore);
}

/*
 * Copy the backup into restore.new. After an error the data directory is as before: restore.new is
 * removed, unless it marks an earlier interrupted restore.
 */
static int prepare(struct restore *restore)
{
    struct disk *disk = restore->disk;
    bool interrupted = listing_has(&restore->entries, RESTORE_NEW);
    int status = interrupted ? 0 : disk->table->mkdir(disk, restore->new_dir);
    if (status < 0)
        return say_errno(restore, status, "create", restore->new_dir);
    data_files_clear(disk, restore->new_dir);
    status = say_errno(
        restore, disk->table->sync_dir(disk, restore->config->dir), "sync", restore->config->dir);
    if (status == 0)
        status = copy_backup(restore);
    if (status < 0)
        data_files_clear(disk, restore->new_dir);
    if (status < 0 && !interrupted)
        (void)disk->table->remove(disk, restore->new_dir);
    return status;
}

/* ---- steps 2 and 3: the exchange ------------------------------------------------------------- */

/*
 * Move data files from from_dir to to_dir, and sync both directories. If `format` is set, move only
 * DATA_FORMAT_FILE. Otherwise move all other data files in `entries`.
 */
static int move_data(const struct restore *restore, const struct listing *entries,
    const char *from_dir, const char *to_dir, bool format)
{
    struct disk *disk = restore->disk;
    int status = 0;
    for (size_t i = 0; status == 0 && i < entries->count; i++) {
        const char *name = entries->names[i];
        if (!is_data(name) || format != (strcmp(name, DATA_FORMAT_FILE) == 0))
            continue;
        char *from = mem_printf("%s/%s", from_dir, name), *to = mem_printf("%s/%s", to_dir, name);
        status = say_errno(restore, disk->table->rename(disk, from, to), "move", from);
        mem_free(to);
        mem_free(from);
    }
    if (status == 0)
        status = say_errno(restore, disk->table->sync_dir(disk, to_dir), "sync", to_dir);
    return status ? status
                  : say_errno(restore, disk->table->sync_dir(disk, from_dir), "sync", from_dir);
}

/* Rename restore.old to the first free name replaced.N. */
static int keep_old(const struct restore *restore)
{
    struct disk *disk = restore->disk;
    const char *dir = restore->config->dir;
    struct listing entries = { 0 };
    char name[sizeof("replaced.4294967295")];
    unsigned number = 0;
    int status = listing_read(&entries, disk, dir);
    do
        (void)snprintf(name, sizeof(name), "replaced.%u", ++number);
    while (listing_has(&entries, name));
    char *path = mem_printf("%s/%s", dir, name);
    if (status == 0)
        status = disk->table->rename(disk, restore->old_dir, path);
    if (status == 0)
        status = disk->table->sync_dir(disk, dir);
    if (status == 0)
        (void)say(restore, 0, "the old data is in %s; delete it when you no longer need it", path);
    mem_free(path);
    listing_done(&entries);
    return say_errno(restore, status, "rename", restore->old_dir);
}

/* Create restore.old. If an interrupted restore has left that directory, reuse it. But if that
 * would overwrite a file in it, first rename it to replaced.N. */
static int open_old(const struct restore *restore)
{
    struct disk *disk = restore->disk;
    struct listing moved = { 0 };
    bool collides = false;
    int status = listing_read(&moved, disk, restore->old_dir);
    for (size_t i = 0; i < moved.count; i++)
        collides |= listing_has(&restore->entries, moved.names[i]);
    listing_done(&moved);
    if (status != -ENOENT && !collides)
        return say_errno(restore, status, "read", restore->old_dir);
    status = collides ? keep_old(restore) : 0;
    if (status < 0)
        return status;
    status = disk->table->mkdir(disk, restore->old_dir);
    if (status == 0)
        status = disk->table->sync_dir(disk, restore->config->dir);
    return say_errno(restore, status, "create", restore->old_dir);
}

/* Move the old data aside. DATA_FORMAT_FILE is moved out first, and move_new_in moves it in last.
 * So older versions, which do not know restore.new, also refuse a partial restore. */
static int move_old_out(const struct restore *restore)
{
    const char *dir = restore->config->dir;
    if (!has_data(&restore->entries) && !listing_has(&restore->entries, "restore.old"))
        return 0;
    int status = open_old(restore);
    if (status == 0)
        status = move_data(restore, &restore->entries, dir, restore->old_dir, true);
    if (status == 0)
        status = move_data(restore, &restore->entries, dir, restore->old_dir, false);
    return status ? status : keep_old(restore);
}

static int move_new_in(const struct restore *restore)
{
    struct disk *disk = restore->disk;
    const char *dir = restore->config->dir, *new_dir = restore->new_dir;
    struct listing entries = { 0 };
    int status = say_errno(restore, listing_read(&entries, disk, new_dir), "read", new_dir);
    if (status == 0)
        status = move_data(restore, &entries, new_dir, dir, false);
    if (status == 0)
        status = move_data(restore, &entries, new_dir, dir, true);
    if (status == 0)
        status = say_errno(restore, disk->table->remove(disk, new_dir), "remove", new_dir);
    listing_done(&entries);
    return status ? status : say_errno(restore, disk->table->sync_dir(disk, dir), "sync", dir);
}

int storage_restore(struct disk *disk, const struct restore_config *config)
{
    struct restore restore = {
        .config = config,
        .disk = disk,
        .new_dir = mem_printf("%s/" RESTORE_NEW, config->dir),
        .old_dir = mem_printf("%s/restore.old", config->dir),
    };
    int status = open_backup(&restore);
    if (status == 0)
        status = open_directory(&restore);
    if (status == 0)
        status = prepare(&restore);
    if (status == 0)
        status = move_old_out(&restore);
    if (status == 0)
        status = move_new_in(&restore);
    if (restore.lock)
        disk->table->close(restore.lock);
    if (restore.backup_lock)
        disk->table->close(restore.backup_lock);
    listing_done(&restore.entries);
    mem_free(restore.old_dir);
    mem_free(restore.new_dir);
    return status;
}
