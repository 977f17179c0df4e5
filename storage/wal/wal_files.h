/*
 * wal_files.h - the files of the write-ahead log, DIR/NNNN.wal: opens, creates and recycles them.
 * For wal*.c only.
 *
 * Each file has a slot; the slot's index is the number in the file name. A slot has one of these
 * states:
 *
 *   EMPTY      No file is open. If the file exists, it must be prepared before use.
 *   PREPARING  A job of the thread pool allocates the file, fills it with zeros, and syncs it and
 *              the directory. Then the slot becomes FREE, or EMPTY after an error.
 *   FREE       The log can use the file next. Its old content is not needed.
 *   USED       The file contains a part of the log. It becomes FREE when a checkpoint covers all of
 *              this part.
 */
#ifndef STORAGE_WAL_WAL_FILES_H
#define STORAGE_WAL_WAL_FILES_H

#include "storage/platform/platform.h"
#include "storage/wal/wal_format.h"

enum wal_slot_state { WAL_SLOT_EMPTY, WAL_SLOT_PREPARING, WAL_SLOT_FREE, WAL_SLOT_USED };

struct wal_slot {
    enum wal_slot_state state;
    struct disk_file *file; /* NULL for EMPTY and PREPARING */
    uint64_t size;          /* size of the file when it was opened */
    bool has_header;
    struct wal_file_header header;
    bool has_first_record; /* a valid record follows the header */
    struct wal_record first_record;
    bool blank;     /* the file was prepared and never used: it contains no records */
    bool in_log;    /* recovery has found a part of the log in this file */
    bool unflushed; /* the file has writes that are not synced */
};

struct wal_prepare {
    struct work_job job;
    struct wal_files *files;
    size_t index;
    char *path;
    struct disk_file *file; /* result: the open file, or NULL after an error */
    int status;             /* result: 0 or -errno */
    bool directory_failed;  /* result: the sync of the directory failed, so the log must stop */
    bool running;
};

struct wal_files {
    struct platform *platform;
    char *dir;
    struct wal_format format;
    uint32_t intact_from; /* no completed write was lost since this incarnation (wal_boot_load) */
    bool created;         /* this start has created the log, so the files have no old records */
    struct wal_slot *slots;
    size_t count;
    struct wal_prepare prepare;
    /* Called on the loop thread when wal_files_prepare has ended. `status`: 0 or -errno. */
    void (*prepared)(struct wal_files *files, size_t index, int status, bool directory_failed);
};

enum { WAL_FILES_COUNT_MAX = 10000 };

/* Opens and locks all files in `dir`, syncs them and the directory, and then reads their headers.
 * Creates at least `files_max` slots. `format` is zeroed if no file has a header. Blocking. Call
 * wal_files_done after an error, too. Errors:
 *  -EBUSY: another process has locked a file
 *  -EUCLEAN: the files belong to two different directories
 *  -EPROTONOSUPPORT: a newer version wrote the files
 *  -ENOMEM and errors of the disk */
int wal_files_open(struct wal_files *files, struct platform *platform, const char *dir,
    size_t files_max) MUST_CHECK;
/* Closes all files and frees everything inside. Accepts a zeroed struct. */
void wal_files_done(struct wal_files *files);

/* Reads a slot's file. *ret_blank is true if it has only zeros after the header's block, so it
 * never contained a record. Blocking. */
int wal_files_check_blank(
    struct wal_files *files, const struct wal_slot *slot, bool *ret_blank) MUST_CHECK;

/* Creates the file of slot `index` and writes its header. If `pad` is not NULL, also writes this
 * PAD record after the header. Allocates the other blocks without writing them, so it is fast.
 * Blocking; afterwards the file is durable. Logs errors. */
int wal_files_create(struct wal_files *files, size_t index, const struct wal_file_header *header,
    const struct wal_record *pad) MUST_CHECK;
/* Replaces the log's files: creates one file of `file_bytes` bytes and truncates all old files. The
 * log continues in the new file at `position`, which must be the beginning of a block. A PAD record
 * fills the file up to there. *ret_chain is the hash that the next record must contain. Blocking.
 * After -ENOSPC nothing has changed. After any other error the files can't be used, and a later
 * wal_files_open finds either the old files or the new one. */
int wal_files_replace(struct wal_files *files, uint32_t file_bytes, uint32_t incarnation,
    uint64_t position, uint64_t *ret_chain) MUST_CHECK;
/* Starts a job of the thread pool that creates and zeroes the file of an EMPTY slot, and then calls
 * files->prepared. Only one such job may run at a time. */
void wal_files_prepare(struct wal_files *files, size_t index);
/* Like wal_files_prepare, but blocks. Uses an EMPTY slot, or adds one. Logs errors. */
int wal_files_prepare_now(struct wal_files *files) MUST_CHECK;

/* Returns the USED slot whose header has this file number, or NULL. */
struct wal_slot *wal_files_find_used(struct wal_files *files, uint64_t number);
/* Returns a FREE slot for the file with this number, or NULL. Prefers the slot whose header already
 * has this number, so that no two files have the same number. */
struct wal_slot *wal_files_find_free(struct wal_files *files, uint64_t number);
size_t wal_files_count(const struct wal_files *files, enum wal_slot_state state);
/* Writes the path of a slot's file into `path`. */
void wal_files_path(const struct wal_files *files, size_t index, char *path, size_t size);
/* Returns zeroed memory that is aligned to DISK_ALIGNMENT, or NULL. Pages are allocated on first
 * use. */
void *wal_memory_map(size_t size) MUST_CHECK;
void wal_memory_unmap(void *memory, size_t size);

#endif
