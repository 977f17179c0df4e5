/*
 * Converts JSON to Avro's binary encoding. See avro.h.
 *
 * The fields of a record are written in the order of the schema, while the members of the JSON
 * object may have any order.
 */
#include <errno.h>
#include <stdio.h>

#include "protocol/base/varint.h"
#include "protocol/formats/avro/avro_schema.h"
#include "protocol/formats/iso_time.h"
#include "protocol/formats/json/decimal.h"
#include "protocol/formats/json/json_marks.h"
#include "protocol/formats/json/record_error.h"
#include "protocol/formats/uuid_text.h"
#include "protocol/text/base64.h"

enum { DEFAULT_LEN_MAX = 1 << 20 };

struct avro_writer {
    struct output data;
    struct record_error error;
    struct marked_json json;
    int depth;
    bool in_units;   /* see avro_from_json_in_units */
    bool is_default; /* the value is a default in a schema: see avro_encode_default */
};

static int write_value(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value);

/* Return 0 if an append to the output succeeded (`ok`). Otherwise report and return the error. */
static int written(struct avro_writer *writer, bool ok)
{
    if (ok)
        return 0;
    if (output_status(&writer->data) == -ENOMEM)
        return -ENOMEM;
    return record_error_set(&writer->error, "makes the record too large");
}

static int write_long(struct avro_writer *writer, int64_t value)
{
    uint8_t *at = output_room(&writer->data, VARLONG_SIZE_MAX);
    if (at)
        writer->data.out->len += (size_t)(varint_write(at, value) - at);
    return written(writer, at != NULL);
}

/* Write `bytes` with a length prefix. */
static int write_bytes(struct avro_writer *writer, struct bytes bytes)
{
    int status = write_long(writer, (int64_t)bytes.len);
    return status ? status : written(writer, output_bytes(&writer->data, bytes));
}

static int write_boolean(struct avro_writer *writer, const struct json_value *value)
{
    bool is_true = value->kind == JSON_IS_TRUE ||
                   (value->kind == JSON_IS_STRING && bytes_equal_text(value->text, "true"));
    bool is_false = value->kind == JSON_IS_FALSE ||
                    (value->kind == JSON_IS_STRING && bytes_equal_text(value->text, "false"));
    if (!is_true && !is_false)
        return record_error_expected(&writer->error, "true or false", value);
    return written(writer, output_byte(&writer->data, is_true));
}

/* Convert an ISO 8601 string or a number of milliseconds to 1/`unit` seconds since 1970. */
static int read_time(
    struct avro_writer *writer, const struct json_value *value, int64_t unit, int64_t *ret)
{
    struct iso_time time = { 0 };
    if ((value->kind != JSON_IS_STRING || iso_time_read(value->text, &time)) &&
        json_to_int(value, &time.ms))
        return record_error_expected(
            &writer->error, "a time such as \"2026-01-31T10:00:00.000Z\"", value);
    if (__builtin_mul_overflow(time.ms, unit / 1000, ret) ||
        __builtin_add_overflow(*ret, time.ns / (1000000000 / unit), ret))
        return record_error_expected(&writer->error, "a time that the schema can hold", value);
    return 0;
}

/* Return whether a number in the unit of a time of day is within a day. */
static bool is_within_day(const struct avro_type *type, int64_t number)
{
    return number >= 0 && number / (type->unit / 1000) < ISO_MS_PER_DAY;
}

/* Write an int or a long. */
static int write_integer(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    int64_t number = 0;
    bool plain = writer->is_default ||
                 (writer->in_units && (value->kind == JSON_IS_NUMBER ||
                                          (type->logical && !json_to_int(value, &number))));
    enum avro_logical logical = plain ? AVRO_PLAIN : type->logical;
    int status = 0;
    if (logical == AVRO_DATE) {
        status = read_time(writer, value, 1000, &number);
        if (!status)
            number = divide_down(number, ISO_MS_PER_DAY);
    } else if (logical == AVRO_TIMESTAMP) {
        status = read_time(writer, value, type->unit, &number);
    } else if (json_marked_time(&writer->json, value, &number)) {
        if (logical == AVRO_TIME && __builtin_mul_overflow(number, type->unit / 1000, &number))
            status = -ERANGE;
    } else if (logical != AVRO_TIME || value->kind != JSON_IS_STRING ||
               iso_clock_read(value->text, type->unit, &number)) {
        status = json_to_int(value, &number);
        if (status == -EINVAL)
            return record_error_expected(&writer->error,
                logical == AVRO_TIME ? "a time of day such as \"10:00:00.000\"" : "an integer",
                value);
    }
    if (status == -ERANGE || (!status && type->kind == AVRO_INT && number != (int32_t)number))
        return record_error_expected(&writer->error,
            type->kind == AVRO_INT ? "an integer of 32 bits" : "an integer of 64 bits", value);
    if (!status && writer->in_units && type->logical == AVRO_TIME && !is_within_day(type, number))
        return record_error_expected(&writer->error, "a time within a day", value);
    return status ? status : write_long(writer, number);
}

