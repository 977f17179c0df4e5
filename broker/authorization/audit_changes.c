/*
 * audit_changes.c - logs the changes that clients make by administrative requests.
 *
 *     audit: "User:ada" at 10.0.0.7:50123 created topics "orders", "payments"
 *
 * The functions read the response, which has the error code of each change. Each request gets one
 * line, which names as many changes as fit. Secret values are never logged.
 *
 * Changes of delegation tokens are not logged here, but by their handler
 * (handle_delegation_tokens.c).
 */
#include <inttypes.h>
#include <xxhash.h>

#include "broker/authorization/rule_names.h"
#include "broker/config/config.h"
#include "broker/config/resource_config.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/client_log.h"
#include "broker/request/connection.h"
#include "broker/request/request.h"
#include "protocol/kafka/messages.h"
#include "protocol/text/c_locale.h"

enum { LINE_MAX_BYTES = 600 }; /* no more changes are added beyond this length */

struct change_line {
    const struct request *request;
    const char *what; /* such as "created topics" */
    struct out text;
    uint32_t left_out; /* changes that did not fit */
    bool suppressed;   /* the audit log's rate limit was reached */
};

/* Begin the text of one more change. Returns NULL if it does not fit. */
static struct out *next_change(struct change_line *line)
{
    if (!line->text.len && !line->suppressed) {
        line->suppressed = !audit_has_room(line->request->broker, CLIENT_LOG_CHANGE);
        if (!line->suppressed) {
            audit_begin(&line->text, line->request);
            out_text(&line->text, line->what);
            out_text(&line->text, " ");
            return &line->text;
        }
    }
    if (line->suppressed || line->text.len > LINE_MAX_BYTES) {
        line->left_out++;
        return NULL;
    }
    out_text(&line->text, ", ");
    return &line->text;
}

static void add_name(struct change_line *line, struct bytes name)
{
    struct out *text = next_change(line);
    if (text)
        audit_quote(text, name);
}

static void line_end(struct change_line *line, bool answered)
{
    if (!line->text.len)
        return;
    if (line->left_out)
        out_printf(&line->text, " and %" PRIu32 " more", line->left_out);
    if (!answered)
        out_text(&line->text, " (disconnected before the response)");
    audit_end(line->request->broker, CLIENT_LOG_CHANGE, &line->text);
}

/* ---- topics ---- */

static void created_topics(struct change_line *line)
{
    const struct create_topics_request *body = line->request->body;
    const struct create_topics_response *response = line->request->response;
    line->what = "created topics";
    for (int32_t i = 0; i < response->topics_count && !body->validate_only; i++)
        if (!response->topics[i].error_code)
            add_name(line, response->topics[i].name);
}

static void deleted_topics(struct change_line *line)
{
    const struct delete_topics_response *response = line->request->response;
    line->what = "deleted topics";
    for (int32_t i = 0; i < response->responses_count; i++)
        if (!response->responses[i].error_code)
            add_name(line, response->responses[i].name);
}

static void created_partitions(struct change_line *line)
{
    const struct create_partitions_request *body = line->request->body;
    const struct create_partitions_response *response = line->request->response;
    line->what = "added partitions to topics";
    for (int32_t i = 0; i < response->results_count && !body->validate_only; i++)
        if (!response->results[i].error_code)
            add_name(line, response->results[i].name);
}

static void deleted_records(struct change_line *line)
{
    const struct delete_records_response *response = line->request->response;
    line->what = "deleted records of";
    for (int32_t t = 0; t < response->topics_count; t++) {
        const struct delete_records_response_topic_result *topic = &response->topics[t];
        for (int32_t i = 0; i < topic->partitions_count; i++) {
            const struct delete_records_response_partition_result *at = &topic->partitions[i];
            struct out *text = at->error_code ? NULL : next_change(line);
            if (!text)
                continue;
            audit_quote(text, topic->name);
            out_printf(text, " partition %" PRId32 " before offset %" PRId64, at->partition_index,
                at->low_watermark);
        }
    }
}

/* ---- configuration ---- */

static const char *resource_name(int8_t type)
{
    switch (type) {
    case RESOURCE_TOPIC: return "topic";
    case RESOURCE_BROKER: return "broker";
    case RESOURCE_BROKER_LOGGER: return "logger";
    case RESOURCE_CLIENT_METRICS: return "client metrics";
    case RESOURCE_GROUP: return "group";
    default: return "resource";
    }
}

/* Return whether the log may show the value of a key. Only broker keys can be secrets. An unknown
 * broker key is treated as a secret. */
static bool is_public(int8_t type, struct bytes name)
{
    const struct config_key *key = config_key_find(name);
    if (!key)
        key = config_key_of_listener(name);
    return type != RESOURCE_BROKER || (key && !config_key_sensitive(key));
}

