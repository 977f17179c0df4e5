/*
 * handle_client_quotas.c - DescribeClientQuotas and AlterClientQuotas (versions 0 and 1), with the
 * rules of Apache Kafka: an error in one entity does not stop the changes to other entities, and a
 * limit that does not exist can be removed.
 *
 * Differences: a name has at most QUOTA_NAME_MAX bytes, and an address must be numeric, because the
 * broker does not resolve host names.
 *
 * One write batch makes all changes, and the response waits until it is durable. If the write-ahead
 * log is full, the request waits for space (request_park) and then starts again.
 */
#include "broker/persistence/commit.h"
#include "broker/quotas/quotas.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

/* ---- DescribeClientQuotas ---- */

enum match_type { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };

/* The conditions on the names of an entity, indexed by enum quota_type. */
struct quota_filter {
    struct filter_part {
        bool present;
        enum match_type match;
        struct bytes name;
    } parts[QUOTA_TYPES];
    bool strict; /* the entity may not have other names */
};

/* Add a component of the request to the filter. Returns a Kafka error code, and sets *ret_why. */
static int16_t filter_add(struct quota_filter *filter,
    const struct describe_client_quotas_request_component_data *component, const char **ret_why)
{
    enum quota_type type;
    *ret_why = "The filter names an entity type that does not exist";
    if (!quota_type_find(component->entity_type, &type))
        return component->entity_type.len ? KAFKA_ERROR_UNSUPPORTED_VERSION
                                          : KAFKA_ERROR_INVALID_REQUEST;
    struct filter_part *part = &filter->parts[type];
    *ret_why = "The filter names an entity type twice";
    if (part->present)
        return KAFKA_ERROR_INVALID_REQUEST;
    *ret_why = "The match type does not exist";
    if (component->match_type < MATCH_EXACT || component->match_type > MATCH_ANY)
        return KAFKA_ERROR_INVALID_REQUEST;
    *ret_why = "Only an exact match has a name";
    if ((component->match_type == MATCH_EXACT) != (component->match.data != NULL))
        return KAFKA_ERROR_INVALID_REQUEST;
    *part = (struct filter_part){ true, (enum match_type)component->match_type, component->match };
    return 0;
}

static int16_t filter_init(struct quota_filter *filter,
    const struct describe_client_quotas_request *body, const char **ret_why)
{
    *filter = (struct quota_filter){ .strict = body->strict };
    for (int32_t i = 0; i < body->components_count; i++) {
        int16_t code = filter_add(filter, &body->components[i], ret_why);
        if (code)
            return code;
    }
    *ret_why = "An address can't be combined with a user or a client id";
    bool others = filter->parts[QUOTA_USER].present || filter->parts[QUOTA_CLIENT_ID].present;
    return filter->parts[QUOTA_IP].present && others ? KAFKA_ERROR_INVALID_REQUEST : 0;
}

static bool filter_matches(const struct quota_filter *filter, const struct quota_entity *entity)
{
    char address[QUOTA_ADDRESS_TEXT_MAX];
    for (int type = 0; type < QUOTA_TYPES; type++) {
        const struct filter_part *part = &filter->parts[type];
        const struct quota_name *name = &entity->names[type];
        struct bytes wanted = part->name;
        if (part->present ? !name->present : filter->strict && name->present)
            return false;
        if (!part->present || part->match == MATCH_ANY)
            continue;
        if (type == QUOTA_IP && wanted.data && quota_address_text(wanted, address))
            wanted = bytes_text(address);
        if (!wanted.data != !name->text.data || !bytes_equal(wanted, name->text))
            return false;
    }
    return true;
}

struct describe_visit {
    struct request *request;
    struct quota_filter filter;
    bool failed;
};

static bool describe_fill(struct request *request,
    struct describe_client_quotas_response_entry_data *row, const struct quota_entity *entity,
    const struct quota_limits *limits)
{
    row->entity =
        response_array(request, &describe_client_quotas_response_entity_data_table, QUOTA_TYPES);
    row->values =
        response_array(request, &describe_client_quotas_response_value_data_table, QUOTA_KINDS);
    if (!row->entity || !row->values)
        return false;
    for (int type = 0; type < QUOTA_TYPES; type++)
        if (entity->names[type].present)
            row->entity[row->entity_count++] = (struct describe_client_quotas_response_entity_data){
                bytes_text(quota_type_name((enum quota_type)type)), entity->names[type].text
            };
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        if (limits->of[kind] > 0)
            row->values[row->values_count++] = (struct describe_client_quotas_response_value_data){
                bytes_text(quota_kind_name((enum quota_kind)kind)), limits->of[kind]
            };
    return true;
}

static bool describe_visit(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct describe_visit *visit = context;
    struct describe_client_quotas_response *response = visit->request->response;
    struct quota_entity entity;
    struct quota_limits limits;
    request_depends(visit->request, lsn);
    if (!quota_key_decode(key, &entity) || !quota_value_decode(value, &limits) ||
        !filter_matches(&visit->filter, &entity))
        return true;
    /* The store may change before the response is sent, so the names need a copy. */
    const void *copy = arena_copy(&visit->request->arena, key.data, key.len);
    visit->failed = !copy || !quota_key_decode(bytes_of(copy, key.len), &entity) ||
                    !describe_fill(visit->request, &response->entries[response->entries_count++],
                        &entity, &limits);
    return !visit->failed;
}

