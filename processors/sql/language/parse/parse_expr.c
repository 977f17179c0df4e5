/* parse_expr.c - parses expressions, by the precedence of their operators. See parse.h. */
#include <errno.h>
#include <stdlib.h>

#include "processors/sql/language/parse/parse_nodes.h"
#include "processors/sql/language/parse/parse_time.h"
#include "processors/sql/language/words.h"
#include "protocol/text/c_locale.h"

/* ---- literals -------------------------------------------------------------------------------- */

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
    call->distinct = !parse_word(parser, "all") && parse_word(parser, "distinct");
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

struct sql_expr *parse_subquery(struct sql_parser *parser, enum sql_expr_kind kind, uint32_t at)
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

/* Parse an expression, or the several of a row, and the closing parenthesis. */
static struct sql_expr *parse_parenthesized(struct sql_parser *parser)
{
    struct sql_expr *expr = parse_expr(parser);
    if (parse_sees_sign(parser, 0, ","))
        expr = new_call(parser, SQL_ROW, expr, NULL);
    while (parse_sign(parser, ","))
        add_arg(parser, expr, parse_expr(parser));
    parse_need_sign(parser, ")");
    return expr;
}

static struct sql_expr *parse_primary(struct sql_parser *parser)
{
    uint32_t at = parser->token->at;
    struct sql_expr *expr = parse_literal(parser);
    if (expr)
        return expr;
    if (parse_sign(parser, "(")) {
        if (parse_sees_query(parser))
            return parse_subquery(parser, EXPR_QUERY, at);
        return parse_parenthesized(parser);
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
                /* The name shows the binder that the literal was written without quotes. */
                *SQL_APPEND(parser->arena, expr->args[1]->names, expr->args[1]->name_count) = field;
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

struct sql_expr *parse_arithmetic(struct sql_parser *parser)
{
    return parse_level(parser, 0);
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

struct sql_expr *parse_combine(
    struct sql_parser *parser, const char *name, struct sql_expr **terms, size_t count)
{
    enum { CHAIN_MAX = 16 };
    if (count > CHAIN_MAX && !parser->dialect_7 && !*parser->error->text) {
        struct sql_expr *left = parse_combine(parser, name, terms, count / 2);
        return new_call(
            parser, name, left, parse_combine(parser, name, terms + count / 2, count - count / 2));
    }
    struct sql_expr *expr = terms[0];
    for (size_t i = 1; i < count && !*parser->error->text; i++) {
        expr = new_call(parser, name, expr, terms[i]);
        expr->place.end = terms[i]->place.end;
    }
    return expr;
}

/* Parse terms with the word AND or OR between them. */
static struct sql_expr *parse_terms(struct sql_parser *parser, const char *word,
    struct sql_expr *(*parse)(struct sql_parser *parser))
{
    struct sql_expr *first = parse(parser), **terms = NULL;
    size_t count = 0;
    if (!parse_sees_word(parser, 0, word))
        return first;
    *SQL_APPEND(parser->arena, terms, count) = first;
    while (parse_word(parser, word))
        *SQL_APPEND(parser->arena, terms, count) = parse(parser);
    return parse_combine(parser, word, terms, count);
}

static struct sql_expr *parse_and(struct sql_parser *parser)
{
    return parse_terms(parser, "and", parse_not);
}

struct sql_expr *parse_expr(struct sql_parser *parser)
{
    uint32_t at = parser->token->at;
    if (!parse_enter(parser))
        return literal(parser, at, SQL_NULL, value_null());
    struct sql_expr *expr = parse_terms(parser, "or", parse_and);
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

/* Parse an expression of ORDER BY. ALL becomes EXPR_STAR. */
static struct sql_expr *parse_order_key(struct sql_parser *parser)
{
    uint32_t at = parser->token->at;
    return parse_word(parser, "all") ? new_expr(parser, EXPR_STAR, at) : parse_expr(parser);
}

struct sql_order *parse_order(struct sql_parser *parser, size_t *ret_count)
{
    struct sql_order *orders = NULL;
    *ret_count = 0;
    do {
        struct sql_order order = { .expr = parse_order_key(parser),
            .dialect_7 = parser->dialect_7 };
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
