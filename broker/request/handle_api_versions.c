/*
 * handle_api_versions.c - ApiVersions, the first request of every client (KIP-35, KIP-511).
 *
 * If the version of the request is not served, the response has version 0, the error
 * UNSUPPORTED_VERSION, and the range of versions that are served. A newer client then repeats the
 * request with one of these versions.
 *
 * From version 3 on, responses contain the features of feature_levels.h. Version 3 leaves out
 * supported features whose lowest level is 0, because clients of that version fail on a 0
 * (KAFKA-17011).
 */
#include "broker/request/api.h"
#include "broker/request/connection_state.h"
#include "broker/request/feature_levels.h"
#include "broker/request/response.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

static bool is_word(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

/* Return whether KIP-511 allows this name or version of a client's software: letters and digits,
 * and between them also dots and dashes. */
static bool software_name(struct bytes text)
{
    if (text.len == 0 || !is_word(text.data[0]) || !is_word(text.data[text.len - 1]))
        return false;
    for (size_t i = 0; i < text.len; i++) {
        if (!is_word(text.data[i]) && text.data[i] != '.' && text.data[i] != '-')
            return false;
    }
    return true;
}

static bool list_apis(struct request *request, struct api_versions_response *response)
{
    size_t count;
    const struct api *table = api_table(&count);
    struct api_versions_response_api_version *rows = request_alloc(request, count * sizeof(*rows));
    if (!rows)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct api_schema *schema = api_schema_find(table[i].key);
        rows[i].api_key = table[i].key;
        rows[i].min_version = schema->advertised.min;
        rows[i].max_version = schema->advertised.max;
    }
    response->api_keys = rows;
    response->api_keys_count = (int32_t)count;
    return true;
}

static bool list_features(struct request *request, struct api_versions_response *response)
{
    size_t count;
    const struct feature *table = features(&count);
    response->supported_features =
        response_array(request, &api_versions_response_supported_feature_key_table, (int32_t)count);
    response->finalized_features =
        response_array(request, &api_versions_response_finalized_feature_key_table, (int32_t)count);
    if (!response->supported_features || !response->finalized_features)
        return false;
    for (size_t i = 0; i < count; i++) {
        struct bytes name = bytes_text(table[i].name);
        if (table[i].min > 0 || request->version >= 4)
            response->supported_features[response->supported_features_count++] =
                (struct api_versions_response_supported_feature_key){ name, table[i].min,
                    table[i].max };
        if (table[i].level > 0)
            response->finalized_features[response->finalized_features_count++] =
                (struct api_versions_response_finalized_feature_key){ name, table[i].level,
                    table[i].level };
    }
    response->finalized_features_epoch = features_epoch();
    return true;
}

/* List only the versions of ApiVersions itself, so that the client can repeat its request. */
static bool list_self(struct request *request, struct api_versions_response *response)
{
    struct api_versions_response_api_version *row = request_alloc(request, sizeof(*row));
    if (!row)
        return false;
    row->api_key = API_API_VERSIONS;
    row->min_version = request->schema->advertised.min;
    row->max_version = request->schema->advertised.max;
    response->api_keys = row;
    response->api_keys_count = 1;
    return true;
}

void handle_api_versions(struct request *request)
{
    const struct api_versions_request *body = request->body;
    struct api_versions_response *response = request->response;
    struct login *login = &request->connection->login;
    bool listed = true;
    if (login->exchange) {
        if (!versions_have(request->schema->served, request->version))
            request->version = 0;
        login_fail_order(request, &response->error_code);
        return;
    }
    if (!versions_have(request->schema->served, request->version)) {
        request->version = 0;
        response->error_code = KAFKA_ERROR_UNSUPPORTED_VERSION;
        listed = list_self(request, response);
    } else if (request->version >= 3 && (!software_name(body->client_software_name) ||
                                            !software_name(body->client_software_version))) {
        response->error_code = KAFKA_ERROR_INVALID_REQUEST;
    } else {
        login->has_versions = true;
        listed = list_apis(request, response) &&
                 (request->version < 3 || list_features(request, response));
    }
    if (listed)
        request_finish(request);
}
