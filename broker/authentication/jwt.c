/*
 * See jwt.h.
 *
 *     base64url(header) "." base64url(claims) "." base64url(signature)
 *
 * Only the header is parsed before the signature is verified. Its size is limited, because parsed
 * JSON takes much more memory than its text.
 */
#include "broker/authentication/jwt.h"

#include <errno.h>
#include <jansson.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/rsa.h>

#include "broker/config/json_text.h"
#include "protocol/base/base64.h"
#include "protocol/base/c_locale.h"
#include "protocol/base/mem.h"

enum {
    HEADER_MAX = 8192, /* characters in base64 */
    MS_PER_S = 1000,
    DER_SIZE_MAX = 160, /* of a signature with P-521 */
};

/* Times after this are refused, so that calculations with them cannot overflow. */
static const int64_t seconds_max = INT64_C(1000000000000000);

struct algorithm {
    const char *name;
    enum jwk_type key;
    bool pss;
    const EVP_MD *(*digest)(void);
};

static const struct algorithm algorithms[] = {
    { "RS256", JWK_RSA, false, EVP_sha256 },
    { "RS384", JWK_RSA, false, EVP_sha384 },
    { "RS512", JWK_RSA, false, EVP_sha512 },
    { "PS256", JWK_RSA, true, EVP_sha256 },
    { "PS384", JWK_RSA, true, EVP_sha384 },
    { "PS512", JWK_RSA, true, EVP_sha512 },
    { "ES256", JWK_P256, false, EVP_sha256 },
    { "ES384", JWK_P384, false, EVP_sha384 },
    { "ES512", JWK_P521, false, EVP_sha512 },
};

/* ---- parts of the token ---- */

struct parts {
    struct bytes header, claims, signature; /* in base64 */
    struct bytes signed_text;               /* header and claims */
};

static bool jwt_split(struct bytes token, struct parts *ret)
{
    const uint8_t *first = token.len ? memchr(token.data, '.', token.len) : NULL;
    const uint8_t *last = token.len ? memrchr(token.data, '.', token.len) : NULL;
    const uint8_t *end = bytes_end(token);
    if (!first || first == last || memchr(first + 1, '.', (size_t)(last - first - 1)))
        return false;
    ret->header = bytes_of(token.data, (size_t)(first - token.data));
    ret->claims = bytes_of(first + 1, (size_t)(last - first - 1));
    ret->signature = bytes_of(last + 1, (size_t)(end - last - 1));
    ret->signed_text = bytes_of(token.data, (size_t)(last - token.data));
    return true;
}

/* Parse a part. Returns NULL if it is not a JSON object in base64. */
static json_t *jwt_parse(struct bytes part)
{
    size_t len;
    json_t *json = NULL;
    uint8_t *text = mem_alloc(part.len + 1);
    if (base64_read_url(part, text, &len) == 0)
        json = json_text_read(bytes_of(text, len), JSON_REJECT_DUPLICATES, NULL);
    mem_free(text);
    if (json_is_object(json))
        return json;
    json_decref(json);
    return NULL;
}

/* ---- signature ---- */

/* Return the algorithm, or NULL and the reason if the header is not accepted. */
static const struct algorithm *jwt_algorithm(const json_t *header, const char **ret_why)
{
    const char *name = json_string_value(json_object_get(header, "alg"));
    const char *content = json_string_value(json_object_get(header, "cty"));
    const json_t *encoded = json_object_get(header, "b64");
    if (json_object_get(header, "crit") || (encoded && !json_is_true(encoded)) ||
        (content && c_strcasecmp(content, "JWT") == 0)) {
        *ret_why = "the header of the token needs an extension that is not implemented";
        return NULL;
    }
    for (size_t i = 0; name && i < ARRAY_COUNT(algorithms); i++)
        if (strcmp(name, algorithms[i].name) == 0)
            return &algorithms[i];
    *ret_why = name && c_strcasecmp(name, "none") == 0
                   ? "the token is not signed"
                   : "the token has no signature of the kinds RS, PS and ES";
    return NULL;
}

/* Return the first key of this type that has the id in the header. If the header has none, any id
 * is right. */
