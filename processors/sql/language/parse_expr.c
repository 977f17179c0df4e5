/* parse_expr.c - parses expressions, by the precedence of their operators. See parse.h. */
#include <errno.h>
#include <stdlib.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/language/parse_time.h"
#include "processors/sql/language/words.h"
#include "protocol/text/c_locale.h"

static struct sql_expr *new_expr(struct sql_parser *parser, enum sql_expr_kind kind, uint32_t at)
{
    struct sql_expr *expr = sql_new(parser->arena, sizeof(*expr));
    expr->kind = kind;
    expr->place =
        (struct sql_place){ at, parser->token > parser->tokens ? parser->token[-1].end : at };
    if (++parser->nodes > SQL_NODES_MAX || parser->arena->used > SQL_TREE_MAX)
        parse_fail(parser, "the statement is too complex");
    return expr;
}

struct sql_expr *parse_new_expr(struct sql_parser *parser, enum sql_expr_kind kind, uint32_t at)
{
    return new_expr(parser, kind, at);
}

static void add_arg(struct sql_parser *parser, struct sql_expr *expr, struct sql_expr *arg)
{
    *SQL_APPEND(parser->arena, expr->args, expr->arg_count) = arg;
}

/* Return a call of a function or an operator with up to two arguments. */
static struct sql_expr *new_call(
    struct sql_parser *parser, const char *name, struct sql_expr *a, struct sql_expr *b)
{
    struct sql_expr *expr = new_expr(parser, EXPR_CALL, a->place.at);
    *SQL_APPEND(parser->arena, expr->names, expr->name_count) = bytes_text(name);
    add_arg(parser, expr, a);
    if (b)
        add_arg(parser, expr, b);
    return expr;
}

/* ---- literals -------------------------------------------------------------------------------- */

static struct sql_expr *literal(
    struct sql_parser *parser, uint32_t at, enum sql_kind kind, struct sql_value value)
{
    struct sql_expr *expr = new_expr(parser, EXPR_LITERAL, at);
    expr->type = sql_type_of(kind);
    expr->constant = value;
    return expr;
}

static struct sql_expr *parse_number(struct sql_parser *parser)
{
    struct sql_expr *number = literal(parser, parser->token->at, SQL_NULL, value_null());
    number->place.end = parser->token->end;
    parse_number_value(parser, number);
    return number;
}

/* Parse a literal. Returns NULL if the next token does not begin one. */
static struct sql_expr *parse_literal(struct sql_parser *parser)
{
    const struct sql_token *token = parser->token;
    uint32_t at = token->at;
    if (token->kind == TOKEN_NUMBER)
        return parse_number(parser);
    if (token->kind == TOKEN_STRING || token->kind == TOKEN_BYTES) {
        parser->token++;
        return literal(parser, at, token->kind == TOKEN_STRING ? SQL_VARCHAR : SQL_BYTES,
            value_text(token->text.data, token->text.len));
    }
    if (parse_word(parser, "null"))
        return literal(parser, at, SQL_NULL, value_null());
    if (parse_word(parser, "true"))
        return literal(parser, at, SQL_BOOLEAN, value_int(1));
    if (parse_word(parser, "false"))
        return literal(parser, at, SQL_BOOLEAN, value_int(0));
    return parse_time_literal(parser);
}

/* ---- calls ----------------------------------------------------------------------------------- */

/* Parse what follows ORDER BY in the call of an aggregate. */
static void parse_call_order(struct sql_parser *parser, struct sql_expr *call)
{
    struct sql_order *order = parse_order(parser, &call->order_count);
    for (size_t i = 0; i < call->order_count; i++) {
        add_arg(parser, call, order[i].expr);
        order[i].expr = NULL;
    }
    call->order = order;
}

static void parse_within_group(struct sql_parser *parser, struct sql_expr *call)
{
    if (call->order_count || !parse_words(parser, "within", "group"))
        return;
    parse_need_sign(parser, "(");
    parse_need_word(parser, "order");
    parse_need_word(parser, "by");
    parse_call_order(parser, call);
    parse_need_sign(parser, ")");
}

