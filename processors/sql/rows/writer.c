/*
 * writer.c - see writer.h.
 *
 * The sortable form of a value has a byte for its kind: 1 number, 2 text, 3 DOUBLE, 4 NULL. An
 * integer follows as 8 bytes, big-endian with the sign bit inverted; a DOUBLE in the same way, with
 * all bits inverted if it is negative. A text ends with 0 0, and has 0 1 in place of 0.
 */
#include "processors/sql/rows/writer.h"

#include <math.h>

#include "processors/sql/language/nested.h"
#include "protocol/formats/json/json.h"

bool sql_write_key(struct out *out, const struct sql_column *columns,
    const struct sql_value *values, size_t count, bool json)
{
    size_t order[SQL_KEY_COLUMNS_MAX];
    CHECK(count <= SQL_KEY_COLUMNS_MAX);
    if (count == 1) {
        (json ? sql_json_write : sql_text_write)(out, values[0], columns[0].type);
        return values[0].tag != VALUE_NULL;
    }
    for (size_t i = 0, at; i < count; i++) {
        for (at = i; at > 0 && bytes_compare(columns[order[at - 1]].name, columns[i].name) > 0;
             at--)
            order[at] = order[at - 1];
        order[at] = i;
    }
    out_text(out, "{");
    for (size_t i = 0; i < count; i++) {
        if (i)
            out_text(out, ",");
        json_write_string(out, columns[order[i]].name);
        out_text(out, ":");
        sql_json_write(out, values[order[i]], columns[order[i]].type);
    }
    out_text(out, "}");
    return true;
}

static void write_text(struct out *out, struct sql_value text)
{
    const uint8_t *at = (const uint8_t *)text.p, *end = at + text.n;
    if (text.flags & VALUE_PLAIN) { /* it has no zero */
        uint8_t *to = out_add(out, (size_t)text.n + 3);
        to[0] = 2;
        to[text.n + 1] = to[text.n + 2] = 0;
        memcpy(to + 1, at, text.n);
        return;
    }
    *out_add(out, 1) = 2;
    while (at < end) {
        const uint8_t *zero = memchr(at, 0, (size_t)(end - at));
        out_bytes(out, at, (size_t)((zero ? zero : end) - at));
        if (!zero)
            break;
        out_bytes(out, "\0\1", 2);
        at = zero + 1;
    }
    out_bytes(out, "\0\0", 2);
}

void sql_write_sortable(struct out *out, const struct sql_value *values, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t bits;
        double number;
        switch ((enum sql_tag)values[i].tag) {
        case VALUE_INT:
            *out_add(out, 1) = 1;
            be_put64(out_add(out, 8), (uint64_t)values[i].i ^ (UINT64_C(1) << 63));
            break;
        case VALUE_TEXT: write_text(out, values[i]); break;
        case VALUE_DOUBLE:
            number = values[i].d == 0 ? 0 : values[i].d;   /* -0 equals 0 */
            number = isnan(number) ? (double)NAN : number; /* NaN can have any sign */
            memcpy(&bits, &number, sizeof(bits));
            *out_add(out, 1) = 3;
            be_put64(out_add(out, 8), bits >> 63 ? ~bits : bits | (UINT64_C(1) << 63));
            break;
        case VALUE_NULL:
        default: *out_add(out, 1) = 4;
        }
    }
}

void sql_write_order(struct out *out, const struct sql_order *order, struct sql_value value)
{
    size_t from = out->len;
    if (value.tag == VALUE_NULL) { /* after all values, or before them */
        *out_add(out, 1) = order->nulls_first ? 0 : UINT8_MAX;
        return;
    }
    if (value.tag == VALUE_TEXT && sql_is_nested(order->expr->type) && !order->dialect_7) {
        struct sql_frame frame;
        sql_frame_init(&frame);
        sql_order_write(out, &frame, value, order->expr->type);
        sql_scratch_done(&frame.scratch);
    } else {
        sql_write_sortable(out, &value, 1);
    }
    for (size_t i = from; order->descending && i < out->len; i++)
        out->data[i] = (uint8_t)~out->data[i];
}

/* Read a text. Returns its end, or NULL. */
static const uint8_t *read_text(
    const uint8_t *at, const uint8_t *end, struct sql_scratch *scratch, struct sql_value *ret)
{
    const uint8_t *zero = memchr(at, 0, (size_t)(end - at));
    if (zero && zero + 1 < end && !zero[1]) { /* the usual case: it has no zero */
        *ret = value_text(at, (size_t)(zero - at));
        return zero + 2;
    }
    char *to = sql_scratch_alloc(scratch, (size_t)(end - at));
    size_t len = 0;
    for (; at + 1 < end; at++) {
        if (!*at && !at[1]) {
            *ret = value_text(to, len);
            return at + 2;
        }
        to[len++] = (char)*at;
        at += !*at;
    }
    return NULL;
}

bool sql_read_sortable(
    struct bytes from, struct sql_scratch *scratch, struct sql_value *ret, size_t count)
{
    const uint8_t *at = from.data, *end = bytes_end(from);
    for (size_t i = 0; i < count; i++) {
        uint8_t kind = at < end ? *at++ : 0;
        uint64_t bits = 0;
        bool number = kind == 1 || kind == 3;
        if (number && end - at < 8)
            return false;
        if (number)
            bits = be_get64(at);
        if (kind == 1) {
            ret[i] = value_int((int64_t)(bits ^ (UINT64_C(1) << 63)));
        } else if (kind == 3) {
            bits = bits >> 63 ? bits ^ (UINT64_C(1) << 63) : ~bits;
            ret[i] = value_double(0);
            memcpy(&ret[i].d, &bits, sizeof(bits));
        } else if (kind == 2) {
            if (!(at = read_text(at, end, scratch, &ret[i])))
                return false;
        } else if (kind == 4) {
            ret[i] = value_null();
        } else {
            return false;
        }
        at += number ? 8 : 0;
    }
    return at == end;
}
