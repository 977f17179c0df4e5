/* groups_delete.c - `millrace groups delete`: deletes groups with their committed offsets. */
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/commands/groups/groups.h"
#include "tools/kafka/session.h"

enum { ARGUMENTS_MAX = 10000, WHAT_SIZE = 512 };

/* Print why a group was not deleted. Returns the exit code. */
static int delete_failed(struct session *session, const char *group, const rd_kafka_error_t *error)
{
    rd_kafka_resp_err_t code = rd_kafka_error_code(error);
    char what[WHAT_SIZE];

    if (code == RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP) {
        command_error(&session->common->settings,
            "group '%s' has members; stop them first, then delete it", group);
        return EXIT_FAILED;
    }
    if (code == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND) {
        command_error(&session->common->settings, "there is no group '%s'", group);
        return EXIT_FAILED;
    }
    (void)snprintf(what, sizeof(what), "group '%s'", group);
    return session_failed(session, what, code, rd_kafka_error_string(error));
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

static int groups_delete_run(struct settings *base)
{
    struct common *common = container_of(base, struct common, settings);
    size_t count = base->arguments.count;
    const struct rd_kafka_metadata *metadata;
    struct session session;

    int code = session_start(&session, common);
    if (!code)
        code = session_metadata(&session, NULL, &metadata);
    if (!code) {
        rd_kafka_metadata_destroy(metadata);
        rd_kafka_AdminOptions_t *options =
            session_admin_options(&session, RD_KAFKA_ADMIN_OP_DELETEGROUPS);
        rd_kafka_queue_t *queue = rd_kafka_queue_new(session.rk);
        rd_kafka_DeleteGroup_t **groups = mem_zalloc(count, sizeof(rd_kafka_DeleteGroup_t *));
        rd_kafka_event_t *event;
        for (size_t i = 0; i < count; i++)
            groups[i] = rd_kafka_DeleteGroup_new(base->arguments.items[i]);
        rd_kafka_DeleteGroups(session.rk, groups, count, options, queue);
        code = session_await(&session, queue, "delete groups", &event);
        if (!code) {
            code = report_results(&session, event);
            rd_kafka_event_destroy(event);
        }
        rd_kafka_DeleteGroup_destroy_array(groups, count);
        mem_free(groups);
        rd_kafka_queue_destroy(queue);
        rd_kafka_AdminOptions_destroy(options);
    }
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
