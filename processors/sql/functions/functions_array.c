/* functions_array.c - functions of arrays. In them, a NULL element equals another NULL element. See
 * functions.h. */
#include <stdlib.h>

#include "processors/sql/functions/characters.h"
#include "processors/sql/language/bind.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/language/words.h"

enum { SERIES_MAX = 1000000 };

/* ---- types ----------------------------------------------------------------------------------- */

/* Require the common type of the arguments to be the kind that the variant names. */
static void bind_same_kind(struct sql_binder *binder, struct sql_expr *expr)
{
    if (expr->type.kind != expr->function->variant)
        bind_fail(binder, expr->place, "%s needs values of a type %s<...>", expr->function->name,
            expr->function->variant == SQL_MAP ? "MAP" : "ARRAY");
}

/* Convert arrays to one type, which is also that of the result. */
static void bind_arrays(struct sql_binder *binder, struct sql_expr *expr)
{
    expr->type = expr->args[0]->type;
    for (size_t i = 1; i < expr->arg_count; i++) {
        if (!bind_common_nested(binder, expr->type, expr->args[i]->type, &expr->type))
            bind_fail(
                binder, expr->args[i]->place, "the elements of the arrays have different types");
    }
    for (size_t i = 0; i < expr->arg_count && !*binder->error->text; i++)
        expr->args[i] = bind_cast(binder, expr->args[i], expr->type);
}

/* Convert an array and a value, so that the value has the type of the elements. The array's type is
 * also that of the result, unless the signature has one. */
static void bind_with_element(struct sql_binder *binder, struct sql_expr *expr)
{
    struct sql_type own = sql_element_type(expr->args[0]->type);
    struct sql_expr common = { .kind = EXPR_COLUMN, .type = own };
    if (!bind_widen(binder, &common, expr->args[1])) {
        common.type = own;
        if (!sql_can_convert(expr->args[1]->type, own))
            bind_fail(binder, expr->args[1]->place, "the elements of the array have another type");
    }
    if (*binder->error->text)
        return;
    struct sql_type array = bind_array_of(binder, common.type);
    if (!sql_type_equal(expr->args[0]->type, array)) { /* also in dialect 7: no state has it */
        struct sql_binder converting = *binder;
        converting.dialect_7 = false;
        expr->args[0] = bind_cast(&converting, expr->args[0], array);
    }
    expr->args[1] = bind_cast(binder, expr->args[1], common.type);
    if (expr->type.kind == SQL_NULL)
        expr->type = array;
}

static void bind_flatten(struct sql_binder *binder, struct sql_expr *expr)
{
    if (expr->type.kind != SQL_ARRAY)
        bind_fail(binder, expr->place, "FLATTEN needs an array of arrays");
}

static void bind_series(struct sql_binder *binder, struct sql_expr *expr)
{
    expr->type = bind_array_of(binder, expr->type);
}

/* ---- building -------------------------------------------------------------------------------- */

static struct sql_value make_array(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_builder array = sql_build(&frame->scratch, expr->type);
    for (size_t i = 0; i < expr->arg_count; i++)
        sql_build_element(&array, sql_run(expr->args[i], frame));
    return sql_build_result(&array, frame);
}

enum { ASCENDS, TOWARD_END };

static struct sql_value series(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(first, 0);
    SQL_ARG(last, 1);
    int64_t step = expr->function->variant == TOWARD_END && last.i < first.i ? -1 : 1;
    if (expr->arg_count > 2) {
        SQL_ARG(given, 2);
        step = given.i;
    }
    if (!step)
        return sql_row_fails(frame, "the step of a series is 0");
    sql_wide distance = (sql_wide)last.i - first.i;
    sql_wide count = distance && (distance < 0) != (step < 0) ? 0 : distance / step + 1;
    if (count > SERIES_MAX)
        return sql_row_fails(frame, "a series has more than %d elements", SERIES_MAX);
    struct sql_builder array = sql_build(&frame->scratch, expr->type);
    for (sql_wide i = 0; i < count; i++)
        sql_build_element(&array, value_int((int64_t)(first.i + i * step)));
    return sql_build_result(&array, frame);
}

