/*
 * session_list.h - the sessions of one key, as the store for session windows keeps them in a row.
 *
 * The list starts with the open sessions, ordered by the time of their last record, which is
 * unique. After them come the outdated early results: those whose session has changed since. The
 * changelog holds the same bytes, so all integers are little-endian.
 */
#ifndef PROCESSORS_STATE_WINDOWS_SESSION_LIST_H
#define PROCESSORS_STATE_WINDOWS_SESSION_LIST_H

#include <stdbool.h>
#include <stdint.h>

#include "processors/state/windows/window_store.h"
#include "protocol/base/bytes.h"

enum session_state {
    SESSION_UNREPORTED, /* an open session, changed since its last early result, if there was one */
    SESSION_REPORTED,   /* an open session, the same as in its last early result */
    SESSION_OUTDATED,   /* not a session but an early result whose session has changed */
};

struct window_session {
    int64_t start, last; /* times of its first and its last record */
    int64_t number;      /* the aggregate, unless the store has accumulators */
    uint32_t state;      /* SESSION_* */
    uint32_t acc_len;    /* length of the accumulator */
    uint8_t acc[];       /* padded with zeros to a multiple of 8 bytes */
};

enum { SESSION_ALIGNMENT = 8 };

static inline size_t session_size(const struct window_session *session)
{
    return sizeof(*session) + ((size_t)session->acc_len + SESSION_ALIGNMENT - 1) /
                                  SESSION_ALIGNMENT * SESSION_ALIGNMENT;
}

static inline struct bytes session_acc(const struct window_session *session)
{
    return bytes_of(session->acc, session->acc_len);
}

/* Return the first element, or NULL if the list is empty. */
static inline const struct window_session *session_first(struct bytes list)
{
    return list.len ? (const struct window_session *)list.data : NULL;
}

/* Return the element after `session`, or NULL at the end. */
static inline const struct window_session *session_next(
    struct bytes list, const struct window_session *session)
{
    const uint8_t *next = (const uint8_t *)session + session_size(session);
    return next < bytes_end(list) ? (const struct window_session *)next : NULL;
}

/* Return the watermark at which a session closes, given the time of its last record. */
static inline int64_t session_closes(const struct window_spec *spec, int64_t last)
{
    return last + 1 + spec->size_ms + spec->grace_ms;
}

/* Return whether a record joins the session. */
static inline bool session_joins(const struct window_spec *spec, const struct window_add *add,
    const struct window_session *session)
{
    return session->state != SESSION_OUTDATED && add->time >= session->start - spec->size_ms &&
           add->time <= session->last + spec->size_ms &&
           add->partition_time < session_closes(spec, session->last);
}

/* Return whether the bytes, aligned to 8, are a list with at least one open session. */
bool session_list_is_valid(struct bytes list);

/* Write to `ret` a copy of `list` with a record, or a migrated session, added. `acc` is scratch
 * memory. The return values are those of `add` in window_store.h. *ret is empty if an outdated
 * result is added to a list with no open session. */
int session_list_add(const struct window_store *store, struct bytes list,
    const struct window_add *add, struct out *acc, struct out *ret) MUST_CHECK;

/* Return whether some element is not SESSION_REPORTED. */
bool session_list_has_changes(struct bytes list);
/* Return an outdated result that lies within the open session but has other bounds, or NULL. (One
 * with the same bounds is replaced by the session's next result.) */
const struct window_session *session_find_gone(
    struct bytes list, const struct window_session *open);
/* Return the element that has the start and end of `id`. */
const struct window_session *session_find(struct bytes list, const struct window_id *id);
/* Write the list to `ret` without the element `id`, which is a session or an outdated result. If
 * `keep` is set, a session stays, as SESSION_REPORTED. *ret is empty if no open session is left. */
void session_list_settle(struct bytes list, const struct window_id *id, bool keep, struct out *ret);

#endif
