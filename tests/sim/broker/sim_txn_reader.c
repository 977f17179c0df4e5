/*
 * A consumer with read_committed. It fetches all partitions from their start. Like real clients, it
 * skips aborted batches, which it finds by the list of aborted transactions and the markers. It
 * stores the other batches in the model. When it starts again, it must find the same batches at the
 * same offsets. It also fetches the committed offsets of the groups.
 */
#include <inttypes.h>
#include <string.h>

#include "broker/records/partition.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/record.h"
#include "tests/sim/broker/txn_model.h"

enum { PRODUCERS_MAX = 64, FETCH_LAST_VERSION = 12, FETCH_FIRST_VERSION = 4 };

struct reader_part {
    int64_t offset;
    size_t sights; /* number of batches found since the reader last started */
    bool at_end;   /* the reader has reached the end of all records, committed or not */
    struct {
        int64_t id;
        int16_t epoch;
    } producers[PRODUCERS_MAX]; /* the newest epoch of each producer id in this log */
    size_t producer_count;
};

struct txn_reader {
    struct sim_client client; /* must be the first member */
    bool waiting;
    bool again; /* the reader must start again, and ignores responses to older requests */
    struct reader_part parts[TXN_PARTS];
};

static struct txn_reader *reader_of_client(struct sim_client *client)
{
    return container_of(client, struct txn_reader, client);
}

/* ---- responses ----------------------------------------------------------------------------- */

static void check_epoch(struct txn_reader *r, int part, const struct batch_view *batch)
{
    struct reader_part *p = &r->parts[part];
    size_t i = 0;
    while (i < p->producer_count && p->producers[i].id != batch->producer_id)
        i++;
    CHECK(i < PRODUCERS_MAX);
    if (i == p->producer_count)
        p->producers[p->producer_count++].id = batch->producer_id;
    else if (batch->producer_epoch < p->producers[i].epoch)
        cluster_fail(r->client.cluster,
            "part %d offset %" PRId64 ": epoch %d of producer %" PRId64 " after epoch %d", part,
            batch->base_offset, batch->producer_epoch, batch->producer_id, p->producers[i].epoch);
    p->producers[i].epoch = batch->producer_epoch;
}

static void see(struct txn_reader *r, int part, const struct batch_view *batch)
{
    struct sim_cluster *cluster = r->client.cluster;
    struct txn_model *txns = txn_model_of(cluster);
    struct reader_part *p = &r->parts[part];
    struct record_reader records;
    struct record_view record;
    record_reader_init(&records, batch, batch->records);
    if (!record_next(&records, &record) || record.value.len < 8)
        cluster_fail(
            cluster, "part %d offset %" PRId64 ": not one of ours", part, batch->base_offset);
    struct sight sight = { batch->base_offset, le_get32(record.value.data),
        le_get32(record.value.data + 4) };
    if (sight.txn == 0 || sight.txn > txns->count)
        cluster_fail(
            cluster, "part %d offset %" PRId64 ": no such transaction", part, batch->base_offset);
    struct txn *txn = &txns->txns[sight.txn - 1];
    if (txn->outcome == TXN_OPEN || txn->outcome == TXN_ABORTED)
        cluster_fail(cluster,
            "part %d offset %" PRId64 ": transaction %" PRIu32 " was never committed", part,
            batch->base_offset, sight.txn);
    if (p->sights < txns->sight_count[part]) {
        const struct sight *before = &txns->sights[part][p->sights];
        if (memcmp(before, &sight, sizeof(sight)) != 0)
            cluster_fail(cluster,
                "part %d: transaction %" PRIu32 " at %" PRId64 ", where another reader saw %" PRIu32
                " at %" PRId64,
                part, sight.txn, sight.offset, before->txn, before->offset);
    } else {
        if (sight.index != txn->seen[part] || sight.index >= txn->sent[part])
            cluster_fail(cluster,
                "part %d offset %" PRId64 ": batch %" PRIu32 " of transaction %" PRIu32
                ", after %" PRIu32 " of %" PRIu32,
                part, sight.offset, sight.index, sight.txn, txn->seen[part], txn->sent[part]);
        txn->seen[part]++;
        mem_grow(txns->sights[part], &txns->sight_capacity[part], txns->sight_count[part] + 1);
        txns->sights[part][txns->sight_count[part]++] = sight;
    }
    p->sights++;
}

