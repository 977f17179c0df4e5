/*
 * test_changed_texts.c - the parsers of what clients and administrators write, with random changes:
 * messages of SCRAM, JAAS texts, properties files, and keystores in all formats.
 *
 * A changed text may have any result, but no crash and no leak, and it is read quickly. The same
 * content in another form has the same result. Each parser gets a copy in a block of the exact
 * size, so that a sanitizer sees each read beyond the end.
 */
#include <errno.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>

#include "broker/authentication/scram.h"
#include "broker/config/jaas.h"
#include "broker/config/properties.h"
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"
#include "tests/unit/broker/certificate_test.h"
#include "tests/unit/jks_sample.h"

enum { CHANGES_MAX = 4, TIMEOUT_S = 120 };

/* ---- changes ---- */

/* Make one change: set, remove or repeat some bytes, or cut the end off. `special` has characters
 * that mean something in this format. */
static void change(struct random *random, const char *special, struct out *text)
{
    enum { RUN_MAX = 8 };
    if (text->len == 0)
        return;
    size_t at = random_below(random, text->len), left = text->len - at;
    size_t run = 1 + random_below(random, left < RUN_MAX ? left : RUN_MAX);
    switch (random_below(random, 6)) {
    case 0: text->data[at] = (uint8_t)random_below(random, 256); break;
    case 1: text->data[at] ^= (uint8_t)(1 << random_below(random, 8)); break;
    case 2: text->data[at] = (uint8_t)special[random_below(random, strlen(special))]; break;
    case 3:
        memmove(text->data + at, text->data + at + run, left - run);
        text->len -= run;
        break;
    case 4:
        (void)out_add(text, run);
        memmove(text->data + at + run, text->data + at, left);
        break;
    default:
        if (random_chance(random, 1, 4))
            text->len = at;
    }
}

/* Call `read` with `rounds` changed copies of the text. Returns how many of them it accepted. */
static int read_changed(struct bytes text, const char *special, int rounds,
    int (*read)(struct bytes text, void *context), void *context)
{
    struct random random = random_seeded(1);
    struct out copy = { 0 };
    int accepted = 0;
    for (int i = 0; i < rounds; i++) {
        copy.len = 0;
        out_bytes(&copy, text.data, text.len);
        for (uint64_t n = 1 + random_below(&random, CHANGES_MAX); n > 0; n--)
            change(&random, special, &copy);
        if (bytes_equal(text, bytes_of(copy.data, copy.len)))
            continue;
        uint8_t *exact = mem_alloc(copy.len);
        memcpy(exact, copy.data, copy.len);
        accepted += read(bytes_of(exact, copy.len), context) == 0;
        mem_free(exact);
    }
    out_done(&copy);
    return accepted;
}

/* ---- SCRAM ---- */

/* Answer a first message, and a last one that is damaged, too. */
static int read_scram(struct bytes text, void *context)
{
    const struct scram_credential credential = { .iterations = 4096, .salt_len = 16 };
    struct scram_exchange exchange = { .mechanism = SASL_SCRAM_SHA_256 };
    struct out answer = { 0 };
    (void)context;
    int status = scram_read_first(&exchange, text);
    if (!status) {
        cr_assert(exchange.name[0] && strlen(exchange.name) <= SCRAM_NAME_MAX);
        scram_challenge(&exchange, &credential, true, "nonce", &answer);
        cr_assert_neq(scram_verify(&exchange, text, &answer), 0);
    }
    scram_done(&exchange);
    out_done(&answer);
    return status;
}

TEST(changed_texts, first_messages_of_scram, .timeout = TIMEOUT_S)
{
    int accepted = read_changed(
        bytes_text("n,a=a=2Cb=3D,n=a=2Cb=3D,r=fyko"), ",=nary2CD", 20000, read_scram, NULL);
    cr_assert(accepted > 100 && accepted < 15000, "%d", accepted);
}

/* ---- JAAS ---- */

