/*
 * disk.h - the interface to files: a table of functions with several implementations.
 *
 * disk_uring.c uses io_uring. disk_plain.c uses a thread and works on every kernel. disk_overlay.c
 * keeps all writes in memory, for checks of a data directory. tests/sim/machine/disk_sim.c
 * simulates a disk with faults and crashes. All file access of storage/ goes through this table.
 *
 * There are two ways to access files:
 *  - Blocking calls, for the start of the broker, for tools, and for jobs of the thread pool. They
 *    may run on any thread. Two calls for the same file must not run at the same time, unless one
 *    is a read.
 *  - submit(), asynchronous, for the write-ahead log. It is called only on the loop thread.
 *
 * Calls that can fail return 0 or -errno. They handle EINTR and short transfers. After a failed
 * sync the caller must stop instead of syncing again: the kernel may have marked the pages as
 * clean, so a second sync could succeed without writing them.
 */
#ifndef STORAGE_PLATFORM_DISK_H
#define STORAGE_PLATFORM_DISK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/base/list.h"

struct disk;
struct disk_file; /* defined by each implementation; its first member is `struct disk *disk` */

enum disk_open_flag {
    DISK_READ = 0,
    DISK_WRITE = 1,     /* read and write */
    DISK_CREATE = 2,    /* with DISK_WRITE: create a missing file, with mode 0600 */
    DISK_EXCLUSIVE = 4, /* with DISK_CREATE: fail with -EEXIST if the file exists */
    DISK_TRUNCATE = 8,
    DISK_DIRECT = 16, /* bypass the page cache if the file system supports that */
};

/* For a DISK_DIRECT file, positions, lengths and memory addresses must be multiples of this. */
enum { DISK_ALIGNMENT = 4096 };

enum disk_op_kind {
    /* Writes to the page cache or the device. The data survives a kill -9 of the process. */
    DISK_OP_WRITE,
    /* Like a write with O_DSYNC: the data is on stable media afterwards. Earlier writes may still
     * be only in a cache. */
    DISK_OP_WRITE_DURABLE,
    /* Like fdatasync: makes all writes to the file durable that completed before the submit. */
    DISK_OP_SYNC,
};

/* An asynchronous operation. The caller owns it and must not change it until `done` is called.
 * `done` is called once, from poll and never from submit. It may submit the operation again. */
struct disk_op {
    enum disk_op_kind kind;
    struct disk_file *file;
    uint64_t position;
    const void *data; /* valid until `done`; aligned to DISK_ALIGNMENT for DISK_DIRECT files */
    size_t len;
    /* `status`: 0 if the whole operation succeeded, or -errno. */
    void (*done)(struct disk_op *op, int status);
    struct list link; /* private to the implementation */
    int status;       /* private to the implementation */
};

struct disk_space {
    uint64_t total, available; /* size and free space of the file system, in bytes */
};

