/*
 * See offset_expiry.h. A pass over all groups is divided into pieces. A pause follows each piece.
 *
 *                     check interval                    last group done
 *       WAITING ──────────────────────────▶ PASS ─────────────────────────▶ WAITING
 *                                          │    ▲
 *                                          └────┘ a piece, then a pause
 *
 * A piece examines at most EXPIRY_VISITS_MAX groups and offsets. For each group
 *  1. expiry_examine_offset collects the offsets that are too old, by ascending key.
 *     It skips those that a reader holds.
 *  2. An offset is kept if a member is subscribed to its topic, or if an open transaction has a new
 *     offset for its partition.
 *  3. The other offsets are deleted in one write batch. If the group has no offsets and no members
 *     left, it is deleted, too.
 * If a group has more offsets than one piece can examine, the next piece continues at `resume_key`.
 *
 * Failures
 *  - The write-ahead log is full: the same group is examined again a little later.
 *  - The write batch fails for another reason: the error is logged, and the next pass tries again.
 *  - The wall clock is wrong: no offset expires early (storage_age_ms).
 *
 * No other event is handled between the examination of a group and the commit of the write batch
 * with its deletions. So keys may point into the store, and no member can join a group that is
 * being deleted.
 */
#include "broker/groups/offset_expiry.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "broker/groups/group_coordinator.h"
#include "broker/persistence/commit.h"
#include "broker/persistence/mutation.h"
#include "broker/request/broker.h"
#include "broker/request/internal_rows.h"
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "protocol/text/c_locale.h"

/* A committed offset that is too old, or whose topic was deleted. `stays` is set if the offset is
 * still in use and must be kept. */
struct candidate {
    struct bytes key;          /* points into the store; candidates are sorted by key */
    const struct topic *topic; /* NULL: the topic was deleted */
    bool stays;
};

/* A topic of one or more candidates. */
struct candidate_topic {
    const struct topic *topic;
    bool subscribed;
};

struct offset_expiry {
    struct broker *broker;
    struct timer timer;
    struct list holds; /* struct offset_hold */
    bool passing;
    /* The key at which the next piece of the pass continues in the current group. If the key
     * belongs to another group, the next piece examines the current group from its first offset
     * on. */
    struct out resume_key;
    size_t visits; /* groups and offsets that may still be examined before the next pause */
    size_t offsets_deleted, groups_deleted; /* in this pass */
    struct candidate candidates[EXPIRY_VISITS_MAX];
    struct candidate_topic topics[EXPIRY_VISITS_MAX];
};

/* The examination of one group in one piece of a pass. */
struct expiry_scan {
    struct offset_expiry *expiry;
    struct group *group;
    enum group_retention retention;
    size_t count, topic_count; /* elements used in expiry->candidates and expiry->topics */
    size_t write_batch_bytes;
    struct bytes last; /* last examined key */
    bool kept;         /* at least one examined offset stays */
    bool cut;          /* the examination stopped before the last offset of the group */
    bool pending;      /* an open transaction has offsets for the group */
    bool outdated;     /* an offset's stored `held` disagrees with expiry->holds */
};

/* ---- holds ---- */

static bool is_held(
    const struct offset_expiry *expiry, struct bytes group, const struct topic *topic)
{
    list_foreach (node, &expiry->holds) {
        const struct offset_hold *hold = list_entry(node, struct offset_hold, link);
        if (!bytes_equal_text(group, hold->group))
            continue;
        for (size_t i = 0; i < hold->topic_count; i++) {
            if (strcmp(hold->topics[i], topic->name) == 0)
                return true;
        }
    }
    return false;
}

struct held_update {
    struct offset_expiry *expiry;
    struct write_batch *writes;
    size_t bytes;
};

