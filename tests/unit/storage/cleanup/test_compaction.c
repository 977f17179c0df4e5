/* Tests compaction.h with complete logs in a storage on the test platform. */
#include "storage/cleanup/compaction.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/record.h"
#include "storage/storage_internal.h"
#include "tests/test.h"
#include "tests/unit/storage/storage_test.h"

enum { KEYS = 20 };

/* A compacted log and the expected values of its keys. */
struct trial {
    struct storage_test test;
    struct log *log;
    /* the last value written for each key; -1: a tombstone; 0: nothing was written */
    int64_t value[KEYS];
    int64_t next;
    int64_t producer_id; /* producer of the next records; -1: none */
};

static void config_set(struct trial *trial, const char *name, const char *key, const char *value)
{
    struct write_batch writes;
    struct topic *topic = storage_topic(trial->test.storage, bytes_text(name));
    char keys[2][64], values[2][64];
    (void)snprintf(keys[0], 64, "cleanup.policy");
    (void)snprintf(values[0], 64, "compact");
    (void)snprintf(keys[1], 64, "%s", key);
    (void)snprintf(values[1], 64, "%s", value);
    bool policy = strcmp(key, "cleanup.policy") == 0;
    struct topic_config_entry entries[] = { { keys[1], values[1] }, { keys[0], values[0] } };
    write_batch_init(&writes, write_batch_done);
    cr_assert_eq(
        write_batch_set_topic_config(&writes, trial->test.storage, topic, entries, policy ? 1 : 2),
        0);
    cr_assert_eq(log_commit(trial->test.storage, &writes), 0);
    storage_test_settle(&trial->test);
}

static void setup(struct trial *trial)
{
    *trial = (struct trial){ .producer_id = -1 };
    storage_test_setup(&trial->test);
    trial->test.config.defaults.segment_bytes = 4096;
    trial->test.config.defaults.file_delete_delay_ms = 0;
    trial->test.config.defaults.min_cleanable_dirty_ratio = 0;
    trial->test.config.checkpoint_ms = 500;
    trial->test.config.cleaner.backoff_ms = 1000;
    trial->test.config.writeback_age_ms = 100;
}

static void open_topic(struct trial *trial)
{
    storage_test_open(&trial->test);
    trial->log =
        topic_log(storage_test_create(&trial->test, "t", 1, "cleanup.policy", "compact"), 0);
}

static void begin(struct trial *trial)
{
    setup(trial);
    open_topic(trial);
}

static void log_again(struct trial *trial)
{
    trial->log = storage_test_log(&trial->test, "t", 0);
}

static void reopen(struct trial *trial)
{
    storage_test_reopen(&trial->test);
    log_again(trial);
}

/* Builds a batch with one record for `offset`: a new value for the key, or a tombstone. */
static struct out batch_of(struct trial *trial, int key, bool tombstone, int64_t offset)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    struct batch_builder builder = { 0 };
    struct out batch = { 0 };
    char text[16], value[200];
    int len = snprintf(text, sizeof(text), "key%d", key);
    int value_len = snprintf(value, sizeof(value), "%" PRId64, ++trial->next);
    memset(value + value_len, ' ', sizeof(value) - (size_t)value_len);
    if (trial->producer_id >= 0) {
        options.producer_id = trial->producer_id;
        options.producer_epoch = 0;
        options.base_sequence = (int32_t)offset;
    }
    struct record_view record = { .timestamp = trial->test.platform.wall_ms,
        .key = bytes_of(text, (size_t)len),
        .value = tombstone ? bytes_of(NULL, 0) : bytes_of(value, sizeof(value)) };
    batch_builder_begin(&builder, &options);
    cr_assert_eq(batch_builder_append(&builder, &record), 0);
    cr_assert_eq(batch_builder_finish(&builder, NULL, &batch), 0);
    batch_builder_done(&builder);
    trial->value[key] = tombstone ? -1 : trial->next;
    return batch;
}

/* Writes a record for each of `count` keys from `key` on, in one write batch. */
static void write_keys(struct trial *trial, int key, int count, bool tombstone)
{
    struct write_test writes = { 0 };
    struct out batches[KEYS];
    write_batch_init(&writes.writes, NULL);
    writes.writes.acks = 1;
    for (int i = 0; i < count; i++) {
        batches[i] = batch_of(trial, key + i, tombstone, trial->log->end_offset + i);
        write_batch_append(&writes.writes, trial->log, bytes_of(batches[i].data, batches[i].len));
    }
    write_test_commit(&trial->test, &writes);
    cr_assert_eq(writes.status, 0);
    for (int i = 0; i < count; i++)
        out_done(&batches[i]);
    storage_test_wait(&trial->test, &writes.done);
    write_test_end(&writes);
}

static void write_key(struct trial *trial, int key, bool tombstone)
{
    write_keys(trial, key, 1, tombstone);
}

