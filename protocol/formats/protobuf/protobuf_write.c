/*
 * Converts JSON to Protobuf's binary encoding. See protobuf.h.
 *
 * Fields are written in the order of the schema. The length of an embedded message is known only
 * after the message is written. So one byte is reserved for the length, and the message is moved if
 * the length needs more bytes.
 */
#include <errno.h>

#include "protocol/base/varint.h"
#include "protocol/formats/iso_time.h"
#include "protocol/formats/json/json_marks.h"
#include "protocol/formats/json/record_error.h"
#include "protocol/formats/protobuf/protobuf_schema.h"
#include "protocol/text/base64.h"

struct protobuf_writer {
    struct output data;
    struct record_error error;
    const struct marked_json *json;
    int depth;
};

static int write_message(struct protobuf_writer *writer, const struct protobuf_message *message,
    const struct json_value *value);

/* Return 0 if an append to the output succeeded (`ok`). Otherwise report and return the error. */
static int written(struct protobuf_writer *writer, bool ok)
{
    if (ok)
        return 0;
    if (output_status(&writer->data) == -ENOMEM)
        return -ENOMEM;
    return record_error_set(&writer->error, "makes the message too large");
}

static int write_varint(struct protobuf_writer *writer, uint64_t value)
{
    uint8_t *at = output_room(&writer->data, VARLONG_SIZE_MAX);
    if (at)
        writer->data.out->len += (size_t)(varint_write_raw(at, value) - at);
    return written(writer, at != NULL);
}

static int write_tag(
    struct protobuf_writer *writer, const struct protobuf_field *field, enum protobuf_wire wire)
{
    return write_varint(writer, (uint64_t)field->number << 3 | wire);
}

/* Reserve a byte for a length prefix. Sets *ret to the offset after it. */
static int begin_length(struct protobuf_writer *writer, size_t *ret)
{
    int status = written(writer, output_byte(&writer->data, 0));
    *ret = writer->data.out->len;
    return status;
}

/* Write the length of what was written since begin_length. */
static int end_length(struct protobuf_writer *writer, size_t from)
{
    struct out *out = writer->data.out;
    size_t len = out->len - from;
    uint8_t length[VARLONG_SIZE_MAX];
    size_t more = (size_t)(varint_write_raw(length, len) - length) - 1;
    if (!output_room(&writer->data, more))
        return written(writer, false);
    if (more)
        memmove(out->data + from + more, out->data + from, len);
    memcpy(out->data + from - 1, length, more + 1);
    out->len += more;
    return 0;
}

/* Convert a JSON value to the wire bits of an integer field. */
static int read_integer(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *value, uint64_t *ret)
{
    bool wide = field->kind == PROTOBUF_UINT64 || field->kind == PROTOBUF_FIXED64;
    bool narrow = field->kind == PROTOBUF_UINT32 || field->kind == PROTOBUF_FIXED32;
    bool is_long = field->kind == PROTOBUF_INT64 || field->kind == PROTOBUF_SINT64 ||
                   field->kind == PROTOBUF_SFIXED64;
    int64_t number = 0;
    int status;
    if (json_marked_time(writer->json, value, &number)) {
        *ret = (uint64_t)number;
        status = wide && number < 0 ? -ERANGE : 0;
    } else {
        status = wide ? json_to_uint(value, ret) : json_to_int(value, &number);
    }
    if (status == -EINVAL)
        return record_error_expected(&writer->error, "an integer", value);
    if (wide)
        return status
                   ? record_error_expected(&writer->error, "an integer from 0 to 2^64 - 1", value)
                   : 0;
    if (narrow && (status || number != (uint32_t)number))
        return record_error_expected(&writer->error, "an integer from 0 to 2^32 - 1", value);
    if (status || (!narrow && !is_long && number != (int32_t)number))
        return record_error_expected(
            &writer->error, is_long ? "an integer of 64 bits" : "an integer of 32 bits", value);
    bool zigzag = field->kind == PROTOBUF_SINT32 || field->kind == PROTOBUF_SINT64;
    *ret = zigzag ? varint_zigzag(number) : (uint64_t)number;
    return 0;
}

