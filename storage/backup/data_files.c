/* See data_files.h. */
#include "storage/backup/data_files.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "protocol/base/mem.h"
#include "storage/backup/manifest.h"
#include "storage/log/log.h"

enum { CHUNK_SIZE = 1 << 20 };

/* ---- names ----------------------------------------------------------------------------------- */

bool data_is_checkpoint(const char *name)
{
    return strcmp(name, "meta.a") == 0 || strcmp(name, "meta.b") == 0;
}

bool data_is_directory(const char *name)
{
    struct bytes topic;
    int32_t partition;
    return strcmp(name, "wal") == 0 || strcmp(name, "plugins") == 0 ||
           log_directory_parse(name, &topic, &partition);
}

/* Add the names of the files in the directory `name` of `dir`. */
static int list_directory(
    struct listing *listing, struct disk *disk, const char *dir, const char *name)
{
    struct listing files = { 0 };
    char *path = mem_printf("%s/%s", dir, name);
    int status = listing_read(&files, disk, path);
    for (size_t i = 0; i < files.count; i++) {
        if (strchr(files.names[i], '\n'))
            continue; /* the broker creates no such names, and a manifest can't list them */
        listing_add(listing, mem_printf("%s/%s", name, files.names[i]));
    }
    listing_done(&files);
    mem_free(path);
    return status;
}

int data_files_list(struct listing *listing, struct disk *disk, const char *dir)
{
    struct listing entries = { 0 };
    int status = listing_read(&entries, disk, dir);
    for (size_t i = 0; status == 0 && i < entries.count; i++) {
        if (data_is_directory(entries.names[i]))
            status = list_directory(listing, disk, dir, entries.names[i]);
        else if (data_is_checkpoint(entries.names[i]))
            listing_add(listing, mem_strdup(entries.names[i]));
    }
    listing_done(&entries);
    return status;
}

void data_files_clear(struct disk *disk, const char *dir)
{
    struct listing files = { 0 };
    (void)listing_read(&files, disk, dir);
    for (size_t i = 0; i < files.count; i++) {
        char *path = mem_printf("%s/%s", dir, files.names[i]);
        if (disk->table->remove(disk, path) == -ENOTEMPTY) {
            data_files_clear(disk, path);
            (void)disk->table->remove(disk, path);
        }
        mem_free(path);
    }
    listing_done(&files);
}

void data_files_add(struct data_files *files, struct data_file file)
{
    mem_grow(files->items, &files->capacity, files->count + 1);
    files->items[files->count++] = file;
}

void data_files_done(struct data_files *files)
{
    for (size_t i = 0; i < files->count; i++)
        mem_free(files->items[i].name);
    mem_free(files->items);
    *files = (struct data_files){ 0 };
}

/* ---- contents -------------------------------------------------------------------------------- */

int data_file_open(
    struct disk *disk, const char *dir, const char *name, int flags, struct disk_file **ret_file)
{
    char *path = mem_printf("%s/%s", dir, name);
    int status = disk->table->open(disk, path, flags, ret_file);
    mem_free(path);
    return status;
}

static bool is_zero(const uint8_t *data, size_t len)
{
    return len == 0 || (data[0] == 0 && memcmp(data, data + 1, len - 1) == 0);
}

/* Compute file->hash over the first file->size bytes of `from`, and copy them to `to` unless it is
 * NULL. Chunks of zeros, such as the unused end of a file, are not written and become holes. If the
 * file has shrunk meanwhile, its missing end counts as zeros. */
static int pass_content(
    struct data_copy *copy, struct data_file *file, struct disk_file *from, struct disk_file *to)
{
    uint8_t *chunk = mem_alloc(CHUNK_SIZE);
    int status = 0;
    file->hash = 0;
    for (uint64_t position = 0; status == 0 && position < file->size; position += CHUNK_SIZE) {
        uint64_t left = file->size - position;
        size_t len = left < CHUNK_SIZE ? (size_t)left : CHUNK_SIZE, got = 0;
        status = atomic_load(&copy->stop)
                     ? -ECANCELED
                     : copy->from->table->read(from, position, chunk, len, &got);
        memset(chunk + got, 0, len - got);
        file->hash = XXH3_64bits_withSeed(chunk, len, file->hash);
        struct iovec iov = { chunk, len };
        if (status == 0 && to && !is_zero(chunk, len))
            status = copy->to->table->writev(to, position, &iov, 1);
    }
    mem_free(chunk);
    return status;
}

