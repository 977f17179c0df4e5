/*
 * config.h - the configuration of the broker: a table of all keys, the sources of their values, and
 * struct broker_config with the values in force.
 *
 * Values come from the defaults, the properties file, environment variables (KAFKA_NUM_PARTITIONS,
 * as in Kafka's container images), and --set key=value. If several of these sources set a key, the
 * last one in this order wins. The broker does not start with an invalid value; the message is
 * "WHERE: KEY=VALUE: reason". An unknown key is an error if its name is similar to a key of the
 * broker, and probably a typing mistake. Other unknown keys cause a warning only, since Kafka
 * passes them to its plugins.
 *
 * Keys of Kafka that have no effect in Millrace are accepted, and one warning at the start names
 * them. Keys that would enable security features which are not implemented are refused.
 */
#ifndef BROKER_CONFIG_CONFIG_H
#define BROKER_CONFIG_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "storage/topic_config.h"

/* ---- the table of keys ---------------------------------------------------------------------- */

enum config_effect {
    CONFIG_SUPPORTED,
    CONFIG_WITHOUT_EFFECT,
    CONFIG_REFUSED, /* only the default and an empty value are accepted */
};

/* The source of a value. */
enum config_source {
    CONFIG_FROM_DEFAULT,
    CONFIG_FROM_FILE,
    CONFIG_FROM_ENVIRONMENT,
    CONFIG_FROM_OPTION
};

struct config_key {
    const char *name;
    const char *default_text; /* NULL: the default is null */
    const char *doc;          /* description for --print-config and DescribeConfigs */
    const char *topic_key;    /* the topic key whose default this key sets, or NULL */
    const char *allowed;      /* "a|b|c": the allowed texts; NULL: any */
    enum config_type type;
    enum config_effect effect;
    uint8_t store;    /* enum config_store; private to config.c */
    uint16_t offset;  /* offset of the field in struct broker_config; private to config.c */
    int64_t min, max; /* range of a numeric value */
};

/* Returns all keys, sorted by name. */
const struct config_key *config_keys(size_t *ret_count);
/* Returns the key of this name, or NULL if there is none. */
const struct config_key *config_key_find(struct bytes name);
/* Returns KEY for a name of the form listener.name.NAME.KEY, which sets KEY for one listener.
 * Returns NULL if the name has another form, or if KEY does not exist. A SASL key is preceded by
 * its mechanism, as in listener.name.NAME.plain.sasl.jaas.config. */
const struct config_key *config_key_of_listener(struct bytes name);
/* Returns the key that the user probably meant by an unknown name, or NULL if no key is similar. A
 * similar name differs only in letter case, in word separators, or in one letter (two letters if
 * the name is long). */
const struct config_key *config_key_nearest(struct bytes name);
/* Returns whether a key has an effect. A key that sets the default of a topic key has the same
 * effect as that topic key. */
enum config_effect config_key_effect(const struct config_key *key);
/* Returns whether the key can be changed at run time (dynamic_config.h). */
bool config_key_dynamic(const struct config_key *key);
enum { CONFIG_KEY_SYNONYMS_MAX = 3 };
/* Lists `key` and the keys that set the same value in other units, in the order of precedence.
 * Returns the number of listed keys. */
size_t config_key_synonyms(
    const struct config_key *key, const struct config_key *ret_family[CONFIG_KEY_SYNONYMS_MAX]);
/* Checks a value. Returns 0 and the value in its normal form, for example 60000 for "1 min"; free
 * it with mem_free. If the value is invalid, returns -EINVAL and appends the reason to `why`. */
int config_value_check(
    const struct config_key *key, struct bytes value, char **ret_text, struct out *why) MUST_CHECK;
/* Returns whether the value is a secret, which must not be logged or sent. */
bool config_key_sensitive(const struct config_key *key);

/* ---- the values in force -------------------------------------------------------------------- */

/* The implemented SASL mechanisms. The numbers of SCRAM are those of Kafka. */
enum sasl_mechanism {
    SASL_PLAIN,
    SASL_SCRAM_SHA_256,
    SASL_SCRAM_SHA_512,
    SASL_OAUTHBEARER,
    SASL_MECHANISMS
};
/* Returns the name of a mechanism, such as "SCRAM-SHA-256". */
const char *sasl_mechanism_name(enum sasl_mechanism mechanism);

