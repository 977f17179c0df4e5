/* The functions of mr_host for stores and timers. See host.c. */
#include "processors/task/host_state.h"
#include "processors/task/skipped.h"

#include <errno.h>
#include <string.h>

#include "processors/plugin/module.h"
#include "processors/state/home.h"
#include "processors/state/tables/kv_table.h"
#include "processors/task/lookups.h"

/* ---- stores ---------------------------------------------------------------------------------- */

enum {
    KV = 1u << MR_STORE_KV,
    COUNT = 1u << MR_STORE_COUNT,
    TIMED = 1u << MR_STORE_TIMED,
    WINDOW = 1u << MR_STORE_WINDOW,
    WINDOW_NUMBER =
        1u << MR_STORE_WINDOW_COUNT | 1u << MR_STORE_WINDOW_MIN | 1u << MR_STORE_WINDOW_MAX,
};

/* Return the store `index`. `call` is the name of the host call, for error messages. Returns NULL,
 * with a sticky error, if there is no such store or if its kind is not in `kinds`, a set of the
 * bits above. */
static struct task_store *find_store(
    struct task *task, uint16_t index, unsigned kinds, const char *call)
{
    if (index >= task->settings->store_count ||
        task->stores[index].spec->decl->kind > MR_STORE_WINDOW_MAX ||
        !(1u << task->stores[index].spec->decl->kind & kinds)) {
        (void)task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
            "%s: store %u is not declared or has another kind", call, index);
        return NULL;
    }
    bool global = task->stores[index].spec->global && task->global;
    return global ? &task->global->stores[index] : &task->stores[index];
}

/* Like find_store, for a host call that changes the store. Also returns NULL, with a sticky error,
 * if the running callback or the store does not allow changes. */
static struct task_store *store_for_effect(
    struct task *task, uint16_t index, unsigned kinds, const char *call)
{
    struct task_store *store = find_store(task, index, kinds, call);
    if (!store)
        return NULL;
    if (!task_begin_effect(task)) {
        (void)task_fail_effect(
            task, FAULT_PROGRAM, MR_EINVAL, "%s: not allowed in `create` and `destroy`", call);
        return NULL;
    }
    if (task->callback == CALL_MIGRATE && index != task->migrating) {
        (void)task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
            "%s: `migrate` can write only to the store that it converts", call);
        return NULL;
    }
    if (store->spec->table) {
        (void)task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
            "%s: store '%s' is a table, which only its topic changes", call,
            store->spec->decl->name);
        return NULL;
    }
    return store;
}

static struct kv_table *kv_of(const struct task_store *store)
{
    return container_of(store->rows, struct kv_table, store);
}

/* Return the timed table of a store, whose first member is the struct state_store. */
static struct timed_table *timed_of(const struct task_store *store)
{
    return (struct timed_table *)store->rows;
}

/* Return the record key hashes (`home` in store.h) for a row that the plugin changes now. */
static uint64_t home_of(struct task *task, struct bytes row_key)
{
    struct bytes key = task->call_key;
    uint64_t home = task->call_home;
    if (module_fixed_tasks(task->processor)) /* its state never moves */
        return HOME_ROW_KEY;
    if (task->callback == CALL_BATCH) {
        key = host_bytes(task->recs[task_current_index(task)].key);
        home = key.data ? HOME_ROW_KEY : HOME_NONE;
    }
    if (home != HOME_ROW_KEY || bytes_equal(key, row_key))
        return home;
    if (!task->record_home)
        task->record_home = home_hash(key);
    return task->record_home;
}

/* Return a row to be stored at the current time. */
static struct store_row new_row(struct task *task, uint16_t index, mr_buf key, struct bytes value)
{
    if (task->timers && task->stores[index].spec->ttl_ms)
        task_note_put(task, index);
    struct bytes bytes = host_bytes(key);
    return (struct store_row){ bytes, value, task_current_time(task), home_of(task, bytes) };
}

