/*
 * control.h - the control API: HTTP/1.1 with JSON on the Unix socket DIR/control.sock (mode 0600).
 *
 *     GET    /v1/status            version, listeners, counters, storage and memory
 *     GET    /v1/metrics           {"time_ms", "metrics": see metrics_json.h}
 *     GET    /v1/processors        {"processors": [...]}; "config" has no passwords
 *     POST   /v1/processors        {"file", "name"?, "config"?: {key: text}, "replace"?: bool,
 *                                  "trusted"?: bool, "until_end"?: bool, "no_state"?: bool}
 *                                  → 201 {"name"} when it runs
 *     POST   /v1/processors/NAME/skip → 200 {"name", "skipped": number of records}
 *     POST   /v1/processors/NAME/rewind  {"to": "earliest" | "latest" | "offset" | "tail" | "time",
 *                                  "number"?: int, "config"?: {key: text}} → 200 {"name"}
 *     POST   /v1/processors/NAME/query  {"store", "key"?, "prefix"?, "from"?, "to"?, "time"?,
 *                                  "limit"?, "next"?} → 200 {"rows": see state_json.h, "next"}. The
 *                                  rows come in no particular order. If "next" is not null, send it
 *                                  with the same request to get more.
 *     GET    /v1/processors/NAME/tasks → 200 {"loaded": bool, "tasks": [a saved task in base64
 *                                  (processors/loop/saved_task.h), or null], "processors": their
 * names,
 *                                  if NAME is a module with several}
 *     POST   /v1/processors/NAME/tasks  {"tasks"}: replace the tasks of a processor that is not
 *                                  loaded → 200 {"tasks": their number} when they are durable
 *     DELETE /v1/processors/NAME   → 200 {"name"}; ?forget=true also deletes its state;
 *                                  ?forget=state does so, but keeps dead letters
 *     POST   /v1/sql               {"sql", "text"?: bool, "rows"?: int, "memory"?: bytes,
 *                                  "timeout_ms"?: int, "files"?: directory}: execute the first
 *                                  statement of "sql". With "files", it can read files with
 *                                  csv('path') and json_lines('path').
 *                                  → 200 {"columns": [{"name", "type"}], "rows": [[value]],
 *                                  "records": read so far, "skipped": records that did not fit,
 *                                  "reason": of the first of them, "next": ID or null, "end": where
 *                                  the next statement begins, in bytes}, or {"message", "end"},
 *                                  or both. "continuous": the rows of SELECT ... EMIT CHANGES
 *                                  have no end; a page without rows comes after 5 s. With "text",
 *                                  all values are strings or null. Errors also have the place in
 *                                  the text, "at" and "to".
 *     POST   /v1/sql/ID            {"text"?, "rows"?}: the next rows, in the same form
 *     DELETE /v1/sql/ID            → 200: end the query
 *     POST   /v1/topics            {"name", "partitions"?: int, "config"?: {key: text}}
 *                                  → 201 {"name"}
 *     DELETE /v1/topics/NAME       → 200 {"name"}
 *     GET    /v1/users             {"users": [{"name", "credentials": [{"mechanism",
 *                                  "iterations"}]}]}
 *     POST   /v1/users             {"name", "mechanism": "SCRAM-SHA-512", "iterations", "salt",
 *                                  "salted_password"}, the last two in base64: set the password of
 *                                  a user → 201 {"name"}
 *     DELETE /v1/users/NAME        → 200 {"name"}
 *     GET    /v1/acls              {"rules": [{"type": "topic", "name", "pattern": "literal" |
 *                                    "prefixed", "principal": "User:NAME", "host",
 *                                    "operation": "READ", "permission": "ALLOW" | "DENY"}, ...]}
 *     POST   /v1/acls              the same: add these rules → 200 {"rules"}
 *     DELETE /v1/acls              the same, but a rule may lack members: remove all rules with
 *                                    these members → 200 {"rules": those that were removed}
 *     POST   /v1/backup            {"dir"}: copy the data to a directory that does not exist → 201
 *                                  {"dir"}
 *     POST   /v1/time              {"pass_ms"}: with clock=manual, let time pass → 200 {}
 *     POST   /v1/faults            with log.dirs=:memory:, one of → 200 {}
 *                                  {"disk": "full" | "broken" | "free"}
 *                                  {"end": "kill" | "power"}
 *                                  {"api", "lose": "request" | "response", "times"?: int}
 *
 * The response to a request that fails is {"error": text} with a status of 4xx or 5xx. See also
 * http_server.h.
 */
