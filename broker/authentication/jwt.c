/*
 * See jwt.h.
 *
 *     base64url(header) "." base64url(claims) "." base64url(signature)
 *
 * Only the header is parsed before the signature is verified. Its size is limited, because parsed
 * JSON takes much more memory than its text. Values that the broker does not use may be any JSON;
 * Jansson would refuse large numbers and some escapes.
 */
#include "broker/authentication/jwt.h"

#include <errno.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/rsa.h>

#include "protocol/base/mem.h"
#include "protocol/formats/json/json_read.h"
#include "protocol/text/base64.h"
#include "protocol/text/c_locale.h"

enum {
    HEADER_MAX = 32 * 1024, /* base64 characters; allows for a certificate chain */
    MS_PER_S = 1000,
    DER_SIZE_MAX = 160, /* enough for a P-521 signature */
};

/* Later times are refused, so that calculations with a time cannot overflow. */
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

/* The header or the claims. */
struct object {
    uint8_t *text;
    struct json_values json;
};

/* Parse a part of a token. Returns NULL unless it is a JSON object in base64. Always call
 * object_done afterwards. */
static const struct json_value *object_parse(struct object *to, struct bytes part)
{
    size_t len;
    to->text = mem_alloc(part.len + 1);
    if (base64_read_url(part, to->text, &len) ||
        json_values_read(bytes_of(to->text, len), &to->json))
        return NULL;
    return to->json.values->kind == JSON_IS_OBJECT ? to->json.values : NULL;
}

static void object_done(struct object *object)
{
    json_values_done(&object->json);
    mem_free(object->text);
}

/* Return the value of a member, or NULL if it is missing or null. For a duplicate name, return an
 * empty object, which is not valid as a name, a time or an algorithm. */
static const struct json_value *member(const struct json_value *object, const char *name)
{
    static const struct json_value ambiguous = { .kind = JSON_IS_OBJECT, .size = 1 };
    const struct json_value *found = NULL;
    json_each_member(at, object)
    {
        if (bytes_equal_text(at->text, name))
            found = found ? &ambiguous : at + 1;
    }
    return found && found->kind != JSON_IS_NULL ? found : NULL;
}

static bool is_kind(const struct json_value *value, enum json_kind kind)
{
    return value && value->kind == kind;
}

static bool is_text(const struct json_value *value, const char *text)
{
    return is_kind(value, JSON_IS_STRING) && bytes_equal_text(value->text, text);
}

static bool is_text_in_any_case(const struct json_value *value, const char *text)
{
    return is_kind(value, JSON_IS_STRING) && value->text.len == strlen(text) &&
           c_strncasecmp((const char *)value->text.data, text, value->text.len) == 0;
}

/* ---- signature ---- */

/* Return the header's algorithm. If the header is refused, return NULL and set `ret_why`. */
static const struct algorithm *jwt_algorithm(const struct json_value *header, const char **ret_why)
{
    const struct json_value *name = member(header, "alg"), *encoded = member(header, "b64");
    if (member(header, "crit") || (encoded && encoded->kind != JSON_IS_TRUE) ||
        is_text_in_any_case(member(header, "cty"), "JWT")) {
        *ret_why = "the header of the token needs an extension that is not implemented";
        return NULL;
    }
    for (size_t i = 0; i < ARRAY_COUNT(algorithms); i++)
        if (is_text(name, algorithms[i].name))
            return &algorithms[i];
    *ret_why = is_text_in_any_case(name, "none")
                   ? "the token is not signed"
                   : "the token has no signature of the kinds RS, PS and ES";
    return NULL;
}

/* Compare a label of the header with the key's: 1 if equal, -1 if different, 0 if one is unset. */
static int label_agrees(
    const struct json_value *const *wanted, const struct jwk *key, enum jwk_label label)
{
    if (!wanted[label] || !key->labels[label])
        return 0;
    return is_text(wanted[label], key->labels[label]) ? 1 : -1;
}

/* Return the best key for a token. The key must have the algorithm's key type, and the header's key
 * id if there is one. Among several such keys, a matching thumbprint wins, then a matching
 * algorithm, then the earlier key. Sets *ret_doubtful if the key's thumbprint differs from the
 * header's. */
static EVP_PKEY *jwt_find_key(const struct jwks *keys, const struct json_value *header,
    const struct algorithm *algorithm, bool *ret_doubtful)
{
    const struct json_value *wanted[JWK_LABELS];
    EVP_PKEY *best = NULL;
    int most = 0;
    for (int label = 0; label < JWK_LABELS; label++)
        wanted[label] = member(header, jwk_label_names[label]);
    for (size_t i = 0; i < keys->count; i++) {
        const struct jwk *key = &keys->keys[i];
        if (key->type != algorithm->key ||
            (wanted[JWK_ID] && label_agrees(wanted, key, JWK_ID) < 1))
            continue;
        int thumbprints =
            label_agrees(wanted, key, JWK_SHA1) + label_agrees(wanted, key, JWK_SHA256);
        int rank = 3 * thumbprints + label_agrees(wanted, key, JWK_ALGORITHM);
        if (best && rank <= most)
            continue;
        best = key->key;
        most = rank;
        *ret_doubtful = thumbprints < 0;
    }
    return best;
}