/* Parse what follows the name of a function. */
static struct sql_expr *parse_call(struct sql_parser *parser)
{
    uint32_t at = parser->token->at;
    struct sql_expr *call = new_expr(parser, EXPR_CALL, at);
    *SQL_APPEND(parser->arena, call->names, call->name_count) = parser->token++->text;
    parse_need_sign(parser, "(");
    call->distinct = parse_word(parser, "distinct");
    if (parse_sees_sign(parser, 0, "*") && parse_sees_sign(parser, 1, ")")) {
        parser->token++;
        add_arg(parser, call, new_expr(parser, EXPR_STAR, parser->token[-1].at));
    } else if (!parse_sees_sign(parser, 0, ")")) {
        bool extract = word_equal(call->names[0], "extract") && parse_sees_word(parser, 1, "from");
        if (extract) { /* EXTRACT(HOUR FROM x) */
            struct bytes unit = parser->token->text;
            add_arg(parser, call,
                literal(parser, parser->token->at, SQL_VARCHAR, value_text(unit.data, unit.len)));
            parser->token += 2;
        }
        do
            add_arg(parser, call, parse_expr(parser));
        while (parse_sign(parser, ","));
        parse_time_call(parser, call);
        parse_null_treatment(parser, call);
        if (parse_words(parser, "order", "by"))
            parse_call_order(parser, call);
        parse_null_treatment(parser, call);
    }
    parse_need_sign(parser, ")");
    parse_within_group(parser, call);
    parse_null_treatment(parser, call);
    if (parse_sees_word(parser, 0, "filter") && parse_sees_sign(parser, 1, "(")) {
        parser->token += 2;
        parse_need_word(parser, "where");
        call->filter = parse_expr(parser);
        parse_need_sign(parser, ")");
    }
    if (parse_word(parser, "over"))
        call->over = parse_over(parser);
    call->place.end = parser->token[-1].end;
    return call;
}

static struct sql_expr *parse_case(struct sql_parser *parser)
{
    struct sql_expr *expr = new_expr(parser, EXPR_CASE, parser->token[-1].at), *subject = NULL;
    size_t subject_nodes = parser->nodes;
    if (!parse_sees_word(parser, 0, "when"))
        subject = parse_expr(parser);
    subject_nodes = parser->nodes - subject_nodes;
    while (parse_word(parser, "when")) {
        parser->nodes += subject_nodes;
        struct sql_expr *condition = parse_expr(parser);
        add_arg(parser, expr, subject ? new_call(parser, "=", subject, condition) : condition);
        parse_need_word(parser, "then");
        add_arg(parser, expr, parse_expr(parser));
    }
    if (!expr->arg_count)
        parse_expected(parser, "WHEN");
    add_arg(parser, expr,
        parse_word(parser, "else") ? parse_expr(parser)
                                   : literal(parser, parser->token->at, SQL_NULL, value_null()));
    parse_need_word(parser, "end");
    expr->place.end = parser->token[-1].end;
    return expr;
}

static struct sql_expr *parse_cast(struct sql_parser *parser)
{
    struct sql_expr *expr = new_expr(parser, EXPR_CAST, parser->token[-1].at);
    expr->cast.tries = word_equal(parser->token[-1].text, "try_cast") && !parser->dialect_7;
    parse_need_sign(parser, "(");
    add_arg(parser, expr, parse_expr(parser));
    parse_need_word(parser, "as");
    parse_cast_type(parser, expr);
    parse_need_sign(parser, ")");
    expr->place.end = parser->token[-1].end;
    return expr;
}

/* Return whether a query follows an opening parenthesis. */
static bool sees_query(const struct sql_parser *parser)
{
    return parse_sees_word(parser, 0, "select") || parse_sees_word(parser, 0, "with") ||
           parse_sees_word(parser, 0, "values");
}

static struct sql_expr *parse_subquery(
    struct sql_parser *parser, enum sql_expr_kind kind, uint32_t at)
{
    struct sql_query *query = parse_query(parser);
    parse_need_sign(parser, ")");
    struct sql_expr *expr = new_expr(parser, kind, at);
    expr->query = query;
    return expr;
}

