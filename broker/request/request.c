/*
 * See request.h.
 *
 * request_create gets a frame from the connection, decodes header and body into the arena of a
 * request, and calls the handler. The handler fills the response and calls request_finish, at once
 * or from a callback. When everything that the response shows is durable, the request is READY.
 * When the responses of all earlier requests are in the connection's output, the response is
 * encoded into the output, and the request is freed.
 *
 *     HANDLED ──finish──▶ FINISHED ──durable──▶ READY ──in order──▶ (freed)
 *      │   ▲  ──drop────────────────────────▶ DROPPED ──in order──▶ (freed)
 *    park  │ resume
 *      ▼   │
 *     PARKED
 *
 * If a request cannot be decoded, or its version is not served, the connection is closed.
 * request_fail only marks the connection, because its callers still use the request. The next turn
 * of the event loop closes the connection and frees the request; until then request_finish and
 * request_drop do nothing.
 *
 * Invariant: a request is in its connection's list from request_create until it is freed.
 */
#include "broker/request/request.h"
#include "broker/request/client_log.h"
#include "broker/request/memory.h"

#include <errno.h>
#include <stdio.h>

#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/connection_state.h"
#include "broker/request/faults.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/header.h"
#include "protocol/kafka/messages.h"

enum {
    SPARE_REQUESTS_MAX = 64,     /* freed requests that are kept for reuse, with their arenas */
    SPARE_ARENA_MAX = 16 * 1024, /* bytes; a request with a larger arena is not kept */
};

/* A buffer that the response holds. This struct is in the request's arena. */
struct request_buffer {
    struct request_buffer *next;
    struct buffer *buffer;
};

/* ---- create and free ---- */

static struct request *request_take_spare(struct broker *broker)
{
    struct list *spare = list_pop(&broker->spare_requests);
    if (spare) {
        struct request *request = list_entry(spare, struct request, link);
        struct arena arena = request->arena;
        broker->spare_count--;
        *request = (struct request){ .arena = arena };
        return request;
    }
    struct request *request = mem_zalloc(1, sizeof(*request));
    arena_init(&request->arena, 0);
    return request;
}

static void request_recycle(struct broker *broker, struct request *request)
{
    if (broker->spare_count >= SPARE_REQUESTS_MAX || request->arena.held > SPARE_ARENA_MAX) {
        arena_done(&request->arena);
        mem_free(request);
        return;
    }
    arena_reset(&request->arena);
    list_prepend(&broker->spare_requests, &request->link);
    broker->spare_count++;
}

static bool is_large(const struct request *request)
{
    return request->frame_size > CONNECTION_SMALL_FRAME;
}

/* Count the memory that the request uses now in broker->memory.requests. */
static void request_count_cost(struct request *request)
{
    size_t cost = sizeof(*request) + request->arena.held;
    if (!is_large(request))
        cost += request->frame_size;
    request->broker->memory.requests += cost - request->cost;
    request->cost = cost;
}

static void request_free(struct request *request)
{
    struct connection *connection = request->connection;
    request->broker->memory.requests -= request->cost;
    if (is_large(request))
        broker_frame_give(request->broker, request->frame_size);
    connection->request_count--;
    connection->request_bytes -= request->frame_size;
    list_remove(&request->link);
    while (request->buffers) {
        broker_records_give(request->broker, request->buffers->buffer->capacity);
        buffer_unref(request->buffers->buffer);
        request->buffers = request->buffers->next;
    }
    buffer_unref(request->frame);
    if (request->broker->handled == request)
        request->broker->handled = NULL;
    request_recycle(request->broker, request);
}

void request_sent(struct request *request)
{
    while (request->buffers) {
        connection_hold(request->connection, request->buffers->buffer);
        request->buffers = request->buffers->next;
    }
    request_free(request);
}

void request_cancel(struct request *request)
{
    if (request->stage == REQUEST_HANDLED && request->committed)
        audit_changes(request, false);
    if (request->durable_waits)
        storage_wait_cancel(&request->durable);
    if (request->stage == REQUEST_PARKED) {
        list_remove(&request->parked_link);
        request->connection->parked_count--;
    }
    if (request->cancel)
        request->cancel(request);
    request_free(request);
}

