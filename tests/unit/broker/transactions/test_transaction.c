/* Tests the state machine of one transactional id with scripts. Each line is an event and its
 * expected result.
 *
 *     init [ID EPOCH]          InitProducerId; with ID and EPOCH as a producer recovers (KIP-360)
 *     add|verify ID EPOCH a b  AddPartitionsToTxn of partitions a and b
 *     commit1|abort1 ID EPOCH  EndTxn with transaction version 1
 *     commit2|abort2 ID EPOCH  EndTxn with transaction version 2
 *     late                     the transaction times out
 *
 * The result begins with an error, or with the ID/EPOCH of the response. Then follow the markers
 * that are written, with their ID/EPOCH and partitions, and the new state with its partitions. New
 * producer ids are 100, 101, ... */
#include "broker/transactions/transaction.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "tests/test.h"

enum { PARTITIONS_MAX = 8 };

struct play {
    struct transaction transaction;
    int64_t next_id, now_ms;
    char said[400];
};

static void begin(struct play *play)
{
    *play = (struct play){ .next_id = 100, .now_ms = 1000 };
    transaction_init(&play->transaction, bytes_text("t"));
}

static void end(struct play *play)
{
    transaction_done(&play->transaction);
}

static void say_partitions(struct play *play)
{
    for (size_t i = 0; i < play->transaction.partition_count; i++)
        SAY(play->said, " %c", 'a' + play->transaction.partitions[i].partition);
}

/* Runs one event and writes the result to play->said. */
static void step(struct play *play, struct transaction_event *event)
{
    struct transaction_effects effects;
    event->new_producer_id =
        transaction_needs_producer_id(&play->transaction) ? play->next_id++ : -1;
    transaction_step(&play->transaction, event, play->now_ms++, &effects);
    play->said[0] = '\0';
    if (effects.error)
        SAY(play->said, "%s", error_name(effects.error));
    else
        SAY(play->said, "%lld/%d", (long long)effects.producer_id, effects.epoch);
    cr_assert(!effects.error || (effects.producer_id == -1 && effects.epoch == -1));
    if (effects.marker)
        SAY(play->said,
            ", %s as %lld/%d:", effects.marker == TRANSACTION_COMMIT_MARKER ? "commit" : "abort",
            (long long)play->transaction.now.producer_id, effects.marker_epoch);
    if (effects.marker)
        say_partitions(play);
    if (!effects.changed)
        return;
    struct out stored = { 0 };
    transaction_encode(&play->transaction, event, &effects, &stored);
    transaction_apply(&play->transaction, event, &effects);
    transaction_check(&play->transaction);
    SAY(play->said, ", %s", transaction_state_name(play->transaction.now.state));
    say_partitions(play);
    /* Decoding the stored transaction must give the same transaction. */
    struct transaction restored;
    struct out again = { 0 };
    transaction_init(&restored, bytes_text("t"));
    cr_assert_eq(transaction_decode(&restored, bytes_of(stored.data, stored.len)), 0);
    transaction_encode(&restored, NULL, NULL, &again);
    stored.len = 0;
    transaction_encode(&play->transaction, NULL, NULL, &stored);
    cr_assert(bytes_equal(bytes_of(stored.data, stored.len), bytes_of(again.data, again.len)));
    transaction_done(&restored);
    out_done(&stored);
    out_done(&again);
}

static const struct verb {
    const char *name;
    enum transaction_event_kind kind;
    enum transaction_protocol protocol;
    bool committed;
} verbs[] = {
    { "init", TRANSACTION_INIT, TRANSACTION_V2, false },
    { "add", TRANSACTION_ADD, TRANSACTION_V2, false },
    { "verify", TRANSACTION_VERIFY, TRANSACTION_V1, false },
    { "commit1", TRANSACTION_END, TRANSACTION_V1, true },
    { "abort1", TRANSACTION_END, TRANSACTION_V1, false },
    { "commit2", TRANSACTION_END, TRANSACTION_V2, true },
    { "abort2", TRANSACTION_END, TRANSACTION_V2, false },
    { "late", TRANSACTION_TIMEOUT, TRANSACTION_V2, false },
};

