/*
 * Decodes a record, finds its parts, and converts them. See codec.h.
 *
 * A value of Avro or Protobuf that has the type which is asked for is taken as it is. Any other is
 * converted by way of its JSON form, so the rules are the same for all formats.
 */
#include <errno.h>
#include <math.h>

#include "processors/formats/codec.h"
#include "protocol/formats/json/datum_json.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/base64.h"

enum { PATH_SHOWN_MAX = 100 };
#define NOWHERE UINT32_MAX /* the index of a value that does not exist; its type is null */

static const char *const type_names[] = { "null", "a boolean", "a number", "a text", "binary",
    "a time", "an array", "an object", "an integer", "an integer" };
static const char *const type_is[] = { "is null", "is a boolean", "is a number", "is a text",
    "is binary", "is a time", "is an array", "is an object" };

/* ---- the two kinds of arrays ----------------------------------------------------------------- */

static const struct datum *datum_at(const struct format_codec *codec, uint32_t at)
{
    return &codec->decoder.datums.values[at];
}

/* Return the index after a value and its parts. */
static uint32_t after(const struct format_codec *codec, uint32_t at)
{
    return at + (codec->in_json ? codec->json.values[at].size : datum_at(codec, at)->size);
}

static int type_at(const struct format_codec *codec, uint32_t at)
{
    static const uint8_t of_json[] = {
        [JSON_IS_NULL] = MR_T_NULL,
        [JSON_IS_FALSE] = MR_T_BOOL,
        [JSON_IS_TRUE] = MR_T_BOOL,
        [JSON_IS_NUMBER] = MR_T_NUMBER,
        [JSON_IS_STRING] = MR_T_TEXT,
        [JSON_IS_ARRAY] = MR_T_ARRAY,
        [JSON_IS_OBJECT] = MR_T_OBJECT,
    };
    if (at == NOWHERE)
        return MR_T_NULL;
    if (codec->in_json)
        return of_json[codec->json.values[at].kind];
    switch ((enum datum_kind)datum_at(codec, at)->kind) {
    case DATUM_NULL:
    case DATUM_MISSING: return MR_T_NULL;
    case DATUM_BOOLEAN: return MR_T_BOOL;
    case DATUM_INT:
    case DATUM_UINT:
    case DATUM_FLOAT:
    case DATUM_DOUBLE:
    case DATUM_DECIMAL: return MR_T_NUMBER;
    case DATUM_STRING:
    case DATUM_NUMBERED:
    case DATUM_UUID:
    case DATUM_TIME: return MR_T_TEXT;
    case DATUM_BYTES:
    case DATUM_UNDEFINED: return MR_T_BINARY;
    case DATUM_DATE:
    case DATUM_TIMESTAMP: return MR_T_TIME;
    case DATUM_ARRAY: return MR_T_ARRAY;
    case DATUM_MAP:
    case DATUM_RECORD:
    case DATUM_DATE_RECORD:
    case DATUM_TIME_RECORD:
    case DATUM_DECIMAL_RECORD: break;
    }
    return MR_T_OBJECT;
}

static mr_value value_at(struct format_codec *codec, uint32_t at)
{
    return (mr_value){ &codec->handle, type_at(codec, at), at, codec->serial };
}

/* Return 1 if each part of an array or object follows a value that is its name, otherwise 0. */
static uint32_t name_size(const struct format_codec *codec, uint32_t at)
{
    return codec->in_json ? codec->json.values[at].kind == JSON_IS_OBJECT
                          : datum_at(codec, at)->kind == DATUM_MAP;
}

/* Write the JSON form of a datum to codec->scratch. Returns 0, -ENOMEM or -EBADMSG. */
static int json_form(struct format_codec *codec, const struct datum *datum, struct bytes *ret)
{
    codec->scratch.len = 0;
    int r = datum_to_exact_json(datum, &codec->scratch);
    *ret = bytes_of(codec->scratch.data, codec->scratch.len);
    return r;
}

/* Copy a text, so that it is valid until the next record. */
static int keep(struct format_codec *codec, struct bytes text, mr_buf *ret)
{
    const char *copy = arena_copy(&codec->texts, text.data, text.len);
    if (!copy)
        return -ENOMEM;
    *ret = mr_bytes(copy, text.len);
    return 0;
}

/* Get the name of a member. That of an entry of a map whose keys are no texts is in codec->scratch.
 * Returns 0 or -errno. */
