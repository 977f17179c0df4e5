/*
 * config_listeners.c - sets the listeners with their advertised addresses, and the connection
 * limits of single addresses.
 *
 * A listener is NAME://HOST:PORT. If listener.security.protocol.map has no protocol for NAME, then
 * NAME is the protocol. Controller listeners, which a server.properties of KRaft has, are accepted
 * and not opened.
 *
 * A listener without an advertised address gives each client the address that it connected to. The
 * wildcards 0.0.0.0 and [::] are never advertised.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "broker/config/config_table.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

/* Values of controller.listener.names and listener.security.protocol.map. */
struct names {
    struct text_list controllers, map;
};

/* The parts of NAME://HOST:PORT. */
struct address {
    char *name, *host;
    int32_t port;
};

static void listener_address_done(struct address *address)
{
    mem_free(address->name);
    mem_free(address->host);
    *address = (struct address){ 0 };
}

static bool listener_name_is_valid(const char *name, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (!c_isalnum((unsigned char)name[i]) && !strchr("_-.", name[i]))
            return false;
    }
    return len > 0;
}

static char *listener_upper(const char *text, size_t len)
{
    char *copy = mem_strndup(text, len);
    for (char *at = copy; *at; at++)
        *at = (char)c_toupper((unsigned char)*at);
    return copy;
}

int config_parse_address(const char *text, char **ret_host, int32_t *ret_port)
{
    const char *colon = strrchr(text, ':');
    int64_t port;
    if (!colon || config_number(colon + 1, 0, 65535, &port))
        return -EINVAL;
    size_t len = (size_t)(colon - text);
    if (len >= 2 && text[0] == '[' && text[len - 1] == ']') {
        text++;
        len -= 2;
    }
    for (size_t i = 0; i < len; i++) {
        if (!c_isalnum((unsigned char)text[i]) && !strchr("-._:%", text[i]))
            return -EINVAL;
    }
    *ret_host = mem_strndup(text, len);
    *ret_port = (int32_t)port;
    return 0;
}

/* Parses NAME://HOST:PORT. Returns 0, or -EINVAL if the text is invalid. Free the result with
 * listener_address_done. */
static int listener_parse(struct address *address, const char *text)
{
    const char *scheme = strstr(text, "://");
    if (!scheme || !listener_name_is_valid(text, (size_t)(scheme - text)))
        return -EINVAL;
    if (config_parse_address(scheme + 3, &address->host, &address->port))
        return -EINVAL;
    address->name = listener_upper(text, (size_t)(scheme - text));
    return 0;
}