static bool held_update_row(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct held_update *update = context;
    struct broker *broker = update->expiry->broker;
    struct group_partition place;
    struct committed_offset offset;
    if (!group_partition_parse(key, &place) || !committed_offset_decode(value, &offset))
        return true;
    const struct topic *topic = storage_topic_by_id(broker->storage, &place.id.topic_id);
    if (!topic || offset.held == is_held(update->expiry, place.group, topic))
        return true;
    offset.held = !offset.held;
    if (!offset.held)
        offset.commit_ms = clock_wall_ms(broker->platform->clock);
    /* Keep the LSN of the original commit. Otherwise this write would count as a newer commit and
     * would supersede the offset of an open transaction. */
    offset.pending_lsn = committed_offset_commit_lsn(value, lsn);
    committed_offset_put(
        update->writes, place.group, &place.id.topic_id, place.id.partition, &offset);
    update->bytes += key.len + value.len;
    return update->bytes < EXPIRY_WRITE_BATCH_BYTES_MAX;
}

/* Make the stored `held` flag of each offset of the group agree with expiry->holds. If a write
 * fails, the next pass updates the remaining offsets. */
static void held_update(struct offset_expiry *expiry, const char *group)
{
    struct out prefix = { 0 };
    group_partition_key(&prefix, bytes_text(group), NULL, 0);
    for (bool more = true; more;) {
        struct commit *commit = commit_create_background(expiry->broker);
        struct held_update update = { expiry, &commit->writes, 0 };
        store_each(expiry->broker->storage, STORE_OFFSET, bytes_of(prefix.data, prefix.len),
            held_update_row, &update);
        if (!update.bytes)
            commit_drop(commit);
        more =
            update.bytes && commit_run(commit) == 0 && update.bytes >= EXPIRY_WRITE_BATCH_BYTES_MAX;
    }
    out_done(&prefix);
}

void offset_expiry_hold(struct offset_expiry *expiry, struct offset_hold *hold)
{
    list_append(&expiry->holds, &hold->link);
    held_update(expiry, hold->group);
}

void offset_expiry_release(struct offset_expiry *expiry, struct offset_hold *hold)
{
    list_remove(&hold->link);
    held_update(expiry, hold->group);
}

/* ---- find offsets that are too old ---- */

static bool expiry_is_due(const struct expiry_scan *scan, const struct committed_offset *offset)
{
    const struct broker *broker = scan->expiry->broker;
    int64_t own_ms;
    if (scan->retention == GROUP_KEEPS_OFFSETS || MUTANT(EXPIRY_TAKES_NOTHING))
        return false;
    int64_t age_ms = storage_age_ms(broker->storage, offset->commit_ms);
    if (offset->expire_ms && !MUTANT(OWN_EXPIRY_TIME_IGNORED))
        return __builtin_sub_overflow(offset->expire_ms, offset->commit_ms, &own_ms)
                   ? offset->expire_ms < 0
                   : age_ms >= own_ms;
    if (!MUTANT(EXPIRY_COUNTS_FROM_COMMIT) && scan->retention == GROUP_OFFSETS_BY_STATE &&
        scan->group->state_since_ms > 0)
        age_ms = int64_min(age_ms, storage_age_ms(broker->storage, scan->group->state_since_ms));
    return age_ms >= (int64_t)broker->config->offsets_retention_minutes *
                         (MUTANT(EXPIRY_TOO_EARLY) ? 30000 : 60000);
}

static bool expiry_examine_offset(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct expiry_scan *scan = context;
    struct offset_expiry *expiry = scan->expiry;
    struct group_partition place;
    struct committed_offset offset;
    scan->cut = expiry->visits == 0 || scan->write_batch_bytes >= EXPIRY_WRITE_BATCH_BYTES_MAX;
    if (scan->cut)
        return false;
    expiry->visits--;
    scan->last = key;
    bool good = group_partition_parse(key, &place) && committed_offset_decode(value, &offset);
    const struct topic *topic =
        good ? storage_topic_by_id(expiry->broker->storage, &place.id.topic_id) : NULL;
    bool held = topic && is_held(expiry, place.group, topic);
    scan->outdated |= topic && held != offset.held;
    if (!good || (topic && (held || offset.held || !expiry_is_due(scan, &offset)))) {
        scan->kept = true;
        return true;
    }
    scan->write_batch_bytes += 2 * key.len + INTERNAL_ROW_DELETION_COST;
    expiry->candidates[scan->count++] = (struct candidate){ .key = key, .topic = topic };
    return true;
}

