/*
 * bad_inputs.c - sends about a hundred thousand requests that are wrong in one place, and measures
 * the CPU time and memory of each.
 *
 * For each API and version, a request with all fields is changed in these ways:
 *   - it is truncated after every byte, with a correct or a too large frame size
 *   - every byte is set to 0x00, 0x7f, 0x80 and 0xff
 *   - every length and count is set to -2, -1, 0, one more than the remaining bytes, and 2^31 - 1
 *   - every array gets as many elements as the frame size allows
 *   - it gets 1, 100 and 1,000 unknown tagged fields, and texts that are not UTF-8
 *
 * Decoding a request may allocate 64 KiB + 4 times its size. The broker must answer it or close the
 * connection; Fetch, JoinGroup and SyncGroup may wait, and Produce with acks=0 has no response. The
 * At the long level, CPU time is limited too. A slow request is repeated, since the first attempt
 * may include cache misses and page faults.
 *
 * Finally each array in the newest version of each request gets 1,000 and then 16,000 different
 * elements. The CPU time may grow in proportion to this number, but not with its square.
 *
 * The requests are the same in every run. `bad_inputs API-KEY` tests only one API. With the word
 * `denied` before the key the clients have no rights.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "broker/request/api.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/header.h"
#include "protocol/kafka/messages.h"
#include "tests/fuzz/checked_broker.h"
#include "tests/fuzz/field_offsets.h"
#include "tests/fuzz/grammar.h"
#include "tests/level.h"

enum {
    INPUTS_PER_BROKER = 1000, /* after this many requests a new broker starts */
    FRAME_MAX = 64 * 1024,
    TAIL_SIZE = 4096, /* number of bytes that claim_all writes after a count */
    /* upper limit for the memory of one struct request and one struct connection */
    REQUEST_SIZE = 2048,
    SLOW_NS = 1000 * 1000, /* a slower request is repeated */
    SLOW_RETRIES = 3,      /* maximum number of repetitions; the fastest one counts */
    CROWD_FEW = 1000,
    CROWD_MANY = 16000,
    /* a request with CROWD_MANY elements passes if it takes less time than this */
    CROWD_FREE_NS = 200 * 1000 * 1000,
    /* CPU time limit for the fastest attempt; slow machines with sanitizers need this much */
    LIMIT_NS = 20 * SLOW_NS,
};

_Static_assert(CODEC_ARENA_MIN == 65536 && CODEC_ARENA_FACTOR == 4, "documented limits");

#define OPTIONS "memory.limit=64MiB", "wal.file.bytes=1MiB", "group.initial.rebalance.delay.ms=0"

static const char *const options_open[] = { OPTIONS, NULL };
static const char *const options_denied[] = { OPTIONS,
    "authorizer.class.name=" CONFIG_STANDARD_AUTHORIZER, NULL };

struct worst {
    double value;
    char what[120];
};

struct table {
    const char *const *options;
    struct checked_broker checked;
    bool open;
    uint64_t count, closed, answered, waiting, silent, unheard;
    uint64_t inputs_sent;
    struct grammar_known known; /* ids in the responses to the requests of prepare_broker */
    struct worst time, decode, large, whole, crowd;
    const struct api_schema *api;
    int16_t version;
    const char *kind;
    bool refused; /* the broker must close the connection */
    /* position of the changed bytes, or index of the array that gets many elements; only printed */
    size_t detail;
    uint8_t frame[FRAME_MAX];
};

/* Number of bytes allocated since the start. The wrappers below count them. */
static uint64_t allocated;

void *__wrap_mem_alloc(size_t size);
void *__wrap_mem_zalloc(size_t count, size_t size);
void *__wrap_mem_realloc(void *pointer, size_t size);
void *__wrap_mem_try_alloc(size_t size);
void *__wrap_mem_try_realloc(void *pointer, size_t size);
void *__real_mem_alloc(size_t size);
void *__real_mem_zalloc(size_t count, size_t size);
void *__real_mem_realloc(void *pointer, size_t size);
void *__real_mem_try_alloc(size_t size);
void *__real_mem_try_realloc(void *pointer, size_t size);

void *__wrap_mem_alloc(size_t size)
{
    allocated += size;
    return __real_mem_alloc(size);
}

void *__wrap_mem_zalloc(size_t count, size_t size)
{
    allocated += count * size;
    return __real_mem_zalloc(count, size);
}