static void write_round(struct trial *trial, int count)
{
    for (; count > 0; count -= KEYS)
        write_keys(trial, 0, count < KEYS ? count : KEYS, false);
}

static void pass(struct trial *trial, int64_t ms)
{
    storage_test_pass(&trial->test, ms);
}

/* Advances the clock in one step, and only then runs everything that is due. */
static void pass_at_once(struct trial *trial, int64_t ms)
{
    platform_test_pass(&trial->test.platform, ms);
    storage_test_settle(&trial->test);
}

static struct storage_stats stats(const struct trial *trial)
{
    return storage_stats(trial->test.storage);
}

/* The records that a consumer reads from the start of the log. */
struct found {
    int64_t value[KEYS]; /* the last value of each key, as in struct trial */
    int records;
    int64_t last; /* offset after the last batch */
};

static void found_batch(struct found *found, const struct batch_view *batch)
{
    struct record_reader reader;
    struct record_view record;
    cr_assert_eq(batch_check(batch), BATCH_OK);
    cr_assert_geq(batch->base_offset, found->last, "offsets do not go backwards");
    record_reader_init(&reader, batch, batch->records);
    while (record_next(&reader, &record)) {
        int key = atoi((const char *)record.key.data + 3);
        found->value[key] =
            record.value.data ? strtoll((const char *)record.value.data, NULL, 10) : -1;
        found->records++;
    }
    cr_assert_eq(record_reader_end(&reader), 0);
    found->last = batch_last_offset(batch) + 1;
}

static struct found consume(struct trial *trial)
{
    struct found found = { .last = trial->log->start_offset };
    while (found.last < trial->log->high_watermark) {
        struct buffer *buffer;
        int status = storage_test_read(&trial->test, trial->log, found.last, 3000, &buffer);
        cr_assert_eq(status, 0, "%d: %s", status, trial->test.platform.said);
        cr_assert_not_null(buffer, "nothing at %" PRId64, found.last);
        struct bytes run = bytes_of(buffer->data, buffer->len);
        while (run.len) {
            struct batch_view batch;
            cr_assert_eq(batch_next(&run, &batch), BATCH_OK);
            found_batch(&found, &batch);
        }
        buffer_unref(buffer);
    }
    return found;
}

static int check(struct trial *trial)
{
    struct found found = consume(trial);
    for (int i = 0; i < KEYS; i++) {
        bool same =
            found.value[i] == trial->value[i] || (found.value[i] == 0 && trial->value[i] == -1);
        cr_assert(
            same, "key %d is %" PRId64 ", written %" PRId64, i, found.value[i], trial->value[i]);
    }
    return found.records;
}

static int files(const struct trial *trial)
{
    char command[600];
    (void)snprintf(
        command, sizeof(command), "ls %s/t-0/*.log 2>/dev/null | wc -l", trial->test.platform.dir);
    FILE *pipe = popen(command, "r");
    int count = -1;
    cr_assert_eq(fscanf(pipe, "%d", &count), 1);
    (void)pclose(pipe);
    return count;
}

static void end(struct trial *trial)
{
    storage_test_end(&trial->test);
}

/* ---- complete compactions ------------------------------------------------------------------ */

TEST(compaction, keeps_the_newest_record_of_each_key_over_restarts_and_kills)
{
    struct trial trial;
    begin(&trial);
    write_round(&trial, 200);
    int before = check(&trial);
    pass(&trial, 3000);
    cr_assert_gt(stats(&trial).compactions, 0, "%s", trial.test.platform.said);
    int after = check(&trial);
    cr_assert_eq(before, 200);
    cr_assert_lt(after, KEYS + 25, "the active segment is left alone: %d", after);
    cr_assert_leq(files(&trial), 3);
    cr_assert(trial.log->body->segments[0]->meta.flags & SEGMENT_SPARSE, "it has holes");
    cr_assert_eq(trial.log->end_offset, 200);
    reopen(&trial);
    cr_assert_eq(check(&trial), after);
    storage_test_kill(&trial.test);
    log_again(&trial);
    cr_assert_eq(check(&trial), after);
    write_round(&trial, 200);
    pass(&trial, 3000);
    cr_assert_lt(check(&trial), KEYS + 25);
    end(&trial);
}

TEST(compaction, groups_small_segments_into_one)
{
    struct trial trial;
    begin(&trial);
    write_round(&trial, 400);
    size_t before = trial.log->body->segment_count;
    pass(&trial, 3000);
    cr_assert_gt(before, 20);
    pass(&trial, 3000);
    /* the first compaction left small segments, which the next one merges */
    write_round(&trial, 100);
    pass(&trial, 3000);
    cr_assert_leq(trial.log->body->segment_count, 4, "%zu", trial.log->body->segment_count);
    uint64_t size = 0;
    for (size_t i = 0; i < trial.log->body->segment_count; i++)
        size += trial.log->body->segments[i]->meta.size;
    cr_assert_eq(trial.log->size_bytes, size);
    (void)check(&trial);
    end(&trial);
}

