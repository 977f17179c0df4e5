/*
 * result.h - the result of a job, as a worker process sends it to the broker.
 *
 * The broker treats each result as hostile, because the plugin can write to all memory of its
 * process. It accepts a result only if all of the following is true:
 *  - Record batches are valid by the rules for batches of a producer. They are for partitions that
 *    exist and, if they are changelog records, for the partition of this task.
 *  - Positions are not before the last ones, and not after the records that were sent.
 *  - The checkpoint is the one of this task. The broker encodes it again.
 *  - Time and counters do not go back.
 */
#ifndef PROCESSORS_ISOLATION_RESULT_H
#define PROCESSORS_ISOLATION_RESULT_H

#include "processors/task/proxy.h"

enum {
    RESULT_DATA_MAX = 3 * TASK_WRITE_BATCH_BYTES_MAX, /* most bytes of record batches */
};

/* Return the size limit for the head of a result message (channel.h). */
size_t result_head_max(const struct task_result *result);
/* Append the head of a result message. The caller sends result->sealed as the message's data. */
void result_write(const struct task_result *result, struct out *out);
/* Check the result of a job and store it in the task's proxy, as task_run would. The caller must
 * already have received the message's data into the proxy's `sealed`. Returns NULL on success.
 * Otherwise returns a text that says what is wrong, and the task's status and progress are
 * unchanged. */
const char *result_accept(struct task *task, enum task_job job, struct bytes bytes,
    struct compressor *compressor) MUST_CHECK;
/* Return whether the record was sent to the worker process, and is not yet committed. */
bool result_place_is_sent(struct task *task, const struct task_place *place);

#endif
