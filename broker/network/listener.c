/*
 * listener.c - binding, accepting and connection limits.
 *
 * Host names are resolved once, at the start. A name with several addresses (localhost: 127.0.0.1
 * and ::1) is bound to the same port on each. An empty host or [::] becomes one IPv6 socket that
 * also accepts IPv4, or 0.0.0.0 on a machine without IPv6.
 */
#include "broker/network/listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/network/listener_tls.h"
#include "broker/network/socket.h"
#include "broker/network/socket_tls.h"
#include "broker/network/watch.h"
#include "broker/quotas/quotas.h"
#include "protocol/base/mem.h"
#include "protocol/base/process.h"
#include "protocol/base/scope.h"
#include "protocol/text/c_locale.h"

enum {
    ACCEPT_BUDGET = 64, /* connections accepted per event */
    ADDRESS_BUCKETS = 1024,
    PORTS_MAX = 16, /* most addresses of one host name */
};
static const int64_t ns_per_second = INT64_C(1000) * CLOCK_NS_PER_MS;
/* How long to stop accepting when file descriptors run out. */
static const int64_t exhausted_ns = INT64_C(200) * CLOCK_NS_PER_MS;

struct resolved_limit {
    struct in6_addr address;
    uint32_t connections_max;
};

static int64_t listeners_now_ns(const struct listeners *listeners)
{
    return clock_monotonic_ns(listeners->platform->clock);
}

/* ---- addresses ---- */

/* Return the address as an IPv6 address, by which connections are counted. An IPv4 address gets its
 * IPv4-mapped form (::ffff:1.2.3.4). */
static struct in6_addr address_key(const struct sockaddr_storage *address)
{
    if (address->ss_family == AF_INET6)
        return ((const struct sockaddr_in6 *)address)->sin6_addr;
    struct in6_addr key = { 0 };
    const struct sockaddr_in *in = (const struct sockaddr_in *)address;
    key.s6_addr[10] = key.s6_addr[11] = 0xff;
    memcpy(&key.s6_addr[12], &in->sin_addr, 4);
    return key;
}

static bool address_is_loopback(const struct sockaddr_storage *address)
{
    struct in6_addr key = address_key(address);
    return IN6_IS_ADDR_LOOPBACK(&key) || (IN6_IS_ADDR_V4MAPPED(&key) && key.s6_addr[12] == 127);
}

static size_t address_bucket(const struct in6_addr *address)
{
    uint64_t a, b;
    memcpy(&a, &address->s6_addr[0], 8);
    memcpy(&b, &address->s6_addr[8], 8);
    uint64_t hash = (a ^ (b * UINT64_C(0x9e3779b97f4a7c15))) * UINT64_C(0xff51afd7ed558ccd);
    return (size_t)(hash >> 32) % ADDRESS_BUCKETS;
}

/* Return the struct that counts the connections of an address. Creates it if needed. */
static struct address_count *address_count_get(
    struct listeners *listeners, const struct in6_addr *address)
{
    struct address_count **bucket = &listeners->addresses[address_bucket(address)];
    for (struct address_count *count = *bucket; count; count = count->next) {
        if (memcmp(&count->address, address, sizeof(*address)) == 0)
            return count;
    }
    struct address_count *count = mem_zalloc(1, sizeof(*count));
    count->address = *address;
    count->next = *bucket;
    *bucket = count;
    return count;
}

/* Free `count` if its address has no connections left. */
static void address_count_put(struct listeners *listeners, struct address_count *count)
{
    struct address_count **at = &listeners->addresses[address_bucket(&count->address)];
    if (count->connections > 0)
        return;
    while (*at != count)
        at = &(*at)->next;
    *at = count->next;
    mem_free(count);
}

/* Return the configuration in force. Some of its values can change at run time. */
static const struct broker_config *listeners_config(const struct listeners *listeners)
{
    return listeners->broker ? listeners->broker->config : listeners->config;
}

static uint32_t address_connections_max(
    const struct listeners *listeners, const struct in6_addr *address)
{
    for (size_t i = 0; i < listeners->limit_count; i++) {
        if (memcmp(&listeners->limits[i].address, address, sizeof(*address)) == 0)
            return listeners->limits[i].connections_max;
    }
    return (uint32_t)listeners_config(listeners)->connections_per_ip_max;
}

static uint32_t connection_count(const struct listeners *listeners)
{
    uint32_t all = 0;
    for (size_t i = 0; i < listeners->count; i++)
        all += listeners->items[i].connections;
    return all;
}