static int write_real(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    double number;
    float single;
    int status =
        type->kind == AVRO_FLOAT ? json_to_float(value, &single) : json_to_double(value, &number);
    if (status == -ENOMEM)
        return status;
    if (status)
        return record_error_expected(&writer->error, "a number", value);
    return written(writer,
        output_bytes(&writer->data, type->kind == AVRO_FLOAT ? bytes_of(&single, sizeof(single))
                                                             : bytes_of(&number, sizeof(number))));
}

/* Write a decimal as bytes, or as a fixed, which is sign-extended to its size. */
static int write_decimal(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    uint8_t digits[DECIMAL_SIZE_MAX];
    size_t len;
    int status = decimal_from_json(value, type->precision, type->scale, digits, &len);
    if (status || (type->kind == AVRO_FIXED && len > type->size)) {
        char expected[80];
        (void)snprintf(expected, sizeof(expected), "a number that fits DECIMAL(%d,%d)",
            type->precision, type->scale);
        return record_error_expected(&writer->error, expected, value);
    }
    if (type->kind == AVRO_BYTES)
        return write_bytes(writer, bytes_of(digits, len));
    uint8_t *at = output_room(&writer->data, type->size);
    if (at) {
        memset(at, digits[0] >= 0x80 ? 0xff : 0, type->size - len);
        memcpy(at + type->size - len, digits, len);
        writer->data.out->len += type->size;
    }
    return written(writer, at != NULL);
}

/* Decode the JSON string of a bytes value into `to`, which needs room for text.len bytes. The
 * string is base64, except in a default, where each character is one byte. Returns false if it is
 * invalid. */
static bool read_binary(struct avro_writer *writer, struct bytes text, uint8_t *to, size_t *ret_len)
{
    size_t len = 0;
    if (!writer->is_default)
        return !base64_read(text, to, ret_len);
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (c > 0xc3)
            return false;
        if (c >= 0x80) /* the first of two bytes for a character up to U+00FF */
            c = (uint8_t)((unsigned)c << 6 | (text.data[++i] & 0x3fU));
        to[len++] = c;
    }
    *ret_len = len;
    return true;
}

/* Write a value of Avro's type bytes or fixed. */
static int write_binary(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    struct out *out = writer->data.out;
    size_t from = out->len, len;
    if (type->logical == AVRO_DECIMAL && !writer->is_default)
        return write_decimal(writer, type, value);
    if (value->kind != JSON_IS_STRING)
        return record_error_expected(&writer->error, "a string in base64", value);
    uint8_t *at = output_room(&writer->data, value->text.len + UUID_SIZE + VARLONG_SIZE_MAX);
    if (!at)
        return written(writer, false);
    /*
     * The length prefix is not known yet. Leave room for the longest one, and move the bytes later.
     */
    uint8_t *bytes = at + VARLONG_SIZE_MAX;
    if (type->logical == AVRO_UUID && uuid_text_read(value->text, bytes))
        len = UUID_SIZE;
    else if (!read_binary(writer, value->text, bytes, &len))
        return record_error_expected(&writer->error, "a string in base64", value);
    if (type->kind == AVRO_FIXED && len != type->size) {
        char expected[80];
        (void)snprintf(expected, sizeof(expected), "%zu bytes in base64", type->size);
        return record_error_expected(&writer->error, expected, value);
    }
    if (type->kind == AVRO_BYTES)
        at = varint_write(at, (int64_t)len);
    memmove(at, bytes, len);
    out->len = (size_t)(at - out->data) + len;
    CHECK(out->len >= from && out->len <= out->capacity);
    return 0;
}

static int write_string(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    uint8_t uuid[UUID_SIZE];
    if (value->kind != JSON_IS_STRING)
        return record_error_expected(&writer->error, "a string", value);
    if (writer->in_units && type->is_uuid_text && !uuid_text_read(value->text, uuid))
        return record_error_expected(&writer->error, "a UUID", value);
    return write_bytes(writer, value->text);
}

