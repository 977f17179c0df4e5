/* protobuf_schema.h - the types of a Protobuf schema, for the files protobuf_*.c. */
#ifndef PROTOCOL_FORMATS_PROTOBUF_PROTOBUF_SCHEMA_H
#define PROTOCOL_FORMATS_PROTOBUF_PROTOBUF_SCHEMA_H

#include "protocol/base/arena.h"
#include "protocol/base/tree.h"
#include "protocol/formats/output.h"
#include "protocol/formats/protobuf/protobuf.h"

enum protobuf_kind {
    PROTOBUF_DOUBLE,
    PROTOBUF_FLOAT,
    PROTOBUF_INT32,
    PROTOBUF_INT64,
    PROTOBUF_UINT32,
    PROTOBUF_UINT64,
    PROTOBUF_SINT32,
    PROTOBUF_SINT64,
    PROTOBUF_FIXED32,
    PROTOBUF_FIXED64,
    PROTOBUF_SFIXED32,
    PROTOBUF_SFIXED64,
    PROTOBUF_BOOL,
    PROTOBUF_STRING,
    PROTOBUF_BYTES,
    PROTOBUF_ENUM,
    PROTOBUF_MESSAGE,
};

/* The lowest three bits of a tag. */
enum protobuf_wire {
    WIRE_VARINT = 0,
    WIRE_64_BITS = 1,
    WIRE_BYTES = 2,
    WIRE_GROUP = 3,
    WIRE_GROUP_END = 4,
    WIRE_32_BITS = 5,
};

/* What a message type is decoded to. Some well-known types are not records. */
enum protobuf_form {
    FORM_OBJECT,
    FORM_TIMESTAMP,
    FORM_BARE,  /* just the value of its only field: wrappers, Struct, ListValue */
    FORM_VALUE, /* google.protobuf.Value: the field that is set, or null */
    FORM_ENTRY, /* a map entry, written as one member of an object */
};

struct protobuf_enum {
    size_t count;
    struct protobuf_enum_value {
        struct bytes name;
        int32_t number;
    } * values;   /* in the order of the schema; the first one is the default */
    bool is_null; /* google.protobuf.NullValue: null in JSON */
};

struct protobuf_field {
    struct datum_name name;
    uint32_t number;
    enum protobuf_kind kind;
    bool repeated, is_map, packed, required;
    bool implicit;                          /* not being set is the same as 0, false or "" */
    uint32_t oneof;                         /* number of the enclosing oneof, from 1; 0: none */
    uint32_t slot;                          /* index of the field in its message, in schema order */
    const struct protobuf_message *message; /* the message type, or a map's entry type */
    const struct protobuf_enum *enumeration;
    bool undefined;         /* its type is one of descriptor.proto that is not built in */
    struct datum absent;    /* the value of a field that is not set */
    struct bytes type_name; /* only while the schema is read */
    struct bytes default_text;
    struct protobuf_field *next;
};

struct protobuf_message {
    struct bytes name; /* full name, with package and outer messages */
    enum protobuf_form form;
    uint8_t record_kind; /* for FORM_OBJECT: DATUM_RECORD, or a later enum datum_kind */
    uint32_t field_count, oneof_count;
    struct protobuf_field *fields;     /* a list, in the order of the schema */
    struct protobuf_field **by_number; /* the fields, sorted by field number */
    struct protobuf_message *parent;   /* NULL for a top-level message */
    struct protobuf_message *inner;    /* nested messages, linked by `next` */
    struct protobuf_message *next;
    int32_t index;       /* position among the messages of its parent */
    int32_t maps_before; /* map fields of its parent that precede it */
    bool builtin;        /* defined in a built-in file */
    bool map_entry;      /* it has this option */
};

/* The name of a message or an enum. */
struct protobuf_symbol {
    struct tree_node node;
    struct bytes name;
    struct protobuf_message *message; /* NULL for an enum */
    struct protobuf_enum *enumeration;
    struct protobuf_symbol *older; /* the previously created symbol */
};