static EVP_PKEY *jwt_find_key(
    const struct jwks *keys, const json_t *header, const struct algorithm *algorithm)
{
    const json_t *wanted = json_object_get(header, "kid");
    const char *id = json_string_value(wanted);
    for (size_t i = 0; i < keys->count; i++) {
        const struct jwk *key = &keys->keys[i];
        if (key->type == algorithm->key && (!wanted || (id && key->id && strcmp(id, key->id) == 0)))
            return key->key;
    }
    return NULL;
}

/* Convert a signature of ECDSA from its two numbers to the form of OpenSSL. Returns its length, or
 * 0 if it has the wrong size for the curve. */
static size_t jwt_encode_ec(struct bytes signature, const EVP_PKEY *key, uint8_t *to)
{
    size_t size = ((size_t)EVP_PKEY_get_bits(key) + 7) / 8;
    if (signature.len != 2 * size)
        return 0;
    ECDSA_SIG *numbers = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature.data, (int)size, NULL);
    BIGNUM *s = BN_bin2bn(signature.data + size, (int)size, NULL);
    CHECK(numbers && r && s && ECDSA_SIG_set0(numbers, r, s) == 1);
    int len = i2d_ECDSA_SIG(numbers, &to);
    ECDSA_SIG_free(numbers);
    return len > 0 ? (size_t)len : 0;
}

static bool jwt_signature_is_valid(
    const struct algorithm *algorithm, EVP_PKEY *key, struct bytes text, struct bytes signature)
{
    uint8_t der[DER_SIZE_MAX];
    EVP_PKEY_CTX *options;
    if (algorithm->key != JWK_RSA)
        signature = bytes_of(der, jwt_encode_ec(signature, key, der));
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    CHECK(context);
    bool valid = EVP_DigestVerifyInit(context, &options, algorithm->digest(), NULL, key) == 1;
    if (valid && algorithm->pss)
        valid = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
                EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1;
    valid = valid && signature.len > 0 &&
            EVP_DigestVerify(context, signature.data, signature.len, text.data, text.len) == 1;
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    return valid;
}

static int jwt_check_signature(
    const struct parts *parts, const struct jwks *keys, const char **ret_why)
{
    json_t *header = parts->header.len <= HEADER_MAX ? jwt_parse(parts->header) : NULL;
    *ret_why = "the token is not a JWT";
    const struct algorithm *algorithm = header ? jwt_algorithm(header, ret_why) : NULL;
    EVP_PKEY *key = algorithm ? jwt_find_key(keys, header, algorithm) : NULL;
    json_decref(header);
    if (!algorithm)
        return -EACCES;
    if (!key) {
        *ret_why = "the JWKS has no key with the id and the type of the token's signature";
        return -ENOKEY;
    }
    size_t len = 0;
    uint8_t *signature = mem_alloc(parts->signature.len + 1);
    bool valid =
        base64_read_url(parts->signature, signature, &len) == 0 &&
        jwt_signature_is_valid(algorithm, key, parts->signed_text, bytes_of(signature, len));
    mem_free(signature);
    *ret_why = "the signature of the token is wrong";
    return valid ? 0 : -EACCES;
}

/* ---- claims ---- */

/* Read a time in whole seconds. A missing one is `missing`. Returns false if it is not a time. */
static bool jwt_read_time(const json_t *claims, const char *name, int64_t missing, int64_t *ret)
{
    const json_t *value = json_object_get(claims, name);
    double number = json_number_value(value);
    *ret = missing;
    if (!value || json_is_null(value))
        return true;
    if (!json_is_number(value) || !(number >= 0 && number <= (double)seconds_max))
        return false;
    *ret = (int64_t)number;
    return true;
}

/* Return why the token is not valid at this time, or NULL. */
static const char *jwt_check_times(
    const json_t *claims, const struct oauth_config *rules, int64_t now_ms, int64_t *ret_expires)
{
    int64_t expires, issued, begins, now = now_ms / MS_PER_S, skew = rules->clock_skew_s;
    if (!jwt_read_time(claims, "exp", -1, &expires) || expires < 0)
        return "the token has no valid expiry time (exp)";
    if (!jwt_read_time(claims, "iat", -1, &issued) || issued < 0)
        return "the token has no valid time of issue (iat)";
    if (!jwt_read_time(claims, "nbf", 0, &begins))
        return "the token has a malformed time (nbf)";
    *ret_expires = expires * MS_PER_S;
    if (now - skew >= expires || issued > expires || begins > expires)
        return "the token has expired";
    return now + skew < begins ? "the token is not valid yet (nbf)" : NULL;
}

