/*
 * test_jwt.c - tokens, the keys that verify them, and the messages of OAUTHBEARER.
 *
 * The expected results are those of Apache Kafka 4.3.1, except where a comment says that this
 * broker is stricter.
 */
#include "broker/authentication/jwt.h"

#include <errno.h>
#include <openssl/rsa.h>

#include "broker/authentication/oauthbearer.h"
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"
#include "tests/unit/broker/authentication/token_test.h"

#define NOW_S  2000000000
#define CLAIMS "\"sub\":\"ada\",\"iat\":1999999000,\"exp\":2000001000"

static char scope[] = "scope", subject[] = "sub", issuer[] = "https://id.example";
static char kafka[] = "kafka", other[] = "other";
static char *audiences[] = { kafka, other };

static struct oauth_config rules_any(void)
{
    return (struct oauth_config){
        .scope_claim = scope,
        .subject_claim = subject,
        .clock_skew_s = 30,
    };
}

static struct jwks keys_of(EVP_PKEY *key, const char *more)
{
    struct out text = { 0 }, why = { 0 };
    struct jwks keys;
    out_text(&text, "{\"keys\":[");
    token_jwk(&text, key, "a", more);
    out_text(&text, "]}");
    cr_assert_eq(jwks_read(bytes_of(text.data, text.len), &keys, &why), 0, "%.*s", (int)why.len,
        (char *)why.data);
    out_done(&text);
    return keys;
}

/* Verify a token. Returns the user, which the caller frees, or NULL and the reason. */
static char *verify(
    struct bytes token, const struct jwks *keys, const struct oauth_config *rules, const char **why)
{
    struct jwt jwt;
    int status = jwt_verify(token, keys, rules, INT64_C(1000) * NOW_S, &jwt, why);
    cr_assert_eq(status == 0, *why == NULL);
    cr_assert_eq(status == 0, jwt.subject != NULL);
    return jwt.subject;
}

TEST(jwt, knows_the_algorithms_of_kafka)
{
    static const struct {
        const char *kind, *algorithms[6];
    } cases[] = {
        { "RSA", { "RS256", "RS384", "RS512", "PS256", "PS384", "PS512" } },
        { "P-256", { "ES256" } },
        { "P-384", { "ES384" } },
        { "P-521", { "ES512" } },
    };
    struct oauth_config rules = rules_any();
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        EVP_PKEY *key = token_key(cases[i].kind);
        struct jwks keys = keys_of(key, "");
        for (size_t k = 0; k < ARRAY_COUNT(cases[i].algorithms) && cases[i].algorithms[k]; k++) {
            struct out token = { 0 };
            const char *why;
            token_sign(&token, key, cases[i].algorithms[k], ",\"kid\":\"a\"", "{" CLAIMS "}");
            char *user = verify(bytes_of(token.data, token.len), &keys, &rules, &why);
            cr_assert_not_null(user, "%s: %s", cases[i].algorithms[k], why);
            cr_assert_str_eq(user, "ada");
            mem_free(user);
            out_done(&token);
        }
        jwks_done(&keys);
        EVP_PKEY_free(key);
    }
}

/* The attacks on headers: no signature, the public key as the secret of an HMAC, and keys that the
 * token brings along. */
