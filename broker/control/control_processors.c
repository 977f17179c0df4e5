/* control_processors.c - requests of the control API that list, load and move processors. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "broker/control/routes.h"
#include "processors/engine/processors.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/url_passwords.h"

/* ---- list ---- */

static json_t *texts_as_json(const char *const *items, size_t count)
{
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(array, control_text(items[i]));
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

/* Return the settings of a processor with passwords hidden. This hides passwords in URLs, and the
 * values of keys whose names contain "password" or "secret". */
static json_t *config_as_json(const struct processors_info *info)
{
    json_t *object = json_object();
    for (size_t i = 0; i < info->config_count; i++) {
        const char *key = info->config[i].key;
        bool secret = c_strcasestr(key, "password") || c_strcasestr(key, "secret");
        char *shown =
            secret ? mem_strdup("***") : url_passwords_hide(mem_strdup(info->config[i].value));
        (void)json_object_set_new(object, key, control_text(shown));
        mem_free(shown);
    }
    return object;
}

/* Return the record at which the plugin has failed, or null. */
static json_t *failure_as_json(const struct processors_info *info)
{
    if (!info->failed_topic)
        return json_null();
    return json_pack("{s:o, s:i, s:I}", "topic", control_text(info->failed_topic), "partition",
        (int)info->failed_partition, "offset", (json_int_t)info->failed_offset);
}

static json_t *warnings_as_json(const struct processors_info *info)
{
    json_t *array = json_array();
    for (size_t i = 0; i < info->warning_count; i++) {
        const struct processors_warning *one = &info->warnings[i];
        (void)json_array_append_new(
            array, json_pack("{s:s, s:o, s:I, s:o, s:i}", "kind", one->kind, "text",
                       control_text(one->text), "since_ms", (json_int_t)one->since_ms, "task",
                       integer_or_null(one->task, -1), "count", (int)one->count));
    }
    return array;
}

static json_t *usage_as_json(const struct state_usage *usage)
{
    if (!usage->limit)
        return json_null();
    return json_pack("{s:I, s:I, s:s, s:I, s:I, s:I}", "memory_bytes", (json_int_t)usage->memory,
        "disk_bytes", (json_int_t)usage->disk, "limit", usage->limit, "limit_bytes",
        (json_int_t)usage->max, "used_bytes", (json_int_t)usage->used, "used_percent",
        (json_int_t)state_usage_percent(usage));
}

static bool add_processor(void *context, const struct processors_info *info)
{
    json_t *one = json_pack("{s:o, s:o, s:s, s:o, s:o, s:o, s:o, s:o}", "name",
        control_text(info->name), "file", control_text(info->file), "state", info->state, "inputs",
        texts_as_json(info->inputs, info->input_count), "outputs",
        texts_as_json(info->outputs, info->output_count), "position", positions_as_json(info),
        "lag", integer_or_null(info->lag, -1), "error", control_text(info->error));
    json_t *more = json_pack("{s:i, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "tasks",
        (int)info->tasks, "watermark", integer_or_null(info->watermark, INT64_MIN), "records",
        (json_int_t)info->records, "emitted", (json_int_t)info->emitted, "late",
        (json_int_t)info->late, "partly_late", (json_int_t)info->partly_late, "dropped",
        (json_int_t)info->dropped, "dead", (json_int_t)info->dead, "units",
        (json_int_t)info->write_batches, "last_commit_ms",
        integer_or_null(info->last_commit_ms, -1), "metrics", metrics_as_json(info));
    (void)json_object_update(one, more);
    json_decref(more);
    (void)json_object_set_new(one, "instance", control_text(info->instance));
    (void)json_object_set_new(one, "config", config_as_json(info));
    (void)json_object_set_new(one, "ahead", json_integer((json_int_t)info->ahead));
    (void)json_object_set_new(one, "trusted", json_boolean(info->trusted));
    (void)json_object_set_new(one, "deaths", json_integer(info->deaths));
    (void)json_object_set_new(one, "failed_at", failure_as_json(info));
    (void)json_object_set_new(one, "retries", json_integer((json_int_t)info->retries));
    (void)json_object_set_new(one, "state_size", usage_as_json(&info->usage));
    (void)json_object_set_new(one, "warnings", warnings_as_json(info));
    (void)json_array_append_new(context, one);
    return true;
}

void control_list_processors(
    struct control *control, struct control_request *request, const char *unused)
{
    json_t *array = json_array();
    processors_each(control->broker->processors, add_processor, array);
    control_respond(request, 200, json_pack("{s:o}", "processors", array));
}

/* ---- load, unload ---- */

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

/* Respond to a request for the processor `name`. `status` is 0, or -errno described by `error`. */
static void respond(
    struct control_request *request, const char *name, int status, const char *error)
{
    if (status)
        control_refuse(request, http_status(status), "%s", *error ? error : c_strerror(-status));
    else
        control_respond(request, 200, json_pack("{s:o}", "name", control_text(name)));
}

struct load_call {
    struct processors_load load;
    struct control_request *request; /* NULL: load_started has responded */
    struct processors *processors;
};

/* Add the counters of a processor to the response, if the request has loaded it. */
static bool add_counters_before(void *response, const struct processors_info *info)
{
    const char *name = json_string_value(json_object_get(response, "name"));
    if (name && strcmp(info->instance, name) == 0)
        (void)json_object_set_new(json_object_get(response, "before"), info->name,
            json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "records", (json_int_t)info->records,
                "emitted", (json_int_t)info->emitted, "late", (json_int_t)info->late, "partly_late",
                (json_int_t)info->partly_late, "dropped", (json_int_t)info->dropped, "dead",
                (json_int_t)info->dead));
    return true;
}

