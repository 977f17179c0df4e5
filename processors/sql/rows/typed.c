/*
 * typed.c - see typed.h.
 *
 * A value whose type corresponds to that of its column is converted directly. Any other pair, such
 * as a record in a VARCHAR or a string in a BIGINT, follows the rules for JSON members.
 */
#include "processors/sql/rows/typed.h"

#include "processors/sql/language/decimal.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/language/words.h"
#include "protocol/formats/json/datum_json.h"

enum outcome { FITS_NOT, FITS, INDIRECT };

/* ---- fields ---------------------------------------------------------------------------------- */

const struct datum *sql_datum_field(
    const struct datum *record, struct bytes name, const struct datum **next)
{
    const struct datum *end = datum_after(record), *found = NULL, *part = *next;
    bool map = record->kind == DATUM_MAP;
    if (!map && part && part < end && bytes_equal(part->name->text, name)) {
        *next = datum_after(part);
        return part;
    }
    for (part = record + 1; part < end; part = datum_after(part)) {
        const struct datum *key = map ? part++ : NULL;
        if (map && key->kind != DATUM_STRING)
            continue;
        struct bytes own = map ? key->bytes : part->name->text;
        if (bytes_equal(own, name)) {
            *next = datum_after(part);
            return part;
        }
        if (!found && (word_same(own, name) || (!map && datum_has_alias(part->name, name))))
            found = part;
    }
    return found;
}

/* ---- scalars --------------------------------------------------------------------------------- */

static enum outcome give(struct sql_value *ret, struct sql_value value)
{
    *ret = value;
    return FITS;
}

static enum outcome take_text(struct bytes text, struct sql_type type, struct sql_value *ret)
{
    *ret = value_text(text.data, text.len);
    return type.kind == SQL_BYTES || bytes_utf8(text) ? FITS : FITS_NOT;
}

/* Convert a number in two's complement, with this scale, to a DECIMAL or a DOUBLE. */
static enum outcome take_decimal(const struct sql_typing *typing, struct bytes digits,
    int64_t scale, struct sql_type type, struct sql_value *ret)
{
    if ((type.kind != SQL_DECIMAL && type.kind != SQL_DOUBLE) || digits.len > SQL_WIDE_SIZE ||
        scale < 0 || scale > SQL_DECIMAL_DIGITS_MAX)
        return INDIRECT;
    sql_wide number = digits.len ? digits.data[0] - (digits.data[0] < 0x80 ? 0 : 0x100) : 0;
    for (size_t i = 1; i < digits.len; i++)
        number = number * 256 + digits.data[i];
    if (!sql_decimal_fits(number, SQL_DECIMAL_DIGITS_MAX))
        return INDIRECT;
    if (type.kind == SQL_DOUBLE)
        return give(ret, value_double(sql_decimal_to_double(number, (int)scale)));
    if (!sql_decimal_rescale(&number, (int)scale, type.scale, ROUND_NEVER) ||
        !sql_decimal_fits(number, type.precision))
        return FITS_NOT;
    return give(ret, sql_decimal_value(typing->scratch, number, type));
}

/* A BIGINT gets the number that the record has, and a VARCHAR all digits. */
static enum outcome take_timestamp(const struct sql_typing *typing, const struct datum *datum,
    struct sql_type type, struct sql_value *ret)
{
    struct iso_time time = datum->time;
    int64_t per_ms = datum->scale / 1000;
    if (type.kind == SQL_TIMESTAMP)
        return give(ret, value_int(time.ms));
    if (type.kind == SQL_BIGINT)
        return give(
            ret, value_int((int64_t)((sql_wide)time.ms * per_ms + time.ns * per_ms / 1000000)));
    if (type.kind != SQL_VARCHAR || !time.ns || typing->dialect_7)
        return INDIRECT;
    void *text = sql_scratch_alloc(typing->scratch, ISO_TIME_SIZE_MAX);
    return give(ret, value_text(text, iso_time_write_exact(time, text)));
}

/* Convert google.type.Date. One whose year, month or day is 0, for "any", does not fit. */
static enum outcome take_date_record(const struct datum *fields, struct sql_value *ret)
{
    if (fields[0].i < 1 || fields[0].i > 9999 || fields[1].i < 1 || fields[1].i > 12 ||
        fields[2].i < 1 || fields[2].i > 31)
        return FITS_NOT;
    int64_t days =
        iso_days_of((struct iso_date){ fields[0].i, (int)fields[1].i, (int)fields[2].i });
    return iso_date_of(days).day == fields[2].i ? give(ret, value_int(days)) : FITS_NOT;
}

/* Convert google.type.TimeOfDay. */
static enum outcome take_time_record(const struct datum *fields, struct sql_value *ret)
{
    if (fields[0].u > 23 || fields[1].u > 59 || fields[2].u > 59 || fields[3].u > 999999999)
        return FITS_NOT;
    int64_t seconds = (fields[0].i * 60 + fields[1].i) * 60 + fields[2].i;
    return give(ret, value_int(seconds * 1000 + fields[3].i / 1000000));
}

/* Convert a record that stands for one value. Its writer may have defined it in another way. */
static enum outcome take_known_record(const struct sql_typing *typing, const struct datum *datum,
    struct sql_type type, struct sql_value *ret)
{
    const struct datum *fields = datum + 1;
    bool decimal = datum->kind == DATUM_DECIMAL_RECORD;
    for (size_t i = 0; i + 1 < datum->size; i++) {
        if (fields[i].kind != (decimal && i == 0 ? DATUM_BYTES : DATUM_INT))
            return INDIRECT;
    }
    if (decimal)
        return take_decimal(typing, fields[0].bytes, fields[2].i, type, ret);
    if (datum->kind == DATUM_DATE_RECORD)
        return type.kind == SQL_DATE ? take_date_record(fields, ret) : INDIRECT;
    return type.kind == SQL_TIME ? take_time_record(fields, ret) : INDIRECT;
}

