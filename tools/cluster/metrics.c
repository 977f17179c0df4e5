/* See metrics.h. The names are those of the broker's metrics, with the label `task`. */
#include "tools/cluster/metrics.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/thread.h"
#include "tools/http/http.h"
#include "tools/http/listen.h"

enum { CLIENT_MS = 1000 }; /* one client is served at a time, so it must not be silent for long */

#define FIGURE(member) offsetof(struct worker_figures, member)
static const struct metric {
    const char *name, *type, *help;
    size_t offset;
} table[] = {
    { "lag", "gauge", "Offsets of the inputs that are not processed yet.", FIGURE(lag) },
    { "records_total", "counter", "Records that were processed.", FIGURE(counters.records) },
    { "emitted_total", "counter", "Records that were written to the outputs.",
        FIGURE(counters.emitted) },
    { "late_total", "counter", "Records that came too late for their window.",
        FIGURE(counters.late) },
    { "dropped_total", "counter", "Records that were dropped.", FIGURE(counters.dropped) },
    { "dead_letters_total", "counter", "Records that were copied to the dead-letter topic.",
        FIGURE(counters.dead) },
    { "commits_total", "counter", "Transactions that were committed.", FIGURE(commits) },
    { "restarts_total", "counter", "How often the task went back to its last commit.",
        FIGURE(restarts) },
    { "restored_local_bytes_total", "counter", "State that was read from the local disk.",
        FIGURE(restored_local_bytes) },
    { "restored_cluster_bytes_total", "counter", "State that was read from the cluster.",
        FIGURE(restored_cluster_bytes) },
};
#undef FIGURE
static const struct metric state_metric = { "state", "gauge", "Always 1; the state is a label." };

static void write_sample(struct out *to, const struct metric *metric, struct worker *worker)
{
    static const char *const states[] = { "RESTORING", "RUNNING", "RESTARTING", "FAILED" };
    struct worker_figures figures = worker_figures(worker);
    int64_t value;
    memcpy(&value, (const uint8_t *)&figures + metric->offset, sizeof(value));
    /* The name of a processor has no character that needs an escape. */
    out_printf(to, "millrace_processor_%s{processor=\"%s\",task=\"%d\"", metric->name,
        worker->processor->name, worker->index);
    if (metric == &state_metric)
        out_printf(to, ",state=\"%s\"} 1\n", states[figures.state]);
    else
        out_printf(to, "} %" PRId64 "\n", value);
}

static void write_metric(
    struct out *to, const struct job_metrics *metrics, const struct metric *metric)
{
    out_printf(to, "# HELP millrace_processor_%s %s\n# TYPE millrace_processor_%s %s\n",
        metric->name, metric->help, metric->name, metric->type);
    for (size_t i = 0; i < metrics->member_count; i++) {
        const struct member *member = &metrics->members[i];
        (void)pthread_mutex_lock(member->lock);
        for (int32_t j = 0; j < member->processor->layout.tasks; j++) {
            if (member->workers[j])
                write_sample(to, metric, member->workers[j]);
        }
        (void)pthread_mutex_unlock(member->lock);
    }
}

static void answer(const struct job_metrics *metrics, struct http *http)
{
    struct out text = { 0 };
    http->closing = true;
    if (strcmp(http->method, "GET") != 0 || strcmp(http->url.path, "/metrics") != 0) {
        http_error(http, 404, "there is only GET /metrics");
        return;
    }
    write_metric(&text, metrics, &state_metric);
    for (size_t i = 0; i < ARRAY_COUNT(table); i++)
        write_metric(&text, metrics, &table[i]);
    http_respond(http, 200, "text/plain; version=0.0.4", "", bytes_of(text.data, text.len));
    out_done(&text);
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
            (void)poll(NULL, 0, WORKER_POLL_MS); /* there may be no descriptor */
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