void listener_connection_closed(struct listener *listener, struct address_count *address)
{
    listener->connections--;
    address->connections--;
    address_count_put(listener->owner, address);
}

/* ---- rates ---- */

/* Take one token, which allows one connection to be accepted. Returns 0, or the nanoseconds until
 * there is a token. */
static int64_t take_token(struct accept_rate *rate, int64_t now)
{
    if (rate->per_second == INT32_MAX)
        return 0;
    double per_ns = (double)rate->per_second / (double)ns_per_second;
    rate->tokens += (double)(now - rate->filled_ns) * per_ns;
    rate->filled_ns = now;
    if (rate->tokens > (double)rate->per_second)
        rate->tokens = (double)rate->per_second;
    if (rate->tokens < 1)
        return rate->per_second ? (int64_t)((1 - rate->tokens) / per_ns) + 1 : ns_per_second;
    rate->tokens -= 1;
    return 0;
}

static void accept_rate_init(struct accept_rate *rate, int32_t per_second, int64_t now)
{
    *rate = (struct accept_rate){ per_second, per_second == INT32_MAX ? 0 : per_second, now };
}

/* ---- accept ---- */

static void listener_on_poll(uv_poll_t *poll, int status, int events);

static void listener_watch(struct listener *listener, bool on)
{
    for (size_t i = 0; i < listener->port_count; i++) {
        if (!listener->ports[i].polled)
            continue;
        if (on)
            CHECK(uv_poll_start(&listener->ports[i].poll, UV_READABLE, listener_on_poll) == 0);
        else
            CHECK(uv_poll_stop(&listener->ports[i].poll) == 0);
    }
}

static void resume_accepting(struct timer *timer)
{
    listener_watch(container_of(timer, struct listener, resume), true);
}

static void pause_accepting(struct listener *listener, int64_t wait_ns)
{
    struct listeners *owner = listener->owner;
    listener_watch(listener, false);
    timer_set(owner->platform->timers, &listener->resume, listeners_now_ns(owner) + wait_ns);
}

/* Count a refused connection. Logs at most one line per second, with the number of connections that
 * were refused since the last line. */
static void log_refused(struct listeners *listeners, const char *why)
{
    int64_t second = listeners_now_ns(listeners) / ns_per_second;
    listeners->broker->counters.refused++;
    listeners->refused_unlogged++;
    if (second == listeners->refused_logged_second)
        return;
    platform_log(listeners->platform, LOG_WARNING, "refused %u connection%s: %s",
        listeners->refused_unlogged, listeners->refused_unlogged == 1 ? "" : "s", why);
    listeners->refused_logged_second = second;
    listeners->refused_unlogged = 0;
}

/* Return the reason why another connection must be refused, or NULL. */
static const char *listener_limit_reached(
    const struct listener *listener, const struct address_count *address)
{
    const struct listeners *owner = listener->owner;
    uint32_t all = connection_count(owner);
    if (all + owner->held.count >= owner->sockets_max)
        return "too many open files; raise ulimit -n";
    if (all >= (uint32_t)listeners_config(owner)->connections_max)
        return "max.connections is reached";
    if (listener->connections >= (uint32_t)listener->config->connections_max)
        return "listener.name.*.max.connections is reached";
    if (address->connections >= address_connections_max(owner, &address->address))
        return "max.connections.per.ip is reached";
    return NULL;
}

/* If the peer is over its quota of new connections, hold the socket and return true. */
static bool hold_connection(
    struct listeners *listeners, int fd, const struct sockaddr_storage *peer)
{
    char address[INET6_ADDRSTRLEN];
    (void)socket_address_text(peer, address, sizeof(address));
    int64_t held_ms = quotas_refuse_connection(listeners->broker, address);
    if (held_ms == 0)
        return false;
    held_sockets_add(&listeners->held, fd, listeners_now_ns(listeners) + held_ms * CLOCK_NS_PER_MS);
    log_refused(listeners, "the quota connection_creation_rate is used up");
    return true;
}

static void admit_connection(struct listener *listener, int fd, const struct sockaddr_storage *peer)
{
    struct listeners *owner = listener->owner;
    if (hold_connection(owner, fd, peer))
        return;
    struct in6_addr key = address_key(peer);
    struct address_count *address = address_count_get(owner, &key);
    const char *why = listener_limit_reached(listener, address);
    listener->connections++;
    address->connections++;
    if (why) {
        scope_file_closing(fd);
        (void)close(fd);
    } else if (socket_open(fd, listener, address, peer)) {
        why = "the socket cannot be polled";
    }
    if (why) {
        log_refused(owner, why);
        listener_connection_closed(listener, address);
    }
}

