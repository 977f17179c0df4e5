/*
 * The event loop of the load. See bench.h.
 *
 * At a fixed rate, batch number n is due at start + n * (time per batch) and belongs to producer n
 * % producer_count. A producer with too many requests in flight sends the batch later, but the
 * latency still counts from the time at which the batch was due. So a broker that stalls cannot
 * hide the stall by delaying requests.
 */
#include <errno.h>
#include <inttypes.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "protocol/kafka/error.h"
#include "tools/bench/bench.h"

enum { EVENTS_MAX = 64, CHECK_NS = 250 * 1000 * 1000, RETRY_MS = 5 };

struct loop {
    struct bench *bench;
    int epoll, timer;
    int64_t timer_at, check_at, interval_at;
    int64_t stop_at;                      /* no batches are sent later; INT64_MAX: no limit */
    int64_t offsets_stored;               /* number of offsets in the topic at the start */
    int64_t offsets_checked, progress_at; /* offsets_fetched at the last check; when it last grew */
};

/* ---- connections ---------------------------------------------------------------------------- */

static bool watch(struct loop *loop, int operation, int fd, uint32_t events, void *owner)
{
    struct epoll_event event = { .events = events, .data.ptr = owner };
    return epoll_ctl(loop->epoll, operation, fd, &event) == 0 ||
           bench_fail(loop->bench, EXIT_FAILED, "cannot watch a descriptor: %s", strerror(errno));
}

/* Add the consumers of a leader, and share its partitions among them. */
static void add_consumers(struct bench *bench, struct leader *leader)
{
    size_t count = (size_t)int64_min(bench->settings->consumers, (int64_t)leader->count);
    for (size_t i = 0; i < count; i++) {
        struct bench_client *client = &bench->clients[bench->client_count++];
        client->leader = leader;
        client->consumes = true;
        client->partitions = mem_zalloc(leader->count / count + 1, sizeof(*client->partitions));
        client->moved = mem_zalloc(leader->count / count + 1, sizeof(*client->moved));
        for (size_t at = i; at < leader->count; at += count)
            client->partitions[client->partition_count++] = leader->partitions[at];
    }
}

static bool open_clients(struct loop *loop)
{
    struct bench *bench = loop->bench;
    size_t wanted = (size_t)bench->settings->connections, leaders = bench->leader_count;
    if (bench->produces)
        bench->producer_count = wanted > leaders ? wanted : leaders;
    bench->clients =
        mem_zalloc(bench->producer_count + leaders * (size_t)bench->settings->consumers,
            sizeof(*bench->clients));
    for (size_t i = 0; i < bench->producer_count; i++)
        bench->clients[bench->client_count++] =
            (struct bench_client){ .leader = &bench->leaders[i % leaders],
                .pending = mem_zalloc((size_t)bench->settings->in_flight, sizeof(struct pending)),
                .next_batch = (int64_t)i };
    for (size_t i = 0; bench->consumes && i < leaders; i++)
        add_consumers(bench, &bench->leaders[i]);
    for (size_t i = 0; i < bench->client_count; i++) {
        struct bench_client *client = &bench->clients[i];
        int error = call_connect(bench, &client->link, client->leader->address);
        if (error)
            return bench_fail_link(bench, client->leader->address, error);
        if (!watch(loop, EPOLL_CTL_ADD, client->link.fd, EPOLLIN, client))
            return false;
    }
    return true;
}

static void close_clients(struct bench *bench)
{
    for (size_t i = 0; i < bench->client_count; i++) {
        consumer_end_session(&bench->clients[i]);
        link_close(&bench->clients[i].link);
        mem_free(bench->clients[i].pending);
        mem_free(bench->clients[i].partitions);
        mem_free(bench->clients[i].moved);
    }
    mem_free(bench->clients);
    bench->clients = NULL;
}

/* Queue the client's next requests, and send as much as the socket takes. */
static bool send_requests(struct loop *loop, struct bench_client *client)
{
    struct bench *bench = loop->bench;
    if (client->consumes && client->sent == client->answered)
        consumer_queue(bench, client);
    else if (!client->consumes && !link_is_sending(&client->link))
        producer_queue(bench, client);
    int error = link_send(&client->link);
    if (error)
        return bench_fail_link(bench, client->leader->address, error);
    bool more =
        link_is_sending(&client->link) || (!client->consumes && producer_is_ready(bench, client));
    if (more == client->watches_output)
        return true;
    client->watches_output = more;
    return watch(loop, EPOLL_CTL_MOD, client->link.fd, more ? EPOLLIN | EPOLLOUT : EPOLLIN, client);
}

static bool receive_responses(struct bench *bench, struct bench_client *client)
{
    struct bytes frame;
    int error = link_receive(&client->link);
    if (error)
        return bench_fail_link(bench, client->leader->address, error);
    bench->now = bench_clock(CLOCK_MONOTONIC);
    while (link_next(&client->link, &frame)) {
        client->waiting_since = bench->now;
        if (!(client->consumes ? consumer_handle : producer_handle)(bench, client, frame))
            return false;
    }
    return true;
}

