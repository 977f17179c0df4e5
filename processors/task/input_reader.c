/*
 * Reads records from chunks. See input_reader.h.
 *
 *   chunks:  [ consumed in this write batch ][ current: batch batch | batch ... ][ not yet read ]
 *
 * The bytes of a record are in its chunk or, if its batch is compressed, in `unpacked`. A chunk is
 * kept until its records have been processed, but the next compressed batch overwrites `unpacked`.
 * So the reader returns INPUT_READER_BLOCKED instead of decompressing a batch while the plugin may
 * still use records in `unpacked`.
 *
 * Batches were checked when they were produced and when they were written, so an error here means
 * damage on disk or a bug. The task then fails with a message that names the offset. The code still
 * checks all lengths.
 */
#include "processors/task/input_reader.h"

#include "protocol/base/mem.h"

enum { CACHE_LINE = 64, PREFETCH_DISTANCE = 1024, PREFETCH_MAX = 512 };

struct chunk {
    struct list link;
    struct buffer *buffer;
    int64_t end_offset; /* the offset after its last record */
    struct aborted_batches aborted;
};

void input_reader_init(struct input_reader *reader, int64_t position)
{
    *reader = (struct input_reader){ .position = position, .rollback_position = position };
    list_init(&reader->chunks);
    list_init(&reader->finished);
}

void input_reader_done(struct input_reader *reader)
{
    out_done(&reader->unpacked);
}

void input_reader_add_chunk(struct input_reader *reader, struct buffer *buffer, int64_t end_offset,
    struct aborted_batches aborted)
{
    struct chunk *chunk = mem_alloc(sizeof(*chunk));
    chunk->buffer = buffer;
    chunk->end_offset = end_offset;
    chunk->aborted = aborted;
    list_append(&reader->chunks, &chunk->link);
    reader->bytes_held += buffer->len;
    reader->chunks_held++;
}

static void release_chunks(struct input_reader *reader, struct list *list)
{
    for (struct list *node; (node = list_pop(list));) {
        struct chunk *chunk = list_entry(node, struct chunk, link);
        reader->bytes_held -= chunk->buffer->len;
        reader->chunks_held--;
        buffer_unref(chunk->buffer);
        mem_free(chunk->aborted.offsets);
        mem_free(chunk);
    }
}

void input_reader_release(struct input_reader *reader, bool all)
{
    release_chunks(reader, &reader->finished);
    if (all) {
        release_chunks(reader, &reader->chunks);
        reader->current = NULL;
        reader->in_batch = reader->peeked = false;
        reader->run = (struct bytes){ NULL, 0 };
    }
}

/* Start to read the next chunk. Returns false if there is none. */
static bool input_reader_next_chunk(struct input_reader *reader)
{
    struct list *next = reader->current ? reader->current->link.next : reader->chunks.next;
    if (next == &reader->chunks)
        return false;
    reader->current = list_entry(next, struct chunk, link);
    reader->run = buffer_bytes(reader->current->buffer);
    return true;
}

bool input_reader_send(struct input_reader *reader, struct input_chunk *ret)
{
    if (!input_reader_next_chunk(reader))
        return false;
    const struct chunk *chunk = reader->current;
    *ret = (struct input_chunk){ reader->run, chunk->end_offset, &chunk->aborted };
    return true;
}

int64_t input_reader_sent_end(const struct input_reader *reader)
{
    return reader->current ? reader->current->end_offset : reader->position;
}

/* Return whether to skip the batch: it is a control batch, or its transaction was aborted. */
static bool batch_is_hidden(const struct chunk *chunk, const struct batch_view *batch)
{
    const struct aborted_batches *aborted = &chunk->aborted;
    size_t low = 0, high = aborted->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (aborted->offsets[middle] < batch->base_offset)
            low = middle + 1;
        else
            high = middle;
    }
    return batch_is_control(batch) ||
           (low < aborted->count && aborted->offsets[low] == batch->base_offset);
}

/* Start to read the next batch that has records at `position` or later. Returns
 * INPUT_READER_RECORD, or another outcome if no such batch can be read now. */
static enum input_reader_outcome input_reader_next_batch(
    struct input_reader *reader, struct compressor *compressor, bool records_in_use)
{
    for (;;) {
        struct bytes run = reader->run;
        struct batch_view batch;
        enum batch_outcome outcome = batch_next(&run, &batch);
        if (outcome == BATCH_END) {
            if (!input_reader_next_chunk(reader))
                return INPUT_READER_EMPTY;
            continue;
        }
        if (outcome != BATCH_OK)
            return INPUT_READER_BAD;
        bool processed = batch_last_offset(&batch) < reader->position;
        struct bytes records = batch.records;
        bool hidden = batch_is_hidden(reader->current, &batch);
        if (!processed && !hidden && batch_codec(&batch) != CODEC_NONE) {
            if (records_in_use && reader->unpacked_used)
                return INPUT_READER_BLOCKED;
            reader->unpacked.len = 0;
            if (compressor_unpack(compressor, batch_codec(&batch), records,
                    INPUT_READER_UNPACKED_MAX, &reader->unpacked))
                return INPUT_READER_BAD;
            records = bytes_of(reader->unpacked.data, reader->unpacked.len);
            reader->unpacked_used = true;
        }
        reader->run = run;
        if (processed)
            continue;
        reader->batch = batch;
        reader->hidden = hidden;
        record_reader_init(&reader->records, &reader->batch, records);
        reader->in_batch = true;
        return INPUT_READER_RECORD;
    }
}

