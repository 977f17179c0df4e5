/* bind_names.c - resolves the names of columns. See bind.h. */
#include <stdio.h>

#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/text/nearest.h"

/* ---- the values of names --------------------------------------------------------------------- */

/* Copy an unbound expression, and attach all its columns to the relation `from`. Errors in the copy
 * are reported at `place`, because the original is in the text of another statement. */
static struct sql_expr *copy_for(struct sql_binder *binder, const struct sql_expr *expr,
    struct sql_from *from, struct sql_place place)
{
    struct sql_expr *copy = sql_new(binder->arena, sizeof(*copy));
    *copy = *expr;
    copy->place = place;
    copy->from = expr->kind == EXPR_COLUMN ? from : NULL;
    copy->args = sql_new(binder->arena, (expr->arg_count + 1) * sizeof(*copy->args));
    if (++binder->depth > SQL_TREE_DEPTH_MAX)
        bind_fail(binder, place, "this column depends on itself, or has more than %d levels",
            SQL_TREE_DEPTH_MAX);
    for (size_t i = 0; i < expr->arg_count && bind_steps(binder, 1, place); i++)
        copy->args[i] = copy_for(binder, expr->args[i], from, place);
    binder->depth--;
    return copy;
}

static const struct sql_expr *definition_of(const struct sql_from *from, size_t column)
{
    const struct sql_relation *relation = from->relation;
    bool declared = relation && relation->definitions && column < relation->column_count;
    return declared ? relation->definitions[column].expr : NULL;
}

bool bind_is_computed(const struct bind_name *name)
{
    return definition_of(name->from, name->column);
}

/* Return the value of a column. For a computed column, that is its expression. */
static struct sql_expr *column_value(
    struct sql_binder *binder, struct sql_from *from, size_t column, struct sql_place place)
{
    const struct sql_expr *definition = definition_of(from, column);
    if (!definition)
        return bind_new_column(binder, place, from, column);
    struct sql_expr *expr = copy_for(binder, definition, from, place);
    bind_expr(binder, expr);
    return expr;
}

static struct sql_expr *field_value(
    struct sql_binder *binder, struct sql_expr *whole, struct bytes field)
{
    return bind_new_call(binder, ".", whole,
        bind_new_literal(binder, whole->place, SQL_VARCHAR, value_text(field.data, field.len)));
}

static struct sql_expr *merged_value(struct sql_binder *binder, struct sql_expr *left,
    const struct bind_merge *merge, struct sql_place place)
{
    if (!merge)
        return left;
    struct sql_expr *right = bind_value(binder, merge->right, false, place);
    if (merge->join == JOIN_RIGHT)
        return right;
    return bind_new_call(
        binder, "coalesce", merged_value(binder, left, merge->before, place), right);
}

struct sql_expr *bind_value(
    struct sql_binder *binder, const struct bind_name *name, bool qualified, struct sql_place place)
{
    struct sql_expr *value =
        name->inner ? bind_export(binder, name->from,
                          bind_value(binder, name->inner, qualified, place), name->name)
                    : column_value(binder, name->from, name->column, place);
    if (name->field.data)
        value = field_value(binder, value, name->field);
    return qualified ? value : merged_value(binder, value, name->merge, place);
}

/* ---- columns --------------------------------------------------------------------------------- */

struct found {
    const struct bind_name *name;
    size_t parts; /* of the dotted name that name the column */
    int count;    /* number of columns with this name */
    bool exact;   /* the letter case matches, too */
};

/* Look for a column, with its relation if there are two parts. An exact match wins over one in
 * another letter case. */
static struct found search(const struct bind_scope *scope, const struct bytes *parts, size_t count)
{
    struct found found = { 0 };
    for (size_t i = scope->first; i < scope->name_count; i++) {
        const struct bind_name *name = &scope->names[i];
        if (!word_same(name->name, parts[count - 1]) ||
            (count == 2 ? !word_same(name->relation, parts[0]) : name->joined))
            continue;
        bool exact = bytes_equal(name->name, parts[count - 1]);
        if (found.count && ((name->pseudo && found.name->from == name->from &&
                                bytes_equal(found.name->relation, name->relation)) ||
                               (found.exact && !exact)))
            continue;
        found = (struct found){ name, count, exact && !found.exact ? 1 : found.count + 1, exact };
    }
    return found;
}

static struct found search_scope(
    struct sql_binder *binder, const struct bind_scope *scope, const struct sql_expr *expr)
{
    struct found found = { 0 };
    if (!bind_steps(binder, scope->name_count, expr->place))
        return found;
    if (expr->name_count > 1)
        found = search(scope, expr->names, 2);
    return found.count ? found : search(scope, expr->names, 1);
}

bool bind_has_column(struct sql_binder *binder, struct bytes name)
{
    return bind_steps(binder, binder->scope->name_count, binder->query->place) &&
           search(binder->scope, &name, 1).count;
}