/* Accept one connection. Returns false if accepting must stop for now: no connection is waiting,
 * too many arrive per second, or file descriptors have run out. */
static bool accept_one(struct listener_port *port)
{
    struct listener *listener = port->listener;
    struct listeners *owner = listener->owner;
    struct sockaddr_storage peer = { 0 };
    socklen_t len = sizeof(peer);
    int64_t now = listeners_now_ns(owner), wait_ns = take_token(&listener->rate, now);
    if (owner->rate.per_second != listeners_config(owner)->accept_rate_max)
        accept_rate_init(&owner->rate, listeners_config(owner)->accept_rate_max, now);
    if (!wait_ns)
        wait_ns = take_token(&owner->rate, now);
    if (wait_ns) {
        pause_accepting(listener, wait_ns);
        return false;
    }
    process_reserve_standard_files();
    int fd = accept4(port->fd, (struct sockaddr *)&peer, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
        scope_file_opened(fd);
        admit_connection(listener, fd, &peer);
        return true;
    }
    listener->rate.tokens += 1;
    owner->rate.tokens += 1;
    if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
        log_refused(owner, c_strerror(errno));
        pause_accepting(listener, exhausted_ns);
        return false;
    }
    return errno != EAGAIN; /* other errors concern only one connection: accept the next one */
}

static void accept_some(void *context)
{
    for (int i = 0; i < ACCEPT_BUDGET && accept_one(context); i++)
        continue;
}

static void listener_on_poll(uv_poll_t *poll, int status, int events)
{
    if (!status && (events & UV_READABLE))
        (void)scope_call(accept_some, container_of(poll, struct listener_port, poll));
}

/* ---- bind ---- */

static int bind_one(int fd, const struct broker_config *config, const struct addrinfo *info,
    int32_t port, bool dual)
{
    struct sockaddr_storage address = { 0 };
    int on = 1, off = 0;
    memcpy(&address, info->ai_addr, info->ai_addrlen);
    if (info->ai_family == AF_INET6) {
        ((struct sockaddr_in6 *)&address)->sin6_port = htons((uint16_t)port);
        if (setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, dual ? &off : &on, sizeof(on)))
            return -errno;
    } else {
        ((struct sockaddr_in *)&address)->sin_port = htons((uint16_t)port);
    }
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)))
        return -errno;
    if (config->socket_receive_buffer_bytes >= 0 &&
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &config->socket_receive_buffer_bytes,
            sizeof(config->socket_receive_buffer_bytes)))
        return -errno;
    /* Loopback has no congestion. If the system's default is BBR, its pacing only costs timers. The
     * connections inherit Reno, which every process may choose. An error is harmless. */
    if (address_is_loopback(&address))
        (void)setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "reno", sizeof("reno"));
    return bind(fd, (struct sockaddr *)&address, info->ai_addrlen) ? -errno : 0;
}

/* Bind one more address of the listener. If the configured port is 0, the system chooses a port for
 * the first address, and the other addresses get that port, too. */
