/*
 * keystore.h - reads private keys and certificates from PEM, PKCS12 and JKS.
 *
 * The format is recognized from the content, because Java reads both PKCS12 and JKS files if
 * ssl.keystore.type is JKS, its default.
 */
#ifndef BROKER_TLS_KEYSTORE_H
#define BROKER_TLS_KEYSTORE_H

#include <openssl/evp.h>
#include <openssl/x509.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum keystore_format {
    KEYSTORE_PEM, /* also for unknown formats */
    KEYSTORE_PKCS12,
    KEYSTORE_JKS,
    KEYSTORE_JCEKS, /* cannot be read */
};
enum { KEYSTORE_START = 4 }; /* bytes that show the format */
/* Return the format of a file from its first bytes. */
enum keystore_format keystore_format(struct bytes start);

enum { KEYSTORE_BYTES_MAX = 4 * 1024 * 1024 }; /* a file with all public CAs has 200 KB */

/* The content of a keystore or a truststore. A zeroed struct is valid and empty. */
struct keystore {
    /* Set this before reading to skip keys and get only the certificates that Java trusts. In PEM
     * these are all certificates. In JKS and PKCS12 they are the trusted entries and each key's own
     * certificate, without the issuers in its chain. */
    bool is_truststore;
    EVP_PKEY *key; /* the first private key; NULL: none */
    /* All certificates. If there is a key, its certificate comes first, followed by the chain of
     * issuers as far as the store has them. */
    STACK_OF(X509) * certificates;
};
void keystore_done(struct keystore *store);

struct keystore_passwords {
    const char *store; /* NULL or "": none */
    const char *key;   /* NULL or "": the same as `store` */
};

/* Add the keys and certificates in `data` to the store. Returns 0, or -EINVAL and appends the
 * reason to `why`, without any secret. */
int keystore_read(struct keystore *store, struct bytes data,
    const struct keystore_passwords *passwords, struct out *why) MUST_CHECK;
/* Like keystore_read, for the content of a file. */
int keystore_read_file(struct keystore *store, const char *path,
    const struct keystore_passwords *passwords, struct out *why) MUST_CHECK;
/* Sort the key's certificate and its chain to the front. Returns -EINVAL if the key has none. */
int keystore_sort(struct keystore *store, struct out *why) MUST_CHECK;

/* ---- shared by the readers of the formats ---- */

/* Add a certificate, taking ownership of it. */
void keystore_add_certificate(struct keystore *store, X509 *certificate);
/* Add a private key, taking ownership of it. If the store has one already, the new one is freed. */
void keystore_add_key(struct keystore *store, EVP_PKEY *key);
/* Read a JKS file (keystore_jks.c). */
int keystore_read_jks(struct keystore *store, struct bytes data,
    const struct keystore_passwords *passwords, struct out *why) MUST_CHECK;
/* Read a PKCS12 file (keystore_pkcs12.c). */
int keystore_read_pkcs12(struct keystore *store, struct bytes data,
    const struct keystore_passwords *passwords, struct out *why) MUST_CHECK;
/* Read PEM blocks (keystore_pem.c). */
int keystore_read_pem(struct keystore *store, struct bytes data,
    const struct keystore_passwords *passwords, struct out *why) MUST_CHECK;

#endif
