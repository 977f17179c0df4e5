/* write_buffer.h - collects the writes of a flush, and returns them in the order of their keys. */
#ifndef PROCESSORS_STATE_DISK_WRITE_BUFFER_H
#define PROCESSORS_STATE_DISK_WRITE_BUFFER_H

#include "protocol/base/bytes.h"

/* A zeroed struct is empty. */
struct write_buffer {
    struct out data;
    size_t count;
};

/* Add a write of the key that consists of `prefix` (big-endian) and `key`. value.data NULL: the key
 * is deleted. */
void write_buffer_add(
    struct write_buffer *buffer, uint16_t prefix, struct bytes key, struct bytes value);
/* Call `each` with the last write of each key, in ascending order, until it returns false. */
void write_buffer_each(const struct write_buffer *buffer,
    bool (*each)(void *context, struct bytes key, struct bytes value), void *context);
/* Free the memory. The buffer is then empty. */
void write_buffer_done(struct write_buffer *buffer);

#endif
