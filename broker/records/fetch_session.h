/*
 * fetch_session.h - fetch sessions (KIP-227). A session remembers the partitions that a consumer
 * fetches, so that its next request names only changes, and the response leaves out partitions
 * without changes.
 *
 * Sessions are a cache: any of them may be evicted, and its client starts again with a full fetch.
 * The cache holds at most max.incremental.fetch.session.cache.slots sessions and bytes_max bytes.
 * When it is full, a new session replaces, as in Kafka,
 *
 *   1. the session unused for the longest time, if that is more than two minutes;
 *   2. else, of the sessions created more than two minutes ago, the one with the fewest partitions,
 *      if the new session has more partitions;
 *   3. else none: no session is created, and the client keeps sending full fetches.
 *
 * These functions neither read a clock nor do I/O. Call them only on the event loop's thread.
 */
#ifndef BROKER_RECORDS_FETCH_SESSION_H
#define BROKER_RECORDS_FETCH_SESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/list.h"
#include "protocol/base/tree.h"
#include "protocol/kafka/messages.h"

struct random;

enum {
    FETCH_SESSION_NONE = 0, /* session id of a client without a session */
    FETCH_SESSION_EPOCH_INITIAL = 0,
    FETCH_SESSION_EPOCH_FINAL = -1,
    FETCH_SESSION_EVICTION_MS = 120000,
};

/* A partition to fetch, and the client's parameters: fetch offset, maximum bytes, epochs. */
struct fetch_partition {
    struct bytes topic; /* null if the client names topics by id */
    struct uuid topic_id;
    struct fetch_request_partition asked;
};

/* A partition of a session. */
struct fetch_session_partition {
    struct list link; /* in session->parts, in the order in which fetches read */
    struct tree_node node;
    struct fetch_partition want; /* want.topic points into `key`, or is null */
    /* The offsets in the partition's last response row. -1: no row yet, or the row had an error. */
    int64_t high_watermark, log_start_offset;
    size_t key_len;
    uint8_t key[]; /* topic name or topic id */
};

struct fetch_session {
    struct list used_link; /* in sessions->used */
    struct tree_node node;
    int32_t id;
    int32_t epoch; /* the next request must have this epoch */
    bool by_id;    /* the client names topics by id (version 13 and up) */
    int64_t created_ms, used_ms;
    struct list parts;
    struct tree parts_by_key;
    size_t bytes;
};

/* All fetch sessions of a broker. */
struct fetch_sessions {
    struct random *random;
    struct tree by_id;
    struct list used; /* struct fetch_session, least recently used first */
    size_t slots, bytes, bytes_max;
    uint64_t evicted;
};

void fetch_sessions_init(
    struct fetch_sessions *sessions, struct random *random, size_t slots, size_t bytes_max);
/* Frees all sessions. Does nothing if `sessions` is zeroed. */
void fetch_sessions_done(struct fetch_sessions *sessions);

/* Returns the session with this id, or NULL if it does not exist or was evicted. */
struct fetch_session *fetch_session_find(const struct fetch_sessions *sessions, int32_t id);
/* Creates an empty session with epoch 1. If the cache has no room for a session with `part_count`
 * partitions, evicts other sessions. Returns NULL if no session may be evicted (see the rules at
 * the top of this file). */
struct fetch_session *fetch_session_create(
    struct fetch_sessions *sessions, bool by_id, size_t part_count, int64_t now_ms);
void fetch_session_remove(struct fetch_sessions *sessions, struct fetch_session *session);
/* Marks the session as just used, and advances its epoch. */
void fetch_session_touch(
    struct fetch_sessions *sessions, struct fetch_session *session, int64_t now_ms);
/* Returns the epoch after `epoch`. After INT32_MAX comes 1; after a negative epoch, always
 * FETCH_SESSION_EPOCH_FINAL. */
int32_t fetch_session_next_epoch(int32_t epoch);

/* Adds a partition at the end of the session, or updates its parameters if the session has it
 * already. Returns NULL if the cache would exceed bytes_max: then the caller must remove the
 * session. */
struct fetch_session_partition *fetch_session_add(struct fetch_sessions *sessions,
    struct fetch_session *session, const struct fetch_partition *want);
/* Removes a partition if the session has it. Finds it by `topic_id` if session->by_id is set,
 * otherwise by `topic`. */
void fetch_session_forget(struct fetch_sessions *sessions, struct fetch_session *session,
    struct bytes topic, const struct uuid *topic_id, int32_t partition);
/* Returns the partition of the session that `want` names, or NULL if the session does not have it.
 * Initialize *cursor to session->parts.next; each call moves it past the partition that was found.
 * This avoids a search when partitions are looked up in the session's order. */
struct fetch_session_partition *fetch_session_next_partition(
    const struct fetch_session *session, struct list **cursor, const struct fetch_partition *want);
/* Stores the high watermark and the log start offset of a response row in the session's
 * partition. */
void fetch_session_note_sent(
    struct fetch_session_partition *part, const struct fetch_response_partition_data *row);
/* Returns whether the response must include the row, because the row has records, an error or
 * changed offsets. Also stores the row's offsets in `part`. If the row has records, moves `part` to
 * the end of the session, so that the next fetch reads the other partitions first. */
bool fetch_session_include_row(struct fetch_session *session, struct fetch_session_partition *part,
    const struct fetch_response_partition_data *row);

#endif
