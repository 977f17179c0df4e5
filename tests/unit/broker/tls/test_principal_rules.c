/* test_principal_rules.c - names of clients from the subjects of their certificates. */
#include <errno.h>

#include "broker/tls/principal_rules.h"
#include "protocol/base/mem.h"
#include "tests/test.h"

static void expect(const char *text, const char *subject, const char *wanted)
{
    struct principal_rules *rules = NULL;
    struct out why = { 0 };
    cr_assert_eq(principal_rules_parse(text, &rules, &why), 0, "%.*s", (int)why.len, why.data);
    char *name = principal_rules_apply(rules, subject);
    cr_assert_str_eq(name ? name : "(none)", wanted, "%s: %s", text, name);
    mem_free(name);
    principal_rules_destroy(rules);
    out_done(&why);
}

TEST(principal_rules, maps_subjects_as_kafka_does)
{
    static const char subject[] = "CN=Duke,OU=ServiceUsers,O=Org,C=US";
    expect("", subject, subject);
    expect("DEFAULT", subject, subject);
    expect("RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/", subject, "Duke");
    expect("RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L", subject, "duke");
    expect(
        "RULE:^CN=(.*?),OU=(.*?),O=(.*?),C=(.*?)$/$1@$2/U, DEFAULT", subject, "DUKE@SERVICEUSERS");
    expect("RULE:CN=nobody/x/ , RULE:^.*OU=([^,]*),.*$/u$1/", subject, "uServiceUsers");
    expect("RULE:CN=Duke/x/", subject, "(none)"); /* must match the whole subject */
    expect("RULE:CN=Duke/x/,DEFAULT", subject, subject);
    expect("RULE:^.*$/\\$1 a\\/b $7/", subject, "$1 a/b $7");
    expect("RULE:^CN=(.*?),.*$/$1/L", "CN=J\xc3\x9cRGEN,O=x", "j\xc3\xbcrgen");
    expect("RULE:.*/x/", "CN=a", "xx"); /* Java's replaceAll also finds the empty end */
    expect("RULE:^CN=(.*)$/$1/", "CN=a\nCN=b", "(none)");
    expect("DEFAULT", "CN=\xff", "(none)");
}

TEST(principal_rules, refuses_bad_rules)
{
    static const char *const bad[] = { "RULE:a/b", "default", "DEFAULT x", "RULE:(/b/",
        "RULE:a/b/X", "RULE:a\\/b/c" };
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        struct principal_rules *rules = NULL;
        struct out why = { 0 };
        cr_assert_eq(principal_rules_parse(bad[i], &rules, &why), -EINVAL, "%s", bad[i]);
        cr_assert(why.len);
        out_done(&why);
    }
}

static void add(X509_NAME *name, const char *field, int type, const char *text, int set)
{
    cr_assert(
        X509_NAME_add_entry_by_txt(name, field, type, (const unsigned char *)text, -1, -1, set));
}

/* Java 17 prints this subject in the same way. */
TEST(principal_rules, writes_subjects_as_java_does)
{
    X509_NAME *name = X509_NAME_new();
    struct out text = { 0 };
    add(name, "C", MBSTRING_UTF8, "DE", 0);
    add(name, "O", MBSTRING_UTF8, "A, \"B\" + C=d#e", 0);
    add(name, "OU", MBSTRING_UTF8, " lead ", 0);
    add(name, "DC", MBSTRING_UTF8, "x", 0);
    add(name, "UID", MBSTRING_UTF8, "u1", 0);
    add(name, "CN", MBSTRING_UTF8, "a", 0);
    add(name, "OU", MBSTRING_UTF8, "b", -1);
    add(name, "emailAddress", MBSTRING_ASC, "a@b.c", 0);
    principal_subject(name, &text);
    out_bytes(&text, "", 1);
    cr_assert_str_eq((const char *)text.data,
        "1.2.840.113549.1.9.1=#16056140622e63,CN=a+OU=b,UID=u1,DC=x,OU=\\ lead\\ ,"
        "O=A\\, \\\"B\\\" \\+ C\\=d\\#e,C=DE");
    out_done(&text);
    X509_NAME_free(name);
}
