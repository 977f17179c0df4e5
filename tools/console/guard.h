/*
 * guard.h - decides whether a request comes from the console's own page.
 *
 * Other pages in the same browser must not reach the console. Their requests have a foreign Origin.
 * With DNS rebinding, a foreign host name resolves to the console's address, so the Host header is
 * checked, too: it must be a loopback name or the address that the console listens on.
 */
#ifndef CONSOLE_GUARD_H
#define CONSOLE_GUARD_H

#include <netinet/in.h>
#include <stdbool.h>

/* The address that the console listens on. */
struct guard {
    const char *given;              /* the host as --listen names it */
    char numeric[INET6_ADDRSTRLEN]; /* the numeric address */
    unsigned port;
    bool everywhere; /* the address is 0.0.0.0 or ::, so any numeric address may name it */
    bool local;      /* a loopback address: other machines cannot reach it */
};

/* Initialize the guard. `own` is the bound address; `given`, the host of --listen, is borrowed. */
void guard_set(struct guard *guard, const char *given, const struct sockaddr_storage *own);
/* Return whether the page may write: by default only if other machines cannot reach it. */
bool guard_writable(const struct guard *guard, bool no_write, bool allow_write);

/* Return whether the value of a Host header, such as "localhost:8080" or "[::1]:8080", names the
 * console. Returns false for NULL. */
bool guard_host(const struct guard *guard, const char *host);
/* Return whether the Origin header has the host and port of `host`. Returns true if `origin` is
 * NULL, which means that the request has no such header. */
bool guard_origin(const char *origin, const char *host);

#endif
