/*
 * file.h - files of the user as relations: csv('path') and json_lines('path').
 *
 * A file is read twice: once to find its columns and their types, and once for the query. All rows
 * decide the types. In a CSV file, a column is BIGINT, DOUBLE, BOOLEAN or TIMESTAMP if each of its
 * cells is; a number with a leading zero is a text. An empty cell is NULL, and "" the empty text.
 * The first row has the names of the columns, unless it has only numbers and times. The delimiter
 * is the most frequent of comma, semicolon, bar and tab in the first row, unless a line such as
 * `sep=;` names it. A title above the names is skipped if its row has further, empty cells.
 */
#ifndef SQL_FILE_H
#define SQL_FILE_H

#include "processors/sql/adhoc/source.h"
#include "processors/sql/adhoc/text_rows.h"
#include "processors/sql/language/bind.h"

/* Make the relation of a file, for sql_names.file; `context` is a struct sql_source. Returns
 * NULL, with an error that names the file, the line and the cause. */
const struct sql_relation *sql_file_declare(const void *context, struct arena *arena,
    struct bytes function, struct bytes path, struct sql_error *error);
/* Open the file of a relation at its first row. Returns 0 or -errno. */
int sql_file_open(const struct sql_relation *relation, struct text_rows *rows) MUST_CHECK;

#endif
