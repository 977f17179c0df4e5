/*
 * Checks what a plugin declares: the module, then each processor and its parts. See module.h.
 *
 * Every error message starts with the faulty declaration, for example: processor 'hashtags': store
 * 2 ('counts').
 */
#include "processors/plugin/module.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "processors/include/millrace/formats.h"
#include "processors/plugin/input_flags.h"
#include "processors/plugin/internal_topics.h"
#include "processors/plugin/settings.h"

#define DAYS_400_MS  (INT64_C(400) * 24 * 3600 * 1000)
#define DAYS_4000_MS (10 * DAYS_400_MS)

struct check_context {
    char place[256];
    char *error;
    size_t error_size;
};

PRINTF_LIKE(2, 3)
static void module_set_place(struct check_context *check, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(check->place, sizeof(check->place), format, args);
    va_end(args);
}

PRINTF_LIKE(2, 3)
static int module_refuse(struct check_context *check, const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)snprintf(check->error, check->error_size, "%s: %s", check->place, text);
    return -EINVAL;
}

bool module_name_valid(const char *name, size_t max)
{
    if (!name)
        return false;
    size_t len = strnlen(name, max + 1);
    return len >= 1 && len <= max && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 &&
           strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") == len;
}

static int module_check_name(
    struct check_context *check, const char *what, const char *name, size_t max)
{
    if (!module_name_valid(name, max))
        return module_refuse(check,
            "its %s is missing or invalid: expected 1 to %zu characters of a-z A-Z 0-9 . _ -", what,
            max);
    return 0;
}

static int module_check_count(
    struct check_context *check, const char *what, const void *const *list, size_t max)
{
    size_t count = settings_list_count(list);
    if (count > max)
        return module_refuse(
            check, "it declares %zu %s, at most %zu are allowed", count, what, max);
    return 0;
}

/* ---- declarations ---------------------------------------------------------------------------- */

/* Return the number of elements of a list that ends with NULL. */
#define list_count(list) settings_list_count((const void *const *)(list))

/* Check the store that a table fills. */
static int module_check_table(
    struct check_context *check, const mr_processor *processor, const mr_in_decl *table)
{
    if (table->store >= list_count(processor->stores))
        return module_refuse(
            check, "store %u, which the table fills, is not declared", table->store);
    uint16_t kind = processor->stores[table->store]->kind;
    if (kind != MR_STORE_KV && kind != MR_STORE_TIMED)
        return module_refuse(
            check, "a table fills a store of the kind MR_STORE_KV or MR_STORE_TIMED, not %u", kind);
    for (size_t i = 0; processor->inputs[i] != table; i++) {
        const mr_in_decl *other = processor->inputs[i];
        if (other->role != MR_IN_STREAM && other->store == table->store)
            return module_refuse(check, "input %zu fills store %u, too", i, table->store);
    }
    return 0;
}

static int module_check_input(
    struct check_context *check, const mr_processor *processor, const mr_in_decl *input)
{
    static const uint32_t allowed[] = {
        [MR_IN_STREAM] = MR_IN_EVENT_TIME | MR_IN_COPARTITION | MR_IN_HEADERS,
        [MR_IN_TABLE] = MR_IN_COPARTITION | MR_IN_HEADERS | MR_IN_CHANGES | MR_IN_FIRST |
                        INPUT_UNTIMED | INPUT_NO_SKIP,
        [MR_IN_GLOBAL] = 0,
    };
    int r = module_check_name(check, "topic", input->topic, MODULE_TOPIC_NAME_MAX);
    if (r)
        return r;
    if (input->role >= ARRAY_COUNT(allowed))
        return module_refuse(check, "unknown role %u", input->role);
    if (input->flags & ~allowed[input->role])
        return module_refuse(check, "flags 0x%x, which an input of role %u can't have",
            input->flags & ~allowed[input->role], input->role);
    if (input->rsv || (input->role == MR_IN_STREAM && input->store))
        return module_refuse(check, "its reserved members must be zero");
    return input->role == MR_IN_STREAM ? 0 : module_check_table(check, processor, input);
}

static int module_check_output(struct check_context *check, const mr_out_decl *output)
{
    int r = module_check_name(check, "topic", output->topic, MODULE_TOPIC_NAME_MAX);
    if (r)
        return r;
    if (output->flags & ~(uint32_t)(MR_TOPIC_COMPACT | MR_TOPIC_INTERNAL) || output->rsv)
        return module_refuse(check, "unknown flags 0x%x", output->flags);
    if (output->partitions < 0 || output->partitions > 10000)
        return module_refuse(
            check, "%d partitions: expected 0 (the broker's default) to 10000", output->partitions);
    return 0;
}

