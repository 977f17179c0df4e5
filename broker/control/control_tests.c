/* control_tests.c - requests of the control API for tests: let time pass, and cause faults. */
#include <errno.h>
#include <string.h>

#include "broker/control/routes.h"
#include "broker/request/faults.h"
#include "protocol/base/mem.h"
#include "storage/disk/disk_memory.h"

struct time_call {
    struct quiet_waiter waiter;
    struct control_request *request;
};

static void time_has_passed(struct quiet_waiter *waiter)
{
    struct time_call *call = container_of(waiter, struct time_call, waiter);
    control_respond(call->request, 200, json_object());
    mem_free(call);
}

void control_time(struct control *control, struct control_request *request, const char *unused)
{
    const struct control_options *options = &control->options;
    const json_t *ms = json_object_get(request->body, "pass_ms");
    if (!options->pass) {
        control_refuse(request, 409, "the broker has no clock=manual");
        return;
    }
    if (!json_is_integer(ms) || json_integer_value(ms) < 0) {
        control_refuse(request, 400, "\"pass_ms\" must be a number of milliseconds");
        return;
    }
    struct time_call *call = mem_zalloc(1, sizeof(*call));
    call->waiter.quiet = time_has_passed;
    call->request = request;
    options->pass(options->context, json_integer_value(ms), &call->waiter);
}

/* Convert the name of a disk fault to 0 or -errno. Returns 1 for an unknown name. */
static int disk_fault(const char *name)
{
    return strcmp(name, "full") == 0     ? -ENOSPC
           : strcmp(name, "broken") == 0 ? -EIO
           : strcmp(name, "free") == 0   ? 0
                                         : 1;
}

/* Make the broker drop Kafka requests or responses. The body has "api", "lose" and "times". */
static void lose_requests(struct control *control, struct control_request *request)
{
    const char *api = json_string_value(json_object_get(request->body, "api"));
    const char *lose = json_string_value(json_object_get(request->body, "lose"));
    const json_t *times = json_object_get(request->body, "times");
    bool response = lose && strcmp(lose, "response") == 0;
    json_int_t count = times ? json_integer_value(times) : 1;
    if (!api || !lose || (!response && strcmp(lose, "request") != 0) || count < 0 ||
        count > UINT32_MAX || (times && !json_is_integer(times))) {
        control_refuse(request, 400,
            "expected {\"api\": NAME, \"lose\": \"request\" or \"response\", "
            "\"times\": NUMBER}");
        return;
    }
    int status = fault_add(control->broker, api, response, (uint32_t)count);
    if (status)
        control_refuse(request, status == -ENOENT ? 404 : 409,
            status == -ENOENT ? "there is no API '%s'; `millrace serve --print-apis` "
                                "lists them"
                              : "'%s': there are too many other faults",
            api);
    else
        control_respond(request, 200, json_object());
}

void control_fault(struct control *control, struct control_request *request, const char *unused)
{
    const struct control_options *options = &control->options;
    const char *disk = json_string_value(json_object_get(request->body, "disk"));
    const char *end = json_string_value(json_object_get(request->body, "end"));
    int fault = disk ? disk_fault(disk) : 1;
    bool power = end && strcmp(end, "power") == 0;
    if (!options->config->in_memory) {
        control_refuse(request, 409, "faults need a broker with log.dirs=:memory:");
    } else if (json_object_get(request->body, "api")) {
        lose_requests(control, request);
    } else if (fault <= 0) {
        disk_memory_set_fault(control->broker->platform->disk, fault);
        control_respond(request, 200, json_object());
    } else if (power || (end && strcmp(end, "kill") == 0)) {
        options->end(options->context, power);
        control_respond(request, 200, json_object());
    } else {
        control_refuse(request, 400,
            "expected {\"disk\": \"full\"}, {\"disk\": \"broken\"}, "
            "{\"disk\": \"free\"}, {\"end\": \"kill\"}, {\"end\": \"power\"} or "
            "{\"api\": NAME, \"lose\": \"request\" or \"response\"}");
    }
}
