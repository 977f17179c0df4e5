/* functions_search.c - functions that search, compare and split texts. See functions.h. */
#include "processors/sql/functions/characters.h"
#include "protocol/formats/json/json.h"

/* Variants of the functions. */
enum { TEXT_FIRST, PART_FIRST };
enum { ANYWHERE, AT_START, AT_END };
enum { IGNORES_CASE = 1 };
enum { FROM_ZERO = 1 };

/* ---- positions ------------------------------------------------------------------------------- */

/* Return the position of the nth occurrence of a part that begins at `from` or later, or SIZE_MAX.
 * Occurrences can overlap. */
static size_t find_forward(struct sql_value text, struct sql_value part, size_t from, int64_t n)
{
    for (; from <= text.n; from = character_end(text, from)) {
        if (part.n && (from = sql_text_find(text, part, from)) == text.n)
            break;
        if (--n == 0)
            return from;
    }
    return SIZE_MAX;
}

/* Like find_forward, for the occurrences that begin at `from` or before, from the last one on. */
static size_t find_backward(struct sql_value text, struct sql_value part, size_t from, int64_t n)
{
    for (size_t at = from + 1; at-- > 0;) {
        if (starts_character(text.p[at]) &&
            bytes_begin_with(bytes_of(text.p + at, text.n - at), value_bytes(part)) && --n == 0)
            return at;
    }
    return SIZE_MAX;
}

/* INSTR(text, part [, from [, n]]), which searches backward if `from` is negative, and
 * LOCATE(part, text [, from]). */
static struct sql_value position(const struct sql_expr *expr, struct sql_frame *frame)
{
    bool swapped = expr->function->variant == PART_FIRST;
    SQL_ARG(text, swapped);
    SQL_ARG(part, !swapped);
    struct sql_value from = expr->arg_count > 2 ? sql_run(expr->args[2], frame) : value_int(1);
    struct sql_value n = expr->arg_count > 3 ? sql_run(expr->args[3], frame) : value_int(1);
    if (from.tag == VALUE_NULL || n.tag == VALUE_NULL)
        return value_null();
    int64_t count = from.i == 1 ? 0 : characters_count(text);
    if (n.i < 1 || !from.i || from.i > count + 1 || from.i < (swapped ? 1 : -count))
        return value_int(0);
    if ((from.i < 0 || n.i > 1) && (uint64_t)text.n * part.n > 10 * SQL_TEXT_STEPS_MAX)
        return sql_too_many_steps(expr, frame);
    size_t at = from.i < 0
                    ? find_backward(text, part, character_position(text, count + from.i), n.i)
                    : find_forward(text, part, character_position(text, from.i - 1), n.i);
    return value_int(at == SIZE_MAX ? 0 : characters_count(value_text(text.p, at)) + 1);
}

static struct sql_value has_part(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    SQL_ARG(part, 1);
    if (expr->function->variant == ANYWHERE)
        return value_int(!part.n || sql_text_find(text, part, 0) < text.n);
    size_t at = expr->function->variant == AT_END ? text.n - part.n : 0;
    return value_int(part.n <= text.n && memcmp(text.p + at, part.p, part.n) == 0);
}

static struct sql_value replace(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out changed = { 0 };
    SQL_ARG(text, 0);
    SQL_ARG(part, 1);
    struct sql_value by = expr->arg_count > 2 ? sql_run(expr->args[2], frame) : value_text("", 0);
    if (by.tag == VALUE_NULL)
        return by;
    for (size_t at = 0; at < text.n && changed.len <= SQL_TEXT_VALUE_MAX;) {
        size_t next = sql_text_find(text, part, at);
        out_bytes(&changed, text.p + at, next - at);
        if (next < text.n)
            out_bytes(&changed, by.p, by.n);
        at = next + part.n;
    }
    return sql_out_result(frame, &changed);
}

static struct sql_value edit_distance(const struct sql_expr *expr, struct sql_frame *frame)
{
    size_t a_count, b_count;
    SQL_ARG(a_text, 0);
    SQL_ARG(b_text, 1);
    const uint32_t *a = characters_decode(frame, a_text, &a_count);
    const uint32_t *b = characters_decode(frame, b_text, &b_count);
    if ((uint64_t)a_count * b_count > SQL_TEXT_STEPS_MAX)
        return sql_too_many_steps(expr, frame);
    /* row[j] is the distance from the first i characters of a to the first j of b. */
    uint32_t *row = sql_scratch_alloc(&frame->scratch, (b_count + 1) * sizeof(*row));
    for (size_t j = 0; j <= b_count; j++)
        row[j] = (uint32_t)j;
    for (size_t i = 0; i < a_count; i++) {
        uint32_t diagonal = row[0]++;
        for (size_t j = 0; j < b_count; j++) {
            uint32_t replaced = diagonal + (a[i] != b[j]);
            diagonal = row[j + 1];
            uint32_t inserted = (row[j] < diagonal ? row[j] : diagonal) + 1;
            row[j + 1] = replaced < inserted ? replaced : inserted;
        }
    }
    return value_int(row[b_count]);
}