TEST(compaction, a_log_is_compacted_only_with_that_cleanup_policy)
{
    struct trial trial;
    begin(&trial);
    config_set(&trial, "t", "cleanup.policy", "delete");
    write_round(&trial, 200);
    pass(&trial, 5000);
    cr_assert_eq(stats(&trial).compactions, 0);
    config_set(&trial, "t", "cleanup.policy", "delete,compact");
    pass(&trial, 5000);
    cr_assert_gt(stats(&trial).compactions, 0);
    (void)check(&trial);
    end(&trial);
}

TEST(compaction, the_cleaner_can_be_switched_off)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.cleaner.enable = false;
    open_topic(&trial);
    write_round(&trial, 200);
    pass(&trial, 5000);
    cr_assert_eq(stats(&trial).compactions, 0);
    end(&trial);
}

/* ---- when a log is compacted --------------------------------------------------------------- */

TEST(compaction, waits_for_the_dirty_ratio)
{
    struct trial trial;
    begin(&trial);
    write_round(&trial, 200);
    pass(&trial, 3000);
    uint64_t rounds = stats(&trial).compaction_rounds;
    cr_assert_gt(rounds, 0);
    config_set(&trial, "t", "min.cleanable.dirty.ratio", "0.9");
    write_round(&trial, 100); /* about 20 KB of new records after 4 KB of compacted ones */
    pass(&trial, 5000);
    cr_assert_eq(stats(&trial).compaction_rounds, rounds, "82 %% is not more than 90 %%");
    write_round(&trial, 400);
    pass(&trial, 5000);
    cr_assert_gt(stats(&trial).compaction_rounds, rounds);
    end(&trial);
}

TEST(compaction, respects_min_compaction_lag)
{
    struct trial trial;
    begin(&trial);
    config_set(&trial, "t", "min.compaction.lag.ms", "60000");
    write_round(&trial, 200);
    pass(&trial, 3000);
    pass_at_once(&trial, 17000);
    cr_assert_eq(stats(&trial).compactions, 0);
    cr_assert_eq(check(&trial), 200);
    write_round(&trial, 100);
    pass_at_once(&trial, 42000);
    /* the first 200 records are now older than min.compaction.lag.ms, the others are not */
    pass(&trial, 3000);
    cr_assert_gt(stats(&trial).compactions, 0);
    int left = check(&trial);
    cr_assert(left > 100 && left < 160, "%d", left);
    end(&trial);
}

TEST(compaction, keeps_all_records_while_the_log_is_not_cleanable)
{
    struct trial trial;
    begin(&trial);
    log_set_cleanable(trial.log, false);
    write_round(&trial, 200);
    pass(&trial, 3000);
    cr_assert(log_is_kept(trial.log));
    cr_assert_eq(check(&trial), 200);
    log_set_cleanable(trial.log, true);
    pass(&trial, 3000);
    cr_assert_lt(check(&trial), 60);
    end(&trial);
}

TEST(compaction, after_max_compaction_lag_the_dirty_ratio_is_ignored)
{
    struct trial trial;
    begin(&trial);
    config_set(&trial, "t", "min.cleanable.dirty.ratio", "1");
    write_round(&trial, 200);
    pass(&trial, 3000);
    pass_at_once(&trial, 17000);
    cr_assert_eq(stats(&trial).compactions, 0);
    struct write_batch writes;
    char names[3][64] = { "cleanup.policy", "min.cleanable.dirty.ratio", "max.compaction.lag.ms" };
    char values[3][64] = { "compact", "1", "30000" };
    struct topic_config_entry entries[3];
    for (int i = 0; i < 3; i++)
        entries[i] = (struct topic_config_entry){ names[i], values[i] };
    write_batch_init(&writes, write_batch_done);
    cr_assert_eq(
        write_batch_set_topic_config(&writes, trial.test.storage, trial.log->topic, entries, 3), 0);
    cr_assert_eq(log_commit(trial.test.storage, &writes), 0);
    pass(&trial, 5000);
    cr_assert_eq(stats(&trial).compactions, 0, "nothing is older than 30 s");
    pass(&trial, 10000);
    cr_assert_gt(stats(&trial).compactions, 0);
    (void)check(&trial);
    end(&trial);
}

TEST(compaction, drops_a_tombstone_after_delete_retention)
{
    struct trial trial;
    begin(&trial);
    config_set(&trial, "t", "delete.retention.ms", "60000");
    write_round(&trial, 40);
    write_key(&trial, 3, true);
    write_round(&trial, 3);
    for (int i = 0; i < 40; i++)
        write_key(&trial, 7, false);
    pass(&trial, 5000);
    cr_assert_gt(stats(&trial).compaction_horizons, 0);
    cr_assert_eq(consume(&trial).value[3], -1, "consumers get the tombstone");
    (void)check(&trial);
    pass_at_once(&trial, 70000);
    for (int i = 0; i < 40; i++) /* new records, so that the log is compacted again */
        write_key(&trial, 7, false);
    pass(&trial, 5000);
    cr_assert_eq(consume(&trial).value[3], 0, "nothing of the key is left");
    (void)check(&trial);
    end(&trial);
}

