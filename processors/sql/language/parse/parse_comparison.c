/*
 * parse_comparison.c - parses comparisons, IN, BETWEEN, LIKE and IS. See parse.h.
 *
 * Comparisons of rows, and those with ANY and ALL, are rewritten with AND, OR and plain subqueries.
 */
#include "processors/sql/language/parse/parse_nodes.h"
#include "protocol/base/mem.h"

/* An operand, and what is needed to use it more than once. */
struct operand {
    struct sql_expr *expr;
    const struct sql_token *first;
    size_t nodes_before; /* sql_parser.nodes at its start */
};

static struct sql_expr *negate(struct sql_parser *parser, struct sql_expr *expr)
{
    return new_call(parser, "not", expr, NULL);
}

static struct sql_expr *truth(struct sql_parser *parser, bool value)
{
    return literal(parser, parser->token->at, SQL_BOOLEAN, value_int(value));
}

static struct sql_expr *unknown(struct sql_parser *parser)
{
    return literal(parser, parser->token->at, SQL_NULL, value_null());
}

/* Count the nodes since the start of the operand once more, because the tree will share them. */
static void count_again(struct sql_parser *parser, const struct operand *operand)
{
    parser->nodes += parser->nodes - operand->nodes_before;
}

/* ---- rows ------------------------------------------------------------------------------------ */

/* Compare two values, or two rows column by column. */
static struct sql_expr *compare(
    struct sql_parser *parser, const char *name, struct sql_expr *a, struct sql_expr *b)
{
    if (!is_row(a) || !is_row(b))
        return new_call(parser, name, a, b);
    size_t count = a->arg_count;
    if (count != b->arg_count)
        parse_fail(parser, "a row of %zu values is compared with one of %zu", count, b->arg_count);
    if (*parser->error->text)
        return a;
    if (strcmp(name, "<>") == 0 || !strchr("<>", *name)) {
        struct sql_expr **terms = sql_new(parser->arena, count * sizeof(*terms));
        for (size_t i = 0; i < count; i++)
            terms[i] = *parser->error->text ? a : compare(parser, name, a->args[i], b->args[i]);
        return parse_combine(parser, *name == '=' ? "and" : "or", terms, count);
    }
    struct sql_expr *expr = compare(parser, name, a->args[count - 1], b->args[count - 1]);
    for (size_t i = count - 1; i-- && !*parser->error->text;) {
        struct sql_expr *tie =
            new_call(parser, "and", compare(parser, "=", a->args[i], b->args[i]), expr);
        expr = new_call(
            parser, "or", compare(parser, *name == '<' ? "<" : ">", a->args[i], b->args[i]), tie);
    }
    return expr;
}

/* ---- subqueries that are read more than once ------------------------------------------------- */

/* Go back to a token, to make another copy of what starts there. */
static void rewind_to(struct sql_parser *parser, const struct sql_token *token)
{
    enum { TOKEN_NODES = 16 }; /* nested copies grow exponentially, so refuse them early */
    if (parser->token > token)
        parser->nodes += TOKEN_NODES * (size_t)(parser->token - token);
    parser->token = *parser->error->text ? parser->last : token;
}

/* Return the name under which a rewritten condition reads a column of its subquery. */
static struct bytes column_name(struct sql_parser *parser, size_t index)
{
    char *text = mem_printf("(column %zu)", index + 1);
    struct bytes name = sql_copy(parser->arena, bytes_text(text));
    mem_free(text);
    return name;
}

static struct sql_expr *column(struct sql_parser *parser, size_t index)
{
    struct sql_expr *expr = new_expr(parser, EXPR_COLUMN, parser->token[-1].at);
    *SQL_APPEND(parser->arena, expr->names, expr->name_count) = column_name(parser, index);
    return expr;
}

/* Parse the query at `start`, which must have `width` columns, and return (SELECT item FROM
 * (query)) as an expression of this kind. */
