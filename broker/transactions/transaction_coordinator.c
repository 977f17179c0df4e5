/*
 * See transaction_coordinator.h.
 *
 * A handler passes an event to transaction_coordinator_step. The new state, the markers and the
 * offsets become one write batch, and the response is sent when this is durable. A heap sorts open
 * transactions by the time at which they time out. A periodic pass (by default hourly) deletes
 * transactional ids that have not been used for transactional.id.expiration.ms. Ids without an open
 * transaction are removed from memory after UNLOAD_AFTER_MS, and the next request loads them again.
 *
 * Failures:
 * - The write-ahead log is full: the request waits for space; an abort by timeout is tried again
 *   after RETRY_MS.
 * - The disk is full: EndTxn is refused, because markers need space. The transaction stays open,
 *   and the client retries.
 * - A partition was deleted or its log is damaged: the transaction ends without a marker in this
 *   partition.
 * - The stored state of an id cannot be read: this is logged, and the id is ignored.
 *
 * Invariants: memory and store always agree, because the changes of an event are committed and
 * applied without interruption. A transaction never becomes too large to be ended with one write
 * batch.
 */
#include "broker/transactions/transaction_coordinator.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "broker/config/config.h"
#include "broker/persistence/commit.h"
#include "broker/persistence/committed_offset.h"
#include "broker/persistence/mutation.h"
#include "broker/persistence/state_limit.h"
#include "broker/persistence/unload_list.h"
#include "broker/request/broker.h"
#include "broker/request/internal_rows.h"
#include "broker/transactions/producer_ids.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/record.h"
#include "storage/storage.h"

enum {
    BUCKET_COUNT = 1024,
    EXPIRED_AT_A_TIME = 500,  /* ids deleted per write batch */
    EXPIRY_VISITS_MAX = 2000, /* ids visited per write batch */
    EXPIRY_PAUSE_MS = 10,
    RETRY_MS = 100,
    /* Upper bounds, in bytes, for the write batch that ends a transaction: per partition, per
     * offset (in addition to its key and value), and for the state. */
    PARTITION_COST = 256,
    OFFSET_COST = 256,
    STATE_COST = 1024,
};

struct transaction_entry {
    struct transaction transaction;
    struct list link, bucket;
    struct list unused; /* in coordinator->unused */
    struct list ongoing;
    struct heap_node timeout; /* in coordinator->timeouts while ongoing */
};

struct transaction_coordinator {
    struct broker *broker;
    struct list buckets[BUCKET_COUNT];
    struct list loaded, ongoing;
    struct unload_list unused;
    size_t partition_count; /* partitions of all transactions in memory */
    struct state_limit limit;
    struct heap timeouts;
    struct timer timeout_timer, expiry_timer;
    struct out expiry_from; /* key at which the expiration pass continues */
};

/* ---- loading and unloading ----------------------------------------------------------------- */

static struct list *transaction_bucket(struct transaction_coordinator *coordinator, struct bytes id)
{
    return &coordinator->buckets[XXH3_64bits(id.data, id.len) % BUCKET_COUNT];
}

static struct transaction_entry *transaction_entry_find(
    struct transaction_coordinator *coordinator, struct bytes id)
{
    list_foreach (node, transaction_bucket(coordinator, id)) {
        struct transaction_entry *entry = list_entry(node, struct transaction_entry, bucket);
        if (bytes_equal_text(id, entry->transaction.id))
            return entry;
    }
    return NULL;
}

static struct transaction_entry *transaction_entry_create(
    struct transaction_coordinator *coordinator, struct bytes id)
{
    struct transaction_entry *entry = mem_zalloc(1, sizeof(*entry));
    transaction_init(&entry->transaction, id);
    list_append(&coordinator->loaded, &entry->link);
    list_append(transaction_bucket(coordinator, id), &entry->bucket);
    list_init(&entry->ongoing);
    list_init(&entry->unused);
    unload_list_add(&coordinator->unused, &entry->unused);
    return entry;
}

