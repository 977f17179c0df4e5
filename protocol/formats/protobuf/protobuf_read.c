/*
 * Decodes Protobuf's binary encoding. See protobuf.h.
 *
 * The fields of a message can come in any order, and each can occur several times. So a message is
 * read twice. The first pass notes where each field occurs, in an array of struct mark. The second
 * pass writes the fields in the order of the schema:
 *
 *     marks:   | field 0 | field 1 | oneof 1 | occurrence | occurrence | ...
 *                first,last  of each field     at,next
 *
 * The marks of a message are removed once it is written. The first pass skips embedded messages
 * without reading them, so each level takes linear time. struct protobuf_reader has room for the
 * marks of typical messages, so they need no allocation.
 *
 * If an embedded message occurs several times, its parts are merged into one message.
 */
#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/base/varint.h"
#include "protocol/formats/protobuf/protobuf_schema.h"

enum { FIRST_MARKS = 512 };

/* A mark is a note of the first pass. Its members have one of three meanings:
 * - For a field, `at` and `next` are the marks of its first and last occurrence.
 * - For a oneof, `at` is 1 + the slot of the field that is set.
 * - For an occurrence, `at` is the offset of its tag, and `next` is the field's next occurrence. */
struct mark {
    uint32_t at, next;
};

struct protobuf_reader {
    const uint8_t *data;
    size_t len;
    struct datums *to;
    const struct protobuf_message *as; /* the reader's type of the next message; or NULL */
    struct mark *marks;                /* marks[0] is unused, so that index 0 can mean none */
    uint32_t count, capacity;
    int depth;
    struct mark first_marks[FIRST_MARKS];
};

static bool write_message(struct protobuf_reader *reader, const struct protobuf_message *message,
    uint32_t occurrence, bool all_parts);

/* Return the index of `count` new marks, which are zeroed; 0 if memory runs out. */
static uint32_t add_marks(struct protobuf_reader *reader, uint32_t count)
{
    uint32_t from = reader->count;
    if (count > reader->capacity - reader->count) {
        uint32_t capacity = (reader->capacity + count) * 2;
        bool first = reader->marks == reader->first_marks;
        struct mark *marks =
            mem_try_realloc(first ? NULL : reader->marks, capacity * sizeof(struct mark));
        if (!marks) {
            reader->to->no_memory = true;
            return 0;
        }
        if (first)
            memcpy(marks, reader->first_marks, from * sizeof(struct mark));
        reader->marks = marks;
        reader->capacity = capacity;
    }
    memset(reader->marks + from, 0, count * sizeof(struct mark));
    reader->count += count;
    return from;
}

static inline bool read_number(const uint8_t **at, const uint8_t *end, uint64_t *ret)
{
    if (*at < end && **at < 0x80) {
        *ret = *(*at)++;
        return true;
    }
    const uint8_t *next = varint_read_raw(*at, end, 64, ret);
    if (!next)
        return false;
    *at = next;
    return true;
}

static inline bool read_tag(
    const uint8_t **at, const uint8_t *end, uint32_t *ret_number, enum protobuf_wire *ret_wire)
{
    uint64_t tag;
    if (!read_number(at, end, &tag) || tag < 8 || tag > UINT32_MAX)
        return false;
    *ret_number = (uint32_t)tag >> 3;
    *ret_wire = (enum protobuf_wire)(tag & 7);
    return true;
}

static inline bool skip_bytes(const uint8_t **at, const uint8_t *end, uint64_t len)
{
    if (len > (uint64_t)(end - *at))
        return false;
    *at += len;
    return true;
}

/* Skip a value of any wire type except a group. */
static bool skip_simple(const uint8_t **at, const uint8_t *end, enum protobuf_wire wire)
{
    uint64_t number;
    switch (wire) {
    case WIRE_VARINT: return read_number(at, end, &number);
    case WIRE_64_BITS: return skip_bytes(at, end, 8);
    case WIRE_BYTES: return read_number(at, end, &number) && skip_bytes(at, end, number);
    case WIRE_32_BITS: return skip_bytes(at, end, 4);
    case WIRE_GROUP:
    case WIRE_GROUP_END: break;
    }
    return false;
}

