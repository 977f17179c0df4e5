/* Tests of the maps on disk: against a model, with large entries, and with damaged files. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/unit/processors/state/disk/disk_test.h"

enum { KEYS = 3 * 121, MAPS = 2, KEY_SIZE = 20 };

struct model {
    struct disk_test disk;
    uint8_t data[KEYS][KEY_SIZE];
    struct bytes keys[KEYS]; /* in ascending order */
    int values[MAPS][KEYS];  /* 0: none; otherwise the value is values - 1 letters */
};

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Make keys of up to four bytes 0, 1 or 255, behind nothing or one of two long prefixes. */
static void model_begin(struct model *model)
{
    *model = (struct model){ 0 };
    for (size_t i = 0; i < KEYS; i++) {
        size_t len = i % 3 * 6;
        memset(model->data[i], 'p', len);
        for (size_t rest = i / 3; rest; rest = (rest - 1) / 3)
            model->data[i][len++] = (uint8_t)((rest - 1) % 3 - 1);
        model->keys[i] = bytes_of(model->data[i], len);
    }
    qsort(model->keys, KEYS, sizeof(*model->keys), compare_keys);
    disk_test_begin(&model->disk);
}

static struct bytes value_of(int value)
{
    return value ? bytes_of("abcdefghijklmnopqrstuvwxyz", (size_t)value - 1) : bytes_of(NULL, 0);
}

static bool same(struct bytes a, struct bytes b)
{
    return !a.data == !b.data && bytes_equal(a, b);
}

static struct disk_range range_of(const struct model *model, size_t low, size_t high)
{
    return (struct disk_range){ low ? model->keys[low] : bytes_of(NULL, 0),
        high < KEYS ? model->keys[high] : bytes_of(NULL, 0) };
}

/* Return whether a cursor finds what the model has. It may stop early if the files fail. */
static bool scan_agrees(
    struct model *model, uint16_t number, size_t low, size_t high, bool backward)
{
    struct disk_map *map = disk_state_map(model->disk.state, number);
    struct disk_cursor *cursor = disk_cursor_open(map, range_of(model, low, high), backward);
    struct bytes key, value;
    bool right = true;
    for (size_t i = low; right && i < high; i++) {
        size_t at = backward ? high - 1 - (i - low) : i;
        if (model->values[number][at])
            right =
                disk_cursor_next(cursor, &key, &value)
                    ? same(key, model->keys[at]) && same(value, value_of(model->values[number][at]))
                    : disk_map_has_failed(map);
    }
    right = right && !disk_cursor_next(cursor, &key, &value);
    disk_cursor_close(cursor);
    return right;
}

static bool model_agrees(struct model *model)
{
    bool right = true;
    for (size_t number = 0; number < MAPS; number++) {
        struct disk_map *map = disk_state_map(model->disk.state, (uint16_t)number);
        for (size_t i = 0; i < KEYS; i++) {
            struct bytes value = disk_map_get(map, model->keys[i]);
            right &= same(value, value_of(disk_map_has_failed(map) ? 0 : model->values[number][i]));
        }
        right &= scan_agrees(model, (uint16_t)number, 0, KEYS, number);
    }
    return right;
}

static void model_flush(struct model *model, struct random *random)
{
    int next[MAPS][KEYS];
    bool written[MAPS][KEYS] = { { false } };
    memcpy(next, model->values, sizeof(next));
    for (int i = 0; i < 300; i++) {
        uint16_t number = (uint16_t)random_below(random, MAPS);
        struct disk_map *map = disk_state_map(model->disk.state, number);
        size_t at = random_below(random, KEYS), end = random_below(random, KEYS + 1);
        if (random_chance(random, 1, 150)) {
            disk_map_delete_range(map, range_of(model, at, end));
            for (; at < end; at++)
                next[number][at] = written[number][at] ? next[number][at] : 0;
            continue;
        }
        written[number][at] = true;
        next[number][at] = random_chance(random, 1, 4) ? 0 : (int)random_between(random, 1, 20);
        if (next[number][at])
            disk_map_put(map, model->keys[at], value_of(next[number][at]));
        else
            disk_map_delete(map, model->keys[at]);
    }
    cr_assert(scan_agrees(model, 0, 0, KEYS, false), "writes are visible before the commit");
    disk_test_commit(&model->disk);
    memcpy(model->values, next, sizeof(next));
}

Test(disk_state, agrees_with_a_model)
{
    struct model model;
    struct random random = random_seeded(1);
    model_begin(&model);
    for (int round = 0; round < 30; round++) {
        model_flush(&model, &random);
        if (round % 8 == 7)
            disk_test_reopen(&model.disk);
        cr_assert(model_agrees(&model), "round %d", round);
        for (int i = 0; i < 8; i++)
            cr_assert(scan_agrees(&model, i & 1, random_below(&random, KEYS),
                random_below(&random, KEYS + 1), i & 2));
        cr_assert_eq(disk_state_error(model.disk.state), 0);
    }
    disk_test_end(&model.disk);
}

Test(disk_state, keeps_only_what_was_committed)
{
    struct disk_test test;
    disk_test_begin(&test);
    struct disk_map *map = disk_state_map(test.state, 3);
    cr_assert(!disk_state_label(test.state).data && !disk_map_meta(map).data);
    disk_map_set_meta(map, bytes_text("first"));
    disk_test_commit(&test);
    disk_map_set_meta(map, bytes_text("second"));
    disk_map_put(map, bytes_text("key"), bytes_text("value"));
    disk_test_reopen(&test);
    map = disk_state_map(test.state, 3);
    cr_assert(bytes_equal_text(disk_state_label(test.state), "label"));
    cr_assert(bytes_equal_text(disk_map_meta(map), "first"));
    cr_assert(!disk_map_get(map, bytes_text("key")).data);
    cr_assert(!disk_map_meta(disk_state_map(test.state, 2)).data);
    cr_assert_gt(disk_state_size(test.state), 0);
    disk_test_end(&test);
}

