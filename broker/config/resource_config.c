/* See resource_config.h. Names, types and defaults are those of Kafka 4.3. */
#include "broker/config/resource_config.h"

#include <errno.h>
#include <inttypes.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

#define GROUP_NUMBER(key_name, low, high, words)                                                   \
    {                                                                                              \
        .name = key_name, .type = CONFIG_INT, .doc = words, .min = low, .max = high                \
    }
#define GROUP_TEXT(key_name, key_type, text, choices, words)                                       \
    {                                                                                              \
        .name = key_name, .type = CONFIG_##key_type, .default_text = text, .allowed = choices,     \
        .doc = words                                                                               \
    }

static const struct config_key group_keys[] = {
    GROUP_NUMBER(
        "consumer.assignment.interval.ms", 0, INT32_MAX, "Shortest time between two assignments."),
    GROUP_NUMBER(
        "consumer.heartbeat.interval.ms", 1, INT32_MAX, "Time between the heartbeats of a member."),
    GROUP_NUMBER("consumer.session.timeout.ms", 1, INT32_MAX,
        "A member is removed after this time without a heartbeat."),
    GROUP_NUMBER(
        "share.assignment.interval.ms", 0, INT32_MAX, "Shortest time between two assignments."),
    GROUP_TEXT("share.auto.offset.reset", STRING, "latest", NULL,
        "Where a share group begins to read: earliest, latest, or by_duration:PnDTnHnMn.nS (that "
        "long ago)."),
    GROUP_NUMBER("share.delivery.count.limit", 2, INT32_MAX,
        "Most deliveries of a record; then the group skips it."),
    GROUP_NUMBER(
        "share.heartbeat.interval.ms", 1, INT32_MAX, "Time between the heartbeats of a member."),
    GROUP_TEXT("share.isolation.level", STRING, "read_uncommitted",
        "read_committed|read_uncommitted",
        "Whether a share group reads records of open and aborted transactions."),
    GROUP_NUMBER("share.partition.max.record.locks", 100, INT32_MAX,
        "Most records of a partition that the group may have acquired at a time."),
    GROUP_NUMBER("share.record.lock.duration.ms", 1000, INT32_MAX,
        "Time after which an acquired record is delivered again."),
    GROUP_TEXT("share.renew.acknowledge.enable", BOOLEAN, "true", NULL,
        "Whether members may extend the time for a record that they acquired."),
    GROUP_NUMBER("share.session.timeout.ms", 1, INT32_MAX,
        "A member is removed after this time without a heartbeat."),
    GROUP_NUMBER(
        "streams.assignment.interval.ms", 0, INT32_MAX, "Shortest time between two assignments."),
    GROUP_NUMBER(
        "streams.heartbeat.interval.ms", 1, INT32_MAX, "Time between the heartbeats of a member."),
    GROUP_NUMBER("streams.initial.rebalance.delay.ms", 0, INT32_MAX,
        "How long the first assignment of an empty streams group waits for more members."),
    GROUP_NUMBER(
        "streams.num.standby.replicas", 0, INT32_MAX, "Standby copies of the state of each task."),
    GROUP_NUMBER("streams.session.timeout.ms", 1, INT32_MAX,
        "A member is removed after this time without a heartbeat."),
};

static const struct config_key metrics_keys[] = {
    { .name = "interval.ms",
        .type = CONFIG_INT,
        .default_text = "300000",
        .min = 100,
        .max = 3600000,
        .doc = "Time between two reports of a client." },
    { .name = "match",
        .type = CONFIG_LIST,
        .default_text = "",
        .doc = "Clients that send the metrics: a list of KEY=REGEX; the keys are client_id, "
               "client_instance_id, client_software_name, client_software_version, "
               "client_source_address, client_source_port." },
    { .name = "metrics",
        .type = CONFIG_LIST,
        .default_text = "",
        .doc = "Prefixes of the names of metrics; * means all." },
};

const struct config_key *resource_keys(int8_t type, size_t *ret_count)
{
    *ret_count = type == RESOURCE_GROUP ? ARRAY_COUNT(group_keys) : ARRAY_COUNT(metrics_keys);
    return type == RESOURCE_GROUP ? group_keys : metrics_keys;
}

const struct config_key *resource_key_find(int8_t type, struct bytes name)
{
    size_t count;
    const struct config_key *keys = resource_keys(type, &count);
    for (size_t i = 0; i < count; i++)
        if (bytes_equal_text(name, keys[i].name))
            return &keys[i];
    return NULL;
}

const struct config_key *resource_key_default(const struct config_key *key)
{
    char name[128];
    (void)snprintf(name, sizeof(name), "group.%s", key->name);
    return config_key_find(bytes_text(name));
}

/* Returns the broker's key group.KIND.BOUND.REST, which limits the group's key KIND.REST, or NULL
 * if there is none. `bound` is "min" or "max". If REST begins with "num.", the name of the broker's
 * key omits this part. */