static enum outcome take_scalar(const struct sql_typing *typing, const struct datum *datum,
    struct sql_type type, struct sql_value *ret)
{
    bool text = type.kind == SQL_VARCHAR, bytes = type.kind == SQL_BYTES;
    bool whole = type.kind == SQL_BIGINT;
    switch ((enum datum_kind)datum->kind) {
    case DATUM_NULL: return give(ret, value_null());
    case DATUM_MISSING: return typing->dialect_7 ? give(ret, value_null()) : FITS_NOT;
    case DATUM_UNDEFINED: return FITS_NOT;
    case DATUM_BOOLEAN: return type.kind == SQL_BOOLEAN ? give(ret, value_int(datum->i)) : INDIRECT;
    case DATUM_INT: return whole ? give(ret, value_int(datum->i)) : INDIRECT;
    case DATUM_UINT: return whole && datum->i >= 0 ? give(ret, value_int(datum->i)) : INDIRECT;
    case DATUM_DOUBLE:
        return type.kind == SQL_DOUBLE ? give(ret, value_double(datum->d)) : INDIRECT;
    case DATUM_STRING:
        return text || (bytes && typing->promotes) ? take_text(datum->bytes, type, ret) : INDIRECT;
    case DATUM_BYTES:
        return bytes || (text && typing->promotes) ? take_text(datum->bytes, type, ret) : INDIRECT;
    case DATUM_UUID: return bytes ? take_text(datum->bytes, type, ret) : INDIRECT;
    case DATUM_DECIMAL: return take_decimal(typing, datum->bytes, datum->scale, type, ret);
    case DATUM_DATE:
        return whole || type.kind == SQL_DATE ? give(ret, value_int(datum->i)) : INDIRECT;
    case DATUM_TIME:
        if (type.kind == SQL_TIME && datum->i >= 0 && datum->i / datum->scale < 24 * 60 * 60)
            return give(ret, value_int(datum->i / (datum->scale / 1000)));
        return whole ? give(ret, value_int(datum->i)) : INDIRECT;
    case DATUM_TIMESTAMP: return take_timestamp(typing, datum, type, ret);
    case DATUM_DATE_RECORD:
    case DATUM_TIME_RECORD:
    case DATUM_DECIMAL_RECORD: return take_known_record(typing, datum, type, ret);
    case DATUM_FLOAT: /* by its shortest digits, so that the float 0.1 equals the literal 0.1 */
    case DATUM_NUMBERED:
    case DATUM_ARRAY:
    case DATUM_MAP:
    case DATUM_RECORD: break;
    }
    return INDIRECT;
}

static bool take_as_json(const struct sql_typing *typing, const struct datum *datum,
    struct sql_type type, struct sql_value *ret)
{
    typing->json->len = 0;
    if (datum_to_json(datum, typing->json))
        return false;
    size_t len = typing->json->len;
    struct bytes json =
        bytes_of(memcpy(sql_scratch_alloc(typing->scratch, len), typing->json->data, len), len);
    if (typing->as_written && datum->kind >= DATUM_ARRAY)
        return sql_nested_as_written(typing->scratch, json, type, ret);
    return sql_json_read(typing->scratch, json, type, ret);
}

/* ---- nested values --------------------------------------------------------------------------- */

static bool take_fields(
    struct sql_typing *typing, const struct datum *record, struct sql_builder *builder)
{
    const struct sql_nested *nested = builder->type.nested;
    const struct datum *next = record + 1;
    for (size_t i = 0; i < nested->count; i++) {
        const struct datum *field = sql_datum_field(record, nested->fields[i].name, &next);
        struct sql_value value = value_null();
        if (field && !sql_datum_take(typing, field, nested->fields[i].type, &value))
            return false;
        sql_build_field(builder, i, value);
    }
    return true;
}

/* Add the elements of an array, or the entries of a map or the fields of a record to a MAP. */
static bool take_entries(
    struct sql_typing *typing, const struct datum *datum, struct sql_builder *builder)
{
    for (const struct datum *part = datum + 1; part < datum_after(datum);
         part = datum_after(part)) {
        struct sql_value key = value_text("", 0), value;
        if (datum_is_record(datum))
            key = value_text(part->name->text.data, part->name->text.len);
        else if (datum->kind == DATUM_MAP &&
                 (!sql_datum_take(typing, part++, sql_type_of(SQL_VARCHAR), &key) ||
                     value_is_null(key)))
            return false;
        if (!sql_datum_take(typing, part, sql_element_type(builder->type), &value))
            return false;
        sql_build_entry(builder, value_bytes(key), value);
    }
    return true;
}

bool sql_datum_take(struct sql_typing *typing, const struct datum *datum, struct sql_type type,
    struct sql_value *ret)
{
    typing->misfit = datum;
    if (sql_is_nested(type) && datum->kind >= DATUM_ARRAY && !typing->as_written) {
        struct sql_builder builder = sql_build(typing->scratch, type);
        return (type.kind == SQL_ARRAY) == (datum->kind == DATUM_ARRAY) &&
               (type.kind == SQL_STRUCT ? take_fields : take_entries)(typing, datum, &builder) &&
               sql_build_end(&builder, ret);
    }
    enum outcome outcome = take_scalar(typing, datum, type, ret);
    return outcome == INDIRECT ? take_as_json(typing, datum, type, ret) : outcome == FITS;
}
