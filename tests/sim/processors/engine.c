/* See engine.h. */
#include "tests/sim/processors/engine.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "processors/state/disk/disk_files.h"
#include "processors/task/checkpoint.h"
#include "protocol/base/mem.h"
#include "tests/sim/machine/reading.h"

enum { TURNS_MAX = 2000000, SETTINGS_MAX = 16 };

/* A write batch that the test itself has committed. */
struct flight {
    struct list link;
    struct write_batch writes;
    struct engine *engine;
};

static void flight_end(struct flight *flight);

/* ---- life ------------------------------------------------------------------------------------ */

static void say(void *context, enum log_level level, const char *line)
{
    struct engine *engine = context;
    static const char letters[] = "EWID";
    out_printf(&engine->said, "%c %s\n", letters[level], line);
    if (engine->sim.verbose)
        (void)fprintf(stderr, "# %c %s\n", letters[level], line);
}

static void space(void *context)
{
    struct engine *engine = context;
    if (engine->processors)
        processors_space_available(engine->processors);
}

static void wal_failed(void *context, int status, const char *what)
{
    struct engine *engine = context;
    (void)status;
    (void)what;
    engine->failed = true;
}

void engine_begin(struct engine *engine, uint64_t seed, const mr_module *const *builtins)
{
    *engine = (struct engine){ 0 };
    list_init(&engine->flights);
    sim_init(&engine->sim, seed);
    engine->sim.platform.log = say;
    engine->sim.platform.log_context = engine;
    engine->storage_config = storage_config_default();
    engine->storage_config.dir = "/data";
    /* no retention, because the records of tests have timestamps in 1970 */
    engine->storage_config.defaults.retention_ms = -1;
    CHECK(disk_files_create_temporary(&engine->dir) == 0);
    engine->config = (struct processors_config){
        .dir = engine->dir, .default_partitions = 4, .builtins = builtins
    };
    workers_inline_init(&engine->workers, &engine->sim.work);
}

void engine_open(struct engine *engine)
{
    struct storage_hooks hooks = { .context = engine, .space = space, .failed = wal_failed };
    engine->failed = false;
    CHECK(storage_open(&engine->storage, &engine->storage_config, &engine->sim.platform, &hooks) ==
          0);
    engine->processors = processors_create(
        &engine->config, &engine->sim.platform, engine->storage, &engine->workers.workers);
    processors_start(engine->processors);
}

static void destroy(struct engine *engine)
{
    processors_destroy(engine->processors);
    engine->processors = NULL;
    storage_destroy(engine->storage);
    engine->storage = NULL;
    for (struct list *node; (node = list_first(&engine->flights));)
        flight_end(list_entry(node, struct flight, link));
}

void engine_crash(struct engine *engine, bool power)
{
    if (power)
        sim_power(&engine->sim);
    else
        sim_kill(&engine->sim);
    destroy(engine);
    sim_restart(&engine->sim);
    engine_open(engine);
}

void engine_end(struct engine *engine)
{
    sim_kill(&engine->sim);
    destroy(engine);
    sim_done(&engine->sim);
    out_done(&engine->said);
    CHECK(disk_files_remove(engine->dir) == 0);
    mem_free(engine->dir);
}

struct ending {
    bool done;
    int status;
};

static void ended(void *context, int status)
{
    struct ending *ending = context;
    ending->done = true;
    ending->status = status;
}

int engine_stop(struct engine *engine)
{
    struct ending ending = { 0 }, closing = { 0 };
    processors_stop(engine->processors, ended, &ending);
    for (int i = 0; !ending.done && i < TURNS_MAX; i++)
        (void)engine_turn(engine);
    CHECK(ending.done);
    storage_close(engine->storage, ended, &closing);
    for (int i = 0; !closing.done && i < TURNS_MAX; i++)
        (void)engine_turn(engine);
    CHECK(closing.done && closing.status == 0);
    sim_kill(&engine->sim);
    destroy(engine);
    sim_restart(&engine->sim);
    return ending.status;
}

enum engine_ending engine_restart(struct engine *engine, struct random *random)
{
    enum engine_ending how = (enum engine_ending)random_below(random, ENGINE_ENDINGS);
    if (how == ENGINE_STOP) {
        CHECK(engine_stop(engine) == 0);
        engine_open(engine);
    } else {
        engine_crash(engine, how == ENGINE_POWER_CUT);
    }
    return how;
}

bool engine_turn(struct engine *engine)
{
    storage_end_iteration(engine->storage);
    engine->sim.disk.table->flush(&engine->sim.disk);
    return sim_step(&engine->sim);
}

