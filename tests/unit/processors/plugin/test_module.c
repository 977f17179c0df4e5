/* Validation of a module's declarations. Each case has one error. The module must be refused, and
 * the message must name the place of the error. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "processors/plugin/module.h"
#include "tests/test.h"

static int batch(mr_task *t, mr_batch *b)
{
    (void)t;
    (void)b;
    return MR_OK;
}
static int window(mr_task *t, const mr_window *w, mr_rows *rows)
{
    (void)t;
    (void)w;
    (void)rows;
    return MR_OK;
}

/* A valid module, which each case changes. The space after each struct stands for members that a
 * newer version of the API could add. */
static struct {
    mr_in_decl in;
    uint64_t in_more;
    mr_out_decl out;
    mr_win_decl win;
    mr_store_decl store, store2;
    mr_conf_decl conf;
    const mr_in_decl *ins[70];
    const mr_out_decl *outs[3];
    const mr_win_decl *wins[2];
    const mr_store_decl *stores[20];
    const mr_conf_decl *confs[2];
    mr_processor processor, second;
    const mr_processor *processors[3];
    const char *exts[2];
    mr_module module;
    uint64_t module_more;
} m;

static void make(void)
{
    memset(&m, 0, sizeof(m));
    m.in = (mr_in_decl){ .size = sizeof(mr_in_decl), .topic = "in" };
    m.out = (mr_out_decl){ .size = sizeof(mr_out_decl), .topic = "out" };
    m.win = (mr_win_decl){
        .size = sizeof(mr_win_decl), .kind = MR_WIN_HOP, .size_ms = 60, .step_ms = 10, .name = "w"
    };
    m.store = (mr_store_decl){
        .size = sizeof(mr_store_decl), .kind = MR_STORE_WINDOW_COUNT, .version = 1, .name = "s"
    };
    m.store2 = (mr_store_decl){ .size = sizeof(mr_store_decl), .kind = MR_STORE_KV, .name = "s2" };
    m.conf = (mr_conf_decl){ .size = sizeof(mr_conf_decl), .type = MR_INT, .key = "k" };
    m.ins[0] = &m.in;
    m.outs[0] = &m.out;
    m.wins[0] = &m.win;
    m.stores[0] = &m.store;
    m.stores[1] = &m.store2;
    m.confs[0] = &m.conf;
    m.processor = (mr_processor){ .size = sizeof(mr_processor),
        .name = "p",
        .inputs = m.ins,
        .outputs = m.outs,
        .stores = m.stores,
        .windows = m.wins,
        .conf = m.confs,
        .batch = batch,
        .window = window };
    m.second = m.processor;
    m.second.name = "q";
    m.processors[0] = &m.processor;
    m.processors[1] = &m.second;
    m.module = (mr_module){ .magic = MR_MAGIC,
        .size = sizeof(mr_module),
        .major = MR_ABI_MAJOR,
        .minor = MR_ABI_MINOR,
        .name = "m",
        .processors = m.processors };
}

/* Copies and checks `module`. Returns the flags of the first processor in the copy, or -errno. */
static int64_t check(const mr_module *module, char *error, size_t size)
{
    struct arena arena;
    const mr_module *copy;
    arena_init(&arena, 1 << 20);
    int64_t r = module_copy(module, &arena, &copy, error, size);
    if (r == 0)
        r = copy->processors[0]->flags;
    arena_done(&arena);
    return r;
}

static void accepted(void)
{
    char error[512] = "";
    cr_assert_eq(check(&m.module, error, sizeof(error)), 0, "%s", error);
}

static void refused(const char *expected)
{
    char error[512] = "";
    cr_assert_eq(check(&m.module, error, sizeof(error)), -EINVAL, "accepted: %s", expected);
    cr_assert(strstr(error, expected), "'%s' is not in '%s'", expected, error);
    make();
    accepted();
}

TEST(module, checks_versions_and_sizes)
{
    char error[512];
    make();
    cr_assert_eq(check(NULL, error, sizeof(error)), -EINVAL);
    m.module.magic++;
    refused("magic");
    m.module.major++;
    refused("compiled with version 1");
    m.module.needs_minor = MR_ABI_MINOR + 1;
    refused("needs version");
    m.module.size = 8;
    refused("module: its `size` is 8 bytes");
    m.module.size = UINT32_MAX;
    refused("`size` of 4294967295 bytes is too large");
    m.module.size += 8;
    m.module_more = 1;
    refused("it uses members");
    m.module.size += 8; /* valid: the struct is longer, but the additional members are zero */
    accepted();
    make();
    m.exts[0] = "millrace.formats";
    m.module.needs_ext = m.exts;
    accepted();
    make();
    m.exts[0] = "mr.async/1";
    m.module.needs_ext = m.exts;
    refused("needs the extension 'mr.async/1'");
    m.module.processors = NULL;
    refused("has 0 processors");
    m.in.size += 8;
    m.in_more = 5;
    refused("processor 'p': input 0: it uses members");
    m.store.size = 8;
    refused("processor 'p': store 0: its `size` is 8 bytes, expected at least 32");
}

