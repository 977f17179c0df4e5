/* declaration.h - reads and changes the text of a declaration in the catalog. */
#ifndef BROKER_SQL_DECLARATION_H
#define BROKER_SQL_DECLARATION_H

#include "protocol/base/bytes.h"

/* Return the topic that a CREATE statement names, by default its name; NULL if the text is not
 * valid. The caller frees it with mem_free. */
char *declaration_topic(const char *text);
/* Return a valid CREATE statement with another name, and with this topic. The caller frees it with
 * mem_free. */
char *declaration_rename(const char *text, const char *name, const char *topic);

#endif
