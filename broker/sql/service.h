/*
 * service.h - executes SQL statements for the control API.
 *
 * A SELECT gets a cursor (cursor.c), which computes its rows page by page on a thread of its own.
 * All other statements (statements.c) end at once. A continuous query is a processor; the catalog
 * has its text, and the declaration of what it writes.
 */
#ifndef BROKER_SQL_SERVICE_H
#define BROKER_SQL_SERVICE_H

#include <stdatomic.h>

#include "broker/sql/catalog.h"
#include "broker/sql/log_source.h"
#include "processors/engine/workers.h"
#include "processors/sql/live/script.h"

enum {
    SQL_CURSORS_MAX = 32,
    SQL_PAGE_ROWS = 1000,
    SQL_PAGE_BYTES = 1 << 20,
    SQL_TIMEOUT_MS = 600000, /* for all pages of a query together, without the time between them */
    SQL_LEASE_MS = 60000,    /* a cursor is closed if no request for its next page comes */
    SQL_WAIT_MS = 5000,      /* how long a page of SELECT ... EMIT CHANGES waits for a row */
};

struct follow;

struct sql_service {
    struct broker *broker;
    struct workers *workers;
    struct log_source source;
    struct list cursors;
    struct list renaming; /* statements that wait until a query has caught up: rename.c */
    size_t cursor_count;
    uint64_t last_id;
    size_t turn; /* chooses the partitions of records without a key */
    bool stopping;
    atomic_bool ended; /* the same, for other threads */
    bool manual;       /* clock=manual: time stands still, so a page does not wait for rows */
};

/* A request. It must stay valid until `done` is called. */
struct sql_call {
    /* Set by the caller. `text` must stay valid, too. */
    struct bytes text;  /* only its first statement is executed */
    bool as_text;       /* all values of rows as JSON strings: for readers without 64-bit numbers */
    size_t rows_max;    /* of a page; 0: SQL_PAGE_ROWS */
    size_t memory_max;  /* 0: SQL_MEMORY_DEFAULT */
    int64_t timeout_ms; /* 0: SQL_TIMEOUT_MS */
    /* Let the query read files with csv('path') and json_lines('path'), relative to this directory.
     * Set it only for a caller that may read all files that the broker can. NULL: refuse them. */
    const char *files;
    /* Called once, on the loop's thread, during the call that started it or later. `status` is one
     * of HTTP, and `body` the JSON of the control API. The function takes over its memory. */
    void (*done)(struct sql_call *call, int status, struct out *body);
    bool gone; /* the client has disconnected: see sql_service_gone */
    /* ---- private ---- */
    size_t end; /* where the next statement begins */
};

/* `wake` causes a turn of the event loop; it is called on other threads. */
void sql_service_open(struct sql_service *service, struct broker *broker, struct workers *workers,
    void (*wake)(void *context), void *context);
/* In each turn of the event loop. */
void sql_service_turn(struct sql_service *service);
/* End all queries. Jobs may still run afterwards, for a short time. */
void sql_service_stop(struct sql_service *service);
/* After the scope of the server has failed: let the threads of queries end. */
void sql_service_abandon(struct sql_service *service);
/* After all jobs have ended. Accepts a zeroed struct. */
void sql_service_done(struct sql_service *service);

void sql_service_execute(struct sql_service *service, struct sql_call *call);
/* Get the next page of a cursor. */
void sql_service_next(struct sql_service *service, uint64_t id, struct sql_call *call);
/* The client of a call has disconnected, so its query ends. `done` will still be called. */
void sql_service_gone(struct sql_service *service, struct sql_call *call);
/* Close a cursor. Returns false if there is none. */
bool sql_service_cancel(struct sql_service *service, uint64_t id);

/* ---- for the files of this folder ------------------------------------------------------------ */

/* Respond with {"error": text}, and the place in the text of the call. */
void sql_call_refuse(struct sql_call *call, int status, const struct sql_error *error);
void sql_call_fail(struct sql_call *call, int status, const char *format, ...) PRINTF_LIKE(3, 4);
/* Respond with {"message": text}. */
void sql_call_say(struct sql_call *call, const char *format, ...) PRINTF_LIKE(2, 3);
/* Append the declarations of all relations that a query names. Returns false after an error. */
bool sql_service_declare(struct sql_service *service, const struct sql_query *query,
    struct out *script, struct sql_error *error);
/* The same for a continuous query. INSERT INTO also names what it writes. */
bool sql_service_declare_all(struct sql_service *service, const struct sql_statement *statement,
    struct out *script, struct sql_error *error);
/* Open a cursor for a SELECT. `declarations`: see sql_service_declare; taken over. */
void sql_cursor_open(struct sql_service *service, struct sql_call *call, struct bytes select,
    struct out *declarations);
/* Open a cursor for the results of a temporary query, whose topic is declared as a stream. Takes
 * over both. */
void sql_cursor_follow(struct sql_service *service, struct sql_call *call, struct follow *follow,
    struct out *declarations);
/* Continue the cursors that wait for new rows. */
void sql_cursors_turn(struct sql_service *service);
void sql_cursors_stop(struct sql_service *service);
/* statements.c */
void sql_execute_statement(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement);
/* Start the queries again whose processors are missing, after a crash. */
void sql_queries_start(struct sql_service *service);
/* create_query.c */
void sql_create_query(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement);
/* rename.c */
void sql_rename_statement(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement);
/* End the statement of a call that waits; NULL: all of them. */
void sql_renames_stop(struct sql_service *service, const struct sql_call *call);
/* Find a query that reads the stream or table, and copy its name. Returns false if there is none.
 * */
bool sql_find_reader(struct sql_service *service, const char *name, char *ret, size_t size);
/* insert.c */
void sql_insert_statement(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement);
/* describe.c */
void sql_describe_statement(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement);
void sql_explain_statement(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement);

#endif
