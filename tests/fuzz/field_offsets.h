/*
 * field_offsets.h - finds the lengths, counts and texts in an encoded message.
 *
 * This code reads a valid message with the help of the schema tables, without the codec. So it is a
 * second implementation of the format. bad_inputs.c uses it to change these fields.
 */
#ifndef TESTS_FUZZ_FIELD_OFFSETS_H
#define TESTS_FUZZ_FIELD_OFFSETS_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/kafka/codec.h"

enum field_offset_kind {
    OFFSET_LENGTH,   /* length of a string, bytes or records */
    OFFSET_COUNT,    /* number of elements of an array */
    OFFSET_TAGS,     /* number of tagged fields */
    OFFSET_TAG_SIZE, /* size of a tagged field */
    OFFSET_PRESENCE, /* the byte that says whether a nullable struct is null */
    OFFSET_TEXT,     /* the bytes of a string that is not empty */
};

enum field_offset_form {
    OFFSET_FIXED_1,
    OFFSET_FIXED_2,
    OFFSET_FIXED_4,
    OFFSET_COMPACT,
    OFFSET_UVARINT,
    OFFSET_RUN
};

struct field_offset {
    size_t at, size; /* position and size in the encoded message */
    enum field_offset_kind kind;
    /* encoding of the number; OFFSET_COMPACT: a varint of the number + 1 */
    enum field_offset_form form;
};

enum { FIELD_OFFSETS_MAX = 1024 };

struct field_offsets {
    struct field_offset items[FIELD_OFFSETS_MAX];
    size_t count;
    size_t end; /* position after the last byte of the message */
};

/* Find the fields of a message body that begins at `wire`. */
void field_offsets_find(struct field_offsets *offsets, const struct message *message,
    int16_t version, struct bytes wire);
/* Encode `value` in the form of this field. Returns the number of bytes, which is at most 5. */
size_t field_offset_write(const struct field_offset *offset, int64_t value, uint8_t *to);

#endif
