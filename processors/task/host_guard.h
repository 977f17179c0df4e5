/* host_guard.h - keeps the failure of an embedded broker from jumping over a plugin. */
#ifndef PROCESSORS_TASK_HOST_GUARD_H
#define PROCESSORS_TASK_HOST_GUARD_H

#include "protocol/base/scope.h"

/*
 * Define guarded_NAME, which calls NAME. If an embedded broker has a fatal error during the call
 * (scope.h), guarded_NAME returns `failure`. It does not longjmp over the plugin's frames, which
 * would leak locks and C++ objects. After the callback, task_leave ends the step.
 */
#define GUARD(type, failure, name, parameters, ...)                                                \
    static type guarded_##name parameters                                                          \
    {                                                                                              \
        struct scope_guard guard;                                                                  \
        if (!scope_thread.scope)                                                                   \
            return name(__VA_ARGS__);                                                              \
        if (atomic_load(&scope_thread.scope->failed)) /* the state of the task may be damaged */   \
            return failure;                                                                        \
        scope_begin(&guard);                                                                       \
        if (setjmp(guard.jump)) {                                                                  \
            scope_end(&guard);                                                                     \
            return failure;                                                                        \
        }                                                                                          \
        type result = name(__VA_ARGS__);                                                           \
        scope_end(&guard);                                                                         \
        return result;                                                                             \
    }

#endif
