/*
 * test_tls_memory.c - how much memory a client can take from a TLS listener, wherever it stops.
 *
 * The server's side of a connection is that of tls_context.h, on a socket. The client's side is
 * OpenSSL, too, and its bytes arrive in small parts. After each part the test counts the memory
 * that the server holds while it waits for the next one: buffers, keys and certificates of OpenSSL
 * included (heap_test.h).
 */
#include <openssl/err.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/request/login.h"
#include "broker/tls/tls_context.h"
#include "broker/tls/tls_hello.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/broker/certificate_test.h"
#include "tests/unit/broker/heap_test.h"

enum {
    PART = 250,           /* bytes that arrive at a time */
    OPEN_MAX = 80 * 1024, /* the rest of LOGIN_MEMORY_MAX is for requests (test_before_login.c) */
    RECORD = 16 * 1024,
    MANY = 64,         /* certificates of 280 bytes: nearly all that a client may send */
    PLAIN_HELLO = 420, /* bytes of a ClientHello without padding, or more */
};

/* The certificate of the broker, and that of the client, which the broker trusts. */
struct files {
    struct out own, trusted; /* PEM, with a NUL at the end */
    EVP_PKEY *key;           /* of the client */
    X509 *certificate;
    const char *groups; /* that the client offers for the key exchange; NULL: those of the system */
    const char *server_groups; /* that the server accepts; NULL: those of the system */
    size_t padding;            /* bytes that the client adds to its first message */
};

/* Make a certificate that is its own authority, and allows everything. */
static X509 *make_certificate(EVP_PKEY *key)
{
    enum { DAY_S = 24 * 3600 };
    X509 *certificate = X509_new();
    X509_NAME *name = X509_get_subject_name(certificate);
    cr_assert(X509_NAME_add_entry_by_txt(
        name, "CN", MBSTRING_UTF8, (const unsigned char *)"client", -1, -1, 0));
    cr_assert(X509_set_issuer_name(certificate, name));
    cr_assert(X509_gmtime_adj(X509_getm_notBefore(certificate), 0));
    cr_assert(X509_gmtime_adj(X509_getm_notAfter(certificate), DAY_S));
    cr_assert(X509_set_pubkey(certificate, key));
    cr_assert_gt(X509_sign(certificate, key, EVP_sha256()), 0);
    return certificate;
}

static void files_make(struct files *files)
{
    struct keystore authority = { 0 };
    *files = (struct files){ .key = EVP_EC_gen("P-256") };
    files->certificate = make_certificate(files->key);
    certificate_put_pem(files->certificate, &files->trusted);
    make_authority(&authority);
    issue_for_localhost(&authority, &files->own);
    out_bytes(&files->trusted, "", 1);
    out_bytes(&files->own, "", 1);
    keystore_done(&authority);
}

static void files_done(struct files *files)
{
    out_done(&files->own);
    out_done(&files->trusted);
    EVP_PKEY_free(files->key);
    X509_free(files->certificate);
}

static struct tls_context *make_context(const struct files *files, const char *protocol)
{
    struct tls_context *context = NULL;
    struct out why = { 0 };
    const char *own = (const char *)files->own.data;
    const struct tls_settings settings = {
        .keystore_key = own,
        .keystore_certificate_chain = own,
        .truststore_certificates = (const char *)files->trusted.data,
        .client_auth = "required",
        .enabled_protocols = protocol,
    };
    cr_assert_eq(tls_context_create(&settings, &context, &why), 0, "%.*s", (int)why.len, why.data);
    return context;
}

/* ---- the two sides ---- */

struct link {
    SSL_CTX *client_context;
    SSL *client, *server;
    struct tls_hello hello;
    int fds[2]; /* the server's, and the other end */
    int64_t held, most;
    bool refused;
};

/* Call `run` for the server, and count the memory that it holds afterwards. */
static void on_server(struct link *link, int (*run)(SSL *session))
{
    int64_t before = heap_used();
    int done = run(link->server);
    link->refused = done <= 0 && SSL_get_error(link->server, done) != SSL_ERROR_WANT_READ;
    link->held += heap_used() - before;
    if (!link->refused && link->held > link->most) /* the broker closes a refused connection */
        link->most = link->held;
}

