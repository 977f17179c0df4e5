/* See tls_context.h. */
#include "broker/tls/tls_context.h"

#include <errno.h>
#include <openssl/err.h>
#include <stdatomic.h>

#include "broker/config/config_table.h"
#include "broker/tls/keystore.h"
#include "broker/tls/principal_rules.h"
#include "protocol/base/mem.h"
#include "protocol/base/scope.h"
#include "protocol/text/c_locale.h"

struct tls_context {
    SSL_CTX *ssl;
    struct principal_rules *rules;
    char *summary;
    atomic_uint references;
};

static bool is_set(const char *text)
{
    return text && *text;
}

/* Return why the last call of OpenSSL has failed, and clear its errors. */
static const char *ssl_reason(void)
{
    const char *text = ERR_reason_error_string(ERR_peek_last_error());
    ERR_clear_error();
    return text ? text : "OpenSSL refuses it";
}

/* ---- certificates -------------------------------------------------------------------------- */

static int read_keystore(const struct tls_settings *from, struct keystore *store, struct out *why)
{
    const struct keystore_passwords passwords = { from->keystore_password, from->key_password };
    int status = 0;
    if (is_set(from->keystore_location)) {
        out_text(why, "ssl.keystore.location: ");
        status = keystore_read_file(store, from->keystore_location, &passwords, why);
    } else if (is_set(from->keystore_key) && is_set(from->keystore_certificate_chain)) {
        out_text(why, "ssl.keystore.key: ");
        status = keystore_read(store, bytes_text(from->keystore_key), &passwords, why);
        if (!status) {
            why->len = 0;
            out_text(why, "ssl.keystore.certificate.chain: ");
            status =
                keystore_read(store, bytes_text(from->keystore_certificate_chain), &passwords, why);
        }
    } else {
        out_text(why, "the listener needs a certificate: set ssl.keystore.location, or "
                      "ssl.keystore.key and ssl.keystore.certificate.chain");
        return -EINVAL;
    }
    if (!status && !store->key) {
        out_text(why, "there is no private key");
        status = -EINVAL;
    }
    return status ? status : keystore_sort(store, why);
}

static int use_keystore(struct tls_context *context, const struct keystore *store, struct out *why)
{
    X509 *own = sk_X509_value(store->certificates, 0);
    bool good = SSL_CTX_use_certificate(context->ssl, own) == 1 &&
                SSL_CTX_use_PrivateKey(context->ssl, store->key) == 1;
    for (int i = 1; good && i < sk_X509_num(store->certificates); i++)
        good = SSL_CTX_add1_chain_cert(context->ssl, sk_X509_value(store->certificates, i)) == 1;
    if (!good) {
        out_text(why, ssl_reason());
        return -EINVAL;
    }
    struct out text = { 0 };
    BIO *until = BIO_new(BIO_s_mem());
    const char *date = NULL;
    CHECK(until && ASN1_TIME_print(until, X509_get0_notAfter(own)) > 0);
    long len = BIO_get_mem_data(until, &date);
    principal_subject(X509_get_subject_name(own), &text);
    context->summary = mem_printf("certificate %.*s, valid until %.*s", (int)text.len,
        text.len ? (const char *)text.data : "", (int)len, date);
    (void)BIO_free(until);
    out_done(&text);
    return 0;
}

static int load_keystore(
    struct tls_context *context, const struct tls_settings *settings, struct out *why)
{
    struct keystore store = { 0 };
    struct out reason = { 0 };
    int status = read_keystore(settings, &store, &reason);
    if (!status)
        status = use_keystore(context, &store, &reason);
    if (status)
        out_bytes(why, reason.data, reason.len);
    out_done(&reason);
    keystore_done(&store);
    return status;
}

/* Accept client certificates whose issuer is in the truststore. The issuers' names are sent to
 * clients, because Java clients otherwise do not present their certificate. */
static int trust_certificates(SSL_CTX *ssl, const struct keystore *store)
{
    X509_STORE *trusted = SSL_CTX_get_cert_store(ssl);
    bool good = X509_STORE_set_flags(trusted, X509_V_FLAG_PARTIAL_CHAIN) == 1;
    for (int i = 0; good && i < sk_X509_num(store->certificates); i++) {
        X509 *certificate = sk_X509_value(store->certificates, i);
        good = X509_STORE_add_cert(trusted, certificate) == 1 &&
               SSL_CTX_add_client_CA(ssl, certificate) == 1;
    }
    return good && store->certificates ? 0 : -EINVAL;
}

