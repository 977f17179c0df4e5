/*
 * See connection.h.
 *
 * In: frame_input cuts the stream into frames; each becomes a request (request.c), whose handler
 * runs at once. Reading pauses when a limit is reached. connection_resume continues in a later turn
 * of the event loop, when responses have been sent or there is memory again.
 *
 * Out: responses are encoded in the order of their requests into one run of bytes, `output`. Record
 * bytes are not copied: they are externals, each inserted at a position of `output`, and their
 * buffers are held until the stream has been sent up to there.
 *
 *     output     |---- sent ----|------- text -------|--- text ---|
 *     externals                                      ^ records    ^ records
 *
 * All connections together have three shares of memory (memory.h). Frames: a large frame is
 * received only if there is memory for all of it. Requests: if the share is used up, a connection
 * that has requests in flight handles no further request. Responses: if three quarters of the share
 * are used, only requests with short responses are handled. While memory is short,
 * connection_close_if_stalled closes connections whose clients send a large request too slowly or
 * do not read their responses.
 *
 * Invariants: a connection that is not paused has no complete frame in `input`; unsent =
 * queued_total - sent_total; a failed connection is in broker->runnable until it is closed.
 */
#include "broker/request/connection.h"
#include "broker/request/client_log.h"
#include "broker/request/memory.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/connection_state.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/header.h"
#include "protocol/kafka/messages.h"
#include "storage/segment/file_range.h"

#define USER_TYPE "User:" /* the type of all principals */

enum {
    OUTPUT_FIRST = 512,      /* first capacity of `output` in bytes */
    COMPACT_MIN = 64 * 1024, /* bytes; see compact_output */
    /* Bytes per second: a large frame must arrive at this rate if other connections wait for
     * memory. */
    STALL_RATE = 16 * 1024,
};
/* The grace period of connection_close_if_stalled. A client has this long to read more of its
 * responses. A large frame is checked against STALL_RATE only after this time. */
static const int64_t stall_ns = INT64_C(10) * 1000 * CLOCK_NS_PER_MS;
/* Used instead of stall_ns for clients that do not read their responses, if other connections wait
 * for memory. */
static const int64_t unread_ns = INT64_C(2) * 1000 * CLOCK_NS_PER_MS;
static const int64_t second_ns = INT64_C(1000) * CLOCK_NS_PER_MS;

static int64_t now_ns(const struct connection *connection)
{
    return clock_monotonic_ns(connection->broker->platform->clock);
}

/* ---- create and destroy ---- */

void connection_set_runnable(struct connection *connection)
{
    list_remove(&connection->runnable_link);
    list_append(&connection->broker->runnable, &connection->runnable_link);
}

void connection_fail(struct connection *connection, const char *reason)
{
    if (connection->failed)
        return;
    connection->failed = true;
    if (reason)
        broker_log_client(connection->broker, "%s: %s; closed", connection->peer, reason);
    connection_set_runnable(connection);
}

bool connection_idle(const struct connection *connection)
{
    return connection->request_count == 0 && connection->unsent == 0;
}

/* Return the earlier of `at` and the time `limit_ms` after `start`. A negative `limit_ms` means no
 * limit. */
static int64_t earlier_end(int64_t at, int64_t start, int64_t limit_ms)
{
    if (limit_ms < 0)
        return at;
    int64_t end = clock_after_ms(start, limit_ms);
    return end < at ? end : at;
}

/* Return the time at which the connection times out, or INT64_MAX for never. There are time limits
 * for being idle, for sending the first request, and for logging in. */
static int64_t idle_deadline(const struct connection *connection)
{
    const struct broker_config *config = connection->broker->config;
    const struct listener_config *listener = connection->endpoint->listener;
    int64_t start = connection->created_ns;
    int64_t at = earlier_end(INT64_MAX, connection->active_ns, config->connections_max_idle_ms);
    if (connection->has_request && !login_is_pending(connection))
        return at;
    if (listener && (listener->tls || listener->sasl))
        at = earlier_end(at, start, config->connections_login_max_ms);
    return earlier_end(at, start, config->connections_first_request_max_ms);
}

