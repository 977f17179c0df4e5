/* control_api.c - handles the requests of the control API. See tools/manual/control-api.md. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/control/control.h"
#include "broker/metrics/metrics_json.h"
#include "broker/request/request.h"
#include "processors/engine/processors.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/url_passwords.h"

static json_t *listeners_as_json(const struct listeners *listeners)
{
    json_t *array = json_array();
    for (size_t i = 0; i < listeners->count; i++) {
        const struct listener *listener = &listeners->items[i];
        json_t *one = json_pack("{s:s, s:s, s:i, s:I}", "name", listener->config->name, "host",
            listener->config->host, "port", (int)listener->port, "connections",
            (json_int_t)listener->connections);
        (void)json_array_append_new(array, one); /* fails only if memory runs out */
    }
    return array;
}

static json_t *storage_as_json(const struct storage *storage)
{
    struct storage_stats stats = storage_stats(storage);
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "topics",
        (json_int_t)storage_topic_count(storage), "partitions",
        (json_int_t)storage_log_count(storage), "batches", (json_int_t)stats.batches, "bytes",
        (json_int_t)stats.bytes, "wal_writes", (json_int_t)stats.wal_writes, "wal_syncs",
        (json_int_t)stats.wal_syncs, "writebacks", (json_int_t)stats.writebacks, "checkpoints",
        (json_int_t)stats.checkpoints, "replayed_records", (json_int_t)stats.replayed_records,
        "recovery_us", (json_int_t)(stats.recovery_ns / 1000));
}

static json_t *memory_as_json(const struct broker *broker)
{
    const struct broker_config *config = broker->config;
    json_int_t frames = (json_int_t)broker->memory.frames + (json_int_t)broker->memory.oversized;
    return json_pack("{s:I, s:I, s:I, s:I}", "limit", (json_int_t)config->memory_limit, "frames",
        frames, "requests", (json_int_t)broker->memory.requests, "answers",
        (json_int_t)broker->memory.responses);
}

static void respond_with_status(struct control *control, struct control_request *request)
{
    const struct broker *broker = control->broker;
    const struct broker_counters *counters = &broker->counters;
    int64_t up_ns =
        clock_monotonic_ns(broker->platform->clock) - control->options.source.started_ns;
    json_t *response = json_pack("{s:s, s:i, s:s, s:s, s:s, s:i, s:I, s:o, s:I, s:o, s:o, s:o}",
        "version", MILLRACE_VERSION, "pid", (int)getpid(), "data", broker->config->log_dir, "disk",
        broker->platform->disk->table->name, "cluster_id", broker_cluster_id(broker), "node_id",
        (int)broker->config->node_id, "up_ms", (json_int_t)(up_ns / CLOCK_NS_PER_MS), "listeners",
        listeners_as_json(control->options.source.listeners), "connections",
        (json_int_t)broker->connection_count, "counters",
        json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "connections",
            (json_int_t)counters->connections, "refused", (json_int_t)counters->refused, "requests",
            (json_int_t)counters->requests, "bytes_in", (json_int_t)counters->bytes_in, "bytes_out",
            (json_int_t)counters->bytes_out, "bad_frames", (json_int_t)counters->bad_frames),
        "storage", storage_as_json(broker->storage), "memory", memory_as_json(broker));
    (void)json_object_set_new(response, "authorizer", json_boolean(broker->config->authorizer));
    if (response)
        request->respond(request, 200, response);
    else
        request->respond(request, 500, control_error("the status cannot be written as JSON"));
}

static void respond_with_metrics(struct control *control, struct control_request *request)
{
    int64_t now_ns = clock_monotonic_ns(control->broker->platform->clock);
    request->respond(request, 200,
        json_pack("{s:I, s:o}", "time_ms", (json_int_t)(now_ns / CLOCK_NS_PER_MS), "metrics",
            metrics_json(&control->options.source)));
}

/* ---- processors: list ---- */

