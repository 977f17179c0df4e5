/* Reads the logs for a reader, and keeps its positions, on the loop's thread. See reader.h. */
#include <errno.h>
#include <sys/eventfd.h>

#include "broker/groups/group_coordinator.h"
#include "broker/library/reader.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

/* ---- reading, on the loop's thread ----------------------------------------------------------- */

static int64_t part_end(const struct part *part)
{
    return part->reader->uncommitted ? part->log->high_watermark : part->log->last_stable_offset;
}

/* Drop the chunk that has arrived if its first records were deleted during the read. It is then no
 * longer known which of its transactions were aborted. */
static void drop_deleted(struct part *part)
{
    if (!part->arrived || (part->log && part->next >= part->log->start_offset))
        return;
    buffer_unref(part->arrived);
    part->arrived = NULL;
}

/* Give a chunk to the program. Returns whether there was one. */
static bool hand_over(struct part *part)
{
    struct buffer *buffer = part->arrived;
    struct bytes run = buffer ? buffer_bytes(buffer) : bytes_of(NULL, 0);
    int64_t end = part->next;
    part->arrived = NULL;
    if (!buffer)
        return false;
    buffer_leave_pool(buffer);
    for (struct batch_view batch; batch_next(&run, &batch) == BATCH_OK;)
        end = batch_last_offset(&batch) + 1;
    struct aborted_batches aborted = { 0 };
    if (!part->reader->uncommitted)
        aborted.count = log_aborted_batches(part->log, buffer_bytes(buffer), &aborted.offsets);
    struct scope_heap *heap = scope_use_heap(NULL);
    input_reader_add_chunk(&part->records, buffer, end, aborted);
    (void)scope_use_heap(heap);
    mem_keep(aborted.offsets);
    mem_keep(buffer);
    part->next = end;
    return true;
}

static void read_part(struct part *part);

static void part_read(struct part *part, int status)
{
    part->reading = false;
    if (status == 0 && part->read.buffer)
        part->arrived = part->read.buffer;
    else if (status == 0 && part->read.end_offset > part->next)
        part->next = part->read.end_offset; /* compaction has removed all batches of this range */
}

static void part_read_later(struct log_read *read, int status)
{
    struct part *part = container_of(read, struct part, read);
    part_read(part, status);
    reader_fill(part->reader);
}

/* Read the next chunk of a partition, if there is anything to read. */
static void read_part(struct part *part)
{
    if (!part->log || part->reading || part->arrived)
        return;
    if (part->next < part->log->start_offset) /* these records were deleted */
        part->next = part->log->start_offset;
    if (part->next >= part_end(part))
        return;
    part->read = (struct log_read){ .log = part->log,
        .offset = part->next,
        .end_offset = part_end(part),
        .max_bytes = part->reader->bytes_max,
        .at_least_one = true,
        .done = part_read_later };
    int status = log_read(part->reader->broker->server.broker->storage, &part->read);
    if (status == -EINPROGRESS)
        part->reading = true;
    else
        part_read(part, status);
}

/* Return whether the partition has something to read. */
static bool has_more(const struct part *part)
{
    return part->arrived || (part->log && !part->reading && part->next < part_end(part));
}

void reader_fill(millrace_reader *reader)
{
    struct read_call *call = reader->waiting;
    bool found = false, more = false, reading = false;
    size_t bytes = 0;
    for (size_t i = 0; i < reader->part_count; i++) {
        struct part *part = reader->parts[(reader->first + i) % reader->part_count];
        drop_deleted(part);
        if (call && bytes < reader->bytes_max)
            read_part(part);
        bytes += part->arrived ? part->arrived->len : 0;
        found |= call && hand_over(part);
        more |= has_more(part);
        reading |= part->reading;
    }
    if (found || more)
        (void)eventfd_write(reader->fd, 1);
    if (found) {
        reader->first++;
        reader->waiting = NULL;
        library_finish(&call->call, 0);
    } else if (call && call->at_once && !reading) {
        call->call.give_up(&call->call, MILLRACE_ETIME);
    }
}

static void log_advanced(struct log_waiter *waiter, struct log *log)
{
    struct part *part = container_of(waiter, struct part, waiter);
    if (log->topic->deleted) {
        log_wait_cancel(waiter);
        if (part->reading)
            log_read_cancel(&part->read);
        part->reading = false;
        part->log = NULL;
    }
    reader_fill(part->reader);
}

/* ---- partitions and positions, on the loop's thread ------------------------------------------ */

static bool has_part(const millrace_reader *reader, const struct uuid *topic, int32_t partition)
{
    for (size_t i = 0; i < reader->part_count; i++) {
        if (uuid_equal(reader->parts[i]->topic, *topic) && reader->parts[i]->partition == partition)
            return true;
    }
    return false;
}

/* Set the start of a new part: the committed offset, or else by auto.offset.reset. A partition that
 * was created after the reader is read from its beginning, even with `latest`. */
static void begin_part(struct part *part)
{
    const millrace_reader *reader = part->reader;
    struct committed_offset offset;
    uint64_t lsn;
    struct group_coordinator *groups = reader->broker->server.broker->groups;
    bool stored = reader->group && group_coordinator_get_offset(groups, bytes_text(reader->group),
                                       &part->topic, part->partition, &offset, &lsn);
    if (!stored)
        offset.offset =
            reader->latest && !reader->opened ? part->log->high_watermark : part->log->start_offset;
    part->given = part->committed = part->next = offset.offset;
    part->unstored = !stored && reader->latest;
}

