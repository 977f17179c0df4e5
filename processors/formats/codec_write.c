/*
 * Collects a record as JSON, and encodes it. See codec.h.
 *
 * Each value is followed by a comma, which json_close replaces. After a failure that the data has
 * caused, further values are ignored until codec_finish reports it.
 */
#include <errno.h>
#include <math.h>

#include "processors/formats/codec.h"
#include "protocol/formats/avro/avro.h"
#include "protocol/formats/json/json.h"
#include "protocol/formats/json/json_marks.h"
#include "protocol/formats/protobuf/protobuf.h"

enum { NAME_SHOWN_MAX = 100 };

/* ---- values ---------------------------------------------------------------------------------- */

void codec_begin(struct format_codec *codec)
{
    struct codec_writer *writer = &codec->writer;
    writer->state = WRITER_EMPTY;
    writer->failure.status = 0;
    writer->json.len = writer->marks.len = writer->depth = 0;
    writer->output = output_to(&writer->json);
}

static bool open_level(struct codec_writer *writer, char opening, char closing)
{
    if (writer->depth == FORMATS_DEPTH_MAX)
        return false;
    writer->closing[writer->depth++] = closing;
    return output_byte(&writer->output, (uint8_t)opening);
}

static bool close_level(struct codec_writer *writer)
{
    return json_close(&writer->output, writer->closing[--writer->depth]) &&
           output_byte(&writer->output, ',');
}

/* Return the bytes of a value whose type has them; otherwise null. */
static struct bytes bytes_in(int type, const void *value)
{
    const mr_buf *buf = value;
    bool has_bytes = type == MR_T_TEXT || type == MR_T_BINARY || type == MR_T_JSON;
    return has_bytes && buf->p ? bytes_of(buf->p, buf->n) : bytes_of(NULL, 0);
}

static bool add_scalar(struct output *json, int type, const void *value)
{
    struct bytes bytes = bytes_in(type, value);
    switch (type) {
    case MR_T_BOOL: return json_add_bool(json, *(const bool *)value);
    case MR_T_INT: return json_add_int(json, *(const int64_t *)value);
    case MR_T_UINT: return json_add_uint(json, *(const uint64_t *)value);
    case MR_T_NUMBER: return json_add_double(json, *(const double *)value);
    case MR_T_TIME: return json_add_time(json, *(const int64_t *)value);
    default: break;
    }
    if (!bytes.data)
        return json_add_null(json);
    if (type != MR_T_JSON)
        return type == MR_T_TEXT ? json_add_string(json, bytes) : json_add_base64(json, bytes);
    bytes = json_value(bytes);
    return bytes.data && bytes_utf8(bytes) && output_bytes(json, bytes);
}

/* Add a value for Avro or Protobuf, with what its JSON form would lose. */
static bool add_typed(struct codec_writer *writer, int type, const void *value)
{
    struct output *json = &writer->output;
    double real = type == MR_T_NUMBER ? *(const double *)value : 0;
    /* From 2^53 on, the shortest digits of a double can be those of another integer. */
    if (fabs(real) >= 0x1p53 && real >= -0x1p63 && real < 0x1p64)
        return real < 0 ? json_add_int(json, (int64_t)real) : json_add_uint(json, (uint64_t)real);
    if (type == MR_T_TIME || type == MR_T_BINARY) {
        size_t gap = writer->json.len - writer->marks.len;
        if (out_reserve(&writer->marks, gap + 1)) {
            json->no_memory = true;
            return false;
        }
        uint8_t *marks = memset(out_add(&writer->marks, gap + 1), JSON_UNMARKED, gap);
        marks[gap] = type == MR_T_TIME ? JSON_MARK_TIME : JSON_MARK_BINARY;
    }
    return add_scalar(json, type, value);
}

static bool add(struct format_codec *codec, struct bytes name, int type, const void *value)
{
    struct codec_writer *writer = &codec->writer;
    struct output *json = &writer->output;
    if (type == MR_T_END)
        return close_level(writer);
    if (name.data && !(json_add_string(json, name) && output_byte(json, ':')))
        return false;
    if (type == MR_T_ARRAY || type == MR_T_OBJECT)
        return type == MR_T_ARRAY ? open_level(writer, '[', ']') : open_level(writer, '{', '}');
    bool typed = codec->format != REGISTRY_JSON;
    return (typed ? add_typed(writer, type, value) : add_scalar(json, type, value)) &&
           output_byte(json, ',');
}

/* Find out why `add` has failed, and keep the cause for codec_finish. */
static void note_failure(struct format_codec *codec, struct bytes name, int type, const void *value)
{
    struct codec_writer *writer = &codec->writer;
    struct bytes bytes = bytes_in(type, value);
    const char *problem = "makes the record too large";
    if (type != MR_T_BINARY && !bytes_utf8(bytes_or_empty(bytes)))
        problem = "is not UTF-8";
    else if (type == MR_T_JSON && bytes.data && !json_value(bytes).data)
        problem = "is not JSON";
    else if ((type == MR_T_ARRAY || type == MR_T_OBJECT) && writer->depth == FORMATS_DEPTH_MAX)
        problem = "is nested too deeply";
    if (writer->output.no_memory)
        (void)codec_fail_as(codec, -ENOMEM, "");
    else if (!name.data)
        (void)codec_fail(codec, MR_EDATA, "a value %s", problem);
    else if (!bytes_utf8(name))
        (void)codec_fail(codec, MR_EDATA, "the name of a field is not UTF-8");
    else
        (void)codec_fail(codec, MR_EDATA, "the field '%.*s' %s",
            (int)(name.len < NAME_SHOWN_MAX ? name.len : NAME_SHOWN_MAX), (const char *)name.data,
            problem);
    writer->failure = *codec->cause;
}

