/* encode.c - see encode.h. */
#include "processors/sql/rows/encode.h"

#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdio.h>

#include "processors/remote/registry.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/language/words.h"
#include "processors/sql/rows/writer.h"
#include "processors/sql/rows/written.h"
#include "protocol/base/mem.h"
#include "protocol/formats/avro/avro.h"
#include "protocol/formats/json/json.h"
#include "protocol/formats/protobuf/protobuf.h"

enum {
    NO_COLUMN = -1,
    HEAD_COPY = 32, /* bytes copied for each `,"name":`; a fixed size is faster */
};

struct sql_encoder {
    const struct sql_relation *relation; /* NULL: write JSON */
    const struct sql_relation *key;      /* see sql_relation.key */
    const struct sql_column *columns;    /* the columns of the input rows */
    size_t count;
    const struct registry_schema *registered; /* see sql_encoder_open; or NULL */
    const struct protobuf_message *message;   /* the Protobuf message in `registered` */
    int32_t *sources; /* for each value column of the relation: its index in a row */
    struct out json;
    /* For JSON: the text before each value, such as `,"name":`. ends[i] is where text i ends. */
    struct out heads;
    size_t *ends;
};

/* ---- encoders -------------------------------------------------------------------------------- */

/* Return whether the values are JSON objects with all columns of the rows. */
static bool is_plain_json(const struct sql_relation *relation)
{
    return relation->format == FORMAT_JSON && !relation->unwrapped &&
           relation->schema.framing != FRAMING_ALWAYS;
}

static void match_columns(struct sql_encoder *encoder)
{
    const struct sql_relation *relation = encoder->relation;
    encoder->sources = mem_alloc((relation->column_count + 1) * sizeof(*encoder->sources));
    for (size_t i = 0; i < relation->column_count; i++) {
        encoder->sources[i] = NO_COLUMN;
        for (size_t j = 0; j < encoder->count && sql_column_in_value(relation, i); j++) {
            if (word_same(encoder->columns[j].name, relation->definitions[i].name))
                encoder->sources[i] = (int32_t)j;
        }
        if (relation->is_key && relation->column_count == 1 && encoder->count == 1)
            encoder->sources[i] = 0;
    }
}

static void make_heads(struct sql_encoder *encoder)
{
    encoder->ends = mem_alloc((encoder->count + 1) * sizeof(*encoder->ends));
    for (size_t i = 0; i < encoder->count; i++) {
        out_text(&encoder->heads, i ? "," : "{");
        json_write_string(&encoder->heads, encoder->columns[i].name);
        out_text(&encoder->heads, ":");
        encoder->ends[i] = encoder->heads.len;
    }
    memset(out_add(&encoder->heads, HEAD_COPY), 0, HEAD_COPY);
}

struct sql_encoder *sql_encoder_create(
    const struct sql_relation *relation, const struct sql_column *columns, size_t count)
{
    struct sql_encoder *encoder = mem_zalloc(1, sizeof(*encoder));
    encoder->columns = columns;
    encoder->count = count;
    encoder->key = relation ? relation->key : NULL;
    if (!relation || is_plain_json(relation)) {
        make_heads(encoder);
        return encoder;
    }
    encoder->relation = relation;
    match_columns(encoder);
    return encoder;
}

void sql_encoder_destroy(struct sql_encoder *encoder)
{
    if (!encoder)
        return;
    out_done(&encoder->json);
    out_done(&encoder->heads);
    mem_free(encoder->ends);
    mem_free(encoder->sources);
    mem_free(encoder);
}

int sql_encoder_open(struct sql_encoder *encoder, char *error, size_t error_size)
{
    const struct sql_relation *relation = encoder->relation;
    int status = encoder->key ? sql_written_fetch(encoder->key, NULL, error, error_size) : 0;
    if (!status && relation)
        status = sql_written_schema(relation, &encoder->registered, error, error_size);
    if (encoder->registered && encoder->registered->protobuf)
        encoder->message = sql_schema_message(relation, encoder->registered);
    return status;
}

/* Check that the schema of the records is known, or will be. */
static void check_schema(
    const struct sql_relation *relation, struct sql_place place, struct sql_error *error)
{
    struct out text = { 0 };
    bool json = relation->format == FORMAT_JSON;
    if (json ? relation->schema.framing != FRAMING_ALWAYS
             : relation->format != FORMAT_AVRO && relation->format != FORMAT_PROTOBUF)
        return;
    if (relation->schema.registry) {
        if (!relation->is_key && !relation->schema.text.data && relation->schema.id < 0)
            sql_schema_write(&text, relation, place, error);
    } else if (!relation->schema.text.data && !json) {
        sql_fail(error, place.at, place.end,
            "%.*s can't be written without a schema: declare it with schema = '...'",
            (int)relation->name.len, (const char *)relation->name.data);
    } else if (relation->schema.framing == FRAMING_ALWAYS && relation->schema.id < 0) {
        sql_fail(error, place.at, place.end,
            "%.*s can't be written without the id of its schema: declare it with %sschema_id = n, "
            "or with a registry",
            (int)relation->name.len, (const char *)relation->name.data,
            relation->is_key ? "key_" : "");
    }
    out_done(&text);
}