static void refuse_column(struct sql_binder *binder, const struct sql_expr *expr)
{
    for (const struct bind_scope *scope = binder->scope; scope; scope = scope->outer) {
        if (scope->closed && search_scope(binder, scope, expr).count)
            bind_fail(binder, expr->place,
                "a query in FROM can't use the columns of the relations beside it; join it with "
                "ON");
    }
    struct bytes name = expr->names[expr->name_count > 1 ? 1 : 0];
    char wanted[NEAREST_NAME_MAX + 1];
    struct nearest nearest;
    (void)snprintf(wanted, sizeof(wanted), "%.*s", BYTES_ARG(name));
    nearest_init(&nearest, wanted);
    for (size_t i = 0; i < binder->scope->name_count; i++)
        nearest_offer_bytes(&nearest, binder->scope->names[i].name);
    if (expr->name_count > 1 && bind_has_column(binder, name))
        bind_fail(binder, expr->place, "there is no relation %.*s with a column %s",
            BYTES_ARG(expr->names[0]), wanted);
    const char *best = nearest.best;
    const struct sql_from *only = binder->query->from;
    bool undeclared = only && !only->next && only->relation && !only->relation->declared;
    bind_fail(binder, expr->place, "there is no column %s%s%s%s%s", wanted,
        best ? "; did you mean " : "", best ? best : "", best ? "?" : "",
        undeclared && !best
            ? "; the topic has no declaration, so its columns are _key, _value, _ts, _offset, "
              "_partition and _headers. CREATE STREAM name FROM TOPIC topic finds others"
            : "");
}

/* Replace `expr` by a value. The parts of its name from `parts` on are fields of that value. */
static void replace(
    struct sql_binder *binder, struct sql_expr *expr, struct sql_expr *value, size_t parts)
{
    if (*binder->error->text)
        return;
    for (size_t i = parts; i < expr->name_count && !*binder->error->text; i++) {
        if (value->type.kind != SQL_STRUCT)
            bind_fail(binder, expr->place, "%.*s is no STRUCT, so it has no field %.*s",
                BYTES_ARG(expr->names[i - 1]), BYTES_ARG(expr->names[i]));
        value = field_value(binder, value, expr->names[i]);
    }
    struct sql_place place = expr->place;
    *expr = *value;
    expr->place = place;
}

/* Bind a column in the expression of a computed column. An alias of the relation does not apply. */
static void bind_declared(struct sql_binder *binder, struct sql_expr *expr)
{
    const struct sql_relation *relation = expr->from->relation;
    size_t width = relation->column_count + PSEUDO_COUNT, found = width;
    for (size_t i = 0; i < width; i++) {
        struct bytes name = relation->columns[i].name;
        if (word_same(name, expr->names[0]) &&
            (found == width || (i < relation->column_count && bytes_equal(name, expr->names[0]))))
            found = i;
    }
    if (!bind_steps(binder, width, expr->place))
        return;
    if (found < width) {
        replace(binder, expr, column_value(binder, expr->from, found, expr->place), 1);
    } else if (expr->name_count > 1 && word_same(relation->name, expr->names[0])) {
        expr->names++;
        expr->name_count--;
        bind_declared(binder, expr);
    } else {
        refuse_column(binder, expr);
    }
}

/* ---- names of the SELECT list ---------------------------------------------------------------- */

const struct sql_item *bind_find_item(
    struct sql_binder *binder, const struct sql_expr *name, bool unnamed)
{
    const struct sql_query *query = binder->query;
    const struct sql_item *found = NULL;
    if (name->kind != EXPR_COLUMN || name->name_count != 1 ||
        !bind_steps(binder, query->item_count, name->place))
        return NULL;
    for (int exact = 1; exact >= 0 && !found; exact--) {
        for (const struct sql_item *item = query->items; item < query->items + query->item_count;
             item++) {
            if ((!item->named && !item->is_column && !unnamed) ||
                !(exact ? bytes_equal(item->name, name->names[0])
                        : word_same(item->name, name->names[0])))
                continue;
            if (found && !sql_expr_equal(found->expr, item->expr) && !binder->dialect_7)
                bind_fail(binder, name->place,
                    "the result has several columns %.*s: name one by its position or its relation",
                    BYTES_ARG(item->name));
            found = found ? found : item;
        }
    }
    return found;
}

static bool has_part(const struct sql_expr *whole, const struct sql_expr *part, size_t *steps)
{
    bool has = sql_expr_equal(whole, part);
    ++*steps;
    for (size_t i = 0; i < whole->arg_count && !has; i++)
        has = has_part(whole->args[i], part, steps);
    return has;
}

