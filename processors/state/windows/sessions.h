/*
 * sessions.h - the store for session windows (MR_WIN_SESSION).
 *
 * Records of one key that are at most size_ms apart belong to one session. It begins with the time
 * of the first record and ends 1 ms after that of the last one. It closes when the watermark
 * reaches its end + size_ms + grace_ms.
 *
 * A record joins the sessions of its key that are at most size_ms away and have not ended for its
 * partition. So it can connect several sessions. If there is none, the record begins a session,
 * unless this session would already have ended for the partition or be closed: then it is late.
 */
#ifndef PROCESSORS_STATE_WINDOWS_SESSIONS_H
#define PROCESSORS_STATE_WINDOWS_SESSIONS_H

#include "processors/state/windows/window_store.h"

struct window_store *sessions_create(
    const struct window_spec *spec, const mr_store_decl *decl, struct undo_log *undo_log);

#endif
