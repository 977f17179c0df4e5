/*
 * Encodes and decodes the declarations of a module. See declarations.h.
 *
 *     module:    name, version, license | u16 major, minor, needs_minor | processors
 *     processor: u32 flags | name, version, help | u8 callbacks that it has (see has_callbacks)
 *              | i64 timer grace | inputs | outputs | stores | windows | configuration keys
 *
 * Reserved members are not sent: module_check has found them to be zero.
 */
#include "processors/isolation/declarations.h"

#include "processors/plugin/module.h"
#include "processors/plugin/settings.h"
#include "protocol/base/cursor_sized.h"

enum {
    LIST_MAX = 1024,      /* no list can be longer; module_check knows the exact limits */
    DECLARATION_SIZE = 4, /* a declaration has at least so many bytes */
};

/* ---- writing --------------------------------------------------------------------------------- */

static void write_input(struct out *out, const void *declaration)
{
    const mr_in_decl *input = declaration;
    out_u16(out, input->role);
    out_u16(out, input->store);
    out_u32(out, input->flags);
    out_sized_text(out, input->topic);
}

static void write_output(struct out *out, const void *declaration)
{
    const mr_out_decl *output = declaration;
    out_u32(out, output->flags);
    out_u32(out, (uint32_t)output->partitions);
    out_sized_text(out, output->topic);
}

static void write_store(struct out *out, const void *declaration)
{
    const mr_store_decl *store = declaration;
    out_u16(out, store->kind);
    out_u16(out, store->version);
    out_u16(out, store->window);
    out_u32(out, store->flags);
    out_u64(out, store->ttl_ms);
    out_u8(out, store->merge != NULL);
    out_sized_text(out, store->name);
}

static void write_window(struct out *out, const void *declaration)
{
    const mr_win_decl *window = declaration;
    out_u16(out, window->kind);
    out_u16(out, window->emit);
    out_u64(out, window->size_ms);
    out_u64(out, window->step_ms);
    out_u64(out, window->offset_ms);
    out_u64(out, window->grace_ms);
    out_u64(out, window->every_ms);
    out_u64(out, window->top);
    out_sized_text(out, window->name);
}

static void write_conf(struct out *out, const void *declaration)
{
    const mr_conf_decl *conf = declaration;
    out_u16(out, conf->type);
    out_u16(out, conf->flags);
    out_sized_text(out, conf->key);
    out_sized_text(out, conf->dflt);
    out_sized_text(out, conf->help);
}

static void write_list(
    struct out *out, const void *const *list, void (*write)(struct out *, const void *))
{
    size_t count = settings_list_count(list);
    out_u32(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++)
        write(out, list[i]);
}

enum { HAS_WINDOW = 1, HAS_TIMER = 2, HAS_END = 4, HAS_MIGRATE = 8 };

/* Return which of the optional callbacks the processor has. */
static uint8_t has_callbacks(const mr_processor *processor)
{
    return (uint8_t)((processor->window ? HAS_WINDOW : 0) | (processor->timer ? HAS_TIMER : 0) |
                     (processor->end ? HAS_END : 0) | (processor->migrate ? HAS_MIGRATE : 0));
}

static void write_processor(struct out *out, const void *declaration)
{
    const mr_processor *processor = declaration;
    out_u32(out, processor->flags);
    out_sized_text(out, processor->name);
    out_sized_text(out, processor->version);
    out_sized_text(out, processor->help);
    out_u8(out, has_callbacks(processor));
    out_u64(out, processor->timer_grace_ms);
    write_list(out, (const void *const *)processor->inputs, write_input);
    write_list(out, (const void *const *)processor->outputs, write_output);
    write_list(out, (const void *const *)processor->stores, write_store);
    write_list(out, (const void *const *)processor->windows, write_window);
    write_list(out, (const void *const *)processor->conf, write_conf);
}

void declarations_write(const mr_module *module, struct out *out)
{
    out_sized_text(out, module->name);
    out_sized_text(out, module->version);
    out_sized_text(out, module->license);
    out_u16(out, module->major);
    out_u16(out, module->minor);
    out_u16(out, module->needs_minor);
    write_list(out, (const void *const *)module->processors, write_processor);
}

/* ---- reading --------------------------------------------------------------------------------- */

struct source {
    struct cursor fields;
    struct arena *arena;
};

/* Copy a declaration into the arena. Returns NULL, and sets `bad`, if the arena is full. */
static const void *keep(struct source *from, const void *declaration, size_t size)
{
    void *copy = arena_copy(from->arena, declaration, size);
    from->fields.bad |= !copy;
    return copy;
}

static const void *read_input(struct source *from)
{
    mr_in_decl input = { .size = sizeof(input) };
    input.role = cursor_u16(&from->fields);
    input.store = cursor_u16(&from->fields);
    input.flags = cursor_u32(&from->fields);
    input.topic = cursor_sized_text(&from->fields, from->arena);
    return keep(from, &input, sizeof(input));
}

