/* nested.c - see nested.h. */
#include "processors/sql/language/nested.h"

#include <math.h>
#include <stdlib.h>

#include "processors/sql/language/words.h"
#include "protocol/formats/json/json.h"
#include "protocol/formats/json/json_special.h"

enum { PARTS_FIRST = 8 };

/* Copy a buffer to the scratch, and free it. */
static struct sql_value keep(struct sql_scratch *scratch, struct out *text)
{
    char *copy = sql_scratch_alloc(scratch, text->len);
    struct sql_value value = value_text(memcpy(copy, text->data, text->len), text->len);
    out_done(text);
    return value;
}

/* ---- building -------------------------------------------------------------------------------- */

struct sql_builder sql_build(struct sql_scratch *scratch, struct sql_type type)
{
    size_t fields = type.kind == SQL_STRUCT ? type.nested->count : 0;
    struct sql_builder builder = { scratch, type, NULL, fields, fields ? fields : PARTS_FIRST };
    builder.parts = sql_scratch_alloc(scratch, builder.capacity * sizeof(*builder.parts));
    for (size_t i = 0; i < fields; i++)
        builder.parts[i] = (struct sql_part){ type.nested->fields[i].name, value_null() };
    return builder;
}

void sql_build_entry(struct sql_builder *builder, struct bytes key, struct sql_value value)
{
    if (builder->count == SQL_PARTS_MAX) {
        builder->overflowed = true;
        return;
    }
    if (builder->count == builder->capacity) {
        size_t size = builder->count * sizeof(*builder->parts);
        builder->parts =
            memcpy(sql_scratch_alloc(builder->scratch, 2 * size), builder->parts, size);
        builder->capacity *= 2;
    }
    builder->parts[builder->count++] = (struct sql_part){ key, value };
}

void sql_part_write(struct out *out, struct sql_value value, struct sql_type type)
{
    if (value.tag == VALUE_DOUBLE && !isfinite(value.d))
        out_text(out, isnan(value.d) ? "\"NaN\"" : value.d < 0 ? "\"-Infinity\"" : "\"Infinity\"");
    else
        sql_json_write(out, value, type);
}

/* Order pointers to entries by their keys, and equal keys as they were added. */
static int compare_entries(const void *x, const void *y)
{
    const struct sql_part *a = *(const struct sql_part *const *)x;
    const struct sql_part *b = *(const struct sql_part *const *)y;
    int order = bytes_compare(a->key, b->key);
    return order ? order : (a > b) - (a < b);
}

static const struct sql_part **sorted_entries(const struct sql_builder *builder)
{
    size_t size = sizeof(const struct sql_part *);
    const struct sql_part **sorted = sql_scratch_alloc(builder->scratch, builder->count * size);
    for (size_t i = 0; i < builder->count; i++)
        sorted[i] = &builder->parts[i];
    qsort(sorted, builder->count, size, compare_entries);
    return sorted;
}

bool sql_build_end(const struct sql_builder *builder, struct sql_value *ret)
{
    bool array = builder->type.kind == SQL_ARRAY;
    if (builder->overflowed)
        return false;
    const struct sql_part **sorted = builder->type.kind == SQL_MAP ? sorted_entries(builder) : NULL;
    struct out text = { 0 };
    *out_add(&text, 1) = array ? '[' : '{';
    for (size_t i = 0; i < builder->count && text.len < SQL_TEXT_VALUE_MAX; i++) {
        const struct sql_part *part = sorted ? sorted[i] : &builder->parts[i];
        if (sorted && i + 1 < builder->count && bytes_equal(part->key, sorted[i + 1]->key))
            continue;
        if (text.len > 1)
            *out_add(&text, 1) = ',';
        if (!array) {
            json_write_string(&text, part->key);
            *out_add(&text, 1) = ':';
        }
        sql_part_write(&text, part->value, sql_part_type(builder->type, i));
    }
    *out_add(&text, 1) = array ? ']' : '}';
    if (text.len > SQL_TEXT_VALUE_MAX) {
        out_done(&text);
        return false;
    }
    *ret = keep(builder->scratch, &text);
    return true;
}

