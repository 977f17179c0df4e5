/* See quotas.h. */
#include "broker/quotas/quotas.h"

#include <string.h>

#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/connection.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/messages.h"

/* ---- the quotas in the store ---- */

/* Return the entity's bit in quotas->forms. The form of an entity says for each of its three names
 * whether the name is absent, the default, or a specific name. */
static uint32_t form_of(const struct quota_entity *entity)
{
    unsigned form = 0;
    for (int type = 0; type < QUOTA_TYPES; type++) {
        const struct quota_name *name = &entity->names[type];
        form = form * 3 + (name->present ? name->text.data ? 2 : 1 : 0);
    }
    return UINT32_C(1) << form;
}

static double stored_limit(const struct broker *broker, const struct quota_entity *entity, int kind)
{
    if (!(broker->quotas->forms[kind] & form_of(entity)))
        return 0;
    struct out key = { 0 };
    struct bytes value;
    struct quota_limits limits;
    quota_key_encode(entity, &key);
    bool found =
        store_get(broker->storage, STORE_QUOTA, bytes_of(key.data, key.len), &value, NULL) &&
        quota_value_decode(value, &limits);
    out_done(&key);
    return found ? limits.of[kind] : 0;
}

struct lookup {
    const struct broker *broker;
    enum quota_kind kind;
};

static double look_up(void *context, const struct quota_entity *entity)
{
    const struct lookup *lookup = context;
    return stored_limit(lookup->broker, entity, lookup->kind);
}

static struct quota_match find_match(const struct request *request, enum quota_kind kind)
{
    struct lookup lookup = { request->broker, kind };
    if (!request->broker->quotas->forms[kind])
        return (struct quota_match){ 0 };
    return quota_find(bytes_text(connection_principal(request->connection)), request->client_id,
        look_up, &lookup);
}

static bool note_forms(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct quotas *quotas = context;
    struct quota_limits limits;
    struct quota_entity entity;
    if (quota_key_decode(key, &entity) && quota_value_decode(value, &limits))
        for (int kind = 0; kind < QUOTA_KINDS; kind++)
            if (limits.of[kind] > 0)
                quotas->forms[kind] |= form_of(&entity);
    return true;
}

/* ---- the usage of a client ---- */

static int64_t now_ms(const struct broker *broker)
{
    return clock_monotonic_ns(broker->platform->clock) / CLOCK_NS_PER_MS;
}

static struct usage *find_usage(const struct request *request, struct usage_table *table,
    enum quota_kind kind, const struct quota_match *match, int64_t now)
{
    struct bytes user = bytes_text(connection_principal(request->connection));
    return usage_get(table, kind, match->by_user ? user : bytes_of(NULL, 0),
        match->by_client_id ? request->client_id : bytes_of(NULL, 0), now);
}

/* Charge `value` to the client's quota of this kind. Returns the throttle time in milliseconds, or
 * 0 if the client is within the quota. */
static int64_t use(const struct request *request, enum quota_kind kind, double value)
{
    struct usage_table *table = &request->broker->quotas->clients;
    struct quota_match match = find_match(request, kind);
    if (match.limit == 0)
        return 0;
    int64_t now = now_ms(request->broker);
    struct usage *usage = find_usage(request, table, kind, &match, now);
    rate_add(usage->rate, &table->window, value, now);
    int64_t excess = rate_excess_ms(usage->rate, &table->window, match.limit, now);
    /* As in Kafka, the request quota throttles a client for at most one sample. */
    if (kind == QUOTA_REQUEST && excess > table->window.sample_ms)
        excess = table->window.sample_ms;
    usage->throttled_ms += excess;
    return excess;
}

/* Charge the time that the request took on the event loop. Returns the throttle time in
 * milliseconds. */
