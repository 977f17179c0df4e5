/*
 * decode.h - decodes the values and keys of records in Avro and Protobuf.
 *
 * Without a registry, all records have the relation's schema. With a registry, each record names
 * the schema that it was written with. The relation's schema or reader_schema_id, if any, is then
 * the reader's schema. The first record of each schema blocks on the registry, so don't call
 * sql_decode on the loop's thread.
 */
#ifndef SQL_DECODE_H
#define SQL_DECODE_H

#include "processors/remote/registry.h"
#include "processors/sql/language/relation.h"
#include "protocol/formats/datum.h"

struct sql_decoder {
    const struct sql_relation *relation; /* set by the caller; the rest is zero at first */

    /* The result of sql_decode. */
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

void sql_decoder_done(struct sql_decoder *decoder);
/* Decode a value or key. `header` is the value of the header that names its schema, or null.
 * Returns -EBADMSG if it does not fit the schema. Any other error means that no record can be read
 * now, such as -EIO if the registry does not answer. Except for -ENOMEM, `error` gets a message. */
int sql_decode(struct sql_decoder *decoder, struct bytes value, struct bytes header, char *error,
    size_t error_size) MUST_CHECK;

#endif
