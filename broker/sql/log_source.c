/* log_source.c - see log_source.h. */
#include "broker/sql/log_source.h"

#include <errno.h>

#include "broker/sql/catalog.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/batch.h"

enum source_kind {
    SOURCE_OPEN,
    SOURCE_READ,
    SOURCE_FIND_TIME,
    SOURCE_LIST,
    SOURCE_ENTRY,
    SOURCE_HAS_TOPIC,
    SOURCE_NAMES
};

/* A request from a query's thread. */
struct source_request {
    struct list link;
    struct log_source *source;
    enum source_kind kind;
    struct bytes topic; /* name of the topic, the system table or the entry */
    struct buffer_pool *buffers;
    int32_t partition;
    int64_t offset, end, time_ms;
    /* results */
    struct sql_offsets *offsets;
    size_t count;
    struct sql_chunk chunk;
    struct out *list;
    struct sql_entry *entry;
    void (*offer)(void *user, const char *name);
    void *user;
    int status;
    /* completion */
    pthread_cond_t finished;
    bool done; /* protected by source->lock */
    /* used by the loop's thread */
    struct log_read read;
    struct log_find_time find;
};

/* The memory of a chunk. */
struct released {
    struct list link;
    struct buffer *buffer;
    struct buffer *copy; /* in the region of the pool, if `buffer` is not; or NULL */
    int64_t *aborted;
};

/* ---- on the threads of queries --------------------------------------------------------------- */

static void submit(struct log_source *source, struct source_request *request)
{
    request->source = source;
    (void)pthread_cond_init(&request->finished, NULL);
    (void)pthread_mutex_lock(&source->lock);
    if (source->ended) {
        request->status = -ESHUTDOWN;
        request->done = true;
    } else {
        list_append(&source->requests, &request->link);
        source->wake(source->context);
    }
    (void)pthread_mutex_unlock(&source->lock);
}

static int await(struct log_source *source, struct source_request *request)
{
    (void)pthread_mutex_lock(&source->lock);
    while (!request->done)
        (void)pthread_cond_wait(&request->finished, &source->lock);
    (void)pthread_mutex_unlock(&source->lock);
    (void)pthread_cond_destroy(&request->finished);
    return request->status;
}

static int ask(struct log_source *source, struct source_request *request)
{
    submit(source, request);
    return await(source, request);
}

static struct log_source *source_of(void *context)
{
    return ((struct log_access *)context)->source;
}

static int open_topic(
    void *context, struct bytes topic, struct sql_offsets **ret, size_t *ret_count)
{
    struct source_request request = { .kind = SOURCE_OPEN, .topic = topic };
    int r = ask(source_of(context), &request);
    *ret = request.offsets;
    *ret_count = request.count;
    return r;
}

static void *begin_read(
    void *context, struct bytes topic, int32_t partition, int64_t offset, int64_t end)
{
    struct source_request *request = mem_alloc(sizeof(*request));
    *request = (struct source_request){
        .kind = SOURCE_READ, .topic = topic, .partition = partition, .offset = offset, .end = end
    };
    request->buffers = ((struct log_access *)context)->buffers;
    submit(source_of(context), request);
    return request;
}

static int end_read(void *context, void *read, struct sql_chunk *ret)
{
    struct source_request *request = read;
    int r = await(source_of(context), request);
    const struct released *memory = request->chunk.owner;
    *ret = request->chunk;
    if (memory && memory->copy) {
        memcpy(memory->copy->data, ret->batches.data, ret->batches.len);
        ret->batches.data = memory->copy->data;
    }
    mem_free(request);
    return r;
}

static int read_chunk(void *context, struct bytes topic, int32_t partition, int64_t offset,
    int64_t end, struct sql_chunk *ret)
{
    return end_read(context, begin_read(context, topic, partition, offset, end), ret);
}

static void release_chunk(void *context, struct sql_chunk *chunk)
{
    struct log_source *source = source_of(context);
    struct released *released = chunk->owner;
    if (!released)
        return;
    (void)pthread_mutex_lock(&source->lock);
    list_append(&source->released, &released->link);
    (void)pthread_mutex_unlock(&source->lock);
}

static int find_time(void *context, struct bytes topic, int32_t partition, int64_t time_ms,
    int64_t end, int64_t *ret)
{
    struct source_request request = { .kind = SOURCE_FIND_TIME,
        .topic = topic,
        .partition = partition,
        .end = end,
        .time_ms = time_ms };
    int r = ask(source_of(context), &request);
    *ret = request.offset;
    return r;
}

