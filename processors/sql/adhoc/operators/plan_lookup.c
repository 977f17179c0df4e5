/* plan_lookup.c - finds in the conditions of a join what an index can look up. See plan.h. */
#include "processors/sql/adhoc/operators/plan.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

struct needs plan_needs_of(const struct select *select, const struct exprs *columns)
{
    struct needs needs = { 0, false };
    for (size_t i = 0; i < columns->count; i++) {
        const struct sql_from *from = select->query->from;
        uint64_t bit = 1;
        for (; from && from != columns->items[i]->from; from = from->next)
            bit <<= 1;
        needs.relations |= from ? bit : 0;
        needs.outer |= !from;
    }
    return needs;
}

/* Like plan_add_columns, but without memory: it is called for each pair of a condition and a
 * relation. */
static void add_needs(const struct select *select, const struct sql_expr *expr, struct needs *needs)
{
    struct needs own = { 0, false };
    if (expr->kind == EXPR_COLUMN)
        own = plan_needs_of(select, &(struct exprs){ &expr, 1 });
    else if (expr->query)
        own = plan_needs_of(select, &plan_note(select->planner, expr->query)->outer);
    needs->relations |= own.relations;
    needs->outer |= own.outer;
    for (size_t i = 0; i < expr->arg_count; i++)
        add_needs(select, expr->args[i], needs);
}

struct needs plan_needs(const struct select *select, const struct sql_expr *expr)
{
    struct needs needs = { 0, false };
    add_needs(select, expr, &needs);
    return needs;
}

/* ---- the terms of one lookup ----------------------------------------------------------------- */

/* The conditions of a lookup, by their use. */
struct terms {
    struct select *select;
    uint64_t right;
    struct join_lookup lookup;
    struct exprs rest; /* what the lookup does not ensure */
    struct join_term *lows, *highs;
    size_t low_count, high_count;
};

enum side { SIDE_LEFT, SIDE_RIGHT, SIDE_BOTH };

static enum side side_of(const struct terms *terms, const struct sql_expr *expr)
{
    struct needs needs = plan_needs(terms->select, expr);
    if (!(needs.relations & terms->right))
        return SIDE_LEFT;
    return needs.relations == terms->right && !needs.outer ? SIDE_RIGHT : SIDE_BOTH;
}

bool plan_same_form(struct sql_type a, struct sql_type b)
{
    if (a.kind != b.kind || sql_is_nested(a))
        return sql_type_equal(a, b);
    return a.kind != SQL_DECIMAL || (a.scale == b.scale && sql_is_wide(a) == sql_is_wide(b));
}

/* Make a term of a comparison. Returns the index of the stored operand, or -1 if there is none. */
static int split_comparison(
    const struct terms *terms, const struct sql_expr *comparison, struct join_term *ret)
{
    struct sql_expr *const *args = comparison->args;
    for (int i = 0; i < 2 && plan_same_form(args[0]->type, args[1]->type); i++) {
        if (side_of(terms, args[i]) != SIDE_RIGHT || side_of(terms, args[1 - i]) != SIDE_LEFT)
            continue;
        *ret = (struct join_term){ .stored = args[i], .sought = args[1 - i] };
        return i;
    }
    return -1;
}

static bool add_equality(struct terms *terms, const struct sql_expr *condition)
{
    struct join_lookup *lookup = &terms->lookup;
    struct join_term term;
    bool nulls_match =
        sql_is_call(condition, "not", 1) && sql_is_call(condition->args[0], "is distinct", 2);
    bool equal =
        sql_is_call(condition, "=", 2) || (condition->kind == EXPR_IN && condition->arg_count == 2);
    if ((!equal && !nulls_match) ||
        split_comparison(terms, equal ? condition : condition->args[0], &term) < 0)
        return false;
    term.nulls_match = nulls_match;
    *SQL_APPEND(&terms->select->executor->arena, lookup->equal, lookup->equal_count) = term;
    return true;
}

static void add_term(struct terms *terms, struct join_term term, bool low)
{
    struct arena *arena = &terms->select->executor->arena;
    if (low)
        *SQL_APPEND(arena, terms->lows, terms->low_count) = term;
    else
        *SQL_APPEND(arena, terms->highs, terms->high_count) = term;
}