static int name_at(struct format_codec *codec, uint32_t object, uint32_t member, struct bytes *ret)
{
    if (codec->in_json)
        *ret = codec->json.values[member - 1].text;
    else if (datum_at(codec, object)->kind != DATUM_MAP)
        *ret = datum_at(codec, member)->name->text;
    else if (datum_at(codec, member - 1)->kind == DATUM_STRING)
        *ret = datum_at(codec, member - 1)->bytes;
    else
        return json_form(codec, datum_at(codec, member - 1), ret);
    return 0;
}

/* ---- decoding -------------------------------------------------------------------------------- */

static int read_json(struct format_codec *codec, struct bytes text)
{
    struct json_scan scan = { 0 };
    if (bytes_begin_with(text, bytes_text("\xef\xbb\xbf"))) /* a byte order mark */
        text = bytes_of(text.data + 3, text.len - 3);
    int r = json_values_read_again(text, &codec->json);
    if (r != -EBADMSG)
        return r ? codec_fail_as(codec, r, "") : 0;
    if (!json_scan(text, JSON_DEPTH_MAX, &scan).data)
        return codec_fail(codec, MR_EDATA, "the value is not JSON: %s, at byte %zu", scan.error,
            (size_t)((const uint8_t *)scan.error_at - text.data));
    return codec_fail(codec, MR_EDATA, "the value %s",
        bytes_utf8(text) ? "is too large, or has too many parts" : "is not UTF-8");
}

/* Remove the frame before a JSON text, which can't begin like one. */
static int unframe_json(const struct format_codec *codec, struct bytes *data)
{
    const struct record_schema *schema = &codec->schema;
    struct bytes tag;
    if (schema->framing == FRAMING_NEVER || !registry_split(*data, &tag, data)) {
        if (schema->framing == FRAMING_ALWAYS)
            return codec_fail(codec, MR_EDATA, "the value does not begin with a schema id");
    } else if (schema->id >= 0 && (tag.data[0] || be_get32(tag.data + 1) != schema->id)) {
        return codec_fail(
            codec, MR_EDATA, "the value has another schema than %lld", (long long)schema->id);
    }
    return 0;
}

static int decode(struct format_codec *codec, struct bytes data)
{
    char reason[CODEC_TEXT_SIZE];
    int r;
    if (codec->format == REGISTRY_JSON) {
        codec->in_json = true;
        r = unframe_json(codec, &data);
    } else {
        r = record_decode(&codec->decoder, data, bytes_of(NULL, 0), reason, sizeof(reason));
        struct bytes rest;
        uint32_t id;
        if (r == -EBADMSG && codec->schema.avro && codec->schema.framing == FRAMING_NEVER &&
            registry_frame(data, &id, &rest))
            return codec_fail(
                codec, MR_EDATA, "%s; if it begins with a schema id, add framed=true", reason);
        r = r ? codec_fail_as(codec, r, reason) : 0;
        data = codec->decoder.json;
        codec->in_json = data.data;
    }
    return r == 0 && codec->in_json ? read_json(codec, data) : r;
}

int codec_read(struct format_codec *codec, struct bytes data, mr_value *ret)
{
    codec->serial++;
    if (codec->texts.used)
        arena_reset(&codec->texts);
    int r = data.data ? decode(codec, data) : codec_fail(codec, MR_NULL, "the value is null");
    codec->count = r ? 0 : codec->in_json ? codec->json.count : codec->decoder.datums.count;
    *ret = value_at(codec, r ? NOWHERE : 0);
    return r;
}

/* ---- paths ----------------------------------------------------------------------------------- */

static int fail_field(const struct format_codec *codec, int status, struct bytes path,
    const char *problem, const char *expected)
{
    struct codec_cause *cause = codec->cause;
    size_t len = path.len < PATH_SHOWN_MAX ? path.len : PATH_SHOWN_MAX;
    memcpy(cause->text, path.data, len);
    cause->text[len] = '\0';
    cause->problem = problem;
    cause->expected = expected;
    return cause->status = status;
}

struct step {
    struct bytes name; /* with its backslashes; null: the step is an index */
    bool escaped;
    uint64_t index;
};

/* Parse the step that begins at path.data[*at], and move *at past it. Returns false if it is
 * malformed. */
static bool parse_step(struct bytes path, size_t *at, struct step *ret)
{
    const uint8_t *text = path.data;
    size_t i = *at, from;
    *ret = (struct step){ 0 };
    if (text[i] == '[') {
        for (from = ++i; i < path.len && text[i] >= '0' && text[i] <= '9' && i < from + 18; i++)
            ret->index = ret->index * 10 + (uint64_t)(text[i] - '0');
        *at = i + 1;
        return i > from && i < path.len && text[i] == ']';
    }
    if (i > 0 && text[i++] != '.')
        return false;
    for (from = i; i < path.len && text[i] != '.' && text[i] != '['; i++) {
        if (text[i] == '\\') {
            ret->escaped = true;
            i++;
        }
    }
    ret->name = bytes_of(text + from, i - from);
    *at = i;
    return i > from && i <= path.len;
}

