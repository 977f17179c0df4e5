/* The table of the broker's metrics. */
#include "broker/metrics/metrics.h"
#include "tests/test.h"

/* Names are unique, and those of counters, and only they, end in _total. */
TEST(metrics_table, has_valid_names)
{
    for (size_t i = 0; i < METRIC_COUNT; i++) {
        const struct metric *metric = metric_find((enum metric_id)i);
        cr_assert(metric->name && metric->help && *metric->help, "row %zu is missing", i);
        size_t len = strlen(metric->name);
        bool total = len > 6 && strcmp(metric->name + len - 6, "_total") == 0;
        cr_assert_eq(total, metric->type == METRIC_COUNTER, "%s", metric->name);
        cr_assert_null(strpbrk(metric->help, "\\\n"), "%s", metric->name);
        for (size_t j = 0; j < i; j++)
            cr_assert_str_neq(metric->name, metric_find((enum metric_id)j)->name);
    }
}
