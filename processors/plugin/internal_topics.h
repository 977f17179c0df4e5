/*
 * internal_topics.h - the topics with MR_TOPIC_INTERNAL, through which the processors of one module
 * pass records to each other.
 *
 * One processor writes such a topic, and one or more others declare an input of the same name. The
 * real name of the topic begins with that of the instance, so two copies of a module do not mix.
 */
#ifndef PROCESSORS_INTERNAL_TOPICS_H
#define PROCESSORS_INTERNAL_TOPICS_H

#include "processors/include/millrace/processor.h"
#include "processors/plugin/settings.h"
#include "protocol/base/check.h"

/* Check that each internal topic of a module has one writer and at least one reader, and that no
 * processor gets records that depend on its own output. Returns 0, or -EINVAL with a message. */
int internal_topics_check(const mr_module *module, char *error, size_t error_size) MUST_CHECK;
/* Return the processor that writes the internal topic of this declared name, or NULL. */
const mr_processor *internal_topic_writer(const mr_module *module, const char *topic);
/* Return whether the processor reads or writes an internal topic of its module. */
bool internal_topics_used(const mr_module *module, const mr_processor *processor);
/* Return whether a setting (input.<topic> or output.<topic>) would rename an internal topic. */
bool internal_topics_renamed(const mr_module *module, const char *key);
/* Replace the names of internal topics in the settings of a processor by their real names, and
 * choose the defaults that depend on the readers of these topics. */
void internal_topics_set(
    struct task_settings *settings, const mr_module *module, const char *instance);

#endif
