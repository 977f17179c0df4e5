/*
 * service.h - executes SQL statements for the control API.
 *
 * The loop only parses a statement. A worker plans and runs it (job.h), and statements.c makes the
 * changes that its reply asks for. A SELECT with several pages gets a cursor (cursor.c). A
 * continuous query is a processor; the catalog stores its text and the declaration of its output.
 */
#ifndef BROKER_SQL_SERVICE_H
#define BROKER_SQL_SERVICE_H

#include "broker/sql/catalog.h"
#include "broker/sql/log_source.h"
#include "processors/engine/workers.h"
#include "processors/sql/session/session.h"

enum {
    SQL_RUNNING_MAX = 8, /* statements in workers, without those of open cursors */
    SQL_CURSORS_MAX = 32,
    SQL_PAGE_ROWS = 1000,
    SQL_FOLLOW_NAME_SIZE = 40,
    SQL_TIMEOUT_MS = 600000, /* total for all pages of a query, excluding pauses between pages */
    SQL_LEASE_MS = 60000,    /* a cursor is closed after this long without a page request */
    SQL_WAIT_MS = 5000,      /* how long a page of SELECT ... EMIT CHANGES waits for a row */
};

struct follow;

struct sql_service {
    struct broker *broker;
    struct workers *workers;
    struct sql_catalog catalog;
    struct log_source source;
    struct list cursors;
    struct list renaming;    /* statements that wait until a query has caught up: rename.c */
    struct list inserts;     /* statements that wait until storage has room: insert.c */
    struct list queue, jobs; /* struct sql_job: those that wait for a worker, and the others */
    struct list idle;        /* struct sql_worker */
    size_t cursor_count, running_count, idle_count;
    uint64_t last_id;
    size_t turn; /* distributes inserted records without a key over the partitions */
    bool stopping;
    bool manual; /* clock=manual: time stands still, so a page does not wait for rows */
};

/* A request. It must stay valid until `done` is called. */
struct sql_call {
    /* Set by the caller. `text` must stay valid, too. */
    struct bytes text;  /* only its first statement is executed */
    bool as_text;       /* write all values as JSON strings, for clients without 64-bit numbers */
    size_t rows_max;    /* rows per page; 0: SQL_PAGE_ROWS */
    size_t memory_max;  /* 0: SQL_MEMORY_DEFAULT */
    int64_t timeout_ms; /* 0: SQL_TIMEOUT_MS */
    /* Let the query read files with csv('path') and json_lines('path'), relative to this directory.
     * Set it only for a caller that may read all files that the broker can. NULL: refuse them. */
    const char *files;
    /* Receives the response. It is called exactly once, on the loop's thread, possibly before the
     * function that started the request returns. `status` is an HTTP status, and `body` is the
     * control API's JSON. The callback takes over the memory of `body`. */
    void (*done)(struct sql_call *call, int status, struct out *body);
    bool gone; /* the client has disconnected: see sql_service_gone */
    /* ---- private ---- */
    size_t end;                      /* offset in `text` at which the next statement begins */
    struct sql_execution *execution; /* only parsed; freed with the response, like `job` */
    struct sql_job *job; /* NULL if the statement needs no worker, or a cursor has taken it */
};

/* Initialize the service. Other threads call `wake` to cause a turn of the event loop. */
void sql_service_open(struct sql_service *service, struct broker *broker, struct workers *workers,
    void (*wake)(void *context), void *context);
/* Do the service's pending work. Call this in each turn of the event loop. */
void sql_service_turn(struct sql_service *service);
/* End all queries. Jobs may still run afterwards, for a short time. */
void sql_service_stop(struct sql_service *service);
/* Wake the query threads so that they can end. Call this after an allocation has failed. */
void sql_service_abandon(struct sql_service *service);
/* Free the service, after all jobs have ended. Accepts a zeroed struct. */
void sql_service_done(struct sql_service *service);

void sql_service_execute(struct sql_service *service, struct sql_call *call);
/* Get the next page of a cursor. */
void sql_service_next(struct sql_service *service, uint64_t id, struct sql_call *call);
/* End the query of a call whose client has disconnected. `done` will still be called. */
void sql_service_gone(struct sql_service *service, struct sql_call *call);
/* Close a cursor. Returns false if there is none. */
bool sql_service_cancel(struct sql_service *service, uint64_t id);

/* ---- for the files of this folder ------------------------------------------------------------ */

/* Respond with a JSON body. Afterwards the call and its execution are not valid. */
void sql_call_respond(struct sql_call *call, int status, struct out *body);
void sql_call_fail(struct sql_call *call, int status, const char *format, ...) PRINTF_LIKE(3, 4);
/* Respond with the error of a reply, followed by `note`. */
void sql_call_fail_as(struct sql_call *call, const struct sql_reply *reply, const char *note);
/* Respond with {"message": text}. */
void sql_call_say(struct sql_call *call, const char *format, ...) PRINTF_LIKE(2, 3);

/* cursor.c */
/* Respond with the first page of call->job, and open a cursor if there are more. */
void sql_cursor_open(struct sql_service *service, struct sql_call *call);
/* Open a cursor that reads the results of a temporary query, and takes over `follow`. */
void sql_cursor_follow(struct sql_service *service, struct sql_call *call, struct follow *follow);
/* Continue the cursors that wait for new rows. */
void sql_cursors_turn(struct sql_service *service);
void sql_cursors_stop(struct sql_service *service);

/* statements.c */
/* Start the queries whose processors are missing or outdated after a crash. */
void sql_queries_start(struct sql_service *service);
/* Check that the name in a CREATE is unused or may be replaced. If not, respond with an error and
 * return false. */
bool sql_check_name(struct sql_service *service, struct sql_call *call);
/* Check that no query reads a stream or table. Responds and returns false if one does. */
bool sql_check_unread(struct sql_service *service, struct sql_call *call, const char *name);

/* create_query.c: start the query of REPLY_QUERY. */
void sql_create_query(struct sql_service *service, struct sql_call *call);
/* insert.c: append the records of REPLY_RECORDS, and of the replies after it. */
void sql_insert_records(struct sql_service *service, struct sql_call *call);
/* Try again the commits for which storage had no room. */
void sql_inserts_turn(struct sql_service *service);
/* rename.c */
void sql_rename_statement(struct sql_service *service, struct sql_call *call);
/* Cancel the rename that `call` waits for. If `call` is NULL, cancel all renames. */
void sql_renames_stop(struct sql_service *service, const struct sql_call *call);

#endif
