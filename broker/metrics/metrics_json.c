/* See metrics_json.h. */
#include "broker/metrics/metrics_json.h"

#include "broker/metrics/metrics.h"

struct writer {
    json_t *metrics, *samples; /* `samples` belongs to the present metric */
};

static void json_begin(void *context, const struct metric *metric)
{
    struct writer *writer = context;
    writer->samples = json_array();
    (void)json_object_set_new(writer->metrics, metric->name,
        json_pack(
            "{s:s, s:o}", "type", metric_type_name(metric->type), "samples", writer->samples));
}

/* Add a sample with its labels to the present metric, and return it. */
static json_t *add_sample(
    const struct writer *writer, const struct metric_label *labels, size_t label_count)
{
    json_t *texts = json_object(), *sample = json_pack("{s:o}", "labels", texts);
    for (size_t i = 0; i < label_count; i++) {
        struct out buffer = { 0 };
        struct bytes text = metrics_clean_text(labels[i].value, &buffer);
        (void)json_object_set_new(
            texts, labels[i].name, json_stringn((const char *)text.data, text.len));
        out_done(&buffer);
    }
    (void)json_array_append_new(writer->samples, sample);
    return sample;
}

static void json_sample(void *context, const struct metric *metric,
    const struct metric_label *labels, size_t label_count, int64_t value)
{
    (void)json_object_set_new(add_sample(context, labels, label_count), "value",
        metric->unit == UNIT_SECONDS ? json_real((double)value / 1e9) : json_integer(value));
}

static void json_histogram(void *context, const struct metric *metric,
    const struct metric_label *labels, size_t label_count, const struct histogram *histogram)
{
    json_t *sample = add_sample(context, labels, label_count), *buckets = json_array();
    json_int_t count = 0;
    for (size_t i = 0; i < HISTOGRAM_LIMITS; i++) {
        count += (json_int_t)histogram->counts[i];
        (void)json_array_append_new(
            buckets, json_pack("[f, I]", (double)histogram_limit_us(i) / 1e6, count));
    }
    count += (json_int_t)histogram->counts[HISTOGRAM_LIMITS];
    (void)json_object_set_new(sample, "count", json_integer(count));
    (void)json_object_set_new(sample, "sum", json_real((double)histogram->sum_ns / 1e9));
    (void)json_object_set_new(sample, "buckets", buckets);
}

json_t *metrics_json(const struct metrics_source *source)
{
    struct writer writer = { .metrics = json_object() };
    struct metrics_sink sink = { &writer, json_begin, json_sample, json_histogram };
    metrics_collect(source, &sink);
    return writer.metrics;
}
