/* See token_test.h. */
#include "tests/unit/broker/authentication/token_test.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/hmac.h>
#include <openssl/rsa.h>

#include "protocol/base/mem.h"
#include "protocol/text/base64.h"

enum { SIGNATURE_MAX = 600 };

static void write_url(struct out *out, struct bytes bytes)
{
    struct out text = { 0 };
    base64_write(&text, bytes);
    for (size_t i = 0; i < text.len; i++) {
        char c = (char)text.data[i];
        c = c == '+' ? '-' : c == '/' ? '_' : c;
        if (c != '=')
            out_bytes(out, &c, 1);
    }
    out_done(&text);
}

EVP_PKEY *token_key(const char *kind)
{
    EVP_PKEY *key = strcmp(kind, "RSA") == 0 ? EVP_RSA_gen(2048) : EVP_EC_gen(kind);
    CHECK(key);
    return key;
}

static void write_number(struct out *out, EVP_PKEY *key, const char *parameter, const char *name)
{
    BIGNUM *number = NULL;
    uint8_t bytes[SIGNATURE_MAX];
    int size = EVP_PKEY_is_a(key, "EC") ? (EVP_PKEY_get_bits(key) + 7) / 8 : 0;
    CHECK(EVP_PKEY_get_bn_param(key, parameter, &number) == 1);
    size = size ? size : BN_num_bytes(number);
    CHECK(BN_bn2binpad(number, bytes, size) == size);
    BN_free(number);
    out_printf(out, ",\"%s\":\"", name);
    write_url(out, bytes_of(bytes, (size_t)size));
    out_text(out, "\"");
}

void token_jwk(struct out *out, EVP_PKEY *key, const char *id, const char *more)
{
    out_printf(out, "{\"kid\":\"%s\"%s", id, more);
    if (EVP_PKEY_is_a(key, "EC")) {
        out_printf(out, ",\"kty\":\"EC\",\"crv\":\"P-%d\"", EVP_PKEY_get_bits(key));
        write_number(out, key, OSSL_PKEY_PARAM_EC_PUB_X, "x");
        write_number(out, key, OSSL_PKEY_PARAM_EC_PUB_Y, "y");
    } else {
        out_text(out, ",\"kty\":\"RSA\"");
        write_number(out, key, OSSL_PKEY_PARAM_RSA_N, "n");
        write_number(out, key, OSSL_PKEY_PARAM_RSA_E, "e");
    }
    out_text(out, "}");
}

/* Convert a signature of OpenSSL to the two numbers of a JWT. */
static size_t split_ec(EVP_PKEY *key, uint8_t *signature, size_t len)
{
    const uint8_t *from = signature;
    int size = (EVP_PKEY_get_bits(key) + 7) / 8;
    ECDSA_SIG *numbers = d2i_ECDSA_SIG(NULL, &from, (long)len);
    CHECK(numbers && BN_bn2binpad(ECDSA_SIG_get0_r(numbers), signature, size) == size &&
          BN_bn2binpad(ECDSA_SIG_get0_s(numbers), signature + size, size) == size);
    ECDSA_SIG_free(numbers);
    return 2 * (size_t)size;
}

static size_t sign(EVP_PKEY *key, const char *algorithm, struct bytes text, uint8_t *signature)
{
    const EVP_MD *digest = strstr(algorithm, "512")   ? EVP_sha512()
                           : strstr(algorithm, "384") ? EVP_sha384()
                                                      : EVP_sha256();
    size_t len = SIGNATURE_MAX;
    EVP_PKEY_CTX *options;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    CHECK(EVP_DigestSignInit(context, &options, digest, NULL, key) == 1);
    if (*algorithm == 'P')
        CHECK(EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
              EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1);
    CHECK(EVP_DigestSign(context, signature, &len, text.data, text.len) == 1);
    EVP_MD_CTX_free(context);
    return *algorithm == 'E' ? split_ec(key, signature, len) : len;
}

void token_sign(
    struct out *out, EVP_PKEY *key, const char *algorithm, const char *header, const char *claims)
{
    uint8_t signature[SIGNATURE_MAX];
    size_t start = out->len, len = 0;
    char *text = mem_printf("{\"alg\":\"%s\"%s}", algorithm, header);
    write_url(out, bytes_text(text));
    mem_free(text);
    out_text(out, ".");
    write_url(out, bytes_text(claims));
    struct bytes signed_text = bytes_of(out->data + start, out->len - start);
    if (*algorithm == 'H') {
        struct out secret = { 0 };
        unsigned size;
        token_jwk(&secret, key, "a", "");
        CHECK(HMAC(EVP_sha256(), secret.data, (int)secret.len, signed_text.data, signed_text.len,
            signature, &size));
        len = size;
        out_done(&secret);
    } else if (strcasecmp(algorithm, "none") != 0) {
        len = sign(key, algorithm, signed_text, signature);
    }
    out_text(out, ".");
    write_url(out, bytes_of(signature, len));
}
