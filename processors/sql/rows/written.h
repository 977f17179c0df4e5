/*
 * written.h - the schema of the records that are written to a relation with a schema registry.
 *
 * It belongs to the subject TOPIC-value or TOPIC-key, and is the first of these that exists:
 *
 *     1. the schema with the schema_id of the relation
 *     2. the text of its schema, which is registered
 *     3. the newest version, if rows fit it: it has all columns, with their types, and each other
 *        field can be left out
 *     4. the schema that the columns came from
 *     5. a schema that follows from the columns, which is registered
 *
 * Keys always get the newest version if there is one, because equal keys must have equal bytes.
 */
#ifndef SQL_WRITTEN_H
#define SQL_WRITTEN_H

#include "processors/remote/registry.h"
#include "processors/sql/language/relation.h"

/* Return whether the schema of written records comes from the registry. If the relation has both a
 * text and a schema_id, the registry is not needed. */
static inline bool sql_registry_writes(const struct sql_relation *relation)
{
    return (relation->schema.registry &&
               (relation->schema.id < 0 || !relation->schema.text.data)) ||
           (relation->key && sql_registry_writes(relation->key));
}

/* Return the schema for writing. The relation caches it. The first call can block for several times
 * REGISTRY_TIMEOUT_MS, so do not make it on the loop's thread. Returns 0, or an error of
 * registry_register with a message in `error`.
 * Sets *ret to NULL if the registry has no part in it. */
int sql_written_schema(const struct sql_relation *relation, const struct registry_schema **ret,
    char *error, size_t error_size) MUST_CHECK;
/* Call sql_written_schema for the values and the keys. For `cancel`, see registry_cancel_by. */
int sql_written_fetch(const struct sql_relation *relation, const atomic_bool *cancel, char *error,
    size_t error_size) MUST_CHECK;
/* Check that the rows of a table can be found by the bytes of their keys: all keys must have the
 * same schema. Returns 0, -EINVAL, or an error of registry_newest, and blocks like it. */
int sql_check_lookups(const struct sql_relation *table, char *error, size_t error_size) MUST_CHECK;
/* Return the subject of the relation's records. Free it with mem_free. */
char *sql_subject(const struct sql_relation *relation);
/* Return the message of a Protobuf schema that the relation names, by default the first one; NULL
 * if there is none. */
const struct protobuf_message *sql_schema_message(
    const struct sql_relation *relation, const struct registry_schema *schema);
/* Return whether the schema has the relation's format. If not, write a message to `error`. */
bool sql_schema_suits(const struct sql_relation *relation, const struct registry_schema *schema,
    char *error, size_t error_size);

#endif
