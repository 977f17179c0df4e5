/*
 * acls.c - `millrace acls`: lists, adds and removes access rules.
 *
 * The commands use the broker's control socket, so they also work before any user has a right. The
 * options are those of Kafka's kafka-acls, as far as they make sense here.
 */
#include "tools/commands/admin/acls.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "broker/authorization/rule_names.h"
#include "broker/request/access.h"
#include "protocol/base/mem.h"
#include "tools/cli/print_json.h"
#include "tools/cli/process_request.h"
#include "tools/cli/table.h"

struct acl_settings {
    struct process_settings process;
    struct texts topics, groups, transactional_ids;
    struct texts allowed, denied, allowed_hosts, denied_hosts, operations;
    bool cluster, prefixed, producer, consumer;
};

#define FIELD(member) offsetof(struct acl_settings, member)
#define RESOURCE_OPTIONS                                                                           \
    { 0, "topic", "NAME", "a topic; '*': all topics", NULL, OPTION_TEXTS, FIELD(topics), 0, 0 },   \
        { 0, "group", "NAME", "a consumer group; '*': all groups", NULL, OPTION_TEXTS,             \
            FIELD(groups), 0, 0 },                                                                 \
        { 0, "transactional-id", "ID", "a transactional id; '*': all ids", NULL, OPTION_TEXTS,     \
            FIELD(transactional_ids), 0, 0 },                                                      \
    {                                                                                              \
        0, "cluster", NULL, "the cluster itself", NULL, OPTION_SWITCH, FIELD(cluster), 0, 0        \
    }

static const struct option list_options[] = { RESOURCE_OPTIONS, { 0 } };

static const struct option change_options[] = {
    { 0, "allow-principal", "USER",
        "rules that allow, for this user, such as User:ada; 'User:*': for all", NULL, OPTION_TEXTS,
        FIELD(allowed), 0, 0 },
    { 0, "deny-principal", "USER", "rules that deny, for this user; they override those that allow",
        NULL, OPTION_TEXTS, FIELD(denied), 0, 0 },
    { 0, "allow-host", "ADDRESS", "rules that allow, only for this address of a client", NULL,
        OPTION_TEXTS, FIELD(allowed_hosts), 0, 0 },
    { 0, "deny-host", "ADDRESS", "rules that deny, only for this address of a client", NULL,
        OPTION_TEXTS, FIELD(denied_hosts), 0, 0 },
    { 0, "operation", "NAME",
        "all, read, write, create, delete, alter, describe, describe-configs,\n"
        "alter-configs, idempotent-write, cluster-action (default: all)",
        NULL, OPTION_TEXTS, FIELD(operations), 0, 0 },
    { 0, "producer", NULL, "the operations that a producer needs on these topics and ids", NULL,
        OPTION_SWITCH, FIELD(producer), 0, 0 },
    { 0, "consumer", NULL, "the operations that a consumer needs on these topics and groups", NULL,
        OPTION_SWITCH, FIELD(consumer), 0, 0 },
    RESOURCE_OPTIONS,
    { 0, "prefixed", NULL, "all resources whose names begin with these names", NULL, OPTION_SWITCH,
        FIELD(prefixed), 0, 0 },
    { 0 },
};
#undef FIELD

static struct acl_settings *acl_settings_of(struct settings *common)
{
    return container_of(common, struct acl_settings, process.settings);
}

/* ---- print ---- */

static const char *member(const json_t *rule, const char *key)
{
    const char *text = json_string_value(json_object_get(rule, key));
    return text ? text : "";
}

static void print_rules(const json_t *rules)
{
    static const char *const heads[] = { "TYPE", "NAME", "PATTERN", "PRINCIPAL", "HOST",
        "OPERATION", "PERMISSION" };
    static const char *const keys[] = { "type", "name", "pattern", "principal", "host", "operation",
        "permission" };
    struct table table;
    size_t i;
    const json_t *rule;
    table_init(&table, heads, ARRAY_COUNT(heads));
    json_array_foreach(rules, i, rule)
    {
        for (size_t k = 0; k < ARRAY_COUNT(keys); k++)
            table_cell(&table, "%s", member(rule, keys[k]));
    }
    table_print(&table, stdout);
    table_done(&table);
}

/* ---- list ---- */

/* Return whether a rule matches one of the names, or is for all resources of the type. */
static bool matches_one(const json_t *rule, const char *type, const struct texts *names)
{
    const char *pattern = member(rule, "name");
    bool prefixed = strcmp(member(rule, "pattern"), "prefixed") == 0;
    if (strcmp(member(rule, "type"), type) != 0)
        return false;
    for (size_t i = 0; i < names->count; i++)
        if (strcmp(names->items[i], pattern) == 0 || (!prefixed && strcmp(pattern, "*") == 0) ||
            (prefixed && strncmp(names->items[i], pattern, strlen(pattern)) == 0))
            return true;
    return false;
}

