/*
 * See cleaner.h.
 *
 * A job reads whole record batches until it has read and written CLEANER_SLICE_BYTES; the next job
 * continues there. Each batch is verified: its header must fit the segment, its base offset must
 * follow the batch before it, and its checksum must be right. A damaged batch ends the compaction
 * with -EBADMSG.
 */
#include "storage/cleanup/cleaner.h"

#include <errno.h>

#include "protocol/base/mem.h"
#include "storage/wal/durability_rules.h"

void cleaner_done(struct cleaner *cleaner)
{
    const struct disk_table *disk = cleaner->disk->table;
    if (cleaner->reader.file)
        disk->close(cleaner->reader.file);
    if (cleaner->file)
        disk->close(cleaner->file);
    for (size_t i = 0; i < cleaner->source_count; i++) {
        CHECK(!cleaner->sources[i].segment);
        mem_free(cleaner->sources[i].path);
    }
    mem_free(cleaner->sources);
    cleaner_filter_done(&cleaner->filter);
    footer_done(&cleaner->footer);
    footer_done(&cleaner->source_footer);
    out_done(&cleaner->chunk);
    out_done(&cleaner->pending);
    mem_free(cleaner->path);
    mem_free(cleaner->footer_path);
    mem_free(cleaner->directory);
}

static void source_close(struct cleaner *cleaner)
{
    if (cleaner->reader.file)
        cleaner->disk->table->close(cleaner->reader.file);
    cleaner->reader.file = NULL;
    cleaner->chunk.len = 0;
}

void cleaner_start_step(struct cleaner *cleaner, enum cleaner_step step, size_t source)
{
    source_close(cleaner);
    cleaner->step = step;
    cleaner->source_index = source;
    cleaner->step_done = cleaner->map_full = false;
}

/* ---- reading ------------------------------------------------------------------------------- */

static int source_open(struct cleaner *cleaner)
{
    const struct cleaner_source *source = &cleaner->sources[cleaner->source_index];
    struct disk_file *file;
    int status = cleaner->disk->table->open(cleaner->disk, source->path, DISK_READ, &file);
    if (status < 0)
        return status == -ENOENT ? -EBADMSG : status;
    cleaner->reader = (struct segment_reader){
        .disk = cleaner->disk->table,
        .file = file,
        .dense = !(source->meta.flags & SEGMENT_SPARSE),
        .size = source->meta.size,
        .base_offset = source->meta.base_offset,
        .end_offset = source->meta.end_offset,
    };
    footer_done(&cleaner->source_footer);
    footer_init(&cleaner->source_footer, source->meta.base_offset, UINT32_MAX);
    cleaner->location = (struct batch_location){ 0, source->meta.base_offset };
    cleaner->chunk.len = 0;
    return 0;
}

/* Makes sure that the next `size` bytes of the current source segment are in the buffer `chunk`.
 * -EBADMSG: the segment has fewer bytes. */
static int chunk_fill(struct cleaner *cleaner, size_t size)
{
    uint64_t at = cleaner->location.position, left = cleaner->reader.size - at;
    struct out *chunk = &cleaner->chunk;
    if (size > left)
        return -EBADMSG;
    if (chunk->len && at >= cleaner->chunk_at && at + size <= cleaner->chunk_at + chunk->len)
        return 0;
    size_t want = size > CLEANER_CHUNK_BYTES ? size : CLEANER_CHUNK_BYTES;
    if (want > left)
        want = (size_t)left;
    chunk->len = 0;
    int status = out_reserve(chunk, want);
    if (status < 0)
        return status;
    cleaner->chunk_at = at;
    status = cleaner->reader.disk->read(cleaner->reader.file, at, chunk->data, want, &chunk->len);
    cleaner->bytes_moved += chunk->len;
    cleaner->bytes_in += cleaner->step == CLEANER_COPY ? chunk->len : 0;
    if (status == 0 && chunk->len < size)
        status = -EBADMSG;
    return status;
}

static struct bytes chunk_rest(const struct cleaner *cleaner)
{
    size_t skip = (size_t)(cleaner->location.position - cleaner->chunk_at);
    return bytes_of(cleaner->chunk.data + skip, cleaner->chunk.len - skip);
}

/* Reads and verifies the next batch of the current source segment. The batch is valid until the
 * next read. */
static int source_read_batch(struct cleaner *cleaner, struct batch_view *ret)
{
    int status = chunk_fill(cleaner, BATCH_HEADER_SIZE);
    if (status < 0)
        return status;
    if (batch_parse_header(chunk_rest(cleaner), ret) != BATCH_OK ||
        !segment_reader_accepts(&cleaner->reader, &cleaner->location, ret) ||
        (ret->size > cleaner->batch_max && ret->size < cleaner->reader.size))
        return -EBADMSG;
    status = chunk_fill(cleaner, ret->size);
    if (status < 0)
        return status;
    if (batch_parse(chunk_rest(cleaner), ret) != BATCH_OK ||
        (DURABILITY_RULE(CLEAN_CHECK) && batch_check(ret) != BATCH_OK))
        return -EBADMSG;
    footer_batch(&cleaner->source_footer, ret);
    footer_bytes(&cleaner->source_footer, ret->data, ret->size);
    cleaner->location.position += ret->size;
    cleaner->location.offset = batch_last_offset(ret) + 1;
    return 0;
}

/* Compares the digest of the source segment that was just read with the digest in its metadata.
 * Unlike the batch checksums, the digest also covers the offsets and leader epochs of the batches.
 * Returns -EBADMSG if the digests differ. */
