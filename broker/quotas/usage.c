/* See usage.h. */
#include "broker/quotas/usage.h"

#include <string.h>

#include "protocol/base/check.h"
#include "protocol/base/mem.h"

struct usage_key {
    enum quota_kind kind;
    struct bytes first, second;
};

static int usage_compare(const void *key, const struct tree_node *node)
{
    const struct usage_key *wanted = key;
    const struct usage *usage = container_of_const(node, struct usage, node);
    if (wanted->kind != usage->kind)
        return wanted->kind < usage->kind ? -1 : 1;
    int order = bytes_compare(wanted->first, usage->first);
    return order ? order : bytes_compare(wanted->second, usage->second);
}

void usage_table_init(struct usage_table *table, const struct rate_window *window)
{
    *table = (struct usage_table){ .by_key.compare = usage_compare, .window = *window };
    list_init(&table->by_use);
}

static void usage_remove(struct usage_table *table, struct usage *usage)
{
    struct usage_key key = { usage->kind, usage->first, usage->second };
    CHECK(tree_remove(&table->by_key, &key) == &usage->node);
    list_remove(&usage->link);
    table->bytes -= usage->size;
    mem_free(usage);
}

void usage_table_done(struct usage_table *table)
{
    struct list *node;
    while ((node = list_first(&table->by_use)))
        usage_remove(table, list_entry(node, struct usage, link));
}

/* Remove the rows that have been idle for USAGE_IDLE_MS. Then remove the least recently used rows
 * until `size` bytes are free. */
static void usage_make_room(struct usage_table *table, size_t size, int64_t now_ms)
{
    struct list *node;
    while ((node = list_first(&table->by_use))) {
        struct usage *usage = list_entry(node, struct usage, link);
        if (table->bytes + size <= USAGE_BYTES_MAX && now_ms - usage->used_ms < USAGE_IDLE_MS)
            return;
        usage_remove(table, usage);
    }
}

/* Create a row. The row, its rate and the two names are one allocation. */
static struct usage *usage_create(
    struct usage_table *table, const struct usage_key *key, int64_t now_ms)
{
    size_t rate = key->kind == QUOTA_MUTATION ? 0 : rate_size(&table->window);
    size_t size = sizeof(struct usage) + rate + key->first.len + key->second.len;
    usage_make_room(table, size, now_ms);
    struct usage *usage = mem_zalloc(1, size);
    uint8_t *names = (uint8_t *)(usage + 1) + rate;
    list_init(&usage->link);
    usage->kind = key->kind;
    usage->rate = rate ? (struct rate *)(usage + 1) : NULL;
    usage->size = size;
    usage->first = bytes_of(names, key->first.len);
    usage->second = bytes_of(names + key->first.len, key->second.len);
    if (key->first.len)
        memcpy(names, key->first.data, key->first.len);
    if (key->second.len)
        memcpy(names + key->first.len, key->second.data, key->second.len);
    tree_insert(&table->by_key, key, &usage->node);
    table->bytes += size;
    return usage;
}

struct usage *usage_get(struct usage_table *table, enum quota_kind kind, struct bytes first,
    struct bytes second, int64_t now_ms)
{
    struct usage_key key = { kind, first, second };
    struct tree_node *node = tree_find(&table->by_key, &key);
    struct usage *usage =
        node ? container_of(node, struct usage, node) : usage_create(table, &key, now_ms);
    list_remove(&usage->link);
    usage->used_ms = now_ms;
    list_append(&table->by_use, &usage->link);
    return usage;
}
