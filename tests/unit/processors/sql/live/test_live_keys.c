/* The keys and the layout of the records that continuous queries write. */
#include <errno.h>

#include "processors/sql/language/token.h"
#include "processors/sql/live/module.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

#define DECLARATIONS                                                                               \
    "CREATE STREAM s (k VARCHAR, v BIGINT, w BIGINT);"                                             \
    "CREATE TABLE t (k VARCHAR PRIMARY KEY, v BIGINT);"
#define NUMBER   "ROW_NUMBER() OVER (PARTITION BY k ORDER BY v DESC)"
#define NUMBERED "(SELECT k, v, " NUMBER " AS rn FROM s)"

static void fill(struct sql_topics *topics)
{
    sql_topics_init(topics);
    sql_topics_add(topics, "s", 0, 1000, "a", "{\"k\":\"x\",\"v\":1}");
    sql_topics_add(topics, "s", 0, 1001, "a", "{\"k\":\"x\",\"v\":2}");
}

TEST(live_keys, let_joins_find_first_rows)
{
#define FOUND "o a {\"v\":2}\n"
    static const char *const examples[][3] = {
        { "SELECT k, v FROM s QUALIFY " NUMBER " = 1", "", FOUND },
        { "SELECT * FROM " NUMBERED " WHERE rn = 1", "", FOUND },
        { "SELECT k, v FROM (SELECT DISTINCT k, v FROM s) QUALIFY " NUMBER " = 1", "", FOUND },
        { "SELECT k, v, rn AS n FROM " NUMBERED " WHERE rn <= 2", "AND h.n = s.v",
            "o a {\"v\":1}\n" },
        { "SELECT * FROM " NUMBERED " WHERE rn <= 2", "", "the whole PRIMARY KEY" },
        { "SELECT k, v FROM " NUMBERED " WHERE rn <= 2", "", "has no PRIMARY KEY" },
        { "SELECT k, v FROM s GROUP BY k, v, k", "AND h.v = s.v", "has no PRIMARY KEY" },
    };
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        struct sql_topics topics, written;
        struct out declaration = { 0 };
        struct sql_error error = { 0 };
        fill(&topics);
        fill(&written);
        char *first = mem_printf(DECLARATIONS "CREATE TABLE h AS %s", examples[i][0]);
        cr_assert_eq(sql_module_check(bytes_text(first), &declaration, &error), 0, "%s", first);
        cr_assert_null(sql_test_live_to(&topics, first, &written));
        char *join = mem_printf(DECLARATIONS
            "%.*s; CREATE STREAM o AS SELECT h.v FROM s LEFT JOIN h ON h.k = s.k %s",
            (int)declaration.len, (const char *)declaration.data, examples[i][1]);
        char *records = sql_test_live(&written, join, FORM_TABLE);
        cr_expect(strstr(records, examples[i][2]), "%s\n%s", first, records);
        mem_free(records);
        mem_free(join);
        mem_free(first);
        out_done(&declaration);
        sql_topics_done(&written);
        sql_topics_done(&topics);
    }
}

TEST(live_keys, follow_the_target_and_the_dialect)
{
    static const char *const examples[][2] = {
        { "INSERT INTO t SELECT k, v FROM s QUALIFY " NUMBER " = 1",
            "t x {\"k\":\"x\",\"v\":2}\n" },
        { "INSERT INTO t SELECT k, v FROM s QUALIFY " NUMBER " <= 2", "tell its rows apart" },
        { "INSERT INTO t SELECT k, SUM(v) v FROM s GROUP BY k, w", "tell its rows apart" },
        { SQL_DIALECT_7 " CREATE TABLE h AS SELECT k, v FROM " NUMBERED " WHERE rn = 1",
            "h {\"k\":\"x\",\"rn\":1} {\"k\":\"x\",\"v\":2}\n" },
    };
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        char *script = mem_printf(DECLARATIONS "%s", examples[i][0]);
        char *records = sql_test_live(&topics, script, FORM_TABLE);
        cr_expect(strstr(records, examples[i][1]), "%s\n%s", script, records);
        mem_free(records);
        mem_free(script);
    }
    sql_topics_done(&topics);
}

TEST(live_keys, keep_old_records_readable)
{
#define COUNTS(with, keys)    "TABLE o " with " AS SELECT " keys ", COUNT(*) n FROM s GROUP BY k"
#define ROWS(format, columns) "STREAM o WITH (format = " format ") AS SELECT " columns " FROM s"
#define CELLS(keys)                                                                                \
    "TABLE o WITH (key_format = 'delimited') AS SELECT " keys " FROM s GROUP BY v, w"
    static const char *const examples[][3] = {
        { COUNTS("", "k"), COUNTS("WITH (key_format = 'json')", "k"), "of the keys" },
        { COUNTS("", "k"), COUNTS("WITH (key_format = 'text')", "k") },
        { CELLS("v, w"), CELLS("w, v"), "of the keys" },
        { "TABLE o AS SELECT k, rn FROM " NUMBERED " WHERE rn <= 2",
            "TABLE o AS SELECT k, rn AS n FROM " NUMBERED " WHERE rn <= 2", "of the keys" },
        { ROWS("'protobuf_nosr'", "v, w"), ROWS("'protobuf_nosr'", "w, v"), "by position" },
        { ROWS("'protobuf_nosr'", "v"), ROWS("'protobuf_nosr'", "v, w") },
        { ROWS("'delimited'", "v, w"), ROWS("'delimited'", "w, v"), "by position" },
        { ROWS("'delimited'", "v, w"), ROWS("'delimited'", "v"), "by position" },
        { ROWS("'delimited'", "v, w"), ROWS("'delimited'", "v AS u, w * 2 AS w, k") },
        { ROWS("'delimited'", "v, w"), ROWS("'delimited', delimiter = ';'", "v, w"), "format" },
        { ROWS("'avro'", "v, w"), ROWS("'avro'", "w, v"), "by position" },
        { ROWS("'avro'", "v"), ROWS("'avro'", "v, w"), "by position" },
        { ROWS("'json'", "v"), ROWS("'json', wrap_single_value = false", "v"), "format" },
        { ROWS("'json'", "v, w"), ROWS("'json'", "w, v") },
    };
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        struct out refusal = { 0 };
        struct sql_error error = { 0 };
        const char *cause = examples[i][2];
        char *before = mem_printf(DECLARATIONS "CREATE %s", examples[i][0]);
        char *after = mem_printf(DECLARATIONS "CREATE %s", examples[i][1]);
        int r = sql_module_check_change(bytes_text(before), bytes_text(after), &refusal, &error);
        *out_add(&refusal, 1) = '\0';
        cr_expect_eq(r, cause ? -EEXIST : 0, "%s: %s", after, error.text);
        cr_expect(!cause || strstr((char *)refusal.data, cause), "%s: %s", after, refusal.data);
        out_done(&refusal);
        mem_free(before);
        mem_free(after);
    }
}
