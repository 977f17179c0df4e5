/*
 * See share_coordinator.h.
 *
 * The first fetch of a share partition loads its entry from the store, or creates a new entry and
 * stores it. Every change of an entry ends in share_entry_update, which marks the entry dirty,
 * updates its deadline, and frees the entry when it is no longer needed. share_coordinator_save
 * writes all dirty entries, about one MiB per write batch.
 *
 * Failures:
 * - The write-ahead log is full: entries stay dirty, requests wait for space, and a timer tries
 *   again.
 * - A row cannot be read: this is logged, and the group reads the partition again from its start.
 *   It may get records again, but misses none.
 * - A topic is deleted: its rows are deleted with it. Entries that are still in use are no longer
 *   saved.
 *
 * The ranges of all share partitions together may take groups_bytes_max bytes of memory, in
 * addition to the memory of the groups. At this limit, members cannot acquire records until
 * acquired ones are acknowledged.
 */
#include "broker/shares/share_coordinator.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "broker/groups/group_coordinator.h"
#include "broker/persistence/commit.h"
#include "broker/persistence/mutation.h"
#include "broker/request/broker.h"
#include "broker/shares/share_config.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

enum { SAVE_BYTES = 1 << 20, RETRY_MS = 100 };

struct share_coordinator {
    struct broker *broker;
    struct tree sessions, entries;
    struct list session_list;
    size_t session_partitions; /* number of partitions in all sessions */
    uint64_t owners;           /* the newest value of share_session.owner */
    struct list dirty;         /* struct share_entry with unsaved changes */
    struct list woken;         /* struct share_waiter: to be called when wake_timer fires */
    /* struct share_entry, ordered by the time when the first lock expires */
    struct heap wakes;
    struct timer timer, wake_timer;
    size_t range_count, range_count_max;
    struct share_group_callbacks callbacks;
};

static void share_timer_arm(struct share_coordinator *shares);

static int64_t share_now_ns(const struct share_coordinator *shares)
{
    return clock_monotonic_ns(shares->broker->platform->clock);
}

static int compare_share_entry(const void *key, const struct tree_node *node)
{
    const struct share_entry *entry = container_of_const(node, struct share_entry, node);
    return bytes_compare(*(const struct bytes *)key, bytes_of(entry->key, entry->key_len));
}

static int compare_share_session(const void *key, const struct tree_node *node)
{
    const struct share_session *session = container_of_const(node, struct share_session, node);
    return bytes_compare(*(const struct bytes *)key, bytes_of(session->key, session->key_len));
}

/* Saves all changes. After an error, the timer tries again. */
static void save_or_retry(struct share_coordinator *shares)
{
    if (share_coordinator_save(shares))
        share_timer_arm(shares);
}

/* ---- deadlines and waiters ------------------------------------------------------------------ */

static void share_timer_arm(struct share_coordinator *shares)
{
    struct heap_node *first = heap_first(&shares->wakes);
    struct timers *timers = shares->broker->platform->timers;
    int64_t at = first ? first->key : INT64_MAX;
    int64_t retry = share_now_ns(shares) + RETRY_MS * CLOCK_NS_PER_MS;
    if (!list_empty(&shares->dirty) && !shares->broker->stopping && retry < at)
        at = retry;
    if (at == INT64_MAX)
        timer_cancel(timers, &shares->timer);
    else
        timer_set(timers, &shares->timer, at);
}

static void share_waiters_wake(struct timer *timer)
{
    struct share_coordinator *shares = container_of(timer, struct share_coordinator, wake_timer);
    struct list woken;
    list_init(&woken);
    list_splice(&woken, &shares->woken);
    for (struct list *node; (node = list_pop(&woken));) {
        struct share_waiter *waiter = list_entry(node, struct share_waiter, link);
        waiter->wake(waiter);
    }
}

static void share_entry_wake_waiters(struct share_entry *entry)
{
    struct share_coordinator *shares = entry->shares;
    if (list_empty(&entry->waiters))
        return;
    list_splice(&shares->woken, &entry->waiters);
    timer_set(shares->broker->platform->timers, &shares->wake_timer, share_now_ns(shares));
}

