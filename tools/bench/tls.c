/* See tls.h. */
#include "tools/bench/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <strings.h>

#include "broker/tls/keystore.h"
#include "protocol/base/mem.h"
#include "tools/bench/properties.h"

enum { RECORD = 16 * 1024, REASON_SIZE = 200 };

struct bench_tls {
    SSL_CTX *context;
    bool checks_name;
    char reason[REASON_SIZE];
};

/* ---- certificates ---------------------------------------------------------------------------- */

/* The properties that supply certificates and keys; each list ends with NULL. The value of a ".pem"
 * property is the PEM text itself, not a path. */
static const char *const trust_keys[] = { "ssl.ca.location", "ssl.ca.pem", NULL };
static const char *const own_keys[] = { "ssl.keystore.location", "ssl.certificate.location",
    "ssl.certificate.pem", "ssl.key.location", "ssl.key.pem", NULL };

/* Return the reason of the first error of OpenSSL. */
static const char *first_error(void)
{
    unsigned long error = ERR_peek_error();
    const char *text =
        ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error)) : ERR_reason_error_string(error);
    return text ? text : "unknown error";
}

static bool has_any(const struct bench *bench, const char *const *keys)
{
    while (*keys && !property(bench, *keys))
        keys++;
    return *keys;
}

static bool read_store(struct bench *bench, const char *const *keys, struct keystore *store)
{
    const struct keystore_passwords passwords = { property(bench, "ssl.keystore.password"),
        property(bench, "ssl.key.password") };
    struct out why = { 0 };
    int status = 0;
    for (; !status && *keys; keys++) {
        const char *value = property(bench, *keys);
        if (value)
            status = strstr(*keys, ".pem")
                         ? keystore_read(store, bytes_text(value), &passwords, &why)
                         : keystore_read_file(store, value, &passwords, &why);
        if (status)
            (void)bench_fail(bench, EXIT_USAGE, "%s: %.*s", *keys, (int)why.len, why.data);
    }
    out_done(&why);
    return !status;
}

static bool load_authorities(struct bench *bench, SSL_CTX *context)
{
    struct keystore store = { .is_truststore = true };
    if (!has_any(bench, trust_keys))
        (void)SSL_CTX_set_default_verify_paths(context); /* a failure shows in the handshake */
    bool good = read_store(bench, trust_keys, &store);
    for (int i = 0; i < sk_X509_num(store.certificates); i++)
        CHECK(X509_STORE_add_cert(
            SSL_CTX_get_cert_store(context), sk_X509_value(store.certificates, i)));
    keystore_done(&store);
    return good;
}

static bool use_certificate(struct bench *bench, SSL_CTX *context, struct keystore *store)
{
    struct out why = { 0 };
    if (!store->key)
        return bench_fail(bench, EXIT_USAGE, "the certificate needs its key: ssl.key.location");
    if (keystore_sort(store, &why)) {
        (void)bench_fail(bench, EXIT_USAGE, "%.*s", (int)why.len, why.data);
        out_done(&why);
        return false;
    }
    bool good = SSL_CTX_use_certificate(context, sk_X509_value(store->certificates, 0)) == 1 &&
                SSL_CTX_use_PrivateKey(context, store->key) == 1;
    for (int i = 1; good && i < sk_X509_num(store->certificates); i++)
        good = SSL_CTX_add1_chain_cert(context, sk_X509_value(store->certificates, i)) == 1;
    return good || bench_fail(bench, EXIT_USAGE, "cannot use the certificate: %s", first_error());
}

static bool load_certificate(struct bench *bench, SSL_CTX *context)
{
    struct keystore store = { 0 };
    bool good = !has_any(bench, own_keys) ||
                (read_store(bench, own_keys, &store) && use_certificate(bench, context, &store));
    keystore_done(&store);
    return good;
}

