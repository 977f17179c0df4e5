/* The loop of a worker that executes SQL statements. See worker_self.h and messages.h. */
#include <malloc.h>
#include <unistd.h>

#include "processors/isolation/channel.h"
#include "processors/isolation/sandbox.h"
#include "processors/isolation/statements/messages.h"
#include "processors/isolation/statements/remote.h"
#include "protocol/base/mem.h"

struct loop {
    struct worker_self *self;
    struct remote remote;
    struct sql_session *session; /* the statement that has more rows, or NULL */
    struct out received, sent;
    struct arena texts;
};

/* Return the size of the stacks of a query's threads, which the kernel counts though most of their
 * pages are never used. */
static size_t stacks_size(void)
{
    pthread_attr_t attributes;
    size_t size = 0;
    long cores = sysconf(_SC_NPROCESSORS_ONLN);
    if (pthread_getattr_default_np(&attributes))
        return 0;
    (void)pthread_attr_getstacksize(&attributes, &size);
    (void)pthread_attr_destroy(&attributes);
    return size * (size_t)(cores > 0 && cores < SQL_THREADS_MAX ? cores : SQL_THREADS_MAX);
}

static void begin(struct loop *loop, const struct sql_request *request, size_t memory_limit)
{
    struct worker_self *self = loop->self;
    (void)!channel_send(
        self->socket, STATEMENT_MESSAGE_BEGUN, bytes_of(NULL, 0), bytes_of(NULL, 0));
    if (self->is_thread)
        scope_limit_memory(&self->scope, memory_limit);
    else
        sandbox_limit_memory(memory_limit + stacks_size());
    loop->session = mem_zalloc(1, sizeof(*loop->session));
    if (self->cancel_by)
        self->cancel_by(self, &loop->session->run.cancelled);
    sql_session_begin(loop->session, request, &loop->remote.catalog, &loop->remote.source);
}

/* Free a session after sql_session_end. */
static void free_session(struct loop *loop)
{
    if (loop->self->cancel_by)
        loop->self->cancel_by(loop->self, NULL);
    sql_reply_done(&loop->session->reply);
    mem_free(loop->session);
    loop->session = NULL;
}

/* Compute the reply to the message in loop->received. */
static void compute(struct loop *loop, const struct channel_header *header)
{
    struct sql_request request;
    size_t memory_limit;
    uint32_t expected = loop->session ? STATEMENT_MESSAGE_NEXT : STATEMENT_MESSAGE_BEGIN;
    worker_require(header->type != expected || header->data_len ? -EBADMSG : 0, "unknown message");
    arena_reset(&loop->texts);
    worker_require(request_read(bytes_of(loop->received.data, loop->received.len), &loop->texts,
                       &request, &memory_limit),
        "a statement");
    if (loop->session)
        sql_session_next(loop->session, &request);
    else
        begin(loop, &request, memory_limit);
    if (!loop->session->reply.more)
        sql_session_end(loop->session);
    loop->sent.len = 0;
    reply_write(&loop->session->reply, &loop->sent);
    scope_check();
}

/* Send the reply, and wait for the next message. Meanwhile no other thread can use the socket. */
static int reply_and_wait(struct loop *loop, struct channel_header *ret)
{
    const struct sql_reply *reply = &loop->session->reply;
    int socket = loop->self->socket;
    (void)pthread_mutex_lock(&loop->remote.lock);
    int r = channel_send(socket, STATEMENT_MESSAGE_REPLY, bytes_of(loop->sent.data, loop->sent.len),
        bytes_of(reply->rows.data, reply->rows.len));
    if (!reply->more)
        free_session(loop);
    if (!loop->session && !loop->self->is_thread)
        (void)malloc_trim(0);
    if (r == 0)
        r = channel_receive(socket, ret, &loop->received, UINT32_MAX);
    (void)pthread_mutex_unlock(&loop->remote.lock);
    return r;
}

void statement_loop(struct worker_self *self)
{
    struct loop loop = { .self = self };
    struct channel_header header;
    remote_init(&loop.remote, self);
    arena_init(&loop.texts, SIZE_MAX / 2);
    int r = channel_send(self->socket, MESSAGE_LOADED, bytes_of(NULL, 0), bytes_of(NULL, 0));
    if (r == 0)
        r = channel_receive(self->socket, &header, &loop.received, UINT32_MAX);
    while (r == 0) {
        compute(&loop, &header);
        r = reply_and_wait(&loop, &header);
    }
    if (loop.session) {
        sql_session_end(loop.session);
        free_session(&loop);
    }
    remote_done(&loop.remote);
    arena_done(&loop.texts);
    out_done(&loop.received);
    out_done(&loop.sent);
}
