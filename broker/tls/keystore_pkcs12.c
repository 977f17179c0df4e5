/*
 * keystore_pkcs12.c - reads PKCS12 (RFC 7292) as Java does.
 *
 * A file has an optional MAC, and safes, each of which may be encrypted. A safe has bags with a key
 * or a certificate. PKCS12_parse is of no use here: it has one password for everything, and does
 * not report which certificates are trusted.
 *
 * Java trusts the certificates with the attribute trustedKeyUsage, and the certificate of each key.
 * Without a password it checks no MAC, and skips the encrypted safes. Java cannot use a file from
 * OpenSSL that has only certificates; here all of them are trusted, as in a PEM file.
 *
 * Keystores of Java before 2021 encrypt certificates with RC2, which OpenSSL 3 has in its legacy
 * provider only. That provider is loaded into a library context of its own, for one file.
 */
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>

#include "broker/tls/keystore.h"
#include "protocol/base/mem.h"

static const char trusted_key_usage[] = "2.16.840.1.113894.746875.1.1";

struct reading {
    OSSL_LIB_CTX *context; /* NULL: OpenSSL's default context */
    const struct keystore_passwords *passwords;
    STACK_OF(PKCS12_SAFEBAG) * bags; /* the bags of all safes */
    bool skipped;                    /* a safe needs the password, and there is none */
};

/* ---- safes ---- */

/* Decrypt a safe. OpenSSL has two forms of the empty password, NULL and "". */
static STACK_OF(PKCS12_SAFEBAG) * decrypt_safe(PKCS7 *safe, const char *password)
{
    STACK_OF(PKCS12_SAFEBAG) *bags = PKCS12_unpack_p7encdata(safe, password, password ? -1 : 0);
    return bags || password ? bags : PKCS12_unpack_p7encdata(safe, "", 0);
}

/* Collect the bags of all safes. Returns false if the file is damaged or the password is wrong. */
static bool read_safes(struct reading *reading, PKCS12 *file)
{
    const char *password = reading->passwords->store;
    if (password && PKCS12_mac_present(file) && !PKCS12_verify_mac(file, password, -1))
        return false;
    STACK_OF(PKCS7) *safes = PKCS12_unpack_authsafes(file);
    bool good = safes;
    for (int i = 0; good && i < sk_PKCS7_num(safes); i++) {
        PKCS7 *safe = sk_PKCS7_value(safes, i);
        bool encrypted = PKCS7_type_is_encrypted(safe);
        STACK_OF(PKCS12_SAFEBAG) *bags =
            encrypted ? decrypt_safe(safe, password) : PKCS12_unpack_p7data(safe);
        good = bags || (encrypted && !password);
        reading->skipped |= !bags;
        while (sk_PKCS12_SAFEBAG_num(bags) > 0)
            CHECK(sk_PKCS12_SAFEBAG_push(reading->bags, sk_PKCS12_SAFEBAG_shift(bags)) > 0);
        sk_PKCS12_SAFEBAG_free(bags);
    }
    sk_PKCS7_pop_free(safes, PKCS7_free);
    return good;
}

/* ---- a truststore ---- */

static bool is_certificate(const PKCS12_SAFEBAG *bag)
{
    return PKCS12_SAFEBAG_get_nid(bag) == NID_certBag &&
           PKCS12_SAFEBAG_get_bag_nid(bag) == NID_x509Certificate;
}

static bool is_encrypted_key(const PKCS12_SAFEBAG *bag)
{
    return PKCS12_SAFEBAG_get_nid(bag) == NID_pkcs8ShroudedKeyBag;
}

static bool is_marked_as_trusted(const PKCS12_SAFEBAG *bag)
{
    ASN1_OBJECT *usage = OBJ_txt2obj(trusted_key_usage, 1);
    CHECK(usage);
    bool marked = X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), usage, -1) >= 0;
    ASN1_OBJECT_free(usage);
    return marked;
}

/* Return whether both bags have this attribute, with the same value. */
static bool share(const PKCS12_SAFEBAG *one, const PKCS12_SAFEBAG *other, int attribute)
{
    const ASN1_TYPE *first = PKCS12_SAFEBAG_get0_attr(one, attribute);
    const ASN1_TYPE *second = PKCS12_SAFEBAG_get0_attr(other, attribute);
    return first && second && ASN1_TYPE_cmp(first, second) == 0;
}

/* Return the certificate of a key, or NULL. Prefer a certificate with the same id, then one with
 * the same alias. If neither the key nor a certificate has an id, take the first such
 * certificate. */
static const PKCS12_SAFEBAG *certificate_of(const struct reading *from, const PKCS12_SAFEBAG *key)
{
    enum { SAME_ID = 4, SAME_ALIAS = 2, FIRST = 1 };
    const PKCS12_SAFEBAG *best = NULL;
    bool first = !PKCS12_SAFEBAG_get0_attr(key, NID_localKeyID);
    for (int i = 0, most = 0; i < sk_PKCS12_SAFEBAG_num(from->bags); i++) {
        const PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(from->bags, i);
        if (!is_certificate(bag) || is_marked_as_trusted(bag))
            continue;
        int rank = SAME_ID * share(key, bag, NID_localKeyID) +
                   SAME_ALIAS * share(key, bag, NID_friendlyName) +
                   FIRST * (first && !PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID));
        first = false;
        if (rank > most) {
            most = rank;
            best = bag;
        }
    }
    return best;
}

