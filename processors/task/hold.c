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

/* Return whether the state that the watermark can free is large. This is true well before the task
 * is `crowded`, which would also affect partitions that are active. */
static bool holds_much_state(const struct task *task)
{
    size_t all = 0, expiring = 0;
    for (size_t i = 0; i < task->settings->store_count; i++) {
        const struct store_spec *spec = task->stores[i].spec;
        bool expires = spec->window ? spec->window->kind != MR_WIN_ALL
                                    : spec->ttl_ms || (task->timers && !spec->table);
        all += task->stores[i].rows->bytes;
        expiring += expires ? task->stores[i].rows->bytes : 0;
    }
    return all + 3 * expiring > (size_t)task->settings->state_bytes_max;
}

void task_set_hold(struct task *task)
{
    int64_t held_to = task->request.held_to;
    bool releases = held_to != INT64_MAX && (task->long_sessions || holds_much_state(task));
    const char *warning =
        task->long_sessions
            ? "a key has too many open sessions to wait for silent partitions any longer; their "
              "records can now be late"
            : "the state is too large to wait for silent partitions any longer; their records can "
              "now be late. To wait longer, raise state.bytes.max";
    task->long_sessions = false;
    task->held_to = releases ? INT64_MAX : held_to;
    task->hold_released &= releases;
    if (!releases || task->hold_released || task_update_watermark(task) <= held_to)
        return;
    task->hold_released = true;
    task_host.log(&task->handle, MR_LOG_WARNING, warning);
}
