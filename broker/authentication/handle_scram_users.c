/*
 * handle_scram_users.c - DescribeUserScramCredentials and AlterUserScramCredentials (version 0),
 * with the rules of Apache Kafka: a request changes each user at most once, and reports the errors
 * of each user separately.
 *
 * One write batch makes all valid changes, and the response waits until it is durable. If the
 * write-ahead log is full, the request waits for space (request_park) and then starts again.
 */
#include "broker/authentication/credentials.h"
#include "broker/persistence/commit.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

/* ---- DescribeUserScramCredentials ---- */

static bool describe_fill(struct request *request,
    struct describe_user_scram_credentials_response_result *row,
    const struct user_credentials *user)
{
    row->credential_infos = response_array(
        request, &describe_user_scram_credentials_response_credential_info_table, SASL_MECHANISMS);
    if (!row->credential_infos)
        return false;
    for (int mechanism = SASL_SCRAM_SHA_256; mechanism < SASL_MECHANISMS; mechanism++) {
        struct describe_user_scram_credentials_response_credential_info *info =
            &row->credential_infos[row->credential_infos_count];
        if (!user->of[mechanism].iterations)
            continue;
        info->mechanism = (int8_t)mechanism;
        info->iterations = user->of[mechanism].iterations;
        row->credential_infos_count++;
    }
    return true;
}

struct describe_visit {
    struct request *request;
    int32_t capacity;
    bool failed;
};

static bool describe_visit(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct describe_visit *visit = context;
    struct describe_user_scram_credentials_response *response = visit->request->response;
    struct user_credentials user;
    if (response->results_count == visit->capacity || !credentials_decode(value, &user))
        return response->results_count < visit->capacity;
    struct describe_user_scram_credentials_response_result *row =
        &response->results[response->results_count++];
    char *name = response_strdup(visit->request, key);
    visit->failed = !name || !describe_fill(visit->request, row, &user);
    if (!visit->failed)
        row->user = bytes_of(name, key.len);
    request_depends(visit->request, lsn);
    return !visit->failed;
}

static void describe_all(struct request *request)
{
    struct describe_user_scram_credentials_response *response = request->response;
    const struct storage *storage = request->broker->storage;
    struct describe_visit visit = { .request = request,
        .capacity = (int32_t)store_size(storage, STORE_USER).entries };
    response->results = response_array(
        request, &describe_user_scram_credentials_response_result_table, visit.capacity);
    if (!response->results)
        return;
    request_depends(request, store_deleted(storage, STORE_USER));
    store_each(storage, STORE_USER, bytes_of("", 0), describe_visit, &visit);
    if (!visit.failed)
        request_finish(request);
}

/* Fill the row of a user that the request names. Returns false if the request has failed. */
static bool describe_one(
    struct request *request, struct describe_user_scram_credentials_response_result *row)
{
    struct user_credentials user;
    uint64_t lsn;
    if (row->error_code)
        return true;
    bool found = credentials_stored(request->broker->storage, row->user, &user, &lsn);
    request_depends(request, lsn);
    if (found)
        return describe_fill(request, row, &user);
    row->error_code = KAFKA_ERROR_RESOURCE_NOT_FOUND;
    row->error_message =
        response_text(request, "Attempt to describe a user credential that does not exist: %.*s",
            (int)row->user.len, (const char *)row->user.data);
    return true;
}

/* Refuse the request. As in Kafka, the response also has a row with the error for each user that
 * the request names. */
static void describe_refuse(struct request *request, int16_t code)
{
    const struct describe_user_scram_credentials_request *body = request->body;
    struct describe_user_scram_credentials_response *response = request->response;
    response->error_code = code;
    response->error_message = response_error_text(code);
    int32_t count = body->users_count > 0 ? body->users_count : 0;
    response->results =
        response_array(request, &describe_user_scram_credentials_response_result_table, count);
    if (!response->results)
        return;
    response->results_count = count;
    for (int32_t i = 0; i < count; i++) {
        response->results[i].error_code = code;
        response->results[i].error_message = response->error_message;
    }
    request_finish(request);
}