/* Skip the rest of a group. A group has no length; it ends at an end tag with its field number. */
static bool skip_group(const uint8_t **at, const uint8_t *end, uint32_t number)
{
    uint32_t groups[FORMATS_DEPTH_MAX] = { number };
    enum protobuf_wire wire;
    int depth = 1;
    while (depth > 0) {
        if (!read_tag(at, end, &number, &wire))
            return false;
        if (wire == WIRE_GROUP) {
            if (depth == FORMATS_DEPTH_MAX)
                return false;
            groups[depth++] = number;
        } else if (wire == WIRE_GROUP_END) {
            if (groups[--depth] != number)
                return false;
        } else if (!skip_simple(at, end, wire)) {
            return false;
        }
    }
    return true;
}

/* Return the field with this number, or NULL. Fields usually come in order, so first try the field
 * that the previous call found (*last) and the one after it. */
static const struct protobuf_field *find_field(
    const struct protobuf_message *message, uint32_t number, uint32_t *last)
{
    uint32_t low = 0, high = message->field_count;
    for (uint32_t i = *last; i < high && i < *last + 2; i++) {
        if (message->by_number[i]->number == number) {
            *last = i;
            return message->by_number[i];
        }
    }
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (message->by_number[middle]->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == message->field_count || message->by_number[low]->number != number)
        return NULL;
    *last = low;
    return message->by_number[low];
}

/* Record that a field occurs at offset `at`. `slots` is the index of the message's first mark. */
static bool mark_field(struct protobuf_reader *reader, const struct protobuf_message *message,
    uint32_t slots, const struct protobuf_field *field, uint32_t at)
{
    uint32_t occurrence = add_marks(reader, 1);
    if (!occurrence)
        return false;
    struct mark *slot = &reader->marks[slots + field->slot];
    if (field->oneof) {
        /* Setting a field of a oneof clears the others. */
        struct mark *oneof = &reader->marks[slots + message->field_count + field->oneof - 1];
        if (oneof->at != field->slot + 1)
            *slot = (struct mark){ 0 };
        oneof->at = field->slot + 1;
    }
    reader->marks[occurrence].at = at;
    if (slot->at)
        reader->marks[slot->next].next = occurrence;
    else
        slot->at = occurrence;
    slot->next = occurrence;
    return true;
}

/* Run the first pass over [at, end): record where each known field of the message occurs. */
static bool mark_fields(struct protobuf_reader *reader, const struct protobuf_message *message,
    uint32_t slots, const uint8_t *at, const uint8_t *end)
{
    uint32_t last = 0, number;
    enum protobuf_wire wire;
    while (at < end) {
        uint32_t from = (uint32_t)(at - reader->data);
        if (!read_tag(&at, end, &number, &wire) ||
            !(wire == WIRE_GROUP ? skip_group(&at, end, number) : skip_simple(&at, end, wire)))
            return false;
        const struct protobuf_field *field = find_field(message, number, &last);
        if (!field)
            continue;
        /* A repeated number field may be packed, whatever the schema says. A value with any other
         * wrong wire type is skipped like an unknown field. */
        bool fits = wire == protobuf_wire_of(field->kind) ||
                    (field->repeated && wire == WIRE_BYTES) || field->undefined;
        if (fits && !mark_field(reader, message, slots, field, from))
            return false;
    }
    return true;
}

static struct datum enum_of(const struct protobuf_enum *enumeration, int32_t number)
{
    if (enumeration->is_null)
        return (struct datum){ .kind = DATUM_NULL };
    for (size_t i = 0; i < enumeration->count; i++) {
        if (enumeration->values[i].number == number)
            return (struct datum){ .kind = DATUM_STRING, .bytes = enumeration->values[i].name };
    }
    return (struct datum){ .kind = DATUM_NUMBERED, .i = number };
}

