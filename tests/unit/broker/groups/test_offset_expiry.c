/*
 * Expiry of committed offsets and of groups, in virtual time. The retention time is one minute, and
 * the broker looks for expired offsets every second (a pass). The expected behaviour is that of
 * Apache Kafka 4.3, unless a test names a difference.
 */
#include "broker/groups/offset_expiry.h"

#include <stdio.h>

#include "broker/groups/group_coordinator.h"
#include "broker/persistence/commit.h"
#include "broker/persistence/state_limit.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

enum { SECOND = 1000, MINUTE = 60000 };

static struct memory_broker server;
static struct client *client;

static const char *const options[] = { "offsets.retention.minutes=1",
    "offsets.retention.check.interval.ms=1000", "group.initial.rebalance.delay.ms=0",
    "group.consumer.max.session.timeout.ms=1800000", "group.consumer.session.timeout.ms=1800000",
    NULL };

static const char *const seldom[] = { "offsets.retention.minutes=1",
    "offsets.retention.check.interval.ms=120000", NULL };

static void begin_with(const char *const *with)
{
    memory_broker_open(&server, with);
    client = client_connect(&server);
    client_create_topic(client, "t", 4, NULL);
    client_create_topic(client, "u", 4, NULL);
}

static void begin(void)
{
    begin_with(options);
}

enum life { RUNS, STOPS, IS_KILLED, LOSES_POWER, LIVES };

/* End the broker as `life` says, and start it again. With RUNS the broker continues to run. */
static void live(enum life life)
{
    if (life == RUNS)
        return;
    if (life == STOPS)
        memory_broker_stop(&server);
    else
        memory_broker_crash(&server, life == LOSES_POWER);
    memory_broker_start(&server, options);
    client = client_connect(&server);
}

static void pass(int64_t ms)
{
    memory_broker_run(&server, ms);
    if (!client->connection) /* the broker closed the idle connection */
        client = client_connect(&server);
}

/* ---- offsets ------------------------------------------------------------------------------- */

struct who {
    const char *member;
    int32_t generation;
};
static const struct who nobody = { "", -1 };

static int16_t commit_as(const char *group, struct who who, int16_t version, int64_t retention_ms,
    const char *topic, int32_t partition)
{
    struct offset_commit_request request;
    struct offset_commit_request_topic wanted;
    struct offset_commit_request_partition part;
    codec_defaults(&offset_commit_request_message, &request);
    struct_defaults(&offset_commit_request_topic_table, &wanted);
    struct_defaults(&offset_commit_request_partition_table, &part);
    part.partition_index = partition;
    part.committed_offset = 5;
    part.committed_metadata = bytes_text("note");
    wanted.name = bytes_text(topic);
    wanted.partitions = &part;
    wanted.partitions_count = 1;
    request.group_id = bytes_text(group);
    request.member_id = bytes_text(who.member);
    request.generation_id_or_member_epoch = who.generation;
    request.retention_time_ms = retention_ms;
    request.topics = &wanted;
    request.topics_count = 1;
    struct offset_commit_response *response =
        client_call(client, API_OFFSET_COMMIT, version, &request);
    return response->topics->partitions->error_code;
}

static void commit(const char *group, const char *topic, int32_t partition)
{
    cr_assert_eq(commit_as(group, nobody, 8, -1, topic, partition), 0);
}

static void commit_for(const char *group, int32_t partition, int64_t retention_ms)
{
    for (int16_t version = 2; version <= 4; version++)
        cr_assert_eq(commit_as(group, nobody, version, retention_ms, "t", partition), 0);
}

static bool has(const char *group, const char *topic, int32_t partition)
{
    struct committed_offset offset;
    uint64_t lsn;
    const struct topic *found = storage_topic(server.broker->storage, bytes_text(topic));
    bool there = found && group_coordinator_get_offset(server.broker->groups, bytes_text(group),
                              &found->id, partition, &offset, &lsn);
    cr_assert(!there || (offset.offset == 5 && bytes_equal_text(offset.metadata, "note")));
    return there;
}

static bool is_there(const char *group)
{
    return group_coordinator_find(server.broker->groups, bytes_text(group)) != NULL;
}

/* Return an OffsetFetch request for all offsets of the group. */
static struct offset_fetch_request *fetch_request(const char *group)
{
    struct offset_fetch_request *request = client_alloc(client, sizeof(*request));
    struct offset_fetch_request_group *row = client_alloc(client, sizeof(*row));
    codec_defaults(&offset_fetch_request_message, request);
    struct_defaults(&offset_fetch_request_group_table, row);
    row->group_id = bytes_text(group);
    row->topics_count = -1;
    request->groups = row;
    request->groups_count = 1;
    return request;
}

