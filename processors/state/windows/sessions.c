/*
 * The store for session windows. See sessions.h.
 *
 * A key-value table has one row for each key with open sessions: the list of these sessions (see
 * session_list.h), usually with one element. The table does the undo, the changelog and the
 * accounting of memory.
 *
 * Early results: the state of a session in the list says whether it has changed since its last
 * early result. The queue `unreported` has the rows with such sessions, ordered by the hash of the
 * key. If a session changes after an early result, the content of this result stays in the list. So
 * it can be reported as gone if the session gets other bounds.
 */
#include "processors/state/windows/sessions.h"

#include <errno.h>

#include "processors/state/store_read.h"
#include "processors/state/windows/session_store.h"
#include "processors/state/windows/spill/key_spill.h"
#include "processors/state/windows/window_value.h"
#include "protocol/base/mem.h"

enum { NEAR_SHARE = 64 }; /* see ops_boundary */

static int64_t closing_time(const struct sessions *sessions, const struct window_session *session)
{
    return session_closes(&sessions->base.spec, session->last);
}

void sessions_count_bytes(struct sessions *sessions)
{
    sessions->base.store.dirty_bytes = sessions->rows.store.dirty_bytes;
    sessions->base.store.bytes = sessions->rows.store.bytes + key_queue_bytes(&sessions->queue) +
                                 row_queue_bytes(&sessions->unreported) +
                                 key_spill_bytes(sessions->spill);
}

/* Find the first session of a key: see key_queue.h. */
static bool find_window(struct state_store *store, struct kv_handle handle, struct key_window *ret)
{
    struct sessions *sessions = container_of(store, struct sessions, base.store);
    struct store_row row;
    if (!kv_table_row(&sessions->rows, handle, &row))
        return false;
    const struct window_session *first = session_first(row.value);
    *ret = (struct key_window){ closing_time(sessions, first), first->start, row.key, handle };
    return true;
}

static void prefetch_window(const struct state_store *store, struct kv_handle handle, bool soon)
{
    const struct sessions *sessions = container_of_const(store, struct sessions, base.store);
    kv_table_prefetch_handle(&sessions->rows, handle, soon);
}

/* Return the new value of a row; null if it has no open sessions. */
static struct bytes next_value(const struct sessions *sessions)
{
    return bytes_of(sessions->list.len ? sessions->list.data : NULL, sessions->list.len);
}

static int put_next_value(struct sessions *sessions, const struct store_row *row)
{
    struct store_row changed = *row;
    changed.value = next_value(sessions);
    sessions->rows.store.log_next = sessions->base.store.log_next;
    return kv_table_put(&sessions->rows, &changed);
}

/* ---- adding ---------------------------------------------------------------------------------- */

static void queue_unreported(struct sessions *sessions, struct bytes key)
{
    row_queue_add(
        &sessions->unreported, kv_table_handle(&sessions->rows, key), key_spill_order(key));
}

void sessions_queue_key(struct sessions *sessions, struct bytes key, struct bytes list)
{
    key_queue_add(&sessions->queue, kv_table_handle(&sessions->rows, key));
    if (sessions->base.spec.emit != MR_EMIT_FINAL && session_list_has_changes(list))
        queue_unreported(sessions, key);
    sessions_count_bytes(sessions);
}

/* Return whether the key has a single session, and the record changes only its aggregate and
 * end. */
static bool only_grows(
    const struct sessions *sessions, struct bytes list, const struct window_add *add)
{
    const struct window_session *session = session_first(list);
    return list.len == sizeof(*session) && sessions->base.decl->kind != MR_STORE_WINDOW &&
           session->state == SESSION_UNREPORTED && add->time >= session->start &&
           session_joins(&sessions->base.spec, add, session);
}

/* Add a record for which only_grows is true. This is the fast path of `add`. */
static int grow(struct sessions *sessions, struct kv_slot *slot, struct bytes list,
    const struct window_add *add)
{
    struct window_session session = *session_first(list);
    int r = window_number_add(sessions->base.decl->kind, &session.number, add->number, false);
    if (r)
        return r;
    session.last = add->time > session.last ? add->time : session.last;
    sessions->rows.store.log_next = sessions->base.store.log_next;
    const struct store_row row = { add->key, bytes_of(&session, sizeof(session)), add->time,
        add->home };
    kv_table_change(&sessions->rows, slot, &row);
    sessions->base.store.dirty_bytes = sessions->rows.store.dirty_bytes;
    return 0;
}

/* Return whether a record may be too late for a session before it. Closed sessions are not kept, so
 * this can't be known. If the record joins a session that begins no later, then the first record of
 * that one has missed the same. */