void handle_describe_client_quotas(struct request *request)
{
    struct describe_client_quotas_response *response = request->response;
    struct storage *storage = request->broker->storage;
    struct describe_visit visit = { .request = request };
    const char *why = "The client may not describe the configuration of the cluster";
    response->error_code = request_may_on_cluster(request, OPERATION_DESCRIBE_CONFIGS)
                               ? filter_init(&visit.filter, request->body, &why)
                               : KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
    if (response->error_code) {
        response->error_message = bytes_text(why);
        response->entries_count = -1;
        request_finish(request);
        return;
    }
    response->entries = response_array(request, &describe_client_quotas_response_entry_data_table,
        (int32_t)store_size(storage, STORE_QUOTA).entries);
    if (!response->entries)
        return;
    request_depends(request, store_deleted(storage, STORE_QUOTA));
    store_each(storage, STORE_QUOTA, bytes_of("", 0), describe_visit, &visit);
    if (visit.failed)
        request_fail(request, "DescribeClientQuotas: the response is too long");
    else
        request_finish(request);
}

/* ---- AlterClientQuotas ---- */

/* An entity that the request changes; one for each row of the response. */
struct quota_change {
    const struct alter_client_quotas_request_entry_data *entry;
    struct quota_entity entity;
    struct bytes key; /* key in the store; null: the entity is invalid */
    bool repeated;    /* the request names the entity again */
    bool exists;      /* the store has the entity */
    struct quota_limits before, after;
};

/* Compute the new limits of an entity in change->after. Returns NULL on success. If the request is
 * invalid, returns the reason and leaves the limits unchanged. */
static const char *alter_apply(struct quota_change *change)
{
    struct quota_limits limits = change->before;
    bool changed[QUOTA_KINDS] = { false };
    for (int32_t i = 0; i < change->entry->ops_count; i++) {
        const struct alter_client_quotas_request_op_data *op = &change->entry->ops[i];
        enum quota_kind kind;
        if (!quota_kind_find(op->key, &kind)) {
            if (op->remove)
                continue;
            return "The quota does not exist";
        }
        const char *why = op->remove ? NULL : quota_limit_fault(&change->entity, kind, op->value);
        if (changed[kind])
            why = "The request changes a quota of the entity twice";
        if (why)
            return why;
        limits.of[kind] = op->remove ? 0 : op->value;
        changed[kind] = true;
    }
    change->after = limits;
    return NULL;
}

/* Compute the new limits of all entities, and fill the rows. */
static void alter_compute(const struct request *request)
{
    struct alter_client_quotas_response *response = request->response;
    struct quota_change *changes = request->state;
    for (int32_t i = 0; i < response->entries_count; i++) {
        struct quota_change *change = &changes[i];
        struct alter_client_quotas_response_entry_data *row = &response->entries[i];
        struct bytes value;
        if (!change->key.data)
            continue;
        change->exists =
            store_get(request->broker->storage, STORE_QUOTA, change->key, &value, NULL);
        (void)quota_value_decode(value, &change->before);
        change->after = change->before;
        const char *why = alter_apply(change);
        /* As in Kafka, the first entry for a repeated entity is applied, although the response
         * reports an error. */
        if (change->repeated)
            why = "The request names the entity more than once";
        row->error_code = why ? KAFKA_ERROR_INVALID_REQUEST : 0;
        row->error_message = bytes_text_or_null(why);
    }
}

/* Add the changed entities to the write batch. */
static void alter_put(const struct request *request, struct write_batch *writes)
{
    struct alter_client_quotas_response *response = request->response;
    struct quota_change *changes = request->state;
    size_t entities = store_size(request->broker->storage, STORE_QUOTA).entries;
    static const struct quota_limits none;
    for (int32_t row = 0; row < response->entries_count; row++) {
        const struct quota_change *change = &changes[row];
        if (!change->key.data || quota_limits_equal(&change->before, &change->after))
            continue;
        if (!change->exists && entities++ >= QUOTA_ENTITIES_MAX) {
            response->entries[row].error_code = KAFKA_ERROR_POLICY_VIOLATION;
            response->entries[row].error_message = bytes_text("Too many entities have quotas");
            continue;
        }
        struct out value = { 0 };
        if (!quota_limits_equal(&change->after, &none))
            quota_value_encode(&change->after, &value);
        write_batch_put(writes, STORE_QUOTA, change->key, bytes_of(value.data, value.len));
        out_done(&value);
    }
}

static void alter_attempt(struct request *request)
{
    const struct alter_client_quotas_request *body = request->body;
    struct alter_client_quotas_response *response = request->response;
    struct commit *commit = commit_create(request);
    alter_compute(request);
    if (!body->validate_only)
        alter_put(request, &commit->writes);
    int status = commit_run_or_park(commit, alter_attempt);
    if (status > 0)
        quotas_changed(request->broker);
    if (status >= 0)
        return;
    for (int32_t row = 0; row < response->entries_count; row++)
        if (!response->entries[row].error_code)
            response->entries[row].error_code = request_error_of(status);
    request_finish(request);
}