void engine_pass(struct engine *engine, int64_t ms)
{
    int64_t until_ns = engine->sim.now_ns + ms * CLOCK_NS_PER_MS;
    do {
        storage_end_iteration(engine->storage);
        engine->sim.disk.table->flush(&engine->sim.disk);
    } while (sim_next_ns(&engine->sim) <= until_ns && sim_step(&engine->sim));
    sim_run_until(&engine->sim, until_ns);
}

void engine_settle(struct engine *engine, const char *name)
{
    for (int i = 0; i < TURNS_MAX; i++) {
        struct engine_info info = engine_info(engine, name);
        bool done = strcmp(info.state, "RUNNING") == 0 && info.lag == 0 && engine->in_flight == 0;
        if (done || strcmp(info.state, "FAILED") == 0)
            return;
        if (!engine_turn(engine))
            break;
    }
    struct engine_info info = engine_info(engine, name);
    (void)fprintf(stderr, "'%s' never settles: %s, lag %lld, %zu in flight\n", name, info.state,
        (long long)info.lag, engine->in_flight);
    abort();
}

/* ---- topics ---------------------------------------------------------------------------------- */

static void flight_end(struct flight *flight)
{
    flight->engine->in_flight--;
    list_remove(&flight->link);
    write_batch_done(&flight->writes);
    mem_free(flight);
}

static void landed(struct write_batch *writes)
{
    flight_end(container_of(writes, struct flight, writes));
}

static struct flight *take_off(struct engine *engine)
{
    struct flight *flight = mem_zalloc(1, sizeof(*flight));
    flight->engine = engine;
    write_batch_init(&flight->writes, landed);
    list_append(&engine->flights, &flight->link);
    engine->in_flight++;
    return flight;
}

static void commit(struct engine *engine, struct flight *flight)
{
    int r;
    while ((r = log_commit(engine->storage, &flight->writes)) == -EAGAIN)
        CHECK(engine_turn(engine));
    CHECK(r == 0);
}

static void land(struct engine *engine)
{
    while (engine->in_flight)
        CHECK(engine_turn(engine));
}

static struct topic *topic_of(struct engine *engine, const char *name)
{
    return storage_topic(engine->storage, bytes_text(name));
}

void engine_make_topic(struct engine *engine, const char *name, int32_t partitions)
{
    struct flight *flight = take_off(engine);
    struct uuid id = uuid_random(&engine->sim.random);
    CHECK(write_batch_create_topic(
              &flight->writes, engine->storage, bytes_text(name), &id, partitions, NULL, 0) == 0);
    commit(engine, flight);
    land(engine);
}

void engine_add_partitions(struct engine *engine, const char *name, int32_t partitions)
{
    struct flight *flight = take_off(engine);
    CHECK(write_batch_add_partitions(
              &flight->writes, engine->storage, topic_of(engine, name), partitions) == 0);
    commit(engine, flight);
    land(engine);
    processors_topics_changed(engine->processors);
}

void engine_delete_topic(struct engine *engine, const char *name)
{
    struct flight *flight = take_off(engine);
    CHECK(write_batch_delete_topic(&flight->writes, engine->storage, topic_of(engine, name)) == 0);
    commit(engine, flight);
    land(engine);
}

void engine_delete_records(
    struct engine *engine, const char *topic, int32_t partition, int64_t offset)
{
    struct flight *flight = take_off(engine);
    CHECK(write_batch_raise_start(
              &flight->writes, topic_log(topic_of(engine, topic), partition), offset) == 0);
    commit(engine, flight);
    land(engine);
}

int64_t engine_end_offset(struct engine *engine, const char *topic, int32_t partition)
{
    struct topic *found = topic_of(engine, topic);
    return found ? topic_log(found, partition)->end_offset : -1;
}

static struct bytes text_of(const char *text)
{
    return text ? bytes_text(text) : (struct bytes){ NULL, 0 };
}

static void append(struct engine *engine, const char *topic, int32_t partition, struct out *batch)
{
    struct flight *flight = take_off(engine);
    write_batch_append(&flight->writes, topic_log(topic_of(engine, topic), partition),
        bytes_of(batch->data, batch->len));
    commit(engine, flight);
    out_done(batch);
}

void engine_produce(struct engine *engine, const char *topic, int32_t partition,
    const struct engine_record *records, size_t count)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    engine_produce_as(engine, topic, partition, records, count, &options);
}

