/* state_json.c - see state_json.h. */
#include "broker/control/state_json.h"

#include <errno.h>
#include <stdio.h>

#include "processors/include/millrace/processor.h"
#include "protocol/base/mem.h"
#include "protocol/text/base64.h"

enum { NAME_SIZE = 32 };

void state_json_set(json_t *object, const char *name, struct bytes bytes)
{
    char encoded[NAME_SIZE];
    struct out text = { 0 };
    if (!bytes.data) {
        (void)json_object_set_new(object, name, json_null());
    } else if (bytes_utf8(bytes) && !memchr(bytes.data, 0, bytes.len)) {
        (void)json_object_set_new(object, name, json_stringn((const char *)bytes.data, bytes.len));
    } else {
        (void)snprintf(encoded, sizeof(encoded), "%s_base64", name);
        base64_write(&text, bytes);
        (void)json_object_set_new(object, encoded, json_stringn((const char *)text.data, text.len));
        out_done(&text);
    }
}

int state_json_get(const json_t *object, const char *name, struct out *out)
{
    char encoded[NAME_SIZE];
    (void)snprintf(encoded, sizeof(encoded), "%s_base64", name);
    const json_t *plain = json_object_get(object, name), *base64 = json_object_get(object, encoded);
    if ((!plain || json_is_null(plain)) && !base64)
        return -ENOENT;
    if (!json_is_string(base64 ? base64 : plain) || (base64 && plain))
        return -EINVAL;
    if (plain) {
        out_bytes(out, json_string_value(plain), json_string_length(plain));
        return 0;
    }
    struct bytes text = bytes_of(json_string_value(base64), json_string_length(base64));
    size_t len;
    uint8_t *to = out_add(out, text.len / 4 * 3 + 1);
    int r = base64_read(text, to, &len);
    out->len = (size_t)(to - out->data) + (r ? 0 : len);
    return r;
}

json_t *state_row_json(const struct state_row *row)
{
    json_t *object = json_object();
    state_json_set(object, "key", row->key);
    if (row->has & STATE_NUMBER)
        (void)json_object_set_new(object, "number", json_integer(row->number));
    else if (!(row->has & STATE_TIMER))
        state_json_set(object, "value", row->value);
    if (row->has & STATE_TIMER) {
        (void)json_object_set_new(
            object, "clock", json_string(row->clock == MR_CLOCK_WALL ? "wall" : "event"));
        (void)json_object_set_new(object, "tag", json_integer(row->tag));
    }
    if (row->has & STATE_WINDOW) {
        (void)json_object_set_new(object, "start", json_integer(row->start));
        (void)json_object_set_new(object, "end", json_integer(row->end));
    }
    if (row->has & (STATE_TIME | STATE_TIMER))
        (void)json_object_set_new(object, "time", json_integer(row->time));
    return object;
}
