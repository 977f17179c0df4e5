/* explain.h - the steps of a query, as rows of EXPLAIN. */
#ifndef PROCESSORS_SQL_SESSION_EXPLAIN_H
#define PROCESSORS_SQL_SESSION_EXPLAIN_H

#include "processors/sql/language/syntax.h"

/* The columns of the rows, as adhoc/page.h writes them. */
extern const char sql_explain_columns[];
/* Append a row, as an element of a JSON array. */
void sql_explain_step(struct out *rows, const char *format, ...) PRINTF_LIKE(2, 3);
/* Append the steps of a complete SELECT that ends. */
void sql_explain_select(struct out *rows, const struct sql_query *query);
/* Append the steps of the last query of a script. Returns false, with an error, if it can't run. */
bool sql_explain_query(struct out *rows, struct bytes script, struct sql_error *error);

#endif