static void transaction_entry_free(
    struct transaction_coordinator *coordinator, struct transaction_entry *entry)
{
    heap_remove(&coordinator->timeouts, &entry->timeout);
    list_remove(&entry->link);
    list_remove(&entry->bucket);
    list_remove(&entry->unused);
    list_remove(&entry->ongoing);
    coordinator->partition_count -= entry->transaction.partition_count;
    transaction_done(&entry->transaction);
    mem_free(entry);
}

static void transaction_unload_fired(struct timer *timer)
{
    struct transaction_coordinator *coordinator =
        container_of(timer, struct transaction_coordinator, unused.timer);
    for (struct list *node; (node = list_pop(&coordinator->unused.objects));) {
        struct transaction_entry *entry = list_entry(node, struct transaction_entry, unused);
        if (entry->transaction.now.state != TRANSACTION_ONGOING)
            transaction_entry_free(coordinator, entry);
    }
}

/* Loads the transaction from its stored form. Returns NULL if the stored form is damaged. */
static struct transaction_entry *transaction_entry_load(
    struct transaction_coordinator *coordinator, struct bytes id, struct bytes value)
{
    struct transaction_entry *entry = transaction_entry_create(coordinator, id);
    int status = transaction_decode(&entry->transaction, value);
    coordinator->partition_count += entry->transaction.partition_count;
    if (status == 0)
        return entry;
    transaction_entry_free(coordinator, entry);
    return NULL;
}

struct transaction *transaction_coordinator_find(
    struct transaction_coordinator *coordinator, struct bytes id)
{
    struct transaction_entry *entry = transaction_entry_find(coordinator, id);
    struct bytes value;
    if (!entry && store_get(coordinator->broker->storage, STORE_TRANSACTION, id, &value, NULL))
        entry = transaction_entry_load(coordinator, id, value);
    return entry ? &entry->transaction : NULL;
}

struct each_transaction {
    void (*each)(void *context, const struct transaction *transaction);
    void *context;
};

static bool each_visit(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    const struct each_transaction *visit = context;
    struct transaction transaction = { 0 };
    transaction_init(&transaction, key);
    if (transaction_decode(&transaction, value) == 0)
        visit->each(visit->context, &transaction);
    transaction_done(&transaction);
    return true;
}

void transaction_coordinator_each(const struct transaction_coordinator *coordinator,
    void (*each)(void *context, const struct transaction *transaction), void *context)
{
    struct each_transaction visit = { each, context };
    store_each(
        coordinator->broker->storage, STORE_TRANSACTION, bytes_of("", 0), each_visit, &visit);
}

/* ---- timeouts ------------------------------------------------------------------------------ */

static int64_t monotonic_ns(const struct transaction_coordinator *coordinator)
{
    return clock_monotonic_ns(coordinator->broker->platform->clock);
}

static int64_t wall_ms(const struct transaction_coordinator *coordinator)
{
    return clock_wall_ms(coordinator->broker->platform->clock);
}

static void timeout_arm(struct transaction_coordinator *coordinator)
{
    struct timers *timers = coordinator->broker->platform->timers;
    const struct heap_node *first = heap_first(&coordinator->timeouts);
    timer_cancel(timers, &coordinator->timeout_timer);
    if (first)
        timer_set(timers, &coordinator->timeout_timer, first->key);
}

/* Starts or stops the timeout after an event has opened or ended a transaction. */
static void timeout_update(
    struct transaction_coordinator *coordinator, struct transaction_entry *entry, int64_t left_ms)
{
    bool ongoing = entry->transaction.now.state == TRANSACTION_ONGOING;
    if (ongoing == heap_node_in(&entry->timeout))
        return;
    if (ongoing) {
        list_append(&coordinator->ongoing, &entry->ongoing);
        heap_insert(&coordinator->timeouts, &entry->timeout,
            monotonic_ns(coordinator) + left_ms * CLOCK_NS_PER_MS);
    } else {
        list_remove(&entry->ongoing);
        heap_remove(&coordinator->timeouts, &entry->timeout);
        unload_list_add(&coordinator->unused, &entry->unused);
    }
    timeout_arm(coordinator);
}

