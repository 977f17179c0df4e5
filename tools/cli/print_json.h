/* print_json.h - the output of --json. */
#ifndef TOOLS_PRINT_JSON_H
#define TOOLS_PRINT_JSON_H

#include <jansson.h>

/* Print `value` on stdout as one line, and release it. */
void print_json(json_t *value);
/* Do the same with at most `digits` significant digits in real numbers. */
void print_json_rounded(json_t *value, int digits);

#endif
