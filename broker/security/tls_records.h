/*
 * tls_records.h - lets OpenSSL read a TLS record only when all of it has arrived.
 *
 * OpenSSL keeps a buffer of 17 KiB while it waits for the rest of a record. A client that is not
 * authenticated must not take that memory, so its unfinished record stays in the socket. A
 * low-water mark (SO_RCVLOWAT) keeps the socket from being readable until the record is complete.
 *
 * A kernel that is short of memory for sockets, or ignores the mark, makes the socket readable
 * earlier. OpenSSL then reads the part that has arrived.
 */
#ifndef BROKER_SECURITY_TLS_RECORDS_H
#define BROKER_SECURITY_TLS_RECORDS_H

#include <openssl/types.h>

#include "protocol/base/bytes.h"

enum {
    TLS_HELLO_MAX = 4 * 1024, /* bytes of a ClientHello; with post-quantum keys it has 1,800 */
    TLS_HELLO_START = 9,      /* bytes of the headers of its first record, and of the message */
};

/* Return whether the first TLS_HELLO_START bytes of a record begin a ClientHello that is not too
 * long. OpenSSL would allocate up to 170 KiB for one. */
bool tls_hello_is_acceptable(struct bytes start);

/* Let a session use a non-blocking TCP socket, and read only whole records from it. The handshake
 * fails if the client repeats its ClientHello, as TLS 1.3 can ask, and that is not acceptable. */
void tls_records_set_socket(SSL *session, int fd);
/* Let the session read from `input` instead, which it takes over, and remove the socket's mark. */
void tls_records_replace_input(SSL *session, BIO *input);

#endif
