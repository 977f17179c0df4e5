/*
 * Encodes, checks and stores results. See result.h.
 *
 *     u8 status | u8 more | reason | i64 offset, u32 partition, u16 input, u64 item of failed_at
 *   | i64 watermark | i64 next_due | i64 next_wall_ms | u8 finished | u8 items_skipped
 *   | u8 release | u64 lost lines | u32 lines × { u32 level | text }
 *   | u32 metrics × { name | i64 value }
 *   | 3 × u64 sizes of the state | i64 restored_to of each store
 *   | u32 batches × { u32 target | u32 partition | u32 length }
 *   | checkpoint, or NULL
 */
#include "processors/isolation/result.h"

#include "protocol/base/cursor_sized.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"

enum {
    TEXT_MAX = 1024,         /* longest name of a counter, and longest line */
    BATCHES_MAX = 1 << 20,   /* enough for the largest write batch in batches of 1 KiB */
    UNPACKED_MAX = 16 << 20, /* the records of one batch */
};

/* Times are below this limit, so that the sum of two times can't overflow. */
#define TIME_LIMIT (2 * TASK_TIME_MAX)
/* A window closes at most 800 days after the newest record: see module_check. */
#define DUE_AFTER_MAX_MS (INT64_C(1000) * 24 * 3600 * 1000)

/* HEAD_SIZE limits a result's head without the inputs; most of it is for the list of batches.
 * INPUT_SIZE is the size of one input in the checkpoint, with room for future fields. */
enum { HEAD_SIZE = 14 << 20, INPUT_SIZE = 200 };

size_t result_head_max(const struct task_result *result)
{
    return HEAD_SIZE + INPUT_SIZE * result->progress.input_count;
}

/* ---- writing --------------------------------------------------------------------------------- */

void result_write(const struct task_result *result, struct out *out)
{
    out_u8(out, (uint8_t)result->status);
    out_u8(out, result->more);
    out_sized_text(out, result->reason);
    out_u64(out, result->failed_at.offset);
    out_u32(out, (uint32_t)result->failed_at.partition);
    out_u16(out, result->failed_at.input);
    out_u64(out, result->failed_at.item);
    out_u64(out, result->progress.watermark);
    out_u64(out, result->next_due);
    out_u64(out, result->next_wall_ms);
    out_u8(out, result->finished);
    out_u8(out, result->items_skipped);
    out_u8(out, (uint8_t)result->release);
    out_u64(out, result->lines_lost);
    out_u32(out, (uint32_t)result->line_count);
    for (size_t i = 0; i < result->line_count; i++) {
        out_u32(out, (uint32_t)result->lines[i].level);
        out_sized_text(out, result->lines[i].text);
    }
    out_u32(out, (uint32_t)result->metric_count);
    for (size_t i = 0; i < result->metric_count; i++) {
        out_sized_text(out, result->metrics[i].name);
        out_u64(out, result->metrics[i].value);
    }
    out_u64(out, result->state.memory);
    out_u64(out, result->state.memory_only);
    out_u64(out, result->state.disk);
    for (size_t i = 0; i < result->progress.store_count; i++)
        out_u64(out, result->restored_to[i]);
    out_u32(out, (uint32_t)result->batch_count);
    for (size_t i = 0; i < result->batch_count; i++) {
        out_u32(out, result->batches[i].target);
        out_u32(out, (uint32_t)result->batches[i].partition);
        out_u32(out, (uint32_t)result->batches[i].len);
    }
    out_sized(out,
        bytes_of(result->checkpoint.len ? result->checkpoint.data : NULL, result->checkpoint.len));
}

/* ---- small parts ----------------------------------------------------------------------------- */

/* Return a copy of a text. Fails if it is NULL, longer than TEXT_MAX, or contains a NUL. */
static char *read_text(struct cursor *from)
{
    struct bytes text = cursor_sized(from);
    if (!text.data || text.len > TEXT_MAX || memchr(text.data, 0, text.len)) {
        from->bad = true;
        return NULL;
    }
    return mem_strndup((const char *)text.data, text.len);
}

static void read_lines(struct cursor *from, struct task_result *result)
{
    result->lines_lost = cursor_u64(from);
    size_t count = cursor_count_max(from, 8, TASK_LINES_MAX);
    for (size_t i = 0; i < count; i++) {
        int level = (int)cursor_u32(from);
        char *text = read_text(from);
        if (text)
            result->lines[result->line_count++] = (struct task_line){ level, text };
    }
}

/* Read the plugin's counters. A result may only append counters, in the same order as before. A
 * stored name is never replaced, because the loop's thread may read it at the same time. */
