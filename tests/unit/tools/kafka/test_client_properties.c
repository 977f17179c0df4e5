/* test_client_properties.c - translating the configuration of Java clients for librdkafka. */
#include "tools/kafka/client_properties.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/config/jaas.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/jks_sample.h"

enum { TEXT_SIZE = 1024 };

/* Expect the properties "KEY=VALUE\n...", then "!KEY, KEY" if keys are ignored; or an error. */
static void expect(const char *text, const char *expected)
{
    struct client_properties properties;
    struct out out = { 0 };
    char error[TEXT_SIZE] = "";

    if (client_properties_read(bytes_text(text), &properties, error, sizeof(error))) {
        out_text(&out, error);
    } else {
        for (size_t i = 0; i < properties.count; i++)
            out_printf(&out, "%s=%s\n", properties.items[i].key, properties.items[i].value);
        if (properties.ignored.len)
            out_printf(
                &out, "!%.*s", (int)properties.ignored.len, (const char *)properties.ignored.data);
    }
    out_bytes(&out, "", 1);
    cr_assert_str_eq((const char *)out.data, expected);
    out_done(&out);
    client_properties_done(&properties);
}

TEST(client_properties, translates_a_login)
{
    expect(
        "\xef\xbb\xbf# people's file\r\n"
        "bootstrap.servers = a:9092, b:9092\r\n"
        "security.protocol:SASL_SSL \r\n"
        "sasl.mechanism PLAIN\r\n"
        "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\r\n"
        "    username=\"alice\" \\\r\n"
        "    password=\"p;=\\\\\"x\";\r\n",
        "bootstrap.servers=a:9092, b:9092\nsecurity.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n"
        "sasl.username=alice\nsasl.password=p;=\"x\n");
    expect("sasl.jaas.config=a.ScramLoginModule required password='b' username=c tokenauth=true",
        "sasl.username=c\nsasl.password=b\n");
}

TEST(client_properties, translates_other_keys)
{
    expect("compression.type=lz4\nsend.buffer.bytes=-1\nreceive.buffer.bytes=1000\nlinger.ms=5\n"
           "ssl.endpoint.identification.algorithm=\nssl.key.password= x \nssl.truststore.type=PEM",
        "compression.codec=lz4\nsocket.send.buffer.bytes=0\nsocket.receive.buffer.bytes=1000\n"
        "linger.ms=5\nssl.endpoint.identification.algorithm=none\nssl.key.password=x\n");
    expect(
        "group.id=g\nacks=1\nauto.offset.reset=earliest", "acks=1\n!group.id, auto.offset.reset");
    expect("", "");
}

TEST(client_properties, names_the_line_of_an_error)
{
    expect("a=1\n\nsasl.jaas.config=x.Krb5LoginModule required;",
        "line 3: sasl.jaas.config: Krb5LoginModule is not supported, only PlainLoginModule and "
        "ScramLoginModule");
    expect("sasl.jaas.config=PlainLoginModule required username=u;",
        "line 1: sasl.jaas.config has no password");
    expect("sasl.jaas.config=PlainLoginModule username=u password=p;",
        "line 1: sasl.jaas.config must be like: MODULE required username=\"NAME\" "
        "password=\"TEXT\";");
    expect("config.providers=file",
        "line 1: config.providers: values from other places are not supported");
    expect("a=\\u12", "line 1: an invalid \\u escape, or a NUL");
}

/* ---- truststores and keystores --------------------------------------------------------------- */

/* A directory with stores of all formats. */
struct stores {
    char path[sizeof("/tmp/millrace-stores-XXXXXX")];
};

static void stores_make(struct stores *stores)
{
    uint8_t jks[sizeof(JKS_SAMPLE)];
    int len = jks_sample(jks);
    strcpy(stores->path, "/tmp/millrace-stores-XXXXXX");
    cr_assert(mkdtemp(stores->path));
    char *path = mem_printf("%s/t.jks", stores->path);
    char *script = mem_printf(
        "cd %s && exec >log 2>&1 && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 "
        "-nodes -keyout own.key -out own.pem -subj /CN=own -days 30 && "
        "openssl pkcs12 -export -in own.pem -inkey own.key -out t.p12 -passout pass:secret && "
        "cat own.key own.pem > both.pem",
        stores->path);
    FILE *file = fopen(path, "w");
    cr_assert(file && fwrite(jks, 1, (size_t)len, file) == (size_t)len && fclose(file) == 0);
    cr_assert_eq(system(script), 0, "%s", script);
    mem_free(script);
    mem_free(path);
}

