/* Decodes records in Avro and Protobuf. See record_decoder.h. */
#include "processors/remote/record_decoder.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/formats/avro/avro.h"
#include "protocol/formats/protobuf/protobuf.h"

struct decoding {
    struct record_decoder *decoder;
    const struct record_schema *schema;
    struct bytes tag, data;
    struct bytes *place; /* what begins with the indexes of the Protobuf message */
    char *error;
    size_t error_size;
};

void record_decoder_done(struct record_decoder *decoder)
{
    datums_done(&decoder->datums);
}

const struct protobuf_message *record_schema_message(
    const struct record_schema *schema, const struct protobuf_schema *file)
{
    struct bytes wanted = schema->message;
    char *name = wanted.data ? mem_strndup((const char *)wanted.data, wanted.len) : NULL;
    const struct protobuf_message *message = protobuf_message_by_name(file, name);
    mem_free(name);
    return message;
}

/* Write a message that begins with "the value" or "the key". Returns -EBADMSG. */
PRINTF_LIKE(2, 3)
static int misfit(const struct decoding *decoding, const char *format, ...)
{
    char text[200];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)snprintf(
        decoding->error, decoding->error_size, "the %s %s", decoding->decoder->side, text);
    return -EBADMSG;
}

/* ---- with the given schema ------------------------------------------------------------------- */

static int decode_protobuf(struct decoding *decoding)
{
    const struct record_schema *schema = decoding->schema;
    uint32_t id;
    /* No message begins with a zero, so the two forms can't be confused. */
    if ((decoding->tag.data || registry_frame(decoding->data, &id, &decoding->data)) &&
        registry_read_place(schema->protobuf, decoding->place) != schema->type)
        return misfit(decoding, "has another message than the stream");
    int status = protobuf_read(schema->type, NULL, decoding->data, &decoding->decoder->datums);
    return status == -EBADMSG ? misfit(decoding, "does not fit the schema") : status;
}

/* With FRAMING_ANY, a value must fit the schema in exactly one of the two forms. Dialect 7 takes
 * one that fits in both as framed. */
static int decode_avro(const struct decoding *decoding)
{
    const struct record_schema *schema = decoding->schema;
    struct datums *datums = &decoding->decoder->datums;
    struct bytes rest;
    uint32_t id;
    int status = avro_read(schema->avro, NULL, decoding->data, datums);
    if (status != -ENOMEM && !decoding->tag.data && schema->framing == FRAMING_ANY &&
        registry_frame(decoding->data, &id, &rest)) {
        bool fits_whole = status == 0;
        status = avro_read(schema->avro, NULL, rest, datums);
        if (fits_whole && status == 0 && !decoding->decoder->dialect_7)
            return misfit(decoding, "fits the schema both with and without a schema id at its "
                                    "start: set the property framed to true or false");
        if (fits_whole && status == -EBADMSG)
            status = avro_read(schema->avro, NULL, decoding->data, datums);
    }
    return status == -EBADMSG ? misfit(decoding, "does not fit the schema") : status;
}

/* ---- with a registry ------------------------------------------------------------------------- */

static int find_reader(const struct decoding *decoding)
{
    struct record_decoder *decoder = decoding->decoder;
    const struct record_schema *schema = decoding->schema;
    const struct registry_schema *found;
    decoder->avro = schema->avro;
    decoder->type = schema->type;
    if (schema->reader_id >= 0) {
        int status = registry_schema(schema->registry, (uint32_t)schema->reader_id, &found,
            decoding->error, decoding->error_size);
        if (status && status != -ENOENT) /* without it, records are read by their own schemas */
            return status;
        decoder->avro = status ? NULL : found->avro;
        if (!status && found->protobuf)
            decoder->type = record_schema_message(schema, found->protobuf);
    }
    decoder->has_reader = true;
    return 0;
}

static int find_writer(const struct decoding *decoding)
{
    struct record_decoder *decoder = decoding->decoder;
    CHECK(decoding->tag.data); /* with a registry, the framing is FRAMING_ALWAYS */
    if (decoder->writer && memcmp(decoder->tag, decoding->tag.data, decoding->tag.len) == 0)
        return 0;
    decoder->writer = NULL;
    memcpy(decoder->tag, decoding->tag.data, decoding->tag.len);
    int status = registry_tagged(decoding->schema->registry, decoding->tag, &decoder->writer,
        decoding->error, decoding->error_size);
    /* A schema that is missing or not understood concerns only this record. */
    return status == -ENOENT || status == -EINVAL ? -EBADMSG : status;
}

