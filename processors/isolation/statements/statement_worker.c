/* The broker's side of a worker that executes statements. See statement_worker.h. */
#include "processors/isolation/statements/statement_worker.h"

#include "processors/isolation/statements/host.h"
#include "processors/isolation/statements/messages.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum {
    START_MS = 30000,
    HEAD_MAX = 16 << 20, /* of a reply, which has texts of the size of a statement */
    /* A worker may take so many times the memory of the query's operators, whose count leaves out
     * the allocator's overhead and arrays while they grow, and more for the plan and single
     * rows. */
    MEMORY_FACTOR = 4,
    MEMORY_EXTRA = 256 << 20,
};

struct statement_worker {
    struct child child;
    struct host host;
    struct out head;
    bool has_more; /* the last reply had `more` */
    bool begun;    /* the worker has received the present statement */
    atomic_bool killed;
};

int statement_worker_create(const char *program, const struct sql_catalog *catalog,
    const struct sql_source *source, struct statement_worker **ret)
{
    struct statement_worker *worker = mem_zalloc(1, sizeof(*worker));
    worker->host = (struct host){ .child = &worker->child, .catalog = catalog, .source = source };
    int r = child_init(&worker->child, program);
    if (r)
        statement_worker_destroy(worker);
    else
        *ret = worker;
    return r;
}

void statement_worker_destroy(struct statement_worker *worker)
{
    child_done(&worker->child);
    out_done(&worker->head);
    mem_free(worker);
}

struct buffer_pool *statement_worker_buffers(struct statement_worker *worker)
{
    return &worker->child.shared.buffers;
}

void statement_worker_kill(struct statement_worker *worker)
{
    atomic_store(&worker->killed, true);
    child_kill(&worker->child, "was cancelled");
}

void statement_worker_stop(struct statement_worker *worker)
{
    char how[CHILD_TEXT_SIZE];
    if (worker->child.socket >= 0)
        (void)child_end(&worker->child, how, sizeof(how));
    host_clear(&worker->host);
}

/* ---- statements ------------------------------------------------------------------------------ */

static size_t memory_limit(const struct sql_request *request)
{
    size_t most = SIZE_MAX / 4 / MEMORY_FACTOR;
    return (request->memory_max < most ? request->memory_max : most) * MEMORY_FACTOR + MEMORY_EXTRA;
}

static struct bytes head_bytes(const struct statement_worker *worker)
{
    return bytes_of(worker->head.data, worker->head.len);
}

static int start(struct statement_worker *worker)
{
    const struct message_load load = {
        .path = "", .file = "statements", .kind = WORKER_STATEMENTS
    };
    struct channel_header header;
    int r = child_start(&worker->child, &load, START_MS, &header, &worker->head);
    return r == 0 && (header.type != MESSAGE_LOADED || header.data_len) ? -EBADMSG : r;
}

static int receive_reply(
    struct statement_worker *worker, const struct channel_header *header, struct sql_reply *reply)
{
    size_t len = header->data_len;
    if (len > SQL_REPLY_BYTES_MAX || reply_read(head_bytes(worker), reply))
        return -EBADMSG;
    int r = out_reserve(&reply->rows, len);
    return r ? r : channel_receive_data(worker->child.socket, out_add(&reply->rows, len), len);
}

/* Send a request, and answer the worker until it replies. */
static int converse(
    struct statement_worker *worker, const struct sql_request *request, struct sql_reply *reply)
{
    int r = worker->child.socket < 0 ? start(worker) : 0;
    int socket = worker->child.socket;
    if (r || atomic_load(&worker->killed)) /* child_kill misses a worker that is just starting */
        return r ? r : -ECANCELED;
    worker->head.len = 0;
    request_write(request, memory_limit(request), &worker->head);
    r = channel_send(socket, worker->has_more ? STATEMENT_MESSAGE_NEXT : STATEMENT_MESSAGE_BEGIN,
        head_bytes(worker), bytes_of(NULL, 0));
    while (r == 0) {
        struct channel_header header;
        r = channel_receive(socket, &header, &worker->head, HEAD_MAX);
        if (r)
            break;
        worker->begun = true;
        if (header.type == STATEMENT_MESSAGE_REPLY)
            return receive_reply(worker, &header, reply);
        if (header.type == STATEMENT_MESSAGE_ASK && !header.data_len)
            r = host_answer(&worker->host, head_bytes(worker));
        else if (header.type != STATEMENT_MESSAGE_BEGUN || header.data_len)
            r = -EBADMSG;
    }
    return r;
}

/* End the worker after an error of `converse`, and put the reason into the reply. */
static void lose(struct statement_worker *worker, int status, size_t limit, struct sql_reply *reply)
{
    char how[CHILD_TEXT_SIZE];
    if (worker->child.socket < 0) {
        sql_reply_fail(reply, -EIO, "can't start a worker process: %s", c_strerror(-status));
        return;
    }
    if (child_end(&worker->child, how, sizeof(how)) == CHILD_NO_MEMORY)
        sql_reply_fail(reply, -ENOMEM,
            "the statement needs more memory than its limit of %zu MiB; this option raises it: "
            "--memory",
            limit >> 20);
    else if (atomic_load(&worker->killed))
        sql_reply_fail(reply, -ECANCELED, "the statement was cancelled");
    else if (status == -ECONNRESET)
        sql_reply_fail(reply, -EIO, "the worker process of the statement %s", how);
    else
        sql_reply_fail(
            reply, -EIO, "can't get the result from the worker process: %s", c_strerror(-status));
}

void statement_worker_run(
    struct statement_worker *worker, const struct sql_request *request, struct sql_reply *reply)
{
    bool was_idle = worker->child.socket >= 0 && !worker->has_more;
    worker->begun = false;
    sql_reply_clear(reply);
    int r = converse(worker, request, reply);
    if (r == -ECONNRESET && was_idle && !worker->begun && !atomic_load(&worker->killed)) {
        statement_worker_stop(worker); /* it has died before this statement, which gets a new one */
        r = converse(worker, request, reply);
    }
    if (r)
        lose(worker, r, memory_limit(request), reply);
    worker->has_more = reply->more;
    if (!reply->more)
        host_clear(&worker->host);
}
