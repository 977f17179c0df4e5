/* level.h - the level of the check that runs a test: see tools/check. */
#ifndef TESTS_LEVEL_H
#define TESTS_LEVEL_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

/* Return whether the test may assert how long something takes. */
static inline bool level_is_long(void)
{
    const char *level = getenv("CHECK_LEVEL");
    return level && strcmp(level, "long") == 0;
}

#endif
