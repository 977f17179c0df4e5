/*
 * See deleted_topics.h.
 *
 * A 'D' row names a deleted topic. A scan of all committed offsets deletes those of the topics
 * whose 'D' row existed when the scan started; `newest` is the highest lsn of these rows. If a 'D'
 * row is added during the scan, another scan follows.
 */
#include "broker/internal_topics/deleted_topics.h"

#include <errno.h>

#include "broker/groups/group_coordinator.h"
#include "broker/internal_topics/internal_topics.h"
#include "broker/persistence/commit.h"
#include "broker/request/broker.h"
#include "protocol/base/mem.h"
#include "storage/storage.h"

enum { MARK = 'D', KEY_SIZE = 1 + sizeof(struct uuid) };

struct deleted_topics {
    struct broker *broker;
    struct timer timer;
    bool scanning;
    uint64_t newest; /* highest lsn of the 'D' rows that the scan handles; 0: none */
    struct out from; /* key at which the next piece of the scan starts */
};

static struct bytes deleted_topic_key(const struct uuid *id, uint8_t *key)
{
    key[0] = MARK;
    memcpy(key + 1, id->b, sizeof(id->b));
    return bytes_of(key, KEY_SIZE);
}

static struct bytes deleted_topic_prefix(void)
{
    static const uint8_t prefix[] = { MARK };
    return bytes_of(prefix, sizeof(prefix));
}

void deleted_topics_add(
    struct deleted_topics *deleted, struct write_batch *writes, const struct topic *topic)
{
    uint8_t key[KEY_SIZE];
    if (store_size(deleted->broker->storage, STORE_OFFSET).entries)
        write_batch_put(writes, STORE_INTERNAL_TOPIC, deleted_topic_key(&topic->id, key),
            bytes_text(topic->name));
}

struct bytes deleted_topics_name(const struct deleted_topics *deleted, const struct uuid *id)
{
    uint8_t key[KEY_SIZE];
    struct bytes name;
    (void)store_get(
        deleted->broker->storage, STORE_INTERNAL_TOPIC, deleted_topic_key(id, key), &name, NULL);
    return name;
}

/* ---- the scan ------------------------------------------------------------------------------ */

static void deleted_topics_arm(struct deleted_topics *deleted, int64_t after_ms)
{
    struct platform *platform = deleted->broker->platform;
    timer_set(platform->timers, &deleted->timer,
        clock_after_ms(clock_monotonic_ns(platform->clock), after_ms));
}

struct scan_piece {
    struct deleted_topics *deleted;
    struct write_batch *writes;
    size_t visits, bytes;
    struct bytes stopped_at; /* null: the scan is complete */
};

static bool scan_visit(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct scan_piece *piece = context;
    struct broker *broker = piece->deleted->broker;
    struct group_partition row;
    if (piece->visits++ >= DELETED_TOPICS_VISITS_MAX ||
        piece->bytes >= DELETED_TOPICS_UNIT_BYTES_MAX) {
        piece->stopped_at = key;
        return false;
    }
    if (!group_partition_parse(key, &row) || storage_topic_by_id(broker->storage, &row.id.topic_id))
        return true;
    internal_row_delete(broker, piece->writes, STORE_OFFSET, key);
    piece->bytes += 2 * key.len + INTERNAL_ROW_DELETION_COST;
    return true;
}

static bool row_newest(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct deleted_topics *deleted = context;
    if (lsn > deleted->newest)
        deleted->newest = lsn;
    return true;
}

static bool row_remove(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct scan_piece *piece = context;
    if (lsn <= piece->deleted->newest)
        write_batch_put(piece->writes, STORE_INTERNAL_TOPIC, key, (struct bytes){ 0 });
    return true;
}

/* Prepares the next piece of the scan, after the write batch of the last piece was committed. At
 * the end of the scan, starts another scan if 'D' rows were added meanwhile. */
static void scan_advance(struct deleted_topics *deleted, struct out *next, bool ended)
{
    struct out before = deleted->from;
    deleted->from = *next;
    *next = before;
    if (ended) {
        deleted->newest = 0;
        store_each(deleted->broker->storage, STORE_INTERNAL_TOPIC, deleted_topic_prefix(),
            row_newest, deleted);
    }
    deleted->scanning = deleted->newest != 0;
    if (deleted->scanning)
        deleted_topics_arm(deleted, DELETED_TOPICS_PAUSE_MS);
}

static void deleted_topics_timer_fired(struct timer *timer)
{
    struct deleted_topics *deleted = container_of(timer, struct deleted_topics, timer);
    struct broker *broker = deleted->broker;
    struct commit *commit = commit_create_background(broker);
    struct scan_piece piece = { .deleted = deleted, .writes = &commit->writes };
    struct out next = { 0 };
    store_each_from(broker->storage, STORE_OFFSET, bytes_of("", 0),
        bytes_of(deleted->from.data, deleted->from.len), scan_visit, &piece);
    bool ended = !piece.stopped_at.data;
    if (ended)
        store_each(
            broker->storage, STORE_INTERNAL_TOPIC, deleted_topic_prefix(), row_remove, &piece);
    else
        out_bytes(&next, piece.stopped_at.data, piece.stopped_at.len);
    bool any = piece.writes->put_count > 0;
    int status = any ? commit_run(commit) : 0;
    if (!any)
        commit_drop(commit);
    if (status == 0)
        scan_advance(deleted, &next, ended);
    else if (status != -ESHUTDOWN)
        deleted_topics_arm(deleted, DELETED_TOPICS_RETRY_MS);
    out_done(&next);
}

static void scan_start(struct deleted_topics *deleted)
{
    deleted->from.len = 0;
    deleted->newest = 0;
    store_each(deleted->broker->storage, STORE_INTERNAL_TOPIC, deleted_topic_prefix(), row_newest,
        deleted);
    deleted->scanning = deleted->newest != 0;
    if (deleted->scanning)
        deleted_topics_arm(deleted, 0);
}

void deleted_topics_changed(struct deleted_topics *deleted, const struct store_change *change)
{
    if (!deleted->scanning && change->value.data &&
        bytes_begin_with(change->key, deleted_topic_prefix()))
        scan_start(deleted);
}

/* ---- create and destroy -------------------------------------------------------------------- */

struct deleted_topics *deleted_topics_create(struct broker *broker)
{
    struct deleted_topics *deleted = mem_zalloc(1, sizeof(*deleted));
    deleted->broker = broker;
    deleted->timer.fire = deleted_topics_timer_fired;
    scan_start(deleted);
    return deleted;
}

void deleted_topics_destroy(struct deleted_topics *deleted)
{
    if (!deleted)
        return;
    timer_cancel(deleted->broker->platform->timers, &deleted->timer);
    out_done(&deleted->from);
    mem_free(deleted);
}
