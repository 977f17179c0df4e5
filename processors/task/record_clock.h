/*
 * record_clock.h - the clock of a record in an internal topic (MR_TOPIC_INTERNAL).
 *
 * Whether a record is late depends on the time that its partition had reached. In an internal
 * topic, the records of several partitions and tasks are mixed. So an out-of-order record carries
 * the time of its source partition, its "clock", in its first header. Without this header, the
 * clock is the record's own timestamp.
 */
#ifndef PROCESSORS_RECORD_CLOCK_H
#define PROCESSORS_RECORD_CLOCK_H

#include <string.h>

#include "protocol/kafka/record.h"

#define RECORD_CLOCK_HEADER "millrace.clock"

/* Append the clock header to `headers`. It must be the first header. */
static inline void record_clock_write(struct out *headers, int64_t clock)
{
    uint8_t value[8];
    be_put64(value, (uint64_t)clock);
    record_header_add(headers, bytes_text(RECORD_CLOCK_HEADER), bytes_of(value, sizeof(value)));
}

/* Return the clock of a record, and remove the header from it. */
static inline int64_t record_clock_take(struct record_view *record)
{
    struct bytes left = record->headers;
    struct record_header header;
    if (!record->header_count || !record_header_next(&left, &header) ||
        !bytes_equal_text(header.key, RECORD_CLOCK_HEADER) || header.value.len != 8)
        return record->timestamp;
    record->headers = left;
    record->header_count--;
    int64_t clock = (int64_t)be_get64(header.value.data);
    return clock > record->timestamp ? clock : record->timestamp;
}

#endif
