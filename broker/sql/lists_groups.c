/* lists_groups.c - the lists system.groups and system.offsets, as lines of JSON. See lists.h. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "broker/groups/group_coordinator.h"
#include "broker/persistence/committed_offset.h"
#include "broker/persistence/group_partition.h"
#include "broker/sql/lists.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"

/* ---- committed offsets ----------------------------------------------------------------------- */

struct offset {
    struct group_partition partition;
    const struct topic *topic;
    int64_t committed, end;
};

struct offset_visit {
    const struct storage *storage;
    void (*each)(void *context, const struct offset *offset);
    void *context;
    size_t count;
};

static bool visit_offset(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct offset_visit *visit = context;
    struct committed_offset committed;
    struct offset offset;
    if (++visit->count > SQL_OFFSETS_MAX)
        return false;
    if (!group_partition_parse(key, &offset.partition) ||
        !committed_offset_decode(value, &committed))
        return true;
    offset.topic = storage_topic_by_id(visit->storage, &offset.partition.id.topic_id);
    const struct log *log =
        offset.topic ? topic_log(offset.topic, offset.partition.id.partition) : NULL;
    if (!log)
        return true;
    offset.committed = committed.offset;
    offset.end = log->high_watermark;
    visit->each(visit->context, &offset);
    return true;
}

/* Visit all committed offsets. Returns 0, or -EOVERFLOW if there are too many. */
static int visit_offsets(const struct sql_service *service,
    void (*each)(void *context, const struct offset *offset), void *context)
{
    struct offset_visit visit = { service->broker->storage, each, context, 0 };
    store_each(visit.storage, STORE_OFFSET, bytes_of("", 0), visit_offset, &visit);
    return visit.count > SQL_OFFSETS_MAX ? -EOVERFLOW : 0;
}

static int64_t lag_of(const struct offset *offset)
{
    return offset->end > offset->committed ? offset->end - offset->committed : 0;
}

static void put_offset(void *context, const struct offset *offset)
{
    struct out *out = context;
    out_text(out, "{\"group\":");
    json_write_string(out, offset->partition.group);
    out_text(out, ",\"topic\":");
    json_write_string(out, bytes_text(offset->topic->name));
    out_printf(out,
        ",\"partition\":%" PRId32 ",\"committed\":%" PRId64 ",\"end\":%" PRId64 ",\"lag\":%" PRId64
        "}\n",
        offset->partition.id.partition, offset->committed, offset->end, lag_of(offset));
}

int sql_list_offsets(const struct sql_service *service, struct out *out)
{
    return visit_offsets(service, put_offset, out);
}

/* ---- groups ---------------------------------------------------------------------------------- */

struct row {
    struct bytes name;
    const char *kind, *state; /* NULL: the group has only committed offsets */
    int64_t lag;
};

struct rows {
    struct row *items;
    size_t count, capacity;
};

static struct row *add_row(struct rows *rows, struct bytes name)
{
    mem_grow(rows->items, &rows->capacity, rows->count + 1);
    struct row *row = &rows->items[rows->count++];
    *row = (struct row){ .name = name };
    return row;
}

/* Add the lag of an offset to its group's row. The offsets of a group arrive consecutively. */
static void add_lag(void *context, const struct offset *offset)
{
    struct rows *rows = context;
    struct row *last = rows->count ? &rows->items[rows->count - 1] : NULL;
    if (!last || !bytes_equal(last->name, offset->partition.group))
        last = add_row(rows, offset->partition.group);
    last->lag += lag_of(offset);
}

static bool add_group(void *context, struct group *group)
{
    struct row *row = add_row(context, bytes_text(group->id));
    row->kind = group->operations->type_name;
    row->state = group->operations->state_name(group);
    return true;
}

static int compare_rows(const void *a, const void *b)
{
    const struct row *left = a, *right = b;
    int order = bytes_compare(left->name, right->name);
    return order ? order : (left->state == NULL) - (right->state == NULL);
}

int sql_list_groups(const struct sql_service *service, struct out *out)
{
    struct rows rows = { 0 };
    int r = visit_offsets(service, add_lag, &rows);
    group_coordinator_each(service->broker->groups, add_group, &rows);
    if (rows.count)
        qsort(rows.items, rows.count, sizeof(*rows.items), compare_rows);
    for (size_t i = 0; r == 0 && i < rows.count; i++) {
        struct row row = rows.items[i];
        if (i + 1 < rows.count && bytes_equal(rows.items[i + 1].name, row.name))
            row.lag += rows.items[++i].lag;
        out_text(out, "{\"name\":");
        json_write_string(out, row.name);
        out_printf(out, row.kind ? ",\"kind\":\"%s\"" : ",\"kind\":null", row.kind);
        out_printf(out, ",\"state\":\"%s\",\"lag\":%" PRId64 "}\n", row.state ? row.state : "Empty",
            row.lag);
    }
    mem_free(rows.items);
    return r;
}
