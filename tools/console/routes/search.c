/*
 * search.c - see search.h.
 *
 * Each partition is read in windows of offsets. Once every unfinished partition has a matching
 * record, the partitions are merged by timestamp: oldest first, or newest first when searching
 * backwards. Backwards, a window must be read to its end before its last record is known. So the
 * first window is small, and the size of the next ones follows from the size of the records.
 */
#include "tools/console/routes/search.h"

#include "protocol/base/mem.h"
#include "tools/console/routes/value.h"

enum {
    WAIT_MS = 50,
    WINDOW_FIRST = 16,
    WINDOW_GROWTH = 64,
    WINDOW_SHRINKING = 16,
    RECORD_OVERHEAD = 64, /* counted for each record beside its key and value */
};

/* ---- reading a window ----------------------------------------------------------------------- */

static bool part_is_empty(const struct search_part *part)
{
    return part->first == part->last;
}

static void part_forget(struct search_part *part)
{
    while (part->first < part->last)
        rd_kafka_message_destroy(part->found[part->first++]);
    part->first = part->last = 0;
}

static void stop_reading(struct search *search, struct search_part *part)
{
    (void)rd_kafka_consume_stop(search->handle, part->id);
    part->reading = false;
    search->reading--;
}

static void start_window(struct search *search, struct search_part *part)
{
    int64_t size =
        part->high - part->low < search->window ? part->high - part->low : search->window;

    part->first = part->last = 0;
    part->from = search->backwards ? part->high - size : part->low;
    part->until = part->from + size;
    if (rd_kafka_consume_start_queue(search->handle, part->id, part->from, search->queue)) {
        search->error = rd_kafka_last_error();
        return;
    }
    part->reading = true;
    search->reading++;
}

/* Mark the offsets up to `offset` as read. */
static void window_read(struct search *search, struct search_part *part, int64_t offset)
{
    if (!search->backwards)
        part->low = offset < part->until ? offset : part->until;
    if (offset < part->until)
        return;
    if (search->backwards)
        part->high = part->from;
    search->progress = true;
    stop_reading(search, part);
}

static bool is_wanted(const struct search *search, const rd_kafka_message_t *message)
{
    return value_contains(bytes_of(message->key, message->key_len), search->key) &&
           value_contains(bytes_of(message->payload, message->len), search->value) &&
           rd_kafka_message_timestamp(message, NULL) <= search->until_ms;
}

static struct search_part *find_part(struct search *search, int32_t id)
{
    if (id >= 0 && (size_t)id < search->part_count && search->parts[id].id == id)
        return &search->parts[id];
    for (size_t i = 0; i < search->part_count; i++)
        if (search->parts[i].id == id)
            return &search->parts[i];
    return NULL;
}

/* Add a message to the found records of its partition if it matches; otherwise destroy it. */
static void message_arrived(struct search *search, rd_kafka_message_t *message)
{
    struct search_part *part = find_part(search, message->partition);
    bool gone = message->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET ||
                message->err == RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE;
    bool keep = false;

    if (!part || !part->reading || session_error_is_temporary(message->err)) {
        /* a late message of an earlier window, or an error after which librdkafka tries again */
    } else if (gone || message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        window_read(
            search, part, part->until); /* the broker has deleted the records, or no more follow */
    } else if (message->err) {
        search->error = message->err;
    } else if (message->offset >= part->until) {
        window_read(search, part, part->until);
    } else if (message->offset >= part->from) {
        search->scanned++;
        search->size += (int64_t)(message->key_len + message->len) + RECORD_OVERHEAD;
        keep = is_wanted(search, message);
        if (keep) {
            mem_grow(part->found, &part->capacity, part->last + 1);
            part->found[part->last++] = message;
        }
        window_read(search, part, message->offset + 1);
    }
    if (!keep)
        rd_kafka_message_destroy(message);
}

static bool is_over(const struct search *search)
{
    int64_t now = session_now_ms();

    return search->error || search->size >= SEARCH_SIZE_MAX ||
           now >= (search->scanned ? search->end_ms : search->latest_ms);
}

/* Read the next window of each partition that has no found record left. */
static void read_windows(struct search *search)
{
    rd_kafka_message_t *messages[READER_BATCH_MAX];

    for (size_t i = 0; i < search->part_count && !search->error; i++) {
        struct search_part *part = &search->parts[i];
        if (part_is_empty(part) && part->low < part->high)
            start_window(search, part);
    }
    while (search->reading > 0 && !is_over(search)) {
        size_t count = reader_poll(search->queue, WAIT_MS, messages);
        for (size_t i = 0; i < count; i++)
            message_arrived(search, messages[i]);
        (void)rd_kafka_poll(search->reader->session.rk, 0);
    }
    for (size_t i = 0; i < search->part_count; i++) {
        struct search_part *part = &search->parts[i];
        if (!part->reading)
            continue;
        stop_reading(search, part);
        if (search->backwards)
            part_forget(part); /* the newest records of the window have not arrived */
    }
}

/* ---- merging -------------------------------------------------------------------------------- */

static rd_kafka_message_t *part_next(const struct search *search, const struct search_part *part)
{
    return part->found[search->backwards ? part->last - 1 : part->first];
}

