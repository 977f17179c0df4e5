/* Moves the rows of a stopped processor to more tasks. See repartition.h. */
#include "processors/engine/rescale/repartition.h"

#include <errno.h>
#include <string.h>

#include "processors/engine/positions.h"
#include "processors/engine/rescale/repartition_rows.h"
#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum {
    RETRY_MS = 10,        /* retry delay if storage has no memory for a write batch */
    RETRY_FULL_MS = 1000, /* retry delay if the disk is full */
};

enum step {
    STEP_SAMPLE, /* find out which hash the producers use */
    STEP_MARK,   /* store where the old rows end */
    STEP_COPY,
    STEP_END, /* store the checkpoints */
    STEP_DONE,
};

struct repartition {
    struct rescale *rescale;
    struct processor *processor;
    int32_t from, to; /* number of tasks, before and after the move */
    enum step step;
    bool cancelled, begun, advancing;
    int status;
    struct rows rows;
    int64_t *starts; /* by store and task: changelog offset of the first new row */
    struct write_batch writes;
    bool written;   /* `writes` is complete, but log_commit has not accepted it */
    bool in_flight; /* log_commit has accepted `writes` */
    struct timer retry;
};

static void move_advance(struct repartition *move);

/* ---- write batches --------------------------------------------------------------------------- */

static void move_committed(struct write_batch *writes)
{
    struct repartition *move = container_of(writes, struct repartition, writes);
    write_batch_done(writes);
    move->in_flight = false;
    if (move->step == STEP_COPY)
        rows_reset(&move->rows);
    else
        move->step++;
    move_advance(move);
}

static void move_commit(struct repartition *move)
{
    struct processors *owner = move->processor->owner;
    int r = log_commit(owner->storage, &move->writes);
    move->written = r == -EAGAIN || r == -ENOSPC;
    move->in_flight = r == 0;
    if (move->written)
        timer_set(owner->platform->timers, &move->retry,
            clock_monotonic_ns(owner->platform->clock) +
                (r == -EAGAIN ? RETRY_MS : RETRY_FULL_MS) * CLOCK_NS_PER_MS);
    else if (r) {
        write_batch_done(&move->writes);
        move->status = r;
    }
}

static struct topic *changelog(const struct repartition *move, size_t store)
{
    const struct processor *processor = move->processor;
    const char *name = processor->targets[processor->settings.output_count + store];
    return storage_topic(processor->owner->storage, bytes_text(name));
}

/* Add the missing partitions of the changelogs, and store where the old rows end. */
static void write_marks(struct repartition *move)
{
    struct rescale *rescale = move->rescale;
    write_batch_init(&move->writes, move_committed);
    for (size_t i = 0; i < move->processor->settings.store_count && !move->status; i++) {
        struct topic *topic = changelog(move, i);
        if (topic && topic->log_count < move->to)
            move->status = write_batch_add_partitions(
                &move->writes, move->processor->owner->storage, topic, move->to);
        for (int32_t p = 0; topic && !rescale->moving && p < move->from; p++)
            rescale_mark(rescale, topic->logs[p], topic->logs[p]->end_offset);
    }
    rescale->moving = true;
    rescale_write(rescale, &move->writes);
    if (move->status)
        write_batch_done(&move->writes);
    else
        move_commit(move);
}

static void write_rows(struct repartition *move)
{
    struct rows *rows = &move->rows;
    write_batch_init(&move->writes, move_committed);
    move->status = rows_seal(rows);
    for (size_t i = 0; i < rows->batch_count && !move->status; i++) {
        const struct sealed_batch *batch = &rows->batches[i];
        struct topic *topic = changelog(move, batch->target);
        struct log *log = topic ? topic_log(topic, batch->partition) : NULL;
        if (log)
            write_batch_append(
                &move->writes, log, bytes_of(rows->sealed.data + batch->at, batch->len));
        else
            move->status = -ENOENT;
    }
    if (move->status)
        write_batch_done(&move->writes);
    else
        move_commit(move);
}

/* ---- the checkpoints ------------------------------------------------------------------------- */

