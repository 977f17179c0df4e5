/* names.h - finds the relations that a statement names, and keeps the names of columns apart. */
#ifndef SQL_NAMES_H
#define SQL_NAMES_H

#include "processors/sql/language/syntax.h"

/* Call `each` for the name of every stream, table or topic in FROM, also in inner queries; a name
 * can come several times. Names of common table expressions are left out. The query must not
 * be bound yet. */
void sql_each_name(const struct sql_query *query,
    void (*each)(void *context, const struct sql_from *from), void *context);
/* Give the second column of a name the suffix _1, the third one _2, and so on. */
void sql_rename_duplicates(struct arena *arena, struct sql_column *columns, size_t count);

#endif