/* The structs of version 0.1 were shorter. The memory after them is not read. */
TEST(module, accepts_the_structs_of_older_versions)
{
    char error[512];
    make();
    m.store.size = 32;
    m.store.merge = (int (*)(mr_acc *, mr_buf))(void (*)(void))batch;
    m.processor.size = m.second.size = 104;
    m.processor.timer = (int (*)(mr_task *, const mr_timer *))(void (*)(void))batch;
    accepted();
    m.module.needs_minor = 2;
    cr_assert_eq(check(&m.module, error, sizeof(error)), MODULE_DUE_FIRST);
}

TEST(module, checks_processors_and_topics)
{
    make();
    m.processor.flags = 8;
    refused("unknown flags 0x8");
    m.processor.flags = MODULE_DUE_FIRST;
    refused("unknown flags 0x80000000");
    m.processor.flags = MR_P_DEAD | MR_P_DROP;
    refused("exclude each other");
    m.processor.name = "a b";
    refused("processor 0: its name");
    m.processor.name = NULL;
    refused("processor 0: its name");
    m.second.name = "p";
    refused("taken by processor 0");
    m.processor.batch = NULL;
    refused("`batch` is missing");
    m.processor.inputs = NULL;
    refused("declares no input");
    m.ins[0] = NULL;
    refused("declares no input");
    m.in.topic = "..";
    refused("input 0: its topic");
    m.in.role = 3;
    refused("unknown role 3");
    m.in.role = MR_IN_TABLE;
    refused("a table fills a store of the kind MR_STORE_KV or MR_STORE_TIMED, not 4");
    m.in.role = MR_IN_TABLE;
    m.in.store = 2;
    refused("store 2, which the table fills, is not declared");
    m.in.flags = 1 << 9;
    refused("flags 0x200, which an input of role 0");
    m.in.store = 1;
    refused("reserved");
    m.ins[1] = &m.in;
    refused("'in' is declared twice");
    for (int i = 0; i < 66; i++)
        m.ins[i] = &m.in;
    refused("66 inputs, at most 64");
    m.out.flags = 4;
    refused("output 0: unknown flags 0x4");
    m.out.partitions = -1;
    refused("-1 partitions");
    m.outs[1] = &m.out;
    refused("'out' is declared twice");
}

TEST(module, checks_windows_stores_and_configuration)
{
    make();
    m.win.kind = 9;
    refused("window 0 ('w'): unknown kind 9");
    m.win.emit = 3;
    refused("unknown value of emit: 3");
    m.win.emit = MR_EMIT_EVERY;
    refused("every_ms is 0: expected 1 ms to 400 days");
    m.win.every_ms = 5;
    refused("every_ms is 5: expected 0");
    m.win.size_ms = 0;
    refused("size of 0 ms: expected 1 ms to 400 days");
    m.win.kind = MR_WIN_ALL;
    refused("size of 60 ms: expected 0");
    m.win.step_ms = 61;
    refused("step of 61 ms");
    m.win.kind = MR_WIN_SESSION;
    refused("only hopping windows have a step");
    m.win.grace_ms = -1;
    refused("grace of -1 ms");
    m.win.top = 100001;
    refused("top is 100001: expected 0 to 100000");
    m.win.kind = MR_WIN_TUMBLE;
    refused("the step of a tumbling window");
    m.win.name = "";
    refused("window 0 ('?'): its name");
    m.store.kind = 8;
    refused("store 0 ('s'): unknown kind 8");
    m.store.kind = MR_STORE_WINDOW;
    refused("needs the function `merge`");
    m.store.ttl_ms = 5;
    refused("a window store has no time to live");
    m.store2.ttl_ms = -1;
    refused("ttl_ms is -1");
    m.store2.kind = MR_STORE_TIMED;
    refused("a timed store needs a time to live");
    m.store.flags = 1;
    refused("unknown flags 0x1");
    m.store.window = 1;
    refused("window 1 is not declared");
    m.store2.window = 1;
    refused("only a window store");
    m.processor.window = NULL;
    refused("needs the callback `window`");
    m.store2.name = "s";
    refused("store 1 ('s'): the name is taken by store 0");
    for (int i = 0; i < 18; i++)
        m.stores[i] = &m.store;
    refused("18 stores, at most 16");
    m.conf.type = 4;
    refused("configuration key 0 ('k'): type 4");
    m.conf.key = "a=b";
    refused("its key is missing or invalid");
    m.conf.flags = 2;
    refused("unknown flags 0x2");
}

TEST(module, finds_a_processor_by_name)
{
    make();
    cr_assert_eq(module_processor(&m.module, "q"), &m.second);
    cr_assert_null(module_processor(&m.module, "r"));
    /* without a name the result is NULL, because the module has two processors */
    cr_assert_null(module_processor(&m.module, NULL));
    m.processors[1] = NULL;
    cr_assert_eq(module_processor(&m.module, NULL), &m.processor);
}