static bool may_miss_session(
    const struct window_store *store, struct bytes list, const struct window_add *add)
{
    int64_t last = add->time - store->spec.size_ms; /* of the oldest session in its reach */
    if (add->partition_time < session_closes(&store->spec, last) && last >= store->closed_end)
        return false;
    for (const struct window_session *next = session_first(list); next;
         next = session_next(list, next)) {
        if (next->start <= add->time && session_joins(&store->spec, add, next))
            return false;
    }
    return true;
}

static int ops_add(struct window_store *store, const struct window_add *add)
{
    struct sessions *sessions = sessions_of(store);
    if (!add->key.data || add->key.len > WINDOWS_KEY_MAX)
        return -EINVAL;
    if (!partition_time_valid(add->time))
        return WINDOWS_LATE;
    if (add->partition_time > sessions->newest)
        sessions->newest = add->partition_time;
    struct kv_slot *slot;
    struct bytes list = kv_table_find(&sessions->rows, add->key, &slot);
    if (!list.data && sessions->spill && key_spill_take(sessions->spill, add->key, false))
        list = kv_table_find(&sessions->rows, add->key, &slot);
    if (!add->old && only_grows(sessions, list, add))
        return grow(sessions, slot, list, add);
    store->partly_late = may_miss_session(store, list, add);
    int r = session_list_add(store, list, add, &sessions->acc, &sessions->list);
    if (r || !sessions->list.len)
        return r;
    int64_t closes = list.len ? closing_time(sessions, session_first(list)) : INT64_MAX;
    bool report = store->spec.emit != MR_EMIT_FINAL && !session_list_has_changes(list);
    r = put_next_value(
        sessions, &(struct store_row){ .key = add->key, .time = add->time, .home = add->home });
    if (r)
        return r;
    if (closing_time(sessions, session_first(next_value(sessions))) < closes)
        key_queue_add(&sessions->queue, kv_table_handle(&sessions->rows, add->key));
    if (report)
        queue_unreported(sessions, add->key);
    sessions_count_bytes(sessions);
    return WINDOWS_DUE;
}

/* ---- closing --------------------------------------------------------------------------------- */

/* Return the id of a session, or of an outdated result. */
static struct window_id window_id(const struct sessions *sessions, struct kv_handle handle,
    const struct store_row *row, const struct window_session *session)
{
    return (struct window_id){ .start = session->start,
        .end = session->last + 1,
        .closes = closing_time(sessions, session),
        .key = row->key,
        .row = handle,
        .gone = session->state == SESSION_OUTDATED };
}

/* Return whether changes must be reported at this watermark. */
static bool is_report_due(struct sessions *sessions, int64_t watermark)
{
    const struct window_spec *spec = &sessions->base.spec;
    return report_clock_is_due(
        &sessions->clock, &sessions->base, spec->size_ms + spec->grace_ms, watermark);
}

static bool ops_due(struct window_store *store, int64_t watermark, struct window_id *ret)
{
    struct sessions *sessions = sessions_of(store);
    struct key_window window;
    struct store_row row;
    (void)is_report_due(sessions, watermark);
    if (!key_spill_find_due(sessions->spill, &sessions->queue, watermark, &window) ||
        !kv_table_row(&sessions->rows, window.handle, &row))
        return false;
    const struct window_session *first = session_first(row.value);
    const struct window_session *gone = session_find_gone(row.value, first);
    *ret = window_id(sessions, window.handle, &row, gone ? gone : first);
    ret->closes = window.closes;
    return true;
}

/* Remove the session or the outdated result `id` from its row. If `keep` is set, the session stays
 * as reported. */
static void settle(struct sessions *sessions, const struct window_id *id, bool keep)
{
    struct store_row row;
    bool exists = kv_table_row(&sessions->rows, id->row, &row);
    CHECK(exists);
    session_list_settle(row.value, id, keep, &sessions->list);
    int r = put_next_value(sessions, &row);
    CHECK(r == 0);
}

static void ops_close(struct window_store *store, const struct window_id *id)
{
    struct sessions *sessions = sessions_of(store);
    settle(sessions, id, false);
    if (!id->gone)
        key_queue_close(&sessions->queue, id->row, id->closes);
    sessions_count_bytes(sessions);
}

static void ops_advance(struct window_store *store, int64_t watermark)
{
    int64_t end = watermark - store->spec.size_ms - store->spec.grace_ms;
    if (end > store->closed_end)
        store->closed_end = end;
}

static int64_t ops_boundary(struct window_store *store)
{
    struct sessions *sessions = sessions_of(store);
    /* This runs after each record, so leave queue items alone whose time is still far away: their
     * sessions may grow again before then. */
    int64_t near = (store->spec.size_ms + store->spec.grace_ms) / NEAR_SHARE;
    int64_t closing =
        key_spill_next_due(sessions->spill, &sessions->queue, sessions->newest + near);
    int64_t report = report_clock_next(&sessions->clock, store);
    return report < closing ? report : closing;
}

