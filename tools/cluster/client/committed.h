/*
 * committed.h - selects the record batches of a fetch response that a reader with read_committed
 * may see (KIP-98).
 *
 * A broker returns aborted batches, too, and lists the first offset and the producer of their
 * transactions. Such a transaction ends at the next abort marker of its producer.
 */
#ifndef TOOLS_CLUSTER_CLIENT_COMMITTED_H
#define TOOLS_CLUSTER_CLIENT_COMMITTED_H

#include "protocol/base/buffer.h"
#include "protocol/kafka/messages.h"

struct committed {
    struct buffer *batches; /* set by the caller: empty, with room for all bytes of the response */
    int64_t end;            /* the offset after the last of these batches */
    /* Set by the caller to the offset of the request. Moves past each whole batch. */
    int64_t next_offset;
};

/* Copy the batches with committed records at next_offset or later. The first one can begin earlier.
 * Changes data->aborted_transactions. Returns 0; -EBADMSG if the batch at next_offset is damaged;
 * -ENOTSUP if it has a format from before Kafka 0.11. */
int committed_copy(struct fetch_response_partition_data *data, struct committed *to) MUST_CHECK;

#endif
