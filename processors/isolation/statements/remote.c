/*
 * See remote.h and messages.h.
 *
 * A failed allocation jumps out of its thread (scope.h). Other threads wait for a thread that holds
 * the lock or reads a partition, so these parts allocate only with the functions that can fail.
 */
#include "processors/isolation/statements/remote.h"

#include "processors/isolation/channel.h"
#include "processors/isolation/statements/messages.h"
#include "protocol/base/mem.h"

enum { ASK_FIELDS_SIZE = 64 };

struct answer {
    struct out head, data;
    struct cursor fields; /* those after the status */
};

static void answer_done(struct answer *answer)
{
    out_done(&answer->head);
    out_done(&answer->data);
}

static int receive_answer(int socket, struct answer *ret)
{
    struct channel_header header;
    int r = channel_receive(socket, &header, &ret->head, UINT32_MAX);
    if (r == 0 && header.data_len)
        r = out_reserve(&ret->data, header.data_len);
    if (r == 0 && header.data_len)
        r = channel_receive_data(socket, out_add(&ret->data, header.data_len), header.data_len);
    return r;
}

/* Send a message, and wait for the answer unless `ret` is NULL. Returns the status of the
 * answer. */
static int call(struct remote *remote, const struct ask *ask, struct answer *ret)
{
    struct out head = { 0 };
    int socket = remote->self->socket;
    int r = out_reserve(&head, ASK_FIELDS_SIZE + ask->name.len);
    if (r == 0)
        ask_write(ask, &head);
    if (r == 0 && ret)
        r = out_reserve(&ret->head, ASK_FIELDS_SIZE);
    (void)pthread_mutex_lock(&remote->lock);
    if (r == 0)
        r = channel_send(
            socket, STATEMENT_MESSAGE_ASK, bytes_of(head.data, head.len), bytes_of(NULL, 0));
    if (r == 0 && ret)
        r = receive_answer(socket, ret);
    (void)pthread_mutex_unlock(&remote->lock);
    out_done(&head);
    if (r || !ret)
        return r ? -ESHUTDOWN : 0;
    ret->fields = cursor_of(bytes_of(ret->head.data, ret->head.len));
    return cursor_i32(&ret->fields);
}

/* ---- the catalog ----------------------------------------------------------------------------- */

static bool find_entry(void *remote, struct bytes name, struct sql_entry *ret)
{
    struct answer answer = { 0 };
    int r = call(remote, &(struct ask){ .kind = ASK_ENTRY, .name = name }, &answer);
    if (r == 0)
        entry_read(&answer.fields, ret);
    answer_done(&answer);
    return r == 0;
}

static bool has_topic(void *remote, struct bytes name)
{
    struct answer answer = { 0 };
    int r = call(remote, &(struct ask){ .kind = ASK_HAS_TOPIC, .name = name }, &answer);
    answer_done(&answer);
    return r == 0;
}

static void each_name(void *remote, void (*offer)(void *user, const char *name), void *user)
{
    struct answer answer = { 0 };
    int r = call(remote, &(struct ask){ .kind = ASK_NAMES }, &answer);
    const char *names = (const char *)answer.data.data;
    for (size_t at = 0; r == 0 && at < answer.data.len; at += strlen(names + at) + 1)
        offer(user, names + at);
    answer_done(&answer);
}

/* ---- the logs -------------------------------------------------------------------------------- */

static int open_topic(void *remote, struct bytes topic, struct sql_offsets **ret, size_t *ret_count)
{
    struct answer answer = { 0 };
    int r = call(remote, &(struct ask){ .kind = ASK_OPEN, .name = topic }, &answer);
    *ret_count = r ? 0 : answer.fields.left / (2 * sizeof(int64_t));
    *ret = r ? NULL : mem_zalloc(*ret_count + 1, sizeof(**ret));
    for (size_t i = 0; i < *ret_count; i++) {
        (*ret)[i].start = cursor_i64(&answer.fields);
        (*ret)[i].end = cursor_i64(&answer.fields);
    }
    answer_done(&answer);
    return r;
}

