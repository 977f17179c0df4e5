/*
 * catalog.h - stores the declared streams and tables in STORE_SQL.
 *
 * The key of an entry is the name in lower case, because SQL does not distinguish the case. The
 * value is a JSON object with the members of struct sql_entry.
 */
#ifndef BROKER_SQL_CATALOG_H
#define BROKER_SQL_CATALOG_H

#include "processors/sql/catalog/catalog.h"
#include "storage/storage.h"

/* Return the catalog interface that statements are executed with. Use it only on the loop's
 * thread. */
struct sql_catalog catalog_of(struct storage *storage);
/* Read the entry `name` into `ret`, or return false if there is none. Free with sql_entry_done. */
bool catalog_find(const struct storage *storage, struct bytes name, struct sql_entry *ret);
/* Call `each` for the entries in the order of their names. Stop when `each` returns false. */
void catalog_each(const struct storage *storage,
    bool (*each)(void *context, const struct sql_entry *entry), void *context);
/* Add the entry to a write batch. It replaces one with the same name. */
void catalog_put(struct write_batch *writes, const struct sql_entry *entry);
void catalog_delete(struct write_batch *writes, struct bytes name);

#endif
