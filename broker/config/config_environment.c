/*
 * config_environment.c - sets keys from environment variables, with the names that the container
 * images of Apache Kafka, Confluent and Bitnami use:
 *
 *     KAFKA_NUM_PARTITIONS      num.partitions
 *     KAFKA_CFG_NUM_PARTITIONS  num.partitions (Bitnami); KAFKA_NUM_PARTITIONS wins
 *     CLUSTER_ID                cluster.id; KAFKA_CLUSTER_ID wins
 *     KAFKA_KRAFT_CLUSTER_ID    cluster.id; KAFKA_CLUSTER_ID wins
 */
#include <string.h>

#include "broker/config/config_table.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

static const char cluster_id[] = "CLUSTER_ID", kraft_cluster_id[] = "KAFKA_KRAFT_CLUSTER_ID";
static const char prefix_plain[] = "KAFKA_", prefix_bitnami[] = "KAFKA_CFG_";

static bool variable_begins_with(struct bytes name, const char *prefix)
{
    return bytes_begin_with(name, bytes_text(prefix)) && name.len > strlen(prefix);
}

/* Returns whether the variable describes a service of Kubernetes, not a key of the broker.
 * Kubernetes sets such variables for each service, and the name of a service may begin with
 * "kafka": KAFKA_UI_SERVICE_HOST, KAFKA_UI_PORT=tcp://10.0.0.1:9092, KAFKA_PORT_9092_TCP_ADDR. */
static bool variable_is_kubernetes(struct bytes name, const char *value)
{
    const char *port = memmem(name.data, name.len, "_PORT_", 6);
    return memmem(name.data, name.len, "_SERVICE_HOST", 13) ||
           memmem(name.data, name.len, "_SERVICE_PORT", 13) ||
           (port && c_isdigit((unsigned char)port[6])) || strncmp(value, "tcp://", 6) == 0 ||
           strncmp(value, "udp://", 6) == 0;
}

/* Returns whether the variable is for Kafka's start scripts or for those of a container image. */
static bool variable_is_script(struct bytes name)
{
    static const char *const names[] = { "KAFKA_OPTS", "KAFKA_HEAP_OPTS", "KAFKA_JMX_OPTS",
        "KAFKA_JMX_PORT", "KAFKA_JMX_HOSTNAME", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_GC_LOG_OPTS",
        "KAFKA_VERSION", "KAFKA_HOME", "KAFKA_DEBUG", "KAFKA_MODE", "KAFKA_CLASSPATH", "KAFKA_PORT",
        "KAFKA_URL", "KAFKA_MIRROR", "KAFKA_PID", kraft_cluster_id };
    static const char *const starts[] = { "KAFKA_LOG4J", "KAFKA_TOOLS_LOG4J", "KAFKA_SERVICE_",
        "KAFKA_CONNECT_", "KAFKA_REST_", "KAFKA_DEBUG_" };
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (bytes_equal_text(name, names[i]))
            return true;
    }
    for (size_t i = 0; i < ARRAY_COUNT(starts); i++) {
        if (variable_begins_with(name, starts[i]))
            return true;
    }
    return false;
}

static char variable_lower(uint8_t c)
{
    return (char)(c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c);
}

static char variable_upper(char c)
{
    return (char)(c >= 'a' && c <= 'z' ? c - ('a' - 'A') : c);
}

/* Returns the key for a variable's name without its prefix: listener.security.protocol.map for
 * LISTENER_SECURITY_PROTOCOL_MAP. One underscore means '.', two mean '_', and three mean '-'. */
static char *variable_to_key(struct bytes name)
{
    char *key = mem_alloc(name.len + 1);
    size_t len = 0;
    for (size_t i = 0; i < name.len;) {
        size_t run = 0;
        while (run < 3 && i + run < name.len && name.data[i + run] == '_')
            run++;
        if (run) {
            key[len++] = "._-"[run - 1];
            i += run;
            continue;
        }
        key[len++] = variable_lower(name.data[i++]);
    }
    key[len] = 0;
    return key;
}

char *config_variable(const char *prefix, const char *key)
{
    struct out name = { 0 };
    out_text(&name, prefix);
    for (; *key; key++) {
        const char *separator = strchr("._-", *key);
        if (separator)
            out_text(&name, &"___"[2 - (separator - "._-")]);
        else
            out_printf(&name, "%c", variable_upper(*key));
    }
    char *copy = mem_strndup((const char *)name.data, name.len);
    out_done(&name);
    return copy;
}

/* Sets `key` from an environment variable "NAME=value". If `key` is NULL, the name of the variable
 * after `prefix` determines the key. */
static void variable_set(struct broker_config *config, const char *variable, const char *prefix,
    const char *key, struct config_report *report)
{
    size_t len = strcspn(variable, "="), prefix_len = strlen(prefix);
    char *where = mem_printf("environment %.*s", (int)len, variable);
    char *name =
        key ? mem_strdup(key) : variable_to_key(bytes_of(variable + prefix_len, len - prefix_len));
    config_set_value(config, CONFIG_FROM_ENVIRONMENT, where, prefix, bytes_text(name),
        bytes_text(variable + len + 1), report);
    mem_free(name);
    mem_free(where);
}

/* Sets the keys of all variables that begin with `prefix` but not with `except`. Skips the
 * variables of start scripts and of Kubernetes. */
static void variable_set_all(struct broker_config *config, const char *const *environment,
    const char *prefix, const char *except, struct config_report *report)
{
    for (; *environment; environment++) {
        const char *equals = strchr(*environment, '=');
        if (!equals)
            continue;
        struct bytes name = bytes_of(*environment, (size_t)(equals - *environment));
        if (variable_begins_with(name, prefix) && !(except && variable_begins_with(name, except)) &&
            !variable_is_script(name) && !variable_is_kubernetes(name, equals + 1))
            variable_set(config, *environment, prefix, NULL, report);
    }
}

void broker_config_set_environment(
    struct broker_config *config, const char *const *environment, struct config_report *report)
{
    for (const char *const *at = environment; *at; at++) {
        struct bytes name = bytes_of(*at, strcspn(*at, "="));
        if (strchr(*at, '=') &&
            (bytes_equal_text(name, cluster_id) || bytes_equal_text(name, kraft_cluster_id)))
            variable_set(config, *at, "", "cluster.id", report);
    }
    variable_set_all(config, environment, prefix_bitnami, NULL, report);
    variable_set_all(config, environment, prefix_plain, prefix_bitnami, report);
}
