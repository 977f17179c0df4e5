/* parse_query.c - parses SELECT and VALUES, and what combines them. See parse.h. */
#include "processors/sql/language/parse.h"

static struct sql_item *parse_items(struct sql_parser *parser, size_t *ret_count)
{
    struct sql_item *items = NULL;
    *ret_count = 0;
    do {
        struct sql_item item = { .expr = parse_expr(parser) };
        item.named = parse_word(parser, "as") || parse_sees_name(parser);
        if (item.named && parser->token->kind == TOKEN_STRING)
            item.name = parser->token++->text;
        else if (item.named)
            item.name = parse_name(parser, "a name for the column");
        *SQL_APPEND(parser->arena, items, *ret_count) = item;
    } while (parse_sign(parser, ",") && !parse_sees_word(parser, 0, "from"));
    return items;
}

/* VALUES (1, 'a'), (2, 'b') */
static void parse_values(struct sql_parser *parser, struct sql_query *query)
{
    size_t width = 0;
    do {
        size_t count;
        parse_need_sign(parser, "(");
        struct sql_expr **row = parse_exprs(parser, &count);
        if (query->row_count && count != width)
            parse_fail(parser, "this row has %zu values, but the first one has %zu", count, width);
        parse_need_sign(parser, ")");
        width = count;
        for (size_t i = 0; i < count; i++)
            *SQL_APPEND(parser->arena, query->values, query->value_count) = row[i];
        query->row_count++;
    } while (parse_sign(parser, ","));
}

static struct sql_query *parse_select(struct sql_parser *parser)
{
    struct sql_query *query = sql_new(parser->arena, sizeof(*query));
    query->place.at = parser->token->at;
    query->dialect_7 = parser->dialect_7;
    if (parse_word(parser, "values")) {
        parse_values(parser, query);
        return query;
    }
    if (parse_sign(parser, "(")) {
        query = parse_query(parser);
        parse_need_sign(parser, ")");
        return query;
    }
    parse_need_word(parser, "select");
    query->distinct = parse_word(parser, "distinct");
    if (!query->distinct)
        (void)parse_word(parser, "all");
    query->items = parse_items(parser, &query->item_count);
    if (parse_word(parser, "from"))
        query->from = parse_from(parser);
    if (parse_word(parser, "where"))
        query->where = parse_expr(parser);
    if (parse_words(parser, "group", "by"))
        query->groups = parse_exprs(parser, &query->group_count);
    if (parse_word(parser, "having"))
        query->having = parse_expr(parser);
    if (parse_word(parser, "window"))
        parse_windows(parser, query);
    query->place.end = parser->token > parser->tokens ? parser->token[-1].end : query->place.at;
    return query;
}

static struct sql_with *parse_with(struct sql_parser *parser)
{
    struct sql_with *first = NULL, **end = &first;
    bool recursive = parse_word(parser, "recursive");
    do {
        struct sql_with *with = sql_new(parser->arena, sizeof(*with));
        with->recursive = recursive;
        with->place = (struct sql_place){ parser->token->at, parser->token->end };
        with->name = parse_name(parser, "a name for the query");
        if (parse_sees_sign(parser, 0, "("))
            with->column_names = parse_names(parser, &with->column_name_count);
        parse_need_word(parser, "as");
        parse_need_sign(parser, "(");
        with->query = parse_query(parser);
        parse_need_sign(parser, ")");
        *end = with;
        end = &with->next;
    } while (parse_sign(parser, ","));
    return first;
}

static enum sql_set parse_set(struct sql_parser *parser)
{
    if (parse_word(parser, "union")) {
        if (parse_word(parser, "all"))
            return SET_UNION_ALL;
        (void)parse_word(parser, "distinct");
        return SET_UNION;
    }
    if (parse_word(parser, "intersect"))
        return parse_word(parser, "all") ? SET_INTERSECT_ALL : SET_INTERSECT;
    if (parse_word(parser, "except"))
        return parse_word(parser, "all") ? SET_EXCEPT_ALL : SET_EXCEPT;
    return SET_NONE;
}

/* Parse ORDER BY, LIMIT and OFFSET. */
static void parse_order_limit(struct sql_parser *parser, struct sql_query *query)
{
    if (parse_words(parser, "order", "by"))
        query->order = parse_order(parser, &query->order_count);
    if (parse_word(parser, "limit"))
        query->limit = parse_expr(parser);
    if (parse_word(parser, "offset")) {
        query->offset = parse_expr(parser);
        if (!parse_word(parser, "rows"))
            (void)parse_word(parser, "row");
    }
    if (parse_words(parser, "fetch", "first") || parse_words(parser, "fetch", "next")) {
        query->limit = parse_expr(parser);
        if (!parse_word(parser, "rows"))
            (void)parse_word(parser, "row");
        parse_need_word(parser, "only");
    }
}

static void parse_emit(struct sql_parser *parser, struct sql_query *query)
{
    if (!parse_word(parser, "emit"))
        return;
    if (parse_word(parser, "changes"))
        query->emit = EMIT_CHANGES;
    else if (parse_word(parser, "final"))
        query->emit = EMIT_FINAL;
    else if (parse_word(parser, "every"))
        query->emit = EMIT_EVERY;
    else
        parse_expected(parser, "CHANGES, FINAL or EVERY");
    if (query->emit == EMIT_EVERY)
        query->every_ms = parse_interval(parser);
}

struct sql_query *parse_query(struct sql_parser *parser)
{
    struct sql_with *with = NULL;
    if (!parse_enter(parser))
        return sql_new(parser->arena, sizeof(struct sql_query));
    if (parse_word(parser, "with"))
        with = parse_with(parser);
    struct sql_query *query = parse_select(parser), *last = query;
    /* A query in parentheses that has its own ORDER BY, LIMIT, UNION or WITH can't be combined. */
    bool finished = query->order || query->limit || query->other || query->with;
    for (enum sql_set set; (set = parse_set(parser));) {
        struct sql_query *other = parse_select(parser);
        if (finished || other->order || other->limit || other->other || other->with)
            parse_fail(parser,
                "a query in parentheses with ORDER BY, LIMIT, WITH or UNION can't be "
                "combined: write SELECT * FROM (query) AS name");
        other->set = set;
        last = last->other = other;
        finished = false;
    }
    if (with && query->with)
        parse_fail(parser, "this query has two lists of WITH");
    if (with)
        query->with = with;
    if (parse_words(parser, "partition", "by"))
        query->partition = parse_exprs(parser, &query->partition_count);
    parse_order_limit(parser, query);
    parse_emit(parser, query);
    if (!query->limit)
        parse_order_limit(parser, query); /* ksqlDB: EMIT CHANGES LIMIT 5 */
    parser->depth--;
    return query;
}
