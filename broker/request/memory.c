/*
 * See memory.h.
 *
 * An oversized request or batch gets memory only when no other oversized one is in memory, and when
 * the normal requests and responses use at most a quarter of their shares. Once the oversized one
 * is next in line, normal requests and responses get memory only within that quarter. Otherwise the
 * oversized one could wait forever.
 */
#include "broker/request/memory.h"

#include "broker/request/broker.h"
#include "broker/request/connection_state.h"

static const int64_t second_ns = INT64_C(1000) * CLOCK_NS_PER_MS;

/* Return whether a request is larger than the share of all frames. */
static bool is_oversized(const struct broker *broker, size_t size)
{
    return size > (size_t)broker->config->frames_bytes_max;
}

/* Return whether an oversized request or batch is in memory, or is the next to get memory. */
static bool oversized_is_due(const struct broker *broker)
{
    if (broker->memory.oversized > 0 || broker->memory.oversized_waits)
        return true;
    if (list_empty(&broker->memory_waiters))
        return false;
    const struct list *first = broker->memory_waiters.next;
    return is_oversized(broker,
        connection_arriving_size(container_of_const(first, struct connection, memory_link)));
}

/* Return how many bytes of `share` are available now to requests and responses that are not
 * oversized. */
static size_t share_now(const struct broker *broker, int64_t share)
{
    return (size_t)(oversized_is_due(broker) ? share / 4 : share);
}

static bool oversized_fits(const struct broker *broker)
{
    const struct broker_config *config = broker->config;
    const struct broker_memory *memory = &broker->memory;
    return memory->oversized == 0 && memory->frames <= (size_t)config->frames_bytes_max / 4 &&
           memory->responses <= (size_t)config->responses_bytes_max / 4;
}

bool broker_frame_fits(const struct broker *broker, size_t size)
{
    const struct broker_config *config = broker->config;
    const struct broker_memory *memory = &broker->memory;
    if (is_oversized(broker, size))
        return oversized_fits(broker);
    /* If no other request counts in memory->frames, this request always fits, even while an
     * oversized request has reduced the share. */
    return memory->frames == 0 ||
           memory->frames + size <= share_now(broker, config->frames_bytes_max);
}

void broker_frame_take(struct broker *broker, size_t size)
{
    if (is_oversized(broker, size))
        broker->memory.oversized += size;
    else
        broker->memory.frames += size;
}

void broker_frame_give(struct broker *broker, size_t size)
{
    if (is_oversized(broker, size))
        broker->memory.oversized -= size;
    else
        broker->memory.frames -= size;
}

static size_t response_memory_left(const struct broker *broker, size_t share)
{
    return broker->memory.responses < share ? share - broker->memory.responses : 0;
}

size_t broker_response_room(const struct broker *broker)
{
    size_t share = share_now(broker, broker->config->responses_bytes_max);
    return response_memory_left(broker, share - share / 4);
}

size_t broker_response_small_room(const struct broker *broker)
{
    size_t left =
        response_memory_left(broker, share_now(broker, broker->config->responses_bytes_max));
    return left < RESPONSE_SMALL_MAX ? left : RESPONSE_SMALL_MAX;
}

void broker_response_take(struct broker *broker, size_t size)
{
    broker->memory.responses += size;
}

void broker_response_give(struct broker *broker, size_t size)
{
    CHECK(size <= broker->memory.responses);
    broker->memory.responses -= size;
}

/* Return whether a batch is larger than the memory that a Fetch can ever get. */
static bool records_are_oversized(const struct broker *broker, size_t size)
{
    size_t share = (size_t)broker->config->responses_bytes_max;
    return size > share - share / 4;
}

void broker_records_take(struct broker *broker, size_t size)
{
    if (records_are_oversized(broker, size))
        broker->memory.oversized += size;
    else
        broker_response_take(broker, size);
}

void broker_records_give(struct broker *broker, size_t size)
{
    if (records_are_oversized(broker, size))
        broker->memory.oversized -= size;
    else
        broker_response_give(broker, size);
}

bool broker_records_fit(const struct broker *broker, size_t size)
{
    return records_are_oversized(broker, size) ? oversized_fits(broker)
                                               : broker_response_room(broker) >= size;
}

void broker_response_wait(struct broker *broker, struct response_waiter *waiter)
{
    list_append(&broker->response_waiters, &waiter->link);
}

static bool memory_short(const struct broker *broker)
{
    return !list_empty(&broker->memory_waiters) || broker->memory.oversized_waits ||
           broker_response_room(broker) == 0;
}

void memory_watch_stalled(struct broker *broker)
{
    if (memory_short(broker) && !timer_is_set(&broker->stall))
        timer_set(broker->platform->timers, &broker->stall,
            clock_monotonic_ns(broker->platform->clock) + second_ns);
}

static void stalled_check(struct timer *timer)
{
    struct broker *broker = container_of(timer, struct broker, stall);
    int64_t now = clock_monotonic_ns(broker->platform->clock);
    if (!memory_short(broker))
        return;
    list_foreach (node, &broker->connections)
        connection_close_if_stalled(list_entry(node, struct connection, link), now);
    memory_watch_stalled(broker);
}

/* ---- waiting ---- */

static void resume_memory_waiters(struct broker *broker)
{
    struct list *node;
    while ((node = list_first(&broker->memory_waiters))) {
        struct connection *connection = list_entry(node, struct connection, memory_link);
        if (connection_lacks_memory(connection))
            return;
        connection_resume(connection);
    }
}

/* Call each waiter for which there is memory, at most once. A waiter whose batch does not fit yet
 * moves to the end of the queue, and is tried again in a later turn of the event loop. */
static void call_response_waiters(struct broker *broker)
{
    struct list waiting, *node;
    bool awaited = false;
    list_init(&waiting);
    list_splice(&waiting, &broker->response_waiters);
    while (broker_response_room(broker) > 0 && (node = list_pop(&waiting))) {
        struct response_waiter *waiter = list_entry(node, struct response_waiter, link);
        if (waiter->size == 0 || broker_records_fit(broker, waiter->size)) {
            waiter->room(waiter);
            continue;
        }
        awaited |= records_are_oversized(broker, waiter->size);
        list_append(&broker->response_waiters, node);
    }
    if (list_empty(&waiting))
        broker->memory.oversized_waits = awaited;
    list_splice(&waiting, &broker->response_waiters);
    list_splice(&broker->response_waiters, &waiting);
}

void memory_resume_waiters(struct broker *broker)
{
    resume_memory_waiters(broker);
    call_response_waiters(broker);
}

void memory_init(struct broker *broker)
{
    list_init(&broker->memory_waiters);
    list_init(&broker->response_waiters);
    broker->stall.fire = stalled_check;
}