static void add_part(millrace_reader *reader, uint16_t input, struct log *log)
{
    struct part *part = mem_zalloc(1, sizeof(*part));
    part->reader = reader;
    part->log = log;
    part->topic = log->topic->id;
    part->input = input;
    part->partition = log->partition;
    begin_part(part);
    part->waiter.wake = log_advanced;
    input_reader_init(&part->records, part->given);
    list_init(&part->waiter.link);
    log_wait(log, &part->waiter);
    mem_grow(reader->parts, &reader->part_capacity, reader->part_count + 1);
    mem_keep(reader->parts);
    mem_keep(part);
    reader->parts[reader->part_count++] = part;
}

void reader_add_parts(millrace_reader *reader)
{
    const struct storage *storage = reader->broker->server.broker->storage;
    reader->topics_version = storage_topics_version(storage);
    for (size_t i = 0; i < reader->topic_count; i++) {
        const struct topic *topic = storage_topic(storage, bytes_text(reader->topics[i]));
        for (int32_t p = 0; topic && !topic->is_virtual && p < topic->log_count; p++) {
            if (!has_part(reader, &topic->id, p))
                add_part(reader, (uint16_t)i, topic->logs[p]);
        }
    }
}

/* Return whether the reader lacks a partition. It suffices to check each topic's last partition. */
static bool lacks_parts(const millrace_reader *reader)
{
    const struct storage *storage = reader->broker->server.broker->storage;
    for (size_t i = 0; i < reader->topic_count; i++) {
        const struct topic *topic = storage_topic(storage, bytes_text(reader->topics[i]));
        if (topic && !topic->is_virtual && !has_part(reader, &topic->id, topic->log_count - 1))
            return true;
    }
    return false;
}

void library_wake_readers(millrace_broker *broker)
{
    uint64_t version = storage_topics_version(broker->server.broker->storage);
    list_foreach (node, &broker->readers) {
        millrace_reader *reader = list_entry(node, struct millrace_reader, link);
        if (reader->topics_version == version)
            continue;
        reader->topics_version = version;
        if (reader->waiting) {
            reader_add_parts(reader);
            reader_fill(reader);
        } else if (lacks_parts(reader)) { /* wake the program; only its call may add parts */
            (void)eventfd_write(reader->fd, 1);
        }
    }
}

void reader_seek(millrace_reader *reader)
{
    reader->go_back = false;
    for (size_t i = 0; i < reader->part_count; i++) {
        struct part *part = reader->parts[i];
        if (part->reading)
            log_read_cancel(&part->read);
        part->reading = false;
        buffer_unref(part->arrived);
        part->arrived = NULL;
        part->given = part->next = part->committed;
        input_reader_release(&part->records, true);
        input_reader_seek(&part->records, part->committed);
    }
}

int reader_put_positions(millrace_reader *reader, struct write_batch *writes, millrace_error *error)
{
    struct broker *broker = reader->broker->server.broker;
    if (!reader->group)
        return library_error(error, MILLRACE_EARGS, "the reader has no group.id");
    struct group *group =
        group_coordinator_find_or_create(broker->groups, bytes_text(reader->group), GROUP_CLASSIC);
    if (!group)
        return library_refused(
            error, KAFKA_ERROR_POLICY_VIOLATION, "there is no memory for a group");
    struct group_offset_client client = { .member_id = bytes_of("", 0), .epoch = -1 };
    int16_t code = group->operations->check_commit(
        group, &client, clock_monotonic_ns(broker->platform->clock));
    if (code)
        return library_refused(error, code, "group '%s' has members", reader->group);
    for (size_t i = 0; i < reader->part_count; i++) {
        const struct part *part = reader->parts[i];
        struct committed_offset offset = { .offset = part->given,
            .leader_epoch = -1,
            .commit_ms = clock_wall_ms(broker->platform->clock),
            .held = true,
            .metadata = bytes_of("", 0) };
        if (part->log && (part->given != part->committed || part->unstored))
            committed_offset_put(
                writes, bytes_text(reader->group), &part->topic, part->partition, &offset);
    }
    return 0;
}

void reader_positions_kept(millrace_reader *reader)
{
    for (size_t i = 0; i < reader->part_count; i++) {
        reader->parts[i]->committed = reader->parts[i]->given;
        reader->parts[i]->unstored = false;
    }
}

void reader_go_back(millrace_reader *reader)
{
    reader->go_back = true;
}

/* ---- the end ---- */

void reader_detach(millrace_reader *reader)
{
    for (size_t i = 0; i < reader->part_count; i++) {
        struct part *part = reader->parts[i];
        log_wait_cancel(&part->waiter);
        if (part->reading)
            log_read_cancel(&part->read);
        part->reading = false;
        part->log = NULL;
    }
    list_remove(&reader->link);
    list_remove(&reader->hold.link);
    (void)eventfd_write(reader->fd, 1); /* wake the program, so that it notices the stop */
}

void readers_detach(millrace_broker *broker)
{
    for (struct list *node; (node = list_first(&broker->readers));)
        reader_detach(list_entry(node, struct millrace_reader, link));
}

void readers_abandon(millrace_broker *broker)
{
    for (struct list *node; (node = list_pop(&broker->readers));) {
        millrace_reader *reader = list_entry(node, struct millrace_reader, link);
        for (size_t i = 0; i < reader->part_count; i++) {
            struct part *part = reader->parts[i];
            part->log = NULL;
            part->arrived = NULL;
            part->reading = false;
        }
        (void)eventfd_write(reader->fd, 1);
    }
}
