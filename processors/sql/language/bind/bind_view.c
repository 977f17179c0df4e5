/*
 * bind_view.c - binds the name of a view. See bind.h.
 *
 * Each use parses the view again, so that it is a subquery like any other. SQL_FROM_MAX limits how
 * far views over views can grow.
 */
#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/names.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

struct bind_view {
    const struct bind_view *outer;
    struct bytes name;
};

/* Bind the query of a view, which sees no names of the statement that uses it. */
static void bind_alone(struct sql_binder *binder, struct sql_from *from, struct sql_error *error)
{
    struct sql_binder alone = { .arena = binder->arena,
        .names = binder->names,
        .prepared = binder->prepared,
        .error = error,
        .from_count = binder->from_count,
        .steps = binder->steps,
        .depth = binder->depth,
        .view = &(struct bind_view){ binder->view, from->name } };
    bind_query(&alone, from->query, NULL);
    binder->from_count = alone.from_count;
    binder->steps = alone.steps;
}

static void take_columns(
    struct sql_binder *binder, struct sql_from *from, const struct sql_statement *view)
{
    for (size_t i = 0; i < view->query->column_count; i++) {
        struct sql_column *column = SQL_APPEND(binder->arena, from->columns, from->column_count);
        *column = view->query->columns[i];
        if (i < view->into_count)
            column->name = view->into_names[i];
    }
    if (view->into_count > from->column_count)
        bind_fail(binder, from->place, "the view %.*s has more names than columns",
            BYTES_ARG(from->name));
    if (bind_steps(binder, from->column_count * from->column_count, from->place))
        sql_rename_duplicates(binder->arena, from->columns, from->column_count);
}

bool bind_view_name(struct sql_binder *binder, struct sql_from *from)
{
    const struct sql_names *names = binder->names;
    struct bytes text = names->view && !from->schema.len ? names->view(names->context, from->name)
                                                         : bytes_of(NULL, 0);
    if (!text.data)
        return false;
    for (const struct bind_view *view = binder->view; view; view = view->outer) {
        if (word_same(view->name, from->name))
            bind_fail(binder, from->place, "the view %.*s reads itself", BYTES_ARG(from->name));
    }
    if (!bind_steps(binder, text.len, from->place))
        return true;
    struct sql_error *error = sql_new(binder->arena, sizeof(*error)); /* has places in `text` */
    const struct sql_statement *view = sql_parse(binder->arena, text, error);
    if (view) {
        from->kind = FROM_QUERY;
        from->query = view->query;
        bind_alone(binder, from, error);
    }
    if (view && !*error->text)
        take_columns(binder, from, view);
    else if (binder->view)
        bind_fail(binder, from->place, "%s", error->text);
    else
        bind_fail(binder, from->place, "in the view %.*s: %s", BYTES_ARG(from->name), error->text);
    return true;
}
