/* Files of time zones and their rules. sql_duckdb_times.py compares real zones with Python's. */
#include "processors/sql/time/zone_rule.h"
#include "protocol/base/mem.h"
#include "protocol/formats/iso_time.h"
#include "tests/test.h"

static int64_t time_of(const char *text)
{
    struct iso_time time;
    cr_assert_eq(iso_time_read(bytes_text(text), &time), 0);
    return time.ms;
}

TEST(zone, rules_have_all_forms_of_posix)
{
    static const struct {
        const char *rule, *at, *abbreviation;
    } examples[] = {
        { "AAA0BBB,J60/0,J300", "2024-02-29T23:59Z", "AAA" },
        { "AAA0BBB,J60/0,J300", "2024-03-01T00:00Z", "BBB" },
        { "AAA0BBB,59/0,300", "2024-02-29T00:00Z", "BBB" },
        { "<-02>2<-01>,M3.5.0/-1,M10.5.0/0", "2026-03-29T00:59Z", "-02" },
        { "<-02>2<-01>,M3.5.0/-1,M10.5.0/0", "2026-03-29T01:00Z", "-01" },
        { "EST5EDT,0/0,J365/25", "2026-01-01T05:00Z", "EDT" }, /* all year */
    };
    static const char *const invalid[] = { "AAA", "AAA25", "AAA0BBB", "AAA0BBB,M13.1.0,J1", "<A0" };
    struct zone_rule rule;
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        cr_assert(zone_rule_read(bytes_text(examples[i].rule), &rule), "%s", examples[i].rule);
        cr_expect_str_eq(zone_rule_period_at(&rule, time_of(examples[i].at)).abbreviation,
            examples[i].abbreviation, "%s at %s", examples[i].rule, examples[i].at);
    }
    for (size_t i = 0; i < ARRAY_COUNT(invalid); i++)
        cr_expect_not(zone_rule_read(bytes_text(invalid[i]), &rule), "%s", invalid[i]);
}

TEST(zone, a_damaged_file_is_refused_or_harmless)
{
    uint8_t file[8192];
    FILE *stream = fopen("/usr/share/zoneinfo/Australia/Lord_Howe", "rb");
    cr_assert(stream, "tzdata is not installed");
    size_t len = fread(file, 1, sizeof(file), stream);
    cr_assert_eq(fclose(stream), 0);
    for (size_t i = 0; i < len; i++) {
        cr_assert_null(zone_parse(bytes_text("A"), bytes_of(file, i)), "%zu bytes", i);
        file[i] ^= 0x81;
        struct zone *zone = zone_parse(bytes_text("A"), bytes_of(file, len));
        file[i] ^= 0x81;
        for (int64_t side = -1; zone && side <= 1; side++) {
            int64_t instant = side * ZONE_TIME_MAX;
            cr_assert_leq(zone_first_reached(zone, zone_reached(zone, instant)), instant);
        }
        mem_free(zone);
    }
}

TEST(zone, without_tzdata_only_offsets_are_zones)
{
    char error[ZONE_ERROR_SIZE];
    cr_assert_eq(setenv("TZDIR", MILLRACE_SOURCE "/tests", 1), 0);
    cr_assert_null(zone_load(bytes_text("Europe/Berlin"), error));
    cr_expect(strstr(error, "needs tzdata"), "%s", error);
    struct zone *zone = zone_load(bytes_text("UTC-03:30"), error);
    cr_assert(zone);
    cr_expect_eq(zone_local(zone, 0), -210 * 60000);
    mem_free(zone);
}
