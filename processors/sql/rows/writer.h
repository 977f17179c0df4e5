/* writer.h - writes rows as the keys and values of records. */
#ifndef SQL_WRITER_H
#define SQL_WRITER_H

#include "processors/sql/language/eval.h"

enum { SQL_KEY_COLUMNS_MAX = 64 };
/* Append the key of a row. A single column is written as text, or as a JSON value if `json` is set.
 * Several columns are written as a JSON object, sorted by name. So equal keys have equal bytes in
 * all topics with the same key format. Returns false if the only column is NULL. */
bool sql_write_key(struct out *out, const struct sql_column *columns,
    const struct sql_value *values, size_t count, bool json);
enum { SQL_NUMBER_SIZE = 9 }; /* of a sortable VALUE_INT or VALUE_DOUBLE */
/* Append values so that their bytes sort in the order of the values, with NULL last. Two rows are
 * equal if their bytes are equal. */
void sql_write_sortable(struct out *out, const struct sql_value *values, size_t count);
/* Append a value in a form whose bytes have the order that ORDER BY asks for. */
void sql_write_order(struct out *out, const struct sql_order *order, struct sql_value value);
/* Read what sql_write_sortable has written. The texts are in the scratch memory. Returns false if
 * the bytes are damaged. */
bool sql_read_sortable(
    struct bytes from, struct sql_scratch *scratch, struct sql_value *ret, size_t count);

#endif
