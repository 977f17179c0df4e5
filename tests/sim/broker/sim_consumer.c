/*
 * A consumer without a group.
 *
 * It has several cursors, each an offset in a log. A request fetches from some of them, with
 * different wait times and limits, by topic name or id, with or without leader epochs. The ledger
 * checks every batch. Sometimes the consumer also lists offsets by timestamp, or requests the end
 * offset of a leader epoch.
 */
#include <inttypes.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "tests/sim/broker/sim_clients.h"
#include "tests/sim/broker/sim_metadata.h"

enum {
    CURSORS = 4,
    CALLS_MAX = 3,
    FETCH_WITH_EPOCHS = 9,
    FETCH_WITH_LAST_EPOCH = 12,
    FETCH_WITH_IDS = 13,
    EPOCH_OF_NOBODY = 1000,
    AT_LATEST = -1,
    AT_EARLIEST = -2,
    AT_MAX_TIMESTAMP = -3,
};

struct cursor_place {
    struct ledger_log *log; /* NULL: choose another log before the next fetch */
    int64_t offset;
    int32_t last_epoch; /* leader epoch of the previous record; -1: not known */
};

struct sim_consumer {
    struct sim_client client; /* must be the first member */
    struct cursor_place cursors[CURSORS];
};

struct fetch_part {
    struct cursor_place *cursor;
    struct cursor_place at;
    int64_t visible, start; /* high watermark and log start offset when the request was sent */
    int32_t epoch, asked_epoch;
    bool with_last_epoch;
};

struct fetch_call {
    struct sim_call call; /* must be the first member */
    int32_t max_wait_ms, min_bytes;
    int count;
    bool nothing_new; /* when the request was sent, no partition had new records */
    struct fetch_part parts[CURSORS];
};

static struct sim_consumer *consumer_of(struct sim_client *client)
{
    return container_of(client, struct sim_consumer, client);
}

/* ---- places ---- */

/* Choose an existing log. Returns NULL if there is none. */
static struct ledger_log *some_log(struct sim_cluster *cluster, int slot_end)
{
    int slot = (int)random_below(&cluster->random, (uint64_t)slot_end);
    struct ledger_topic *topic = cluster->ledger.newest[slot];
    if (!topic || !topic->known || topic->gone || topic->partitions == 0)
        return NULL;
    return &topic->logs[random_below(&cluster->random, (uint64_t)topic->partitions)];
}

static void seat(struct sim_cluster *cluster, struct cursor_place *cursor)
{
    cursor->log = some_log(cluster, SLOT_COUNT);
    cursor->last_epoch = -1;
    if (!cursor->log)
        return;
    int64_t start = cursor->log->start, end = cursor->log->visible;
    bool inside = end > start && cluster_chance(cluster, 2, 3);
    cursor->offset = inside ? cluster_pick(cluster, start, end - 1) : end;
    if (cluster_chance(cluster, 1, 30))
        cursor->offset += 100000;
}

/* ---- answers to Fetch ---- */

static bool is_sure(const struct entry *entry, uint64_t sent)
{
    return entry && !entry->unsure && entry->known < sent;
}

static void part_diverges(struct sim_client *client, const struct fetch_call *call,
    struct fetch_part *part, const struct fetch_response_epoch_end_offset *told)
{
    struct sim_cluster *cluster = client->cluster;
    const struct entry *entry = ledger_entry(part->at.log, part->at.offset - 1);
    if (!part->with_last_epoch ||
        (is_sure(entry, call->call.sent) && entry->epoch == part->at.last_epoch))
        cluster_fail(cluster, "%s: %s diverges at %" PRId64 ", but nothing was lost", client->name,
            ledger_name(part->at.log), told->end_offset);
    cluster->totals->divergences++;
    part->cursor->offset = told->end_offset;
    part->cursor->last_epoch = -1;
}