/* Return the value of a numeric field, given its raw bits from the wire. */
static struct datum number_of(const struct protobuf_field *field, uint64_t bits)
{
    struct datum datum = { .kind = DATUM_INT, .u = bits };
    uint32_t half = (uint32_t)bits;
    float single;
    switch (field->kind) {
    case PROTOBUF_FLOAT:
        memcpy(&single, &half, sizeof(half));
        return (struct datum){ .kind = DATUM_FLOAT, .d = (double)single };
    case PROTOBUF_DOUBLE: datum.kind = DATUM_DOUBLE; break;
    case PROTOBUF_INT32:
    case PROTOBUF_SFIXED32: datum.i = (int32_t)half; break;
    case PROTOBUF_UINT32:
    case PROTOBUF_FIXED32: datum.i = half; break;
    case PROTOBUF_UINT64:
    case PROTOBUF_FIXED64: datum.kind = DATUM_UINT; break;
    case PROTOBUF_SINT32: datum.i = varint_unzigzag(half); break;
    case PROTOBUF_SINT64: datum.i = varint_unzigzag(bits); break;
    case PROTOBUF_BOOL: return (struct datum){ .kind = DATUM_BOOLEAN, .i = bits != 0 };
    case PROTOBUF_ENUM: return enum_of(field->enumeration, (int32_t)half);
    case PROTOBUF_INT64:
    case PROTOBUF_SFIXED64:
    case PROTOBUF_STRING:
    case PROTOBUF_BYTES:
    case PROTOBUF_MESSAGE: break;
    }
    return datum;
}

/* Add the encoded number at *at, and move *at past it. */
static bool write_number(
    struct datums *to, const struct protobuf_field *field, const uint8_t **at, const uint8_t *end)
{
    enum protobuf_wire wire = protobuf_wire_of(field->kind);
    uint64_t bits;
    size_t size = wire == WIRE_64_BITS ? 8 : 4;
    if (wire == WIRE_VARINT)
        return read_number(at, end, &bits) && datums_add(to, number_of(field, bits));
    if ((size_t)(end - *at) < size)
        return false;
    bits = wire == WIRE_64_BITS ? le_get64(*at) : le_get32(*at);
    *at += size;
    return datums_add(to, number_of(field, bits));
}

/* Return the bytes of a field occurrence, without its tag and length prefix, and set *ret_wire.
 * This can't fail, because the first pass has checked the bytes. */
static struct bytes value_at(
    const struct protobuf_reader *reader, uint32_t occurrence, enum protobuf_wire *ret_wire)
{
    const uint8_t *at = reader->data + reader->marks[occurrence].at,
                  *end = reader->data + reader->len;
    uint32_t number;
    uint64_t len;
    CHECK(read_tag(&at, end, &number, ret_wire));
    if (*ret_wire != WIRE_BYTES)
        return bytes_of(at, (size_t)(end - at));
    CHECK(read_number(&at, end, &len));
    return bytes_of(at, len);
}

/* Write one occurrence of a field, or the merged occurrences of an embedded message. */
static bool write_single(
    struct protobuf_reader *reader, const struct protobuf_field *field, uint32_t occurrence)
{
    enum protobuf_wire wire;
    if (field->kind == PROTOBUF_MESSAGE)
        return write_message(reader, field->message, occurrence, !field->repeated);
    struct bytes value = value_at(reader, occurrence, &wire);
    if (field->kind == PROTOBUF_STRING)
        return datums_add(reader->to, (struct datum){ .kind = DATUM_STRING, .bytes = value });
    if (field->kind == PROTOBUF_BYTES)
        return datums_add(reader->to, (struct datum){ .kind = DATUM_BYTES, .bytes = value });
    return write_number(reader->to, field, &value.data, bytes_end(value));
}

