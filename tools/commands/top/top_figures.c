/*
 * See top_figures.h.
 *
 * A column is a JSON object with the sums of one metric, grouped by one label: {"topic name": sum}.
 * A rate is the difference of two columns. If a counter has fallen, its topic was deleted and
 * created again, or the broker has restarted; the old value then counts as 0.
 */
#include "tools/commands/top/top_figures.h"

#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"

#define TOPIC_METRIC "kafka_server_brokertopicmetrics_"
static const double most = 0.99;

/* The two responses, and the time between them. */
struct pair {
    const json_t *before, *now;
    double seconds;
};

/* ---- columns -------------------------------------------------------------------------------- */

static const json_t *samples_of(const json_t *response, const char *metric)
{
    return json_object_get(
        json_object_get(json_object_get(response, "metrics"), metric), "samples");
}

/* Return the sums of a metric by the values of a label. The caller releases the object. */
static json_t *column_of(const json_t *response, const char *metric, const char *label)
{
    json_t *column = json_object();
    const json_t *samples = samples_of(response, metric), *sample;
    size_t i;
    json_array_foreach(samples, i, sample)
    {
        const char *key =
            json_string_value(json_object_get(json_object_get(sample, "labels"), label));
        double value = json_number_value(json_object_get(sample, "value"));
        if (key)
            (void)json_object_set_new(
                column, key, json_real(json_number_value(json_object_get(column, key)) + value));
    }
    return column;
}

static double difference(double before, double now)
{
    return now >= before ? now - before : now;
}

/* Like column_of, but with the rate of each value. */
static json_t *rates_of(const struct pair *pair, const char *metric, const char *label)
{
    json_t *before = column_of(pair->before, metric, label);
    json_t *now = column_of(pair->now, metric, label), *value;
    const char *key;
    json_object_foreach(now, key, value)
    {
        const json_t *old = json_object_get(before, key);
        /* A new name gets the rate 0: it may have existed, but been cut by the limits of
         * metrics.h. */
        double more = old ? difference(json_number_value(old), json_number_value(value)) : 0;
        (void)json_real_set(value, more / pair->seconds);
    }
    json_decref(before);
    return now;
}

static double value_in(const json_t *column, const char *key)
{
    return json_number_value(json_object_get(column, key));
}

/* Return the sum of all samples of a metric. */
static double total_of(const json_t *response, const char *metric)
{
    const json_t *samples = samples_of(response, metric), *sample;
    double sum = 0;
    size_t i;
    json_array_foreach(samples, i, sample)
    {
        sum += json_number_value(json_object_get(sample, "value"));
    }
    return sum;
}

static double total_rate(const struct pair *pair, const char *metric)
{
    return difference(total_of(pair->before, metric), total_of(pair->now, metric)) / pair->seconds;
}

/* ---- latencies ------------------------------------------------------------------------------ */

/* Return the sample of a histogram whose label "request" has this value, or NULL. If `request` is
 * NULL, return the first sample. */
static const json_t *histogram_of(const json_t *response, const char *metric, const char *request)
{
    const json_t *samples = samples_of(response, metric), *sample;
    size_t i;
    json_array_foreach(samples, i, sample)
    {
        const char *label =
            json_string_value(json_object_get(json_object_get(sample, "labels"), "request"));
        if (!request || (label && strcmp(label, request) == 0))
            return sample;
    }
    return NULL;
}

/* Return a quantile of the latencies in a histogram. Within a bucket the times
 * are assumed to be spread evenly. */
static double quantile_of(const json_t *before, const json_t *now, double part)
{
    const json_t *buckets = json_object_get(now, "buckets"), *bucket;
    const json_t *old_buckets = json_object_get(before, "buckets");
    double old = json_number_value(json_object_get(before, "count"));
    double count = json_number_value(json_object_get(now, "count")) - old;
    double limit = 0, below = 0;
    size_t i;
    if (count <= 0)
        return -1;
    json_array_foreach(buckets, i, bucket)
    {
        const json_t *old_bucket = json_array_get(old_buckets, i);
        double next = json_number_value(json_array_get(bucket, 0));
        double up_to = json_number_value(json_array_get(bucket, 1)) -
                       json_number_value(json_array_get(old_bucket, 1));
        if (up_to >= part * count)
            return limit + (next - limit) * (part * count - below) / (up_to - below);
        limit = next;
        below = up_to;
    }
    return limit;
}

static struct top_latency latency_of(
    const struct pair *pair, const char *metric, const char *request)
{
    const json_t *before = histogram_of(pair->before, metric, request);
    const json_t *now = histogram_of(pair->now, metric, request);
    return (struct top_latency){ quantile_of(before, now, 0.5), quantile_of(before, now, most) };
}

/* ---- rows ----------------------------------------------------------------------------------- */

/* Call `add` once for each distinct value of a label. The strings come from the samples, which
 * outlive the keys of a column. */
