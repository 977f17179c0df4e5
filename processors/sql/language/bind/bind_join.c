/* bind_join.c - turns USING and NATURAL into conditions, and merges their columns. See bind.h. */
#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

/* Find the column of one side among the names from `first` to before `end`. */
static struct bind_name *find_side(struct sql_binder *binder, const struct sql_from *from,
    struct bytes wanted, size_t first, size_t end)
{
    struct bind_name *found = NULL;
    const char *side = end == binder->scope->name_count ? "right" : "left";
    for (size_t i = first; i < end; i++) {
        struct bind_name *name = &binder->scope->names[i];
        if (name->joined || !word_same(name->name, wanted) ||
            (found && name->pseudo && found->from == name->from))
            continue;
        if (found && !binder->dialect_7)
            bind_fail(binder, from->place,
                "the %s side of this join has several columns %.*s: write ON", side,
                BYTES_ARG(wanted));
        found = found ? found : name;
    }
    if (!found)
        bind_fail(binder, from->place, "the %s side of this join has no column %.*s", side,
            BYTES_ARG(wanted));
    return bind_steps(binder, end - first, from->place) ? found : NULL;
}

/* Set the names of USING to those that both sides have. */
static void find_common(struct sql_binder *binder, struct sql_from *from, size_t first)
{
    const struct bind_scope *scope = binder->scope;
    for (size_t i = scope->join_start;
         i < first && bind_steps(binder, scope->name_count - first, from->place); i++) {
        const struct bind_name *left = &scope->names[i];
        bool common = false;
        for (const struct bind_name *right = &scope->names[first];
             right < scope->names + scope->name_count; right++)
            common |= right->in_star && !right->joined && word_same(left->name, right->name);
        if (common && left->in_star && !left->joined)
            *SQL_APPEND(binder->arena, from->using_names, from->using_count) = left->name;
    }
    if (!from->using_count)
        bind_fail(binder, from->place, "the sides of this NATURAL JOIN have no column in common");
}

void bind_using(struct sql_binder *binder, struct sql_from *from, size_t first)
{
    const struct bind_scope *scope = binder->scope;
    if (from->natural)
        find_common(binder, from, first);
    if (from->using_count > SQL_DEPTH_MAX)
        bind_fail(binder, from->place, "USING can have at most %d columns", SQL_DEPTH_MAX);
    for (size_t i = 0; i < from->using_count; i++) {
        struct bytes name = from->using_names[i];
        struct bind_name *left =
            find_side(binder, from, name, binder->dialect_7 ? 0 : scope->join_start, first);
        struct bind_name *right = find_side(binder, from, name, first, scope->name_count);
        if (!left || !right)
            return;
        struct sql_expr *a = bind_value(binder, left, false, from->place);
        struct sql_expr *b = bind_value(binder, right, false, from->place);
        struct sql_expr *equal = bind_new_call(binder, "=", a, b);
        from->on = from->on ? bind_new_call(binder, "and", from->on, equal) : equal;
        right->joined = true;
        bool keeps_type = !binder->dialect_7 || sql_type_equal(a->type, b->type);
        if ((from->join == JOIN_RIGHT || from->join == JOIN_FULL) && keeps_type) {
            struct bind_merge *merge = sql_new(binder->arena, sizeof(*merge));
            *merge = (struct bind_merge){ left->merge, right, from->join };
            left->merge = merge;
        }
    }
}
