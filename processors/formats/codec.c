/* Makes a codec from the text of its setting, and keeps the causes of failures. See codec.h. */
#include "processors/formats/codec.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/formats/avro/avro.h"
#include "protocol/formats/protobuf/protobuf.h"
#include "protocol/text/c_locale.h"

enum { QUOTED_MAX = 30 };
#define SPACES " \t\r\n"

/* ---- causes ---------------------------------------------------------------------------------- */

int codec_fail(const struct format_codec *codec, int status, const char *format, ...)
{
    struct codec_cause *cause = codec->cause;
    size_t len = (size_t)snprintf(cause->text, sizeof(cause->text), "%.100s: ", codec->key);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(cause->text + len, sizeof(cause->text) - len, format, args);
    va_end(args);
    cause->problem = NULL;
    return cause->status = status;
}

int codec_fail_as(const struct format_codec *codec, int error, const char *message)
{
    if (error == -ENOMEM)
        return codec_fail(codec, MR_EAGAIN, "memory has run out");
    int status = error == -EBADMSG                   ? MR_EDATA
                 : error == -EIO || error == -EACCES ? MR_EAGAIN
                                                     : MR_EINVAL;
    return codec_fail(codec, status, "%s", message);
}

void codec_cause_text(const struct codec_cause *cause, char *text, size_t size)
{
    const char *expected = cause->expected ? cause->expected : "";
    const char *comma = *expected ? ", not " : "";
    if (!cause->problem)
        (void)snprintf(text, size, "%s", cause->text);
    else if (*cause->text)
        (void)snprintf(
            text, size, "the field '%.100s' %s%s%s", cause->text, cause->problem, comma, expected);
    else
        (void)snprintf(text, size, "the value %s%s%s", cause->problem, comma, expected);
}

/* ---- the setting ----------------------------------------------------------------------------- */

static int refuse_word(const struct format_codec *codec, const char *expected, struct bytes word)
{
    return codec_fail(codec, MR_EINVAL, "expected %s, not '%.*s'", expected,
        (int)(word.len < QUOTED_MAX ? word.len : QUOTED_MAX), (const char *)word.data);
}

/* Return the next word, and move *at past it. It is empty at the end of the text. */
static struct bytes next_word(const char **at)
{
    const char *from = *at + strspn(*at, SPACES);
    *at = from + strcspn(from, SPACES);
    return bytes_of(from, (size_t)(*at - from));
}

static int set_format(struct format_codec *codec, struct bytes word)
{
    static const char *const names[] = {
        [REGISTRY_AVRO] = "avro", [REGISTRY_PROTOBUF] = "protobuf", [REGISTRY_JSON] = "json"
    };
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (word.len == strlen(names[i]) &&
            c_strncasecmp((const char *)word.data, names[i], word.len) == 0) {
            codec->format = (enum registry_format)i;
            return 0;
        }
    }
    return refuse_word(codec, "json, avro or protobuf", word);
}

/* Return whether the word is `name`, which ends with "=", and a value. */
static bool is_option(struct bytes word, const char *name, struct bytes *ret_value)
{
    size_t len = strlen(name);
    if (word.len <= len || !bytes_begin_with(word, bytes_text(name)))
        return false;
    *ret_value = bytes_of(word.data + len, word.len - len);
    return true;
}

static int set_option(struct format_codec *codec, struct bytes word)
{
    struct record_schema *schema = &codec->schema;
    struct json_value id = { .kind = JSON_IS_NUMBER };
    if (is_option(word, "message=", &schema->message) ||
        is_option(word, "registry=", &schema->url) || is_option(word, "subject=", &codec->subject))
        return 0;
    if (is_option(word, "schema_id=", &id.text)) {
        bool valid = !json_to_int(&id, &schema->id) && schema->id >= 0 && schema->id <= INT32_MAX;
        return valid ? 0 : refuse_word(codec, "a schema_id from 0 to 2147483647", id.text);
    }
    if (bytes_equal_text(word, "framed=true"))
        schema->framing = FRAMING_ALWAYS;
    else if (bytes_equal_text(word, "framed=false"))
        schema->framing = FRAMING_NEVER;
    else
        return refuse_word(codec,
            "schema=TEXT, message=NAME, schema_id=N, framed=true or false, registry=URL or "
            "subject=NAME",
            word);
    return 0;
}

