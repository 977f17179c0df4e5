/* Calls libcurl. See http_client.h. */
#include "processors/remote/http_client.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>

#include "protocol/base/scope.h"

/* From curl/curl.h: these numbers are part of the ABI of libcurl.so.4 and never change. */
enum {
    CURLOPT_POSTFIELDSIZE = 60,
    CURLOPT_NOPROGRESS = 43,
    CURLOPT_TIMEOUT_MS = 155,
    CURLOPT_NOSIGNAL = 99,
    CURLOPT_PROTOCOLS = 181,
    CURLOPT_WRITEDATA = 10001,
    CURLOPT_URL = 10002,
    CURLOPT_PROXY = 10004,
    CURLOPT_ERRORBUFFER = 10010,
    CURLOPT_POSTFIELDS = 10015,
    CURLOPT_USERAGENT = 10018,
    CURLOPT_HTTPHEADER = 10023,
    CURLOPT_WRITEFUNCTION = 20011,
    CURLOPT_XFERINFOFUNCTION = 20219,
    CURLOPT_XFERINFODATA = 10057,
    CURLOPT_CAINFO_BLOB = 40309,
    CURLPROTO_HTTP_HTTPS = 1 | 2,
    CURLINFO_RESPONSE_CODE = 0x200002,
    CURL_ERROR_SIZE = 256,
    CURL_GLOBAL_ALL = 3,
};

/* struct curl_slist, also a part of the ABI */
struct header {
    char *text;
    struct header *next;
};
/* struct curl_blob */
struct blob {
    const void *data;
    size_t len;
    unsigned flags;
};
/* The headers of a request with a body. Without "Expect:", libcurl waits for "100 Continue". */
struct headers {
    struct header list[2];
    char type[100], expect[10];
};

int http_client_load(struct http_client *client, char *error, size_t error_size)
{
    static const char *const names[] = { "curl_global_init", "curl_easy_init", "curl_easy_setopt",
        "curl_easy_perform", "curl_easy_getinfo", "curl_easy_cleanup", "curl_easy_strerror" };
    void *functions[ARRAY_COUNT(names)];
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    if (!library)
        library = dlopen("libcurl-gnutls.so.4", RTLD_NOW | RTLD_LOCAL);
    if (!library) {
        (void)snprintf(error, error_size,
            "libcurl.so.4, which reads by HTTP, is missing: install the package libcurl4 "
            "(Debian, Ubuntu) or libcurl (Fedora)");
        return -ENOPKG;
    }
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        functions[i] = dlsym(library, names[i]);
        if (!functions[i]) {
            (void)snprintf(error, error_size, "libcurl.so.4 has no function %s", names[i]);
            return -ENOPKG;
        }
    }
    /* C has no cast from an object pointer to a function pointer, but POSIX allows this copy. */
    struct http_client loaded;
    _Static_assert(sizeof(loaded) == sizeof(functions), "one pointer for each function");
    memcpy(&loaded, functions, sizeof(functions));
    /* Initialize explicitly; otherwise the first curl_easy_init would do so. */
    if (loaded.global_init(CURL_GLOBAL_ALL)) {
        (void)snprintf(error, error_size, "libcurl cannot be initialized");
        return -ENOPKG;
    }
    *client = loaded;
    return 0;
}

/* Append a part of the body. Called by libcurl, which aborts unless this returns the full size. */
static size_t take_body(const char *data, size_t size, size_t count, void *context)
{
    const struct http_request *request = context;
    size_t len = size * count;
    if (request->body->len + len > request->size_max || out_reserve(request->body, len))
        return 0;
    out_bytes(request->body, data, len);
    return len;
}

/* Called by libcurl about once a second. A result other than 0 ends the transfer. */
static int is_cancelled(void *context, int64_t a, int64_t b, int64_t c, int64_t d)
{
    const struct http_request *request = context;
    return request->cancel && atomic_load_explicit(request->cancel, memory_order_relaxed);
}

/* Set up a POST of request->sent. `headers` must be valid until the request ends. */
static void set_sent(const struct http_client *client, void *handle,
    const struct http_request *request, struct headers *headers)
{
    (void)snprintf(headers->type, sizeof(headers->type), "Content-Type: %s", request->sent_type);
    (void)snprintf(headers->expect, sizeof(headers->expect), "Expect:");
    headers->list[0] = (struct header){ headers->type, &headers->list[1] };
    headers->list[1] = (struct header){ headers->expect, NULL };
    (void)client->easy_setopt(handle, CURLOPT_POSTFIELDSIZE, (long)request->sent.len);
    (void)client->easy_setopt(handle, CURLOPT_POSTFIELDS, request->sent.data);
    (void)client->easy_setopt(handle, CURLOPT_HTTPHEADER, headers->list);
}

int http_client_send(
    const struct http_client *client, struct http_request *request, char *error, size_t error_size)
{
    char reason[CURL_ERROR_SIZE] = "";
    struct headers headers;
    size_t (*take)(const char *, size_t, size_t, void *) = take_body;
    int (*progress)(void *, int64_t, int64_t, int64_t, int64_t) = is_cancelled;
    void *handle = client->easy_init();
    if (!handle)
        return -ENOMEM;
    (void)client->easy_setopt(handle, CURLOPT_URL, request->url);
    (void)client->easy_setopt(handle, CURLOPT_TIMEOUT_MS, (long)request->timeout_ms);
    (void)client->easy_setopt(handle, CURLOPT_NOSIGNAL, 1L);
    (void)client->easy_setopt(handle, CURLOPT_PROTOCOLS, (long)CURLPROTO_HTTP_HTTPS);
    if (!request->uses_proxy)
        (void)client->easy_setopt(handle, CURLOPT_PROXY, "");
    (void)client->easy_setopt(handle, CURLOPT_USERAGENT, "millrace/" MILLRACE_VERSION);
    (void)client->easy_setopt(handle, CURLOPT_ERRORBUFFER, reason);
    (void)client->easy_setopt(handle, CURLOPT_WRITEFUNCTION, take);
    (void)client->easy_setopt(handle, CURLOPT_WRITEDATA, request);
    (void)client->easy_setopt(handle, CURLOPT_NOPROGRESS, 0L);
    (void)client->easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, progress);
    (void)client->easy_setopt(handle, CURLOPT_XFERINFODATA, request);
    struct blob authorities = { request->authorities.data, request->authorities.len, 0 };
    if (authorities.data && client->easy_setopt(handle, CURLOPT_CAINFO_BLOB, &authorities)) {
        client->easy_cleanup(handle);
        (void)snprintf(error, error_size,
            "this libcurl takes no certificates as text; install "
            "them among those of the system, or use libcurl 7.77 or later with OpenSSL");
        return -EIO;
    }
    if (request->sent.data)
        set_sent(client, handle, request, &headers);
    scope_waits(true);
    int code = client->easy_perform(handle);
    scope_waits(false);
    if (!code)
        code = client->easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &request->code);
    client->easy_cleanup(handle);
    if (code) {
        (void)snprintf(error, error_size, "%s", *reason ? reason : client->easy_strerror(code));
        return -EIO;
    }
    return 0;
}
