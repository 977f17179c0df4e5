/* keystore.c - recognizes the format of a keystore, and sorts the certificates. */
#include "broker/tls/keystore.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/disk/read_file.h"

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

static const char *unless_empty(const char *password)
{
    return password && *password ? password : NULL;
}

int keystore_read(struct keystore *store, struct bytes data,
    const struct keystore_passwords *passwords, struct out *why)
{
    const struct keystore_passwords set = { unless_empty(passwords->store),
        unless_empty(passwords->key) };
    switch (keystore_format(data)) {
    case KEYSTORE_JKS: return keystore_read_jks(store, data, &set, why);
    case KEYSTORE_PKCS12: return keystore_read_pkcs12(store, data, &set, why);
    case KEYSTORE_JCEKS:
        out_text(why, "JCEKS files can't be read: convert it with `keytool -importkeystore "
                      "-srcstoretype jceks -deststoretype pkcs12`");
        return -EINVAL;
    case KEYSTORE_PEM: break;
    }
    return keystore_read_pem(store, data, &set, why);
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

/* Remove the issuer of `child` from the list and return it. If `child` is NULL, take the
 * certificate of `key` instead. Returns NULL if there is no such certificate. */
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
