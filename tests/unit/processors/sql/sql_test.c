/* sql_test.c - see sql_test.h. */
#include "tests/unit/processors/sql/sql_test.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "processors/driver/driver.h"
#include "processors/loaders/plugin.h"
#include "processors/plugin/module.h"
#include "processors/sql/adhoc/file.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/live/module.h"
#include "processors/sql/live/script.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/record.h"

static struct sql_topic *find_topic(struct sql_topics *topics, struct bytes name)
{
    for (size_t i = 0; i < topics->count; i++) {
        if (bytes_equal_text(name, topics->topics[i].name))
            return &topics->topics[i];
    }
    return NULL;
}

static int open_topic(
    void *context, struct bytes topic, struct sql_offsets **ret, size_t *ret_count)
{
    const struct sql_topic *found = find_topic(context, topic);
    if (!found)
        return -ENOENT;
    *ret = mem_zalloc(found->partition_count, sizeof(**ret));
    *ret_count = found->partition_count;
    for (size_t i = 0; i < found->partition_count; i++)
        (*ret)[i].end = found->ends[i];
    return 0;
}

/* Return one batch, so that several threads take part. */
static int read_topic(void *context, struct bytes topic, int32_t partition, int64_t offset,
    int64_t end, struct sql_chunk *ret)
{
    const struct sql_topic *found = find_topic(context, topic);
    const struct out *log = &found->partitions[partition];
    *ret = (struct sql_chunk){ 0 };
    if (offset >= found->ends[partition])
        return -ERANGE;
    size_t from = found->places[partition][offset];
    bool last = offset + 1 == found->ends[partition];
    size_t to = last ? log->len : found->places[partition][offset + 1];
    ret->batches = bytes_of(log->data + from, to - from);
    ret->end_offset = offset + 1;
    return 0;
}

static void release(void *context, struct sql_chunk *chunk)
{
}

static int find_time(void *context, struct bytes topic, int32_t partition, int64_t time_ms,
    int64_t end, int64_t *ret)
{
    const struct out *log = &find_topic(context, topic)->partitions[partition];
    struct bytes run = bytes_of(log->data, log->len);
    struct batch_view batch;
    *ret = end;
    while (*ret == end && batch_next(&run, &batch) == BATCH_OK) {
        if (batch.max_timestamp >= time_ms)
            *ret = batch.base_offset;
    }
    return 0;
}

static int list(void *context, struct bytes name, struct out *ret)
{
    return -ENOENT;
}

void sql_topics_init(struct sql_topics *topics)
{
    *topics = (struct sql_topics){ 0 };
    topics->source =
        (struct sql_source){ topics, open_topic, read_topic, release, find_time, list, true };
}

void sql_topics_done(struct sql_topics *topics)
{
    for (size_t i = 0; i < topics->count; i++) {
        for (size_t j = 0; j < SQL_TEST_PARTITIONS; j++) {
            out_done(&topics->topics[i].partitions[j]);
            mem_free(topics->topics[i].places[j]);
        }
    }
}

void sql_topics_add(struct sql_topics *topics, const char *name, int partition, int64_t ts,
    const char *key, const char *value)
{
    sql_topics_add_bytes(
        topics, name, partition, ts, bytes_text_or_null(key), bytes_text_or_null(value));
}

void sql_topics_add_bytes(struct sql_topics *topics, const char *name, int partition, int64_t ts,
    struct bytes key, struct bytes value)
{
    struct sql_topic *topic = find_topic(topics, bytes_text(name));
    if (!topic) {
        CHECK(topics->count < SQL_TEST_TOPICS);
        topic = &topics->topics[topics->count++];
        (void)snprintf(topic->name, sizeof(topic->name), "%s", name);
    }
    if (topic->partition_count <= (size_t)partition)
        topic->partition_count = (size_t)partition + 1;
    struct batch_builder builder = { 0 };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    size_t offset = (size_t)topic->ends[partition]++;
    mem_grow(topic->places[partition], &topic->capacities[partition], offset + 1);
    topic->places[partition][offset] = topic->partitions[partition].len;
    options.base_offset = (int64_t)offset;
    batch_builder_begin(&builder, &options);
    const struct record_view record = { .timestamp = ts, .key = key, .value = value };
    CHECK(batch_builder_append(&builder, &record) == 0);
    CHECK(batch_builder_finish(&builder, NULL, &topic->partitions[partition]) == 0);
    batch_builder_done(&builder);
}