/* Read the name of an enum's value, or its number. */
static int read_enum(struct protobuf_writer *writer, const struct protobuf_enum *enumeration,
    const struct json_value *value, uint64_t *ret)
{
    int64_t number;
    for (size_t i = 0; value->kind == JSON_IS_STRING && i < enumeration->count; i++) {
        if (bytes_equal(enumeration->values[i].name, value->text)) {
            *ret = (uint64_t)enumeration->values[i].number;
            return 0;
        }
    }
    if (enumeration->is_null && value->kind == JSON_IS_NULL)
        number = 0;
    else if (json_to_int(value, &number) || number != (int32_t)number)
        return record_error_expected(&writer->error, "a name of the enum", value);
    *ret = (uint64_t)number;
    return 0;
}

/* Convert a JSON value to the wire bits of an integer, bool or enum field. */
static int read_bits(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *value, uint64_t *ret)
{
    if (field->kind == PROTOBUF_ENUM)
        return read_enum(writer, field->enumeration, value, ret);
    if (field->kind != PROTOBUF_BOOL)
        return read_integer(writer, field, value, ret);
    bool is_text = value->kind == JSON_IS_STRING;
    bool is_true =
        value->kind == JSON_IS_TRUE || (is_text && bytes_equal_text(value->text, "true"));
    if (!is_true && value->kind != JSON_IS_FALSE &&
        !(is_text && bytes_equal_text(value->text, "false")))
        return record_error_expected(&writer->error, "true or false", value);
    *ret = is_true;
    return 0;
}

static int write_real(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *value)
{
    double number;
    float single;
    bool is_float = field->kind == PROTOBUF_FLOAT;
    int status = is_float ? json_to_float(value, &single) : json_to_double(value, &number);
    if (status == -ENOMEM)
        return status;
    if (status)
        return record_error_expected(&writer->error, "a number", value);
    return written(writer,
        output_bytes(&writer->data,
            is_float ? bytes_of(&single, sizeof(single)) : bytes_of(&number, sizeof(number))));
}

/* Write a number without a tag. */
static int write_number(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *value)
{
    uint64_t bits;
    if (json_mark_of(writer->json, value) == JSON_MARK_BINARY) /* base64 can look like a number */
        return record_error_set(&writer->error, "can't hold these bytes");
    if (field->kind == PROTOBUF_FLOAT || field->kind == PROTOBUF_DOUBLE)
        return write_real(writer, field, value);
    int status = read_bits(writer, field, value, &bits);
    if (status)
        return status;
    enum protobuf_wire wire = protobuf_wire_of(field->kind);
    if (wire == WIRE_VARINT)
        return write_varint(writer, bits);
    /* On a little-endian machine, the first four bytes of `bits` are its low 32 bits. */
    return written(
        writer, output_bytes(&writer->data, bytes_of(&bits, wire == WIRE_64_BITS ? 8 : 4)));
}

/* Write a string or bytes with its length. */
static int write_bytes(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *value)
{
    size_t len = 0;
    if (value->kind != JSON_IS_STRING &&
        !(value->kind == JSON_IS_NUMBER && field->kind == PROTOBUF_STRING))
        return record_error_expected(&writer->error,
            field->kind == PROTOBUF_STRING ? "a string" : "a string in base64", value);
    if (field->kind == PROTOBUF_STRING) {
        int status = write_varint(writer, value->text.len);
        return status ? status : written(writer, output_bytes(&writer->data, value->text));
    }
    uint8_t *at = output_room(&writer->data, value->text.len + VARLONG_SIZE_MAX);
    if (!at)
        return written(writer, false);
    /*
     * The length prefix is not known yet. Leave room for the longest one, and move the bytes later.
     */
    if (base64_read(value->text, at + VARLONG_SIZE_MAX, &len))
        return record_error_expected(&writer->error, "a string in base64", value);
    uint8_t *to = varint_write_raw(at, len);
    memmove(to, at + VARLONG_SIZE_MAX, len);
    writer->data.out->len += (size_t)(to - at) + len;
    return 0;
}

