/* Describes a Protobuf message as SQL columns. See protobuf.h. */
#include "protocol/formats/columns.h"
#include "protocol/formats/protobuf/protobuf_schema.h"

static void write_field(struct columns *columns, const struct protobuf_field *field);

static void write_message(struct columns *columns, const struct protobuf_message *message)
{
    struct columns_type level;
    uint32_t index = 0;
    if (message->form == FORM_TIMESTAMP) {
        out_text(columns->text, "TIMESTAMP");
    } else if (message->form == FORM_BARE && !message->fields->repeated) {
        write_field(columns, message->fields);
    } else if (message->form != FORM_OBJECT || !message->fields ||
               !columns_enter(columns, &level, message)) {
        out_text(columns->text, "VARCHAR");
    } else {
        out_text(columns->text, "STRUCT<");
        for (const struct protobuf_field *field = message->fields; field; field = field->next) {
            columns_name(columns, field->name.text, index++);
            write_field(columns, field);
        }
        out_text(columns->text, ">");
        columns_leave(columns, &level);
    }
}

/* Write the type of a field, or of the items of a list. */
static void write_type(struct columns *columns, const struct protobuf_field *field)
{
    switch (field->kind) {
    case PROTOBUF_DOUBLE:
    case PROTOBUF_FLOAT: out_text(columns->text, "DOUBLE"); break;
    case PROTOBUF_INT32:
    case PROTOBUF_INT64:
    case PROTOBUF_UINT32:
    case PROTOBUF_UINT64:
    case PROTOBUF_SINT32:
    case PROTOBUF_SINT64:
    case PROTOBUF_FIXED32:
    case PROTOBUF_FIXED64:
    case PROTOBUF_SFIXED32:
    case PROTOBUF_SFIXED64: out_text(columns->text, "BIGINT"); break;
    case PROTOBUF_BOOL: out_text(columns->text, "BOOLEAN"); break;
    case PROTOBUF_BYTES: out_text(columns->text, "BYTES"); break;
    case PROTOBUF_STRING:
    case PROTOBUF_ENUM: out_text(columns->text, "VARCHAR"); break;
    case PROTOBUF_MESSAGE: write_message(columns, field->message); break;
    }
}

static void write_field(struct columns *columns, const struct protobuf_field *field)
{
    if (!field->repeated) {
        write_type(columns, field);
        return;
    }
    out_text(columns->text, field->is_map ? "MAP<VARCHAR," : "ARRAY<");
    write_type(columns, field->is_map ? field->message->fields->next : field);
    out_text(columns->text, ">");
}

void protobuf_columns(const struct protobuf_message *message, struct out *text)
{
    struct columns columns = { .text = text, .len_max = text->len + COLUMNS_LEN_MAX };
    struct columns_type level;
    uint32_t index = 0;
    if (message->form != FORM_OBJECT || !columns_enter(&columns, &level, message))
        return;
    for (const struct protobuf_field *field = message->fields; field; field = field->next) {
        columns_name(&columns, field->name.text, index++);
        write_field(&columns, field);
    }
    columns_leave(&columns, &level);
}