static int64_t use_time(struct request *request)
{
    static const double percent_per_ns = 100 / 1e9;
    if (!request->broker->quotas->forms[QUOTA_REQUEST])
        return 0;
    return use(request, QUOTA_REQUEST, (double)request_busy_ns(request) * percent_per_ns);
}

static void raise_throttle(struct request *request, int64_t ms)
{
    if (ms > request->throttle_ms)
        request->throttle_ms = (int32_t)ms;
}

/* ---- all requests ---- */

/* Set the field ThrottleTimeMs of the response, if it has one. */
static void set_throttle_time(struct request *request)
{
    const struct struct_table *table = request->schema->response->body;
    for (size_t i = 0; i < table->field_count; i++) {
        const struct field *field = &table->fields[i];
        if (strcmp(field->name, "ThrottleTimeMs") == 0)
            memcpy((uint8_t *)request->response + field->offset, &request->throttle_ms,
                sizeof(request->throttle_ms));
    }
}

/* Charge a finished request to the client's quotas, and throttle the connection if the client is
 * over a quota. */
static void charge(struct request *request)
{
    const struct produce_request *produce = request->api->key == API_PRODUCE ? request->body : NULL;
    if (produce)
        raise_throttle(request, use(request, QUOTA_PRODUCE, (double)request->frame_size));
    /* quotas_allow_fetch has already counted the time of a Fetch. As in Kafka, the time of a
     * Produce with acks=0 does not count. */
    if (request->api->key != API_FETCH && !(produce && produce->acks == 0))
        raise_throttle(request, use_time(request));
    if (request->throttle_ms == 0)
        return;
    set_throttle_time(request);
    connection_throttle(request->connection, request->throttle_ms);
}

/* ---- Fetch ---- */

int64_t quotas_fetch_max(const struct request *request)
{
    const struct quotas *quotas = request->broker->quotas;
    const struct rate_window *window = &quotas->clients.window;
    double limit = find_match(request, QUOTA_FETCH).limit;
    double max = limit * (double)((window->samples - 1) * window->sample_ms) / 1000;
    return limit == 0 || max >= (double)INT32_MAX ? INT32_MAX : (int64_t)max;
}

/* Charge the record bytes of a Fetch. If they exceed the quota, takes the charge back and returns
 * the throttle time in milliseconds. A client with no usage in the window is never refused.
 * Otherwise a batch larger than the quota of a whole window could never be fetched. */
static int64_t use_fetch(const struct request *request, size_t bytes)
{
    struct usage_table *table = &request->broker->quotas->clients;
    struct quota_match match = find_match(request, QUOTA_FETCH);
    if (match.limit == 0 || bytes == 0)
        return 0;
    int64_t now = now_ms(request->broker);
    struct usage *usage = find_usage(request, table, QUOTA_FETCH, &match, now);
    bool unused = rate_per_second(usage->rate, &table->window, now) <= 0;
    rate_add(usage->rate, &table->window, (double)bytes, now);
    int64_t excess = rate_excess_ms(usage->rate, &table->window, match.limit, now);
    if (excess == 0 || unused)
        return 0;
    rate_add(usage->rate, &table->window, -(double)bytes, now);
    usage->throttled_ms += excess;
    return excess;
}

bool quotas_allow_fetch(struct request *request, size_t bytes)
{
    if (!request->broker->charge)
        return true;
    raise_throttle(request, use_time(request));
    raise_throttle(request, use_fetch(request, request->throttle_ms ? 0 : bytes));
    return request->throttle_ms == 0;
}

void quotas_count_fetch(struct request *request, size_t bytes)
{
    raise_throttle(request, use(request, QUOTA_FETCH, (double)bytes));
}

/* ---- changes of topics ---- */

static bool has_throttling_error(const struct request *request)
{
    switch (request->api->key) {
    case API_CREATE_TOPICS: return request->version >= 6;
    case API_DELETE_TOPICS: return request->version >= 5;
    case API_CREATE_PARTITIONS: return request->version >= 3;
    default: return false; /* Metadata, which may create a topic */
    }
}

