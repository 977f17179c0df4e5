/*
 * channel.h - sends and receives whole messages on the socket between the broker and a worker
 * process.
 *
 *     u32 type | u32 length of head | u32 length of data | head | data
 *
 * `head` has fields (cursor_sized.h), `data` has record batches. The two are separate so that
 * record batches are received directly into the memory in which they stay. The functions block.
 * They return 0 or -errno; -ECONNRESET means that the other process has ended.
 */
#ifndef PROCESSORS_ISOLATION_CHANNEL_H
#define PROCESSORS_ISOLATION_CHANNEL_H

#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

struct channel_header {
    uint32_t type, head_len, data_len;
};

int channel_send(int fd, uint32_t type, struct bytes head, struct bytes data) MUST_CHECK;
/* Receive the header of the next message into *ret and its fields into `head`. Returns -EBADMSG if
 * the fields have more than `head_max` bytes. If ret->data_len is not 0, call channel_receive_data
 * next. */
int channel_receive(
    int fd, struct channel_header *ret, struct out *head, size_t head_max) MUST_CHECK;
int channel_receive_data(int fd, void *to, size_t len) MUST_CHECK;

#endif
