/* base64.h - bytes as text: base64 (RFC 4648). */
#ifndef PROTOCOL_TEXT_BASE64_H
#define PROTOCOL_TEXT_BASE64_H

#include "protocol/base/bytes.h"

/* Append the text for `bytes`, with padding. */
void base64_write(struct out *out, struct bytes bytes);
/* Decode a text. Returns 0, or -EINVAL if `text` is not exactly what base64_write writes for the
 * decoded bytes. `to` must have room for text.len / 4 * 3 bytes. */
int base64_read(struct bytes text, uint8_t *to, size_t *ret_len) MUST_CHECK;
/* Decode a text with the alphabet for URLs ('-' and '_' for '+' and '/') and without padding.
 * Returns 0, or -EINVAL if it is malformed. `to` must have room for text.len bytes. */
int base64_read_url(struct bytes text, uint8_t *to, size_t *ret_len) MUST_CHECK;

#endif
