/* Computes the figures of a run, and prints them: a live line, tables or JSON. See bench.h. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/text/terminal.h"
#include "tools/bench/bench.h"
#include "tools/cli/print_json.h"
#include "tools/cli/table.h"

static void read_clocks(struct bench *bench)
{
    bench->total.time = bench_clock(CLOCK_MONOTONIC);
    bench->total.client_cpu = bench_clock(CLOCK_PROCESS_CPUTIME_ID);
    if (!bench->settings->broker_pid)
        return;
    int64_t cpu = bench_clock(bench->broker_clock);
    if (cpu >= 0)
        bench->total.broker_cpu = cpu;
    else
        (void)bench_fail(
            bench, EXIT_FAILED, "the process %" PRId64 " has ended", bench->settings->broker_pid);
}

static struct bench_traffic traffic_since(struct bench_traffic now, struct bench_traffic before)
{
    return (struct bench_traffic){ now.records - before.records, now.bytes - before.bytes,
        now.requests - before.requests, now.checksum - before.checksum };
}

static struct figures figures_since(
    const struct bench *bench, const struct counters *before, const struct latencies *latencies)
{
    const struct counters *now = &bench->total;
    return (struct figures){ .counters = { .time = now->time - before->time,
                                 .client_cpu = now->client_cpu - before->client_cpu,
                                 .broker_cpu = now->broker_cpu - before->broker_cpu,
                                 .produced = traffic_since(now->produced, before->produced),
                                 .consumed = traffic_since(now->consumed, before->consumed) },
        .ack = latency_summarize(&latencies->ack),
        .end_to_end = latency_summarize(&latencies->end_to_end) };
}

static double ratio(int64_t number, int64_t by)
{
    return by > 0 ? (double)number / (double)by : 0;
}

static double per_second(int64_t number, const struct counters *counters)
{
    return ratio(number, counters->time) * 1e9;
}

static double milliseconds(int64_t ns)
{
    return (double)ns / 1e6;
}

/* Return the traffic for the figures of CPU time per amount: the produced traffic if the run
 * produces, otherwise the consumed traffic. */
static const struct bench_traffic *main_traffic(
    const struct bench *bench, const struct counters *counters)
{
    return bench->produces ? &counters->produced : &counters->consumed;
}

void report_begin(struct bench *bench)
{
    memset(&bench->measured, 0, sizeof(bench->measured));
    memset(&bench->interval, 0, sizeof(bench->interval));
    read_clocks(bench);
    bench->measure_start = bench->interval_start = bench->total;
}

static void show_line(const struct bench *bench, const struct figures *figures)
{
    const struct bench_traffic *traffic = main_traffic(bench, &figures->counters);
    const struct latency_summary *latency = bench->consumes ? &figures->end_to_end : &figures->ack;
    terminal_erase_line();
    terminal_message("%s%" PRId64 " s  %.0f records/s  %.1f MB/s",
        bench->measuring ? "" : "warm-up ", (bench->total.time - bench->start) / NS_PER_S,
        per_second(traffic->records, &figures->counters),
        per_second(traffic->bytes, &figures->counters) / 1e6);
    if (latency->count)
        terminal_message("  p99 %.2f ms", milliseconds(latency->p99_ns));
    if (bench->error_count)
        terminal_message("  ERRORS");
}

void report_interval(struct bench *bench)
{
    read_clocks(bench);
    struct figures figures = figures_since(bench, &bench->interval_start, &bench->interval);
    bench->interval_start = bench->total;
    memset(&bench->interval, 0, sizeof(bench->interval));
    if (isatty(STDERR_FILENO))
        show_line(bench, &figures);
    if (bench->measuring && bench->settings->json) {
        mem_grow(bench->intervals, &bench->interval_capacity, bench->interval_count + 1);
        bench->intervals[bench->interval_count++] = figures;
    }
}

/* ---- tables --------------------------------------------------------------------------------- */

static void add_traffic(struct table *table, const char *name, const struct bench_traffic *traffic,
    const struct counters *counters)
{
    table_cell(table, "%s", name);
    table_cell(table, "%" PRId64, traffic->records);
    table_cell(table, "%.1f", (double)traffic->bytes / 1e6);
    table_cell(table, "%.0f", per_second(traffic->records, counters));
    table_cell(table, "%.1f", per_second(traffic->bytes, counters) / 1e6);
    table_cell(table, "%.0f", per_second(traffic->requests, counters));
}

static void add_latency(
    struct table *table, const char *name, const struct latency_summary *latency)
{
    if (!latency->count)
        return;
    table_cell(table, "%s", name);
    table_cell(table, "%.3f", milliseconds(latency->p50_ns));
    table_cell(table, "%.3f", milliseconds(latency->p99_ns));
    table_cell(table, "%.3f", milliseconds(latency->p999_ns));
    table_cell(table, "%.3f", milliseconds(latency->max_ns));
}

static void add_cpu(struct table *table, const char *name, int64_t ns, int64_t time,
    const struct bench_traffic *traffic)
{
    table_cell(table, "%s", name);
    table_cell(table, "%.2f", ratio(ns, time));
    table_cell(table, "%.3f", ratio(ns, traffic->bytes));
    table_cell(table, "%.3f", ratio(ns, traffic->records) / 1e3);
}

/* Print a table after an empty line, unless it has no rows, and free it. */
static void finish_table(struct table *table)
{
    if (table->count) {
        terminal_print("\n");
        table_print(table, stdout);
    }
    table_done(table);
}

