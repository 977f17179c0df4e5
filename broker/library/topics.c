/* Finds the topics to which the program writes. See library.h. */
#include <errno.h>

#include "broker/library/library.h"
#include "broker/request/topic_name.h"
#include "broker/topics/topic_change.h"
#include "protocol/kafka/error.h"

const struct topic *library_topic(
    millrace_broker *broker, const char *name, millrace_error *error, bool *ret_retry)
{
    struct broker *server = broker->server.broker;
    const struct topic *topic = storage_topic(server->storage, bytes_text(name));
    *ret_retry = false;
    if (topic && !topic->is_virtual && !topic_name_is_internal(bytes_text(name)))
        return topic;
    if (!topic && !server->config->auto_create_topics) {
        (void)library_refused(error, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION,
            "there is no topic '%s', and auto.create.topics.enable is false", name);
        return NULL;
    }
    struct topic_change change = { .broker = server, .name = name };
    int status = topic_change_create(&change);
    if (!status)
        return storage_topic(server->storage, bytes_text(name));
    *ret_retry = status == -EAGAIN;
    if (change.code)
        (void)library_refused(error, change.code, "%s", change.text);
    else
        (void)library_system_error(error, status, "can't create the topic");
    return NULL;
}
