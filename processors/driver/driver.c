/* driver.c - takes the input, runs the processors in order, and sums up. See driver.h. */
#include "processors/driver/driver.h"

#include <errno.h>
#include <stdio.h>

#include "processors/driver/run.h"
#include "processors/plugin/module.h"
#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"

/* Return whether `writer` writes an input of `reader`. */
static bool reads_from(const struct run_processor *reader, const struct run_processor *writer)
{
    bool found = false;
    for (size_t i = 0; i < reader->settings->input_count; i++) {
        for (size_t j = 0; j < writer->settings->output_count; j++)
            found |= reader->inputs[i].topic == writer->targets[j];
    }
    return found;
}

struct driver *driver_create(const struct driver_config *config, char *error, size_t error_size)
{
    struct driver *driver = mem_zalloc(1, sizeof(*driver));
    driver->config = *config;
    int r = selection_init(&driver->selection, config->module, config->name, config->settings,
        config->setting_count, error, error_size);
    driver->processors = mem_zalloc(driver->selection.count, sizeof(*driver->processors));
    for (size_t i = 0; r == 0 && i < driver->selection.count; i++) {
        const struct selected_processor *from = &driver->selection.processors[i];
        struct run_processor *processor = &driver->processors[driver->processor_count++];
        processor->settings = &from->settings;
        processor->declaration = from->settings.processor;
        run_add_topics(driver, processor, from);
        if (reads_from(processor, processor)) /* targets_check writes the error message */
            r = targets_check(
                &from->settings, from->targets, from->target_count, error, error_size);
    }
    if (r) {
        driver_destroy(driver);
        return NULL;
    }
    driver->default_topic = driver_topic(driver, true, 1) ? NULL : driver_topic(driver, true, 0);
    return driver;
}

void driver_destroy(struct driver *driver)
{
    if (!driver)
        return;
    for (size_t i = 0; i < driver->processor_count; i++)
        run_processor_done(&driver->processors[i]);
    run_topics_done(driver);
    selection_done(&driver->selection);
    mem_free(driver->processors);
    buffer_pool_done(&driver->buffers);
    mem_free(driver);
}

/* ---- adding records -------------------------------------------------------------------------- */

static int refuse_topic(const struct driver *driver, const char *topic, char *error, size_t size)
{
    struct out names = { 0 };
    for (size_t i = 0; driver_topic(driver, true, i); i++)
        out_printf(&names, "%s'%s'", i ? ", " : "", driver_topic(driver, true, i));
    if (topic)
        (void)snprintf(error, size, "'%s' is not an input topic; expected %.*s", topic,
            (int)names.len, (const char *)names.data);
    else
        (void)snprintf(error, size, "the record needs a topic: one of %.*s", (int)names.len,
            (const char *)names.data);
    out_done(&names);
    return -EINVAL;
}

/* Return the index of the input that reads `topic`. If there is none, look for an input that was
 * declared with this name and then renamed by a setting. Returns -1 if both fail. */
static int find_input(const struct task_settings *settings, const char *topic)
{
    for (size_t i = 0; i < settings->input_count; i++) {
        if (strcmp(settings->inputs[i], topic) == 0)
            return (int)i;
    }
    for (size_t i = 0; i < settings->input_count; i++) {
        if (strcmp(settings->processor->inputs[i]->topic, topic) == 0)
            return (int)i;
    }
    return -1;
}

int driver_add(struct driver *driver, const struct driver_input *input,
    const struct record_view *record, char *error, size_t error_size)
{
    const char *topic = input->topic ? input->topic : driver->default_topic;
    size_t readers = 0;
    for (size_t i = 0; topic && i < driver->processor_count; i++) {
        struct run_processor *processor = &driver->processors[i];
        int found = find_input(processor->settings, topic);
        if (found < 0)
            continue;
        struct listed_record *added = records_add(&processor->records, record);
        if (!added) {
            (void)snprintf(error, error_size, "the record is too large");
            return -E2BIG;
        }
        added->tag = input->tag;
        added->offset = input->offset;
        added->partition = input->partition;
        added->input = (uint16_t)found;
        readers++;
    }
    if (input->partition >= driver->partitions)
        driver->partitions = input->partition + 1;
    return readers ? 0 : refuse_topic(driver, input->topic, error, error_size);
}

/* ---- running --------------------------------------------------------------------------------- */

/* Return whether a processor that is not done yet writes an input of this one. */
static bool must_wait(const struct driver *driver, const struct run_processor *processor)
{
    for (size_t i = 0; i < driver->processor_count; i++) {
        if (!driver->processors[i].done && reads_from(processor, &driver->processors[i]))
            return true;
    }
    return false;
}

