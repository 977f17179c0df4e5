/* See client_stores.h. */
#include "tools/kafka/client_stores.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "broker/tls/keystore.h"
#include "protocol/base/mem.h"

enum { REASON_MAX = 1000 }; /* characters of a reason that an error shows */

/* One key of the file, and where its properties and errors go. */
struct store_setting {
    const struct client_properties *keys;
    struct client_properties *to;
    const struct client_property *key;
    char *error;
    size_t error_size;
};

static const struct client_property *find(const struct client_properties *keys, const char *key)
{
    for (size_t i = keys->count; i > 0; i--)
        if (strcmp(keys->items[i - 1].key, key) == 0 && *keys->items[i - 1].value)
            return &keys->items[i - 1];
    return NULL;
}

static int add(const struct store_setting *setting, const char *key, const char *value)
{
    client_properties_add(setting->to, key, value, setting->key->line);
    return 0;
}

static int fail(const struct store_setting *setting, const char *path, const char *reason, int len)
{
    (void)snprintf(setting->error, setting->error_size, "line %d: %s: %s%s%.*s", setting->key->line,
        setting->key->key, path, *path ? ": " : "", len, reason);
    return -EINVAL;
}

/* Find the format of the file that the key names. */
static int read_format(const struct store_setting *setting, enum keystore_format *ret_format)
{
    uint8_t start[KEYSTORE_START];
    int fd = open(setting->key->value, O_RDONLY | O_CLOEXEC);
    ssize_t len = fd < 0 ? -1 : read(fd, start, sizeof(start));
    int error = errno;

    if (fd >= 0)
        (void)close(fd);
    if (len < 0) {
        const char *reason = strerror(error);
        return fail(setting, setting->key->value, reason, REASON_MAX);
    }
    *ret_format = keystore_format(bytes_of(start, (size_t)len));
    return 0;
}

/* ---- PEM for librdkafka ---------------------------------------------------------------------- */

static void add_pem(const struct store_setting *setting, const char *key, BIO *text)
{
    char *data;
    long len = BIO_get_mem_data(text, &data);
    char *value = mem_strndup(data, (size_t)len);

    (void)add(setting, key, value);
    OPENSSL_cleanse(value, (size_t)len);
    mem_free(value);
    (void)BIO_free(text);
}

static bool write_certificates(BIO *to, const struct keystore *from)
{
    bool written = true;

    for (int i = 0; written && i < sk_X509_num(from->certificates); i++)
        written = PEM_write_bio_X509(to, sk_X509_value(from->certificates, i));
    return written;
}

static int add_certificates(
    const struct store_setting *setting, const char *key, const struct keystore *from)
{
    BIO *text = BIO_new(BIO_s_mem());

    CHECK(text && write_certificates(text, from));
    add_pem(setting, key, text);
    return 0;
}

/* Pass a certificate and its issuers to librdkafka as an in-memory file, which stays open. With
 * ssl.certificate.pem, librdkafka 2.0 would send only the first certificate. */
static int add_chain(const struct store_setting *setting, const struct keystore *from)
{
    int fd = memfd_create("certificates", MFD_CLOEXEC);
    BIO *file = fd < 0 ? NULL : BIO_new_fd(fd, BIO_NOCLOSE);
    const char *problem = file && write_certificates(file, from) ? NULL : strerror(errno);
    char *path = mem_printf("/proc/self/fd/%d", fd);
    int status = problem ? fail(setting, "", problem, REASON_MAX)
                         : add(setting, "ssl.certificate.location", path);

    if (status && fd >= 0)
        (void)close(fd);
    mem_free(path);
    (void)BIO_free(file);
    return status;
}

static int add_key(const struct store_setting *setting, const struct keystore *from)
{
    BIO *text = BIO_new(BIO_s_secmem());
    X509 *issuer = sk_X509_value(from->certificates, 1);

    CHECK(text && PEM_write_bio_PrivateKey(text, from->key, NULL, NULL, 0, NULL, NULL));
    add_pem(setting, "ssl.key.pem", text);
    if (issuer && !(X509_get_extension_flags(issuer) &
                      EXFLAG_SS)) /* leave out the root certificate: brokers may not know it */
        return add_chain(setting, from);
    return add_certificates(setting, "ssl.certificate.pem", from);
}