/* Return the index of a symbol, or -1. */
static int64_t find_symbol(const struct avro_type *type, const struct json_value *value)
{
    for (size_t i = 0; value->kind == JSON_IS_STRING && i < type->count; i++) {
        if (bytes_equal(type->symbols[i], value->text))
            return (int64_t)i;
    }
    return -1;
}

static int write_enum(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    int64_t index = find_symbol(type, value);
    if (index < 0)
        return record_error_expected(&writer->error, "a symbol of the enum", value);
    return write_long(writer, index);
}

struct bytes avro_missing(
    const struct avro_schema *schema, bool (*has)(void *context, struct bytes name), void *context)
{
    const struct avro_type *type = avro_record(schema);
    for (size_t i = 0; type && i < type->count; i++) {
        if (avro_is_needed(&type->fields[i]) && !has(context, type->fields[i].name.text))
            return type->fields[i].name.text;
    }
    return bytes_of(NULL, 0);
}

/* Write the default, or else null, for a field that the JSON object lacks. Fails if required. */
static int write_missing(struct avro_writer *writer, const struct avro_field *field)
{
    int null = avro_null_branch(field->type);
    if (field->default_data.data)
        return written(writer, output_bytes(&writer->data, field->default_data));
    if (field->type->kind == AVRO_NULL)
        return 0;
    if (avro_is_needed(field))
        return record_error_set(&writer->error, "is missing and has no default");
    return write_long(writer, null);
}

/* Write a field or the value of a map. `value` is NULL for a field that is missing. */
static int write_field(struct avro_writer *writer, const struct avro_field *field,
    struct bytes name, const struct json_value *value)
{
    struct record_path path = { writer->error.path, name };
    writer->error.path = &path;
    int status = value ? write_value(writer, field->type, value) : write_missing(writer, field);
    writer->error.path = path.parent;
    return status;
}

static bool has_field(const struct avro_type *type, struct bytes name)
{
    for (size_t i = 0; i < type->count; i++) {
        if (bytes_equal(type->fields[i].name.text, name))
            return true;
    }
    return false;
}

/* Report a member that is not in the schema or is a duplicate. */
static int report_unused(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    json_each_member(member, value)
    {
        if (!has_field(type, member->text))
            return record_error_unknown(&writer->error, member->text);
    }
    return record_error_set(&writer->error, "has two members of the same name");
}

static int write_record(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    const struct json_value *from = value + 1;
    size_t unused = 0;
    if (value->kind != JSON_IS_OBJECT)
        return record_error_expected(&writer->error, "an object", value);
    json_each_member(member, value) unused++;
    for (size_t i = 0; i < type->count; i++) {
        const struct avro_field *field = &type->fields[i];
        const struct json_value *member = json_member_from(value, field->name.text, &from);
        int status = write_field(writer, field, field->name.text, member);
        if (status)
            return status;
        unused -= member != NULL;
    }
    return unused ? report_unused(writer, type, value) : 0;
}

/* Write an array or a map as one block of items. */
static int write_blocks(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    bool is_map = type->kind == AVRO_MAP;
    int64_t count = 0;
    int status = 0;
    if (value->kind != (is_map ? JSON_IS_OBJECT : JSON_IS_ARRAY))
        return record_error_expected(&writer->error, is_map ? "an object" : "an array", value);
    json_each_item(item, value) count++;
    if (count)
        status = write_long(writer, is_map ? count / 2 : count);
    for (const struct json_value *item = value + 1; !status && item < json_after(value);
         item = json_after(item)) {
        const struct json_value *name = item;
        if (is_map) {
            status = write_bytes(writer, name->text);
            item++;
        }
        if (!status)
            status = is_map ? write_field(writer, type->fields, name->text, item)
                            : write_value(writer, type->fields[0].type, item);
    }
    return status ? status : write_long(writer, 0);
}

/* How well a JSON value matches a branch of a union, from worst to best. */
enum suits { SUITS_NOT, SUITS_CONVERTED, SUITS, SUITS_EXACTLY };

/* Return whether an object has all required fields of this record, and no unknown members. */
static bool suits_record(const struct avro_type *type, const struct json_value *value)
{
    const struct json_value *from = value + 1;
    size_t unused = 0;
    json_each_member(member, value) unused++;
    for (size_t i = 0; i < type->count; i++) {
        const struct avro_field *field = &type->fields[i];
        if (json_member_from(value, field->name.text, &from))
            unused--;
        else if (!field->default_data.data && avro_null_branch(field->type) < 0)
            return false;
    }
    return unused == 0;
}

