/* See message.h. llhttp parses; this file collects the parts and applies the limits. */
#include "protocol/http/message.h"

#include <errno.h>
#include <llhttp.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum stage { FIRST_LINE, HEADERS, BODY, COMPLETE };

struct http_reader {
    llhttp_t parser;
    enum stage stage;
    size_t body_max;
    size_t framing; /* size of the head so far; later, bytes since the last body data */
    bool after_cr;  /* the last byte that was parsed is CR */
};

/* ---- callbacks of llhttp ---- */

static int on_url(llhttp_t *parser, const char *at, size_t len)
{
    struct http_message *message = parser->data;
    out_bytes(&message->target, at, len);
    return 0;
}

/* Collect names and values in `headers`, each followed by a NUL. Trailers are dropped. */
static int on_header_part(llhttp_t *parser, const char *at, size_t len)
{
    struct http_message *message = parser->data;
    if (message->reader->stage == BODY)
        return 0;
    message->reader->stage = HEADERS;
    out_bytes(&message->headers, at, len);
    return 0;
}

static int on_header_part_complete(llhttp_t *parser)
{
    return on_header_part(parser, "", 1);
}

static int on_head_complete(llhttp_t *parser)
{
    struct http_message *message = parser->data;
    message->method = llhttp_method_name((llhttp_method_t)parser->method);
    message->status = parser->status_code;
    message->content_length = parser->content_length;
    message->keep_alive = llhttp_should_keep_alive(parser) && !parser->upgrade;
    *out_add(&message->target, 1) = '\0';
    message->target.len--;
    message->reader->stage = BODY;
    message->reader->framing = 0;
    return 0;
}

static int on_body(llhttp_t *parser, const char *at, size_t len)
{
    struct http_message *message = parser->data;
    if (len > message->reader->body_max - message->body.len)
        return HPE_USER;
    out_bytes(&message->body, at, len);
    message->reader->framing = 0;
    return 0;
}

static int on_complete(llhttp_t *parser)
{
    const struct http_message *message = parser->data;
    message->reader->stage = COMPLETE;
    return HPE_PAUSED;
}

/* ---- reading ---- */

void http_message_init(struct http_message *message, enum http_kind kind, size_t body_max)
{
    static const llhttp_settings_t callbacks = { .on_url = on_url,
        .on_header_field = on_header_part,
        .on_header_field_complete = on_header_part_complete,
        .on_header_value = on_header_part,
        .on_header_value_complete = on_header_part_complete,
        .on_headers_complete = on_head_complete,
        .on_body = on_body,
        .on_message_complete = on_complete };
    struct http_reader *reader = mem_zalloc(1, sizeof(*reader));
    llhttp_init(
        &reader->parser, kind == HTTP_READ_REQUEST ? HTTP_REQUEST : HTTP_RESPONSE, &callbacks);
    reader->parser.data = message;
    reader->body_max = body_max;
    *message = (struct http_message){ .reader = reader };
}

void http_message_done(struct http_message *message)
{
    out_done(&message->target);
    out_done(&message->headers);
    out_done(&message->body);
    mem_free(message->reader);
    *message = (struct http_message){ 0 };
}

/* Parse the first `len` bytes of `input`, or fewer if the message ends before. */
static int parse(struct http_message *message, struct bytes *input, size_t len)
{
    struct http_reader *reader = message->reader;
    const char *data = (const char *)input->data;
    reader->framing += len;
    reader->after_cr = data[len - 1] == '\r';
    llhttp_errno_t error = llhttp_execute(&reader->parser, data, len);
    if (reader->stage == COMPLETE)
        len = (size_t)(llhttp_get_error_pos(&reader->parser) - data);
    *input = bytes_of(data + len, input->len - len);
    if (reader->stage == COMPLETE)
        return 0;
    if (error == HPE_OK)
        return -EAGAIN;
    message->problem = llhttp_get_error_reason(&reader->parser);
    return error == HPE_USER ? -EFBIG : -EPROTO;
}

/* Parse up to `len` bytes of the request or status line and the headers. Inserts a CR before a bare
 * LF, which llhttp would refuse. People type such lines, and RFC 9112, section 2.2, allows them. */
static int parse_head(struct http_message *message, struct bytes *input, size_t len)
{
    const uint8_t *end = memchr(input->data, '\n', len);
    struct bytes cr = bytes_text("\r");
    if (end != input->data)
        return parse(message, input, end ? (size_t)(end - input->data) : len);
    return parse(message, message->reader->after_cr ? input : &cr, 1);
}

int http_message_read(struct http_message *message, struct bytes *input)
{
    const struct http_reader *reader = message->reader;
    int status = -EAGAIN;
    while (status == -EAGAIN && input->len > 0) {
        size_t room = HTTP_HEAD_MAX - reader->framing, len = input->len < room ? input->len : room;
        if (room == 0)
            return reader->stage == FIRST_LINE ? -ENAMETOOLONG : -E2BIG;
        status =
            reader->stage == BODY ? parse(message, input, len) : parse_head(message, input, len);
    }
    return status;
}

bool http_message_end(struct http_message *message)
{
    (void)llhttp_finish(&message->reader->parser);
    return message->reader->stage == COMPLETE;
}

const char *http_header(const struct http_message *message, const char *name, const char *after)
{
    const char *headers = (const char *)message->headers.data;
    size_t at = after ? (size_t)(after - headers) + strlen(after) + 1 : 0;
    while (at < message->headers.len) {
        size_t value = at + strlen(headers + at) + 1;
        if (c_strcasecmp(headers + at, name) == 0)
            return headers + value;
        at = value + strlen(headers + value) + 1;
    }
    return NULL;
}
