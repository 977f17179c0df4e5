/* server_files.h - divides the process's limit of open files among the parts of a server. */
#ifndef BROKER_SERVER_SERVER_FILES_H
#define BROKER_SERVER_SERVER_FILES_H

#include "broker/config/config.h"

/* Divide the limit of open files between sockets and segments. Also record the limit of file sizes
 * in `config`, so that the storage begins a new segment before a file reaches that limit. */
void server_files_share(struct broker_config *config, uint32_t *ret_sockets);
/* Return how many files responses may keep open for sendfile (storage/segment/file_range.h). */
uint32_t server_files_for_ranges(uint32_t sockets);

#endif
