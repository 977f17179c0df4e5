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

struct totals {
    int64_t records, ends; /* -1: an offset is unknown */
};

/* Add up the partitions of a topic. */
static struct totals count_records(
    const struct offsets *ranges, const struct rd_kafka_metadata_topic *topic)
{
    struct totals totals = { 0 };
    bool known = true;

    for (int p = 0; p < topic->partition_cnt; p++) {
        const struct partition_offsets *one =
            offsets_get(ranges, topic->topic, topic->partitions[p].id);
        known = known && one->low >= 0 && one->high >= 0;
        totals.records += one->high > one->low ? one->high - one->low : 0;
        totals.ends += one->high;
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

/* Add the end offsets to the history, from which the rates come, and write the list as JSON. */
static void write_list(struct console_topics *topics, const struct rd_kafka_metadata *metadata,
    const struct offsets *ranges)
{
    size_t count = (size_t)metadata->topic_cnt;
    struct history_entry *entries = mem_zalloc(count + 1, sizeof(*entries));
    int64_t *records = mem_zalloc(count + 1, sizeof(*records)), now_ms = when_now_ms();
    struct out *out = &topics->list;
    json_t *sizes = status_topic_sizes(topics->console);

    for (size_t t = 0; t < count; t++) {
        struct totals totals = count_records(ranges, &metadata->topics[t]);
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
    struct offsets ranges = { 0 };

    rd_kafka_resp_err_t error = cluster_metadata(topics->cluster, NULL, &metadata);
    if (error)
        return error;
    metadata_sort_topics(metadata);
    offsets_add_metadata(&ranges, metadata, -1);
    error = offsets_try_ranges(&topics->cluster->session, &ranges);
    if (!error)
        write_list(topics, metadata, &ranges);
    offsets_done(&ranges);
    rd_kafka_metadata_destroy(metadata);
    return error;
}

/* Rebuild the list, unless it is recent. An error is cached for a short time, too; otherwise each
 * request that waits for the mutex would wait for the brokers in turn. The caller must hold the
 * mutex. */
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
