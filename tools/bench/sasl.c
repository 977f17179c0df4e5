/* See sasl.h. The messages of SCRAM are listed in broker/authentication/scram.h. */
#include "tools/bench/sasl.h"

#include <ctype.h>
#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <strings.h>

#include "broker/authentication/scram.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/text/base64.h"
#include "tools/bench/properties.h"

enum { REASON_SIZE = 300, NONCE_BYTES = 18, ITERATIONS_MAX = 1000 * 1000 };

struct bench_sasl {
    const char *mechanism_name, *user, *password;
    enum sasl_mechanism mechanism;
    /* The keys for the last salt are cached: deriving them for every link could take minutes. */
    struct scram_credential credential;
    uint8_t salted[SCRAM_DIGEST_MAX];
    char reason[REASON_SIZE];
};

bool sasl_open(struct bench *bench)
{
    static const struct bench_sasl known[] = { { "PLAIN", .mechanism = SASL_PLAIN },
        { "SCRAM-SHA-256", .mechanism = SASL_SCRAM_SHA_256 },
        { "SCRAM-SHA-512", .mechanism = SASL_SCRAM_SHA_512 } };
    const char *name = property(bench, "sasl.mechanism"), *user = property(bench, "sasl.username");
    const char *password = property(bench, "sasl.password");
    size_t i = 0;
    if (!properties_use_sasl(bench))
        return !(name || user || password) ||
               bench_fail(bench, EXIT_USAGE,
                   "a login needs -X security.protocol=sasl_ssl or sasl_plaintext");
    while (i < ARRAY_COUNT(known) && !(name && strcasecmp(name, known[i].mechanism_name) == 0))
        i++;
    if (i == ARRAY_COUNT(known))
        return bench_fail(
            bench, EXIT_USAGE, "bench needs sasl.mechanism PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512");
    if (!user || !password)
        return bench_fail(bench, EXIT_USAGE, "a login needs sasl.username and sasl.password");
    bench->sasl = mem_alloc(sizeof(*bench->sasl));
    *bench->sasl = known[i];
    bench->sasl->user = user;
    bench->sasl->password = password;
    return true;
}

void sasl_close(struct bench *bench)
{
    if (bench->sasl)
        OPENSSL_cleanse(bench->sasl, sizeof(*bench->sasl));
    mem_free(bench->sasl);
}

const char *sasl_reason(const struct bench *bench)
{
    return bench->sasl ? bench->sasl->reason : "";
}

/* Store the reason of a failed login. It can come from the broker, so unprintable characters become
 * '?'. Returns -ENOKEY. */
static int fail(struct bench_sasl *sasl, struct bytes reason)
{
    size_t len = reason.len < REASON_SIZE ? reason.len : REASON_SIZE - 1;
    for (size_t i = 0; i < len; i++)
        sasl->reason[i] = isprint(reason.data[i]) ? (char)reason.data[i] : '?';
    sasl->reason[len] = '\0';
    return -ENOKEY;
}

/* Send a message of the mechanism. *ret_reply is valid until the next call on the link. */
static int exchange(
    struct bench *bench, struct link *link, struct bytes message, struct bytes *ret_reply)
{
    const struct sasl_authenticate_request request = { message };
    struct sasl_authenticate_response response;
    int error = call(bench, link, API_SASL_AUTHENTICATE, &request, &response);
    if (error)
        return error;
    *ret_reply = bytes_or_empty(response.auth_bytes);
    if (response.error_code && !response.error_message.len)
        response.error_message = bytes_text(error_text(response.error_code));
    return response.error_code ? fail(bench->sasl, response.error_message) : 0;
}

static int login_plain(struct bench *bench, struct link *link)
{
    struct out message = { 0 };
    struct bytes reply;
    out_printf(&message, "%c%s%c%s", 0, bench->sasl->user, 0, bench->sasl->password);
    int error = exchange(bench, link, bytes_of(message.data, message.len), &reply);
    out_done(&message);
    return error;
}

/* ---- SCRAM ----------------------------------------------------------------------------------- */

/* Append the client's first message. Returns the position of its nonce, which ends the message. */
static size_t write_first(const char *user, struct out *to)
{
    uint8_t nonce[NONCE_BYTES];
    CHECK(RAND_bytes(nonce, sizeof(nonce)) == 1);
    out_text(to, "n,,n=");
    for (; *user; user++)
        out_text(to, *user == ',' ? "=2C" : *user == '=' ? "=3D" : (char[]){ *user, '\0' });
    out_text(to, ",r=");
    size_t position = to->len;
    base64_write(to, bytes_of(nonce, sizeof(nonce)));
    return position;
}

/* Read the server's first message, and derive the keys for its salt. The client's nonce in *nonce
 * is replaced by the combined nonce of client and server. Returns false if the message is
 * invalid. */
