/*
 * messages.h - the messages between the broker and a worker that executes SQL statements.
 *
 *     broker                                  worker
 *     LOAD (protocol.h)                  ─▶
 *                                        ◀─   LOADED
 *     BEGIN, or NEXT for more rows       ─▶
 *                                        ◀─   BEGUN, only for BEGIN
 *                                        ◀─   ASK: for an entry of the catalog, record batches, ...
 *     ANSWER                             ─▶
 *                                        ◀─   REPLY
 *
 * Each ASK is a call of struct sql_catalog or struct sql_source. The worker sends nothing while it
 * waits for an ANSWER, which begins with a status (i32). The _read functions return 0 or -EBADMSG.
 * To change a message, raise PROTOCOL_VERSION.
 */
#ifndef PROCESSORS_ISOLATION_STATEMENTS_MESSAGES_H
#define PROCESSORS_ISOLATION_STATEMENTS_MESSAGES_H

#include "processors/sql/session/session.h"
#include "protocol/base/cursor_sized.h"

enum statement_message {
    STATEMENT_MESSAGE_BEGIN = 128,
    STATEMENT_MESSAGE_NEXT,
    STATEMENT_MESSAGE_ANSWER,

    STATEMENT_MESSAGE_BEGUN = 192,
    STATEMENT_MESSAGE_ASK,
    STATEMENT_MESSAGE_REPLY, /* its data are the rows */
};

/* `memory_limit` is for all that the worker allocates. */
void request_write(const struct sql_request *request, size_t memory_limit, struct out *out);
/* The texts are in the arena, and ret->text points into `bytes`. */
int request_read(struct bytes bytes, struct arena *arena, struct sql_request *ret,
    size_t *ret_memory_limit) MUST_CHECK;

/* Encode and decode a reply, without its rows. */
void reply_write(const struct sql_reply *reply, struct out *out);
int reply_read(struct bytes bytes, struct sql_reply *ret) MUST_CHECK;

enum ask_kind {     /* what follows the status in its ANSWER */
    ASK_ENTRY,      /* entry_write */
    ASK_HAS_TOPIC,  /* nothing */
    ASK_NAMES,      /* data: the names, each with a NUL */
    ASK_OPEN,       /* the start and end of each partition */
    ASK_FIND_TIME,  /* the offset */
    ASK_LIST,       /* data: the rows */
    ASK_BEGIN_READ, /* has no ANSWER */
    /* End offset, place in the shared memory, size, and the offsets of aborted batches. If the
     * place is -1, the batches are the data of the message. Otherwise ASK_RELEASE must follow. */
    ASK_READ,
    ASK_RELEASE, /* has no ANSWER */
};

struct ask {
    enum ask_kind kind;
    uint64_t id; /* of a read */
    struct bytes name;
    int32_t partition;
    int64_t from, end; /* `from` is an offset or a time */
};
void ask_write(const struct ask *ask, struct out *out);
int ask_read(struct bytes bytes, struct ask *ret) MUST_CHECK;

void entry_write(const struct sql_entry *entry, struct out *out);
void entry_read(struct cursor *from, struct sql_entry *ret);

#endif