/* ---- dispatch ---- */

static int log_bad_request(struct connection *connection, const char *what, const char *more)
{
    connection->broker->counters.bad_frames++;
    broker_log_client(connection->broker, "%s: %s%s%s; closed", connection->peer, what,
        more ? ": " : "", more ? more : "");
    return -EBADMSG;
}

/* Decode the header, and find the API and its schema. */
static int decode_header(struct request *request, struct reader *reader)
{
    struct connection *connection = request->connection;
    struct request_header header;
    int status = request_header_decode(reader, &header);
    int16_t key = header.request_api_key, version = header.request_api_version;
    if (status && status != -ENOTSUP)
        return log_bad_request(connection, "malformed request header", reader->reason);
    request->api = api_find(key);
    if (status || !request->api) {
        char what[80];
        (void)snprintf(what, sizeof(what), "API key %d (version %d) is not offered", key, version);
        return log_bad_request(connection, what, NULL);
    }
    request->schema = api_schema_find(key);
    request->version = version;
    request->correlation_id = header.correlation_id;
    request->client_id = header.client_id;
    const char *refused = login_refuses(connection, key);
    if (refused)
        return log_bad_request(connection, refused, request->schema->name);
    if (key != API_API_VERSIONS && !versions_have(request->schema->served, version)) {
        char what[120];
        (void)snprintf(what, sizeof(what), "%s version %d is not served (%d to %d are)",
            request->schema->name, version, request->schema->served.min,
            request->schema->served.max);
        return log_bad_request(connection, what, NULL);
    }
    return 0;
}

/* Decode the body, and create a response with default values. If the version of an ApiVersions
 * request is not served, its body cannot be decoded and gets default values. */
static int decode_body(struct request *request, struct reader *reader, size_t frame_size)
{
    const struct message *message = request->schema->request;
    int status = 0;
    /* Most bytes of an oversized request are records. They are not copied into the arena, so the
     * limit of the arena need not grow with them. */
    size_t share = (size_t)request->broker->config->frames_bytes_max;
    request->arena.limit = codec_arena_max(frame_size < share ? frame_size : share);
    request->body = arena_alloc(&request->arena, message->body->size);
    CHECK(request->body);
    if (versions_have(request->schema->served, request->version))
        status = codec_decode(message, request->version, reader, &request->arena, request->body);
    else
        codec_defaults(message, request->body);
    if (status) {
        char what[160];
        (void)snprintf(what, sizeof(what), "malformed %s version %d%s%s", request->schema->name,
            request->version, reader->field ? ", field " : "", reader->field ? reader->field : "");
        return log_bad_request(request->connection, what,
            status == -ENOMEM ? "more elements than its size allows" : reader->reason);
    }
    request->arena.limit =
        request->arena.held + (size_t)request->broker->config->request_arena_max_bytes;
    request->response = arena_alloc(&request->arena, request->schema->response->body->size);
    CHECK(request->response);
    codec_defaults(request->schema->response, request->response);
    return 0;
}

/* Turn a frame without a Kafka header into a SaslAuthenticate request. */
static int create_bare(struct request *request, const struct frame *frame)
{
    const char *refused = login_refuses(request->connection, API_SASL_AUTHENTICATE);
    if (refused)
        return log_bad_request(request->connection, refused, NULL);
    request->api = api_find(API_SASL_AUTHENTICATE);
    request->schema = api_schema_find(API_SASL_AUTHENTICATE);
    request->arena.limit = codec_arena_max(frame->bytes.len);
    struct sasl_authenticate_request *body = arena_alloc(&request->arena, sizeof(*body));
    request->response = arena_alloc(&request->arena, request->schema->response->body->size);
    CHECK(body && request->response);
    codec_defaults(request->schema->request, body);
    codec_defaults(request->schema->response, request->response);
    body->auth_bytes = frame->bytes;
    request->body = body;
    request->bare = true;
    return 0;
}