static bool read_challenge(struct bench_sasl *sasl, struct bytes text, struct bytes *nonce)
{
    struct scram_credential *keys = &sasl->credential;
    struct bytes both, salt_text, digits;
    uint8_t salt[SCRAM_SALT_MAX];
    size_t salt_len;
    int32_t iterations = 0;
    if (!scram_cut(&text, 'r', &both) || !scram_cut(&text, 's', &salt_text) ||
        !scram_cut(&text, 'i', &digits) || both.len <= nonce->len ||
        memcmp(both.data, nonce->data, nonce->len) != 0 || salt_text.len / 4 * 3 > sizeof(salt) ||
        base64_read(salt_text, salt, &salt_len) != 0)
        return false;
    for (size_t i = 0; i < digits.len; i++) {
        if (!isdigit(digits.data[i]) || iterations > ITERATIONS_MAX)
            return false;
        iterations = iterations * 10 + (digits.data[i] - '0');
    }
    if (iterations < SCRAM_ITERATIONS_MIN || iterations > ITERATIONS_MAX)
        return false;
    *nonce = both;
    if (iterations == keys->iterations &&
        bytes_equal(bytes_of(salt, salt_len), bytes_of(keys->salt, keys->salt_len)))
        return true;
    *keys = (struct scram_credential){ .iterations = iterations, .salt_len = (uint8_t)salt_len };
    memcpy(keys->salt, salt, salt_len);
    scram_salt_password(
        sasl->mechanism, sasl->password, bytes_of(salt, salt_len), iterations, sasl->salted);
    scram_derive_keys(sasl->mechanism, sasl->salted, keys);
    return true;
}

/* Append the client's proof to `last`, the client's final message. Append the signature that the
 * server must send to `expected`. `messages` is the text that both sides sign. */
static void write_proof(
    const struct bench_sasl *sasl, struct bytes messages, struct out *last, struct out *expected)
{
    size_t size = scram_digest_size(sasl->mechanism);
    uint8_t proof[SCRAM_DIGEST_MAX], signature[SCRAM_DIGEST_MAX];
    scram_hmac(sasl->mechanism, sasl->salted, bytes_text("Client Key"), proof);
    scram_hmac(sasl->mechanism, sasl->credential.stored_key, messages, signature);
    for (size_t i = 0; i < size; i++)
        proof[i] ^= signature[i];
    out_text(last, ",p=");
    base64_write(last, bytes_of(proof, size));
    scram_hmac(sasl->mechanism, sasl->credential.server_key, messages, signature);
    base64_write(expected, bytes_of(signature, size));
}

/* Send the proof, and verify the server's signature. `first` is the client's first message. */
static int finish_scram(struct bench *bench, struct link *link, struct bytes first,
    struct bytes challenge, struct bytes nonce)
{
    enum { HEADER = sizeof("n,,") - 1 };
    struct out messages = { 0 }, last = { 0 }, expected = { 0 };
    struct bytes reply, signature;
    out_text(&last, "c=biws,r=");
    out_bytes(&last, nonce.data, nonce.len);
    out_printf(&messages, "%.*s,%.*s,%.*s", (int)first.len - HEADER, first.data + HEADER,
        (int)challenge.len, challenge.data, (int)last.len, last.data);
    write_proof(bench->sasl, bytes_of(messages.data, messages.len), &last, &expected);
    int error = exchange(bench, link, bytes_of(last.data, last.len), &reply);
    if (!error && !(scram_cut(&reply, 'v', &signature) &&
                      bytes_equal(signature, bytes_of(expected.data, expected.len))))
        error = fail(bench->sasl, bytes_text("the broker did not prove that it knows the user"));
    out_done(&messages);
    out_done(&last);
    out_done(&expected);
    return error;
}

static int login_scram(struct bench *bench, struct link *link)
{
    struct out text = { 0 };
    size_t nonce_at = write_first(bench->sasl->user, &text);
    struct bytes first = bytes_of(text.data, text.len), challenge = { 0 };
    struct bytes nonce = bytes_of(text.data + nonce_at, text.len - nonce_at);
    int error = exchange(bench, link, first, &challenge);
    if (!error && !read_challenge(bench->sasl, challenge, &nonce))
        error = fail(bench->sasl, bytes_text("the broker sent an invalid challenge"));
    if (!error)
        error = finish_scram(bench, link, first, challenge, nonce);
    out_done(&text);
    return error;
}

int sasl_login(struct bench *bench, struct link *link)
{
    struct bench_sasl *sasl = bench->sasl;
    const struct sasl_handshake_request request = { bytes_text(sasl->mechanism_name) };
    struct sasl_handshake_response response;
    int error = call(bench, link, API_SASL_HANDSHAKE, &request, &response);
    if (error)
        return error;
    if (response.error_code == KAFKA_ERROR_ILLEGAL_SASL_STATE)
        return fail(sasl, bytes_text("the listener has no SASL"));
    if (response.error_code)
        return fail(sasl, bytes_text(error_text(response.error_code)));
    return sasl->mechanism == SASL_PLAIN ? login_plain(bench, link) : login_scram(bench, link);
}
