/*
 * input_reader.h - reads the records of one input partition from chunks (buffers of record
 * batches).
 *
 * The loop's thread adds chunks, as log_read returned them, while no job of the task runs. The task
 * reads records on its worker thread. A chunk is kept until the write batch that consumed its
 * records is sealed, so that the task can read them again if the write batch fails. Finished chunks
 * are released on the loop's thread, because buffers are reference-counted there.
 */
#ifndef PROCESSORS_INPUT_READER_H
#define PROCESSORS_INPUT_READER_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/buffer.h"
#include "protocol/base/check.h"
#include "protocol/base/list.h"
#include "protocol/kafka/record.h"

struct input_reader {
    struct list chunks;    /* struct chunk, oldest first */
    struct list finished;  /* chunks that input_reader_release frees */
    struct chunk *current; /* the chunk being read or last sent; NULL: before the first chunk */
    struct bytes run;      /* the rest of the current chunk: the batches after `batch` */
    struct batch_view batch;
    struct record_reader records;
    bool in_batch;
    bool hidden; /* skip the current batch: a control batch, or its transaction was aborted */
    bool unpacked_used; /* records returned earlier may be in `unpacked` */
    bool peeked;        /* `head` is the next record */
    struct record_view head;
    int64_t position;          /* the next offset to be processed */
    int64_t rollback_position; /* `position` at the start of the write batch */
    struct out unpacked;       /* the records of the current batch, decompressed */
    uint64_t bytes_held;       /* size of all chunks */
    size_t chunks_held;        /* number of all chunks */
};

enum input_reader_outcome {
    INPUT_READER_RECORD,  /* `head` is the next record */
    INPUT_READER_EMPTY,   /* the chunks have no more records */
    INPUT_READER_BLOCKED, /* decompressing the next batch would overwrite records in use */
    INPUT_READER_BAD,     /* the bytes at `position` are damaged */
};

enum { INPUT_READER_UNPACKED_MAX = 64 << 20 };

void input_reader_init(struct input_reader *reader, int64_t position);
/* Free the reader's memory. Call input_reader_release(reader, true) first. Accepts a
 * zeroed reader. */
void input_reader_done(struct input_reader *reader);
/* The batches of a chunk whose transaction was aborted, as base offsets in ascending order. The
 * reader skips them. `offsets` comes from mem_alloc; NULL: there are none. */
struct aborted_batches {
    int64_t *offsets;
    size_t count;
};
/* Add the next chunk. Call it on the loop's thread. end_offset is the offset after the chunk's last
 * record. Takes ownership of the buffer's reference and of aborted.offsets. */
void input_reader_add_chunk(struct input_reader *reader, struct buffer *buffer, int64_t end_offset,
    struct aborted_batches aborted);
/* Release the finished chunks or, with `all`, every chunk. Call it on the loop's thread. */
void input_reader_release(struct input_reader *reader, bool all);

/* ---- for a task that runs in a worker process: called instead of the functions below --------- */

struct input_chunk {
    struct bytes batches;
    int64_t end_offset;
    const struct aborted_batches *aborted;
};
/* Return the next chunk, to be sent to the worker process. Returns false if there is none. */
bool input_reader_send(struct input_reader *reader, struct input_chunk *ret);
/* Return the offset after the last record that was sent. */
int64_t input_reader_sent_end(const struct input_reader *reader);

/* ---- called by the task on its worker thread ------------------------------------------------- */

/* Find the next record and store it in `head`. Until input_reader_take is called, further calls
 * find the same record. `records_in_use`: records that were taken earlier are still in use, so
 * their decompressed bytes must not be overwritten. */
enum input_reader_outcome input_reader_peek(
    struct input_reader *reader, struct compressor *compressor, bool records_in_use) MUST_CHECK;
/* Take `head`, so that the next input_reader_peek finds the record after it. The caller raises
 * `position` when the record has been processed. */
static inline void input_reader_take(struct input_reader *reader)
{
    reader->peeked = false;
}
/* Find the timestamp of the record after `head`. input_reader_peek must have found `head` first.
 * Only the chunks that the reader already has are searched. */
enum input_reader_outcome input_reader_peek_time(
    const struct input_reader *reader, int64_t *ret) MUST_CHECK;
/* Move `position` past offsets that have no record because of compaction or a control batch. If
 * `head` is peeked, move to its offset. Otherwise move to the end of the current batch, if that has
 * no more records. Call it only when all taken records have been processed. */
void input_reader_skip_gap(struct input_reader *reader);
/* Go back to `position`: the next peek finds the record at this offset, even if it was taken
 * before. */
void input_reader_rewind(struct input_reader *reader);
/* Continue at `position`, at the start of a write batch. */
void input_reader_seek(struct input_reader *reader, int64_t position);
/* Keep the progress of the write batch: the chunks before `position` are finished, and a later
 * rollback returns to `position`. Call it when the write batch is sealed. */
void input_reader_commit(struct input_reader *reader);
/* Return to the position at the start of the write batch. Call it when the write batch has
 * failed. */
void input_reader_rollback(struct input_reader *reader);

#endif
