/*
 * See share_group.h.
 *
 * A heartbeat finds or adds the member, updates it, and compares its topics with those of the last
 * assignment. If anything changed and the interval has passed, the group epoch rises and partitions
 * are assigned. Then the member moves to the group epoch, and the changes are saved.
 *
 * Rows of the store (texts are length-prefixed):
 *   group   u8 kind | i32 epoch | i64 time of the last change, ms
 *   member  text rack (may be null) | text client id | text host | i32 epoch | i32 previous epoch |
 *           u32 count, texts: topics | u32 count, (16 bytes topic id, i32 partition): assigned
 * If the row of a member is damaged, the whole group is dropped and its members join again.
 *
 * If saving fails, the changes stay marked for the next save; the client gets an error and retries.
 */
#include "broker/shares/share_group.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

static const struct group_operations operations;

static struct share_group *share_group_from_base(struct group *base)
{
    return container_of(base, struct share_group, base);
}

static const struct share_group *share_group_from_base_const(const struct group *base)
{
    return container_of_const(base, struct share_group, base);
}

static struct share_member *share_member_from_link(struct list *node)
{
    return list_entry(node, struct share_member, link);
}

/* ---- members ------------------------------------------------------------------------------- */

static void member_topics_free(struct share_member *member)
{
    for (size_t i = 0; i < member->topic_count; i++)
        mem_free(member->topics[i]);
    mem_free(member->topics);
    member->topics = NULL;
    member->topic_count = 0;
}

void share_member_done(struct share_member *member)
{
    member_topics_free(member);
    mem_free(member->id);
    mem_free(member->client_id);
    mem_free(member->client_host);
    mem_free(member->rack);
    mem_free(member->assigned);
    mem_free(member->next);
}

static void member_free(struct share_member *member)
{
    share_member_done(member);
    mem_free(member);
}

/* Updates the memory that is counted for the member in owner->bytes. */
static void member_measure(struct share_group *group, struct share_member *member)
{
    size_t bytes = sizeof(*member) + strlen(member->id) + strlen(member->client_id) +
                   strlen(member->client_host) + (member->rack ? strlen(member->rack) : 0) +
                   member->assigned_capacity * sizeof(*member->assigned);
    for (size_t i = 0; i < member->topic_count; i++)
        bytes += 2 * (sizeof(char *) + sizeof(struct share_topic) + strlen(member->topics[i]));
    group->base.owner->bytes += bytes;
    group->base.owner->bytes -= member->bytes;
    member->bytes = bytes;
}

struct share_member *share_group_member(const struct share_group *group, struct bytes id)
{
    list_foreach (node, &group->members)
        if (bytes_equal_text(id, share_member_from_link(node)->id))
            return share_member_from_link(node);
    return NULL;
}

/* Adds a member with this id. Takes ownership of `id`. */
static struct share_member *share_member_add(struct share_group *group, char *id)
{
    struct share_member *member = mem_zalloc(1, sizeof(*member));
    struct list *before = &group->members;
    member->id = id;
    list_foreach (node, &group->members)
        if (before == &group->members && strcmp(share_member_from_link(node)->id, id) > 0)
            before = node;
    list_insert_before(before, &member->link);
    group->member_count++;
    return member;
}

static void share_member_remove(struct share_group *group, struct share_member *member)
{
    mem_grow(group->removed, &group->removed_capacity, group->removed_count + 1);
    group->removed[group->removed_count++] = mem_strdup(member->id);
    group_deadline_clear(&group->base, &member->deadline);
    group->base.owner->bytes -= member->bytes;
    list_remove(&member->link);
    group->member_count--;
    member_free(member);
}

static void share_member_renew_session(
    struct share_group *group, struct share_member *member, int64_t now)
{
    int64_t session = group->callbacks->session_ns(group->callbacks->context, &group->base);
    group_deadline_set(&group->base, &member->deadline, now + session);
}

static int share_compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool member_subscribes(const struct share_member *member, const char *name)
{
    return bsearch(&name, member->topics, member->topic_count, sizeof(char *), share_compare_names);
}

