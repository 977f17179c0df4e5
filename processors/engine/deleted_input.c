/* See deleted_input.h. */
#include "processors/engine/deleted_input.h"

#include "processors/engine/engine.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"

static struct deleted_partition *get_partition(struct deleted_input *deleted, const struct log *log)
{
    for (size_t i = 0; i < deleted->count; i++) {
        struct deleted_partition *one = &deleted->partitions[i];
        if (uuid_equal(one->topic, log->topic->id) && one->partition == log->partition)
            return one;
    }
    mem_grow(deleted->partitions, &deleted->capacity, deleted->count + 1);
    deleted->partitions[deleted->count] =
        (struct deleted_partition){ log->topic->id, log->partition, 0 };
    return &deleted->partitions[deleted->count++];
}

void deleted_input_add(struct processor *processor, const struct log *log, int64_t position)
{
    struct deleted_input *deleted = &processor->deleted_input;
    struct deleted_partition *partition = get_partition(deleted, log);
    int64_t from = int64_max(position, partition->counted_to);
    if (from >= log->start_offset)
        return;
    deleted->offsets += log->start_offset - from;
    partition->counted_to = log->start_offset;
    platform_log(processor->owner->platform, LOG_WARNING,
        "processor '%s': %lld records of %s-%d, from offset %lld on, were deleted before they "
        "were processed",
        processor->name, (long long)(log->start_offset - from), log->topic->name, log->partition,
        (long long)from);
    processor_warn(processor, "deleted_input",
        "its results lack %lld offsets of its input, which were deleted before they were "
        "processed (the last in %s-%d)",
        (long long)deleted->offsets, log->topic->name, log->partition);
}