/* Check the size and the step of a window. Their meaning depends on its kind. */
static int module_check_window_size(struct check_context *check, const mr_win_decl *window)
{
    bool hop = window->kind == MR_WIN_HOP, all = window->kind == MR_WIN_ALL;
    if (all ? window->size_ms != 0 : window->size_ms < 1 || window->size_ms > DAYS_400_MS)
        return module_refuse(check, "size of %lld ms: expected %s", (long long)window->size_ms,
            all ? "0" : "1 ms to 400 days");
    if (window->kind == MR_WIN_TUMBLE && window->step_ms && window->step_ms != window->size_ms)
        return module_refuse(check, "the step of a tumbling window must be 0 or its size");
    if (window->kind != MR_WIN_TUMBLE && !hop && window->step_ms)
        return module_refuse(check, "only hopping windows have a step");
    if (window->step_ms < 0 || window->step_ms > window->size_ms)
        return module_refuse(check, "step of %lld ms: expected 1 ms to the size (%lld ms)",
            (long long)window->step_ms, (long long)window->size_ms);
    return 0;
}

static int module_check_window(struct check_context *check, const mr_win_decl *window)
{
    int r = module_check_name(check, "name", window->name, MODULE_NAME_MAX);
    if (r)
        return r;
    if (window->kind < MR_WIN_TUMBLE || window->kind > MR_WIN_ALL)
        return module_refuse(check, "unknown kind %u", window->kind);
    if (window->emit > MR_EMIT_EVERY)
        return module_refuse(check, "unknown value of emit: %u", window->emit);
    bool every = window->emit == MR_EMIT_EVERY;
    if (every ? window->every_ms < 1 || window->every_ms > DAYS_400_MS : window->every_ms != 0)
        return module_refuse(check, "every_ms is %lld: expected %s", (long long)window->every_ms,
            every ? "1 ms to 400 days" : "0, because `emit` is not MR_EMIT_EVERY");
    if (window->grace_ms < 0 || window->grace_ms > DAYS_400_MS)
        return module_refuse(
            check, "grace of %lld ms: expected 0 to 400 days", (long long)window->grace_ms);
    bool one_key = window->kind == MR_WIN_SESSION || window->kind == MR_WIN_SLIDE;
    if (window->top < 0 || window->top > 100000 || (one_key && window->top))
        return module_refuse(check, "top is %lld: expected 0%s", (long long)window->top,
            one_key ? ", because each of these windows has one key" : " to 100000");
    return module_check_window_size(check, window);
}

static bool is_window_store(uint16_t kind)
{
    return kind == MR_STORE_WINDOW || kind == MR_STORE_WINDOW_COUNT ||
           kind == MR_STORE_WINDOW_MIN || kind == MR_STORE_WINDOW_MAX;
}

static int module_check_window_store(
    struct check_context *check, const mr_processor *processor, const mr_store_decl *store)
{
    bool accumulates = store->kind == MR_STORE_WINDOW;
    if (!processor->windows || store->window >= list_count(processor->windows))
        return module_refuse(check, "window %u is not declared", store->window);
    if (!processor->window)
        return module_refuse(check, "a window store needs the callback `window`, which is missing");
    if (store->ttl_ms)
        return module_refuse(check, "a window store has no time to live: its windows close");
    if (accumulates && !store->merge)
        return module_refuse(check, "MR_STORE_WINDOW needs the function `merge`, which is missing");
    if (accumulates && processor->windows[store->window]->top)
        return module_refuse(check, "accumulators have no order, so `top` must be 0");
    return 0;
}

static int module_check_store(
    struct check_context *check, const mr_processor *processor, const mr_store_decl *store)
{
    int r = module_check_name(check, "name", store->name, MODULE_NAME_MAX);
    if (r)
        return r;
    if (store->flags & ~MODULE_STORE_GROUPED || store->rsv)
        return module_refuse(check, "unknown flags 0x%x", store->flags);
    if (store->kind < MR_STORE_KV || store->kind > MR_STORE_WINDOW_MAX)
        return module_refuse(check, "unknown kind %u", store->kind);
    if (store->kind != MR_STORE_WINDOW && store->merge)
        return module_refuse(check, "only MR_STORE_WINDOW has the function `merge`");
    if (is_window_store(store->kind))
        return module_check_window_store(check, processor, store);
    if (store->window)
        return module_refuse(check, "`window` is set, but only a window store can have a window");
    if (store->ttl_ms < 0 || store->ttl_ms > DAYS_4000_MS)
        return module_refuse(
            check, "ttl_ms is %lld: expected 0 (for ever) to 4000 days", (long long)store->ttl_ms);
    if (store->kind == MR_STORE_TIMED && !store->ttl_ms)
        return module_refuse(check, "a timed store needs a time to live (ttl_ms)");
    return 0;
}