static const struct config_key *resource_bound(const struct config_key *key, const char *bound)
{
    char name[128];
    size_t kind = strcspn(key->name, ".");
    const char *rest = key->name + kind + 1;
    if (strncmp(rest, "num.", 4) == 0)
        rest += 4;
    (void)snprintf(name, sizeof(name), "group.%.*s.%s.%s", (int)kind, key->name, bound, rest);
    return config_key_find(bytes_text(name));
}

static int64_t resource_number(const char *text)
{
    return strtoll(text, NULL, 10);
}

static int resource_check_bounds(const struct broker_config *config, const struct config_key *key,
    int64_t number, struct out *why)
{
    const struct config_key *low = resource_bound(key, "min"), *high = resource_bound(key, "max");
    if (low && number < resource_number(broker_config_value(config, low, NULL))) {
        out_printf(why, "%s must be greater than or equal to %s", key->name, low->name);
        return -EINVAL;
    }
    if (high && number > resource_number(broker_config_value(config, high, NULL))) {
        out_printf(why, "%s must be less than or equal to %s", key->name, high->name);
        return -EINVAL;
    }
    return 0;
}

static int resource_check_offset_reset(const char *text, struct out *why)
{
    static const char pattern[] = "^by_duration:P([0-9]+D)?(T([0-9]+H)?([0-9]+M)?([0-9.]+S)?)?$";
    regex_t regex;
    if (strcmp(text, "earliest") == 0 || strcmp(text, "latest") == 0)
        return 0;
    locale_t locale = c_locale_begin();
    CHECK(regcomp(&regex, pattern, REG_EXTENDED | REG_NOSUB) == 0);
    bool good = strlen(text) < 64 && regexec(&regex, text, 0, NULL, 0) == 0 &&
                text[strlen(text) - 1] != 'P' && text[strlen(text) - 1] != 'T';
    regfree(&regex);
    c_locale_end(locale);
    if (!good)
        out_text(
            why, "share.auto.offset.reset must be earliest, latest or by_duration:PnDTnHnMn.nS");
    return good ? 0 : -EINVAL;
}

/* Checks a list of KEY=REGEX, which selects clients. The regular expressions are not checked,
 * because this broker never uses them: it collects no client metrics. */
static int resource_check_match(const char *text, struct out *why)
{
    static const char *const keys[] = { "client_id", "client_instance_id", "client_software_name",
        "client_software_version", "client_source_address", "client_source_port" };
    while (*text) {
        text += strspn(text, " ,");
        size_t len = strcspn(text, ","), name = strcspn(text, "=,");
        bool known = name < len && name + 1 < len;
        bool found = false;
        for (size_t i = 0; known && i < ARRAY_COUNT(keys); i++)
            found |= strlen(keys[i]) == name && strncmp(keys[i], text, name) == 0;
        if (len && !found) {
            out_printf(
                why, "not KEY=REGEX with a known key: %.*s", (int)(len < 100 ? len : 100), text);
            return -EINVAL;
        }
        text += len;
    }
    return 0;
}

int resource_value_check(const struct broker_config *config, const struct config_key *key,
    const char *text, struct out *why)
{
    if (strcmp(key->name, "share.auto.offset.reset") == 0)
        return resource_check_offset_reset(text, why);
    if (strcmp(key->name, "match") == 0)
        return resource_check_match(text, why);
    if (key >= group_keys && key < group_keys + ARRAY_COUNT(group_keys) && key->type == CONFIG_INT)
        return resource_check_bounds(config, key, resource_number(text), why);
    return 0;
}

/* Returns the number in force for a group's key: the group's value in `texts` if there is one,
 * otherwise the default. */
static int64_t resource_effective_number(
    const struct broker_config *config, const char *const *texts, const char *name)
{
    const struct config_key *key = resource_key_find(RESOURCE_GROUP, bytes_text(name));
    const char *own = texts[key - group_keys];
    return resource_number(
        own ? own : broker_config_value(config, resource_key_default(key), NULL));
}

int resource_values_check(
    const struct broker_config *config, int8_t type, const char *const *texts, struct out *why)
{
    static const char *const kinds[] = { "consumer", "share", "streams" };
    for (size_t i = 0; type == RESOURCE_GROUP && i < ARRAY_COUNT(kinds); i++) {
        char session[64], heartbeat[64];
        (void)snprintf(session, sizeof(session), "%s.session.timeout.ms", kinds[i]);
        (void)snprintf(heartbeat, sizeof(heartbeat), "%s.heartbeat.interval.ms", kinds[i]);
        if (resource_effective_number(config, texts, session) >
            resource_effective_number(config, texts, heartbeat))
            continue;
        out_printf(why, "%s must be greater than %s", session, heartbeat);
        return -EINVAL;
    }
    return 0;
}
