/*
 * keystore.c - recognizes the format of a keystore, reads PKCS12, and sorts the certificates.
 *
 * Keystores of Java before 2021 encrypt certificates with RC2, which OpenSSL 3 has in its legacy
 * provider only. That provider is loaded into a library context of its own, for one file.
 */
#include "broker/security/keystore.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <openssl/x509v3.h>

#include "protocol/base/c_locale.h"
#include "protocol/base/mem.h"
#include "storage/platform/read_file.h"

enum { DER_SEQUENCE = 0x30, DER_LONG = 0x80 };
static const uint32_t jks_magic = 0xfeedfeed, jceks_magic = 0xcececece;

void keystore_done(struct keystore *store)
{
    EVP_PKEY_free(store->key);
    sk_X509_pop_free(store->certificates, X509_free);
    *store = (struct keystore){ 0 };
}

void keystore_add_certificate(struct keystore *store, X509 *certificate)
{
    if (!store->certificates)
        store->certificates = sk_X509_new_null();
    CHECK(store->certificates && sk_X509_push(store->certificates, certificate) > 0);
}

void keystore_add_key(struct keystore *store, EVP_PKEY *key)
{
    if (store->key)
        EVP_PKEY_free(key);
    else
        store->key = key;
}

/* ---- PKCS12 ---- */

/* Add copies of the key and the certificates that have no connection to the library context with
 * which they were read. */
static int pkcs12_add(struct keystore *store, EVP_PKEY *key, const STACK_OF(X509) * certificates)
{
    uint8_t *der = NULL;
    int len = key ? i2d_PrivateKey(key, &der) : 0, status = 0;
    const uint8_t *at = der;
    EVP_PKEY *own = len > 0 ? d2i_AutoPrivateKey(NULL, &at, len) : NULL;
    OPENSSL_clear_free(der, len > 0 ? (size_t)len : 0);
    if (own)
        keystore_add_key(store, own);
    else if (key)
        status = -EINVAL;
    for (int i = 0; !status && i < sk_X509_num(certificates); i++) {
        der = NULL;
        len = i2d_X509(sk_X509_value(certificates, i), &der);
        at = der;
        X509 *copy = len > 0 ? d2i_X509(NULL, &at, len) : NULL;
        OPENSSL_free(der);
        if (copy)
            keystore_add_certificate(store, copy);
        else
            status = -EINVAL;
    }
    return status;
}

/* Read a PKCS12 file with the algorithms of a library context; NULL: the usual ones. */
static int pkcs12_read(
    struct keystore *store, struct bytes data, const char *password, OSSL_LIB_CTX *context)
{
    PKCS12 *file = PKCS12_init_ex(NID_pkcs7_data, context, NULL);
    const uint8_t *at = data.data;
    EVP_PKEY *key = NULL;
    X509 *first = NULL;
    STACK_OF(X509) *others = NULL;
    int status = -EINVAL;
    if (file && d2i_PKCS12(&file, &at, (long)data.len) &&
        PKCS12_parse(file, password, &key, &first, &others)) {
        if (!others)
            others = sk_X509_new_null();
        if (first)
            CHECK(others && sk_X509_unshift(others, first) > 0);
        first = NULL;
        status = pkcs12_add(store, key, others);
    }
    PKCS12_free(file);
    EVP_PKEY_free(key);
    sk_X509_pop_free(others, X509_free);
    return status;
}

/* Read a PKCS12 file with the algorithms of the legacy provider. Returns -ENOENT if this machine
 * does not have it. */
static int pkcs12_read_legacy(struct keystore *store, struct bytes data, const char *password)
{
    OSSL_LIB_CTX *context = OSSL_LIB_CTX_new();
    OSSL_PROVIDER *legacy = context ? OSSL_PROVIDER_load(context, "legacy") : NULL;
    OSSL_PROVIDER *usual = legacy ? OSSL_PROVIDER_load(context, "default") : NULL;
    int status = usual ? pkcs12_read(store, data, password, context) : -ENOENT;
    if (usual)
        (void)OSSL_PROVIDER_unload(usual);
    if (legacy)
        (void)OSSL_PROVIDER_unload(legacy);
    OSSL_LIB_CTX_free(context);
    return status;
}

