/* test_copy_map.c - the translation of offsets by `millrace mirror`. */
#include "tools/mirror/copy_map.h"

#include <errno.h>

#include "tests/test.h"

static int read_text(struct copy_map *map, const char *text, bool back)
{
    json_t *record = json_loads(text, 0, NULL);

    cr_assert_not_null(record, "%s", text);
    int r = copy_map_read(map, record, back);
    json_decref(record);
    return r;
}

TEST(copy_map, translates_to_the_next_copied_record)
{
    static const int64_t sources[] = { 3, 4, 7, 8, 9 }, targets[] = { 0, 1, 2, 4, 5 };
    static const int64_t expected[] = { 0, 0, 0, 0, 1, 2, 2, 2, 4, 5, -1, -1 };
    struct copy_map map = { 0 };

    cr_assert_eq(copy_map_translate(&map, 0, -1), -1);
    for (size_t i = 0; i < ARRAY_COUNT(sources); i++)
        copy_map_add(&map, (struct offset_run){ sources[i], targets[i], 1 });
    cr_assert_eq(map.count, 3);
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++)
        cr_assert_eq(copy_map_translate(&map, (int64_t)i, -1), expected[i], "offset %zu", i);
    cr_assert_eq(copy_map_end(&map).source, 10);
    cr_assert_eq(copy_map_end(&map).target, 6);
    copy_map_done(&map);
}

TEST(copy_map, joins_the_copies_of_both_directions)
{
    struct copy_map map = { 0 };

    cr_assert_eq(read_text(&map, "{\"generation\":0,\"runs\":[[20,15,5]]}", false), 0);
    cr_assert_eq(read_text(&map, "{\"generation\":0,\"runs\":[[2,0,10]]}", true), 0);
    cr_assert_eq(copy_map_sort(&map), 0);
    json_t *runs = copy_map_as_json(&map, 0, map.count);
    json_t *expected = json_loads("[[0,2,10],[20,15,5]]", 0, NULL);
    cr_assert(json_equal(runs, expected));
    json_decref(runs);
    json_decref(expected);
    copy_map_done(&map);
}

TEST(copy_map, keeps_only_the_newest_generation)
{
    struct copy_map map = { 0 };

    cr_assert_eq(read_text(&map, "{\"generation\":0,\"runs\":[[0,0,9]]}", false), 0);
    cr_assert_eq(read_text(&map, "{\"generation\":1,\"runs\":[[5,0,2]]}", false), 0);
    cr_assert_eq(read_text(&map, "{\"generation\":0,\"runs\":[[9,9,9]]}", true), 0);
    cr_assert_eq(copy_map_sort(&map), 0);
    cr_assert_eq(map.count, 1);
    cr_assert_eq(copy_map_translate(&map, 6, -1), 1);
    copy_map_done(&map);
}

TEST(copy_map, refuses_damaged_records_and_overlapping_runs)
{
    static const char *const damaged[] = { "{\"runs\":[]}", "{\"generation\":0}",
        "{\"generation\":0,\"runs\":[[1,2]]}", "{\"generation\":0,\"runs\":[[-1,2,3]]}",
        "{\"generation\":0,\"runs\":[[1,2,0]]}",
        "{\"generation\":0,\"runs\":[[1,2,9223372036854775807]]}" };
    struct copy_map map = { 0 };

    for (size_t i = 0; i < ARRAY_COUNT(damaged); i++)
        cr_assert_eq(read_text(&map, damaged[i], false), -EBADMSG, "%s", damaged[i]);
    cr_assert_eq(read_text(&map, "{\"generation\":0,\"runs\":[[0,0,5],[5,4,1]]}", false), 0);
    cr_assert_eq(copy_map_sort(&map), -EBADMSG);
    copy_map_done(&map);
}
