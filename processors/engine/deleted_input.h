/* deleted_input.h - counts the offsets that were deleted before a processor had processed them. */
#ifndef PROCESSORS_ENGINE_DELETED_INPUT_H
#define PROCESSORS_ENGINE_DELETED_INPUT_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/kafka/uuid.h"

struct log;
struct processor;

/* A zeroed struct is empty. The owner frees `partitions`. */
struct deleted_input {
    struct deleted_partition {
        struct uuid topic;
        int32_t partition;
        int64_t counted_to;
    } * partitions;
    size_t count, capacity;
    int64_t offsets; /* of all partitions */
};

/* Count the offsets from `position` to the start of the log, and set the warning about them. Each
 * counts once, even if several tasks miss it, or one task again after a restart. */
void deleted_input_add(struct processor *processor, const struct log *log, int64_t position);

#endif