static void read_metrics(struct cursor *from, struct task_result *result)
{
    size_t count = cursor_count_max(from, 12, TASK_METRICS_MAX);
    from->bad |= count < result->metric_count;
    for (size_t i = 0; i < count && !from->bad; i++) {
        struct task_metric *metric = &result->metrics[i];
        char *name = read_text(from);
        int64_t value = cursor_i64(from);
        bool known = i < result->metric_count;
        if (from->bad || (known && strcmp(name, metric->name) != 0)) {
            from->bad = true;
            mem_free(name);
        } else if (known) {
            metric->value = value;
            mem_free(name);
        } else {
            *metric = (struct task_metric){ name, value };
            result->metric_count++;
        }
    }
}

static void read_state(struct cursor *from, struct task_result *result)
{
    result->state.memory = cursor_u64(from);
    result->state.memory_only = cursor_u64(from);
    result->state.disk = cursor_u64(from);
    for (size_t i = 0; i < result->progress.store_count; i++)
        result->restored_to[i] = cursor_i64(from);
}

static bool time_is_valid(int64_t time)
{
    return time == TASK_NO_TIME || (time >= 0 && time < TIME_LIMIT);
}

bool result_place_is_sent(struct task *task, const struct task_place *place)
{
    size_t i = task_find_input(task, place);
    return i != SIZE_MAX && place->offset >= task_result(task)->progress.inputs[i].position &&
           place->offset < input_reader_sent_end(task_reader(task, false, i));
}

/* ---- record batches -------------------------------------------------------------------------- */

static const char *check_batch(
    struct task *task, struct sealed_batch *batch, struct compressor *compressor)
{
    const struct task_request *request = task_request(task);
    if (batch->target >= request->target_count)
        return "a record batch for a topic that is not declared";
    const struct task_target *target = &request->targets[batch->target];
    bool changelog = batch->target >= task_target_changelog(task, 0) &&
                     batch->target < task_target_dead_letters(task);
    if (batch->partition < 0 || batch->partition >= target->partitions ||
        (changelog && batch->partition != task_index(task)))
        return "a record batch for another partition";
    struct batch_rules rules = {
        .client = true,
        .keys_required = changelog,
        /* compression can enlarge a batch that was already at the limit */
        .size_max = target->size_max + target->size_max / 64 + 1024,
        .decompressed_max = target->size_max > UNPACKED_MAX ? target->size_max : UNPACKED_MAX,
        .before_max_ms = INT64_MAX,
        .after_max_ms = INT64_MAX,
    };
    struct batch_view view;
    struct batch_verdict verdict;
    uint8_t *at = task_result(task)->sealed.data + batch->at;
    batch_validate(bytes_of(at, batch->len), &rules, compressor, &view, &verdict);
    if (verdict.outcome != BATCH_OK || verdict.rebuild)
        return batch_outcome_text(verdict.outcome ? verdict.outcome : BATCH_BAD_RECORDS);
    if (view.attributes & ~BATCH_ATTRIBUTE_CODEC || view.producer_id != -1)
        return "a record batch of a producer or of a transaction";
    batch_set_timestamp(at, false, verdict.max_timestamp);
    batch->count = view.count;
    return NULL;
}

/* Read the list of batches. They must cover all bytes of result->sealed. */
static const char *read_batches(
    struct cursor *from, struct task *task, struct compressor *compressor)
{
    struct task_result *result = task_edit_result(task);
    size_t count = cursor_count_max(from, 12, BATCHES_MAX), at = 0;
    mem_grow(result->batches, &result->batch_capacity, count);
    for (size_t i = 0; i < count; i++) {
        struct sealed_batch *batch = &result->batches[i];
        batch->target = cursor_u32(from);
        batch->partition = cursor_i32(from);
        batch->at = at;
        batch->len = cursor_u32(from);
        if (from->bad || batch->len > result->sealed.len - at)
            return "record batches that are cut short";
        const char *fault = check_batch(task, batch, compressor);
        if (fault)
            return fault;
        at += batch->len;
    }
    result->batch_count = count;
    return at == result->sealed.len ? NULL : "bytes after its record batches";
}

/* ---- the checkpoint -------------------------------------------------------------------------- */

static const char *check_progress(const struct task *task, const struct task_checkpoint *checkpoint)
{
    const struct task_settings *settings = task_settings(task);
    const struct task_checkpoint *progress = &task_result(task)->progress;
    const struct task_counters *last = &progress->counters, *next = &checkpoint->counters;
    if (checkpoint->seq != progress->seq + 1)
        return "a checkpoint with a wrong number";
    if (next->records < last->records || next->emitted < last->emitted || next->late < last->late ||
        next->dropped < last->dropped || next->dead < last->dead || next->ahead < last->ahead ||
        next->partly_late < last->partly_late)
        return "a checkpoint whose counters go back";
    if (!checkpoint->emitting)
        return NULL;
    uint16_t store = checkpoint->emitting_store;
    if (store >= settings->store_count || !settings->stores[store].window ||
        !time_is_valid(checkpoint->emitting_end))
        return "a checkpoint with a window that does not exist";
    return NULL;
}

