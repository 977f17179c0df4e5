/* See idle_settings.h. */
#include "processors/plugin/idle_settings.h"

#include "processors/plugin/module.h"

enum { HOLD_MS = 7 * 24 * 3600 * 1000 }; /* as long as a topic keeps its records by default */

bool idle_results_wait(const mr_processor *processor, const struct window_spec *windows)
{
    bool waits = processor->timer;
    for (size_t i = 0; processor->windows && processor->windows[i]; i++)
        waits |= (windows ? windows[i].emit : processor->windows[i]->emit) != MR_EMIT_CHANGES;
    return waits && !(processor->flags & MODULE_IDLE_NONE);
}

static bool has_closing_windows(const struct task_settings *settings)
{
    bool closes = false;
    for (size_t i = 0; i < settings->store_count; i++)
        closes |= settings->stores[i].window && settings->stores[i].window->kind != MR_WIN_ALL;
    return closes;
}

/* Return whether the watermark ends the life of any state. */
static bool has_expiring_state(const struct task_settings *settings)
{
    bool expires = settings->processor->timer || has_closing_windows(settings);
    for (size_t i = 0; i < settings->store_count; i++)
        expires |= settings->stores[i].ttl_ms != 0;
    return expires;
}

void idle_set_defaults(struct task_settings *settings, bool readers_wait)
{
    const struct idle_given *given = &settings->idle_given;
    settings->changes_only = settings->processor->flags & MODULE_IDLE_NONE ||
                             (has_closing_windows(settings) && !readers_wait &&
                                 !idle_results_wait(settings->processor, settings->windows));
    if (!given->advance) {
        bool stands = settings->changes_only || (given->hold && settings->idle_hold_ms);
        settings->idle_advance = stands ? IDLE_NONE : IDLE_ELAPSED;
    }
    if (!given->hold) {
        bool holds = settings->changes_only && !given->ms && settings->idle_advance == IDLE_NONE;
        settings->idle_hold_ms = holds && has_expiring_state(settings) ? HOLD_MS : 0;
    }
}