void share_entry_wait(struct share_entry *entry, struct share_waiter *waiter)
{
    list_append(&entry->waiters, &waiter->link);
}

/* ---- entries ------------------------------------------------------------------------------- */

static void share_entry_free(struct share_entry *entry)
{
    struct share_coordinator *shares = entry->shares;
    struct bytes key = bytes_of(entry->key, entry->key_len);
    if (entry->finding_start)
        log_find_cancel(&entry->find);
    (void)tree_remove(&shares->entries, &key);
    heap_remove(&shares->wakes, &entry->wake);
    list_remove(&entry->dirty);
    shares->range_count -= entry->range_count;
    share_partition_done(&entry->partition);
    mem_free(entry);
}

/* Marks the entry as dirty if it has unsaved changes, and sets its deadline. Frees the entry if it
 * is no longer needed. Call this function after every change of entry->partition. */
static void share_entry_update(struct share_entry *entry)
{
    struct share_coordinator *shares = entry->shares;
    int64_t deadline = share_partition_deadline(&entry->partition);
    shares->range_count += entry->partition.ranges.count;
    shares->range_count -= entry->range_count;
    entry->range_count = entry->partition.ranges.count;
    heap_remove(&shares->wakes, &entry->wake);
    if (deadline != INT64_MAX)
        heap_insert(&shares->wakes, &entry->wake, deadline);
    if (entry->partition.changed && list_empty(&entry->dirty) &&
        !(entry->lsn && MUTANT(SHARE_STATE_NOT_SAVED)))
        list_append(&shares->dirty, &entry->dirty);
    if (entry->users == 0 && !entry->finding_start && !entry->partition.changed &&
        deadline == INT64_MAX)
        share_entry_free(entry);
    share_timer_arm(shares);
}

static struct share_limits share_entry_limits(const struct share_entry *entry)
{
    return share_config_limits(entry->shares->broker, entry->group);
}

static void share_entry_expire_locks(struct share_entry *entry)
{
    struct share_limits limits = share_entry_limits(entry);
    if (share_partition_expire_locks(&entry->partition, &limits, share_now_ns(entry->shares)))
        share_entry_wake_waiters(entry);
    share_entry_update(entry);
}

static void share_timer_fired(struct timer *timer)
{
    struct share_coordinator *shares = container_of(timer, struct share_coordinator, timer);
    int64_t now = share_now_ns(shares);
    struct heap_node *first;
    while ((first = heap_first(&shares->wakes)) && first->key <= now)
        share_entry_expire_locks(container_of(first, struct share_entry, wake));
    save_or_retry(shares);
    share_timer_arm(shares);
}

static struct share_entry *share_entry_find(const struct share_coordinator *shares,
    struct bytes group, const struct uuid *topic, int32_t index)
{
    struct out key = { 0 };
    group_partition_key(&key, group, topic, index);
    struct bytes bytes = bytes_of(key.data, key.len);
    struct tree_node *node = tree_find(&shares->entries, &bytes);
    out_done(&key);
    return node ? container_of(node, struct share_entry, node) : NULL;
}

static struct share_entry *share_entry_create(
    struct share_coordinator *shares, struct bytes group, const struct log *log)
{
    struct out key = { 0 };
    group_partition_key(&key, group, &log->topic->id, log->partition);
    struct share_entry *entry = mem_zalloc(1, sizeof(*entry) + key.len);
    entry->key_len = key.len;
    memcpy(entry->key, key.data, key.len);
    out_done(&key);
    entry->group = bytes_of(entry->key + 2, group.len);
    entry->id.topic_id = log->topic->id;
    entry->id.partition = log->partition;
    entry->shares = shares;
    list_init(&entry->waiters);
    list_init(&entry->dirty);
    share_partition_init(&entry->partition, 0);
    struct bytes bytes = bytes_of(entry->key, entry->key_len);
    tree_insert(&shares->entries, &bytes, &entry->node);
    return entry;
}