static int add_certificate(struct keystore *store, const PKCS12_SAFEBAG *bag, struct out *why)
{
    X509 *certificate = PKCS12_SAFEBAG_get1_cert(bag);
    if (certificate)
        keystore_add_certificate(store, certificate);
    else
        out_text(why, "a certificate in the PKCS12 file is damaged");
    return certificate ? 0 : -EINVAL;
}

static bool has_only_unmarked_certificates(const struct reading *from)
{
    for (int i = 0; i < sk_PKCS12_SAFEBAG_num(from->bags); i++) {
        const PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(from->bags, i);
        if (!is_certificate(bag) || is_marked_as_trusted(bag) ||
            PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID))
            return false;
    }
    return !from->skipped;
}

static int read_trusted(struct keystore *store, const struct reading *from, struct out *why)
{
    bool all = has_only_unmarked_certificates(from);
    int status = 0;
    for (int i = 0; !status && i < sk_PKCS12_SAFEBAG_num(from->bags); i++) {
        const PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(from->bags, i);
        if (is_encrypted_key(bag))
            bag = certificate_of(from, bag);
        else if (!all && (!is_certificate(bag) || !is_marked_as_trusted(bag)))
            bag = NULL;
        if (bag)
            status = add_certificate(store, bag, why);
    }
    if (status || store->certificates)
        return status;
    out_text(why, from->skipped ? "a PKCS12 file needs its password"
                                : "no certificate in the PKCS12 file is marked as trusted: add "
                                  "them with `keytool -importcert`, or use a PEM file");
    return -EINVAL;
}

/* ---- a keystore ---- */

/* Decrypt a key. Tries the key password, the store password and "". Returns NULL if all fail. */
static EVP_PKEY *decrypt_key(const struct reading *from, const PKCS12_SAFEBAG *bag)
{
    const char *const passwords[] = { from->passwords->key, from->passwords->store, "" };
    PKCS8_PRIV_KEY_INFO *plain = NULL;
    for (size_t i = 0; !plain && i < ARRAY_COUNT(passwords); i++)
        plain =
            PKCS12_decrypt_skey_ex(bag, passwords[i], passwords[i] ? -1 : 0, from->context, NULL);
    EVP_PKEY *key = plain ? EVP_PKCS82PKEY(plain) : NULL;
    PKCS8_PRIV_KEY_INFO_free(plain);
    return key;
}

static int add_key(
    struct keystore *store, const struct reading *from, const PKCS12_SAFEBAG *bag, struct out *why)
{
    EVP_PKEY *key = is_encrypted_key(bag) ? decrypt_key(from, bag)
                                          : EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag));
    if (key)
        keystore_add_key(store, key);
    else
        out_text(why, "the private key can't be decrypted: check ssl.key.password");
    return key ? 0 : -EINVAL;
}

static int read_all(struct keystore *store, const struct reading *from, struct out *why)
{
    int status = from->skipped ? -EINVAL : 0;
    if (status)
        out_text(why, "a PKCS12 file needs its password");
    for (int i = 0; !status && i < sk_PKCS12_SAFEBAG_num(from->bags); i++) {
        const PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(from->bags, i);
        if (is_certificate(bag))
            status = add_certificate(store, bag, why);
        else if (!store->key &&
                 (is_encrypted_key(bag) || PKCS12_SAFEBAG_get_nid(bag) == NID_keyBag))
            status = add_key(store, from, bag, why);
    }
    return status;
}

/* ---- the file ---- */

static int read_with(
    struct keystore *store, struct bytes data, struct reading *reading, struct out *why)
{
    PKCS12 *file = PKCS12_init_ex(NID_pkcs7_data, reading->context, NULL);
    const uint8_t *at = data.data;
    int status = -EINVAL;
    reading->bags = sk_PKCS12_SAFEBAG_new_null();
    CHECK(reading->bags);
    if (file && d2i_PKCS12(&file, &at, (long)data.len) && read_safes(reading, file))
        status = store->is_truststore ? read_trusted(store, reading, why)
                                      : read_all(store, reading, why);
    else
        out_text(why, "not a PKCS12 file, or its password is another one");
    sk_PKCS12_SAFEBAG_pop_free(reading->bags, PKCS12_SAFEBAG_free);
    PKCS12_free(file);
    return status;
}

int keystore_read_pkcs12(struct keystore *store, struct bytes data,
    const struct keystore_passwords *passwords, struct out *why)
{
    OSSL_LIB_CTX *context = OSSL_LIB_CTX_new();
    OSSL_PROVIDER *legacy = context ? OSSL_PROVIDER_load(context, "legacy") : NULL;
    OSSL_PROVIDER *usual = legacy ? OSSL_PROVIDER_load(context, "default") : NULL;
    struct reading reading = { .context = usual ? context : NULL, .passwords = passwords };
    int status = read_with(store, data, &reading, why);
    if (status && !usual)
        out_text(why, "; files of older versions of Java also need OpenSSL's legacy provider, "
                      "which is missing here");
    if (usual)
        (void)OSSL_PROVIDER_unload(usual);
    if (legacy)
        (void)OSSL_PROVIDER_unload(legacy);
    OSSL_LIB_CTX_free(context);
    ERR_clear_error();
    return status;
}