/* Parse a column, with the names of its relation and of its fields. */
static struct sql_expr *parse_column(struct sql_parser *parser)
{
    struct sql_expr *expr = new_expr(parser, EXPR_COLUMN, parser->token->at);
    do {
        if (expr->name_count && parse_sign(parser, "*")) {
            expr->kind = EXPR_STAR;
            break;
        }
        *SQL_APPEND(parser->arena, expr->names, expr->name_count) =
            parse_name(parser, "a value or a column");
    } while (parse_sign(parser, "."));
    expr->place.end = parser->token > parser->tokens ? parser->token[-1].end : expr->place.at;
    return expr;
}

static struct sql_expr *parse_primary(struct sql_parser *parser)
{
    uint32_t at = parser->token->at;
    struct sql_expr *expr = parse_literal(parser);
    if (expr)
        return expr;
    if (parse_sign(parser, "(")) {
        if (sees_query(parser))
            return parse_subquery(parser, EXPR_QUERY, at);
        expr = parse_expr(parser);
        parse_need_sign(parser, ")");
        return expr;
    }
    if (parse_sign(parser, "*"))
        return new_expr(parser, EXPR_STAR, at);
    if (parse_word(parser, "case"))
        return parse_case(parser);
    if (parse_word(parser, "cast") || parse_word(parser, "try_cast"))
        return parse_cast(parser);
    if (parse_sees_word(parser, 0, "exists") && parse_sees_sign(parser, 1, "(")) {
        parser->token += 2;
        return parse_subquery(parser, EXPR_EXISTS, at);
    }
    if ((expr = parse_form(parser)))
        return expr;
    /* LEFT, RIGHT and the like are functions, too. */
    if (parser->token->kind == TOKEN_WORD && parse_sees_sign(parser, 1, "("))
        return parse_call(parser);
    return parse_column(parser);
}

/* ---- operators ------------------------------------------------------------------------------- */

/* Parse what can follow a value: [index], .field, ::type, ->, ->> and AT TIME ZONE. */
static struct sql_expr *parse_postfix(struct sql_parser *parser)
{
    struct sql_expr *expr = parse_primary(parser);
    for (;;) {
        if (parse_sign(parser, "[")) {
            expr = new_call(parser, "[]", expr, parse_expr(parser));
            parse_need_sign(parser, "]");
        } else if (parse_sign(parser, "::")) {
            struct sql_expr *cast = new_expr(parser, EXPR_CAST, expr->place.at);
            add_arg(parser, cast, expr);
            parse_cast_type(parser, cast);
            expr = cast;
        } else if (parse_sees_sign(parser, 0, "->") || parse_sees_sign(parser, 0, "->>")) {
            const char *name = parse_sees_sign(parser, 0, "->") ? "->" : "->>";
            parser->token++;
            if (parse_sees_name(parser)) { /* ksqlDB's address->city */
                struct bytes field = parser->token->text;
                uint32_t at = parser->token++->at;
                expr = new_call(parser, name, expr,
                    literal(parser, at, SQL_VARCHAR, value_text(field.data, field.len)));
            } else {
                expr = new_call(parser, name, expr, parse_primary(parser));
            }
        } else if (parse_at_time_zone(parser)) {
            expr = new_call(parser, "at time zone", expr, parse_primary(parser));
        } else if (expr->kind != EXPR_LITERAL && parse_sign(parser, ".")) {
            struct bytes field = parse_name(parser, "the name of a field");
            expr = new_call(parser, ".", expr,
                literal(
                    parser, parser->token[-1].at, SQL_VARCHAR, value_text(field.data, field.len)));
        } else {
            break;
        }
    }
    return expr;
}

