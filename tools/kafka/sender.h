/*
 * sender.h - sends records to one topic through librdkafka and counts the deliveries.
 *
 * Invariant: delivered + failed <= sent. The remaining records are still being sent; after
 * sender_give_up, it is unknown whether they arrived.
 */
#ifndef TOOLS_KAFKA_SENDER_H
#define TOOLS_KAFKA_SENDER_H

#include "tools/cli/record.h"
#include "tools/kafka/session.h"

enum { SENDER_REASONS_MAX = 5 }; /* number of error codes that are counted separately */

struct sender {
    struct session session; /* librdkafka keeps a pointer to it for its callbacks */
    /* longest wait for a delivery report; 0: no limit except librdkafka's message.timeout.ms */
    int64_t timeout_ms;
    /* used for records that name no partition; -1: the hash of the key selects one */
    int32_t partition;
    int32_t partition_count;             /* number of partitions of the topic */
    const struct client_header *headers; /* added to every record, before its own headers */
    size_t header_count;
    rd_kafka_topic_t *topic;
    uint64_t sent, delivered, delivered_size, failed;
    struct {
        rd_kafka_resp_err_t error;
        uint64_t count;
    } reasons[SENDER_REASONS_MAX];
    /* number of records that were copied from a partition that this topic does not have, and were
     * sent to another one */
    uint64_t moved;
    /* number of records with the timestamp 0; librdkafka cannot send it, so they get 1 */
    uint64_t zero_timestamps;
    /* the later of two times: the last delivery report, and the last send while no other record was
     * waiting for its report */
    int64_t activity_ms;
};

/* Open the topic `name`, which the broker may create. Takes ownership of `conf`, even after an
 * error. Returns EXIT_DONE, or another exit code after printing an error message. */
int sender_open(struct sender *sender, rd_kafka_conf_t *conf, const char *name) MUST_CHECK;
/* Close the sender and drop the records that are still being sent. Accepts a sender that
 * was never opened. */
void sender_close(struct sender *sender);

/* Send one record; its data is copied. Returns false if the queue is full: wait, then try again. */
bool sender_send(struct sender *sender, const struct record *record) MUST_CHECK;
/* Handle delivery reports for up to `timeout_ms`. */
void sender_poll(struct sender *sender, int timeout_ms);
bool sender_is_idle(const struct sender *sender);
/* Return whether records are still being sent but no delivery report has arrived
 * for `timeout_ms`. */
bool sender_is_stuck(struct sender *sender);
/* Drop the records that are still being sent. Those that certainly did not reach a broker
 * count as failed. */
void sender_give_up(struct sender *sender);

#endif
