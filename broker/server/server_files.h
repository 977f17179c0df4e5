/* server_files.h - the share of the process's limits that a server uses. */
#ifndef BROKER_SERVER_SERVER_FILES_H
#define BROKER_SERVER_SERVER_FILES_H

#include "broker/config/config.h"

/* Divide the limit of open files between sockets and segments, and note the limit of file sizes:
 * the storage begins a new segment before a file reaches it. */
void server_files_share(struct broker_config *config, uint32_t *ret_sockets);
/* Return how many open files responses may have (storage/segment/file_range.h). */
uint32_t server_files_for_ranges(uint32_t sockets);

#endif
