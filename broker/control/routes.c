/*
 * routes.c - the table of the control API's routes, and the choice of one for a request.
 *
 * tools/generators/manual.py makes the reference in tools/manual/control-api.md from the table.
 */
#include "broker/control/routes.h"

#include "protocol/base/mem.h"

enum route_flag {
    UNLOGGED = 1,         /* gets no line in the audit log; a GET never does */
    EMPTY_NAME = 2,       /* the pattern also matches if the name is empty */
    NEEDS_AUTHORIZER = 4, /* without an authorizer, every method gets status 409 */
};

struct route {
    const char *method;
    const char *pattern; /* a path; one word in capitals stands for any text, also with slashes */
    route_handler *handle;
    unsigned flags;
    /* A member with ? may be missing. :bool or :int after it has its type checked here. */
    const char *body;     /* the members of the request body */
    const char *response; /* the status and the members of a successful response */
    const char *help;
};

static const struct route routes[] = {
    { "GET", "/v1/status", control_status, 0, "",
        "200 version pid data disk cluster_id node_id up_ms listeners connections counters storage "
        "memory authorizer",
        "Describe the broker." },
    { "GET", "/v1/metrics", control_metrics, 0, "", "200 time_ms metrics", "Read all metrics." },
    { "POST", "/v1/backup", control_backup, 0, "dir", "201 dir", "Copy the data to a directory." },
    { "POST", "/v1/topics", control_create_topic, 0, "name partitions? config?", "201 name",
        "Create a topic." },
    { "DELETE", "/v1/topics/NAME", control_delete_topic, EMPTY_NAME, "", "200 name",
        "Delete a topic." },

    { "GET", "/v1/processors", control_list_processors, 0, "", "200 processors",
        "List the processors." },
    { "POST", "/v1/processors", control_load, 0,
        "file name? config? replace?:bool trusted?:bool until_end?:bool no_state?:bool", "201 name",
        "Load a processor." },
    { "DELETE", "/v1/processors/NAME", control_unload, 0, "", "200 name", "Unload a processor." },
    { "POST", "/v1/processors/NAME/skip", control_skip, 0, "", "200 name skipped",
        "Skip the record at which it has failed." },
    { "POST", "/v1/processors/NAME/rewind", control_rewind, 0, "to number? config?", "200 name",
        "Move it to another position of its inputs." },
    { "POST", "/v1/processors/NAME/query", control_query, UNLOGGED,
        "store key? prefix? from? to? time? limit? next?", "200 rows next", "Read its state." },
    { "GET", "/v1/processors/NAME/tasks", control_export_tasks, 0, "",
        "200 loaded tasks processors?", "Export the progress of its tasks." },
    { "POST", "/v1/processors/NAME/tasks", control_import_tasks, 0, "tasks", "200 tasks",
        "Import the progress of its tasks." },

    /* The SQL service logs statements when they end. */
    { "POST", "/v1/sql", control_sql, UNLOGGED,
        "sql text?:bool rows?:int memory?:int timeout_ms?:int files?",
        "200 end message? columns? rows? records? skipped? reason? warning? next? continuous?",
        "Execute a statement." },
    { "POST", "/v1/sql/ID", control_sql_next, UNLOGGED | EMPTY_NAME, "text?:bool rows?:int",
        "200 columns rows records skipped next reason? warning? continuous? end?",
        "Read the next page of a query." },
    { "DELETE", "/v1/sql/ID", control_sql_cancel, UNLOGGED | EMPTY_NAME, "", "200",
        "End a query." },

    { "GET", "/v1/users", control_list_users, 0, "", "200 users", "List the users." },
    { "POST", "/v1/users", control_set_user, 0, "name mechanism iterations salt salted_password",
        "201 name", "Set the password of a user." },
    { "DELETE", "/v1/users/NAME", control_delete_user, EMPTY_NAME, "", "200 name",
        "Delete a user." },
    { "GET", "/v1/acls", control_list_rules, NEEDS_AUTHORIZER, "", "200 rules",
        "List the access rules." },
    { "POST", "/v1/acls", control_add_rules, NEEDS_AUTHORIZER, "rules", "200 rules",
        "Add access rules." },
    { "DELETE", "/v1/acls", control_remove_rules, NEEDS_AUTHORIZER, "rules", "200 rules",
        "Remove access rules." },

    { "POST", "/v1/time", control_time, UNLOGGED, "pass_ms", "200", "Let time pass, for tests." },
    { "POST", "/v1/faults", control_fault, UNLOGGED, "disk? end? api? lose? times?", "200",
        "Cause a fault, for tests." },
};