struct protobuf_schema {
    struct arena arena;
    struct tree symbols;
    struct protobuf_symbol *newest;
    struct protobuf_message *messages; /* the top-level messages, without imported ones */
};

/* A file that is being read. */
struct protobuf_parser {
    struct protobuf_schema *schema;
    const struct protobuf_file *imports;
    size_t import_count;
    char *error;
    size_t error_size;
    struct protobuf_seen { /* the files that were read */
        struct bytes name;
        struct protobuf_seen *older;
    } * seen;
    /* The current file. */
    struct bytes file, package;
    const uint8_t *at, *end;
    int line, depth;
    bool implicit, packs; /* the defaults for the file's fields */
    bool builtin;
    struct protobuf_token {
        enum protobuf_token_kind {
            TOKEN_END,
            TOKEN_NAME,
            TOKEN_NUMBER,
            TOKEN_STRING,
            TOKEN_CHAR
        } kind;
        struct bytes text; /* for a string: without quotes, but still escaped */
    } token;               /* the next token to parse */
};

/* protobuf_tokens.c: splits a file into tokens. */

/* Write an error message with the file name and line to parser->error. Returns -EINVAL. */
int protobuf_failed(struct protobuf_parser *parser, const char *format, ...) PRINTF_LIKE(2, 3);
/* Read the next token into parser->token. */
int protobuf_next(struct protobuf_parser *parser) MUST_CHECK;
/* Return whether the next token is this name or character. */
bool protobuf_is(const struct protobuf_parser *parser, const char *text);
/* Consume the next token if it is this name or character. Otherwise report an error. */
int protobuf_expect(struct protobuf_parser *parser, const char *text) MUST_CHECK;
/* Consume a token of this kind and return its text. `what` names it in the error message. */
int protobuf_take(struct protobuf_parser *parser, enum protobuf_token_kind kind, const char *what,
    struct bytes *ret) MUST_CHECK;
int protobuf_take_number(struct protobuf_parser *parser, int64_t *ret) MUST_CHECK;
/* Skip a statement, up to its semicolon or the end of its block. */
int protobuf_skip_statement(struct protobuf_parser *parser) MUST_CHECK;
/* Decode the escapes of a string literal into `to`, which needs room for text.len bytes. Return the
 * decoded length. */
size_t protobuf_unescape(struct bytes text, uint8_t *to);

/* protobuf_types.c: completes a schema after all its files are read. */

/* Resolve the type names of all fields, and complete the message types. */
int protobuf_link(struct protobuf_parser *parser) MUST_CHECK;
/* Return whether a file was read. protobuf_schema.c */
bool protobuf_has_read(const struct protobuf_parser *parser, struct bytes name);
/* Return the text of a built-in file, or null. */
struct bytes protobuf_builtin(struct bytes name);

static inline enum protobuf_wire protobuf_wire_of(enum protobuf_kind kind)
{
    switch (kind) {
    case PROTOBUF_DOUBLE:
    case PROTOBUF_FIXED64:
    case PROTOBUF_SFIXED64: return WIRE_64_BITS;
    case PROTOBUF_FLOAT:
    case PROTOBUF_FIXED32:
    case PROTOBUF_SFIXED32: return WIRE_32_BITS;
    case PROTOBUF_STRING:
    case PROTOBUF_BYTES:
    case PROTOBUF_MESSAGE: return WIRE_BYTES;
    case PROTOBUF_INT32:
    case PROTOBUF_INT64:
    case PROTOBUF_UINT32:
    case PROTOBUF_UINT64:
    case PROTOBUF_SINT32:
    case PROTOBUF_SINT64:
    case PROTOBUF_BOOL:
    case PROTOBUF_ENUM: break;
    }
    return WIRE_VARINT;
}

#endif
