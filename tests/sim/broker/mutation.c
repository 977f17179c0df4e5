/* Turns on the mutation (broker/persistence/mutation.h) that the environment variable
 * MILLRACE_MUTATION names. */
#include "broker/persistence/mutation.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const names[] = {
#define MUTATION_TEXT(name, text) #name,
    MUTATIONS(MUTATION_TEXT)
#undef MUTATION_TEXT
};

static int find_chosen(void)
{
    const char *name = getenv("MILLRACE_MUTATION");
    for (int i = 0; name && i < MUTATION_COUNT; i++)
        if (strcmp(name, names[i]) == 0)
            return i;
    if (name && *name) {
        (void)fprintf(
            stderr, "MILLRACE_MUTATION=%s: broker/persistence/mutation.h has no such name\n", name);
        exit(2);
    }
    return MUTATION_COUNT;
}

bool mutation_is_chosen(enum mutation mutation)
{
    static int chosen = -1;
    if (chosen < 0)
        chosen = find_chosen();
    return (int)mutation == chosen;
}
