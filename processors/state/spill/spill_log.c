/*
 * Keeps the changelog of a store with rows on disk short. See spill.h.
 *
 * The store does not know where the latest record of each row is. The start of the needed changelog
 * advances in two ways that do without this:
 *
 *  - The changelog is divided into parts, each with the greatest time of its rows. When this time
 *    has expired, the oldest part is dropped.
 *  - If a flush finds the changelog LOG_FACTOR times as large as the rows, the next write batches
 *    write all rows of the map again, each as many bytes as it changes. After that the changelog
 *    begins at this flush. So it has at most about LOG_FACTOR + 2 records for each row, and
 *    1 / (LOG_FACTOR - 1) additional ones are written for each change.
 */
#include "processors/state/spill/spill_internal.h"
#include "protocol/base/numbers.h"

enum {
    LOG_FACTOR = 4,
    PARTS_WANTED = 16,
    STEPS_OF_SHORT = 16, /* a cursor is opened for at least this share of spec.short_bytes */
};

/* ---- parts ----------------------------------------------------------------------------------- */

static int64_t log_bytes(const struct spill_state *state)
{
    return state->part_count ? state->end.bytes - state->parts[0].begin.bytes : 0;
}

static void remove_part(struct spill_state *state, int64_t index)
{
    struct spill_part *part = &state->parts[index];
    memmove(part, part + 1, (size_t)(--state->part_count - index) * sizeof(*part));
}

/* Merge the two adjacent parts that are the smallest together. */
static void merge_parts(struct spill_state *state)
{
    struct spill_part *parts = state->parts;
    int64_t best = 0;
    for (int64_t i = 1; i + 2 < state->part_count; i++) {
        if (parts[i + 2].begin.bytes - parts[i].begin.bytes <
            parts[best + 2].begin.bytes - parts[best].begin.bytes)
            best = i;
    }
    parts[best].newest = int64_max(parts[best].newest, parts[best + 1].newest);
    remove_part(state, best + 1);
}

void spill_note_records(struct store_spill *spill, int64_t offset, size_t bytes, int64_t time)
{
    struct spill_state *state = &spill->state;
    state->end.offset = offset;
    if (!state->part_count || state->end.bytes - state->parts[state->part_count - 1].begin.bytes >
                                  log_bytes(state) / PARTS_WANTED) {
        if (state->part_count == SPILL_PARTS)
            merge_parts(state);
        state->parts[state->part_count++] = (struct spill_part){ state->end, time };
    }
    struct spill_part *last = &state->parts[state->part_count - 1];
    last->newest = int64_max(last->newest, time);
    state->end.bytes += (int64_t)bytes;
}

void spill_log_expire(struct store_spill *spill)
{
    while (spill->state.part_count && spill_is_gone(spill, spill->state.parts[0].newest))
        remove_part(&spill->state, 0);
}

/* Drop the changelog before a mark. */
static void drop_before(struct spill_state *state, struct spill_mark mark)
{
    while (state->part_count > 1 && state->parts[1].begin.bytes <= mark.bytes)
        remove_part(state, 0);
    if (state->part_count && state->parts[0].begin.bytes < mark.bytes)
        state->parts[0].begin = mark;
}

int64_t spill_changelog_start(const struct store_spill *spill)
{
    return spill->state.part_count ? spill->state.parts[0].begin.offset : INT64_MAX;
}

/* ---- writing rows again ---------------------------------------------------------------------- */

void spill_log_flushed(struct store_spill *spill)
{
    struct spill_state *state = &spill->state;
    if (state->rewrite_bytes)
        return; /* it has begun */
    state->rewriting =
        log_bytes(state) > (int64_t)spill->spec.short_bytes + LOG_FACTOR * state->row_bytes;
    state->rewrite_begin = state->end;
}

static void undo_rewrite(struct undo_entry *undo)
{
    struct store_spill *spill = undo->object;
    spill->rewritten.valid = false;
}

static const struct undo_kind rewrite_kind = { undo_rewrite, NULL };

/* Pass the next rows to `write`, as long as there is credit for them. */
static void rewrite_rows(struct store_spill *spill, spill_rewrite_fn *write, void *context)
{
    struct spill_rewritten *done = &spill->rewritten;
    struct disk_cursor *cursor = spill_open_cursor(
        spill, (struct disk_range){ .low = spill_bytes(&spill->rewrite_from) }, false);
    struct store_row row;
    bool more;
    while (
        (more = spill_next_row(spill, cursor, &row)) && spill_record_size(&row) <= done->credit) {
        size_t size = spill_record_size(&row);
        done->credit -= size;
        done->visited += size;
        if (spill_is_gone(spill, row.time) || !write(context, &row))
            continue;
        done->written += size;
        done->newest = int64_max(done->newest, row.time);
    }
    if (more)
        spill_copy(&done->from, row.key);
    done->done = !more;
    disk_cursor_close(cursor);
}

void spill_rewrite(struct store_spill *spill, spill_rewrite_fn *write, void *context)
{
    struct spill_rewritten *done = &spill->rewritten;
    if (!spill->state.rewriting || !spill->store->dirty_bytes)
        return;
    undo_log_add(spill->store->undo_log, &rewrite_kind, spill, (union undo_value){ 0 },
        (union undo_value){ 0 });
    *done = (struct spill_rewritten){ .valid = true,
        .credit = spill->credit + spill->store->dirty_bytes,
        .newest = INT64_MIN,
        .from = done->from };
    if (done->credit >= spill->spec.short_bytes / STEPS_OF_SHORT)
        rewrite_rows(spill, write, context);
}

void spill_clear_changes(struct store_spill *spill)
{
    struct spill_state *state = &spill->state;
    struct spill_rewritten *done = &spill->rewritten;
    if (!done->valid)
        return;
    done->valid = false;
    spill->credit = done->credit;
    state->rewrite_bytes += (int64_t)done->visited;
    if (done->written)
        spill_note_records(spill, spill->store->log_next, done->written, done->newest);
    if (done->done) {
        drop_before(state, state->rewrite_begin);
        state->row_bytes = state->rewrite_bytes;
        state->rewriting = state->rewrite_bytes = 0;
        spill->rewrite_from.len = spill->credit = 0;
    } else if (done->visited) {
        spill_copy(&spill->rewrite_from, spill_bytes(&done->from));
    }
}
