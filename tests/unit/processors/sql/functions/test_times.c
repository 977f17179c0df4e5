/* The types of times, their literals, operators and functions. */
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
    sql_topics_add(&topics, "t", 0, 1000, NULL,
        "{\"d\":\"2024-02-29\",\"c\":\"23:30:05.25\",\"days\":-1,\"ms\":1500,\"big\":20260131,"
        "\"at\":\"2026-03-07T15:04:05.678Z\",\"zone\":\"Asia/Kolkata\"}");
    for (size_t i = 0; i < count; i++) {
        char *script = mem_printf("CREATE STREAM t (d DATE, c TIME, days DATE, ms TIME, big DATE,"
                                  " at TIMESTAMP, zone VARCHAR); SELECT %s FROM t",
            examples[i].items);
        char *row = sql_test_select(&topics, script, ENGINE_ANY, 0);
        row[strcspn(row, "\n")] = '\0';
        if (strncmp(examples[i].row, "error: ", 7) == 0)
            cr_expect(strstr(row, examples[i].row + 7), "%s\n%s", examples[i].items, row);
        else
            cr_expect_str_eq(row, examples[i].row, "%s\n%s", examples[i].items, row);
        mem_free(row);
        mem_free(script);
    }
    sql_topics_done(&topics);
}

TEST(times, dates_and_times_are_read_and_cast)
{
    static const struct example examples[] = {
        { "d, c, days, ms", "2024-02-29|23:30:05.250|1969-12-31|00:00:01.500" },
        { "CAST(at AS DATE), CAST(at AS TIME), CAST(d AS TIMESTAMP)",
            "2026-03-07|15:04:05.678|2024-02-29T00:00:00.000Z" },
        { "CAST(TO_TIMESTAMP(-1) AS DATE), CAST(TO_TIMESTAMP(-1) AS TIME)",
            "1969-12-31|23:59:59.999" },
        { "CAST('2026-01-01 23:00:00-05:00' AS DATE)", "2026-01-01" },
        { "CAST('14 months' AS INTERVAL YEAR TO MONTH)", "1 year 2 months" },
        { "d < at, d = '2024-02-29', c > '23:30', EXTRACT(YEAR FROM d)", "true|true|true|2024" },
        { "CAST(5 AS DATE)", "error: can't convert" },
        { "d = '2023-02-29'", "error: is not a DATE" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}
