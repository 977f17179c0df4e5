/* See link.h. */
#include "tools/link/link.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "protocol/base/mem.h"

enum { PREFIX = 4, READ_MIN = 2048, COPY_MAX = 1024, VECTORS_MAX = 128 };
enum { LOW_MARK_MIN = 64 << 10, LOW_MARK_MAX = 1 << 20 };

int link_open(struct link *link, const struct addrinfo *address)
{
    int on = 1;
    link->fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (link->fd < 0)
        return -errno;
    link->open = true;
    (void)setsockopt(link->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (connect(link->fd, address->ai_addr, address->ai_addrlen) < 0 && errno != EINPROGRESS)
        return -errno;
    return 0;
}

void link_close(struct link *link)
{
    if (link->layer)
        link->layer->close(link->session);
    if (link->open)
        (void)close(link->fd);
    out_done(&link->out);
    out_done(&link->in);
    mem_free(link->pieces);
    *link = (struct link){ 0 };
}

static void add_piece(struct link *link, struct link_piece piece)
{
    mem_grow(link->pieces, &link->piece_capacity, link->piece_count + 1);
    link->pieces[link->piece_count++] = piece;
}

uint8_t *link_queue(struct link *link, struct bytes bytes)
{
    if (link->piece_count && !link->pieces[link->piece_count - 1].shared)
        link->pieces[link->piece_count - 1].len += bytes.len;
    else
        add_piece(link, (struct link_piece){ .at = link->out.len, .len = bytes.len });
    return memcpy(out_add(&link->out, bytes.len), bytes.data, bytes.len);
}

void link_queue_shared(struct link *link, struct bytes bytes)
{
    if (bytes.len <= COPY_MAX)
        (void)link_queue(link, bytes);
    else
        add_piece(link, (struct link_piece){ .shared = bytes.data, .len = bytes.len });
}

/* Remove `len` bytes from the front of the queue. */
static void drop_sent(struct link *link, size_t len)
{
    while (len) {
        struct link_piece *piece = &link->pieces[link->pieces_sent];
        size_t part = len < piece->len ? len : piece->len;
        piece->at += part;
        piece->len -= part;
        len -= part;
        link->pieces_sent += piece->len == 0;
    }
    if (link->pieces_sent == link->piece_count)
        link->pieces_sent = link->piece_count = link->out.len = 0;
}

/* Return the number of bytes that the layer or the socket has taken, or -errno. */
static ssize_t transmit(const struct link *link, const struct msghdr *message)
{
    if (link->layer)
        return link->layer->send(link->session, message->msg_iov, message->msg_iovlen);
    ssize_t sent = sendmsg(link->fd, message, MSG_NOSIGNAL);
    return sent < 0 ? -errno : sent;
}

/* Return the number of bytes that the layer or the socket has delivered, or -errno. */
static ssize_t receive(const struct link *link, uint8_t *to, size_t room)
{
    if (link->layer)
        return link->layer->receive(link->session, to, room);
    ssize_t got = recv(link->fd, to, room, 0);
    return got < 0 ? -errno : got;
}

/* Send the first pieces of the queue with one call. Returns 0 or -errno. */
static int send_pieces(struct link *link)
{
    struct iovec vectors[VECTORS_MAX];
    struct msghdr message = { .msg_iov = vectors };
    for (size_t i = link->pieces_sent; i < link->piece_count && message.msg_iovlen < VECTORS_MAX;
         i++) {
        const struct link_piece *piece = &link->pieces[i];
        union {
            const uint8_t *constant;
            void *plain; /* struct iovec has no const */
        } start = { (piece->shared ? piece->shared : link->out.data) + piece->at };
        vectors[message.msg_iovlen++] = (struct iovec){ start.plain, piece->len };
    }
    ssize_t sent = transmit(link, &message);
    if (sent < 0)
        return (int)sent;
    drop_sent(link, (size_t)sent);
    return 0;
}

int link_send(struct link *link)
{
    int error = link_is_sending(link) ? send_pieces(link) : 0;
    while (!error && link->layer && link_is_sending(link)) /* a layer may take only a part */
        error = send_pieces(link);
    return error == -EAGAIN || error == -EINTR ? 0 : error;
}

/* Return the size of the next frame with its prefix; 0 if the prefix has not arrived. */
static size_t next_size(const struct link *link)
{
    if (link->in.len - link->taken < PREFIX)
        return 0;
    return PREFIX + (size_t)be_get32(link->in.data + link->taken);
}

int link_receive(struct link *link)
{
    struct out *in = &link->in;
    size_t size = next_size(link);
    if (size > LINK_FRAME_MAX)
        return -EPROTO;
    if (link->taken) {
        in->len -= link->taken;
        memmove(in->data, in->data + link->taken, in->len);
        link->taken = 0;
    }
    size_t room = size > in->len + READ_MIN ? size - in->len : READ_MIN;
    if (out_reserve(in, room + (link->layer ? link->layer->room_min : 0)) < 0)
        return -ENOMEM;
    ssize_t got = receive(link, in->data + in->len, in->capacity - in->len);
    if (got < 0)
        return got == -EAGAIN || got == -EINTR ? 0 : (int)got;
    in->len += (size_t)got;
    if (next_size(link) > LINK_FRAME_MAX)
        return -EPROTO;
    return got ? 0 : -ECONNRESET;
}

bool link_next(struct link *link, struct bytes *ret_frame)
{
    size_t size = next_size(link);
    if (!size || size > link->in.len - link->taken)
        return false;
    *ret_frame = bytes_of(link->in.data + link->taken + PREFIX, size - PREFIX);
    link->taken += size;
    return true;
}

void link_await_rest(struct link *link)
{
    size_t size = next_size(link), have = link->in.len - link->taken;
    size_t rest = size > have + LOW_MARK_MIN ? size - have : 0;
    int mark = rest < LOW_MARK_MAX ? (int)rest : LOW_MARK_MAX;
    if (mark != link->low_mark) /* the kernel treats 0 as 1 */
        (void)setsockopt(link->fd, SOL_SOCKET, SO_RCVLOWAT, &mark, sizeof(mark));
    link->low_mark = mark;
}