static void idle_watch(struct connection *connection, int64_t at)
{
    if (at != INT64_MAX)
        timer_set(connection->broker->platform->timers, &connection->idle, at);
}

static void idle_fire(struct timer *timer)
{
    struct connection *connection = container_of(timer, struct connection, idle);
    int64_t at = idle_deadline(connection), now = now_ns(connection);
    if (at > now)
        idle_watch(connection, at);
    else if (connection->request_count == 0 || login_is_pending(connection))
        connection_fail(connection, NULL);
    else /* the client waits for responses: check again after a second */
        idle_watch(connection, now + second_ns);
}

static void set_paused(struct connection *connection, bool paused)
{
    if (connection->paused == paused)
        return;
    connection->paused = paused;
    connection->transport->pause(connection->transport, paused);
}

static void throttle_end(struct timer *timer)
{
    connection_set_runnable(container_of(timer, struct connection, throttle));
}

void connection_throttle(struct connection *connection, int32_t ms)
{
    int64_t at = clock_after_ms(now_ns(connection), ms);
    if (at <= connection->throttled_until_ns)
        return;
    connection->throttled_until_ns = at;
    timer_set(connection->broker->platform->timers, &connection->throttle, at);
    set_paused(connection, true);
}

struct connection *connection_create(struct broker *broker, struct transport *transport,
    const struct endpoint *endpoint, const char *peer, const char *client_host)
{
    struct connection *connection = mem_zalloc(1, sizeof(*connection));
    connection->broker = broker;
    connection->transport = transport;
    connection->endpoint = endpoint;
    connection->principal = mem_strdup(USER_TYPE CONNECTION_ANONYMOUS);
    (void)snprintf(connection->peer, sizeof(connection->peer), "%s", peer);
    (void)snprintf(connection->client_host, sizeof(connection->client_host), "%s", client_host);
    frame_input_init(&connection->input, broker->platform->buffers,
        (size_t)broker->config->socket_request_max_bytes);
    login_begin(connection);
    list_init(&connection->requests);
    list_init(&connection->runnable_link);
    list_init(&connection->memory_link);
    list_append(&broker->connections, &connection->link);
    broker->connection_count++;
    broker->counters.connections++;
    connection->active_ns = connection->created_ns = now_ns(connection);
    connection->idle.fire = idle_fire;
    connection->throttle.fire = throttle_end;
    idle_watch(connection, idle_deadline(connection));
    return connection;
}

void connection_set_principal(struct connection *connection, const char *name)
{
    mem_free(connection->principal);
    connection->principal = mem_printf(USER_TYPE "%s", name);
}

const char *connection_principal(const struct connection *connection)
{
    return connection->principal + strlen(USER_TYPE);
}

const char *connection_typed_principal(const struct connection *connection)
{
    return connection->principal;
}

const char *connection_peer(const struct connection *connection)
{
    return connection->peer;
}

static void release_buffer(struct connection *connection, struct buffer *buffer)
{
    broker_records_give(connection->broker, buffer->capacity);
    buffer_unref(buffer);
}

static void release_held(struct connection *connection)
{
    release_buffer(connection, connection->held[connection->held_first++].buffer);
}

static void release_output(struct connection *connection)
{
    out_done(&connection->output);
    externals_done(&connection->externals);
    while (connection->held_first < connection->held_count)
        release_held(connection);
    mem_free(connection->held);
    connection->held = NULL;
    connection->held_first = connection->held_count = connection->held_capacity = 0;
    connection->output_sent = connection->external_next = connection->external_sent = 0;
}

static void release_reserved(struct connection *connection)
{
    if (connection->reserved)
        broker_frame_give(connection->broker, connection->reserved);
    connection->reserved = 0;
}

