/* Which batches of a fetch response a reader with read_committed gets. */
#include <errno.h>

#include "protocol/kafka/record.h"
#include "tests/test.h"
#include "tools/cluster/client/committed.h"

enum { PLAIN = -1, ABORTED_MAX = 4 };

struct response {
    struct out records;
    struct fetch_response_aborted_transaction aborted[ABORTED_MAX];
    int32_t aborted_count;
};

static struct batch_options options_of(int64_t producer)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.producer_id = producer;
    options.attributes = producer == PLAIN ? 0 : BATCH_ATTRIBUTE_TRANSACTIONAL;
    return options;
}

static void add_with(struct response *to, struct batch_options options, int64_t offset, int count)
{
    struct batch_builder builder = { 0 };
    options.base_offset = offset;
    batch_builder_begin(&builder, &options);
    for (int i = 0; i < count; i++)
        cr_assert(!batch_builder_append(&builder, &(struct record_view){ .key = bytes_text("k") }));
    cr_assert(!batch_builder_finish(&builder, NULL, &to->records));
    batch_builder_done(&builder);
}

static void add(struct response *to, int64_t producer, int64_t offset, int count)
{
    add_with(to, options_of(producer), offset, count);
}

static void add_marker(struct response *to, int64_t producer, int64_t offset, bool commit)
{
    struct batch_options options = options_of(producer);
    size_t at = to->records.len;
    control_build(&to->records, &options, commit, 0, 0);
    batch_set_base_offset(to->records.data + at, offset);
}

/* Check the result, as "BASE-OFFSETS; END NEXT-OFFSET". */
static void expect(struct response response, int64_t offset, int status, const char *expected)
{
    struct fetch_response_partition_data data = { .aborted_transactions = response.aborted,
        .aborted_transactions_count = response.aborted_count,
        .records = { response.records.data, response.records.len } };
    struct committed committed = { buffer_create(NULL, data.records.len), .next_offset = offset };
    struct out text = { 0 };
    cr_assert_eq(committed_copy(&data, &committed), status);
    struct bytes run = buffer_bytes(committed.batches);
    for (struct batch_view batch; batch_next(&run, &batch) == BATCH_OK;) {
        cr_assert_eq(batch_check(&batch), BATCH_OK);
        out_printf(&text, "%s%lld", text.len ? " " : "", (long long)batch.base_offset);
    }
    out_printf(
        &text, "; %lld %lld%c", (long long)committed.end, (long long)committed.next_offset, 0);
    cr_assert_eq(run.len, 0);
    cr_assert_str_eq((char *)text.data, expected);
    out_done(&text);
    buffer_unref(committed.batches);
}

TEST(committed, an_aborted_transaction_lasts_from_its_first_offset_to_its_marker)
{
    struct response response = { .aborted = { { 7, 12 }, { 8, 2 }, { 7, 4 } }, .aborted_count = 3 };
    add(&response, 7, 0, 2);
    add(&response, 8, 2, 1);
    add_marker(&response, 7, 3, true);
    add(&response, 7, 4, 2);
    add(&response, PLAIN, 6, 1);
    add_marker(&response, 7, 7, false);
    add(&response, 8, 8, 1);
    add(&response, 7, 9, 1);
    add_marker(&response, 7, 10, true);
    add_marker(&response, 8, 11, false);
    add(&response, 7, 12, 3);
    expect(response, 0, 0, "0 6 9; 10 15");
    expect(response, 9, 0, "9; 10 15"); /* markers before the offset count, too */
    out_done(&response.records);
}

TEST(committed, a_transaction_can_begin_before_the_response)
{
    struct response response = { .aborted = { { 7, 1 } }, .aborted_count = 1 };
    struct batch_options idempotent = options_of(7);
    idempotent.attributes = 0;
    add(&response, 7, 50, 2);
    add_with(&response, idempotent, 52, 1);
    expect(response, 51, 0, "52; 53 53");
    out_done(&response.records);
}

TEST(committed, passes_the_gaps_and_empty_batches_of_compaction)
{
    struct response response = { .aborted_count = -1 };
    struct batch_options shortened = options_of(PLAIN), marker = options_of(7);
    shortened.last_offset_delta = 9;
    marker.attributes |= BATCH_ATTRIBUTE_CONTROL;
    marker.last_offset_delta = 0;
    add_with(&response, shortened, 10, 2);
    add_with(&response, shortened, 100, 0);
    add_with(&response, marker, 200, 0);
    expect(response, 0, 0, "10; 20 201");
    expect(response, 15, 0, "10; 20 201");
    expect(response, 20, 0, "; 0 201");
    out_done(&response.records);
}

TEST(committed, ignores_a_partial_last_batch)
{
    struct response response = { 0 };
    add(&response, PLAIN, 0, 3);
    size_t first = response.records.len;
    add(&response, PLAIN, 3, 3);
    while (response.records.len--)
        expect(response, 0, 0, response.records.len < first ? "; 0 0" : "0; 3 3");
    out_done(&response.records);
}

TEST(committed, stops_at_a_damaged_batch)
{
    struct response response = { 0 };
    add(&response, PLAIN, 0, 3);
    size_t first = response.records.len;
    add(&response, PLAIN, 3, 3);
    uint8_t *second = response.records.data + first;
    for (size_t i = BATCH_AT_MAGIC; i < first; i++) {
        second[i] ^= 0x10;
        expect(response, 0, -EBADMSG, "0; 3 3");
        second[i] ^= 0x10;
    }
    batch_set_base_offset(second, -5);
    expect(response, 0, -EBADMSG, "0; 3 3");
    batch_set_base_offset(second, INT64_MAX - 2);
    expect(response, 0, -EBADMSG, "0; 3 3");
    out_done(&response.records);
}

TEST(committed, reports_an_old_format_even_if_it_is_shorter_than_a_header)
{
    uint8_t message[26] = { [BATCH_AT_LENGTH + 3] = 14, [BATCH_AT_MAGIC] = 0 };
    expect((struct response){ { .data = message, .len = sizeof(message) } }, 0, -ENOTSUP, "; 0 0");
}