/* ---- queries --------------------------------------------------------------------------------- */

struct printing {
    const struct sql_query *query;
    struct out text;
    int rows;
};

static bool print_row(void *context, const struct sql_value *values)
{
    struct printing *printing = context;
    for (size_t i = 0; i < printing->query->column_count; i++) {
        out_text(&printing->text, i ? "|" : "");
        if (value_is_null(values[i]))
            out_text(&printing->text, "NULL");
        sql_text_write(&printing->text, values[i], printing->query->columns[i].type);
    }
    out_text(&printing->text, "\n");
    return ++printing->rows % 3; /* take the rows in pieces */
}

static char *run_query(const struct sql_topics *topics, struct sql_script *script,
    struct sql_query *query, enum sql_engine engine, size_t memory)
{
    struct printing printing = { .query = query };
    struct sql_run run = { .source = &topics->source,
        .query = query,
        .arena = &script->arena,
        .memory_max = memory ? memory : SQL_MEMORY_DEFAULT,
        .memory_option = "--memory",
        .threads = 3,
        .now_ms = 1700000000000,
        .engine = engine,
        .row = print_row,
        .context = &printing };
    int r;
    do
        r = sql_run_next(&run);
    while (r > 0);
    sql_run_done(&run);
    if (r) {
        out_done(&printing.text);
        return mem_printf("error: %s", run.error);
    }
    if (run.misfits)
        out_printf(&printing.text, "skipped %d: %s\n", (int)run.misfits, run.misfit);
    for (size_t i = 0; i < printing.text.len; i++) /* the result is a C string */
        printing.text.data[i] = printing.text.data[i] ? printing.text.data[i] : '\x01';
    char *text =
        mem_strndup(printing.text.data ? (const char *)printing.text.data : "", printing.text.len);
    out_done(&printing.text);
    return text;
}

char *sql_test_select(
    const struct sql_topics *topics, const char *text, enum sql_engine engine, size_t memory)
{
    const char *select = text; /* the last statement */
    for (bool complete = true; complete;) {
        const char *next = select + sql_statement_end(bytes_text(select), &complete);
        complete &= next[strspn(next, " \n")] != '\0';
        select = complete ? next : select;
    }
    struct sql_script script;
    struct sql_error error = { 0 };
    struct sql_prepared prepared = { 0 };
    char *result = NULL;
    int r = sql_script_read(&script, bytes_of(text, (size_t)(select - text)), &error);
    struct sql_statement *statement =
        r == 0 ? sql_parse(&script.arena, bytes_text(select), &error) : NULL;
    struct sql_names names = sql_script_names(&script);
    names.file = sql_file_declare;
    names.file_context = &topics->source;
    if (statement && sql_bind(&script.arena, statement->query, &names, &prepared, &error) == 0)
        result = run_query(topics, &script, statement->query, engine, memory);
    else
        result = mem_printf("error: %s", error.text);
    sql_release(&prepared);
    sql_script_done(&script);
    return result;
}

void sql_test_sort(char *rows)
{
    size_t count = 0, capacity = 0, at = 0;
    char **lines = NULL, *copy = mem_strdup(rows);
    for (char *line = copy, *end; (end = strchr(line, '\n')); line = end + 1) {
        *end = '\0';
        mem_grow(lines, &capacity, count + 1);
        lines[count++] = line;
    }
    if (count)
        qsort(lines, count, sizeof(*lines), text_compare_elements);
    for (size_t i = 0; i < count; i++) {
        size_t len = strlen(lines[i]);
        memcpy(rows + at, lines[i], len);
        rows[at + len] = '\n';
        at += len + 1;
    }
    mem_free(lines);
    mem_free(copy);
}

/* ---- continuous queries ---------------------------------------------------------------------- */

struct written {
    char *key; /* "topic key" */
    char *line;
    size_t index;
};

struct writing {
    enum sql_test_form form;
    struct written *records;
    size_t count, capacity;
};

