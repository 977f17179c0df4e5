/*
 * reading.c - tries to open the file that the value of each record names, and writes the errno, or
 * 0, with the name as its key. For "$NAME" it reads a variable instead. For "early" it writes what
 * its constructor got for the file that the variable EARLY names.
 */
#include <millrace/processor.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int try_name(const char *name)
{
    if (*name == '$')
        return getenv(name + 1) ? 0 : ENOENT;
    int fd = open(name, O_RDONLY | O_NONBLOCK);
    return fd < 0 ? errno : close(fd);
}

static int early(void)
{
    static int result = -1;
    if (result < 0)
        result = try_name(getenv("EARLY") ? getenv("EARLY") : "");
    return result;
}

__attribute__((constructor)) static void construct(void)
{
    (void)early();
}

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char name[4096], text[16];
        (void)snprintf(name, sizeof(name), "%.*s", (int)r->value.n, (const char *)r->value.p);
        int result = strcmp(name, "early") == 0 ? early() : try_name(name);
        mr_emit(t, 0, r->value, mr_bytes(text, (size_t)snprintf(text, sizeof(text), "%d", result)));
    }
    return MR_OK;
}

MR_MODULE("reading", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "reading", "tries to read files", batch);
    mr_input(p, 0, MR_IN_STREAM, "names");
    mr_output(p, 0, 0, "results");
}
