/*
 * keystore_pem.c - reads PEM: "-----BEGIN NAME-----", base64 and "-----END NAME-----" for each key
 * and certificate.
 *
 * In a properties file a user often writes such a text in one line. Kafka accepts blanks in place
 * of the line ends, and OpenSSL does not. So the text is divided into lines first.
 */
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include "broker/tls/keystore.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum { PEM_LINE = 64 };

/* Return the first occurrence of `text` in [from, end), or `end`. */
static const char *pem_find(const char *from, const char *end, const char *text)
{
    const char *found = memmem(from, (size_t)(end - from), text, strlen(text));
    return found ? found : end;
}

/* Append the base64 text of a block in lines of 64 characters. */
static void pem_put_body(struct out *to, const char *from, const char *end)
{
    size_t column = 0;
    for (; from < end; from++) {
        if (c_isspace((unsigned char)*from))
            continue;
        out_bytes(to, from, 1);
        if (++column % PEM_LINE == 0)
            out_text(to, "\n");
    }
    if (column % PEM_LINE)
        out_text(to, "\n");
}

/* Append all blocks of the text, with line ends where OpenSSL needs them. Leaves out the text
 * between the blocks. */
static void pem_put_blocks(struct out *to, struct bytes text)
{
    static const char begin[] = "-----BEGIN ", end[] = "-----END ", dashes[] = "-----";
    const char *last = (const char *)text.data + text.len;
    const char *at = pem_find((const char *)text.data, last, begin);
    while (at < last) {
        const char *body = pem_find(at + strlen(begin), last, dashes);
        body += body < last ? strlen(dashes) : 0;
        const char *after = pem_find(body, last, end);
        const char *next = pem_find(after, last, begin);
        const char *close = after < last ? pem_find(after + strlen(end), last, dashes) : last;
        out_bytes(to, at, (size_t)(body - at));
        out_text(to, "\n");
        /* Headers, as in "Proc-Type: 4,ENCRYPTED", have their own lines already. */
        while (body < after && c_isspace((unsigned char)*body))
            body++;
        size_t len = body < after ? (size_t)(after - body) : 0;
        if (memchr(body, ':', len))
            out_bytes(to, body, len);
        else
            pem_put_body(to, body, after);
        if (close < last)
            out_bytes(to, after, (size_t)(close - after) + strlen(dashes));
        out_text(to, "\n");
        at = next;
    }
}

/* Give OpenSSL the password of a key. */
static int pem_password(char *to, int size, int writing, void *context)
{
    const char *password = context;
    size_t len = password ? strlen(password) : 0;
    if (len == 0 || len > (size_t)size)
        return -1;
    memcpy(to, password, len);
    return (int)len;
}

/* Read a private key from one block. Returns NULL if the password is wrong. */
static EVP_PKEY *pem_read_key(
    const char *name, const char *header, struct bytes der, char *password)
{
    BIO *block = BIO_new(BIO_s_mem());
    CHECK(block && PEM_write_bio(block, name, header, der.data, (long)der.len) > 0);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(block, NULL, pem_password, password);
    (void)BIO_free(block);
    return key;
}

/* Add the key or the certificate in one block. Other blocks, such as EC PARAMETERS, are ignored. */
static int pem_add_block(
    struct keystore *store, const char *name, const char *header, struct bytes der, char *password)
{
    const uint8_t *at = der.data;
    if (strcmp(name, PEM_STRING_X509) == 0 || strcmp(name, PEM_STRING_X509_OLD) == 0 ||
        strcmp(name, PEM_STRING_X509_TRUSTED) == 0) {
        X509 *certificate = d2i_X509_AUX(NULL, &at, (long)der.len);
        if (certificate)
            keystore_add_certificate(store, certificate);
        return certificate ? 0 : -EINVAL;
    }
    if (store->is_truststore || !strstr(name, "PRIVATE KEY"))
        return 0;
    EVP_PKEY *key = pem_read_key(name, header, der, password);
    if (key)
        keystore_add_key(store, key);
    return key ? 0 : -EINVAL;
}

static int pem_read_blocks(struct keystore *store, BIO *from, char *password, struct out *why)
{
    char *name, *header;
    uint8_t *der;
    long len;
    int status = 0;
    while (!status && PEM_read_bio(from, &name, &header, &der, &len)) {
        status = pem_add_block(store, name, header, bytes_of(der, (size_t)len), password);
        if (status)
            out_printf(why, "the PEM block %.40s can't be read%s", name,
                strstr(name, "KEY") ? ": check ssl.key.password" : "");
        OPENSSL_free(name);
        OPENSSL_free(header);
        OPENSSL_clear_free(der, (size_t)len);
    }
    if (!status && ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        out_text(why, "the PEM text is damaged");
        status = -EINVAL;
    }
    return status;
}

int keystore_read_pem(struct keystore *store, struct bytes data,
    const struct keystore_passwords *passwords, struct out *why)
{
    /* OpenSSL's callback has a pointer without const, and pem_password only reads the text. */
    union {
        const char *from;
        char *to;
    } password = { .from = passwords->key ? passwords->key : passwords->store };
    struct out lines = { 0 };
    pem_put_blocks(&lines, data);
    BIO *from = lines.len ? BIO_new_mem_buf(lines.data, (int)lines.len) : NULL;
    int status = from ? pem_read_blocks(store, from, password.to, why) : 0;
    (void)BIO_free(from);
    if (!status && !store->key && !store->certificates) {
        out_printf(why, "neither PEM nor PKCS12 nor JKS with %sa certificate",
            store->is_truststore ? "" : "a key or ");
        status = -EINVAL;
    }
    if (lines.data)
        OPENSSL_cleanse(lines.data, lines.len);
    out_done(&lines);
    ERR_clear_error();
    return status;
}
