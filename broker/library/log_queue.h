/*
 * log_queue.h - calls the program's `log` callback on a separate thread, so that a callback that is
 * slow or takes a lock of the program does not block the broker.
 */
#ifndef BROKER_LIBRARY_LOG_QUEUE_H
#define BROKER_LIBRARY_LOG_QUEUE_H

#include <pthread.h>
#include <stdbool.h>

#include "protocol/base/check.h"
#include "protocol/base/list.h"

enum {
    LOG_QUEUE_MAX = 1000, /* queued lines; further ones are dropped and counted */
    LOG_FAILURE_MAX = 255,
};

struct log_queue {
    void (*log)(void *context, int level, const char *line); /* NULL: there is no thread */
    void *context;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t filled;
    struct list lines; /* protected by `lock`, like the fields below */
    size_t count, lost;
    struct line *reserve; /* preallocated for the failure message; NULL once used */
    bool ending;
};

/* Start the thread, if `log` is not NULL. Returns 0 or -errno. */
int log_queue_init(struct log_queue *queue, void (*log)(void *context, int level, const char *line),
    void *context) MUST_CHECK;
void log_queue_add(struct log_queue *queue, int level, const char *text);
/* Add a line without allocating memory. Only one call works. Truncates at LOG_FAILURE_MAX bytes. */
void log_queue_add_failure(struct log_queue *queue, int level, const char *text);
/* Flush the queued lines, and end the thread. */
void log_queue_done(struct log_queue *queue);

#endif
