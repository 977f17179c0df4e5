/*
 * See socket_tls.h.
 *
 * Input after the handshake: clients write many small TLS records, librdkafka one for each message.
 * OpenSSL would read each one with two system calls, or move the rest of its buffer for each one
 * (SSL_set_read_ahead). So recv fills listeners->tls_input with many records, from which OpenSSL
 * takes them (`input`). What is left when the connection pauses is copied to `kept`.
 *
 * Input that waits in these buffers causes no readable event. So while `buffered` is set, the
 * socket is also polled for writing. A socket is nearly always writable, and that event resumes
 * reading. Otherwise reading resumes when the client reads or sends more, which causes an event
 * too.
 *
 * Output: each SSL_write sends one record. TCP_CORK lets the kernel put several into one packet.
 *
 * An unfinished handshake takes up to 128 KiB. So at most UNFINISHED_MAX clients have begun one,
 * and the others wait in listeners->handshakes. A handshake that takes longer than a second is
 * ended if others wait for its place.
 */
#include "broker/network/socket_tls.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/request/client_log.h"
#include "broker/request/login.h"
#include "broker/tls/tls_context.h"
#include "broker/tls/tls_hello.h"
#include "protocol/base/mem.h"
#include "protocol/base/scope.h"

enum {
    READ_BUDGET = 256 * 1024,       /* bytes read per event; then it is the next socket's turn */
    WRITE_BUDGET = 4 * 1024 * 1024, /* bytes sent per turn */
    INPUT_SIZE = 32 * 1024,         /* bytes received by one call of recv */
    LOGIN_INPUT_SIZE = 2 * 1024,    /* replaces INPUT_SIZE before the login; limits `kept` */
    RECORD = 16 * 1024,             /* the most bytes of one TLS record */
    IOV_COUNT = 64,
    UNFINISHED_MAX = 256,
};
static const int64_t patience_ns = INT64_C(1000) * CLOCK_NS_PER_MS;

enum stage { STAGE_HELLO, STAGE_HANDSHAKE, STAGE_OPEN, STAGE_FAILED };

struct socket_tls {
    struct work_job job;         /* one step of the handshake */
    struct list link;            /* in listeners->handshakes, while the step waits for its turn */
    struct list unfinished_link; /* in listeners->unfinished, from the first step to the last */
    int64_t began_ns;            /* when the first step began */
    struct listeners *owner;
    struct socket *socket; /* NULL: closed while the step was running */
    struct tls_context *context;
    SSL *session; /* NULL before the first step */
    struct tls_hello hello;
    int fd;
    enum stage stage;
    bool running;     /* a thread of the pool works on the handshake */
    bool buffered;    /* OpenSSL or `input` may hold unread bytes */
    bool needs_write; /* the handshake waits until the socket is writable */

    bool partial;  /* OpenSSL may have a part of a record */
    bool drained;  /* the last recv has returned all that the client has sent */
    BIO *input;    /* owned by `session`; reads from `from` */
    BUF_MEM from;  /* received bytes, in listeners->tls_input or in `kept` */
    uint8_t *kept; /* copy of the input that OpenSSL has not taken; may be NULL */

    /* results of a step */
    int result; /* SSL_ERROR_... */
    char *principal;
    bool anonymous;
    char reason[200];
};

/* ---- errors -------------------------------------------------------------------------------- */

/* Return a hint for errors that administrators meet when they set up TLS, or "". */
static const char *tls_hint(int reason)
{
    switch (reason) {
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
        return " (the client does not trust the listener's certificate, or connects to a name that "
               "it lacks)";
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
        return " (the client has no certificate of an issuer in ssl.truststore)";
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_UNSUPPORTED_PROTOCOL: return " (see ssl.enabled.protocols and ssl.cipher.suites)";
    default: return "";
    }
}

