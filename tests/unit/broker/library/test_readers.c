/* Tests the descriptor of a reader, and how long its position is kept. */
#include <netdb.h>
#include <poll.h>
#include <unistd.h>

#include "tests/unit/broker/library/library_test.h"

/* Each call returns when the broker has nothing left to do. Positions are kept for an hour. */
static const char *const manual[] = { "log.dirs=:memory:", "clock=manual",
    "clock.start.ms=1700000000000", "offsets.retention.minutes=60",
    "offsets.retention.check.interval.ms=60000", NULL };
static const char *const group[] = { "group.id=g", NULL };

static bool is_readable(const millrace_reader *reader)
{
    struct pollfd ready = { .fd = millrace_reader_fd(reader), .events = POLLIN };
    return poll(&ready, 1, 0) == 1;
}

/* Read as an event loop does. */
static void expect_event(millrace_reader *reader, const char *values)
{
    cr_assert(is_readable(reader), "%s", values);
    expect(reader, 0, values);
    expect(reader, 0, "");
    cr_assert(!is_readable(reader));
}

TEST(readers, the_descriptor_wakes_for_a_new_topic)
{
    static const char *const resets[] = { "auto.offset.reset=earliest",
        "auto.offset.reset=latest" };
    for (size_t i = 0; i < ARRAY_COUNT(resets); i++) {
        millrace_broker *broker = open_with(manual, NULL);
        millrace_reader *reader = reader_of(broker, posts, LIST(resets[i]));
        expect_event(reader, "");
        put(broker, "other", "k", "other");
        cr_assert(!is_readable(reader));
        put(broker, "posts", "k", "new");
        expect_event(reader, "new");
        ask(broker, "DELETE /v1/topics/posts", NULL);
        expect(reader, 0, "");
        put(broker, "posts", "k", "again");
        expect_event(reader, "again");
        millrace_reader_close(reader);
        cr_assert_eq(millrace_close(broker, NULL), 0);
    }
}

/* Send CreatePartitions (version 0), so that `posts` has two partitions. */
static void add_partition(const millrace_broker *broker)
{
    static const char request[] = "\0\0\0\x22\0\x25\0\0\0\0\0\1\0\0"          /* size and header */
                                  "\0\0\0\1\0\5posts\0\0\0\2\xff\xff\xff\xff" /* the topic */
                                  "\0\0\x7f\0"; /* the timeout; the last NUL is validate_only */
    struct addrinfo hints = { .ai_socktype = SOCK_STREAM }, *address;
    char response[100];
    cr_assert_eq(
        getaddrinfo("127.0.0.1", strchr(millrace_address(broker), ':') + 1, &hints, &address), 0);
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    cr_assert_eq(connect(fd, address->ai_addr, address->ai_addrlen), 0);
    cr_assert_eq(write(fd, request, sizeof(request)), sizeof(request));
    cr_assert(read(fd, response, sizeof(response)) > 0);
    (void)close(fd);
    freeaddrinfo(address);
}