/* Convert an ECDSA signature from r || s to the DER form that OpenSSL needs. Returns its length, or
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
    struct object parsed = { 0 };
    bool doubtful = false;
    const struct json_value *header =
        parts->header.len <= HEADER_MAX ? object_parse(&parsed, parts->header) : NULL;
    *ret_why = "the token is not a JWT";
    const struct algorithm *algorithm = header ? jwt_algorithm(header, ret_why) : NULL;
    EVP_PKEY *key = algorithm ? jwt_find_key(keys, header, algorithm, &doubtful) : NULL;
    object_done(&parsed);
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
    *ret_why = doubtful ? "the JWKS has no key with the thumbprint in the token (x5t)"
                        : "the signature of the token is wrong";
    return valid ? 0 : doubtful ? -ENOKEY : -EACCES;
}

/* ---- claims ---- */

/* Read a time claim in whole seconds. An absent claim yields `missing`. Returns false if the claim
 * is invalid. */
static bool jwt_read_time(
    const struct json_value *claims, const char *name, int64_t missing, int64_t *ret)
{
    const struct json_value *value = member(claims, name);
    double number;
    *ret = missing;
    if (!value)
        return true;
    if (value->kind != JSON_IS_NUMBER || json_to_double(value, &number) ||
        !(number >= 0 && number <= (double)seconds_max))
        return false;
    *ret = (int64_t)number;
    return true;
}

/* Return why the token is not valid at this time, or NULL. */
static const char *jwt_check_times(const struct json_value *claims,
    const struct oauth_config *rules, int64_t now_ms, int64_t *ret_expires)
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
    /* Allow one extra day, in case the identity provider has a wrong time zone. */
    if (issued > now + skew + 24 * 3600)
        return "the token was issued in the future (iat); is the broker's clock behind?";
    return now + skew < begins ? "the token is not valid yet (nbf)" : NULL;
}

static bool text_is_expected(const struct json_value *text, const struct text_list *expected)
{
    for (size_t i = 0; i < expected->count; i++)
        if (is_text(text, expected->items[i]))
            return true;
    return false;
}

/* Return why the issuer or the audience of the token is wrong, or NULL. Like Kafka, refuses a token
 * with an audience if none is expected. */
static const char *jwt_check_parties(
    const struct json_value *claims, const struct oauth_config *rules)
{
    const struct json_value *issuer = member(claims, "iss"), *audience = member(claims, "aud");
    if ((issuer && issuer->kind != JSON_IS_STRING) ||
        (rules->issuer && !is_text(issuer, rules->issuer)))
        return "the token has another issuer (iss) than sasl.oauthbearer.expected.issuer";
    if (!audience && rules->audiences.count == 0)
        return NULL;
    if (text_is_expected(audience, &rules->audiences))
        return NULL;
    if (is_kind(audience, JSON_IS_ARRAY))
        json_each_item(item, audience)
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
static struct bytes text_trimmed(const struct json_value *text)
{
    struct bytes trimmed = is_kind(text, JSON_IS_STRING) ? text->text : bytes_of("", 0);
    while (trimmed.len && trimmed.data[0] <= ' ')
        trimmed = bytes_of(trimmed.data + 1, trimmed.len - 1);
    while (trimmed.len && trimmed.data[trimmed.len - 1] <= ' ')
        trimmed.len--;
    return trimmed;
}

/* Return whether the scopes are non-empty strings without duplicates. */
static bool jwt_scopes_are_valid(const struct json_value *scopes)
{
    if (is_kind(scopes, JSON_IS_STRING))
        return text_trimmed(scopes).len > 0;
    if (!is_kind(scopes, JSON_IS_ARRAY))
        return true;
    json_each_item(scope, scopes)
    {
        struct bytes name = text_trimmed(scope);
        if (name.len == 0)
            return false;
        for (const struct json_value *earlier = scopes + 1; earlier < scope; earlier++)
            if (bytes_equal(name, text_trimmed(earlier)))
                return false;
    }
    return true;
}

/* Return whether a text is a valid user name. Control characters are refused because names are
 * logged. U+FFFD is refused because all lone surrogates decode to it, so different names would
 * become equal. */
static bool jwt_name_is_valid(struct bytes whole, struct bytes trimmed)
{
    static const char replacement[] = "\xef\xbf\xbd";
    for (size_t i = 0; i < trimmed.len; i++)
        if (trimmed.data[i] < ' ' || trimmed.data[i] == 0x7f)
            return false;
    return !memchr(whole.data, 0, whole.len) &&
           !memmem(whole.data, whole.len, replacement, strlen(replacement));
}

static const char *jwt_check_claims(const struct json_value *claims,
    const struct oauth_config *rules, int64_t now_ms, struct jwt *ret)
{
    const char *why = jwt_check_times(claims, rules, now_ms, &ret->expires_ms);
    if (!why)
        why = jwt_check_parties(claims, rules);
    if (why)
        return why;
    if (!jwt_scopes_are_valid(member(claims, rules->scope_claim)))
        return "the scope in the token (sasl.oauthbearer.scope.claim.name) is malformed";
    const struct json_value *name = member(claims, rules->subject_claim);
    struct bytes subject = text_trimmed(name);
    if (subject.len == 0 || !jwt_name_is_valid(name->text, subject))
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
    struct object parsed = { 0 };
    const struct json_value *claims = object_parse(&parsed, parts.claims);
    *ret_why = claims ? jwt_check_claims(claims, rules, now_ms, ret) : "the claims are malformed";
    object_done(&parsed);
    return *ret_why ? -EACCES : 0;
}
