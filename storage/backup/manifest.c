/* See manifest.h. */
#include "storage/backup/manifest.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

/* MANIFEST_BYTES_MAX is enough for ten million files. */
enum { END_LINE_LEN = sizeof("end 0123456789abcdef\n") - 1, MANIFEST_BYTES_MAX = 1 << 30 };

/* ---- the file -------------------------------------------------------------------------------- */

static void end_line(const void *text, size_t len, char line[END_LINE_LEN + 1])
{
    (void)snprintf(
        line, END_LINE_LEN + 1, "end %016" PRIx64 "\n", (uint64_t)XXH3_64bits(text, len));
}

int manifest_write(const struct data_files *files, struct disk *disk, const char *dir)
{
    struct disk_file *file;
    struct out text = { 0 };
    char end[END_LINE_LEN + 1];
    int status =
        data_file_open(disk, dir, MANIFEST_FILE, DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE, &file);
    if (status < 0)
        return status;
    for (size_t i = 0; i < files->count; i++)
        out_printf(&text, "%" PRIu64 " %016" PRIx64 " %s\n", files->items[i].size,
            files->items[i].hash, files->items[i].name);
    end_line(text.data, text.len, end);
    out_text(&text, end);
    status = disk->table->writev(file, 0, &(struct iovec){ text.data, text.len }, 1);
    if (status == 0)
        status = disk->table->sync(file);
    disk->table->close(file);
    out_done(&text);
    return status;
}

/* Parse the `len` bytes of a manifest into `files`. text[len] must be 0. */
static int manifest_parse(struct data_files *files, char *text, size_t len)
{
    char end[END_LINE_LEN + 1];
    if (len < END_LINE_LEN)
        return -EUCLEAN;
    len -= END_LINE_LEN;
    end_line(text, len, end);
    if (strcmp(text + len, end) != 0)
        return -EUCLEAN;
    for (char *at = text; at < text + len;) {
        struct data_file file = { .size = strtoull(at, &at, 10) };
        file.hash = strtoull(at, &at, 16);
        char *newline = strchr(at, '\n');
        if (*at != ' ' || !newline)
            return -EUCLEAN;
        file.name = mem_strndup(at + 1, (size_t)(newline - at - 1));
        data_files_add(files, file);
        at = newline + 1;
    }
    return 0;
}

static int manifest_read(struct data_files *files, struct disk *disk, const char *dir)
{
    struct disk_file *file;
    uint64_t size;
    size_t len = 0;
    int status = data_file_open(disk, dir, MANIFEST_FILE, DISK_READ, &file);
    if (status < 0)
        return status;
    status = disk->table->size(file, &size);
    if (status == 0 && size > MANIFEST_BYTES_MAX)
        status = -EUCLEAN;
    if (status == 0) {
        char *text = mem_zalloc((size_t)size + 1, 1);
        status = disk->table->read(file, 0, text, (size_t)size, &len);
        if (status == 0)
            status = manifest_parse(files, text, len);
        mem_free(text);
    }
    disk->table->close(file);
    return status;
}

/* ---- comparing ------------------------------------------------------------------------------- */

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct data_file *)a)->name, ((const struct data_file *)b)->name);
}

static bool is_segment_file(const char *name)
{
    return strchr(name, '/') && strncmp(name, "wal/", strlen("wal/")) != 0 &&
           strncmp(name, "plugins/", strlen("plugins/")) != 0;
}

/* Describe the first difference between `files` and the manifest (`listed`). NULL: they match. */
static char *find_difference(
    const struct data_files *files, struct data_files *listed, bool hash_segments)
{
    bool *found = mem_zalloc(listed->count + 1, sizeof(*found));
    char *why = NULL;
    if (listed->count)
        qsort(listed->items, listed->count, sizeof(*listed->items), compare_names);
    for (size_t i = 0; !why && i < files->count; i++) {
        const struct data_file *file = &files->items[i], *wanted = NULL;
        if (listed->count)
            wanted = bsearch(file, listed->items, listed->count, sizeof(*file), compare_names);
        if (!wanted)
            why = mem_printf("%s is not from this backup", file->name);
        else if (file->size != wanted->size)
            why = mem_printf("%s has %" PRIu64 " bytes instead of %" PRIu64, file->name, file->size,
                wanted->size);
        else if (file->hash != wanted->hash && (hash_segments || !is_segment_file(file->name)))
            why = mem_printf("%s has other contents than in the backup", file->name);
        else
            found[wanted - listed->items] = true;
    }
    for (size_t i = 0; !why && i < listed->count; i++)
        why = found[i] ? NULL : mem_printf("%s is missing", listed->items[i].name);
    mem_free(found);
    return why;
}

static int compare(const struct data_files *files, struct disk *disk, const char *dir,
    bool hash_segments, char **ret_why)
{
    struct data_files listed = { 0 };
    int status = manifest_read(&listed, disk, dir);
    if (status < 0)
        *ret_why = mem_printf(MANIFEST_FILE ": %s",
            status == -EUCLEAN ? "incomplete or damaged" : c_strerror(-status));
    else if ((*ret_why = find_difference(files, &listed, hash_segments)))
        status = -EUCLEAN;
    data_files_done(&listed);
    return status;
}

int manifest_compare(
    const struct data_files *files, struct disk *disk, const char *dir, char **ret_why)
{
    return compare(files, disk, dir, true, ret_why);
}

int manifest_verify(struct disk *disk, const char *dir, char **ret_why)
{
    struct listing names = { 0 };
    struct data_files files = { 0 };
    int status = data_files_list(&names, disk, dir);
    if (status < 0)
        *ret_why = mem_printf("can't list its files: %s", c_strerror(-status));
    for (size_t i = 0; status == 0 && i < names.count; i++) {
        struct data_file file = { .name = mem_strdup(names.names[i]) };
        status = data_file_measure(&file, disk, dir, !is_segment_file(file.name));
        if (status < 0)
            *ret_why = mem_printf("can't read %s: %s", file.name, c_strerror(-status));
        data_files_add(&files, file);
    }
    if (status == 0)
        status = compare(&files, disk, dir, false, ret_why);
    data_files_done(&files);
    listing_done(&names);
    return status;
}
