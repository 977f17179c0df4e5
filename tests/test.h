/*
 * test.h - Criterion with a leak check at the end of each test.
 *
 *     TEST(arena, refuses_beyond_its_limit)
 *     {
 *         cr_assert_eq(...);
 *     }
 *
 * Criterion runs each test in a process of its own. LeakSanitizer would only print its report at
 * the end of that process, and the test would pass. So each TEST ends with a leak check that
 * aborts; Criterion then reports "crashed during its setup or teardown". Builds without
 * LeakSanitizer have no check.
 *
 * Options of a test follow its name: TEST(noun, what, .init = prepare). The option .fini cannot be
 * used, because the leak check needs it.
 */
#ifndef TESTS_TEST_H
#define TESTS_TEST_H

#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/check.h"

/* A function of LeakSanitizer; NULL in builds without it. */
int __lsan_do_recoverable_leak_check(void) __attribute__((weak));

static void test_leaks_fail(void)
{
    if (__lsan_do_recoverable_leak_check && __lsan_do_recoverable_leak_check())
        abort();
}

/* Criterion needs libgit2 only for the diffs of <criterion/new/assert.h>, which no test uses. Its
 * start parses the system's certificates, for each test, and takes longer than most tests. */
int git_libgit2_init(void) __attribute__((weak));
int git_libgit2_init(void)
{
    return 1;
}

int git_libgit2_shutdown(void) __attribute__((weak));
int git_libgit2_shutdown(void)
{
    return 0;
}

/* Append text to an array of char: SAY(play->said, "%d", 7). */
#define SAY(said, ...) test_say((said), sizeof(said), __VA_ARGS__)
static inline void test_say(char *said, size_t size, const char *format, ...) PRINTF_LIKE(3, 4);
static inline void test_say(char *said, size_t size, const char *format, ...)
{
    size_t len = strlen(said);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(said + len, size - len, format, args);
    va_end(args);
}

/* clang-format off */
#define TEST(noun, ...) Test(noun, __VA_ARGS__, .fini = test_leaks_fail)
/* clang-format on */

#endif