static int32_t topics_told(const char *group)
{
    struct offset_fetch_response *response =
        client_call(client, API_OFFSET_FETCH, 8, fetch_request(group));
    cr_assert_eq(response->groups->error_code, 0);
    return response->groups->topics_count;
}

/* ---- members ------------------------------------------------------------------------------- */

/* Let a classic member join as the only member of the group, so that it is the leader. It
 * subscribes to `topic`; if `metadata` is set, it sends this text instead of a subscription. */
static struct who join(const char *group, const char *type, const char *topic, const char *metadata)
{
    struct join_group_request request;
    struct join_group_request_protocol protocol = { .name = bytes_text("range") };
    struct consumer_protocol_subscription subscription;
    struct bytes name = bytes_text(topic);
    struct out out = { 0 };
    codec_defaults(&consumer_protocol_subscription_message, &subscription);
    subscription.topics = &name;
    subscription.topics_count = 1;
    be_put16(out_add(&out, 2), 1);
    cr_assert_eq(
        codec_encode(&consumer_protocol_subscription_message, 1, &subscription, &out, NULL), 0);
    protocol.metadata = metadata ? bytes_text(metadata) : bytes_of(out.data, out.len);
    codec_defaults(&join_group_request_message, &request);
    request.group_id = bytes_text(group);
    request.session_timeout_ms = 30 * MINUTE;
    request.rebalance_timeout_ms = 3 * MINUTE;
    request.protocol_type = bytes_text(type);
    request.protocols = &protocol;
    request.protocols_count = 1;
    struct join_group_response *response = client_call(client, API_JOIN_GROUP, 3, &request);
    cr_assert_eq(response->error_code, 0);
    out_done(&out);
    char *id = client_alloc(client, response->member_id.len + 1);
    memcpy(id, response->member_id.data, response->member_id.len);
    return (struct who){ id, response->generation_id };
}

static void sync_up(const char *group, struct who who)
{
    struct sync_group_request request;
    codec_defaults(&sync_group_request_message, &request);
    request.group_id = bytes_text(group);
    request.generation_id = who.generation;
    request.member_id = bytes_text(who.member);
    struct sync_group_response *response = client_call(client, API_SYNC_GROUP, 3, &request);
    cr_assert_eq(response->error_code, 0);
}

static struct who member(const char *group, const char *type, const char *topic)
{
    struct who who = join(group, type, topic, NULL);
    sync_up(group, who);
    return who;
}

static void leave(const char *group, const char *member_id)
{
    struct leave_group_request request;
    codec_defaults(&leave_group_request_message, &request);
    request.group_id = bytes_text(group);
    request.member_id = bytes_text(member_id);
    struct leave_group_response *response = client_call(client, API_LEAVE_GROUP, 2, &request);
    cr_assert_eq(response->error_code, 0);
}

/* Send a heartbeat of the consumer protocol. Returns the member epoch. */
static int32_t beat(const char *group, int32_t epoch, const char *topic, const char *regex)
{
    struct consumer_group_heartbeat_request request;
    struct bytes name = bytes_text(topic);
    codec_defaults(&consumer_group_heartbeat_request_message, &request);
    request.group_id = bytes_text(group);
    request.member_id = bytes_text("m");
    request.member_epoch = epoch;
    if (epoch == 0) {
        request.rebalance_timeout_ms = MINUTE;
        request.subscribed_topic_names = &name;
        request.subscribed_topic_names_count = regex ? 0 : 1;
        request.topic_partitions_count = 0;
    }
    if (epoch == 0 && regex)
        request.subscribed_topic_regex = bytes_text(regex);
    struct consumer_group_heartbeat_response *response =
        client_call(client, API_CONSUMER_GROUP_HEARTBEAT, 1, &request);
    cr_assert_eq(response->error_code, 0, "%d", response->error_code);
    return response->member_epoch;
}

/* ---- groups without members ---------------------------------------------------------------- */

