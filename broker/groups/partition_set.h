/*
 * partition_set.h - a set of partitions, sorted by topic id and index: for example those that a
 * member owns, or those that it must revoke. Each partition also has the assignment epoch at which
 * the member got it. Comparisons ignore this epoch.
 *
 * A zeroed struct is a valid, empty set.
 */
#ifndef BROKER_GROUPS_PARTITION_SET_H
#define BROKER_GROUPS_PARTITION_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/kafka/topic_partition.h"

struct cursor;

/* A partition, and the assignment epoch at which the member got it. */
struct assigned_partition {
    struct topic_partition id;
    int32_t epoch;
};

struct partition_set {
    struct assigned_partition *items;
    size_t count, capacity;
};

void partition_set_done(struct partition_set *set);
void partition_set_clear(struct partition_set *set);
/* Append a partition. Partitions may be added in any order and more than once. Afterwards, call
 * partition_set_sort before using the set. */
void partition_set_add(
    struct partition_set *set, const struct uuid *topic, int32_t index, int32_t epoch);
void partition_set_sort(struct partition_set *set);
void partition_set_copy(struct partition_set *to, const struct partition_set *from);
/* Move the contents of `from` to `to`, and leave `from` empty. */
void partition_set_move(struct partition_set *to, struct partition_set *from);

/* Return the partition in the set, or NULL. */
const struct assigned_partition *partition_set_find(
    const struct partition_set *set, const struct uuid *topic, int32_t index);
bool partition_set_equal(const struct partition_set *a, const struct partition_set *b);
/* Return whether `whole` contains all partitions of `part`. */
bool partition_set_contains(const struct partition_set *whole, const struct partition_set *part);
/* Return whether the sets have a partition in common. */
bool partition_set_overlaps(const struct partition_set *a, const struct partition_set *b);
/* Remove the partitions that are not in `other`. */
void partition_set_intersect(struct partition_set *set, const struct partition_set *other);
/* Remove the partitions that are in `other`. */
void partition_set_subtract(struct partition_set *set, const struct partition_set *other);
/* Add the partitions of `other`. Those in both sets keep the epoch that they have in `set`. */
void partition_set_union(struct partition_set *set, const struct partition_set *other);

/* Return how many partitions, from items[from] on, belong to the topic of items[from]. Use this
 * function to iterate by topic. */
size_t partition_set_run(const struct partition_set *set, size_t from);

/* Serialize and deserialize a set for a stored row. The format is a u32 number of topics. Each
 * topic has a 16-byte id and a u32 number of partitions. Each partition has an i32 index and an i32
 * epoch. */
void partition_set_put(struct out *out, const struct partition_set *set);
void partition_set_read(struct cursor *cursor, struct partition_set *ret_set);

#endif
