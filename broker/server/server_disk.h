/* server_disk.h - opens the disk that the configuration names. */
#ifndef BROKER_SERVER_DISK_H
#define BROKER_SERVER_DISK_H

#include "broker/config/config.h"
#include "storage/platform/platform.h"

/* Set platform->disk, and create the parents of the data directory. Returns 0, or -errno after
 * logging the error. */
int server_disk_open(const struct broker_config *config, struct platform *platform) MUST_CHECK;

#endif
