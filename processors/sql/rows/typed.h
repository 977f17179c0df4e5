/* typed.h - converts the decoded values of Avro and Protobuf records to the values of columns. */
#ifndef SQL_TYPED_H
#define SQL_TYPED_H

#include "processors/sql/language/eval.h"
#include "protocol/formats/datum.h"

struct sql_typing {
    struct sql_scratch *scratch;
    struct out *json;           /* for temporary text */
    bool dialect_7;             /* of the relation */
    bool as_written;            /* see sql_members */
    bool promotes;              /* bytes and strings convert as UTF-8, not as base64 */
    const struct datum *misfit; /* set by sql_datum_take: the part that does not fit */
};

/* Convert a decoded value. Returns false if the type can't hold it. The result can point into the
 * record and its schema. */
bool sql_datum_take(struct sql_typing *typing, const struct datum *datum, struct sql_type type,
    struct sql_value *ret);
/* Return the field of a record, or the value in a map, that has this name. Otherwise return one
 * whose name differs in letter case or that has this alias, or NULL. *next is tried first; it
 * is NULL at first, and is set to what follows the result. */
const struct datum *sql_datum_field(
    const struct datum *record, struct bytes name, const struct datum **next);

#endif