static bool is_listed(const struct acl_settings *settings, const json_t *rule)
{
    bool all = !settings->topics.count && !settings->groups.count &&
               !settings->transactional_ids.count && !settings->cluster;
    return all || matches_one(rule, "topic", &settings->topics) ||
           matches_one(rule, "group", &settings->groups) ||
           matches_one(rule, "transactional-id", &settings->transactional_ids) ||
           (settings->cluster && strcmp(member(rule, "type"), "cluster") == 0);
}

static int list_run(struct settings *common)
{
    const struct acl_settings *settings = acl_settings_of(common);
    json_t *response, *listed, *rule;
    size_t i;
    int code = process_request(&settings->process, "GET", "/v1/acls", NULL, &response);
    if (code)
        return code;
    listed = json_array();
    json_array_foreach(json_object_get(response, "rules"), i, rule)
    {
        if (is_listed(settings, rule))
            (void)json_array_append(listed, rule);
    }
    json_decref(response);
    response = json_pack("{s:o}", "rules", listed);
    if (settings->process.json)
        print_json(json_incref(response));
    else
        print_rules(listed);
    json_decref(response);
    return EXIT_DONE;
}

/* ---- add and remove ---- */

/* The fields of a rule other than principal, permission and host. */
struct resource {
    const char *type, *name, *operation;
};

/* Builds the rules of a request: each resource for each principal and host. */
struct builder {
    const struct acl_settings *settings;
    json_t *rules;
    bool removes; /* rules are removed, so an option that is not given matches all rules */
};

static void set_text(json_t *rule, const char *key, const char *text)
{
    if (text)
        (void)json_object_set_new(rule, key, json_string(text));
}

static void add_for_hosts(struct builder *builder, const struct resource *resource,
    const char *principal, const char *permission, const struct texts *hosts)
{
    for (size_t i = 0; i < hosts->count || i == 0; i++) {
        json_t *rule = json_object();
        set_text(rule, "type", resource->type);
        set_text(rule, "name", resource->name);
        set_text(rule, "operation", resource->operation);
        if (resource->name && strcmp(resource->type, "cluster") != 0)
            set_text(rule, "pattern", builder->settings->prefixed ? "prefixed" : "literal");
        if (principal && !strchr(principal, ':')) {
            char *typed = mem_printf("User:%s", principal);
            set_text(rule, "principal", typed);
            mem_free(typed);
        } else {
            set_text(rule, "principal", principal);
        }
        set_text(rule, "permission", permission);
        set_text(rule, "host", hosts->count ? hosts->items[i] : NULL);
        (void)json_array_append_new(builder->rules, rule);
    }
}

static void add_for_principals(struct builder *builder, const struct resource *resource)
{
    const struct texts *allowed = &builder->settings->allowed, *denied = &builder->settings->denied;
    for (size_t i = 0; i < allowed->count; i++)
        add_for_hosts(
            builder, resource, allowed->items[i], "ALLOW", &builder->settings->allowed_hosts);
    for (size_t i = 0; i < denied->count; i++)
        add_for_hosts(
            builder, resource, denied->items[i], "DENY", &builder->settings->denied_hosts);
    if (!allowed->count && !denied->count)
        add_for_hosts(builder, resource, NULL, NULL, &(struct texts){ 0 });
}

/* Add rules for the operations that the options select. `produces` and `consumes` list the
 * operations for --producer and --consumer, and end with NULL. */
static void add_operations(struct builder *builder, const char *type, const char *name,
    const char *const *produces, const char *const *consumes)
{
    const struct acl_settings *settings = builder->settings;
    const struct texts *operations = &settings->operations;
    for (size_t i = 0; i < operations->count; i++)
        add_for_principals(builder, &(struct resource){ type, name, operations->items[i] });
    for (size_t i = 0; settings->producer && produces[i]; i++)
        add_for_principals(builder, &(struct resource){ type, name, produces[i] });
    for (size_t i = 0; settings->consumer && consumes[i]; i++)
        add_for_principals(builder, &(struct resource){ type, name, consumes[i] });
    if (!operations->count && !settings->producer && !settings->consumer)
        add_for_principals(
            builder, &(struct resource){ type, name, builder->removes ? NULL : "ALL" });
}

