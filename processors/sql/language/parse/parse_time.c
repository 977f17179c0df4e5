/* parse_time.c - see parse_time.h. */
#include "processors/sql/language/parse/parse_time.h"

#include "processors/sql/language/convert_time.h"
#include "processors/sql/language/parse/parse_nodes.h"
#include "processors/sql/language/words.h"
#include "processors/sql/time/calendar.h"
#include "processors/sql/time/interval.h"
#include "processors/sql/time/zone.h"
#include "protocol/base/mem.h"
#include "protocol/text/quantity.h"

static const struct sql_token *ahead(const struct sql_parser *parser, size_t count)
{
    return (size_t)(parser->last - parser->token) > count ? parser->token + count : parser->last;
}

static bool is_any_of(struct bytes word, const char *const *words)
{
    while (*words && !word_equal(word, *words))
        words++;
    return *words;
}

/* ---- intervals ------------------------------------------------------------------------------- */

bool sql_interval_text(struct bytes text, int64_t *ret_ms)
{
    int64_t ms;
    if (!sql_interval_read(text, &ms) || ms < 0)
        return false;
    *ret_ms = ms;
    return true;
}

static bool is_value(const struct sql_token *token)
{
    return token->kind == TOKEN_NUMBER || token->kind == TOKEN_STRING;
}

static bool is_unit(const struct sql_token *token)
{
    return token->kind == TOKEN_WORD && interval_is_unit(token->text);
}

/* Return whether a value and its unit follow, perhaps after a sign. */
static bool sees_part(const struct sql_parser *parser, size_t skipped)
{
    skipped += parse_sees_sign(parser, skipped, "-") || parse_sees_sign(parser, skipped, "+");
    return is_value(ahead(parser, skipped)) && is_unit(ahead(parser, skipped + 1));
}

/* Take a unit with its precision, which has no effect: DAY (3), SECOND (2, 3). */
static struct bytes take_unit(struct sql_parser *parser)
{
    struct bytes unit = parser->token->text;
    if (!is_unit(parser->token)) {
        parse_expected(parser, "a unit such as SECOND, DAY or MONTH");
        return unit;
    }
    parser->token++;
    if (parse_sees_sign(parser, 0, "(") && ahead(parser, 1)->kind == TOKEN_NUMBER) {
        parser->token += 2;
        if (parse_sign(parser, ",") && parser->token->kind == TOKEN_NUMBER)
            parser->token++;
        parse_need_sign(parser, ")");
    }
    return unit;
}

static bool has_letter(struct bytes text)
{
    bool found = false;
    for (size_t i = 0; i < text.len; i++)
        found |= c_isalpha(text.data[i]) && c_tolower(text.data[i]) != 'e';
    return found;
}

/* Read a text that no unit follows. A name after a bare number is more likely a unit that we don't
 * know than the name of a column. */
static const char *read_alone(
    const struct sql_parser *parser, struct bytes text, struct interval *ret)
{
    static const char *const clauses[] = { "preceding", "following", "grace", "asc", "desc",
        "nulls", "offset", "fetch", "window", "qualify", "partition", NULL };
    const struct sql_token *next = parser->token;
    if (!has_letter(text) && !memchr(text.data, ':', text.len) && !parser->dialect_7 &&
        next->kind == TOKEN_WORD && parse_sees_name(parser) && !is_any_of(next->text, clauses))
        return interval_add(ret, text, next->text);
    return interval_read(text, ret);
}

/* Take a value and what says its unit. Returns an error text or NULL. */
static const char *take_part(struct sql_parser *parser, struct interval *ret)
{
    const struct sql_token *value = parser->token++;
    bool text = value->kind == TOKEN_STRING;
    /* Dialect 7 took the units that it did not know as the name of the column. */
    bool alias =
        text && parser->dialect_7 && !quantity_unit(parser->token->text, QUANTITY_INTERVAL);
    if (text && has_letter(value->text) && is_unit(parser->token) && !alias &&
        parser->token->text.len > 2)
        return "this interval has its unit twice; AS gives a column its name";
    if (text && (!is_unit(parser->token) || has_letter(value->text)))
        return read_alone(parser, value->text, ret);
    if (alias)
        return interval_add(ret, value->text, parser->token->text) ? interval_read(value->text, ret)
                                                                   : NULL;
    struct bytes unit = take_unit(parser);
    if (!parse_sees_word(parser, 0, "to") || !is_unit(ahead(parser, 1)))
        return interval_add(ret, value->text, unit);
    parser->token++;
    return interval_read_fields(value->text, unit, take_unit(parser), ret);
}

