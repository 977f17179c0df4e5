/* dialect.h - marks the statements that were stored in format 7 or earlier: see SQL_DIALECT_7. */
#ifndef SQL_DIALECT_H
#define SQL_DIALECT_H

#include "processors/sql/language/token.h"

/* Return whether the text of a statement begins with the hint. */
bool sql_is_dialect_7(struct bytes statement);
/* Return a script with the hint before each statement that lacks it. Free it with mem_free. */
char *sql_in_dialect_7(struct bytes script);

#endif
