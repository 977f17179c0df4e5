/* control_topics.c - requests of the control API that create and delete topics. */
#include <errno.h>
#include <string.h>

#include "broker/control/routes.h"
#include "broker/topics/topic_change.h"
#include "protocol/base/mem.h"

struct topic_call {
    struct control_request *request;
    char *name;
    int status; /* HTTP status of the response */
};

static void changed(void *context)
{
    struct topic_call *call = context;
    control_respond(call->request, call->status, json_pack("{s:s}", "name", call->name));
    mem_free(call->name);
    mem_free(call);
}

static void run(struct control *control, struct control_request *request,
    struct topic_change *change, bool create)
{
    struct topic_call *call = mem_zalloc(1, sizeof(*call));
    *call = (struct topic_call){ request, mem_strdup(change->name), create ? 201 : 200 };
    change->broker = control->broker;
    change->done = changed;
    change->context = call;
    int status = create ? topic_change_create(change) : topic_change_delete(change);
    if (!status)
        return;
    mem_free(call->name);
    mem_free(call);
    control_refuse(request,
        status == -ENOENT   ? 404
        : status == -EEXIST ? 409
        : change->code      ? 400
                            : 503,
        "%s", change->text);
}

void control_create_topic(
    struct control *control, struct control_request *request, const char *unused)
{
    const char *name = json_string_value(json_object_get(request->body, "name"));
    const json_t *partitions = json_object_get(request->body, "partitions");
    json_t *config = json_object_get(request->body, "config"), *value;
    const char *key;
    bool valid =
        name && (!partitions || json_is_integer(partitions)) && (!config || json_is_object(config));
    struct topic_config_entry *entries = mem_zalloc(json_object_size(config) + 1, sizeof(*entries));
    struct topic_change change = {
        .name = name, .partitions = (int32_t)json_integer_value(partitions), .entries = entries
    };
    json_object_foreach(config, key, value)
    {
        valid &= json_is_string(value);
        if (json_is_string(value))
            entries[change.entry_count++] = (struct topic_config_entry){ mem_strdup(key),
                mem_strdup(json_string_value(value)) };
    }
    if (change.partitions != json_integer_value(partitions))
        control_refuse(request, 400, "the number of partitions is out of range");
    else if (valid)
        run(control, request, &change, true);
    else
        control_refuse(request, 400,
            "expected {\"name\": text, \"partitions\": number, "
            "\"config\": {key: text}}");
    for (size_t i = 0; i < change.entry_count; i++) {
        mem_free(entries[i].name);
        mem_free(entries[i].value);
    }
    mem_free(entries);
}

void control_delete_topic(
    struct control *control, struct control_request *request, const char *name)
{
    struct topic_change change = { .name = name };
    run(control, request, &change, false);
}