/* Replaces the subscribed topics of the member. Returns whether they have changed. */
static bool member_topics_set(struct share_member *member, const struct bytes *names, int32_t count)
{
    char **topics = mem_zalloc((size_t)count + 1, sizeof(char *));
    size_t kept = 0;
    for (int32_t i = 0; i < count; i++)
        topics[i] = mem_strndup((const char *)names[i].data, names[i].len);
    qsort(topics, (size_t)count, sizeof(char *), share_compare_names);
    for (int32_t i = 0; i < count; i++)
        if (kept && strcmp(topics[kept - 1], topics[i]) == 0)
            mem_free(topics[i]);
        else
            topics[kept++] = topics[i];
    bool same = kept == member->topic_count;
    for (size_t i = 0; i < kept && same; i++)
        same = strcmp(topics[i], member->topics[i]) == 0;
    member_topics_free(member);
    member->topics = topics;
    member->topic_count = kept;
    return !same;
}

static bool member_text_set(char **text, const char *value, size_t len)
{
    if (*text && strlen(*text) == len && memcmp(*text, value, len) == 0)
        return false;
    mem_free(*text);
    *text = mem_strndup(value, len);
    return true;
}

/* ---- topics -------------------------------------------------------------------------------- */

static int share_compare_topics(const void *a, const void *b)
{
    return strcmp(((const struct share_topic *)a)->name, ((const struct share_topic *)b)->name);
}

static void share_topics_free(struct share_topic *topics, size_t count)
{
    for (size_t i = 0; i < count; i++)
        mem_free(topics[i].name);
    mem_free(topics);
}

static struct share_topic share_topic_now(const struct share_group *group, char *name)
{
    struct share_topic topic = { .name = name };
    if (!group->callbacks->topic(
            group->callbacks->context, bytes_text(name), &topic.id, &topic.partitions))
        topic.partitions = 0;
    return topic;
}

/* Returns whether one of the member's topics has changed since the last assignment: the topic was
 * created, was deleted, got more partitions, or is new to the group. */
static bool member_topics_moved(const struct share_group *group, const struct share_member *member)
{
    for (size_t i = 0; i < member->topic_count; i++) {
        struct share_topic now = share_topic_now(group, member->topics[i]);
        const struct share_topic *then = group->topic_count
                                             ? bsearch(&now, group->topics, group->topic_count,
                                                   sizeof(now), share_compare_topics)
                                             : NULL;
        if (!then || then->partitions != now.partitions ||
            (now.partitions && !uuid_equal(then->id, now.id)))
            return true;
    }
    return false;
}

/* Returns the time at which an assignment of the group first saw the topic. A group that was just
 * loaded from the store does not know these times, so its topics count as seen long ago. */
static int64_t topic_since(const struct share_group *group, const struct share_topic *topic,
    const struct share_topic *before, size_t before_count, int64_t now)
{
    const struct share_topic *old =
        before_count ? bsearch(topic, before, before_count, sizeof(*topic), share_compare_topics)
                     : NULL;
    if (old && old->partitions && uuid_equal(old->id, topic->id))
        return old->first_seen_ns;
    return before_count == 0 && group->epoch > 1 ? INT64_MIN / 2 : now;
}

/* Replaces group->topics with the current state of all subscribed topics. */
static void group_topics_update(struct share_group *group, int64_t now)
{
    struct share_topic *before = group->topics;
    size_t before_count = group->topic_count;
    size_t total = 0;
    char **names = NULL;
    list_foreach (node, &group->members)
        total += share_member_from_link(node)->topic_count;
    names = mem_zalloc(total + 1, sizeof(char *));
    total = 0;
    list_foreach (node, &group->members)
        for (size_t i = 0; i < share_member_from_link(node)->topic_count; i++)
            names[total++] = share_member_from_link(node)->topics[i];
    qsort(names, total, sizeof(char *), share_compare_names);
    group->topics = NULL;
    group->topic_count = group->topic_capacity = 0;
    for (size_t i = 0; i < total; i++) {
        if (i && strcmp(names[i], names[i - 1]) == 0)
            continue;
        mem_grow(group->topics, &group->topic_capacity, group->topic_count + 1);
        struct share_topic *topic = &group->topics[group->topic_count++];
        *topic = share_topic_now(group, mem_strdup(names[i]));
        topic->first_seen_ns = topic_since(group, topic, before, before_count, now);
    }
    mem_free(names);
    share_topics_free(before, before_count);
}

