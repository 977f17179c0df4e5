/*
 * check.h - CHECK, for conditions that only a bug in the program can violate, and compiler
 * attributes.
 *
 * CHECK is also active in production: it reports the expression and ends the process. If the
 * broker is embedded in a program, it ends only the broker (scope.h). Bad input must never make a
 * CHECK fail: functions report it by returning -errno.
 */
#ifndef BASE_CHECK_H
#define BASE_CHECK_H

#include <stddef.h>

#define MUST_CHECK  __attribute__((warn_unused_result))
#define NORETURN    __attribute__((noreturn))
#define FALLTHROUGH __attribute__((fallthrough)) /* continue with the next case on purpose */
#define PRINTF_LIKE(format_index, first_index)                                                     \
    __attribute__((format(printf, format_index, first_index)))

/* Print "FILE:LINE: check failed: TEXT" and abort. An embedded broker stops instead (scope.h). */
NORETURN void check_failed(const char *file, int line, const char *text);

#define CHECK(expression)                                                                          \
    do {                                                                                           \
        if (__builtin_expect(!(expression), 0))                                                    \
            check_failed(__FILE__, __LINE__, #expression);                                         \
    } while (0)

/* Return the struct whose `member` is at `pointer`. */
#define container_of(pointer, type, member)                                                        \
    ((type *)(void *)((char *)(pointer)-offsetof(type, member)))
#define container_of_const(pointer, type, member)                                                  \
    ((const type *)(const void *)((const char *)(pointer)-offsetof(type, member)))

#define ARRAY_COUNT(array) (sizeof(array) / sizeof((array)[0]))

#endif
