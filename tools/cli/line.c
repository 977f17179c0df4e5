/* line.c - see line.h. */
#include "tools/cli/line.h"

#include "tools/cli/text.h"

void line_separator(const char *text, struct out *out)
{
    size_t before = out->len;

    if (text_unescape(text, out) == 0)
        return;
    out->len = before;
    out_text(out, text);
}

bool line_is_blank(struct bytes line, struct bytes separator)
{
    for (size_t i = 0; i < line.len;) {
        struct bytes rest = bytes_of(line.data + i, line.len - i);
        if (separator.len > 0 && bytes_begin_with(rest, separator))
            i += separator.len;
        else if (strchr(" \t\r", rest.data[0]) && rest.data[0])
            i++;
        else
            return false;
    }
    return true;
}

bool line_to_record(struct bytes line, struct bytes separator, struct record *ret)
{
    const uint8_t *at =
        separator.len > 0 ? memmem(line.data, line.len, separator.data, separator.len) : NULL;

    *ret = (struct record){
        .partition = -1, .offset = -1, .timestamp_ms = RECORD_TIME_OF_SENDING, .value = line
    };
    if (!at)
        return separator.len == 0;
    size_t key_len = (size_t)(at - line.data);
    ret->key = bytes_of(line.data, key_len);
    ret->value = bytes_of(at + separator.len, line.len - key_len - separator.len);
    return true;
}
