/* follow.h - sends new records of a topic to the page while they arrive. */
#ifndef CONSOLE_FOLLOW_H
#define CONSOLE_FOLLOW_H

#include "tools/console/console.h"

/* GET /api/follow: a stream of server-sent events, until the page closes the connection. */
void follow_topic(struct console *console, struct http *http, const char *name);

#endif
