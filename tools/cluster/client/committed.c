/* See committed.h. */
#include "tools/cluster/client/committed.h"

#include <errno.h>
#include <stdlib.h>

#include "protocol/kafka/record.h"

/* The aborted transactions, by first offset: [0, open) have begun and not ended, [next, count) have
 * not begun. */
struct aborted {
    struct fetch_response_aborted_transaction *all;
    size_t open, next, count;
};

static int compare_first_offsets(const void *a, const void *b)
{
    const struct fetch_response_aborted_transaction *left = a, *right = b;
    return (left->first_offset > right->first_offset) - (left->first_offset < right->first_offset);
}

static bool is_abort_marker(const struct batch_view *batch)
{
    struct control_marker marker;
    /* Compaction can leave a control batch without its record. */
    return batch_is_control(batch) && control_parse(batch, batch->records, &marker) == 0 &&
           marker.type == CONTROL_ABORT;
}

/* Follow the transactions up to the end of a batch. Returns whether it belongs to one of them. */
static bool pass_batch(struct aborted *aborted, const struct batch_view *batch)
{
    bool found = false, ends = is_abort_marker(batch);
    while (aborted->next < aborted->count &&
           aborted->all[aborted->next].first_offset <= batch_last_offset(batch))
        aborted->all[aborted->open++] = aborted->all[aborted->next++];
    for (size_t i = aborted->open; batch_is_transactional(batch) && i-- > 0;) {
        if (aborted->all[i].producer_id != batch->producer_id)
            continue;
        found = true;
        if (ends)
            aborted->all[i] = aborted->all[--aborted->open];
    }
    return found;
}

static bool is_intact(const struct batch_view *batch)
{
    return batch->base_offset >= 0 && batch->last_offset_delta >= 0 && batch->count >= 0 &&
           batch->base_offset < INT64_MAX - batch->last_offset_delta &&
           batch_check(batch) == BATCH_OK;
}

int committed_copy(struct fetch_response_partition_data *data, struct committed *to)
{
    struct aborted aborted = { data->aborted_transactions };
    struct bytes run = records_bytes(data->records);
    struct batch_view batch;
    enum batch_outcome outcome;
    CHECK(to->batches->capacity - to->batches->len >= run.len);
    if (data->aborted_transactions_count > 0) {
        aborted.count = (size_t)data->aborted_transactions_count;
        qsort(aborted.all, aborted.count, sizeof(*aborted.all), compare_first_offsets);
    }
    while ((outcome = batch_next(&run, &batch)) == BATCH_OK) {
        if (!is_intact(&batch))
            return -EBADMSG;
        bool hidden = pass_batch(&aborted, &batch) || batch_is_control(&batch) || !batch.count;
        if (batch_last_offset(&batch) < to->next_offset)
            continue;
        to->next_offset = batch_last_offset(&batch) + 1;
        if (hidden)
            continue;
        memcpy(to->batches->data + to->batches->len, batch.data, batch.size);
        to->batches->len += batch.size;
        to->end = to->next_offset;
    }
    if (outcome == BATCH_END || outcome == BATCH_PARTIAL) /* the size limit can cut the last one */
        return 0;
    return outcome == BATCH_OLD_MAGIC ? -ENOTSUP : -EBADMSG;
}
