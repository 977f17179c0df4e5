/* functions_text.c - functions that measure, cut and change texts. They count characters, not
 * bytes. See functions.h. */
#include <locale.h>
#include <wctype.h>

#include "processors/sql/functions/characters.h"

/* Variants of the functions. */
enum { TO_LOWER, TO_UPPER };
enum { AT_START = 1, AT_END = 2, KEEPS = 4 };
enum { IN_BYTES = 1, IN_BITS = 8 };

/* ---- characters ------------------------------------------------------------------------------ */

static struct sql_value length(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    int per_byte = expr->function->variant;
    return value_int(per_byte ? (int64_t)text.n * per_byte : characters_count(text));
}

static struct sql_value first_code(const struct sql_expr *expr, struct sql_frame *frame)
{
    size_t at = 0;
    SQL_ARG(text, 0);
    return value_int(text.n ? character_take(text, &at) : 0);
}

static struct sql_value character_of(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out text = { 0 };
    SQL_ARG(code, 0);
    if (code.i < 0 || code.i > 0x10ffff || (code.i >= 0xd800 && code.i < 0xe000))
        return sql_row_fails(frame, "%lld is not the code of a character", (long long)code.i);
    character_write(&text, (unsigned)code.i);
    return sql_out_result(frame, &text);
}

static struct sql_value upper_lower(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    return characters_in_case(frame, text, expr->function->variant == TO_UPPER);
}

static struct sql_value capitalize(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out changed = { 0 };
    bool begins_word = true;
    SQL_ARG(text, 0);
    if (!characters_need_locale(frame))
        return value_null();
    for (size_t at = 0; at < text.n;) {
        wint_t code = character_take(text, &at);
        character_write(&changed,
            begins_word ? towupper_l(code, frame->locale) : towlower_l(code, frame->locale));
        begins_word = iswspace_l(code, frame->locale);
    }
    return sql_out_result(frame, &changed);
}

static struct sql_value reverse(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    char *copy = sql_scratch_alloc(&frame->scratch, text.n + 1);
    for (size_t from = 0, end; from < text.n; from = end) {
        end = character_end(text, from);
        memcpy(copy + text.n - end, text.p + from, end - from);
    }
    return value_text(copy, text.n);
}

/* TRANSLATE(text, from, to); a character of `from` without a counterpart is removed. */
static struct sql_value translate(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out changed = { 0 };
    size_t from_count, to_count;
    SQL_ARG(text, 0);
    SQL_ARG(from, 1);
    SQL_ARG(to, 2);
    if ((uint64_t)text.n * from.n > 10 * SQL_TEXT_STEPS_MAX)
        return sql_too_many_steps(expr, frame);
    const uint32_t *from_codes = characters_decode(frame, from, &from_count);
    const uint32_t *to_codes = characters_decode(frame, to, &to_count);
    for (size_t at = 0; at < text.n;) {
        unsigned code = character_take(text, &at);
        size_t i = 0;
        while (i < from_count && from_codes[i] != code)
            i++;
        if (i == from_count || i < to_count)
            character_write(&changed, i == from_count ? code : to_codes[i]);
    }
    return sql_out_result(frame, &changed);
}

/* ---- parts ----------------------------------------------------------------------------------- */

/* SUBSTR(text, from [, count]); `from` is 1 for the first character, and -1 for the last one. */
static struct sql_value substring(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    SQL_ARG(from, 1);
    int64_t start = from.i < 0 ? from.i + characters_count(text) : from.i - 1;
    if (expr->arg_count == 2)
        return characters_slice(text, start < 0 ? 0 : start, INT64_MAX);
    SQL_ARG(count, 2);
    return characters_slice(text, start, count.i);
}

static struct sql_value left_right(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    SQL_ARG(count, 1);
    if (expr->function->variant == AT_START)
        return characters_slice(text, 0, count.i);
    int64_t from = characters_count(text) - (count.i < 0 ? 0 : count.i);
    return characters_slice(text, from < 0 ? 0 : from, INT64_MAX);
}

/* OVERLAY(text, part, from [, count]) */
static struct sql_value overlay(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out changed = { 0 };
    SQL_ARG(text, 0);
    SQL_ARG(part, 1);
    SQL_ARG(from, 2);
    struct sql_value count =
        expr->arg_count > 3 ? sql_run(expr->args[3], frame) : value_int(characters_count(part));
    if (count.tag == VALUE_NULL)
        return count;
    if (from.i < 1 || count.i < 0)
        return sql_row_fails(frame, "OVERLAY needs a position from 1 on and a length from 0 on");
    size_t start = character_position(text, from.i - 1);
    struct sql_value rest =
        characters_slice(value_text(text.p + start, text.n - start), count.i, INT64_MAX);
    out_bytes(&changed, text.p, start);
    out_bytes(&changed, part.p, part.n);
    out_bytes(&changed, rest.p, rest.n);
    return sql_out_result(frame, &changed);
}

