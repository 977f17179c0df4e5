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

#include "broker/security/tls_context.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/broker/certificate_test.h"
#include "tests/unit/broker/heap_test.h"

enum {
    PART = 50, /* bytes that arrive at a time */
    RECORD = 16 * 1024,
    MANY = 55, /* certificates of 280 bytes: nearly all that a client may send */
};

/* The certificate of the broker, and that of the client, which the broker trusts. */
struct files {
    struct out own, trusted; /* PEM, with a NUL at the end */
    EVP_PKEY *key;           /* of the client */
    X509 *certificate;
    const char *groups; /* that the client offers for the key exchange; NULL: those of the system */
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
    link->most = link->held > link->most ? link->held : link->most;
}

static void link_open(
    struct link *link, struct tls_context *context, const struct files *files, int certificates)
{
    int64_t before = heap_used();
    *link = (struct link){ .server = tls_session_create(context) };
    cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, link->fds), 0);
    cr_assert_eq(SSL_set_fd(link->server, link->fds[0]), 1);
    link->held = link->most = heap_used() - before;
    link->client_context = SSL_CTX_new(TLS_client_method());
    cr_assert(SSL_CTX_use_certificate(link->client_context, files->certificate));
    cr_assert(SSL_CTX_use_PrivateKey(link->client_context, files->key));
    for (int i = 0; i < certificates; i++)
        cr_assert(SSL_CTX_add1_chain_cert(link->client_context, files->certificate));
    char *groups = files->groups ? mem_strdup(files->groups) : NULL; /* the macro drops const */
    cr_assert(!groups || SSL_CTX_set1_groups_list(link->client_context, groups));
    mem_free(groups);
    link->client = SSL_new(link->client_context);
    SSL_set_bio(link->client, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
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

/* After the handshake the server sends records of the full size. */
static void expect_large_records(struct link *link)
{
    static uint8_t data[RECORD];
    uint8_t header[5];
    cr_assert_eq(SSL_write(link->server, data, RECORD), RECORD);
    cr_assert_eq(read(link->fds[1], header, sizeof(header)), sizeof(header));
    cr_assert_geq(be_get16(header + 3), RECORD);
}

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
        expect_large_records(&link);
    }
    link_close(&link);
    return most;
}

static void expect_limit(const char *what, int64_t held, int64_t limit)
{
    cr_expect(held > 0 && held <= limit, "%s: %ld bytes", what, (long)held);
}

TEST(tls_memory, is_limited_wherever_the_client_stops)
{
    static const struct {
        const char *name;
        int64_t with_certificates;
    } protocols[] = {
        { "TLSv1.2", TLS_HANDSHAKE_MEMORY_MAX + TLS_PROOF_MEMORY_MAX },
        { "TLSv1.3", TLS_HANDSHAKE_MEMORY_MAX },
    };
    /* The client chooses the curve. TLS 1.2 also needs that of the certificates in the list. */
    static const char *const groups[] = { "X25519:P-256", "P-256", "P-384:P-256", "P-521:P-256" };
    struct files files;
    int64_t open;
    files_make(&files);
    for (size_t n = 0; n < ARRAY_COUNT(protocols) * ARRAY_COUNT(groups); n++) {
        size_t i = n % ARRAY_COUNT(protocols);
        const char *name = protocols[i].name;
        files.groups = groups[n / ARRAY_COUNT(protocols)];
        struct tls_context *context = make_context(&files, name);
        (void)shake(context, &files, 0, &open); /* OpenSSL initializes itself */
        expect_limit(name, shake(context, &files, 0, &open), TLS_HANDSHAKE_MEMORY_MAX);
        expect_limit(name, open, TLS_OPEN_MEMORY_MAX);
        int64_t most = shake(context, &files, MANY, &open);
        expect_limit(name, most, protocols[i].with_certificates);
        expect_limit(name, open, TLS_OPEN_MEMORY_MAX);
        expect_limit(name, shake(context, &files, 2 * MANY, &open), TLS_HANDSHAKE_MEMORY_MAX);
        cr_expect_eq(open, 0, "%s: too many certificates", name);
        tls_context_unref(context);
    }
    files_done(&files);
}

/* The first message of the client, as large as socket_tls.c accepts it, never ends. */
TEST(tls_memory, of_an_unfinished_hello_is_limited)
{
    static uint8_t hello[RECORD] = { 0x16, 3, 1, 0x3f, 0xfb, 1, 0, 0x3f, 0xf7, 3, 3 };
    struct files files;
    struct link link;
    files_make(&files);
    struct tls_context *context = make_context(&files, "TLSv1.2,TLSv1.3");
    link_open(&link, context, &files, 0);
    send_parts(&link, bytes_of(hello, sizeof(hello) - 1), tls_session_handshake);
    cr_assert_not(link.refused);
    expect_limit("an unfinished hello", link.most, TLS_HANDSHAKE_MEMORY_MAX);
    link_close(&link);
    tls_context_unref(context);
    files_done(&files);
}