TEST(compaction, keeps_a_tombstone_when_the_clock_is_corrected)
{
    struct trial trial;
    begin(&trial);
    int64_t now_ms = trial.test.platform.wall_ms;
    platform_test_set_clock(&trial.test.platform, 10000);
    write_round(&trial, 40);
    write_key(&trial, 3, true);
    for (int i = 0; i < 40; i++)
        write_key(&trial, 7, false);
    pass(&trial, 5000);
    cr_assert_gt(stats(&trial).compaction_horizons, 0);
    platform_test_set_clock(&trial.test.platform, now_ms);
    for (int day = 0; day < 2; day++) {
        for (int i = 0; i < 40; i++)
            write_key(&trial, 7, false);
        pass(&trial, 5000);
        cr_assert_eq(consume(&trial).value[3], day == 0 ? -1 : 0);
        pass_at_once(&trial, INT64_C(24) * 3600 * 1000);
    }
    end(&trial);
}

/* Old records that are merged with new ones again and again would never expire. */
TEST(compaction, leaves_old_segments_to_retention)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.defaults.retention_ms = 3600000;
    trial.test.config.defaults.segment_bytes = 1 << 20;
    open_topic(&trial);
    config_set(&trial, "t", "cleanup.policy", "compact,delete");
    write_key(&trial, 3, false);
    for (int i = 0; i < 9; i++) {
        write_key(&trial, 7, false);
        pass(&trial, 3000);
        pass_at_once(&trial, 600000);
    }
    cr_assert_gt(stats(&trial).compactions, 0);
    cr_assert_eq(consume(&trial).value[3], 0);
    cr_assert_gt(consume(&trial).value[7], 0);
    end(&trial);
}

TEST(compaction, repeats_when_the_keys_do_not_fit_the_map)
{
    struct trial trial;
    setup(&trial);
    /* 0: the smallest map, with OFFSET_MAP_KEYS_MIN keys */
    trial.test.config.cleaner.dedupe_bytes = 0;
    open_topic(&trial);
    char name[32];
    for (int i = 0; i < 600; i++) {
        struct storage_test *test = &trial.test;
        struct batch_options options = batch_options_plain(CODEC_NONE);
        struct batch_builder builder = { 0 };
        struct out batch = { 0 };
        struct write_test writes = { 0 };
        int len = snprintf(name, sizeof(name), "key%d", 100 + i % 200);
        struct record_view record = {
            .timestamp = 1, .key = bytes_of(name, (size_t)len), .value = bytes_text("value")
        };
        batch_builder_begin(&builder, &options);
        cr_assert_eq(batch_builder_append(&builder, &record), 0);
        cr_assert_eq(batch_builder_finish(&builder, NULL, &batch), 0);
        batch_builder_done(&builder);
        write_batch_init(&writes.writes, NULL);
        writes.writes.acks = 1;
        write_batch_append(&writes.writes, trial.log, bytes_of(batch.data, batch.len));
        write_test_commit(test, &writes);
        storage_test_wait(test, &writes.done);
        write_test_end(&writes);
        out_done(&batch);
    }
    pass(&trial, 10000);
    cr_assert_gt(stats(&trial).compaction_full_maps, 3);
    cr_assert_lt(trial.log->size_bytes, 300 * 90, "%" PRIu64, trial.log->size_bytes);
    end(&trial);
}

TEST(compaction, keeps_the_last_batch_of_a_live_producer)
{
    struct trial trial;
    begin(&trial);
    trial.producer_id = 77;
    /* advance the clock for a moment, so that the records of the producer get the largest
     * timestamps */
    trial.test.platform.wall_ms += 1000;
    write_round(&trial, 10);
    trial.producer_id = -1;
    trial.test.platform.wall_ms -= 1000;
    write_round(&trial, 200);
    pass(&trial, 3000);
    cr_assert_gt(stats(&trial).compactions, 0);
    struct buffer *buffer;
    struct batch_view batch;
    cr_assert_eq(storage_test_read(&trial.test, trial.log, 0, 100, &buffer), 0);
    struct bytes run = bytes_of(buffer->data, buffer->len);
    cr_assert_eq(batch_next(&run, &batch), BATCH_OK);
    cr_assert_eq(batch.base_offset, 9);
    cr_assert_eq(batch.producer_id, 77);
    cr_assert_eq(batch.base_sequence, 9);
    cr_assert_eq(batch.count, 0);
    buffer_unref(buffer);
    (void)check(&trial);
    struct log_find_time find;
    cr_assert_eq(storage_test_find(&trial.test, trial.log, 0, true, &find), 0);
    cr_assert_gt(find.offset, 9, "an empty batch has no greatest timestamp");
    reopen(&trial);
    cr_assert_eq(storage_test_find(&trial.test, trial.log, 0, true, &find), 0);
    cr_assert_gt(find.offset, 9);
    end(&trial);
}

