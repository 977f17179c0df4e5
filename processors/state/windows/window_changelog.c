/*
 * The changelog of tumbling and hopping windows. See windows.h for its format.
 *
 * A task that restores the store reads the changelog from the first offset that a live slice needs.
 * So a slice that lives long must be written again from time to time, or the changelog could never
 * be shortened. Its entries are written again in pieces: in each write batch about as many bytes of
 * old rows as of changed rows.
 */
#include <errno.h>
#include <xxhash.h>

#include "processors/state/windows/spill/slice_spill.h"
#include "processors/state/windows/windows.h"
#include "protocol/base/mem.h"

enum {
    ROW_OVERHEAD = 32,       /* bytes of a changelog record besides its key and accumulator */
    OLD_ACCS_KEPT = 1 << 20, /* memory for old accumulators that stays allocated */
    KEY_SIZE = 8,            /* the suffix of a record's key: the slice's start */
    FROM_SIZE = 2,           /* the number of the first window */
    NUMBER_SIZE = 8,
    LENGTH_SIZE = 4,
    /* A slice is rewritten once the changelog since its oldest record exceeds REWRITE_AFTER records
     * and REWRITE_AFTER_ROWS times the number of rows in the store. */
    REWRITE_AFTER = 100000,
    REWRITE_AFTER_ROWS = 4,
};

/* ---- changes --------------------------------------------------------------------------------- */

void windows_note_dirty(struct windows *windows, struct slice *slice, uint32_t slot)
{
    struct slice_entry *entry = &slice->entries[slot];
    if (entry->dirty)
        return;
    entry->dirty = true;
    if (entry->stored == ENTRY_STORED)
        entry->stored = ENTRY_CHANGED;
    mem_grow(windows->dirty, &windows->dirty_capacity, windows->dirty_count + 1);
    windows->dirty[windows->dirty_count++] = (struct slice_place){ slice, slot };
    windows->base.store.dirty_bytes += ROW_OVERHEAD + entry->key_len;
}

void windows_undo_dirty(struct windows *windows)
{
    struct slice_place change = windows->dirty[--windows->dirty_count];
    struct slice_entry *entry = &change.slice->entries[change.slot];
    entry->dirty = false;
    windows->base.store.dirty_bytes -= ROW_OVERHEAD + entry->key_len;
}

void windows_clear_changes(struct state_store *store)
{
    struct windows *windows = container_of(store, struct windows, base.store);
    for (size_t i = 0; i < windows->dirty_count; i++)
        windows->dirty[i].slice->entries[windows->dirty[i].slot].dirty = false;
    windows->dirty_count = 0;
    store->dirty_bytes = 0;
    windows->old_accs.len = 0;
    if (windows->old_accs.capacity > OLD_ACCS_KEPT)
        out_done(&windows->old_accs);
}

/* ---- writing --------------------------------------------------------------------------------- */

struct window_writer {
    store_row_fn *each;
    void *context;
    uint8_t *key; /* memory for the longest key of a record */
    struct out value;
};

/* Append the value of an entry. With `bare`, omit the window number, as for a non-partial count. */
static void put_value(const struct slice *slice, uint32_t slot, bool bare, struct out *to)
{
    const struct slice_entry *entry = &slice->entries[slot];
    if (!bare)
        be_put16(out_add(to, FROM_SIZE), entry->from);
    if (!slice->accs) {
        be_put64(out_add(to, NUMBER_SIZE), (uint64_t)entry->number);
        return;
    }
    be_put32(out_add(to, LENGTH_SIZE), entry->acc->len);
    out_bytes(to, entry->acc->data, entry->acc->len);
}

