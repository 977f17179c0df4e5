/* quoting.c - fails at its first record, and quotes the value in the reason. */
#include <millrace/processor.h>
#include <stdio.h>

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    const mr_rec *r = mr_next(b);
    char why[64];
    if (!r)
        return MR_OK;
    (void)snprintf(why, sizeof(why), "cannot use %.*s", (int)r->value.n, (const char *)r->value.p);
    return t->h->fail(t, MR_FATAL, why);
}

MR_MODULE("quoting", "1", "Apache-2.0")
{
    mr_input(mr_new(m, "quoting", "fails", batch), 0, MR_IN_STREAM, "words");
}