static void commit_batch(struct trial *trial, const struct out *batch)
{
    struct write_test writes = { 0 };
    write_batch_init(&writes.writes, NULL);
    writes.writes.acks = 1;
    write_batch_append(&writes.writes, trial->log, bytes_of(batch->data, batch->len));
    write_test_commit(&trial->test, &writes);
    cr_assert_eq(writes.status, 0);
    storage_test_wait(&trial->test, &writes.done);
    write_test_end(&writes);
}

/* Writes key 0 in a transaction, and commits or aborts it. */
static void write_transaction(struct trial *trial, int32_t sequence, bool commit)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    struct batch_builder builder = { 0 };
    struct out batch = { 0 }, marker = { 0 };
    options.producer_id = 5;
    options.producer_epoch = 0;
    options.base_sequence = sequence;
    options.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
    struct record_view record = {
        .timestamp = 1, .key = bytes_text("key0"), .value = bytes_text(commit ? "1111" : "6666")
    };
    batch_builder_begin(&builder, &options);
    cr_assert_eq(batch_builder_append(&builder, &record), 0);
    cr_assert_eq(batch_builder_finish(&builder, NULL, &batch), 0);
    batch_builder_done(&builder);
    control_build(&marker, &options, commit, 1, 1);
    commit_batch(trial, &batch);
    commit_batch(trial, &marker);
    out_done(&batch);
    out_done(&marker);
}

static bool count_aborted(void *context, const struct aborted_transaction *aborted)
{
    ++*(int *)context;
    return true;
}

static int aborted(const struct trial *trial)
{
    int count = 0;
    log_each_aborted(trial->log, 0, INT64_MAX, count_aborted, &count);
    return count;
}

TEST(compaction, drops_aborted_records_and_later_the_list_of_them)
{
    struct trial trial;
    begin(&trial);
    write_transaction(&trial, 0, true);
    write_transaction(&trial, 1, false);
    for (int i = 1; i < 100; i++)
        write_key(&trial, 1 + i % (KEYS - 1), false);
    cr_assert_eq(aborted(&trial), 1);
    pass(&trial, 3000);
    struct buffer *buffer;
    cr_assert_eq(storage_test_read(&trial.test, trial.log, 0, 400, &buffer), 0);
    cr_assert_not_null(memmem(buffer->data, buffer->len, "1111", 4));
    cr_assert_null(memmem(buffer->data, buffer->len, "6666", 4));
    buffer_unref(buffer);
    cr_assert_eq(aborted(&trial), 1, "a consumer may be reading it");
    for (int i = 1; i < 100; i++)
        write_key(&trial, 1 + i % (KEYS - 1), false);
    pass(&trial, 3000);
    cr_assert_eq(aborted(&trial), 0);
    storage_test_kill(&trial.test);
    log_again(&trial);
    cr_assert_eq(aborted(&trial), 0);
    end(&trial);
}

TEST(compaction, stops_before_an_open_transaction)
{
    struct trial trial;
    begin(&trial);
    struct batch_options options = batch_options_plain(CODEC_NONE);
    struct batch_builder builder = { 0 };
    struct out batch = { 0 };
    options.producer_id = 5;
    options.producer_epoch = 0;
    options.base_sequence = 0;
    options.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
    struct record_view record = { .timestamp = 1, .key = bytes_text("key0") };
    batch_builder_begin(&builder, &options);
    cr_assert_eq(batch_builder_append(&builder, &record), 0);
    cr_assert_eq(batch_builder_finish(&builder, NULL, &batch), 0);
    batch_builder_done(&builder);
    write_round(&trial, 5);
    commit_batch(&trial, &batch);
    out_done(&batch);
    for (int i = 1; i < 200; i++)
        write_key(&trial, 1 + i % (KEYS - 1), false);
    pass(&trial, 5000);
    cr_assert_eq(trial.log->last_stable_offset, 5);
    cr_assert_eq(stats(&trial).compactions, 0);
    batch = (struct out){ 0 };
    control_build(&batch, &options, true, 1, 1);
    commit_batch(&trial, &batch);
    out_done(&batch);
    pass(&trial, 5000);
    cr_assert_gt(stats(&trial).compactions, 0);
    end(&trial);
}

/* ---- concurrent operations ----------------------------------------------------------------- */

