/*
 * jobs.c - decides when processors move, and translates the offsets of their saved tasks.
 *
 * The mirror reads the saved tasks, gets the end offsets of the source, copies up to them, and
 * reads the tasks again. If the tasks have not changed, they match the copied topics. All
 * processors move together, because one of them may write the input of another.
 */
#include "processors/plugin/module.h"
#include "processors/sql/live/parallel/tasks.h"
#include "protocol/base/mem.h"
#include "tools/mirror/mirror.h"

/* ---- finding processors and their topics ----------------------------------------------------- */

static void add_job(struct mirror *mirror, const char *name)
{
    for (size_t i = 0; i < mirror->job_count; i++)
        if (strcmp(mirror->jobs[i].name, name) == 0)
            return;
    mem_grow(mirror->jobs, &mirror->job_capacity, mirror->job_count + 1);
    mirror->jobs[mirror->job_count++] = (struct mirror_job){ .name = mem_strdup(name) };
}

/* Add the processor `name`. If a broker knows a module of this name, add its processors instead. */
static int add_named(struct mirror *mirror, const char *name)
{
    struct side *side = mirror->source.socket ? &mirror->source : &mirror->target;
    json_t *response = NULL;
    int code = side->socket ? job_tasks_ask(side, name, &response) : EXIT_DONE;

    if (code)
        return code;
    const json_t *parts = json_object_get(response, "processors");
    for (size_t i = 0; i < json_array_size(parts); i++)
        if (json_is_string(json_array_get(parts, i)))
            add_job(mirror, json_string_value(json_array_get(parts, i)));
    if (!json_array_size(parts))
        add_job(mirror, name);
    json_decref(response);
    return EXIT_DONE;
}

static bool is_internal(struct bytes topic)
{
    static const char suffix[] = "-repartition";
    size_t len = sizeof(suffix) - 1;

    return topic.len > len && bytes_equal_text(bytes_of(bytes_end(topic) - len, len), suffix);
}

/* Return whether a job is a query that gets its rows from a reader: see MODULE_READER. */
static bool has_reader(const struct mirror_job *job)
{
    char *topic = mem_printf("%s-" SQL_GROUPS_TOPIC "-repartition", job->name);
    bool found = false;

    for (size_t i = 0; i < job->tasks.count; i++) {
        const struct saved_task *saved = &job->tasks.saved[i];
        found |= saved->checkpoint.input_count && bytes_equal_text(saved->inputs[0], topic);
    }
    mem_free(topic);
    return found;
}

static int add_topics(struct mirror *mirror, const struct mirror_job *job)
{
    bool any = false, internal = false;
    int32_t partitions = 0;

    for (size_t i = 0; i < job->tasks.count; i++) {
        const struct saved_task *saved = &job->tasks.saved[i];
        any |= job->tasks.encoded[i].len > 0;
        for (size_t j = 0; j < saved->checkpoint.input_count; j++) {
            topics_add(mirror, saved->inputs[j],
                is_internal(saved->inputs[j]) ? TOPIC_REPARTITION : TOPIC_OF_JOB);
            internal |= is_internal(saved->inputs[j]);
        }
        for (size_t j = 0; j < saved->checkpoint.store_count; j++)
            topics_add(mirror, saved->changelogs[j], TOPIC_CHANGELOG);
    }
    if (!any)
        return mirror_refuse(mirror, "the source has no state of a processor '%s'%s", job->name,
            mirror->source.socket ? "" : "; if the broker itself runs it, add --socket");
    if (internal && mirror->job_count == 1)
        return mirror_refuse(
            mirror, "%s reads an internal topic; name all processors of its module", job->name);
    char *dead = mem_printf("%s.dead", job->name);
    int code = side_partitions(&mirror->source, dead, &partitions);
    if (!code && partitions)
        topics_add(mirror, bytes_text(dead), TOPIC_OF_JOB);
    mem_free(dead);
    return code;
}

int jobs_open(struct mirror *mirror)
{
    const struct texts *names = &mirror->settings->processors;
    int code = EXIT_DONE;

    for (size_t i = 0; !code && i < names->count; i++)
        code = add_named(mirror, names->items[i]);
    for (size_t i = 0; !code && i < mirror->job_count; i++) {
        struct mirror_job *job = &mirror->jobs[i];
        code = job_tasks_read(mirror, &mirror->source, job->name, false, &job->tasks);
        if (!code && has_reader(job)) {
            char *reader = mem_printf("%s" MODULE_READER_SUFFIX, job->name);
            add_job(mirror, reader);
            mem_free(reader);
        }
        if (!code)
            code = add_topics(mirror, &mirror->jobs[i]);
    }
    return code;
}

void jobs_done(struct mirror *mirror)
{
    for (size_t i = 0; i < mirror->job_count; i++) {
        job_tasks_done(&mirror->jobs[i].tasks);
        mem_free(mirror->jobs[i].name);
    }
    mem_free(mirror->jobs);
}

/* ---- translating offsets --------------------------------------------------------------------- */

static void translate(const struct mirror_partition *partition, int64_t *offset)
{
    if (*offset != INT64_MAX)
        *offset = copy_map_translate(&partition->map, *offset, partition->target_next);
}

/* Fail so that the mirror starts again, and finds the topics that a processor has now. */
static int lacks_topic(const struct mirror *mirror, const char *name, struct bytes topic)
{
    command_error(&mirror->source.common.settings, "%s has a new partition or topic: %.*s", name,
        (int)topic.len, (const char *)topic.data);
    return EXIT_FAILED;
}

