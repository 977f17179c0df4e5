/*
 * keystore_jks.c - reads JKS, the keystore format of Java before version 9.
 *
 *   file   magic u32 | version u32 | count u32 | entries | SHA-1 of the password and the rest
 *   entry  tag u32 | alias text | created i64 | private key, certificates  or  certificate
 *
 * A text has a length of u16. A private key is PKCS8 that Java encrypts with SHA-1 of the password:
 *
 *   salt 20 bytes | key XOR (SHA-1(password, salt), SHA-1(password, the SHA-1 before), ...)
 *   | SHA-1(password, key)
 */
#include <errno.h>
#include <openssl/err.h>
#include <openssl/sha.h>

#include "broker/tls/keystore.h"
#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"

enum {
    JKS_KEY = 1,
    JKS_CERTIFICATE = 2,
    JKS_ENTRY_MIN = 4 + 2 + 8,
    JKS_HEADER = 3 * 4,
    JKS_PASSWORD_MAX = 1024, /* characters */
};
static const char protector[] = "1.3.6.1.4.1.42.2.17.1.1";

/* Integers of JKS are big-endian, those of a cursor little-endian. */
static uint32_t jks_u32(struct cursor *cursor)
{
    return __builtin_bswap32(cursor_u32(cursor));
}

static struct bytes jks_text(struct cursor *cursor)
{
    return cursor_bytes(cursor, __builtin_bswap16(cursor_u16(cursor)));
}

/* A password as Java's digests use it: two bytes for each character. */
struct jks_password {
    uint8_t bytes[2 * JKS_PASSWORD_MAX];
    size_t len;
};

/* Convert UTF-8 to UTF-16BE. Returns -EINVAL if the text is too long or has characters above
 * U+FFFF. */
static int jks_convert(const char *text, struct jks_password *to)
{
    const uint8_t *at = (const uint8_t *)text;
    to->len = 0;
    if (!bytes_utf8(bytes_text(text)))
        return -EINVAL;
    while (*at) {
        uint32_t character = *at++;
        if (to->len + 2 > sizeof(to->bytes) || character >= 0xf0)
            return -EINVAL;
        if (character >= 0xe0) {
            character = (character & 0x0f) << 12 | (uint32_t)(at[0] & 0x3f) << 6 | (at[1] & 0x3f);
            at += 2;
        } else if (character >= 0xc0) {
            character = (character & 0x1f) << 6 | (*at++ & 0x3f);
        }
        to->bytes[to->len++] = (uint8_t)(character >> 8);
        to->bytes[to->len++] = (uint8_t)character;
    }
    return 0;
}

/* Compute SHA-1 of the password, `more` and `rest`. */
static void jks_digest(
    const struct jks_password *password, struct bytes more, struct bytes rest, uint8_t *to)
{
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    CHECK(digest && EVP_DigestInit_ex(digest, EVP_sha1(), NULL) &&
          EVP_DigestUpdate(digest, password->bytes, password->len) &&
          EVP_DigestUpdate(digest, more.data, more.len) &&
          EVP_DigestUpdate(digest, rest.data, rest.len) && EVP_DigestFinal_ex(digest, to, NULL));
    EVP_MD_CTX_free(digest);
}

/* Decrypt a private key. Returns NULL if the password is wrong. */
static EVP_PKEY *jks_decrypt(struct bytes sealed, const struct jks_password *password)
{
    const struct bytes none = { 0 };
    uint8_t block[SHA_DIGEST_LENGTH], check[SHA_DIGEST_LENGTH];
    EVP_PKEY *key = NULL;
    if (sealed.len <= 2 * SHA_DIGEST_LENGTH)
        return NULL;
    size_t len = sealed.len - 2 * SHA_DIGEST_LENGTH;
    const uint8_t *from = sealed.data + SHA_DIGEST_LENGTH;
    uint8_t *plain = mem_alloc(len);
    memcpy(block, sealed.data, sizeof(block));
    for (size_t i = 0; i < len; i++) {
        if (i % sizeof(block) == 0)
            jks_digest(password, bytes_of(block, sizeof(block)), none, block);
        plain[i] = from[i] ^ block[i % sizeof(block)];
    }
    jks_digest(password, bytes_of(plain, len), none, check);
    const uint8_t *at = plain;
    if (CRYPTO_memcmp(check, from + len, sizeof(check)) == 0)
        key = d2i_AutoPrivateKey(NULL, &at, (long)len);
    OPENSSL_cleanse(plain, len);
    mem_free(plain);
    return key;
}