static json_t *text_as_json(const char *text)
{
    json_t *string = text ? json_string(text) : NULL; /* also NULL if the text is not UTF-8 */
    return string ? string : json_null();
}

static json_t *texts_as_json(const char *const *items, size_t count)
{
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(array, text_as_json(items[i]));
    return array;
}

/* Return the next offset that the processor reads in each partition of its input topics, in the
 * form {"topic": {"0": 123}}. */
static json_t *positions_as_json(const struct processors_info *info)
{
    json_t *object = json_object();
    for (size_t i = 0; i < info->position_count; i++) {
        const struct processors_position *one = &info->positions[i];
        char partition[16];
        json_t *topic = json_object_get(object, one->topic);
        if (!topic) {
            topic = json_object();
            (void)json_object_set_new(object, one->topic, topic);
        }
        (void)snprintf(partition, sizeof(partition), "%d", one->partition);
        (void)json_object_set_new(topic, partition, json_integer(one->position));
    }
    return object;
}

static json_t *metrics_as_json(const struct processors_info *info)
{
    json_t *object = json_object();
    for (size_t i = 0; i < info->metric_count; i++)
        (void)json_object_set_new(
            object, info->metrics[i].name, json_integer(info->metrics[i].value));
    return object;
}

static json_t *integer_or_null(int64_t value, int64_t unknown)
{
    return value == unknown ? json_null() : json_integer(value);
}

/* Return the settings of a processor without passwords: those in URLs, and the values of keys whose
 * names have "password" or "secret". */
static json_t *config_as_json(const struct processors_info *info)
{
    json_t *object = json_object();
    for (size_t i = 0; i < info->config_count; i++) {
        const char *key = info->config[i].key;
        bool secret = c_strcasestr(key, "password") || c_strcasestr(key, "secret");
        char *shown =
            secret ? mem_strdup("***") : url_passwords_hide(mem_strdup(info->config[i].value));
        (void)json_object_set_new(object, key, text_as_json(shown));
        mem_free(shown);
    }
    return object;
}

/* Return the record at which the plugin has failed, or null. */
static json_t *failure_as_json(const struct processors_info *info)
{
    if (!info->failed_topic)
        return json_null();
    return json_pack("{s:o, s:i, s:I}", "topic", text_as_json(info->failed_topic), "partition",
        (int)info->failed_partition, "offset", (json_int_t)info->failed_offset);
}

static bool add_processor(void *context, const struct processors_info *info)
{
    json_t *one = json_pack("{s:o, s:o, s:s, s:o, s:o, s:o, s:o, s:o}", "name",
        text_as_json(info->name), "file", text_as_json(info->file), "state", info->state, "inputs",
        texts_as_json(info->inputs, info->input_count), "outputs",
        texts_as_json(info->outputs, info->output_count), "position", positions_as_json(info),
        "lag", integer_or_null(info->lag, -1), "error", text_as_json(info->error));
    json_t *more = json_pack("{s:i, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "tasks",
        (int)info->tasks, "watermark", integer_or_null(info->watermark, INT64_MIN), "records",
        (json_int_t)info->records, "emitted", (json_int_t)info->emitted, "late",
        (json_int_t)info->late, "dropped", (json_int_t)info->dropped, "dead",
        (json_int_t)info->dead, "units", (json_int_t)info->write_batches, "last_commit_ms",
        integer_or_null(info->last_commit_ms, -1), "metrics", metrics_as_json(info));
    (void)json_object_update(one, more);
    json_decref(more);
    (void)json_object_set_new(one, "instance", text_as_json(info->instance));
    (void)json_object_set_new(one, "config", config_as_json(info));
    (void)json_object_set_new(one, "ahead", json_integer((json_int_t)info->ahead));
    (void)json_object_set_new(one, "trusted", json_boolean(info->trusted));
    (void)json_object_set_new(one, "deaths", json_integer(info->deaths));
    (void)json_object_set_new(one, "failed_at", failure_as_json(info));
    (void)json_array_append_new(context, one);
    return true;
}