void connection_destroy(struct connection *connection)
{
    struct broker *broker = connection->broker;
    connection->failed = true;
    struct list *node;
    while ((node = list_first(&connection->requests)))
        request_cancel(list_entry(node, struct request, link));
    if (broker->connection_closed)
        broker->connection_closed(broker, connection);
    timer_cancel(broker->platform->timers, &connection->idle);
    timer_cancel(broker->platform->timers, &connection->throttle);
    list_remove(&connection->runnable_link);
    list_remove(&connection->memory_link);
    list_remove(&connection->link);
    broker->connection_count--;
    broker_response_give(broker, connection->text_unsent);
    release_reserved(connection);
    release_output(connection);
    frame_input_done(&connection->input);
    login_end_exchange(connection);
    mem_free(connection->principal);
    mem_free(connection);
}

/* ---- input ---- */

/* Return whether a per-connection limit stops the handling of requests. The connection is resumed
 * when a request ends or a response is sent. */
static bool at_own_limit(const struct connection *connection)
{
    const struct broker *broker = connection->broker;
    const struct broker_config *config = broker->config;
    return broker->stopping || connection->login.failed || connection->login.verifying ||
           connection->parked_count > 0 || timer_is_set(&connection->throttle) ||
           connection->request_count >= (uint32_t)config->inflight_requests_max ||
           connection->request_bytes >= (size_t)config->inflight_bytes_max ||
           connection->unsent > CONNECTION_OUTPUT_MAX ||
           (connection->unsent > 0 &&
               broker->memory.responses >= (size_t)config->responses_bytes_max);
}

/* Return whether the requests of all connections use so much memory that no further request may be
 * handled. For a connection without requests in flight, the limit is twice as high. */
static bool lacks_request_memory(const struct connection *connection)
{
    const struct broker *broker = connection->broker;
    size_t share = (size_t)broker->config->requests_bytes_max;
    return broker->memory.requests >= (connection->request_count > 0 ? share : 2 * share);
}

/* Return whether requests of this API are handled even if there is no memory for responses: because
 * the responses are short, or because the handler waits for memory itself (api.h). */
static bool has_short_response(int16_t key)
{
    const struct api *api = api_find(key);
    return api && api->brief;
}

/* Return whether there is no memory for responses, and the next request may have a long response. A
 * short request may have a long response, too: Metadata can ask for all topics. */
static bool lacks_response_memory(const struct connection *connection)
{
    const struct broker *broker = connection->broker;
    struct bytes frame = frame_input_peek(&connection->input);
    return broker_response_room(broker) == 0 && frame.len >= 2 &&
           !has_short_response((int16_t)be_get16(frame.data));
}

/* Pause the connection until there is memory. If the connection is already in the queue for memory,
 * its position does not change. */
static void wait_for_memory(struct connection *connection)
{
    struct broker *broker = connection->broker;
    if (list_empty(&connection->memory_link))
        list_append(&broker->memory_waiters, &connection->memory_link);
    if (!timer_is_set(&broker->stall))
        timer_set(broker->platform->timers, &broker->stall, now_ns(connection) + second_ns);
    set_paused(connection, true);
}

size_t connection_arriving_size(const struct connection *connection)
{
    enum { PREFIX = 4 };
    const struct frame_input *input = &connection->input;
    if (!input->buffer || input->buffer->len - input->taken < PREFIX)
        return 0;
    size_t size = input->buffer->len - input->taken + frame_input_wanted(input) - PREFIX;
    return size > CONNECTION_SMALL_FRAME ? size : 0;
}

/* Return whether there is no memory for the large frame that is arriving. */
static bool lacks_frame_memory(const struct connection *connection)
{
    size_t size = connection_arriving_size(connection);
    return size > connection->reserved && !broker_frame_fits(connection->broker, size);
}

bool connection_lacks_memory(const struct connection *connection)
{
    return lacks_request_memory(connection) || lacks_response_memory(connection) ||
           lacks_frame_memory(connection);
}