/* ---- time ----------------------------------------------------------------------------------- */

/* Let the producers send the batches that have become due. */
static bool send_due(struct loop *loop)
{
    struct bench *bench = loop->bench;
    int64_t first = bench->batches_due, producers = (int64_t)bench->producer_count;
    bench->batches_due = producer_count_due(bench);
    for (int64_t n = first; n < int64_min(bench->batches_due, first + producers); n++)
        if (!send_requests(loop, &bench->clients[n % producers]))
            return false;
    return true;
}

static bool has_produced_all(const struct bench *bench)
{
    if (!bench->stopped && bench->batches_sent < bench->batch_limit)
        return false;
    for (size_t i = 0; !bench->acks && i < bench->producer_count; i++)
        if (link_is_sending(&bench->clients[i].link))
            return false;
    return bench->in_flight == 0;
}

/* Fail if a response or an expected record has not arrived within --timeout. */
static bool check_progress(struct loop *loop)
{
    struct bench *bench = loop->bench;
    int64_t limit = bench->now - bench->settings->timeout_s * NS_PER_S;
    for (size_t i = 0; i < bench->client_count; i++) {
        const struct bench_client *client = &bench->clients[i];
        if ((client->sent != client->answered || link_is_sending(&client->link)) &&
            client->waiting_since < limit)
            return bench_fail_link(bench, client->leader->address, -ETIMEDOUT);
    }
    if (loop->offsets_checked != bench->offsets_fetched || !has_produced_all(bench))
        loop->progress_at = bench->now;
    loop->offsets_checked = bench->offsets_fetched;
    loop->check_at = bench->now + CHECK_NS;
    return loop->progress_at >= limit ||
           bench_fail(bench, EXIT_FAILED,
               "records are missing: %" PRId64 " were consumed, then none for %" PRId64 " s",
               bench->total.consumed.records, bench->settings->timeout_s);
}

/* Do the periodic work that is due, and set the timer to the next deadline. */
static bool handle_time(struct loop *loop)
{
    struct bench *bench = loop->bench;
    const struct bench_settings *settings = bench->settings;
    int64_t measure_at = bench->start + settings->warm_up_s * NS_PER_S;
    int64_t interval = settings->interval_s * NS_PER_S;
    bench->now = bench_clock(CLOCK_MONOTONIC);
    bench->stopped |= bench->now >= loop->stop_at;
    if (!bench->measuring && bench->now >= measure_at) {
        bench->measuring = true;
        report_begin(bench);
        loop->interval_at = measure_at + interval;
    } else if (bench->now >= loop->interval_at) {
        report_interval(bench);
        loop->interval_at += ((bench->now - loop->interval_at) / interval + 1) * interval;
    }
    if ((bench->now >= loop->check_at && !check_progress(loop)) ||
        (settings->rate && !send_due(loop)))
        return false;
    int64_t next = int64_min(loop->check_at, loop->interval_at);
    if (!bench->measuring)
        next = int64_min(next, measure_at);
    if (!bench->stopped)
        next = int64_min(next, loop->stop_at);
    if (!bench->stopped && settings->rate && bench->batches_due < bench->batch_limit)
        next = int64_min(next, producer_due(bench, bench->batches_due) + 1);
    if (next != loop->timer_at) { /* setting the timer also clears its expiry */
        struct itimerspec when = { .it_value = { next / NS_PER_S, next % NS_PER_S } };
        CHECK(timerfd_settime(loop->timer, TFD_TIMER_ABSTIME, &when, NULL) == 0);
        loop->timer_at = next;
    }
    return true;
}

/* ---- the run -------------------------------------------------------------------------------- */

static bool is_finished(const struct loop *loop)
{
    const struct bench *bench = loop->bench;
    const struct bench_settings *settings = bench->settings;
    const struct bench_traffic *consumed = &bench->total.consumed;
    int64_t produced = bench->total.produced.records;
    if (!bench->produces)
        return bench->stopped || bench->offsets_fetched >= loop->offsets_stored ||
               (settings->records && consumed->records >= settings->records) ||
               (settings->bytes && consumed->bytes >= settings->bytes);
    /* Compaction may remove records with keys before they are fetched. */
    return has_produced_all(bench) && (!bench->consumes || consumed->records >= produced ||
                                          (settings->keys && bench->offsets_fetched >= produced));
}

static bool handle_events(struct loop *loop)
{
    struct bench *bench = loop->bench;
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(loop->epoll, events, EVENTS_MAX, -1);
    bench->now = bench_clock(CLOCK_MONOTONIC);
    for (int i = 0; i < count; i++) {
        if (events[i].data.ptr == &loop->timer)
            continue;
        if (events[i].data.ptr == &bench->interrupt) {
            (void)interrupt_happened(&bench->interrupt); /* consumes the signal */
            return bench_fail(bench, EXIT_INTERRUPTED, "interrupted");
        }
        struct bench_client *client = events[i].data.ptr;
        if ((events[i].events & ~(uint32_t)EPOLLOUT) && !receive_responses(bench, client))
            return false;
        if (!send_requests(loop, client))
            return false;
    }
    return true;
}

