/* replace.h - CREATE OR REPLACE of a running query. */
#ifndef PROCESSORS_SQL_SESSION_REPLACE_H
#define PROCESSORS_SQL_SESSION_REPLACE_H

#include "processors/sql/catalog/catalog.h"

/* Return the name for the processor of a new query: that of its stream or table, if a processor can
 * have it. Free it with mem_free. */
char *sql_processor_name(const struct sql_statement *statement, struct bytes text);
/* Find the entry whose place a new query takes. Free it with sql_entry_done. */
bool sql_find_replaced(const struct sql_catalog *catalog, const struct sql_statement *statement,
    struct bytes text, struct sql_entry *ret);
/* Return whether a new query takes the place of one in the dialect of format 7, and its state. */
bool sql_replaces_dialect_7(
    const struct sql_catalog *catalog, const struct sql_statement *statement, struct bytes text);
/* Return the text of a new query; free it with mem_free. If the query names no topic, the replaced
 * query's topic is added. After ALTER TABLE ... RENAME, that topic differs from the query's
 * name. */
char *sql_replace_text(
    const struct sql_catalog *catalog, const struct sql_statement *statement, struct bytes text);
/* Compare a new query with the one that runs under its name. Returns
 *     0        the new query can continue with the state of the old one
 *     -ENOENT  no query runs under the name
 *     -EEXIST  it can't continue; `refusal` gets the reason, and the statements that build the new
 *              result beside the old one
 *     -EINVAL  see `error` */
int sql_replace_check(const struct sql_catalog *catalog, struct bytes name, const char *text,
    struct out *refusal, struct sql_error *error);

#endif
