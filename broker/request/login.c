/* See login.h. */
#include "broker/request/login.h"

#include "broker/request/broker.h"
#include "broker/request/client_log.h"
#include "broker/request/connection_state.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

enum { RENEWAL_PAUSE_MS = 1000 };

static int64_t now_ns(const struct connection *connection)
{
    return clock_monotonic_ns(connection->broker->platform->clock);
}

void login_begin(struct connection *connection)
{
    const struct listener_config *listener = connection->endpoint->listener;
    connection->login.required = listener && listener->sasl;
    if (connection->login.required && connection->input.size_max > LOGIN_FRAME_MAX)
        connection->input.size_max = LOGIN_FRAME_MAX;
}

bool login_is_pending(const struct connection *connection)
{
    return connection->login.required && !connection->login.done;
}

static bool may_renew(const struct connection *connection)
{
    const struct login *login = &connection->login;
    return login->session_end != INT64_MAX && now_ns(connection) >= login->renewal_from;
}

bool login_begin_renewal(struct connection *connection)
{
    if (!may_renew(connection))
        return false;
    connection->login.renewal_from = clock_after_ms(now_ns(connection), RENEWAL_PAUSE_MS);
    return true;
}

static const char *refuses_in_exchange(const struct login *login, int16_t api_key)
{
    if (login->switches)
        return "the mechanism cannot change when a client logs in again";
    if (api_key == API_SASL_AUTHENTICATE || api_key == API_SASL_HANDSHAKE ||
        api_key == API_API_VERSIONS)
        return NULL; /* SaslHandshake and ApiVersions then fail in login_fail_order */
    return login->refused ? "a request after a refused token"
                          : "a request in the middle of a login";
}

static const char *refuses_at_first(const struct login *login, int16_t api_key)
{
    if (api_key == API_SASL_AUTHENTICATE)
        return "a request before SaslHandshake";
    if (api_key == API_API_VERSIONS && login->has_versions)
        return "a repeated request before the login";
    if (api_key != API_API_VERSIONS && api_key != API_SASL_HANDSHAKE)
        return "a request before the login; set security.protocol and sasl.mechanism in the client";
    return NULL;
}

const char *login_refuses(struct connection *connection, int16_t api_key)
{
    struct login *login = &connection->login;
    if (!login->required)
        return NULL;
    if (!login->done && ++login->requests > LOGIN_REQUESTS_MAX)
        return "too many requests before the login";
    if (login->exchange)
        return refuses_in_exchange(login, api_key);
    if (!login->done)
        return refuses_at_first(login, api_key);
    if (now_ns(connection) < login->session_end ||
        (api_key == API_SASL_HANDSHAKE && may_renew(connection)))
        return NULL;
    return "the login has expired (connections.max.reauth.ms)";
}

void login_succeed(struct connection *connection, const char *name, int64_t session_ms)
{
    static const int64_t ms_max = INT64_MAX / 4 / CLOCK_NS_PER_MS; /* larger values mean no limit */
    const struct broker *broker = connection->broker;
    int64_t now = now_ns(connection);
    connection->login.session_end =
        session_ms > 0 && session_ms < ms_max ? now + session_ms * CLOCK_NS_PER_MS : INT64_MAX;
    connection->login.done = true;
    connection->input.size_max = (size_t)broker->config->socket_request_max_bytes;
    connection_set_principal(connection, name);
    login_end_exchange(connection);
}

struct delayed_answer {
    struct timer timer;
    struct request *request;
};

static void answer_cancel(struct request *request)
{
    struct delayed_answer *answer = request->state;
    timer_cancel(request->broker->platform->timers, &answer->timer);
}

static void answer_send(struct timer *timer)
{
    struct delayed_answer *answer = container_of(timer, struct delayed_answer, timer);
    if (answer->request->bare) /* a bare response has no field for an error */
        request_fail(answer->request, NULL);
    else
        request_finish(answer->request);
}

void login_fail(struct request *request)
{
    struct connection *connection = request->connection;
    struct broker *broker = request->broker;
    connection->login.failed = true;
    login_end_exchange(connection);
    struct delayed_answer *answer = request_alloc(request, sizeof(*answer));
    if (!answer)
        return;
    *answer = (struct delayed_answer){ .timer = { .fire = answer_send }, .request = request };
    request->state = answer;
    request->cancel = answer_cancel;
    timer_set(broker->platform->timers, &answer->timer,
        clock_after_ms(now_ns(connection), broker->config->failed_login_delay_ms));
}

void login_fail_order(struct request *request, int16_t *ret_error_code)
{
    broker_log_client(request->broker,
        "%s: the login failed: %s in the place of SaslAuthenticate; closed",
        request->connection->peer, request->schema->name);
    *ret_error_code = KAFKA_ERROR_ILLEGAL_SASL_STATE;
    login_fail(request);
}

void login_end_exchange(struct connection *connection)
{
    struct login *login = &connection->login;
    if (login->exchange)
        login->exchange_free(login->exchange);
    login->exchange = NULL;
    login->bare = false;
}
