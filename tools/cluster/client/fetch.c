/* The contents of Fetch requests and their responses. See fetcher.h. */
#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "tools/cluster/client/committed.h"
#include "tools/cluster/client/fetcher.h"
#include "tools/cluster/job.h"

enum { READ_COMMITTED = 1, PAUSE_MAX_MS = 1000 };

/* ---- requests -------------------------------------------------------------------------------- */

static struct fetcher_partition *find_asked(const struct fetcher *fetcher,
    const struct own_connection *broker, struct bytes topic, int32_t index)
{
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        if (partition->asked && partition->leader == broker && partition->index == index &&
            bytes_equal_text(topic, partition->topic))
            return partition;
    }
    return NULL;
}

/* Add a partition to the end of a request. `entry` follows those of the earlier partitions. */
static void add_partition(const struct fetcher *fetcher, struct fetch_request *request,
    struct fetch_request_partition *entry, struct fetcher_partition *partition)
{
    struct fetch_request_topic *next = &request->topics[request->topics_count];
    if (!request->topics_count || !bytes_equal_text(next[-1].topic, partition->topic))
        request->topics[request->topics_count++] =
            (struct fetch_request_topic){ .topic = bytes_text(partition->topic),
                .partitions = entry };
    request->topics[request->topics_count - 1].partitions_count++;
    struct_defaults(&fetch_request_partition_table, entry);
    entry->partition = partition->index;
    entry->fetch_offset = partition->next_offset;
    entry->partition_max_bytes = fetcher->settings.partition_bytes;
    partition->asked = true;
}

rd_kafka_resp_err_t fetch_send(struct fetcher *fetcher, struct own_connection *broker)
{
    const struct fetcher_settings *settings = &fetcher->settings;
    struct fetch_request request;
    size_t count = 0;
    list_foreach (node, &fetcher->partitions)
        count++;
    struct fetch_request_partition *entries = mem_zalloc(count, sizeof(*entries)), *next = entries;
    codec_defaults(&fetch_request_message, &request);
    request.max_wait_ms = settings->wait_ms;
    request.min_bytes = settings->min_bytes;
    request.max_bytes = settings->max_bytes;
    request.isolation_level = READ_COMMITTED;
    request.topics = mem_zalloc(count, sizeof(*request.topics));
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        if (partition->leader != broker)
            continue;
        /* Two inputs can be the same partition, which a request can name only once. */
        if (fetch_is_wanted(partition) &&
            !find_asked(fetcher, broker, bytes_text(partition->topic), partition->index))
            add_partition(fetcher, &request, next++, partition);
        else /* this one may need the connection soon */
            request.max_wait_ms = 0;
    }
    rd_kafka_resp_err_t error = connection_send(&fetcher->brokers, broker, API_FETCH, &request);
    mem_free(request.topics);
    mem_free(entries);
    return error;
}

/* ---- responses ------------------------------------------------------------------------------- */

void fetch_failed(
    const struct fetcher *fetcher, struct fetcher_partition *partition, rd_kafka_resp_err_t error)
{
    int64_t doubled = int64_min(2 * partition->pause_ms, PAUSE_MAX_MS);
    partition->leader = NULL;
    partition->asked = partition->at_end = false;
    if (!client_error_can_pass(error))
        partition->error = error;
    partition->trouble = error;
    partition->pause_ms =
        doubled > fetcher->settings.pause_ms ? doubled : fetcher->settings.pause_ms;
    partition->due_ns = clock_after_ms(job_now_ns(), partition->pause_ms + 1);
}

/* Keep the batches of a response. Returns 0, or an error of committed_copy. */
static int take_batches(struct fetcher *fetcher, struct fetcher_partition *partition,
    struct fetch_response_partition_data *data)
{
    struct committed committed = { buffer_create(fetcher->buffers, data->records.len),
        .next_offset = partition->next_offset };
    CHECK(committed.batches);
    int r = committed_copy(data, &committed);
    if (committed.next_offset > partition->next_offset) {
        r = 0; /* the next response begins with the batch that has the error */
        partition->due_ns = 0;
    }
    partition->next_offset = committed.next_offset;
    partition->batches_end = committed.end;
    if (committed.batches->len)
        partition->batches = committed.batches;
    else
        buffer_unref(committed.batches);
    return r;
}

static void apply_partition(struct fetcher *fetcher, struct fetcher_partition *partition,
    struct fetch_response_partition_data *data)
{
    int r = !data->error_code && data->records.len ? take_batches(fetcher, partition, data) : 0;
    partition->unsupported = r == -ENOTSUP;
    if (data->error_code || r) {
        fetch_failed(fetcher, partition,
            r ? RD_KAFKA_RESP_ERR__BAD_MSG : (rd_kafka_resp_err_t)data->error_code);
        return;
    }
    int64_t end = data->last_stable_offset >= 0 ? data->last_stable_offset : data->high_watermark;
    partition->at_end = end >= 0 && partition->next_offset >= end;
    partition->answered_ns = partition->leader->sent_ns;
    partition->high_watermark = data->high_watermark;
    partition->asked = false;
    partition->trouble = RD_KAFKA_RESP_ERR_NO_ERROR;
    partition->pause_ms = 0;
    /* Only the first partition with records gets a batch that exceeds the size limits. */
    if (!partition->due_ns) {
        list_remove(&partition->node);
        list_append(&fetcher->partitions, &partition->node);
    }
}

void fetch_apply(struct fetcher *fetcher, const struct own_connection *broker,
    const struct fetch_response *response)
{
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        if (partition->asked && partition->leader == broker) /* unless it gets records */
            partition->due_ns = clock_after_ms(broker->sent_ns, fetcher->settings.wait_ms);
    }
    for (int32_t i = 0; !response->error_code && i < response->responses_count; i++) {
        const struct fetch_response_fetchable_topic_response *topic = &response->responses[i];
        for (int32_t j = 0; j < topic->partitions_count; j++) {
            struct fetcher_partition *partition =
                find_asked(fetcher, broker, topic->topic, topic->partitions[j].partition_index);
            if (partition)
                apply_partition(fetcher, partition, &topic->partitions[j]);
        }
    }
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        if (!partition->asked || partition->leader != broker)
            continue;
        partition->asked = partition->at_end = false; /* a broker that throttles leaves it out */
        if (response->error_code)
            fetch_failed(fetcher, partition, (rd_kafka_resp_err_t)response->error_code);
    }
}
