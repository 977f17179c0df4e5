/* Splits a .proto file into tokens. See protobuf_schema.h. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/formats/protobuf/protobuf_schema.h"

int protobuf_failed(struct protobuf_parser *parser, const char *format, ...)
{
    char text[200];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)snprintf(parser->error, parser->error_size, "%.*s, line %d: %s", (int)parser->file.len,
        (const char *)parser->file.data, parser->line, text);
    return -EINVAL;
}

static bool is_letter(uint8_t c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

/* Return the character at offset `i` from the current one, or 0 after the end. */
static uint8_t ahead(const struct protobuf_parser *parser, int i)
{
    return parser->end - parser->at > i ? parser->at[i] : 0;
}

/* Skip white space and comments. Returns false if a comment has no end. */
static bool skip_space(struct protobuf_parser *parser)
{
    for (;;) {
        bool line = ahead(parser, 0) == '/' && ahead(parser, 1) == '/';
        bool block = ahead(parser, 0) == '/' && ahead(parser, 1) == '*';
        if (line) {
            while (parser->at < parser->end && *parser->at != '\n')
                parser->at++;
        } else if (block) {
            for (parser->at += 2; ahead(parser, 0) != '*' || ahead(parser, 1) != '/';
                 parser->at++) {
                if (parser->at >= parser->end)
                    return false;
                parser->line += *parser->at == '\n';
            }
            parser->at += 2;
        } else if (parser->at < parser->end && memchr(" \t\r\n\f\v", *parser->at, 6)) {
            parser->line += *parser->at++ == '\n';
        } else {
            return true;
        }
    }
}

static int next_string(struct protobuf_parser *parser)
{
    uint8_t quote = *parser->at++;
    const uint8_t *from = parser->at;
    while (ahead(parser, 0) != quote) {
        parser->at += ahead(parser, 0) == '\\';
        if (parser->at >= parser->end || *parser->at == '\n')
            return protobuf_failed(parser, "a string has no end");
        parser->at++;
    }
    parser->token =
        (struct protobuf_token){ TOKEN_STRING, bytes_of(from, (size_t)(parser->at++ - from)) };
    return 0;
}

int protobuf_next(struct protobuf_parser *parser)
{
    if (!skip_space(parser))
        return protobuf_failed(parser, "a comment has no end");
    const uint8_t *from = parser->at;
    enum protobuf_token_kind kind = TOKEN_CHAR;
    uint8_t c = ahead(parser, 0), second = ahead(parser, 1);
    if (parser->at == parser->end) {
        kind = TOKEN_END;
    } else if (c == '"' || c == '\'') {
        return next_string(parser);
    } else if (is_digit(c) || (c == '.' && is_digit(second))) {
        kind = TOKEN_NUMBER;
        while (is_digit(ahead(parser, 0)) || is_letter(ahead(parser, 0)) ||
               ahead(parser, 0) == '.' ||
               ((ahead(parser, 0) == '-' || ahead(parser, 0) == '+') &&
                   (parser->at[-1] | 0x20) == 'e' && second != 'x' && second != 'X'))
            parser->at++;
    } else if (is_letter(c) || c == '_' || (c == '.' && (is_letter(second) || second == '_'))) {
        kind = TOKEN_NAME;
        while (is_letter(ahead(parser, 0)) || is_digit(ahead(parser, 0)) ||
               ahead(parser, 0) == '_' || ahead(parser, 0) == '.')
            parser->at++;
    } else {
        parser->at++;
    }
    parser->token = (struct protobuf_token){ kind, bytes_of(from, (size_t)(parser->at - from)) };
    return 0;
}

bool protobuf_is(const struct protobuf_parser *parser, const char *text)
{
    return (parser->token.kind == TOKEN_NAME || parser->token.kind == TOKEN_CHAR) &&
           bytes_equal_text(parser->token.text, text);
}

/* Report an unexpected token. */
static int unexpected(struct protobuf_parser *parser, const char *expected)
{
    if (parser->token.kind == TOKEN_END)
        return protobuf_failed(parser, "%s expected, but the file ends", expected);
    return protobuf_failed(parser, "%s expected, not '%.*s'", expected,
        (int)(parser->token.text.len < 50 ? parser->token.text.len : 50),
        (const char *)parser->token.text.data);
}

int protobuf_expect(struct protobuf_parser *parser, const char *text)
{
    if (!protobuf_is(parser, text)) {
        char expected[20];
        (void)snprintf(expected, sizeof(expected), "'%s'", text);
        return unexpected(parser, expected);
    }
    return protobuf_next(parser);
}

int protobuf_take(struct protobuf_parser *parser, enum protobuf_token_kind kind, const char *what,
    struct bytes *ret)
{
    if (parser->token.kind != kind)
        return unexpected(parser, what);
    *ret = parser->token.text;
    return protobuf_next(parser);
}

int protobuf_take_number(struct protobuf_parser *parser, int64_t *ret)
{
    char copy[32];
    struct bytes text = bytes_of("", 0);
    bool negative = protobuf_is(parser, "-");
    int status = negative ? protobuf_next(parser) : 0;
    if (!status)
        status = protobuf_take(parser, TOKEN_NUMBER, "a number", &text);
    if (status)
        return status;
    size_t len = text.len < sizeof(copy) ? text.len : sizeof(copy) - 1;
    memcpy(copy, text.data, len);
    copy[len] = 0;
    char *end;
    errno = 0;
    long long number = strtoll(copy, &end, 0); /* also octal and hexadecimal */
    if (*end || errno)
        return protobuf_failed(parser, "'%s' is no integer", copy);
    *ret = negative ? -number : number;
    return 0;
}

int protobuf_skip_statement(struct protobuf_parser *parser)
{
    int depth = 0;
    for (;;) {
        bool open = protobuf_is(parser, "{"), close = protobuf_is(parser, "}");
        bool end = protobuf_is(parser, ";") && !depth;
        if (parser->token.kind == TOKEN_END || (close && !depth))
            return unexpected(parser, "';'");
        depth += open - close;
        int status = protobuf_next(parser);
        /* If a semicolon follows an option's block, it is later skipped as an empty statement. */
        if (status || end || (close && !depth))
            return status;
    }
}

/* Read the digits of an octal or hexadecimal escape. */
static uint8_t read_code(struct bytes text, size_t *at, int base)
{
    int value = 0;
    for (int digits = base == 8 ? 3 : 2; digits > 0 && *at < text.len; digits--, ++*at) {
        int digit = hex_value(text.data[*at]);
        if (digit < 0 || digit >= base)
            break;
        value = value * base + digit;
    }
    return (uint8_t)value;
}

size_t protobuf_unescape(struct bytes text, uint8_t *to)
{
    static const char letters[] = "abfnrtv", characters[] = "\a\b\f\n\r\t\v";
    uint8_t *start = to;
    for (size_t i = 0; i < text.len;) {
        uint8_t c = text.data[i++];
        if (c == '\\' && i < text.len) {
            c = text.data[i++];
            const char *letter = strchr(letters, c);
            if (c >= '0' && c <= '7') {
                i--;
                c = read_code(text, &i, 8);
            } else if (c == 'x' || c == 'X') {
                c = read_code(text, &i, 16);
            } else if (letter) {
                c = (uint8_t)characters[letter - letters];
            }
        }
        *to++ = c;
    }
    return (size_t)(to - start);
}
