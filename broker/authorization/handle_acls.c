/*
 * handle_acls.c - DescribeAcls, CreateAcls and DeleteAcls (versions 1 to 3).
 *
 * One write batch makes all changes of a request, and the response waits until it is durable. If
 * the write-ahead log is full, the request waits for space (request_park) and then starts again.
 *
 * Without an authorizer all three are refused. Tools such as MirrorMaker 2 take SECURITY_DISABLED
 * as "there are no ACLs" and continue.
 */
#include <errno.h>

#include "broker/authorization/rule_names.h"
#include "broker/authorization/stored_rules.h"
#include "broker/persistence/commit.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

#define NO_AUTHORIZER "No authorizer is configured: every client has all permissions"

enum {
    OPERATION_ANY = 1,          /* Kafka's number, for filters */
    OPERATION_UNKNOWN = 1 << 0, /* a bit that no rule has */
};

/* Return whether the request is permitted. If not, set the error for its response. */
static bool acls_may(
    const struct request *request, int32_t operation, int16_t *ret_code, struct bytes *ret_why)
{
    if (!request->broker->access_rules) {
        *ret_code = KAFKA_ERROR_SECURITY_DISABLED;
        *ret_why = bytes_text(NO_AUTHORIZER);
        return false;
    }
    if (request_may_on_cluster(request, operation))
        return true;
    *ret_code = KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
    *ret_why = response_error_text(*ret_code);
    return false;
}

/* Convert a filter's operation to that of struct access_filter. An unknown one matches no rule. */
static int32_t filter_operation(int8_t number)
{
    int32_t bit = access_operation_bit(number);
    return number == OPERATION_ANY ? 0 : bit ? bit : OPERATION_UNKNOWN;
}

static int8_t operation_number(int32_t operation)
{
    return (int8_t)__builtin_ctz((uint32_t)operation);
}

static int8_t permission_number(const struct access_rule *rule)
{
    return rule->allows ? PERMISSION_ALLOW : PERMISSION_DENY;
}

/* ---- DescribeAcls ---- */

/* State of a pass over the rules. It fills the response, or only counts if the arrays are NULL. */
struct description {
    struct request *request;
    struct describe_acls_response_resource *resources;
    struct describe_acls_response_acl_description *rules;
    int32_t resource_count, rule_count;
    struct access_rule last; /* the last rule of the current resource */
    bool failed;
};

static bool is_of_resource(const struct description *description, const struct access_rule *rule)
{
    const struct access_rule *last = &description->last;
    return last->type == rule->type && last->pattern == rule->pattern &&
           last->name.data == rule->name.data;
}

static struct bytes copy_text(struct request *request, struct bytes text, bool *failed)
{
    char *copy = response_strdup(request, text);
    *failed |= !copy;
    return bytes_of(copy, text.len);
}

static bool describe_one(void *context, const struct access_rule *rule)
{
    struct description *description = context;
    struct request *request = description->request;
    bool begins = !is_of_resource(description, rule);
    int32_t resource = description->resource_count += begins, row = description->rule_count++;
    description->last = *rule;
    if (!description->resources)
        return true;
    struct describe_acls_response_resource *to = &description->resources[resource - 1];
    if (begins) {
        to->resource_type = (int8_t)rule->type;
        to->pattern_type = (int8_t)rule->pattern;
        to->resource_name = copy_text(request, rule->name, &description->failed);
        to->acls = &description->rules[row];
    }
    to->acls_count++;
    if (description->failed)
        return false;
    struct describe_acls_response_acl_description *acl = &description->rules[row];
    acl->principal = copy_text(request, rule->principal, &description->failed);
    if (!description->failed)
        acl->host = copy_text(request, rule->host, &description->failed);
    acl->operation = operation_number(rule->operation);
    acl->permission_type = permission_number(rule);
    return !description->failed;
}

