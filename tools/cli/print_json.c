/* print_json.c - see print_json.h. */
#include "tools/cli/print_json.h"

#include "protocol/text/terminal.h"

static int append(const char *text, size_t len, void *out)
{
    out_bytes(out, text, len);
    return 0;
}

void print_json_rounded(json_t *value, int digits)
{
    struct out text = { 0 };

    (void)json_dump_callback(value, append, &text, JSON_COMPACT | JSON_REAL_PRECISION(digits));
    terminal_json(bytes_or_empty(bytes_of(text.data, text.len)));
    out_done(&text);
    json_decref(value);
}

void print_json(json_t *value)
{
    print_json_rounded(value, 0); /* the default of jansson: 17 */
}

json_t *json_text(const char *text)
{
    json_t *string = text ? json_string(text) : NULL;

    return string ? string : json_null();
}

json_t *json_known(int64_t number)
{
    return number < 0 ? json_null() : json_integer(number);
}