/* ---- get, put, add --------------------------------------------------------------------------- */

/* Apply the changes of tables up to the current record. */
static void note_current(struct task *task)
{
    if (task->callback == CALL_BATCH && task->stage->batch.next > task->call_from)
        (void)task_update_current(task);
}

/* Enable prefetching for the store if `key` is the current record's key: see prefetch_rows. */
static void note_key(const struct task *task, struct task_store *store, mr_buf key)
{
    if (task->callback == CALL_BATCH && task->current && key.p &&
        key.p == task->recs[task_current_index(task)].key.p)
        store->uses_record_keys = store->rows->ops->prefetch != NULL;
}

mr_buf task_host_get(mr_task *handle, uint16_t index, mr_buf key)
{
    struct task *task = host_task(handle);
    struct task_store *store = find_store(task, index, KV | COUNT | TIMED, "get");
    if (!store)
        return (mr_buf){ NULL, 0 };
    note_current(task);
    if (store->versions)
        return host_buf(
            timed_table_get(timed_of(store), host_bytes(key), task_table_time(task, store), 0));
    int64_t now = task_lookup_time(task, index);
    if (store->spec->decl->kind == MR_STORE_TIMED)
        return host_buf(
            timed_table_get(timed_of(store), host_bytes(key), task_current_time(task), now));
    note_key(task, store, key);
    return host_buf(kv_table_get(kv_of(store), host_bytes(key), now));
}

int task_host_put(mr_task *handle, uint16_t index, mr_buf key, mr_buf value)
{
    struct task *task = host_task(handle);
    struct task_store *store = store_for_effect(task, index, KV | TIMED, "put");
    if (!store)
        return MR_EINVAL;
    struct store_row row = new_row(task, index, key, host_bytes(value));
    int r = store->spec->decl->kind == MR_STORE_TIMED ? timed_table_put(timed_of(store), &row)
                                                      : kv_table_put(kv_of(store), &row);
    if (r)
        return task_fail_effect(task, FAULT_RECORD, MR_EINVAL,
            "put: the key is null or longer than %d bytes, or the value too long", STORE_KEY_MAX);
    return task_check_limits(task);
}

int64_t task_host_add(mr_task *handle, uint16_t index, mr_buf key, int64_t delta)
{
    struct task *task = host_task(handle);
    struct task_store *store = store_for_effect(task, index, COUNT, "add");
    if (!store)
        return MR_EINVAL;
    note_key(task, store, key);
    struct store_row row = new_row(task, index, key, (struct bytes){ NULL, 0 });
    int64_t count = 0;
    int r = kv_table_add(kv_of(store), &row, delta, task_lookup_time(task, index), &count);
    if (r == -ERANGE)
        return task_fail_effect(task, FAULT_RECORD, MR_ERANGE,
            "add: the count of a key of store '%s' overflows", store->spec->decl->name);
    if (r)
        return task_fail_effect(task, FAULT_RECORD, MR_EINVAL,
            "add: the key is null or longer than %d bytes", STORE_KEY_MAX);
    (void)task_check_limits(task);
    return count;
}

/* ---- scans ----------------------------------------------------------------------------------- */

/* Return a closed scan, or one that began at an earlier record. Returns NULL, with a sticky error,
 * if the current record has opened all of them. */
static mr_iter *find_iter(struct task *task)
{
    mr_iter *found = NULL;
    for (size_t i = 0; i < TASK_SCANS_MAX; i++) {
        mr_iter *iter = &task->scans[i];
        if (!iter->kind)
            return iter;
        if (iter->record != task->current && (!found || iter->record < found->record))
            found = iter;
    }
    if (!found)
        (void)task_fail_effect(
            task, FAULT_PROGRAM, MR_ELIMIT, "scan: more than %d scans are open", TASK_SCANS_MAX);
    return found;
}