/* ---- the assignor -------------------------------------------------------------------------- */

/* The assignment of one topic. */
struct sharing {
    const struct share_topic *topic;
    struct share_member **members; /* members that subscribe to the topic */
    size_t member_count;
    /* The fields below serve both cases of the assignor. If there are more members than partitions,
     * each member chooses a partition. Otherwise each partition chooses a member. */
    size_t *loads; /* how often each member (or partition) was chosen */
    /* For each partition (or member): 1 + the index of the chosen member (or partition); 0: none
     * yet. */
    size_t *choices;
    /* Each member (or partition) may be chosen `few` times. The division leaves a remainder, so
     * `more` of them may still be chosen one extra time. */
    size_t few, more;
};

/* Counts one more choice of the member (or partition) `index`. Returns false, and counts nothing,
 * if that would exceed the limits `few` and `more`. */
static bool load_add(struct sharing *sharing, size_t index)
{
    if (sharing->loads[index] > sharing->few ||
        (sharing->loads[index] == sharing->few && sharing->more == 0))
        return false;
    if (sharing->loads[index]++ == sharing->few)
        sharing->more--;
    return true;
}

/* Returns the index of the member (or partition) that was chosen least often so far. */
static size_t load_least(const struct sharing *sharing, size_t count)
{
    size_t least = 0;
    for (size_t i = 1; i < count; i++)
        if (sharing->loads[i] < sharing->loads[least])
            least = i;
    return least;
}

static void assigned_add(struct share_member *member, struct uuid topic, int32_t partition)
{
    mem_grow(member->next, &member->next_capacity, member->next_count + 1);
    member->next[member->next_count++] = (struct topic_partition){ topic, partition };
}

/* Assigns each partition to one member. */
static void share_partitions(struct sharing *sharing)
{
    size_t partitions = (size_t)sharing->topic->partitions;
    sharing->few = partitions / sharing->member_count;
    sharing->more = partitions % sharing->member_count;
    for (size_t m = 0; m < sharing->member_count; m++) {
        const struct share_member *member = sharing->members[m];
        for (size_t i = 0; i < member->assigned_count; i++) {
            size_t partition = (size_t)member->assigned[i].partition;
            if (uuid_equal(member->assigned[i].topic_id, sharing->topic->id) &&
                partition < partitions && !sharing->choices[partition] && load_add(sharing, m))
                sharing->choices[partition] = m + 1;
        }
    }
    for (size_t p = 0; p < partitions; p++) {
        if (!sharing->choices[p]) {
            size_t m = load_least(sharing, sharing->member_count);
            CHECK(load_add(sharing, m));
            sharing->choices[p] = m + 1;
        }
        assigned_add(sharing->members[sharing->choices[p] - 1], sharing->topic->id, (int32_t)p);
    }
}

/* Assigns one partition to each member. */
static void share_members(struct sharing *sharing)
{
    size_t partitions = (size_t)sharing->topic->partitions;
    sharing->few = sharing->member_count / partitions;
    sharing->more = sharing->member_count % partitions;
    for (size_t m = 0; m < sharing->member_count; m++) {
        const struct share_member *member = sharing->members[m];
        for (size_t i = 0; i < member->assigned_count && !sharing->choices[m]; i++) {
            size_t partition = (size_t)member->assigned[i].partition;
            if (uuid_equal(member->assigned[i].topic_id, sharing->topic->id) &&
                partition < partitions && load_add(sharing, partition))
                sharing->choices[m] = partition + 1;
        }
    }
    for (size_t m = 0; m < sharing->member_count; m++) {
        if (!sharing->choices[m]) {
            size_t partition = load_least(sharing, partitions);
            CHECK(load_add(sharing, partition));
            sharing->choices[m] = partition + 1;
        }
        assigned_add(sharing->members[m], sharing->topic->id, (int32_t)(sharing->choices[m] - 1));
    }
}