static void each_name(const json_t *response, const char *metric, const char *label,
    struct top_figures *figures, void (*add)(struct top_figures *figures, const char *name))
{
    const json_t *samples = samples_of(response, metric), *sample;
    const char *last = "";
    size_t i;
    json_array_foreach(samples, i, sample)
    {
        const char *name =
            json_string_value(json_object_get(json_object_get(sample, "labels"), label));
        /* the samples of a name follow each other */
        if (name && (i == 0 || strcmp(name, last) != 0))
            add(figures, name);
        last = name ? name : "";
    }
}

static void add_topic(struct top_figures *figures, const char *name)
{
    figures->topics[figures->topic_count++].name = name;
}

static void add_group(struct top_figures *figures, const char *name)
{
    figures->groups[figures->group_count++].name = name;
}

static void compute_topics(struct top_figures *figures, const struct pair *pair)
{
    static const char records_metric[] = TOPIC_METRIC "messagesin_total";
    json_t *records = rates_of(pair, records_metric, "topic");
    json_t *in = rates_of(pair, TOPIC_METRIC "bytesin_total", "topic");
    json_t *out = rates_of(pair, TOPIC_METRIC "bytesout_total", "topic");
    json_t *size = column_of(pair->now, "kafka_log_log_size", "topic");
    figures->topics = mem_zalloc(
        json_array_size(samples_of(pair->now, records_metric)) + 1, sizeof(struct top_topic));
    each_name(pair->now, records_metric, "topic", figures, add_topic);
    for (size_t i = 0; i < figures->topic_count; i++) {
        struct top_topic *topic = &figures->topics[i];
        topic->records_in = value_in(records, topic->name);
        topic->bytes_in = value_in(in, topic->name);
        topic->bytes_out = value_in(out, topic->name);
        topic->size = value_in(size, topic->name);
    }
    json_decref(records);
    json_decref(in);
    json_decref(out);
    json_decref(size);
}

static void compute_groups(struct top_figures *figures, const struct pair *pair)
{
    static const char lag_metric[] = "kafka_consumergroup_lag_sum";
    json_t *lag = column_of(pair->now, lag_metric, "consumergroup");
    json_t *records = rates_of(pair, "kafka_consumergroup_current_offset", "consumergroup");
    figures->groups = mem_zalloc(
        json_array_size(samples_of(pair->now, lag_metric)) + 1, sizeof(struct top_group));
    each_name(pair->now, lag_metric, "consumergroup", figures, add_group);
    for (size_t i = 0; i < figures->group_count; i++) {
        figures->groups[i].lag = value_in(lag, figures->groups[i].name);
        figures->groups[i].records = value_in(records, figures->groups[i].name);
    }
    json_decref(lag);
    json_decref(records);
}

static void compute_processors(struct top_figures *figures, const struct pair *pair)
{
    const json_t *samples = samples_of(pair->now, "millrace_processor_state"), *sample;
    json_t *lag = column_of(pair->now, "millrace_processor_lag", "processor");
    json_t *in = rates_of(pair, "millrace_processor_records_total", "processor");
    json_t *out = rates_of(pair, "millrace_processor_emitted_total", "processor");
    json_t *dead = column_of(pair->now, "millrace_processor_dead_letters_total", "processor");
    json_t *restarts = column_of(pair->now, "millrace_processor_restarts_total", "processor");
    json_t *warnings = column_of(pair->now, "millrace_processor_warnings", "processor");
    size_t i;
    figures->processors = mem_zalloc(json_array_size(samples) + 1, sizeof(struct top_processor));
    json_array_foreach(samples, i, sample)
    {
        const json_t *labels = json_object_get(sample, "labels");
        const char *name = json_string_value(json_object_get(labels, "processor"));
        const char *state = json_string_value(json_object_get(labels, "state"));
        if (name && state)
            figures->processors[figures->processor_count++] = (struct top_processor){ .name = name,
                .state = state,
                .lag = value_in(lag, name),
                .records_in = value_in(in, name),
                .records_out = value_in(out, name),
                .dead_letters = value_in(dead, name),
                .restarts = value_in(restarts, name),
                .warnings = value_in(warnings, name) };
    }
    json_decref(lag);
    json_decref(in);
    json_decref(out);
    json_decref(dead);
    json_decref(restarts);
    json_decref(warnings);
}

void top_figures_compute(struct top_figures *figures, const json_t *before, const json_t *now)
{
    double ms = json_number_value(json_object_get(now, "time_ms")) -
                json_number_value(json_object_get(before, "time_ms"));
    /* after a restart of the machine, the time may be below that of `before` */
    struct pair pair = { before, now, ms > 0 ? ms / 1000 : 1 };
    const char *version = json_string_value(json_object_get(
        json_object_get(json_array_get(samples_of(now, "millrace_info"), 0), "labels"), "version"));
    *figures = (struct top_figures){
        .version = version ? version : "",
        .seconds = pair.seconds,
        .uptime = total_of(now, "millrace_uptime_seconds"),
        .cpu = total_rate(&pair, "process_cpu_seconds_total"),
        .connections = total_of(now, "kafka_server_socket_server_metrics_connection_count"),
        .disk_free = total_of(now, "millrace_disk_free_bytes"),
        .records_in = total_rate(&pair, TOPIC_METRIC "messagesin_total"),
        .bytes_in = total_rate(&pair, TOPIC_METRIC "bytesin_total"),
        .bytes_out = total_rate(&pair, TOPIC_METRIC "bytesout_total"),
        .requests = total_rate(&pair, "kafka_network_requestmetrics_requests_total"),
        .errors = total_rate(&pair, "millrace_errors_total"),
        .produce = latency_of(&pair, "millrace_request_seconds", "Produce"),
        .commit = latency_of(&pair, "millrace_commit_seconds", NULL),
    };
    compute_topics(figures, &pair);
    compute_groups(figures, &pair);
    compute_processors(figures, &pair);
}