static int read_list(void *context, struct bytes name, struct out *ret)
{
    struct source_request request = { .kind = SOURCE_LIST, .topic = name, .list = ret };
    return ask(source_of(context), &request);
}

struct sql_source log_access_source(struct log_access *access)
{
    return (struct sql_source){ access, open_topic, read_chunk, release_chunk, find_time, read_list,
        .begin_read = begin_read, .end_read = end_read };
}

static bool find_entry(void *source, struct bytes name, struct sql_entry *ret)
{
    struct source_request request = { .kind = SOURCE_ENTRY, .topic = name, .entry = ret };
    return ask(source, &request) == 0;
}

static bool has_topic(void *source, struct bytes name)
{
    struct source_request request = { .kind = SOURCE_HAS_TOPIC, .topic = name };
    return ask(source, &request) == 0;
}

static void each_name(void *source, void (*offer)(void *user, const char *name), void *user)
{
    struct source_request request = { .kind = SOURCE_NAMES, .offer = offer, .user = user };
    (void)ask(source, &request);
}

struct sql_catalog log_source_catalog(struct log_source *source)
{
    return (struct sql_catalog){ source, find_entry, has_topic, each_name };
}

/* ---- on the loop's thread -------------------------------------------------------------------- */

static void finish(struct source_request *request, int status)
{
    struct log_source *source = request->source;
    (void)pthread_mutex_lock(&source->lock);
    request->status = status;
    request->done = true;
    (void)pthread_cond_signal(&request->finished);
    (void)pthread_mutex_unlock(&source->lock);
}

static int get_offsets(struct source_request *request)
{
    const struct topic *topic = storage_topic(request->source->broker->storage, request->topic);
    if (!topic)
        return -ENOENT;
    request->count = (size_t)topic->log_count;
    request->offsets = mem_zalloc(request->count + 1, sizeof(*request->offsets));
    for (size_t i = 0; i < request->count; i++)
        request->offsets[i] = (struct sql_offsets){ topic->logs[i]->start_offset,
            topic->logs[i]->last_stable_offset };
    return 0;
}

/* Return a buffer in the pool's region for a copy of batches that a thread of the work pool has
 * read, since these can't use the pool. Returns NULL if there is no need or no room. */
static struct buffer *room_for_copy(struct buffer_pool *pool, const struct buffer *buffer)
{
    if (!pool || !pool->region || buffer->pool == pool)
        return NULL;
    struct buffer *copy = buffer_create(pool, buffer->len);
    if (copy && (uintptr_t)copy->data - (uintptr_t)pool->region < pool->region_size)
        return copy;
    buffer_unref(copy);
    return NULL;
}

static void finish_read(struct source_request *request, int status)
{
    struct sql_chunk *chunk = &request->chunk;
    struct buffer *buffer = status ? NULL : request->read.buffer;
    const struct log *log = request->read.log;
    chunk->end_offset = request->end;
    if (buffer && request->offset < log->start_offset) {
        /* These records were deleted during the read, so it is no longer known which of them were
         * aborted. */
        buffer_unref(buffer);
        if (log->start_offset < request->end)
            chunk->end_offset = log->start_offset;
    } else if (buffer) {
        struct released *memory = mem_zalloc(1, sizeof(*memory));
        memory->buffer = buffer;
        memory->copy = room_for_copy(request->buffers, buffer);
        chunk->owner = memory;
        chunk->batches = buffer_bytes(buffer);
        (void)batch_run_end(chunk->batches, &chunk->end_offset);
        chunk->aborted_count = log_aborted_batches(log, chunk->batches, &memory->aborted);
        chunk->aborted = memory->aborted;
    }
    finish(request, status);
}

static void read_later(struct log_read *read, int status)
{
    struct source_request *request = container_of(read, struct source_request, read);
    list_remove(&request->link);
    finish_read(request, status);
}

static int start_read(struct source_request *request, struct log *log)
{
    request->end = request->end < log->last_stable_offset ? request->end : log->last_stable_offset;
    request->offset = request->offset > log->start_offset ? request->offset : log->start_offset;
    if (request->offset >= request->end) {
        request->chunk.end_offset = request->end;
        finish(request, 0);
        return 0;
    }
    request->read = (struct log_read){ .log = log,
        .offset = request->offset,
        .end_offset = log->last_stable_offset, /* `end` can be inside of a batch */
        .max_bytes = LOG_SOURCE_READ_BYTES,
        .at_least_one = true,
        .buffers = request->buffers,
        .done = read_later };
    int r = log_read(request->source->broker->storage, &request->read);
    if (r == 0)
        finish_read(request, 0);
    return r;
}

