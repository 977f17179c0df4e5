/*
 * targets.h - the arguments of `groups reset` and `topics trim`: partitions as "TOPIC" or
 * "TOPIC:PARTITION", and a position such as "earliest", 1000 or "-90s".
 *
 * The functions return EXIT_DONE, or another exit code after printing an error message.
 */
#ifndef TOOLS_KAFKA_TARGETS_H
#define TOOLS_KAFKA_TARGETS_H

#include "tools/cli/when.h"
#include "tools/kafka/offsets.h"

/* Parse the value of `option`: "earliest", "latest", an offset, or a time as in when.h. */
int targets_position(
    const struct common *common, const char *option, const char *text, struct when *ret) MUST_CHECK;
/* Add the partitions that `text` names. */
int targets_add_named(
    struct offsets *targets, struct session *session, const char *text) MUST_CHECK;
/* Sort the partitions, find their `low` and `high`, and set their `offset` to the position. An
 * offset above the end of a partition is an error. */
int targets_find(
    struct offsets *targets, struct session *session, const struct when *when) MUST_CHECK;

#endif
