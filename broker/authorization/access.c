/* access.c - see request/access.h. The decisions are those of rules.h. */
#include "broker/request/access.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <xxhash.h>

#include "broker/authorization/rule_names.h"
#include "broker/request/broker.h"
#include "broker/request/client_log.h"
#include "broker/request/connection.h"
#include "broker/request/request.h"
#include "protocol/kafka/messages.h"

/* Format an IPv6 address as Java does, without "::". Returns null if `host` is not IPv6. */
static struct bytes long_host(const char *host, char to[INET6_ADDRSTRLEN])
{
    uint8_t address[16];
    int len = 0;
    if (!strchr(host, ':') || inet_pton(AF_INET6, host, address) != 1)
        return bytes_of(NULL, 0);
    for (size_t i = 0; i < sizeof(address); i += 2)
        len += snprintf(
            to + len, INET6_ADDRSTRLEN - (size_t)len, i ? ":%x" : "%x", be_get16(address + i));
    return bytes_of(to, (size_t)len);
}

static struct access_client client_of(const struct request *request, char host[INET6_ADDRSTRLEN])
{
    const char *address = request_client_host(request) + 1; /* without the slash */
    return (struct access_client){
        .principal = bytes_text(connection_typed_principal(request->connection)),
        .hosts = { bytes_text(address), long_host(address, host) },
    };
}

/* Return the operations that resources of a type have. */
static int32_t operations_of(enum access_type type)
{
    switch (type) {
    case ACCESS_TOPIC: return OPERATIONS_TOPIC;
    case ACCESS_GROUP: return OPERATIONS_GROUP;
    case ACCESS_CLUSTER: return OPERATIONS_CLUSTER;
    case ACCESS_TRANSACTIONAL_ID: return OPERATIONS_TRANSACTIONAL_ID;
    case ACCESS_DELEGATION_TOKEN: return OPERATION_DESCRIBE;
    case ACCESS_USER: break;
    }
    CHECK(type == ACCESS_USER);
    return OPERATIONS_USER;
}

static int32_t allowed_operations(
    const struct request *request, enum access_type type, struct bytes name)
{
    char host[INET6_ADDRSTRLEN];
    const struct access_rules *rules = request->broker->access_rules;
    if (!rules)
        return INT32_MAX;
    struct access_client client = client_of(request, host);
    return access_rules_operations(rules, &client, type, name);
}

/* ---- the log ---- */

/* Append the reason of a decision, such as: the rule DENY READ of prefixed topic "a" to "User:*" */
static void add_reason(struct out *line, const struct access_decision *decision)
{
    const struct access_rule *rule = &decision->rule;
    switch (decision->reason) {
    case REASON_SUPER_USER: out_text(line, "a super user"); return;
    case REASON_NO_RULE: out_text(line, "no rule allows it"); return;
    case REASON_NO_RESOURCE: out_text(line, "no rule is about this resource"); return;
    case REASON_RULE: break;
    }
    out_printf(line, "the rule ");
    access_rule_describe(line, rule);
}

/* Return a hash of the client, the operation and the resource. */
static uint64_t event_hash(
    const struct access_client *client, int32_t operation, enum access_type type, struct bytes name)
{
    uint64_t hash = (uint64_t)operation << 8 | (uint64_t)type;
    hash = XXH3_64bits_withSeed(client->principal.data, client->principal.len, hash);
    hash = XXH3_64bits_withSeed(client->hosts[0].data, client->hosts[0].len, hash);
    return XXH3_64bits_withSeed(name.data, name.len, hash);
}

/* Log a decision, unless the log is rate-limited. A null `name` means any resource of the type. */
static void log_decision(const struct request *request, bool allowed, int32_t operation,
    enum access_type type, struct bytes name)
{
    char host[INET6_ADDRSTRLEN];
    struct broker *broker = request->broker;
    struct access_client client = client_of(request, host);
    struct out line = { 0 };
    enum client_log_kind kind = allowed ? CLIENT_LOG_ALLOWED : CLIENT_LOG_REFUSED;
    if (!audit_has_room_for(
            broker, kind, event_hash(&client, operation, type, name), CLIENT_LOG_REPEAT_MS))
        return;
    audit_begin(&line, request);
    out_printf(&line, "%s %s of %s%s ", allowed ? "was allowed" : "was refused",
        access_operation_name(operation), name.data ? "" : "any ", access_type_name(type));
    if (name.data)
        audit_quote(&line, name);
    out_printf(&line, "%s(%s)", name.data ? " " : "", request->schema->name);
    if (name.data) {
        struct access_decision decision =
            access_rules_decide(broker->access_rules, &client, operation, type, name);
        out_text(&line, ": ");
        add_reason(&line, &decision);
    }
    audit_end(broker, kind, &line);
}

/* Log a denial. With log.level=debug, also log an allowed operation. Returns `allowed`. */
static bool decided(const struct request *request, bool allowed, int32_t operation,
    enum access_type type, struct bytes name)
{
    const struct broker *broker = request->broker;
    if (!allowed || (broker->config->log_level >= LOG_DEBUG && broker->access_rules))
        log_decision(request, allowed, operation, type, name);
    return allowed;
}

/* ---- decisions ---- */

bool request_may_quietly(
    const struct request *request, int32_t operation, enum access_type type, struct bytes name)
{
    return allowed_operations(request, type, name) & operation;
}

bool request_may_on_cluster_quietly(const struct request *request, int32_t operation)
{
    return request_may_quietly(request, operation, ACCESS_CLUSTER, bytes_text(ACCESS_CLUSTER_NAME));
}

bool request_may(
    const struct request *request, int32_t operation, enum access_type type, struct bytes name)
{
    bool allowed = request_may_quietly(request, operation, type, name);
    return decided(request, allowed, operation, type, name.data ? name : bytes_of("", 0));
}

bool request_may_on_cluster(const struct request *request, int32_t operation)
{
    return request_may(request, operation, ACCESS_CLUSTER, bytes_text(ACCESS_CLUSTER_NAME));
}

bool request_may_on_any(const struct request *request, int32_t operation, enum access_type type)
{
    char host[INET6_ADDRSTRLEN];
    const struct access_rules *rules = request->broker->access_rules;
    if (!rules)
        return true;
    struct access_client client = client_of(request, host);
    return decided(request, access_rules_any(rules, &client, operation, type), operation, type,
        bytes_of(NULL, 0));
}

int32_t request_operations(const struct request *request, enum access_type type, struct bytes name)
{
    return allowed_operations(request, type, name) & operations_of(type);
}

int32_t request_operations_on_cluster(const struct request *request)
{
    return request_operations(request, ACCESS_CLUSTER, bytes_text(ACCESS_CLUSTER_NAME));
}
