/* See process.h. */
#include "protocol/base/process.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

void process_reserve_standard_files(void)
{
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) >= 0)
            continue;
        int placeholder = open("/", O_PATH | O_CLOEXEC);
        if (placeholder > STDERR_FILENO) /* another thread has filled `fd` meanwhile */
            (void)close(placeholder);
    }
}

uint64_t process_locked_memory_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_MEMLOCK, &limit) || limit.rlim_cur == RLIM_INFINITY)
        return 0;
    /* Try to map more than the limit, without access to any page. If new mappings are locked,
     * mmap(2) fails with EAGAIN. */
    size_t size = limit.rlim_cur + (size_t)sysconf(_SC_PAGESIZE);
    void *probe = mmap(NULL, size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (probe == MAP_FAILED)
        return errno == EAGAIN ? limit.rlim_cur : 0;
    (void)munmap(probe, size);
    return 0;
}