static void print_tables(const struct bench *bench, const struct figures *figures)
{
    static const char *const traffic_heads[] = { "TRAFFIC", ">RECORDS", ">MB", ">RECORDS/S",
        ">MB/S", ">REQUESTS/S" };
    static const char *const latency_heads[] = { "LATENCY (MS)", ">P50", ">P99", ">P99.9", ">MAX" };
    static const char *const cpu_heads[] = { "CPU", ">CORES", ">S/GB", ">US/RECORD" };
    static const char *const error_heads[] = { "ERROR", ">COUNT" };
    const struct counters *counters = &figures->counters;
    const struct bench_traffic *traffic = main_traffic(bench, counters);
    struct table table;
    terminal_print("%.2f s; partitions: %zu, connections: %zu", (double)counters->time / 1e9,
        bench->partition_count, bench->client_count);
    if (bench->produces)
        terminal_print(", records per batch: %" PRId64 ", acks: %s", bench->full.records,
            bench->settings->acks);
    terminal_print("\n");
    table_init(&table, traffic_heads, ARRAY_COUNT(traffic_heads));
    if (bench->produces)
        add_traffic(&table, "produced", &counters->produced, counters);
    if (bench->consumes)
        add_traffic(&table, "consumed", &counters->consumed, counters);
    finish_table(&table);
    table_init(&table, latency_heads, ARRAY_COUNT(latency_heads));
    add_latency(&table, "acknowledged", &figures->ack);
    add_latency(&table, "end to end", &figures->end_to_end);
    finish_table(&table);
    table_init(&table, cpu_heads, ARRAY_COUNT(cpu_heads));
    if (traffic->records)
        add_cpu(&table, "client", counters->client_cpu, counters->time, traffic);
    if (traffic->records && bench->settings->broker_pid)
        add_cpu(&table, "broker", counters->broker_cpu, counters->time, traffic);
    finish_table(&table);
    table_init(&table, error_heads, ARRAY_COUNT(error_heads));
    for (size_t i = 0; i < bench->error_count; i++) {
        table_cell(&table, "%s", error_name(bench->errors[i].code));
        table_cell(&table, "%" PRId64, bench->errors[i].count);
    }
    finish_table(&table);
}

/* ---- JSON ----------------------------------------------------------------------------------- */

static json_t *traffic_json(
    const struct bench *bench, const struct bench_traffic *traffic, const struct counters *counters)
{
    return json_pack("{sI sI sI sf sf so}", "records", (json_int_t)traffic->records, "bytes",
        (json_int_t)traffic->bytes, "requests", (json_int_t)traffic->requests, "records_per_s",
        per_second(traffic->records, counters), "mb_per_s",
        per_second(traffic->bytes, counters) / 1e6, "checksum",
        bench->settings->verify ? json_integer(traffic->checksum) : json_null());
}

static json_t *latency_json(const struct latency_summary *latency)
{
    if (!latency->count)
        return json_null();
    return json_pack("{sf sf sf sf}", "p50", milliseconds(latency->p50_ns), "p99",
        milliseconds(latency->p99_ns), "p99.9", milliseconds(latency->p999_ns), "max",
        milliseconds(latency->max_ns));
}

static json_t *cpu_json(int64_t ns, const struct bench_traffic *traffic)
{
    return json_pack("{sf so so}", "seconds", (double)ns / 1e9, "s_per_gb",
        traffic->bytes ? json_real(ratio(ns, traffic->bytes)) : json_null(), "us_per_record",
        traffic->records ? json_real(ratio(ns, traffic->records) / 1e3) : json_null());
}

static json_t *figures_json(const struct bench *bench, const struct figures *figures)
{
    const struct counters *counters = &figures->counters;
    const struct bench_traffic *traffic = main_traffic(bench, counters);
    return json_pack("{sf so so so so so so}", "seconds", (double)counters->time / 1e9, "produced",
        bench->produces ? traffic_json(bench, &counters->produced, counters) : json_null(),
        "consumed",
        bench->consumes ? traffic_json(bench, &counters->consumed, counters) : json_null(),
        "ack_ms", latency_json(&figures->ack), "end_to_end_ms", latency_json(&figures->end_to_end),
        "client_cpu", cpu_json(counters->client_cpu, traffic), "broker_cpu",
        bench->settings->broker_pid ? cpu_json(counters->broker_cpu, traffic) : json_null());
}

static void print_report(const struct bench *bench, const struct figures *figures)
{
    json_t *json = figures_json(bench, figures), *errors = json_array(), *intervals = json_array();
    for (size_t i = 0; i < bench->error_count; i++) {
        const struct error_count *error = &bench->errors[i];
        (void)json_array_append_new(
            errors, json_pack("{si ss sI}", "code", error->code, "name", error_name(error->code),
                        "count", (json_int_t)error->count));
    }
    for (size_t i = 0; i < bench->interval_count; i++)
        (void)json_array_append_new(intervals, figures_json(bench, &bench->intervals[i]));
    (void)json_object_update_new(
        json, json_pack("{sI sI sI sb so so}", "partitions", (json_int_t)bench->partition_count,
                  "connections", (json_int_t)bench->client_count, "records_per_batch",
                  (json_int_t)bench->full.records, "complete", !bench->exit_code, "errors", errors,
                  "intervals", intervals));
    print_json_rounded(json, 6);
}

void report_print(const struct bench *bench)
{
    struct figures figures = figures_since(bench, &bench->measure_start, &bench->measured);
    if (isatty(STDERR_FILENO))
        terminal_erase_line();
    if (bench->settings->json)
        print_report(bench, &figures);
    else
        print_tables(bench, &figures);
    (void)terminal_flush();
}
