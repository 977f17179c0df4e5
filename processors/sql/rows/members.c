/*
 * members.c - see members.h.
 *
 * The scan runs over a copy of the object that ends with zeros. No head, string or number contains
 * a zero, so the common cases need no check of the end, and can load whole words. All other cases
 * use the functions of json.h on the object itself.
 */
#include "processors/sql/rows/members.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "processors/sql/language/nested.h"
#include "processors/sql/language/words.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"

enum {
    PADDING = 64,
    FOLLOWERS = 4,
    HEAD_START = 0,   /* precedes the first member; never a follower */
    HEAD_UNKNOWN = 1, /* stands for each head that is not remembered */
    HEADS_FIXED = 2,
    NO_COLUMN = -1,
};
_Static_assert(MEMBERS_HEAD_SIZE <= (int)PADDING, "a comparison stays inside the copy");
_Static_assert(MEMBERS_HEADS_MAX <= UINT8_MAX, "a follower has one byte");

enum spelling { SPELLING_SIMILAR = 1, SPELLING_EXACT = 2 };

struct member_head {
    uint8_t text[MEMBERS_HEAD_SIZE];
    uint64_t mask[2]; /* the bits of the first two words that belong to the text */
    int32_t column;
    uint8_t len;
    uint8_t kind;                 /* of the column's type; SQL_NULL if there is no column */
    uint8_t followers[FOLLOWERS]; /* the heads that came next, oldest first; 0 ends the list */
};

void sql_members_done(struct sql_members *members)
{
    mem_free(members->heads);
    mem_free(members->spellings);
    out_done(&members->padded);
}

/* ---- heads ----------------------------------------------------------------------------------- */

static inline bool head_is_at(const struct member_head *head, const uint8_t *at)
{
    uint64_t differs = ((le_get64(at) ^ le_get64(head->text)) & head->mask[0]) |
                       ((le_get64(at + 8) ^ le_get64(head->text + 8)) & head->mask[1]);
    return !differs && (head->len <= 16 || !memcmp(at + 16, head->text + 16, head->len - 16U));
}

/* Return the follower of a head whose text is at `at`, or NULL. */
static inline struct member_head *expected_head(
    struct member_head *heads, const struct member_head *before, const uint8_t *at)
{
    for (size_t i = 0; i < FOLLOWERS && before->followers[i]; i++) {
        if (head_is_at(&heads[before->followers[i]], at))
            return &heads[before->followers[i]];
    }
    return NULL;
}

/* Return the used column that a member with this name can be read to, or NO_COLUMN. */
static int32_t find_column(const struct sql_members *members, struct bytes name)
{
    const struct sql_relation *relation = members->relation;
    int32_t found = NO_COLUMN;
    for (size_t i = 0; i < relation->column_count; i++) {
        const struct sql_column_def *column = &relation->definitions[i];
        if (!word_same(name, column->name) || sql_column_in_key(relation, i) != members->in_key ||
            column->header.data || column->expr)
            continue;
        if (found == NO_COLUMN || bytes_equal(name, column->name))
            found = (int32_t)i;
    }
    return found != NO_COLUMN && members->used[found] ? found : NO_COLUMN;
}

static enum spelling spelling_of(
    const struct sql_members *members, int32_t column, struct bytes name)
{
    return bytes_equal(name, members->relation->definitions[column].name) ? SPELLING_EXACT
                                                                          : SPELLING_SIMILAR;
}

static void set_column(
    struct sql_members *members, struct member_head *head, const struct json_string *string)
{
    struct sql_scratch scratch = { 0 };
    struct bytes name = sql_member_name(&scratch, string);
    head->column = find_column(members, name);
    head->kind = SQL_NULL;
    if (head->column != NO_COLUMN) {
        head->kind = members->relation->columns[head->column].type.kind;
        members->spellings[head->column] |= (uint8_t)spelling_of(members, head->column, name);
        members->mixed |= members->spellings[head->column] == (SPELLING_EXACT | SPELLING_SIMILAR);
    }
    sql_scratch_done(&scratch);
}

