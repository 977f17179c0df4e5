/*
 * tls_context.h - the certificate and the rules of one TLS listener.
 *
 * A context does not change. After a reload new connections get another context, and the old one is
 * freed with its last connection. TLS 1.2 and 1.3 are offered, without renegotiation and without
 * compression. Sessions are not resumed: Kafka's connections are long, and each client certificate
 * is checked again.
 */
#ifndef BROKER_TLS_TLS_CONTEXT_H
#define BROKER_TLS_TLS_CONTEXT_H

#include <openssl/ssl.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

struct broker_config;
struct listener_config;
struct tls_context;

/* The values of the keys ssl.* of a listener. NULL and "": not set. */
struct tls_settings {
    const char *keystore_location, *keystore_password, *key_password;
    const char *keystore_key, *keystore_certificate_chain;
    const char *truststore_location, *truststore_password, *truststore_certificates;
    const char *client_auth; /* none, requested or required */
    const char *enabled_protocols, *cipher_suites, *principal_mapping_rules;
};

/* Return the values for a listener. They are valid until the next change of the configuration. */
struct tls_settings tls_settings_of(
    const struct broker_config *config, const struct listener_config *of);

/* Read the files and create a context. Returns 0, or -EINVAL and appends the reason to `why`, which
 * names the key and contains no secret. */
int tls_context_create(const struct tls_settings *settings, struct tls_context **ret_context,
    struct out *why) MUST_CHECK;
/* Check that the TLS listeners of a configuration can use their certificates. Returns 0, or -EINVAL
 * and appends a line for each error to `why`. */
int tls_check_listeners(const struct broker_config *config, struct out *why) MUST_CHECK;
/* Add or remove a reference. Removing the last one frees the context. Both accept NULL. */
struct tls_context *tls_context_ref(struct tls_context *context);
void tls_context_unref(struct tls_context *context);

/* Describe the certificate for the log: "certificate CN=..., valid until Jan 1 00:00:00 2030 GMT".
 * Valid as long as the context. */
const char *tls_context_summary(const struct tls_context *context);
/* Return whether the current time is outside the certificate's validity period. */
bool tls_context_expired(const struct tls_context *context);
/* Return whether clients must have a certificate. */
bool tls_context_requires_certificate(const struct tls_context *context);

/* Limit in bytes for a client's certificates; one with RSA-4096 has about 2,000. Together with
 * TLS_HELLO_MAX this keeps a handshake within LOGIN_MEMORY_MAX: OpenSSL buffers a record and a
 * message, and with TLS 1.2 it keeps all messages until the client's signature. */
enum { TLS_CERTIFICATES_MAX = 20 * 1024 };

/* Create the state of one connection. Free it with tls_session_free. */
SSL *tls_session_create(struct tls_context *context);
/* Continue the handshake. Returns what SSL_do_handshake returns. */
int tls_session_handshake(SSL *session) MUST_CHECK;
void tls_session_free(SSL *session);
/* Return the client's principal by the mapping rules. Call this after the handshake, and free the
 * result with mem_free. Returns NULL if no rule matches. If the client has no certificate, returns
 * NULL and sets *ret_anonymous. */
char *tls_session_principal(
    const struct tls_context *context, const SSL *session, bool *ret_anonymous);

#endif