TEST(compaction, reads_continue_over_gaps_in_the_offsets)
{
    struct trial trial;
    begin(&trial);
    write_round(&trial, 200);
    pass(&trial, 3000);
    write_round(&trial, 3);
    for (int64_t offset = 0; offset < trial.log->high_watermark; offset++) {
        struct buffer *buffer;
        struct batch_view batch;
        cr_assert_eq(storage_test_read(&trial.test, trial.log, offset, 1, &buffer), 0);
        cr_assert_not_null(buffer, "at %" PRId64, offset);
        cr_assert_eq(batch_parse(bytes_of(buffer->data, buffer->len), &batch), BATCH_OK);
        cr_assert_geq(batch_last_offset(&batch), offset);
        buffer_unref(buffer);
        struct log_find_time find;
        cr_assert_eq(storage_test_find(&trial.test, trial.log, offset, false, &find), 0);
        cr_assert_geq(find.offset, 0);
    }
    end(&trial);
}

TEST(compaction, reads_continue_from_a_compacted_segment_into_the_ring)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.writeback_age_ms = 1000000;
    open_topic(&trial);
    write_round(&trial, 40);
    struct log *log = trial.log;
    size_t last = log->body->segment_count - 1;
    int64_t base = log->body->segments[last]->meta.base_offset;
    while (log->body->segments[last]->written < log->body->segments[last]->meta.size ||
           log->body->segment_count == last + 1)
        write_key(&trial, 1, false), pass(&trial, 500);
    cr_assert_gt(log->body->segment_count, last + 1);
    pass(&trial, 3000);
    cr_assert_gt(stats(&trial).compactions, 0);
    write_round(&trial, 30);
    for (int64_t offset = base; offset < log->high_watermark; offset++) {
        struct buffer *buffer;
        cr_assert_eq(storage_test_read(&trial.test, log, offset, 1, &buffer), 0);
        cr_assert_not_null(buffer, "at %" PRId64, offset);
        buffer_unref(buffer);
    }
    (void)check(&trial);
    end(&trial);
}

TEST(compaction, respects_its_io_limit)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.cleaner.bytes_per_second = 8192;
    open_topic(&trial);
    /* 55 KB: reading the keys takes 7 s, and copying the records takes the same time */
    write_round(&trial, 200);
    pass(&trial, 5000);
    cr_assert_eq(stats(&trial).compactions, 0);
    pass(&trial, 20000);
    cr_assert_gt(stats(&trial).compactions, 0);
    (void)check(&trial);
    end(&trial);
}

TEST(compaction, ends_when_the_topic_is_deleted)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.cleaner.bytes_per_second = 1; /* so slow that the compaction never ends */
    open_topic(&trial);
    write_round(&trial, 200);
    pass(&trial, 5000);
    cr_assert_not_null(trial.test.storage->compaction.round);
    storage_test_delete(&trial.test, "t");
    storage_test_settle(&trial.test);
    cr_assert_null(trial.test.storage->compaction.round);
    cr_assert(!platform_test_exists(&trial.test.platform, "t-0"));
    end(&trial);
}

TEST(compaction, ends_when_storage_closes_and_starts_again)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.cleaner.bytes_per_second = 1;
    open_topic(&trial);
    write_round(&trial, 200);
    pass(&trial, 5000);
    cr_assert_not_null(trial.test.storage->compaction.round);
    cr_assert_eq(storage_test_close(&trial.test), 0);
    trial.test.config.cleaner.bytes_per_second = 0;
    storage_test_open(&trial.test);
    log_again(&trial);
    pass(&trial, 5000);
    cr_assert_gt(stats(&trial).compactions, 0);
    cr_assert_lt(check(&trial), KEYS + 25);
    end(&trial);
}

TEST(compaction, ends_when_its_segments_are_deleted)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.cleaner.bytes_per_second = 1;
    open_topic(&trial);
    write_round(&trial, 200);
    pass(&trial, 5000);
    cr_assert_not_null(trial.test.storage->compaction.round);
    struct write_batch writes;
    write_batch_init(&writes, write_batch_done);
    cr_assert_eq(write_batch_raise_start(&writes, trial.log, 100), 0);
    cr_assert_eq(log_commit(trial.test.storage, &writes), 0);
    storage_test_settle(&trial.test);
    cr_assert_null(trial.test.storage->compaction.round);
    (void)check(&trial);
    end(&trial);
}

TEST(compaction, a_damaged_batch_makes_only_its_log_uncleanable)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.cleaner.enable = false;
    open_topic(&trial);
    write_round(&trial, 100);
    (void)storage_test_create(&trial.test, "u", 1, "cleanup.policy", "compact");
    trial.log = storage_test_log(&trial.test, "u", 0);
    write_round(&trial, 200);
    pass(&trial, 2000);
    cr_assert_eq(storage_test_close(&trial.test), 0);
    uint8_t wrong = 0xa5;
    platform_test_overwrite(
        &trial.test.platform, "t-0/00000000000000000000.log", 1000, &wrong, sizeof(wrong));
    trial.test.config.cleaner.enable = true;
    storage_test_open(&trial.test);
    trial.log = storage_test_log(&trial.test, "u", 0);
    pass(&trial, 8000);
    cr_assert(platform_test_said(&trial.test.platform, "t-0 can't be compacted"), "%s",
        trial.test.platform.said);
    cr_assert_eq(stats(&trial).logs_uncleanable, 1);
    cr_assert_gt(stats(&trial).compactions, 0);
    cr_assert_lt(check(&trial), KEYS + 25);
    cr_assert_eq(trial.test.failed, 0);
    end(&trial);
}

