/* record_format.c - prints records by a format. record_format_create splits the format into literal
 * texts and tokens. */
#include <errno.h>
#include <inttypes.h>

#include "protocol/base/mem.h"
#include "tools/cli/record.h"
#include "tools/cli/text.h"
#include "tools/cli/when.h"

enum { PIECES_MAX = 256 };

enum form { PLAIN, HEX, UTC, LOCAL };

struct piece {
    char token; /* 0: print `literal` */
    enum form form;
    struct out literal;
};

struct record_format {
    struct piece pieces[PIECES_MAX];
    size_t count;
};

static const char tokens[] = "tpokKvsVSTh";

/* The forms that can follow a token in braces. */
static const struct {
    const char *text, *tokens;
    enum form form;
} forms[] = { { "{hex}", "kvs", HEX }, { "{utc}", "T", UTC }, { "{local}", "T", LOCAL } };

/* Return the length of the form at `text`, or 0 if there is none: then braces are literal text. */
static size_t parse_form(const char *text, char token, enum form *ret)
{
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++) {
        size_t len = strlen(forms[i].text);
        if (!strchr(forms[i].tokens, token) || strncmp(text, forms[i].text, len) != 0)
            continue;
        *ret = forms[i].form;
        return len;
    }
    return 0;
}

static struct piece *add_piece(struct record_format *format, char token)
{
    if (format->count == PIECES_MAX)
        return NULL;
    struct piece *piece = &format->pieces[format->count++];
    piece->token = token;
    return piece;
}

/* Add literal text, with its escapes replaced. */
static int add_literal(struct record_format *format, const char *text, size_t len)
{
    struct piece *piece = add_piece(format, 0);

    if (!piece)
        return -E2BIG;
    char *copy = mem_strndup(text, len);
    int error = text_unescape(copy, &piece->literal);
    mem_free(copy);
    return error;
}

static int record_format_parse(
    struct record_format *format, const char *text, char *error, size_t error_size)
{
    while (*text) {
        size_t len = strcspn(text, "%");
        int failed = len ? add_literal(format, text, len) : 0;
        if (failed) {
            (void)snprintf(error, error_size,
                failed == -E2BIG
                    ? "the format has too many tokens"
                    : "a backslash in the format must be followed by n, r, t, 0, \\ or xHH");
            return failed;
        }
        text += len;
        if (!*text)
            break;
        char token = text[1];
        struct piece *piece = add_piece(format, token == '%' ? 0 : token);
        if (!piece || !token || (token != '%' && !strchr(tokens, token))) {
            (void)snprintf(error, error_size,
                piece ? "unknown token %%%c in the format; known are %s and %%%%"
                      : "the format has too many tokens",
                token ? token : ' ', "%t %p %o %k %K %v %V %s %S %T %h");
            return -EINVAL;
        }
        if (token == '%')
            out_text(&piece->literal, "%");
        text += 2;
        if (token != '%')
            text += parse_form(text, token, &piece->form);
    }
    return 0;
}

struct record_format *record_format_create(const char *text, char *error, size_t error_size)
{
    struct record_format *format = mem_zalloc(1, sizeof(*format));

    if (record_format_parse(format, text, error, error_size) < 0) {
        record_format_destroy(format);
        return NULL;
    }
    return format;
}

void record_format_destroy(struct record_format *format)
{
    if (!format)
        return;
    for (size_t i = 0; i < format->count; i++)
        out_done(&format->pieces[i].literal);
    mem_free(format);
}

static void write_size(struct out *out, struct bytes bytes)
{
    out_printf(out, "%" PRId64, bytes.data ? (int64_t)bytes.len : -1);
}

static void write_headers(struct out *out, const struct record *record)
{
    for (size_t i = 0; i < record->header_count; i++) {
        const struct client_header *header = &record->headers[i];
        out_printf(out, "%s%s=", i ? "," : "", header->name);
        if (header->value.data)
            out_bytes(out, header->value.data, header->value.len);
        else
            out_text(out, "NULL");
    }
}

static void write_bytes(struct out *out, struct bytes bytes, enum form form)
{
    static const char digits[] = "0123456789abcdef";

    if (form != HEX) {
        out_bytes(out, bytes.data, bytes.len);
        return;
    }
    for (size_t i = 0; i < bytes.len; i++) {
        const char pair[] = { digits[bytes.data[i] >> 4], digits[bytes.data[i] & 15] };
        out_bytes(out, pair, sizeof(pair));
    }
}

static void write_time(struct out *out, int64_t time_ms, enum form form)
{
    if (form == PLAIN)
        out_printf(out, "%" PRId64, time_ms);
    else
        when_write(out, time_ms, form == UTC ? WHEN_UTC : WHEN_LOCAL);
}

static void write_token(const struct piece *piece, const struct record *record, struct out *out)
{
    switch (piece->token) {
    case 't': out_text(out, record->topic); break;
    case 'p': out_printf(out, "%" PRId32, record->partition); break;
    case 'o': out_printf(out, "%" PRId64, record->offset); break;
    case 'k': write_bytes(out, record->key, piece->form); break;
    case 'K': write_size(out, record->key); break;
    case 'v':
    case 's': write_bytes(out, record->value, piece->form); break;
    case 'V':
    case 'S': write_size(out, record->value); break;
    case 'T': write_time(out, record->timestamp_ms, piece->form); break;
    case 'h': write_headers(out, record); break;
    default: CHECK(piece->token == 0); break; /* record_format_parse accepts no other token */
    }
}

void record_format_write(
    const struct record_format *format, const struct record *record, struct out *out)
{
    for (size_t i = 0; i < format->count; i++) {
        const struct piece *piece = &format->pieces[i];
        if (piece->token)
            write_token(piece, record, out);
        else
            out_bytes(out, piece->literal.data, piece->literal.len);
    }
}
