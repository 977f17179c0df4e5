/*
 * columns.h - helps to describe a schema as SQL columns.
 *
 * A recursive type has no finite description, and a type that repeats other types can have a huge
 * one. So columns_enter refuses a type that is nested in itself, and any type once the text is too
 * long. The caller then writes VARCHAR, and the column holds the value as JSON.
 */
#ifndef PROTOCOL_FORMATS_COLUMNS_H
#define PROTOCOL_FORMATS_COLUMNS_H

#include "protocol/formats/output.h"

enum {
    COLUMNS_LEN_MAX = 1 << 20,
    COLUMNS_DEPTH_MAX = 24,  /* levels of nesting; deeper types become VARCHAR */
    COLUMNS_DIGITS_MAX = 38, /* of a DECIMAL */
    COLUMNS_NARROW_DIGITS_MAX = 18,
};

/* A type that is being described. `parent` is the type that contains it. */
struct columns_type {
    const struct columns_type *parent;
    const void *type;
};

struct columns {
    struct out *text;
    size_t len_max;
    const struct columns_type *types;
    int depth;
    bool narrow; /* see avro_columns */
};

/* Begin to describe a record, array or map. Returns false if the caller must write VARCHAR. */
static inline bool columns_enter(
    struct columns *columns, struct columns_type *level, const void *type)
{
    if (columns->depth == COLUMNS_DEPTH_MAX || columns->text->len > columns->len_max)
        return false;
    for (const struct columns_type *outer = columns->types; outer; outer = outer->parent) {
        if (outer->type == type)
            return false;
    }
    *level = (struct columns_type){ columns->types, type };
    columns->types = level;
    columns->depth++;
    return true;
}
static inline void columns_leave(struct columns *columns, const struct columns_type *level)
{
    columns->types = level->parent;
    columns->depth--;
}

/* Append the name of a column or struct member as a quoted SQL name. A comma precedes it unless
 * `index` is 0. */
static inline void columns_name(struct columns *columns, struct bytes name, size_t index)
{
    out_text(columns->text, index ? ", \"" : "\"");
    for (size_t i = 0; i < name.len; i++) {
        if (name.data[i] == '"')
            out_text(columns->text, "\"");
        out_bytes(columns->text, name.data + i, 1);
    }
    out_text(columns->text, "\" ");
}

#endif