static void topic_assign(struct share_group *group, const struct share_topic *topic)
{
    struct sharing sharing = { .topic = topic };
    if (topic->partitions == 0)
        return;
    size_t most = group->member_count > (size_t)topic->partitions ? group->member_count
                                                                  : (size_t)topic->partitions;
    sharing.members = mem_zalloc(group->member_count, sizeof(*sharing.members));
    sharing.loads = mem_zalloc(most, sizeof(size_t));
    sharing.choices = mem_zalloc(most, sizeof(size_t));
    list_foreach (node, &group->members)
        if (member_subscribes(share_member_from_link(node), topic->name))
            sharing.members[sharing.member_count++] = share_member_from_link(node);
    if (sharing.member_count > (size_t)topic->partitions)
        share_members(&sharing);
    else if (sharing.member_count > 0)
        share_partitions(&sharing);
    mem_free(sharing.members);
    mem_free(sharing.loads);
    mem_free(sharing.choices);
}

static bool assignment_unchanged(const struct share_member *member)
{
    if (member->next_count != member->assigned_count)
        return false;
    for (size_t i = 0; i < member->assigned_count; i++)
        if (!uuid_equal(member->next[i].topic_id, member->assigned[i].topic_id) ||
            member->next[i].partition != member->assigned[i].partition)
            return false;
    return true;
}

/* Raises the epoch and assigns all topics, if an assignment is due and the interval has passed. */
static void group_assign(struct share_group *group, int64_t now)
{
    if (!group->assignment_due || group->member_count == 0 || now < group->next_assignment_at)
        return;
    int64_t interval = group->callbacks->interval_ns(group->callbacks->context, &group->base);
    group->epoch++;
    group->changed = true;
    group->assignment_due = false;
    group->next_assignment_at = now + interval;
    group_topics_update(group, now);
    for (size_t i = 0; i < group->topic_count; i++) {
        const struct share_topic *topic = &group->topics[i];
        if (topic->partitions && now - topic->first_seen_ns < interval)
            group->assignment_due = true;
        else
            topic_assign(group, topic);
    }
    list_foreach (node, &group->members) {
        struct share_member *member = share_member_from_link(node);
        if (!assignment_unchanged(member)) {
            struct topic_partition *places = member->assigned;
            size_t capacity = member->assigned_capacity;
            member->assigned = member->next;
            member->assigned_count = member->next_count;
            member->assigned_capacity = member->next_capacity;
            member->next = places;
            member->next_capacity = capacity;
            member->assignment_sent = false;
            member->changed = true;
        }
        mem_free(member->next);
        member->next = NULL;
        member->next_count = member->next_capacity = 0;
        member_measure(group, member);
    }
}

/* ---- heartbeats and timeouts --------------------------------------------------------------- */

static void share_group_leave(struct share_group *group, const struct share_heartbeat *heartbeat,
    int64_t now, struct share_heartbeat_response *ret)
{
    struct share_member *member = share_group_member(group, heartbeat->member_id);
    if (!member) {
        ret->error = KAFKA_ERROR_UNKNOWN_MEMBER_ID;
        return;
    }
    share_member_remove(group, member);
    group->assignment_due = true;
    group_assign(group, now);
    ret->error = group_persist(&group->base);
}

static int16_t heartbeat_check(
    const struct share_group *group, const struct share_heartbeat *heartbeat)
{
    const struct share_member *member = share_group_member(group, heartbeat->member_id);
    size_t more = sizeof(struct share_member) + heartbeat->member_id.len;
    for (int32_t i = 0; i < heartbeat->topic_count; i++)
        more += 2 * heartbeat->topics[i].len + 64;
    if (heartbeat->topic_count > 0 && group_exceeds_memory(&group->base, more))
        return KAFKA_ERROR_GROUP_MAX_SIZE_REACHED;
    if (!member && heartbeat->epoch != SHARE_EPOCH_JOIN)
        return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    if (!member && group->member_count >= group->callbacks->members_max(group->callbacks->context))
        return KAFKA_ERROR_GROUP_MAX_SIZE_REACHED;
    if (member && heartbeat->epoch != SHARE_EPOCH_JOIN && heartbeat->epoch != member->epoch &&
        heartbeat->epoch != member->previous_epoch)
        return KAFKA_ERROR_FENCED_MEMBER_EPOCH;
    return KAFKA_ERROR_NONE;
}

