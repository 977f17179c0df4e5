/* Queries over files of the user: csv('path') and json_lines('path'). */
#include <fcntl.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

struct example {
    const char *text, *query, *rows; /* $ in the query is the path */
    size_t len;                      /* of a text with zero bytes; otherwise 0 */
};

/* Return a query or a result with `by` in place of each `$`. */
static char *with_path(const char *text, const char *by)
{
    struct out out = { 0 };
    for (; *text; text++) {
        if (*text == '$')
            out_text(&out, by);
        else
            out_bytes(&out, text, 1);
    }
    char *result = mem_strndup((const char *)out.data, out.len);
    out_done(&out);
    return result;
}

static void check_rows(const struct sql_topics *topics, const struct example *example,
    const char *path, enum sql_engine engine)
{
    char *query = with_path(example->query, path), *expected = with_path(example->rows, path);
    char *rows = sql_test_select(topics, query, engine, 0);
    cr_expect_str_eq(rows, expected, "engine %d, %.200s\n%s", engine, example->text, rows);
    mem_free(rows);
    mem_free(expected);
    mem_free(query);
}

/* Run each query by both engines over a file with the text. */
static void check_examples(const struct example *examples, size_t count)
{
    char path[] = "/tmp/select_files_XXXXXX";
    struct sql_topics topics;
    sql_topics_init(&topics);
    int fd = mkstemp(path);
    cr_assert(fd >= 0);
    for (size_t i = 0; i < count; i++) {
        size_t len = examples[i].len ? examples[i].len : strlen(examples[i].text);
        cr_assert_eq(ftruncate(fd, 0), 0);
        cr_assert_eq(pwrite(fd, examples[i].text, len, 0), (ssize_t)len);
        check_rows(&topics, &examples[i], path, ENGINE_SCAN);
        check_rows(&topics, &examples[i], path, ENGINE_OPERATORS);
    }
    (void)close(fd);
    (void)unlink(path);
    sql_topics_done(&topics);
}
#define CHECK_EXAMPLES(examples) check_examples((examples), ARRAY_COUNT(examples))

TEST(select_files, reads_csv_as_people_save_it)
{
    static const char plain[] = "name,n\nAnn,1\nBob,2\n",
                      all[] = "SELECT name, n + 1 FROM csv('$')", rows[] = "Ann|2\nBob|3\n";
    static const char utf16[] = "\xff\xfen\0a\0m\0e\0;\0n\0\r\0\n\0\xc4\0;\0001\0";
    static const struct example examples[] = {
        { plain, all, rows },
        { "\xef\xbb\xbfname;n\r\nAnn;1\r\n\r\n;\r\nBob;2", all, rows },
        { "name\tn\rAnn\t1\rBob\t2\r", all, rows },
        { "sep=|\n\"name\"| n \n\"Ann\"|1|\nBob|\"2\"\n\n", all, rows },
        { utf16, all, "\xc3\x84|2\n", sizeof(utf16) - 1 },
        { "a,b\n\"x, \"\"y\"\"\nz\",\n\"\",5\"\n", "SELECT a, b, _offset FROM csv('$')",
            "x, \"y\"\nz|NULL|2\n|5\"|4\n" },
        { "1,2.5\n3,\n", "SELECT SUM(column1), MAX(column2) FROM csv('$')", "4|2.5\n" },
        { "a,a,,\n1,2,3,4\n", "SELECT a, a_2, column3, column4 FROM csv('$')", "1|2|3|4\n" },
        { "People;;\nname;n;\nAnn;1;\n", "SELECT * FROM csv('$')", "Ann|1\n" },
        { "a\n1\n", "SELECT COUNT(*) FROM csv('$')", "1\n" },
    };
    CHECK_EXAMPLES(examples);
}

/* Quotes and line ends at the borders of blocks are as good as others. */
TEST(select_files, reads_blocks)
{
    enum { ROWS = 30000 };
    struct out text = { 0 };
    out_text(&text, "\na,b\r\n");
    for (int i = 0; i < ROWS; i++)
        out_printf(&text, "%d,\"%.*s\r\n\"\"%d\"\"\"\r\n", i, i % 11, "abcdefghijk", i);
    *out_add(&text, 1) = '\0';
    const struct example examples[] = {
        { (const char *)text.data,
            "SELECT COUNT(*), SUM(a), COUNT(DISTINCT b), SUM(LENGTH(b)), MAX(_offset), "
            "COUNT(*) FILTER (WHERE _offset = 2 * a + 3) FROM csv('$')",
            "30000|449985000|30000|408878|60001|30000\n" },
    };
    CHECK_EXAMPLES(examples);
    out_done(&text);
}

