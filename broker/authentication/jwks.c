/* See jwks.h. */
#include "broker/authentication/jwks.h"

#include <errno.h>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>

#include "protocol/base/mem.h"
#include "protocol/formats/json/json_read.h"
#include "protocol/text/base64.h"

enum {
    RSA_BITS_MIN = 2048,
    RSA_BITS_MAX = 8192, /* verifying takes longer with larger keys */
    RSA_EXPONENT_BYTES_MAX = 8,
    COORDINATE_MAX = 66, /* bytes, for P-521 */
    POINT_UNCOMPRESSED = 4,
};

const char *const jwk_label_names[JWK_LABELS] = { "kid", "x5t", "x5t#S256", "alg" };

static const struct {
    const char *name; /* also OpenSSL's name of the group */
    enum jwk_type type;
    size_t size; /* bytes of a coordinate */
} curves[] = {
    { "P-256", JWK_P256, 32 },
    { "P-384", JWK_P384, 48 },
    { "P-521", JWK_P521, COORDINATE_MAX },
};

/* Decode a member into `to`. Returns its length, or 0 if it is missing, malformed or longer than
 * `size`. */
static size_t jwk_bytes(const struct json_value *jwk, const char *name, uint8_t *to, size_t size)
{
    struct bytes from = json_member_text(jwk, name);
    size_t len;
    while (from.len && from.data[from.len - 1] == '=') /* some tools write the padding */
        from.len--;
    if (from.len == 0 || from.len > size / 3 * 4 + 4)
        return 0;
    uint8_t *decoded = mem_alloc(from.len + 1);
    if (base64_read_url(from, decoded, &len) || len > size)
        len = 0;
    if (len)
        memcpy(to, decoded, len);
    mem_free(decoded);
    return len;
}

/* Create a public key. Returns NULL if the values are invalid. */
static EVP_PKEY *jwk_create(const char *algorithm, OSSL_PARAM_BLD *values)
{
    EVP_PKEY *key = NULL;
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(values);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, algorithm, NULL);
    CHECK(parameters && context && EVP_PKEY_fromdata_init(context) == 1);
    bool valid = EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters) == 1;
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    if (valid) {
        context = EVP_PKEY_CTX_new_from_pkey(NULL, key, NULL);
        CHECK(context);
        valid = EVP_PKEY_public_check(context) == 1;
        EVP_PKEY_CTX_free(context);
    }
    if (!valid) {
        EVP_PKEY_free(key);
        key = NULL;
    }
    ERR_clear_error();
    return key;
}

static EVP_PKEY *jwk_read_rsa(const struct json_value *jwk)
{
    uint8_t modulus[RSA_BITS_MAX / 8], exponent[RSA_EXPONENT_BYTES_MAX];
    size_t modulus_len = jwk_bytes(jwk, "n", modulus, sizeof(modulus));
    size_t exponent_len = jwk_bytes(jwk, "e", exponent, sizeof(exponent));
    if (!modulus_len || !exponent_len)
        return NULL;
    BIGNUM *n = BN_bin2bn(modulus, (int)modulus_len, NULL);
    BIGNUM *e = BN_bin2bn(exponent, (int)exponent_len, NULL);
    OSSL_PARAM_BLD *values = OSSL_PARAM_BLD_new();
    CHECK(n && e && values && OSSL_PARAM_BLD_push_BN(values, OSSL_PKEY_PARAM_RSA_N, n) == 1 &&
          OSSL_PARAM_BLD_push_BN(values, OSSL_PKEY_PARAM_RSA_E, e) == 1);
    EVP_PKEY *key = BN_num_bits(n) >= RSA_BITS_MIN ? jwk_create("RSA", values) : NULL;
    OSSL_PARAM_BLD_free(values);
    BN_free(n);
    BN_free(e);
    return key;
}

static EVP_PKEY *jwk_read_ec(const struct json_value *jwk, enum jwk_type *ret_type)
{
    struct bytes name = json_member_text(jwk, "crv");
    uint8_t point[1 + 2 * COORDINATE_MAX] = { POINT_UNCOMPRESSED };
    size_t curve = 0;
    while (curve < ARRAY_COUNT(curves) && !bytes_equal_text(name, curves[curve].name))
        curve++;
    if (curve == ARRAY_COUNT(curves))
        return NULL;
    size_t size = curves[curve].size;
    if (jwk_bytes(jwk, "x", point + 1, size) != size ||
        jwk_bytes(jwk, "y", point + 1 + size, size) != size)
        return NULL;
    OSSL_PARAM_BLD *values = OSSL_PARAM_BLD_new();
    CHECK(values &&
          OSSL_PARAM_BLD_push_utf8_string(
              values, OSSL_PKEY_PARAM_GROUP_NAME, curves[curve].name, 0) == 1 &&
          OSSL_PARAM_BLD_push_octet_string(values, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * size) ==
              1);
    EVP_PKEY *key = jwk_create("EC", values);
    OSSL_PARAM_BLD_free(values);
    *ret_type = curves[curve].type;
    return key;
}