TEST(expiry, simple_consumer_offsets_expire_after_their_commit)
{
    for (enum life life = RUNS; life < LIVES; life++) {
        begin();
        commit("g", "t", 0);
        pass(30 * SECOND);
        commit("g", "t", 1);
        pass(29 * SECOND);
        cr_assert(has("g", "t", 0) && has("g", "t", 1));
        pass(3 * SECOND);
        cr_assert(!has("g", "t", 0) && has("g", "t", 1));
        live(life);
        cr_assert(!has("g", "t", 0) && has("g", "t", 1));
        pass(26 * SECOND);
        commit("g", "t", 1); /* a new commit restarts the retention */
        pass(58 * SECOND);
        cr_assert(has("g", "t", 1) && is_there("g"));
        pass(4 * SECOND);
        cr_assert(!has("g", "t", 1) && !is_there("g"));
        cr_assert_eq(topics_told("g"), 0);
        live(life);
        cr_assert(!has("g", "t", 1) && !is_there("g"));
        memory_broker_close(&server);
    }
}

TEST(expiry, retention_time_of_the_commit_overrides_the_setting)
{
    for (enum life life = RUNS; life < LIVES; life++) {
        begin();
        commit_for("g", 0, 5 * SECOND);
        commit_for("g", 1, 2 * MINUTE);
        commit_for("g", 2, INT64_MAX);
        commit_for("g", 3, -1);
        commit_for("h", 0, INT64_MIN);
        commit_for("h", 1, 0);
        live(life);
        pass(3 * SECOND);
        cr_assert(has("g", "t", 0) && !has("h", "t", 0) && !has("h", "t", 1) && !is_there("h"));
        pass(4 * SECOND);
        cr_assert(!has("g", "t", 0) && has("g", "t", 1) && has("g", "t", 2) && has("g", "t", 3));
        pass(MINUTE);
        cr_assert(has("g", "t", 1) && has("g", "t", 2) && !has("g", "t", 3));
        live(life);
        pass(50 * SECOND);
        cr_assert(has("g", "t", 1));
        pass(12 * SECOND);
        cr_assert(!has("g", "t", 1) && has("g", "t", 2));
        commit("g", "t", 2); /* without retention_time_ms: the retention of the broker applies */
        pass(63 * SECOND);
        cr_assert(!is_there("g"));
        memory_broker_close(&server);
    }
}

TEST(expiry, group_without_members_and_offsets_is_deleted)
{
    begin();
    struct who who = member("g", "consumer", "t");
    pass(5 * MINUTE);
    cr_assert(is_there("g"), "it has a member");
    leave("g", who.member);
    (void)beat("c", 0, "t", NULL);
    (void)beat("c", -1, "t", NULL);
    cr_assert(is_there("g") && is_there("c"));
    pass(2 * SECOND);
    cr_assert(!is_there("g") && !is_there("c"));
    live(LOSES_POWER);
    cr_assert(!is_there("g") && !is_there("c"));
    memory_broker_close(&server);
}

TEST(expiry, group_with_unused_member_ids_stays)
{
    begin();
    struct join_group_request request;
    struct join_group_request_protocol protocol = { bytes_text("range"), bytes_text("") };
    codec_defaults(&join_group_request_message, &request);
    request.group_id = bytes_text("g");
    request.session_timeout_ms = 10 * SECOND;
    request.rebalance_timeout_ms = MINUTE;
    request.protocol_type = bytes_text("consumer");
    request.protocols = &protocol;
    request.protocols_count = 1;
    struct join_group_response *response = client_call(client, API_JOIN_GROUP, 7, &request);
    cr_assert_eq(response->error_code, KAFKA_ERROR_MEMBER_ID_REQUIRED);
    pass(5 * SECOND);
    cr_assert(is_there("g"));
    pass(7 * SECOND);
    cr_assert(!is_there("g"), "it did not come");
    memory_broker_close(&server);
}

/* ---- groups with members ------------------------------------------------------------------- */

TEST(expiry, offsets_of_subscribed_topics_stay)
{
    for (enum life life = RUNS; life < LIVES; life++) {
        begin();
        commit("g", "t", 0);
        commit("g", "u", 0);
        (void)member("g", "consumer", "t");
        live(life);
        pass(50 * SECOND);
        cr_assert(has("g", "u", 0));
        pass(20 * SECOND);
        cr_assert(has("g", "t", 0) && !has("g", "u", 0) && is_there("g"));
        pass(5 * MINUTE);
        cr_assert(has("g", "t", 0), "it is read");
        memory_broker_close(&server);
    }
}