static void part_refused(struct sim_client *client, const struct fetch_call *call,
    struct fetch_part *part, int16_t error)
{
    struct sim_cluster *cluster = client->cluster;
    struct ledger_log *log = part->at.log;
    bool wrong = false;
    switch (error) {
    case KAFKA_ERROR_OFFSET_OUT_OF_RANGE:
        wrong = log->topic->slot == SLOT_SHORT ? part->at.offset == part->visible
                                               : part->at.offset <= part->visible;
        cluster->totals->out_of_range++;
        break;
    case KAFKA_ERROR_FENCED_LEADER_EPOCH:
        wrong = part->asked_epoch < 0;
        cluster->totals->fenced++;
        break;
    case KAFKA_ERROR_UNKNOWN_LEADER_EPOCH: wrong = part->asked_epoch < EPOCH_OF_NOBODY; break;
    case KAFKA_ERROR_UNKNOWN_TOPIC_ID:
    case KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION:
        ledger_miss(cluster, log->topic, call->call.sent);
        break;
    case KAFKA_ERROR_KAFKA_STORAGE_ERROR:
        wrong = !cluster->server.sim.counts.read_errors && !cluster->server.sim.dead;
        break;
    default: wrong = true;
    }
    if (wrong)
        cluster_fail(cluster, "%s: fetch of %s at %" PRId64 " (visible is %" PRId64 "): %s",
            client->name, ledger_name(log), part->at.offset, part->visible, error_name(error));
    part->cursor->log = NULL;
}

/* Check the batches of a partition. Returns their size in bytes. */
static size_t part_shown(struct sim_client *client, struct fetch_part *part,
    const struct fetch_response_partition_data *row)
{
    struct sim_cluster *cluster = client->cluster;
    struct ledger_log *log = part->at.log;
    struct bytes run = records_bytes(row->records);
    int64_t next = -1;
    while (run.len) {
        struct batch_view batch;
        if (batch_next(&run, &batch) != BATCH_OK)
            cluster_fail(cluster, "%s: %s serves no batch at %" PRId64, client->name,
                ledger_name(log), next < 0 ? part->at.offset : next);
        if (next < 0
                ? batch.base_offset > part->at.offset || batch_last_offset(&batch) < part->at.offset
                : batch.base_offset != next)
            cluster_fail(cluster, "%s: %s asked for %" PRId64 ", served %" PRId64, client->name,
                ledger_name(log), next < 0 ? part->at.offset : next, batch.base_offset);
        ledger_shown(cluster, log, &batch);
        next = batch_last_offset(&batch) + 1;
        part->cursor->last_epoch = batch.leader_epoch;
    }
    if (next > row->high_watermark)
        cluster_fail(cluster, "%s: %s shows up to %" PRId64 ", the high watermark is %" PRId64,
            client->name, ledger_name(log), next, row->high_watermark);
    if (next >= 0)
        part->cursor->offset = next;
    return row->records.len;
}

static size_t part_fetched(struct sim_client *client, const struct fetch_call *call,
    struct fetch_part *part, const struct fetch_response_partition_data *row)
{
    struct sim_cluster *cluster = client->cluster;
    struct ledger_log *log = part->at.log;
    if (row->partition_index != log->partition)
        cluster_fail(cluster, "%s: Fetch answers for another partition", client->name);
    if (row->error_code) {
        part_refused(client, call, part, row->error_code);
        return 0;
    }
    if (part->asked_epoch >= 0 &&
        (part->asked_epoch < part->epoch || part->asked_epoch >= EPOCH_OF_NOBODY))
        cluster_fail(cluster, "%s: %s served leader epoch %" PRId32 ", it is at least %" PRId32,
            client->name, ledger_name(log), part->asked_epoch, part->epoch);
    ledger_visible(cluster, log, part->visible, row->high_watermark);
    if (row->last_stable_offset != row->high_watermark)
        cluster_fail(cluster, "%s: %s: last stable offset %" PRId64 ", high watermark %" PRId64,
            client->name, ledger_name(log), row->last_stable_offset, row->high_watermark);
    if (call->call.version >= 5)
        ledger_start(cluster, log, part->start, row->log_start_offset);
    if (row->diverging_epoch.end_offset >= 0) {
        part_diverges(client, call, part, &row->diverging_epoch);
        return 0;
    }
    return part_shown(client, part, row);
}

