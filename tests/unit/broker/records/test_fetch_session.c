/* Fetch sessions (KIP-227): tests the cache of sessions alone, and then with requests of
 * clients. */
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#include <limits.h>
#include <stdio.h>

#include "broker/records/fetch_session.h"

/* ---- the cache ----------------------------------------------------------------------------- */

static struct fetch_session *make(
    struct fetch_sessions *sessions, size_t part_count, int64_t now_ms)
{
    struct fetch_session *session = fetch_session_create(sessions, false, part_count, now_ms);
    for (size_t i = 0; session && i < part_count; i++) {
        struct fetch_partition want = { .topic = bytes_text("t"), .asked.partition = (int32_t)i };
        cr_assert_not_null(fetch_session_add(sessions, session, &want));
    }
    return session;
}

TEST(fetch_session, a_full_cache_evicts_as_kafka_does)
{
    struct random random = random_seeded(1);
    struct fetch_sessions sessions;
    const int64_t minute = 60000;
    fetch_sessions_init(&sessions, &random, 3, 1 << 20);
    struct fetch_session *small = make(&sessions, 2, 0), *large = make(&sessions, 5, 0);
    int32_t small_id = small->id, large_id = large->id;
    fetch_session_touch(&sessions, small, minute);
    struct fetch_session *young = make(&sessions, 1, 2 * minute);
    int32_t young_id = young->id;
    /* All sessions are less than two minutes old: none is evicted. */
    cr_assert_null(make(&sessions, 9, 2 * minute));
    fetch_session_touch(&sessions, large, 2 * minute + 1);
    /* Only a session with more partitions may replace the smallest old one. */
    cr_assert_null(make(&sessions, 2, 2 * minute + 2));
    struct fetch_session *larger = make(&sessions, 3, 2 * minute + 2);
    cr_assert_not_null(larger);
    cr_assert_null(fetch_session_find(&sessions, small_id));
    cr_assert_not_null(fetch_session_find(&sessions, young_id));
    /* A session that was unused for more than two minutes is evicted first, whatever its size. */
    fetch_session_touch(&sessions, young, 4 * minute + 2);
    cr_assert_not_null(make(&sessions, 1, 4 * minute + 2));
    cr_assert_null(fetch_session_find(&sessions, large_id));
    cr_assert_eq(sessions.by_id.count, 3);
    cr_assert_eq(sessions.evicted, 2);
    fetch_sessions_done(&sessions);
    cr_assert_eq(sessions.bytes, 0);
}

TEST(fetch_session, partitions_are_found_in_any_order)
{
    struct random random = random_seeded(1);
    struct fetch_sessions sessions;
    const int32_t asked[] = { 0, 1, 3, 2, 7, 3, 0 };
    fetch_sessions_init(&sessions, &random, 1, 1 << 20);
    struct fetch_session *session = make(&sessions, 4, 0);
    struct list *cursor = session->parts.next;
    for (size_t i = 0; i < ARRAY_COUNT(asked); i++) {
        struct fetch_partition want = { .topic = bytes_text("t"), .asked.partition = asked[i] };
        const struct fetch_session_partition *part =
            fetch_session_next_partition(session, &cursor, &want);
        cr_assert_eq(part ? part->want.asked.partition : -1, asked[i] < 4 ? asked[i] : -1);
    }
    fetch_sessions_done(&sessions);
}

TEST(fetch_session, memory_is_limited)
{
    struct random random = random_seeded(1);
    struct fetch_sessions sessions;
    fetch_sessions_init(&sessions, &random, 1000, 4000);
    cr_assert_null(make(&sessions, 100, 0));
    struct fetch_session *session = make(&sessions, 2, 0);
    cr_assert_not_null(session);
    struct fetch_partition want = { .topic = bytes_text("t") };
    int32_t added = 0;
    for (; added < 100; added++) {
        want.asked.partition = 10 + added;
        if (!fetch_session_add(&sessions, session, &want))
            break;
    }
    cr_assert(added > 5 && added < 50, "%d", added);
    cr_assert_leq(sessions.bytes, 4000);
    fetch_session_forget(&sessions, session, bytes_text("t"), NULL, 10);
    cr_assert_not_null(fetch_session_add(&sessions, session, &want));
    fetch_sessions_done(&sessions);
    fetch_sessions_init(&sessions, &random, 0, 4000); /* no slots: no session can be created */
    cr_assert_null(make(&sessions, 1, 0));
    fetch_sessions_done(&sessions);
}

