/*
 * Decodes Avro's binary encoding. See avro.h.
 *
 * The writer's type says how a value is encoded. The parameter `as` is the reader's type for the
 * same value, or NULL if the value is taken as it was written. Each function that reads a value
 * returns false if the bytes do not fit the schema or the record has too many values.
 */
#include <errno.h>

#include "protocol/base/varint.h"
#include "protocol/formats/avro/avro_schema.h"

enum { EMPTY_ITEMS_MAX = 1000 }; /* limit for a block of items that take no bytes */

struct avro_reader {
    const uint8_t *at, *end;
    struct datums *to;
    int depth;
};

static bool read_value(
    struct avro_reader *reader, const struct avro_type *type, const struct avro_type *as);

/* ---- schema resolution ----------------------------------------------------------------------- */

static struct bytes unqualified(struct bytes name)
{
    const uint8_t *point = name.len ? memrchr(name.data, '.', name.len) : NULL;
    return point ? bytes_of(point + 1, (size_t)(bytes_end(name) - point - 1)) : name;
}

/* How well a reader's type matches a writer's, from worst to best. */
enum match { MATCH_NONE, MATCH_PROMOTED, MATCH_KIND, MATCH_NAME, MATCH_FULL };

static enum match match_of(const struct avro_type *type, const struct avro_type *as)
{
    if (type->kind != as->kind) {
        bool widens = type->kind >= AVRO_INT && type->kind < as->kind && as->kind <= AVRO_DOUBLE;
        return widens || (type->kind == AVRO_STRING && as->kind == AVRO_BYTES) ||
                       (type->kind == AVRO_BYTES && as->kind == AVRO_STRING)
                   ? MATCH_PROMOTED
                   : MATCH_NONE;
    }
    if (!type->name.len || bytes_equal(type->name, as->name))
        return MATCH_FULL;
    bool named = bytes_equal(unqualified(type->name), unqualified(as->name));
    for (size_t i = 0; i < as->alias_count; i++)
        named |= bytes_equal(unqualified(type->name), unqualified(as->aliases[i]));
    return named ? MATCH_NAME : MATCH_KIND;
}

/* Return the reader's type, or the branch of its union, for a writer's type; or NULL. */
static const struct avro_type *resolve(const struct avro_type *type, const struct avro_type *as)
{
    const struct avro_type *found = NULL;
    enum match best = MATCH_NONE;
    bool tie = false;
    if (as->kind != AVRO_UNION)
        return match_of(type, as) ? as : NULL;
    for (size_t i = 0; i < as->count; i++) {
        enum match match = match_of(type, as->fields[i].type);
        tie |= match == MATCH_KIND && best == MATCH_KIND;
        found = match > best ? as->fields[i].type : found;
        best = match > best ? match : best;
    }
    return best == MATCH_KIND && tie ? NULL : found; /* do not guess */
}

/* Return the index of the field with this name, or record->count. `from` is tried first. */
static size_t find_field(const struct avro_type *record, struct bytes name, size_t from)
{
    for (size_t i = 0; i < record->count; i++) {
        size_t index = (from + i) % record->count;
        if (bytes_equal(record->fields[index].name.text, name))
            return index;
    }
    return record->count;
}

/* Return the index of the reader's field for a writer's field, or as->count. */
static size_t resolve_field(const struct avro_type *type, const struct datum_name *name,
    const struct avro_type *as, size_t from)
{
    size_t index = find_field(as, name->text, from);
    for (size_t i = 0; index == as->count && i < as->count; i++) {
        const struct datum_name *wanted = &as->fields[i].name;
        /* The writer's aliases count too: its schema can be the newer one. */
        if ((datum_has_alias(wanted, name->text) || datum_has_alias(name, wanted->text)) &&
            find_field(type, wanted->text, 0) == type->count)
            index = i;
    }
    return index;
}

/* ---- scalars --------------------------------------------------------------------------------- */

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
           datums_add(reader->to, (struct datum){ .kind = DATUM_BOOLEAN, .i = byte.data[0] });
}

