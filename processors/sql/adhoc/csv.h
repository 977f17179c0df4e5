/*
 * csv.h - finds the columns of a CSV file and their types, and reads its rows.
 *
 * All rows decide the types: a column is BIGINT, DOUBLE, DECIMAL, BOOLEAN or TIMESTAMP if each of
 * its cells is, or is missing (csv_cell.h). If two readings fit and give different values, the
 * other columns of the file decide. If they don't, a query that uses the column is refused.
 */
#ifndef SQL_CSV_H
#define SQL_CSV_H

#include "processors/sql/adhoc/text_rows.h"
#include "processors/sql/rows/reader.h"

struct sql_csv;

/* Read the whole file, with the options of `from`, and append its columns: a BIGINT, b VARCHAR.
 * Returns NULL after an error, which is then in `rows` or, for an option, in `error`. */
const struct sql_csv *sql_csv_survey(struct arena *arena, const struct sql_from *from,
    struct text_rows *rows, struct out *columns, struct sql_error *error);
/* Append a line if the last row looks like a sum, and for each used column that is a text although
 * it looks like numbers. */
void sql_csv_warn(const struct sql_csv *csv, const bool *used, struct bytes path, struct out *out);
/* Move to the first row. Sets an error in `rows` if a used column is ambiguous. */
void sql_csv_begin(const struct sql_csv *csv, const bool *used, struct text_rows *rows);
/* Take the next row that has values. */
bool sql_csv_next(const struct sql_csv *csv, struct text_rows *rows, struct bytes *ret);
/* Read the used cells of a row into reader->values. Returns false if the file has changed. */
bool sql_csv_read(const struct sql_csv *csv, struct bytes row, struct sql_reader *reader,
    struct sql_scratch *scratch);

#endif
