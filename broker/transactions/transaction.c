/*
 * See transaction.h.
 *
 * Example of a producer that uses version 2 of the protocol:
 *     init → EMPTY, epoch 0
 *     add  → ONGOING
 *     end  → COMPLETE_COMMIT, epoch 1, markers with epoch 1
 *     add  → ONGOING ...
 *
 * Fencing: every event except the timeout names a producer id and an epoch. If the producer id is
 * not the current one, the response is INVALID_PRODUCER_ID_MAPPING (for an init, PRODUCER_FENCED).
 * If the epoch is not the current one, the response is PRODUCER_FENCED. A new producer raises the
 * epoch, which shuts out the old producer.
 *
 * Retries: a response may get lost after the new state was committed. A repeated init carries
 * last_epoch. A repeated EndTxn of protocol version 2 carries the previous epoch, or the previous
 * producer id if the epochs ran out. Version 1 keeps the epoch, so a repeated EndTxn is recognised
 * only by the state.
 */
#include "broker/transactions/transaction.h"

#include <errno.h>
#include <string.h>

#include "broker/persistence/mutation.h"
#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

enum { TRANSACTION_FORMAT = 1, PARTITION_SIZE = 20 };

const char *transaction_state_name(enum transaction_state state)
{
    static const char *const names[] = { "Empty", "Ongoing", "PrepareCommit", "PrepareAbort",
        "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence" };
    CHECK((size_t)state < ARRAY_COUNT(names));
    return names[state];
}

void transaction_init(struct transaction *transaction, struct bytes id)
{
    *transaction = (struct transaction){
        .id = mem_strndup((const char *)id.data, id.len),
        .now = {
            .state = TRANSACTION_EMPTY,
            .producer_id = -1,
            .previous_producer_id = -1,
            .epoch = -1,
            .last_epoch = -1,
            .start_ms = -1,
        },
    };
}

void transaction_done(struct transaction *transaction)
{
    mem_free(transaction->id);
    mem_free(transaction->partitions);
    *transaction = (struct transaction){ 0 };
}

/* ---- partitions ---------------------------------------------------------------------------- */

