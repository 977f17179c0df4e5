/*
 * socket.c - reading requests from a TCP socket, and sending responses.
 *
 * Input: the connection provides the memory, recv fills it, and the connection parses it. This
 * repeats while the kernel has more data, up to READ_BUDGET bytes per event.
 *
 * Output: a connection with something to send puts its socket into the listeners' dirty list. The
 * server flushes that list once per turn of the event loop, so that all responses of a turn leave
 * together. If the kernel's buffer is full, the rest is sent when the socket becomes writable.
 *
 * While reading is paused the socket is not polled for input, so a client that disconnects is
 * noticed only after the pause.
 */
#include "broker/network/socket.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/network/socket_tls.h"
#include "broker/network/watch.h"
#include "protocol/base/mem.h"
#include "protocol/base/scope.h"

enum {
    READ_BUDGET = 512 * 1024,       /* bytes read per event; then it is the next socket's turn */
    WRITE_BUDGET = 4 * 1024 * 1024, /* bytes sent per turn */
    IOV_COUNT = 64,
};

int32_t socket_address_text(const struct sockaddr_storage *address, char *to, size_t size)
{
    if (address->ss_family == AF_INET) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)address;
        if (!inet_ntop(AF_INET, &in->sin_addr, to, (socklen_t)size))
            to[0] = 0;
        return ntohs(in->sin_port);
    }
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)address;
    const void *bytes = &in6->sin6_addr;
    int family = AF_INET6;
    if (IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr)) {
        family = AF_INET;
        bytes = &in6->sin6_addr.s6_addr[12];
    }
    if (!inet_ntop(family, bytes, to, (socklen_t)size))
        to[0] = 0;
    return ntohs(in6->sin6_port);
}

static void socket_on_poll(uv_poll_t *poll, int status, int events);

void socket_watch(struct socket *socket)
{
    int events = (socket->paused ? 0 : UV_READABLE) | (socket->wants_write ? UV_WRITABLE : 0);
    if (!socket->connection)
        return;
    if (socket->tls)
        events = socket_tls_events(socket);
    if (events == socket->events)
        return;
    socket->events = events;
    if (events)
        CHECK(uv_poll_start(&socket->poll, events, socket_on_poll) == 0);
    else
        CHECK(uv_poll_stop(&socket->poll) == 0);
}

/* ---- functions of struct transport ---- */

static void transport_wants_output(struct transport *transport)
{
    struct socket *socket = container_of(transport, struct socket, transport);
    list_remove(&socket->dirty_link);
    list_append(&socket->listener->owner->dirty, &socket->dirty_link);
}

static void transport_pause(struct transport *transport, bool paused)
{
    struct socket *socket = container_of(transport, struct socket, transport);
    socket->paused = paused;
    socket_watch(socket);
}

static void transport_close(struct transport *transport)
{
    socket_close(container_of(transport, struct socket, transport));
}

/* ---- send and receive ---- */

/* Send the leading pieces that are in memory. If the only piece is in a file, use sendfile. Returns
 * the number of bytes sent, or -errno. */
static ssize_t socket_send_pieces(struct socket *socket, struct iovec *iov, int count)
{
    bool ends_in_file = !iov[count - 1].iov_base;
    ssize_t sent;
    if (ends_in_file && count == 1) {
        uint64_t position;
        int file = connection_output_file(socket->connection, &position);
        off_t at = (off_t)position;
        sent = sendfile(socket->fd, file, &at, iov[0].iov_len);
        if (sent == 0)
            return -EIO; /* another program has truncated the file */
    } else {
        struct msghdr message = { .msg_iov = iov, .msg_iovlen = (size_t)count - ends_in_file };
        sent = sendmsg(
            socket->fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT | (ends_in_file ? MSG_MORE : 0));
    }
    return sent < 0 ? -errno : sent;
}

/* Send until the kernel's buffer is full or the budget is used up. Returns 1 if all output was
 * sent, 0 if some is left, or -errno if the connection must be closed. */
static int socket_send_all(struct socket *socket)
{
    struct iovec iov[IOV_COUNT];
    size_t budget = WRITE_BUDGET;
    if (socket->tls)
        return socket_tls_send(socket);
    for (;;) {
        int count = connection_output(socket->connection, iov, IOV_COUNT);
        if (count == 0)
            return 1;
        if (budget == 0)
            return 0;
        ssize_t sent = socket_send_pieces(socket, iov, count);
        if (sent < 0)
            return sent == -EAGAIN || sent == -EINTR ? 0 : (int)sent;
        budget -= (size_t)sent < budget ? (size_t)sent : budget;
        connection_sent(socket->connection, (size_t)sent);
    }
}

/* Send output. If some output is left, poll until the socket is writable. Returns 0, or -errno if
 * the connection must be closed. */
static int socket_send(struct socket *socket)
{
    int status = socket_send_all(socket);
    bool wants_write = status == 0;
    if (status < 0)
        return status;
    if (wants_write != socket->wants_write) {
        socket->wants_write = wants_write;
        socket_watch(socket);
    }
    return 0;
}

void socket_flush(struct socket *socket)
{
    list_remove(&socket->dirty_link);
    if (socket->connection && socket_send(socket))
        socket_close(socket);
}

/* Read and handle input. Returns 0, or -errno if the connection must be closed, for example because
 * the client has disconnected. */