static void add_config(struct change_line *line, int8_t type, struct bytes resource,
    struct bytes name, struct bytes value, const char *operation)
{
    struct out *text = next_change(line);
    if (!text)
        return;
    audit_quote(text, name);
    out_printf(text, " of %s ", resource_name(type));
    audit_quote(text, resource);
    out_printf(text, " %s", operation);
    if (!value.data)
        return;
    out_text(text, " ");
    if (is_public(type, name))
        audit_quote(text, value);
    else
        out_text(text, "a hidden value");
}

static void altered_configs(struct change_line *line)
{
    const struct alter_configs_request *body = line->request->body;
    const struct alter_configs_response *response = line->request->response;
    line->what = "replaced the configuration:";
    for (int32_t i = 0; i < response->responses_count && !body->validate_only; i++) {
        const struct alter_configs_request_resource *resource = &body->resources[i];
        if (response->responses[i].error_code)
            continue;
        if (!resource->configs_count)
            add_config(line, resource->resource_type, resource->resource_name,
                bytes_text("all keys"), bytes_of(NULL, 0), "reset");
        for (int32_t k = 0; k < resource->configs_count; k++)
            add_config(line, resource->resource_type, resource->resource_name,
                resource->configs[k].name, resource->configs[k].value, "set to");
    }
}

static void incrementally_altered_configs(struct change_line *line)
{
    static const char *const operations[] = { "set to", "reset", "extended by", "reduced by" };
    const struct incremental_alter_configs_request *body = line->request->body;
    const struct incremental_alter_configs_response *response = line->request->response;
    line->what = "changed the configuration:";
    for (int32_t i = 0; i < response->responses_count && !body->validate_only; i++) {
        const struct incremental_alter_configs_request_alter_configs_resource *resource =
            &body->resources[i];
        for (int32_t k = 0; k < resource->configs_count && !response->responses[i].error_code;
             k++) {
            const struct incremental_alter_configs_request_alterable_config *config =
                &resource->configs[k];
            uint8_t operation = (uint8_t)config->config_operation;
            if (operation < ARRAY_COUNT(operations))
                add_config(line, resource->resource_type, resource->resource_name, config->name,
                    operation == 1 ? bytes_of(NULL, 0) : config->value, operations[operation]);
        }
    }
}

static void updated_features(struct change_line *line)
{
    const struct update_features_request *body = line->request->body;
    const struct update_features_response *response = line->request->response;
    line->what = "changed the levels of features";
    for (int32_t i = 0; i < body->feature_updates_count && !body->validate_only; i++)
        if (!response->error_code &&
            !(i < response->results_count && response->results[i].error_code))
            add_name(line, body->feature_updates[i].feature);
}

/* ---- security and quotas ---- */

static void add_rule(struct change_line *line, const struct access_rule *rule)
{
    struct out *text = next_change(line);
    if (text)
        access_rule_describe(text, rule);
}

static void created_rules(struct change_line *line)
{
    const struct create_acls_request *body = line->request->body;
    const struct create_acls_response *response = line->request->response;
    line->what = "added access rules:";
    for (int32_t i = 0; i < response->results_count; i++) {
        const struct create_acls_request_acl_creation *from = &body->creations[i];
        struct access_rule rule = { (enum access_type)from->resource_type,
            (enum access_pattern)from->resource_pattern_type, from->resource_name, from->principal,
            from->host, access_operation_bit(from->operation),
            from->permission_type == PERMISSION_ALLOW };
        if (!response->results[i].error_code)
            add_rule(line, &rule);
    }
}

static void deleted_rules(struct change_line *line)
{
    const struct delete_acls_response *response = line->request->response;
    line->what = "removed access rules:";
    for (int32_t f = 0; f < response->filter_results_count; f++) {
        const struct delete_acls_response_filter_result *result = &response->filter_results[f];
        for (int32_t i = 0; i < result->matching_acls_count && !result->error_code; i++) {
            const struct delete_acls_response_matching_acl *from = &result->matching_acls[i];
            struct access_rule rule = { (enum access_type)from->resource_type,
                (enum access_pattern)from->pattern_type, from->resource_name, from->principal,
                from->host, access_operation_bit(from->operation),
                from->permission_type == PERMISSION_ALLOW };
            if (!from->error_code)
                add_rule(line, &rule);
        }
    }
}

static void altered_users(struct change_line *line)
{
    const struct alter_user_scram_credentials_response *response = line->request->response;
    line->what = "changed the SCRAM passwords of users";
    for (int32_t i = 0; i < response->results_count; i++)
        if (!response->results[i].error_code)
            add_name(line, response->results[i].user);
}

static void add_quota(
    struct change_line *line, const struct alter_client_quotas_response_entry_data *entry)
{
    struct out *text = next_change(line);
    for (int32_t i = 0; text && i < entry->entity_count; i++) {
        struct bytes name = entry->entity[i].entity_name;
        out_text(text, i ? " with " : "");
        audit_quote(text, entry->entity[i].entity_type);
        out_text(text, name.data ? " " : " (default)");
        if (name.data)
            audit_quote(text, name);
    }
}