/* Check a range. It may be the shorter struct of version 0.1, which lacks `from` and `to`. */
static bool range_is_valid(const mr_range *range)
{
    bool timed = range->flags & MR_RANGE_TIME;
    return range->size >= (timed ? sizeof(*range) : offsetof(mr_range, from)) &&
           !(range->flags & ~MR_RANGE_TIME) && (!timed || range->lo.p);
}

/* Copy a bound of a range, which may be null. */
static struct bytes copy_bound(struct out *to, mr_buf bound)
{
    to->len = 0;
    if (!bound.p)
        return bytes_of(NULL, 0);
    out_bytes(to, bound.p, bound.n);
    return bytes_or_empty(bytes_of(to->data, to->len));
}

mr_iter *task_host_scan(mr_task *handle, const mr_range *range)
{
    struct task *task = host_task(handle);
    if (!range_is_valid(range)) {
        (void)task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
            "scan: unknown size or flags in mr_range, or no key for MR_RANGE_TIME");
        return NULL;
    }
    unsigned kinds = range->flags & MR_RANGE_TIME ? TIMED : KV | COUNT | TIMED;
    struct task_store *store = find_store(task, range->store, kinds, "scan");
    if (!store)
        return NULL;
    note_current(task);
    mr_iter *iter = find_iter(task);
    if (!iter)
        return NULL;
    task_close_scan(iter);
    int64_t now = task_lookup_time(task, range->store);
    struct bytes low = copy_bound(&iter->low, range->lo), high = copy_bound(&iter->high, range->hi);
    iter->kind = store->spec->decl->kind;
    iter->record = task->current;
    if (range->flags & MR_RANGE_TIME)
        timed_scan_values(&iter->values, timed_of(store), low, range->from, range->to, now);
    else if (store->versions)
        timed_scan_keys(&iter->values, timed_of(store), low, high, task_table_time(task, store), 0);
    else if (iter->kind == MR_STORE_TIMED)
        timed_scan_keys(&iter->values, timed_of(store), low, high, task_current_time(task), now);
    else
        kv_scan_begin(&iter->keys, kv_of(store), low, high, now);
    return iter;
}

int task_host_next(mr_task *handle, mr_iter *iter, mr_row *row)
{
    struct store_row found;
    if (!iter || !iter->kind)
        return 0;
    bool timed = iter->kind == MR_STORE_TIMED;
    if (!(timed ? timed_scan_next(&iter->values, &found) : kv_scan_next(&iter->keys, &found))) {
        task_close_scan(iter);
        return 0;
    }
    *row = (mr_row){ .key = host_buf(found.key), .value = host_buf(found.value) };
    if (iter->kind == MR_STORE_COUNT)
        row->num = (int64_t)be_get64(found.value.data);
    if (timed)
        row->win_start = found.time;
    return 1;
}

void task_host_close(mr_task *handle, mr_iter *iter)
{
    if (iter)
        task_close_scan(iter);
}

/* ---- windows --------------------------------------------------------------------------------- */

void task_set_add_rows(mr_task *handle, uint64_t rows)
{
    host_task(handle)->add_rows = rows;
}

/* Add the current record to a window store. */
static int add_to_windows(
    struct task *task, struct task_store *store, struct window_add *add, const char *call)
{
    bool record = task->callback == CALL_BATCH; /* otherwise a timer, or a row of `migrate` */
    add->time = record ? task->metas[task_current_index(task)].event_ts : task->call_time;
    add->partition_time = record ? task_partition_time(task) : TASK_NO_TIME;
    add->home = home_of(task, add->key);
    add->old = task->callback == CALL_MIGRATE ? task_old_window(task, store) : NULL;
    int r = store->windows->ops->add(store->windows, add);
    if (store->windows->partly_late) {
        store->windows->partly_late = false;
        task->counters.partly_late += record && r != WINDOWS_LATE ? task->add_rows : 0;
    }
    if (r == WINDOWS_LATE) {
        task->counters.late += record; /* don't count old rows, whose windows may be closed */
        return MR_ELATE;
    }
    if (r == -ERANGE)
        return task_fail_effect(task, FAULT_RECORD, MR_ERANGE,
            "%s: the count of a key of store '%s' overflows", call, store->spec->decl->name);
    if (r == -ECANCELED)
        return task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
            "%s: `merge` of store '%s' has failed", call, store->spec->decl->name);
    if (r < 0)
        return task_fail_effect(task, FAULT_RECORD, MR_EINVAL,
            "%s: the key is null or longer than %d bytes", call, WINDOWS_KEY_MAX);
    if (record && r == WINDOWS_DUE)
        task_note_due(task, store->windows->ops->boundary(store->windows));
    return task_check_limits(task);
}