static bool step_names(const struct step *step, struct bytes name)
{
    size_t len = 0;
    if (!step->escaped)
        return bytes_equal(step->name, name);
    for (size_t i = 0; i < step->name.len; i++) {
        i += step->name.data[i] == '\\';
        if (len == name.len || name.data[len++] != step->name.data[i])
            return false;
    }
    return len == name.len;
}

/* Move *at from an array or object to its part, or to NOWHERE. Returns 0 or -errno. */
static int take_step(struct format_codec *codec, const struct step *step, uint32_t *at)
{
    uint32_t whole = *at, end = after(codec, whole), gap = name_size(codec, whole);
    uint64_t index = 0;
    *at = NOWHERE;
    for (uint32_t part = whole + 1 + gap; part < end; part = after(codec, part) + gap) {
        struct bytes name = { 0 };
        int r = step->name.data ? name_at(codec, whole, part, &name) : 0;
        if (r)
            return r;
        if (step->name.data ? !step_names(step, name) : index++ != step->index)
            continue;
        *at = part;
        if (!gap) /* only names in the data can repeat */
            break;
    }
    return 0;
}

/* Move *at along a path. Returns 0 also if the result is null. */
static int follow(struct format_codec *codec, struct bytes path, uint32_t *at)
{
    for (size_t i = 0; i < path.len;) {
        struct bytes before = bytes_of(path.data, i);
        struct step step;
        if (!parse_step(path, &i, &step))
            return codec_fail(codec, MR_EINVAL, "'%.*s' is not a path such as items[0].name",
                (int)(path.len < PATH_SHOWN_MAX ? path.len : PATH_SHOWN_MAX),
                (const char *)path.data);
        int type = type_at(codec, *at), needed = step.name.data ? MR_T_OBJECT : MR_T_ARRAY;
        if (type == MR_T_NULL)
            *at = NOWHERE;
        else if (type != needed)
            return fail_field(codec, MR_EDATA, before, type_is[type], type_names[needed]);
        else if (take_step(codec, &step, at))
            return codec_fail_as(codec, -ENOMEM, "");
    }
    if (*at == NOWHERE ? path.len > 0
                       : !codec->in_json && datum_at(codec, *at)->kind == DATUM_MISSING)
        return fail_field(codec, MR_MISSING, path, "is missing", NULL);
    return 0;
}

/* ---- conversions ----------------------------------------------------------------------------- */
/* These return 0, -ENOMEM, -EINVAL for another type, and any other error for a value of the right
 * type that does not fit. */

static int from_base64(struct format_codec *codec, struct bytes text, mr_buf *ret)
{
    uint8_t *bytes = arena_alloc(&codec->texts, text.len + 1);
    size_t len;
    if (!bytes)
        return -ENOMEM;
    if (base64_read(text, bytes, &len))
        return -ERANGE;
    *ret = mr_bytes(bytes, len);
    return 0;
}

/* Return the text of a string in JSON. The record's own text is not known if it has escapes. */
static int quote(struct format_codec *codec, struct bytes text, mr_buf *ret)
{
    codec->scratch.len = 0;
    struct output json = output_to(&codec->scratch);
    if (!json_add_string(&json, text))
        return output_status(&json);
    return keep(codec, bytes_of(codec->scratch.data, codec->scratch.len), ret);
}

static int json_to_time(const struct json_value *json, int64_t *ret)
{
    struct iso_time time;
    if (json->kind != JSON_IS_STRING)
        return json_to_int(json, ret);
    if (iso_time_read(json->text, &time))
        return -ERANGE;
    *ret = time.ms;
    return 0;
}

static int from_json(struct format_codec *codec, const struct json_value *json, int type, void *ret)
{
    bool text = json->kind == JSON_IS_STRING;
    struct json_number number;
    switch (type) {
    case MR_T_BOOL:
        if (json->kind != JSON_IS_TRUE && json->kind != JSON_IS_FALSE)
            return -EINVAL;
        *(bool *)ret = json->kind == JSON_IS_TRUE;
        return 0;
    case MR_T_INT: return text ? -EINVAL : json_to_int(json, ret);
    case MR_T_UINT: return text ? -EINVAL : json_to_uint(json, ret);
    case MR_T_NUMBER:
        return text && json_number_split(json->text, &number) ? -EINVAL : json_to_double(json, ret);
    case MR_T_TIME: return json_to_time(json, ret);
    case MR_T_BINARY: return text ? from_base64(codec, json->text, ret) : -EINVAL;
    default: break;
    }
    if (type == MR_T_JSON && text)
        return quote(codec, json->text, ret);
    if (type == MR_T_TEXT && !text)
        return -EINVAL;
    *(mr_buf *)ret = mr_bytes(json->text.data, json->text.len);
    return 0;
}

