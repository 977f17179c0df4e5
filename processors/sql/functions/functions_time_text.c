/* functions_time_text.c - functions that write and read times by a pattern. See functions.h. */
#include "processors/sql/functions/functions_time.h"
#include "processors/sql/language/parse.h"

/* `variant` has enum pattern_flags, and perhaps this: the BIGINT counts seconds, not ms. */
enum { IN_SECONDS = 256 };

static bool compile(const struct sql_expr *expr, struct sql_value text, struct pattern *ret,
    char error[PATTERN_ERROR_SIZE])
{
    unsigned flags = (unsigned)expr->function->variant | (expr->dialect_7 ? PATTERN_LENIENT : 0);
    return pattern_compile(value_bytes(text), flags, ret, error);
}

/* Prepare a call with the arguments time or text, pattern and perhaps zone. */
static const char *prepare_pattern(struct sql_expr *expr, struct arena *arena)
{
    const char *fault = time_prepare(expr, arena, 2);
    const struct sql_expr *text = expr->args[1];
    char error[PATTERN_ERROR_SIZE];
    struct pattern pattern;
    if (fault || text->kind != EXPR_LITERAL || text->constant.tag != VALUE_TEXT)
        return fault;
    if (!compile(expr, text->constant, &pattern, error))
        return memcpy(sql_new(arena, sizeof(error)), error, strlen(error));
    size_t size = offsetof(struct pattern, parts) + pattern.count * sizeof(*pattern.parts);
    ((struct time_call *)expr->data)->pattern = arena_copy(arena, &pattern, size);
    return NULL;
}

/* The arguments after the first one. */
struct form {
    struct sql_value text;
    const struct pattern *pattern;
    const struct zone *zone;
    struct pattern of_row;
};

/* Compute them. Returns false if one is NULL, or the row fails. */
static bool form_of(const struct sql_expr *expr, struct sql_frame *frame, struct form *ret)
{
    char error[PATTERN_ERROR_SIZE];
    ret->text = sql_run(expr->args[1], frame);
    ret->pattern = ((const struct time_call *)expr->data)->pattern;
    ret->zone = expr->arg_count > 2 ? time_zone_arg(expr, 2, frame) : NULL;
    if (ret->text.tag == VALUE_NULL || (expr->arg_count > 2 && !ret->zone))
        return false;
    if (!ret->pattern && compile(expr, ret->text, &ret->of_row, error))
        ret->pattern = &ret->of_row;
    if (!ret->pattern)
        (void)sql_row_fails(frame, "%s", error);
    return ret->pattern;
}

static struct sql_value write_time(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out text = { 0 };
    struct form form;
    SQL_ARG(time, 0);
    if (!form_of(expr, frame, &form))
        return value_null();
    if ((expr->function->variant & IN_SECONDS && __builtin_mul_overflow(time.i, 1000, &time.i)) ||
        (form.zone && !zone_covers(time.i)))
        return time_out_of_range(frame);
    pattern_write(&text, form.pattern, time.i, form.zone);
    struct sql_value result = sql_text_result(frame, bytes_of(text.data, text.len));
    out_done(&text);
    return result;
}

static struct sql_value read_time(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct time_call *call = expr->data;
    struct pattern_time time;
    struct form form;
    SQL_ARG(text, 0);
    if (!form_of(expr, frame, &form))
        return value_null();
    if (!pattern_read(form.pattern, value_bytes(text), form.zone, &call->zones, &time))
        return sql_row_fails(frame, "'%.*s' is not a time of the form '%.*s'",
            text.n > 60 ? 60 : (int)text.n, text.p, form.text.n > 60 ? 60 : (int)form.text.n,
            form.text.p);
    if (sql_is_calendar(expr->type))
        return sql_calendar_convert(time.local, sql_type_of(SQL_TIMESTAMP), expr->type);
    bool seconds = expr->function->variant & IN_SECONDS;
    return value_int(seconds ? divide_down(time.instant, 1000) : time.instant);
}

#define WRITES(name, signature, help, flags)                                                       \
    {                                                                                              \
        name, signature, write_time, help, prepare_pattern, time_release, flags                    \
    }
#define READS(name, signature, help, flags)                                                        \
    {                                                                                              \
        name, signature, read_time, help, prepare_pattern, time_release, PATTERN_READS | (flags)   \
    }

const struct sql_function sql_time_text_functions[] = {
    WRITES("date_format", "tv>v",
        "DATE_FORMAT(time, pattern [, zone]): a text, by a pattern like yyyy-MM-dd or %Y-%m-%d", 0),
    WRITES("date_format", "tvv>v", NULL, 0),
    WRITES("date_format", "Tv>v", NULL, PATTERN_NO_DATE),
    WRITES("format_timestamp", "tv>v", NULL, 0),
    WRITES("format_timestamp", "tvv>v", NULL, 0),
    WRITES("format_date", "tv>v", NULL, 0),
    WRITES("format_time", "Tv>v", NULL, PATTERN_NO_DATE),
    WRITES("timestamptostring", "iv>v", NULL, 0),
    WRITES("timestamptostring", "ivv>v", NULL, 0),
    WRITES("from_unixtime", "iv>v", "FROM_UNIXTIME(seconds, pattern): seconds since 1970 as a text",
        IN_SECONDS),
    WRITES("strftime", "tv>v", "STRFTIME(time, pattern [, zone]): a text, by a pattern like %Y-%m",
        PATTERN_STRFTIME),
    WRITES("strftime", "tvv>v", NULL, PATTERN_STRFTIME),
    WRITES("strftime", "Tv>v", NULL, PATTERN_STRFTIME | PATTERN_NO_DATE),
    READS("to_timestamp", "vv>t", NULL, 0),
    READS("to_timestamp", "vvv>t", NULL, 0),
    READS("to_date", "vv>D", NULL, 0),
    READS("parse_timestamp", "vv>t", "PARSE_TIMESTAMP(text, pattern [, zone]): a TIMESTAMP", 0),
    READS("parse_timestamp", "vvv>t", NULL, 0),
    READS("parse_date", "vv>D", "PARSE_DATE(text, pattern): a DATE", 0),
    READS("parse_time", "vv>T", "PARSE_TIME(text, pattern): a TIME", PATTERN_NO_DATE),
    READS("stringtotimestamp", "vv>i", NULL, 0),
    READS("stringtotimestamp", "vvv>i", NULL, 0),
    READS(
        "unix_timestamp", "vv>i", "UNIX_TIMESTAMP(text, pattern): seconds since 1970", IN_SECONDS),
    READS("strptime", "vv>t",
        "STRPTIME(text, pattern [, zone]): a time, by a pattern like %d.%m.%Y", PATTERN_STRFTIME),
    READS("strptime", "vvv>t", NULL, PATTERN_STRFTIME),
    { 0 },
};
