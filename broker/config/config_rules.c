/*
 * config_rules.c - checks values that depend on each other, and warns of values that Apache Kafka
 * refuses.
 *
 * Kafka checks the same rules at its start. A value that breaks a rule is an error if the broker
 * cannot work with it. Otherwise the broker starts, and warns that Kafka would refuse the value.
 */
#include <stdio.h>
#include <string.h>

#include "broker/config/config_table.h"
#include "protocol/text/c_locale.h"

enum relation { AT_LEAST, AT_MOST, ABOVE, BELOW };

/* A rule: the value of `name` must have this relation to the value of `other`. */
struct rule {
    const char *name;
    enum relation relation;
    const char *other;
    bool error; /* breaking the rule is an error; false: only a warning */
};

/* Keys group.KIND.VALUE that are limited by group.KIND.min.VALUE and group.KIND.max.VALUE. */
static const struct {
    const char *kind, *value;
    bool error;
} bounded[] = {
    { "consumer", "session.timeout.ms", true },
    { "consumer", "heartbeat.interval.ms", true },
    { "consumer", "assignment.interval.ms", true },
    { "share", "session.timeout.ms", false },
    { "share", "heartbeat.interval.ms", false },
    { "share", "assignment.interval.ms", false },
    { "share", "record.lock.duration.ms", false },
    { "share", "partition.max.record.locks", false },
    { "share", "delivery.count.limit", false },
};

static const struct rule rules[] = {
    { "group.consumer.heartbeat.interval.ms", BELOW, "group.consumer.session.timeout.ms", true },
    { "group.share.heartbeat.interval.ms", BELOW, "group.share.session.timeout.ms", false },
    { "group.share.max.share.sessions", AT_LEAST, "group.share.max.size", true },
    { "connections.max.idle.ms", ABOVE, "connection.failed.authentication.delay.ms", false },
};

static const struct rule queue_rule = { "queued.max.request.bytes", AT_LEAST,
    "socket.request.max.bytes", false };

static int64_t rule_number(struct config_setting given)
{
    int64_t number;
    CHECK(given.text && config_number(given.text, INT64_MIN, INT64_MAX, &number) == 0);
    return number;
}

/* Warns of a value that Kafka refuses and this broker accepts. */
static void rule_warn(struct config_report *report, struct config_setting given, const char *name,
    const char *why, const char *other)
{
    out_printf(&report->warnings, "%s: %s=%.200s: %s%s; Apache Kafka refuses this value\n",
        given.where, name, given.text ? given.text : "", why, other);
}

static bool rule_holds(int64_t value, enum relation relation, int64_t other)
{
    switch (relation) {
    case AT_LEAST: return value >= other;
    case AT_MOST: return value <= other;
    case ABOVE: return value > other;
    case BELOW: return value < other;
    }
    return false;
}

static void rule_check(
    const struct broker_config *config, const struct rule *rule, struct config_report *report)
{
    static const char *const words[] = {
        [AT_LEAST] = "must be greater than or equal to ",
        [AT_MOST] = "must be less than or equal to ",
        [ABOVE] = "must be greater than ",
        [BELOW] = "must be less than ",
    };
    struct config_setting given = config_setting(config, rule->name);
    struct config_setting other = config_setting(config, rule->other);
    int64_t value = rule_number(given);
    if (value < 0 /* means no limit */ || rule_holds(value, rule->relation, rule_number(other)))
        return;
    if (rule->error)
        config_error(report, given.where, rule->name, given.text, "%s%s", words[rule->relation],
            rule->other);
    else
        rule_warn(report, given.set ? given : other, given.set ? rule->name : rule->other,
            given.set ? words[rule->relation] : "does not fit ",
            given.set ? rule->other : rule->name);
}

static void rule_check_bounds(const struct broker_config *config, const char *kind,
    const char *value, bool error, struct config_report *report)
{
    char name[80], low[80], high[80];
    (void)snprintf(name, sizeof(name), "group.%s.%s", kind, value);
    (void)snprintf(low, sizeof(low), "group.%s.min.%s", kind, value);
    (void)snprintf(high, sizeof(high), "group.%s.max.%s", kind, value);
    rule_check(config, &(struct rule){ name, AT_LEAST, low, error }, report);
    rule_check(config, &(struct rule){ name, AT_MOST, high, error }, report);
}

/* ---- single values ------------------------------------------------------------------------- */

/* Returns whether Kafka refuses an empty value of this key. Millrace accepts it, and treats the key
 * as not set. */
static bool rule_refuses_empty(const struct config_key *key)
{
    if (strcmp(key->name, "listener.security.protocol.map") == 0)
        return true;
    return (key->type == CONFIG_LIST || key->type == CONFIG_CLASS) && !key->topic_key &&
           config_key_effect(key) != CONFIG_WITHOUT_EFFECT &&
           !(key->default_text && !*key->default_text);
}

static bool rule_is_java_number(const char *text)
{
    return strcmp(text, "NaN") == 0 || strstr(text, "Infinity") || !strpbrk(text, "xXnN");
}

static void rule_check_value(
    const struct config_key *key, struct config_setting given, struct config_report *report)
{
    if (!*given.text && rule_refuses_empty(key))
        rule_warn(report, given, key->name, "empty, the same as not set", "");
    if (key->type == CONFIG_DOUBLE && !rule_is_java_number(given.text))
        rule_warn(report, given, key->name, "not a decimal number", "");
    if (key->type == CONFIG_INT && rule_number(given) > INT32_MAX)
        rule_warn(report, given, key->name, "more than 32 bits", "");
}

