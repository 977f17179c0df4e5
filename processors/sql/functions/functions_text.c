/* functions_text.c - functions of texts. They count characters, not bytes. See functions.h. */
#include <locale.h>
#include <wctype.h>

#include "processors/sql/functions/functions.h"
#include "protocol/formats/json/json.h"

/* Variants of the functions. */
enum { TO_LOWER, TO_UPPER };
enum { AT_START = 1, AT_END = 2 };
enum { IGNORES_CASE = 1 };

/* ---- UTF-8 ----------------------------------------------------------------------------------- */

static bool starts_character(char c)
{
    return ((uint8_t)c & 0xc0) != 0x80;
}

static int64_t count_characters(struct sql_value text)
{
    int64_t count = 0;
    for (size_t i = 0; i < text.n; i++)
        count += starts_character(text.p[i]);
    return count;
}

/* Return the position of the character with this index, or the length of the text. */
static size_t character_at(struct sql_value text, int64_t index)
{
    size_t at = 0;
    while (at < text.n) {
        if (starts_character(text.p[at]) && index-- == 0)
            return at;
        at++;
    }
    return at;
}

/* Return the characters from index `from` on, at most `count`. Both can be outside of the text. */
static struct sql_value slice(struct sql_value text, int64_t from, int64_t count)
{
    count = count < 0 ? 0 : count;
    if (from < 0) {
        count = count > INT64_MAX / 2 ? count : count + from;
        from = 0;
    }
    size_t start = character_at(text, from);
    struct sql_value rest = value_text(text.p + start, text.n - start);
    rest.flags = text.flags;
    rest.n = count <= 0 ? 0 : (uint32_t)character_at(rest, count);
    return rest;
}

/* ---- upper and lower case -------------------------------------------------------------------- */

static unsigned decode(const uint8_t *at, size_t *ret_len)
{
    unsigned code = at[0];
    *ret_len = code < 0x80 ? 1 : code < 0xe0 ? 2 : code < 0xf0 ? 3 : 4;
    if (*ret_len > 1)
        code &= 0x7fu >> *ret_len;
    for (size_t i = 1; i < *ret_len; i++)
        code = code << 6 | (at[i] & 0x3f);
    return code;
}

static void encode(struct out *out, unsigned code)
{
    static const uint8_t first[] = { 0, 0, 0xc0, 0xe0, 0xf0 };
    size_t len = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    uint8_t *to = out_add(out, len);
    for (size_t i = len - 1; i > 0; i--, code >>= 6)
        to[i] = (uint8_t)(0x80 | (code & 0x3f));
    to[0] = (uint8_t)(first[len] | code);
}

/* Change the case of all letters. The locale of the process does not matter. */
static struct sql_value change_case(struct sql_frame *frame, struct sql_value text, bool upper)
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
    if (!frame->locale)
        frame->locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    if (!frame->locale)
        return sql_row_fails(frame, "the case of letters beyond ASCII needs the locale C.UTF-8");
    struct out changed = { 0 };
    for (size_t at = 0, len; at < text.n; at += len) {
        wint_t letter = decode((const uint8_t *)text.p + at, &len);
        letter = upper ? towupper_l(letter, frame->locale) : towlower_l(letter, frame->locale);
        encode(&changed, letter);
    }
    struct sql_value result = sql_text_result(frame, bytes_of(changed.data, changed.len));
    out_done(&changed);
    return result;
}

static struct sql_value upper_lower(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    return change_case(frame, text, expr->function->variant == TO_UPPER);
}

/* ---- parts ----------------------------------------------------------------------------------- */

static struct sql_value length(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    return value_int(
        expr->args[0]->type.kind == SQL_BYTES ? (int64_t)text.n : count_characters(text));
}

/* SUBSTR(text, from [, count]); `from` is 1 for the first character, and -1 for the last one. */
static struct sql_value substring(const struct sql_expr *expr, struct sql_frame *frame)
{
    int64_t count = INT64_MAX;
    SQL_ARG(text, 0);
    SQL_ARG(from, 1);
    if (expr->arg_count > 2) {
        SQL_ARG(given, 2);
        count = given.i;
    }
    int64_t start = from.i < 0 ? from.i + count_characters(text) : from.i - 1;
    return slice(text, start, count);
}

