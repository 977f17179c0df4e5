/*
 * Converts Avro's binary encoding to JSON. See avro.h.
 *
 * One pass over the bytes appends the JSON text directly. Each function that reads a value returns
 * false if the bytes do not fit the schema or the output has reached its limit.
 */
#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/base/varint.h"
#include "protocol/formats/avro/avro_schema.h"
#include "protocol/formats/avro/decimal.h"
#include "protocol/formats/iso_time.h"
#include "protocol/formats/uuid_text.h"

enum { EMPTY_ITEMS_MAX = 1000 }; /* limit for a block of items that take no bytes */

struct avro_reader {
    const uint8_t *at, *end;
    struct output json;
    int depth;
    const bool *wanted; /* which fields of the outermost record to write; NULL: all */
};

static bool read_value(struct avro_reader *reader, const struct avro_type *type);

static bool read_run(struct avro_reader *reader, size_t len, struct bytes *ret)
{
    if (len > (size_t)(reader->end - reader->at))
        return false;
    *ret = bytes_of(reader->at, len);
    reader->at += len;
    return true;
}

/* Read a length-prefixed value: Avro's bytes or string. */
static bool read_bytes(struct avro_reader *reader, struct bytes *ret)
{
    int64_t len;
    return varlong_read(&reader->at, reader->end, &len) && len >= 0 &&
           read_run(reader, (size_t)len, ret);
}

static bool read_boolean(struct avro_reader *reader)
{
    struct bytes byte;
    return read_run(reader, 1, &byte) && byte.data[0] <= 1 &&
           json_add_bool(&reader->json, byte.data[0]);
}

static bool write_clock(struct output *json, int64_t value, int64_t unit)
{
    uint8_t text[ISO_TIME_SIZE_MAX];
    size_t len = iso_clock_write(value, unit, text);
    return len && json_add_string(json, bytes_of(text, len));
}

/* Convert an Avro int or long to JSON, as a number or as its logical type. */
static bool read_integer(struct avro_reader *reader, const struct avro_type *type)
{
    int64_t value;
    int bits = type->kind == AVRO_INT ? 32 : 64;
    if (!varint_read_bits(&reader->at, reader->end, bits, &value))
        return false;
    switch (type->logical) {
    case AVRO_DATE: return json_add_time(&reader->json, value * ISO_MS_PER_DAY);
    case AVRO_TIME: return write_clock(&reader->json, value, type->unit);
    case AVRO_TIMESTAMP: return json_add_time(&reader->json, divide_down(value, type->unit / 1000));
    case AVRO_PLAIN:
    case AVRO_DECIMAL:
    case AVRO_UUID: break;
    }
    return json_add_int(&reader->json, value);
}

static bool read_float(struct avro_reader *reader)
{
    struct bytes bytes;
    float value;
    if (!read_run(reader, sizeof(value), &bytes))
        return false;
    memcpy(&value, bytes.data, sizeof(value));
    return json_add_float(&reader->json, value);
}

static bool read_double(struct avro_reader *reader)
{
    struct bytes bytes;
    double value;
    if (!read_run(reader, sizeof(value), &bytes))
        return false;
    memcpy(&value, bytes.data, sizeof(value));
    return json_add_double(&reader->json, value);
}

/* Convert a value of Avro's type bytes or fixed to JSON. */
static bool read_binary(struct avro_reader *reader, const struct avro_type *type)
{
    struct bytes bytes;
    if (type->kind == AVRO_FIXED ? !read_run(reader, type->size, &bytes)
                                 : !read_bytes(reader, &bytes))
        return false;
    if (type->logical == AVRO_DECIMAL)
        return decimal_to_json(&reader->json, bytes, type->scale);
    if (type->logical == AVRO_UUID) {
        uint8_t text[UUID_TEXT_SIZE];
        uuid_text_write(bytes.data, text);
        return json_add_string(&reader->json, bytes_of(text, sizeof(text)));
    }
    return json_add_base64(&reader->json, bytes);
}

static bool read_enum(struct avro_reader *reader, const struct avro_type *type)
{
    int32_t index;
    return varint_read(&reader->at, reader->end, &index) && index >= 0 &&
           (size_t)index < type->count && json_add_string(&reader->json, type->symbols[index]);
}

/* Read the index of a union's branch. Returns the type of the branch, or NULL if there is none. */
static const struct avro_type *read_branch(struct avro_reader *reader, const struct avro_type *type)
{
    int32_t index;
    if (!varint_read(&reader->at, reader->end, &index) || index < 0 || (size_t)index >= type->count)
        return NULL;
    return type->fields[index].type;
}

/* Skip a value. Writes nothing. */
static bool skip_value(struct avro_reader *reader, const struct avro_type *type)
{
    struct bytes bytes;
    int64_t number;
    size_t len = reader->json.out->len;
    if (type->kind == AVRO_UNION)
        type = read_branch(reader, type);
    if (!type)
        return false;
    if (type->kind == AVRO_STRING || type->kind == AVRO_BYTES)
        return read_bytes(reader, &bytes);
    if (type->kind == AVRO_INT || type->kind == AVRO_LONG)
        return varlong_read(&reader->at, reader->end, &number);
    if (type->kind == AVRO_DOUBLE)
        return read_run(reader, sizeof(double), &bytes);
    bool valid = read_value(reader, type);
    reader->json.out->len = len;
    return valid;
}