/* ---- write batches ------------------------------------------------------------------------- */

static struct bytes transaction_key(const struct transaction *transaction)
{
    return bytes_text(transaction->id);
}

static void state_put(const struct transaction *transaction, const struct transaction_event *event,
    const struct transaction_effects *effects, struct write_batch *writes)
{
    struct out value = { 0 };
    transaction_encode(transaction, event, effects, &value);
    write_batch_put(
        writes, STORE_TRANSACTION, transaction_key(transaction), bytes_of(value.data, value.len));
    out_done(&value);
}

static struct log *partition_log(
    const struct storage *storage, const struct topic_partition *partition)
{
    struct topic *topic = storage_topic_by_id(storage, &partition->topic_id);
    return topic ? topic_log(topic, partition->partition) : NULL;
}

/* Appends a marker to every partition of the transaction. The marker is encoded into `marker`,
 * which the caller must keep until log_commit. */
static void markers_append(struct transaction_coordinator *coordinator,
    const struct transaction *transaction, const struct transaction_effects *effects,
    struct write_batch *writes, struct out *marker)
{
    CHECK(marker);
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.producer_id = transaction->now.producer_id;
    options.producer_epoch = effects->marker_epoch;
    control_build(marker, &options,
        effects->marker == TRANSACTION_COMMIT_MARKER || MUTANT(ABORT_MARKED_AS_COMMIT),
        TRANSACTION_COORDINATOR_EPOCH, wall_ms(coordinator));
    for (size_t i = MUTANT(MARKER_MISSING); i < transaction->partition_count; i++) {
        struct log *log = partition_log(coordinator->broker->storage, &transaction->partitions[i]);
        if (log && log_accepts_appends(log))
            write_batch_append(writes, log, bytes_of(marker->data, marker->len));
    }
}

/* ---- offsets of open transactions ---------------------------------------------------------- */

enum { PRODUCER_KEY = 8 };

static void pending_offset_prefix(struct out *key, int64_t producer_id)
{
    be_put64(out_add(key, PRODUCER_KEY), (uint64_t)producer_id);
}

static size_t pending_offset_cost(size_t key_len, size_t value_len)
{
    return 2 * key_len + value_len + OFFSET_COST;
}

size_t transaction_put_offset(struct write_batch *writes, int64_t producer_id, struct bytes group,
    const struct uuid *topic, int32_t partition, const struct committed_offset *offset)
{
    struct out key = { 0 }, value = { 0 };
    pending_offset_prefix(&key, producer_id);
    group_partition_key(&key, group, topic, partition);
    committed_offset_value(&value, offset);
    write_batch_put(writes, STORE_TRANSACTION_OFFSET, bytes_of(key.data, key.len),
        bytes_of(value.data, value.len));
    size_t cost = pending_offset_cost(key.len, value.len);
    out_done(&key);
    out_done(&value);
    return cost;
}

struct pending_walk {
    struct storage *storage;
    struct write_batch *writes; /* NULL: only count the cost */
    bool committed;
    size_t cost;
};

/* Makes a pending offset the group's committed offset. The row records the LSN at which the offset
 * became pending. So if two transactions have an offset for the same partition, the offset that was
 * sent later wins, even if its transaction ends first. */
static void pending_offset_commit(
    struct write_batch *writes, struct bytes committed_key, struct bytes value, uint64_t lsn)
{
    struct committed_offset offset;
    struct out placed = { 0 };
    if (!committed_offset_decode(value, &offset))
        return;
    offset.pending_lsn = lsn;
    committed_offset_value(&placed, &offset);
    write_batch_put(writes, STORE_OFFSET, committed_key, bytes_of(placed.data, placed.len));
    out_done(&placed);
}

/* Deletes the pending offset. If the transaction is committed, also makes it the committed offset,
 * unless a later offset was committed or the topic was deleted. */
