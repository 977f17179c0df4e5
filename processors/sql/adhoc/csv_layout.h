/*
 * csv_layout.h - finds the delimiter of a CSV file, its title and its header, in its first rows.
 *
 * The delimiter is the one of comma, semicolon, tab and bar with which most rows have the same
 * number of cells, unless a line such as `sep=;` names it. A title is a row above the header in
 * which at most half of the cells are filled. The first other row is the header, unless it has the
 * numbers and dates of the rows below it.
 */
#ifndef SQL_CSV_LAYOUT_H
#define SQL_CSV_LAYOUT_H

#include "processors/sql/adhoc/text_rows.h"
#include "processors/sql/rows/reader.h"

enum csv_header { CSV_HEADER_UNKNOWN, CSV_HEADER_NO, CSV_HEADER_YES };

struct csv_layout {
    uint8_t delimiter;      /* 0: unknown */
    int64_t skip;           /* lines above the header or the first row; -1: unknown */
    enum csv_header header; /* the first row has the names of the columns */
    bool padded;            /* blanks follow each delimiter, and are no part of the cells */
    const char *doubt;      /* why the first row may be another one; or NULL */
};

/* Find what is unknown in `layout`, and move to the header or the first row. */
void csv_layout_find(struct csv_layout *layout, struct text_rows *rows);
/* Move to the header or the first row of a file whose layout is known. */
void csv_layout_begin(const struct csv_layout *layout, struct text_rows *rows);
/* Like sql_next_cell, with the padding of the layout. */
bool csv_next_cell(const struct csv_layout *layout, struct sql_cells *cells,
    struct sql_scratch *scratch, struct bytes *ret, bool *ret_quoted);

#endif
