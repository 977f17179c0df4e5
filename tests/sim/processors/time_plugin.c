/*
 * time_plugin.c - sums the ids of events in hopping windows and in sessions, for sim_time.
 *
 * `alone` does so in one task. `split` passes the events through an internal topic to `summed`,
 * which has a task for each partition. A value is {"k":"K","id":ID}, where K is one letter.
 */
#include "tests/sim/processors/time_plugin.h"

#include <millrace/processor.h>
#include <stdio.h>
#include <stdlib.h>

enum { HOPS, SESSIONS }; /* windows, stores and outputs */
enum { KEY_AT = sizeof("{\"k\":\"") - 1, ID_AT = sizeof("{\"k\":\"K\",\"id\":") - 1 };

static mr_buf key_of(const mr_rec *r)
{
    return mr_bytes(r->value.p + KEY_AT, 1);
}

static int64_t id_of(const mr_rec *r)
{
    return strtoll(r->value.p + ID_AT, NULL, 10); /* it ends at the brace */
}

static void emit_piece(mr_task *t, const mr_rec *r, int piece)
{
    char value[PIECE_SIZE] = { 0 };
    int64_t share = id_of(r) / PIECES + (piece ? 0 : id_of(r) % PIECES);
    (void)snprintf(value, sizeof(value), "%.*s%lld}", ID_AT, r->value.p, (long long)share);
    mr_emit(t, 0, key_of(r), mr_bytes(value, sizeof(value)));
}

static int split(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        int64_t size = id_of(r) >> ID_BITS;
        int piece = 0;
        if (size == EVENT_SMALL) {
            mr_emit(t, 0, key_of(r), r->value);
            continue;
        }
        (void)mr_load(t->h->cursor(t), &piece, sizeof(piece));
        for (; piece < PIECES; piece++) {
            if (size == EVENT_IN_PARTS && t->h->is_full(t))
                return t->h->again(t, mr_bytes(&piece, sizeof(piece)));
            emit_piece(t, r, piece);
        }
    }
    return MR_OK;
}

static int sum(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_win_add(t, HOPS, key_of(r), id_of(r));
        mr_win_add(t, SESSIONS, key_of(r), id_of(r));
    }
    return MR_OK;
}

static int report(mr_task *t, const mr_window *w, mr_rows *rows) MR_CB
{
    for (const mr_row *r; (r = mr_next_row(rows));) {
        char key[64], value[64];
        int k = snprintf(
            key, sizeof(key), "%c/%lld/%lld", *r->key.p, (long long)w->start, (long long)w->end);
        int n = snprintf(value, sizeof(value), "{\"s\":%lld}", (long long)r->num);
        mr_emit(t, w->store, mr_bytes(key, (size_t)k),
            w->flags & MR_WIN_GONE ? mr_bytes(NULL, 0) : mr_bytes(value, (size_t)n));
    }
    return MR_OK;
}

static void declare_sums(mr_processor *p, const char *input, const char *hops, const char *sessions)
{
    p->window = report;
    mr_input(p, 0, MR_IN_STREAM, input);
    mr_output(p, HOPS, 0, hops);
    mr_output(p, SESSIONS, 0, sessions);
    mr_win_decl *hop = mr_win(p, HOPS, MR_WIN_HOP, "hop");
    mr_win_decl *session = mr_win(p, SESSIONS, MR_WIN_SESSION, "session");
    hop->size_ms = 15000;
    hop->step_ms = 5000;
    session->size_ms = 3000;
    hop->grace_ms = session->grace_ms = 2000;
    mr_store(p, HOPS, MR_STORE_WINDOW_COUNT, "hops")->window = HOPS;
    mr_store(p, SESSIONS, MR_STORE_WINDOW_COUNT, "sessions")->window = SESSIONS;
}

MR_MODULE("time", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "alone", "sums in one task", sum);
    p->flags = MR_P_ONE_TASK;
    declare_sums(p, "a", "alone-hops", "alone-sessions");
    p = mr_new(m, "split", "brings the events of a key to one task", split);
    mr_input(p, 0, MR_IN_STREAM, "a");
    mr_output(p, 0, MR_TOPIC_INTERNAL, "keyed");
    p = mr_new(m, "summed", "sums in many tasks", sum);
    declare_sums(p, "keyed", "many-hops", "many-sessions");
}