static struct sql_expr *parse_unary(struct sql_parser *parser)
{
    while (parse_sign(parser, "+"))
        continue;
    uint32_t at = parser->token->at;
    if (!parse_sign(parser, "-"))
        return parse_postfix(parser);
    if (parser->token->kind == TOKEN_NUMBER &&
        bytes_equal_text(parser->token->text, "9223372036854775808")) {
        parser->token++;
        return literal(parser, at, SQL_BIGINT, value_int(INT64_MIN));
    }
    if (!parse_enter(parser))
        return literal(parser, at, SQL_NULL, value_null());
    struct sql_expr *expr = parse_unary(parser);
    parser->depth--;
    if (expr->kind == EXPR_LITERAL && expr->type.kind == SQL_BIGINT &&
        expr->constant.i != INT64_MIN)
        return literal(parser, at, SQL_BIGINT, value_int(-expr->constant.i));
    if (expr->kind == EXPR_LITERAL && expr->type.kind == SQL_DOUBLE) {
        expr->constant = value_double(-expr->constant.d);
        expr->place.at = at;
        return expr;
    }
    expr = new_call(parser, "-", expr, NULL);
    expr->place.at = at;
    return expr;
}

/* Parse a chain of operators of one level, from left to right. */
static struct sql_expr *parse_level(struct sql_parser *parser, int level)
{
    static const char *const levels[3][4] = { { "||" }, { "+", "-" }, { "*", "/", "%" } };
    if (level == 3)
        return parse_unary(parser);
    struct sql_expr *expr = parse_level(parser, level + 1);
    for (bool found = true; found;) {
        found = false;
        for (size_t i = 0; i < 4 && levels[level][i] && !found; i++) {
            if (!parse_sign(parser, levels[level][i]))
                continue;
            expr = new_call(parser, levels[level][i], expr, parse_level(parser, level + 1));
            found = true;
        }
    }
    return expr;
}

struct sql_expr *parse_operand(struct sql_parser *parser)
{
    if (!parse_enter(parser))
        return literal(parser, parser->token->at, SQL_NULL, value_null());
    struct sql_expr *expr = parse_level(parser, 0);
    parser->depth--;
    return expr;
}

static struct sql_expr *parse_in(struct sql_parser *parser, struct sql_expr *value)
{
    parse_need_sign(parser, "(");
    struct sql_expr *expr;
    if (sees_query(parser)) {
        expr = parse_subquery(parser, EXPR_IN_QUERY, value->place.at);
        add_arg(parser, expr, value);
        return expr;
    }
    expr = new_expr(parser, EXPR_IN, value->place.at);
    add_arg(parser, expr, value);
    do
        add_arg(parser, expr, parse_expr(parser));
    while (parse_sign(parser, ","));
    parse_need_sign(parser, ")");
    expr->place.end = parser->token[-1].end;
    return expr;
}

/* Parse BETWEEN. `value` is used in both comparisons, so its `nodes` are counted again. */
static struct sql_expr *parse_between(
    struct sql_parser *parser, struct sql_expr *value, size_t nodes)
{
    parser->nodes += nodes;
    struct sql_expr *low = parse_level(parser, 0);
    parse_need_word(parser, "and");
    struct sql_expr *high = parse_level(parser, 0);
    return new_call(
        parser, "and", new_call(parser, ">=", value, low), new_call(parser, "<=", value, high));
}

static struct sql_expr *parse_like(
    struct sql_parser *parser, const char *name, struct sql_expr *value)
{
    struct sql_expr *expr = new_call(parser, name, value, parse_level(parser, 0));
    if (parse_word(parser, "escape"))
        add_arg(parser, expr, parse_level(parser, 0));
    return expr;
}

/* Take RLIKE or REGEXP if a pattern follows. Otherwise the word can be the name of a column. */
static bool parse_regexp_word(struct sql_parser *parser)
{
    return parser->token < parser->last && parser->token[1].kind == TOKEN_STRING &&
           (parse_word(parser, "rlike") || parse_word(parser, "regexp"));
}

static struct sql_expr *parse_is(struct sql_parser *parser, struct sql_expr *value)
{
    bool negated = parse_word(parser, "not");
    struct sql_expr *expr;
    if (parse_word(parser, "distinct")) {
        parse_need_word(parser, "from");
        expr = new_call(parser, "is distinct", value, parse_level(parser, 0));
    } else if (parse_word(parser, "null")) {
        expr = new_call(parser, "is null", value, NULL);
    } else {
        struct sql_expr *truth = parse_literal(parser);
        if (!truth || truth->type.kind != SQL_BOOLEAN)
            parse_expected(parser, "NULL, TRUE, FALSE or DISTINCT FROM");
        expr = new_call(parser, "is distinct", value,
            truth ? truth : literal(parser, value->place.at, SQL_NULL, value_null()));
        negated = !negated;
    }
    return negated ? new_call(parser, "not", expr, NULL) : expr;
}

