/* Calls the program's `log`. See log_queue.h. */
#include "broker/library/log_queue.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/base/scope.h"
#include "protocol/base/thread.h"
#include "storage/platform/platform.h"

struct line {
    struct list link;
    int level;
    char text[];
};

/* Return the next line, or NULL at the end. The caller holds the lock. */
static struct line *next_line(struct log_queue *queue)
{
    while (list_empty(&queue->lines) && !queue->ending)
        (void)pthread_cond_wait(&queue->filled, &queue->lock);
    struct list *node = list_pop(&queue->lines);
    return node ? list_entry(node, struct line, link) : NULL;
}

static void *log_thread(void *context)
{
    struct log_queue *queue = context;
    (void)pthread_mutex_lock(&queue->lock);
    for (struct line *line; (line = next_line(queue));) {
        size_t lost = queue->lost;
        queue->lost = 0;
        queue->count--;
        (void)pthread_mutex_unlock(&queue->lock);
        queue->log(queue->context, line->level, line->text);
        if (lost) {
            char text[64];
            (void)snprintf(text, sizeof(text), "%zu more lines were lost", lost);
            queue->log(queue->context, LOG_WARNING, text);
        }
        mem_free(line);
        (void)pthread_mutex_lock(&queue->lock);
    }
    (void)pthread_mutex_unlock(&queue->lock);
    return NULL;
}

int log_queue_init(
    struct log_queue *queue, void (*log)(void *context, int level, const char *line), void *context)
{
    *queue = (struct log_queue){ .log = log, .context = context };
    if (!log)
        return 0;
    queue->reserve = mem_try_alloc(sizeof(*queue->reserve) + LOG_FAILURE_MAX + 1);
    if (!queue->reserve) {
        queue->log = NULL;
        return -ENOMEM;
    }
    list_init(&queue->lines);
    (void)pthread_mutex_init(&queue->lock, NULL);
    (void)pthread_cond_init(&queue->filled, NULL);
    int status = -thread_start(&queue->thread, log_thread, queue);
    if (status) {
        queue->log = NULL;
        mem_free(queue->reserve);
    }
    return status;
}

void log_queue_add(struct log_queue *queue, int level, const char *text)
{
    if (!queue->log)
        return;
    size_t size = strlen(text) + 1;
    struct scope_heap *heap = scope_use_heap(NULL); /* the queue outlives a failed broker */
    struct line *line = mem_try_alloc(sizeof(*line) + size);
    (void)scope_use_heap(heap);
    (void)pthread_mutex_lock(&queue->lock);
    if (line && queue->count < LOG_QUEUE_MAX) {
        line->level = level;
        memcpy(line->text, text, size);
        list_append(&queue->lines, &line->link);
        queue->count++;
        line = NULL;
        (void)pthread_cond_signal(&queue->filled);
    } else {
        queue->lost++;
    }
    (void)pthread_mutex_unlock(&queue->lock);
    mem_free(line);
}

void log_queue_add_failure(struct log_queue *queue, int level, const char *text)
{
    if (!queue->log)
        return;
    (void)pthread_mutex_lock(&queue->lock);
    struct line *line = queue->reserve;
    queue->reserve = NULL;
    if (line) {
        line->level = level;
        (void)snprintf(line->text, LOG_FAILURE_MAX + 1, "%s", text);
        list_append(&queue->lines, &line->link);
        queue->count++;
        (void)pthread_cond_signal(&queue->filled);
    }
    (void)pthread_mutex_unlock(&queue->lock);
}

void log_queue_done(struct log_queue *queue)
{
    if (!queue->log)
        return;
    (void)pthread_mutex_lock(&queue->lock);
    queue->ending = true;
    (void)pthread_cond_signal(&queue->filled);
    (void)pthread_mutex_unlock(&queue->lock);
    (void)pthread_join(queue->thread, NULL);
    (void)pthread_cond_destroy(&queue->filled);
    (void)pthread_mutex_destroy(&queue->lock);
    mem_free(queue->reserve);
    queue->log = NULL;
}
