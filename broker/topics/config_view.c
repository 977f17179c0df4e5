/* See config_view.h. */
#include "broker/topics/config_view.h"

#include <inttypes.h>
#include <string.h>

#include "broker/config/config_table.h"
#include "broker/request/access.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "protocol/base/cursor.h"
#include "protocol/kafka/error.h"

int16_t config_view_refusal(
    const struct request *request, int32_t operation, int8_t type, struct bytes name)
{
    if (type == RESOURCE_TOPIC)
        return request_may(request, operation, ACCESS_TOPIC, name)
                   ? 0
                   : KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    if (type == RESOURCE_GROUP)
        return request_may(request, operation, ACCESS_GROUP, name)
                   ? 0
                   : KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    return request_may_on_cluster(request, operation) ? 0
                                                      : KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
}

bool config_view_read(
    struct request *request, int8_t type, struct bytes name, struct config_entries *ret_list)
{
    uint64_t lsn;
    struct cursor cursor;
    struct bytes value = dynamic_config_stored(request->broker->dynamic_config, type, name, &lsn);
    uint32_t count = dynamic_config_begin(value, &cursor);
    struct config_entries list = { .capacity = count };
    request_depends(request, lsn);
    list.items = request_alloc(request, count * sizeof(*list.items));
    if (!list.items)
        return false;
    for (struct bytes entry_name, text; list.count < count; list.count++) {
        if (!dynamic_config_next(&cursor, &entry_name, &text))
            break;
        char *name_copy = request_alloc(request, entry_name.len + 1);
        char *text_copy = name_copy ? request_alloc(request, text.len + 1) : NULL;
        if (!text_copy)
            return false;
        memcpy(name_copy, entry_name.data, entry_name.len);
        memcpy(text_copy, text.data, text.len);
        list.items[list.count] = (struct topic_config_entry){ name_copy, text_copy };
    }
    *ret_list = list;
    return true;
}

bool config_view_includes_null(const struct config_key *key)
{
    static const char *const beginnings[] = { "remote.log.", "sasl.", "ssl." };
    static const char *const names[] = {
        "advertised.listeners",
        "alter.config.policy.class.name",
        "broker.rack",
        "client.quota.callback.class",
        "controller.listener.names",
        "create.topic.policy.class.name",
        "delegation.token.secret.key",
        "early.start.listeners",
        "inter.broker.listener.name",
        "log.dir",
        "log.flush.interval.ms",
        "log.retention.minutes",
        "log.retention.ms",
        "log.roll.jitter.ms",
        "log.roll.ms",
        "metadata.log.dir",
        "num.replica.alter.log.dirs.threads",
        "process.roles",
        "replica.selector.class",
        "security.providers",
    };
    for (size_t i = 0; i < ARRAY_COUNT(beginnings); i++)
        if (strncmp(key->name, beginnings[i], strlen(beginnings[i])) == 0)
            return true;
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(key->name, names[i]) == 0)
            return true;
    return false;
}

/* Returns NAME://HOST:PORT of each listener, with the address that Metadata sends to its
 * clients. */
static const char *config_view_advertised(struct request *request)
{
    const struct broker_config *config = request->broker->config;
    struct bytes own = request_advertised_host(request);
    struct out out = { 0 };
    for (size_t i = 0; i < config->listener_count; i++) {
        const struct listener_config *listener = &config->listeners[i];
        struct bytes host = listener->advertised_host ? bytes_text(listener->advertised_host) : own;
        int32_t port = listener->advertised_port ? listener->advertised_port : listener->port;
        bool numeric = host.len && memchr(host.data, ':', host.len) && host.data[0] != '[';
        out_printf(&out, "%s%s://%s%.*s%s:%" PRId32, i ? "," : "", listener->name,
            numeric ? "[" : "", (int)host.len, (const char *)host.data, numeric ? "]" : "",
            port ? port : request_advertised_port(request));
    }
    const char *text = response_strdup(request, bytes_of(out.data, out.len));
    out_done(&out);
    return text;
}

const char *config_view_derived_value(struct request *request, const struct config_key *key)
{
    const struct broker_config *config = request->broker->config;
    if (strcmp(key->name, "advertised.listeners") == 0)
        return config_view_advertised(request);
    if (strcmp(key->name, "controller.listener.names") == 0)
        return "";
    if (strcmp(key->name, "inter.broker.listener.name") == 0)
        return config->listener_count ? config->listeners[0].name : NULL;
    if (strcmp(key->name, "log.dir") == 0)
        return config->log_dir;
    if (strcmp(key->name, "process.roles") == 0)
        return "broker,controller";
    return NULL;
}

const struct config_key *config_view_broker_key(const struct topic_config_key *key)
{
    return key->broker_name ? config_key_find(bytes_text(key->broker_name)) : NULL;
}

const char *config_view_topic_value(const struct topic_config_key *key,
    const struct topic_config_entry *entries, size_t entry_count)
{
    for (size_t i = 0; i < entry_count; i++)
        if (strcmp(entries[i].name, key->name) == 0)
            return entries[i].value;
    return NULL;
}

/* Returns the value that the key has in topics that do not set it. The result also names the source
 * of the value, which is a broker key or the default. */
static struct config_synonym config_view_nearest(
    const struct broker *broker, const struct topic_config_key *key)
{
    struct config_synonym links[CONFIG_SYNONYMS_MAX];
    const struct config_key *broker_key = config_view_broker_key(key);
    size_t count =
        broker_key ? dynamic_config_synonyms(broker->dynamic_config, broker_key, links) : 0;
    return count ? links[0] : (struct config_synonym){ .origin = ORIGIN_DEFAULT };
}

/* Prints the items of a list without blanks and duplicates. Keeps the order in which they were set,
 * because tools compare the result with the text that they sent. The lists are short, so a
 * quadratic search is fast enough. */
static void config_view_print_list(const char *given, struct out *out)
{
    struct text_list parts = { 0 };
    size_t kept = 0;
    text_list_split(&parts, given);
    for (size_t i = 0; i < parts.count; i++) {
        bool twice = false;
        for (size_t k = 0; k < kept; k++)
            twice |= strcmp(parts.items[k], parts.items[i]) == 0;
        if (twice)
            continue;
        char *part = parts.items[i];
        out_printf(out, "%s%s", kept ? "," : "", part);
        parts.items[i] = parts.items[kept];
        parts.items[kept++] = part;
    }
    text_list_done(&parts);
}

struct config_view config_view_of_topic(struct request *request, const struct topic_config_key *key,
    const struct topic_config *effective, const char *own_text)
{
    char text[TOPIC_CONFIG_VALUE_MAX + 1];
    struct config_synonym nearest = config_view_nearest(request->broker, key);
    struct config_view view = { .origin = own_text ? ORIGIN_TOPIC : nearest.origin };
    const char *given = own_text ? own_text : nearest.text;
    struct out out = { 0 };
    if (own_text && !key->effective) {
        out_text(&out, own_text); /* key->print may print the default instead */
    } else if (given && key->type == CONFIG_LIST) {
        config_view_print_list(given, &out);
    } else {
        key->print(effective, text, sizeof(text));
        out_text(&out, text);
    }
    out_bytes(&out, "", 1);
    /* Copy the value, since the topic may be deleted before the response is sent. */
    const void *copy = arena_copy(&request->arena, out.data, out.len);
    if (!copy)
        request_fail(request, "the values do not fit into request.arena.max.bytes");
    view.value = bytes_of(copy, copy ? out.len - 1 : 0);
    out_done(&out);
    return view;
}
