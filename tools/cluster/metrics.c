/* See metrics.h. The names are those of the broker's metrics, with the label `task`. */
#include "tools/cluster/metrics.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/thread.h"
#include "protocol/formats/metrics_text.h"
#include "tools/http/http.h"
#include "tools/http/listen.h"

enum { CLIENT_MS = 1000 }; /* a short timeout, because one client is served at a time */

#define FIGURE(member) offsetof(struct worker_figures, member)
static const struct figure_row {
    struct metric metric;
    size_t offset;
} table[] = {
    { { "millrace_processor_state", METRIC_GAUGE, UNIT_NUMBER, "Always 1; the state is a label." },
        FIGURE(state) },
    { { "millrace_processor_lag", METRIC_GAUGE, UNIT_NUMBER,
          "Offsets of the inputs that are not processed yet." },
        FIGURE(lag) },
    { { "millrace_processor_records_total", METRIC_COUNTER, UNIT_NUMBER,
          "Records that were processed." },
        FIGURE(counters.records) },
    { { "millrace_processor_emitted_total", METRIC_COUNTER, UNIT_NUMBER,
          "Records that were written to the outputs." },
        FIGURE(counters.emitted) },
    { { "millrace_processor_late_total", METRIC_COUNTER, UNIT_NUMBER,
          "Records that came too late for their window." },
        FIGURE(counters.late) },
    { { "millrace_processor_partly_late_total", METRIC_COUNTER, UNIT_NUMBER,
          "Records that came too late for some of their windows." },
        FIGURE(counters.partly_late) },
    { { "millrace_processor_dropped_total", METRIC_COUNTER, UNIT_NUMBER,
          "Records that were dropped." },
        FIGURE(counters.dropped) },
    { { "millrace_processor_dead_letters_total", METRIC_COUNTER, UNIT_NUMBER,
          "Records that were copied to the dead-letter topic." },
        FIGURE(counters.dead) },
    { { "millrace_processor_commits_total", METRIC_COUNTER, UNIT_NUMBER,
          "Transactions that were committed." },
        FIGURE(commits) },
    { { "millrace_processor_restarts_total", METRIC_COUNTER, UNIT_NUMBER,
          "How often the task went back to its last commit." },
        FIGURE(restarts) },
    { { "millrace_processor_restored_local_bytes_total", METRIC_COUNTER, UNIT_NUMBER,
          "State that was read from the local disk." },
        FIGURE(restored_local_bytes) },
    { { "millrace_processor_restored_cluster_bytes_total", METRIC_COUNTER, UNIT_NUMBER,
          "State that was read from the cluster." },
        FIGURE(restored_cluster_bytes) },
    { { "millrace_processor_state_memory_bytes", METRIC_GAUGE, UNIT_BYTES, "State in memory." },
        FIGURE(usage.memory) },
    { { "millrace_processor_state_disk_bytes", METRIC_GAUGE, UNIT_BYTES,
          "State in files on disk, without the copies of changelogs." },
        FIGURE(usage.disk) },
    { { "millrace_processor_state_used_bytes", METRIC_GAUGE, UNIT_BYTES,
          "How much of its limit the state uses." },
        FIGURE(usage.used) },
    { { "millrace_processor_state_limit_bytes", METRIC_GAUGE, UNIT_BYTES,
          "state.disk.max, or state.bytes.max if the state can't move to disk." },
        FIGURE(usage.max) },
    { { "millrace_processor_warnings", METRIC_GAUGE, UNIT_NUMBER,
          "Always 1; the kind of a present warning is a label." },
        FIGURE(warnings) },
};
#undef FIGURE

