/*
 * See retention.h. A pass checks the logs in the order of their ids. It commits one write batch for
 * up to RETENTION_PUTS_MAX logs, and continues when this write batch is complete. So a pass neither
 * blocks the event loop for long nor fills the ring buffer of the write-ahead log.
 *
 * As in Kafka, the active segment is deleted too if all its records are too old, and only records
 * below the high watermark are deleted. aging.h defines the age of a segment.
 */
#include "storage/cleanup/retention.h"

#include <errno.h>
#include <inttypes.h>

#include "storage/storage_internal.h"

/* The records that retention deletes from a log: offsets [from, to). */
struct deletion {
    struct log *log;
    int64_t from, to;
    uint64_t bytes;
    bool by_age, by_size;
};

static struct deletion retention_find(struct log *log, const struct clock_steps *steps)
{
    const struct topic_config *config = &log->topic->config;
    const struct log_body *body = log->body;
    struct deletion deletion = { .log = log, .from = log->start_offset, .to = log->start_offset };
    int64_t keep_ms = config->retention_ms < 0 ? INT64_MAX : config->retention_ms;
    uint64_t bytes = 0;
    bool in_doubt = false; /* an earlier segment has an unknown age and is not deleted yet */
    if (!(config->cleanup_policy & CLEANUP_DELETE))
        return deletion;
    for (size_t i = 0; i < body->segment_count; i++) {
        const struct segment_metadata *meta = &body->segments[i]->meta;
        struct segment_age age = aging_segment_age(steps, meta);
        bytes += meta->size;
        /*
         * A preceding segment of unknown age is at least as old as the last append to this segment.
         * So delete both only if that append is also older than retention.ms.
         */
        bool old =
            age.ms > keep_ms && (!in_doubt || clock_steps_age_ms(steps, meta->append_ms) > keep_ms);
        bool much = config->retention_bytes >= 0 &&
                    log->size_bytes - bytes >= (uint64_t)config->retention_bytes;
        if (meta->end_offset > log->high_watermark || (!old && !much && !age.unknown))
            break;
        in_doubt = !old && !much;
        if (in_doubt)
            continue;
        deletion.to = meta->end_offset;
        deletion.bytes = bytes;
        deletion.by_age |= old;
        deletion.by_size |= !old;
    }
    return deletion;
}

static void retention_report(struct storage *storage, const struct deletion *deletion)
{
    const struct log *log = deletion->log;
    struct out why = { 0 };
    if (deletion->by_age)
        out_printf(&why, "older than retention.ms=%" PRId64, log->topic->config.retention_ms);
    if (deletion->by_size)
        out_printf(&why, "%sbeyond retention.bytes=%" PRId64, why.len ? " or " : "",
            log->topic->config.retention_bytes);
    platform_log(storage->platform, LOG_INFO,
        "%s-%" PRId32 ": retention deletes offsets %" PRId64 " to %" PRId64 " (%" PRIu64
        " bytes): %.*s",
        log->topic->name, log->partition, deletion->from, deletion->to - 1, deletion->bytes,
        (int)why.len, (const char *)why.data);
    out_done(&why);
}

static void retention_write_done(struct write_batch *writes)
{
    struct storage *storage = container_of(writes, struct storage, retention.writes);
    storage->retention.committed = false;
    write_batch_done(writes);
    retention_step(storage);
}

static struct log *retention_next_log(const struct storage *storage)
{
    struct tree_node *node = tree_after(&storage->logs, &storage->retention.after);
    return node ? container_of(node, struct log_body, by_id)->log : NULL;
}

void retention_step(struct storage *storage)
{
    struct retention *retention = &storage->retention;
    if (!retention->running || retention->committed || storage->failed ||
        storage_is_closing(storage))
        return;
    const struct clock_steps *steps = aging_update(storage);
    struct deletion deletions[RETENTION_PUTS_MAX];
    size_t count = 0;
    uint32_t began = retention->after;
    write_batch_init(&retention->writes, retention_write_done);
    struct log *log = NULL;
    while (count < RETENTION_PUTS_MAX && (log = retention_next_log(storage))) {
        struct deletion deletion = retention_find(log, steps);
        retention->after = log->body->id;
        if (deletion.to <= deletion.from)
            continue;
        if (write_batch_raise_start(&retention->writes, log, deletion.to) == 0)
            deletions[count++] = deletion;
        else
            platform_log(storage->platform, LOG_ERROR,
                "retention: %s-%d: offset %lld is out of range", log->topic->name, log->partition,
                (long long)deletion.to);
    }
    retention->running = log != NULL;
    if (count == 0)
        return;
    int status = log_commit(storage, &retention->writes);
    retention->committed = status == 0;
    for (size_t i = 0; status == 0 && i < count; i++)
        retention_report(storage, &deletions[i]);
    if (status < 0) { /* the next storage_end_iteration tries again */
        write_batch_done(&retention->writes);
        retention->after = began;
        retention->running = true;
    }
}

bool retention_idle(const struct storage *storage)
{
    return !storage->retention.committed;
}

static void retention_set_timer(struct storage *storage, struct timer *timer, int64_t after_ms)
{
    timer_set(storage->platform->timers, timer,
        clock_after_ms(clock_monotonic_ns(storage->platform->clock), after_ms));
}

static void retention_timer_fired(struct timer *timer)
{
    struct storage *storage = container_of(timer, struct storage, retention.timer);
    if (!storage->retention.running && !storage->retention.committed) {
        storage->retention.running = true;
        storage->retention.after = 0;
    }
    retention_set_timer(storage, timer, storage->config.retention_check_ms);
    retention_step(storage);
}

static void retention_producer_timer_fired(struct timer *timer)
{
    struct storage *storage = container_of(timer, struct storage, retention.producer_timer);
    producer_table_expire(&storage->producers, aging_update(storage));
    retention_set_timer(storage, timer, storage->config.producer_check_ms);
}

void retention_start_timers(struct storage *storage)
{
    retention_set_timer(storage, &storage->retention.timer, storage->config.retention_check_ms);
    retention_set_timer(
        storage, &storage->retention.producer_timer, storage->config.producer_check_ms);
}

void retention_init(struct storage *storage)
{
    storage->retention.timer.fire = retention_timer_fired;
    storage->retention.producer_timer.fire = retention_producer_timer_fired;
}

void retention_done(struct storage *storage)
{
    timer_cancel(storage->platform->timers, &storage->retention.timer);
    timer_cancel(storage->platform->timers, &storage->retention.producer_timer);
    write_batch_done(&storage->retention.writes);
}
