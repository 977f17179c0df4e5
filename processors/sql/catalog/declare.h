/*
 * declare.h - collects the declarations of all streams, tables and topics that a query reads, for
 * the script that runs it.
 */
#ifndef PROCESSORS_SQL_CATALOG_DECLARE_H
#define PROCESSORS_SQL_CATALOG_DECLARE_H

#include "processors/sql/language/syntax.h"

/* Where the declarations are kept. */
struct sql_catalog {
    /* Append the declaration of a name, with its semicolon. Returns false if the name is unknown.
     * */
    bool (*declare)(void *context, struct bytes name, struct out *script);
    /* Call `offer` for all names, so that an error can suggest one. */
    void (*each)(void *context, void (*offer)(void *user, const char *name), void *user);
    void *context;
};

/* Append the declarations. Returns false, with an error, if a name is unknown. */
bool sql_catalog_declare(const struct sql_catalog *catalog, const struct sql_query *query,
    struct out *script, struct sql_error *error);
/* Append the declaration of a topic that is used without one. */
void sql_catalog_topic(struct out *script, struct bytes name);

#endif