struct sql_value sql_build_result(const struct sql_builder *builder, struct sql_frame *frame)
{
    struct sql_value result;
    if (sql_build_end(builder, &result))
        return result;
    return sql_row_fails(frame, "a nested value has more than %d elements or %d MiB", SQL_PARTS_MAX,
        SQL_TEXT_VALUE_MAX >> 20);
}

/* ---- from the JSON of records ---------------------------------------------------------------- */

struct bytes sql_member_name(struct sql_scratch *scratch, const struct json_string *name)
{
    if (!name->escaped)
        return name->raw;
    char *text = sql_scratch_alloc(scratch, name->raw.len);
    return bytes_of(text, json_unescape(name->raw, text));
}

size_t sql_field_index(const struct sql_nested *nested, struct bytes name, size_t expected)
{
    size_t similar = nested->count;
    if (expected < nested->count && bytes_equal(nested->fields[expected].name, name))
        return expected;
    for (size_t i = 0; i < nested->count; i++) {
        if (!word_same(nested->fields[i].name, name))
            continue;
        if (bytes_equal(nested->fields[i].name, name))
            return i;
        similar = similar < i ? similar : i;
    }
    return similar;
}

typedef bool part_reader(
    struct sql_scratch *scratch, struct bytes json, struct sql_type type, struct sql_value *ret);

/* Read the fields of a STRUCT. A member with the exact name wins, and then the last one. */
static bool read_fields(struct sql_builder *builder, struct json_iter *iter, part_reader *read)
{
    const struct sql_nested *nested = builder->type.nested;
    struct {
        struct bytes json;
        bool exact;
    } *found = sql_scratch_alloc(builder->scratch, nested->count * sizeof(*found));
    struct json_string string;
    struct bytes json;
    memset(found, 0, nested->count * sizeof(*found));
    for (size_t expected = 0; json_next(iter, &string, &json);) {
        struct bytes name = sql_member_name(builder->scratch, &string);
        size_t i = sql_field_index(nested, name, expected);
        if (i == nested->count)
            continue;
        bool exact = bytes_equal(nested->fields[i].name, name);
        if (exact || !found[i].exact)
            found[i].json = json;
        found[i].exact |= exact;
        expected = i + 1;
    }
    for (size_t i = 0; i < nested->count; i++) {
        if (found[i].json.data && !read(builder->scratch, found[i].json, nested->fields[i].type,
                                      &builder->parts[i].value))
            return false;
    }
    return !iter->failed;
}

/* Add the parts of a JSON array or object. Returns false if one has another type. */
static bool read_parts(struct sql_builder *builder, struct bytes whole, part_reader *read)
{
    struct json_iter iter;
    struct json_string name = { .ascii = true };
    if (!json_open(&iter, whole) || iter.object == (builder->type.kind == SQL_ARRAY))
        return false;
    if (builder->type.kind == SQL_STRUCT)
        return read_fields(builder, &iter, read);
    for (struct bytes json; !builder->overflowed && json_next(&iter, &name, &json);) {
        struct sql_value value;
        if (!(name.ascii || bytes_utf8(name.raw)) ||
            !read(builder->scratch, json, sql_element_type(builder->type), &value))
            return false;
        sql_build_entry(builder, sql_member_name(builder->scratch, &name), value);
    }
    return !iter.failed;
}

/* Return whether valid JSON is an array of strings without escapes, and has no space. */
static bool is_plain_array(struct bytes json)
{
    const char *at = (const char *)json.data, *end = (const char *)bytes_end(json);
    unsigned high = 0;
    if (*at != '[')
        return false;
    do {
        if (at[1] != '"' || *(at = json_special(at + 2, end, &high)) != '"')
            return false;
    } while (*++at == ',');
    return at + 1 == end && (!high || bytes_utf8(json));
}

bool sql_nested_read(
    struct sql_scratch *scratch, struct bytes json, struct sql_type type, struct sql_value *ret)
{
    if (type.kind == SQL_ARRAY && sql_element_type(type).kind == SQL_VARCHAR &&
        is_plain_array(json)) {
        *ret = value_text(json.data, json.len);
        ret->flags = VALUE_PLAIN_ELEMENTS;
        return true;
    }
    struct sql_builder builder = sql_build(scratch, type);
    return read_parts(&builder, json, sql_json_read) && sql_build_end(&builder, ret);
}

