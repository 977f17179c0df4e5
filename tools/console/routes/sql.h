/*
 * sql.h - passes SQL statements to the Millrace broker, which executes them.
 *
 * The responses are those of the control API: see broker/sql/service.h. The first page of
 * SELECT ... EMIT CHANGES also has "keys": the positions of the columns that identify a row. A row
 * then replaces the earlier one with the same values in these columns.
 */
#ifndef TOOLS_CONSOLE_ROUTES_SQL_H
#define TOOLS_CONSOLE_ROUTES_SQL_H

#include "tools/console/console.h"

/* POST /api/sql {"sql": text, "rows": rows per page}: execute the first statement. Responds with
 * {"available": false} if no Millrace broker of the cluster answers at the control socket. */
void console_sql_execute(struct console *console, struct http *http, const char *name);
/* POST /api/sql/ID {"rows"}: get the next page. */
void console_sql_next(struct console *console, struct http *http, const char *name);
/* DELETE /api/sql/ID: end the query. */
void console_sql_end(struct console *console, struct http *http, const char *name);

#endif