/* Read the checkpoints of the old tasks. */
static struct task_checkpoint *read_checkpoints(const struct repartition *move, int *ret_status)
{
    struct task_checkpoint *all = mem_zalloc((size_t)move->from, sizeof(*all));
    for (int32_t i = 0; i < move->from; i++) {
        int r = runner_read_checkpoint(move->processor, i, &all[i]);
        if (r) {
            all[i] = (struct task_checkpoint){ 0 };
            *ret_status = r;
        }
    }
    return all;
}

static void free_checkpoints(const struct repartition *move, struct task_checkpoint *all)
{
    for (int32_t i = 0; i < move->from; i++)
        task_checkpoint_done(&all[i]);
    mem_free(all);
}

/* Return the entry of a store in a checkpoint, or NULL. */
static const struct task_checkpoint_store *find_store(
    const struct repartition *move, const struct task_checkpoint *checkpoint, size_t store)
{
    const char *name = move->processor->settings.stores[store].decl->name;
    for (size_t i = 0; i < checkpoint->store_count; i++) {
        if (bytes_equal_text(checkpoint->stores[i].name, name))
            return &checkpoint->stores[i];
    }
    return NULL;
}

/* Combine the entries of a store in all old checkpoints. All tasks have closed the same windows; a
 * task without content can have an older closed_end. Returns false if there is no entry. */
static bool merge_store(const struct repartition *move, const struct task_checkpoint *all,
    size_t store, struct task_checkpoint_store *ret)
{
    bool found = false;
    for (int32_t i = 0; i < move->from; i++) {
        const struct task_checkpoint_store *saved = find_store(move, &all[i], store);
        if (!saved)
            continue;
        int64_t closed = found ? ret->closed_end : saved->closed_end;
        bool unreported = found && ret->unreported;
        *ret = *saved;
        ret->closed_end = closed > saved->closed_end ? closed : saved->closed_end;
        ret->unreported |= unreported;
        found = true;
    }
    return found;
}

/* Return the position in a partition from the checkpoint of the old task that has read it. */
static struct task_checkpoint_input find_input(
    const struct repartition *move, const struct task_checkpoint *all, const struct log *log)
{
    struct task_checkpoint_input input =
        positions_start(move->processor, &all[log->partition % move->from], log);
    const struct rescale_mark *mark = rescale_find(move->rescale, log);
    if (mark && input.position < mark->offset)
        input.position = mark->offset; /* only deleted records and transaction markers are left */
    if (!mark && move->processor->bounded)
        input.stop_at = log->last_stable_offset;
    return input;
}

static void add_inputs(const struct repartition *move, const struct task_checkpoint *all,
    int32_t task, struct task_checkpoint *to)
{
    const struct processor *processor = move->processor;
    to->inputs = mem_zalloc(processor->settings.input_count, sizeof(*to->inputs));
    to->input_count = 0;
    for (size_t i = 0; i < processor->settings.input_count; i++) {
        const struct topic *topic = rescale_topic(processor, i);
        if (topic && task < topic->log_count)
            to->inputs[to->input_count++] = find_input(move, all, topic->logs[task]);
    }
}

/* Add the checkpoint of a task to the write batch. Tasks that existed before keep their
 * counters. */
static void write_checkpoint(
    struct repartition *move, const struct task_checkpoint *all, int32_t task, int64_t watermark)
{
    size_t store_count = move->processor->settings.store_count;
    struct task_checkpoint checkpoint = task < move->from ? all[task] : task_checkpoint_new();
    checkpoint.stores = mem_zalloc(store_count, sizeof(*checkpoint.stores));
    checkpoint.store_count = 0;
    task_checkpoint_forget_files(&checkpoint);
    checkpoint.watermark = watermark;
    checkpoint.seq += !checkpoint.seq;
    for (size_t i = 0; i < store_count; i++) {
        struct task_checkpoint_store *store = &checkpoint.stores[checkpoint.store_count];
        if (!merge_store(move, all, i, store))
            continue;
        store->log_start = move->starts[i * (size_t)move->to + (size_t)task];
        checkpoint.store_count++;
    }
    add_inputs(move, all, task, &checkpoint);
    positions_put(move->processor, task, &checkpoint, &move->writes);
    task_checkpoint_done(&checkpoint);
}

