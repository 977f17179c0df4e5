/* page.c - see page.h. */
#include "processors/sql/session/page.h"

#include "processors/sql/language/eval.h"
#include "protocol/formats/json/json.h"

void sql_page_columns(struct out *out, const struct sql_column *columns, size_t count)
{
    out_text(out, "[");
    for (size_t i = 0; i < count; i++) {
        struct out type = { 0 };
        sql_type_write(&type, columns[i].type);
        out_text(out, i ? ",{\"name\":" : "{\"name\":");
        json_write_string(out, columns[i].name);
        out_text(out, ",\"type\":");
        json_write_string(out, bytes_of(type.data, type.len));
        out_text(out, "}");
        out_done(&type);
    }
    out_text(out, "]");
}

void sql_page_row(struct out *out, const struct sql_column *columns, const struct sql_value *values,
    size_t count, bool as_text)
{
    out_text(out, "[");
    for (size_t i = 0; i < count; i++) {
        struct sql_type type = columns[i].type;
        if (i)
            out_text(out, ",");
        if (!as_text || value_is_null(values[i])) {
            sql_json_write(out, values[i], type);
            continue;
        }
        struct out text = { 0 };
        sql_text_write(&text, values[i], type);
        json_write_string(out, bytes_of(text.data, text.len));
        out_done(&text);
    }
    out_text(out, "]");
}