TEST(expiry, retention_begins_when_the_last_member_leaves)
{
    for (enum life life = RUNS; life < LIVES; life++) {
        begin();
        struct who who = member("g", "consumer", "t");
        cr_assert_eq(commit_as("g", who, 8, -1, "t", 0), 0);
        pass(3 * MINUTE);
        leave("g", who.member);
        pass(30 * SECOND);
        live(life);
        pass(20 * SECOND);
        /* an administrator commits an offset: its retention begins now, although the group is
         * already empty */
        commit("g", "t", 1);
        pass(8 * SECOND);
        cr_assert(has("g", "t", 0) && has("g", "t", 1));
        live(life);
        pass(5 * SECOND);
        cr_assert(!has("g", "t", 0) && has("g", "t", 1) && is_there("g"));
        pass(MINUTE);
        cr_assert(!is_there("g"));
        memory_broker_close(&server);
    }
}

/* This differs from Kafka, which deletes the new offset at once if the group has been empty for
 * longer than the retention time. */
TEST(expiry, new_commit_to_an_empty_group_gets_full_retention)
{
    for (enum life life = RUNS; life < LIVES; life++) {
        begin();
        struct who who = member("g", "consumer", "t");
        leave("g", who.member);
        commit_for("g", 0, 10 * MINUTE); /* this offset keeps the group from being deleted */
        pass(3 * MINUTE);
        live(life);
        commit("g", "t", 1);
        pass(55 * SECOND);
        cr_assert(has("g", "t", 0) && has("g", "t", 1));
        pass(7 * SECOND);
        cr_assert(has("g", "t", 0) && !has("g", "t", 1) && is_there("g"));
        memory_broker_close(&server);
    }
}

TEST(expiry, other_protocol_types_expire_after_the_last_member)
{
    begin();
    struct who who = member("g", "connect", "t");
    cr_assert_eq(commit_as("g", who, 8, -1, "t", 0), 0);
    pass(3 * MINUTE);
    cr_assert(has("g", "t", 0), "it has members");
    leave("g", who.member);
    pass(57 * SECOND);
    cr_assert(has("g", "t", 0));
    pass(5 * SECOND);
    cr_assert(!is_there("g"));
    memory_broker_close(&server);
}

TEST(expiry, offsets_stay_while_subscriptions_are_unknown)
{
    begin();
    (void)member("connect", "connect", "t");
    (void)join("rebalances", "consumer", "t", NULL);
    /* the metadata "x" of this member is not a subscription */
    sync_up("unreadable", join("unreadable", "consumer", "t", "x"));
    static const char *const groups[] = { "connect", "rebalances", "unreadable" };
    for (int i = 0; i < 3; i++) {
        struct uuid id = storage_topic(server.broker->storage, bytes_text("u"))->id;
        struct committed_offset offset = { .offset = 5,
            .leader_epoch = -1,
            .commit_ms = clock_wall_ms(server.broker->platform->clock),
            .metadata = bytes_text("note") };
        struct commit *commit_of = commit_create_background(server.broker);
        committed_offset_put(&commit_of->writes, bytes_text(groups[i]), &id, 0, &offset);
        cr_assert_eq(commit_run(commit_of), 0);
    }
    pass(2 * MINUTE); /* the rebalance timeout is three minutes */
    cr_assert(has("rebalances", "u", 0));
    cr_assert(has("connect", "u", 0) && has("unreadable", "u", 0));
    pass(3 * MINUTE);
    cr_assert(!is_there("rebalances"), "it came to nothing, and a minute ago");
    cr_assert(has("connect", "u", 0) && has("unreadable", "u", 0));
    memory_broker_close(&server);
}

TEST(expiry, consumer_protocol_offsets_expire_unless_subscribed)
{
    for (int by_regex = 0; by_regex < 2; by_regex++) {
        for (enum life life = RUNS; life < LIVES; life++) {
            begin();
            int32_t epoch = beat("g", 0, "t", by_regex ? "t.*" : NULL);
            struct who who = { "m", epoch };
            cr_assert_eq(commit_as("g", who, 9, -1, "t", 0), 0);
            cr_assert_eq(commit_as("g", who, 9, -1, "u", 0), 0);
            live(life);
            pass(57 * SECOND);
            cr_assert(has("g", "t", 0) && has("g", "u", 0));
            pass(5 * SECOND);
            cr_assert(has("g", "t", 0) && !has("g", "u", 0));
            pass(MINUTE);
            cr_assert(has("g", "t", 0));
            (void)beat("g", -1, "t", NULL);
            pass(2 * SECOND);
            cr_assert(!has("g", "t", 0) && !is_there("g"), "its commit is old enough");
            live(life);
            cr_assert(!has("g", "t", 0) && !is_there("g"));
            memory_broker_close(&server);
        }
    }
}