/* ---- the start offset ---------------------------------------------------------------------- */

static void share_entry_start_at(struct share_entry *entry, int64_t start)
{
    share_partition_reset(&entry->partition, start);
    entry->ready = entry->never_fetched = true;
    share_entry_wake_waiters(entry);
    share_entry_update(entry);
    save_or_retry(entry->shares);
}

static void share_entry_start_found(struct log_find_time *find, int status)
{
    struct share_entry *entry = container_of(find, struct share_entry, find);
    struct topic *topic = storage_topic_by_id(entry->shares->broker->storage, &entry->id.topic_id);
    struct log *log = topic ? topic_log(topic, entry->id.partition) : NULL;
    entry->finding_start = false;
    if (!log) {
        /* The topic was deleted. Requests that use the entry detect the deletion themselves. */
        share_entry_update(entry);
        return;
    }
    int64_t start = log->high_watermark;
    if (status)
        start = log->start_offset;
    else if (find->offset >= 0)
        start = find->offset;
    share_entry_start_at(entry, start);
}

static void share_entry_find_start(struct share_entry *entry, struct log *log)
{
    struct share_coordinator *shares = entry->shares;
    struct broker *broker = shares->broker;
    int64_t duration_ms;
    switch (share_config_reset(broker, entry->group, &duration_ms)) {
    case SHARE_RESET_EARLIEST: share_entry_start_at(entry, log->start_offset); return;
    case SHARE_RESET_LATEST: share_entry_start_at(entry, log->high_watermark); return;
    case SHARE_RESET_DURATION: break;
    }
    entry->find = (struct log_find_time){ .log = log,
        .target_ms = clock_wall_ms(broker->platform->clock) - duration_ms,
        .end_offset = log->high_watermark,
        .done = share_entry_start_found };
    int status = log_find_time(broker->storage, &entry->find);
    entry->finding_start = status == -EINPROGRESS;
    if (!entry->finding_start)
        share_entry_start_found(&entry->find, status);
}

static void share_entry_load(struct share_entry *entry, struct log *log, struct bytes row)
{
    struct share_coordinator *shares = entry->shares;
    int status = share_partition_decode(&entry->partition, row);
    if (status) {
        platform_log(shares->broker->platform, LOG_ERROR,
            "share group %.*s: the stored state of %s-%" PRId32
            " is damaged; the group reads the partition again from its start",
            (int)entry->group.len, (const char *)entry->group.data, log->topic->name,
            log->partition);
        share_entry_start_at(entry, log->start_offset);
        return;
    }
    entry->ready = true;
    share_entry_update(entry);
}

struct share_entry *share_entry_open(
    struct share_coordinator *shares, struct bytes group, struct log *log)
{
    struct share_entry *entry = share_entry_find(shares, group, &log->topic->id, log->partition);
    struct bytes row;
    if (!entry) {
        if (shares->entries.count >= SHARE_ENTRIES_MAX)
            return NULL;
        entry = share_entry_create(shares, group, log);
        entry->users = 1;
        if (store_get(shares->broker->storage, STORE_SHARE, bytes_of(entry->key, entry->key_len),
                &row, &entry->lsn))
            share_entry_load(entry, log, row);
        else
            share_entry_find_start(entry, log);
        return entry;
    }
    entry->users++;
    if (!entry->ready && !entry->finding_start)
        share_entry_find_start(entry, log);
    return entry;
}

void share_entry_close(struct share_entry *entry)
{
    entry->users--;
    share_entry_update(entry);
}

void share_entry_refresh(struct share_entry *entry, const struct log *log)
{
    struct share_limits limits = share_entry_limits(entry);
    bool moved = share_partition_trim(&entry->partition, log->start_offset, log->end_offset);
    moved |= share_partition_expire_locks(&entry->partition, &limits, share_now_ns(entry->shares));
    if (moved)
        share_entry_wake_waiters(entry);
    share_entry_update(entry);
}

