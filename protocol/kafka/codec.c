/*
 * Encodes and decodes messages as the generated tables describe them. See codec.h.
 *
 * Decoding goes through the fields of a struct in the order of its table. A field that the version
 * does not have gets its default. A field that is tagged in this version gets its default first;
 * the tag section at the end of the struct may replace it. After an error all reads return 0 or
 * null, so only loops over counts check for errors.
 *
 * Malicious input cannot use much memory: an array is refused if the input that is left is too
 * short for its count, even with elements of the smallest size. The arena's limit applies as well.
 * Nothing else allocates memory. The recursion is only as deep as the schema.
 *
 * Encoding goes through the struct twice. The first pass, with `to` NULL, finds all errors and
 * measures the size. The second pass writes exactly that many bytes. A tagged field is measured
 * once more, because its size is written before it.
 *
 * Members are read and written with memcpy at their offsets, which avoids aliasing problems. A bool
 * is always stored as 0 or 1.
 */
#include "protocol/kafka/codec.h"

#include <errno.h>
#include <string.h>

#include "protocol/base/mem.h"

/* Empty strings and bytes point here, because a NULL pointer would mean null. */
static const uint8_t empty_run[1];

/* Sizes of numbers in bytes; 0 for types of variable length. */
static const uint8_t widths[] = {
    [FIELD_BOOL] = 1,
    [FIELD_INT8] = 1,
    [FIELD_INT16] = 2,
    [FIELD_UINT16] = 2,
    [FIELD_INT32] = 4,
    [FIELD_UINT32] = 4,
    [FIELD_INT64] = 8,
    [FIELD_FLOAT64] = 8,
    [FIELD_UUID] = 16,
    [FIELD_STRUCT] = 0,
};
_Static_assert(
    sizeof(bool) == 1 && sizeof(double) == 8 && sizeof(struct uuid) == 16, "as widths[]");

size_t field_width(const struct field *field)
{
    return field->type < ARRAY_COUNT(widths) ? widths[field->type] : 0;
}

static void *field_member(const struct field *field, void *base)
{
    return (char *)base + field->offset;
}

static const void *const_field_member(const struct field *field, const void *base)
{
    return (const char *)base + field->offset;
}

static int32_t load_count(const struct field *field, const void *base)
{
    int32_t count;
    memcpy(&count, (const char *)base + field->count_offset, sizeof(count));
    return count;
}

static const void *load_pointer(const void *at)
{
    const void *pointer;
    memcpy(&pointer, at, sizeof(pointer));
    return pointer;
}

static void store_array(const struct field *field, void *base, void *elements, int32_t count)
{
    memcpy(field_member(field, base), &elements, sizeof(elements));
    memcpy((char *)base + field->count_offset, &count, sizeof(count));
}

/* Return the size that one element of an array has in C. */
static size_t element_size(const struct field *field)
{
    switch (field->type) {
    case FIELD_STRUCT: return field->child->size;
    case FIELD_STRING:
    case FIELD_BYTES: return sizeof(struct bytes);
    case FIELD_RECORDS: return sizeof(struct records);
    default: return widths[field->type];
    }
}

static bool nullable_struct(const struct field *field)
{
    return field->type == FIELD_STRUCT && !field->array &&
           field->nullable.min <= field->nullable.max;
}

/* Load and store a native (little-endian) number of 1, 2, 4 or 8 bytes. A memcpy of a variable size
 * would take several times as long. */
static inline uint64_t load_width(const void *at, size_t width)
{
    switch (width) {
    case 1: return *(const uint8_t *)at;
    case 2: return le_get16(at);
    case 4: return le_get32(at);
    default: return le_get64(at);
    }
}

static inline void store_width(void *at, uint64_t value, size_t width)
{
    switch (width) {
    case 1: *(uint8_t *)at = (uint8_t)value; return;
    case 2: le_put16(at, (uint16_t)value); return;
    case 4: le_put32(at, (uint32_t)value); return;
    default: le_put64(at, value); return;
    }
}