static int module_check_conf(struct check_context *check, const mr_conf_decl *conf)
{
    int r = module_check_name(check, "key", conf->key, MODULE_NAME_MAX);
    if (r)
        return r;
    if (conf->type < MR_STR || conf->type > MR_FORMAT || conf->type == 4)
        return module_refuse(check, "type %u is not implemented", conf->type);
    if (conf->flags)
        return module_refuse(check, "unknown flags 0x%x", conf->flags);
    return 0;
}

/* ---- a processor ----------------------------------------------------------------------------- */

static const char *printable_name(const char *name)
{
    return module_name_valid(name, MODULE_TOPIC_NAME_MAX) ? name : "?";
}

static int module_check_topics(struct check_context *check, const mr_processor *processor)
{
    int r = 0;
    for (size_t i = 0; r == 0 && processor->inputs[i]; i++) {
        module_set_place(check, "processor '%s': input %zu", processor->name, i);
        r = module_check_input(check, processor, processor->inputs[i]);
        for (size_t j = 0; r == 0 && j < i; j++) {
            if (strcmp(processor->inputs[i]->topic, processor->inputs[j]->topic) == 0)
                r = module_refuse(
                    check, "topic '%s' is declared twice", processor->inputs[i]->topic);
        }
    }
    for (size_t i = 0; r == 0 && processor->outputs && processor->outputs[i]; i++) {
        module_set_place(check, "processor '%s': output %zu", processor->name, i);
        r = module_check_output(check, processor->outputs[i]);
        for (size_t j = 0; r == 0 && j < i; j++) {
            if (strcmp(processor->outputs[i]->topic, processor->outputs[j]->topic) == 0)
                r = module_refuse(
                    check, "topic '%s' is declared twice", processor->outputs[i]->topic);
        }
    }
    return r;
}

static int module_check_state(struct check_context *check, const mr_processor *processor)
{
    int r = 0;
    for (size_t i = 0; r == 0 && processor->windows && processor->windows[i]; i++) {
        module_set_place(check, "processor '%s': window %zu ('%s')", processor->name, i,
            printable_name(processor->windows[i]->name));
        r = module_check_window(check, processor->windows[i]);
        for (size_t j = 0; r == 0 && j < i; j++) {
            if (strcmp(processor->windows[i]->name, processor->windows[j]->name) == 0)
                r = module_refuse(check, "the name is taken by window %zu", j);
        }
    }
    for (size_t i = 0; r == 0 && processor->stores && processor->stores[i]; i++) {
        module_set_place(check, "processor '%s': store %zu ('%s')", processor->name, i,
            printable_name(processor->stores[i]->name));
        r = module_check_store(check, processor, processor->stores[i]);
        for (size_t j = 0; r == 0 && j < i; j++) {
            if (strcmp(processor->stores[i]->name, processor->stores[j]->name) == 0)
                r = module_refuse(check, "the name is taken by store %zu", j);
        }
    }
    for (size_t i = 0; r == 0 && processor->conf && processor->conf[i]; i++) {
        module_set_place(check, "processor '%s': configuration key %zu ('%s')", processor->name, i,
            printable_name(processor->conf[i]->key));
        r = module_check_conf(check, processor->conf[i]);
    }
    return r;
}

/* Return whether the processor uses features of version 0.2. */
static bool needs_new_host(const mr_processor *processor)
{
    bool needs = processor->timer || processor->end || processor->migrate;
    for (size_t i = 0; processor->inputs[i]; i++)
        needs |= processor->inputs[i]->role != MR_IN_STREAM;
    for (size_t i = 0; processor->outputs && processor->outputs[i]; i++)
        needs |= processor->outputs[i]->flags != 0;
    for (size_t i = 0; processor->windows && processor->windows[i]; i++)
        needs |= processor->windows[i]->kind > MR_WIN_HOP || processor->windows[i]->emit;
    for (size_t i = 0; processor->stores && processor->stores[i]; i++) {
        const mr_store_decl *store = processor->stores[i];
        needs |=
            store->ttl_ms != 0 || (store->kind != MR_STORE_KV && store->kind != MR_STORE_COUNT &&
                                      store->kind != MR_STORE_WINDOW_COUNT);
    }
    return needs;
}

