/*
 * scope.h - lets an embedded broker fail without ending the host program.
 *
 * In `millrace serve`, check_failed ends the process. The threads of an embedded broker belong to a
 * *scope* instead, and run their code inside scope_call. There, check_failed marks the scope as
 * failed and leaves scope_call by longjmp. The other threads of the scope leave scope_call at their
 * next memory allocation. After that, the broker's state is never used again. The scope tracks the
 * broker's memory, mappings, files and child processes, so that they can be released once all its
 * threads have ended (scope_free).
 *
 * An allocation may thus jump. So a thread that holds a lock may allocate only with mem_try_alloc.
 *
 * A scope with a memory limit does the same for a smaller unit of work, such as an SQL statement.
 *
 * On a thread without a scope, nothing is tracked, and scope_call only calls the function.
 */
#ifndef BASE_SCOPE_H
#define BASE_SCOPE_H

#include <pthread.h>
#include <setjmp.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

#include "protocol/base/list.h"

enum {
    SCOPE_HEAPS = 8, /* several lists of allocations reduce lock contention */
    SCOPE_FILES_MAX = 1 << 20,
    SCOPE_TEXT_SIZE = 200,
};

struct scope_heap {
    atomic_flag busy;
    struct list blocks;    /* see mem.c */
    struct scope *limited; /* its scope, if that has a memory limit; otherwise NULL */
    char other_cache_line[64];
};

struct scope {
    /* Called once, on the failing thread. May be NULL. Allocating memory in it is forbidden. */
    void (*failing)(struct scope *scope);
    atomic_bool failed;
    atomic_flag claimed; /* set by the first failing thread, which fills the next two members */
    bool out_of_memory;  /* the failure was a lack of memory; valid once `failed` is set */
    char text[SCOPE_TEXT_SIZE]; /* the cause as a message */
    atomic_uint threads;
    struct scope_heap heaps[SCOPE_HEAPS];
    atomic_uint_fast64_t *files; /* a bit for each open file; NULL: files are not tracked */
    pthread_mutex_t lock;
    struct list resources; /* mappings, objects, child processes; protected by `lock` */
    atomic_bool *waiting;  /* see scope_waits; may be NULL */

    /* ---- with a memory limit ---- */
    size_t limit;        /* in bytes; 0: none */
    atomic_size_t used;  /* by blocks with headers, and by mappings */
    pthread_t owner;     /* the thread that has set the limit */
    atomic_uint helpers; /* threads that thread_start has started and that still run */
};

/* The scope that a thread belongs to, and the list that tracks the thread's allocations. */
struct scope_thread {
    struct scope *scope;
    struct scope_heap *heap; /* NULL: new memory belongs to no scope */
    struct scope_guard *guard;
};
extern _Thread_local struct scope_thread scope_thread __attribute__((tls_model("initial-exec")));

/* Initialize a scope. Returns 0 or -ENOMEM. */
int scope_init(struct scope *scope, void (*failing)(struct scope *scope)) MUST_CHECK;
/* Limit the memory of a scope. The first call must precede its first allocation. The scope then
 * fails as soon as any allocation fails, also one by mem_try_alloc. Memory is counted only if
 * mem_has_headers is set. After a failure, the calling thread leaves scope_call only when the
 * threads that it has started have ended, so `failing` must make them end. */
void scope_limit_memory(struct scope *scope, size_t limit);
/* Mark a scope as failed, without jumping. Any thread may call this. */
void scope_fail(struct scope *scope, const char *text);
/* End the child processes of a failed scope, so that threads do not wait for them. */
void scope_end_children(struct scope *scope);
/* Close all files of a failed scope. */
void scope_close_files(struct scope *scope);
/* Free all memory, mappings and objects of a failed scope. Its threads must have ended. */
void scope_free(struct scope *scope);
/* Free the scope itself. Accepts a zeroed struct. */
void scope_done(struct scope *scope);

/* Put the calling thread into `scope`, or into no scope if it is NULL. Threads that the caller
 * starts with thread_start inherit the scope. */
void scope_enter(struct scope *scope);
/* Run `call`. Returns true if it ran to its end, and false if the thread's scope has failed. */
bool scope_call(void (*call)(void *context), void *context);
/* Call a function as scope_call does, but in the given scope. */
bool scope_call_in(struct scope *scope, void (*call)(void *context), void *context);
/* If this thread's scope has failed, jump out of the enclosing scope_call. */
void scope_check(void);
/* Note that this thread begins or ends a wait for another service, which has a time limit of its
 * own. A watchdog that reads scope->waiting then does not take the wait for an endless loop. */
void scope_waits(bool waits);
/* Set the list that tracks this thread's new allocations, and return the previous list. With NULL,
 * they are not tracked and survive scope_free. scope_call restores the list when it returns. */
static inline struct scope_heap *scope_use_heap(struct scope_heap *heap)
{
    struct scope_heap *before = scope_thread.heap;
    scope_thread.heap = heap;
    return before;
}

/* An open-coded scope_call, for broker functions that are called from a callback of the host
 * program. There, a failure must not longjmp over the host program's stack frames.
 *
 *     scope_begin(&guard);
 *     if (setjmp(guard.jump) == 0)
 *         ...
 *     scope_end(&guard); */
struct scope_guard {
    struct scope_guard *outer;
    struct scope_heap *heap;
    jmp_buf jump;
};
static inline void scope_begin(struct scope_guard *guard)
{
    guard->outer = scope_thread.guard;
    guard->heap = scope_thread.heap;
    scope_thread.guard = guard;
}
static inline void scope_end(const struct scope_guard *guard)
{
    scope_thread.guard = guard->outer;
    scope_thread.heap = guard->heap;
}

/* Make this thread's scope track an open file. Call scope_file_closing before closing it. */
void scope_file_opened(int fd);
void scope_file_closing(int fd);
/* Track a memory mapping; returns 0 or -ENOMEM. Call scope_unmapping before munmap. */
int scope_mapped(void *address, size_t size) MUST_CHECK;
void scope_unmapping(const void *address);
/* Track an object of another library, so that scope_free calls `end`. scope_let_go undoes this. */
int scope_hold(void *object, void (*end)(void *object)) MUST_CHECK;
/* Track a thread that stands in for a child process: scope_end_children also calls `stop`. */
int scope_hold_child(
    void *object, void (*stop)(void *object), void (*end)(void *object)) MUST_CHECK;
void scope_let_go(const void *object);
/* Track a child process that was just started. Call scope_child_ended before waitpid. */
int scope_child_started(pid_t child) MUST_CHECK;
void scope_child_ended(pid_t child);

/* ---- mem.c ---- */

/* Detach an allocation from its scope, so that it survives scope_free. Accepts NULL. */
void mem_keep(void *pointer);
/* Free all allocations that `heap` tracks. */
void mem_free_heap(struct scope_heap *heap);
extern const char mem_exhausted[]; /* the text for check_failed when memory runs out */
extern const bool mem_has_headers; /* blocks have headers for scopes; true with libmillrace */

#endif