static void rule_check_values(const struct broker_config *config, struct config_report *report)
{
    size_t count;
    const struct config_key *keys = config_keys(&count);
    for (size_t i = 0; i < count; i++) {
        struct config_setting given = config_setting(config, keys[i].name);
        if (given.set && given.text)
            rule_check_value(&keys[i], given, report);
    }
}

/* ---- several values ------------------------------------------------------------------------ */

static void rule_check_limits(const struct broker_config *config, struct config_report *report)
{
    struct config_setting setting = config_setting(config, "max.connections.per.ip");
    if (rule_number(setting) == 0 &&
        !*config_setting(config, "max.connections.per.ip.overrides").text)
        rule_warn(report, setting, "max.connections.per.ip", "no client can connect", "");
    setting = config_setting(config, "log.cleaner.dedupe.buffer.size");
    if (rule_number(setting) < 1 << 20)
        rule_warn(report, setting, "log.cleaner.dedupe.buffer.size",
            "compaction takes many passes with less than 1 MiB", "");
    setting = config_setting(config, "broker.id");
    if (setting.set && rule_number(setting) < 0 && config_setting(config, "node.id").set)
        rule_warn(report, setting, "broker.id", "differs from node.id", "");
}

/* Warns of values that Kafka accepts too, but that are probably mistakes. */
static void rule_check_mistakes(const struct broker_config *config, struct config_report *report)
{
    struct config_setting setting = config_setting(config, "log.retention.bytes");
    if (rule_number(setting) == 0)
        out_printf(&report->warnings,
            "%s: log.retention.bytes=0 deletes every record; -1 means no limit\n", setting.where);
    setting = config_setting(config, "group.max.session.timeout.ms");
    if (rule_number(setting) < rule_number(config_setting(config, "group.min.session.timeout.ms")))
        out_printf(&report->warnings,
            "%s: group.max.session.timeout.ms=%s is less than group.min.session.timeout.ms: no "
            "member can join a classic group\n",
            setting.where, setting.text);
}

/* Warns if a controller listener has no entry in listener.security.protocol.map. Kafka requires
 * one, except for the name CONTROLLER if the map is not set. */
static void rule_check_controllers(const struct broker_config *config, struct config_report *report)
{
    struct config_setting map = config_setting(config, "listener.security.protocol.map");
    struct config_setting given = config_setting(config, "controller.listener.names");
    struct text_list names, entries;
    text_list_split(&names, given.text);
    text_list_split(&entries, map.text);
    for (size_t i = 0; i < names.count; i++) {
        size_t len = strlen(names.items[i]);
        bool found = !map.set && c_strcasecmp(names.items[i], "CONTROLLER") == 0;
        for (size_t k = 0; k < entries.count; k++)
            found |= c_strncasecmp(entries.items[k], names.items[i], len) == 0 &&
                     entries.items[k][len] == ':';
        if (!found)
            rule_warn(report, given, "controller.listener.names",
                "listener.security.protocol.map does not name ", names.items[i]);
    }
    text_list_done(&names);
    text_list_done(&entries);
}

/* Refuses values with ${PROVIDER:...}, unless the key has no effect. Kafka replaces the placeholder
 * by a value from the provider, but this broker would use it literally. */
static void rule_check_providers(const struct broker_config *config, struct config_report *report)
{
    size_t count;
    const struct config_key *keys = config_keys(&count);
    if (!*config_setting(config, "config.providers").text)
        return;
    for (size_t i = 0; i < count; i++) {
        struct config_setting given = config_setting(config, keys[i].name);
        if (given.set && given.text && strstr(given.text, "${") &&
            config_key_effect(&keys[i]) != CONFIG_WITHOUT_EFFECT)
            config_error(report, given.where, keys[i].name, given.text,
                "config.providers are Java classes and can't be used here; set the value itself, "
                "with an environment variable or --set");
    }
}

/* Checks super.users, the users with all permissions. */
static void rule_check_super_users(const struct broker_config *config, struct config_report *report)
{
    static const char key[] = "super.users";
    struct config_setting given = config_setting(config, key);
    for (const char *user = given.text; user && *user;) {
        size_t len = strcspn(user, ";"), start = strspn(user, " \t");
        if (config->authorizer && start < len && !memchr(user, ':', len))
            config_error(report, given.where, key, given.text,
                "expected users of the form User:NAME, separated by semicolons");
        user += len + (user[len] == ';');
    }
    if (given.set && given.text && *given.text && !config->authorizer)
        out_printf(&report->warnings,
            "%s: %s has no effect without authorizer.class.name: every client has all "
            "permissions\n",
            given.where, key);
}

void config_check_rules(const struct broker_config *config, struct config_report *report)
{
    for (size_t i = 0; i < ARRAY_COUNT(bounded); i++)
        rule_check_bounds(config, bounded[i].kind, bounded[i].value, bounded[i].error, report);
    for (size_t i = 0; i < ARRAY_COUNT(rules); i++)
        rule_check(config, &rules[i], report);
    if (rule_number(config_setting(config, queue_rule.name)) != 0) /* 0: no limit */
        rule_check(config, &queue_rule, report);
    rule_check_values(config, report);
    rule_check_limits(config, report);
    rule_check_mistakes(config, report);
    rule_check_controllers(config, report);
    rule_check_providers(config, report);
    rule_check_super_users(config, report);
}