void *__wrap_mem_realloc(void *pointer, size_t size)
{
    allocated += size;
    return __real_mem_realloc(pointer, size);
}

void *__wrap_mem_try_alloc(size_t size)
{
    allocated += size;
    return __real_mem_try_alloc(size);
}

void *__wrap_mem_try_realloc(void *pointer, size_t size)
{
    allocated += size;
    return __real_mem_try_realloc(pointer, size);
}

static int64_t cpu_ns(void)
{
    struct timespec now;
    CHECK(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

static void note_worst(struct table *t, struct worst *worst, double value)
{
    if (value <= worst->value)
        return;
    worst->value = value;
    (void)snprintf(worst->what, sizeof(worst->what), "%s v%d, %s at %zu", t->api->name, t->version,
        t->kind, t->detail);
}

static void complain(struct table *t, const char *what)
{
    (void)fprintf(stderr, "bad_inputs: %s v%d, %s at %zu: %s\n", t->api->name, t->version, t->kind,
        t->detail, what);
    exit(1);
}

/* ---- the broker ---- */

static void send_body(
    struct table *t, const struct api_schema *api, int16_t version, const void *body)
{
    struct out out = { 0 };
    CHECK(request_encode(api, version, 1, bytes_text("f"), body, &out) == 0);
    checked_client_send(&t->checked.clients[1], out.data, out.len);
    checked_broker_run(&t->checked, 20);
    out_done(&out);
}

static void learn(void *context, const struct api_schema *api, int16_t version, const void *body)
{
    grammar_learn(context, api->response->body, version, body);
}

/* Create the topics, the producer id and the group member that the requests refer to. */
static void prepare_broker(struct table *t)
{
    static const struct {
        int16_t key, version;
        int times;
    } rows[] = { { API_CREATE_TOPICS, 7, 6 }, { API_INIT_PRODUCER_ID, 4, 2 }, { API_PRODUCE, 9, 6 },
        { API_JOIN_GROUP, 3, 3 } };
    struct arena arena;
    arena_init(&arena, 1 << 20);
    t->known = (struct grammar_known){ 0 };
    t->checked.answered = learn;
    t->checked.context = &t->known;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        const struct api_schema *api = api_schema_find(rows[i].key);
        struct grammar grammar = { .random = random_seeded(rows[i].key),
            .arena = &arena,
            .version = rows[i].version,
            .full = true };
        void *body = arena_alloc(&arena, api->request->body->size);
        for (int n = 0; n < rows[i].times; n++) {
            grammar_fill(&grammar, api->request->body, body);
            (void)grammar_bind(&t->known, &arena, api->request->body, rows[i].version, body);
            send_body(t, api, rows[i].version, body);
        }
    }
    t->checked.answered = NULL;
    arena_done(&arena);
}

static void close_broker(struct table *t)
{
    if (!t->open)
        return;
    t->open = false;
    checked_broker_close(&t->checked);
}

static void open_broker(struct table *t)
{
    if (t->open && t->inputs_sent++ < INPUTS_PER_BROKER)
        return;
    close_broker(t);
    checked_broker_open(&t->checked, t->options);
    prepare_broker(t);
    t->open = true;
    t->inputs_sent = 0;
}

/* ---- one input ---- */

/* Decode the frame without the broker, but with its memory limit, and check the allocated
 * memory. */
static void decode_alone(struct table *t, struct bytes frame)
{
    struct request_header header;
    struct reader reader = reader_of(frame);
    if (request_header_decode(&reader, &header) || header.request_api_key != t->api->key ||
        !versions_have(t->api->served, header.request_api_version))
        return;
    const struct message *message = t->api->request;
    struct arena arena;
    void *body = mem_alloc(message->body->size);
    uint64_t before = allocated;
    size_t limit = codec_arena_max(frame.len);
    arena_init(&arena, limit);
    int status = codec_decode(message, header.request_api_version, &reader, &arena, body);
    uint64_t took = allocated - before;
    if (status && status != -EBADMSG && status != -ENOMEM)
        complain(t, "the decoder's status is none of its own");
    if (took > limit)
        complain(t, "decoding it took more than 64 KiB + 4 times its size");
    note_worst(t, &t->decode, (double)took);
    if (took > CODEC_ARENA_MIN)
        note_worst(t, &t->large, (double)(took - CODEC_ARENA_MIN) / (double)frame.len);
    arena_done(&arena);
    mem_free(body);
}

/* Return whether the broker may delay the response to a request with this API key. `key` comes from
 * the sent bytes, because the changed byte can be in the API key. */
static bool may_wait(int16_t key)
{
    switch (key) {
    case API_FETCH:
    case API_JOIN_GROUP:
    case API_SYNC_GROUP: return true;
    default: return false;
    }
}

/* The cost of a request in the broker. It may include a checkpoint that runs in the same turn. */
struct cost {
    int64_t ns;
    uint64_t bytes;
    bool excessive; /* the broker has refused the request, but allocated more memory than allowed */
};

static struct cost send_once(struct table *t, struct bytes frame, bool whole)
{
    struct checked_client *client = &t->checked.clients[0];
    uint8_t head[4];
    checked_client_close(client);
    /* if `whole` is false, the frame size is one byte larger than the data */
    be_put32(head, (uint32_t)(frame.len + !whole));
    uint64_t before = allocated, responses = t->checked.responses;
    int64_t start = cpu_ns();
    checked_client_send(client, head, sizeof(head));
    if (checked_client_is_open(client))
        checked_client_send(client, frame.data, frame.len);
    checked_broker_turn(&t->checked);
    struct cost cost = { .ns = cpu_ns() - start, .bytes = allocated - before };
    cost.excessive =
        !checked_client_is_open(client) && cost.bytes > codec_arena_max(frame.len) + REQUEST_SIZE;
    if (checked_client_is_open(client) && t->checked.responses == responses && whole)
        checked_broker_run(&t->checked, 50); /* wait for the simulated disk */
    return cost;
}

static void classify(struct table *t, uint64_t answers_before, struct bytes frame, bool whole)
{
    int16_t key = frame.len >= 2 ? (int16_t)be_get16(frame.data) : -1;
    struct checked_client *client = &t->checked.clients[0];
    if (!checked_client_is_open(client))
        t->closed++;
    else if (t->refused)
        complain(t, "was not refused");
    else if (t->checked.responses > answers_before)
        t->answered++;
    else if (!whole)
        t->unheard++;
    else if (may_wait(key))
        t->waiting++;
    else if (key == API_PRODUCE)
        t->silent++;
    else
        complain(t, "neither answered nor closed");
}

static void feed(struct table *t, const uint8_t *data, size_t len, bool whole)
{
    struct bytes frame = bytes_of(data, len);
    struct cost least = { INT64_MAX, UINT64_MAX, true };
    t->count++;
    if (whole && len > 0)
        decode_alone(t, frame);
    for (int i = 0; i < SLOW_RETRIES; i++) {
        open_broker(t);
        uint64_t responses = t->checked.responses;
        struct cost cost = send_once(t, frame, whole);
        least.ns = cost.ns < least.ns ? cost.ns : least.ns;
        least.bytes = cost.bytes < least.bytes ? cost.bytes : least.bytes;
        least.excessive &= cost.excessive;
        if (i == 0)
            classify(t, responses, frame, whole);
        if ((cost.ns <= SLOW_NS || !level_is_long()) && !cost.excessive)
            break;
    }
    note_worst(t, &t->time, (double)least.ns / 1000);
    note_worst(t, &t->whole, (double)least.bytes);
    if (least.ns > LIMIT_NS && level_is_long())
        complain(t, "took too much CPU time");
    if (least.excessive)
        complain(t, "refusing it took more than 64 KiB + 4 times its size");
}

/* ---- the ways to be wrong ---- */

static void cut(struct table *t, struct bytes good)
{
    for (size_t len = 0; len < good.len; len++) {
        t->detail = len;
        t->kind = "cut";
        t->refused = true;
        feed(t, good.data, len, true);
        t->refused = false;
        t->kind = "unfinished";
        if (len % 8 == 0)
            feed(t, good.data, len, false);
    }
}

static void damage(struct table *t, struct bytes good)
{
    static const uint8_t becomes[] = { 0, 0x7f, 0x80, 0xff };
    t->kind = "damaged";
    memcpy(t->frame, good.data, good.len);
    for (size_t i = 0; i < good.len; i++) {
        t->detail = i;
        for (size_t n = 0; n < ARRAY_COUNT(becomes); n++) {
            t->frame[i] = becomes[n];
            if (becomes[n] != good.data[i])
                feed(t, t->frame, good.len, true);
        }
        t->frame[i] = good.data[i];
    }
}

/* Send the frame, with `size` bytes at `at` replaced by `becomes`. */
static void splice(
    struct table *t, struct bytes good, size_t at, size_t size, const struct bytes *becomes)
{
    CHECK(good.len + becomes->len <= FRAME_MAX);
    memcpy(t->frame, good.data, at);
    memcpy(t->frame + at, becomes->data, becomes->len);
    memcpy(t->frame + at + becomes->len, good.data + at + size, good.len - at - size);
    t->detail = at;
    feed(t, t->frame, good.len - size + becomes->len, true);
}

static void lengths(struct table *t, struct bytes good, const struct field_offset *offset)
{
    int64_t left = (int64_t)(good.len - offset->at - offset->size);
    const int64_t values[] = { -2, -1, 0, left + 1, INT32_MAX };
    t->kind = "length";
    for (size_t i = 0; i < ARRAY_COUNT(values); i++) {
        uint8_t text[8];
        struct bytes becomes = bytes_of(text, field_offset_write(offset, values[i], text));
        splice(t, good, offset->at, offset->size, &becomes);
    }
}

/* Replace a count by the largest number whose elements fit into the TAIL_SIZE bytes after it, if
 * each element has 1, 4 or 16 bytes. These bytes get small numbers, which are also valid counts of
 * inner arrays. */
static void claim_all(struct table *t, struct bytes good, const struct field_offset *offset)
{
    static const uint8_t fill[] = { 0, 1, 2, 0x7f };
    t->kind = "claims all";
    t->detail = offset->at;
    for (size_t i = 0; i < ARRAY_COUNT(fill); i++) {
        for (size_t each = 1; each <= 16; each *= 4) {
            memcpy(t->frame, good.data, offset->at);
            size_t len =
                offset->at + field_offset_write(offset, TAIL_SIZE / each, t->frame + offset->at);
            memset(t->frame + len, fill[i], TAIL_SIZE);
            feed(t, t->frame, len + TAIL_SIZE, true);
        }
    }
}

static void tag_bomb(struct table *t, struct bytes good, const struct field_offset *offset)
{
    static const uint32_t counts[] = { 1, 100, 1000 };
    static uint8_t text[8 * 1024];
    t->kind = "tags";
    for (size_t i = 0; i < ARRAY_COUNT(counts); i++) {
        size_t len = field_offset_write(offset, counts[i], text);
        for (uint32_t n = 0; n < counts[i]; n++) {
            len += field_offset_write(offset, 1000 + n, text + len);
            text[len++] = 0;
        }
        struct bytes becomes = bytes_of(text, len);
        splice(t, good, offset->at, offset->size, &becomes);
    }
}

static void no_utf8(struct table *t, struct bytes good, const struct field_offset *offset)
{
    static const char *const bad[] = { "\xff", "\xc0\x80", "\xed\xa0\x80", "\xf4\x90\x80\x80" };
    t->kind = "no UTF-8";
    t->refused = true;
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        if (strlen(bad[i]) > offset->size)
            continue;
        struct bytes becomes = bytes_text(bad[i]);
        splice(t, good, offset->at, strlen(bad[i]), &becomes);
    }
    t->refused = false;
}