bool tls_open(struct bench *bench)
{
    const char *check = property(bench, "ssl.endpoint.identification.algorithm");
    if (check && strcasecmp(check, "https") != 0 && strcasecmp(check, "none") != 0)
        return bench_fail(bench, EXIT_USAGE,
            "ssl.endpoint.identification.algorithm is https or none, not '%.40s'", check);
    if (!properties_use_tls(bench))
        return !(has_any(bench, trust_keys) || has_any(bench, own_keys)) ||
               bench_fail(
                   bench, EXIT_USAGE, "certificates need -X security.protocol=ssl or sasl_ssl");
    struct bench_tls *tls = bench->tls = mem_zalloc(1, sizeof(*tls));
    tls->checks_name = !check || strcasecmp(check, "https") == 0;
    tls->context = SSL_CTX_new(TLS_client_method());
    CHECK(tls->context && SSL_CTX_set_min_proto_version(tls->context, TLS1_2_VERSION));
    SSL_CTX_set_verify(tls->context, SSL_VERIFY_PEER, NULL);
    (void)SSL_CTX_set_options(tls->context, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
    (void)SSL_CTX_set_mode(tls->context, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    return load_authorities(bench, tls->context) && load_certificate(bench, tls->context);
}

void tls_close(struct bench *bench)
{
    if (bench->tls)
        SSL_CTX_free(bench->tls->context);
    mem_free(bench->tls);
}

/* ---- connections ----------------------------------------------------------------------------- */

const char *tls_reason(const struct bench *bench)
{
    return bench->tls ? bench->tls->reason : "";
}

/* Return -errno for a call of OpenSSL that has failed; -EAGAIN if it waits for the socket. */
static int failure(SSL *session)
{
    int system = errno, error = SSL_get_error(session, 0);
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
        return -EAGAIN;
    if (error != SSL_ERROR_SSL)
        return error == SSL_ERROR_SYSCALL && system ? -system : -ECONNRESET;
    struct bench_tls *tls = SSL_get_app_data(session);
    long verified = SSL_get_verify_result(session);
    (void)snprintf(tls->reason, sizeof(tls->reason), "%s",
        verified == X509_V_OK ? first_error() : X509_verify_cert_error_string(verified));
    ERR_clear_error();
    return -EKEYREJECTED;
}

/* Send one TLS record. After -EAGAIN the next call begins with the same bytes, as OpenSSL
 * requires. */
static ssize_t send_record(void *session, const struct iovec *vectors, size_t count)
{
    uint8_t record[RECORD];
    size_t len = 0, sent;
    for (size_t i = 0; i < count && len < RECORD; i++) {
        size_t part = vectors[i].iov_len < RECORD - len ? vectors[i].iov_len : RECORD - len;
        memcpy(record + len, vectors[i].iov_base, part);
        len += part;
    }
    return SSL_write_ex(session, record, len, &sent) ? (ssize_t)sent : failure(session);
}

/* Receive whole TLS records only: bytes left in the buffer of OpenSSL would not wake up epoll. */
static ssize_t receive_records(void *session, uint8_t *to, size_t room)
{
    size_t total = 0;
    for (size_t len; room - total >= RECORD; total += len) {
        if (!SSL_read_ex(session, to + total, RECORD, &len)) {
            int error = failure(session);
            return total ? (ssize_t)total : error; /* after data, the next call gets the error */
        }
    }
    return (ssize_t)total;
}

static void free_session(void *session)
{
    SSL_free(session);
}

void tls_begin(struct bench *bench, struct link *link, const char *host)
{
    static const struct link_layer layer = { send_record, receive_records, free_session, RECORD };
    SSL *session = SSL_new(bench->tls->context);
    CHECK(session && SSL_set_fd(session, link->fd) == 1 && SSL_set_app_data(session, bench->tls));
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(host);
    char *name = mem_strdup(host);
    if (!address) /* fails only for a name that is too long to resolve */
        (void)SSL_set_tlsext_host_name(session, name);
    mem_free(name);
    ASN1_OCTET_STRING_free(address);
    if (bench->tls->checks_name) /* accepts a name or an address */
        CHECK(SSL_set1_host(session, host) == 1);
    ERR_clear_error();
    link->layer = &layer;
    link->session = session;
}

int tls_handshake(struct link *link)
{
    int error = SSL_connect(link->session) == 1 ? 0 : failure(link->session);
    if (error != -EAGAIN)
        return error;
    return SSL_want_write(link->session) ? POLLOUT : POLLIN;
}
