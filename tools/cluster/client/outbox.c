/* See outbox.h. */
#include "tools/cluster/client/outbox.h"

void outbox_done(struct outbox *outbox)
{
    batch_builder_done(&outbox->builder);
    out_done(&outbox->sealed);
}

/* Begin a batch, unless one is open. */
static void open_batch(struct outbox *outbox, const struct outbox_format *format)
{
    if (outbox->builder.count)
        return;
    struct batch_options options = batch_options_plain(format->codec);
    options.level = format->level;
    options.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
    options.producer_id = format->producer_id;
    options.producer_epoch = format->producer_epoch;
    options.base_sequence = outbox->sequence;
    batch_builder_begin(&outbox->builder, &options);
}

size_t outbox_add(
    struct outbox *outbox, struct outbox_format *format, const struct record_view *record)
{
    struct batch_builder *builder = &outbox->builder;
    if (builder->count && !batch_builder_fits(builder, record, outbox->size_max))
        outbox_seal(outbox, format);
    open_batch(outbox, format);
    size_t before = builder->records.len;
    CHECK(batch_builder_append(builder, record) == 0);
    return builder->records.len - before;
}

size_t outbox_add_batch(
    struct outbox *outbox, struct outbox_format *format, const struct batch_view *batch)
{
    struct batch_builder *builder = &outbox->builder;
    struct record_reader reader;
    open_batch(outbox, format);
    size_t before = batch_builder_size(builder), bytes = 0;
    if (before + batch->records.len + (size_t)batch->count * RECORD_GROWTH_MAX <=
        outbox->size_max) {
        CHECK(batch_builder_append_batch(builder, batch) == 0);
        return batch_builder_size(builder) - before;
    }
    record_reader_init(&reader, batch, batch->records);
    for (struct record_view record; record_next(&reader, &record);)
        bytes += outbox_add(outbox, format, &record);
    return bytes;
}

void outbox_seal(struct outbox *outbox, struct outbox_format *format)
{
    struct batch_builder *builder = &outbox->builder;
    size_t start = outbox->sealed.len;
    if (!builder->count)
        return;
    CHECK(batch_builder_finish(builder, &format->compressor, &outbox->sealed) == 0);
    if (outbox->sealed.len - start > batch_builder_size(builder)) {
        /* Compression has enlarged the batch, perhaps beyond the limit of the topic. */
        outbox->sealed.len = start;
        builder->options.codec = CODEC_NONE;
        CHECK(batch_builder_finish(builder, NULL, &outbox->sealed) == 0);
    }
    outbox->sequence = batch_sequence_add(outbox->sequence, builder->count);
    builder->count = 0;
}

struct batch_view outbox_first(const struct outbox *outbox)
{
    struct batch_view batch;
    CHECK(batch_parse(bytes_of(outbox->sealed.data + outbox->acknowledged,
                          outbox->sealed.len - outbox->acknowledged),
              &batch) == BATCH_OK);
    return batch;
}

void outbox_acknowledge(struct outbox *outbox)
{
    outbox->acknowledged += outbox_first(outbox).size;
    if (!outbox_has_batch(outbox))
        outbox->acknowledged = outbox->sealed.len = 0;
}

void outbox_shrink(struct outbox *outbox, size_t *room)
{
    size_t bytes = outbox->builder.records.capacity + outbox->sealed.capacity;
    CHECK(!outbox->builder.count && !outbox->sealed.len);
    if (bytes <= *room)
        *room -= bytes;
    else
        outbox_done(outbox);
}
