/* explain.h - the steps of a query, as rows of EXPLAIN. */
#ifndef PROCESSORS_SQL_SESSION_EXPLAIN_H
#define PROCESSORS_SQL_SESSION_EXPLAIN_H

#include "processors/sql/adhoc/source.h"
#include "processors/sql/catalog/catalog.h"

/* The columns of the rows, as page.h writes them. */
extern const char sql_explain_columns[];
/* Append a row, as an element of a JSON array. */
void sql_explain_step(struct out *rows, const char *format, ...) PRINTF_LIKE(2, 3);
/* Append the steps of a bound ad-hoc SELECT. */
void sql_explain_select(struct out *rows, const struct sql_query *query);
/* Append the steps of a continuous query, which has this text. Sets `error` if it can't run. */
void sql_explain_query(struct out *rows, const struct sql_catalog *catalog,
    const struct sql_statement *statement, struct bytes text, struct sql_error *error);
/* Append the tasks of such a query, and whether it can replace the running query of its name.
 * `rows` is the complete array of its steps. Blocks on the source. */
void sql_explain_tasks(struct out *rows, const struct sql_catalog *catalog,
    const struct sql_source *source, const struct sql_statement *statement, struct bytes text);

#endif