void top_figures_done(struct top_figures *figures)
{
    mem_free(figures->topics);
    mem_free(figures->groups);
    mem_free(figures->processors);
    *figures = (struct top_figures){ 0 };
}

/* ---- order ---------------------------------------------------------------------------------- */

/* Compare so that the greater value comes first, and equal values in the order of names. */
static int compare(double a, double b, const char *a_name, const char *b_name)
{
    return a > b ? -1 : a < b ? 1 : strcmp(a_name, b_name);
}

#define COMPARE_TOPICS(function, field)                                                            \
    static int function(const void *a, const void *b)                                              \
    {                                                                                              \
        const struct top_topic *x = a, *y = b;                                                     \
        return compare(x->field, y->field, x->name, y->name);                                      \
    }
COMPARE_TOPICS(by_records, records_in)
COMPARE_TOPICS(by_bytes_in, bytes_in)
COMPARE_TOPICS(by_bytes_out, bytes_out)
COMPARE_TOPICS(by_size, size)

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct top_topic *)a)->name, ((const struct top_topic *)b)->name);
}

static int groups_by_lag(const void *a, const void *b)
{
    const struct top_group *x = a, *y = b;
    return compare(x->lag, y->lag, x->name, y->name);
}

static int processors_by_lag(const void *a, const void *b)
{
    const struct top_processor *x = a, *y = b;
    return compare(x->lag, y->lag, x->name, y->name);
}

void top_figures_sort(struct top_figures *figures, enum top_order order)
{
    static int (*const orders[TOP_ORDERS])(const void *, const void *) = {
        [TOP_RECORDS] = by_records,
        [TOP_BYTES_IN] = by_bytes_in,
        [TOP_BYTES_OUT] = by_bytes_out,
        [TOP_SIZE] = by_size,
        [TOP_NAME] = by_name,
    };
    qsort(figures->topics, figures->topic_count, sizeof(*figures->topics), orders[order]);
    qsort(figures->groups, figures->group_count, sizeof(*figures->groups), groups_by_lag);
    qsort(figures->processors, figures->processor_count, sizeof(*figures->processors),
        processors_by_lag);
}

/* ---- JSON ----------------------------------------------------------------------------------- */

static json_t *latency_json(const struct top_latency *latency)
{
    return latency->median < 0 ? json_null()
                               : json_pack("{s:f, s:f}", "median_ms", latency->median * 1000,
                                     "p99_ms", latency->most * 1000);
}

json_t *top_figures_json(const struct top_figures *figures)
{
    json_t *topics = json_array(), *groups = json_array(), *processors = json_array();
    for (size_t i = 0; i < figures->topic_count; i++) {
        const struct top_topic *topic = &figures->topics[i];
        (void)json_array_append_new(
            topics, json_pack("{s:s, s:f, s:f, s:f, s:I}", "name", topic->name, "records_in",
                        topic->records_in, "bytes_in", topic->bytes_in, "bytes_out",
                        topic->bytes_out, "size", (json_int_t)topic->size));
    }
    for (size_t i = 0; i < figures->group_count; i++) {
        const struct top_group *group = &figures->groups[i];
        (void)json_array_append_new(groups, json_pack("{s:s, s:I, s:f}", "name", group->name, "lag",
                                                (json_int_t)group->lag, "records", group->records));
    }
    for (size_t i = 0; i < figures->processor_count; i++) {
        const struct top_processor *one = &figures->processors[i];
        (void)json_array_append_new(processors,
            json_pack("{s:s, s:s, s:I, s:f, s:f, s:I, s:I, s:I}", "name", one->name, "state",
                one->state, "lag", (json_int_t)one->lag, "records_in", one->records_in,
                "records_out", one->records_out, "dead_letters", (json_int_t)one->dead_letters,
                "restarts", (json_int_t)one->restarts, "warnings", (json_int_t)one->warnings));
    }
    return json_pack("{s:s, s:f, s:f, s:f, s:I, s:I, s:f, s:f, s:f, s:f, s:f, s:o, s:o, s:o, s:o, "
                     "s:o}",
        "version", figures->version, "seconds", figures->seconds, "uptime", figures->uptime, "cpu",
        figures->cpu, "connections", (json_int_t)figures->connections, "disk_free",
        (json_int_t)figures->disk_free, "records_in", figures->records_in, "bytes_in",
        figures->bytes_in, "bytes_out", figures->bytes_out, "requests", figures->requests, "errors",
        figures->errors, "produce", latency_json(&figures->produce), "commit",
        latency_json(&figures->commit), "topics", topics, "groups", groups, "processors",
        processors);
}