/* ---- keep offsets that are in use ---- */

static int candidate_topic_compare(const void *a, const void *b)
{
    const struct candidate_topic *left = a, *right = b;
    return strcmp(left->topic->name, right->topic->name);
}

static int candidate_topic_compare_name(const void *name, const void *at)
{
    const struct bytes *wanted = name;
    const struct candidate_topic *topic = at;
    return bytes_compare(*wanted, bytes_text(topic->topic->name));
}

static struct candidate_topic *candidate_topic_find(struct expiry_scan *scan, struct bytes name)
{
    return bsearch(&name, scan->expiry->topics, scan->topic_count, sizeof(*scan->expiry->topics),
        candidate_topic_compare_name);
}

static void candidate_topic_mark_subscribed(void *context, struct bytes name)
{
    struct candidate_topic *topic = candidate_topic_find(context, name);
    if (topic && !MUTANT(EXPIRY_TAKES_SUBSCRIBED))
        topic->subscribed = true;
}

/* Keep the offsets of topics that a member is subscribed to. */
static void expiry_keep_subscribed(struct expiry_scan *scan)
{
    struct offset_expiry *expiry = scan->expiry;
    const struct group_operations *operations = scan->group->operations;
    const struct topic *before = NULL;
    for (size_t i = 0; i < scan->count; i++) {
        const struct topic *topic = expiry->candidates[i].topic;
        if (topic && topic != before) /* the keys of a topic are adjacent */
            expiry->topics[scan->topic_count++] = (struct candidate_topic){ .topic = topic };
        before = topic;
    }
    if (!scan->topic_count || !operations->each_subscribed_topic)
        return;
    qsort(expiry->topics, scan->topic_count, sizeof(*expiry->topics), candidate_topic_compare);
    bool known =
        operations->each_subscribed_topic(scan->group, candidate_topic_mark_subscribed, scan);
    for (size_t i = 0; i < scan->count; i++) {
        struct candidate *candidate = &expiry->candidates[i];
        candidate->stays =
            candidate->topic &&
            (!known || candidate_topic_find(scan, bytes_text(candidate->topic->name))->subscribed);
    }
}

static int candidate_compare_key(const void *key, const void *at)
{
    const struct bytes *wanted = key;
    const struct candidate *candidate = at;
    return bytes_compare(*wanted, candidate->key);
}

static void candidate_mark_pending(void *context, struct bytes key)
{
    struct expiry_scan *scan = context;
    struct candidate *candidate = bsearch(&key, scan->expiry->candidates, scan->count,
        sizeof(*scan->expiry->candidates), candidate_compare_key);
    scan->pending = true;
    if (candidate && !MUTANT(EXPIRY_TAKES_PENDING))
        candidate->stays = true;
}

static void expiry_keep_pending(struct expiry_scan *scan)
{
    struct offset_expiry *expiry = scan->expiry;
    size_t cost = transaction_coordinator_each_pending_offset(expiry->broker->transactions,
                      bytes_text(scan->group->id), candidate_mark_pending, scan) /
                  EXPIRY_TRANSACTIONS_PER_VISIT;
    expiry->visits -= cost < expiry->visits ? cost : expiry->visits;
}

/* ---- examine one group ---- */

/* Return whether the group has neither members nor pending members. A pending member has received a
 * member id but has not joined with it yet (KIP-394). */
