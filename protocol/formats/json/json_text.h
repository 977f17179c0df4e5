/*
 * json_text.h - checks a JSON text and returns its parts as they are written.
 *
 * These functions replace jansson here, because jansson would change numbers such as
 * 12345678901234567890 or 1.50, which must be copied unchanged.
 */
#ifndef PROTOCOL_FORMATS_JSON_JSON_TEXT_H
#define PROTOCOL_FORMATS_JSON_JSON_TEXT_H

#include "protocol/base/bytes.h"

/* Check that `text` is one JSON value (RFC 8259). Returns 0 and the value without surrounding white
 * space in *ret, or -EINVAL with a message in `error`. */
int json_text_check(
    struct bytes text, struct bytes *ret, char *error, size_t error_size) MUST_CHECK;

/* Return the next member of an object, or the next item of an array. The text must have passed
 * json_text_check. At first, `rest` is the whole object or array; each call shortens it. Returns
 * false if no member or item is left. */
bool json_text_member(struct bytes *rest, struct bytes *ret_name, struct bytes *ret_value);
bool json_text_item(struct bytes *rest, struct bytes *ret_value);

#endif