TEST(jwt, trusts_only_the_configured_keys)
{
    EVP_PKEY *key = token_key("RSA"), *foreign = token_key("RSA");
    struct jwks keys = keys_of(key, "");
    struct oauth_config rules = rules_any();
    struct out jwk = { 0 };
    out_text(&jwk, ",\"jwk\":");
    token_jwk(&jwk, foreign, "a", "");
    out_bytes(&jwk, "", 1);
    const struct {
        EVP_PKEY *key;
        const char *algorithm, *header, *why;
    } cases[] = {
        { key, "none", "", "the token is not signed" },
        { key, "NONE", ",\"kid\":\"a\"", "the token is not signed" },
        { key, "HS256", ",\"kid\":\"a\"", "the token has no signature of the kinds" },
        { key, "RS256", ",\"kid\":\"b\"", "the JWKS has no key" },
        { key, "RS256", ",\"kid\":5", "the JWKS has no key" },
        { key, "RS256", ",\"crit\":[\"x\"],\"x\":1", "needs an extension" },
        { key, "RS256", ",\"b64\":false", "needs an extension" },
        { key, "RS256", ",\"cty\":\"JWT\"", "needs an extension" },
        { foreign, "RS256", "", "the signature of the token is wrong" },
        { foreign, "RS256", (char *)jwk.data, "the signature of the token is wrong" },
        { foreign, "RS256", ",\"kid\":\"a\",\"jku\":\"file:///x\"", "the signature of the token" },
        { key, "RS256", "", NULL },
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct out token = { 0 };
        const char *why;
        token_sign(&token, cases[i].key, cases[i].algorithm, cases[i].header, "{" CLAIMS "}");
        char *user = verify(bytes_of(token.data, token.len), &keys, &rules, &why);
        cr_assert(cases[i].why ? why && strstr(why, cases[i].why) : !why, "%zu: %s", i, why);
        mem_free(user);
        out_done(&token);
    }
    out_done(&jwk);
    jwks_done(&keys);
    EVP_PKEY_free(key);
    EVP_PKEY_free(foreign);
}

/* The certificate of a key is "abc" here: FIPS 180 has its digests. */
#define ABC_SHA1   "qZk-NkcGgWq6PiVxeFDCbJzQ2J0"
#define ABC_SHA256 "ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0"

TEST(jwt, finds_its_key_by_thumbprint)
{
    static const char *const more[] = { ",\"x5t\":\"one\",\"x5t#S256\":\"ONE\",\"alg\":\"ES384\"",
        ",\"x5t\":\"two\",\"x5t#S256\":\"TWO\",\"x\\u0000\":1e999",
        ",\"x5c\":[\"YWJj\",\"eHl6\"]" };
    static const struct {
        const char *header;
        int key, status;
    } cases[] = {
        { ",\"x5t\":\"one\"", 0, 0 },
        { ",\"x5t\":\"two\"", 1, 0 },
        { ",\"x5t#S256\":\"ONE\"", 0, 0 },
        { ",\"x5t#S256\":\"TWO\",\"kid\":\"a\",\"n\":18446744073709551616", 1, 0 },
        { ",\"x5t\":\"" ABC_SHA1 "\"", 2, 0 },
        { ",\"x5t#S256\":\"" ABC_SHA256 "\",\"kid\":null", 2, 0 },
        { "", 1, 0 }, /* the first key is for another algorithm */
        { ",\"x5t\":\"one\"", 1, -EACCES },
        { ",\"x5t\":\"new\"", 2, -ENOKEY }, /* the broker reads the keys again */
        { ",\"x5t\":\"two\",\"kid\":\"b\"", 1, -ENOKEY },
    };
    EVP_PKEY *own[ARRAY_COUNT(more)];
    struct out text = { 0 }, why = { 0 };
    struct oauth_config rules = rules_any();
    struct jwks keys;
    for (size_t i = 0; i < ARRAY_COUNT(more); i++) {
        out_text(&text, i ? "," : "{\"keys\":[");
        own[i] = token_key("P-256");
        token_jwk(&text, own[i], "a", more[i]);
    }
    out_text(&text, "]}");
    cr_assert_eq(jwks_read(bytes_of(text.data, text.len), &keys, &why), 0);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct jwt jwt;
        const char *reason;
        text.len = 0;
        token_sign(&text, own[cases[i].key], "ES256", cases[i].header, "{" CLAIMS "}");
        int status = jwt_verify(
            bytes_of(text.data, text.len), &keys, &rules, INT64_C(1000) * NOW_S, &jwt, &reason);
        cr_expect_eq(status, cases[i].status, "%s: %s", cases[i].header, reason);
        mem_free(jwt.subject);
    }
    for (size_t i = 0; i < ARRAY_COUNT(more); i++)
        EVP_PKEY_free(own[i]);
    jwks_done(&keys);
    out_done(&text);
}