static bool text_is_expected(const json_t *text, const struct text_list *expected)
{
    for (size_t i = 0; i < expected->count && json_is_string(text); i++)
        if (strcmp(json_string_value(text), expected->items[i]) == 0)
            return true;
    return false;
}

/* Return why the issuer or the audience of the token is wrong, or NULL. Like Kafka, refuses a token
 * with an audience if none is expected. */
static const char *jwt_check_parties(const json_t *claims, const struct oauth_config *rules)
{
    const json_t *issuer = json_object_get(claims, "iss"), *item;
    const json_t *audience = json_object_get(claims, "aud");
    size_t i;
    if ((issuer && !json_is_string(issuer)) ||
        (rules->issuer && (!issuer || strcmp(json_string_value(issuer), rules->issuer) != 0)))
        return "the token has another issuer (iss) than sasl.oauthbearer.expected.issuer";
    if (!audience && rules->audiences.count == 0)
        return NULL;
    if (text_is_expected(audience, &rules->audiences))
        return NULL;
    json_array_foreach(audience, i, item)
    {
        if (text_is_expected(item, &rules->audiences))
            return NULL;
    }
    return rules->audiences.count
               ? "the token is for another audience (aud) than sasl.oauthbearer.expected.audience"
               : "the token is for an audience (aud), and sasl.oauthbearer.expected.audience is "
                 "not set";
}

/* Remove white space from both ends. */
static struct bytes text_trimmed(const json_t *text)
{
    struct bytes trimmed = bytes_of(json_string_value(text), json_string_length(text));
    while (trimmed.len && trimmed.data[0] <= ' ')
        trimmed = bytes_of(trimmed.data + 1, trimmed.len - 1);
    while (trimmed.len && trimmed.data[trimmed.len - 1] <= ' ')
        trimmed.len--;
    return trimmed;
}

/* Return whether the scopes are texts that are not empty, and none is there twice. */
static bool jwt_scopes_are_valid(const json_t *scopes)
{
    size_t i;
    const json_t *scope;
    if (json_is_string(scopes))
        return text_trimmed(scopes).len > 0;
    json_array_foreach(scopes, i, scope)
    {
        struct bytes name = text_trimmed(scope);
        if (name.len == 0)
            return false;
        for (size_t k = 0; k < i; k++)
            if (bytes_equal(name, text_trimmed(json_array_get(scopes, k))))
                return false;
    }
    return true;
}

static const char *jwt_check_claims(
    const json_t *claims, const struct oauth_config *rules, int64_t now_ms, struct jwt *ret)
{
    const char *why = jwt_check_times(claims, rules, now_ms, &ret->expires_ms);
    if (!why)
        why = jwt_check_parties(claims, rules);
    if (why)
        return why;
    if (!jwt_scopes_are_valid(json_object_get(claims, rules->scope_claim)))
        return "the scope in the token (sasl.oauthbearer.scope.claim.name) is malformed";
    struct bytes subject = text_trimmed(json_object_get(claims, rules->subject_claim));
    for (size_t i = 0; i < subject.len; i++)
        if (subject.data[i] < ' ' || subject.data[i] == 0x7f) /* it will be written to the log */
            subject.len = 0;
    if (subject.len == 0)
        return "the token has no valid name of a user (sasl.oauthbearer.sub.claim.name)";
    ret->subject = mem_strndup((const char *)subject.data, subject.len);
    return NULL;
}

int jwt_verify(struct bytes token, const struct jwks *keys, const struct oauth_config *rules,
    int64_t now_ms, struct jwt *ret, const char **ret_why)
{
    struct parts parts;
    *ret = (struct jwt){ 0 };
    *ret_why = "the token is not a JWT";
    if (!jwt_split(token, &parts))
        return -EACCES;
    int status = jwt_check_signature(&parts, keys, ret_why);
    if (status)
        return status;
    json_t *claims = jwt_parse(parts.claims);
    *ret_why = claims ? jwt_check_claims(claims, rules, now_ms, ret) : "the claims are malformed";
    json_decref(claims);
    return *ret_why ? -EACCES : 0;
}
