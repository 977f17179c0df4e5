/*
 * session.h - plans and runs a statement for a broker, and describes the result as a reply.
 *
 * This is all the work on a statement whose cost its size does not bound, so the broker leaves it
 * to a worker. A session changes nothing but a schema registry: the broker makes the changes that
 * the reply asks for. The functions block, and use the catalog and the source.
 */
#ifndef PROCESSORS_SQL_SESSION_SESSION_H
#define PROCESSORS_SQL_SESSION_SESSION_H

#include "processors/sql/session/execution.h"

enum {
    SQL_PAGE_BYTES = 1 << 20,       /* no further row is added to a page of this size */
    SQL_REPLY_BYTES_MAX = 96 << 20, /* so a single row can be almost this large */
};

struct sql_request {
    size_t rows_max; /* of the next page */
    bool as_text;    /* see sql_page_row */

    /* ---- only for the first reply ---- */
    struct bytes text;
    const char *files;  /* the directory of relative paths; NULL: it may read no files */
    const char *follow; /* the name for the temporary query of SELECT ... EMIT CHANGES */
    size_t memory_max;  /* see struct sql_run */
    int64_t now_ms;
};

enum sql_reply_kind {
    REPLY_FAILED,      /* status, error, message */
    REPLY_ANSWER,      /* message; and rows, as an array, if there are columns */
    REPLY_PAGE,        /* columns, rows */
    REPLY_DECLARATION, /* store `declaration`; inferred */
    REPLY_QUERY,       /* start the continuous `query`; `declaration` describes its output */
    REPLY_RECORDS,     /* append `rows` to `topic`: see sql_reply_next_record */
    REPLY_NAME_TAKEN,  /* the name of a CREATE exists, and may not be replaced */
};

struct sql_reply {
    enum sql_reply_kind kind;
    bool more; /* a page or records: sql_session_next gives further ones */
    /* Why it has failed: as in struct sql_execution, -ECANCELED, or -EOVERFLOW of sql_source.list.
     * With -EINVAL, `error` has the reason and its place; otherwise `message` has the reason. */
    int status;
    struct sql_error error;
    bool inferred;
    int64_t limit;      /* the LIMIT of SELECT ... EMIT CHANGES, which `query` lacks; -1: none */
    int32_t partitions; /* that the output of `query` needs, if it is created; 0: any number */
    uint64_t row_count;
    uint64_t records, skipped; /* as in struct sql_run; `message` says why the first was skipped */
    struct out columns, rows, message, declaration, query, topic;
    struct out warning; /* as in struct sql_execution */
};
/* Empty a reply, but keep its memory. */
void sql_reply_clear(struct sql_reply *reply);
void sql_reply_done(struct sql_reply *reply);
/* Replace a reply by a failure without a place in the statement. */
void sql_reply_fail(struct sql_reply *reply, int status, const char *format, ...) PRINTF_LIKE(3, 4);
/* Replace a reply by an error at a place in the statement. */
void sql_reply_refuse(struct sql_reply *reply, const struct sql_error *error);

struct sql_inserted;
/* Read the next record of REPLY_RECORDS, and advance `rows`. Returns false at their end. */
bool sql_reply_next_record(struct bytes *rows, struct sql_inserted *ret);

struct sql_session {
    struct sql_reply reply;
    struct sql_run run; /* other threads may set run.cancelled */

    /* ---- private ---- */
    const struct sql_catalog *catalog;
    struct sql_source source;
    char *files;
    size_t rows_max;
    bool as_text;
    struct sql_execution *execution;
    struct sql_execution *select; /* the query of an INSERT whose rows are written once */
    struct sql_inserter *inserter;
};

/* Execute a statement until it has its first reply. The session must be zeroed. */
void sql_session_begin(struct sql_session *session, const struct sql_request *request,
    const struct sql_catalog *catalog, const struct sql_source *source);
/* Compute the next reply, after one with `more`. */
void sql_session_next(struct sql_session *session, const struct sql_request *request);
/* Free everything but the reply. May use the source. */
void sql_session_end(struct sql_session *session);

/* ---- for the files of this folder ------------------------------------------------------------ */

/* Fetch what the execution waits for. Returns false, with a reply, if the execution has failed. */
bool sql_session_fetch(struct sql_session *session);
/* Reply with REPLY_NAME_TAKEN and return false if a CREATE can't have its name. */
bool sql_session_check_name(struct sql_session *session);
/* Compute rows with session->run, and put its counters or its error into the reply. */
void sql_session_run(struct sql_session *session);

/* session_query.c: check CREATE ... AS, INSERT INTO ... SELECT, and SELECT ... EMIT CHANGES. */
void sql_session_query(struct sql_session *session);
void sql_session_follow(struct sql_session *session, const char *name);

/* session_insert.c */
void sql_session_insert_values(struct sql_session *session);
/* Begin INSERT INTO ... SELECT. Returns false, without a reply, if it is a continuous query. */
bool sql_session_insert_select(struct sql_session *session, struct bytes text);
void sql_session_insert_next(struct sql_session *session);

#endif
