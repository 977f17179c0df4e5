/* See host.h and messages.h. */
#include "processors/isolation/statements/host.h"

#include "processors/isolation/statements/messages.h"
#include "protocol/base/mem.h"

/* Further reads begin only when the worker waits for them. Together with the size of the shared
 * memory, this bounds the memory that a statement takes in the broker. */
enum { BEGUN_MAX = 2 * SQL_THREADS_MAX };

struct host_read {
    uint64_t id;
    void *begun; /* NULL: the worker uses `chunk` */
    char *topic; /* for the read that is begun */
    struct sql_chunk chunk;
};

static int answer(const struct host *host, struct bytes data)
{
    return channel_send(host->child->socket, STATEMENT_MESSAGE_ANSWER,
        bytes_of(host->head.data, host->head.len), data);
}

/* ---- reading --------------------------------------------------------------------------------- */

static void add_read(struct host *host, struct host_read read)
{
    mem_grow(host->reads, &host->read_capacity, host->read_count + 1);
    host->reads[host->read_count++] = read;
    host->begun_count += read.begun != NULL;
}

/* Remove a read from the list, wait for its end, and return its chunk. */
static int take_read(struct host *host, size_t index, struct sql_chunk *ret)
{
    struct host_read read = host->reads[index];
    host->reads[index] = host->reads[--host->read_count];
    host->begun_count -= read.begun != NULL;
    *ret = read.chunk;
    int r = read.begun ? host->source->end_read(host->source->context, read.begun, ret) : 0;
    mem_free(read.topic);
    return r;
}

static void drop_read(struct host *host, size_t index)
{
    struct sql_chunk chunk;
    if (take_read(host, index, &chunk) == 0)
        host->source->release(host->source->context, &chunk);
}

/* Return the index of a read; read_count if there is none. */
static size_t find_read(const struct host *host, uint64_t id)
{
    size_t i = 0;
    while (i < host->read_count && host->reads[i].id != id)
        i++;
    return i;
}

static void begin_read(struct host *host, const struct ask *ask)
{
    const struct sql_source *source = host->source;
    if (host->begun_count >= BEGUN_MAX)
        return;
    struct host_read read = { .id = ask->id,
        .topic = mem_strndup((const char *)ask->name.data, ask->name.len) };
    read.begun = source->begin_read(
        source->context, bytes_of(read.topic, ask->name.len), ask->partition, ask->from, ask->end);
    add_read(host, read);
}

static int end_read(struct host *host, const struct ask *ask)
{
    const struct sql_source *source = host->source;
    size_t index = find_read(host, ask->id);
    struct sql_chunk chunk;
    int r = index < host->read_count ? take_read(host, index, &chunk)
                                     : source->read(source->context, ask->name, ask->partition,
                                           ask->from, ask->end, &chunk);
    out_u32(&host->head, (uint32_t)r);
    if (r)
        return answer(host, bytes_of(NULL, 0));
    int64_t place = shared_place(&host->child->shared, chunk.batches);
    out_u64(&host->head, (uint64_t)chunk.end_offset);
    out_u64(&host->head, (uint64_t)place);
    out_u32(&host->head, (uint32_t)chunk.batches.len);
    for (size_t i = 0; i < chunk.aborted_count; i++)
        out_u64(&host->head, (uint64_t)chunk.aborted[i]);
    r = answer(host, place < 0 ? chunk.batches : bytes_of(NULL, 0));
    if (place < 0)
        source->release(source->context, &chunk);
    else
        add_read(host, (struct host_read){ .id = ask->id, .chunk = chunk });
    return r;
}

void host_clear(struct host *host)
{
    while (host->read_count)
        drop_read(host, 0);
    mem_free(host->reads);
    host->reads = NULL;
    host->read_capacity = 0;
    out_done(&host->head);
    out_done(&host->data);
}

/* ---- the other questions --------------------------------------------------------------------- */

static void write_entry(struct host *host, struct bytes name)
{
    struct sql_entry entry;
    bool found = host->catalog->find(host->catalog->context, name, &entry);
    out_u32(&host->head, (uint32_t)(found ? 0 : -ENOENT));
    if (!found)
        return;
    entry_write(&entry, &host->head);
    sql_entry_done(&entry);
}

static void add_name(void *data, const char *name)
{
    out_bytes(data, name, strlen(name) + 1);
}

static void write_offsets(struct host *host, struct bytes topic)
{
    struct sql_offsets *offsets = NULL;
    size_t count = 0;
    int r = host->source->open(host->source->context, topic, &offsets, &count);
    out_u32(&host->head, (uint32_t)r);
    for (size_t i = 0; r == 0 && i < count; i++) {
        out_u64(&host->head, (uint64_t)offsets[i].start);
        out_u64(&host->head, (uint64_t)offsets[i].end);
    }
    mem_free(offsets);
}

int host_answer(struct host *host, struct bytes message)
{
    const struct sql_catalog *catalog = host->catalog;
    const struct sql_source *source = host->source;
    struct out *head = &host->head;
    struct ask ask;
    int64_t offset = 0;
    if (ask_read(message, &ask))
        return -EBADMSG;
    head->len = host->data.len = 0;
    switch (ask.kind) {
    case ASK_BEGIN_READ: begin_read(host, &ask); return 0;
    case ASK_READ: return end_read(host, &ask);
    case ASK_RELEASE:
        if (find_read(host, ask.id) == host->read_count)
            return -EBADMSG;
        drop_read(host, find_read(host, ask.id));
        return 0;
    case ASK_ENTRY: write_entry(host, ask.name); break;
    case ASK_HAS_TOPIC:
        out_u32(head, (uint32_t)(catalog->has_topic(catalog->context, ask.name) ? 0 : -ENOENT));
        break;
    case ASK_NAMES:
        catalog->each(catalog->context, add_name, &host->data);
        out_u32(head, 0);
        break;
    case ASK_OPEN: write_offsets(host, ask.name); break;
    case ASK_FIND_TIME:
        out_u32(head, (uint32_t)source->find_time(
                          source->context, ask.name, ask.partition, ask.from, ask.end, &offset));
        out_u64(head, (uint64_t)offset);
        break;
    case ASK_LIST:
        out_u32(head, (uint32_t)source->list(source->context, ask.name, &host->data));
        break;
    }
    return answer(host, bytes_of(host->data.data, host->data.len));
}
