/* parse_over.c - parses what follows OVER: partitions, order and frame. See parse.h. */
#include "processors/sql/language/parse.h"

static struct sql_bound parse_bound(struct sql_parser *parser)
{
    struct sql_bound bound = { .kind = BOUND_CURRENT };
    if (parse_words(parser, "current", "row"))
        return bound;
    if (!parse_word(parser, "unbounded"))
        bound.offset = parse_expr(parser);
    if (parse_word(parser, "preceding"))
        bound.kind = bound.offset ? BOUND_PRECEDING : BOUND_FIRST;
    else if (parse_word(parser, "following"))
        bound.kind = bound.offset ? BOUND_FOLLOWING : BOUND_LAST;
    else
        parse_expected(parser, "PRECEDING or FOLLOWING");
    return bound;
}

static void parse_frame(struct sql_parser *parser, struct sql_over *over)
{
    const struct sql_token *first = parser->token;
    over->start.kind = BOUND_FIRST;
    over->end.kind = BOUND_CURRENT;
    if (parse_word(parser, "rows"))
        over->unit = FRAME_ROWS;
    else if (parse_word(parser, "groups"))
        over->unit = FRAME_GROUPS;
    else if (!parse_word(parser, "range"))
        return;
    over->framed = true;
    bool between = parse_word(parser, "between");
    over->start = parse_bound(parser);
    if (between) {
        parse_need_word(parser, "and");
        over->end = parse_bound(parser);
    }
    if (over->start.kind > over->end.kind || over->start.kind == BOUND_LAST ||
        over->end.kind == BOUND_FIRST) {
        parser->token = first;
        parse_fail(parser, "this frame ends before it starts");
    }
    if (parse_sees_word(parser, 0, "exclude"))
        parse_fail(parser, "a frame with EXCLUDE is not supported");
}

/* Return whether the name of a window follows, not one of its clauses. */
static bool sees_window_name(const struct sql_parser *parser)
{
    return parse_sees_name(parser) && !parse_sees_word(parser, 0, "partition") &&
           !parse_sees_word(parser, 0, "rows") && !parse_sees_word(parser, 0, "range") &&
           !parse_sees_word(parser, 0, "groups");
}

struct sql_over *parse_over(struct sql_parser *parser)
{
    struct sql_over *over = sql_new(parser->arena, sizeof(*over));
    if (!parse_sign(parser, "(")) {
        over->base = parse_name(parser, "( or the name of a window");
        return over;
    }
    if (sees_window_name(parser))
        over->base = parse_name(parser, "the name of a window");
    if (parse_words(parser, "partition", "by"))
        over->partition = parse_exprs(parser, &over->partition_count);
    if (parse_words(parser, "order", "by"))
        over->order = parse_order(parser, &over->order_count);
    parse_frame(parser, over);
    parse_need_sign(parser, ")");
    return over;
}

void parse_windows(struct sql_parser *parser, struct sql_query *query)
{
    do {
        struct sql_named_over named = { .name = parse_name(parser, "a name for the window") };
        if (query->window_count == SQL_NAMES_MAX)
            parse_fail(parser, "WINDOW can define at most %d windows", SQL_NAMES_MAX);
        parse_need_word(parser, "as");
        if (!parse_sees_sign(parser, 0, "("))
            parse_expected(parser, "(");
        named.over = parse_over(parser);
        *SQL_APPEND(parser->arena, query->windows, query->window_count) = named;
    } while (parse_sign(parser, ","));
}

void parse_null_treatment(struct sql_parser *parser, struct sql_expr *call)
{
    if (parse_words(parser, "respect", "nulls"))
        call->respect_nulls = true;
    else
        call->ignore_nulls |= parse_words(parser, "ignore", "nulls");
}