void engine_mark(
    struct engine *engine, const char *topic, int32_t partition, int64_t producer, bool commits)
{
    struct out batch = { 0 };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.producer_id = producer;
    options.producer_epoch = 0;
    control_build(&batch, &options, commits, 0, 1);
    append(engine, topic, partition, &batch);
}

void engine_produce_as(struct engine *engine, const char *topic, int32_t partition,
    const struct engine_record *records, size_t count, const struct batch_options *options)
{
    struct batch_builder builder = { 0 };
    struct out batch = { 0 };
    batch_builder_begin(&builder, options);
    for (size_t i = 0; i < count; i++) {
        struct record_view record = { .timestamp = records[i].ts,
            .key = text_of(records[i].key),
            .value = text_of(records[i].value) };
        CHECK(batch_builder_append(&builder, &record) == 0);
    }
    CHECK(batch_builder_finish(&builder, NULL, &batch) == 0);
    append(engine, topic, partition, &batch);
    batch_builder_done(&builder);
}

/* Append a number and a space. (Simulations spend a third of their time on out_printf otherwise.)
 * */
static void number_to_text(struct out *text, int64_t number)
{
    char digits[24], *at = digits + sizeof(digits);
    *--at = ' ';
    uint64_t rest = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    do
        *--at = (char)('0' + rest % 10);
    while (rest /= 10);
    if (number < 0)
        *--at = '-';
    out_bytes(text, at, (size_t)(digits + sizeof(digits) - at));
}

/* Append the bytes. Control characters and `separator` become "\xx", so that binary keys and values
 * fit on a line. */
static void bytes_to_text(struct out *text, const struct bytes *bytes, uint8_t separator)
{
    static const char hex[] = "0123456789abcdef";
    size_t begin = 0;
    for (size_t i = 0; i < bytes->len; i++) {
        uint8_t byte = bytes->data[i];
        if (byte >= ' ' && byte != separator)
            continue;
        char escaped[] = { '\\', hex[byte >> 4], hex[byte & 15] };
        out_bytes(text, bytes->data + begin, i - begin);
        out_bytes(text, escaped, sizeof(escaped));
        begin = i + 1;
    }
    if (bytes->len > begin) /* data is NULL where a record has no key or value */
        out_bytes(text, bytes->data + begin, bytes->len - begin);
}

static void text_of_buffer(
    const struct buffer *buffer, const struct log *log, int64_t *offset, struct out *text)
{
    struct bytes run = bytes_of(buffer->data, buffer->len);
    struct batch_view batch;
    while (batch_next(&run, &batch) == BATCH_OK) {
        struct record_reader reader;
        struct record_view record;
        CHECK(batch_check(&batch) == BATCH_OK);
        record_reader_init(&reader, &batch, batch.records);
        while (record_next(&reader, &record)) {
            CHECK(record.offset >= *offset);
            number_to_text(text, log->partition);
            number_to_text(text, record.offset);
            number_to_text(text, record.timestamp);
            bytes_to_text(text, &record.key, '=');
            out_bytes(text, "=", 1);
            bytes_to_text(text, &record.value, '\n');
            out_bytes(text, "\n", 1);
        }
        *offset = batch_last_offset(&batch) + 1;
    }
}

static bool reading_turn(void *context)
{
    CHECK(engine_turn(context));
    return true;
}

char *engine_text(struct engine *engine, const char *topic)
{
    struct out text = { 0 };
    struct topic *found = topic_of(engine, topic);
    for (int32_t p = 0; found && p < found->log_count; p++) {
        struct log *log = found->logs[p];
        for (int64_t offset = log->start_offset; offset < log->high_watermark;) {
            struct buffer *buffer;
            int status =
                reading_run(engine->storage, log, offset, 1 << 20, reading_turn, engine, &buffer);
            CHECK(status == 0 && buffer);
            text_of_buffer(buffer, log, &offset, &text);
            buffer_unref(buffer);
        }
    }
    out_bytes(&text, "", 1);
    return (char *)text.data;
}

/* ---- load, unload ---------------------------------------------------------------------------- */

struct loading {
    struct processors_load load;
    bool done;
    int status;
};

static void loaded(struct processors_load *load, int status)
{
    struct loading *loading = container_of(load, struct loading, load);
    loading->done = true;
    loading->status = status;
}