/* ---- splitting ------------------------------------------------------------------------------- */

/* SPLIT(text, separator); the empty separator splits it into its characters. */
static struct sql_value split(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out list = { 0 };
    SQL_ARG(text, 0);
    SQL_ARG(separator, 1);
    out_text(&list, "[");
    for (size_t at = 0; list.len <= SQL_TEXT_VALUE_MAX;) {
        size_t next =
            separator.n || !text.n ? sql_text_find(text, separator, at) : character_end(text, at);
        json_write_string(&list, bytes_of(text.p + at, next - at));
        if (next == text.n)
            break;
        at = next + separator.n;
        out_text(&list, ",");
    }
    out_text(&list, "]");
    return sql_out_result(frame, &list);
}

static int64_t count_parts(struct sql_value text, struct sql_value separator)
{
    int64_t parts = 1;
    for (size_t at = sql_text_find(text, separator, 0); at < text.n; parts++)
        at = sql_text_find(text, separator, at + separator.n);
    return parts;
}

/* Return the part with this index between the separators, or NULL. */
static struct sql_value part_at(struct sql_value text, struct sql_value separator, int64_t index)
{
    for (size_t from = 0; index >= 0; index--) {
        size_t next = sql_text_find(text, separator, from);
        if (!index)
            return value_text(text.p + from, next - from);
        if (next == text.n)
            break;
        from = next + separator.n;
    }
    return value_null();
}

/* SPLIT_PART(text, separator, n), whose first part is 1 and whose last is -1, and SPLIT_INDEX. */
static struct sql_value split_part(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    SQL_ARG(separator, 1);
    SQL_ARG(n, 2);
    if (expr->function->variant == FROM_ZERO)
        return part_at(text, separator, n.i);
    struct sql_value part =
        part_at(text, separator, n.i < 0 ? count_parts(text, separator) + n.i : n.i - 1);
    return part.tag == VALUE_NULL ? value_text("", 0) : part;
}

static struct sql_value outer_parts(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    SQL_ARG(separator, 1);
    SQL_ARG(n, 2);
    if (!n.i || !separator.n)
        return value_text("", 0);
    struct sql_value part =
        part_at(text, separator, n.i < 0 ? count_parts(text, separator) + n.i : n.i - 1);
    if (part.tag == VALUE_NULL)
        return text;
    size_t at = (size_t)(part.p - text.p);
    return n.i < 0 ? value_text(part.p, text.n - at) : value_text(text.p, at + part.n);
}

enum { TAG_MAX = 100 };

typedef uint8_t tag_block __attribute__((vector_size(16)));

/* Copy a block of text in lower case. Returns the number of leading bytes that can be part of a
 * tag in ASCII: letters, digits and _. */
static size_t copy_tag_block(const char *from, char *to)
{
    tag_block text;
    memcpy(&text, from, sizeof(text));
    tag_block letter = (tag_block)((tag_block)((text | 0x20) - 'a') < 26);
    tag_block others =
        ~(letter | (tag_block)((tag_block)(text - '0') < 10) | (tag_block)(text == '_'));
    text |= letter & 0x20;
    memcpy(to, &text, sizeof(text));
    uint64_t low = le_get64(&others), high = le_get64((const char *)&others + 8);
    size_t in_high = high ? (size_t)__builtin_ctzll(high) / 8 : 8;
    size_t in_low = (size_t)__builtin_ctzll(low | UINT64_C(1) << 63) / 8;
    return in_low + (!low) * (1 + in_high);
}

/* Return whether a character beyond ASCII is a space, punctuation, a symbol or an emoji. */
static bool ends_tag(unsigned code)
{
    static const unsigned ranges[][2] = { { 0x80, 0xa9 }, { 0xab, 0xb4 }, { 0xb6, 0xb9 },
        { 0xbb, 0xbf }, { 0xd7, 0xd7 }, { 0xf7, 0xf7 }, { 0x60c, 0x60c }, { 0x61b, 0x61f },
        { 0x964, 0x965 }, { 0x2000, 0x200b }, { 0x200e, 0x2bff }, { 0x3000, 0x3004 },
        { 0x3008, 0x3020 }, { 0xfe00, 0xfe6f }, { 0xfeff, 0xff0f }, { 0xff1a, 0xff20 },
        { 0xff5b, 0xff65 }, { 0x1f000, 0x1faff } };
    for (size_t i = 0; i < ARRAY_COUNT(ranges) && code >= ranges[i][0]; i++)
        if (code <= ranges[i][1])
            return true;
    return false;
}

/* Continue to copy a tag of `len` bytes at a character beyond ASCII. Returns its length, or 0 if it
 * is not UTF-8. */
