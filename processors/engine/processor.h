/*
 * processor.h - functions that the processor*.c files share. engine.h declares `struct processor`
 * and the functions for other files, and processor.c explains the whole.
 */
#ifndef PROCESSORS_ENGINE_PROCESSOR_H
#define PROCESSORS_ENGINE_PROCESSOR_H

#include "processors/engine/engine.h"

/* The message for a load request whose name is in use. */
#define PROCESSOR_EXISTS                                                                           \
    "a processor '%s' is already loaded; add --replace to install this version in its place, or "  \
    "choose another name"

/* ---- processor.c ----------------------------------------------------------------------------- */

/* Store the reason why a processor can't run. Returns -EINVAL. */
int processor_refuse(struct processor *processor, const char *format, ...) PRINTF_LIKE(2, 3);
/* Remove the settings that do not apply to `declaration`, one of the module's processors. */
void processor_limit_config(struct processor *processor, const mr_processor *declaration);
/* Add the settings of `from` that `processor` does not have. */
void processor_keep_settings(struct processor *processor, const struct processor *from);
/* Return whether the processor is the first step of another one: see MODULE_READER. */
bool processor_is_reader(const struct processor *processor);
/* Return the reader of a processor, or NULL. */
const struct processor *processor_reader(const struct processor *processor);
/* Create the runners and start them. If the broker is stopping, leave the processor FAILED. */
void processor_start(struct processor *processor);

/* ---- processor_open.c ------------------------------------------------------------------------ */

/* Return whether two processors clash: the name or instance name of one equals the name or instance
 * name of the other. Such processors can't be loaded at the same time. */
bool processor_shares_name(const struct processor *processor, const struct processor *other);

/* ---- instance.c ------------------------------------------------------------------------------ */

enum instance_part_kind {
    PART_PROCESSOR = 1,
    PART_TOPIC = 2, /* a topic that only these processors use, such as a changelog */
};
struct instance_part {
    enum instance_part_kind kind;
    struct bytes name;
};
/* Call `each` for every stored part of the module that was loaded as `instance`, until `each`
 * returns false. Only modules with several processors have parts. Returns false if storage has no
 * such module. */
bool instance_each_part(const struct processors *owner, const char *instance,
    bool (*each)(void *context, const struct instance_part *part), void *context);
/* Add the processors that the change keeps loaded, and their topics, to the instance's parts. */
void instance_save_parts(
    const struct change *change, const char *instance, struct write_batch *writes);
/* Delete the stored parts of the instance, and the topics among them. */
int instance_delete_parts(
    const struct change *change, const char *instance, struct write_batch *writes) MUST_CHECK;

/* ---- processor_plan.c ------------------------------------------------------------------------ */

/* Check that a query that is loaded has the tasks that have written its state, if there is any. */
int processor_check_plan(struct processor *processor) MUST_CHECK;

/* ---- processor_state.c ----------------------------------------------------------------------- */

/* Return whether storage has a checkpoint under this name. */
bool processor_has_state(const struct processors *owner, const char *name);
/* Return whether the change keeps a topic when it deletes the state: see keep_dead_letters. */
bool change_keeps_topic(const struct change *change, const struct topic *topic);
/* Add the deletion of the checkpoints, the changelogs and the dead-letter topic to `writes`. */
int processor_delete_state(
    const struct processor *processor, struct write_batch *writes) MUST_CHECK;

/* ---- processor_topics.c ---------------------------------------------------------------------- */

/* Set the names of the topics that the processor writes. */
void processor_name_targets(struct processor *processor);
void processor_free_targets(struct processor *processor);
/* Check that no topic is used twice, and that no topic name is too long. */
int processor_check_topics(struct processor *processor) MUST_CHECK;
/* Return the partition count of the input that has the most partitions. */
int32_t processor_partitions(const struct processor *processor);
/* Return the number of tasks that have written the stored state, which is the number of partitions
 * of the changelogs. Returns 0 if there is no state, or if it is about to be deleted. */
int32_t processor_stored_tasks(const struct processor *processor);
/*
 * Return the number of tasks: the highest number of partitions of an input, but at most
 * module_fixed_tasks.
 *
 * If n tasks have written state, and an input then grows to k·n partitions, the number of tasks
 * stays at n. Then task i reads the partitions i, i + n, i + 2n, ... Clients choose the partition
 * of a key as a hash modulo the number of partitions, and (hash mod k·n) mod n = hash mod n. So
 * each key stays with its task, also if some producers don't know the new partitions yet. While
 * rescale.h prepares the move of the state to other tasks, the number of tasks does not change
 * either.
 */
int32_t processor_task_count(const struct processor *processor);
/* Return whether task `index` of `tasks` reads this partition of an input. */
bool processor_task_reads(
    const struct processor *processor, int32_t tasks, int32_t index, const struct log *log);
/* Check the limit of tasks, and that inputs with MR_IN_COPARTITION have equally many partitions.
 * Check the same for the streams and tables of a processor that has not run before. */
int processor_check_partitions(struct processor *processor) MUST_CHECK;
/* Set or clear the warning about streams and tables whose partitions do not fit. */
void processor_warn_of_partitions(struct processor *processor);
/* Check that the declared stores can continue with the stored state, if there is any. */
int processor_check_checkpoints(struct processor *processor) MUST_CHECK;
/* Add the missing outputs to `writes`. */
int processor_add_outputs(struct processor *processor, struct write_batch *writes) MUST_CHECK;
/* Add the other missing topics to `writes`: inputs, changelogs and the dead-letter topic. */
int processor_add_topics(struct processor *processor, struct write_batch *writes) MUST_CHECK;

#endif
