/* records.c - see records.h. */
#include "tools/console/routes/records.h"

#include <inttypes.h>
#include <stdlib.h>

#include "protocol/base/mem.h"
#include "tools/console/routes/position.h"
#include "tools/console/routes/search.h"
#include "tools/console/routes/value.h"
#include "tools/kafka/message.h"

enum { LIMIT_DEFAULT = 100, LIMIT_MAX = 1000 };

/* ---- the topic and its partitions ----------------------------------------------------------- */

bool records_topic(struct console *console, struct http *http, const struct rd_kafka_metadata **ret,
    int32_t *ret_partition)
{
    const char *topic = url_get(&http->url, "topic");
    int64_t partition = -1;

    if (!topic) {
        http_error(http, 400, "the parameter topic is missing");
        return false;
    }
    if (url_number(&http->url, "partition", 0, INT32_MAX, &partition)) {
        http_error(http, 400, "partition must be a number");
        return false;
    }
    rd_kafka_resp_err_t error = cluster_metadata(&console->cluster, topic, ret);
    if (error) {
        cluster_failed(&console->cluster, http, topic, error, NULL);
        return false;
    }
    const struct rd_kafka_metadata_topic *found = &(*ret)->topics[0];
    *ret_partition = (int32_t)partition;
    for (int i = 0; i < found->partition_cnt; i++)
        if (partition < 0 || found->partitions[i].id == partition)
            return true;
    http_error(http, 404, "topic %s has no partition %" PRId64, topic, partition);
    rd_kafka_metadata_destroy(*ret);
    return false;
}

/* The partitions to search, with their offsets. */
struct scope {
    struct offsets ranges;
    struct search_part *parts;
    size_t count;
};

static void scope_done(struct scope *scope)
{
    offsets_done(&scope->ranges);
    mem_free(scope->parts);
}

/* Find the first and the end offset of each partition that has a leader. */
static rd_kafka_resp_err_t scope_open(struct scope *scope, struct cluster *cluster,
    const struct rd_kafka_metadata_topic *topic, int32_t partition)
{
    struct offsets *ranges = &scope->ranges;

    *scope = (struct scope){ 0 };
    for (int i = 0; i < topic->partition_cnt; i++)
        if (topic->partitions[i].leader >= 0 &&
            (partition < 0 || topic->partitions[i].id == partition))
            (void)offsets_add(ranges, topic->topic, topic->partitions[i].id);
    if (ranges->count == 0)
        return RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
    offsets_sort(ranges);
    rd_kafka_resp_err_t error = offsets_try_ranges(&cluster->session, ranges);
    scope->count = ranges->count;
    scope->parts = mem_zalloc(scope->count, sizeof(*scope->parts));
    for (size_t i = 0; i < scope->count; i++)
        scope->parts[i] = (struct search_part){ .id = ranges->items[i].partition,
            .low = ranges->items[i].low,
            .high = ranges->items[i].high };
    return error;
}

/* ---- where the search starts ---------------------------------------------------------------- */

/* Limit each partition at its first record with a timestamp of `time_ms` or later. The range starts
 * at that record or, if `end` is set, stops before it. */
static rd_kafka_resp_err_t limit_by_time(
    struct scope *scope, struct cluster *cluster, int64_t time_ms, bool end)
{
    rd_kafka_resp_err_t error = offsets_try(&cluster->session, &scope->ranges, time_ms);

    for (size_t i = 0; i < scope->count && !error; i++) {
        struct search_part *part = &scope->parts[i];
        int64_t offset = scope->ranges.items[i].offset;
        if (offset < 0 || offset > part->high) /* there is no such record */
            offset = part->high;
        if (end)
            part->high = offset;
        else if (offset > part->low)
            part->low = offset;
    }
    return error;
}

static void limit_by_offset(struct search_part *part, enum position_kind kind, int64_t offset)
{
    if (kind == POSITION_BEFORE && offset < part->high)
        part->high = offset;
    else if (kind != POSITION_BEFORE && offset > part->low)
        part->low = offset < part->high ? offset : part->high;
}

/* Limit the search to the partitions and offsets in a position that an earlier search returned. */
static void limit_by_list(struct scope *scope, const struct position *position)
{
    const char *rest = position->rest;
    int32_t partition;
    int64_t offset;
    size_t count = 0;

    while (*rest && position_next(&rest, &partition, &offset))
        for (size_t i = count; i < scope->count; i++)
            if (scope->parts[i].id == partition) {
                struct search_part found = scope->parts[i];
                scope->parts[i] = scope->parts[count];
                limit_by_offset(&found, position->kind, offset);
                scope->parts[count++] = found;
                break;
            }
    scope->count = count;
}

static rd_kafka_resp_err_t scope_limit(
    struct scope *scope, struct cluster *cluster, const struct position *position, int64_t to_ms)
{
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;

    if (to_ms < INT64_MAX)
        error = limit_by_time(scope, cluster, to_ms + 1, true);
    if (position->kind == POSITION_TIME && !error)
        error = limit_by_time(scope, cluster, position->number, false);
    else if (position->kind == POSITION_OFFSET)
        limit_by_offset(&scope->parts[0], POSITION_OFFSET, position->number);
    else if (position->kind == POSITION_AFTER || position->kind == POSITION_BEFORE)
        limit_by_list(scope, position);
    for (size_t i = 0; i < scope->count; i++) {
        struct search_part *part = &scope->parts[i];
        part->low = part->low < 0 ? 0 : part->low; /* an unknown offset */
        part->high = part->high < part->low ? part->low : part->high;
    }
    return error;
}

