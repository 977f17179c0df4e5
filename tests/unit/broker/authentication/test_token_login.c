/* test_token_login.c - logging in to a whole broker with OAUTHBEARER. */
#include <errno.h>
#include <unistd.h>

#include "broker/request/connection_state.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/authentication/token_test.h"
#include "tests/unit/broker/client_test.h"

enum { SECOND = 1000 };

/* A broker with the public key of `key` in a file. */
struct scene {
    struct memory_broker server;
    char path[64];
    EVP_PKEY *key;
};

static void write_keys(struct scene *scene, EVP_PKEY *key, const char *id)
{
    struct out text = { 0 };
    FILE *file = fopen(scene->path, "w");
    out_text(&text, "{\"keys\":[");
    token_jwk(&text, key, id, "");
    out_text(&text, "]}");
    cr_assert(file && fwrite(text.data, text.len, 1, file) == 1 && fclose(file) == 0);
    out_done(&text);
}

static void scene_configure(struct scene *scene, const char *more)
{
    char url[128];
    (void)snprintf(scene->path, sizeof(scene->path), "/tmp/millrace-jwks-%d", (int)getpid());
    (void)snprintf(url, sizeof(url), "sasl.oauthbearer.jwks.endpoint.url=file://%s", scene->path);
    sim_init(&scene->server.sim, 1);
    memory_broker_configure(
        &scene->server, (const char *[]){ "listeners=SASL_PLAINTEXT://127.0.0.1:9092",
                            "sasl.enabled.mechanisms=OAUTHBEARER", url, more, NULL });
}

static void scene_open(struct scene *scene, const char *more)
{
    *scene = (struct scene){ .key = token_key("P-256") };
    scene_configure(scene, more);
    write_keys(scene, scene->key, "a");
    cr_assert_eq(memory_broker_launch(&scene->server, NULL, NULL), 0);
}

static void scene_close(struct scene *scene)
{
    memory_broker_close(&scene->server);
    EVP_PKEY_free(scene->key);
    (void)unlink(scene->path);
}

static void shake(struct client *client)
{
    cr_assert_eq(client_shake(client, 1, "OAUTHBEARER"), 0);
}

static struct bytes message_of(struct scene *scene, struct client *client, EVP_PKEY *key,
    const char *id, const char *user, int64_t seconds)
{
    int64_t now = clock_wall_ms(scene->server.sim.platform.clock) / SECOND;
    char *header = mem_printf(",\"kid\":\"%s\"", id);
    char *claims = mem_printf(
        "{\"sub\":\"%s\",\"iat\":%ld,\"exp\":%ld}", user, (long)now - 100, (long)(now + seconds));
    struct out message = { 0 };
    out_text(&message, "n,,\1auth=Bearer ");
    token_sign(&message, key, key ? "ES256" : "none", header, claims);
    out_text(&message, "\1\1");
    uint8_t *copy = client_alloc(client, message.len);
    memcpy(copy, message.data, message.len);
    struct bytes result = bytes_of(copy, message.len);
    out_done(&message);
    mem_free(header);
    mem_free(claims);
    return result;
}

/* Log in with a new token. */
static struct sasl_authenticate_response *log_in(struct scene *scene, struct client *client,
    EVP_PKEY *key, const char *id, const char *user, int64_t seconds)
{
    shake(client);
    return client_authenticate(client, message_of(scene, client, key, id, user, seconds));
}

static bool is_served(struct client *client)
{
    struct metadata_request request;
    codec_defaults(&metadata_request_message, &request);
    return client_call(client, API_METADATA, 12, &request) != NULL;
}

/* The session ends with the token, and a new token of the same user renews it. */
TEST(token_login, lasts_as_long_as_the_token)
{
    struct scene scene;
    scene_open(&scene, "connections.max.reauth.ms=0");
    struct client *client = client_connect(&scene.server), *late = client_connect(&scene.server);
    struct client *clients[] = { client, late };
    for (size_t i = 0; i < ARRAY_COUNT(clients); i++) {
        struct sasl_authenticate_response *response =
            log_in(&scene, clients[i], scene.key, "a", "ada", 10);
        cr_assert_eq(response->error_code, 0);
        cr_assert_eq(response->auth_bytes.len, 0);
        cr_assert(response->session_lifetime_ms > 8 * SECOND &&
                  response->session_lifetime_ms <= 10 * SECOND);
        cr_assert_str_eq(connection_principal(clients[i]->connection), "ada");
    }
    memory_broker_run(&scene.server, 5 * SECOND);
    cr_assert_eq(log_in(&scene, client, scene.key, "a", "ada", 20)->error_code, 0);
    memory_broker_run(&scene.server, 6 * SECOND);
    cr_assert(is_served(client));
    cr_assert_not(is_served(late));
    cr_assert_eq(log_in(&scene, client, scene.key, "a", "eve", 20)->error_code,
        KAFKA_ERROR_SASL_AUTHENTICATION_FAILED);
    cr_assert_not(is_served(client));
    scene_close(&scene);
}

