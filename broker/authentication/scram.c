/* See scram.h. */
#include "broker/authentication/scram.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "protocol/text/base64.h"
#include "protocol/text/c_locale.h"

/* ---- keys ---- */

static const EVP_MD *scram_digest(enum sasl_mechanism mechanism)
{
    return mechanism == SASL_SCRAM_SHA_512 ? EVP_sha512() : EVP_sha256();
}

size_t scram_digest_size(enum sasl_mechanism mechanism)
{
    return mechanism == SASL_SCRAM_SHA_512 ? 64 : 32;
}

void scram_hmac(enum sasl_mechanism mechanism, const uint8_t *key, struct bytes text, uint8_t *to)
{
    CHECK(HMAC(scram_digest(mechanism), key, (int)scram_digest_size(mechanism), text.data, text.len,
        to, NULL));
}

static void scram_hash(enum sasl_mechanism mechanism, const uint8_t *key, uint8_t *to)
{
    CHECK(EVP_Digest(key, scram_digest_size(mechanism), to, NULL, scram_digest(mechanism), NULL) ==
          1);
}

void scram_salt_password(enum sasl_mechanism mechanism, const char *password, struct bytes salt,
    int32_t iterations, uint8_t *salted)
{
    CHECK(PKCS5_PBKDF2_HMAC(password, (int)strlen(password), salt.data, (int)salt.len, iterations,
              scram_digest(mechanism), (int)scram_digest_size(mechanism), salted) == 1);
}

void scram_derive_keys(
    enum sasl_mechanism mechanism, const uint8_t *salted, struct scram_credential *credential)
{
    uint8_t client_key[SCRAM_DIGEST_MAX];
    scram_hmac(mechanism, salted, bytes_text("Client Key"), client_key);
    scram_hash(mechanism, client_key, credential->stored_key);
    scram_hmac(mechanism, salted, bytes_text("Server Key"), credential->server_key);
    OPENSSL_cleanse(client_key, sizeof(client_key));
}

void scram_derive_from_password(
    enum sasl_mechanism mechanism, const char *password, struct scram_credential *credential)
{
    uint8_t salted[SCRAM_DIGEST_MAX];
    scram_salt_password(mechanism, password, bytes_of(credential->salt, credential->salt_len),
        credential->iterations, salted);
    scram_derive_keys(mechanism, salted, credential);
    OPENSSL_cleanse(salted, sizeof(salted));
}

/* ---- messages ---- */

bool scram_cut(struct bytes *rest, char key, struct bytes *value)
{
    if (rest->len < 2 || rest->data[0] != (uint8_t)key || rest->data[1] != '=')
        return false;
    const uint8_t *comma = memchr(rest->data, ',', rest->len);
    size_t len = comma ? (size_t)(comma - rest->data) : rest->len;
    *value = bytes_of(rest->data + 2, len - 2);
    *rest = comma ? bytes_of(comma + 1, rest->len - len - 1) : bytes_of("", 0);
    return true;
}

/* Decode a name, in which "=2C" is a comma and "=3D" an equals sign. */
static int scram_read_name(struct bytes text, char name[SCRAM_NAME_MAX + 1])
{
    size_t len = 0;
    for (size_t i = 0; i < text.len; i++) {
        struct bytes rest = bytes_of(text.data + i, text.len - i);
        char c = (char)text.data[i];
        if (c == '=') {
            bool comma = bytes_begin_with(rest, bytes_text("=2C"));
            if (!comma && !bytes_begin_with(rest, bytes_text("=3D")))
                return -EBADMSG;
            c = comma ? ',' : '=';
            i += 2;
        }
        if (c == 0 || len == SCRAM_NAME_MAX)
            return -EBADMSG;
        name[len++] = c;
    }
    name[len] = 0;
    return len && bytes_utf8(bytes_of(name, len)) ? 0 : -EBADMSG;
}

static bool scram_nonce_is_valid(struct bytes nonce)
{
    for (size_t i = 0; i < nonce.len; i++)
        if (nonce.data[i] <= ' ' || nonce.data[i] > '~')
            return false;
    return nonce.len > 0 && nonce.len <= SCRAM_NONCE_MAX;
}

/* Read "n," or "y," and the user as whom the client wants to act, up to the second comma. */
static int scram_read_header(struct bytes *rest, char as[SCRAM_NAME_MAX + 1])
{
    struct bytes name;
    as[0] = 0;
    if (!bytes_begin_with(*rest, bytes_text("n,")) && !bytes_begin_with(*rest, bytes_text("y,")))
        return -EBADMSG;
    *rest = bytes_of(rest->data + 2, rest->len - 2);
    if (scram_cut(rest, 'a', &name))
        return scram_read_name(name, as);
    if (!bytes_begin_with(*rest, bytes_text(",")))
        return -EBADMSG;
    *rest = bytes_of(rest->data + 1, rest->len - 1);
    return 0;
}

/* Read the extensions after the nonce: NAME=VALUE, separated by commas. As in Kafka, those with
 * unknown names have no effect. */
static int scram_read_extensions(struct scram_exchange *exchange, struct bytes rest)
{
    const uint8_t *comma;
    do {
        comma = memchr(rest.data, ',', rest.len);
        size_t len = comma ? (size_t)(comma - rest.data) : rest.len;
        const uint8_t *equals = memchr(rest.data, '=', len);
        if (!equals || equals == rest.data || equals + 1 == rest.data + len)
            return -EBADMSG;
        struct bytes name = bytes_of(rest.data, (size_t)(equals - rest.data));
        struct bytes value = bytes_of(equals + 1, len - name.len - 1);
        for (size_t i = 0; i < name.len; i++)
            if (!c_isalpha(name.data[i]))
                return -EBADMSG;
        if (bytes_equal_text(name, "tokenauth"))
            exchange->by_token =
                value.len == 4 && c_strncasecmp((const char *)value.data, "true", 4) == 0;
        rest = bytes_of(rest.data + len + 1, comma ? rest.len - len - 1 : 0);
    } while (comma);
    return 0;
}

