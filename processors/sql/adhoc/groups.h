/* groups.h - the groups of an ad-hoc query, in a hash table. */
#ifndef SQL_GROUPS_H
#define SQL_GROUPS_H

#include "processors/sql/adhoc/group_table.h"
#include "processors/sql/rows/aggregate.h"

/* The values that an aggregate keeps in addition to its cell (see aggregate.h). Entries are
 * appended, and sorted from time to time. */
struct sql_list {
    struct out entries;
    size_t ordered; /* how many bytes at the start are sorted and distinct */
};

/* Add an entry to a list, and sort the list if it has grown enough. */
void sql_list_add(const struct sql_aggregate *aggregate, struct sql_list *list, struct bytes entry);
/* Return the entries in order. They are valid until the list changes. */
struct sql_entries sql_list_entries(const struct sql_aggregate *aggregate, struct sql_list *list);

enum { GROUPS_PENDING = 16, GROUPS_VALUES = 8 };

/* The key of a group is the sql_write_sortable of the values of GROUP BY. Its value is one of
 *   int64_t counts[]         if all aggregates, at most GROUPS_VALUES, are COUNT without DISTINCT
 *   struct sql_cell cells[], then struct sql_list lists[] if an aggregate has a list
 * with an element for each aggregate. */
struct sql_groups {
    struct sql_run *run;
    const struct sql_aggregates *aggregates;
    struct group_table table;
    bool counts;
    /* If not NULL, each aggregate has its own `record` for sql_groups_add here. */
    const struct sql_value *records;
    struct out key, entry;
    /* Rows whose groups are being prefetched. They are added a few rows later. */
    struct sql_pending {
        uint32_t hash; /* not set in the newest row */
        struct out key;
        struct sql_value values[GROUPS_VALUES];
    } pending[GROUPS_PENDING];
    size_t pending_first, pending_count;
};

void sql_groups_init(
    struct sql_groups *groups, struct sql_run *run, const struct sql_aggregates *aggregates);
void sql_groups_done(struct sql_groups *groups);
/* Add the row of the frame. Returns false if the memory of the query is used up. */
bool sql_groups_add(
    struct sql_groups *groups, struct sql_frame *frame, const struct sql_value record[3]);
/* Add the rows that are still pending. Returns false if memory is used up. */
bool sql_groups_finish(struct sql_groups *groups);
/* Add the single group that a query without GROUP BY has, even if it has no rows. Returns false if
 * memory is used up. */
bool sql_groups_add_total(struct sql_groups *groups);
/* Merge all groups of `from`, which may then be freed. Returns false if memory is used up. */
bool sql_groups_merge(struct sql_groups *groups, const struct sql_groups *from);
/* Return the list that a group has for one aggregate, and its cell in *ret_cell. */
struct sql_entries sql_group_state(const struct sql_groups *groups, struct sql_group *group,
    size_t index, struct sql_cell *ret_cell);
/* Compute the values of the aggregates. */
void sql_group_values(const struct sql_groups *groups, struct sql_group *group,
    struct sql_frame *frame, struct sql_value *ret);

#endif