/* Append the parts of a value that has the builder's type. NULL has none. */
static void add_parts(struct sql_frame *frame, struct sql_builder *to, struct sql_value value)
{
    struct sql_builder from;
    if (value.tag == VALUE_NULL || to->overflowed || !sql_parts_of(frame, value, to->type, &from))
        return;
    for (size_t i = 0; i < from.count; i++)
        sql_build_entry(to, from.parts[i].key, from.parts[i].value);
}

/* Join arrays or maps. The result is NULL only if all are. */
static struct sql_value concatenate(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_builder all = sql_build(&frame->scratch, expr->type);
    bool any = false;
    for (size_t i = 0; i < expr->arg_count; i++) {
        struct sql_value one = sql_run(expr->args[i], frame);
        any |= one.tag != VALUE_NULL;
        add_parts(frame, &all, one);
    }
    return any ? sql_build_result(&all, frame) : value_null();
}

/* Evaluate a || b or CONCAT for arrays. The result is NULL if one is. */
static struct sql_value concatenate_all(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_builder all = sql_build(&frame->scratch, expr->type);
    for (size_t i = 0; i < expr->arg_count; i++) {
        SQL_ARG(one, i);
        add_parts(frame, &all, one);
    }
    return sql_build_result(&all, frame);
}

static struct sql_value flatten(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_PARTS_ARG(arrays, 0);
    struct sql_builder all = sql_build(&frame->scratch, expr->type);
    for (size_t i = 0; i < arrays.count; i++)
        add_parts(frame, &all, arrays.parts[i].value);
    return sql_build_result(&all, frame);
}

enum { AT_END, AT_START };

static struct sql_value add_element(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(old, 0);
    struct sql_builder array = sql_build(&frame->scratch, expr->type);
    if (expr->function->variant == AT_END)
        add_parts(frame, &array, old);
    sql_build_element(&array, sql_run(expr->args[1], frame));
    if (expr->function->variant == AT_START)
        add_parts(frame, &array, old);
    return sql_build_result(&array, frame);
}

/* ---- elements -------------------------------------------------------------------------------- */

/* Return the position of a value, or as a BOOLEAN whether it is there. */
static struct sql_value find_element(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_type type = sql_element_type(expr->args[0]->type);
    SQL_ARG(array, 0);
    SQL_ARG(wanted, 1);
    struct sql_elements elements = sql_elements_of(array);
    int64_t position = 1;
    for (struct sql_value one; sql_next_element(&elements, &frame->scratch, type, &one);
         position++) {
        if (value_same(one, wanted))
            return value_int(expr->type.kind == SQL_BOOLEAN ? 1 : position);
    }
    return elements.failed ? sql_row_fails(frame, "an element has another type than declared")
                           : value_int(0);
}

/* Remove the elements that equal the second argument; without one, those that are NULL. */
static struct sql_value remove_elements(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_PARTS_ARG(array, 0);
    struct sql_value unwanted = expr->arg_count > 1 ? sql_run(expr->args[1], frame) : value_null();
    size_t count = 0;
    for (size_t i = 0; i < array.count; i++) {
        if (!value_same(array.parts[i].value, unwanted))
            array.parts[count++] = array.parts[i];
    }
    array.count = count;
    return sql_build_result(&array, frame);
}

/* ARRAY_SLICE(array, from [, to]) has both ends. The first element is 1, and the last one -1. */
static struct sql_value slice(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_PARTS_ARG(array, 0);
    SQL_ARG(from, 1);
    struct sql_value to = expr->arg_count > 2 ? sql_run(expr->args[2], frame) : value_int(-1);
    if (to.tag == VALUE_NULL)
        return to;
    int64_t count = (int64_t)array.count;
    int64_t start = from.i < 0 ? count + from.i : from.i - 1;
    int64_t end = to.i < 0 ? count + to.i + 1 : to.i > count ? count : to.i;
    start = start < 0 ? 0 : start;
    array.count = start < end ? (size_t)(end - start) : 0;
    array.parts += array.count ? start : 0;
    return sql_build_result(&array, frame);
}