TEST(fetch_session, epochs_wrap_to_1)
{
    cr_assert_eq(fetch_session_next_epoch(0), 1);
    cr_assert_eq(fetch_session_next_epoch(7), 8);
    cr_assert_eq(fetch_session_next_epoch(INT32_MAX), 1);
    cr_assert_eq(fetch_session_next_epoch(-1), -1);
}

/* ---- clients ------------------------------------------------------------------------------- */

/* Build a request for the partitions `first` to `first + count - 1` of a topic, from offset 0. */
static struct fetch_request *wanting(struct client *client, int16_t version, const char *topic,
    int32_t first, int32_t count, int32_t session_id, int32_t session_epoch)
{
    struct fetch_request *request = client_fetch_request(client, topic, 0, 0);
    struct fetch_request_partition *partitions =
        client_alloc(client, (size_t)(count + 1) * sizeof(*partitions));
    for (int32_t i = 0; i < count; i++) {
        partitions[i] = request->topics->partitions[0];
        partitions[i].partition = first + i;
    }
    request->topics->partitions = partitions;
    request->topics->partitions_count = count;
    request->topics_count = count > 0;
    request->max_wait_ms = 0;
    request->session_id = session_id;
    request->session_epoch = session_epoch;
    if (version >= 13)
        request->topics->topic_id = client_topic_id(client, topic);
    return request;
}

static struct fetch_response *go(struct client *client, int16_t version, const char *topic,
    int32_t first, int32_t count, int32_t session_id, int32_t session_epoch)
{
    struct fetch_response *response = client_call(client, API_FETCH, version,
        wanting(client, version, topic, first, count, session_id, session_epoch));
    cr_assert_not_null(response);
    return response;
}

/* Returns the partitions of a response in order: "0 2". */
static const char *told(struct client *client, const struct fetch_response *response)
{
    char *text = client_alloc(client, 64);
    for (int32_t t = 0; t < response->responses_count; t++)
        for (int32_t p = 0; p < response->responses[t].partitions_count; p++)
            (void)snprintf(text + strlen(text), 64 - strlen(text), "%s%d", *text ? " " : "",
                response->responses[t].partitions[p].partition_index);
    return text;
}

static void produce(struct client *client, const char *topic, int32_t partition)
{
    struct bytes batch = client_batch(client, CODEC_NONE, 0, 10);
    cr_assert_eq(client_produce(client, topic, partition, batch)->error_code, 0);
}

