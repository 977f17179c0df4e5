/* See metrics_listener.h. */
#include "broker/metrics/metrics_listener.h"

#include <errno.h>
#include <netdb.h>
#include <string.h>

#include "broker/config/config.h"
#include "protocol/base/mem.h"
#include "protocol/formats/metrics_text.h"
#include "protocol/text/c_locale.h"

/* ---- response ---- */

static void respond_text(struct http_connection *client, int status, const char *text)
{
    struct out body = { 0 };
    out_printf(&body, "%s\n", text);
    http_server_respond(client, status, "text/plain; charset=utf-8", &body);
}

static void send_metrics(struct http_connection *client)
{
    static const char open_metrics[] = "application/openmetrics-text";
    const struct metrics_listener *listener =
        container_of(client->server, struct metrics_listener, http);
    struct metrics_text text = { 0 };
    const char *accept = NULL;
    while ((accept = http_header(&client->request, "Accept", accept)))
        text.open_metrics |= c_strcasestr(accept, open_metrics) != NULL;
    struct metrics_sink sink = metrics_text_sink(&text);
    metrics_collect(&listener->source, &sink);
    metrics_text_end(&text);
    http_server_respond(client, 200,
        text.open_metrics ? "application/openmetrics-text; version=1.0.0; charset=utf-8"
                          : "text/plain; version=0.0.4; charset=utf-8",
        &text.out);
}

static void handle(struct http_connection *client)
{
    const char *target = (const char *)client->request.target.data;
    if (!bytes_equal_text(bytes_of(target, strcspn(target, "?")), "/metrics"))
        respond_text(client, 404, "The metrics are at /metrics.");
    else if (strcmp(client->request.method, "GET") != 0)
        respond_text(client, 405, "Use GET.");
    else
        send_metrics(client);
}

/* ---- open and close ---- */

/* Bind to the first address of the host, and listen. Returns 0 or -errno. */
static int listen_at(struct metrics_listener *listener, const char *host, int32_t port)
{
    struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE }, *info;
    char service[16];
    (void)snprintf(service, sizeof(service), "%d", port);
    if (getaddrinfo(*host ? host : NULL, service, &hints, &info))
        return -EADDRNOTAVAIL;
    int status = uv_tcp_bind(&listener->http.socket.tcp, info->ai_addr, 0);
    freeaddrinfo(info);
    return status ? status : http_server_listen(&listener->http);
}

void metrics_listener_open(struct metrics_listener *listener, const struct metrics_source *source,
    const char *address, struct platform *platform, uv_loop_t *loop)
{
    static const struct http_service service = { .client_size = sizeof(struct http_connection),
        .clients_max = METRICS_CLIENTS_MAX,
        .request_max = METRICS_REQUEST_MAX,
        .body_max = METRICS_REQUEST_MAX,
        .timeout_ms = METRICS_TIMEOUT_MS,
        .handle = handle,
        .refuse = respond_text };
    char *host;
    int32_t port;
    if (!address || config_parse_address(address, &host, &port))
        return;
    listener->source = *source;
    http_server_open(&listener->http, &service, platform, loop, UV_TCP);
    int status = listen_at(listener, host, port);
    mem_free(host);
    if (status)
        platform_log(platform, LOG_ERROR, "metrics.listener=%s: %s; there are no metrics", address,
            c_strerror(-status));
    else
        platform_log(platform, LOG_INFO, "metrics at http://%s/metrics", address);
}

void metrics_listener_close(struct metrics_listener *listener)
{
    http_server_close(&listener->http);
}
