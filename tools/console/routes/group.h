/* group.h - the details of one consumer group. */
#ifndef CONSOLE_GROUP_H
#define CONSOLE_GROUP_H

#include "tools/console/console.h"

/* GET /api/groups/NAME */
void group_describe(struct console *console, struct http *http, const char *name);

#endif