/* Return the client's usage row, after refilling its token bucket. Returns NULL if the client has
 * no mutation quota. */
static struct usage *find_bucket(const struct request *request, double *ret_limit)
{
    struct usage_table *table = &request->broker->quotas->mutations;
    struct quota_match match = find_match(request, QUOTA_MUTATION);
    int64_t now = now_ms(request->broker);
    *ret_limit = match.limit;
    if (match.limit == 0)
        return NULL;
    struct usage *usage = find_usage(request, table, QUOTA_MUTATION, &match, now);
    bucket_fill(&usage->bucket, &table->window, match.limit, now);
    return usage;
}

bool quotas_allow_mutation(struct request *request, int32_t partitions)
{
    double limit;
    struct usage *usage = find_bucket(request, &limit);
    if (!usage)
        return true;
    bool strict = has_throttling_error(request), refused = strict && usage->bucket.tokens < 0;
    if (!refused) {
        usage->bucket.tokens -= partitions;
        request->mutations += partitions;
    }
    int64_t debt = refused || !strict ? bucket_debt_ms(&usage->bucket, limit) : 0;
    if (debt > request->throttle_ms)
        usage->throttled_ms += debt - request->throttle_ms;
    raise_throttle(request, debt);
    return !refused;
}

void quotas_restart_mutations(struct request *request)
{
    double limit;
    struct usage *usage = find_bucket(request, &limit);
    if (usage)
        usage->bucket.tokens += request->mutations;
    request->mutations = 0;
    request->throttle_ms = 0;
}

/* ---- connections ---- */

int64_t quotas_refuse_connection(struct broker *broker, const char *address)
{
    struct usage_table *table = &broker->quotas->clients;
    struct quota_entity entity = { .names[QUOTA_IP] = { true, bytes_text(address) } };
    double limit = stored_limit(broker, &entity, QUOTA_CONNECTION);
    entity.names[QUOTA_IP].text = bytes_of(NULL, 0);
    if (limit == 0)
        limit = stored_limit(broker, &entity, QUOTA_CONNECTION);
    if (limit == 0)
        return 0;
    int64_t now = now_ms(broker);
    struct usage *usage =
        usage_get(table, QUOTA_CONNECTION, bytes_text(address), bytes_of(NULL, 0), now);
    rate_add(usage->rate, &table->window, 1, now);
    int64_t excess = rate_excess_ms(usage->rate, &table->window, limit, now);
    if (excess == 0)
        return 0;
    rate_add(usage->rate, &table->window, -1, now);
    excess = excess < table->window.sample_ms ? excess : table->window.sample_ms;
    usage->throttled_ms += excess;
    return excess;
}

/* ---- create and destroy ---- */

void quotas_changed(struct broker *broker)
{
    struct quotas *quotas = broker->quotas;
    bool any = false;
    memset(quotas->forms, 0, sizeof(quotas->forms));
    store_each(broker->storage, STORE_QUOTA, bytes_of("", 0), note_forms, quotas);
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        any |= kind != QUOTA_CONNECTION && quotas->forms[kind];
    broker->charge = any ? charge : NULL;
}

struct quotas *quotas_create(struct broker *broker)
{
    const struct broker_config *config = broker->config;
    struct quotas *quotas = mem_zalloc(1, sizeof(*quotas));
    struct rate_window clients =
        rate_window_of(config->quota_window_num, config->quota_window_seconds);
    struct rate_window mutations =
        rate_window_of(config->mutation_window_num, config->mutation_window_seconds);
    usage_table_init(&quotas->clients, &clients);
    usage_table_init(&quotas->mutations, &mutations);
    return quotas;
}

void quotas_destroy(struct quotas *quotas)
{
    if (!quotas)
        return;
    usage_table_done(&quotas->clients);
    usage_table_done(&quotas->mutations);
    mem_free(quotas);
}