/* The producers with an aborted transaction at the current position, while a response is read. */
struct dropping {
    const struct fetch_response_partition_data *row;
    /* for each aborted transaction of the response: whether its first offset was reached */
    bool *taken;
    int64_t ids[PRODUCERS_MAX];
    size_t count;
};

static void drop_from(struct dropping *dropping, int64_t offset)
{
    for (int32_t i = 0; i < dropping->row->aborted_transactions_count; i++) {
        if (dropping->taken[i] || dropping->row->aborted_transactions[i].first_offset > offset)
            continue;
        dropping->taken[i] = true;
        CHECK(dropping->count < PRODUCERS_MAX);
        dropping->ids[dropping->count++] = dropping->row->aborted_transactions[i].producer_id;
    }
}

static bool is_dropped(const struct dropping *dropping, int64_t id)
{
    for (size_t i = 0; i < dropping->count; i++)
        if (dropping->ids[i] == id)
            return true;
    return false;
}

static void drop_end(struct dropping *dropping, const struct batch_view *batch)
{
    struct control_marker marker;
    if (control_parse(batch, batch->records, &marker) || marker.type != CONTROL_ABORT)
        return;
    for (size_t i = 0; i < dropping->count; i++)
        if (dropping->ids[i] == batch->producer_id) {
            dropping->ids[i] = dropping->ids[--dropping->count];
            return;
        }
}

static void read_row(struct txn_reader *r, int part,
    const struct fetch_response_partition_data *row, int64_t sent_ns)
{
    struct sim_cluster *cluster = r->client.cluster;
    struct reader_part *p = &r->parts[part];
    struct bytes run = records_bytes(row->records);
    struct batch_view batch;
    struct dropping dropping = { .row = row };
    if (row->error_code) {
        if (row->error_code != KAFKA_ERROR_KAFKA_STORAGE_ERROR ||
            cluster_was_calm(cluster, sent_ns))
            cluster_fail(cluster, "part %d: %s", part, error_name(row->error_code));
        return;
    }
    dropping.taken = mem_zalloc((size_t)row->aborted_transactions_count + 1, sizeof(bool));
    while (run.len) {
        if (batch_next(&run, &batch) != BATCH_OK)
            cluster_fail(cluster, "part %d: %zu bytes that are no batch at %" PRId64, part, run.len,
                p->offset);
        if (batch.base_offset != p->offset || batch_last_offset(&batch) >= row->last_stable_offset)
            cluster_fail(cluster,
                "part %d: a batch from %" PRId64 " to %" PRId64 " at %" PRId64
                ", stable is %" PRId64,
                part, batch.base_offset, batch_last_offset(&batch), p->offset,
                row->last_stable_offset);
        p->offset = batch_last_offset(&batch) + 1;
        check_epoch(r, part, &batch);
        drop_from(&dropping, batch_last_offset(&batch));
        if (batch_is_control(&batch))
            drop_end(&dropping, &batch);
        else if (is_dropped(&dropping, batch.producer_id))
            txn_model_of(cluster)->counts->aborted_skipped++;
        else
            see(r, part, &batch);
    }
    p->at_end = p->offset == row->high_watermark;
    mem_free(dropping.taken);
}