bool sql_nested_as_written(
    struct sql_scratch *scratch, struct bytes json, struct sql_type type, struct sql_value *ret)
{
    bool has_space = false;
    if (type.kind != SQL_VARCHAR &&
        (!sql_is_nested(type) || json.data[0] != (type.kind == SQL_ARRAY ? '[' : '{')))
        return false;
    for (size_t i = 0; i < json.len; i++)
        has_space |= json.data[i] <= ' ';
    *ret = value_text(json.data, json.len);
    if (has_space) {
        struct out compact = { 0 };
        json_write_compact(&compact, json);
        *ret = keep(scratch, &compact);
    }
    return bytes_utf8(value_bytes(*ret));
}

/* ---- the parts of values --------------------------------------------------------------------- */

bool sql_part_read(
    struct sql_scratch *scratch, struct bytes json, struct sql_type type, struct sql_value *ret)
{
    if (!sql_is_nested(type) || json.data[0] != (type.kind == SQL_ARRAY ? '[' : '{'))
        return sql_json_read(scratch, json, type, ret);
    *ret = value_text(json.data, json.len);
    return true;
}

int64_t sql_json_count(struct bytes json)
{
    struct json_iter iter;
    struct json_string name;
    int64_t count = 0;
    for (bool open = json_open(&iter, json); open && json_next(&iter, &name, &json);)
        count++;
    return count;
}

struct bytes sql_json_part(struct sql_scratch *scratch, struct bytes json, struct sql_value key)
{
    struct json_iter iter;
    struct json_string name;
    struct bytes part, found = { NULL, 0 };
    if (!json_open(&iter, json) || iter.object != (key.tag == VALUE_TEXT))
        return found;
    if (!iter.object && key.i < 0)
        key.i += sql_json_count(json);
    for (int64_t i = 0; json_next(&iter, &name, &part); i++) {
        if (!iter.object && i == key.i)
            return part;
        if (iter.object && bytes_equal(sql_member_name(scratch, &name), value_bytes(key)))
            found = part;
    }
    return found;
}

bool sql_parts_of(
    struct sql_frame *frame, struct sql_value value, struct sql_type type, struct sql_builder *ret)
{
    *ret = sql_build(&frame->scratch, type);
    if (!read_parts(ret, value_bytes(value), sql_part_read))
        (void)sql_row_fails(frame, "a part of a nested value has another type than declared");
    else if (ret->overflowed)
        (void)sql_build_result(ret, frame);
    else
        return true;
    return false;
}

struct sql_elements sql_elements_of(struct sql_value array)
{
    if (array.tag != VALUE_TEXT || array.n < 2 || *array.p != '[')
        return (struct sql_elements){ 0 };
    const char *end = array.p + array.n, *at = json_space(array.p + 1, end);
    return (struct sql_elements){ at < end && *at == ']' ? NULL : at, end, false,
        array.flags & VALUE_PLAIN_ELEMENTS };
}

bool sql_next_element(struct sql_elements *elements, struct sql_scratch *scratch,
    struct sql_type type, struct sql_value *ret)
{
    const char *from = elements->at, *end = elements->end;
    if (!from)
        return false;
    if (elements->plain && type.kind == SQL_VARCHAR) {
        const char *quote = memchr(from + 1, '"', (size_t)(end - from - 1));
        *ret = (struct sql_value){ { .p = from + 1 }, (uint32_t)(quote - from - 1), VALUE_TEXT,
            VALUE_PLAIN };
        elements->at = quote[1] == ',' ? quote + 2 : NULL;
        return true;
    }
    if (sql_is_nested(type)) {
        elements->at = json_skip(from, end);
        elements->failed =
            !elements->at ||
            !sql_part_read(scratch, bytes_of(from, (size_t)(elements->at - from)), type, ret);
    } else {
        elements->failed = !sql_json_take(scratch, &elements->at, end, type, ret) || !elements->at;
    }
    if (elements->failed)
        return false;
    const char *at = json_space(elements->at, end);
    elements->at = at < end && *at == ',' ? json_space(at + 1, end) : NULL;
    return true;
}
