/* Creates and deletes the topic, and finds its leaders and offsets. See bench.h. */
#include <errno.h>
#include <inttypes.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "tools/bench/bench.h"

/* The steps in this file return 0, one of Kafka's error codes, or FAILED after bench_fail. */
enum { FAILED = INT16_MIN, RETRY_MS = 50, EARLIEST = -2, LATEST = -1 };

/* Connect if necessary, and send a request. The response's strings point into the link. */
static int call_at(struct bench *bench, struct link *link, const char *address, enum api_key key,
    const void *request, void *response)
{
    int error = link->open ? 0 : call_connect(bench, link, address);
    if (!error)
        error = call(bench, link, key, request, response);
    if (!error)
        return 0;
    (void)bench_fail_link(bench, address, error);
    return FAILED;
}

/* Connect to the first of the bootstrap addresses that answers. */
static bool connect_control(struct bench *bench)
{
    const char *rest = bench->bootstrap;
    for (;;) {
        size_t len = strcspn(rest, ",");
        mem_free(bench->control_address);
        bench->control_address = mem_strndup(rest, len);
        int error = call_connect(bench, &bench->control, bench->control_address);
        if (!error)
            return true;
        if (error == -EINTR || error == -ENOKEY || !rest[len])
            return bench_fail_link(bench, bench->control_address, error);
        rest += len + 1;
    }
}

static void forget_leaders(struct bench *bench)
{
    for (size_t i = 0; i < bench->leader_count; i++) {
        mem_free(bench->leaders[i].address);
        mem_free(bench->leaders[i].partitions);
    }
    mem_free(bench->leaders);
    mem_free(bench->partitions);
    bench->leaders = NULL;
    bench->partitions = NULL;
    bench->leader_count = bench->partition_count = 0;
}

/* Return HOST:PORT of a broker in new memory; NULL if the response does not list it. */
static char *address_of(const struct metadata_response *response, int32_t id)
{
    for (int32_t i = 0; i < response->brokers_count; i++) {
        const struct metadata_response_broker *broker = &response->brokers[i];
        if (broker->node_id == id)
            return mem_printf(
                "%.*s:%d", (int)broker->host.len, (const char *)broker->host.data, broker->port);
    }
    return NULL;
}

static int add_partition(struct bench *bench, const struct metadata_response *response,
    const struct metadata_response_partition *partition)
{
    size_t i = 0;
    if (partition->partition_index < 0 ||
        (size_t)partition->partition_index >= bench->partition_count)
        return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    while (i < bench->leader_count && bench->leaders[i].id != partition->leader_id)
        i++;
    struct leader *leader = &bench->leaders[i];
    if (i == bench->leader_count) {
        char *address = address_of(response, partition->leader_id);
        if (!address)
            return KAFKA_ERROR_LEADER_NOT_AVAILABLE;
        *leader = (struct leader){ .id = partition->leader_id, .address = address };
        bench->leader_count++;
    }
    mem_grow(leader->partitions, &leader->capacity, leader->count + 1);
    leader->partitions[leader->count++] = partition->partition_index;
    return 0;
}

static int read_metadata(struct bench *bench)
{
    struct metadata_request_topic wanted = { .name = bytes_text(bench->topic) };
    struct metadata_request request = { .topics = &wanted, .topics_count = 1 };
    struct metadata_response response;
    if (call_at(bench, &bench->control, bench->control_address, API_METADATA, &request, &response))
        return FAILED;
    char *controller = address_of(&response, response.controller_id);
    mem_free(bench->controller_address);
    bench->controller_address = controller ? controller : mem_strdup(bench->control_address);
    if (response.topics_count != 1)
        return KAFKA_ERROR_UNKNOWN_SERVER_ERROR;
    const struct metadata_response_topic *topic = response.topics;
    if (topic->error_code)
        return topic->error_code;
    if (topic->partitions_count < 1)
        return KAFKA_ERROR_LEADER_NOT_AVAILABLE;
    forget_leaders(bench);
    bench->partition_count = (size_t)topic->partitions_count;
    bench->partitions = mem_zalloc(bench->partition_count, sizeof(*bench->partitions));
    bench->leaders = mem_zalloc((size_t)response.brokers_count + 1, sizeof(*bench->leaders));
    int code = 0;
    for (int32_t i = 0; i < topic->partitions_count && !code; i++)
        code = add_partition(bench, &response, &topic->partitions[i]);
    return code;
}

/* Read the EARLIEST or LATEST offsets of a leader's partitions. */
static int list_offsets(
    struct bench *bench, struct link *link, const struct leader *leader, int64_t which)
{
    struct list_offsets_request_topic topic = { .name = bytes_text(bench->topic),
        .partitions = mem_zalloc(leader->count, sizeof(*topic.partitions)),
        .partitions_count = (int32_t)leader->count };
    struct list_offsets_request request = { .replica_id = -1, .topics = &topic, .topics_count = 1 };
    struct list_offsets_response response;
    for (size_t i = 0; i < leader->count; i++)
        topic.partitions[i] =
            (struct list_offsets_request_partition){ leader->partitions[i], -1, which };
    int code = call_at(bench, link, leader->address, API_LIST_OFFSETS, &request, &response);
    mem_free(topic.partitions);
    if (code)
        return code;
    if (response.topics_count != 1 || response.topics->partitions_count != topic.partitions_count)
        return KAFKA_ERROR_UNKNOWN_SERVER_ERROR;
    for (size_t i = 0; i < leader->count; i++) {
        const struct list_offsets_response_partition_response *one =
            &response.topics->partitions[i];
        if (one->error_code)
            return one->error_code;
        if ((size_t)one->partition_index >= bench->partition_count)
            return KAFKA_ERROR_UNKNOWN_SERVER_ERROR;
        struct bench_partition *partition = &bench->partitions[one->partition_index];
        *(which == EARLIEST ? &partition->start : &partition->end) = one->offset;
    }
    return 0;
}