void handle_describe_user_scram_credentials(struct request *request)
{
    const struct describe_user_scram_credentials_request *body = request->body;
    struct describe_user_scram_credentials_response *response = request->response;
    struct name_set seen;
    int32_t number;
    if (!request_may_on_cluster(request, OPERATION_DESCRIBE)) {
        describe_refuse(request, KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED);
        return;
    }
    if (body->users_count <= 0) {
        describe_all(request);
        return;
    }
    response->results = response_array(
        request, &describe_user_scram_credentials_response_result_table, body->users_count);
    if (!response->results)
        return;
    if (name_set_init(&seen, &request->arena, (size_t)body->users_count,
            random_u64(request->broker->platform->random), false)) {
        request_fail(request, "DescribeUserScramCredentials: the request has too many users");
        return;
    }
    for (int32_t i = 0; i < body->users_count; i++) {
        struct bytes name = body->users[i].name;
        if (name_set_add(&seen, name, response->results_count, &number, NULL)) {
            response->results[response->results_count++].user = name;
            continue;
        }
        response->results[number].error_code = KAFKA_ERROR_DUPLICATE_RESOURCE;
        response->results[number].error_message = response_text(request,
            "Cannot describe SCRAM credentials for the same user twice in a single request: %.*s",
            (int)name.len, (const char *)name.data);
    }
    for (int32_t i = 0; i < response->results_count; i++)
        if (!describe_one(request, &response->results[i]))
            return;
    request_finish(request);
}

/* ---- AlterUserScramCredentials ---- */

/* Try to commit the changes in request->state: one struct credential_change per response row. */

static void alter_attempt(struct request *request)
{
    struct alter_user_scram_credentials_response *response = request->response;
    struct credential_change *changes = request->state;
    struct commit *commit = commit_create(request);
    for (int32_t i = 0; i < response->results_count; i++) {
        struct alter_user_scram_credentials_response_result *row = &response->results[i];
        const char *why = NULL;
        if (row->error_code == KAFKA_ERROR_DUPLICATE_RESOURCE)
            continue;
        row->error_code =
            credentials_change(request->broker->storage, &commit->writes, &changes[i], &why);
        row->error_message = bytes_text_or_null(why);
    }
    int status = commit_run_or_park(commit, alter_attempt);
    if (status >= 0)
        return;
    for (int32_t i = 0; i < response->results_count; i++)
        if (!response->results[i].error_code)
            response->results[i].error_code = request_error_of(status);
    request_finish(request);
}

/* Change nothing, and send the same error for each user. */
static void alter_refuse(struct request *request, int16_t code)
{
    struct alter_user_scram_credentials_response *response = request->response;
    for (int32_t i = 0; i < response->results_count; i++) {
        response->results[i].error_code = code;
        response->results[i].error_message = response_error_text(code);
    }
    request_finish(request);
}

/* Add a change, or an error if the request already changes this user. */
static void alter_add(
    struct request *request, struct name_set *seen, const struct credential_change *change)
{
    struct alter_user_scram_credentials_response *response = request->response;
    struct credential_change *changes = request->state;
    int32_t number;
    if (name_set_add(seen, change->name, response->results_count, &number, NULL)) {
        changes[response->results_count] = *change;
        response->results[response->results_count++].user = change->name;
        return;
    }
    response->results[number].error_code = KAFKA_ERROR_DUPLICATE_RESOURCE;
    response->results[number].error_message =
        bytes_text("A user credential cannot be altered twice in the same request");
}

void handle_alter_user_scram_credentials(struct request *request)
{
    const struct alter_user_scram_credentials_request *body = request->body;
    struct alter_user_scram_credentials_response *response = request->response;
    int32_t count = body->deletions_count + body->upsertions_count;
    struct name_set seen;
    response->results =
        response_array(request, &alter_user_scram_credentials_response_result_table, count);
    if (!response->results)
        return;
    request->state = request_alloc(request, ((size_t)count + 1) * sizeof(struct credential_change));
    if (!request->state)
        return;
    if (name_set_init(&seen, &request->arena, (size_t)count,
            random_u64(request->broker->platform->random), false)) {
        request_fail(request, "AlterUserScramCredentials: the request has too many users");
        return;
    }
    for (int32_t i = 0; i < body->deletions_count; i++)
        alter_add(request, &seen,
            &(struct credential_change){ .name = body->deletions[i].name,
                .mechanism = body->deletions[i].mechanism,
                .deletes = true });
    for (int32_t i = 0; i < body->upsertions_count; i++)
        alter_add(request, &seen,
            &(struct credential_change){ .name = body->upsertions[i].name,
                .mechanism = body->upsertions[i].mechanism,
                .iterations = body->upsertions[i].iterations,
                .salt = body->upsertions[i].salt,
                .salted_password = body->upsertions[i].salted_password });
    if (request_may_on_cluster(request, OPERATION_ALTER))
        alter_attempt(request);
    else
        alter_refuse(request, KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED);
}
