/* Writes decoded values as JSON. See datum_json.h. */
#include "protocol/formats/json/datum_json.h"

#include "protocol/formats/json/decimal.h"
#include "protocol/formats/uuid_text.h"

static bool write_value(struct output *json, const struct datum *datum, bool exact);

/* Write the key of a map's entry, which can also be a number or a boolean. */
static bool write_key(struct output *json, const struct datum *key)
{
    if (key->kind == DATUM_STRING)
        return write_value(json, key, false);
    return output_byte(json, '"') && write_value(json, key, false) && output_byte(json, '"');
}

static bool write_parts(struct output *json, const struct datum *datum, bool exact)
{
    bool array = datum->kind == DATUM_ARRAY;
    if (!output_byte(json, array ? '[' : '{'))
        return false;
    for (const struct datum *part = datum + 1; part < datum_after(datum);
         part = datum_after(part)) {
        bool named = array || (datum->kind == DATUM_MAP ? write_key(json, part++)
                                                        : json_add_string(json, part->name->text));
        if (!named || (!array && !output_byte(json, ':')) || !write_value(json, part, exact) ||
            !output_byte(json, ','))
            return false;
    }
    return json_close(json, array ? ']' : '}');
}

static bool write_value(struct output *json, const struct datum *datum, bool exact)
{
    uint8_t text[ISO_TIME_SIZE_MAX];
    size_t len;
    switch ((enum datum_kind)datum->kind) {
    case DATUM_NULL:
    case DATUM_MISSING: return json_add_null(json);
    case DATUM_BOOLEAN: return json_add_bool(json, datum->i);
    case DATUM_INT: return json_add_int(json, datum->i);
    case DATUM_UINT: return json_add_uint(json, datum->u);
    case DATUM_FLOAT: return json_add_float(json, (float)datum->d);
    case DATUM_DOUBLE: return json_add_double(json, datum->d);
    case DATUM_STRING: return json_add_string(json, datum->bytes);
    case DATUM_NUMBERED:
        return output_byte(json, '"') && json_add_int(json, datum->i) && output_byte(json, '"');
    case DATUM_BYTES: return json_add_base64(json, datum->bytes);
    case DATUM_UUID:
        uuid_text_write(datum->bytes.data, text);
        return json_add_string(json, bytes_of(text, UUID_TEXT_SIZE));
    case DATUM_DECIMAL: return decimal_to_json(json, datum->bytes, datum->scale);
    case DATUM_DATE: return json_add_time(json, datum->i * ISO_MS_PER_DAY);
    case DATUM_TIME:
        len = iso_clock_write(datum->i, datum->scale, text);
        return len && json_add_string(json, bytes_of(text, len));
    case DATUM_TIMESTAMP:
        if (!exact)
            return json_add_time(json, datum->time.ms);
        return json_add_string(json, bytes_of(text, iso_time_write_exact(datum->time, text)));
    case DATUM_UNDEFINED: break;
    case DATUM_ARRAY:
    case DATUM_MAP:
    case DATUM_RECORD:
    case DATUM_DATE_RECORD:
    case DATUM_TIME_RECORD:
    case DATUM_DECIMAL_RECORD: return write_parts(json, datum, exact);
    }
    return false;
}

static int write_whole(const struct datum *datum, bool exact, struct out *json)
{
    struct output to = output_to(json);
    size_t len = json->len;
    if (write_value(&to, datum, exact))
        return 0;
    json->len = len;
    return output_status(&to);
}

int datum_to_json(const struct datum *datum, struct out *json)
{
    return write_whole(datum, false, json);
}

int datum_to_exact_json(const struct datum *datum, struct out *json)
{
    return write_whole(datum, true, json);
}
