/* groups_delete.c - `millrace groups delete`: deletes groups with their committed offsets. */
#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/commands/groups/groups.h"
#include "tools/kafka/admin.h"

enum { ARGUMENTS_MAX = 10000 };

/* Print why a group was not deleted. Returns the exit code. */
static int delete_failed(struct session *session, const char *group, const rd_kafka_error_t *error)
{
    rd_kafka_resp_err_t code = rd_kafka_error_code(error);

    if (code == RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP) {
        command_error(&session->common->settings,
            "group '%s' has members; stop them first, then delete it", group);
        return EXIT_FAILED;
    }
    if (code == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND) {
        command_error(&session->common->settings, "there is no group '%s'", group);
        return EXIT_FAILED;
    }
    return admin_check(
        session, admin_failure(code, rd_kafka_error_string(error), "group '%s'", group));
}

static int report_results(struct session *session, rd_kafka_event_t *event)
{
    size_t count;
    const rd_kafka_group_result_t **results =
        rd_kafka_DeleteGroups_result_groups(rd_kafka_event_DeleteGroups_result(event), &count);
    json_t *list = json_array();
    int worst = EXIT_DONE;

    for (size_t i = 0; i < count; i++) {
        const rd_kafka_error_t *error = rd_kafka_group_result_error(results[i]);
        const char *group = rd_kafka_group_result_name(results[i]);
        int code = error ? delete_failed(session, group, error) : EXIT_DONE;
        worst = worst > code ? worst : code;
        if (!error && !session->common->json)
            terminal_print("%s: deleted\n", group);
        (void)json_array_append_new(list, json_pack("{s:s, s:s}", "group", group, "result",
                                              error ? rd_kafka_error_name(error) : "deleted"));
    }
    if (session->common->json)
        print_json(json_pack("{s:O}", "groups", list));
    json_decref(list);
    return worst;
}

static int delete_all(struct session *session, const struct texts *names)
{
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_DELETEGROUPS);
    rd_kafka_DeleteGroup_t **groups = mem_zalloc(names->count, sizeof(rd_kafka_DeleteGroup_t *));
    rd_kafka_event_t *event;

    for (size_t i = 0; i < names->count; i++)
        groups[i] = rd_kafka_DeleteGroup_new(names->items[i]);
    rd_kafka_DeleteGroups(session->rk, groups, names->count, call.options, call.queue);
    rd_kafka_DeleteGroup_destroy_array(groups, names->count);
    mem_free(groups);
    int code = admin_check(session, admin_await(session, call, "delete groups", &event));
    if (code)
        return code;
    code = report_results(session, event);
    rd_kafka_event_destroy(event);
    return code;
}

static int groups_delete_run(struct settings *base)
{
    struct session session;

    int code = session_start(&session, container_of(base, struct common, settings));
    if (!code)
        code = session_connect(&session);
    if (!code)
        code = delete_all(&session, &base->arguments);
    session_close(&session);
    return code;
}

const struct command groups_delete_command = {
    .name = "delete",
    .synopsis = "GROUP... [OPTION]...",
    .summary = "Delete consumer groups without members, with their committed offsets.",
    .details = "Examples:\n"
               "  millrace groups delete readers\n",
    .shared = common_options,
    .arguments_min = 1,
    .arguments_max = ARGUMENTS_MAX,
    .settings_size = sizeof(struct common),
    .run = groups_delete_run,
};