/* Take what follows the word INTERVAL: one or more parts, as in 1 DAY 2 HOURS. */
static struct interval take_interval(struct sql_parser *parser)
{
    struct interval sum = { 0 };
    do {
        struct interval part = { 0 };
        bool negative = !parse_sign(parser, "+") && parse_sign(parser, "-");
        const struct sql_token *value = parser->token;
        if (!is_value(value)) {
            parse_expected(parser, "a time such as INTERVAL '5' SECOND");
            break;
        }
        const char *fault = take_part(parser, &part);
        part.count *= negative && !fault ? -1 : 1;
        fault = fault ? fault : interval_sum(&sum, part);
        if (fault) {
            parser->token = value;
            parse_fail(parser, "%s", fault);
        }
    } while (is_value(parser->token) && sees_part(parser, 0));
    return *parser->error->text ? (struct interval){ 0, INTERVAL_MS } : sum;
}

static int64_t take_ms(struct sql_parser *parser, bool has_sign)
{
    (void)parse_word(parser, "interval");
    const struct sql_token *value = parser->token;
    struct interval interval = take_interval(parser);
    if (interval.unit == INTERVAL_MS && (has_sign || interval.count >= 0))
        return interval.count;
    parser->token = value;
    parse_fail(parser, interval.unit == INTERVAL_MS
                           ? "this interval can't be negative"
                           : "months and years have no fixed length: write the number of days");
    return 0;
}

int64_t parse_interval(struct sql_parser *parser)
{
    return take_ms(parser, false);
}

int64_t parse_signed_interval(struct sql_parser *parser)
{
    return take_ms(parser, true);
}

static struct sql_expr *interval_node(struct sql_parser *parser, uint32_t at, struct interval value)
{
    enum sql_kind kind = value.unit == INTERVAL_MONTHS ? SQL_MONTHS : SQL_INTERVAL;
    return literal(parser, at, kind, value_int(value.count));
}

/* Parse (n) DAY, which is n times one day. */
static struct sql_expr *parse_computed_interval(struct sql_parser *parser, uint32_t at)
{
    struct interval one = { 0 };
    parse_need_sign(parser, "(");
    struct sql_expr *count = parse_expr(parser);
    parse_need_sign(parser, ")");
    const char *fault = interval_add(&one, bytes_text("1"), take_unit(parser));
    if (fault)
        parse_fail(parser, "%s", fault);
    struct sql_expr *call = new_call(parser, "*", count, interval_node(parser, at, one));
    call->place.at = at;
    return call;
}

/* ---- types and literals ---------------------------------------------------------------------- */

/* Return the number of tokens of WITH [LOCAL] TIME ZONE or WITHOUT TIME ZONE, or 0. */
static size_t zone_words(const struct sql_parser *parser, size_t skipped)
{
    size_t count = 1 + parse_sees_word(parser, skipped + 1, "local");
    bool found =
        (parse_sees_word(parser, skipped, "with") || parse_sees_word(parser, skipped, "without")) &&
        parse_sees_word(parser, skipped + count, "time") &&
        parse_sees_word(parser, skipped + count + 1, "zone");
    return found ? count + 2 : 0;
}

void parse_time_type(struct sql_parser *parser, struct sql_type *type)
{
    struct interval one = { 0 };
    if (type->kind == SQL_TIMESTAMP ||
        (type->kind == SQL_TIME && parse_sees_word(parser, 0, "without")))
        parser->token += zone_words(parser, 0);
    if (type->kind != SQL_INTERVAL || !is_unit(parser->token) || !parse_sees_word(parser, 1, "to"))
        return;
    (void)interval_add(&one, bytes_text("0"), take_unit(parser));
    parse_need_word(parser, "to");
    parse_need_word(parser, one.unit == INTERVAL_MONTHS ? "month" : "second");
    type->kind = one.unit == INTERVAL_MONTHS ? SQL_MONTHS : SQL_INTERVAL;
}

/* Read a local time and the name of its zone: 2026-01-31 10:00 Europe/Berlin. */
static bool read_with_zone(struct sql_parser *parser, struct bytes text, struct sql_value *ret)
{
    char error[ZONE_ERROR_SIZE];
    const uint8_t *blank = text.len ? memrchr(text.data, ' ', text.len) : NULL;
    if (!blank)
        return false;
    struct bytes local = bytes_of(text.data, (size_t)(blank - text.data));
    struct bytes name = bytes_of(blank + 1, text.len - local.len - 1);
    int64_t time, as_written;
    if (!name.len || !c_isalpha(name.data[0]) || !sql_time_read(local, &time) ||
        !sql_local_time_read(local, &as_written) || time != as_written || !zone_covers(time))
        return false;
    struct zone *zone = zone_load(name, error);
    if (!zone) {
        parse_fail(parser, "%s", error);
        return false;
    }
    *ret = value_int(zone_instant(zone, time));
    mem_free(zone);
    return true;
}