static bool read_integer(
    struct avro_reader *reader, const struct avro_type *type, const struct avro_type *as)
{
    int64_t value;
    if (!varint_read_bits(&reader->at, reader->end, type->kind == AVRO_INT ? 32 : 64, &value))
        return false;
    if (as && type->logical == AVRO_PLAIN)
        type = as;
    struct datum datum = { .kind = DATUM_INT, .scale = (int32_t)type->unit, .i = value };
    if (type->kind == AVRO_FLOAT) {
        datum = (struct datum){ .kind = DATUM_FLOAT, .d = (double)(float)value };
    } else if (type->kind == AVRO_DOUBLE) {
        datum = (struct datum){ .kind = DATUM_DOUBLE, .d = (double)value };
    } else if (type->logical == AVRO_DATE) {
        datum.kind = DATUM_DATE;
    } else if (type->logical == AVRO_TIME) {
        datum.kind = DATUM_TIME;
    } else if (type->logical == AVRO_TIMESTAMP) {
        int64_t per_ms = type->unit / 1000, rest = (value % per_ms + per_ms) % per_ms;
        datum.kind = DATUM_TIMESTAMP;
        datum.time =
            (struct iso_time){ divide_down(value, per_ms), (int32_t)(rest * (1000000 / per_ms)) };
    }
    return datums_add(reader->to, datum);
}

static bool read_real(struct avro_reader *reader, const struct avro_type *type)
{
    struct datum datum = { .kind = DATUM_DOUBLE };
    struct bytes bytes;
    float single;
    if (!read_run(reader, type->kind == AVRO_FLOAT ? sizeof(single) : sizeof(datum.d), &bytes))
        return false;
    if (type->kind == AVRO_FLOAT) {
        memcpy(&single, bytes.data, sizeof(single));
        datum = (struct datum){ .kind = DATUM_FLOAT, .d = (double)single };
    } else {
        memcpy(&datum.d, bytes.data, sizeof(datum.d));
    }
    return datums_add(reader->to, datum);
}

/* Read a value of Avro's type string, bytes or fixed. */
static bool read_binary(
    struct avro_reader *reader, const struct avro_type *type, const struct avro_type *as)
{
    struct datum datum = { .kind = DATUM_BYTES, .scale = type->scale };
    if (type->kind == AVRO_FIXED ? !read_run(reader, type->size, &datum.bytes)
                                 : !read_bytes(reader, &datum.bytes))
        return false;
    if (type->logical == AVRO_DECIMAL)
        datum.kind = DATUM_DECIMAL;
    else if (type->logical == AVRO_UUID)
        datum.kind = DATUM_UUID;
    else if ((as && as->logical == AVRO_PLAIN ? as : type)->kind == AVRO_STRING)
        datum.kind = DATUM_STRING;
    return datums_add(reader->to, datum);
}

static bool read_enum(
    struct avro_reader *reader, const struct avro_type *type, const struct avro_type *as)
{
    int32_t index;
    if (!varint_read(&reader->at, reader->end, &index) || index < 0 || (size_t)index >= type->count)
        return false;
    struct bytes symbol = type->symbols[index];
    bool known = !as || !as->default_symbol.data;
    for (size_t i = 0; !known && i < as->count; i++)
        known = bytes_equal(as->symbols[i], symbol);
    return datums_add(reader->to,
        (struct datum){ .kind = DATUM_STRING, .bytes = known ? symbol : as->default_symbol });
}

/* ---- records, arrays and maps ---------------------------------------------------------------- */

static bool read_field(struct avro_reader *reader, const struct avro_type *type,
    const struct avro_type *as, const struct datum_name *name)
{
    size_t index = reader->to->count;
    if (!read_value(reader, type, as))
        return false;
    reader->to->values[index].name = name;
    return true;
}

/* Add a reader's field that the record lacks. */
static bool add_default(const struct avro_reader *reader, const struct avro_field *field)
{
    struct avro_reader inner = { field->default_data.data, bytes_end(field->default_data),
        reader->to, reader->depth };
    if (field->default_data.data)
        return read_field(&inner, field->type, NULL, &field->name);
    struct datum datum = { .kind = DATUM_NULL, .name = &field->name };
    if (avro_is_needed(field))
        datum.kind = DATUM_MISSING;
    return datums_add(reader->to, datum);
}

