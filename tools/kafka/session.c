/*
 * session.c - connects to a cluster within a time limit, and explains failures.
 *
 * A command calls session_conf, session_set for its settings, session_open, and session_metadata,
 * which checks that a broker answers. Then it sends its requests. The priority, from high to low,
 * is: -X, the options of the command, the client file, the presets.
 *
 * librdkafka retries a refused connection without end and only logs it. So --timeout limits every
 * wait here, and the last log line becomes part of the error message: "cannot reach 127.0.0.1:9092
 * within 10 s: Connect to ipv4#127.0.0.1:9092 failed: Connection refused".
 */
#include "tools/kafka/session.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/kafka/metadata.h"
#include "tools/kafka/refusal.h"

enum {
    /* after this time without an answer, print that the command waits */
    PRINT_WAIT_AFTER_MS = 1500,
    CHECK_EVERY_MS = 1000, /* interval of the metadata requests while all brokers are down */
    CHECK_TIMEOUT_MS = 200,
    TIMEOUT_DEFAULT_S = 10,
    RETRY_MS = 50,
    ERROR_TEXT_SIZE = 512,
};

#define FIELD(member) offsetof(struct common, member)
const struct option common_options[] = {
    { 'b', "bootstrap-server", "HOST:PORT",
        "a broker of the cluster, or several separated by commas", "127.0.0.1:9092", OPTION_TEXT,
        FIELD(bootstrap), 0, 0 },
    { 0, "command-config", "FILE",
        "properties of a Java client, as for Kafka's tools:\nbootstrap.servers, security.protocol, "
        "sasl.jaas.config ...",
        NULL, OPTION_TEXT, FIELD(command_config), 0, 0 },
    { 0, "profile", "NAME",
        "the same from ~/.config/millrace/NAME.properties\n"
        "(default: $MILLRACE_PROFILE, a name or a path)",
        NULL, OPTION_TEXT, FIELD(profile), 0, 0 },
    { 'X', "property", "KEY=VALUE", "a librdkafka property (repeatable)", NULL, OPTION_TEXTS,
        FIELD(properties), 0, 0 },
    { 0, "timeout", "SECONDS", "how long to wait for a response (default: 10)", NULL,
        OPTION_INTEGER, FIELD(timeout_s), 1, 86400 },
    { 0, "json", NULL, "print JSON", NULL, OPTION_SWITCH, FIELD(json), 0, 0 },
    { 0, "verbose", NULL, "print librdkafka's log lines on stderr", NULL, OPTION_SWITCH,
        FIELD(verbose), 0, 0 },
    { 0 },
};
#undef FIELD

int64_t session_now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

void session_sleep_ms(int64_t ms)
{
    struct timespec span = { .tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000 };

    (void)nanosleep(&span, NULL);
}

bool session_pause(int64_t end_ms)
{
    if (session_now_ms() + RETRY_MS > end_ms)
        return false;
    session_sleep_ms(RETRY_MS);
    return true;
}

void session_keep_error(char kept[CONNECTION_ERROR_SIZE], int error, const char *reason)
{
    if (error == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN && kept[0])
        return; /* the earlier error names the cause */
    (void)snprintf(kept, CONNECTION_ERROR_SIZE, "%s", reason);
    /* Cut off a detail such as "(after 0ms in state CONNECT)". */
    char *detail = strstr(kept, " (after ");
    if (detail)
        *detail = '\0';
}

/* Keep a connection error for later error messages. Called by rd_kafka_poll and similar functions,
 * on the main thread. */
static void error_happened(rd_kafka_t *rk, int error, const char *reason, void *opaque)
{
    struct session *session = opaque;

    if (error == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN && !session->lost_ms)
        session->lost_ms = session_now_ms();
    if (error == RD_KAFKA_RESP_ERR__FATAL && !session->no_fatal_message)
        terminal_message("millrace %s: %s\n", session->common->settings.path, reason);
    if (error != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)
        session->authentication_failed = error == RD_KAFKA_RESP_ERR__AUTHENTICATION;
    session_keep_error(session->connection_error, error, reason);
}

