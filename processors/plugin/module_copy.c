/*
 * Copies the declarations of a plugin. See module.h.
 *
 * Each struct begins with the size that it had in the header of the plugin. A struct of an older
 * header is shorter: the missing members of the copy are zero. A struct of a newer header is
 * longer: it is refused if its additional members are not zero.
 */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "processors/plugin/module.h"
#include "processors/plugin/settings.h"

enum {
    STRUCT_SIZE_MAX = 4096,
    LIST_MAX = 1000, /* no list can be longer; module_check has the exact limits */
};

/* The sizes of the structs in version 0.1 of the interface. */
enum {
    MODULE_SIZE = sizeof(mr_module),
    INPUT_SIZE = sizeof(mr_in_decl),
    OUTPUT_SIZE = sizeof(mr_out_decl),
    WINDOW_SIZE = offsetof(mr_win_decl, offset_ms),
    CONF_SIZE = sizeof(mr_conf_decl),
    STORE_SIZE = offsetof(mr_store_decl, merge),
    PROCESSOR_SIZE = offsetof(mr_processor, data),
};

struct copying {
    struct arena *arena;
    char *error;
    size_t error_size;
    int status; /* the first error, or 0 */
};

PRINTF_LIKE(3, 4)
static void *refuse(struct copying *copying, int status, const char *format, ...)
{
    if (copying->status)
        return NULL;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(copying->error, copying->error_size, format, args);
    va_end(args);
    copying->status = status;
    return NULL;
}

/* Return whether all members beyond the `known` bytes of a struct are zero. */
static bool members_are_known(
    struct copying *copying, const void *from, uint32_t size, size_t known, const char *place)
{
    if (size > STRUCT_SIZE_MAX)
        return refuse(copying, -EINVAL, "%s: its `size` of %u bytes is too large", place, size);
    for (size_t i = known; i < size; i++) {
        if (((const uint8_t *)from)[i])
            return refuse(copying, -EINVAL,
                "%s: it uses members that this version of the interface (%d.%d) does not have",
                place, MR_ABI_MAJOR, MR_ABI_MINOR);
    }
    return true;
}

/* Copy a struct that must have at least `least` bytes into a new one of `known` bytes, its size in
 * this version. `place` names the declaration for messages. */
static void *copy_struct(
    struct copying *copying, const void *from, size_t least, size_t known, const char *place)
{
    uint32_t size, copied = (uint32_t)known;
    memcpy(&size, from, sizeof(size));
    if (size < least)
        return refuse(copying, -EINVAL,
            "%s: its `size` is %u bytes, expected at least %zu: set it to the sizeof of the struct",
            place, size, least);
    if (!members_are_known(copying, from, size, known, place))
        return NULL;
    void *copy = arena_alloc(copying->arena, known);
    if (!copy)
        return refuse(copying, -ENOMEM, "%s: no memory", place);
    memcpy(copy, from, size < known ? size : known);
    memcpy(copy, &copied, sizeof(copied));
    return copy;
}

/* Copy a list of structs that ends with NULL. `what` names one of them for messages. */
static const void *copy_list(struct copying *copying, const void *const *list, size_t least,
    size_t known, const char *processor, const char *what)
{
    char place[300];
    size_t count = settings_list_count(list);
    count = count < LIST_MAX ? count : LIST_MAX;
    if (!list || copying->status)
        return NULL;
    const void **copy = arena_alloc(copying->arena, (count + 1) * sizeof(*copy));
    if (!copy)
        return refuse(copying, -ENOMEM, "processor '%s': no memory", processor);
    for (size_t i = 0; i < count && copying->status == 0; i++) {
        (void)snprintf(place, sizeof(place), "processor '%s': %s %zu", processor, what, i);
        copy[i] = copy_struct(copying, list[i], least, known, place);
    }
    return copying->status ? NULL : copy;
}

static const mr_processor *copy_processor(
    struct copying *copying, const mr_processor *from, size_t index, bool due_first)
{
    char place[40];
    (void)snprintf(place, sizeof(place), "processor %zu", index);
    mr_processor *copy = copy_struct(copying, from, PROCESSOR_SIZE, sizeof(*copy), place);
    if (!copy)
        return NULL;
    if (copy->flags & MODULE_DUE_FIRST)
        return refuse(copying, -EINVAL, "%s: unknown flags 0x%x", place, copy->flags);
    copy->flags |= due_first ? MODULE_DUE_FIRST : 0;
    const char *name = module_name_valid(copy->name, MODULE_NAME_MAX) ? copy->name : "?";
    copy->inputs = copy_list(
        copying, (const void *const *)copy->inputs, INPUT_SIZE, sizeof(mr_in_decl), name, "input");
    copy->outputs = copy_list(copying, (const void *const *)copy->outputs, OUTPUT_SIZE,
        sizeof(mr_out_decl), name, "output");
    copy->stores = copy_list(copying, (const void *const *)copy->stores, STORE_SIZE,
        sizeof(mr_store_decl), name, "store");
    copy->windows = copy_list(copying, (const void *const *)copy->windows, WINDOW_SIZE,
        sizeof(mr_win_decl), name, "window");
    copy->conf = copy_list(copying, (const void *const *)copy->conf, CONF_SIZE,
        sizeof(mr_conf_decl), name, "configuration key");
    return copy;
}

static const mr_module *copy_module(struct copying *copying, const mr_module *from)
{
    if (!from)
        return refuse(copying, -EINVAL, "module: " MR_ENTRY " returned NULL");
    /* mr_module begins with a magic number, which copy_struct does not expect. */
    if (from->magic != MR_MAGIC)
        return refuse(copying, -EINVAL,
            "module: magic 0x%08x, expected 0x%08x: " MR_ENTRY " does not return a mr_module",
            from->magic, MR_MAGIC);
    if (from->size < MODULE_SIZE)
        return refuse(copying, -EINVAL, "module: its `size` is %u bytes, expected at least %d",
            from->size, MODULE_SIZE);
    if (!members_are_known(copying, from, from->size, sizeof(*from), "module"))
        return NULL;
    mr_module *copy = arena_copy(copying->arena, from, sizeof(*from));
    if (!copy)
        return refuse(copying, -ENOMEM, "module: no memory");
    copy->size = sizeof(*copy);
    /* module_check refuses other versions before it reads the list. */
    if (from->major != MR_ABI_MAJOR || from->needs_minor > MR_ABI_MINOR)
        return copy;
    size_t count = settings_list_count((const void *const *)from->processors);
    count = count < LIST_MAX ? count : LIST_MAX;
    const mr_processor **list = arena_alloc(copying->arena, (count + 1) * sizeof(*list));
    if (!list)
        return refuse(copying, -ENOMEM, "module: no memory");
    for (size_t i = 0; i < count && copying->status == 0; i++)
        list[i] = copy_processor(copying, from->processors[i], i, from->needs_minor >= 2);
    copy->processors = list;
    return copy;
}

int module_copy(const mr_module *from, struct arena *arena, const mr_module **ret, char *error,
    size_t error_size)
{
    struct copying copying = { arena, error, error_size, 0 };
    const mr_module *copy = copy_module(&copying, from);
    if (copying.status)
        return copying.status;
    int r = module_check(copy, error, error_size);
    if (r == 0)
        *ret = copy;
    return r;
}
