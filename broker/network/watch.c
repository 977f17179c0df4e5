/* Checks what libuv needs. See watch.h. */
#include "broker/network/watch.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "protocol/base/mem.h"

enum { LOOP_FILES = 8 }; /* upper bound of the files that uv_loop_init opens */

/* Check that there is memory for libuv's descriptor table. The table has a pointer for each
 * descriptor up to the highest one, and grows to the next power of two. */
static int check_table(int fd)
{
    size_t count = 1;
    while (count < (size_t)fd + 3)
        count *= 2;
    void *memory = mem_try_alloc(count * sizeof(void *));
    mem_free(memory);
    return memory ? 0 : UV_ENOMEM;
}

int watch_loop_init(uv_loop_t *loop)
{
    int files[LOOP_FILES], count = 0, status = 0, highest = 0;
    while (!status && count < LOOP_FILES) {
        files[count] = eventfd(0, EFD_CLOEXEC);
        if (files[count] < 0)
            status = -errno;
        else
            highest = files[count++];
    }
    while (count > 0)
        (void)close(files[--count]);
    if (!status)
        status = check_table(highest);
    return status ? status : uv_loop_init(loop);
}

static void ignore(uv_poll_t *poll, int status, int events)
{
}

int watch_poll_init(uv_loop_t *loop, uv_poll_t *poll, int fd)
{
    int status = check_table(fd);
    if (!status)
        status = uv_poll_init(loop, poll, fd);
    if (status)
        return status;
    /* The table grows now, so that a later uv_poll_start needs no memory. */
    CHECK(uv_poll_start(poll, UV_READABLE, ignore) == 0);
    return uv_poll_stop(poll);
}

int watch_check(const uv_handle_t *handle)
{
    uv_os_fd_t fd;
    int status = uv_fileno(handle, &fd);
    return status ? status : check_table(fd);
}