/* Enlarge the client's first message by names of protocols, of which the server makes a copy. */
static void pad_hello(SSL *client, size_t len)
{
    static uint8_t names[RECORD];
    memset(names, 1, len); /* each name has a length and one byte */
    cr_assert_eq(SSL_set_alpn_protos(client, names, (unsigned)len), 0);
}

static void set_groups(SSL *session, const char *groups)
{
    char *copy = groups ? mem_strdup(groups) : NULL; /* the macro drops const */
    cr_assert(!copy || SSL_set1_groups_list(session, copy));
    mem_free(copy);
}

static void link_open(
    struct link *link, struct tls_context *context, const struct files *files, int certificates)
{
    int64_t before = heap_used();
    *link = (struct link){ .server = tls_session_create(context) };
    cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, link->fds), 0);
    tls_hello_watch(&link->hello, link->server, link->fds[0]);
    link->held = link->most = heap_used() - before;
    link->client_context = SSL_CTX_new(TLS_client_method());
    cr_assert(SSL_CTX_use_certificate(link->client_context, files->certificate));
    cr_assert(SSL_CTX_use_PrivateKey(link->client_context, files->key));
    for (int i = 0; i < certificates; i++)
        cr_assert(SSL_CTX_add1_chain_cert(link->client_context, files->certificate));
    link->client = SSL_new(link->client_context);
    set_groups(link->client, files->groups);
    set_groups(link->server, files->server_groups);
    SSL_set_bio(link->client, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    pad_hello(link->client, files->padding);
    SSL_set_connect_state(link->client);
}

static void link_close(struct link *link)
{
    tls_session_free(link->server);
    SSL_free(link->client);
    SSL_CTX_free(link->client_context);
    (void)close(link->fds[0]);
    (void)close(link->fds[1]);
    ERR_clear_error();
}

/* Send bytes to the server until it refuses them. */
static void send_parts(struct link *link, struct bytes data, int (*run)(SSL *session))
{
    while (data.len > 0 && !link->refused) {
        size_t len = data.len < PART ? data.len : PART;
        cr_assert_eq(write(link->fds[1], data.data, len), (ssize_t)len);
        data = bytes_of(data.data + len, data.len - len);
        on_server(link, run);
    }
}

/* Bring all bytes of the client to the server, and back. Returns whether there were any. */
static bool exchange(struct link *link, int (*run)(SSL *session))
{
    static uint8_t data[256 * 1024];
    int sent = BIO_read(SSL_get_wbio(link->client), data, sizeof(data));
    if (sent > 0)
        send_parts(link, bytes_of(data, sent), run);
    ssize_t answer = read(link->fds[1], data, sizeof(data));
    if (answer > 0)
        cr_assert_eq(BIO_write(SSL_get_rbio(link->client), data, (int)answer), answer);
    return sent > 0 || answer > 0;
}

static int read_some(SSL *server)
{
    static uint8_t data[RECORD];
    return SSL_read(server, data, sizeof(data));
}

/* ---- tests ---- */

/* Return the most memory that a handshake takes; the client has this many additional certificates.
 * *ret_open is what the open connection holds when a part of a record has arrived; 0: the server
 * has refused the client. */
static int64_t shake(
    struct tls_context *context, const struct files *files, int certificates, int64_t *ret_open)
{
    static uint8_t record[RECORD];
    struct link link;
    link_open(&link, context, files, certificates);
    do
        (void)SSL_do_handshake(link.client);
    while (exchange(&link, tls_session_handshake));
    int64_t most = link.most;
    *ret_open = 0;
    if (SSL_is_init_finished(link.server)) {
        cr_assert_eq(SSL_write(link.client, record, sizeof(record)), RECORD);
        int len = BIO_read(SSL_get_wbio(link.client), record, sizeof(record));
        send_parts(&link, bytes_of(record, len), read_some);
        cr_assert_not(link.refused);
        *ret_open = link.held;
    }
    link_close(&link);
    return most;
}

static void expect_limit(const char *what, int64_t held, int64_t limit)
{
    cr_expect(held > 0 && held <= limit, "%s: %ld bytes", what, (long)held);
}