/* The log functions run on librdkafka's threads, possibly after session_close, so they must not
 * use the session. */
static void log_everything(const rd_kafka_t *rk, int level, const char *facility, const char *text)
{
    terminal_message("%s: %s\n", facility, text);
}

static void log_severe(const rd_kafka_t *rk, int level, const char *facility, const char *text)
{
    if (level <= LOG_CRIT || level == LOG_DEBUG)
        log_everything(rk, level, facility, text);
}

/* A producer's threads end in session_close, so this function may use the session. */
static void log_watching(const rd_kafka_t *rk, int level, const char *facility, const char *text)
{
    struct session *session = rd_kafka_opaque(rk);
    rd_kafka_resp_err_t refusal;

    if (refusal_parse(facility, text, &refusal))
        session->refusal = refusal;
    if (level != LOG_DEBUG || !session->hides_debug)
        (session->common->verbose ? log_everything : log_severe)(rk, level, facility, text);
}

/* Turn on the debug log that shows the broker's refusals, unless the user has set `debug`. */
static int watch_refusals(struct session *session, rd_kafka_conf_t *conf)
{
    char debug[ERROR_TEXT_SIZE] = "";
    size_t size = sizeof(debug);

    (void)rd_kafka_conf_get(conf, "debug", debug, &size);
    session->hides_debug = !debug[0];
    rd_kafka_conf_set_log_cb(conf, log_watching);
    return debug[0] ? EXIT_DONE : session_set(session->common, conf, "debug", REFUSAL_DEBUG);
}

rd_kafka_resp_err_t session_refusal(const struct session *session)
{
    return session->lost_ms ? RD_KAFKA_RESP_ERR_NO_ERROR : (rd_kafka_resp_err_t)session->refusal;
}

int session_set(
    const struct common *common, rd_kafka_conf_t *conf, const char *key, const char *value)
{
    char text[ERROR_TEXT_SIZE];

    if (rd_kafka_conf_set(conf, key, value, text, sizeof(text)) == RD_KAFKA_CONF_OK)
        return EXIT_DONE;
    command_error(&common->settings, "%s", text);
    return EXIT_USAGE;
}

int session_preset(
    const struct session *session, rd_kafka_conf_t *conf, const char *key, const char *value)
{
    if (client_properties_find(&session->file.properties, key))
        return EXIT_DONE;
    return session_set(session->common, conf, key, value);
}

/* Return whether `value` points to a default in the table, which means that its option was not
 * given. */
static bool is_preset(const struct option *options, const char *value)
{
    for (; options->name; options++)
        if (options->preset == value)
            return true;
    return false;
}

bool session_cluster_given(const struct common *common)
{
    return !is_preset(common_options, common->bootstrap) || common->command_config ||
           common->profile || common->properties.count || getenv("MILLRACE_PROFILE");
}

int session_set_option(const struct session *session, rd_kafka_conf_t *conf, const char *key,
    const char *value, const struct option *options)
{
    return is_preset(options, value) ? session_preset(session, conf, key, value)
                                     : session_set(session->common, conf, key, value);
}

/* Read the client file and set its properties. Returns an exit code. */
static int set_file(struct session *session, rd_kafka_conf_t *conf)
{
    const struct common *common = session->common;
    struct client_properties *properties = &session->file.properties;
    char text[ERROR_TEXT_SIZE];

    int code = client_file_read(
        &common->settings, common->command_config, common->profile, &session->file);
    for (size_t i = 0; i < properties->count && !code; i++) {
        const struct client_property *property = &properties->items[i];
        rd_kafka_conf_res_t result =
            rd_kafka_conf_set(conf, property->key, property->value, text, sizeof(text));
        if (result == RD_KAFKA_CONF_UNKNOWN)
            client_properties_ignore(properties, property->key);
        if (result != RD_KAFKA_CONF_INVALID)
            continue;
        command_error(
            &common->settings, "%s: line %d: %s", session->file.path, property->line, text);
        code = EXIT_USAGE;
    }
    return code;
}