/* Updates the member from its heartbeat. Returns whether a new assignment is due. */
static bool member_update(
    struct share_group *group, struct share_member *member, const struct share_heartbeat *heartbeat)
{
    bool moved = false;
    const struct bytes *rack = &heartbeat->rack, *client = &heartbeat->client_id;
    member->changed |= member_text_set(
        &member->client_id, client->data ? (const char *)client->data : "", client->len);
    member->changed |= member_text_set(
        &member->client_host, heartbeat->client_host, strlen(heartbeat->client_host));
    if (rack->data)
        member->changed |= member_text_set(&member->rack, (const char *)rack->data, rack->len);
    if (heartbeat->topic_count >= 0)
        moved = member_topics_set(member, heartbeat->topics, heartbeat->topic_count);
    member->changed |= moved;
    member_measure(group, member);
    return moved || member_topics_moved(group, member);
}

void share_group_heartbeat(struct share_group *group, const struct share_heartbeat *heartbeat,
    int64_t now, struct share_heartbeat_response *ret)
{
    *ret = (struct share_heartbeat_response){ 0 };
    if (heartbeat->epoch == SHARE_EPOCH_LEAVE) {
        share_group_leave(group, heartbeat, now, ret);
        return;
    }
    ret->error = heartbeat_check(group, heartbeat);
    if (ret->error)
        return;
    struct share_member *member = share_group_member(group, heartbeat->member_id);
    bool fresh = !member;
    if (fresh)
        member = share_member_add(
            group, mem_strndup((const char *)heartbeat->member_id.data, heartbeat->member_id.len));
    group->assignment_due |= member_update(group, member, heartbeat) || fresh;
    group_assign(group, now);
    /* Send the assignment if the member joins, sends its subscription, or may not know its current
     * assignment. */
    ret->send_assignment = heartbeat->epoch == SHARE_EPOCH_JOIN || heartbeat->topic_count >= 0 ||
                           !member->assignment_sent || heartbeat->epoch != member->epoch;
    if (member->epoch != group->epoch) {
        member->previous_epoch = member->epoch;
        member->epoch = group->epoch;
        member->changed = true;
    }
    member->assignment_sent = true;
    share_member_renew_session(group, member, now);
    ret->error = group_persist(&group->base);
    ret->member = ret->error ? NULL : member;
    ret->wait_ns = group->assignment_due ? group->next_assignment_at - now : 0;
    if (ret->error)
        member->assignment_sent = false;
}

static void share_expire(struct group *base, struct heap_node *node, int64_t now)
{
    struct share_group *group = share_group_from_base(base);
    share_member_remove(group, container_of(node, struct share_member, deadline));
    group->assignment_due = true;
    group_assign(group, now);
    (void)group_persist(base); /* after an error, the next save writes the changes */
}

/* ---- rows of the store --------------------------------------------------------------------- */

static void member_save(const struct share_member *member, const struct group_rows *rows)
{
    struct out out = { 0 };
    group_put_blob(&out, member->rack ? bytes_text(member->rack) : (struct bytes){ 0 });
    group_put_blob(&out, bytes_text(member->client_id));
    group_put_blob(&out, bytes_text(member->client_host));
    out_u32(&out, (uint32_t)member->epoch);
    out_u32(&out, (uint32_t)member->previous_epoch);
    out_u32(&out, (uint32_t)member->topic_count);
    for (size_t i = 0; i < member->topic_count; i++)
        group_put_blob(&out, bytes_text(member->topics[i]));
    out_u32(&out, (uint32_t)member->assigned_count);
    for (size_t i = 0; i < member->assigned_count; i++) {
        out_bytes(&out, member->assigned[i].topic_id.b, sizeof(member->assigned[i].topic_id.b));
        out_u32(&out, (uint32_t)member->assigned[i].partition);
    }
    rows->put_member(rows->context, member->id, bytes_of(out.data, out.len));
    out_done(&out);
}

