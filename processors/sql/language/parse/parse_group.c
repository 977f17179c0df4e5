/* parse_group.c - parses GROUP BY, with ROLLUP, CUBE and GROUPING SETS. See parse.h. */
#include "processors/sql/language/parse/parse_nodes.h"

enum { SET_BITS = 64 };

/* Grouping sets, as in sql_query.sets. */
struct sets {
    uint64_t *masks;
    size_t count;
};

static void add_set(struct sql_parser *parser, struct sets *sets, uint64_t mask)
{
    if (sets->count == SQL_SETS_MAX)
        parse_fail(parser, "GROUP BY can have at most %d grouping sets", SQL_SETS_MAX);
    else
        *SQL_APPEND(parser->arena, sets->masks, sets->count) = mask;
}

/* Parse an expression, or any number of them in parentheses, and return their bits. */
static uint64_t parse_member(struct sql_parser *parser, struct sql_query *query)
{
    uint64_t mask = 0;
    if (parse_sees_sign(parser, 0, "(") && parse_sees_sign(parser, 1, ")")) {
        parser->token += 2;
        return mask;
    }
    struct sql_expr *expr = parse_expr(parser);
    for (size_t i = 0; i < (is_row(expr) ? expr->arg_count : 1); i++) {
        mask |= UINT64_C(1) << query->group_count % SET_BITS;
        *SQL_APPEND(parser->arena, query->groups, query->group_count) =
            is_row(expr) ? expr->args[i] : expr;
    }
    return mask;
}

static void parse_rollup(
    struct sql_parser *parser, struct sql_query *query, bool cube, struct sets *sets)
{
    size_t first = sets->count;
    add_set(parser, sets, 0);
    do {
        uint64_t mask = parse_member(parser, query);
        for (size_t end = sets->count, i = cube ? first : end - 1; i < end; i++)
            add_set(parser, sets, sets->masks[i] | mask);
    } while (parse_sign(parser, ","));
    parse_need_sign(parser, ")");
}

/* Parse an element of GROUP BY or of GROUPING SETS, and append its sets. */
static void parse_element(struct sql_parser *parser, struct sql_query *query, struct sets *sets)
{
    bool cube = parse_sees_word(parser, 0, "cube");
    if ((cube || parse_sees_word(parser, 0, "rollup")) && parse_sees_sign(parser, 1, "(")) {
        parser->token += 2;
        parse_rollup(parser, query, cube, sets);
    } else if (!parse_words(parser, "grouping", "sets")) {
        add_set(parser, sets, parse_member(parser, query));
    } else if (parse_enter(parser)) {
        parse_need_sign(parser, "(");
        do
            parse_element(parser, query, sets);
        while (parse_sign(parser, ","));
        parse_need_sign(parser, ")");
        parser->depth--;
    }
}

void parse_groups(struct sql_parser *parser, struct sql_query *query)
{
    struct sets all = { 0 };
    query->group_all = parse_word(parser, "all");
    if (query->group_all)
        return;
    add_set(parser, &all, 0);
    do {
        struct sets element = { 0 }, product = { 0 };
        parse_element(parser, query, &element);
        for (size_t i = 0; i < all.count * element.count && !*parser->error->text; i++)
            add_set(
                parser, &product, all.masks[i / element.count] | element.masks[i % element.count]);
        all = product;
    } while (!sql_tree_full(parser->arena, query->place, parser->error) && parse_sign(parser, ","));
    query->grouped = true;
    if (all.count == 1)
        return;
    if (query->group_count > SET_BITS)
        parse_fail(
            parser, "with grouping sets, GROUP BY can have at most %d expressions", SET_BITS);
    query->sets = all.masks;
    query->set_count = all.count;
}
