/* trim.h - removes the white space around a text. */
#ifndef PROTOCOL_TEXT_TRIM_H
#define PROTOCOL_TEXT_TRIM_H

#include "protocol/base/bytes.h"
#include "protocol/text/c_locale.h"

/* Remove blanks, tabs and line ends from both ends. */
static inline struct bytes text_trim(struct bytes text)
{
    while (text.len && c_isspace(text.data[0]))
        text = bytes_of(text.data + 1, text.len - 1);
    while (text.len && c_isspace(text.data[text.len - 1]))
        text.len--;
    return text;
}

#endif