rd_kafka_conf_t *session_conf(struct session *session, const struct common *common)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();

    *session = (struct session){ .common = common };
    session->file_code = set_file(session, conf);
    rd_kafka_conf_set_opaque(conf, session);
    rd_kafka_conf_set_error_cb(conf, error_happened);
    rd_kafka_conf_set_log_cb(conf, common->verbose ? log_everything : log_severe);
    return conf;
}

static int set_properties(const struct common *common, rd_kafka_conf_t *conf)
{
    for (size_t i = 0; i < common->properties.count; i++) {
        const char *property = common->properties.items[i];
        const char *equals = strchr(property, '=');
        if (!equals || equals == property) {
            command_error(&common->settings, "-X needs KEY=VALUE, not '%s'", property);
            return EXIT_USAGE;
        }
        char *key = mem_strndup(property, (size_t)(equals - property));
        int code = session_set(common, conf, key, equals + 1);
        mem_free(key);
        if (code)
            return code;
    }
    return EXIT_DONE;
}

int session_open(struct session *session, rd_kafka_type_t type, rd_kafka_conf_t *conf)
{
    const struct common *common = session->common;
    char text[ERROR_TEXT_SIZE];

    session->bootstrap = client_properties_find(&session->file.properties, "bootstrap.servers");
    if (!session->bootstrap || !is_preset(common_options, common->bootstrap))
        session->bootstrap = common->bootstrap;
    int code = session->file_code;
    if (!code)
        code = session_preset(session, conf, "client.id", "millrace-client");
    if (!code)
        code = session_set(common, conf, "bootstrap.servers", session->bootstrap);
    /* The default of 10 s would delay the reconnection after a restart of a broker. */
    if (!code)
        code = session_preset(session, conf, "reconnect.backoff.max.ms", "1000");
    if (!code)
        code = set_properties(common, conf);
    if (!code && session->watches_refusals)
        code = watch_refusals(session, conf);
    if (code) {
        rd_kafka_conf_destroy(conf);
        return code;
    }
    if (!session->no_warnings)
        client_file_print_warnings(&session->common->settings, &session->file);
    session->rk = rd_kafka_new(type, conf, text, sizeof(text));
    if (session->rk)
        return EXIT_DONE;
    rd_kafka_conf_destroy(conf);
    command_error(&common->settings, "%s", text);
    return EXIT_USAGE;
}

int session_start(struct session *session, const struct common *common)
{
    return session_open(session, RD_KAFKA_CONSUMER, session_conf(session, common));
}

void session_close(struct session *session)
{
    if (session->rk)
        rd_kafka_destroy(session->rk);
    session->rk = NULL;
    client_file_done(&session->file);
}

bool session_logs_in(const struct session *session)
{
    static const char *const certificates[] = { "ssl.certificate.location", "ssl.certificate.pem",
        "ssl.keystore.location", "ssl.engine.location" };
    const rd_kafka_conf_t *conf = rd_kafka_conf(session->rk);
    char protocol[sizeof("sasl_plaintext")];
    size_t size = sizeof(protocol);

    CHECK(rd_kafka_conf_get(conf, "security.protocol", protocol, &size) == RD_KAFKA_CONF_OK);
    if (strcmp(protocol, "ssl") != 0)
        return strcmp(protocol, "plaintext") != 0;
    for (size_t i = 0; i < ARRAY_COUNT(certificates); i++)
        if (rd_kafka_conf_get(conf, certificates[i], NULL, &size) == RD_KAFKA_CONF_OK && size > 1)
            return true;
    return false;
}