static bool group_is_unused(const struct group *group)
{
    if (MUTANT(EXPIRY_TAKES_ACTIVE_GROUP) || MUTANT(EXPIRY_KEEPS_EMPTY_GROUP))
        return MUTANT(EXPIRY_TAKES_ACTIVE_GROUP);
    return group->operations->is_empty(group) && group_next_deadline(group) == INT64_MAX;
}

/* Add the deletions to the write batch. `whole` is set if all offsets of the group were examined
 * without a pause. Returns whether the group itself is deleted. */
static bool expiry_fill_write_batch(
    struct expiry_scan *scan, struct write_batch *writes, bool whole)
{
    struct offset_expiry *expiry = scan->expiry;
    struct group_coordinator *coordinator = expiry->broker->groups;
    if (MUTANT(EXPIRY_TAKES_GROUP_ONLY) && whole && group_is_unused(scan->group)) {
        write_batch_put(writes, STORE_GROUP, bytes_text(scan->group->id), (struct bytes){ 0 });
        return true;
    }
    if (whole && (!scan->kept || MUTANT(EXPIRY_TAKES_GROUP_WITH_OFFSETS)) && !scan->pending &&
        group_is_unused(scan->group)) {
        group_coordinator_delete(coordinator, writes, scan->group);
        return true;
    }
    for (size_t i = 0; i < scan->count; i++)
        if (!expiry->candidates[i].stays)
            internal_row_delete(expiry->broker, writes, STORE_OFFSET, expiry->candidates[i].key);
    return false;
}

/* Delete the expired offsets, if any. Sets `ret_deleted` to whether the group was deleted, too.
 * Returns 0 or the error of log_commit. */
static int expiry_commit(struct expiry_scan *scan, bool whole, bool *ret_deleted)
{
    struct offset_expiry *expiry = scan->expiry;
    struct group_coordinator *coordinator = expiry->broker->groups;
    struct commit *commit = commit_create_background(expiry->broker);
    bool goes = expiry_fill_write_batch(scan, &commit->writes, whole);
    *ret_deleted = false;
    if (!commit->writes.put_count) {
        commit_drop(commit);
        return 0;
    }
    int status = commit_run(commit);
    if (status < 0)
        return status;
    for (size_t i = 0; i < scan->count; i++)
        expiry->offsets_deleted += !expiry->candidates[i].stays;
    expiry->groups_deleted += goes;
    *ret_deleted = goes;
    if (goes)
        group_coordinator_drop(coordinator, bytes_text(scan->group->id));
    return 0;
}

/* Decide where the pass continues: in the same group, or with the next group. Called only if the
 * group was not deleted. */
static void expiry_continue(struct expiry_scan *scan, bool whole, const struct out *reached)
{
    struct offset_expiry *expiry = scan->expiry;
    if (scan->cut && !reached->len)
        return; /* no offset was examined: the pass continues at the same key */
    expiry->resume_key.len = 0;
    if (scan->cut) {
        out_bytes(&expiry->resume_key, reached->data, reached->len);
        out_u8(&expiry->resume_key, 0); /* makes resume_key the first key after `reached` */
        return;
    }
    /* If the last offset of an unused group was just deleted, stay at this group: the next
     * examination deletes the group itself. */
    if (whole || !group_is_unused(scan->group) ||
        group_coordinator_has_offsets(expiry->broker->groups, bytes_text(scan->group->id)))
        group_coordinator_walk_next(expiry->broker->groups);
}

/* Examine one group, and delete what has expired. Returns -EAGAIN or -ESHUTDOWN if log_commit has
 * returned this error, else 0. */
