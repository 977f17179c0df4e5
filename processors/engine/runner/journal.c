/* Commits a large write batch in parts. See journal.h. */
#include "processors/engine/runner/journal.h"

#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"

enum {
    AT_TOPIC = 1,
    AT_PARTITION = AT_TOPIC + sizeof(struct uuid),
    HEAD_SIZE = AT_PARTITION + 4,
    /* More than a batch or its entry takes in a commit besides its own bytes. */
    BATCH_COST = 512,
};

size_t journal_batch_max(const struct storage *storage)
{
    return storage_write_batch_max(storage) / 4 * 3;
}

bool journal_is_needed(const struct runner *runner)
{
    const struct task_result *result = runner->loop.result;
    return result->sealed.len + result->checkpoint.len + result->batch_count * BATCH_COST >
           journal_batch_max(runner->owner->storage);
}

/* Return the size up to which a commit gets further batches. */
static size_t commit_size(const struct storage *storage)
{
    size_t share = storage_write_batch_max(storage) / 4;
    return share < TASK_WRITE_BATCH_BYTES ? share : TASK_WRITE_BATCH_BYTES;
}

/* Return the key of the entry "/journal", with which the others begin. */
static char *journal_key(const char *processor, int32_t index)
{
    return mem_printf("%s/%d/journal", processor, index);
}

static bool note_entry(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    *(bool *)context = true;
    return false;
}

bool journal_exists(const struct storage *storage, const char *processor, int32_t index)
{
    bool found = false;
    char *key = journal_key(processor, index);
    store_each(storage, STORE_TASK, bytes_text(key), note_entry, &found);
    mem_free(key);
    return found;
}

/* ---- saving ---------------------------------------------------------------------------------- */

size_t journal_save(struct runner *runner, size_t first)
{
    const struct task_result *result = runner->loop.result;
    const struct storage *storage = runner->owner->storage;
    char *prefix = journal_key(runner->processor->name, runner->index);
    struct out key = { 0 }, value = { 0 };
    size_t next = first;
    for (size_t size = 0; next < result->batch_count; next++) {
        const struct sealed_batch *batch = &result->batches[next];
        size += batch->len + BATCH_COST;
        if (next > first && size > commit_size(storage))
            break;
        const struct topic *topic =
            storage_topic(storage, bytes_text(runner->processor->targets[batch->target]));
        const struct uuid id = topic ? topic->id : (struct uuid){ 0 };
        key.len = value.len = 0;
        out_printf(&key, "%s/%08zx.", prefix, next);
        out_u8(&value, 0);
        out_bytes(&value, id.b, sizeof(id.b));
        out_u32(&value, (uint32_t)batch->partition);
        out_bytes(&value, result->sealed.data + batch->at, batch->len);
        write_batch_put(&runner->writes, STORE_TASK, bytes_of(key.data, key.len),
            bytes_of(value.data, value.len));
    }
    out_done(&key);
    out_done(&value);
    mem_free(prefix);
    return next;
}

void journal_decide(struct runner *runner)
{
    char *key = journal_key(runner->processor->name, runner->index);
    write_batch_put(&runner->writes, STORE_TASK, bytes_text(key), bytes_of("", 1));
    mem_free(key);
}

/* ---- playing --------------------------------------------------------------------------------- */

struct player {
    struct runner *runner;
    bool decided; /* the entry "/journal" exists; it comes first */
    bool rest;    /* entries are left for the next commit */
    size_t size;
};

static bool play_entry(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct player *player = context;
    const struct storage *storage = player->runner->owner->storage;
    struct uuid id;
    if (value.len < HEAD_SIZE) {
        player->decided = true;
        return true;
    }
    player->rest = player->size && player->size + value.len + BATCH_COST > commit_size(storage);
    if (player->rest)
        return false;
    player->size += value.len + BATCH_COST;
    memcpy(id.b, value.data + AT_TOPIC, sizeof(id.b));
    const struct topic *topic = storage_topic_by_id(storage, &id);
    struct log *log = topic ? topic_log(topic, (int32_t)le_get32(value.data + AT_PARTITION)) : NULL;
    if (player->decided && log) {
        /* log_commit frees the entry, so it gets a copy. */
        struct out *copies = &player->runner->journal.batches;
        size_t len = value.len - HEAD_SIZE;
        if (!copies->len) /* later batches must not move the earlier ones */
            out_grow(copies, len + commit_size(storage));
        uint8_t *copy = memcpy(out_add(copies, len), value.data + HEAD_SIZE, len);
        write_batch_append(&player->runner->writes, log, bytes_of(copy, len));
    }
    write_batch_put(&player->runner->writes, STORE_TASK, key, bytes_of(NULL, 0));
    return true;
}

void journal_play(struct runner *runner)
{
    struct player player = { .runner = runner };
    char *key = journal_key(runner->processor->name, runner->index);
    store_each(runner->owner->storage, STORE_TASK, bytes_text(key), play_entry, &player);
    if (player.decided && !player.rest)
        write_batch_put(&runner->writes, STORE_TASK, bytes_text(key), bytes_of(NULL, 0));
    mem_free(key);
}