/* Return whether the key may verify signatures (`use` and `key_ops`). */
static bool jwk_verifies(const struct json_value *jwk)
{
    struct bytes use = json_member_text(jwk, "use");
    const struct json_value *operations = json_member(jwk, "key_ops");
    if (use.data && !bytes_equal_text(use, "sig"))
        return false;
    if (!operations || operations->kind != JSON_IS_ARRAY)
        return true;
    json_each_item(operation, operations)
    {
        if (bytes_equal_text(operation->text, "verify"))
            return true;
    }
    return false;
}

/* Return the digest of the key's certificate (x5c) in base64url, or NULL if it has none. */
static char *jwk_thumbprint(const struct json_value *jwk, const EVP_MD *algorithm)
{
    const struct json_value *chain = json_member(jwk, "x5c");
    if (!chain || chain->kind != JSON_IS_ARRAY || chain->size < 2)
        return NULL;
    uint8_t digest[EVP_MAX_MD_SIZE], *der = mem_alloc(chain[1].text.len + 1);
    struct out text = { 0 };
    unsigned size;
    size_t len;
    if (base64_read(chain[1].text, der, &len) == 0 &&
        EVP_Digest(der, len, digest, &size, algorithm, NULL) == 1) {
        base64_write(&text, bytes_of(digest, size));
        out_bytes(&text, "", 1);
        for (uint8_t *at = text.data; *at; at++)
            *at = *at == '+' ? '-' : *at == '/' ? '_' : *at == '=' ? 0 : *at;
    }
    mem_free(der);
    return (char *)text.data;
}

static void jwks_add(struct jwks *keys, const struct json_value *jwk)
{
    struct bytes type = json_member_text(jwk, "kty");
    struct jwk key = { .type = JWK_RSA };
    if (!jwk_verifies(jwk))
        return;
    if (bytes_equal_text(type, "RSA"))
        key.key = jwk_read_rsa(jwk);
    else if (bytes_equal_text(type, "EC"))
        key.key = jwk_read_ec(jwk, &key.type);
    if (!key.key)
        return;
    for (int label = 0; label < JWK_LABELS; label++) {
        struct bytes text = json_member_text(jwk, jwk_label_names[label]);
        if (text.data)
            key.labels[label] = mem_strndup((const char *)text.data, text.len);
        else if (label == JWK_SHA1 || label == JWK_SHA256)
            key.labels[label] = jwk_thumbprint(jwk, label == JWK_SHA1 ? EVP_sha1() : EVP_sha256());
    }
    if (keys->count == keys->capacity)
        mem_grow(keys->keys, &keys->capacity, keys->count + 1);
    keys->keys[keys->count++] = key;
}

static int jwks_add_all(struct jwks *keys, const struct json_value *list, struct out *why)
{
    size_t count = 0;
    json_each_item(jwk, list)
    {
        count++;
    }
    if (count > JWKS_KEYS_MAX) {
        out_printf(why, "there are more than %d keys", JWKS_KEYS_MAX);
        return -ENOKEY;
    }
    json_each_item(jwk, list)
    {
        jwks_add(keys, jwk);
    }
    if (keys->count == 0)
        out_printf(why,
            "none of its %zu keys can verify tokens, which needs RSA with at least %d bits, or EC "
            "with P-256, P-384 or P-521",
            count, RSA_BITS_MIN);
    return keys->count ? 0 : -ENOKEY;
}

int jwks_read(struct bytes text, struct jwks *ret, struct out *why)
{
    struct json_values json = { 0 };
    int status = -EINVAL;
    *ret = (struct jwks){ 0 };
    bool parsed = text.len <= JWKS_SIZE_MAX && json_values_read(text, &json) == 0;
    const struct json_value *list = parsed ? json_member(json.values, "keys") : NULL;
    if (list && list->kind == JSON_IS_ARRAY)
        status = jwks_add_all(ret, list, why);
    else
        out_text(why, "this is not a JWKS, which has the form {\"keys\": [...]}");
    json_values_done(&json);
    return status;
}

void jwks_done(struct jwks *keys)
{
    for (size_t i = 0; i < keys->count; i++) {
        EVP_PKEY_free(keys->keys[i].key);
        for (int label = 0; label < JWK_LABELS; label++)
            mem_free(keys->keys[i].labels[label]);
    }
    mem_free(keys->keys);
    *keys = (struct jwks){ 0 };
}
