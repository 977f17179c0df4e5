/* datum_json.h - the JSON form of the decoded values of Avro and Protobuf. */
#ifndef PROTOCOL_FORMATS_JSON_DATUM_JSON_H
#define PROTOCOL_FORMATS_JSON_DATUM_JSON_H

#include "protocol/formats/datum.h"

/* Append a value as JSON, in the forms that avro.h and protobuf.h list. Returns 0, -ENOMEM, or
 * -EBADMSG if a part is invalid or the text is too long; then `json` has its old length. */
int datum_to_json(const struct datum *datum, struct out *json) MUST_CHECK;
/* The same, but timestamps keep their microseconds and nanoseconds. */
int datum_to_exact_json(const struct datum *datum, struct out *json) MUST_CHECK;

#endif