static struct sql_expr *select_from(struct sql_parser *parser, const struct sql_token *start,
    size_t width, enum sql_expr_kind kind, struct sql_expr *item)
{
    rewind_to(parser, start);
    struct sql_expr *expr = parse_subquery(parser, kind, start->at);
    expr->query = sql_select_all(parser->arena, expr->query);
    expr->query->items[0].expr = item;
    struct sql_from *from = expr->query->from;
    from->all_named = true;
    for (size_t i = 0; i < width && !*parser->error->text; i++)
        *SQL_APPEND(parser->arena, from->column_names, from->column_name_count) =
            column_name(parser, i);
    return expr;
}

static struct sql_expr *select_aggregate(
    struct sql_parser *parser, const struct sql_token *start, const char *name)
{
    return select_from(
        parser, start, 1, EXPR_QUERY, new_call(parser, name, column(parser, 0), NULL));
}

static struct sql_expr *new_case(struct sql_parser *parser, struct sql_expr **args, size_t count)
{
    struct sql_expr *expr = new_expr(parser, EXPR_CASE, args[0]->place.at);
    for (size_t i = 0; i < count; i++)
        add_arg(parser, expr, args[i]);
    return expr;
}

/* Parse the query of `value name ALL (query)`, where `name` is not <>. The result is true without
 * rows. Otherwise the extreme values decide, and a NULL among the values turns true into NULL. */
static struct sql_expr *parse_all(
    struct sql_parser *parser, const char *name, const struct operand *value)
{
    const struct sql_token *start = parser->token;
    if (*name == '=')
        count_again(parser, value);
    struct sql_expr *holds = new_call(
        parser, name, value->expr, select_aggregate(parser, start, *name == '<' ? "min" : "max"));
    if (*name == '=')
        holds = new_call(parser, "and", holds,
            new_call(parser, name, value->expr, select_aggregate(parser, start, "min")));
    struct sql_expr *rows = new_call(parser, "count", truth(parser, true), NULL);
    struct sql_expr *values = new_call(parser, "count", column(parser, 0), NULL);
    struct sql_expr *known[] = { new_call(parser, "=", rows, values), truth(parser, true),
        unknown(parser) };
    holds = new_call(parser, "and", holds,
        select_from(parser, start, 1, EXPR_QUERY, new_case(parser, known, ARRAY_COUNT(known))));
    return new_call(parser, "or", holds,
        negate(parser, select_from(parser, start, 1, EXPR_EXISTS, truth(parser, true))));
}

/* Return whether one of the values of a row is NULL. */
static struct sql_expr *has_null(struct sql_parser *parser, const struct sql_expr *row)
{
    struct sql_expr **terms = sql_new(parser->arena, row->arg_count * sizeof(*terms));
    for (size_t i = 0; i < row->arg_count; i++)
        terms[i] =
            *parser->error->text ? row->args[i] : new_call(parser, "is null", row->args[i], NULL);
    return parse_combine(parser, "or", terms, row->arg_count);
}

/* Return the row of all columns of a subquery. */
static struct sql_expr *columns(struct sql_parser *parser, size_t width)
{
    struct sql_expr *row = new_call(parser, SQL_ROW, column(parser, 0), NULL);
    for (size_t i = 1; i < width && !*parser->error->text; i++)
        add_arg(parser, row, column(parser, i));
    return row;
}

/* Return whether the query at `start` has a row whose comparison with `row` is true, or NULL. */
static struct sql_expr *exists_row(struct sql_parser *parser, const struct operand *row,
    const struct sql_token *start, bool is_true)
{
    size_t width = row->expr->arg_count;
    rewind_to(parser, row->first);
    struct sql_expr *copy = parse_arithmetic(parser);
    struct sql_expr *equal = compare(parser, "=", copy, columns(parser, width));
    struct sql_expr *exists = select_from(parser, start, width, EXPR_EXISTS, truth(parser, true));
    exists->query->where = is_true ? equal : new_call(parser, "is null", equal, NULL);
    return exists;
}

/* Parse the query of `row IN (query)`. For a row without NULL, only those of the query's rows that
 * have one can make the result NULL. That saves comparing each row with each. */