static int load_truststore(
    struct tls_context *context, const struct tls_settings *settings, struct out *why)
{
    const struct keystore_passwords passwords = { settings->truststore_password, NULL };
    struct keystore store = { .is_truststore = true };
    struct out reason = { 0 };
    int status = -EINVAL;
    if (is_set(settings->truststore_location)) {
        out_text(&reason, "ssl.truststore.location: ");
        status = keystore_read_file(&store, settings->truststore_location, &passwords, &reason);
    } else if (is_set(settings->truststore_certificates)) {
        out_text(&reason, "ssl.truststore.certificates: ");
        status = keystore_read(
            &store, bytes_text(settings->truststore_certificates), &passwords, &reason);
    } else {
        out_printf(&reason,
            "ssl.client.auth=%s needs ssl.truststore.location or "
            "ssl.truststore.certificates, to know which certificates to trust",
            settings->client_auth);
    }
    if (!status && trust_certificates(context->ssl, &store)) {
        out_text(&reason, "there is no certificate to trust");
        status = -EINVAL;
    }
    if (status)
        out_bytes(why, reason.data, reason.len);
    out_done(&reason);
    keystore_done(&store);
    return status;
}

static int set_client_auth(
    struct tls_context *context, const struct tls_settings *settings, struct out *why)
{
    const char *mode = is_set(settings->client_auth) ? settings->client_auth : "none";
    if (c_strcasecmp(mode, "none") == 0)
        return 0;
    int verify = SSL_VERIFY_PEER;
    if (c_strcasecmp(mode, "required") == 0)
        verify |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    SSL_CTX_set_verify(context->ssl, verify, NULL);
    return load_truststore(context, settings, why);
}

/* ---- protocols and cipher suites ----------------------------------------------------------- */

static int set_protocols(SSL_CTX *ssl, const char *list, struct out *why)
{
    struct text_list names;
    bool with_12 = !is_set(list), with_13 = with_12, good = true;
    text_list_split(&names, list);
    for (size_t i = 0; good && i < names.count; i++) {
        const char *name = names.items[i];
        bool is_12 = c_strcasecmp(name, "TLSv1.2") == 0, is_13 = c_strcasecmp(name, "TLSv1.3") == 0;
        with_12 |= is_12;
        with_13 |= is_13;
        good = is_12 || is_13;
        if (!good)
            out_printf(why, "ssl.enabled.protocols: %s is not offered, use TLSv1.2,TLSv1.3", name);
    }
    text_list_done(&names);
    if (!good)
        return -EINVAL;
    good = SSL_CTX_set_min_proto_version(ssl, with_12 ? TLS1_2_VERSION : TLS1_3_VERSION) &&
           SSL_CTX_set_max_proto_version(ssl, with_13 ? TLS1_3_VERSION : TLS1_2_VERSION);
    if (!good)
        out_printf(why, "ssl.enabled.protocols: %s", ssl_reason());
    return good ? 0 : -EINVAL;
}

/* Find a cipher suite by the name that Java and RFC 8446 use. */
static const SSL_CIPHER *find_cipher(const SSL_CTX *ssl, const char *name)
{
    const STACK_OF(SSL_CIPHER) *all = SSL_CTX_get_ciphers(ssl);
    for (int i = 0; i < sk_SSL_CIPHER_num(all); i++) {
        const SSL_CIPHER *cipher = sk_SSL_CIPHER_value(all, i);
        const char *standard = SSL_CIPHER_standard_name(cipher);
        if (strcmp(SSL_CIPHER_get_name(cipher), name) == 0 ||
            (standard && strcmp(standard, name) == 0))
            return cipher;
    }
    return NULL;
}

/* Allow only the listed cipher suites. A version of TLS that has none of them is switched off. */
static int set_ciphers(SSL_CTX *ssl, const char *list, struct out *why)
{
    struct text_list names;
    struct out of_12 = { 0 }, of_13 = { 0 };
    int status = 0;
    if (!is_set(list))
        return 0;
    text_list_split(&names, list);
    for (size_t i = 0; i < names.count; i++) {
        const SSL_CIPHER *cipher = find_cipher(ssl, names.items[i]);
        if (!cipher) {
            out_printf(why,
                "ssl.cipher.suites: %s is not offered; `openssl ciphers -stdname` "
                "lists the names",
                names.items[i]);
            status = -EINVAL;
            break;
        }
        bool is_13 = strcmp(SSL_CIPHER_get_version(cipher), "TLSv1.3") == 0;
        struct out *to = is_13 ? &of_13 : &of_12;
        out_printf(to, "%s%s", to->len ? ":" : "", SSL_CIPHER_get_name(cipher));
    }
    text_list_done(&names);
    bool with_12 = of_12.len, with_13 = of_13.len;
    out_bytes(&of_12, "", 1);
    out_bytes(&of_13, "", 1);
    bool good = SSL_CTX_set_ciphersuites(ssl, (const char *)of_13.data) &&
                (!with_12 || SSL_CTX_set_cipher_list(ssl, (const char *)of_12.data));
    if (good && !with_12)
        good = SSL_CTX_get_max_proto_version(ssl) == TLS1_3_VERSION &&
               SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION);
    if (good && !with_13)
        good = SSL_CTX_get_min_proto_version(ssl) == TLS1_2_VERSION &&
               SSL_CTX_set_max_proto_version(ssl, TLS1_2_VERSION);
    if (!status && !good) {
        out_text(why, "ssl.cipher.suites has no cipher suite of ssl.enabled.protocols");
        status = -EINVAL;
    }
    ERR_clear_error();
    out_done(&of_12);
    out_done(&of_13);
    return status;
}