bool share_entry_has_room(const struct share_entry *entry)
{
    struct share_limits limits = share_entry_limits(entry);
    const struct share_coordinator *shares = entry->shares;
    return shares->range_count < shares->range_count_max &&
           share_partition_has_room(&entry->partition, &limits);
}

void share_entry_acquired(struct share_entry *entry)
{
    share_entry_update(entry);
}

int16_t share_coordinator_acknowledge(struct share_coordinator *shares,
    const struct share_session *session, const struct log *log, const struct share_ack *acks,
    size_t ack_count)
{
    struct share_entry *entry =
        share_entry_find(shares, session->group, &log->topic->id, log->partition);
    if (!entry || !entry->ready)
        return KAFKA_ERROR_INVALID_RECORD_STATE;
    entry->users++;
    share_entry_refresh(entry, log);
    struct share_limits limits = share_entry_limits(entry);
    int status = share_partition_acknowledge(
        &entry->partition, session->owner, acks, ack_count, &limits, share_now_ns(shares));
    if (status == 0)
        share_entry_wake_waiters(entry);
    share_entry_close(entry);
    return status == 0         ? KAFKA_ERROR_NONE
           : status == -EINVAL ? KAFKA_ERROR_INVALID_REQUEST
                               : KAFKA_ERROR_INVALID_RECORD_STATE;
}

/* ---- saving -------------------------------------------------------------------------------- */

/* Adds dirty entries to the write batch, up to SAVE_BYTES, and moves them to `saved`. If the topic
 * of an entry was deleted, adds the deletion of its row instead. */
static void write_dirty_entries(
    struct share_coordinator *shares, struct write_batch *writes, struct list *saved)
{
    struct out value = { 0 };
    size_t bytes = 0;
    for (struct list *node; bytes < SAVE_BYTES && (node = list_pop(&shares->dirty));) {
        struct share_entry *entry = list_entry(node, struct share_entry, dirty);
        list_append(saved, node);
        value.len = 0;
        share_partition_encode(&entry->partition, &value);
        bytes += value.len;
        bool there = storage_topic_by_id(shares->broker->storage, &entry->id.topic_id) != NULL;
        write_batch_put(writes, STORE_SHARE, bytes_of(entry->key, entry->key_len),
            there ? bytes_of(value.data, value.len) : bytes_of(NULL, 0));
    }
    out_done(&value);
}

static int save_dirty_entries(struct share_coordinator *shares)
{
    struct commit *commit = commit_create_background(shares->broker);
    struct list saved;
    list_init(&saved);
    write_dirty_entries(shares, &commit->writes, &saved);
    int status = commit_run(commit);
    if (status) {
        list_splice(&shares->dirty, &saved);
        return status;
    }
    uint64_t lsn = commit->writes.end_lsn;
    for (struct list *node; (node = list_pop(&saved));) {
        struct share_entry *entry = list_entry(node, struct share_entry, dirty);
        if (entry->lsn == 0)
            share_entry_wake_waiters(entry);
        entry->lsn = lsn;
        entry->partition.changed = false;
        share_entry_update(entry);
    }
    return 0;
}

int share_coordinator_save(struct share_coordinator *shares)
{
    int status = 0;
    while (!list_empty(&shares->dirty) && !status)
        status = save_dirty_entries(shares);
    share_timer_arm(shares);
    return status;
}

/* ---- sessions ------------------------------------------------------------------------------ */

static void session_key(struct out *key, struct bytes group, struct bytes member)
{
    be_put16(out_add(key, 2), (uint16_t)group.len);
    out_bytes(key, group.data, group.len);
    out_bytes(key, member.data, member.len);
}

struct share_session *share_session_find(
    const struct share_coordinator *shares, struct bytes group, struct bytes member)
{
    struct out key = { 0 };
    session_key(&key, group, member);
    struct bytes bytes = bytes_of(key.data, key.len);
    struct tree_node *node = tree_find(&shares->sessions, &bytes);
    out_done(&key);
    return node ? container_of(node, struct share_session, node) : NULL;
}

