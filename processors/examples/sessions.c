/* sessions.c - groups the clicks of each user into sessions. A session ends after 30 s without a
 * click. Clicks that come too late for their session go to `late-clicks`. */
#include <millrace/formats.h>

enum { SESSIONS, LATE }; /* outputs */

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));)
        if (mr_win_add(t, 0, r->key, 1) == MR_ELATE)
            mr_forward(t, LATE, r);
    return MR_OK;
}

static int window(mr_task *t, const mr_window *w, mr_rows *rows) MR_CB
{
    mr_codec *out = mr_codec_of(t, "sessions.format");
    for (const mr_row *r; (r = mr_next_row(rows));) {
        mr_buf session;
        mr_begin(out);
        mr_write_int(out, "start", w->start);
        mr_write_int(out, "ms", w->end - 1 - w->start);
        mr_write_int(out, "clicks", r->num);
        if (mr_finish(out, &session))
            return mr_reject(t);
        mr_emit(t, SESSIONS, r->key, session);
    }
    return MR_OK;
}

MR_MODULE("sessions", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "sessions", "clicks to sessions", batch);
    p->flags = MR_P_DEAD; /* for clicks without a user */
    p->window = window;
    mr_input(p, 0, MR_IN_STREAM, "clicks");
    mr_output(p, SESSIONS, 0, "sessions");
    mr_output(p, LATE, 0, "late-clicks");
    mr_win_decl *gap = mr_win(p, 0, MR_WIN_SESSION, "gap");
    gap->size_ms = 30000;
    gap->grace_ms = 5000;
    mr_store(p, 0, MR_STORE_WINDOW_COUNT, "clicks");
    mr_conf(p, 0, MR_FORMAT, "sessions.format")->dflt = "json";
}
