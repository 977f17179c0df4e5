/* line.h - splits a line of text into the key and the value of a record. */
#ifndef TOOLS_CLI_LINE_H
#define TOOLS_CLI_LINE_H

#include "protocol/base/bytes.h"
#include "tools/cli/record.h"

/* Append `text`, a separator given by the user, to `out`. Escapes are replaced as in text_unescape.
 * If an escape is invalid, the whole text is appended unchanged. */
void line_separator(const char *text, struct out *out);

/* Return whether a line has only white space and separators, like the empty rows of
 * a spreadsheet. */
bool line_is_blank(struct bytes line, struct bytes separator);

/* Split `line` at the first separator into key and value. If there is no separator, the whole line
 * is the value, the key is null, and the function returns false. If `separator` is empty, every
 * line is a value with a null key, and the function returns true. */
bool line_to_record(struct bytes line, struct bytes separator, struct record *ret);

#endif
