/* Scopes. See scope.h. */
#include "protocol/base/scope.h"

#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "protocol/base/mem.h"

enum { FILES_PER_WORD = 64, FILES_SIZE = SCOPE_FILES_MAX / 8 };

/* A mapping, an object of another library, or a child process. */
struct resource {
    struct list link;
    void *address;             /* NULL: a child process */
    size_t size;               /* size of a mapping */
    void (*end)(void *object); /* destructor of an object */
    void (*stop)(void *object);
    pid_t child;
};

_Thread_local struct scope_thread scope_thread;

/* ---- failing --------------------------------------------------------------------------------- */

NORETURN static void leave(void)
{
    const struct scope *scope = scope_thread.scope;
    if (scope->limit && pthread_equal(scope->owner, pthread_self())) {
        while (atomic_load(&scope->helpers)) /* they may use the stack of this thread */
            (void)sched_yield();
    }
    longjmp(scope_thread.guard->jump, 1);
}

void scope_fail(struct scope *scope, const char *text)
{
    if (atomic_flag_test_and_set(&scope->claimed))
        return;
    scope->out_of_memory = text == mem_exhausted;
    (void)snprintf(scope->text, sizeof(scope->text), "%s", text);
    atomic_store(&scope->failed, true);
    if (scope->failing)
        scope->failing(scope);
}

void check_failed(const char *file, int line, const char *text)
{
    struct scope *scope = scope_thread.scope;
    if (!scope || !scope_thread.guard) {
        (void)fprintf(stderr, "%s:%d: check failed: %s\n", file, line, text);
        abort();
    }
    char cause[SCOPE_TEXT_SIZE];
    (void)snprintf(cause, sizeof(cause), "%s:%d: check failed: %s", file, line, text);
    scope_fail(scope, text == mem_exhausted ? text : cause);
    while (!atomic_load(&scope->failed)) /* wait until the other thread has written the reason */
        (void)sched_yield();
    leave();
}

void scope_check(void)
{
    const struct scope_thread *self = &scope_thread;
    if (self->scope && self->guard && atomic_load(&self->scope->failed))
        leave();
}

void scope_waits(bool waits)
{
    if (scope_thread.scope && scope_thread.scope->waiting)
        atomic_store(scope_thread.scope->waiting, waits);
}

bool scope_call(void (*call)(void *context), void *context)
{
    const struct scope *scope = scope_thread.scope;
    if (!scope) {
        call(context);
        return true;
    }
    if (atomic_load(&scope->failed))
        return false;
    struct scope_guard guard;
    volatile bool returned = false;
    scope_begin(&guard);
    if (setjmp(guard.jump) == 0) {
        call(context);
        returned = true;
    }
    scope_end(&guard);
    return returned;
}

void scope_enter(struct scope *scope)
{
    struct scope_heap *heap =
        scope ? &scope->heaps[atomic_fetch_add(&scope->threads, 1) % SCOPE_HEAPS] : NULL;
    scope_thread = (struct scope_thread){ scope, heap, NULL };
}

bool scope_call_in(struct scope *scope, void (*call)(void *context), void *context)
{
    struct scope_thread before = scope_thread;
    scope_enter(scope);
    bool returned = scope_call(call, context);
    scope_thread = before;
    return returned;
}

/* ---- start and end --------------------------------------------------------------------------- */

