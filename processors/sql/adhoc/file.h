/*
 * file.h - files of the user as relations: csv('path') and json_lines('path').
 *
 * A file is read twice: once to find its columns and their types, and once for the query.
 */
#ifndef SQL_FILE_H
#define SQL_FILE_H

#include "processors/sql/adhoc/source.h"
#include "processors/sql/adhoc/text_rows.h"
#include "processors/sql/language/bind.h"
#include "processors/sql/rows/reader.h"

/* Make the relation of a file, for sql_names.file; `context` is a struct sql_source. Returns
 * NULL, with an error that names the file, the line and the cause. */
const struct sql_relation *sql_file_declare(
    const void *context, struct arena *arena, const struct sql_from *from, struct sql_error *error);
/* Append a line for each doubt about how the file of a bound relation is read. */
void sql_file_warn(const struct sql_from *from, struct out *out);
/* Open the file of a bound relation at its first row. Returns 0 or -errno. */
int sql_file_open(const struct sql_from *from, struct text_rows *rows) MUST_CHECK;
/* Read the next row into `reader`; its offset is the line where it begins. Returns 1, or -EBADMSG
 * if it does not fit. Returns 0 at the end, and after an error in `rows`. */
int sql_file_next(struct text_rows *rows, struct sql_reader *reader, struct sql_scratch *scratch);

#endif