/* ---- create and free ----------------------------------------------------------------------- */

static void end_ssl_context(void *ssl)
{
    SSL_CTX_free(ssl);
}

static SSL_CTX *create_ssl_context(void)
{
    SSL_CTX *ssl = SSL_CTX_new(TLS_server_method());
    if (!ssl)
        return NULL;
    if (scope_hold(ssl, end_ssl_context)) {
        SSL_CTX_free(ssl);
        return NULL;
    }
    (void)SSL_CTX_set_options(ssl, SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION |
                                       SSL_OP_NO_TICKET | SSL_OP_CIPHER_SERVER_PREFERENCE |
                                       SSL_OP_IGNORE_UNEXPECTED_EOF);
    (void)SSL_CTX_set_num_tickets(ssl, 0);
    (void)SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
                                    SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    (void)SSL_CTX_set_max_cert_list(ssl, TLS_CERTIFICATES_MAX);
    return ssl;
}

int tls_context_create(
    const struct tls_settings *settings, struct tls_context **ret_context, struct out *why)
{
    struct tls_context *context = mem_zalloc(1, sizeof(*context));
    struct out reason = { 0 };
    atomic_init(&context->references, 1);
    context->ssl = create_ssl_context();
    int status = context->ssl ? 0 : -EINVAL;
    if (status)
        out_text(why, ssl_reason());
    if (!status)
        status = set_protocols(context->ssl, settings->enabled_protocols, why);
    if (!status)
        status = set_ciphers(context->ssl, settings->cipher_suites, why);
    if (!status)
        status = load_keystore(context, settings, why);
    if (!status)
        status = set_client_auth(context, settings, why);
    if (!status &&
        principal_rules_parse(settings->principal_mapping_rules, &context->rules, &reason)) {
        out_printf(
            why, "ssl.principal.mapping.rules: %.*s", (int)reason.len, (const char *)reason.data);
        status = -EINVAL;
    }
    out_done(&reason);
    if (status)
        tls_context_unref(context);
    else
        *ret_context = context;
    return status;
}

struct tls_context *tls_context_ref(struct tls_context *context)
{
    if (context)
        atomic_fetch_add(&context->references, 1);
    return context;
}

void tls_context_unref(struct tls_context *context)
{
    if (!context || atomic_fetch_sub(&context->references, 1) != 1)
        return;
    if (context->ssl)
        scope_let_go(context->ssl);
    SSL_CTX_free(context->ssl);
    principal_rules_destroy(context->rules);
    mem_free(context->summary);
    mem_free(context);
}

const char *tls_context_summary(const struct tls_context *context)
{
    return context->summary;
}

bool tls_context_expired(const struct tls_context *context)
{
    const X509 *own = SSL_CTX_get0_certificate(context->ssl);
    return X509_cmp_current_time(X509_get0_notAfter(own)) < 0 ||
           X509_cmp_current_time(X509_get0_notBefore(own)) > 0;
}

bool tls_context_requires_certificate(const struct tls_context *context)
{
    return SSL_CTX_get_verify_mode(context->ssl) & SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
}

/* ---- connections --------------------------------------------------------------------------- */

static void end_session(void *session)
{
    SSL_free(session);
}

SSL *tls_session_create(struct tls_context *context)
{
    SSL *session = SSL_new(context->ssl);
    CHECK(session && scope_hold(session, end_session) == 0);
    SSL_set_accept_state(session);
    return session;
}

int tls_session_handshake(SSL *session)
{
    int done = SSL_do_handshake(session);
    /* Free the rest of the client's chain. OpenSSL has verified it, but would keep it until the
     * connection ends. In memory the chain is ten times as large as in the message. */
    STACK_OF(X509) *others = SSL_get_peer_cert_chain(session);
    while (sk_X509_num(others) > 0)
        X509_free(sk_X509_pop(others));
    return done;
}

void tls_session_free(SSL *session)
{
    scope_let_go(session);
    SSL_free(session);
}

char *tls_session_principal(
    const struct tls_context *context, const SSL *session, bool *ret_anonymous)
{
    const X509 *certificate = SSL_get0_peer_certificate(session);
    struct out subject = { 0 };
    *ret_anonymous = !certificate;
    if (!certificate)
        return NULL;
    principal_subject(X509_get_subject_name(certificate), &subject);
    out_bytes(&subject, "", 1);
    char *name = principal_rules_apply(context->rules, (const char *)subject.data);
    out_done(&subject);
    return name;
}
