/* declaration.h - reads and changes the text of a declaration in the catalog. */
#ifndef PROCESSORS_SQL_CATALOG_DECLARATION_H
#define PROCESSORS_SQL_CATALOG_DECLARATION_H

#include "processors/sql/language/syntax.h"

/* Return the topic of a statement, which defaults to the name that it declares. */
struct bytes declaration_topic(const struct sql_statement *statement);
/* Replace the valid CREATE statement *text, which is freed with mem_free, by one with this name and
 * topic. */
void declaration_rename(char **text, struct bytes name, struct bytes topic);

#endif