/* Call the handler and measure its time. */
static void handle_measured(struct request *request)
{
    struct broker *broker = request->broker;
    broker->handled = request;
    broker->handled_ns = clock_monotonic_ns(broker->platform->clock);
    request->api->handle(request);
    if (broker->handled == request) /* the request was not freed: it waits, or it has failed */
        request->busy_ns = request_busy_ns(request);
    broker->handled = NULL;
}

static int request_dispatch(struct request *request, const struct frame *frame)
{
    struct reader reader = reader_of(frame->bytes);
    bool bare = request->connection->login.bare;
    int status = bare ? create_bare(request, frame) : decode_header(request, &reader);
    if (!status && !bare)
        status = decode_body(request, &reader, frame->bytes.len);
    if (status)
        return status;
    request->broker->counters.requests++;
    request->broker->traffic.apis[request->api->key].requests++;
    if (fault_happens(request, false))
        return 0;
    if (request->broker->charge)
        handle_measured(request);
    else
        request->api->handle(request);
    return 0;
}

int request_create(struct connection *connection, struct frame *frame)
{
    struct broker *broker = connection->broker;
    struct request *request = request_take_spare(broker);
    request->broker = broker;
    request->connection = connection;
    request->frame = frame->buffer;
    request->frame_size = frame->bytes.len;
    request->arrived_ns = connection->active_ns;
    list_init(&request->parked_link);
    list_init(&request->durable.link);
    list_append(&connection->requests, &request->link);
    connection->request_count++;
    connection->request_bytes += request->frame_size;
    if (is_large(request))
        broker_frame_take(broker, request->frame_size);
    request_count_cost(request);
    int status = request_dispatch(request, frame);
    if (status) {
        request_free(request);
        return status;
    }
    /* Count the memory that the handler has allocated. `request` may be freed already, if the
     * handler has ended it. So use the last request in the list. That is either `request` or an
     * older request, and counting an older request again does no harm. */
    if (!list_empty(&connection->requests))
        request_count_cost(list_entry(connection->requests.prev, struct request, link));
    return connection->failed ? -ECONNABORTED : 0;
}

/* ---- functions for handlers ---- */

void *request_alloc(struct request *request, size_t size)
{
    void *piece = arena_alloc(&request->arena, size);
    if (!piece)
        request_fail(request, "the response needs more than request.arena.max.bytes");
    return piece;
}

static void request_set_ready(struct request *request)
{
    request->stage = REQUEST_READY;
    connection_advance(request->connection);
}

static void request_durable(struct storage_waiter *waiter)
{
    struct request *request = container_of(waiter, struct request, durable);
    request->durable_waits = false;
    request_set_ready(request);
}

/* Count the request against the quotas of its client. */
static void request_charge(struct request *request)
{
    if (request->broker->charge && !login_is_pending(request->connection))
        request->broker->charge(request);
}

void request_finish(struct request *request)
{
    CHECK(request->stage == REQUEST_HANDLED);
    request->cancel = NULL;
    if (request->connection->failed || fault_happens(request, true))
        return;
    request_charge(request);
    audit_changes(request, true);
    request->stage = REQUEST_FINISHED;
    if (request->depends_lsn == 0 ||
        storage_is_durable(request->broker->storage, request->depends_lsn)) {
        request_set_ready(request);
        return;
    }
    request->durable.lsn = request->depends_lsn;
    request->durable.done = request_durable;
    request->durable_waits = true;
    storage_wait(request->broker->storage, &request->durable);
}

void request_drop(struct request *request)
{
    CHECK(request->stage == REQUEST_HANDLED);
    request->cancel = NULL;
    if (request->connection->failed)
        return;
    request_charge(request);
    request->stage = REQUEST_DROPPED;
    connection_advance(request->connection);
}

void request_fail(struct request *request, const char *reason)
{
    connection_fail(request->connection, reason);
}

void request_depends(struct request *request, uint64_t lsn)
{
    if (lsn > request->depends_lsn)
        request->depends_lsn = lsn;
}