void handle_describe_acls(struct request *request)
{
    const struct describe_acls_request *body = request->body;
    struct describe_acls_response *response = request->response;
    const struct access_rules *rules = request->broker->access_rules;
    struct access_filter filter = { body->resource_type_filter, body->pattern_type_filter,
        body->resource_name_filter, body->principal_filter, body->host_filter,
        filter_operation(body->operation), body->permission_type };
    struct description count = { 0 }, fill = { .request = request };
    if (!acls_may(request, OPERATION_DESCRIBE, &response->error_code, &response->error_message)) {
        request_finish(request);
        return;
    }
    access_rules_match(rules, &filter, describe_one, &count);
    response->resources = fill.resources =
        response_array(request, &describe_acls_response_resource_table, count.resource_count);
    if (!fill.resources)
        return;
    fill.rules =
        response_array(request, &describe_acls_response_acl_description_table, count.rule_count);
    if (!fill.rules)
        return;
    access_rules_match(rules, &filter, describe_one, &fill);
    if (fill.failed)
        return;
    response->resources_count = fill.resource_count;
    request_depends(request, storage_appended_lsn(request->broker->storage));
    request_finish(request);
}

/* ---- changes ---- */

/* Return a text for the response after an error of commit_run_or_park, or NULL. */
static const char *change_problem(int status)
{
    return status == -EMSGSIZE ? STORED_RULES_TOO_MANY : NULL;
}

/* ---- CreateAcls ---- */

static struct access_rule created_rule(const struct create_acls_request_acl_creation *creation)
{
    return (struct access_rule){ .type = (enum access_type)creation->resource_type,
        .pattern = (enum access_pattern)creation->resource_pattern_type,
        .name = creation->resource_name,
        .principal = creation->principal,
        .host = creation->host,
        .operation = access_operation_bit(creation->operation),
        .allows = creation->permission_type == PERMISSION_ALLOW };
}

static const char *creation_problem(const struct create_acls_request_acl_creation *creation)
{
    struct access_rule rule = created_rule(creation);
    if (creation->permission_type != PERMISSION_ALLOW &&
        creation->permission_type != PERMISSION_DENY)
        return "The permission type must be ALLOW or DENY";
    return access_rule_problem(&rule);
}

static void create_attempt(struct request *request)
{
    const struct create_acls_request *body = request->body;
    struct create_acls_response *response = request->response;
    const struct access_rules *rules = request->broker->access_rules;
    struct commit *commit = commit_create(request);
    size_t count = 0, bytes = 0;
    for (int32_t i = 0; i < body->creations_count; i++) {
        struct create_acls_response_acl_creation_result *result = &response->results[i];
        struct access_rule rule = created_rule(&body->creations[i]);
        const char *problem = creation_problem(&body->creations[i]);
        result->error_code = problem ? KAFKA_ERROR_INVALID_REQUEST : 0;
        if (!problem && !access_rules_has(rules, &rule)) {
            bytes += access_rule_text(&rule);
            if (!access_rules_room(rules, ++count, bytes)) {
                problem = ACCESS_RULES_FULL;
                result->error_code = KAFKA_ERROR_POLICY_VIOLATION;
            }
        }
        result->error_message = bytes_text(problem ? problem : "");
        if (!problem) /* also an existing rule, so that the response waits until it is durable */
            stored_rules_put(&commit->writes, &rule, true);
    }
    int status = commit_run_or_park(commit, create_attempt);
    if (status >= 0)
        return;
    for (int32_t i = 0; i < response->results_count; i++) {
        if (response->results[i].error_code)
            continue;
        response->results[i].error_code = request_error_of(status);
        response->results[i].error_message = bytes_text_or_null(change_problem(status));
    }
    request_finish(request);
}

void handle_create_acls(struct request *request)
{
    const struct create_acls_request *body = request->body;
    struct create_acls_response *response = request->response;
    int16_t code;
    struct bytes why;
    response->results = response_array(
        request, &create_acls_response_acl_creation_result_table, body->creations_count);
    if (!response->results)
        return;
    response->results_count = body->creations_count;
    if (acls_may(request, OPERATION_ALTER, &code, &why)) {
        create_attempt(request);
        return;
    }
    for (int32_t i = 0; i < response->results_count; i++) {
        response->results[i].error_code = code;
        response->results[i].error_message = why;
    }
    request_finish(request);
}

/* ---- DeleteAcls ---- */

/* State for deleting the rules that match a filter. If `result` is NULL, they are only counted. */
struct deletion {
    struct request *request;
    struct write_batch *writes;
    struct delete_acls_response_filter_result *result;
    int32_t count;
    bool failed;
};