/* Return the low `width` bytes of `value` in the opposite order. */
static inline uint64_t swap_width(uint64_t value, size_t width)
{
    return __builtin_bswap64(value) >> (64 - 8 * width);
}

static void store_number(uint8_t type, void *at, uint64_t value)
{
    store_width(at, type == FIELD_BOOL ? value != 0 : value, widths[type]);
}

/* ---- defaults ---- */

static void field_defaults(const struct field *field, void *base)
{
    void *at = field_member(field, base);
    struct bytes run = { field->initial_null ? NULL : empty_run, 0 };
    void *null = NULL;
    if (field->array) {
        store_array(field, base, NULL, field->initial_null ? -1 : 0);
        return;
    }
    switch (field->type) {
    case FIELD_STRUCT:
        if (nullable_struct(field))
            memcpy(at, &null, sizeof(null));
        else
            struct_defaults(field->child, at);
        return;
    case FIELD_STRING:
    case FIELD_BYTES: memcpy(at, &run, sizeof(run)); return;
    case FIELD_RECORDS: memset(at, 0, sizeof(struct records)); return;
    case FIELD_UUID: memset(at, 0, sizeof(struct uuid)); return;
    default: store_number(field->type, at, (uint64_t)field->initial); return;
    }
}

void struct_defaults(const struct struct_table *table, void *to)
{
    for (size_t i = 0; i < table->field_count; i++)
        field_defaults(&table->fields[i], to);
}

void codec_defaults(const struct message *message, void *body)
{
    struct_defaults(message->body, body);
}

void *codec_array(struct arena *arena, const struct struct_table *table, int32_t count)
{
    CHECK(count >= 0);
    char *elements = arena_alloc(arena, (size_t)count * table->size);
    if (!elements)
        return NULL;
    if (count > 0)
        struct_defaults(table, elements);
    for (int32_t i = 1; i < count; i++)
        memcpy(elements + (size_t)i * table->size, elements, table->size);
    return elements;
}

static bool struct_is_default(const struct struct_table *table, const void *base);

static bool field_is_default(const struct field *field, const void *base)
{
    const void *at = const_field_member(field, base);
    uint64_t initial = (uint64_t)field->initial;
    struct bytes run;
    struct records records;
    if (field->array)
        return load_count(field, base) == (field->initial_null ? -1 : 0);
    switch (field->type) {
    case FIELD_STRUCT:
        return nullable_struct(field) ? !load_pointer(at) : struct_is_default(field->child, at);
    case FIELD_STRING:
    case FIELD_BYTES:
        memcpy(&run, at, sizeof(run));
        return field->initial_null ? !run.data : run.data && run.len == 0;
    case FIELD_RECORDS:
        memcpy(&records, at, sizeof(records));
        return !records.data && !records.source;
    case FIELD_UUID: return memcmp(at, &(struct uuid){ { 0 } }, sizeof(struct uuid)) == 0;
    default:
        return load_width(at, widths[field->type]) == load_width(&initial, widths[field->type]);
    }
}

static bool struct_is_default(const struct struct_table *table, const void *base)
{
    for (size_t i = 0; i < table->field_count; i++) {
        if (!field_is_default(&table->fields[i], base))
            return false;
    }
    return true;
}

/* ---- decoding ---- */

struct decoding {
    struct reader *reader;
    struct arena *arena;
    const struct field *field; /* the field being read, for error messages */
    int16_t version;
    bool flexible;
};

static void decode_fail(struct decoding *d, int error, const char *reason)
{
    if (d->reader->error)
        return;
    d->reader->error = error;
    d->reader->reason = reason;
    d->reader->field = d->field ? d->field->name : NULL;
}

/* Return the next `size` bytes of the input, and move past them. Returns NULL after an error. */
static const uint8_t *decode_bytes(struct decoding *d, size_t size)
{
    struct reader *r = d->reader;
    if (r->error)
        return NULL;
    if (reader_left(r) < size) {
        decode_fail(d, -EBADMSG, "cut short");
        return NULL;
    }
    const uint8_t *at = r->at;
    r->at += size;
    return at;
}

