/* window_store.c - creates the store for each kind of window. */
#include "processors/state/windows/window_store.h"

#include "processors/state/windows/sessions.h"
#include "processors/state/windows/slides.h"
#include "processors/state/windows/windows.h"
#include "protocol/base/mem.h"

struct window_store *window_store_create(
    const struct window_spec *spec, const mr_store_decl *decl, struct undo_log *undo_log)
{
    switch (spec->kind) {
    case MR_WIN_SESSION: return sessions_create(spec, decl, undo_log);
    case MR_WIN_SLIDE: return slides_create(spec, decl, undo_log);
    case MR_WIN_TUMBLE:
    case MR_WIN_HOP:
    case MR_WIN_ALL:
    default: return windows_create(spec, decl, undo_log);
    }
}

void window_rows_done(struct window_rows *rows)
{
    mem_free(rows->rows);
    mem_free(rows->index);
    out_done(&rows->accs);
    *rows = (struct window_rows){ 0 };
}
