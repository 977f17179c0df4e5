/* The outboxes of a task's own producer, and the order of its requests. See own_producer.h. */
#include "tools/cluster/client/own_producer.h"

#include "protocol/base/mem.h"

enum {
    WAITING_BYTES_MAX = 4 << 20, /* in all outboxes */
    KEPT_BYTES_MAX = 16 << 20,   /* of their buffers, while they are empty */
};

static void add_partitions(struct own_producer *producer)
{
    const struct job_processor *processor = producer->attempt->processor;
    const struct task_target checkpoints = { .partitions = processor->layout.tasks,
        .size_max = PRODUCER_BATCH_BYTES_MAX };
    size_t capacity = 0;
    producer->first_partitions = mem_zalloc(processor->target_count + 2, sizeof(size_t));
    for (size_t t = 0; t <= processor->target_count; t++) {
        const struct task_target *target =
            t < processor->target_count ? &processor->layout.targets[t] : &checkpoints;
        size_t size_max = target->size_max < PRODUCER_BATCH_BYTES_MAX ? target->size_max
                                                                      : PRODUCER_BATCH_BYTES_MAX;
        for (int32_t i = 0; i < target->partitions; i++) {
            mem_grow(producer->partitions, &capacity, producer->partition_count + 1);
            producer->partitions[producer->partition_count++] = (struct own_partition){
                .topic = job_target_name(processor, t), .index = i, .outbox.size_max = size_max
            };
        }
        producer->first_partitions[t + 1] = producer->partition_count;
    }
}

static void set_compression(struct own_producer *producer)
{
    char name[CONNECTION_TEXT_SIZE];
    struct outbox_format *format = &producer->format;
    int32_t level = connections_number(&producer->brokers, "compression.level");
    format->level = level > 0 ? level : COMPRESS_LEVEL_DEFAULT;
    format->codec = producer->attempt->processor->compression;
    (void)connections_property(&producer->brokers, "compression.codec", name);
    if (!format->codec && !codec_by_name(bytes_text(name), &format->codec))
        format->codec = CODEC_NONE;
    compressor_init(&format->compressor);
}

static int own_connect(struct attempt *attempt)
{
    static const enum api_key apis[] = { API_PRODUCE, API_FIND_COORDINATOR, API_INIT_PRODUCER_ID,
        API_ADD_PARTITIONS_TO_TXN, API_ADD_OFFSETS_TO_TXN, API_TXN_OFFSET_COMMIT, API_END_TXN };
    struct own_producer *producer = mem_zalloc(1, sizeof(*producer));
    attempt->own_producer = producer;
    producer->attempt = attempt;
    connections_init(&producer->brokers, attempt->consumer.rk, apis, ARRAY_COUNT(apis));
    producer->transactional_id = attempt_transactional_id(attempt);
    producer->transaction_timeout_ms =
        connections_number(&producer->brokers, "transaction.timeout.ms");
    set_compression(producer);
    add_partitions(producer);
    return coordinator_take_over(producer);
}

static void own_disconnect(struct attempt *attempt)
{
    struct own_producer *producer = attempt->own_producer;
    coordinator_abort(producer);
    for (size_t i = 0; i < producer->partition_count; i++)
        outbox_done(&producer->partitions[i].outbox);
    connections_done(&producer->brokers);
    compressor_done(&producer->format.compressor);
    mem_free(producer->partitions);
    mem_free(producer->first_partitions);
    mem_free(producer->transactional_id);
    mem_free(producer);
}

/* Send all records, and wait until they are acknowledged. */
static int flush(struct own_producer *producer)
{
    size_t room = KEPT_BYTES_MAX;
    for (size_t i = 0; i < producer->partition_count; i++)
        outbox_seal(&producer->partitions[i].outbox, &producer->format);
    producer->waiting_bytes = 0;
    int r = coordinator_enroll(producer);
    if (r == 0)
        r = produce_all(producer);
    for (size_t i = 0; r == 0 && i < producer->partition_count; i++)
        outbox_shrink(&producer->partitions[i].outbox, &room);
    return r;
}

/* Return the outbox of a partition, whose offsets then go to `changelog`. */
static struct outbox *outbox_of(struct own_producer *producer, size_t target, int32_t index,
    struct attempt_changelog *changelog)
{
    size_t at = producer->first_partitions[target] + (size_t)index;
    CHECK(index >= 0 && at < producer->first_partitions[target + 1]);
    producer->partitions[at].changelog = changelog;
    return &producer->partitions[at].outbox;
}

/* Count bytes that were added to an outbox, and send all records if they are many. */
static int count_waiting(struct own_producer *producer, size_t bytes)
{
    producer->waiting_bytes += bytes;
    return producer->waiting_bytes < WAITING_BYTES_MAX ? 0 : flush(producer);
}

static int own_send(struct attempt *attempt, size_t target, int32_t index,
    const struct record_view *record, struct attempt_changelog *changelog)
{
    struct own_producer *producer = attempt->own_producer;
    struct outbox *outbox = outbox_of(producer, target, index, changelog);
    return count_waiting(producer, outbox_add(outbox, &producer->format, record));
}

static int own_send_batch(struct attempt *attempt, size_t target, int32_t index,
    const struct batch_view *batch, struct attempt_changelog *changelog)
{
    struct own_producer *producer = attempt->own_producer;
    struct outbox *outbox = outbox_of(producer, target, index, changelog);
    return count_waiting(producer, outbox_add_batch(outbox, &producer->format, batch));
}

static int own_commit(struct attempt *attempt, rd_kafka_topic_partition_list_t *offsets)
{
    int r = flush(attempt->own_producer);
    if (r == 0)
        r = coordinator_add_offsets(attempt->own_producer, offsets);
    return r ? r : coordinator_commit(attempt->own_producer);
}

const struct producer_ops own_producer_table = {
    .connect = own_connect,
    .disconnect = own_disconnect,
    .send = own_send,
    .send_batch = own_send_batch,
    .commit = own_commit,
};
