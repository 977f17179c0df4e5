/* Keeps the warnings of a processor or a task. See warnings.h. */
#include "processors/loop/warnings.h"

#include <string.h>

#include "protocol/base/check.h"
#include "protocol/base/mem.h"
#include "protocol/text/url_passwords.h"

/* Return the index of the warning of this kind, or the number of warnings. */
static size_t find_index(const struct warnings *warnings, const char *kind)
{
    size_t i = 0;
    while (i < warnings->count && strcmp(warnings->items[i].kind, kind) != 0)
        i++;
    return i;
}

const struct warning *warnings_find(const struct warnings *warnings, const char *kind)
{
    size_t i = find_index(warnings, kind);
    return i < warnings->count ? &warnings->items[i] : NULL;
}

bool warnings_set(struct warnings *warnings, const char *kind, int64_t wall_ms, const char *text)
{
    size_t i = find_index(warnings, kind);
    bool is_new = i == warnings->count;
    CHECK(i < WARNINGS_MAX);
    if (is_new)
        warnings->items[warnings->count++] = (struct warning){ kind, NULL, wall_ms };
    mem_free(warnings->items[i].text);
    warnings->items[i].text = url_passwords_hide(mem_strdup(text));
    return is_new;
}

void warnings_clear(struct warnings *warnings, const char *kind)
{
    size_t i = find_index(warnings, kind);
    if (i == warnings->count)
        return;
    mem_free(warnings->items[i].text);
    for (warnings->count--; i < warnings->count; i++)
        warnings->items[i] = warnings->items[i + 1];
}

void warnings_done(struct warnings *warnings)
{
    while (warnings->count)
        mem_free(warnings->items[--warnings->count].text);
}