static const struct claims_case {
    const char *claims, *user; /* NULL: refused */
    bool audience, issuer;     /* they are expected */
} claims_cases[] = {
    { CLAIMS, "ada" },
    { "\"iat\":1999999000,\"exp\":2000001000", NULL },
    { "\"sub\":\"ada\",\"exp\":2000001000", NULL },
    { "\"sub\":\"ada\",\"iat\":1999999000", NULL },
    { "\"sub\":\"ada\",\"iat\":1999999000,\"exp\":1999999980", "ada" }, /* within the skew */
    { "\"sub\":\"ada\",\"iat\":1999999000,\"exp\":1999999970", NULL },
    { "\"sub\":\"ada\",\"iat\":1999999000,\"exp\":\"2000001000\"", NULL },
    { "\"sub\":\"ada\",\"iat\":1999999000,\"exp\":2000001000.9", "ada" },
    { "\"sub\":\"ada\",\"iat\":1999999000,\"exp\":1e300", NULL },
    { "\"sub\":\"ada\",\"iat\":1999999000,\"exp\":-5", NULL },
    { "\"sub\":\"ada\",\"iat\":2000002000,\"exp\":2000001000", NULL },
    { "\"sub\":\"ada\",\"iat\":2000050000,\"exp\":2000051000", "ada" },
    { "\"sub\":\"ada\",\"iat\":2000090000,\"exp\":2000091000", NULL }, /* stricter */
    { CLAIMS ",\"nbf\":2000000020", "ada" },
    { CLAIMS ",\"nbf\":2000000100", NULL },
    { CLAIMS ",\"nbf\":\"x\"", NULL },
    { "\"sub\":\" ada \",\"iat\":1999999000,\"exp\":2000001000", "ada" },
    { "\"sub\":\" \",\"iat\":1999999000,\"exp\":2000001000", NULL },
    { "\"sub\":[\"ada\"],\"iat\":1999999000,\"exp\":2000001000", NULL },
    { "\"sub\":\"ada\\u0000x\",\"iat\":1999999000,\"exp\":2000001000", NULL }, /* stricter */
    { "\"sub\":\"ada\\nx\",\"iat\":1999999000,\"exp\":2000001000", NULL },     /* stricter */
    { "\"sub\":\"ada\\u0000\",\"iat\":1999999000,\"exp\":2000001000", NULL },  /* stricter */
    { "\"sub\":\"ada\\ud800\",\"iat\":1999999000,\"exp\":2000001000", NULL },  /* stricter */
    { "\"s\\u0075b\":\"\\u0061da\",\"iat\":1999999000,\"exp\":2.000001e9", "ada" },
    { "\"sub\":\"ada\",\"iat\":1999999000,\"exp\":18446744075709552616", NULL },
    { "\"sub\":5,\"iat\":1999999000,\"exp\":2000001000", NULL },
    { CLAIMS ",\"sub\":\"eve\"", NULL },
    { CLAIMS ",\"exp\":2000001000", NULL },
    { CLAIMS ",\"uid\":9223372036854775813", "ada" },
    { CLAIMS ",\"x\":[-123456789012345678901234567890,1e999,1E-999,-0,{\"sub\":\"eve\"}]", "ada" },
    { CLAIMS ",\"x\":\"\\u0000\\ud83d\",\"\\u0000\":{},\"\":null", "ada" },
    { CLAIMS ",\"nbf\":null,\"iss\":null,\"aud\":null,\"scope\":null", "ada" },
    { CLAIMS ",\"aud\":null", NULL, .audience = true },
    { CLAIMS ",\"aud\":\"kafka\\u0000x\"", NULL, .audience = true },
    { CLAIMS ",\"aud\":{\"kafka\":1}", NULL, .audience = true },
    { CLAIMS ",\"iss\":\"https://id.example\\u0000\"", NULL, .issuer = true },
    { CLAIMS ",\"scope\":\"a b\"", "ada" },
    { CLAIMS ",\"scope\":[\"a\",\"b\"]", "ada" },
    { CLAIMS ",\"scope\":[\"a\",\"a\"]", NULL },
    { CLAIMS ",\"scope\":\"\"", NULL },
    { CLAIMS ",\"aud\":\"kafka\"", NULL }, /* no audience is expected */
    { CLAIMS, NULL, .audience = true },
    { CLAIMS ",\"aud\":\"kafka\"", "ada", .audience = true },
    { CLAIMS ",\"aud\":[\"x\",\"other\"]", "ada", .audience = true },
    { CLAIMS ",\"aud\":\"Kafka\"", NULL, .audience = true },
    { CLAIMS ",\"aud\":[]", NULL, .audience = true },
    { CLAIMS ",\"iss\":\"x\"", "ada" },
    { CLAIMS ",\"iss\":5", NULL },
    { CLAIMS, NULL, .issuer = true },
    { CLAIMS ",\"iss\":\"https://id.example\"", "ada", .issuer = true },
    { CLAIMS ",\"iss\":\"https://id.example/\"", NULL, .issuer = true },
};

