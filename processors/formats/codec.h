/*
 * codec.h - reads and writes the records of one format for a plugin. millrace/formats.h describes
 * the functions, and task/host_formats.c offers them.
 *
 * A record that was read is an array of json_read.h or of datum.h, and an mr_value is an index into
 * it. A record that is written is collected as JSON, and then converted like the rows of SQL.
 */
#ifndef PROCESSORS_FORMATS_CODEC_H
#define PROCESSORS_FORMATS_CODEC_H

#include "processors/include/millrace/formats.h"
#include "processors/remote/record_decoder.h"
#include "protocol/base/arena.h"
#include "protocol/formats/json/json_read.h"

enum { CODEC_TEXT_SIZE = 300 };

/* The last result that was not 0. Optional fields are often missing, so the message about a field
 * is put together only when it is needed. */
struct codec_cause {
    int status;
    const char *problem;        /* what is wrong with a field; NULL: `text` is the whole message */
    const char *expected;       /* follows `problem`; may be NULL */
    char text[CODEC_TEXT_SIZE]; /* the path of the field, or the message */
};

struct format_codec {
    /* Set by the caller; the rest is zero at first. */
    mr_codec handle;
    mr_task *task;
    const char *key; /* of the setting */
    struct codec_cause *cause;

    enum registry_format format;
    struct record_schema schema;
    struct bytes subject;

    struct record_decoder decoder;
    struct json_values json;
    bool in_json;       /* the record is in `json`, not in decoder.datums */
    size_t count;       /* its values; 0: there is no record */
    uint64_t serial;    /* counts the calls of codec_read */
    struct arena texts; /* converted values of the record */
    struct out scratch;

    struct codec_writer {
        enum { WRITER_CLOSED, WRITER_EMPTY, WRITER_MEMBERS, WRITER_VALUE } state;
        struct codec_cause failure; /* the first one; status 0: none */
        struct out json, data;
        struct out marks;     /* of `json`: see json_marks.h */
        struct output output; /* to `json` */
        size_t depth;
        char closing[FORMATS_DEPTH_MAX];          /* the bracket of each open array or object */
        const struct registry_schema *registered; /* or NULL */
        const struct protobuf_message *type;      /* of `registered` */
    } writer;
};

static inline struct format_codec *codec_of(mr_codec *handle)
{
    return container_of(handle, struct format_codec, handle);
}

/* ---- codec.c ---- */

/* Parse the text of a setting, which must outlive the codec. Returns 0, or MR_EINVAL or MR_EAGAIN
 * with a cause. Call codec_done in all cases. */
int codec_open(struct format_codec *codec, const char *text) MUST_CHECK;
void codec_done(struct format_codec *codec);
/* Store a cause that begins with the key of the setting. Returns `status`. */
int codec_fail(const struct format_codec *codec, int status, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Like codec_fail, for the -errno and the message of a decoder, an encoder or a registry. */
int codec_fail_as(const struct format_codec *codec, int error, const char *message);
void codec_cause_text(const struct codec_cause *cause, char *text, size_t size);

/* ---- codec_read.c ---- */

int codec_read(struct format_codec *codec, struct bytes data, mr_value *ret) MUST_CHECK;
int codec_get(const mr_value *value, struct bytes path, int type, void *ret) MUST_CHECK;
/* Returns 1, 0 at the end, or an error. */
int codec_each(const mr_value *value, mr_value *item, mr_buf *ret_name) MUST_CHECK;

/* ---- codec_write.c ---- */

void codec_begin(struct format_codec *codec);
/* Returns 0 or MR_EINVAL. codec_finish returns all other errors. */
int codec_write(
    struct format_codec *codec, struct bytes name, int type, const void *value) MUST_CHECK;
int codec_finish(struct format_codec *codec, mr_buf *ret) MUST_CHECK;

#endif
