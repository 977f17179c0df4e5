/* Reads the rows of a processor, and sorts them by the tasks that get them. */
#include "processors/engine/rescale/repartition_rows.h"

#include <errno.h>

#include "processors/engine/runner/runner.h"
#include "processors/state/store.h"
#include "protocol/base/mem.h"

void rows_init(struct rows *rows, const struct processor *processor, int32_t from, int32_t to,
    void (*ready)(struct rows *rows))
{
    *rows =
        (struct rows){ .processor = processor, .from = from, .to = to, .next = -1, .ready = ready };
    rows->task = task_create(&processor->settings, 0);
    compressor_init(&rows->compressor);
    outputs_init(&rows->outputs, TASK_BATCH_MAX, &rows->undo_log);
}

static void close_chunk(struct rows *rows)
{
    if (!rows->open)
        return;
    rows->open = false;
    input_reader_release(&rows->reader, true);
    input_reader_done(&rows->reader);
}

void rows_reset(struct rows *rows)
{
    undo_log_discard(&rows->undo_log);
    outputs_reset(&rows->outputs);
    rows->batch_count = rows->sealed.len = 0;
}

void rows_done(struct rows *rows)
{
    if (rows->reading)
        log_read_cancel(&rows->read);
    close_chunk(rows);
    rows_reset(rows);
    compressor_done(&rows->compressor);
    outputs_done(&rows->outputs);
    undo_log_done(&rows->undo_log);
    out_done(&rows->sealed);
    mem_free(rows->batches);
    mem_free(rows->parts);
    task_destroy(rows->task);
}

void rows_add_part(struct rows *rows, const struct rows_part *part)
{
    mem_grow(rows->parts, &rows->part_capacity, rows->part_count + 1);
    rows->parts[rows->part_count++] = *part;
}

/* ---- key hashes ------------------------------------------------------------------------------ */

/* Return the hashes of the record key to which a row belongs, or HOME_NONE. */
static uint64_t row_hashes(
    const struct rows *rows, const struct rows_part *part, const struct record_view *record)
{
    uint64_t hashes = part->store == ROWS_INPUT ? HOME_ROW_KEY : home_of_record(record);
    if (hashes != HOME_ROW_KEY)
        return hashes;
    struct bytes key = part->store == ROWS_INPUT
                           ? record->key
                           : task_row_key(rows->task, part->store, record->key);
    return key.data ? home_hash(key) : HOME_NONE;
}

static int sample_row(
    struct rows *rows, const struct rows_part *part, const struct record_view *record)
{
    int32_t partitions = part->store == ROWS_INPUT ? part->partitions : rows->from;
    uint64_t hashes = row_hashes(rows, part, record);
    if (hashes == HOME_NONE || partitions == 1)
        return 0;
    rows->keys++;
    for (int i = 0; i < 2; i++)
        rows->fits[i] += home_partition(hashes, (enum partitioner)i, partitions) == part->partition;
    return 0;
}

bool rows_choose_partitioner(struct rows *rows, bool guess)
{
    uint64_t murmur2 = rows->fits[PARTITIONER_MURMUR2], crc32 = rows->fits[PARTITIONER_CRC32];
    uint64_t best = murmur2 > crc32 ? murmur2 : crc32;
    rows->partitioner = murmur2 >= crc32 ? PARTITIONER_MURMUR2 : PARTITIONER_CRC32;
    rows->moves = best * 100 >= rows->keys * ROWS_FIT_PERCENT && (guess || murmur2 != crc32);
    return rows->moves;
}

static int copy_row(
    struct rows *rows, const struct rows_part *part, const struct record_view *record)
{
    int32_t task = part->partition;
    uint64_t hashes = row_hashes(rows, part, record);
    if (rows->moves && hashes != HOME_NONE)
        task = home_partition(hashes, rows->partitioner, rows->to);
    return outputs_append(&rows->outputs, part->store, task, record, CODEC_NONE, SIZE_MAX);
}

/* ---- reading --------------------------------------------------------------------------------- */

static void next_part(struct rows *rows)
{
    close_chunk(rows);
    rows->part++;
    rows->next = -1;
}

