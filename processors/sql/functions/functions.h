/*
 * functions.h - the tables of scalar functions and operators.
 *
 * To add a function, write it and add a row for each of its signatures to the table of its file:
 * see struct sql_function in language/eval.h. All engines call it through that row. A new table
 * also needs a line here, in functions.c and in meson.build.
 */
#ifndef PROCESSORS_SQL_FUNCTIONS_FUNCTIONS_H
#define PROCESSORS_SQL_FUNCTIONS_FUNCTIONS_H

#include "processors/sql/language/eval.h"

/* Evaluate argument `i` into a new variable. If it is SQL NULL, the calling function returns it. */
#define SQL_ARG(name, i)                                                                           \
    struct sql_value name = sql_run(expr->args[i], frame);                                         \
    if (name.tag == VALUE_NULL)                                                                    \
    return name

/* The same for a nested value: the variable is a struct sql_builder with its parts. */
#define SQL_PARTS_ARG(name, i)                                                                     \
    struct sql_builder name;                                                                       \
    SQL_ARG(name##_value, i);                                                                      \
    if (!sql_parts_of(frame, name##_value, expr->args[i]->type, &(name)))                          \
    return value_null()

/* Each table ends with a NULL name. */
extern const struct sql_function sql_operators[], sql_number_functions[], sql_math_functions[],
    sql_text_functions[], sql_time_functions[], sql_time_operators[], sql_time_text_functions[],
    sql_zone_functions[], sql_json_functions[], sql_regexp_functions[], sql_search_functions[],
    sql_bytes_functions[], sql_url_functions[], sql_array_functions[], sql_map_functions[];

#endif
