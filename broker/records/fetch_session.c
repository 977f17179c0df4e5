/* See fetch_session.h. */
#include "broker/records/fetch_session.h"

#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/base/random.h"

/* ---- keys of partitions ---------------------------------------------------------------------- */

struct partition_key {
    struct bytes topic;
    int32_t partition;
};

static int session_compare_partition(const void *key, const struct tree_node *node)
{
    const struct partition_key *wanted = key;
    const struct fetch_session_partition *part =
        container_of_const(node, struct fetch_session_partition, node);
    int order = bytes_compare(wanted->topic, bytes_of(part->key, part->key_len));
    if (!order)
        order = (wanted->partition > part->want.asked.partition) -
                (wanted->partition < part->want.asked.partition);
    return order;
}

static int session_compare_id(const void *key, const struct tree_node *node)
{
    int32_t wanted = *(const int32_t *)key;
    int32_t id = container_of_const(node, struct fetch_session, node)->id;
    return (wanted > id) - (wanted < id);
}

static struct partition_key session_partition_key(const struct fetch_session *session,
    struct bytes topic, const struct uuid *topic_id, int32_t partition)
{
    return (struct partition_key){
        session->by_id ? bytes_of(topic_id->b, sizeof(topic_id->b)) : topic, partition
    };
}

/* ---- sessions -------------------------------------------------------------------------------- */

void fetch_sessions_init(
    struct fetch_sessions *sessions, struct random *random, size_t slots, size_t bytes_max)
{
    *sessions = (struct fetch_sessions){ .random = random,
        .by_id = { .compare = session_compare_id },
        .slots = slots,
        .bytes_max = bytes_max };
    list_init(&sessions->used);
}

void fetch_sessions_done(struct fetch_sessions *sessions)
{
    for (struct tree_node *node; sessions->by_id.compare && (node = tree_first(&sessions->by_id));)
        fetch_session_remove(sessions, container_of(node, struct fetch_session, node));
}

struct fetch_session *fetch_session_find(const struct fetch_sessions *sessions, int32_t id)
{
    struct tree_node *node = tree_find(&sessions->by_id, &id);
    return node ? container_of(node, struct fetch_session, node) : NULL;
}

static size_t session_partition_size(size_t key_len)
{
    return sizeof(struct fetch_session_partition) + key_len;
}

static void session_remove_partition(struct fetch_sessions *sessions, struct fetch_session *session,
    struct fetch_session_partition *part)
{
    struct partition_key key = { bytes_of(part->key, part->key_len), part->want.asked.partition };
    (void)tree_remove(&session->parts_by_key, &key);
    list_remove(&part->link);
    session->bytes -= session_partition_size(part->key_len);
    sessions->bytes -= session_partition_size(part->key_len);
    mem_free(part);
}

void fetch_session_remove(struct fetch_sessions *sessions, struct fetch_session *session)
{
    for (struct list *node; (node = list_first(&session->parts));)
        session_remove_partition(
            sessions, session, list_entry(node, struct fetch_session_partition, link));
    (void)tree_remove(&sessions->by_id, &session->id);
    list_remove(&session->used_link);
    sessions->bytes -= sizeof(*session);
    mem_free(session);
}

/* Returns the session that a new session with `part_count` partitions may replace, or NULL. */
static struct fetch_session *session_to_evict(
    const struct fetch_sessions *sessions, size_t part_count, int64_t now_ms)
{
    struct fetch_session *smallest = NULL;
    list_foreach (node, &sessions->used) {
        struct fetch_session *session = list_entry(node, struct fetch_session, used_link);
        if (now_ms - session->used_ms > FETCH_SESSION_EVICTION_MS)
            return session; /* the list begins with the least recently used session */
        if (now_ms - session->created_ms <= FETCH_SESSION_EVICTION_MS ||
            session->parts_by_key.count >= part_count)
            continue;
        if (!smallest || session->parts_by_key.count < smallest->parts_by_key.count)
            smallest = session;
    }
    return smallest;
}

static bool sessions_are_full(const struct fetch_sessions *sessions, size_t part_count)
{
    size_t needed = sizeof(struct fetch_session) + part_count * session_partition_size(1);
    return sessions->by_id.count >= sessions->slots || sessions->bytes > sessions->bytes_max ||
           sessions->bytes_max - sessions->bytes < needed;
}

