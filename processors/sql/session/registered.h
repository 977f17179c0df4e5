/*
 * registered.h - completes the declaration of a stream or a table with the columns that a schema
 * registry has.
 *
 * They come from the newest version of the subject TOPIC-value, or from the schema_id of the
 * statement. If there is no such subject, they come from the schema of the topic's newest record.
 * The complete statement is a usual declaration, so it can be read later without the registry. Its
 * properties reader_schema_id and message say where the columns came from. With a key_format that
 * has schemas and without key columns, those come from TOPIC-key in the same way.
 */
#ifndef SQL_REGISTERED_H
#define SQL_REGISTERED_H

#include <stdatomic.h>

#include "processors/sql/adhoc/source.h"
#include "processors/sql/language/syntax.h"

/* Return whether sql_registered must complete a statement. This is the case for a CREATE whose
 * records have a schema, if it declares no value columns or has FROM TOPIC. */
bool sql_is_incomplete(const struct sql_statement *statement);
/* Append the completed statement. `text` must be exactly one valid statement. Pass NULL as `source`
 * if the topic does not exist. `cancel` may be NULL; see registry_cancel_by. This can block for
 * several times REGISTRY_TIMEOUT_MS, so do not call it on the loop's thread. Returns false on an
 * error. */
bool sql_registered(const struct sql_source *source, struct bytes text, const atomic_bool *cancel,
    struct out *ret, struct sql_error *error);

#endif