/* Read the fields of a record under the names of the reader, and add those that it lacks. */
static bool resolve_fields(
    struct avro_reader *reader, const struct avro_type *type, const struct avro_type *as)
{
    struct out *marks = &reader->to->marks; /* a byte for each of the reader's fields: found */
    size_t first = marks->len, next = 0;
    memset(out_add(marks, as->count + 1), 0, as->count + 1);
    for (size_t i = 0; i < type->count; i++) {
        const struct avro_field *field = &type->fields[i];
        size_t index = resolve_field(type, &field->name, as, next), count = reader->to->count;
        if (index == as->count || marks->data[first + index]) {
            if (!read_value(reader, field->type, NULL))
                return false;
            reader->to->count = count;
            continue;
        }
        marks->data[first + index] = 1;
        next = index + 1;
        if (!read_field(reader, field->type, as->fields[index].type, &as->fields[index].name))
            return false;
    }
    if (!next && type->count && match_of(type, as) == MATCH_KIND)
        return false; /* another name and no field in common: this is not a version of it */
    for (size_t i = 0; i < as->count; i++) {
        if (!marks->data[first + i] && !add_default(reader, &as->fields[i]))
            return false;
    }
    marks->len = first;
    return true;
}

static bool read_fields(
    struct avro_reader *reader, const struct avro_type *type, const struct avro_type *as)
{
    if (as)
        return resolve_fields(reader, type, as);
    for (size_t i = 0; i < type->count; i++) {
        if (!read_field(reader, type->fields[i].type, NULL, &type->fields[i].name))
            return false;
    }
    return true;
}

/* Read an array or a map: blocks of items, each preceded by its count. A negative count is followed
 * by the size of the block in bytes. */
static bool read_blocks(
    struct avro_reader *reader, const struct avro_type *type, const struct avro_type *as)
{
    int64_t count, size;
    for (;;) {
        if (!varlong_read(&reader->at, reader->end, &count))
            return false;
        if (count == 0)
            return true;
        if (count < 0 && !varlong_read(&reader->at, reader->end, &size))
            return false;
        /* The count can exceed the remaining bytes only if the items take no bytes, as null does.
         * Real records have few such items, so refuse a huge count at once. */
        uint64_t items = count < 0 ? -(uint64_t)count : (uint64_t)count;
        if (items > EMPTY_ITEMS_MAX && items > (uint64_t)(reader->end - reader->at))
            return false;
        for (; items > 0; items--) {
            struct datum key = { .kind = DATUM_STRING };
            if (type->kind == AVRO_MAP &&
                (!read_bytes(reader, &key.bytes) || !datums_add(reader->to, key)))
                return false;
            if (!read_value(reader, type->fields[0].type, as ? as->fields[0].type : NULL))
                return false;
        }
    }
}

static bool read_nested(
    struct avro_reader *reader, const struct avro_type *type, const struct avro_type *as)
{
    size_t index = reader->to->count;
    struct datum datum = { .kind = DATUM_RECORD };
    if (type->kind != AVRO_RECORD)
        datum.kind = type->kind == AVRO_MAP ? DATUM_MAP : DATUM_ARRAY;
    if (++reader->depth > FORMATS_DEPTH_MAX || !datums_add(reader->to, datum))
        return false;
    bool ok = (type->kind == AVRO_RECORD ? read_fields : read_blocks)(reader, type, as);
    reader->depth--;
    return ok && datums_close(reader->to, index);
}

static bool read_value(
    struct avro_reader *reader, const struct avro_type *type, const struct avro_type *as)
{
    int32_t index;
    if (as && type->kind != AVRO_UNION)
        as = resolve(type, as);
    switch (type->kind) {
    case AVRO_NULL: return datums_add(reader->to, (struct datum){ .kind = DATUM_NULL });
    case AVRO_BOOLEAN: return read_boolean(reader);
    case AVRO_INT:
    case AVRO_LONG: return read_integer(reader, type, as);
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return read_real(reader, type);
    case AVRO_BYTES:
    case AVRO_FIXED:
    case AVRO_STRING: return read_binary(reader, type, as);
    case AVRO_ENUM: return read_enum(reader, type, as);
    case AVRO_RECORD:
    case AVRO_ARRAY:
    case AVRO_MAP: return read_nested(reader, type, as);
    case AVRO_UNION:
        return varint_read(&reader->at, reader->end, &index) && index >= 0 &&
               (size_t)index < type->count && read_value(reader, type->fields[index].type, as);
    }
    return false;
}

int avro_read(const struct avro_schema *writer, const struct avro_schema *as, struct bytes data,
    struct datums *ret)
{
    struct avro_reader reader = { .at = data.data, .end = bytes_end(data), .to = ret };
    ret->count = ret->marks.len = 0;
    ret->no_memory = false;
    if (data.data && read_value(&reader, writer->root, as && as != writer ? as->root : NULL) &&
        reader.at == reader.end)
        return 0;
    return ret->no_memory ? -ENOMEM : -EBADMSG;
}