static void wrong_fields(struct table *t, struct bytes good, size_t body_at)
{
    static struct field_offsets offsets;
    struct bytes body = bytes_of(good.data + body_at, good.len - body_at);
    field_offsets_find(&offsets, t->api->request, t->version, body);
    CHECK(offsets.end == body.len);
    for (size_t i = 0; i < offsets.count; i++) {
        struct field_offset offset = offsets.items[i];
        offset.at += body_at;
        if (offset.kind == OFFSET_TEXT) {
            no_utf8(t, good, &offset);
            continue;
        }
        lengths(t, good, &offset);
        if (offset.kind == OFFSET_COUNT || offset.kind == OFFSET_TAGS)
            claim_all(t, good, &offset);
        if (offset.kind == OFFSET_TAGS)
            tag_bomb(t, good, &offset);
    }
}

static void wrong_version(struct table *t, const struct api_schema *api, int16_t version)
{
    struct arena arena;
    struct out out = { 0 };
    arena_init(&arena, 1 << 20);
    struct grammar grammar = {
        .random = random_seeded(7), .arena = &arena, .version = version, .full = true
    };
    void *request = arena_alloc(&arena, api->request->body->size);
    t->api = api;
    t->version = version;
    open_broker(t);
    grammar_fill(&grammar, api->request->body, request);
    (void)grammar_bind(&t->known, &arena, api->request->body, version, request);
    CHECK(request_encode(api, version, 9, bytes_text("bad"), request, &out) == 0);
    struct bytes good = bytes_of(out.data + 4, out.len - 4);
    struct request_header header;
    struct reader reader = reader_of(good);
    CHECK(request_header_decode(&reader, &header) == 0);
    t->kind = "as it should be";
    feed(t, good.data, good.len, true);
    cut(t, good);
    damage(t, good);
    wrong_fields(t, good, good.len - reader_left(&reader));
    out_done(&out);
    arena_done(&arena);
}