TEST(compaction, a_new_segment_has_a_footer_and_its_damage_is_found)
{
    struct trial trial;
    begin(&trial);
    write_round(&trial, 200);
    pass(&trial, 3000);
    const struct segment_metadata meta = trial.log->body->segments[0]->meta;
    cr_assert_gt(meta.generation, 0);
    cr_assert(meta.flags & SEGMENT_HAS_DIGEST);
    char name[2][100];
    for (int i = 0; i < 2; i++)
        (void)snprintf(name[i], sizeof(name[i]), "t-0/%020" PRId64 ".%" PRIu32 "%s",
            meta.base_offset, meta.generation, i ? ".idx" : ".log");
    cr_assert(platform_test_exists(&trial.test.platform, name[0]));
    cr_assert(platform_test_exists(&trial.test.platform, name[1]));
    cr_assert_eq(storage_test_close(&trial.test), 0);
    uint8_t wrong = 0xa5;
    platform_test_overwrite(&trial.test.platform, name[0], 100, &wrong, 1);
    storage_test_open(&trial.test);
    log_again(&trial);
    struct buffer *buffer;
    cr_assert_eq(
        storage_test_read(&trial.test, trial.log, meta.base_offset, 1000, &buffer), -EBADMSG);
    cr_assert(platform_test_said(&trial.test.platform, "damaged"), "%s", trial.test.platform.said);
    end(&trial);
}

/* If there is a gap between two batches, a changed base offset can still look valid. Only the
 * hashes in the footer show the change, or, without a footer, the hash of the whole segment. */
TEST(compaction, a_changed_base_offset_is_found_with_and_without_the_footer)
{
    struct trial trial;
    begin(&trial);
    write_round(&trial, 200);
    pass(&trial, 3000);
    const struct segment_metadata meta = trial.log->body->segments[0]->meta;
    char name[2][100];
    for (int i = 0; i < 2; i++)
        (void)snprintf(name[i], sizeof(name[i]), "t-0/%020" PRId64 ".%" PRIu32 "%s",
            meta.base_offset, meta.generation, i ? ".idx" : ".log");
    cr_assert_eq(storage_test_close(&trial.test), 0);
    size_t len;
    uint8_t *bytes = platform_test_file(&trial.test.platform, name[0], &len);
    struct bytes run = bytes_of(bytes, len);
    struct batch_view batch = { 0 };
    int64_t behind = meta.base_offset;
    while (batch_next(&run, &batch) == BATCH_OK && batch.base_offset == behind)
        behind = batch_last_offset(&batch) + 1;
    cr_assert_gt(batch.base_offset, behind, "no hole");
    uint8_t moved[8];
    be_put64(moved, (uint64_t)batch.base_offset - 1);
    platform_test_overwrite(
        &trial.test.platform, name[0], (uint64_t)(batch.data - bytes), moved, sizeof(moved));
    mem_free(bytes);
    for (int footer = 1; footer >= 0; footer--) {
        if (!footer)
            platform_test_truncate(&trial.test.platform, name[1], 10);
        storage_test_open(&trial.test);
        log_again(&trial);
        struct buffer *buffer;
        for (int again = 0; again < 2; again++)
            cr_assert_eq(
                storage_test_read(&trial.test, trial.log, batch.base_offset, 1000, &buffer),
                -EBADMSG, "footer %d", footer);
        cr_assert_eq(storage_test_read(&trial.test, trial.log, meta.end_offset, 1000, &buffer), 0,
            "the next segment is whole");
        buffer_unref(buffer);
        cr_assert_eq(storage_test_close(&trial.test), 0);
    }
    storage_test_open(&trial.test);
    end(&trial);
}

TEST(compaction, continues_after_a_full_disk)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.cleaner.backoff_ms = 3000;
    open_topic(&trial);
    write_round(&trial, 200);
    pass(&trial, 1500); /* all records are in segments; no compaction has begun */
    trial.test.platform.faults[CALL_WRITE] = (struct disk_fault){ -ENOSPC, "t-0", 0 };
    pass(&trial, 5000);
    /* While the disk is full, no log is compacted. Only segments without any record to keep are
     * removed. */
    cr_assert_eq(stats(&trial).compaction_rounds, 0);
    cr_assert(platform_test_said(&trial.test.platform, "not compacted now"));
    cr_assert_eq(stats(&trial).logs_uncleanable, 0);
    (void)check(&trial);
    trial.test.platform.faults[CALL_WRITE].status = 0;
    pass(&trial, 5000);
    cr_assert_gt(stats(&trial).compaction_rounds, 0);
    cr_assert_leq(files(&trial), 3, "the incomplete segment is removed");
    (void)check(&trial);
    end(&trial);
}