static void take_record(void *context, const struct driver_output *output)
{
    struct writing *writing = context;
    const struct record_view *record = output->record;
    bool has_key = record->key.data, has_value = record->value.data;
    char *key = mem_printf("%s %.*s", output->topic, has_key ? (int)record->key.len : 4,
        has_key ? (const char *)record->key.data : "NULL");
    char *line = mem_printf("%s %.*s\n", key, has_value ? (int)record->value.len : 4,
        has_value ? (const char *)record->value.data : "NULL");
    size_t at = writing->count;
    for (size_t i = 0; i < writing->count && writing->form == FORM_TABLE; i++)
        at = strcmp(writing->records[i].key, key) == 0 ? i : at;
    mem_grow(writing->records, &writing->capacity, writing->count + 1);
    if (at < writing->count) {
        mem_free(writing->records[at].key);
        mem_free(writing->records[at].line);
    }
    writing->records[at] = (struct written){ key, line, at };
    writing->count += at == writing->count;
    if (writing->form == FORM_TABLE && !has_value) { /* the row was deleted */
        mem_free(key);
        mem_free(line);
        writing->records[at] = writing->records[--writing->count];
    }
}

static void print_line(void *context, const char *processor, int level, const char *text)
{
}

static int compare_written(const void *a, const void *b)
{
    return strcmp(((const struct written *)a)->key, ((const struct written *)b)->key);
}

/* Add the records of all topics that the queries read. */
static void add_records(const struct sql_topics *topics, struct driver *driver)
{
    char error[200];
    for (size_t i = 0; i < topics->count; i++) {
        const struct sql_topic *topic = &topics->topics[i];
        for (size_t p = 0; p < topic->partition_count; p++) {
            struct bytes run = bytes_of(topic->partitions[p].data, topic->partitions[p].len);
            struct batch_view batch;
            while (batch_next(&run, &batch) == BATCH_OK) {
                struct record_reader reader;
                struct record_view record;
                record_reader_init(&reader, &batch, batch.records);
                const struct driver_input input = { topic->name, (int32_t)p, batch.base_offset, 0 };
                while (record_next(&reader, &record))
                    (void)!driver_add(driver, &input, &record, error, sizeof(error));
            }
        }
    }
}

/* Run the continuous queries of a script. Returns NULL, or "error: ...". */
static char *run_live(const struct sql_topics *topics, const char *script,
    void (*record)(void *context, const struct driver_output *output), void *context)
{
    struct sql_module *module;
    struct arena arena;
    const mr_module *declared;
    struct driver_config config = { .commit_records = 3,
        .partitions = SQL_TEST_PARTITIONS,
        .now_ms = 1700000000000,
        .record = record,
        .line = print_line,
        .context = context };
    struct driver_failure failure;
    char error[1000];
    if (sql_module_open(&module, bytes_text(script), &declared, error, sizeof(error)))
        return mem_printf("error: %s", error);
    arena_init(&arena, PLUGIN_DECLARATIONS_MAX);
    CHECK(module_copy(declared, &arena, &config.module, error, sizeof(error)) == 0);
    struct driver *driver = driver_create(&config, error, sizeof(error));
    CHECK(driver);
    add_records(topics, driver);
    int r = driver_run(driver, &failure);
    char *result = r ? mem_printf("error: %s\n", failure.reason) : NULL;
    driver_destroy(driver);
    arena_done(&arena);
    sql_module_close(module);
    return result;
}

char *sql_test_live(const struct sql_topics *topics, const char *script, enum sql_test_form form)
{
    struct writing writing = { .form = form };
    struct out text = { 0 };
    char *error = run_live(topics, script, take_record, &writing);
    if (writing.count && form == FORM_TABLE)
        qsort(writing.records, writing.count, sizeof(*writing.records), compare_written);
    for (size_t i = 0; i < writing.count; i++) {
        out_text(&text, writing.records[i].line);
        mem_free(writing.records[i].key);
        mem_free(writing.records[i].line);
    }
    out_text(&text, error ? error : "");
    mem_free(error);
    mem_free(writing.records);
    char *result = mem_strndup(text.data ? (const char *)text.data : "", text.len);
    out_done(&text);
    return result;
}

static void keep_record(void *context, const struct driver_output *output)
{
    const struct record_view *record = output->record;
    sql_topics_add_bytes(
        context, output->topic, output->partition, record->timestamp, record->key, record->value);
}

char *sql_test_live_to(
    const struct sql_topics *topics, const char *script, struct sql_topics *written)
{
    return run_live(topics, script, keep_record, written);
}