/* Read a big-endian number, without sign extension. Returns 0 after an error. */
static uint64_t decode_number(struct decoding *d, size_t width)
{
    const uint8_t *at = decode_bytes(d, width);
    return at ? swap_width(load_width(at, width), width) : 0;
}

static uint32_t decode_uvarint(struct decoding *d)
{
    uint32_t value = 0;
    for (unsigned shift = 0; shift < 35; shift += 7) {
        const uint8_t *at = decode_bytes(d, 1);
        if (!at)
            return 0;
        if (shift == 28 && *at > 15)
            break;
        value |= (uint32_t)(*at & 127) << shift;
        if (*at < 128)
            return value;
    }
    decode_fail(d, -EBADMSG, "varint of more than 32 bits");
    return 0;
}

/* Return whether a value may be null. An element of an array is never null, because the `nullable`
 * versions of an array apply to the array itself. */
static bool value_nullable(const struct field *field, int16_t version)
{
    return !field->array && versions_have(field->nullable, version);
}

/* Read a length or count. Returns -1 for null and after an error. */
static int64_t decode_length(struct decoding *d, size_t width, bool compact, bool nullable)
{
    int64_t length;
    if (compact)
        length = (int64_t)decode_uvarint(d) - 1;
    else if (width == 2)
        length = (int16_t)decode_number(d, 2);
    else
        length = (int32_t)decode_number(d, 4);
    if (d->reader->error)
        return -1;
    if (length < -1 || length > INT32_MAX) {
        decode_fail(d, -EBADMSG, "length out of range");
        return -1;
    }
    if (length == -1 && !nullable)
        decode_fail(d, -EBADMSG, "null where it is not allowed");
    return length;
}

/* Read a string or bytes. Returns null after an error. */
static struct bytes decode_run(struct decoding *d, const struct field *field, bool compact)
{
    bool string = field->type == FIELD_STRING;
    bool nullable = value_nullable(field, d->version);
    int64_t len = decode_length(d, string ? 2 : 4, compact, nullable);
    if (len < 0)
        return (struct bytes){ NULL, 0 };
    if (string && len > CODEC_STRING_LEN_MAX)
        decode_fail(d, -EBADMSG, "string longer than 32767 bytes");
    struct bytes run = { decode_bytes(d, (size_t)len), (size_t)len };
    if (!run.data)
        return (struct bytes){ NULL, 0 };
    if (string && !bytes_utf8(run))
        decode_fail(d, -EBADMSG, "string is not UTF-8");
    return run;
}

static void decode_struct(struct decoding *d, const struct struct_table *table, void *base);

/* Decode an element of an array, or a field that is neither an array nor a nullable struct. */
static void decode_value(struct decoding *d, const struct field *field, void *to)
{
    bool compact = d->flexible && !field->never_flexible;
    struct bytes run;
    const uint8_t *at;
    switch (field->type) {
    case FIELD_STRUCT: decode_struct(d, field->child, to); return;
    case FIELD_STRING:
    case FIELD_BYTES:
        run = decode_run(d, field, compact);
        memcpy(to, &run, sizeof(run));
        return;
    case FIELD_RECORDS:
        run = decode_run(d, field, compact);
        memcpy(to, &(struct records){ .data = run.data, .len = run.len }, sizeof(struct records));
        return;
    case FIELD_UUID:
        at = decode_bytes(d, sizeof(struct uuid));
        if (at)
            memcpy(to, at, sizeof(struct uuid));
        return;
    default: store_number(field->type, to, decode_number(d, widths[field->type])); return;
    }
}

/* Return the minimum size of an element on the wire. It is never 0, so the number of bytes left
 * limits the count of an array. */
static size_t wire_size_min(const struct decoding *d, const struct field *field)
{
    if (widths[field->type])
        return widths[field->type];
    if (d->flexible || field->type == FIELD_STRUCT)
        return 1;
    return field->type == FIELD_STRING ? 2 : 4;
}

