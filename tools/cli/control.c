/*
 * control.c - a small HTTP client for the broker's control socket.
 *
 * Each request has its own connection, and every wait has a time limit. The broker reports an error
 * as {"error": text} with a status of 4xx or 5xx; that text becomes the error message.
 */
#include "tools/cli/control.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "protocol/base/bytes.h"
#include "protocol/base/mem.h"
#include "protocol/http/message.h"
#include "tools/cli/command.h"

enum { READ_SIZE = 16 * 1024 };

static char *default_directory(void)
{
    const char *home = getenv("HOME");

    if (geteuid() == 0 || !home)
        return mem_strdup("/var/lib/millrace");
    return mem_printf("%s/.local/share/millrace", home);
}

char *control_socket_path(const char *given)
{
    const char *from_environment = getenv("MILLRACE_SOCKET");

    if (given)
        return mem_strdup(given);
    if (from_environment && *from_environment)
        return mem_strdup(from_environment);
    char *directory = default_directory();
    char *path = mem_printf("%s/control.sock", directory);
    mem_free(directory);
    return path;
}

char *control_path(const char *collection, const char *name, const char *rest)
{
    struct out out = { 0 };

    out_text(&out, collection);
    for (; *name; name++) {
        unsigned char c = (unsigned char)*name;
        bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                     strchr("._~-", c);
        if (plain)
            out_bytes(&out, &c, 1);
        else
            out_printf(&out, "%%%02X", c);
    }
    out_text(&out, rest);
    out_bytes(&out, "", 1);
    return (char *)out.data;
}

/* ---- the connection ------------------------------------------------------------------------- */

static int control_unreachable(struct control_socket *control, int error)
{
    const char *hint = error == ENOENT || error == ECONNREFUSED
                           ? "; is `millrace serve` running? (--socket PATH or MILLRACE_SOCKET "
                             "selects another socket)"
                           : "";

    (void)snprintf(control->error, sizeof(control->error), "no broker answers at %s: %s%s",
        control->socket, error == EAGAIN ? "timed out" : strerror(error), hint);
    return EXIT_UNREACHABLE;
}

static int control_no_response(struct control_socket *control, int error)
{
    if (error != EAGAIN)
        return control_unreachable(control, error);
    (void)snprintf(control->error, sizeof(control->error),
        "no response within %lld s (--timeout); the broker may still execute the request",
        (long long)control->timeout_s);
    return EXIT_UNREACHABLE;
}

static int connect_to(struct control_socket *control, int *ret_fd)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    struct timeval limit = { .tv_sec = control->timeout_s };

    if (strlen(control->socket) >= sizeof(address.sun_path)) {
        (void)snprintf(control->error, sizeof(control->error),
            "the path %s is too long for a Unix socket (limit: %zu bytes)", control->socket,
            sizeof(address.sun_path) - 1);
        return EXIT_FAILED;
    }
    memcpy(address.sun_path, control->socket, strlen(control->socket) + 1);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return control_unreachable(control, errno);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
    if (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0) {
        int error = errno;
        (void)close(fd);
        return control_unreachable(control, error);
    }
    *ret_fd = fd;
    return EXIT_DONE;
}

static int control_send(struct control_socket *control, int fd, const struct out *request)
{
    size_t sent = 0;

    while (sent < request->len) {
        ssize_t n = send(fd, request->data + sent, request->len - sent, MSG_NOSIGNAL);
        if (n < 0 && errno != EINTR)
            return control_unreachable(control, errno);
        sent += n > 0 ? (size_t)n : 0;
    }
    return EXIT_DONE;
}

/* ---- the response -------------------------------------------------------------------------- */

static int control_bad_response(struct control_socket *control, const char *what)
{
    (void)snprintf(control->error, sizeof(control->error), "invalid response at %s: %s",
        control->socket, what);
    return EXIT_FAILED;
}

static int read_response(struct control_socket *control, int fd, struct http_message *response)
{
    char data[READ_SIZE];
    int status = -EAGAIN;

    while (status == -EAGAIN) {
        if (control->wait && !control->wait(control->context, fd))
            return EXIT_INTERRUPTED;
        ssize_t n = recv(fd, data, sizeof(data), 0);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return control_no_response(control, errno);
        if (n == 0 && !http_message_end(response))
            return control_bad_response(control, "the connection was closed before its end");
        struct bytes input = bytes_of(data, (size_t)n);
        status = n ? http_message_read(response, &input) : 0;
    }
    if (status == -EFBIG)
        return control_bad_response(control, "it is larger than 64 MiB");
    if (status)
        return control_bad_response(
            control, "it is not HTTP; is this the control socket of Millrace?");
    return EXIT_DONE;
}

static int control_parse_result(
    struct control_socket *control, const struct http_message *response, json_t **ret)
{
    json_error_t problem;
    json_t *root = json_loadb((const char *)response->body.data, response->body.len, 0, &problem);
    bool fine = response->status >= 200 && response->status < 300;

    if (fine && root) {
        *ret = root;
        return EXIT_DONE;
    }
    const char *text = json_string_value(json_object_get(root, "error"));
    if (fine)
        (void)control_bad_response(control, "it is not JSON");
    else if (text)
        (void)snprintf(control->error, sizeof(control->error), "%s", text);
    else
        (void)snprintf(control->error, sizeof(control->error), "HTTP status %d without a reason",
            response->status);
    json_decref(root);
    return EXIT_FAILED;
}

/* ---- the request ---------------------------------------------------------------------------- */

static void write_request(struct out *out, const char *method, const char *path, const json_t *body)
{
    size_t len = body ? json_dumpb(body, NULL, 0, JSON_COMPACT) : 0;

    out_printf(out, "%s %s HTTP/1.1\r\nHost: millrace\r\nConnection: close\r\n", method, path);
    if (body)
        out_printf(out, "Content-Type: application/json\r\nContent-Length: %zu\r\n", len);
    out_text(out, "\r\n");
    if (body)
        (void)json_dumpb(body, (char *)out_add(out, len), len, JSON_COMPACT);
}

/* Send a request and receive its response, which the caller frees in any case. */
static int exchange(struct control_socket *control, const char *method, const char *path,
    json_t *body, struct http_message *response)
{
    struct out request = { 0 };
    int fd = -1;

    http_message_init(response, HTTP_READ_RESPONSE, CONTROL_RESPONSE_MAX);
    write_request(&request, method, path, body);
    json_decref(body);
    int code = connect_to(control, &fd);
    if (!code)
        code = control_send(control, fd, &request);
    if (!code)
        code = read_response(control, fd, response);
    if (fd >= 0)
        (void)close(fd);
    out_done(&request);
    return code;
}

int control_request(struct control_socket *control, const char *method, const char *path,
    json_t *body, json_t **ret)
{
    struct http_message response;

    int code = exchange(control, method, path, body, &response);
    if (!code)
        code = control_parse_result(control, &response, ret);
    http_message_done(&response);
    return code;
}

int control_request_text(struct control_socket *control, const char *method, const char *path,
    json_t *body, struct out *ret)
{
    struct http_message response;
    json_t *ignored = NULL;

    int code = exchange(control, method, path, body, &response);
    if (!code && (response.status < 200 || response.status >= 300))
        code = control_parse_result(control, &response, &ignored);
    *ret = response.body;
    response.body = (struct out){ 0 };
    http_message_done(&response);
    return code;
}