/* Return why a call is wrong at this place, or NULL. */
static const char *find_mistake(const struct codec_writer *writer, struct bytes name, int type)
{
    if (writer->state == WRITER_CLOSED)
        return "a record must begin with mr_begin";
    if (type < MR_T_NULL || type > MR_T_END || type == MR_T_ANY)
        return "a value has a type that can't be written";
    if (type == MR_T_END)
        return writer->depth > (writer->state == WRITER_MEMBERS)
                   ? NULL
                   : "mr_write_end has nothing to end";
    if (writer->state == WRITER_EMPTY)
        return NULL;
    if (!writer->depth)
        return "a record without names has only one value";
    if (writer->closing[writer->depth - 1] == '}')
        return name.data ? NULL : "a member of an object needs a name";
    return name.data ? "an item of an array has no name" : NULL;
}

int codec_write(struct format_codec *codec, struct bytes name, int type, const void *value)
{
    struct codec_writer *writer = &codec->writer;
    if (writer->failure.status)
        return 0;
    const char *mistake = find_mistake(writer, name, type);
    if (mistake) {
        (void)codec_fail(codec, MR_EINVAL, "%s", mistake);
        writer->failure = *codec->cause;
        return MR_EINVAL;
    }
    bool opens = writer->state == WRITER_EMPTY && name.data;
    if (writer->state == WRITER_EMPTY)
        writer->state = opens ? WRITER_MEMBERS : WRITER_VALUE;
    if ((opens && !open_level(writer, '{', '}')) || !add(codec, name, type, value))
        note_failure(codec, name, type, value);
    return 0;
}

/* ---- encoding -------------------------------------------------------------------------------- */

/* Ask the registry for the schema of written records, unless the setting says it all. */
static int find_registered(struct format_codec *codec)
{
    const struct record_schema *schema = &codec->schema;
    const struct registry_schema *found = NULL;
    char reason[CODEC_TEXT_SIZE];
    int r;
    if (codec->writer.registered ||
        (schema->id >= 0 ? schema->text.data || codec->format == REGISTRY_JSON
                         : schema->framing != FRAMING_ALWAYS))
        return 0;
    if (schema->id >= 0)
        r = registry_schema(schema->registry, (uint32_t)schema->id, &found, reason, sizeof(reason));
    else if (!codec->subject.data)
        return codec_fail(codec, MR_EINVAL,
            "to write framed records, give a schema_id, or a registry and a subject");
    else if (schema->text.data)
        r = registry_register(schema->registry, codec->subject, codec->format, schema->text, &found,
            reason, sizeof(reason));
    else
        r = registry_newest(schema->registry, codec->subject, &found, NULL, reason, sizeof(reason));
    if (r)
        return codec_fail_as(codec, r, reason);
    if (found->format != codec->format)
        return codec_fail(codec, MR_EINVAL, "the schema %s has another format", found->name);
    if (found->protobuf && !(codec->writer.type = record_schema_message(schema, found->protobuf)))
        return codec_fail(codec, MR_EINVAL, "the schema %s has no such message", found->name);
    codec->writer.registered = found;
    return 0;
}

static int encode(struct format_codec *codec, struct bytes json, mr_buf *ret)
{
    struct codec_writer *writer = &codec->writer;
    const struct record_schema *schema = &codec->schema;
    const struct registry_schema *registered = writer->registered;
    const struct avro_schema *avro = registered ? registered->avro : schema->avro;
    const struct protobuf_message *type = registered ? writer->type : schema->type;
    const struct marked_json marked = { json, bytes_of(writer->marks.data, writer->marks.len) };
    struct out *data = &writer->data;
    char reason[CODEC_TEXT_SIZE];
    int r = 0;
    data->len = 0;
    if (schema->framing == FRAMING_ALWAYS)
        registry_write_frame(data, registered ? registered->id : (uint32_t)schema->id, type);
    if (avro)
        r = avro_from_marked_json(avro, &marked, data, reason, sizeof(reason));
    else if (type)
        r = protobuf_from_marked_json(type, &marked, data, reason, sizeof(reason));
    else if (data->len)
        out_bytes(data, json.data, json.len);
    if (r)
        return codec_fail_as(codec, r == -EINVAL ? -EBADMSG : r, reason);
    struct bytes result = avro || type || data->len ? bytes_of(data->data, data->len) : json;
    *ret = mr_bytes(bytes_or_empty(result).data, result.len);
    return 0;
}

int codec_finish(struct format_codec *codec, mr_buf *ret)
{
    struct codec_writer *writer = &codec->writer;
    if (writer->state == WRITER_EMPTY || writer->state == WRITER_CLOSED) {
        int r = codec_write(codec, bytes_of(NULL, 0), MR_T_OBJECT, NULL);
        if (r)
            return r;
        writer->state = WRITER_MEMBERS;
    }
    bool members = writer->state == WRITER_MEMBERS;
    writer->state = WRITER_CLOSED;
    if (writer->failure.status) {
        *codec->cause = writer->failure;
        return writer->failure.status;
    }
    if (writer->depth > members)
        return codec_fail(codec, MR_EINVAL, "an array or object lacks its mr_write_end");
    if (members && !close_level(writer))
        return codec_fail_as(codec, output_status(&writer->output), "the record is too large");
    int r = find_registered(codec);
    return r ? r : encode(codec, bytes_of(writer->json.data, writer->json.len - 1), ret);
}