TEST(fetch_session, only_changed_partitions_are_in_the_response)
{
    for (int16_t version = 7; version <= 18; version++) {
        struct memory_broker server;
        memory_broker_open(&server, NULL);
        struct client *client = client_connect(&server);
        client_create_topic(client, "t", 3, NULL);
        struct fetch_response *response = go(client, version, "t", 0, 3, 0, 0);
        int32_t id = response->session_id;
        cr_assert_gt(id, 0);
        cr_assert_str_eq(told(client, response), "0 1 2");
        response = go(client, version, "t", 0, 0, id, 1);
        cr_assert_eq(response->error_code, 0);
        cr_assert_eq(response->session_id, id);
        cr_assert_str_eq(told(client, response), "");
        produce(client, "t", 1);
        response = go(client, version, "t", 0, 0, id, 2);
        cr_assert_str_eq(told(client, response), "1");
        cr_assert_eq(response->responses->partitions->high_watermark, 10);
        cr_assert_gt(response->responses->partitions->records.len, 0);
        cr_assert(version >= 13
                      ? uuid_equal(response->responses->topic_id, client_topic_id(client, "t"))
                      : bytes_equal_text(response->responses->topic, "t"));
        /* The fetch offset in the session has not changed, so the client gets the same records
         * again. */
        cr_assert_str_eq(told(client, go(client, version, "t", 0, 0, id, 3)), "1");
        struct fetch_request *request = wanting(client, version, "t", 1, 1, id, 4);
        request->topics->partitions->fetch_offset = 10;
        response = client_call(client, API_FETCH, version, request);
        cr_assert_str_eq(told(client, response), "");
        /* The request adds partitions to the session and removes others. */
        produce(client, "t", 0);
        produce(client, "t", 2);
        request = wanting(client, version, "t", 0, 0, id, 5);
        int32_t forgotten = 0;
        struct fetch_request_forgotten_topic gone = { .topic = bytes_text("t"),
            .topic_id = client_topic_id(client, "t"),
            .partitions = &forgotten,
            .partitions_count = 1 };
        request->forgotten_topics_data = &gone;
        request->forgotten_topics_data_count = 1;
        response = client_call(client, API_FETCH, version, request);
        cr_assert_str_eq(told(client, response), "2");
        cr_assert_str_eq(told(client, go(client, version, "t", 0, 1, id, 6)), "2 0");
        memory_broker_close(&server);
    }
}

TEST(fetch_session, partitions_with_records_move_to_the_end)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 3, NULL);
    for (int32_t p = 0; p < 3; p++)
        produce(client, "t", p);
    struct fetch_response *response = go(client, 12, "t", 0, 3, 0, 0);
    int32_t id = response->session_id;
    /* If a response has room for only one batch, the partitions take turns. */
    static const char *const turns[] = { "0", "1", "2", "0", "1" };
    for (int32_t i = 0; i < 5; i++) {
        struct fetch_request *request = wanting(client, 12, "t", 0, 0, id, 1 + i);
        request->max_bytes = 1;
        response = client_call(client, API_FETCH, 12, request);
        cr_assert_str_eq(
            told(client, response), turns[i], "turn %d: %s", i, told(client, response));
    }
    memory_broker_close(&server);
}

TEST(fetch_session, an_error_and_its_end_are_in_the_response)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct fetch_response *response = go(client, 12, "t", 0, 2, 0, 0);
    int32_t id = response->session_id;
    cr_assert_eq(
        response->responses->partitions[1].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    response = go(client, 12, "t", 0, 0, id, 1);
    cr_assert_str_eq(told(client, response), "1");
    cr_assert_eq(
        response->responses->partitions[0].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    struct create_partitions_request request;
    struct create_partitions_request_topic topic = { bytes_text("t"), 2, NULL, -1 };
    codec_defaults(&create_partitions_request_message, &request);
    request.topics = &topic;
    request.topics_count = 1;
    struct create_partitions_response *grown =
        client_call(client, API_CREATE_PARTITIONS, 3, &request);
    cr_assert_eq(grown->results->error_code, 0);
    response = go(client, 12, "t", 0, 0, id, 2);
    cr_assert_str_eq(told(client, response), "1");
    cr_assert_eq(response->responses->partitions[0].error_code, 0);
    cr_assert_str_eq(told(client, go(client, 12, "t", 0, 0, id, 3)), "");
    memory_broker_close(&server);
}

TEST(fetch_session, wrong_session_ids_and_epochs_are_refused)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    int32_t id = go(client, 12, "t", 0, 1, 0, 0)->session_id;
    static const struct {
        /* id: 0 stands for a wrong id, -1 for the id of the session */
        int32_t id, epoch;
        int16_t version, code;
    } rows[] = {
        { 0, 1, 12, KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND },
        { 0, 1, 7, KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND },
        { -1, 2, 12, KAFKA_ERROR_INVALID_FETCH_SESSION_EPOCH },
        { -1, INT_MAX, 12, KAFKA_ERROR_INVALID_FETCH_SESSION_EPOCH },
        { -1, -2, 12, KAFKA_ERROR_INVALID_FETCH_SESSION_EPOCH },
        { -1, 1, 13, KAFKA_ERROR_FETCH_SESSION_TOPIC_ID_ERROR },
        { -1, 1, 12, 0 },
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        int32_t wanted = rows[i].id < 0 ? id : id == 5 ? 6 : 5;
        struct fetch_response *response =
            go(client, rows[i].version, "t", 0, 0, wanted, rows[i].epoch);
        cr_assert_eq(response->error_code, rows[i].code, "row %zu: %d", i, response->error_code);
        cr_assert_eq(response->session_id, rows[i].code ? 0 : id);
        cr_assert_eq(response->responses_count, 0);
    }
    /* A full fetch removes the session that it names. With the final epoch (-1) it creates no new
     * session. */
    int32_t other = go(client, 12, "t", 0, 1, id, 0)->session_id;
    cr_assert(other != 0 && other != id);
    cr_assert_eq(
        go(client, 12, "t", 0, 0, id, 2)->error_code, KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND);
    struct fetch_response *response = go(client, 12, "t", 0, 1, other, -1);
    cr_assert_eq(response->session_id, 0);
    cr_assert_str_eq(told(client, response), "0");
    cr_assert_eq(server.broker->fetch_sessions->by_id.count, 0);
    memory_broker_close(&server);
}