static int add_port(struct listener *listener, const struct addrinfo *info, bool dual)
{
    struct sockaddr_storage own = { 0 };
    socklen_t len = sizeof(own);
    char text[INET6_ADDRSTRLEN];
    int fd = socket(info->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    int status = bind_one(fd, listener->owner->config, info, listener->port, dual);
    if (!status && getsockname(fd, (struct sockaddr *)&own, &len))
        status = -errno;
    if (status) {
        (void)close(fd);
        return status;
    }
    scope_file_opened(fd);
    listener->port = socket_address_text(&own, text, sizeof(text));
    listener->ports[listener->port_count++] =
        (struct listener_port){ .listener = listener, .fd = fd };
    return 0;
}

static int add_ports(struct listener *listener, const struct addrinfo *infos, bool dual)
{
    int status = -EADDRNOTAVAIL;
    for (const struct addrinfo *info = infos; info; info = info->ai_next) {
        if (info->ai_family != AF_INET && info->ai_family != AF_INET6)
            continue;
        if (listener->port_count == PORTS_MAX || (dual && listener->port_count == 1))
            break;
        int one = add_port(listener, info, dual && info->ai_family == AF_INET6);
        /* A name may have addresses that this machine cannot use, such as ::1 without IPv6. */
        if (one == -EAFNOSUPPORT || one == -EADDRNOTAVAIL)
            continue;
        if (one)
            return one;
        status = 0;
    }
    return listener->port_count > 0 ? 0 : status;
}

static int listener_bind(struct listener *listener)
{
    const struct listener_config *config = listener->config;
    struct platform *platform = listener->owner->platform;
    struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE }, *infos = NULL;
    bool dual = !*config->host || strcmp(config->host, "::") == 0;
    const char *host = dual ? "::" : config->host;
    /* Allocate before getaddrinfo: a failed allocation does not return, and would leak `infos`. */
    listener->ports = mem_zalloc(PORTS_MAX, sizeof(*listener->ports));
    int failed = getaddrinfo(host, NULL, &hints, &infos);
    if (failed) {
        locale_t locale = c_locale_begin();
        const char *why = failed == EAI_SYSTEM ? c_strerror(errno) : gai_strerror(failed);
        c_locale_end(locale);
        platform_log(platform, LOG_ERROR, "listener %s: cannot resolve '%s': %s", config->name,
            config->host, why);
        return -EADDRNOTAVAIL;
    }
    int status = add_ports(listener, infos, dual);
    freeaddrinfo(infos);
    if (status == -EADDRNOTAVAIL && dual && !getaddrinfo("0.0.0.0", NULL, &hints, &infos)) {
        listener->port_count = 0;
        status = add_ports(listener, infos, true);
        freeaddrinfo(infos);
    }
    if (status)
        platform_log(platform, LOG_ERROR, "listener %s://%s:%d: %s", config->name, config->host,
            listener->port, c_strerror(-status));
    listener->endpoint = (struct endpoint){
        .listener_name = config->name,
        .listener = config,
        .host = config->advertised_host ? bytes_text(config->advertised_host) : bytes_of("", 0),
        .port = config->advertised_port ? config->advertised_port : listener->port,
    };
    return status;
}

static void resolve_limits(struct listeners *listeners)
{
    const struct broker_config *config = listeners->config;
    listeners->limits = mem_zalloc(config->address_limit_count * 2 + 1, sizeof(*listeners->limits));
    for (size_t i = 0; i < config->address_limit_count; i++) {
        const struct address_limit *limit = &config->address_limits[i];
        struct addrinfo hints = { .ai_socktype = SOCK_STREAM }, *infos = NULL;
        if (getaddrinfo(limit->host, NULL, &hints, &infos)) {
            platform_log(listeners->platform, LOG_WARNING,
                "max.connections.per.ip.overrides: cannot resolve %s; its limit is ignored",
                limit->host);
            continue;
        }
        struct sockaddr_storage address = { 0 };
        for (struct addrinfo *info = infos; info; info = info->ai_next) {
            if (listeners->limit_count == config->address_limit_count * 2)
                break;
            memcpy(&address, info->ai_addr, info->ai_addrlen);
            listeners->limits[listeners->limit_count++] =
                (struct resolved_limit){ .address = address_key(&address),
                    .connections_max = (uint32_t)limit->connections_max };
        }
        freeaddrinfo(infos);
    }
}

int listeners_bind(struct listeners *listeners, const struct broker_config *config,
    struct platform *platform, uv_loop_t *loop, uint32_t sockets_max)
{
    *listeners = (struct listeners){
        .config = config, .platform = platform, .loop = loop, .sockets_max = sockets_max
    };
    held_sockets_init(&listeners->held, platform->timers);
    list_init(&listeners->sockets);
    list_init(&listeners->dirty);
    list_init(&listeners->handshakes);
    list_init(&listeners->unfinished);
    low_waters_init(&listeners->low_waters, platform);
    listeners->slow_handshakes.fire = handshakes_resume;
    listeners->addresses = mem_zalloc(ADDRESS_BUCKETS, sizeof(*listeners->addresses));
    listeners->items = mem_zalloc(config->listener_count + 1, sizeof(*listeners->items));
    int64_t now = listeners_now_ns(listeners);
    accept_rate_init(&listeners->rate, config->accept_rate_max, now);
    resolve_limits(listeners);
    for (size_t i = 0; i < config->listener_count; i++) {
        struct listener *listener = &listeners->items[listeners->count++];
        listener->owner = listeners;
        listener->config = &config->listeners[i];
        listener->port = listener->config->port;
        listener->resume.fire = resume_accepting;
        accept_rate_init(&listener->rate, listener->config->accept_rate_max, now);
        int status = listener_bind(listener);
        if (status) {
            listeners_done(listeners);
            return status;
        }
    }
    return 0;
}