static void decode_array(struct decoding *d, const struct field *field, void *base)
{
    bool compact = d->flexible && !field->never_flexible;
    int64_t count = decode_length(d, 4, compact, versions_have(field->nullable, d->version));
    size_t size = element_size(field);
    store_array(field, base, NULL, (int32_t)count);
    if (count <= 0)
        return;
    if ((uint64_t)count > reader_left(d->reader) / wire_size_min(d, field)) {
        decode_fail(d, -EBADMSG, "count beyond the bytes left");
        return;
    }
    char *elements = arena_alloc(d->arena, (size_t)count * size);
    if (!elements) {
        decode_fail(d, -ENOMEM, "the message would take too much memory");
        return;
    }
    store_array(field, base, elements, (int32_t)count);
    for (int64_t i = 0; i < count && !d->reader->error; i++) {
        d->field = field;
        decode_value(d, field, elements + (size_t)i * size);
    }
}

static void decode_nullable_struct(
    struct decoding *d, const struct field *field, void *base, bool tag)
{
    void *child = NULL;
    bool present;
    if (tag)
        present = decode_uvarint(d) != 0;
    else
        present = (int8_t)decode_number(d, 1) >= 0;
    if (!present && !versions_have(field->nullable, d->version))
        decode_fail(d, -EBADMSG, "null where it is not allowed");
    if (present && !d->reader->error) {
        child = arena_alloc(d->arena, field->child->size);
        if (child)
            decode_struct(d, field->child, child);
        else
            decode_fail(d, -ENOMEM, "the message would take too much memory");
    }
    memcpy(field_member(field, base), &child, sizeof(child));
}

static void decode_field(struct decoding *d, const struct field *field, void *base, bool tag)
{
    d->field = field;
    if (field->array)
        decode_array(d, field, base);
    else if (nullable_struct(field))
        decode_nullable_struct(d, field, base, tag);
    else
        decode_value(d, field, field_member(field, base));
}

static const struct field *field_of_tag(const struct struct_table *table, uint32_t tag)
{
    for (size_t i = 0; i < table->tag_count; i++) {
        if (table->fields[table->tags[i]].tag == tag)
            return &table->fields[table->tags[i]];
    }
    return NULL;
}

static void decode_tags(struct decoding *d, const struct struct_table *table, void *base)
{
    struct reader *r = d->reader;
    d->field = NULL;
    uint32_t count = decode_uvarint(d);
    for (uint32_t i = 0; i < count && !r->error; i++) {
        const struct field *field = field_of_tag(table, decode_uvarint(d));
        uint32_t size = decode_uvarint(d);
        d->field = field;
        const uint8_t *value = decode_bytes(d, size);
        if (!value || !field) /* an unknown tag is skipped */
            continue;
        if (!versions_have(field->tagged, d->version)) {
            decode_fail(d, -EBADMSG, "tag in a version that lacks it");
            return;
        }
        /* End the input after `size` bytes while the tagged field is decoded, because the field
         * must have exactly this size. */
        const uint8_t *end = r->end;
        r->at = value;
        r->end = value + size;
        decode_field(d, field, base, true);
        if (!r->error && r->at != r->end)
            decode_fail(d, -EBADMSG, "tagged field shorter than its size");
        r->end = end;
        d->field = NULL;
    }
}

static void decode_struct(struct decoding *d, const struct struct_table *table, void *base)
{
    for (size_t i = 0; i < table->field_count; i++) {
        const struct field *field = &table->fields[i];
        if (versions_have(field->versions, d->version) && !versions_have(field->tagged, d->version))
            decode_field(d, field, base, false);
        else
            field_defaults(field, base);
    }
    if (d->flexible)
        decode_tags(d, table, base);
}

int codec_decode(const struct message *message, int16_t version, struct reader *reader,
    struct arena *arena, void *body)
{
    struct decoding d = {
        .reader = reader,
        .arena = arena,
        .version = version,
        .flexible = versions_have(message->flexible, version),
    };
    if (!versions_have(message->versions, version))
        decode_fail(&d, -ENOTSUP, "no such version");
    else if (!reader->error)
        decode_struct(&d, message->body, body);
    return reader->error;
}