static struct sql_value reverse(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_PARTS_ARG(array, 0);
    struct sql_builder reversed = sql_build(&frame->scratch, expr->type);
    for (size_t i = array.count; i-- > 0;)
        sql_build_element(&reversed, array.parts[i].value);
    return sql_build_result(&reversed, frame);
}

/* ---- texts ----------------------------------------------------------------------------------- */

struct joined {
    struct out text;
    struct sql_value separator;
    struct sql_value for_null; /* the text for a NULL; NULL: leave it out */
    bool started;
};

static void join_value(struct joined *joined, struct sql_value value, struct sql_type type)
{
    if (value.tag == VALUE_NULL) {
        value = joined->for_null;
        type = sql_type_of(SQL_VARCHAR);
    }
    if (value.tag == VALUE_NULL || joined->text.len > SQL_TEXT_VALUE_MAX)
        return;
    if (joined->started)
        out_bytes(&joined->text, joined->separator.p, joined->separator.n);
    joined->started = true;
    sql_text_write(&joined->text, value, type);
}

static void join_elements(
    struct joined *joined, struct sql_frame *frame, struct sql_value value, struct sql_type type)
{
    struct sql_builder array;
    if (value.tag == VALUE_NULL || !sql_parts_of(frame, value, type, &array))
        return;
    for (size_t i = 0; i < array.count; i++)
        join_value(joined, array.parts[i].value, sql_element_type(type));
}

/* ARRAY_JOIN(array [, separator [, text for NULL]]) */
static struct sql_value join_array(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct joined joined = { .separator = value_text(",", 1) };
    SQL_ARG(array, 0);
    if (expr->arg_count > 1) {
        SQL_ARG(separator, 1);
        joined.separator = separator;
    }
    if (expr->arg_count > 2) {
        SQL_ARG(for_null, 2);
        joined.for_null = for_null;
    }
    join_elements(&joined, frame, array, expr->args[0]->type);
    return sql_out_result(frame, &joined.text);
}

/* CONCAT_WS(separator, a, b, ...); an array stands for its elements. */
static struct sql_value join_arguments(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(separator, 0);
    struct joined joined = { .separator = separator };
    for (size_t i = 1; i < expr->arg_count; i++) {
        struct sql_value value = sql_run(expr->args[i], frame);
        if (expr->args[i]->type.kind == SQL_ARRAY)
            join_elements(&joined, frame, value, expr->args[i]->type);
        else
            join_value(&joined, value, expr->args[i]->type);
    }
    return sql_out_result(frame, &joined.text);
}

/* ---- order ----------------------------------------------------------------------------------- */

struct sort_entry {
    struct sql_value key; /* for value_compare */
    size_t index;         /* of the element */
};

static int compare_entries(const void *x, const void *y)
{
    const struct sort_entry *a = x, *b = y;
    int order = value_is_null(a->key) || value_is_null(b->key)
                    ? value_is_null(a->key) - value_is_null(b->key)
                    : value_compare(a->key, b->key);
    return order ? order : (a->index > b->index) - (a->index < b->index);
}

/* Return the elements in ascending order with NULL last, and equal ones by their positions. */
static struct sort_entry *sorted_elements(struct sql_frame *frame, const struct sql_builder *array)
{
    struct sql_type type = sql_element_type(array->type);
    struct sort_entry *entries =
        sql_scratch_alloc(&frame->scratch, array->count * sizeof(*entries));
    for (size_t i = 0; i < array->count; i++) {
        struct sql_value value = array->parts[i].value;
        entries[i] =
            (struct sort_entry){ sql_is_nested(type) ? sql_order_key(frame, value, type) : value,
                i };
    }
    qsort(entries, array->count, sizeof(*entries), compare_entries);
    return entries;
}

/* Return how many elements are not NULL. */
static size_t count_values(const struct sql_builder *array)
{
    size_t count = 0;
    for (size_t i = 0; i < array->count; i++)
        count += array->parts[i].value.tag != VALUE_NULL;
    return count;
}