static void list_processors(struct control *control, struct control_request *request)
{
    json_t *array = json_array();
    processors_each(control->broker->processors, add_processor, array);
    request->respond(request, 200, json_pack("{s:o}", "processors", array));
}

/* ---- processors: load, unload ---- */

static int http_status(int status)
{
    switch (status) {
    case -EINVAL:
    case -ENOEXEC: return 400;
    case -ENOENT: return 404;
    case -EEXIST:
    case -EBUSY: return 409;
    case -EMFILE:
    case -ESHUTDOWN: return 503;
    default: return 500;
    }
}

struct load_call {
    struct processors_load load;
    struct control_request *request; /* NULL: load_started has responded */
};

/* Respond when the processor runs. Clients poll the list to see when a bounded run ends. */
static void load_started(struct processors_load *load)
{
    struct load_call *call = container_of(load, struct load_call, load);
    struct control_request *request = call->request;
    call->request = NULL;
    request->respond(request, 201, json_pack("{s:o}", "name", text_as_json(load->loaded_name)));
}

static void load_done(struct processors_load *load, int status)
{
    struct load_call *call = container_of(load, struct load_call, load);
    struct control_request *request = call->request;
    if (!request) {
        mem_free(call);
        return;
    }
    if (status)
        request->respond(request, http_status(status),
            control_error("%s", load->error[0] ? load->error : c_strerror(-status)));
    else
        request->respond(request, 201, json_pack("{s:o}", "name", text_as_json(load->loaded_name)));
    mem_free(call);
}

/* Fill `load` and `settings` from the JSON body of a request to load a processor. Returns NULL, or
 * an error text if the body is invalid. */
static const char *read_load(
    struct processors_load *load, const json_t *body, struct setting *settings)
{
    const json_t *name = json_object_get(body, "name");
    json_t *config = json_object_get(body, "config"), *value;
    const char *key;
    if (!json_is_object(body))
        return "the body must be an object with \"file\"";
    load->file = json_string_value(json_object_get(body, "file"));
    if (!load->file)
        return "\"file\" must be the path of a .so file";
    if (name && !json_is_null(name) && !json_is_string(name))
        return "\"name\" must be a string";
    load->name = json_string_value(name);
    if (config && !json_is_null(config) && !json_is_object(config))
        return "\"config\" must be an object";
    json_object_foreach(config, key, value)
    {
        if (!json_is_string(value))
            return "the values of \"config\" must be strings";
        settings[load->setting_count++] = (struct setting){ key, json_string_value(value) };
    }
    return NULL;
}

static void load_processor(struct control *control, struct control_request *request)
{
    struct load_call *call = mem_zalloc(1, sizeof(*call));
    struct setting *settings = mem_zalloc(
        json_object_size(json_object_get(request->body, "config")) + 1, sizeof(*settings));
    call->request = request;
    call->load.done = load_done;
    call->load.replace = json_is_true(json_object_get(request->body, "replace"));
    call->load.trusted = json_is_true(json_object_get(request->body, "trusted"));
    call->load.until_end = json_is_true(json_object_get(request->body, "until_end"));
    call->load.no_state = json_is_true(json_object_get(request->body, "no_state"));
    call->load.started = load_started;
    call->load.settings = settings;
    const char *wrong = read_load(&call->load, request->body, settings);
    if (wrong) {
        mem_free(call);
        request->respond(request, 400, control_error("%s", wrong));
    } else {
        processors_load(control->broker->processors, &call->load);
    }
    mem_free(settings);
}

struct unload_call {
    struct processors_unload unload;
    struct control_request *request;
    char *name;
};

static void unload_done(struct processors_unload *unload, int status)
{
    struct unload_call *call = container_of(unload, struct unload_call, unload);
    struct control_request *request = call->request;
    if (status)
        request->respond(request, http_status(status),
            control_error("%s", unload->error[0] ? unload->error : c_strerror(-status)));
    else
        request->respond(request, 200, json_pack("{s:o}", "name", text_as_json(call->name)));
    mem_free(call->name);
    mem_free(call);
}

