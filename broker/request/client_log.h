/*
 * client_log.h - log lines about single clients, limited to a few per second.
 *
 * Each kind of line has a limit of its own, so that many lines of one kind do not hide the others.
 * Lines above the limit are only counted.
 *
 * Lines that begin with "audit:" name the client that changed something or was refused. Texts from
 * clients are in quotation marks there.
 */
#ifndef BROKER_REQUEST_CLIENT_LOG_H
#define BROKER_REQUEST_CLIENT_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

struct broker;
struct request;

enum client_log_kind {
    CLIENT_LOG_WARNING,
    CLIENT_LOG_LOGIN,
    CLIENT_LOG_REFUSED, /* operations that access rules refuse */
    CLIENT_LOG_ALLOWED, /* operations that access rules allow; only with log.level=debug */
    CLIENT_LOG_CHANGE,  /* administrative changes */
    CLIENT_LOG_KINDS,
};

enum {
    CLIENT_LOG_EVENTS = 256,          /* events that audit_has_room_for remembers */
    CLIENT_LOG_REPEAT_MS = 60 * 1000, /* equal refusals are logged once in this time */
};

/* The state of the rate limits, in struct broker. */
struct client_log {
    struct client_log_limit {
        int64_t second; /* the second in which `count` lines were logged */
        uint32_t count, suppressed;
    } limits[CLIENT_LOG_KINDS];
    struct client_log_event {
        uint64_t hash;
        int64_t until_ns; /* equal events before this time are not logged */
    } events[CLIENT_LOG_EVENTS];
};

/* Log a warning. */
void broker_log_client(struct broker *broker, const char *format, ...) PRINTF_LIKE(2, 3);
/* Log a successful login. */
void broker_log_login(struct broker *broker, const char *format, ...) PRINTF_LIKE(2, 3);

/* Return whether one more line of this kind may be logged in this second, and count it. */
bool audit_has_room(struct broker *broker, enum client_log_kind kind);
/* Like audit_has_room, for an event that may repeat. Also returns false if an event with the same
 * hash was logged less than `repeat_ms` ago. */
bool audit_has_room_for(
    struct broker *broker, enum client_log_kind kind, uint64_t hash, int64_t repeat_ms);
/* Begin a line with the client of a request: `audit: "User:ada" at 127.0.0.1:50123 `. */
void audit_begin(struct out *line, const struct request *request);
/* Append text that came from a client, in quotation marks. Quotation marks inside the text are
 * escaped, so that a client cannot forge the rest of the line. Long text is truncated. */
void audit_quote(struct out *line, struct bytes text);
/* Log the line, and free its memory. */
void audit_end(struct broker *broker, enum client_log_kind kind, struct out *line);

/* Log what an administrative request has changed. request.c calls this for every request that has a
 * response. `answered` is false if the connection closes before the response is complete. In that
 * case it is unknown whether all changes were made. The function is in
 * authorization/audit_changes.c. */
void audit_changes(const struct request *request, bool answered);

/* Log how many lines were suppressed since the last call, if any. */
void client_log_flush(struct broker *broker);

#endif