static void session_clear(struct share_coordinator *shares, struct share_session *session)
{
    for (struct list *node; (node = list_pop(&session->partitions));)
        mem_free(list_entry(node, struct share_session_partition, link));
    shares->session_partitions -= session->partition_count;
    session->partition_count = 0;
}

struct share_session *share_session_open(struct share_coordinator *shares, struct bytes group,
    struct bytes member, struct connection *connection)
{
    struct share_session *session = share_session_find(shares, group, member);
    struct out key = { 0 };
    if (!session) {
        if (shares->sessions.count >=
            (size_t)shares->broker->config->group_share_max_share_sessions)
            return NULL;
        session_key(&key, group, member);
        session = mem_zalloc(1, sizeof(*session) + key.len);
        session->key_len = key.len;
        memcpy(session->key, key.data, key.len);
        out_done(&key);
        session->group = bytes_of(session->key + 2, group.len);
        session->member = bytes_of(session->key + 2 + group.len, member.len);
        session->owner = ++shares->owners;
        list_init(&session->partitions);
        struct bytes bytes = bytes_of(session->key, session->key_len);
        tree_insert(&shares->sessions, &bytes, &session->node);
        list_append(&shares->session_list, &session->link);
    }
    session_clear(shares, session);
    session->connection = connection;
    session->epoch = 1;
    return session;
}

static void session_free(struct share_coordinator *shares, struct share_session *session)
{
    struct bytes key = bytes_of(session->key, session->key_len);
    session_clear(shares, session);
    (void)tree_remove(&shares->sessions, &key);
    list_remove(&session->link);
    mem_free(session);
}

/* Returns the next entry of the group after `after`, or its first entry if `after` is NULL. Returns
 * NULL if there is none. */
static struct share_entry *group_entry_after(
    const struct share_coordinator *shares, struct bytes group, const struct share_entry *after)
{
    struct out prefix = { 0 };
    group_partition_key(&prefix, group, NULL, 0);
    struct bytes key =
        after ? bytes_of(after->key, after->key_len) : bytes_of(prefix.data, prefix.len);
    struct tree_node *node =
        after ? tree_after(&shares->entries, &key) : tree_at(&shares->entries, &key);
    struct share_entry *entry = node ? container_of(node, struct share_entry, node) : NULL;
    if (entry &&
        !bytes_begin_with(bytes_of(entry->key, entry->key_len), bytes_of(prefix.data, prefix.len)))
        entry = NULL;
    out_done(&prefix);
    return entry;
}

void share_session_close(struct share_coordinator *shares, struct share_session *session)
{
    struct share_entry *entry = group_entry_after(shares, session->group, NULL), *next;
    struct share_limits limits = share_config_limits(shares->broker, session->group);
    for (; entry; entry = next) {
        next = group_entry_after(shares, session->group, entry);
        if (share_partition_release(&entry->partition, session->owner, &limits))
            share_entry_wake_waiters(entry);
        share_entry_update(entry);
    }
    session_free(shares, session);
    save_or_retry(shares);
}

static void share_connection_closed(struct broker *broker, const struct connection *connection)
{
    struct share_coordinator *shares = broker->shares;
    list_foreach_safe (node, following, &shares->session_list) {
        struct share_session *session = list_entry(node, struct share_session, link);
        if (session->connection == connection)
            share_session_close(shares, session);
    }
}

static struct share_session_partition *session_find_partition(
    const struct share_session *session, struct uuid topic, int32_t index)
{
    list_foreach (node, &session->partitions) {
        struct share_session_partition *partition =
            list_entry(node, struct share_session_partition, link);
        if (partition->id.partition == index && uuid_equal(partition->id.topic_id, topic))
            return partition;
    }
    return NULL;
}

bool share_session_add(struct share_coordinator *shares, struct share_session *session,
    struct uuid topic, int32_t index)
{
    if (session_find_partition(session, topic, index))
        return true;
    if (shares->session_partitions >= SHARE_SESSION_PARTITIONS_MAX)
        return false;
    struct share_session_partition *partition = mem_zalloc(1, sizeof(*partition));
    partition->id.topic_id = topic;
    partition->id.partition = index;
    list_append(&session->partitions, &partition->link);
    session->partition_count++;
    shares->session_partitions++;
    return true;
}