/* Return the index of the head with this text. It is added if there is room. */
static size_t find_head(
    struct sql_members *members, struct bytes text, const struct json_string *name)
{
    size_t index = HEADS_FIXED;
    while (index < members->head_count &&
           !bytes_equal(text, bytes_of(members->heads[index].text, members->heads[index].len)))
        index++;
    if (index < members->head_count)
        return index;
    if (index == MEMBERS_HEADS_MAX || text.len > MEMBERS_HEAD_SIZE) {
        set_column(members, &members->heads[HEAD_UNKNOWN], name);
        return HEAD_UNKNOWN;
    }
    uint8_t mask[16] = { 0 };
    memset(mask, 0xff, text.len < sizeof(mask) ? text.len : sizeof(mask));
    mem_grow(members->heads, &members->head_capacity, ++members->head_count);
    struct member_head *head = &members->heads[index];
    *head = (struct member_head){ .len = (uint8_t)text.len,
        .mask = { le_get64(mask), le_get64(mask + 8) } };
    memcpy(head->text, text.data, text.len);
    set_column(members, head, name);
    return index;
}

/* Add a follower. If the list is full, it replaces the last one. */
static void add_follower(struct member_head *before, size_t index)
{
    size_t slot = 0;
    while (slot < FOLLOWERS - 1 && before->followers[slot])
        slot++;
    before->followers[slot] = (uint8_t)index;
}

/* Parse the head at *position, which follows the value of the head `before`, and advance *position.
 * Returns the head. This can reallocate members->heads. If the text is not a head, returns NULL and
 * sets *ret_outcome. */
static struct member_head *parse_head(struct sql_members *members, struct bytes json, size_t before,
    size_t *position, enum members_outcome *ret_outcome)
{
    const char *from = (const char *)json.data + *position, *end = (const char *)bytes_end(json);
    const char *at = json_space(from, end);
    struct json_string name;
    bool first = before == HEAD_START, opens = at < end && *at == (first ? '{' : ',');
    *ret_outcome = first && !opens ? MEMBERS_NO_OBJECT : MEMBERS_MALFORMED;
    at = opens ? json_space(at + 1, end) : at;
    if (first == opens && at < end && *at == '}' && json_space(at + 1, end) == end)
        *ret_outcome = MEMBERS_READ;
    if (!opens || at == end || *at != '"' || !(at = json_read_string(at + 1, end, &name)))
        return NULL;
    at = json_space(at, end);
    if (at == end || *at != ':')
        return NULL;
    struct bytes text = bytes_of(from, (size_t)(json_space(at + 1, end) - from));
    size_t index = find_head(members, text, &name);
    if (index != HEAD_UNKNOWN)
        add_follower(&members->heads[before], index);
    *position += text.len;
    return &members->heads[index];
}

/* ---- values ---------------------------------------------------------------------------------- */

/* Return the first byte that is a quote, a backslash, a control character or not ASCII. */
static inline const uint8_t *plain_end(const uint8_t *at)
{
#ifdef __SSE2__
    const __m128i backslash = _mm_set1_epi8('\\'), two = _mm_set1_epi8(2);
    const __m128i least = _mm_set1_epi8(0x21);
    for (;; at += 32) {
        __m128i a = _mm_loadu_si128((const __m128i *)(const void *)at);
        __m128i b = _mm_loadu_si128((const __m128i *)(const void *)(at + 16));
        /* With this bit flipped, a quote is 0x20 and a space 0x22. Bytes from 0x80 are negative. */
        a = _mm_or_si128(
            _mm_cmplt_epi8(_mm_xor_si128(a, two), least), _mm_cmpeq_epi8(a, backslash));
        b = _mm_or_si128(
            _mm_cmplt_epi8(_mm_xor_si128(b, two), least), _mm_cmpeq_epi8(b, backslash));
        unsigned found = (unsigned)_mm_movemask_epi8(a) | (unsigned)_mm_movemask_epi8(b) << 16;
        if (found)
            return at + __builtin_ctz(found);
    }
#else
    while (*at >= 0x20 && *at < 0x80 && *at != '"' && *at != '\\')
        at++;
    return at;
#endif
}

