/*
 * handle_configs.c - DescribeConfigs (versions 1 to 4) and ListConfigResources (0 and 1).
 * handle_alter_configs.c changes configurations.
 *
 * DescribeConfigs returns, by type of resource:
 *
 *   topic           every key of topics, with its value and source. Its synonyms are the topic's
 *                   own value and the broker's keys, the one in force first (config_view.h).
 *   broker          every key of config_keys that has a value or a default, and those without a
 *                   value that Kafka lists, too (config_view_includes_null). Keys that can't be
 *                   changed at run time are read-only. The name "" means the values that were set
 *                   at run time for all brokers.
 *   broker logger   the only logger, root
 *   group, client metrics   every key of resource_keys, even if the group does not exist
 *
 * Values of sensitive keys and passwords in URLs are never returned.
 *
 * If a request names all topics or groups, the response may have hundreds of megabytes. So each row
 * is encoded immediately. All resources that do not set a key have the same row for that key, so
 * this row is encoded once and shared. A function that adds to the response returns false if the
 * request has failed, unless its comment says otherwise.
 */
#include <stdio.h>
#include <string.h>

#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "broker/topics/config_view.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "protocol/text/url_passwords.h"

enum { KEYS_MAX = 64 }; /* most keys of a topic or a group */

/* Encoded rows that the resources of a request share. Each array has one element for each key;
 * null: not encoded yet. */
struct shared_rows {
    struct response_elements elements;
    struct records topics[KEYS_MAX], groups[KEYS_MAX], metrics[KEYS_MAX];
    /* memory for the synonyms of the row that is being encoded */
    struct describe_configs_response_synonym synonyms[CONFIG_SYNONYMS_MAX + 1];
};

/* The encoded rows of one resource, as runs of adjacent bytes. */
struct row_list {
    struct records *common; /* the array in struct shared_rows for this type of resource */
    struct records runs[KEYS_MAX];
    size_t run_count;
    int32_t count;
};

/* A resource of the request that is being described. */
struct described {
    struct shared_rows *shared;
    struct request *request;
    const struct describe_configs_request_resource *resource;
    struct describe_configs_response_result *result;
    struct name_set names; /* the requested keys; unused if `all` is set */
    bool all;
    bool encodes; /* each row is encoded immediately, so its texts are not copied */
};

static void described_fail(struct described *described, int16_t code, struct bytes message)
{
    described->result->error_code = code;
    described->result->error_message = message;
}

static bool described_wants(const struct described *described, const char *name)
{
    return described->all || name_set_find(&described->names, bytes_text(name), NULL) >= 0;
}

static void described_init_row(struct described *described,
    struct describe_configs_response_resource_result *row, const char *name, enum config_type type,
    const char *doc)
{
    const struct describe_configs_request *body = described->request->body;
    row->name = bytes_text(name);
    row->config_type = (int8_t)type;
    row->documentation = body->include_documentation ? bytes_text(doc) : bytes_of(NULL, 0);
}

/* Appends a row to the result. */
static struct describe_configs_response_resource_result *described_add_row(
    struct described *described, const char *name, enum config_type type, const char *doc)
{
    struct describe_configs_response_resource_result *row =
        &described->result->configs[described->result->configs_count++];
    described_init_row(described, row, name, type, doc);
    return row;
}

static void row_list_add(struct row_list *list, struct records row)
{
    struct records *last = list->run_count ? &list->runs[list->run_count - 1] : NULL;
    list->count++;
    if (last && last->data + last->len == row.data)
        last->len += row.len;
    else
        list->runs[list->run_count++] = row;
}

/* Adds the shared row of key `i`, if that row is already encoded and `common` is set. `common`
 * means that the resource does not set the key. Returns whether the row was added. */
static bool row_list_add_shared(struct row_list *list, size_t i, bool common)
{
    if (!common || !list->common[i].data)
        return false;
    row_list_add(list, list->common[i]);
    return true;
}

