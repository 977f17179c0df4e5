/*
 * handle_describe_topic_partitions.c - DescribeTopicPartitions, version 0 (KIP-966): returns the
 * same topics and partitions as Metadata, but sorted by name and in pages.
 *
 * Without topics in the request all topics are described. A requested topic that does not exist
 * gets an error. Topics that the client may not describe do not count towards the page size. If the
 * request names such a topic, each page reports TOPIC_AUTHORIZATION_FAILED for it until the cursor
 * has passed its name.
 *
 * A page has at least one partition. ResponsePartitionLimit in the request and
 * max.request.partition.size.limit of the broker both limit the number of its partitions.
 * NextCursor is the first partition of the next page; the client sends it back. A cursor must name
 * a requested topic.
 */
#include <stdlib.h>

#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

struct page {
    struct request *request;
    int32_t *self; /* the replica list of every partition: the id of this node */
    int32_t room;  /* number of partitions that still fit on the page */
    bool full;
};

static bool page_may_describe(const struct page *page, struct bytes name)
{
    return request_may_quietly(page->request, OPERATION_DESCRIBE, ACCESS_TOPIC, name);
}

static int describe_partitions_compare(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Ends the page. The next page will begin with this partition. */
static void page_set_next(struct page *page, struct bytes name, int32_t partition)
{
    struct describe_topic_partitions_response *response = page->request->response;
    struct describe_topic_partitions_response_cursor *cursor =
        request_alloc(page->request, sizeof(*cursor));
    if (!cursor)
        return;
    cursor->topic_name = name;
    cursor->partition_index = partition;
    response->next_cursor = cursor;
    page->full = true;
}

static bool page_fill_partitions(struct page *page, const struct topic *topic, int32_t first,
    struct describe_topic_partitions_response_topic *row)
{
    struct request *request = page->request;
    int32_t count = topic->log_count > first ? topic->log_count - first : 0;
    if (count > page->room)
        count = page->room;
    row->partitions =
        response_array(request, &describe_topic_partitions_response_partition_table, count);
    if (!row->partitions)
        return false;
    row->partitions_count = count;
    for (int32_t i = 0; i < count; i++) {
        struct describe_topic_partitions_response_partition *partition = &row->partitions[i];
        partition->partition_index = first + i;
        partition->leader_id = request->broker->config->node_id;
        partition->leader_epoch = topic->logs[first + i]->leader_epoch;
        partition->replica_nodes = partition->isr_nodes = page->self;
        partition->replica_nodes_count = partition->isr_nodes_count = 1;
        partition->eligible_leader_replicas_count = partition->last_known_elr_count = 0;
    }
    page->room -= count;
    if (first + count < topic->log_count)
        page_set_next(page, row->name, first + count);
    return true;
}

/* Adds a topic. Returns false if the request has failed. */
static bool page_fill_topic(struct page *page, struct bytes name, int32_t first)
{
    struct request *request = page->request;
    struct describe_topic_partitions_response *response = request->response;
    struct describe_topic_partitions_response_topic *row =
        &response->topics[response->topics_count++];
    struct topic *topic = response_topic(request, name, NULL);
    row->name = name;
    row->is_internal = topic_name_is_internal(name);
    row->topic_authorized_operations = request_operations(request, ACCESS_TOPIC, row->name);
    if (!topic) {
        row->error_code = topic_name_fault(name) ? KAFKA_ERROR_INVALID_TOPIC_EXCEPTION
                                                 : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
        return true;
    }
    row->topic_id = topic->id;
    return page_fill_partitions(page, topic, first, row);
}

static bool page_fill(struct page *page, const struct bytes *names, int32_t count)
{
    const struct describe_topic_partitions_request *body = page->request->body;
    for (int32_t i = 0; i < count && !page->full; i++) {
        if (!page_may_describe(page, names[i]))
            continue;
        if (page->room == 0) {
            page_set_next(page, names[i], 0);
            break;
        }
        bool resumed = body->cursor && bytes_equal(names[i], body->cursor->topic_name);
        if (!page_fill_topic(page, names[i], resumed ? body->cursor->partition_index : 0))
            return false;
    }
    return true;
}

/* Adds the requested topics that the client may not describe. */
static void page_fill_refused(struct page *page, const struct bytes *names, int32_t count)
{
    struct describe_topic_partitions_response *response = page->request->response;
    for (int32_t i = 0; i < count; i++) {
        if (request_may(page->request, OPERATION_DESCRIBE, ACCESS_TOPIC, names[i]))
            continue;
        struct describe_topic_partitions_response_topic *row =
            &response->topics[response->topics_count++];
        row->name = names[i];
        row->error_code = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    }
}

/* Returns the requested names from the cursor on, sorted and without duplicates. Returns NULL if
 * the request has failed. */
static struct bytes *page_requested_names(struct request *request, int32_t *ret_count)
{
    const struct describe_topic_partitions_request *body = request->body;
    struct bytes *names = request_alloc(request, (size_t)body->topics_count * sizeof(*names));
    int32_t count = 0, kept = 0;
    if (!names)
        return NULL;
    for (int32_t i = 0; i < body->topics_count; i++)
        if (!body->cursor || bytes_compare(body->topics[i].name, body->cursor->topic_name) >= 0)
            names[count++] = body->topics[i].name;
    qsort(names, (size_t)count, sizeof(*names), describe_partitions_compare);
    for (int32_t i = 0; i < count; i++)
        if (i == 0 || !bytes_equal(names[i], names[kept - 1]))
            names[kept++] = names[i];
    *ret_count = kept;
    return names;
}

/* Returns the names of the topics that the client may describe, starting at the cursor. Lists as
 * many as can fit on the page, plus one for the next cursor. Returns NULL if the request has
 * failed. */
static struct bytes *page_all_names(const struct page *page, int32_t *ret_count)
{
    struct request *request = page->request;
    const struct describe_topic_partitions_request *body = request->body;
    struct storage *storage = request->broker->storage;
    size_t most = storage_topic_count(storage);
    if (most > (size_t)page->room + 1)
        most = (size_t)page->room + 1;
    struct bytes *names = request_alloc(request, most * sizeof(*names));
    int32_t count = 0;
    request_depends(request, storage_deletion_lsn(storage));
    for (struct topic *t = storage_topic_next(storage, NULL); names && t && (size_t)count < most;
         t = storage_topic_next(storage, t)) {
        if (body->cursor && bytes_compare(bytes_text(t->name), body->cursor->topic_name) < 0)
            continue;
        if (!page_may_describe(page, bytes_text(t->name)))
            continue;
        char *name = response_strdup(request, bytes_text(t->name));
        if (!name)
            return NULL;
        names[count++] = bytes_text(name);
    }
    *ret_count = count;
    return names;
}

/* Responds with INVALID_REQUEST for every requested topic. */
static void describe_partitions_refuse(struct request *request)
{
    const struct describe_topic_partitions_request *body = request->body;
    struct describe_topic_partitions_response *response = request->response;
    response->topics_count = body->topics_count;
    for (int32_t i = 0; i < body->topics_count; i++) {
        response->topics[i].name = body->topics[i].name;
        response->topics[i].error_code = KAFKA_ERROR_INVALID_REQUEST;
    }
    request_finish(request);
}

static bool page_cursor_is_valid(struct request *request, const struct bytes *names, int32_t count)
{
    const struct describe_topic_partitions_request *body = request->body;
    if (!body->cursor)
        return true;
    bool asked =
        body->topics_count == 0 || (count > 0 && bytes_equal(names[0], body->cursor->topic_name));
    return asked && body->cursor->partition_index >= 0;
}

void handle_describe_topic_partitions(struct request *request)
{
    const struct describe_topic_partitions_request *body = request->body;
    struct describe_topic_partitions_response *response = request->response;
    struct page page = { .request = request, .room = body->response_partition_limit };
    int32_t most = request->broker->config->partitions_per_response_max, count = 0;
    if (page.room > most)
        page.room = most;
    if (page.room < 1)
        page.room = 1;
    page.self = request_alloc(request, sizeof(*page.self));
    struct bytes *names = body->topics_count == 0 ? page_all_names(&page, &count)
                                                  : page_requested_names(request, &count);
    if (!page.self || !names)
        return;
    *page.self = request->broker->config->node_id;
    response->topics = response_array(request, &describe_topic_partitions_response_topic_table,
        count > body->topics_count ? count : body->topics_count);
    if (!response->topics)
        return;
    if (!page_cursor_is_valid(request, names, count)) {
        describe_partitions_refuse(request);
    } else if (page_fill(&page, names, count)) {
        page_fill_refused(&page, names, count);
        request_finish(request);
    }
}
