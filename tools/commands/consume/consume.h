/*
 * consume.h - `millrace consume`, in four files.
 *
 * consume.c parses the options and has the loop, consume_topics.c finds the partitions of the
 * topics and where to read them, consume_group.c reads as a member of a group, and consume_print.c
 * prints the records.
 */
#ifndef TOOLS_COMMANDS_CONSUME_CONSUME_H
#define TOOLS_COMMANDS_CONSUME_CONSUME_H

#include "tools/cli/interrupt.h"
#include "tools/kafka/message.h"
#include "tools/kafka/session.h"
#include "tools/kafka/start.h"

enum { CONSUME_WAIT_MS = 100, CONSUME_ERROR_SIZE = 512, CONSUME_TOPICS_MAX = 1000 };

extern const struct command consume_command;

struct consume_settings {
    struct common common;
    const char *from, *to, *group, *format, *isolation;
    int64_t partition, count;
    bool follow, count_only, no_check_crc;
};

struct consume_topic {
    const char *name;
    rd_kafka_topic_t *handle;     /* NULL with --group */
    struct partition *partitions; /* with a group: the assigned partitions */
    size_t count, capacity;
    uint64_t records, size; /* number of records that were printed, and the bytes in them */
};

struct consume {
    struct session session;
    const struct consume_settings *settings;
    struct consume_topic *topics;
    size_t topic_count, last_topic; /* last_topic: index of the topic of the last message */
    rd_kafka_queue_t *queue;        /* NULL with --group */
    struct interrupt interrupt;
    struct record_format *format;
    struct when from, to;
    struct out out;
    struct message_headers headers; /* headers of the current record */
    uint64_t records;
    int64_t activity_ms; /* when a broker last sent something */
    bool full;           /* as many records as --count allows have been read */
    bool reader_gone;
    bool joined;      /* the group has assigned partitions to this command */
    bool cooperative; /* the assignor is cooperative: rebalances add or remove single partitions */
    int code;         /* exit code; EXIT_DONE until something fails */
};

/* ---- consume_topics.c ----------------------------------------------------------------------- */

/* Make the list of topics from the arguments; a topic that is named twice is read once. */
void consume_add_topics(struct consume *consume);
/* Return the topic `name`, or NULL. */
struct consume_topic *consume_find_topic(struct consume *consume, const char *name);
/* Find the partitions of all topics and where to read them, and start reading. Returns an exit
 * code. */
int consume_start_topics(struct consume *consume) MUST_CHECK;
void consume_topics_done(struct consume *consume);

/* ---- consume_group.c ------------------------------------------------------------------------ */

/* Set the properties of a member of a group. Returns an exit code. */
int consume_configure_group(const struct consume *consume, rd_kafka_conf_t *conf) MUST_CHECK;
/* Subscribe to the topics. Returns an exit code. */
int consume_join_group(struct consume *consume) MUST_CHECK;
/* Commit the stored offsets and leave the group. Gives up after --timeout or at a second signal. */
void consume_leave_group(struct consume *consume);

/* ---- consume_print.c ------------------------------------------------------------------------ */

/* Count one record and, unless --count-only is given, add it to the output. */
void consume_print_record(
    struct consume *consume, struct consume_topic *topic, const rd_kafka_message_t *message);
/* Write the output to stdout. */
void consume_flush(struct consume *consume);
/* Print the result of --count-only. */
void consume_print_counts(const struct consume *consume);

#endif