static bool read_record(struct avro_reader *reader, const struct avro_type *type)
{
    const bool *wanted = reader->depth == 1 ? reader->wanted : NULL;
    if (!output_byte(&reader->json, '{'))
        return false;
    for (size_t i = 0; i < type->count; i++) {
        const struct avro_field *field = &type->fields[i];
        if (wanted && !wanted[i]) {
            if (!skip_value(reader, field->type))
                return false;
            continue;
        }
        if (!output_bytes(&reader->json, field->key) || !read_value(reader, field->type) ||
            !output_byte(&reader->json, ','))
            return false;
    }
    return json_close(&reader->json, '}');
}

static bool read_item(struct avro_reader *reader, const struct avro_type *type)
{
    if (type->kind == AVRO_MAP) {
        struct bytes key;
        if (!read_bytes(reader, &key) || !json_add_string(&reader->json, key) ||
            !output_byte(&reader->json, ':'))
            return false;
    }
    return read_value(reader, type->fields[0].type) && output_byte(&reader->json, ',');
}

/* Read an array or a map: blocks of items, each preceded by its count. A negative count is followed
 * by the size of the block in bytes. */
static bool read_blocks(struct avro_reader *reader, const struct avro_type *type)
{
    struct output *json = &reader->json;
    int64_t count, size;
    if (!output_byte(json, type->kind == AVRO_MAP ? '{' : '['))
        return false;
    for (;;) {
        if (!varlong_read(&reader->at, reader->end, &count))
            return false;
        if (count == 0)
            return json_close(json, type->kind == AVRO_MAP ? '}' : ']');
        if (count < 0 && !varlong_read(&reader->at, reader->end, &size))
            return false;
        /* The count can exceed the remaining bytes only if the items take no bytes, as null does.
         * Real records have few such items, so refuse a huge count at once. */
        uint64_t items = count < 0 ? -(uint64_t)count : (uint64_t)count;
        if (items > EMPTY_ITEMS_MAX && items > (uint64_t)(reader->end - reader->at))
            return false;
        for (; items > 0; items--) {
            if (!read_item(reader, type))
                return false;
        }
    }
}

static bool read_union(struct avro_reader *reader, const struct avro_type *type)
{
    const struct avro_type *branch = read_branch(reader, type);
    return branch && read_value(reader, branch);
}

/* Convert a record, array or map to JSON, within the limit for nesting. */
static bool read_nested(struct avro_reader *reader, const struct avro_type *type)
{
    if (++reader->depth > FORMATS_DEPTH_MAX)
        return false;
    bool ok = type->kind == AVRO_RECORD ? read_record(reader, type) : read_blocks(reader, type);
    reader->depth--;
    return ok;
}

static bool read_value(struct avro_reader *reader, const struct avro_type *type)
{
    struct bytes text;
    switch (type->kind) {
    case AVRO_NULL: return json_add_null(&reader->json);
    case AVRO_BOOLEAN: return read_boolean(reader);
    case AVRO_INT:
    case AVRO_LONG: return read_integer(reader, type);
    case AVRO_FLOAT: return read_float(reader);
    case AVRO_DOUBLE: return read_double(reader);
    case AVRO_BYTES:
    case AVRO_FIXED: return read_binary(reader, type);
    case AVRO_STRING: return read_bytes(reader, &text) && json_add_string(&reader->json, text);
    case AVRO_ENUM: return read_enum(reader, type);
    case AVRO_RECORD:
    case AVRO_ARRAY:
    case AVRO_MAP: return read_nested(reader, type);
    case AVRO_UNION: return read_union(reader, type);
    }
    return false;
}

int avro_to_json(const struct avro_schema *schema, struct bytes data, struct out *json)
{
    return avro_fields_to_json(schema, data, NULL, json);
}

int avro_fields_to_json(
    const struct avro_schema *schema, struct bytes data, const bool *wanted, struct out *json)
{
    struct avro_reader reader = {
        .at = data.data, .end = bytes_end(data), .json = output_to(json), .wanted = wanted
    };
    size_t len = json->len;
    if (data.data && read_value(&reader, schema->root) && reader.at == reader.end)
        return 0;
    json->len = len;
    return output_status(&reader.json);
}

int avro_defaults_to_json(const struct avro_schema *schema, struct out *json)
{
    const struct avro_type *type = avro_record(schema);
    for (size_t i = 0; type && i < type->count; i++) {
        const struct avro_field *field = &type->fields[i];
        struct avro_reader reader = { .at = field->default_data.data,
            .end = bytes_end(field->default_data),
            .json = output_to(json) };
        if (!field->default_data.data)
            continue;
        if (!output_bytes(&reader.json, field->key) || !read_value(&reader, field->type) ||
            !output_byte(&reader.json, ','))
            return output_status(&reader.json);
    }
    return 0;
}

bool *avro_wanted(const struct avro_schema *schema, bool (*wants)(void *context, struct bytes name),
    void *context)
{
    const struct avro_type *type = avro_record(schema);
    if (!type)
        return NULL;
    bool *wanted = mem_zalloc(type->count + 1, sizeof(*wanted));
    for (size_t i = 0; i < type->count; i++)
        wanted[i] = wants(context, type->fields[i].name);
    return wanted;
}
