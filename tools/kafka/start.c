/*
 * start.c - finds the offset where reading starts, for each partition.
 *
 * "The last N records" needs a search, because transaction markers, aborted records and compaction
 * leave offsets without a record. The search reads a range of offsets before the end and counts its
 * records. If there are fewer than N, the search continues with the preceding range, which is more
 * than twice as large, and so on. All partitions are searched at once, and each range is read once.
 */
#include "tools/kafka/start.h"

#include <inttypes.h>

#include "protocol/base/mem.h"
#include "tools/kafka/admin.h"
#include "tools/kafka/offsets.h"

enum {
    BATCH_MAX = 1000,
    WAIT_MS = 100,
    /* offsets that are added to each range to read, because transaction markers take offsets,
     * too */
    SPARE_OFFSETS = 10,
};

struct partition *partition_find(struct partition *partitions, size_t count, int32_t id)
{
    if (id >= 0 && (size_t)id < count && partitions[id].id == id)
        return &partitions[id];
    for (size_t i = 0; i < count; i++)
        if (partitions[i].id == id)
            return &partitions[i];
    return NULL;
}

static int partition_failed(
    struct session *session, rd_kafka_topic_t *topic, int32_t id, rd_kafka_resp_err_t error)
{
    return admin_check(
        session, admin_failure(error, NULL, "%s [%" PRId32 "]", rd_kafka_topic_name(topic), id));
}

/* ---- the last N records --------------------------------------------------------------------- */

struct window {
    int64_t low;         /* first offset of the partition */
    int64_t from, until; /* the range being read; `from` is also the lowest offset counted so far */
    int64_t count;       /* number of records from `from` to the end of the partition */
    bool reading;
};

struct search {
    struct session *session;
    rd_kafka_topic_t *topic;
    rd_kafka_queue_t *queue;
    struct partition *partitions;
    struct window *windows; /* one for each partition */
    size_t count, reading;
    int64_t wanted;
    int code;
};

static int64_t offset_before(int64_t offset, int64_t by, int64_t low)
{
    return by < offset - low ? offset - by : low;
}

/* Read the next range of partition `i`, or set its start if enough records are counted. */
static void read_window(struct search *search, size_t i)
{
    struct window *window = &search->windows[i];
    struct partition *partition = &search->partitions[i];

    if (window->count >= search->wanted || window->from == window->low) {
        partition->start = window->from;
        partition->skip = window->count > search->wanted ? window->count - search->wanted : 0;
        return;
    }
    int64_t size = 2 * (partition->end - window->from) + search->wanted + SPARE_OFFSETS;
    window->until = window->from;
    window->from = offset_before(window->from, size, window->low);
    if (rd_kafka_consume_start_queue(search->topic, partition->id, window->from, search->queue)) {
        search->code =
            partition_failed(search->session, search->topic, partition->id, rd_kafka_last_error());
        return;
    }
    window->reading = true;
    search->reading++;
}

static void count_message(struct search *search, const rd_kafka_message_t *message)
{
    struct partition *partition =
        partition_find(search->partitions, search->count, message->partition);

    if (!partition || session_error_is_temporary(message->err))
        return;
    size_t i = (size_t)(partition - search->partitions);
    if (!search->windows[i].reading)
        return;
    struct window *window = &search->windows[i];
    bool end = message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
    if (message->err && !end) {
        search->code =
            partition_failed(search->session, search->topic, partition->id, message->err);
        return;
    }
    window->count += !end && message->offset < window->until;
    if (!end && message->offset < window->until - 1)
        return;
    (void)rd_kafka_consume_stop(search->topic, partition->id);
    window->reading = false;
    search->reading--;
    read_window(search, i);
}