static int read_jaas(struct bytes text, void *to)
{
    struct jaas jaas;
    struct out *result = to;
    int status = jaas_read(text, &jaas);
    if (result && !status) {
        out_printf(result, "%s\n", jaas_module_name(&jaas));
        for (size_t i = 0; i < jaas.count; i++)
            out_printf(result, "%s|%s\n", jaas.options[i].name, jaas.options[i].value);
    }
    jaas_done(&jaas);
    return status;
}

TEST(changed_texts, jaas, .timeout = TIMEOUT_S)
{
    static const char text[] =
        "org.apache.kafka.common.security.plain.PlainLoginModule required // a comment\n"
        "  username=\"ada\" /* another */ password='se\\\"cr\\101et\\n'\n  user_bob=b;\n";
    int accepted = read_changed(bytes_text(text), "\"'\\/*;= \n", 20000, read_jaas, NULL);
    cr_assert(accepted > 100 && accepted < 19000, "%d", accepted);
}

/* Append blanks, line ends or comments. */
static void put_space(struct random *random, struct out *to)
{
    static const char *const spaces[] = { " ", "\t", "\n", "\r\n", "  ", " // it's\n",
        " /* ; */ " };
    for (uint64_t n = 1 + random_below(random, 2); n > 0; n--)
        out_text(to, spaces[random_below(random, ARRAY_COUNT(spaces))]);
}

/* Append a value in quotes, with random escapes. */
static void put_quoted(struct random *random, const char *value, struct out *to)
{
    const char *quote = random_chance(random, 1, 2) ? "\"" : "'";
    out_text(to, quote);
    for (; *value; value++) {
        if (*value == '\n')
            out_text(to, "\\n");
        else if (random_chance(random, 1, 8))
            out_printf(to, "\\%03o", (unsigned)*value);
        else
            out_printf(to, "%s%c", *value == '\\' || *value == *quote ? "\\" : "", *value);
    }
    out_text(to, quote);
}

TEST(changed_texts, jaas_means_the_same_in_each_form)
{
    static const char *const flags[] = { "required", "REQUIRED", "Sufficient", "optional" };
    static const char *const values[] = { "ada", "a b;=", "\"'\\", "// no comment", "x\ny" };
    static const char wanted[] = "PlainLoginModule\nuser_0|ada\nuser_1|a b;=\nuser_2|\"'\\\n"
                                 "user_3|// no comment\nuser_4|x\ny\n";
    struct random random = random_seeded(1);
    struct out text = { 0 }, got = { 0 };
    for (int i = 0; i < 2000; i++) {
        text.len = got.len = 0;
        if (random_chance(&random, 1, 2))
            put_space(&random, &text);
        out_text(&text, "org.apache.kafka.common.security.plain.PlainLoginModule");
        put_space(&random, &text);
        out_text(&text, flags[random_below(&random, ARRAY_COUNT(flags))]);
        for (size_t n = 0; n < ARRAY_COUNT(values); n++) {
            put_space(&random, &text);
            out_printf(&text, "user_%zu", n);
            if (random_chance(&random, 1, 4))
                put_space(&random, &text);
            out_text(&text, "=");
            if (random_chance(&random, 1, 4))
                put_space(&random, &text);
            put_quoted(&random, values[n], &text);
        }
        if (random_chance(&random, 1, 2))
            out_text(&text, ";");
        if (random_chance(&random, 1, 2))
            put_space(&random, &text);
        cr_assert_eq(read_jaas(text_of(&text), &got), 0, "%.*s", (int)text.len, text.data);
        cr_assert(bytes_equal_text(text_of(&got), wanted), "%.*s", (int)text.len, text.data);
    }
    out_done(&text);
    out_done(&got);
}

/* ---- properties ---- */

static int read_properties(struct bytes text, void *to)
{
    struct properties properties;
    struct out *result = to;
    int status, error = 0;
    properties_init(&properties, text);
    while ((status = properties_next(&properties)) != -ENOENT) {
        error = status ? status : error;
        if (result && !status)
            out_printf(result, "%.*s|%.*s\n", (int)properties.key.len,
                (const char *)properties.key.data, (int)properties.value.len,
                properties.value.len ? (const char *)properties.value.data : "");
    }
    properties_done(&properties);
    return error;
}

