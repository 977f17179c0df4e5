/* topics.c - see topics.h. */
#include "tools/console/routes/topics.h"

#include <stdlib.h>

#include "protocol/base/mem.h"
#include "tools/cli/text.h"
#include "tools/cli/when.h"
#include "tools/console/console.h"
#include "tools/console/routes/status.h"
#include "tools/kafka/metadata.h"

enum { LIST_VALID_MS = 2000 };

void topics_open(struct console_topics *topics, struct console *console)
{
    *topics = (struct console_topics){ .console = console, .cluster = &console->cluster };
    (void)pthread_mutex_init(&topics->mutex, NULL);
    history_open(&topics->ends);
}

/* ---- the list ------------------------------------------------------------------------------- */

/* First and end offsets of all partitions that have a leader, in the order of the metadata. */
struct ranges {
    struct place *starts, *ends;
    size_t count;
};

static rd_kafka_resp_err_t ranges_get(
    struct cluster *cluster, const struct rd_kafka_metadata *metadata, struct ranges *ret)
{
    size_t total = 0, count = 0;

    for (int t = 0; t < metadata->topic_cnt; t++)
        total += (size_t)metadata->topics[t].partition_cnt;
    ret->starts = mem_zalloc(total + 1, sizeof(*ret->starts));
    ret->ends = mem_zalloc(total + 1, sizeof(*ret->ends));
    for (int t = 0; t < metadata->topic_cnt; t++) {
        const struct rd_kafka_metadata_topic *topic = &metadata->topics[t];
        for (int p = 0; p < topic->partition_cnt; p++)
            if (topic->partitions[p].leader >= 0)
                ret->starts[count++] =
                    (struct place){ .topic = topic->topic, .partition = topic->partitions[p].id };
    }
    memcpy(ret->ends, ret->starts, count * sizeof(*ret->ends));
    ret->count = count;
    rd_kafka_resp_err_t error =
        cluster_offsets(cluster, ret->starts, count, RD_KAFKA_OFFSET_BEGINNING);
    return error ? error : cluster_offsets(cluster, ret->ends, count, RD_KAFKA_OFFSET_END);
}

static void ranges_done(struct ranges *ranges)
{
    mem_free(ranges->starts);
    mem_free(ranges->ends);
}

struct totals {
    int64_t records, ends; /* -1: an offset is unknown */
};

/* Add up the partitions of a topic. `*at` is the index of its first partition in `ranges`, and
 * moves to that of the next topic. */
static struct totals count_records(
    const struct ranges *ranges, const struct rd_kafka_metadata_topic *topic, size_t *at)
{
    struct totals totals = { 0 };
    bool known = true;

    for (int p = 0; p < topic->partition_cnt; p++) {
        if (topic->partitions[p].leader < 0) {
            known = false;
            continue;
        }
        int64_t start = ranges->starts[*at].offset, end = ranges->ends[*at].offset;
        ++*at;
        known = known && start >= 0 && end >= 0;
        totals.records += end > start ? end - start : 0;
        totals.ends += end;
    }
    return known ? totals : (struct totals){ -1, -1 };
}

static void write_topic(struct out *out, const struct rd_kafka_metadata_topic *topic,
    int64_t records, const json_t *size, double rate)
{
    out_text(out, "{\"name\":");
    text_json_string(out, bytes_text(topic->topic));
    out_printf(out, ",\"partitions\":%d,\"records\":", topic->partition_cnt);
    if (records < 0)
        out_text(out, "null");
    else
        out_printf(out, "%lld", (long long)records);
    if (size)
        out_printf(out, ",\"bytes\":%lld", (long long)json_integer_value(size));
    else
        out_text(out, ",\"bytes\":null");
    out_text(out, ",\"rate\":");
    if (rate < 0)
        out_text(out, "null");
    else
        out_printf(out, "%.3f", rate);
    out_printf(out, ",\"internal\":%s}", strncmp(topic->topic, "__", 2) == 0 ? "true" : "false");
}

/* Write the list, after a sample of all end offsets for the rates. */
static void write_list(struct console_topics *topics, const struct rd_kafka_metadata *metadata,
    const struct ranges *ranges)
{
    size_t at = 0, count = (size_t)metadata->topic_cnt;
    struct history_entry *entries = mem_zalloc(count + 1, sizeof(*entries));
    int64_t *records = mem_zalloc(count + 1, sizeof(*records)), now_ms = when_now_ms();
    struct out *out = &topics->list;
    json_t *sizes = status_topic_sizes(topics->console);

    for (size_t t = 0; t < count; t++) {
        struct totals totals = count_records(ranges, &metadata->topics[t], &at);
        records[t] = totals.records;
        entries[t] = (struct history_entry){ metadata->topics[t].topic, totals.ends };
    }
    history_add(&topics->ends, now_ms, entries, count);
    out->len = 0;
    out_printf(out, "{\"time\":%lld,\"topics\":[", (long long)now_ms);
    for (size_t t = 0; t < count; t++) {
        out_text(out, t ? ",\n" : "\n");
        write_topic(out, &metadata->topics[t], records[t], json_object_get(sizes, entries[t].name),
            history_rate(&topics->ends, entries[t].name, now_ms));
    }
    out_text(out, "]}\n");
    json_decref(sizes);
    mem_free(entries);
    mem_free(records);
}

static rd_kafka_resp_err_t make_list(struct console_topics *topics)
{
    const struct rd_kafka_metadata *metadata;
    struct ranges ranges;

    rd_kafka_resp_err_t error = cluster_metadata(topics->cluster, NULL, &metadata);
    if (error)
        return error;
    metadata_sort_topics(metadata);
    error = ranges_get(topics->cluster, metadata, &ranges);
    if (!error)
        write_list(topics, metadata, &ranges);
    ranges_done(&ranges);
    rd_kafka_metadata_destroy(metadata);
    return error;
}

/* Make the list again if it is not new. Also keeps an error for a short time, or else all requests
 * that wait for the mutex would wait for the brokers, one after the other. The mutex must be
 * locked. */
static rd_kafka_resp_err_t refresh(struct console_topics *topics)
{
    bool is_new = topics->made_ms && session_now_ms() - topics->made_ms <= LIST_VALID_MS;

    if (is_new && (topics->error || !history_is_due(&topics->ends, when_now_ms())))
        return topics->error;
    topics->error = make_list(topics);
    topics->made_ms = session_now_ms();
    return topics->error;
}

rd_kafka_resp_err_t topics_refresh(struct console_topics *topics)
{
    (void)pthread_mutex_lock(&topics->mutex);
    rd_kafka_resp_err_t error = refresh(topics);
    (void)pthread_mutex_unlock(&topics->mutex);
    return error;
}

void topics_list(struct console *console, struct http *http, const char *name)
{
    struct console_topics *topics = &console->topics;
    struct out copy = { 0 };

    (void)pthread_mutex_lock(&topics->mutex);
    rd_kafka_resp_err_t error = refresh(topics);
    if (!error)
        out_bytes(&copy, topics->list.data, topics->list.len);
    (void)pthread_mutex_unlock(&topics->mutex);
    if (error)
        cluster_failed(topics->cluster, http, "topics", error, NULL);
    else
        http_respond(http, 200, "application/json", "Cache-Control: no-store\r\n",
            bytes_of(copy.data, copy.len));
    out_done(&copy);
}
