/*
 * Tracks the offsets of a task's changelogs, copies their records to the snapshots, and deletes the
 * records that no restore needs. See worker.h.
 *
 * A store needs the offset of its next record before the record is written, but transaction markers
 * take offsets, too. So log_next is a lower bound, which each commit corrects. A restore that
 * begins a few records too early gives the same state. A snapshot has the true offsets.
 */
#include <errno.h>

#include "protocol/text/c_locale.h"
#include "tools/cluster/worker.h"

enum { TRIM_RECORDS = 10000, TRIM_MS = 5000, BATCHES_KEPT = 4 << 20 };

void changelogs_add(struct attempt *attempt, size_t store, struct bytes batch, int32_t count)
{
    struct attempt_changelog *changelog = &attempt->changelogs[store];
    if (changelog->snapshot.directory && !changelog->snapshot.error)
        out_bytes(&changelog->batches, batch.data, batch.len);
    changelog->sent += count;
    attempt->own.loop.request->log_next[store] += count;
}

void changelog_delivered(struct attempt_changelog *changelog, int64_t offset, int32_t count)
{
    if (offset < 0)
        return;
    changelog->first = changelog->first < 0 ? offset : changelog->first;
    changelog->end = offset + count;
}

/* Give the batches of a transaction their offsets, and append them to the snapshot. */
static void extend_snapshot(struct attempt_changelog *changelog)
{
    struct bytes all = bytes_of(changelog->batches.data, changelog->batches.len), left = all;
    int64_t offset = changelog->first;
    if (offset < 0 || changelog->end - offset != changelog->sent) {
        /* After a lost response, a broker can acknowledge records without their offsets. */
        snapshot_give_up(&changelog->snapshot, -EILSEQ);
        return;
    }
    uint8_t *at = changelog->batches.data;
    for (struct batch_view batch; left.len && batch_next(&left, &batch) == BATCH_OK;) {
        batch_set_base_offset(at, offset);
        at = changelog->batches.data + (all.len - left.len);
        offset += batch.count;
    }
    snapshot_append(&changelog->snapshot, all, changelog->end);
}

static void update_changelog(struct attempt *attempt, size_t index, int64_t log_start)
{
    struct attempt_changelog *changelog = &attempt->changelogs[index];
    int64_t *log_next = &attempt->own.loop.request->log_next[index];
    struct snapshot *snapshot = &changelog->snapshot;
    if (changelog->sent)
        extend_snapshot(changelog);
    snapshot_trim(snapshot, log_start);
    if (snapshot->error) {
        job_log(LOG_WARNING, "%s has no copy of the state until the task starts again: %s",
            snapshot->directory,
            snapshot->error == -EILSEQ ? "the offsets of records are not known"
                                       : c_strerror(-snapshot->error));
        snapshot_done(snapshot);
    }
    *log_next = changelog->end > *log_next ? changelog->end : *log_next;
    changelog->first = -1;
    changelog->sent = 0;
    changelog->batches.len = 0;
    if (changelog->batches.capacity > BATCHES_KEPT)
        out_done(&changelog->batches);
}

void changelogs_committed(struct attempt *attempt)
{
    const struct task *task = attempt->own.loop.task;
    const struct task_checkpoint *committed = &task_result(task)->progress;
    rd_kafka_topic_partition_list_t *starts = rd_kafka_topic_partition_list_new(0);
    int64_t now = job_now_ns();
    bool trims = now >= clock_after_ms(attempt->trimmed_ns, TRIM_MS);
    for (size_t i = 0; i < committed->store_count; i++) {
        int64_t start = committed->stores[i].log_start;
        update_changelog(attempt, i, start);
        if (!trims || start - attempt->changelogs[i].trimmed < TRIM_RECORDS)
            continue;
        const char *topic = attempt->processor->targets[task_target_changelog(task, i)];
        rd_kafka_topic_partition_list_add(starts, topic, task_index(task))->offset = start;
        attempt->changelogs[i].trimmed = start;
        attempt->trimmed_ns = now;
    }
    rd_kafka_resp_err_t error =
        starts->cnt ? client_trim(attempt->consumer.rk, starts) : RD_KAFKA_RESP_ERR_NO_ERROR;
    if (client_error_is_permanent(error)) {
        job_log(LOG_WARNING, "%s: can't delete the start of its changelogs, so they grow: %s",
            attempt->processor->name, rd_kafka_err2str(error));
        attempt->trimmed_ns = INT64_MAX / 2;
    }
    rd_kafka_topic_partition_list_destroy(starts);
}