static size_t continue_tag(const char *from, char *to, size_t len)
{
    while (from[len] & 0x80) {
        uint8_t lead = (uint8_t)from[len];
        uint32_t size = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
        size_t at = 0, block;
        if (!bytes_utf8(bytes_of(from + len, size)))
            return 0;
        if (ends_tag(character_take(value_text(from + len, size), &at)))
            break;
        memcpy(to + len, from + len, size);
        len += size;
        do
            len += block = copy_tag_block(from + len, to + len);
        while (block == sizeof(tag_block));
    }
    return len;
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
        if (from[len] & 0x80)
            len = continue_tag(from, to + 3, len);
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

enum like_outcome { LIKE_NO, LIKE_YES, LIKE_TOO_SLOW };
enum { NO_ESCAPE = 256 };

/* Match a LIKE pattern: % is any text, _ is one character. Only the last % backtracks. */
static enum like_outcome like(struct sql_value text, struct sql_value pattern, int escape)
{
    size_t t = 0, p = 0, retry_text = 0, retry_pattern = SIZE_MAX;
    uint64_t repeated = 0;
    while (t < text.n || p < pattern.n) {
        bool escaped = p + 1 < pattern.n && pattern.p[p] == escape;
        if (p < pattern.n && !escaped && pattern.p[p] == '%') {
            retry_pattern = ++p;
            retry_text = t;
            continue;
        }
        if (t < text.n && p < pattern.n) {
            if (!escaped && pattern.p[p] == '_') {
                t = character_end(text, t);
                p++;
                continue;
            }
            if (text.p[t] == pattern.p[p + escaped]) {
                t++;
                p += 1 + (size_t)escaped;
                continue;
            }
        }
        if (retry_pattern == SIZE_MAX || retry_text >= text.n)
            return LIKE_NO;
        if ((repeated += t - retry_text) > SQL_TEXT_STEPS_MAX)
            return LIKE_TOO_SLOW;
        t = ++retry_text;
        p = retry_pattern;
    }
    return LIKE_YES;
}

static struct sql_value is_like(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value escape = value_text("\\", 1);
    SQL_ARG(text, 0);
    SQL_ARG(pattern, 1);
    if (expr->arg_count > 2) {
        SQL_ARG(given, 2);
        if (given.n > 1)
            return sql_row_fails(frame, "ESCAPE takes one ASCII character, or none");
        escape = given;
    }
    if (expr->function->variant == IGNORES_CASE) {
        text = characters_in_case(frame, text, false);
        pattern = characters_in_case(frame, pattern, false);
        escape = characters_in_case(frame, escape, false);
    }
    enum like_outcome outcome = like(text, pattern, escape.n ? *escape.p : NO_ESCAPE);
    return outcome == LIKE_TOO_SLOW ? sql_too_many_steps(expr, frame)
                                    : value_int(outcome == LIKE_YES);
}

const struct sql_function sql_search_functions[] = {
    { "instr", "vv>i", position,
        "INSTR(text, part [, from [, n]]): where the (nth) part begins; 0: it is not there" },
    { "instr", "vvi>i", position },
    { "instr", "vvii>i", position },
    { "strpos", "vv>i", position },
    { "position", "vv>i", position, "POSITION(part IN text): the same as INSTR",
        .variant = PART_FIRST },
    { "position", "vvi>i", position, .variant = PART_FIRST },
    { "locate", "vv>i", position, "LOCATE(part, text [, from]): the same as INSTR",
        .variant = PART_FIRST },
    { "locate", "vvi>i", position, .variant = PART_FIRST },
    { "contains", "vv>b", has_part, "CONTAINS(text, part): whether it has this part",
        .variant = ANYWHERE },
    { "starts_with", "vv>b", has_part, "STARTS_WITH(text, start): whether it begins like this",
        .variant = AT_START },
    { "startswith", "vv>b", has_part, .variant = AT_START },
    { "ends_with", "vv>b", has_part, "ENDS_WITH(text, end): whether it ends like this",
        .variant = AT_END },
    { "endswith", "vv>b", has_part, .variant = AT_END },
    { "replace", "vvv>v", replace, "REPLACE(text, part [, by]): with another text for each part" },
    { "replace", "vv>v", replace },
    { "levenshtein", "vv>i", edit_distance,
        "LEVENSHTEIN(a, b): how many characters must be inserted, removed or replaced" },
    { "split", "vv>V", split, "SPLIT(text, separator): an array of its parts" },
    { "string_split", "vv>V", split },
    { "split_part", "vvi>v", split_part,
        "SPLIT_PART(text, separator, n): one part; the first is 1" },
    { "split_index", "vvi>v", split_part,
        "SPLIT_INDEX(text, separator, n): one part, or NULL; the first is 0",
        .variant = FROM_ZERO },
    { "substring_index", "vvi>v", outer_parts,
        "SUBSTRING_INDEX(text, separator, n): the first n parts; the last ones if n is negative" },
    { "hashtags", "v>V", hashtags, "HASHTAGS(text): an array of its #tags, in lower case" },
    { "like", "vv>b", is_like },
    { "like", "vvv>b", is_like },
    { "ilike", "vv>b", is_like, .variant = IGNORES_CASE },
    { "ilike", "vvv>b", is_like, .variant = IGNORES_CASE },
    { 0 },
};