TEST(fetch_session, a_session_without_partitions_is_removed)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    int32_t id = go(client, 12, "t", 0, 1, 0, 0)->session_id, zero = 0;
    struct fetch_request *request = wanting(client, 12, "t", 0, 0, id, 1);
    struct fetch_request_forgotten_topic gone = {
        .topic = bytes_text("t"), .partitions = &zero, .partitions_count = 1
    };
    request->forgotten_topics_data = &gone;
    request->forgotten_topics_data_count = 1;
    struct fetch_response *response = client_call(client, API_FETCH, 12, request);
    cr_assert_eq(response->error_code, 0);
    cr_assert_eq(response->session_id, 0);
    cr_assert_eq(server.broker->fetch_sessions->by_id.count, 0);
    memory_broker_close(&server);
}

TEST(fetch_session, the_session_is_evicted_while_its_fetch_waits)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server), *other = client_connect(&server);
    client_create_topic(client, "t", 2, NULL);
    for (int how = 0; how < 2; how++) {
        int32_t id = go(client, 12, "t", 0, 2, 0, 0)->session_id;
        struct fetch_request *request = wanting(client, 12, "t", 0, 0, id, 1);
        request->max_wait_ms = 1000;
        request->min_bytes = 1 << 20;
        (void)client_send(client, API_FETCH, 12, request);
        memory_broker_run(&server, 100);
        if (how == 0)
            (void)go(other, 12, "t", 0, 0, id, -1); /* ends the session */
        else
            /* continues the session */
            cr_assert_eq(go(other, 12, "t", 0, 0, id, 2)->error_code, 0);
        struct fetch_response *response = client_receive(client, API_FETCH, 12);
        cr_assert_eq(response->error_code, how ? KAFKA_ERROR_INVALID_FETCH_SESSION_EPOCH : 0);
        cr_assert_eq(response->session_id, how ? id : 0);
        cr_assert_str_eq(told(client, response), how ? "" : "0 1");
    }
    memory_broker_close(&server);
}

TEST(fetch_session, with_0_slots_every_fetch_is_full)
{
    struct memory_broker server;
    memory_broker_open(
        &server, (const char *[]){ "max.incremental.fetch.session.cache.slots=1", NULL });
    struct client *client = client_connect(&server), *other = client_connect(&server);
    client_create_topic(client, "t", 2, NULL);
    cr_assert_gt(go(client, 12, "t", 0, 2, 0, 0)->session_id, 0);
    struct fetch_response *response = go(other, 12, "t", 0, 2, 0, 0);
    cr_assert_eq(response->session_id, 0);
    cr_assert_str_eq(told(other, response), "0 1");
    memory_broker_close(&server);
}
