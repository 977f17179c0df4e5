/* parse_nodes.h - makes the nodes of expressions, for the parse*.c files. */
#ifndef SQL_PARSE_NODES_H
#define SQL_PARSE_NODES_H

#include "processors/sql/language/parse.h"

static inline struct sql_expr *new_expr(
    struct sql_parser *parser, enum sql_expr_kind kind, uint32_t at)
{
    struct sql_expr *expr = sql_new(parser->arena, sizeof(*expr));
    expr->kind = kind;
    expr->dialect_7 = parser->dialect_7;
    expr->place =
        (struct sql_place){ at, parser->token > parser->tokens ? parser->token[-1].end : at };
    if (++parser->nodes > SQL_NODES_MAX || parser->arena->used > SQL_TREE_MAX)
        parse_fail(parser, "the statement is too complex");
    return expr;
}

static inline void add_arg(struct sql_parser *parser, struct sql_expr *expr, struct sql_expr *arg)
{
    *SQL_APPEND(parser->arena, expr->args, expr->arg_count) = arg;
}

/* Return a call of a function or an operator with up to two arguments. */
static inline struct sql_expr *new_call(
    struct sql_parser *parser, const char *name, struct sql_expr *a, struct sql_expr *b)
{
    struct sql_expr *expr = new_expr(parser, EXPR_CALL, a->place.at);
    *SQL_APPEND(parser->arena, expr->names, expr->name_count) = bytes_text(name);
    add_arg(parser, expr, a);
    if (b)
        add_arg(parser, expr, b);
    return expr;
}

static inline struct sql_expr *literal(
    struct sql_parser *parser, uint32_t at, enum sql_kind kind, struct sql_value value)
{
    struct sql_expr *expr = new_expr(parser, EXPR_LITERAL, at);
    expr->type = sql_type_of(kind);
    expr->constant = value;
    return expr;
}

static inline bool is_row(const struct sql_expr *expr)
{
    return expr->kind == EXPR_CALL && bytes_equal_text(expr->names[0], SQL_ROW);
}

#endif