/* Encodes the row of key `i` and adds it to the list. Returns false if the request has failed. */
static bool row_list_encode(struct described *described, struct row_list *list, size_t i,
    bool common, const struct describe_configs_response_resource_result *row)
{
    struct records run = response_element(described->request, &described->shared->elements,
        &describe_configs_response_resource_result_table, row);
    if (!run.data)
        return false;
    if (common)
        list->common[i] = run;
    row_list_add(list, run);
    return true;
}

static bool row_list_finish(struct described *described, const struct row_list *list)
{
    struct encoded_array *array = request_alloc(described->request, sizeof(*array));
    struct records *runs =
        array ? request_alloc(described->request, list->run_count * sizeof(*runs)) : NULL;
    if (!runs)
        return false;
    if (list->run_count)
        memcpy(runs, list->runs, list->run_count * sizeof(*runs));
    *array = (struct encoded_array){ runs, list->run_count, list->count };
    described->result->configs = (void *)array;
    described->result->configs_count = CODEC_ENCODED;
    return true;
}

/* Creates the array for the rows of `count` keys. */
static bool described_create_rows(struct described *described, size_t count)
{
    described->result->configs = response_array(
        described->request, &describe_configs_response_resource_result_table, (int32_t)count);
    return described->result->configs;
}

static struct bytes describe_text(const char *text)
{
    return text ? bytes_text(text) : bytes_of(NULL, 0);
}

/* Returns a copy of `text` in which the passwords of URLs are hidden. The copy is needed because
 * the text may change before the response is sent. It is skipped if the row is encoded at once and
 * the text has no URL. */
static struct bytes described_copy_text(struct described *described, const char *text)
{
    if (!text || (described->encodes && !strstr(text, "://")))
        return describe_text(text);
    char *copy = response_strdup(described->request, bytes_text(text));
    return describe_text(copy ? url_passwords_hide(copy) : NULL);
}

/* Adds the synonyms of a row: first `own`, the value that the resource itself sets (NULL if it sets
 * none), then `links`. */
static bool described_add_synonyms(struct described *described,
    struct describe_configs_response_resource_result *row, const struct config_synonym *own,
    const struct config_synonym *links, size_t count)
{
    const struct describe_configs_request *body = described->request->body;
    if (!body->include_synonyms)
        return true;
    row->synonyms = described->encodes ? described->shared->synonyms
                                       : response_array(described->request,
                                             &describe_configs_response_synonym_table,
                                             (int32_t)count + (own != NULL));
    if (!row->synonyms)
        return false;
    for (size_t i = 0; i < count + (own != NULL); i++) {
        const struct config_synonym *link = own && i == 0 ? own : &links[i - (own != NULL)];
        row->synonyms[row->synonyms_count++] = (struct describe_configs_response_synonym){
            .name = bytes_text(link->name),
            .value =
                row->is_sensitive ? bytes_of(NULL, 0) : described_copy_text(described, link->text),
            .source = (int8_t)link->origin,
        };
    }
    return true;
}

/* ---- topics -------------------------------------------------------------------------------- */

static bool describe_topic_key(struct described *described, const struct topic *topic,
    const struct topic_config_key *key, struct describe_configs_response_resource_result *row)
{
    struct config_synonym links[CONFIG_SYNONYMS_MAX],
        own = { .name = key->name, .origin = ORIGIN_TOPIC };
    const struct config_key *broker_key = config_view_broker_key(key);
    size_t count = broker_key ? dynamic_config_synonyms(
                                    described->request->broker->dynamic_config, broker_key, links)
                              : 0;
    described_init_row(described, row, key->name, key->type, key->doc);
    own.text = config_view_topic_value(key, topic->entries, topic->entry_count);
    struct config_view view =
        config_view_of_topic(described->request, key, &topic->config, own.text);
    row->value = view.value;
    row->config_source = (int8_t)view.origin;
    return view.value.data &&
           described_add_synonyms(described, row, own.text ? &own : NULL, links, count);
}

