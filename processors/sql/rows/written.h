/*
 * written.h - the schema of the records that are written to a relation with a schema registry.
 *
 * It belongs to the subject TOPIC-value, and is the first of these that exists:
 *
 *     1. the schema with the schema_id of the relation
 *     2. the text of its schema, which is registered
 *     3. the newest version, if rows fit it: it has all columns, with their types, and each other
 *        field can be left out
 *     4. a schema that follows from the columns, which is registered
 */
#ifndef SQL_WRITTEN_H
#define SQL_WRITTEN_H

#include "processors/remote/registry.h"
#include "processors/sql/language/relation.h"

/* Return whether the schema of written records comes from the registry. If the relation has both a
 * text and a schema_id, the registry is not needed. */
static inline bool sql_registry_writes(const struct sql_relation *relation)
{
    return relation->schema.registry && (relation->schema.id < 0 || !relation->schema.text.data);
}

/* Return the schema for writing. The relation caches it. The first call can block for several times
 * REGISTRY_TIMEOUT_MS, so do not make it on the loop's thread. Returns 0, or an error of
 * registry_register with a message in `error`. */
int sql_written_schema(const struct sql_relation *relation, const struct registry_schema **ret,
    char *error, size_t error_size) MUST_CHECK;
/* Return the message of a Protobuf schema that the relation names, by default the first one; NULL
 * if there is none. */
const struct protobuf_message *sql_schema_message(
    const struct sql_relation *relation, const struct registry_schema *schema);
/* Return whether the schema has the relation's format. If not, write a message to `error`. */
bool sql_schema_suits(const struct sql_relation *relation, const struct registry_schema *schema,
    char *error, size_t error_size);

#endif
