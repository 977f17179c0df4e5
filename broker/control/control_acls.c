/* control_acls.c - requests of the control API that list, add and remove access rules. */
#include <errno.h>
#include <string.h>

#include "broker/authorization/rule_names.h"
#include "broker/authorization/stored_rules.h"
#include "broker/control/routes.h"
#include "protocol/base/mem.h"
#include "storage/write/error_text.h"

static json_t *text_json(struct bytes text)
{
    return json_stringn((const char *)text.data, text.len);
}

static bool add_rule(void *context, const struct access_rule *rule)
{
    (void)json_array_append_new(context,
        json_pack("{s:s, s:o, s:s, s:o, s:o, s:s, s:s}", "type", access_type_name(rule->type),
            "name", text_json(rule->name), "pattern", access_pattern_name(rule->pattern),
            "principal", text_json(rule->principal), "host", text_json(rule->host), "operation",
            access_operation_name(rule->operation), "permission", rule->allows ? "ALLOW" : "DENY"));
    return true;
}

void control_list_rules(
    struct control *control, struct control_request *request, const char *unused)
{
    static const struct access_filter all = { ACCESS_ANY, PATTERN_ANY,
        .permission = PERMISSION_ANY };
    json_t *rules = json_array();
    access_rules_match(control->broker->access_rules, &all, add_rule, rules);
    control_respond(request, 200, json_pack("{s:o}", "rules", rules));
}

/* ---- changes ---- */

struct acl_call {
    struct write_batch writes;
    struct control_request *request;
    const struct access_rules *rules;
    json_t *changed;
    size_t added, bytes; /* rules that are new, and the length of their texts */
};

static void call_free(struct acl_call *call)
{
    write_batch_done(&call->writes);
    json_decref(call->changed);
    mem_free(call);
}

static void call_done(struct write_batch *writes)
{
    struct acl_call *call = container_of(writes, struct acl_call, writes);
    control_respond(call->request, 200, json_pack("{s:O}", "rules", call->changed));
    call_free(call);
}

static void call_fail(struct acl_call *call, int status, const char *why)
{
    struct control_request *request = call->request;
    call_free(call);
    control_refuse(request, status, "%s", why);
}

static struct bytes member_text(const json_t *rule, const char *key)
{
    const json_t *value = json_object_get(rule, key);
    return json_is_string(value) ? bytes_of(json_string_value(value), json_string_length(value))
                                 : bytes_of(NULL, 0);
}

/* Return find() of the text of the member `key`. Returns `absent` if the member is missing, and 0
 * if its value is not a known name. */
static int member_value(const json_t *rule, const char *key, int (*find)(const char *), int absent)
{
    const json_t *value = json_object_get(rule, key);
    if (!value)
        return absent;
    return json_is_string(value) ? find(json_string_value(value)) : 0;
}

/* Return whether `value` is a non-empty object whose members are all string fields of a rule. */
static bool is_rule(const json_t *value)
{
    static const char *const keys[] = { "type", "pattern", "name", "principal", "host", "operation",
        "permission" };
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++)
        count += json_is_string(json_object_get(value, keys[i]));
    return count && count == json_object_size(value);
}

static int permission_find(const char *name)
{
    return strcmp(name, "ALLOW") == 0  ? PERMISSION_ALLOW
           : strcmp(name, "DENY") == 0 ? PERMISSION_DENY
                                       : 0;
}

/* Add one rule to the write batch. Returns NULL, or the reason why it cannot be added. */
static const char *call_add(struct acl_call *call, const json_t *value)
{
    int permission = member_value(value, "permission", permission_find, PERMISSION_ALLOW);
    struct bytes host = member_text(value, "host");
    struct access_rule rule = {
        .type = (enum access_type)member_value(value, "type", access_type_find, 0),
        .pattern = (enum access_pattern)member_value(
            value, "pattern", access_pattern_find, PATTERN_LITERAL),
        .name = member_text(value, "name"),
        .principal = member_text(value, "principal"),
        .host = host.data ? host : bytes_text("*"),
        .operation = member_value(value, "operation", access_operation_find, OPERATION_ALL),
        .allows = permission == PERMISSION_ALLOW,
    };
    const char *problem = permission ? access_rule_problem(&rule) : "permission: ALLOW or DENY";
    if (problem)
        return problem;
    if (!access_rules_has(call->rules, &rule)) {
        call->bytes += access_rule_text(&rule);
        if (!access_rules_room(call->rules, ++call->added, call->bytes))
            return ACCESS_RULES_FULL;
    }
    stored_rules_put(&call->writes, &rule, true);
    (void)add_rule(call->changed, &rule);
    return NULL;
}

static bool remove_rule(void *context, const struct access_rule *rule)
{
    struct acl_call *call = context;
    stored_rules_put(&call->writes, rule, false);
    return add_rule(call->changed, rule);
}

/* Remove the rules that match all members of `value`. */
static const char *call_remove(struct acl_call *call, const json_t *value)
{
    struct access_filter filter = {
        .type = member_value(value, "type", access_type_find, ACCESS_ANY),
        .pattern = member_value(value, "pattern", access_pattern_find, PATTERN_ANY),
        .name = member_text(value, "name"),
        .principal = member_text(value, "principal"),
        .host = member_text(value, "host"),
        .operation = member_value(value, "operation", access_operation_find, 0),
        .permission = member_value(value, "permission", permission_find, PERMISSION_ANY),
    };
    if (!filter.type || !filter.pattern || !filter.permission)
        return "unknown type, pattern or permission";
    if (!filter.operation && json_object_get(value, "operation"))
        return "Invalid operation";
    access_rules_match(call->rules, &filter, remove_rule, call);
    return NULL;
}

static void change_rules(struct control *control, struct control_request *request,
    const char *(*change)(struct acl_call *call, const json_t *value))
{
    const json_t *rules = json_object_get(request->body, "rules"), *value;
    size_t i;
    struct acl_call *call = mem_zalloc(1, sizeof(*call));
    write_batch_init(&call->writes, call_done);
    call->request = request;
    call->rules = control->broker->access_rules;
    call->changed = json_array();
    if (!json_array_size(rules)) {
        call_fail(
            call, 400, "expected {\"rules\": [{\"type\": \"topic\", \"name\": text, ...}, ...]}");
        return;
    }
    json_array_foreach(rules, i, value)
    {
        const char *problem = is_rule(value)
                                  ? change(call, value)
                                  : "a rule has texts named type, pattern, name, principal, host, "
                                    "operation and permission, at least one of them and no others";
        if (problem) {
            call_fail(call, 400, problem);
            return;
        }
    }
    if (!call->writes.put_count) {
        call_done(&call->writes);
        return;
    }
    int status = log_commit(control->broker->storage, &call->writes);
    if (status)
        call_fail(call, status == -EMSGSIZE ? 400 : 503,
            status == -EMSGSIZE ? STORED_RULES_TOO_MANY
                                : storage_error_text(control->broker->storage, status));
}

void control_add_rules(struct control *control, struct control_request *request, const char *unused)
{
    change_rules(control, request, call_add);
}

void control_remove_rules(
    struct control *control, struct control_request *request, const char *unused)
{
    change_rules(control, request, call_remove);
}