static struct sql_value left_right(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    SQL_ARG(count, 1);
    if (expr->function->variant == AT_START)
        return slice(text, 0, count.i);
    int64_t from = count_characters(text) - (count.i < 0 ? 0 : count.i);
    return slice(text, from < 0 ? 0 : from, INT64_MAX);
}

/* Find `part` from a position on. Returns its position, or the length of the text. */
static size_t find(struct sql_value text, struct sql_value part, size_t from)
{
    const char *found =
        part.n && from < text.n ? memmem(text.p + from, text.n - from, part.p, part.n) : NULL;
    return found ? (size_t)(found - text.p) : text.n;
}

static struct sql_value position(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    SQL_ARG(part, 1);
    size_t at = find(text, part, 0);
    return value_int(at == text.n ? 0 : count_characters(value_text(text.p, at)) + 1);
}

static struct sql_value starts_with(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    SQL_ARG(start, 1);
    return value_int(bytes_begin_with(value_bytes(text), value_bytes(start)));
}

static struct sql_value replace(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out changed = { 0 };
    SQL_ARG(text, 0);
    SQL_ARG(part, 1);
    SQL_ARG(by, 2);
    for (size_t at = 0; at < text.n;) {
        size_t next = find(text, part, at);
        out_bytes(&changed, text.p + at, next - at);
        if (next < text.n)
            out_bytes(&changed, by.p, by.n);
        at = next + part.n * (next < text.n);
        if (changed.len > SQL_TEXT_VALUE_MAX)
            break;
    }
    struct sql_value result = sql_text_result(frame, bytes_of(changed.data, changed.len));
    out_done(&changed);
    return result;
}

/* TRIM, LTRIM and RTRIM: remove blanks, or the given characters (of ASCII). */
static struct sql_value trim(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value characters = value_text(" \t\r\n", 4);
    int sides = expr->function->variant;
    SQL_ARG(text, 0);
    if (expr->arg_count > 1) {
        SQL_ARG(given, 1);
        characters = given;
    }
    while ((sides & AT_START) && text.n && memchr(characters.p, *text.p, characters.n)) {
        text.p++;
        text.n--;
    }
    while ((sides & AT_END) && text.n && memchr(characters.p, text.p[text.n - 1], characters.n))
        text.n--;
    return text;
}

static struct sql_value pad(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out padded = { 0 };
    SQL_ARG(text, 0);
    SQL_ARG(length, 1);
    SQL_ARG(with, 2);
    int64_t have = count_characters(text);
    if (length.i <= have || !with.n)
        return slice(text, 0, length.i);
    int64_t missing = length.i - have;
    if (missing > SQL_TEXT_VALUE_MAX / 4)
        return sql_row_fails(frame, "a text is longer than %d MiB", SQL_TEXT_VALUE_MAX >> 20);
    if (expr->function->variant == AT_END)
        out_bytes(&padded, text.p, text.n);
    for (int64_t step = count_characters(with); missing > 0; missing -= step) {
        struct sql_value part = slice(with, 0, missing);
        out_bytes(&padded, part.p, part.n);
    }
    if (expr->function->variant == AT_START)
        out_bytes(&padded, text.p, text.n);
    struct sql_value result = sql_text_result(frame, bytes_of(padded.data, padded.len));
    out_done(&padded);
    return result;
}

static struct sql_value reverse(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    char *copy = sql_scratch_alloc(&frame->scratch, text.n + 1);
    for (size_t from = 0, to = text.n, len; from < text.n; from += len) {
        (void)decode((const uint8_t *)text.p + from, &len);
        memcpy(copy + (to -= len), text.p + from, len);
    }
    return value_text(copy, text.n);
}

/* ---- lists ----------------------------------------------------------------------------------- */

