/*
 * data_files.h - lists, copies and removes the files that hold the data of a directory: for backups
 * and restores. All functions block. Names are relative to the directory, such as "wal/0000.wal".
 */
#ifndef STORAGE_BACKUP_DATA_FILES_H
#define STORAGE_BACKUP_DATA_FILES_H

#include <stdatomic.h>

#include "storage/recovery/listing.h"

#define DATA_FORMAT_FILE "millrace.format"

/* Classify an entry of a data directory: a checkpoint file, or a subdirectory with data. */
bool data_is_checkpoint(const char *name);
bool data_is_directory(const char *name);
/* Add to `listing` the checkpoint files of `dir` and all files in its data subdirectories. */
int data_files_list(struct listing *listing, struct disk *disk, const char *dir) MUST_CHECK;
/* Remove everything in `dir`. Errors are ignored. */
void data_files_clear(struct disk *disk, const char *dir);

int data_file_open(struct disk *disk, const char *dir, const char *name, int flags,
    struct disk_file **ret_file) MUST_CHECK;

struct data_file {
    char *name;
    uint64_t size, hash;
};

/* Store the size of the file on disk in file->size. If `hash` is set, also compute file->hash. */
int data_file_measure(
    struct data_file *file, struct disk *disk, const char *dir, bool hash) MUST_CHECK;

/* A list of files. A zeroed struct is an empty list. */
struct data_files {
    struct data_file *items;
    size_t count, capacity;
};

/* Add a file. The list takes ownership of file.name. */
void data_files_add(struct data_files *files, struct data_file file);
void data_files_done(struct data_files *files);

struct data_copy {
    struct disk *from, *to;
    const char *from_dir, *to_dir;
    atomic_bool stop;         /* another thread sets this flag to end the copy with -ECANCELED */
    struct data_files copied; /* the files copied so far; the caller frees the list */
};

/* Copy and sync the checkpoints and the write-ahead log. */
int data_copy_state(struct data_copy *copy) MUST_CHECK;
/* Copy and sync the directories of the logs and plugins. */
int data_copy_logs(struct data_copy *copy) MUST_CHECK;
/*
 * Complete the copy: write the manifest (manifest.h), then DATA_FORMAT_FILE. A broker refuses to
 * start on a copy without that last file. Afterwards the copy and its directory entry are durable.
 */
int data_copy_finish(struct data_copy *copy) MUST_CHECK;

#endif
