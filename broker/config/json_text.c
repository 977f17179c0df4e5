/*
 * JSON texts in any locale. See json_text.h.
 *
 * Before jansson reads a text, each real in it is turned into a string that begins with NUL, which
 * no other string may contain. Afterwards these strings are replaced by their numbers.
 */
#include "broker/config/json_text.h"

#include <stdio.h>
#include <string.h>

#include "protocol/formats/json/json.h"
#include "protocol/text/c_locale.h"

#define NUL_ESCAPE "\\u0000"

/* Return the length of the string at the start of `text`, with its quotes. */
static size_t string_len(struct bytes text, bool *has_nul)
{
    size_t len = 1;
    for (; len < text.len && text.data[len] != '"'; len++) {
        if (text.data[len] != '\\')
            continue;
        *has_nul |=
            bytes_begin_with(bytes_of(text.data + len, text.len - len), bytes_text(NUL_ESCAPE));
        len++;
    }
    return len < text.len ? len + 1 : text.len;
}

/* Return the length of the number at the start of `text`, which may be malformed. */
static size_t number_len(struct bytes text, bool *is_real)
{
    size_t len = 0;
    for (; len < text.len; len++) {
        int c = c_tolower(text.data[len]);
        if (c == '.' || c == 'e')
            *is_real = true;
        else if (!c_isdigit(c) && c != '-' && c != '+')
            break;
    }
    return len;
}

/* Copy a JSON text, and turn its reals into strings. Returns whether a string already had a NUL. */
static bool quote_reals(struct out *out, struct bytes text, bool integers_too)
{
    bool has_nul = false;
    while (text.len) {
        bool is_number = c_isdigit(text.data[0]) || text.data[0] == '-', is_real = integers_too;
        struct bytes token = bytes_of(text.data, 1);
        if (is_number)
            token.len = number_len(text, &is_real);
        else if (text.data[0] == '"')
            token.len = string_len(text, &has_nul);
        if (!is_number || !is_real) {
            out_bytes(out, token.data, token.len);
        } else if (json_value(token).data) {
            out_text(out, "\"" NUL_ESCAPE);
            out_bytes(out, token.data, token.len);
            out_text(out, "\"");
        } else {
            out_text(out, " - "); /* keeps the text malformed */
        }
        text = bytes_of(text.data + token.len, text.len - token.len);
    }
    return has_nul;
}

static bool is_quoted_real(const json_t *json)
{
    return json_string_length(json) && json_string_value(json)[0] == '\0';
}

/* Return the number in a string from quote_reals, or NULL if it is too large. */
static json_t *real_of(const json_t *json)
{
    return json_real(c_strtod(json_string_value(json) + 1, NULL));
}

/* Convert the strings that quote_reals made back to numbers. Returns false if a number is too
 * large. The recursion is bounded, because jansson limits the nesting depth. */
static bool restore_reals(json_t *json)
{
    bool good = true;
    for (size_t i = 0; good && i < json_array_size(json); i++) {
        json_t *item = json_array_get(json, i);
        good = is_quoted_real(item) ? json_array_set_new(json, i, real_of(item)) == 0
                                    : restore_reals(item);
    }
    for (void *at = json_object_iter(json); good && at; at = json_object_iter_next(json, at)) {
        json_t *value = json_object_iter_value(at);
        good = is_quoted_real(value) ? json_object_iter_set_new(json, at, real_of(value)) == 0
                                     : restore_reals(value);
    }
    return good;
}

json_t *json_text_read(struct bytes text, size_t flags, json_error_t *error)
{
    struct out quoted = { 0 };
    if (!quote_reals(&quoted, text, flags & JSON_DECODE_INT_AS_REAL))
        flags |= JSON_ALLOW_NUL; /* otherwise jansson refuses the text */
    json_t *json =
        json_loadb(quoted.len ? (const char *)quoted.data : "", quoted.len, flags, error);
    out_done(&quoted);
    if (!json || restore_reals(json))
        return json;
    json_decref(json);
    if (error)
        (void)snprintf(error->text, sizeof(error->text), "real number overflow");
    return NULL;
}

static void write_array(struct out *out, const json_t *array)
{
    out_text(out, "[");
    for (size_t i = 0; i < json_array_size(array); i++) {
        out_text(out, i ? "," : "");
        json_text_write(out, json_array_get(array, i));
    }
    out_text(out, "]");
}

static void write_object(struct out *out, const json_t *json)
{
    json_t *object = (json_t *)(uintptr_t)json; /* jansson has no iterator for constant objects */
    void *first = json_object_iter(object);
    out_text(out, "{");
    for (void *at = first; at; at = json_object_iter_next(object, at)) {
        out_text(out, at == first ? "" : ",");
        json_write_string(out, bytes_text(json_object_iter_key(at)));
        out_text(out, ":");
        json_text_write(out, json_object_iter_value(at));
    }
    out_text(out, "}");
}

void json_text_write(struct out *out, const json_t *json)
{
    CHECK(json); /* NULL means that memory has run out */
    switch (json_typeof(json)) {
    case JSON_OBJECT: write_object(out, json); return;
    case JSON_ARRAY: write_array(out, json); return;
    case JSON_STRING:
        json_write_string(out, bytes_of(json_string_value(json), json_string_length(json)));
        return;
    case JSON_INTEGER: json_write_int(out, json_integer_value(json)); return;
    case JSON_REAL: json_write_double(out, json_real_value(json)); return;
    case JSON_TRUE: out_text(out, "true"); return;
    case JSON_FALSE: out_text(out, "false"); return;
    case JSON_NULL: out_text(out, "null"); return;
    }
}
