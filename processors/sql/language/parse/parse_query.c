/* parse_query.c - parses SELECT and VALUES, and what combines them. See parse.h. */
#include "processors/sql/language/parse/parse_nodes.h"
#include "processors/sql/language/words.h"

struct sql_from *sql_new_from(struct arena *arena, struct sql_place place)
{
    struct sql_from *from = sql_new(arena, sizeof(*from));
    from->place = place;
    from->window.grace_ms = from->before_ms = from->after_ms = from->within_grace_ms = -1;
    return from;
}

struct sql_query *sql_select_all(struct arena *arena, struct sql_query *query)
{
    struct sql_query *outer = sql_new(arena, sizeof(*outer));
    struct sql_expr *star = sql_new(arena, sizeof(*star));
    *star = (struct sql_expr){ .kind = EXPR_STAR, .place = query->place };
    *SQL_APPEND(arena, outer->items, outer->item_count) = (struct sql_item){ .expr = star };
    outer->place = query->place;
    outer->dialect_7 = query->dialect_7;
    outer->from = sql_new_from(arena, query->place);
    outer->from->kind = FROM_QUERY;
    outer->from->query = query;
    return outer;
}

static bool sees_query_clause(const struct sql_parser *parser, size_t ahead)
{
    static const char *const words[] = { "union", "intersect", "except", "order", "limit" };
    bool sees = false;
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        sees |= parse_sees_word(parser, ahead, words[i]);
    return sees;
}

bool parse_sees_query(const struct sql_parser *parser)
{
    size_t open = 0;
    while (open <= SQL_DEPTH_MAX && parse_sees_sign(parser, open, "("))
        open++;
    if (!parse_sees_word(parser, open, "select") && !parse_sees_word(parser, open, "with") &&
        !parse_sees_word(parser, open, "values"))
        return false;
    /* ((query) + 1) is no query: look at what follows each of the parentheses. */
    for (size_t at = open, depth = open; open && parser->token + at < parser->last; at++) {
        depth += parse_sees_sign(parser, at, "(");
        if (!parse_sees_sign(parser, at, ")") || --depth >= open)
            continue;
        open = depth;
        if (!parse_sees_sign(parser, at + 1, ")") && !sees_query_clause(parser, at + 1))
            return false;
    }
    return true;
}

/* ---- SELECT and VALUES ----------------------------------------------------------------------- */

/* Parse the columns that a star leaves out: EXCEPT (a, b), or EXCLUDE (a, b). */
static void parse_excluded(struct sql_parser *parser, struct sql_expr *star)
{
    bool except = parse_sees_word(parser, 0, "except") || parse_sees_word(parser, 0, "exclude");
    if (!except || !parse_sees_sign(parser, 1, "("))
        return;
    parser->token += 2;
    star->args = parse_exprs(parser, &star->arg_count);
    parse_need_sign(parser, ")");
}