static int read_offsets(struct bench *bench)
{
    int code = 0;
    for (size_t i = 0; i < bench->leader_count && !code; i++) {
        struct link link = { 0 };
        code = list_offsets(bench, &link, &bench->leaders[i], EARLIEST);
        if (!code)
            code = list_offsets(bench, &link, &bench->leaders[i], LATEST);
        link_close(&link);
    }
    return code;
}

/* Return true if `code`, the result of a step, is 0. Otherwise call bench_fail. */
static bool check_step(struct bench *bench, int code)
{
    return !code || bench_fail(bench, EXIT_FAILED, "topic %s: %s (%s)", bench->topic,
                        error_text((int16_t)code), error_name((int16_t)code));
}

bool topic_read_offsets(struct bench *bench)
{
    return check_step(bench, read_offsets(bench));
}

int64_t topic_end(const struct bench *bench)
{
    int64_t sum = 0;
    for (size_t i = 0; i < bench->partition_count; i++)
        sum += bench->partitions[i].end;
    return sum;
}

static bool create_topic(struct bench *bench)
{
    const struct bench_settings *settings = bench->settings;
    struct create_topics_request_creatable_topic topic = { .name = bytes_text(bench->topic),
        .num_partitions = settings->partitions ? (int32_t)settings->partitions : 1,
        .replication_factor =
            (int16_t)(settings->replication_factor ? settings->replication_factor : -1),
        .configs = mem_zalloc(settings->configs.count + 1, sizeof(*topic.configs)),
        .configs_count = (int32_t)settings->configs.count };
    struct create_topics_request request = {
        .topics = &topic, .topics_count = 1, .timeout_ms = (int32_t)settings->timeout_s * 1000
    };
    struct create_topics_response response;
    struct link link = { 0 };
    for (size_t i = 0; i < settings->configs.count; i++) {
        const char *text = settings->configs.items[i];
        size_t len = strcspn(text, "=");
        topic.configs[i].name = bytes_of(text, len);
        topic.configs[i].value = bytes_text(text + len + 1);
    }
    bench->delete_topic = !settings->topic; /* the topic may exist even without a response */
    if (!call_at(bench, &link, bench->controller_address, API_CREATE_TOPICS, &request, &response) &&
        response.topics_count == 1 && response.topics->error_code) {
        int16_t code = response.topics->error_code;
        struct bytes reason = response.topics->error_message;
        if (!reason.len)
            reason = bytes_text(error_text(code));
        bench->delete_topic &= code == KAFKA_ERROR_REQUEST_TIMED_OUT;
        (void)bench_fail(bench, EXIT_FAILED, "cannot create the topic %s: %.*s (%s)", bench->topic,
            (int)reason.len, (const char *)reason.data, error_name(code));
    }
    link_close(&link);
    mem_free(topic.configs);
    return !bench->exit_code;
}

/* Read leaders and offsets. Retries until --timeout, because a new topic may have no leaders
 * yet. */
static bool await_leaders(struct bench *bench)
{
    int64_t deadline = bench_clock(CLOCK_MONOTONIC) + bench->settings->timeout_s * NS_PER_S;
    for (;;) {
        int code = read_metadata(bench);
        if (!code)
            code = read_offsets(bench);
        if (!code || code == FAILED || !error_retriable((int16_t)code) ||
            bench_clock(CLOCK_MONOTONIC) > deadline)
            return check_step(bench, code);
        (void)interrupt_wait(&bench->interrupt, -1, RETRY_MS);
        if (bench->interrupt.happened)
            return bench_fail(bench, EXIT_INTERRUPTED, "interrupted");
    }
}

bool topic_open(struct bench *bench)
{
    const struct bench_settings *settings = bench->settings;
    bench->topic = settings->topic ? mem_strdup(settings->topic)
                                   : mem_printf("millrace-bench-%016" PRIx64, bench->id);
    if (!connect_control(bench))
        return false;
    int code = read_metadata(bench);
    if (code == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION && bench->produces)
        return create_topic(bench) && await_leaders(bench);
    if (code && code != KAFKA_ERROR_LEADER_NOT_AVAILABLE)
        return check_step(bench, code);
    if (settings->configs.count || settings->replication_factor ||
        (!code && settings->partitions && (size_t)settings->partitions != bench->partition_count))
        return bench_fail(bench, EXIT_FAILED,
            "the topic %s exists, with %zu partitions; --partitions, --replication-factor and "
            "--config apply only to a new topic",
            bench->topic, bench->partition_count);
    return await_leaders(bench);
}

/* Delete the topic. Prints a failure at once, because bench_fail keeps only the first failure. */
static void delete_topic(struct bench *bench)
{
    struct bytes name = bytes_text(bench->topic);
    struct delete_topics_request request = { .topic_names = &name,
        .topic_names_count = 1,
        .timeout_ms = (int32_t)bench->settings->timeout_s * 1000 };
    struct delete_topics_response response;
    struct link link = { 0 };
    int code =
        call_at(bench, &link, bench->controller_address, API_DELETE_TOPICS, &request, &response);
    if (!code && response.responses_count == 1)
        code = response.responses->error_code;
    if (code && code != KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION) {
        command_error(
            &bench->settings->settings, "cannot delete the temporary topic %s", bench->topic);
        (void)check_step(bench, code);
    }
    link_close(&link);
}

void topic_close(struct bench *bench)
{
    link_close(&bench->control);
    if (bench->delete_topic)
        delete_topic(bench);
    forget_leaders(bench);
    mem_free(bench->control_address);
    mem_free(bench->controller_address);
    mem_free(bench->topic);
}
