/* api.c - finds the function or the file for the path of a request. */
#include "tools/console/api.h"

#include <string.h>
#include <strings.h>

#include "tools/console/page_files.h"
#include "tools/console/routes/follow.h"
#include "tools/console/routes/group.h"
#include "tools/console/routes/records.h"
#include "tools/console/routes/sql.h"
#include "tools/console/routes/status.h"
#include "tools/console/routes/topic.h"

struct route {
    const char *method;
    const char *path; /* if it ends with /, a name must follow in the request */
    void (*handle)(struct console *console, struct http *http, const char *name);
};

static const struct route routes[] = {
    { "GET", "/api/cluster", status_cluster },
    { "GET", "/api/topics", topics_list },
    { "GET", "/api/topics/", topic_describe },
    { "GET", "/api/groups", groups_list },
    { "GET", "/api/groups/", group_describe },
    { "GET", "/api/processors", processors_list },
    { "GET", "/api/records", records_search },
    { "GET", "/api/records/one", records_one },
    { "GET", "/api/follow", follow_topic },
    { "POST", "/api/records", post_record },
    { "POST", "/api/sql", console_sql_execute },
    { "POST", "/api/sql/", console_sql_next },
    { "DELETE", "/api/sql/", console_sql_end },
};

/* Match `path` against a route. Returns the name that follows the route's path, or "" if the route
 * takes no name. Returns NULL if the path does not match. */
static const char *match(const struct route *route, const char *path)
{
    size_t len = strlen(route->path);

    if (route->path[len - 1] != '/')
        return strcmp(path, route->path) == 0 ? "" : NULL;
    return strncmp(path, route->path, len) == 0 && path[len] ? path + len : NULL;
}

/* ---- files ---------------------------------------------------------------------------------- */

static void send_file(struct http *http, const struct page_file *file)
{
    const char *known = http_header(&http->request, "If-None-Match", NULL);
    bool same = known && strstr(known, file->tag);
    struct out more = { 0 };

    out_printf(&more, "Cache-Control: no-cache\r\nETag: %s\r\n", file->tag);
    out_bytes(&more, "", 1);
    http_respond(http, same ? 304 : 200, file->type, (const char *)more.data,
        bytes_of(file->data, same ? 0 : file->size));
    out_done(&more);
}

static void send_page(struct http *http)
{
    const char *path = strcmp(http->url.path, "/") == 0 ? "/index.html" : http->url.path;

    for (const struct page_file *file = page_files; file->path; file++)
        if (strcmp(file->path, path) == 0) {
            if (strcmp(http->method, "GET") == 0)
                send_file(http, file);
            else
                http_error(http, 405, "%s does not support %s", http->url.path, http->method);
            return;
        }
    http_error(http, 404, "there is no %s", http->url.path);
}

/* ---- checks --------------------------------------------------------------------------------- */

static bool is_json(const char *type)
{
    static const char json[] = "application/json";
    size_t len = sizeof(json) - 1;

    return type && strncasecmp(type, json, len) == 0 && strchr("; \t", type[len]);
}

/* Return whether the console may handle the request. If not, respond with an error. */
static bool is_allowed(struct console *console, struct http *http)
{
    const char *host = http_header(&http->request, "Host", NULL);
    const char *mark = http_header(&http->request, "X-Millrace", NULL);
    bool reads = strcmp(http->method, "GET") == 0;

    if (!guard_host(&console->guard, host))
        http_error(http, 403,
            "the console does not answer to the host name %s; use the address of "
            "--listen",
            host ? host : "that is missing");
    else if (!guard_origin(http_header(&http->request, "Origin", NULL), host))
        http_error(http, 403, "another page must not use the console");
    else if (!reads && (!mark || strcmp(mark, "1") != 0))
        http_error(http, 403, "%s needs the header X-Millrace: 1", http->method);
    else if (!reads && !is_json(http_header(&http->request, "Content-Type", NULL)))
        http_error(http, 415, "%s needs the header Content-Type: application/json", http->method);
    else
        return true;
    return false;
}

void api_handle(struct console *console, struct http *http)
{
    const char *path = http->url.path;
    bool known = false;

    if (!is_allowed(console, http))
        return;
    sampler_asked(&console->sampler);
    for (size_t i = 0; i < ARRAY_COUNT(routes); i++) {
        const char *name = match(&routes[i], path);
        if (name && strcmp(routes[i].method, http->method) == 0) {
            routes[i].handle(console, http, name);
            return;
        }
        known = known || name;
    }
    if (known)
        http_error(http, 405, "%s does not support %s", path, http->method);
    else
        send_page(http);
}