static void fetched(struct sim_client *client, struct sim_call *call, void *body)
{
    struct txn_reader *r = reader_of_client(client);
    const struct fetch_response *response = body;
    r->waiting = false;
    for (int32_t t = 0; response && !r->again && t < response->responses_count; t++) {
        int topic = 0;
        while (!bytes_equal_text(response->responses[t].topic, txn_topics[topic]))
            topic++;
        for (int32_t p = 0; p < response->responses[t].partitions_count; p++) {
            const struct fetch_response_partition_data *row = &response->responses[t].partitions[p];
            read_row(r, topic * TXN_PARTITIONS + row->partition_index, row, call->sent_ns);
        }
    }
    txn_model_of(client->cluster)->counts->reads += response != NULL;
    mem_free(call);
}

static void ask_fetch(struct txn_reader *r)
{
    struct sim_cluster *cluster = r->client.cluster;
    struct sim_call *call = mem_zalloc(1, sizeof(*call));
    struct fetch_request request;
    codec_defaults(&fetch_request_message, &request);
    request.max_wait_ms = (int32_t)cluster_pick(cluster, 0, 300);
    request.min_bytes = 1;
    request.max_bytes = (int32_t)cluster_pick(cluster, 1, 20000);
    request.isolation_level = ISOLATION_READ_COMMITTED;
    request.topics = scratch_array(cluster, &fetch_request_topic_table, TXN_TOPICS);
    request.topics_count = TXN_TOPICS;
    int first = (int)random_below(&cluster->random, TXN_TOPICS);
    for (int i = 0; i < TXN_TOPICS; i++) {
        int topic = (first + i) % TXN_TOPICS;
        struct fetch_request_topic *row = &request.topics[i];
        row->topic = bytes_text(txn_topics[topic]);
        row->partitions = scratch_array(cluster, &fetch_request_partition_table, TXN_PARTITIONS);
        row->partitions_count = TXN_PARTITIONS;
        for (int32_t p = 0; p < TXN_PARTITIONS; p++) {
            row->partitions[p].partition = p;
            row->partitions[p].fetch_offset = r->parts[topic * TXN_PARTITIONS + p].offset;
            row->partitions[p].partition_max_bytes = (int32_t)cluster_pick(cluster, 1, 8000);
        }
    }
    call->answered = fetched;
    r->waiting = true;
    client_send(&r->client, call, API_FETCH,
        (int16_t)cluster_pick(cluster, FETCH_FIRST_VERSION, FETCH_LAST_VERSION), &request, false);
}

/* ---- offsets ------------------------------------------------------------------------------- */

static uint32_t seen_in_all(const struct txn *txn)
{
    uint32_t seen = 0;
    for (int i = 0; i < TXN_PARTS; i++)
        seen += txn->seen[i];
    return seen;
}

/* Return the number of the newest committed transaction that has an offset for the partition. Call
 * it after the faults, when everything was read. */
static int64_t newest_offset(const struct txn_model *txns, int id, int partition)
{
    for (size_t i = txns->count; i > 0; i--) {
        const struct txn *txn = &txns->txns[i - 1];
        if (txn->id == id && txn->offset_partition == partition && seen_in_all(txn))
            return (int64_t)i;
    }
    return -1;
}

struct offset_call {
    struct sim_call call; /* must be the first member */
    int id;
    bool stable;
};