/* Try more and more certificates. Returns the most that the server has accepted. */
static int shake_with_certificates(const struct files *files, const char *protocol)
{
    enum { STEP = 8 };
    struct tls_context *context = make_context(files, protocol);
    int certificates = 0;
    int64_t open;
    (void)shake(context, files, 0, &open); /* OpenSSL initializes itself */
    for (; open && certificates <= 2 * MANY; certificates += STEP) {
        int64_t most = shake(context, files, certificates, &open);
        expect_limit(protocol, most, LOGIN_MEMORY_MAX);
        cr_expect_leq(open, OPEN_MAX, "%s: %ld bytes", protocol, (long)open);
    }
    cr_expect_eq(open, 0, "%s: too many certificates", protocol);
    tls_context_unref(context);
    return certificates - 2 * STEP;
}

TEST(tls_memory, is_limited_wherever_the_client_stops)
{
    /* The client chooses the curve. TLS 1.2 also needs that of the certificates in the list. */
    static const char *const groups[] = { "X25519:P-256", "P-521:P-256" };
    struct files files;
    files_make(&files);
    for (size_t i = 0; i < 2 * ARRAY_COUNT(groups); i++) {
        files.groups = groups[i / 2];
        files.padding = i % 2 ? TLS_HELLO_MAX - PLAIN_HELLO : 0;
        cr_expect_geq(shake_with_certificates(&files, "TLSv1.3"), MANY);
        cr_expect_geq(shake_with_certificates(&files, "TLSv1.2"), MANY);
    }
    files_done(&files);
}

/* Let the client begin a ClientHello of `size` bytes that never ends, in records of `part` bytes.
 * Each byte arrives alone. */
static void send_hello_start(struct link *link, uint32_t size, uint8_t part)
{
    uint8_t start[6] = { [4] = 3, 3 };
    struct out records = { 0 };
    be_put32(start, size);
    start[0] = SSL3_MT_CLIENT_HELLO;
    for (size_t at = 0; at < sizeof(start); at += part) {
        out_bytes(&records, (uint8_t[]){ SSL3_RT_HANDSHAKE, 3, 3, 0, part }, SSL3_RT_HEADER_LENGTH);
        out_bytes(&records, start + at, part);
    }
    for (size_t i = 0; i < records.len; i++)
        send_parts(link, bytes_of(records.data + i, 1), tls_session_handshake);
    out_done(&records);
}

static void expect_hello_limit(
    struct tls_context *context, const struct files *files, bool second, uint8_t part)
{
    static const uint8_t change_cipher_spec[] = { SSL3_RT_CHANGE_CIPHER_SPEC, 3, 3, 0, 1, 1 };
    for (uint32_t size = TLS_HELLO_MAX; size <= TLS_HELLO_MAX + 1; size++) {
        struct link link;
        link_open(&link, context, files, 0);
        if (second) {
            (void)SSL_do_handshake(link.client);
            cr_assert(exchange(&link, tls_session_handshake));
            send_parts(&link, bytes_of(change_cipher_spec, sizeof(change_cipher_spec)),
                tls_session_handshake);
        }
        send_hello_start(&link, size, part);
        cr_expect_eq(link.refused, size > TLS_HELLO_MAX, "%d, parts of %d", second, part);
        cr_expect_eq(link.hello.too_long, link.refused);
        expect_limit("a hello", link.most, LOGIN_MEMORY_MAX);
        link_close(&link);
    }
}

/* The server asks for a second ClientHello if it lacks the group of the key in the first one. */
TEST(tls_memory, of_each_hello_is_limited)
{
    static const uint8_t parts[] = { 1, 3, 6 };
    struct files files;
    int64_t open;
    files_make(&files);
    files.groups = "P-384:P-256";
    files.server_groups = "P-256";
    struct tls_context *context = make_context(&files, "TLSv1.3");
    (void)shake(context, &files, 0, &open);
    cr_expect_gt(open, 0);
    for (size_t i = 0; i < 2 * ARRAY_COUNT(parts); i++)
        expect_hello_limit(context, &files, i % 2, parts[i / 2]);
    tls_context_unref(context);
    files_done(&files);
}
