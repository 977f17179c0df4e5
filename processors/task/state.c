/* state.c - saves the state of the stores in changelogs and checkpoints, and restores it. */
#include "processors/task/step.h"

#include <errno.h>

#include "processors/state/home.h"
#include "processors/task/lookups.h"
#include "protocol/base/numbers.h"

/* ---- saving ---------------------------------------------------------------------------------- */

struct changelog_writer {
    struct task *task;
    const struct store_spec *spec;
    uint32_t target;
    int status;
};

static void append_change(void *context, const struct store_row *row)
{
    struct changelog_writer *writer = context;
    struct task *task = writer->task;
    /* Rows that can expire, and rows of tables, must be restored with their own time. */
    bool lives = writer->spec->ttl_ms || writer->spec->table;
    struct record_view record = {
        .timestamp = lives ? row->time : task->request.now_ms, .key = row->key, .value = row->value
    };
    if (writer->spec->window && writer->spec->window->kind == MR_WIN_SESSION)
        task_note_sessions(task, row->value);
    if (row->home != HOME_ROW_KEY) {
        uint8_t home[8];
        be_put64(home, row->home);
        task->scratch.len = 0;
        record_header_add(&task->scratch, bytes_text(HOME_HEADER), bytes_of(home, sizeof(home)));
        record.headers = bytes_of(task->scratch.data, task->scratch.len);
        record.header_count = 1;
    }
    task->spill.records++;
    task->spill.bytes += row->key.len + row->value.len;
    if (writer->status == 0)
        writer->status = outputs_append(&task->outputs, writer->target, task->index, &record,
            CODEC_NONE, task->request.targets[writer->target].size_max);
}

enum step_result task_append_changelogs(struct task *task)
{
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct state_store *rows = task->stores[i].rows;
        if (task->stores[i].spec->global)
            continue;
        struct changelog_writer writer = { task, task->stores[i].spec,
            task_target_changelog(task, i), 0 };
        rows->ops->each_change(rows, append_change, &writer);
        if (writer.status)
            return task_fail(task,
                "store '%s': an entry is larger than its changelog topic accepts "
                "(max.message.bytes %zu)",
                task->stores[i].spec->decl->name, task->request.targets[writer.target].size_max);
    }
    return STEP_OK;
}

static void update_saved_store(const struct task_store *store, struct task_checkpoint_store *saved)
{
    const struct window_store *windows = store->windows;
    *saved = (struct task_checkpoint_store){
        .name = bytes_text(store->spec->decl->name),
        .kind = store->spec->decl->kind,
        .version = store->spec->decl->version,
        .size_ms = windows ? windows->spec.size_ms : 0,
        .step_ms = windows ? windows->spec.step_ms : 0,
        .offset_ms = windows ? windows->spec.offset_ms : 0,
        .changelog = saved->changelog,
        .log_start = store->log_start,
        .closed_end = windows ? windows->closed_end : WINDOWS_NONE_CLOSED,
        .window_kind = windows ? windows->spec.kind : 0,
        .unreported = store->unreported || (windows && windows->ops->has_unreported &&
                                               windows->ops->has_unreported(windows)),
        .old_end = -1,
    };
    if (store->migration && !store->migration->cursor.done)
        migration_save(store->migration, saved);
}

void task_update_progress(struct task *task)
{
    struct task_checkpoint *progress = &task->result.progress;
    progress->seq = task->seq;
    progress->watermark = task->watermark;
    progress->counters = task->counters;
    progress->emitting = task->emission.active && !task->emission.early;
    progress->emitting_store = task->emission.store;
    progress->emitting_end = task->emission.id.end;
    progress->emitting_rows_done = task->emission.rows_done;
    progress->finish_at = task->finish_at;
    progress->finished = task->end_called;
    memcpy(progress->flush_ids, task->spill.ids, sizeof(progress->flush_ids));
    for (size_t i = 0; i < task->input_count; i++) {
        progress->inputs[i].position = task->inputs[i].reader.position;
        progress->inputs[i].time = task->inputs[i].time;
        progress->inputs[i].pending = bytes_of(
            task->pending.saved.data, task->pending.slot == i ? task->pending.saved.len : 0);
    }
    for (size_t i = 0; i < progress->store_count; i++)
        update_saved_store(&task->stores[i], &progress->stores[i]);
}

void task_write_checkpoint(struct task *task)
{
    task_name_next_flush(task);
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        if (store->migration && !store->migration->cursor.done)
            continue; /* the old rows are needed */
        int64_t start = store->rows->ops->changelog_start(store->rows);
        if (task->spill.ids[FLUSH_LAST] && task_store_spills(task, i))
            start = int64_min(start, store->log_flushed);
        if (store->migration && start < store->migration->new_begin)
            start = store->migration->new_begin;
        if (start < store->log_begin)
            start = store->log_begin;
        store->log_start = int64_min(start, task->request.log_next[i]);
    }
    task_update_progress(task);
    task_checkpoint_write(&task->result.progress, &task->result.checkpoint);
}

/* ---- restoring ------------------------------------------------------------------------------- */

static void restore_from(struct task_store *store, int64_t offset)
{
    store->changelog_reader.position = store->changelog_reader.rollback_position =
        store->log_begin = store->log_start = offset;
}