/* Return the value of a whole number or an interval that is constant, also with a minus sign. */
static bool constant_of(const struct sql_expr *expr, int64_t *ret)
{
    bool negated = sql_is_call(expr, "-", 1);
    expr = negated ? expr->args[0] : expr;
    if (expr->kind != EXPR_LITERAL || expr->constant.tag != VALUE_INT ||
        expr->constant.i == INT64_MIN)
        return false;
    *ret = negated ? -expr->constant.i : expr->constant.i;
    return true;
}

/* Add the bound that follows from x - y <= limit, or from x - y >= limit if `least` is set. */
static void add_difference(
    struct terms *terms, const struct sql_expr *difference, int64_t limit, bool least)
{
    struct join_term term;
    if (!sql_is_call(difference, "-", 2))
        return;
    enum sql_kind kind = (enum sql_kind)difference->args[0]->type.kind;
    int stored = split_comparison(terms, difference, &term);
    if (stored < 0 || (kind != SQL_BIGINT && kind != SQL_TIMESTAMP))
        return;
    term.sought = plan_shifted(
        terms->select->executor, difference->args[1 - stored], stored ? -limit : limit);
    add_term(terms, term, least == !stored);
}

/* Add the bounds of a band, such as a.time - b.time < limit or ABS(a.x - b.x) < limit. */
static void add_band(struct terms *terms, const struct sql_expr *comparison, bool greater)
{
    int64_t limit;
    int at = constant_of(comparison->args[1], &limit) ? 0 : 1;
    if (!constant_of(comparison->args[1 - at], &limit))
        return;
    const struct sql_expr *value = comparison->args[at];
    bool least = greater == !at;
    if (!sql_is_call(value, "abs", 1)) {
        add_difference(terms, value, limit, least);
    } else if (!least) {
        add_difference(terms, value->args[0], limit, false);
        add_difference(terms, value->args[0], -limit, true);
    }
}

static void add_bound(struct terms *terms, const struct sql_expr *condition)
{
    struct join_term term;
    bool strict = sql_is_call(condition, "<", 2) || sql_is_call(condition, ">", 2);
    if (!strict && !sql_is_call(condition, "<=", 2) && !sql_is_call(condition, ">=", 2))
        return;
    bool greater = condition->names[0].data[0] == '>';
    int stored = split_comparison(terms, condition, &term);
    if (stored < 0) {
        add_band(terms, condition, greater);
    } else if (!sql_is_nested(term.stored->type)) {
        term.strict = strict;
        add_term(terms, term, greater == !stored);
    }
}

/* Choose the range: two bounds of one expression, else of two, else one bound. */
static void choose_range(struct terms *terms)
{
    struct join_lookup *lookup = &terms->lookup;
    for (size_t i = 0; i < terms->low_count; i++) {
        for (size_t j = 0; j < terms->high_count; j++) {
            if (!sql_expr_equal(terms->lows[i].stored, terms->highs[j].stored))
                continue;
            lookup->low = terms->lows[i];
            lookup->high = terms->highs[j];
            return;
        }
    }
    if (terms->high_count)
        lookup->high = terms->highs[0];
    if (terms->low_count)
        *(terms->high_count ? &lookup->reach : &lookup->low) = terms->lows[0];
}

static void add_conditions(struct terms *terms, struct exprs conditions)
{
    struct executor *executor = terms->select->executor;
    for (size_t i = 0; i < conditions.count && executor_continues(executor); i++) {
        const struct sql_expr *condition = conditions.items[i];
        enum side side = side_of(terms, condition);
        if (side != SIDE_BOTH) {
            exprs_add(executor, side == SIDE_LEFT ? &terms->lookup.left : &terms->lookup.right,
                condition);
        } else if (!add_equality(terms, condition)) {
            exprs_add(executor, &terms->rest, condition);
            add_bound(terms, condition);
        }
    }
}

static size_t key_count(const struct terms *terms)
{
    return terms->lookup.equal_count + terms->low_count + terms->high_count;
}

static enum lookup_rank rank_of(const struct terms *terms)
{
    if (terms->lookup.equal_count)
        return LOOKUP_EQUAL;
    return key_count(terms) ? LOOKUP_RANGE : terms->rest.count ? LOOKUP_FILTERED : LOOKUP_CROSS;
}

/* ---- OR -------------------------------------------------------------------------------------- */

