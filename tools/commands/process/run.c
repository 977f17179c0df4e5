/* run.c - `millrace process run -b`, and its bounded runs. See run.h. */
#include "tools/commands/process/run.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "processors/loaders/plugin.h"
#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cluster/service.h"

enum { ERROR_TEXT_SIZE = 1024, ID_SIZE = 64 };

#define FIELD(member) offsetof(struct job_options, member)
static const struct option run_options[] = {
    { 'n', "name", "NAME", "name of the processor, for its dead letters", NULL, OPTION_TEXT,
        FIELD(name), 0, 0 },
    { 'c', "config", "KEY=VALUE", "a setting of the processor (repeatable)", NULL, OPTION_TEXTS,
        FIELD(configs), 0, 0 },
    { 0, "until-end", NULL, "process what the input topics have now, close all windows, and end",
        NULL, OPTION_SWITCH, FIELD(until_end), 0, 0 },
    { 0, "state-dir", "DIR", "keep copies of the state here, for fast restarts", NULL, OPTION_TEXT,
        FIELD(state_dir), 0, 0 },
    { 0, "metrics", "HOST:PORT", "serve /metrics for Prometheus", NULL, OPTION_TEXT, FIELD(metrics),
        0, 0 },
    { 0 },
};
#undef FIELD

struct run {
    const struct job_options *settings;
    struct plugin plugin;
    struct driver *driver;
    struct session producer;
    char id[ID_SIZE]; /* transactional.id of the producer */
    struct run_outputs outputs;
};

/* ---- the processors -------------------------------------------------------------------------- */

static void print_line(void *context, const char *processor, int level, const char *text)
{
    if (level <= MR_LOG_WARNING)
        terminal_message("%s: %s\n", processor, text);
}

static int open_driver(struct run *run)
{
    const struct job_options *settings = run->settings;
    char error[ERROR_TEXT_SIZE];
    int code = job_load(&run->plugin, &settings->common.settings);

    if (code)
        return code;
    const struct driver_config config = {
        .module = run->plugin.module,
        .name = settings->name,
        .settings = settings->configs.items,
        .setting_count = settings->configs.count,
        .commit_records = 1000,
        .now_ms = job_wall_ms(),
        .record = run_outputs_add,
        .line = print_line,
        .context = &run->outputs,
    };
    run->driver = driver_create(&config, error, sizeof(error));
    if (!run->driver)
        command_error(&settings->common.settings, "%s", error);
    return run->driver ? EXIT_DONE : EXIT_FAILED;
}

static int run_driver(struct run *run)
{
    struct driver_failure failure;

    if (driver_run(run->driver, &failure) == 0)
        return EXIT_DONE;
    command_error(
        &run->settings->common.settings, "%s has failed: %s", failure.processor, failure.reason);
    return EXIT_FAILED;
}

/* ---- the outputs ----------------------------------------------------------------------------- */

/* Connect the producer. All producers of this run have the same transactional id. */
static int connect_producer(struct run *run)
{
    const struct common *common = &run->settings->common;
    rd_kafka_conf_t *conf = session_conf(&run->producer, common);

    run->producer.no_warnings = true; /* the session for the inputs has printed the warnings */
    int code = session_set(common, conf, "transactional.id", run->id);
    if (!code)
        code = session_preset(&run->producer, conf, "partitioner", "murmur2_random");
    if (!code) /* only the topic limits the size of a record */
        code = session_preset(&run->producer, conf, "message.max.bytes", "104857600");
    if (code) {
        rd_kafka_conf_destroy(conf);
        return code;
    }
    run->producer.watches_refusals = true;
    return session_open(&run->producer, RD_KAFKA_PRODUCER, conf);
}

/* Connect the producer, and find the numbers of partitions of the outputs. */
static int open_producer(struct run *run)
{
    (void)snprintf(
        run->id, sizeof(run->id), "millrace-run-%d-%" PRId64, (int)getpid(), session_now_ms());
    int code = connect_producer(run);
    const char *topic;
    for (size_t i = 0; !code && (topic = driver_topic(run->driver, false, i)); i++) {
        const struct rd_kafka_metadata *metadata;
        code = session_topic(&run->producer, topic, true, &metadata);
        if (code)
            continue;
        driver_set_partitions(run->driver, topic, metadata->topics[0].partition_cnt);
        rd_kafka_metadata_destroy(metadata);
    }
    return code;
}

/* Wait until consumers can read the outputs. Kafka confirms a commit before it has written the
 * transaction markers. A new producer with the same transactional id can initialize only after
 * that, so this function starts one. The outputs are committed already, so errors are ignored. */
static void wait_until_visible(struct run *run)
{
    if (!run->outputs.count)
        return;
    session_close(&run->producer);
    if (connect_producer(run))
        return;
    rd_kafka_error_t *error =
        rd_kafka_init_transactions(run->producer.rk, session_timeout_ms(&run->producer));
    if (error)
        rd_kafka_error_destroy(error);
}

static void print_result(const struct run *run)
{
    const char *name = run->settings->name;
    struct driver_summary one, all = { 0 };
    struct out notes = { 0 };

    for (size_t i = 0; driver_summary(run->driver, i, &one); i++) {
        name = name ? name : one.processor;
        all.records += one.records;
        all.emitted += one.emitted;
        all.late += one.late;
        all.partly_late += one.partly_late;
        all.dropped += one.dropped;
        all.dead += one.dead;
        if (one.dead)
            out_printf(&notes, "bad records are in %s\n", one.dead_topic);
        mem_free(one.metrics);
    }
    if (all.late)
        out_printf(&notes, "%" PRIu64 " records came too late for their window\n", all.late);
    if (all.partly_late)
        out_printf(&notes, "%" PRIu64 " records came too late for some of their windows\n",
            all.partly_late);
    if (run->settings->common.json)
        print_json(json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "name", name, "records",
            (json_int_t)all.records, "emitted", (json_int_t)all.emitted, "dead",
            (json_int_t)all.dead, "late", (json_int_t)all.late, "dropped", (json_int_t)all.dropped,
            "partly_late", (json_int_t)all.partly_late));
    else
        terminal_print("%s: %" PRIu64 " records processed, %" PRIu64 " written\n%.*s", name,
            all.records, all.emitted, (int)notes.len, notes.len ? (const char *)notes.data : "");
    out_done(&notes);
}

static int run_run(struct settings *base)
{
    const struct job_options *settings = container_of(base, struct job_options, common.settings);
    struct run run = { .settings = settings };

    if (!settings->until_end)
        return service_run(settings);
    int code = open_driver(&run);
    if (!code)
        code = run_read_inputs(&settings->common, run.driver);
    if (!code)
        code = open_producer(&run);
    if (!code)
        code = run_driver(&run);
    if (!code)
        code = run_outputs_send(&run.outputs, &run.producer, &settings->common);
    if (!code) {
        wait_until_visible(&run);
        print_result(&run);
    }
    run_outputs_done(&run.outputs);
    session_close(&run.producer);
    driver_destroy(run.driver);
    plugin_close(&run.plugin);
    return code;
}

const struct command run_command = {
    .name = "run",
    .synopsis = "FILE.so [OPTION]...",
    .summary = "Process the topics of a Kafka cluster.",
    .shared = common_options,
    .own = run_options,
    .arguments_min = 1,
    .arguments_max = 1,
    .settings_size = sizeof(struct job_options),
    .run = run_run,
};