static int search_loop(struct search *search, struct interrupt *interrupt)
{
    rd_kafka_message_t *messages[BATCH_MAX];
    int64_t activity_ms = session_now_ms();

    while (search->reading > 0 && !search->code) {
        ssize_t count = rd_kafka_consume_batch_queue(search->queue, WAIT_MS, messages, BATCH_MAX);
        for (ssize_t i = 0; i < count; i++) {
            if (!search->code)
                count_message(search, messages[i]);
            rd_kafka_message_destroy(messages[i]);
        }
        (void)rd_kafka_poll(search->session->rk, 0);
        if (count > 0)
            activity_ms = session_now_ms();
        if (interrupt_happened(interrupt))
            return EXIT_INTERRUPTED;
        if (session_now_ms() - activity_ms > session_timeout_ms(search->session))
            return session_failed(search->session, rd_kafka_topic_name(search->topic),
                RD_KAFKA_RESP_ERR__TIMED_OUT, NULL);
    }
    return search->code;
}

/* Find where the last `wanted` records of each partition start. */
static int find_last(
    struct search *search, const struct offsets *ranges, struct interrupt *interrupt)
{
    search->queue = rd_kafka_queue_new(search->session->rk);
    search->windows = mem_zalloc(search->count + 1, sizeof(*search->windows));
    for (size_t i = 0; i < search->count && !search->code; i++) {
        int64_t end = search->partitions[i].end, low = ranges->items[i].low;
        bool all = search->wanted >= end - low;
        search->windows[i] = (struct window){ .low = low, .from = all ? low : end };
        read_window(search, i);
    }
    int code = search_loop(search, interrupt);
    for (size_t i = 0; i < search->count; i++)
        if (search->windows[i].reading)
            (void)rd_kafka_consume_stop(search->topic, search->partitions[i].id);
    mem_free(search->windows);
    rd_kafka_queue_destroy(search->queue);
    return code;
}

/* ---- other start positions ------------------------------------------------------------------ */

/* Return the offset that offsets_find has found for a time, or the end if no record is so new. */
static int64_t offset_at_time(const struct partition_offsets *range)
{
    return range->offset < 0 ? range->high : range->offset;
}

static void set_end(
    struct partition *partition, const struct partition_offsets *range, const struct when *to)
{
    partition->end = range->high;
    if (to->kind == WHEN_TIME)
        partition->end = offset_at_time(range);
    else if (to->kind == WHEN_OFFSET && to->number < range->high)
        partition->end = to->number;
    if (partition->end < range->low)
        partition->end = range->low;
    partition->known = true;
}

static int set_start(struct session *session, struct partition *partition,
    const struct partition_offsets *range, const struct when *from)
{
    switch (from->kind) {
    case WHEN_BEGINNING:
        partition->start = range->low < partition->end ? RD_KAFKA_OFFSET_BEGINNING : range->low;
        break;
    case WHEN_END: partition->start = range->high; break;
    case WHEN_TAIL: break; /* find_last sets the start */
    case WHEN_TIME: partition->start = offset_at_time(range); break;
    case WHEN_OFFSET:
        partition->start = from->number;
        if (from->number >= range->low && from->number <= range->high)
            break;
        command_error(&session->common->settings,
            "offset %" PRId64 " is outside of %s [%" PRId32 "], which has offsets %" PRId64
            " to %" PRId64,
            from->number, range->topic, partition->id, range->low, range->high);
        return EXIT_FAILED;
    }
    return EXIT_DONE;
}

int start_find(struct session *session, rd_kafka_topic_t *topic, const struct when *from,
    const struct when *to, struct partition *partitions, size_t count, struct interrupt *interrupt)
{
    struct search search = { .session = session,
        .topic = topic,
        .partitions = partitions,
        .count = count,
        .wanted = from->number };
    struct offsets ranges = { 0 };

    for (size_t i = 0; i < count; i++)
        (void)offsets_add(&ranges, rd_kafka_topic_name(topic), partitions[i].id);
    int code = offsets_find_ranges(session, &ranges);
    if (!code && to->kind == WHEN_TIME)
        code = offsets_find(session, &ranges, to->number);
    for (size_t i = 0; i < count && !code; i++)
        set_end(&partitions[i], &ranges.items[i], to);
    if (!code && from->kind == WHEN_TIME)
        code = offsets_find(session, &ranges, from->number);
    for (size_t i = 0; i < count && !code; i++)
        code = set_start(session, &partitions[i], &ranges.items[i], from);
    if (!code && from->kind == WHEN_TAIL)
        code = find_last(&search, &ranges, interrupt);
    offsets_done(&ranges);
    return code;
}