static int load(struct engine *engine, const char *file, const char *name,
    const char *const *settings, bool replace, char *error)
{
    struct setting given[SETTINGS_MAX];
    char *keys[SETTINGS_MAX];
    struct loading loading = {
        .load = { .file = file, .name = name, .replace = replace, .done = loaded }
    };
    size_t count = 0;
    for (; settings && settings[count]; count++) {
        const char *equals = strchr(settings[count], '=');
        keys[count] = mem_strndup(settings[count], (size_t)(equals - settings[count]));
        given[count] = (struct setting){ keys[count], equals + 1 };
    }
    loading.load.settings = given;
    loading.load.setting_count = count;
    processors_load(engine->processors, &loading.load);
    CHECK(!loading.done);
    for (size_t i = 0; i < count; i++)
        mem_free(keys[i]);
    while (!loading.done)
        CHECK(engine_turn(engine));
    if (error)
        (void)snprintf(error, PROCESSORS_ERROR_SIZE, "%s", loading.load.error);
    return loading.status;
}

int engine_load(struct engine *engine, const char *file, const char *name,
    const char *const *settings, char *error)
{
    return load(engine, file, name, settings, false, error);
}

int engine_replace(struct engine *engine, const char *file, const char *name,
    const char *const *settings, char *error)
{
    return load(engine, file, name, settings, true, error);
}

struct unloading {
    struct processors_unload unload;
    bool done;
    int status;
};

static void unloaded(struct processors_unload *unload, int status)
{
    struct unloading *unloading = container_of(unload, struct unloading, unload);
    unloading->done = true;
    unloading->status = status;
}

int engine_unload(struct engine *engine, const char *name, bool forget, char *error)
{
    struct unloading unloading = { .unload = { .name = name, .forget = forget, .done = unloaded } };
    processors_unload(engine->processors, &unloading.unload);
    CHECK(!unloading.done);
    while (!unloading.done)
        CHECK(engine_turn(engine));
    if (error)
        (void)snprintf(error, PROCESSORS_ERROR_SIZE, "%s", unloading.unload.error);
    return unloading.status;
}

/* ---- what there is --------------------------------------------------------------------------- */

struct asking {
    const char *name;
    struct engine_info info;
};

static bool look_at(void *context, const struct processors_info *info)
{
    struct asking *asking = context;
    struct engine_info *to = &asking->info;
    if (strcmp(info->name, asking->name) != 0)
        return true;
    *to = (struct engine_info){ .lag = info->lag,
        .watermark = info->watermark,
        .last_commit_ms = info->last_commit_ms,
        .tasks = info->tasks,
        .records = info->records,
        .emitted = info->emitted,
        .late = info->late,
        .dropped = info->dropped,
        .dead = info->dead,
        .write_batches = info->write_batches,
        .deaths = info->deaths,
        .failed_offset = info->failed_topic ? info->failed_offset : -1 };
    (void)snprintf(to->state, sizeof(to->state), "%s", info->state);
    (void)snprintf(to->error, sizeof(to->error), "%s", info->error ? info->error : "");
    (void)snprintf(to->warning, sizeof(to->warning), "%s", info->warning ? info->warning : "");
    for (size_t i = 0; i < info->position_count && i < ARRAY_COUNT(to->positions); i++)
        to->positions[to->position_count++] = info->positions[i].position;
    return false;
}

struct engine_info engine_info(struct engine *engine, const char *name)
{
    struct asking asking = { .name = name };
    processors_each(engine->processors, look_at, &asking);
    return asking.info;
}

bool engine_has_files(const struct engine *engine, const char *name)
{
    char *path = mem_printf("%s/state/%s.tasks", engine->dir, name);
    bool exists = disk_files_exist(path);
    mem_free(path);
    return exists;
}

static bool note_unfinished(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct engine_unfinished *found = context;
    struct task_checkpoint checkpoint;
    if (memmem(key.data, key.len, "/journal", strlen("/journal"))) {
        found->journal = true;
    } else if (task_checkpoint_read(value, &checkpoint) == 0) {
        for (size_t i = 0; i < checkpoint.input_count; i++)
            found->record |= checkpoint.inputs[i].pending.len > 0;
        task_checkpoint_done(&checkpoint);
    }
    return true;
}

struct engine_unfinished engine_unfinished(const struct engine *engine, const char *name)
{
    struct engine_unfinished found = { 0 };
    char *prefix = mem_printf("%s/", name);
    store_each(engine->storage, STORE_TASK, bytes_text(prefix), note_unfinished, &found);
    mem_free(prefix);
    return found;
}

bool engine_has_logged(const struct engine *engine, const char *text)
{
    return engine->said.len && memmem(engine->said.data, engine->said.len, text, strlen(text));
}