static void add_limits(
    struct change_line *line, const struct alter_client_quotas_request_entry_data *entry)
{
    for (int32_t i = 0; i < entry->ops_count; i++) {
        struct out *text = next_change(line);
        if (!text)
            continue;
        audit_quote(text, entry->ops[i].key);
        if (entry->ops[i].remove)
            out_text(text, " removed");
        else
            out_printf(text, "=%s", c_format_double("%g", entry->ops[i].value).text);
    }
}

static void altered_quotas(struct change_line *line)
{
    const struct alter_client_quotas_request *body = line->request->body;
    const struct alter_client_quotas_response *response = line->request->response;
    /* An entity that the request repeats has one row in the response. */
    bool same_rows = response->entries_count == body->entries_count;
    line->what = "changed quotas of";
    for (int32_t i = 0; i < response->entries_count && !body->validate_only; i++) {
        if (response->entries[i].error_code)
            continue;
        add_quota(line, &response->entries[i]);
        if (same_rows)
            add_limits(line, &body->entries[i]);
    }
}

/* ---- groups ---- */

static void deleted_groups(struct change_line *line)
{
    const struct delete_groups_response *response = line->request->response;
    line->what = "deleted groups";
    for (int32_t i = 0; i < response->results_count; i++)
        if (!response->results[i].error_code)
            add_name(line, response->results[i].group_id);
}

static void deleted_offsets(struct change_line *line)
{
    const struct offset_delete_request *body = line->request->body;
    const struct offset_delete_response *response = line->request->response;
    line->what = "deleted committed offsets of group";
    for (int32_t t = 0; t < response->topics_count && !response->error_code; t++)
        for (int32_t i = 0; i < response->topics[t].partitions_count; i++)
            if (!response->topics[t].partitions[i].error_code) {
                add_name(line, body->group_id);
                return;
            }
}

static void altered_share_offsets(struct change_line *line)
{
    const struct alter_share_group_offsets_request *body = line->request->body;
    const struct alter_share_group_offsets_response *response = line->request->response;
    line->what = "changed the offsets of share group";
    if (!response->error_code && response->responses_count)
        add_name(line, body->group_id);
}

static void deleted_share_offsets(struct change_line *line)
{
    const struct delete_share_group_offsets_request *body = line->request->body;
    const struct delete_share_group_offsets_response *response = line->request->response;
    line->what = "deleted the offsets of share group";
    if (!response->error_code && response->responses_count)
        add_name(line, body->group_id);
}

/* Log a client that commits offsets without being a member of the group. Administrators reset
 * offsets this way. Some consumers always commit like this, so repeats are logged once an hour. */
static void committed_offsets(struct change_line *line)
{
    enum { REPEAT_MS = 3600 * 1000 };
    const struct request *request = line->request;
    const struct offset_commit_request *body = request->body;
    const struct offset_commit_response *response = request->response;
    const char *principal = connection_typed_principal(request->connection);
    bool changed = false;
    if (body->member_id.len || body->generation_id_or_member_epoch >= 0)
        return;
    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t i = 0; i < response->topics[t].partitions_count; i++)
            changed |= !response->topics[t].partitions[i].error_code;
    uint64_t hash = XXH3_64bits_withSeed(principal, strlen(principal), API_OFFSET_COMMIT);
    hash = XXH3_64bits_withSeed(body->group_id.data, body->group_id.len, hash);
    if (!changed || !audit_has_room_for(request->broker, CLIENT_LOG_CHANGE, hash, REPEAT_MS))
        return;
    audit_begin(&line->text, request);
    out_text(&line->text, "committed offsets, not as a member, of group ");
    audit_quote(&line->text, body->group_id);
}

void audit_changes(const struct request *request, bool answered)
{
    struct change_line line = { .request = request };
    switch (request->api->key) {
    case API_CREATE_TOPICS: created_topics(&line); break;
    case API_DELETE_TOPICS: deleted_topics(&line); break;
    case API_CREATE_PARTITIONS: created_partitions(&line); break;
    case API_DELETE_RECORDS: deleted_records(&line); break;
    case API_ALTER_CONFIGS: altered_configs(&line); break;
    case API_INCREMENTAL_ALTER_CONFIGS: incrementally_altered_configs(&line); break;
    case API_UPDATE_FEATURES: updated_features(&line); break;
    case API_CREATE_ACLS: created_rules(&line); break;
    case API_DELETE_ACLS: deleted_rules(&line); break;
    case API_ALTER_USER_SCRAM_CREDENTIALS: altered_users(&line); break;
    case API_ALTER_CLIENT_QUOTAS: altered_quotas(&line); break;
    case API_DELETE_GROUPS: deleted_groups(&line); break;
    case API_OFFSET_COMMIT: committed_offsets(&line); break;
    case API_OFFSET_DELETE: deleted_offsets(&line); break;
    case API_ALTER_SHARE_GROUP_OFFSETS: altered_share_offsets(&line); break;
    case API_DELETE_SHARE_GROUP_OFFSETS: deleted_share_offsets(&line); break;
    default: return;
    }
    line_end(&line, answered);
}