int driver_run(struct driver *driver, struct driver_failure *ret)
{
    if (driver->config.partitions || !driver->partitions)
        driver->partitions = driver->config.partitions ? driver->config.partitions : 1;
    for (size_t ran = 0; ran < driver->processor_count; ran++) {
        struct run_processor *next = NULL;
        for (size_t i = 0; i < driver->processor_count && !next; i++) {
            struct run_processor *processor = &driver->processors[i];
            next = processor->done || must_wait(driver, processor) ? NULL : processor;
        }
        if (!next) {
            *ret = (struct driver_failure){ .processor = driver->processors[0].declaration->name,
                .reason = "processors read each other's outputs; run one of them alone",
                .tag = DRIVER_NO_TAG };
            return -ECANCELED;
        }
        driver->failed_tag = DRIVER_NO_TAG;
        if (run_processor(driver, next)) {
            *ret = (struct driver_failure){ next->declaration->name, driver->reason,
                driver->failed_tag };
            return -ECANCELED;
        }
    }
    return 0;
}

const char *driver_running(const struct driver *driver, uint64_t *ret_tag)
{
    const struct task *task = driver->running;
    int callback = task ? atomic_load(&task_stage(task)->running) : CALL_NONE;
    *ret_tag = DRIVER_NO_TAG;
    if (callback == CALL_NONE)
        return NULL;
    const mr_batch *batch = &task_stage(task)->batch;
    if (callback == CALL_BATCH && batch->next) {
        const mr_rec *rec = &batch->recs[batch->next - 1];
        const struct task_place place = { rec->offset, rec->partition, rec->input };
        *ret_tag = run_find_tag(driver->running_processor, &place);
    }
    return task_callback_name(callback);
}

/* ---- results -------------------------------------------------------------------------------- */

static void add_metric(
    struct driver_summary *summary, size_t *capacity, const struct task_metric *metric)
{
    size_t i = 0;
    while (i < summary->metric_count && strcmp(summary->metrics[i].name, metric->name) != 0)
        i++;
    if (i == summary->metric_count) {
        mem_grow(summary->metrics, capacity, ++summary->metric_count);
        summary->metrics[i] = (struct driver_metric){ metric->name, 0 };
    }
    summary->metrics[i].value += metric->value;
}

static bool is_reader(const struct run_processor *processor)
{
    return processor->declaration->flags & MODULE_READER;
}

/* Return the processor with this index, or NULL. Readers do not count. */
static const struct run_processor *find_processor(const struct driver *driver, size_t index)
{
    for (size_t i = 0; i < driver->processor_count; i++) {
        if (!is_reader(&driver->processors[i]) && index-- == 0)
            return &driver->processors[i];
    }
    return NULL;
}

static void add_tasks(
    const struct run_processor *processor, struct driver_summary *ret, size_t *capacity)
{
    for (uint32_t i = 0; i < processor->task_count; i++) {
        const struct task_result *result = processor->loops[i].result;
        ret->records += result->progress.counters.records;
        ret->emitted += result->progress.counters.emitted;
        ret->late += result->progress.counters.late;
        ret->partly_late += result->progress.counters.partly_late;
        ret->dropped += result->progress.counters.dropped;
        ret->dead += result->progress.counters.dead;
        for (size_t j = 0; j < result->metric_count; j++)
            add_metric(ret, capacity, &result->metrics[j]);
    }
}

bool driver_summary(const struct driver *driver, size_t index, struct driver_summary *ret)
{
    const struct run_processor *processor = find_processor(driver, index);
    size_t capacity = 0;
    if (!processor)
        return false;
    *ret = (struct driver_summary){ .processor = processor->declaration->name,
        .dead_topic = processor->targets[processor->target_count - 1]->name };
    add_tasks(processor, ret, &capacity);
    if (processor > driver->processors && is_reader(processor - 1)) {
        uint64_t emitted = ret->emitted; /* the records between the two do not count */
        ret->records = 0;
        add_tasks(processor - 1, ret, &capacity);
        ret->emitted = emitted;
    }
    return true;
}

static void read_task(struct task *task, uint32_t store,
    void (*each)(void *context, const struct state_row *row), void *context)
{
    struct task_query query = { .store = store, .time = READ_ALL_TIMES };
    while (!query.done) {
        struct state_row row;
        task_query(task, &query);
        struct bytes left = bytes_of(query.rows.data, query.rows.len);
        while (left.len && state_row_read(&left, &row) == 0)
            each(context, &row);
    }
    out_done(&query.rows);
}

const char *driver_read_store(const struct driver *driver, size_t processor, size_t store,
    void (*each)(void *context, const struct state_row *row), void *context)
{
    const struct run_processor *from = find_processor(driver, processor);
    if (!from || store >= from->settings->store_count)
        return NULL;
    for (uint32_t i = 0; i < from->task_count; i++)
        read_task(from->loops[i].task, (uint32_t)store, each, context);
    return settings_store_name(&from->settings->stores[store]);
}