TEST(compaction, a_failed_sync_stops_storage)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.cleaner.backoff_ms = 3000;
    open_topic(&trial);
    write_round(&trial, 200);
    pass(&trial, 1500); /* all records are in segments; no compaction has begun */
    trial.test.platform.faults[CALL_SYNC] = (struct disk_fault){ -EIO, "t-0", 0 };
    pass(&trial, 5000);
    cr_assert_eq(trial.test.failed, -EIO);
    trial.test.platform.faults[CALL_SYNC].status = 0;
    storage_test_kill(&trial.test);
    log_again(&trial);
    (void)check(&trial);
    pass(&trial, 5000);
    (void)check(&trial);
    cr_assert_leq(files(&trial), 3, "files left by the crash are removed");
    end(&trial);
}

/* ---- crashes ------------------------------------------------------------------------------- */

/* Kills the process after different numbers of steps. The log must then have either all old
 * segments or the new one. */
TEST(compaction, a_kill_leaves_either_the_old_segments_or_the_new_one)
{
    uint64_t replaced = 0;
    for (int steps = 0; steps < 60; steps += 25) {
        struct trial trial;
        begin(&trial);
        write_round(&trial, 150);
        write_key(&trial, 5, true);
        write_round(&trial, 60);
        pass(&trial, 700); /* time for a checkpoint, not for a compaction */
        platform_test_pass(&trial.test.platform, 400);
        for (int i = 0; i < steps; i++)
            storage_test_turn(&trial.test);
        replaced += stats(&trial).compactions;
        storage_test_kill(&trial.test);
        log_again(&trial);
        (void)check(&trial);
        pass(&trial, 3000);
        (void)check(&trial);
        cr_assert_leq(files(&trial), 3, "after %d steps", steps);
        end(&trial);
    }
    cr_assert_gt(replaced, 1, "%" PRIu64 " of the kills came after a replacement", replaced);
}

TEST(compaction, the_first_dirty_offset_survives_a_restart)
{
    struct trial trial;
    begin(&trial);
    write_round(&trial, 200);
    pass(&trial, 3000);
    int64_t dirty = trial.log->body->first_dirty;
    cr_assert_gt(dirty, 100);
    storage_test_kill(&trial.test);
    log_again(&trial);
    cr_assert_eq(trial.log->body->first_dirty, dirty, "from the write-ahead log");
    reopen(&trial);
    cr_assert_eq(trial.log->body->first_dirty, dirty, "from the checkpoint");
    pass(&trial, 5000);
    cr_assert_eq(stats(&trial).compaction_rounds, 0, "nothing is dirty");
    end(&trial);
}

TEST(compaction, replay_works_after_segment_bytes_was_reduced)
{
    struct trial trial;
    setup(&trial);
    trial.test.config.checkpoint_ms = 1000000;
    trial.test.config.checkpoint_bytes = 30000;
    open_topic(&trial);
    write_round(&trial, 200);
    pass(&trial, 3000);
    cr_assert_gt(stats(&trial).compactions, 0);
    storage_test_crash(&trial.test);
    trial.test.config.defaults.segment_bytes = 1500;
    storage_test_open(&trial.test);
    log_again(&trial);
    (void)check(&trial);
    end(&trial);
}

TEST(compaction, invalid_replacements_are_refused)
{
    struct trial trial;
    begin(&trial);
    trial.test.config.cleaner.enable = false;
    reopen(&trial);
    write_round(&trial, 100);
    struct log *log = trial.log;
    struct segment_metadata first = log->body->segments[0]->meta, meta = first;
    meta.generation = 1;
    int64_t from = first.base_offset, to = first.end_offset;
    cr_assert_eq(log_replace(log, from, to + 1, &meta, 0), -EUCLEAN);
    cr_assert_eq(log_replace(log, from + 1, to, &meta, 0), -EUCLEAN);
    cr_assert_eq(log_replace(log, from, log->end_offset, &meta, 0), -EUCLEAN, "the active one");
    meta.end_offset = to + 1;
    cr_assert_eq(log_replace(log, from, to, &meta, 0), -EUCLEAN);
    meta = first;
    cr_assert_eq(log_replace(log, from, to, &meta, 0), -EUCLEAN, "no generation");
    uint8_t key[4], value[26] = { 0 };
    be_put32(key, log->body->id);
    cr_assert_eq(
        compaction_apply(trial.test.storage, bytes_of(key, 4), bytes_of(value, 26), 0), -EUCLEAN);
    (void)check(&trial);
    end(&trial);
}
