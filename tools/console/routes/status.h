/* status.h - what the console shows about the cluster as a whole, and Millrace's control API. */
#ifndef TOOLS_CONSOLE_ROUTES_STATUS_H
#define TOOLS_CONSOLE_ROUTES_STATUS_H

#include "tools/console/console.h"

/* GET /api/cluster */
void status_cluster(struct console *console, struct http *http, const char *name);

/* Return whether a Millrace broker of this cluster answers at the control socket. */
bool status_has_control(struct console *console);

/* Return the response of a GET request to the control API, or NULL if no Millrace broker of this
 * cluster answers at the control socket. The caller releases it. */
json_t *status_control(struct console *console, const char *path);

/* Return an object with the size in bytes of each topic, or NULL if there is no Millrace broker.
 * Topics beyond the limit of the control API are missing. The caller releases the object. */
json_t *status_topic_sizes(struct console *console);

#endif