/* Return the operands of OR; for x IN (a, b), these are x IN (a) and x IN (b). */
static struct exprs operands_of(struct executor *executor, const struct sql_expr *condition)
{
    struct exprs operands = { 0 };
    if (condition->kind != EXPR_IN || condition->arg_count > JOIN_LOOKUPS_MAX) {
        plan_split(executor, condition, "or", &operands);
        return operands;
    }
    for (size_t i = 1; i < condition->arg_count; i++) {
        struct sql_expr *one = executor_alloc(executor, 1, sizeof(*one));
        *one = *condition;
        one->args = executor_alloc(executor, 2, sizeof(*one->args));
        one->args[0] = condition->args[0];
        one->args[1] = condition->args[i];
        one->arg_count = 2;
        exprs_add(executor, &operands, one);
    }
    return operands;
}

/* Make a lookup for each operand of an OR in common->rest. Returns their number, or 0 if that is no
 * better than the common lookup. */
static size_t split_or(const struct terms *common, struct exprs conditions,
    const struct sql_expr *either, struct terms **ret)
{
    struct executor *executor = common->select->executor;
    struct exprs operands = operands_of(executor, either);
    if (operands.count < 2 || operands.count > JOIN_LOOKUPS_MAX)
        return 0;
    struct terms *all = *ret = executor_alloc(executor, operands.count, sizeof(*all));
    bool keyed = false;
    for (size_t i = 0; i < operands.count; i++) {
        struct exprs parts = { 0 };
        all[i] = (struct terms){ .select = common->select, .right = common->right };
        plan_split(executor, operands.items[i], "and", &parts);
        add_conditions(&all[i], parts);
        if (!key_count(&all[i]) && all[i].rest.count)
            return 0;
        keyed |= key_count(&all[i]) > 0;
        all[i].lookup.operand = parts;
    }
    if (!keyed && key_count(common))
        return 0;
    for (size_t i = 0; i < operands.count; i++)
        add_conditions(&all[i], conditions);
    return operands.count;
}

/* ---- joins ----------------------------------------------------------------------------------- */

static void plan_term(struct select *select, struct join_term *term)
{
    term->stored = plan_expr(select, term->stored);
    term->sought = plan_expr(select, term->sought);
}

/* Let the only lookup of a SELECT deliver the wanted order, if it is that of its range. */
static void use_order(struct select *select, struct join_lookup *lookup)
{
    const struct sql_expr *sorted = lookup->low.stored ? lookup->low.stored : lookup->high.stored;
    select->in_order =
        sorted && !lookup->reach.stored && sql_expr_equal(sorted, select->wanted.expr);
    lookup->descending = select->in_order && select->wanted.descending;
}

static struct join_lookup plan_lookup(struct select *select, struct terms *terms, bool only)
{
    choose_range(terms);
    struct join_lookup lookup = terms->lookup;
    if (only && select->wanted.expr)
        use_order(select, &lookup);
    lookup.left = plan_exprs(select, lookup.left);
    lookup.right = plan_exprs(select, lookup.right);
    lookup.operand = plan_exprs(select, lookup.operand);
    for (size_t i = 0; i < lookup.equal_count; i++)
        plan_term(select, &lookup.equal[i]);
    plan_term(select, &lookup.low);
    plan_term(select, &lookup.high);
    plan_term(select, &lookup.reach);
    return lookup;
}

enum lookup_rank plan_lookups(
    struct select *select, struct exprs conditions, uint64_t right, struct join_plan *plan)
{
    struct terms common = { .select = select, .right = right }, *all = NULL;
    size_t count = 0;
    add_conditions(&common, conditions);
    for (size_t i = 0; i < common.rest.count && !count; i++)
        count = split_or(&common, conditions, common.rest.items[i], &all);
    if (!count) {
        all = &common;
        count = 1;
    }
    enum lookup_rank rank = LOOKUP_EQUAL;
    for (size_t i = 0; i < count; i++)
        rank = rank_of(&all[i]) < rank ? rank_of(&all[i]) : rank;
    if (!plan)
        return rank;
    plan->lookups = executor_alloc(select->executor, count, sizeof(*plan->lookups));
    plan->lookup_count = count;
    for (size_t i = 0; i < count; i++)
        plan->lookups[i] = plan_lookup(select, &all[i], count == 1);
    plan->conditions = plan_exprs(select, common.rest);
    return rank;
}
