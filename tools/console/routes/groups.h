/* groups.h - the list of all consumer groups with their lags. */
#ifndef TOOLS_CONSOLE_ROUTES_GROUPS_H
#define TOOLS_CONSOLE_ROUTES_GROUPS_H

#include "tools/console/cluster.h"
#include "tools/console/history.h"
#include "tools/console/reader.h"

struct console;

/* The last response to GET /api/groups, which is sent again for a short time. */
struct groups {
    struct cluster *cluster;
    struct readers *readers;
    pthread_mutex_t mutex; /* held while the list is made */
    json_t *last_lags; /* lags by group, used if a refresh has no time for a group; -1: unknown */
    size_t turn;       /* index of the group that the next refresh begins with */
    json_t *list;      /* the response */
    int64_t made_ms;   /* when the list was made, or could not be made; 0: not yet */
    rd_kafka_resp_err_t error; /* why it could not be made */
    struct history lags;
};

void groups_open(struct groups *groups, struct cluster *cluster, struct readers *readers);
/* Rebuild the list, unless it is recent. */
rd_kafka_resp_err_t groups_refresh(struct groups *groups) MUST_CHECK;

/* GET /api/groups */
void groups_list(struct console *console, struct http *http, const char *name);

#endif