static void stores_remove(const struct stores *stores)
{
    char *command = mem_printf("rm -r %s", stores->path);
    cr_assert_eq(system(command), 0);
    mem_free(command);
}

/* Return a text in which @ stands for the directory of the stores. */
static char *stores_text(const struct stores *stores, const char *text)
{
    struct out out = { 0 };
    for (; *text; text++)
        out_printf(&out, "%.*s", *text == '@' ? (int)strlen(stores->path) : 1,
            *text == '@' ? stores->path : text);
    out_bytes(&out, "", 1);
    return (char *)out.data;
}

static void expect_stores(const struct stores *stores, const char *text, const char *expected)
{
    char *given = stores_text(stores, text), *wanted = stores_text(stores, expected);
    expect(given, wanted);
    mem_free(given);
    mem_free(wanted);
}

/* Expect that the key gets a PEM text of `count` blocks with this name, and lines of 64 characters.
 */
static void expect_pem(
    const struct stores *stores, const char *text, const char *key, const char *name, int count)
{
    struct client_properties properties;
    char error[TEXT_SIZE] = "", *given = stores_text(stores, text);
    char *start = mem_printf("-----BEGIN %s-----\n", name);
    int status = client_properties_read(bytes_text(given), &properties, error, sizeof(error));
    const char *value = status ? NULL : client_properties_find(&properties, key);
    cr_assert(value, "%s: %s", key, error);
    for (const char *at = value; (at = strstr(at, start)); at++)
        count--;
    cr_assert_eq(count, 0, "%s", value);
    cr_assert_eq(strcspn(strchr(value, '\n') + 1, "\n"), 64, "%s", value);
    client_properties_done(&properties);
    mem_free(start);
    mem_free(given);
}

#define JCEKS                                                                                      \
    "JCEKS files can't be read: convert it with `keytool -importkeystore -srcstoretype jceks "     \
    "-deststoretype pkcs12`"

TEST(client_properties, finds_the_format_of_stores)
{
    struct stores stores;
    stores_make(&stores);
    expect_stores(&stores, "ssl.truststore.location=@/own.pem", "ssl.ca.location=@/own.pem\n");
    expect_stores(&stores, "ssl.keystore.location=@/both.pem\nssl.keystore.type=JKS",
        "ssl.certificate.location=@/both.pem\nssl.key.location=@/both.pem\n");
    expect_pem(&stores, "ssl.keystore.location=@/t.p12\nssl.keystore.password=secret",
        "ssl.key.pem", "PRIVATE KEY", 1);
    expect_stores(&stores, "ssl.truststore.location=@/none",
        "line 1: ssl.truststore.location: @/none: No such file or directory");
    expect("ssl.truststore.location=\nssl.keystore.location=\n", "");
    char *path = mem_printf("%s/old", stores.path);
    FILE *file = fopen(path, "w");
    cr_assert(file && fputs("\xce\xce\xce\xce", file) >= 0 && fclose(file) == 0);
    expect_stores(
        &stores, "ssl.truststore.location=@/old", "line 1: ssl.truststore.location: @/old: " JCEKS);
    expect_stores(
        &stores, "ssl.keystore.location=@/old", "line 1: ssl.keystore.location: @/old: " JCEKS);
    mem_free(path);
    stores_remove(&stores);
}