/* A client can send an authorization id. Only the user of its token is allowed there. */
TEST(token_login, is_only_for_the_user_of_the_token)
{
    static const char *const users[] = { "ada", "eve" };
    struct scene scene;
    scene_open(&scene, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(users); i++) {
        struct client *client = client_connect(&scene.server);
        struct bytes message = message_of(&scene, client, scene.key, "a", "ada", 60);
        char *as = mem_printf("n,a=%s,%.*s", users[i], (int)message.len - 3, message.data + 3);
        shake(client);
        const struct sasl_authenticate_response *response =
            client_authenticate(client, bytes_text(as));
        cr_assert_eq(response->error_code, i ? KAFKA_ERROR_SASL_AUTHENTICATION_FAILED : 0);
        cr_assert_eq(is_served(client), i == 0);
        mem_free(as);
    }
    scene_close(&scene);
}

TEST(token_login, ends_no_later_than_a_session)
{
    struct scene scene;
    scene_open(&scene, "connections.max.reauth.ms=3000");
    struct client *client = client_connect(&scene.server);
    struct sasl_authenticate_response *response = log_in(&scene, client, scene.key, "a", "ada", 10);
    cr_assert_eq(response->session_lifetime_ms, 3000);
    scene_close(&scene);
}

/* A refusal is JSON without an error; the error follows the client's next message. */
TEST(token_login, is_refused_in_two_steps)
{
    static const char refusal[] = "{\"status\":\"invalid_token\"}";
    struct scene scene;
    scene_open(&scene, NULL);
    struct client *client = client_connect(&scene.server);
    struct sasl_authenticate_response *response = log_in(&scene, client, NULL, "a", "ada", 10);
    cr_assert_eq(response->error_code, 0);
    cr_assert(bytes_equal_text(response->auth_bytes, refusal));
    cr_assert_str_eq(connection_principal(client->connection), "ANONYMOUS");
    int64_t start = memory_broker_now_ms(&scene.server);
    response = client_authenticate(client, bytes_text("\1"));
    cr_assert_eq(response->error_code, KAFKA_ERROR_SASL_AUTHENTICATION_FAILED);
    cr_assert(bytes_equal_text(response->error_message, refusal));
    cr_assert_geq(memory_broker_now_ms(&scene.server) - start, 100);
    cr_assert_not(is_served(client));

    client = client_connect(&scene.server); /* not logged in after the JSON */
    (void)log_in(&scene, client, scene.key, "a", "ada", -100);
    cr_assert_not(is_served(client));

    client = client_connect(&scene.server); /* nor does an earlier login stay valid */
    (void)log_in(&scene, client, scene.key, "a", "ada", 100);
    cr_assert(is_served(client));
    (void)log_in(&scene, client, scene.key, "a", "ada", -100);
    cr_assert_not(is_served(client));

    client = client_connect(&scene.server);
    shake(client);
    cr_assert_eq(client_authenticate(client, bytes_text("hello"))->error_code,
        KAFKA_ERROR_SASL_AUTHENTICATION_FAILED);
    scene_close(&scene);
}

/* Requests that come before the token is verified wait for the result. */
TEST(token_login, holds_later_requests)
{
    struct scene scene;
    struct sasl_authenticate_request request;
    struct metadata_request metadata;
    scene_open(&scene, NULL);
    codec_defaults(&sasl_authenticate_request_message, &request);
    codec_defaults(&metadata_request_message, &metadata);
    struct client *client = client_connect(&scene.server), *gone = client_connect(&scene.server);
    shake(client);
    request.auth_bytes = message_of(&scene, client, scene.key, "a", "ada", 10);
    (void)client_send(client, API_SASL_AUTHENTICATE, 2, &request);
    (void)client_send(client, API_METADATA, 12, &metadata);
    struct sasl_authenticate_response *response = client_receive(client, API_SASL_AUTHENTICATE, 2);
    cr_assert(response && response->error_code == 0);
    cr_assert_not_null(client_receive(client, API_METADATA, 12));
    shake(gone);
    (void)client_send(gone, API_SASL_AUTHENTICATE, 2, &request);
    client_close(gone);
    memory_broker_run(&scene.server, SECOND);
    cr_assert(is_served(client));
    scene_close(&scene);
}