/* ---- encoding ---- */

struct encoding {
    uint8_t *to; /* NULL: measure only */
    size_t len;  /* bytes written or measured */
    size_t external_len;
    struct externals *externals;
    size_t start; /* length of the output before `to` */
    int error;
    int16_t version;
    bool flexible;
};

static void encode_bytes(struct encoding *e, const void *data, size_t size)
{
    if (e->to && size)
        memcpy(e->to + e->len, data, size);
    e->len += size;
}

/* Write the low `width` bytes of `value`, big-endian. */
static void encode_number(struct encoding *e, uint64_t value, size_t width)
{
    if (e->to)
        store_width(e->to + e->len, swap_width(value, width), width);
    e->len += width;
}

static void encode_uvarint(struct encoding *e, uint32_t value)
{
    for (; value >= 128; value >>= 7)
        encode_number(e, value | 128, 1);
    encode_number(e, value, 1);
}

static void encode_null(struct encoding *e, size_t width, bool compact, bool nullable)
{
    if (!nullable)
        e->error = -EINVAL;
    if (compact)
        encode_uvarint(e, 0);
    else
        encode_number(e, UINT64_MAX, width);
}

static void encode_length(struct encoding *e, size_t length, size_t width, bool compact)
{
    if (length > (width == 2 ? CODEC_STRING_LEN_MAX : INT32_MAX))
        e->error = -EINVAL;
    if (compact)
        encode_uvarint(e, (uint32_t)length + 1);
    else
        encode_number(e, length, width);
}

static void encode_run(
    struct encoding *e, const struct field *field, const void *from, bool compact)
{
    size_t width = field->type == FIELD_STRING ? 2 : 4;
    struct bytes run;
    memcpy(&run, from, sizeof(run));
    if (!run.data) {
        encode_null(e, width, compact, value_nullable(field, e->version));
        return;
    }
    encode_length(e, run.len, width, compact);
    encode_bytes(e, run.data, run.len);
}

/* Write record bytes to the output. But if the caller has passed a list of externals, add the
 * records to this list without copying them. */
static void encode_record_bytes(struct encoding *e, struct records records)
{
    if (!e->externals) {
        if (!records.data && records.len)
            e->error = -EINVAL;
        else
            encode_bytes(e, records.data, records.len);
        return;
    }
    e->external_len += records.len;
    if (e->to && records.len) {
        struct externals *list = e->externals;
        mem_grow(list->items, &list->capacity, list->count + 1);
        list->items[list->count++] = (struct external){ e->start + e->len, records };
    }
}

static void encode_records(
    struct encoding *e, const struct field *field, const void *from, bool compact)
{
    struct records records;
    memcpy(&records, from, sizeof(records));
    if (!records.data && !records.source) {
        encode_null(e, 4, compact, value_nullable(field, e->version));
        return;
    }
    encode_length(e, records.len, 4, compact);
    encode_record_bytes(e, records);
}

static void encode_encoded_array(
    struct encoding *e, const struct encoded_array *array, bool compact)
{
    encode_length(e, (size_t)array->count, 4, compact);
    for (size_t i = 0; i < array->run_count; i++)
        encode_record_bytes(e, array->runs[i]);
}

static void encode_struct(struct encoding *e, const struct struct_table *table, const void *base);

static void encode_value(struct encoding *e, const struct field *field, const void *from)
{
    bool compact = e->flexible && !field->never_flexible;
    switch (field->type) {
    case FIELD_STRUCT: encode_struct(e, field->child, from); return;
    case FIELD_STRING:
    case FIELD_BYTES: encode_run(e, field, from, compact); return;
    case FIELD_RECORDS: encode_records(e, field, from, compact); return;
    case FIELD_UUID: encode_bytes(e, from, sizeof(struct uuid)); return;
    default: encode_number(e, load_width(from, widths[field->type]), widths[field->type]); return;
    }
}

