/*
 * offset_expiry.h - deletes committed offsets that are too old (offsets.retention.minutes, or the
 * retention time that versions 2 to 4 of OffsetCommit can request), and groups without members and
 * offsets.
 *
 * A pass examines all groups. The next one begins offsets.retention.check.interval.ms later. A pass
 * is divided into small pieces, so that requests do not have to wait for its end.
 *
 * The kind of the group decides which offsets may expire, and when their retention begins (enum
 * group_retention). An offset is kept as long as an open transaction has a new offset for the same
 * partition. Offsets of deleted topics are deleted in any case.
 *
 * A reader of the embedded library is not a member of its group. Instead the reader puts a hold on
 * the group's offsets. The hold is recorded in their rows and keeps them from expiring. The
 * retention period begins when the reader is closed. If the broker stops or crashes first, the
 * period begins with the first pass that finds no such reader.
 *
 * There is one difference from Apache Kafka. For a classic group whose members have left, Kafka
 * compares only the time since the group became empty, so an offset can be deleted seconds after a
 * tool or a simple consumer has committed it. Here the commit itself must be old enough, too.
 */
#ifndef BROKER_GROUPS_OFFSET_EXPIRY_H
#define BROKER_GROUPS_OFFSET_EXPIRY_H

#include "protocol/base/list.h"

struct broker;
struct offset_expiry;

enum {
    EXPIRY_VISITS_MAX = 1000,                  /* groups and offsets examined between two pauses */
    EXPIRY_WRITE_BATCH_BYTES_MAX = 192 * 1024, /* approximate size of a write batch */
    EXPIRY_PAUSE_MS = 10,                      /* pause after each piece of a pass */
    EXPIRY_RETRY_MS = 100,                     /* wait after the write-ahead log was full */
    EXPIRY_TRANSACTIONS_PER_VISIT = 16,        /* this many open transactions count as one visit */
};

/* Start the timer for the first pass. The broker's coordinators must outlive the returned
 * object. */
struct offset_expiry *offset_expiry_create(struct broker *broker);
/* Cancel the timer and free the object. Does nothing if `expiry` is NULL. */
void offset_expiry_destroy(struct offset_expiry *expiry);

/* Keeps a group's offsets for some topics from expiring. The caller owns the names. */
struct offset_hold {
    struct list link; /* at shutdown, just unlink: the offsets stay marked as held */
    const char *group;
    char *const *topics;
    size_t topic_count;
};
void offset_expiry_hold(struct offset_expiry *expiry, struct offset_hold *hold);
void offset_expiry_release(struct offset_expiry *expiry, struct offset_hold *hold);

#endif