static bool pending_offset_end(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct pending_walk *walk = context;
    struct bytes committed_key = bytes_of(key.data + PRODUCER_KEY, key.len - PRODUCER_KEY);
    struct bytes present;
    struct group_partition place;
    uint64_t present_lsn;
    walk->cost += pending_offset_cost(key.len, value.len);
    if (!walk->writes)
        return true;
    bool later = !MUTANT(TRANSACTION_OFFSETS_GO_BACK) &&
                 store_get(walk->storage, STORE_OFFSET, committed_key, &present, &present_lsn) &&
                 committed_offset_commit_lsn(present, present_lsn) > lsn;
    if ((walk->committed || MUTANT(ABORTED_OFFSETS_COMMITTED)) &&
        !MUTANT(COMMITTED_OFFSETS_DROPPED) && !later &&
        group_partition_parse(committed_key, &place) &&
        storage_topic_by_id(walk->storage, &place.id.topic_id))
        pending_offset_commit(walk->writes, committed_key, value, lsn);
    write_batch_put(walk->writes, STORE_TRANSACTION_OFFSET, key, (struct bytes){ 0 });
    return true;
}

/* Adds to the write batch the changes that commit or delete all pending offsets of the producer.
 * Returns the size of these changes in bytes. If `writes` is NULL, only computes the size. */
static size_t pending_offsets_end(struct transaction_coordinator *coordinator, int64_t producer_id,
    struct write_batch *writes, bool committed)
{
    struct pending_walk walk = { coordinator->broker->storage, writes, committed, 0 };
    struct out prefix = { 0 };
    pending_offset_prefix(&prefix, producer_id);
    store_each(walk.storage, STORE_TRANSACTION_OFFSET, bytes_of(prefix.data, prefix.len),
        pending_offset_end, &walk);
    out_done(&prefix);
    return walk.cost;
}

struct topic_partition transaction_offsets_partition(struct bytes group)
{
    return (struct topic_partition){ .partition = internal_topic_partition(
                                         group, INTERNAL_TOPIC_PARTITIONS) };
}

bool transaction_coordinator_offset_is_pending(struct transaction_coordinator *coordinator,
    struct bytes group, const struct uuid *topic, int32_t partition)
{
    struct topic_partition offsets = transaction_offsets_partition(group);
    struct out key = { 0 };
    bool waits = false;
    list_foreach (node, &coordinator->ongoing) {
        const struct transaction_entry *entry = list_entry(node, struct transaction_entry, ongoing);
        struct bytes value;
        if (waits)
            break;
        if (!transaction_has_partition(&entry->transaction, &offsets))
            continue;
        key.len = 0;
        pending_offset_prefix(&key, entry->transaction.now.producer_id);
        group_partition_key(&key, group, topic, partition);
        waits = store_get(coordinator->broker->storage, STORE_TRANSACTION_OFFSET,
            bytes_of(key.data, key.len), &value, NULL);
    }
    out_done(&key);
    return waits;
}

/* Calls `each` for the pending offsets of the partition, or of the whole group if `topic` is
 * NULL. */
static void pending_offsets_each(struct transaction_coordinator *coordinator, struct bytes group,
    const struct uuid *topic, int32_t partition,
    bool (*each)(void *context, struct bytes key, struct bytes value, uint64_t lsn), void *context)
{
    struct topic_partition offsets = transaction_offsets_partition(group);
    struct out prefix = { 0 };
    list_foreach (node, &coordinator->ongoing) {
        const struct transaction_entry *entry = list_entry(node, struct transaction_entry, ongoing);
        if (!transaction_has_partition(&entry->transaction, &offsets))
            continue;
        prefix.len = 0;
        pending_offset_prefix(&prefix, entry->transaction.now.producer_id);
        group_partition_key(&prefix, group, topic, partition);
        store_each(coordinator->broker->storage, STORE_TRANSACTION_OFFSET,
            bytes_of(prefix.data, prefix.len), each, context);
    }
    out_done(&prefix);
}

struct pending_visit {
    void (*each)(void *context, struct bytes key);
    void *context;
};

