/* driver.c - chooses the processors to run, their settings and their order. See driver.h. */
#include "processors/driver/driver.h"

#include <errno.h>
#include <stdio.h>

#include "processors/driver/run.h"
#include "processors/plugin/internal_topics.h"
#include "processors/plugin/module.h"
#include "protocol/base/mem.h"

/* ---- settings -------------------------------------------------------------------------------- */

/* Split the settings of the driver into keys and values. Returns -EINVAL if one has no "=". */
static int parse_settings(
    struct driver *driver, const struct driver_config *config, char *error, size_t error_size)
{
    driver->given = mem_zalloc(config->setting_count, sizeof(*driver->given));
    for (size_t i = 0; i < config->setting_count; i++) {
        int r = settings_split(config->settings[i], &driver->given[i], error, error_size);
        if (r)
            return r;
        driver->given_count++;
    }
    return 0;
}

static int read_settings(
    struct driver *driver, struct run_processor *processor, char *error, size_t error_size)
{
    const mr_processor *const alone[] = { processor->declaration, NULL };
    int r = settings_init_shared(&processor->settings, processor->declaration,
        driver->config.processor ? alone : driver->config.module->processors, driver->given,
        driver->given_count, error, error_size);
    processor->has_settings = r == 0;
    if (r == 0 && !driver->config.processor)
        internal_topics_set(
            &processor->settings, driver->config.module, driver->config.module->name);
    processor->settings.compression = CODEC_NONE;
    return r;
}

/* ---- the topics of the input ----------------------------------------------------------------- */

/* Return whether a processor writes this topic. */
bool run_is_written(const struct driver *driver, const char *topic)
{
    for (size_t i = 0; i < driver->processor_count; i++) {
        const struct task_settings *settings = &driver->processors[i].settings;
        for (size_t j = 0; j < settings->output_count; j++) {
            if (strcmp(settings->outputs[j], topic) == 0)
                return true;
        }
    }
    return false;
}

/* Return whether the topic is an input of a processor before this one. */
static bool is_read_before(const struct driver *driver, size_t processor, const char *topic)
{
    for (size_t i = 0; i < processor; i++) {
        if (run_find_input(&driver->processors[i], topic) >= 0)
            return true;
    }
    return false;
}

/* List the topics that the processors read but do not write. Returns their number; *ret is the last
 * one. */
static size_t list_inputs(const struct driver *driver, struct out *names, const char **ret)
{
    size_t count = 0;
    for (size_t i = 0; i < driver->processor_count; i++) {
        const struct task_settings *settings = &driver->processors[i].settings;
        for (size_t j = 0; j < settings->input_count; j++) {
            const char *topic = settings->inputs[j];
            if (run_is_written(driver, topic) || is_read_before(driver, i, topic))
                continue;
            out_printf(names, "%s'%s'", count++ ? ", " : "", topic);
            *ret = topic;
        }
    }
    return count;
}

/* Find the topic of records that name none: the only input, or NULL if there are several. */
static void choose_default_topic(struct driver *driver)
{
    struct out names = { 0 };
    const char *topic = NULL;
    driver->default_topic = list_inputs(driver, &names, &topic) == 1 ? topic : NULL;
    out_done(&names);
}

static int refuse_topic(const struct driver *driver, const char *topic, char *error, size_t size)
{
    struct out names = { 0 };
    const char *last;
    (void)list_inputs(driver, &names, &last);
    if (topic)
        (void)snprintf(error, size, "'%s' is not an input topic; expected %.*s", topic,
            (int)names.len, (const char *)names.data);
    else
        (void)snprintf(error, size, "the record needs a topic: one of %.*s", (int)names.len,
            (const char *)names.data);
    out_done(&names);
    return -EINVAL;
}

/* ---- create and destroy ---------------------------------------------------------------------- */

static int choose_processors(struct driver *driver, char *error, size_t error_size)
{
    const mr_processor *const *all = driver->config.module->processors;
    const char *wanted = driver->config.processor;
    size_t count = settings_list_count((const void *const *)all);
    struct out names = { 0 };
    driver->processors = mem_zalloc(count, sizeof(*driver->processors));
    for (size_t i = 0; i < count; i++) {
        out_printf(&names, "%s'%s'", i ? ", " : "", all[i]->name);
        if (!wanted || strcmp(wanted, all[i]->name) == 0)
            driver->processors[driver->processor_count++].declaration = all[i];
    }
    if (!driver->processor_count)
        (void)snprintf(error, error_size, "there is no processor '%s'; the file has %.*s", wanted,
            (int)names.len, (const char *)names.data);
    out_done(&names);
    return driver->processor_count ? 0 : -ENOENT;
}

