/* config_table.h - functions that the config*.c files share. */
#ifndef BROKER_CONFIG_CONFIG_TABLE_H
#define BROKER_CONFIG_CONFIG_TABLE_H

#include "broker/config/config.h"

/* Type of the field of struct broker_config that broker_config_finish sets from a key. */
enum config_store {
    STORE_NOWHERE, /* no field: the key is read by name, or has no effect */
    STORE_BOOL,
    STORE_INT32,
    STORE_INT64,
    STORE_DOUBLE,
    STORE_TEXT, /* a char *; NULL if the value is null or empty */
};

/* A value whose key is not in config_keys: listener.name.NAME.KEY, or a key of another program. */
struct config_extra {
    char *name, *text, *where;
    bool used; /* the value has an effect */
};

struct config_setting {
    const char *text;  /* value in force; NULL if the value is null */
    const char *where; /* source, for messages */
    bool set;          /* false: `text` is the default */
};
/* Returns the value of a key, which must be in config_keys. */
struct config_setting config_setting(const struct broker_config *config, const char *name);

/* Stores a checked value. Takes over `text`. */
void config_put(struct broker_config *config, const struct config_key *key,
    enum config_source source, const char *where, char *text);
/* Stores a value whose key is not in config_keys. */
void config_put_extra(
    struct broker_config *config, const char *where, struct bytes name, struct bytes value);

/* ---- config_sources.c, config_environment.c ---- */

/* Sets a key like broker_config_set. If the value comes from an environment variable, `variable` is
 * the prefix of its name ("KAFKA_"), and the message about an unknown key suggests the name of a
 * variable. For other sources, `variable` is NULL. */
void config_set_value(struct broker_config *config, enum config_source source, const char *where,
    const char *variable, struct bytes name, struct bytes value, struct config_report *report);
/* Returns the name of the environment variable for a key, such as KAFKA_NUM_PARTITIONS. Free it
 * with mem_free. */
char *config_variable(const char *prefix, const char *key);

/* ---- config.c ---- */

/* Adds "WHERE: KEY=VALUE: reason" to the errors. */
void config_error(struct config_report *report, const char *where, const char *key,
    const char *value, const char *format, ...) PRINTF_LIKE(5, 6);

/* Splits a comma-separated list, without blanks around the items and without empty ones. */
void text_list_split(struct text_list *list, const char *text);
void text_list_done(struct text_list *list);

/* Parses a decimal number. Returns 0, or -EINVAL if the text is not a number from `min` to
 * `max`. */
int config_number(const char *text, int64_t min, int64_t max, int64_t *ret_number) MUST_CHECK;

/* Error text for a default retention of 0, which is refused. */
#define CONFIG_RETENTION_ZERO "would delete every record; -1 keeps records for ever"

/* ---- config_rules.c ---- */

/* Checks values that depend on each other, and warns of values that Apache Kafka refuses. */
void config_check_rules(const struct broker_config *config, struct config_report *report);

/* ---- config_listeners.c ---- */

/* Sets config->listeners from `listeners`, `advertised.listeners` and the related keys. */
void config_set_listeners(struct broker_config *config, struct config_report *report);
/* Sets config->address_limits from max.connections.per.ip.overrides. */
void config_set_address_limits(struct broker_config *config, struct config_report *report);

/* ---- config_sasl.c ---- */

/* Sets the mechanisms and users of all listeners with SASL. */
void config_set_logins(struct broker_config *config, struct config_report *report);
/* Overwrites and frees the users of a listener. */
void config_logins_done(struct listener_config *listener);

struct login_value {
    const char *text; /* NULL: not set */
    const char *where, *key;
};
/* Returns the value of `key` for one mechanism of a listener, and marks the key as used. If
 * `general` is set, falls back to the value for the listener, and then to the value for all
 * listeners. */
struct login_value config_login_value(struct broker_config *config,
    const struct listener_config *listener, enum sasl_mechanism mechanism, const char *key,
    bool general);

/* ---- config_oauth.c ---- */

/* Sets listener->oauth. */
void config_set_oauth(
    struct broker_config *config, struct listener_config *listener, struct config_report *report);
void config_oauth_done(struct oauth_config *oauth);

#endif
