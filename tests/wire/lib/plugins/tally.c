/*
 * tally.c - writes for each record how often its key has come. A record without a key names a file:
 * the plugin tries to create it, and writes the errno, or 0. With -DCONVERTS it keeps only the
 * old counts of the keys that begin with "00" or "ff", and multiplies them by 10.
 */
#include <millrace/processor.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int try_to_create(mr_buf name)
{
    char path[4096];
    (void)snprintf(path, sizeof(path), "%.*s", (int)name.n, (const char *)name.p);
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    return fd < 0 ? errno : close(fd);
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char text[32];
        long long number = r->key.p ? mr_add(t, 0, r->key, 1) : try_to_create(r->value);
        mr_emit(t, 0, r->key, mr_bytes(text, (size_t)snprintf(text, sizeof(text), "%lld", number)));
    }
    return MR_OK;
}

#ifdef CONVERTS
static int migrate(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows) MR_CB
{
    for (const mr_row *row; (row = mr_next_row(rows));) {
        if (!memcmp(row->key.p, "00", 2) || !memcmp(row->key.p, "ff", 2))
            mr_add(t, store, row->key, 10 * row->num);
    }
    return MR_OK;
}
#endif

MR_MODULE("tally", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "tally", "counts keys", batch);
    mr_input(p, 0, MR_IN_STREAM, "keys");
    mr_output(p, 0, 0, "tallies");
#ifdef CONVERTS
    mr_store(p, 0, MR_STORE_COUNT, "counts")->version = 2;
    p->migrate = migrate;
#else
    mr_store(p, 0, MR_STORE_COUNT, "counts");
#endif
}