/* Set tls->reason to the last error of OpenSSL on this thread, and clear its errors. */
static void tls_reason(struct socket_tls *tls)
{
    char *to = tls->reason;
    size_t size = sizeof(tls->reason);
    unsigned long error = ERR_peek_last_error();
    const char *text = ERR_reason_error_string(error);
    long verified = SSL_get_verify_result(tls->session);
    if (tls->hello.too_long)
        (void)snprintf(
            to, size, "the first message of the client has more than %d bytes", TLS_HELLO_MAX);
    else if (ERR_GET_REASON(error) == SSL_R_EXCESSIVE_MESSAGE_SIZE &&
             SSL_get_state(tls->session) == TLS_ST_SR_CERT)
        (void)snprintf(to, size, "the certificates of the client have more than %d bytes",
            TLS_CERTIFICATES_MAX);
    else if (ERR_GET_REASON(error) == SSL_R_CERTIFICATE_VERIFY_FAILED && verified != X509_V_OK)
        (void)snprintf(to, size, "the certificate of the client is refused: %s",
            X509_verify_cert_error_string(verified));
    else
        (void)snprintf(to, size, "%s%s", text ? text : "the client has disconnected",
            tls_hint(ERR_GET_REASON(error)));
    ERR_clear_error();
}

static int tls_fail(struct socket *socket, const char *reason)
{
    socket->tls->stage = STAGE_FAILED;
    broker_log_client(socket->listener->owner->broker,
        "%s: no TLS connection to listener %s: %s; closed", connection_peer(socket->connection),
        socket->listener->config->name, reason);
    return -EPROTO;
}

/* ---- the handshake ------------------------------------------------------------------------- */

static void handshake_run(struct work_job *job)
{
    struct socket_tls *tls = container_of(job, struct socket_tls, job);
    ERR_clear_error();
    int done = tls_session_handshake(tls->session);
    tls->result = SSL_get_error(tls->session, done);
    if (tls->result == SSL_ERROR_NONE)
        tls->principal = tls_session_principal(tls->context, tls->session, &tls->anonymous);
    else if (tls->result != SSL_ERROR_WANT_READ && tls->result != SSL_ERROR_WANT_WRITE)
        tls_reason(tls);
    ERR_clear_error();
}

/* End the handshakes that have taken longer than patience_ns. This causes an event on their
 * sockets. Then set the timer for the next handshake that will reach the limit. */
static void end_slow_handshakes(struct listeners *listeners)
{
    int64_t now = clock_monotonic_ns(listeners->platform->clock), next = now + patience_ns;
    list_foreach (node, &listeners->unfinished) {
        const struct socket_tls *tls = list_entry(node, struct socket_tls, unfinished_link);
        if (tls->began_ns + patience_ns > now) {
            next = tls->began_ns + patience_ns;
            break;
        }
        (void)shutdown(tls->fd, SHUT_RDWR); /* fails if the client has disconnected */
    }
    timer_set(listeners->platform->timers, &listeners->slow_handshakes, next);
}

static void handshake_begin(struct socket_tls *tls)
{
    tls->session = tls_session_create(tls->context);
    tls_hello_watch(&tls->hello, tls->session, tls->fd);
    tls->began_ns = clock_monotonic_ns(tls->owner->platform->clock);
    list_append(&tls->owner->unfinished, &tls->unfinished_link);
    tls->owner->unfinished_count++;
}

static void handshake_end(struct socket_tls *tls)
{
    if (list_empty(&tls->unfinished_link))
        return;
    list_remove(&tls->unfinished_link);
    tls->owner->unfinished_count--;
}

/* Start waiting handshake steps, within the limits handshakes_max and UNFINISHED_MAX. */
static void handshakes_start(struct listeners *listeners)
{
    struct list *node;
    if (listeners->broker->stopping) /* the thread pool must become idle */
        return;
    if (!listeners->handshakes_max)
        listeners->handshakes_max =
            sysconf(_SC_NPROCESSORS_ONLN) > HANDSHAKES_MAX ? HANDSHAKES_MAX : 1;
    while (listeners->handshakes_running < listeners->handshakes_max &&
           (node = list_first(&listeners->handshakes))) {
        struct socket_tls *tls = list_entry(node, struct socket_tls, link);
        if (!tls->session && listeners->unfinished_count >= UNFINISHED_MAX) {
            if (!timer_is_set(&listeners->slow_handshakes))
                end_slow_handshakes(listeners);
            return;
        }
        if (!tls->session)
            handshake_begin(tls);
        list_remove(&tls->link);
        tls->running = true;
        listeners->handshakes_running++;
        work_submit(listeners->platform->work, &tls->job);
    }
}

void handshakes_resume(struct timer *timer)
{
    handshakes_start(container_of(timer, struct listeners, slow_handshakes));
}

