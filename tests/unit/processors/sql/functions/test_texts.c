/* Functions of texts, URLs, JSON, arrays and maps that DuckDB lacks or defines otherwise, and the
 * limits of all. sql_duckdb_functions.py compares the others. */
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

/* A SELECT list, and its row. After "error: " comes a part of the message. */
struct example {
    const char *items, *row;
};

static void check_examples(const struct example *examples, size_t count)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    for (size_t i = 0; i < count; i++) {
        char *query = mem_printf("SELECT %s", examples[i].items);
        char *row = sql_test_select(&topics, query, ENGINE_ANY, 0);
        row[strcspn(row, "\n")] = '\0';
        if (strncmp(examples[i].row, "error: ", 7) == 0)
            cr_expect(strstr(row, examples[i].row + 7), "%s\n%s", query, row);
        else
            cr_expect_str_eq(row, examples[i].row, "%s\n%s", query, row);
        mem_free(row);
        mem_free(query);
    }
    sql_topics_done(&topics);
}
#define CHECK_EXAMPLES(examples) check_examples((examples), ARRAY_COUNT(examples))

TEST(texts, positions_and_parts)
{
    static const struct example examples[] = {
        { "INSTR('änänän', 'än', 2), INSTR('änänän', 'än', 1, 3), INSTR('änänän', 'än', -3), "
          "INSTR('änänän', 'än', -1, 3), INSTR('a', 'a', 0), INSTR('a', 'a', -2)",
            "3|5|3|1|0|0" },
        { "LOCATE('b', 'abab'), LOCATE('b', 'abab', 3), LOCATE('b', 'ab', -1), LOCATE('', 'ab', 3)",
            "2|4|0|3" },
        { "SUBSTR('abc', -9223372036854775808), SUBSTR('abc', 2, 9223372036854775807), "
          "SUBSTR('abc', -9223372036854775808, 9223372036854775807), SUBSTR('abc', 2, -1)",
            "abc|bc|ab|" },
        { "OVERLAY('aäbc' PLACING 'XY' FROM 2), OVERLAY('abc' PLACING 'X' FROM 2 FOR 0), "
          "OVERLAY('abc', 'X', 9)",
            "aXYc|aXbc|abcX" },
        { "SUBSTRING_INDEX('a.b.c', '.', 2), SUBSTRING_INDEX('a.b.c', '.', -2), "
          "SUBSTRING_INDEX('a.b', '.', 5), SUBSTRING_INDEX('a.b', '.', 0)",
            "a.b|b.c|a.b|" },
        { "INITCAP('éCOLE d''été a-b'), LPAD('a', 3), LEVENSHTEIN('ä', 'a')",
            "École D'été A-b|  a|1" },
        { "MASK('Aä 1'), MASK('Aä 1', '*', NULL, '0', NULL), MASK_LEFT('äbc', 2), "
          "MASK_RIGHT('äbc', 9), MASK_KEEP_LEFT('äbc', 1), MASK_KEEP_RIGHT('äbc', 1)",
            "Xx-n|*ä 0|xxc|xxx|äxx|xxc" },
        { "TRIM(leading), TRIM(both || ' ') FROM (SELECT ' a' AS leading, 'b' AS both)", "a|b" },
        { "REGEXP_REPLACE('a', '(a)', '\\$$1'), 'a' REGEXP 'A|a', REGEXP_LIKE(REPEAT('ab', 9999), "
          "'^(a|b)*$')",
            "$a|true|true" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(texts, encodings_and_urls)
{
    static const struct example examples[] = {
        { "FROM_BYTES(TO_BYTES('c3A4', 'hex'), 'utf8'), FROM_BYTES(TO_BYTES('a', 'ascii'), "
          "'base64'), HEX(UNHEX('123')), HEX(UNBASE64('/w=='))",
            "ä|YQ==|0123|FF" },
        { "LEFT(SHA2('abc', 224), 8), LEFT(SHA2('abc', 0), 8), LEFT(SHA2('abc', 384), 8), "
          "LEFT(SHA512('abc'), 8)",
            "23097d22|ba7816bf|cb00753f|ddaf35a1" },
        { "URL_EXTRACT_PROTOCOL(u), URL_EXTRACT_HOST(u), URL_EXTRACT_PORT(u), URL_EXTRACT_PATH(u), "
          "URL_EXTRACT_QUERY(u), URL_EXTRACT_FRAGMENT(u), URL_EXTRACT_PARAMETER(u, 'a b'), "
          "URL_EXTRACT_PARAMETER(u, 'e'), PARSE_URL(u, 'QUERY', 'q'), PARSE_URL(u, 'USERINFO') "
          "FROM (SELECT 'https://u:p@[::1]:80/%C3%A4+?e&q=%26&a+b=c+d#f' AS u)",
            "https|[::1]|80|/ä+|e&q=&&a+b=c+d|f|c d|NULL|%26|u:p" },
        { "URL_EXTRACT_HOST('a.example/x'), URL_EXTRACT_PORT('http://a'), URL_EXTRACT_PATH('a b'), "
          "URL_EXTRACT_HOST('http://a:x/'), URL_EXTRACT_PATH('http://a?/')",
            "NULL|NULL|NULL|NULL|" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(texts, json_arrays_and_maps)
{
    static const struct example examples[] = {
        { "'{\"$ref\":1}'->>'$ref', '{\"$.a\":1,\"a\":2}'->>'$.a', '{'->>'$.a', "
          "GET_JSON_OBJECT('{\"a.b\":[3]}', '$[''a.b''][0]'), JSON_ITEMS('[1, \"a\"]')",
            "1|1|NULL|3|[\"1\",\"\\\"a\\\"\"]" },
        { "JSON_VALUE('{\"a\":\"5\"}', 'lax $.a' RETURNING BIGINT) + 1", "6" },
        { "('{\"\\u0061' || REPEAT('b', 600) || '\":1}')->>('a' || REPEAT('b', 600))", "1" },
        { "j->>a, j->>(k) FROM (SELECT '{\"a\":1,\"b\":2}' AS j, 'b' AS k)", "1|2" },
        { "'{}'->>k FROM (SELECT 'b' AS k)", "error: write 'k' for the member" },
        { "JSON_VALUE('[]', '$[*]')", "error: no wildcards" },
        { "SEQUENCE(3, 1), SLICE([1, 2, 3], 2, 2), ARRAY_JOIN([1, NULL]), "
          "ARRAY_JOIN([1, NULL], '-', '?'), ARRAY_PREPEND([1], 0.5), CONCAT_WS('-', [1, 2], 3)",
            "[3,2,1]|[2]|1|1-?|[0.5,1.0]|1-2-3" },
        { "MAP_UNION(MAP('a', 1, 'b', 1), NULL, MAP('b', 2.5)), ENTRIES(MAP('a', 1), TRUE), "
          "MAP_ENTRIES(MAP('a', 1))[1].value, ELEMENT_AT([1, 2], -1), SIZE(MAP('a', 1))",
            "{\"a\":1.0,\"b\":2.5}|[{\"K\":\"a\",\"V\":1}]|1|2|1" },
        { "SPLIT_TO_MAP('b=1|c|a=2=3', '|', '='), STR_TO_MAP('b:,c', ',', ':')",
            "{\"a\":\"2=3\",\"b\":\"1\"}|{\"b\":\"\",\"c\":null}" },
        { "ARRAY_CONCAT(1, 2)", "error: needs values of a type ARRAY" },
        { "FLATTEN([1])", "error: array of arrays" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(texts, bad_input_and_limits_fail_the_row)
{
    static const struct example examples[] = {
        { "REPEAT('ab', 9223372036854775807)", "error: longer than 64 MiB" },
        { "SEQUENCE(-9223372036854775808, 9223372036854775807)", "error: more than 1000000" },
        { "SEQUENCE(1, 2, 0)", "error: step" },
        { "LEVENSHTEIN(REPEAT('a', 20000), REPEAT('b', 20000))", "error: too long" },
        { "TRANSLATE(REPEAT('a', 50000), REPEAT('b', 50000), '')", "error: too long" },
        { "CHR(55296)", "error: not the code" },
        { "FROM_BASE64('/w==')", "error: not valid UTF-8" },
        { "UNHEX('xy')", "error: not hexadecimal" },
        { "URL_DECODE('%4')", "error: two hexadecimal digits" },
        { "'a' LIKE 'a' ESCAPE 'ab'", "error: ESCAPE" },
        { "AS_MAP(['a'], [1, 2])", "error: 1 keys for 2 values" },
        { "MAP(NULL, 1)", "error: is NULL" },
        { "STR_TO_MAP('a', '|', '=')", "error: no regular expressions" },
    };
    CHECK_EXAMPLES(examples);
}
