/* See tls_records.h. Without read-ahead, OpenSSL asks its BIO for the header of a record, and then
 * for the body. A callback of the BIO delays the first of the two. */
#include "broker/security/tls_records.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

enum { LENGTH_POSITION = 3 }; /* in the header of a record */

bool tls_hello_is_acceptable(struct bytes start)
{
    const uint8_t *message = start.data + SSL3_RT_HEADER_LENGTH;
    return start.len == TLS_HELLO_START &&
           be_get16(start.data + LENGTH_POSITION) >= SSL3_HM_HEADER_LENGTH &&
           message[0] == SSL3_MT_CLIENT_HELLO && (be_get32(message) & 0xffffff) <= TLS_HELLO_MAX;
}

/* Return whether the next record begins a second ClientHello that is not acceptable. */
static bool has_bad_second_hello(const SSL *session, int fd)
{
    uint8_t start[TLS_HELLO_START];
    if (SSL_get_state(session) != TLS_ST_EARLY_DATA) /* the state after a HelloRetryRequest */
        return false;
    ssize_t len = recv(fd, start, sizeof(start), MSG_PEEK | MSG_DONTWAIT);
    return len > 0 && start[0] == SSL3_RT_HANDSHAKE &&
           !tls_hello_is_acceptable(bytes_of(start, (size_t)len));
}

static void set_low_water(int fd, int bytes)
{
    /* An error is ignored: without the mark the socket is only readable earlier. */
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof(bytes));
}

/* Return whether the socket must wait for `bytes`. Its mark is then set to them. */
static bool must_wait_for(int fd, int bytes)
{
    struct pollfd readable = { .fd = fd, .events = POLLIN };
    int arrived;
    if (ioctl(fd, FIONREAD, &arrived) != 0 || arrived >= bytes)
        return false;
    set_low_water(fd, bytes);
    return poll(&readable, 1, 0) == 0;
}

/* Return whether the next record is unfinished. OpenSSL reports the errors of the socket, and
 * records that are too long. */
static bool must_wait_for_record(int fd)
{
    uint8_t header[SSL3_RT_HEADER_LENGTH];
    if (must_wait_for(fd, sizeof(header)))
        return true;
    if (recv(fd, header, sizeof(header), MSG_PEEK | MSG_DONTWAIT) != sizeof(header))
        return false;
    int length = be_get16(header + LENGTH_POSITION);
    return length <= SSL3_RT_MAX_ENCRYPTED_LENGTH &&
           must_wait_for(fd, SSL3_RT_HEADER_LENGTH + length);
}

// NOLINTNEXTLINE(readability-function-size): OpenSSL prescribes the parameters
static long delay_unfinished_record(BIO *socket, int operation, const char *data, size_t len,
    int command, long argument, int result, size_t *processed)
{
    if (operation != BIO_CB_READ)
        return result;
    const SSL *session = (const SSL *)BIO_get_callback_arg(socket);
    int fd = SSL_get_rfd(session);
    bool begins = len == SSL3_RT_HEADER_LENGTH && strcmp(SSL_rstate_string(session), "RH") == 0;
    BIO_clear_retry_flags(socket);
    if (begins && must_wait_for_record(fd)) {
        BIO_set_retry_read(socket);
        return -1;
    }
    if (begins && has_bad_second_hello(session, fd)) {
        ERR_raise(ERR_LIB_SSL, SSL_R_EXCESSIVE_MESSAGE_SIZE);
        return -1;
    }
    set_low_water(fd, 1);
    return result;
}

void tls_records_set_socket(SSL *session, int fd)
{
    CHECK(SSL_set_rfd(session, fd) == 1);
    BIO *output = BIO_new_socket(fd, BIO_NOCLOSE);
    CHECK(output);
    SSL_set0_wbio(session, output);
    BIO_set_callback_arg(SSL_get_rbio(session), (char *)session);
    BIO_set_callback_ex(SSL_get_rbio(session), delay_unfinished_record);
}

void tls_records_replace_input(SSL *session, BIO *input)
{
    set_low_water(SSL_get_rfd(session), 1);
    SSL_set0_rbio(session, input);
}