int session_timeout_ms(const struct session *session)
{
    int64_t timeout_s = session->common->timeout_s;

    return (int)(timeout_s ? timeout_s : TIMEOUT_DEFAULT_S) * 1000;
}

/* ---- lost connections ----------------------------------------------------------------------- */

void session_alive(struct session *session)
{
    if (session->waiting_printed)
        terminal_message("%s answers again\n", session->bootstrap);
    session->waiting_printed = false;
    session->lost_ms = 0;
}

static void print_waiting(const struct session *session)
{
    terminal_message("waiting for %s%s%s\n", session->bootstrap,
        session->connection_error[0] ? ": " : "", session->connection_error);
}

void session_waiting(struct session *session)
{
    const struct rd_kafka_metadata *metadata;
    int64_t now = session_now_ms();

    /* Other errors, such as a change of the leader, are normal and pass quickly. */
    if (session_refusal(session) == RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR &&
        !session->refusal_printed) {
        terminal_message("waiting for %s: %s\n", session->bootstrap,
            refusal_text(RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR));
        session->refusal_printed = true;
    }
    if (!session->lost_ms || now - session->lost_ms < PRINT_WAIT_AFTER_MS ||
        now - session->checked_ms < CHECK_EVERY_MS)
        return;
    session->checked_ms = now;
    if (rd_kafka_metadata(session->rk, 0, NULL, &metadata, CHECK_TIMEOUT_MS) == 0) {
        rd_kafka_metadata_destroy(metadata);
        session_alive(session);
        return;
    }
    if (!session->waiting_printed)
        print_waiting(session);
    session->waiting_printed = true;
}

/* ---- errors --------------------------------------------------------------------------------- */

bool session_is_connection_error(rd_kafka_resp_err_t error)
{
    return session_error_is_temporary(error) || error == RD_KAFKA_RESP_ERR__RESOLVE ||
           error == RD_KAFKA_RESP_ERR__WAIT_COORD;
}

bool session_error_is_temporary(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR__TRANSPORT || error == RD_KAFKA_RESP_ERR__TIMED_OUT ||
           error == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN;
}

/* Return whether the broker has refused the credentials of a login with SCRAM. */
static bool is_scram_refused(const struct session *session)
{
    return session->authentication_failed && strstr(session->connection_error, "SCRAM") &&
           strstr(session->connection_error, "invalid credentials");
}

/* Report a refused login with SCRAM. librdkafka before 2.6.1 repeats its nonce. Kafka refuses this
 * since version 4, with the same response as for a wrong password. */
static int scram_refused(const struct session *session)
{
    const struct settings *settings = &session->common->settings;

    command_error(
        settings, "cannot log in to %s: %s", session->bootstrap, session->connection_error);
    if (rd_kafka_version() < 0x020601ff)
        command_error(settings,
            "librdkafka before 2.6.1 cannot log in to Kafka 4 with SCRAM, and this is %s; if the "
            "password is right, use a newer librdkafka (with LD_LIBRARY_PATH, or build Millrace "
            "with it) or another sasl.mechanism",
            rd_kafka_version_str());
    return EXIT_FAILED;
}

int session_unreachable(struct session *session)
{
    rd_kafka_poll(session->rk, 0);
    if (is_scram_refused(session))
        return scram_refused(session);
    command_error(&session->common->settings, "cannot reach %s within %d s%s%s", session->bootstrap,
        session_timeout_ms(session) / 1000,
        session->connection_error[0] ? ": " : ": no broker answers", session->connection_error);
    return session->authentication_failed ? EXIT_FAILED : EXIT_UNREACHABLE;
}

int session_failed(
    struct session *session, const char *what, rd_kafka_resp_err_t error, const char *text)
{
    rd_kafka_resp_err_t refusal = session_refusal(session);

