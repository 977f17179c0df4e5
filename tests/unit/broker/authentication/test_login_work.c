/*
 * test_login_work.c - a failed login must not show whether the user exists. So the broker does the
 * same work in both cases: this program counts the digests that it computes. Time itself would
 * depend on the machine.
 */
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#define PREFIX       "listener.name.sasl_plaintext."
#define MODULE(NAME) "org.apache.kafka.common.security." NAME "LoginModule required "

static const char *const options[] = {
    "listeners=SASL_PLAINTEXT://127.0.0.1:9092",
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
    PREFIX "plain.sasl.jaas.config=" MODULE("plain.Plain") "user_ada=\"secret\" user_bob=\"b\";",
    PREFIX "scram-sha-256.sasl.jaas.config=" MODULE("scram.Scram") "user_ada=\"secret\";",
    PREFIX "scram-sha-512.sasl.jaas.config=" MODULE("scram.Scram") "user_ada=\"secret\";",
    NULL,
};

/* ---- work ---- */

static int digests; /* that the program has computed */

unsigned char *__wrap_SHA256(const unsigned char *data, size_t len, unsigned char *to);
unsigned char *__real_SHA256(const unsigned char *data, size_t len, unsigned char *to);
int __wrap_EVP_Digest(const void *data, size_t len, unsigned char *to, unsigned int *ret_len,
    const EVP_MD *type, ENGINE *engine);
int __real_EVP_Digest(const void *data, size_t len, unsigned char *to, unsigned int *ret_len,
    const EVP_MD *type, ENGINE *engine);
unsigned char *__wrap_HMAC(const EVP_MD *type, const void *key, int key_len,
    const unsigned char *data, size_t len, unsigned char *to, unsigned int *ret_len);
unsigned char *__real_HMAC(const EVP_MD *type, const void *key, int key_len,
    const unsigned char *data, size_t len, unsigned char *to, unsigned int *ret_len);

unsigned char *__wrap_SHA256(const unsigned char *data, size_t len, unsigned char *to)
{
    digests++;
    return __real_SHA256(data, len, to);
}

int __wrap_EVP_Digest(const void *data, size_t len, unsigned char *to, unsigned int *ret_len,
    const EVP_MD *type, ENGINE *engine)
{
    digests++;
    return __real_EVP_Digest(data, len, to, ret_len, type, engine);
}

unsigned char *__wrap_HMAC(const EVP_MD *type, const void *key, int key_len,
    const unsigned char *data, size_t len, unsigned char *to, unsigned int *ret_len)
{
    digests++;
    return __real_HMAC(type, key, key_len, data, len, to, ret_len);
}

/* ---- logins ---- */

/* Fail to log in with a message of PLAIN. */
static struct sasl_authenticate_response *fail_plain(struct client *client, const char *name)
{
    char token[64];
    int len = snprintf(token, sizeof(token), "%c%s%cwrong!", 0, name, 0);
    return client_authenticate(client, bytes_of(token, len));
}

/* Fail to log in with a wrong proof, which has `size` bytes. */
static struct sasl_authenticate_response *fail_scram(
    struct client *client, const char *name, size_t size)
{
    char text[512], proof[128];
    int len = snprintf(text, sizeof(text), "n,,n=%s,r=abcdef", name);
    struct sasl_authenticate_response *response = client_authenticate(client, bytes_of(text, len));
    cr_assert_eq(response->error_code, 0);
    const char *challenge = (const char *)response->auth_bytes.data;
    int nonce = (int)(strchr(challenge, ',') - challenge);
    static const unsigned char zeros[64];
    (void)EVP_EncodeBlock((unsigned char *)proof, zeros, (int)size);
    len = snprintf(text, sizeof(text), "c=biws,%.*s,p=%s", nonce, challenge, proof);
    return client_authenticate(client, bytes_of(text, len));
}

/* Return the number of digests of a failed login, and what the client can see: the response and its
 * time. */
static int work_of(
    struct memory_broker *server, const char *mechanism, const char *name, char said[256])
{
    struct client *client = client_connect(server);
    int64_t start = memory_broker_now_ms(server);
    digests = 0;
    cr_assert_eq(client_shake(client, 1, mechanism), 0);
    struct sasl_authenticate_response *response =
        strcmp(mechanism, "PLAIN") == 0
            ? fail_plain(client, name)
            : fail_scram(client, name, strcmp(mechanism, "SCRAM-SHA-512") == 0 ? 64 : 32);
    cr_assert_eq(response->error_code, KAFKA_ERROR_SASL_AUTHENTICATION_FAILED);
    (void)snprintf(said, 256, "%.*s after %ld ms", (int)response->error_message.len,
        response->error_message.data, (long)(memory_broker_now_ms(server) - start));
    return digests;
}

TEST(login_work, does_not_show_which_users_exist)
{
    static const char *const mechanisms[] = { "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512" };
    struct memory_broker server;
    memory_broker_open(&server, options);
    for (size_t i = 0; i < ARRAY_COUNT(mechanisms); i++) {
        char said_known[256], said_missing[256];
        int known = work_of(&server, mechanisms[i], "ada", said_known);
        int missing = work_of(&server, mechanisms[i], "eve", said_missing);
        cr_assert_gt(known, 1);
        cr_expect_eq(known, missing, "%s: %d and %d digests", mechanisms[i], known, missing);
        cr_expect_str_eq(said_known, said_missing);
    }
    memory_broker_close(&server);
}