void request_hold(struct request *request, struct buffer *buffer)
{
    struct request_buffer *node = request_alloc(request, sizeof(*node));
    if (!node) {
        buffer_unref(buffer);
        return;
    }
    broker_records_take(request->broker, buffer->capacity);
    node->buffer = buffer;
    node->next = request->buffers;
    request->buffers = node;
}

void request_park(struct request *request, void (*resume)(struct request *request))
{
    if (request->connection->failed)
        return;
    CHECK(request->stage == REQUEST_HANDLED);
    request->stage = REQUEST_PARKED;
    request->resume = resume;
    request->connection->parked_count++;
    list_append(&request->broker->parked, &request->parked_link);
}

void requests_resume_parked(struct broker *broker)
{
    struct list *first;
    while ((first = list_first(&broker->parked))) {
        struct request *request = list_entry(first, struct request, parked_link);
        struct connection *connection = request->connection;
        list_remove(&request->parked_link);
        request->stage = REQUEST_HANDLED;
        connection->parked_count--;
        if (!connection->failed)
            request->resume(request);
        connection_set_runnable(connection);
        struct list *last = broker->parked.prev;
        if (last == first && !list_empty(&broker->parked)) {
            /* The write-ahead log is full again, so `resume` has parked the request again. Move it
             * back to the front of the list, so that it is resumed first again. */
            list_remove(last);
            list_prepend(&broker->parked, last);
            return;
        }
    }
}

int64_t request_busy_ns(const struct request *request)
{
    const struct broker *broker = request->broker;
    if (broker->handled != request)
        return request->busy_ns;
    return clock_monotonic_ns(broker->platform->clock) - broker->handled_ns;
}

struct request *request_before(const struct request *request)
{
    const struct list *head = &request->connection->requests;
    return request->link.prev == head ? NULL : list_entry(request->link.prev, struct request, link);
}

struct request *request_after(const struct request *request)
{
    const struct list *head = &request->connection->requests;
    return request->link.next == head ? NULL : list_entry(request->link.next, struct request, link);
}

bool request_client_reads(const struct request *request)
{
    return request->connection->unsent == 0;
}

struct bytes request_advertised_host(const struct request *request)
{
    return request->connection->endpoint->host;
}

int32_t request_advertised_port(const struct request *request)
{
    return request->connection->endpoint->port;
}

const char *broker_cluster_id(const struct broker *broker)
{
    return broker->config->cluster_id ? broker->config->cluster_id
                                      : storage_cluster_id(broker->storage);
}

const char *request_client_host(const struct request *request)
{
    return request->connection->client_host;
}

int16_t request_error_of(int status)
{
    switch (status) {
    case 0: return KAFKA_ERROR_NONE;
    case -ENOENT: return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    case -EEXIST: return KAFKA_ERROR_TOPIC_ALREADY_EXISTS;
    case -EMSGSIZE: return KAFKA_ERROR_MESSAGE_TOO_LARGE;
    case -EBADMSG: return KAFKA_ERROR_CORRUPT_MESSAGE;
    case -ERANGE: return KAFKA_ERROR_OFFSET_OUT_OF_RANGE;
    case -ENOSPC:
    case -EIO: return KAFKA_ERROR_KAFKA_STORAGE_ERROR;
    case -ENOTSUP: return KAFKA_ERROR_UNSUPPORTED_VERSION;
    case -EINVAL: return KAFKA_ERROR_INVALID_REQUEST;
    case -EPERM: return KAFKA_ERROR_INVALID_TOPIC_EXCEPTION; /* a virtual topic (storage.h) */
    case -ENOMEM:
    case -EAGAIN: return KAFKA_ERROR_REQUEST_TIMED_OUT;
    case -ESHUTDOWN: return KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER;
    case -ETIMEDOUT: return KAFKA_ERROR_REQUEST_TIMED_OUT;
    default: return KAFKA_ERROR_UNKNOWN_SERVER_ERROR;
    }
}
