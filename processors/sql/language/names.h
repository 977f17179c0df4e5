/* names.h - finds the relations that a statement names, before it is bound. */
#ifndef SQL_NAMES_H
#define SQL_NAMES_H

#include "processors/sql/language/syntax.h"

/* Call `each` for the name of every stream, table or topic in FROM, also in inner queries; a name
 * can come several times. Names of common table expressions are left out. */
void sql_each_name(const struct sql_query *query,
    void (*each)(void *context, const struct sql_from *from), void *context);

#endif