static void reserve_frame(struct connection *connection)
{
    size_t size = connection_arriving_size(connection);
    if (size <= connection->reserved)
        return;
    broker_frame_take(connection->broker, size);
    connection->reserved = size;
    connection->reserved_ns = now_ns(connection);
}

static int log_bad_input(struct connection *connection, int status)
{
    struct broker *broker = connection->broker;
    const char *reason = connection->input.reason;
    broker->counters.bad_frames++;
    if (status == -EMSGSIZE && login_is_pending(connection))
        broker_log_client(broker,
            "%s: a request of %" PRId32 " bytes before the login, where at most %zu are allowed; "
            "closed",
            connection->peer, connection->input.refused_size, connection->input.size_max);
    else if (status == -EMSGSIZE)
        broker_log_client(broker,
            "%s: a request of %" PRId32 " bytes is larger than socket.request.max.bytes=%" PRId32
            "; closed",
            connection->peer, connection->input.refused_size,
            broker->config->socket_request_max_bytes);
    else
        broker_log_client(
            broker, "%s: %s; closed", connection->peer, reason ? reason : "no memory");
    return status;
}

static int handle_frame(struct connection *connection, struct frame *frame)
{
    release_reserved(connection);
    connection->has_request = true;
    return request_create(connection, frame);
}

/* Handle the complete frames. When a limit is reached, pause the connection; otherwise let it
 * continue to read. */
static int handle_frames(struct connection *connection)
{
    struct frame frame;
    int status = 0;
    while (!status && !connection->failed) {
        if (at_own_limit(connection)) {
            list_remove(&connection->memory_link);
            set_paused(connection, true);
            return 0;
        }
        if (lacks_request_memory(connection) || lacks_response_memory(connection)) {
            wait_for_memory(connection);
            return 0;
        }
        status = frame_input_next(&connection->input, &frame);
        if (!status)
            status = handle_frame(connection, &frame);
        else if (status != -EAGAIN)
            return log_bad_input(connection, status);
    }
    if (connection->failed)
        return -ECONNABORTED;
    if (status != -EAGAIN)
        return status;
    if (lacks_frame_memory(connection)) {
        wait_for_memory(connection);
        return 0;
    }
    reserve_frame(connection);
    list_remove(&connection->memory_link);
    set_paused(connection, false);
    return 0;
}

void connection_reserve(struct connection *connection, uint8_t **ret_data, size_t *ret_len)
{
    *ret_data = NULL;
    *ret_len = 0;
    if (connection->paused || connection->failed)
        return;
    int status = frame_input_reserve(&connection->input, ret_data, ret_len);
    if (status) {
        *ret_len = 0;
        connection_fail(connection, "no memory for a request");
    }
}

size_t connection_missing_input(const struct connection *connection)
{
    if (connection->paused || login_is_pending(connection))
        return 0;
    return frame_input_wanted(&connection->input);
}

int connection_received(struct connection *connection, size_t len)
{
    connection->active_ns = now_ns(connection);
    connection->broker->counters.bytes_in += len;
    frame_input_received(&connection->input, len);
    return handle_frames(connection);
}

int connection_input(struct connection *connection, const void *data, size_t len, size_t *ret_taken)
{
    const uint8_t *from = data;
    *ret_taken = 0;
    while (*ret_taken < len) {
        uint8_t *to;
        size_t room, left = len - *ret_taken;
        connection_reserve(connection, &to, &room);
        if (room == 0)
            return connection->failed ? -ECONNABORTED : 0;
        room = room < left ? room : left;
        memcpy(to, from + *ret_taken, room);
        *ret_taken += room;
        int status = connection_received(connection, room);
        if (status)
            return status;
    }
    return 0;
}

void connection_resume(struct connection *connection)
{
    list_remove(&connection->runnable_link);
    if (connection->failed || handle_frames(connection) != 0)
        connection->transport->close(connection->transport);
}