/* Prefetch bytes that the reader will soon need, as many as the last record had. The broker often
 * wrote them on another core. `last` is the start of the last record. */
static void prefetch_ahead(const struct record_reader *records, const uint8_t *last)
{
    size_t size = (size_t)(records->at - last), left = (size_t)(records->end - records->at);
    if (left < PREFETCH_DISTANCE + size)
        return;
    size = size < PREFETCH_MAX ? size : PREFETCH_MAX;
    for (size_t i = 0; i < size; i += CACHE_LINE)
        __builtin_prefetch(records->at + PREFETCH_DISTANCE + i);
}

enum input_reader_outcome input_reader_peek(
    struct input_reader *reader, struct compressor *compressor, bool records_in_use)
{
    while (!reader->peeked) {
        if (!reader->in_batch) {
            enum input_reader_outcome outcome =
                input_reader_next_batch(reader, compressor, records_in_use);
            if (outcome != INPUT_READER_RECORD)
                return outcome;
        }
        if (reader->hidden) {
            reader->in_batch = false;
            continue;
        }
        const uint8_t *last = reader->records.at;
        if (!record_next(&reader->records, &reader->head)) {
            if (record_reader_end(&reader->records))
                return INPUT_READER_BAD;
            reader->in_batch = false;
            continue;
        }
        prefetch_ahead(&reader->records, last);
        reader->peeked = reader->head.offset >= reader->position;
    }
    return INPUT_READER_RECORD;
}

/* Return the timestamp of the batch's first record. */
static int64_t batch_first_time(const struct batch_view *batch)
{
    /* In a batch with a delete horizon, the base timestamp field holds the horizon instead. */
    bool horizon = batch->attributes & BATCH_ATTRIBUTE_DELETE_HORIZON;
    return horizon || batch_is_log_append_time(batch) ? batch->max_timestamp
                                                      : batch->base_timestamp;
}

enum input_reader_outcome input_reader_peek_time(const struct input_reader *reader, int64_t *ret)
{
    struct record_reader records = reader->records;
    struct record_view next;
    if (record_next(&records, &next)) {
        *ret = next.timestamp;
        return INPUT_READER_RECORD;
    }
    const struct chunk *chunk = reader->current;
    struct bytes run = reader->run;
    for (;;) {
        struct batch_view batch;
        enum batch_outcome outcome = batch_next(&run, &batch);
        if (outcome == BATCH_END) {
            if (chunk->link.next == &reader->chunks)
                return INPUT_READER_EMPTY;
            chunk = list_entry(chunk->link.next, struct chunk, link);
            run = buffer_bytes(chunk->buffer);
        } else if (outcome != BATCH_OK) {
            return INPUT_READER_BAD;
        } else if (batch.count > 0 && !batch_is_hidden(chunk, &batch)) {
            *ret = batch_first_time(&batch);
            return INPUT_READER_RECORD;
        }
    }
}

void input_reader_skip_gap(struct input_reader *reader)
{
    if (!reader->current || (reader->in_batch && !reader->peeked))
        return;
    int64_t next = reader->peeked ? reader->head.offset : batch_last_offset(&reader->batch) + 1;
    if (next > reader->position)
        reader->position = next;
}

void input_reader_rewind(struct input_reader *reader)
{
    reader->current = NULL;
    reader->run = (struct bytes){ NULL, 0 };
    reader->in_batch = reader->peeked = reader->unpacked_used = false;
}

void input_reader_seek(struct input_reader *reader, int64_t position)
{
    reader->position = position;
    input_reader_rewind(reader);
}

void input_reader_commit(struct input_reader *reader)
{
    reader->rollback_position = reader->position;
    for (struct list *node; (node = list_first(&reader->chunks));) {
        struct chunk *chunk = list_entry(node, struct chunk, link);
        if (chunk->end_offset > reader->position)
            break;
        if (chunk == reader->current)
            input_reader_rewind(reader);
        list_remove(node);
        list_append(&reader->finished, node);
    }
}

void input_reader_rollback(struct input_reader *reader)
{
    reader->position = reader->rollback_position;
    input_reader_rewind(reader);
}
