/*
 * login.h - which requests a connection may send before and after its login.
 *
 * On a listener with SASL, the order of requests is that of Apache Kafka (broker/authentication):
 *
 *     [ApiVersions]  SaslHandshake  SaslAuthenticate...  any requests
 *                          ^-------------------------------'  if the login can expire
 *
 * An ApiVersions that has failed may be repeated. Any other order closes the connection; between
 * SaslHandshake and the end of the login, these two requests are first answered with
 * ILLEGAL_SASL_STATE. A client logs in again at most once a second, with the same mechanism.
 *
 * Until the first login has succeeded, frames have at most LOGIN_FRAME_MAX bytes, a client may send
 * LOGIN_REQUESTS_MAX requests, and it has connections.login.max.ms. So it takes at most
 * LOGIN_MEMORY_MAX bytes of memory.
 */
#ifndef BROKER_REQUEST_LOGIN_H
#define BROKER_REQUEST_LOGIN_H

#include <stdbool.h>
#include <stdint.h>

struct connection;
struct request;
struct sasl_exchange;

enum {
    LOGIN_MEMORY_MAX = 128 * 1024,   /* bytes, including the buffers of TLS */
    LOGIN_FRAME_MAX = 32 * 1024 - 4, /* with its length prefix, a frame fills 32 KiB */
    LOGIN_REQUESTS_MAX = 16,
};

struct login {
    bool required;     /* the listener has SASL */
    bool done;         /* a login has succeeded */
    bool by_token;     /* the client has logged in with a delegation token */
    bool failed;       /* no more input is handled; the connection closes after its last response */
    bool refused;      /* a token was refused; the client may only ask for the error */
    bool verifying;    /* a token is being verified; the next requests wait for the result */
    bool bare;         /* the next frames are messages of the mechanism, without a Kafka header */
    bool has_versions; /* ApiVersions has succeeded */
    bool switches;     /* the client wants to log in again with another mechanism */
    uint8_t mechanism; /* enum sasl_mechanism of the last SaslHandshake */
    uint8_t requests;  /* requests handled before the login */
    int64_t session_end;  /* on the monotonic clock, in ns; INT64_MAX: the login does not expire */
    int64_t renewal_from; /* monotonic, in ns: earliest time of the next login */
    struct sasl_exchange *exchange; /* between SaslHandshake and the end of the login, else NULL */
    void (*exchange_free)(struct sasl_exchange *exchange);
};

/* Start the login of a new connection, if its listener has SASL. */
void login_begin(struct connection *connection);
/* Return NULL if the connection may send a request of this API now, else the reason for the log. */
const char *login_refuses(struct connection *connection, int16_t api_key);
/* Return whether the client must still log in. */
bool login_is_pending(const struct connection *connection);
/* Return whether a client may re-authenticate now. If so, its next attempt is allowed only a second
 * later. */
bool login_begin_renewal(struct connection *connection);
/* Complete the login as this user, allowing all requests. `session_ms` 0: it never expires. */
void login_succeed(struct connection *connection, const char *name, int64_t session_ms);
/* Handle no more input. Finish the request after connection.failed.authentication.delay.ms, and
 * close the connection when the responses are sent. */
void login_fail(struct request *request);
/* Fail the login because this request came where SaslAuthenticate was expected. */
void login_fail_order(struct request *request, int16_t *ret_error_code);
/* Free the exchange, if there is one. */
void login_end_exchange(struct connection *connection);

#endif
