/* The sessions of one key. See session_list.h. */
#include "processors/state/windows/session_list.h"

#include "processors/state/windows/window_value.h"

bool session_list_is_valid(struct bytes list)
{
    int64_t last = -1;
    size_t open = 0;
    bool outdated = false;
    for (size_t at = 0; at < list.len;) {
        const struct window_session *session = (const struct window_session *)(list.data + at);
        if (list.len - at < sizeof(*session) || list.len - at < session_size(session))
            return false;
        if (session->start < 0 || session->start > session->last || session->last > TASK_TIME_MAX ||
            session->state > SESSION_OUTDATED)
            return false;
        outdated |= session->state == SESSION_OUTDATED;
        if (!outdated && session->last <= last)
            return false;
        if (outdated && session->state != SESSION_OUTDATED)
            return false;
        last = session->last;
        open += !outdated;
        at += session_size(session);
    }
    return open > 0;
}

static void append(struct out *list, const struct window_session *session, struct bytes acc)
{
    struct window_session head = *session;
    head.acc_len = (uint32_t)acc.len;
    size_t size = session_size(&head);
    uint8_t *to = out_add(list, size);
    memcpy(to, &head, sizeof(head));
    if (acc.len)
        memcpy(to + sizeof(head), acc.data, acc.len);
    memset(to + sizeof(head) + acc.len, 0, size - sizeof(head) - acc.len);
}

/* ---- adding a record ------------------------------------------------------------------------- */

/* Merge a value into a session: into session->number, or into the accumulator `to`. */
static int combine(const mr_store_decl *decl, struct window_session *session, struct out *to,
    bool first, int64_t number, struct bytes acc)
{
    return decl->kind == MR_STORE_WINDOW
               ? window_acc_merge(decl, to, first, acc)
               : window_number_add(decl->kind, &session->number, number, first);
}

static bool has_same_limits(const struct window_session *one, const struct window_session *other)
{
    return one->start == other->start && one->last == other->last;
}

/* Return whether `session` came from the same old key as the session that `migrate` adds. */
static bool is_neighbour(
    const struct window_session *added, struct bytes old, const struct window_session *session)
{
    const struct window_session *next = session_first(old);
    while (next && !has_same_limits(next, added) && !has_same_limits(next, session))
        next = session_next(old, next);
    return next && !has_same_limits(next, added);
}

/* Return whether a record or a migrated session joins `session`. Two sessions of one old key stay
 * separate even if they are within the gap. Such a pair arises when the first session had already
 * ended for the partition that the second one's records came from. */
static bool joins(const struct window_store *store, const struct window_add *add,
    const struct window_session *session)
{
    const struct window_old *old = add->old;
    if (!old)
        return session_joins(&store->spec, add, session);
    const struct window_session added = { .start = add->time, .last = old->last };
    if (old->state == SESSION_OUTDATED || session->state == SESSION_OUTDATED)
        return old->state == session->state && has_same_limits(&added, session);
    int64_t before = added.start - session->last, after = session->start - added.last;
    int64_t distance = before > after ? before : after;
    return distance <= store->spec.size_ms &&
           (distance > old->gap || !is_neighbour(&added, old->list, session));
}

/* Compute the session that consists of the record and the sessions that it joins. */
static int join(const struct window_store *store, struct bytes list, const struct window_add *add,
    struct window_session *joined, struct out *acc)
{
    const struct window_old *old = add->old;
    bool first = true;
    *joined = (struct window_session){ .start = add->time, .last = old ? old->last : add->time };
    for (const struct window_session *next = session_first(list); next;
         next = session_next(list, next)) {
        if (!joins(store, add, next))
            continue;
        int r = combine(store->decl, joined, acc, first, next->number, session_acc(next));
        if (r)
            return r;
        joined->start = next->start < joined->start ? next->start : joined->start;
        joined->last = next->last > joined->last ? next->last : joined->last;
        first = false;
    }
    if (first && !old &&
        (add->partition_time >= session_closes(&store->spec, add->time) ||
            add->time < store->closed_end))
        return WINDOWS_LATE;
    if (old && (first || old->state == SESSION_OUTDATED))
        joined->state = old->state;
    return combine(store->decl, joined, acc, first, add->number, add->acc);
}

int session_list_add(const struct window_store *store, struct bytes list,
    const struct window_add *add, struct out *acc, struct out *ret)
{
    struct window_session joined;
    bool written = false;
    acc->len = ret->len = 0;
    int r = join(store, list, add, &joined, acc);
    if (r || (joined.state == SESSION_OUTDATED && !list.len))
        return r;
    for (const struct window_session *next = session_first(list); next;
         next = session_next(list, next)) {
        if (joins(store, add, next))
            continue;
        if (!written && joined.state != SESSION_OUTDATED &&
            (next->state == SESSION_OUTDATED || next->last > joined.last)) {
            append(ret, &joined, bytes_of(acc->data, acc->len));
            written = true;
        }
        append(ret, next, session_acc(next));
    }
    if (!written)
        append(ret, &joined, bytes_of(acc->data, acc->len));
    for (const struct window_session *next = session_first(list); next;
         next = session_next(list, next)) {
        struct window_session outdated = *next;
        outdated.state = SESSION_OUTDATED;
        if (next->state == SESSION_REPORTED && joins(store, add, next))
            append(ret, &outdated, session_acc(next));
    }
    if (add->old && add->old->state == SESSION_REPORTED && joined.state != SESSION_REPORTED)
        append(ret,
            &(struct window_session){ add->time, add->old->last, add->number, SESSION_OUTDATED, 0 },
            add->acc);
    return 0;
}

/* ---- early results and closing --------------------------------------------------------------- */

bool session_list_has_changes(struct bytes list)
{
    const struct window_session *session = session_first(list);
    while (session && session->state == SESSION_REPORTED)
        session = session_next(list, session);
    return session != NULL;
}

const struct window_session *session_find_gone(struct bytes list, const struct window_session *open)
{
    for (const struct window_session *old = session_first(list); old;
         old = session_next(list, old)) {
        if (old->state == SESSION_OUTDATED && old->start >= open->start &&
            old->last <= open->last && (old->start != open->start || old->last != open->last))
            return old;
    }
    return NULL;
}

static bool has_limits(const struct window_session *session, const struct window_id *id)
{
    return session->start == id->start && session->last == id->end - 1;
}

const struct window_session *session_find(struct bytes list, const struct window_id *id)
{
    const struct window_session *session = session_first(list);
    while (session && !has_limits(session, id))
        session = session_next(list, session);
    return session;
}

void session_list_settle(struct bytes list, const struct window_id *id, bool keep, struct out *ret)
{
    bool open = false;
    ret->len = 0;
    for (const struct window_session *next = session_first(list); next;
         next = session_next(list, next)) {
        struct window_session kept = *next;
        if (has_limits(next, id)) {
            if (!keep || next->state == SESSION_OUTDATED)
                continue;
            kept.state = SESSION_REPORTED;
        }
        open |= kept.state != SESSION_OUTDATED;
        append(ret, &kept, session_acc(next));
    }
    if (!open)
        ret->len = 0;
}
