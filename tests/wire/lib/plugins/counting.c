/*
 * counting.c - a processor that reads two inputs and writes a copy of each record, whose value is
 * followed by the number of records with this key. -DFLAGS sets the flags of the processor, and
 * -DVERSION the version of its store. With -DMIGRATE, older counts are multiplied by 100.
 */
#include <millrace/processor.h>

#include <stdio.h>

#ifndef FLAGS
#define FLAGS 0
#endif
#ifndef VERSION
#define VERSION 1
#endif

static int batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char value[100];
        long long count = mr_add(t, 0, r->key, 1);
        int n = snprintf(value, sizeof(value), "%.*s%lld", (int)r->value.n, r->value.p, count);
        mr_emit(t, 0, r->key, mr_bytes(value, (size_t)n));
    }
    return MR_OK;
}

#ifdef MIGRATE
static int convert(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows)
{
    for (const mr_row *row; (row = mr_next_row(rows));)
        mr_add(t, store, row->key, 100 * row->num);
    return MR_OK;
}
#define NEEDS_MINOR 2
#else
#define convert     NULL
#define NEEDS_MINOR 0
#endif

static const mr_in_decl a = { sizeof(a), MR_IN_STREAM, 0, 0, 0, "a" };
static const mr_in_decl b = { sizeof(b), MR_IN_STREAM, 0, 0, 0, "b" };
static const mr_out_decl out = { sizeof(out), 0, "out", 1, 0 };
static const mr_store_decl counts = { sizeof(counts), MR_STORE_COUNT, VERSION, 0, 0, 0, 0,
    "counts" };
static const mr_in_decl *const ins[] = { &a, &b, NULL };
static const mr_out_decl *const outs[] = { &out, NULL };
static const mr_store_decl *const stores[] = { &counts, NULL };
static const mr_processor counting = { sizeof(counting), FLAGS, "counting", "1", "", ins, outs,
    stores, NULL, NULL, NULL, NULL, batch, NULL, .migrate = convert };
static const mr_processor *const processors[] = { &counting, NULL };
static const mr_module module = { MR_MAGIC, sizeof(module), MR_ABI_MAJOR, MR_ABI_MINOR, NEEDS_MINOR,
    0, "counting", "1", "", processors, NULL };

const mr_module *mr_module_v0(void)
{
    return &module;
}