void share_session_forget(struct share_coordinator *shares, struct share_session *session,
    struct uuid topic, int32_t index)
{
    struct share_session_partition *partition = session_find_partition(session, topic, index);
    if (!partition)
        return;
    list_remove(&partition->link);
    mem_free(partition);
    session->partition_count--;
    shares->session_partitions--;
}

void share_session_move_last(struct share_session *session, struct uuid topic, int32_t index)
{
    struct share_session_partition *partition = session_find_partition(session, topic, index);
    if (!partition)
        return;
    list_remove(&partition->link);
    list_append(&session->partitions, &partition->link);
}

int32_t share_session_next_epoch(int32_t epoch)
{
    return epoch == INT32_MAX ? 1 : epoch + 1;
}

/* ---- describe and change -------------------------------------------------------------------- */

bool share_coordinator_position(struct share_coordinator *shares, struct bytes group,
    const struct log *log, struct share_position *ret)
{
    const struct share_entry *entry =
        share_entry_find(shares, group, &log->topic->id, log->partition);
    struct share_partition stored;
    struct out key = { 0 };
    struct bytes row;
    /* Do not return unsaved changes, because a crash would undo them. Read the stored row
     * instead. */
    if (entry && entry->ready && (list_empty(&entry->dirty) || MUTANT(SHARE_START_BEFORE_SAVED))) {
        *ret = (struct share_position){ entry->partition.start_offset,
            share_partition_lag(&entry->partition, log->high_watermark), entry->lsn };
        return true;
    }
    group_partition_key(&key, group, &log->topic->id, log->partition);
    bool there = store_get(
        shares->broker->storage, STORE_SHARE, bytes_of(key.data, key.len), &row, &ret->lsn);
    out_done(&key);
    if (!there)
        return false;
    share_partition_init(&stored, 0);
    bool good = share_partition_decode(&stored, row) == 0;
    (void)share_partition_trim(&stored, log->start_offset, log->end_offset);
    ret->start = stored.start_offset;
    ret->lag = share_partition_lag(&stored, log->high_watermark);
    share_partition_done(&stored);
    return good;
}

struct each_row {
    void (*each)(void *context, const struct uuid *topic, int32_t index);
    void *context;
};

static bool each_row(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct each_row *visit = context;
    struct group_partition row;
    if (group_partition_parse(key, &row))
        visit->each(visit->context, &row.id.topic_id, row.id.partition);
    return true;
}

void share_coordinator_each(struct share_coordinator *shares, struct bytes group,
    void (*each)(void *context, const struct uuid *topic, int32_t index), void *context)
{
    struct out prefix = { 0 };
    group_partition_key(&prefix, group, NULL, 0);
    struct each_row visit = { each, context };
    store_each(
        shares->broker->storage, STORE_SHARE, bytes_of(prefix.data, prefix.len), each_row, &visit);
    out_done(&prefix);
}

void share_coordinator_put_start(struct write_batch *writes, struct bytes group,
    const struct uuid *topic, int32_t index, int64_t start)
{
    struct out key = { 0 }, value = { 0 };
    struct share_partition partition;
    group_partition_key(&key, group, topic, index);
    share_partition_init(&partition, start);
    share_partition_encode(&partition, &value);
    share_partition_done(&partition);
    write_batch_put(writes, STORE_SHARE, bytes_of(key.data, key.len),
        start < 0 ? bytes_of(NULL, 0) : bytes_of(value.data, value.len));
    out_done(&key);
    out_done(&value);
}

void share_coordinator_start_changed(struct share_coordinator *shares, struct bytes group,
    const struct uuid *topic, int32_t index, int64_t start, uint64_t lsn)
{
    struct share_entry *entry = share_entry_find(shares, group, topic, index);
    if (!entry)
        return;
    if (entry->finding_start)
        log_find_cancel(&entry->find);
    entry->finding_start = false;
    share_partition_reset(&entry->partition, start < 0 ? 0 : start);
    entry->partition.changed = false;
    list_remove(&entry->dirty);
    entry->ready = start >= 0; /* if the state was deleted, the next fetch creates it again */
    entry->lsn = lsn;
    share_entry_wake_waiters(entry);
    share_entry_update(entry);
}

