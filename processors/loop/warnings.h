/*
 * warnings.h - conditions of a processor or a task that need the operator's attention, although it
 * has not failed.
 *
 * A warning has a kind and a text, and stays until it is cleared. The kind is a string literal in
 * lower case, such as "retry": it is the label of a metric, and programs can rely on it. The text
 * says what is wrong and what helps. tools/manual/processors.md lists the kinds.
 *
 * Use task_loop_warn for a task, and processor_warn for a whole processor of the broker.
 */
#ifndef PROCESSORS_LOOP_WARNINGS_H
#define PROCESSORS_LOOP_WARNINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { WARNINGS_MAX = 16 }; /* more than there are kinds */

struct warning {
    const char *kind;
    char *text;
    int64_t since_ms; /* wall-clock time at which it was first set */
};

/* At most one warning of each kind, the oldest first. A zeroed struct is empty. */
struct warnings {
    struct warning items[WARNINGS_MAX];
    size_t count;
};

/* Add a warning, or replace the text of the one of this kind. Returns whether it is new. */
bool warnings_set(struct warnings *warnings, const char *kind, int64_t wall_ms, const char *text);
/* Remove the warning of this kind, if there is one. */
void warnings_clear(struct warnings *warnings, const char *kind);
/* Return the warning of this kind, or NULL. */
const struct warning *warnings_find(const struct warnings *warnings, const char *kind);
/* Remove all warnings. */
void warnings_done(struct warnings *warnings);

#endif
