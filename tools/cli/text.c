/* text.c - see text.h. */
#include "tools/cli/text.h"

#include <errno.h>

/* ---- JSON ----------------------------------------------------------------------------------- */

void text_json_string(struct out *out, struct bytes bytes)
{
    size_t from = 0;

    out_text(out, "\"");
    for (size_t i = 0; i < bytes.len; i++) {
        uint8_t c = bytes.data[i];
        if (c >= 0x20 && c != '"' && c != '\\')
            continue;
        out_bytes(out, bytes.data + from, i - from);
        from = i + 1;
        if (c == '"' || c == '\\')
            out_printf(out, "\\%c", c);
        else if (c == '\n')
            out_text(out, "\\n");
        else if (c == '\t')
            out_text(out, "\\t");
        else
            out_printf(out, "\\u%04x", c);
    }
    out_bytes(out, bytes.data + from, bytes.len - from);
    out_text(out, "\"");
}

/* ---- escapes -------------------------------------------------------------------------------- */

int text_unescape(const char *text, struct out *out)
{
    for (; *text; text++) {
        uint8_t byte = (uint8_t)*text;
        if (*text == '\\') {
            text++;
            switch (*text) {
            case 'n': byte = '\n'; break;
            case 'r': byte = '\r'; break;
            case 't': byte = '\t'; break;
            case '0': byte = '\0'; break;
            case '\\': byte = '\\'; break;
            case 'x':
                if (hex_value(text[1]) < 0 || hex_value(text[2]) < 0)
                    return -EINVAL;
                byte = (uint8_t)(hex_value(text[1]) << 4 | hex_value(text[2]));
                text += 2;
                break;
            default: return -EINVAL;
            }
        }
        out_bytes(out, &byte, 1);
    }
    return 0;
}
