/* text.c - see text.h. */
#include "tools/cli/text.h"

#include <errno.h>

#include "protocol/formats/json/json_write.h"

void text_json_string(struct out *out, struct bytes bytes)
{
    json_write_quoted(out, bytes, "\n\t");
}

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