/* ---- crowded arrays ---- */

/* Return the CPU time in nanoseconds of a request in which array number `which` has `count`
 * elements. 0: there is no such array. */
static int64_t crowd_once(
    struct table *t, const struct api_schema *api, size_t which, int32_t count)
{
    struct arena arena;
    struct out out = { 0 };
    arena_init(&arena, 64 << 20);
    struct grammar grammar = {
        .random = random_seeded(7), .arena = &arena, .version = t->version, .full = true
    };
    void *body = arena_alloc(&arena, api->request->body->size);
    int64_t took = 0;
    close_broker(t);
    open_broker(t);
    grammar_fill(&grammar, api->request->body, body);
    (void)grammar_bind(&t->known, &arena, api->request->body, t->version, body);
    if (grammar_crowd(&grammar, api->request->body, body, which, count) &&
        request_encode(api, t->version, 9, bytes_text("crowd"), body, &out) == 0) {
        int64_t start = cpu_ns();
        checked_client_send(&t->checked.clients[0], out.data, out.len);
        checked_broker_turn(&t->checked);
        took = cpu_ns() - start;
        t->count++;
    }
    out_done(&out);
    arena_done(&arena);
    return took;
}

static void crowds(struct table *t, const struct api_schema *api)
{
    t->api = api;
    t->version = api->served.max;
    t->kind = "crowded array";
    for (t->detail = 0;; t->detail++) {
        int64_t few = crowd_once(t, api, t->detail, CROWD_FEW);
        if (few == 0)
            return;
        int64_t many = crowd_once(t, api, t->detail, CROWD_MANY);
        note_worst(t, &t->crowd, (double)many / 1000000);
        int64_t square = few * (CROWD_MANY / CROWD_FEW) * (CROWD_MANY / CROWD_FEW);
        if (many > CROWD_FREE_NS && many > square / 2 && level_is_long())
            complain(t, "its time grows with the square of the elements");
    }
}