static void tls_free(struct socket_tls *tls)
{
    handshake_end(tls);
    if (tls->session)
        tls_session_free(tls->session);
    tls_context_unref(tls->context);
    scope_file_closing(tls->fd);
    (void)close(tls->fd); /* an error is harmless: the descriptor is closed anyway */
    mem_free(tls->principal);
    mem_free(tls->kept);
    mem_free(tls);
}

/* Let OpenSSL take its input from `data`, which must exist until all of it is taken. */
static void set_input(struct socket_tls *tls, uint8_t *data, size_t len)
{
    tls->from = (BUF_MEM){ .data = (char *)data, .length = len, .max = len };
    CHECK(BIO_set_mem_buf(tls->input, &tls->from, BIO_NOCLOSE) == 1);
}

/* Make OpenSSL read from the memory BIO `input`. During the handshake it read from the socket. */
static void open_input(struct socket_tls *tls)
{
    tls->input = BIO_new(BIO_s_mem());
    CHECK(tls->input);
    SSL_set0_rbio(tls->session, tls->input);
    set_input(tls, NULL, 0);
    if (!tls->owner->tls_input)
        tls->owner->tls_input = mem_alloc(INPUT_SIZE);
}

/* Finish the handshake. Returns -EPROTO if the client gets no principal. */
static int handshake_finish(struct socket *socket)
{
    struct socket_tls *tls = socket->tls;
    if (!tls->anonymous && !tls->principal)
        return tls_fail(
            socket, "no rule of ssl.principal.mapping.rules matches the client's certificate");
    /* The principal of a SASL listener is that of the login. */
    if (tls->principal && !socket->listener->config->sasl)
        connection_set_principal(socket->connection, tls->principal);
    open_input(tls);
    tls->stage = STAGE_OPEN;
    tls->needs_write = false;
    return 0;
}

static void handshake_done(struct work_job *job)
{
    struct socket_tls *tls = container_of(job, struct socket_tls, job);
    struct socket *socket = tls->socket;
    int status = 0;
    struct listeners *owner = tls->owner;
    tls->running = false;
    owner->handshakes_running--;
    if (tls->result != SSL_ERROR_WANT_READ && tls->result != SSL_ERROR_WANT_WRITE)
        handshake_end(tls);
    if (!socket)
        tls_free(tls);
    handshakes_start(owner);
    if (!socket)
        return;
    tls->needs_write = tls->result == SSL_ERROR_WANT_WRITE;
    if (tls->result == SSL_ERROR_NONE)
        status = handshake_finish(socket);
    else if (tls->result != SSL_ERROR_WANT_READ && tls->result != SSL_ERROR_WANT_WRITE)
        status = tls_fail(socket, tls->reason);
    if (status)
        socket_close(socket);
    else
        socket_watch(socket);
}

/* Check that the client's first bytes look like TLS, even if only one has arrived. */
static int check_hello(struct socket *socket)
{
    uint8_t first[2] = { 0 };
    ssize_t len = recv(socket->fd, first, sizeof(first), MSG_PEEK | MSG_DONTWAIT);
    if (len < 0)
        return errno == EAGAIN || errno == EINTR ? -EAGAIN : -errno;
    if (len == 0)
        return -ECONNRESET;
    if (first[0] != SSL3_RT_HANDSHAKE || (len > 1 && first[1] != 3))
        return tls_fail(
            socket, socket->listener->config->sasl
                        ? "the client sent no TLS; set its security.protocol to SASL_SSL"
                        : "the client sent no TLS; set its security.protocol to SSL");
    socket->tls->stage = STAGE_HANDSHAKE;
    return 0;
}

static int handshake_continue(struct socket *socket)
{
    struct socket_tls *tls = socket->tls;
    int status = tls->stage == STAGE_HELLO ? check_hello(socket) : 0;
    if (status)
        return status == -EAGAIN ? 0 : status;
    if (tls->running || !list_empty(&tls->link))
        return 0;
    if (tls->session) /* begun handshakes first, because they take memory */
        list_prepend(&tls->owner->handshakes, &tls->link);
    else
        list_append(&tls->owner->handshakes, &tls->link);
    handshakes_start(tls->owner);
    return 0;
}

/* ---- input and output ---------------------------------------------------------------------- */