/* ---- the response --------------------------------------------------------------------------- */

static void write_records(struct out *out, const struct search *search, bool whole)
{
    struct message_headers headers = { 0 };

    for (size_t i = 0; i < search->count; i++) {
        struct record record = message_record(search->records[i], &headers);
        out_text(out, i ? ",\n" : "\n");
        value_write_record(out, &record, whole);
    }
    mem_free(headers.items);
}

/* Write the position of the next search. A forward search keeps the partitions that it has read to
 * their end, because they can get more records. */
static void write_next(struct out *out, const struct search *search)
{
    struct out next = { 0 };
    bool more = false;

    for (size_t i = 0; i < search->part_count; i++) {
        const struct search_part *part = &search->parts[i];
        more = more || part->low < part->high;
        if (!search->backwards)
            position_add(&next, POSITION_AFTER, part->id, part->low);
        else if (part->low < part->high)
            position_add(&next, POSITION_BEFORE, part->id, part->high);
    }
    out_printf(out, "],\"scanned\":%" PRId64 ",\"more\":%s,\"next\":", search->scanned,
        more ? "true" : "false");
    if (next.len > 0)
        out_printf(out, "\"%.*s\"}\n", (int)next.len, (const char *)next.data);
    else
        out_text(out, "null}\n");
    out_done(&next);
}

static void run_search(struct console *console, struct http *http, struct search *search)
{
    rd_kafka_resp_err_t error = search_run(search, &console->readers);
    struct out out = { 0 };

    if (error) {
        cluster_failed(&console->cluster, http, search->topic, error, NULL);
    } else {
        out_text(&out, "{\"records\":[");
        write_records(&out, search, false);
        write_next(&out, search);
        http_respond(http, 200, "application/json", "Cache-Control: no-store\r\n",
            bytes_of(out.data, out.len));
    }
    out_done(&out);
    search_done(search);
}

/* ---- requests ------------------------------------------------------------------------------- */

/* Read the parameters. Returns false after responding with an error. */
static bool read_parameters(
    struct http *http, struct position *position, int64_t *limit, int64_t *to_ms)
{
    bool has_partition = url_get(&http->url, "partition");

    if (position_parse(url_get(&http->url, "from"), position) ||
        (position->kind == POSITION_OFFSET && !has_partition))
        http_error(http, 400,
            "from must be newest, earliest, @MS, `next` of a response, or with a "
            "partition an offset");
    else if (url_number(&http->url, "limit", 1, LIMIT_MAX, limit))
        http_error(http, 400, "limit must be a number from 1 to %d", LIMIT_MAX);
    else if (url_number(&http->url, "to", 0, INT64_MAX - 1, to_ms))
        http_error(http, 400, "to must be a time in ms since 1970");
    else
        return true;
    return false;
}

void records_search(struct console *console, struct http *http, const char *name)
{
    const struct rd_kafka_metadata *metadata;
    struct position position;
    struct scope scope;
    int64_t limit = LIMIT_DEFAULT, to_ms = INT64_MAX;
    int32_t partition;

    if (!read_parameters(http, &position, &limit, &to_ms) ||
        !records_topic(console, http, &metadata, &partition))
        return;
    rd_kafka_resp_err_t error =
        scope_open(&scope, &console->cluster, &metadata->topics[0], partition);
    if (!error)
        error = scope_limit(&scope, &console->cluster, &position, to_ms);
    struct search search = { .topic = metadata->topics[0].topic,
        .parts = scope.parts,
        .part_count = scope.count,
        .backwards = position.kind == POSITION_NEWEST || position.kind == POSITION_BEFORE,
        .limit = (size_t)limit,
        .until_ms = to_ms,
        .key = bytes_text_or_null(url_get(&http->url, "key")),
        .value = bytes_text_or_null(url_get(&http->url, "value")) };
    if (error)
        cluster_failed(&console->cluster, http, search.topic, error, NULL);
    else
        run_search(console, http, &search);
    scope_done(&scope);
    rd_kafka_metadata_destroy(metadata);
}

void records_one(struct console *console, struct http *http, const char *name)
{
    const struct rd_kafka_metadata *metadata;
    int64_t offset = -1;
    int32_t partition;
    struct out out = { 0 };

    if (url_number(&http->url, "offset", 0, INT64_MAX - 1, &offset) || offset < 0 ||
        !url_get(&http->url, "partition")) {
        http_error(http, 400, "partition and offset must be numbers");
        return;
    }
    if (!records_topic(console, http, &metadata, &partition))
        return;
    struct search_part part = { .id = partition, .low = offset, .high = offset + 1 };
    struct search search = { .topic = metadata->topics[0].topic,
        .parts = &part,
        .part_count = 1,
        .limit = 1,
        .until_ms = INT64_MAX };
    rd_kafka_resp_err_t error = search_run(&search, &console->readers);
    if (error) {
        cluster_failed(&console->cluster, http, search.topic, error, NULL);
    } else if (search.count == 0) {
        http_error(http, 404, "%s has no record at offset %" PRId64 " of partition %" PRId32,
            search.topic, offset, partition);
    } else {
        write_records(&out, &search, true);
        http_respond(http, 200, "application/json", "Cache-Control: no-store\r\n",
            bytes_of(out.data, out.len));
    }
    out_done(&out);
    search_done(&search);
    rd_kafka_metadata_destroy(metadata);
}
