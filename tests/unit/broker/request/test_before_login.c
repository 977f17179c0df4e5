/*
 * test_before_login.c - what a client can take from the broker before it has logged in: memory on a
 * listener with SASL, and time.
 *
 * The program counts all memory that the broker allocates (heap_test.h). Many clients do the same,
 * so that what the broker keeps for all of them hardly counts.
 */
#include "broker/request/connection_state.h"
#include "broker/request/login.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"
#include "tests/unit/broker/heap_test.h"

#define MODULE "org.apache.kafka.common.security.plain.PlainLoginModule required "

enum {
    MEMORY_MAX = 40 * 1024, /* the rest of LOGIN_MEMORY_MAX is for TLS (test_tls_memory.c) */
    CLIENTS = 100,
    SECOND = 1000,
    HEADERS = 64,           /* bytes of a request around the message of the mechanism, or more */
    LOGIN_MS = 10 * SECOND, /* the default of connections.login.max.ms */
};

static const char *const options[] = {
    "listeners=SASL_PLAINTEXT://127.0.0.1:9092",
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config=" MODULE "user_alice=\"secret\";",
    "connection.failed.authentication.delay.ms=60000", /* far more than anyone needs */
    NULL,
};

/* A client that never reads. It has no buffers, which would count as memory of the broker. */
struct peer {
    struct transport transport;
    struct connection *connection; /* NULL: the broker has closed it */
};

static void ignore_output(struct transport *transport)
{
    (void)transport;
}

static void ignore_pause(struct transport *transport, bool paused)
{
    (void)transport;
    (void)paused;
}

static void peer_close(struct transport *transport)
{
    struct peer *peer = container_of(transport, struct peer, transport);
    if (peer->connection)
        connection_destroy(peer->connection);
    peer->connection = NULL;
}

static void peer_open(struct peer *peer, struct memory_broker *server)
{
    peer->transport = (struct transport){ ignore_output, ignore_pause, peer_close };
    peer->connection = connection_create(
        server->broker, &peer->transport, &server->endpoint, "127.0.0.1:50000", "/127.0.0.1");
}

/* Send bytes as far as the broker accepts them. */
static void peer_send(struct peer *peer, struct bytes data)
{
    size_t taken;
    if (peer->connection && connection_input(peer->connection, data.data, data.len, &taken))
        peer_close(&peer->transport);
}

static void peer_ask(struct peer *peer, int16_t key, int16_t version, const void *body)
{
    struct out out = { 0 };
    cr_assert_eq(request_encode(api_schema_find(key), version, 1, bytes_text("c"), body, &out), 0);
    peer_send(peer, bytes_of(out.data, out.len));
    out_done(&out);
}

/* ---- the ways to take memory ---- */

static const uint8_t filler[LOGIN_FRAME_MAX];

/* Send all but the last byte of the largest request. */
static void send_unfinished(struct peer *peer)
{
    uint8_t size[4];
    be_put32(size, LOGIN_FRAME_MAX);
    peer_send(peer, bytes_of(size, sizeof(size)));
    peer_send(peer, bytes_of(filler, LOGIN_FRAME_MAX - 1));
}

/* The same, in small parts. */
static void send_slowly(struct peer *peer)
{
    uint8_t size[4];
    be_put32(size, LOGIN_FRAME_MAX);
    for (size_t i = 0; i < sizeof(size); i++)
        peer_send(peer, bytes_of(size + i, 1));
    for (size_t i = 0; i + 100 < LOGIN_FRAME_MAX; i += 100)
        peer_send(peer, bytes_of(filler, 100));
}

static void ask_versions(struct peer *peer, int times)
{
    struct api_versions_request request;
    codec_defaults(&api_versions_request_message, &request);
    for (int i = 1; i < times; i++) /* without a name it fails, and may be repeated */
        peer_ask(peer, API_API_VERSIONS, 4, &request);
    request.client_software_name = request.client_software_version = bytes_text("1");
    peer_ask(peer, API_API_VERSIONS, 4, &request);
}

/* Leave as many responses unread as the broker gives before the login. */
static void ask_and_send_unfinished(struct peer *peer)
{
    ask_versions(peer, LOGIN_REQUESTS_MAX);
    send_unfinished(peer);
}