/* Return the store to which a record, the row of a timer or, in `migrate`, an old row is added. */
static struct task_store *store_for_add(
    struct task *task, uint16_t index, unsigned kinds, const char *call)
{
    if (task->callback == CALL_MIGRATE ||
        (task->callback == CALL_TIMER && task->processor->flags & MODULE_TIMER_ADDS))
        return store_for_effect(task, index, kinds, call);
    return task_update_current(task) ? find_store(task, index, kinds, call) : NULL;
}

int task_host_win_add(mr_task *handle, uint16_t index, mr_buf key, int64_t delta)
{
    struct task *task = host_task(handle);
    struct task_store *store = store_for_add(task, index, WINDOW_NUMBER, "win_add");
    struct window_add add = { .key = host_bytes(key), .number = delta };
    if (!store)
        return MR_EINVAL;
    note_key(task, store, key);
    return add_to_windows(task, store, &add, "win_add");
}

int task_host_win_merge(mr_task *handle, uint16_t index, mr_buf key, mr_buf acc)
{
    struct task *task = host_task(handle);
    struct task_store *store = store_for_add(task, index, WINDOW, "win_merge");
    if (!store)
        return MR_EINVAL;
    if (!acc.p || acc.n > INT32_MAX / 2)
        return task_fail_effect(
            task, FAULT_RECORD, MR_EINVAL, "win_merge: the accumulator is null or too long");
    note_key(task, store, key);
    struct window_add add = { .key = host_bytes(key), .acc = host_bytes(acc) };
    if ((uintptr_t)acc.p % 8 == 0)
        return add_to_windows(task, store, &add, "win_merge");
    task->scratch.len = 0;
    out_bytes(&task->scratch, acc.p, acc.n); /* the copy is aligned */
    add.acc = bytes_of(task->scratch.data, acc.n);
    return add_to_windows(task, store, &add, "win_merge");
}

/* ---- timers ---------------------------------------------------------------------------------- */

int task_host_timer_set(mr_task *handle, const mr_timer *timer)
{
    struct task *task = host_task(handle);
    if (timer->size < sizeof(*timer) || timer->clock > MR_CLOCK_WALL || timer->flags)
        return task_fail_effect(
            task, FAULT_PROGRAM, MR_EINVAL, "timer_set: unknown size, clock or flags in mr_timer");
    if (!task->timers)
        return task_fail_effect(
            task, FAULT_PROGRAM, MR_EINVAL, "timer_set: the processor has no callback `timer`");
    if (!task_begin_effect(task) || task->callback == CALL_MIGRATE)
        return task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
            "timer_set: not allowed in `create`, `destroy` and `migrate`");
    struct bytes key = host_bytes(timer->key);
    const struct timer_entry entry = { timer->clock, timer->at, timer->tag, key,
        home_of(task, key) };
    if (task_timers_set(task->timers, &entry))
        return task_fail_effect(task, FAULT_RECORD, MR_EINVAL,
            "timer_set: the key is longer than %d bytes", TIMER_KEY_MAX);
    if (timer->clock == MR_CLOCK_EVENT)
        task_note_timer(task, timer->at);
    return task_check_limits(task);
}
