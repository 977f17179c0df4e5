/* See group.h. */
#include "broker/groups/group.h"

#include <string.h>

#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"

static size_t group_base_size(const struct group *group)
{
    return sizeof(*group) + strlen(group->id) + 1;
}

void group_init(struct group *group, const struct group_operations *operations, struct bytes id,
    struct group_owner *owner)
{
    group->operations = operations;
    group->owner = owner;
    group->id = mem_strndup((const char *)id.data, id.len);
    list_init(&group->link);
    list_init(&group->bucket);
    list_init(&group->unused);
    owner->bytes += group_base_size(group);
}

void group_done(struct group *group)
{
    group->owner->bytes -= group_base_size(group);
    heap_done(&group->deadlines);
    mem_free(group->id);
}

int16_t group_persist(struct group *group)
{
    return group->owner->persist(group->owner->context, group);
}

static void group_schedule(struct group *group)
{
    group->owner->schedule(group->owner->context, group);
}

void group_deadline_set(struct group *group, struct heap_node *node, int64_t at)
{
    heap_remove(&group->deadlines, node);
    heap_insert(&group->deadlines, node, at);
    group_schedule(group);
}

void group_deadline_clear(struct group *group, struct heap_node *node)
{
    heap_remove(&group->deadlines, node);
    group_schedule(group);
}

bool group_owner_exceeds_memory(const struct group_owner *owner, size_t more)
{
    return owner->bytes + more > owner->bytes_max;
}

bool group_exceeds_memory(const struct group *group, size_t more)
{
    return group_owner_exceeds_memory(group->owner, more);
}

struct topic_search {
    struct bytes topic;
    bool found;
};

static void topic_search_compare(void *context, struct bytes topic)
{
    struct topic_search *search = context;
    search->found |= bytes_equal(topic, search->topic);
}

bool group_is_subscribed(const struct group *group, struct bytes topic)
{
    struct topic_search search = { topic, false };
    if (!group->operations->each_subscribed_topic)
        return false;
    bool known = group->operations->each_subscribed_topic(group, topic_search_compare, &search);
    return !known || search.found;
}

int64_t group_next_deadline(const struct group *group)
{
    struct heap_node *node = heap_first(&group->deadlines);
    return node ? node->key : INT64_MAX;
}

void group_tick(struct group *group, int64_t now)
{
    struct heap_node *node;
    while ((node = heap_first(&group->deadlines)) && node->key <= now) {
        heap_remove(&group->deadlines, node);
        group->operations->expire(group, node, now);
    }
    group_schedule(group);
}

void group_put_blob(struct out *out, struct bytes blob)
{
    out_u32(out, blob.data ? (uint32_t)blob.len : UINT32_MAX);
    if (blob.data)
        out_bytes(out, blob.data, blob.len);
}

struct bytes group_read_blob(struct cursor *cursor)
{
    uint32_t len = cursor_u32(cursor);
    return cursor->bad || len == UINT32_MAX ? (struct bytes){ 0 } : cursor_bytes(cursor, len);
}

char *group_read_text(struct cursor *cursor)
{
    return group_text_copy(group_read_blob(cursor));
}

char *group_text_copy(struct bytes text)
{
    return text.data ? mem_strndup((const char *)text.data, text.len) : NULL;
}

void group_text_set(char **to, struct bytes text)
{
    char *copy = group_text_copy(text);
    mem_free(*to);
    *to = copy;
}

struct bytes group_blob_copy(struct bytes blob)
{
    uint8_t *copy = mem_alloc(blob.len);
    if (blob.len)
        memcpy(copy, blob.data, blob.len);
    return bytes_of(copy, blob.len);
}

void group_blob_free(struct bytes blob)
{
    mem_free((void *)(uintptr_t)blob.data);
}
