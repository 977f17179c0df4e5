/*
 * progress.c - reads and writes the progress records, and finds where each partition continues.
 *
 * The target's topic millrace.mirror describes the copies from the source, and the same topic at
 * the source describes the copies from the target. Together they are one map for both directions. A
 * copy continues after the last record that both sides have, if the target has no other record
 * after it.
 */
#include "tools/mirror/mirror.h"

enum { RECORD_RUNS_MAX = 5000 }; /* keeps a progress record far below 1 MB */

/* ---- writing --------------------------------------------------------------------------------- */

static int send_runs(
    struct mirror *mirror, const struct mirror_partition *partition, size_t first, size_t count)
{
    json_t *record = json_pack("{s:s, s:s, s:i, s:I, s:o}", "from", mirror->source.cluster_id,
        "topic", partition->topic->name, "partition", (int)partition->index, "generation",
        (json_int_t)partition->map.generation, "runs",
        copy_map_as_json(&partition->pending, first, count));
    size_t len = json_dumpb(record, NULL, 0, JSON_COMPACT);
    struct out text = { 0 };

    (void)json_dumpb(record, (char *)out_add(&text, len), len, JSON_COMPACT);
    int code = copy_send(mirror, MIRROR_PROGRESS_TOPIC, 0, bytes_text(partition->topic->name),
        bytes_of(text.data, text.len));
    out_done(&text);
    json_decref(record);
    return code;
}

int progress_send(struct mirror *mirror)
{
    int code = EXIT_DONE;

    mirror_foreach (mirror, partition) {
        size_t count = partition->pending.count;
        if (!code && partition->renewed)
            code = send_runs(mirror, partition, 0, 0);
        partition->renewed = false;
        for (size_t at = 0; !code && at < count; at += RECORD_RUNS_MAX)
            code = send_runs(
                mirror, partition, at, count - at < RECORD_RUNS_MAX ? count - at : RECORD_RUNS_MAX);
    }
    return code;
}

/* ---- reading --------------------------------------------------------------------------------- */

struct reading {
    struct mirror *mirror;
    const char *from; /* only the records of copies from this cluster count */
    bool back;
    int64_t damaged_at; /* -1: all records were valid */
};

static bool take_record(void *context, const rd_kafka_message_t *message)
{
    struct reading *reading = context;
    json_t *record = message->len ? json_loadb(message->payload, message->len, 0, NULL) : NULL;
    const char *from, *topic;
    int index;

    bool valid = json_unpack(record, "{s:s, s:s, s:i}", "from", &from, "topic", &topic, "partition",
                     &index) == 0;
    if (valid && strcmp(from, reading->from) == 0) {
        struct mirror_partition *partition = topics_find(reading->mirror, bytes_text(topic), index);
        valid = !partition || copy_map_read(&partition->map, record, reading->back) == 0;
    }
    json_decref(record);
    if (!valid)
        reading->damaged_at = message->offset;
    return valid;
}

static int read_side(struct mirror *mirror, struct side *side, const struct side *other)
{
    struct reading reading = { mirror, other->cluster_id, side == &mirror->source, -1 };
    struct scan scan = { .topic = MIRROR_PROGRESS_TOPIC, .each = take_record, .context = &reading };
    const struct rd_kafka_metadata *metadata;
    bool exists = false;

    /* Asking for the topic by name would fail for a user of the source without rights to it. */
    int code = session_metadata(&side->admin, NULL, &metadata);
    if (code)
        return code;
    for (int i = 0; i < metadata->topic_cnt; i++)
        exists |= strcmp(metadata->topics[i].topic, scan.topic) == 0;
    rd_kafka_metadata_destroy(metadata);
    if (!exists && reading.back)
        return EXIT_DONE;
    code = offsets_range(&side->admin, scan.topic, 0, &scan.from, &scan.to);
    if (!code)
        code = side_scan(mirror, side, &scan);
    if (!code && reading.damaged_at >= 0)
        code = mirror_refuse(mirror, "offset %lld of %s at the %s is not a progress record",
            (long long)reading.damaged_at, scan.topic, side->role);
    return code;
}

/* ---- where a partition continues ------------------------------------------------------------- */

int progress_refuse(struct mirror *mirror, const struct mirror_partition *partition)
{
    return mirror_refuse(mirror,
        "%s [%d] has records at the target that the source does not have; mirror them back, or "
        "delete the topic at the target",
        partition->topic->name, (int)partition->index);
}

static bool find_own_record(void *context, const rd_kafka_message_t *message)
{
    struct mirror_partition *partition = context;

    partition->diverged = !copy_is_watermark(message);
    return !partition->diverged;
}

static int resume_partition(struct mirror *mirror, struct mirror_partition *partition,
    struct partition_offsets source, struct partition_offsets target)
{
    const char *name = partition->topic->name;

    if (copy_map_sort(&partition->map))
        return mirror_refuse(mirror, "the progress records of %s [%d] contradict each other", name,
            (int)partition->index);
    struct offset_run end = copy_map_end(&partition->map);
    bool renewed = source.high < end.source || target.high < end.target;
    if (renewed) { /* the topic was deleted and created again */
        partition->map.count = 0;
        partition->map.generation++;
        end = copy_map_end(&partition->map);
    }
    const struct scan scan = { name, partition->index,
        end.target > target.low ? end.target : target.low, target.high, find_own_record,
        partition };
    int code = side_scan(mirror, &mirror->target, &scan);
    partition->renewed = renewed && !partition->diverged;
    partition->next = end.source > source.low ? end.source : source.low;
    partition->target_next = partition->diverged ? scan.from : target.high;
    partition->target_delivered = partition->target_next;
    /* A gap of one offset is not reported: it can be a transaction marker. */
    if (partition->map.count && source.low > end.source + 1 &&
        partition->topic->role < TOPIC_REPARTITION)
        mirror_note(mirror,
            "%s [%d]: the source has deleted the offsets %lld to %lld before the copy", name,
            (int)partition->index, (long long)end.source, (long long)source.low - 1);
    if (code || !partition->diverged)
        return code;
    /* Without --until-equal, continue: a processor that has moved writes at the target. */
    if (mirror->settings->until_equal)
        return progress_refuse(mirror, partition);
    mirror_note(mirror, "%s [%d] has more records at the target", name, (int)partition->index);
    return EXIT_DONE;
}

int progress_load(struct mirror *mirror)
{
    struct offsets source = { 0 }, target = { 0 };
    size_t at = 0;

    topics_list_partitions(mirror, &source);
    topics_list_partitions(mirror, &target);
    int code = read_side(mirror, &mirror->target, &mirror->source);
    if (!code)
        code = read_side(mirror, &mirror->source, &mirror->target);
    if (!code)
        code = offsets_find_ranges(&mirror->source.admin, &source);
    if (!code)
        code = offsets_find_ranges(&mirror->target.admin, &target);
    mirror_foreach (mirror, partition) {
        if (!code)
            code = resume_partition(mirror, partition, source.items[at], target.items[at]);
        at++;
    }
    offsets_done(&source);
    offsets_done(&target);
    return code;
}