/* Read a store. The value of setting->key is its path or, with `inlined`, its PEM text. `password`
 * is the name of the property that has the store's password. */
static int read_store(
    const struct store_setting *setting, const char *password, bool inlined, struct keystore *to)
{
    const struct keystore_passwords passwords = { client_properties_find(setting->keys, password),
        client_properties_find(setting->keys, "ssl.key.password") };
    const char *value = setting->key->value;
    struct out why = { 0 };
    int status = inlined ? keystore_read(to, bytes_text(value), &passwords, &why)
                         : keystore_read_file(to, value, &passwords, &why);

    if (status)
        (void)fail(setting, "", (const char *)why.data, (int)why.len);
    out_done(&why);
    return status;
}

/* ---- the two stores -------------------------------------------------------------------------- */

static int translate_truststore(struct store_setting *setting)
{
    struct keystore store = { .is_truststore = true };
    enum keystore_format format = KEYSTORE_PEM;
    const struct client_property *text = find(setting->keys, "ssl.truststore.certificates");

    setting->key = text ? text : find(setting->keys, "ssl.truststore.location");
    if (!setting->key)
        return 0;
    if (!text && read_format(setting, &format))
        return -EINVAL;
    if (!text && format == KEYSTORE_PEM)
        return add(setting, "ssl.ca.location", setting->key->value);
    int status = read_store(setting, "ssl.truststore.password", text != NULL, &store);
    if (!status && !store.certificates) /* librdkafka would trust the system's authorities */
        status = fail(setting, setting->key->value, "there is no certificate to trust", REASON_MAX);
    if (!status)
        status = add_certificates(setting, "ssl.ca.pem", &store);
    keystore_done(&store);
    return status;
}

/* Translate the PEM texts of the key and of its certificates. */
static int translate_key_texts(struct store_setting *setting)
{
    struct keystore store = { 0 };
    const struct client_property *chain = find(setting->keys, "ssl.keystore.certificate.chain");
    int status = read_store(setting, "ssl.key.password", true, &store);

    if (!status && !store.key)
        status = fail(setting, "", "there is no private key", REASON_MAX);
    if (!status && chain) {
        setting->key = chain;
        status = read_store(setting, "ssl.key.password", true, &store);
    }
    if (!status)
        status = add_key(setting, &store);
    keystore_done(&store);
    return status;
}

static int translate_key_file(const struct store_setting *setting)
{
    struct keystore store = { 0 };
    struct out why = { 0 };
    int status = read_store(setting, "ssl.keystore.password", false, &store);

    if (!status && !store.key)
        status = fail(setting, setting->key->value, "there is no private key", REASON_MAX);
    else if (!status && keystore_sort(&store, &why))
        status = fail(setting, setting->key->value, (const char *)why.data, (int)why.len);
    if (!status)
        status = add_key(setting, &store);
    out_done(&why);
    keystore_done(&store);
    return status;
}

static int translate_keystore(struct store_setting *setting)
{
    enum keystore_format format;

    setting->key = find(setting->keys, "ssl.keystore.key");
    if (setting->key)
        return translate_key_texts(setting);
    setting->key = find(setting->keys, "ssl.keystore.location");
    if (!setting->key)
        return 0;
    if (read_format(setting, &format))
        return -EINVAL;
    if (format != KEYSTORE_PEM)
        return translate_key_file(setting);
    (void)add(setting, "ssl.certificate.location", setting->key->value);
    return add(setting, "ssl.key.location", setting->key->value);
}

int client_stores_translate(const struct client_properties *keys, struct client_properties *to,
    char *error, size_t error_size)
{
    struct store_setting setting = {
        .keys = keys, .to = to, .error = error, .error_size = error_size
    };
    int status = translate_truststore(&setting);

    return status ? status : translate_keystore(&setting);
}