struct disk_table {
    const char *name; /* name for log messages: "io_uring", "plain", "simulated" */
    int (*open)(struct disk *disk, const char *path, int flags, struct disk_file **ret_file);
    void (*close)(struct disk_file *file);
    /* Creates a directory with mode 0700. -EEXIST: the path exists already. */
    int (*mkdir)(struct disk *disk, const char *path);
    /* Calls each(context, name) for every entry except "." and "..", in any order. */
    int (*list)(struct disk *disk, const char *path, void (*each)(void *context, const char *name),
        void *context);
    /* Reads `len` bytes. *ret_len is smaller than `len` only at the end of the file. */
    int (*read)(struct disk_file *file, uint64_t position, void *to, size_t len, size_t *ret_len);
    /* Like read, but returns -EAGAIN if the read would have to wait for the device. The loop thread
     * uses this, because it must not wait. */
    int (*read_nowait)(
        struct disk_file *file, uint64_t position, void *to, size_t len, size_t *ret_len);
    /* Reads bytes into the page cache, without copying them, and waits for them. May be NULL. */
    int (*prefetch)(struct disk_file *file, uint64_t position, size_t len);
    /* Writes all buffers. After an error, any part of them may have been written. */
    int (*writev)(
        struct disk_file *file, uint64_t position, const struct iovec *iov, int iov_count);
    /* Allocates blocks for [position, position + len) without changing the size of the file.
     * Returns -EOPNOTSUPP if the file system does not support this. */
    int (*fallocate)(struct disk_file *file, uint64_t position, uint64_t len);
    int (*truncate)(struct disk_file *file, uint64_t size);
    int (*size)(struct disk_file *file, uint64_t *ret_size);
    int (*sync)(struct disk_file *file);
    int (*sync_dir)(struct disk *disk, const char *path);
    /* Like syncfs: syncs the whole file system that contains the file, with all directories. Also
     * returns an error if a page of this file system could not be written since the file was
     * opened, even a page of another program. */
    int (*sync_all)(struct disk_file *file);
    /* Returns a nonzero id of the file system if syncfs is reliable on it, else 0. Reliable means
     * that sync_all, followed by the sync of one file, is as good as syncing every file and
     * directory, and reports the same errors. The file must have DISK_WRITE. Does not block. May be
     * NULL. */
    uint64_t (*sync_all_id)(struct disk_file *file);
    int (*rename)(struct disk *disk, const char *from, const char *to);
    int (*remove)(struct disk *disk, const char *path); /* removes a file or an empty directory */
    int (*space)(struct disk *disk, const char *path, struct disk_space *ret_space);
    /* Locks the file until it is closed or the process ends. Returns -EBUSY if another process has
     * the lock. Tries for a second, because a killed process keeps its lock until its last write
     * has ended. */
    int (*lock)(struct disk_file *file);
    /* Returns true if I/O may go through a page cache. This is so for a file opened without
     * DISK_DIRECT, on a file system without direct I/O, and on what may be a network share. */
    bool (*is_buffered)(struct disk_file *file);
    /* Returns an id of the running kernel and the device under the file, or 0 if unknown. If two
     * processes get the same id, the machine did not crash in between, so the second process sees
     * all completed writes of the first process, synced or not. */
    uint64_t (*boot_id)(struct disk_file *file);
    /* Returns a file descriptor for sendfile, which is valid until close, or -1 if there is
     * none. */
    int (*descriptor)(struct disk_file *file);

    void (*submit)(struct disk *disk, struct disk_op *op);
    /* Starts all operations that were submitted since the last flush. Call it once per loop
     * iteration. */
    void (*flush)(struct disk *disk);
    /* Returns a file descriptor that becomes readable when poll must be called, or -1 for a disk
     * that exists only in memory. */
    int (*poll_descriptor)(struct disk *disk);
    /* Calls `done` for every completed operation. */
    void (*poll)(struct disk *disk);
    /* Returns whether no operation is in flight. NULL for disks that a server never uses. */
    bool (*is_idle)(const struct disk *disk);
    /* Frees the disk. No operation may be in flight. */
    void (*destroy)(struct disk *disk);
    /* Cleans up after a fatal error in the scope (scope.h) that owns the disk: waits for operations
     * in flight, ends the thread, and closes the resources that scope_free does not know. NULL for
     * disks that a server never uses. */
    void (*abandon)(struct disk *disk);
};

struct disk {
    const struct disk_table *table;
};

/* Creates a disk that uses io_uring. After any error, use disk_plain_create instead. Typical errors
 * are -ENOSYS and -EPERM if the kernel or a seccomp filter forbids io_uring, and -ENOMEM if
 * RLIMIT_MEMLOCK is too low. */
int disk_uring_create(struct disk **ret_disk) MUST_CHECK;
/* Creates a disk that uses a thread. Fails only if no eventfd can be created. */
int disk_plain_create(struct disk **ret_disk) MUST_CHECK;

#endif