/* If the response has no records, check that no records were visible when the request was sent, and
 * that the maximum wait time is over. */
static void check_wait(struct sim_client *client, const struct fetch_call *call, size_t total)
{
    struct sim_cluster *cluster = client->cluster;
    int64_t waited = cluster->server.sim.now_ns - call->call.sent_ns;
    if (total > 0) {
        cluster->totals->polls_woken += call->nothing_new;
        return;
    }
    for (int i = 0; i < call->count; i++) {
        if (call->parts[i].at.offset >= call->parts[i].visible)
            continue;
        cluster->totals->polls_starved++;
        if (cluster->answers_short_ns < call->call.sent_ns)
            cluster_fail(cluster, "%s: nothing of %s at %" PRId64 ", visible is %" PRId64,
                client->name, ledger_name(call->parts[i].at.log), call->parts[i].at.offset,
                call->parts[i].visible);
    }
    if (call->min_bytes > 0 && waited < call->max_wait_ms * CLOCK_NS_PER_MS && !cluster->stopping)
        cluster_fail(cluster,
            "%s: a fetch came back with nothing after %" PRId64 " of %" PRId32 " ms", client->name,
            waited / CLOCK_NS_PER_MS, call->max_wait_ms);
    cluster->totals->polls_expired += waited >= call->max_wait_ms * CLOCK_NS_PER_MS;
}

static void fetched(struct sim_client *client, struct sim_call *base, void *body)
{
    struct fetch_call *call = container_of(base, struct fetch_call, call);
    const struct fetch_response *response = body;
    struct sim_cluster *cluster = client->cluster;
    size_t total = 0;
    bool moved = false;
    if (!response) {
        mem_free(call);
        return;
    }
    if (response->error_code || response->session_id || response->responses_count != call->count)
        cluster_fail(cluster, "%s: the answer to Fetch: %s, %" PRId32 " rows of %d", client->name,
            error_name(response->error_code), response->responses_count, call->count);
    for (int i = 0; i < call->count; i++) {
        const struct fetch_response_fetchable_topic_response *topic = &response->responses[i];
        if (topic->partitions_count != 1)
            cluster_fail(cluster, "%s: the answer to Fetch has other rows", client->name);
        struct cursor_place *cursor = call->parts[i].cursor;
        total += part_fetched(client, call, &call->parts[i], &topic->partitions[0]);
        moved |= topic->partitions[0].error_code || !cursor->log ||
                 topic->partitions[0].diverging_epoch.end_offset >= 0;
    }
    if (!moved)
        check_wait(client, call, total);
    cluster->totals->fetches++;
    mem_free(call);
}

/* ---- Fetch ---- */

static void part_fill(
    struct sim_cluster *cluster, struct fetch_part *part, struct cursor_place *cursor)
{
    struct ledger_log *log = cursor->log;
    *part = (struct fetch_part){ .cursor = cursor,
        .at = *cursor,
        .visible = log->visible,
        .start = log->start,
        .epoch = log->epoch,
        .asked_epoch = -1 };
    if (cluster_chance(cluster, 1, 3))
        part->asked_epoch = log->epoch;
    if (log->epoch > 0 && cluster_chance(cluster, 1, 40))
        part->asked_epoch = log->epoch - 1;
    if (cluster_chance(cluster, 1, 60))
        part->asked_epoch = EPOCH_OF_NOBODY;
    part->with_last_epoch = cursor->last_epoch >= 0 && cluster_chance(cluster, 1, 2);
}

