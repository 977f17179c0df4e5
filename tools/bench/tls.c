/* See tls.h. */
#include "tools/bench/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <strings.h>

#include "protocol/base/mem.h"

enum { RECORD = 16 * 1024, REASON_SIZE = 200 };

struct bench_tls {
    SSL_CTX *context;
    bool checks_name;
    char reason[REASON_SIZE];
};

/* ---- properties ------------------------------------------------------------------------------ */

enum property { PROTOCOL, AUTHORITIES, CERTIFICATE, KEY, NAME_CHECK, PROPERTY_COUNT };
static const char *const property_names[PROPERTY_COUNT] = { "security.protocol", "ssl.ca.location",
    "ssl.certificate.location", "ssl.key.location", "ssl.endpoint.identification.algorithm" };

static bool read_property(struct bench *bench, const char *text, const char **values)
{
    size_t len = strcspn(text, "=");
    for (size_t i = 0; text[len] && i < PROPERTY_COUNT; i++) {
        if (bytes_equal_text(bytes_of(text, len), property_names[i])) {
            values[i] = text + len + 1;
            return true;
        }
    }
    return bench_fail(bench, EXIT_USAGE,
        "cannot use -X %.*s: bench supports no SASL, and only the properties that --help lists",
        (int)len, text);
}

static bool is_one_of(struct bench *bench, const char **values, enum property property,
    const char *one, const char *other)
{
    return strcasecmp(values[property], one) == 0 || strcasecmp(values[property], other) == 0 ||
           bench_fail(bench, EXIT_USAGE, "bench supports only %s or %s for %s, not '%.40s'", one,
               other, property_names[property], values[property]);
}

/* Return the reason of the first error of OpenSSL. */
static const char *first_error(void)
{
    unsigned long error = ERR_peek_error();
    const char *text =
        ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error)) : ERR_reason_error_string(error);
    return text ? text : "unknown error";
}

static bool load_files(struct bench *bench, SSL_CTX *context, const char **values)
{
    enum property failed = PROPERTY_COUNT;
    values[KEY] = values[KEY] ? values[KEY] : values[CERTIFICATE];
    SSL_CTX_set_default_passwd_cb_userdata(context, (char[]){ "" }); /* don't ask the terminal */
    if (!values[AUTHORITIES])
        (void)SSL_CTX_set_default_verify_paths(context); /* a failure shows in the handshake */
    if (values[AUTHORITIES] && SSL_CTX_load_verify_file(context, values[AUTHORITIES]) != 1)
        failed = AUTHORITIES;
    else if (values[CERTIFICATE] &&
             SSL_CTX_use_certificate_chain_file(context, values[CERTIFICATE]) != 1)
        failed = CERTIFICATE;
    else if (values[KEY] &&
             SSL_CTX_use_PrivateKey_file(context, values[KEY], SSL_FILETYPE_PEM) != 1)
        failed = KEY;
    SSL_CTX_set_default_passwd_cb_userdata(context, NULL);
    return failed == PROPERTY_COUNT ||
           bench_fail(bench, EXIT_USAGE, "%s needs a PEM file without a password: %s: %s",
               property_names[failed], values[failed], first_error());
}

bool tls_open(struct bench *bench)
{
    const struct texts *properties = &bench->settings->properties;
    const char *values[PROPERTY_COUNT] = { [PROTOCOL] = "plaintext", [NAME_CHECK] = "https" };
    for (size_t i = 0; i < properties->count; i++) {
        if (!read_property(bench, properties->items[i], values))
            return false;
    }
    if (!is_one_of(bench, values, PROTOCOL, "plaintext", "ssl") ||
        !is_one_of(bench, values, NAME_CHECK, "https", "none"))
        return false;
    if (strcasecmp(values[PROTOCOL], "ssl") != 0)
        return !(values[AUTHORITIES] || values[CERTIFICATE] || values[KEY]) ||
               bench_fail(bench, EXIT_USAGE, "certificates need -X security.protocol=ssl");
    struct bench_tls *tls = bench->tls = mem_zalloc(1, sizeof(*tls));
    tls->checks_name = strcasecmp(values[NAME_CHECK], "https") == 0;
    tls->context = SSL_CTX_new(TLS_client_method());
    CHECK(tls->context && SSL_CTX_set_min_proto_version(tls->context, TLS1_2_VERSION));
    SSL_CTX_set_verify(tls->context, SSL_VERIFY_PEER, NULL);
    (void)SSL_CTX_set_options(tls->context, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
    (void)SSL_CTX_set_mode(tls->context, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    return load_files(bench, tls->context, values);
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

/* Send one record. After -EAGAIN the next call begins with the same bytes, as OpenSSL requires. */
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

/* Receive whole records only, because bytes that stay in OpenSSL would cause no event. */
static ssize_t receive_records(void *session, uint8_t *to, size_t room)
{
    size_t total = 0;
    for (size_t len; room - total >= RECORD; total += len) {
        if (!SSL_read_ex(session, to + total, RECORD, &len)) {
            int error = failure(session);
            return total ? (ssize_t)total : error; /* the next call fails again */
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