static void share_save(struct group *base, const struct group_rows *rows, bool all)
{
    struct share_group *group = share_group_from_base(base);
    struct out out = { 0 };
    if (all || group->changed) {
        out_u8(&out, GROUP_SHARE);
        out_u32(&out, (uint32_t)group->epoch);
        out_u64(&out, (uint64_t)base->state_since_ms);
        rows->put_group(rows->context, bytes_of(out.data, out.len));
        out_done(&out);
    }
    for (size_t i = 0; i < group->removed_count; i++)
        if (!share_group_member(group, bytes_text(group->removed[i])))
            rows->put_member(rows->context, group->removed[i], bytes_of(NULL, 0));
    list_foreach (node, &group->members)
        if (all || share_member_from_link(node)->changed)
            member_save(share_member_from_link(node), rows);
}

static void removed_free(struct share_group *group)
{
    for (size_t i = 0; i < group->removed_count; i++)
        mem_free(group->removed[i]);
    group->removed_count = 0;
}

static void share_saved(struct group *base)
{
    struct share_group *group = share_group_from_base(base);
    group->changed = false;
    removed_free(group);
    list_foreach (node, &group->members)
        share_member_from_link(node)->changed = false;
}

int share_group_row_parse(struct bytes row, struct share_group_row *ret_row)
{
    struct cursor cursor = cursor_of(row);
    uint8_t kind = cursor_u8(&cursor);
    ret_row->epoch = cursor_i32(&cursor);
    ret_row->state_since_ms = cursor_i64(&cursor);
    return kind != GROUP_SHARE || ret_row->epoch < 0 || cursor.bad || cursor.left ? -EBADMSG : 0;
}

static int share_load(struct group *base, struct bytes row, int64_t now)
{
    struct share_group *group = share_group_from_base(base);
    struct share_group_row read;
    int status = share_group_row_parse(row, &read);
    group->epoch = read.epoch;
    base->state_since_ms = read.state_since_ms;
    group->changed = false;
    return status;
}

static bool member_decode(struct share_member *member, struct cursor *cursor)
{
    member->rack = group_read_text(cursor);
    member->client_id = group_read_text(cursor);
    member->client_host = group_read_text(cursor);
    member->epoch = cursor_i32(cursor);
    member->previous_epoch = cursor_i32(cursor);
    size_t topics = cursor_count(cursor, 4);
    member->topics = mem_zalloc(topics + 1, sizeof(char *));
    for (; member->topic_count < topics && !cursor->bad; member->topic_count++) {
        char *name = group_read_text(cursor);
        if (!name)
            return false;
        member->topics[member->topic_count] = name;
    }
    size_t places = cursor_count(cursor, sizeof(struct uuid) + 4);
    for (size_t i = 0; i < places; i++) {
        struct uuid topic = { { 0 } };
        struct bytes id = cursor_bytes(cursor, sizeof(topic.b));
        if (id.data)
            memcpy(topic.b, id.data, id.len);
        assigned_add(member, topic, cursor_i32(cursor));
    }
    member->assigned = member->next;
    member->assigned_count = member->next_count;
    member->assigned_capacity = member->next_capacity;
    member->next = NULL;
    member->next_count = member->next_capacity = 0;
    return member->client_id && member->client_host && !cursor->bad && !cursor->left;
}

int share_member_row_parse(struct bytes row, struct share_member *ret_member)
{
    struct cursor cursor = cursor_of(row);
    return member_decode(ret_member, &cursor) ? 0 : -EBADMSG;
}

static int share_load_member(struct group *base, struct bytes id, struct bytes row, int64_t now)
{
    struct share_group *group = share_group_from_base(base);
    struct cursor cursor = cursor_of(row);
    struct share_member *member =
        share_member_add(group, mem_strndup((const char *)id.data, id.len));
    if (!member_decode(member, &cursor)) {
        list_remove(&member->link);
        group->member_count--;
        member_free(member);
        return -EBADMSG;
    }
    member_measure(group, member);
    share_member_renew_session(group, member, now);
    return 0;
}

