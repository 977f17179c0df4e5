/* over_frame.h - finds the rows of a partition that are in the frame of a window function. */
#ifndef SQL_OVER_FRAME_H
#define SQL_OVER_FRAME_H

#include "processors/sql/adhoc/operators/store.h"

/* The values with which each row of a partition begins: the number of its peer group, and the first
 * value of ORDER BY. Peers are rows with equal values of ORDER BY. */
enum { OVER_GROUP, OVER_KEY, OVER_HEAD };

struct over_partition {
    struct row_store *rows;
    uint64_t count, current;
    uint64_t peers_start, peers_end; /* of the current row */
    struct sql_value head[OVER_HEAD];
};

/* One end of a frame. It moves along with the current row. */
struct over_edge {
    const struct sql_over *over;
    bool is_end;
    struct row_cursor *cursor;
    uint64_t at; /* set it to 0 for a new partition */
};
/* Return the number of the frame's first row, or of the one after its last. */
uint64_t over_edge_find(struct over_edge *edge, const struct over_partition *partition);

#endif
