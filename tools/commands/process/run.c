/* run.c - `millrace process run -b`, and its bounded runs. See run.h. */
#include "tools/commands/process/run.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "processors/loaders/plugin.h"
#include "processors/plugin/module.h"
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
    struct texts inputs, written; /* names of topics */
    struct session producer;
    char id[ID_SIZE]; /* transactional.id of the producer */
    struct run_outputs outputs;
    char **dead_topics; /* names of the dead-letter topics; as many as processors */
    uint64_t records, emitted, dead;
};

static int run_error(const struct run *run, const char *text)
{
    command_error(&run->settings->common.settings, "%s", text);
    return EXIT_FAILED;
}

/* ---- the processors -------------------------------------------------------------------------- */

/* Return the name of the dead-letter topic. `topic` is the name that the driver uses, which is made
 * of the declared name; or the name of an output. Sets *ret_dead. */
static const char *name_topic(struct run *run, const char *topic, bool *ret_dead)
{
    const mr_processor *const *all = run->plugin.module->processors;
    const char *name = run->settings->name;

    for (size_t i = 0; i < run->written.count; i++) {
        if (strcmp(run->written.items[i], topic) == 0)
            return run->written.items[i];
    }
    *ret_dead = true;
    for (size_t i = 0; all[i]; i++) {
        size_t len = strlen(all[i]->name);
        if (strncmp(all[i]->name, topic, len) != 0 || strcmp(topic + len, ".dead") != 0)
            continue;
        if (!run->dead_topics[i])
            run->dead_topics[i] = !name    ? mem_strdup(topic)
                                  : all[1] ? mem_printf("%s-%s", name, topic)
                                           : mem_printf("%s.dead", name);
        return run->dead_topics[i];
    }
    return topic;
}

static void keep_record(void *context, const struct driver_output *output)
{
    struct run *run = context;
    struct driver_output copy = *output;
    bool dead = false;
    const char *topic = name_topic(run, output->topic, &dead);

    if (dead)
        copy.partition = -1;
    run_outputs_add(&run->outputs, topic, &copy);
}

static void print_line(void *context, const char *processor, int level, const char *text)
{
    if (level <= MR_LOG_WARNING)
        terminal_message("%s: %s\n", processor, text);
}

static void add_topic(void *context, const char *topic, bool input)
{
    struct run *run = context;
    struct texts *topics = input ? &run->inputs : &run->written;

    for (size_t i = 0; i < topics->count; i++) {
        if (strcmp(topics->items[i], topic) == 0)
            return;
    }
    texts_add(topics, topic);
}

static int open_driver(struct run *run)
{
    const struct job_options *settings = run->settings;
    char error[ERROR_TEXT_SIZE];
    int code = job_load(&run->plugin, &settings->common.settings);

    if (code)
        return code;
    const mr_module *module = run->plugin.module;
    size_t count = 0;
    while (module->processors[count])
        count++;
    run->dead_topics = mem_zalloc(count, sizeof(*run->dead_topics));
    const struct driver_config config = {
        .module = module,
        .processor =
            settings->name && module_processor(module, settings->name) ? settings->name : NULL,
        .settings = settings->configs.items,
        .setting_count = settings->configs.count,
        .commit_records = 1000,
        .now_ms = job_wall_ms(),
        .record = keep_record,
        .line = print_line,
        .context = run,
    };
    run->driver = driver_create(&config, error, sizeof(error));
    if (!run->driver)
        return run_error(run, error);
    driver_each_topic(run->driver, add_topic, run);
    return EXIT_DONE;
}

static int run_driver(struct run *run)
{
    struct driver_failure failure;
    struct driver_summary sum;

    if (driver_run(run->driver, &failure)) {
        command_error(&run->settings->common.settings, "%s has failed: %s", failure.processor,
            failure.reason);
        return EXIT_FAILED;
    }
    for (size_t i = 0; driver_summary(run->driver, i, &sum); i++) {
        run->records += sum.records;
        run->emitted += sum.emitted;
        run->dead += sum.dead;
        mem_free(sum.metrics);
    }
    return EXIT_DONE;
}

/* ---- the outputs ----------------------------------------------------------------------------- */

/* Connect the producer. All producers of this run have the same transactional id. */
static int connect_producer(struct run *run)
{
    const struct common *common = &run->settings->common;
    rd_kafka_conf_t *conf = session_conf(&run->producer, common);

    run->producer.no_warnings = true; /* the session that read the inputs has printed them */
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
    for (size_t i = 0; i < run->written.count && !code; i++) {
        const struct rd_kafka_metadata *metadata;
        code = session_topic(&run->producer, run->written.items[i], true, &metadata);
        if (code)
            continue;
        driver_set_partitions(
            run->driver, run->written.items[i], metadata->topics[0].partition_cnt);
        rd_kafka_metadata_destroy(metadata);
    }
    return code;
}

/* Wait until consumers can read the outputs. Kafka confirms a commit before it has written the
 * markers that end the transaction. Another producer with the same transactional id can begin only
 * after that. The outputs are committed already, so errors are ignored. */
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
    const char *name =
        run->settings->name ? run->settings->name : run->plugin.module->processors[0]->name;

    if (run->settings->common.json)
        print_json(
            json_pack("{s:s, s:I, s:I, s:I}", "name", name, "records", (json_int_t)run->records,
                "emitted", (json_int_t)run->emitted, "dead", (json_int_t)run->dead));
    else
        terminal_print("%s: %" PRIu64 " records processed, %" PRIu64 " written\n", name,
            run->records, run->emitted);
    for (size_t i = 0; run->plugin.module->processors[i] && !run->settings->common.json; i++) {
        if (run->dead_topics[i])
            terminal_print("bad records are in %s\n", run->dead_topics[i]);
    }
}

static void run_done(struct run *run)
{
    run_outputs_done(&run->outputs);
    session_close(&run->producer);
    driver_destroy(run->driver);
    for (size_t i = 0; run->dead_topics && run->plugin.module->processors[i]; i++)
        mem_free(run->dead_topics[i]);
    mem_free(run->dead_topics);
    plugin_close(&run->plugin);
    texts_done(&run->inputs);
    texts_done(&run->written);
}

static int run_run(struct settings *base)
{
    const struct job_options *settings = container_of(base, struct job_options, common.settings);
    struct run run = { .settings = settings };

    if (!settings->until_end)
        return service_run(settings);
    int code = open_driver(&run);
    if (!code)
        code = run_read_inputs(&settings->common, run.driver, &run.inputs);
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
    run_done(&run);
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