/* Return the partition whose record comes next. Returns NULL if all records are returned, or if a
 * partition must be read first. With `forced`, partitions without found records are ignored. */
static struct search_part *next_part(struct search *search, bool forced)
{
    struct search_part *best = NULL;
    int64_t best_ms = 0;

    for (size_t i = 0; i < search->part_count; i++) {
        struct search_part *part = &search->parts[i];
        if (part_is_empty(part)) {
            if (part->low < part->high && !forced)
                return NULL;
            continue;
        }
        int64_t time_ms = rd_kafka_message_timestamp(part_next(search, part), NULL);
        if (!best || (search->backwards ? time_ms > best_ms : time_ms < best_ms)) {
            best = part;
            best_ms = time_ms;
        }
    }
    return best;
}

/* Move found records to the result. Returns whether the search is complete. */
static bool merge(struct search *search, bool forced)
{
    while (search->count < search->limit) {
        struct search_part *part = next_part(search, forced);
        if (!part)
            break;
        search->records[search->count++] = part_next(search, part);
        if (search->backwards)
            part->last--;
        else
            part->first++;
    }
    if (search->count == search->limit)
        return true;
    for (size_t i = 0; i < search->part_count; i++)
        if (search->parts[i].low < search->parts[i].high)
            return false;
    return true;
}

/* ---- the search ----------------------------------------------------------------------------- */

static bool takes_all(const struct search *search)
{
    return !search->key.data && !search->value.data;
}

/* Choose the size of the next windows, so that together they stay within SEARCH_SIZE_MAX. */
static void resize_window(struct search *search)
{
    int64_t average = search->scanned ? search->size / search->scanned + 1 : 1;
    int64_t left = (SEARCH_SIZE_MAX - search->size) / average / (int64_t)search->part_count;
    int64_t larger = search->window * WINDOW_GROWTH;

    if (takes_all(search) && larger > (int64_t)search->limit)
        larger = (int64_t)search->limit;

    search->window = left < 1 ? 1 : left < larger ? left : larger;
}

/* Extend the range of each partition over the records that were found but not returned. */
static void return_rest(struct search *search)
{
    for (size_t i = 0; i < search->part_count; i++) {
        struct search_part *part = &search->parts[i];
        if (!part_is_empty(part) && search->backwards)
            part->high = part->found[part->last - 1]->offset + 1;
        else if (!part_is_empty(part))
            part->low = part->found[part->first]->offset;
        part_forget(part);
        mem_free(part->found);
        part->found = NULL;
    }
}

/* After a limit was reached without a result, decide whether to retry with smaller windows, and
 * shrink them if so. This is needed in two cases. A backward search that has finished no window
 * would return nothing. If only some partitions were read, the records would be out of time
 * order. */
static bool must_shrink(struct search *search)
{
    bool found = false;

    if (search->count > 0 || search->error || search->window == 1 ||
        session_now_ms() >= search->latest_ms)
        return false;
    for (size_t i = 0; i < search->part_count; i++)
        found = found || !part_is_empty(&search->parts[i]);
    if ((!search->backwards || search->progress) && !(found && takes_all(search)))
        return false;
    search->window = search->window / WINDOW_SHRINKING + 1;
    search->size = 0;
    search->end_ms = session_now_ms() + SEARCH_MS;
    return true;
}

static void search_loop(struct search *search)
{
    search->window = WINDOW_FIRST;
    while (!merge(search, false)) {
        if (search->scanned > 0 && !is_over(search))
            resize_window(search);
        else if (is_over(search) && !must_shrink(search))
            break;
        read_windows(search);
    }
    /* Return some records even if they are out of order, so that the next search makes progress. */
    if (search->count == 0)
        (void)merge(search, true);
}

rd_kafka_resp_err_t search_run(struct search *search, struct readers *readers)
{
    search->records = mem_zalloc(search->limit + 1, sizeof(*search->records));
    search->readers = readers;
    search->reader = reader_take(readers, false);
    if (!search->reader)
        return RD_KAFKA_RESP_ERR__FAIL;
    search->queue = rd_kafka_queue_new(search->reader->session.rk);
    search->handle = rd_kafka_topic_new(search->reader->session.rk, search->topic, NULL);
    if (!search->handle)
        search->error = rd_kafka_last_error();
    int64_t now_ms = session_now_ms();
    search->end_ms = now_ms + SEARCH_MS;
    search->latest_ms = now_ms + session_timeout_ms(&readers->cluster->session);
    if (!search->error)
        search_loop(search);
    return_rest(search);
    if (!search->error && search->scanned == 0 && session_now_ms() >= search->latest_ms)
        search->error = RD_KAFKA_RESP_ERR__TIMED_OUT;
    return search->error;
}

void search_done(struct search *search)
{
    for (size_t i = 0; i < search->count; i++)
        rd_kafka_message_destroy(search->records[i]);
    mem_free(search->records);
    if (search->handle)
        rd_kafka_topic_destroy(search->handle);
    if (search->queue)
        rd_kafka_queue_destroy(search->queue);
    if (search->reader)
        reader_return(search->readers, search->reader, false);
}