static void play_line(struct play *play, char *line)
{
    struct topic_partition partitions[PARTITIONS_MAX] = { 0 };
    struct transaction_event event = { .producer_id = -1, .epoch = -1, .timeout_ms = 60000 };
    char *expected = strstr(line, " => "), *rest;
    cr_assert_not_null(expected, "%s", line);
    *expected = '\0';
    expected += 4;
    char *word = strtok_r(line, " ", &rest);
    const struct verb *verb = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(verbs); i++)
        if (strcmp(verbs[i].name, word) == 0)
            verb = &verbs[i];
    cr_assert_not_null(verb, "%s", word);
    event.kind = verb->kind;
    event.protocol = verb->protocol;
    event.committed = verb->committed;
    if ((word = strtok_r(NULL, " ", &rest)))
        event.producer_id = atoll(word);
    if ((word = strtok_r(NULL, " ", &rest)))
        event.epoch = (int16_t)atoi(word);
    while ((word = strtok_r(NULL, " ", &rest)))
        partitions[event.partition_count++].partition = word[0] - 'a';
    event.partitions = partitions;
    step(play, &event);
    cr_assert_str_eq(play->said, expected, "%s %lld %d: %s, not %s", verb->name,
        (long long)event.producer_id, event.epoch, play->said, expected);
}