static int keystore_read_pkcs12(struct keystore *store, struct bytes data,
    const struct keystore_passwords *passwords, struct out *why)
{
    int status = pkcs12_read(store, data, passwords->store, NULL);
    if (status) {
        keystore_done(store);
        status = pkcs12_read_legacy(store, data, passwords->store);
    }
    ERR_clear_error();
    if (status)
        out_text(why, passwords->store ? "not a PKCS12 file, or its password is another one"
                                       : "a PKCS12 file needs its password");
    if (status == -ENOENT)
        out_text(why, "; files of older versions of Java also need OpenSSL's legacy provider, "
                      "which is missing here");
    return status ? -EINVAL : 0;
}

/* ---- all formats ---- */

enum keystore_format keystore_format(struct bytes start)
{
    uint32_t magic = start.len >= KEYSTORE_START ? be_get32(start.data) : 0;
    if (magic == jks_magic)
        return KEYSTORE_JKS;
    if (magic == jceks_magic)
        return KEYSTORE_JCEKS;
    /* PKCS12 is DER: a sequence of more than 127 bytes. The length distinguishes it from a text
     * that begins with the character 0. */
    if (start.len >= 2 && start.data[0] == DER_SEQUENCE && start.data[1] & DER_LONG)
        return KEYSTORE_PKCS12;
    return KEYSTORE_PEM;
}

int keystore_read(struct keystore *store, struct bytes data,
    const struct keystore_passwords *passwords, struct out *why)
{
    switch (keystore_format(data)) {
    case KEYSTORE_JKS: return keystore_read_jks(store, data, passwords, why);
    case KEYSTORE_PKCS12: return keystore_read_pkcs12(store, data, passwords, why);
    case KEYSTORE_JCEKS:
        out_text(why, "JCEKS files can't be read: convert it with `keytool -importkeystore "
                      "-srcstoretype jceks -deststoretype pkcs12`");
        return -EINVAL;
    case KEYSTORE_PEM: break;
    }
    return keystore_read_pem(store, data, passwords, why);
}

int keystore_read_file(struct keystore *store, const char *path,
    const struct keystore_passwords *passwords, struct out *why)
{
    struct out content = { 0 }, reason = { 0 };
    int status = read_file(path, KEYSTORE_BYTES_MAX, &content);
    if (!status)
        status = keystore_read(store, bytes_of(content.data, content.len), passwords, &reason);
    else
        out_text(&reason, status == -EFBIG ? "larger than 4 MiB" : c_strerror(-status));
    if (status)
        out_printf(why, "%s: %.*s", path, (int)reason.len, (const char *)reason.data);
    OPENSSL_cleanse(content.data, content.capacity);
    out_done(&content);
    out_done(&reason);
    ERR_clear_error();
    return status ? -EINVAL : 0;
}

/* Remove a certificate from the list and return it: that of the key, or the issuer of `child`.
 * Returns NULL if there is none. */
static X509 *take_next(STACK_OF(X509) * from, EVP_PKEY *key, X509 *child)
{
    for (int i = 0; i < sk_X509_num(from); i++) {
        X509 *at = sk_X509_value(from, i);
        bool found = child ? X509_check_issued(at, child) == X509_V_OK
                           : EVP_PKEY_eq(X509_get0_pubkey(at), key) == 1;
        if (found)
            return sk_X509_delete(from, i);
    }
    return NULL;
}

int keystore_sort(struct keystore *store, struct out *why)
{
    STACK_OF(X509) *all = store->certificates;
    X509 *last = take_next(all, store->key, NULL);
    if (!last) {
        out_text(why, "no certificate belongs to the private key");
        return -EINVAL;
    }
    store->certificates = NULL;
    while (last) {
        keystore_add_certificate(store, last);
        last = take_next(all, NULL, last);
    }
    sk_X509_pop_free(all, X509_free);
    ERR_clear_error();
    return 0;
}
