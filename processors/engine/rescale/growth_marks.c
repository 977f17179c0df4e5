/* The marks of a growth: in memory, and in storage. See growth.h. */
#include "processors/engine/rescale/growth.h"

#include "protocol/base/mem.h"

enum { GROWTH_VERSION = 1, HEAD_SIZE = 11, MARK_SIZE = 32 };

/* ---- marks ----------------------------------------------------------------------------------- */

const struct growth_mark *growth_find(const struct growth *growth, const struct log *log)
{
    for (size_t i = 0; i < growth->mark_count; i++) {
        const struct growth_mark *mark = &growth->marks[i];
        if (mark->partition == log->partition && uuid_equal(mark->topic, log->topic->id))
            return mark;
    }
    return NULL;
}

void growth_mark(struct growth *growth, const struct log *log, int64_t offset)
{
    struct growth_mark mark = { log->topic->id, log->partition, log->topic->log_count, offset };
    const struct growth_mark *found = growth_find(growth, log);
    if (found) {
        growth->marks[found - growth->marks] = mark;
        return;
    }
    mem_grow(growth->marks, &growth->mark_capacity, growth->mark_count + 1);
    growth->marks[growth->mark_count++] = mark;
}

int64_t growth_end(const struct processor *processor, const struct log *log)
{
    const struct growth *growth = processor->growth;
    const struct growth_mark *mark = growth ? growth_find(growth, log) : NULL;
    return mark ? mark->offset : INT64_MAX;
}

int32_t growth_marked(const struct growth *growth, const struct uuid *topic)
{
    int32_t marked = 0;
    for (size_t i = 0; i < growth->mark_count; i++)
        marked += uuid_equal(growth->marks[i].topic, *topic);
    return marked;
}

/* ---- the entry ------------------------------------------------------------------------------- */

static char *growth_key(const struct processor *processor)
{
    return mem_printf("%s/growth", processor->name);
}

void growth_write(const struct growth *growth, struct write_batch *writes)
{
    struct out value = { 0 };
    uint8_t *head = out_add(&value, HEAD_SIZE);
    head[0] = 0;
    head[1] = GROWTH_VERSION;
    head[2] = growth->moving ? (uint8_t)(1 + growth->hash) : 0;
    le_put32(head + 3, (uint32_t)growth->tasks);
    le_put32(head + 7, (uint32_t)growth->mark_count);
    for (size_t i = 0; i < growth->mark_count; i++) {
        const struct growth_mark *mark = &growth->marks[i];
        out_bytes(&value, mark->topic.b, sizeof(mark->topic.b));
        le_put32(out_add(&value, 4), (uint32_t)mark->partition);
        le_put32(out_add(&value, 4), (uint32_t)mark->partitions);
        le_put64(out_add(&value, 8), (uint64_t)mark->offset);
    }
    char *key = growth_key(growth->processor);
    write_batch_put(writes, STORE_TASK, bytes_text(key), bytes_of(value.data, value.len));
    mem_free(key);
    out_done(&value);
}

void growth_delete(const struct growth *growth, struct write_batch *writes)
{
    char *key = growth_key(growth->processor);
    write_batch_put(writes, STORE_TASK, bytes_text(key), (struct bytes){ NULL, 0 });
    mem_free(key);
}

bool growth_read(struct growth *growth)
{
    struct bytes from;
    char *key = growth_key(growth->processor);
    bool exists =
        store_get(growth->processor->owner->storage, STORE_TASK, bytes_text(key), &from, NULL);
    mem_free(key);
    if (!exists || from.len < HEAD_SIZE || from.data[1] != GROWTH_VERSION)
        return false;
    size_t count = le_get32(from.data + 7);
    if (count > (from.len - HEAD_SIZE) / MARK_SIZE)
        return false;
    growth->required = growth->saved = true;
    growth->ready = growth->moving = from.data[2];
    growth->hash = (uint8_t)(from.data[2] - 1);
    growth->tasks = (int32_t)le_get32(from.data + 3);
    const uint8_t *at = from.data + HEAD_SIZE;
    for (size_t i = 0; i < count; i++, at += MARK_SIZE) {
        struct growth_mark mark = { .partition = (int32_t)le_get32(at + 16),
            .partitions = (int32_t)le_get32(at + 20),
            .offset = (int64_t)le_get64(at + 24) };
        memcpy(mark.topic.b, at, sizeof(mark.topic.b));
        mem_grow(growth->marks, &growth->mark_capacity, growth->mark_count + 1);
        growth->marks[growth->mark_count++] = mark;
    }
    return growth->tasks > 0;
}

/* A write batch with the entry. */
struct growth_commit {
    struct list link; /* in processors.growth_commits */
    struct write_batch writes;
};

static void free_commit(struct growth_commit *commit)
{
    list_remove(&commit->link);
    write_batch_done(&commit->writes);
    mem_free(commit);
}

static void growth_committed(struct write_batch *writes)
{
    free_commit(container_of(writes, struct growth_commit, writes));
}

void growth_commits_done(struct processors *processors)
{
    list_foreach_safe (node, following, &processors->growth_commits) {
        struct growth_commit *commit = list_entry(node, struct growth_commit, link);
        list_remove(&commit->writes.link);
        free_commit(commit);
    }
}

void growth_commit(struct growth *growth)
{
    struct processors *owner = growth->processor->owner;
    struct growth_commit *commit = mem_zalloc(1, sizeof(*commit));
    list_append(&owner->growth_commits, &commit->link);
    write_batch_init(&commit->writes, growth_committed);
    growth_write(growth, &commit->writes);
    growth->saved = log_commit(owner->storage, &commit->writes) == 0;
    if (!growth->saved)
        free_commit(commit); /* growth_check tries again */
}
