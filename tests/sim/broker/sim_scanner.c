/*
 * A consumer that reads every log from start to end. The ledger checks each batch, as for every
 * consumer, and at the end the whole log (ledger_check).
 */
#include <inttypes.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "tests/sim/broker/sim_clients.h"

enum { VERSION_WITH_IDS = 13, AT_EARLIEST = -2, SCAN_BYTES = 1 << 18 };

struct sim_scanner {
    struct sim_client client; /* must be the first member */
    bool running, waiting;
    struct ledger_log *log; /* the log that the request reads */
    size_t topic;
    int32_t partition;
    int64_t offset; /* -1: get the log start offset first */
    int64_t first, visible;
};

static struct sim_scanner *scanner_of(struct sim_client *client)
{
    return container_of(client, struct sim_scanner, client);
}

static void next_log(struct sim_scanner *scanner)
{
    scanner->partition++;
    scanner->offset = -1;
}

/* Return the log to read now; NULL: all logs have been read. */
static struct ledger_log *current(struct sim_scanner *scanner)
{
    const struct ledger *ledger = &scanner->client.cluster->ledger;
    for (; scanner->topic < ledger->topic_count; scanner->topic++, scanner->partition = 0) {
        struct ledger_topic *topic = ledger->topics[scanner->topic];
        if (topic->known && !topic->delete_sent && scanner->partition < topic->partitions)
            return &topic->logs[scanner->partition];
    }
    return NULL;
}

/* Return whether the response has no error. If it returns false, the scanner repeats the request,
 * or continues with the next log if this log was deleted. */
static bool is_fine(
    struct sim_client *client, const struct sim_call *call, int16_t error, struct ledger_log *log)
{
    if (error == KAFKA_ERROR_UNKNOWN_TOPIC_ID || error == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION) {
        ledger_miss(client->cluster, log->topic, call->sent);
        next_log(scanner_of(client));
        return false;
    }
    if (error && (error != KAFKA_ERROR_KAFKA_STORAGE_ERROR ||
                     cluster_was_calm(client->cluster, call->sent_ns)))
        cluster_fail(client->cluster, "scan of %s: %s", ledger_name(log), error_name(error));
    return error == 0;
}

static void began(struct sim_client *client, struct sim_call *call, void *body)
{
    struct sim_scanner *scanner = scanner_of(client);
    const struct list_offsets_response *response = body;
    struct ledger_log *log = scanner->log;
    scanner->waiting = false;
    if (response && is_fine(client, call, response->topics[0].partitions[0].error_code, log)) {
        scanner->offset = scanner->first = response->topics[0].partitions[0].offset;
        ledger_start(client->cluster, log, 0, scanner->offset);
    }
    mem_free(call);
}

static void ask_start(struct sim_scanner *scanner, const struct ledger_log *log)
{
    struct sim_cluster *cluster = scanner->client.cluster;
    struct sim_call *call = mem_zalloc(1, sizeof(*call));
    struct list_offsets_request request;
    codec_defaults(&list_offsets_request_message, &request);
    request.replica_id = -1;
    request.topics_count = 1;
    request.topics = scratch_array(cluster, &list_offsets_request_topic_table, 1);
    request.topics->name = bytes_text(slots[log->topic->slot].name);
    request.topics->partitions_count = 1;
    request.topics->partitions = scratch_array(cluster, &list_offsets_request_partition_table, 1);
    request.topics->partitions->partition_index = log->partition;
    request.topics->partitions->timestamp = AT_EARLIEST;
    call->answered = began;
    client_send(&scanner->client, call, API_LIST_OFFSETS,
        client_version(&scanner->client, API_LIST_OFFSETS, 1), &request, false);
}