/* Return whether a column can be used here, which after GROUP BY is true only of those in it. */
static bool is_usable(
    struct sql_binder *binder, const struct bind_name *name, struct sql_place place)
{
    const struct sql_query *query = binder->query;
    if (!query->grouped)
        return true;
    /* Looking at the value must not mark the column as used. */
    bool unused = !name->inner && !name->from->used[name->column];
    const struct sql_expr *value = bind_value(binder, name, false, place);
    if (unused)
        name->from->used[name->column] = false;
    size_t steps = 0;
    bool grouped = false;
    for (size_t i = 0; i < query->group_count && !grouped && !*binder->error->text; i++)
        grouped = has_part(query->groups[i], value, &steps);
    return bind_steps(binder, steps, place) && grouped;
}

/* Bind a name of the SELECT list in HAVING, QUALIFY or ORDER BY. A column of a relation comes
 * first. Returns false if the name does not mean an item. */
static bool bind_alias(struct sql_binder *binder, struct sql_expr *expr, const struct found *column)
{
    if (!binder->scope->has_aliases || binder->in_aggregate || expr->name_count > 1)
        return false;
    if (column->count && is_usable(binder, column->name, expr->place))
        return false;
    const struct sql_item *item = bind_find_item(binder, expr, false);
    if (!item || (column->count && !item->named))
        return false;
    if (bind_contains(binder, item->expr, expr_has_over) && binder->in_over)
        bind_fail(binder, expr->place,
            "a function with OVER can't be used here; QUALIFY is for conditions on it");
    replace(binder, expr, item->expr, 1);
    return true;
}

/* ---- all names ------------------------------------------------------------------------------- */

/* Note that the current query uses a value of the query of `scope`. */
static void note_use(struct sql_binder *binder, struct bind_scope *scope, struct sql_expr *value)
{
    for (struct bind_scope *inner = binder->scope; inner != scope; inner = inner->outer) {
        inner->query->correlated = true;
        inner->outer_uses++;
    }
    scope->own_uses++;
    if (scope != binder->scope && scope->subquery)
        *SQL_APPEND(binder->arena, scope->subquery->outer_values,
            scope->subquery->outer_value_count) = value;
}

/* Bind a name that no column has as a function without parentheses, or as ksqlDB's bound of a
 * window in ms. Returns false if it is neither. */
static bool bind_time_name(struct sql_binder *binder, struct sql_expr *expr)
{
    static const char *const names[][2] = { { "current_timestamp" }, { "current_date" },
        { "current_time" }, { "localtimestamp" }, { "localtime" },
        { "windowstart", "window_start" }, { "windowend", "window_end" } };
    const struct sql_from *from = binder->query->from;
    for (size_t i = 0; i < ARRAY_COUNT(names) && expr->name_count == 1; i++) {
        if (!word_equal(expr->names[0], names[i][0]) ||
            (names[i][1] && !(from && from->window.implied)))
            continue;
        expr->kind = EXPR_CALL;
        expr->from = NULL;
        if (names[i][1]) {
            struct sql_expr *column = sql_new(binder->arena, sizeof(*column));
            *column = (struct sql_expr){ .kind = EXPR_COLUMN, .place = expr->place };
            *SQL_APPEND(binder->arena, column->names, column->name_count) = bytes_text(names[i][1]);
            *SQL_APPEND(binder->arena, expr->args, expr->arg_count) = column;
            bind_expr(binder, column);
        }
        bind_function(binder, expr);
        return true;
    }
    return false;
}

void bind_column(struct sql_binder *binder, struct sql_expr *expr)
{
    if (expr->from) {
        bind_declared(binder, expr);
        return;
    }
    struct bind_scope *scope = binder->scope;
    struct found found = search_scope(binder, scope, expr);
    if (bind_alias(binder, expr, &found))
        return;
    while (!found.count && (scope = scope->outer)) {
        if (!scope->closed)
            found = search_scope(binder, scope, expr);
    }
    if (!found.count) {
        if (!bind_time_name(binder, expr))
            refuse_column(binder, expr);
        return;
    }
    struct bytes name = expr->names[found.parts - 1];
    if (found.count > 1 && found.parts == 1 && scope->query->from->next)
        bind_fail(binder, expr->place, "several relations have a column %.*s: write relation.%.*s",
            BYTES_ARG(name), BYTES_ARG(name));
    else if (found.count > 1)
        bind_fail(binder, expr->place, "there are several columns %.*s: rename them with AS",
            BYTES_ARG(name));
    struct sql_expr *value = bind_value(binder, found.name, found.parts == 2, expr->place);
    note_use(binder, scope, value);
    binder->column_name = expr->name_count == found.parts ? found.name->name : bytes_of(NULL, 0);
    bool whole = binder->dialect_7 && bind_is_computed(found.name); /* its fields were ignored */
    replace(binder, expr, value, whole ? expr->name_count : found.parts);
}
