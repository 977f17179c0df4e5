/*
 * test_keystore.c - keystores in all formats, and the settings of a TLS listener.
 *
 * The program `openssl` makes the PEM and PKCS12 files; the JKS file is that of jks_sample.h.
 */
#include <errno.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <unistd.h>

#include "broker/tls/keystore.h"
#include "broker/tls/tls_context.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/jks_sample.h"

static char *directory;

static void make_files(void)
{
    char place[] = "/tmp/millrace-keystore-XXXXXX";
    char *script = mem_printf(
        "cd %s && exec >log 2>&1 && EC='ec -pkeyopt ec_paramgen_curve:P-256' &&"
        "openssl req -x509 -newkey $EC -nodes -keyout ca.key -out ca.pem -subj /CN=ca -days 30 &&"
        "openssl req -newkey $EC -nodes -keyout own.key -out own.csr -subj /O=Test/CN=broker &&"
        "openssl x509 -req -in own.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 30"
        "    -out own.pem &&"
        "openssl pkcs8 -topk8 -in own.key -out sealed.key -passout pass:secret &&"
        "cat ca.pem sealed.key own.pem > all.pem &&"
        "openssl pkcs12 -export -in own.pem -inkey own.key -certfile ca.pem -out new.p12"
        "    -passout pass:secret &&"
        "openssl pkcs12 -export -legacy -in own.pem -inkey own.key -certfile ca.pem -out old.p12"
        "    -passout pass:secret",
        mkdtemp(place));
    cr_assert_eq(system(script), 0, "%s", script);
    mem_free(script);
    directory = mem_strdup(place);
}

static void remove_files(void)
{
    char *command = mem_printf("rm -r %s", directory);
    cr_assert_eq(system(command), 0);
    mem_free(command);
    mem_free(directory);
}

/* Read a file, and return "key subject subject ..." or the error. */
static char *read_one(const char *name, const char *password, const char *key_password)
{
    struct keystore store = { 0 };
    struct out why = { 0 }, text = { 0 };
    const struct keystore_passwords passwords = { password, key_password };
    char *path = mem_printf("%s/%s", directory, name);
    int status = keystore_read_file(&store, path, &passwords, &why);
    if (!status && store.key)
        status = keystore_sort(&store, &why);
    if (status)
        out_printf(&text, "%.*s", (int)(why.len - strlen(directory) - 1),
            (const char *)why.data + strlen(directory) + 1);
    else
        out_text(&text, store.key ? "key" : "");
    for (int i = 0; !status && i < sk_X509_num(store.certificates); i++) {
        char subject[100];
        X509 *certificate = sk_X509_value(store.certificates, i);
        X509_NAME_oneline(X509_get_subject_name(certificate), subject, sizeof(subject));
        out_printf(&text, " %s", subject);
    }
    out_bytes(&text, "", 1);
    out_done(&why);
    mem_free(path);
    keystore_done(&store);
    return (char *)text.data;
}

static void expect(
    const char *name, const char *password, const char *key_password, const char *wanted)
{
    char *got = read_one(name, password, key_password);
    cr_assert_str_eq(got, wanted);
    mem_free(got);
}

static void put_file(const char *name, const void *data, size_t len)
{
    char *path = mem_printf("%s/%s", directory, name);
    FILE *file = fopen(path, "w");
    cr_assert(file && fwrite(data, 1, len, file) == len && fclose(file) == 0);
    mem_free(path);
}

TEST(keystore, reads_pem_and_pkcs12)
{
    make_files();
    expect("all.pem", NULL, "secret", "key /O=Test/CN=broker /CN=ca");
    expect("all.pem", "secret", NULL, "key /O=Test/CN=broker /CN=ca");
    expect("all.pem", NULL, "other",
        "all.pem: the PEM block ENCRYPTED PRIVATE KEY can't be read: check ssl.key.password");
    expect("ca.pem", NULL, NULL, " /CN=ca");
    expect("new.p12", "secret", NULL, "key /O=Test/CN=broker /CN=ca");
    expect("old.p12", "secret", NULL, "key /O=Test/CN=broker /CN=ca");
    expect("old.p12", "other", NULL, "old.p12: not a PKCS12 file, or its password is another one");
    expect("none.pem", NULL, NULL, "none.pem: No such file or directory");
    expect(".", NULL, NULL, ".: Is a directory");
    expect("log", NULL, NULL, "log: neither PEM nor PKCS12 nor JKS with a key or a certificate");
    remove_files();
}