/* Take a datum that needs no conversion. Returns false for all others. */
static bool take_directly(const struct datum *datum, int type, void *ret)
{
    int kind = datum->kind;
    if (type == MR_T_BOOL && kind == DATUM_BOOLEAN)
        *(bool *)ret = datum->i;
    else if (((type == MR_T_INT || type == MR_T_TIME) && kind == DATUM_INT) ||
             (type == MR_T_UINT && kind == DATUM_UINT))
        memcpy(ret, &datum->i, sizeof(datum->i));
    else if (type == MR_T_NUMBER && (kind == DATUM_DOUBLE || kind == DATUM_INT))
        *(double *)ret = kind == DATUM_INT ? (double)datum->i : datum->d;
    else if (type == MR_T_NUMBER && kind == DATUM_FLOAT && fabs(datum->d) >= 0x1p24)
        *(double *)ret = datum->d; /* an integer, which its shortest digits would change */
    else if (type == MR_T_TIME && kind == DATUM_TIME)
        *(int64_t *)ret = divide_down(datum->i, datum->scale / 1000);
    else if (type == MR_T_TIME && kind == DATUM_TIMESTAMP)
        *(int64_t *)ret = datum->time.ms;
    else if ((type == MR_T_BINARY && kind == DATUM_BYTES) ||
             (type == MR_T_TEXT && kind == DATUM_STRING && bytes_utf8(datum->bytes)))
        *(mr_buf *)ret = mr_bytes(bytes_or_empty(datum->bytes).data, datum->bytes.len);
    else
        return false;
    return true;
}

/* Convert a float or a double to an integer by its value. Its shortest digits can be those of
 * another integer. */
static int real_to_integer(double real, int type, void *ret)
{
    if (type == MR_T_UINT && real >= 0 && real < 0x1p64 && (double)(uint64_t)real == real)
        *(uint64_t *)ret = (uint64_t)real;
    else if (type != MR_T_UINT && real >= -0x1p63 && real < 0x1p63 && (double)(int64_t)real == real)
        *(int64_t *)ret = (int64_t)real;
    else
        return -ERANGE;
    return 0;
}

/* Convert a date, a time of day or a timestamp to an integer in the unit of its schema. */
static int time_to_integer(const struct datum *datum, int type, void *ret)
{
    int64_t number = datum->i;
    if (datum->kind == DATUM_TIMESTAMP) {
        int64_t per_ms = datum->scale > 1000 ? datum->scale / 1000 : 1, unit_ns = 1000000 / per_ms;
        if (datum->time.ns % unit_ns)
            return -ERANGE;
        /* The product can wrap around at the lowest values, but the sum was in the record. */
        number = (int64_t)((uint64_t)datum->time.ms * (uint64_t)per_ms +
                           (uint64_t)(datum->time.ns / unit_ns));
    }
    if (type == MR_T_UINT && number < 0)
        return -ERANGE;
    memcpy(ret, &number, sizeof(number));
    return 0;
}

static int from_datum(struct format_codec *codec, uint32_t at, int type, void *ret)
{
    const struct datum *datum = datum_at(codec, at);
    int found = type_at(codec, at);
    struct json_value json = { JSON_IS_NUMBER, 1, { 0 } };
    if (take_directly(datum, type, ret))
        return 0;
    bool integer = type == MR_T_INT || type == MR_T_UINT;
    if ((integer || type == MR_T_TIME) &&
        (datum->kind == DATUM_FLOAT || datum->kind == DATUM_DOUBLE))
        return real_to_integer(datum->d, type, ret);
    if (integer && (found == MR_T_TIME || datum->kind == DATUM_TIME))
        return time_to_integer(datum, type, ret);
    bool fits = type == MR_T_JSON || type == found ||
                (type == MR_T_TIME && (found == MR_T_TEXT || found == MR_T_NUMBER)) ||
                (type == MR_T_TEXT && found == MR_T_TIME) || (integer && found == MR_T_NUMBER);
    int r = fits ? json_form(codec, datum, &json.text) : -EINVAL;
    if (r || type == MR_T_JSON)
        return r ? r : keep(codec, json.text, ret);
    if (json.text.data[0] == '"') /* of the texts that get here, only wrong times have escapes */
        json = (struct json_value){ JSON_IS_STRING, 1,
            bytes_of(json.text.data + 1, json.text.len - 2) };
    return type == MR_T_TEXT ? keep(codec, json.text, ret) : from_json(codec, &json, type, ret);
}

