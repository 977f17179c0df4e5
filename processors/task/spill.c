/*
 * See spill.h. The first flush comes when the stores take half of the task's memory, because a
 * flush copies what it writes. From then on the rows get 3/8. The cache of the files and the
 * filters of the stores get half. The rest is for that copy.
 *
 * A label is:    u64 id | u64 hash of the declarations | i64 changelog offset of each store
 */
#include "processors/task/spill.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "processors/state/disk/disk_files.h"
#include "processors/state/disk/disk_state.h"
#include "processors/task/step.h"
#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum {
    FILES_VERSION = 1, /* raise it when a store changes what it writes into its map */
    /* A restart replays the changelogs since the last flush, which should take under a second. */
    REPLAY_RECORDS_MAX = 200000,
    REPLAY_BYTES_MAX = 32 << 20,
    /* By default the tasks of a worker share this much, so that it stays within 256 MiB. */
    WORKER_BYTES = 144 << 20,
    WORKER_OTHER_BYTES = 64 << 20, /* what they leave of a lower limit */
    TASK_BYTES_MIN = 16 << 20,
    STEP_BYTES_MIN = 1 << 20, /* a write batch may add this much, or 1/8 of the task's memory */
};

static size_t task_memory(const struct task *task)
{
    const struct task_disk *config = &task->spill.config;
    size_t all = WORKER_BYTES;
    if (config->memory_max && config->memory_max < WORKER_BYTES + WORKER_OTHER_BYTES)
        all = config->memory_max > WORKER_OTHER_BYTES
                  ? (size_t)config->memory_max - WORKER_OTHER_BYTES
                  : 0;
    size_t share = all / (config->tasks ? config->tasks : 1);
    if (task->settings->has_state_bytes_max)
        return (size_t)task->settings->state_bytes_max;
    return share > TASK_BYTES_MIN ? share : TASK_BYTES_MIN;
}

/* Return whether all stores have their own filter (spill_filter.c). Window stores have none. */
static bool stores_have_filters(const struct task *task)
{
    for (size_t i = 0; i < task->settings->store_count; i++) {
        if (task->stores[i].windows)
            return false;
    }
    return true;
}

/* Return the memory for these filters. A store without one needs a larger cache instead, for the
 * filters in the files. */
static size_t filter_memory(const struct task *task)
{
    return task_memory(task) / (stores_have_filters(task) ? 4 : 8);
}

static void disable(struct task *task, const char *why)
{
    task->spill.enabled = false;
    task->spill.why_disabled = mem_strdup(why);
    char *line = mem_printf("its state can't move to disk: %s", why);
    task_host.log(&task->handle, MR_LOG_WARNING, line);
    mem_free(line);
}

void task_use_disk(struct task *task, const struct task_disk *disk)
{
    struct task_spill *spill = &task->spill;
    CHECK(!spill->enabled && !spill->path);
    spill->config = *disk;
    spill->config.path = spill->path = disk->path ? mem_strdup(disk->path) : NULL;
    spill->enabled = true;
    spill->evict_at = task_memory(task) / 2;
    if (disk->access == TASK_DISK_DENIED)
        disable(task, "its worker process can't be confined to a directory (see Landlock)");
}

const struct task_disk *task_disk(const struct task *task)
{
    return &task->spill.config;
}

bool task_store_spills(const struct task *task, size_t store)
{
    const struct task_store *own = &task->stores[store];
    return task->spill.enabled && own->rows->ops->attach &&
           own->spec->global == (task->index == TASK_GLOBAL);
}

/* Return the old rows of a store that is being converted, if they can move to disk; or NULL. */
static struct state_store *old_rows(const struct task *task, size_t store)
{
    const struct migration *migration = task->stores[store].migration;
    return migration && migration->rows && task_store_spills(task, store) ? &migration->rows->store
                                                                          : NULL;
}

static struct disk_map *old_rows_map(const struct task *task, size_t store)
{
    return disk_state_map(task->spill.state, (uint16_t)(task->settings->store_count + store));
}