struct driver *driver_create(const struct driver_config *config, char *error, size_t error_size)
{
    struct driver *driver = mem_zalloc(1, sizeof(*driver));
    driver->config = *config;
    int r = parse_settings(driver, config, error, error_size);
    if (r == 0)
        r = choose_processors(driver, error, error_size);
    for (size_t i = 0; r == 0 && i < driver->processor_count; i++) {
        struct run_processor *processor = &driver->processors[i];
        r = read_settings(driver, processor, error, error_size);
        processor->inputs = mem_zalloc(processor->settings.input_count, sizeof(struct run_input));
    }
    if (r) {
        driver_destroy(driver);
        return NULL;
    }
    choose_default_topic(driver);
    return driver;
}

void driver_destroy(struct driver *driver)
{
    if (!driver)
        return;
    for (size_t i = 0; i < driver->processor_count; i++)
        run_processor_done(&driver->processors[i]);
    for (size_t i = 0; i < driver->topic_count; i++) {
        mem_free(driver->topics[i]->name);
        mem_free(driver->topics[i]->ends);
        mem_free(driver->topics[i]);
    }
    for (size_t i = 0; i < driver->given_count; i++) {
        mem_free((void *)(uintptr_t)driver->given[i].key);
        mem_free((void *)(uintptr_t)driver->given[i].value);
    }
    mem_free(driver->given);
    mem_free(driver->processors);
    mem_free(driver->topics);
    mem_free(driver->readers);
    buffer_pool_done(&driver->buffers);
    mem_free(driver);
}

/* ---- adding records -------------------------------------------------------------------------- */

int driver_add(struct driver *driver, const struct driver_input *input,
    const struct record_view *record, char *error, size_t error_size)
{
    const char *topic = input->topic ? input->topic : driver->default_topic;
    size_t readers = 0;
    for (size_t i = 0; topic && i < driver->processor_count; i++) {
        struct run_processor *processor = &driver->processors[i];
        int found = run_find_input(processor, topic);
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
        const struct run_processor *other = &driver->processors[i];
        for (size_t j = 0; !other->done && other != processor && j < other->settings.output_count;
             j++) {
            if (run_find_input(processor, other->settings.outputs[j]) >= 0)
                return true;
        }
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
        int r = run_processor(driver, next, ret);
        if (r)
            return r;
    }
    return 0;
}

const char *driver_running(const struct driver *driver, uint64_t *ret_tag)
{
    const struct task *task = driver->running;
    int callback = task ? atomic_load(&task->stage->running) : CALL_NONE;
    *ret_tag = DRIVER_NO_TAG;
    if (callback == CALL_NONE)
        return NULL;
    const mr_batch *batch = &task->stage->batch;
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

bool driver_summary(const struct driver *driver, size_t index, struct driver_summary *ret)
{
    if (index >= driver->processor_count)
        return false;
    const struct run_processor *processor = &driver->processors[index];
    size_t capacity = 0;
    *ret = (struct driver_summary){ .processor = processor->declaration->name };
    for (uint32_t i = 0; i < processor->task_count; i++) {
        const struct task *task = processor->tasks[i].task;
        ret->records += task->counters.records;
        ret->emitted += task->counters.emitted;
        ret->late += task->counters.late;
        ret->dropped += task->counters.dropped;
        ret->dead += task->counters.dead;
        for (size_t j = 0; j < task->metric_count; j++)
            add_metric(ret, &capacity, &task->metrics[j]);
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
    if (processor >= driver->processor_count ||
        store >= driver->processors[processor].settings.store_count)
        return NULL;
    const struct run_processor *from = &driver->processors[processor];
    for (uint32_t i = 0; i < from->task_count; i++)
        read_task(from->tasks[i].task, (uint32_t)store, each, context);
    return settings_store_name(&from->settings.stores[store]);
}
