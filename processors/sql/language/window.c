/* window.c - see window.h. */
#include "processors/sql/language/window.h"

#include "protocol/base/mem.h"
#include "protocol/formats/iso_time.h"

static void load_zone(struct sql_binder *binder, struct sql_window *window)
{
    char error[ZONE_ERROR_SIZE];
    if (window->kind == WINDOW_SESSION || window->size_ms % ISO_MS_PER_DAY ||
        window->step_ms % ISO_MS_PER_DAY) {
        bind_fail(binder, window->place, "only windows of whole days can have a TIME ZONE");
        return;
    }
    struct zone *zone = zone_load(window->zone_name, error);
    window->zone = zone ? zone_copy(binder->arena, zone) : NULL;
    if (!window->zone)
        bind_fail(binder, window->place, "%s", zone ? "the statement is too complex" : error);
    mem_free(zone);
}

void bind_window_bounds(struct sql_binder *binder, struct sql_window *window)
{
    if (window->kind != WINDOW_HOP && window->step_ms && window->step_ms != window->size_ms &&
        !binder->dialect_7)
        bind_fail(binder, window->place, "only a HOPPING window has ADVANCE BY");
    if (window->kind == WINDOW_TUMBLE || (window->kind == WINDOW_HOP && !window->step_ms))
        window->step_ms = window->size_ms;
    /* A session ends one gap after its last record in Flink, and with that record in ksqlDB. */
    if (window->kind == WINDOW_SESSION)
        window->end_gap_ms = binder->dialect_7 ? 1 : window->implied ? 0 : window->size_ms;
    if (window->size_ms < 1)
        bind_fail(binder, window->place, "a window must have a size of 1 ms or more");
    else if (window->kind == WINDOW_HOP && window->step_ms > window->size_ms)
        bind_fail(binder, window->place,
            "the step of HOP is longer than its size: HOP(TABLE t, DESCRIPTOR(time), step, size)");
    else if (window->zone_name.data)
        load_zone(binder, window);
}

int64_t sql_window_default_grace(const struct sql_window *window, const struct sql_query *query)
{
    /* ksqlDB keeps the old default of Kafka Streams: the size or gap and the grace make a day. */
    bool waits = window->implied && query->emit != EMIT_FINAL && !query->dialect_7;
    return waits && window->size_ms < ISO_MS_PER_DAY ? ISO_MS_PER_DAY - window->size_ms : 0;
}