static void start_load(struct loop *loop)
{
    struct bench *bench = loop->bench;
    const struct bench_settings *settings = bench->settings;
    /* At a fixed rate, batches that are overdue at the end get some more time. */
    int64_t grace_s = settings->rate ? int64_min(settings->duration_s, settings->timeout_s) : 0;
    for (size_t i = 0; i < bench->partition_count; i++) {
        struct bench_partition *partition = &bench->partitions[i];
        partition->position = bench->produces ? partition->end : partition->start;
        loop->offsets_stored += partition->end - partition->start;
    }
    bench->measuring = !settings->warm_up_s;
    report_begin(bench);
    bench->start = bench->now = loop->progress_at = bench->total.time;
    bench->wall_offset = bench_clock(CLOCK_REALTIME) - bench->start;
    loop->interval_at = bench->start + settings->interval_s * NS_PER_S;
    loop->stop_at = INT64_MAX;
    if (settings->duration_s)
        loop->stop_at =
            bench->start + (settings->warm_up_s + settings->duration_s + grace_s) * NS_PER_S;
    for (size_t i = bench->client_count; i-- > 0 && send_requests(loop, &bench->clients[i]);)
        continue;
}

/* Fail unless the topic grows by the number of produced records within --timeout. The wait is
 * needed: with acks=0 records may still be in transit, and with acks=1 they may not be
 * replicated. */
static void check_stored(struct bench *bench, int64_t end_before)
{
    int64_t deadline = bench_clock(CLOCK_MONOTONIC) + bench->settings->timeout_s * NS_PER_S;
    int64_t produced = bench->total.produced.records;
    while (topic_read_offsets(bench)) {
        int64_t stored = topic_end(bench) - end_before;
        if (stored == produced || (stored > produced && bench->settings->topic))
            return;
        if (stored > produced || bench_clock(CLOCK_MONOTONIC) > deadline)
            (void)bench_fail(bench, EXIT_FAILED,
                "%" PRId64 " records were produced, but the topic grew by %" PRId64, produced,
                stored);
        else if (!interrupt_wait(&bench->interrupt, -1, RETRY_MS) && bench->interrupt.happened)
            (void)bench_fail(bench, EXIT_INTERRUPTED, "interrupted");
        if (bench->exit_code)
            return;
    }
}

/* Fail if the figures of a finished run must not be trusted. */
static void check_result(struct bench *bench)
{
    const struct bench_traffic *produced = &bench->total.produced,
                               *consumed = &bench->total.consumed;
    bool compacted = bench->settings->keys && consumed->records < produced->records;
    if (bench->error_count)
        (void)bench_fail(bench, EXIT_FAILED, "the broker refused batches: %s (%s)",
            error_text(bench->errors[0].code), error_name(bench->errors[0].code));
    if (bench->settings->rate && bench->batches_sent < bench->batch_limit)
        (void)bench_fail(bench, EXIT_FAILED,
            "the rate was not reached: %" PRId64 " of %" PRId64 " batches were sent",
            bench->batches_sent, bench->batch_limit);
    if (bench->produces && bench->consumes && !compacted &&
        (produced->records != consumed->records || produced->checksum != consumed->checksum))
        (void)bench_fail(bench, EXIT_FAILED, "the consumed records differ from the produced ones");
    if (!bench->produces && !bench->offsets_fetched)
        (void)bench_fail(bench, EXIT_FAILED, "the topic %s has no records", bench->topic);
    if (!bench->measuring)
        (void)bench_fail(bench, EXIT_FAILED, "the run ended during the warm-up");
}

void load_run(struct bench *bench)
{
    struct loop loop = { .bench = bench,
        .epoll = epoll_create1(EPOLL_CLOEXEC),
        .timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC) };
    int64_t end_before = topic_end(bench);
    if (bench->produces)
        producer_prepare(bench);
    if (watch(&loop, EPOLL_CTL_ADD, loop.timer, EPOLLIN, &loop.timer) &&
        watch(&loop, EPOLL_CTL_ADD, bench->interrupt.fd, EPOLLIN, &bench->interrupt) &&
        open_clients(&loop)) {
        start_load(&loop);
        while (!bench->exit_code && handle_time(&loop) && !is_finished(&loop))
            (void)handle_events(&loop);
        if (!bench->exit_code && bench->produces && !bench->acks)
            check_stored(bench, end_before); /* this wait counts as part of the run */
        report_interval(bench);
        check_result(bench);
        if (!bench->exit_code && bench->produces && bench->acks)
            check_stored(bench, end_before);
    }
    close_clients(bench);
    out_done(&bench->full.frame);
    out_done(&bench->last.frame);
    (void)close(loop.timer);
    (void)close(loop.epoll);
}
