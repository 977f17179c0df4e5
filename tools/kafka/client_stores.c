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
struct place {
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

static int add(const struct place *place, const char *key, const char *value)
{
    client_properties_add(place->to, key, value, place->key->line);
    return 0;
}

static int fail(const struct place *place, const char *path, const char *reason, int len)
{
    (void)snprintf(place->error, place->error_size, "line %d: %s: %s%s%.*s", place->key->line,
        place->key->key, path, *path ? ": " : "", len, reason);
    return -EINVAL;
}

/* Find the format of the file that the key names. */
static int read_format(const struct place *place, enum keystore_format *ret_format)
{
    uint8_t start[KEYSTORE_START];
    int fd = open(place->key->value, O_RDONLY | O_CLOEXEC);
    ssize_t len = fd < 0 ? -1 : read(fd, start, sizeof(start));
    int error = errno;

    if (fd >= 0)
        (void)close(fd);
    if (len < 0) {
        const char *reason = strerror(error);
        return fail(place, place->key->value, reason, REASON_MAX);
    }
    *ret_format = keystore_format(bytes_of(start, (size_t)len));
    return 0;
}

/* ---- PEM for librdkafka ---------------------------------------------------------------------- */

static void add_pem(const struct place *place, const char *key, BIO *text)
{
    char *data;
    long len = BIO_get_mem_data(text, &data);
    char *value = mem_strndup(data, (size_t)len);

    (void)add(place, key, value);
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

static int add_certificates(const struct place *place, const char *key, const struct keystore *from)
{
    BIO *text = BIO_new(BIO_s_mem());

    CHECK(text && write_certificates(text, from));
    add_pem(place, key, text);
    return 0;
}

/* Add a certificate and its issuers as a file in memory, which stays open. Of ssl.certificate.pem,
 * librdkafka 2.0 sends only the first certificate. */
static int add_chain(const struct place *place, const struct keystore *from)
{
    int fd = memfd_create("certificates", MFD_CLOEXEC);
    BIO *file = fd < 0 ? NULL : BIO_new_fd(fd, BIO_NOCLOSE);
    const char *problem = file && write_certificates(file, from) ? NULL : strerror(errno);
    char *path = mem_printf("/proc/self/fd/%d", fd);
    int status = problem ? fail(place, "", problem, REASON_MAX)
                         : add(place, "ssl.certificate.location", path);

    if (status && fd >= 0)
        (void)close(fd);
    mem_free(path);
    (void)BIO_free(file);
    return status;
}

static int add_key(const struct place *place, const struct keystore *from)
{
    BIO *text = BIO_new(BIO_s_secmem());
    X509 *issuer = sk_X509_value(from->certificates, 1);

    CHECK(text && PEM_write_bio_PrivateKey(text, from->key, NULL, NULL, 0, NULL, NULL));
    add_pem(place, "ssl.key.pem", text);
    if (issuer &&
        !(X509_get_extension_flags(issuer) & EXFLAG_SS)) /* no root: brokers may lack it */
        return add_chain(place, from);
    return add_certificates(place, "ssl.certificate.pem", from);
}

/* Read the file that the key names or, with `inlined`, its PEM text. `password` is the key of the
 * store's password. */
static int read_store(
    const struct place *place, const char *password, bool inlined, struct keystore *to)
{
    const struct keystore_passwords passwords = { client_properties_find(place->keys, password),
        client_properties_find(place->keys, "ssl.key.password") };
    const char *value = place->key->value;
    struct out why = { 0 };
    int status = inlined ? keystore_read(to, bytes_text(value), &passwords, &why)
                         : keystore_read_file(to, value, &passwords, &why);

    if (status)
        (void)fail(place, "", (const char *)why.data, (int)why.len);
    out_done(&why);
    return status;
}

/* ---- the two stores -------------------------------------------------------------------------- */

static int translate_truststore(struct place *place)
{
    struct keystore store = { .is_truststore = true };
    enum keystore_format format = KEYSTORE_PEM;
    const struct client_property *text = find(place->keys, "ssl.truststore.certificates");

    place->key = text ? text : find(place->keys, "ssl.truststore.location");
    if (!place->key)
        return 0;
    if (!text && read_format(place, &format))
        return -EINVAL;
    if (!text && format == KEYSTORE_PEM)
        return add(place, "ssl.ca.location", place->key->value);
    int status = read_store(place, "ssl.truststore.password", text != NULL, &store);
    if (!status && !store.certificates) /* librdkafka would trust the system's authorities */
        status = fail(place, place->key->value, "there is no certificate to trust", REASON_MAX);
    if (!status)
        status = add_certificates(place, "ssl.ca.pem", &store);
    keystore_done(&store);
    return status;
}

/* Translate the PEM texts of the key and of its certificates. */
static int translate_key_texts(struct place *place)
{
    struct keystore store = { 0 };
    const struct client_property *chain = find(place->keys, "ssl.keystore.certificate.chain");
    int status = read_store(place, "ssl.key.password", true, &store);

    if (!status && !store.key)
        status = fail(place, "", "there is no private key", REASON_MAX);
    if (!status && chain) {
        place->key = chain;
        status = read_store(place, "ssl.key.password", true, &store);
    }
    if (!status)
        status = add_key(place, &store);
    keystore_done(&store);
    return status;
}

static int translate_key_file(const struct place *place)
{
    struct keystore store = { 0 };
    struct out why = { 0 };
    int status = read_store(place, "ssl.keystore.password", false, &store);

    if (!status && !store.key)
        status = fail(place, place->key->value, "there is no private key", REASON_MAX);
    else if (!status && keystore_sort(&store, &why))
        status = fail(place, place->key->value, (const char *)why.data, (int)why.len);
    if (!status)
        status = add_key(place, &store);
    out_done(&why);
    keystore_done(&store);
    return status;
}

static int translate_keystore(struct place *place)
{
    enum keystore_format format;

    place->key = find(place->keys, "ssl.keystore.key");
    if (place->key)
        return translate_key_texts(place);
    place->key = find(place->keys, "ssl.keystore.location");
    if (!place->key)
        return 0;
    if (read_format(place, &format))
        return -EINVAL;
    if (format != KEYSTORE_PEM)
        return translate_key_file(place);
    (void)add(place, "ssl.certificate.location", place->key->value);
    return add(place, "ssl.key.location", place->key->value);
}

int client_stores_translate(const struct client_properties *keys, struct client_properties *to,
    char *error, size_t error_size)
{
    struct place place = { .keys = keys, .to = to, .error = error, .error_size = error_size };
    int status = translate_truststore(&place);

    return status ? status : translate_keystore(&place);
}
