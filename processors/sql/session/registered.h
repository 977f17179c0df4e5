/*
 * registered.h - completes the declaration of a stream or a table with the columns that a schema
 * registry has.
 *
 * They come from the newest version of the subject TOPIC-value, or from the schema_id of the
 * statement. If there is no such subject, they come from the schema of the topic's newest record.
 * The complete statement is a usual declaration, so it can be read later without the registry.
 */
#ifndef SQL_REGISTERED_H
#define SQL_REGISTERED_H

#include <stdatomic.h>

#include "processors/sql/adhoc/source.h"
#include "processors/sql/language/syntax.h"

/* Return whether sql_registered must complete a statement: a CREATE without columns of the values,
 * or with FROM TOPIC, for records with a schema. */
bool sql_is_incomplete(const struct sql_statement *statement);
/* Append the complete statement. `text` is valid, and has nothing else. `source` has the topic;
 * NULL: it does not exist. `cancel`: see registry_cancel_by; or NULL. This can take several times
 * REGISTRY_TIMEOUT_MS, so do not call it on the loop's thread. Returns false after an error. */
bool sql_registered(const struct sql_source *source, struct bytes text, const atomic_bool *cancel,
    struct out *ret, struct sql_error *error);

#endif