enum { NULL_IS_LAST, NULL_IS_LEAST };

/* The second argument is 'ASC', 'DESC', or a BOOLEAN that is true for ascending order. */
static struct sql_value sort(const struct sql_expr *expr, struct sql_frame *frame)
{
    bool ascends = true;
    SQL_PARTS_ARG(array, 0);
    if (expr->arg_count > 1) {
        SQL_ARG(order, 1);
        ascends = order.tag == VALUE_INT ? order.i : word_equal(value_bytes(order), "asc");
        if (order.tag == VALUE_TEXT && !ascends && !word_equal(value_bytes(order), "desc"))
            return sql_row_fails(frame, "the order must be 'ASC' or 'DESC'");
    }
    const struct sort_entry *entries = sorted_elements(frame, &array);
    struct sql_builder sorted = sql_build(&frame->scratch, expr->type);
    size_t values = count_values(&array);
    size_t first = ascends && expr->function->variant == NULL_IS_LEAST ? array.count - values : 0;
    for (size_t i = 0; i < array.count; i++) {
        bool null = i < first || i >= first + values;
        sql_build_element(
            &sorted, null ? value_null()
                          : array.parts[entries[ascends ? i - first : values - 1 - i].index].value);
    }
    return sql_build_result(&sorted, frame);
}

enum { LEAST, GREATEST };

static struct sql_value extreme(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_PARTS_ARG(array, 0);
    size_t values = count_values(&array);
    if (!values)
        return value_null();
    const struct sort_entry *entries = sorted_elements(frame, &array);
    return array.parts[entries[expr->function->variant == LEAST ? 0 : values - 1].index].value;
}

/* ---- sets ------------------------------------------------------------------------------------ */

enum { IN_EITHER, IN_BOTH, IN_FIRST_ONLY };

/* Return the different elements of one or two arrays, in the order in which they first occur. */
static struct sql_value combine(const struct sql_expr *expr, struct sql_frame *frame)
{
    int variant = expr->function->variant;
    SQL_PARTS_ARG(all, 0);
    size_t first_count = all.count, count = 0;
    if (expr->arg_count > 1) {
        SQL_ARG(second, 1);
        add_parts(frame, &all, second);
    }
    const struct sort_entry *entries = sorted_elements(frame, &all);
    bool *kept = memset(sql_scratch_alloc(&frame->scratch, all.count), 0, all.count);
    for (size_t from = 0, to = 0; from < all.count; from = to) {
        while (to < all.count && value_same(entries[from].key, entries[to].key))
            to++;
        bool in_first = entries[from].index < first_count;
        bool in_second = entries[to - 1].index >= first_count;
        kept[entries[from].index] =
            variant == IN_EITHER || (in_first && in_second == (variant == IN_BOTH));
    }
    for (size_t i = 0; i < all.count; i++) {
        if (kept[i])
            all.parts[count++] = all.parts[i];
    }
    all.count = count;
    return sql_build_result(&all, frame);
}

