/* The marks of a rescale: in memory, and in storage. See rescale.h. */
#include "processors/engine/rescale/rescale.h"

#include "protocol/base/mem.h"

enum { RESCALE_VERSION = 1, HEAD_SIZE = 11, MARK_SIZE = 32 };

/* ---- marks ----------------------------------------------------------------------------------- */

const struct rescale_mark *rescale_find(const struct rescale *rescale, const struct log *log)
{
    for (size_t i = 0; i < rescale->mark_count; i++) {
        const struct rescale_mark *mark = &rescale->marks[i];
        if (mark->partition == log->partition && uuid_equal(mark->topic, log->topic->id))
            return mark;
    }
    return NULL;
}

void rescale_mark(struct rescale *rescale, const struct log *log, int64_t offset)
{
    struct rescale_mark mark = { log->topic->id, log->partition, log->topic->log_count, offset };
    const struct rescale_mark *found = rescale_find(rescale, log);
    if (found) {
        rescale->marks[found - rescale->marks] = mark;
        return;
    }
    mem_grow(rescale->marks, &rescale->mark_capacity, rescale->mark_count + 1);
    rescale->marks[rescale->mark_count++] = mark;
}

int64_t rescale_end(const struct processor *processor, const struct log *log)
{
    const struct rescale *rescale = processor->rescale;
    const struct rescale_mark *mark = rescale ? rescale_find(rescale, log) : NULL;
    return mark ? mark->offset : INT64_MAX;
}

int32_t rescale_marked(const struct rescale *rescale, const struct uuid *topic)
{
    int32_t marked = 0;
    for (size_t i = 0; i < rescale->mark_count; i++)
        marked += uuid_equal(rescale->marks[i].topic, *topic);
    return marked;
}

/* ---- the entry ------------------------------------------------------------------------------- */

static char *rescale_key(const struct processor *processor)
{
    return mem_printf("%s/growth", processor->name);
}

void rescale_write(const struct rescale *rescale, struct write_batch *writes)
{
    struct out value = { 0 };
    uint8_t *head = out_add(&value, HEAD_SIZE);
    head[0] = 0;
    head[1] = RESCALE_VERSION;
    head[2] = rescale->moving ? (uint8_t)(1 + rescale->hash) : 0;
    le_put32(head + 3, (uint32_t)rescale->tasks);
    le_put32(head + 7, (uint32_t)rescale->mark_count);
    for (size_t i = 0; i < rescale->mark_count; i++) {
        const struct rescale_mark *mark = &rescale->marks[i];
        out_bytes(&value, mark->topic.b, sizeof(mark->topic.b));
        le_put32(out_add(&value, 4), (uint32_t)mark->partition);
        le_put32(out_add(&value, 4), (uint32_t)mark->partitions);
        le_put64(out_add(&value, 8), (uint64_t)mark->offset);
    }
    char *key = rescale_key(rescale->processor);
    write_batch_put(writes, STORE_TASK, bytes_text(key), bytes_of(value.data, value.len));
    mem_free(key);
    out_done(&value);
}

void rescale_delete(const struct rescale *rescale, struct write_batch *writes)
{
    char *key = rescale_key(rescale->processor);
    write_batch_put(writes, STORE_TASK, bytes_text(key), (struct bytes){ NULL, 0 });
    mem_free(key);
}

bool rescale_read(struct rescale *rescale)
{
    struct bytes from;
    char *key = rescale_key(rescale->processor);
    bool exists =
        store_get(rescale->processor->owner->storage, STORE_TASK, bytes_text(key), &from, NULL);
    mem_free(key);
    if (!exists || from.len < HEAD_SIZE || from.data[1] != RESCALE_VERSION)
        return false;
    size_t count = le_get32(from.data + 7);
    if (count > (from.len - HEAD_SIZE) / MARK_SIZE)
        return false;
    rescale->required = rescale->saved = true;
    rescale->ready = rescale->moving = from.data[2];
    rescale->hash = (uint8_t)(from.data[2] - 1);
    rescale->tasks = (int32_t)le_get32(from.data + 3);
    const uint8_t *at = from.data + HEAD_SIZE;
    for (size_t i = 0; i < count; i++, at += MARK_SIZE) {
        struct rescale_mark mark = { .partition = (int32_t)le_get32(at + 16),
            .partitions = (int32_t)le_get32(at + 20),
            .offset = (int64_t)le_get64(at + 24) };
        memcpy(mark.topic.b, at, sizeof(mark.topic.b));
        mem_grow(rescale->marks, &rescale->mark_capacity, rescale->mark_count + 1);
        rescale->marks[rescale->mark_count++] = mark;
    }
    return rescale->tasks > 0;
}

/* A write batch that stores the "/growth" entry. */
struct rescale_commit {
    struct list link; /* in processors.rescale_commits */
    struct write_batch writes;
};

static void free_commit(struct rescale_commit *commit)
{
    list_remove(&commit->link);
    write_batch_done(&commit->writes);
    mem_free(commit);
}

static void rescale_committed(struct write_batch *writes)
{
    free_commit(container_of(writes, struct rescale_commit, writes));
}

void rescale_commits_done(struct processors *processors)
{
    list_foreach_safe (node, following, &processors->rescale_commits) {
        struct rescale_commit *commit = list_entry(node, struct rescale_commit, link);
        list_remove(&commit->writes.link);
        free_commit(commit);
    }
}

void rescale_commit(struct rescale *rescale)
{
    struct processors *owner = rescale->processor->owner;
    struct rescale_commit *commit = mem_zalloc(1, sizeof(*commit));
    list_append(&owner->rescale_commits, &commit->link);
    write_batch_init(&commit->writes, rescale_committed);
    rescale_write(rescale, &commit->writes);
    rescale->saved = log_commit(owner->storage, &commit->writes) == 0;
    if (!rescale->saved)
        free_commit(commit); /* rescale_check tries again */
}