static void choose(struct peer *peer, const char *mechanism)
{
    struct sasl_handshake_request request;
    codec_defaults(&sasl_handshake_request_message, &request);
    request.mechanism = bytes_text(mechanism);
    peer_ask(peer, API_SASL_HANDSHAKE, 1, &request);
}

static void authenticate(struct peer *peer, struct bytes message)
{
    struct sasl_authenticate_request request;
    codec_defaults(&sasl_authenticate_request_message, &request);
    request.auth_bytes = message;
    peer_ask(peer, API_SASL_AUTHENTICATE, 2, &request);
}

/* Begin a login with SCRAM, with the longest names and the longest nonce, and do not end it. */
static void begin_scram(struct peer *peer)
{
    enum { NAME = 255, NONCE = 256 };
    char name[NAME + 1], nonce[NONCE + 1];
    memset(name, 'n', NAME);
    memset(nonce, 'r', NONCE);
    name[NAME] = nonce[NONCE] = 0;
    char *message = mem_printf("n,a=%s,n=%s,r=%s", name, name, nonce);
    ask_versions(peer, LOGIN_REQUESTS_MAX - 2);
    choose(peer, "SCRAM-SHA-512");
    authenticate(peer, bytes_text(message));
    cr_assert(peer->connection && peer->connection->login.exchange);
    mem_free(message);
    send_unfinished(peer);
}

/* Begin a login with SCRAM by the longest message, which is no valid one. */
static void begin_long_scram(struct peer *peer)
{
    static char message[LOGIN_FRAME_MAX - HEADERS];
    static const char start[] = "n,,n=ada,r=nonce,x=";
    memset(message, 'x', sizeof(message));
    memcpy(message, start, strlen(start));
    choose(peer, "SCRAM-SHA-512");
    authenticate(peer, bytes_of(message, sizeof(message)));
    send_unfinished(peer);
}

/* Fail with the largest message, whose answer comes late, and send more. */
static void fail_slowly(struct peer *peer)
{
    ask_versions(peer, LOGIN_REQUESTS_MAX - 2);
    choose(peer, "PLAIN");
    authenticate(peer, bytes_of(filler, LOGIN_FRAME_MAX - HEADERS));
    cr_assert(peer->connection && peer->connection->request_count == 1);
    send_unfinished(peer);
}

static void say_nothing(struct peer *peer)
{
    (void)peer;
}

static const struct {
    const char *name;
    void (*act)(struct peer *peer);
} ways[] = {
    { "nothing", say_nothing },
    { "an unfinished request", send_unfinished },
    { "a slow request", send_slowly },
    { "unread responses and an unfinished request", ask_and_send_unfinished },
    { "an unfinished login with SCRAM", begin_scram },
    { "a long message of SCRAM", begin_long_scram },
    { "a failed login", fail_slowly },
};

/* Return the memory that each client takes. Afterwards no client is connected. */
static size_t cost_of(struct memory_broker *server, void (*act)(struct peer *peer))
{
    static struct peer peers[CLIENTS];
    const struct buffer_pool *pool = server->sim.platform.buffers;
    int64_t before = heap_used() - (int64_t)pool->kept;
    for (size_t i = 0; i < CLIENTS; i++) {
        peer_open(&peers[i], server);
        act(&peers[i]);
    }
    int64_t cost = (heap_used() - (int64_t)pool->kept - before) / CLIENTS;
    for (size_t i = 0; i < CLIENTS; i++)
        cr_assert_not_null(peers[i].connection);
    memory_broker_run(server, LOGIN_MS - SECOND);
    for (size_t i = 0; i < CLIENTS; i++)
        cr_assert_not_null(peers[i].connection);
    memory_broker_run(server, 2 * SECOND);
    for (size_t i = 0; i < CLIENTS; i++)
        cr_assert_null(peers[i].connection);
    return (size_t)cost;
}

TEST(before_login, memory_and_time_are_limited)
{
    for (size_t i = 0; i < ARRAY_COUNT(ways); i++) {
        struct memory_broker server;
        memory_broker_open(&server, options);
        size_t cost = cost_of(&server, ways[i].act);
        cr_expect(cost > 0 && cost <= MEMORY_MAX, "%s: %zu bytes", ways[i].name, cost);
        memory_broker_close(&server);
    }
}
