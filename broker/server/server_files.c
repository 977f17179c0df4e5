/* See server_files.h. */
#include "broker/server/server_files.h"

#include <sys/resource.h>

enum {
    FILES_DEFAULT = 1024, /* limit of open files if getrlimit fails */
    FILES_MAX = 1000000,
    FILES_RESERVED = 256,  /* open files that are neither sockets nor segments */
    RANGES_RESERVED = 64,  /* files for sendfile; a part of FILES_RESERVED */
    RANGES_PERCENT = 4,    /* more files for sendfile, in percent like the two below */
    SOCKETS_PERCENT = 45,  /* share of sockets in the open files without FILES_RESERVED */
    SEGMENTS_PERCENT = 50, /* share of segments in the open files without FILES_RESERVED */
};

void server_files_share(struct broker_config *config, uint32_t *ret_sockets)
{
    struct rlimit open = { .rlim_cur = FILES_DEFAULT }, size;
    (void)getrlimit(RLIMIT_NOFILE, &open);
    uint32_t files = open.rlim_cur > FILES_MAX ? FILES_MAX : (uint32_t)open.rlim_cur;
    if (files <= 2 * FILES_RESERVED) {
        *ret_sockets = config->segment_files_max = files / 4;
    } else {
        *ret_sockets = (files - FILES_RESERVED) * SOCKETS_PERCENT / 100;
        config->segment_files_max = (files - FILES_RESERVED) * SEGMENTS_PERCENT / 100;
    }
    if (getrlimit(RLIMIT_FSIZE, &size) == 0 && size.rlim_cur != RLIM_INFINITY)
        config->file_size_max = size.rlim_cur;
}

uint32_t server_files_for_ranges(uint32_t sockets)
{
    uint32_t reserved = sockets / 4 < RANGES_RESERVED ? sockets / 4 : RANGES_RESERVED;
    return reserved + sockets / SOCKETS_PERCENT * RANGES_PERCENT;
}
