/* characters.h - what the functions of texts share: UTF-8, searching, and results. */
#ifndef SQL_CHARACTERS_H
#define SQL_CHARACTERS_H

#include "processors/sql/functions/functions.h"

/* The steps that a function may take for one row if they grow with the product of two lengths. */
#define SQL_TEXT_STEPS_MAX UINT64_C(200000000)

static inline bool starts_character(char c)
{
    return ((uint8_t)c & 0xc0) != 0x80;
}
/* Return the position after the character at `at`. */
static inline size_t character_end(struct sql_value text, size_t at)
{
    do
        at++;
    while (at < text.n && !starts_character(text.p[at]));
    return at;
}
int64_t characters_count(struct sql_value text);
/* Return the position of the character with this index, or the length of the text. */
size_t character_position(struct sql_value text, int64_t index);
/* Return the characters from index `from` on, at most `count`. Both can be outside of the text. */
struct sql_value characters_slice(struct sql_value text, int64_t from, int64_t count);
/* Return the code of the character at *at, and move *at to its end. */
unsigned character_take(struct sql_value text, size_t *at);
void character_write(struct out *out, unsigned code);
/* Return the codes of all characters, in the memory of the frame. */
uint32_t *characters_decode(struct sql_frame *frame, struct sql_value text, size_t *ret_count);
/* Make sure that frame->locale is set. Returns false after it has failed the row. */
bool characters_need_locale(struct sql_frame *frame);
/* Change the case of all letters. The locale of the process does not matter. */
struct sql_value characters_in_case(struct sql_frame *frame, struct sql_value text, bool upper);

/* Find `part` from a position on. Returns its position, or the length of the text if it is not
 * there or empty. */
size_t sql_text_find(struct sql_value text, struct sql_value part, size_t from);
/* Like sql_text_result, but also free the buffer. */
struct sql_value sql_out_result(struct sql_frame *frame, struct out *text);
/* Fail the row because a function needs more than SQL_TEXT_STEPS_MAX steps. */
struct sql_value sql_too_many_steps(const struct sql_expr *expr, struct sql_frame *frame);

#endif