struct sasl_user {
    char *name, *password;
};

/* The items of a comma-separated list. */
struct text_list {
    char **items;
    size_t count, capacity;
};

/* How the tokens of OAUTHBEARER are verified: the keys sasl.oauthbearer.* of a listener. */
struct oauth_config {
    char *keys_url;  /* JWKS URL: file:, http:// or https://; never NULL when enabled */
    char *keys_path; /* the path of a file: URL; NULL: fetched by HTTP */
    struct text_list audiences;
    char *issuer; /* NULL: any */
    char *scope_claim, *subject_claim;
    int64_t clock_skew_s;
    int64_t refresh_ms;             /* time between two reads of the keys */
    int64_t retry_ms, retry_max_ms; /* initial and maximum backoff after a failure */
};

/* How clients log in to a listener with one mechanism. */
struct sasl_config {
    bool enabled;
    int64_t session_ms; /* connections.max.reauth.ms; 0: a login does not expire */
    /* users from sasl.jaas.config; those of SCRAM can also be in the store */
    struct sasl_user *users;
    size_t user_count, user_capacity;
};

struct listener_config {
    char *name;              /* "PLAINTEXT", upper case */
    char *host;              /* as configured; "": all addresses */
    int32_t port;            /* 0: the kernel chooses a free port */
    char *advertised_host;   /* NULL: the address that the client connected to */
    int32_t advertised_port; /* 0: the port of the listener */
    int32_t connections_max; /* listener.name.NAME.max.connections */
    int32_t accept_rate_max; /* listener.name.NAME.max.connection.creation.rate */
    bool tls, sasl;          /* from its security protocol: SSL, SASL_PLAINTEXT or SASL_SSL */
    struct sasl_config logins[SASL_MECHANISMS]; /* valid if `sasl` is set */
    struct oauth_config oauth;                  /* valid if SASL_OAUTHBEARER is enabled */
};

/* Returns whether the host of a listener stands for all addresses. */
bool host_is_wildcard(const char *host);

struct address_limit { /* one entry of max.connections.per.ip.overrides */
    char *host;        /* an address or a name */
    int32_t connections_max;
};

/* The value of log.dirs for data that exist only in memory. */
#define CONFIG_IN_MEMORY ":memory:"

/* The only value of authorizer.class.name, besides an empty one. */
#define CONFIG_STANDARD_AUTHORIZER "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

enum disk_choice { DISK_CHOICE_AUTO, DISK_CHOICE_URING, DISK_CHOICE_PLAIN };

struct config_extra;

/* The value that was set for a key, and its source. */
struct config_value {
    char *text;  /* NULL: not set */
    char *where; /* for messages: "server.properties:12"; NULL: not set */
    enum config_source source;
};

/* The configuration at the start of the broker. It never changes: dynamic_config.h applies changes
 * at run time to a copy. */
struct broker_config {
    /* identity */
    int32_t node_id;
    char *cluster_id;         /* NULL: use the id that the storage generated */
    char *rack;               /* NULL: none */
    char *log_dir;            /* absolute, or ":memory:"; never NULL after broker_config_finish */
    char *control_socket;     /* see broker_config_control_socket */
    char *metrics_listener;   /* HOST:PORT; NULL: no metrics over HTTP */
    char *processors_program; /* path of `millrace` for worker processes; NULL: this program */
    bool embedded;            /* set by the library; `listeners` may then be empty */
    bool in_memory;           /* log_dir is ":memory:" */
    bool clock_manual;
    int64_t clock_start_ms;    /* -1: the system's time */
    int64_t memory_data_limit; /* limit in bytes for data in memory */
    struct listener_config *listeners;
    size_t listener_count;

    /* access rules */
    char *authorizer;    /* NULL: every client has all permissions */
    char *super_users;   /* "User:ada;User:bob"; NULL: none */
    bool allow_everyone; /* allow.everyone.if.no.acl.found */

    /* topics */
    struct topic_config topic_defaults;
    int32_t num_partitions;
    int32_t partitions_per_response_max; /* for DescribeTopicPartitions */
    bool auto_create_topics, delete_topics;
    bool replication_factor_clamp; /* accept any replication factor, and use 1 */