static int source_check(struct cleaner *cleaner)
{
    const struct segment_metadata *meta = &cleaner->sources[cleaner->source_index].meta;
    footer_finish(&cleaner->source_footer, meta->end_offset);
    return cleaner->source_footer.digest == meta->digest || !DURABILITY_RULE(CLEAN_CHECK)
               ? 0
               : -EBADMSG;
}

/* Reads the next batch from the source segments before index `end`. Returns -ENODATA after the last
 * batch. Once the key map is full, returns -ENODATA at the end of the current segment. */
static int source_next_batch(struct cleaner *cleaner, size_t end, struct batch_view *ret)
{
    while (cleaner->source_index < end) {
        int status = cleaner->reader.file ? 0 : source_open(cleaner);
        if (status < 0)
            return status;
        if (cleaner->location.position < cleaner->reader.size)
            return source_read_batch(cleaner, ret);
        status = source_check(cleaner);
        if (status < 0)
            return status;
        source_close(cleaner);
        cleaner->source_index++;
        if (cleaner->map_full)
            break;
    }
    return -ENODATA;
}

/* ---- step MAP_KEYS ------------------------------------------------------------------------- */

static int map_keys_slice(struct cleaner *cleaner)
{
    struct cleaner_filter *filter = &cleaner->filter;
    while (cleaner->bytes_moved < CLEANER_SLICE_BYTES) {
        struct batch_view batch;
        int status = source_next_batch(cleaner, cleaner->source_count, &batch);
        if (status == 0 && !cleaner->map_full)
            status = cleaner_filter_map_keys(filter, &batch);
        if (status == -ENODATA) {
            if (!cleaner->map_full)
                filter->mapped_end = filter->cleanable_end;
            cleaner->step_done = true;
            return 0;
        }
        if (status == -ENOSPC)
            cleaner->map_full = true;
        else if (status < 0)
            return status;
    }
    return 0;
}

/* ---- step COPY ----------------------------------------------------------------------------- */

static int pending_write(struct cleaner *cleaner)
{
    const struct disk_table *disk = cleaner->disk->table;
    struct out *pending = &cleaner->pending;
    int status = 0;
    if (pending->len == 0)
        return 0;
    if (!cleaner->file) {
        /* Set file_created before the open: a failed open may have created the file, too, and then
         * the file must be removed. */
        cleaner->file_created = true;
        status = disk->open(
            cleaner->disk, cleaner->path, DISK_WRITE | DISK_CREATE | DISK_TRUNCATE, &cleaner->file);
    }
    struct iovec iov = { pending->data, pending->len };
    if (status == 0)
        status = disk->writev(cleaner->file, cleaner->meta.size - pending->len, &iov, 1);
    cleaner->bytes_moved += pending->len;
    cleaner->bytes_out += pending->len;
    pending->len = 0;
    return status;
}

/* Adds a batch, which is at the end of `pending`, to the footer and metadata of the new segment. */
static int new_segment_add_batch(struct cleaner *cleaner, struct bytes bytes)
{
    struct batch_view batch;
    struct segment_metadata *meta = &cleaner->meta;
    CHECK(batch_parse(bytes, &batch) == BATCH_OK && batch.size == bytes.len);
    if (bytes.len > UINT32_MAX - meta->size)
        return -E2BIG;
    footer_batch(&cleaner->footer, &batch);
    footer_bytes(&cleaner->footer, bytes.data, bytes.len);
    segment_metadata_add_batch(meta, &batch);
    return 0;
}

static int copy_slice(struct cleaner *cleaner)
{
    struct out *pending = &cleaner->pending;
    while (cleaner->bytes_moved < CLEANER_SLICE_BYTES) {
        struct batch_view batch;
        size_t before = pending->len;
        int status = source_next_batch(cleaner, cleaner->group_end, &batch);
        if (status == -ENODATA) {
            cleaner->step_done = true;
            return pending_write(cleaner);
        }
        if (status == 0)
            status = cleaner_filter_copy(&cleaner->filter, &batch, pending);
        if (status == 0 && pending->len > before)
            status = new_segment_add_batch(
                cleaner, bytes_of(pending->data + before, pending->len - before));
        if (status == 0 && pending->len >= CLEANER_CHUNK_BYTES)
            status = pending_write(cleaner);
        if (status < 0)
            return status;
    }
    return 0;
}

/* ---- step SEAL ----------------------------------------------------------------------------- */

static int cleaner_seal(struct cleaner *cleaner)
{
    const struct disk_table *disk = cleaner->disk->table;
    int status = DURABILITY_RULE(CLEAN_SYNC) ? disk->sync(cleaner->file) : 0;
    disk->close(cleaner->file);
    cleaner->file = NULL;
    cleaner->sync_failed = status < 0;
    if (status < 0)
        return status;
    footer_finish(&cleaner->footer, cleaner->meta.end_offset);
    const char *directory = DURABILITY_RULE(CLEAN_DIR_SYNC) ? cleaner->directory : NULL;
    status = footer_write(cleaner->disk, cleaner->footer_path, directory, &cleaner->footer);
    cleaner->sync_failed = status == -EIO;
    cleaner->meta.digest = cleaner->footer.digest;
    cleaner->meta.flags |= SEGMENT_HAS_DIGEST;
    cleaner->step_done = true;
    return status;
}

void cleaner_run(struct work_job *work)
{
    struct cleaner *cleaner = container_of(work, struct cleaner, work);
    cleaner->bytes_moved = 0;
    switch (cleaner->step) {
    case CLEANER_MAP_KEYS: cleaner->status = map_keys_slice(cleaner); break;
    case CLEANER_COPY: cleaner->status = copy_slice(cleaner); break;
    case CLEANER_SEAL: cleaner->status = cleaner_seal(cleaner); break;
    }
}