static struct sql_expr *parse_row_in_query(struct sql_parser *parser, const struct operand *row)
{
    const struct sql_token *start = parser->token;
    struct sql_expr *equal = exists_row(parser, row, start, true);
    struct sql_expr *undecided = exists_row(parser, row, start, false);
    struct sql_expr *undecided_there = exists_row(parser, row, start, false);
    struct sql_query *there = undecided_there->query;
    there->where = new_call(
        parser, "and", has_null(parser, columns(parser, row->expr->arg_count)), there->where);
    struct sql_expr *choice[] = { has_null(parser, row->expr), undecided, undecided_there };
    struct sql_expr *args[] = { equal, truth(parser, true),
        new_case(parser, choice, ARRAY_COUNT(choice)), unknown(parser), truth(parser, false) };
    return new_case(parser, args, ARRAY_COUNT(args));
}

static struct sql_expr *parse_in_query(struct sql_parser *parser, const struct operand *value)
{
    if (is_row(value->expr))
        return parse_row_in_query(parser, value);
    struct sql_expr *expr = parse_subquery(parser, EXPR_IN_QUERY, value->expr->place.at);
    add_arg(parser, expr, value->expr);
    return expr;
}

/* ---- IN, BETWEEN and LIKE -------------------------------------------------------------------- */

static struct sql_expr *parse_in(struct sql_parser *parser, const struct operand *value)
{
    size_t count, nodes = parser->nodes - value->nodes_before;
    parse_need_sign(parser, "(");
    if (parse_sees_query(parser))
        return parse_in_query(parser, value);
    struct sql_expr **list = parse_exprs(parser, &count);
    parse_need_sign(parser, ")");
    if (is_row(value->expr)) {
        parser->nodes += count * nodes;
        for (size_t i = 0; i < count && !*parser->error->text; i++)
            list[i] = compare(parser, "=", value->expr, list[i]);
        return parse_combine(parser, "or", list, count);
    }
    struct sql_expr *expr = new_expr(parser, EXPR_IN, value->expr->place.at);
    add_arg(parser, expr, value->expr);
    for (size_t i = 0; i < count; i++)
        add_arg(parser, expr, list[i]);
    return expr;
}

static struct sql_expr *parse_between(struct sql_parser *parser, const struct operand *value)
{
    count_again(parser, value);
    struct sql_expr *low = parse_arithmetic(parser);
    parse_need_word(parser, "and");
    struct sql_expr *high = parse_arithmetic(parser);
    return new_call(parser, "and", new_call(parser, ">=", value->expr, low),
        new_call(parser, "<=", value->expr, high));
}

static struct sql_expr *parse_like(
    struct sql_parser *parser, const char *name, struct sql_expr *value)
{
    struct sql_expr *expr = new_call(parser, name, value, parse_arithmetic(parser));
    if (parse_word(parser, "escape"))
        add_arg(parser, expr, parse_arithmetic(parser));
    return expr;
}

/* Take RLIKE or REGEXP if a pattern follows. Otherwise the word can be the name of a column. */
static bool parse_regexp_word(struct sql_parser *parser)
{
    return parser->token < parser->last && parser->token[1].kind == TOKEN_STRING &&
           (parse_word(parser, "rlike") || parse_word(parser, "regexp"));
}

/* Parse [NOT] IN, BETWEEN or LIKE after a value. Returns false if none follows. */
static bool parse_predicate(struct sql_parser *parser, struct operand *value)
{
    bool negated = parse_sees_word(parser, 0, "not") && !parse_sees_word(parser, 1, "null");
    parser->token += negated;
    if (parse_word(parser, "in")) {
        value->expr = parse_in(parser, value);
    } else if (parse_word(parser, "between")) {
        value->expr = parse_between(parser, value);
    } else if (parse_word(parser, "like")) {
        value->expr = parse_like(parser, "like", value->expr);
    } else if (parse_word(parser, "ilike")) {
        value->expr = parse_like(parser, "ilike", value->expr);
    } else if (parse_regexp_word(parser)) {
        value->expr = new_call(parser, "regexp_like", value->expr, parse_arithmetic(parser));
    } else {
        if (negated)
            parse_expected(parser, "IN, BETWEEN or LIKE");
        return false;
    }
    if (negated)
        value->expr = negate(parser, value->expr);
    return true;
}

/* ---- comparisons ----------------------------------------------------------------------------- */

