/*
 * catalog.h - stores the declared streams and tables in STORE_SQL.
 *
 * The key of an entry is the name in lower case, because SQL does not distinguish the case. The
 * value is a JSON object with the texts of struct sql_entry and `paused`.
 */
#ifndef BROKER_SQL_CATALOG_H
#define BROKER_SQL_CATALOG_H

#include "processors/sql/catalog/catalog.h"
#include "storage/storage.h"

/* Return the catalog interface that statements are executed with. Use it only on the loop's
 * thread. */
struct sql_catalog catalog_of(struct storage *storage);
/* Call `each` for the parsed entries in the order of their names, until it returns false. */
void catalog_each(const struct storage *storage,
    bool (*each)(void *context, const struct sql_entry *entry), void *context);
/* Add the entry to a write batch. It replaces one with the same name. */
void catalog_put(struct write_batch *writes, const struct sql_entry *entry);
void catalog_delete(struct write_batch *writes, struct bytes name);

#endif