static int64_t ops_next_due(struct window_store *store)
{
    struct sessions *sessions = sessions_of(store);
    int64_t closing = key_spill_next_due(sessions->spill, &sessions->queue, INT64_MAX);
    int64_t report =
        row_queue_first(&sessions->unreported) || key_spill_has_unreported(sessions->spill)
            ? report_clock_next(&sessions->clock, store)
            : INT64_MAX;
    return report != TASK_NO_TIME && report < closing ? report : closing;
}

/* ---- early results --------------------------------------------------------------------------- */

/* Find the first unreported change of a row: an outdated result that is gone, or a session. */
static const struct window_session *find_change(struct bytes list)
{
    struct bytes outdated = list; /* they are at the end, and are searched for each session */
    for (const struct window_session *open = session_first(list);
         open && open->state != SESSION_OUTDATED; open = session_next(list, open))
        outdated = bytes_of(outdated.data + session_size(open), outdated.len - session_size(open));
    for (const struct window_session *next = session_first(list); next;
         next = session_next(list, next)) {
        const struct window_session *gone = session_find_gone(outdated, next);
        if (gone)
            return gone;
        if (next->state == SESSION_UNREPORTED)
            return next;
    }
    return NULL;
}

static bool find_unreported(struct sessions *sessions, struct window_id *ret)
{
    const struct due_item *first;
    while ((first = row_queue_first(&sessions->unreported))) {
        struct store_row row;
        bool exists = kv_table_row(&sessions->rows, first->row, &row);
        const struct window_session *change = exists ? find_change(row.value) : NULL;
        if (change) {
            *ret = window_id(sessions, first->row, &row, change);
            return true;
        }
        row_queue_add_on_undo(
            &sessions->unreported, first->row, first->at, sessions->base.store.undo_log);
        row_queue_drop(&sessions->unreported);
    }
    return false;
}

static bool ops_changed(struct window_store *store, int64_t watermark, struct window_id *ret)
{
    struct sessions *sessions = sessions_of(store);
    if (!is_report_due(sessions, watermark))
        return false;
    bool found = find_unreported(sessions, ret);
    while (key_spill_take_unreported(sessions->spill, &sessions->unreported))
        found = find_unreported(sessions, ret);
    if (found)
        return true;
    if (store->spec.emit == MR_EMIT_EVERY)
        report_clock_end_round(
            &sessions->clock, store->spec.every_ms, watermark, store->store.undo_log);
    return false;
}

static void ops_reported(struct window_store *store, const struct window_id *id)
{
    settle(sessions_of(store), id, true);
    sessions_count_bytes(sessions_of(store));
}

/* The rows say which sessions have unreported changes. So the checkpoint only needs to say whether
 * the reports of MR_EMIT_EVERY were interrupted, and must continue. */
static bool ops_has_unreported(const struct window_store *store)
{
    return ((const struct sessions *)store)->clock.begun;
}

static void ops_mark_unreported(struct window_store *store)
{
    sessions_of(store)->clock.begun = true;
}

/* ---- rows ------------------------------------------------------------------------------------ */

static void ops_read(
    struct window_store *store, const struct window_id *id, bool early, struct window_rows *ret)
{
    struct sessions *sessions = sessions_of(store);
    struct store_row row;
    bool exists = kv_table_row(&sessions->rows, id->row, &row);
    const struct window_session *session = exists ? session_find(row.value, id) : NULL;
    CHECK(session);
    mem_grow(ret->rows, &ret->capacity, 1);
    ret->count = 1;
    ret->failed = false;
    ret->rows[0] = (struct window_row){ .key = row.key.data,
        .key_len = (uint32_t)row.key.len,
        .num = session->number,
        .home = row.home };
    if (store->decl->kind == MR_STORE_WINDOW)
        ret->rows[0].acc = session_acc(session);
}

static const struct window_ops window_ops = {
    .add = ops_add,
    .boundary = ops_boundary,
    .next_due = ops_next_due,
    .due = ops_due,
    .read = ops_read,
    .close = ops_close,
    .advance = ops_advance,
    .changed = ops_changed,
    .reported = ops_reported,
    .has_unreported = ops_has_unreported,
    .mark_unreported = ops_mark_unreported,
};

/* ---- the changelog --------------------------------------------------------------------------- */

static struct sessions *of_store(struct state_store *store)
{
    return container_of(store, struct sessions, base.store);
}