/* Make the chunk that was read the current one. */
static int open_chunk(struct rows *rows)
{
    struct buffer *buffer = rows->read.buffer;
    if (!buffer) { /* compaction has removed the rest */
        next_part(rows);
        return 0;
    }
    int64_t end = -1;
    if (batch_run_end(buffer_bytes(buffer), &end) != BATCH_END || end <= rows->next) {
        buffer_unref(buffer);
        return -EBADMSG;
    }
    struct aborted_batches aborted; /* `millrace mirror` writes changelogs in transactions */
    aborted.count = log_aborted_batches(rows->read.log, buffer_bytes(buffer), &aborted.offsets);
    input_reader_init(&rows->reader, rows->next);
    input_reader_add_chunk(&rows->reader, buffer, end, aborted);
    rows->open = true;
    rows->next = end;
    return 0;
}

static void read_done(struct log_read *read, int status)
{
    struct rows *rows = container_of(read, struct rows, read);
    rows->reading = false;
    rows->status = status ? status : open_chunk(rows);
    rows->ready(rows);
}

/* Read the next chunk of the current part. Returns -EINPROGRESS if it comes later. */
static int read_chunk(struct rows *rows, size_t max_bytes)
{
    const struct rows_part *part = &rows->parts[rows->part];
    struct storage *storage = rows->processor->owner->storage;
    const struct topic *topic = storage_topic_by_id(storage, &part->topic);
    struct log *log = topic ? topic_log(topic, part->partition) : NULL;
    if (!log)
        return -ENOENT;
    if (rows->next < 0)
        rows->next = part->from;
    if (rows->next < log->start_offset)
        rows->next = log->start_offset;
    if (rows->next >= part->to) {
        next_part(rows);
        return 0;
    }
    rows->read = (struct log_read){ .log = log,
        .offset = rows->next,
        .end_offset = part->to,
        .max_bytes = max_bytes,
        .at_least_one = true,
        .done = read_done };
    int r = log_read(storage, &rows->read);
    rows->reading = r == -EINPROGRESS;
    return r ? r : open_chunk(rows);
}

/* Pass the records of the current chunk to `each`, until the outputs are enough for a write batch.
 * Returns whether the chunk has more. */
static bool each_record(struct rows *rows, int *ret_status,
    int (*each)(struct rows *, const struct rows_part *, const struct record_view *))
{
    const struct rows_part *part = &rows->parts[rows->part];
    size_t most = storage_write_batch_max(rows->processor->owner->storage) / 8;
    most = most < TASK_WRITE_BATCH_BYTES ? most : TASK_WRITE_BATCH_BYTES;
    while (rows->outputs.bytes < most) {
        enum input_reader_outcome outcome =
            input_reader_peek(&rows->reader, &rows->compressor, false);
        if (outcome != INPUT_READER_RECORD) {
            *ret_status = outcome == INPUT_READER_EMPTY ? 0 : -EBADMSG;
            return false;
        }
        *ret_status = each(rows, part, &rows->reader.head);
        if (*ret_status)
            return false;
        input_reader_take(&rows->reader);
    }
    return true;
}

/* ---- the two passes -------------------------------------------------------------------------- */

bool rows_sample(struct rows *rows, int *ret_status)
{
    *ret_status = rows->status;
    while (!*ret_status && rows->part < rows->part_count) {
        if (rows->reading)
            return false;
        if (!rows->open) {
            *ret_status = read_chunk(rows, ROWS_SAMPLE_BYTES);
        } else {
            (void)each_record(rows, ret_status, sample_row);
            next_part(rows);
        }
        if (*ret_status == -EINPROGRESS)
            *ret_status = 0;
    }
    if (rows->part == rows->part_count) { /* rows_copy reads the changelogs from the start */
        size_t kept = 0;
        for (size_t i = 0; i < rows->part_count; i++) {
            if (rows->parts[i].store != ROWS_INPUT)
                rows->parts[kept++] = rows->parts[i];
        }
        rows->part_count = kept;
        rows->part = 0;
    }
    return true;
}

bool rows_copy(struct rows *rows, int *ret_status)
{
    *ret_status = rows->status;
    while (!*ret_status && rows->part < rows->part_count) {
        if (rows->reading)
            return false;
        if (!rows->open)
            *ret_status = read_chunk(rows, RUNNER_READ_BYTES);
        else if (each_record(rows, ret_status, copy_row))
            return true;
        else
            close_chunk(rows);
        if (*ret_status == -EINPROGRESS)
            *ret_status = 0;
    }
    return true;
}

int rows_seal(struct rows *rows)
{
    return outputs_seal(&rows->outputs, NULL, &rows->sealed, &rows->batches, &rows->batch_count,
        &rows->batch_capacity);
}
