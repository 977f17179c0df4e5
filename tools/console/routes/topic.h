/* topic.h - the details of one topic. */
#ifndef CONSOLE_TOPIC_H
#define CONSOLE_TOPIC_H

#include "tools/console/console.h"

/* GET /api/topics/NAME */
void topic_describe(struct console *console, struct http *http, const char *name);

#endif