/* Return the part of `path` that NAME or ID stands for; it is empty for a pattern without them.
 * Returns null bytes if the path does not match. */
static struct bytes match(const struct route *route, const char *path)
{
    const char *word = route->pattern + strcspn(route->pattern, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
    const char *suffix = word + strcspn(word, "/");
    size_t before = (size_t)(word - route->pattern), after = strlen(suffix), len = strlen(path);
    if (len < before + after || memcmp(path, route->pattern, before) != 0 ||
        strcmp(path + len - after, suffix) != 0)
        return bytes_of(NULL, 0);
    size_t name_len = len - before - after;
    bool fits = *word ? name_len > 0 || (route->flags & EMPTY_NAME) : name_len == 0;
    return fits ? bytes_of(path + before, name_len) : bytes_of(NULL, 0);
}

/* Return the route for a request, or NULL if no pattern matches its path. The pattern with the
 * shortest NAME part wins, so the order of the table does not matter. If that pattern has no route
 * for the request's method, return its route for another method. */
static const struct route *find_route(const struct control_request *request, struct bytes *ret_name)
{
    const struct route *found = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(routes); i++) {
        struct bytes name = match(&routes[i], request->path);
        if (!name.data || (found && name.len > ret_name->len))
            continue;
        if (!found || name.len < ret_name->len || strcmp(routes[i].method, request->method) == 0) {
            found = &routes[i];
            *ret_name = name;
        }
    }
    return found;
}

/* Refuse the request and return true if a member does not have the type that the route gives it. */
static bool refuse_types(const struct route *route, struct control_request *request)
{
    for (const char *member = route->body; *member; member += strspn(member, " ")) {
        const char *name = member, *type = member + strcspn(member, ": ");
        size_t len = strcspn(name, "?: ");
        const json_t *value = json_object_getn(request->body, name, len);
        member += strcspn(member, " ");
        if (*type != ':' || !value || json_is_null(value))
            continue;
        bool boolean = bytes_begin_with(bytes_text(type), bytes_text(":bool"));
        if (boolean ? json_is_boolean(value) : json_is_integer(value))
            continue;
        control_refuse(request, 400, "\"%.*s\" must be %s", (int)len, name,
            boolean ? "true or false" : "a whole number");
        return true;
    }
    return false;
}

void control_handle(struct control *control, struct control_request *request)
{
    struct bytes in_path = { 0 };
    const struct route *route = find_route(request, &in_path);
    if (!route) {
        control_refuse(request, 404, "unknown path %s", request->path);
    } else if ((route->flags & NEEDS_AUTHORIZER) && !control->broker->access_rules) {
        control_refuse(request, 409,
            "the broker has no authorizer, so every client has all permissions; set "
            "authorizer.class.name=" CONFIG_STANDARD_AUTHORIZER);
    } else if (strcmp(route->method, request->method) != 0) {
        control_refuse(request, 405, "%s does not support %s", request->path, request->method);
    } else if (!refuse_types(route, request)) {
        char *name = mem_strndup((const char *)in_path.data, in_path.len);
        request->logged = !(route->flags & UNLOGGED) && strcmp(route->method, "GET") != 0;
        route->handle(control, request, name);
        mem_free(name);
    }
}