TEST(expiry, share_groups_never_expire)
{
    struct share_group_heartbeat_request request;
    struct bytes name = bytes_text("t");
    begin();
    codec_defaults(&share_group_heartbeat_request_message, &request);
    request.group_id = bytes_text("s");
    request.member_id = bytes_text("m");
    request.subscribed_topic_names = &name;
    request.subscribed_topic_names_count = 1;
    for (int32_t epoch = 0; epoch >= -1; epoch--) {
        request.member_epoch = epoch;
        struct share_group_heartbeat_response *response =
            client_call(client, API_SHARE_GROUP_HEARTBEAT, 1, &request);
        cr_assert_eq(response->error_code, 0);
    }
    pass(5 * MINUTE);
    cr_assert(is_there("s"));
    memory_broker_close(&server);
}

TEST(expiry, offsets_of_deleted_topics_are_deleted)
{
    struct delete_topics_request request;
    struct bytes name = bytes_text("u");
    begin();
    /* the offsets of this group do not expire, because its subscriptions are unknown */
    (void)member("connect", "connect", "t");
    struct uuid id = storage_topic(server.broker->storage, name)->id;
    commit("g", "t", 0);
    commit("g", "u", 0);
    codec_defaults(&delete_topics_request_message, &request);
    request.topic_names = &name;
    request.topic_names_count = 1;
    request.timeout_ms = 1000;
    struct delete_topics_response *response = client_call(client, API_DELETE_TOPICS, 5, &request);
    cr_assert_eq(response->responses[0].error_code, 0);
    struct committed_offset offset;
    uint64_t lsn;
    memory_broker_run(&server, 100);
    cr_assert(!group_coordinator_get_offset(
        server.broker->groups, bytes_text("g"), &id, 0, &offset, &lsn));
    cr_assert(has("g", "t", 0));
    memory_broker_close(&server);
}

/* ---- transactions -------------------------------------------------------------------------- */

static int64_t producer_begin(void)
{
    struct init_producer_id_request request;
    codec_defaults(&init_producer_id_request_message, &request);
    request.transactional_id = bytes_text("tx");
    request.transaction_timeout_ms = 10 * MINUTE;
    struct init_producer_id_response *response =
        client_call(client, API_INIT_PRODUCER_ID, 4, &request);
    cr_assert_eq(response->error_code, 0);
    return response->producer_id;
}

static void commit_in(int64_t producer_id, const char *group, int32_t partition_index)
{
    struct txn_offset_commit_request request;
    struct txn_offset_commit_request_topic topic;
    struct txn_offset_commit_request_partition partition;
    codec_defaults(&txn_offset_commit_request_message, &request);
    struct_defaults(&txn_offset_commit_request_topic_table, &topic);
    struct_defaults(&txn_offset_commit_request_partition_table, &partition);
    partition.partition_index = partition_index;
    partition.committed_offset = 5;
    partition.committed_metadata = bytes_text("note");
    topic.name = bytes_text("t");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    request.transactional_id = bytes_text("tx");
    request.group_id = bytes_text(group);
    request.producer_id = producer_id;
    request.topics = &topic;
    request.topics_count = 1;
    struct txn_offset_commit_response *response =
        client_call(client, API_TXN_OFFSET_COMMIT, 5, &request);
    cr_assert_eq(response->topics->partitions->error_code, 0);
}

static void producer_end(int64_t producer_id, bool committed)
{
    struct end_txn_request request;
    codec_defaults(&end_txn_request_message, &request);
    request.transactional_id = bytes_text("tx");
    request.producer_id = producer_id;
    request.committed = committed;
    struct end_txn_response *response = client_call(client, API_END_TXN, 4, &request);
    cr_assert_eq(response->error_code, 0);
}

TEST(expiry, pending_transaction_offsets_keep_offset_and_group)
{
    for (int committed = 0; committed < 2; committed++) {
        for (enum life life = RUNS; life < LIVES; life++) {
            begin();
            commit("g", "t", 0);
            commit("g", "t", 1);
            commit("h", "t", 0);
            int64_t producer = producer_begin();
            commit_in(producer, "g", 1);
            commit_in(producer, "h", 3);
            live(life);
            pass(2 * MINUTE);
            cr_assert(!has("g", "t", 0) && has("g", "t", 1), "it waits for an end");
            cr_assert(!has("h", "t", 0) && is_there("h"));
            pass(MINUTE);
            cr_assert(has("g", "t", 1) && is_there("h"));
            producer_end(producer, committed);
            cr_assert_eq(has("h", "t", 3), committed);
            /* the retention begins with the commit request, not with the end of the transaction */
            pass(2 * SECOND);
            cr_assert(!is_there("g") && !is_there("h"));
            memory_broker_close(&server);
        }
    }
}