void connection_close_if_stalled(struct connection *connection, int64_t now)
{
    struct broker *broker = connection->broker;
    int64_t waited = now - connection->reserved_ns;
    if (connection->reserved && waited > stall_ns && !list_empty(&broker->memory_waiters)) {
        size_t have = connection->reserved - frame_input_wanted(&connection->input);
        if (have < (size_t)(waited / second_ns) * STALL_RATE && !connection->paused)
            connection_fail(
                connection, "a large request arrives too slowly while others wait for memory");
    }
    bool awaited = !list_empty(&broker->response_waiters) || !list_empty(&broker->memory_waiters);
    int64_t patience = awaited ? unread_ns : stall_ns;
    if (connection->unsent && now - connection->sent_ns > patience &&
        (broker_response_room(broker) == 0 || broker->memory.oversized > 0))
        connection_fail(connection,
            "the client does not read its responses, and memory for responses is short");
}

/* ---- output ---- */

void connection_hold(struct connection *connection, struct buffer *buffer)
{
    if (connection->unsent == 0) {
        release_buffer(connection, buffer);
        return;
    }
    if (connection->held_count == connection->held_capacity)
        mem_grow(connection->held, &connection->held_capacity, connection->held_count + 1);
    connection->held[connection->held_count++] =
        (struct held_buffer){ .buffer = buffer, .position = connection->queued_total };
}

static void count_queued(struct connection *connection, size_t text, size_t records)
{
    bool first = connection->unsent == 0;
    connection->unsent += text + records;
    connection->text_unsent += text;
    connection->queued_total += text + records;
    broker_response_take(connection->broker, text);
    if (!first)
        return;
    connection->sent_ns = now_ns(connection);
    connection->transport->wants_output(connection->transport);
}

/* Add the duration and the errors of a request to the metrics. `now` is the current time, or 0 if
 * the caller does not know it. Then the clock is read at most once per turn of the event loop,
 * which is exact enough. */
static void count_response(const struct request *request, int64_t now)
{
    struct traffic *traffic = &request->broker->traffic;
    int16_t key = request->api->key;
    if (now)
        traffic->now_ns = now;
    else if (!traffic->now_ns)
        traffic->now_ns = now_ns(request->connection);
    histogram_add(&traffic->apis[key].time, traffic->now_ns - request->arrived_ns);
    if (key != API_PRODUCE && key != API_FETCH)
        traffic_count_errors(
            traffic, request->schema->response, request->version, request->response);
}

/* Write only the SASL message with its length prefix, without a Kafka header (login.h). */
static int encode_bare(const struct request *request, struct out *out)
{
    const struct sasl_authenticate_response *response = request->response;
    be_put32(out_add(out, sizeof(uint32_t)), (uint32_t)response->auth_bytes.len);
    out_bytes(out, response->auth_bytes.data, response->auth_bytes.len);
    return 0;
}

static int encode_response(struct connection *connection, struct request *request)
{
    struct out *out = &connection->output;
    size_t len = out->len, external_len = connection->externals.len;
    bool first = connection->unsent == 0;
    if (!out->data)
        mem_grow(out->data, &out->capacity, OUTPUT_FIRST);
    int status = request->bare
                     ? encode_bare(request, out)
                     : response_encode(request->schema, request->version, request->correlation_id,
                           request->response, out, &connection->externals);
    if (!status)
        count_queued(connection, out->len - len, connection->externals.len - external_len);
    count_response(request, first ? connection->sent_ns : 0);
    return status;
}

void connection_advance(struct connection *connection)
{
    struct list *first;
    while (!connection->failed && (first = list_first(&connection->requests))) {
        struct request *request = list_entry(first, struct request, link);
        if (request->stage == REQUEST_READY) {
            if (encode_response(connection, request)) {
                connection_fail(connection, "a response cannot be encoded");
                return;
            }
        } else if (request->stage != REQUEST_DROPPED) {
            return;
        }
        request_sent(request);
        if (connection->paused)
            connection_set_runnable(connection);
    }
}