static struct sql_expr *parse_comparison(struct sql_parser *parser)
{
    static const char *const signs[][2] = { { "=", "=" }, { "==", "=" }, { "<>", "<>" },
        { "!=", "<>" }, { "<=", "<=" }, { ">=", ">=" }, { "<", "<" }, { ">", ">" } };
    size_t nodes = parser->nodes;
    struct sql_expr *expr = parse_level(parser, 0);
    for (bool found = true; found;) {
        found = false;
        for (size_t i = 0; i < ARRAY_COUNT(signs) && !found; i++) {
            found = parse_sign(parser, signs[i][0]);
            if (found)
                expr = new_call(parser, signs[i][1], expr, parse_level(parser, 0));
        }
        if (found)
            continue;
        bool negated = parse_sees_word(parser, 0, "not") && !parse_sees_word(parser, 1, "null");
        parser->token += negated;
        const struct sql_expr *before = expr;
        if (parse_word(parser, "in"))
            expr = parse_in(parser, expr);
        else if (parse_word(parser, "between"))
            expr = parse_between(parser, expr, parser->nodes - nodes);
        else if (parse_word(parser, "like"))
            expr = parse_like(parser, "like", expr);
        else if (parse_word(parser, "ilike"))
            expr = parse_like(parser, "ilike", expr);
        else if (parse_regexp_word(parser))
            expr = new_call(parser, "regexp_like", expr, parse_level(parser, 0));
        else if (!negated && parse_word(parser, "is"))
            expr = parse_is(parser, expr);
        found = expr != before;
        if (negated && !found)
            parse_expected(parser, "IN, BETWEEN or LIKE");
        else if (negated)
            expr = new_call(parser, "not", expr, NULL);
    }
    return expr;
}

static struct sql_expr *parse_not(struct sql_parser *parser)
{
    uint32_t at = parser->token->at;
    if (!parse_word(parser, "not"))
        return parse_comparison(parser);
    if (!parse_enter(parser))
        return literal(parser, at, SQL_NULL, value_null());
    struct sql_expr *expr = new_call(parser, "not", parse_not(parser), NULL);
    parser->depth--;
    expr->place.at = at;
    return expr;
}

static struct sql_expr *parse_and(struct sql_parser *parser)
{
    struct sql_expr *expr = parse_not(parser);
    while (parse_word(parser, "and"))
        expr = new_call(parser, "and", expr, parse_not(parser));
    return expr;
}

struct sql_expr *parse_expr(struct sql_parser *parser)
{
    uint32_t at = parser->token->at;
    if (!parse_enter(parser))
        return literal(parser, at, SQL_NULL, value_null());
    struct sql_expr *expr = parse_and(parser);
    while (parse_word(parser, "or"))
        expr = new_call(parser, "or", expr, parse_and(parser));
    parser->depth--;
    return expr;
}

struct sql_expr **parse_exprs(struct sql_parser *parser, size_t *ret_count)
{
    struct sql_expr **exprs = NULL;
    *ret_count = 0;
    do
        *SQL_APPEND(parser->arena, exprs, *ret_count) = parse_expr(parser);
    while (parse_sign(parser, ","));
    return exprs;
}

struct sql_order *parse_order(struct sql_parser *parser, size_t *ret_count)
{
    struct sql_order *orders = NULL;
    *ret_count = 0;
    do {
        struct sql_order order = { .expr = parse_expr(parser), .dialect_7 = parser->dialect_7 };
        order.descending = parse_word(parser, "desc");
        if (!order.descending)
            (void)parse_word(parser, "asc");
        if (parse_word(parser, "nulls")) {
            order.nulls_first = parse_word(parser, "first");
            if (!order.nulls_first)
                parse_need_word(parser, "last");
        }
        *SQL_APPEND(parser->arena, orders, *ret_count) = order;
    } while (parse_sign(parser, ","));
    return orders;
}