/* ---- clocks -------------------------------------------------------------------------------- */

TEST(expiry, a_wrong_wall_clock_expires_nothing_early)
{
    begin();
    commit("g", "t", 0);
    commit_for("g", 1, MINUTE);
    struct who who = member("c", "consumer", "t");
    cr_assert_eq(commit_as("c", who, 8, -1, "t", 0), 0);
    leave("c", who.member);
    sim_jump(&server.sim, -(int64_t)10 * MINUTE);
    pass(9 * MINUTE);
    cr_assert(has("g", "t", 0) && has("g", "t", 1) && has("c", "t", 0));
    /* set the wall clock to a time before 1970 */
    sim_jump(&server.sim, -clock_wall_ms(server.broker->platform->clock) - MINUTE);
    commit("g", "t", 2);
    commit_for("g", 3, INT64_MAX);
    pass(30 * SECOND);
    cr_assert(has("g", "t", 0) && has("g", "t", 1) && has("c", "t", 0) && has("g", "t", 2));
    sim_jump(&server.sim, INT64_C(1800000000000));
    pass(30 * SECOND);
    cr_assert(has("g", "t", 0) && has("g", "t", 1) && has("c", "t", 0) && has("g", "t", 2));
    pass(10 * MINUTE);
    cr_assert(!has("g", "t", 0) && !has("g", "t", 1) && !has("g", "t", 2) && !is_there("c"));
    cr_assert(has("g", "t", 3));
    memory_broker_close(&server);
}

TEST(expiry, largest_settings_do_not_overflow)
{
    /* 71583 minutes are a little more than 2^32 ms */
    static const char *const large[] = { "offsets.retention.minutes=71583",
        "offsets.retention.check.interval.ms=1000", NULL };
    static const char *const largest[] = { "offsets.retention.minutes=2147483647",
        "offsets.retention.check.interval.ms=1000", NULL };
    static const char *const rare[] = { "offsets.retention.minutes=1",
        "offsets.retention.check.interval.ms=9223372036854775807", NULL };
    begin_with(large);
    commit("g", "t", 0);
    pass(5 * MINUTE);
    cr_assert(has("g", "t", 0));
    memory_broker_close(&server);
    begin_with(largest);
    commit("g", "t", 0);
    pass(MINUTE);
    sim_suspend(&server.sim, INT64_C(100) * 365 * 86400000);
    pass(5 * SECOND);
    cr_assert(has("g", "t", 0));
    memory_broker_close(&server);
    begin_with(rare);
    commit("g", "t", 0);
    pass(10 * MINUTE);
    cr_assert(has("g", "t", 0), "there was no look");
    memory_broker_close(&server);
}

/* ---- many offsets, and faults -------------------------------------------------------------- */

static bool count_group(void *context, struct group *group)
{
    (void)group;
    ++*(size_t *)context;
    return true;
}

static size_t group_count(void)
{
    size_t count = 0;
    group_coordinator_each(server.broker->groups, count_group, &count);
    return count;
}

static bool count_one(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    (void)key;
    (void)value;
    (void)lsn;
    ++*(size_t *)context;
    return true;
}

static size_t offset_count(void)
{
    size_t count = 0;
    store_each(server.broker->storage, STORE_OFFSET, bytes_of("", 0), count_one, &count);
    return count;
}

/* Create `groups` groups with one offset each, and the group "many" with `many` offsets. Every
 * `stay`-th offset of "many" expires later than the others; if `stay` is 0, none does. */
static void fill(int groups, int32_t many, int32_t stay)
{
    int64_t now_ms = clock_wall_ms(server.broker->platform->clock);
    struct uuid id = storage_topic(server.broker->storage, bytes_text("t"))->id;
    struct commit *commit_of = commit_create_background(server.broker);
    struct committed_offset offset = {
        .offset = 5, .commit_ms = now_ms, .metadata = bytes_text("note")
    };
    for (int i = 0; i < groups; i++) {
        char name[20];
        (void)snprintf(name, sizeof(name), "group-%d", i);
        committed_offset_put(&commit_of->writes, bytes_text(name), &id, 0, &offset);
    }
    for (int32_t i = 0; i < many; i++) {
        offset.expire_ms = stay && i % stay == 0 ? now_ms + 5 * MINUTE : 0;
        committed_offset_put(&commit_of->writes, bytes_text("many"), &id, i, &offset);
    }
    cr_assert_eq(commit_run(commit_of), 0);
}

