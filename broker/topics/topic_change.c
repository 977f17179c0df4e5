/* Creates and deletes topics for callers inside of the process. See topic_change.h. */
#include "broker/topics/topic_change.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/internal_topics/internal_topics.h"
#include "broker/request/topic_name.h"
#include "broker/shares/share_coordinator.h"
#include "broker/topics/create_topics.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/text/c_locale.h"

struct change_writes {
    struct write_batch writes;
    void (*done)(void *context);
    void *context;
};

PRINTF_LIKE(4, 5)
static int refuse(struct topic_change *change, int status, int16_t code, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(change->text, sizeof(change->text), format, args);
    va_end(args);
    change->code = code;
    return status;
}

static void change_done(struct write_batch *batch)
{
    struct change_writes *writes = container_of(batch, struct change_writes, writes);
    if (writes->done)
        writes->done(writes->context);
    write_batch_done(batch);
    mem_free(writes);
}

static struct change_writes *begin(const struct topic_change *change)
{
    struct change_writes *writes = mem_zalloc(1, sizeof(*writes));
    write_batch_init(&writes->writes, change_done);
    writes->done = change->done;
    writes->context = change->context;
    return writes;
}

/* Commit the write batch, unless `status`, the result of filling it, is an error. After any error,
 * frees `writes` and sets change->text. */
static int commit(struct topic_change *change, struct change_writes *writes, int status)
{
    if (!status)
        status = log_commit(change->broker->storage, &writes->writes);
    if (!status)
        return 0;
    write_batch_done(&writes->writes);
    mem_free(writes);
    return refuse(change, status, 0, "topic '%s': %s", change->name, c_strerror(-status));
}

static int check_name(struct topic_change *change)
{
    const struct storage *storage = change->broker->storage;
    struct bytes name = bytes_text(change->name);
    const char *fault = topic_name_fault(name);
    if (!fault && topic_name_is_internal(name))
        fault = "the broker keeps its own state in this topic";
    if (!fault && topic_name_is_reserved(name))
        fault = "the name is reserved for Kafka's controllers";
    if (fault)
        return refuse(change, -EINVAL, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION, "topic '%s': %s",
            change->name, fault);
    for (struct topic *t = NULL;
         strpbrk(change->name, "._") && (t = storage_topic_next(storage, t));) {
        if (topic_names_collide(bytes_text(t->name), name))
            return refuse(change, -EINVAL, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION,
                "topic '%s' collides with '%s': names that differ only in '.' and '_' may not "
                "both exist",
                change->name, t->name);
    }
    return 0;
}

static int check_entries(struct topic_change *change)
{
    struct topic_config config = change->broker->config->topic_defaults;
    char text[TOPIC_CHANGE_TEXT_SIZE - 50];
    for (size_t i = 0; i < change->entry_count; i++) {
        const struct topic_config_entry *entry = &change->entries[i];
        if (topic_config_set(
                &config, bytes_text(entry->name), bytes_text(entry->value), text, sizeof(text)))
            return refuse(
                change, -EINVAL, KAFKA_ERROR_INVALID_CONFIG, "'%.50s': %s", entry->name, text);
    }
    if (topic_config_check(&config, text, sizeof(text)))
        return refuse(change, -EINVAL, KAFKA_ERROR_INVALID_CONFIG, "%s", text);
    return 0;
}

int topic_change_create(struct topic_change *change)
{
    struct broker *broker = change->broker;
    int32_t partitions = change->partitions ? change->partitions : broker->config->num_partitions;
    if (storage_topic(broker->storage, bytes_text(change->name)))
        return refuse(change, -EEXIST, KAFKA_ERROR_TOPIC_ALREADY_EXISTS,
            "topic '%s' already exists", change->name);
    int status = check_name(change);
    if (!status)
        status = check_entries(change);
    if (status)
        return status;
    if (partitions < 1 || partitions > CREATE_TOPICS_PARTITIONS_MAX ||
        storage_log_count(broker->storage) + (size_t)partitions > BROKER_PARTITIONS_MAX)
        return refuse(change, -EINVAL, KAFKA_ERROR_INVALID_PARTITIONS,
            "topic '%s': the number of partitions must be from 1 to %d, and the broker can have %d",
            change->name, CREATE_TOPICS_PARTITIONS_MAX, BROKER_PARTITIONS_MAX);
    struct change_writes *writes = begin(change);
    struct uuid id = uuid_random(broker->platform->random);
    return commit(change, writes,
        write_batch_create_topic(&writes->writes, broker->storage, bytes_text(change->name), &id,
            partitions, change->entries, change->entry_count));
}

int topic_delete(struct broker *broker, struct write_batch *writes, struct topic *topic)
{
    int status = write_batch_delete_topic(writes, broker->storage, topic);
    if (status)
        return status;
    share_coordinator_delete_topic(broker->shares, writes, &topic->id);
    internal_topics_delete_topic(broker->internal_topics, writes, topic);
    return 0;
}

int topic_change_delete(struct topic_change *change)
{
    struct topic *topic = storage_topic(change->broker->storage, bytes_text(change->name));
    if (!topic)
        return refuse(change, -ENOENT, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION,
            "there is no topic '%s'", change->name);
    if (!change->broker->config->delete_topics || topic->is_virtual)
        return refuse(change, -EPERM, KAFKA_ERROR_TOPIC_DELETION_DISABLED,
            "topic '%s' can't be deleted%s", change->name,
            topic->is_virtual ? "" : ": delete.topic.enable is false");
    struct change_writes *writes = begin(change);
    return commit(change, writes, topic_delete(change->broker, &writes->writes, topic));
}