#ifndef BROKER_CONTROL_CONTROL_H
#define BROKER_CONTROL_CONTROL_H

#include <jansson.h>

#include "broker/metrics/metrics.h"
#include "broker/network/http_server.h"
#include "broker/network/listener.h"
#include "broker/request/broker.h"

enum {
    CONTROL_CLIENTS_MAX = 32,
    CONTROL_HEAD_MAX = 16 * 1024,
    CONTROL_BODY_MAX = 256 * 1024,
    CONTROL_TIMEOUT_MS = 10000, /* for sending the request, and again for reading the response */
};

struct sql_service;

/* Waits until nothing is left to do at the present time. */
struct quiet_waiter {
    struct list link;
    void (*quiet)(struct quiet_waiter *waiter);
};

/* What the control API needs of the server that runs it. */
struct control_options {
    struct broker *broker;
    const struct broker_config *config; /* as it was at the start */
    struct metrics_source source;
    struct sql_service *sql;
    uv_loop_t *loop;
    void *context; /* for the functions below */
    /* Let time pass, and then call the waiter. NULL without clock=manual. */
    void (*pass)(void *context, int64_t ms, struct quiet_waiter *waiter);
    /* End the server as by kill -9 or, with `power`, by a power cut. */
    void (*end)(void *context, bool power);
};

struct control {
    struct control_options options;
    struct http_server http;
    struct broker *broker;
    char *path;
};

/* Start to listen on the control socket. Deletes an old socket file in the data directory, so this
 * process must already have locked the directory. If listening fails, logs a warning, and the
 * broker runs without the control API. */
void control_open(struct control *control, const struct control_options *options);
/* Delete the socket file and close the connections of all clients. The event loop frees the memory
 * of these connections later. */
void control_close(struct control *control);
/* Free the memory of the control API. Call it after the event loop has ended. Does nothing if the
 * struct is zeroed. */
void control_done(struct control *control);

/* ---- control_api.c: handles the requests ---- */

struct control_request {
    const char *method, *path; /* such as "GET" and "/v1/status"; %XX is decoded */
    bool forget;               /* also delete the processor's state */
    bool keep_dead_letters;    /* but not its dead letters */
    const json_t *body;        /* NULL if the request has no body */
    bool unlogged;             /* set by handlers that change nothing, or log it themselves */
    /* Set by the handler, if the work ends early when the client disconnects. `respond` must still
     * be called, in this function or later. */
    void (*gone)(struct control_request *request);
    void *context; /* for the handler */
    /* Send the response with an HTTP status. Takes over the reference to `response`. */
    void (*respond)(struct control_request *request, int status, json_t *response);
    /* The same for a response that is text already. Takes over the memory of `body`. */
    void (*respond_text)(struct control_request *request, int status, struct out *body);
};

/* Process a request. Calls request->respond exactly once, immediately or later. */
void control_handle(struct control *control, struct control_request *request);
/* control_query.c: read the state of the processor `name`. */
void control_query(struct control *control, struct control_request *request, const char *name);
/* control_sql.c: execute a statement; continue or end the query `id`. */
void control_sql(struct control *control, struct control_request *request);
void control_sql_cursor(struct control *control, struct control_request *request, const char *id);
/* control_tasks.c: export or import the saved tasks of the processor `name`. */
void control_export_tasks(
    struct control *control, struct control_request *request, const char *name);
void control_import_tasks(
    struct control *control, struct control_request *request, const char *name);
/* control_topics.c */
void control_create_topic(struct control *control, struct control_request *request);
void control_delete_topic(
    struct control *control, struct control_request *request, const char *name);
/* control_users.c: process a request with a path of users; return false for any other path. */
bool control_users(struct control *control, struct control_request *request);
/* control_acls.c: the same for the path of access rules. */
bool control_acls(struct control *control, struct control_request *request);
/* control_backup.c */
void control_backup(struct control *control, struct control_request *request);
/* control_tests.c */
void control_time(struct control *control, struct control_request *request);
void control_fault(struct control *control, struct control_request *request);
/* Return the JSON object {"error": text}. The text is formatted as by printf. */
json_t *control_error(const char *format, ...) PRINTF_LIKE(1, 2);

#endif
