/* fake_registry.h - a schema registry on a thread of the test, whose answers the test writes. */
#ifndef TESTS_UNIT_PROCESSORS_REMOTE_FAKE_REGISTRY_H
#define TESTS_UNIT_PROCESSORS_REMOTE_FAKE_REGISTRY_H

#include <arpa/inet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/test.h"

struct fake_registry {
    /* Write the answer to the last request. The connection is closed afterwards. */
    void (*answer)(const struct fake_registry *fake, int connection);
    pthread_t thread;
    int listener;
    char host[40], url[100]; /* the URL has a user and a password */
    atomic_int requests;
    char last[4000]; /* the last request, with its body */
};

/* Return whether a request is complete: its body has the length that its head says. */
static inline bool fake_is_complete(const char *request)
{
    const char *end = strstr(request, "\r\n\r\n"), *length = strstr(request, "Content-Length: ");
    return end && (!length || strlen(end + 4) >= strtoul(length + 16, NULL, 10));
}

/* Read a request into `last`. Returns false if the connection ends before it. */
static inline bool fake_read(struct fake_registry *fake, int connection)
{
    size_t len = 0;
    fake->last[0] = 0;
    while (!fake_is_complete(fake->last)) {
        ssize_t got = read(connection, fake->last + len, sizeof(fake->last) - len - 1);
        if (got <= 0)
            return false;
        len += (size_t)got;
        fake->last[len] = 0;
    }
    return true;
}

/* An answer to the requests that begin with `request`, such as "GET /schemas/ids/1 ". */
struct fake_answer {
    const char *request;
    int code;
    const char *body;
};

/* Answer with the first element that fits the last request, or with 404. */
static inline void fake_send(const struct fake_registry *fake, int connection,
    const struct fake_answer *answers, size_t count)
{
    struct fake_answer found = { "", 404, "{\"error_code\":40401,\"message\":\"not found\"}" };
    char head[100];
    for (size_t i = count; i > 0; i--) {
        if (strncmp(fake->last, answers[i - 1].request, strlen(answers[i - 1].request)) == 0)
            found = answers[i - 1];
    }
    (void)snprintf(head, sizeof(head), "HTTP/1.1 %d X\r\nConnection: close\r\n\r\n", found.code);
    if (send(connection, head, strlen(head), MSG_NOSIGNAL) > 0)
        (void)!send(connection, found.body, strlen(found.body), MSG_NOSIGNAL);
}

static inline void *fake_serve(void *context)
{
    struct fake_registry *fake = context;
    for (int connection; (connection = accept(fake->listener, NULL, NULL)) >= 0;) {
        atomic_fetch_add(&fake->requests, 1);
        if (fake_read(fake, connection))
            fake->answer(fake, connection);
        (void)close(connection);
    }
    return NULL;
}

/* Start a registry on a free port of this machine. */
static inline void fake_start(
    struct fake_registry *fake, void (*answer)(const struct fake_registry *fake, int connection))
{
    struct sockaddr_in address = { .sin_family = AF_INET,
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t len = sizeof(address);
    memset(fake, 0, sizeof(*fake));
    fake->answer = answer;
    fake->listener = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(bind(fake->listener, (struct sockaddr *)&address, len), 0);
    cr_assert_eq(listen(fake->listener, 20), 0);
    cr_assert_eq(getsockname(fake->listener, (struct sockaddr *)&address, &len), 0);
    (void)snprintf(fake->host, sizeof(fake->host), "127.0.0.1:%d", ntohs(address.sin_port));
    (void)snprintf(fake->url, sizeof(fake->url), "http://me:se%%40cret@%s/", fake->host);
    cr_assert_eq(pthread_create(&fake->thread, NULL, fake_serve, fake), 0);
}

static inline void fake_stop(const struct fake_registry *fake)
{
    (void)shutdown(fake->listener, SHUT_RDWR);
    (void)pthread_join(fake->thread, NULL);
    (void)close(fake->listener);
}

#endif
