/*
 * module.h - copies and checks the mr_module that a plugin declares.
 *
 * The structs of a plugin have the sizes of the header that it was compiled with. module_copy turns
 * them into structs of this version, and the rest of Millrace uses only this copy. module_check
 * refuses unknown flags, kinds and roles. So Millrace supports everything that an accepted module
 * declares.
 */
#ifndef PROCESSORS_MODULE_H
#define PROCESSORS_MODULE_H

#include <stdbool.h>
#include <stddef.h>

#include "processors/include/millrace/processor.h"
#include "protocol/base/arena.h"
#include "protocol/base/check.h"

enum {
    MODULE_PROCESSORS_MAX = 64,
    MODULE_TOPICS_MAX = 64, /* inputs per processor, and likewise outputs */
    MODULE_STORES_MAX = 16,
    MODULE_WINDOWS_MAX = 16,
    MODULE_CONF_MAX = 64,
    MODULE_NAME_MAX = 100,
    MODULE_TOPIC_NAME_MAX = 249,
};

/* A flag in mr_processor.flags, set by module_copy for modules that need a host of version 0.2 or
 * newer: windows and timers fire before the record that makes them due. */
#define MODULE_DUE_FIRST (1u << 31)
/* Flags that SQL sets in mr_processor.flags. They are no part of the ABI. */
#define MODULE_IDLE_NONE  (1u << 30) /* no result waits for a time: see idle_settings.h */
#define MODULE_TIMER_ADDS (1u << 29) /* `timer` may add to stores, whose windows are MR_WIN_ALL */
/* The processor is the first step of the next one in its module, and writes the internal topic that
 * this one reads. It is loaded and listed with that processor, and shares its dead-letter topic.
 * Its name is that of the other one with MODULE_READER_SUFFIX. */
#define MODULE_READER        (1u << 21)
#define MODULE_READER_SUFFIX ".read"
/* Records with a key get their partition like those without one: see mr_out. */
#define MODULE_KEEPS_PARTITION (1u << 22)
/* The processor has n tasks, or one for each partition if these are fewer. Task i reads the
 * partitions whose number is i modulo n, however many are added. */
#define MODULE_TASKS(n)   ((uint32_t)(n) << 12)
#define MODULE_TASKS_BITS MODULE_TASKS(511)

/* Return the n of MODULE_TASKS, or 0. */
static inline int32_t module_planned_tasks(const mr_processor *processor)
{
    return (int32_t)((processor->flags & MODULE_TASKS_BITS) / MODULE_TASKS(1));
}

/* Return the number of tasks that a processor has at most; 0: one for each partition. */
static inline int32_t module_fixed_tasks(const mr_processor *processor)
{
    return processor->flags & MR_P_ONE_TASK ? 1 : module_planned_tasks(processor);
}

/* Return the number of tasks of a new processor whose inputs have up to `partitions`. */
static inline int32_t module_task_count(const mr_processor *processor, int32_t partitions)
{
    int32_t fixed = module_fixed_tasks(processor);
    return fixed && fixed < partitions ? fixed : partitions;
}

/* A flag that SQL sets in mr_store_decl.flags: the keys are as kv_table.grouped describes. */
#define MODULE_STORE_GROUPED (1u << 30)

/* Copy the declarations of a plugin into the arena, and check the copy. Returns 0, or -errno with a
 * message in `error`. */
int module_copy(const mr_module *from, struct arena *arena, const mr_module **ret, char *error,
    size_t error_size) MUST_CHECK;
/* Check a module whose structs have the sizes of this version. Returns 0, or -EINVAL with a message
 * in `error` that names the faulty declaration and the expected value. */
int module_check(const mr_module *module, char *error, size_t error_size) MUST_CHECK;
/* Return whether `name` has 1 to `max` characters of a-z A-Z 0-9 . _ - and is neither "." nor "..".
 * This is Kafka's rule for topics; here it applies to all declared names. NULL is not valid. */
bool module_name_valid(const char *name, size_t max);
/* Return the processor with this name, or NULL if there is none. If `name` is NULL, return the
 * module's only processor other than its reader, or NULL if it has several. */
const mr_processor *module_processor(const mr_module *module, const char *name);
/* Return the reader (MODULE_READER) of a processor, or NULL. */
const mr_processor *module_reader(const mr_module *module, const mr_processor *processor);

#endif
