/* Creates the task of an attempt from the last commit, and saves its progress. See worker.h. */
#include <errno.h>
#include <sys/random.h>

#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"
#include "tools/cluster/worker.h"
#include "tools/kafka/task_offsets.h"

enum { SEARCH_OFFSETS = 16, SEARCH_GROWTH = 16 };

/* ---- the saved task -------------------------------------------------------------------------- */

struct search {
    struct attempt *attempt;
    struct out *value;
};

/* Copy the value of the last saved task in a chunk to search->value, and release the chunk. */
static int keep_last(void *context, struct buffer *chunk, int64_t end)
{
    const struct search *search = context;
    struct attempt *attempt = search->attempt;
    struct bytes batches = buffer_bytes(chunk);
    int r = 0;
    for (struct batch_view batch; r == 0 && batch_next(&batches, &batch) == BATCH_OK;) {
        struct record_reader reader;
        r = feed_open_batch(&attempt->feeds, &batch, &reader);
        for (struct record_view record; r == 0 && record_next(&reader, &record);) {
            if (!bytes_equal_text(record.key, SAVED_TASK_KEY))
                continue;
            search->value->len = 0;
            out_bytes(search->value, record.value.data, record.value.len);
        }
        r = r ? r : record_reader_end(&reader);
    }
    buffer_unref(chunk);
    return r ? attempt_error(attempt, attempt->processor->checkpoints, RD_KAFKA_RESP_ERR__BAD_MSG)
             : 0;
}

/* Read the newest saved task into `value`, which stays empty if there is none. Markers and aborted
 * records can follow that record, so the search goes back from the end in growing steps. */
static int read_saved(struct attempt *attempt, struct out *value)
{
    struct feed feed = { attempt->processor->checkpoints, attempt->worker->index };
    int64_t low, high;
    int r = attempt_range(attempt, feed.topic, feed.partition, &low, &high);
    for (int64_t from = high, count = SEARCH_OFFSETS; r == 0 && !value->len && from > low;) {
        feed.next_offset = from = high - low > count ? high - count : low;
        feed.end_offset = high;
        r = restore_read(attempt, &feed, keep_last, &(struct search){ attempt, value });
        count = count < INT64_MAX / SEARCH_GROWTH ? count * SEARCH_GROWTH : INT64_MAX;
    }
    return r;
}

static struct task_checkpoint_input *find_saved(
    const struct saved_task *saved, const struct feed *feed)
{
    for (size_t i = 0; i < saved->checkpoint.input_count; i++) {
        if (saved->checkpoint.inputs[i].partition == feed->partition &&
            bytes_equal_text(saved->inputs[i], feed->topic))
            return &saved->checkpoint.inputs[i];
    }
    return NULL;
}

/* Return whether the group keeps the position in an input. It can't if several tasks read it. */
static bool has_group_offset(const struct attempt *attempt, const struct feed *feed)
{
    return !targets_read_whole_topic(&attempt->processor->settings, feed->topic);
}

void positions_save(
    struct attempt *attempt, struct out *to, rd_kafka_topic_partition_list_t *offsets)
{
    const struct task *task = attempt->own.loop.task;
    struct saved_task saved = { 0 };
    struct out writers = { 0 };
    CHECK(task_checkpoint_read(
              bytes_of(attempt->checkpoint.data, attempt->checkpoint.len), &saved.checkpoint) == 0);
    saved.inputs = mem_zalloc(saved.checkpoint.input_count, sizeof(*saved.inputs));
    saved.changelogs = mem_zalloc(saved.checkpoint.store_count, sizeof(*saved.changelogs));
    for (size_t i = 0; i < saved.checkpoint.input_count; i++) {
        const struct feed *feed = &attempt->own.feeds[i];
        int64_t position = saved.checkpoint.inputs[i].position;
        if (has_group_offset(attempt, feed))
            task_offsets_add(offsets, feed->topic, feed->partition, position);
        saved.inputs[i] = bytes_text(feed->topic);
        if (feed->writers) {
            writers_pass(feed->writers, position);
            writers_save(feed->writers, &writers);
        }
    }
    for (size_t i = 0; i < saved.checkpoint.store_count; i++)
        saved.changelogs[i] =
            bytes_text(attempt->processor->targets[task_target_changelog(task, i)]);
    saved.writers = bytes_of(writers.data, writers.len);
    saved_task_write(&saved, to);
    saved_task_done(&saved);
    out_done(&writers);
}

/* ---- inputs ---------------------------------------------------------------------------------- */

