/* value.h - keys, values and whole records as the JSON that the console's page reads. */
#ifndef TOOLS_CONSOLE_ROUTES_VALUE_H
#define TOOLS_CONSOLE_ROUTES_VALUE_H

#include "tools/cli/record.h"

enum { VALUE_SHOWN_MAX = 64 * 1024 };

/* Return whether a key or value contains `text`. Returns true if `text` is null. */
bool value_contains(struct bytes value, struct bytes text);

/* Append a key or value: null, a string if the bytes are UTF-8 without control characters except
 * tab, \n and \r, or else {"base64": TEXT}. Only the first `max` bytes are written. Returns whether
 * bytes are left out. */
bool value_write(struct out *out, struct bytes value, size_t max);

/* Append {"partition", "offset", "timestamp", "key", "value", "headers", "size"}. "size" counts the
 * bytes of key and value. Unless `whole` is set, each key, value and header is cut after
 * VALUE_SHOWN_MAX bytes, and the record then has "cut": true. */
void value_write_record(struct out *out, const struct record *record, bool whole);

#endif