/* Append all values that the slice has for the key of an entry. */
static void put_values(
    const struct windows *windows, const struct slice *slice, uint32_t slot, struct out *to)
{
    const struct slice_entry *entry = &slice->entries[slot];
    bool counts = windows->base.decl->kind == MR_STORE_WINDOW_COUNT;
    if (!slice->has_partial) {
        put_value(slice, slot, counts, to);
        return;
    }
    struct bytes key = slice_key(slice, entry);
    int64_t found = slice_find(slice, key, entry->hash, 0);
    if (found >= 0)
        put_value(slice, (uint32_t)found, counts, to);
    else if (counts)
        be_put64(out_add(to, NUMBER_SIZE), 0);
    if (found >= 0 && counts && slice->entries[found].number == 0)
        put_value(slice, (uint32_t)found, false, to);
    for (uint16_t from = 0; (found = slice_next_partial(slice, key, entry->hash, from)) >= 0;
         from = slice->entries[found].from)
        put_value(slice, (uint32_t)found, false, to);
}

size_t windows_write_row(struct window_writer *writer, const struct slice *slice, uint32_t slot)
{
    const struct slice_entry *entry = &slice->entries[slot];
    struct bytes key = slice_key(slice, entry);
    memcpy(writer->key, key.data, key.len);
    be_put64(writer->key + key.len, (uint64_t)slice->start);
    writer->value.len = 0;
    put_values(slice->owner, slice, slot, &writer->value);
    const struct store_row row = {
        .key = bytes_of(writer->key, key.len + KEY_SIZE),
        .value = bytes_of(writer->value.data, writer->value.len),
        .home = slice_home(slice, slot),
    };
    writer->each(writer->context, &row);
    return ROW_OVERHEAD + key.len + writer->value.len;
}

/* ---- writing old rows again ------------------------------------------------------------------ */

static void undo_rewrite(struct undo_entry *undo)
{
    struct slice *slice = undo->object;
    slice->log_offset = undo->a.number;
    slice->rewrite_left = (uint32_t)undo->b.number;
}

static const struct undo_kind rewrite_kind = { undo_rewrite, NULL };

/* Write entries of the slice to the changelog again, last one first, while rewrite_credit lasts.
 * Entries created after the rewrite began need no rewriting: their records are new. */
static void rewrite_slice(
    struct windows *windows, struct slice *slice, struct window_writer *writer)
{
    undo_log_add(windows->base.store.undo_log, &rewrite_kind, slice,
        (union undo_value){ .number = slice->log_offset },
        (union undo_value){ .number = slice->rewrite_left });
    if (!slice->rewrite_left) {
        slice->rewrite_left = (uint32_t)slice->count;
        slice->rewrite_from = windows->base.store.log_next;
    }
    while (slice->rewrite_left && windows->rewrite_credit > 0) {
        uint32_t slot = --slice->rewrite_left;
        if (!slice->entries[slot].dirty)
            windows->rewrite_credit -= (int64_t)windows_write_row(writer, slice, slot);
    }
    if (!slice->rewrite_left)
        slice->log_offset = slice->rewrite_from;
}

/* Return about how many rows a slice has. */
static uint64_t row_count(const struct slice *slice)
{
    return slice->stored.rows > slice->count ? slice->stored.rows : slice->count;
}

static void rewrite_old_slices(struct windows *windows, struct window_writer *writer)
{
    int64_t log_next = windows->base.store.log_next, after = 0;
    for (size_t i = 0; i < windows->count; i++)
        after += REWRITE_AFTER_ROWS * (int64_t)row_count(windows->live[i]);
    if (after < REWRITE_AFTER)
        after = REWRITE_AFTER;
    windows->rewrite_credit += (int64_t)windows->base.store.dirty_bytes;
    if (windows->spill)
        slice_spill_rewrite(
            windows, windows_changelog_start(&windows->base.store) <= log_next - after, writer);
    for (size_t i = 0; !windows->spill && i < windows->count && windows->rewrite_credit > 0; i++) {
        struct slice *slice = windows->live[i];
        if (slice->rewrite_left || log_next - slice->log_offset >= after)
            rewrite_slice(windows, slice, writer);
    }
    if (windows->rewrite_credit > 0)
        windows->rewrite_credit = 0; /* nothing is left to be written again */
}