static bool pending_visit(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    const struct pending_visit *visit = context;
    visit->each(visit->context, bytes_of(key.data + PRODUCER_KEY, key.len - PRODUCER_KEY));
    return true;
}

size_t transaction_coordinator_each_pending_offset(struct transaction_coordinator *coordinator,
    struct bytes group, void (*each)(void *context, struct bytes key), void *context)
{
    struct pending_visit visit = { each, context };
    pending_offsets_each(coordinator, group, NULL, 0, pending_visit, &visit);
    return coordinator->timeouts.count;
}

static bool pending_offset_found(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    *(bool *)context = true;
    return false;
}

bool transaction_coordinator_has_pending_offsets(
    struct transaction_coordinator *coordinator, struct bytes group)
{
    bool there = false;
    pending_offsets_each(coordinator, group, NULL, 0, pending_offset_found, &there);
    return there;
}

static bool pending_offset_delete(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    write_batch_put(context, STORE_TRANSACTION_OFFSET, key, (struct bytes){ 0 });
    return true;
}

void transaction_coordinator_delete_pending_offset(struct transaction_coordinator *coordinator,
    struct write_batch *writes, struct bytes group, const struct uuid *topic, int32_t partition)
{
    pending_offsets_each(coordinator, group, topic, partition, pending_offset_delete, writes);
}

void transaction_coordinator_delete_pending_offsets(
    struct transaction_coordinator *coordinator, struct write_batch *writes, struct bytes group)
{
    pending_offsets_each(coordinator, group, NULL, 0, pending_offset_delete, writes);
}

/* ---- steps --------------------------------------------------------------------------------- */

/* Returns whether the event may add its partitions and `more` bytes of offsets. One write batch
 * must still be able to end the transaction, and the open transactions together may not have more
 * than TRANSACTION_PARTITIONS_MAX partitions. */
static bool end_fits_write_batch(struct transaction_coordinator *coordinator,
    const struct transaction *transaction, const struct transaction_event *event, size_t more)
{
    size_t max = storage_write_batch_max(coordinator->broker->storage);
    size_t partitions = transaction->partition_count + event->partition_count;
    return partitions < max / PARTITION_COST &&
           coordinator->partition_count + event->partition_count <= TRANSACTION_PARTITIONS_MAX &&
           STATE_COST + partitions * PARTITION_COST + more +
                   pending_offsets_end(coordinator, transaction->now.producer_id, NULL, false) <=
               max;
}

/* Computes the effects of the event and adds them to the write batch. Returns -E2BIG if the
 * transaction would become too large. */
static int step_fill(struct transaction_coordinator *coordinator,
    const struct transaction *transaction, const struct transaction_event *event, size_t more,
    struct write_batch *writes, struct out *marker, struct transaction_effects *effects)
{
    transaction_step(transaction, event, wall_ms(coordinator), effects);
    bool grows = event->kind == TRANSACTION_ADD && (effects->changed || more);
    if (!effects->error && grows && !end_fits_write_batch(coordinator, transaction, event, more))
        return -E2BIG;
    if (!effects->changed)
        return 0;
    if (effects->marker != TRANSACTION_NO_MARKER) {
        markers_append(coordinator, transaction, effects, writes, marker);
        pending_offsets_end(coordinator, transaction->now.producer_id, writes,
            effects->marker == TRANSACTION_COMMIT_MARKER);
    }
    state_put(transaction, event, effects, writes);
    return 0;
}

static void step_apply(struct transaction_coordinator *coordinator, struct transaction_entry *entry,
    const struct transaction_event *event, const struct transaction_effects *effects)
{
    coordinator->partition_count -= entry->transaction.partition_count;
    transaction_apply(&entry->transaction, event, effects);
    coordinator->partition_count += entry->transaction.partition_count;
    timeout_update(coordinator, entry, entry->transaction.now.timeout_ms);
}