TEST(changed_texts, properties, .timeout = TIMEOUT_S)
{
    static const char text[] = "# a comment\na.b=1\nc\\ d : two\\\n   lines\\u0041\\ud83d\\ude00\n"
                               "\xef\xbb\xbf! x\r\ne\\=f\t\\t\xc3\xa9\n";
    int accepted = read_changed(bytes_text(text), "\\u=: \r\n#!", 20000, read_properties, NULL);
    cr_assert(accepted > 100 && accepted < 19500, "%d", accepted);
    uint8_t utf16[2 * sizeof(text)] = { 0xff, 0xfe };
    for (size_t i = 0; i + 1 < sizeof(text); i++)
        utf16[2 + 2 * i] = (uint8_t)text[i];
    accepted = read_changed(
        bytes_of(utf16, sizeof(utf16)), "\\u=\xd8\xdc\n", 20000, read_properties, NULL);
    cr_assert(accepted > 100 && accepted < 19000, "%d", accepted);
}

/* Append a key or a value. `escaped` has characters that need a backslash. */
static void put_property_text(
    struct random *random, const char *text, const char *escaped, const char *end, struct out *to)
{
    for (const char *at = text; *at; at++) {
        if (random_chance(random, 1, 8)) {
            out_printf(to, random_chance(random, 1, 2) ? "\\u%04x" : "\\u%04X", (unsigned)*at);
            continue;
        }
        out_printf(to, "%s%c", strchr(escaped, *at) ? "\\" : "", *at);
        if (at[1] && random_chance(random, 1, 16))
            out_printf(to, "\\%s \t", end);
    }
}

TEST(changed_texts, properties_mean_the_same_in_each_form)
{
    static const char *const pairs[][2] = { { "log.dirs", "/data" }, { "a b=:#!", "c=:#!\\d" },
        { "ssl.key.password", "x#y!z" }, { "empty", "" } };
    static const char wanted[] =
        "log.dirs|/data\na b=:#!|c=:#!\\d\nssl.key.password|x#y!z\nempty|\n";
    static const char *const ends[] = { "\n", "\r\n", "\r" };
    static const char *const separators[] = { "=", ":", " ", " = ", "\t:\f", "  " };
    static const char *const between[] = { "", "\n", "# x=1\n", " \t! y\r\n", "  " };
    struct random random = random_seeded(1);
    struct out text = { 0 }, got = { 0 };
    for (int i = 0; i < 5000; i++) {
        const char *end = ends[random_below(&random, ARRAY_COUNT(ends))];
        text.len = got.len = 0;
        if (random_chance(&random, 1, 2))
            out_text(&text, "\xef\xbb\xbf");
        for (size_t n = 0; n < ARRAY_COUNT(pairs); n++) {
            out_text(&text, between[random_below(&random, ARRAY_COUNT(between))]);
            put_property_text(&random, pairs[n][0], " =:#!\\", end, &text);
            out_text(&text, separators[random_below(&random, ARRAY_COUNT(separators))]);
            put_property_text(&random, pairs[n][1], "=:\\", end, &text);
            if (n + 1 < ARRAY_COUNT(pairs) || random_chance(&random, 1, 2))
                out_text(&text, end);
        }
        cr_assert_eq(read_properties(text_of(&text), &got), 0);
        cr_assert(bytes_equal_text(text_of(&got), wanted), "%.*s\n---\n%.*s", (int)text.len,
            text.data, (int)got.len, got.data);
    }
    out_done(&text);
    out_done(&got);
}

/* ---- keystores ---- */

/* A private key with its certificate and that of its authority, as PEM. */
static void make_pem(struct out *pem)
{
    struct keystore authority = { 0 };
    make_authority(&authority);
    issue_for_localhost(&authority, pem);
    certificate_put_pem(sk_X509_value(authority.certificates, 0), pem);
    keystore_done(&authority);
}