/* Add a partition to the inputs of a task. */
static int add_input(struct attempt *attempt, struct fed_task *fed, const struct saved_task *saved,
    uint16_t input, int32_t partition)
{
    const struct task_settings *settings = &attempt->processor->settings;
    struct feed feed = { settings->inputs[input], partition };
    int64_t low;
    int r = attempt_range(attempt, feed.topic, partition, &low, &feed.end_offset);
    if (r)
        return r;
    bool latest = settings->start_latest && !saved->checkpoint.input_count &&
                  settings->processor->inputs[input]->role == MR_IN_STREAM &&
                  !settings->internal[input];
    const struct task_checkpoint_input *found = find_saved(saved, &feed);
    struct task_checkpoint_input start =
        found ? *found : task_checkpoint_input_new(latest ? feed.end_offset : low);
    start.first_end = found ? found->first_end : feed.end_offset;
    start.stop_at = INT64_MAX;
    feed.next_offset = low; /* until set_position has checked the position */
    size_t index = fed->loop.request->input_count;
    feed.writers =
        task_loop_add_input(&fed->loop, input, partition, (struct uuid){ { 0 } }, &start);
    fed->feeds = mem_realloc(fed->feeds, (index + 1) * sizeof(*fed->feeds));
    fed->feeds[index] = feed;
    return 0;
}

static int add_inputs(struct attempt *attempt, const struct saved_task *saved)
{
    const struct task_settings *settings = &attempt->processor->settings;
    const struct layout *layout = &attempt->processor->layout;
    int r = 0;
    for (uint16_t i = 0; r == 0 && i < settings->input_count; i++) {
        bool global = settings->processor->inputs[i]->role == MR_IN_GLOBAL;
        if (global && !attempt->globals.loop.task) {
            attempt_create_task(attempt, &attempt->globals, TASK_GLOBAL);
            task_use_global(attempt->own.loop.task, attempt->globals.loop.task);
        }
        bool whole = global || targets_read_whole(settings, i);
        for (int32_t p = whole ? 0 : attempt->worker->index; r == 0 && p < layout->inputs[i];
             p += whole ? 1 : layout->tasks)
            r = add_input(attempt, global ? &attempt->globals : &attempt->own, saved, i, p);
    }
    return r;
}

/* Ask for the offsets that the group has committed for the inputs. */
static int read_offsets(struct attempt *attempt, rd_kafka_topic_partition_list_t *offsets)
{
    for (size_t i = 0; i < attempt->own.loop.request->input_count; i++)
        (void)rd_kafka_topic_partition_list_add(
            offsets, attempt->own.feeds[i].topic, attempt->own.feeds[i].partition);
    for (int64_t warn_ns = 0; offsets->cnt && !attempt_must_stop(attempt);) {
        rd_kafka_resp_err_t error =
            rd_kafka_committed(attempt->consumer.rk, offsets, WORKER_CALL_MS);
        for (int i = 0; !error && i < offsets->cnt; i++)
            error = offsets->elems[i].err;
        if (!error)
            return 0;
        if (client_error_is_permanent(error))
            return attempt_error(attempt, "reading the offsets of the group", error);
        attempt_log_wait(attempt, &warn_ns,
            "the offsets of its group, which an open transaction can block",
            rd_kafka_err2str(error));
        (void)rd_kafka_poll(attempt->consumer.rk, WORKER_POLL_MS);
    }
    return offsets->cnt ? -ECANCELED : 0;
}

/* Set the position of an input. A position outside the partition is moved to its start or end.
 * Returns how many offsets are skipped because they were deleted. */
static int64_t set_position(struct attempt *attempt, size_t index, int64_t position)
{
    struct feed *feed = &attempt->own.feeds[index];
    int64_t deleted = position < feed->next_offset ? feed->next_offset - position : 0;
    if (deleted)
        job_log(LOG_WARNING, "%s: %s-%d was deleted up to offset %lld, but processed up to %lld",
            attempt->processor->name, feed->topic, feed->partition, (long long)feed->next_offset,
            (long long)position);
    else if (position > feed->end_offset)
        job_log(LOG_WARNING, "%s: %s-%d ends at offset %lld, before the position %lld",
            attempt->processor->name, feed->topic, feed->partition, (long long)feed->end_offset,
            (long long)position);
    position = position > feed->next_offset ? position : feed->next_offset;
    feed->next_offset = position < feed->end_offset ? position : feed->end_offset;
    task_seek(attempt->own.loop.task, index, feed->next_offset);
    return deleted;
}