static void offset_told(struct sim_client *client, struct sim_call *call, void *body)
{
    struct txn_reader *r = reader_of_client(client);
    struct offset_call *asked = container_of(call, struct offset_call, call);
    struct sim_cluster *cluster = client->cluster;
    struct txn_model *txns = txn_model_of(cluster);
    const struct offset_fetch_response *response = body;
    bool all_read = sim_txn_reader_done(client);
    r->waiting = false;
    for (int32_t p = 0; response && p < TXN_PARTITIONS; p++) {
        const struct offset_fetch_response_partition *row = &response->topics->partitions[p];
        if (row->error_code == KAFKA_ERROR_UNSTABLE_OFFSET_COMMIT && asked->stable) {
            txns->counts->unstable++;
            continue;
        }
        if (row->error_code)
            cluster_fail(cluster, "OffsetFetch: %s", error_name(row->error_code));
        int64_t offset = row->committed_offset;
        if (offset < 0 && !all_read)
            continue;
        if (offset == 0 || offset > (int64_t)txns->count ||
            (offset > 0 && (txns->txns[offset - 1].id != asked->id ||
                               txns->txns[offset - 1].offset_partition != p ||
                               txns->txns[offset - 1].outcome == TXN_OPEN ||
                               txns->txns[offset - 1].outcome == TXN_ABORTED)))
            cluster_fail(
                cluster, "group %d: the offset %" PRId64 " was never committed", asked->id, offset);
        if (cluster->quiet && all_read && offset != newest_offset(txns, asked->id, p))
            cluster_fail(cluster,
                "group %d partition %d: offset %" PRId64 ", but %" PRId64 " was seen", asked->id, p,
                offset, newest_offset(txns, asked->id, p));
    }
    mem_free(asked);
}

static void ask_offsets(struct txn_reader *r)
{
    static const char *const groups[TXN_IDS] = { "group-0", "group-1", "group-2" };
    struct sim_cluster *cluster = r->client.cluster;
    struct offset_call *asked = mem_zalloc(1, sizeof(*asked));
    struct offset_fetch_request request;
    asked->id = (int)random_below(&cluster->random, TXN_IDS);
    asked->stable = cluster->quiet || cluster_chance(cluster, 1, 2);
    codec_defaults(&offset_fetch_request_message, &request);
    request.group_id = bytes_text(groups[asked->id]);
    request.topics = scratch_array(cluster, &offset_fetch_request_topic_table, 1);
    request.topics_count = 1;
    request.topics->name = bytes_text(txn_topics[0]);
    request.topics->partition_indexes = scratch_alloc(cluster, TXN_PARTITIONS * sizeof(int32_t));
    for (int32_t p = 0; p < TXN_PARTITIONS; p++)
        request.topics->partition_indexes[request.topics->partition_indexes_count++] = p;
    request.require_stable = asked->stable;
    asked->call.answered = offset_told;
    r->waiting = true;
    client_send(&r->client, &asked->call, API_OFFSET_FETCH, 7, &request, false);
}

/* ---- the role ------------------------------------------------------------------------------ */

static void step(struct sim_client *client)
{
    struct txn_reader *r = reader_of_client(client);
    struct sim_cluster *cluster = client->cluster;
    client_again(client, 20);
    if (r->waiting || !client_connect(client))
        return;
    if (r->again)
        memset(r->parts, 0, sizeof(r->parts));
    r->again = false;
    if (!storage_topic(cluster->server.broker->storage, bytes_text(txn_topics[TXN_TOPICS - 1])))
        return; /* the topics do not exist yet */
    if (cluster_chance(cluster, 1, cluster->quiet ? 2 : 10))
        ask_offsets(r);
    else
        ask_fetch(r);
}

static void lost(struct sim_client *client)
{
    reader_of_client(client)->waiting = false;
}

static void destroy(struct sim_client *client)
{
    client_done(client);
    mem_free(reader_of_client(client));
}

void sim_txn_reader_again(struct sim_client *client)
{
    reader_of_client(client)->again = true;
}

bool sim_txn_reader_done(const struct sim_client *client)
{
    const struct txn_reader *r = container_of_const(client, struct txn_reader, client);
    const struct txn_model *txns = txn_model_of(client->cluster);
    for (int i = 0; i < TXN_PARTS; i++)
        if (r->again || !r->parts[i].at_end || r->parts[i].sights != txns->sight_count[i])
            return false;
    return true;
}

struct sim_client *sim_txn_reader_create(struct sim_cluster *cluster, int index)
{
    struct txn_reader *r = mem_zalloc(1, sizeof(*r));
    client_init(&r->client, cluster, "reader", index);
    r->client.step = step;
    r->client.lost = lost;
    r->client.destroy = destroy;
    return &r->client;
}
