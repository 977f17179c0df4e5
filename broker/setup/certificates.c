/* See certificates.h. */
#include "broker/setup/certificates.h"

#include <errno.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

enum {
    SERIAL_SIZE = 16,
    /* Backdate certificates, because a client's clock may be behind. */
    START_DAYS = -1,
    VERSION_3 = 2,
};

/* ---- parts of a certificate ---- */

static void add_extension(X509 *to, X509 *issuer, int id, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx_nodb(&context);
    X509V3_set_ctx(&context, issuer, to, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, id, value);
    CHECK(extension && X509_add_ext(to, extension, -1));
    X509_EXTENSION_free(extension);
}

static void set_serial(X509 *certificate)
{
    uint8_t random[SERIAL_SIZE];
    CHECK(RAND_bytes(random, sizeof(random)) == 1);
    random[0] = (random[0] & 0x3f) | 0x40; /* positive, and always of the same length */
    BIGNUM *number = BN_bin2bn(random, sizeof(random), NULL);
    CHECK(number && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)));
    BN_free(number);
}

/* Return a certificate for a key, without extensions and signature. */
static X509 *make_certificate(EVP_PKEY *key, const char *common_name, int days)
{
    X509 *certificate = X509_new();
    CHECK(certificate && X509_set_version(certificate, VERSION_3));
    set_serial(certificate);
    CHECK(X509_time_adj_ex(X509_getm_notBefore(certificate), START_DAYS, 0, NULL));
    CHECK(X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, NULL));
    CHECK(X509_set_pubkey(certificate, key));
    CHECK(X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8,
        (const uint8_t *)common_name, -1, -1, 0));
    return certificate;
}

/* Return the names as the extension subjectAltName contains them. */
static GENERAL_NAMES *make_names(const struct host_names *names)
{
    GENERAL_NAMES *all = sk_GENERAL_NAME_new_null();
    for (size_t i = 0; i < names->count; i++) {
        GENERAL_NAME *name = GENERAL_NAME_new();
        bool address = host_is_address(names->items[i]);
        ASN1_STRING *value =
            address ? a2i_IPADDRESS(names->items[i]) : (ASN1_STRING *)ASN1_IA5STRING_new();
        CHECK(all && name && value);
        CHECK(address || ASN1_STRING_set(value, names->items[i], -1));
        GENERAL_NAME_set0_value(name, address ? GEN_IPADD : GEN_DNS, value);
        CHECK(sk_GENERAL_NAME_push(all, name) > 0);
    }
    return all;
}

/* ---- PEM ---- */

static void put_pem(struct out *to, EVP_PKEY *key, X509 *certificate)
{
    /* Memory of this kind is overwritten before it is freed. */
    BIO *text = BIO_new(BIO_s_secmem());
    char *data;
    CHECK(text);
    CHECK(!key || PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL));
    CHECK(!certificate || PEM_write_bio_X509(text, certificate));
    long len = BIO_get_mem_data(text, &data);
    out_bytes(to, data, (size_t)len);
    (void)BIO_free(text);
}

void certificate_put_pem(X509 *certificate, struct out *to)
{
    put_pem(to, NULL, certificate);
}

void certificates_make_authority(struct out *key, struct out *certificate)
{
    /* Put a random number into the name: the CAs of several brokers may share a truststore. */
    uint32_t number;
    char name[32];
    CHECK(RAND_bytes((uint8_t *)&number, sizeof(number)) == 1);
    (void)snprintf(name, sizeof(name), "Millrace CA %08x", number);
    EVP_PKEY *pair = EVP_EC_gen("P-256");
    CHECK(pair);
    X509 *own = make_certificate(pair, name, AUTHORITY_DAYS);
    CHECK(X509_set_issuer_name(own, X509_get_subject_name(own)));
    add_extension(own, own, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    add_extension(own, own, NID_key_usage, "critical,keyCertSign,cRLSign");
    add_extension(own, own, NID_subject_key_identifier, "hash");
    CHECK(X509_sign(own, pair, EVP_sha256()) > 0);
    put_pem(key, pair, NULL);
    put_pem(certificate, NULL, own);
    X509_free(own);
    EVP_PKEY_free(pair);
}

int certificates_issue(const struct keystore *authority, const struct host_names *names,
    struct out *text, struct out *why)
{
    X509 *issuer = sk_X509_value(authority->certificates, 0);
    int days = CERTIFICATE_DAYS;
    if (!authority->key || !issuer || X509_check_private_key(issuer, authority->key) != 1) {
        ERR_clear_error();
        out_text(why, "ca.key does not belong to ca.pem");
        return -EINVAL;
    }
    if (certificate_days_left(issuer) < days)
        days = certificate_days_left(issuer);
    if (days <= 0) {
        out_text(why, "the authority in ca.pem has expired");
        return -EINVAL;
    }
    EVP_PKEY *pair = EVP_EC_gen("P-256");
    CHECK(pair);
    /* The subject is constant, because a certificate that is replaced at run time must keep it. */
    X509 *own = make_certificate(pair, "Millrace", days);
    GENERAL_NAMES *all = make_names(names);
    CHECK(X509_set_issuer_name(own, X509_get_subject_name(issuer)));
    add_extension(own, issuer, NID_basic_constraints, "critical,CA:FALSE");
    add_extension(own, issuer, NID_key_usage, "critical,digitalSignature");
    add_extension(own, issuer, NID_ext_key_usage, "serverAuth");
    add_extension(own, issuer, NID_subject_key_identifier, "hash");
    add_extension(own, issuer, NID_authority_key_identifier, "keyid");
    CHECK(X509_add1_ext_i2d(own, NID_subject_alt_name, all, 0, 0) == 1);
    CHECK(X509_sign(own, authority->key, EVP_sha256()) > 0);
    put_pem(text, pair, own);
    GENERAL_NAMES_free(all);
    X509_free(own);
    EVP_PKEY_free(pair);
    return 0;
}

/* ---- checks ---- */

bool certificate_is_issued_by(X509 *certificate, X509 *authority)
{
    bool issued = X509_check_issued(authority, certificate) == X509_V_OK &&
                  X509_verify(certificate, X509_get0_pubkey(authority)) == 1;
    ERR_clear_error();
    return issued;
}

int certificate_days_left(const X509 *certificate)
{
    int days = 0, seconds = 0;
    CHECK(ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(certificate)));
    return seconds < 0 ? days - 1 : days;
}

bool certificate_has_begun(const X509 *certificate)
{
    return X509_cmp_current_time(X509_get0_notBefore(certificate)) < 0;
}

const char *certificate_missing_name(X509 *certificate, const struct host_names *names)
{
    for (size_t i = 0; i < names->count; i++) {
        const char *name = names->items[i];
        int found = host_is_address(name) ? X509_check_ip_asc(certificate, name, 0)
                                          : X509_check_host(certificate, name, 0, 0, NULL);
        if (found != 1)
            return name;
    }
    return NULL;
}