void share_coordinator_topic_removed(
    struct share_coordinator *shares, struct bytes group, const struct uuid *topic, uint64_t lsn)
{
    struct share_entry *entry = group_entry_after(shares, group, NULL), *next;
    for (; entry; entry = next) {
        next = group_entry_after(shares, group, entry);
        if (uuid_equal(entry->id.topic_id, *topic))
            share_coordinator_start_changed(
                shares, entry->group, topic, entry->id.partition, -1, lsn);
    }
}

/* ---- deleted groups and topics ------------------------------------------------------------- */

static bool share_row_delete(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    write_batch_put(context, STORE_SHARE, key, bytes_of(NULL, 0));
    return true;
}

static void share_coordinator_delete_group(
    struct broker *broker, struct write_batch *writes, struct bytes group)
{
    struct out prefix = { 0 };
    group_partition_key(&prefix, group, NULL, 0);
    store_each(
        broker->storage, STORE_SHARE, bytes_of(prefix.data, prefix.len), share_row_delete, writes);
    out_done(&prefix);
}

static void share_coordinator_drop_group(struct broker *broker, struct bytes group)
{
    struct share_coordinator *shares = broker->shares;
    struct share_entry *entry, *next;
    list_foreach_safe (node, following, &shares->session_list) {
        struct share_session *session = list_entry(node, struct share_session, link);
        if (bytes_equal(session->group, group))
            session_free(shares, session);
    }
    for (entry = group_entry_after(shares, group, NULL); entry; entry = next) {
        next = group_entry_after(shares, group, entry);
        if (entry->users == 0)
            share_entry_free(entry);
        else /* a fetch still uses the entry: reset it, and the next use creates its state again */
            share_coordinator_start_changed(
                shares, entry->group, &entry->id.topic_id, entry->id.partition, -1, entry->lsn);
    }
}

struct topic_deletion {
    struct write_batch *writes;
    const struct uuid *topic;
};

static bool share_topic_row_delete(
    void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct topic_deletion *deletion = context;
    struct group_partition row;
    if (group_partition_parse(key, &row) && uuid_equal(row.id.topic_id, *deletion->topic))
        return share_row_delete(deletion->writes, key, value, lsn);
    return true;
}

void share_coordinator_delete_topic(
    struct share_coordinator *shares, struct write_batch *writes, const struct uuid *topic)
{
    struct topic_deletion deletion = { writes, topic };
    store_each(
        shares->broker->storage, STORE_SHARE, bytes_of("", 0), share_topic_row_delete, &deletion);
}

/* ---- callbacks of share groups ------------------------------------------------------------- */

static bool effect_topic(
    void *context, struct bytes name, struct uuid *ret_id, int32_t *ret_partitions)
{
    const struct broker *broker = context;
    const struct topic *topic = storage_topic(broker->storage, name);
    if (!topic)
        return false;
    *ret_id = topic->id;
    *ret_partitions = topic->log_count;
    return true;
}

static int64_t effect_session_ns(void *context, const struct group *group)
{
    return (int64_t)share_config_session_ms(context, bytes_text(group->id)) * CLOCK_NS_PER_MS;
}

static int64_t effect_interval_ns(void *context, const struct group *group)
{
    return (int64_t)share_config_assignment_ms(context, bytes_text(group->id)) * CLOCK_NS_PER_MS;
}

static size_t effect_members_max(void *context)
{
    return (size_t)((const struct broker *)context)->config->group_share_max_size;
}

static struct group *share_group_make(
    struct broker *broker, struct bytes id, struct group_owner *owner)
{
    return &share_group_create(id, owner, &broker->shares->callbacks)->base;
}

