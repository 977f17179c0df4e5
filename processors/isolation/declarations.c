/*
 * Encodes and decodes the declarations of a module. See declarations.h.
 *
 *     module:    name, version, license | u16 major, minor, needs_minor | processors
 *     processor: u32 flags | name, version, help | u8 callbacks that it has (see has_callbacks)
 *              | inputs | outputs | stores | windows | configuration keys
 *
 * Reserved members are not sent: module_check has found them to be zero.
 */
#include "processors/isolation/declarations.h"

#include "processors/plugin/module.h"
#include "processors/plugin/settings.h"
#include "protocol/base/fields.h"

enum {
    LIST_MAX = 1024,      /* no list can be longer; module_check knows the exact limits */
    DECLARATION_SIZE = 4, /* a declaration has at least so many bytes */
};

/* ---- writing --------------------------------------------------------------------------------- */

static void write_input(struct out *out, const void *declaration)
{
    const mr_in_decl *input = declaration;
    field_put16(out, input->role);
    field_put16(out, input->store);
    field_put32(out, input->flags);
    field_put_text(out, input->topic);
}

static void write_output(struct out *out, const void *declaration)
{
    const mr_out_decl *output = declaration;
    field_put32(out, output->flags);
    field_put32(out, (uint32_t)output->partitions);
    field_put_text(out, output->topic);
}

static void write_store(struct out *out, const void *declaration)
{
    const mr_store_decl *store = declaration;
    field_put16(out, store->kind);
    field_put16(out, store->version);
    field_put16(out, store->window);
    field_put32(out, store->flags);
    field_put64(out, store->ttl_ms);
    field_put8(out, store->merge != NULL);
    field_put_text(out, store->name);
}

static void write_window(struct out *out, const void *declaration)
{
    const mr_win_decl *window = declaration;
    field_put16(out, window->kind);
    field_put16(out, window->emit);
    field_put64(out, window->size_ms);
    field_put64(out, window->step_ms);
    field_put64(out, window->grace_ms);
    field_put64(out, window->every_ms);
    field_put64(out, window->top);
    field_put_text(out, window->name);
}

static void write_conf(struct out *out, const void *declaration)
{
    const mr_conf_decl *conf = declaration;
    field_put16(out, conf->type);
    field_put16(out, conf->flags);
    field_put_text(out, conf->key);
    field_put_text(out, conf->dflt);
    field_put_text(out, conf->help);
}

static void write_list(
    struct out *out, const void *const *list, void (*write)(struct out *, const void *))
{
    size_t count = settings_list_count(list);
    field_put32(out, (uint32_t)count);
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
    field_put32(out, processor->flags);
    field_put_text(out, processor->name);
    field_put_text(out, processor->version);
    field_put_text(out, processor->help);
    field_put8(out, has_callbacks(processor));
    write_list(out, (const void *const *)processor->inputs, write_input);
    write_list(out, (const void *const *)processor->outputs, write_output);
    write_list(out, (const void *const *)processor->stores, write_store);
    write_list(out, (const void *const *)processor->windows, write_window);
    write_list(out, (const void *const *)processor->conf, write_conf);
}

void declarations_write(const mr_module *module, struct out *out)
{
    field_put_text(out, module->name);
    field_put_text(out, module->version);
    field_put_text(out, module->license);
    field_put16(out, module->major);
    field_put16(out, module->minor);
    field_put16(out, module->needs_minor);
    write_list(out, (const void *const *)module->processors, write_processor);
}

/* ---- reading --------------------------------------------------------------------------------- */

struct source {
    struct fields fields;
    struct arena *arena;
};

/* Copy a declaration into the arena. Returns NULL, and sets `failed`, if the arena is full. */
static const void *keep(struct source *from, const void *declaration, size_t size)
{
    void *copy = arena_copy(from->arena, declaration, size);
    from->fields.failed |= !copy;
    return copy;
}

static const void *read_input(struct source *from)
{
    mr_in_decl input = { .size = sizeof(input) };
    input.role = field_get16(&from->fields);
    input.store = field_get16(&from->fields);
    input.flags = field_get32(&from->fields);
    input.topic = field_get_text(&from->fields, from->arena);
    return keep(from, &input, sizeof(input));
}

