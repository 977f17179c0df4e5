/*
 * state_json.h - the rows of stores as JSON:
 *
 *     {"key":"k","value":"v"}                      a key-value store or a table
 *     {"key":"k","number":5}                       a counting store
 *     {"key":"k","value":"v","time":MS}            a timed store
 *     {"key":"k","number":5,"start":MS,"end":MS}   an open window; "value" if it has accumulators
 *     {"key":"k","clock":"event","tag":0,"time":MS}        a timer; its clock is event or wall
 *
 * A key or value that is not UTF-8, or that has a NUL, becomes "key_base64" or "value_base64".
 */
#ifndef BROKER_CONTROL_STATE_JSON_H
#define BROKER_CONTROL_STATE_JSON_H

#include <jansson.h>

#include "processors/state/store_read.h"

json_t *state_row_json(const struct state_row *row);
/* Set the member `name` to the bytes as text, or `name`_base64 if they are not text. */
void state_json_set(json_t *object, const char *name, struct bytes bytes);
/* Read the member `name` or `name`_base64, which state_json_set has written, and append it to
 * `out`. Returns 0; -ENOENT if it is missing or null; or -EINVAL if it is not valid. */
int state_json_get(const json_t *object, const char *name, struct out *out) MUST_CHECK;

#endif
