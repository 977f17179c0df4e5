/* groups.h - the list of all consumer groups with their lags, and the details of one group. */
#ifndef TOOLS_CONSOLE_ROUTES_GROUPS_H
#define TOOLS_CONSOLE_ROUTES_GROUPS_H

#include "tools/console/cluster.h"
#include "tools/console/history.h"
#include "tools/console/reader.h"

struct console;

/* A group of the last list. Which partitions it reads is kept, because it takes long to find them
 * among all partitions of a cluster. */
struct known_group {
    char *name;
    rd_kafka_topic_partition_list_t *committed; /* NULL: not requested yet */
    int64_t searched_ms;                        /* when all partitions were searched */
    int64_t lag;                                /* -1: unknown */
};

/* The last response to GET /api/groups, which is sent again for a short time. */
struct groups {
    struct cluster *cluster;
    struct readers *readers;
    pthread_mutex_t mutex;     /* held while the list is made */
    struct known_group *known; /* sorted by name */
    size_t count;
    size_t turn;     /* the group whose lag is updated first; there may be no time for all */
    json_t *list;    /* the response */
    int64_t made_ms; /* when the list was made, or could not be made; 0: not yet */
    rd_kafka_resp_err_t error; /* why it could not be made */
    struct history lags;
};

void groups_open(struct groups *groups, struct cluster *cluster, struct readers *readers);
/* Make the list again if it is not new. */
rd_kafka_resp_err_t groups_refresh(struct groups *groups) MUST_CHECK;

/* GET /api/groups */
void groups_list(struct console *console, struct http *http, const char *name);

#endif
