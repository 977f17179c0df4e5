/*
 * login.h - which requests a connection may send before and after its login.
 *
 * On a listener with SASL, the order of requests is that of Apache Kafka (broker/authentication):
 *
 *     [ApiVersions]  SaslHandshake  SaslAuthenticate...  any requests
 *                          ^-------------------------------'  if the login can expire
 *
 * An ApiVersions that has failed may be repeated. Any other order closes the connection. An
 * ApiVersions or SaslHandshake in the middle of a login first gets the error ILLEGAL_SASL_STATE. A
 * client logs in again at most once a second, with the same mechanism.
 *
 * Until the first login has succeeded, a client may send at most LOGIN_REQUESTS_MAX requests of at
 * most LOGIN_FRAME_MAX bytes each. It must log in within connections.login.max.ms. So such a client
 * uses at most LOGIN_MEMORY_MAX bytes of memory.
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
/* Return NULL if the connection may send a request of this API now. Otherwise return the reason for
 * the refusal, as text for the log. */
const char *login_refuses(struct connection *connection, int16_t api_key);
/* Return whether the client must still log in. */
bool login_is_pending(const struct connection *connection);
/* Return whether a client may re-authenticate now. If so, its next attempt is allowed only a second
 * later. */
bool login_begin_renewal(struct connection *connection);
/* Complete the login as user `name`, and allow all requests. If `session_ms` is 0, the login never
 * expires. */
void login_succeed(struct connection *connection, const char *name, int64_t session_ms);
/* Fail the login, and handle no more input. The request is finished after
 * connection.failed.authentication.delay.ms, and the connection is closed when its responses are
 * sent. */
void login_fail(struct request *request);
/* Fail the login because this request came where SaslAuthenticate was expected. */
void login_fail_order(struct request *request, int16_t *ret_error_code);
/* Free the state of the SASL exchange, if one is in progress. */
void login_end_exchange(struct connection *connection);

#endif