static struct sql_value split(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out list = { 0 };
    SQL_ARG(text, 0);
    SQL_ARG(separator, 1);
    out_text(&list, "[");
    for (size_t at = 0;; at += separator.n) {
        size_t next = find(text, separator, at);
        json_write_string(&list, bytes_of(text.p + at, next - at));
        if (next == text.n)
            break;
        at = next;
        out_text(&list, ",");
    }
    out_text(&list, "]");
    struct sql_value result = sql_text_result(frame, bytes_of(list.data, list.len));
    out_done(&list);
    return result;
}

/* SPLIT_PART(text, separator, n); the first part is 1, and the last one -1. */
static struct sql_value split_part(const struct sql_expr *expr, struct sql_frame *frame)
{
    int64_t parts = 1;
    SQL_ARG(text, 0);
    SQL_ARG(separator, 1);
    SQL_ARG(number, 2);
    for (size_t at = find(text, separator, 0); number.i < 0 && at < text.n; parts++)
        at = find(text, separator, at + separator.n);
    int64_t wanted = number.i < 0 ? parts + number.i + 1 : number.i;
    size_t from = 0;
    for (int64_t i = 1; wanted >= 1; i++) {
        size_t next = find(text, separator, from);
        if (i == wanted)
            return value_text(text.p + from, next - from);
        if (next == text.n)
            break;
        from = next + separator.n;
    }
    return value_text("", 0);
}

enum { TAG_MAX = 100 };

typedef uint8_t tag_block __attribute__((vector_size(16)));

/* Copy a block of text in lower case. Returns the number of leading bytes that can be part of a
 * tag: letters, digits, _ and all non-ASCII bytes. */
static size_t copy_tag_block(const char *from, char *to)
{
    tag_block text;
    memcpy(&text, from, sizeof(text));
    tag_block letter = (tag_block)((tag_block)((text | 0x20) - 'a') < 26);
    tag_block others = ~(letter | (tag_block)((tag_block)(text - '0') < 10) |
                         (tag_block)(text == '_') | (tag_block)(text >= 0x80));
    text |= letter & 0x20;
    memcpy(to, &text, sizeof(text));
    uint64_t low = le_get64(&others), high = le_get64((const char *)&others + 8);
    size_t in_high = high ? (size_t)__builtin_ctzll(high) / 8 : 8;
    size_t in_low = (size_t)__builtin_ctzll(low | UINT64_C(1) << 63) / 8;
    return in_low + (!low) * (1 + in_high);
}

/* HASHTAGS(text): its tags, as the example processor `hashtags` finds them. */
static struct sql_value hashtags(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    const char *at = memchr(text.p, '#', text.n);
    if (!at)
        return value_text("[]", 2);
    /* A tag has at least two characters, and gains two quotes and a comma in the list. After the
     * list comes a zero-padded copy of the text, so that whole blocks can be read. */
    size_t left = (size_t)(text.p + text.n - at),
           size = left + left / 2 * 3 + 2 * sizeof(tag_block);
    char *list = sql_scratch_alloc(&frame->scratch, size + left + sizeof(tag_block)), *to = list;
    const char *copy = memcpy(list + size, at, left), *first = at;
    memset(list + size + left, 0, sizeof(tag_block));
    for (; at; at = memchr(at, '#', left - (size_t)(at - first))) {
        const char *from = copy + (++at - first);
        size_t len = 0, block;
        do
            len += block = copy_tag_block(from + len, to + 3 + len);
        while (block == sizeof(tag_block));
        at += len;
        if (!len || len > TAG_MAX)
            continue;
        memcpy(to, ",\"#", 3);
        to[3 + len] = '"';
        to += len + 4;
    }
    to += to == list;
    list[0] = '[';
    *to++ = ']';
    return (
        struct sql_value){ { .p = list }, (uint32_t)(to - list), VALUE_TEXT, VALUE_PLAIN_ELEMENTS };
}

/* ---- LIKE ------------------------------------------------------------------------------------ */