/* Return what is wrong with a value that has the right type, but does not fit. */
static const char *misfit(int type, int error)
{
    if (error == -EBADMSG)
        return "has a text that is not UTF-8, or is not valid for its type";
    switch (type) {
    case MR_T_INT: return "is not an integer of 64 bits";
    case MR_T_UINT: return "is not an unsigned integer of 64 bits";
    case MR_T_TIME: return "is not a time in ISO 8601 or in milliseconds";
    case MR_T_BINARY: return "is not base64";
    default: return "is too large";
    }
}

/* ---- calls ----------------------------------------------------------------------------------- */

static int check_value(const struct format_codec *codec, const mr_value *value)
{
    if (value->serial == codec->serial && (value->at < codec->count || value->at == NOWHERE))
        return 0;
    return codec_fail(codec, MR_EINVAL, "a value is used after the next mr_read with its codec");
}

int codec_get(const mr_value *value, struct bytes path, int type, void *ret)
{
    struct format_codec *codec = codec_of(value->codec);
    bool whole = type == MR_T_ARRAY || type == MR_T_OBJECT || type == MR_T_ANY;
    uint32_t at = value->at;
    int r = check_value(codec, value);
    path = bytes_or_empty(path);
    if (whole)
        *(mr_value *)ret = value_at(codec, NOWHERE);
    if (r == 0 && (type <= MR_T_NULL || type > MR_T_ANY))
        r = codec_fail(codec, MR_EINVAL, "values can't be read as the type %d", type);
    if (r == 0)
        r = follow(codec, path, &at);
    if (r)
        return r;
    int found = type_at(codec, at);
    if (found == MR_T_NULL)
        return fail_field(codec, MR_NULL, path, type_is[found], NULL);
    if (whole && (type == found || type == MR_T_ANY))
        *(mr_value *)ret = value_at(codec, at);
    else if (whole)
        r = -EINVAL;
    else if (codec->in_json)
        r = from_json(codec, &codec->json.values[at], type, ret);
    else
        r = from_datum(codec, at, type, ret);
    if (r == -ENOMEM)
        return codec_fail_as(codec, r, "");
    if (r == -EINVAL && found != type && type < MR_T_JSON)
        return fail_field(codec, MR_EDATA, path, type_is[found], type_names[type]);
    return r ? fail_field(codec, MR_EDATA, path, misfit(type, r), NULL) : 0;
}

static int get_name(struct format_codec *codec, uint32_t whole, uint32_t part, mr_buf *ret)
{
    struct bytes name;
    *ret = mr_bytes(NULL, 0);
    if (type_at(codec, whole) == MR_T_ARRAY)
        return 0;
    int r = name_at(codec, whole, part, &name);
    if (r)
        return codec_fail_as(codec, r, "the key of a map is not valid");
    if (!codec->in_json && !bytes_utf8(name))
        return codec_fail(codec, MR_EDATA, "the key of a map is not UTF-8");
    *ret = mr_bytes(bytes_or_empty(name).data, name.len);
    if (name.len && name.data == codec->scratch.data && keep(codec, name, ret))
        return codec_fail_as(codec, -ENOMEM, "");
    return 0;
}

int codec_each(const mr_value *value, mr_value *item, mr_buf *ret_name)
{
    struct format_codec *codec = codec_of(value->codec);
    int r = check_value(codec, value);
    int type = r ? MR_T_NULL : type_at(codec, value->at);
    if (type == MR_T_NULL)
        return r;
    if (type != MR_T_ARRAY && type != MR_T_OBJECT)
        return fail_field(codec, MR_EDATA, bytes_text(""), type_is[type], "an array or an object");
    uint32_t whole = value->at, end = after(codec, whole);
    if (item->codec && (item->codec != value->codec || item->serial != codec->serial ||
                           item->at <= whole || item->at >= end))
        return codec_fail(codec, MR_EINVAL, "the item of mr_each must be all zero at first");
    uint32_t part = (item->codec ? after(codec, item->at) : whole + 1) + name_size(codec, whole);
    if (part >= end)
        return 0;
    r = ret_name ? get_name(codec, whole, part, ret_name) : 0;
    *item = value_at(codec, part);
    return r ? r : 1;
}
