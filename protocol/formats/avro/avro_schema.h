/* avro_schema.h - the types of an Avro schema, for the files avro_*.c. */
#ifndef PROTOCOL_FORMATS_AVRO_AVRO_SCHEMA_H
#define PROTOCOL_FORMATS_AVRO_AVRO_SCHEMA_H

#include "protocol/base/arena.h"
#include "protocol/base/tree.h"
#include "protocol/formats/avro/avro.h"
#include "protocol/formats/json/json_read.h"

enum avro_kind {
    AVRO_NULL,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_RECORD,
    AVRO_ENUM,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
    AVRO_FIXED,
};

enum avro_logical {
    AVRO_PLAIN,
    AVRO_DECIMAL,   /* annotates bytes or fixed */
    AVRO_UUID,      /* annotates fixed; a UUID in a string needs no conversion */
    AVRO_DATE,      /* annotates int */
    AVRO_TIME,      /* annotates int or long */
    AVRO_TIMESTAMP, /* annotates long */
};

struct avro_type;

/* A field of a record, a branch of a union, or the items of an array or a map. */
struct avro_field {
    struct datum_name name;
    struct avro_type *type;
    const struct json_value *default_json; /* valid only while the schema is read */
    struct bytes default_data; /* the default in binary; null if it is missing or invalid */
};

struct avro_type {
    enum avro_kind kind;
    enum avro_logical logical;
    bool is_uuid_text;    /* a string with the logical type uuid */
    int64_t unit;         /* for times and timestamps: units per second */
    int precision, scale; /* for decimals */
    size_t size;          /* for fixed: the size in bytes */
    size_t count;         /* number of fields or union branches; 1 for an array or a map */
    struct avro_field *fields;
    struct bytes *symbols; /* for an enum: its `count` symbols */
    struct bytes name;     /* for a record, enum or fixed: the full name */
    const struct bytes *aliases;
    size_t alias_count;
    struct bytes default_symbol; /* for an enum: replaces unknown symbols; or null */
    struct tree_node node;       /* in struct avro_parser.names */
    struct avro_type *older;     /* the record that was created before this one */
};

struct avro_schema {
    struct arena arena;
    struct avro_type *root;
    struct avro_type *newest; /* the head of the list of records, linked by `older` */
};

/* Return the index of a union's null branch, or -1 if the type has none. */
static inline int avro_null_branch(const struct avro_type *type)
{
    for (size_t i = 0; type->kind == AVRO_UNION && i < type->count; i++) {
        if (type->fields[i].type->kind == AVRO_NULL)
            return (int)i;
    }
    return -1;
}

/* Return whether a field is required: it has no default and can't be null. */
static inline bool avro_is_needed(const struct avro_field *field)
{
    return !field->default_data.data && field->type->kind != AVRO_NULL &&
           avro_null_branch(field->type) < 0;
}

/* Return the record type at the top of a schema, which may be in a union with null. Returns NULL if
 * there is none. */
static inline const struct avro_type *avro_record(const struct avro_schema *schema)
{
    const struct avro_type *type = schema->root;
    if (type->kind == AVRO_UNION && type->count == 2 && avro_null_branch(type) >= 0)
        type = type->fields[1 - avro_null_branch(type)].type;
    return type->kind == AVRO_RECORD ? type : NULL;
}

/* Encode a default value from a schema and append it to `data`. Defaults differ from the JSON of
 * records: bytes are a string of characters up to U+00FF, times are numbers, and a union's value
 * belongs to its first matching branch. Returns 0, -EINVAL or -ENOMEM. */
int avro_encode_default(
    const struct avro_type *type, const struct json_value *value, struct out *data) MUST_CHECK;

#endif