TEST(expiry, large_passes_work_in_small_pieces)
{
    for (int32_t stay = 0; stay <= 3; stay += 3) {
        size_t most = 0, before, now;
        begin_with(seldom);
        fill(3 * EXPIRY_VISITS_MAX, 4 * EXPIRY_VISITS_MAX + 7, stay);
        pass(2 * MINUTE - memory_broker_now_ms(&server) - SECOND);
        before = offset_count();
        cr_assert_eq(before, 7 * EXPIRY_VISITS_MAX + 7);
        int64_t until = memory_broker_now_ms(&server) + 4 * SECOND;
        while (memory_broker_now_ms(&server) < until) {
            (void)memory_broker_step(&server);
            now = offset_count();
            most = before - now > most ? before - now : most;
            before = now;
        }
        cr_assert(most > 0 && most <= EXPIRY_VISITS_MAX, "%zu at once", most);
        cr_assert_eq(before, stay ? 4 * EXPIRY_VISITS_MAX / 3 + 3 : 0, "%zu are left", before);
        cr_assert_eq(group_count(), stay ? 1 : 0);
        live(LOSES_POWER);
        cr_assert_eq(offset_count(), before);
        cr_assert_eq(group_count(), stay ? 1 : 0);
        pass(5 * MINUTE);
        cr_assert_eq(offset_count() + group_count(), 0);
        memory_broker_close(&server);
    }
}

TEST(expiry, one_pass_deletes_a_group_of_many_pieces)
{
    begin_with(seldom);
    fill(0, 2 * EXPIRY_VISITS_MAX, 0);
    pass(2 * MINUTE - memory_broker_now_ms(&server) + SECOND);
    cr_assert_eq(offset_count() + group_count(), 0);
    memory_broker_close(&server);
}

/* After a crash in the middle of a pass, the next pass completes the deletion. */
TEST(expiry, crash_during_a_pass_keeps_unexpired_offsets)
{
    size_t partly = 0;
    for (int steps = 1; steps < 60; steps += 7) {
        begin_with(seldom);
        fill(2500, 1500, 2);
        pass(2 * MINUTE - memory_broker_now_ms(&server) - SECOND);
        int64_t until = memory_broker_now_ms(&server) + 2 * SECOND;
        while (memory_broker_now_ms(&server) < until && offset_count() == 4000)
            (void)memory_broker_step(&server);
        for (int i = 0; i < steps; i++)
            (void)memory_broker_step(&server);
        live(steps % 2 ? LOSES_POWER : IS_KILLED);
        size_t left = offset_count();
        cr_assert(left >= 750 && left <= 4000);
        cr_assert_geq(group_count(), 1);
        partly += left > 750 && left < 4000;
        pass(3 * SECOND);
        cr_assert_eq(offset_count(), 750);
        cr_assert_eq(group_count(), 1);
        cr_assert(has("many", "t", 0) && !has("many", "t", 1));
        memory_broker_close(&server);
    }
    cr_assert_gt(partly, 3, "%zu crashes were in the midst of it", partly);
}

TEST(expiry, pass_waits_while_the_log_is_full)
{
    begin_with(seldom);
    commit("g", "t", 0);
    pass(2 * MINUTE - memory_broker_now_ms(&server) - 1);
    client_fill_log(&server);
    /* the event loop of the broker does not run meanwhile */
    sim_run_until(&server.sim, (2 * MINUTE + 10) * CLOCK_NS_PER_MS);
    cr_assert(has("g", "t", 0) && is_there("g"));
    pass(10 * SECOND);
    cr_assert(!has("g", "t", 0) && !is_there("g"));
    memory_broker_close(&server);
}

TEST(expiry, fetch_waits_until_the_deletion_is_durable)
{
    begin();
    commit("g", "t", 0);
    pass(59 * SECOND);
    while (has("g", "t", 0))
        /* the event loop of the broker does not run, so the log is not written yet */
        (void)sim_step(&server.sim);
    uint64_t lsn = store_deleted(server.broker->storage, STORE_OFFSET);
    cr_assert(!storage_is_durable(server.broker->storage, lsn));
    (void)client_send(client, API_OFFSET_FETCH, 8, fetch_request("g"));
    struct offset_fetch_response *response;
    memory_broker_run(&server, 0);
    cr_assert(!storage_is_durable(server.broker->storage, lsn));
    cr_assert_null(client_poll(client, API_OFFSET_FETCH, 8), "told too early");
    while (!(response = client_poll(client, API_OFFSET_FETCH, 8)))
        (void)memory_broker_step(&server);
    cr_assert_eq(response->groups->topics_count, 0);
    cr_assert(storage_is_durable(server.broker->storage, lsn));
    memory_broker_close(&server);
}