void windows_each_change(struct state_store *store, store_row_fn *each, void *context)
{
    struct windows *windows = container_of(store, struct windows, base.store);
    uint8_t key[WINDOWS_KEY_MAX + KEY_SIZE];
    struct window_writer writer = { .each = each, .context = context, .key = key };
    for (size_t i = 0; i < windows->dirty_count; i++) {
        if (!windows->dirty[i].slice->dropped)
            (void)windows_write_row(&writer, windows->dirty[i].slice, windows->dirty[i].slot);
    }
    rewrite_old_slices(windows, &writer);
    out_done(&writer.value);
}

int64_t windows_changelog_start(const struct state_store *store)
{
    const struct windows *windows = container_of_const(store, struct windows, base.store);
    int64_t start = INT64_MAX;
    for (size_t i = 0; i < windows->count; i++) {
        if (windows->live[i]->log_offset < start)
            start = windows->live[i]->log_offset;
    }
    return start;
}

/* ---- restoring ------------------------------------------------------------------------------- */

struct value {
    uint16_t from;
    struct window_value value;
};

/* Read a value as put_value has written it. Returns false if it is not complete. */
static bool take_value(struct bytes *left, bool bare, bool acc, struct value *ret)
{
    size_t head = (bare ? 0 : FROM_SIZE) + (acc ? LENGTH_SIZE : NUMBER_SIZE);
    if (left->len < head)
        return false;
    const uint8_t *at = left->data + (bare ? 0 : FROM_SIZE);
    *ret = (struct value){ .from = bare ? 0 : be_get16(left->data) };
    if (acc)
        ret->value.acc = bytes_of(at + LENGTH_SIZE, be_get32(at));
    else
        ret->value.number = (int64_t)be_get64(at);
    if (left->len - head < ret->value.acc.len)
        return false;
    left->data += head + ret->value.acc.len;
    left->len -= head + ret->value.acc.len;
    return true;
}

/* Restore all values of a key in a slice. Returns false if the store can't have written them. */
static bool restore_values(
    struct windows *windows, struct slice *slice, struct bytes key, const struct store_row *row)
{
    bool bare = windows->base.decl->kind == MR_STORE_WINDOW_COUNT;
    int64_t last = windows_last_end(windows, slice->start);
    int64_t windows_max =
        (last - windows_first_end(windows, slice->start)) / windows->base.spec.step_ms;
    uint64_t hash = XXH3_64bits(key.data, key.len);
    struct bytes left = row->value;
    do {
        struct value value;
        if (!take_value(&left, bare, slice->accs, &value) || value.from > windows_max)
            return false;
        /* A leading count of 0 before other values may be only a placeholder. */
        bool unsure = bare && value.value.number == 0 && left.len;
        value.value.home = row->home;
        if (!unsure || slice_find(slice, key, hash, 0) >= 0) {
            /* The record replaces a row on disk, if there is one; so that is not looked up. */
            uint32_t slot = slice_put(slice, key, hash, value.from, &value.value);
            slice->entries[slot].stored = slice->stored.rows ? ENTRY_CHANGED : ENTRY_NEW;
        }
        bare = false;
    } while (left.len);
    return true;
}

int windows_restore(struct state_store *store, const struct store_row *row, int64_t offset)
{
    struct windows *windows = container_of(store, struct windows, base.store);
    struct bytes key = row->key;
    if (!key.data || key.len < KEY_SIZE || key.len > WINDOWS_KEY_MAX + KEY_SIZE || !row->value.data)
        return -EBADMSG;
    key.len -= KEY_SIZE;
    int64_t start = (int64_t)be_get64(key.data + key.len);
    if (!windows_is_slice_start(windows, start))
        return -EBADMSG;
    if (windows_last_end(windows, start) <= windows->base.closed_end)
        return 0;
    struct slice *slice = windows_get_slice(windows, start, offset);
    bool valid = restore_values(windows, slice, key, row);
    windows_count_bytes(windows, slice);
    return valid ? 0 : -EBADMSG;
}
