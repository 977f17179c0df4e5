/* Limited buffers. See output.h. */
#include "protocol/formats/output.h"

#include <errno.h>

int output_status(const struct output *to)
{
    return to->no_memory ? -ENOMEM : -EBADMSG;
}

uint8_t *output_grow(struct output *to, size_t size)
{
    struct out *out = to->out;
    if (size > to->len_max - out->len)
        return NULL;
    if (size > out->capacity - out->len || !out->data) {
        /* At least double the buffer, so that the total cost of growing it is linear. */
        size_t more = size > out->capacity ? size : out->capacity;
        if (out_reserve(out, more + 64)) {
            to->no_memory = true;
            return NULL;
        }
    }
    return out->data + out->len;
}