static void encode_array(struct encoding *e, const struct field *field, const void *base)
{
    const char *elements = load_pointer(const_field_member(field, base));
    int32_t count = load_count(field, base);
    size_t size = element_size(field);
    bool compact = e->flexible && !field->never_flexible;
    if (count == CODEC_ENCODED) {
        encode_encoded_array(e, load_pointer(const_field_member(field, base)), compact);
        return;
    }
    if (count < 0) {
        encode_null(e, 4, compact, versions_have(field->nullable, e->version));
        return;
    }
    encode_length(e, (size_t)count, 4, compact);
    for (int32_t i = 0; i < count && !e->error; i++)
        encode_value(e, field, elements + (size_t)i * size);
}

static void encode_nullable_struct(
    struct encoding *e, const struct field *field, const void *base, bool tag)
{
    const void *child = load_pointer(const_field_member(field, base));
    if (!child && !versions_have(field->nullable, e->version))
        e->error = -EINVAL;
    if (tag)
        encode_uvarint(e, child != NULL);
    else
        encode_number(e, child ? 1 : UINT64_MAX, 1);
    if (child)
        encode_struct(e, field->child, child);
}

static void encode_field(struct encoding *e, const struct field *field, const void *base, bool tag)
{
    if (field->array)
        encode_array(e, field, base);
    else if (nullable_struct(field))
        encode_nullable_struct(e, field, base, tag);
    else
        encode_value(e, field, const_field_member(field, base));
}

static void encode_tags(struct encoding *e, const struct struct_table *table, const void *base)
{
    uint32_t count = 0;
    for (int pass = 0; pass < 2; pass++) {
        if (pass)
            encode_uvarint(e, count);
        for (size_t i = 0; i < table->tag_count; i++) {
            const struct field *field = &table->fields[table->tags[i]];
            if (!versions_have(field->tagged, e->version) || field_is_default(field, base))
                continue;
            count++;
            if (!pass)
                continue;
            struct encoding measure = *e;
            measure.to = NULL;
            measure.len = measure.external_len = 0;
            encode_field(&measure, field, base, true);
            size_t size = measure.len + measure.external_len;
            if (measure.error || size > INT32_MAX) {
                e->error = -EINVAL;
                return;
            }
            encode_uvarint(e, field->tag);
            encode_uvarint(e, (uint32_t)size);
            encode_field(e, field, base, true);
        }
    }
}

static void encode_struct(struct encoding *e, const struct struct_table *table, const void *base)
{
    for (size_t i = 0; i < table->field_count && !e->error; i++) {
        const struct field *field = &table->fields[i];
        if (versions_have(field->versions, e->version) && !versions_have(field->tagged, e->version))
            encode_field(e, field, base, false);
    }
    if (e->flexible && !e->error)
        encode_tags(e, table, base);
}

int codec_encode_element(const struct message *message, int16_t version,
    const struct struct_table *table, const void *element, struct out *out)
{
    struct encoding e = { .version = version,
        .flexible = versions_have(message->flexible, version) };
    encode_struct(&e, table, element);
    if (e.error || e.len == 0)
        return e.error;
    e.to = out_add(out, e.len);
    e.len = 0;
    encode_struct(&e, table, element);
    return 0;
}

int codec_encode(const struct message *message, int16_t version, const void *body, struct out *out,
    struct externals *externals)
{
    struct encoding e = {
        .externals = externals,
        .start = out->len,
        .version = version,
        .flexible = versions_have(message->flexible, version),
    };
    if (!versions_have(message->versions, version))
        return -ENOTSUP;
    encode_struct(&e, message->body, body);
    if (e.error || e.len == 0)
        return e.error;
    size_t measured = e.len;
    e.to = out_add(out, measured);
    e.len = e.external_len = 0;
    encode_struct(&e, message->body, body);
    CHECK(!e.error && e.len == measured);
    if (externals)
        externals->len += e.external_len;
    return 0;
}

void externals_done(struct externals *externals)
{
    mem_free(externals->items);
    *externals = (struct externals){ 0 };
}