static int expiry_visit_group(struct offset_expiry *expiry, struct group *group)
{
    struct broker *broker = expiry->broker;
    struct expiry_scan scan = { .expiry = expiry, .group = group };
    struct out prefix = { 0 }, reached = { 0 };
    bool deleted;
    scan.retention = group->operations->retention(group);
    group_partition_key(&prefix, bytes_text(group->id), NULL, 0);
    struct bytes all = bytes_of(prefix.data, prefix.len);
    struct bytes after = bytes_of(expiry->resume_key.data, expiry->resume_key.len);
    bool whole = !bytes_begin_with(after, all);
    store_each_from(
        broker->storage, STORE_OFFSET, all, whole ? all : after, expiry_examine_offset, &scan);
    if (scan.last.len)
        out_bytes(&reached, scan.last.data, scan.last.len);
    whole &= !scan.cut;
    expiry_keep_subscribed(&scan);
    expiry_keep_pending(&scan);
    for (size_t i = 0; i < scan.count; i++)
        scan.kept |= expiry->candidates[i].stays;
    int status = expiry_commit(&scan, whole, &deleted);
    if (status < 0 && status != -EAGAIN && status != -ESHUTDOWN) {
        platform_log(broker->platform, LOG_ERROR,
            "group %s: deletion of expired offsets failed: %s", group->id, c_strerror(-status));
        status = 0;
    }
    if (status == 0 && scan.outdated)
        held_update(expiry, group->id);
    if (status == 0 && !deleted)
        expiry_continue(&scan, whole, &reached);
    out_done(&prefix);
    out_done(&reached);
    return status;
}

/* ---- passes ---- */

static void expiry_set_timer(struct offset_expiry *expiry, int64_t after_ms)
{
    struct platform *platform = expiry->broker->platform;
    timer_set(platform->timers, &expiry->timer,
        clock_after_ms(clock_monotonic_ns(platform->clock), after_ms));
}

static void expiry_end_pass(struct offset_expiry *expiry)
{
    if (expiry->offsets_deleted || expiry->groups_deleted)
        platform_log(expiry->broker->platform, LOG_INFO,
            "deleted %zu expired committed offsets and %zu groups without members and offsets",
            expiry->offsets_deleted, expiry->groups_deleted);
    expiry->passing = false;
    expiry->resume_key.len = 0;
    expiry_set_timer(expiry, expiry->broker->config->offsets_check_ms);
}

static void expiry_timer_fire(struct timer *timer)
{
    struct offset_expiry *expiry = container_of(timer, struct offset_expiry, timer);
    struct group_coordinator *coordinator = expiry->broker->groups;
    int status = 0;
    if (!expiry->passing) {
        group_coordinator_walk_begin(coordinator);
        expiry->passing = true;
        expiry->offsets_deleted = expiry->groups_deleted = 0;
    }
    expiry->visits = EXPIRY_VISITS_MAX;
    while (status == 0 && expiry->visits && !group_coordinator_walk_is_over(coordinator)) {
        struct group *group = group_coordinator_walk_group(coordinator);
        expiry->visits--;
        if (group && group->operations->retention)
            status = expiry_visit_group(expiry, group);
        else
            group_coordinator_walk_next(coordinator);
    }
    if (status == -EAGAIN)
        expiry_set_timer(expiry, EXPIRY_RETRY_MS);
    else if (status < 0 || group_coordinator_walk_is_over(coordinator))
        expiry_end_pass(expiry);
    else
        expiry_set_timer(expiry, EXPIRY_PAUSE_MS);
}

struct offset_expiry *offset_expiry_create(struct broker *broker)
{
    struct offset_expiry *expiry = mem_zalloc(1, sizeof(*expiry));
    expiry->broker = broker;
    list_init(&expiry->holds);
    expiry->timer.fire = expiry_timer_fire;
    expiry_set_timer(expiry, broker->config->offsets_check_ms);
    return expiry;
}

void offset_expiry_destroy(struct offset_expiry *expiry)
{
    if (!expiry)
        return;
    timer_cancel(expiry->broker->platform->timers, &expiry->timer);
    out_done(&expiry->resume_key);
    mem_free(expiry);
}