bool sql_encoder_check(const struct sql_relation *relation, const struct sql_column *columns,
    size_t count, struct sql_place place, struct sql_error *error)
{
    check_schema(relation, place, error);
    if (relation->key)
        check_schema(relation->key, place, error);
    for (size_t i = 0; i < count && !is_plain_json(relation); i++) {
        bool found = false;
        for (size_t j = 0; j < relation->column_count && !found; j++)
            found = word_same(columns[i].name, relation->definitions[j].name);
        if (!found)
            sql_fail(error, place.at, place.end, "%.*s has no column %.*s; rename it with AS",
                (int)relation->name.len, (const char *)relation->name.data,
                (int)columns[i].name.len, (const char *)columns[i].name.data);
    }
    return !*error->text;
}

/* ---- rows ------------------------------------------------------------------------------------ */

/* Write a cell of a delimited text. */
static void write_cell(
    struct out *out, struct sql_value value, struct sql_type type, uint8_t delimiter)
{
    size_t from = out->len;
    if (value.tag == VALUE_NULL)
        return;
    sql_text_write(out, value, type);
    size_t len = out->len - from, quotes = 0;
    bool plain = len > 0;
    for (size_t i = from; i < out->len; i++) {
        uint8_t c = out->data[i];
        quotes += c == '"';
        plain &= c != '"' && c != delimiter && c != '\n' && c != '\r';
    }
    if (plain)
        return;
    (void)out_add(out, quotes + 2);
    uint8_t *to = out->data + out->len, *at = out->data + from + len;
    *--to = '"';
    while (at > out->data + from) { /* from the end, because the text moves to the right */
        *--to = *--at;
        if (*at == '"')
            *--to = '"';
    }
    *--to = '"';
}

static void write_delimited(
    const struct sql_encoder *encoder, const struct sql_value *values, struct out *out)
{
    const struct sql_relation *relation = encoder->relation;
    bool first = true;
    for (size_t i = 0; i < relation->column_count; i++) {
        int32_t source = encoder->sources[i];
        if (!sql_column_in_value(relation, i))
            continue;
        if (!first)
            out_bytes(out, &relation->delimiter, 1);
        first = false;
        if (source != NO_COLUMN)
            write_cell(out, values[source], encoder->columns[source].type, relation->delimiter);
    }
}

static void write_json(
    const struct sql_encoder *encoder, const struct sql_value *values, struct out *out)
{
    for (size_t i = 0, at = 0; i < encoder->count; at = encoder->ends[i++]) {
        size_t len = encoder->ends[i] - at;
        if (len <= HEAD_COPY) {
            memcpy(out_add(out, HEAD_COPY), encoder->heads.data + at, HEAD_COPY);
            out->len -= HEAD_COPY - len;
        } else {
            out_bytes(out, encoder->heads.data + at, len);
        }
        sql_json_write(out, values[i], encoder->columns[i].type);
    }
    if (!encoder->count)
        out_text(out, "{");
    out_text(out, "}");
}

/* Return the index in a row of the only column of the value, or NO_COLUMN. */
static int32_t only_source(const struct sql_encoder *encoder)
{
    int32_t source = NO_COLUMN;
    for (size_t i = 0; i < encoder->relation->column_count && source == NO_COLUMN; i++)
        source = encoder->sources[i];
    return source;
}

/* Write the only column. Returns whether the value is null. */
static int write_raw(
    const struct sql_encoder *encoder, const struct sql_value *values, struct out *out)
{
    int32_t source = only_source(encoder);
    if (source == NO_COLUMN || value_is_null(values[source]))
        return 1;
    if (encoder->columns[source].type.kind == SQL_BYTES)
        out_bytes(out, values[source].p, values[source].n);
    else
        sql_text_write(out, values[source], encoder->columns[source].type);
    return 0;
}

/* Write the only column as Kafka's serializers do. Returns like sql_encode. */
static int write_kafka(const struct sql_encoder *encoder, const struct sql_value *values,
    struct out *out, char *error, size_t error_size)
{
    const struct sql_relation *relation = encoder->relation;
    const struct sql_column_def *column = &relation->definitions[sql_first_value_column(relation)];
    int32_t source = only_source(encoder);
    bool whole = column->type.kind == SQL_BIGINT;
    if (source == NO_COLUMN || value_is_null(values[source]) ||
        (!whole && column->type.kind != SQL_DOUBLE))
        return write_raw(encoder, values, out);
    struct sql_frame frame;
    sql_frame_init(&frame);
    struct sql_type from = encoder->columns[source].type;
    bool fits = from.kind == column->type.kind || (!whole && sql_is_number(from));
    struct sql_value value =
        fits ? sql_convert(&frame, values[source], from, column->type) : value_null();
    sql_frame_done(&frame);
    if (value_is_null(value) ||
        (column->four_bytes && (whole ? value.i != (int32_t)value.i
                                      : isfinite(value.d) && fabs(value.d) > (double)FLT_MAX))) {
        (void)snprintf(error, error_size, "the %s does not fit the type of the column %.*s",
            sql_side_name(relation), (int)column->name.len, (const char *)column->name.data);
        return -EINVAL;
    }
    if (!column->four_bytes) {
        be_put64(out_add(out, 8), (uint64_t)value.i); /* for a DOUBLE, these are its bits */
        return 0;
    }
    uint32_t bits = (uint32_t)value.i;
    float single = whole ? 0 : (float)value.d;
    if (!whole)
        memcpy(&bits, &single, sizeof(bits));
    be_put32(out_add(out, 4), bits);
    return 0;
}