    /* clients */
    int64_t fetch_max_bytes;
    int32_t fetch_sessions_max;
    int64_t producer_id_expiration_ms, producer_id_check_ms;
    int32_t transaction_max_timeout_ms;
    bool transaction_partition_verification;
    int32_t transactional_id_expiration_ms;
    int32_t transaction_expiry_check_ms;
    int64_t transactions_max;
    int32_t offset_metadata_max_bytes;
    int32_t offsets_retention_minutes;
    int64_t offsets_check_ms; /* time between two searches for expired offsets */
    int32_t group_initial_rebalance_delay_ms;
    int32_t group_min_session_timeout_ms, group_max_session_timeout_ms;
    int32_t group_max_size;
    int32_t group_consumer_session_timeout_ms;
    int32_t group_consumer_session_timeout_min_ms, group_consumer_session_timeout_max_ms;
    int32_t group_consumer_heartbeat_interval_ms;
    int32_t group_consumer_heartbeat_interval_min_ms, group_consumer_heartbeat_interval_max_ms;
    int32_t group_consumer_assignment_interval_ms;
    int32_t group_consumer_assignment_interval_min_ms, group_consumer_assignment_interval_max_ms;
    int32_t group_consumer_max_size;
    char *group_consumer_assignors;                        /* comma-separated names */
    bool group_consumer_upgrade, group_consumer_downgrade; /* group.consumer.migration.policy */
    /* Defaults for share groups. A group can override them (broker/shares/share_config.h). */
    int32_t group_share_delivery_count_limit;
    int32_t group_share_heartbeat_interval_ms, group_share_session_timeout_ms;
    int32_t group_share_record_lock_duration_ms, group_share_partition_max_record_locks;
    int32_t group_share_max_share_sessions, group_share_max_size;

    /* sockets */
    int32_t socket_request_max_bytes;
    int32_t socket_send_buffer_bytes, socket_receive_buffer_bytes; /* -1: the kernel's choice */
    int32_t socket_backlog;
    int32_t connections_max, connections_per_ip_max;
    int32_t accept_rate_max;
    int32_t quota_window_num, quota_window_seconds; /* number of samples; seconds per sample */
    int32_t mutation_window_num, mutation_window_seconds; /* for controller_mutation_rate */
    int64_t connections_max_idle_ms;                      /* below 0: no limit */
    int64_t connections_first_request_max_ms;             /* below 0: no limit */
    int64_t connections_login_max_ms;                     /* below 0: no limit */
    int32_t failed_login_delay_ms;
    char *token_secret_key; /* signs delegation tokens; NULL: they are disabled */
    int64_t token_life_max_ms, token_renewal_ms, token_check_ms;
    struct address_limit *address_limits;
    size_t address_limit_count;

    /* Memory limits in bytes. Each is a part of memory_limit, and applies to all connections
     * together unless its comment says otherwise. */
    int64_t memory_limit;
    int64_t frames_bytes_max;        /* for receiving and keeping large requests */
    int64_t requests_bytes_max;      /* for handling requests */
    int64_t responses_bytes_max;     /* for responses that are not sent yet */
    int64_t groups_bytes_max;        /* for groups and their members */
    int64_t request_arena_max_bytes; /* for handling one request, in addition to its frame */
    int64_t fetch_sessions_bytes_max;
    int64_t buffers_kept_max;      /* bytes of unused buffers that are kept for reuse */
    int32_t inflight_requests_max; /* requests in flight on one connection; default 64 */
    /* Bytes of the requests in flight on one connection; default 16 MiB. A single request may be
     * larger. */
    int64_t inflight_bytes_max;

    int32_t log_level; /* enum log_level */

    /* storage */
    enum disk_choice disk;
    int64_t wal_file_bytes;
    int32_t wal_files_max;
    int64_t writeback_age_ms, checkpoint_ms;
    int64_t durability_interval_ms, durability_interval_bytes;
    int64_t retention_check_ms;
    bool cleaner_enable;
    int64_t cleaner_backoff_ms, cleaner_dedupe_bytes;
    double cleaner_bytes_per_second;
    int64_t disk_free_min_bytes; /* -1: the default of the storage */
    uint32_t segment_files_max;  /* derived from the open-file limit, not from a key; 0: unknown */
    uint64_t file_size_max;      /* the system's limit of file sizes, not from a key; 0: none */
    bool accept_loss;            /* from the option --accept-loss, not from a key */

