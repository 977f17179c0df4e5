/* millrace_ask and millrace_pass: the control API without a socket. See
 * tools/manual/control-api.md. */
#include <string.h>

#include "broker/config/json_text.h"
#include "broker/library/library.h"
#include "protocol/base/mem.h"

enum { METHOD_SIZE = 8, HTTP_ERROR = 400 };

struct ask_call {
    struct call call;
    struct control_request request;
    char method[METHOD_SIZE];
    const char *body;
    json_t *json; /* parsed `body` */
    char *answer;
};

static void responded(struct control_request *request, int status, struct out *body)
{
    struct ask_call *call = container_of(request, struct ask_call, request);
    int code = 0;
    if (status >= HTTP_ERROR) {
        json_t *response = json_text_read(bytes_of(body->data, body->len), 0, NULL);
        const char *text = json_string_value(json_object_get(response, "error"));
        code = library_refused(call->call.error, 0, "%s", text ? text : "an error");
        json_decref(response);
    } else {
        call->answer = mem_strndup((const char *)body->data, body->len);
        mem_keep(call->answer); /* the program now owns the answer */
    }
    out_done(body);
    json_decref(call->json);
    library_finish(&call->call, code);
}

static void run_ask(struct call *base)
{
    struct ask_call *call = container_of(base, struct ask_call, call);
    json_error_t problem;
    json_t *body = call->json =
        call->body ? json_text_read(bytes_text(call->body), 0, &problem) : NULL;
    if (base->broker->server.stopping) {
        json_decref(body);
        library_finish(base, library_stopped(base->broker, base->error));
    } else if (call->body && !body) {
        library_finish(base,
            library_error(base->error, MILLRACE_EARGS, "the body is not JSON: %s", problem.text));
    } else {
        call->request.body = body;
        control_handle(&base->broker->server.control, &call->request);
    }
}

int millrace_ask(
    millrace_broker *broker, const char *what, const char *body, char **ret, millrace_error *error)
{
    struct ask_call call = { .call = { .run = run_ask, .error = error }, .body = body };
    const char *space = strchr(what, ' ');
    if (ret)
        *ret = NULL;
    if (!space || (size_t)(space - what) >= sizeof(call.method))
        return library_error(
            error, MILLRACE_EARGS, "'%s' is not a method and a path, such as GET /v1/status", what);
    memcpy(call.method, what, (size_t)(space - what));
    call.request = (struct control_request){
        .method = call.method, .path = space + 1, .query = "", .send = responded
    };
    int code = library_call(broker, &call.call, -1);
    if (!code && atomic_load(&broker->ended)) /* ended by POST /v1/faults */
        (void)millrace_wait(broker, -1, NULL);
    if (ret)
        *ret = call.answer;
    else
        millrace_free(call.answer);
    return code;
}

void millrace_free(char *answer)
{
    mem_free(answer);
}

struct pass_call {
    struct call call;
    int64_t ms;
};

static void run_pass(struct call *base)
{
    struct server *server = &base->broker->server;
    if (!server->manual) {
        library_finish(
            base, library_error(base->error, MILLRACE_EARGS, "the broker has no clock=manual"));
        return;
    }
    server_pass(server, container_of(base, struct pass_call, call)->ms);
    library_finish(base, 0); /* returns once the time has passed and the broker is idle */
}

int millrace_pass(millrace_broker *broker, int64_t ms, millrace_error *error)
{
    struct pass_call call = { .call = { .run = run_pass, .error = error }, .ms = ms };
    if (ms < 0)
        return library_error(error, MILLRACE_EARGS, "time does not go back");
    return library_call(broker, &call.call, -1);
}