static const void *read_output(struct source *from)
{
    mr_out_decl output = { .size = sizeof(output) };
    output.flags = field_get32(&from->fields);
    output.partitions = (int32_t)field_get32(&from->fields);
    output.topic = field_get_text(&from->fields, from->arena);
    return keep(from, &output, sizeof(output));
}

static int merge_elsewhere(mr_acc *acc, mr_buf other) MR_CB
{
    return MR_FATAL;
}

static const void *read_store(struct source *from)
{
    mr_store_decl store = { .size = sizeof(store) };
    store.kind = field_get16(&from->fields);
    store.version = field_get16(&from->fields);
    store.window = field_get16(&from->fields);
    store.flags = field_get32(&from->fields);
    store.ttl_ms = field_get64(&from->fields);
    if (field_get8(&from->fields))
        store.merge = merge_elsewhere;
    store.name = field_get_text(&from->fields, from->arena);
    return keep(from, &store, sizeof(store));
}

static const void *read_window(struct source *from)
{
    mr_win_decl window = { .size = sizeof(window) };
    window.kind = field_get16(&from->fields);
    window.emit = field_get16(&from->fields);
    window.size_ms = field_get64(&from->fields);
    window.step_ms = field_get64(&from->fields);
    window.grace_ms = field_get64(&from->fields);
    window.every_ms = field_get64(&from->fields);
    window.top = field_get64(&from->fields);
    window.name = field_get_text(&from->fields, from->arena);
    return keep(from, &window, sizeof(window));
}

static const void *read_conf(struct source *from)
{
    mr_conf_decl conf = { .size = sizeof(conf) };
    conf.type = field_get16(&from->fields);
    conf.flags = field_get16(&from->fields);
    conf.key = field_get_text(&from->fields, from->arena);
    conf.dflt = field_get_text(&from->fields, from->arena);
    conf.help = field_get_text(&from->fields, from->arena);
    return keep(from, &conf, sizeof(conf));
}

/* Read a list into an array that ends with NULL. */
static const void *read_list(struct source *from, const void *(*read)(struct source *))
{
    size_t count = field_get_count(&from->fields, DECLARATION_SIZE, LIST_MAX);
    const void **list = arena_alloc(from->arena, (count + 1) * sizeof(*list));
    from->fields.failed |= !list;
    for (size_t i = 0; i < count && !from->fields.failed; i++)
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
    processor.flags = field_get32(&from->fields);
    processor.name = field_get_text(&from->fields, from->arena);
    processor.version = field_get_text(&from->fields, from->arena);
    processor.help = field_get_text(&from->fields, from->arena);
    uint8_t has = field_get8(&from->fields);
    processor.window = has & HAS_WINDOW ? window_elsewhere : NULL;
    processor.timer = has & HAS_TIMER ? timer_elsewhere : NULL;
    processor.end = has & HAS_END ? end_elsewhere : NULL;
    processor.migrate = has & HAS_MIGRATE ? migrate_elsewhere : NULL;
    processor.inputs = read_list(from, read_input);
    processor.outputs = read_list(from, read_output);
    processor.stores = read_list(from, read_store);
    processor.windows = read_list(from, read_window);
    processor.conf = read_list(from, read_conf);
    return keep(from, &processor, sizeof(processor));
}

int declarations_read(struct bytes bytes, struct arena *arena, const mr_module **ret)
{
    struct source from = { fields_of(bytes), arena };
    mr_module module = { .magic = MR_MAGIC, .size = sizeof(module) };
    module.name = field_get_text(&from.fields, arena);
    module.version = field_get_text(&from.fields, arena);
    module.license = field_get_text(&from.fields, arena);
    module.major = field_get16(&from.fields);
    module.minor = field_get16(&from.fields);
    module.needs_minor = field_get16(&from.fields);
    module.processors = read_list(&from, read_processor);
    *ret = keep(&from, &module, sizeof(module));
    return fields_end(&from.fields);
}
