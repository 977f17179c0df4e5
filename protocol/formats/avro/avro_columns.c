/* Describes an Avro schema as SQL columns. See avro.h. */
#include "protocol/formats/avro/avro_schema.h"
#include "protocol/formats/columns.h"

static void write_type(struct columns *columns, const struct avro_type *type);

static void write_struct(struct columns *columns, const struct avro_type *type)
{
    out_text(columns->text, "STRUCT<");
    for (size_t i = 0; i < type->count; i++) {
        columns_name(columns, type->fields[i].name.text, i);
        write_type(columns, type->fields[i].type);
    }
    out_text(columns->text, ">");
}

/* Write the SQL type of a record, array or map. */
static void write_nested(struct columns *columns, const struct avro_type *type)
{
    struct columns_type level;
    if (type->count == 0 || !columns_enter(columns, &level, type)) {
        out_text(columns->text, "VARCHAR");
        return;
    }
    if (type->kind == AVRO_RECORD) {
        write_struct(columns, type);
    } else {
        out_text(columns->text, type->kind == AVRO_MAP ? "MAP<VARCHAR," : "ARRAY<");
        write_type(columns, type->fields[0].type);
        out_text(columns->text, ">");
    }
    columns_leave(columns, &level);
}

/* Write the SQL type that all non-null branches of a union share, or VARCHAR if they differ. */
static void write_union(struct columns *columns, const struct avro_type *type)
{
    struct out *text = columns->text;
    size_t from = text->len, len = 0;
    for (size_t i = 0; i < type->count; i++) {
        size_t at = text->len;
        if (type->fields[i].type->kind == AVRO_NULL)
            continue;
        write_type(columns, type->fields[i].type);
        if (!len) {
            len = text->len - from;
            continue;
        }
        bool same = bytes_equal(
            bytes_of(text->data + from, len), bytes_of(text->data + at, text->len - at));
        text->len = same ? at : from;
        if (!same) {
            len = 0;
            break;
        }
    }
    if (!len)
        out_text(text, "VARCHAR");
}

static void write_decimal(const struct columns *columns, const struct avro_type *type)
{
    int most = columns->narrow ? COLUMNS_NARROW_DIGITS_MAX : COLUMNS_DIGITS_MAX;
    /* A wider type usually has small numbers too. A number that is too large is reported. */
    bool cut = !columns->narrow && type->scale <= COLUMNS_NARROW_DIGITS_MAX;
    if (type->precision > most && !cut)
        out_text(columns->text, "VARCHAR");
    else
        out_printf(columns->text, "DECIMAL(%d,%d)", type->precision < most ? type->precision : most,
            type->scale);
}

static const char *integer_type(const struct columns *columns, const struct avro_type *type)
{
    if (type->logical == AVRO_TIME)
        return columns->narrow || type->unit > 1000 ? "VARCHAR" : "TIME";
    if (type->logical == AVRO_DATE && !columns->narrow)
        return "DATE";
    return type->logical == AVRO_PLAIN ? "BIGINT" : "TIMESTAMP";
}

static void write_type(struct columns *columns, const struct avro_type *type)
{
    struct out *text = columns->text;
    if (type->logical == AVRO_DECIMAL) {
        write_decimal(columns, type);
        return;
    }
    switch (type->kind) {
    case AVRO_BOOLEAN: out_text(text, "BOOLEAN"); break;
    case AVRO_INT:
    case AVRO_LONG: out_text(text, integer_type(columns, type)); break;
    case AVRO_FLOAT:
    case AVRO_DOUBLE: out_text(text, "DOUBLE"); break;
    case AVRO_BYTES:
    case AVRO_FIXED: out_text(text, type->logical == AVRO_UUID ? "VARCHAR" : "BYTES"); break;
    case AVRO_NULL:
    case AVRO_STRING:
    case AVRO_ENUM: out_text(text, "VARCHAR"); break;
    case AVRO_RECORD:
    case AVRO_ARRAY:
    case AVRO_MAP: write_nested(columns, type); break;
    case AVRO_UNION: write_union(columns, type); break;
    }
}

void avro_column_type(const struct avro_schema *schema, struct out *text)
{
    struct columns columns = { .text = text, .len_max = text->len + COLUMNS_LEN_MAX };
    write_type(&columns, schema->root);
}

void avro_columns(const struct avro_schema *schema, bool narrow, struct out *text)
{
    const struct avro_type *type = avro_record(schema);
    struct columns columns = {
        .text = text, .len_max = text->len + COLUMNS_LEN_MAX, .narrow = narrow
    };
    struct columns_type level;
    if (!type || !columns_enter(&columns, &level, type))
        return;
    for (size_t i = 0; i < type->count; i++) {
        columns_name(&columns, type->fields[i].name.text, i);
        write_type(&columns, type->fields[i].type);
    }
    columns_leave(&columns, &level);
}
