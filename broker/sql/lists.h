/* lists.h - the system tables that queries can read, such as system.topics. */
#ifndef BROKER_SQL_LISTS_H
#define BROKER_SQL_LISTS_H

#include "broker/sql/service.h"

/* Limit of committed offsets for one list, because reading them blocks all other requests. */
enum { SQL_OFFSETS_MAX = 1000000 };

/* Append the rows of system.<name>, as lines of JSON. `context` is the struct sql_service. Returns
 * 0, -ENOENT, or -EOVERFLOW if there are more than SQL_OFFSETS_MAX committed offsets. */
int sql_service_list(void *context, struct bytes name, struct out *ret);
/* lists_groups.c */
int sql_list_groups(const struct sql_service *service, struct out *out);
int sql_list_offsets(const struct sql_service *service, struct out *out);

#endif
