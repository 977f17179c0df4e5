/*
 * fuzz_connection.c - several clients send any bytes to a broker, which also crashes sometimes.
 *
 * The input consists of pieces (pieces.h). A piece is data for one of four connections, a
 * disconnect, a pause, or a crash and restart of the broker. grammar_bind puts ids of earlier
 * responses into the requests. checked_broker.c checks every response. At the end the broker must
 * have released all memory of requests, and its data (state_digest.h) must be the same before and
 * after a kill.
 *
 * With libFuzzer, mutate.c creates new inputs with the help of the schema tables.
 */
#include <stdint.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/header.h"
#include "tests/fuzz/checked_broker.h"
#include "tests/fuzz/grammar.h"
#include "tests/fuzz/pieces.h"
#include "tests/fuzz/state_digest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum {
    BIND_ARENA_MAX = 4 << 20,
    LIVES_MAX = 4,
    SETTLE_MS = 1000, /* longer than durability.interval.ms: all acknowledged data is durable */
};

static const char *const options[] = { "memory.limit=64MiB", "wal.file.bytes=1MiB",
    "group.initial.rebalance.delay.ms=10", NULL };

/* Ignore leaks of measure_begin: if the simulated broker is killed while the job of this function
 * runs, the job never frees its memory. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:measure_begin\n";
}

struct play {
    struct checked_broker checked;
    struct grammar_known known;
    int lives;
};

static void answered(void *context, const struct api_schema *api, int16_t version, const void *body)
{
    grammar_learn(context, api->response->body, version, body);
}

static void send_frame(struct checked_client *client, struct bytes frame)
{
    uint8_t head[4];
    be_put32(head, (uint32_t)frame.len);
    checked_client_send(client, head, sizeof(head));
    if (checked_client_is_open(client))
        checked_client_send(client, frame.data, frame.len);
}

/* Replace the placeholders (grammar.h) in the frame, and send it. Returns false if the frame has no
 * placeholders or cannot be decoded. */
static bool send_bound(struct play *play, struct checked_client *client, struct bytes frame)
{
    struct request_header header;
    struct reader reader = reader_of(frame);
    struct arena arena;
    struct out out = { 0 };
    if (request_header_decode(&reader, &header))
        return false;
    const struct api_schema *api = api_schema_find(header.request_api_key);
    int16_t version = header.request_api_version;
    arena_init(&arena, BIND_ARENA_MAX);
    void *body = arena_alloc(&arena, api->request->body->size);
    bool bound =
        codec_decode(api->request, version, &reader, &arena, body) == 0 &&
        grammar_bind(&play->known, &arena, api->request->body, version, body) &&
        request_encode(api, version, header.correlation_id, header.client_id, body, &out) == 0;
    if (bound)
        checked_client_send(client, out.data, out.len);
    out_done(&out);
    arena_done(&arena);
    return bound;
}

static void next_life(struct play *play, bool power)
{
    if (play->lives++ >= LIVES_MAX)
        return;
    checked_broker_restart(&play->checked, power, options);
}

static void act(struct play *play, const struct piece *piece)
{
    struct checked_client *client = &play->checked.clients[piece->client];
    switch (piece->what) {
    case PIECE_DROP:
        if (piece->detail < PIECE_POWER)
            checked_client_close(client);
        else
            next_life(play, piece->detail == PIECE_POWER);
        return;
    case PIECE_PASS: checked_broker_run(&play->checked, (int64_t)1 << piece->detail); return;
    case PIECE_FRAME:
        if (!send_bound(play, client, piece->bytes))
            send_frame(client, piece->bytes);
        break;
    case PIECE_RAW: checked_client_send(client, piece->bytes.data, piece->bytes.len); break;
    }
    checked_broker_turn(&play->checked);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct play *play = mem_zalloc(1, sizeof(*play));
    struct bytes input = bytes_of(data, size);
    struct piece piece;
    checked_broker_open(&play->checked, options);
    play->checked.answered = answered;
    play->checked.context = &play->known;
    while (piece_next(&input, &piece))
        act(play, &piece);
    checked_broker_run(&play->checked, SETTLE_MS);
    for (int i = 0; i < CHECKED_CLIENTS; i++)
        checked_client_close(&play->checked.clients[i]);
    checked_broker_run(&play->checked, SETTLE_MS);
    uint64_t before = state_digest(&play->checked);
    checked_broker_restart(&play->checked, false, options);
    CHECK(state_digest(&play->checked) == before);
    checked_broker_close(&play->checked);
    mem_free(play);
    return 0;
}
