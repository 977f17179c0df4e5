/* topics.h - the list of all topics with their numbers of records. */
#ifndef TOOLS_CONSOLE_ROUTES_TOPICS_H
#define TOOLS_CONSOLE_ROUTES_TOPICS_H

#include <pthread.h>

#include "tools/console/cluster.h"
#include "tools/console/history.h"

struct console;

/* The last response to GET /api/topics, which is sent again for a short time. */
struct console_topics {
    struct console *console;
    struct cluster *cluster;
    pthread_mutex_t mutex; /* held while the list is made, so concurrent requests share it */
    struct out list;
    int64_t made_ms;           /* when the list was made, or could not be made; 0: not yet */
    rd_kafka_resp_err_t error; /* why it could not be made */
    struct history ends;       /* the sum of the end offsets of each topic */
};

void topics_open(struct console_topics *topics, struct console *console);

/* Rebuild the list, unless it is recent. */
rd_kafka_resp_err_t topics_refresh(struct console_topics *topics) MUST_CHECK;

/* GET /api/topics */
void topics_list(struct console *console, struct http *http, const char *name);

#endif