static void unload_processor(
    struct control *control, struct control_request *request, const char *name)
{
    struct unload_call *call = mem_zalloc(1, sizeof(*call));
    call->request = request;
    call->name = mem_strdup(name);
    call->unload.name = call->name;
    call->unload.forget = request->forget;
    call->unload.keep_dead_letters = request->keep_dead_letters;
    call->unload.done = unload_done;
    processors_unload(control->broker->processors, &call->unload);
}

/* Return the NAME of the path /v1/processors/NAME<action>, or NULL for any other path. The caller
 * frees it with mem_free. */
static char *action_path_name(const char *path, const char *action)
{
    static const char one[] = "/v1/processors/";
    size_t len = strlen(path), others = sizeof(one) - 1 + strlen(action);
    if (strncmp(path, one, sizeof(one) - 1) != 0 || len <= others ||
        strcmp(path + len - strlen(action), action) != 0)
        return NULL;
    return mem_strndup(path + sizeof(one) - 1, len - others);
}

static void skip_records(struct control *control, struct control_request *request, const char *name)
{
    char error[PROCESSORS_ERROR_SIZE];
    int skipped = processors_skip(control->broker->processors, name, error, sizeof(error));
    if (skipped < 0)
        request->respond(request, http_status(skipped), control_error("%s", error));
    else
        request->respond(
            request, 200, json_pack("{s:o, s:i}", "name", text_as_json(name), "skipped", skipped));
}

/* ---- processors: rewind ---- */

struct rewind_call {
    struct processors_rewind rewind;
    struct control_request *request;
    char *name;
    struct setting *settings;
};

static void rewind_done(struct processors_rewind *rewind, int status)
{
    struct rewind_call *call = container_of(rewind, struct rewind_call, rewind);
    struct control_request *request = call->request;
    if (status)
        request->respond(request, http_status(status),
            control_error("%s", *rewind->error ? rewind->error : c_strerror(-status)));
    else
        request->respond(request, 200, json_pack("{s:o}", "name", text_as_json(call->name)));
    mem_free(call->name);
    mem_free(call->settings);
    mem_free(call);
}

/* Read "to" and "number". Returns false if they are invalid. */
static bool read_rewind_position(struct processors_rewind *rewind, const json_t *body)
{
    static const char *const words[] = { [REWIND_EARLIEST] = "earliest",
        [REWIND_LATEST] = "latest",
        [REWIND_OFFSET] = "offset",
        [REWIND_TAIL] = "tail",
        [REWIND_TIME] = "time" };
    const char *to = json_string_value(json_object_get(body, "to"));
    const json_t *number = json_object_get(body, "number");
    for (size_t i = 0; to && i < ARRAY_COUNT(words); i++) {
        if (strcmp(words[i], to) != 0)
            continue;
        rewind->to = (enum rewind_to)i;
        rewind->number = json_integer_value(number);
        return i <= REWIND_LATEST || (json_is_integer(number) && rewind->number >= 0);
    }
    return false;
}

static void rewind_processor(
    struct control *control, struct control_request *request, const char *name)
{
    struct rewind_call *call = mem_zalloc(1, sizeof(*call));
    json_t *config = json_object_get(request->body, "config"), *value;
    const char *key;
    call->request = request;
    call->name = mem_strdup(name);
    call->settings = mem_zalloc(json_object_size(config) + 1, sizeof(*call->settings));
    call->rewind.name = call->name;
    call->rewind.settings = call->settings;
    call->rewind.done = rewind_done;
    bool valid = read_rewind_position(&call->rewind, request->body);
    json_object_foreach(config, key, value)
    {
        valid &= json_is_string(value);
        call->settings[call->rewind.setting_count++] =
            (struct setting){ key, json_string_value(value) };
    }
    if (valid) {
        processors_rewind(control->broker->processors, &call->rewind);
        return;
    }
    mem_free(call->name);
    mem_free(call->settings);
    mem_free(call);
    request->respond(request, 400,
        control_error(
            "\"to\" must be earliest, latest, or offset, tail or time with a \"number\""));
}