size_t task_store_bytes(const struct task *task, bool spilling)
{
    size_t bytes = 0;
    for (size_t i = 0; i < task->settings->store_count; i++) {
        const struct state_store *old = spilling ? old_rows(task, i) : NULL;
        bytes += task_store_spills(task, i) == spilling ? task->stores[i].rows->bytes : 0;
        bytes += old ? old->bytes : 0;
    }
    return bytes;
}

bool task_must_evict(const struct task *task)
{
    if (!task->spill.state || task_store_bytes(task, true) <= task->spill.full_at)
        return false;
    /* A write batch that has only loaded rows would begin the same way again. */
    return task->counters.records != task->rollback_counters.records || task->outputs.bytes ||
           task_is_converting(task);
}

/* ---- labels ---------------------------------------------------------------------------------- */

/* Return a hash of all that the contents of the maps may depend on, besides the changelogs. */
static uint64_t hash_declarations(const struct task *task)
{
    static const struct window_spec no_window;
    uint64_t hash = XXH3_64bits_withSeed(MILLRACE_VERSION, strlen(MILLRACE_VERSION), FILES_VERSION);
    for (size_t i = 0; i < task->settings->store_count; i++) {
        const struct task_store *store = &task->stores[i];
        const struct store_spec *spec = store->spec;
        const struct window_spec *window = spec->window ? spec->window : &no_window;
        const struct uuid *changelog = &task->result.progress.stores[i].changelog;
        const int64_t numbers[] = { task->index, task_store_spills(task, i), spec->decl->kind,
            spec->decl->version, spec->ttl_ms, spec->table, store->versions != NULL,
            window->size_ms, window->step_ms, window->grace_ms, window->top, window->kind,
            window->emit, window->every_ms, window->offset_ms };
        hash = XXH3_64bits_withSeed(numbers, sizeof(numbers), hash);
        hash = XXH3_64bits_withSeed(spec->decl->name, strlen(spec->decl->name), hash);
        hash = XXH3_64bits_withSeed(changelog->b, sizeof(changelog->b), hash);
    }
    return hash;
}

/* Return whether a later task could continue from a flush. */
static bool files_last(const struct task *task)
{
    return task->spill.config.path && task->index != TASK_GLOBAL && !task_is_converting(task);
}

static uint64_t new_id(const struct task *task)
{
    const uint64_t numbers[] = { task->seq, (uint64_t)task->request.now_ms };
    return XXH3_64bits_withSeed(numbers, sizeof(numbers), task->spill.config.seed) | 1;
}

void task_name_next_flush(struct task *task)
{
    struct task_spill *spill = &task->spill;
    bool may_flush = spill->state || task_store_bytes(task, true) > spill->evict_at;
    spill->ids[FLUSH_NEXT] = may_flush && files_last(task) ? new_id(task) : 0;
    if (!spill->state)
        spill->ids[FLUSH_LAST] = 0;
}

/* Check the label of the files, and read it. Returns its id, or 0 if the files can't be used. */
static uint64_t read_label(struct task *task, struct bytes label)
{
    struct cursor from = cursor_of(bytes_or_empty(label));
    uint64_t id = cursor_u64(&from);
    bool valid = cursor_u64(&from) == hash_declarations(task) &&
                 (id == task->spill.ids[FLUSH_LAST] || id == task->spill.ids[FLUSH_NEXT]);
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        store->log_flushed = cursor_i64(&from);
        valid &= !task_store_spills(task, i) || store->log_flushed >= store->log_start;
    }
    return valid && !from.bad && !from.left ? id : 0;
}

/* ---- opening --------------------------------------------------------------------------------- */

/* Return whether the task must first get the right to write files, and end the job if so. */
static bool must_ask(struct task *task)
{
    task->spill.asks = task->spill.config.access == TASK_DISK_ASK;
    return task->spill.asks;
}

static void show_progress(void *task)
{
    task_progress(task);
}

static void open_files(struct task *task)
{
    task->spill.state =
        disk_state_open(task->spill.path, task_memory(task) / 2 - filter_memory(task),
            stores_have_filters(task) ? DISK_READS_FIND : DISK_READS_MISS);
    disk_state_watch(task->spill.state, show_progress, task);
}

