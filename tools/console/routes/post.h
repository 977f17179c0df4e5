/* post.h - produces a record that the page sends. */
#ifndef TOOLS_CONSOLE_ROUTES_POST_H
#define TOOLS_CONSOLE_ROUTES_POST_H

#include "tools/console/cluster.h"

struct console;

struct console_producer {
    struct cluster *cluster;
    pthread_mutex_t mutex;  /* held while the client is created */
    struct session session; /* not open before the first record */
};

void producer_open(struct console_producer *producer, struct cluster *cluster);

/* POST /api/records */
void post_record(struct console *console, struct http *http, const char *name);

#endif