static void fetch_send(struct sim_consumer *consumer, struct fetch_call *call, int16_t version)
{
    struct sim_cluster *cluster = consumer->client.cluster;
    struct fetch_request request;
    codec_defaults(&fetch_request_message, &request);
    request.max_wait_ms = call->max_wait_ms;
    request.min_bytes = call->min_bytes;
    request.max_bytes =
        cluster_chance(cluster, 1, 2) ? 1 << 20 : (int32_t)cluster_pick(cluster, 0, 5000);
    request.isolation_level = (int8_t)random_below(&cluster->random, 2);
    request.topics_count = call->count;
    request.topics = scratch_array(cluster, &fetch_request_topic_table, call->count);
    for (int i = 0; i < call->count; i++) {
        struct fetch_part *part = &call->parts[i];
        struct fetch_request_topic *topic = &request.topics[i];
        if (version < FETCH_WITH_EPOCHS)
            part->asked_epoch = -1;
        part->with_last_epoch &= version >= FETCH_WITH_LAST_EPOCH;
        topic->topic = bytes_text(slots[part->at.log->topic->slot].name);
        topic->topic_id = part->at.log->topic->id;
        topic->partitions_count = 1;
        topic->partitions = scratch_array(cluster, &fetch_request_partition_table, 1);
        topic->partitions->partition = part->at.log->partition;
        topic->partitions->current_leader_epoch = part->asked_epoch;
        topic->partitions->fetch_offset = part->at.offset;
        if (part->with_last_epoch)
            topic->partitions->last_fetched_epoch = part->at.last_epoch;
        topic->partitions->partition_max_bytes =
            cluster_chance(cluster, 1, 2) ? 1 << 20 : (int32_t)cluster_pick(cluster, 0, 3000);
    }
    call->call.answered = fetched;
    client_send(&consumer->client, &call->call, API_FETCH, version, &request, false);
}

static void fetch_some(struct sim_consumer *consumer)
{
    struct sim_cluster *cluster = consumer->client.cluster;
    struct fetch_call *call = mem_zalloc(1, sizeof(*call));
    int16_t min = 4;
    call->nothing_new = true;
    for (int i = 0; i < CURSORS; i++) {
        struct cursor_place *cursor = &consumer->cursors[i];
        if (!cursor->log || cursor->log->topic->gone || cluster_chance(cluster, 1, 12))
            seat(cluster, cursor);
        if (!cursor->log || cluster_chance(cluster, 1, 3))
            continue;
        struct fetch_part *part = &call->parts[call->count++];
        part_fill(cluster, part, cursor);
        call->nothing_new &= part->at.offset >= part->visible;
        if (cursor->log->topic->slot >= SLOT_STABLE_COUNT)
            min = FETCH_WITH_IDS;
    }
    if (call->count == 0) {
        mem_free(call);
        return;
    }
    call->max_wait_ms =
        (int32_t)(cluster_chance(cluster, 1, 3) ? 0 : cluster_pick(cluster, 1, 3000));
    call->min_bytes =
        (int32_t)(cluster_chance(cluster, 2, 3) ? 1 : cluster_pick(cluster, 0, 20000));
    fetch_send(consumer, call, client_version(&consumer->client, API_FETCH, min));
}

/* ---- ListOffsets ---- */

struct list_call {
    struct sim_call call; /* must be the first member */
    struct ledger_log *log;
    int64_t asked, visible, start;
};

/* Compare the response to a search by timestamp with all records of the log that were visible when
 * the request was sent. */
static void check_time(struct sim_client *client, const struct list_call *call,
    const struct list_offsets_response_partition_response *row)
{
    struct sim_cluster *cluster = client->cluster;
    const struct ledger_log *log = call->log;
    bool max = call->asked == AT_MAX_TIMESTAMP;
    for (size_t i = 0; i < log->count; i++) {
        const struct entry *entry = &log->entries[i];
        const struct note *note = ledger_note(cluster, entry->number);
        int64_t end = entry->base + entry->count;
        if (!is_sure(entry, call->call.sent) || end > call->visible || entry->base < call->start)
            continue;
        if (row->offset >= entry->base && row->offset < end &&
            row->timestamp != note->timestamp + (row->offset - entry->base))
            cluster_fail(cluster, "%s: the record at %" PRId64 " of %s has another time",
                client->name, row->offset, ledger_name(log));
        int64_t newest = note->timestamp + entry->count - 1;
        bool missed = max ? newest > row->timestamp
                          : newest >= call->asked && (row->offset < 0 || row->offset >= end);
        if (missed)
            cluster_fail(cluster,
                "%s: time %" PRId64 " of %s was returned for offset %" PRId64
                ", but the batch at %" PRId64 " has it",
                client->name, call->asked, ledger_name(log), row->offset, entry->base);
    }
    if (!max && row->offset >= 0 && row->timestamp < call->asked)
        cluster_fail(cluster, "%s: asked for time %" PRId64 ", got a record of %" PRId64,
            client->name, call->asked, row->timestamp);
}

