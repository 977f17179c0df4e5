/*
 * Drops the rows of a key-value table whose time to live has ended.
 *
 * For each chunk of its memory the table keeps the oldest and the newest time of the rows in it.
 * Rows that were stored in sequence are adjacent, so the rows of a chunk usually expire at nearly
 * the same time, and one visit drops them all. If their times differ more, the chunk is visited
 * CHECKS times per time to live. Within that time each row either changes or is dropped, so the
 * cost per change is bounded too.
 */
#include "processors/state/tables/kv_row.h"
#include "protocol/base/mem.h"

enum {
    CHECKS = 8,
    VISITS = 1 << 18, /* a call starts no further chunk after visiting this many rows */
    REMOVE_AHEAD = 16,
};

struct kv_age {
    int64_t oldest, newest; /* no row of the chunk is older or newer */
    int64_t checked;        /* all rows of this time or older were dropped */
};

static const struct kv_age no_rows = { INT64_MAX, INT64_MIN, INT64_MAX };

void kv_note_time(struct kv_table *table, block_ref row, int64_t time)
{
    size_t chunk = row >> BLOCK_UNIT_BITS;
    if (chunk >= table->age_count) {
        mem_grow(table->ages, &table->age_capacity, chunk + 1);
        while (table->age_count <= chunk)
            table->ages[table->age_count++] = no_rows;
    }
    struct kv_age *age = &table->ages[chunk];
    if (time < age->oldest)
        age->oldest = time;
    if (time > age->newest)
        age->newest = time;
    if (age->checked == INT64_MAX)
        age->checked = time;
}

static bool is_in(block_ref row, size_t chunk)
{
    return row && row >> BLOCK_UNIT_BITS == chunk;
}

/* Drop the rows of a chunk that are not newer than `last`. Returns the number of visited rows. */
static size_t check_chunk(struct kv_table *table, size_t chunk, int64_t last)
{
    block_ref gone[REMOVE_AHEAD];
    size_t count = 0, visits = 0;
    struct kv_age age = no_rows;
    block_ref ref = blocks_next(&table->rows, (block_ref)(chunk << BLOCK_UNIT_BITS));
    for (; is_in(ref, chunk); visits++) {
        const struct kv_row *row = kv_row_at(table, ref);
        if (row->time <= last) {
            gone[count++] = ref;
            kv_index_prefetch(table, kv_hash(kv_row_key(row)));
        } else {
            age.oldest = row->time < age.oldest ? row->time : age.oldest;
            age.newest = row->time > age.newest ? row->time : age.newest;
            age.checked = last;
        }
        ref = blocks_next(&table->rows, ref);
        if (count == REMOVE_AHEAD || !is_in(ref, chunk)) {
            while (count > 0)
                kv_remove_row(table, gone[--count]);
        }
    }
    table->ages[chunk] = age;
    return visits;
}

void kv_table_expire(struct kv_table *table, int64_t time)
{
    int64_t last = time - table->ttl_ms;
    if (!table->ttl_ms || time < table->now)
        return;
    kv_finish_restore(table);
    table->now = time;
    if (table->spill) { /* the rows in memory must go on hiding those in the map */
        spill_expire(table->spill, time);
        return;
    }
    size_t visits = 0;
    for (size_t i = 0; i < table->age_count && visits < VISITS; i++) {
        const struct kv_age *age = &table->ages[i];
        if (age->oldest > last ||
            (age->newest > last && last - age->checked < table->ttl_ms / CHECKS))
            continue;
        visits += check_chunk(table, i, last);
    }
    kv_log_drop_parts(&table->log);
}