static bool clock_is_valid(const struct partition_clock *clock)
{
    return time_is_valid(clock->time) && time_is_valid(clock->unconfirmed);
}

static const char *check_inputs(struct task *task, const struct task_checkpoint *checkpoint)
{
    const struct task_request *request = task_request(task);
    if (checkpoint->input_count != request->input_count)
        return "a checkpoint of other inputs";
    for (size_t i = 0; i < request->input_count; i++) {
        const struct task_checkpoint_input *input = &task_result(task)->progress.inputs[i];
        const struct task_checkpoint_input *saved = &checkpoint->inputs[i];
        if (!uuid_equal(saved->topic, input->topic) || saved->partition != input->partition)
            return "a checkpoint of other inputs";
        int64_t end = input_reader_sent_end(task_reader(task, false, i));
        if (saved->position < input->position ||
            saved->position > int64_max(end, request->inputs[i].skip_to))
            return "a position outside the records that it got";
        if (saved->time.clock.time < task_input_clock(task, i).time ||
            !clock_is_valid(&saved->time.clock) || !clock_is_valid(&saved->time.log_clock))
            return "a checkpoint whose time is invalid";
    }
    return NULL;
}

/* Return whether the saved store has the declared version, or the one that is being converted. */
static bool is_same_store(const struct store_spec *spec, const struct task_checkpoint_store *last,
    const struct task_checkpoint_store *saved)
{
    if (!bytes_equal(saved->name, last->name) || !uuid_equal(saved->changelog, last->changelog))
        return false;
    if (saved->version == last->version)
        return saved->kind == last->kind && saved->size_ms == last->size_ms &&
               saved->step_ms == last->step_ms && saved->offset_ms == last->offset_ms;
    return saved->kind == spec->decl->kind && saved->version == spec->decl->version &&
           saved->size_ms == (spec->window ? spec->window->size_ms : 0) &&
           saved->step_ms == (spec->window ? spec->window->step_ms : 0) &&
           saved->offset_ms == (spec->window ? spec->window->offset_ms : 0);
}

static const char *check_stores(struct task *task, const struct task_checkpoint *checkpoint)
{
    const struct task_checkpoint *progress = &task_result(task)->progress;
    if (checkpoint->store_count != progress->store_count)
        return "a checkpoint of other stores";
    for (size_t i = 0; i < checkpoint->store_count; i++) {
        const struct task_checkpoint_store *saved = &checkpoint->stores[i];
        if (!is_same_store(&task_settings(task)->stores[i], &progress->stores[i], saved))
            return "a checkpoint of other stores";
        if (saved->log_start < 0 || saved->log_start > task_request(task)->log_next[i])
            return "a position outside its changelog";
    }
    return NULL;
}

/* Mark the chunks before `position` as finished. */
static void pass_chunks(struct input_reader *reader, int64_t position)
{
    reader->position = position;
    input_reader_commit(reader);
}

static void store_checkpoint(struct task *task, const struct task_checkpoint *checkpoint)
{
    struct task_result *result = task_edit_result(task);
    struct task_checkpoint *progress = &result->progress;
    progress->seq = checkpoint->seq;
    progress->counters = checkpoint->counters;
    progress->emitting = checkpoint->emitting;
    progress->emitting_store = checkpoint->emitting ? checkpoint->emitting_store : 0;
    progress->emitting_end = checkpoint->emitting ? checkpoint->emitting_end : 0;
    progress->emitting_rows_done = checkpoint->emitting ? checkpoint->emitting_rows_done : 0;
    progress->finish_at = checkpoint->finish_at;
    progress->finished = checkpoint->finished;
    memcpy(progress->flush_ids, checkpoint->flush_ids, sizeof(progress->flush_ids));
    for (size_t i = 0; i < progress->input_count; i++) {
        progress->inputs[i].position = checkpoint->inputs[i].position;
        progress->inputs[i].time = checkpoint->inputs[i].time;
        task_set_pending(task, i, checkpoint->inputs[i].pending);
        pass_chunks(task_reader(task, false, i), checkpoint->inputs[i].position);
    }
    for (size_t i = 0; i < progress->store_count; i++) {
        /* keep the old name: the new one is in the message */
        struct bytes name = progress->stores[i].name;
        progress->stores[i] = checkpoint->stores[i];
        progress->stores[i].name = name;
    }
    result->checkpoint.len = 0;
    task_checkpoint_write(progress, &result->checkpoint);
}

/* ---- the whole result ------------------------------------------------------------------------ */