/* Handle an error of SSL_read or SSL_write. Returns 0 if the socket must be polled first. */
static int tls_status(struct socket *socket, int done)
{
    struct socket_tls *tls = socket->tls;
    int error = SSL_get_error(tls->session, done);
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
        return 0;
    if (error == SSL_ERROR_ZERO_RETURN)
        return -ECONNRESET;
    tls->stage = STAGE_FAILED; /* OpenSSL allows no further call for this session */
    if (error == SSL_ERROR_SSL) {
        tls_reason(tls);
        broker_log_client(tls->owner->broker, "%s: TLS failed: %s; closed",
            connection_peer(socket->connection), tls->reason);
    }
    return -ECONNRESET;
}

/* Free OpenSSL's record buffers if they are unused. Before the login, SSL_MODE_RELEASE_BUFFERS does
 * this instead, but that mode frees them after each record. The check is ours because OpenSSL
 * before 3.0.14 also frees buffers that are in use (CVE-2024-4741). */
static void free_buffers(const struct socket_tls *tls)
{
    if (!tls->partial && !tls->buffered)
        (void)SSL_free_buffers(tls->session); /* fails if a part of a record is not sent yet */
}

/* Receive more input for OpenSSL, which has consumed all earlier input. Returns 0 or -errno. */
static int receive_input(struct socket *socket)
{
    struct socket_tls *tls = socket->tls;
    uint8_t *to = tls->owner->tls_input;
    ssize_t room = login_is_pending(socket->connection) ? LOGIN_INPUT_SIZE : INPUT_SIZE;
    ssize_t len = recv(socket->fd, to, (size_t)room, MSG_DONTWAIT);
    tls->drained = len < room;
    if (len < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : -errno;
    if (len == 0)
        return -ECONNRESET;
    set_input(tls, to, (size_t)len);
    if (room == INPUT_SIZE)
        (void)SSL_clear_mode(tls->session, SSL_MODE_RELEASE_BUFFERS);
    tls->buffered = true;
    return 0;
}

/* Copy the input that OpenSSL has not consumed, because the next connection reuses tls_input. */
static void keep_input(struct socket_tls *tls)
{
    char *data;
    long len = BIO_get_mem_data(tls->input, &data);
    uint8_t *kept = tls->kept;
    if (len > 0 && kept && tls->from.data == (char *)kept)
        return;
    tls->kept = NULL;
    if (len > 0) {
        tls->kept = mem_alloc((size_t)len);
        memcpy(tls->kept, data, (size_t)len);
        set_input(tls, tls->kept, (size_t)len);
    }
    mem_free(kept);
}

/* Read until `room` bytes are there or the client has sent no more. Returns 0, or -errno if the
 * connection must be closed after these bytes were handled. */
static int read_records(struct socket *socket, uint8_t *to, size_t room, size_t *ret_len)
{
    struct socket_tls *tls = socket->tls;
    int status = 0;
    *ret_len = 0;
    ERR_clear_error();
    while (!status && *ret_len < room) {
        size_t len;
        if (!tls->buffered && !tls->drained)
            status = receive_input(socket);
        if (status || !tls->buffered)
            break;
        int done = SSL_read_ex(tls->session, to + *ret_len, room - *ret_len, &len);
        tls->partial = done != 1;
        if (done == 1) {
            *ret_len += len;
            tls->buffered = BIO_pending(tls->input) > 0 || SSL_has_pending(tls->session);
            continue;
        }
        /* OpenSSL has allocated up to 170 KiB for the rest of such a message. */
        if (SSL_in_init(tls->session) && SSL_want_read(tls->session) &&
            login_is_pending(socket->connection))
            return tls_fail(socket, "an unfinished message about the keys");
        /* OpenSSL may first have to send its answer to a key update. */
        tls->buffered = SSL_want_write(tls->session);
        status = tls_status(socket, done);
        if (tls->buffered)
            break;
    }
    return status;
}

int socket_tls_receive(struct socket *socket)
{
    struct socket_tls *tls = socket->tls;
    int status = 0;
    size_t len, total = 0;
    if (tls->stage != STAGE_OPEN)
        return tls->stage == STAGE_FAILED ? -EPROTO : handshake_continue(socket);
    tls->drained = false;
    do {
        uint8_t *to;
        size_t room;
        connection_reserve(socket->connection, &to, &room);
        if (room == 0)
            break;
        int failed = read_records(socket, to, room, &len);
        status = len > 0 ? connection_received(socket->connection, len) : 0;
        status = failed ? failed : status;
        total += len;
    } while (!status && len > 0 && total < READ_BUDGET);
    keep_input(tls);
    free_buffers(tls);
    return status;
}

size_t socket_tls_missing_input(const struct socket *socket, size_t plain)
{
    size_t received = socket->tls->partial ? RECORD : 0;
    return socket->tls->buffered || plain < received ? 0 : plain - received;
}

/* Return the next bytes to send, at most one record. If they are in several pieces, copy them to
 * `copy`. */
static struct bytes next_output(struct connection *connection, uint8_t copy[RECORD])
{
    struct iovec iov[IOV_COUNT];
    int count = connection_output(connection, iov, IOV_COUNT);
    size_t len = 0;
    if (count > 0 && (count == 1 || iov[0].iov_len >= RECORD))
        return bytes_of(iov[0].iov_base, iov[0].iov_len < RECORD ? iov[0].iov_len : RECORD);
    for (int i = 0; i < count && len < RECORD; i++) {
        size_t part = iov[i].iov_len < RECORD - len ? iov[i].iov_len : RECORD - len;
        memcpy(copy + len, iov[i].iov_base, part);
        len += part;
    }
    return bytes_of(copy, len);
}

/* Set TCP_CORK to hold back partial packets, or clear it to send them. */
static void set_cork(const struct socket *socket, int on)
{
    /* An error is ignored: without the option there are only more packets. */
    (void)setsockopt(socket->fd, IPPROTO_TCP, TCP_CORK, &on, sizeof(on));
}

/* Send records until the socket is full or WRITE_BUDGET is used up. Returns as socket_tls_send. */
static int send_records(struct socket *socket, struct bytes next, uint8_t copy[RECORD])
{
    struct socket_tls *tls = socket->tls;
    for (size_t total = 0; next.len > 0; next = next_output(socket->connection, copy)) {
        size_t sent;
        if (total >= WRITE_BUDGET)
            return 0;
        ERR_clear_error();
        int done = SSL_write_ex(tls->session, next.data, next.len, &sent);
        if (done != 1) {
            /* SSL_write waits for input only if the client has sent a part of a message about the
             * keys, which no client does. */
            int status = tls_status(socket, done);
            return status || SSL_want_write(tls->session) ? status : -EPROTO;
        }
        connection_sent(socket->connection, sent);
        total += sent;
    }
    return 1;
}

int socket_tls_send(struct socket *socket)
{
    uint8_t copy[RECORD];
    if (socket->tls->stage != STAGE_OPEN)
        return socket->tls->stage == STAGE_FAILED ? -EPROTO : 1;
    struct bytes first = next_output(socket->connection, copy);
    bool several = first.len == RECORD;
    if (several)
        set_cork(socket, 1);
    int status = send_records(socket, first, copy);
    if (several)
        set_cork(socket, 0);
    free_buffers(socket->tls);
    return status;
}

/* ---- open and close ------------------------------------------------------------------------ */

bool socket_tls_is_open(const struct socket *socket)
{
    return socket->tls->stage == STAGE_OPEN;
}

int socket_tls_events(const struct socket *socket)
{
    const struct socket_tls *tls = socket->tls;
    if (tls->running || !list_empty(&tls->link))
        return 0;
    if (tls->stage != STAGE_OPEN)
        return tls->needs_write ? UV_WRITABLE : UV_READABLE;
    int events = socket->wants_write ? UV_WRITABLE : 0;
    if (!socket->paused)
        events |= UV_READABLE | (tls->buffered ? UV_WRITABLE : 0);
    return events;
}

void socket_tls_open(struct socket *socket)
{
    struct socket_tls *tls = mem_zalloc(1, sizeof(*tls));
    tls->job.run = handshake_run;
    tls->job.done = handshake_done;
    list_init(&tls->link);
    list_init(&tls->unfinished_link);
    tls->owner = socket->listener->owner;
    tls->socket = socket;
    tls->context = tls_context_ref(socket->listener->tls);
    tls->fd = socket->fd;
    socket->tls = tls;
}

void socket_tls_close(struct socket *socket)
{
    struct socket_tls *tls = socket->tls;
    socket->tls = NULL;
    tls->socket = NULL;
    list_remove(&tls->link);
    if (tls->running)
        return;
    if (tls->stage == STAGE_OPEN)
        (void)SSL_shutdown(tls->session); /* best effort: the socket is closed anyway */
    ERR_clear_error();
    struct listeners *owner = tls->owner;
    tls_free(tls);
    handshakes_start(owner);
}