static void write_sample(
    const struct metrics_sink *sink, const struct figure_row *row, struct worker *worker)
{
    static const char *const states[] = { "RESTORING", "RUNNING", "RESTARTING", "FAILED" };
    struct worker_figures figures = worker_figures(worker);
    bool is_state = row->offset == offsetof(struct worker_figures, state);
    int64_t value = 1;
    char task[16];
    (void)snprintf(task, sizeof(task), "%d", worker->index);
    struct metric_label labels[] = { { "processor", bytes_text(worker->processor->name) },
        { "task", bytes_text(task) }, { "state", bytes_text(states[figures.state]) } };
    if (row->offset == offsetof(struct worker_figures, warnings)) {
        for (size_t i = 0; i < figures.warning_count; i++) {
            labels[2] = (struct metric_label){ "kind", bytes_text(figures.warnings[i]) };
            sink->sample(sink->context, &row->metric, labels, 3, 1);
        }
        return;
    }
    if (!is_state)
        memcpy(&value, (const uint8_t *)&figures + row->offset, sizeof(value));
    sink->sample(sink->context, &row->metric, labels, is_state ? 3 : 2, value);
}

static void write_metric(const struct metrics_sink *sink, const struct job_metrics *metrics,
    const struct figure_row *row)
{
    sink->begin(sink->context, &row->metric);
    for (size_t i = 0; i < metrics->member_count; i++) {
        const struct member *member = &metrics->members[i];
        (void)pthread_mutex_lock(member->lock);
        for (int32_t j = 0; j < member->processor->layout.tasks; j++) {
            if (member->workers[j])
                write_sample(sink, row, member->workers[j]);
        }
        (void)pthread_mutex_unlock(member->lock);
    }
}

static void answer(const struct job_metrics *metrics, struct http *http)
{
    struct metrics_text text = { 0 };
    struct metrics_sink sink = metrics_text_sink(&text);
    http->closing = true;
    if (strcmp(http->method, "GET") != 0 || strcmp(http->url.path, "/metrics") != 0) {
        http_error(http, 404, "there is only GET /metrics");
        return;
    }
    for (size_t i = 0; i < ARRAY_COUNT(table); i++)
        write_metric(&sink, metrics, &table[i]);
    http_respond(http, 200, "text/plain; version=0.0.4", "", bytes_of(text.out.data, text.out.len));
    out_done(&text.out);
}

static void *serve(void *context)
{
    const struct job_metrics *metrics = context;
    struct http *http = mem_alloc(sizeof(*http));
    struct pollfd listener = { .fd = metrics->fd, .events = POLLIN };
    while (poll(&listener, 1, -1) < 0 || !(listener.revents & POLLHUP)) {
        struct pollfd client = { accept4(metrics->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC),
            POLLIN };
        if (client.fd < 0) {
            (void)poll(NULL, 0, WORKER_POLL_MS); /* the process may be out of descriptors */
            continue;
        }
        http_init(http, client.fd);
        if (poll(&client, 1, CLIENT_MS) > 0 && http_next(http))
            answer(metrics, http);
        http_done(http);
    }
    mem_free(http);
    return NULL;
}

int job_metrics_listen(struct job_metrics *metrics, const struct job_options *options)
{
    struct listening listening;
    int code = listen_open(&options->common.settings, "--metrics", options->metrics, &listening);
    if (code)
        return code;
    *metrics = (struct job_metrics){ .fd = listening.fd, .listens = true };
    job_log(LOG_INFO, "metrics: port %u of %s, /metrics", listening.port, listening.host);
    return EXIT_DONE;
}

int job_metrics_serve(struct job_metrics *metrics, const struct member *members, size_t count)
{
    metrics->members = members;
    metrics->member_count = count;
    metrics->serves = thread_start(&metrics->thread, serve, metrics) == 0;
    if (!metrics->serves)
        job_log(LOG_ERROR, "can't start a thread for the metrics");
    return metrics->serves ? EXIT_DONE : EXIT_FAILED;
}

void job_metrics_close(struct job_metrics *metrics)
{
    if (!metrics->listens)
        return;
    (void)shutdown(metrics->fd, SHUT_RDWR); /* wakes the thread */
    if (metrics->serves)
        (void)pthread_join(metrics->thread, NULL);
    (void)close(metrics->fd);
}