/* Write a list or a map. */
static bool write_list(
    struct protobuf_reader *reader, const struct protobuf_field *field, uint32_t occurrence)
{
    size_t index = reader->to->count;
    bool is_number = protobuf_wire_of(field->kind) != WIRE_BYTES;
    if (!datums_add(reader->to, field->absent))
        return false;
    for (; occurrence; occurrence = reader->marks[occurrence].next) {
        enum protobuf_wire wire;
        struct bytes value = value_at(reader, occurrence, &wire);
        const uint8_t *at = value.data, *end = bytes_end(value);
        if (!is_number || wire != WIRE_BYTES) {
            if (!write_single(reader, field, occurrence))
                return false;
            continue;
        }
        while (at < end) {
            if (!write_number(reader->to, field, &at, end))
                return false;
        }
    }
    return datums_close(reader->to, index);
}

/* Return the mark of a field if it is set, otherwise NULL. */
static const struct mark *find_set(const struct protobuf_reader *reader,
    const struct protobuf_message *message, uint32_t slots, const struct protobuf_field *field)
{
    const struct mark *slot = &reader->marks[slots + field->slot];
    const struct mark *oneofs = &reader->marks[slots + message->field_count];
    bool cleared = field->oneof && oneofs[field->oneof - 1].at != field->slot + 1;
    return slot->at && !cleared ? slot : NULL;
}

static bool write_field(struct protobuf_reader *reader, const struct protobuf_message *message,
    uint32_t slots, const struct protobuf_field *field)
{
    const struct mark *set = find_set(reader, message, slots, field);
    if (!set)
        return datums_add(reader->to, field->absent);
    if (field->undefined)
        return datums_add(reader->to, (struct datum){ .kind = DATUM_UNDEFINED });
    if (field->repeated)
        return write_list(reader, field, set->at);
    /* If a field occurs several times, the last scalar counts, and messages are merged. */
    return write_single(reader, field, field->kind == PROTOBUF_MESSAGE ? set->at : set->next);
}

/* Return an integer field of a timestamp. */
static uint64_t timestamp_part(const struct protobuf_reader *reader,
    const struct protobuf_message *message, uint32_t slots, const struct protobuf_field *field)
{
    const struct mark *set = find_set(reader, message, slots, field);
    enum protobuf_wire wire;
    uint64_t value = 0;
    if (set) {
        struct bytes at = value_at(reader, set->next, &wire);
        CHECK(read_number(&at.data, bytes_end(at), &value));
    }
    return value;
}

static bool write_timestamp(
    struct protobuf_reader *reader, const struct protobuf_message *message, uint32_t slots)
{
    const struct protobuf_field *seconds = message->fields, *nanos = seconds->next;
    int64_t ms = (int64_t)timestamp_part(reader, message, slots, seconds);
    int32_t ns = (int32_t)timestamp_part(reader, message, slots, nanos);
    return ns >= 0 && ns < 1000000000 && !__builtin_mul_overflow(ms, INT64_C(1000), &ms) &&
           !__builtin_add_overflow(ms, INT64_C(1) * ns / 1000000, &ms) &&
           datums_add(reader->to,
               (struct datum){
                   .kind = DATUM_TIMESTAMP, .scale = 1000, .time = { ms, ns % 1000000 } });
}

/* Write the key and the value of a map's entry. */
static bool write_entry(
    struct protobuf_reader *reader, const struct protobuf_message *message, uint32_t slots)
{
    const struct protobuf_field *key = message->fields, *value = key->next;
    if (key->kind == PROTOBUF_MESSAGE || !write_field(reader, message, slots, key))
        return false;
    reader->as = reader->as ? reader->as->fields->next->message : NULL;
    if (value->kind == PROTOBUF_MESSAGE && !find_set(reader, message, slots, value))
        return write_message(reader, value->message, 0, false);
    return write_field(reader, message, slots, value);
}