/* ---- group operations ---------------------------------------------------------------------- */

static void share_destroy(struct group *base)
{
    struct share_group *group = share_group_from_base(base);
    for (struct list *node; (node = list_pop(&group->members));) {
        struct share_member *member = share_member_from_link(node);
        heap_remove(&base->deadlines, &member->deadline);
        base->owner->bytes -= member->bytes;
        member_free(member);
    }
    share_topics_free(group->topics, group->topic_count);
    removed_free(group);
    mem_free(group->removed);
    group_done(base);
    mem_free(group);
}

static const char *share_state_name(const struct group *base)
{
    return share_group_from_base_const(base)->member_count ? "Stable" : "Empty";
}

static const char *share_protocol_type(const struct group *base)
{
    return "share";
}

static bool share_is_empty(const struct group *base)
{
    return share_group_from_base_const(base)->member_count == 0;
}

/* Refuses OffsetCommit: share groups have no committed offsets. */
static int16_t share_check_commit(
    struct group *base, struct group_offset_client *client, int64_t now)
{
    return KAFKA_ERROR_GROUP_ID_NOT_FOUND;
}

static const struct group_operations operations = {
    .kind = GROUP_SHARE,
    .type_name = "share",
    .destroy = share_destroy,
    .state_name = share_state_name,
    .protocol_type = share_protocol_type,
    .is_empty = share_is_empty,
    .expire = share_expire,
    .save = share_save,
    .saved = share_saved,
    .load = share_load,
    .load_member = share_load_member,
    .check_commit = share_check_commit,
};

struct share_group *share_group_create(
    struct bytes id, struct group_owner *owner, const struct share_group_callbacks *callbacks)
{
    struct share_group *group = mem_zalloc(1, sizeof(*group));
    list_init(&group->members);
    group_init(&group->base, &operations, id, owner);
    group->callbacks = callbacks;
    group->changed = true;
    return group;
}

struct share_group *share_group_of(struct group *group)
{
    return group && group->operations == &operations ? share_group_from_base(group) : NULL;
}

/* ---- invariants ---------------------------------------------------------------------------- */

/* Checks that assigned partitions belong to subscribed topics, and are sorted by topic name and
 * partition. */
static void share_assignment_check(
    const struct share_group *group, const struct share_member *member)
{
    size_t t = 0;
    int32_t before = -1;
    for (size_t i = 0; i < member->assigned_count; i++) {
        const struct topic_partition *assigned = &member->assigned[i];
        while (t < group->topic_count && !uuid_equal(group->topics[t].id, assigned->topic_id)) {
            t++;
            before = -1;
        }
        CHECK(t < group->topic_count);
        CHECK(assigned->partition > before && assigned->partition < group->topics[t].partitions);
        before = assigned->partition;
    }
}

static void share_member_check(const struct share_group *group, const struct share_member *member)
{
    CHECK(member->id && member->client_id && member->client_host);
    CHECK(member->epoch <= group->epoch && member->previous_epoch <= member->epoch);
    for (size_t i = 1; i < member->topic_count; i++)
        CHECK(strcmp(member->topics[i - 1], member->topics[i]) < 0);
    CHECK(!member->next && member->next_count == 0);
    CHECK(heap_node_in(&member->deadline));
    if (group->topic_count) /* a loaded group has no topics until its first assignment */
        share_assignment_check(group, member);
}

void share_group_check(const struct share_group *group)
{
    size_t count = 0;
    const struct share_member *before = NULL;
    list_foreach (node, &group->members) {
        const struct share_member *member = share_member_from_link(node);
        CHECK(!before || strcmp(before->id, member->id) < 0);
        share_member_check(group, member);
        before = member;
        count++;
    }
    CHECK(count == group->member_count && count == group->base.deadlines.count);
    for (size_t i = 1; i < group->topic_count; i++)
        CHECK(strcmp(group->topics[i - 1].name, group->topics[i].name) < 0);
}
