/* Memory that the broker and a worker process share. See shared.h. */
#include "processors/isolation/shared.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "protocol/base/process.h"
#include "protocol/base/scope.h"

enum { PATH_SIZE = 40 };

/* Create and map shared memory. Its size is sealed, because the broker would crash on access if the
 * plugin truncated it. Returns NULL and sets errno after an error. */
static void *create(const char *name, size_t size, int *ret_fd)
{
    process_reserve_standard_files();
    *ret_fd = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);
    scope_file_opened(*ret_fd);
    if (*ret_fd < 0 || ftruncate(*ret_fd, (off_t)size) < 0 ||
        fcntl(*ret_fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) < 0)
        return NULL;
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, *ret_fd, 0);
    if (memory == MAP_FAILED || scope_mapped(memory, size) == 0)
        return memory == MAP_FAILED ? NULL : memory;
    (void)munmap(memory, size);
    errno = ENOMEM;
    return NULL;
}

static void unmap(void *memory, size_t size)
{
    scope_unmapping(memory);
    (void)munmap(memory, size);
}

static void close_file(int fd)
{
    scope_file_closing(fd);
    (void)close(fd);
}

/* Replace *fd with a read-only descriptor of the same file. */
static int make_read_only(int *fd)
{
    char path[PATH_SIZE];
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", *fd);
    int reader = open(path, O_RDONLY | O_CLOEXEC);
    if (reader < 0)
        return -errno;
    close_file(*fd);
    scope_file_opened(*fd = reader);
    return 0;
}

int shared_init(struct shared *shared)
{
    *shared = (struct shared){ .stage_fd = -1, .input_fd = -1 };
    shared->stage = create("millrace-stage", sizeof(*shared->stage), &shared->stage_fd);
    if (!shared->stage)
        return -errno;
    uint8_t *input = create("millrace-input", SHARED_INPUT_BYTES, &shared->input_fd);
    if (input && make_read_only(&shared->input_fd)) {
        unmap(input, SHARED_INPUT_BYTES);
        input = NULL;
    }
    shared->input = input;
    buffer_pool_init_region(&shared->buffers, input, input ? SHARED_INPUT_BYTES : 0);
    return 0;
}

void shared_done(struct shared *shared)
{
    buffer_pool_done(&shared->buffers);
    if (shared->stage)
        unmap(shared->stage, sizeof(*shared->stage));
    if (shared->input)
        unmap(shared->input, SHARED_INPUT_BYTES);
    if (shared->stage_fd >= 0)
        close_file(shared->stage_fd);
    if (shared->input_fd >= 0)
        close_file(shared->input_fd);
}

int64_t shared_place(const struct shared *shared, struct bytes bytes)
{
    bool inside = shared->input && bytes.data >= shared->input &&
                  bytes.data < shared->input + SHARED_INPUT_BYTES;
    return inside ? bytes.data - shared->input : -1;
}

void shared_trim(struct shared *shared)
{
    size_t used = shared->buffers.region_used;
    if (!used || shared->buffers.out)
        return;
    buffer_pool_done(&shared->buffers);
    buffer_pool_init_region(&shared->buffers, shared->input, SHARED_INPUT_BYTES);
    (void)madvise(shared->input, used, MADV_REMOVE);
}

uint8_t *shared_map_input(int fd)
{
    void *memory = mmap(NULL, SHARED_INPUT_BYTES, PROT_READ, MAP_SHARED, fd, 0);
    return memory == MAP_FAILED ? NULL : memory;
}