static void read_on(struct sim_client *client, struct ledger_log *log,
    const struct fetch_response_partition_data *row)
{
    struct sim_scanner *scanner = scanner_of(client);
    struct sim_cluster *cluster = client->cluster;
    struct bytes run = records_bytes(row->records);
    ledger_visible(cluster, log, scanner->visible, row->high_watermark);
    ledger_start(cluster, log, 0, row->log_start_offset);
    if (run.len == 0 && scanner->offset < row->high_watermark)
        cluster_fail(cluster, "scan of %s: nothing at %" PRId64 ", visible is %" PRId64,
            ledger_name(log), scanner->offset, row->high_watermark);
    while (run.len) {
        struct batch_view batch;
        if (batch_next(&run, &batch) != BATCH_OK || batch.base_offset != scanner->offset)
            cluster_fail(
                cluster, "scan of %s: no batch at %" PRId64, ledger_name(log), scanner->offset);
        ledger_shown(cluster, log, &batch);
        scanner->offset = batch_last_offset(&batch) + 1;
    }
    if (scanner->offset < row->high_watermark)
        return;
    /* Retention may have deleted the first records that the scanner has read. */
    int64_t first = scanner->first < log->start ? log->start : scanner->first;
    ledger_check(cluster, log, first, scanner->offset);
    cluster->totals->scans++;
    next_log(scanner);
}

/* Return whether the response is empty because the broker had no memory for it. */
static bool is_out_of_memory(struct sim_cluster *cluster, const struct sim_call *call,
    const struct fetch_response_partition_data *row)
{
    return records_bytes(row->records).len == 0 && cluster->answers_short_ns >= call->sent_ns;
}

static void fetched(struct sim_client *client, struct sim_call *call, void *body)
{
    struct sim_scanner *scanner = scanner_of(client);
    const struct fetch_response *response = body;
    struct ledger_log *log = scanner->log;
    scanner->waiting = false;
    if (response) {
        const struct fetch_response_partition_data *row = &response->responses[0].partitions[0];
        if (row->error_code == KAFKA_ERROR_OFFSET_OUT_OF_RANGE && log->topic->slot == SLOT_SHORT)
            scanner->offset = -1; /* retention has just deleted this offset */
        else if (is_fine(client, call, row->error_code, log) &&
                 !is_out_of_memory(client->cluster, call, row))
            read_on(client, log, row);
    }
    mem_free(call);
}

static void ask_more(struct sim_scanner *scanner, const struct ledger_log *log)
{
    struct sim_cluster *cluster = scanner->client.cluster;
    struct sim_call *call = mem_zalloc(1, sizeof(*call));
    struct fetch_request request;
    codec_defaults(&fetch_request_message, &request);
    request.max_bytes = SCAN_BYTES;
    request.topics_count = 1;
    request.topics = scratch_array(cluster, &fetch_request_topic_table, 1);
    request.topics->topic_id = log->topic->id;
    request.topics->partitions_count = 1;
    request.topics->partitions = scratch_array(cluster, &fetch_request_partition_table, 1);
    request.topics->partitions->partition = log->partition;
    request.topics->partitions->fetch_offset = scanner->offset;
    request.topics->partitions->partition_max_bytes = SCAN_BYTES;
    call->answered = fetched;
    scanner->visible = log->visible;
    client_send(&scanner->client, call, API_FETCH,
        client_version(&scanner->client, API_FETCH, VERSION_WITH_IDS), &request, false);
}

static void step(struct sim_client *client)
{
    struct sim_scanner *scanner = scanner_of(client);
    client_again(client, 2);
    if (!scanner->running || scanner->waiting || !client_connect(client))
        return;
    struct ledger_log *log = current(scanner);
    if (log != scanner->log)
        scanner->offset = -1;
    scanner->log = log;
    scanner->running = log != NULL;
    if (!log)
        return;
    scanner->waiting = true;
    if (scanner->offset < 0)
        ask_start(scanner, log);
    else
        ask_more(scanner, log);
}

static void lost(struct sim_client *client)
{
    /* the broker has restarted: read the log again from its start */
    scanner_of(client)->offset = -1;
}

static void destroy(struct sim_client *client)
{
    client_done(client);
    mem_free(scanner_of(client));
}

void sim_scanner_begin(struct sim_client *client)
{
    struct sim_scanner *scanner = scanner_of(client);
    scanner->running = true;
    scanner->topic = 0;
    scanner->partition = 0;
    scanner->offset = -1;
}

bool sim_scanner_done(const struct sim_client *client)
{
    return !container_of_const(client, struct sim_scanner, client)->running;
}

struct sim_client *sim_scanner_create(struct sim_cluster *cluster, int index)
{
    struct sim_scanner *scanner = mem_zalloc(1, sizeof(*scanner));
    client_init(&scanner->client, cluster, "scanner", index);
    scanner->client.alone = true;
    scanner->client.step = step;
    scanner->client.lost = lost;
    scanner->client.destroy = destroy;
    return &scanner->client;
}
