/* Hiding the passwords of URLs. */
#include "protocol/text/url_passwords.h"

#include "protocol/base/mem.h"
#include "tests/test.h"

static void expect(const char *text, const char *shown)
{
    char *copy = url_passwords_hide(mem_strdup(text));
    cr_expect_str_eq(copy, shown);
    cr_expect_str_eq(url_passwords_hide(copy), shown, "a second time: %s", copy);
    mem_free(copy);
}

TEST(url_passwords, user_and_password_are_hidden)
{
    expect("http://ada:secret@host:8081/a", "http://***@host:8081/a");
    expect("from https://token@host: no", "from https://***@host: no");
    expect("amqp://:secret@[::1]:5672", "amqp://***@[::1]:5672");
    expect("a://b:c@d e://f:g@h", "a://***@d e://***@h");
    expect("a://b@c", "a://*@c");
    expect("(a='http://h:1', b='http://me:it''s@h', c='a@b')",
        "(a='http://h:1', b='http://***@h', c='a@b')");
}

TEST(url_passwords, a_password_needs_no_escapes)
{
    static const char *const passwords[] = { "a/b+c=", "p@ss", "a#b?c", "it's", "two words", "12/3",
        "a:b", "a',b", "a\"b", "gr\xc3\xbcn" };
    for (size_t i = 0; i < ARRAY_COUNT(passwords); i++) {
        char *text = mem_printf("at https://ada:%s@host/keys and", passwords[i]);
        expect(text, "at https://***@host/keys and");
        mem_free(text);
    }
    expect("https://ada@example.com:secret@host", "https://***@host");
}

TEST(url_passwords, a_url_may_be_cut_off)
{
    expect("found 'https://ada:secr", "found 'https://ada:***");
}

TEST(url_passwords, secret_parameters_are_hidden)
{
    expect("jdbc:postgresql://h/db?user=ada&password=secret&ssl=true x",
        "jdbc:postgresql://h/db?user=ada&password=***&ssl=true x");
    expect("sqlserver://h:1433;Password=secret;a=b", "sqlserver://h:1433;Password=***;a=b");
    expect("('https://h/?api_key=secret')", "('https://h/?api_key=***')");
}

TEST(url_passwords, other_texts_stay)
{
    static const char *const texts[] = { "", "://", "a@b", "http://", "http://host:", "a?key=b",
        "PLAINTEXT://:9092,SSL://[::1]:9093 of a@b", "'x' is not NAME://HOST:PORT",
        "https://host/@ada?page=2", "file:///a:b@c", "http://host:80/keys: no a@b",
        "User:spiffe://example.com/a@b" };
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        expect(texts[i], texts[i]);
}