int connection_output(struct connection *connection, struct iovec *iov, int iov_max)
{
    struct out *out = &connection->output;
    size_t at = connection->output_sent, next = connection->external_next;
    size_t skip = connection->external_sent;
    int count = 0;
    while (count < iov_max) {
        const struct externals *externals = &connection->externals;
        size_t end = next < externals->count ? externals->items[next].position : out->len;
        if (at < end) {
            iov[count++] = (struct iovec){ out->data + at, end - at };
            at = end;
        } else if (next < externals->count) {
            const struct records *records = &externals->items[next++].records;
            if (!records->data) {
                iov[count++] = (struct iovec){ NULL, records->len - skip };
                break;
            }
            /* struct iovec has a pointer without const. Removing the const is safe, because sending
             * does not change the bytes. */
            union {
                const uint8_t *from;
                void *to;
            } data = { .from = records->data + skip };
            iov[count++] = (struct iovec){ data.to, records->len - skip };
            skip = 0;
        } else {
            break;
        }
    }
    return count;
}

int connection_output_file(const struct connection *connection, uint64_t *ret_position)
{
    const struct external *next = &connection->externals.items[connection->external_next];
    const struct file_range *range = next->records.source;
    CHECK(range && next->position == connection->output_sent);
    *ret_position = range->position + connection->external_sent;
    return range->fd;
}

struct file_ranges *connection_file_ranges(const struct connection *connection)
{
    return connection->transport->file_ranges;
}

static void release_sent(struct connection *connection)
{
    while (connection->held_first < connection->held_count &&
           connection->held[connection->held_first].position <= connection->sent_total)
        release_held(connection);
    if (connection->unsent == 0)
        release_output(connection);
}

static void compact_externals(struct connection *connection, size_t sent)
{
    struct externals *externals = &connection->externals;
    size_t done = connection->external_next;
    for (size_t i = 0; i < done; i++)
        externals->len -= externals->items[i].records.len;
    for (size_t i = done; i < externals->count; i++) {
        externals->items[i - done] = externals->items[i];
        externals->items[i - done].position -= sent;
    }
    externals->count -= done;
    connection->external_next = 0;
}

/* Move the unsent bytes to the start of `output`, if at least COMPACT_MIN bytes and half of
 * `output` were sent. */
static void compact_output(struct connection *connection)
{
    struct out *out = &connection->output;
    size_t sent = connection->output_sent, first = connection->held_first;
    if (sent < COMPACT_MIN || sent < out->len / 2)
        return;
    memmove(out->data, out->data + sent, out->len - sent);
    out->len -= sent;
    connection->output_sent = 0;
    compact_externals(connection, sent);
    for (size_t i = first; i < connection->held_count; i++)
        connection->held[i - first] = connection->held[i];
    connection->held_count -= first;
    connection->held_first = 0;
}

void connection_sent(struct connection *connection, size_t len)
{
    struct broker *broker = connection->broker;
    CHECK(len <= connection->unsent);
    connection->unsent -= len;
    connection->sent_total += len;
    broker->counters.bytes_out += len;
    connection->active_ns = connection->sent_ns = now_ns(connection);
    while (len > 0) {
        const struct externals *externals = &connection->externals;
        size_t next = connection->external_next;
        size_t end =
            next < externals->count ? externals->items[next].position : connection->output.len;
        bool text = connection->output_sent < end;
        size_t left = text ? end - connection->output_sent
                           : externals->items[next].records.len - connection->external_sent;
        size_t part = len < left ? len : left;
        len -= part;
        if (text) {
            connection->output_sent += part;
            connection->text_unsent -= part;
            broker_response_give(broker, part);
        } else if (part == left) {
            connection->external_next++;
            connection->external_sent = 0;
        } else {
            connection->external_sent += part;
        }
    }
    release_sent(connection);
    compact_output(connection);
    if (connection->login.failed && connection_idle(connection))
        connection_fail(connection, NULL);
    if (connection->paused && connection->unsent <= CONNECTION_OUTPUT_MAX)
        connection_set_runnable(connection);
}