/* Runs lines of "event => result". */
static void play(struct play *play, const char *script)
{
    char *copy = mem_strdup(script), *rest;
    for (char *line = strtok_r(copy, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
        play_line(play, line + strspn(line, " "));
    mem_free(copy);
}

static void play_alone(const char *script)
{
    struct play one;
    begin(&one);
    play(&one, script);
    end(&one);
}

/* KIP-98: the producer adds partitions, and neither a commit nor an abort changes the epoch. */
TEST(transaction, version_1_keeps_the_epoch)
{
    play_alone("init => 100/0, Empty\n"
               "commit1 100 0 => INVALID_TXN_STATE\n"
               "abort1 100 0 => INVALID_TXN_STATE\n"
               "verify 100 0 b => TRANSACTION_ABORTABLE\n"
               "add 100 0 b => 100/0, Ongoing b\n"
               "verify 100 0 b => 100/0\n"
               "verify 100 0 a b => TRANSACTION_ABORTABLE\n"
               "add 100 0 a b => 100/0, Ongoing a b\n"
               "add 100 0 a => 100/0\n"
               "commit1 100 0 => 100/0, commit as 100/0: a b, CompleteCommit\n"
               "commit1 100 0 => 100/0\n"
               "abort1 100 0 => INVALID_TXN_STATE\n"
               "verify 100 0 a => TRANSACTION_ABORTABLE\n"
               "add 100 0 c => 100/0, Ongoing c\n"
               "abort1 100 0 => 100/0, abort as 100/0: c, CompleteAbort\n"
               "abort1 100 0 => 100/0\n"
               "commit1 100 0 => INVALID_TXN_STATE\n");
}

/* KIP-890: each commit or abort raises the epoch, and its markers already have the new epoch. */
TEST(transaction, version_2_raises_the_epoch_at_each_end)
{
    play_alone("init => 100/0, Empty\n"
               "add 100 0 a => 100/0, Ongoing a\n"
               "add 100 0 b => 100/0, Ongoing a b\n"
               "commit2 100 0 => 100/1, commit as 100/1: a b, CompleteCommit\n"
               "add 100 0 a => PRODUCER_FENCED\n"
               "add 100 1 b => 100/1, Ongoing b\n"
               "commit2 100 0 => PRODUCER_FENCED\n"
               "abort2 100 1 => 100/2, abort as 100/2: b, CompleteAbort\n"
               "late => 0/0\n" /* the transaction has already ended: nothing happens */);
}

/* The client repeats EndTxn because the response to the first one was lost. The expected results
 * are those of the table in KIP-890 (see step_end_v2). */
TEST(transaction, repeated_ends_follow_the_table_of_kip_890)
{
    play_alone("init => 100/0, Empty\n"
               "commit2 100 0 => INVALID_TXN_STATE\n"
               "abort2 100 0 => 100/1, abort as 100/1:, CompleteAbort\n"
               "abort2 100 0 => 100/1\n"
               "commit2 100 0 => INVALID_TXN_STATE\n"
               "commit2 100 1 => INVALID_TXN_STATE\n"
               "abort2 100 1 => 100/2, abort as 100/2:, CompleteAbort\n"
               "add 100 2 a => 100/2, Ongoing a\n"
               "commit2 100 2 => 100/3, commit as 100/3: a, CompleteCommit\n"
               "commit2 100 2 => 100/3\n"
               "abort2 100 2 => INVALID_TXN_STATE\n"
               "commit2 100 3 => INVALID_TXN_STATE\n"
               "commit2 100 1 => PRODUCER_FENCED\n"
               "abort2 100 3 => 100/4, abort as 100/4:, CompleteAbort\n"
               "init => 100/5, Empty\n"
               "abort2 100 4 => PRODUCER_FENCED\n"
               "commit2 100 4 => PRODUCER_FENCED\n"
               "commit2 101 5 => INVALID_PRODUCER_ID_MAPPING\n");
}

/* A second producer uses the same transactional id. */
TEST(transaction, new_producer_fences_the_old_one)
{
    play_alone("init => 100/0, Empty\n"
               "add 100 0 a => 100/0, Ongoing a\n"
               "init => CONCURRENT_TRANSACTIONS, abort as 100/1: a, CompleteAbort\n"
               "add 100 0 b => PRODUCER_FENCED\n"
               "verify 100 0 a => PRODUCER_FENCED\n"
               "commit1 100 0 => PRODUCER_FENCED\n"
               "commit2 100 0 => INVALID_TXN_STATE\n" /* looks like a retry after an abort */
               "init => 100/2, Empty\n"
               "add 100 2 a => 100/2, Ongoing a\n"
               "commit2 100 0 => PRODUCER_FENCED\n"
               "commit2 100 2 => 100/3, commit as 100/3: a, CompleteCommit\n");
}

/* EndTxn with the previous epoch is a retry only if the end of a transaction has raised the epoch.
 * Here the InitProducerId of a newer producer raised it, and its EndTxn of version 1 did not. So
 * the old producer must not get the new epoch. */
TEST(transaction, old_producer_is_no_retry_after_an_end_of_version_1)
{
    play_alone("init => 100/0, Empty\n"
               "init => 100/1, Empty\n"
               "add 100 1 a => 100/1, Ongoing a\n"
               "abort1 100 1 => 100/1, abort as 100/1: a, CompleteAbort\n"
               "abort2 100 0 => PRODUCER_FENCED\n"
               "add 100 1 a => 100/1, Ongoing a\n"
               "commit1 100 1 => 100/1, commit as 100/1: a, CompleteCommit\n"
               "commit2 100 0 => PRODUCER_FENCED\n");
}

TEST(transaction, timeout_aborts_and_raises_the_epoch)
{
    play_alone("init => 100/0, Empty\n"
               "add 100 0 a c => 100/0, Ongoing a c\n"
               "late => 100/1, abort as 100/1: a c, CompleteAbort\n"
               "commit1 100 0 => PRODUCER_FENCED\n"
               "commit2 100 0 => INVALID_TXN_STATE\n"
               "abort2 100 0 => 100/1\n" /* this request looks like a retry */
               "add 100 1 a => 100/1, Ongoing a\n");
}

/* KIP-360: a producer recovers from an error with its current epoch, not with an older one. */
TEST(transaction, producer_recovers_with_its_own_epoch_only)
{
    play_alone("init => 100/0, Empty\n"
               "init 100 0 => 100/1, Empty\n"
               "init 100 0 => 100/1, Empty\n" /* a retry, because the response was lost */
               "init 100 1 => 100/2, Empty\n"
               "init 100 0 => PRODUCER_FENCED\n"
               "init 99 2 => PRODUCER_FENCED\n"
               "init => 100/3, Empty\n" /* another producer with the same transactional id */
               "init 100 2 => PRODUCER_FENCED\n"
               "init 100 3 => 100/4, Empty\n"
               "add 100 4 a => 100/4, Ongoing a\n"
               "init 100 4 => CONCURRENT_TRANSACTIONS, abort as 100/5: a, CompleteAbort\n"
               "init 100 4 => 100/5, Empty\n");
}

/* The transactional id has expired, but the client still has its old producer id. */
TEST(transaction, expired_id_accepts_any_producer)
{
    play_alone("init 7 3 => 100/0, Empty\n");
}

/* Sets the producer epoch. The highest epoch, 32767, is reserved for markers that fence a
 * producer. */
static void set_epoch(struct play *play, int16_t epoch)
{
    play->transaction.now.epoch = epoch;
    play->transaction.now.last_epoch = -1;
}

TEST(transaction, exhausted_epoch_gets_a_new_producer_id)
{
    struct play one;
    begin(&one);
    play(&one, "init => 100/0, Empty\n");
    set_epoch(&one, 32765);
    play(&one, "add 100 32765 a => 100/32765, Ongoing a\n"
               "commit2 100 32765 => 100/32766, commit as 100/32766: a, CompleteCommit\n"
               "add 100 32766 a => 100/32766, Ongoing a\n"
               "commit2 100 32766 => 102/0, commit as 100/32767: a, CompleteCommit\n");
    /* The new producer id is 102, not 101: the event "add" was offered 101, but did not need it. */
    play(&one, "commit2 100 32766 => 102/0\n"
               "abort2 100 32766 => INVALID_TXN_STATE\n"
               "add 102 0 a => 102/0, Ongoing a\n"
               "commit2 100 32766 => INVALID_PRODUCER_ID_MAPPING\n"
               "late => 102/1, abort as 102/1: a, CompleteAbort\n");
    set_epoch(&one, 32766);
    play(&one, "add 102 32766 a => 102/32766, Ongoing a\n"
               "late => 104/0, abort as 102/32767: a, CompleteAbort\n"
               "abort2 102 32766 => 104/0\n");
    set_epoch(&one, 32766);
    play(&one, "init => 105/0, Empty\n");
    set_epoch(&one, 32766);
    play(&one, "init 105 32766 => 106/0, Empty\n"
               "init 105 32766 => 106/0, Empty\n" /* a retry, because the response was lost */);
    end(&one);
}

TEST(transaction, start_and_update_times)
{
    struct play one;
    begin(&one);
    play(&one, "init => 100/0, Empty\n");
    cr_assert_eq(one.transaction.now.start_ms, -1);
    cr_assert_eq(one.transaction.now.timeout_ms, 60000);
    play(&one, "add 100 0 a => 100/0, Ongoing a\n");
    int64_t start_ms = one.transaction.now.start_ms;
    cr_assert_eq(start_ms, one.now_ms - 1);
    play(&one, "add 100 0 b => 100/0, Ongoing a b\n");
    cr_assert_eq(one.transaction.now.start_ms, start_ms);
    cr_assert_eq(one.transaction.now.update_ms, one.now_ms - 1);
    play(&one, "commit2 100 0 => 100/1, commit as 100/1: a b, CompleteCommit\n");
    cr_assert_eq(one.transaction.now.start_ms, start_ms,
        "Kafka returns it until the next transaction starts");
    play(&one, "add 100 1 b => 100/1, Ongoing b\n");
    cr_assert_eq(one.transaction.now.start_ms, one.now_ms - 1);
    end(&one);
}

TEST(transaction, damaged_rows_are_refused)
{
    struct play one;
    struct out stored = { 0 };
    begin(&one);
    play(&one, "init => 100/0, Empty\n"
               "add 100 0 a b => 100/0, Ongoing a b\n");
    transaction_encode(&one.transaction, NULL, NULL, &stored);
    for (size_t len = 0; len <= stored.len; len++) {
        struct transaction cut;
        transaction_init(&cut, bytes_text("t"));
        cr_assert_eq(transaction_decode(&cut, bytes_of(stored.data, len)),
            len == stored.len ? 0 : -EBADMSG, "%zu", len);
        transaction_done(&cut);
    }
    for (uint8_t state = 0; state < 9; state++) {
        struct transaction other;
        bool known = state == 0 || state == 1 || state == 4 || state == 5;
        stored.data[1] = state;
        transaction_init(&other, bytes_text("t"));
        cr_assert_eq(transaction_decode(&other, bytes_of(stored.data, stored.len)),
            known ? 0 : -EBADMSG, "state %u", state);
        transaction_done(&other);
    }
    out_done(&stored);
    end(&one);
}