static void finish_find(struct source_request *request, int status)
{
    request->offset = request->find.offset < 0 ? request->end : request->find.offset;
    finish(request, status);
}

static void found_later(struct log_find_time *find, int status)
{
    struct source_request *request = container_of(find, struct source_request, find);
    list_remove(&request->link);
    finish_find(request, status);
}

static int start_find(struct source_request *request, struct log *log)
{
    request->find = (struct log_find_time){
        .log = log, .target_ms = request->time_ms, .end_offset = request->end, .done = found_later
    };
    int r = log_find_time(request->source->broker->storage, &request->find);
    if (r == 0)
        finish_find(request, 0);
    return r;
}

/* Handle a request that needs no disk. */
static int look_up(struct log_source *source, struct source_request *request)
{
    const struct sql_catalog catalog = catalog_of(source->broker->storage);
    if (request->kind == SOURCE_OPEN)
        return get_offsets(request);
    if (request->kind == SOURCE_LIST)
        return source->list(source->lists, request->topic, request->list);
    if (request->kind == SOURCE_ENTRY)
        return catalog.find(catalog.context, request->topic, request->entry) ? 0 : -ENOENT;
    if (request->kind == SOURCE_HAS_TOPIC)
        return catalog.has_topic(catalog.context, request->topic) ? 0 : -ENOENT;
    catalog.each(catalog.context, request->offer, request->user);
    return 0;
}

static void start(struct log_source *source, struct source_request *request)
{
    if (request->kind != SOURCE_READ && request->kind != SOURCE_FIND_TIME) {
        finish(request, look_up(source, request));
        return;
    }
    const struct topic *topic = storage_topic(source->broker->storage, request->topic);
    struct log *log = topic ? topic_log(topic, request->partition) : NULL;
    int r = !log                           ? -ENOENT
            : request->kind == SOURCE_READ ? start_read(request, log)
                                           : start_find(request, log);
    if (r == -EINPROGRESS)
        list_append(&source->reading, &request->link);
    else if (r)
        finish(request, r);
}

static void free_released(struct list *released)
{
    for (struct list *node; (node = list_pop(released));) {
        struct released *memory = list_entry(node, struct released, link);
        buffer_unref(memory->buffer);
        buffer_unref(memory->copy);
        mem_free(memory->aborted);
        mem_free(memory);
    }
}

void log_source_turn(struct log_source *source)
{
    struct list requests, released;
    list_init(&requests);
    list_init(&released);
    (void)pthread_mutex_lock(&source->lock);
    list_splice(&requests, &source->requests);
    list_splice(&released, &source->released);
    (void)pthread_mutex_unlock(&source->lock);
    free_released(&released);
    for (struct list *node; (node = list_pop(&requests));)
        start(source, list_entry(node, struct source_request, link));
}

/* Refuse the requests of a list. */
static void refuse_all(struct log_source *source, struct list *requests)
{
    (void)pthread_mutex_lock(&source->lock);
    source->ended = true;
    for (struct list *node; (node = list_pop(requests));) {
        struct source_request *request = list_entry(node, struct source_request, link);
        request->status = -ESHUTDOWN;
        request->done = true;
        (void)pthread_cond_signal(&request->finished);
    }
    (void)pthread_mutex_unlock(&source->lock);
}

void log_source_end(struct log_source *source)
{
    list_foreach (node, &source->reading) {
        struct source_request *request = list_entry(node, struct source_request, link);
        if (request->kind == SOURCE_READ)
            log_read_cancel(&request->read);
        else
            log_find_cancel(&request->find);
    }
    log_source_abandon(source);
}

void log_source_abandon(struct log_source *source)
{
    refuse_all(source, &source->reading);
    refuse_all(source, &source->requests);
}

void log_source_init(struct log_source *source, struct broker *broker)
{
    source->broker = broker;
    source->access.source = source;
    source->source = log_access_source(&source->access);
    (void)pthread_mutex_init(&source->lock, NULL);
    list_init(&source->requests);
    list_init(&source->released);
    list_init(&source->reading);
}

void log_source_done(struct log_source *source)
{
    free_released(&source->released);
    (void)pthread_mutex_destroy(&source->lock);
}
