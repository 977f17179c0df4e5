/*
 * session.h - the librdkafka client of a command.
 *
 * librdkafka's log lines are printed only with --verbose or -X debug=...; connection errors are
 * kept for the error message if no broker can be reached.
 */
#ifndef TOOLS_KAFKA_SESSION_H
#define TOOLS_KAFKA_SESSION_H

#include <jansson.h>
#include <librdkafka/rdkafka.h>

#include "tools/cli/command.h"
#include "tools/cli/print_json.h"
#include "tools/kafka/client_file.h"

/* The options of all client commands; the first member of their settings. */
struct common {
    struct settings settings;
    const char *bootstrap, *command_config, *profile;
    struct texts properties; /* "KEY=VALUE" for librdkafka */
    int64_t timeout_s;       /* 0: not given, see session_timeout_ms */
    bool json, verbose;
};

extern const struct option common_options[];

enum { CONNECTION_ERROR_SIZE = 256 };

struct session {
    const struct common *common;
    struct client_file file;
    int file_code;    /* the result of reading the file */
    bool no_warnings; /* do not print the warnings about the client file: another session has */
    bool no_fatal_message; /* do not print a fatal error of librdkafka: the owner handles it */
    const char *bootstrap; /* from -b, the file or the default */
    rd_kafka_t *rk;
    /* The last connection error of librdkafka, or empty. */
    char connection_error[CONNECTION_ERROR_SIZE];
    bool authentication_failed;
    /* when librdkafka reported that all brokers are down; 0: not since the last response */
    int64_t lost_ms;
    int64_t checked_ms;    /* when session_waiting last requested metadata */
    bool waiting_printed;  /* the message "waiting for ..." was printed */
    bool watches_refusals; /* set it before session_open, for session_refusal */
    bool hides_debug;      /* the debug log is on only for session_refusal: do not print it */
    _Atomic int refusal;   /* see session_refusal; written by librdkafka's threads */
    bool refusal_printed;
    bool abandons_requests; /* admin_await times out before librdkafka does: see console/reader.h */
};

/* Return whether the options or $MILLRACE_PROFILE name a cluster. */
bool session_cluster_given(const struct common *common);

/* Return the time of the monotonic clock in ms. */
int64_t session_now_ms(void);
void session_sleep_ms(int64_t ms);
/* Sleep briefly before a retry. Returns false at once if the retry would begin after `end_ms`. */
bool session_pause(int64_t end_ms);

/* Return a configuration for session_open, with the properties of the client file. The caller may
 * add settings with the functions below. */
rd_kafka_conf_t *session_conf(struct session *session, const struct common *common) MUST_CHECK;
/* Set one key. Returns EXIT_DONE, or EXIT_USAGE after printing an error message. */
int session_set(const struct common *common, rd_kafka_conf_t *conf, const char *key,
    const char *value) MUST_CHECK;
/* Set one key, unless the client file has it. */
int session_preset(const struct session *session, rd_kafka_conf_t *conf, const char *key,
    const char *value) MUST_CHECK;
/* Set `key` to `value`, the value of an option in the table `options`. The client file overrides
 * the option's default, but not a value that the user gave. */
int session_set_option(const struct session *session, rd_kafka_conf_t *conf, const char *key,
    const char *value, const struct option *options) MUST_CHECK;
/* Create the client, with the properties given with -X. Takes ownership of `conf`, even after an
 * error. Returns EXIT_DONE, or another exit code after printing an error message. */
int session_open(struct session *session, rd_kafka_type_t type, rd_kafka_conf_t *conf) MUST_CHECK;
/* Open a session for a command that sends no records. Its client is a consumer, because a producer
 * would let the broker create each topic whose metadata it requests. */
int session_start(struct session *session, const struct common *common) MUST_CHECK;
/* Close a session. Accepts one that was never opened. */
void session_close(struct session *session);

/* Return whether an open session logs in as a user: by SASL, or with a certificate. */
bool session_logs_in(const struct session *session);

/* Return the value of --timeout in ms; 10 s if it is not given. */
int session_timeout_ms(const struct session *session);

/* Print a message when the connection is lost, and another one when it is back. For commands that
 * wait without a time limit: call session_waiting regularly, and session_alive whenever a broker
 * has sent something. */
void session_waiting(struct session *session);
void session_alive(struct session *session);

/* Check that a broker answers. Returns an exit code, as session_metadata does. */
int session_connect(struct session *session) MUST_CHECK;
/* Get the metadata of `topic`, or of all topics if it is NULL. The caller destroys *ret. Returns
 * EXIT_DONE, or another exit code after printing an error message: EXIT_UNREACHABLE if no broker
 * answers in time. */
int session_metadata(
    struct session *session, const char *topic, const struct rd_kafka_metadata **ret) MUST_CHECK;
/* Get the metadata of one topic, and wait until its partitions have leaders. If the topic does not
 * exist, prints an error message and returns EXIT_FAILED. With `create`, a broker with
 * auto.create.topics.enable creates the topic. */
int session_topic(struct session *session, const char *topic, bool create,
    const struct rd_kafka_metadata **ret) MUST_CHECK;
/* Like session_topic, but get only the number of partitions. `ret` may be NULL. */
int session_partitions(
    struct session *session, const char *topic, bool create, int32_t *ret) MUST_CHECK;
/* After partitions were created, wait until the topic has `wanted` partitions with leaders, or
 * until the timeout. *ret is the number of partitions. */
int session_await_partitions(
    struct session *session, const char *topic, int32_t wanted, int32_t *ret) MUST_CHECK;

/* Return the error with which a broker has answered the last produce request (refusal.h), or 0. */
rd_kafka_resp_err_t session_refusal(const struct session *session);

/* Return whether `error` is a connection error after which librdkafka tries again. */
bool session_error_is_temporary(rd_kafka_resp_err_t error);
/* Return whether `error` means that no broker has answered. */
bool session_is_connection_error(rd_kafka_resp_err_t error);
/* Update `kept`, the last connection error, from the arguments of librdkafka's error callback. */
void session_keep_error(char kept[CONNECTION_ERROR_SIZE], int error, const char *reason);

/* Print that no broker can be reached, and why. Returns the exit code. */
int session_unreachable(struct session *session);
/* Print that `what` failed. The reason is `text` or, if that is NULL, the description of `error`.
 * After a timeout, the reason is the error from session_refusal, if any. Returns the exit code. */
int session_failed(
    struct session *session, const char *what, rd_kafka_resp_err_t error, const char *text);

#endif