static const void *read_output(struct source *from)
{
    mr_out_decl output = { .size = sizeof(output) };
    output.flags = cursor_u32(&from->fields);
    output.partitions = cursor_i32(&from->fields);
    output.topic = cursor_sized_text(&from->fields, from->arena);
    return keep(from, &output, sizeof(output));
}

static int merge_elsewhere(mr_acc *acc, mr_buf other) MR_CB
{
    return MR_FATAL;
}

static const void *read_store(struct source *from)
{
    mr_store_decl store = { .size = sizeof(store) };
    store.kind = cursor_u16(&from->fields);
    store.version = cursor_u16(&from->fields);
    store.window = cursor_u16(&from->fields);
    store.flags = cursor_u32(&from->fields);
    store.ttl_ms = cursor_i64(&from->fields);
    if (cursor_u8(&from->fields))
        store.merge = merge_elsewhere;
    store.name = cursor_sized_text(&from->fields, from->arena);
    return keep(from, &store, sizeof(store));
}

static const void *read_window(struct source *from)
{
    mr_win_decl window = { .size = sizeof(window) };
    window.kind = cursor_u16(&from->fields);
    window.emit = cursor_u16(&from->fields);
    window.size_ms = cursor_i64(&from->fields);
    window.step_ms = cursor_i64(&from->fields);
    window.offset_ms = cursor_i64(&from->fields);
    window.grace_ms = cursor_i64(&from->fields);
    window.every_ms = cursor_i64(&from->fields);
    window.top = cursor_i64(&from->fields);
    window.name = cursor_sized_text(&from->fields, from->arena);
    return keep(from, &window, sizeof(window));
}

static const void *read_conf(struct source *from)
{
    mr_conf_decl conf = { .size = sizeof(conf) };
    conf.type = cursor_u16(&from->fields);
    conf.flags = cursor_u16(&from->fields);
    conf.key = cursor_sized_text(&from->fields, from->arena);
    conf.dflt = cursor_sized_text(&from->fields, from->arena);
    conf.help = cursor_sized_text(&from->fields, from->arena);
    return keep(from, &conf, sizeof(conf));
}

/* Read a list into an array that ends with NULL. */
static const void *read_list(struct source *from, const void *(*read)(struct source *))
{
    size_t count = cursor_count_max(&from->fields, DECLARATION_SIZE, LIST_MAX);
    const void **list = arena_alloc(from->arena, (count + 1) * sizeof(*list));
    from->fields.bad |= !list;
    for (size_t i = 0; i < count && !from->fields.bad; i++)
        list[i] = read(from);
    return list;
}

static int fail_here(mr_task *task)
{
    return task->h->fail(task, MR_FATAL, "the code of the plugin is only in its worker process");
}

static int batch_elsewhere(mr_task *task, mr_batch *batch) MR_CB
{
    return fail_here(task);
}

static int window_elsewhere(mr_task *task, const mr_window *window, mr_rows *rows) MR_CB
{
    return fail_here(task);
}

static int timer_elsewhere(mr_task *task, const mr_timer *timer) MR_CB
{
    return fail_here(task);
}

static int end_elsewhere(mr_task *task) MR_CB
{
    return fail_here(task);
}

static int migrate_elsewhere(
    mr_task *task, uint16_t store, const mr_store_decl *old, mr_rows *rows) MR_CB
{
    return fail_here(task);
}

static const void *read_processor(struct source *from)
{
    mr_processor processor = { .size = sizeof(processor), .batch = batch_elsewhere };
    processor.flags = cursor_u32(&from->fields);
    processor.name = cursor_sized_text(&from->fields, from->arena);
    processor.version = cursor_sized_text(&from->fields, from->arena);
    processor.help = cursor_sized_text(&from->fields, from->arena);
    uint8_t has = cursor_u8(&from->fields);
    processor.window = has & HAS_WINDOW ? window_elsewhere : NULL;
    processor.timer = has & HAS_TIMER ? timer_elsewhere : NULL;
    processor.end = has & HAS_END ? end_elsewhere : NULL;
    processor.migrate = has & HAS_MIGRATE ? migrate_elsewhere : NULL;
    processor.timer_grace_ms = cursor_i64(&from->fields);
    processor.inputs = read_list(from, read_input);
    processor.outputs = read_list(from, read_output);
    processor.stores = read_list(from, read_store);
    processor.windows = read_list(from, read_window);
    processor.conf = read_list(from, read_conf);
    return keep(from, &processor, sizeof(processor));
}

int declarations_read(struct bytes bytes, struct arena *arena, const mr_module **ret)
{
    struct source from = { cursor_of(bytes), arena };
    mr_module module = { .magic = MR_MAGIC, .size = sizeof(module) };
    module.name = cursor_sized_text(&from.fields, arena);
    module.version = cursor_sized_text(&from.fields, arena);
    module.license = cursor_sized_text(&from.fields, arena);
    module.major = cursor_u16(&from.fields);
    module.minor = cursor_u16(&from.fields);
    module.needs_minor = cursor_u16(&from.fields);
    module.processors = read_list(&from, read_processor);
    *ret = keep(&from, &module, sizeof(module));
    return cursor_end(&from.fields);
}
