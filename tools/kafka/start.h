/* start.h - finds where to start reading each partition of a topic, and where to stop. */
#ifndef TOOLS_KAFKA_START_H
#define TOOLS_KAFKA_START_H

#include "tools/cli/interrupt.h"
#include "tools/cli/when.h"
#include "tools/kafka/session.h"

struct partition {
    int32_t id;
    int64_t start; /* an offset, or RD_KAFKA_OFFSET_BEGINNING */
    int64_t skip;  /* number of records to skip from `start` on */
    int64_t end;   /* the offset to stop before */
    bool known;    /* `end` is set */
    bool over;
};

/* Return the partition `id`, or NULL if there is none. */
struct partition *partition_find(struct partition *partitions, size_t count, int32_t id);

/* Set start, skip and end of each partition. `from` may be any position, and `to` an offset, a time
 * or the present end. A time means the first record that has this time or a later one; "the last N
 * records" are those before the end. Returns EXIT_DONE, or another exit code after printing an
 * error message. */
int start_find(struct session *session, rd_kafka_topic_t *topic, const struct when *from,
    const struct when *to, struct partition *partitions, size_t count,
    struct interrupt *interrupt) MUST_CHECK;

#endif
