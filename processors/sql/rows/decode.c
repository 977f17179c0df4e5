/* decode.c - see decode.h. */
#include "processors/sql/rows/decode.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/remote/registry.h"
#include "protocol/formats/avro/avro.h"
#include "protocol/formats/protobuf/protobuf.h"

PRINTF_LIKE(3, 4)
static int misfit(char *error, size_t size, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(error, size, format, args);
    va_end(args);
    return -EBADMSG;
}

/* Append a value whose schema the registry has. */
static int decode_registered(
    const struct sql_schema *schema, struct bytes value, struct out *json, char *error, size_t size)
{
    size_t from = json->len;
    out_text(json, "{");
    int status = schema->avro ? avro_defaults_to_json(schema->avro, json) : 0;
    size_t at = json->len;
    if (!status)
        status = registry_to_json(schema->registry, value, json, error, size);
    if (!status && json->data[at] != '{')
        status = misfit(error, size, "the value is no record");
    if (status) { /* a schema that is missing or not understood concerns only this record */
        json->len = from;
        return status == -ENOENT || status == -EINVAL ? -EBADMSG : status;
    }
    /* Join the object of defaults and the record into one object. Of equal names, the last one
     * wins. */
    json->data[at] = ' ';
    if (json->data[at + 1] == '}' && at > from + 1)
        json->data[at - 1] = ' ';
    return 0;
}

static int decode_protobuf(
    const struct sql_schema *schema, struct bytes value, struct out *json, char *error, size_t size)
{
    const struct protobuf_message *message = schema->type;
    uint32_t id;
    /* No message begins with a zero, so the two forms can't be confused. */
    if (registry_frame(value, &id, &value)) {
        message = registry_read_place(schema->protobuf, &value);
        if (message != schema->type)
            return misfit(error, size, "the value has another message than the stream");
    }
    int status = protobuf_to_json(message, value, json);
    return status == -EBADMSG ? misfit(error, size, "the value does not fit the schema") : status;
}

/* A value that begins with a zero is taken as framed if the rest of it fits the schema. */
static int decode_avro(const struct sql_schema *schema, struct bytes value, const bool *fields,
    struct out *json, char *error, size_t size)
{
    struct bytes rest;
    uint32_t id;
    int status = -EBADMSG;
    if (schema->framing != FRAMING_NEVER && registry_frame(value, &id, &rest))
        status = avro_fields_to_json(schema->avro, rest, fields, json);
    if (status == -EBADMSG && schema->framing != FRAMING_ALWAYS)
        status = avro_fields_to_json(schema->avro, value, fields, json);
    return status == -EBADMSG ? misfit(error, size, "the value does not fit the schema") : status;
}

struct using
{
    const struct sql_relation *relation;
    const bool *used;
};

static bool is_used(void *context, struct bytes name)
{
    const struct using *using = context;
    bool found = false;
    for (size_t i = 0; i < using->relation->column_count; i++)
        found |= using->used[i] && bytes_equal(using->relation->definitions[i].name, name);
    return found;
}

bool *sql_decoded_fields(const struct sql_relation *relation, const bool *used)
{
    struct using using = { relation, used };
    return relation->schema.avro ? avro_wanted(relation->schema.avro, is_used, &using) : NULL;
}

int sql_decode(const struct sql_relation *relation, struct bytes value, const bool *fields,
    struct out *json, char *error, size_t size)
{
    const struct sql_schema *schema = &relation->schema;
    struct bytes rest;
    uint32_t id = 0;
    if (schema->framing == FRAMING_ALWAYS && !registry_frame(value, &id, &rest))
        return misfit(error, size, "the value does not begin with a schema id");
    if (schema->id >= 0 && id != (uint64_t)schema->id)
        return misfit(
            error, size, "the value has the schema %u, not %lld", id, (long long)schema->id);
    if (schema->protobuf)
        return decode_protobuf(schema, value, json, error, size);
    if (schema->registry)
        return decode_registered(schema, value, json, error, size);
    return decode_avro(schema, value, fields, json, error, size);
}
