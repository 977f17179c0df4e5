/*
 * test_scram.c - the server's side of SCRAM and PLAIN without a broker.
 *
 * The exchange with SCRAM-SHA-256 is the one of RFC 7677, section 3. The proofs and signatures of
 * the others were computed from the same texts with hashlib and hmac of Python.
 */
#include "broker/authentication/plain.h"
#include "broker/authentication/scram.h"

#include <errno.h>

#include "protocol/base/random.h"
#include "protocol/text/base64.h"
#include "tests/test.h"

#define CLIENT_NONCE "rOprNGfwEbeRWgbNEkqO"
#define SERVER_NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define FIRST        "n,,n=user,r=" CLIENT_NONCE
#define FINAL        "c=biws,r=" CLIENT_NONCE SERVER_NONCE ",p="
#define PROOF_256    "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="

static struct scram_credential credential_of(enum sasl_mechanism mechanism, const char *password)
{
    struct scram_credential credential = { .iterations = 4096 };
    uint8_t salt[64];
    size_t len;
    cr_assert_eq(base64_read(bytes_text("W22ZaJ0SNY7soEsUEjb6gQ=="), salt, &len), 0);
    memcpy(credential.salt, salt, len);
    credential.salt_len = (uint8_t)len;
    scram_derive_from_password(mechanism, password, &credential);
    return credential;
}

/* Log in as the user "user" with the password "pencil". Returns the result of scram_verify, and the
 * server's last message. */
static int log_in(enum sasl_mechanism mechanism, bool known, const char *first, struct bytes final,
    struct out *answer)
{
    struct scram_exchange exchange = { .mechanism = mechanism };
    struct scram_credential credential = credential_of(mechanism, "pencil");
    int status = scram_read_first(&exchange, bytes_text(first));
    answer->len = 0;
    if (!status) {
        cr_assert_str_eq(exchange.name, "user");
        scram_challenge(&exchange, &credential, known, SERVER_NONCE, answer);
        out_bytes(answer, "", 1);
        cr_assert_str_eq((char *)answer->data,
            "r=" CLIENT_NONCE SERVER_NONCE ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
        answer->len = 0;
        status = scram_verify(&exchange, final, answer);
        out_bytes(answer, "", 1);
    }
    scram_done(&exchange);
    return status;
}

TEST(scram, logs_in)
{
    static const struct {
        enum sasl_mechanism mechanism;
        const char *final, *answer;
    } logins[] = {
        { SASL_SCRAM_SHA_256, FINAL PROOF_256, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" },
        { SASL_SCRAM_SHA_512,
            FINAL "gMGXRcevScNtxZ6/8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTx"
                  "wnYPJQ==",
            "v=ZQnYEgWQMFmmsM8aQMF0nDDCy/AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7"
            "Zw==" },
        /* librdkafka before 2.6.1 repeats its nonce */
        { SASL_SCRAM_SHA_256,
            "c=biws,r=" CLIENT_NONCE CLIENT_NONCE SERVER_NONCE
            ",p=1Y75+q7XaCGJj/r6vyQWwoNxSzV5ksS8xhp5Lqyriec=",
            "v=3svB0h5EwFJ/+WVn2GpJ5uBzW8HEv9nm1rcYAhYlm0A=" },
    };
    struct out answer = { 0 };
    for (size_t i = 0; i < ARRAY_COUNT(logins); i++) {
        cr_assert_eq(log_in(logins[i].mechanism, true, FIRST, bytes_text(logins[i].final), &answer),
            0, "login %zu", i);
        cr_assert_str_eq((char *)answer.data, logins[i].answer);
    }
    out_done(&answer);
}

TEST(scram, refuses_a_wrong_last_message)
{
    static const struct {
        const char *final;
        int status;
    } wrong[] = {
        { FINAL "eHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=", -EACCES },  /* another proof */
        { FINAL "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVR=", -EBADMSG }, /* not base64 */
        { FINAL "dHzb", -EBADMSG },
        { FINAL, -EBADMSG },
        { "c=biws,r=" CLIENT_NONCE SERVER_NONCE, -EBADMSG },
        { FINAL PROOF_256 ",x=1", -EBADMSG },
        { "c=biws,r=" CLIENT_NONCE ",p=" PROOF_256, -EBADMSG },
        { "c=biws,r=" SERVER_NONCE ",p=" PROOF_256, -EBADMSG },
        { "c=biws,r=x" SERVER_NONCE ",p=" PROOF_256, -EBADMSG },
        { "c=biws,r=" CLIENT_NONCE SERVER_NONCE "0,p=" PROOF_256, -EBADMSG },
        { "c=biws,r=" CLIENT_NONCE CLIENT_NONCE CLIENT_NONCE SERVER_NONCE ",p=" PROOF_256,
            -EBADMSG },
        { "c=eSws,r=" CLIENT_NONCE SERVER_NONCE ",p=" PROOF_256, -EBADMSG }, /* "y,," */
        { "", -EBADMSG },
        { ",,,", -EBADMSG },
    };
    struct out answer = { 0 };
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        int status = log_in(SASL_SCRAM_SHA_256, true, FIRST, bytes_text(wrong[i].final), &answer);
        cr_assert_eq(status, wrong[i].status, "%s: %d", wrong[i].final, status);
        cr_assert_eq(answer.len, 1, "an answer to %s", wrong[i].final);
    }
    out_done(&answer);
}

TEST(scram, refuses_an_unknown_user_with_the_right_proof)
{
    struct out answer = { 0 };
    cr_assert_eq(
        log_in(SASL_SCRAM_SHA_256, false, FIRST, bytes_text(FINAL PROOF_256), &answer), -EACCES);
    out_done(&answer);
}

TEST(scram, reads_the_first_message)
{
    static const struct {
        const char *text, *name; /* NULL: refused */
    } messages[] = {
        { "n,,n=a,r=1", "a" },
        { "y,,n=a,r=1", "a" },
        { "n,a=a,n=a,r=1", "a" },
        { "n,a=b,n=a,r=1", NULL },
        { "n,a=,n=a,r=1", NULL },
        { "n,,n=a=2Cb=3D,r=1", "a,b=" },
        { "n,a=a=2Cb,n=a=2Cb,r=1", "a,b" },
        { "n,,n=a=2c,r=1", NULL },
        { "n,,n=a=,r=1", NULL },
        { "n,,n=,r=1", NULL },
        { "n,,n=\xff,r=1", NULL },
        { "n,,n=a,r=", NULL },
        { "n,,n=a,r=\x7f", NULL },
        { "n,,n=a", NULL },
        { "n,,r=1,n=a", NULL },
        { "n,,m=x,n=a,r=1", NULL },
        { "n,,n=a,r=1,foo=b=c", "a" },
        { "n,,n=a,r=1,foo", NULL },
        { "n,,n=a,r=1,foo=", NULL },
        { "n,,n=a,r=1,=b", NULL },
        { "n,,n=a,r=1,f1=b", NULL },
        { "n,,n=a,r=1,foo=b,", NULL },
        { "p=tls-unique,,n=a,r=1", NULL },
        { "n,", NULL },
        { "", NULL },
    };
    for (size_t i = 0; i < ARRAY_COUNT(messages); i++) {
        struct scram_exchange exchange = { .mechanism = SASL_SCRAM_SHA_256 };
        int status = scram_read_first(&exchange, bytes_text(messages[i].text));
        cr_assert_eq(status, messages[i].name ? 0 : -EBADMSG, "%s", messages[i].text);
        if (messages[i].name)
            cr_assert_str_eq(exchange.name, messages[i].name);
        scram_done(&exchange);
    }
}

TEST(scram, finds_the_extension_for_tokens)
{
    static const struct {
        const char *extensions;
        bool by_token;
    } cases[] = { { "", false }, { ",tokenauth=true", true }, { ",tokenauth=TRUE", true },
        { ",tokenauth=false", false }, { ",tokenauth=trues", false }, { ",tokenaut=true", false },
        { ",a=b,tokenauth=true,c=d", true }, { ",tokenauth=true,tokenauth=false", false } };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct scram_exchange exchange = { .mechanism = SASL_SCRAM_SHA_256 };
        struct out text = { 0 };
        out_printf(&text, "n,,n=a,r=1%s", cases[i].extensions);
        cr_assert_eq(scram_read_first(&exchange, bytes_of(text.data, text.len)), 0);
        cr_assert_eq(exchange.by_token, cases[i].by_token, "%s", cases[i].extensions);
        out_done(&text);
        scram_done(&exchange);
    }
}