/* Write a single value, without its tag. */
static int write_value(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *value)
{
    size_t from;
    if (protobuf_wire_of(field->kind) != WIRE_BYTES)
        return write_number(writer, field, value);
    if (field->kind != PROTOBUF_MESSAGE)
        return write_bytes(writer, field, value);
    int status = begin_length(writer, &from);
    if (!status)
        status = write_message(writer, field->message, value);
    return status ? status : end_length(writer, from);
}

/* Write a field that is not repeated. Omit it if its value equals that of an unset field. */
static int write_single(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *value)
{
    struct out *out = writer->data.out;
    size_t before = out->len;
    int status = write_tag(writer, field, protobuf_wire_of(field->kind));
    size_t from = out->len;
    if (!status)
        status = write_value(writer, field, value);
    if (status || !field->implicit)
        return status;
    while (from < out->len && !out->data[from])
        from++;
    if (from == out->len)
        out->len = before; /* the value is 0, false or "", so omit the field */
    return 0;
}

/* Write a repeated field of numbers in the packed encoding. */
static int write_packed(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *value)
{
    size_t from;
    int status = value->size > 1 ? write_tag(writer, field, WIRE_BYTES) : 0;
    if (status || value->size == 1)
        return status;
    status = begin_length(writer, &from);
    json_each_item(item, value)
    {
        if (!status)
            status = write_number(writer, field, item);
    }
    return status ? status : end_length(writer, from);
}

/* Write a member of an object as the entry of a map. */
static int write_entry(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *name)
{
    const struct protobuf_field *part = field->message->fields; /* the key, then the value */
    struct record_path path = { writer->error.path, name->text };
    size_t from;
    int status = write_tag(writer, field, WIRE_BYTES);
    if (!status)
        status = begin_length(writer, &from);
    writer->error.path = &path;
    for (int i = 0; i < 2 && !status; i++, part = part->next) {
        status = write_tag(writer, part, protobuf_wire_of(part->kind));
        if (!status)
            status = write_value(writer, part, name + i);
    }
    writer->error.path = path.parent;
    return status ? status : end_length(writer, from);
}

static int write_list(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *value)
{
    int status = 0;
    if (value->kind != (field->is_map ? JSON_IS_OBJECT : JSON_IS_ARRAY))
        return record_error_expected(
            &writer->error, field->is_map ? "an object" : "an array", value);
    if (field->packed)
        return write_packed(writer, field, value);
    for (const struct json_value *item = value + 1; !status && item < json_after(value);
         item = json_after(item)) {
        if (field->is_map) {
            status = write_entry(writer, field, item++);
            continue;
        }
        status = write_tag(writer, field, protobuf_wire_of(field->kind));
        if (!status)
            status = write_value(writer, field, item);
    }
    return status;
}

/* Write a field. It counts as not set if `value` is NULL or JSON's null. */
static int write_field(struct protobuf_writer *writer, const struct protobuf_field *field,
    const struct json_value *value)
{
    struct record_path path = { writer->error.path, field->name.text };
    int status = 0;
    writer->error.path = &path;
    if (!value || value->kind == JSON_IS_NULL) {
        if (field->required)
            status = record_error_set(&writer->error, "is missing");
    } else if (field->undefined) {
        status = record_error_set(&writer->error, "has a type that is not built in");
    } else {
        status =
            field->repeated ? write_list(writer, field, value) : write_single(writer, field, value);
    }
    writer->error.path = path.parent;
    return status;
}

/* Report a member that is not in the schema or is a duplicate. */
static int report_unused(struct protobuf_writer *writer, const struct protobuf_message *message,
    const struct json_value *value)
{
    json_each_member(member, value)
    {
        const struct protobuf_field *field = message->fields;
        while (field && !bytes_equal(field->name.text, member->text))
            field = field->next;
        if (!field)
            return record_error_unknown(&writer->error, member->text);
    }
    return record_error_set(&writer->error, "has two members of the same name");
}

