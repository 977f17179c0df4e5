/* Checks which setting keys a processor accepts, so that a module's settings can be distributed to
 * its processors. See settings.h. */
#include <string.h>

#include "processors/plugin/settings.h"

/* Return the part of a key after `prefix`, or NULL if the key lacks this prefix. */
static const char *after_prefix(const char *key, const char *prefix)
{
    size_t len = strlen(prefix);
    return strncmp(key, prefix, len) == 0 ? key + len : NULL;
}

/* Return whether `text` is "<name>.<field>". */
static bool is_field_of(const char *text, const char *name)
{
    const char *rest = after_prefix(text, name);
    return rest && *rest == '.';
}

/* Return whether the processor declares the topic, window or store that is part of the key. */
static bool declares_named(const mr_processor *processor, const char *key)
{
    const char *input = after_prefix(key, "input."), *output = after_prefix(key, "output.");
    const char *window = after_prefix(key, "window."), *store = after_prefix(key, "store.");
    bool found = false;
    for (size_t i = 0; input && processor->inputs[i]; i++)
        found |= strcmp(processor->inputs[i]->topic, input) == 0;
    for (size_t i = 0; output && processor->outputs && processor->outputs[i]; i++)
        found |= strcmp(processor->outputs[i]->topic, output) == 0;
    for (size_t i = 0; window && processor->windows && processor->windows[i]; i++)
        found |= is_field_of(window, processor->windows[i]->name);
    for (size_t i = 0; store && processor->stores && processor->stores[i]; i++)
        found |= is_field_of(store, processor->stores[i]->name);
    return found;
}

bool settings_has_key(const mr_processor *processor, const char *key)
{
    for (size_t i = 0; processor->conf && processor->conf[i]; i++) {
        if (strcmp(processor->conf[i]->key, key) == 0)
            return true;
    }
    return settings_is_common_key(key) || declares_named(processor, key);
}