/* Delete the old rows: raise the start of each changelog partition to its first new row. */
static void delete_old_rows(struct repartition *move)
{
    for (size_t i = 0; i < move->processor->settings.store_count; i++) {
        const struct topic *topic = changelog(move, i);
        for (int32_t p = 0; topic && p < move->to && p < topic->log_count; p++) {
            int64_t start = move->starts[i * (size_t)move->to + (size_t)p];
            int error = topic->logs[p]->start_offset < start
                            ? write_batch_raise_start(&move->writes, topic->logs[p], start)
                            : 0;
            if (error) /* harmless: the changelog only has more records than necessary */
                platform_log(move->processor->owner->platform, LOG_DEBUG,
                    "processor '%s': can't delete the start of changelog '%s': %s",
                    move->processor->name, topic->name, c_strerror(-error));
        }
    }
}

static void write_checkpoints(struct repartition *move)
{
    int64_t watermark = TASK_NO_TIME;
    struct task_checkpoint *all = read_checkpoints(move, &move->status);
    for (int32_t i = 0; i < move->from; i++)
        watermark = all[i].watermark > watermark ? all[i].watermark : watermark;
    write_batch_init(&move->writes, move_committed);
    for (int32_t i = 0; i < move->to && !move->status; i++)
        write_checkpoint(move, all, i, watermark);
    free_checkpoints(move, all);
    delete_old_rows(move);
    rescale_delete(move->rescale, &move->writes);
    if (move->status)
        write_batch_done(&move->writes);
    else
        move_commit(move);
}

/* ---- the rows -------------------------------------------------------------------------------- */

/* List the parts of the changelogs from which the old tasks would restore their state. */
static void list_rows(struct repartition *move)
{
    struct task_checkpoint *all = read_checkpoints(move, &move->status);
    for (size_t i = 0; i < move->processor->settings.store_count; i++) {
        const struct topic *topic = changelog(move, i);
        for (int32_t p = 0; topic && p < move->from && p < topic->log_count; p++) {
            struct log *log = topic->logs[p];
            const struct task_checkpoint_store *saved = find_store(move, &all[p], i);
            const struct rescale_mark *mark =
                move->rescale->moving ? rescale_find(move->rescale, log) : NULL;
            if (saved && uuid_equal(saved->changelog, topic->id))
                rows_add_part(&move->rows, &(struct rows_part){ .topic = topic->id,
                                               .partition = p,
                                               .store = (uint32_t)i,
                                               .from = saved->log_start,
                                               .to = mark ? mark->offset : log->end_offset });
        }
    }
    free_checkpoints(move, all);
}

/* List the last records of the inputs, which show the hash that the producers use. Records before a
 * mark were written when the topic had only the marked partitions. If the move is optional, all
 * partitions are marked, and the old partitions are left out: their records may be from before the
 * topic grew. */
static void list_records(struct repartition *move)
{
    const struct processor *processor = move->processor;
    for (size_t i = 0; i < processor->settings.input_count; i++) {
        const struct topic *topic = rescale_topic(processor, i);
        int32_t first = move->rescale->required ? 0 : move->from;
        for (int32_t p = first; topic && p < topic->log_count; p++) {
            const struct rescale_mark *mark = rescale_find(move->rescale, topic->logs[p]);
            int64_t end = mark ? mark->offset : topic->logs[p]->last_stable_offset;
            int64_t from = end - ROWS_SAMPLE_RECORDS;
            rows_add_part(
                &move->rows, &(struct rows_part){ .topic = topic->id,
                                 .partition = p,
                                 .partitions = mark ? rescale_marked(move->rescale, &topic->id)
                                                    : topic->log_count,
                                 .store = ROWS_INPUT,
                                 .from = from > 0 ? from : 0,
                                 .to = end });
        }
    }
}

/* Note where the new rows begin. */
static void find_starts(struct repartition *move)
{
    for (size_t i = 0; i < move->processor->settings.store_count; i++) {
        const struct topic *topic = changelog(move, i);
        for (int32_t p = 0; topic && p < move->to; p++)
            move->starts[i * (size_t)move->to + (size_t)p] = topic->logs[p]->end_offset;
    }
}

/* ---- the steps ------------------------------------------------------------------------------- */