void task_set_changelog(struct task *task, size_t store, struct uuid id, int64_t start)
{
    restore_from(&task->stores[store], start);
    task->result.progress.stores[store].changelog = id;
    task->result.progress.stores[store].log_start = start;
}

static int apply_store_checkpoint(
    struct task *task, struct task_store *store, const struct task_checkpoint_store *saved)
{
    const mr_store_decl *decl = store->spec->decl;
    int64_t size_ms = store->windows ? store->windows->spec.size_ms : 0;
    int64_t step_ms = store->windows ? store->windows->spec.step_ms : 0;
    int64_t offset_ms = store->windows ? store->windows->spec.offset_ms : 0;
    bool same_windows =
        !saved->window_kind || !store->windows || saved->window_kind == store->windows->spec.kind;
    if (migration_is_possible(task, store, saved)) {
        store->migration = migration_create(saved, decl->name);
    } else if (saved->kind != decl->kind || saved->version != decl->version ||
               saved->size_ms != size_ms || saved->step_ms != step_ms || !same_windows) {
        (void)task_fail(task,
            "the state of store '%s' was written as kind %u, version %u, window %lld/%lld ms, but "
            "the store is now declared as kind %u, version %u, window %lld/%lld ms; to start "
            "without the old state, unload the processor with --forget",
            decl->name, saved->kind, saved->version, (long long)saved->size_ms,
            (long long)saved->step_ms, decl->kind, decl->version, (long long)size_ms,
            (long long)step_ms);
        return -EINVAL;
    } else if (saved->offset_ms != offset_ms) {
        (void)task_fail(task,
            "the state of store '%s' was written for windows with an offset of %lld ms, but the "
            "offset is now %lld ms; to start without the old state, unload the processor with "
            "--forget",
            decl->name, (long long)saved->offset_ms, (long long)offset_ms);
        return -EINVAL;
    }
    if (store->windows)
        store->windows->closed_end = saved->closed_end;
    store->unreported = store->windows && saved->unreported;
    restore_from(store, saved->log_start);
    return 0;
}

int task_apply_checkpoint(struct task *task, const struct task_checkpoint *checkpoint)
{
    task->seq = checkpoint->seq;
    task->watermark = checkpoint->watermark;
    task->finish_at = checkpoint->finish_at;
    task->end_called = checkpoint->finished;
    task->counters = checkpoint->counters;
    memcpy(task->spill.ids, checkpoint->flush_ids, sizeof(task->spill.ids));
    task_keep_versions(task, checkpoint);
    task_update_progress(task);
    for (size_t i = 0; i < checkpoint->store_count; i++) {
        const struct task_checkpoint_store *saved = &checkpoint->stores[i];
        struct task_store *store = NULL;
        for (size_t j = 0; j < task->settings->store_count; j++) {
            if (bytes_equal_text(saved->name, task->stores[j].spec->decl->name))
                store = &task->stores[j];
        }
        if (!store) {
            (void)task_fail(task,
                "there is state of a store '%.*s', which is no longer declared; to start without "
                "the old state, unload the processor with --forget",
                (int)saved->name.len, (const char *)saved->name.data);
            return -EINVAL;
        }
        int r = apply_store_checkpoint(task, store, saved);
        if (r)
            return r;
        int64_t end = checkpoint->emitting_end;
        if (checkpoint->emitting && checkpoint->emitting_store == i && store->windows)
            task->emission = (struct task_emission){ .active = true,
                .store = (uint16_t)(store - task->stores),
                .id = { .start = end - store->windows->spec.size_ms,
                    .end = end,
                    .closes = end + store->windows->spec.grace_ms },
                .rows_done = checkpoint->emitting_rows_done };
    }
    task_update_progress(task);
    return 0;
}

static enum step_result restore_store(struct task *task, struct task_store *store)
{
    enum input_reader_outcome outcome;
    while ((outcome = input_reader_peek(&store->changelog_reader, &task->compressor, false)) ==
           INPUT_READER_RECORD) {
        const struct record_view *head = &store->changelog_reader.head;
        struct store_row row = { head->key, head->value, head->timestamp, home_of_record(head) };
        int r = store->migration ? migration_restore(store->migration, &row, head->offset)
                                 : store->rows->ops->restore(store->rows, &row, head->offset);
        if (r)
            return task_fail(task,
                "changelog of store '%s': the record at offset %lld was not written by the "
                "processor; only the processor may produce to this topic",
                store->spec->decl->name, (long long)head->offset);
        task->spill.records++;
        task->spill.bytes += row.key.len + row.value.len;
        store->changelog_reader.position = head->offset + 1;
        input_reader_take(&store->changelog_reader);
    }
    if (outcome == INPUT_READER_BAD)
        return task_fail(task,
            "changelog of store '%s': the record batch at offset %lld is damaged",
            store->spec->decl->name, (long long)store->changelog_reader.position);
    input_reader_skip_gap(&store->changelog_reader);
    input_reader_commit(&store->changelog_reader);
    return STEP_OK;
}

enum step_result task_restore(struct task *task)
{
    enum step_result result = STEP_OK;
    for (size_t i = 0; i < task->settings->store_count && result == STEP_OK; i++)
        result = restore_store(task, &task->stores[i]);
    for (size_t i = 0; i < task->settings->store_count; i++)
        task->result.restored_to[i] = task->stores[i].changelog_reader.position;
    return result;
}
