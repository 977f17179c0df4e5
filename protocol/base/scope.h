/*
 * scope.h - lets a broker inside a program fail without ending the program.
 *
 * In `millrace serve`, check_failed ends the process. The threads of a broker in a program work for
 * a *scope* instead, and scope_call runs their code. If this code calls check_failed, the scope has
 * failed, and scope_call returns at once, by longjmp. On the other threads of the scope, scope_call
 * returns when they allocate memory the next time. Nothing uses the state of the broker any more.
 * When all threads have ended, scope_free returns to the process what the broker has taken from it:
 * memory, mappings, files and child processes. The scope has lists of them.
 *
 * So while a thread holds a lock, it must not allocate memory, except with mem_try_alloc.
 *
 * A thread without a scope has no lists, and scope_call only calls the function.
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
    struct list blocks; /* see mem.c */
    char other_cache_line[64];
};

struct scope {
    /* Called on the thread that fails, once. It must not allocate memory. May be NULL. */
    void (*failing)(struct scope *scope);
    atomic_bool failed;
    atomic_flag claimed;        /* set by the thread that writes the next two members */
    bool out_of_memory;         /* the cause of the failure; valid once `failed` is set */
    char text[SCOPE_TEXT_SIZE]; /* the cause as a message */
    atomic_uint threads;
    struct scope_heap heaps[SCOPE_HEAPS];
    atomic_uint_fast64_t *files; /* a bit for each open file; NULL: files are not tracked */
    pthread_mutex_t lock;
    struct list resources; /* mappings, objects, child processes; protected by `lock` */
};

/* The scope of a thread, and the memory list that it uses. */
struct scope_thread {
    struct scope *scope;
    struct scope_heap *heap; /* NULL: new memory belongs to no scope */
    struct scope_guard *guard;
};
extern _Thread_local struct scope_thread scope_thread __attribute__((tls_model("initial-exec")));

/* Initialize a scope. Returns 0 or -ENOMEM. */
int scope_init(struct scope *scope, void (*failing)(struct scope *scope)) MUST_CHECK;
/* End the child processes of a failed scope, so that threads do not wait for them. */
void scope_end_children(struct scope *scope);
/* Close all files of a failed scope. */
void scope_close_files(struct scope *scope);
/* Free all memory, mappings and objects of a failed scope. Its threads must have ended. */
void scope_free(struct scope *scope);
/* Free the scope itself. Accepts a zeroed struct. */
void scope_done(struct scope *scope);

/* Let the calling thread work for a scope, or for none (NULL), until the next call. Threads that it
 * starts with thread_start work for the same scope. */
void scope_enter(struct scope *scope);
/* Call a function. Returns whether it has returned; false: the scope has failed. */
bool scope_call(void (*call)(void *context), void *context);
/* Call a function as scope_call does, but in the given scope. */
bool scope_call_in(struct scope *scope, void (*call)(void *context), void *context);
/* If the scope of this thread has failed, return from scope_call. */
void scope_check(void);
/* Choose the list for new memory of this thread. NULL: the memory stays when the scope is freed.
 * Returns the list before. scope_call restores it. */
static inline struct scope_heap *scope_use_heap(struct scope_heap *heap)
{
    struct scope_heap *before = scope_thread.heap;
    scope_thread.heap = heap;
    return before;
}

/* The parts of scope_call, for functions that a callback of the program calls: a failure must not
 * jump over its frames.
 *
 *     scope_begin(&guard);
 *     if (setjmp(guard.jump) == 0)
 *         ...
 *     scope_end(&guard);
 */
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

/* Register an open file with the scope of this thread, and unregister it before close. */
void scope_file_opened(int fd);
void scope_file_closing(int fd);
/* Register and unregister a mapping. Returns 0 or -ENOMEM. */
int scope_mapped(void *address, size_t size) MUST_CHECK;
void scope_unmapping(const void *address);
/* Register an object of another library, which `end` frees. */
int scope_hold(void *object, void (*end)(void *object)) MUST_CHECK;
void scope_let_go(const void *object);
/* Register a child process after its start, and unregister it before waitpid. */
int scope_child_started(pid_t child) MUST_CHECK;
void scope_child_ended(pid_t child);

/* ---- mem.c ---- */

/* Detach an allocation from its scope, so that it survives scope_free. Accepts NULL. */
void mem_keep(void *pointer);
/* Free all memory in a list of a scope. */
void mem_free_heap(struct scope_heap *heap);
extern const char mem_exhausted[]; /* the text for check_failed when memory runs out */
extern const bool mem_has_headers; /* true in programs that contain libmillrace */

#endif