/* ---- choose the handler of a request ---- */

static bool is_method(const struct control_request *request, const char *method)
{
    return strcmp(request->method, method) == 0;
}

/* Requests with a fixed path that support POST only. */
static const struct {
    const char *path;
    void (*handle)(struct control *control, struct control_request *request);
} posts[] = {
    { "/v1/backup", control_backup },
    { "/v1/faults", control_fault },
    { "/v1/sql", control_sql },
    { "/v1/time", control_time },
    { "/v1/topics", control_create_topic },
};

/* Return the index in `posts`, or its size. */
static size_t find_post(const struct control_request *request)
{
    size_t i = 0;
    while (i < ARRAY_COUNT(posts) && strcmp(request->path, posts[i].path) != 0)
        i++;
    return i;
}

/* Process a request for the tasks of a processor. Returns false for any other request. */
static bool handle_tasks(struct control *control, struct control_request *request)
{
    char *name = action_path_name(request->path, "/tasks");
    if (!name)
        return false;
    if (is_method(request, "GET"))
        control_export_tasks(control, request, name);
    else if (is_method(request, "POST"))
        control_import_tasks(control, request, name);
    else
        request->respond(
            request, 405, control_error("%s does not support %s", request->path, request->method));
    mem_free(name);
    return true;
}

void control_handle(struct control *control, struct control_request *request)
{
    if (control_users(control, request) || control_acls(control, request) ||
        handle_tasks(control, request))
        return;
    static const char processors[] = "/v1/processors", one[] = "/v1/processors/";
    static const char topic[] = "/v1/topics/", cursor[] = "/v1/sql/";
    bool is_one =
        strncmp(request->path, one, sizeof(one) - 1) == 0 && request->path[sizeof(one) - 1] != 0;
    bool is_list = strcmp(request->path, processors) == 0;
    bool is_status = strcmp(request->path, "/v1/status") == 0;
    bool is_metrics = strcmp(request->path, "/v1/metrics") == 0;
    char *skipped = action_path_name(request->path, "/skip");
    char *rewound = action_path_name(request->path, "/rewind");
    char *queried = action_path_name(request->path, "/query");
    size_t post = find_post(request);
    bool is_topic = strncmp(request->path, topic, sizeof(topic) - 1) == 0;
    bool is_cursor = strncmp(request->path, cursor, sizeof(cursor) - 1) == 0;
    if (is_status && is_method(request, "GET"))
        respond_with_status(control, request);
    else if (is_metrics && is_method(request, "GET"))
        respond_with_metrics(control, request);
    else if (is_list && is_method(request, "GET"))
        list_processors(control, request);
    else if (is_list && is_method(request, "POST"))
        load_processor(control, request);
    else if (skipped && is_method(request, "POST"))
        skip_records(control, request, skipped);
    else if (rewound && is_method(request, "POST"))
        rewind_processor(control, request, rewound);
    else if (queried && is_method(request, "POST"))
        control_query(control, request, queried);
    else if (is_one && !skipped && !rewound && !queried && is_method(request, "DELETE"))
        unload_processor(control, request, request->path + sizeof(one) - 1);
    else if (post < ARRAY_COUNT(posts) && is_method(request, "POST"))
        posts[post].handle(control, request);
    else if (is_cursor && (is_method(request, "POST") || is_method(request, "DELETE")))
        control_sql_cursor(control, request, request->path + sizeof(cursor) - 1);
    else if (is_topic && is_method(request, "DELETE"))
        control_delete_topic(control, request, request->path + sizeof(topic) - 1);
    else if (is_status || is_metrics || is_list || is_one || is_topic || is_cursor ||
             post < ARRAY_COUNT(posts))
        request->respond(
            request, 405, control_error("%s does not support %s", request->path, request->method));
    else
        request->respond(request, 404, control_error("unknown path %s", request->path));
    mem_free(skipped);
    mem_free(rewound);
    mem_free(queried);
}
