/* functions_zone.c - functions that convert between time zones. See functions.h. */
#include "processors/sql/functions/functions_time.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

const char *time_prepare(struct sql_expr *expr, struct arena *arena, size_t first)
{
    char error[ZONE_ERROR_SIZE];
    struct time_call *call = expr->data = sql_new(arena, sizeof(*call));
    for (size_t i = first; i < expr->arg_count; i++) {
        const struct sql_expr *arg = expr->args[i];
        if (arg->kind == EXPR_LITERAL && arg->constant.tag == VALUE_TEXT &&
            !zone_cache_find(&call->zones, value_bytes(arg->constant), error))
            return memcpy(sql_new(arena, sizeof(error)), error, strlen(error));
    }
    return NULL;
}

void time_release(struct sql_expr *expr)
{
    zone_cache_done(&((struct time_call *)expr->data)->zones);
}

const struct zone *time_zone_arg(const struct sql_expr *expr, size_t i, struct sql_frame *frame)
{
    char error[ZONE_ERROR_SIZE];
    struct time_call *call = expr->data;
    struct sql_value name = sql_run(expr->args[i], frame);
    if (name.tag == VALUE_NULL)
        return NULL;
    const struct zone *zone = zone_cache_find(&call->zones, value_bytes(name), error);
    if (!zone)
        (void)sql_row_fails(frame, "%s", error);
    return zone;
}

enum { FROM_ZONE = 1, TO_ZONE = 2 };

static struct sql_value convert(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 0);
    size_t next = 1;
    if (!zone_covers(time.i))
        return time_out_of_range(frame);
    for (int step = FROM_ZONE; step <= TO_ZONE; step++) {
        if (!(expr->function->variant & step))
            continue;
        const struct zone *zone = time_zone_arg(expr, next++, frame);
        if (!zone)
            return value_null();
        time.i = step == FROM_ZONE ? zone_instant(zone, time.i) : zone_local(zone, time.i);
    }
    return time;
}

static const char *prepare_zones(struct sql_expr *expr, struct arena *arena)
{
    return time_prepare(expr, arena, 1);
}

/* Return whether a time is computed from an AT TIME ZONE that is not UTC. */
static bool is_local(const struct sql_expr *expr)
{
    if (expr->type.kind != SQL_TIMESTAMP && expr->type.kind != SQL_DATE)
        return false;
    if (expr->function && strcmp(expr->function->name, "at time zone") == 0) {
        const struct sql_expr *zone = expr->args[1];
        return zone->kind != EXPR_LITERAL || !word_equal(value_bytes(zone->constant), "utc");
    }
    bool local = false;
    for (size_t i = 0; i < expr->arg_count && !local; i++)
        local = is_local(expr->args[i]);
    return local;
}

/* In PostgreSQL a second AT TIME ZONE converts back, because the first one has changed the type. */
static const char *prepare_at(struct sql_expr *expr, struct arena *arena)
{
    if (is_local(expr->args[0]))
        return "this is a local time already; TO_UTC_TIMESTAMP(time, zone) converts it back";
    return prepare_zones(expr, arena);
}

static struct sql_value truncate_in_zone(const struct sql_expr *expr, struct sql_frame *frame)
{
    enum time_unit unit = ((const struct time_call *)expr->data)->unit;
    SQL_ARG(time, 1);
    const struct zone *zone = time_zone_arg(expr, 2, frame);
    if (!zone)
        return value_null();
    if (!zone_covers(time.i))
        return time_out_of_range(frame);
    int64_t local = zone_local(zone, time.i), start;
    (void)calendar_truncate(local, unit, &start);
    /* An hour that the clocks repeat is two hours. */
    return value_int(unit <= UNIT_DAY ? zone_first_reached(zone, start) : time.i - (local - start));
}

static const char *prepare_truncate(struct sql_expr *expr, struct arena *arena)
{
    const char *fault = time_prepare(expr, arena, 2);
    struct time_call *call = expr->data;
    call->unit = time_unit_arg(expr);
    return call->unit > UNIT_MILLISECOND ? TIME_UNITS_TEXT : fault;
}

const struct sql_function sql_zone_functions[] = {
    { "at time zone", "tv>t", convert, NULL, prepare_at, time_release, TO_ZONE },
    { "from_utc_timestamp", "tv>t", convert,
        "FROM_UTC_TIMESTAMP(time, zone): what the clocks of the zone show at this time",
        prepare_zones, time_release, TO_ZONE },
    { "to_utc_timestamp", "tv>t", convert,
        "TO_UTC_TIMESTAMP(time, zone): when the clocks of the zone show this time", prepare_zones,
        time_release, FROM_ZONE },
    { "convert_tz", "tvv>t", convert,
        "CONVERT_TZ(time, from, to): a local time of one zone as that of another", prepare_zones,
        time_release, FROM_ZONE | TO_ZONE },
    { "date_trunc", "vtv>t", truncate_in_zone, NULL, prepare_truncate, time_release },
    { 0 },
};