/* Parse the entity of a request entry into `change`. Returns NULL if the entity is valid, or else
 * the reason why it is not. */
static const char *alter_parse(struct request *request,
    const struct alter_client_quotas_request_entry_data *entry, struct quota_change *change)
{
    char address[QUOTA_ADDRESS_TEXT_MAX];
    *change = (struct quota_change){ .entry = entry };
    for (int32_t i = 0; i < entry->entity_count; i++) {
        enum quota_type type;
        if (!quota_type_find(entry->entity[i].entity_type, &type))
            return "The entity type does not exist";
        change->entity.names[type] = (struct quota_name){ true, entry->entity[i].entity_name };
    }
    const char *why = quota_entity_fault(&change->entity);
    if (why)
        return why;
    struct quota_entity entity = change->entity;
    struct out key = { 0 };
    if (entity.names[QUOTA_IP].text.data &&
        quota_address_text(entity.names[QUOTA_IP].text, address))
        entity.names[QUOTA_IP].text = bytes_text(address);
    quota_key_encode(&entity, &key);
    change->key = bytes_of(arena_copy(&request->arena, key.data, key.len), key.len);
    out_done(&key);
    return change->key.data ? NULL : "The request has too many entities";
}

/* Create the row of an entity, with its names as in the request. Returns false if the request has
 * failed. */
static bool alter_add_row(struct request *request,
    const struct alter_client_quotas_request_entry_data *entry, int16_t code, const char *why)
{
    struct alter_client_quotas_response *response = request->response;
    struct alter_client_quotas_response_entry_data *row =
        &response->entries[response->entries_count];
    row->entity = response_array(
        request, &alter_client_quotas_response_entity_data_table, entry->entity_count);
    if (!row->entity)
        return false;
    for (int32_t i = 0; i < entry->entity_count; i++)
        row->entity[i] =
            (struct alter_client_quotas_response_entity_data){ entry->entity[i].entity_type,
                entry->entity[i].entity_name };
    row->entity_count = entry->entity_count;
    row->error_code = code;
    row->error_message = bytes_text_or_null(why);
    response->entries_count++;
    return true;
}

/* Write the names of a valid entity into its row. If a type is repeated, the last name counts. */
static void alter_name_row(
    struct alter_client_quotas_response_entry_data *row, const struct quota_entity *entity)
{
    row->entity_count = 0;
    for (int type = 0; type < QUOTA_TYPES; type++)
        if (entity->names[type].present)
            row->entity[row->entity_count++] = (struct alter_client_quotas_response_entity_data){
                bytes_text(quota_type_name((enum quota_type)type)), entity->names[type].text
            };
}

/* Create one row for each entity, although the request may name an entity more than once. Returns
 * false if the request has failed. */
static bool alter_create_rows(struct request *request, struct name_set *keys)
{
    const struct alter_client_quotas_request *body = request->body;
    const struct alter_client_quotas_response *response = request->response;
    struct quota_change *changes = request->state;
    for (int32_t i = 0; i < body->entries_count; i++) {
        const struct alter_client_quotas_request_entry_data *entry = &body->entries[i];
        struct quota_change *change = &changes[response->entries_count];
        const char *why = alter_parse(request, entry, change);
        int32_t row = response->entries_count;
        if (!why && !name_set_add(keys, change->key, row, &row, NULL)) {
            changes[row].repeated = true;
            continue;
        }
        if (!alter_add_row(request, entry, why ? KAFKA_ERROR_INVALID_REQUEST : 0, why))
            return false;
        if (!why)
            alter_name_row(&response->entries[row], &change->entity);
    }
    return true;
}

static void alter_refuse(struct request *request)
{
    const struct alter_client_quotas_request *body = request->body;
    for (int32_t i = 0; i < body->entries_count; i++)
        if (!alter_add_row(request, &body->entries[i], KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED,
                "The client may not alter quotas"))
            return;
    request_finish(request);
}

void handle_alter_client_quotas(struct request *request)
{
    const struct alter_client_quotas_request *body = request->body;
    struct alter_client_quotas_response *response = request->response;
    size_t count = (size_t)body->entries_count;
    struct name_set keys;
    response->entries = response_array(
        request, &alter_client_quotas_response_entry_data_table, body->entries_count);
    if (!response->entries)
        return;
    if (!request_may_on_cluster(request, OPERATION_ALTER_CONFIGS)) {
        alter_refuse(request);
        return;
    }
    request->state = request_alloc(request, (count + 1) * sizeof(struct quota_change));
    if (!request->state)
        return;
    if (name_set_init(
            &keys, &request->arena, count, random_u64(request->broker->platform->random), false)) {
        request_fail(request, "AlterClientQuotas: the request has too many entities");
        return;
    }
    if (alter_create_rows(request, &keys))
        alter_attempt(request);
}