static int write_object(struct protobuf_writer *writer, const struct protobuf_message *message,
    const struct json_value *value)
{
    const struct json_value *from = value + 1;
    size_t unused = 0;
    uint32_t oneof = 0; /* the last oneof that was set; its fields are adjacent */
    if (value->kind != JSON_IS_OBJECT)
        return record_error_expected(&writer->error, "an object", value);
    json_each_member(member, value) unused++;
    for (const struct protobuf_field *field = message->fields; field; field = field->next) {
        const struct json_value *member = json_member_from(value, field->name.text, &from);
        bool set = member && member->kind != JSON_IS_NULL;
        if (set && field->oneof && field->oneof == oneof)
            return record_error_set(&writer->error, "has two values for the same oneof");
        int status = write_field(writer, field, member);
        if (status)
            return status;
        oneof = set && field->oneof ? field->oneof : oneof;
        unused -= member != NULL;
    }
    return unused ? report_unused(writer, message, value) : 0;
}

static int write_timestamp(struct protobuf_writer *writer, const struct protobuf_message *message,
    const struct json_value *value)
{
    struct iso_time time = { 0 };
    if (json_mark_of(writer->json, value) == JSON_MARK_BINARY)
        return record_error_set(&writer->error, "can't hold these bytes");
    if ((value->kind != JSON_IS_STRING || iso_time_read(value->text, &time)) &&
        json_to_int(value, &time.ms))
        return record_error_expected(
            &writer->error, "a time such as \"2026-01-31T10:00:00.000Z\"", value);
    int64_t seconds = divide_down(time.ms, 1000);
    int64_t ns = (time.ms - seconds * 1000) * 1000000 + time.ns;
    int status = 0;
    if (seconds)
        status = write_tag(writer, message->fields, WIRE_VARINT);
    if (!status && seconds)
        status = write_varint(writer, (uint64_t)seconds);
    if (!status && ns)
        status = write_tag(writer, message->fields->next, WIRE_VARINT);
    return !status && ns ? write_varint(writer, (uint64_t)ns) : status;
}

/* Write any JSON value as google.protobuf.Value. */
static int write_any_value(struct protobuf_writer *writer, const struct protobuf_message *message,
    const struct json_value *value)
{
    /* The field number in google.protobuf.Value for each kind of JSON value. */
    static const uint32_t numbers[] = { [JSON_IS_NULL] = 1,
        [JSON_IS_NUMBER] = 2,
        [JSON_IS_STRING] = 3,
        [JSON_IS_FALSE] = 4,
        [JSON_IS_TRUE] = 4,
        [JSON_IS_OBJECT] = 5,
        [JSON_IS_ARRAY] = 6 };
    return write_single(writer, message->by_number[numbers[value->kind] - 1], value);
}

static int write_message(struct protobuf_writer *writer, const struct protobuf_message *message,
    const struct json_value *value)
{
    int status = -EINVAL;
    if (writer->depth == FORMATS_DEPTH_MAX)
        return record_error_set(&writer->error, "is nested too deeply");
    writer->depth++;
    switch (message->form) {
    case FORM_TIMESTAMP: status = write_timestamp(writer, message, value); break;
    case FORM_VALUE: status = write_any_value(writer, message, value); break;
    case FORM_BARE:
        status = message->fields->repeated ? write_list(writer, message->fields, value)
                                           : write_single(writer, message->fields, value);
        break;
    case FORM_OBJECT:
    case FORM_ENTRY: status = write_object(writer, message, value); break;
    }
    writer->depth--;
    return status;
}

int protobuf_from_json(const struct protobuf_message *message, struct bytes json, struct out *data,
    char *error, size_t error_size)
{
    const struct marked_json unmarked = { .text = json };
    return protobuf_from_marked_json(message, &unmarked, data, error, error_size);
}

int protobuf_from_marked_json(const struct protobuf_message *message,
    const struct marked_json *json, struct out *data, char *error, size_t error_size)
{
    struct protobuf_writer writer = {
        .data = output_to(data), .error = { error, error_size, NULL }, .json = json
    };
    struct json_values values;
    size_t len = data->len;
    int status = json_values_read(json->text, &values);
    if (status == -EBADMSG)
        return record_error_set(&writer.error, "is no valid JSON");
    if (status)
        return status;
    status = write_message(&writer, message, values.values);
    json_values_done(&values);
    if (status)
        data->len = len;
    return status;
}