static void report(const struct table *t)
{
    printf("%" PRIu64 " bad inputs: %" PRIu64 " closed, %" PRIu64 " answered, %" PRIu64
           " waiting as they asked to, %" PRIu64 " without acks, %" PRIu64 " unfinished\n",
        t->count, t->closed, t->answered, t->waiting, t->silent, t->unheard);
    printf("worst CPU time %.0f us: %s\n", t->time.value, t->time.what);
    printf("most memory to decode one %.0f bytes: %s\n", t->decode.value, t->decode.what);
    printf("worst amplification of decoding: 64 KiB + %.2f bytes per byte (at most %d): %s\n",
        t->large.value, CODEC_ARENA_FACTOR, t->large.what);
    printf("worst CPU time of %d elements in one array %.1f ms: %s\n", CROWD_MANY, t->crowd.value,
        t->crowd.what);
    printf("most memory for one with all that it set off %.0f bytes: %s\n", t->whole.value,
        t->whole.what);
}

int main(int argc, char **argv)
{
    static struct table table;
    size_t count;
    const struct api *apis = api_table(&count);
    bool denied = argc > 1 && strcmp(argv[1], "denied") == 0;
    table.options = denied ? options_denied : options_open;
    argc -= denied;
    argv += denied;
    for (size_t i = 0; i < count; i++) {
        const struct api_schema *schema = api_schema_find(apis[i].key);
        if (argc > 1 && strtol(argv[1], NULL, 10) != schema->key)
            continue;
        for (int16_t v = schema->served.min; v <= schema->served.max; v++)
            wrong_version(&table, schema, v);
    }
    for (size_t i = 0; i < count; i++) {
        if (argc == 1 || strtol(argv[1], NULL, 10) == apis[i].key)
            crowds(&table, api_schema_find(apis[i].key));
    }
    close_broker(&table);
    report(&table);
    return table.count == 0;
}