/* Parse the text of a literal. In dialect 7, a DATE is a TIMESTAMP, and an error is the row's. */
static struct sql_expr *parse_typed_text(struct sql_parser *parser, uint32_t at, enum sql_kind kind)
{
    struct bytes text = parser->token->text;
    struct sql_value value = value_text(text.data, text.len);
    if (parser->dialect_7) {
        parser->token++;
        struct sql_expr *cast = new_expr(parser, EXPR_CAST, at);
        cast->type = sql_type_of(kind == SQL_DATE ? SQL_TIMESTAMP : kind);
        add_arg(parser, cast, literal(parser, at, SQL_VARCHAR, value));
        return cast;
    }
    /* DATE with a time of day keeps it. */
    kind = kind == SQL_DATE && text.len && memchr(text.data, ':', text.len) ? SQL_TIMESTAMP : kind;
    const char *fault = kind == SQL_TIMESTAMP ? sql_time_literal_fault(text) : NULL;
    if (fault)
        parse_fail(parser, "%s", fault);
    else if (sql_text_read(text, sql_type_of(kind), &value) ||
             (kind == SQL_TIMESTAMP && read_with_zone(parser, text, &value)))
        parser->token++;
    else
        parse_fail(parser, "this is not a %s",
            kind == SQL_DATE   ? "DATE such as '2026-01-31'"
            : kind == SQL_TIME ? "TIME such as '10:30:00'"
                               : "TIMESTAMP such as '2026-01-31 10:30:00'");
    return literal(parser, at, kind, value);
}

struct sql_expr *parse_time_literal(struct sql_parser *parser)
{
    uint32_t at = parser->token->at;
    if (parse_sees_word(parser, 0, "interval")) {
        bool computed = parse_sees_sign(parser, 1, "(");
        if (!computed && !is_value(ahead(parser, 1)) &&
            (parser->dialect_7 || !sees_part(parser, 1)))
            return NULL;
        parser->token++;
        return computed ? parse_computed_interval(parser, at)
                        : interval_node(parser, at, take_interval(parser));
    }
    bool stamp =
        parse_sees_word(parser, 0, "timestamp") || parse_sees_word(parser, 0, "timestamptz");
    enum sql_kind kind = stamp                                ? SQL_TIMESTAMP
                         : parse_sees_word(parser, 0, "date") ? SQL_DATE
                         : parse_sees_word(parser, 0, "time") ? SQL_TIME
                                                              : SQL_NULL;
    size_t words = 1 + (stamp ? zone_words(parser, 1) : 0);
    if (kind == SQL_NULL || ahead(parser, words)->kind != TOKEN_STRING)
        return NULL;
    parser->token += words;
    return parse_typed_text(parser, at, kind);
}

/* ---- calls ----------------------------------------------------------------------------------- */

static struct sql_expr *unit_node(struct sql_parser *parser, uint32_t at, struct bytes name)
{
    return literal(parser, at, SQL_VARCHAR, value_text(name.data, name.len));
}

bool parse_at_time_zone(struct sql_parser *parser)
{
    bool found = parse_sees_word(parser, 2, "zone") && parse_words(parser, "at", "time");
    parser->token += found;
    return found;
}

void parse_time_call(struct sql_parser *parser, struct sql_expr *call)
{
    static const char *const with_unit[] = { "timestampadd", "timestampsub", "timestampdiff",
        "dateadd", "date_add", "datesub", "datediff", "date_diff", "timeadd", "timesub", NULL };
    struct sql_expr *first = call->arg_count ? call->args[0] : NULL;
    if (call->arg_count == 3 && first->kind == EXPR_COLUMN && first->name_count == 1 &&
        is_any_of(call->names[0], with_unit)) {
        call->args[0] = unit_node(parser, first->place.at, first->names[0]);
    } else if (call->arg_count == 1 && word_equal(call->names[0], "floor") &&
               ahead(parser, 1)->kind == TOKEN_WORD && parse_word(parser, "to")) {
        const struct sql_token *unit = parser->token++;
        call->names[0] = bytes_text("date_trunc");
        call->args[0] = unit_node(parser, unit->at, unit->text);
        *SQL_APPEND(parser->arena, call->args, call->arg_count) = first;
    }
}