int scope_init(struct scope *scope, void (*failing)(struct scope *scope))
{
    *scope = (struct scope){ .failing = failing };
    list_init(&scope->resources);
    (void)pthread_mutex_init(&scope->lock, NULL);
    for (size_t i = 0; i < SCOPE_HEAPS; i++)
        list_init(&scope->heaps[i].blocks);
    void *files =
        mmap(NULL, FILES_SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    scope->files = files == MAP_FAILED ? NULL : files;
    return scope->files ? 0 : -ENOMEM;
}

void scope_limit_memory(struct scope *scope, size_t limit)
{
    scope->limit = limit ? limit : SIZE_MAX / 2;
    scope->owner = pthread_self();
    for (size_t i = 0; i < SCOPE_HEAPS; i++)
        scope->heaps[i].limited = scope;
}

void scope_done(struct scope *scope)
{
    if (scope->files)
        (void)munmap(scope->files, FILES_SIZE);
    scope->files = NULL;
}

void scope_free(struct scope *scope)
{
    for (struct list *node; (node = list_pop(&scope->resources));) {
        const struct resource *resource = list_entry(node, struct resource, link);
        if (resource->end)
            resource->end(resource->address);
        else if (resource->address)
            (void)munmap(resource->address, resource->size);
        else
            (void)waitpid(resource->child, NULL, 0);
    }
    for (size_t i = 0; i < SCOPE_HEAPS; i++)
        mem_free_heap(&scope->heaps[i]);
}

/* ---- files ----------------------------------------------------------------------------------- */

static void set_file(int fd, bool open)
{
    const struct scope *scope = scope_thread.scope;
    if (!scope || !scope->files || fd < 0 || fd >= SCOPE_FILES_MAX)
        return;
    uint_fast64_t bit = UINT64_C(1) << fd % FILES_PER_WORD;
    if (open)
        atomic_fetch_or(&scope->files[fd / FILES_PER_WORD], bit);
    else
        atomic_fetch_and(&scope->files[fd / FILES_PER_WORD], ~bit);
}

void scope_file_opened(int fd)
{
    set_file(fd, true);
}

void scope_file_closing(int fd)
{
    set_file(fd, false);
}

void scope_close_files(struct scope *scope)
{
    for (int word = 0; word < SCOPE_FILES_MAX / FILES_PER_WORD; word++) {
        uint_fast64_t bits = atomic_load(&scope->files[word]);
        for (; bits; bits &= bits - 1)
            (void)close(word * FILES_PER_WORD + __builtin_ctzll(bits));
        if (atomic_load(&scope->files[word]))
            atomic_store(&scope->files[word], 0);
    }
}

/* ---- mappings, objects and child processes --------------------------------------------------- */

static int add_resource(struct resource content)
{
    struct scope *scope = scope_thread.scope;
    if (!scope || !scope_thread.heap)
        return 0;
    struct resource *resource = mem_try_alloc(sizeof(*resource));
    if (!resource)
        return -ENOMEM;
    *resource = content;
    atomic_fetch_add(&scope->used, content.size);
    (void)pthread_mutex_lock(&scope->lock);
    list_append(&scope->resources, &resource->link);
    (void)pthread_mutex_unlock(&scope->lock);
    return 0;
}

static void remove_resource(const void *address, pid_t child)
{
    struct scope *scope = scope_thread.scope;
    struct resource *found = NULL;
    if (!scope)
        return;
    (void)pthread_mutex_lock(&scope->lock);
    list_foreach_safe (node, next, &scope->resources) {
        struct resource *resource = list_entry(node, struct resource, link);
        if (found || resource->address != address || resource->child != child)
            continue;
        found = resource;
        list_remove(node);
        atomic_fetch_sub(&scope->used, resource->size);
    }
    (void)pthread_mutex_unlock(&scope->lock);
    mem_free(found);
}

int scope_mapped(void *address, size_t size)
{
    return add_resource((struct resource){ .address = address, .size = size });
}

void scope_unmapping(const void *address)
{
    remove_resource(address, 0);
}

int scope_hold(void *object, void (*end)(void *object))
{
    return add_resource((struct resource){ .address = object, .end = end });
}

int scope_hold_child(void *object, void (*stop)(void *object), void (*end)(void *object))
{
    return add_resource((struct resource){ .address = object, .stop = stop, .end = end });
}

void scope_let_go(const void *object)
{
    remove_resource(object, 0);
}

int scope_child_started(pid_t child)
{
    return add_resource((struct resource){ .child = child });
}

void scope_child_ended(pid_t child)
{
    remove_resource(NULL, child);
}

void scope_end_children(struct scope *scope)
{
    (void)pthread_mutex_lock(&scope->lock);
    list_foreach (node, &scope->resources) {
        const struct resource *resource = list_entry(node, struct resource, link);
        if (!resource->address)
            (void)kill(resource->child, SIGKILL);
        else if (resource->stop)
            resource->stop(resource->address);
    }
    (void)pthread_mutex_unlock(&scope->lock);
}