/* ---- limits --------------------------------------------------------------------------------- */

TEST(expiry, groups_without_members_are_unloaded)
{
    begin_with(seldom);
    struct group_coordinator *coordinator = server.broker->groups;
    commit("g", "t", 0);
    (void)member("c", "consumer", "t");
    pass(SECOND);
    cr_assert_null(group_coordinator_find_loaded(coordinator, bytes_text("g")));
    cr_assert_not_null(group_coordinator_find_loaded(coordinator, bytes_text("c")));
    cr_assert_not_null(group_coordinator_find(coordinator, bytes_text("g")));
    cr_assert_eq(group_count(), 2);
    pass(SECOND);
    cr_assert_null(group_coordinator_find_loaded(coordinator, bytes_text("g")));
    memory_broker_close(&server);
}

/* When the memory limit is reached, new groups are refused with an error that clients do not retry.
 * The broker logs a warning before that. Existing groups continue to work. */
TEST(expiry, new_groups_are_refused_at_the_memory_limit)
{
    enum { LEN = 30000, SHARE = 67108864 / STATE_LIMIT_DENOMINATOR * STATE_LIMIT_NUMERATOR };
    char *id = mem_alloc(LEN + 1);
    int warned_at = 0, count = 0;
    begin_with((const char *[]){ "memory.limit=67108864", "offsets.retention.minutes=1",
        "offsets.retention.check.interval.ms=50000", NULL });
    memset(id, 'x', LEN);
    id[LEN] = '\0';
    for (int16_t code = 0; !code; count += !code) {
        (void)snprintf(id, 12, "%08d", count);
        id[strlen(id)] = 'x';
        code = commit_as(id, nobody, 8, -1, "t", 0);
        cr_assert(code == 0 || code == KAFKA_ERROR_POLICY_VIOLATION, "%d", code);
        if (!warned_at && server.sim.said[LOG_WARNING])
            warned_at = count;
    }
    cr_assert(count > SHARE / LEN * 9 / 10 && count <= SHARE / LEN + 1, "%d groups", count);
    cr_assert(warned_at > count / 2 && warned_at < count * 4 / 5, "after %d groups", warned_at);
    cr_assert_eq(server.sim.said[LOG_WARNING], 1);
    cr_assert_eq(server.sim.said[LOG_ERROR], 1);
    id[0] = '0';
    (void)snprintf(id, 12, "%08d", 0);
    id[strlen(id)] = 'x';
    commit(id, "t", 0);
    pass(2 * MINUTE);
    commit("new", "t", 0);
    mem_free(id);
    memory_broker_close(&server);
}

/* ---- format on disk ------------------------------------------------------------------------ */

TEST(expiry, old_row_format_has_no_expiry_time)
{
    static const uint8_t old[] = { 5, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 7, 0, 0, 0, 0, 0,
        0, 0, 'n', 'o', 't', 'e' };
    struct committed_offset offset;
    struct out value = { 0 };
    cr_assert(committed_offset_decode(bytes_of(old, sizeof(old)), &offset));
    cr_assert(offset.offset == 5 && offset.leader_epoch == -1 && offset.commit_ms == 7 &&
              offset.expire_ms == 0 && bytes_equal_text(offset.metadata, "note"));
    committed_offset_value(&value, &offset);
    cr_assert(bytes_equal(bytes_of(value.data, value.len), bytes_of(old, sizeof(old))),
        "without a time of its own it is written as it was");
    value.len = 0;
    offset.expire_ms = 9;
    committed_offset_value(&value, &offset);
    cr_assert(committed_offset_decode(bytes_of(value.data, value.len), &offset));
    cr_assert(offset.offset == 5 && offset.leader_epoch == -1 && offset.commit_ms == 7 &&
              offset.expire_ms == 9 && bytes_equal_text(offset.metadata, "note"));
    for (size_t len = 0; len < value.len - 4; len++)
        cr_assert(!committed_offset_decode(bytes_of(value.data, len), &offset), "%zu", len);
    out_done(&value);
}