static bool describe_topic(struct described *described)
{
    struct bytes name = described->resource->resource_name;
    const char *fault = topic_name_fault(name);
    if (fault) {
        described_fail(described, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION, bytes_text(fault));
        return true;
    }
    struct topic *topic = response_topic(described->request, name, NULL);
    if (!topic) {
        described_fail(described, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION,
            response_error_text(KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION));
        return true;
    }
    size_t count;
    const struct topic_config_key *keys = topic_config_keys(&count);
    struct row_list list = { .common = described->shared->topics };
    bool internal = topic_name_is_internal(name);
    CHECK(count <= KEYS_MAX);
    described->encodes = true;
    for (size_t i = 0; i < count; i++) {
        struct describe_configs_response_resource_result row;
        bool common =
            !internal && !config_view_topic_value(&keys[i], topic->entries, topic->entry_count);
        if (!described_wants(described, keys[i].name) || row_list_add_shared(&list, i, common))
            continue;
        struct_defaults(&describe_configs_response_resource_result_table, &row);
        if (!describe_topic_key(described, topic, &keys[i], &row) ||
            !row_list_encode(described, &list, i, common, &row))
            return false;
    }
    return row_list_finish(described, &list);
}

/* ---- the broker ---------------------------------------------------------------------------- */

static bool describe_broker_key(struct described *described, const struct config_key *key)
{
    struct config_synonym links[CONFIG_SYNONYMS_MAX];
    size_t count = dynamic_config_synonyms(described->request->broker->dynamic_config, key, links);
    /* A key without synonyms may have a computed default (log.dirs). */
    const char *text =
        count ? links[0].text : broker_config_value(described->request->broker->config, key, NULL);
    if (!text && !config_view_includes_null(key))
        return true;
    struct describe_configs_response_resource_result *row =
        described_add_row(described, key->name, key->type, key->doc);
    enum config_origin origin = count ? links[0].origin : ORIGIN_DEFAULT;
    if (origin == ORIGIN_DEFAULT)
        text = broker_config_value(described->request->broker->config, key, NULL);
    if (!text)
        text = config_view_derived_value(described->request, key);
    row->is_sensitive = config_key_sensitive(key);
    row->value = row->is_sensitive ? bytes_of(NULL, 0) : described_copy_text(described, text);
    row->config_source = (int8_t)origin;
    row->read_only = !config_key_dynamic(key);
    return described_add_synonyms(described, row, NULL, links, count);
}

/* Adds the row of a key, if the key was set at run time for all brokers. */
static bool describe_all_brokers_key(struct described *described, const struct config_key *key)
{
    const char *text =
        dynamic_config_text(described->request->broker->dynamic_config, key, ORIGIN_ALL_BROKERS);
    if (!text)
        return true;
    struct config_synonym link = { key->name, text, ORIGIN_ALL_BROKERS };
    struct describe_configs_response_resource_result *row =
        described_add_row(described, key->name, key->type, key->doc);
    row->is_sensitive = config_key_sensitive(key);
    row->value = row->is_sensitive ? bytes_of(NULL, 0) : described_copy_text(described, text);
    row->config_source = ORIGIN_ALL_BROKERS;
    return described_add_synonyms(described, row, NULL, &link, 1);
}

/* Adds the values of single listeners, such as listener.name.SSL.ssl.keystore.location, that were
 * set at run time. */
static bool describe_listener_values(
    struct described *described, const struct config_entries *list, enum config_origin origin)
{
    for (size_t i = 0; i < list->count; i++) {
        const char *name = list->items[i].name;
        const struct config_key *key = dynamic_config_key_of(bytes_text(name));
        if (!key || strcmp(key->name, name) == 0 || !described_wants(described, name))
            continue;
        struct config_synonym link = { name, list->items[i].value, origin };
        struct describe_configs_response_resource_result *row =
            described_add_row(described, name, key->type, key->doc);
        row->is_sensitive = config_key_sensitive(key);
        row->value =
            row->is_sensitive ? bytes_of(NULL, 0) : described_copy_text(described, link.text);
        row->config_source = (int8_t)origin;
        if (!described_add_synonyms(described, row, NULL, &link, 1))
            return false;
    }
    return true;
}