    if (refusal &&
        (error == RD_KAFKA_RESP_ERR__TIMED_OUT || error == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT)) {
        error = refusal;
        text = refusal_text(refusal);
    }
    if (session_is_connection_error(error)) {
        rd_kafka_poll(session->rk, 0);
        command_error(&session->common->settings, "%s: no answer from the broker: %s%s%s", what,
            text ? text : rd_kafka_err2str(error), session->connection_error[0] ? "; " : "",
            session->connection_error);
        return EXIT_UNREACHABLE;
    }
    command_error(&session->common->settings, "%s: %s (%s)", what,
        text ? text : rd_kafka_err2str(error), rd_kafka_err2name(error));
    return EXIT_FAILED;
}

/* ---- metadata ------------------------------------------------------------------------------- */

int session_metadata(
    struct session *session, const char *topic, const struct rd_kafka_metadata **ret)
{
    int whole = session_timeout_ms(session),
        first = PRINT_WAIT_AFTER_MS < whole ? PRINT_WAIT_AFTER_MS : whole;
    int64_t end = session_now_ms() + whole;

    rd_kafka_resp_err_t error = metadata_request(session->rk, topic, first, ret);
    if (session_is_connection_error(error)) {
        rd_kafka_poll(session->rk, 0);
        if (is_scram_refused(session))
            return scram_refused(session);
    }
    int left = (int)(end - session_now_ms());
    if (session_is_connection_error(error) && left > 0) {
        if (isatty(STDERR_FILENO))
            print_waiting(session);
        error = metadata_request(session->rk, topic, left, ret);
    }
    if (!error)
        return EXIT_DONE;
    if (session_is_connection_error(error))
        return session_unreachable(session);
    bool bad_name = topic && error == RD_KAFKA_RESP_ERR__INVALID_ARG;
    return session_failed(session, bad_name ? topic : "metadata", error, NULL);
}

int session_connect(struct session *session)
{
    const struct rd_kafka_metadata *metadata;
    int code = session_metadata(session, NULL, &metadata);

    if (!code)
        rd_kafka_metadata_destroy(metadata);
    return code;
}

/* Return the error of the topic, or LEADER_NOT_AVAILABLE if a partition has no leader. */
static rd_kafka_resp_err_t topic_error(const struct rd_kafka_metadata *metadata)
{
    rd_kafka_resp_err_t error = metadata_topic_error(metadata);

    for (int i = 0; !error && i < metadata->topics[0].partition_cnt; i++)
        if (metadata->topics[0].partitions[i].leader < 0)
            error = RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
    return error;
}

int session_topic(
    struct session *session, const char *topic, bool create, const struct rd_kafka_metadata **ret)
{
    int64_t end = session_now_ms() + session_timeout_ms(session);

    for (;;) {
        int code = session_metadata(session, topic, ret);
        if (code)
            return code;
        rd_kafka_resp_err_t error = topic_error(*ret);
        if (!error)
            return EXIT_DONE;
        rd_kafka_metadata_destroy(*ret);
        bool temporary = error == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE ||
                         (create && error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART);
        if (temporary && session_pause(end))
            continue;
        if (error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) {
            command_error(&session->common->settings,
                "there is no topic '%s'%s; see: millrace topics create --help", topic,
                create ? " and the broker does not create it" : "");
            return EXIT_FAILED;
        }
        return session_failed(session, topic, error, NULL);
    }
}

int session_partitions(struct session *session, const char *topic, bool create, int32_t *ret)
{
    const struct rd_kafka_metadata *metadata;
    int code = session_topic(session, topic, create, &metadata);

    if (code)
        return code;
    if (ret)
        *ret = metadata->topics[0].partition_cnt;
    rd_kafka_metadata_destroy(metadata);
    return EXIT_DONE;
}

int session_await_partitions(
    struct session *session, const char *topic, int32_t wanted, int32_t *ret)
{
    int64_t end = session_now_ms() + session_timeout_ms(session);

    for (;;) {
        int code = session_partitions(session, topic, true, ret);
        if (code || *ret >= wanted || !session_pause(end))
            return code;
    }
}