static void close_files(struct task *task)
{
    disk_state_close(task->spill.state);
    task->spill.state = NULL;
}

/* Divide the memory for filters in proportion to the records that the stores have written. */
static void share_filter_memory(struct task *task)
{
    double all = 0;
    for (size_t i = 0; i < task->settings->store_count; i++) {
        if (task_store_spills(task, i) && !task->stores[i].windows)
            all += (double)task->stores[i].log_flushed + 1;
    }
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        if (task_store_spills(task, i) && !store->windows)
            store->rows->filter_bytes =
                (size_t)((double)filter_memory(task) * ((double)store->log_flushed + 1) / all);
    }
}

static bool attach_stores(struct task *task)
{
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct state_store *rows = task->stores[i].rows, *old = old_rows(task, i);
        struct disk_map *map = disk_state_map(task->spill.state, (uint16_t)i);
        if ((task_store_spills(task, i) && rows->ops->attach(rows, map)) ||
            (old && old->ops->attach(old, old_rows_map(task, i))))
            disk_map_fail(map);
    }
    share_filter_memory(task);
    task->spill.evict_at = task_memory(task) / 8 * 3;
    return !disk_state_error(task->spill.state);
}

bool task_resume_files(struct task *task)
{
    struct task_spill *spill = &task->spill;
    bool begun = spill->begun;
    spill->begun = true;
    if (begun || !spill->enabled || !files_last(task) || !spill->ids[FLUSH_NEXT])
        return true;
    if (must_ask(task))
        return false;
    uint64_t id = 0;
    if (disk_files_exist(spill->path)) {
        open_files(task);
        id = disk_state_error(spill->state) ? 0 : read_label(task, disk_state_label(spill->state));
    }
    spill->ids[FLUSH_LAST] = id;
    if (!id) {
        close_files(task);
        (void)!disk_files_remove(spill->path); /* create_files reports what is in the way */
        return true;
    }
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        if (task_store_spills(task, i))
            store->changelog_reader.position = store->changelog_reader.rollback_position =
                store->log_flushed;
    }
    return attach_stores(task);
}

/* Create empty files. If this machine can't have any, the state stays in memory. */
static bool create_files(struct task *task)
{
    struct task_spill *spill = &task->spill;
    int r =
        spill->path ? disk_files_remove(spill->path) : disk_files_create_temporary(&spill->path);
    if (r) {
        char *why = mem_printf(
            "%s: %s", spill->path ? spill->path : "the temporary directory", c_strerror(-r));
        disable(task, why);
        mem_free(why);
        return true;
    }
    open_files(task);
    r = disk_state_error(spill->state);
    /* A confined process loses its rights if its directory is deleted, and a new one has them. */
    if (r == -ENOPKG || r == -EROFS || (r == -EACCES && spill->config.access == TASK_DISK_FREE)) {
        disable(task, disk_state_error_text(spill->state));
        close_files(task);
        return true;
    }
    return r == 0 && attach_stores(task);
}

void task_spill_done(struct task *task)
{
    struct task_spill *spill = &task->spill;
    bool temporary =
        spill->config.path ? spill->state && task->index == TASK_GLOBAL : !!spill->path;
    close_files(task);
    if (temporary)
        (void)!disk_files_remove(spill->path);
    mem_free(spill->path);
    mem_free(spill->why_disabled);
}

/* ---- flushing -------------------------------------------------------------------------------- */

/* Write the old rows of a store while it is converted, and delete them afterwards. */
static void flush_old_rows(struct task *task, size_t store)
{
    bool exist = old_rows(task, store) != NULL;
    if (exist)
        migration_flush(task->stores[store].migration);
    else if (task->stores[store].old_rows_flushed)
        disk_map_delete_range(old_rows_map(task, store), (struct disk_range){ 0 });
    task->stores[store].old_rows_flushed = exist;
}