const struct sql_function sql_array_functions[] = {
    { "array", "*+>[", make_array, "ARRAY[a, b, ...]: an array of these elements" },
    { "array", ">[", make_array },
    { "generate_series", "ii>i", series,
        "GENERATE_SERIES(first, last [, step]): an array of numbers or times; the step is 1",
        .variant = ASCENDS, .bind = bind_series },
    { "generate_series", "iii>i", series, .bind = bind_series },
    { "generate_series", "ttn>t", series, .bind = bind_series },
    { "sequence", "ii>i", series,
        "SEQUENCE(first, last [, step]): the same, but the step is -1 if `last` is less",
        .variant = TOWARD_END, .bind = bind_series },
    { "sequence", "iii>i", series, .bind = bind_series },
    { "sequence", "ttn>t", series, .bind = bind_series },
    { "array_concat", "*+>*", concatenate,
        "ARRAY_CONCAT(a, b, ...): the elements of all arrays that are not NULL",
        .variant = SQL_ARRAY, .bind = bind_same_kind },
    { "array_cat", "**>*", concatenate, .variant = SQL_ARRAY, .bind = bind_same_kind },
    { "||", "aa>.", concatenate_all, .not_in_dialect_7 = true, .bind = bind_arrays },
    { "concat", "aa+>.", concatenate_all, .not_in_dialect_7 = true, .bind = bind_arrays },
    { "map_union", "*+>*", concatenate,
        "MAP_UNION(a, b, ...): the entries of all maps; of equal keys, the last one",
        .variant = SQL_MAP, .bind = bind_same_kind },
    { "map_concat", "*+>*", concatenate, .variant = SQL_MAP, .bind = bind_same_kind },
    { "flatten", "a>e", flatten, "FLATTEN(arrays): the elements of an array of arrays",
        .bind = bind_flatten },
    { "array_append", "a.>.", add_element, "ARRAY_APPEND(array, x): with x at the end",
        .variant = AT_END, .bind = bind_with_element },
    { "array_prepend", "a.>.", add_element, "ARRAY_PREPEND(array, x): with x at the start",
        .variant = AT_START, .bind = bind_with_element },
    { "array_contains", "a.>b", find_element, "ARRAY_CONTAINS(array, x): whether x is an element",
        .bind = bind_with_element },
    { "contains", "a.>b", find_element, .bind = bind_with_element },
    { "array_position", "a.>i", find_element,
        "ARRAY_POSITION(array, x): where x first is; 0: it is not there",
        .bind = bind_with_element },
    { "array_remove", "a.>.", remove_elements,
        "ARRAY_REMOVE(array, x): without the elements that equal x", .bind = bind_with_element },
    { "array_compact", "a>1", remove_elements, "ARRAY_COMPACT(array): without NULL elements" },
    { "array_slice", "aii>1", slice,
        "ARRAY_SLICE(array, from [, to]): the elements at these positions and between them" },
    { "array_slice", "ai>1", slice },
    { "slice", "aii>1", slice,
        "SLICE(array, from, to): the same, as in ksqlDB; `to` is no length as in Spark" },
    { "array_reverse", "a>1", reverse, "ARRAY_REVERSE(array): from the end to the start" },
    { "reverse", "a>1", reverse, .not_in_dialect_7 = true },
    { "array_join", "a>v", join_array,
        "ARRAY_JOIN(array [, separator [, for_null]]): one text of the elements that are not "
        "NULL" },
    { "array_join", "av>v", join_array },
    { "array_join", "avv>v", join_array },
    { "array_to_string", "av>v", join_array },
    { "concat_ws", "v.+>v", join_arguments,
        "CONCAT_WS(separator, a, b, ...): one text of the values that are not NULL" },
    { "array_sort", "a>1", sort, "ARRAY_SORT(array [, 'ASC'|'DESC']): in order, with NULL last",
        .variant = NULL_IS_LAST },
    { "array_sort", "av>1", sort, .variant = NULL_IS_LAST },
    { "array_sort", "ab>1", sort, .variant = NULL_IS_LEAST },
    { "sort_array", "a>1", sort, "SORT_ARRAY(array [, ascending]): in order; NULL is the least",
        .variant = NULL_IS_LEAST },
    { "sort_array", "ab>1", sort, .variant = NULL_IS_LEAST },
    { "array_min", "a>e", extreme, "ARRAY_MIN(array): its least element", .variant = LEAST },
    { "array_max", "a>e", extreme, "ARRAY_MAX(array): its greatest element", .variant = GREATEST },
    { "array_distinct", "a>1", combine, "ARRAY_DISTINCT(array): each element once",
        .variant = IN_EITHER },
    { "array_union", "aa>.", combine, "ARRAY_UNION(a, b): the elements of either, each once",
        .variant = IN_EITHER, .bind = bind_arrays },
    { "array_intersect", "aa>.", combine, "ARRAY_INTERSECT(a, b): the elements of both, each once",
        .variant = IN_BOTH, .bind = bind_arrays },
    { "array_except", "aa>.", combine,
        "ARRAY_EXCEPT(a, b): the elements of a that b lacks, each once", .variant = IN_FIRST_ONLY,
        .bind = bind_arrays },
    { 0 },
};
