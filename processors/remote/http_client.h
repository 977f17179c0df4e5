/*
 * http_client.h - blocking GET and POST requests over HTTP or HTTPS, with libcurl.
 *
 * The library is loaded when it is first needed, so a broker that fetches nothing starts faster and
 * works without it. Redirects are not followed.
 */
#ifndef PROCESSORS_REMOTE_HTTP_CLIENT_H
#define PROCESSORS_REMOTE_HTTP_CLIENT_H

#include <stdatomic.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

/* The functions of libcurl. All zero: not loaded yet. */
struct http_client {
    int (*global_init)(long flags);
    void *(*easy_init)(void);
    int (*easy_setopt)(void *handle, int option, ...);
    int (*easy_perform)(void *handle);
    int (*easy_getinfo)(void *handle, int info, ...);
    void (*easy_cleanup)(void *handle);
    const char *(*easy_strerror)(int code);
};

/* What to fetch, and the response. */
struct http_request {
    const char *url;
    int64_t timeout_ms;
    size_t size_max;           /* limit for the response body */
    const atomic_bool *cancel; /* set it to abort the transfer within a second; may be NULL */
    struct out *body;          /* receives the response body (appended) */
    struct bytes sent;         /* request body for POST; null: use GET */
    const char *sent_type;     /* its Content-Type */
    bool uses_proxy;           /* obey http_proxy, https_proxy, all_proxy and no_proxy */
    struct bytes authorities;  /* certificates to trust, in PEM; null: those of the system */
    long code;                 /* the status code of the response */
};

/* Load and initialize libcurl. It stays loaded. Returns 0, or -ENOPKG with a message in `error`.
 * Before libcurl 7.84, the first call in a process must end before another one begins. */
int http_client_load(struct http_client *client, char *error, size_t error_size) MUST_CHECK;
/* Send a request, and block until the response is complete. Returns 0, -ENOMEM, or -EIO with a
 * message in `error`. */
int http_client_send(const struct http_client *client, struct http_request *request, char *error,
    size_t error_size) MUST_CHECK;

#endif