/* TRIM, LTRIM and RTRIM: remove blanks, or the given characters. */
static struct sql_value trim(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value set = value_text(" \t\r\n", 4);
    int sides = expr->function->variant;
    SQL_ARG(text, 0);
    if (expr->arg_count > 1) {
        SQL_ARG(given, 1);
        set = given;
    }
    if ((uint64_t)text.n * set.n > 10 * SQL_TEXT_STEPS_MAX)
        return sql_too_many_steps(expr, frame);
    while ((sides & AT_START) && text.n) {
        size_t len = character_end(text, 0);
        if (!memmem(set.p, set.n, text.p, len))
            break;
        text.p += len;
        text.n -= (uint32_t)len;
    }
    while ((sides & AT_END) && text.n) {
        uint32_t last = text.n - 1;
        while (last && !starts_character(text.p[last]))
            last--;
        if (!memmem(set.p, set.n, text.p + last, text.n - last))
            break;
        text.n = last;
    }
    return text;
}

/* ---- longer texts ---------------------------------------------------------------------------- */

static struct sql_value too_long(struct sql_frame *frame)
{
    return sql_row_fails(frame, "a text is longer than %d MiB", SQL_TEXT_VALUE_MAX >> 20);
}

static struct sql_value pad(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out padded = { 0 };
    SQL_ARG(text, 0);
    SQL_ARG(length, 1);
    struct sql_value with =
        expr->arg_count > 2 ? sql_run(expr->args[2], frame) : value_text(" ", 1);
    if (with.tag == VALUE_NULL)
        return with;
    int64_t have = characters_count(text);
    if (length.i <= have || !with.n)
        return characters_slice(text, 0, length.i);
    int64_t missing = length.i - have;
    if (missing > SQL_TEXT_VALUE_MAX / 4)
        return too_long(frame);
    if (expr->function->variant == AT_END)
        out_bytes(&padded, text.p, text.n);
    for (int64_t step = characters_count(with); missing > 0; missing -= step) {
        struct sql_value part = characters_slice(with, 0, missing);
        out_bytes(&padded, part.p, part.n);
    }
    if (expr->function->variant == AT_START)
        out_bytes(&padded, text.p, text.n);
    return sql_out_result(frame, &padded);
}

static struct sql_value repeat(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    SQL_ARG(times, 1);
    if (times.i <= 0 || !text.n)
        return value_text("", 0);
    if (times.i > SQL_TEXT_VALUE_MAX / text.n)
        return too_long(frame);
    size_t len = text.n * (size_t)times.i;
    char *result = sql_scratch_alloc(&frame->scratch, len);
    for (size_t at = 0; at < len; at += text.n)
        memcpy(result + at, text.p, text.n);
    return value_text(result, len);
}

/* ---- masks ----------------------------------------------------------------------------------- */

enum { MASK_UPPER, MASK_LOWER, MASK_DIGIT, MASK_OTHER, MASKS };

/* MASK(text [, upper, lower, digit, other]); the variants have a count after the text. */
static struct sql_value mask(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value masks[MASKS] = { value_text("X", 1), value_text("x", 1), value_text("n", 1),
        value_text("-", 1) };
    struct out masked = { 0 };
    int variant = expr->function->variant;
    size_t first = variant ? 2 : 1;
    SQL_ARG(text, 0);
    struct sql_value part = text; /* the characters that the count selects */
    if (variant) {
        SQL_ARG(count, 1);
        if (count.i < 0)
            return sql_row_fails(frame, "the number of characters to mask or keep is negative");
        int64_t others = characters_count(text) - count.i;
        part = characters_slice(text, variant & AT_END && others > 0 ? others : 0, count.i);
    }
    for (size_t i = first; i < expr->arg_count; i++) {
        struct sql_value given = masks[i - first] = sql_run(expr->args[i], frame);
        if (given.tag != VALUE_NULL && characters_count(given) != 1)
            return sql_row_fails(frame, "a mask must be one character, or NULL");
    }
    if (!characters_need_locale(frame))
        return value_null();
    for (size_t at = 0; at < text.n;) {
        bool selected = text.p + at >= part.p && text.p + at < part.p + part.n;
        wint_t code = character_take(text, &at);
        struct sql_value by = masks[iswupper_l(code, frame->locale)   ? MASK_UPPER
                                    : iswlower_l(code, frame->locale) ? MASK_LOWER
                                    : code >= '0' && code <= '9'      ? MASK_DIGIT
                                                                      : MASK_OTHER];
        if (by.tag == VALUE_NULL || selected == ((variant & KEEPS) != 0))
            character_write(&masked, code);
        else
            out_bytes(&masked, by.p, by.n);
    }
    return sql_out_result(frame, &masked);
}