static void listed(struct sim_client *client, struct sim_call *base, void *body)
{
    struct list_call *call = container_of(base, struct list_call, call);
    struct sim_cluster *cluster = client->cluster;
    const struct list_offsets_response *response = body;
    if (!response) {
        mem_free(call);
        return;
    }
    if (response->topics_count != 1 || response->topics[0].partitions_count != 1)
        cluster_fail(cluster, "%s: the answer to ListOffsets has other rows", client->name);
    const struct list_offsets_response_partition_response *row = &response->topics[0].partitions[0];
    if (row->error_code) {
        if (row->error_code != KAFKA_ERROR_KAFKA_STORAGE_ERROR ||
            !cluster->server.sim.counts.read_errors)
            cluster_fail(cluster, "%s: ListOffsets of %s at %" PRId64 ": %s", client->name,
                ledger_name(call->log), call->asked, error_name(row->error_code));
    } else if (call->asked == AT_LATEST) {
        ledger_visible(cluster, call->log, call->visible, row->offset);
    } else if (call->asked == AT_EARLIEST) {
        ledger_start(cluster, call->log, call->start, row->offset);
    } else if (call->log->topic->slot != SLOT_STAMPED && call->log->topic->slot != SLOT_SHORT) {
        check_time(client, call, row);
    }
    cluster->totals->list_offsets++;
    mem_free(call);
}

static void list_some(struct sim_consumer *consumer)
{
    struct sim_cluster *cluster = consumer->client.cluster;
    struct ledger_log *log = some_log(cluster, SLOT_STABLE_COUNT);
    if (!log)
        return;
    struct list_call *call = mem_zalloc(1, sizeof(*call));
    call->log = log;
    call->visible = log->visible;
    call->start = log->start;
    call->asked = cluster_pick(cluster, AT_MAX_TIMESTAMP, AT_LATEST);
    if (cluster_chance(cluster, 1, 2))
        call->asked = cluster_pick(cluster, cluster->server.sim.wall_start_ms,
            clock_wall_ms(&cluster->server.sim.clock) + 10);
    int16_t version = client_version(
        &consumer->client, API_LIST_OFFSETS, call->asked == AT_MAX_TIMESTAMP ? 7 : 1);
    struct list_offsets_request request;
    codec_defaults(&list_offsets_request_message, &request);
    request.replica_id = -1;
    request.topics_count = 1;
    request.topics = scratch_array(cluster, &list_offsets_request_topic_table, 1);
    request.topics->name = bytes_text(slots[log->topic->slot].name);
    request.topics->partitions_count = 1;
    request.topics->partitions = scratch_array(cluster, &list_offsets_request_partition_table, 1);
    request.topics->partitions->partition_index = log->partition;
    request.topics->partitions->timestamp = call->asked;
    call->call.answered = listed;
    client_send(&consumer->client, &call->call, API_LIST_OFFSETS, version, &request, false);
}

/* ---- OffsetForLeaderEpoch ---- */

struct epoch_call {
    struct sim_call call; /* must be the first member */
    struct ledger_log *log;
    int32_t asked;
};