static int step_commit(struct transaction_coordinator *coordinator, struct transaction_entry *entry,
    const struct transaction_event *event, struct transaction_effects *ret_effects)
{
    struct commit *commit = commit_create_background(coordinator->broker);
    struct out marker = { 0 };
    int status = step_fill(
        coordinator, &entry->transaction, event, 0, &commit->writes, &marker, ret_effects);
    if (status == 0 && ret_effects->changed) {
        status = commit_run(commit);
    } else {
        ret_effects->changed = false;
        commit_drop(commit);
    }
    out_done(&marker);
    if (status == 0 && ret_effects->changed)
        step_apply(coordinator, entry, event, ret_effects);
    return status;
}

/* Returns the LSN of the transactional id's newest state. If the id does not exist, returns the LSN
 * of the last deletion. A response that shows the state waits until this LSN is durable. */
static uint64_t state_lsn(const struct transaction_coordinator *coordinator, struct bytes id)
{
    struct bytes value;
    uint64_t lsn;
    (void)store_get(coordinator->broker->storage, STORE_TRANSACTION, id, &value, &lsn);
    return lsn;
}

static struct transaction_entry *transaction_entry_get(
    struct transaction_coordinator *coordinator, struct bytes id)
{
    struct transaction *transaction = transaction_coordinator_find(coordinator, id);
    return transaction ? container_of(transaction, struct transaction_entry, transaction) : NULL;
}

/* Sets event->new_producer_id to a new producer id if the event may need one, otherwise to -1. */
static int step_take_producer_id(struct transaction_coordinator *coordinator,
    const struct transaction *transaction, struct transaction_event *event)
{
    uint64_t lsn; /* not needed: the write batch of the event has a higher LSN */
    event->new_producer_id = -1;
    if (event->kind == TRANSACTION_ADD || event->kind == TRANSACTION_VERIFY ||
        !transaction_needs_producer_id(transaction))
        return 0;
    return producer_ids_next(coordinator->broker->producer_ids, &event->new_producer_id, &lsn);
}

int transaction_coordinator_step(struct transaction_coordinator *coordinator, struct bytes id,
    struct transaction_event *event, struct transaction_effects *ret_effects, uint64_t *ret_lsn)
{
    struct transaction_entry *entry = transaction_entry_get(coordinator, id);
    *ret_lsn = 0;
    if (!entry && event->kind != TRANSACTION_INIT) {
        *ret_effects = (struct transaction_effects){
            .error = KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING, .producer_id = -1, .epoch = -1
        };
        *ret_lsn = state_lsn(coordinator, id);
        return 0;
    }
    if (!entry && !state_limit_has_room(&coordinator->limit,
                      state_bytes(coordinator->broker->storage, STORE_TRANSACTION)))
        return -E2BIG;
    if (!entry)
        entry = transaction_entry_create(coordinator, id);
    int status = step_take_producer_id(coordinator, &entry->transaction, event);
    if (status == 0)
        status = step_commit(coordinator, entry, event, ret_effects);
    if (entry->transaction.now.epoch < 0) /* the entry is new, and its first event failed */
        transaction_entry_free(coordinator, entry);
    *ret_lsn = state_lsn(coordinator, id);
    return status;
}

int transaction_coordinator_fill(struct transaction_coordinator *coordinator, struct bytes id,
    const struct transaction_event *event, size_t more, struct write_batch *writes,
    struct transaction_effects *ret_effects)
{
    const struct transaction *transaction = transaction_coordinator_find(coordinator, id);
    CHECK(event->kind == TRANSACTION_ADD || event->kind == TRANSACTION_VERIFY);
    if (transaction)
        return step_fill(coordinator, transaction, event, more, writes, NULL, ret_effects);
    *ret_effects = (struct transaction_effects){
        .error = KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING, .producer_id = -1, .epoch = -1
    };
    return 0;
}

void transaction_coordinator_apply(struct transaction_coordinator *coordinator, struct bytes id,
    const struct transaction_event *event, const struct transaction_effects *effects)
{
    struct transaction_entry *entry = transaction_entry_get(coordinator, id);
    if (effects->changed && entry)
        step_apply(coordinator, entry, event, effects);
}

