/* Restores the stores of a task: from their snapshots, then from the cluster. See worker.h. */
#include <errno.h>

#include "processors/state/disk/disk_files.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "tools/cluster/worker.h"

int restore_read(struct attempt *attempt, struct feed *feed,
    int (*each)(void *context, struct buffer *chunk, int64_t end), void *context)
{
    int64_t end_offset = feed->end_offset;
    int r = feed->next_offset < end_offset ? attempt_start_feed(attempt, feed) : 0;
    while (r == 0 && feed->next_offset < end_offset) {
        struct buffer *chunk;
        int64_t end;
        r = attempt_must_stop(attempt) ? -ECANCELED : attempt_read(attempt, feed, &chunk, &end);
        if (r == 0 && feed->next_offset < end_offset)
            (void)fetcher_send(&attempt->feeds.fetcher);
        if (r == 0 && chunk)
            r = each(context, chunk, end);
        else if (r == 0 && feed->next_offset < end_offset)
            attempt_wait(attempt, INT64_MAX);
        (void)rd_kafka_poll(attempt->consumer.rk, 0);
    }
    feed_stop(&attempt->feeds, feed);
    return r;
}

struct restoring {
    struct attempt *attempt;
    size_t store;
    uint64_t local_bytes, cluster_bytes;
    int status;
};

static int restore_chunk(struct restoring *restoring, struct buffer *chunk, int64_t end)
{
    struct task_loop *loop = &restoring->attempt->own.loop;
    task_add_changelog_chunk(loop->task, restoring->store, (struct task_chunk){ chunk, end });
    return attempt_run_task(restoring->attempt, loop, TASK_RESTORE);
}

static void restore_local(void *context, struct bytes batches, int64_t end)
{
    struct restoring *restoring = context;
    restoring->local_bytes += batches.len;
    if (restoring->status == 0)
        restoring->status =
            restore_chunk(restoring, feed_chunk(&restoring->attempt->feeds, batches), end);
}

static int restore_fetched(void *context, struct buffer *chunk, int64_t end)
{
    struct restoring *restoring = context;
    restoring->cluster_bytes += chunk->len;
    snapshot_append(
        &restoring->attempt->changelogs[restoring->store].snapshot, buffer_bytes(chunk), end);
    return restore_chunk(restoring, chunk, end);
}

/* Restore the records in the local snapshot. Returns the offset from which to read the cluster. */
static int64_t open_snapshot(struct restoring *restoring, const struct feed *feed)
{
    struct attempt *attempt = restoring->attempt;
    const struct task_checkpoint_store *store =
        &attempt->own.loop.result->progress.stores[restoring->store];
    const struct snapshot_range range = { store->changelog,
        int64_max(store->log_start, attempt->own.loop.result->restored_to[restoring->store]),
        feed->end_offset };
    const char *state_dir = attempt->processor->job->options->state_dir;
    if (!state_dir || attempt->processor->settings.stores[restoring->store].global)
        return range.start;
    char *directory = mem_printf("%s/%s-%d", state_dir, feed->topic, feed->partition);
    int64_t offset = snapshot_open(&attempt->changelogs[restoring->store].snapshot, directory,
        &range, restore_local, restoring);
    mem_free(directory);
    return offset;
}

/* Restore a store. A store that is not in the saved task starts empty, at its changelog's end. */
static int restore_store(struct restoring *restoring)
{
    struct attempt *attempt = restoring->attempt;
    struct task *task = attempt->own.loop.task;
    const struct task_checkpoint_store *store =
        &task_result(task)->progress.stores[restoring->store];
    struct attempt_changelog *changelog = &attempt->changelogs[restoring->store];
    struct feed feed = { attempt->processor->targets[task_target_changelog(task, restoring->store)],
        task_index(task) };
    int r =
        attempt_range(attempt, feed.topic, feed.partition, &changelog->trimmed, &feed.end_offset);
    if (r)
        return r;
    if (changelog->is_new)
        task_set_changelog(task, restoring->store, store->changelog, feed.end_offset);
    if (store->log_start < changelog->trimmed || store->log_start > feed.end_offset)
        return attempt_fail(attempt, -EIO,
            "its state begins at offset %lld of %s-%d, which has the offsets %lld to %lld; records "
            "of this topic must not be deleted",
            (long long)store->log_start, feed.topic, feed.partition, (long long)changelog->trimmed,
            (long long)feed.end_offset);
    task_request(task)->log_next[restoring->store] = feed.end_offset;
    changelog->first = -1;
    feed.next_offset = open_snapshot(restoring, &feed);
    return restoring->status ? restoring->status
                             : restore_read(attempt, &feed, restore_fetched, restoring);
}

int restore_stores(struct attempt *attempt)
{
    struct worker *worker = attempt->worker;
    struct restoring restoring = { attempt };
    const char *files = task_disk(attempt->own.loop.task)->path;
    int r = 0;
    if (task_checkpoint_has_files(&attempt->own.loop.result->progress))
        r = attempt_run_task(attempt, &attempt->own.loop, TASK_RESTORE); /* opens the files */
    else if (files)
        (void)!disk_files_remove(files); /* they only take space */
    for (; r == 0 && restoring.store < attempt->processor->settings.store_count; restoring.store++)
        r = restore_store(&restoring);
    if (r)
        return r;
    const struct task_checkpoint *progress = &attempt->own.loop.result->progress;
    task_checkpoint_write(progress, &attempt->checkpoint);
    (void)pthread_mutex_lock(&worker->lock);
    worker->figures.counters = progress->counters;
    worker->figures.restored_local_bytes += restoring.local_bytes;
    worker->figures.restored_cluster_bytes += restoring.cluster_bytes;
    (void)pthread_mutex_unlock(&worker->lock);
    if (restoring.local_bytes || restoring.cluster_bytes)
        job_log(LOG_INFO,
            "%s: task %d has restored %llu bytes from the disk, %llu from the cluster",
            attempt->processor->name, worker->index, (unsigned long long)restoring.local_bytes,
            (unsigned long long)restoring.cluster_bytes);
    return 0;
}
