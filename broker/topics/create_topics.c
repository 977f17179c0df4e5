/*
 * See create_topics.h.
 *
 * As in Kafka, two topics may not have names that differ only in '.' and '_'. Names without these
 * characters need no check. For the first new name that has such a character, create_topics_add
 * builds a set of all existing names with '.' or '_'. Later names are checked against the same set.
 */
#include "broker/topics/create_topics.h"

#include <errno.h>

#include "broker/internal_topics/internal_topics.h"
#include "broker/quotas/quotas.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "protocol/kafka/error.h"

static bool create_topics_can_collide(struct bytes name)
{
    return memchr(name.data, '.', name.len) || memchr(name.data, '_', name.len);
}

static int create_topics_fold_names(struct create_topics *creation)
{
    struct request *request = creation->request;
    struct storage *storage = request->broker->storage;
    size_t count = 0;
    for (struct topic *t = storage_topic_next(storage, NULL); t; t = storage_topic_next(storage, t))
        count += create_topics_can_collide(bytes_text(t->name));
    int error = name_set_init(&creation->folded, &request->arena, count + creation->topics_max,
        random_u64(request->broker->platform->random), true);
    if (error)
        return error;
    int32_t number;
    for (struct topic *t = storage_topic_next(storage, NULL); t; t = storage_topic_next(storage, t))
        if (create_topics_can_collide(bytes_text(t->name)))
            (void)name_set_add(&creation->folded, bytes_text(t->name), 0, &number, NULL);
    creation->folded_ready = true;
    return 0;
}

/* Sets `ret_code` and the message if the name collides with that of another topic. Returns false if
 * the request has failed. */
static bool create_topics_check_collision(
    struct create_topics *creation, struct bytes name, int16_t *ret_code, struct bytes *ret_message)
{
    if (!create_topics_can_collide(name))
        return true;
    if (!creation->folded_ready && create_topics_fold_names(creation)) {
        request_fail(creation->request, "no memory to compare the names of all topics");
        return false;
    }
    int32_t number;
    struct bytes other;
    if (name_set_add(&creation->folded, name, 0, &number, &other))
        return true;
    *ret_message = response_text(creation->request,
        "topic '%.*s' collides with '%.*s': names that differ only in '.' and '_' may not both "
        "exist",
        (int)name.len, name.data, (int)other.len, other.data);
    *ret_code = KAFKA_ERROR_INVALID_TOPIC_EXCEPTION;
    return true;
}

bool create_topics_check_limits(
    struct request *request, int64_t in_request, int64_t more, struct bytes *ret_message)
{
    if (in_request + more > CREATE_TOPICS_PARTITIONS_MAX) {
        *ret_message = response_text(
            request, "one request may create at most %d partitions", CREATE_TOPICS_PARTITIONS_MAX);
        return false;
    }
    if ((int64_t)storage_log_count(request->broker->storage) + in_request + more >
        BROKER_PARTITIONS_MAX) {
        *ret_message = response_text(
            request, "this broker may have at most %d partitions", BROKER_PARTITIONS_MAX);
        return false;
    }
    return true;
}

static int16_t create_topics_append(
    struct create_topics *creation, struct new_topic *topic, struct bytes *ret_message)
{
    struct request *request = creation->request;
    struct broker *broker = request->broker;
    if (!creation->commit)
        creation->commit = commit_create(request);
    topic->id = uuid_random(broker->platform->random);
    int error = write_batch_create_topic(&creation->commit->writes, broker->storage, topic->name,
        &topic->id, topic->partitions, topic->entries, topic->entry_count);
    if (!error)
        return 0;
    int16_t code = error == -EEXIST ? KAFKA_ERROR_TOPIC_ALREADY_EXISTS : request_error_of(error);
    *ret_message = response_error_text(code);
    return code;
}

/* Checks the name and the limits. Returns a Kafka error code. */
static int16_t create_topics_check(
    struct create_topics *creation, const struct new_topic *topic, struct bytes *ret_message)
{
    struct request *request = creation->request;
    const char *fault = topic_name_fault(topic->name);
    if (fault) {
        *ret_message = bytes_text(fault);
        return KAFKA_ERROR_INVALID_TOPIC_EXCEPTION;
    }
    if (topic_name_is_reserved(topic->name)) {
        *ret_message =
            bytes_text("the name __cluster_metadata is reserved for Kafka's controllers");
        return KAFKA_ERROR_INVALID_REQUEST;
    }
    if (internal_topics_show(request->broker->internal_topics, topic->name) ||
        response_topic(request, topic->name, NULL)) {
        *ret_message = response_text(
            request, "topic '%.*s' already exists", (int)topic->name.len, topic->name.data);
        return KAFKA_ERROR_TOPIC_ALREADY_EXISTS;
    }
    if (!create_topics_check_limits(request, creation->partitions, topic->partitions, ret_message))
        return KAFKA_ERROR_POLICY_VIOLATION;
    return 0;
}

bool create_topics_add(struct create_topics *creation, struct new_topic *topic, int16_t *ret_code,
    struct bytes *ret_message)
{
    *ret_message = bytes_of(NULL, 0);
    *ret_code = create_topics_check(creation, topic, ret_message);
    if (*ret_code)
        return true;
    if (!create_topics_check_collision(creation, topic->name, ret_code, ret_message))
        return false;
    if (!*ret_code && !quotas_allow_mutation(creation->request, topic->partitions)) {
        *ret_code = KAFKA_ERROR_THROTTLING_QUOTA_EXCEEDED;
        *ret_message = response_error_text(*ret_code);
    }
    if (!*ret_code && !creation->validate_only)
        *ret_code = create_topics_append(creation, topic, ret_message);
    if (!*ret_code)
        creation->partitions += topic->partitions;
    return true;
}