struct fetch_session *fetch_session_create(
    struct fetch_sessions *sessions, bool by_id, size_t part_count, int64_t now_ms)
{
    while (sessions_are_full(sessions, part_count)) {
        struct fetch_session *session = session_to_evict(sessions, part_count, now_ms);
        if (!session)
            return NULL;
        fetch_session_remove(sessions, session);
        sessions->evicted++;
    }
    struct fetch_session *session = mem_zalloc(1, sizeof(*session));
    do
        session->id = (int32_t)(random_u64(sessions->random) & INT32_MAX);
    while (session->id == FETCH_SESSION_NONE || fetch_session_find(sessions, session->id));
    session->epoch = fetch_session_next_epoch(FETCH_SESSION_EPOCH_INITIAL);
    session->by_id = by_id;
    session->created_ms = session->used_ms = now_ms;
    session->parts_by_key.compare = session_compare_partition;
    list_init(&session->parts);
    tree_insert(&sessions->by_id, &session->id, &session->node);
    list_append(&sessions->used, &session->used_link);
    sessions->bytes += sizeof(*session);
    return session;
}

int32_t fetch_session_next_epoch(int32_t epoch)
{
    if (epoch < 0)
        return FETCH_SESSION_EPOCH_FINAL;
    return epoch == INT32_MAX ? 1 : epoch + 1;
}

void fetch_session_touch(
    struct fetch_sessions *sessions, struct fetch_session *session, int64_t now_ms)
{
    session->epoch = fetch_session_next_epoch(session->epoch);
    session->used_ms = now_ms;
    list_remove(&session->used_link);
    list_append(&sessions->used, &session->used_link);
}

/* ---- partitions ------------------------------------------------------------------------------ */

static struct fetch_session_partition *session_find_key(
    const struct fetch_session *session, const struct partition_key *key)
{
    struct tree_node *node = tree_find(&session->parts_by_key, key);
    return node ? container_of(node, struct fetch_session_partition, node) : NULL;
}

struct fetch_session_partition *fetch_session_next_partition(
    const struct fetch_session *session, struct list **cursor, const struct fetch_partition *want)
{
    struct partition_key key =
        session_partition_key(session, want->topic, &want->topic_id, want->asked.partition);
    struct fetch_session_partition *part =
        *cursor == &session->parts ? NULL
                                   : list_entry(*cursor, struct fetch_session_partition, link);
    if (!part || session_compare_partition(&key, &part->node) != 0)
        part = session_find_key(session, &key);
    if (part)
        *cursor = part->link.next;
    return part;
}

struct fetch_session_partition *fetch_session_add(struct fetch_sessions *sessions,
    struct fetch_session *session, const struct fetch_partition *want)
{
    struct partition_key key =
        session_partition_key(session, want->topic, &want->topic_id, want->asked.partition);
    struct fetch_session_partition *part = session_find_key(session, &key);
    if (part) {
        part->want.asked = want->asked;
        return part;
    }
    size_t size = session_partition_size(key.topic.len);
    if (sessions->bytes > sessions->bytes_max || sessions->bytes_max - sessions->bytes < size)
        return NULL;
    part = mem_zalloc(1, size);
    part->key_len = key.topic.len;
    if (part->key_len)
        memcpy(part->key, key.topic.data, part->key_len);
    part->want = *want;
    part->want.topic = session->by_id ? bytes_of(NULL, 0) : bytes_of(part->key, part->key_len);
    part->high_watermark = part->log_start_offset = -1;
    list_append(&session->parts, &part->link);
    tree_insert(&session->parts_by_key, &key, &part->node);
    session->bytes += size;
    sessions->bytes += size;
    return part;
}

void fetch_session_forget(struct fetch_sessions *sessions, struct fetch_session *session,
    struct bytes topic, const struct uuid *topic_id, int32_t partition)
{
    struct partition_key key = session_partition_key(session, topic, topic_id, partition);
    struct fetch_session_partition *part = session_find_key(session, &key);
    if (part)
        session_remove_partition(sessions, session, part);
}

void fetch_session_note_sent(
    struct fetch_session_partition *part, const struct fetch_response_partition_data *row)
{
    /* If the row has an error, its offsets are -1. So the next row of the partition that has no
     * error counts as changed. */
    part->high_watermark = row->high_watermark;
    part->log_start_offset = row->log_start_offset;
}

bool fetch_session_include_row(struct fetch_session *session, struct fetch_session_partition *part,
    const struct fetch_response_partition_data *row)
{
    bool changed = row->records.len > 0 || row->high_watermark != part->high_watermark ||
                   row->log_start_offset != part->log_start_offset || row->error_code != 0 ||
                   row->preferred_read_replica != -1 || row->diverging_epoch.epoch >= 0;
    fetch_session_note_sent(part, row);
    if (row->records.len > 0) {
        list_remove(&part->link);
        list_append(&session->parts, &part->link);
    }
    return changed;
}