TEST(readers, the_descriptor_wakes_for_a_new_partition)
{
    millrace_broker *broker =
        open_with(LIST(manual[0], manual[1], "listeners=PLAINTEXT://127.0.0.1:0"), NULL);
    ask(broker, "POST /v1/topics", "{\"name\": \"posts\", \"partitions\": 1}");
    millrace_reader *reader = reader_of(broker, posts, LIST("auto.offset.reset=latest"));
    expect_event(reader, "");
    add_partition(broker);
    mr_out record = {
        .size = sizeof(record), .flags = MR_OUT_PARTITION, .partition = 1, .value = TEXT("new")
    };
    millrace_unit unit = { .size = sizeof(unit), .topics = posts, .records = &record, .count = 1 };
    cr_assert_eq(millrace_commit(broker, &unit, -1, NULL), 0);
    expect_event(reader, "new");
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

static void store_position(millrace_broker *broker, millrace_reader *reader)
{
    millrace_unit unit = { .size = sizeof(unit), .reader = reader };
    cr_assert_eq(millrace_commit(broker, &unit, -1, NULL), 0);
}

TEST(readers, a_position_at_the_latest_offset_is_stored_without_records)
{
    millrace_broker *broker = open_with(manual, NULL);
    put(broker, "posts", "k", "before");
    millrace_reader *reader =
        reader_of(broker, posts, LIST("group.id=g", "auto.offset.reset=latest"));
    store_position(broker, reader);
    millrace_reader_close(reader);
    put(broker, "posts", "k", "between");
    reader = reader_of(broker, posts, LIST("group.id=g", "auto.offset.reset=latest"));
    expect(reader, 0, "between");
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

/* ---- expiry ---------------------------------------------------------------------------------- */

static void pass_minutes(millrace_broker *broker, int64_t minutes)
{
    cr_assert_eq(millrace_pass(broker, minutes * 60000, NULL), 0);
}

static millrace_broker *copy_at(millrace_broker *broker, const char *start)
{
    millrace_options options = { .size = sizeof(options),
        .config = LIST(manual[0], manual[1], start, manual[3], manual[4]),
        .copy_of = broker };
    millrace_broker *copy;
    cr_assert_eq(millrace_open(&copy, &options, NULL), 0);
    return copy;
}

/* Return whether the group has its position. This looks at a copy, because a reader holds it. */
static bool has_position(millrace_broker *broker)
{
    millrace_broker *copy = copy_at(broker, manual[2]);
    millrace_reader *reader = reader_of(copy, posts, group);
    const mr_rec *records;
    int count = millrace_read(reader, &records, 0, NULL);
    cr_assert(count >= 0);
    millrace_reader_close(reader);
    cr_assert_eq(millrace_close(copy, NULL), 0);
    return count == 0;
}

/* Return an open reader that has stored its position after the only record. */
static millrace_reader *reader_with_position(millrace_broker *broker)
{
    put(broker, "posts", "k", "one");
    millrace_reader *reader = reader_of(broker, posts, group);
    expect(reader, 0, "one");
    store_position(broker, reader);
    return reader;
}

/* Expect that the position expires an hour from now, and close the broker. */
static void expect_expiry_in_an_hour(millrace_broker *broker)
{
    pass_minutes(broker, 59);
    cr_assert(has_position(broker));
    pass_minutes(broker, 3);
    cr_assert(!has_position(broker));
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(readers, retention_of_a_position_begins_when_the_reader_is_closed)
{
    millrace_broker *broker = open_with(manual, NULL);
    millrace_reader *reader = reader_with_position(broker);
    pass_minutes(broker, 200);
    millrace_reader_close(reader);
    pass_minutes(broker, 50);
    millrace_reader_close(reader_of(broker, posts, group)); /* also one that stores nothing */
    expect_expiry_in_an_hour(broker);
}

TEST(readers, a_reader_of_other_topics_or_groups_keeps_no_position)
{
    millrace_broker *broker = open_with(manual, NULL);
    millrace_reader *readers[] = { reader_of(broker, LIST("other"), group),
        reader_of(broker, posts, LIST("group.id=other")), reader_of(broker, posts, NULL) };
    millrace_reader_close(reader_with_position(broker));
    expect_expiry_in_an_hour(broker);
    for (size_t i = 0; i < ARRAY_COUNT(readers); i++)
        millrace_reader_close(readers[i]);
}

TEST(readers, retention_begins_after_a_restart_if_the_reader_was_open)
{
    static const char *const ends[] = { "{\"end\": \"kill\"}", "{\"end\": \"power\"}", NULL };
    for (size_t i = 0; i < 2 * ARRAY_COUNT(ends); i++) {
        millrace_broker *broker = open_with(manual, NULL);
        millrace_reader *reader = reader_with_position(broker);
        if (i % 2) { /* the open reader has never stored a position */
            millrace_reader_close(reader);
            reader = reader_of(broker, posts, group);
        }
        pass_minutes(broker, 200);
        if (ends[i / 2])
            ask(broker, "POST /v1/faults", ends[i / 2]);
        millrace_stop(broker);
        (void)millrace_wait(broker, -1, NULL);
        expect_expiry_in_an_hour(copy_at(broker, "clock.start.ms=1700086400000")); /* a day later */
        millrace_reader_close(reader);
        (void)millrace_close(broker, NULL);
    }
}
