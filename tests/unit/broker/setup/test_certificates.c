/* test_certificates.c - the authority and the certificates of `millrace serve --secure`. */
#include "broker/setup/certificates.h"

#include <errno.h>
#include <openssl/x509v3.h>

#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/broker/certificate_test.h"

/* Return names that are separated by blanks. */
static struct host_names names_of(const char *text)
{
    struct host_names names = { 0 };
    char *copy = mem_strdup(text), *rest = copy;
    for (const char *name; (name = strsep(&rest, " "));)
        host_names_add(&names, name);
    mem_free(copy);
    return names;
}

static void issue(const struct keystore *authority, struct host_names *names, struct keystore *to)
{
    const struct keystore_passwords none = { 0 };
    struct out text = { 0 }, why = { 0 };
    cr_assert_eq(certificates_issue(authority, names, &text, &why), 0);
    cr_assert_eq(keystore_read(to, text_of(&text), &none, &why), 0);
    cr_assert_eq(keystore_sort(to, &why), 0);
    out_done(&text);
}

/* Verify as a client does that trusts the authority. Returns OpenSSL's error. */
static int verify(const struct keystore *own, X509 *authority, const char *host)
{
    X509_STORE *trusted = X509_STORE_new();
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    cr_assert(X509_STORE_add_cert(trusted, authority));
    cr_assert(X509_STORE_CTX_init(context, trusted, sk_X509_value(own->certificates, 0), NULL));
    X509_VERIFY_PARAM *rules = X509_STORE_CTX_get0_param(context);
    cr_assert(X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_X509_STRICT));
    cr_assert(X509_VERIFY_PARAM_set_purpose(rules, X509_PURPOSE_SSL_SERVER));
    cr_assert(X509_VERIFY_PARAM_set1_host(rules, host, 0));
    (void)X509_verify_cert(context);
    int error = X509_STORE_CTX_get_error(context);
    X509_STORE_CTX_free(context);
    X509_STORE_free(trusted);
    return error;
}

TEST(certificates, are_valid_for_their_names)
{
    struct host_names names = names_of("localhost broker.example 10.0.0.7 fd00::7 fe80::1%eth0");
    struct host_names more = names_of("LOCALHOST 10.0.0.7 FD00:0::7 10.0.0.8");
    struct keystore authority = { 0 }, other = { 0 }, own = { 0 };
    make_authority(&authority);
    make_authority(&other);
    issue(&authority, &names, &own);
    X509 *certificate = sk_X509_value(own.certificates, 0);
    X509 *issuer = sk_X509_value(authority.certificates, 0);
    X509 *stranger = sk_X509_value(other.certificates, 0);
    cr_assert_eq(verify(&own, issuer, "broker.example"), X509_V_OK);
    cr_assert_eq(verify(&own, issuer, "other.example"), X509_V_ERR_HOSTNAME_MISMATCH);
    cr_assert_neq(verify(&own, stranger, "broker.example"), X509_V_OK);
    cr_assert(certificate_is_issued_by(certificate, issuer));
    cr_assert(!certificate_is_issued_by(certificate, stranger));
    cr_assert_null(certificate_missing_name(certificate, &names));
    cr_assert_str_eq(certificate_missing_name(certificate, &more), "10.0.0.8");
    int days = certificate_days_left(certificate);
    cr_assert(days == CERTIFICATE_DAYS || days == CERTIFICATE_DAYS - 1, "%d", days);
    host_names_done(&names);
    host_names_done(&more);
    keystore_done(&own);
    keystore_done(&other);
    keystore_done(&authority);
}

TEST(certificates, do_not_outlive_their_authority)
{
    struct host_names names = names_of("localhost");
    struct keystore authority = { 0 }, own = { 0 };
    struct out text = { 0 }, why = { 0 };
    make_authority(&authority);
    X509 *issuer = sk_X509_value(authority.certificates, 0);
    cr_assert(X509_time_adj_ex(X509_getm_notAfter(issuer), 10, 60, NULL));
    issue(&authority, &names, &own);
    cr_assert_leq(certificate_days_left(sk_X509_value(own.certificates, 0)), 10);
    cr_assert(X509_time_adj_ex(X509_getm_notAfter(issuer), -1, 0, NULL));
    cr_assert_eq(certificates_issue(&authority, &names, &text, &why), -EINVAL);
    cr_assert(bytes_equal_text(text_of(&why), "the authority in ca.pem has expired"));
    out_done(&why);
    EVP_PKEY_free(authority.key);
    authority.key = NULL;
    cr_assert_eq(certificates_issue(&authority, &names, &text, &why), -EINVAL);
    cr_assert(bytes_equal_text(text_of(&why), "ca.key does not belong to ca.pem"));
    out_done(&why);
    host_names_done(&names);
    keystore_done(&own);
    keystore_done(&authority);
}
