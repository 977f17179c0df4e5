/* test_config_rules.c - reads settings that Apache Kafka accepts or refuses, and compares the
 * result with the table config_rules.tsv. */
#include <stdio.h>

#include "broker/config/config.h"
#include "protocol/base/mem.h"
#include "tests/test.h"

enum { ROW_SIZE = 512, ROWS_MIN = 130 };

/* Returns the outcome of a start with the settings, in the words that config_rules.tsv uses. */
static const char *outcome_of(const char *settings, struct config_report *report)
{
    static const struct config_machine machine = { .home = "/home/ada" };
    static const char unused[] = "without effect here:";
    struct broker_config config;
    broker_config_init(&config);
    broker_config_set_properties(&config, "f", bytes_text(settings), report);
    if (report->errors.len == 0)
        broker_config_finish(&config, &machine, report);
    broker_config_done(&config);
    out_bytes(&report->errors, "", 1);
    out_bytes(&report->warnings, "", 1);
    const char *warnings = (const char *)report->warnings.data;
    if (report->errors.len > 1)
        return "refused";
    if (!*warnings)
        return "ok";
    return strncmp(warnings, unused, sizeof(unused) - 1) == 0 ? "unused" : "warns";
}

TEST(config_rules, settings_have_the_outcome_in_the_table)
{
    char row[ROW_SIZE];
    size_t rows = 0, wrong = 0;
    FILE *file = fopen(MILLRACE_SOURCE "/tests/unit/broker/config/config_rules.tsv", "r");
    cr_assert_not_null(file);
    while (fgets(row, sizeof(row), file)) {
        struct config_report report = { 0 };
        char kafka[8], expected[16];
        int settings = 0;
        if (*row == '#' || *row == '\n')
            continue;
        cr_assert_eq(sscanf(row, "%7s\t%15s\t%n", kafka, expected, &settings), 2, "%s", row);
        cr_assert(settings && (strcmp(kafka, "ok") == 0 || strcmp(kafka, "no") == 0), "%s", row);
        for (char *at = row + settings; *at; at++)
            if (*at == '\t')
                *at = '\n';
        const char *outcome = outcome_of(row + settings, &report);
        if (strcmp(outcome, expected) != 0) {
            wrong++;
            (void)fprintf(stderr, "%s, not %s: %s%s%s", outcome, expected, row + settings,
                (const char *)report.errors.data, (const char *)report.warnings.data);
        }
        config_report_done(&report);
        rows++;
    }
    (void)fclose(file);
    cr_assert_eq(wrong, 0, "%zu of %zu rows differ", wrong, rows);
    cr_assert_geq(rows, ROWS_MIN);
}