static int translate_task(
    struct mirror *mirror, const char *name, int32_t index, struct saved_task *saved)
{
    for (size_t i = 0; i < saved->checkpoint.input_count; i++) {
        struct task_checkpoint_input *input = &saved->checkpoint.inputs[i];
        const struct mirror_partition *partition =
            topics_find(mirror, saved->inputs[i], input->partition);
        if (!partition)
            return lacks_topic(mirror, name, saved->inputs[i]);
        translate(partition, &input->position);
        translate(partition, &input->first_end);
        translate(partition, &input->stop_at);
        translate(partition, &input->time.unconfirmed_at);
        input->topic = (struct uuid){ 0 };
    }
    for (size_t i = 0; i < saved->checkpoint.store_count; i++) {
        struct task_checkpoint_store *store = &saved->checkpoint.stores[i];
        const struct mirror_partition *partition = topics_find(mirror, saved->changelogs[i], index);
        if (!partition)
            return lacks_topic(mirror, name, saved->changelogs[i]);
        if (partition->diverged)
            return progress_refuse(mirror, partition);
        if (store->old_end >= 0) /* compaction at the target could remove the old rows */
            return mirror_refuse(mirror,
                "%s is converting the rows of a store; let it run until that is done", name);
        translate(partition, &store->log_start);
        store->changelog = (struct uuid){ 0 };
    }
    saved->writers = bytes_of(NULL, 0);
    return EXIT_DONE;
}

/* ---- moving ---------------------------------------------------------------------------------- */

int jobs_look(struct mirror *mirror)
{
    int code = EXIT_DONE;

    for (size_t i = 0; !code && i < mirror->job_count; i++) {
        struct mirror_job *job = &mirror->jobs[i];
        job_tasks_done(&job->tasks);
        code = job_tasks_read(mirror, &mirror->source, job->name, true, &job->tasks);
        if (code || !job->tasks.running)
            continue;
        mirror->jobs_moved = false;
        mirror_note(mirror, "%s runs at the source; it moves when it has stopped", job->name);
    }
    return code;
}

/* Return whether a task of `one` has committed more often than the same task of `other`. */
static bool is_ahead(const struct job_tasks *one, const struct job_tasks *other)
{
    for (size_t i = 0; i < one->count; i++)
        if (one->saved[i].checkpoint.seq > (i < other->count ? other->saved[i].checkpoint.seq : 0))
            return true;
    return false;
}

/* Clear *stopped if the processor was running at the source at any time since jobs_look. */
static int check_source(struct mirror *mirror, const struct mirror_job *job, bool *stopped)
{
    struct job_tasks now = { 0 };
    int code = job->tasks.running ? EXIT_DONE
                                  : job_tasks_read(mirror, &mirror->source, job->name, true, &now);

    *stopped &= !job->tasks.running && !now.running && now.count == job->tasks.count &&
                !is_ahead(&now, &job->tasks) && !is_ahead(&job->tasks, &now);
    job_tasks_done(&now);
    return code;
}

/* Set *continued if the processor has continued at the target after an earlier move. */
static int check_target(struct mirror *mirror, const struct mirror_job *job, bool *continued)
{
    struct job_tasks there = { 0 };
    int code = job_tasks_read(mirror, &mirror->target, job->name, false, &there);
    bool used = there.running || is_ahead(&there, &job->tasks);

    if (!code && used && (mirror->settings->until_equal || is_ahead(&job->tasks, &there)))
        code = mirror_refuse(mirror, "%s %s, so its state there is not replaced", job->name,
            there.running ? "runs at the target" : "has come further at the target");
    else if (!code && used)
        mirror_note(mirror, "%s has continued at the target", job->name);
    *continued |= used;
    job_tasks_done(&there);
    return code;
}

static int translate_job(struct mirror *mirror, struct mirror_job *job)
{
    int code = EXIT_DONE;

    for (size_t i = 0; !code && i < job->tasks.count; i++)
        code = translate_task(mirror, job->name, (int32_t)i, &job->tasks.saved[i]);
    return code;
}

static void report_moved(const struct mirror *mirror, const struct mirror_job *job)
{
    mirror_report(mirror, json_pack("{s:s, s:s}", "event", "moved", "processor", job->name),
        "%s has moved; continue it with: millrace process %s %s", job->name,
        mirror->target.socket ? "load FILE.so --socket" : "run FILE.so -b",
        mirror->target.socket ? mirror->target.socket : mirror->target.admin.bootstrap);
}

int jobs_move(struct mirror *mirror)
{
    bool stopped = true, continued = false;
    int code = EXIT_DONE;

    if (mirror->jobs_moved)
        return EXIT_DONE;
    for (size_t i = 0; !code && stopped && i < mirror->job_count; i++)
        code = check_source(mirror, &mirror->jobs[i], &stopped);
    if (!stopped)
        return code;
    for (size_t i = 0; !code && i < mirror->job_count; i++)
        code = check_target(mirror, &mirror->jobs[i], &continued);
    for (size_t i = 0; !code && !continued && i < mirror->job_count; i++)
        code = translate_job(mirror, &mirror->jobs[i]);
    for (size_t i = 0; !code && !continued && i < mirror->job_count; i++)
        code = job_tasks_write(mirror, mirror->jobs[i].name, &mirror->jobs[i].tasks);
    for (size_t i = 0; !code && !continued && i < mirror->job_count; i++)
        report_moved(mirror, &mirror->jobs[i]);
    mirror->jobs_moved = !code;
    return code;
}
