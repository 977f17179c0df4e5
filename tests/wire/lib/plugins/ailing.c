/*
 * ailing.c - a processor that aborts in the callback that the setting `abort` names: `timer` or
 * `window` (for the key "b"), `merge`, `end` or `migrate`.
 *
 * Each record sets a timer, and adds to two windows and to a store. A record with the key "retry"
 * does so when the file that its value names exists. The key "stop" stops the process.
 */
#include <millrace/processor.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#ifndef VERSION
#define VERSION 1
#endif

static int merge_aborts;

static int is(mr_buf text, const char *what)
{
    return text.n == strlen(what) && memcmp(text.p, what, text.n) == 0;
}

static int abort_in(mr_task *t, const char *callback)
{
    if (is(t->h->conf_str(t, "abort"), callback))
        abort();
    return MR_OK;
}

static int exists(mr_buf path)
{
    char text[4096];
    (void)snprintf(text, sizeof(text), "%.*s", (int)path.n, path.p);
    return access(text, F_OK) == 0;
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        if (is(r->key, "retry") && !exists(r->value))
            return t->h->fail(t, MR_RETRY, "the file is missing");
        if (is(r->key, "stop")) {
            (void)fprintf(stderr, "%d stops\n", (int)getpid());
            (void)raise(SIGSTOP);
        }
        mr_timer_at(t, r->key, 0, r->ts + 10);
        mr_win_merge(t, 0, mr_bytes("k", 1), mr_bytes("12345678", 8));
        mr_put(t, 1, r->key, r->value);
        mr_win_add(t, 2, r->key, 1);
    }
    return MR_OK;
}

static int create(mr_task *t) MR_CB
{
    merge_aborts = is(t->h->conf_str(t, "abort"), "merge");
    return MR_OK;
}

static int timer(mr_task *t, const mr_timer *due) MR_CB
{
    if (is(due->key, "b"))
        (void)abort_in(t, "timer");
    return mr_emit(t, 0, due->key, due->key);
}

static int merge(mr_acc *acc, mr_buf other) MR_CB
{
    if (merge_aborts)
        abort();
    return MR_OK;
}

static int window(mr_task *t, const mr_window *w, mr_rows *rows) MR_CB
{
    for (const mr_row *row; (row = mr_next_row(rows));) {
        if (is(row->key, "b"))
            (void)abort_in(t, "window");
        if (w->store == 2)
            mr_emit(t, 1, row->key, row->key);
    }
    return MR_OK;
}

static int end(mr_task *t) MR_CB
{
    return abort_in(t, "end");
}

static int migrate(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows) MR_CB
{
    while (mr_next_row(rows))
        (void)abort_in(t, "migrate");
    return MR_OK;
}

MR_MODULE("ailing", "1", "MIT")
{
    mr_processor *p = mr_new(m, "ailing", "", batch);
    p->create = create;
    p->timer = timer;
    p->window = window;
    p->end = end;
    p->migrate = migrate;
    mr_input(p, 0, MR_IN_STREAM, "in");
    mr_output(p, 0, 0, "out");
    mr_output(p, 1, 0, "rows");
    mr_win_decl *hop = mr_win(p, 0, MR_WIN_HOP, "hop");
    hop->size_ms = 10000;
    hop->step_ms = 1000;
    mr_store(p, 0, MR_STORE_WINDOW, "merged")->merge = merge;
    mr_store(p, 1, MR_STORE_KV, "values")->version = VERSION;
    mr_win(p, 1, MR_WIN_TUMBLE, "day")->size_ms = 86400000;
    mr_store(p, 2, MR_STORE_WINDOW_COUNT, "counts")->window = 1;
    mr_conf(p, 0, MR_STR, "abort")->dflt = "";
}