const struct share_group_operations *share_coordinator_operations(void)
{
    static const struct share_group_operations operations = {
        .make = share_group_make,
        .delete_rows = share_coordinator_delete_group,
        .deleted = share_coordinator_drop_group,
    };
    return &operations;
}

/* ---- create and destroy -------------------------------------------------------------------- */

int share_coordinator_create(struct share_coordinator **ret_shares, struct broker *broker)
{
    struct share_coordinator *shares = mem_zalloc(1, sizeof(*shares));
    shares->broker = broker;
    shares->callbacks = (struct share_group_callbacks){ .context = broker,
        .topic = effect_topic,
        .session_ns = effect_session_ns,
        .interval_ns = effect_interval_ns,
        .members_max = effect_members_max };
    broker->connection_closed = share_connection_closed;
    shares->entries.compare = compare_share_entry;
    shares->sessions.compare = compare_share_session;
    shares->timer.fire = share_timer_fired;
    shares->wake_timer.fire = share_waiters_wake;
    shares->range_count_max = (size_t)broker->config->groups_bytes_max / sizeof(struct share_range);
    list_init(&shares->session_list);
    list_init(&shares->dirty);
    list_init(&shares->woken);
    *ret_shares = shares;
    return 0;
}

void share_coordinator_stop(struct share_coordinator *shares)
{
    struct tree_node *node = tree_first(&shares->entries);
    while (node) {
        struct share_entry *entry = container_of(node, struct share_entry, node);
        struct bytes key = bytes_of(entry->key, entry->key_len);
        node = tree_after(&shares->entries, &key);
        /* An acquisition does not set `changed`. Set it here, so that the delivery counts are
         * stored before the broker stops. */
        entry->partition.changed |= entry->partition.counts[SHARE_ACQUIRED] > 0;
        share_entry_update(entry);
    }
    save_or_retry(shares); /* if this fails, delivery counts since the last save are lost */
}

void share_coordinator_destroy(struct share_coordinator *shares)
{
    struct tree_node *node;
    if (!shares)
        return;
    timer_cancel(shares->broker->platform->timers, &shares->timer);
    timer_cancel(shares->broker->platform->timers, &shares->wake_timer);
    for (struct list *session; (session = list_first(&shares->session_list));)
        session_free(shares, list_entry(session, struct share_session, link));
    while ((node = tree_first(&shares->entries)))
        share_entry_free(container_of(node, struct share_entry, node));
    heap_done(&shares->wakes);
    mem_free(shares);
}

/* ---- invariants ---------------------------------------------------------------------------- */

static void share_entry_check(const struct share_entry *entry)
{
    int64_t deadline = share_partition_deadline(&entry->partition);
    share_partition_check(&entry->partition);
    CHECK(entry->range_count == entry->partition.ranges.count);
    CHECK(heap_node_in(&entry->wake) == (deadline != INT64_MAX));
    CHECK(deadline == INT64_MAX || entry->wake.key == deadline);
    CHECK(!entry->partition.changed || !list_empty(&entry->dirty));
    CHECK(!(entry->ready && entry->finding_start));
}

void share_coordinator_check(const struct share_coordinator *shares)
{
    size_t ranges = 0, partitions = 0, sessions = 0;
    for (struct tree_node *node = tree_first(&shares->entries); node;) {
        const struct share_entry *entry = container_of(node, struct share_entry, node);
        struct bytes key = bytes_of(entry->key, entry->key_len);
        share_entry_check(entry);
        ranges += entry->range_count;
        node = tree_after(&shares->entries, &key);
    }
    list_foreach (node, &shares->session_list) {
        const struct share_session *session = list_entry(node, struct share_session, link);
        size_t count = 0;
        list_foreach (partition, &session->partitions)
            count++;
        CHECK(count == session->partition_count);
        CHECK(session->owner > 0 && session->owner <= shares->owners && session->epoch > 0);
        partitions += count;
        sessions++;
    }
    CHECK(ranges == shares->range_count);
    CHECK(partitions == shares->session_partitions && sessions == shares->sessions.count);
}