/* Set the positions of all inputs. If a tool has set an offset for the group, that offset replaces
 * the saved position, and *ret_moved is set. */
static int set_positions(struct attempt *attempt, bool is_saved, bool *ret_moved)
{
    rd_kafka_topic_partition_list_t *offsets = rd_kafka_topic_partition_list_new(0);
    int64_t deleted = 0;
    int r = read_offsets(attempt, offsets);
    for (size_t i = 0; r == 0 && i < attempt->own.loop.request->input_count; i++) {
        const struct feed *feed = &attempt->own.feeds[i];
        const rd_kafka_topic_partition_t *offset =
            rd_kafka_topic_partition_list_find(offsets, feed->topic, feed->partition);
        bool own = task_offset_is_marked(offset);
        bool moved = offset->offset >= 0 && !own && has_group_offset(attempt, feed);
        if (own && !is_saved)
            r = attempt_fail(attempt, -EIO,
                "%s has lost its progress; to start without state, delete the group %s, too",
                attempt->processor->checkpoints, attempt->processor->name);
        if (moved)
            job_log(LOG_INFO, "%s: the offset of %s-%d was set to %lld", attempt->processor->name,
                feed->topic, feed->partition, (long long)offset->offset);
        deleted += set_position(attempt, i,
            moved ? offset->offset : attempt->own.loop.result->progress.inputs[i].position);
        *ret_moved |= moved;
    }
    if (deleted)
        task_loop_warn(&attempt->own.loop, "deleted_input",
            "its results lack %lld offsets of its input, which were deleted before they were "
            "processed",
            (long long)deleted);
    rd_kafka_topic_partition_list_destroy(offsets);
    return r;
}

/* ---- the task -------------------------------------------------------------------------------- */

/* Apply the saved task: its checkpoint, and the watermarks of the writers of internal inputs. */
static int apply_saved(struct attempt *attempt, struct saved_task *saved)
{
    const struct task_settings *settings = &attempt->processor->settings;
    struct task_loop *loop = &attempt->own.loop;
    saved->checkpoint.finished = false; /* a bounded run may have saved it */
    saved->checkpoint.finish_at = TASK_NO_TIME;
    if (task_apply_checkpoint(loop->task, &saved->checkpoint))
        return attempt_fail(attempt, -EIO, "%s (on a cluster: delete the topic %s and the group)",
            loop->result->reason, attempt->processor->checkpoints);
    for (size_t i = 0; i < settings->store_count; i++) {
        const struct task_checkpoint_store *store =
            task_checkpoint_find_store(&saved->checkpoint, settings->stores[i].decl->name);
        struct uuid id = store ? store->changelog : (struct uuid){ { 0 } };
        if (uuid_zero(id))
            CHECK(getrandom(id.b, sizeof(id.b), 0) > 0);
        task_set_changelog(loop->task, i, id, store ? store->log_start : 0);
        attempt->changelogs[i].is_new = !store || store->log_start < 0;
    }
    bool same_inputs = saved->checkpoint.input_count == loop->request->input_count;
    for (size_t i = 0; i < loop->request->input_count; i++) {
        struct writers *writers = loop->inputs[i].writers;
        if (writers && same_inputs)
            same_inputs = writers_restore(writers, &saved->writers);
    }
    return 0;
}

int positions_load(struct attempt *attempt)
{
    const struct job_processor *processor = attempt->processor;
    struct saved_task saved = { .checkpoint = task_checkpoint_new() };
    struct out value = { 0 };
    struct task_loop *loop = &attempt->own.loop;
    attempt_create_task(attempt, &attempt->own, attempt->worker->index);
    task_use_stage(loop->task, &attempt->worker->stage);
    memcpy(loop->request->targets, processor->layout.targets,
        loop->request->target_count * sizeof(*loop->request->targets));
    int r = read_saved(attempt, &value);
    int damage = r == 0 && value.len ? saved_task_read(bytes_of(value.data, value.len), &saved) : 0;
    if (damage)
        r = attempt_fail(attempt, -EIO, "can't read its progress in %s: %s", processor->checkpoints,
            damage == -EPROTO ? "it was written by a newer version" : "it is damaged");
    bool moved = !value.len;
    if (r == 0)
        r = add_inputs(attempt, &saved);
    if (r == 0)
        r = set_positions(attempt, value.len > 0, &moved);
    if (r == 0)
        r = apply_saved(attempt, &saved);
    if (r == 0 && moved) /* commit the positions even if no record comes */
        r = transaction_begin(attempt);
    saved_task_done(&saved);
    out_done(&value);
    return r;
}
