/* host_state.h - the functions of mr_host for stores and timers. millrace/processor.h documents
 * them. */
#ifndef PROCESSORS_TASK_HOST_STATE_H
#define PROCESSORS_TASK_HOST_STATE_H

#include "processors/task/task_internal.h"

static inline struct task *host_task(mr_task *handle)
{
    return container_of(handle, struct task, handle);
}

static inline struct bytes host_bytes(mr_buf buf)
{
    return (struct bytes){ (const uint8_t *)buf.p, buf.p ? buf.n : 0 };
}

static inline mr_buf host_buf(struct bytes bytes)
{
    return (mr_buf){ (const char *)bytes.data, bytes.len };
}

mr_buf task_host_get(mr_task *handle, uint16_t index, mr_buf key);
int task_host_put(mr_task *handle, uint16_t index, mr_buf key, mr_buf value);
int64_t task_host_add(mr_task *handle, uint16_t index, mr_buf key, int64_t delta);
mr_iter *task_host_scan(mr_task *handle, const mr_range *range);
int task_host_next(mr_task *handle, mr_iter *iter, mr_row *row);
void task_host_close(mr_task *handle, mr_iter *iter);
int task_host_win_add(mr_task *handle, uint16_t index, mr_buf key, int64_t delta);
int task_host_win_merge(mr_task *handle, uint16_t index, mr_buf key, mr_buf acc);
int task_host_timer_set(mr_task *handle, const mr_timer *timer);

/* pending.c */
int task_host_is_full(mr_task *handle);
int task_host_again(mr_task *handle, mr_buf cursor);
mr_buf task_host_cursor(mr_task *handle);

#endif
