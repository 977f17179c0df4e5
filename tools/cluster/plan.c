/*
 * Chooses the tasks of the queries in a script (sql/live/parallel/tasks.h). See job.h.
 *
 * The first start fixes them, as the partitions of NAME.checkpoints and, if the query has a reader,
 * of NAME.read.checkpoints. Copies that start together create these topics before any other, and
 * all use what they then find.
 */
#include "processors/loop/saved_task.h"
#include "processors/plugin/module.h"
#include "processors/sql/language/dialect.h"
#include "processors/sql/live/module.h"
#include "processors/sql/live/parallel/tasks.h"
#include "protocol/base/mem.h"
#include "tools/cluster/job.h"

struct planning {
    const struct job *job;
    struct session *session;
    const char *text;
    struct out hinted; /* the script up to `copied`, with hints */
    size_t copied;
    size_t next;    /* index in job.processors of the next query, or of its reader */
    size_t readers; /* how many the plan has so far */
    const struct job_processor *first, *own; /* the first processor of a query, and its last */
    int code;
};

/* Return the number of partitions of a topic; 0 if it does not exist. */
static int32_t read_partitions(struct planning *planning, const char *topic)
{
    struct session *session = planning->session;
    int32_t count = 0;
    if (planning->code)
        return 0;
    rd_kafka_resp_err_t error =
        client_partitions(session->rk, topic, session_timeout_ms(session), &count);
    if (error && error != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
        planning->code = session_partitions(session, topic, true, &count);
    return count;
}

/* Answer for a topic that the query declares, which a setting can replace. */
static int32_t declared_partitions(void *context, struct bytes topic)
{
    struct planning *planning = context;
    const struct task_settings *first = &planning->first->settings;
    if (!bytes_equal_text(topic, first->processor->inputs[0]->topic))
        return read_partitions(planning, planning->own->settings.outputs[0]);
    /* Whether another query of the script has created its output yet must not matter. */
    return job_writes(planning->job, first->inputs[0])
               ? 1
               : read_partitions(planning, first->inputs[0]);
}

static int32_t fix_tasks(struct planning *planning, const char *checkpoints, int32_t tasks)
{
    if (!planning->code)
        planning->code = layout_fix_tasks(planning->session, checkpoints, tasks, &tasks);
    return tasks;
}

/* Return the tasks that read the input of a query with groups. `chosen` is for its first start. */
static int32_t fix_groups(
    struct planning *planning, const struct live_query *query, struct sql_tasks chosen)
{
    const char *own = planning->own->checkpoints;
    char *reader =
        mem_printf("%s" MODULE_READER_SUFFIX SAVED_TASK_TOPIC_SUFFIX, planning->own->name);
    int32_t reading = 1;
    if (read_partitions(planning, own)) {
        reading = read_partitions(planning, reader);
    } else if (read_partitions(planning, reader) && layout_has_records(planning->session, reader) &&
               !read_partitions(planning, own)) {
        command_error(&planning->job->options->common.settings,
            "%s is missing; to start again without state, also delete %s", own, reader);
        planning->code = EXIT_USAGE;
    } else if (chosen.grouping) {
        reading = fix_tasks(planning, reader, chosen.reading);
        (void)fix_tasks(planning, own, sql_tasks_of(query, reading).grouping);
    }
    mem_free(reader);
    return reading ? reading : 1;
}

/* Find the processors of a query. Returns false if the job does not run it. */
static bool find_processors(struct planning *planning, const char *name)
{
    const struct job *job = planning->job;
    size_t at = planning->next;
    if (at == job->processor_count)
        return false;
    planning->first = &job->processors[at];
    at += (planning->first->settings.processor->flags & MODULE_READER) != 0;
    planning->own = &job->processors[at];
    if (strcmp(planning->own->settings.processor->name, name) != 0)
        return false;
    planning->next = at + 1;
    return true;
}

/* Return whether the windows of a query close without a task that was idle. If the copy of such a
 * task dies, the tasks with the groups can't tell that from a silent partition. */
static bool closes_without_idle(const struct planning *planning, const struct live_query *query)
{
    return query->plan.window && !planning->own->settings.idle_hold_ms;
}

static void plan_query(void *context, const struct sql_declared *declared)
{
    struct planning *planning = context;
    const struct sql_site site = { planning, declared_partitions };
    if (!find_processors(planning, declared->name))
        return;
    struct sql_tasks most = sql_tasks_of(declared->query, SQL_TASKS_MAX);
    struct sql_tasks chosen = sql_tasks_choose(declared->query, &site);
    if (chosen.grouping && declared->count + planning->readers >= MODULE_PROCESSORS_MAX)
        chosen = (struct sql_tasks){ 1, 0, "the script has too many queries" };
    if (chosen.grouping && closes_without_idle(planning, declared->query) &&
        !sql_tasks_property(declared->query->plan.statement))
        chosen = (struct sql_tasks){ 1, 0,
            "windows could close while the tasks of a dead copy are taken over; the property tasks "
            "allows that" };
    int32_t tasks = 1;
    if (most.grouping)
        tasks = fix_groups(planning, declared->query, chosen);
    else if (most.reading > 1 && read_partitions(planning, planning->first->settings.inputs[0]))
        tasks = fix_tasks(planning, planning->own->checkpoints, chosen.reading);
    planning->readers += most.grouping && tasks > 1;
    if (tasks == 1 && !planning->code)
        job_log(LOG_INFO, "the query %s runs in one task: %s", planning->own->name,
            chosen.reading == 1 ? chosen.reason : "it was first started with one");
    out_bytes(
        &planning->hinted, planning->text + planning->copied, declared->place - planning->copied);
    planning->copied = declared->place;
    sql_tasks_hint_write(&planning->hinted, tasks);
}

/* Return the script with a hint before each query that runs, or NULL. Sets planning->code. */
static char *add_hints(struct planning *planning)
{
    const struct rd_kafka_metadata *metadata;
    struct sql_error error = { 0 };
    planning->code =
        session_metadata(planning->session, planning->job->processors[0].checkpoints, &metadata);
    if (planning->code)
        return NULL;
    rd_kafka_metadata_destroy(metadata);
    if (sql_module_each(bytes_text(planning->text), plan_query, planning, &error)) {
        command_error(&planning->job->options->common.settings, "%s", error.text);
        planning->code = EXIT_FAILED;
    }
    out_text(&planning->hinted, planning->text + planning->copied);
    char *text = planning->code
                     ? NULL
                     : mem_strndup((const char *)planning->hinted.data, planning->hinted.len);
    out_done(&planning->hinted);
    return text;
}

int job_plan(struct job *job)
{
    const struct job_options *options = job->options;
    const char *file = options->common.settings.arguments.items[0];
    char *text = NULL, *hinted = NULL, error[JOB_ERROR_SIZE];
    struct session session = { 0 };
    if (plugin_is_native(file))
        return EXIT_DONE;
    if (plugin_read_script(file, &text, error, sizeof(error))) {
        command_error(&options->common.settings, "%s", error);
        return EXIT_FAILED;
    }
    struct planning planning = { .job = job, .session = &session, .text = text };
    const struct client_setting none[] = { { NULL } };
    rd_kafka_conf_t *conf = session_conf(&session, &options->common);
    session.no_warnings = true; /* the first member prints them */
    planning.code = client_open(&session, RD_KAFKA_CONSUMER, conf, none);
    if (!planning.code)
        hinted = add_hints(&planning);
    session_close(&session);
    if (hinted) {
        job_done(job);
        planning.code = job_open(job, options, hinted);
    }
    mem_free(hinted);
    mem_free(text);
    return planning.code;
}
