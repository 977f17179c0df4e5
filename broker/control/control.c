/*
 * control.c - the control API on its socket.
 *
 * http_server.h receives the requests, control_handle processes them. Malformed JSON gets status
 * 400.
 */
#include "broker/control/control.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "broker/config/json_text.h"
#include "broker/request/client_log.h"
#include "protocol/base/mem.h"
#include "protocol/http/url.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/terminal.h"
#include "protocol/text/url_passwords.h"

enum {
    URL_MAX = 2047,
    LOGGED_MAX = 600, /* bytes of a response in the log */
};

struct client {
    struct http_connection http;
    struct control_request request;
    char *path;
    json_t *json;
    uid_t user; /* user id of the connected process */
};

/* ---- response ---- */

static void client_done(struct http_connection *http)
{
    struct client *client = container_of(http, struct client, http);
    json_decref(client->json);
    mem_free(client->path);
}

/* Log a change. The response names what has changed, and has no secrets. */
static void log_change(const struct client *client, const struct out *response)
{
    struct broker *broker = container_of(client->http.server, struct control, http)->broker;
    struct out line = { 0 };
    if (!client->request.logged || !audit_has_room(broker, CLIENT_LOG_CHANGE))
        return;
    out_printf(&line, "audit: system user %u at the control socket: %s ", (unsigned)client->user,
        client->request.method);
    audit_quote(&line, bytes_text(client->path));
    out_printf(&line, " %.*s", (int)(response->len < LOGGED_MAX ? response->len : LOGGED_MAX),
        (const char *)response->data);
    audit_end(broker, CLIENT_LOG_CHANGE, &line);
}

static void client_send(struct control_request *request, int status, struct out *body)
{
    struct client *client = container_of(request, struct client, request);
    if (status < 300)
        log_change(client, body);
    out_text(body, "\n");
    http_server_respond(&client->http, status, "application/json", body);
}

static void client_gone(struct http_connection *http)
{
    struct control_request *request = &container_of(http, struct client, http)->request;
    if (request->gone)
        request->gone(request);
}

static void client_refuse(struct http_connection *http, int status, const char *text)
{
    struct control_request *request = &container_of(http, struct client, http)->request;
    request->send = client_send;
    control_refuse(request, status, "%s", text);
}

void control_respond(struct control_request *request, int status, json_t *response)
{
    struct out body = { 0 };
    json_text_write(&body, response);
    json_decref(response);
    request->send(request, status, &body);
}

json_t *control_text(const char *text)
{
    json_t *string = text ? json_string(text) : json_null();
    if (!string) {
        char *copy = mem_strdup(text);
        string = json_stringn(copy, terminal_filter(copy, strlen(copy), true));
        mem_free(copy);
    }
    return string;
}

void control_refuse(struct control_request *request, int status, const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    control_respond(
        request, status, json_pack("{s:o}", "error", control_text(url_passwords_hide(text))));
}

/* ---- request ---- */

/* Return the user id of the process at the other end, or -1 if it is not known. */
static uid_t find_user(const struct client *client)
{
    struct ucred peer = { .uid = (uid_t)-1 };
    socklen_t size = sizeof(peer);
    uv_os_fd_t file;
    if (uv_fileno(&client->http.socket.handle, &file) ||
        getsockopt(file, SOL_SOCKET, SO_PEERCRED, &peer, &size))
        return (uid_t)-1;
    return peer.uid;
}

static void client_handle(struct http_connection *http)
{
    struct client *client = container_of(http, struct client, http);
    struct control_request *request = &client->request;
    const struct out *url = &http->request.target, *body = &http->request.body;
    const char *query = strchr((const char *)url->data, '?');
    json_error_t problem;
    client->user = find_user(client);
    client->path = url->len > URL_MAX ? NULL : url_path(bytes_of(url->data, url->len));
    if (body->len > 0)
        client->json =
            json_text_read(bytes_of(body->data, body->len), JSON_REJECT_DUPLICATES, &problem);
    *request = (struct control_request){ .method = http->request.method,
        .path = client->path,
        .query = query ? query + 1 : "",
        .body = client->json,
        .send = client_send };
    if (!client->path)
        control_refuse(request, 400, "the path is malformed");
    else if (body->len > 0 && !client->json)
        control_refuse(
            request, 400, "the body is not JSON: %s (line %d)", problem.text, problem.line);
    else
        control_handle(container_of(http->server, struct control, http), request);
}

/* ---- open and close ---- */

static int control_listen(struct control *control)
{
    if (strlen(control->path) >= sizeof(((struct sockaddr_un *)NULL)->sun_path))
        return -ENAMETOOLONG;
    if (unlink(control->path) && errno != ENOENT)
        return -errno;
    int status = uv_pipe_bind(&control->http.socket.pipe, control->path);
    /* Clients can't connect before listen. umask is not used: it affects the whole process. */
    if (!status && chmod(control->path, 0600))
        status = -errno;
    return status ? status : http_server_listen(&control->http);
}

void control_open(struct control *control, const struct control_options *options)
{
    static const struct http_service service = { .client_size = sizeof(struct client),
        .clients_max = CONTROL_CLIENTS_MAX,
        .request_max = CONTROL_HEAD_MAX + CONTROL_BODY_MAX,
        .body_max = CONTROL_BODY_MAX,
        .timeout_ms = CONTROL_TIMEOUT_MS,
        .handle = client_handle,
        .gone = client_gone,
        .refuse = client_refuse,
        .done = client_done };
    struct broker *broker = options->broker;
    *control = (struct control){ .options = *options, .broker = broker };
    control->path = broker_config_control_socket(options->config);
    if (!control->path)
        return;
    http_server_open(&control->http, &service, broker->platform, options->loop, UV_NAMED_PIPE);
    int status = control_listen(control);
    if (status)
        platform_log(broker->platform, LOG_WARNING,
            "no control socket, so `millrace process` cannot reach the broker: %s: %s",
            control->path, c_strerror(-status));
}

void control_close(struct control *control)
{
    http_server_close(&control->http);
}

void control_done(struct control *control)
{
    if (!control->path)
        return;
    CHECK(control->http.client_count == 0);
    mem_free(control->path);
    *control = (struct control){ 0 };
}
