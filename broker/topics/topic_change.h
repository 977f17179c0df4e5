/*
 * topic_change.h - creates and deletes topics for callers inside of the process: the control API
 * and the library. Clients do this with CreateTopics and DeleteTopics.
 */
#ifndef BROKER_TOPICS_TOPIC_CHANGE_H
#define BROKER_TOPICS_TOPIC_CHANGE_H

#include "broker/request/broker.h"

enum { TOPIC_CHANGE_TEXT_SIZE = 300 };

struct topic_change {
    /* set by the caller */
    struct broker *broker;
    const char *name;
    int32_t partitions;                       /* for creation; 0: num.partitions */
    const struct topic_config_entry *entries; /* for creation: the topic's settings */
    size_t entry_count;
    void (*done)(void *context); /* called when the change is durable; may be NULL */
    void *context;
    /* set after an error */
    int16_t code; /* Kafka's error code, or 0 for an error of the system */
    char text[TOPIC_CHANGE_TEXT_SIZE];
};

/* Create or delete a topic. The change is visible at once. Returns 0, or -errno after setting
 * change->code and change->text. -EAGAIN means that the write-ahead log is full. */
int topic_change_create(struct topic_change *change) MUST_CHECK;
int topic_change_delete(struct topic_change *change) MUST_CHECK;

/* Add the deletion of a topic, and of the state that refers to it, to a write batch. Returns 0 or
 * the error of write_batch_delete_topic. */
int topic_delete(struct broker *broker, struct write_batch *writes, struct topic *topic) MUST_CHECK;

#endif