/* Return the name of a message without its package and outer messages. */
static struct bytes short_name(struct bytes name)
{
    const uint8_t *point = memrchr(name.data, '.', name.len);
    return point ? bytes_of(point + 1, (size_t)(bytes_end(name) - point - 1)) : name;
}

/* Return whether a record's message is the one that is read. If the record's schema has
 * none of that name, it was renamed, and is recognized by its position. */
static bool is_wanted(const struct record_decoder *decoder, const struct protobuf_message *message)
{
    struct bytes wanted =
        decoder->type ? protobuf_message_name(decoder->type) : decoder->schema->message;
    int32_t indexes[FORMATS_DEPTH_MAX];
    if (!wanted.data || bytes_equal(wanted, decoder->message))
        return true;
    const struct protobuf_schema *schema = decoder->writer->protobuf;
    char *name = mem_strndup((const char *)wanted.data, wanted.len);
    const struct protobuf_message *named = protobuf_message_by_name(schema, name);
    if (!named)
        named = protobuf_message_by_name(schema, name + wanted.len - short_name(wanted).len);
    mem_free(name);
    if (!named && decoder->type)
        named = protobuf_message_by_indexes(
            schema, indexes, protobuf_message_indexes(decoder->type, indexes));
    return named == message;
}

static int decode_message(struct decoding *decoding)
{
    struct record_decoder *decoder = decoding->decoder;
    const struct protobuf_message *message =
        registry_read_place(decoder->writer->protobuf, decoding->place);
    if (!message)
        return misfit(decoding, "names no message of the schema %s", decoder->writer->name);
    decoder->message = protobuf_message_name(message);
    decoder->resolved = decoder->type;
    if (!decoder->dialect_7 && !is_wanted(decoder, message))
        return misfit(decoding, "has another message than the stream: %.*s",
            (int)decoder->message.len, (const char *)decoder->message.data);
    int status = protobuf_read(message, decoder->type, decoding->data, &decoder->datums);
    return status == -EBADMSG
               ? misfit(decoding, "does not fit the schema %s", decoder->writer->name)
               : status;
}

static int decode_registered(struct decoding *decoding)
{
    struct record_decoder *decoder = decoding->decoder;
    int status = find_writer(decoding);
    if (!status && !decoder->has_reader)
        status = find_reader(decoding);
    if (status)
        return status;
    if (decoder->writer->format == REGISTRY_PROTOBUF)
        return decode_message(decoding);
    if (decoder->writer->format == REGISTRY_JSON) {
        decoder->json = decoding->data;
        return 0;
    }
    decoder->resolved = decoder->avro;
    status = avro_read(decoder->writer->avro, decoder->avro, decoding->data, &decoder->datums);
    if (status != -EBADMSG)
        return status;
    if (decoder->avro && !avro_read(decoder->writer->avro, NULL, decoding->data, &decoder->datums))
        return misfit(decoding, "has the schema %s, which is for another type of record",
            decoder->writer->name);
    return misfit(decoding, "does not fit the schema %s", decoder->writer->name);
}

int record_decode(struct record_decoder *decoder, struct bytes value, struct bytes header,
    char *error, size_t error_size)
{
    const struct record_schema *schema = decoder->schema;
    struct decoding decoding = { decoder, schema, .data = value, .error = error,
        .error_size = error_size };
    decoding.place = header.data ? &header : &decoding.data;
    decoder->json = decoder->message = bytes_of(NULL, 0);
    decoder->resolved = true;
    if (header.data && !registry_split(header, &decoding.tag, &header))
        return misfit(&decoding, "has no schema id in its header __%s_schema_id", decoder->side);
    if (!header.data && schema->framing == FRAMING_ALWAYS &&
        !registry_split(value, &decoding.tag, &decoding.data))
        return misfit(&decoding, "does not begin with a schema id");
    bool by_guid = decoding.tag.len == REGISTRY_TAG_MAX;
    if (by_guid && (schema->id >= 0 || !schema->registry))
        return misfit(&decoding, "does not begin with a schema id; a GUID needs a registry and no "
                                 "schema_id");
    uint32_t id = decoding.tag.data ? be_get32(decoding.tag.data + 1) : 0;
    if (schema->id >= 0 && id != (uint64_t)schema->id)
        return misfit(&decoding, "has the schema %u, not %lld", id, (long long)schema->id);
    if (schema->protobuf && (!schema->registry || decoder->dialect_7 || schema->id >= 0))
        return decode_protobuf(&decoding);
    return schema->registry ? decode_registered(&decoding) : decode_avro(&decoding);
}