int data_file_measure(struct data_file *file, struct disk *disk, const char *dir, bool hash)
{
    struct disk_file *from;
    int status = data_file_open(disk, dir, file->name, DISK_READ, &from);
    if (status < 0)
        return status;
    status = disk->table->size(from, &file->size);
    if (status == 0 && hash)
        status = pass_content(&(struct data_copy){ .from = disk }, file, from, NULL);
    disk->table->close(from);
    return status;
}

static int copy_content(struct data_copy *copy, struct data_file *file, struct disk_file *from)
{
    struct disk_file *to;
    int status = data_file_open(
        copy->to, copy->to_dir, file->name, DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE, &to);
    if (status < 0)
        return status;
    status = copy->from->table->size(from, &file->size);
    if (status == 0)
        status = pass_content(copy, file, from, to);
    if (status == 0)
        status = copy->to->table->truncate(to, file->size);
    if (status == 0)
        status = copy->to->table->sync(to);
    copy->to->table->close(to);
    return status;
}

/* Copy a file. A missing file is no error: temporary files may vanish after they were listed. */
static int copy_file(struct data_copy *copy, const char *name)
{
    struct disk_file *from;
    int status = data_file_open(copy->from, copy->from_dir, name, DISK_READ, &from);
    if (status < 0)
        return status == -ENOENT ? 0 : status;
    data_files_add(&copy->copied, (struct data_file){ .name = mem_strdup(name) });
    status = copy_content(copy, &copy->copied.items[copy->copied.count - 1], from);
    copy->from->table->close(from);
    return status;
}

static int copy_directory(struct data_copy *copy, const char *name)
{
    struct listing files = { 0 };
    char *to = mem_printf("%s/%s", copy->to_dir, name);
    int status = list_directory(&files, copy->from, copy->from_dir, name);
    bool exists = status != -ENOENT;
    if (status == 0)
        status = copy->to->table->mkdir(copy->to, to);
    /* Skip wal/boot, which is valid only for the original files (wal_boot.h). The manifest then
     * does not list it, so a leftover wal/boot reveals a backup that was copied over old data. */
    for (size_t i = 0; status == 0 && i < files.count; i++)
        status = strcmp(files.names[i], "wal/boot") == 0 ? 0 : copy_file(copy, files.names[i]);
    if (status == 0)
        status = copy->to->table->sync_dir(copy->to, to);
    listing_done(&files);
    mem_free(to);
    return exists ? status : 0;
}

int data_copy_state(struct data_copy *copy)
{
    int status = copy_file(copy, "meta.a");
    if (status == 0)
        status = copy_file(copy, "meta.b");
    return status ? status : copy_directory(copy, "wal");
}

int data_copy_logs(struct data_copy *copy)
{
    struct listing files = { 0 };
    int status = listing_read(&files, copy->from, copy->from_dir);
    for (size_t i = 0; status == 0 && i < files.count; i++) {
        if (data_is_directory(files.names[i]) && strcmp(files.names[i], "wal") != 0)
            status = copy_directory(copy, files.names[i]);
    }
    listing_done(&files);
    return status;
}

int data_copy_finish(struct data_copy *copy)
{
    const struct disk_table *to = copy->to->table;
    char *parent = mem_printf("%s/..", copy->to_dir);
    int status = manifest_write(&copy->copied, copy->to, copy->to_dir);
    if (status == 0)
        status = to->sync_dir(copy->to, copy->to_dir);
    if (status == 0)
        status = copy_file(copy, DATA_FORMAT_FILE);
    if (status == 0)
        status = to->sync_dir(copy->to, copy->to_dir);
    if (status == 0)
        status = to->sync_dir(copy->to, parent);
    mem_free(parent);
    return status;
}
