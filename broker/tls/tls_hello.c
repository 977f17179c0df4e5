/* See tls_hello.h. Without read-ahead, OpenSSL handles each record before it reads the next one. So
 * its state during a read shows whether the bytes are the start of a ClientHello. */
#include "broker/tls/tls_hello.h"

#include <openssl/err.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum { LENGTH_POSITION = 3 }; /* offset of the length in a record's header */

static void take_byte(struct tls_hello *hello, uint8_t byte)
{
    if (hello->left == 0) {
        hello->record[hello->record_len++] = byte;
        if (hello->record_len == sizeof(hello->record)) {
            hello->record_len = 0;
            hello->left = be_get16(hello->record + LENGTH_POSITION);
        }
        return;
    }
    hello->left--;
    if (hello->record[0] == SSL3_RT_HANDSHAKE && hello->message_len < sizeof(hello->message))
        hello->message[hello->message_len++] = byte;
}

/* Return whether the bytes complete the header of a ClientHello that is too long. */
static bool announces_too_much(struct tls_hello *hello, struct bytes data)
{
    OSSL_HANDSHAKE_STATE state = SSL_get_state(hello->session);
    if (state != hello->state)
        hello->message_len = 0;
    hello->state = state;
    for (size_t i = 0; i < data.len; i++)
        take_byte(hello, data.data[i]);
    /* TLS_ST_EARLY_DATA is the state after a HelloRetryRequest. */
    return (state == TLS_ST_BEFORE || state == TLS_ST_EARLY_DATA) &&
           hello->message_len == sizeof(hello->message) &&
           (be_get32(hello->message) & 0xffffff) > TLS_HELLO_MAX;
}

// NOLINTNEXTLINE(readability-function-size): OpenSSL prescribes the parameters
static long inspect(BIO *socket, int operation, const char *data, size_t len, int command,
    long argument, int result, size_t *processed)
{
    struct tls_hello *hello = (void *)BIO_get_callback_arg(socket);
    if (operation != (BIO_CB_READ | BIO_CB_RETURN) || result <= 0 ||
        !announces_too_much(hello, bytes_of(data, *processed)))
        return result;
    hello->too_long = true;
    ERR_raise(ERR_LIB_SSL, SSL_R_EXCESSIVE_MESSAGE_SIZE);
    return -1;
}

void tls_hello_watch(struct tls_hello *hello, SSL *session, int fd)
{
    BIO *input = BIO_new_socket(fd, BIO_NOCLOSE), *output = BIO_new_socket(fd, BIO_NOCLOSE);
    CHECK(input && output);
    *hello = (struct tls_hello){ .session = session };
    BIO_set_callback_arg(input, (char *)hello);
    BIO_set_callback_ex(input, inspect);
    SSL_set_bio(session, input, output);
}