int scram_read_first(struct scram_exchange *exchange, struct bytes token)
{
    char as[SCRAM_NAME_MAX + 1];
    struct bytes rest = token, name, nonce;
    if (token.len > SCRAM_MESSAGE_MAX || scram_read_header(&rest, as))
        return -EBADMSG;
    size_t header = token.len - rest.len;
    struct bytes bare = rest;
    if (!scram_cut(&rest, 'n', &name) || !scram_cut(&rest, 'r', &nonce) ||
        scram_read_name(name, exchange->name) || !scram_nonce_is_valid(nonce) ||
        (as[0] && strcmp(as, exchange->name) != 0))
        return -EBADMSG;
    if (rest.len && scram_read_extensions(exchange, rest))
        return -EBADMSG;
    out_bytes(&exchange->header, token.data, header);
    out_bytes(&exchange->nonce, nonce.data, nonce.len);
    exchange->client_nonce = nonce.len;
    out_bytes(&exchange->messages, bare.data, bare.len);
    return 0;
}

void scram_challenge(struct scram_exchange *exchange, const struct scram_credential *credential,
    bool known, const char *nonce, struct out *to)
{
    size_t start = to->len;
    exchange->credential = *credential;
    exchange->known = known;
    out_text(&exchange->nonce, nonce);
    out_text(to, "r=");
    out_bytes(to, exchange->nonce.data, exchange->nonce.len);
    out_text(to, ",s=");
    base64_write(to, bytes_of(credential->salt, credential->salt_len));
    out_printf(to, ",i=%d", credential->iterations);
    out_text(&exchange->messages, ",");
    out_bytes(&exchange->messages, to->data + start, to->len - start);
}

/* Return whether the client has sent the nonce of this login. librdkafka before 2.6.1 sends the
 * client's part of the nonce twice, which is accepted. The server's part must always be right. */
static bool scram_nonce_equals(const struct scram_exchange *exchange, struct bytes nonce)
{
    struct bytes expected = bytes_of(exchange->nonce.data, exchange->nonce.len);
    struct bytes own = bytes_of(exchange->nonce.data, exchange->client_nonce);
    if (nonce.len == expected.len + own.len && bytes_begin_with(nonce, own))
        nonce = bytes_of(nonce.data + own.len, expected.len);
    return bytes_equal(nonce, expected);
}

/* Decode base64 of exactly `len` bytes. */
static bool scram_read_base64(struct bytes text, uint8_t *to, size_t room, size_t len)
{
    size_t got;
    return text.len / 4 * 3 <= room && base64_read(text, to, &got) == 0 && got == len;
}

/* Return whether the proof shows that the client has the key. Computes the server's signature. */
static bool scram_proof_is_right(
    const struct scram_exchange *exchange, const uint8_t *proof, uint8_t *signature)
{
    const struct scram_credential *credential = &exchange->credential;
    struct bytes messages = bytes_of(exchange->messages.data, exchange->messages.len);
    size_t size = scram_digest_size(exchange->mechanism);
    uint8_t key[SCRAM_DIGEST_MAX], digest[SCRAM_DIGEST_MAX];
    scram_hmac(exchange->mechanism, credential->stored_key, messages, key);
    for (size_t i = 0; i < size; i++)
        key[i] ^= proof[i];
    scram_hash(exchange->mechanism, key, digest);
    scram_hmac(exchange->mechanism, credential->server_key, messages, signature);
    OPENSSL_cleanse(key, sizeof(key));
    return CRYPTO_memcmp(digest, credential->stored_key, size) == 0;
}

int scram_verify(struct scram_exchange *exchange, struct bytes token, struct out *to)
{
    enum { HEADER_MAX = 3 * (SCRAM_NAME_MAX + 4) + 3 };
    uint8_t header[HEADER_MAX], proof[SCRAM_DIGEST_MAX + 3], signature[SCRAM_DIGEST_MAX];
    size_t size = scram_digest_size(exchange->mechanism);
    struct bytes rest = token, binding, nonce, text;
    if (!scram_cut(&rest, 'c', &binding) || !scram_cut(&rest, 'r', &nonce))
        return -EBADMSG;
    size_t signed_len = token.len - rest.len - 1; /* without the comma before the proof */
    if (!scram_cut(&rest, 'p', &text) || rest.len || !scram_nonce_equals(exchange, nonce) ||
        !scram_read_base64(binding, header, sizeof(header), exchange->header.len) ||
        memcmp(header, exchange->header.data, exchange->header.len) != 0 ||
        !scram_read_base64(text, proof, sizeof(proof), size))
        return -EBADMSG;
    out_text(&exchange->messages, ",");
    out_bytes(&exchange->messages, token.data, signed_len);
    bool right = scram_proof_is_right(exchange, proof, signature);
    if (!right || !exchange->known)
        return -EACCES;
    out_text(to, "v=");
    base64_write(to, bytes_of(signature, size));
    return 0;
}

void scram_done(struct scram_exchange *exchange)
{
    OPENSSL_cleanse(&exchange->credential, sizeof(exchange->credential));
    out_done(&exchange->header);
    out_done(&exchange->nonce);
    out_done(&exchange->messages);
}