static void epoch_told(struct sim_client *client, struct sim_call *base, void *body)
{
    struct epoch_call *call = container_of(base, struct epoch_call, call);
    struct sim_cluster *cluster = client->cluster;
    const struct offset_for_leader_epoch_response *response = body;
    if (!response) {
        mem_free(call);
        return;
    }
    if (response->topics_count != 1 || response->topics[0].partitions_count != 1 ||
        response->topics[0].partitions[0].error_code)
        cluster_fail(cluster, "%s: OffsetForLeaderEpoch is refused", client->name);
    int64_t told = response->topics[0].partitions[0].end_offset;
    int32_t epoch = response->topics[0].partitions[0].leader_epoch;
    for (size_t i = 0; i < call->log->count; i++) {
        const struct entry *entry = &call->log->entries[i];
        if (!is_sure(entry, base->sent) || entry->epoch < 0)
            continue;
        bool early = entry->epoch <= call->asked && told >= 0 && told < entry->base + entry->count;
        bool late = entry->epoch > call->asked && told > entry->base;
        if (late && epoch == call->asked && call->log->topic->slot == SLOT_SHORT) {
            ledger_start(
                /* retention has deleted all records of the epoch, so it ends at the log start
                 * offset */
                cluster, call->log, 0, told);
            break;
        }
        if (early || late)
            cluster_fail(cluster,
                "%s: epoch %" PRId32 " of %s ends at %" PRId64 ", but %" PRId64
                " is of epoch %" PRId32,
                client->name, call->asked, ledger_name(call->log), told, entry->base, entry->epoch);
        if (entry->epoch == call->asked && epoch != call->asked)
            cluster_fail(cluster, "%s: epoch %" PRId32 " of %s is not known (%" PRId32 ")",
                client->name, call->asked, ledger_name(call->log), epoch);
    }
    cluster->totals->epoch_lookups++;
    mem_free(call);
}

static void ask_epoch(struct sim_consumer *consumer)
{
    struct sim_cluster *cluster = consumer->client.cluster;
    struct ledger_log *log = some_log(cluster, SLOT_STABLE_COUNT);
    if (!log)
        return;
    struct epoch_call *call = mem_zalloc(1, sizeof(*call));
    call->log = log;
    call->asked = (int32_t)cluster_pick(cluster, 0, log->epoch);
    struct offset_for_leader_epoch_request request;
    codec_defaults(&offset_for_leader_epoch_request_message, &request);
    request.replica_id = -1;
    request.topics_count = 1;
    request.topics =
        scratch_array(cluster, &offset_for_leader_epoch_request_offset_for_leader_topic_table, 1);
    request.topics->topic = bytes_text(slots[log->topic->slot].name);
    request.topics->partitions_count = 1;
    request.topics->partitions = scratch_array(
        cluster, &offset_for_leader_epoch_request_offset_for_leader_partition_table, 1);
    request.topics->partitions->partition = log->partition;
    request.topics->partitions->leader_epoch = call->asked;
    call->call.answered = epoch_told;
    int16_t version = client_version(&consumer->client, API_OFFSET_FOR_LEADER_EPOCH, 2);
    client_send(
        &consumer->client, &call->call, API_OFFSET_FOR_LEADER_EPOCH, version, &request, false);
}

/* ---- steps ---- */

static void step(struct sim_client *client)
{
    struct sim_consumer *consumer = consumer_of(client);
    struct sim_cluster *cluster = client->cluster;
    client_again(client, 60);
    if (cluster->calm || client->call_count >= CALLS_MAX || !client_connect(client))
        return;
    if (cluster_chance(cluster, 1, 20))
        sim_metadata_ask(client, (int)random_below(&cluster->random, SLOT_COUNT), false);
    else if (cluster_chance(cluster, 1, 6))
        list_some(consumer);
    else if (cluster_chance(cluster, 1, 8))
        ask_epoch(consumer);
    else
        fetch_some(consumer);
}

static void lost(struct sim_client *client)
{
    (void)client;
}

static void destroy(struct sim_client *client)
{
    client_done(client);
    mem_free(consumer_of(client));
}

struct sim_client *sim_consumer_create(struct sim_cluster *cluster, int index)
{
    struct sim_consumer *consumer = mem_zalloc(1, sizeof(*consumer));
    client_init(&consumer->client, cluster, "consumer", index);
    consumer->client.step = step;
    consumer->client.lost = lost;
    consumer->client.destroy = destroy;
    return &consumer->client;
}