TEST(keystore, finds_the_format)
{
    cr_assert_eq(keystore_format(bytes_text("\x30\x82\x0a\x01")), KEYSTORE_PKCS12);
    cr_assert_eq(keystore_format(bytes_text("\xfe\xed\xfe\xed")), KEYSTORE_JKS);
    cr_assert_eq(keystore_format(bytes_text("\xce\xce\xce\xce")), KEYSTORE_JCEKS);
    cr_assert_eq(keystore_format(bytes_text("0 s:CN = ca\n-----BEGIN")), KEYSTORE_PEM);
    cr_assert_eq(keystore_format(bytes_text("")), KEYSTORE_PEM);
}

TEST(keystore, reads_jks)
{
    uint8_t data[sizeof(JKS_SAMPLE)];
    make_files();
    int len = jks_sample(data);
    put_file("t.jks", data, len);
    expect("t.jks", "storepw", "keypass", "key /O=Test/CN=broker");
    expect("t.jks", "storepw", NULL,
        "t.jks: the private key can't be decrypted: check ssl.key.password");
    expect("t.jks", "other", "keypass",
        "t.jks: the password of the JKS file is another one, or the file is damaged");
    for (int cut = 0; cut < len; cut++) { /* a damaged file is refused, also without a digest */
        struct keystore store = { 0 };
        struct out why = { 0 };
        uint8_t *exact = mem_alloc(cut + 1);
        memcpy(exact, data, cut);
        int status = keystore_read(
            &store, bytes_of(exact, cut), &(struct keystore_passwords){ NULL, "keypass" }, &why);
        cr_assert_eq(status, -EINVAL, "%d bytes", cut);
        mem_free(exact);
        out_done(&why);
        keystore_done(&store);
    }
    remove_files();
}

TEST(keystore, reads_pem_in_one_line)
{
    char text[4096];
    make_files();
    char *path = mem_printf("%s/all.pem", directory);
    FILE *file = fopen(path, "r");
    size_t len = fread(text, 1, sizeof(text), file);
    (void)fclose(file);
    mem_free(path);
    for (size_t i = 0; i < len; i++)
        text[i] = text[i] == '\n' ? ' ' : text[i];
    put_file("line.pem", text, len);
    expect("line.pem", NULL, "secret", "key /O=Test/CN=broker /CN=ca");
    put_file("half.pem", text, len / 2);
    char *got = read_one("half.pem", NULL, "secret");
    cr_assert(strstr(got, "half.pem: "), "%s", got);
    mem_free(got);
    remove_files();
}

/* Create a context, and return the reason of an error or "". */
static char *try_context(struct tls_settings settings)
{
    struct tls_context *context = NULL;
    struct out why = { 0 };
    int status = tls_context_create(&settings, &context, &why);
    cr_assert_eq(status != 0, why.len > 0);
    out_bytes(&why, "", 1);
    if (!status)
        tls_context_unref(context);
    return (char *)why.data;
}

#define REFUSES(text, ...)                                                                         \
    do {                                                                                           \
        char *why = try_context((struct tls_settings){ __VA_ARGS__ });                             \
        cr_assert(*(text) ? strstr(why, text) != NULL : !*why, "%s", why);                         \
        mem_free(why);                                                                             \
    } while (0)

TEST(tls_context, refuses_settings_by_name)
{
    make_files();
    char *own = mem_printf("%s/new.p12", directory), *ca = mem_printf("%s/ca.pem", directory);
#define OWN .keystore_location = own, .keystore_password = "secret"
    REFUSES("", OWN);
    REFUSES("", OWN, .client_auth = "required", .truststore_location = ca);
    REFUSES("", OWN, .cipher_suites = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
    REFUSES("", OWN, .cipher_suites = "TLS_AES_128_GCM_SHA256", .enabled_protocols = "TLSv1.3");
    REFUSES("set ssl.keystore.location", .key_password = "secret");
    REFUSES("ssl.keystore.location: there is no private key", .keystore_location = ca);
    REFUSES(
        "ssl.client.auth=required needs ssl.truststore.location", OWN, .client_auth = "required");
    REFUSES("ssl.enabled.protocols: TLSv1.1 is not offered", OWN,
        .enabled_protocols = "TLSv1.2, TLSv1.1");
    REFUSES("ssl.cipher.suites: TLS_NULL is not offered", OWN, .cipher_suites = "TLS_NULL");
    REFUSES("ssl.cipher.suites has no cipher suite of ssl.enabled.protocols", OWN,
        .cipher_suites = "TLS_AES_128_GCM_SHA256", .enabled_protocols = "TLSv1.2");
    REFUSES("ssl.principal.mapping.rules: 'RULE:a/b'", OWN, .principal_mapping_rules = "RULE:a/b");
    mem_free(own);
    mem_free(ca);
    remove_files();
}