    struct text_list secret_paths; /* see broker_config_add_secret_path */

    struct config_value *values; /* in the order of config_keys */
    struct config_extra *extras; /* keys that config_keys lacks: listener.name.NAME.KEY, log4j... */
    size_t extra_count, extra_capacity;
};

/* Messages about the configuration, one per line. */
struct config_report {
    struct out errors; /* empty: the configuration is valid */
    struct out warnings;
};
void config_report_done(struct config_report *report);

/* Sets all keys to their defaults. */
void broker_config_init(struct broker_config *config);
/* Frees the members. Does nothing if `config` is zeroed. */
void broker_config_done(struct broker_config *config);

/* Sets a key, and replaces a value that an earlier call has set. `where` names the source of the
 * value in messages, for example "server.properties:12". If the value is invalid, adds an error to
 * the report and does not change the key. The functions below do the same with invalid values. */
void broker_config_set(struct broker_config *config, enum config_source source, const char *where,
    struct bytes key, struct bytes value, struct config_report *report);
/* Sets all keys of a properties file. `text` is its content, `name` is for messages. */
void broker_config_set_properties(struct broker_config *config, const char *name, struct bytes text,
    struct config_report *report);
/* Sets keys from environment variables, as config_environment.c describes. `environment` has the
 * form of environ(7). */
void broker_config_set_environment(
    struct broker_config *config, const char *const *environment, struct config_report *report);
/* Sets a key from a --set option. `option` is "key=value". */
void broker_config_set_option(
    struct broker_config *config, const char *option, struct config_report *report);

/* Registers a file or directory with secrets that no key names, such as the configuration file. */
void broker_config_add_secret_path(struct broker_config *config, const char *path);
/* Calls `each` for the registered secret paths, and for all keystores and truststores. */
void broker_config_each_secret_path(const struct broker_config *config,
    void (*each)(void *context, const char *path), void *context);

/* Facts about the machine, from which some defaults are computed. */
struct config_machine {
    int64_t memory_available; /* memory limit of the container; 0: unknown */
    const char *home;         /* home directory of the user; NULL: none */
    bool root;                /* the user is root */
};

/* Fills the fields of `config`, and checks values that depend on each other. Call it once, after
 * the values of all sources were set. */
void broker_config_finish(struct broker_config *config, const struct config_machine *machine,
    struct config_report *report);

/* Returns the text of the value that is in force for a key, or NULL if the value is null. The value
 * may be a computed default, such as that of log.dirs. The text is valid as long as `config`.
 * `ret_source` may be NULL. */
const char *broker_config_value(const struct broker_config *config, const struct config_key *key,
    enum config_source *ret_source);

/* Returns the path of the control socket, or NULL if there is none: a broker with data in memory
 * has one only if control.socket is set. Free it with mem_free. */
char *broker_config_control_socket(const struct broker_config *config);

/* Returns the value of a key for one listener: listener.name.NAME.KEY if that is set, else KEY;
 * NULL if the value is null. KEY can have a prefix, as in "scram-sha-256.sasl.jaas.config". */
const char *broker_config_listener_value(
    const struct broker_config *config, const struct listener_config *listener, const char *key);
/* Returns the value of listener.name.NAME.KEY, or NULL if it is not set. */
const char *broker_config_listener_own_value(
    const struct broker_config *config, const struct listener_config *listener, const char *key);

/* Stores a value in the key's field of `config`. `text` must be a result of config_value_check. The
 * key's field must not be a string. */
void broker_config_apply(
    struct broker_config *config, const struct config_key *key, const char *text);

/* Parses HOST:PORT. An IPv6 address may have brackets around it; an empty host means all addresses.
 * Returns 0, or -EINVAL if the text is invalid. Free *ret_host with mem_free. */
int config_parse_address(const char *text, char **ret_host, int32_t *ret_port) MUST_CHECK;

/* Returns the default data directory, HOME/.local/share/millrace. For root, or without a home
 * directory, it is /var/lib/millrace. Free the result with mem_free. */
char *config_default_dir(const char *home, bool root);

#endif