Test(disk_state, the_size_follows_a_compaction_without_a_commit)
{
    enum { COMMITS = 6, PAUSES_MAX = 6000 }; /* the sixth file starts a compaction */
    struct disk_test test;
    uint64_t one = 0;
    disk_test_begin(&test);
    for (int i = 0; i < COMMITS; i++) {
        disk_map_put(disk_state_map(test.state, 0), bytes_text("key"), bytes_text("value"));
        disk_test_commit(&test);
        one = one ? one : disk_state_size(test.state);
    }
    for (int i = 0; i < PAUSES_MAX && disk_state_size(test.state) >= 2 * one; i++)
        disk_files_pause();
    cr_assert_lt(disk_state_size(test.state), 2 * one);
    disk_test_end(&test);
}

Test(disk_state, orders_the_longest_keys_and_holds_large_values)
{
    enum { VALUE_SIZE = 5 << 20 };
    struct disk_test test;
    disk_test_begin(&test);
    struct disk_map *map = disk_state_map(test.state, 0);
    uint8_t *data = mem_zalloc(1, VALUE_SIZE);
    for (size_t i = 3; i > 0; i--) {
        data[DISK_KEY_MAX - 1] = (uint8_t)i;
        disk_map_put(map, bytes_of(data, DISK_KEY_MAX), bytes_of(data, VALUE_SIZE - i));
    }
    disk_test_commit(&test);
    struct disk_cursor *cursor = disk_cursor_open(map, (struct disk_range){ 0 }, false);
    for (size_t i = 1; i <= 3; i++) {
        struct bytes key, value;
        data[DISK_KEY_MAX - 1] = (uint8_t)i;
        cr_assert(disk_cursor_next(cursor, &key, &value));
        cr_assert(same(key, bytes_of(data, DISK_KEY_MAX)));
        cr_assert(same(value, bytes_of(data, VALUE_SIZE - i)));
        cr_assert(same(disk_map_get(map, key), value));
    }
    disk_cursor_close(cursor);
    mem_free(data);
    disk_test_end(&test);
}

static int is_needed(const struct dirent *file)
{
    return strstr(file->d_name, ".sst") || strstr(file->d_name, "MANIFEST") ||
           strstr(file->d_name, "CURRENT");
}

/* Delete, truncate or overwrite one of the files. Their ends have no checksum. */
static void damage(const char *directory, struct random *random)
{
    struct dirent **files;
    struct stat file;
    int count = scandir(directory, &files, is_needed, versionsort);
    cr_assert_gt(count, 2);
    char *path = mem_printf("%s/%s", directory, files[random_below(random, count)]->d_name);
    int fd = open(path, O_WRONLY);
    cr_assert(fd >= 0 && fstat(fd, &file) == 0);
    uint8_t noise[8];
    random_bytes(random, noise, sizeof(noise));
    off_t at = (off_t)random_below(random, file.st_size);
    switch (random_below(random, 6)) {
    case 0: cr_assert_eq(unlink(path), 0); break;
    case 1: cr_assert_eq(ftruncate(fd, at), 0); break;
    case 2: cr_assert_eq(pwrite(fd, noise, 1, at), 1); break;
    case 3: cr_assert_eq(pwrite(fd, noise, 8, at / 4), 8); break;
    default:
        at = file.st_size > 53 ? file.st_size - 53 + at % 8 : 0;
        cr_assert_eq(pwrite(fd, "\xff\xff\xff\xff\xff\xff\x7f", 7, at), 7);
    }
    (void)close(fd);
    mem_free(path);
    for (int i = 0; i < count; i++)
        free(files[i]);
    free(files);
}

Test(disk_state, damage_never_yields_a_wrong_value)
{
    const char *level = getenv("CHECK_LEVEL");
    int failures = 0, seeds = level && strcmp(level, "long") == 0 ? 600 : 30;
    for (int seed = 0; seed < seeds; seed++) {
        struct model model;
        struct random random = random_seeded(seed);
        model_begin(&model);
        model_flush(&model, &random);
        damage(model.disk.path, &random);
        cr_assert(model_agrees(&model), "seed %d, while open", seed);
        bool failed = disk_state_error(model.disk.state);
        cr_assert_eq(disk_files_exist(model.disk.path), !failed);
        disk_state_close(model.disk.state);
        model.disk.state = disk_state_open(model.disk.path, 1 << 20, DISK_READS_FIND);
        if (!disk_state_label(model.disk.state).data) /* it is as it was before the commit */
            memset(model.values, 0, sizeof(model.values));
        cr_assert(model_agrees(&model), "seed %d", seed);
        failures += failed || disk_state_error(model.disk.state);
        disk_test_end(&model.disk);
    }
    cr_assert_gt(failures, seeds / 2);
}

Test(disk_state, a_commit_fails_when_the_directory_is_gone)
{
    struct disk_test test;
    disk_test_begin(&test);
    struct disk_map *map = disk_state_map(test.state, 0);
    disk_map_put(map, bytes_text("key"), bytes_text("value"));
    disk_test_commit(&test);
    cr_assert_eq(disk_files_remove(test.path), 0);
    cr_assert_eq(disk_state_commit(test.state, bytes_text("next")), -EIO);
    cr_assert(strstr(disk_state_error_text(test.state), test.path));
    cr_assert(disk_map_has_failed(map) && !disk_map_get(map, bytes_text("key")).data);
    disk_test_end(&test);
}
