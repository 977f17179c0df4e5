/*
 * position.h - where a search of records starts, as the parameter `from` names it.
 *
 * After a search, the console returns the position at which the next search continues. That
 * position is a letter followed by an offset for each partition, as in "a0.17_1.42". With "a"
 * (after), the search reads forwards from these offsets. With "b" (before), it reads backwards from
 * the record before each offset.
 */
#ifndef TOOLS_CONSOLE_ROUTES_POSITION_H
#define TOOLS_CONSOLE_ROUTES_POSITION_H

#include "protocol/base/bytes.h"

enum position_kind {
    POSITION_NEWEST,
    POSITION_EARLIEST,
    POSITION_OFFSET, /* `number` is an offset */
    POSITION_TIME,   /* `number` is a time in ms since 1970 */
    POSITION_AFTER,  /* `rest` has the offsets */
    POSITION_BEFORE,
};

struct position {
    enum position_kind kind;
    int64_t number;
    const char *rest; /* borrowed */
};

/* Parse "newest", "earliest", an offset, "@MS", or a text that position_add has made. NULL means
 * "newest". Returns 0 or -EINVAL. */
int position_parse(const char *text, struct position *ret) MUST_CHECK;
/* Read the next partition and offset from *rest, a text that position_parse has validated. Returns
 * false at the end. */
bool position_next(const char **rest, int32_t *ret_partition, int64_t *ret_offset);
/* Append a partition and its offset. If `out` is empty, first write the letter for `kind`. */
void position_add(struct out *out, enum position_kind kind, int32_t partition, int64_t offset);

#endif
