/* See jwks.h. */
#include "broker/authentication/jwks.h"

#include <errno.h>
#include <jansson.h>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>

#include "broker/config/json_text.h"
#include "protocol/base/base64.h"
#include "protocol/base/mem.h"

enum {
    RSA_BITS_MIN = 2048,
    RSA_BITS_MAX = 8192, /* verifying takes longer with larger keys */
    RSA_EXPONENT_BYTES_MAX = 8,
    COORDINATE_MAX = 66, /* bytes of P-521 */
    POINT_UNCOMPRESSED = 4,
};

static const struct {
    const char *name; /* also that of the group in OpenSSL */
    enum jwk_type type;
    size_t size; /* bytes of a coordinate */
} curves[] = {
    { "P-256", JWK_P256, 32 },
    { "P-384", JWK_P384, 48 },
    { "P-521", JWK_P521, COORDINATE_MAX },
};

/* Decode a member into `to`. Returns its length, or 0 if it is missing, malformed or longer than
 * `size`. */
static size_t jwk_bytes(const json_t *jwk, const char *name, uint8_t *to, size_t size)
{
    const json_t *text = json_object_get(jwk, name);
    struct bytes from = bytes_of(json_string_value(text), json_string_length(text));
    size_t len;
    while (from.len && from.data[from.len - 1] == '=') /* some tools write the padding */
        from.len--;
    if (from.len > size / 3 * 4 + 4)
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

static EVP_PKEY *jwk_read_rsa(const json_t *jwk)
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

static EVP_PKEY *jwk_read_ec(const json_t *jwk, enum jwk_type *ret_type)
{
    const char *name = json_string_value(json_object_get(jwk, "crv"));
    uint8_t point[1 + 2 * COORDINATE_MAX] = { POINT_UNCOMPRESSED };
    size_t curve = 0;
    while (name && curve < ARRAY_COUNT(curves) && strcmp(name, curves[curve].name) != 0)
        curve++;
    if (!name || curve == ARRAY_COUNT(curves))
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
static bool jwk_verifies(const json_t *jwk)
{
    const char *use = json_string_value(json_object_get(jwk, "use"));
    const json_t *operations = json_object_get(jwk, "key_ops"), *operation;
    size_t i;
    if (use && strcmp(use, "sig") != 0)
        return false;
    if (!json_is_array(operations))
        return true;
    json_array_foreach(operations, i, operation)
    {
        const char *name = json_string_value(operation);
        if (name && strcmp(name, "verify") == 0)
            return true;
    }
    return false;
}

static void jwks_add(struct jwks *keys, const json_t *jwk)
{
    const char *type = json_string_value(json_object_get(jwk, "kty"));
    const char *id = json_string_value(json_object_get(jwk, "kid"));
    struct jwk key = { .type = JWK_RSA };
    if (!type || !jwk_verifies(jwk))
        return;
    if (strcmp(type, "RSA") == 0)
        key.key = jwk_read_rsa(jwk);
    else if (strcmp(type, "EC") == 0)
        key.key = jwk_read_ec(jwk, &key.type);
    if (!key.key)
        return;
    key.id = id ? mem_strdup(id) : NULL;
    if (keys->count == keys->capacity)
        mem_grow(keys->keys, &keys->capacity, keys->count + 1);
    keys->keys[keys->count++] = key;
}

int jwks_read(struct bytes text, struct jwks *ret, struct out *why)
{
    json_error_t error;
    *ret = (struct jwks){ 0 };
    json_t *root =
        text.len <= JWKS_SIZE_MAX ? json_text_read(text, JSON_REJECT_DUPLICATES, &error) : NULL;
    const json_t *list = json_object_get(root, "keys"), *jwk;
    size_t i;
    if (json_array_size(list) <= JWKS_KEYS_MAX)
        json_array_foreach(list, i, jwk)
        {
            jwks_add(ret, jwk);
        }
    if (!json_is_array(list))
        out_text(why, "this is not a JWKS, which has the form {\"keys\": [...]}");
    else if (json_array_size(list) > JWKS_KEYS_MAX)
        out_printf(why, "there are more than %d keys", JWKS_KEYS_MAX);
    else if (ret->count == 0)
        out_printf(why,
            "none of its %zu keys can verify tokens, which needs RSA with at least %d bits, or EC "
            "with P-256, P-384 or P-521",
            json_array_size(list), RSA_BITS_MIN);
    json_decref(root);
    return ret->count ? 0 : -EINVAL;
}

void jwks_done(struct jwks *keys)
{
    for (size_t i = 0; i < keys->count; i++) {
        EVP_PKEY_free(keys->keys[i].key);
        mem_free(keys->keys[i].id);
    }
    mem_free(keys->keys);
    *keys = (struct jwks){ 0 };
}
