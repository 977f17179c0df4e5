/*
 * traffic.h - counts requests, errors, and the records and bytes of each topic, for the metrics
 * (broker/metrics/metrics.h).
 *
 * The counters are not atomic, because only the event loop's thread uses them. They are 0 when the
 * process starts.
 */
#ifndef BROKER_REQUEST_TRAFFIC_H
#define BROKER_REQUEST_TRAFFIC_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/base/check.h"
#include "protocol/base/histogram.h"
#include "protocol/kafka/uuid.h"

struct broker;
struct message;

enum {
    TRAFFIC_APIS = 100,   /* API keys are below this */
    TRAFFIC_ERRORS = 160, /* error codes are below TRAFFIC_ERRORS - 1, and at least -1 */
};

struct topic_traffic {
    struct uuid topic; /* zero: the entry is free */
    uint64_t records_in, bytes_in, bytes_out;
};

struct traffic {
    struct api_traffic {
        uint64_t requests;
        struct histogram time; /* from the arrival of a request until its response is ready */
    } apis[TRAFFIC_APIS];
    uint64_t errors[TRAFFIC_ERRORS]; /* errors[code + 1]: how often a response had this code */
    int64_t now_ns;        /* clock reading cached for this turn of the event loop; 0: none */
    uint64_t acknowledged; /* records that Produce has acknowledged, including duplicates */
    /* A hash table of the topics that clients have used: open addressing, at most half full. */
    struct topic_traffic *topics;
    size_t topic_count, topic_capacity;
};

static inline void traffic_count_error(struct traffic *traffic, int16_t code)
{
    if (code && code >= -1 && code < TRAFFIC_ERRORS - 1)
        traffic->errors[code + 1]++;
}
/* Count the codes in all ErrorCode fields of a response, except in arrays that are already encoded.
 * The handlers of Produce and Fetch do not use this function; they count errors directly, which is
 * faster. */
void traffic_count_errors(
    struct traffic *traffic, const struct message *message, int16_t version, const void *response);

/* Return the counters of a topic. The pointer is valid until the next call. The topic must
 * exist. */
struct topic_traffic *traffic_topic(struct broker *broker, const struct uuid *topic);
/* Return the entry of the topic, or NULL if clients have not used the topic. */
const struct topic_traffic *traffic_find_topic(
    const struct traffic *traffic, const struct uuid *topic);
/* Return the sums of all entries. Some may belong to topics that were deleted. */
struct topic_traffic traffic_total(const struct traffic *traffic);
void traffic_done(struct traffic *traffic);

#endif
