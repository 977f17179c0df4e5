/* Decodes the records of a reader, on the thread of the program. See reader.h. */
#include <errno.h>

#include "broker/library/reader.h"

/* ---- decoding, on the thread of the program -------------------------------------------------- */

static const mr_extra *decode_headers(struct arena *arena, const struct record_view *record)
{
    size_t count = (size_t)record->header_count;
    mr_extra *extra = count ? arena_alloc(arena, sizeof(*extra)) : NULL;
    mr_kv *all = extra ? arena_alloc(arena, count * sizeof(*all)) : NULL;
    struct bytes left = record->headers;
    struct record_header header;
    if (!all)
        return NULL;
    for (size_t i = 0; i < count && record_header_next(&left, &header); i++)
        all[i] = (mr_kv){ { (const char *)header.key.data, header.key.len },
            { (const char *)header.value.data, header.value.len } };
    *extra = (mr_extra){ sizeof(*extra), (uint32_t)count, all };
    return extra;
}

/* Append the records of one partition to the `count` decoded ones. Returns the total, or
 * -EBADMSG. */
static int decode_part(millrace_reader *reader, struct part *part, int count)
{
    bool in_use = false;
    while ((size_t)count < reader->records_max) {
        enum input_reader_outcome outcome =
            input_reader_peek(&part->records, &reader->compressor, in_use);
        if (outcome == INPUT_READER_BAD)
            return -EBADMSG;
        if (outcome != INPUT_READER_RECORD)
            break;
        const struct record_view *head = &part->records.head;
        reader->records[count++] = (mr_rec){
            .key = { (const char *)head->key.data, head->key.len },
            .value = { (const char *)head->value.data, head->value.len },
            .ts = head->timestamp,
            .offset = head->offset,
            .extra = decode_headers(&reader->extras, head),
            .partition = part->partition,
            .input = part->input,
        };
        part->given = head->offset + 1;
        input_reader_take(&part->records);
        in_use = true;
    }
    return count;
}

int reader_decode(millrace_reader *reader, millrace_error *error)
{
    int count = 0;
    for (size_t i = 0; i < reader->part_count; i++) {
        struct part *part = reader->parts[(reader->first + i) % reader->part_count];
        int r = decode_part(reader, part, count);
        if (r < 0 && count == 0)
            return library_system_error(error, r, "a record batch is damaged");
        count = r < 0 ? count : r;
    }
    return count;
}

void reader_release(millrace_reader *reader)
{
    for (size_t i = 0; i < reader->part_count; i++) {
        struct part *part = reader->parts[i];
        part->records.position = part->given;
        input_reader_commit(&part->records);
        input_reader_release(&part->records, false);
    }
    arena_reset(&reader->extras);
}