/* Return how many of the first bytes of a word are digits. */
static inline unsigned count_digits(uint64_t word)
{
    word ^= UINT64_C(0x3030303030303030);
    /* A carry from a byte that is no digit changes only later bytes. */
    uint64_t others = (word | (word + UINT64_C(0x7676767676767676))) & UINT64_C(0x8080808080808080);
    return others ? (unsigned)__builtin_ctzll(others) / 8 : 8;
}

/* Convert the first `count` digits of a word to a number. `count` is 1 to 8. */
static inline uint64_t digits_value(uint64_t word, unsigned count)
{
    word = word << (64 - 8 * count) & UINT64_C(0x0f0f0f0f0f0f0f0f);
    word = (word * 10 + (word >> 8)) & UINT64_C(0x00ff00ff00ff00ff);
    word = (word * 100 + (word >> 16)) & UINT64_C(0x0000ffff0000ffff);
    return (word * 10000 + (word >> 32)) & UINT32_MAX;
}

/* Fast path: read an ASCII string without escapes for a VARCHAR, or up to 16 digits for a BIGINT.
 * `at` points into the padded copy, and `original` to the same place in the object. Returns the
 * value's length, or 0 if it has another form. */
static inline size_t read_common(const struct member_head *head, const uint8_t *at,
    const uint8_t *original, struct sql_value *values)
{
    if (*at == '"') {
        const uint8_t *end = plain_end(at + 1);
        if (*end != '"' || (head->kind != SQL_NULL && head->kind != SQL_VARCHAR))
            return 0;
        if (head->kind == SQL_VARCHAR)
            values[head->column] = (struct sql_value){ { .p = (const char *)original + 1 },
                (uint32_t)(end - at - 1), VALUE_TEXT, VALUE_PLAIN };
        return (size_t)(end - at + 1);
    }
    unsigned len = count_digits(le_get64(at));
    if (len == 8)
        len += count_digits(le_get64(at + 8));
    if (!len || (at[len] != ',' && at[len] != '}') || (*at == '0' && len > 1))
        return 0;
    if (head->kind != SQL_BIGINT)
        return head->kind == SQL_NULL ? len : 0;
    uint64_t number = len <= 8 ? digits_value(le_get64(at), len)
                               : digits_value(le_get64(at), len - 8) * 100000000 +
                                     digits_value(le_get64(at + len - 8), 8);
    values[head->column] = value_int((int64_t)number);
    return len;
}

/* Read the value of a column as sql_json_take does. */
static bool take_value(const struct sql_members *members, int32_t column, const char **at,
    const char *end, struct sql_scratch *scratch, struct sql_value *values)
{
    struct sql_type type = members->relation->columns[column].type;
    const char *from = *at;
    if (!members->as_written || (*from != '{' && *from != '['))
        return sql_json_take(scratch, at, end, type, &values[column]);
    *at = json_skip(from, end);
    return *at && sql_nested_as_written(
                      scratch, bytes_of(from, (size_t)(*at - from)), type, &values[column]);
}

/* Read a value of any form at *position, and move the position to its end. */
static enum members_outcome read_any(struct sql_members *members, struct bytes json, int32_t column,
    size_t *position, struct sql_scratch *scratch, struct sql_value *values)
{
    const char *end = (const char *)bytes_end(json);
    const char *from = json_space((const char *)json.data + *position, end), *at = from;
    if (at == end)
        return MEMBERS_MALFORMED;
    bool fits = true;
    if (column == NO_COLUMN)
        at = json_skip(at, end);
    else
        fits = take_value(members, column, &at, end, scratch, values);
    if (!at)
        return MEMBERS_MALFORMED;
    *position = (size_t)(at - (const char *)json.data);
    members->misfit_column = (size_t)column;
    members->misfit_value = bytes_of(from, (size_t)(at - from));
    return fits ? MEMBERS_READ : MEMBERS_MISFIT;
}