static int jks_read_key(
    struct keystore *store, struct bytes der, const struct jks_password *password, struct out *why)
{
    const uint8_t *at = der.data;
    const X509_ALGOR *algorithm;
    const ASN1_OBJECT *object;
    const ASN1_OCTET_STRING *sealed;
    char name[64] = "";
    EVP_PKEY *key = NULL;
    X509_SIG *info = d2i_X509_SIG(NULL, &at, (long)der.len);
    if (info) {
        X509_SIG_get0(info, &algorithm, &sealed);
        X509_ALGOR_get0(&object, NULL, NULL, algorithm);
        (void)OBJ_obj2txt(name, sizeof(name), object, 1);
    }
    if (info && strcmp(name, protector) == 0)
        key = jks_decrypt(
            bytes_of(ASN1_STRING_get0_data(sealed), (size_t)ASN1_STRING_length(sealed)), password);
    X509_SIG_free(info);
    if (key)
        keystore_add_key(store, key);
    else
        out_text(why, "the private key can't be decrypted: check ssl.key.password");
    return key ? 0 : -EINVAL;
}

static int jks_read_certificate(
    struct keystore *store, struct cursor *cursor, uint32_t version, struct out *why)
{
    if (version == 2)
        (void)jks_text(cursor); /* its type, always X.509 */
    struct bytes der = cursor_bytes(cursor, jks_u32(cursor));
    const uint8_t *at = der.data;
    X509 *certificate = cursor->bad ? NULL : d2i_X509(NULL, &at, (long)der.len);
    if (certificate)
        keystore_add_certificate(store, certificate);
    else
        out_text(why, "a certificate in the JKS file is damaged");
    return certificate ? 0 : -EINVAL;
}

static int jks_read_entry(struct keystore *store, struct cursor *cursor, uint32_t version,
    const struct jks_password *password, struct out *why)
{
    uint32_t tag = jks_u32(cursor), certificates = 1;
    int status = 0;
    (void)jks_text(cursor); /* the alias */
    (void)cursor_u64(cursor);
    if (tag == JKS_KEY) {
        struct bytes key = cursor_bytes(cursor, jks_u32(cursor));
        certificates = jks_u32(cursor);
        if (!cursor->bad && !store->key && !store->is_truststore)
            status = jks_read_key(store, key, password, why);
    }
    if (!status && (cursor->bad || (tag != JKS_KEY && tag != JKS_CERTIFICATE))) {
        out_text(why, "the JKS file is damaged");
        return -EINVAL;
    }
    for (uint32_t i = 0; !status && i < certificates; i++) {
        status = jks_read_certificate(store, cursor, version, why);
        if (!status && i > 0 && store->is_truststore) /* an issuer in the chain of a key */
            X509_free(sk_X509_pop(store->certificates));
    }
    return status;
}

int keystore_read_jks(struct keystore *store, struct bytes data,
    const struct keystore_passwords *passwords, struct out *why)
{
    static const char phrase[] = "Mighty Aphrodite";
    struct jks_password password = { 0 }, key_password;
    uint8_t digest[SHA_DIGEST_LENGTH];
    const char *of_key = passwords->key ? passwords->key : passwords->store;
    if (data.len < JKS_HEADER + sizeof(digest)) {
        out_text(why, "the JKS file is damaged");
        return -EINVAL;
    }
    if (jks_convert(passwords->store ? passwords->store : "", &password) ||
        jks_convert(of_key ? of_key : "", &key_password)) {
        out_text(why, "the password is too long or not UTF-8");
        return -EINVAL;
    }
    data.len -= sizeof(digest);
    jks_digest(&password, bytes_text(phrase), data, digest);
    int status = 0;
    /* Like Java, accept a truststore without a password, and skip the digest check in that case. */
    if (passwords->store && CRYPTO_memcmp(digest, data.data + data.len, sizeof(digest)) != 0) {
        out_text(why, "the password of the JKS file is another one, or the file is damaged");
        status = -EINVAL;
    }
    struct cursor cursor = cursor_of(data);
    (void)jks_u32(&cursor); /* the magic number */
    uint32_t version = jks_u32(&cursor), count = jks_u32(&cursor);
    if (!status && (version < 1 || version > 2 || count > data.len / JKS_ENTRY_MIN)) {
        out_text(why, "the JKS file is damaged");
        status = -EINVAL;
    }
    for (uint32_t i = 0; !status && i < count; i++)
        status = jks_read_entry(store, &cursor, version, &key_password, why);
    OPENSSL_cleanse(&password, sizeof(password));
    OPENSSL_cleanse(&key_password, sizeof(key_password));
    ERR_clear_error();
    return status;
}