/* Match a LIKE pattern: % is any text, _ is one character. Only the last % backtracks. */
static bool like(struct sql_value text, struct sql_value pattern, int escape)
{
    size_t t = 0, p = 0, retry_text = 0, retry_pattern = SIZE_MAX;
    while (t < text.n || p < pattern.n) {
        bool escaped = p + 1 < pattern.n && pattern.p[p] == escape;
        if (p < pattern.n && !escaped && pattern.p[p] == '%') {
            retry_pattern = ++p;
            retry_text = t;
            continue;
        }
        if (t < text.n && p < pattern.n) {
            if (!escaped && pattern.p[p] == '_') {
                for (t++, p++; t < text.n && !starts_character(text.p[t]);)
                    t++;
                continue;
            }
            if (text.p[t] == pattern.p[p + escaped]) {
                t++;
                p += 1 + (size_t)escaped;
                continue;
            }
        }
        if (retry_pattern == SIZE_MAX || retry_text >= text.n)
            return false;
        t = ++retry_text;
        p = retry_pattern;
    }
    return true;
}

static struct sql_value is_like(const struct sql_expr *expr, struct sql_frame *frame)
{
    int escape = '\\';
    SQL_ARG(text, 0);
    SQL_ARG(pattern, 1);
    if (expr->arg_count > 2) {
        SQL_ARG(given, 2);
        escape = given.n == 1 ? *given.p : -1;
    }
    if (expr->function->variant == IGNORES_CASE) {
        text = change_case(frame, text, false);
        pattern = change_case(frame, pattern, false);
    }
    return value_int(like(text, pattern, escape));
}

const struct sql_function sql_text_functions[] = {
    { "upper", "v>v", upper_lower, "UPPER(text): in upper case", .variant = TO_UPPER },
    { "ucase", "v>v", upper_lower, .variant = TO_UPPER },
    { "lower", "v>v", upper_lower, "LOWER(text): in lower case", .variant = TO_LOWER },
    { "lcase", "v>v", upper_lower, .variant = TO_LOWER },
    { "length", "v>i", length, "LENGTH(text): the number of its characters" },
    { "length", "y>i", length },
    { "len", "v>i", length },
    { "char_length", "v>i", length },
    { "substr", "vi>v", substring,
        "SUBSTR(text, from [, count]): a part; the first character is 1" },
    { "substr", "vii>v", substring },
    { "substring", "vi>v", substring },
    { "substring", "vii>v", substring },
    { "left", "vi>v", left_right, "LEFT(text, count): the first characters", .variant = AT_START },
    { "right", "vi>v", left_right, "RIGHT(text, count): the last characters", .variant = AT_END },
    { "instr", "vv>i", position, "INSTR(text, part): where the part begins; 0: it is not there" },
    { "starts_with", "vv>b", starts_with, "STARTS_WITH(text, start): whether it begins like this" },
    { "replace", "vvv>v", replace, "REPLACE(text, part, by): with another text for each part" },
    { "trim", "v>v", trim, "TRIM(text [, characters]): without blanks at both ends",
        .variant = AT_START | AT_END },
    { "trim", "vv>v", trim, .variant = AT_START | AT_END },
    { "ltrim", "v>v", trim, "LTRIM(text [, characters]): without blanks at the start",
        .variant = AT_START },
    { "ltrim", "vv>v", trim, .variant = AT_START },
    { "rtrim", "v>v", trim, "RTRIM(text [, characters]): without blanks at the end",
        .variant = AT_END },
    { "rtrim", "vv>v", trim, .variant = AT_END },
    { "lpad", "viv>v", pad, "LPAD(text, length, with): filled up at the start",
        .variant = AT_START },
    { "rpad", "viv>v", pad, "RPAD(text, length, with): filled up at the end", .variant = AT_END },
    { "reverse", "v>v", reverse, "REVERSE(text): from the end to the start" },
    { "split", "vv>V", split, "SPLIT(text, separator): an array of its parts" },
    { "split_part", "vvi>v", split_part,
        "SPLIT_PART(text, separator, n): one part; the first is 1" },
    { "hashtags", "v>V", hashtags, "HASHTAGS(text): an array of its #tags, in lower case" },
    { "like", "vv>b", is_like },
    { "like", "vvv>b", is_like },
    { "ilike", "vv>b", is_like, .variant = IGNORES_CASE },
    { "ilike", "vvv>b", is_like, .variant = IGNORES_CASE },
    { 0 },
};