static bool flush(struct task *task, bool restoring)
{
    struct task_spill *spill = &task->spill;
    struct out label = { 0 };
    spill->ids[FLUSH_LAST] = 0;
    if (files_last(task))
        spill->ids[FLUSH_LAST] = spill->ids[FLUSH_NEXT] ? spill->ids[FLUSH_NEXT] : new_id(task);
    out_u64(&label, spill->ids[FLUSH_LAST]);
    out_u64(&label, hash_declarations(task));
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        store->log_flushed =
            restoring ? store->changelog_reader.position : task->request.log_next[i];
        out_u64(&label, store->log_flushed);
        if (task_store_spills(task, i))
            store->rows->ops->flush(store->rows);
        flush_old_rows(task, i);
        task_progress(task);
    }
    int r = disk_state_commit(spill->state, bytes_of(label.data, label.len));
    out_done(&label);
    spill->records = spill->bytes = 0;
    share_filter_memory(task);
    return r == 0;
}

/* Let each store keep the same share of its rows, so that they have half of their memory free. */
static void evict(struct task *task)
{
    size_t limit = task_memory(task) / 8 * 3;
    double share = (double)limit / 2 / (double)task_store_bytes(task, true);
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct state_store *rows = task->stores[i].rows, *old = old_rows(task, i);
        if (task_store_spills(task, i))
            rows->ops->evict(rows, (size_t)(share * (double)rows->bytes));
        if (old)
            migration_evict(task->stores[i].migration, (size_t)(share * (double)old->bytes));
    }
    /* What a store can't free must not cause a flush after each write batch. */
    size_t next = task_store_bytes(task, true) + limit / 2;
    task->spill.evict_at = next > limit ? next : limit;
}

bool task_spill(struct task *task, bool restoring)
{
    struct task_spill *spill = &task->spill;
    spill->begun = true;
    if (!spill->enabled)
        return true;
    bool evicts = task_store_bytes(task, true) > spill->evict_at;
    if (!spill->state && evicts && (must_ask(task) || !create_files(task)))
        return false;
    if (!spill->state)
        return true;
    bool far = spill->records >= REPLAY_RECORDS_MAX || spill->bytes >= REPLAY_BYTES_MAX;
    if ((evicts || (far && !restoring)) && !flush(task, restoring))
        return false;
    if (evicts)
        evict(task);
    size_t step = task_memory(task) / 8;
    spill->full_at = spill->evict_at + (step > STEP_BYTES_MIN ? step : STEP_BYTES_MIN);
    return disk_state_size(spill->state) <= (uint64_t)task->settings->state_disk_max;
}

/* ---- failures -------------------------------------------------------------------------------- */

static const struct disk_state *failed_files(const struct task *task)
{
    if (task->spill.state && disk_state_error(task->spill.state))
        return task->spill.state;
    return task->global ? failed_files(task->global) : NULL;
}

static bool asks(const struct task *task)
{
    return task->spill.asks || (task->global && task->global->spill.asks);
}

bool task_files_have_failed(const struct task *task)
{
    return failed_files(task) != NULL;
}

static uint64_t disk_bytes(const struct task *task)
{
    return task->spill.state ? disk_state_size(task->spill.state) : 0;
}

void task_check_files(struct task *task, bool stopped)
{
    struct task_result *result = &task->result;
    const struct disk_state *failed = failed_files(task);
    size_t staying = task_store_bytes(task, false), spilling = task_store_bytes(task, true);
    result->state = (struct task_state_size){
        .memory = staying + spilling, .memory_only = staying, .disk = disk_bytes(task)
    };
    result->files_failed = failed != NULL;
    if (!failed && !stopped)
        return;
    result->status = failed || asks(task) ? TASK_LOST : TASK_FAILED;
    result->failed_at = (struct task_place){ .offset = -1 };
    result->reason[0] = '\0';
    if (failed)
        (void)task_fail(task, "%s: %s",
            disk_state_error(failed) == -ENOSPC ? "the disk is too full for its state"
                                                : "its state on disk is lost or damaged",
            disk_state_error_text(failed));
    else if (!asks(task))
        (void)task_fail(task,
            "the stores take more disk space than state.disk.max (%lld bytes): keep less state or "
            "raise it",
            (long long)task->settings->state_disk_max);
}