TEST(jwt, checks_the_claims)
{
    EVP_PKEY *key = token_key("P-256");
    struct jwks keys = keys_of(key, "");
    for (size_t i = 0; i < ARRAY_COUNT(claims_cases); i++) {
        const struct claims_case *of = &claims_cases[i];
        struct oauth_config rules = rules_any();
        struct out token = { 0 };
        const char *why;
        char *claims = mem_printf("{%s}", of->claims);
        if (of->audience)
            rules.audiences = (struct text_list){ audiences, ARRAY_COUNT(audiences), 0 };
        rules.issuer = of->issuer ? issuer : NULL;
        token_sign(&token, key, "ES256", "", claims);
        char *user = verify(bytes_of(token.data, token.len), &keys, &rules, &why);
        cr_assert(of->user ? user && strcmp(user, of->user) == 0 : !user, "%s: %s", claims, why);
        mem_free(user);
        mem_free(claims);
        out_done(&token);
    }
    jwks_done(&keys);
    EVP_PKEY_free(key);
}

/* No token with a changed, missing or additional byte is valid, and none does harm. */
TEST(jwt, refuses_every_changed_token)
{
    enum { ROUNDS = 20000 };
    EVP_PKEY *key = token_key("P-256");
    struct jwks keys = keys_of(key, "");
    struct oauth_config rules = rules_any();
    struct random random = random_seeded(1);
    struct out token = { 0 };
    const char *why;
    token_sign(&token, key, "ES256", ",\"kid\":\"a\"", "{" CLAIMS "}");
    for (int i = 0; i < ROUNDS; i++) {
        uint8_t *copy = mem_alloc(token.len + 1); /* exact, so that a sanitizer sees each read */
        size_t len = token.len, at = random_below(&random, len);
        memcpy(copy, token.data, len);
        if (random_chance(&random, 1, 4)) {
            len = at;
        } else if (random_chance(&random, 1, 4)) {
            memmove(copy + at + 1, copy + at, len - at);
            copy[at] = (uint8_t)random_below(&random, 256);
            len++;
        } else {
            copy[at] ^= (uint8_t)(1 + random_below(&random, 255));
        }
        uint8_t *exact = mem_alloc(len ? len : 1);
        memcpy(exact, copy, len);
        cr_assert_null(verify(bytes_of(exact, len), &keys, &rules, &why), "round %d", i);
        mem_free(exact);
        mem_free(copy);
    }
    out_done(&token);
    jwks_done(&keys);
    EVP_PKEY_free(key);
}

/* ---- keys ---- */

static void expect_no_keys(const char *text, const char *reason)
{
    struct jwks keys;
    struct out why = { 0 };
    cr_assert_eq(jwks_read(bytes_text(text), &keys, &why),
        strstr(reason, "not a JWKS") ? -EINVAL : -ENOKEY, "%s", text);
    out_bytes(&why, "", 1);
    cr_assert(strstr((char *)why.data, reason), "%s: %s", text, (char *)why.data);
    out_done(&why);
    jwks_done(&keys);
}