/* Write the row as JSON with the names of the relation, or only its value if `bare` is set. JSON
 * has no NaN, but the converters of protocol/formats/ read it from a string. */
static void write_members(
    const struct sql_encoder *encoder, const struct sql_value *values, bool bare, struct out *json)
{
    size_t from = json->len;
    out_text(json, bare ? "" : "{");
    for (size_t i = 0; i < encoder->relation->column_count; i++) {
        int32_t source = encoder->sources[i];
        if (source == NO_COLUMN)
            continue;
        if (!bare) {
            out_text(json, json->len > from + 1 ? "," : "");
            json_write_string(json, encoder->relation->definitions[i].name);
            out_text(json, ":");
        }
        sql_part_write(json, values[source], encoder->columns[source].type);
    }
    out_text(json, bare ? "" : "}");
}

static int write_record(struct sql_encoder *encoder, const struct sql_value *values,
    struct out *out, char *error, size_t error_size)
{
    const struct sql_relation *relation = encoder->relation;
    const struct record_schema *schema = &relation->schema;
    const struct registry_schema *registered = encoder->registered;
    const struct avro_schema *avro = registered ? registered->avro : schema->avro;
    const struct protobuf_message *message = registered ? encoder->message : schema->type;
    int64_t id = registered ? registered->id : schema->id;
    size_t from = out->len;
    bool bare = avro ? sql_schema_is_bare(relation, avro) : relation->unwrapped;
    if (bare && (only_source(encoder) == NO_COLUMN || value_is_null(values[only_source(encoder)])))
        return 1;
    if (id >= 0)
        registry_write_frame(out, (uint32_t)id, message);
    if (relation->format == FORMAT_JSON) {
        write_members(encoder, values, bare, out);
        return 0;
    }
    (void)snprintf(error, error_size, "out of memory");
    encoder->json.len = 0;
    write_members(encoder, values, bare, &encoder->json);
    struct bytes json = bytes_of(encoder->json.data, encoder->json.len);
    CHECK(avro || message); /* see sql_encoder_open */
    int status = avro ? (relation->dialect_7 ? avro_from_json : avro_from_json_in_units)(
                            avro, json, out, error, error_size)
                      : protobuf_from_json(message, json, out, error, error_size);
    if (status)
        out->len = from;
    return status;
}

int sql_encode(struct sql_encoder *encoder, const struct sql_value *values, struct out *out,
    char *error, size_t error_size)
{
    if (!encoder->relation) {
        write_json(encoder, values, out);
        return 0;
    }
    switch (encoder->relation->format) {
    case FORMAT_DELIMITED: write_delimited(encoder, values, out); return 0;
    case FORMAT_RAW: return write_raw(encoder, values, out);
    case FORMAT_KAFKA: return write_kafka(encoder, values, out, error, error_size);
    case FORMAT_AVRO:
    case FORMAT_PROTOBUF:
    case FORMAT_JSON:
    default: return write_record(encoder, values, out, error, error_size);
    }
}

/* ---- keys ------------------------------------------------------------------------------------ */

bool sql_encodes_keys(const struct sql_relation *relation)
{
    const struct registry_schema *schema;
    char ignored[200];
    if (!relation || !relation->key)
        return false;
    return !relation->key->schema.optional ||
           sql_written_schema(relation->key, &schema, ignored, sizeof(ignored)) || schema;
}

int sql_encode_key(const struct sql_relation *relation, struct sql_row key, struct out *out,
    char *error, size_t error_size)
{
    if (!sql_encodes_keys(relation))
        return !sql_write_key(
            out, key.columns, key.values, key.count, relation && relation->json_key);
    struct sql_encoder *encoder = sql_encoder_create(relation->key, key.columns, key.count);
    int status = sql_encoder_open(encoder, error, error_size);
    for (size_t i = 0; !status && i < relation->key_count; i++) {
        struct bytes name = relation->key->columns[i].name;
        if (encoder->sources[i] == NO_COLUMN) {
            (void)snprintf(error, error_size, "the key has no value for the column %.*s",
                (int)name.len, (const char *)name.data);
            status = -EINVAL;
        } else if (relation->key_count == 1) {
            status = value_is_null(key.values[encoder->sources[i]]);
        }
    }
    if (!status)
        status = sql_encode(encoder, key.values, out, error, error_size);
    sql_encoder_destroy(encoder);
    return status;
}