static enum suits suits_string(const struct avro_type *type, const struct json_value *value)
{
    uint8_t uuid[UUID_SIZE];
    struct iso_time time;
    int64_t clock;
    double number;
    switch (type->kind) {
    case AVRO_STRING: return SUITS;
    case AVRO_ENUM: return find_symbol(type, value) < 0 ? SUITS_NOT : SUITS_EXACTLY;
    case AVRO_INT:
    case AVRO_LONG:
        if (type->logical == AVRO_DATE || type->logical == AVRO_TIMESTAMP)
            return iso_time_read(value->text, &time) ? SUITS_NOT : SUITS_EXACTLY;
        if (type->logical == AVRO_TIME && !iso_clock_read(value->text, type->unit, &clock))
            return SUITS_EXACTLY;
        FALLTHROUGH;
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return json_to_double(value, &number) ? SUITS_NOT : SUITS_CONVERTED;
    case AVRO_BYTES: return SUITS_CONVERTED;
    case AVRO_FIXED:
        return type->logical == AVRO_UUID && uuid_text_read(value->text, uuid) ? SUITS_EXACTLY
                                                                               : SUITS_CONVERTED;
    case AVRO_NULL:
    case AVRO_BOOLEAN:
    case AVRO_RECORD:
    case AVRO_ARRAY:
    case AVRO_MAP:
    case AVRO_UNION: break;
    }
    return SUITS_NOT;
}

static enum suits suits_number(const struct avro_type *type, const struct json_value *value)
{
    int64_t integer;
    bool is_integer = !json_to_int(value, &integer);
    if (type->logical == AVRO_DECIMAL)
        return SUITS;
    if (type->kind == AVRO_INT)
        return is_integer && integer == (int32_t)integer ? SUITS_EXACTLY : SUITS_NOT;
    if (type->kind == AVRO_LONG)
        return is_integer ? SUITS_EXACTLY : SUITS_NOT;
    if (type->kind == AVRO_DOUBLE)
        return SUITS;
    return type->kind == AVRO_FLOAT ? SUITS_CONVERTED : SUITS_NOT;
}

static enum suits suits(const struct avro_type *type, const struct json_value *value)
{
    switch (value->kind) {
    case JSON_IS_NULL: return type->kind == AVRO_NULL ? SUITS : SUITS_NOT;
    case JSON_IS_FALSE:
    case JSON_IS_TRUE: return type->kind == AVRO_BOOLEAN ? SUITS : SUITS_NOT;
    case JSON_IS_NUMBER: return suits_number(type, value);
    case JSON_IS_STRING: return suits_string(type, value);
    case JSON_IS_ARRAY: return type->kind == AVRO_ARRAY ? SUITS : SUITS_NOT;
    case JSON_IS_OBJECT:
        if (type->kind == AVRO_RECORD)
            return suits_record(type, value) ? SUITS_EXACTLY : SUITS_CONVERTED;
        return type->kind == AVRO_MAP ? SUITS : SUITS_NOT;
    }
    return SUITS_NOT;
}

static enum suits suits_time(const struct avro_type *type)
{
    if (type->logical == AVRO_TIMESTAMP)
        return SUITS_EXACTLY;
    if (type->kind == AVRO_LONG && type->logical == AVRO_PLAIN)
        return SUITS;
    return type->logical == AVRO_DATE || type->logical == AVRO_TIME || type->kind == AVRO_STRING
               ? SUITS_CONVERTED
               : SUITS_NOT;
}

static enum suits suits_binary(const struct avro_type *type, struct bytes base64)
{
    while (base64.len && base64.data[base64.len - 1] == '=')
        base64.len--;
    if (type->logical == AVRO_DECIMAL)
        return SUITS_NOT;
    if (type->kind == AVRO_FIXED)
        return type->size == base64.len * 3 / 4 ? SUITS : SUITS_NOT;
    return type->kind == AVRO_BYTES    ? SUITS
           : type->kind == AVRO_STRING ? SUITS_CONVERTED
                                       : SUITS_NOT;
}