static int module_check_processor(
    struct check_context *check, const mr_processor *processor, size_t index)
{
    module_set_place(check, "processor %zu", index);
    size_t suffix = processor->flags & MODULE_READER ? strlen(MODULE_READER_SUFFIX) : 0;
    int r = module_check_name(check, "name", processor->name, MODULE_NAME_MAX + suffix);
    if (r)
        return r;
    module_set_place(check, "processor '%s'", processor->name);
    if (processor->flags &
        ~(MR_P_ONE_TASK | MR_P_DEAD | MR_P_DROP | MODULE_DUE_FIRST | MODULE_READER |
            MODULE_KEEPS_PARTITION | MODULE_TASKS_BITS | MODULE_IDLE_NONE | MODULE_TIMER_ADDS))
        return module_refuse(check, "unknown flags 0x%x", processor->flags & ~MODULE_DUE_FIRST);
    if ((processor->flags & MR_P_DEAD) && (processor->flags & MR_P_DROP))
        return module_refuse(check, "MR_P_DEAD and MR_P_DROP exclude each other");
    if (processor->timer_grace_ms < 0 || processor->timer_grace_ms > DAYS_400_MS)
        return module_refuse(check, "timer_grace_ms is %lld: expected 0 to 400 days",
            (long long)processor->timer_grace_ms);
    if (!processor->batch)
        return module_refuse(check, "the callback `batch` is missing");
    if (!processor->inputs || !processor->inputs[0])
        return module_refuse(check, "it declares no input");
    const struct {
        const char *what;
        const void *const *list;
        size_t max;
    } lists[] = {
        { "inputs", (const void *const *)processor->inputs, MODULE_TOPICS_MAX },
        { "outputs", (const void *const *)processor->outputs, MODULE_TOPICS_MAX },
        { "stores", (const void *const *)processor->stores, MODULE_STORES_MAX },
        { "windows", (const void *const *)processor->windows, MODULE_WINDOWS_MAX },
        { "configuration keys", (const void *const *)processor->conf, MODULE_CONF_MAX },
    };
    for (size_t i = 0; r == 0 && i < ARRAY_COUNT(lists); i++)
        r = module_check_count(check, lists[i].what, lists[i].list, lists[i].max);
    if (r == 0)
        r = module_check_topics(check, processor);
    if (r == 0)
        r = module_check_state(check, processor);
    module_set_place(check, "processor '%s'", processor->name);
    if (r == 0 && !(processor->flags & MODULE_DUE_FIRST) && needs_new_host(processor))
        return module_refuse(
            check, "it uses features of version 0.2, but needs_minor of the module is less than 2");
    return r;
}

static int module_check_version(struct check_context *check, const mr_module *module)
{
    if (module->magic != MR_MAGIC)
        return module_refuse(check,
            "magic 0x%08x, expected 0x%08x: " MR_ENTRY " does not return a "
            "mr_module",
            module->magic, MR_MAGIC);
    if (module->major != MR_ABI_MAJOR)
        return module_refuse(check,
            "it was compiled with version %u of millrace/processor.h, but this Millrace has "
            "version "
            "%d: compile it with the header of this version",
            module->major, MR_ABI_MAJOR);
    if (module->needs_minor > MR_ABI_MINOR)
        return module_refuse(check,
            "it needs version %u.%u of the interface or newer; this Millrace has %d.%d",
            module->major, module->needs_minor, MR_ABI_MAJOR, MR_ABI_MINOR);
    return 0;
}

int module_check(const mr_module *module, char *error, size_t error_size)
{
    struct check_context check = { .place = "module", .error = error, .error_size = error_size };
    if (!module)
        return module_refuse(&check, MR_ENTRY " returned NULL");
    int r = module_check_version(&check, module);
    if (r)
        return r;
    for (const char *const *name = module->needs_ext; name && *name; name++) {
        if (strcmp(*name, MR_FORMATS) != 0)
            return module_refuse(&check,
                "it needs the extension '%.100s', which this version of Millrace does not have",
                *name);
    }
    size_t count = list_count(module->processors);
    if (count < 1 || count > MODULE_PROCESSORS_MAX)
        return module_refuse(
            &check, "it has %zu processors, expected 1 to %d", count, MODULE_PROCESSORS_MAX);
    for (size_t i = 0; i < count; i++) {
        r = module_check_processor(&check, module->processors[i], i);
        for (size_t j = 0; r == 0 && j < i; j++) {
            if (strcmp(module->processors[i]->name, module->processors[j]->name) == 0)
                r = module_refuse(&check, "the name is taken by processor %zu", j);
        }
        if (r)
            return r;
    }
    return internal_topics_check(module, error, error_size);
}

const mr_processor *module_processor(const mr_module *module, const char *name)
{
    const mr_processor *const *all = module->processors;
    if (!name) {
        all += all[0]->flags & MODULE_READER && all[1];
        return all[1] ? NULL : all[0];
    }
    for (size_t i = 0; all[i]; i++) {
        if (strcmp(all[i]->name, name) == 0)
            return all[i];
    }
    return NULL;
}

const mr_processor *module_reader(const mr_module *module, const mr_processor *processor)
{
    for (const mr_processor *const *at = module->processors; *at; at++) {
        if (at[1] == processor && (*at)->flags & MODULE_READER)
            return *at;
    }
    return NULL;
}