static struct operand parse_first(struct sql_parser *parser)
{
    struct operand operand = { NULL, parser->token, parser->nodes };
    operand.expr = parse_arithmetic(parser);
    return operand;
}

static const struct comparison {
    const char *sign, *name, *opposite;
} comparisons[] = { { "=", "=", "<>" }, { "==", "=", "<>" }, { "<>", "<>", "=" },
    { "!=", "<>", "=" }, { "<=", "<=", ">" }, { ">=", ">=", "<" }, { "<", "<", ">=" },
    { ">", ">", "<=" } };

/* Parse ANY, SOME or ALL with its query. Returns NULL if none follows. */
static struct sql_expr *parse_quantified(
    struct sql_parser *parser, const struct comparison *comparison, const struct operand *value)
{
    bool any = parse_sees_word(parser, 0, "any") || parse_sees_word(parser, 0, "some");
    if ((!any && !parse_sees_word(parser, 0, "all")) || !parse_sees_sign(parser, 1, "("))
        return NULL;
    parser->token += 2;
    if (!parse_sees_query(parser))
        parse_expected(parser, "a query; ARRAY_CONTAINS searches an array");
    const char *for_all = any ? comparison->opposite : comparison->name;
    bool is_in = strcmp(for_all, "<>") == 0;
    struct sql_expr *expr =
        is_in ? parse_in_query(parser, value) : parse_all(parser, for_all, value);
    return any == is_in ? expr : negate(parser, expr);
}

/* Parse the sign and the right side of a comparison. Returns false if none follows. */
static bool parse_compared(struct sql_parser *parser, struct operand *left)
{
    size_t i = 0;
    while (i < ARRAY_COUNT(comparisons) && !parse_sign(parser, comparisons[i].sign))
        i++;
    if (i == ARRAY_COUNT(comparisons))
        return false;
    struct sql_expr *quantified = parse_quantified(parser, &comparisons[i], left);
    if (quantified) {
        left->expr = quantified;
        return true;
    }
    struct operand right = parse_first(parser);
    while (!parser->dialect_7 && parse_predicate(parser, &right))
        continue;
    if (is_row(left->expr))
        count_again(parser, left);
    left->expr = compare(parser, comparisons[i].name, left->expr, right.expr);
    return true;
}

static struct sql_expr *parse_is(struct sql_parser *parser, struct sql_expr *value)
{
    bool negated = parse_word(parser, "not");
    struct sql_expr *expr;
    if (parse_words(parser, "distinct", "from")) {
        struct operand right = parse_first(parser);
        while (!parser->dialect_7 &&
               (parse_predicate(parser, &right) || parse_compared(parser, &right)))
            continue;
        expr = compare(parser, "is distinct", value, right.expr);
    } else if (parse_word(parser, "null") || parse_word(parser, "unknown")) {
        expr = new_call(parser, "is null", value, NULL);
    } else {
        bool is_true = parse_word(parser, "true");
        if (!is_true && !parse_word(parser, "false"))
            parse_expected(parser, "NULL, TRUE, FALSE or DISTINCT FROM");
        expr = new_call(parser, "is distinct", value, truth(parser, is_true));
        negated = !negated;
    }
    return negated ? negate(parser, expr) : expr;
}

/* Parse a test with IS, or PostgreSQL's ISNULL and NOTNULL. Returns false if none follows. */
static bool parse_test(struct sql_parser *parser, struct operand *value)
{
    if (parse_word(parser, "is"))
        value->expr = parse_is(parser, value->expr);
    else if (!parser->dialect_7 && parse_word(parser, "isnull"))
        value->expr = new_call(parser, "is null", value->expr, NULL);
    else if (!parser->dialect_7 && parse_word(parser, "notnull"))
        value->expr = negate(parser, new_call(parser, "is null", value->expr, NULL));
    else
        return false;
    return true;
}

struct sql_expr *parse_comparison(struct sql_parser *parser)
{
    struct operand left = parse_first(parser);
    while (parse_compared(parser, &left) || parse_predicate(parser, &left) ||
           parse_test(parser, &left))
        continue;
    return left.expr;
}