/* The same as PKCS12, with few iterations, because this test reads it often. */
static void make_pkcs12(const struct keystore *store, struct out *to)
{
    enum { ITERATIONS = 2 };
    uint8_t *der = NULL;
    STACK_OF(X509) *others = sk_X509_new_null();
    cr_assert(sk_X509_push(others, sk_X509_value(store->certificates, 1)));
    PKCS12 *file = PKCS12_create("storepw", "b", store->key, sk_X509_value(store->certificates, 0),
        others, 0, 0, ITERATIONS, ITERATIONS, 0);
    int len = i2d_PKCS12(file, &der);
    cr_assert_gt(len, 0);
    out_bytes(to, der, len);
    OPENSSL_free(der);
    PKCS12_free(file);
    sk_X509_free(others);
}

static int read_keystore(struct bytes data, void *context)
{
    const struct keystore_passwords passwords = { context, "keypass" };
    struct keystore store = { 0 };
    struct out why = { 0 };
    int status = keystore_read(&store, data, &passwords, &why);
    if (!status && store.key && store.certificates)
        status = keystore_sort(&store, &why);
    cr_assert_eq(status != 0, why.len > 0);
    out_done(&why);
    keystore_done(&store);
    return status;
}

TEST(changed_texts, keystores, .timeout = TIMEOUT_S)
{
    static char password[] = "storepw";
    const struct keystore_passwords none = { 0 };
    struct keystore store = { 0 };
    struct out pem = { 0 }, pkcs12 = { 0 }, why = { 0 };
    uint8_t jks[sizeof(JKS_SAMPLE)];
    make_pem(&pem);
    cr_assert_eq(read_keystore(text_of(&pem), NULL), 0);
    cr_assert_gt(read_changed(text_of(&pem), "-\n :=E", 500, read_keystore, NULL), 0);
    cr_assert_eq(keystore_read(&store, text_of(&pem), &none, &why), 0);
    cr_assert_eq(keystore_sort(&store, &why), 0);
    make_pkcs12(&store, &pkcs12);
    cr_assert_eq(read_keystore(text_of(&pkcs12), password), 0);
    (void)read_changed(text_of(&pkcs12), "\x30\x82\x80\x02\x04", 500, read_keystore, password);
    struct bytes sample = bytes_of(jks, jks_sample(jks));
    cr_assert_eq(read_keystore(sample, password), 0);
    cr_assert_eq(read_changed(sample, "\x01\x02\xff\x7f", 3000, read_keystore, password), 0);
    /* Without a password nothing checks the digest, and the changes reach the rest. */
    cr_assert_gt(read_changed(sample, "\x01\x02\xff\x7f", 500, read_keystore, NULL), 0);
    keystore_done(&store);
    out_done(&pem);
    out_done(&pkcs12);
    out_done(&why);
}

TEST(changed_texts, pem_means_the_same_in_each_form)
{
    static const char *const ends[] = { "\n", "\r\n", " ", "\n\n", " \n", "\n\t" };
    struct random random = random_seeded(1);
    struct out pem = { 0 }, text = { 0 }, why = { 0 };
    make_pem(&pem);
    for (int i = 0; i < 200; i++) {
        struct keystore store = { 0 };
        const char *end = ends[random_below(&random, ARRAY_COUNT(ends))];
        text.len = 0;
        out_text(&text, random_chance(&random, 1, 2) ? "\xef\xbb\xbf" : "");
        out_text(&text, random_chance(&random, 1, 2) ? "Bag Attributes: <None>\n" : "");
        for (size_t at = 0; at < pem.len; at++)
            out_bytes(&text, pem.data[at] == '\n' ? end : (char *)pem.data + at,
                pem.data[at] == '\n' ? strlen(end) : 1);
        cr_assert_eq(keystore_read(&store, text_of(&text), &(struct keystore_passwords){ 0 }, &why),
            0, "%.*s", (int)why.len, why.data);
        cr_assert(store.key && sk_X509_num(store.certificates) == 2);
        keystore_done(&store);
    }
    out_done(&pem);
    out_done(&text);
    out_done(&why);
}