static int find_time(
    void *remote, struct bytes topic, int32_t partition, int64_t time_ms, int64_t end, int64_t *ret)
{
    struct answer answer = { 0 };
    int r =
        call(remote, &(struct ask){ ASK_FIND_TIME, 0, topic, partition, time_ms, end }, &answer);
    *ret = cursor_i64(&answer.fields);
    answer_done(&answer);
    return r;
}

static int read_list(void *remote, struct bytes name, struct out *ret)
{
    struct answer answer = { 0 };
    int r = call(remote, &(struct ask){ .kind = ASK_LIST, .name = name }, &answer);
    if (r == 0 && answer.data.len)
        out_bytes(ret, answer.data.data, answer.data.len);
    answer_done(&answer);
    return r;
}

/* A read, and then the memory of its chunk. */
struct remote_read {
    struct ask ask;
    bool is_shared;
    struct out batches; /* unless they are in the shared memory */
    int64_t *aborted;
};

static void *begin_read(
    void *context, struct bytes topic, int32_t partition, int64_t offset, int64_t end)
{
    struct remote *remote = context;
    struct remote_read *read = mem_try_zalloc(sizeof(*read));
    if (!read)
        return NULL;
    read->ask = (struct ask){ ASK_BEGIN_READ, atomic_fetch_add(&remote->last_id, 1), topic,
        partition, offset, end };
    (void)call(remote, &read->ask, NULL); /* end_read reports an error */
    return read;
}

static int end_read(void *context, void *begun, struct sql_chunk *ret)
{
    struct remote *remote = context;
    struct remote_read *read = begun;
    struct answer answer = { 0 };
    *ret = (struct sql_chunk){ 0 };
    if (!read)
        return -ENOMEM;
    read->ask.kind = ASK_READ;
    int r = call(remote, &read->ask, &answer);
    read->aborted = r ? NULL : mem_try_alloc(answer.fields.left);
    if (!read->aborted) {
        answer_done(&answer);
        mem_free(read);
        return r ? r : -ENOMEM;
    }
    ret->end_offset = cursor_i64(&answer.fields);
    int64_t place = cursor_i64(&answer.fields);
    size_t len = cursor_u32(&answer.fields);
    ret->aborted_count = answer.fields.left / sizeof(int64_t);
    ret->aborted = read->aborted;
    for (size_t i = 0; i < ret->aborted_count; i++)
        read->aborted[i] = cursor_i64(&answer.fields);
    read->is_shared = place >= 0;
    read->batches = answer.data;
    CHECK(!read->is_shared || remote->self->input);
    ret->batches = bytes_of(read->is_shared ? remote->self->input + place : answer.data.data, len);
    ret->owner = read;
    out_done(&answer.head);
    return 0;
}

static int read_chunk(void *remote, struct bytes topic, int32_t partition, int64_t offset,
    int64_t end, struct sql_chunk *ret)
{
    return end_read(remote, begin_read(remote, topic, partition, offset, end), ret);
}

static void release_chunk(void *remote, struct sql_chunk *chunk)
{
    struct remote_read *read = chunk->owner;
    if (!read)
        return;
    if (read->is_shared)
        (void)call(remote, &(struct ask){ .kind = ASK_RELEASE, .id = read->ask.id }, NULL);
    out_done(&read->batches);
    mem_free(read->aborted);
    mem_free(read);
}

void remote_init(struct remote *remote, const struct worker_self *self)
{
    *remote = (struct remote){ .self = self,
        .catalog = { remote, find_entry, has_topic, each_name },
        .source = { remote, open_topic, read_chunk, release_chunk, find_time, read_list,
            .begin_read = begin_read, .end_read = end_read } };
    (void)pthread_mutex_init(&remote->lock, NULL);
}

void remote_done(struct remote *remote)
{
    (void)pthread_mutex_destroy(&remote->lock);
}