/* Return why the options do not go together, or NULL. */
static const char *find_conflict(const struct format_codec *codec)
{
    const struct record_schema *schema = &codec->schema;
    if (codec->format == REGISTRY_JSON && schema->text.data)
        return "json takes no schema";
    if (codec->format != REGISTRY_JSON && !schema->text.data && !schema->url.data)
        return "the format needs schema=TEXT or registry=URL";
    if (codec->format != REGISTRY_PROTOBUF && schema->message.data)
        return "only protobuf takes a message";
    if (codec->subject.data && (!schema->url.data || schema->id >= 0))
        return "a subject needs a registry, and no schema_id";
    if (schema->framing == FRAMING_NEVER && (schema->url.data || schema->id >= 0))
        return "records with a registry or a schema_id are framed";
    return NULL;
}

static int parse_schema(struct format_codec *codec)
{
    struct record_schema *schema = &codec->schema;
    char reason[CODEC_TEXT_SIZE] = "memory has run out";
    int r = codec->format == REGISTRY_AVRO
                ? avro_schema_parse(schema->text, NULL, 0, &schema->avro, reason, sizeof(reason))
                : protobuf_schema_parse(
                      schema->text, NULL, 0, &schema->protobuf, reason, sizeof(reason));
    if (r)
        return codec_fail(
            codec, r == -ENOMEM ? MR_EAGAIN : MR_EINVAL, "the schema is not valid: %s", reason);
    if (schema->protobuf && !(schema->type = record_schema_message(schema, schema->protobuf)))
        return codec_fail(codec, MR_EINVAL, "the schema has no message %.*s",
            (int)schema->message.len, (const char *)bytes_or_empty(schema->message).data);
    return 0;
}

/* Return false in the sandbox of a plugin, where every request would fail as if the registry were
 * down. */
static bool has_network(void)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno != EPERM;
    (void)close(fd);
    return true;
}

static int open_registry(struct format_codec *codec)
{
    struct record_schema *schema = &codec->schema;
    char reason[CODEC_TEXT_SIZE];
    if (!has_network())
        return codec_fail(codec, MR_EINVAL,
            "a worker process can't reach a registry: load the processor with --trusted, or give "
            "schema_id and schema instead");
    char *url = mem_strndup((const char *)schema->url.data, schema->url.len);
    int r = registry_create(url, &schema->registry, reason, sizeof(reason));
    mem_free(url);
    if (r)
        return codec_fail_as(codec, r, reason);
    registry_connect_by(schema->registry, true, schema->authorities);
    return 0;
}

int codec_open(struct format_codec *codec, const char *text)
{
    struct record_schema *schema = &codec->schema;
    schema->id = schema->reader_id = -1;
    codec->decoder = (struct record_decoder){ .schema = schema, .side = "value" };
    arena_init(&codec->texts, SIZE_MAX / 2);
    int r = set_format(codec, next_word(&text));
    for (struct bytes word; r == 0 && (word = next_word(&text)).len;) {
        if (is_option(bytes_text((const char *)word.data), "schema=", &schema->text))
            break;
        r = set_option(codec, word);
    }
    if (r)
        return r;
    const char *conflict = find_conflict(codec);
    if (conflict)
        return codec_fail(codec, MR_EINVAL, "%s", conflict);
    if (schema->url.data || schema->id >= 0)
        schema->framing = FRAMING_ALWAYS;
    if (codec->format == REGISTRY_AVRO && schema->framing == FRAMING_ANY)
        schema->framing = FRAMING_NEVER; /* only a record of Avro can itself begin like a frame */
    if (schema->text.data)
        r = parse_schema(codec);
    return r == 0 && schema->url.data ? open_registry(codec) : r;
}

void codec_done(struct format_codec *codec)
{
    avro_schema_free(codec->schema.avro);
    protobuf_schema_free(codec->schema.protobuf);
    registry_destroy(codec->schema.registry);
    record_decoder_done(&codec->decoder);
    json_values_done(&codec->json);
    arena_done(&codec->texts);
    out_done(&codec->scratch);
    out_done(&codec->writer.json);
    out_done(&codec->writer.data);
    out_done(&codec->writer.marks);
}
