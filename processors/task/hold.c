/* hold.c - limits the state kept for silent partitions (see SILENT PARTITIONS in task.h). */
#include "processors/task/step.h"

#include "processors/state/windows/session_list.h"

/* Each change of a key copies and writes all its sessions. The limit does not count the largest
 * one, which may be the only one that is still growing. */
enum { SESSIONS_BYTES_MAX = 16 << 10 };

void task_note_sessions(struct task *task, struct bytes list)
{
    size_t largest = 0;
    if (list.len <= SESSIONS_BYTES_MAX)
        return;
    for (const struct window_session *next = session_first(list); next;
         next = session_next(list, next))
        largest = session_size(next) > largest ? session_size(next) : largest;
    task->long_sessions |= list.len - largest > SESSIONS_BYTES_MAX;
}

static bool store_expires(const struct task *task, const struct store_spec *spec)
{
    return spec->window ? spec->window->kind != MR_WIN_ALL
                        : spec->ttl_ms || (task->timers && !spec->table);
}

/* Return whether state that the watermark can free takes more than a quarter of the memory that the
 * other state leaves. Stores that can move to disk do not count, wherever their rows are now. */
static bool holds_much_memory(const struct task *task)
{
    size_t expiring = 0;
    for (size_t i = 0; i < task->settings->store_count; i++) {
        if (!task_store_spills(task, i) && store_expires(task, task->stores[i].spec))
            expiring += task->stores[i].rows->bytes;
    }
    return task_store_bytes(task, false) + 3 * expiring > (size_t)task->settings->state_bytes_max;
}

static enum task_release find_release(const struct task *task)
{
    if (task->request.held_to == INT64_MAX)
        return TASK_RELEASE_NONE;
    if (task->long_sessions)
        return TASK_RELEASE_SESSIONS;
    if (holds_much_memory(task))
        return TASK_RELEASE_MEMORY;
    /* Files go on growing until a compaction drops the rows that were freed. */
    bool much_disk = task->result.state.disk > (uint64_t)task->settings->state_disk_max / 2;
    return much_disk ? TASK_RELEASE_DISK : TASK_RELEASE_NONE;
}

void task_set_hold(struct task *task)
{
    enum task_release release = find_release(task);
    /* The release may free enough, and unlike `crowded` it leaves active partitions alone. */
    if (release && !task->result.release)
        task->crowded = false;
    task->result.release = task->crowded ? TASK_RELEASE_MEMORY : release;
    task->held_to = release ? INT64_MAX : task->request.held_to;
    task->long_sessions = false;
}