/* Write the fields of the reader's type, from those of the message with the same numbers. */
static bool write_record(
    struct protobuf_reader *reader, const struct protobuf_message *message, uint32_t slots)
{
    const struct protobuf_message *as = reader->as;
    struct datums *to = reader->to;
    size_t index = to->count;
    uint32_t last = 0;
    if (!datums_add(to, (struct datum){ .kind = (as ? as : message)->record_kind }))
        return false;
    for (const struct protobuf_field *wanted = (as ? as : message)->fields; wanted;
         wanted = wanted->next) {
        const struct protobuf_field *field =
            as ? find_field(message, wanted->number, &last) : wanted;
        size_t at = to->count;
        reader->as = as ? wanted->message : NULL;
        if (field ? !write_field(reader, message, slots, field) : !datums_add(to, wanted->absent))
            return false;
        to->values[at].name = &wanted->name;
    }
    return datums_close(to, index);
}

/* Run the second pass: write a message after mark_fields has located its fields. */
static bool write_marked(
    struct protobuf_reader *reader, const struct protobuf_message *message, uint32_t slots)
{
    const struct protobuf_field *field = message->fields;
    if (reader->as == message || (reader->as && reader->as->form != message->form) ||
        (message->form != FORM_OBJECT && message->form != FORM_ENTRY))
        reader->as = NULL;
    switch (message->form) {
    case FORM_TIMESTAMP: return write_timestamp(reader, message, slots);
    case FORM_BARE: return write_field(reader, message, slots, field);
    case FORM_ENTRY: return write_entry(reader, message, slots);
    case FORM_VALUE:
        while (field && !find_set(reader, message, slots, field))
            field = field->next;
        return field ? write_field(reader, message, slots, field)
                     : datums_add(reader->to, (struct datum){ .kind = DATUM_NULL });
    case FORM_OBJECT: break;
    }
    return write_record(reader, message, slots);
}

/* Write an embedded message. With `all_parts`, merge the later occurrences of the same
 * field into it. If `occurrence` is 0, write an empty message. */
static bool write_message(struct protobuf_reader *reader, const struct protobuf_message *message,
    uint32_t occurrence, bool all_parts)
{
    uint32_t slots = add_marks(reader, message->field_count + message->oneof_count);
    const struct protobuf_message *as = reader->as; /* the next item of a list needs it again */
    bool ok = slots && ++reader->depth <= FORMATS_DEPTH_MAX;
    while (ok && occurrence) {
        enum protobuf_wire wire;
        struct bytes part = value_at(reader, occurrence, &wire);
        ok = mark_fields(reader, message, slots, part.data, bytes_end(part));
        occurrence = all_parts ? reader->marks[occurrence].next : 0;
    }
    ok = ok && write_marked(reader, message, slots);
    reader->count = slots;
    reader->depth--;
    reader->as = as;
    return ok;
}

int protobuf_read(const struct protobuf_message *message, const struct protobuf_message *as,
    struct bytes data, struct datums *ret)
{
    struct protobuf_reader reader;
    ret->count = 0;
    ret->no_memory = false;
    /* Do not zero reader.first_marks: add_marks clears each mark before its use. */
    reader.data = data.data;
    reader.len = data.len;
    reader.to = ret;
    reader.as = as;
    reader.marks = reader.first_marks;
    reader.count = 1;
    reader.capacity = FIRST_MARKS;
    reader.depth = 1;
    if (!data.data || data.len > FORMATS_LEN_MAX || message->form == FORM_ENTRY)
        return -EBADMSG;
    uint32_t slots = add_marks(&reader, message->field_count + message->oneof_count);
    bool ok = slots && mark_fields(&reader, message, slots, data.data, bytes_end(data)) &&
              write_marked(&reader, message, slots);
    if (reader.marks != reader.first_marks)
        mem_free(reader.marks);
    return ok ? 0 : ret->no_memory ? -ENOMEM : -EBADMSG;
}