/* ---- timers -------------------------------------------------------------------------------- */

static void timeout_abort(
    struct transaction_coordinator *coordinator, struct transaction_entry *entry)
{
    struct transaction_event event = { .kind = TRANSACTION_TIMEOUT, .new_producer_id = -1 };
    struct transaction_effects effects;
    int status = step_take_producer_id(coordinator, &entry->transaction, &event);
    if (status == 0)
        status = step_commit(coordinator, entry, &event, &effects);
    if (status < 0) {
        heap_remove(&coordinator->timeouts, &entry->timeout);
        heap_insert(&coordinator->timeouts, &entry->timeout,
            monotonic_ns(coordinator) + RETRY_MS * CLOCK_NS_PER_MS);
        return;
    }
    platform_log(coordinator->broker->platform, LOG_INFO,
        "transaction %s took more than %d ms and was aborted", entry->transaction.id,
        (int)entry->transaction.now.timeout_ms);
}

static void timeout_fired(struct timer *timer)
{
    struct transaction_coordinator *coordinator =
        container_of(timer, struct transaction_coordinator, timeout_timer);
    int64_t now = monotonic_ns(coordinator);
    for (struct heap_node *first;
         (first = heap_first(&coordinator->timeouts)) && first->key <= now;)
        timeout_abort(coordinator, container_of(first, struct transaction_entry, timeout));
    timeout_arm(coordinator);
}

static void expiry_arm(struct transaction_coordinator *coordinator, int64_t after_ms)
{
    timer_set(coordinator->broker->platform->timers, &coordinator->expiry_timer,
        monotonic_ns(coordinator) + after_ms * CLOCK_NS_PER_MS);
}

static bool transaction_is_expired(
    const struct transaction_coordinator *coordinator, struct bytes id, struct bytes value)
{
    struct transaction transaction = { 0 };
    transaction_init(&transaction, id);
    const struct transaction_fields *now = &transaction.now;
    bool expired = transaction_decode(&transaction, value) == 0 &&
                   now->state != TRANSACTION_ONGOING &&
                   storage_age_ms(coordinator->broker->storage, now->update_ms) >=
                       coordinator->broker->config->transactional_id_expiration_ms;
    transaction_done(&transaction);
    return expired;
}

/* One part of the expiration pass: the ids that one write batch deletes. */
struct expiry_piece {
    struct transaction_coordinator *coordinator;
    struct write_batch *writes;
    size_t visits;
    struct bytes stopped_at; /* the first id that was not visited; null: the pass is complete */
};

static bool expiry_visit(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct expiry_piece *piece = context;
    struct transaction_coordinator *coordinator = piece->coordinator;
    if (piece->visits++ >= EXPIRY_VISITS_MAX || piece->writes->put_count >= 2 * EXPIRED_AT_A_TIME) {
        piece->stopped_at = key;
        return false;
    }
    /* Skip ids that are in memory, because they were used recently. The next pass checks them
     * again. */
    if (!transaction_entry_find(coordinator, key) &&
        transaction_is_expired(coordinator, key, value))
        internal_row_delete(coordinator->broker, piece->writes, STORE_TRANSACTION, key);
    return true;
}

static void expiry_fired(struct timer *timer)
{
    struct transaction_coordinator *coordinator =
        container_of(timer, struct transaction_coordinator, expiry_timer);
    struct commit *commit = commit_create_background(coordinator->broker);
    struct expiry_piece piece = { .coordinator = coordinator, .writes = &commit->writes };
    struct out next = { 0 };
    store_each_from(coordinator->broker->storage, STORE_TRANSACTION, bytes_of("", 0),
        bytes_of(coordinator->expiry_from.data, coordinator->expiry_from.len), expiry_visit,
        &piece);
    bool over = !piece.stopped_at.data;
    out_bytes(&next, piece.stopped_at.data, piece.stopped_at.len);
    bool any = commit->writes.put_count > 0;
    int status = any ? commit_run(commit) : 0;
    if (!any)
        commit_drop(commit);
    if (status == 0) {
        coordinator->expiry_from.len = 0;
        out_bytes(&coordinator->expiry_from, next.data, next.len);
    }
    out_done(&next);
    expiry_arm(coordinator, status < 0 ? RETRY_MS
                            : !over    ? EXPIRY_PAUSE_MS
                                       : coordinator->broker->config->transaction_expiry_check_ms);
}