/* Returns the index of the partition, or the index at which to insert it. */
static size_t partition_position(
    const struct transaction *transaction, const struct topic_partition *partition)
{
    size_t low = 0, high = transaction->partition_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (topic_partition_compare(&transaction->partitions[middle], partition) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool transaction_has_partition(
    const struct transaction *transaction, const struct topic_partition *partition)
{
    size_t at = partition_position(transaction, partition);
    return at < transaction->partition_count &&
           topic_partition_compare(&transaction->partitions[at], partition) == 0;
}

static bool transaction_has_all(
    const struct transaction *transaction, const struct transaction_event *event)
{
    for (size_t i = 0; i < event->partition_count; i++)
        if (!transaction_has_partition(transaction, &event->partitions[i]))
            return false;
    return true;
}

static void partition_add(struct transaction *transaction, const struct topic_partition *partition)
{
    size_t at = partition_position(transaction, partition);
    if (transaction_has_partition(transaction, partition))
        return;
    mem_grow(transaction->partitions, &transaction->partition_capacity,
        transaction->partition_count + 1);
    memmove(transaction->partitions + at + 1, transaction->partitions + at,
        (transaction->partition_count - at) * sizeof(*transaction->partitions));
    transaction->partitions[at] = *partition;
    transaction->partition_count++;
}

/* ---- the steps ----------------------------------------------------------------------------- */

static bool epoch_exhausted(int16_t epoch)
{
    return epoch >= TRANSACTION_EPOCH_MAX;
}

bool transaction_needs_producer_id(const struct transaction *transaction)
{
    return transaction->now.epoch < 0 || epoch_exhausted(transaction->now.epoch);
}

static void effects_refuse(struct transaction_effects *effects, int16_t error)
{
    effects->error = error;
    effects->producer_id = -1;
    effects->epoch = -1;
}

/* Responds with the current producer id and epoch; nothing changes. */
static void effects_repeat(
    const struct transaction *transaction, struct transaction_effects *effects)
{
    effects->producer_id = transaction->now.producer_id;
    effects->epoch = transaction->now.epoch;
}

static void effects_change(const struct transaction *transaction,
    struct transaction_effects *effects, enum transaction_state state, int64_t now_ms)
{
    effects->changed = true;
    effects->next.state = state;
    effects->next.previous_producer_id = transaction->now.producer_id;
    effects->next.update_ms = now_ms;
    effects->producer_id = effects->next.producer_id;
    effects->epoch = effects->next.epoch;
}

/* Ends the transaction. In version 2 of the protocol, this also raises the epoch. */
static void step_complete(const struct transaction *transaction,
    const struct transaction_event *event, enum transaction_protocol protocol, bool committed,
    int64_t now_ms, struct transaction_effects *effects)
{
    const struct transaction_fields *now = &transaction->now;
    struct transaction_fields *next = &effects->next;
    effects->marker = committed ? TRANSACTION_COMMIT_MARKER : TRANSACTION_ABORT_MARKER;
    effects->marker_epoch = now->epoch;
    if (protocol == TRANSACTION_V2) {
        effects->marker_epoch = now->epoch < INT16_MAX ? (int16_t)(now->epoch + 1) : INT16_MAX;
        next->last_epoch = now->epoch;
        next->epoch = effects->marker_epoch;
        if (epoch_exhausted(now->epoch)) {
            CHECK(event->new_producer_id >= 0);
            next->producer_id = event->new_producer_id;
            next->epoch = 0;
        }
    }
    if (now->state != TRANSACTION_ONGOING)
        next->start_ms = now_ms;
    effects_change(transaction, effects,
        committed ? TRANSACTION_COMPLETE_COMMIT : TRANSACTION_COMPLETE_ABORT, now_ms);
}

/* Returns whether the client may use the producer id that it sends. The id must be the current one.
 * The previous id is also accepted if it ran out of epochs. Before the first init, any id is
 * allowed. */
static bool init_is_same_producer(
    const struct transaction *transaction, const struct transaction_event *event)
{
    const struct transaction_fields *now = &transaction->now;
    return now->epoch < 0 || event->producer_id == now->producer_id ||
           (event->producer_id == now->previous_producer_id && epoch_exhausted(event->epoch));
}

static void step_init(const struct transaction *transaction, const struct transaction_event *event,
    int64_t now_ms, struct transaction_effects *effects)
{
    const struct transaction_fields *now = &transaction->now;
    struct transaction_fields *next = &effects->next;
    bool says = event->producer_id >= 0;
    if (says && !init_is_same_producer(transaction, event)) {
        effects_refuse(effects, KAFKA_ERROR_PRODUCER_FENCED);
        return;
    }
    if (now->state == TRANSACTION_ONGOING && !MUTANT(INIT_KEEPS_TRANSACTION)) {
        /* Abort the open transaction, and make the client send InitProducerId again. That request
         * raises the epoch once more, and its response has the new epoch. */
        step_complete(transaction, event, TRANSACTION_V2, false, now_ms, effects);
        effects_refuse(effects, KAFKA_ERROR_CONCURRENT_TRANSACTIONS);
        return;
    }
    if (now->epoch < 0) {
        next->producer_id = event->new_producer_id;
        next->epoch = 0;
        next->last_epoch = -1;
    } else if (epoch_exhausted(now->epoch) && (!says || event->epoch == now->epoch)) {
        next->producer_id = event->new_producer_id;
        next->epoch = 0;
        next->last_epoch = says ? now->epoch : -1;
    } else if (!says || event->epoch == now->epoch) {
        next->epoch = (int16_t)(now->epoch + !MUTANT(INIT_KEEPS_EPOCH));
        next->last_epoch = says ? now->epoch : -1;
    } else if (event->epoch != now->last_epoch) {
        effects_refuse(effects, KAFKA_ERROR_PRODUCER_FENCED);
        return;
    }
    /* An event with the epoch last_epoch is a retry of the last init, so the current epoch stays.
     * Such a client was not fenced, because a new producer would have set last_epoch to -1. */
    next->timeout_ms = event->timeout_ms;
    next->start_ms = -1;
    effects_change(transaction, effects, TRANSACTION_EMPTY, now_ms);
}

static void step_add(const struct transaction *transaction, const struct transaction_event *event,
    int64_t now_ms, struct transaction_effects *effects)
{
    const struct transaction_fields *now = &transaction->now;
    if (now->producer_id != event->producer_id) {
        effects_refuse(effects, KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING);
    } else if (now->epoch != event->epoch && !MUTANT(REQUEST_OF_ANY_EPOCH)) {
        effects_refuse(effects, KAFKA_ERROR_PRODUCER_FENCED);
    } else if (event->kind == TRANSACTION_VERIFY) {
        if (transaction_has_all(transaction, event))
            effects_repeat(transaction, effects);
        else
            effects_refuse(effects, KAFKA_ERROR_TRANSACTION_ABORTABLE);
    } else if (now->state == TRANSACTION_ONGOING && transaction_has_all(transaction, event)) {
        effects_repeat(transaction, effects);
    } else {
        if (now->state != TRANSACTION_ONGOING)
            effects->next.start_ms = now_ms;
        effects_change(transaction, effects, TRANSACTION_ONGOING, now_ms);
    }
}

/* Ends a transaction with version 1 of the protocol. If no transaction is open, only a repetition
 * of the last end succeeds. */
static void step_end_v1(const struct transaction *transaction,
    const struct transaction_event *event, int64_t now_ms, struct transaction_effects *effects)
{
    const struct transaction_fields *now = &transaction->now;
    enum transaction_state same =
        event->committed ? TRANSACTION_COMPLETE_COMMIT : TRANSACTION_COMPLETE_ABORT;
    if (now->producer_id != event->producer_id)
        effects_refuse(effects, KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING);
    else if (now->epoch != event->epoch)
        effects_refuse(effects, KAFKA_ERROR_PRODUCER_FENCED);
    else if (now->state == TRANSACTION_ONGOING)
        step_complete(transaction, event, TRANSACTION_V1, event->committed, now_ms, effects);
    else if (now->state == same)
        effects_repeat(transaction, effects);
    else
        effects_refuse(effects, KAFKA_ERROR_INVALID_TXN_STATE);
}

/*
 * Ends a transaction with version 2 of the protocol. A retry has the epoch before the current one:
 *
 *                    abort             commit
 *                    retry    current  retry    current
 *   EMPTY            fenced   ends     fenced   -
 *   COMPLETE_ABORT   repeats  ends     -        -
 *   COMPLETE_COMMIT  -        ends     repeats  -         (-: INVALID_TXN_STATE)
 *
 * An abort raises the epoch even if no transaction is open: batches of the producer may still
 * arrive.
 */
static void step_end_v2(const struct transaction *transaction,
    const struct transaction_event *event, int64_t now_ms, struct transaction_effects *effects)
{
    const struct transaction_fields *now = &transaction->now;
    bool over =
        now->state == TRANSACTION_COMPLETE_COMMIT || now->state == TRANSACTION_COMPLETE_ABORT;
    bool rotated = now->previous_producer_id == event->producer_id && now->epoch == 0 &&
                   event->epoch == TRANSACTION_EPOCH_MAX;
    /* `raised` is true if ending the last transaction raised the epoch from the event's epoch. Then
     * the event may be a retry of that EndTxn. If a new producer had raised the epoch since then,
     * last_epoch would be -1. */
    bool raised = now->epoch == event->epoch + 1 &&
                  (now->last_epoch == event->epoch || MUTANT(END_BY_FENCED_PRODUCER));
    bool retry = over && (rotated || raised);
    bool same =
        now->state == (event->committed ? TRANSACTION_COMPLETE_COMMIT : TRANSACTION_COMPLETE_ABORT);
    if (now->producer_id != event->producer_id && !rotated)
        effects_refuse(effects, KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING);
    else if (!retry && now->epoch != event->epoch)
        effects_refuse(effects, KAFKA_ERROR_PRODUCER_FENCED);
    else if (retry && same)
        effects_repeat(transaction, effects);
    else if (!retry && (now->state == TRANSACTION_ONGOING || !event->committed))
        step_complete(transaction, event, TRANSACTION_V2, event->committed, now_ms, effects);
    else
        effects_refuse(effects, KAFKA_ERROR_INVALID_TXN_STATE);
}

void transaction_step(const struct transaction *transaction, const struct transaction_event *event,
    int64_t now_ms, struct transaction_effects *ret)
{
    *ret = (struct transaction_effects){ .next = transaction->now };
    switch (event->kind) {
    case TRANSACTION_INIT: step_init(transaction, event, now_ms, ret); break;
    case TRANSACTION_ADD:
    case TRANSACTION_VERIFY: step_add(transaction, event, now_ms, ret); break;
    case TRANSACTION_END:
        if (event->protocol == TRANSACTION_V2)
            step_end_v2(transaction, event, now_ms, ret);
        else
            step_end_v1(transaction, event, now_ms, ret);
        break;
    case TRANSACTION_TIMEOUT:
        if (transaction->now.state == TRANSACTION_ONGOING)
            step_complete(transaction, event, TRANSACTION_V2, false, now_ms, ret);
        break;
    }
}

void transaction_apply(struct transaction *transaction, const struct transaction_event *event,
    const struct transaction_effects *effects)
{
    CHECK(effects->changed);
    transaction->now = effects->next;
    if (transaction->now.state != TRANSACTION_ONGOING) {
        mem_free(transaction->partitions);
        transaction->partitions = NULL;
        transaction->partition_count = transaction->partition_capacity = 0;
        return;
    }
    for (size_t i = 0; i < event->partition_count; i++)
        partition_add(transaction, &event->partitions[i]);
}

/* ---- the stored form ----------------------------------------------------------------------- */

static void partition_encode(
    const struct topic_partition *partition, struct out *out, uint32_t *count)
{
    out_bytes(out, partition->topic_id.b, sizeof(partition->topic_id.b));
    out_u32(out, (uint32_t)partition->partition);
    ++*count;
}

void transaction_encode(const struct transaction *transaction,
    const struct transaction_event *event, const struct transaction_effects *effects,
    struct out *out)
{
    const struct transaction_fields *fields = effects ? &effects->next : &transaction->now;
    uint32_t count = 0;
    out_u8(out, TRANSACTION_FORMAT);
    out_u8(out, (uint8_t)fields->state);
    out_u64(out, (uint64_t)fields->producer_id);
    out_u64(out, (uint64_t)fields->previous_producer_id);
    out_u16(out, (uint16_t)fields->epoch);
    out_u16(out, (uint16_t)fields->last_epoch);
    out_u32(out, (uint32_t)fields->timeout_ms);
    out_u64(out, (uint64_t)fields->start_ms);
    out_u64(out, (uint64_t)fields->update_ms);
    size_t count_at = out->len;
    out_u32(out, 0);
    if (fields->state == TRANSACTION_ONGOING) {
        for (size_t i = 0; i < transaction->partition_count; i++)
            partition_encode(&transaction->partitions[i], out, &count);
        for (size_t i = 0; effects && i < event->partition_count; i++)
            if (!transaction_has_partition(transaction, &event->partitions[i]))
                partition_encode(&event->partitions[i], out, &count);
    }
    le_put32(out->data + count_at, count);
}

int transaction_decode(struct transaction *transaction, struct bytes data)
{
    struct cursor cursor = cursor_of(data);
    struct transaction_fields *now = &transaction->now;
    uint8_t format = cursor_u8(&cursor), state = cursor_u8(&cursor);
    now->producer_id = cursor_i64(&cursor);
    now->previous_producer_id = cursor_i64(&cursor);
    now->epoch = (int16_t)cursor_u16(&cursor);
    now->last_epoch = (int16_t)cursor_u16(&cursor);
    now->timeout_ms = cursor_i32(&cursor);
    now->start_ms = cursor_i64(&cursor);
    now->update_ms = cursor_i64(&cursor);
    for (uint32_t count = cursor_count(&cursor, PARTITION_SIZE); count; count--) {
        struct topic_partition partition;
        struct bytes id = cursor_bytes(&cursor, sizeof(partition.topic_id.b));
        if (!id.data)
            return -EBADMSG;
        memcpy(partition.topic_id.b, id.data, sizeof(partition.topic_id.b));
        partition.partition = cursor_i32(&cursor);
        partition_add(transaction, &partition);
    }
    bool known = state == TRANSACTION_EMPTY || state == TRANSACTION_ONGOING ||
                 state == TRANSACTION_COMPLETE_COMMIT || state == TRANSACTION_COMPLETE_ABORT;
    if (cursor.bad || cursor.left || format != TRANSACTION_FORMAT || !known ||
        now->producer_id < 0 || now->epoch < 0 || now->timeout_ms < 0)
        return -EBADMSG;
    now->state = state;
    return 0;
}

/* ---- invariants ---------------------------------------------------------------------------- */

void transaction_check(const struct transaction *transaction)
{
    const struct transaction_fields *now = &transaction->now;
    CHECK(now->state == TRANSACTION_EMPTY || now->state == TRANSACTION_ONGOING ||
          now->state == TRANSACTION_COMPLETE_COMMIT || now->state == TRANSACTION_COMPLETE_ABORT);
    CHECK((now->producer_id < 0) == (now->epoch < 0));
    CHECK(now->epoch >= 0 || now->state == TRANSACTION_EMPTY);
    CHECK(now->epoch <= TRANSACTION_EPOCH_MAX);
    CHECK(now->last_epoch == -1 || now->last_epoch == now->epoch - 1 ||
          (now->epoch == 0 && epoch_exhausted(now->last_epoch)));
    CHECK((now->state == TRANSACTION_EMPTY) == (now->start_ms == -1));
    CHECK(now->state == TRANSACTION_ONGOING || transaction->partition_count == 0);
    for (size_t i = 1; i < transaction->partition_count; i++)
        CHECK(topic_partition_compare(
                  &transaction->partitions[i - 1], &transaction->partitions[i]) < 0);
}