bool host_is_wildcard(const char *host)
{
    return !*host || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

static bool listener_is_controller(const struct names *names, const char *name)
{
    for (size_t i = 0; i < names->controllers.count; i++) {
        if (c_strcasecmp(names->controllers.items[i], name) == 0)
            return true;
    }
    return false;
}

static struct listener_config *listener_find(struct broker_config *config, const char *name)
{
    for (size_t i = 0; i < config->listener_count; i++) {
        if (strcmp(config->listeners[i].name, name) == 0)
            return &config->listeners[i];
    }
    return NULL;
}

static const char *listener_protocol_named(const char *text)
{
    static const char *const known[] = { "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL" };
    for (size_t i = 0; i < ARRAY_COUNT(known); i++) {
        if (c_strcasecmp(known[i], text) == 0)
            return known[i];
    }
    return NULL;
}

/* Returns the protocol of a listener, or NULL if it is unknown. */
static const char *listener_protocol(const struct names *names, const char *listener)
{
    size_t len = strlen(listener);
    for (size_t i = 0; i < names->map.count; i++) {
        const char *entry = names->map.items[i];
        if (c_strncasecmp(entry, listener, len) == 0 && entry[len] == ':')
            return listener_protocol_named(entry + len + 1);
    }
    return listener_protocol_named(listener);
}

static void listener_check_map(
    const struct names *names, struct config_setting map, struct config_report *report)
{
    for (size_t i = 0; i < names->map.count; i++) {
        const char *colon = strchr(names->map.items[i], ':');
        if (!colon || !listener_protocol_named(colon + 1))
            config_error(report, map.where, "listener.security.protocol.map", map.text,
                "'%s' is not NAME:PROTOCOL with PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
                names->map.items[i]);
    }
}

static bool listener_port_is_taken(
    const struct broker_config *config, const struct address *address)
{
    for (size_t i = 0; i < config->listener_count; i++) {
        const struct listener_config *other = &config->listeners[i];
        if (address->port && other->port == address->port &&
            strcmp(other->host, address->host) == 0)
            return true;
    }
    return false;
}

/* Adds the listener of `address`, and takes over the texts of `address`. If the listener is
 * invalid, reports an error, takes over nothing and returns false. */
static bool listener_add(struct broker_config *config, const struct names *names,
    struct address *address, struct config_setting given, struct config_report *report)
{
    static const char key[] = "listeners";
    const char *protocol = listener_protocol(names, address->name);
    if (listener_find(config, address->name))
        config_error(
            report, given.where, key, given.text, "listener %s is defined twice", address->name);
    else if (listener_port_is_taken(config, address))
        config_error(report, given.where, key, given.text,
            "two listeners have port %" PRId32 " of the same address", address->port);
    else if (!protocol)
        config_error(report, given.where, key, given.text,
            "unknown protocol of listener %s: add it to listener.security.protocol.map",
            address->name);
    else {
        config->listeners[config->listener_count++] = (struct listener_config){
            .name = address->name,
            .host = address->host,
            .port = address->port,
            .connections_max = INT32_MAX,
            .accept_rate_max = INT32_MAX,
            .tls = strstr(protocol, "SSL") != NULL,
            .sasl = strncmp(protocol, "SASL_", 5) == 0,
        };
        *address = (struct address){ 0 };
        return true;
    }
    return false;
}

static bool listener_is_local(const char *host)
{
    return c_strcasecmp(host, "localhost") == 0 || strncmp(host, "127.", 4) == 0 ||
           strcmp(host, "::1") == 0;
}

/* Derives `listeners` if only advertised.listeners is set, so that clients can reach the broker. If
 * the addresses come from the environment, the broker listens on the advertised ports, as in Apache
 * Kafka's container images. Otherwise it listens on port 9092 of all addresses, unless all
 * advertised addresses are local. */
static void listener_derive(struct broker_config *config)
{
    const struct config_key *key = config_key_find(bytes_text("listeners"));
    struct config_setting listeners = config_setting(config, "listeners");
    struct config_setting given = config_setting(config, "advertised.listeners");
    enum config_source source;
    struct text_list list;
    struct out text = { 0 };
    bool remote = false;
    if ((listeners.set && *listeners.text) || !given.set)
        return;
    (void)broker_config_value(config, config_key_find(bytes_text("advertised.listeners")), &source);
    text_list_split(&list, given.text);
    for (size_t i = 0; i < list.count; i++) {
        struct address address;
        if (listener_parse(&address, list.items[i]))
            continue; /* listener_advertise_all reports the error */
        remote = remote || !listener_is_local(address.host);
        out_printf(&text, "%s%s://:%" PRId32, text.len ? "," : "", address.name, address.port);
        listener_address_done(&address);
    }
    if (source == CONFIG_FROM_ENVIRONMENT && text.len)
        config_put(
            config, key, source, given.where, mem_strndup((const char *)text.data, text.len));
    else if (remote)
        config_put(config, key, source, given.where, mem_strdup("PLAINTEXT://:9092"));
    text_list_done(&list);
    out_done(&text);
}

static void listener_add_all(
    struct broker_config *config, const struct names *names, struct config_report *report)
{
    struct config_setting given = config_setting(config, "listeners");
    struct text_list list;
    bool good = true;
    text_list_split(&list, config->embedded && !given.set ? "" : given.text);
    config->listeners = mem_zalloc(list.count + 1, sizeof(*config->listeners));
    for (size_t i = 0; i < list.count; i++) {
        struct address address = { 0 };
        if (listener_parse(&address, list.items[i])) {
            config_error(report, given.where, "listeners", given.text,
                "'%s' is not NAME://HOST:PORT", list.items[i]);
            good = false;
        } else if (!listener_is_controller(names, address.name)) {
            good = listener_add(config, names, &address, given, report) && good;
        }
        listener_address_done(&address);
    }
    if (good && config->listener_count == 0 && !config->embedded)
        config_error(report, given.where, "listeners", given.text, "no listener for clients");
    text_list_done(&list);
}

static void listener_advertise(struct broker_config *config, const struct names *names,
    struct address *address, struct config_setting given, struct config_report *report)
{
    static const char key[] = "advertised.listeners";
    struct listener_config *listener = listener_find(config, address->name);
    if (!listener && listener_is_controller(names, address->name))
        return;
    if (!listener)
        config_error(report, given.where, key, given.text, "there is no listener %s in `listeners`",
            address->name);
    else if (listener->advertised_host || listener->advertised_port)
        config_error(report, given.where, key, given.text, "%s is advertised twice", address->name);
    else if (*address->host && host_is_wildcard(address->host))
        config_error(report, given.where, key, given.text,
            "%s means all addresses; set one that clients can reach", address->host);
    else {
        listener->advertised_port = address->port;
        if (*address->host) {
            listener->advertised_host = address->host;
            address->host = NULL;
        }
    }
}

static void listener_advertise_all(
    struct broker_config *config, const struct names *names, struct config_report *report)
{
    struct config_setting given = config_setting(config, "advertised.listeners");
    struct text_list list;
    text_list_split(&list, given.text);
    for (size_t i = 0; i < list.count; i++) {
        struct address address = { 0 };
        if (listener_parse(&address, list.items[i]))
            config_error(report, given.where, "advertised.listeners", given.text,
                "'%s' is not NAME://HOST:PORT", list.items[i]);
        else
            listener_advertise(config, names, &address, given, report);
        listener_address_done(&address);
    }
    text_list_done(&list);
    for (size_t i = 0; i < config->listener_count; i++) {
        struct listener_config *listener = &config->listeners[i];
        if (!listener->advertised_host && !host_is_wildcard(listener->host))
            listener->advertised_host = mem_strdup(listener->host);
    }
}

/* Returns KEY if the name is listener.name.NAME.KEY of this listener, else NULL. */
static const char *listener_own_key(const struct listener_config *listener, const char *name)
{
    static const size_t prefix = sizeof("listener.name.") - 1;
    size_t len = strlen(listener->name);
    bool own = strncmp(name, "listener.name.", prefix) == 0 &&
               c_strncasecmp(name + prefix, listener->name, len) == 0 && name[prefix + len] == '.';
    return own ? name + prefix + len + 1 : NULL;
}

const char *broker_config_listener_own_value(
    const struct broker_config *config, const struct listener_config *listener, const char *key)
{
    for (size_t i = config->extra_count; i-- > 0;) { /* the last value wins */
        const char *own = listener_own_key(listener, config->extras[i].name);
        if (own && strcmp(own, key) == 0)
            return config->extras[i].text;
    }
    return NULL;
}

const char *broker_config_listener_value(
    const struct broker_config *config, const struct listener_config *listener, const char *key)
{
    const char *own = broker_config_listener_own_value(config, listener, key);
    if (own)
        return own;
    for (size_t i = config->extra_count; i-- > 0;) /* a value that was set at run time */
        if (strcmp(config->extras[i].name, key) == 0)
            return config->extras[i].text;
    const struct config_key *known = config_key_find(bytes_text(key));
    return known ? broker_config_value(config, known, NULL) : NULL;
}

/* Marks listener.name.NAME.ssl.KEY as used if the listener has TLS. */
static void listener_use_tls_keys(struct broker_config *config)
{
    for (size_t i = 0; i < config->extra_count; i++) {
        struct config_extra *extra = &config->extras[i];
        for (size_t j = 0; j < config->listener_count; j++) {
            const char *own = listener_own_key(&config->listeners[j], extra->name);
            const struct config_key *key = own ? config_key_find(bytes_text(own)) : NULL;
            if (config->listeners[j].tls && key && strncmp(own, "ssl.", 4) == 0 &&
                config_key_effect(key) == CONFIG_SUPPORTED)
                extra->used = true;
        }
    }
}

/* Applies the limits listener.name.NAME.max.connections and
 * listener.name.NAME.max.connection.creation.rate. */
static void listener_set_limits(struct broker_config *config)
{
    for (size_t i = 0; i < config->extra_count; i++) {
        struct config_extra *extra = &config->extras[i];
        for (size_t j = 0; j < config->listener_count; j++) {
            struct listener_config *listener = &config->listeners[j];
            const char *own = listener_own_key(listener, extra->name);
            int64_t number;
            if (!own || config_number(extra->text, 0, INT32_MAX, &number))
                continue;
            if (strcmp(own, "max.connections") == 0)
                listener->connections_max = (int32_t)number;
            else if (strcmp(own, "max.connection.creation.rate") == 0)
                listener->accept_rate_max = (int32_t)number;
            else
                continue;
            extra->used = true;
        }
    }
}

static void listener_check_metrics(const struct broker_config *config, struct config_report *report)
{
    static const char key[] = "metrics.listener";
    struct config_setting given = config_setting(config, key);
    struct address address = { 0 };
    if (!config->metrics_listener)
        return;
    if (config_parse_address(config->metrics_listener, &address.host, &address.port))
        config_error(report, given.where, key, given.text, "this is not HOST:PORT");
    else if (listener_port_is_taken(config, &address))
        config_error(report, given.where, key, given.text, "`listeners` has the same address");
    listener_address_done(&address);
}

void config_set_listeners(struct broker_config *config, struct config_report *report)
{
    struct names names = { 0 };
    struct config_setting map = config_setting(config, "listener.security.protocol.map");
    text_list_split(&names.controllers, config_setting(config, "controller.listener.names").text);
    text_list_split(&names.map, map.text);
    listener_check_map(&names, map, report);
    listener_derive(config);
    listener_add_all(config, &names, report);
    listener_advertise_all(config, &names, report);
    listener_set_limits(config);
    listener_use_tls_keys(config);
    config_set_logins(config, report);
    listener_check_metrics(config, report);
    text_list_done(&names.controllers);
    text_list_done(&names.map);
}

void config_set_address_limits(struct broker_config *config, struct config_report *report)
{
    static const char key[] = "max.connections.per.ip.overrides";
    struct config_setting given = config_setting(config, key);
    struct text_list list;
    text_list_split(&list, given.text);
    config->address_limits = mem_zalloc(list.count + 1, sizeof(*config->address_limits));
    for (size_t i = 0; i < list.count; i++) {
        const char *colon = strrchr(list.items[i], ':');
        int64_t number;
        if (!colon || colon == list.items[i] || config_number(colon + 1, 0, INT32_MAX, &number)) {
            config_error(
                report, given.where, key, given.text, "'%s' is not HOST:COUNT", list.items[i]);
            continue;
        }
        config->address_limits[config->address_limit_count++] = (struct address_limit){
            .host = mem_strndup(list.items[i], (size_t)(colon - list.items[i])),
            .connections_max = (int32_t)number,
        };
    }
    text_list_done(&list);
}