/* Return the index of the union branch that best matches the value, the first on a tie; or -1. */
static int64_t choose_branch(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    enum suits best = SUITS_NOT;
    int64_t branch = -1;
    int null = avro_null_branch(type);
    for (size_t i = 0; writer->is_default && i < type->count; i++) {
        if (suits(type->fields[i].type, value) >= SUITS)
            return (int64_t)i;
        if (i == 0 && suits(type->fields[0].type, value) && type->fields[0].type->kind > AVRO_LONG)
            return 0;
    }
    if (type->count == 2 && null >= 0)
        return value->kind == JSON_IS_NULL ? null : 1 - null;
    enum json_mark mark = json_mark_of(&writer->json, value);
    for (size_t i = 0; i < type->count; i++) {
        const struct avro_type *one = type->fields[i].type;
        enum suits found = mark == JSON_MARK_TIME     ? suits_time(one)
                           : mark == JSON_MARK_BINARY ? suits_binary(one, value->text)
                                                      : suits(one, value);
        if (found > best) {
            best = found;
            branch = (int64_t)i;
        }
    }
    return branch;
}

static int write_union(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    int64_t branch = choose_branch(writer, type, value);
    if (branch < 0)
        return record_error_expected(&writer->error, "of a type of the union", value);
    int status = write_long(writer, branch);
    return status ? status : write_value(writer, type->fields[branch].type, value);
}

static int write_null(struct avro_writer *writer, const struct json_value *value)
{
    if (value->kind != JSON_IS_NULL)
        return record_error_expected(&writer->error, "null", value);
    return 0;
}

/* Write a record, array or map, within the limit for nesting. */
static int write_nested(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    if (writer->depth == FORMATS_DEPTH_MAX)
        return record_error_set(&writer->error, "is nested too deeply");
    writer->depth++;
    int status = type->kind == AVRO_RECORD ? write_record(writer, type, value)
                                           : write_blocks(writer, type, value);
    writer->depth--;
    return status;
}

static int write_value(
    struct avro_writer *writer, const struct avro_type *type, const struct json_value *value)
{
    /* Base64 can look like a number or a symbol. */
    if (json_mark_of(&writer->json, value) == JSON_MARK_BINARY && type->kind != AVRO_UNION &&
        !suits_binary(type, value->text))
        return record_error_set(&writer->error, "can't hold these bytes");
    switch (type->kind) {
    case AVRO_NULL: return write_null(writer, value);
    case AVRO_BOOLEAN: return write_boolean(writer, value);
    case AVRO_INT:
    case AVRO_LONG: return write_integer(writer, type, value);
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return write_real(writer, type, value);
    case AVRO_BYTES:
    case AVRO_FIXED: return write_binary(writer, type, value);
    case AVRO_STRING: return write_string(writer, type, value);
    case AVRO_ENUM: return write_enum(writer, type, value);
    case AVRO_RECORD:
    case AVRO_ARRAY:
    case AVRO_MAP: return write_nested(writer, type, value);
    case AVRO_UNION: return write_union(writer, type, value);
    }
    return -EINVAL;
}

static int write_whole(const struct avro_schema *schema, struct marked_json json, bool in_units,
    struct out *data, char *error, size_t error_size)
{
    struct avro_writer writer = { .data = output_to(data),
        .error = { error, error_size, NULL },
        .json = json,
        .in_units = in_units };
    struct json_values values;
    size_t len = data->len;
    int status = json_values_read(json.text, &values);
    if (status == -EBADMSG)
        return record_error_set(&writer.error, "is no valid JSON");
    if (status)
        return status;
    status = write_value(&writer, schema->root, values.values);
    json_values_done(&values);
    if (status)
        data->len = len;
    return status;
}

int avro_from_json(const struct avro_schema *schema, struct bytes json, struct out *data,
    char *error, size_t error_size)
{
    return write_whole(
        schema, (struct marked_json){ .text = json }, false, data, error, error_size);
}

int avro_from_json_in_units(const struct avro_schema *schema, struct bytes json, struct out *data,
    char *error, size_t error_size)
{
    return write_whole(schema, (struct marked_json){ .text = json }, true, data, error, error_size);
}

int avro_from_marked_json(const struct avro_schema *schema, const struct marked_json *json,
    struct out *data, char *error, size_t error_size)
{
    return write_whole(schema, *json, true, data, error, error_size);
}

int avro_encode_default(
    const struct avro_type *type, const struct json_value *value, struct out *data)
{
    char error[1]; /* the caller does not want the reason */
    struct avro_writer writer = { .data = { .out = data, .len_max = DEFAULT_LEN_MAX },
        .error = { error, sizeof(error), NULL },
        .is_default = true };
    return write_value(&writer, type, value);
}
