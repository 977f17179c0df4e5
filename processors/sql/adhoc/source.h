/*
 * source.h - where an ad-hoc query gets its data: a broker, or the clients of a cluster.
 *
 * The functions block, and several threads can call them at the same time. They return 0 or -errno.
 */
#ifndef SQL_SOURCE_H
#define SQL_SOURCE_H

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

/* Whole record batches, as a log has them. */
struct sql_chunk {
    struct bytes batches;
    int64_t end_offset; /* the offset after the last record, where the next chunk begins */
    /* base offsets of the batches whose transaction was aborted, ascending */
    const int64_t *aborted;
    size_t aborted_count;
    void *owner; /* private to the source */
};

struct sql_offsets {
    int64_t start, end;
};

struct sql_source {
    void *context;
    /* Return the range of committed offsets in each partition of a topic. The caller frees *ret
     * with mem_free. -ENOENT: there is no such topic. */
    int (*open)(void *context, struct bytes topic, struct sql_offsets **ret, size_t *ret_count);
    /* Read record batches from `offset` on. The last batches may extend beyond `end`. */
    int (*read)(void *context, struct bytes topic, int32_t partition, int64_t offset, int64_t end,
        struct sql_chunk *ret);
    void (*release)(void *context, struct sql_chunk *chunk);
    /* Find the first offset with a timestamp ≥ time_ms; `end` if there is none. */
    int (*find_time)(void *context, struct bytes topic, int32_t partition, int64_t time_ms,
        int64_t end, int64_t *ret);
    /* Append the rows of a list, such as "topics", as lines of JSON objects. */
    int (*list)(void *context, struct bytes name, struct out *ret);
    /* Whether queries can read local files with csv('path') and json_lines('path'). Set it in a
     * program that runs only the queries of its own user. A server may set it only if the caller
     * has permission to read every file that the server can read. */
    bool reads_files;
    /* Optional: `read` in two steps, so that the caller can work meanwhile. begin_read does not
     * block. Its result must be passed to end_read once, on any thread. */
    void *(*begin_read)(
        void *context, struct bytes topic, int32_t partition, int64_t offset, int64_t end);
    int (*end_read)(void *context, void *read, struct sql_chunk *ret);
    const char *directory; /* base of relative paths; NULL: the working directory */
};

#endif
