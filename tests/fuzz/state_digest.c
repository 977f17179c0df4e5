/* See state_digest.h. */
#include "tests/fuzz/state_digest.h"

#include "protocol/base/mem.h"
#include "protocol/kafka/header.h"
#include "protocol/kafka/messages.h"

enum { PARTITIONS_ASKED = 16, ASK_MS = 20, ASK_TIMES = 100 };

struct digest {
    struct checked_broker *checked;
    struct checked_client *client;
    struct arena arena; /* memory of requests that were not sent yet */
    uint64_t sum;
    int16_t answered; /* API key of the last response */
    struct list_offsets_request_topic *topics;
    int32_t topic_count;
};

static uint64_t mix(uint64_t sum, const void *data, size_t len)
{
    const uint8_t *bytes = data;
    for (size_t i = 0; i < len; i++)
        sum = (sum ^ bytes[i]) * UINT64_C(0x100000001b3);
    return sum ^ sum >> 29;
}

static uint64_t mix_number(uint64_t sum, int64_t number)
{
    return mix(sum, &number, sizeof(number));
}

static void add_metadata(struct digest *digest, const struct metadata_response *response)
{
    digest->topics =
        codec_array(&digest->arena, &list_offsets_request_topic_table, response->topics_count);
    CHECK(digest->topics);
    for (int32_t i = 0; i < response->topics_count; i++) {
        const struct metadata_response_topic *topic = &response->topics[i];
        /* Skip internal topics, because they exist only after their first use since the start of
         * the broker. */
        if (topic->is_internal)
            continue;
        struct list_offsets_request_topic *ask = &digest->topics[digest->topic_count++];
        uint64_t sum = mix(1, topic->name.data, topic->name.len);
        sum = mix(sum, &topic->topic_id, sizeof(topic->topic_id));
        sum = mix_number(sum, topic->partitions_count);
        digest->sum += mix_number(sum, topic->error_code);
        uint8_t *name = arena_copy(&digest->arena, topic->name.data, topic->name.len);
        CHECK(name);
        ask->name = bytes_of(name, topic->name.len);
        ask->partitions_count = topic->partitions_count;
    }
}

static void add_offsets(struct digest *digest, const struct list_offsets_response *response)
{
    for (int32_t i = 0; i < response->topics_count; i++) {
        const struct list_offsets_response_topic_response *topic = &response->topics[i];
        for (int32_t n = 0; n < topic->partitions_count; n++) {
            uint64_t sum = mix(2, topic->name.data, topic->name.len);
            sum = mix_number(sum, topic->partitions[n].partition_index);
            sum = mix_number(sum, topic->partitions[n].error_code);
            digest->sum += mix_number(sum, topic->partitions[n].offset);
        }
    }
}

static void add_group(struct digest *digest, const struct offset_fetch_response *response)
{
    for (int32_t i = 0; i < response->topics_count; i++) {
        const struct offset_fetch_response_topic *topic = &response->topics[i];
        for (int32_t n = 0; n < topic->partitions_count; n++) {
            uint64_t sum = mix(3, topic->name.data, topic->name.len);
            sum = mix_number(sum, topic->partitions[n].partition_index);
            sum = mix(sum, topic->partitions[n].metadata.data, topic->partitions[n].metadata.len);
            digest->sum += mix_number(sum, topic->partitions[n].committed_offset);
        }
    }
}

static void answered(void *context, const struct api_schema *api, int16_t version, const void *body)
{
    struct digest *digest = context;
    (void)version;
    digest->answered = api->key;
    if (api->key == API_METADATA)
        add_metadata(digest, body);
    else if (api->key == API_LIST_OFFSETS)
        add_offsets(digest, body);
    else if (api->key == API_OFFSET_FETCH)
        add_group(digest, body);
}

static void ask(struct digest *digest, int16_t key, int16_t version, const void *body)
{
    struct out out = { 0 };
    digest->answered = -1;
    CHECK(request_encode(api_schema_find(key), version, 1, bytes_text("w"), body, &out) == 0);
    checked_client_send(digest->client, out.data, out.len);
    for (int i = 0; i < ASK_TIMES && digest->answered != key; i++)
        checked_broker_run(digest->checked, ASK_MS);
    CHECK(digest->answered == key);
    out_done(&out);
}

/* Request the first and last offsets of a topic. */
static void ask_offsets(struct digest *digest, struct list_offsets_request_topic *topic)
{
    struct list_offsets_request request;
    int32_t count =
        topic->partitions_count < PARTITIONS_ASKED ? topic->partitions_count : PARTITIONS_ASKED;
    codec_defaults(&list_offsets_request_message, &request);
    request.topics = topic;
    request.topics_count = 1;
    topic->partitions = codec_array(&digest->arena, &list_offsets_request_partition_table, count);
    CHECK(topic->partitions);
    topic->partitions_count = count;
    for (int64_t timestamp = -2; timestamp <= -1; timestamp++) {
        for (int32_t i = 0; i < count; i++) {
            topic->partitions[i].partition_index = i;
            topic->partitions[i].current_leader_epoch = -1;
            topic->partitions[i].timestamp = timestamp;
        }
        ask(digest, API_LIST_OFFSETS, 5, &request);
    }
}

static void ask_group(struct digest *digest, const char *group)
{
    struct offset_fetch_request request;
    codec_defaults(&offset_fetch_request_message, &request);
    request.group_id = bytes_text(group);
    request.topics = NULL;
    request.topics_count = -1;
    ask(digest, API_OFFSET_FETCH, 5, &request);
}

uint64_t state_digest(struct checked_broker *checked)
{
    struct digest digest = { .checked = checked, .client = &checked->clients[0] };
    struct metadata_request request;
    arena_init(&digest.arena, 64 << 20);
    checked->answered = answered;
    checked->context = &digest;
    codec_defaults(&metadata_request_message, &request);
    request.topics = NULL;
    request.topics_count = -1;
    ask(&digest, API_METADATA, 12, &request);
    for (int32_t i = 0; i < digest.topic_count; i++)
        ask_offsets(&digest, &digest.topics[i]);
    ask_group(&digest, "g");
    ask_group(&digest, "h");
    checked->answered = NULL;
    checked_client_close(digest.client);
    arena_done(&digest.arena);
    return digest.sum;
}