static int socket_receive(struct socket *socket)
{
    size_t total = 0;
    if (socket->tls)
        return socket_tls_receive(socket);
    while (total < READ_BUDGET) {
        uint8_t *to;
        size_t room;
        connection_reserve(socket->connection, &to, &room);
        if (room == 0)
            return 0;
        ssize_t len = recv(socket->fd, to, room, MSG_DONTWAIT);
        if (len < 0)
            return errno == EAGAIN || errno == EINTR ? 0 : -errno;
        if (len == 0)
            return -ECONNRESET;
        int status = connection_received(socket->connection, (size_t)len);
        if (status)
            return status;
        if ((size_t)len < room)
            return 0;
        total += (size_t)len;
    }
    return 0;
}

/* Let the socket become readable when the rest of the next request has arrived. */
static void socket_set_low_water(struct socket *socket)
{
    size_t missing = connection_missing_input(socket->connection);
    if (socket->tls)
        missing = socket_tls_missing_input(socket, missing);
    low_water_set(&socket->listener->owner->low_waters, &socket->low_water, missing);
}

struct socket_event {
    struct socket *socket;
    int status, events;
};

static void handle_event(void *context)
{
    const struct socket_event *event = context;
    struct socket *socket = event->socket;
    int status = event->status;
    /* With TLS, a writable event can also mean that reading can continue. */
    bool readable = (event->events & UV_READABLE) || socket->tls;
    if (!socket->connection)
        return;
    if (status && socket->tls && !socket_tls_is_open(socket)) {
        /* The client has reset the connection, so libuv has stopped polling. The client probably
         * sent a TLS alert with the reason first, which can still be read. */
        socket->events = 0;
        status = 0;
    }
    if (!status && readable && !socket->paused)
        status = socket_receive(socket);
    if (!status)
        socket_set_low_water(socket);
    if (!status && (event->events & UV_WRITABLE))
        status = socket_send(socket);
    if (status)
        socket_close(socket);
    else
        socket_watch(socket);
}

static void socket_on_poll(uv_poll_t *poll, int status, int events)
{
    struct socket_event event = { container_of(poll, struct socket, poll), status, events };
    (void)scope_call(handle_event, &event);
}

/* ---- open and close ---- */

static void socket_closed(uv_handle_t *handle)
{
    (void)scope_call(mem_free, container_of(handle, struct socket, poll));
}

void socket_close(struct socket *socket)
{
    if (!socket->connection)
        return;
    (void)socket_send_all(socket); /* best effort: the socket is closed anyway */
    struct connection *connection = socket->connection;
    socket->connection = NULL;
    connection_destroy(connection);
    list_remove(&socket->link);
    list_remove(&socket->dirty_link);
    low_water_done(&socket->low_water);
    listener_connection_closed(socket->listener, socket->address);
    uv_close((uv_handle_t *)&socket->poll, socket_closed);
    if (socket->tls) {
        socket_tls_close(socket);
        return;
    }
    scope_file_closing(socket->fd);
    (void)close(socket->fd); /* an error is harmless: the descriptor is closed anyway */
}

static void socket_set_options(int fd, const struct broker_config *config)
{
    int on = 1;
    /* Errors are ignored, because the connection also works without these options. */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    if (config->socket_send_buffer_bytes >= 0)
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &config->socket_send_buffer_bytes,
            sizeof(config->socket_send_buffer_bytes));
}

/* Return the endpoint to advertise: the configured one, or the address that the client connected
 * to. */
static const struct endpoint *socket_choose_endpoint(struct socket *socket)
{
    struct sockaddr_storage own;
    socklen_t len = sizeof(own);
    const struct endpoint *endpoint = &socket->listener->endpoint;
    if (endpoint->host.len > 0)
        return endpoint;
    socket->endpoint = *endpoint;
    if (getsockname(socket->fd, (struct sockaddr *)&own, &len) == 0)
        (void)socket_address_text(&own, socket->host, sizeof(socket->host));
    socket->endpoint.host = bytes_text(socket->host);
    return &socket->endpoint;
}

int socket_open(int fd, struct listener *listener, struct address_count *address,
    const struct sockaddr_storage *peer)
{
    struct listeners *owner = listener->owner;
    char host[INET6_ADDRSTRLEN], name[CONNECTION_PEER_SIZE], client_host[CONNECTION_PEER_SIZE];
    struct socket *socket = mem_zalloc(1, sizeof(*socket));
    int status = watch_poll_init(owner->loop, &socket->poll, fd);
    if (status) {
        scope_file_closing(fd);
        (void)close(fd);
        mem_free(socket);
        return status;
    }
    socket_set_options(fd, owner->config);
    int32_t port = socket_address_text(peer, host, sizeof(host));
    (void)snprintf(name, sizeof(name), strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, port);
    (void)snprintf(client_host, sizeof(client_host), "/%s", host);
    socket->fd = fd;
    low_water_init(&socket->low_water, fd);
    socket->listener = listener;
    socket->address = address;
    socket->transport = (struct transport){
        .wants_output = transport_wants_output, .pause = transport_pause, .close = transport_close
    };
    if (!listener->tls)
        socket->transport.file_ranges = &owner->file_ranges;
    list_append(&owner->sockets, &socket->link);
    list_init(&socket->dirty_link);
    socket->connection = connection_create(
        owner->broker, &socket->transport, socket_choose_endpoint(socket), name, client_host);
    if (listener->tls)
        socket_tls_open(socket);
    socket_watch(socket);
    return 0;
}
