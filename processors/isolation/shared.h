/*
 * shared.h - memory that the broker and a worker process share.
 *
 *     stage   what the plugin does at the moment: both sides write and read it
 *     input   record batches for the tasks: the broker writes them, the worker process reads them
 *
 * log_read puts record batches into `buffers`, so the worker process gets them without another
 * copy. The broker never reads `input` again after it has passed a batch on. If there is no such
 * memory, or if it is full, `buffers` takes memory from the heap, and the batches go through the
 * socket.
 */
#ifndef PROCESSORS_ISOLATION_SHARED_H
#define PROCESSORS_ISOLATION_SHARED_H

#include <stddef.h>
#include <stdint.h>

#include "processors/task/task.h"
#include "protocol/base/buffer.h"

struct shared_stage {
    struct task_stage task;
    atomic_bool waiting; /* SQL waits for a schema registry: see scope_waits */
};

struct shared {
    struct shared_stage *stage;
    int stage_fd;
    uint8_t *input; /* NULL: there is none */
    int input_fd;   /* read-only descriptor for the worker process */
    struct buffer_pool buffers;
};

enum { SHARED_INPUT_BYTES = 64 << 20 }; /* the kernel allocates only the pages that are used */

/* Create the memory. Returns 0 or -errno. Call shared_done also after an error. */
int shared_init(struct shared *shared) MUST_CHECK;
/* Free the memory. No buffer may be in use. Accepts a zeroed struct whose descriptors are -1. */
void shared_done(struct shared *shared);

/* Return the offset of `bytes` in `input`, or -1 if they are not in the shared memory. */
int64_t shared_place(const struct shared *shared, struct bytes bytes);
/* Give the pages of `input` back to the kernel, unless buffers are in use. */
void shared_trim(struct shared *shared);

/* Map `input` in the worker process. Returns NULL if that fails. */
uint8_t *shared_map_input(int fd) MUST_CHECK;

#endif