static void move_end(struct repartition *move)
{
    struct processor *processor = move->processor;
    struct change *change = processor->change;
    int status = move->status;
    bool moved = move->step == STEP_DONE;
    if (moved)
        platform_log(processor->owner->platform, LOG_INFO,
            "processor '%s': its state has moved from %d to %d tasks", processor->name, move->from,
            move->to);
    else if (status)
        change_fail(
            change, status, "can't move its state to %d tasks: %s", move->to, c_strerror(-status));
    processor->state = PROCESSOR_READY;
    if (moved) {
        rescale_free(processor);
    } else {
        processor->rescale->repartition = NULL;
        repartition_free(move);
    }
    change_advance(change); /* does nothing during repartition_begin */
}

/* Choose the partitioner hash from the sample. Returns false if the move must be cancelled. */
static bool choose_partitioner(struct repartition *move)
{
    struct rescale *rescale = move->rescale;
    const struct processor *processor = move->processor;
    bool found = rows_choose_partitioner(&move->rows, rescale->required);
    rescale->hash = found ? (uint8_t)move->rows.partitioner : RESCALE_NO_HASH;
    if (found)
        return true;
    if (rescale->required) {
        platform_log(processor->owner->platform, LOG_WARNING,
            "processor '%s': the partitions of its inputs do not follow from the record keys, so "
            "its state stays where it is. Counts and other state begin again for keys that move to "
            "another partition",
            processor->name);
        return true;
    }
    rescale->refused = true;
    rescale->ready = false;
    rescale->mark_count = 0;
    rescale->align_to = TASK_NO_TIME;
    return false;
}

/* Do the next step. Returns false if the move has ended or must wait. */
static bool move_step(struct repartition *move)
{
    switch (move->step) {
    case STEP_SAMPLE:
        if (!rows_sample(&move->rows, &move->status))
            return false;
        if (!move->status && !choose_partitioner(move))
            move->cancelled = true;
        else
            move->step++;
        return true;
    case STEP_MARK: write_marks(move); return true;
    case STEP_COPY:
        if (!move->begun)
            find_starts(move);
        move->begun = true;
        if (!rows_copy(&move->rows, &move->status))
            return false;
        if (!move->status && move->rows.outputs.bytes)
            write_rows(move);
        else
            move->step++;
        return true;
    case STEP_END: write_checkpoints(move); return true;
    case STEP_DONE: break;
    }
    return false;
}

static void move_advance(struct repartition *move)
{
    if (move->advancing)
        return;
    move->advancing = true;
    bool continues = true;
    while (continues && !move->in_flight && !move->written && !move->status && !move->cancelled &&
           move->step != STEP_DONE)
        continues = move_step(move);
    move->advancing = false;
    if (!move->in_flight && (move->status || move->cancelled || move->step == STEP_DONE))
        move_end(move);
}

static void retry_fired(struct timer *timer)
{
    struct repartition *move = container_of(timer, struct repartition, retry);
    move_commit(move);
    move_advance(move);
}

static void rows_ready(struct rows *rows)
{
    move_advance(container_of(rows, struct repartition, rows));
}

void repartition_begin(struct rescale *rescale)
{
    struct processor *processor = rescale->processor;
    struct repartition *move = mem_zalloc(1, sizeof(*move));
    rescale->repartition = move;
    move->rescale = rescale;
    move->processor = processor;
    move->from = rescale->tasks;
    move->to = processor_partitions(processor);
    move->retry.fire = retry_fired;
    move->starts =
        mem_zalloc(processor->settings.store_count * (size_t)move->to, sizeof(*move->starts));
    rows_init(&move->rows, processor, move->from, move->to, rows_ready);
    processor->state = PROCESSOR_MOVING;
    list_rows(move);
    if (rescale->moving) { /* repeat the move */
        move->step = STEP_MARK;
        move->rows.moves = rescale->hash < RESCALE_NO_HASH;
        move->rows.partitioner = (enum partitioner)rescale->hash;
    } else {
        list_records(move);
    }
    move_advance(move);
}

void repartition_cancel(struct repartition *move)
{
    move->cancelled = true;
    move_advance(move);
}

void repartition_free(struct repartition *move)
{
    if (!move)
        return;
    timer_cancel(move->processor->owner->platform->timers, &move->retry);
    if (move->in_flight) /* only after a simulated crash, when storage never calls `done` */
        list_remove(&move->writes.link);
    if (move->in_flight || move->written)
        write_batch_done(&move->writes);
    rows_done(&move->rows);
    mem_free(move->starts);
    mem_free(move);
}