static bool delete_one(void *context, const struct access_rule *rule)
{
    struct deletion *deletion = context;
    struct request *request = deletion->request;
    bool *failed = &deletion->failed;
    int32_t row = deletion->count++;
    if (!deletion->result)
        return true;
    struct delete_acls_response_matching_acl *acl = &deletion->result->matching_acls[row];
    acl->error_message = bytes_of(NULL, 0);
    acl->resource_type = (int8_t)rule->type;
    acl->pattern_type = (int8_t)rule->pattern;
    acl->operation = operation_number(rule->operation);
    acl->permission_type = permission_number(rule);
    acl->resource_name = copy_text(request, rule->name, failed);
    if (!*failed)
        acl->principal = copy_text(request, rule->principal, failed);
    if (!*failed)
        acl->host = copy_text(request, rule->host, failed);
    stored_rules_put(deletion->writes, rule, false);
    return !*failed;
}

static struct access_filter deletion_filter(const struct delete_acls_request_filter *filter)
{
    return (struct access_filter){ filter->resource_type_filter, filter->pattern_type_filter,
        filter->resource_name_filter, filter->principal_filter, filter->host_filter,
        filter_operation(filter->operation), filter->permission_type };
}

static bool is_between(int number, int low, int high)
{
    return number >= low && number <= high;
}

/* Return an error if the filter has an enum value that Kafka does not define, otherwise 0. */
static int16_t check_deletion(const struct delete_acls_request_filter *filter)
{
    bool known = is_between(filter->resource_type_filter, ACCESS_ANY, ACCESS_USER) &&
                 is_between(filter->pattern_type_filter, PATTERN_ANY, PATTERN_PREFIXED) &&
                 is_between(filter->operation, OPERATION_ANY, operation_number(OPERATION_LAST)) &&
                 is_between(filter->permission_type, PERMISSION_ANY, PERMISSION_ALLOW);
    return known ? 0 : KAFKA_ERROR_INVALID_REQUEST;
}

/* Delete the rules that match one filter. Returns false if the request has failed. */
static bool delete_matching(struct request *request, struct write_batch *writes,
    const struct access_filter *filter, struct delete_acls_response_filter_result *result)
{
    const struct access_rules *rules = request->broker->access_rules;
    struct deletion count = { 0 },
                    fill = { .request = request, .writes = writes, .result = result };
    access_rules_match(rules, filter, delete_one, &count);
    result->matching_acls =
        response_array(request, &delete_acls_response_matching_acl_table, count.count);
    if (!result->matching_acls)
        return false;
    access_rules_match(rules, filter, delete_one, &fill);
    result->matching_acls_count = fill.count;
    result->error_message = bytes_of(NULL, 0);
    return !fill.failed;
}

static void delete_attempt(struct request *request)
{
    const struct delete_acls_request *body = request->body;
    struct delete_acls_response *response = request->response;
    struct commit *commit = commit_create(request);
    for (int32_t i = 0; i < body->filters_count; i++) {
        struct access_filter filter = deletion_filter(&body->filters[i]);
        struct delete_acls_response_filter_result *result = &response->filter_results[i];
        result->error_code = check_deletion(&body->filters[i]);
        if (result->error_code) {
            result->error_message = response_error_text(result->error_code);
        } else if (!delete_matching(request, &commit->writes, &filter, result)) {
            commit_drop(commit);
            return;
        }
    }
    request_depends(request, storage_appended_lsn(request->broker->storage));
    int status = commit_run_or_park(commit, delete_attempt);
    if (status >= 0)
        return;
    for (int32_t i = 0; i < response->filter_results_count; i++) {
        response->filter_results[i].matching_acls_count = 0;
        if (response->filter_results[i].error_code)
            continue;
        response->filter_results[i].error_code = request_error_of(status);
        response->filter_results[i].error_message = bytes_text_or_null(change_problem(status));
    }
    request_finish(request);
}

void handle_delete_acls(struct request *request)
{
    const struct delete_acls_request *body = request->body;
    struct delete_acls_response *response = request->response;
    int16_t code;
    struct bytes why;
    response->filter_results =
        response_array(request, &delete_acls_response_filter_result_table, body->filters_count);
    if (!response->filter_results)
        return;
    response->filter_results_count = body->filters_count;
    if (acls_may(request, OPERATION_ALTER, &code, &why)) {
        delete_attempt(request);
        return;
    }
    for (int32_t i = 0; i < response->filter_results_count; i++) {
        response->filter_results[i].error_code = code;
        response->filter_results[i].error_message = why;
    }
    request_finish(request);
}