/* Returns whether the resource's name is the id of this node. If not, sets an error in the
 * result. */
static bool describe_is_this_node(struct described *described)
{
    char id[16];
    (void)snprintf(id, sizeof(id), "%d", described->request->broker->config->node_id);
    if (bytes_equal_text(described->resource->resource_name, id))
        return true;
    described_fail(described, KAFKA_ERROR_INVALID_REQUEST,
        response_text(described->request, "the only broker of this cluster has the id %s", id));
    return false;
}

static bool describe_broker(struct described *described)
{
    bool all_brokers = described->resource->resource_name.len == 0;
    if (!all_brokers && !describe_is_this_node(described))
        return true;
    size_t count;
    const struct config_key *keys = config_keys(&count);
    struct config_entries own, common;
    /* Reading the values set at run time also makes the response wait until they are durable. */
    if (!config_view_read(
            described->request, RESOURCE_BROKER, described->resource->resource_name, &own) ||
        !config_view_read(described->request, RESOURCE_BROKER, bytes_of("", 0), &common) ||
        !described_create_rows(described, count + own.count + common.count))
        return false;
    for (size_t i = 0; i < count; i++) {
        if (!described_wants(described, keys[i].name))
            continue;
        if (!(all_brokers ? describe_all_brokers_key(described, &keys[i])
                          : describe_broker_key(described, &keys[i])))
            return false;
    }
    return (all_brokers || describe_listener_values(described, &own, ORIGIN_THIS_BROKER)) &&
           describe_listener_values(described, &common, ORIGIN_ALL_BROKERS);
}

static bool describe_logger(struct described *described)
{
    static const char *const levels[] = { "ERROR", "WARN", "INFO", "DEBUG" };
    if (!describe_is_this_node(described))
        return true;
    if (!described_create_rows(described, 1))
        return false;
    if (!described_wants(described, "root"))
        return true;
    struct describe_configs_response_resource_result *row =
        described_add_row(described, "root", 0, "");
    row->value = bytes_text(levels[described->request->broker->config->log_level]);
    row->config_source = ORIGIN_LOGGER;
    row->documentation = bytes_of(NULL, 0);
    return true;
}

/* ---- groups and client metrics ------------------------------------------------------------- */

static const char *describe_own_text(
    const struct config_entries *list, const struct config_key *key)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i].name, key->name) == 0)
            return list->items[i].value;
    return NULL;
}

static bool describe_resource_key(struct described *described, const struct config_key *key,
    const char *own_text, struct describe_configs_response_resource_result *row)
{
    int8_t type = described->resource->resource_type;
    struct config_synonym links[CONFIG_SYNONYMS_MAX];
    struct config_synonym own = { .name = key->name,
        .text = own_text,
        .origin = type == RESOURCE_GROUP ? ORIGIN_GROUP : ORIGIN_CLIENT_METRICS };
    const struct config_key *broker_key = type == RESOURCE_GROUP ? resource_key_default(key) : NULL;
    size_t count = broker_key ? dynamic_config_synonyms(
                                    described->request->broker->dynamic_config, broker_key, links)
                              : 0;
    described_init_row(described, row, key->name, key->type, key->doc);
    if (type == RESOURCE_GROUP && !broker_key)
        links[count++] = (struct config_synonym){ key->name, key->default_text, ORIGIN_DEFAULT };
    struct config_synonym in_force = { key->name, key->default_text, ORIGIN_DEFAULT };
    if (own.text)
        in_force = own;
    else if (count)
        in_force = links[0];
    row->config_source = (int8_t)in_force.origin;
    row->value = described_copy_text(described, in_force.text);
    return described_add_synonyms(described, row, own.text ? &own : NULL, links, count);
}