TEST(client_properties, converts_java_stores)
{
    struct stores stores;
    stores_make(&stores);
    expect_pem(&stores,
        "ssl.truststore.location=@/t.jks\nssl.truststore.password=storepw\n"
        "ssl.key.password=keypass",
        "ssl.ca.pem", "CERTIFICATE", 1);
    expect_pem(&stores, "ssl.truststore.password = secret\r\nssl.truststore.location = @/t.p12\r\n",
        "ssl.ca.pem", "CERTIFICATE", 1);
    static const char keystore[] = "ssl.keystore.location=@/t.jks\nssl.keystore.password=storepw\n"
                                   "ssl.key.password=keypass\n";
    expect_pem(&stores, keystore, "ssl.key.pem", "PRIVATE KEY", 1);
    expect_pem(&stores, keystore, "ssl.certificate.pem", "CERTIFICATE", 1);
    expect_stores(&stores, "a=1\nssl.truststore.location=@/t.jks\nssl.truststore.password=other",
        "line 2: ssl.truststore.location: @/t.jks: the password of the JKS file is another one, or "
        "the file is damaged");
    expect_stores(&stores, "ssl.keystore.location=@/t.jks\nssl.keystore.password=storepw",
        "line 1: ssl.keystore.location: @/t.jks: the private key can't be decrypted: check "
        "ssl.key.password");
    stores_remove(&stores);
}

/* Append the PEM text of a file as a value, with `newline` in place of its line ends. */
static void put_pem(
    struct out *to, const struct stores *stores, const char *name, const char *newline)
{
    char *path = mem_printf("%s/%s", stores->path, name), line[TEXT_SIZE];
    FILE *file = fopen(path, "r");
    cr_assert(file);
    while (fgets(line, sizeof(line), file)) {
        line[strcspn(line, "\n")] = 0;
        out_printf(to, "%s%s", line, newline);
    }
    (void)fclose(file);
    mem_free(path);
}

TEST(client_properties, reads_pem_texts)
{
    static const char *const newlines[] = { " ", "\\n", "\\n\\\n", "\\r\\n\\\r\n   " };
    struct stores stores;
    stores_make(&stores);
    for (size_t i = 0; i < ARRAY_COUNT(newlines); i++) {
        struct out text = { 0 };
        out_text(&text, "ssl.truststore.certificates=");
        put_pem(&text, &stores, "own.pem", newlines[i]);
        put_pem(&text, &stores, "own.pem", newlines[i]);
        out_text(&text, "\nssl.keystore.certificate.chain = ");
        put_pem(&text, &stores, "own.pem", newlines[i]);
        out_text(&text, "\nssl.keystore.key = ");
        put_pem(&text, &stores, "own.key", newlines[i]);
        out_bytes(&text, "", 1);
        expect_pem(&stores, (const char *)text.data, "ssl.ca.pem", "CERTIFICATE", 2);
        expect_pem(&stores, (const char *)text.data, "ssl.key.pem", "PRIVATE KEY", 1);
        expect_pem(&stores, (const char *)text.data, "ssl.certificate.pem", "CERTIFICATE", 1);
        out_done(&text);
    }
    expect("ssl.truststore.certificates=-----BEGIN",
        "line 1: ssl.truststore.certificates: neither PEM nor PKCS12 nor JKS with a certificate");
    stores_remove(&stores);
}

/* ---- logins ---------------------------------------------------------------------------------- */

static void expect_jaas(const char *text, const char *username, const char *password)
{
    struct jaas jaas;

    cr_assert_eq(jaas_read(bytes_text(text), &jaas), 0, "%s", text);
    cr_assert_str_eq(jaas_option(&jaas, "username"), username, "%s", text);
    cr_assert_str_eq(jaas_option(&jaas, "password"), password, "%s", text);
    jaas_done(&jaas);
}

TEST(client_properties, reads_jaas)
{
    expect_jaas("M required username=\"a\"password='b\"';", "a", "b\"");
    expect_jaas("M REQUIRED\n username = a // no\n /* ; */ password=\"\\101\\t\\\\\\\"\\7z\" ;\n",
        "a", "A\t\\\"\az");
    expect_jaas("M optional username=\"\" password=//c\n b", "", "b");
    static const char *const wrong[] = { "", "M", "M required username",
        "M required username=", "M required username=\"a", "M required username=\"a\\",
        "M required a=b; N required a=b;", "M required =a", "M required username=a password=;" };
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        struct jaas jaas;
        cr_assert_neq(jaas_read(bytes_text(wrong[i]), &jaas), 0, "%s", wrong[i]);
        jaas_done(&jaas);
    }
}