/* ---- create and destroy -------------------------------------------------------------------- */

/* Returns the milliseconds until the transaction times out. */
static int64_t timeout_left_ms(
    const struct transaction_coordinator *coordinator, const struct transaction_fields *now)
{
    int64_t used = storage_age_ms(coordinator->broker->storage, now->start_ms);
    return used < now->timeout_ms ? now->timeout_ms - used : 0;
}

/* Loads a transactional id. If it has an open transaction, keeps it in memory and starts the
 * timeout. */
static bool open_transaction_load(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct transaction_coordinator *coordinator = context;
    struct transaction_entry *entry = transaction_entry_load(coordinator, key, value);
    if (!entry)
        platform_log(coordinator->broker->platform, LOG_ERROR,
            "transactional id %.*s: the stored state is damaged and is ignored", (int)key.len,
            (const char *)key.data);
    else if (entry->transaction.now.state == TRANSACTION_ONGOING && !MUTANT(RESTART_STOPS_TIMEOUT))
        timeout_update(coordinator, entry, timeout_left_ms(coordinator, &entry->transaction.now));
    else
        transaction_entry_free(coordinator, entry);
    return true;
}

int transaction_coordinator_create(
    struct transaction_coordinator **ret_coordinator, struct broker *broker)
{
    struct transaction_coordinator *coordinator = mem_zalloc(1, sizeof(*coordinator));
    coordinator->broker = broker;
    coordinator->timeout_timer.fire = timeout_fired;
    coordinator->expiry_timer.fire = expiry_fired;
    unload_list_init(&coordinator->unused, broker->platform, transaction_unload_fired);
    coordinator->limit = state_limit_of(broker->platform, broker->config->memory_limit,
        "transactional ids", "transactional.id.expiration.ms");
    list_init(&coordinator->loaded);
    list_init(&coordinator->ongoing);
    for (size_t i = 0; i < BUCKET_COUNT; i++)
        list_init(&coordinator->buckets[i]);
    store_each(
        broker->storage, STORE_TRANSACTION, bytes_of("", 0), open_transaction_load, coordinator);
    expiry_arm(coordinator, broker->config->transaction_expiry_check_ms);
    *ret_coordinator = coordinator;
    return 0;
}

void transaction_coordinator_destroy(struct transaction_coordinator *coordinator)
{
    if (!coordinator)
        return;
    timer_cancel(coordinator->broker->platform->timers, &coordinator->timeout_timer);
    timer_cancel(coordinator->broker->platform->timers, &coordinator->expiry_timer);
    unload_list_done(&coordinator->unused);
    out_done(&coordinator->expiry_from);
    for (struct list *node; (node = list_first(&coordinator->loaded));)
        transaction_entry_free(coordinator, list_entry(node, struct transaction_entry, link));
    heap_done(&coordinator->timeouts);
    mem_free(coordinator);
}

/* ---- invariants ---------------------------------------------------------------------------- */

void transaction_coordinator_check(const struct transaction_coordinator *coordinator)
{
    size_t partitions = 0, open = 0;
    list_foreach (node, &coordinator->loaded) {
        const struct transaction_entry *entry = list_entry(node, struct transaction_entry, link);
        bool ongoing = entry->transaction.now.state == TRANSACTION_ONGOING;
        transaction_check(&entry->transaction);
        CHECK(heap_node_in(&entry->timeout) == ongoing && list_empty(&entry->ongoing) != ongoing);
        CHECK(ongoing || !list_empty(&entry->unused)); /* the timer will unload it */
        partitions += entry->transaction.partition_count;
        open += ongoing;
    }
    CHECK(partitions == coordinator->partition_count && open == coordinator->timeouts.count);
}