/* ---- start and end ---- */

static bool beyond_loopback(const struct listener *listener)
{
    for (size_t i = 0; i < listener->port_count; i++) {
        struct sockaddr_storage own = { 0 };
        socklen_t len = sizeof(own);
        if (getsockname(listener->ports[i].fd, (struct sockaddr *)&own, &len))
            continue;
        if (!address_is_loopback(&own))
            return true;
    }
    return false;
}

static void log_listener(const struct listener *listener)
{
    struct platform *platform = listener->owner->platform;
    const struct listener_config *config = listener->config;
    const char *host = config->host;
    char advertised[300] = "";
    if (!*host)
        host = "::";
    if (config->advertised_host &&
        (strcmp(config->advertised_host, config->host) != 0 || config->advertised_port))
        (void)snprintf(advertised, sizeof(advertised), ", advertised as %s:%d",
            config->advertised_host, listener->endpoint.port);
    platform_log(platform, LOG_INFO,
        strchr(host, ':') ? "listening on %s://[%s]:%d%s" : "listening on %s://%s:%d%s",
        config->name, host, listener->port, advertised);
    const char *lacks = config->tls    ? "passwords or certificates of clients"
                        : config->sasl ? "encryption"
                                       : "encryption and passwords";
    bool safe = config->tls && (config->sasl || tls_context_requires_certificate(listener->tls));
    if (!safe && beyond_loopback(listener))
        platform_log(platform, LOG_WARNING, "listener %s accepts other machines, without %s",
            config->name, lacks);
}

static int start_port(struct listeners *listeners, struct listener_port *port)
{
    if (listen(port->fd, listeners->config->socket_backlog))
        return -errno;
    int status = watch_poll_init(listeners->loop, &port->poll, port->fd);
    port->polled = status == 0;
    return status;
}

int listeners_start(struct listeners *listeners, struct broker *broker)
{
    listeners->broker = broker;
    broker->check_tls = tls_check_listeners;
    int loaded = listeners_load_tls(listeners);
    if (loaded)
        return loaded;
    for (size_t i = 0; i < listeners->count; i++) {
        struct listener *listener = &listeners->items[i];
        for (size_t j = 0; j < listener->port_count; j++) {
            int status = start_port(listeners, &listener->ports[j]);
            if (status) {
                platform_log(listeners->platform, LOG_ERROR, "listener %s, port %d: %s",
                    listener->config->name, listener->port, c_strerror(-status));
                return status;
            }
        }
        listener_watch(listener, true);
        log_listener(listener);
    }
    return 0;
}

void listeners_stop(struct listeners *listeners)
{
    held_sockets_close(&listeners->held);
    low_waters_done(&listeners->low_waters);
    if (timer_is_set(&listeners->slow_handshakes))
        timer_cancel(listeners->platform->timers, &listeners->slow_handshakes);
    for (size_t i = 0; i < listeners->count; i++) {
        struct listener *listener = &listeners->items[i];
        timer_cancel(listeners->platform->timers, &listener->resume);
        for (size_t j = 0; j < listener->port_count; j++) {
            struct listener_port *port = &listener->ports[j];
            if (port->polled)
                uv_close((uv_handle_t *)&port->poll, NULL);
            port->polled = false;
            scope_file_closing(port->fd);
            if (port->fd >= 0)
                (void)close(port->fd); /* an error is harmless: the descriptor is closed anyway */
            port->fd = -1;
        }
    }
}

void listeners_close_sockets(struct listeners *listeners)
{
    struct list *node;
    while ((node = list_first(&listeners->sockets)))
        socket_close(list_entry(node, struct socket, link));
}

void listeners_flush(struct listeners *listeners)
{
    struct list *node;
    listeners_reload_tls(listeners);
    while ((node = list_first(&listeners->dirty)))
        socket_flush(list_entry(node, struct socket, dirty_link));
}

void listeners_done(struct listeners *listeners)
{
    if (!listeners->items)
        return;
    listeners_stop(listeners);
    for (size_t i = 0; i < listeners->count; i++) {
        mem_free(listeners->items[i].ports);
        tls_context_unref(listeners->items[i].tls);
    }
    mem_free(listeners->items);
    mem_free(listeners->addresses);
    mem_free(listeners->limits);
    mem_free(listeners->tls_input);
    *listeners = (struct listeners){ 0 };
}
