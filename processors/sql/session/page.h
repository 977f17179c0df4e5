/* page.h - writes the columns and the rows of a result as JSON, for clients. */
#ifndef SQL_PAGE_H
#define SQL_PAGE_H

#include "processors/sql/language/syntax.h"

/* Append the columns as [{"name", "type"}, ...]. */
void sql_page_columns(struct out *out, const struct sql_column *columns, size_t count);
/* Append a row as an array. `as_text`: each value but NULL as a string. */
void sql_page_row(struct out *out, const struct sql_column *columns, const struct sql_value *values,
    size_t count, bool as_text);

#endif