static json_t *build_rules(const struct acl_settings *settings, bool removes)
{
    static const char *const none[] = { NULL };
    static const char *const topic_producer[] = { "WRITE", "DESCRIBE", "CREATE", NULL };
    static const char *const id_producer[] = { "WRITE", "DESCRIBE", NULL };
    static const char *const topic_consumer[] = { "READ", "DESCRIBE", NULL };
    static const char *const group_consumer[] = { "READ", NULL };
    struct builder builder = { settings, json_array(), removes };
    for (size_t i = 0; i < settings->topics.count; i++)
        add_operations(
            &builder, "topic", settings->topics.items[i], topic_producer, topic_consumer);
    for (size_t i = 0; i < settings->groups.count; i++)
        add_operations(&builder, "group", settings->groups.items[i], none, group_consumer);
    for (size_t i = 0; i < settings->transactional_ids.count; i++)
        add_operations(
            &builder, "transactional-id", settings->transactional_ids.items[i], id_producer, none);
    if (settings->cluster)
        add_operations(&builder, "cluster", ACCESS_CLUSTER_NAME, none, none);
    if (!json_array_size(builder.rules) && removes)
        add_operations(&builder, NULL, NULL, none, none);
    return builder.rules;
}

/* Return the reason why the options make no sense, or NULL. */
static const char *check_options(const struct acl_settings *settings, bool removes)
{
    bool resources = settings->topics.count || settings->groups.count ||
                     settings->transactional_ids.count || settings->cluster;
    bool principals = settings->allowed.count || settings->denied.count;
    if (!removes && !principals)
        return "--allow-principal or --deny-principal is missing";
    if (!resources && (!removes || !principals))
        return "--topic, --group, --transactional-id or --cluster is missing";
    if ((settings->allowed_hosts.count && !settings->allowed.count) ||
        (settings->denied_hosts.count && !settings->denied.count))
        return "--allow-host needs --allow-principal, and --deny-host needs --deny-principal";
    if (settings->producer && !settings->topics.count)
        return "--producer needs --topic";
    if (settings->consumer && (!settings->topics.count || !settings->groups.count))
        return "--consumer needs --topic and --group";
    for (size_t i = 0; i < settings->operations.count; i++)
        if (!access_operation_find(settings->operations.items[i]))
            return "unknown --operation";
    return NULL;
}

static int change(struct settings *common, const char *method, bool removes)
{
    const struct acl_settings *settings = acl_settings_of(common);
    const char *wrong = check_options(settings, removes);
    json_t *response;
    if (wrong) {
        command_error(common, "%s", wrong);
        return EXIT_USAGE;
    }
    json_t *body = json_pack("{s:o}", "rules", build_rules(settings, removes));
    int code = process_request(&settings->process, method, "/v1/acls", body, &response);
    if (code)
        return code;
    if (settings->process.json)
        print_json(json_incref(response));
    else
        print_rules(json_object_get(response, "rules"));
    json_decref(response);
    return EXIT_DONE;
}

static int add_run(struct settings *common)
{
    return change(common, "POST", false);
}

static int remove_run(struct settings *common)
{
    return change(common, "DELETE", true);
}

const struct command acls_commands[] = {
    { .name = "list",
        .synopsis = "[OPTION]...",
        .summary = "List the access rules.",
        .details = "With a resource, such as a topic, only the rules that match it.\n"
                   "\n"
                   "Examples:\n"
                   "  millrace acls list\n"
                   "  millrace acls list --topic posts\n",
        .shared = process_options,
        .own = list_options,
        .settings_size = sizeof(struct acl_settings),
        .run = list_run },
    { .name = "add",
        .synopsis = "[OPTION]...",
        .summary = "Allow or deny operations to users.",
        .details = "The broker needs authorizer.class.name in its configuration.\n"
                   "\n"
                   "Examples:\n"
                   "  millrace acls add --allow-principal User:ada --producer --topic posts\n"
                   "  millrace acls add --allow-principal User:bob --consumer --topic posts "
                   "--group readers\n"
                   "  millrace acls add --allow-principal User:cem --operation read --topic logs- "
                   "--prefixed\n",
        .shared = process_options,
        .own = change_options,
        .settings_size = sizeof(struct acl_settings),
        .run = add_run },
    { .name = "remove",
        .synopsis = "[OPTION]...",
        .summary = "Remove the access rules that fit all options, and print them.",
        .details = "Without --operation these are the rules for any operation.\n"
                   "\n"
                   "Examples:\n"
                   "  millrace acls remove --allow-principal User:ada --topic posts\n"
                   "  millrace acls remove --allow-principal User:ada --deny-principal User:ada\n",
        .shared = process_options,
        .own = change_options,
        .settings_size = sizeof(struct acl_settings),
        .run = remove_run },
    { 0 },
};
