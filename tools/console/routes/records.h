/* records.h - searches the records of a topic for the console's page. */
#ifndef TOOLS_CONSOLE_ROUTES_RECORDS_H
#define TOOLS_CONSOLE_ROUTES_RECORDS_H

#include "tools/console/console.h"

/* GET /api/records */
void records_search(struct console *console, struct http *http, const char *name);
/* GET /api/records/one */
void records_one(struct console *console, struct http *http, const char *name);

/* Get the metadata of the topic that the URL parameter `topic` names; the caller destroys *ret.
 * *ret_partition is the parameter `partition`, or -1. Returns false after responding with an
 * error. */
bool records_topic(struct console *console, struct http *http, const struct rd_kafka_metadata **ret,
    int32_t *ret_partition);

#endif