/* Respond when the processor runs. Clients poll the list to see when a bounded run ends. */
static void load_started(struct processors_load *load)
{
    struct load_call *call = container_of(load, struct load_call, load);
    struct control_request *request = call->request;
    json_t *response = json_pack("{s:o}", "name", control_text(load->loaded_name));
    call->request = NULL;
    if (load->until_end) { /* the run has not committed anything yet */
        (void)json_object_set_new(response, "before", json_object());
        processors_each(call->processors, add_counters_before, response);
    }
    control_respond(request, 201, response);
}

static void load_done(struct processors_load *load, int status)
{
    struct load_call *call = container_of(load, struct load_call, load);
    if (call->request && status)
        respond(call->request, NULL, status, load->error);
    else if (call->request)
        load_started(load);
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

void control_load(struct control *control, struct control_request *request, const char *unused)
{
    struct load_call *call = mem_zalloc(1, sizeof(*call));
    struct setting *settings = mem_zalloc(
        json_object_size(json_object_get(request->body, "config")) + 1, sizeof(*settings));
    call->request = request;
    call->processors = control->broker->processors;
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
        control_refuse(request, 400, "%s", wrong);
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
    respond(call->request, call->name, status, unload->error);
    mem_free(call->name);
    mem_free(call);
}

void control_unload(struct control *control, struct control_request *request, const char *name)
{
    bool all = strcmp(request->query, "forget=true") == 0;
    bool state = strcmp(request->query, "forget=state") == 0;
    if (!all && !state && strstr(request->query, "forget") &&
        strcmp(request->query, "forget=false") != 0) {
        control_refuse(request, 400, "expected ?forget=true, ?forget=state or ?forget=false");
        return;
    }
    struct unload_call *call = mem_zalloc(1, sizeof(*call));
    call->request = request;
    call->name = mem_strdup(name);
    call->unload.name = call->name;
    call->unload.keep_dead_letters = state;
    call->unload.forget = all || state;
    call->unload.done = unload_done;
    processors_unload(control->broker->processors, &call->unload);
}

/* ---- skip ---- */

void control_skip(struct control *control, struct control_request *request, const char *name)
{
    char error[PROCESSORS_ERROR_SIZE];
    int skipped = processors_skip(control->broker->processors, name, error, sizeof(error));
    if (skipped < 0)
        control_refuse(request, http_status(skipped), "%s", error);
    else
        control_respond(
            request, 200, json_pack("{s:o, s:i}", "name", control_text(name), "skipped", skipped));
}

/* ---- rewind ---- */

struct rewind_call {
    struct processors_rewind rewind;
    struct control_request *request;
    char *name;
    struct setting *settings;
};

static void rewind_done(struct processors_rewind *rewind, int status)
{
    struct rewind_call *call = container_of(rewind, struct rewind_call, rewind);
    respond(call->request, call->name, status, rewind->error);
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

void control_rewind(struct control *control, struct control_request *request, const char *name)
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
    control_refuse(
        request, 400, "\"to\" must be earliest, latest, or offset, tail or time with a \"number\"");
}
