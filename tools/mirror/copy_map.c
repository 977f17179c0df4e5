/* See copy_map.h. */
#include "tools/mirror/copy_map.h"

#include <errno.h>
#include <stdlib.h>

#include "protocol/base/mem.h"

void copy_map_done(struct copy_map *map)
{
    mem_free(map->runs);
    *map = (struct copy_map){ 0 };
}

struct offset_run copy_map_end(const struct copy_map *map)
{
    if (!map->count)
        return (struct offset_run){ 0 };
    const struct offset_run *last = &map->runs[map->count - 1];
    return (struct offset_run){ last->source + last->count, last->target + last->count, 0 };
}

void copy_map_add(struct copy_map *map, struct offset_run run)
{
    struct offset_run end = copy_map_end(map);

    if (map->count && run.source == end.source && run.target == end.target) {
        map->runs[map->count - 1].count += run.count;
        return;
    }
    mem_grow(map->runs, &map->capacity, map->count + 1);
    map->runs[map->count++] = run;
}

int64_t copy_map_translate(const struct copy_map *map, int64_t offset, int64_t otherwise)
{
    size_t low = 0, high = map->count;

    while (low < high) { /* find the first run that ends after the offset */
        size_t middle = low + (high - low) / 2;
        if (map->runs[middle].source + map->runs[middle].count <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == map->count)
        return otherwise;
    const struct offset_run *run = &map->runs[low];
    return run->target + (offset > run->source ? offset - run->source : 0);
}

json_t *copy_map_as_json(const struct copy_map *map, size_t first, size_t count)
{
    json_t *array = json_array();

    for (size_t i = first; i < first + count; i++)
        (void)json_array_append_new(
            array, json_pack("[I, I, I]", (json_int_t)map->runs[i].source,
                       (json_int_t)map->runs[i].target, (json_int_t)map->runs[i].count));
    return array;
}

/* Return whether a value is an integer that is not negative, and small enough for sums. */
static bool is_offset(const json_t *value)
{
    return json_is_integer(value) && json_integer_value(value) >= 0 &&
           json_integer_value(value) < INT64_MAX / 2;
}

int copy_map_read(struct copy_map *map, const json_t *record, bool back)
{
    const json_t *generation = json_object_get(record, "generation");
    const json_t *runs = json_object_get(record, "runs");

    if (!is_offset(generation) || !json_is_array(runs))
        return -EBADMSG;
    if (json_integer_value(generation) < map->generation)
        return 0;
    if (json_integer_value(generation) > map->generation)
        map->count = 0;
    map->generation = json_integer_value(generation);
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i), *count = json_array_get(run, 2);
        const json_t *source = json_array_get(run, back), *target = json_array_get(run, !back);
        if (!is_offset(source) || !is_offset(target) || !is_offset(count) ||
            !json_integer_value(count))
            return -EBADMSG;
        mem_grow(map->runs, &map->capacity, map->count + 1);
        map->runs[map->count++] = (struct offset_run){ json_integer_value(source),
            json_integer_value(target), json_integer_value(count) };
    }
    return 0;
}

static int compare_runs(const void *one, const void *other)
{
    const struct offset_run *a = one, *b = other;

    return (a->source > b->source) - (a->source < b->source);
}

int copy_map_sort(struct copy_map *map)
{
    if (map->count)
        qsort(map->runs, map->count, sizeof(*map->runs), compare_runs);
    for (size_t i = 1; i < map->count; i++) {
        const struct offset_run *before = &map->runs[i - 1], *run = &map->runs[i];
        if (run->source < before->source + before->count ||
            run->target < before->target + before->count)
            return -EBADMSG;
    }
    return 0;
}
