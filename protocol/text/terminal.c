/* terminal.c - see terminal.h. */
#include "protocol/text/terminal.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/text/url_passwords.h"

/* Return whether `code` is a control character. That includes Unicode's Bidi_Control characters and
 * the separators U+2028 and U+2029. */
static bool is_control(uint32_t code)
{
    return code < 0x20 || (code >= 0x7f && code <= 0x9f) || code == 0x061c || code == 0x200e ||
           code == 0x200f || (code >= 0x2028 && code <= 0x202e) ||
           (code >= 0x2066 && code <= 0x2069);
}

struct terminal_character terminal_character(struct bytes text)
{
    uint8_t first = text.data[0];
    size_t len = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    uint32_t code = len == 1 ? first : first & (0x7fu >> len);

    if (len > 1 && (text.len < len || !bytes_utf8(bytes_of(text.data, len))))
        return (struct terminal_character){ 1, 0xfffd, false };
    for (size_t i = 1; i < len; i++)
        code = code << 6 | (text.data[i] & 0x3f);
    return (struct terminal_character){ len, code, !is_control(code) };
}

size_t terminal_filter(char *text, size_t len, bool lines)
{
    size_t kept = 0;

    for (size_t at = 0; at < len;) {
        struct terminal_character one = terminal_character(bytes_of(text + at, len - at));
        if (one.printable || (lines && (one.code == '\n' || one.code == '\t'))) {
            memmove(text + kept, text + at, one.len);
            kept += one.len;
        } else if (!lines || one.code != '\r' || at + 1 == len || text[at + 1] != '\n') {
            text[kept++] = '?';
        }
        at += one.len;
    }
    return kept;
}

/* ---- text for people ------------------------------------------------------------------------- */

PRINTF_LIKE(2, 0)
static void print_filtered(FILE *to, const char *format, va_list arguments)
{
    va_list again;

    va_copy(again, arguments);
    int len = vsnprintf(NULL, 0, format, arguments);
    CHECK(len >= 0);
    char *text = mem_alloc((size_t)len + 1);
    (void)vsnprintf(text, (size_t)len + 1, format, again);
    va_end(again);
    text[terminal_filter(text, (size_t)len, true)] = '\0';
    (void)fputs(to == stderr ? url_passwords_hide(text) : text, to);
    if (to == stdout)
        (void)terminal_status();
    mem_free(text);
}

void terminal_vprint(const char *format, va_list arguments)
{
    print_filtered(stdout, format, arguments);
}

void terminal_print(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    print_filtered(stdout, format, arguments);
    va_end(arguments);
}

void terminal_vmessage(const char *format, va_list arguments)
{
    print_filtered(stderr, format, arguments);
}

void terminal_message(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    print_filtered(stderr, format, arguments);
    va_end(arguments);
}

void terminal_erase_line(void)
{
    (void)fputs("\r\033[K", stderr);
}

/* ---- data for programs ----------------------------------------------------------------------- */

void terminal_json(struct bytes json)
{
    size_t from = 0;

    for (size_t at = 0; at < json.len; at++) {
        if (json.data[at] >= ' ' && json.data[at] <= '~')
            continue;
        struct terminal_character one = terminal_character(bytes_of(json.data + at, json.len - at));
        if (!one.printable && one.code >= ' ') { /* valid JSON has these only in strings */
            (void)terminal_data(bytes_of(json.data + from, at - from));
            terminal_print("\\u%04x", one.code);
            from = at + one.len;
        }
        at += one.len - 1;
    }
    (void)terminal_data(bytes_of(json.data + from, json.len - from));
    (void)terminal_data(bytes_text("\n"));
}

bool terminal_data(struct bytes data)
{
    if (data.len)
        (void)fwrite(data.data, 1, data.len, stdout);
    return terminal_status() == 0;
}

/* ---- errors ---------------------------------------------------------------------------------- */

int terminal_status(void)
{
    static atomic_int first;

    if (!first && ferror(stdout))
        first = errno ? -errno : -EIO;
    return first;
}

int terminal_flush(void)
{
    (void)fflush(stdout);
    return terminal_status();
}