/* A token with an unknown key makes the broker read the keys again, but not too often. */
TEST(token_login, reads_new_keys)
{
    struct scene scene;
    scene_open(&scene, NULL);
    EVP_PKEY *next = token_key("P-256");
    write_keys(&scene, next, "b");
    struct client *client = client_connect(&scene.server);
    (void)log_in(&scene, client, next, "b", "ada", 100);
    cr_assert_not(is_served(client)); /* the keys were read a moment ago */
    memory_broker_run(&scene.server, 11 * SECOND);
    client = client_connect(&scene.server);
    cr_assert_eq(log_in(&scene, client, next, "b", "ada", 100)->error_code, 0);
    cr_assert(is_served(client));

    (void)unlink(scene.path); /* the keys stay if they cannot be read */
    memory_broker_run(&scene.server, 2 * 3600 * SECOND);
    client = client_connect(&scene.server);
    cr_assert_eq(log_in(&scene, client, next, "b", "ada", 100)->error_code, 0);
    cr_assert(is_served(client));
    EVP_PKEY_free(next);
    scene_close(&scene);
}

static void add_line(void *context, enum log_level level, const char *line)
{
    struct out *lines = context;
    out_printf(lines, "%s\n", line);
}

static bool is_let_in(struct scene *scene)
{
    struct client *client = client_connect(&scene->server);
    (void)log_in(scene, client, scene->key, "a", "ada", 100);
    return is_served(client);
}

static void replace_keys(struct scene *scene, const char *text)
{
    FILE *file = fopen(scene->path, "w");
    cr_assert(file && fputs(text, file) >= 0 && fclose(file) == 0);
    memory_broker_run(&scene->server, 11 * SECOND);
}

/* A text that is no JWKS leaves the keys as they are. A JWKS replaces them, whatever it has. */
TEST(token_login, ends_when_the_last_key_is_withdrawn)
{
    static const char *const sets[] = { "{\"keys\":[]}",
        "{\"n\":1e999,\"keys\":[{\"kty\":\"OKP\"}]}" };
    struct scene scene;
    struct out lines = { 0 };
    scene_open(&scene, "sasl.oauthbearer.jwks.endpoint.refresh.ms=1000");
    scene.server.sim.platform.log = add_line;
    scene.server.sim.platform.log_context = &lines;
    for (size_t i = 0; i < ARRAY_COUNT(sets); i++) {
        replace_keys(&scene, "<html>busy</html>");
        cr_assert(is_let_in(&scene));
        lines.len = 0;
        replace_keys(&scene, sets[i]);
        cr_assert_not(is_let_in(&scene));
        replace_keys(&scene, "");
        cr_assert_not(is_let_in(&scene));
        out_bytes(&lines, "", 1);
        const char *line = strstr((const char *)lines.data, "; all tokens are refused");
        cr_assert(line && !strstr(line, "cannot be read"), "%s", (const char *)lines.data);
        write_keys(&scene, scene.key, "a");
        memory_broker_run(&scene.server, 11 * SECOND);
        cr_assert(is_let_in(&scene));
    }
    scene_close(&scene);
    out_done(&lines);
}

TEST(token_login, logs_why_keys_cannot_be_read)
{
    struct scene scene = { 0 };
    struct out lines = { 0 };
    scene_configure(&scene, "sasl.oauthbearer.jwks.endpoint.url=file:///tmp");
    scene.server.sim.platform.log = add_line;
    scene.server.sim.platform.log_context = &lines;
    cr_assert_eq(memory_broker_launch(&scene.server, NULL, NULL), -ENOKEY);
    out_bytes(&lines, "", 1);
    cr_assert(strstr((const char *)lines.data, "cannot be read from file:///tmp: Is a directory\n"),
        "%s", (const char *)lines.data);
    out_done(&lines);
    broker_config_done(&scene.server.config);
    sim_done(&scene.server.sim);
}

TEST(token_login, needs_keys_to_start)
{
    struct scene scene = { 0 };
    scene_configure(&scene, NULL);
    (void)unlink(scene.path);
    cr_assert_eq(memory_broker_launch(&scene.server, NULL, NULL), -ENOKEY);
    broker_config_done(&scene.server.config);
    sim_done(&scene.server.sim);
}
