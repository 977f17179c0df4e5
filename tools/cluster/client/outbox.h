/*
 * outbox.h - the records that a task's own producer has for one partition, as record batches with
 * sequence numbers. A batch stays unchanged until it is acknowledged, so that the broker can
 * recognize a repetition. An outbox does no I/O.
 */
#ifndef TOOLS_CLUSTER_CLIENT_OUTBOX_H
#define TOOLS_CLUSTER_CLIENT_OUTBOX_H

#include "protocol/kafka/record.h"

/* The settings that the outboxes of a producer share. */
struct outbox_format {
    int64_t producer_id;
    int16_t producer_epoch;
    enum codec codec;
    int level;
    struct compressor compressor;
};

/* A zeroed struct with a `size_max` is an empty outbox. */
struct outbox {
    size_t size_max; /* of a batch with more than one record */
    int32_t sequence;
    struct batch_builder builder; /* the last batch, while it is open */
    struct out sealed;
    size_t acknowledged; /* bytes of `sealed` */
};

void outbox_done(struct outbox *outbox);
/* Append a record. Returns the number of bytes that it takes before compression. */
size_t outbox_add(
    struct outbox *outbox, struct outbox_format *format, const struct record_view *record);
/* The same for all records of a batch that a task has built. */
size_t outbox_add_batch(
    struct outbox *outbox, struct outbox_format *format, const struct batch_view *batch);
/* Close the last batch, so that it can be sent. */
void outbox_seal(struct outbox *outbox, struct outbox_format *format);

/* Return whether there is a sealed batch that is not acknowledged. */
static inline bool outbox_has_batch(const struct outbox *outbox)
{
    return outbox->acknowledged < outbox->sealed.len;
}
/* Return the first such batch. */
struct batch_view outbox_first(const struct outbox *outbox);
/* Remove it. */
void outbox_acknowledge(struct outbox *outbox);
/* Free the buffers of an empty outbox, unless they fit into *room bytes, which are then reduced. */
void outbox_shrink(struct outbox *outbox, size_t *room);

#endif