static bool describe_resource(struct described *described)
{
    size_t count;
    struct config_entries own;
    int8_t type = described->resource->resource_type;
    const struct config_key *keys = resource_keys(type, &count);
    struct row_list list = { .common = type == RESOURCE_GROUP ? described->shared->groups
                                                              : described->shared->metrics };
    if (described->resource->resource_name.len == 0) {
        described_fail(
            described, KAFKA_ERROR_INVALID_REQUEST, bytes_text("the name may not be empty"));
        return true;
    }
    if (!config_view_read(described->request, type, described->resource->resource_name, &own))
        return false;
    CHECK(count <= KEYS_MAX);
    described->encodes = true;
    for (size_t i = 0; i < count; i++) {
        struct describe_configs_response_resource_result row;
        const char *text = describe_own_text(&own, &keys[i]);
        if (!described_wants(described, keys[i].name) || row_list_add_shared(&list, i, !text))
            continue;
        struct_defaults(&describe_configs_response_resource_result_table, &row);
        if (!describe_resource_key(described, &keys[i], text, &row) ||
            !row_list_encode(described, &list, i, !text, &row))
            return false;
    }
    return row_list_finish(described, &list);
}

/* ---- the request --------------------------------------------------------------------------- */

static bool describe_configs_resource(struct described *described)
{
    int16_t refusal = config_view_refusal(described->request, OPERATION_DESCRIBE_CONFIGS,
        described->resource->resource_type, described->resource->resource_name);
    if (refusal) {
        described_fail(described, refusal, response_error_text(refusal));
        return true;
    }
    switch (described->resource->resource_type) {
    case RESOURCE_TOPIC: return describe_topic(described);
    case RESOURCE_BROKER: return describe_broker(described);
    case RESOURCE_BROKER_LOGGER: return describe_logger(described);
    case RESOURCE_CLIENT_METRICS:
    case RESOURCE_GROUP: return describe_resource(described);
    default:
        described_fail(described, KAFKA_ERROR_INVALID_REQUEST,
            response_text(described->request, "resources of type %d have no configuration",
                described->resource->resource_type));
        return true;
    }
}

static bool described_collect_names(struct described *described)
{
    int32_t count = described->resource->configuration_keys_count, number;
    described->all = count <= 0; /* null or empty: all keys */
    if (described->all)
        return true;
    if (name_set_init(&described->names, &described->request->arena, (size_t)count,
            random_u64(described->request->broker->platform->random), false)) {
        request_fail(described->request, "the request names too many keys");
        return false;
    }
    for (int32_t i = 0; i < count; i++)
        (void)name_set_add(
            &described->names, described->resource->configuration_keys[i], i, &number, NULL);
    return true;
}

void handle_describe_configs(struct request *request)
{
    const struct describe_configs_request *body = request->body;
    struct describe_configs_response *response = request->response;
    struct shared_rows *shared = request_alloc(request, sizeof(*shared));
    if (!shared)
        return;
    response->results =
        response_array(request, &describe_configs_response_result_table, body->resources_count);
    if (!response->results)
        return;
    response->results_count = body->resources_count;
    for (int32_t i = 0; i < body->resources_count; i++) {
        struct described described = { .request = request,
            .shared = shared,
            .resource = &body->resources[i],
            .result = &response->results[i] };
        described.result->resource_type = described.resource->resource_type;
        described.result->resource_name = described.resource->resource_name;
        if (!described_collect_names(&described) || !describe_configs_resource(&described))
            return;
    }
    request_finish(request);
}

/* ---- ListConfigResources ------------------------------------------------------------------- */

