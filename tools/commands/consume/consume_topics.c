/* consume_topics.c - the topics and partitions that `millrace consume` reads. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tools/commands/consume/consume.h"

void consume_add_topics(struct consume *consume)
{
    const struct texts *names = &consume->settings->common.settings.arguments;

    consume->topics = mem_zalloc(names->count, sizeof(*consume->topics));
    for (size_t i = 0; i < names->count; i++)
        if (!consume_find_topic(consume, names->items[i]))
            consume->topics[consume->topic_count++].name = names->items[i];
}

/* The search begins at the last topic found, because consecutive messages mostly share a topic. */
struct consume_topic *consume_find_topic(struct consume *consume, const char *name)
{
    for (size_t i = 0; i < consume->topic_count; i++) {
        size_t at = (consume->last_topic + i) % consume->topic_count;
        if (strcmp(consume->topics[at].name, name) != 0)
            continue;
        consume->last_topic = at;
        return &consume->topics[at];
    }
    return NULL;
}

static int choose_partitions(struct consume *consume, struct consume_topic *topic)
{
    const struct consume_settings *settings = consume->settings;
    const struct rd_kafka_metadata *metadata;

    int code = session_topic(&consume->session, topic->name, false, &metadata);
    if (code)
        return code;
    const struct rd_kafka_metadata_topic *found = &metadata->topics[0];
    topic->partitions = mem_zalloc((size_t)found->partition_cnt + 1, sizeof(*topic->partitions));
    for (int i = 0; i < found->partition_cnt; i++)
        if (settings->partition < 0 || settings->partition == found->partitions[i].id)
            topic->partitions[topic->count++].id = found->partitions[i].id;
    if (topic->count == 0) {
        command_error(&settings->common.settings,
            "topic %s has no partition %" PRId64 "; it has %d, from 0", topic->name,
            settings->partition, found->partition_cnt);
        code = EXIT_FAILED;
    }
    rd_kafka_metadata_destroy(metadata);
    return code;
}

static int start_partition(
    struct consume *consume, const struct consume_topic *topic, struct partition *partition)
{
    char what[CONSUME_ERROR_SIZE];

    partition->over = !consume->settings->follow && partition->start >= partition->end;
    if (partition->over)
        return EXIT_DONE;
    if (rd_kafka_consume_start_queue(
            topic->handle, partition->id, partition->start, consume->queue) == 0)
        return EXIT_DONE;
    (void)snprintf(what, sizeof(what), "%s [%" PRId32 "]", topic->name, partition->id);
    return session_failed(&consume->session, what, rd_kafka_last_error(), NULL);
}

static int find_start(struct consume *consume, struct consume_topic *topic)
{
    topic->handle = rd_kafka_topic_new(consume->session.rk, topic->name, NULL);
    if (!topic->handle)
        return session_failed(&consume->session, topic->name, rd_kafka_last_error(), NULL);
    return start_find(&consume->session, topic->handle, &consume->from, &consume->to,
        topic->partitions, topic->count, &consume->interrupt);
}

int consume_start_topics(struct consume *consume)
{
    int code = EXIT_DONE;

    for (size_t i = 0; i < consume->topic_count && !code; i++)
        code = choose_partitions(consume, &consume->topics[i]);
    if (code)
        return code;
    consume->queue = rd_kafka_queue_new(consume->session.rk);
    interrupt_open(&consume->interrupt);
    for (size_t i = 0; i < consume->topic_count && !code; i++)
        code = find_start(consume, &consume->topics[i]);
    for (size_t i = 0; i < consume->topic_count; i++)
        for (size_t j = 0; j < consume->topics[i].count && !code; j++)
            code = start_partition(consume, &consume->topics[i], &consume->topics[i].partitions[j]);
    return code;
}

void consume_topics_done(struct consume *consume)
{
    for (size_t i = 0; i < consume->topic_count; i++) {
        struct consume_topic *topic = &consume->topics[i];
        for (size_t j = 0; j < topic->count && topic->handle; j++)
            (void)rd_kafka_consume_stop(topic->handle, topic->partitions[j].id);
        if (topic->handle)
            rd_kafka_topic_destroy(topic->handle);
        mem_free(topic->partitions);
    }
    mem_free(consume->topics);
}