/* The parts of a result that are stored only if all of it is valid. */
struct outcome {
    enum task_status status;
    bool more;
    struct bytes reason;
    struct task_place failed_at;
    int64_t watermark, next_due, next_wall_ms;
    bool finished, items_skipped;
    enum task_release release;
    struct task_checkpoint checkpoint;
};

static void read_outcome(struct cursor *from, struct outcome *ret)
{
    ret->status = (enum task_status)cursor_u8(from);
    ret->more = cursor_u8(from);
    ret->reason = cursor_sized(from);
    ret->failed_at.offset = cursor_i64(from);
    ret->failed_at.partition = cursor_i32(from);
    ret->failed_at.input = cursor_u16(from);
    ret->failed_at.item = cursor_u64(from);
    ret->watermark = cursor_i64(from);
    ret->next_due = cursor_i64(from);
    ret->next_wall_ms = cursor_i64(from);
    ret->finished = cursor_u8(from);
    ret->items_skipped = cursor_u8(from);
    ret->release = (enum task_release)cursor_u8(from);
}

static const char *check_outcome(
    struct task *task, enum task_job job, const struct outcome *outcome)
{
    if (outcome->status >= TASK_LOST || (outcome->status == TASK_SEALED && job != TASK_STEP) ||
        outcome->release >= TASK_RELEASE_COUNT)
        return "an unknown status";
    if (!time_is_valid(outcome->watermark) ||
        outcome->watermark < task_result(task)->progress.watermark)
        return "a watermark that goes back";
    if (outcome->failed_at.offset != -1 && !result_place_is_sent(task, &outcome->failed_at))
        return "a record that it did not get";
    return NULL;
}

/* Return `due`, the time at which the next window closes, limited to DUE_AFTER_MAX_MS after the
 * newest record. The loop computes a timer from the difference, so it must not be huge. */
static int64_t limit_next_due(const struct task *task, int64_t due)
{
    const struct task_checkpoint *progress = &task_result(task)->progress;
    int64_t newest = progress->watermark;
    for (size_t i = 0; i < progress->input_count; i++)
        newest = int64_max(newest, task_input_clock(task, i).time);
    if (due == INT64_MAX || newest == TASK_NO_TIME || due < newest + DUE_AFTER_MAX_MS)
        return due;
    return newest + DUE_AFTER_MAX_MS;
}

static void store_outcome(struct task *task, enum task_job job, const struct outcome *outcome)
{
    struct task_result *result = task_edit_result(task);
    result->status = outcome->status;
    result->more = outcome->more;
    result->failed_at = outcome->failed_at;
    result->progress.watermark = outcome->watermark;
    result->next_wall_ms = outcome->next_wall_ms;
    result->finished = outcome->finished;
    result->items_skipped = outcome->items_skipped;
    result->release = outcome->release;
    size_t len = outcome->reason.len;
    if (len >= sizeof(result->reason))
        len = sizeof(result->reason) - 1;
    if (len)
        memcpy(result->reason, outcome->reason.data, len);
    result->reason[len] = '\0';
    if (outcome->status == TASK_SEALED)
        store_checkpoint(task, &outcome->checkpoint);
    result->next_due = limit_next_due(task, outcome->next_due);
    for (size_t i = 0; job == TASK_RESTORE && i < result->progress.store_count; i++) {
        struct input_reader *reader = task_reader(task, true, i);
        pass_chunks(reader, input_reader_sent_end(reader));
    }
}

static const char *check_checkpoint(struct task *task, const struct task_checkpoint *checkpoint)
{
    const char *fault = check_progress(task, checkpoint);
    if (!fault)
        fault = check_inputs(task, checkpoint);
    return fault ? fault : check_stores(task, checkpoint);
}

const char *result_accept(
    struct task *task, enum task_job job, struct bytes bytes, struct compressor *compressor)
{
    struct task_result *result = task_edit_result(task);
    struct cursor from = cursor_of(bytes);
    struct outcome outcome = { 0 };
    read_outcome(&from, &outcome);
    const char *fault =
        from.bad ? "a message that is cut short" : check_outcome(task, job, &outcome);
    if (fault)
        return fault;
    read_lines(&from, result);
    read_metrics(&from, result);
    read_state(&from, result);
    fault = from.bad ? "invalid log lines or counters" : read_batches(&from, task, compressor);
    struct bytes encoded = cursor_sized(&from);
    if (!fault && (cursor_end(&from) || (outcome.status == TASK_SEALED) != !!encoded.data ||
                      (result->batch_count && !encoded.data)))
        fault = "a message that is damaged";
    if (!fault && encoded.data) {
        if (task_checkpoint_read(encoded, &outcome.checkpoint))
            fault = "a damaged checkpoint";
        else
            fault = check_checkpoint(task, &outcome.checkpoint);
    }
    if (!fault)
        store_outcome(task, job, &outcome);
    task_checkpoint_done(&outcome.checkpoint);
    return fault;
}
