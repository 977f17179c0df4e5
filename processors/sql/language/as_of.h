/*
 * as_of.h - which tables a continuous query can't join FOR SYSTEM_TIME AS OF.
 *
 * A query with GROUP BY or ROW_NUMBER writes only the last row of each key in a commit. So the
 * history of its table depends on which records were committed together.
 */
#ifndef SQL_AS_OF_H
#define SQL_AS_OF_H

#include "processors/sql/language/syntax.h"

/* Check that the table which `writer` writes can be joined AS OF a time. `place` is that of the
 * table's name. `writer` need not be bound, and can be NULL. */
void sql_check_history(
    const struct sql_statement *writer, struct sql_place place, struct sql_error *error);

#endif
