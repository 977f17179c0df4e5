/* Converts the rows of stores. See migrate.h. */
#include "processors/task/migrate.h"

#include "processors/task/step.h"
#include "protocol/base/mem.h"

/* ---- beginning ------------------------------------------------------------------------------- */

bool migration_is_possible(const struct task *task, const struct task_store *store,
    const struct task_checkpoint_store *saved)
{
    return task->processor->migrate && !store->spec->table &&
           saved->version < store->spec->decl->version;
}

struct migration *migration_create(const struct task_checkpoint_store *saved, const char *name)
{
    struct migration *migration = mem_zalloc(1, sizeof(*migration));
    migration->old = (mr_store_decl){
        .size = sizeof(mr_store_decl), .kind = saved->kind, .version = saved->version, .name = name
    };
    migration->size_ms = saved->size_ms;
    migration->step_ms = saved->step_ms;
    migration->offset_ms = saved->offset_ms;
    migration->window_kind = saved->window_kind;
    migration->old_end = saved->old_end;
    migration_create_rows(migration, saved->closed_end);
    return migration;
}

void migration_free(struct migration *migration)
{
    if (!migration)
        return;
    migration_free_rows(migration);
    undo_log_done(&migration->undo_log);
    mem_free(migration);
}

void migration_save(const struct migration *migration, struct task_checkpoint_store *to)
{
    to->kind = migration->old.kind;
    to->version = migration->old.version;
    to->size_ms = migration->size_ms;
    to->step_ms = migration->step_ms;
    to->offset_ms = migration->offset_ms;
    to->window_kind = migration->window_kind;
    to->old_end = migration->old_end;
}

bool migration_matches(const struct migration *migration, const struct task_checkpoint_store *saved)
{
    return saved->kind == migration->old.kind && saved->version == migration->old.version &&
           saved->size_ms == migration->size_ms && saved->step_ms == migration->step_ms &&
           saved->offset_ms == migration->offset_ms;
}

/* ---- the callback ---------------------------------------------------------------------------- */

void task_note_old_row(struct task *task)
{
    const struct migration *migration = task->stores[task->migrating].migration;
    if (task->current == 0 || task->current > task->call_max)
        return;
    const mr_row *row = &task->row_array[task->current - 1];
    task->record_home = 0;
    task->call_key = bytes_of((const uint8_t *)row->key.p, row->key.n);
    task->call_home = migration->homes[task->current - 1];
    task->call_time = migration->times[task->current - 1];
}

const struct window_old *task_old_window(const struct task *task, const struct task_store *store)
{
    const struct migration *migration = store->migration;
    const struct window_spec *spec = &store->windows->spec;
    bool has_slices = spec->kind != MR_WIN_SESSION && spec->kind != MR_WIN_SLIDE;
    bool same_slices = spec->size_ms == migration->size_ms && spec->step_ms == migration->step_ms &&
                       spec->offset_ms == migration->offset_ms;
    if (!task->current || spec->kind != migration->window_kind || (has_slices && !same_slices))
        return NULL;
    return &migration->windows[task->current - 1];
}

/* Pass the next old rows of the store task->migrating to the plugin. */
static enum step_result call_migrate(struct task *task)
{
    struct migration *migration = task->stores[task->migrating].migration;
    struct migration_cursor before = migration->cursor;
    uint32_t count = 0;
    while (count < MIGRATION_ROWS && migration_next_row(migration, count, &task->row_array[count]))
        count++;
    if (!count)
        return STEP_OK;
    task_enter(task, CALL_MIGRATE);
    task->call_time = 0;
    task->call_max = count;
    task->stage->rows = (mr_rows){ .size = sizeof(mr_rows),
        .n = count,
        .flags = (before.begun ? 0u : MR_ROWS_FIRST) | (count < MIGRATION_ROWS ? MR_ROWS_LAST : 0u),
        .rows = task->row_array };
    enum step_result result = STEP_OK;
    while (result == STEP_OK && task->stage->rows.next < task->call_max) {
        int verdict = task->processor->migrate(
            &task->handle, (uint16_t)task->migrating, &migration->old, &task->stage->rows);
        result = task_judge_rows(task, verdict, (uint16_t)task->migrating);
    }
    /* If the call ended early because the write batch is full, the untaken rows are passed
     * again. */
    if (result == STEP_OK || result == STEP_FULL) {
        mr_row skipped;
        migration->cursor = before;
        for (uint32_t i = 0; i < task->stage->rows.next; i++)
            (void)migration_next_row(migration, i, &skipped);
    }
    task_leave(task);
    return task_renew_instance(task, result);
}

enum step_result task_migrate(struct task *task)
{
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct migration *migration = task->stores[i].migration;
        if (!migration)
            continue;
        task->migrating = i;
        if (migration->old_end < 0)
            migration->old_end = task->request.log_next[i];
        if (!migration->cursor.begun)
            migration->new_begin = task->request.log_next[i];
        while (!migration->cursor.done) {
            if (task_is_full(task))
                return STEP_FULL;
            enum step_result result = call_migrate(task);
            if (result != STEP_OK)
                return result;
        }
    }
    return STEP_OK;
}

void task_begin_migration(struct task *task)
{
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        if (store->migration && store->migration->cursor.done) {
            store->log_begin = store->migration->new_begin;
            migration_free(store->migration);
            store->migration = NULL;
        }
        if (store->migration)
            store->migration->rollback_cursor = store->migration->cursor;
    }
}

void task_undo_migration(struct task *task)
{
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct migration *migration = task->stores[i].migration;
        if (migration)
            migration->cursor = migration->rollback_cursor;
    }
}
