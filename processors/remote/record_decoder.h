/*
 * record_decoder.h - decodes the values and keys of records in Avro and Protobuf.
 *
 * Without a registry, all records have the same schema. With a registry, each record names the
 * schema that it was written with. The given schema or reader_id, if any, is then the reader's
 * schema. The first record of each schema blocks on the registry, so don't call record_decode on
 * the loop's thread.
 */
#ifndef PROCESSORS_REMOTE_RECORD_DECODER_H
#define PROCESSORS_REMOTE_RECORD_DECODER_H

#include "processors/remote/registry.h"
#include "protocol/formats/datum.h"

/* Whether records begin with the id of their schema: see registry.h. */
enum record_framing {
    FRAMING_ANY, /* read both forms, and write records without an id */
    FRAMING_NEVER,
    FRAMING_ALWAYS,
};

/* The schema of records in Avro, Protobuf and framed JSON. All threads can use it. */
struct record_schema {
    struct bytes text;        /* the schema; null: the registry has each record's schema */
    struct bytes message;     /* the name of a Protobuf message; null: the first one */
    struct bytes url;         /* of the registry, or null */
    struct bytes authorities; /* certificates to trust for the registry, or null */
    enum record_framing framing;
    bool no_presence;  /* in a Protobuf schema that follows from columns, no field is optional */
    bool optional;     /* of keys: they are text unless they or the registry have a schema */
    int64_t reader_id; /* the id of the schema that the columns came from; -1: none */
    int64_t id;        /* the only schema id that is read and written; -1: none */
    struct avro_schema *avro;            /* `text` parsed, for Avro */
    struct protobuf_schema *protobuf;    /* `text` parsed, for Protobuf */
    const struct protobuf_message *type; /* the chosen message of `protobuf` */
    struct registry *registry;           /* client for `url`, or NULL */
};

struct record_decoder {
    /* Set by the caller; the rest is zero at first. */
    const struct record_schema *schema;
    const char *side; /* "value" or "key", for messages */
    bool dialect_7;   /* of a relation of SQL */

    /* The result of record_decode. */
    struct datums datums;
    struct bytes json;    /* in place of `datums` if the registry has a JSON schema; else null */
    struct bytes message; /* the name of the Protobuf message, or null */
    bool resolved;        /* the record was read with a reader's schema */

    const struct registry_schema *writer; /* of the previous record */
    uint8_t tag[REGISTRY_TAG_MAX];        /* of `writer` */
    bool has_reader;                      /* the next two are set, maybe to NULL */
    const struct avro_schema *avro;
    const struct protobuf_message *type;
};

void record_decoder_done(struct record_decoder *decoder);
/* Decode a value or key. `header` is the value of the header that names its schema, or null.
 * Returns -EBADMSG if it does not fit the schema. Any other error means that no record can be read
 * now, such as -EIO if the registry does not answer. Except for -ENOMEM, `error` gets a message. */
int record_decode(struct record_decoder *decoder, struct bytes value, struct bytes header,
    char *error, size_t error_size) MUST_CHECK;
/* Return the message of `file` that the schema names, by default the first one; NULL if there is
 * none. */
const struct protobuf_message *record_schema_message(
    const struct record_schema *schema, const struct protobuf_schema *file);

#endif
