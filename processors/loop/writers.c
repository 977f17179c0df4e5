/* The times of the writers of an internal topic. See writers.h. */
#include "processors/loop/writers.h"

#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "protocol/kafka/record.h"

enum {
    /* The type of the control records. Kafka's own types begin at 0, and clients skip others. */
    STATEMENT_TYPE = 0x4d52,
    KEY_SIZE = 4,        /* i16 version, i16 type */
    VALUE_SIZE = 26,     /* i32 task, i32 task count, i64 time, u8 idle, u8 silent, i64 slowest */
    OLD_VALUE_SIZE = 17, /* it ended after `idle` */
    WRITERS_MAX = 1 << 16,
    SAVED_SIZE = 9, /* i64 time, u8 with these flags */
    SAVED_IDLE = 1,
    SAVED_SILENT = 2,
};

/* ---- statements ------------------------------------------------------------------------------ */

void writer_statement_write(
    const struct writer_statement *statement, int64_t now_ms, struct out *out)
{
    uint8_t key[KEY_SIZE] = { 0 }, value[VALUE_SIZE];
    be_put16(key + 2, STATEMENT_TYPE);
    be_put32(value, (uint32_t)statement->task);
    be_put32(value + 4, (uint32_t)statement->task_count);
    be_put64(value + 8, (uint64_t)statement->time);
    value[16] = statement->idle;
    value[17] = statement->silent;
    be_put64(value + 18, (uint64_t)statement->slowest);
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.attributes = BATCH_ATTRIBUTE_CONTROL;
    struct record_view record = {
        .timestamp = now_ms,
        .key = bytes_of(key, sizeof(key)),
        .value = bytes_of(value, sizeof(value)),
    };
    struct batch_builder builder = { 0 };
    batch_builder_begin(&builder, &options);
    CHECK(batch_builder_append(&builder, &record) == 0);
    CHECK(batch_builder_finish(&builder, NULL, out) == 0);
    batch_builder_done(&builder);
}

static bool read_statement(const struct batch_view *batch, struct writer_statement *ret)
{
    struct record_reader reader;
    struct record_view record;
    record_reader_init(&reader, batch, batch->records);
    if (!record_next(&reader, &record) || record.key.len != KEY_SIZE ||
        be_get16(record.key.data) != 0 || be_get16(record.key.data + 2) != STATEMENT_TYPE ||
        record.value.len < OLD_VALUE_SIZE)
        return false;
    const uint8_t *value = record.value.data;
    *ret = (struct writer_statement){ .task = (int32_t)be_get32(value),
        .task_count = (int32_t)be_get32(value + 4),
        .time = (int64_t)be_get64(value + 8),
        .idle = value[16] };
    bool whole = record.value.len >= VALUE_SIZE;
    ret->silent = whole && value[17];
    ret->slowest = whole ? (int64_t)be_get64(value + 18) : ret->time;
    if (!partition_time_valid(ret->slowest))
        ret->slowest = TASK_NO_TIME;
    return ret->task >= 0 && ret->task < ret->task_count && ret->task_count <= WRITERS_MAX &&
           (ret->time == TASK_NO_TIME || partition_time_valid(ret->time));
}

bool writers_read(struct writers *writers, struct bytes batches)
{
    struct batch_view batch;
    bool others = false;
    while (batch_next(&batches, &batch) == BATCH_OK) {
        struct writer_statement statement;
        others |= !batch_is_control(&batch);
        if (!batch_is_control(&batch) || !read_statement(&batch, &statement))
            continue;
        mem_grow(writers->ahead, &writers->ahead_capacity, writers->ahead_count + 1);
        writers->ahead[writers->ahead_count++] =
            (struct writers_ahead){ batch.base_offset, statement };
    }
    return others;
}

static void apply(struct writers *writers, const struct writer_statement *statement)
{
    size_t count = (size_t)statement->task_count;
    if (count > writers->count)
        writers->all = mem_realloc(writers->all, count * sizeof(*writers->all));
    for (size_t i = writers->count; i < count; i++)
        writers->all[i] =
            (struct writer){ .time = TASK_NO_TIME, .behind_since_ns = -1, .slowest = TASK_NO_TIME };
    writers->count = count;
    struct writer *writer = &writers->all[statement->task];
    writer->time = statement->time;
    writer->idle = statement->idle;
    writer->silent = statement->silent;
    writer->slowest = statement->slowest;
}

void writers_pass(struct writers *writers, int64_t position)
{
    size_t *first = &writers->ahead_first;
    while (*first < writers->ahead_count && writers->ahead[*first].offset < position)
        apply(writers, &writers->ahead[(*first)++].statement);
    if (*first == writers->ahead_count) {
        *first = writers->ahead_count = 0;
    } else if (*first > writers->ahead_count / 2) {
        writers->ahead_count -= *first;
        memmove(writers->ahead, writers->ahead + *first,
            writers->ahead_count * sizeof(*writers->ahead));
        *first = 0;
    }
}