static void init_keys(struct sessions *sessions)
{
    kv_table_init(&sessions->rows, sessions->base.store.undo_log);
    sessions->queue = (struct key_queue){
        .store = &sessions->base.store, .find = find_window, .prefetch = prefetch_window
    };
    sessions_count_bytes(sessions);
}

static void free_keys(struct sessions *sessions)
{
    kv_table_done(&sessions->rows);
    key_queue_done(&sessions->queue);
    row_queue_done(&sessions->unreported);
}

void sessions_drop_keys(struct sessions *sessions)
{
    free_keys(sessions);
    init_keys(sessions);
}

static void ops_destroy(struct state_store *store)
{
    struct sessions *sessions = of_store(store);
    free_keys(sessions);
    key_spill_destroy(sessions->spill);
    out_done(&sessions->list);
    out_done(&sessions->acc);
    mem_free(sessions);
}

static void ops_each_change(struct state_store *store, store_row_fn *each, void *context)
{
    struct state_store *rows = &of_store(store)->rows.store;
    rows->log_next = store->log_next;
    if (of_store(store)->spill)
        sessions_log_spilled(of_store(store), each, context);
    rows->ops->each_change(rows, each, context);
}

static void ops_clear_changes(struct state_store *store)
{
    struct state_store *rows = &of_store(store)->rows.store;
    rows->ops->clear_changes(rows);
    if (of_store(store)->spill)
        of_store(store)->logged_taken = of_store(store)->spill->taken->count;
    sessions_count_bytes(of_store(store));
}

static int ops_restore(struct state_store *store, const struct store_row *row, int64_t offset)
{
    struct sessions *sessions = of_store(store);
    struct state_store *rows = &sessions->rows.store;
    int r = rows->ops->restore(rows, row, offset);
    if (r == 0 && sessions->spill && key_spill_take(sessions->spill, row->key, true)) {
        sessions->logged_taken = sessions->spill->taken->count;
        sessions_count_bytes(sessions);
    }
    if (r || !row->value.data)
        return r;
    struct bytes list = kv_table_get(&sessions->rows, row->key, 0); /* the copy is aligned */
    if (!session_list_is_valid(list))
        return -EBADMSG;
    sessions_queue_key(sessions, row->key, list);
    return 0;
}

static int64_t ops_changelog_start(const struct state_store *store)
{
    const struct sessions *sessions = (const struct sessions *)store;
    int64_t start = kv_table_changelog_start(&sessions->rows);
    return start < sessions->stored_from ? start : sessions->stored_from;
}

void sessions_read_row(struct store_read *read, const struct store_row *row, void *context)
{
    const struct sessions *sessions = context;
    const struct window_session *next = session_first(row->value);
    for (; next; next = session_next(row->value, next)) {
        bool at_time =
            read->time == READ_ALL_TIMES || (next->start <= read->time && read->time <= next->last);
        if (next->state == SESSION_OUTDATED || !at_time)
            continue;
        struct state_row found = {
            .has = STATE_WINDOW, .key = row->key, .start = next->start, .end = next->last + 1
        };
        if (sessions->base.decl->kind == MR_STORE_WINDOW) {
            found.value = session_acc(next);
        } else {
            found.has |= STATE_NUMBER;
            found.number = next->number;
        }
        read->each(read, &found);
    }
}

static void ops_prefetch(const struct state_store *store, const struct bytes *keys, size_t count)
{
    kv_table_prefetch(&((const struct sessions *)store)->rows, keys, count);
}

static void ops_read_rows(struct state_store *store, struct store_read *read)
{
    struct sessions *sessions = of_store(store);
    if (sessions->spill)
        key_spill_query(sessions->spill, read);
    else
        kv_table_query(&sessions->rows, read, sessions_read_row, sessions);
}

static const struct store_ops store_ops = {
    .destroy = ops_destroy,
    .each_change = ops_each_change,
    .clear_changes = ops_clear_changes,
    .restore = ops_restore,
    .changelog_start = ops_changelog_start,
    .read = ops_read_rows,
    .prefetch = ops_prefetch,
    .attach = sessions_attach,
    .flush = sessions_flush,
    .evict = sessions_evict,
};

struct window_store *sessions_create(
    const struct window_spec *spec, const mr_store_decl *decl, struct undo_log *undo_log)
{
    struct sessions *sessions = mem_zalloc(1, sizeof(*sessions));
    sessions->base = (struct window_store){
        .store = { .ops = &store_ops, .undo_log = undo_log },
        .ops = &window_ops,
        .spec = *spec,
        .decl = decl,
        .closed_end = WINDOWS_NONE_CLOSED,
    };
    sessions->clock = REPORT_CLOCK_NEW;
    sessions->stored_from = INT64_MAX;
    init_keys(sessions);
    return &sessions->base;
}