/* ---- objects --------------------------------------------------------------------------------- */

static const uint8_t *make_copy(struct sql_members *members, struct bytes json)
{
    if (!members->heads) {
        members->head_count = members->head_capacity = HEADS_FIXED;
        members->heads = mem_zalloc(HEADS_FIXED, sizeof(*members->heads));
        members->spellings = mem_zalloc(members->relation->column_count + 1, 1);
    }
    members->padded.len = 0;
    uint8_t *copy = out_add(&members->padded, json.len + PADDING);
    memcpy(copy, json.data, json.len);
    memset(copy + json.len, 0, PADDING);
    return copy;
}

/* Read each member as it comes. A later one overwrites the value of an earlier one. */
static inline enum members_outcome read_in_order(struct sql_members *members, struct bytes json,
    struct sql_scratch *scratch, struct sql_value *values)
{
    const uint8_t *copy = make_copy(members, json);
    const struct member_head *head = &members->heads[HEAD_START];
    size_t at = 0;
    do {
        enum members_outcome outcome;
        const struct member_head *next = expected_head(members->heads, head, copy + at);
        size_t moved = at; /* a separate variable, so that `at` can stay in a register */
        if (next)
            at += next->len;
        else if ((next = parse_head(
                      members, json, (size_t)(head - members->heads), &moved, &outcome)))
            at = moved;
        else
            return outcome;
        head = next;
        size_t len = read_common(head, copy + at, json.data + at, values);
        at += len;
        if (len)
            continue;
        moved = at;
        outcome = read_any(members, json, head->column, &moved, scratch, values);
        if (outcome != MEMBERS_READ)
            return outcome;
        at = moved;
    } while (at + 1 != json.len || copy[at] != '}');
    return MEMBERS_READ;
}

/* Choose the member of each column first, and read only those. */
static enum members_outcome read_chosen(struct sql_members *members, struct bytes json,
    struct sql_scratch *scratch, struct sql_value *values)
{
    size_t count = members->relation->column_count;
    struct {
        struct bytes json;
        enum spelling spelling;
    } *chosen = sql_scratch_alloc(scratch, count * sizeof(*chosen));
    struct json_iter iter;
    struct json_string string;
    memset(chosen, 0, count * sizeof(*chosen));
    const char *end = (const char *)bytes_end(json);
    const char *start = json_space((const char *)json.data, end);
    if (!json_open(&iter, bytes_of(start, (size_t)(end - start))))
        return MEMBERS_NO_OBJECT;
    struct bytes value;
    while (json_next(&iter, &string, &value)) {
        struct bytes name = sql_member_name(scratch, &string);
        int32_t column = find_column(members, name);
        if (column == NO_COLUMN || spelling_of(members, column, name) < chosen[column].spelling)
            continue;
        chosen[column].json = value;
        chosen[column].spelling = spelling_of(members, column, name);
    }
    if (iter.failed || json_space(iter.at + 1, end) != end)
        return MEMBERS_MALFORMED;
    for (size_t i = 0; i < count; i++) {
        const char *at = (const char *)chosen[i].json.data;
        members->misfit_column = i;
        members->misfit_value = chosen[i].json;
        if (at && !take_value(members, (int32_t)i, &at, at + chosen[i].json.len, scratch, values))
            return MEMBERS_MISFIT;
    }
    return MEMBERS_READ;
}

enum members_outcome sql_members_read(struct sql_members *members, struct bytes json,
    struct sql_scratch *scratch, struct sql_value *values)
{
    enum members_outcome outcome = read_in_order(members, json, scratch, values);
    /* A member that does not fit may not be the one that counts. */
    if (outcome == MEMBERS_MISFIT || (outcome == MEMBERS_READ && members->mixed))
        return read_chosen(members, json, scratch, values);
    return outcome;
}
