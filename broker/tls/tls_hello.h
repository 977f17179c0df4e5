/*
 * tls_hello.h - limits the size of a ClientHello.
 *
 * OpenSSL allocates up to 170 KiB as soon as it has read the header of a ClientHello, and has no
 * setting to limit that. The header can be split across TCP segments and TLS records, and TLS 1.3
 * can ask for a second ClientHello. So the bytes are inspected while OpenSSL reads them.
 */
#ifndef BROKER_TLS_TLS_HELLO_H
#define BROKER_TLS_TLS_HELLO_H

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdint.h>

/* Limit in bytes for a ClientHello. One with post-quantum keys has 1,800; a session ticket from
 * Java adds the certificates of both sides. */
enum { TLS_HELLO_MAX = 12 * 1024 };

struct tls_hello {
    bool too_long; /* the handshake has failed because the ClientHello is too long */

    /* private to tls_hello.c */
    const SSL *session;
    OSSL_HANDSHAKE_STATE state; /* the state in which `message` was read */
    uint8_t record[SSL3_RT_HEADER_LENGTH], message[SSL3_HM_HEADER_LENGTH]; /* headers */
    size_t record_len, message_len;
    size_t left; /* bytes of the record after its header */
};

/* Let a session use a non-blocking socket, and fail if a ClientHello is too long. `hello` must
 * exist until the session is freed or gets another BIO to read from. */
void tls_hello_watch(struct tls_hello *hello, SSL *session, int fd);

#endif
