/* print_json.h - the output of --json. */
#ifndef TOOLS_PRINT_JSON_H
#define TOOLS_PRINT_JSON_H

#include <jansson.h>
#include <stdint.h>

/* Print `value` on stdout as one line, and release it. */
void print_json(json_t *value);
/* Like print_json, but with at most `digits` significant digits in real numbers. */
void print_json_rounded(json_t *value, int digits);

/* Return a JSON string, or null for NULL and for text that is not UTF-8. */
json_t *json_text(const char *text);
/* Return a JSON integer, or null for a negative number, which stands for "unknown". */
json_t *json_known(int64_t number);

#endif
