/*
 * json_text.h - converts between JSON texts and the values of jansson, in any locale.
 *
 * jansson 2.14 converts reals with localeconv, whose result is shared by the whole process. It
 * aborts if another thread changes that result or the locale meanwhile, or if the decimal point has
 * two bytes. In a thread with the locale "C" it would overwrite the decimal point that the program
 * sees. So jansson never converts a real here.
 */
#ifndef BROKER_CONFIG_JSON_TEXT_H
#define BROKER_CONFIG_JSON_TEXT_H

#include <jansson.h>

#include "protocol/base/bytes.h"

/* Read an object or an array, as json_loadb does. `flags` may have JSON_REJECT_DUPLICATES and
 * JSON_DECODE_INT_AS_REAL. Returns NULL and fills `error`, which may be NULL, if that fails. */
json_t *json_text_read(struct bytes text, size_t flags, json_error_t *error);
/* Append a value as compact JSON. */
void json_text_write(struct out *out, const json_t *json);

#endif
