/* text.h - writes arbitrary bytes as text: JSON strings, escapes. */
#ifndef TOOLS_CLI_TEXT_H
#define TOOLS_CLI_TEXT_H

#include "protocol/base/bytes.h"

/* Append `bytes`, which must be UTF-8, as a JSON string with quotes. */
void text_json_string(struct out *out, struct bytes bytes);
/* Append `text` and replace the escapes \n \r \t \0 \\ \xHH. Returns 0, or -EINVAL for
 * any other escape. */
int text_unescape(const char *text, struct out *out) MUST_CHECK;

#endif
