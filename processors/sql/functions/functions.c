/* functions.c - see functions.h. */
#include "processors/sql/functions/functions.h"

void sql_each_function(
    void (*each)(void *context, const struct sql_function *function), void *context)
{
    /* Of rows that fit equally well, the first wins: || of arrays precedes || of any values. */
    const struct sql_function *const tables[] = { sql_array_functions, sql_operators,
        sql_aggregate_functions, sql_number_functions, sql_math_functions, sql_text_functions,
        sql_time_functions, sql_time_operators, sql_time_text_functions, sql_zone_functions,
        sql_json_functions, sql_regexp_functions, sql_search_functions, sql_bytes_functions,
        sql_url_functions, sql_map_functions };
    for (size_t i = 0; i < ARRAY_COUNT(tables); i++) {
        for (const struct sql_function *function = tables[i]; function->name; function++)
            each(context, function);
    }
}