const struct sql_function sql_text_functions[] = {
    { "upper", "v>v", upper_lower, "UPPER(text): in upper case", .variant = TO_UPPER },
    { "ucase", "v>v", upper_lower, .variant = TO_UPPER },
    { "lower", "v>v", upper_lower, "LOWER(text): in lower case", .variant = TO_LOWER },
    { "lcase", "v>v", upper_lower, .variant = TO_LOWER },
    { "initcap", "v>v", capitalize,
        "INITCAP(text): upper case at the start and after white space, otherwise lower case" },
    { "length", "v>i", length, "LENGTH(text): the number of its characters" },
    { "length", "y>i", length, .variant = IN_BYTES },
    { "len", "v>i", length },
    { "len", "y>i", length, .variant = IN_BYTES },
    { "char_length", "v>i", length },
    { "character_length", "v>i", length },
    { "octet_length", "v>i", length, "OCTET_LENGTH(text): the number of its bytes",
        .variant = IN_BYTES },
    { "octet_length", "y>i", length, .variant = IN_BYTES },
    { "bit_length", "v>i", length, .variant = IN_BITS },
    { "bit_length", "y>i", length, .variant = IN_BITS },
    { "ascii", "v>i", first_code, "ASCII(text): the Unicode number of its first character" },
    { "chr", "i>v", character_of, "CHR(n): the character with this Unicode number" },
    { "substr", "vi>v", substring,
        "SUBSTR(text, from [, count]): a part; the first character is 1" },
    { "substr", "vii>v", substring },
    { "substring", "vi>v", substring },
    { "substring", "vii>v", substring },
    { "left", "vi>v", left_right, "LEFT(text, count): the first characters", .variant = AT_START },
    { "right", "vi>v", left_right, "RIGHT(text, count): the last characters", .variant = AT_END },
    { "overlay", "vvi>v", overlay,
        "OVERLAY(text PLACING part FROM n [FOR count]): with the part for the characters from n" },
    { "overlay", "vvii>v", overlay },
    { "translate", "vvv>v", translate,
        "TRANSLATE(text, from, to): each character of `from` becomes the one of `to`" },
    { "trim", "v>v", trim, "TRIM(text [, characters]): without blanks at both ends",
        .variant = AT_START | AT_END },
    { "trim", "vv>v", trim, .variant = AT_START | AT_END },
    { "btrim", "v>v", trim, .variant = AT_START | AT_END },
    { "btrim", "vv>v", trim, .variant = AT_START | AT_END },
    { "ltrim", "v>v", trim, "LTRIM(text [, characters]): without blanks at the start",
        .variant = AT_START },
    { "ltrim", "vv>v", trim, .variant = AT_START },
    { "rtrim", "v>v", trim, "RTRIM(text [, characters]): without blanks at the end",
        .variant = AT_END },
    { "rtrim", "vv>v", trim, .variant = AT_END },
    { "lpad", "viv>v", pad, "LPAD(text, length [, with]): filled up at the start",
        .variant = AT_START },
    { "lpad", "vi>v", pad, .variant = AT_START },
    { "rpad", "viv>v", pad, "RPAD(text, length [, with]): filled up at the end",
        .variant = AT_END },
    { "rpad", "vi>v", pad, .variant = AT_END },
    { "repeat", "vi>v", repeat, "REPEAT(text, n): the text n times" },
    { "reverse", "v>v", reverse, "REVERSE(text): from the end to the start" },
    { "mask", "v>v", mask,
        "MASK(text [, upper, lower, digit, other]): X, x, n or - for each; NULL keeps a kind" },
    { "mask", "vvvvv>v", mask },
    { "mask_left", "vi>v", mask, "MASK_LEFT(text, count [, ...]): masks the first characters",
        .variant = AT_START },
    { "mask_left", "vivvvv>v", mask, .variant = AT_START },
    { "mask_right", "vi>v", mask, "MASK_RIGHT(text, count [, ...]): masks the last characters",
        .variant = AT_END },
    { "mask_right", "vivvvv>v", mask, .variant = AT_END },
    { "mask_keep_left", "vi>v", mask,
        "MASK_KEEP_LEFT(text, count [, ...]): masks all but the first characters",
        .variant = AT_START | KEEPS },
    { "mask_keep_left", "vivvvv>v", mask, .variant = AT_START | KEEPS },
    { "mask_keep_right", "vi>v", mask,
        "MASK_KEEP_RIGHT(text, count [, ...]): masks all but the last characters",
        .variant = AT_END | KEEPS },
    { "mask_keep_right", "vivvvv>v", mask, .variant = AT_END | KEEPS },
    { 0 },
};
