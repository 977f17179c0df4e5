/* declaration.h - reads and changes the text of a declaration in the catalog. */
#ifndef BROKER_SQL_DECLARATION_H
#define BROKER_SQL_DECLARATION_H

#include "protocol/base/bytes.h"

bool declaration_is_view(const char *text);
/* Return the topic of a CREATE statement, which defaults to the declared name. Returns NULL if the
 * text is not valid. The caller frees the result with mem_free. */
char *declaration_topic(const char *text);
/* Return a copy of the valid CREATE statement `text` with a new name and topic. The caller frees it
 * with mem_free. */
char *declaration_rename(const char *text, const char *name, const char *topic);

#endif