void writers_done(struct writers *writers)
{
    mem_free(writers->all);
    mem_free(writers->ahead);
    *writers = (struct writers){ 0 };
}

/* ---- the time of the partition --------------------------------------------------------------- */

bool writers_are_idle(const struct writers *writers)
{
    bool idle = writers->count > 0;
    for (size_t i = 0; i < writers->count; i++)
        idle &= writers->all[i].idle;
    return idle;
}

int64_t writers_newest_time(const struct writers *writers)
{
    int64_t newest = TASK_NO_TIME;
    for (size_t i = 0; i < writers->count; i++)
        newest = writers->all[i].time > newest ? writers->all[i].time : newest;
    return newest;
}

int64_t writers_awaited_time(const struct writers *writers)
{
    int64_t low = writers->count ? INT64_MAX : TASK_NO_TIME;
    for (size_t i = 0; i < writers->count; i++) {
        if (!writers->all[i].idle && !writers->all[i].silent)
            low = int64_min(low, writers->all[i].time);
    }
    for (size_t i = writers->ahead_first; i < writers->ahead_count; i++) {
        const struct writer_statement *next = &writers->ahead[i].statement;
        bool known = (size_t)next->task < writers->count;
        if (!next->idle && !next->silent)
            low = int64_min(low, known ? writers->all[next->task].time : TASK_NO_TIME);
    }
    return low;
}

int64_t writers_slowest_time(const struct writers *writers)
{
    int64_t slowest = writers->count ? INT64_MAX : TASK_NO_TIME;
    for (size_t i = 0; i < writers->count; i++)
        slowest = int64_min(slowest, writers->all[i].slowest);
    return slowest;
}

/* Return the time from which a writer is ignored; INT64_MAX: not until something changes. */
static int64_t counts_until(struct writer *writer, const struct writers_moment *moment)
{
    if (!writer->idle || writer->time >= moment->newest) {
        writer->behind_since_ns = -1;
        return INT64_MAX;
    }
    if (writer->behind_since_ns < 0)
        writer->behind_since_ns = moment->now_ns;
    /* The unread records may end its idleness. Those of other writers don't restart the wait. */
    return moment->caught_up ? writer->behind_since_ns + moment->idle_ns : INT64_MAX;
}

void writers_wait_again(struct writers *writers)
{
    for (size_t i = 0; i < writers->count; i++)
        writers->all[i].behind_since_ns = -1;
}

int64_t writers_update(struct writers *writers, const struct writers_moment *moment,
    int64_t *ret_time, bool *ret_active)
{
    int64_t next_ns = INT64_MAX, low = INT64_MAX;
    bool active = writers->count == 0;
    for (size_t i = 0; i < writers->count; i++) {
        struct writer *writer = &writers->all[i];
        int64_t until = counts_until(writer, moment);
        if (moment->silence || until <= moment->now_ns)
            continue;
        active = true;
        low = writer->time < low ? writer->time : low;
        next_ns = until < next_ns ? until : next_ns;
    }
    *ret_active = active;
    *ret_time = !active ? writers_newest_time(writers) : writers->count == 0 ? TASK_NO_TIME : low;
    return next_ns;
}

/* ---- saving ---------------------------------------------------------------------------------- */

void writers_save(const struct writers *writers, struct out *out)
{
    le_put32(out_add(out, 4), (uint32_t)writers->count);
    for (size_t i = 0; i < writers->count; i++) {
        uint8_t *to = out_add(out, SAVED_SIZE);
        le_put64(to, (uint64_t)writers->all[i].time);
        to[8] =
            (writers->all[i].idle ? SAVED_IDLE : 0) | (writers->all[i].silent ? SAVED_SILENT : 0);
    }
}

bool writers_restore(struct writers *writers, struct bytes *from)
{
    size_t count = from->len < 4 ? SIZE_MAX : le_get32(from->data);
    if (count > WRITERS_MAX || (from->len - 4) / SAVED_SIZE < count)
        return false;
    const uint8_t *at = from->data + 4;
    writers->all = mem_realloc(writers->all, count * sizeof(*writers->all));
    writers->count = count;
    for (size_t i = 0; i < count; i++, at += SAVED_SIZE)
        writers->all[i] = (struct writer){ .time = (int64_t)le_get64(at),
            .idle = at[8] & SAVED_IDLE,
            .silent = at[8] & SAVED_SILENT,
            .behind_since_ns = -1,
            .slowest = TASK_NO_TIME };
    from->len -= 4 + count * SAVED_SIZE;
    from->data = at;
    return true;
}