static struct sql_item *parse_items(struct sql_parser *parser, size_t *ret_count)
{
    struct sql_item *items = NULL;
    *ret_count = 0;
    do {
        struct sql_item item = { .expr = parse_expr(parser) };
        if (item.expr->kind == EXPR_STAR)
            parse_excluded(parser, item.expr);
        item.after_number = parse_sees_alias(parser) && parser->token[-1].kind == TOKEN_NUMBER;
        item.named = parse_word(parser, "as") || parse_sees_alias(parser);
        if (item.named && item.expr->kind == EXPR_STAR && !parser->dialect_7)
            parse_fail(parser, "* stands for several columns, so it can't have a name");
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

/* Parse a SELECT, VALUES, or a query in parentheses. */
static struct sql_query *parse_select(struct sql_parser *parser)
{
    struct sql_query *query = sql_new(parser->arena, sizeof(*query));
    query->place.at = parser->token->at;
    query->dialect_7 = parser->dialect_7;
    if (parse_word(parser, "values")) {
        parse_values(parser, query);
        query->place.end = parser->token[-1].end;
        return query;
    }
    if (parse_sign(parser, "(")) {
        query = parse_outer_query(parser);
        parse_need_sign(parser, ")");
        return query;
    }
    parse_need_word(parser, "select");
    query->distinct = parse_word(parser, "distinct");
    if (!query->distinct)
        (void)parse_word(parser, "all");
    else if (parse_sees_word(parser, 0, "on"))
        parse_fail(parser, "in place of DISTINCT ON, write QUALIFY ROW_NUMBER() OVER (PARTITION BY "
                           "... ORDER BY ...) = 1");
    query->items = parse_items(parser, &query->item_count);
    if (parse_word(parser, "from"))
        query->from = parse_from(parser);
    if (parse_word(parser, "where"))
        query->where = parse_expr(parser);
    if (parse_words(parser, "group", "by"))
        parse_groups(parser, query);
    if (parse_word(parser, "having"))
        query->having = parse_expr(parser);
    if (parse_word(parser, "window"))
        parse_windows(parser, query);
    if (parse_word(parser, "qualify"))
        query->qualify = parse_expr(parser);
    if (!query->window_count && parse_word(parser, "window"))
        parse_windows(parser, query);
    query->place.end = parser->token > parser->tokens ? parser->token[-1].end : query->place.at;
    return query;
}

/* ---- whole queries --------------------------------------------------------------------------- */

static struct sql_with *parse_with(struct sql_parser *parser)
{
    struct sql_with *first = NULL, **end = &first;
    bool recursive = parse_word(parser, "recursive");
    size_t count = 0;
    do {
        struct sql_with *with = sql_new(parser->arena, sizeof(*with));
        with->recursive = recursive;
        with->place = (struct sql_place){ parser->token->at, parser->token->end };
        with->name = parse_name(parser, "a name for the query");
        for (const struct sql_with *other = first; other; other = other->next) {
            if (word_same(other->name, with->name))
                parse_fail(parser, "WITH has two queries %.*s", BYTES_ARG(with->name));
        }
        if (count++ == SQL_NAMES_MAX)
            parse_fail(parser, "WITH can have at most %d queries", SQL_NAMES_MAX);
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

/* Take INTERSECT if `intersect` is set, otherwise UNION or EXCEPT. */
static enum sql_set parse_set(struct sql_parser *parser, bool intersect)
{
    static const struct {
        const char *word;
        enum sql_set distinct, all;
    } sets[] = { { "union", SET_UNION, SET_UNION_ALL }, { "except", SET_EXCEPT, SET_EXCEPT_ALL },
        { "intersect", SET_INTERSECT, SET_INTERSECT_ALL } };
    for (size_t i = 0; i < ARRAY_COUNT(sets); i++) {
        if ((sets[i].distinct == SET_INTERSECT) != intersect || !parse_word(parser, sets[i].word))
            continue;
        return parse_word(parser, "distinct") || !parse_word(parser, "all") ? sets[i].distinct
                                                                            : sets[i].all;
    }
    return SET_NONE;
}

/* Return the query as a plain SELECT, or a chain of them, to which a set operation can be added. */
static struct sql_query *as_operand(struct sql_parser *parser, struct sql_query *query, bool first)
{
    if (query->emit || query->partition_count)
        parse_fail(parser, "EMIT and PARTITION BY must stand at the end of the whole query");
    bool plain = !query->order && !query->limit && !query->offset && !query->with &&
                 !query->row_count && (first || !query->other);
    return plain ? query : sql_select_all(parser->arena, query);
}

/* Parse a chain of INTERSECT, or one of UNION and EXCEPT, which have a lower precedence. */
static struct sql_query *parse_chain(struct sql_parser *parser, bool intersect)
{
    struct sql_query *first = intersect ? parse_select(parser) : parse_chain(parser, true);
    struct sql_query *last = NULL;
    for (enum sql_set set; (set = parse_set(parser, intersect));) {
        if (!last)
            last = first = as_operand(parser, first, true);
        while (last->other)
            last = last->other;
        last->other =
            as_operand(parser, intersect ? parse_select(parser) : parse_chain(parser, true), false);
        last->other->set = set;
    }
    return first;
}

static void parse_rows_word(struct sql_parser *parser)
{
    if (!parse_word(parser, "rows"))
        (void)parse_word(parser, "row");
}

/* Parse what follows FETCH FIRST. */
static struct sql_expr *parse_fetch(struct sql_parser *parser)
{
    bool one = parse_sees_word(parser, 0, "row") || parse_sees_word(parser, 0, "rows");
    struct sql_expr *count =
        one ? literal(parser, parser->token->at, SQL_BIGINT, value_int(1)) : parse_expr(parser);
    parse_rows_word(parser);
    if (parse_sees_word(parser, 0, "with"))
        parse_fail(parser, "in place of WITH TIES, write QUALIFY RANK() OVER (ORDER BY ...) <= n");
    parse_need_word(parser, "only");
    return count;
}

/* Parse LIMIT or FETCH, and OFFSET, in any order. */
static void parse_limits(struct sql_parser *parser, struct sql_query *query)
{
    for (;;) {
        if (!query->limit && parse_word(parser, "limit")) {
            query->limit = parse_word(parser, "all") ? NULL : parse_expr(parser);
        } else if (!query->limit && (parse_words(parser, "fetch", "first") ||
                                        parse_words(parser, "fetch", "next"))) {
            query->limit = parse_fetch(parser);
        } else if (!query->offset && parse_word(parser, "offset")) {
            query->offset = parse_expr(parser);
            parse_rows_word(parser);
        } else {
            return;
        }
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

/* Parse the clauses at the end of a query. If it has them already, in parentheses, it becomes a
 * subquery. */
static struct sql_query *parse_ending(struct sql_parser *parser, struct sql_query *query)
{
    struct sql_query end = { 0 };
    if (parse_words(parser, "partition", "by"))
        query->partition = parse_exprs(parser, &query->partition_count);
    if (parse_words(parser, "order", "by"))
        end.order = parse_order(parser, &end.order_count);
    parse_limits(parser, &end);
    parse_emit(parser, query);
    parse_limits(parser, &end); /* ksqlDB: EMIT CHANGES LIMIT 5 */
    if (!end.order && !end.limit && !end.offset)
        return query;
    if (query->limit || query->offset || (query->row_count && end.order)) {
        struct sql_query *inner = query;
        query = sql_select_all(parser->arena, inner);
        query->emit = inner->emit;
        query->every_ms = inner->every_ms;
        inner->emit = EMIT_DEFAULT;
    }
    if (end.order) {
        query->order = end.order;
        query->order_count = end.order_count;
    }
    query->limit = end.limit;
    query->offset = end.offset;
    return query;
}

struct sql_query *parse_outer_query(struct sql_parser *parser)
{
    struct sql_with *with = NULL;
    if (!parse_enter(parser))
        return sql_new(parser->arena, sizeof(struct sql_query));
    if (parse_word(parser, "with"))
        with = parse_with(parser);
    struct sql_query *query = parse_chain(parser, false);
    if (with && query->with)
        query = as_operand(parser, query, true);
    query = parse_ending(parser, query);
    if (with)
        query->with = with;
    parser->depth--;
    return query;
}

struct sql_query *parse_query(struct sql_parser *parser)
{
    struct sql_query *query = parse_outer_query(parser);
    if ((query->emit || query->partition_count) && !parser->dialect_7)
        parse_fail(parser, "EMIT and PARTITION BY must stand at the end of the whole query");
    return query;
}
