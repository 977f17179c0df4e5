/* characters.c - see characters.h. */
#include "processors/sql/functions/characters.h"

#include <locale.h>
#include <wctype.h>

int64_t characters_count(struct sql_value text)
{
    int64_t count = 0;
    for (size_t i = 0; i < text.n; i++)
        count += starts_character(text.p[i]);
    return count;
}

size_t character_position(struct sql_value text, int64_t index)
{
    size_t at = 0;
    while (at < text.n) {
        if (starts_character(text.p[at]) && index-- == 0)
            return at;
        at++;
    }
    return at;
}

struct sql_value characters_slice(struct sql_value text, int64_t from, int64_t count)
{
    count = count < 0 ? 0 : count;
    if (from < 0) {
        count += from;
        from = 0;
    }
    size_t start = character_position(text, from);
    struct sql_value rest = value_text(text.p + start, text.n - start);
    rest.flags = text.flags;
    if (count < rest.n)
        rest.n = count <= 0 ? 0 : (uint32_t)character_position(rest, count);
    return rest;
}

unsigned character_take(struct sql_value text, size_t *at)
{
    size_t from = *at;
    unsigned code = (uint8_t)text.p[from];
    *at = character_end(text, from);
    if (code >= 0x80)
        code &= code < 0xe0 ? 0x1f : code < 0xf0 ? 0x0f : 0x07;
    while (++from < *at)
        code = code << 6 | ((uint8_t)text.p[from] & 0x3f);
    return code;
}

void character_write(struct out *out, unsigned code)
{
    static const uint8_t first[] = { 0, 0, 0xc0, 0xe0, 0xf0 };
    size_t len = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    uint8_t *to = out_add(out, len);
    for (size_t i = len - 1; i > 0; i--, code >>= 6)
        to[i] = (uint8_t)(0x80 | (code & 0x3f));
    to[0] = (uint8_t)(first[len] | code);
}

uint32_t *characters_decode(struct sql_frame *frame, struct sql_value text, size_t *ret_count)
{
    uint32_t *codes = sql_scratch_alloc(&frame->scratch, text.n * sizeof(*codes));
    *ret_count = 0;
    for (size_t at = 0; at < text.n;)
        codes[(*ret_count)++] = character_take(text, &at);
    return codes;
}

bool characters_need_locale(struct sql_frame *frame)
{
    if (!frame->locale)
        frame->locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    if (!frame->locale)
        (void)sql_row_fails(frame, "the case of letters beyond ASCII needs the locale C.UTF-8");
    return frame->locale != NULL;
}

struct sql_value characters_in_case(struct sql_frame *frame, struct sql_value text, bool upper)
{
    bool ascii = true;
    for (size_t i = 0; i < text.n; i++)
        ascii &= (uint8_t)text.p[i] < 0x80;
    if (ascii) {
        char *copy = sql_scratch_alloc(&frame->scratch, text.n + 1);
        for (size_t i = 0; i < text.n; i++) {
            char c = text.p[i], low = upper ? 'a' : 'A';
            copy[i] = (char)(c >= low && c <= low + 25 ? c ^ 0x20 : c);
        }
        struct sql_value result = value_text(copy, text.n);
        result.flags = text.flags;
        return result;
    }
    if (!characters_need_locale(frame))
        return value_null();
    struct out changed = { 0 };
    for (size_t at = 0; at < text.n;) {
        wint_t letter = character_take(text, &at);
        letter = upper ? towupper_l(letter, frame->locale) : towlower_l(letter, frame->locale);
        character_write(&changed, letter);
    }
    return sql_out_result(frame, &changed);
}

size_t sql_text_find(struct sql_value text, struct sql_value part, size_t from)
{
    const char *found =
        part.n && from < text.n ? memmem(text.p + from, text.n - from, part.p, part.n) : NULL;
    return found ? (size_t)(found - text.p) : text.n;
}

struct sql_value sql_out_result(struct sql_frame *frame, struct out *text)
{
    struct sql_value result = sql_text_result(frame, bytes_of(text->data, text->len));
    out_done(text);
    return result;
}

struct sql_value sql_too_many_steps(const struct sql_expr *expr, struct sql_frame *frame)
{
    return sql_row_fails(
        frame, "%s takes too long for texts of these lengths", expr->function->name);
}