TEST(jwks, needs_a_key_that_verifies)
{
    static const char none[] = "can verify tokens";
    EVP_PKEY *key = token_key("P-256"), *small = EVP_RSA_gen(1024);
    static const char *const more[] = { ",\"use\":\"enc\"", ",\"key_ops\":[\"sign\"]" };
    struct out text = { 0 };
    expect_no_keys("", "not a JWKS");
    expect_no_keys("{}", "not a JWKS");
    expect_no_keys("{\"keys\":{}}", "not a JWKS");
    expect_no_keys("{\"keys\":[]}", none);
    expect_no_keys("{\"keys\":[{\"kty\":\"oct\",\"k\":\"c2VjcmV0\"},5,{\"kty\":\"RSA\"}]}", none);
    expect_no_keys(
        "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"AAAA\",\"y\":\"AA\"}]}", none);
    for (size_t i = 0; i <= ARRAY_COUNT(more); i++) {
        text.len = 0;
        out_text(&text, "{\"keys\":[");
        token_jwk(&text, i ? key : small, "a", i ? more[i - 1] : "");
        out_bytes(&text, "]}", 3);
        expect_no_keys((char *)text.data, none);
    }
    out_done(&text);
    EVP_PKEY_free(small);
    struct jwks keys = keys_of(key, ",\"use\":\"sig\",\"key_ops\":[\"verify\"]");
    cr_assert_eq(keys.count, 1);
    jwks_done(&keys);
    EVP_PKEY_free(key);
}

/* Texts with random changes are read without harm. The point of a changed key is not on its curve,
 * so most of them have no key. */
TEST(jwks, survives_every_text)
{
    enum { ROUNDS = 5000, CHANGES_MAX = 4 };
    EVP_PKEY *key = token_key("P-256");
    struct random random = random_seeded(2);
    struct out text = { 0 }, why = { 0 };
    int refused = 0;
    out_text(&text, "{\"keys\":[");
    token_jwk(&text, key, "a", ",\"use\":\"sig\"");
    out_text(&text, "]}");
    for (int i = 0; i < ROUNDS; i++) {
        struct jwks keys;
        size_t len = random_chance(&random, 1, 8) ? random_below(&random, text.len) : text.len;
        uint8_t *copy = mem_alloc(len ? len : 1);
        memcpy(copy, text.data, len);
        for (uint64_t n = 1 + random_below(&random, CHANGES_MAX); len && n > 0; n--)
            copy[random_below(&random, len)] = (uint8_t)random_between(&random, ' ', '~');
        refused += jwks_read(bytes_of(copy, len), &keys, &why) != 0;
        jwks_done(&keys);
        why.len = 0;
        mem_free(copy);
    }
    cr_assert_gt(refused, ROUNDS / 2);
    out_done(&text);
    out_done(&why);
    EVP_PKEY_free(key);
}

/* ---- messages ---- */

TEST(oauthbearer, reads_the_message)
{
    static const struct {
        const char *message, *as, *token; /* token NULL: malformed */
    } cases[] = {
        { "n,,\1auth=Bearer t\1\1", NULL, "t" },
        { "n,a=ada,\1auth=Bearer t\1\1", "ada", "t" },
        { "n,,\1host=x\1auth=bearer  t\1port=1\1\1", NULL, "t" },
        { "n,a=,\1auth=Bearer t\1\1" },
        { "y,,\1auth=Bearer t\1\1" },
        { "n,,\1auth=Bearer t\1" },
        { "n,,\1auth=Bearer t\1\1x" },
        { "n,,\1auth=Bearer t\1\1\1" },
        { "n,,\1auth=Basic t\1\1" },
        { "n,,\1auth=Bearer t\1auth=Bearer u\1\1" },
        { "n,,\1auth=Bearer t u\1\1" },
        { "n,,\1a1=b\1auth=Bearer t\1\1" },
        { "n,,\1a=\1auth=Bearer t\1\1" },
        { "n,,\1host=x\1\1" },
        { "n,,\1\1" },
        { "n,,\1" },
        { "n,," },
        { "\1" },
        { "" },
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct oauthbearer_message message;
        int status = oauthbearer_read(bytes_text(cases[i].message), &message);
        cr_assert_eq(status, cases[i].token ? 0 : -EBADMSG, "%zu", i);
        if (status)
            continue;
        cr_assert(bytes_equal_text(message.token, cases[i].token), "%zu", i);
        cr_assert_eq(message.authorization_id.data != NULL, cases[i].as != NULL);
        cr_assert(!cases[i].as || bytes_equal_text(message.authorization_id, cases[i].as));
    }
}