TEST(select_files, finds_types_in_all_rows)
{
    static const struct example examples[] = {
        { "a,b,c,d,e,f\n1,1,007,TRUE,2026-01-31,12345678901234567890\n2,1.5,8,false,,1\n",
            "SELECT a / 2, b / 2, c || '', NOT d, EXTRACT(MONTH FROM e), f || '' FROM csv('$')",
            "0|0.5|007|false|1|12345678901234567890\n1|0.75|8|true|NULL|1\n" },
        { "a\n1\n2\nx\n", "SELECT a || '!' FROM csv('$') WHERE a = '2'", "2!\n" },
        { "{\"a\":1,\"b\":{\"c\":\"x\"}}\n\n{\"a\":2.5}\r\n",
            "SELECT a * 2, b.c FROM json_lines('$')", "2.0|x\n5.0|NULL\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(select_files, finds_the_header)
{
    static const char all[] = "SELECT name, n + 1 FROM csv('$')", rows[] = "Ann|2\nBob|3\n";
    static const struct example examples[] = {
        { "People\nname,n\nAnn,1\nBob,2\n", all, rows },
        { "People, \"all\" of them\nMay 2026\n\nname;n;x;y\nAnn;1;;\nBob;2;;\n", all, rows },
        { "People,\n,\nname,n\nAnn,1\nBob,2\n", all, rows },
        { "# made by a program\nname\tn\nAnn\t1\nBob\t2\n\x1a", all, rows },
        { "name, n\n\"Ann\", 1\nBob, \"2\"\n", all, rows },
        { "name,n\nAnn,1\nname,n\nBob,2\n", all, rows },
        { "a:b\nc:d\nname:n\nAnn:1\nBob:2", "SELECT * FROM csv('$', delimiter = ':', skip = 2)",
            "Ann|1\nBob|2\n" },
        { "Ann,1\nBob,2\n", "SELECT SUM(column2) FROM csv('$')", "3\n" },
        { "Ann,x\nBob,y\n", "SELECT COUNT(*) FROM csv('$', header = false)", "2\n" },
        { "Ann,,\nBob,5,1\n", "SELECT COUNT(*) FROM csv('$', header = false)", "2\n" },
        { "Ann,NA\nBob,5\n", "SELECT COUNT(*) FROM csv('$')", "2\n" },
        { "land,2025,2026\nIE,1,2\n", "SELECT \"2026\" FROM csv('$')", "2\n" },
        { ",a\n0,x\n1,y\n", "SELECT column1, a FROM csv('$')", "0|x\n1|y\n" },
        { "name\nSmith, John\nDoe, Jane\n", "SELECT * FROM csv('$')",
            "error: $, line 2: the row has more cells than the 1 of the first row: ' John'; "
            "skip = n skips a title of n lines" },
        { "id,n\n1,2\nPrinted in May\n", "SELECT * FROM csv('$')",
            "error: $, line 3: this looks like a note, not a row: delete it, or write text = "
            "true" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(select_files, reads_numbers_as_people_write_them)
{
    static const char sum[] = "SELECT SUM(a) FROM csv('$')";
    static const struct example examples[] = {
        { "a,b\n9,NA\nNA,DE\n\"\",\n120,\n", "SELECT MAX(a), COUNT(a), MAX(b) FROM csv('$')",
            "120|2|NA\n" },
        { "a;b\n1,5;x\n1.234,25;y\n", sum, "1235.75\n" },
        { "a,b\n\"1,234.5\",x\n-.5,y\n", sum, "1234.0\n" },
        { "a;b\n1 234;x\n1'000;y\n\xe2\x88\x92"
          "4;z\n",
            sum, "2230\n" },
        { "a;b\n1.250;0,5\n", sum, "1250\n" },
        { "a;b\n1.250;x\n", sum, "1.25\n" },
        { "a;b\n1,250;x\n", "SELECT b FROM csv('$')", "x\n" },
        { "a;b\n1;x\n1,250;x\n", sum,
            "error: $, line 3: 1,250 in the column a is ambiguous: write decimal = '.' or "
            "decimal = ',' after the path" },
        { "a;b\n1,250;x\n", "SELECT a FROM csv('$', decimal = ',')", "1.25\n" },
        { "a\n12345678901234567.89\n0.01\n", sum, "12345678901234567.90\n" },
        { "a\n99999999999999.99\n", sum, "99999999999999.99\n" },
        { "a\n0.30000000000000004\n", "SELECT a * 3 FROM csv('$')", "0.9000000000000001\n" },
        { "ip,a\n192.168.100.200,1.250\n", "SELECT * FROM csv('$')", "192.168.100.200|1.25\n" },
        { "a\n1\n1e400\n", "SELECT MAX(a) FROM csv('$')", "1e400\n" },
        { "{\"\":4,\"a\":9007199254740993}\n{\"a\":0.5}", "SELECT SUM(a) FROM json_lines('$')",
            "9007199254740993.5\n" },
        { "a\n-999\n1\n", "SELECT SUM(a) FROM csv('$', missing = '-999')", "1\n" },
        { "a\n1.50\n", "SELECT a FROM csv('$', text = true)", "1.50\n" },
        { "{\"a\":18446744073709551615}\n{\"a\":1}", "SELECT SUM(a) FROM json_lines('$')",
            "18446744073709551616\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(select_files, reads_dates_as_people_write_them)
{
    static const char last[] = "SELECT MAX(a) FROM csv('$')", day[] = "2026-02-01T00:00:00.000Z\n";
    static const struct example examples[] = {
        { "a\n31.01.2026\n1.2.2026\n", last, day },
        { "a\n1/31/2026\n2/1/2026\n", last, day },
        { "a\n2026/01/31\n2026/2/1\n", last, day },
        { "a\n31-Jan-2026\n\"February 1, 2026\"\n", last, day },
        { "a\n1/31/2026 12:05 AM\n1/31/2026 1:02:03 pm\n", last, "2026-01-31T13:02:03.000Z\n" },
        { "a,b\n01/02/2026,31/01/2026\n", last, day },
        { "a\n01/02/2026\n", last,
            "error: $, line 2: 01/02/2026 in the column a is ambiguous: write dates = 'dmy' or "
            "dates = 'mdy' after the path" },
        { "a\n02/01/26\n", "SELECT a FROM csv('$', dates = 'mdy')", day },
        { "a\n30.02.2026\n1.2.3\n", last, "30.02.2026\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(select_files, names_the_place_of_a_mistake)
{
    static const struct example examples[] = {
        { "a,b\n1,2\n\n1,2,3\n", "SELECT * FROM csv('$')",
            "error: $, line 4: the row has more cells than the 2 of the first row: '3'; skip = n "
            "skips a title of n lines" },
        { "a\n1\n\"x\n2\n", "SELECT * FROM csv('$')",
            "error: $, line 3: a closing quote is missing" },
        { "a\n\"x\"y\n", "SELECT * FROM csv('$')",
            "error: $, line 2: a cell has text after its closing quote" },
        { "a\nx\xe4\n", "SELECT * FROM csv('$')",
            "error: $, line 2: the text is not valid UTF-8: save the file as UTF-8" },
        { "{\"a\":1}\n[\n", "SELECT * FROM json_lines('$')",
            "error: $, line 2: this is no JSON object; each line must have a whole one" },
        { "\n", "SELECT * FROM csv('$')", "error: $ has no rows" },
        { "", "SELECT * FROM csv('$/x')", "error: can't read $/x: Not a directory" },
        { "", "SELECT * FROM csv('/tmp')", "error: can't read /tmp: Is a directory" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(select_files, reads_none_without_permission)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    topics.source.reads_files = false;
    char *rows = sql_test_select(&topics, "SELECT * FROM csv('/etc/hostname')", ENGINE_ANY, 0);
    cr_expect_str_eq(rows, "error: this query may not read files", "%s", rows);
    mem_free(rows);
    sql_topics_done(&topics);
}
