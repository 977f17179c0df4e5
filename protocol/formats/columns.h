/*
 * columns.h - helps to describe a schema as SQL columns.
 *
 * A type that contains itself has no finite description, and one that uses the same types again and
 * again can have a huge one. So columns_enter refuses a type that is being described, or that would
 * make the text too long; the caller then writes VARCHAR, the type of any value as JSON.
 */
#ifndef PROTOCOL_FORMATS_COLUMNS_H
#define PROTOCOL_FORMATS_COLUMNS_H

#include "protocol/formats/output.h"

enum {
    COLUMNS_LEN_MAX = 1 << 20,
    COLUMNS_DEPTH_MAX = 24,          /* levels of nesting; deeper types become VARCHAR */
    COLUMNS_DECIMAL_DIGITS_MAX = 18, /* decimals with more digits become VARCHAR */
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
};

/* Begin to describe a type that contains others. Returns false if it must be VARCHAR. */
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

/* Write the name of a column or a member, as a quoted SQL name, and a comma before it if it is not
 * the first. */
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