enum { LISTED_TYPES = 5 };
/* The types in the order in which Kafka lists them. */
static const int8_t listed_types[LISTED_TYPES] = { RESOURCE_GROUP, RESOURCE_CLIENT_METRICS,
    RESOURCE_BROKER_LOGGER, RESOURCE_BROKER, RESOURCE_TOPIC };

struct listing {
    struct request *request;
    int8_t type;
    /* `count` is the number of elements in response->config_resources, and `capacity` is the size
     * of that array. While `capacity` is 0, the resources are only counted. */
    size_t count, capacity;
    bool failed;
};

static bool list_configs_add(void *context, struct bytes name, uint64_t lsn)
{
    struct listing *listing = context;
    struct list_config_resources_response *response = listing->request->response;
    request_depends(listing->request, lsn);
    if (listing->capacity) {
        char *copy = response_strdup(listing->request, name);
        listing->failed = !copy;
        if (!copy)
            return false;
        response->config_resources[listing->count].resource_name = bytes_of(copy, name.len);
        response->config_resources[listing->count].resource_type = listing->type;
    }
    listing->count++;
    return true;
}

static void list_configs_type(struct listing *listing)
{
    struct broker *broker = listing->request->broker;
    char id[16];
    int len = snprintf(id, sizeof(id), "%d", broker->config->node_id);
    if (listing->type == RESOURCE_BROKER || listing->type == RESOURCE_BROKER_LOGGER)
        (void)list_configs_add(listing, bytes_of(id, (size_t)len), 0);
    else if (listing->type != RESOURCE_TOPIC)
        dynamic_config_each(broker->dynamic_config, listing->type, list_configs_add, listing);
    struct topic *topic =
        listing->type == RESOURCE_TOPIC ? storage_topic_next(broker->storage, NULL) : NULL;
    for (; topic; topic = storage_topic_next(broker->storage, topic))
        if (!list_configs_add(listing, bytes_text(topic->name), topic->lsn))
            return;
}

/* Returns whether the response lists resources of this type. Version 0 lists only client metrics.
 * Later versions list the types that the request names, or all types if it names none. */
static bool list_configs_wants(const struct request *request, int8_t type)
{
    const struct list_config_resources_request *body = request->body;
    if (request->version == 0)
        return type == RESOURCE_CLIENT_METRICS;
    for (int32_t i = 0; i < body->resource_types_count; i++)
        if (body->resource_types[i] == type)
            return true;
    return body->resource_types_count == 0;
}

static bool list_configs_types_exist(const struct list_config_resources_request *body)
{
    for (int32_t i = 0; i < body->resource_types_count; i++) {
        bool known = false;
        for (size_t t = 0; t < LISTED_TYPES; t++)
            known |= listed_types[t] == body->resource_types[i];
        if (!known)
            return false;
    }
    return true;
}

void handle_list_config_resources(struct request *request)
{
    struct list_config_resources_response *response = request->response;
    struct listing listing = { .request = request };
    if (!request_may_on_cluster(request, OPERATION_DESCRIBE_CONFIGS))
        response->error_code = KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
    else if (!list_configs_types_exist(request->body))
        response->error_code = KAFKA_ERROR_UNSUPPORTED_VERSION;
    if (response->error_code) {
        request_finish(request);
        return;
    }
    request_depends(request, storage_deletion_lsn(request->broker->storage));
    for (int round = 0; round < 2 && !listing.failed; round++) {
        for (size_t i = 0; i < LISTED_TYPES && !listing.failed; i++) {
            listing.type = listed_types[i];
            if (list_configs_wants(request, listing.type))
                list_configs_type(&listing);
        }
        if (round == 1 || listing.count == 0)
            break;
        response->config_resources = response_array(
            request, &list_config_resources_response_config_resource_table, (int32_t)listing.count);
        if (!response->config_resources)
            return;
        listing.capacity = listing.count;
        listing.count = 0;
    }
    response->config_resources_count = (int32_t)listing.count;
    if (!listing.failed)
        request_finish(request);
}