/* Change, remove or insert bytes of the last message: no changed message may log in. */
TEST(scram, refuses_changed_messages)
{
    static const char right[] = FINAL PROOF_256;
    enum { CHANGES = 2000 };
    struct random random = random_seeded(1);
    struct out answer = { 0 };
    for (int i = 0; i < CHANGES; i++) {
        uint8_t text[sizeof(right) + 1];
        size_t len = sizeof(right) - 1, at = random_below(&random, len);
        memcpy(text, right, len);
        switch (random_below(&random, 3)) {
        case 0: text[at] ^= (uint8_t)random_between(&random, 1, 255); break;
        case 1: memmove(text + at, text + at + 1, --len - at); break;
        default:
            memmove(text + at + 1, text + at, len++ - at);
            text[at] = (uint8_t)random_u64(&random);
        }
        int status = log_in(SASL_SCRAM_SHA_256, true, FIRST, bytes_of(text, len), &answer);
        cr_assert(status == -EBADMSG || status == -EACCES, "change %d: %d", i, status);
    }
    out_done(&answer);
}

TEST(plain, verifies)
{
    static const struct {
        const char *token;
        size_t len;
        int user; /* -1: refused */
    } tokens[] = {
#define TOKEN(text) text, sizeof(text) - 1
        { TOKEN("\0alice\0secret"), 0 },
        { TOKEN("alice\0alice\0secret"), 0 },
        { TOKEN("\0bob\0b"), 1 },
        { TOKEN("bob\0alice\0secret"), -1 },
        { TOKEN("\0alice\0secre"), -1 },
        { TOKEN("\0alice\0secrets"), -1 },
        { TOKEN("\0alice\0"), -1 },
        { TOKEN("\0alice\0secret\0"), -1 },
        { TOKEN("\0carol\0carol"), -1 },
        { TOKEN("\0\0secret"), -1 },
        { TOKEN("alice\0secret"), -1 },
        { TOKEN("alice"), -1 },
        { TOKEN(""), -1 },
#undef TOKEN
    };
    char alice[] = "alice", secret[] = "secret", bob[] = "bob", b[] = "b";
    struct sasl_user users[] = { { alice, secret }, { bob, b } };
    struct sasl_config login = { .enabled = true, .users = users, .user_count = 2 };
    for (size_t i = 0; i < ARRAY_COUNT(tokens); i++) {
        const struct sasl_user *user =
            plain_verify(&login, bytes_of(tokens[i].token, tokens[i].len));
        cr_assert_eq(user, tokens[i].user < 0 ? NULL : &users[tokens[i].user], "token %zu", i);
    }
}
