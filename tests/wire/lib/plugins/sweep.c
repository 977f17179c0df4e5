/* sweep.c - keeps its records. At the end it writes and deletes them, in one scan. */
#include <millrace/processor.h>

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_put(t, 0, r->key, r->value);
    return MR_OK;
}

static int end(mr_task *t) MR_CB
{
    const mr_range all = { .size = sizeof(all) };
    mr_iter *rows = t->h->scan(t, &all);
    for (mr_row row; t->h->next(t, rows, &row);) {
        mr_emit(t, 0, row.key, row.value);
        mr_put(t, 0, row.key, mr_bytes(NULL, 0));
    }
    return MR_OK;
}

MR_MODULE("sweep", "1", "MIT")
{
    mr_processor *p = mr_new(m, "sweep", "", batch);
    p->end = end;
    mr_input(p, 0, MR_IN_STREAM, "in");
    mr_output(p, 0, 0, "out");
    mr_store(p, 0, MR_STORE_KV, "kept");
}
