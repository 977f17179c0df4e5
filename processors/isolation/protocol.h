/*
 * protocol.h - the messages that the broker sends to a worker process, and their answers.
 *
 *     broker                                          worker process
 *     LOAD    the file of a plugin               ─▶
 *                                                ◀─   LOADED: its declarations; or REFUSED: a text
 *     CHOOSE  a processor and its configuration  ─▶
 *     OPEN    a task and its checkpoint          ─▶
 *     CHUNK   record batches for the task        ─▶
 *     RUN     a job of the task                  ─▶
 *                                                ◀─   RESULT (result.h); or REFUSED: the reason
 *                                                     for TASK_LOST
 *
 * Only LOAD and RUN have an answer, and the broker sends nothing while it waits for one. The broker
 * has a proxy of each task: see task/proxy.h.
 *
 * If LOAD asks for statements, the worker continues with those of statements/messages.h.
 *
 * To add a field or a message, raise PROTOCOL_VERSION: both sides refuse any other version. The two
 * sides' versions differ only if an embedding program starts a worker program of another version.
 *
 * The _write functions append to `out`. The _read functions return -EBADMSG if the bytes are
 * malformed or do not fit to the task.
 */
#ifndef PROCESSORS_ISOLATION_PROTOCOL_H
#define PROCESSORS_ISOLATION_PROTOCOL_H

#include "processors/task/proxy.h"
#include "protocol/base/cursor_sized.h"

enum { PROTOCOL_VERSION = 9 };

enum message_type {
    MESSAGE_LOAD = 1,
    MESSAGE_CHOOSE,
    MESSAGE_OPEN,
    MESSAGE_CHUNK,
    MESSAGE_RUN,

    MESSAGE_LOADED = 64,
    MESSAGE_REFUSED,
    MESSAGE_RESULT,
};

/* ---- the plugin ------------------------------------------------------------------------------ */

enum worker_kind {
    WORKER_PLUGIN,
    WORKER_QUERIES,    /* continuous queries */
    WORKER_STATEMENTS, /* other SQL statements; it loads no file */
};

struct message_load {
    const char *path;     /* the file to load; "": none */
    const char *file;     /* its name for messages */
    int64_t memory_max;   /* limit in bytes for the memory of the process; 0: none */
    struct bytes secrets; /* paths that the plugin must not read, each with its NUL */
    enum worker_kind kind;
    const char *text;      /* the text of the built-in module `file`, or NULL */
    const char *state_dir; /* the directory in which the process may write files, or NULL */
};
void message_load_write(const struct message_load *load, struct out *out);
/* Decode LOAD. The texts in *ret are in the arena, and ret->secrets points into `bytes`. Returns
 * -EPROTO if the other side has another protocol version or, for SQL, is another release. */
int message_load_read(struct bytes bytes, struct arena *arena, struct message_load *ret) MUST_CHECK;

struct message_choose {
    const char *name;     /* a processor of the module */
    const char *instance; /* the name under which the module was loaded */
    const struct setting *settings;
    size_t count;
};
void message_choose_write(const struct message_choose *choose, struct out *out);
int message_choose_read(
    struct bytes bytes, struct arena *arena, struct message_choose *ret) MUST_CHECK;

/* ---- tasks ----------------------------------------------------------------------------------- */

/* Encode OPEN. OPEN, CHUNK and RUN begin with the number of their task. The worker process reads
 * that number (cursor_i64) before it calls the _read function. */

void message_open_write(struct task *task, struct out *out);
/* Decode OPEN, and create its task with the given settings. */
int message_open_read(struct cursor *from, const struct task_settings *settings,
    enum task_disk_access access, struct task **ret) MUST_CHECK;

/* Encode CHUNK. If `store` is true, the chunk is from the changelog of store `index`, otherwise
 * from input `index`. `place` is the position of its batches in the shared memory (shared_place),
 * or -1 if they are sent as the data of this message. */
void message_chunk_write(const struct task *task, bool store, size_t index,
    const struct input_chunk *chunk, int64_t place, struct out *out);
struct message_chunk {
    struct input_reader *reader;
    int64_t end_offset;
    int64_t place;
    size_t len;                     /* size of the batches in bytes */
    struct aborted_batches aborted; /* belongs to the caller */
};
int message_chunk_read(
    struct cursor *from, struct task *task, struct message_chunk *ret) MUST_CHECK;

/* Encode and decode RUN, which has the job and the request. The requests on both sides have the
 * same inputs, targets and stores. message_run_read puts the list of records to skip into the
 * arena, which must outlive the job. */
void message_run_write(
    uint64_t number, enum task_job job, const struct task_request *request, struct out *out);
int message_run_read(struct cursor *from, struct arena *arena, struct task_request *request,
    enum task_job *ret) MUST_CHECK;

#endif
