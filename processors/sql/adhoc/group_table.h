/*
 * group_table.h - the groups of an ad-hoc query by their keys.
 *
 * With many groups, cache misses take most of the time of a query. So slots are small, and the data
 * that a row updates lies in one cache line. The caller can prefetch that line.
 */
#ifndef SQL_GROUP_TABLE_H
#define SQL_GROUP_TABLE_H

#include "processors/sql/adhoc/run.h"

/* A group: its key, then `value_size` bytes, which are zero at first. */
struct sql_group {
    uint32_t key_len;
    uint8_t key[];
};

struct group_table {
    struct sql_run *run;
    size_t value_size, value_align; /* at most 16 */
    size_t unit;                    /* the size of a group is a multiple of this */
    struct group_block {
        uint8_t *data; /* aligned to a cache line */
        size_t used, size;
        void *memory;
    } * blocks;
    size_t block_count, block_capacity;
    struct group_slot {
        uint32_t hash;
        uint32_t group; /* see group_at; 0: the slot is free */
    } * slots;
    size_t count, capacity;
};

void group_table_init(
    struct group_table *table, struct sql_run *run, size_t value_size, size_t value_align);
void group_table_done(struct group_table *table);
uint32_t group_table_hash(struct bytes key);
/* Return the group with this key, adding it if it is new. Returns NULL if memory is used up. */
struct sql_group *group_table_find(struct group_table *table, struct bytes key, uint32_t hash);
/* Prefetch the slot for a hash. */
void group_table_load_slot(const struct group_table *table, uint32_t hash);
/* Prefetch the group that is probably the one with this hash. Its slot should be in the cache. */
void group_table_load_group(const struct group_table *table, uint32_t hash);

/* Return the value of a group, which follows its key. */
static inline void *group_value(const struct group_table *table, struct sql_group *group)
{
    size_t at = offsetof(struct sql_group, key) + group->key_len;
    return (uint8_t *)group + ((at + table->value_align - 1) & ~(table->value_align - 1));
}

/* An iterator over the groups, in the order in which they were added. Zero it to start. */
struct group_cursor {
    size_t block, at;
};
/* Return the next group; NULL at the end. */
struct sql_group *group_table_next(const struct group_table *table, struct group_cursor *cursor);

#endif
