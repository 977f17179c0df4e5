/* The reader of JSON objects, compared with one that has no remembered heads and no fast cases. */
#include "processors/sql/language/words.h"
#include "processors/sql/rows/members.h"
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "protocol/formats/json/json.h"
#include "tests/test.h"

#define LONG_NAME "a_name_that_is_longer_than_the_longest_head_that_is_remembered"

enum { COLUMNS = 6, OBJECTS = 400, SEEDS = 100 };

static const char *const names[] = { "n", "text", "real", "sixteen_letters_a", LONG_NAME, "unused",
    "sixteen_letters_b", "other", "\\u006e", "", "N", "TEXT" };
static const enum sql_kind kinds[COLUMNS] = { SQL_BIGINT, SQL_VARCHAR, SQL_DOUBLE, SQL_BIGINT,
    SQL_VARCHAR, SQL_BIGINT };
static const bool used[COLUMNS] = { true, true, true, true, true, false };

#define PICK(random, texts) (texts)[random_below(random, ARRAY_COUNT(texts))]

static void add_value(struct random *random, struct out *json)
{
    static const char *const others[] = { "null", "true", "0", "-7", "1.0", "1e2", "007", "\"12\"",
        "\"\xc3\xa4\"", "\"a\\nb\"", "\"\xff\"", "[1, {\"n\":2}]", "\"! #\x7f\"" };
    uint64_t form = random_below(random, 8);
    if (form == 0) {
        out_text(json, PICK(random, others));
    } else if (form == 1) {
        out_printf(json, "\"%0*d\"", (int)random_below(random, 70), 1);
    } else {
        out_printf(json, "%d", (int)random_between(random, 1, 9));
        for (uint64_t more = random_below(random, 19); more; more--)
            out_printf(json, "%d", (int)random_below(random, 10));
    }
}

/* Write an object. `variety`: once in so many places it has a space, a new name or a wrong byte. */
static void make_object(struct random *random, struct out *json, uint32_t variety)
{
    static const char wrong[] = "\0\t\"\\,:{}0.e \x80";
    json->len = 0;
    out_text(json, random_chance(random, 1, variety) ? " {" : "{");
    for (uint64_t i = 0, count = random_below(random, 6); i < count; i++) {
        const char *space = random_chance(random, 1, variety) ? " " : "";
        out_printf(json, "%s%s\"", space, i ? "," : "");
        if (random_chance(random, 1, variety))
            out_printf(json, "m%d", (int)random_below(random, 1000));
        else
            out_text(json, PICK(random, names));
        out_printf(json, "\"%s:%s", space, random_chance(random, 1, variety) ? "\n" : "");
        add_value(random, json);
    }
    out_text(json, random_chance(random, 1, variety) ? " } " : "}");
    if (random_chance(random, 1, variety))
        json->data[random_below(random, json->len)] = (uint8_t)PICK(random, wrong);
    if (random_chance(random, 1, 2 * variety))
        json->len = random_below(random, json->len);
}

/* Read an object in the plainest way. Returns whether it fits. */
static bool read_plainly(struct bytes json, struct sql_scratch *scratch, struct sql_value *values)
{
    struct json_iter iter;
    struct json_string name;
    if (!json_open(&iter, json_value(json)) || !iter.object)
        return false;
    struct bytes exact[COLUMNS] = { 0 }, similar[COLUMNS] = { 0 };
    for (struct bytes value; json_next(&iter, &name, &value);) {
        for (size_t i = 0; i < COLUMNS; i++) {
            if (json_string_is(&name, bytes_text(names[i])))
                exact[i] = value;
            else if (word_equal(name.raw, names[i]))
                similar[i] = value;
        }
    }
    for (size_t i = 0; i < COLUMNS; i++) {
        struct bytes value = exact[i].data ? exact[i] : similar[i];
        if (used[i] && value.data &&
            !sql_json_read(scratch, value, sql_type_of(kinds[i]), &values[i]))
            return false;
    }
    return true;
}

static void compare(struct sql_members *members, struct bytes text, size_t outcomes[])
{
    struct sql_value found[COLUMNS] = { 0 }, expected[COLUMNS] = { 0 };
    struct sql_scratch scratch = { 0 };
    uint8_t *exact = mem_alloc(text.len + !text.len); /* a sanitizer sees reads after its end */
    struct bytes json = bytes_of(memcpy(exact, text.data, text.len), text.len);
    enum members_outcome outcome = sql_members_read(members, json, &scratch, found);
    bool same = (outcome == MEMBERS_READ) == read_plainly(json, &scratch, expected);
    for (size_t i = 0; i < COLUMNS && outcome == MEMBERS_READ; i++)
        same &= value_same(found[i], expected[i]);
    if (!same)
        cr_assert_fail("outcome %d: %.*s", outcome, (int)json.len, (const char *)json.data);
    outcomes[outcome]++;
    sql_scratch_done(&scratch);
    mem_free(exact);
}

TEST(members, reads_what_a_plain_parser_reads)
{
    struct sql_column columns[COLUMNS];
    struct sql_column_def definitions[COLUMNS];
    const struct sql_relation relation = {
        .columns = columns, .column_count = COLUMNS, .definitions = definitions
    };
    for (size_t i = 0; i < COLUMNS; i++) {
        columns[i] = (struct sql_column){ bytes_text(names[i]), sql_type_of(kinds[i]) };
        definitions[i] = (struct sql_column_def){ .name = columns[i].name };
    }
    size_t outcomes[MEMBERS_MISFIT + 1] = { 0 }, full = 0;
    struct out json = { 0 };
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct random random = random_seeded(seed);
        struct sql_members members = { &relation, used };
        for (size_t i = 0; i < OBJECTS; i++) {
            make_object(&random, &json, seed % 2 ? 4 : 40);
            compare(&members, bytes_of(json.data, json.len), outcomes);
        }
        full += members.head_count == MEMBERS_HEADS_MAX;
        sql_members_done(&members);
    }
    out_done(&json);
    cr_expect(full > 0 && full < SEEDS, "%zu readers had no room for more heads", full);
    for (size_t i = 0; i < ARRAY_COUNT(outcomes); i++)
        cr_expect(outcomes[i] > 20, "outcome %zu came %zu times", i, outcomes[i]);
}
